#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::config::testing::config as broker;

fn own(overrides: &[(&str, &str)]) -> BTreeMap<String, String> {
    overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

#[test]
fn a_topic_without_settings_has_kafkas_defaults() {
    let topic = TopicConfig::resolve(&BTreeMap::new(), &Config::default());
    assert_eq!(topic.retention_ms, 604_800_000);
    assert_eq!(topic.segment_ms, 604_800_000);
    assert_eq!(topic.flush_ms, i64::MAX);
    assert_eq!(topic.max_message_bytes, 1_048_588);
    assert!(topic.delete && !topic.compact && !topic.write_caching);
    assert_eq!(topic.log(), LogConfig { retention_from_arrival: true, ..LogConfig::default() });
}

#[test]
fn the_finer_unit_of_the_brokers_retention_wins_over_the_coarser() {
    let hours = broker(&[("log.retention.hours", "1")]);
    assert_eq!(TopicConfig::resolve(&BTreeMap::new(), &hours).retention_ms, 3_600_000);
    let minutes = broker(&[("log.retention.hours", "1"), ("log.retention.minutes", "2")]);
    assert_eq!(TopicConfig::resolve(&BTreeMap::new(), &minutes).retention_ms, 120_000);
    let ms = broker(&[("log.retention.hours", "1"), ("log.retention.minutes", "2"), ("log.retention.ms", "3")]);
    assert_eq!(TopicConfig::resolve(&BTreeMap::new(), &ms).retention_ms, 3);
    let forever = broker(&[("log.retention.hours", "-1")]);
    assert_eq!(TopicConfig::resolve(&BTreeMap::new(), &forever).retention_ms, -1);
}

#[test]
fn a_topic_without_a_setting_of_its_own_goes_by_that_of_the_broker() {
    let default = TopicConfig::resolve(&BTreeMap::new(), &Config::default());
    for (of_broker, of_topic) in [
        (("compression.gzip.level", "7"), ("compression.gzip.level", "7")),
        (("compression.lz4.level", "7"), ("compression.lz4.level", "7")),
        (("compression.type", "zstd"), ("compression.type", "zstd")),
        (("compression.zstd.level", "7"), ("compression.zstd.level", "7")),
        (("log.cleaner.delete.retention.ms", "7"), ("delete.retention.ms", "7")),
        (("log.cleaner.max.compaction.lag.ms", "7"), ("max.compaction.lag.ms", "7")),
        (("log.cleaner.min.cleanable.ratio", "0.25"), ("min.cleanable.dirty.ratio", "0.25")),
        (("log.cleaner.min.compaction.lag.ms", "7"), ("min.compaction.lag.ms", "7")),
        (("log.cleanup.policy", "compact"), ("cleanup.policy", "compact")),
        (("log.flush.interval.messages", "7"), ("flush.messages", "7")),
        (("log.index.interval.bytes", "7"), ("index.interval.bytes", "7")),
        (("log.index.size.max.bytes", "70"), ("segment.index.bytes", "70")),
        (("log.message.timestamp.after.max.ms", "7"), ("message.timestamp.after.max.ms", "7")),
        (("log.message.timestamp.before.max.ms", "7"), ("message.timestamp.before.max.ms", "7")),
        (("log.message.timestamp.type", "LogAppendTime"), ("message.timestamp.type", "LogAppendTime")),
        (("log.preallocate", "true"), ("preallocate", "true")),
        (("log.retention.bytes", "7"), ("retention.bytes", "7")),
        (("log.roll.hours", "1"), ("segment.ms", "3600000")),
        (("log.roll.jitter.hours", "1"), ("segment.jitter.ms", "3600000")),
        (("log.roll.jitter.ms", "7"), ("segment.jitter.ms", "7")),
        (("log.roll.ms", "7"), ("segment.ms", "7")),
        (("log.segment.bytes", "2000000"), ("segment.bytes", "2000000")),
        (("log.segment.delete.delay.ms", "7"), ("file.delete.delay.ms", "7")),
        (("message.max.bytes", "7"), ("max.message.bytes", "7")),
    ] {
        let inherited = TopicConfig::resolve(&BTreeMap::new(), &broker(&[of_broker]));
        let set = TopicConfig::resolve(&own(&[of_topic]), &Config::default());
        assert_eq!(inherited, TopicConfig { overrides: BTreeMap::new(), ..set }, "{of_broker:?}");
        assert_ne!(inherited, default, "{of_broker:?}");
    }
}

#[test]
fn a_log_is_told_what_its_topic_says_of_it() {
    let usual = || LogConfig { retention_from_arrival: true, ..LogConfig::default() };
    for (name, value, told) in [
        ("cleanup.policy", "compact", LogConfig { compact: true, delete: false, ..usual() }),
        ("delete.retention.ms", "7", LogConfig { delete_retention_ms: 7, ..usual() }),
        ("file.delete.delay.ms", "7", LogConfig { file_delete_delay_ms: 7, ..usual() }),
        ("index.interval.bytes", "7", LogConfig { index_interval_bytes: 7, ..usual() }),
        ("max.compaction.lag.ms", "7", LogConfig { max_compaction_lag_ms: 7, ..usual() }),
        ("max.message.bytes", "7", LogConfig { max_message_bytes: 7, ..usual() }),
        ("message.timestamp.after.max.ms", "7", LogConfig { timestamp_after_max_ms: 7, ..usual() }),
        ("message.timestamp.before.max.ms", "7", LogConfig { timestamp_before_max_ms: 7, ..usual() }),
        (
            "message.timestamp.type",
            "LogAppendTime",
            LogConfig { timestamp_type: TimestampType::LogAppendTime, ..usual() },
        ),
        ("min.cleanable.dirty.ratio", "0.25", LogConfig { min_cleanable_dirty_ratio: 0.25, ..usual() }),
        ("min.compaction.lag.ms", "7", LogConfig { min_compaction_lag_ms: 7, ..usual() }),
        ("preallocate", "true", LogConfig { preallocate: true, ..usual() }),
        ("retention.arrival.time.enable", "false", LogConfig::default()),
        ("retention.bytes", "7", LogConfig { retention_bytes: 7, ..usual() }),
        ("retention.ms", "7", LogConfig { retention_ms: 7, ..usual() }),
        ("segment.bytes", "2000000", LogConfig { segment_bytes: 2_000_000, ..usual() }),
        ("segment.index.bytes", "70", LogConfig { segment_index_bytes: 70, ..usual() }),
        ("segment.jitter.ms", "7", LogConfig { segment_jitter_ms: 7, ..usual() }),
        ("segment.ms", "7", LogConfig { segment_ms: 7, ..usual() }),
    ] {
        assert_eq!(TopicConfig::resolve(&own(&[(name, value)]), &Config::default()).log(), told, "{name}");
    }
}

#[test]
fn the_interval_of_the_flush_scheduler_counts_where_the_flush_interval_is_not_set() {
    let (scheduler, interval) = (("log.flush.scheduler.interval.ms", "5"), ("log.flush.interval.ms", "7"));
    for (settings, flush_ms) in [(&[scheduler][..], 5), (&[scheduler, interval], 7)] {
        assert_eq!(TopicConfig::resolve(&BTreeMap::new(), &broker(settings)).flush_ms, flush_ms);
    }
}

#[test]
fn a_topics_own_setting_wins_over_the_brokers() {
    let broker =
        broker(&[("log.write.caching", "true"), ("min.insync.replicas", "2"), ("log.cleanup.policy", "compact")]);
    let topic =
        TopicConfig::resolve(&own(&[("write.caching", "FALSE"), ("cleanup.policy", "compact, delete")]), &broker);
    assert!(!topic.write_caching && topic.compact && topic.delete);
    assert_eq!(topic.min_insync_replicas, 2);
    assert!(TopicConfig::resolve(&BTreeMap::new(), &broker).write_caching);
}

#[test]
fn a_stored_value_that_no_longer_holds_yields_to_the_brokers() {
    let topic = TopicConfig::resolve(&own(&[("retention.ms", "soon"), ("segment.bytes", "1")]), &Config::default());
    assert_eq!((topic.retention_ms, topic.segment_bytes), (604_800_000, 1 << 30));
}

#[test]
fn an_unknown_setting_is_refused_with_the_nearest_known_one() {
    let error = validate("retention.mss", "1").unwrap_err().to_string();
    assert_eq!(error, "Unknown topic config name: retention.mss. Did you mean retention.ms?");
    let error = validate("zzz", "1").unwrap_err().to_string();
    assert_eq!(error, "Unknown topic config name: zzz");
}

#[test]
fn a_value_out_of_bounds_is_refused_with_what_is_allowed() {
    for (name, value, allowed) in [
        ("segment.bytes", "1048575", "at least 1048576"),
        ("retention.ms", "-2", "at least -1"),
        ("cleanup.policy", "delete,delete", "delete"),
        ("cleanup.policy", "shred", "compact, delete"),
        ("compression.type", "lzma", "zstd"),
        ("compression.gzip.level", "0", "-1"),
        ("min.cleanable.dirty.ratio", "1.5", "no more than 1"),
        ("preallocate", "yes", "true or false"),
        ("min.insync.replicas", "0", "at least 1"),
        ("max.message.bytes", "many", "whole number"),
        ("retention.hold.max.ms", "-1", "at least 0"),
        ("retention.hold.max.bytes", "-1", "at least 0"),
        ("leader.replication.throttled.replicas", "0-1", "0:1,1:2"),
    ] {
        let error = validate(name, value).unwrap_err();
        assert!(error.to_string().contains(allowed), "{error}");
        assert_eq!((error.key.as_str(), error.value.as_deref()), (name, Some(value)));
    }
    for (name, value) in [
        ("cleanup.policy", ""),
        ("compression.gzip.level", "-1"),
        ("leader.replication.throttled.replicas", "*"),
        ("follower.replication.throttled.replicas", "0:1,12:3"),
        ("retention.bytes", "-1"),
        ("write.caching", "true"),
        ("retention.hold.groups", "billing, audit"),
        ("retention.hold.max.ms", "0"),
    ] {
        validate(name, value).unwrap();
    }
}

#[test]
fn compaction_lags_in_the_wrong_order_are_refused() {
    let lags = own(&[("min.compaction.lag.ms", "10"), ("max.compaction.lag.ms", "9")]);
    assert!(
        validate_all("t", &lags, &Config::default()).unwrap_err().to_string().contains("min.compaction.lag.ms (10) >")
    );
}

#[test]
fn the_size_rule_holds_for_a_topic_that_inherits_and_one_that_does_not() {
    let broker = broker(&[("replica.fetch.max.bytes", "1048576")]);
    validate_all("t", &BTreeMap::new(), &broker).unwrap();
    let error = validate_all("t", &own(&[("max.message.bytes", "1048589")]), &broker).unwrap_err().to_string();
    assert!(error.contains("Topic t") && error.contains("replica.fetch.max.bytes=1048588"), "{error}");
}

#[test]
fn a_tiered_topic_is_rejected_by_a_broker_without_an_object_store() {
    let error = validate_all("t", &own(&[("remote.storage.enable", "true")]), &Config::default()).unwrap_err();
    assert!(error.to_string().contains("Tiered Storage functionality is disabled"), "{error}");
}
