//! Descriptions of Jackdaw's own APIs for mirrors. ApiVersions lists them only to
//! [`OWN_SOFTWARE_NAME`](crate::extensions::OWN_SOFTWARE_NAME).
//!
//! Actions, states and causes are sent by name, such as `promote` or `mirroring`, so a client can show one that a later
//! release added. A number that the node cannot determine is -1.

use bytes::Bytes;
use uuid::Uuid;

use super::{StrBytes, TopicName};
use crate::codec::api;

api! {
    AlterMirror, key 20002, flexible 0;
    request 0..=0 {
        pub struct AlterMirrorRequest {
            name: StrBytes,
            /// `create`, `alter`, `delete`, `pause`, `resume`, `promote`, `failover` or `rewind`.
            action: StrBytes,
            /// Whether to return the effect without changing anything.
            validate_only: bool,
            /// The topics to pause, resume, promote, fail over or rewind; empty for the whole mirror.
            topics: Vec<TopicName>,
            /// `HOST:PORT` of brokers of the source. This and the other fields are for `create` and `alter`, where null
            /// or -1 keeps the current value.
            bootstrap_servers: Option<Vec<StrBytes>> = None,
            /// Kafka client properties. No response returns them.
            properties: Option<Vec<MirrorProperty>> = None,
            topic_patterns: Option<Vec<StrBytes>> = None,
            group_patterns: Option<Vec<StrBytes>> = None,
            /// The limit of each broker; 0 for none.
            throttle_bytes_per_second: i64 = -1,
            /// Whether local topics that share their history with a source topic become its mirror topics.
            failback: bool,
            /// Set by the broker that forwards a `promote`, after it has found that nothing is left to copy.
            is_checked: bool,
            /// The number of mirroring partitions that it has checked. The controller rejects another number.
            checked_partitions: i32 = -1,
            /// For `promote`: for how long the source must have had no direct write.
            quiet_ms: i64 [tag 0],
            /// For `promote`: patterns of the groups that stay at the source.
            left_groups: Vec<StrBytes> [tag 1],
            /// 1 if writes are forwarded to the source, and 0 if not.
            forward: i8 [tag 2] = -1,
            /// Allows forwarding with credentials although this cluster has no authorizer.
            without_authorizer: bool [tag 3],
        }
        pub struct MirrorProperty {
            name: StrBytes,
            /// UTF-8. A truststore may exceed the length limit of a string.
            value: Bytes,
        }
    }
    response 0..=0 {
        pub struct AlterMirrorResponse {
            throttle_time_ms: i32,
            error_code: i16,
            /// Without an error code, it is a warning.
            error_message: Option<StrBytes> = None,
            source_cluster_id: StrBytes,
            /// The topics that the action changes, and those that it cannot change.
            topics: Vec<AlteredMirrorTopic>,
            /// Whether the request's tagged fields have had their effect. Earlier releases ignore them.
            has_applied_tags: bool [tag 0],
        }
        pub struct AlteredMirrorTopic {
            name: TopicName,
            partitions: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            /// Empty for a topic that the action creates, and `local` for one that it turns into a mirror topic.
            previous_state: StrBytes,
            /// Empty for a topic that is not a mirror topic afterwards.
            state: StrBytes,
        }
    }
}

api! {
    DescribeMirrors, key 20003, flexible 0;
    request 0..=0 {
        pub struct DescribeMirrorsRequest {
            /// Empty for all mirrors. A name that does not exist is left out of the response.
            names: Vec<StrBytes>,
            /// Between brokers: the topics whose group offsets the node copies once more before it responds.
            copy_offsets_of: Vec<TopicName>,
            /// Patterns of the groups that this copy leaves out.
            left_groups: Vec<StrBytes> [tag 0],
            /// Between brokers: the topics whose forwarded writes the node completes before it responds. It delays further ones.
            delay_writes_of: Vec<TopicName> [tag 1],
            /// Whether the response has `local_groups`.
            wants_local_groups: bool [tag 2],
        }
    }
    response 0..=0 {
        pub struct DescribeMirrorsResponse {
            throttle_time_ms: i32,
            error_code: i16,
            error_message: Option<StrBytes> = None,
            node_id: i32,
            /// Grows with each change of the metadata: of two responses, the higher one has the later states.
            metadata_version: i64,
            mirrors: Vec<DescribedMirror>,
        }
        pub struct DescribedMirror {
            name: StrBytes,
            /// `mirroring`, `paused` or `stopped`. Only the first adds new topics.
            state: StrBytes,
            bootstrap_servers: Vec<StrBytes>,
            source_cluster_id: StrBytes,
            security_protocol: StrBytes,
            /// Empty without SASL.
            sasl_mechanism: StrBytes,
            topic_patterns: Vec<StrBytes>,
            group_patterns: Vec<StrBytes>,
            throttle_bytes_per_second: i64,
            failback: bool,
            /// Why the last poll of the source failed, on the active controller.
            poll_error: Option<StrBytes> = None,
            /// Matching topics that are not mirrored, on the active controller.
            skipped_topics: Vec<SkippedResource>,
            /// Matching groups of this node's coordinator whose offsets are not copied.
            skipped_groups: Vec<SkippedResource>,
            /// The time since this node's coordinator last copied group offsets.
            offsets_age_ms: i64 = -1,
            /// Why its last attempt failed.
            offsets_error: Option<StrBytes> = None,
            /// The mirror topics that the principal may describe.
            topics: Vec<DescribedMirrorTopic>,
            /// The groups of this node's coordinator that have offsets in those topics at the source, and members in either cluster.
            active_groups: Vec<ActiveGroup> [tag 0],
            forward: bool [tag 1],
            /// The groups of this node's coordinator that have committed or consume here, in topics that are not stopped.
            local_groups: Vec<StrBytes> [tag 2],
            /// Whether it forwards with credentials, and this node has no authorizer.
            lends_credentials: bool [tag 3],
        }
        pub struct ActiveGroup {
            name: StrBytes,
            has_source_members: bool,
            has_local_members: bool,
            topics: Vec<TopicName>,
        }
        pub struct SkippedResource {
            name: StrBytes,
            reason: StrBytes,
        }
        pub struct DescribedMirrorTopic {
            name: TopicName,
            source_topic_id: Uuid,
            /// `mirroring`, `paused`, `failed`, `rewinding`, `stopping` or `stopped`.
            state: StrBytes,
            /// The kind of problem, such as `diverged`; null without one.
            cause: Option<StrBytes> = None,
            reason: Option<StrBytes> = None,
            partition_count: i32,
            /// The partitions that this node leads.
            partitions: Vec<DescribedMirrorPartition>,
        }
        pub struct DescribedMirrorPartition {
            index: i32,
            /// The end of what is durable on all in-sync replicas.
            end_offset: i64 = -1,
            source_high_watermark: i64 = -1,
            lag_ms: i64 = -1,
            /// The time since the source last responded for this partition.
            last_contact_ms: i64 = -1,
            error: Option<StrBytes> = None,
            /// The first local offset that the source does not have, which is where `rewind` truncates.
            diverged_at: i64 = -1,
            /// How many offsets the source deleted before they were copied.
            lost_offsets: i64,
            /// For how long the source has had no write that this cluster did not forward; `i64::MAX` if it never had one.
            quiet_ms: i64 [tag 0] = -1,
            /// Whether that time began with such a write, and not when this leader began to watch.
            has_direct_write: bool [tag 1],
        }
    }
}

api! {
    ReportMirrorPartitions, key 20004, flexible 0;
    request 0..=0 {
        pub struct ReportMirrorPartitionsRequest {
            broker_id: i32,
            broker_epoch: i64,
            partitions: Vec<MirrorPartitionReport>,
        }
        pub struct MirrorPartitionReport {
            topic_id: Uuid,
            index: i32,
            /// The leader epoch in which the broker observed the event.
            leader_epoch: i32,
            /// The event as JSON, as the controller's `mirrors::Event` serializes.
            event: StrBytes,
        }
    }
    response 0..=0 {
        pub struct ReportMirrorPartitionsResponse {
            throttle_time_ms: i32,
            error_code: i16,
        }
    }
}
