//! Descriptions of the group APIs.

use uuid::Uuid;

use super::{GroupId, StrBytes, TopicName};
use crate::codec::api;

api! {
    OffsetCommit, key 8, flexible 8;
    request 0..=10 {
        pub struct OffsetCommitRequest {
            group_id: GroupId,
            generation_id_or_member_epoch: i32 [since 1, ignorable] = -1,
            member_id: StrBytes [since 1, ignorable],
            group_instance_id: Option<StrBytes> [since 7] = None,
            retention_time_ms: i64 [since 2, until 4, ignorable] = -1,
            topics: Vec<OffsetCommitRequestTopic>,
        }
        pub struct OffsetCommitRequestTopic {
            name: TopicName [until 9, ignorable],
            topic_id: Uuid [since 10, ignorable],
            partitions: Vec<OffsetCommitRequestPartition>,
        }
        pub struct OffsetCommitRequestPartition {
            partition_index: i32,
            committed_offset: i64,
            committed_leader_epoch: i32 [since 6, ignorable] = -1,
            /// The time of the commit; -1 for the time of its arrival.
            commit_timestamp: i64 [since 1, until 1] = -1,
            committed_metadata: Option<StrBytes>,
        }
    }
    response 0..=10 {
        pub struct OffsetCommitResponse {
            throttle_time_ms: i32 [since 3, ignorable],
            topics: Vec<OffsetCommitResponseTopic>,
        }
        pub struct OffsetCommitResponseTopic {
            name: TopicName [until 9, ignorable],
            topic_id: Uuid [since 10, ignorable],
            partitions: Vec<OffsetCommitResponsePartition>,
        }
        pub struct OffsetCommitResponsePartition {
            partition_index: i32,
            error_code: i16,
        }
    }
}

api! {
    OffsetFetch, key 9, flexible 6;
    request 0..=10 {
        pub struct OffsetFetchRequest {
            group_id: GroupId [until 7],
            topics: Option<Vec<OffsetFetchRequestTopic>> [until 7, nullable_since 2],
            groups: Vec<OffsetFetchRequestGroup> [since 8],
            require_stable: bool [since 7],
        }
        pub struct OffsetFetchRequestTopic {
            name: TopicName,
            partition_indexes: Vec<i32>,
        }
        pub struct OffsetFetchRequestGroup {
            group_id: GroupId,
            member_id: Option<StrBytes> [since 9, ignorable] = None,
            member_epoch: i32 [since 9, ignorable] = -1,
            topics: Option<Vec<OffsetFetchRequestTopics>>,
        }
        pub struct OffsetFetchRequestTopics {
            name: TopicName [until 9, ignorable],
            topic_id: Uuid [since 10, ignorable],
            partition_indexes: Vec<i32>,
        }
    }
    response 0..=10 {
        pub struct OffsetFetchResponse {
            throttle_time_ms: i32 [since 3, ignorable],
            topics: Vec<OffsetFetchResponseTopic> [until 7],
            error_code: i16 [since 2, until 7, ignorable],
            groups: Vec<OffsetFetchResponseGroup> [since 8],
        }
        pub struct OffsetFetchResponseTopic {
            name: TopicName,
            partitions: Vec<OffsetFetchResponsePartition>,
        }
        pub struct OffsetFetchResponsePartition {
            partition_index: i32,
            committed_offset: i64,
            committed_leader_epoch: i32 [since 5, ignorable] = -1,
            metadata: Option<StrBytes>,
            error_code: i16,
        }
        pub struct OffsetFetchResponseGroup {
            group_id: GroupId,
            topics: Vec<OffsetFetchResponseTopics>,
            error_code: i16,
        }
        pub struct OffsetFetchResponseTopics {
            name: TopicName [until 9, ignorable],
            topic_id: Uuid [since 10, ignorable],
            partitions: Vec<OffsetFetchResponsePartitions>,
        }
        pub struct OffsetFetchResponsePartitions {
            partition_index: i32,
            committed_offset: i64,
            committed_leader_epoch: i32 = -1,
            metadata: Option<StrBytes>,
            error_code: i16,
        }
    }
}

api! {
    DeleteGroups, key 42, flexible 2;
    request 0..=3 {
        pub struct DeleteGroupsRequest {
            groups_names: Vec<GroupId>,
        }
    }
    response 0..=3 {
        pub struct DeleteGroupsResponse {
            throttle_time_ms: i32,
            results: Vec<DeletableGroupResult>,
        }
        pub struct DeletableGroupResult {
            group_id: GroupId,
            error_code: i16,
            error_message: Option<StrBytes> [since 3, ignorable] = None,
        }
    }
}
