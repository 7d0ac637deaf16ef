//! When bulk IO may use a device, so that the small syncs of commits find a short queue there. Pure; `broker/src/partition/bulk_io.rs`
//! drives it, and storage requests its permits (`jackdaw_storage::Pacer`).
//!
//! All bulk IO is divided into *pieces*. The pieces in flight on a device fit its [`Window`], and the others wait in a [`FairQueue`].
//! A piece is at most half of the window, so that one reaches the device while another completes.
//!
//! A sync needs no permit, so it must have little to write. Storage writes a log back in pieces first, and then syncs only what it has
//! written back (`storage/src/dir/flush.rs`). So that the device does not idle meanwhile, the next logs are written back during that
//! sync, and a replay is read ahead. Writers that are faster than the device are slowed (`storage/src/checkpointer/backlog.rs`).
//!
//! The journal's frames, the quorum's log, truncations, the last step of a move, `flush.messages`, startup and shutdown need no permit.
//!
//! # Heavy topics
//!
//! A topic is *heavy* where more than 128 KiB of it wait at once (`storage/src/heavy.rs`). That needs no history, so it already holds for
//! the first bytes of a burst. Only a move to another stream costs something, so only that waits for a sustained rate.
//!
//! | a heavy topic | so that | in |
//! |---|---|---|
//! | shares the window in a frame of the journal | the frames of small commits stay small | `storage/src/journal/selection.rs` |
//! | is flushed on threads of its own | small flushes do not wait behind it | `broker/src/partition/flush_scheduler.rs` |
//! | is fetched during its syncs | neither the disk nor the stream's other topics wait | `broker/src/replication/overlap.rs` |
//! | gets its own stream and larger fetches, if it stays heavy | no other topic waits for its transfer | `broker/src/replication/lanes.rs` |
//!
//! Two decisions use other sizes. The journal leaves a large tail to its segment (`storage/src/journal/policy.rs`), and the limit on
//! unwritten bytes holds back the topics that have the most (`storage/src/checkpointer/backlog.rs`).
//!
//! # Invariants
//!
//! - If no piece is in flight, the next one is admitted. If none ends for [`OVERDUE`], those in flight leave the window. So
//!   a hung file or a thread without CPU time delays other work only that long, and a permit is never part of a deadlock.
//! - A wait for a permit is not the disk's delay. The detectors in [`health`](crate::health) see only a [`Meter`]'s times.

mod fair_queue;
mod meter;
mod window;

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_storage::Work;

pub use fair_queue::Class;
use fair_queue::FairQueue;
pub use meter::Meter;
use window::{MOST, OPERATION_BYTES, Window};

/// A piece no longer counts once it has been in flight for this long while no other has ended.
pub const OVERDUE: Duration = Duration::from_millis(100);
/// A smaller operation takes as long as transferring this many bytes: 125 MB/s at 3,000 operations a second is 42 kB.
const LEAST_COST: u64 = 32 << 10;
/// A thread waits for its pieces in order, so a large one with one late operation would leave much of the window unused.
const PIECES_IN_WINDOW: u64 = 8;
const LARGEST_PIECE: u64 = 1 << 20;
/// Writers may be this far ahead of the device, so that a short burst goes to memory.
const BURST: Duration = Duration::from_secs(2);
const LEAST_BURST_BYTES: u64 = 128 << 20;

/// Identifies a request until it ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PieceId(u64);

/// An admitted request.
#[derive(Clone, Copy, Debug)]
pub struct Piece {
    /// At most the requested bytes.
    pub bytes: u64,
    pub admitted_at: Duration,
    is_overdue: bool,
    is_used: bool,
}

impl Piece {
    /// Work on names, such as the removal of a file, requests one byte. Its duration shows nothing about the device.
    fn is_transfer(&self) -> bool {
        self.is_used && self.bytes > 1
    }

    fn cost(&self) -> u64 {
        self.bytes.max(LEAST_COST)
    }
}

struct Request<T> {
    bytes: u64,
    waiter: T,
}

/// The bulk IO of one device. `T` wakes the caller of a request.
pub struct Scheduler<T> {
    is_paced: bool,
    window: Window,
    meter: Meter,
    waiting: FairQueue<PieceId, Request<T>>,
    in_flight: BTreeMap<PieceId, Piece>,
    /// The cost of the pieces in flight that are not overdue.
    used: u64,
    last_ended_at: Duration,
    /// An operation that began before this time may have met more than the smallest window.
    crowded_until: Duration,
    requests: u64,
}

impl<T> Scheduler<T> {
    /// Unless it `is_paced`, the window is always at its largest.
    pub fn new(is_paced: bool) -> Scheduler<T> {
        Scheduler {
            is_paced,
            window: Window::default(),
            meter: Meter::default(),
            waiting: FairQueue::default(),
            in_flight: BTreeMap::new(),
            used: 0,
            last_ended_at: Duration::ZERO,
            crowded_until: Duration::ZERO,
            requests: 0,
        }
    }

    /// The bytes that may be in flight.
    pub fn window(&self, now: Duration) -> u64 {
        if self.is_paced { self.window.bytes(now) } else { MOST }
    }

    /// The smallest piece, and the size into which writes must be divided. The kernel caches a write in folios of up to its size, and
    /// writes back whole folios, so a larger one would exceed its piece. A smaller one costs more CPU time.
    pub fn unit(&self, now: Duration) -> u64 {
        if self.is_paced { 1 << (self.window.smallest().min(self.window(now)) / 2).ilog2() } else { LARGEST_PIECE }
    }

    /// The bytes that writers may be ahead of the device, but no more than `most`.
    pub fn burst_bytes(&self, most: u64) -> u64 {
        self.meter.transferred_in(BURST).map_or(most, |bytes| bytes.max(LEAST_BURST_BYTES).min(most))
    }

    /// Queues a request. Call [`Scheduler::admit`] afterwards.
    pub fn request(&mut self, work: Work, topic: &str, bytes: u64, waiter: T) -> PieceId {
        self.requests += 1;
        self.waiting.push(Class::of(work), topic, PieceId(self.requests), Request { bytes, waiter });
        PieceId(self.requests)
    }

    /// Admits the requests that fit the window, and passes their waiters to `wake`.
    pub fn admit(&mut self, now: Duration, mut wake: impl FnMut(T)) {
        if self.waiting.is_empty() {
            return;
        }
        let is_due =
            |piece: &&mut Piece| !piece.is_overdue && now >= piece.admitted_at.max(self.last_ended_at) + OVERDUE;
        for piece in self.in_flight.values_mut().filter(is_due) {
            (piece.is_overdue, self.used) = (true, self.used - piece.cost());
        }
        let window = self.window(now);
        // A power of two, so that the kernel divides it into operations of their largest size.
        let largest = 1 << (window / PIECES_IN_WINDOW).clamp(OPERATION_BYTES, LARGEST_PIECE).min(window / 2).ilog2();
        let largest = self.unit(now).max(largest);
        let size = |request: &Request<T>| request.bytes.min(largest);
        loop {
            let free = window.saturating_sub(self.used);
            let cost = |request: &Request<T>| Some(size(request).max(LEAST_COST)).filter(|cost| *cost <= free);
            let Some((id, request)) = self.waiting.pop_if(cost) else { break };
            let piece = Piece { bytes: size(&request), admitted_at: now, is_overdue: false, is_used: true };
            self.meter.begin(now, piece.bytes);
            self.used += piece.cost();
            self.in_flight.insert(id, piece);
            wake(request.waiter);
        }
    }

    /// `None` while the request waits.
    pub fn admitted(&self, id: PieceId) -> Option<Piece> {
        self.in_flight.get(&id).copied()
    }

    /// Completes or cancels a request. Call [`Scheduler::admit`] afterwards.
    pub fn end(&mut self, now: Duration, id: PieceId) {
        let Some(piece) = self.in_flight.remove(&id) else { return self.waiting.remove(id) };
        self.last_ended_at = now;
        if self.used > self.window.smallest() || piece.is_overdue {
            self.crowded_until = self.crowded_until.max(now);
        }
        self.used -= if piece.is_overdue { 0 } else { piece.cost() };
        self.meter.end(now, piece.bytes);
        if !piece.is_transfer() {
            return;
        }
        self.note_latency(now, piece.admitted_at);
        let shows_rate =
            self.window.shows_rate(now - piece.admitted_at, self.used + piece.cost(), !self.waiting.is_empty());
        // By its cost, so that the window also suits many small pieces, which the device's operations a second limit.
        self.window.note_transfer(now, self.busy_since(piece.admitted_at), piece.cost(), shows_rate);
    }

    /// Ends an admitted request that has transferred nothing, and so shows nothing about the device.
    pub fn end_unused(&mut self, now: Duration, id: PieceId) {
        if let Some(piece) = self.in_flight.get_mut(&id) {
            piece.is_used = false;
        }
        self.end(now, id);
    }

    /// Records a sync of a journal that `began` at that time. Its frame had `bulk_bytes` of heavy topics.
    pub fn note_frame(&mut self, now: Duration, began: Duration, bulk_bytes: u64) {
        let window = self.window.bytes(now);
        // A frame exceeds its budget by up to one tail, which must not keep it from ending a probe.
        if bulk_bytes.min(window) > self.window.smallest() {
            // The next frame is probably as large, and it is not known until it ends.
            self.crowded_until = now + 2 * self.window.allowed_delay();
        }
        self.note_latency(now, began);
        if bulk_bytes > 0 {
            let shows_rate =
                self.window.shows_rate(now - began, bulk_bytes, bulk_bytes >= window / 2 || !self.waiting.is_empty());
            self.window.note_transfer(now, self.busy_since(began), bulk_bytes, shows_rate);
        }
    }

    fn note_latency(&mut self, now: Duration, began: Duration) {
        if self.used <= self.window.smallest() && began >= self.crowded_until {
            self.window.note_latency(now - began);
        }
    }

    /// Since when the device has been busy without a gap, if an operation that ends now `began` at that time.
    fn busy_since(&self, began: Duration) -> Duration {
        let others = self.in_flight.values().filter(|piece| piece.is_transfer() && !piece.is_overdue);
        others.map(|piece| piece.admitted_at).fold(began, Duration::min)
    }
}

#[cfg(test)]
mod tests;
