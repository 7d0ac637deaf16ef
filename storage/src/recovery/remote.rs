//! Recovery of a log whose first records are only in tiered storage.

use super::LoadRequest;
use super::listing::Listing;
use crate::disk::unless_full;
use crate::epochs::Epochs;
use crate::error::StorageError;
use crate::local_start::{LOCAL_START, LocalStart};
use crate::names::file_name;
use crate::producers::encode_snapshot;

/// What the `local-start` file adds to a partition's other files.
pub(super) struct RemotePart {
    pub(super) log_start: i64,
    /// `None` if the file is empty or corrupt.
    pub(super) state: Option<LocalStart>,
}

impl RemotePart {
    /// Reads the file, and raises the request's start to the local start offset: segments below it were deleted.
    pub(super) fn read(request: &mut LoadRequest<'_>, listing: &mut Listing) -> Result<RemotePart, StorageError> {
        let path = request.path.join(LOCAL_START);
        let bytes = request.disk.read_file(&path)?.unwrap_or_default();
        let state = LocalStart::decode(&bytes);
        let mut log_start = request.log_start.unwrap_or(0);
        if let Some(state) = &state {
            log_start = log_start.max(state.log_start);
            request.log_start = Some(log_start.max(state.offset));
            if listing.logs.contains_key(&state.offset) && restore_snapshot(request, state)? {
                listing.snapshots.push(state.offset);
            }
        } else if !bytes.is_empty() {
            tracing::warn!(path = %path.display(), "the file is corrupt, or was created on a full disk; the local log starts at its first segment");
        }
        Ok(RemotePart { log_start, state })
    }

    /// The epochs of the remote part, followed by those of `stored` that begin in the local part.
    pub(super) fn with_epochs(&self, stored: Epochs) -> Epochs {
        let Some(state) = &self.state else { return stored };
        let local = stored.entries().iter().filter(|entry| entry.start_offset >= state.offset);
        Epochs::from_entries(state.epochs.entries().iter().chain(local).copied())
    }
}

/// Writes the producer snapshot at the local start offset unless it is intact. Returns whether it was written.
pub(super) fn restore_snapshot(request: &LoadRequest<'_>, state: &LocalStart) -> Result<bool, StorageError> {
    let path = request.path.join(file_name(state.offset, "snapshot"));
    let bytes = encode_snapshot(&state.producers);
    if request.disk.read_file(&path)?.is_some_and(|stored| stored == bytes) {
        return Ok(false);
    }
    unless_full(request.disk.write_file(&path, &bytes))
}
