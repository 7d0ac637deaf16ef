//! The values that a log exchanges with tiered storage.

use std::io;

use crate::disk::DataFile;
use crate::epochs::EpochStart;
use crate::index::AbortedTxn;

/// What is tiered of a log, and how long it stays on the local disk too.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tiering {
    /// The records below this offset are committed to tiered storage.
    pub tiered_end: i64,
    /// `local.retention.ms`; -1 for no limit.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`; -1 for no limit.
    pub local_retention_bytes: i64,
    /// The active segment is rolled, and so can be uploaded, this long after its first append; -1 for never.
    pub upload_age_ms: i64,
}

/// What a replica needs to continue a log at an offset without the records below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Boundary {
    /// The offset of the next record.
    pub offset: i64,
    /// All leader epochs from the log start offset up to `offset`.
    pub epochs: Vec<EpochStart>,
    /// The producer snapshot at `offset`.
    pub producers: Vec<u8>,
}

impl Boundary {
    /// The producers that have an open transaction at this offset; `None` if the snapshot is corrupt.
    pub fn producers_in_transaction(&self) -> Option<Vec<i64>> {
        let states = crate::producers::decode_snapshot(&self.producers).ok()?.states();
        Some(states.iter().filter(|it| it.txn_start_offset.is_some()).map(|it| it.producer_id).collect())
    }
}

/// The rest of a rolled segment. [`io::Read`] returns its batches, unchecked, even if the segment is deleted meanwhile.
pub struct Upload {
    /// The requested offset. The first batch may begin below it, or above it after a gap.
    pub base_offset: i64,
    /// The bytes of the batches.
    pub size: u64,
    /// Every aborted transaction that overlaps these offsets, wherever its marker is.
    pub aborted: Vec<AbortedTxn>,
    /// The state after the last batch.
    pub end: Boundary,
    /// When the last record of the segment [arrived](crate::Arrival), in ms.
    pub written_ms: i64,
    pub(crate) file: DataFile,
    pub(crate) position: u64,
    pub(crate) end_position: u64,
}

impl io::Read for Upload {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = (self.end_position - self.position).min(buffer.len() as u64) as usize;
        let read = self.file.read_at(&mut buffer[..wanted], self.position).map_err(io::Error::other)?;
        if read == 0 && wanted > 0 {
            let reason = format!("{} ends at byte {}", self.file.path().display(), self.position);
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, reason));
        }
        self.position += read as u64;
        Ok(read)
    }
}

/// The facts about a local segment that retention over both tiers needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalSegment {
    /// Its first offset.
    pub base_offset: i64,
    /// The offset after its last record.
    pub end_offset: i64,
    /// The bytes of its batches.
    pub bytes: u64,
    /// Its largest timestamp, or the time of its last write if no record has one.
    pub newest_ms: i64,
    /// When its last record [arrived](crate::Arrival).
    pub written_ms: i64,
}
