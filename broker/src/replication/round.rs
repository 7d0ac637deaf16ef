//! The work of a fetch round for one partition: builds its request, and applies the response to its log.

use std::sync::{Arc, Weak};

use jackdaw_broker_core::fetch::session::Params;
use jackdaw_protocol::PartitionId;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::fetch_response::PartitionData;
use jackdaw_protocol::messages::{FetchResponse, ResponseError};
use jackdaw_protocol::records::Batch;
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{AppendError, Arrival, Log, StorageError, confirmed_batches};
use parking_lot::Mutex;

use crate::errors::reason;
use crate::partition::follower::{Answer, NextStep, Refusal, divergence_reason, judge};
use crate::partition::resume::{EPOCHS, Resume, Source};
use crate::partition::{Partition, View};

/// A response with at most this many bytes of records is appended on the fetcher's own task, without a thread switch.
const SMALL_BYTES: usize = 256 << 10;

/// Topic id and partition.
pub(super) type Key = PartitionId;

/// A partition that this broker follows, and the leader epoch of that assignment.
#[derive(Clone)]
pub(super) struct Followed {
    /// The local replica.
    pub(super) partition: Arc<Partition>,
    /// The leader epoch in which the partition was assigned to the fetcher.
    pub(super) epoch: i32,
    /// Keeps two fetchers from working on the partition at once when it moves between them.
    pub(super) turn: FetcherToken,
    /// The last failure that was logged for the partition.
    pub(super) last_failure: LastLoggedFailure,
}

/// The last logged failure of a partition. It suppresses duplicates, because a failure recurs in each round until its cause is
/// fixed.
#[derive(Clone, Default)]
pub(super) struct LastLoggedFailure(Arc<Mutex<Option<String>>>);

impl LastLoggedFailure {
    /// Records `failure`, and returns whether it differs from the previous one.
    fn is_new(&self, failure: String) -> bool {
        let mut last = self.0.lock();
        let is_new = last.as_ref() != Some(&failure);
        *last = Some(failure);
        is_new
    }

    /// Clears the failure once the partition makes progress again.
    fn forget(&self) {
        *self.0.lock() = None;
    }
}

/// Ensures that only one fetcher at a time works on a partition. With two, one could append between the other's sync and its
/// request, whose fetch offset states what is on disk, or truncate records that the other has fetched since. So a fetcher holds
/// this token during a round, and the next fetcher waits until it is released.
#[derive(Clone, Default)]
pub(super) struct FetcherToken {
    own: Arc<()>,
    before: Vec<Weak<()>>,
}

impl FetcherToken {
    /// The token for the next fetcher, which waits for this one and its predecessors.
    pub(super) fn next(&self) -> FetcherToken {
        let before = self.before.iter().filter(|turn| turn.strong_count() > 0).cloned();
        FetcherToken { own: Arc::default(), before: before.chain([Arc::downgrade(&self.own)]).collect() }
    }

    /// Whether all earlier fetchers have finished their work on the partition.
    pub(super) fn has_come(&self) -> bool {
        self.before.iter().all(|turn| turn.strong_count() == 0)
    }
}

/// The result of a fetch round for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RoundResult {
    /// The round succeeded for this partition.
    Fine {
        /// The bytes appended.
        bytes: usize,
        /// The number of offsets that the log still lacks below the leader's high watermark.
        lag: i64,
    },
    /// The records were not appended, and must be requested again.
    Retry,
    /// The log must be truncated before the next request.
    Truncate(Truncation),
    /// The leader has the next records only in tiered storage. `local_start` is the leader's local log start offset; `None` if
    /// the leader runs an earlier release, which does not send it.
    MovedToTieredStorage { local_start: Option<i64> },
    /// The partition failed, and is fetched again after a backoff.
    BackOff,
    /// There is no disk space for what the leader has sent, or for a truncation.
    Full,
    /// The log was deleted, or the leader epoch has changed.
    Gone,
}

/// A truncation that a Fetch response requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Truncation {
    /// The new log end offset.
    offset: i64,
    /// All records are discarded, and the log restarts at `offset`.
    starts_over: bool,
    reason: Reason,
    /// The leader's high watermark.
    high_watermark: i64,
}

impl Truncation {
    /// If the truncation removes a diverged tail, replaces its reason with the more specific [`divergence_reason`].
    pub(super) fn after_elections(self, log: &Log, last_uncertain: Option<i32>) -> Truncation {
        let is_tail = self.reason == Reason::Diverged && !self.starts_over;
        if is_tail { Truncation { reason: divergence_reason(log, self.offset, last_uncertain), ..self } } else { self }
    }
}

/// Whether a partition is ready for the next Fetch request.
pub(super) enum Position {
    /// All records below the fetch offset are on disk, so the partition can be fetched with these parameters.
    Synced(Params),
    /// The log has unsynced records.
    Unsynced,
    /// The log directory is offline, hangs or is closing, or the log is corrupt.
    Unavailable,
}

/// The fetch parameters for a partition. They acknowledge every record below the fetch offset, so those must be synced.
/// `max_bytes` maps the largest batch that the topic accepts to the fetch size.
pub(super) fn position(followed: &Followed, max_bytes: impl Fn(usize) -> usize) -> Position {
    let (partition, log) = (&followed.partition, followed.partition.log());
    if !log.dir_handle().is_available() || log.quarantine().is_some() {
        return Position::Unavailable;
    }
    // No unsynced records can arrive after this check, because only this fetcher appends records that are not already in tiered storage.
    if partition.on_disk_of(&log) < log.log_end_offset() {
        return if has_disk(partition) { Position::Unsynced } else { Position::Unavailable };
    }
    let max_bytes = max_bytes(partition.with_config(|config| config.max_message_bytes));
    Position::Synced(partition.read_locked(|| ask(&log, followed.epoch, max_bytes)))
}

/// The fetch parameters for a partition that may have unsynced records, for a leader that reads the synced offset. `None` if the
/// leader epoch has changed, because another fetcher may then be replacing the records.
pub(super) fn params_during_sync(followed: &Followed, max_bytes: impl Fn(usize) -> usize) -> Option<Params> {
    let Followed { partition, epoch, .. } = followed;
    let log = partition.log();
    let max_bytes = max_bytes(partition.with_config(|config| config.max_message_bytes));
    let params = partition.read_locked(|| ask(&log, *epoch, max_bytes));
    let synced_offset = partition.on_disk_of(&log).min(params.fetch_offset);
    partition.follows_in(*epoch).then_some(Params { synced_offset, ..params })
}

/// Logs a failed sync, once for each cause.
pub(super) fn report_sync_error(followed: &Followed, error: &StorageError) {
    if !matches!(error, StorageError::Deleted { .. }) && is_news(followed, error) {
        let (topic, partition) = (followed.partition.topic(), followed.partition.index());
        tracing::error!(%topic, partition, %error, "cannot fsync the replica's log: it is not fetching from the leader");
    }
}

/// The parameters if the whole log is synced.
fn ask(log: &Log, epoch: i32, max_bytes: usize) -> Params {
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    Params {
        fetch_offset: end,
        synced_offset: end,
        log_start_offset: log.durable_log_start(),
        max_bytes: i32::try_from(max_bytes).unwrap_or(i32::MAX),
        current_leader_epoch: epoch,
        // The epoch of the last record. An empty log has none, and cannot diverge.
        last_fetched_epoch: if start == end { -1 } else { log.latest_epoch().unwrap_or(-1) },
    }
}

/// One partition of a response.
pub(super) type Fetched = (Key, Arc<Followed>, PartitionData);

/// The result of handling one partition of a response.
pub(super) type Outcome = (Key, Arc<Followed>, RoundResult);

/// Whether a response has so few bytes of records that appending them inline is cheaper than a thread switch.
pub(super) fn is_small(response: &FetchResponse) -> bool {
    response.responses.iter().flat_map(|topic| &topic.partitions).map(record_bytes).sum::<usize>() <= SMALL_BYTES
}

/// Whether the replica has every committed record, and `data` adds few bytes.
pub(super) fn lacks_little(followed: &Followed, data: &PartitionData) -> bool {
    data.high_watermark <= followed.partition.log().log_end_offset() && record_bytes(data) <= SMALL_BYTES
}

pub(super) fn record_bytes(data: &PartitionData) -> usize {
    data.records.as_ref().map_or(0, |records| records.len())
}

/// Whether [`take`] only writes to the page cache. It may sync when it deletes segments, stores a removal offset, or appends a
/// first batch that begins below the log start offset.
pub(super) fn only_appends(followed: &Followed, data: &PartitionData) -> bool {
    let log = followed.partition.log();
    let start = log.log_start_offset();
    data.log_start_offset <= start
        && !data.has_field(fields::REMOVAL_OFFSET)
        && (record_bytes(data) == 0 || start == 0 || start < log.log_end_offset())
}

/// Handles the response for one partition: appends its records, and adopts its high watermark and log start offset.
pub(super) fn take(followed: &Followed, data: PartitionData, now_ms: i64) -> RoundResult {
    let (high_watermark, log_start) = (data.high_watermark, data.log_start_offset);
    let result = judge_and_append(followed, data, now_ms);
    // Never adopt the high watermark from a response that reports divergence (KAFKA-14704). A follower with a full disk adopts
    // both offsets too, because only the leader's log start offset frees its space.
    if matches!(result, RoundResult::Fine { .. } | RoundResult::Full) {
        follow(followed, high_watermark, log_start);
    }
    result
}

fn judge_and_append(followed: &Followed, data: PartitionData, now_ms: i64) -> RoundResult {
    let Followed { partition, epoch, .. } = followed;
    let log = partition.log();
    if log.is_deleted() || partition.leader_epoch() != *epoch {
        return RoundResult::Gone;
    }
    let answer = Answer {
        error: refusal(data.error_code),
        diverging: (data.diverging_epoch.epoch >= 0)
            .then_some((data.diverging_epoch.epoch, data.diverging_epoch.end_offset)),
        high_watermark: data.high_watermark,
        log_start: data.log_start_offset,
    };
    // The offset below which the log is known to match the leader's: its end if this leader sent the last records, else the high
    // watermark.
    let same = if log.latest_epoch() == Some(*epoch) { log.log_end_offset() } else { log.high_watermark() };
    let verdict = judge(&answer, log.as_ref(), same);
    let (topic, index, end) = (partition.topic(), partition.index(), log.log_end_offset());
    let high_watermark = answer.high_watermark;
    let truncation =
        |offset, starts_over, reason| RoundResult::Truncate(Truncation { offset, starts_over, reason, high_watermark });
    match verdict {
        NextStep::Append if must_start_over(&data, &log) => {
            match resume(partition, &data) {
                Resume::Continue => return append(followed, &answer, data, now_ms),
                Resume::Truncate(offset) => {
                    tracing::info!(%topic, partition = index, end, offset, "resuming the copy of a compacted log at the start of its open transaction");
                    return truncation(offset, false, Reason::Compaction);
                }
                Resume::StartOver => {}
            }
            tracing::warn!(
                %topic, partition = index, end, removal_offset = data.field(fields::REMOVAL_OFFSET),
                "the leader has compacted away tombstones or transaction markers that this replica lacks: discarding the \
                 replica's log and copying it again"
            );
            truncation(answer.log_start, true, Reason::Compaction)
        }
        NextStep::Append => append(followed, &answer, data, now_ms),
        NextStep::Truncate(offset) => {
            let (leader_epoch, leaders_end) = answer.diverging.unwrap_or_default();
            if offset < log.high_watermark() {
                let high_watermark = log.high_watermark();
                tracing::warn!(
                    %topic, partition = index, offset, high_watermark, leader_epoch, leaders_end,
                    "truncating below the high watermark: the leader lacks committed records, after an unclean leader election or the loss of unsynced writes"
                );
            }
            tracing::info!(%topic, partition = index, end, offset, leader_epoch, leaders_end, "truncating to the offset where the log diverges from the leader's");
            truncation(offset, false, Reason::Diverged)
        }
        NextStep::RestartAt(offset) => {
            tracing::info!(%topic, partition = index, end, offset, "truncating the whole log and resuming at the leader's log start offset: the leader has deleted the records before it");
            truncation(offset, true, Reason::Diverged)
        }
        NextStep::RestartAtTieredEnd => {
            RoundResult::MovedToTieredStorage { local_start: data.field(fields::LOCAL_START) }
        }
        NextStep::BackOff | NextStep::AwaitMetadata => {
            tracing::debug!(%topic, partition = index, epoch, error = %reason(data.error_code, None), "the leader returned a fetch error for the partition");
            RoundResult::BackOff
        }
    }
}

/// Truncates a log, which waits for the disk. The leader's high watermark is adopted from a later response.
pub(super) fn truncate(followed: &Followed, truncation: Truncation, view: &View) -> RoundResult {
    let Followed { partition, epoch, .. } = followed;
    let Truncation { offset, starts_over, reason, high_watermark } = truncation;
    let (topic, index) = (partition.topic(), partition.index());
    let done = match starts_over {
        true => partition.restart_at(*epoch, offset, reason),
        false => partition.truncate(*epoch, offset, reason),
    };
    let done = done.or_else(|error| {
        if error.is_full_disk() && truncate_in_place(followed, truncation)? { Ok(true) } else { Err(error) }
    });
    match done {
        Ok(true) => {
            followed.last_failure.forget();
            partition.shorten_copy();
            report_discarded_acks(partition, reason, view);
            RoundResult::Fine { bytes: 0, lag: (high_watermark - partition.log().log_end_offset()).max(0) }
        }
        Ok(false) | Err(StorageError::Deleted { .. }) => RoundResult::Gone,
        Err(error) => {
            if is_news(followed, &error) {
                tracing::error!(%topic, partition = index, %error, "truncating the replica's log failed");
            }
            if error.is_full_disk() { RoundResult::Full } else { RoundResult::BackOff }
        }
    }
}

fn report_discarded_acks(partition: &Partition, reason: Reason, view: &View) {
    let records = partition.take_discarded_acks();
    // A log that starts over because of the leader's compaction loses no records, because it is copied from the leader again.
    if records > 0 && reason != Reason::Compaction {
        view.count_discarded_acks(records);
        tracing::warn!(
            topic = %partition.topic(), partition = partition.index(), records,
            "discarded records that were acknowledged with acks=1, because the new leader lacks them; `jackdaw log discarded` \
             prints those that are kept"
        );
    }
}

/// Does the part of a truncation that needs no free space, and returns whether the log became shorter.
fn truncate_in_place(followed: &Followed, truncation: Truncation) -> Result<bool, StorageError> {
    let Followed { partition, epoch, .. } = followed;
    let Truncation { offset, starts_over, reason, .. } = truncation;
    let _role = partition.lock_role();
    let is_shorter = partition.follows_in(*epoch) && partition.log().truncate_in_place(offset, starts_over, reason)?;
    partition.wake_fetches();
    Ok(is_shorter)
}

/// Whether the log may depend on a tombstone or marker that the leader has removed. The leader considers an empty log safe,
/// but one that retention has emptied can still have an open transaction.
fn must_start_over(data: &PartitionData, log: &Log) -> bool {
    let is_empty = log.log_start_offset() == log.log_end_offset();
    data.has_field(fields::START_OVER)
        || (data.has_field(fields::REMOVAL_OFFSET) && is_empty && log.first_unstable_offset().is_some())
}

fn source_of(data: &PartitionData) -> Option<Source> {
    data.field(fields::COPY_SOURCE).map(|it| Source { epochs: it.epochs.iter().take(EPOCHS).copied().collect(), ..it })
}

/// For a log that [`must_start_over`], decides whether its partial copy of the leader's log can be resumed instead.
fn resume(partition: &Partition, data: &PartitionData) -> Resume {
    let known = source_of(data).zip(data.field(fields::REMOVAL_OFFSET));
    known.map_or(Resume::StartOver, |(source, removal_offset)| partition.resume_copy(&source, removal_offset))
}

/// The batches of one partition in a response. Most have one, which needs no allocation.
#[derive(Default)]
struct Batches {
    only: Option<Batch>,
    several: Vec<Batch>,
}

impl Batches {
    fn push(&mut self, batch: Batch) {
        if self.as_slice().is_empty() {
            self.only = Some(batch);
        } else {
            self.several.extend(self.only.take().into_iter().chain([batch]));
        }
    }

    fn as_slice(&self) -> &[Batch] {
        if self.several.is_empty() { self.only.as_slice() } else { &self.several }
    }
}

/// When the records of a response reached the leader. Only a leader of an earlier release sends committed ones without that time.
fn arrival_of(data: &PartitionData, log: &Log) -> Arrival {
    match data.field(fields::ARRIVAL) {
        Some(arrival_ms) => Arrival::At(arrival_ms),
        None if data.high_watermark <= log.log_end_offset() => Arrival::Now,
        None => Arrival::Unknown,
    }
}

fn append(followed: &Followed, answer: &Answer, data: PartitionData, now_ms: i64) -> RoundResult {
    let Followed { partition, epoch, .. } = followed;
    let (topic, index) = (partition.topic(), partition.index());
    if let Some(offset) = data.field(fields::REPLICATED_OFFSET) {
        partition.set_replicated_offset(offset);
    }
    let removal_offset = data.field(fields::REMOVAL_OFFSET);
    let offsets = |log: &Log| log.log_start_offset()..log.log_end_offset();
    let copy = source_of(&data).map(|source| (offsets(&partition.log()), source));
    let arrival = arrival_of(&data, &partition.log());
    let records = data.records.unwrap_or_default();
    let bytes = records.len();
    // The batches before a corrupt one are appended, so that they survive when the leader steps down.
    let mut batches = Batches::default();
    let split = Batch::split_all(records).try_for_each(|batch| batch.map(|batch| batches.push(batch)));
    let batches = batches.as_slice();
    if bytes > 0 && batches.is_empty() {
        match split {
            Ok(()) if is_news(followed, &"incomplete batch") => {
                tracing::error!(%topic, partition = index, bytes, "the leader sent an incomplete record batch");
            }
            Err(error) if is_news(followed, &error) => {
                tracing::error!(%topic, partition = index, %error, "the leader sent corrupt records");
            }
            _ => {}
        }
        return RoundResult::BackOff;
    }
    // Reject batches of a later leader epoch. A former leader may have truncated its file and appended to it while `sendfile`
    // still had its pages queued. Appending those new batches after the truncated ones would hide the divergence permanently,
    // because a fetch compares only the last epoch (KAFKA-18723).
    if let Some(later) = batches.iter().map(|batch| batch.header().leader_epoch()).find(|later| later > epoch) {
        if is_news(followed, &"later leader epoch") {
            tracing::warn!(
                %topic, partition = index, epoch, batch_epoch = later,
                "discarding a fetch response with records of a later leader epoch"
            );
        }
        return RoundResult::BackOff;
    }
    let batches = confirmed_batches(batches);
    let end = if batches.is_empty() {
        Ok(partition.log().log_end_offset())
    } else {
        // The fetched records lack whatever the leader's compaction has removed, and this replica may later lead and serve them
        // to other followers. So it adopts the leader's removal offset.
        let inherited = removal_offset.map_or(Ok(()), |offset| partition.log().raise_removal_offset(offset));
        inherited
            .map_err(AppendError::from)
            .and_then(|()| partition.append_replicated(*epoch, batches, answer.high_watermark, arrival, now_ms))
    };
    match end {
        Ok(end) => {
            if let Some((before, source)) = copy {
                partition.extend_copy(before, source, end);
            }
            if bytes > 0 {
                followed.last_failure.forget();
            }
            RoundResult::Fine { bytes, lag: (answer.high_watermark - end).max(0) }
        }
        Err(AppendError::Fenced { .. } | AppendError::Storage(StorageError::Deleted { .. })) => RoundResult::Gone,
        // The log has moved to another directory. Fetch the records again, and append them there.
        Err(AppendError::Storage(StorageError::Moved { .. })) => RoundResult::Retry,
        Err(error) => {
            if is_news(followed, &error) {
                tracing::error!(%topic, partition = index, %error, "cannot append the records fetched from the leader");
            }
            match error {
                AppendError::Storage(error) if error.is_full_disk() => RoundResult::Full,
                _ => RoundResult::BackOff,
            }
        }
    }
}

/// Whether a failure should be logged: not if an earlier round has logged it, nor if the log directory is offline or closing.
fn is_news(followed: &Followed, failure: &impl ToString) -> bool {
    has_disk(&followed.partition) && followed.last_failure.is_new(failure.to_string())
}

/// Whether the partition's log directory is online and not closing. An offline directory has already logged its failure.
fn has_disk(partition: &Partition) -> bool {
    let handle = partition.dir_handle();
    handle.dir().is_online() && !handle.dir().is_closing()
}

/// Adopts the high watermark and the log start offset that came with records, which may not be synced yet.
fn follow(followed: &Followed, high_watermark: i64, log_start: i64) {
    let Followed { partition, epoch, .. } = followed;
    if let Err(error) = partition.follow(*epoch, high_watermark, log_start) {
        tracing::warn!(topic = %partition.topic(), partition = partition.index(), %error, "cannot advance the log start offset to the leader's");
    }
}

fn refusal(code: i16) -> Option<Refusal> {
    match ResponseError::try_from_code(code) {
        None if code == 0 => None,
        Some(ResponseError::OffsetOutOfRange) => Some(Refusal::OutOfRange),
        Some(ResponseError::OffsetMovedToTieredStorage) => Some(Refusal::MovedToTieredStorage),
        Some(ResponseError::FencedLeaderEpoch) => Some(Refusal::FencedEpoch),
        _ => Some(Refusal::NotYet(code)),
    }
}

#[cfg(test)]
mod tests;
