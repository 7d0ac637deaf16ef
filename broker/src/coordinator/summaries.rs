//! Copies the groups of this coordinator and their committed offsets, for the metrics.

use std::cmp::Reverse;
use std::collections::HashSet;

use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::{GroupId, GroupType};
use jackdaw_broker_core::metadata::image::Image;
use uuid::Uuid;

use super::groups::Groups;

/// A group with a longer id is omitted, because each of its series would repeat the id.
const MAX_ID_BYTES: usize = 255;

/// One group.
pub(crate) struct GroupSummary {
    pub(crate) id: GroupId,
    pub(crate) is_share_group: bool,
    pub(crate) members: usize,
    /// Topic id, partition and committed offset, topic by topic.
    pub(crate) offsets: Vec<(Uuid, i32, i64)>,
    /// The partitions for which a share group has state.
    pub(crate) share_partitions: Assignment,
}

/// The groups that fit into a limit.
#[derive(Default)]
pub(crate) struct GroupSummaries {
    pub(crate) groups: Vec<GroupSummary>,
    pub(crate) omitted_groups: usize,
    /// The partitions of the omitted groups.
    pub(crate) omitted_partitions: usize,
}

/// A group that competes for the limit. The fields are in the order of precedence.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// When a group without members last committed. Clients that assign partitions themselves work without members.
    empty_committed_ms: Option<Reverse<i64>>,
    id: GroupId,
    partitions: usize,
}

impl Groups {
    /// At most `limit` groups with about `limit` partitions in all: those with members, and then those that committed last. A
    /// group is complete or omitted. The groups of a coordinator partition that is loading, or whose lock is held by a slow
    /// append, are missing.
    pub(crate) fn summaries(&self, image: &Image, limit: usize) -> GroupSummaries {
        let (mut found, mut chosen, mut partitions_left) = (GroupSummaries::default(), HashSet::new(), limit);
        let mut candidates = self.candidates();
        candidates.sort_unstable();
        for Candidate { id, partitions, .. } in candidates {
            if partitions > partitions_left || chosen.len() >= limit || id.len() > MAX_ID_BYTES {
                found.omitted_groups += 1;
                found.omitted_partitions += partitions;
            } else {
                partitions_left -= partitions;
                chosen.insert(id);
            }
        }
        self.shards.each_available(|shard| {
            for (id, group_type, members, committed) in shard.summaries().filter(|(id, ..)| chosen.contains(*id)) {
                let is_share_group = group_type == GroupType::Share;
                let share_partitions = if is_share_group { shard.share_partitions(id) } else { Assignment::new() };
                let mut offsets = Vec::new();
                for (topic, partitions) in committed.by_topic() {
                    let Some(topic) = image.topic(topic) else { continue };
                    let valid = partitions.filter(|(_, it)| it.offset >= 0 && !it.is_of_another(Some(topic.id)));
                    offsets.extend(valid.map(|(index, value)| (topic.id, index, value.offset)));
                }
                found.groups.push(GroupSummary { id: id.clone(), is_share_group, members, offsets, share_partitions });
            }
        });
        found
    }

    fn candidates(&self) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        self.shards.each_available(|shard| {
            for (id, group_type, members, committed) in shard.summaries() {
                let shared =
                    if group_type == GroupType::Share { shard.share_partitions(id) } else { Assignment::new() };
                let (mut partitions, mut committed_ms) = (shared.values().map(|indexes| indexes.len()).sum(), 0);
                // Requests wait for this lock, so only one offset of each topic is visited.
                for (_, mut offsets) in committed.by_topic() {
                    partitions += offsets.size_hint().0;
                    committed_ms = committed_ms.max(offsets.next().map_or(0, |(_, it)| it.commit_timestamp_ms));
                }
                let empty_committed_ms = (members == 0).then_some(Reverse(committed_ms));
                candidates.push(Candidate { empty_committed_ms, id: id.clone(), partitions });
            }
        });
        candidates
    }
}
