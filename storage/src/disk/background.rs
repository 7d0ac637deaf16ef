//! The disk space that background work holds: preallocated blocks, and the copies that compaction writes.
//!
//! **Background work leaves a quarter of the space that would be free without it.** It holds each byte as a [`Claim`], and
//! measures the file system before a claim grows. If appends then use up that quarter, it releases what it holds. Preallocation
//! only saves time, so it uses a smaller part, and leaves the rest to compaction. No IO: `space` applies this rule.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

/// The free space divided by this is left to appends.
const APPENDS_SHARE: u64 = 4;
/// The free space divided by this may be preallocated.
const PREALLOCATED_SHARE: u64 = 8;
/// One preallocation takes the rest of that part divided by this, so busy logs converge on equal shares.
const STEP_SHARE: u64 = 4;

/// Bytes that count as held until this is dropped.
#[derive(Default)]
pub(crate) struct Claim {
    total: Option<Arc<AtomicU64>>,
    pub(super) bytes: u64,
}

impl Claim {
    pub(super) fn new(total: &Arc<AtomicU64>, bytes: u64) -> Claim {
        total.fetch_add(bytes, Ordering::Relaxed);
        Claim { total: Some(Arc::clone(total)), bytes }
    }

    /// Lowers the claim to at most `bytes`.
    pub(crate) fn shrink_to(&mut self, bytes: u64) {
        if let Some(total) = self.total.as_ref().filter(|_| bytes < self.bytes) {
            total.fetch_sub(self.bytes - bytes, Ordering::Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.shrink_to(0);
    }
}

/// The claims on one log directory.
#[derive(Default)]
pub(super) struct Claims {
    pub(super) preallocated: Arc<AtomicU64>,
    pub(super) copied: Arc<AtomicU64>,
    /// The claims of finished copies, each with the deleted file that it has replaced, the oldest first.
    pub(super) replacing: Mutex<VecDeque<(PathBuf, Claim)>>,
}

/// A measurement of the free space and of the claims, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct FreeSpace {
    pub(super) usable: u64,
    pub(super) preallocated: u64,
    pub(super) copied: u64,
}

impl FreeSpace {
    pub(super) fn without_claims(self) -> u64 {
        self.usable.saturating_add(self.preallocated + self.copied)
    }

    /// How much more background work may take.
    pub(crate) fn spare(self) -> u64 {
        self.usable.saturating_sub(self.without_claims() / APPENDS_SHARE)
    }

    /// The largest preallocation. It is at least `smallest`, if that much is spare.
    pub(crate) fn max_step(self, smallest: u64) -> u64 {
        let left = (self.without_claims() / PREALLOCATED_SHARE).saturating_sub(self.preallocated);
        (left / STEP_SHARE).max(smallest).min(self.spare())
    }
}

#[cfg(test)]
mod tests;
