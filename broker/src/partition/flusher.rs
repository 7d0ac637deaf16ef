//! Group commit: the sync threads, which are the only link between async tasks and the disk's syncs.
//!
//! Each log directory has a few threads. One thread at a time writes the new records of all waiting logs to the directory's journal, and
//! makes them durable with one sync. The other threads *flush* the logs that could not be synced that way: they sync those logs' own
//! files. The next sync of a log starts as soon as the last one has ended, and covers everything that was appended meanwhile. After a
//! large tail, it starts once the last one has sent all its bytes to the disk, which would otherwise idle while the file system commits them.
//! The only timer is that of `flush.ms`. `flush_scheduler` selects each thread's job.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::Wake;
use std::thread::{JoinHandle, Thread};
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::latency::Histogram;
use jackdaw_storage::{HEAVY_BYTES, Journaled, Log, LogDir, Pacer as _, StorageError, WrittenGroup};
use parking_lot::{Mutex, MutexGuard};

use super::bulk_io::BulkIo;
use super::directory::health::DirHealth;
use super::flush_scheduler::{FlushScheduler, SyncJob, Unflushed};
use super::location::LogLocation;
use super::{NotDurable, Partition, Wakeups, wakeups};
use crate::spawn::{OnFailure, Supervisor};

/// The state of one log in its directory's sync queue.
#[derive(Default)]
pub(super) struct SyncState {
    /// A sync was requested and has not begun yet.
    asked: AtomicBool,
    /// A job has the log, so no other one may take it. Changed under the lock of the queue.
    running: AtomicBool,
    /// A delayed sync is scheduled, as for `flush.ms`.
    later: AtomicBool,
    /// A sync has needed more than one turn in the device's window since [`Partition::take_was_paced`].
    was_paced: AtomicBool,
}

impl Partition {
    /// Whether the window of bulk IO has delayed a sync of this partition since the last call.
    pub(crate) fn take_was_paced(&self) -> bool {
        let was_paced = &self.location.load().sync.was_paced;
        was_paced.load(Ordering::Relaxed) && was_paced.swap(false, Ordering::Relaxed)
    }
}

/// A partition to sync, and the location of its log at the time of the request.
type SyncTarget = (Arc<Partition>, Arc<LogLocation>);

/// The result of each sync, with the index of its log.
type SyncResults = Vec<(usize, Result<i64, StorageError>)>;

#[derive(Default)]
struct SyncQueue {
    turns: FlushScheduler<SyncTarget>,
    /// The delayed syncs, as for `flush.ms`. The key is the monotonic time when each is due, and a counter that makes the key
    /// unique.
    later: BTreeMap<(Duration, u64), (Weak<Partition>, Weak<LogLocation>)>,
    counter: u64,
    threads: Vec<JoinHandle<()>>,
    /// The parked threads. The last one is woken first, because its caches are warm.
    idle: Vec<Thread>,
    /// The threads that were woken and have not run yet.
    waking: usize,
    stopping: bool,
}

impl SyncQueue {
    /// Lets other jobs take these logs, and queues those whose sync was requested during their last job.
    fn release(&mut self, logs: &[SyncTarget]) {
        for (partition, location) in logs {
            location.sync.running.store(false, Ordering::Relaxed);
            if location.sync.asked.load(Ordering::Acquire) {
                self.turns.ask((partition.clone(), location.clone()));
            }
        }
    }
}

/// The sync threads of one log directory.
pub(crate) struct Flusher {
    dir: Arc<LogDir>,
    clock: Arc<Clock>,
    health: Arc<DirHealth>,
    bulk_io: Arc<BulkIo>,
    asked: Mutex<SyncQueue>,
    signal: Arc<Signal>,
    supervisor: Arc<Supervisor>,
    /// How long it took to make logs durable through the journal.
    pub(crate) journal_syncs: Histogram,
    /// How long it took to flush logs.
    pub(crate) log_syncs: Histogram,
}

/// Wakes or starts a sync thread for the logs that wait.
struct Signal(Weak<Flusher>);

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        if let Some(flusher) = self.0.upgrade() {
            flusher.call_thread(flusher.asked.lock());
        }
    }
}

impl Flusher {
    /// Starts the first sync thread. More are started when a job finds no idle thread.
    pub(super) fn start(
        dir: Arc<LogDir>,
        clock: Arc<Clock>,
        (health, bulk_io): (Arc<DirHealth>, Arc<BulkIo>),
        supervisor: Arc<Supervisor>,
    ) -> std::io::Result<Arc<Flusher>> {
        let flusher = Arc::new_cyclic(|flusher| Flusher {
            signal: Arc::new(Signal(flusher.clone())),
            dir,
            clock,
            supervisor,
            health,
            bulk_io,
            asked: Mutex::default(),
            journal_syncs: Histogram::default(),
            log_syncs: Histogram::default(),
        });
        let first = flusher.start_thread()?;
        flusher.asked.lock().threads.push(first);
        Ok(flusher)
    }

    fn start_thread(self: &Arc<Self>) -> std::io::Result<JoinHandle<()>> {
        let flusher = self.clone();
        // Shut down after a panic: the flush may have lost unsynced records, and the next flush would acknowledge them.
        let run = self.supervisor.supervise_thread("flusher", OnFailure::ShutDown, move || flusher.run());
        std::thread::Builder::new().name("flusher".into()).spawn(run)
    }

    /// Requests a sync of the partition's log, which is in this directory. The partition's waits are completed after the sync.
    pub(super) fn ask(self: &Arc<Self>, partition: &Arc<Partition>, location: &Arc<LogLocation>) {
        if location.sync.asked.swap(true, Ordering::AcqRel) {
            return;
        }
        let mut asked = self.asked.lock();
        if asked.stopping {
            drop(asked);
            partition.synced(Err(NotDurable::Stopping));
            return;
        }
        if location.sync.running.load(Ordering::Relaxed) {
            return; // the thread that is syncing this log queues it again when it is done
        }
        asked.turns.ask((partition.clone(), location.clone()));
        drop(asked);
        wakeups::wake(&self.signal);
    }

    /// [`Flusher::ask`] for several logs at once, so that one sync of the journal covers them all.
    fn ask_all(self: &Arc<Self>, logs: Vec<SyncTarget>) {
        let mut asked = self.asked.lock();
        if asked.stopping {
            drop(asked);
            return logs.iter().for_each(|(partition, _)| partition.synced(Err(NotDurable::Stopping)));
        }
        for (partition, location) in logs {
            if !location.sync.asked.swap(true, Ordering::AcqRel) && !location.sync.running.load(Ordering::Relaxed) {
                asked.turns.ask((partition, location));
            }
        }
        self.call_thread(asked);
    }

    /// Wakes or starts a sync thread if a job is ready. That thread wakes the next one after it has taken its job.
    fn call_thread(self: &Arc<Self>, mut asked: MutexGuard<'_, SyncQueue>) {
        let ready = asked.turns.ready();
        if ready == 0 || asked.waking > 0 {
            return;
        }
        if !asked.idle.is_empty() {
            wake_one(asked);
        } else if !asked.stopping && asked.threads.len() < asked.turns.under_way() + ready {
            if crate::spawn::is_background() {
                return; // a new thread would inherit the caller's low priority, so leave the job to a running one
            }
            match self.start_thread() {
                Ok(thread) => asked.threads.push(thread),
                Err(error) => {
                    tracing::warn!(%error, "cannot start another fsync thread; continuing with the existing threads")
                }
            }
        }
    }

    /// Schedules a sync after the delay `within`, unless the log already has a delayed sync.
    pub(super) fn ask_within(&self, partition: &Arc<Partition>, location: &Arc<LogLocation>, within: Duration) {
        if location.sync.later.load(Ordering::Relaxed) || location.sync.later.swap(true, Ordering::AcqRel) {
            return;
        }
        let due = self.clock.monotonic().saturating_add(within);
        let mut asked = self.asked.lock();
        asked.counter += 1;
        let key = (due, asked.counter);
        asked.later.insert(key, (Arc::downgrade(partition), Arc::downgrade(location)));
        if asked.later.first_key_value().is_some_and(|(first, _)| *first == key) {
            wake_one(asked);
        }
    }

    /// Queues the delayed syncs that are due, and returns the time until the next one.
    fn queue_due(&self, asked: &mut SyncQueue) -> Option<Duration> {
        loop {
            let next = asked.later.first_entry()?;
            let left = next.key().0.saturating_sub(self.clock.monotonic());
            if !left.is_zero() {
                return Some(left);
            }
            let (partition, location) = next.remove();
            // Skip a log that was deleted, or that was moved and is synced in its new directory.
            let (Some(partition), Some(location)) = (partition.upgrade(), location.upgrade()) else { continue };
            // Clear the flag before the sync, so that later appends schedule another one.
            location.sync.later.store(false, Ordering::Release);
            if !location.sync.asked.swap(true, Ordering::AcqRel) && !location.sync.running.load(Ordering::Relaxed) {
                asked.turns.ask((partition, location));
            }
        }
    }

    /// Completes the syncs that were requested so far, then stops and joins the threads.
    pub(super) fn stop(&self) {
        let threads = {
            let mut asked = self.asked.lock();
            asked.stopping = true;
            std::mem::take(&mut asked.threads)
        };
        threads.iter().for_each(|thread| thread.thread().unpark());
        for thread in threads {
            // Ignore a panic of the thread: the supervisor has already reported it.
            let _ = thread.join();
        }
    }

    fn run(self: &Arc<Self>) {
        while let Some((turn, wanted)) = self.next() {
            let mut job = RunningJob { flusher: self, turn, wanted, postponed: Vec::new(), left: Vec::new() };
            match job.turn {
                SyncJob::Journal => self.journal(&mut job),
                SyncJob::Bulk(_) if have_large_tails(&job.wanted) => {
                    let wanted = job.wanted.clone();
                    let release = || {
                        let mut asked = self.asked.lock();
                        job.wanted.clear();
                        asked.release(&wanted);
                        self.call_thread(asked);
                    };
                    self.flush(&wanted, release, LogDir::flush_written_concurrently);
                }
                SyncJob::Flush | SyncJob::Bulk(_) => self.flush(&job.wanted, || (), LogDir::flush_written),
            }
        }
    }

    /// Syncs the job's logs through the journal, except those that must wait or need a flush instead.
    fn journal(&self, job: &mut RunningJob<'_>) {
        let (logs, frames, sync) = (begin(&job.wanted), self.dir.journal_frames(), self.bulk_io.begin_journal_sync());
        let has_synced = || self.dir.journal_frames() != frames;
        let (Journaled { done, mut left, postponed, bulk_bytes }, duration) =
            self.measure(self.delays_commits(&job.wanted), || self.dir.journal(&logs), has_synced);
        if has_synced() {
            sync.end(bulk_bytes);
        }
        if !done.is_empty() {
            self.journal_syncs.record(duration);
        }
        report(&job.wanted, done);
        if left.is_empty() && postponed.is_empty() {
            return;
        }
        left.sort_unstable();
        for (at, target) in std::mem::take(&mut job.wanted).into_iter().enumerate() {
            if left.binary_search(&at).is_ok() {
                let (topic, bytes) = (target.0.topic().clone(), logs[at].unwritten_bytes());
                target.1.sync.was_paced.fetch_or(bytes > self.bulk_io.window(), Ordering::Relaxed);
                job.left.push((target, topic, bytes));
            } else if postponed.binary_search(&at).is_ok() {
                target.1.sync.was_paced.store(true, Ordering::Relaxed);
                job.postponed.push(target);
            } else {
                job.wanted.push(target);
            }
        }
    }

    /// `on_started` is called once all bytes of the logs are on their way to the disk.
    fn flush(&self, wanted: &[SyncTarget], on_started: impl FnOnce(), sync: fn(&LogDir, &WrittenGroup) -> SyncResults) {
        let (logs, stopwatch, delays_commits) = (begin(wanted), self.clock.stopwatch(), self.delays_commits(wanted));
        let commit_syncs = delays_commits.then_some(&self.health.commit_syncs);
        commit_syncs.inspect(|syncs| syncs.lock().begin_writeback());
        let written = self.dir.write_back(logs, on_started);
        commit_syncs.inspect(|syncs| syncs.lock().end_writeback());
        let (results, _) = self.measure(delays_commits, || sync(&self.dir, &written), || true);
        self.log_syncs.record(stopwatch.elapsed());
        report(wanted, results);
    }

    /// Whether a replicated commit waits for one of these logs.
    fn delays_commits(&self, wanted: &[SyncTarget]) -> bool {
        wanted.iter().any(|(partition, _)| partition.delays_commits(self.health.is_degraded()))
    }

    /// Runs `sync`, and returns its result and duration. The duration counts as a commit delay if it `delays_commits` and
    /// `has_synced` returns true.
    fn measure<T>(
        &self,
        delays_commits: bool,
        sync: impl FnOnce() -> T,
        has_synced: impl FnOnce() -> bool,
    ) -> (T, Duration) {
        let began = self.clock.monotonic();
        if delays_commits {
            self.health.commit_syncs.lock().begin(began);
        }
        let result = sync();
        let ended = self.clock.monotonic();
        if delays_commits {
            self.health.commit_syncs.lock().end(ended, has_synced().then_some(ended - began));
        }
        (result, ended - began)
    }

    /// Runs a flush of logs in this directory, and records its duration.
    pub(super) fn timed<T>(&self, flush: impl FnOnce() -> T) -> T {
        let stopwatch = self.clock.stopwatch();
        let flushed = flush();
        self.log_syncs.record(stopwatch.elapsed());
        flushed
    }

    /// Waits for the calling thread's next job. `None` if the thread must exit at shutdown; the busy threads finish any remaining
    /// work.
    fn next(self: &Arc<Self>) -> Option<(SyncJob, Vec<SyncTarget>)> {
        let mut asked = self.asked.lock();
        loop {
            let until_due = self.queue_due(&mut asked);
            if let Some((turn, wanted)) = asked.turns.take() {
                wanted.iter().for_each(|(_, location)| location.sync.running.store(true, Ordering::Relaxed));
                self.call_thread(asked);
                return Some((turn, wanted));
            }
            if asked.stopping {
                return None;
            }
            let thread = std::thread::current();
            asked.idle.push(thread.clone());
            MutexGuard::unlocked(&mut asked, || until_due.map_or_else(std::thread::park, std::thread::park_timeout));
            match asked.idle.iter().position(|idle| idle.id() == thread.id()) {
                Some(at) => drop(asked.idle.remove(at)),
                None => asked.waking -= 1,
            }
        }
    }
}

/// Releases the lock, then wakes a parked thread. In the other order, that thread could preempt the caller and block on the lock.
fn wake_one(mut asked: MutexGuard<'_, SyncQueue>) {
    let Some(thread) = asked.idle.pop() else { return };
    asked.waking += 1;
    drop(asked);
    thread.unpark();
}

/// Requests the syncs of these partitions at once, so that one sync of each journal covers them.
pub(super) fn sync_together(partitions: impl IntoIterator<Item = SyncTarget>) {
    let mut by_dir: Vec<Vec<SyncTarget>> = Vec::new();
    for wanted in partitions {
        match by_dir.iter_mut().find(|logs| Arc::ptr_eq(&logs[0].1.handle, &wanted.1.handle)) {
            Some(logs) => logs.push(wanted),
            None => by_dir.push(vec![wanted]),
        }
    }
    for logs in by_dir {
        logs[0].1.handle.flusher.clone().ask_all(logs);
    }
}

/// The job that a sync thread is running. The job ends when this is dropped, also during a panic.
struct RunningJob<'a> {
    flusher: &'a Flusher,
    turn: SyncJob,
    /// The logs that this job syncs.
    wanted: Vec<SyncTarget>,
    /// The logs that the journal could not take, which need a flush.
    left: Vec<Unflushed<SyncTarget>>,
    /// The logs that wait for the journal's next sync. They still count as being synced, so that they are not queued twice.
    postponed: Vec<SyncTarget>,
}

impl Drop for RunningJob<'_> {
    fn drop(&mut self) {
        let mut asked = self.flusher.asked.lock();
        asked.turns.end(&self.turn, std::mem::take(&mut self.postponed), std::mem::take(&mut self.left));
        asked.release(&self.wanted);
    }
}

/// Whether the average log is heavy by itself. More frequent flushes of smaller tails would cost more operations than they save time.
fn have_large_tails(logs: &[SyncTarget]) -> bool {
    logs.iter().map(|(_, location)| location.log.unwritten_bytes()).sum::<u64>() > HEAVY_BYTES * logs.len() as u64
}

/// Returns the logs of a sync that is about to begin, and clears their request flags: later appends must request another sync.
fn begin(wanted: &[SyncTarget]) -> Vec<Arc<Log>> {
    // Use a swap, not a store, so that the sync sees the appends of every request that set the flag.
    wanted.iter().for_each(|(_, location)| _ = location.sync.asked.swap(false, Ordering::AcqRel));
    wanted.iter().map(|(_, location)| location.log.clone()).collect()
}

/// Passes each sync result to its partition. A log that was moved meanwhile is synced again in its new directory.
fn report(wanted: &[SyncTarget], results: SyncResults) {
    let _wakeups = Wakeups::delay();
    for (at, result) in results {
        let (partition, _) = &wanted[at];
        partition.advance_due_stable_offset();
        match result {
            Err(StorageError::Moved { .. }) => partition.ask_for_sync(),
            result => partition.synced(result.map_err(NotDurable::from)),
        }
    }
}

#[cfg(test)]
mod tests;
