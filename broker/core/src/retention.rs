//! The safeguards of retention by time and size. `storage` decides which segments a policy deletes, and these rules decide whether
//! the leader may trust that policy.
//!
//! - [`agreement`]: one broker's defaults or clock cannot erase a topic.
//! - [`history`]: the records that a shortened retention deletes are set aside first.

pub mod agreement;
pub mod history;

use jackdaw_storage::LogConfig;

use crate::config::TopicConfig;
use crate::config::table::RETENTION_FROM_ARRIVAL;

/// The topic configs that decide which segments expire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// Whether `cleanup.policy` names delete.
    deletes: bool,
    /// `retention.ms`, if it is a limit.
    ms: Option<i64>,
    /// `retention.bytes`, if it is a limit.
    bytes: Option<i64>,
    from_arrival: bool,
}

impl Policy {
    const UNLIMITED: Policy = Policy { deletes: false, ms: None, bytes: None, from_arrival: true };

    /// The policy of a topic, or with a broker's topic defaults, that of the broker.
    pub fn of(config: &TopicConfig) -> Policy {
        let limit = |value: i64| (value >= 0).then_some(value);
        Policy {
            deletes: config.delete,
            ms: limit(config.retention_ms),
            bytes: limit(config.retention_bytes),
            from_arrival: config.retention_from_arrival,
        }
    }

    /// A log configuration with this policy, which is only meant to ask a log what would expire.
    pub fn log_config(self) -> LogConfig {
        LogConfig {
            delete: self.deletes,
            retention_ms: self.ms.unwrap_or(-1),
            retention_bytes: self.bytes.unwrap_or(-1),
            retention_from_arrival: self.from_arrival,
            ..LogConfig::default()
        }
    }

    /// The policy of `topic` on a broker that has these defaults.
    fn overridden_by(self, topic: &TopicConfig) -> Policy {
        let own = Policy::of(topic);
        let source = |key: &str| if topic.overrides.contains_key(key) { own } else { self };
        Policy {
            deletes: source("cleanup.policy").deletes,
            ms: source("retention.ms").ms,
            bytes: source("retention.bytes").bytes,
            from_arrival: source(RETENTION_FROM_ARRIVAL).from_arrival,
        }
    }

    /// A policy that keeps every record that one of the two keeps.
    fn widened(self, other: Policy) -> Policy {
        let higher = |one: Option<i64>, other: Option<i64>| Some(one?.max(other?));
        Policy {
            deletes: self.deletes && other.deletes,
            ms: higher(self.ms, other.ms),
            bytes: higher(self.bytes, other.bytes),
            from_arrival: self.from_arrival || other.from_arrival,
        }
    }

    /// Whether this policy keeps every record that `other` keeps.
    fn covers(self, other: Policy) -> bool {
        !self.deletes || self.widened(other) == self
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
