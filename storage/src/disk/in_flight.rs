//! Shows whether a file operation is stuck, without a clock and without a record for each operation.
//!
//! Operations are counted in one of two slots. A poll switches to the other slot when that is empty. So the slot that is not
//! current only drains, and whatever is left in it has been running since the last switch.

use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};

/// The operations of one kind that have begun and not ended.
#[derive(Default)]
pub(crate) struct InFlight {
    current: AtomicUsize,
    slots: [AtomicU32; 2],
}

/// One operation, until it is dropped.
pub(crate) struct Running<'a>(&'a AtomicU32);

impl InFlight {
    #[inline]
    pub(crate) fn begin(&self) -> Running<'_> {
        let slot = &self.slots[self.current.load(Ordering::Relaxed) & 1];
        slot.fetch_add(1, Ordering::Relaxed);
        Running(slot)
    }

    /// Whether all operations have ended that began before the last poll that returned true. For one caller at a time.
    pub(crate) fn poll(&self) -> bool {
        let other = self.current.load(Ordering::Relaxed) ^ 1;
        let is_drained = self.slots[other & 1].load(Ordering::Relaxed) == 0;
        if is_drained {
            self.current.store(other, Ordering::Relaxed);
        }
        is_drained
    }
}

impl Drop for Running<'_> {
    #[inline]
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
