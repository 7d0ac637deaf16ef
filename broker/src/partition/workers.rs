//! Keeps the runtime serving when an append hangs on one of its workers.
//!
//! An append to the page cache takes microseconds, so it runs on the worker that read the request. Nothing shows in advance
//! that a write will hang. Therefore one worker always stays out of appends, and a watchdog wakes it: the hung worker may
//! have been the one that polls the sockets, and tokio leaves the others asleep until a task arrives.

use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::Thread;
use std::time::Duration;

use tokio::runtime::{Handle, RuntimeFlavor};

use super::wakeups::Wakeups;
use crate::spawn::{self, OnFailure, Supervisor};

/// The watchdog's interval while records are appended: the longest time for which a hung write can stop all sockets.
const WATCHDOG_INTERVAL: Duration = Duration::from_millis(50);

/// The watchdog is parked until the next append.
const PARKED: u8 = 0;
/// No append has begun since the watchdog's last check.
const QUIET: u8 = 1;
/// An append has begun since the watchdog's last check.
const ACTIVE: u8 = 2;

/// The limit on appending workers is split into shares (`Stripe`) of this size, each with its own counter, so that the appends of
/// many cores do not contend on one counter.
const STRIPE_LIMIT: usize = 8;

static NEXT_THREAD: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static THREAD: usize = NEXT_THREAD.fetch_add(1, Ordering::Relaxed);
}

/// One share of the limit on concurrently appending workers, with its counter in its own cache line.
#[repr(align(128))]
pub(super) struct Stripe {
    limit: usize,
    appending: AtomicUsize,
}

impl Stripe {
    fn enter(&self) -> bool {
        // SeqCst: either the watchdog sees this append, or this append sees that the watchdog is about to park.
        let has_entered = self.appending.fetch_add(1, Ordering::SeqCst) < self.limit;
        if !has_entered {
            self.leave();
        }
        has_entered
    }

    pub(super) fn leave(&self) {
        self.appending.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Counts the workers of a runtime that are in an append. All log directories share it.
pub(crate) struct Workers {
    /// The most workers that may be in an append at once.
    limit: usize,
    stripes: Box<[Stripe]>,
    activity: AtomicU8,
    watchdog: OnceLock<Thread>,
}

impl Workers {
    /// Creates the counters for the current runtime, and starts their watchdog. Outside a runtime, this is
    /// [`Workers::unlimited`].
    pub(crate) fn start(supervisor: &Arc<Supervisor>) -> std::io::Result<Arc<Workers>> {
        let Ok(runtime) = Handle::try_current() else { return Ok(Workers::unlimited()) };
        let workers = Workers::with_limit(runtime.metrics().num_workers() - 1);
        let watched = Arc::downgrade(&workers);
        let run = supervisor.supervise_thread("watchdog", OnFailure::StayStopped, move || watch(&watched, &runtime));
        let watchdog = std::thread::Builder::new().name("watchdog".into()).spawn(run)?;
        workers.watchdog.get_or_init(|| watchdog.thread().clone());
        Ok(workers)
    }

    /// An instance without a limit or a watchdog, for callers that append on their own threads.
    pub(crate) fn unlimited() -> Arc<Workers> {
        Workers::with_limit(usize::MAX)
    }

    pub(super) fn with_limit(limit: usize) -> Arc<Workers> {
        let count = if limit == usize::MAX { 1 } else { limit.div_ceil(STRIPE_LIMIT).max(1) };
        let stripe =
            |at| Stripe { limit: limit / count + usize::from(at < limit % count), appending: AtomicUsize::new(0) };
        let (stripes, activity) = ((0..count).map(stripe).collect(), AtomicU8::new(PARKED));
        Arc::new(Workers { limit, stripes, activity, watchdog: OnceLock::new() })
    }

    /// The most workers that may append to one directory: about half, so that a hung disk leaves workers for the other directories.
    pub(super) fn limit_per_directory(&self) -> usize {
        self.limit.div_ceil(2).max(3)
    }

    /// Counts the calling worker as appending; it must call [`Stripe::leave`] afterwards. `None` if too many workers are
    /// appending.
    pub(super) fn enter(&self) -> Option<&Stripe> {
        let (before, from_own) = self.stripes.split_at(THREAD.with(|thread| *thread) % self.stripes.len());
        let stripe = from_own.iter().chain(before).find(|stripe| stripe.enter())?;
        if self.activity.load(Ordering::SeqCst) != ACTIVE && self.activity.swap(ACTIVE, Ordering::SeqCst) == PARKED {
            self.unpark_watchdog();
        }
        Some(stripe)
    }

    fn unpark_watchdog(&self) {
        if let Some(watchdog) = self.watchdog.get() {
            watchdog.unpark();
        }
    }

    /// One check of the watchdog. Returns whether it can park until the next append.
    fn check(&self, runtime: &Handle) -> bool {
        let activity = self.activity.load(Ordering::SeqCst);
        if self.stripes.iter().any(|stripe| stripe.appending.load(Ordering::SeqCst) > 0) {
            // The worker that wakes for this task also takes the hung worker's run queue, and then polls the sockets.
            drop(runtime.spawn(spawn::boxed(async {})));
            return false;
        }
        let next = if activity == ACTIVE { QUIET } else { PARKED };
        self.activity.compare_exchange(activity, next, Ordering::SeqCst, Ordering::SeqCst).is_ok() && next == PARKED
    }
}

impl Drop for Workers {
    fn drop(&mut self) {
        self.unpark_watchdog();
    }
}

fn watch(workers: &Weak<Workers>, runtime: &Handle) {
    while let Some(is_idle) = workers.upgrade().map(|workers| workers.check(runtime)) {
        if is_idle {
            std::thread::park();
        }
        std::thread::sleep(WATCHDOG_INTERVAL);
    }
}

/// Runs `work` on this thread, after another thread has taken over the worker's tasks. Each call occupies a thread of the
/// blocking pool, so the number of concurrent callers must be bounded.
pub(crate) fn off_worker<T>(work: impl FnOnce() -> T) -> T {
    Wakeups::deliver();
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => spawn::in_place(work),
        _ => work(),
    }
}
