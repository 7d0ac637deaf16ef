//! Reads the commits between two copies from the log of `__consumer_offsets`.

use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::metadata::checkpoint::offsets::{Builder, OffsetsCopy};
use jackdaw_storage::Log;
use jackdaw_tiered::checkpoint::OffsetsId;

use crate::coordinator::load::{self, Entry};

/// The coordinator's state at one offset of its log.
pub(super) struct Snapshot {
    pub(super) id: OffsetsId,
    pub(super) records: Vec<Record>,
    /// No transaction before it was open.
    pub(super) last_stable_offset: i64,
    pub(super) time_ms: i64,
}

/// The copy of a snapshot. `point_ms` is the restore point; a cluster without backups has none, and needs no resets.
pub(super) fn copy(
    log: &Log,
    snapshot: Snapshot,
    preceding: Option<(OffsetsId, OffsetsCopy)>,
    point_ms: Option<i64>,
) -> OffsetsCopy {
    let Snapshot { id, records, last_stable_offset, time_ms } = snapshot;
    let (before, preceding) = preceding.unzip();
    // A former leader may have copied records that were not replicated. The log lacks the latest epochs if they have no records.
    let shared_end =
        |it: OffsetsId| log.epoch_end_offset(it.leader_epoch).map_or(i64::MAX, |(_, end)| end).min(it.end_offset);
    let copied_end = before.map_or(0, shared_end).min(id.end_offset);
    let mut builder = Builder::new(records, preceding, copied_end);
    match point_ms.and(builder.first_position()).map(|from| scan(log, from, copied_end, id.end_offset, &mut builder)) {
        Some(Ok(())) => return builder.finish(id.end_offset, point_ms, time_ms),
        Some(Err(error)) => warn_of_unknown_resets(id, &error),
        None => {}
    }
    builder.set_incomplete();
    builder.finish(last_stable_offset, point_ms, time_ms)
}

pub(super) fn warn_of_unknown_resets(id: OffsetsId, error: &str) {
    tracing::warn!(
        partition = id.partition,
        error,
        "the copy of __consumer_offsets may lack resets of groups; a restore reports that until the restore point passes this time"
    );
}

/// Fails unless the log has every record from `copied_end` up to `end`.
fn scan(log: &Log, from: i64, copied_end: i64, end: i64, builder: &mut Builder) -> Result<(), String> {
    let mut missing = end - copied_end;
    let scanned = load::each_batch(log, from.max(log.log_start_offset())..end, &mut |batch| {
        let header = batch.header();
        if header.base_offset() >= copied_end {
            missing -= i64::from(header.record_count());
        }
        load::each(batch, |entry| match entry {
            Entry::End(is_committed) => {
                builder.end_transaction(header.base_offset(), header.producer_id(), is_committed)
            }
            // The coordinator skips unreadable records too.
            Entry::Record(position, record) => {
                if let Ok(Some(record)) = Record::decode(record.key.unwrap_or_default(), record.value) {
                    builder.add(position, header.is_transactional().then(|| header.producer_id()), record);
                }
            }
        })
    });
    scanned.map_err(|error| error.to_string())?;
    if missing > 0 { Err(format!("compaction has removed {missing} records since the preceding copy")) } else { Ok(()) }
}
