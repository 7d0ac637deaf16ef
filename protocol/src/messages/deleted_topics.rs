//! Descriptions of Jackdaw's own APIs for deleted topics that can still be undeleted.

use uuid::Uuid;

use super::{StrBytes, TopicName};
use crate::codec::api;

api! {
    DescribeDeletedTopics, key 20009, flexible 0;
    request 0..=0 {
        pub struct DescribeDeletedTopicsRequest {
            /// Otherwise the response has only the settings.
            include_topics: bool,
            /// If either list has an entry, the response has only those topics. 0.2.0 ignores all tagged fields.
            names: Vec<TopicName> [tag 0],
            topic_ids: Vec<Uuid> [tag 1],
            /// The topics need no partitions, so the broker reads no directory.
            omit_partitions: bool [tag 2],
        }
    }
    response 0..=0 {
        pub struct DescribeDeletedTopicsResponse {
            throttle_time_ms: i32,
            error_code: i16,
            metadata_version: i64,
            /// Whether a topic that is deleted now is kept.
            is_enabled: bool,
            retention_ms: i64,
            topics: Vec<DescribedDeletedTopic>,
            /// Only without topics: whether a disk of this broker is so full that it keeps only small deleted topics.
            is_short_of_space: bool [tag 0],
        }
        pub struct DescribedDeletedTopic {
            name: TopicName,
            topic_id: Uuid,
            deleted_ms: i64,
            /// In the order of their indexes.
            partitions: Vec<DescribedDeletedPartition>,
            /// The disk space that it takes on this broker; -1 if that is unknown.
            disk_bytes: i64 [tag 0] = -1,
            /// Only for a selected topic: whether it has records that are older than its `retention.ms`, or of unknown age.
            is_past_retention: bool [tag 1],
        }
        pub struct DescribedDeletedPartition {
            /// The ISR and the ELR at the deletion.
            eligible_replicas: Vec<i32>,
            /// What this broker can bring back, from both tiers: one copy, or none.
            copies: Vec<DeletedLog>,
            /// The number of offsets in the bucket, which return even without a copy.
            remote_records: i64 [tag 0],
        }
        pub struct DeletedLog {
            /// At the deletion, as is the high watermark.
            log_start_offset: i64,
            high_watermark: i64,
            kept_start_offset: i64,
            kept_end_offset: i64,
        }
    }
}

api! {
    AlterDeletedTopic, key 20010, flexible 0;
    request 0..=0 {
        pub struct AlterDeletedTopicRequest {
            topic_id: Uuid,
            /// `undelete` or `purge`. The name and the partitions are for `undelete`.
            action: StrBytes,
            name: TopicName,
            /// In the order of their indexes.
            partitions: Vec<UndeletedPartition>,
            validate_only: bool,
        }
        pub struct UndeletedPartition {
            /// The brokers with the best copies, which become eligible to lead; empty if no copy is known.
            best_replicas: Vec<i32>,
            /// Whether they may lack the last records. Committed offsets are then lowered to their end offset.
            is_truncated: bool,
            end_offset: i64,
        }
    }
    response 0..=0 {
        pub struct AlterDeletedTopicResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
        }
    }
}
