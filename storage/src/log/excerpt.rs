//! Reads a range of offsets for a backup: across segments, and from the active one too.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;

use super::Log;
use super::upload::position_of;
use crate::disk::{DataFile, Work};
use crate::error::ReadError;
use crate::index::AbortedTxn;

/// An [`Excerpt`] includes no further segment once it has this many files, or `MAX_BYTES` bytes.
const MAX_FILES: usize = 16;
const MAX_BYTES: u64 = 64 << 20;

/// The batches of a range of offsets. [`io::Read`] returns them unverified, even if their segments are replaced meanwhile.
#[derive(Default)]
pub struct Excerpt {
    /// The offset after the last one that these batches cover.
    pub end_offset: i64,
    /// The total size of the batches, in bytes.
    pub size: u64,
    /// Every aborted transaction that overlaps the batches, wherever its marker is.
    pub aborted: Vec<AbortedTxn>,
    /// If compaction has removed a record from these batches, the record that superseded it is below this offset.
    pub compactable_end: i64,
    /// The latest arrival time of their segments, in ms.
    pub arrival_ms: i64,
    files: VecDeque<(DataFile, Range<u64>)>,
}

impl Log {
    /// Opens the batches of `offsets` for a backup, or only the first ones if they exceed the size limits. The range must end on
    /// a batch boundary, at or below the last stable offset. Blocks.
    pub fn excerpt(&self, offsets: Range<i64>) -> Result<Excerpt, ReadError> {
        self.check_here()?;
        let truncations = self.truncations();
        let excerpt = self.with_segments(|segments| {
            let mut excerpt = Excerpt { end_offset: offsets.end, ..Excerpt::default() };
            let first = segments.partition_point(|segment| segment.end().offset <= offsets.start);
            for segment in segments[first..].iter().take_while(|segment| segment.base() < offsets.end) {
                if excerpt.files.len() >= MAX_FILES || excerpt.size >= MAX_BYTES {
                    excerpt.end_offset = segment.base();
                    break;
                }
                let (file, end) = (segment.open_paced(Work::Upload, &self.topic)?, segment.end());
                let from = position_of(segment, &file, offsets.start)?;
                let until =
                    if end.offset <= offsets.end { end.size.into() } else { position_of(segment, &file, offsets.end)? };
                if from < until {
                    excerpt.size += until - from;
                    excerpt.arrival_ms = excerpt.arrival_ms.max(segment.arrival_ms()?);
                    excerpt.files.push_back((file, from..until));
                }
            }
            excerpt.aborted = self.aborted_transactions(offsets.start, excerpt.end_offset)?;
            excerpt.compactable_end = segments.last().map_or(0, |active| active.base()).min(self.last_stable_offset());
            Ok(excerpt)
        })?;
        // Check the local start offset after the read, because it rises before segments are removed from the list.
        let local_start = self.local_start_offset();
        if offsets.start < local_start {
            return Err(self.not_readable(offsets.start, local_start, self.log_end_offset()));
        }
        if self.truncations() != truncations {
            return Err(self.truncated_error().into());
        }
        Ok(excerpt)
    }
}

impl io::Read for Excerpt {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some((file, range)) = self.files.front_mut() else { return Ok(0) };
        let wanted = (range.end - range.start).min(buffer.len() as u64) as usize;
        let read = file.read_at(&mut buffer[..wanted], range.start).map_err(io::Error::other)?;
        range.start += read as u64;
        if range.is_empty() {
            self.files.pop_front();
        }
        Ok(read)
    }
}
