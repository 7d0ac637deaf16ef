//! Pools of read buffers, shared by all connections. An idle connection holds no buffer, and buffers are reused, because faulting
//! in fresh pages costs more than reading bytes into them.
//!
//! The number of pools depends on the cores, not the threads: otherwise every thread that ever served as a worker would keep its
//! own pool, and blocking calls create more threads. A thread always uses the same pool.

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

    /// Assigns a pool to a new thread, round-robin.
    fn assign(&self) -> &Mutex<Pool> {
        &self.pools[self.assigned.fetch_add(1, Ordering::Relaxed) % self.pools.len()].0
    }
}

#[derive(Default)]
struct Pool {
    /// The free buffers, least recently used first.
    buffers: Vec<BytesMut>,
    /// The total capacity of `buffers`.
    bytes: usize,
}

/// Grows `buffer` to a capacity of at least `wanted` bytes, including its contents, in place if possible.
pub(crate) fn make_room(buffer: &mut BytesMut, wanted: usize) {
    let len = buffer.len();
    if wanted <= buffer.capacity() && wanted > len || buffer.try_reclaim(wanted.saturating_sub(len).max(1)) {
        return;
    }
    // Avoid `reserve`, which keeps doubling a buffer whose front has been consumed.
    let mut larger = take(wanted);
    if buffer.capacity() == 0 && wanted <= limits::READ_BUFFER_BYTES {
        // An idle connection has no bytes to copy, and no buffer to return to the pool.
        *buffer = larger;
        return;
    }
    larger.extend_from_slice(buffer);
    give(std::mem::replace(buffer, larger));
}

/// The next buffer size for a large incoming frame, if its current buffer is full. The size grows with the bytes received, never
/// beyond the frame, so that a declared length alone allocates no memory.
pub(crate) fn next_size(input: &BytesMut, frame_bytes: usize) -> Option<usize> {
    let len = input.len();
    (frame_bytes > limits::READ_BUFFER_BYTES && input.capacity() == len)
        .then(|| frame_bytes.min((4 * len).max(limits::READ_BUFFER_BYTES)))
}

/// Reserves buffer space for the next read, and returns the maximum number of bytes to read. `frame_bytes` is the total size of
/// the incoming frame (0 between frames). A frame larger than a read buffer grows by [`next_size`] and is read only to its own
/// end, so that the next frame starts a new buffer and need not be moved.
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

/// Reserves buffer space for a read on an unauthenticated connection, and returns the free space. The buffer stays only slightly
/// larger than the bytes received. `frame_bytes` is the total size of the incoming frame (0 between frames).
pub(crate) fn room_before_login(input: &mut BytesMut, frame_bytes: usize) -> usize {
    let len = input.len();
    if input.capacity() == len {
        let more = len.clamp(limits::READ_BUFFER_BYTES / 128, limits::READ_BUFFER_BYTES / 32).max(len / 8);
        let at_most = if frame_bytes > len { frame_bytes } else { usize::MAX };
        fit(input, (len + more).min(at_most));
    }
    input.capacity() - len
}

/// Grows `buffer` to a capacity of exactly `wanted` bytes. The pool and `reserve` may both provide more.
pub(crate) fn fit(buffer: &mut BytesMut, wanted: usize) {
    if buffer.capacity() < wanted {
        let mut larger = BytesMut::with_capacity(wanted);
        larger.extend_from_slice(buffer);
        *buffer = larger;
    }
}

/// Takes a buffer of at least `capacity` bytes from the pool, or allocates one.
fn take(capacity: usize) -> BytesMut {
    loop {
        let pooled = POOL.with(|pool| pool.lock().take(capacity));
        let Some(mut buffer) = pooled else {
            return BytesMut::with_capacity(capacity.max(limits::READ_BUFFER_BYTES));
        };
        // A buffer cannot be reused while frames that were split from it are still referenced.
        if buffer.try_reclaim(capacity) {
            return buffer;
        }
    }
}

/// Returns a buffer to the pool, and discards its contents.
pub(crate) fn give(mut buffer: BytesMut) {
    buffer.clear();
    // Reclaim the consumed front, unless a frame still references it. A buffer that stays small is not worth pooling.
    let _ = buffer.try_reclaim(buffer.capacity() + 1);
    if buffer.capacity() >= limits::READ_BUFFER_BYTES {
        POOL.with(|pool| pool.lock().give(buffer));
    }
}

impl Pool {
    /// Takes the smallest buffer that fits, which leaves the large ones for large frames. Ties go to the most recently used.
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
