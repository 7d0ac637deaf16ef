//! Descriptions of the log directory APIs.

use super::{StrBytes, TopicName};
use crate::codec::api;

api! {
    AlterReplicaLogDirs, key 34, flexible 2;
    request 0..=2 {
        pub struct AlterReplicaLogDirsRequest {
            dirs: Vec<AlterReplicaLogDir>,
        }
        pub struct AlterReplicaLogDir {
            path: StrBytes,
            topics: Vec<AlterReplicaLogDirTopic>,
        }
        pub struct AlterReplicaLogDirTopic {
            name: TopicName,
            partitions: Vec<i32>,
        }
    }
    response 0..=2 {
        pub struct AlterReplicaLogDirsResponse {
            throttle_time_ms: i32,
            results: Vec<AlterReplicaLogDirTopicResult>,
        }
        pub struct AlterReplicaLogDirTopicResult {
            topic_name: TopicName,
            partitions: Vec<AlterReplicaLogDirPartitionResult>,
        }
        pub struct AlterReplicaLogDirPartitionResult {
            partition_index: i32,
            error_code: i16,
        }
    }
}

api! {
    DescribeLogDirs, key 35, flexible 2;
    request 0..=5 {
        pub struct DescribeLogDirsRequest {
            topics: Option<Vec<DescribableLogDirTopic>>,
        }
        pub struct DescribableLogDirTopic {
            topic: TopicName,
            partitions: Vec<i32>,
        }
    }
    response 0..=5 {
        pub struct DescribeLogDirsResponse {
            throttle_time_ms: i32,
            error_code: i16 [since 3, ignorable],
            results: Vec<DescribeLogDirsResult>,
        }
        pub struct DescribeLogDirsResult {
            error_code: i16,
            log_dir: StrBytes,
            topics: Vec<DescribeLogDirsTopic>,
            total_bytes: i64 [since 4, ignorable] = -1,
            usable_bytes: i64 [since 4, ignorable] = -1,
            is_cordoned: bool [since 5, ignorable],
        }
        pub struct DescribeLogDirsTopic {
            name: TopicName,
            partitions: Vec<DescribeLogDirsPartition>,
        }
        pub struct DescribeLogDirsPartition {
            partition_index: i32,
            partition_size: i64,
            offset_lag: i64,
            is_future_key: bool,
        }
    }
}
