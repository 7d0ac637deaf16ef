//! Selects the data to upload to tiered storage: rolled segments below the last stable offset. An upload can start at any batch.

use std::cell::Cell;
use std::sync::Arc;

use jackdaw_protocol::records::{HEADER_LEN, Header};

use super::Log;
use crate::disk::{DataFile, Work};
use crate::epochs::EpochStart;
use crate::error::{ReadError, StorageError};
use crate::producers::encode_snapshot;
use crate::segment::Segment;
use crate::segment::scan::as_storage;
use crate::tiering::{Boundary, LocalSegment, Upload};
use crate::walk::{Walker, Want};

impl Log {
    /// The end of the last rolled segment at or below the last stable offset; 0 if there is none.
    pub fn uploadable_end(&self) -> i64 {
        let segments = self.segments.load();
        uploadable(&segments, self.last_stable_offset()).last().map_or(0, |segment| segment.end().offset)
    }

    /// The next upload: the batches from the one that contains `from` to the end of their segment. `None` if that segment is
    /// active, or has records at or above the last stable offset. A missing producer snapshot is rebuilt from the batches.
    /// Blocks.
    ///
    /// # Errors
    /// `from` is below the local start offset, the log is corrupt or was truncated meanwhile, or the disk failed.
    pub fn next_upload(&self, from: i64) -> Result<Option<Upload>, ReadError> {
        self.check_here()?;
        let truncations = self.truncations();
        let stable = self.last_stable_offset();
        let upload = self.with_segments(|segments| {
            let has_batches = |segment: &&Arc<Segment>| segment.end().offset > from && segment.end().size > 0;
            for segment in uploadable(segments, stable).iter().filter(has_batches) {
                if let Some(upload) = self.upload_of(segments, segment, from)? {
                    return Ok(Some(upload));
                }
            }
            Ok(None)
        })?;
        // Check the local start offset after the read, because it rises before segments are removed from the list.
        let local_start = self.local_start_offset();
        if from < local_start {
            return Err(self.not_readable(from, local_start, self.log_end_offset()));
        }
        if self.truncations() != truncations {
            return Err(self.truncated_error().into());
        }
        Ok(upload)
    }

    fn upload_of(
        &self,
        segments: &[Arc<Segment>],
        segment: &Segment,
        from: i64,
    ) -> Result<Option<Upload>, StorageError> {
        let (file, end) = (segment.open_paced(Work::Upload, &self.topic)?, segment.end());
        let (position, end_position) = (position_of(segment, &file, from)?, u64::from(end.size));
        if position == end_position {
            return Ok(None); // compaction left a gap here
        }
        let state = self.state_at(segments, end.offset)?;
        let epochs = state.epochs.entries().iter();
        Ok(Some(Upload {
            base_offset: from,
            size: end_position - position,
            aborted: self.aborted_transactions(from, end.offset)?,
            end: Boundary {
                offset: end.offset,
                epochs: epochs
                    .map(|entry| EpochStart { epoch: entry.epoch, start_offset: entry.start_offset })
                    .collect(),
                producers: encode_snapshot(&state.producers),
            },
            written_ms: segment.arrival_ms()?,
            file,
            position,
            end_position,
        }))
    }

    /// Verifies the batches of [`Log::next_upload`], and reports corruption as a read does. Blocks.
    pub fn verify_upload(&self, from: i64) -> Result<(), StorageError> {
        let intact_until = Cell::new(from);
        let verified = self.with_segments(|segments| {
            let Some(segment) = first_from(segments, from) else { return Ok(()) };
            let (file, end) = (segment.open_paced(Work::Upload, &self.topic)?, segment.end());
            let mut walker = Walker::new(&file, position_of(segment, &file, from)?, end.size.into(), segment.base());
            while let Some(step) = walker.next(|_| Want::Checked).map_err(|error| as_storage(segment, error))? {
                if step.header.last_offset() >= end.offset {
                    return Err(segment.corrupt(step.position, "the offsets of a batch exceed its segment"));
                }
                intact_until.set(step.header.last_offset() + 1);
            }
            Ok(())
        });
        if let (Err(error), Some(shared)) = (&verified, self.shared.upgrade()) {
            shared.note_damage(self, intact_until.get(), error);
        }
        verified
    }

    /// The time of the first append to the segment that has the next record at or after `offset`, in ms. If that is unknown, as
    /// for a rolled segment, the time of the file's last change on this disk. Blocks.
    pub fn segment_written_ms(&self, offset: i64) -> Result<Option<i64>, StorageError> {
        self.with_segments(|segments| {
            let Some(segment) = first_from(segments, offset) else { return Ok(None) };
            let writer = self.writer.try_lock().filter(|writer| Arc::ptr_eq(&writer.active, segment));
            let first_append_ms = writer.and_then(|writer| writer.first_append_ms);
            first_append_ms.map_or_else(|| self.disk.changed_ms(&segment.path("log")), Ok).map(Some)
        })
    }

    /// The leader epoch at offset `end - 1`, if every replica with these records must agree on it; otherwise -1. If compaction
    /// has removed the batch there, replicas that fetched the log before and after that compaction can disagree. Blocks.
    pub fn certain_epoch_before(&self, end: i64) -> i32 {
        let stored = self.read_copy(end - 1, 1, end).ok();
        let stored = stored.and_then(|batch| Some(Header::parse(batch.get(..HEADER_LEN)?).ok()?.leader_epoch()));
        self.epoch_at(end - 1).filter(|epoch| stored == Some(*epoch)).unwrap_or(-1)
    }

    /// The size of the local batches from offset `tiered_end` on. Reads the disk only if that offset is within a segment.
    pub fn untiered_bytes(&self, tiered_end: i64) -> Result<u64, StorageError> {
        self.with_segments(|segments| {
            let untiered = &segments[segments.partition_point(|segment| segment.end().offset <= tiered_end)..];
            let tiered = match untiered.first() {
                Some(first) if first.base() < tiered_end => position_of(first, &first.open_read()?, tiered_end)?,
                _ => 0,
            };
            Ok(untiered.iter().map(|segment| u64::from(segment.end().size)).sum::<u64>().saturating_sub(tiered))
        })
    }

    /// The local segments that have batches, oldest first; the active one too. Blocks.
    pub fn local_segments(&self) -> Result<Vec<LocalSegment>, StorageError> {
        self.with_segments(|segments| {
            let describe = |segment: &Arc<Segment>| {
                let end = segment.end();
                let newest_ms = segment.surely_newest_ms(i64::MAX)?;
                Ok(LocalSegment {
                    base_offset: segment.base(),
                    end_offset: end.offset,
                    bytes: end.size.into(),
                    newest_ms,
                    written_ms: segment.arrival_ms()?,
                })
            };
            self.above_start(segments).iter().filter(|segment| segment.end().size > 0).map(describe).collect()
        })
    }
}

/// The first segment that has batches and ends after `offset`.
fn first_from(segments: &[Arc<Segment>], offset: i64) -> Option<&Arc<Segment>> {
    segments.iter().find(|segment| segment.end().offset > offset && segment.end().size > 0)
}

fn uploadable(segments: &[Arc<Segment>], last_stable_offset: i64) -> &[Arc<Segment>] {
    let rolled = &segments[..segments.len() - 1];
    &rolled[..rolled.partition_point(|segment| segment.end().offset <= last_stable_offset)]
}

/// The position of the first batch that ends at or above `offset`, or the size of the segment.
pub(super) fn position_of(segment: &Segment, file: &DataFile, offset: i64) -> Result<u64, StorageError> {
    if offset <= segment.base() {
        return Ok(0);
    }
    let (start, size) = (segment.walk_start(offset)?, u64::from(segment.end().size));
    let mut walker = Walker::new(file, u64::from(start), size, segment.base());
    while let Some(step) = walker.next(|_| Want::Header).map_err(|error| as_storage(segment, error))? {
        if step.header.last_offset() >= offset {
            return Ok(step.position);
        }
    }
    Ok(size)
}
