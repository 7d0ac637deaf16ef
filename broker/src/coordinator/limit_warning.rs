//! Logs why new groups or transactional ids are rejected, at most once a minute, because their clients keep retrying.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::budget::{Budget, LogThrottle, OverBudget};
use jackdaw_broker_core::clock::Clock;

const EVERY_MS: u64 = 60_000;

/// Tells of refusals.
pub(crate) struct Full {
    clock: Arc<Clock>,
    /// A new group, or what else there is no room for.
    what: &'static str,
    /// When the log may say it again.
    again_at_ms: AtomicU64,
    /// The memory budget of the coordinator.
    pub(crate) budget: Arc<Budget>,
    over_budget: LogThrottle,
    evictions: LogThrottle,
    too_large: LogThrottle,
}

impl Full {
    pub(crate) fn new(what: &'static str, clock: Arc<Clock>, budget: Arc<Budget>) -> Full {
        let (over_budget, evictions, too_large) = Default::default();
        Full { clock, what, again_at_ms: AtomicU64::new(0), budget, over_budget, evictions, too_large }
    }

    /// Logs that a request for the group or transactional id `name` did not fit into the budget.
    pub(crate) fn log_over_budget(&self, name: &str, error: &OverBudget) {
        if self.over_budget.is_due(self.now_ms()) {
            let holders = self.budget.holders(error);
            tracing::warn!(name = shortened(name), %error, "rejected a request: the coordinator's memory budget is full; {holders}");
        }
    }

    /// Logs that a request would make a group's record too large.
    pub(super) fn log_too_large(&self, group: &str, error: &dyn Display) {
        if self.too_large.is_due(self.now_ms()) {
            tracing::warn!(
                group = shortened(group), %error,
                "rejected a request: use fewer members or topics, or raise max.message.bytes of __consumer_offsets"
            );
        }
    }

    /// Logs that an idle transactional id was evicted.
    pub(super) fn log_eviction(&self, id: &str) {
        if self.evictions.is_due(self.now_ms()) {
            tracing::warn!(
                id = shortened(id),
                "evicting idle transactional ids before they expire: transaction.state.max.bytes is reached"
            );
        }
    }

    fn now_ms(&self) -> u64 {
        self.clock.monotonic().as_millis() as u64
    }

    #[cfg(test)]
    pub(super) fn has_logged(&self) -> bool {
        self.again_at_ms.load(Ordering::Relaxed) > 0
    }

    pub(super) fn log_rejection(&self, name: &str, error: &dyn Display) {
        let now_ms = self.now_ms();
        if now_ms >= self.again_at_ms.load(Ordering::Relaxed) {
            self.again_at_ms.store(now_ms + EVERY_MS, Ordering::Relaxed);
            tracing::warn!(name = shortened(name), %error, "rejected {}", self.what);
        }
    }
}

/// Clients choose these names, which can have 32 KB.
pub(super) fn shortened(name: &str) -> &str {
    &name[..name.floor_char_boundary(256)]
}
