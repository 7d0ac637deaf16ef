//! Whether a log directory hangs: one of its file operations has run for longer than `log.dir.io.timeout.ms`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::stall::HangDetector;
use parking_lot::Mutex;

use super::Flusher;

/// An operation of unlimited size, such as the sync that ends a recovery, may take this many timeouts.
const BULK_FACTOR: u32 = 10;

#[derive(Default)]
pub(super) struct HangWatch {
    /// For operations on one file, and for bulk operations.
    detectors: Mutex<(HangDetector, HangDetector)>,
    is_hung: AtomicBool,
}

impl Flusher {
    /// Whether the directory hung at the last check.
    pub(crate) fn is_hung(&self) -> bool {
        self.hang.is_hung.load(Ordering::Relaxed)
    }

    /// Whether the directory has neither failed nor hangs.
    pub(crate) fn is_available(&self) -> bool {
        self.dir().is_online() && !self.is_hung()
    }

    /// Updates [`Flusher::is_hung`]. To be called several times within `timeout`. Takes no lock that is held during IO.
    pub(crate) fn check_for_hang(&self, timeout: Duration) {
        let (single, bulk) = &mut *self.hang.detectors.lock();
        let (dir, now) = (self.dir(), self.queue().clock().monotonic());
        let is_hung = single.check(now, dir.poll_operations(), timeout)
            | bulk.check(now, dir.poll_bulk_operations(), timeout.saturating_mul(BULK_FACTOR));
        if self.hang.is_hung.swap(is_hung, Ordering::Relaxed) == is_hung {
            return;
        }
        let path = dir.path().display();
        if is_hung {
            tracing::error!(
                dir = %path, ?timeout,
                "a disk operation hangs (log.dir.io.timeout.ms): taking the log directory offline until it completes"
            );
        } else if dir.is_online() {
            tracing::info!(dir = %path, "the disk responds again: the log directory is back online");
        }
    }
}
