//! Keeps the last batches of an active segment in memory. Fetches and the journal read them from here, so a small append needs no
//! system call, and the batches are written to the file later, in one write. No IO.
//!
//! # Invariants
//!
//! - A buffer is empty, or ends where its segment ends.
//! - A batch leaves the buffer only after the file has it. So a reader that loads the segment's end, and then consults the
//!   buffer, finds every byte below that end in one of the two.
//! - Only the holder of the log's append lock changes a buffer. Readers therefore never wait for its write to the file.
//! - Memory that a reader holds never changes: the next append continues in a copy. The budget counts both until they are
//!   dropped.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use parking_lot::RwLock;

use super::end::End;
use crate::disk::Overlay;

/// The smallest and the largest capacity of a buffer, which grows by doubling. At the largest, a write's fixed cost is small.
const BUFFER_MIN: usize = 1 << 10;
pub(super) const BUFFER_MAX: usize = 64 << 10;
/// The budget charges 1/`LIST_SHARE` of a buffer's capacity for its list of batches, which is enough for the smallest batches.
const LIST_SHARE: usize = 4;

/// The memory that the buffers of a node share.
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

    /// The bytes that buffers may hold.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// The bytes that buffers and their readers hold now.
    pub fn used(&self) -> usize {
        self.used.load(Ordering::Relaxed)
    }

    fn try_charge(&self, bytes: usize) -> bool {
        let raised = |used: usize| Some(used + bytes).filter(|used| *used <= self.limit);
        self.used.try_update(Ordering::Relaxed, Ordering::Relaxed, raised).is_ok()
    }
}

/// A block of whole batches, whose memory is charged to the buffer budget.
struct Chunk {
    bytes: Vec<u8>,
    budget: Arc<BufferBudget>,
    charge: usize,
}

impl Chunk {
    /// The concatenation of `parts`, with space for `capacity` bytes. `None` if that would exceed the budget.
    fn try_new(parts: &[&[u8]], capacity: usize, budget: &Arc<BufferBudget>) -> Option<Chunk> {
        let charge = charge_for(capacity);
        budget.try_charge(charge).then(|| {
            let mut bytes = Vec::with_capacity(capacity);
            parts.iter().for_each(|part| bytes.extend_from_slice(part));
            Chunk { bytes, budget: Arc::clone(budget), charge }
        })
    }

    fn try_grow(&mut self, capacity: usize) -> bool {
        let fits = self.budget.try_charge(charge_for(capacity) - self.charge);
        if fits {
            self.charge = charge_for(capacity);
            self.bytes.reserve_exact(capacity - self.bytes.len());
        }
        fits
    }
}

fn charge_for(capacity: usize) -> usize {
    capacity + capacity / LIST_SHARE
}

/// An append copies the chunk if a reader took a reference after the append's reservation. The append can no longer fail, so the
/// copy may exceed the budget; no further reservation succeeds while it does.
impl Clone for Chunk {
    fn clone(&self) -> Chunk {
        self.budget.used.fetch_add(self.charge, Ordering::Relaxed);
        let mut bytes = Vec::with_capacity(self.bytes.capacity());
        bytes.extend_from_slice(&self.bytes);
        Chunk { bytes, budget: Arc::clone(&self.budget), charge: self.charge }
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        self.budget.used.fetch_sub(self.charge, Ordering::Relaxed);
    }
}

/// A reader's reference to a chunk.
struct SharedChunk(Arc<Chunk>);

impl AsRef<[u8]> for SharedChunk {
    fn as_ref(&self) -> &[u8] {
        &self.0.bytes
    }
}

/// Joins batches of a file and of a buffer, if `budget` has space for the copy.
pub(super) fn try_join(first: &[u8], second: &[u8], budget: &Arc<BufferBudget>) -> Option<Bytes> {
    let chunk = Chunk::try_new(&[first, second], first.len() + second.len(), budget)?;
    Some(Bytes::from_owner(SharedChunk(Arc::new(chunk))))
}

/// A batch to add to the buffer, in the append's two parts: the rewritten start of the header, and the remaining bytes.
pub(crate) struct BufferedBatch<'a> {
    pub(crate) head: &'a [u8],
    pub(crate) rest: &'a [u8],
    pub(crate) last_offset: i64,
}

/// The result of [`TailBuffer::read`].
pub(super) enum Buffered {
    /// Whole batches and their position in the segment. Empty if the read's limits exclude the first batch.
    Batches(Bytes, u32),
    /// The offset is in the file, which may be read up to this end. `None` if the file has the whole segment.
    InFile(Option<End>),
}

#[derive(Default)]
pub(crate) struct TailBuffer(RwLock<Content>);

#[derive(Default)]
struct Content {
    /// The segment's end before the first buffered batch.
    start: End,
    chunk: Option<Arc<Chunk>>,
    /// The last offset of each batch, and where it ends in the chunk.
    batches: Vec<(i64, u32)>,
    unwritten: Option<Unwritten>,
}

impl Content {
    fn bytes(&self) -> &[u8] {
        self.chunk.as_ref().map_or(&[], |chunk| &chunk.bytes)
    }
}

/// The buffered batches that are not written to the file yet.
#[derive(Clone, Copy)]
pub(crate) struct Unwritten {
    /// The end of the file.
    pub(crate) from: End,
    /// The append time of the last unwritten batch, which stands in for the file's modification time.
    pub(super) appended_ms: i64,
}

impl TailBuffer {
    pub(crate) fn unwritten(&self) -> Option<Unwritten> {
        self.0.read().unwritten
    }

    /// Reserves space for `len` more bytes, and grows the buffer if the budget allows. Returns whether they fit.
    pub(crate) fn try_reserve(&self, len: usize, budget: &Arc<BufferBudget>) -> bool {
        let mut content = self.0.write();
        let needed = content.bytes().len() + len;
        let capacity = needed.next_power_of_two().max(BUFFER_MIN);
        if capacity > BUFFER_MAX {
            return false;
        }
        if let Some(chunk) = content.chunk.as_mut().and_then(Arc::get_mut) {
            let has_space = needed <= chunk.bytes.capacity();
            return if has_space { budget.used() <= budget.limit } else { chunk.try_grow(capacity) };
        }
        let Some(chunk) = Chunk::try_new(&[content.bytes()], capacity, budget) else { return false };
        content.chunk = Some(Arc::new(chunk));
        true
    }

    /// Adds the batches that follow `end`, after [`TailBuffer::try_reserve`]. `deferred_ms` is their append time, if they are not
    /// written to the file yet.
    pub(crate) fn push<'a>(
        &self,
        end: End,
        batches: impl Iterator<Item = BufferedBatch<'a>>,
        deferred_ms: Option<i64>,
    ) {
        let content = &mut *self.0.write();
        let bytes = &mut Arc::make_mut(content.chunk.as_mut().expect("the space was reserved")).bytes;
        if bytes.is_empty() {
            content.start = end;
        }
        for BufferedBatch { head, rest, last_offset } in batches {
            bytes.extend_from_slice(head);
            bytes.extend_from_slice(rest);
            content.batches.push((last_offset, bytes.len() as u32));
        }
        if let Some(appended_ms) = deferred_ms {
            content.unwritten.get_or_insert(Unwritten { from: end, appended_ms }).appended_ms = appended_ms;
        }
    }

    /// Passes the bytes that the file lacks, if any, to `write` with their position.
    pub(super) fn write_with<E>(&self, write: impl FnOnce(&[u8], u32) -> Result<(), E>) -> Result<(), E> {
        let content = self.0.read();
        let Some(Unwritten { from, .. }) = content.unwritten else { return Ok(()) };
        write(&content.bytes()[(from.size - content.start.size) as usize..], from.size)?;
        drop(content);
        self.0.write().unwritten = None;
        Ok(())
    }

    /// Drops the batches, which the file must have, and keeps the memory unless a reader holds it.
    pub(super) fn clear(&self) {
        let mut content = self.0.write();
        debug_assert!(content.unwritten.is_none());
        match content.chunk.as_mut().and_then(Arc::get_mut) {
            Some(chunk) => {
                chunk.bytes.clear();
                content.batches.clear();
            }
            None => *content = Content::default(),
        }
    }

    /// Drops the batches, which the file must have, and returns the buffer's memory to the budget.
    pub(super) fn release(&self) {
        let content = std::mem::take(&mut *self.0.write());
        debug_assert!(content.unwritten.is_none());
    }

    /// The batches that [`Segment::read`](super::Segment::read) returns for these arguments.
    pub(super) fn read(&self, offset: i64, max_bytes: usize, at_least_one: bool, upper_bound: i64) -> Buffered {
        let content = self.0.read();
        let Some(chunk) = content.chunk.as_ref().filter(|it| !it.bytes.is_empty() && offset >= content.start.offset)
        else {
            return Buffered::InFile(content.unwritten.map(|unwritten| unwritten.from));
        };
        let (before, rest) = content.batches.split_at(content.batches.partition_point(|(last, _)| *last < offset));
        let from = before.last().map_or(0, |(_, end)| *end);
        let allowed = &rest[..rest.partition_point(|(last, _)| *last < upper_bound)];
        let fitting = allowed.partition_point(|(_, end)| (end - from) as usize <= max_bytes);
        let to = allowed.iter().take(fitting.max(at_least_one.into())).next_back().map_or(from, |(_, end)| *end);
        let share = || Bytes::from_owner(SharedChunk(Arc::clone(chunk))).slice(from as usize..to as usize);
        Buffered::Batches(if from < to { share() } else { Bytes::new() }, content.start.size + from)
    }
}

impl Overlay for TailBuffer {
    fn copy_to(&self, target: &mut [u8], position: u64) -> Option<std::ops::Range<usize>> {
        let content = self.0.read();
        let start = u64::from(content.start.size);
        let (from, to) =
            (position.max(start), (position + target.len() as u64).min(start + content.bytes().len() as u64));
        (from < to).then(|| {
            let range = (from - position) as usize..(to - position) as usize;
            target[range.clone()].copy_from_slice(&content.bytes()[(from - start) as usize..(to - start) as usize]);
            range
        })
    }
}
