//! The logs of [soft-deleted topics](deleted_topics): what is left of them, and which return instead of new, empty logs.

use std::ops::Range;
use std::sync::Arc;

use jackdaw_broker_core::controller::log_election::{PartitionId, locate};
use jackdaw_broker_core::metadata::backups;
use jackdaw_broker_core::metadata::deleted_topics::{self, DeletedTopic};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::tiered::Tiered;
use jackdaw_storage::discard::{Entry, Kept, Undeleted};

use crate::partition::DirHandle;

/// What this broker can bring back of a partition, from both tiers.
pub(crate) struct DeletedCopy {
    /// From the log start offset to the high watermark, at the deletion.
    pub(crate) committed: Range<i64>,
    pub(crate) kept: Range<i64>,
    /// Otherwise the replica starts empty, and continues from the bucket.
    uses_entry: bool,
}

impl DeletedCopy {
    /// None if no working directory has an intact entry of the partition. Blocks.
    pub(crate) fn find(dirs: &[Arc<DirHandle>], topic: &DeletedTopic, id: PartitionId) -> Option<DeletedCopy> {
        let (dir, kept) = entry(dirs, id).filter(|(dir, _)| !dirs[*dir].health.is_hung())?;
        Some(DeletedCopy::new(&dirs[dir].dir().verify_soft_deleted(&kept).ok()??, &topic.tiered))
    }

    /// The time of the oldest records that this broker has of the partition, if it is known. With `from_arrival`, it is
    /// no earlier than their arrival. Blocks.
    pub(crate) fn first_timestamp(dirs: &[Arc<DirHandle>], id: PartitionId, from_arrival: bool) -> Option<i64> {
        let (dir, kept) = entry(dirs, id).filter(|(dir, _)| !dirs[*dir].health.is_hung())?;
        dirs[dir].dir().first_discarded_timestamp(&kept, from_arrival)
    }

    /// The disk space that the partition takes on this broker. Blocks.
    pub(crate) fn disk_bytes(dirs: &[Arc<DirHandle>], id: PartitionId) -> u64 {
        entry(dirs, id).map_or(0, |(_, kept)| kept.disk_bytes())
    }

    fn new(entry: &Entry, tiered: &Tiered) -> DeletedCopy {
        let &Entry { first_offset, kept_from, end_offset, high_watermark, .. } = entry;
        let head = tiered.head(entry.topic_id, entry.partition).filter(|head| !head.is_empty());
        if let Some(head) = head.filter(|head| kept_from <= head.next_offset()) {
            let start = head.log_start;
            return DeletedCopy { committed: start..high_watermark, kept: start..end_offset, uses_entry: true };
        }
        // The rest of the log would raise the log start offset, and so delete the evicted records from the bucket too.
        let in_bucket = head.or_else(|| backups::of(tiered, entry.topic_id, entry.partition));
        match in_bucket.filter(|it| kept_from > first_offset && it.end >= first_offset) {
            Some(it) => DeletedCopy {
                committed: it.log_start..end_offset,
                kept: it.log_start..it.next_offset(),
                uses_entry: false,
            },
            None => {
                DeletedCopy { committed: first_offset..high_watermark, kept: kept_from..end_offset, uses_entry: true }
            }
        }
    }
}

fn entry(dirs: &[Arc<DirHandle>], (id, index): PartitionId) -> Option<(usize, Arc<Kept>)> {
    let entries = dirs.iter().enumerate().filter_map(|(dir, it)| Some((dir, it.dir().soft_deleted(id, index)?)));
    entries.max_by_key(|(_, kept)| kept.entry.time_ms)
}

/// Whether `node` has a replica of this partition, and its topic is soft-deleted or was undeleted.
pub(super) fn may_return(image: &Image, node: i32, id: PartitionId) -> bool {
    match deleted_topics::get(image, id.0) {
        Some(topic) => topic.partitions.get(id.1 as usize).is_some_and(|it| it.replicas.contains(&node)),
        None => {
            deleted_topics::undeletion(image, id.0).is_some()
                && locate(image, id).is_some_and(|(_, it)| it.replicas.contains(&node))
        }
    }
}

/// The log that a replica of an undeleted topic brings back, with its directory. Just after startup, this may wait until the
/// entries of the deleted topics are read, because an empty log must not take the place of one.
pub(super) fn undeleted_log(
    dirs: &[Arc<DirHandle>],
    image: &Image,
    node: i32,
    id: PartitionId,
) -> Option<(usize, Undeleted)> {
    deleted_topics::undeletion(image, id.0)?;
    let ((topic, partition), (dir, kept)) = (locate(image, id)?, entry(dirs, id)?);
    let copy = DeletedCopy::new(&kept.entry, &image.tiered);
    // A follower would never fetch the first records that it lacks, so it starts empty unless no copy is better.
    let is_whole = copy.kept.start == copy.committed.start && dirs[dir].dir().is_online();
    let is_eligible = partition.isr.iter().chain(partition.elr()).any(|it| *it == node);
    let is_usable = copy.uses_entry && (is_whole || is_eligible);
    is_usable.then(|| (dir, Undeleted { kept, topic: topic.name.clone(), log_start: copy.kept.start }))
}
