//! The settings of one group over the broker's bounds (KIP-848, KIP-932, KIP-1071).

use std::collections::BTreeMap;

use super::broker::Config;
use super::error::ConfigError;
use super::table;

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

/// Checks all settings of a group: each by itself, against the broker's bounds and against each other.
///
/// # Errors
/// The first thing wrong.
pub fn validate_all(overrides: &BTreeMap<String, String>, broker: &Config) -> Result<(), ConfigError> {
    for (name, value) in overrides {
        let Some(def) = table::group().get(name.as_str()) else {
            return Err(ConfigError::unknown("group", name, table::nearest(name, table::group())));
        };
        def.check(value).map_err(|allowed| ConfigError::invalid(name, value, allowed))?;
    }
    let number = |name: &str| overrides.get(name).and_then(|value| value.trim().parse::<i64>().ok());
    for (name, least, most) in BOUNDED {
        let Some(value) = number(name) else { continue };
        if value < broker.values.long(least) {
            let message =
                format!("{name}={value} must be greater than or equal to {least}={}.", broker.values.long(least));
            return Err(ConfigError::new(name, Some(&value.to_string()), message));
        }
        if value > broker.values.long(most) {
            let message = format!("{name}={value} must be less than or equal to {most}={}.", broker.values.long(most));
            return Err(ConfigError::new(name, Some(&value.to_string()), message));
        }
    }
    for (beat, session) in BEATS {
        let of = |name: &str| number(name).unwrap_or_else(|| broker.values.long(&format!("group.{name}")));
        if of(session) <= of(beat) {
            let message = format!("{session}={} must be greater than {beat}={}.", of(session), of(beat));
            return Err(ConfigError::new(session, overrides.get(*session).map(String::as_str), message));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
