//! Decides where the blocking work of one log directory runs, and bounds the threads that it occupies.
//!
//! While the directory is fast, appends run on the request workers. All other work awaits a permit of the directory and then
//! runs off the workers. So the requests that wait for a slow disk hold no thread.
//!
//! # Where work runs
//!
//! - An append to a fast directory: on the request worker. Threads for each directory: about half of the workers.
//! - An append when an earlier one took 20 ms, when the log's lock has been held that long, or when `flush.messages` requires a
//!   sync: awaits a permit on its own task; its connection handles no request meanwhile (`api/produce/deferred.rs`). Threads for
//!   each directory: 32, of which one log uses only one, except with `flush.messages`.
//! - Lookups by time, DeleteRecords, segment maintenance: await a permit. Threads for each directory: 8.
//! - Transaction markers, DescribeLogDirs, and requests to a coordinator whose append is slow: block a thread off the workers.
//!   Threads for each directory: 32. When all are in use, further requests get a retriable error.
//!
//! # Invariants
//!
//! - A queued batch whose request times out while it is in the queue gets REQUEST_TIMED_OUT and is not appended. The exception is
//!   acks=0.
//! - One worker always stays out of appends, and a watchdog wakes it if a write hangs (`partition/workers.rs`). The
//!   hung write keeps its own worker, and with it the last task that its connection woke, which tokio lets no other
//!   worker take.
//! - A directory whose operation hangs is offline until the disk responds. Its replicas leave their ISRs long before that
//!   (`control_plane/health.rs`).
//! - Roles change without a wait for the disk (`partition/role_change.rs`). An append that completes after its leader
//!   stepped down is rejected.
//! - The appends that a metadata change causes in coordinators run on a thread for each directory (`coordinator/shards/background.rs`).
//!   The metadata publisher waits at most 0.5 s for that thread, and after a timeout does not wait again until the thread has caught up.
//! - Heartbeats and the controller's liveness checks have their own runtime (`cluster/dedicated_runtime.rs`), and
//!   heartbeats their own connection.
//! - Log directories are opened, recovered and closed in parallel (`topics/log_dirs.rs`). Client ports are bound first,
//!   and listen once the broker has registered.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::limits;
use tokio::sync::Semaphore;

use super::workers::{Stripe, Workers, off_worker};

const SLOW_APPEND_NS: u64 = limits::SLOW_APPEND.as_nanos() as u64;

/// The blocking work of one log directory.
///
/// Its async methods must run on a task that is always polled, not in a response future. A connection stops polling its response
/// futures while its client does not read, so such a future would keep a permit that was assigned to it.
pub(crate) struct DiskQueue {
    clock: Arc<Clock>,
    workers: Arc<Workers>,
    /// The most appends to this directory that may run on workers at once. A race can exceed this limit, but never the
    /// runtime-wide limit in `workers`.
    inline_limit: usize,
    /// The appends that are running on workers.
    inline: AtomicUsize,
    /// When the latest append on a worker began, in nanoseconds of the monotonic clock.
    inline_began_ns: AtomicU64,
    /// The number of appends that are running off the workers, and when they last made progress: when one ended, or the first began.
    blocking: AtomicUsize,
    blocking_progress_ns: AtomicU64,
    /// How many appends must still finish quickly before appends return to the workers; 0 while the directory is fast. It is a
    /// count and not a time, so that a hung disk, which finishes no append, remains marked as slow.
    slow_appends: AtomicU32,
    appends: Semaphore,
    /// Separate from `appends`, so that long lookups cannot delay producers.
    jobs: Semaphore,
    waiters: Semaphore,
}

/// An append in progress. Dropping it records how long it took.
pub(super) struct Appending<'a> {
    queue: &'a DiskQueue,
    began_ns: u64,
    /// The worker counter that includes this append, if it runs on a request worker.
    inline: Option<&'a Stripe>,
}

impl DiskQueue {
    pub(super) fn new(clock: Arc<Clock>, workers: Arc<Workers>) -> DiskQueue {
        DiskQueue {
            clock,
            inline_limit: workers.limit_per_directory(),
            workers,
            inline: AtomicUsize::new(0),
            inline_began_ns: AtomicU64::new(0),
            blocking: AtomicUsize::new(0),
            blocking_progress_ns: AtomicU64::new(0),
            slow_appends: AtomicU32::new(0),
            appends: Semaphore::new(limits::QUEUED_APPEND_THREADS),
            jobs: Semaphore::new(limits::DISK_JOB_THREADS),
            waiters: Semaphore::new(limits::DISK_WAITER_THREADS),
        }
    }

    pub(super) fn clock(&self) -> &Clock {
        &self.clock
    }

    fn now_ns(&self) -> u64 {
        self.clock.monotonic().as_nanos() as u64
    }

    pub(super) fn is_slow(&self) -> bool {
        self.slow_appends.load(Ordering::Relaxed) > 0
    }

    pub(super) fn mark_slow(&self) {
        self.slow_appends.store(limits::SLOW_DIRECTORY_APPENDS, Ordering::Relaxed);
    }

    /// Begins an append on the calling worker. Returns `None` if earlier ones seem to hang, or if too many workers are appending.
    pub(super) fn begin_inline(&self) -> Option<Appending<'_>> {
        let began_ns = self.now_ns();
        // The time is stored before the count rises, so an append that has only just begun is never taken for a hung one.
        if self.inline.load(Ordering::Acquire) > 0
            && began_ns.saturating_sub(self.inline_began_ns.load(Ordering::Relaxed)) > SLOW_APPEND_NS
        {
            self.mark_slow();
            return None;
        }
        if self.inline.load(Ordering::Relaxed) >= self.inline_limit {
            return None;
        }
        let stripe = self.workers.enter()?;
        self.inline_began_ns.store(began_ns, Ordering::Relaxed);
        self.inline.fetch_add(1, Ordering::Release);
        Some(Appending { queue: self, began_ns, inline: Some(stripe) })
    }

    /// Begins an append on a thread that may block.
    pub(super) fn begin_blocking(&self) -> Appending<'_> {
        let began_ns = self.now_ns();
        if self.blocking.load(Ordering::Relaxed) == 0 {
            self.blocking_progress_ns.store(began_ns, Ordering::Relaxed);
        }
        self.blocking.fetch_add(1, Ordering::Release);
        Appending { queue: self, began_ns, inline: None }
    }

    /// For how long the running appends have made no progress.
    pub(crate) fn blocked_appends(&self) -> Duration {
        let now_ns = self.now_ns();
        let age = |count: &AtomicUsize, since_ns: &AtomicU64| match count.load(Ordering::Acquire) {
            0 => 0,
            _ => now_ns.saturating_sub(since_ns.load(Ordering::Relaxed)),
        };
        Duration::from_nanos(
            age(&self.inline, &self.inline_began_ns).max(age(&self.blocking, &self.blocking_progress_ns)),
        )
    }

    /// Runs an append off the workers, once the directory has a thread for it.
    pub(super) async fn append<T>(&self, append: impl FnOnce() -> T) -> T {
        let _permit = self.appends.acquire().await;
        off_worker(append)
    }

    /// Runs other work that waits for the disk, such as a lookup, once the directory has a thread for it.
    pub(crate) async fn run<T>(&self, job: impl FnOnce() -> T) -> T {
        let _permit = self.jobs.acquire().await;
        off_worker(job)
    }

    /// Runs `wait` off the workers at once, for a caller that cannot await. Returns `None` without running it if too many
    /// callers are waiting already; the request must then be rejected with a retriable error.
    pub(crate) fn try_wait<T>(&self, wait: impl FnOnce() -> T) -> Option<T> {
        let _permit = self.waiters.try_acquire().ok()?;
        Some(off_worker(wait))
    }
}

impl Drop for Appending<'_> {
    fn drop(&mut self) {
        let (queue, now_ns) = (self.queue, self.queue.now_ns());
        if now_ns.saturating_sub(self.began_ns) > SLOW_APPEND_NS {
            queue.mark_slow();
        } else if self.inline.is_none() {
            let _ = queue.slow_appends.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        }
        if let Some(stripe) = self.inline {
            queue.inline.fetch_sub(1, Ordering::Relaxed);
            stripe.leave();
        } else {
            queue.blocking_progress_ns.store(now_ns, Ordering::Relaxed);
            queue.blocking.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests;
