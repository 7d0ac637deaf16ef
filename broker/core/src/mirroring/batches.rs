//! Checks the batches that a source has sent for one partition.

use bytes::Bytes;
use jackdaw_protocol::records::{Batch, BatchError, Header, PATCHED_LEN, patched_head};

/// The end of a mirror's log, from which it fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The log end offset.
    pub offset: i64,
    /// The leader epoch of the last batch; -1 if there is none.
    pub last_epoch: i32,
}

impl Position {
    /// The position once the whole batches of `records` are appended. It reads only their headers, so that the next request
    /// can be sent before they are checked.
    #[must_use]
    pub fn after(mut self, mut records: &[u8]) -> Position {
        while let Ok(header) = Header::parse(records)
            && let Some(rest) = records.get(header.size_in_bytes()..)
        {
            if header.last_offset() >= self.offset {
                self = self.after_batch(&header);
            }
            records = rest;
        }
        self
    }

    fn after_batch(self, header: &Header<'_>) -> Position {
        let last_epoch = self.last_epoch.max(header.leader_epoch()).max(0);
        Position { offset: header.last_offset().saturating_add(1), last_epoch }
    }
}

/// What the batches must fit.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// The end of the local log.
    pub end: Position,
    /// Whether the local log has no record. Its first batch may then begin below its start offset.
    pub is_empty: bool,
    /// The local leader epoch.
    pub local_epoch: i32,
    /// The source's leader epoch; -1 if it reports none.
    pub source_epoch: i32,
    /// The source's high watermark in the same response.
    pub high_watermark: i64,
}

/// Why a batch is not appended.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    /// Its checksum or a field outside of the checksum is wrong. Another fetch may return it intact.
    #[error("the source's batch at offset {offset} is corrupt: {reason}")]
    Corrupt {
        /// The offset that it was expected at.
        offset: i64,
        /// What is wrong.
        reason: String,
    },
    /// It is a message set from before Kafka 0.11.
    #[error("the source stores offset {offset} in message format v{magic}, but a mirror copies only v2")]
    OldFormat {
        /// The offset that it was expected at.
        offset: i64,
        /// Its format.
        magic: i8,
    },
    /// It begins below the end of the local log, so the two logs differ from its first offset on.
    #[error("the source's batch at offset {base_offset} overlaps the end of the local log")]
    Overlaps {
        /// Its first offset.
        base_offset: i64,
    },
    /// It can be appended once the controller has raised the local leader epoch.
    #[error("the source's leader epoch {epoch} has reached the local one; waiting for the controller to raise that")]
    EpochAhead {
        /// Its leader epoch.
        epoch: i32,
    },
}

/// The usable part of a response.
#[derive(Debug, Default)]
pub struct Checked {
    /// The batches to append. A truncated last one is left for the next fetch.
    pub batches: Vec<Batch>,
    /// Whether compaction at the source has removed records before or within them.
    pub has_gap: bool,
    /// Why the batch after them is not included.
    pub rejected: Option<Rejected>,
}

/// Checks the batches of `records` up to the first bad one. The checksum does not cover a base offset, so a wrong one shows only
/// as a gap next to a batch that is out of order. No batch next to such a gap is used.
#[must_use]
pub fn check(records: Bytes, bounds: &Bounds) -> Checked {
    let (mut checked, mut end) = (Checked::default(), bounds.end);
    // The last offset of a leading batch that the log already has, and the start of a gap before the last usable batch.
    let (mut skipped, mut gap_at) = (None, None);
    for batch in Batch::split_all(records) {
        let offsets = batch.as_ref().ok().map(|batch| (batch.header().base_offset(), batch.header().last_offset()));
        if let Some((base_offset, last_offset)) = offsets {
            if checked.batches.is_empty() && (0..end.offset).contains(&last_offset) {
                skipped = Some(last_offset);
                continue;
            }
            if checked.batches.is_empty() && skipped.is_some() && base_offset > end.offset {
                break;
            }
            if let Some(offset) = gap_at.filter(|_| base_offset < end.offset) {
                checked.batches.pop();
                let reason = format!("it ends at offset {}, but the next one begins at {base_offset}", end.offset - 1);
                checked.rejected = Some(Rejected::Corrupt { offset, reason });
                return checked;
            }
        }
        let may_overlap = bounds.is_empty && checked.batches.is_empty();
        match check_one(batch, end, may_overlap, bounds) {
            Ok(batch) => {
                let header = batch.header();
                gap_at = (header.base_offset() > end.offset).then_some(end.offset);
                checked.has_gap |= gap_at.is_some() || header.record_count() <= header.last_offset_delta();
                end = end.after_batch(&header);
                checked.batches.push(batch);
            }
            Err(rejected) => {
                checked.rejected = Some(rejected);
                return checked;
            }
        }
    }
    checked.rejected = skipped.filter(|_| checked.batches.is_empty()).map(|last_offset| Rejected::Corrupt {
        offset: end.offset,
        reason: format!("it ends at offset {last_offset}, below the requested one"),
    });
    checked
}

fn check_one(
    batch: Result<Batch, BatchError>,
    end: Position,
    may_overlap: bool,
    bounds: &Bounds,
) -> Result<Batch, Rejected> {
    let corrupt = |reason: String| Rejected::Corrupt { offset: end.offset, reason };
    let batch = batch.map_err(|error| match error {
        BatchError::BadMagic(magic @ (0 | 1)) => Rejected::OldFormat { offset: end.offset, magic },
        error => corrupt(error.to_string()),
    })?;
    let header = batch.header();
    let (base_offset, epoch) = (header.base_offset(), header.leader_epoch());
    // The checksum covers neither of the two. A new batch may be above the high watermark of its response, but not after a gap.
    let is_in_range = base_offset >= 0 && (base_offset..i64::MAX).contains(&header.last_offset());
    if !is_in_range || (base_offset > end.offset && header.last_offset() >= bounds.high_watermark) {
        return Err(corrupt(format!(
            "its base offset is {base_offset}, with high watermark {}",
            bounds.high_watermark
        )));
    }
    if base_offset < end.offset && !may_overlap {
        let follows_local_log = end == bounds.end;
        let overlap = || corrupt(format!("its base offset {base_offset} overlaps the batch before it"));
        return Err(if follows_local_log { Rejected::Overlaps { base_offset } } else { overlap() });
    }
    if (0..end.last_epoch).contains(&epoch) {
        return Err(corrupt(format!("its leader epoch {epoch} follows leader epoch {}", end.last_epoch)));
    }
    if (0..epoch).contains(&bounds.source_epoch) {
        return Err(corrupt(format!("its leader epoch {epoch} is above the partition's, {}", bounds.source_epoch)));
    }
    if epoch >= bounds.local_epoch {
        return Err(Rejected::EpochAhead { epoch });
    }
    if epoch >= 0 {
        return Ok(batch);
    }
    // Without a leader epoch, a follower that is ahead of a new leader would not detect the divergence.
    let head = patched_head(&header, base_offset, end.last_epoch.max(0));
    Batch::from_log([&head[..], &batch.bytes()[PATCHED_LEN..]].concat().into()).map_err(|e| corrupt(e.to_string()))
}

#[cfg(test)]
mod tests;
