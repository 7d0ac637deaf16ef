//! Descriptions of the transaction APIs.

use uuid::Uuid;

use super::{GroupId, ProducerId, StrBytes, TopicName, TransactionalId};
use crate::codec::api;

api! {
    WriteTxnMarkers, key 27, flexible 1;
    request 1..=2 {
        pub struct WriteTxnMarkersRequest {
            markers: Vec<WritableTxnMarker>,
        }
        pub struct WritableTxnMarker {
            producer_id: ProducerId,
            producer_epoch: i16,
            transaction_result: bool,
            topics: Vec<WritableTxnMarkerTopic>,
            coordinator_epoch: i32,
            transaction_version: i8 [since 2, ignorable],
        }
        pub struct WritableTxnMarkerTopic {
            name: TopicName,
            partition_indexes: Vec<i32>,
        }
    }
    response 1..=2 {
        pub struct WriteTxnMarkersResponse {
            markers: Vec<WritableTxnMarkerResult>,
        }
        pub struct WritableTxnMarkerResult {
            producer_id: ProducerId,
            topics: Vec<WritableTxnMarkerTopicResult>,
        }
        pub struct WritableTxnMarkerTopicResult {
            name: TopicName,
            partitions: Vec<WritableTxnMarkerPartitionResult>,
        }
        pub struct WritableTxnMarkerPartitionResult {
            partition_index: i32,
            error_code: i16,
        }
    }
}

api! {
    TxnOffsetCommit, key 28, flexible 3;
    request 0..=6 {
        pub struct TxnOffsetCommitRequest {
            transactional_id: TransactionalId,
            group_id: GroupId,
            producer_id: ProducerId,
            producer_epoch: i16,
            /// The generation of a classic group, or the epoch of a member of any other.
            generation_id: i32 [since 3] = -1,
            member_id: StrBytes [since 3],
            group_instance_id: Option<StrBytes> [since 3] = None,
            topics: Vec<TxnOffsetCommitRequestTopic>,
        }
        pub struct TxnOffsetCommitRequestTopic {
            name: TopicName [until 5, ignorable],
            topic_id: Uuid [since 6, ignorable],
            partitions: Vec<TxnOffsetCommitRequestPartition>,
        }
        pub struct TxnOffsetCommitRequestPartition {
            partition_index: i32,
            committed_offset: i64,
            committed_leader_epoch: i32 [since 2, ignorable] = -1,
            committed_metadata: Option<StrBytes>,
        }
    }
    response 0..=6 {
        pub struct TxnOffsetCommitResponse {
            throttle_time_ms: i32,
            topics: Vec<TxnOffsetCommitResponseTopic>,
        }
        pub struct TxnOffsetCommitResponseTopic {
            name: TopicName [until 5, ignorable],
            topic_id: Uuid [since 6, ignorable],
            partitions: Vec<TxnOffsetCommitResponsePartition>,
        }
        pub struct TxnOffsetCommitResponsePartition {
            partition_index: i32,
            error_code: i16,
        }
    }
}
