#![allow(clippy::unwrap_used, reason = "tests")]

use super::*;
use crate::config::{ConfigSources, Loaded, TopicConfig};

fn check(settings: &[(&str, &str)]) -> Result<(), String> {
    let settings = settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    validate_all(&settings, &Config::default()).map_err(|error| error.to_string())
}

#[test]
fn a_groups_settings_stay_within_the_brokers_bounds() {
    assert_eq!(check(&[("consumer.session.timeout.ms", "50000"), ("share.auto.offset.reset", "earliest")]), Ok(()));
    for (name, value, bound) in [
        ("consumer.session.timeout.ms", "44999", "group.consumer.min.session.timeout.ms=45000"),
        ("consumer.session.timeout.ms", "60001", "group.consumer.max.session.timeout.ms=60000"),
        ("share.delivery.count.limit", "11", "group.share.max.delivery.count.limit=10"),
    ] {
        let error = check(&[(name, value)]).unwrap_err();
        assert!(error.contains(bound) && error.contains(value), "{error}");
    }
}

#[test]
fn the_tags_of_a_streams_group_are_different_and_not_empty() {
    for (tags, is_valid) in [("", true), ("zone, cluster", true), ("zone,,cluster", false), ("zone, zone", false)] {
        assert_eq!(check(&[(STREAMS_TAGS, tags)]).is_ok(), is_valid, "{tags}");
    }
}

#[test]
fn unknown_names_and_wrong_values_are_refused() {
    assert!(check(&[("consumer.session.timeout", "1")]).unwrap_err().contains("Did you mean"));
    assert!(check(&[("share.isolation.level", "dirty")]).unwrap_err().contains("read_committed"));
}

fn load(settings: &[(&str, &str)]) -> Loaded {
    let overrides = settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
    Config::load(&ConfigSources { overrides, ..ConfigSources::default() }).unwrap()
}

fn overrides(settings: &[(&str, &str)]) -> BTreeMap<String, String> {
    settings.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
}

/// Reads one effective setting of a group.
type Effective = fn(&Config, Option<&BTreeMap<String, String>>) -> i32;

/// The group setting, then the broker's minimum, default and maximum, each with a valid value.
type BoundedCase = (&'static str, [(&'static str, i32); 3], Effective);

const BOUNDED_CASES: &[BoundedCase] = &[
    (
        "consumer.assignment.interval.ms",
        [
            ("group.consumer.min.assignment.interval.ms", 10),
            ("group.consumer.assignment.interval.ms", 20),
            ("group.consumer.max.assignment.interval.ms", 30),
        ],
        |config, own| config.consumer_groups.of_group(own).assignment_interval_ms,
    ),
    (
        "consumer.heartbeat.interval.ms",
        [
            ("group.consumer.min.heartbeat.interval.ms", 100),
            ("group.consumer.heartbeat.interval.ms", 200),
            ("group.consumer.max.heartbeat.interval.ms", 300),
        ],
        |config, own| config.consumer_groups.of_group(own).heartbeat_interval_ms,
    ),
    (
        "consumer.session.timeout.ms",
        [
            ("group.consumer.min.session.timeout.ms", 6_000),
            ("group.consumer.session.timeout.ms", 7_000),
            ("group.consumer.max.session.timeout.ms", 8_000),
        ],
        |config, own| config.consumer_groups.of_group(own).session_timeout_ms,
    ),
    (
        "share.assignment.interval.ms",
        [
            ("group.share.min.assignment.interval.ms", 10),
            ("group.share.assignment.interval.ms", 20),
            ("group.share.max.assignment.interval.ms", 30),
        ],
        |config, own| config.share_groups.of_group(own).assignment_interval_ms,
    ),
    (
        "share.heartbeat.interval.ms",
        [
            ("group.share.min.heartbeat.interval.ms", 100),
            ("group.share.heartbeat.interval.ms", 200),
            ("group.share.max.heartbeat.interval.ms", 300),
        ],
        |config, own| config.share_groups.of_group(own).heartbeat_interval_ms,
    ),
    (
        "share.session.timeout.ms",
        [
            ("group.share.min.session.timeout.ms", 6_000),
            ("group.share.session.timeout.ms", 7_000),
            ("group.share.max.session.timeout.ms", 8_000),
        ],
        |config, own| config.share_groups.of_group(own).session_timeout_ms,
    ),
    (
        "share.delivery.count.limit",
        [
            ("group.share.min.delivery.count.limit", 3),
            ("group.share.delivery.count.limit", 6),
            ("group.share.max.delivery.count.limit", 9),
        ],
        |config, own| config.share_groups.of_group(own).delivery_count_limit.into(),
    ),
    (
        "share.partition.max.record.locks",
        [
            ("group.share.min.partition.max.record.locks", 200),
            ("group.share.partition.max.record.locks", 300),
            ("group.share.max.partition.max.record.locks", 2_500),
        ],
        |config, own| config.share_groups.of_group(own).partition_max_record_locks,
    ),
    (
        "share.record.lock.duration.ms",
        [
            ("group.share.min.record.lock.duration.ms", 2_000),
            ("group.share.record.lock.duration.ms", 3_000),
            ("group.share.max.record.lock.duration.ms", 40_000),
        ],
        |config, own| config.share_groups.of_group(own).record_lock_duration_ms,
    ),
    (
        "streams.assignment.interval.ms",
        [
            ("group.streams.min.assignment.interval.ms", 10),
            ("group.streams.assignment.interval.ms", 20),
            ("group.streams.max.assignment.interval.ms", 30),
        ],
        |config, own| config.streams_groups.of_group(own).assignment_interval_ms,
    ),
    (
        "streams.heartbeat.interval.ms",
        [
            ("group.streams.min.heartbeat.interval.ms", 100),
            ("group.streams.heartbeat.interval.ms", 200),
            ("group.streams.max.heartbeat.interval.ms", 300),
        ],
        |config, own| config.streams_groups.of_group(own).heartbeat_interval_ms,
    ),
    (
        "streams.session.timeout.ms",
        [
            ("group.streams.min.session.timeout.ms", 6_000),
            ("group.streams.session.timeout.ms", 7_000),
            ("group.streams.max.session.timeout.ms", 8_000),
        ],
        |config, own| config.streams_groups.of_group(own).session_timeout_ms,
    ),
];

#[test]
fn a_group_overrides_the_brokers_default_and_a_stored_value_is_clamped_to_the_brokers_bounds() {
    for (name, broker, effective) in BOUNDED_CASES {
        let texts = broker.map(|(name, value)| (name, value.to_string()));
        let config = load(&texts.each_ref().map(|(name, value)| (*name, value.as_str()))).config;
        let [min, default, max] = broker.map(|(_, value)| value);
        assert_eq!(effective(&config, None), default, "{name}");
        for (stored, expected) in [(min - 1, min), (default + 1, default + 1), (max + 1, max)] {
            let own = overrides(&[(*name, stored.to_string().as_str())]);
            assert_eq!(effective(&config, Some(&own)), expected, "{name}={stored}");
            assert_eq!(validate_all(&own, &config).is_ok(), stored == expected, "{name}={stored}");
        }
    }
}

#[test]
fn a_share_group_has_kafkas_defaults_and_can_override_them() {
    let settings = Config::default().share_groups;
    let summary = |own: &[(&str, &str)]| {
        let group = settings.of_group(Some(&overrides(own)));
        let dead_letters = (group.dead_letter_topic, group.dead_letter_copy_record);
        (group.auto_offset_reset, group.read_committed, group.renew_acknowledge_enable, dead_letters)
    };
    let defaults = (ShareOffsetReset::Latest, false, true, (None, false));
    assert_eq!(summary(&[]), defaults);
    assert_eq!(summary(&[("errors.deadletterqueue.topic.name", "")]), defaults);
    let own = [
        ("share.auto.offset.reset", "by_duration:P1DT2H3M4.5S"),
        ("share.isolation.level", "read_committed"),
        ("share.renew.acknowledge.enable", "FALSE"),
        ("errors.deadletterqueue.topic.name", "dlq.orders"),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    let dead_letters = (Some("dlq.orders".to_owned()), true);
    assert_eq!(summary(&own), (ShareOffsetReset::ByDuration(93_784_500), true, false, dead_letters));
    assert_eq!(summary(&[("share.auto.offset.reset", "Earliest")]).0, ShareOffsetReset::Earliest);
}

#[test]
fn a_dead_letter_topic_has_a_valid_name_and_is_not_internal() {
    assert_eq!(check(&[(DEAD_LETTER_TOPIC, "")]), Ok(()));
    assert_eq!(check(&[(DEAD_LETTER_TOPIC, "dlq.orders")]), Ok(()));
    assert!(check(&[(DEAD_LETTER_TOPIC, "__consumer_offsets")]).unwrap_err().contains("must not start with '__'"));
    assert!(check(&[(DEAD_LETTER_TOPIC, "a/b")]).unwrap_err().contains("Topic name is invalid"));
}

#[test]
fn dead_letters_are_opt_in_and_their_broker_settings_are_dynamic() {
    let fixed = Config::default();
    let summary =
        |settings: ShareGroupSettings| (settings.dead_letter_auto_create_topics, settings.dead_letter_topic_prefix);
    assert_eq!(summary(fixed.share_groups.clone()), (false, "dlq.".to_owned()));
    let all = overrides(&[
        ("errors.deadletterqueue.auto.create.topics.enable", "true"),
        ("errors.deadletterqueue.topic.name.prefix", ""),
    ]);
    let (config, ignored) = fixed.with_stored_dynamic(all, BTreeMap::new());
    assert_eq!((summary(config.share_groups), ignored), ((true, String::new()), Vec::new()));
    assert!(!fixed.topic_defaults.errors_deadletterqueue_group_enable);
    let topic = TopicConfig::resolve(&overrides(&[("errors.deadletterqueue.group.enable", "true")]), &fixed);
    assert!(topic.errors_deadletterqueue_group_enable);
}

#[test]
fn a_streams_group_cannot_exceed_the_brokers_standby_limit() {
    let config = load(&[
        ("group.streams.num.standby.replicas", "1"),
        ("group.streams.max.standby.replicas", "3"),
        ("group.streams.initial.rebalance.delay.ms", "50"),
    ])
    .config;
    let summary = |own: &[(&str, &str)]| {
        let group = config.streams_groups.of_group(Some(&overrides(own)));
        (group.num_standby_replicas, group.initial_rebalance_delay_ms)
    };
    assert_eq!(summary(&[]), (1, 50));
    assert_eq!(summary(&[("streams.num.standby.replicas", "4"), ("streams.initial.rebalance.delay.ms", "0")]), (3, 0));
    assert!(check(&[("streams.num.standby.replicas", "3")]).unwrap_err().contains("max.standby.replicas=2"));
    assert_eq!(check(&[(STREAMS_ASSIGNOR, "sticky")]), Ok(()));
    assert!(check(&[(STREAMS_ASSIGNOR, "other")]).unwrap_err().contains("one of sticky"));
}

#[test]
fn assignors_are_named_as_in_kafka_and_a_custom_class_is_skipped_with_a_warning() {
    for (listed, enabled, is_warned) in [
        ("range,uniform", "range,uniform", false),
        ("org.apache.kafka.coordinator.group.assignor.RangeAssignor,range", "range", false),
        ("com.example.Mine,range", "range", true),
        ("com.example.Mine", "uniform,range", true),
    ] {
        let loaded = load(&[("group.consumer.assignors", listed)]);
        assert_eq!(loaded.config.consumer_groups.assignors.join(","), enabled);
        assert_eq!(loaded.warnings.iter().any(|warning| warning.contains("com.example.Mine")), is_warned, "{listed}");
    }
}

#[test]
fn the_migration_policy_and_the_list_of_protocols_restrict_consumer_groups() {
    for (policy, expected) in [
        ("disabled", (false, false)),
        ("UPGRADE", (true, false)),
        ("downgrade", (false, true)),
        ("bidirectional", (true, true)),
    ] {
        let policy = load(&[("group.consumer.migration.policy", policy)]).config.consumer_groups.migration_policy;
        assert_eq!((policy.allows_upgrade(), policy.allows_downgrade()), expected);
    }
    let config = load(&[("group.coordinator.rebalance.protocols", "classic,streams")]).config;
    assert_eq!((config.consumer_groups.is_enabled, config.streams_groups.is_enabled), (false, true));
}

#[test]
fn each_limit_of_the_coordinators_reaches_its_own_field() {
    let config = load(&[
        ("group.consumer.max.size", "11"),
        ("group.share.max.size", "12"),
        ("group.streams.max.size", "13"),
        ("group.share.max.share.sessions", "14"),
        ("group.consumer.regex.refresh.interval.ms", "15000"),
        ("group.share.initialize.retry.interval.ms", "16"),
        ("share.coordinator.state.topic.num.partitions", "21"),
        ("share.coordinator.state.topic.replication.factor", "5"),
        ("share.coordinator.state.topic.min.isr", "3"),
        ("share.coordinator.state.topic.segment.bytes", "2000000"),
        ("share.coordinator.state.topic.compression.codec", "4"),
        ("share.coordinator.state.topic.prune.interval.ms", "22"),
        ("share.coordinator.cold.partition.snapshot.interval.ms", "23"),
        ("share.coordinator.snapshot.update.records.per.snapshot", "24"),
        ("share.coordinator.write.timeout.ms", "25"),
    ])
    .config;
    let (consumer, share) = (&config.consumer_groups, &config.share_groups);
    assert_eq!(
        [consumer.max_size, share.max_size, config.streams_groups.max_size, share.max_share_sessions],
        [11, 12, 13, 14]
    );
    assert_eq!([consumer.regex_refresh_interval_ms, share.initialize_retry_interval_ms], [15_000, 16]);
    let expected = ShareCoordinatorSettings {
        partitions: 21,
        replication_factor: 5,
        min_isr: 3,
        segment_bytes: 2_000_000,
        compression_codec: 4,
        prune_interval_ms: 22,
        cold_snapshot_interval_ms: 23,
        updates_per_snapshot: 24,
        write_timeout_ms: 25,
    };
    assert_eq!(config.share_coordinator, expected);
}

#[test]
fn the_first_redelivery_backoff_cannot_exceed_the_longest() {
    let (first, max) = ("share.redelivery.backoff.ms", "share.redelivery.backoff.max.ms");
    let error = check(&[(first, "600000")]).unwrap_err();
    assert!(error.contains(&format!("{max}={}, but is 600000", table::group()[max].default.unwrap())), "{error}");
    assert_eq!(check(&[(first, "600000"), (max, "600000")]), Ok(()));
    assert_eq!(check(&[(max, "5")]), Ok(()), "it limits the broker's default");
}

#[test]
fn the_default_deliveries_of_a_share_group_span_more_than_two_minutes() {
    let group = load(&[]).config.share_groups.of_group(None);
    let pauses = (1..group.delivery_count_limit).map(|count| group.redelivery_backoff.pause_ms(count));
    assert_eq!(pauses.sum::<u64>(), 150_000);
}

#[test]
fn a_share_group_overrides_the_brokers_redelivery_backoff() {
    let settings = [("group.share.redelivery.backoff.ms", "100"), ("group.share.redelivery.backoff.max.ms", "300")];
    let config = load(&settings).config;
    let pauses = |own: &[(&str, &str)]| {
        let backoff = config.share_groups.of_group(Some(&overrides(own))).redelivery_backoff;
        [1, 2, 3].map(|count| backoff.pause_ms(count))
    };
    assert_eq!(pauses(&[]), [100, 200, 300]);
    assert_eq!(pauses(&[("share.redelivery.backoff.ms", "0")]), [0; 3]);
    assert_eq!(pauses(&[("share.redelivery.backoff.max.ms", "50")]), [50; 3]);
}
