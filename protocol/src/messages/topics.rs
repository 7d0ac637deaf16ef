//! Descriptions of the topic and configuration APIs.

use uuid::Uuid;

use super::{BrokerId, StrBytes, TopicName};
use crate::codec::api;

api! {
    CreateTopics, key 19, flexible 5;
    request 0..=7 {
        pub struct CreateTopicsRequest {
            topics: Vec<CreatableTopic>,
            timeout_ms: i32 = 60000,
            validate_only: bool [since 1],
        }
        pub struct CreatableTopic {
            name: TopicName,
            num_partitions: i32,
            replication_factor: i16,
            assignments: Vec<CreatableReplicaAssignment>,
            configs: Vec<CreatableTopicConfig>,
        }
        pub struct CreatableReplicaAssignment {
            partition_index: i32,
            broker_ids: Vec<BrokerId>,
        }
        pub struct CreatableTopicConfig {
            name: StrBytes,
            value: Option<StrBytes>,
        }
    }
    response 0..=7 {
        pub struct CreateTopicsResponse {
            throttle_time_ms: i32 [since 2, ignorable],
            topics: Vec<CreatableTopicResult>,
        }
        pub struct CreatableTopicResult {
            name: TopicName,
            topic_id: Uuid [since 7, ignorable],
            error_code: i16,
            error_message: Option<StrBytes> [since 1, ignorable],
            topic_config_error_code: i16 [since 5, tag 0, ignorable],
            num_partitions: i32 [since 5, ignorable] = -1,
            replication_factor: i16 [since 5, ignorable] = -1,
            configs: Option<Vec<CreatableTopicConfigs>> [since 5, ignorable],
        }
        pub struct CreatableTopicConfigs {
            name: StrBytes,
            value: Option<StrBytes>,
            read_only: bool,
            config_source: i8 = -1,
            is_sensitive: bool,
        }
    }
}

api! {
    DeleteTopics, key 20, flexible 4;
    request 0..=6 {
        pub struct DeleteTopicsRequest {
            topics: Vec<DeleteTopicState> [since 6],
            topic_names: Vec<TopicName> [until 5, ignorable],
            timeout_ms: i32,
        }
        pub struct DeleteTopicState {
            name: Option<TopicName> = None,
            topic_id: Uuid,
        }
    }
    response 0..=6 {
        pub struct DeleteTopicsResponse {
            throttle_time_ms: i32 [since 1, ignorable],
            responses: Vec<DeletableTopicResult>,
        }
        pub struct DeletableTopicResult {
            name: Option<TopicName> [nullable_since 6],
            topic_id: Uuid [since 6, ignorable],
            error_code: i16,
            error_message: Option<StrBytes> [since 5, ignorable] = None,
        }
    }
}

api! {
    DescribeConfigs, key 32, flexible 4;
    request 0..=4 {
        pub struct DescribeConfigsRequest {
            resources: Vec<DescribeConfigsResource>,
            include_synonyms: bool [since 1],
            include_documentation: bool [since 3],
        }
        pub struct DescribeConfigsResource {
            resource_type: i8,
            resource_name: StrBytes,
            configuration_keys: Option<Vec<StrBytes>>,
        }
    }
    response 0..=4 {
        pub struct DescribeConfigsResponse {
            throttle_time_ms: i32,
            results: Vec<DescribeConfigsResult>,
        }
        pub struct DescribeConfigsResult {
            error_code: i16,
            error_message: Option<StrBytes>,
            resource_type: i8,
            resource_name: StrBytes,
            configs: Vec<DescribeConfigsResourceResult>,
        }
        pub struct DescribeConfigsResourceResult {
            name: StrBytes,
            value: Option<StrBytes>,
            read_only: bool,
            /// Whether the setting has its default value.
            is_default: bool [until 0],
            config_source: i8 [since 1, ignorable] = -1,
            is_sensitive: bool,
            synonyms: Vec<DescribeConfigsSynonym> [since 1, ignorable],
            config_type: i8 [since 3, ignorable],
            documentation: Option<StrBytes> [since 3, ignorable],
        }
        pub struct DescribeConfigsSynonym {
            name: StrBytes,
            value: Option<StrBytes>,
            source: i8,
        }
    }
}
