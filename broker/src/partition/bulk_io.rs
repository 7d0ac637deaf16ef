//! Drives the [scheduler](jackdaw_broker_core::bulk_io) of each device for the threads that do bulk IO, and measures each log
//! directory's part in it.

use std::cell::{Cell, OnceCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use jackdaw_broker_core::bulk_io::{Class, Meter, OVERDUE, Piece, PieceId, Scheduler};
use jackdaw_broker_core::clock::Clock;
use jackdaw_storage::{Pacer, Permit, Work};
use parking_lot::{Condvar, Mutex, MutexGuard};
use tokio::sync::Notify;

type Waiters = Scheduler<Arc<Condvar>>;

/// The bulk IO of the log directories on one device.
pub(crate) struct Device {
    clock: Arc<Clock>,
    scheduler: Mutex<Waiters>,
    /// The most unflushed bytes of each directory that the node's memory allows.
    most_burst_bytes: u64,
    /// Copies of the scheduler's values, which appends read.
    window: AtomicU64,
    unit: AtomicU64,
    burst_bytes: AtomicU64,
}

impl Device {
    pub(crate) fn new(clock: Arc<Clock>, most_burst_bytes: u64, is_paced: bool) -> Arc<Device> {
        let scheduler = Mutex::new(Scheduler::new(is_paced));
        let (window, unit, burst_bytes) = Default::default();
        let device = Device { clock, scheduler, most_burst_bytes, window, unit, burst_bytes };
        device.admit(&mut device.scheduler.lock());
        Arc::new(device)
    }

    /// Must follow each change of the scheduler.
    fn admit(&self, scheduler: &mut Waiters) {
        let now = self.clock.monotonic();
        scheduler.admit(now, |waiter| _ = waiter.notify_one());
        self.window.store(scheduler.window(now), Ordering::Relaxed);
        self.unit.store(scheduler.unit(now), Ordering::Relaxed);
        self.burst_bytes.store(scheduler.burst_bytes(self.most_burst_bytes), Ordering::Relaxed);
    }
}

/// The totals of one class of a directory's bulk IO.
#[derive(Clone, Copy, Default)]
pub(crate) struct Totals {
    pub(crate) bytes: u64,
    /// How long its pieces have waited for their permits.
    pub(crate) waited: Duration,
}

#[derive(Default)]
struct Measured {
    totals: [Totals; Class::ALL.len()],
    meter: Meter,
    /// The shortest time for one MiB since the last sample.
    fastest_mib: Option<Duration>,
    /// When background work, such as a log move, last did a step, and the name of that work.
    last_work: Option<(Duration, &'static str)>,
}

/// The bulk IO of one log directory.
pub(crate) struct BulkIo {
    device: Arc<Device>,
    measured: Arc<Mutex<Measured>>,
    /// Notified when writers that are held back may be able to continue.
    pub(super) resumed: Notify,
}

/// A sync of the journal, which shows the device's latency or its bandwidth.
pub(super) struct JournalSync<'a> {
    device: &'a Device,
    began: Duration,
}

impl BulkIo {
    pub(super) fn new(device: Arc<Device>) -> BulkIo {
        BulkIo { device, measured: Arc::default(), resumed: Notify::new() }
    }

    pub(super) fn begin_journal_sync(&self) -> JournalSync<'_> {
        // The frame's size depends on the window, which has shrunk if the device was idle.
        self.device.admit(&mut self.device.scheduler.lock());
        JournalSync { device: &self.device, began: self.device.clock.monotonic() }
    }

    pub(crate) fn totals(&self, class: Class) -> Totals {
        self.measured.lock().totals[class as usize]
    }

    /// The disk's shortest time for one MiB since the last call, and for how long the pieces in flight have made no progress.
    pub(super) fn sample(&self) -> (Option<Duration>, Duration) {
        let mut measured = self.measured.lock();
        (measured.fastest_mib.take(), measured.meter.stalled_for(self.device.clock.monotonic()))
    }

    /// Records a step of background work. `name` is such as "a catch-up".
    pub(crate) fn note_background_work(&self, name: &'static str) {
        self.measured.lock().last_work = Some((self.device.clock.monotonic(), name));
    }

    /// The name of the latest background work, if it has run at or after `since`.
    pub(crate) fn background_work_since(&self, since: Duration) -> Option<&'static str> {
        self.measured.lock().last_work.filter(|(at, _)| *at >= since).map(|(_, name)| name)
    }
}

impl JournalSync<'_> {
    /// Ends a sync that had `bulk_bytes` of heavy topics.
    pub(super) fn end(self, bulk_bytes: u64) {
        let mut scheduler = self.device.scheduler.lock();
        scheduler.note_frame(self.device.clock.monotonic(), self.began, bulk_bytes);
        self.device.admit(&mut scheduler);
    }
}

impl Pacer for BulkIo {
    fn request(&self, work: Work, topic: &str, bytes: u64) -> Box<dyn Permit> {
        match work {
            Work::Move => self.note_background_work("a move between log directories"),
            Work::Compaction => self.note_background_work("compaction"),
            _ => {}
        }
        let (device, measured, waiter) = (self.device.clone(), self.measured.clone(), Arc::new(Condvar::new()));
        let mut scheduler = self.device.scheduler.lock();
        let (requested_at, id) = (device.clock.monotonic(), scheduler.request(work, topic, bytes, waiter.clone()));
        device.admit(&mut scheduler);
        Box::new(Request {
            device,
            measured,
            waiter,
            work,
            id,
            requested_at,
            piece: OnceCell::new(),
            is_used: Cell::new(true),
        })
    }

    fn window(&self) -> u64 {
        self.device.window.load(Ordering::Relaxed)
    }

    fn unit(&self) -> u64 {
        self.device.unit.load(Ordering::Relaxed)
    }

    fn burst_bytes(&self) -> u64 {
        self.device.burst_bytes.load(Ordering::Relaxed)
    }

    fn resume_writers(&self) {
        self.resumed.notify_waiters();
    }
}

struct Request {
    device: Arc<Device>,
    measured: Arc<Mutex<Measured>>,
    waiter: Arc<Condvar>,
    work: Work,
    id: PieceId,
    requested_at: Duration,
    /// Set once the caller has waited for it.
    piece: OnceCell<Piece>,
    is_used: Cell<bool>,
}

impl Request {
    fn await_piece(&self, mut scheduler: MutexGuard<'_, Waiters>) -> Piece {
        loop {
            if let Some(piece) = scheduler.admitted(self.id) {
                return piece;
            }
            if self.waiter.wait_for(&mut scheduler, OVERDUE).timed_out() {
                self.device.admit(&mut scheduler);
            }
        }
    }
}

impl Permit for Request {
    fn is_admitted(&self) -> bool {
        self.device.scheduler.lock().admitted(self.id).is_some()
    }

    fn wait(&self) -> u64 {
        let begin = || {
            let (piece, mut measured) = (self.await_piece(self.device.scheduler.lock()), self.measured.lock());
            let totals = &mut measured.totals[Class::of(self.work) as usize];
            totals.bytes += piece.bytes;
            totals.waited += piece.admitted_at - self.requested_at;
            // Removing a large file takes long without any delay of the disk.
            if self.work != Work::Deletion {
                measured.meter.begin(self.device.clock.monotonic(), piece.bytes);
            }
            piece
        };
        self.piece.get_or_init(begin).bytes
    }

    fn mark_unused(&self) {
        self.is_used.set(false);
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        let (mut scheduler, now) = (self.device.scheduler.lock(), self.device.clock.monotonic());
        if self.is_used.get() {
            scheduler.end(now, self.id);
        } else {
            scheduler.end_unused(now, self.id);
        }
        self.device.admit(&mut scheduler);
        drop(scheduler);
        if let Some(piece) = self.piece.get().filter(|_| self.work != Work::Deletion) {
            let mut measured = self.measured.lock();
            let time = measured.meter.end(now, piece.bytes);
            measured.fastest_mib = measured.fastest_mib.into_iter().chain(time).min();
        }
    }
}
