//! Applies the source's reply for one partition to its log. Everything here may wait for the disk.

use std::ops::Range;
use std::sync::Arc;

use jackdaw_broker_core::metadata::mirrors::Cause;
use jackdaw_broker_core::mirroring::batches::{self, Bounds, Checked, Rejected};
use jackdaw_broker_core::mirroring::gaps::Verdict;
use jackdaw_broker_core::mirroring::progress::Copied;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::AppendError;

use super::audit::end_of;
use super::compare::{check_adopted, conclude, diverge};
use super::confirm::{Fetched, Unconfirmed};
use super::outcome::{Next, Outcome};
use super::request::Reply;
use super::transactions;
use crate::mirror::led::{Led, Task};
use crate::mirror::replica::MirrorError;
use crate::partition::follower::truncation_point;

/// The most bytes for one append, unless a single batch is larger: the fetches of followers need the log's lock too.
const APPEND_BYTES: usize = 1 << 20;

/// What to do with one log.
pub(super) enum Work {
    /// The reply to a fetch from offset `from`, in this leader epoch of the source.
    Apply { from: i64, source_epoch: i32, reply: Reply },
    /// Append batches whose gaps the source has confirmed.
    Append(Fetched),
    /// Restart the log after these offsets, which the metadata counts as lost.
    Skip(Range<i64>),
    /// Advance the log start offset.
    Trim(i64),
}

/// What an [`apply`] leaves in addition to its [`Next`].
#[derive(Default)]
struct Effects {
    /// Set only for a log that agrees with the source's, because the log start offset then follows the source's.
    copied: Option<(Copied, i64)>,
    unconfirmed: Option<Unconfirmed>,
    /// The offsets that the source has deleted before they were copied.
    expired: Option<Range<i64>>,
}

/// The result of [`run`].
pub(super) enum Step {
    Done(Outcome),
    /// Continues with [`Work::Append`].
    Confirm(Arc<Led>, Unconfirmed),
    /// Continues with [`Work::Skip`].
    Announce(Arc<Led>, Range<i64>),
}

pub(super) fn run(led: Arc<Led>, work: Work, now_ms: i64) -> Step {
    let mut effects = Effects::default();
    let next = match work {
        Work::Trim(offset) => led.leader().follow_source_start(offset).map(|()| Next::Continue),
        Work::Apply { from, .. } if from != led.position().offset => Ok(Next::Superseded),
        Work::Apply { from, source_epoch, reply } => apply(&led, from, source_epoch, reply, &mut effects, now_ms),
        Work::Append(fetched) => copy(&led, fetched, &mut effects, now_ms),
        Work::Skip(expired) if expired.start != led.partition.log().log_end_offset() => Ok(Next::Superseded),
        Work::Skip(expired) => skip(&led, &expired),
    };
    if let Some(expired) = effects.expired {
        return Step::Announce(led, expired);
    }
    match effects.unconfirmed {
        Some(unconfirmed) => Step::Confirm(led, unconfirmed),
        None => Step::Done(Outcome { led, copied: effects.copied, next: next.unwrap_or_else(Next::from) }),
    }
}

fn apply(
    led: &Led,
    from: i64,
    source_epoch: i32,
    reply: Reply,
    effects: &mut Effects,
    now_ms: i64,
) -> Result<Next, MirrorError> {
    let (log_start, fetched) = match reply {
        Reply::Diverged { epoch, end_offset } => {
            return diverge(led, truncation_point((epoch, end_offset), led.partition.log().as_ref()));
        }
        Reply::OutOfRange { log_start, .. } if log_start > from => (log_start, None),
        Reply::OutOfRange { high_watermark, .. } if high_watermark < from => return diverge(led, high_watermark),
        Reply::OutOfRange { .. } => {
            return Ok(Next::Retry(format!("the source reports that offset {from} is out of range")));
        }
        Reply::Records { records, high_watermark, log_start } => {
            let (end, is_empty) = (led.position(), led.partition.log().log_start_offset() >= from);
            let bounds = Bounds { end, is_empty, local_epoch: led.epoch, source_epoch, high_watermark };
            let checked = batches::check(records, &bounds);
            if let Some(Rejected::Overlaps { base_offset }) = checked.rejected {
                return diverge(led, base_offset);
            }
            (log_start, Some((checked, bounds)))
        }
    };
    if let Some(next) = check_adopted(led, log_start, now_ms)? {
        return Ok(next);
    }
    if led.task == Task::Compare {
        return conclude(led);
    }
    let Some((checked, bounds)) = fetched else { return restart(led, log_start, effects) };
    let unchanged = Copied { high_watermark: bounds.high_watermark, end_offset: from, ..Copied::default() };
    effects.copied = Some((unchanged, log_start));
    let fetched = Fetched { checked, bounds, log_start, lost: 0 };
    if led.task == Task::Rewind {
        return Ok(Next::Rewound);
    }
    let Some(removed) = transactions::removed(led, from) else {
        return Ok(Next::CheckTransactions { source_start: log_start });
    };
    let has_gap = fetched.checked.has_gap && !fetched.checked.batches.is_empty();
    // A transaction that the source has removed ends with the next batches. Without any to come, it fails the topic.
    let awaits_batches = fetched.checked.batches.is_empty() && from != bounds.high_watermark;
    let needs_confirmation = has_gap || !(removed.is_empty() || awaits_batches);
    if !needs_confirmation {
        return copy(led, fetched, effects, now_ms);
    }
    if has_gap
        && !bounds.is_empty
        && let Some(next) = check_gap(led, &fetched.checked.batches, log_start, now_ms)
    {
        return Ok(next);
    }
    match Unconfirmed::new(led, fetched, removed) {
        Ok(unconfirmed) => effects.unconfirmed = Some(unconfirmed),
        Err(next) => return Ok(next),
    }
    Ok(Next::Continue)
}

/// Appends the batches, and records the progress.
fn copy(led: &Led, fetched: Fetched, effects: &mut Effects, now_ms: i64) -> Result<Next, MirrorError> {
    let Fetched { checked, bounds, log_start, lost } = fetched;
    let progress = Copied { high_watermark: bounds.high_watermark, ..Copied::default() };
    let progress = &mut effects.copied.insert((progress, log_start)).0;
    let end = end_of(&checked.batches);
    // A single response with the whole log is consistent.
    let reaches_end = end.is_none_or(|end| end >= bounds.high_watermark);
    let is_whole_log = bounds.is_empty && reaches_end;
    if checked.has_gap && !is_whole_log {
        led.partition.mirror().track(|tracker| tracker.unchecked.pass_gap(bounds.end.offset));
    }
    let next = append(led, checked, &bounds, progress, now_ms);
    progress.end_offset = led.partition.log().log_end_offset();
    if progress.end_offset > bounds.end.offset {
        led.lost.lock().pass(lost);
    }
    if end == Some(progress.end_offset) {
        *led.removed_transactions.lock() = Some((progress.end_offset, Vec::new()));
    }
    if bounds.is_empty || progress.end_offset >= bounds.high_watermark {
        led.watch.lock().needs_nothing();
    }
    next
}

/// The source's log starts at `offset`, beyond the end of this one.
fn restart(led: &Led, offset: i64, effects: &mut Effects) -> Result<Next, MirrorError> {
    let end = led.partition.log().log_end_offset();
    let is_new = end == 0 && led.stored.caught_up_ms.or(led.partition.mirror().track(|it| it.caught_up_ms())).is_none();
    // After the rewind of an adopted log that could not be compared, this is a first copy too.
    if is_new || offset <= end || (led.task == Task::Rewind && !led.stored.is_matched()) {
        return led.leader().restart_at(offset).map(|()| Next::Moved);
    }
    effects.expired = Some(end..offset);
    Ok(Next::Continue)
}

fn skip(led: &Led, expired: &Range<i64>) -> Result<Next, MirrorError> {
    let (topic, partition, end, offset) = (led.partition.topic(), led.partition.index(), expired.start, expired.end);
    led.leader().restart_at(offset)?;
    led.lost.lock().pass(offset - end);
    tracing::warn!(%topic, partition, end, offset, "the source deleted records before they were mirrored; resuming at its log start offset");
    Ok(Next::Moved)
}

fn append(led: &Led, checked: Checked, bounds: &Bounds, copied: &mut Copied, now_ms: i64) -> Result<Next, MirrorError> {
    let (partition, end, is_empty) = (&led.partition, bounds.end, bounds.is_empty);
    copied.is_first = is_empty && !checked.batches.is_empty();
    match append_in_steps(led, end.offset, &checked.batches, copied, now_ms) {
        // No log can span this gap, but an empty one can start after it.
        Err(MirrorError::Append(AppendError::NotNext { base_offset, end })) => {
            if partition.log().log_start_offset() == end {
                return led.leader().restart_at(base_offset).map(|()| Next::Moved);
            }
            return Ok(Next::Corrupt(format!("the source's offsets jump from {end} to {base_offset}")));
        }
        appended => appended?,
    }
    let Some(rejected) = checked.rejected else { return Ok(Next::Continue) };
    Ok(match rejected {
        Rejected::EpochAhead { epoch } => Next::EpochAhead(epoch, rejected.to_string()),
        Rejected::OldFormat { .. } => bad_batch(led, &rejected.to_string()),
        Rejected::Corrupt { .. } | Rejected::Overlaps { .. } => Next::Corrupt(rejected.to_string()),
    })
}

fn append_in_steps(
    led: &Led,
    mut end: i64,
    mut batches: &[Batch],
    copied: &mut Copied,
    now_ms: i64,
) -> Result<(), MirrorError> {
    while !batches.is_empty() {
        let mut bytes = 0;
        let is_full = |batch: &Batch| {
            bytes += batch.size_in_bytes();
            bytes >= APPEND_BYTES
        };
        let (step, rest) = batches.split_at(batches.iter().position(is_full).map_or(batches.len(), |last| last + 1));
        end = led.leader().append(end, step, now_ms)?;
        copied.bytes += bytes as u64;
        copied.records += step.iter().map(|batch| u64::from(batch.header().record_count().unsigned_abs())).sum::<u64>();
        copied.newest_ms = step.last().map(|batch| batch.header().max_timestamp()).filter(|ms| *ms >= 0);
        batches = rest;
    }
    Ok(())
}

/// The source has compacted records that this log lacks. That is harmless unless a tombstone was among them.
/// The gap shows compaction whatever the local `cleanup.policy` is.
fn check_gap(led: &Led, batches: &[Batch], source_start: i64, now_ms: i64) -> Option<Next> {
    let (index, end) = (led.partition.index(), led.partition.log().log_end_offset());
    // Until a leader has reported when the first copy began, the creation of the topic is the earliest possible time.
    let stored_ms = led.stored.caught_up_ms.or(led.matched_ms.get().copied()).unwrap_or(led.since_ms);
    let at_source_ms = led.watch.lock().retention_ms();
    let (retention_ms, is_late) = led.track(|tracker, local_ms| {
        let retention_ms = local_ms.min(at_source_ms.unwrap_or(i64::MAX));
        (retention_ms, tracker.may_miss_tombstones(Some(stored_ms), retention_ms, now_ms))
    });
    // Without the source's settings, the local value is only a default. The audit and the recheck do not need it.
    let knows_retention = at_source_ms.is_some() || led.partition.with_config(|config| config.compact);
    let verdict = led.watch.lock().check(end, batches, now_ms);
    let reason = match verdict {
        Verdict::ReadSetting => return Some(Next::Retry("waiting for the source's delete.retention.ms".to_owned())),
        _ if is_late && knows_retention => format!(
            "partition {index} lagged for longer than delete.retention.ms ({retention_ms}, or a lower value during the lag), \
             and the source has compacted it, so tombstones may be missing; `jackdaw mirror rewind` \
             copies the topic again; if that takes longer than this setting, raise it at the source first"
        ),
        Verdict::Audit => return Some(Next::Audit { source_start }),
        Verdict::Append => return None,
    };
    Some(Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: None })
}

/// The failure for a batch that no retry will make usable.
pub(super) fn bad_batch(led: &Led, what: &str) -> Next {
    let reason = format!(
        "partition {}: {what}; repair or delete those records at the source, then run `jackdaw mirror resume`",
        led.partition.index()
    );
    Next::Fail { cause: Cause::BadBatch, reason, diverged_at: None }
}
