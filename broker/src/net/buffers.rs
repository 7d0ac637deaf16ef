//! Read buffers, shared by all connections: one that has nothing to read holds none, and memory that was touched once is
//! used again (fresh pages cost more than the bytes that are read into them).
//!
//! The number of pools follows the cores, not the threads: every thread that ever served as a worker would keep a pool of its
//! own, and blocking calls create more of them. A thread always uses the same pool.

use std::num::NonZero;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::BytesMut;
use jackdaw_broker_core::limits;
use parking_lot::Mutex;

/// Cores that share one pool of [`limits::POOLED_BUFFER_BYTES`].
const CORES_PER_POOL: usize = 2;

static POOLS: LazyLock<Pools> =
    LazyLock::new(|| Pools::for_cores(std::thread::available_parallelism().map_or(1, NonZero::get)));

thread_local! {
    static POOL: &'static Mutex<Pool> = POOLS.assign();
}

struct Pools {
    pools: Box<[Padded]>,
    assigned: AtomicUsize,
}

/// Keeps each lock in a cache line of its own.
#[derive(Default)]
#[repr(align(128))]
struct Padded(Mutex<Pool>);

impl Pools {
    fn for_cores(cores: usize) -> Pools {
        let pools = (0..cores.div_ceil(CORES_PER_POOL)).map(|_| Padded::default()).collect();
        Pools { pools, assigned: AtomicUsize::new(0) }
    }

    /// The pool of a new thread: round-robin.
    fn assign(&self) -> &Mutex<Pool> {
        &self.pools[self.assigned.fetch_add(1, Ordering::Relaxed) % self.pools.len()].0
    }
}

#[derive(Default)]
struct Pool {
    /// The one that was not used for longest first.
    buffers: Vec<BytesMut>,
    /// Their capacities together.
    bytes: usize,
}

/// Lets `buffer` hold `wanted` bytes in all, those it has included, in place if it can.
pub(crate) fn make_room(buffer: &mut BytesMut, wanted: usize) {
    let len = buffer.len();
    if wanted <= buffer.capacity() && wanted > len || buffer.try_reclaim(wanted.saturating_sub(len).max(1)) {
        return;
    }
    // Not `reserve`: it doubles a buffer whose front is used up, again and again.
    let mut larger = take(wanted);
    if buffer.capacity() == 0 && wanted <= limits::READ_BUFFER_BYTES {
        // An idle connection has nothing to copy, and no buffer for the pool.
        *buffer = larger;
        return;
    }
    larger.extend_from_slice(buffer);
    give(std::mem::replace(buffer, larger));
}

/// How large a buffer the frame that arrives needs next, if what it has of it is full. It grows with the bytes that have
/// arrived, never beyond the frame, so that a claimed length alone costs nothing.
pub(crate) fn next_size(input: &BytesMut, frame_bytes: usize) -> Option<usize> {
    let len = input.len();
    (frame_bytes > limits::READ_BUFFER_BYTES && input.capacity() == len)
        .then(|| frame_bytes.min((4 * len).max(limits::READ_BUFFER_BYTES)))
}

/// Makes room to read, and says how much to read, where the frame that arrives needs `frame_bytes` in all (0 between
/// frames). A frame larger than a read buffer gets room as [`next_size`] says, and is read to its own end only, so that the next
/// one begins a buffer and need not be moved.
pub(crate) fn room_for_frame(input: &mut BytesMut, frame_bytes: usize) -> usize {
    let len = input.len();
    if frame_bytes > limits::READ_BUFFER_BYTES {
        if let Some(size) = next_size(input, frame_bytes) {
            make_room(input, size);
        }
        return frame_bytes - len;
    }
    make_room(input, frame_bytes.max(len + limits::READ_BUFFER_BYTES / 32));
    usize::MAX
}

/// Makes room to read on a connection on which nobody has logged in, and whose frame needs `frame_bytes` in all (0 between frames): it
/// holds little more than what has arrived.
pub(crate) fn room_before_login(input: &mut BytesMut, frame_bytes: usize) -> usize {
    let len = input.len();
    if input.capacity() == len {
        let more = len.clamp(limits::READ_BUFFER_BYTES / 128, limits::READ_BUFFER_BYTES / 32).max(len / 8);
        let at_most = if frame_bytes > len { frame_bytes } else { usize::MAX };
        fit(input, (len + more).min(at_most));
    }
    input.capacity() - len
}

/// Lets `buffer` hold `wanted` bytes in all, and no more: neither the pool nor `reserve` is so exact.
pub(crate) fn fit(buffer: &mut BytesMut, wanted: usize) {
    if buffer.capacity() < wanted {
        let mut larger = BytesMut::with_capacity(wanted);
        larger.extend_from_slice(buffer);
        *buffer = larger;
    }
}

/// A buffer of at least `capacity`.
fn take(capacity: usize) -> BytesMut {
    loop {
        let pooled = POOL.with(|pool| pool.lock().take(capacity));
        let Some(mut buffer) = pooled else {
            return BytesMut::with_capacity(capacity.max(limits::READ_BUFFER_BYTES));
        };
        // One whose frames are still held somewhere cannot be used again.
        if buffer.try_reclaim(capacity) {
            return buffer;
        }
    }
}

/// Takes a buffer back whose bytes are not needed any more.
pub(crate) fn give(mut buffer: BytesMut) {
    buffer.clear();
    // Back to its front, where no frame cut from it is held any more; a buffer that stays short is not worth keeping.
    let _ = buffer.try_reclaim(buffer.capacity() + 1);
    if buffer.capacity() >= limits::READ_BUFFER_BYTES {
        POOL.with(|pool| pool.lock().give(buffer));
    }
}

impl Pool {
    /// The smallest that fits, so that the large ones are there for large frames; of equal ones the last used.
    fn take(&mut self, capacity: usize) -> Option<BytesMut> {
        let fits = self.buffers.iter().enumerate().rev().filter(|(_, buffer)| buffer.capacity() >= capacity);
        let at = fits.min_by_key(|(_, buffer)| buffer.capacity()).map(|(at, _)| at)?;
        let buffer = self.buffers.remove(at);
        self.bytes -= buffer.capacity();
        Some(buffer)
    }

    fn give(&mut self, buffer: BytesMut) {
        self.bytes += buffer.capacity();
        self.buffers.push(buffer);
        while self.bytes > limits::POOLED_BUFFER_BYTES {
            self.bytes -= self.buffers.remove(0).capacity();
        }
    }
}

#[cfg(test)]
mod tests;
