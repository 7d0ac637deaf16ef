//! The settings of consumer, share and Streams groups (KIP-848, KIP-932, KIP-1071): their types, and the validation of a group's
//! overrides.

pub(super) mod assignors;
pub mod backoff;
mod kinds;

use std::collections::{BTreeMap, BTreeSet};

use self::kinds::DEAD_LETTER_TOPIC;
use super::broker::Config;
use super::error::ConfigError;
use super::table;
use crate::metadata::names;

pub(crate) use kinds::ExplicitIntervals;
pub use kinds::{
    Bounded, ConsumerGroupConfig, ConsumerGroupSettings, MigrationPolicy, SHARE_OFFSET_RESET, SHARE_REPLAY_RESTORED,
    ShareCoordinatorSettings, ShareGroupConfig, ShareGroupSettings, ShareOffsetReset, StreamsGroupConfig,
    StreamsGroupSettings,
};

const STANDBY_REPLICAS: &str = "streams.num.standby.replicas";
const STREAMS_ASSIGNOR: &str = "streams.assignor.name";
const STREAMS_TAGS: &str = "streams.rack.aware.assignment.tags";

/// Where the broker's settings bound a group's: setting, lower bound, upper bound.
const BOUNDED: &[(&str, &str, &str)] = &[
    (
        "consumer.assignment.interval.ms",
        "group.consumer.min.assignment.interval.ms",
        "group.consumer.max.assignment.interval.ms",
    ),
    (
        "consumer.heartbeat.interval.ms",
        "group.consumer.min.heartbeat.interval.ms",
        "group.consumer.max.heartbeat.interval.ms",
    ),
    ("consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms"),
    (
        "share.assignment.interval.ms",
        "group.share.min.assignment.interval.ms",
        "group.share.max.assignment.interval.ms",
    ),
    ("share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit"),
    ("share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms"),
    (
        "share.partition.max.record.locks",
        "group.share.min.partition.max.record.locks",
        "group.share.max.partition.max.record.locks",
    ),
    (
        "share.record.lock.duration.ms",
        "group.share.min.record.lock.duration.ms",
        "group.share.max.record.lock.duration.ms",
    ),
    ("share.session.timeout.ms", "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms"),
    (
        "streams.assignment.interval.ms",
        "group.streams.min.assignment.interval.ms",
        "group.streams.max.assignment.interval.ms",
    ),
    (
        "streams.heartbeat.interval.ms",
        "group.streams.min.heartbeat.interval.ms",
        "group.streams.max.heartbeat.interval.ms",
    ),
    ("streams.session.timeout.ms", "group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms"),
];

/// Where a group's heartbeats must come more often than its session times out.
const BEATS: &[(&str, &str)] = &[
    ("consumer.heartbeat.interval.ms", "consumer.session.timeout.ms"),
    ("share.heartbeat.interval.ms", "share.session.timeout.ms"),
    ("streams.heartbeat.interval.ms", "streams.session.timeout.ms"),
];

/// Checks the name and type of one group setting.
///
/// # Errors
/// An unknown name, with the nearest known one; a value out of type or bounds, with what is allowed.
pub fn validate(name: &str, value: &str) -> Result<(), ConfigError> {
    let Some(def) = table::group().get(name) else {
        return Err(ConfigError::unknown("group", name, table::nearest(name, table::group())));
    };
    def.validate(name, value)
}

/// Checks all settings of a group: each by itself, against the broker's bounds and against each other.
///
/// # Errors
/// The first thing wrong.
pub fn validate_all(overrides: &BTreeMap<String, String>, broker: &Config) -> Result<(), ConfigError> {
    for (name, value) in overrides {
        validate(name, value)?;
    }
    let number = |name: &str| overrides.get(name).and_then(|value| value.trim().parse::<i64>().ok());
    for (name, least, most) in BOUNDED {
        let Some(value) = number(name) else { continue };
        let min = broker.values.long(least);
        let max = broker.values.long(most);
        if !(min..=max).contains(&value) {
            let message = format!(
                "{name} must be in the range {min} to {max} inclusive. It is {value}, and the broker has {least}={min} and \
                 {most}={max}."
            );
            return Err(ConfigError::new(name, Some(&value.to_string()), message));
        }
    }
    let max_standbys = broker.streams_groups.num_standby_replicas.max;
    if let Some(value) = number(STANDBY_REPLICAS).filter(|value| *value > i64::from(max_standbys)) {
        let message = format!(
            "{STANDBY_REPLICAS} must be less than or equal to {max_standbys}. It is {value}, and the broker has \
             group.streams.max.standby.replicas={max_standbys}."
        );
        return Err(ConfigError::new(STANDBY_REPLICAS, Some(&value.to_string()), message));
    }
    if let Some(name) = overrides.get(STREAMS_ASSIGNOR) {
        let enabled = assignors::STREAMS.enabled(&broker.values);
        if !enabled.iter().any(|assignor| assignor == name.trim()) {
            return Err(ConfigError::invalid(STREAMS_ASSIGNOR, name, format!("one of {}", enabled.join(", "))));
        }
    }
    if let Some(tags) = overrides.get(STREAMS_TAGS) {
        let mut seen = BTreeSet::new();
        if !super::definition::list(tags).into_iter().all(|tag| !tag.is_empty() && seen.insert(tag)) {
            return Err(ConfigError::invalid(STREAMS_TAGS, tags, "a list of different, non-empty tags"));
        }
    }
    if let Some(topic) = overrides.get(DEAD_LETTER_TOPIC).map(|topic| topic.trim()).filter(|topic| !topic.is_empty()) {
        check_dead_letter_topic(topic)?;
    }
    broker.share_groups.redelivery_backoff.validate(overrides)?;
    for (beat, session) in BEATS {
        let of = |name: &str| number(name).unwrap_or_else(|| broker.values.long(&format!("group.{name}")));
        if of(session) <= of(beat) {
            let message = format!("{session} must be greater than {beat}={}, but is {}.", of(beat), of(session));
            return Err(ConfigError::new(session, overrides.get(*session).map(String::as_str), message));
        }
    }
    Ok(())
}

/// As in Kafka, the broker's name prefix is checked only when a dead letter is written, because it can change.
fn check_dead_letter_topic(topic: &str) -> Result<(), ConfigError> {
    let error =
        |reason: String| ConfigError::new(DEAD_LETTER_TOPIC, Some(topic), format!("{DEAD_LETTER_TOPIC}: {reason}."));
    names::check(topic).map_err(|invalid| error(invalid.to_string()))?;
    if topic.starts_with("__") {
        return Err(error(format!("{topic} must not start with '__', which is reserved for internal topics")));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
