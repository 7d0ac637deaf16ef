//! Lowers the group offsets to the checkpoint's restore point. With later ones, a stream processor would skip input whose results
//! are lost.

use std::collections::{BTreeSet, HashMap};

use futures_util::future::try_join_all;
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::group::records::{OffsetValue, Record};
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_client::{human, pattern};
use jackdaw_tiered::checkpoint::OffsetsId;
use jackdaw_tiered::{Error, Store};

use super::source::{self, Checkpoint, GroupOffsets};

/// Returns the notes for the operator. Without backups, it changes nothing.
pub(super) async fn rewind(
    store: &Store,
    checkpoint: &Checkpoint,
    offsets: &mut GroupOffsets,
) -> Result<Vec<String>, Error> {
    let image = &checkpoint.image;
    let Some(topic) = image.topic(CONSUMER_OFFSETS).filter(|_| backups::exist_in_cluster(&image.tiered)) else {
        return Ok(Vec::new());
    };
    let point_ms = checkpoint.restore_points(store).at(checkpoint.id.version).await?.filter(|ms| *ms > 0);
    let time_ms = point_ms.unwrap_or(i64::MIN);
    let mut copies = OffsetsId::list(store).await?;
    // The offsets of an earlier owner may be those of other records.
    copies.retain(|id| point_ms.is_some() && id.topic_id == topic.id && id.owner == checkpoint.id.owner);
    copies.sort_unstable();
    let active = later_groups(offsets, time_ms);
    let rewinds = offsets.iter_mut().map(|(partition, records)| {
        let newest_first = copies.iter().rev().filter(|id| id.partition == *partition).copied().collect();
        rewind_partition(store, records, newest_first, time_ms)
    });
    try_join_all(rewinds).await?;
    let restarted = later_groups(offsets, time_ms);
    raise_to_log_start(checkpoint, offsets, &active);

    let names = |groups: &BTreeSet<String>| pattern::some(&groups.iter().map(String::as_str).collect::<Vec<_>>());
    let time = point_ms.map_or_else(|| "an unknown time".to_owned(), human::time_text);
    let mut notes = Vec::new();
    if !active.is_empty() {
        notes.push(format!(
            "the uploads are complete up to {time}, so the later commits of {} are not restored. These groups may process \
             records twice; for exact results, reset such a Streams application (docs/restore.md#stream-processors)",
            names(&active)
        ));
    }
    if !restarted.is_empty() {
        notes.push(format!(
            "the bucket lacks offsets of {} from before that time, so these groups read those partitions again from the log \
             start offset. To avoid that, reset them before they start, or pass --latest-group-offsets",
            names(&restarted)
        ));
    }
    Ok(notes)
}

/// Replaces each offset that was committed after `time_ms` with its value at that time. Without one, it becomes 0 and keeps its
/// later time: where the group began is unknown, and `auto.offset.reset` could skip records.
async fn rewind_partition(
    store: &Store,
    records: &mut [Record],
    newest_first: Vec<OffsetsId>,
    time_ms: i64,
) -> Result<(), Error> {
    for id in newest_first {
        if !records.iter().any(|record| is_later(record, time_ms)) {
            break;
        }
        let earlier: HashMap<_, _> = match source::offsets_copy(store, id).await {
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => continue,
            copy => copy?.into_iter().map(|record| (record.key(), record)).collect(),
        };
        for record in records.iter_mut().filter(|record| is_later(record, time_ms)) {
            if let Some(before) = earlier.get(&record.key()).and_then(value)
                && let Record::Offset { value: Some(later), .. } = record
                && before.commit_timestamp_ms <= later.commit_timestamp_ms
            {
                // After a reset of the group, the earlier offset is the higher one.
                *later = OffsetValue { offset: before.offset.min(later.offset), ..before.clone() };
            }
        }
    }
    for record in records.iter_mut().filter(|record| is_later(record, time_ms)) {
        if let Record::Offset { value: Some(later), .. } = record {
            later.offset = 0;
        }
    }
    Ok(())
}

/// Raises the rewound offsets to the log start offset, below which auto.offset.reset would apply.
fn raise_to_log_start(checkpoint: &Checkpoint, offsets: &mut GroupOffsets, groups: &BTreeSet<String>) {
    let restore = Restore { image: &checkpoint.image, node: 0, brokers: &[] };
    for record in offsets.values_mut().flatten() {
        if let Record::Offset { group, topic, partition: partition @ 0.., value: Some(value) } = record
            && let Some(topic) = checkpoint.image.topic(topic).filter(|_| groups.contains(&**group))
        {
            value.offset = value.offset.max(restore.offsets(topic, *partition).0);
        }
    }
}

fn value(record: &Record) -> Option<&OffsetValue> {
    if let Record::Offset { value, .. } = record { value.as_ref() } else { None }
}

fn is_later(record: &Record, time_ms: i64) -> bool {
    value(record).is_some_and(|value| value.commit_timestamp_ms >= time_ms)
}

fn later_groups(offsets: &GroupOffsets, time_ms: i64) -> BTreeSet<String> {
    let later = offsets.values().flatten().filter(|record| is_later(record, time_ms));
    later
        .filter_map(|record| if let Record::Offset { group, .. } = record { Some(group.to_string()) } else { None })
        .collect()
}
