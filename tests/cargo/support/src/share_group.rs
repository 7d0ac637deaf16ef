//! Requests to the group coordinator of a share group.

use kafka_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use kafka_protocol::messages::{
    AlterShareGroupOffsetsRequest, GroupId, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};

use crate::requests::{text, topic};

/// A heartbeat that repeats the subscription, so that its response has the assignment. Epoch 0 joins, and -1 leaves.
pub fn heartbeat(group: &str, member: &str, epoch: i32, topics: &[&str]) -> ShareGroupHeartbeatRequest {
    ShareGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text(member))
        .with_member_epoch(epoch)
        .with_subscribed_topic_names(Some(topics.iter().map(|name| topic(name)).collect()))
}

/// The number of partitions that a response assigns.
pub fn assigned(response: &ShareGroupHeartbeatResponse) -> usize {
    let topics = response.assignment.iter().flat_map(|assignment| &assignment.topic_partitions);
    topics.map(|topic| topic.partitions.len()).sum()
}

/// Sets the start offsets of the first partitions of a topic.
pub fn alter_offsets(group: &str, name: &str, offsets: &[i64]) -> AlterShareGroupOffsetsRequest {
    let partitions = (0..).zip(offsets).map(|(index, offset)| {
        AlterShareGroupOffsetsRequestPartition::default().with_partition_index(index).with_start_offset(*offset)
    });
    let altered = AlterShareGroupOffsetsRequestTopic::default().with_topic_name(topic(name));
    AlterShareGroupOffsetsRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(vec![altered.with_partitions(partitions.collect())])
}
