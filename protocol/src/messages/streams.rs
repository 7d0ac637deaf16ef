//! Descriptions of the APIs of Streams groups (KIP-1071).

use super::{GroupId, StrBytes, TopicName};
use crate::codec::api;

api! {
    StreamsGroupHeartbeat, key 88, flexible 0;
    request 0..=1 {
        pub struct StreamsGroupHeartbeatRequest {
            group_id: GroupId,
            member_id: StrBytes,
            member_epoch: i32,
            endpoint_information_epoch: i32,
            instance_id: Option<StrBytes> = None,
            rack_id: Option<StrBytes> = None,
            rebalance_timeout_ms: i32 = -1,
            topology: Option<Topology> = None,
            active_tasks: Option<Vec<TaskIds>> = None,
            standby_tasks: Option<Vec<TaskIds>> = None,
            warmup_tasks: Option<Vec<TaskIds>> = None,
            process_id: Option<StrBytes> = None,
            user_endpoint: Option<Endpoint> = None,
            client_tags: Option<Vec<KeyValue>> = None,
            task_offsets: Option<Vec<TaskOffset>> = None,
            task_end_offsets: Option<Vec<TaskOffset>> = None,
            shutdown_application: bool,
        }
        pub struct Topology {
            epoch: i32,
            subtopologies: Vec<Subtopology>,
        }
        pub struct Subtopology {
            subtopology_id: StrBytes,
            source_topics: Vec<TopicName>,
            source_topic_regex: Vec<StrBytes>,
            state_changelog_topics: Vec<TopicInfo>,
            repartition_sink_topics: Vec<TopicName>,
            repartition_source_topics: Vec<TopicInfo>,
            copartition_groups: Vec<CopartitionGroup>,
        }
        pub struct CopartitionGroup {
            source_topics: Vec<i16>,
            source_topic_regex: Vec<i16>,
            repartition_source_topics: Vec<i16>,
        }
        pub struct KeyValue {
            key: StrBytes,
            value: StrBytes,
        }
        pub struct TopicInfo {
            name: TopicName,
            partitions: i32,
            replication_factor: i16,
            topic_configs: Vec<KeyValue>,
        }
        pub struct Endpoint {
            host: StrBytes,
            port: u16,
        }
        pub struct TaskOffset {
            subtopology_id: StrBytes,
            partition: i32,
            offset: i64,
        }
        pub struct TaskIds {
            subtopology_id: StrBytes,
            partitions: Vec<i32>,
        }
    }
    response 0..=1 {
        pub struct StreamsGroupHeartbeatResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            member_id: StrBytes,
            member_epoch: i32,
            heartbeat_interval_ms: i32,
            acceptable_recovery_lag_legacy: i32 [until 0],
            task_offset_interval_ms: i32,
            acceptable_recovery_lag: i64 [since 1, ignorable] = -1,
            status: Option<Vec<Status>>,
            active_tasks: Option<Vec<TaskIds>> = None,
            standby_tasks: Option<Vec<TaskIds>> = None,
            warmup_tasks: Option<Vec<TaskIds>> = None,
            topology_description_required: bool [since 1],
            endpoint_information_epoch: i32,
            partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>> = None,
        }
        pub struct EndpointToPartitions {
            user_endpoint: Endpoint,
            active_partitions: Vec<TopicPartition>,
            standby_partitions: Vec<TopicPartition>,
        }
        pub struct Status {
            status_code: i8,
            status_detail: StrBytes,
        }
        pub struct TopicPartition {
            topic: TopicName,
            partitions: Vec<i32>,
        }
        pub struct TaskIds {
            subtopology_id: StrBytes,
            partitions: Vec<i32>,
        }
        pub struct Endpoint {
            host: StrBytes,
            port: u16,
        }
    }
}

api! {
    StreamsGroupDescribe, key 89, flexible 0;
    request 0..=1 {
        pub struct StreamsGroupDescribeRequest {
            group_ids: Vec<GroupId>,
            include_authorized_operations: bool,
            include_topology_description: bool [since 1],
        }
    }
    response 0..=1 {
        pub struct StreamsGroupDescribeResponse {
            throttle_time_ms: i32,
            groups: Vec<DescribedGroup>,
        }
        pub struct DescribedGroup {
            error_code: i16,
            error_message: Option<StrBytes> = None,
            group_id: GroupId,
            group_state: StrBytes,
            group_epoch: i32,
            assignment_epoch: i32,
            topology: Option<Topology> = None,
            members: Vec<Member>,
            authorized_operations: i32 = i32::MIN,
            topology_description: Option<TopologyDescription> [since 1] = None,
            topology_description_status: i8 [since 1],
            assignor_name: Option<StrBytes> [since 1, ignorable] = None,
        }
        pub struct Topology {
            epoch: i32,
            subtopologies: Option<Vec<Subtopology>> = None,
        }
        pub struct Subtopology {
            subtopology_id: StrBytes,
            source_topics: Vec<TopicName>,
            repartition_sink_topics: Vec<TopicName>,
            state_changelog_topics: Vec<TopicInfo>,
            repartition_source_topics: Vec<TopicInfo>,
        }
        pub struct Member {
            member_id: StrBytes,
            member_epoch: i32,
            instance_id: Option<StrBytes> = None,
            rack_id: Option<StrBytes> = None,
            client_id: StrBytes,
            client_host: StrBytes,
            topology_epoch: i32,
            process_id: StrBytes,
            user_endpoint: Option<Endpoint> = None,
            client_tags: Vec<KeyValue>,
            task_offsets: Vec<TaskOffset>,
            task_end_offsets: Vec<TaskOffset>,
            assignment: Assignment,
            target_assignment: Assignment,
            is_classic: bool,
        }
        pub struct Endpoint {
            host: StrBytes,
            port: u16,
        }
        pub struct TaskOffset {
            subtopology_id: StrBytes,
            partition: i32,
            offset: i64,
        }
        pub struct Assignment {
            active_tasks: Vec<TaskIds>,
            standby_tasks: Vec<TaskIds>,
            warmup_tasks: Vec<TaskIds>,
        }
        pub struct TaskIds {
            subtopology_id: StrBytes,
            partitions: Vec<i32>,
        }
        pub struct KeyValue {
            key: StrBytes,
            value: StrBytes,
        }
        pub struct TopicInfo {
            name: TopicName,
            partitions: i32,
            replication_factor: i16,
            topic_configs: Vec<KeyValue>,
        }
        pub struct TopologyDescription {
            subtopologies: Vec<TopologyDescriptionSubtopology>,
            global_stores: Vec<TopologyDescriptionGlobalStore>,
        }
        pub struct TopologyDescriptionSubtopology {
            subtopology_id: StrBytes,
            nodes: Vec<TopologyDescriptionNode>,
        }
        pub struct TopologyDescriptionNode {
            name: StrBytes,
            node_type: i8,
            source_topics: Vec<TopicName>,
            sink_topic: Option<TopicName> = None,
            stores: Vec<StrBytes>,
            successors: Vec<StrBytes>,
        }
        pub struct TopologyDescriptionGlobalStore {
            source: TopologyDescriptionNode,
            processor: TopologyDescriptionNode,
        }
    }
}

api! {
    StreamsGroupTopologyDescriptionUpdate, key 93, flexible 0;
    request 0..=0 {
        pub struct StreamsGroupTopologyDescriptionUpdateRequest {
            group_id: GroupId,
            member_id: StrBytes,
            topology_epoch: i32,
            topology_description: TopologyDescription,
        }
        pub struct TopologyDescription {
            subtopologies: Vec<TopologyDescriptionSubtopology>,
            global_stores: Vec<TopologyDescriptionGlobalStore>,
        }
        pub struct TopologyDescriptionSubtopology {
            subtopology_id: StrBytes,
            nodes: Vec<TopologyDescriptionNode>,
        }
        pub struct TopologyDescriptionNode {
            name: StrBytes,
            node_type: i8,
            source_topics: Vec<TopicName>,
            sink_topic: Option<TopicName> = None,
            stores: Vec<StrBytes>,
            successors: Vec<StrBytes>,
        }
        pub struct TopologyDescriptionGlobalStore {
            source: TopologyDescriptionNode,
            processor: TopologyDescriptionNode,
        }
    }
    response 0..=0 {
        pub struct StreamsGroupTopologyDescriptionUpdateResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
        }
    }
}
