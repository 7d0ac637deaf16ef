//! The pause before a released record of a share group is delivered again.

use std::collections::BTreeMap;

use crate::config::error::ConfigError;

const FIRST: &str = "share.redelivery.backoff.ms";
const MAX: &str = "share.redelivery.backoff.max.ms";
const DEFAULT_MAX_MS: u64 = 300_000;

/// An exponential backoff by delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RedeliveryBackoff {
    first_ms: u64,
    max_ms: u64,
}

impl RedeliveryBackoff {
    /// The backoff of a group with these overrides, if it has one.
    pub fn of_group(overrides: &BTreeMap<String, String>) -> Option<RedeliveryBackoff> {
        let number = |name: &str| overrides.get(name)?.trim().parse::<u64>().ok();
        let first_ms = number(FIRST).filter(|ms| *ms > 0)?;
        Some(RedeliveryBackoff { first_ms, max_ms: number(MAX).unwrap_or(DEFAULT_MAX_MS) })
    }

    /// The pause after this many deliveries.
    pub(crate) fn pause_ms(self, delivery_count: i16) -> u64 {
        self.first_ms.saturating_mul(1 << (delivery_count.clamp(1, 64) - 1)).min(self.max_ms)
    }

    pub(super) fn validate(self) -> Result<(), ConfigError> {
        let RedeliveryBackoff { first_ms, max_ms } = self;
        if first_ms <= max_ms {
            return Ok(());
        }
        let message = format!("{FIRST} must be less than or equal to {MAX}={max_ms}, but is {first_ms}.");
        Err(ConfigError::new(FIRST, Some(&first_ms.to_string()), message))
    }
}
