//! Descriptions of the APIs that look up offsets in a partition.

use super::{BrokerId, TopicName};
use crate::codec::api;

api! {
    ListOffsets, key 2, flexible 6;
    request 0..=11 {
        pub struct ListOffsetsRequest {
            replica_id: BrokerId,
            isolation_level: i8 [since 2],
            topics: Vec<ListOffsetsTopic>,
            timeout_ms: i32 [since 10, ignorable],
        }
        pub struct ListOffsetsTopic {
            name: TopicName,
            partitions: Vec<ListOffsetsPartition>,
        }
        pub struct ListOffsetsPartition {
            partition_index: i32,
            current_leader_epoch: i32 [since 4, ignorable] = -1,
            timestamp: i64,
            /// How many offsets to return at most.
            max_num_offsets: i32 [until 0] = 1,
        }
    }
    response 0..=11 {
        pub struct ListOffsetsResponse {
            throttle_time_ms: i32 [since 2, ignorable],
            topics: Vec<ListOffsetsTopicResponse>,
        }
        pub struct ListOffsetsTopicResponse {
            name: TopicName,
            partitions: Vec<ListOffsetsPartitionResponse>,
        }
        pub struct ListOffsetsPartitionResponse {
            partition_index: i32,
            error_code: i16,
            /// The offsets at which segments begin or end, in descending order.
            old_style_offsets: Vec<i64> [until 0],
            timestamp: i64 [since 1] = -1,
            offset: i64 [since 1] = -1,
            leader_epoch: i32 [since 4] = -1,
        }
    }
}

api! {
    OffsetForLeaderEpoch, key 23, flexible 4;
    request 0..=4 {
        pub struct OffsetForLeaderEpochRequest {
            replica_id: BrokerId [since 3, ignorable] = BrokerId(-2),
            topics: Vec<OffsetForLeaderTopic>,
        }
        pub struct OffsetForLeaderTopic {
            topic: TopicName,
            partitions: Vec<OffsetForLeaderPartition>,
        }
        pub struct OffsetForLeaderPartition {
            partition: i32,
            current_leader_epoch: i32 [since 2, ignorable] = -1,
            leader_epoch: i32,
        }
    }
    response 0..=4 {
        pub struct OffsetForLeaderEpochResponse {
            throttle_time_ms: i32 [since 2, ignorable],
            topics: Vec<OffsetForLeaderTopicResult>,
        }
        pub struct OffsetForLeaderTopicResult {
            topic: TopicName,
            partitions: Vec<EpochEndOffset>,
        }
        pub struct EpochEndOffset {
            error_code: i16,
            partition: i32,
            leader_epoch: i32 [since 1, ignorable] = -1,
            end_offset: i64 = -1,
        }
    }
}
