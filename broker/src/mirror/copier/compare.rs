//! Finds where a log diverges from the source's, and truncates it there in a rewind. Everything here may wait for the disk.

use jackdaw_broker_core::metadata::mirrors::Cause;

use super::outcome::Next;
use crate::mirror::led::{Led, Task};
use crate::mirror::replica::MirrorError;

/// The source has reported no divergence at the partition's position, and its log starts at `source_start`. For a log that
/// a failback has adopted, that proves a match only if both still have the offset before that position: leader epochs are
/// deleted with their records. Returns how the partition continues if it does not match.
pub(super) fn check_adopted(led: &Led, source_start: i64, now_ms: i64) -> Result<Option<Next>, MirrorError> {
    if led.is_matched() {
        return Ok(None);
    }
    let (log, position) = (led.partition.log(), led.position());
    let (start, source_start) = (log.log_start_offset(), source_start.max(0));
    let is_proven = position.last_epoch >= 0 && start.max(source_start) < position.offset;
    let first = start.min(source_start);
    if !is_proven && first < position.offset {
        return discard_from(led, first, || not_comparable(led, source_start)).map(Some);
    }
    if led.task != Task::Compare {
        // All that is known is that the missing records are later than those of this log.
        let newest_ms =
            if start == position.offset { now_ms } else { log.max_timestamp()?.map_or(0, |newest| newest.timestamp) };
        led.matched_ms.get_or_init(|| newest_ms.clamp(0, now_ms));
    }
    Ok(None)
}

fn not_comparable(led: &Led, source_start: i64) -> String {
    let (index, log) = (led.partition.index(), led.partition.log());
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    if start == end {
        return format!(
            "partition {index} is empty at offset {end}, and lacks the source's records from offset {source_start} on; \
             `jackdaw mirror rewind` copies them"
        );
    }
    format!(
        "partition {index} has offsets {start} to {}, which may be the only copy: they cannot be compared with the source, \
         whose log starts at offset {source_start}; `jackdaw mirror rewind` deletes them, and `jackdaw mirror failover` \
         keeps them",
        end - 1
    )
}

/// The source lacks this log's records from `offset` on.
pub(super) fn diverge(led: &Led, offset: i64) -> Result<Next, MirrorError> {
    if offset >= led.position().offset {
        // The log's last leader epoch has no record left.
        led.partition.log().forget_empty_epochs();
        return Ok(Next::Retry(format!("the source reports a divergence at offset {offset}, which is not in the log")));
    }
    if led.task == Task::Compare {
        // One response covers one leader epoch, so the logs may diverge even earlier.
        *led.diverged_at.lock() = Some(offset);
        return Ok(Next::Moved);
    }
    discard_from(led, offset, || not_at_source(led, offset))
}

/// Ends a [`Task::Compare`]: the logs agree up to the partition's position.
pub(super) fn conclude(led: &Led) -> Result<Next, MirrorError> {
    let diverged_at = *led.diverged_at.lock();
    diverged_at.map_or(Ok(Next::Rewound), |offset| discard_from(led, offset, || not_at_source(led, offset)))
}

fn not_at_source(led: &Led, offset: i64) -> String {
    format!(
        "partition {} has offsets {offset} to {} that the source does not have, as after an unclean leader election there; \
         `jackdaw mirror rewind` deletes them, and `jackdaw mirror failover` keeps them",
        led.partition.index(),
        led.partition.log().log_end_offset() - 1
    )
}

/// The records from `offset` on may be the only copy. Only a rewind that has announced them deletes them; otherwise the
/// topic fails for `reason`.
fn discard_from(led: &Led, offset: i64, reason: impl FnOnce() -> String) -> Result<Next, MirrorError> {
    let partition = &led.partition;
    let (topic, index, end) = (partition.topic(), partition.index(), partition.log().log_end_offset());
    let (start, cleaned) = (partition.log().log_start_offset(), partition.log().cleaned_offset());
    if start < offset && cleaned > Some(offset) {
        // Truncation would not restore the older values that those records have replaced. This cause recreates the topic.
        let reason = format!(
            "partition {index} has offsets {offset} to {} that the source does not have, and compaction may have removed older \
             values of their keys; `jackdaw mirror rewind` copies the topic again, and `jackdaw mirror failover` keeps it",
            end - 1
        );
        return Ok(Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: Some(offset) });
    }
    match led.is_tiered_beyond(offset) {
        Ok(false) => {}
        Ok(true) => {
            let reason = format!(
                "partition {index} has offsets {offset} to {} that the source does not have, and a tiered partition cannot \
                 be truncated that far; `jackdaw mirror rewind` copies the topic again and keeps no copy of its tiered records, and \
                 `jackdaw mirror failover` keeps it",
                end - 1
            );
            return Ok(Next::Fail { cause: Cause::TombstonesExpired, reason, diverged_at: Some(offset) });
        }
        Err(error) => return Ok(Next::Retry(format!("cannot check the tiered transactions: {error}"))),
    }
    if led.task != Task::Rewind || led.stored.diverged_at.is_none_or(|announced| offset < announced) {
        return Ok(Next::Fail { cause: Cause::Diverged, reason: reason(), diverged_at: Some(offset) });
    }
    tracing::warn!(%topic, partition = index, end, offset, "rewinding the mirror: truncating to the offset where the log diverges from the source's");
    partition.mirror().track(|tracker| tracker.unchecked.rewind());
    led.leader().rewind(offset)?;
    Ok(Next::Moved)
}
