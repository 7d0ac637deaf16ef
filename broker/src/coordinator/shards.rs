//! The runtime of the coordinators: connects their pure state machines to the log and the clock.
//!
//! Each partition of an internal topic that this broker leads has one [`Cell`], with the partition's state machine (its
//! *shard*) and timers under one lock. An operation runs the state machine, appends its records, releases its responses and
//! sets its timers, all under that lock. So the log has the records in the order in which they took effect. After the lock is
//! released, every response waits until the records that it depends on are durable, even an error or the response to a read.
//!
//! If an append or a sync fails, the state in memory is ahead of the log. The shard then stops, and its requests get
//! NOT_COORDINATOR until it is reloaded from the log, once the disk accepts writes again or after a restart.

mod background;
mod opening;
mod waiting;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_protocol::placement::partition_for;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{AppendError, Origin, TxnCheck};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::batches;
use super::machine::{Machine, ReleaseContext, Unserved};
use super::outcome::Outcome;
use super::timers::Timers;
use crate::partition::Records;
use crate::partition::{AppendMutex, Partition};
use crate::spawn;
use background::Background;

/// The number of keys that a scan checks before it releases the shard's lock.
pub(super) const SCAN_BATCH: usize = 256;
/// The interval between attempts to reload a shard after a failed write. It is also the first backoff after a failed load.
const RESUME_EVERY_MS: u64 = 1000;
/// The deadline of a shard that has no timer.
const NEVER: u64 = u64::MAX;

/// The partitions of one internal topic that this broker leads, each with its state machine.
pub(crate) struct Shards<M: Machine> {
    config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
    /// The cell of each partition; `None` until the topic exists. A partition that is offline or has another leader has no
    /// cell.
    cells: ArcSwapOption<Cells<M>>,
    /// Wakes the timer task when a timer is set before the deadline that the task waits for, or when a shard fails.
    timer_wakeup: Arc<Notify>,
    /// Wakes the timer task when there are shards to load.
    load_wakeup: Notify,
    background: Arc<Background>,
    /// The shards that this broker no longer leads, but cannot stop yet because a slow append holds their lock.
    resigning: Mutex<Vec<Arc<Cell<M>>>>,
    pub(crate) outside: M::Outside,
}

struct Cells<M: Machine> {
    topic_id: Uuid,
    by_partition: Vec<Option<Arc<Cell<M>>>>,
}

/// One partition of an internal topic, with its state machine.
pub(crate) struct Cell<M: Machine> {
    pub(crate) partition: Arc<Partition>,
    inner: AppendMutex<Inner<M>>,
    /// The shard is stopped, or will be as soon as its lock is free.
    is_stopped: AtomicBool,
    /// The shard must be loaded, and no thread has begun to load it. So no append holds its lock.
    needs_load: AtomicBool,
    /// The deadline of the shard's next timer, on the monotonic clock in milliseconds; [`NEVER`] if it has no timer.
    due_ms: AtomicU64,
    /// The leader epoch of the last append.
    leader_epoch: AtomicI32,
    /// The value of [`Cell::coordinator_epoch`].
    coordinator_epoch: AtomicI32,
    commit_timeout: Duration,
    /// Wakes the timer task after a failed write or load, so that it reloads the shard.
    timer_wakeup: Arc<Notify>,
}

/// The state that the lock of a [`Cell`] protects.
pub(crate) struct Inner<M: Machine> {
    status: Status,
    /// A thread is loading the partition. A second one must not start, because it could install its outdated state after new
    /// appends.
    is_being_read: bool,
    /// The number of failed attempts to load the partition since the last successful one.
    load_failures: u32,
    /// The earliest time for the next attempt to load the partition, on the monotonic clock in milliseconds.
    retry_at_ms: u64,
    pub(crate) machine: M,
    timers: Timers<M::Timer>,
    pub(crate) per_shard: M::PerShard,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    Loading,
    Ready,
    /// The partition's log is corrupt, so loading it is not retried.
    Corrupt,
    /// A write failed because the disk is full or offline, or a load failed for a transient cause such as a lack of file
    /// descriptors. The shard is reloaded later.
    Failed,
    /// Another broker leads the partition, the topic was deleted, or this broker is shutting down.
    Stopped,
}

/// The result of an operation, with the log position that its response must wait for.
pub(crate) struct Executed<M: Machine, T> {
    pub(crate) cell: Arc<Cell<M>>,
    pub(crate) result: Result<T, M::Error>,
    /// The response depends on the records below this offset.
    pub(crate) until: i64,
    /// Whether the operation itself wrote some of the records below `until`.
    wrote: bool,
}

impl<M: Machine> Shards<M> {
    /// Creates the runtime without any shard. [`Shards::follow`] adds those that this broker leads.
    pub(crate) fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>, outside: M::Outside) -> Shards<M> {
        Shards {
            config,
            clock,
            cells: ArcSwapOption::empty(),
            timer_wakeup: Arc::new(Notify::new()),
            load_wakeup: Notify::new(),
            background: Arc::default(),
            resigning: Mutex::default(),
            outside,
        }
    }

    /// The id of the internal topic; `None` if the topic must be created first.
    pub(crate) fn topic_id(&self) -> Option<Uuid> {
        self.cells.load().as_ref().map(|cells| cells.topic_id)
    }

    /// Calls `visit` for each shard that is ready. Fails if a shard is still loading.
    pub(crate) fn each(&self, mut visit: impl FnMut(&M)) -> Result<(), Unserved> {
        for cell in self.all() {
            let inner = cell.lock_for_request()?;
            match inner.status {
                Status::Loading => return Err(Unserved::Loading),
                Status::Ready => visit(&inner.machine),
                Status::Corrupt | Status::Failed | Status::Stopped => {}
            }
        }
        Ok(())
    }

    /// Like [`Shards::each`], but skips the shards that are not loaded or whose lock is held by a slow append.
    pub(crate) fn each_available(&self, mut visit: impl FnMut(&M)) {
        for cell in self.all() {
            if let Some(inner) = cell.inner.lock_unless_stalled().filter(|inner| inner.status == Status::Ready) {
                visit(&inner.machine);
            }
        }
    }

    /// Stops all shards. Their waiting requests get NOT_COORDINATOR.
    pub(crate) fn stop(&self) {
        self.all().iter().for_each(|cell| cell.stop());
    }

    /// Runs the timer task until the future is dropped: fires the timers of all shards, removes expired state, and starts
    /// `load` when shards must be loaded. The task itself appends nothing, so a hung disk delays only the partitions on that
    /// disk.
    pub(crate) async fn run(self: &Arc<Self>, load: impl Fn() + Clone + Send + 'static) {
        let expire_every_ms = || M::expire_every_ms(&self.config.load());
        let mut expire_at_ms = self.now_ms() + expire_every_ms();
        let mut expiry = JoinSet::new();
        loop {
            let woken = self.timer_wakeup.notified();
            let now_ms = self.now_ms();
            for cell in self.all() {
                if cell.due_ms.load(Ordering::Acquire) <= now_ms {
                    // Clear the deadline, so that the shard is not fired twice. `fire` publishes the next one.
                    cell.due_ms.store(NEVER, Ordering::Release);
                    let shards = self.clone();
                    drop(spawn::blocking(move || shards.fire(&cell, now_ms)));
                }
            }
            if expire_at_ms <= now_ms {
                expiry.try_join_next();
                if expiry.is_empty() {
                    let shards = self.clone();
                    expiry.spawn(spawn::job(async move { shards.expire().await }));
                }
                expire_at_ms = now_ms + expire_every_ms();
            }
            let resume_at_ms = if self.resume_failed() { self.now_ms() + RESUME_EVERY_MS } else { NEVER };
            let due_ms = self.all().iter().map(|cell| cell.due_ms.load(Ordering::Acquire)).min().unwrap_or(NEVER);
            let wait_ms = due_ms.min(expire_at_ms).min(resume_at_ms).saturating_sub(self.now_ms());
            tokio::select! {
                () = woken => {}
                () = self.load_wakeup.notified() => {
                    let load = load.clone();
                    // The job is not awaited, because it records its result in the status of each cell.
                    drop(spawn::blocking(load));
                }
                () = tokio::time::sleep(Duration::from_millis(wait_ms)) => {}
            }
        }
    }

    /// Removes the expired keys of all shards.
    pub(crate) async fn expire(&self) {
        for cell in self.all() {
            // A shard whose lock is held by a slow append is skipped until the next scan.
            let _ = self.scan(&cell, |machine, after, step| machine.expire(after, SCAN_BATCH, step)).await;
        }
    }

    /// Visits the keys of a shard in batches. `visit` gets the last key of the previous batch, and returns that of its own, or
    /// `None` at the end. Fails as [`Shards::background_step`] does.
    pub(super) async fn scan(
        &self,
        cell: &Arc<Cell<M>>,
        mut visit: impl FnMut(&mut M, Option<Arc<str>>, &mut M::Step<'_>) -> Option<Arc<str>>,
    ) -> Result<(), Unserved> {
        let mut after = None;
        loop {
            after = self.background_step(cell, |machine, step| visit(machine, after, step)).await?;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Runs one of many consecutive operations of a background task, and then lets waiting requests run. Fails with
    /// [`Unserved::Loading`] if the shard is loading, or if a slow append holds its lock.
    pub(super) async fn background_step<T>(
        &self,
        cell: &Arc<Cell<M>>,
        operation: impl FnOnce(&mut M, &mut M::Step<'_>) -> T,
    ) -> Result<T, Unserved> {
        let result = {
            let mut inner = cell.inner.lock_unless_stalled().ok_or(Unserved::Loading)?;
            inner.check_ready()?;
            let result = self.take_step(cell, &mut inner, "", operation);
            self.publish_due(cell, &inner);
            // After an ordinary unlock, this task would take the lock again before a waiting thread has woken up.
            MutexGuard::unlock_fair(inner);
            result
        };
        tokio::task::yield_now().await;
        result
    }

    fn fire(&self, cell: &Arc<Cell<M>>, now_ms: u64) {
        let mut inner = cell.inner.lock();
        while inner.status == Status::Ready
            && let Some(timer) = inner.timers.pop_due(now_ms)
        {
            let _ = self.take_step(cell, &mut inner, M::owner(&timer), |machine, step| machine.fired(&timer, step));
        }
        self.publish_due(cell, &inner);
    }

    /// Runs an operation that has no response. Does nothing if the shard is not ready.
    pub(crate) fn housekeeping(&self, cell: &Arc<Cell<M>>, operation: impl FnOnce(&mut M, &mut M::Step<'_>)) {
        let mut inner = cell.inner.lock();
        if inner.status == Status::Ready {
            let _ = self.take_step(cell, &mut inner, "", operation);
            self.publish_due(cell, &inner);
        }
    }

    /// Runs an operation on the key's shard, and returns its result once the records that it depends on are durable and
    /// replicated.
    pub(crate) fn step<T: Send + 'static>(
        &self,
        key: &str,
        operation: impl FnOnce(&mut M, &mut M::Step<'_>) -> Result<T, M::Error>,
    ) -> Outcome<Result<T, M::Error>> {
        let Executed { cell, result, until, wrote } = match self.run_operation(key, operation) {
            Ok(executed) => executed,
            Err(error) => return Outcome::Now(Err(error)),
        };
        let is_final = result.as_ref().is_err_and(M::needs_confirmation);
        let response = if wrote { cell.when_durable(until, result) } else { cell.when_committed(until, result) };
        cell.confirmed_if(is_final, response)
    }

    /// Returns a response that is final for the client, once this broker has confirmed that it still coordinates the key.
    pub(super) fn confirmed<T: Send + 'static, E: From<Unserved> + Send + 'static>(
        &self,
        key: &str,
        response: Outcome<Result<T, E>>,
    ) -> Outcome<Result<T, E>> {
        match self.cell(key) {
            Ok(cell) => cell.confirmed_if(true, response),
            Err(error) => Outcome::Now(Err(error.into())),
        }
    }

    /// Runs an operation whose result waits for no write. Unlike [`Shards::run_operation`], it does not look up the offset that
    /// the key depends on.
    pub(crate) fn run_now<T>(
        &self,
        key: &str,
        operation: impl FnOnce(&mut M, &mut M::Step<'_>) -> Result<T, M::Error>,
    ) -> Result<T, M::Error> {
        let cell = self.cell(key)?;
        let mut inner = cell.ready()?;
        let result = self.take_step(&cell, &mut inner, key, operation)?;
        self.publish_due(&cell, &inner);
        result
    }

    /// Runs an operation on the key's shard. The caller must delay the response until the returned offset is durable.
    pub(crate) fn run_operation<T>(
        &self,
        key: &str,
        operation: impl FnOnce(&mut M, &mut M::Step<'_>) -> Result<T, M::Error>,
    ) -> Result<Executed<M, T>, M::Error> {
        let cell = self.cell(key)?;
        let mut inner = cell.ready()?;
        let before = inner.machine.depends_on(key);
        let result = self.take_step(&cell, &mut inner, key, operation)?;
        self.publish_due(&cell, &inner);
        let until = inner.machine.depends_on(key);
        drop(inner);
        Ok(Executed { cell, result, until, wrote: until != before })
    }

    /// Runs an operation under the shard's lock, and performs its effects: appends its records, sets its timers and releases
    /// its responses. `key` is the group or transactional id of the operation, or empty for housekeeping.
    pub(crate) fn take_step<T>(
        &self,
        cell: &Arc<Cell<M>>,
        inner: &mut Inner<M>,
        key: &str,
        operation: impl FnOnce(&mut M, &mut M::Step<'_>) -> T,
    ) -> Result<T, Unserved> {
        let config = M::config(&self.config.load(), &cell.partition, &self.outside);
        let mut effects = M::Effects::default();
        let result = operation(&mut inner.machine, &mut M::step(self.clock.now_ms(), &config, &mut effects));
        if inner.machine.has_records(&effects) {
            self.write(cell, inner, &effects)?;
        }
        let now_ms = self.now_ms();
        for (timer, after_ms) in M::timers(&mut effects) {
            match after_ms {
                Some(after_ms) => inner.timers.set(timer, now_ms.saturating_add(after_ms)),
                None => inner.timers.cancel(&timer),
            }
        }
        let place = ReleaseContext { key, cell, per_shard: &mut inner.per_shard, outside: &self.outside };
        inner.machine.release(effects, place);
        Ok(result)
    }

    /// Appends the records of a step, which the state machine has already applied to its memory. Stops the shard if that fails.
    fn write(&self, cell: &Cell<M>, inner: &mut Inner<M>, effects: &M::Effects) -> Result<(), Unserved> {
        let now_ms = self.clock.now_ms();
        let max_bytes = batches::max_bytes(&cell.partition);
        let batches = match inner.machine.batches(effects, now_ms, M::codec(&self.config.load()), max_bytes) {
            Ok(batches) => batches,
            Err(error) => return Err(cell.fail(inner, &error)),
        };
        match cell.append(&batches, TxnCheck::None, now_ms) {
            Ok(end) => inner.machine.written(effects, end, cell.partition.acknowledged_offset()),
            Err(error) => return Err(cell.fail(inner, &error)),
        }
        Ok(())
    }

    pub(crate) fn publish_due(&self, cell: &Cell<M>, inner: &Inner<M>) {
        let due_ms = inner.timers.next_ms().unwrap_or(NEVER);
        if due_ms < cell.due_ms.swap(due_ms, Ordering::AcqRel) {
            self.timer_wakeup.notify_one();
        }
    }

    /// Calls `read` with the current configuration.
    pub(crate) fn with_config<T>(&self, read: impl FnOnce(&Config) -> T) -> T {
        read(&self.config.load())
    }

    /// Checks that the ISR of the key's partition has at least `min.insync.replicas` members.
    pub(crate) fn check_min_isr(&self, key: &str) -> Result<(), Unserved> {
        self.cell(key)?.check_min_isr()
    }

    /// The cell of the partition that stores the key.
    pub(crate) fn cell(&self, key: &str) -> Result<Arc<Cell<M>>, Unserved> {
        let cells = self.cells.load();
        let cells = &cells.as_ref().ok_or(Unserved::NotHere)?.by_partition;
        cells.get(partition_for(key, cells.len())).cloned().flatten().ok_or(Unserved::NotHere)
    }

    /// The cell of the partition with this index.
    pub(crate) fn partition(&self, index: i32) -> Result<Arc<Cell<M>>, Unserved> {
        let cells = self.cells.load();
        let cells = &cells.as_ref().ok_or(Unserved::NotHere)?.by_partition;
        let index = usize::try_from(index).map_err(|_| Unserved::NotHere)?;
        cells.get(index).cloned().flatten().ok_or(Unserved::NotHere)
    }

    pub(crate) fn all(&self) -> Vec<Arc<Cell<M>>> {
        self.cells
            .load()
            .as_ref()
            .map(|cells| cells.by_partition.iter().flatten().cloned().collect())
            .unwrap_or_default()
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.clock.monotonic().as_millis() as u64
    }

    /// The wall-clock time in Unix milliseconds, for the timestamps of records.
    pub(crate) fn wall_ms(&self) -> i64 {
        self.clock.now_ms()
    }
}

impl<M: Machine> Cell<M> {
    fn new(
        partition: Arc<Partition>,
        coordinator_epoch: i32,
        commit_timeout: Duration,
        timer_wakeup: Arc<Notify>,
    ) -> Cell<M> {
        let inner = Inner {
            status: Status::Loading,
            is_being_read: false,
            load_failures: 0,
            retry_at_ms: 0,
            machine: M::default(),
            timers: Timers::default(),
            per_shard: M::PerShard::default(),
        };
        let leader_epoch = AtomicI32::new(partition.leader_epoch());
        Cell {
            partition,
            inner: AppendMutex::new(inner),
            is_stopped: AtomicBool::new(false),
            needs_load: AtomicBool::new(true),
            due_ms: AtomicU64::new(NEVER),
            leader_epoch,
            coordinator_epoch: AtomicI32::new(coordinator_epoch),
            commit_timeout,
            timer_wakeup,
        }
    }

    /// Locks the shard. While a slow append holds the lock, a bounded number of requests wait outside the request workers. The
    /// others get COORDINATOR_LOAD_IN_PROGRESS, after which clients retry on the same broker.
    pub(crate) fn lock_for_request(&self) -> Result<MutexGuard<'_, Inner<M>>, Unserved> {
        let wait = || self.partition.dir_handle().queue().try_wait(|| self.inner.lock());
        self.inner.lock_unless_stalled().or_else(wait).ok_or(Unserved::Loading)
    }

    /// Locks the shard for a request. Fails unless the shard is loaded and running.
    pub(crate) fn ready(&self) -> Result<MutexGuard<'_, Inner<M>>, Unserved> {
        let inner = self.lock_for_request()?;
        inner.check_ready()?;
        Ok(inner)
    }

    /// Whether the shard is ready and satisfies `condition`. Returns `None` if a slow append holds the lock, so that the caller
    /// can distinguish that from a shard that is stopped.
    pub(crate) fn is_ready_and(&self, condition: impl FnOnce(&M) -> bool) -> Option<bool> {
        let inner = self.lock_for_request().ok()?;
        Some(inner.status == Status::Ready && condition(&inner.machine))
    }

    /// Checks that the partition's ISR has at least `min.insync.replicas` members.
    pub(crate) fn check_min_isr(&self) -> Result<(), Unserved> {
        if self.partition.has_min_isr() {
            return Ok(());
        }
        let (min_isr, isr_size) = self.partition.in_sync();
        Err(Unserved::Unavailable(format!(
            "the ISR size of the {} partition is {isr_size}, but min.insync.replicas is {min_isr}",
            M::TOPIC
        )))
    }

    /// Appends the batches, and returns the offset after the last one.
    pub(crate) fn append(&self, batches: &[Batch], check: TxnCheck, now_ms: i64) -> Result<i64, AppendError> {
        let mut results = Vec::with_capacity(batches.len());
        let epoch =
            self.partition.append(Records::new(batches, Origin::Coordinator, check), None, now_ms, &mut results);
        self.leader_epoch.store(epoch, Ordering::Release);
        let mut end = 0;
        for result in results {
            end = result?.last_offset + 1;
        }
        Ok(end)
    }

    /// The latest leader epoch in which this shard is the coordinator. The partition can already have a later epoch, with
    /// another leader, before the shard is stopped.
    pub(crate) fn coordinator_epoch(&self) -> i32 {
        self.coordinator_epoch.load(Ordering::Acquire)
    }

    /// The leader epoch of the last append.
    pub(crate) fn epoch(&self) -> i32 {
        self.leader_epoch.load(Ordering::Acquire)
    }

    fn fail(&self, inner: &mut Inner<M>, error: &dyn std::fmt::Display) -> Unserved {
        let (partition, topic) = (self.partition.index(), M::TOPIC);
        if self.partition.is_leader() {
            tracing::error!(topic, partition, %error, "cannot write to the coordinator partition: its groups or transactions are unavailable");
        } else {
            tracing::info!(
                topic,
                partition,
                "resigned as coordinator: another broker is now the leader of the partition"
            );
        }
        let stopped = inner.status == Status::Stopped;
        inner.stop();
        if !stopped {
            inner.status = Status::Failed;
            self.timer_wakeup.notify_one();
        }
        Unserved::NotHere
    }

    fn stop(&self) {
        self.mark_stopped();
        self.inner.lock().stop();
    }

    fn mark_stopped(&self) {
        self.is_stopped.store(true, Ordering::Release);
    }

    fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Acquire)
    }
}

impl<M: Machine> Inner<M> {
    fn check_ready(&self) -> Result<(), Unserved> {
        match self.status {
            Status::Ready => Ok(()),
            Status::Loading => Err(Unserved::Loading),
            Status::Corrupt | Status::Failed | Status::Stopped => Err(Unserved::NotHere),
        }
    }

    /// Discards the shard's state. Dropping `per_shard` fails the requests that wait in it.
    fn stop(&mut self) {
        self.status = Status::Stopped;
        self.per_shard = M::PerShard::default();
        self.timers = Timers::default();
        self.machine = M::default();
    }
}
