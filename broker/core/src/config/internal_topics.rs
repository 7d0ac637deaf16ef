//! The configs without which the coordinators' topics would lose state. They are set on each topic, so no broker default applies.
//! [`schemas`](super::schemas) has those of the Schema Registry's topic.

use super::alter::Settings;
use super::{ConfigError, definition};
use crate::metadata::names::{CONSUMER_OFFSETS, SHARE_GROUP_STATE, TRANSACTION_STATE};

/// The configs that a topic must have; none for an ordinary topic.
pub fn required(topic: &str) -> &'static [(&'static str, &'static str)] {
    match topic {
        CONSUMER_OFFSETS | TRANSACTION_STATE => &[("cleanup.policy", "compact")],
        // The updates of a share partition have one key, and its coordinator deletes the obsolete records itself.
        SHARE_GROUP_STATE => &[("cleanup.policy", "delete"), ("retention.bytes", "-1"), ("retention.ms", "-1")],
        _ => &[],
    }
}

/// Checks the change of a topic's own configs. One that was stored with another value may keep it, so that others can still
/// change.
pub fn check_topic(topic: &str, before: &Settings, after: &Settings) -> Result<(), ConfigError> {
    for (name, value) in required(topic) {
        let given = after.get(*name);
        if given != before.get(*name) && given.is_none_or(|given| definition::list(given) != [*value]) {
            let change = given.map_or_else(|| "the broker's default".to_owned(), |given| format!("'{given}'"));
            let message = format!(
                "The internal topic {topic} needs {name}={value}: with {change}, its coordinator could lose state. Keep \
                 {name}={value} on the topic."
            );
            return Err(ConfigError::new(name, given.map(String::as_str), message));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
