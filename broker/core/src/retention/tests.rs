use std::convert::Infallible;

use super::Policy;
use super::agreement::{Objection, OtherBrokers, Verdict};
use super::history::RetentionHistory;
use crate::config::{Config, MirrorMode, TopicConfig};

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
const NOW_MS: i64 = 1_000 * HOUR_MS;

fn topic(configs: &[(&str, &str)]) -> TopicConfig {
    let overrides = configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    TopicConfig::resolve(&overrides, &Config::default())
}

/// A topic that inherits this retention from its broker; -1 is unlimited.
fn inheriting(hours: i64) -> TopicConfig {
    let mut config = topic(&[]);
    config.retention_ms = (hours * HOUR_MS).max(-1);
    config
}

/// The expiry of a log that starts at offset 0 and has received one record in each of 1,000 hours.
fn expired_end(policy: Policy, now_ms: i64) -> Result<i64, Infallible> {
    Ok(policy.ms.filter(|_| policy.deletes).map_or(0, |ms| ((now_ms - ms) / HOUR_MS).clamp(0, 1_000)))
}

fn verdict(config: &TopicConfig, hours_of_others: &[i64], now_ms: i64, clocks_ms: &[i64]) -> Verdict {
    let defaults = hours_of_others.iter().map(|hours| Policy::of(&inheriting(*hours))).collect();
    let others = OtherBrokers::with_defaults(defaults, now_ms, clocks_ms.to_vec());
    others.judge(config, expired_end(Policy::of(config), now_ms).unwrap(), now_ms, expired_end).unwrap()
}

#[test]
fn a_leader_keeps_what_at_least_half_of_the_other_brokers_would_keep() {
    let cases: [(&[i64], i64); 6] = [
        (&[-1], 0),
        (&[-1, -1], 0),
        (&[-1, 100], 900),
        (&[10, 100, 200], 900),
        (&[10, 10, -1, -1], 0),
        (&[10, 10, 100, 200, -1], 900),
    ];
    for (others, end) in cases {
        let expected = Verdict { end, objection: Some(Objection::Defaults) };
        assert_eq!(verdict(&inheriting(10), others, NOW_MS, &[]), expected, "{others:?}");
    }
}

#[test]
fn one_broker_or_a_minority_does_not_change_what_another_leader_deletes() {
    let cases: [&[i64]; 6] = [&[], &[10, -1], &[10, 10, -1], &[10, 10, 10, -1, -1], &[1], &[1, 1, 1]];
    for others in cases {
        assert_eq!(verdict(&inheriting(10), others, NOW_MS, &[]), Verdict { end: 990, objection: None }, "{others:?}");
    }
}

#[test]
fn the_retention_of_a_topic_overrides_the_defaults_of_all_brokers() {
    let config = topic(&[("retention.ms", "36000000")]);
    assert_eq!(verdict(&config, &[-1, -1], NOW_MS, &[]), Verdict { end: 990, objection: None });
}

#[test]
fn a_default_cleanup_policy_without_delete_keeps_the_records() {
    let compacted = Policy::of(&topic(&[("cleanup.policy", "compact")]));
    let others = OtherBrokers::with_defaults(vec![compacted; 2], NOW_MS, Vec::new());
    assert_eq!(others.judge(&inheriting(10), 990, NOW_MS, expired_end).unwrap().end, 0);
}

#[test]
fn a_leader_whose_clock_is_far_ahead_deletes_by_the_time_of_the_others() {
    let ahead_ms = NOW_MS + 30 * DAY_MS;
    let expected = Verdict { end: 990, objection: Some(Objection::Clock { lead_ms: 30 * DAY_MS }) };
    assert_eq!(verdict(&inheriting(10), &[10, 10], ahead_ms, &[NOW_MS, NOW_MS]), expected);
    assert_eq!(verdict(&inheriting(10), &[10, 10], ahead_ms, &[NOW_MS]), expected, "one broker is down");
}

#[test]
fn a_small_skew_or_one_slow_clock_suspends_nothing() {
    let cases: [&[i64]; 3] = [&[NOW_MS - 60_000; 2], &[NOW_MS - 30 * DAY_MS, NOW_MS], &[NOW_MS + DAY_MS; 2]];
    for clocks_ms in cases {
        assert_eq!(verdict(&inheriting(10), &[10, 10], NOW_MS, clocks_ms), Verdict { end: 990, objection: None });
    }
}

fn first_set_aside(history: &RetentionHistory, config: &TopicConfig, start: i64) -> Option<i64> {
    let expired_end = |policy| expired_end(policy, NOW_MS).map(|end| end.max(start));
    history.suspicion(config, 300_000)?.first_offset(start, expired_end).unwrap()
}

#[test]
fn only_what_a_change_has_made_expire_is_set_aside_and_only_once() {
    let mut history = RetentionHistory::new(false);
    history.note_change(&inheriting(100), &inheriting(200));
    assert_eq!(first_set_aside(&history, &inheriting(200), 0), None);
    history.note_change(&inheriting(200), &inheriting(50));
    history.note_change(&inheriting(50), &inheriting(1));
    assert_eq!(first_set_aside(&history, &inheriting(1), 0), Some(800));
    history.note_handled(950);
    assert_eq!(first_set_aside(&history, &inheriting(1), 0), Some(950));
}

#[test]
fn a_change_is_forgotten_after_the_retention_of_discarded_records() {
    let mut history = RetentionHistory::new(false);
    history.note_change(&inheriting(100), &inheriting(1));
    history.note_check(NOW_MS, DAY_MS);
    history.note_check(NOW_MS + DAY_MS - 1, DAY_MS);
    assert_eq!(first_set_aside(&history, &inheriting(1), 0), Some(900));
    history.note_check(NOW_MS + DAY_MS, DAY_MS);
    assert_eq!(first_set_aside(&history, &inheriting(1), 0), None);
}

#[test]
fn every_config_that_makes_records_expire_counts_as_a_change() {
    let cases: [[&[(&str, &str)]; 2]; 4] = [
        [&[], &[("retention.bytes", "1")]],
        [&[], &[("retention.arrival.time.enable", "false")]],
        [&[("cleanup.policy", "compact")], &[]],
        [&[("retention.hold.groups", "billing")], &[]],
    ];
    for [old, new] in cases {
        let mut history = RetentionHistory::new(false);
        history.note_change(&topic(old), &topic(new));
        assert!(first_set_aside(&history, &topic(new), 0).is_some(), "from {old:?} to {new:?}");
    }
}

#[test]
fn after_a_restart_or_a_promotion_only_a_log_far_beyond_its_limits_is_set_aside() {
    let mut mirrored = inheriting(100);
    mirrored.mirror = MirrorMode::Following;
    let mut promoted = RetentionHistory::new(false);
    promoted.note_change(&mirrored, &inheriting(100));
    for mut history in [RetentionHistory::new(true), promoted] {
        assert_eq!(first_set_aside(&history, &inheriting(100), 850), None);
        assert_eq!(first_set_aside(&history, &inheriting(10), 850), Some(850));
        history.note_handled(990);
        assert_eq!(first_set_aside(&history, &inheriting(10), 850), None);
    }
}
