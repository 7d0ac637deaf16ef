//! Bounded waits for locks that are held during a write. Such a lock is free within microseconds, unless the disk is slow.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::limits;
use parking_lot::{Mutex, MutexGuard};

use super::workers::off_worker;

/// Remembers that a wait for a lock has timed out, so that the next workers do not wait for it at all.
#[derive(Default)]
pub(super) struct Stall(AtomicBool);

impl Stall {
    /// Calls `try_lock` with the time for which a worker may wait.
    pub(super) fn attempt<T>(&self, try_lock: impl FnOnce(Duration) -> Option<T>) -> Option<T> {
        let was_stalled = self.0.load(Ordering::Relaxed);
        let locked = try_lock(if was_stalled { Duration::ZERO } else { limits::SLOW_APPEND });
        if locked.is_none() != was_stalled {
            self.0.store(!was_stalled, Ordering::Relaxed);
        }
        locked
    }
}

/// A mutex that is held during appends, and on which no request worker waits for long.
pub(crate) struct AppendMutex<T> {
    mutex: Mutex<T>,
    stall: Stall,
}

impl<T> AppendMutex<T> {
    pub(crate) fn new(value: T) -> AppendMutex<T> {
        AppendMutex { mutex: Mutex::new(value), stall: Stall::default() }
    }

    /// Returns `None` if the mutex is held for longer than an append to the page cache takes.
    pub(crate) fn lock_unless_stalled(&self) -> Option<MutexGuard<'_, T>> {
        self.stall.attempt(|timeout| self.mutex.try_lock_for(timeout))
    }

    /// Waits off the workers if the mutex is stalled. That occupies a thread, so the number of callers must be bounded.
    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        self.lock_unless_stalled().unwrap_or_else(|| off_worker(|| self.mutex.lock()))
    }
}
