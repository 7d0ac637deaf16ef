//! Whether a partition follows a mirror's source or accepts local writes.

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use jackdaw_broker_core::config::MirrorMode;
use jackdaw_broker_core::mirroring::progress::Tracker;
use parking_lot::Mutex;

/// The mirror mode of one partition.
pub(super) struct MirrorGate {
    mode: AtomicU8,
    /// Held by each operation of a mirror, and while the mode changes.
    pub(super) lock: Mutex<()>,
    /// Allocated once this broker leads the partition as a mirror. Never locked during IO.
    pub(super) tracker: Mutex<Option<Box<Tracker>>>,
}

impl MirrorGate {
    pub(super) fn new(mode: MirrorMode) -> MirrorGate {
        MirrorGate { mode: AtomicU8::new(mode as u8), lock: Mutex::new(()), tracker: Mutex::new(None) }
    }

    pub(super) fn is(&self, mode: MirrorMode) -> bool {
        self.mode.load(Ordering::Acquire) == mode as u8
    }

    /// A change waits for the operation in flight, so that a stop never aborts the transaction of a local producer.
    /// Returns false if that takes longer than `patience`.
    pub(super) fn try_set(&self, mode: MirrorMode, patience: Duration) -> bool {
        if !self.is(mode) {
            let Some(_idle) = self.lock.try_lock_for(patience) else { return false };
            self.mode.store(mode as u8, Ordering::Release);
        }
        true
    }
}
