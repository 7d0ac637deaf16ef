//! Descriptions of the APIs that write and read the state of share partitions.

use uuid::Uuid;

use super::{GroupId, StrBytes, TopicName};
use crate::codec::api;

api! {
    WriteShareGroupState, key 85, flexible 0;
    request 0..=1 {
        pub struct WriteShareGroupStateRequest {
            group_id: StrBytes,
            topics: Vec<WriteStateData>,
        }
        pub struct WriteStateData {
            topic_id: Uuid,
            partitions: Vec<PartitionData>,
        }
        pub struct PartitionData {
            partition: i32,
            state_epoch: i32,
            leader_epoch: i32,
            start_offset: i64,
            delivery_complete_count: i32 [since 1, ignorable] = -1,
            state_batches: Vec<StateBatch>,
        }
        pub struct StateBatch {
            first_offset: i64,
            last_offset: i64,
            delivery_state: i8,
            delivery_count: i16,
        }
    }
    response 0..=1 {
        pub struct WriteShareGroupStateResponse {
            results: Vec<WriteStateResult>,
        }
        pub struct WriteStateResult {
            topic_id: Uuid,
            partitions: Vec<PartitionResult>,
        }
        pub struct PartitionResult {
            partition: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
        }
    }
}

api! {
    ReadShareGroupStateSummary, key 87, flexible 0;
    request 0..=1 {
        pub struct ReadShareGroupStateSummaryRequest {
            group_id: StrBytes,
            topics: Vec<ReadStateSummaryData>,
        }
        pub struct ReadStateSummaryData {
            topic_id: Uuid,
            partitions: Vec<PartitionData>,
        }
        pub struct PartitionData {
            partition: i32,
            leader_epoch: i32,
        }
    }
    response 0..=1 {
        pub struct ReadShareGroupStateSummaryResponse {
            results: Vec<ReadStateSummaryResult>,
        }
        pub struct ReadStateSummaryResult {
            topic_id: Uuid,
            partitions: Vec<PartitionResult>,
        }
        pub struct PartitionResult {
            partition: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            state_epoch: i32,
            leader_epoch: i32,
            start_offset: i64,
            delivery_complete_count: i32 [since 1, ignorable] = -1,
        }
    }
}

api! {
    DescribeShareGroupOffsets, key 90, flexible 0;
    request 0..=1 {
        pub struct DescribeShareGroupOffsetsRequest {
            groups: Vec<DescribeShareGroupOffsetsRequestGroup>,
        }
        pub struct DescribeShareGroupOffsetsRequestGroup {
            group_id: GroupId,
            topics: Option<Vec<DescribeShareGroupOffsetsRequestTopic>>,
        }
        pub struct DescribeShareGroupOffsetsRequestTopic {
            topic_name: TopicName,
            partitions: Vec<i32>,
        }
    }
    response 0..=1 {
        pub struct DescribeShareGroupOffsetsResponse {
            throttle_time_ms: i32,
            groups: Vec<DescribeShareGroupOffsetsResponseGroup>,
        }
        pub struct DescribeShareGroupOffsetsResponseGroup {
            group_id: GroupId,
            topics: Vec<DescribeShareGroupOffsetsResponseTopic>,
            error_code: i16,
            error_message: Option<StrBytes> = None,
        }
        pub struct DescribeShareGroupOffsetsResponseTopic {
            topic_name: TopicName,
            topic_id: Uuid,
            partitions: Vec<DescribeShareGroupOffsetsResponsePartition>,
        }
        pub struct DescribeShareGroupOffsetsResponsePartition {
            partition_index: i32,
            start_offset: i64,
            leader_epoch: i32,
            lag: i64 [since 1, ignorable] = -1,
            error_code: i16,
            error_message: Option<StrBytes> = None,
        }
    }
}
