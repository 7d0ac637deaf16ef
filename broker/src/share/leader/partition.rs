//! One share partition in one leader epoch: its state machine, its reads from the log, and the members that wait for it.
//!
//! Requests change the state under a lock and notify the partition's task, which does all waiting. So an acknowledgement
//! is stored or rolled back even if its connection closes.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::config::group::ShareGroupConfig;
use jackdaw_broker_core::fetch::session::Params;
use jackdaw_broker_core::share::partition::{
    AckBatch, AckError, Acquired, Counts, Demand, Limits, LogBatch, Owner, SharePartition, Undeliverable, Update,
};
use jackdaw_broker_core::share::state::{ShareKey, StateError};
use jackdaw_protocol::records::Header;
use jackdaw_storage::check_records;
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::turns::{Inbox, PartitionId, Turns};
use crate::partition::cold_reads::ColdReads;
use crate::partition::read::{Cache, ConsumerRead, Limit, PartitionRead, ReadFailure, ReadFor};
use crate::partition::{Partition, Reader};
use crate::spawn;
use crate::tiering::reads::download::{self, Download, Polled};

/// The least that a read covers. Above it, a read covers twice the expected size of the wanted records.
const MIN_READ_BYTES: usize = 128 * 1024;
/// The least that is loaded from the disk at once.
const MIN_LOAD_BYTES: usize = 1024 * 1024;
/// The size that records are assumed to have before the first read.
const INITIAL_RECORD_BYTES: usize = 1024;
/// After this time, records that no member could take are offered again.
const STALL_MS: u64 = 500;
/// The longest sleep of the task, which then applies changed settings.
const IDLE_MS: u64 = 60_000;

/// The settings of a share group.
pub(crate) struct Settings {
    pub(crate) limits: Limits,
    pub(crate) config: ShareGroupConfig,
}

/// Why a share session ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SessionEnd {
    /// The member closes it. The records that it releases are available at once.
    Closed,
    /// Its connection was lost, or it exceeded a limit. Its records get a backoff.
    Failed,
}

/// Why a share partition did not serve a request.
#[derive(Clone, Debug)]
pub(crate) enum ShareError {
    Read(ReadFailure),
    State(StateError),
    Ack(AckError),
    /// The share partition was dropped, with its locks.
    Unloaded,
    TooManyPartitions,
}

/// Receives the result of the write that stores an acknowledgement. The sender is dropped with the share partition.
pub(crate) type Stored = oneshot::Receiver<Result<(), StateError>>;
pub(crate) type WriteWaiter = oneshot::Sender<Result<(), StateError>>;

/// What a fetch wants from one partition.
pub(crate) struct Wanted<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) demand: Demand,
    pub(crate) max_bytes: usize,
    /// Take the first batch even if it exceeds `max_bytes`.
    pub(crate) at_least_one: bool,
    /// The fetch does not wait, so it cannot wait for its turn.
    pub(crate) may_overtake: bool,
    pub(crate) now_ms: u64,
    pub(crate) cold_reads: &'a ColdReads,
}

/// A fetch's decision about the records that it could acquire.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    Acquire,
    /// They are too few: notify the session when there are more.
    Wait,
    /// Leave them to other members.
    Decline,
}

/// The result of [`LedPartition::visit`].
pub(crate) enum Visit {
    /// Whole batches, and the offsets among them that were acquired.
    Acquired(Bytes, Vec<Acquired>),
    /// There is nothing to acquire. The session will be notified.
    Queued,
    /// There are records, and the fetch did not take them.
    Left,
    /// The read found only offsets that are never delivered. The next one continues after them.
    Skipped,
    /// The share partition was dropped, because of this error or to be loaded again.
    Closed(Option<ShareError>),
    Failed(ShareError),
}

/// The call to the share coordinator that is due.
pub(crate) enum Call {
    Write(Update, Vec<WriteWaiter>),
    /// Check that the stored state still has this start offset and the same state epoch.
    Verify(i64),
}

/// What the partition's task has to do next.
pub(crate) struct Work {
    pub(crate) call: Option<Call>,
    pub(crate) undeliverable: Vec<Undeliverable>,
    pub(crate) wakes_at_ms: u64,
    pub(crate) has_sessions: bool,
    /// What has happened since the previous step.
    pub(crate) counts: Counts,
}

pub(crate) struct LedPartition {
    pub(crate) key: ShareKey,
    pub(crate) leader_epoch: i32,
    /// Wakes the partition's task.
    pub(crate) changed: Notify,
    inner: Mutex<Inner>,
}

struct Inner {
    id: PartitionId,
    phase: Phase,
    sessions: usize,
    turns: Turns,
}

enum Phase {
    Loading,
    Active(Box<Active>),
    Closed(Option<ShareError>),
}

/// The group's offsets may have been altered while an abandoned session kept this state loaded. So a new session has it
/// compared with the stored state, and acquires nothing until then. The other sessions continue.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Verification {
    Done,
    Due,
    InFlight,
}

struct Active {
    partition: Arc<Partition>,
    state: SharePartition,
    limits: Limits,
    read_committed: bool,
    /// The acknowledgements that the next write stores.
    waiters: Vec<WriteWaiter>,
    verification: Verification,
    /// The last call was a verification. A due write comes next, so that new sessions cannot starve acknowledgements.
    verified_last: bool,
    is_loading_records: bool,
    /// The offset at which records were loaded into the page cache.
    loaded_offset: Option<i64>,
    download: Option<Box<Download>>,
    /// The next offset and the log's bound, if a member could not take these records. They are not offered to the next one.
    stalled: Option<(i64, i64)>,
    record_bytes: usize,
    wakes_at_ms: u64,
}

/// Keeps a share partition loaded for a session.
pub(crate) struct Attachment {
    pub(crate) led: Arc<LedPartition>,
    owner: Owner,
}

impl Drop for Attachment {
    fn drop(&mut self) {
        let mut inner = self.led.inner.lock();
        inner.sessions -= 1;
        inner.turns.leave(self.owner);
        inner.offer();
        if inner.sessions == 0 {
            self.led.changed.notify_one();
        }
    }
}

impl Active {
    /// Applies the group's settings and the log start offset.
    fn refresh(&mut self, settings: &Settings) {
        (self.limits, self.read_committed) = (settings.limits, settings.config.read_committed);
        self.state.set_log_start_offset(self.partition.log().log_start_offset());
    }

    /// Makes the task wake when the first backoff ends. The caller notifies the task.
    fn schedule_backoffs(&mut self) {
        self.wakes_at_ms = self.wakes_at_ms.min(self.state.next_expiry_ms().unwrap_or(u64::MAX));
    }

    /// The next offset and the log's bound, if there is something to acquire.
    fn acquirable(&self) -> Option<(i64, i64)> {
        if self.is_loading_records {
            return None;
        }
        let (offset, log) = (self.state.next_offset(&self.limits)?, self.partition.log());
        let high_watermark = log.high_watermark();
        let bound = if self.read_committed { log.last_stable_offset().min(high_watermark) } else { high_watermark };
        (offset < bound).then_some((offset, bound))
    }
}

impl Inner {
    fn active(&mut self) -> Option<&mut Active> {
        if let Phase::Active(active) = &mut self.phase { Some(active) } else { None }
    }

    /// Wakes the next member if there is something to acquire.
    fn offer(&mut self) {
        if let Phase::Active(active) = &self.phase
            && self.turns.can_offer()
            && active.acquirable().is_some_and(|position| active.stalled != Some(position))
        {
            self.turns.offer(self.id);
        }
    }
}

/// The batches of a read, each with its size.
fn batches(read: &PartitionRead) -> impl Iterator<Item = (Header<'_>, usize)> {
    let mut rest = &read.records[..];
    std::iter::from_fn(move || {
        let header = Header::parse(rest).ok()?;
        let size = header.size_in_bytes();
        rest = rest.get(size..)?;
        Some((header, size))
    })
}

fn log_batch(header: &Header<'_>, read: &PartitionRead) -> LogBatch {
    let first = header.base_offset();
    let mut aborted = read.aborted.iter().flatten();
    let is_aborted = header.is_transactional()
        && aborted
            .any(|txn| txn.producer_id == header.producer_id() && (txn.first_offset..txn.last_offset).contains(&first));
    let is_skipped = is_aborted || header.is_control() || header.record_count() == 0;
    LogBatch { first, last: header.last_offset(), is_skipped }
}

/// The batches from the first acquired offset to the last, without a copy, and the number of their offsets.
fn covering(read: &PartitionRead, acquired: &[Acquired]) -> (Bytes, usize) {
    let (Some(first), Some(last)) = (acquired.first(), acquired.last()) else { return (Bytes::new(), 0) };
    let (mut from, mut to, mut offsets) = (0, 0, 0);
    for (header, size) in batches(read).take_while(|(header, _)| header.base_offset() <= last.last) {
        to += size;
        if header.last_offset() < first.first {
            from = to;
        } else {
            offsets += usize::try_from(header.last_offset_delta()).unwrap_or(0) + 1;
        }
    }
    (read.records.slice(from..to), offsets)
}

impl LedPartition {
    pub(super) fn new(key: ShareKey, leader_epoch: i32) -> LedPartition {
        let id = (key.topic_id, key.partition);
        let inner = Mutex::new(Inner { id, phase: Phase::Loading, sessions: 0, turns: Turns::default() });
        LedPartition { key, leader_epoch, changed: Notify::new(), inner }
    }

    pub(super) fn attach(self: &Arc<Self>, inbox: &Arc<Inbox>) -> Attachment {
        let mut inner = self.inner.lock();
        inner.sessions += 1;
        if let Some(active) = inner.active() {
            active.verification = Verification::Due;
            inner.turns.hold(inbox);
            self.changed.notify_one();
        }
        Attachment { led: self.clone(), owner: inbox.owner }
    }

    pub(super) fn is_closed(&self) -> bool {
        matches!(self.inner.lock().phase, Phase::Closed(_))
    }

    pub(crate) fn close(&self, reason: Option<ShareError>) {
        self.close_locked(&mut self.inner.lock(), reason);
    }

    fn close_locked(&self, inner: &mut Inner, reason: Option<ShareError>) {
        if !matches!(inner.phase, Phase::Closed(_)) {
            inner.phase = Phase::Closed(reason);
            inner.turns.notify_all(inner.id);
            self.changed.notify_one();
        }
    }

    pub(super) fn close_if_unused(&self) -> bool {
        let mut inner = self.inner.lock();
        if inner.sessions == 0 && inner.active().is_none_or(|active| active.state.is_idle()) {
            self.close_locked(&mut inner, None);
        }
        matches!(inner.phase, Phase::Closed(_))
    }

    /// Whether this broker still leads the partition in this share partition's epoch.
    pub(crate) fn is_current(&self, partition: &Partition) -> bool {
        partition.check_leader(self.leader_epoch).is_ok() && !partition.log().is_deleted()
    }

    fn close_if_outdated(&self, inner: &mut Inner) {
        if inner.active().is_some_and(|active| !self.is_current(&active.partition)) {
            self.close_locked(inner, None);
        }
    }

    /// Runs `change` unless the share partition is closed, and offers what that makes available.
    fn change(&self, change: impl FnOnce(&mut Active)) {
        let mut inner = self.inner.lock();
        if let Some(active) = inner.active() {
            change(active);
            inner.offer();
        }
    }

    /// Makes the task wake no later than `at_ms`.
    fn schedule(&self, active: &mut Active, at_ms: u64) {
        if at_ms < active.wakes_at_ms {
            active.wakes_at_ms = at_ms;
            self.changed.notify_one();
        }
    }

    /// Acquires records for a member. `admit` gets their size and whether a limit was reached, before anything changes.
    pub(crate) fn visit(
        self: &Arc<Self>,
        inbox: &Arc<Inbox>,
        wanted: &Wanted<'_>,
        admit: impl FnOnce(usize, bool) -> Admission,
    ) -> Visit {
        let inner = &mut *self.inner.lock();
        self.close_if_outdated(inner);
        if let Some(active) = inner.active() {
            active.refresh(wanted.settings);
        }
        // Members that were waiting come first.
        inner.offer();
        let must_wait = !wanted.may_overtake && inner.turns.belongs_to_another(inbox.owner);
        let (visit, joins) = match &mut inner.phase {
            Phase::Closed(reason) => return Visit::Closed(reason.clone()),
            Phase::Active(_) if inner.turns.is_held(inbox.owner) => (Visit::Queued, false),
            Phase::Active(active) if !must_wait => self.acquire(active, inbox.owner, wanted, admit),
            Phase::Active(_) | Phase::Loading => (Visit::Queued, true),
        };
        inner.turns.end_turn(inbox.owner);
        if joins {
            inner.turns.join(inbox);
        }
        inner.offer();
        visit
    }

    /// Also returns whether the member joins the queue.
    fn acquire(
        self: &Arc<Self>,
        active: &mut Active,
        owner: Owner,
        wanted: &Wanted<'_>,
        admit: impl FnOnce(usize, bool) -> Admission,
    ) -> (Visit, bool) {
        let Some(position @ (offset, bound)) = active.acquirable() else { return (Visit::Queued, true) };
        let stall = |active: &mut Active, visit| {
            active.stalled = Some(position);
            self.schedule(active, wanted.now_ms + STALL_MS);
            (visit, true)
        };
        // A leader that may have been replaced would deliver records that were accepted at its successor.
        if !active.partition.knows_end() {
            return stall(active, Visit::Queued);
        }
        let expected = usize::try_from(wanted.demand.max_records).unwrap_or(0).saturating_mul(2 * active.record_bytes);
        let max_bytes = expected.max(MIN_READ_BYTES).min(wanted.max_bytes);
        let mut read = match self.read(active, offset, max_bytes, wanted.at_least_one) {
            Ok(read) => read,
            // The log start offset has just moved.
            Err(ReadFailure::OutOfRange { .. }) if offset < active.partition.log().log_start_offset() => {
                return (Visit::Skipped, false);
            }
            Err(failure) => return (Visit::Failed(ShareError::Read(failure)), false),
        };
        if read.is_cold {
            self.load_records(active, offset, max_bytes.max(MIN_LOAD_BYTES), bound, wanted.cold_reads);
            return (Visit::Queued, true);
        }
        if read.is_remote {
            match self.download(active, offset, max_bytes, wanted, &mut read) {
                Polled::Ready => {}
                // Only once for each download: members repeat a failed fetch at once.
                Polled::Failed { is_new: true } => {
                    return (Visit::Failed(ShareError::Read(ReadFailure::NotLocal)), false);
                }
                _ => return stall(active, Visit::Queued),
            }
        }
        let log_batches = batches(&read).map(|(header, _)| log_batch(&header, &read));
        let plan = active.state.plan(log_batches, &wanted.demand, &active.limits);
        let (records, offsets) = covering(&read, &plan.acquired);
        // A plan from the headers of a failed map could archive records that were never delivered.
        if let Err(error) = check_records(&read.records) {
            return (Visit::Failed(ShareError::Read(ReadFailure::Records(error))), false);
        }
        if plan.is_empty() {
            return if wanted.at_least_one { stall(active, Visit::Queued) } else { (Visit::Left, false) };
        }
        if offsets > 0 {
            active.record_bytes = records.len().div_ceil(offsets);
            match admit(records.len(), plan.is_full || read.leaves_records(offset)) {
                Admission::Acquire => {}
                Admission::Wait => return stall(active, Visit::Left),
                Admission::Decline => return (Visit::Left, false),
            }
        }
        active.state.acquire(&plan, owner, wanted.now_ms, &active.limits);
        (active.loaded_offset, active.download, active.stalled) = (None, None, None);
        let due_ms = if active.state.needs_write() { 0 } else { wanted.now_ms + active.limits.lock_duration_ms };
        self.schedule(active, due_ms);
        (if offsets > 0 { Visit::Acquired(records, plan.acquired) } else { Visit::Skipped }, false)
    }

    fn read(
        &self,
        active: &Active,
        offset: i64,
        max_bytes: usize,
        at_least_one: bool,
    ) -> Result<PartitionRead, ReadFailure> {
        let consumer = ConsumerRead {
            read_committed: active.read_committed,
            may_use_follower: false,
            is_debugging: false,
            rack: None,
            is_isolated: false,
        };
        let params = Params {
            fetch_offset: offset,
            synced_offset: offset,
            log_start_offset: -1,
            max_bytes: i32::MAX,
            current_leader_epoch: self.leader_epoch,
            last_fetched_epoch: -1,
        };
        let cache = if active.loaded_offset == Some(offset) { Cache::Loaded } else { Cache::Unknown };
        active.partition.read(&ReadFor::Consumer(consumer), &params, Limit { max_bytes, at_least_one, cache })
    }

    /// Loads records into the page cache off the workers, and then offers them.
    fn load_records(self: &Arc<Self>, active: &mut Active, offset: i64, bytes: usize, bound: i64, reads: &ColdReads) {
        active.is_loading_records = true;
        let (led, partition, read_committed) = (self.clone(), active.partition.clone(), active.read_committed);
        let permits = reads.permits(&partition, Reader::Consumer);
        spawn::task(async move {
            permits.run(move || partition.load_records(Reader::Consumer, offset, bytes, bound, read_committed)).await;
            led.change(|active| (active.is_loading_records, active.loaded_offset) = (false, Some(offset)));
        });
    }

    /// Gives `read` its tiered records, or downloads them and then offers them.
    fn download(
        self: &Arc<Self>,
        active: &mut Active,
        offset: i64,
        max_bytes: usize,
        wanted: &Wanted<'_>,
        read: &mut PartitionRead,
    ) -> Polled {
        let limit = Limit { max_bytes, at_least_one: wanted.at_least_one, cache: Cache::Unknown };
        let (tiered, led) = (&wanted.cold_reads.tiered, Arc::downgrade(self));
        let offer = move || {
            if let Some(led) = led.upgrade() {
                led.change(|active| active.stalled = None);
            }
        };
        let wanted = download::Wanted { offset, max_bytes, limit, may_start: true };
        tiered.poll(&active.partition, wanted, read, &mut active.download, offer)
    }

    pub(super) fn pass_turn(&self, owner: Owner) {
        let mut inner = self.inner.lock();
        if inner.turns.end_turn(owner) {
            inner.offer();
        }
    }

    /// Applies valid acknowledgements, of which there is at least one. Returns the write to wait for, if they need one.
    pub(crate) fn acknowledge(
        &self,
        batches: &[AckBatch],
        owner: Owner,
        settings: &Settings,
        closes_session: bool,
        now_ms: u64,
    ) -> Result<Option<Stored>, ShareError> {
        let mut inner = self.inner.lock();
        self.close_if_outdated(&mut inner);
        let first = batches.first().map_or(0, |batch| batch.first);
        let active = inner.active().ok_or(ShareError::Ack(AckError::NotAcquired(first)))?;
        active.refresh(settings);
        // Some clients release their remaining records explicitly in the request that closes the session.
        let limits = if closes_session { active.limits.without_backoff() } else { active.limits };
        if !active.state.acknowledge(batches, owner, now_ms, &limits).map_err(ShareError::Ack)? {
            self.schedule(active, now_ms + settings.limits.lock_duration_ms);
            return Ok(None);
        }
        if batches.iter().any(AckBatch::releases) {
            active.schedule_backoffs();
        }
        let (waiter, stored) = oneshot::channel();
        active.waiters.push(waiter);
        self.changed.notify_one();
        Ok(Some(stored))
    }

    pub(super) fn release(&self, owner: Owner, end: SessionEnd, now_ms: u64) {
        self.change(|active| {
            let limits = if end == SessionEnd::Closed { active.limits.without_backoff() } else { active.limits };
            active.state.release(owner, now_ms, &limits);
            active.schedule_backoffs();
        });
        self.changed.notify_one();
    }

    /// Ends the loading.
    pub(crate) fn activate(&self, partition: Arc<Partition>, state: SharePartition, settings: &Settings) {
        let mut inner = self.inner.lock();
        if matches!(inner.phase, Phase::Loading) {
            inner.phase = Phase::Active(Box::new(Active {
                partition,
                state,
                limits: settings.limits,
                read_committed: settings.config.read_committed,
                waiters: Vec::new(),
                verification: Verification::Done,
                verified_last: false,
                is_loading_records: false,
                loaded_offset: None,
                download: None,
                stalled: None,
                record_bytes: INITIAL_RECORD_BYTES,
                wakes_at_ms: 0,
            }));
        }
    }

    /// Expires locks, offers records, and returns the work of the task, or `None` once the share partition is closed.
    pub(crate) fn step(&self, settings: &Settings, now_ms: u64, may_call: bool, may_archive: bool) -> Option<Work> {
        let mut inner = self.inner.lock();
        self.close_if_outdated(&mut inner);
        let has_sessions = inner.sessions > 0;
        let active = inner.active()?;
        active.refresh(settings);
        if now_ms >= active.wakes_at_ms {
            active.stalled = None;
            active.state.expire_locks(now_ms, &active.limits);
            active.wakes_at_ms = active.state.next_expiry_ms().unwrap_or(now_ms + IDLE_MS);
        }
        let call = if !may_call {
            None
        } else if active.verification == Verification::Due && !(active.verified_last && active.state.needs_write()) {
            (active.verification, active.verified_last) = (Verification::InFlight, true);
            Some(Call::Verify(active.state.stored_start_offset()))
        } else {
            active.verified_last = false;
            active.state.begin_write().map(|update| Call::Write(update, std::mem::take(&mut active.waiters)))
        };
        let undeliverable = if may_archive { active.state.undeliverable().collect() } else { Vec::new() };
        let wakes_at_ms = active.wakes_at_ms;
        let counts = active.state.take_counts();
        if matches!(call, Some(Call::Verify(_))) {
            inner.turns.begin_verification();
        }
        inner.offer();
        Some(Work { call, undeliverable, wakes_at_ms, has_sessions, counts })
    }

    pub(crate) fn end_write(&self, is_stored: bool) {
        self.change(|active| {
            active.state.end_write(is_stored);
            if !is_stored {
                // The restored locks may have expired.
                active.wakes_at_ms = 0;
            }
        });
    }

    /// Without sessions, nothing else detects that the group was deleted or that its offsets were altered.
    pub(crate) fn verify_if_unused(&self) {
        let mut inner = self.inner.lock();
        if inner.sessions == 0
            && let Some(active) = inner.active()
        {
            active.verification = Verification::Due;
            self.changed.notify_one();
        }
    }

    pub(crate) fn end_verification(&self) {
        let mut inner = self.inner.lock();
        // If a session has attached during the call, another verification stays due.
        if let Some(active) = inner.active().filter(|active| active.verification == Verification::InFlight) {
            active.verification = Verification::Done;
        }
        inner.turns.admit_verified();
        inner.offer();
    }

    pub(crate) fn dead_letters_written(&self, written: &[Undeliverable]) {
        self.change(|active| active.state.dead_letters_written(written));
    }

    pub(crate) fn drop_undeliverable(&self) {
        self.change(|active| active.state.drop_undeliverable());
    }
}
