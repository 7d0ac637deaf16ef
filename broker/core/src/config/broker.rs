//! The configuration of one broker, typed. A field has the name of its setting with `_` for `.`.
//!
//! Settings that Jackdaw does not use have no field; their values are kept and described all the same.

use std::collections::BTreeSet;
use std::path::PathBuf;

use jackdaw_storage::discard::Limits;

use super::group::{ConsumerGroupSettings, ShareCoordinatorSettings, ShareGroupSettings, StreamsGroupSettings};
use super::listener::{Listener, http_address};
use super::memory::MemoryLimits;
use super::quorum::{self, Voter};
use super::remote::RemoteSettings;
use super::roles::Roles;
use super::sasl::Sasl;
use super::size_rule;
use super::table;
use super::topic::TopicConfig;
use super::transactions::TransactionSettings;
use super::values::Values;

const CREATION_RATE: &str = "max.connection.creation.rate";

/// Every setting the broker acts on. Times are milliseconds, sizes bytes; "no limit" is the largest value of the type.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// The values behind the fields, and those of all other settings.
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
    /// None never closes an idle connection.
    pub connections_max_idle_ms: Option<u64>,
    pub request_timeout_ms: u64,

    // requests
    pub message_max_bytes: usize,
    pub fetch_max_bytes: usize,
    pub max_incremental_fetch_session_cache_slots: usize,
    pub max_request_partition_size_limit: usize,
    pub telemetry_max_bytes: usize,

    // topics
    pub num_partitions: i32,
    pub default_replication_factor: i16,
    pub auto_create_topics_enable: bool,
    pub delete_topic_enable: bool,

    // logs
    pub num_recovery_threads_per_data_dir: usize,
    pub log_journal_max_bytes: usize,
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

    // replication
    /// None: automatic, see [`super::size_rule`].
    pub replica_fetch_max_bytes: Option<usize>,
    pub replica_fetch_response_max_bytes: usize,
    pub replica_fetch_min_bytes: usize,
    pub replica_fetch_wait_max_ms: u64,
    pub replica_fetch_backoff_ms: u64,
    pub replica_lag_time_max_ms: u64,
    pub replica_stall_time_max_ms: u64,
    pub num_replica_fetchers: usize,
    pub auto_leader_rebalance_enable: bool,
    pub leader_imbalance_check_interval_seconds: u64,

    // groups and offsets
    pub group_min_session_timeout_ms: i32,
    pub group_max_session_timeout_ms: i32,
    pub group_initial_rebalance_delay_ms: i32,
    pub group_max_size: usize,
    pub offset_metadata_max_bytes: usize,
    pub offsets_commit_timeout_ms: u64,
    pub offsets_retention_check_interval_ms: u64,
    pub offsets_retention_minutes: i32,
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
    pub controller_listener_names: Vec<String>,
    /// Who votes when the quorum is made.
    pub controller_quorum_voters: Vec<Voter>,
    pub controller_quorum_bootstrap_servers: Vec<String>,
    pub controller_quorum_election_timeout_ms: u64,

    /// Limits on the state that clients can create.
    pub memory: MemoryLimits,

    /// Tiered storage.
    pub remote: RemoteSettings,

    /// Logins, here and at other nodes.
    pub sasl: Sasl,

    /// What a topic without settings of its own gets.
    pub topic_defaults: TopicConfig,
}

impl Config {
    /// The value of any broker setting as text; none where it is unknown or null.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.effective(name)
    }

    /// The value of a setting, unless it has its default.
    pub fn given(&self, name: &str) -> Option<&str> {
        self.values.given(name)
    }

    /// Reads the fields; values were checked before.
    pub(crate) fn from_values(values: Values, listeners: Vec<Listener>, controller_listeners: Vec<Listener>) -> Self {
        let v = &values;
        let ms = |name: &str| u64::try_from(v.long(name)).unwrap_or(0);
        let if_positive = |name: &str| usize::try_from(v.long(name)).ok().filter(|number| *number > 0);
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
            connections_max_idle_ms: u64::try_from(v.long("connections.max.idle.ms")).ok(),
            request_timeout_ms: ms("request.timeout.ms"),
            message_max_bytes: v.size("message.max.bytes"),
            fetch_max_bytes: v.size("fetch.max.bytes"),
            max_incremental_fetch_session_cache_slots: v.size("max.incremental.fetch.session.cache.slots"),
            max_request_partition_size_limit: v.size("max.request.partition.size.limit"),
            telemetry_max_bytes: v.size("telemetry.max.bytes"),
            num_partitions: v.int("num.partitions"),
            default_replication_factor: factor("default.replication.factor"),
            auto_create_topics_enable: v.flag("auto.create.topics.enable"),
            delete_topic_enable: v.flag("delete.topic.enable"),
            num_recovery_threads_per_data_dir: v.size("num.recovery.threads.per.data.dir"),
            log_journal_max_bytes: v.size("log.journal.max.bytes"),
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
            log_cleaner_io_max_bytes_per_second: v.fraction("log.cleaner.io.max.bytes.per.second"),
            replica_fetch_max_bytes: size_rule::fetch_max_bytes(v),
            replica_fetch_response_max_bytes: v.size("replica.fetch.response.max.bytes"),
            replica_fetch_min_bytes: v.size("replica.fetch.min.bytes"),
            replica_fetch_wait_max_ms: ms("replica.fetch.wait.max.ms"),
            replica_fetch_backoff_ms: ms("replica.fetch.backoff.ms"),
            replica_lag_time_max_ms: ms("replica.lag.time.max.ms"),
            replica_stall_time_max_ms: ms("replica.stall.time.max.ms"),
            num_replica_fetchers: v.size("num.replica.fetchers"),
            auto_leader_rebalance_enable: v.flag("auto.leader.rebalance.enable"),
            leader_imbalance_check_interval_seconds: ms("leader.imbalance.check.interval.seconds"),
            group_min_session_timeout_ms: v.int("group.min.session.timeout.ms"),
            group_max_session_timeout_ms: v.int("group.max.session.timeout.ms"),
            group_initial_rebalance_delay_ms: v.int("group.initial.rebalance.delay.ms"),
            group_max_size: v.size("group.max.size"),
            offset_metadata_max_bytes: v.size("offset.metadata.max.bytes"),
            offsets_commit_timeout_ms: ms("offsets.commit.timeout.ms"),
            offsets_retention_check_interval_ms: ms("offsets.retention.check.interval.ms"),
            offsets_retention_minutes: v.int("offsets.retention.minutes"),
            offsets_topic_compression_codec: v.int("offsets.topic.compression.codec"),
            offsets_topic_num_partitions: v.int("offsets.topic.num.partitions"),
            offsets_topic_replication_factor: factor("offsets.topic.replication.factor"),
            offsets_topic_segment_bytes: u32::try_from(v.long("offsets.topic.segment.bytes")).unwrap_or(u32::MAX),
            consumer_groups: ConsumerGroupSettings::from_values(v),
            share_groups: ShareGroupSettings::from_values(v),
            share_coordinator: ShareCoordinatorSettings::from_values(v),
            streams_groups: StreamsGroupSettings::from_values(v),
            transactions: TransactionSettings::from_values(v),
            producer_id_expiration_check_interval_ms: ms("producer.id.expiration.check.interval.ms"),
            broker_heartbeat_interval_ms: ms("broker.heartbeat.interval.ms"),
            broker_session_timeout_ms: ms("broker.session.timeout.ms"),
            controller_listener_names: v.list("controller.listener.names"),
            controller_quorum_voters: quorum::voters(v),
            controller_quorum_bootstrap_servers: v.list("controller.quorum.bootstrap.servers"),
            controller_quorum_election_timeout_ms: ms("controller.quorum.election.timeout.ms"),
            memory: MemoryLimits::from_values(v),
            remote: RemoteSettings::from_values(v),
            sasl: Sasl::from_values(v),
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

    /// `max.connection.creation.rate`, a second; none where there is no limit.
    pub fn max_connection_creation_rate(&self) -> Option<f64> {
        creation_rate(self.values.effective(CREATION_RATE))
    }

    /// The same of one listener alone: `listener.name.NAME.max.connection.creation.rate`.
    pub fn max_connection_creation_rate_of(&self, listener: &str) -> Option<f64> {
        let name = format!("listener.name.{}.{CREATION_RATE}", listener.to_ascii_lowercase());
        creation_rate(self.values.given(&name))
    }

    /// `quota.window.num` and `quota.window.size.seconds`.
    pub fn quota_windows(&self) -> (usize, usize) {
        (self.values.size("quota.window.num"), self.values.size("quota.window.size.seconds"))
    }

    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub fn mutation_quota_windows(&self) -> (usize, usize) {
        (self.values.size("controller.quota.window.num"), self.values.size("controller.quota.window.size.seconds"))
    }

    /// `log.discarded.retention.ms` and `log.discarded.max.disk.percent`.
    pub fn discard_limits(&self) -> Limits {
        const PERCENT: &str = "log.discarded.max.disk.percent";
        Limits {
            retention_ms: self.values.long("log.discarded.retention.ms"),
            disk_percent: u8::try_from(self.values.int(PERCENT)).unwrap_or(100),
            includes_deleted_topics: self.values.given(PERCENT).is_some(),
        }
    }

    /// Where metrics are served, host and port; none means nowhere.
    pub fn metrics_listener(&self) -> Option<(String, u16)> {
        self.values.effective(table::METRICS_LISTENER).and_then(http_address)
    }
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
