//! Whether a partition follows a mirror's source or accepts local writes.

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use jackdaw_broker_core::config::MirrorMode;
use jackdaw_broker_core::mirroring::progress::Tracker;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

/// The mirror mode and progress of one partition.
pub(crate) struct MirrorState {
    mode: AtomicU8,
    /// Held by each operation of a mirror, and while the mode changes. Taken before the partition's role lock.
    lock: Mutex<()>,
    /// Allocated once this broker leads the partition as a mirror. Never locked during IO.
    tracker: Mutex<Option<Box<Tracker>>>,
    changed: Notify,
}

impl MirrorState {
    pub(crate) fn new(mode: MirrorMode) -> MirrorState {
        let (lock, tracker, changed) = Default::default();
        MirrorState { mode: AtomicU8::new(mode as u8), lock, tracker, changed }
    }

    #[inline]
    pub(super) fn is(&self, mode: MirrorMode) -> bool {
        self.mode.load(Ordering::Acquire) == mode as u8
    }

    /// Whether this is a partition of a mirror topic that accepts no local writes.
    #[inline]
    pub(crate) fn is_read_only(&self) -> bool {
        !self.is(MirrorMode::Writable)
    }

    /// Whether an epoch that ends at `end_offset` in this log may go further at the source. A consumer that has read more there
    /// must not conclude that the log was truncated.
    pub(crate) fn may_continue_at_source(&self, end_offset: i64, log_end: impl FnOnce() -> i64) -> bool {
        self.is(MirrorMode::Following) && end_offset == log_end()
    }

    /// Reads or changes what is known about the partition at its source.
    pub(super) fn track<T>(&self, visit: impl FnOnce(&mut Tracker) -> T) -> T {
        visit(self.tracker.lock().get_or_insert_default())
    }

    /// Waits until `is_met`, which is checked again after each copy, forwarded write, leadership and change of the mode.
    pub(super) async fn wait_until(&self, is_met: impl Fn() -> bool) {
        loop {
            let changed = self.changed.notified();
            if is_met() {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn notify(&self) {
        self.changed.notify_waiters();
    }

    /// Waits for the operation in flight. The mode does not change while the guard is held.
    pub(super) fn lock(&self) -> MutexGuard<'_, ()> {
        self.lock.lock()
    }

    /// A change waits for the operation in flight, so that a stop never aborts the transaction of a local producer.
    /// Returns false if that takes longer than `patience`.
    pub(crate) fn try_set(&self, mode: MirrorMode, patience: Duration) -> bool {
        if !self.is(mode) {
            let Some(_idle) = self.lock.try_lock_for(patience) else { return false };
            self.mode.store(mode as u8, Ordering::Release);
            self.notify();
        }
        true
    }
}
