//! A full disk is no failure: nothing was lost, and it ends. Appends are refused meanwhile without asking the disk, and
//! a probe about once a second finds out whether there is room again.

use std::io::{self, IoSlice};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;

use super::background::{Claim, FreeSpace};
use super::{Disk, OpenMode, Operation};
use crate::error::StorageError;

/// Appends go on when so many bytes are usable, or this share of a small file system: enough for it to be worth while.
const ROOM_MIN: u64 = 8 << 20;
const ROOM_SHARE: u64 = 16;
/// Written and removed again by a probe: quotas show only when somebody writes.
const TRIAL_LEN: usize = 256 << 10;
/// The file of the probe.
const TRIAL_FILE: &str = ".space-probe";

/// Whether an error says that there is no room, rather than that something is broken.
pub(crate) fn is_want_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// The bytes or the inodes of a file system.
#[derive(Clone, Copy)]
pub(crate) struct Usage {
    pub(crate) total: u64,
    pub(crate) usable: u64,
}

/// Whether the directory has room, and the error of the write that found it had none.
#[derive(Default)]
pub(super) struct Space {
    is_full: AtomicBool,
    error: Mutex<Option<StorageError>>,
}

impl Disk {
    /// `Err` while the directory is full, with the error that said so.
    pub(crate) fn check_space(&self) -> Result<(), StorageError> {
        if !self.space.is_full.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.space.error.lock().clone().map_or(Ok(()), Err)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.space.is_full.load(Ordering::Relaxed)
    }

    pub(super) fn mark_full(&self, error: &StorageError) {
        let mut first = self.space.error.lock();
        if self.space.is_full.swap(true, Ordering::Relaxed) {
            return;
        }
        *first = Some(error.clone());
        let usable_bytes = self.total_and_usable().map_or(0, |(_, usable)| usable);
        tracing::error!(
            dir = %self.root().display(), usable_bytes, %error,
            "log directory is full: rejecting appends, still serving reads; free some disk space, and appends resume \
             automatically"
        );
    }

    /// Whether there is room now. To be asked about once a second: it costs nothing unless the directory is full. Then
    /// deleted files are removed without waiting any longer.
    pub(crate) fn probe_space(&self) -> bool {
        if !self.is_full() {
            return true;
        }
        self.empty_trash(None, true);
        let Ok((total, usable)) = self.total_and_usable() else { return false };
        if usable < ROOM_MIN.min(total / ROOM_SHARE) || self.try_writing().is_err() {
            return false;
        }
        let mut error = self.space.error.lock();
        self.space.is_full.store(false, Ordering::Relaxed);
        *error = None;
        tracing::info!(
            dir = %self.root().display(), usable_bytes = usable,
            "log directory has free space again: resuming appends"
        );
        true
    }

    fn try_writing(&self) -> io::Result<()> {
        let path = self.root().join(TRIAL_FILE);
        let result = self.write_trial(&path);
        // Also where the trial failed half way. Nothing depends on it: the next one starts from an empty file.
        let _ = self.system.remove_file(&path);
        result
    }

    fn write_trial(&self, path: &Path) -> io::Result<()> {
        self.system.before(Operation::Create, path)?;
        let file = self.system.open(path, OpenMode::Replace)?;
        self.system.before(Operation::Write, path)?;
        let zeros = vec![0; TRIAL_LEN];
        let written = self.system.write_at(&file, path, &[IoSlice::new(&zeros)], 0)?;
        if written < TRIAL_LEN { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }
}

/// The space of [background work](super::background).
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

/// For work that may be left for later when the disk is full, such as files that can be rebuilt: `false` if it was.
pub(crate) fn unless_full(result: Result<(), StorageError>) -> Result<bool, StorageError> {
    match result {
        Ok(()) => Ok(true),
        Err(error) if error.is_full_disk() => Ok(false),
        Err(error) => Err(error),
    }
}
