//! The disk space that background work holds: preallocated blocks, and the copies that compaction writes.
//!
//! **Background work leaves a quarter of the space that would be free without it.** It holds each byte as a [`Claim`], and
//! measures the file system before a claim grows. If appends then use up that quarter, it releases what it holds. Preallocation
//! only saves time, so it uses a smaller part, and leaves the rest to compaction.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::{Disk, Usage};
use crate::error::StorageError;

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
    bytes: u64,
}

impl Claim {
    fn new(total: &Arc<AtomicU64>, bytes: u64) -> Claim {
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
    preallocated: Arc<AtomicU64>,
    copied: Arc<AtomicU64>,
    /// The claims of finished copies, each with the deleted file that it has replaced, the oldest first.
    replacing: Mutex<VecDeque<(PathBuf, Claim)>>,
}

/// A measurement of the free space and of the claims, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct FreeSpace {
    usable: u64,
    preallocated: u64,
    copied: u64,
}

impl FreeSpace {
    fn without_claims(self) -> u64 {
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

impl Disk {
    pub(crate) fn free_space(&self) -> Result<FreeSpace, StorageError> {
        let [preallocated, copied] = self.claimed();
        Ok(FreeSpace { usable: self.total_and_usable()?.1, preallocated, copied })
    }

    fn claimed(&self) -> [u64; 2] {
        [&self.claims.preallocated, &self.claims.copied].map(|total| total.load(Ordering::Relaxed))
    }

    /// [`Disk::bytes_and_inodes`], with the bytes of background work counted as free.
    pub(crate) fn lasting_usage(&self) -> Result<[Usage; 2], StorageError> {
        // Before the measurement, so that a copy which is removed meanwhile does not count as used.
        let claimed: u64 = self.claimed().into_iter().sum();
        let [bytes, inodes] = self.bytes_and_inodes()?;
        Ok([Usage { usable: bytes.usable.saturating_add(claimed).min(bytes.total), ..bytes }, inodes])
    }

    pub(crate) fn claim_preallocated(&self, bytes: u64) -> Claim {
        Claim::new(&self.claims.preallocated, bytes)
    }

    /// Raises the claim of the copy at `path` by `bytes`, before they are written.
    ///
    /// # Errors
    /// That much is not spare. The error is that of a full disk, but the directory continues to accept appends.
    pub(crate) fn claim_for_copy(&self, claim: &mut Claim, bytes: u64, path: &Path) -> Result<(), StorageError> {
        let mut free = self.free_space()?;
        if free.spare() < bytes && self.remove_replaced_files() {
            free = self.free_space()?;
        }
        if free.spare() < bytes {
            let cause = format!(
                "compaction needs over {} bytes for this copy, but must leave a quarter of the {} free bytes to producers; \
                 free some disk space, or enlarge the disk",
                claim.bytes + free.spare(),
                free.without_claims()
            );
            return Err(StorageError::io("write", path, io::Error::new(io::ErrorKind::StorageFull, cause)));
        }
        *claim = Claim::new(&self.claims.copied, claim.bytes + bytes);
        Ok(())
    }

    /// Keeps the claim of a finished copy while the deleted file that it has replaced waits for `file.delete.delay.ms`.
    pub(crate) fn hold_until_removed(&self, claim: Claim, replaced: PathBuf) {
        self.claims.replacing.lock().push_back((replaced, claim));
    }

    /// Ends the claims of the copies whose replaced files were removed.
    pub(crate) fn release_finished_claims(&self) {
        loop {
            let Some(oldest) = self.claims.replacing.lock().front().map(|(path, _)| path.clone()) else { return };
            if self.exists(&oldest).unwrap_or(false) {
                return;
            }
            let mut replacing = self.claims.replacing.lock();
            if replacing.front().is_some_and(|(path, _)| *path == oldest) {
                replacing.pop_front();
            }
        }
    }

    /// If replaced files wait for their removal, removes all deleted files at once. Returns whether it did.
    pub(crate) fn remove_replaced_files(&self) -> bool {
        let claims = std::mem::take(&mut *self.claims.replacing.lock());
        if !claims.is_empty() {
            self.empty_trash(None, true);
        }
        !claims.is_empty()
    }

    /// Whether background work holds space that appends need.
    pub(crate) fn is_overclaimed(&self) -> bool {
        self.claimed() != [0, 0] && self.free_space().is_ok_and(|free| free.spare() == 0)
    }
}

#[cfg(test)]
mod tests;
