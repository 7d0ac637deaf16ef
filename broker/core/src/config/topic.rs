//! The settings of one topic: its own where set, else the broker's.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use jackdaw_storage::{LogConfig, TimestampType};

use super::broker::Config;
use super::definition;
use super::diskless;
use super::error::ConfigError;
use super::remote::{BACKUP, TopicRemote, check_backup};
use super::schemas::{self, SchemaPolicy};
use super::size_rule;
use super::table;
use super::throttled::Throttled;
use super::values::Values;

/// How stored batches are compressed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CompressionType {
    /// As the producer sent them.
    Producer,
    Uncompressed,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

/// How a mirror restricts the replicas of a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum MirrorMode {
    /// An ordinary topic, or one whose mirror has stopped.
    #[default]
    Writable,
    /// Only the source's batches are appended, and the source may have more of them.
    Following,
    /// No more batches come from the source, and local writes are not accepted yet.
    Stopping,
}

/// The settings in force for one topic. Times are milliseconds, sizes bytes.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicConfig {
    /// The topic's own settings, as given.
    pub overrides: BTreeMap<String, String>,
    /// `cleanup.policy` names compact.
    pub compact: bool,
    /// `cleanup.policy` names delete. Neither of both: records are kept forever.
    pub delete: bool,
    pub compression_type: CompressionType,
    pub compression_gzip_level: i32,
    pub compression_lz4_level: i32,
    pub compression_zstd_level: i32,
    pub delete_retention_ms: i64,
    /// Whether share groups may write dead letters to this topic.
    pub errors_deadletterqueue_group_enable: bool,
    pub file_delete_delay_ms: i64,
    /// Replicas that are bounded while they catch up: here, what they receive; below, what is sent to them.
    pub follower_replication_throttled_replicas: Throttled,
    pub flush_messages: i64,
    pub flush_ms: i64,
    pub index_interval_bytes: u32,
    pub leader_replication_throttled_replicas: Throttled,
    pub max_compaction_lag_ms: i64,
    pub max_decompressed_message_bytes: usize,
    pub max_message_bytes: usize,
    pub message_timestamp_after_max_ms: i64,
    pub message_timestamp_before_max_ms: i64,
    pub message_timestamp_type: TimestampType,
    pub min_cleanable_dirty_ratio: f64,
    pub min_compaction_lag_ms: i64,
    pub min_insync_replicas: i32,
    pub preallocate: bool,
    /// Tiered storage.
    pub remote: TopicRemote,
    /// -1: no bound.
    pub retention_bytes: i64,
    /// `retention.arrival.time.enable`.
    pub retention_from_arrival: bool,
    /// `retention.hold.groups`: dropped is only what these have consumed, within the two bounds that follow.
    pub retention_hold_groups: Vec<String>,
    pub retention_hold_max_bytes: u64,
    pub retention_hold_max_ms: i64,
    /// -1: no bound.
    pub retention_ms: i64,
    pub segment_bytes: u32,
    pub segment_index_bytes: u32,
    pub segment_jitter_ms: i64,
    pub segment_ms: i64,
    pub unclean_leader_election_enable: bool,
    /// acks=all is answered from the page cache, as Kafka does, not after a sync.
    pub write_caching: bool,
    /// From the broker: compressed records are looked into when they are produced.
    pub check_compressed_records: bool,
    /// From the broker: how long a producer's sequence state outlives its last write.
    pub producer_id_expiration_ms: i64,
    /// From the metadata. Retention applies only to a writable topic: a mirror's log start offset follows the source's.
    pub mirror: MirrorMode,
    /// `remote.backup.enable`.
    pub backup: bool,
    /// `remote.backup.interval.ms`.
    pub backup_interval_ms: i64,
    schema_policy: Option<SchemaPolicy>,
    diskless: bool,
    shared_log: Derived,
}

/// What follows from the other settings: made again for a copy, which may be changed, and no part of a comparison.
#[derive(Debug, Default)]
struct Derived(OnceLock<Arc<LogConfig>>);

impl Clone for Derived {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl PartialEq for Derived {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl TopicConfig {
    /// The topic's own settings over the broker's. Values that do not parse were refused when they were set;
    /// should one turn up all the same, the broker's value holds.
    pub fn resolve(overrides: &BTreeMap<String, String>, broker: &Config) -> Self {
        Self::read(overrides, &broker.values)
    }

    /// Whether the topic's `retention.hold.groups` names `group`. It is much cheaper than [`TopicConfig::resolve`].
    pub(crate) fn holds_for(group: &str, overrides: &BTreeMap<String, String>) -> bool {
        let names = overrides.get(table::RETENTION_HOLD_GROUPS);
        !group.is_empty() && names.is_some_and(|names| definition::list(names).contains(&group))
    }

    /// Whether every topic has the same settings with both configurations of a broker, whatever its overrides.
    pub fn resolves_equally(one: &Config, other: &Config) -> bool {
        // One default can hide another in `topic_defaults`, and a topic may override only the first.
        one.topic_defaults == other.topic_defaults
            && table::topic().keys().all(|name| inherited(name, &one.values) == inherited(name, &other.values))
    }

    /// How the Schema Registry restricts producers, if it does.
    #[inline]
    pub fn schema_policy(&self) -> Option<SchemaPolicy> {
        self.schema_policy
    }

    /// Whether `diskless.enable` applies. It does not to the Schema Registry's topic, or to that of a mirror, whose leader may
    /// truncate its log.
    pub fn is_diskless(&self) -> bool {
        self.diskless && self.mirror == MirrorMode::Writable && self.schema_policy != Some(SchemaPolicy::Managed)
    }

    /// [`TopicConfig::log`], once for all partitions of the topic.
    #[must_use]
    pub fn shared_log(&self) -> Arc<LogConfig> {
        self.shared_log.0.get_or_init(|| Arc::new(self.log())).clone()
    }

    /// What the log itself needs to know.
    #[must_use]
    pub fn log(&self) -> LogConfig {
        let retention = |bound| if self.mirror == MirrorMode::Writable { bound } else { -1 };
        LogConfig {
            segment_bytes: self.segment_bytes,
            segment_ms: self.segment_ms,
            segment_jitter_ms: self.segment_jitter_ms,
            index_interval_bytes: self.index_interval_bytes,
            segment_index_bytes: self.segment_index_bytes,
            max_message_bytes: self.max_message_bytes,
            timestamp_type: self.message_timestamp_type,
            timestamp_before_max_ms: self.message_timestamp_before_max_ms,
            timestamp_after_max_ms: self.message_timestamp_after_max_ms,
            producer_id_expiration_ms: self.producer_id_expiration_ms,
            preallocate: self.preallocate,
            delete: self.delete,
            compact: self.compact,
            retention_ms: retention(self.retention_ms),
            retention_from_arrival: self.retention_from_arrival,
            retention_bytes: retention(self.retention_bytes),
            file_delete_delay_ms: self.file_delete_delay_ms,
            delete_retention_ms: self.delete_retention_ms,
            min_compaction_lag_ms: self.min_compaction_lag_ms,
            max_compaction_lag_ms: self.max_compaction_lag_ms,
            min_cleanable_dirty_ratio: self.min_cleanable_dirty_ratio,
        }
    }

    pub(super) fn from_values(broker: &Values) -> Self {
        Self::read(&BTreeMap::new(), broker)
    }

    pub(super) fn read(overrides: &BTreeMap<String, String>, broker: &Values) -> Self {
        let get = |name: &str| effective(name, overrides, broker);
        let default = |name: &str| table::topic().get(name).and_then(|def| def.default?.parse().ok());
        let long = |name: &str| {
            let read = get(name).and_then(|value| value.trim().parse::<i64>().ok());
            // An unreadable value was refused when it came in. It is never 0: that would delete everything, for one.
            read.or_else(|| default(name)).unwrap_or_default()
        };
        let int = |name: &str| i32::try_from(long(name)).unwrap_or(i32::MAX);
        let unsigned = |name: &str| u32::try_from(long(name)).unwrap_or(u32::MAX);
        let flag = |name: &str| get(name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"));
        let throttled =
            |name: &str| get(name).map_or(Throttled::None, |value| Throttled::parse(&definition::list(&value)));
        let policy = get("cleanup.policy").unwrap_or_default();
        let policy = definition::list(&policy);
        let remote = TopicRemote::read(long, flag);
        Self {
            overrides: overrides.clone(),
            // The broker's default policy can change after a topic was tiered.
            compact: policy.contains(&"compact") && !remote.enabled,
            delete: policy.contains(&"delete"),
            compression_type: compression_type(get("compression.type").as_deref()),
            compression_gzip_level: int("compression.gzip.level"),
            compression_lz4_level: int("compression.lz4.level"),
            compression_zstd_level: int("compression.zstd.level"),
            delete_retention_ms: long("delete.retention.ms"),
            errors_deadletterqueue_group_enable: flag("errors.deadletterqueue.group.enable"),
            file_delete_delay_ms: long("file.delete.delay.ms"),
            follower_replication_throttled_replicas: throttled("follower.replication.throttled.replicas"),
            flush_messages: long("flush.messages"),
            flush_ms: long("flush.ms"),
            index_interval_bytes: unsigned("index.interval.bytes"),
            leader_replication_throttled_replicas: throttled("leader.replication.throttled.replicas"),
            max_compaction_lag_ms: long("max.compaction.lag.ms"),
            max_decompressed_message_bytes: unsigned("max.decompressed.message.bytes") as usize,
            max_message_bytes: usize::try_from(long("max.message.bytes")).unwrap_or(0),
            message_timestamp_after_max_ms: long("message.timestamp.after.max.ms"),
            message_timestamp_before_max_ms: long("message.timestamp.before.max.ms"),
            message_timestamp_type: match get("message.timestamp.type").as_deref() {
                Some("LogAppendTime") => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            min_cleanable_dirty_ratio: get("min.cleanable.dirty.ratio").and_then(|v| v.parse().ok()).unwrap_or(0.5),
            min_compaction_lag_ms: long("min.compaction.lag.ms"),
            min_insync_replicas: int("min.insync.replicas"),
            preallocate: flag("preallocate"),
            remote,
            retention_bytes: long("retention.bytes"),
            retention_from_arrival: flag(table::RETENTION_FROM_ARRIVAL),
            retention_hold_groups: hold_groups(get(table::RETENTION_HOLD_GROUPS).as_deref()),
            retention_hold_max_bytes: u64::try_from(long(table::RETENTION_HOLD_MAX_BYTES)).unwrap_or(0),
            retention_hold_max_ms: long(table::RETENTION_HOLD_MAX_MS),
            retention_ms: long("retention.ms"),
            segment_bytes: own_segment_bytes(overrides).unwrap_or_else(|| unsigned("segment.bytes")),
            segment_index_bytes: unsigned("segment.index.bytes"),
            segment_jitter_ms: long("segment.jitter.ms"),
            segment_ms: long("segment.ms"),
            unclean_leader_election_enable: flag("unclean.leader.election.enable"),
            write_caching: flag(table::WRITE_CACHING),
            check_compressed_records: broker.flag(table::CHECK_COMPRESSED_RECORDS),
            producer_id_expiration_ms: broker.long("producer.id.expiration.ms"),
            mirror: MirrorMode::Writable,
            backup: flag(BACKUP),
            backup_interval_ms: long("remote.backup.interval.ms"),
            schema_policy: SchemaPolicy::read(overrides),
            diskless: flag(diskless::ENABLE) && diskless::has_store(broker),
            shared_log: Derived::default(),
        }
    }
}

/// Kafka's own tests roll tiny segments by this hidden setting, past the lower bound of `segment.bytes`.
fn own_segment_bytes(overrides: &BTreeMap<String, String>) -> Option<u32> {
    overrides.get("internal.segment.bytes").and_then(|value| value.trim().parse().ok())
}

/// The value in force: the topic's own if valid, else that of the strongest broker setting given, else the default.
pub(super) fn effective(name: &str, overrides: &BTreeMap<String, String>, broker: &Values) -> Option<String> {
    let def = table::topic().get(name)?;
    if let Some(own) = overrides.get(name).filter(|value| def.check(value).is_ok()) {
        return Some(own.trim().to_owned());
    }
    inherited(name, broker).or_else(|| def.default.map(str::to_owned))
}

/// Settings of a new topic in the form that they are stored in. A replay of the metadata compares them.
pub fn stored(name: &str, value: &str) -> String {
    match table::topic().get(name) {
        Some(def) if def.kind == definition::Type::Boolean => def.stored(value).to_owned(),
        _ => value.to_owned(),
    }
}

/// What the broker's settings say for a topic that says nothing.
pub(super) fn inherited(name: &str, broker: &Values) -> Option<String> {
    let synonyms = table::topic_synonyms(name);
    let given = synonyms.iter().find_map(|synonym| broker.given(synonym.name).map(|value| synonym.unit.convert(value)));
    given.or_else(|| {
        synonyms.iter().find_map(|synonym| broker.effective(synonym.name).map(|value| synonym.unit.convert(value)))
    })
}

fn hold_groups(value: Option<&str>) -> Vec<String> {
    let names = definition::list(value.unwrap_or_default());
    names.into_iter().filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

fn compression_type(value: Option<&str>) -> CompressionType {
    match value {
        Some("uncompressed") => CompressionType::Uncompressed,
        Some("gzip") => CompressionType::Gzip,
        Some("snappy") => CompressionType::Snappy,
        Some("lz4") => CompressionType::Lz4,
        Some("zstd") => CompressionType::Zstd,
        _ => CompressionType::Producer,
    }
}

/// Checks one setting of a topic by itself.
///
/// # Errors
/// An unknown name, with the nearest known one; a value out of type or bounds, with what is allowed.
pub fn validate(name: &str, value: &str) -> Result<(), ConfigError> {
    let Some(def) = table::topic().get(name) else {
        return Err(ConfigError::unknown("topic", name, table::nearest(name, table::topic())));
    };
    def.validate(name, value)
}

/// Checks all settings of a topic, at creation or after a change: each by itself, against each other, and by the
/// size rule.
///
/// # Errors
/// The first thing wrong, in the order of names.
pub fn validate_all(topic: &str, overrides: &BTreeMap<String, String>, broker: &Config) -> Result<(), ConfigError> {
    for (name, value) in overrides {
        validate(name, value)?;
    }
    schemas::check_topic(topic, overrides, overrides)?;
    diskless::check_topic(topic, overrides, &broker.values)?;
    let config = TopicConfig::resolve(overrides, broker);
    let (least, most) = (config.min_compaction_lag_ms, config.max_compaction_lag_ms);
    if least > most {
        return Err(ConfigError::new(
            "min.compaction.lag.ms",
            overrides.get("min.compaction.lag.ms").map(String::as_str),
            format!("conflict topic config setting min.compaction.lag.ms ({least}) > max.compaction.lag.ms ({most})"),
        ));
    }
    let policy = effective("cleanup.policy", overrides, &broker.values).unwrap_or_default();
    let compact = definition::list(&policy).contains(&"compact");
    config.remote.check(topic, compact, [config.retention_ms, config.retention_bytes], broker.remote.url.is_some())?;
    if config.backup && overrides.contains_key(BACKUP) {
        check_backup(topic, broker.remote.url.is_some())?;
    }
    size_rule::check_topic(topic, config.max_message_bytes, broker)
}

#[cfg(test)]
mod tests;
