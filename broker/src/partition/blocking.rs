//! The operations of a partition that may wait for its disk: each runs on the request worker only if no wait is expected.

use std::sync::Arc;

use jackdaw_broker_core::health::TICK;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{AppendError, Appended, Log, Origin, TxnCheck};

use super::Partition;
use super::location::LogLocation;
use super::traffic::Flow;
use super::workers::off_worker;
use crate::spawn;

/// The batches of one append.
#[derive(Clone, Copy)]
pub(crate) struct Records<'a> {
    pub(crate) batches: &'a [Batch],
    pub(crate) origin: Origin,
    pub(crate) check: TxnCheck,
    /// No batch is acknowledged before [`Partition::durable`] returns.
    pub(crate) awaits_sync: bool,
}

impl<'a> Records<'a> {
    pub(crate) fn new(batches: &'a [Batch], origin: Origin, check: TxnCheck) -> Records<'a> {
        Records { batches, origin, check, awaits_sync: false }
    }
}

/// A callback that admits or rejects the batches of producers that the log does not know: see [`jackdaw_storage::Gate`].
pub(crate) type Gate<'a> = Option<jackdaw_storage::Gate<'a>>;

/// One result for each batch.
type Results = Vec<Result<Appended, AppendError>>;

impl Partition {
    /// Appends on the calling worker, as [`Partition::append`] does. Returns `None`, and appends nothing, if that may have to
    /// wait for the disk.
    pub(crate) fn try_append(
        self: &Arc<Self>,
        records: Records<'_>,
        gate: Gate<'_>,
        now_ms: i64,
        results: &mut Results,
    ) -> Option<i32> {
        let location = self.location.load();
        let queue = location.handle.queue();
        if queue.is_slow()
            || self.will_flush(&location, records)
            || is_held_back(&location, records)
            || location.is_stalled()
        {
            return None;
        }
        let appending = queue.begin_inline()?;
        Some(self.append_at(&location, appending, records, gate, now_ms, results))
    }

    /// Appends on a thread that may block.
    pub(crate) fn append_blocking(
        self: &Arc<Self>,
        records: Records<'_>,
        gate: Gate<'_>,
        now_ms: i64,
        results: &mut Results,
    ) -> i32 {
        let location = self.location.load_full();
        self.append_at(&location, location.handle.queue().begin_blocking(), records, gate, now_ms, results)
    }

    /// Appends batches in order, advances the high watermark if this is the only replica, and wakes waiting fetches. Pushes one
    /// result per batch to `results`. Returns the leader epoch of the append, for [`Partition::durable`].
    ///
    /// It runs on the calling worker, unless it may have to wait for the disk. Then it occupies a thread of the blocking pool, so
    /// the number of concurrent callers must be bounded.
    pub(crate) fn append(
        self: &Arc<Self>,
        records: Records<'_>,
        gate: Gate<'_>,
        now_ms: i64,
        results: &mut Results,
    ) -> i32 {
        self.try_append(records, gate, now_ms, results)
            .unwrap_or_else(|| off_worker(|| self.append_blocking(records, gate, now_ms, results)))
    }

    /// Appends at once if that needs no wait, and otherwise through the queue of the log's directory. Must run on its own task,
    /// not in a response future (see `DiskQueue`).
    pub(crate) async fn append_queued(
        self: &Arc<Self>,
        records: Records<'_>,
        gate: Gate<'_>,
        results: &mut Results,
    ) -> i32 {
        let handle = self.dir_handle();
        let clock = handle.queue().clock();
        if let Some(epoch) = self.try_append(records, gate, clock.now_ms(), results) {
            return epoch;
        }
        self.in_append_queue(records, || self.append_blocking(records, gate, clock.now_ms(), results)).await
    }

    /// Waits in the directory's append queue, then runs `append` off the request workers. Must run on its own task.
    pub(crate) async fn in_append_queue<T>(&self, records: Records<'_>, append: impl FnOnce() -> T) -> T {
        let location = self.location.load_full();
        // Queue one append for each log at a time, so that a hung file occupies only one of the directory's threads. Appends that
        // sync for `flush.messages` skip this lock, so that they can share a sync.
        let _first = if self.will_flush(&location, records) { None } else { Some(location.queued.lock().await) };
        if is_held_back(&location, records) {
            self.await_disk().await;
        }
        location.handle.queue().append(append).await
    }

    /// Waits while the partition's topic is [held back](Log::is_held_back), and this broker leads it.
    pub(crate) async fn await_disk(&self) {
        loop {
            let location = self.location.load_full();
            let resumed = location.handle.bulk_io.resumed.notified();
            if !location.log.is_held_back() || !self.is_leader() {
                return;
            }
            let clock = location.handle.queue().clock();
            let began = clock.monotonic();
            // A change of leader and a failure of the disk send no notification.
            let _ = tokio::time::timeout(TICK, resumed).await;
            self.traffic().add(Flow::HeldBackMicros, (clock.monotonic() - began).as_micros() as u64);
        }
    }

    /// Whether `flush.messages` makes this append wait for a sync.
    fn will_flush(&self, location: &LogLocation, records: Records<'_>) -> bool {
        if !self.settings.flushes() || records.origin != Origin::Client {
            return false;
        }
        let added: i64 = records.batches.iter().map(|batch| i64::from(batch.header().record_count())).sum();
        let unsynced = location.log.log_end_offset() - location.log.durable_offset();
        unsynced + added >= self.with_config(|config| config.flush_messages)
    }

    /// Whether the log's append lock has been held for a long time, for example by a write that hangs.
    pub(crate) fn is_stalled(&self) -> bool {
        self.location.load().is_stalled()
    }

    /// Runs `read`, which takes the log's append lock; off the workers if that lock is stalled.
    pub(crate) fn read_locked<T>(&self, read: impl FnOnce() -> T) -> T {
        if self.is_stalled() { off_worker(read) } else { read() }
    }

    /// Runs `job` off the workers, in the queue of the log's directory. Must run on its own task.
    pub(crate) async fn on_disk_thread<T>(&self, job: impl FnOnce() -> T) -> T {
        self.dir_handle().queue().run(job).await
    }
}

/// Only producers wait for the disk to catch up. Coordinators write little, and other topics' clients wait for them.
fn is_held_back(location: &LogLocation, records: Records<'_>) -> bool {
    records.origin == Origin::Client && location.log.is_held_back()
}

/// Prepares the next segment in the background, so that appends need not wait for that work. This is needed once for each segment.
pub(crate) fn tend(location: &LogLocation) {
    let (log, handle) = (location.log.clone(), location.handle.clone());
    match tokio::runtime::Handle::try_current() {
        Ok(runtime) => drop(runtime.spawn(spawn::boxed(async move { handle.queue().run(|| tend_now(&log)).await }))),
        Err(_) => tend_now(&log),
    }
}

fn tend_now(log: &Log) {
    if let Err(error) = log.tend() {
        let (topic, partition) = (log.topic(), log.partition());
        tracing::debug!(topic, partition, %error, "cannot prepare the next segment; the roll creates it");
    }
}
