//! Applies the source's reply for one partition to its log. Everything here may wait for the disk.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_broker_core::metadata::mirrors::Cause;
use jackdaw_broker_core::mirroring::batches::{self, Bounds, Position, Rejected};
use jackdaw_broker_core::mirroring::progress::Copied;
use jackdaw_protocol::records::Batch;
use jackdaw_storage::AppendError;

use super::request::Reply;
use crate::mirror::led::Led;
use crate::mirror::replica::MirrorError;
use crate::partition::follower::truncation_point;

/// The most bytes for one append, unless a single batch is larger: the fetches of followers need the log's lock too.
const APPEND_BYTES: usize = 1 << 20;

/// What to do with one log.
pub(super) enum Work {
    /// The reply to a fetch from offset `from`, in this leader epoch of the source.
    Apply { from: i64, source_epoch: i32, reply: Reply },
    /// Advance the log start offset.
    Trim(i64),
}

/// How a partition continues.
pub(super) enum Next {
    /// From the position after the reply.
    Continue,
    /// The log does not end where the request assumed.
    Superseded,
    /// The log has a new end. The source had deleted `lost` offsets before they were copied.
    Moved { lost: i64 },
    /// The log is a prefix of the source's, which ends a rewind.
    Rewound,
    /// The replicas have not acknowledged earlier records.
    Stalled,
    /// After a pause, for this reason.
    Retry(String),
    /// The same, but only a few times.
    Corrupt(String),
    /// The local leader epoch must be raised above this one.
    EpochAhead(i32, String),
    /// The topic needs an operator.
    Fail { cause: Cause, reason: String, diverged_at: Option<i64> },
}

/// The result of a [`Work`].
pub(super) struct Outcome {
    pub(super) led: Arc<Led>,
    /// With the source's log start offset.
    pub(super) copied: Option<(Copied, i64)>,
    pub(super) next: Next,
}

impl From<MirrorError> for Next {
    fn from(error: MirrorError) -> Next {
        match error {
            MirrorError::Superseded => Next::Superseded,
            MirrorError::Append(error) => Next::Retry(format!("cannot write to the local log: {error}")),
        }
    }
}

/// The end of a partition's log.
pub(super) fn position(led: &Led) -> Position {
    let log = led.partition.log();
    Position {
        offset: log.log_end_offset(),
        last_epoch: led.partition.read_locked(|| log.latest_epoch()).unwrap_or(-1),
    }
}

pub(super) fn run(led: Arc<Led>, work: Work, now_ms: i64) -> Outcome {
    let mut copied = None;
    let next = match work {
        Work::Trim(offset) => led.leader().follow_source_start(offset).map(|()| Next::Continue),
        Work::Apply { from, .. } if from != led.partition.log().log_end_offset() => Ok(Next::Superseded),
        Work::Apply { reply: Reply::Diverged { epoch, end_offset }, .. } => {
            diverge(&led, truncation_point((epoch, end_offset), led.partition.log().as_ref()))
        }
        Work::Apply { from, reply: Reply::OutOfRange { log_start, high_watermark }, .. } => {
            if log_start > from {
                restart(&led, log_start)
            } else if high_watermark < from {
                diverge(&led, high_watermark)
            } else {
                Ok(Next::Retry(format!("the source reports that offset {from} is out of range")))
            }
        }
        Work::Apply { source_epoch, reply: Reply::Records { records, high_watermark, log_start }, .. } => {
            let progress = &mut copied.insert((Copied { high_watermark, ..Copied::default() }, log_start)).0;
            let next = append(&led, records, source_epoch, progress, now_ms);
            progress.end_offset = led.partition.log().log_end_offset();
            next
        }
    };
    Outcome { led, copied, next: next.unwrap_or_else(Next::from) }
}

/// The log has records from `offset` on that the source lacks. They may be the only copy, so only a rewind deletes them.
fn diverge(led: &Led, offset: i64) -> Result<Next, MirrorError> {
    let partition = &led.partition;
    let (topic, index, end) = (partition.topic(), partition.index(), partition.log().log_end_offset());
    if offset >= end {
        // The log's last leader epoch has no record left.
        partition.log().forget_empty_epochs();
        return Ok(Next::Retry(format!("the source reports a divergence at offset {offset}, which is not in the log")));
    }
    let (start, cleaned) = (partition.log().log_start_offset(), partition.log().cleaned_offset());
    if start < offset && cleaned > Some(offset) {
        // Truncation would not restore the older values that those records have replaced. This cause recreates the topic.
        let reason = format!(
            "partition {index} has offsets {offset} to {} that the source does not have, and compaction may have removed older \
             values of their keys; `jackdaw mirror rewind` copies the topic again, and `jackdaw mirror failover` keeps it",
            end - 1
        );
        return Ok(Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: None });
    }
    if !led.is_rewinding {
        let reason = format!(
            "partition {index} has offsets {offset} to {} that the source does not have, as after an unclean leader election \
             there; `jackdaw mirror rewind` deletes them, and `jackdaw mirror failover` keeps them",
            end - 1
        );
        return Ok(Next::Fail { cause: Cause::Diverged, reason, diverged_at: Some(offset) });
    }
    tracing::warn!(%topic, partition = index, end, offset, "rewinding the mirror: truncating to the offset where the log diverges from the source's");
    led.leader().rewind(offset)?;
    Ok(Next::Moved { lost: 0 })
}

/// The source's log starts at `offset`, beyond the end of this one.
fn restart(led: &Led, offset: i64) -> Result<Next, MirrorError> {
    let partition = &led.partition;
    let (topic, index, end) = (partition.topic(), partition.index(), partition.log().log_end_offset());
    led.leader().restart_at(offset)?;
    let is_new = end == 0 && led.stored.caught_up_ms.or(partition.mirror().track(|it| it.caught_up_ms())).is_none();
    if is_new {
        return Ok(Next::Moved { lost: 0 });
    }
    tracing::warn!(%topic, partition = index, end, offset, "the source deleted records before they were mirrored; resuming at its log start offset");
    Ok(Next::Moved { lost: offset - end })
}

fn append(led: &Led, records: Bytes, source_epoch: i32, copied: &mut Copied, now_ms: i64) -> Result<Next, MirrorError> {
    let (partition, end) = (&led.partition, position(led));
    let is_empty = partition.log().log_start_offset() == end.offset;
    let bounds = Bounds { end, is_empty, local_epoch: led.epoch, source_epoch, high_watermark: copied.high_watermark };
    let checked = batches::check(records, &bounds);
    if let Some(Rejected::Overlaps { base_offset }) = checked.rejected {
        return diverge(led, base_offset);
    }
    if led.is_rewinding {
        return Ok(Next::Rewound);
    }
    if checked.has_gap
        && !is_empty
        && let Some(failure) = check_tombstones(led, now_ms)
    {
        return Ok(failure);
    }
    copied.is_first = is_empty && !checked.batches.is_empty();
    match append_in_steps(led, end.offset, &checked.batches, copied, now_ms) {
        // No log can span this gap, but an empty one can start after it.
        Err(MirrorError::Append(AppendError::NotNext { base_offset, end })) => {
            if partition.log().log_start_offset() == end {
                return led.leader().restart_at(base_offset).map(|()| Next::Moved { lost: 0 });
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

/// The source has compacted records that this log lacks. That is harmless unless a tombstone or a marker was among them.
fn check_tombstones(led: &Led, now_ms: i64) -> Option<Next> {
    let partition = &led.partition;
    let retention_ms = partition.with_config(|config| config.compact.then_some(config.delete_retention_ms))?;
    // After a failback, all that is known is that the missing records are later than those of this log.
    let newest_ms = || partition.log().max_timestamp().ok().flatten().map_or(0, |newest| newest.timestamp);
    let stored_ms = led.stored.caught_up_ms.or_else(|| led.stored.is_adopted.then(newest_ms));
    let may_miss = partition.mirror().track(|it| it.may_miss_tombstones(stored_ms, retention_ms, now_ms));
    may_miss.then(|| {
        let reason = format!(
            "partition {} lagged for longer than delete.retention.ms ({retention_ms}), and the source has compacted it \
             meanwhile, so tombstones and transaction markers may be missing; `jackdaw mirror rewind` copies the topic again",
            partition.index()
        );
        Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: None }
    })
}

/// The failure for a batch that no retry will make usable.
pub(super) fn bad_batch(led: &Led, what: &str) -> Next {
    let reason = format!(
        "partition {}: {what}; repair or delete those records at the source, then run `jackdaw mirror resume`",
        led.partition.index()
    );
    Next::Fail { cause: Cause::BadBatch, reason, diverged_at: None }
}
