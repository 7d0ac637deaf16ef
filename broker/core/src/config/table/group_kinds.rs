//! Groups of the newer kinds: consumer, share and streams.

use super::rows::{MAX_INT, MAX_LONG, row};
use crate::config::definition::Feature::{ConsumerProtocol, ShareGroups, StreamsGroups};
use crate::config::definition::Importance::{Low, Medium};
use crate::config::definition::Type::{Boolean, Class, Int, List, Long, String};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

pub(super) const DEFS: &[Def] = &[
    row(
        "errors.deadletterqueue.auto.create.topics.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Whether the broker creates a share group's dead-letter topic if it does not exist.",
    )
    .needs(ShareGroups),
    row(
        "errors.deadletterqueue.topic.name.prefix",
        String,
        Some("dlq."),
        Check::Any,
        Medium,
        ClusterWide,
        "The prefix that the name of a dead-letter topic must have. Empty allows every name.",
    )
    .needs(ShareGroups),
    row(
        "group.consumer.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The minimum interval between assignment computations.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.assignor.offload.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the broker decides where an assignment is computed.",
    )
    .internal(),
    row(
        "group.consumer.assignors",
        List,
        Some("uniform,range"),
        Check::Any,
        Medium,
        ReadOnly,
        "The assignors that members may choose: uniform, range or both. The first is the default. Java classes are \
         ignored with a warning.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The heartbeat interval of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.assignment.interval.ms",
        Int,
        Some("15000"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the minimum interval between assignment computations.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.heartbeat.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the heartbeat interval of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.session.timeout.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the session timeout of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.size",
        Int,
        Some("2147483647"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The maximum number of members in a group.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.migration.policy",
        String,
        Some("bidirectional"),
        Check::OneOfIgnoringCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]),
        Medium,
        ReadOnly,
        "Whether groups may migrate between the classic and the consumer protocol.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.min.assignment.interval.ms",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the minimum interval between assignment computations.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.min.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the heartbeat interval of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.min.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the session timeout of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.regex.refresh.interval.ms",
        Int,
        Some("600000"),
        Check::Range(10000, MAX_INT),
        Medium,
        ReadOnly,
        "How often regular expression subscriptions are matched against the topics again.",
    )
    .needs(ConsumerProtocol)
    .internal(),
    row(
        "group.consumer.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The session timeout of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.share.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The minimum interval between assignment computations.",
    )
    .needs(ShareGroups),
    row(
        "group.share.assignor.offload.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the broker decides where an assignment is computed.",
    )
    .internal(),
    row(
        "group.share.assignors",
        List,
        Some("simple"),
        Check::Any,
        Medium,
        ReadOnly,
        "Has no effect: simple is the only assignor of share groups, and Java classes are not loaded.",
    )
    .needs(ShareGroups),
    row(
        "group.share.delivery.count.limit",
        Int,
        Some("5"),
        Check::Range(2, 10),
        Medium,
        ReadOnly,
        "The maximum number of delivery attempts for a record.",
    )
    .needs(ShareGroups),
    row(
        "group.share.dlq.manager.class.name",
        String,
        Some("org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"),
        Check::Any,
        Medium,
        ReadOnly,
        "Has no effect: Java classes are not loaded.",
    )
    .internal(),
    row(
        "group.share.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The heartbeat interval of members.",
    )
    .needs(ShareGroups),
    row(
        "group.share.initialize.retry.interval.ms",
        Int,
        Some("30000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "The delay before a failed initialization of a share partition is retried.",
    )
    .needs(ShareGroups)
    .internal(),
    row(
        "group.share.max.assignment.interval.ms",
        Int,
        Some("15000"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the minimum interval between assignment computations.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.delivery.count.limit",
        Int,
        Some("10"),
        Check::Range(5, 25),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the maximum number of delivery attempts for a record.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.heartbeat.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the heartbeat interval of members.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.partition.max.record.locks",
        Int,
        Some("4000"),
        Check::Range(2000, 10000),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the maximum number of locked records per partition.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.record.lock.duration.ms",
        Int,
        Some("60000"),
        Check::Range(30000, 3600000),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the duration of a consumer's lock on a record.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.session.timeout.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the session timeout of members.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.share.sessions",
        Int,
        Some("2000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The maximum number of share sessions.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.size",
        Int,
        Some("200"),
        Check::Range(1, 1000),
        Medium,
        ReadOnly,
        "The maximum number of members in a group.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.assignment.interval.ms",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the minimum interval between assignment computations.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.delivery.count.limit",
        Int,
        Some("2"),
        Check::Range(2, 5),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the maximum number of delivery attempts for a record.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the heartbeat interval of members.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.partition.max.record.locks",
        Int,
        Some("100"),
        Check::Range(100, 2000),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the maximum number of locked records per partition.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.record.lock.duration.ms",
        Int,
        Some("15000"),
        Check::Range(1000, 30000),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the duration of a consumer's lock on a record.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the session timeout of members.",
    )
    .needs(ShareGroups),
    row(
        "group.share.partition.max.record.locks",
        Int,
        Some("2000"),
        Check::Range(100, 10000),
        Medium,
        ReadOnly,
        "The maximum number of locked records per partition.",
    )
    .needs(ShareGroups),
    row(
        "group.share.persister.class.name",
        String,
        Some("org.apache.kafka.server.share.persister.DefaultStatePersister"),
        Check::Any,
        Medium,
        ReadOnly,
        "Has no effect: Java classes are not loaded.",
    )
    .needs(ShareGroups)
    .internal(),
    row(
        "group.share.record.lock.duration.ms",
        Int,
        Some("30000"),
        Check::Range(1000, 3600000),
        Medium,
        ReadOnly,
        "The duration of a consumer's lock on a record.",
    )
    .needs(ShareGroups),
    row(
        "group.share.redelivery.backoff.max.ms",
        Int,
        Some("300000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "Jackdaw only. The longest pause before a released record is delivered again.",
    )
    .needs(ShareGroups),
    row(
        "group.share.redelivery.backoff.ms",
        Int,
        Some("10000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "Jackdaw only. The first pause before a released record is delivered again. It doubles with each delivery. With \
         0, records are delivered again at once, as in Kafka.",
    )
    .needs(ShareGroups),
    row(
        "group.share.replay.restored.topics",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. Share groups without share.auto.offset.reset start at the beginning of restored topics. \
         `jackdaw cluster restore` sets it if the cluster had share groups.",
    )
    .needs(ShareGroups),
    row(
        "group.share.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The session timeout of members.",
    )
    .needs(ShareGroups),
    row(
        "group.streams.acceptable.recovery.lag",
        Long,
        Some("10000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ReadOnly,
        "The lag up to which members count a task as caught up.",
    )
    .internal(),
    row(
        "group.streams.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The minimum interval between assignment computations.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.assignor.offload.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the broker decides where an assignment is computed.",
    )
    .internal(),
    row(
        "group.streams.assignors",
        List,
        Some("sticky"),
        Check::Any,
        Medium,
        ReadOnly,
        "Has no effect: sticky is the only task assignor, and Java classes are not loaded.",
    ),
    row(
        "group.streams.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The heartbeat interval of members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.initial.rebalance.delay.ms",
        Int,
        Some("3000"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "How long the first assignment waits for more members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.assignment.interval.ms",
        Int,
        Some("15000"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the minimum interval between assignment computations.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.heartbeat.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the heartbeat interval of members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.session.timeout.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper limit for the per-group setting: the session timeout of members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.size",
        Int,
        Some("2147483647"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The maximum number of members in a group.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.standby.replicas",
        Int,
        Some("2"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "The maximum number of standby replicas that a group may request.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.warmup.replicas",
        Int,
        Some("20"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Has no effect: warm-up tasks are not assigned.",
    )
    .internal(),
    row(
        "group.streams.min.assignment.interval.ms",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the minimum interval between assignment computations.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.min.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the heartbeat interval of members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.min.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower limit for the per-group setting: the session timeout of members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.min.task.offset.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The shortest interval at which members report the offsets of their local state.",
    )
    .internal(),
    row(
        "group.streams.num.standby.replicas",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "The number of standby replicas of each state store.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.num.warmup.replicas",
        Int,
        Some("2"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Has no effect: warm-up tasks are not assigned.",
    )
    .internal(),
    row(
        "group.streams.rack.aware.assignment.tags",
        List,
        Some(""),
        Check::Any,
        Low,
        ReadOnly,
        "The client tags without which a member logs a warning. They do not affect the assignment.",
    ),
    row(
        "group.streams.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The session timeout of members.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.task.offset.interval.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "How often members report the offsets of their local state.",
    )
    .internal(),
    row(
        "group.streams.topology.description.plugin.class",
        Class,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "Has no effect: Java classes are not loaded.",
    ),
];
