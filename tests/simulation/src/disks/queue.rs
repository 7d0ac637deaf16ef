//! The one queue of a disk, which serves writes in the order of their arrival. Valid as zeros.

use std::ops::Range;

use crate::scheduler::SECOND;

/// Older writes still take their time, but no range waits for them.
const REMEMBERED_WRITES: usize = 128;

#[derive(Clone)]
struct Write {
    inode: usize,
    range: Range<usize>,
    bytes: usize,
    ends_at: i64,
}

pub struct Queue {
    /// When all queued writes have ended.
    pub busy_until: i64,
    /// The most bytes that a sync would have had ahead of it, without those of `syncfs`.
    pub most_bytes: usize,
    writes: [Write; REMEMBERED_WRITES],
    count: usize,
}

impl Queue {
    /// Queues the time for these bytes.
    pub(super) fn occupy(&mut self, bytes: usize, bandwidth: i64, now: i64) {
        self.busy_until = self.busy_until.max(now) + bytes as i64 * SECOND / bandwidth;
    }

    /// Queues the dirty `bytes` in a range of a file.
    pub(super) fn push(&mut self, inode: usize, range: Range<usize>, bytes: usize, bandwidth: i64, now: i64) {
        self.occupy(bytes, bandwidth, now);
        self.writes[self.count % REMEMBERED_WRITES] = Write { inode, range, bytes, ends_at: self.busy_until };
        self.count += 1;
        self.most_bytes = self.most_bytes.max(self.in_flight(now).map(|write| write.bytes).sum());
    }

    /// When the writes of a range have ended.
    pub fn end_of(&self, inode: usize, range: &Range<usize>, now: i64) -> i64 {
        let overlaps = |it: &&Write| it.inode == inode && it.range.start < range.end && range.start < it.range.end;
        self.in_flight(now).find(overlaps).map_or(now, |write| write.ends_at)
    }

    pub(super) fn clear(&mut self) {
        (self.busy_until, self.count) = (0, 0);
    }

    /// The newest first.
    fn in_flight(&self, now: i64) -> impl Iterator<Item = &Write> {
        let newest = (0..self.count).rev().take(REMEMBERED_WRITES);
        newest.map(|number| &self.writes[number % REMEMBERED_WRITES]).take_while(move |write| write.ends_at > now)
    }
}
