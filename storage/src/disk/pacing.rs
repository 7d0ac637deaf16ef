//! The interface to whatever shares a device between bulk IO and the small syncs of commits. This crate has no clock, so it only
//! requests a permit for each piece of bulk IO; the broker decides (`broker/core/src/bulk_io.rs`).
//!
//! A directory without a [`Pacer`], as in the tools and during startup, paces nothing.

use std::collections::VecDeque;
use std::ops::Range;

/// What bulk IO is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Work {
    /// Writeback that producers or replicas wait for.
    Flush,
    /// Writeback that nothing waits for yet.
    Checkpoint,
    /// A read for a follower.
    ReplicaRead,
    /// A read for a consumer.
    ConsumerRead,
    /// A move between log directories.
    Move,
    /// The reads and writes of compaction.
    Compaction,
    /// A read for the object store.
    Upload,
    /// A read of whole segments, to count their keys or verify them.
    Scan,
    /// The removal of a file.
    Deletion,
}

/// Admits the bulk IO of a log directory.
pub trait Pacer: Send + Sync {
    /// Queues a request to have up to `bytes` in flight. Never blocks.
    fn request(&self, work: Work, topic: &str, bytes: u64) -> Box<dyn Permit>;

    /// The bytes that may be in flight on the device: at least 128 KiB.
    fn window(&self) -> u64;

    /// The smallest piece: a power of two, and at least 64 KiB.
    fn unit(&self) -> u64 {
        64 << 10
    }

    /// The unflushed bytes above which writers are [held back](crate::Log::is_held_back).
    fn burst_bytes(&self) -> u64;

    /// Reports that writers which were held back may be able to continue.
    fn resume_writers(&self);
}

/// A request for one piece of bulk IO. Dropping it completes the piece, or cancels the request.
pub trait Permit {
    /// Whether [`Permit::wait`] would return at once.
    fn is_admitted(&self) -> bool;

    /// Waits until the piece is admitted, and returns its size: the requested bytes, or fewer but at least a [unit](Pacer::unit).
    fn wait(&self) -> u64;

    /// Notes that the piece has transferred nothing, because another thread had done its work.
    fn mark_unused(&self) {}
}

/// Waits until `permit` is admitted, and returns its size. The caller's own pieces may fill the window, so meanwhile it completes
/// them with `finish_oldest`, which returns whether there was one.
pub(super) fn await_permit(permit: &dyn Permit, mut finish_oldest: impl FnMut() -> bool) -> u64 {
    while !permit.is_admitted() && finish_oldest() {}
    permit.wait()
}

/// Divides `range` into pieces, and keeps as many in flight as the window admits. Each holds its permit from its `start` until its
/// `finish` returns.
pub(crate) fn in_pieces(
    (pacer, work, topic): (&dyn Pacer, Work, &str),
    mut range: Range<u64>,
    start: impl Fn(Range<u64>),
    finish: impl Fn(Range<u64>),
) {
    let mut in_flight = VecDeque::new();
    while !range.is_empty() {
        let permit = pacer.request(work, topic, range.end - range.start);
        let finish_oldest = || in_flight.pop_front().map(|(piece, _permit)| finish(piece)).is_some();
        let piece = range.start..range.start + await_permit(&*permit, finish_oldest);
        range.start = piece.end;
        start(piece.clone());
        in_flight.push_back((piece, permit));
    }
    in_flight.into_iter().for_each(|(piece, _permit)| finish(piece));
}

/// The steps in which to request the pages of `range` from the kernel, which reads only so much for one advice. Pages that arrive
/// this way start no readahead.
pub(crate) fn advice_steps(range: Range<u64>) -> impl Iterator<Item = (u64, u64)> {
    const STEP: u64 = 128 << 10;
    range.clone().step_by(STEP as usize).map(move |start| (start, STEP.min(range.end - start)))
}
