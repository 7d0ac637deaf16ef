//! The only place where a pure machine meets the log and the clock.
//!
//! One [`Cell`] per partition of an internal topic: the machine, its timers and what is kept beside it, behind one short
//! lock, which is never held across a wait. A verb runs the machine, appends the records it asks for, releases the
//! answers it makes and sets its timers, all under that lock: so the log has the records in the order in which they took
//! effect. Every answer, also one that only reads and also an error, then waits until the records that it is based on are
//! durable.
//!
//! If an append or a sync fails, memory is ahead of the log for good: the machine stops, answers everybody who waits with
//! "not here", and stays away until the log is read again: once it takes writes and somebody asks for one of its keys, or
//! at a restart.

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

/// Keys whose expiry is looked at under one hold of the lock.
const EXPIRE_AT_ONCE: usize = 256;
/// How often partitions that could not be written are tried again, and at first those that could not be read.
const RESUME_EVERY_MS: u64 = 1000;
/// Nothing is due: look again when woken.
const NEVER: u64 = u64::MAX;

/// The partitions of one internal topic that this broker leads, each with its machine.
pub(crate) struct Shards<M: Machine> {
    config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
    /// Unset until the topic exists. A partition that is offline has no cell.
    cells: ArcSwapOption<Cells<M>>,
    /// Wakes the timer task when something is due earlier than it knows.
    earlier: Arc<Notify>,
    /// There are partitions to be read.
    to_load: Notify,
    background: Arc<Background>,
    /// Machines that are no longer served, and that a slow append keeps from stopping.
    resigning: Mutex<Vec<Arc<Cell<M>>>>,
    pub(crate) outside: M::Outside,
}

struct Cells<M: Machine> {
    topic_id: Uuid,
    by_partition: Vec<Option<Arc<Cell<M>>>>,
}

/// One partition with its machine.
pub(crate) struct Cell<M: Machine> {
    pub(crate) partition: Arc<Partition>,
    inner: AppendMutex<Inner<M>>,
    /// The machine is stopped, or will be as soon as its lock is free.
    is_stopped: AtomicBool,
    /// The machine is loading and no thread reads its partition yet, so no append holds its lock.
    needs_load: AtomicBool,
    /// The next deadline, on the monotonic clock in milliseconds; [`NEVER`] if there is none.
    due_ms: AtomicU64,
    /// That of the last append.
    leader_epoch: AtomicI32,
    /// See [`Cell::led_in`].
    led_in: AtomicI32,
    commit_timeout: Duration,
    /// Wakes the timer task, which has a partition read again that could not be written.
    failed: Arc<Notify>,
}

/// What the lock of a [`Cell`] guards.
pub(crate) struct Inner<M: Machine> {
    status: Status,
    /// A thread is at it: another one could come to its end when the log has gone on.
    is_being_read: bool,
    /// The failed attempts to read it since the last success.
    load_failures: u32,
    /// It is not read again before, on the monotonic clock in milliseconds.
    again_ms: u64,
    pub(crate) machine: M,
    timers: Timers<M::Timer>,
    pub(crate) beside: M::Beside,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Status {
    Loading,
    Ready,
    /// It is damaged.
    Broken,
    /// It could not be written: a full disk, or one that failed. Or it could not be read, for want of descriptors, say.
    Failed,
    /// The topic was deleted, or the broker stops.
    Stopped,
}

/// What a verb came to.
pub(crate) struct Ran<M: Machine, T> {
    pub(crate) cell: Arc<Cell<M>>,
    pub(crate) result: Result<T, M::Error>,
    /// The answer rests on the records below this offset.
    pub(crate) until: i64,
    /// Some of them are its own.
    wrote: bool,
}

impl<M: Machine> Shards<M> {
    /// No partition yet: [`Shards::lead`] brings them.
    pub(crate) fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>, outside: M::Outside) -> Shards<M> {
        Shards {
            config,
            clock,
            cells: ArcSwapOption::empty(),
            earlier: Arc::new(Notify::new()),
            to_load: Notify::new(),
            background: Arc::default(),
            resigning: Mutex::default(),
            outside,
        }
    }

    /// The id of the topic whose partitions are open; `None` if it must be made first.
    pub(crate) fn topic_id(&self) -> Option<Uuid> {
        self.cells.load().as_ref().map(|cells| cells.topic_id)
    }

    /// Shows `look` every machine that is served, one after the other; an error if one is not loaded yet.
    pub(crate) fn each(&self, mut look: impl FnMut(&M)) -> Result<(), Unserved> {
        for cell in self.all() {
            let inner = cell.lock_for_request()?;
            match inner.status {
                Status::Loading => return Err(Unserved::Loading),
                Status::Ready => look(&inner.machine),
                Status::Broken | Status::Failed | Status::Stopped => {}
            }
        }
        Ok(())
    }

    /// Like [`Shards::each`], but skips the machines that are not loaded or whose lock is held by a slow append.
    pub(crate) fn each_available(&self, mut visit: impl FnMut(&M)) {
        for cell in self.all() {
            if let Some(inner) = cell.inner.lock_unless_stalled().filter(|inner| inner.status == Status::Ready) {
                visit(&inner.machine);
            }
        }
    }

    /// Stops: parked clients are sent to look for the coordinator again.
    pub(crate) fn stop(&self) {
        self.all().iter().for_each(|cell| cell.stop());
    }

    /// The timer task: fires the timers of all machines, removes what has expired, and has partitions read, until it is
    /// dropped. It appends nothing itself, so a disk that hangs delays only its own partitions.
    pub(crate) async fn run(self: &Arc<Self>, load: impl Fn() + Clone + Send + 'static) {
        let expire_every_ms = || M::expire_every_ms(&self.config.load());
        let mut expire_at_ms = self.now_ms() + expire_every_ms();
        let mut expiry = JoinSet::new();
        loop {
            let woken = self.earlier.notified();
            let now_ms = self.now_ms();
            for cell in self.all() {
                if cell.due_ms.load(Ordering::Acquire) <= now_ms {
                    // `fire` publishes the next deadline.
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
                () = self.to_load.notified() => {
                    let load = load.clone();
                    // It ends by itself; the cells tell what it read.
                    drop(spawn::blocking(load));
                }
                () = tokio::time::sleep(Duration::from_millis(wait_ms)) => {}
            }
        }
    }

    /// Removes what has expired.
    pub(crate) async fn expire(&self) {
        for cell in self.all() {
            let mut after = None;
            // A machine with a slow append is left for the next time.
            while cell.inner.lock_unless_stalled().is_some() {
                let mut next = None;
                self.housekeeping(&cell, |machine, step| next = machine.expire(after.take(), EXPIRE_AT_ONCE, step));
                if next.is_none() {
                    break;
                }
                after = next;
                // The lock was given back; let requests of this shard go before the next portion.
                tokio::task::yield_now().await;
            }
        }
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

    /// A step that nobody waits for; nothing where the machine is not served.
    pub(crate) fn housekeeping(&self, cell: &Arc<Cell<M>>, verb: impl FnOnce(&mut M, &mut M::Step<'_>)) {
        let mut inner = cell.inner.lock();
        if inner.status == Status::Ready {
            let _ = self.take_step(cell, &mut inner, "", verb);
            self.publish_due(cell, &inner);
        }
    }

    /// A verb whose answer is known at once, and given when what it rests on is safe.
    pub(crate) fn step<T: Send + 'static>(
        &self,
        key: &str,
        verb: impl FnOnce(&mut M, &mut M::Step<'_>) -> Result<T, M::Error>,
    ) -> Outcome<Result<T, M::Error>> {
        match self.run_verb(key, verb) {
            Err(error) => Outcome::Now(Err(error)),
            Ok(Ran { cell, result, until, wrote: true }) => cell.when_durable(until, result),
            Ok(Ran { cell, result, until, wrote: false }) => cell.when_committed(until, result),
        }
    }

    /// Runs a verb whose result waits for no write. Unlike [`Shards::run_verb`], it does not look up what the key depends on.
    pub(crate) fn run_now<T>(
        &self,
        key: &str,
        verb: impl FnOnce(&mut M, &mut M::Step<'_>) -> Result<T, M::Error>,
    ) -> Result<T, M::Error> {
        let cell = self.cell(key)?;
        let mut inner = cell.ready()?;
        let result = self.take_step(&cell, &mut inner, key, verb)?;
        self.publish_due(&cell, &inner);
        result
    }

    /// Runs a verb on the key's machine.
    pub(crate) fn run_verb<T>(
        &self,
        key: &str,
        verb: impl FnOnce(&mut M, &mut M::Step<'_>) -> Result<T, M::Error>,
    ) -> Result<Ran<M, T>, M::Error> {
        let cell = self.cell(key)?;
        let mut inner = cell.ready()?;
        let before = inner.machine.depends_on(key);
        let result = self.take_step(&cell, &mut inner, key, verb)?;
        self.publish_due(&cell, &inner);
        let until = inner.machine.depends_on(key);
        drop(inner);
        Ok(Ran { cell, result, until, wrote: until != before })
    }

    /// Runs the machine and does what it asks for. `key` is whose records, if any, are written.
    pub(crate) fn take_step<T>(
        &self,
        cell: &Arc<Cell<M>>,
        inner: &mut Inner<M>,
        key: &str,
        verb: impl FnOnce(&mut M, &mut M::Step<'_>) -> T,
    ) -> Result<T, Unserved> {
        let config = M::config(&self.config.load(), &cell.partition, &self.outside);
        let mut effects = M::Effects::default();
        let result = verb(&mut inner.machine, &mut M::step(self.clock.now_ms(), &config, &mut effects));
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
        let place = ReleaseContext { key, cell, beside: &mut inner.beside, outside: &self.outside };
        inner.machine.release(effects, place);
        Ok(result)
    }

    /// Appends what the machine has taken into memory already.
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
            self.earlier.notify_one();
        }
    }

    /// A look at the configuration in effect.
    pub(crate) fn with_config<T>(&self, look: impl FnOnce(&Config) -> T) -> T {
        look(&self.config.load())
    }

    /// Whether the partition that holds the key has the replicas that a write needs.
    pub(crate) fn takes_writes(&self, key: &str) -> Result<(), Unserved> {
        self.cell(key)?.takes_writes()
    }

    /// The partition that holds the key.
    pub(crate) fn cell(&self, key: &str) -> Result<Arc<Cell<M>>, Unserved> {
        let cells = self.cells.load();
        let cells = &cells.as_ref().ok_or(Unserved::NotHere)?.by_partition;
        cells.get(partition_for(key, cells.len())).cloned().flatten().ok_or(Unserved::NotHere)
    }

    /// A partition by its index.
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

    /// The wall clock, for records.
    pub(crate) fn wall_ms(&self) -> i64 {
        self.clock.now_ms()
    }
}

impl<M: Machine> Cell<M> {
    fn new(partition: Arc<Partition>, led_in: i32, commit_timeout: Duration, failed: Arc<Notify>) -> Cell<M> {
        let inner = Inner {
            status: Status::Loading,
            is_being_read: false,
            load_failures: 0,
            again_ms: 0,
            machine: M::default(),
            timers: Timers::default(),
            beside: M::Beside::default(),
        };
        let leader_epoch = AtomicI32::new(partition.leader_epoch());
        Cell {
            partition,
            inner: AppendMutex::new(inner),
            is_stopped: AtomicBool::new(false),
            needs_load: AtomicBool::new(true),
            due_ms: AtomicU64::new(NEVER),
            leader_epoch,
            led_in: AtomicI32::new(led_in),
            commit_timeout,
            failed,
        }
    }

    /// Locks the machine. While a slow append holds the lock, a bounded number of requests wait off the workers. The others
    /// get the error of a coordinator that is loading, after which clients retry on the same broker.
    pub(crate) fn lock_for_request(&self) -> Result<MutexGuard<'_, Inner<M>>, Unserved> {
        let wait = || self.partition.flusher().queue().try_wait(|| self.inner.lock());
        self.inner.lock_unless_stalled().or_else(wait).ok_or(Unserved::Loading)
    }

    /// The machine, if it is served.
    pub(crate) fn ready(&self) -> Result<MutexGuard<'_, Inner<M>>, Unserved> {
        let inner = self.lock_for_request()?;
        match inner.status {
            Status::Ready => Ok(inner),
            Status::Loading => Err(Unserved::Loading),
            Status::Broken | Status::Failed | Status::Stopped => Err(Unserved::NotHere),
        }
    }

    /// Whether the machine is served and satisfies `condition`. `None` if a slow append holds the lock: unlike an error of
    /// [`Cell::ready`], that says nothing about the machine.
    pub(crate) fn is_ready_and(&self, condition: impl FnOnce(&M) -> bool) -> Option<bool> {
        let inner = self.lock_for_request().ok()?;
        Some(inner.status == Status::Ready && condition(&inner.machine))
    }

    /// Whether the partition has the replicas that a write needs.
    pub(crate) fn takes_writes(&self) -> Result<(), Unserved> {
        if self.partition.has_min_isr() {
            return Ok(());
        }
        let (wanted, in_sync) = self.partition.in_sync();
        Err(Unserved::Unavailable(format!(
            "the ISR size of the {} partition is {in_sync}, but min.insync.replicas is {wanted}",
            M::TOPIC
        )))
    }

    /// Appends batches, which end at the offset that is returned.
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

    /// The last epoch in which the metadata have let this machine go on. The partition itself may be in a later one, in which
    /// another broker leads, before the machine is stopped for that.
    pub(crate) fn led_in(&self) -> i32 {
        self.led_in.load(Ordering::Acquire)
    }

    /// The epoch of leadership of the last append.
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
            self.failed.notify_one();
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
    /// Dropping what is beside the machine tells those who wait.
    fn stop(&mut self) {
        self.status = Status::Stopped;
        self.beside = M::Beside::default();
        self.timers = Timers::default();
        self.machine = M::default();
    }
}
