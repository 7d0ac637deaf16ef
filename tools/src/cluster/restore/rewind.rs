//! Lowers the group offsets to the time up to which all backups are complete. With later ones, a stream processor would skip
//! input whose results are lost.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use futures_util::future::try_join_all;
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::group::records::{OffsetValue, Record};
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_client::{human, pattern};
use jackdaw_tiered::backup_times::BackupTimes;
use jackdaw_tiered::checkpoint::OffsetsId;
use jackdaw_tiered::{Error, Store};

use super::source::{self, Checkpoint, GroupOffsets};

/// Returns the notes for the operator. Without backups, it changes nothing.
pub(super) async fn rewind(
    store: &Store,
    checkpoint: &Checkpoint,
    offsets: &mut GroupOffsets,
) -> Result<Vec<String>, Error> {
    let (Some(topic), Some(time_ms)) =
        (checkpoint.image.topic(CONSUMER_OFFSETS), complete_ms(store, checkpoint).await?)
    else {
        return Ok(Vec::new());
    };
    let mut copies = OffsetsId::list_with_times(store).await?;
    // The offsets of an earlier owner may be those of other records.
    copies.retain(|(id, _)| id.topic_id == topic.id && id.owner == checkpoint.id.owner);
    copies.sort_unstable();
    let active = later_groups(offsets, time_ms);
    let rewinds = offsets.iter_mut().map(|(partition, records)| {
        let newest_first = copies.iter().rev().filter(|(id, _)| id.partition == *partition).copied().collect();
        rewind_partition(store, records, newest_first, time_ms)
    });
    try_join_all(rewinds).await?;
    raise_to_log_start(checkpoint, offsets, &active);
    let too_late = later_groups(offsets, time_ms);

    let names = |groups: &BTreeSet<String>| pattern::some(&groups.iter().map(String::as_str).collect::<Vec<_>>());
    let time = if time_ms > 0 { human::time_text(time_ms) } else { "an unknown time".to_owned() };
    let mut notes = Vec::new();
    if !active.is_empty() {
        notes.push(format!(
            "the backups are complete up to {time}, so the later commits of {} are not restored. These groups may process \
             records twice; for exact results, reset such a Streams application (docs/restore.md#stream-processors)",
            names(&active)
        ));
    }
    if !too_late.is_empty() {
        notes.push(format!(
            "the bucket has no offsets of {} from before that time, so these groups get their oldest ones, and may skip input \
             whose results are lost: reset them to an earlier time",
            names(&too_late)
        ));
    }
    Ok(notes)
}

/// The time before which every appended record is in the backups; none if there are no backups.
async fn complete_ms(store: &Store, checkpoint: &Checkpoint) -> Result<Option<i64>, Error> {
    let image = &checkpoint.image;
    // For each leader, what the heads of its backups prove.
    let mut leaders = BTreeMap::<i32, Option<i64>>::new();
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            let head_ms = backups::of(&image.tiered, topic.id, index).map(|head| head.uploaded_ms);
            let may_have_led = |id: &&i32| **id == partition.leader || (partition.leader < 0 && head_ms.is_some());
            for id in partition.replicas.iter().filter(may_have_led) {
                let oldest = leaders.entry(*id).or_default();
                *oldest = head_ms.into_iter().chain(*oldest).min();
            }
        }
    }
    if leaders.values().all(Option::is_none) {
        return Ok(None);
    }
    let times = try_join_all(leaders.keys().map(|id| BackupTimes::get(store, checkpoint.id.owner, *id))).await?;
    Ok(times
        .iter()
        .zip(leaders.values())
        .filter_map(|(times, oldest)| times.at(checkpoint.id.version).or(*oldest))
        .min())
}

/// Replaces each offset that was committed after `time_ms` with its value at that time, or else with its oldest one.
async fn rewind_partition(
    store: &Store,
    records: &mut [Record],
    newest_first: Vec<(OffsetsId, i64)>,
    time_ms: i64,
) -> Result<(), Error> {
    for (id, uploaded_ms) in newest_first {
        if !records.iter().any(|record| is_later(record, time_ms)) {
            break;
        }
        let mut earlier: HashMap<_, _> = match source::offsets_copy(store, id).await {
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => continue,
            copy => copy?.into_iter().map(|record| (record.key(), record)).collect(),
        };
        for record in records.iter_mut().filter(|record| is_later(record, time_ms)) {
            let before = earlier.remove(&record.key());
            let Record::Offset { value: current, .. } = record else { continue };
            match (before.as_ref().and_then(value), &*current) {
                // After a reset of the group, the earlier offset is the higher one.
                (Some(before), Some(later)) if before.commit_timestamp_ms <= later.commit_timestamp_ms => {
                    *current = Some(OffsetValue { offset: before.offset.min(later.offset), ..before.clone() });
                }
                // Where the group began is unknown, and auto.offset.reset could skip records.
                (None, Some(later)) if uploaded_ms <= time_ms => {
                    *current = Some(OffsetValue { offset: 0, commit_timestamp_ms: i64::MIN, ..later.clone() });
                }
                _ => {}
            }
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
