//! Writes dirty pages in pieces, each with a [permit](super::pacing), so that the sync after it has little left to write.
//!
//! The kernel reports a writeback error once to each open file, and a waiting `sync_file_range` counts as such a report: the next
//! `fdatasync` of that descriptor would succeed. So a wait opens a descriptor of its own, and its error takes the directory offline.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use super::pacing::{Permit, Work, await_permit};
use super::{DataFile, Disk, Operation};

struct Piece {
    path: Arc<Path>,
    range: Range<u64>,
    _permit: Box<dyn Permit>,
}

/// The pieces that one thread has in flight. Dropping it waits for them.
///
/// It promises nothing: a sync must follow, which reports any error. Without a pacer, and during shutdown, it only starts the writeback.
pub(crate) struct Writeback<'a> {
    disk: &'a Disk,
    work: Work,
    in_flight: VecDeque<Piece>,
}

impl<'a> Writeback<'a> {
    pub(crate) fn new(disk: &'a Disk, work: Work) -> Writeback<'a> {
        Writeback { disk, work, in_flight: VecDeque::new() }
    }

    /// Writes back what was written through `file` so far.
    pub(crate) fn add(&mut self, topic: &str, file: &DataFile) {
        self.add_front(topic, file, file.unwritten().end, |_| ());
    }

    /// Writes back what was written through `file` before the position `end`. `on_piece` gets the size of each piece that starts.
    pub(crate) fn add_front(&mut self, topic: &str, file: &DataFile, end: u64, on_piece: impl Fn(u64)) {
        while let left @ 1.. = end.saturating_sub(file.unwritten().start) {
            let permit = self.admit(topic, left);
            // Another thread may have written some of it meanwhile.
            let start = file.unwritten().start.min(end);
            let size = permit.as_ref().map_or(left, |permit| permit.wait());
            // A piece ends at a multiple of its size, so that no folio belongs to two.
            let range = start..if start + size >= end { end } else { start + size - start % size };
            if range.is_empty() {
                permit.inspect(|permit| permit.mark_unused());
            } else {
                file.start_writeback(range.clone());
                on_piece(range.end - range.start);
                self.in_flight.extend(permit.map(|_permit| Piece { path: Arc::clone(file.path()), range, _permit }));
            }
        }
    }

    /// Writes back a whole file that can be rebuilt, if it exists.
    pub(crate) fn add_path(&mut self, topic: &str, path: &Path) {
        if let Ok(file) = self.disk.open_read(path) {
            file.note_write(0..file.len().unwrap_or(0));
            self.add(topic, &file);
        }
    }

    /// Runs `change` as one piece. It may change a few directory entries and inodes.
    pub(crate) fn run<T>(&mut self, topic: &str, change: impl FnOnce() -> T) -> T {
        let _permit = self.admit(topic, 1);
        change()
    }

    /// Waits for all pieces.
    pub(crate) fn finish(&mut self) {
        while self.finish_oldest() {}
    }

    fn admit(&mut self, topic: &str, bytes: u64) -> Option<Box<dyn Permit>> {
        let permit = self.disk.pacer()?.request(self.work, topic, bytes);
        await_permit(&*permit, || self.finish_oldest());
        Some(permit)
    }

    fn finish_oldest(&mut self) -> bool {
        let Some(piece) = self.in_flight.pop_front() else { return false };
        let (disk, path) = (self.disk, &*piece.path);
        // If the file was renamed or removed, or descriptors are short, the sync waits instead.
        if let Ok(file) = disk.open_read(path) {
            let _ =
                disk.change(Operation::Sync, path, || disk.system.await_writeback(file.as_file(), path, piece.range));
        }
        true
    }
}

impl Drop for Writeback<'_> {
    fn drop(&mut self) {
        self.finish();
    }
}
