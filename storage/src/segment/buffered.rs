//! Reads and writes that span a segment's file and its [tail buffer](super::tail_buffer).

use std::io::{ErrorKind, IoSlice};
use std::sync::Arc;

use jackdaw_protocol::records::Header;

use super::tail_buffer::{self, BUFFER_MAX, Buffered, TailBuffer, Unwritten};
use super::{End, FoundBatches, Segment};
use crate::disk::Overlay as _;
use crate::error::StorageError;

impl Segment {
    /// The segment's tail buffer, which is created at first use because most partitions are idle.
    pub(crate) fn buffer(&self) -> &Arc<TailBuffer> {
        self.buffer.get_or_init(Arc::default)
    }

    pub(crate) fn unwritten(&self) -> Option<Unwritten> {
        self.buffer.get()?.unwritten()
    }

    /// The end of the batches that are written to the file, and so can be read through the map.
    pub(super) fn file_end(&self) -> End {
        let end = self.end();
        self.unwritten().map_or(end, |unwritten| end.min(unwritten.from))
    }

    /// Writes the buffer's unwritten batches to the file. After an error they stay in the buffer. The caller holds the append
    /// lock, as for `empty_buffer` and `release_buffer`.
    pub(crate) fn write_buffer(&self) -> Result<(), StorageError> {
        let Some(buffer) = self.buffer.get() else { return Ok(()) };
        let unwritten = buffer.unwritten();
        buffer.write_with(|bytes, position| {
            let file = self.file_for_write().inspect_err(|error| {
                // The segment file was removed externally. Take the directory offline: the buffered records may be acknowledged,
                // and can never be written to their segment.
                if error.io_kind() == Some(ErrorKind::NotFound) && !self.is_gone() {
                    self.disk.check_place();
                    self.disk.take_offline(error);
                }
            });
            let file = file?;
            file.write_all_at(&self.disk, &mut [IoSlice::new(bytes)], position.into())?;
            if let Some(unwritten) = unwritten {
                file.set_modified_ms(unwritten.appended_ms);
            }
            Ok(())
        })
    }

    /// [`Segment::write_buffer`], after which the buffer is empty.
    pub(crate) fn empty_buffer(&self) -> Result<(), StorageError> {
        self.write_buffer().map(|()| self.buffer.get().into_iter().for_each(|buffer| buffer.clear()))
    }

    /// [`Segment::write_buffer`], after which the buffer holds no memory. Must precede whatever shortens, seals, renames
    /// or copies the file.
    pub(crate) fn release_buffer(&self) -> Result<(), StorageError> {
        self.write_buffer().map(|()| self.buffer.get().into_iter().for_each(|buffer| buffer.release()))
    }

    /// Fills `target` with the bytes at `position`, which must be below the end.
    pub(crate) fn read_exact_at(&self, target: &mut [u8], position: u32) -> Result<(), StorageError> {
        let buffered = self.buffer.get().and_then(|buffer| buffer.copy_to(target, position.into()));
        let in_file = buffered.map_or(target.len(), |range| range.start);
        if in_file == 0 {
            return Ok(());
        }
        let file = self.borrow_file()?;
        if file.read_at(&mut target[..in_file], position.into())? < in_file {
            return Err(StorageError::io("read", file.path(), ErrorKind::UnexpectedEof.into()));
        }
        Ok(())
    }

    /// Reads whole batches, starting with the one that holds `offset` or else the next one: at most `max_bytes`, all below
    /// `upper_bound`. With `at_least_one`, the first batch is returned even if it is larger. `None` if the segment has no record
    /// at or after `offset`; empty if it has one that the limits exclude.
    pub(super) fn read(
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
        let file_end =
            match self.buffer.get().map(|it| it.read(offset, max_bytes, at_least_one, upper_bound.min(end.offset))) {
                Some(Buffered::Batches(bytes, position)) => {
                    let first_offset = Header::parse(&bytes).map_or(offset, |header| header.base_offset());
                    return Ok(Some(FoundBatches { bytes, first_offset, position, is_mapped: false }));
                }
                Some(Buffered::InFile(Some(file_end))) => end.min(file_end),
                Some(Buffered::InFile(None)) | None => end,
            };
        if self.disk.failure().is_some() {
            return self.read_unmapped(offset, max_bytes, at_least_one, upper_bound);
        }
        let _running = self.disk.operations.begin(); // a page fault may wait for the disk
        let found = match self.read_mapped(offset, max_bytes, at_least_one, upper_bound, file_end) {
            found if file_end == end => found,
            Ok(Some(found)) => {
                Ok(Some(self.continue_in_buffer(found, file_end, max_bytes, upper_bound.min(end.offset))))
            }
            Ok(None) => self.read(file_end.offset, max_bytes, at_least_one, upper_bound),
            Err(error) => Err(error),
        };
        // A failed map reads as zeros, which must not be mistaken for corruption or for the end of the segment.
        self.disk.check_maps()?;
        found
    }

    /// Adds the buffered batches to a small read that has reached the end of the file. Otherwise, whenever the buffer was written
    /// to the file between two fetches of a follower, the follower would need an extra fetch to catch up.
    fn continue_in_buffer(
        &self,
        found: FoundBatches,
        file_end: End,
        max_bytes: usize,
        upper_bound: i64,
    ) -> FoundBatches {
        let len = found.bytes.len();
        if len == 0 || len > BUFFER_MAX || found.position + len as u32 != file_end.size {
            return found;
        }
        let rest = match self.buffer().read(file_end.offset, max_bytes.saturating_sub(len), false, upper_bound) {
            Buffered::Batches(rest, _) if !rest.is_empty() => rest,
            _ => return found,
        };
        match self.disk.buffer_budget.get().and_then(|budget| tail_buffer::try_join(&found.bytes, &rest, budget)) {
            Some(bytes) => FoundBatches { bytes, is_mapped: false, ..found },
            None => found,
        }
    }
}
