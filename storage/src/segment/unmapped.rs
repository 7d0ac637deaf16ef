//! Reads a segment of an offline log directory. It uses `pread`, which fails only for the bytes that are unreadable, so that
//! the directory's logs can still be moved to another one.

use super::scan::as_storage;
use super::{FoundBatches, Segment};
use crate::error::StorageError;
use crate::walk::{Walker, Want};

impl Segment {
    /// [`Segment::read`] with `pread`, which returns a copy of the batches.
    #[cold]
    pub(super) fn read_unmapped(
        &self,
        offset: i64,
        max_bytes: usize,
        at_least_one: bool,
        upper_bound: i64,
    ) -> Result<Option<FoundBatches>, StorageError> {
        let end = self.end();
        if offset >= end.offset || end.size == 0 {
            return Ok(None);
        }
        let file = self.open_read()?;
        // The index is only a hint, and cannot be rebuilt in this directory.
        let start = self.unchecked_walk_start(offset).unwrap_or(0);
        let mut walker = Walker::new(&file, u64::from(start), u64::from(end.size), self.base);
        let (mut batches, mut first) = (Vec::new(), None);
        loop {
            let step = walker.next(|header| if header.last_offset() < offset { Want::Header } else { Want::Whole });
            let step = match step {
                Ok(Some(step)) if step.header.last_offset() < offset => continue,
                Ok(Some(step)) => step,
                Ok(None) => break,
                // Return the batches so far. The next read begins at the failure, and reports it.
                Err(_) if first.is_some() => break,
                Err(error) => return Err(as_storage(self, error)),
            };
            let fits = batches.len() + step.bytes.len() <= max_bytes || (at_least_one && first.is_none());
            if !fits || step.header.last_offset() >= upper_bound {
                first.get_or_insert((offset, step.position));
                break;
            }
            first.get_or_insert((step.header.base_offset(), step.position));
            batches.extend_from_slice(step.bytes);
        }
        Ok(first.map(|(first_offset, position)| FoundBatches {
            bytes: batches.into(),
            first_offset,
            position: position as u32,
            is_mapped: false,
        }))
    }
}
