//! Delays a group's progress until the records that were written before it are copied, in all topics of the mirror.
//!
//! An application commits its input after it has written its output, to topics that are unknown here. So the source's high
//! watermarks are read after its offsets, and those offsets are released once the local logs have reached them all.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::shard::CommitOffset;
use uuid::Uuid;

use super::{Copier, Report, Targets, local_leaders};
use crate::mirror::source::{Isolation, SourceError, SourceGroup};
use crate::replication::leader_offsets::{ByPartition, led_here};

/// Offsets that wait for longer than this are reported as outdated.
const REPORT_AFTER: Duration = Duration::from_secs(5);

/// The source's offsets by group, local topic id and partition.
type Reading = HashMap<(GroupId, Uuid, i32), CommitOffset>;

#[derive(Default)]
pub(super) struct Holdback {
    /// Offsets whose output is copied.
    released: Reading,
    /// The oldest reading after those. Newer ones do not replace it, because a mirror with a steady lag would reach none.
    waiting: Option<Waiting>,
}

struct Waiting {
    reading: Reading,
    ends: ByPartition<i64>,
    /// On the monotonic clock.
    since: Duration,
}

impl Holdback {
    /// The released offset of a group in the partition of `commit`.
    pub(super) fn released(&self, group: &GroupId, commit: &CommitOffset) -> Option<CommitOffset> {
        self.released.get(&(group.clone(), commit.topic_id, commit.partition)).cloned()
    }

    /// Forgets the offsets that the source has reset since: the group writes their output again.
    fn forget_resets(&mut self, current: &Reading) {
        for earlier in self.waiting.iter_mut().map(|it| &mut it.reading).chain([&mut self.released]) {
            earlier.retain(|key, it| current.get(key).is_some_and(|current| current.offset >= it.offset));
        }
    }

    /// Takes the `next` reading, and releases what the local high watermarks allow. Returns a partition that holds back the
    /// waiting offsets, and since when.
    fn advance(&mut self, next: Waiting, local: &ByPartition<i64>) -> Option<((Uuid, i32), Duration)> {
        // A partition may have been truncated at the source, or have left the mirror.
        let lagging = |ends: &ByPartition<i64>| {
            let lags =
                |key, end: i64| local.get(key).copied().unwrap_or(0) < end.min(ends.get(key).copied().unwrap_or(0));
            next.ends.iter().filter(|&(key, end)| lags(key, *end)).map(|(key, _)| *key).min()
        };
        if lagging(&next.ends).is_none() {
            *self = Holdback { released: next.reading, waiting: None };
            return None;
        }
        let obstacle = self.waiting.as_ref().and_then(|it| Some((lagging(&it.ends)?, it.since)));
        if obstacle.is_none()
            && let Some(reached) = self.waiting.replace(next)
        {
            self.released = reached.reading;
        }
        obstacle
    }
}

impl Copier<'_> {
    /// Updates the holdback with the groups that were just read. It sends no request unless one of them has advanced.
    pub(super) async fn release(&mut self, groups: &[SourceGroup], targets: &Targets, report: &mut Report) {
        let reading = reading(groups, targets);
        self.holdback.forget_resets(&reading);
        let released = &self.holdback.released;
        if reading.iter().all(|(key, it)| released.get(key).is_some_and(|released| released.offset == it.offset)) {
            return;
        }
        let current = reading.clone();
        if let Err(error) = self.release_copied(reading, targets).await {
            report.error.get_or_insert(error);
        }
        self.release_deleted(current).await;
    }

    /// Keeps held offsets at or above the log start offset. Below it, a consumer may reset to the end of the log.
    async fn release_deleted(&mut self, mut held: Reading) {
        let released = &mut self.holdback.released;
        held.retain(|key, it| released.get(key).is_none_or(|released| released.offset < it.offset));
        let (mut starts, mut remote) = (ByPartition::new(), BTreeSet::new());
        for &(_, id, index) in held.keys() {
            match led_here(self.broker, (id, index)) {
                Some(local) => _ = starts.insert((id, index), local.log().log_start_offset()),
                None => _ = remote.insert((id, index)),
            }
        }
        starts.extend(local_leaders(self.broker).log_start_offsets(remote).await);
        for (key, commit) in held {
            let offset = commit.offset.min(starts.get(&(key.1, key.2)).copied().unwrap_or(0));
            if released.get(&key).map_or(0, |released| released.offset) < offset {
                released.insert(key, CommitOffset { offset, leader_epoch: -1, ..commit });
            }
        }
    }

    /// The error is why offsets are outdated.
    async fn release_copied(&mut self, reading: Reading, targets: &Targets) -> Result<(), String> {
        let ends = self.source_ends(targets).await.map_err(|error| error.to_string())?;
        let mut partitions = Assignment::new();
        for (id, index) in ends.keys() {
            partitions.entry(*id).or_default().insert(*index);
        }
        let leaders = local_leaders(self.broker);
        let (local, now) = (leaders.high_watermarks(&partitions).await, self.broker.clock.monotonic());
        if let Some(((id, index), since)) = self.holdback.advance(Waiting { reading, ends, since: now }, &local)
            && since + REPORT_AFTER < now
            && let Some((topic, _)) = targets.iter().find(|(_, target)| target.id == id)
        {
            return Err(format!("newer offsets wait until {topic}-{index} has caught up"));
        }
        Ok(())
    }

    /// The source's high watermarks, by local topic id.
    async fn source_ends(&self, targets: &Targets) -> Result<ByPartition<i64>, SourceError> {
        let names: Vec<Arc<str>> = targets.keys().cloned().collect();
        let metadata = self.source.metadata(Some(&names)).await?;
        let (by_name, mut ends) = (self.source.ends(&metadata, Isolation::ReadUncommitted).await?, ByPartition::new());
        for (name, target) in targets {
            let unlisted = || SourceError::Unavailable(format!("the source does not list topic {name}"));
            ends.extend(
                (0..).zip(by_name.get(name).ok_or_else(unlisted)?).map(|(index, end)| ((target.id, index), *end)),
            );
        }
        Ok(ends)
    }
}

fn reading(groups: &[SourceGroup], targets: &Targets) -> Reading {
    let mut reading = Reading::new();
    for group in groups {
        for offset in group.offsets.iter().flatten() {
            if let Some(target) = targets.get(&offset.topic) {
                reading.insert((group.id.clone(), target.id, offset.partition), target.commit(offset));
            }
        }
    }
    reading
}
