//! Tracks which bytes of a segment file readers hold, so that a truncation knows whether it may shorten the file.
//!
//! A read returns a *slice* of the memory map, which lives until a possibly slow connection has sent it. Accessing a slice after
//! its bytes were truncated would fault, or return the records that were appended in their place.
//!
//! So bytes that a reader holds never change or vanish, unless an IO error hits their map. Each slice registers its end position.
//! A truncation waits for the reads in flight, and shortens the file in place only if no live slice extends past the new end;
//! otherwise it copies the part that stays to a new file. Committed records that `sendfile` may have left in a socket count as
//! held. Uncommitted ones go only to followers, which check each batch's CRC and leader epoch.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::{FoundBatches, Segment};
use crate::error::StorageError;

/// Slices of at least this size may be sent with `sendfile`. The socket then refers to the pages of the file until the peer has
/// received them, even after the slice is dropped.
pub const SENDFILE_MIN: usize = 64 << 10;
/// How often a truncation yields to reads before it sleeps. A read that takes longer probably waits for the disk.
const YIELDS: u32 = 16;

/// The readers of one segment.
#[derive(Default)]
pub(super) struct Readers {
    /// Reads in flight. They may touch the map anywhere below the segment's end.
    active: AtomicU32,
    /// The live slices, shared by all `Segment` values that have used this file. Allocated by the first read, because most
    /// partitions are idle.
    slices: OnceLock<Arc<Mutex<Slices>>>,
}

/// The slices of one file, by their end positions.
#[derive(Default)]
struct Slices {
    /// How many live slices end at each position.
    ends: BTreeMap<u32, u32>,
    /// The largest end of any slice of at least [`SENDFILE_MIN`] bytes, live or not.
    sent_end: u32,
    /// During a truncation, no new slice extends past this position.
    limit: Option<u32>,
}

/// Owns the bytes that a read returns, and unregisters their slice when it is dropped.
struct HeldSlice {
    bytes: Bytes,
    end: u32,
    slices: Arc<Mutex<Slices>>,
}

impl AsRef<[u8]> for HeldSlice {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for HeldSlice {
    fn drop(&mut self) {
        if let Entry::Occupied(mut count) = self.slices.lock().ends.entry(self.end) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}

/// Counts a read as in flight until it is dropped.
pub(super) struct ActiveRead<'a>(&'a AtomicU32);

impl Drop for ActiveRead<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

/// A guard that proves that no reader holds the tail of a segment file, and keeps new reads out of that tail until it is dropped.
pub(crate) struct ExclusiveTail(Arc<Mutex<Slices>>);

impl Drop for ExclusiveTail {
    fn drop(&mut self) {
        self.0.lock().limit = None;
    }
}

impl Segment {
    fn slices(&self) -> &Arc<Mutex<Slices>> {
        self.readers.slices.get_or_init(Arc::default)
    }

    /// Counts a read as in flight. The guard must be held during any access to the map outside a slice. `None` if the segment is
    /// retired.
    pub(super) fn begin_read(&self) -> Option<ActiveRead<'_>> {
        // SeqCst pairs with `retire` and `wait_for_reads`: either this read sees the flag, or the truncation sees the read.
        self.readers.active.fetch_add(1, Ordering::SeqCst);
        let active = ActiveRead(&self.readers.active);
        (!self.is_gone()).then_some(active)
    }

    /// [`Segment::read`], with bytes that stay valid across truncations. All reads from outside the segment use this.
    pub(crate) fn read_held(
        &self,
        offset: i64,
        max_bytes: usize,
        at_least_one: bool,
        upper_bound: i64,
    ) -> Result<Option<FoundBatches>, StorageError> {
        let _active = self.begin_read().ok_or_else(|| self.gone_error())?;
        let Some(mut found) = self.read(offset, max_bytes, at_least_one, upper_bound)? else { return Ok(None) };
        if found.bytes.is_empty() || !found.is_mapped {
            return Ok(Some(found));
        }
        let (start, mut end) = (found.position, found.position + found.bytes.len() as u32);
        let mut slices = self.slices().lock();
        if let Some(limit) = slices.limit.filter(|limit| *limit < end) {
            if limit <= start {
                return Ok(Some(FoundBatches { bytes: Bytes::new(), first_offset: offset, ..found }));
            }
            // The limit is a batch boundary, so the shortened slice still has whole batches.
            end = limit;
            found.bytes.truncate((end - start) as usize);
        }
        *slices.ends.entry(end).or_default() += 1;
        if found.bytes.len() >= SENDFILE_MIN {
            slices.sent_end = slices.sent_end.max(end);
        }
        drop(slices);
        let bytes = Bytes::from_owner(HeldSlice { bytes: found.bytes, end, slices: Arc::clone(self.slices()) });
        Ok(Some(FoundBatches { bytes, ..found }))
    }

    /// Reserves the file from `position` on for a truncation; `None` if a reader holds any of it.
    ///
    /// If those records are `committed`, they also count as held once `sendfile` may have queued them for a consumer, which
    /// need not verify what it receives. Only followers read the others, and they check each batch's CRC and leader epoch.
    pub(crate) fn claim_tail(&self, position: u32, committed: bool) -> Option<ExclusiveTail> {
        let mut slices = self.slices().lock();
        let is_held = slices.ends.last_key_value().is_some_and(|(end, _)| *end > position);
        if is_held || (committed && slices.sent_end > position) {
            return None;
        }
        slices.limit = Some(position);
        slices.sent_end = slices.sent_end.min(position);
        Some(ExclusiveTail(Arc::clone(self.slices())))
    }

    /// Adopts the live slices of the truncated segment whose file this segment reuses. Must precede the first read.
    pub(crate) fn inherit_slices(&self, tail: &ExclusiveTail) {
        self.readers.slices.get_or_init(|| Arc::clone(&tail.0));
    }

    /// Waits for the reads that began before [`Segment::retire`].
    pub(crate) fn wait_for_reads(&self) {
        let mut yields = 0;
        while self.readers.active.load(Ordering::SeqCst) > 0 {
            if yields < YIELDS {
                yields += 1;
                std::thread::yield_now();
            } else {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
    }
}
