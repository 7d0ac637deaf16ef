//! Why new groups or transactional ids are refused, once a minute in the log: their clients are told to come again, and do.

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use jackdaw_broker_core::clock::Clock;

const EVERY_MS: u64 = 60_000;

/// Tells of refusals.
pub(super) struct Full {
    clock: Arc<Clock>,
    /// A new group, or what else there is no room for.
    what: &'static str,
    /// When the log may say it again.
    again_at_ms: AtomicU64,
}

impl Full {
    pub(super) fn new(what: &'static str, clock: Arc<Clock>) -> Full {
        Full { clock, what, again_at_ms: AtomicU64::new(0) }
    }

    #[cfg(test)]
    pub(super) fn has_told(&self) -> bool {
        self.again_at_ms.load(Ordering::Relaxed) > 0
    }

    pub(super) fn tell(&self, name: &str, error: &dyn Display) {
        let now_ms = self.clock.monotonic().as_millis() as u64;
        if now_ms >= self.again_at_ms.load(Ordering::Relaxed) {
            self.again_at_ms.store(now_ms + EVERY_MS, Ordering::Relaxed);
            tracing::warn!(name, %error, "{} is refused", self.what);
        }
    }
}
