//! Whether a log directory hangs: one of its file operations has run for longer than `log.dir.io.timeout.ms`.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::health::stall::HangDetector;
use jackdaw_storage::LogDir;
use parking_lot::Mutex;

/// An operation of unlimited size, such as the sync that ends a recovery, may take this many timeouts.
const BULK_FACTOR: u32 = 10;

#[derive(Default)]
pub(super) struct HangWatch {
    /// For operations on one file, and for bulk operations.
    detectors: Mutex<(HangDetector, HangDetector)>,
    is_hung: AtomicBool,
}

impl HangWatch {
    pub(super) fn is_hung(&self) -> bool {
        self.is_hung.load(Ordering::Relaxed)
    }

    /// Polls the directory, and logs a change of its state.
    pub(super) fn check(&self, dir: &LogDir, now: Duration, timeout: Duration) {
        let (single, bulk) = &mut *self.detectors.lock();
        let is_hung = single.check(now, dir.poll_operations(), timeout)
            | bulk.check(now, dir.poll_bulk_operations(), timeout.saturating_mul(BULK_FACTOR));
        if self.is_hung.swap(is_hung, Ordering::Relaxed) == is_hung {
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
