//! The settings of consumer, share and Streams groups, typed.
//!
//! Each kind has two structs. `*Settings` holds the broker's settings and is a field of [`Config`]. `*Config` holds the
//! effective settings of one group, and is returned by `of_group`, which takes the group's entry in
//! `Image::group_configs`. `of_group` costs a few map lookups, so callers need not cache its result. Times are milliseconds.
//!
//! [`Config`]: crate::config::Config

use std::collections::BTreeMap;

use super::backoff::RedeliveryBackoff;
use crate::config::definition;
use crate::config::values::Values;

/// The group setting that chooses where a share partition without a start offset begins.
pub const SHARE_OFFSET_RESET: &str = "share.auto.offset.reset";
/// The cluster-wide setting with which a restore changes the default of [`SHARE_OFFSET_RESET`] in the restored topics.
pub const SHARE_REPLAY_RESTORED: &str = "group.share.replay.restored.topics";
pub(super) const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// The broker's default for a group setting, and the range that a group may choose from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounded {
    pub default: i32,
    pub min: i32,
    pub max: i32,
    /// Whether the broker's default was set explicitly.
    is_set: bool,
}

impl Bounded {
    /// Reads `group.KIND.NAME`, `group.KIND.min.NAME` and `group.KIND.max.NAME`.
    fn read(values: &Values, kind: &str, name: &str) -> Bounded {
        let read = |bound: &str| values.int(&format!("group.{kind}.{bound}{name}"));
        let is_set = values.given(&format!("group.{kind}.{name}")).is_some();
        Bounded { default: read(""), min: read("min."), max: read("max."), is_set }
    }

    /// The group's value, or the default. As in Kafka, a stored value is clamped, because the bounds can change after it is set.
    fn of(self, overrides: Option<&BTreeMap<String, String>>, name: &str) -> i32 {
        number(overrides, name).map_or(self.default, |value| value.max(self.min).min(self.max))
    }

    /// Whether the broker or the group has set the value explicitly.
    fn is_set(self, overrides: Option<&BTreeMap<String, String>>, name: &str) -> bool {
        self.is_set || text(overrides, name).is_some()
    }
}

/// Which intervals of a group were set explicitly, by the broker or by the group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ExplicitIntervals {
    pub(crate) heartbeat: bool,
    pub(crate) assignment: bool,
}

fn text<'a>(overrides: Option<&'a BTreeMap<String, String>>, name: &str) -> Option<&'a str> {
    overrides?.get(name).map(|value| value.trim())
}

fn number(overrides: Option<&BTreeMap<String, String>>, name: &str) -> Option<i32> {
    text(overrides, name)?.parse().ok()
}

fn flag(overrides: Option<&BTreeMap<String, String>>, name: &str) -> Option<bool> {
    text(overrides, name).map(|value| value.eq_ignore_ascii_case("true"))
}

fn is_protocol_enabled(values: &Values, protocol: &str) -> bool {
    values.list("group.coordinator.rebalance.protocols").iter().any(|enabled| enabled == protocol)
}

/// `group.consumer.migration.policy`: the directions in which a group with members may change its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MigrationPolicy {
    Disabled,
    Upgrade,
    Downgrade,
    Bidirectional,
}

impl MigrationPolicy {
    /// Whether a classic group may become a consumer group.
    pub(crate) fn allows_upgrade(self) -> bool {
        matches!(self, Self::Upgrade | Self::Bidirectional)
    }

    /// Whether a consumer group may become a classic group.
    pub(crate) fn allows_downgrade(self) -> bool {
        matches!(self, Self::Downgrade | Self::Bidirectional)
    }
}

/// The broker's settings `group.consumer.*` (KIP-848).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupSettings {
    /// Whether `group.coordinator.rebalance.protocols` lists `consumer`.
    pub is_enabled: bool,
    pub session_timeout_ms: Bounded,
    pub heartbeat_interval_ms: Bounded,
    pub assignment_interval_ms: Bounded,
    pub max_size: usize,
    /// The short names of the enabled assignors: `uniform`, `range` or both. The first is the default.
    pub assignors: Vec<String>,
    pub migration_policy: MigrationPolicy,
    pub regex_refresh_interval_ms: i32,
}

/// The effective settings of one consumer group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConsumerGroupConfig {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    pub assignment_interval_ms: i32,
}

impl ConsumerGroupSettings {
    pub(in crate::config) fn from_values(v: &Values) -> Self {
        let policy = v.text("group.consumer.migration.policy").unwrap_or_default().to_ascii_lowercase();
        Self {
            is_enabled: is_protocol_enabled(v, "consumer"),
            session_timeout_ms: Bounded::read(v, "consumer", "session.timeout.ms"),
            heartbeat_interval_ms: Bounded::read(v, "consumer", "heartbeat.interval.ms"),
            assignment_interval_ms: Bounded::read(v, "consumer", "assignment.interval.ms"),
            max_size: v.size("group.consumer.max.size"),
            assignors: super::assignors::CONSUMER.enabled(v),
            migration_policy: match policy.as_str() {
                "disabled" => MigrationPolicy::Disabled,
                "upgrade" => MigrationPolicy::Upgrade,
                "downgrade" => MigrationPolicy::Downgrade,
                _ => MigrationPolicy::Bidirectional,
            },
            regex_refresh_interval_ms: v.int("group.consumer.regex.refresh.interval.ms"),
        }
    }

    /// The effective settings of a group with these overrides.
    pub fn of_group(&self, overrides: Option<&BTreeMap<String, String>>) -> ConsumerGroupConfig {
        ConsumerGroupConfig {
            session_timeout_ms: self.session_timeout_ms.of(overrides, "consumer.session.timeout.ms"),
            heartbeat_interval_ms: self.heartbeat_interval_ms.of(overrides, "consumer.heartbeat.interval.ms"),
            assignment_interval_ms: self.assignment_interval_ms.of(overrides, "consumer.assignment.interval.ms"),
        }
    }

    pub(crate) fn explicit_intervals(&self, overrides: Option<&BTreeMap<String, String>>) -> ExplicitIntervals {
        ExplicitIntervals {
            heartbeat: self.heartbeat_interval_ms.is_set(overrides, "consumer.heartbeat.interval.ms"),
            assignment: self.assignment_interval_ms.is_set(overrides, "consumer.assignment.interval.ms"),
        }
    }
}

/// `share.auto.offset.reset`: where a share partition without a start offset begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShareOffsetReset {
    Latest,
    Earliest,
    /// At the first record that is at most this many milliseconds old.
    ByDuration(i64),
}

impl ShareOffsetReset {
    /// Parses `latest`, `earliest` or `by_duration:` with an ISO 8601 duration.
    pub(in crate::config) fn parse(value: &str) -> Option<Self> {
        match value.to_ascii_lowercase().as_str() {
            "latest" => Some(Self::Latest),
            "earliest" => Some(Self::Earliest),
            other => definition::iso_duration_ms(other.strip_prefix("by_duration:")?).map(Self::ByDuration),
        }
    }
}

/// The broker's settings `group.share.*` (KIP-932) and `errors.deadletterqueue.*` (KIP-1191).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupSettings {
    pub session_timeout_ms: Bounded,
    pub heartbeat_interval_ms: Bounded,
    pub assignment_interval_ms: Bounded,
    pub record_lock_duration_ms: Bounded,
    pub delivery_count_limit: Bounded,
    pub partition_max_record_locks: Bounded,
    pub redelivery_backoff: RedeliveryBackoff,
    pub max_size: usize,
    pub max_share_sessions: usize,
    pub initialize_retry_interval_ms: i32,
    pub replay_restored_topics: bool,
    /// `errors.deadletterqueue.auto.create.topics.enable`
    pub dead_letter_auto_create_topics: bool,
    /// `errors.deadletterqueue.topic.name.prefix`; an empty prefix allows every name.
    pub dead_letter_topic_prefix: String,
}

/// The effective settings of one share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareGroupConfig {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    pub assignment_interval_ms: i32,
    pub record_lock_duration_ms: i32,
    pub delivery_count_limit: i16,
    pub partition_max_record_locks: i32,
    pub redelivery_backoff: RedeliveryBackoff,
    pub auto_offset_reset: ShareOffsetReset,
    /// Whether `share.isolation.level` is `read_committed`.
    pub read_committed: bool,
    pub renew_acknowledge_enable: bool,
    /// `errors.deadletterqueue.topic.name`; none if it is empty.
    pub dead_letter_topic: Option<String>,
    /// `errors.deadletterqueue.copy.record.enable`
    pub dead_letter_copy_record: bool,
}

impl ShareGroupSettings {
    pub(in crate::config) fn from_values(v: &Values) -> Self {
        Self {
            session_timeout_ms: Bounded::read(v, "share", "session.timeout.ms"),
            heartbeat_interval_ms: Bounded::read(v, "share", "heartbeat.interval.ms"),
            assignment_interval_ms: Bounded::read(v, "share", "assignment.interval.ms"),
            record_lock_duration_ms: Bounded::read(v, "share", "record.lock.duration.ms"),
            delivery_count_limit: Bounded::read(v, "share", "delivery.count.limit"),
            partition_max_record_locks: Bounded::read(v, "share", "partition.max.record.locks"),
            redelivery_backoff: RedeliveryBackoff::from_values(v),
            max_size: v.size("group.share.max.size"),
            max_share_sessions: v.size("group.share.max.share.sessions"),
            initialize_retry_interval_ms: v.int("group.share.initialize.retry.interval.ms"),
            replay_restored_topics: v.flag(SHARE_REPLAY_RESTORED),
            dead_letter_auto_create_topics: v.flag("errors.deadletterqueue.auto.create.topics.enable"),
            dead_letter_topic_prefix: v.text("errors.deadletterqueue.topic.name.prefix").unwrap_or_default(),
        }
    }

    /// The effective settings of a group with these overrides.
    pub fn of_group(&self, overrides: Option<&BTreeMap<String, String>>) -> ShareGroupConfig {
        let delivery_count_limit = self.delivery_count_limit.of(overrides, "share.delivery.count.limit");
        let auto_offset_reset = text(overrides, SHARE_OFFSET_RESET).and_then(ShareOffsetReset::parse);
        let dead_letter_topic = text(overrides, DEAD_LETTER_TOPIC).filter(|name| !name.is_empty());
        ShareGroupConfig {
            session_timeout_ms: self.session_timeout_ms.of(overrides, "share.session.timeout.ms"),
            heartbeat_interval_ms: self.heartbeat_interval_ms.of(overrides, "share.heartbeat.interval.ms"),
            assignment_interval_ms: self.assignment_interval_ms.of(overrides, "share.assignment.interval.ms"),
            record_lock_duration_ms: self.record_lock_duration_ms.of(overrides, "share.record.lock.duration.ms"),
            delivery_count_limit: i16::try_from(delivery_count_limit).unwrap_or(i16::MAX),
            partition_max_record_locks: self
                .partition_max_record_locks
                .of(overrides, "share.partition.max.record.locks"),
            redelivery_backoff: self.redelivery_backoff.of_group(overrides),
            auto_offset_reset: auto_offset_reset.unwrap_or(ShareOffsetReset::Latest),
            read_committed: text(overrides, "share.isolation.level") == Some("read_committed"),
            renew_acknowledge_enable: flag(overrides, "share.renew.acknowledge.enable").unwrap_or(true),
            dead_letter_topic: dead_letter_topic.map(str::to_owned),
            dead_letter_copy_record: flag(overrides, "errors.deadletterqueue.copy.record.enable").unwrap_or(false),
        }
    }

    pub(crate) fn explicit_intervals(&self, overrides: Option<&BTreeMap<String, String>>) -> ExplicitIntervals {
        ExplicitIntervals {
            heartbeat: self.heartbeat_interval_ms.is_set(overrides, "share.heartbeat.interval.ms"),
            assignment: self.assignment_interval_ms.is_set(overrides, "share.assignment.interval.ms"),
        }
    }
}

/// The broker's settings `share.coordinator.*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShareCoordinatorSettings {
    /// `share.coordinator.state.topic.num.partitions`
    pub partitions: i32,
    /// `share.coordinator.state.topic.replication.factor`; the topic gets no more replicas than there are brokers.
    pub replication_factor: i16,
    /// `share.coordinator.state.topic.min.isr`
    pub min_isr: i32,
    /// `share.coordinator.state.topic.segment.bytes`
    pub segment_bytes: i32,
    /// `share.coordinator.state.topic.compression.codec`
    pub compression_codec: i32,
    /// `share.coordinator.state.topic.prune.interval.ms`
    pub prune_interval_ms: u64,
    /// `share.coordinator.cold.partition.snapshot.interval.ms`
    pub cold_snapshot_interval_ms: u64,
    /// `share.coordinator.snapshot.update.records.per.snapshot`
    pub updates_per_snapshot: usize,
    /// `share.coordinator.write.timeout.ms`
    pub write_timeout_ms: u64,
}

impl ShareCoordinatorSettings {
    pub(in crate::config) fn from_values(v: &Values) -> Self {
        let ms = |name: &str| u64::try_from(v.long(name)).unwrap_or(0);
        let replication_factor = v.long("share.coordinator.state.topic.replication.factor");
        Self {
            partitions: v.int("share.coordinator.state.topic.num.partitions"),
            replication_factor: i16::try_from(replication_factor).unwrap_or(i16::MAX),
            min_isr: v.int("share.coordinator.state.topic.min.isr"),
            segment_bytes: v.int("share.coordinator.state.topic.segment.bytes"),
            compression_codec: v.int("share.coordinator.state.topic.compression.codec"),
            prune_interval_ms: ms("share.coordinator.state.topic.prune.interval.ms"),
            cold_snapshot_interval_ms: ms("share.coordinator.cold.partition.snapshot.interval.ms"),
            updates_per_snapshot: v.size("share.coordinator.snapshot.update.records.per.snapshot"),
            write_timeout_ms: ms("share.coordinator.write.timeout.ms"),
        }
    }
}

/// The broker's settings `group.streams.*` (KIP-1071).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsGroupSettings {
    /// Whether `group.coordinator.rebalance.protocols` lists `streams`.
    pub is_enabled: bool,
    pub session_timeout_ms: Bounded,
    pub heartbeat_interval_ms: Bounded,
    pub assignment_interval_ms: Bounded,
    pub num_standby_replicas: Bounded,
    pub initial_rebalance_delay_ms: i32,
    pub max_size: usize,
    task_offset_interval_ms: i32,
    min_task_offset_interval_ms: i32,
    acceptable_recovery_lag: i64,
    /// A comma-separated list.
    rack_aware_assignment_tags: String,
}

/// The effective settings of one Streams group that concern its members.
pub(crate) struct StreamsMemberConfig {
    pub(crate) task_offset_interval_ms: i32,
    pub(crate) acceptable_recovery_lag: i64,
    pub(crate) rack_aware_assignment_tags: Vec<String>,
}

/// The effective settings of one Streams group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamsGroupConfig {
    pub session_timeout_ms: i32,
    pub heartbeat_interval_ms: i32,
    pub assignment_interval_ms: i32,
    pub num_standby_replicas: i32,
    pub initial_rebalance_delay_ms: i32,
}

impl StreamsGroupSettings {
    pub(in crate::config) fn from_values(v: &Values) -> Self {
        Self {
            is_enabled: is_protocol_enabled(v, "streams"),
            session_timeout_ms: Bounded::read(v, "streams", "session.timeout.ms"),
            heartbeat_interval_ms: Bounded::read(v, "streams", "heartbeat.interval.ms"),
            assignment_interval_ms: Bounded::read(v, "streams", "assignment.interval.ms"),
            num_standby_replicas: Bounded {
                default: v.int("group.streams.num.standby.replicas"),
                min: 0,
                max: v.int("group.streams.max.standby.replicas"),
                is_set: v.given("group.streams.num.standby.replicas").is_some(),
            },
            initial_rebalance_delay_ms: v.int("group.streams.initial.rebalance.delay.ms"),
            max_size: v.size("group.streams.max.size"),
            task_offset_interval_ms: v.int("group.streams.task.offset.interval.ms"),
            min_task_offset_interval_ms: v.int("group.streams.min.task.offset.interval.ms"),
            acceptable_recovery_lag: v.long("group.streams.acceptable.recovery.lag"),
            rack_aware_assignment_tags: v.text("group.streams.rack.aware.assignment.tags").unwrap_or_default(),
        }
    }

    /// The effective settings of a group with these overrides.
    pub fn of_group(&self, overrides: Option<&BTreeMap<String, String>>) -> StreamsGroupConfig {
        let initial_delay_ms = number(overrides, "streams.initial.rebalance.delay.ms");
        StreamsGroupConfig {
            session_timeout_ms: self.session_timeout_ms.of(overrides, "streams.session.timeout.ms"),
            heartbeat_interval_ms: self.heartbeat_interval_ms.of(overrides, "streams.heartbeat.interval.ms"),
            assignment_interval_ms: self.assignment_interval_ms.of(overrides, "streams.assignment.interval.ms"),
            num_standby_replicas: self.num_standby_replicas.of(overrides, "streams.num.standby.replicas"),
            initial_rebalance_delay_ms: initial_delay_ms.unwrap_or(self.initial_rebalance_delay_ms),
        }
    }

    pub(crate) fn explicit_intervals(&self, overrides: Option<&BTreeMap<String, String>>) -> ExplicitIntervals {
        ExplicitIntervals {
            heartbeat: self.heartbeat_interval_ms.is_set(overrides, "streams.heartbeat.interval.ms"),
            assignment: self.assignment_interval_ms.is_set(overrides, "streams.assignment.interval.ms"),
        }
    }

    /// The settings that the members of a group with these overrides receive or must match.
    pub(crate) fn of_members(&self, overrides: Option<&BTreeMap<String, String>>) -> StreamsMemberConfig {
        let interval_ms = number(overrides, "streams.task.offset.interval.ms").unwrap_or(self.task_offset_interval_ms);
        let lag = text(overrides, "streams.acceptable.recovery.lag").and_then(|lag| lag.parse().ok());
        let tags = text(overrides, "streams.rack.aware.assignment.tags").unwrap_or(&self.rack_aware_assignment_tags);
        StreamsMemberConfig {
            task_offset_interval_ms: interval_ms.max(self.min_task_offset_interval_ms),
            acceptable_recovery_lag: lag.unwrap_or(self.acceptable_recovery_lag),
            rack_aware_assignment_tags: definition::list(tags).into_iter().map(str::to_owned).collect(),
        }
    }
}
