//! Gives an exported log leader epoch 0.
//!
//! Kafka continues from its own epoch. With a higher one in the log, it rejects the fetches of new replicas, and Java consumers
//! that have committed it ignore Kafka's metadata as stale. No checksum covers the epoch of a batch.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use jackdaw_storage::inspect::{FileKind, Item};

use crate::files::{self, FileError};
use crate::source::FoundPartition;

/// Where a batch has its leader epoch.
const EPOCH_POSITION: u64 = 12;

/// Rewrites `copy`, which is a copy of a file of `found`, if it has leader epochs.
pub(super) fn reset(found: &FoundPartition, name: &str, copy: &Path) -> Result<(), FileError> {
    match FileKind::of(name) {
        FileKind::Segment { base } if found.latest_epoch > 0 => reset_batches(copy, base),
        FileKind::LeaderEpochs if found.latest_epoch > 0 => {
            let bases = found.files.iter().filter_map(|file| match FileKind::of(&file.name) {
                FileKind::Segment { base } => Some(base),
                _ => None,
            });
            let start = bases.min().max(found.log_start).unwrap_or(0);
            std::fs::write(copy, format!("0\n1\n0 {start}\n")).map_err(FileError::new("write", copy))
        }
        _ => Ok(()),
    }
}

fn reset_batches(segment: &Path, base: i64) -> Result<(), FileError> {
    let file = File::options().write(true).open(segment).map_err(FileError::new("open", segment))?;
    let mut reader = files::segment(segment, base)?;
    while let Some(item) = reader.next().map_err(FileError::new("read", segment))? {
        if let Item::Batch(batch) = item
            && batch.header().leader_epoch() > 0
        {
            let position = batch.position + EPOCH_POSITION;
            file.write_all_at(&0_i32.to_be_bytes(), position).map_err(FileError::new("write", segment))?;
        }
    }
    Ok(())
}
