//! Lowers the group offsets to the checkpoint's restore point. With later ones, a stream processor would skip input whose results
//! are lost.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::try_join_all;
use jackdaw_broker_core::controller::restore::Restore;
use jackdaw_broker_core::group::records::{OffsetValue, Record};
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::checkpoint::offsets::{OffsetsCopy, needs_earlier_copy};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_client::human;
use jackdaw_tiered::checkpoint::OffsetsId;
use jackdaw_tiered::{Error, Store};

use super::source::{self, Checkpoint, GroupOffsets};

/// The groups that the notes name.
#[derive(Default)]
struct Rewound {
    /// Those that lose commits.
    all: BTreeSet<String>,
    /// Those without an earlier offset of a partition.
    restarted: BTreeSet<String>,
    /// Those whose earlier offset is below the log start offset, each with that topic.
    overtaken: BTreeSet<String>,
    /// Those that have committed a lower offset since the restore point.
    reset: BTreeSet<String>,
    /// Those for which that is unknown.
    unchecked: BTreeSet<String>,
}

/// Rewinds the `offsets`, which are those of the `sources` in the same order, and returns the notes for the operator. Without backups,
/// it changes nothing.
pub(super) async fn rewind(
    store: &Store,
    checkpoint: &Checkpoint,
    mut point_ms: Option<i64>,
    sources: &[(OffsetsId, OffsetsCopy)],
    offsets: &mut GroupOffsets,
) -> Result<Vec<String>, Error> {
    let image = &checkpoint.image;
    let Some(topic) = image.topic(CONSUMER_OFFSETS).filter(|_| backups::exist_in_cluster(&image.tiered)) else {
        return Ok(Vec::new());
    };
    let mut notes = Vec::new();
    if point_ms.is_none() {
        point_ms = checkpoint.restore_points(store).estimate_at(checkpoint.id.version).await?.filter(|ms| *ms > 0);
        notes.extend(point_ms.map(|_| {
            "an earlier release has recorded the time of the backups, so a group may skip input whose results are lost if it \
             wrote those to a tiered topic, or to a partition whose leader had just changed: reset it to an earlier time"
                .to_owned()
        }));
    }
    let (time_ms, latest) = (point_ms.unwrap_or(i64::MIN), offsets.clone());
    let mut copies = OffsetsId::list(store).await?;
    // The offsets of an earlier owner may be those of other records.
    copies.retain(|id| point_ms.is_some() && id.topic_id == topic.id && id.owner == checkpoint.id.owner);
    copies.sort_unstable();
    let rewinds = offsets.values_mut().zip(sources).map(|(records, (source, copy))| {
        let earlier = copies.iter().filter(|id| id.partition == source.partition && *id < source).copied().collect();
        rewind_partition(store, records, copy, earlier, time_ms)
    });
    let partitions = try_join_all(rewinds).await?;
    let mut rewound = raise_to_log_start(checkpoint, offsets, &latest, time_ms);
    for Rewound { reset, unchecked, .. } in partitions {
        rewound.reset.extend(reset);
        rewound.unchecked.extend(unchecked);
    }
    notes.extend(rewound.notes(point_ms));
    Ok(notes)
}

impl Rewound {
    fn notes(&self, point_ms: Option<i64>) -> impl Iterator<Item = String> + use<> {
        // The operator may have to act on each group, so none is omitted.
        let names = |groups: &BTreeSet<String>| (!groups.is_empty()).then(|| Vec::from_iter(groups.clone()).join(", "));
        let all = names(&self.all).zip(point_ms.map(human::time_text)).map(|(names, time)| {
            format!(
                "the uploads are complete up to {time}, so the commits of {names} that were copied later are not restored. These \
                 groups may process records twice; for exact results, reset such a Streams application \
                 (docs/restore.md#stream-processors)"
            )
        });
        let restarted = names(&self.restarted).map(|names| {
            let cause = match point_ms {
                Some(_) => "their offsets from before that time are missing or were deleted",
                None => "the bucket lacks a restore point",
            };
            format!(
                "{cause}, so these groups read again from the log start offset: {names}. To avoid that, reset \
                 them before they start, or pass --latest-group-offsets"
            )
        });
        let overtaken = names(&self.overtaken).map(|names| {
            format!(
                "these groups may be unable to repeat input whose results are lost, because it was deleted: {names}. Reset such a \
                 Streams application, which then fills its repartition topics again"
            )
        });
        let reset = names(&self.reset).zip(point_ms).map(|(names, _)| {
            format!(
                "these groups moved back after the restore point, and resume at their lowest commit: {names}. If a consumer used \
                 seek() to start below that commit, reset its group to that offset"
            )
        });
        let unchecked = names(&self.unchecked).zip(point_ms.map(human::time_text)).map(|(names, time)| {
            format!(
                "the bucket does not show whether these groups were reset around or after {time}: {names}. If one was, \
                 reset it again"
            )
        });
        [all, restarted, overtaken, reset, unchecked].into_iter().flatten()
    }
}

/// Lowers each offset to its lowest value since `time_ms`, and returns the groups that were or may have been reset. If the group had none,
/// or the sorted `earlier` copies end too soon, the offset becomes 0 and keeps its later time: `auto.offset.reset` could skip records.
async fn rewind_partition(
    store: &Store,
    records: &mut [Record],
    source: &OffsetsCopy,
    mut earlier: Vec<OffsetsId>,
    time_ms: i64,
) -> Result<Rewound, Error> {
    let (mut rewound, since_ms) = (Rewound::default(), source.header.map_or(i64::MAX, |it| it.resets_since_ms));
    let mut is_unchecked = since_ms >= time_ms;
    let mut apply = |copy: &OffsetsCopy, records: &mut [Record]| {
        is_unchecked |= copy.header.is_some_and(|it| it.time_ms < since_ms);
        for record in records.iter_mut().filter(|record| needs_earlier_copy(record, time_ms)) {
            if copy.rewind(record, time_ms) {
                rewound.reset.insert(record.group().to_string());
            }
        }
    };
    apply(source, records);
    while let Some(id) = earlier.pop().filter(|_| records.iter().any(|record| needs_earlier_copy(record, time_ms))) {
        match source::offsets_copy(store, id).await {
            Err(Error::NotFound { .. } | Error::Corrupt { .. }) => {}
            copy => apply(&copy?, records),
        }
    }
    for record in records {
        source.apply_preceding_reset(record, time_ms);
        let Record::Offset { group, value: Some(value), .. } = record else { continue };
        if value.commit_timestamp_ms >= time_ms {
            (value.offset, value.metadata) = (0, Arc::default());
        } else if is_unchecked && value.offset > 0 {
            rewound.unchecked.insert(group.to_string());
        }
    }
    Ok(rewound)
}

/// Raises the rewound offsets to the log start offset, below which auto.offset.reset would apply. `latest` has the same
/// records before the rewind.
fn raise_to_log_start(
    checkpoint: &Checkpoint,
    offsets: &mut GroupOffsets,
    latest: &GroupOffsets,
    time_ms: i64,
) -> Rewound {
    let (restore, mut rewound) = (Restore { image: &checkpoint.image, node: 0, brokers: &[] }, Rewound::default());
    for (record, latest) in offsets.values_mut().flatten().zip(latest.values().flatten()) {
        let is_restarted = is_later(record, time_ms);
        if let Record::Offset { group, topic, partition: partition @ 0.., value: Some(earlier) } = record
            && value(latest)
                .is_some_and(|latest| earlier.offset != latest.offset || earlier.metadata != latest.metadata)
            && let Some(known) = checkpoint.image.topic(topic)
        {
            let log_start = restore.offsets(known, *partition).0;
            rewound.all.insert(group.to_string());
            if is_restarted {
                rewound.restarted.insert(group.to_string());
            }
            if earlier.offset < log_start {
                rewound.overtaken.insert(format!("{group} in {topic}"));
            }
            earlier.offset = earlier.offset.max(log_start);
        }
    }
    rewound
}

fn value(record: &Record) -> Option<&OffsetValue> {
    if let Record::Offset { value, .. } = record { value.as_ref() } else { None }
}

fn is_later(record: &Record, time_ms: i64) -> bool {
    value(record).is_some_and(|value| value.commit_timestamp_ms >= time_ms)
}
