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
    /// For each topic id, the partitions and their committed offsets.
    pub(crate) offsets: Vec<(Uuid, Vec<(i32, i64)>)>,
    /// The partitions for which a share group has state.
    pub(crate) share_partitions: Assignment,
}

/// The groups of a coordinator.
#[derive(Default)]
pub(crate) struct GroupSummaries {
    pub(crate) groups: Vec<GroupSummary>,
    pub(crate) omitted_groups: usize,
    /// The partitions of the omitted groups.
    pub(crate) omitted_partitions: usize,
}

impl Groups {
    /// All groups, because only their lag shows which ones matter. `group.state.max.bytes` bounds the copy, in which an offset
    /// takes 16 bytes. The groups of a coordinator partition that is loading, or whose lock is held by a slow append, are missing.
    pub(crate) fn summaries(&self, image: &Image) -> GroupSummaries {
        let mut found = GroupSummaries::default();
        self.shards.each_available(|shard| {
            for (id, group_type, members, committed) in shard.summaries() {
                let is_share_group = group_type == GroupType::Share;
                let share_partitions = if is_share_group { shard.share_partitions(id) } else { Assignment::new() };
                let mut offsets: Vec<(Uuid, Vec<_>)> = Vec::new();
                for (topic, partitions) in committed.by_topic() {
                    let Some(topic) = image.topic(topic) else { continue };
                    let valid = partitions.filter(|(_, it)| it.offset >= 0 && !it.is_of_another(Some(topic.id)));
                    offsets.push((topic.id, valid.map(|(index, value)| (index, value.offset)).collect()));
                }
                if id.len() > MAX_ID_BYTES {
                    found.omitted_groups += 1;
                    found.omitted_partitions += offsets.iter().map(|(_, all)| all.len()).sum::<usize>();
                    found.omitted_partitions += share_partitions.values().map(|all| all.len()).sum::<usize>();
                } else {
                    found.groups.push(GroupSummary {
                        id: id.clone(),
                        is_share_group,
                        members,
                        offsets,
                        share_partitions,
                    });
                }
            }
        });
        found
    }
}
