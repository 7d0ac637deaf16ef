//! When bulk IO may use a device, so that the small syncs of commits find a short queue there. Pure; `broker/src/partition/bulk_io.rs`
//! drives it, and storage requests its permits (`jackdaw_storage::Pacer`).
//!
//! All bulk IO is divided into *pieces*. The pieces in flight on a device fit its [`Window`], and the others wait in a [`FairQueue`].
//! A piece is at most half of the window, so that one reaches the device while another completes.
//!
//! The journal's frames, the quorum's log, truncations, the last step of a move, `flush.messages`, startup and shutdown need no permit.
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
use window::Window;

/// A piece no longer counts once it has been in flight for this long while no other has ended.
pub const OVERDUE: Duration = Duration::from_millis(100);
/// A smaller operation takes as long as transferring this many bytes: 125 MB/s at 3,000 operations a second is 42 kB.
const LEAST_COST: u64 = 32 << 10;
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
}

impl Piece {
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
    window: Window,
    meter: Meter,
    waiting: FairQueue<PieceId, Request<T>>,
    in_flight: BTreeMap<PieceId, Piece>,
    /// The cost of the pieces in flight that are not overdue.
    used: u64,
    last_ended_at: Duration,
    requests: u64,
}

impl<T> Default for Scheduler<T> {
    fn default() -> Scheduler<T> {
        Scheduler {
            window: Window::default(),
            meter: Meter::default(),
            waiting: FairQueue::default(),
            in_flight: BTreeMap::new(),
            used: 0,
            last_ended_at: Duration::ZERO,
            requests: 0,
        }
    }
}

impl<T> Scheduler<T> {
    /// The bytes that may be in flight.
    pub fn window(&self, now: Duration) -> u64 {
        self.window.bytes(now)
    }

    /// The bytes that writers may be ahead of the device, but no more than `most`.
    pub fn burst_bytes(&self, most: u64) -> u64 {
        self.window.transferred_in(BURST).map_or(most, |bytes| bytes.max(LEAST_BURST_BYTES).min(most))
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
        let window = self.window.bytes(now);
        loop {
            let (free, size) = (window.saturating_sub(self.used), |request: &Request<T>| request.bytes.min(window / 2));
            let cost = |request: &Request<T>| Some(size(request).max(LEAST_COST)).filter(|cost| *cost <= free);
            let Some((id, request)) = self.waiting.pop_if(cost) else { break };
            let piece = Piece { bytes: size(&request), admitted_at: now, is_overdue: false };
            if piece.bytes < request.bytes {
                self.window.note_demand();
            }
            self.meter.begin(now, piece.bytes);
            self.used += piece.cost();
            self.in_flight.insert(id, piece);
            wake(request.waiter);
        }
        if !self.waiting.is_empty() {
            self.window.note_demand();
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
        self.window.note_transfer(now, piece.bytes);
        self.used -= if piece.is_overdue { 0 } else { piece.cost() };
        if let Some(time) = self.meter.end(now, piece.bytes) {
            self.window.note_time_per_mib(time);
        }
    }

    /// Must follow each journal sync, whose frame had `bulk_bytes` of heavy topics.
    pub fn note_journaled(&mut self, now: Duration, bulk_bytes: u64) {
        self.window.note_transfer(now, bulk_bytes);
    }

    /// Must precede a journal sync with small commits. Returns the bulk bytes in flight, for [`Scheduler::end_small_sync`].
    pub fn begin_small_sync(&self) -> u64 {
        self.used
    }

    /// Steers the window by a journal sync with small commits, which began with `ahead` bulk bytes in flight. Its frame had `bulk_bytes`
    /// of heavy topics, which may have wanted more.
    pub fn end_small_sync(
        &mut self,
        now: Duration,
        duration: Duration,
        ahead: u64,
        (bulk_bytes, has_more): (u64, bool),
    ) {
        if has_more {
            self.window.note_demand();
        }
        let in_frame = bulk_bytes.min(self.window.bytes(now));
        self.window.note_sync(now, duration, ahead.max(self.used).max(in_frame));
    }
}

#[cfg(test)]
mod tests;
