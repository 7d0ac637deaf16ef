//! The last batches of an active segment, in memory. Fetches and the journal copy them from here, so a small append needs no
//! file call, and the file gets them later in one write. No IO.
//!
//! # Invariants
//!
//! - A buffer is empty, or ends where its segment ends.
//! - A batch leaves the buffer only after the file has it. So a reader that loads the segment's end, and then consults the buffer,
//!   finds every byte below that end in one of the two.
//! - Only the holder of the log's append lock changes a buffer. Readers therefore never wait for its write to the file.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::RwLock;

use super::end::End;
use crate::disk::Overlay;

/// The capacities of a buffer. At the largest one, a write costs little more than its bytes.
const CAPACITIES: [usize; 3] = [4 << 10, 16 << 10, BUFFER_MAX];
pub(super) const BUFFER_MAX: usize = 64 << 10;
/// The list of the smallest batches takes this fraction of their bytes.
const LIST_SHARE: usize = 4;

/// The memory that the buffers of a node share. Internal to Jackdaw.
#[doc(hidden)]
#[derive(Debug)]
pub struct BufferBudget {
    limit: usize,
    used: AtomicUsize,
}

impl BufferBudget {
    /// A budget of `limit` bytes.
    pub fn new(limit: usize) -> Arc<BufferBudget> {
        Arc::new(BufferBudget { limit, used: AtomicUsize::new(0) })
    }

    /// The bytes that buffers hold now.
    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }
}

/// One buffer's part of the budget.
struct Charge {
    budget: Arc<BufferBudget>,
    bytes: usize,
}

impl Charge {
    fn try_raise_to(&mut self, bytes: usize) -> bool {
        let BufferBudget { limit, used } = &*self.budget;
        let raised = |used: usize| Some(used + bytes - self.bytes).filter(|used| used <= limit);
        let is_raised = used.fetch_update(Ordering::Relaxed, Ordering::Relaxed, raised).is_ok();
        if is_raised {
            self.bytes = bytes;
        }
        is_raised
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// A batch to add, in the two parts in which an append has it.
pub(crate) struct BufferedBatch<'a> {
    pub(crate) head: &'a [u8],
    pub(crate) rest: &'a [u8],
    pub(crate) last_offset: i64,
}

/// The result of [`TailBuffer::read`].
pub(super) enum Buffered {
    /// Whole batches from this position of the segment on; none if the bounds exclude the first.
    Batches(Bytes, u32),
    /// The offset is in the file, which may be read up to here. `None` if the file has the whole segment.
    InFile(Option<End>),
}

#[derive(Default)]
pub(crate) struct TailBuffer(RwLock<Content>);

#[derive(Default)]
struct Content {
    /// The segment's end before the first batch.
    start: End,
    bytes: Vec<u8>,
    /// The last offset of each batch, and where it ends in `bytes`.
    batches: Vec<(i64, u32)>,
    unwritten: Option<Unwritten>,
    charge: Option<Charge>,
}

/// The batches that the file lacks.
#[derive(Clone, Copy)]
pub(crate) struct Unwritten {
    /// The end of the file.
    pub(super) from: End,
    /// The period of the first of them.
    pub(crate) since_period: u32,
    /// The time of the last of them, which the file would have as its modification time.
    pub(super) appended_ms: i64,
}

impl TailBuffer {
    /// Whether it holds memory.
    pub(crate) fn is_allocated(&self) -> bool {
        self.0.read().charge.is_some()
    }

    pub(crate) fn unwritten(&self) -> Option<Unwritten> {
        self.0.read().unwritten
    }

    /// Whether `len` more bytes fit. It grows as far as the budget allows, and calls `on_allocation` if it held no memory before.
    pub(crate) fn try_reserve(&self, len: usize, budget: &Arc<BufferBudget>, on_allocation: impl FnOnce()) -> bool {
        let mut content = self.0.write();
        let needed = content.bytes.len() + len;
        if needed <= content.bytes.capacity() {
            return true;
        }
        let Some(capacity) = CAPACITIES.into_iter().find(|capacity| *capacity >= needed) else { return false };
        let is_new = content.charge.is_none();
        let charge = content.charge.get_or_insert_with(|| Charge { budget: Arc::clone(budget), bytes: 0 });
        if !charge.try_raise_to(capacity + capacity / LIST_SHARE) {
            content.charge.take_if(|_| is_new);
            return false;
        }
        let additional = capacity - content.bytes.len();
        content.bytes.reserve_exact(additional);
        drop(content);
        if is_new {
            on_allocation();
        }
        true
    }

    /// Adds the batches that follow `end`, after [`TailBuffer::try_reserve`]. `deferred` is the period and the time in ms, if the
    /// file lacks them.
    pub(crate) fn push<'a>(
        &self,
        end: End,
        batches: impl Iterator<Item = BufferedBatch<'a>>,
        deferred: Option<(u32, i64)>,
    ) {
        let content = &mut *self.0.write();
        if content.bytes.is_empty() {
            content.start = end;
        }
        for BufferedBatch { head, rest, last_offset } in batches {
            content.bytes.extend_from_slice(head);
            content.bytes.extend_from_slice(rest);
            content.batches.push((last_offset, content.bytes.len() as u32));
        }
        if let Some((since_period, appended_ms)) = deferred {
            content.unwritten.get_or_insert(Unwritten { from: end, since_period, appended_ms }).appended_ms =
                appended_ms;
        }
    }

    /// Passes the bytes that the file lacks, if any, to `write` with their position.
    pub(super) fn write_with<E>(&self, write: impl FnOnce(&[u8], u32) -> Result<(), E>) -> Result<(), E> {
        let content = self.0.read();
        let Some(Unwritten { from, .. }) = content.unwritten else { return Ok(()) };
        write(&content.bytes[(from.size - content.start.size) as usize..], from.size)?;
        drop(content);
        self.0.write().unwritten = None;
        Ok(())
    }

    /// Drops the batches, which the file must have, and keeps the memory.
    pub(super) fn clear(&self) {
        let mut content = self.0.write();
        debug_assert!(content.unwritten.is_none());
        content.bytes.clear();
        content.batches.clear();
    }

    /// The same, and returns the memory to the budget.
    pub(super) fn release(&self) {
        let content = std::mem::take(&mut *self.0.write());
        debug_assert!(content.unwritten.is_none());
    }

    /// A copy of the batches that [`Segment::read`](super::Segment::read) returns for these arguments.
    pub(super) fn read(&self, offset: i64, max_bytes: usize, at_least_one: bool, upper_bound: i64) -> Buffered {
        let content = self.0.read();
        if content.bytes.is_empty() || offset < content.start.offset {
            return Buffered::InFile(content.unwritten.map(|unwritten| unwritten.from));
        }
        let (before, rest) = content.batches.split_at(content.batches.partition_point(|(last, _)| *last < offset));
        let from = before.last().map_or(0, |(_, end)| *end);
        let allowed = &rest[..rest.partition_point(|(last, _)| *last < upper_bound)];
        let fitting = allowed.partition_point(|(_, end)| (end - from) as usize <= max_bytes);
        let to = allowed.iter().take(fitting.max(at_least_one.into())).next_back().map_or(from, |(_, end)| *end);
        Buffered::Batches(Bytes::copy_from_slice(&content.bytes[from as usize..to as usize]), content.start.size + from)
    }
}

impl Overlay for TailBuffer {
    fn copy_to(&self, target: &mut [u8], position: u64) -> Option<std::ops::Range<usize>> {
        let content = self.0.read();
        let start = u64::from(content.start.size);
        let (from, to) =
            (position.max(start), (position + target.len() as u64).min(start + content.bytes.len() as u64));
        (from < to).then(|| {
            let range = (from - position) as usize..(to - position) as usize;
            target[range.clone()].copy_from_slice(&content.bytes[(from - start) as usize..(to - start) as usize]);
            range
        })
    }
}
