//! The configuration of one broker, typed. A field has the name of its setting with `_` for `.`.
//!
//! Settings that Jackdaw does not use have no field; their values are kept and described all the same.

use std::collections::BTreeSet;
use std::path::PathBuf;

use jackdaw_storage::discard::Limits;

use super::authorization::Authorization;
use super::balancer::BalancerSettings;
use super::group::{ConsumerGroupSettings, ShareCoordinatorSettings, ShareGroupSettings, StreamsGroupSettings};
use super::listener::{Listener, http_address};
use super::memory::MemoryLimits;
use super::quorum::{self, Voter};
use super::remote::{DELETION_HOLD, RemoteSettings};
use super::roles::Roles;
use super::sasl::Sasl;
use super::schemas::Endpoint;
use super::size_rule;
use super::table;
use super::timer_caps::TimerCaps;
use super::topic::TopicConfig;
use super::transactions::TransactionSettings;
use super::values::Values;

const CREATION_RATE: &str = "max.connection.creation.rate";

/// Every setting the broker acts on. Times are milliseconds, sizes bytes; "no limit" is the largest value of the type.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// The text of all settings, for listings such as DescribeConfigs.
    pub values: Values,

    // identity
    pub node_id: i32,
    pub broker_rack: Option<String>,
    pub process_roles: Roles,
    /// The id a fresh data folder gets, and an existing one must have (environment variable `CLUSTER_ID`).
    pub cluster_id: Option<String>,
    pub log_dirs: Vec<PathBuf>,
    /// Where the quorum keeps its files; none for the first of `log_dirs`.
    pub metadata_log_dir: Option<PathBuf>,

    // network
    /// The listeners for clients and brokers, in the order given; never those of `controller.listener.names`.
    pub listeners: Vec<Listener>,
    /// Those that are opened.
    pub controller_listeners: Vec<Listener>,
    pub inter_broker_listener_name: String,
    pub socket_request_max_bytes: usize,
    pub socket_listen_backlog_size: usize,
    /// Budget of all requests in flight together; none means unbounded by setting (-1, or 0 as in Kafka).
    pub queued_max_request_bytes: Option<usize>,
    pub max_connections: usize,
    pub max_connections_per_ip: usize,
    pub max_connections_per_ip_overrides: Vec<(String, usize)>,
    /// Per second; none for no limit.
    pub max_connection_creation_rate: Option<f64>,
    /// None never closes an idle connection.
    pub connections_max_idle_ms: Option<u64>,
    pub request_timeout_ms: u64,
    /// The host and port at which metrics are served, if they are.
    pub metrics_listener: Option<(String, u16)>,

    // requests
    pub message_max_bytes: usize,
    pub fetch_max_bytes: usize,
    pub max_incremental_fetch_session_cache_slots: usize,
    pub max_request_partition_size_limit: usize,
    pub telemetry_max_bytes: usize,
    /// `quota.window.num` and `quota.window.size.seconds`.
    pub quota_windows: (usize, usize),
    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub mutation_quota_windows: (usize, usize),

    // topics
    pub num_partitions: i32,
    pub is_num_partitions_set: bool,
    pub default_replication_factor: i16,
    pub is_default_replication_factor_set: bool,
    pub auto_create_topics_enable: bool,
    pub delete_topic_enable: bool,
    /// None leaves it to the cluster's default.
    pub delete_topic_undo_enable: Option<bool>,
    /// `min.insync.replicas` in the static configuration, which a dynamic value overrides.
    pub static_min_insync_replicas: Option<i32>,

    // logs
    pub num_recovery_threads_per_data_dir: usize,
    pub log_journal_max_bytes: usize,
    pub log_journal_buffer_bytes: usize,
    pub log_io_pacing_enable: bool,
    pub log_dir_io_timeout_ms: u64,
    pub log_deletion_hold_until_ms: i64,
    /// `log.discarded.retention.ms` and `log.discarded.max.disk.percent`.
    pub discard_limits: Limits,
    pub log_retention_check_interval_ms: u64,
    pub replica_high_watermark_checkpoint_interval_ms: u64,
    /// Bound of all moves into one log directory.
    pub replica_alter_log_dirs_io_max_bytes_per_second: usize,
    /// Directories that get no new partition, as `log.dirs` writes them; `*` for all.
    pub cordoned_log_dirs: Vec<String>,
    pub log_cleaner_enable: bool,
    pub log_cleaner_threads: usize,
    pub log_cleaner_backoff_ms: u64,
    pub log_cleaner_dedupe_buffer_size: usize,
    pub log_cleaner_io_buffer_size: usize,
    pub log_cleaner_io_max_bytes_per_second: f64,
    pub log_cleaner_io_buffer_load_factor: f64,
    pub log_cleaner_replica_wait_ms: u64,

    // replication
    /// None: automatic, see [`super::size_rule`].
    pub replica_fetch_max_bytes: Option<usize>,
    pub replica_fetch_response_max_bytes: usize,
    pub replica_fetch_min_bytes: usize,
    pub replica_fetch_wait_max_ms: u64,
    pub replica_fetch_backoff_ms: u64,
    pub replica_lag_time_max_ms: u64,
    pub replica_stall_time_max_ms: u64,
    pub replica_slow_removal_enable: bool,
    pub replica_socket_timeout_ms: u64,
    /// Whether `replica.selector.class` names Kafka's `RackAwareReplicaSelector`, the only supported selector.
    pub selects_replica_by_rack: bool,
    pub replica_recovery_max_bytes_per_second: u64,
    pub replica_recovery_override_bytes_per_second: Option<u64>,
    pub leader_replication_throttled_rate: u64,
    pub follower_replication_throttled_rate: u64,
    pub num_replica_fetchers: usize,
    pub auto_leader_rebalance_enable: bool,
    pub leader_imbalance_check_interval_seconds: u64,
    pub unclean_leader_election_wait_ms: u64,
    pub recovery_leader_election_wait_ms: u64,

    // groups and offsets
    pub group_min_session_timeout_ms: i32,
    pub group_max_session_timeout_ms: i32,
    pub group_initial_rebalance_delay_ms: i32,
    pub group_max_size: usize,
    pub offset_metadata_max_bytes: usize,
    pub offsets_commit_timeout_ms: u64,
    pub offsets_retention_check_interval_ms: u64,
    pub offsets_retention_minutes: i32,
    pub offsets_retention_unread_enable: bool,
    pub offsets_topic_compression_codec: i32,
    pub offsets_topic_num_partitions: i32,
    /// What was asked for; a topic made on its own gets no more replicas than there are live brokers.
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: u32,
    pub consumer_groups: ConsumerGroupSettings,
    pub share_groups: ShareGroupSettings,
    pub share_coordinator: ShareCoordinatorSettings,
    pub streams_groups: StreamsGroupSettings,

    // transactions and producer ids
    pub transactions: TransactionSettings,
    pub producer_id_expiration_check_interval_ms: u64,

    // quorum
    pub broker_heartbeat_interval_ms: u64,
    pub broker_session_timeout_ms: u64,
    /// None derives it from the session timeout.
    pub broker_unresponsive_timeout_ms: Option<u64>,
    pub broker_metadata_stall_timeout_ms: u64,
    pub initial_broker_registration_timeout_ms: u64,
    pub controlled_shutdown_enable: bool,
    pub controller_listener_names: Vec<String>,
    /// Who votes when the quorum is made.
    pub controller_quorum_voters: Vec<Voter>,
    pub controller_quorum_bootstrap_servers: Vec<String>,
    pub controller_quorum_election_timeout_ms: u64,
    pub metadata_log_max_record_bytes_between_snapshots: u64,
    /// 0 disables snapshots by time.
    pub metadata_log_max_snapshot_interval_ms: u64,

    /// Limits on the state that clients can create.
    pub memory: MemoryLimits,

    /// Tiered storage.
    pub remote: RemoteSettings,
    pub diskless_upload_interval_ms: u64,
    pub diskless_fallback_ms: u64,
    pub mirror_remote_storage_enable: bool,

    pub balancer: BalancerSettings,

    /// Where the Schema Registry's API is served, if it is.
    pub schema_registry: Option<Endpoint>,
    pub schema_registry_max_bytes: usize,

    pub timer_caps: TimerCaps,

    /// Logins, here and at other nodes.
    pub sasl: Sasl,
    /// None without an authorizer, which allows all requests.
    pub authorization: Option<Authorization>,

    /// What a topic without settings of its own gets.
    pub topic_defaults: TopicConfig,
}

impl Config {
    /// Reads the fields; values were checked before.
    pub(crate) fn from_values(values: Values, listeners: Vec<Listener>, controller_listeners: Vec<Listener>) -> Self {
        let v = &values;
        let ms = |name: &str| u64::try_from(v.long(name)).unwrap_or(0);
        let if_positive = |name: &str| usize::try_from(v.long(name)).ok().filter(|number| *number > 0);
        let optional = |name: &str| v.optional_long(name).map(i64::unsigned_abs);
        let windows = |prefix: &str| (v.size(&format!("{prefix}.num")), v.size(&format!("{prefix}.size.seconds")));
        // Loading the configuration has reported any error.
        let schema_registry = Endpoint::read(v, &listeners, &controller_listeners).unwrap_or_default();
        let factor = |name: &str| i16::try_from(v.long(name)).unwrap_or(i16::MAX);
        Self {
            node_id: v.int("node.id"),
            broker_rack: v.text("broker.rack"),
            process_roles: Roles::from_values(v),
            cluster_id: None,
            log_dirs: log_dirs(v),
            metadata_log_dir: v.text("metadata.log.dir").filter(|dir| !dir.is_empty()).map(PathBuf::from),
            listeners,
            controller_listeners,
            inter_broker_listener_name: v.text("inter.broker.listener.name").unwrap_or_default(),
            socket_request_max_bytes: v.size("socket.request.max.bytes"),
            socket_listen_backlog_size: v.size("socket.listen.backlog.size"),
            queued_max_request_bytes: if_positive("queued.max.request.bytes"),
            max_connections: v.size("max.connections"),
            max_connections_per_ip: v.size("max.connections.per.ip"),
            max_connections_per_ip_overrides: per_ip_overrides(v),
            max_connection_creation_rate: creation_rate(v.effective(CREATION_RATE)),
            connections_max_idle_ms: u64::try_from(v.long("connections.max.idle.ms")).ok(),
            request_timeout_ms: ms("request.timeout.ms"),
            metrics_listener: v.effective(table::METRICS_LISTENER).and_then(http_address),
            message_max_bytes: v.size("message.max.bytes"),
            fetch_max_bytes: v.size("fetch.max.bytes"),
            max_incremental_fetch_session_cache_slots: v.size("max.incremental.fetch.session.cache.slots"),
            max_request_partition_size_limit: v.size("max.request.partition.size.limit"),
            telemetry_max_bytes: v.size("telemetry.max.bytes"),
            quota_windows: windows("quota.window"),
            mutation_quota_windows: windows("controller.quota.window"),
            num_partitions: v.int("num.partitions"),
            is_num_partitions_set: v.given("num.partitions").is_some(),
            default_replication_factor: factor("default.replication.factor"),
            is_default_replication_factor_set: v.given("default.replication.factor").is_some(),
            auto_create_topics_enable: v.flag("auto.create.topics.enable"),
            delete_topic_enable: v.flag("delete.topic.enable"),
            delete_topic_undo_enable: v.given("delete.topic.undo.enable").map(|value| value == "true"),
            static_min_insync_replicas: v
                .fixed
                .get("min.insync.replicas")
                .and_then(|given| given.value.trim().parse().ok()),
            num_recovery_threads_per_data_dir: v.size("num.recovery.threads.per.data.dir"),
            log_journal_max_bytes: v.size("log.journal.max.bytes"),
            log_journal_buffer_bytes: v.size("log.journal.buffer.bytes"),
            log_io_pacing_enable: v.flag("log.io.pacing.enable"),
            log_dir_io_timeout_ms: v.unsigned("log.dir.io.timeout.ms"),
            log_deletion_hold_until_ms: v.long(DELETION_HOLD),
            discard_limits: discard_limits(v),
            log_retention_check_interval_ms: ms("log.retention.check.interval.ms"),
            replica_alter_log_dirs_io_max_bytes_per_second: v.size("replica.alter.log.dirs.io.max.bytes.per.second"),
            cordoned_log_dirs: v.list("cordoned.log.dirs"),
            replica_high_watermark_checkpoint_interval_ms: ms("replica.high.watermark.checkpoint.interval.ms"),
            log_cleaner_enable: v.flag("log.cleaner.enable"),
            log_cleaner_threads: v.size("log.cleaner.threads"),
            log_cleaner_backoff_ms: ms("log.cleaner.backoff.ms"),
            log_cleaner_dedupe_buffer_size: v.size("log.cleaner.dedupe.buffer.size"),
            log_cleaner_io_buffer_size: v.size("log.cleaner.io.buffer.size"),
            log_cleaner_io_buffer_load_factor: v.fraction("log.cleaner.io.buffer.load.factor"),
            log_cleaner_replica_wait_ms: v.unsigned("log.cleaner.replica.wait.ms"),
            log_cleaner_io_max_bytes_per_second: v.fraction("log.cleaner.io.max.bytes.per.second"),
            replica_fetch_max_bytes: size_rule::fetch_max_bytes(v),
            replica_fetch_response_max_bytes: v.size("replica.fetch.response.max.bytes"),
            replica_fetch_min_bytes: v.size("replica.fetch.min.bytes"),
            replica_fetch_wait_max_ms: ms("replica.fetch.wait.max.ms"),
            replica_fetch_backoff_ms: ms("replica.fetch.backoff.ms"),
            replica_lag_time_max_ms: ms("replica.lag.time.max.ms"),
            replica_stall_time_max_ms: ms("replica.stall.time.max.ms"),
            replica_slow_removal_enable: v.flag("replica.slow.removal.enable"),
            replica_socket_timeout_ms: v.unsigned("replica.socket.timeout.ms"),
            selects_replica_by_rack: v.given("replica.selector.class").is_some_and(is_rack_aware),
            replica_recovery_max_bytes_per_second: v.unsigned("replica.recovery.max.bytes.per.second"),
            replica_recovery_override_bytes_per_second: optional("replica.recovery.override.bytes.per.second"),
            leader_replication_throttled_rate: v.unsigned("leader.replication.throttled.rate"),
            follower_replication_throttled_rate: v.unsigned("follower.replication.throttled.rate"),
            num_replica_fetchers: v.size("num.replica.fetchers"),
            auto_leader_rebalance_enable: v.flag("auto.leader.rebalance.enable"),
            leader_imbalance_check_interval_seconds: ms("leader.imbalance.check.interval.seconds"),
            unclean_leader_election_wait_ms: v.unsigned("unclean.leader.election.wait.ms"),
            recovery_leader_election_wait_ms: v.unsigned("recovery.leader.election.wait.ms"),
            group_min_session_timeout_ms: v.int("group.min.session.timeout.ms"),
            group_max_session_timeout_ms: v.int("group.max.session.timeout.ms"),
            group_initial_rebalance_delay_ms: v.int("group.initial.rebalance.delay.ms"),
            group_max_size: v.size("group.max.size"),
            offset_metadata_max_bytes: v.size("offset.metadata.max.bytes"),
            offsets_commit_timeout_ms: ms("offsets.commit.timeout.ms"),
            offsets_retention_check_interval_ms: ms("offsets.retention.check.interval.ms"),
            offsets_retention_minutes: v.int("offsets.retention.minutes"),
            offsets_retention_unread_enable: v.flag("offsets.retention.unread.enable"),
            offsets_topic_compression_codec: v.int("offsets.topic.compression.codec"),
            offsets_topic_num_partitions: v.int("offsets.topic.num.partitions"),
            offsets_topic_replication_factor: factor("offsets.topic.replication.factor"),
            offsets_topic_segment_bytes: u32::try_from(v.long("offsets.topic.segment.bytes")).unwrap_or(u32::MAX),
            consumer_groups: ConsumerGroupSettings::from_values(v),
            share_groups: ShareGroupSettings::from_values(v),
            share_coordinator: ShareCoordinatorSettings::from_values(v),
            streams_groups: StreamsGroupSettings::from_values(v),
            transactions: TransactionSettings::from_values(v),
            timer_caps: TimerCaps::from_values(v),
            producer_id_expiration_check_interval_ms: ms("producer.id.expiration.check.interval.ms"),
            broker_heartbeat_interval_ms: ms("broker.heartbeat.interval.ms"),
            broker_session_timeout_ms: ms("broker.session.timeout.ms"),
            broker_unresponsive_timeout_ms: optional("broker.unresponsive.timeout.ms"),
            broker_metadata_stall_timeout_ms: v.unsigned("broker.metadata.stall.timeout.ms"),
            initial_broker_registration_timeout_ms: v.unsigned("initial.broker.registration.timeout.ms"),
            controlled_shutdown_enable: v.flag("controlled.shutdown.enable"),
            controller_listener_names: v.list("controller.listener.names"),
            controller_quorum_voters: quorum::voters(v),
            controller_quorum_bootstrap_servers: v.list("controller.quorum.bootstrap.servers"),
            controller_quorum_election_timeout_ms: ms("controller.quorum.election.timeout.ms"),
            metadata_log_max_record_bytes_between_snapshots: v
                .unsigned("metadata.log.max.record.bytes.between.snapshots"),
            metadata_log_max_snapshot_interval_ms: v.unsigned("metadata.log.max.snapshot.interval.ms"),
            memory: MemoryLimits::from_values(v),
            remote: RemoteSettings::from_values(v),
            diskless_upload_interval_ms: v.unsigned("diskless.upload.interval.ms"),
            diskless_fallback_ms: v.unsigned("diskless.fallback.ms"),
            mirror_remote_storage_enable: v.flag("mirror.remote.storage.enable"),
            balancer: BalancerSettings::from_values(v),
            schema_registry,
            schema_registry_max_bytes: v.size(table::schemas::MAX_BYTES),
            sasl: Sasl::from_values(v),
            authorization: Authorization::from_values(v),
            topic_defaults: TopicConfig::from_values(v),
            values,
        }
    }

    /// The ids in `controller.quorum.voters`.
    pub fn listed_voters(&self) -> BTreeSet<i32> {
        self.controller_quorum_voters.iter().map(|voter| voter.id).collect()
    }

    /// Where the quorum reaches this node: as `controller.quorum.voters` says, or else as the node itself does.
    pub fn quorum_address(&self) -> Option<String> {
        let listed = self.controller_quorum_voters.iter().find(|voter| voter.id == self.node_id);
        listed.map(|voter| voter.address.clone()).or_else(|| self.controller_address())
    }

    /// Where the others reach this node's controller listener, `host:port`; none where it has none, or takes every address.
    pub fn controller_address(&self) -> Option<String> {
        let listener = self.controller_listeners.first()?;
        let host = listener.advertised_host.as_ref()?;
        let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
        Some(format!("{host}:{}", listener.advertised_port.unwrap_or(listener.port)))
    }

    /// The rack that `client.rack.networks` gives an address. It parses the setting for each call.
    pub fn rack_of_address(&self, address: std::net::IpAddr) -> Option<String> {
        super::diskless::rack_of(&self.values, address)
    }

    /// `max.connections` of one listener alone: `listener.name.NAME.max.connections`.
    pub fn max_connections_of(&self, listener: &str) -> usize {
        let name = format!("listener.name.{}.max.connections", listener.to_ascii_lowercase());
        self.values.given(&name).and_then(|limit| limit.parse().ok()).unwrap_or(usize::MAX)
    }

    /// `listener.name.NAME.max.connection.creation.rate`, per second; none for no limit.
    pub fn max_connection_creation_rate_of(&self, listener: &str) -> Option<f64> {
        let name = format!("listener.name.{}.{CREATION_RATE}", listener.to_ascii_lowercase());
        creation_rate(self.values.given(&name))
    }
}

fn discard_limits(values: &Values) -> Limits {
    const PERCENT: &str = "log.discarded.max.disk.percent";
    Limits {
        retention_ms: values.long("log.discarded.retention.ms"),
        disk_percent: u8::try_from(values.int(PERCENT)).unwrap_or(100),
        includes_deleted_topics: values.given(PERCENT).is_some(),
    }
}

fn is_rack_aware(class: &str) -> bool {
    class.rsplit('.').next() == Some("RackAwareReplicaSelector")
}

/// The largest value means no limit.
fn creation_rate(value: Option<&str>) -> Option<f64> {
    value?.parse::<i32>().ok().filter(|rate| *rate < i32::MAX).map(f64::from)
}

fn log_dirs(values: &Values) -> Vec<PathBuf> {
    let set = values.effective("log.dirs").is_some_and(|dirs| !dirs.is_empty());
    values.list(if set { "log.dirs" } else { "log.dir" }).into_iter().map(PathBuf::from).collect()
}

fn per_ip_overrides(values: &Values) -> Vec<(String, usize)> {
    let entry = |entry: String| {
        let (host, limit) = entry.rsplit_once(':')?;
        Some((host.trim().to_owned(), limit.trim().parse().ok()?))
    };
    values.list("max.connections.per.ip.overrides").into_iter().filter_map(entry).collect()
}
