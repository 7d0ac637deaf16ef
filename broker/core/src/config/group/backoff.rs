//! The pause before a released record of a share group is delivered again.

use std::collections::BTreeMap;

use crate::config::error::ConfigError;
use crate::config::values::Values;

const FIRST: &str = "share.redelivery.backoff.ms";
const MAX: &str = "share.redelivery.backoff.max.ms";

/// An exponential backoff by delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RedeliveryBackoff {
    pub(crate) first_ms: u64,
    pub(crate) max_ms: u64,
}

impl RedeliveryBackoff {
    /// Released records are available at once.
    pub const NONE: RedeliveryBackoff = RedeliveryBackoff { first_ms: 0, max_ms: 0 };

    /// The broker's default for all groups.
    pub(super) fn from_values(values: &Values) -> RedeliveryBackoff {
        let ms = |name: &str| u64::try_from(values.long(name)).unwrap_or(0);
        RedeliveryBackoff {
            first_ms: ms("group.share.redelivery.backoff.ms"),
            max_ms: ms("group.share.redelivery.backoff.max.ms"),
        }
    }

    /// The backoff of a group that has these overrides.
    pub(super) fn of_group(self, overrides: Option<&BTreeMap<String, String>>) -> RedeliveryBackoff {
        let number = |name: &str| overrides?.get(name)?.trim().parse::<u64>().ok();
        RedeliveryBackoff {
            first_ms: number(FIRST).unwrap_or(self.first_ms),
            max_ms: number(MAX).unwrap_or(self.max_ms),
        }
    }

    pub(crate) fn is_enabled(self) -> bool {
        self.first_ms > 0
    }

    /// The pause after this many deliveries.
    pub(crate) fn pause_ms(self, delivery_count: i16) -> u64 {
        self.first_ms.saturating_mul(1 << (delivery_count.clamp(1, 64) - 1)).min(self.max_ms)
    }

    /// Rejects a group's own first pause if the maximum would shorten it. A group may limit an inherited one.
    pub(super) fn validate(self, overrides: &BTreeMap<String, String>) -> Result<(), ConfigError> {
        let RedeliveryBackoff { first_ms, max_ms } = self.of_group(Some(overrides));
        if first_ms <= max_ms || !overrides.contains_key(FIRST) {
            return Ok(());
        }
        let message = format!("{FIRST} must be less than or equal to {MAX}={max_ms}, but is {first_ms}.");
        Err(ConfigError::new(FIRST, Some(&first_ms.to_string()), message))
    }
}
