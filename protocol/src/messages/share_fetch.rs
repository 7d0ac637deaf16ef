//! Descriptions of the APIs that deliver and acknowledge the records of a share group.

use bytes::Bytes;
use uuid::Uuid;

use super::{BrokerId, GroupId, StrBytes};
use crate::codec::api;

api! {
    ShareFetch, key 78, flexible 0;
    request 1..=2 {
        pub struct ShareFetchRequest {
            group_id: Option<GroupId> = None,
            member_id: Option<StrBytes>,
            share_session_epoch: i32,
            max_wait_ms: i32,
            min_bytes: i32,
            max_bytes: i32 = i32::MAX,
            max_records: i32,
            batch_size: i32,
            share_acquire_mode: i8 [since 2, ignorable],
            is_renew_ack: bool [since 2],
            topics: Vec<FetchTopic>,
            forgotten_topics_data: Vec<ForgottenTopic>,
        }
        pub struct FetchTopic {
            topic_id: Uuid,
            partitions: Vec<FetchPartition>,
        }
        pub struct FetchPartition {
            partition_index: i32,
            acknowledgement_batches: Vec<AcknowledgementBatch>,
        }
        pub struct AcknowledgementBatch {
            first_offset: i64,
            last_offset: i64,
            acknowledge_types: Vec<i8>,
        }
        pub struct ForgottenTopic {
            topic_id: Uuid,
            partitions: Vec<i32>,
        }
    }
    response 1..=2 {
        pub struct ShareFetchResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            acquisition_lock_timeout_ms: i32,
            responses: Vec<ShareFetchableTopicResponse>,
            node_endpoints: Vec<NodeEndpoint>,
        }
        pub struct ShareFetchableTopicResponse {
            topic_id: Uuid,
            partitions: Vec<PartitionData>,
        }
        pub struct PartitionData {
            partition_index: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            acknowledge_error_code: i16,
            acknowledge_error_message: Option<StrBytes> = None,
            current_leader: LeaderIdAndEpoch,
            /// Clients reject null.
            records: Option<Bytes>,
            acquired_records: Vec<AcquiredRecords>,
        }
        pub struct LeaderIdAndEpoch {
            leader_id: i32,
            leader_epoch: i32,
        }
        pub struct AcquiredRecords {
            first_offset: i64,
            last_offset: i64,
            delivery_count: i16,
        }
        pub struct NodeEndpoint {
            node_id: BrokerId,
            host: StrBytes,
            port: i32,
            rack: Option<StrBytes> = None,
        }
    }
}

api! {
    ShareAcknowledge, key 79, flexible 0;
    request 1..=2 {
        pub struct ShareAcknowledgeRequest {
            group_id: Option<GroupId> = None,
            member_id: Option<StrBytes>,
            share_session_epoch: i32,
            is_renew_ack: bool [since 2],
            topics: Vec<AcknowledgeTopic>,
        }
        pub struct AcknowledgeTopic {
            topic_id: Uuid,
            partitions: Vec<AcknowledgePartition>,
        }
        pub struct AcknowledgePartition {
            partition_index: i32,
            acknowledgement_batches: Vec<AcknowledgementBatch>,
        }
        pub struct AcknowledgementBatch {
            first_offset: i64,
            last_offset: i64,
            acknowledge_types: Vec<i8>,
        }
    }
    response 1..=2 {
        pub struct ShareAcknowledgeResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            acquisition_lock_timeout_ms: i32 [since 2, ignorable],
            responses: Vec<ShareAcknowledgeTopicResponse>,
            node_endpoints: Vec<NodeEndpoint>,
        }
        pub struct ShareAcknowledgeTopicResponse {
            topic_id: Uuid,
            partitions: Vec<PartitionData>,
        }
        pub struct PartitionData {
            partition_index: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            current_leader: LeaderIdAndEpoch,
        }
        pub struct LeaderIdAndEpoch {
            leader_id: i32,
            leader_epoch: i32,
        }
        pub struct NodeEndpoint {
            node_id: BrokerId,
            host: StrBytes,
            port: i32,
            rack: Option<StrBytes> = None,
        }
    }
}
