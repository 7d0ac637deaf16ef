//! Sample requests of the APIs that the coordinators of share groups serve.

use bytes::Bytes;
use jackdaw_protocol::messages::*;

use super::sample_requests::{Thing, body};

pub(super) fn share_coordinators(key: ApiKey, version: i16, it: Thing) -> Option<Bytes> {
    let name = StrBytes::from_static_str(it.name);
    let (group, topic) = (GroupId(name.clone()), TopicName(name.clone()));
    macro_rules! state {
        ($request:ty, $topic:ty) => {{
            let topic = <$topic>::default().with_topic_id(it.id).with_partitions(vec![Default::default()]);
            body(version, <$request>::default().with_group_id(name).with_topics(vec![topic]))
        }};
    }
    match key {
        ApiKey::ShareGroupHeartbeat => {
            let request = ShareGroupHeartbeatRequest::default().with_group_id(group).with_member_id(name);
            body(version, request.with_subscribed_topic_names(Some(vec![topic])))
        }
        ApiKey::ShareGroupDescribe => body(version, ShareGroupDescribeRequest::default().with_group_ids(vec![group])),
        ApiKey::InitializeShareGroupState => {
            state!(InitializeShareGroupStateRequest, initialize_share_group_state_request::InitializeStateData)
        }
        ApiKey::ReadShareGroupState => {
            state!(ReadShareGroupStateRequest, read_share_group_state_request::ReadStateData)
        }
        ApiKey::WriteShareGroupState => {
            state!(WriteShareGroupStateRequest, write_share_group_state_request::WriteStateData)
        }
        ApiKey::DeleteShareGroupState => {
            state!(DeleteShareGroupStateRequest, delete_share_group_state_request::DeleteStateData)
        }
        ApiKey::ReadShareGroupStateSummary => {
            state!(ReadShareGroupStateSummaryRequest, read_share_group_state_summary_request::ReadStateSummaryData)
        }
        ApiKey::DescribeShareGroupOffsets => {
            let all = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup::default();
            let groups = vec![all.with_group_id(group).with_topics(None)];
            body(version, DescribeShareGroupOffsetsRequest::default().with_groups(groups))
        }
        ApiKey::AlterShareGroupOffsets => {
            let altered = alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic::default();
            let topics = vec![altered.with_topic_name(topic).with_partitions(vec![Default::default()])];
            body(version, AlterShareGroupOffsetsRequest::default().with_group_id(group).with_topics(topics))
        }
        ApiKey::DeleteShareGroupOffsets => {
            let deleted = delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic::default();
            let topics = vec![deleted.with_topic_name(topic)];
            body(version, DeleteShareGroupOffsetsRequest::default().with_group_id(group).with_topics(topics))
        }
        _ => None,
    }
}
