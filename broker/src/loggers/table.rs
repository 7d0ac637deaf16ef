//! Kafka's well-known loggers, and the modules that do the same job here.

use crate::authorizer::AUDIT;

/// The target of the request log.
pub(crate) const REQUESTS: &str = "requests";
/// The target for connections that a quota throttles.
pub(crate) const THROTTLING: &str = "throttling";
/// The target that records changes of levels. No logger covers it, so a change cannot suppress its own record.
pub(crate) const LEVEL_CHANGES: &str = "log_levels";

pub(super) const ROOT: &str = "root";

pub(super) struct Logger {
    /// The name that places it in the hierarchy, then its aliases. Kafka has moved many classes between packages.
    pub(super) names: &'static [&'static str],
    /// Prefixes of `tracing` targets. The longest one that matches selects the logger of a log statement.
    pub(super) targets: &'static [&'static str],
    /// Whether it follows its ancestors. As in Kafka's shipped configuration, the audit and request logs do not.
    pub(super) inherits: bool,
}

const fn logger(names: &'static [&'static str], targets: &'static [&'static str]) -> Logger {
    Logger { names, targets, inherits: true }
}

pub(super) const LOGGERS: &[Logger] = &[
    logger(&[ROOT], &["jackdaw"]),
    logger(&["kafka", "org.apache.kafka"], &["jackdaw_broker"]),
    Logger { inherits: false, ..logger(&["kafka.authorizer.logger"], &[AUDIT]) },
    logger(
        &["kafka.cluster", "kafka.cluster.Partition", "kafka.cluster.Replica"],
        &["jackdaw_broker::partition", "jackdaw_broker::replication::isr"],
    ),
    logger(
        &["kafka.controller", "org.apache.kafka.controller", "kafka.server.ControllerServer"],
        &[
            "jackdaw_broker::control_plane",
            "jackdaw_broker::api::alter_partition",
            "jackdaw_broker::api::broker_registration",
            "jackdaw_broker::tasks::leader_balance",
            "jackdaw_broker_core::metadata",
        ],
    ),
    logger(&["kafka.coordinator", "org.apache.kafka.coordinator"], &["jackdaw_broker::coordinator"]),
    logger(
        &["kafka.coordinator.group", "org.apache.kafka.coordinator.group"],
        &["jackdaw_broker::coordinator::groups", "jackdaw_broker_core::group"],
    ),
    logger(
        &["kafka.coordinator.transaction"],
        &["jackdaw_broker::coordinator::transactions", "jackdaw_broker::transactions"],
    ),
    logger(
        &["kafka.log", "org.apache.kafka.storage.internals.log", "kafka.log.LogManager"],
        &[
            "jackdaw_storage",
            "jackdaw_broker::tasks::retention",
            "jackdaw_broker::tasks::producer_expiry",
            "jackdaw_broker::topics::log_dirs",
        ],
    ),
    logger(
        &["kafka.log.LogCleaner", "org.apache.kafka.storage.internals.log.LogCleaner"],
        &["jackdaw_broker::cleaner", "jackdaw_storage::log::compaction_pass"],
    ),
    logger(&["kafka.log.remote", "org.apache.kafka.server.log.remote"], &["jackdaw_broker::tiering", "jackdaw_tiered"]),
    logger(
        &["kafka.network", "kafka.network.SocketServer", "org.apache.kafka.common.network.Selector"],
        &["jackdaw_broker::server", "jackdaw_broker::net", "jackdaw_broker::peer"],
    ),
    logger(&["kafka.raft", "org.apache.kafka.raft"], &["jackdaw_quorum"]),
    Logger { inherits: false, ..logger(&["kafka.request.logger"], &[REQUESTS]) },
    logger(
        &["kafka.server", "org.apache.kafka.server"],
        &["jackdaw_broker::tasks", "jackdaw_broker::start", "jackdaw_broker::http"],
    ),
    logger(&["kafka.server.BrokerLifecycleManager"], &["jackdaw_broker::control_plane::lifecycle"]),
    logger(
        &[
            "kafka.server.ClientQuotaManager",
            "org.apache.kafka.server.quota.ClientQuotaManager",
            "org.apache.kafka.server.quota.ClientQuotaManager$ThrottledChannelReaper",
        ],
        &[THROTTLING],
    ),
    logger(&["kafka.server.KafkaApis", "kafka.server.KafkaRequestHandler"], &["jackdaw_broker::api"]),
    logger(&["kafka.server.ReplicaFetcherThread"], &["jackdaw_broker::replication"]),
    logger(&["kafka.server.ReplicaManager"], &["jackdaw_broker::topics"]),
    logger(&["kafka.server.mirror"], &["jackdaw_broker::mirror"]),
    logger(&["kafka.server.share", "org.apache.kafka.coordinator.share"], &["jackdaw_broker::share"]),
    logger(&["state.change.logger"], &["jackdaw_broker::tasks::state_change_log", "jackdaw_broker::partition::role"]),
];
