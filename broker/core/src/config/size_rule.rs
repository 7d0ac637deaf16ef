//! The size rule: a follower must be able to fetch every batch that a leader accepts, so
//! `replica.fetch.max.bytes` ≥ `message.max.bytes` and ≥ every topic's `max.message.bytes`, always.
//!
//! Where `replica.fetch.max.bytes` is not set, the rule holds by itself: the value follows the largest of the others.
//! Where it is set, whatever would break the rule is refused. Kafka's own defaults break it by the 12 bytes of
//! overhead of a log entry (1048576 against 1048588), so a value that falls short by no more than that is raised. An unset
//! `message.max.bytes` then has the value before the raise: 0.1.0 does not raise it, and during a rolling upgrade, its
//! brokers would keep one with a larger `message.max.bytes` from registering.

use super::broker::Config;
use super::error::ConfigError;
use super::values::{MESSAGE_MAX_BYTES, REPLICA_FETCH_MAX_BYTES, Values};

const MAX_MESSAGE_BYTES: &str = "max.message.bytes";

/// What a follower asks for at least where nothing is set: Kafka's default.
const AUTOMATIC_AT_LEAST: usize = 1 << 20;

/// Kafka's default of `message.max.bytes`.
const DEFAULT_BATCH: usize = AUTOMATIC_AT_LEAST + 12;

/// The effective `replica.fetch.max.bytes`, if it is set.
pub(super) fn fetch_max_bytes(values: &Values) -> Option<usize> {
    let given: usize = values.given(REPLICA_FETCH_MAX_BYTES)?.parse().ok()?;
    Some(if given >= AUTOMATIC_AT_LEAST { given.max(DEFAULT_BATCH) } else { given })
}

/// The log lines for the sizes that differ from their settings or defaults.
pub(super) fn notes(values: &Values) -> impl Iterator<Item = String> {
    let raised = fetch_max_bytes(values).filter(|bytes| *bytes > values.size(REPLICA_FETCH_MAX_BYTES));
    let raised = raised.map(|bytes| {
        format!("{REPLICA_FETCH_MAX_BYTES} is raised to {bytes}, so that Kafka's default of {MESSAGE_MAX_BYTES} fits.")
    });
    let lowered = values.lowered_message_max_bytes().map(|bytes| {
        format!("{MESSAGE_MAX_BYTES} is {bytes}, not its default: it follows the configured {REPLICA_FETCH_MAX_BYTES}.")
    });
    raised.into_iter().chain(lowered)
}

/// Checks the rule between the broker's own settings.
///
/// # Errors
/// Names both settings, their values and the ways out.
pub(super) fn check_broker(values: &Values) -> Result<(), ConfigError> {
    let Some(fetch) = values.given(REPLICA_FETCH_MAX_BYTES).and_then(|v| v.parse::<i64>().ok()) else { return Ok(()) };
    let Some(message) = values.effective(MESSAGE_MAX_BYTES).and_then(|v| v.parse::<i64>().ok()) else { return Ok(()) };
    if fetch >= message || fetch_max_bytes(values).is_some_and(|raised| raised as i64 >= message) {
        return Ok(());
    }
    let whose = if values.given(MESSAGE_MAX_BYTES).is_some() { "" } else { " (its default)" };
    // At run time only one of the two can change, and that one is at fault.
    let at_run_time =
        [&values.dynamic, &values.dynamic_default].iter().any(|layer| layer.contains_key(MESSAGE_MAX_BYTES));
    let key = if at_run_time { MESSAGE_MAX_BYTES } else { REPLICA_FETCH_MAX_BYTES };
    let node = values.int("node.id");
    let lower = match at_run_time {
        true => format!(
            "kafka-configs.sh --alter --entity-type brokers --entity-name {node} --add-config {MESSAGE_MAX_BYTES}={fetch}"
        ),
        false => format!("jackdaw serve --override {MESSAGE_MAX_BYTES}={fetch}"),
    };
    Err(ConfigError::new(
        key,
        values.given(key),
        format!(
            "{REPLICA_FETCH_MAX_BYTES}={fetch} of broker {node} is less than its \
             {MESSAGE_MAX_BYTES}={message}{whose}: followers could not fetch the largest batches. Start it with a \
             larger one, jackdaw serve --override {REPLICA_FETCH_MAX_BYTES}={message} (or remove the setting: it \
             then adjusts automatically), or lower the other: {lower}"
        ),
    ))
}

/// Checks the rule for one topic.
///
/// # Errors
/// Names the topic, both settings, their values and the ways out.
pub fn check_topic(topic: &str, max_message_bytes: usize, broker: &Config) -> Result<(), ConfigError> {
    let Some(fetch) = broker.replica_fetch_max_bytes.filter(|fetch| *fetch < max_message_bytes) else { return Ok(()) };
    let node = broker.node_id;
    Err(ConfigError::new(
        MAX_MESSAGE_BYTES,
        Some(&max_message_bytes.to_string()),
        format!(
            "Topic {topic}: {MAX_MESSAGE_BYTES}={max_message_bytes} is more than {REPLICA_FETCH_MAX_BYTES}={fetch} \
             of broker {node}: followers could not fetch the largest batches. Set {MAX_MESSAGE_BYTES} to at most \
             {fetch} (for an existing topic: jackdaw topic alter {topic} --config {MAX_MESSAGE_BYTES}={fetch}), or \
             start broker {node} with jackdaw serve --override {REPLICA_FETCH_MAX_BYTES}={max_message_bytes} (or \
             without the setting: it then adjusts automatically)."
        ),
    ))
}

impl Config {
    /// What a follower asks for per partition: as set, else the largest of 1 MiB, `message.max.bytes` and
    /// `largest`, what other brokers and the topics in question take at most.
    pub fn effective_replica_fetch_max_bytes(&self, largest: usize) -> usize {
        self.replica_fetch_max_bytes.unwrap_or_else(|| AUTOMATIC_AT_LEAST.max(self.message_max_bytes).max(largest))
    }
}

#[cfg(test)]
mod tests;
