//! When committed offsets expire, and their groups with them.
//!
//! An offset is *overdue* once its retention has passed since its commit and since the group's last member left, unless a member
//! subscribes to its topic. Kafka removes it then, and a consumer that returns with `auto.offset.reset=latest` skips its backlog.
//! With `offsets.retention.unread.enable`, an overdue offset is kept in two cases:
//!
//! - Its topic's `retention.hold.groups` names the group.
//! - The group is empty, and the record at the offset is stored. A group with members has left that topic, and does not need it.
//!
//! Only a partition's leader knows which records are stored. So the caller collects the partitions with [`Shard::find_overdue`],
//! looks them up without the shard's lock, and passes the result to [`Shard::expire_unless_unread`].
//!
//! Kept offsets must not take the capacity that new groups need, so [`Shard::evict`] removes them near a limit.

use std::collections::HashMap;
use std::ops::{Bound, Range};
use std::sync::Arc;

use jackdaw_protocol::PartitionId;

use super::{Group, Shard};
use crate::TopicPartition;
use crate::config::TopicConfig;
use crate::group::assignors::Assignment;
use crate::group::records::OffsetValue;
use crate::group::{GroupId, Step};

/// For each partition, the range from its log start offset to its high watermark. A partition is missing if either is unknown.
pub type StoredRanges = HashMap<PartitionId, Range<i64>>;

/// The result of [`Shard::find_overdue`].
#[derive(Debug, Default)]
pub struct Overdue {
    /// The groups that have overdue offsets.
    pub groups: Vec<OverdueGroup>,
    /// The partitions whose stored records decide whether an offset expires.
    pub partitions: Assignment,
}

/// A group that has overdue offsets. Groups sort in the order in which they are evicted.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OverdueGroup {
    /// Whether a hold keeps one of those offsets.
    pub is_held: bool,
    /// The latest time from which the retention of one of those offsets counts.
    pub last_used_ms: i64,
    /// The group id.
    pub id: GroupId,
    /// Whether the group has no members and no other offsets, so that an eviction removes it.
    pub is_abandoned: bool,
}

/// Why an overdue offset may be kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Protection {
    None,
    Hold,
    /// It is kept while its next record is stored in this partition.
    WhileUnread(PartitionId),
}

/// The inputs that decide whether an offset is overdue.
#[derive(Clone, Copy)]
struct Retention {
    now_ms: i64,
    /// `offsets.retention.minutes`, in milliseconds.
    default_ms: i64,
    /// `offsets.retention.unread.enable`
    keeps_unread: bool,
}

impl Retention {
    fn of(step: &Step) -> Retention {
        let keeps_unread = step.config.environment.broker.offsets_retention_unread_enable;
        Retention { now_ms: step.now_ms, default_ms: step.config.offsets_retention_ms, keeps_unread }
    }
}

struct OverdueOffset<'a> {
    topic: &'a Arc<str>,
    partition: i32,
    value: &'a OffsetValue,
    last_used_ms: i64,
}

impl Group {
    /// The time from which the retention of an offset counts, if the retention has passed.
    fn overdue_since(&self, value: &OffsetValue, retention: Retention) -> Option<i64> {
        // A client of OffsetCommit 2 to 4 can choose its own retention.
        let own_ms = value.expire_timestamp_ms.map(|at_ms| at_ms.saturating_sub(value.commit_timestamp_ms));
        // Kafka counts from the departure only in a classic group, and only with the broker's retention.
        let counts_departure = retention.keeps_unread || own_ms.is_none() && self.membership.classic().is_some();
        let departure_ms = self.membership.empty_since_ms().filter(|_| counts_departure);
        let last_used_ms = value.commit_timestamp_ms.max(departure_ms.unwrap_or(i64::MIN));
        (retention.now_ms.saturating_sub(last_used_ms) >= own_ms.unwrap_or(retention.default_ms))
            .then_some(last_used_ms)
    }

    fn is_abandoned(&self, retention: Retention) -> bool {
        self.membership.is_abandoned()
            && self.offsets.iter().all(|(_, _, value)| self.overdue_since(value, retention).is_some())
    }

    fn protection(&self, id: &str, offset: &OverdueOffset, step: &Step) -> Protection {
        let environment = &step.config.environment;
        let Some(topic) = environment.image.topic(offset.topic) else { return Protection::None };
        let exists = !offset.value.is_of_another(Some(topic.id))
            && usize::try_from(offset.partition).is_ok_and(|index| index < topic.partitions.len());
        if !exists || !environment.broker.offsets_retention_unread_enable {
            Protection::None
        } else if TopicConfig::holds_for(id, &topic.configs) {
            Protection::Hold
        } else if self.membership.is_empty() {
            Protection::WhileUnread((topic.id, offset.partition))
        } else {
            Protection::None
        }
    }
}

impl Shard {
    /// Removes the overdue offsets that no stored record can protect, and the empty groups that have no offsets left. It checks
    /// at most `most` groups after `after`, because the caller holds a lock. Returns the next `after`, or `None` at the end.
    pub fn expire(&mut self, after: Option<GroupId>, most: usize, step: &mut Step) -> Option<GroupId> {
        let ids = self.ids_after(after, most);
        for id in &ids {
            self.expire_unless_unread(id, &StoredRanges::new(), step);
        }
        ids.last().filter(|_| ids.len() == most).cloned()
    }

    /// Adds the groups that have overdue offsets to `found`. `after`, `most` and the result are as in [`Shard::expire`].
    pub fn find_overdue(
        &self,
        after: Option<GroupId>,
        most: usize,
        found: &mut Overdue,
        step: &Step,
    ) -> Option<GroupId> {
        let retention = Retention::of(step);
        let ids = self.ids_after(after, most);
        for id in &ids {
            let group = &self.groups[id];
            let mut is_held = false;
            let mut last_used_ms = None;
            for offset in self.overdue_offsets(id, group, retention) {
                last_used_ms = last_used_ms.max(Some(offset.last_used_ms));
                match group.protection(id, &offset, step) {
                    Protection::None => {}
                    Protection::Hold => is_held = true,
                    Protection::WhileUnread((topic_id, index)) => {
                        found.partitions.entry(topic_id).or_default().insert(index);
                    }
                }
            }
            if let Some(last_used_ms) = last_used_ms {
                let is_abandoned = group.is_abandoned(retention);
                found.groups.push(OverdueGroup { is_held, last_used_ms, id: id.clone(), is_abandoned });
            }
        }
        ids.last().filter(|_| ids.len() == most).cloned()
    }

    /// Removes the group's overdue offsets, except those that are held and those whose next record is stored. An offset also stays
    /// if `stored` lacks its partition.
    pub fn expire_unless_unread(&mut self, id: &GroupId, stored: &StoredRanges, step: &mut Step) {
        self.remove_overdue(id, step, |protection, offset| match protection {
            Protection::None => true,
            Protection::Hold => false,
            Protection::WhileUnread(partition) => stored.get(&partition).is_some_and(|range| !range.contains(&offset)),
        });
    }

    /// Removes all overdue offsets of a group, as Kafka would have, and returns their number.
    pub fn evict(&mut self, id: &GroupId, step: &mut Step) -> usize {
        self.remove_overdue(id, step, |_, _| true)
    }

    /// The groups without members whose offsets are all older than `retention_ms`.
    pub fn abandoned(&self, now_ms: i64, retention_ms: i64) -> impl Iterator<Item = &GroupId> {
        let retention = Retention { now_ms, default_ms: retention_ms, keeps_unread: true };
        let groups = self.groups.iter();
        groups.filter(move |(_, group)| !group.offsets.is_empty() && group.is_abandoned(retention)).map(|(id, _)| id)
    }

    fn ids_after(&self, after: Option<GroupId>, most: usize) -> Vec<GroupId> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.groups.range((from, Bound::Unbounded)).take(most).map(|(id, _)| id.clone()).collect()
    }

    /// The overdue offsets of a group, without those that an open transaction is about to replace.
    fn overdue_offsets<'a>(&self, id: &str, group: &'a Group, retention: Retention) -> Vec<OverdueOffset<'a>> {
        let mut overdue = Vec::new();
        if !group.membership.knows_subscriptions() {
            return overdue;
        }
        for (topic, offsets) in group.offsets.by_topic().filter(|(topic, _)| !group.membership.is_subscribed_to(topic))
        {
            for (partition, value) in offsets {
                if let Some(last_used_ms) = group.overdue_since(value, retention)
                    && !self.transactions.hold(id, topic, partition)
                {
                    overdue.push(OverdueOffset { topic, partition, value, last_used_ms });
                }
            }
        }
        overdue
    }

    /// Removes the overdue offsets that `is_expired` selects, and then the group if it has nothing left. Returns their number.
    fn remove_overdue(&mut self, id: &GroupId, step: &mut Step, is_expired: impl Fn(Protection, i64) -> bool) -> usize {
        let Some(group) = self.groups.get(id) else { return 0 };
        let overdue = self.overdue_offsets(id, group, Retention::of(step)).into_iter();
        let expired: Vec<TopicPartition> = overdue
            .filter(|offset| is_expired(group.protection(id, offset, step), offset.value.offset))
            .map(|offset| TopicPartition::new(offset.topic.clone(), offset.partition))
            .collect();
        let count = expired.len();
        for TopicPartition { topic, partition } in expired {
            self.write_tombstone(id, topic, partition, step);
        }
        let is_unused = |group: &Group| group.offsets.is_empty() && group.membership.is_abandoned();
        if self.groups.get(id).is_some_and(is_unused) && !self.transactions.hold_any(id) {
            self.write_group_tombstones(id, step);
        }
        count
    }
}
