//! Pure: which offsets the leader of a diskless partition withholds from its followers, and which have pointers.
//!
//! A *window* is the offsets that one upload takes. It opens with the first append after the previous upload began, and closes
//! when its own begins. Uploads may end in any order; a follower gets only the pointers that continue its log.

use std::ops::Range;
use std::time::Duration;

use jackdaw_tiered::diskless::Pointer;

/// The end of the window that is still open.
const OPEN: i64 = i64::MAX;
/// Bounds the pointers of a partition whose high watermark does not advance.
const MAX_POINTERS: usize = 256;

#[derive(Clone, Debug)]
struct Window {
    offsets: Range<i64>,
    /// The monotonic time from which followers no longer wait for the upload.
    deadline: Duration,
}

/// How a follower gets the batch at its fetch offset.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Route {
    /// From the store, together with the following batches that are uploaded.
    Store(Vec<Pointer>),
    /// It waits for an upload.
    Wait,
    /// From the leader, together with the batches below `until`.
    Direct { until: i64 },
}

/// The state of one partition in one leader epoch.
#[derive(Clone, Debug)]
pub(crate) struct Windows {
    /// The start of the open window, or of the next one.
    next: i64,
    /// Both lists are sorted and disjoint.
    windows: Vec<Window>,
    uploaded: Vec<(Range<i64>, Pointer)>,
}

impl Windows {
    /// The offsets below `start` are never withheld.
    pub(crate) fn new(start: i64) -> Windows {
        Windows { next: start, windows: Vec::new(), uploaded: Vec::new() }
    }

    fn is_open(&self) -> bool {
        self.windows.last().is_some_and(|last| last.offsets.end == OPEN)
    }

    /// Withholds the new offsets below `end`. Returns whether that has opened a window, which then needs an upload.
    pub(crate) fn withhold(&mut self, end: i64, deadline: Duration) -> bool {
        let opens = end > self.next && !self.is_open();
        if opens {
            self.windows.push(Window { offsets: self.next..OPEN, deadline });
        }
        opens
    }

    /// Leaves `offsets` out of all uploads, and returns true, if they would open a window.
    pub(crate) fn skip(&mut self, offsets: &Range<i64>) -> bool {
        let skips = offsets.start == self.next && !self.is_open();
        if skips {
            self.next = offsets.end;
        }
        skips
    }

    /// Closes the open window, and returns the offsets to upload. `uncommitted` is from the high watermark to the log end.
    pub(crate) fn close(&mut self, uncommitted: Range<i64>, now: Duration) -> Option<Range<i64>> {
        let open = self.windows.last_mut().filter(|last| last.offsets.end == OPEN)?;
        let offsets = self.next.max(uncommitted.start)..self.next.max(uncommitted.end);
        (open.offsets, self.next) = (offsets.clone(), offsets.end);
        self.windows.retain(|window| window.offsets.end > uncommitted.start && window.deadline > now);
        self.uploaded.retain(|(offsets, _)| offsets.end > uncommitted.start);
        Some(offsets).filter(|offsets| !offsets.is_empty())
    }

    /// Records the upload of some offsets that [`Windows::close`] has returned.
    pub(crate) fn add_pointer(&mut self, offsets: Range<i64>, pointer: Pointer) {
        let index = self.uploaded.partition_point(|(other, _)| other.start < offsets.start);
        self.uploaded.insert(index, (offsets, pointer));
        if self.uploaded.len() > MAX_POINTERS {
            let (oldest, _) = self.uploaded.remove(0);
            self.release(oldest.start);
        }
    }

    /// Stops withholding the closed window that contains `offset`.
    pub(crate) fn release(&mut self, offset: i64) {
        self.windows.retain(|window| window.offsets.end == OPEN || !window.offsets.contains(&offset));
    }

    /// The uploads that continue a log which ends at `offset`. The first may begin below it.
    fn uploads_from(&self, mut offset: i64) -> impl Iterator<Item = &(Range<i64>, Pointer)> {
        let first = self.uploaded.partition_point(|(offsets, _)| offsets.end <= offset);
        self.uploaded[first..].iter().take_while(move |(it, _)| it.start <= std::mem::replace(&mut offset, it.end))
    }

    fn pending(&self, now: Duration) -> impl Iterator<Item = &Range<i64>> {
        self.windows.iter().filter(move |window| window.deadline > now).map(|window| &window.offsets)
    }

    /// The route of an offset that was passed to [`Windows::withhold`], or is older.
    pub(crate) fn route(&self, offset: i64, now: Duration) -> Route {
        let pointers: Vec<Pointer> = self.uploads_from(offset).map(|(_, pointer)| *pointer).collect();
        match self.pending(now).find(|window| window.end > offset) {
            _ if !pointers.is_empty() => Route::Store(pointers),
            Some(window) if window.start <= offset => Route::Wait,
            Some(window) => Route::Direct { until: window.start },
            None => Route::Direct { until: i64::MAX },
        }
    }

    /// The first offset from `high_watermark` on that a follower has to wait for; `i64::MAX` if there is none.
    pub(crate) fn first_withheld(&self, high_watermark: i64, now: Duration) -> i64 {
        let first_missing = |window: &Range<i64>| {
            let start = window.start.max(high_watermark);
            Some(self.uploads_from(start).last().map_or(start, |(it, _)| it.end)).filter(|it| *it < window.end)
        };
        self.pending(now).find_map(first_missing).unwrap_or(i64::MAX)
    }
}

#[cfg(test)]
mod tests;
