//! Copies the groups of this coordinator and their committed offsets, for the metrics.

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

impl Groups {
    /// At most `limit` groups with at most `limit` partitions in all. A group is complete or omitted. The groups of a
    /// coordinator partition that is loading, or whose lock is held by a slow append, are missing.
    pub(crate) fn summaries(&self, image: &Image, limit: usize) -> GroupSummaries {
        let (mut found, mut partitions_left) = (GroupSummaries::default(), limit);
        self.shards.each_available(|shard| {
            for (id, group_type, members, committed) in shard.summaries() {
                let is_share_group = group_type == GroupType::Share;
                let share_partitions = if is_share_group { shard.share_partitions(id) } else { Assignment::new() };
                // Requests wait for this lock, so the offsets of an omitted group are not visited.
                let commits: usize = committed.by_topic().map(|(_, partitions)| partitions.size_hint().0).sum();
                let count = commits + share_partitions.values().map(|indexes| indexes.len()).sum::<usize>();
                if count > partitions_left || found.groups.len() >= limit || id.len() > MAX_ID_BYTES {
                    found.omitted_groups += 1;
                    found.omitted_partitions += count;
                    continue;
                }
                partitions_left -= count;
                let mut offsets = Vec::with_capacity(commits);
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
}
