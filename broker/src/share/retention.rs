//! The start offsets of the share groups that this broker coordinates. For retention they count as committed offsets.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;
use jackdaw_broker_core::TopicPartition;

use crate::broker::Broker;
use crate::coordinator::{CommittedOffset, CommittedOffsets};
use crate::share::state::lag::summaries;
use crate::tasks::retention::remote_offsets::Partitions;

/// The start offsets in `partitions`, as far as the share coordinators respond. `None` while some groups are not loaded.
pub(crate) async fn start_offsets(broker: &Arc<Broker>, partitions: &Partitions) -> Option<CommittedOffsets> {
    let image = broker.topics.image();
    let topics: BTreeSet<_> = partitions.iter().filter_map(|it| Some(image.topic(&it.topic)?.id)).collect();
    let name_of = |id| image.topic_by_id(id).map(|topic| topic.name.clone()).unwrap_or_default();
    let mut groups = broker.groups.share_groups_of(&topics).ok()?;
    for (id, indexes) in groups.iter_mut().flat_map(|group| &mut group.partitions) {
        indexes.retain(|index| partitions.contains(&TopicPartition::new(name_of(*id), *index)));
    }
    let states = join_all(groups.iter().map(|group| summaries(broker, &group.group, &group.partitions))).await;
    let mut found = CommittedOffsets::new();
    for (group, states) in groups.iter().zip(states) {
        for ((id, index), state) in states {
            if let Some(offset) = state.ok().map(|state| state.start_offset).filter(|offset| *offset >= 0) {
                let start = CommittedOffset { group: group.group.clone(), offset, is_active: group.is_active };
                found.entry(TopicPartition::new(name_of(id), index)).or_default().push(start);
            }
        }
    }
    Some(found)
}
