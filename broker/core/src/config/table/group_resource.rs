//! Settings of one group, over the broker's defaults (KIP-848, KIP-932, KIP-1071).

use super::rows::{MAX_INT, MAX_LONG, row};
use crate::config::definition::Feature::{ConsumerProtocol, ShareGroups, StreamsGroups};
use crate::config::definition::Importance::{Low, Medium};
use crate::config::definition::Type::{Boolean, Int, List, Long, String};
use crate::config::definition::Update::ClusterWide;
use crate::config::definition::{Check, Def};

pub(super) const DEFS: &[Def] = &[
    row(
        "consumer.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The minimum interval between assignment computations.",
    )
    .needs(ConsumerProtocol),
    row(
        "consumer.assignor.offload.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the broker decides where an assignment is computed.",
    )
    .internal(),
    row(
        "consumer.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The heartbeat interval of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "consumer.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The session timeout of members.",
    )
    .needs(ConsumerProtocol),
    row(
        "errors.deadletterqueue.copy.record.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Whether a dead letter has the key and value of the original record. Otherwise it has only headers that \
         identify the record.",
    )
    .needs(ShareGroups),
    row(
        "errors.deadletterqueue.topic.name",
        String,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "The topic that receives the records that a share group rejects, or that reach the delivery limit. Empty: \
         none.",
    )
    .needs(ShareGroups),
    row(
        "share.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The minimum interval between assignment computations.",
    )
    .needs(ShareGroups),
    row(
        "share.assignor.offload.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the broker decides where an assignment is computed.",
    )
    .internal(),
    row(
        "share.auto.offset.reset",
        String,
        Some("latest"),
        Check::ShareOffsetReset,
        Medium,
        ClusterWide,
        "Where a group starts to read: latest, earliest or by_duration:PERIOD.",
    )
    .needs(ShareGroups),
    row(
        "share.delivery.count.limit",
        Int,
        Some("5"),
        Check::Range(2, MAX_INT),
        Medium,
        ClusterWide,
        "The maximum number of delivery attempts for a record.",
    )
    .needs(ShareGroups),
    row(
        "share.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The heartbeat interval of members.",
    )
    .needs(ShareGroups),
    row(
        "share.isolation.level",
        String,
        Some("read_uncommitted"),
        Check::OneOf(&["read_committed", "read_uncommitted"]),
        Medium,
        ClusterWide,
        "Whether records of open and aborted transactions are delivered.",
    )
    .needs(ShareGroups),
    row(
        "share.partition.max.record.locks",
        Int,
        Some("2000"),
        Check::Range(100, MAX_INT),
        Medium,
        ClusterWide,
        "The maximum number of locked records per partition.",
    )
    .needs(ShareGroups),
    row(
        "share.record.lock.duration.ms",
        Int,
        Some("30000"),
        Check::Range(1000, MAX_INT),
        Medium,
        ClusterWide,
        "The duration of a consumer's lock on a record.",
    )
    .needs(ShareGroups),
    row(
        "share.redelivery.backoff.max.ms",
        Int,
        Some("300000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "Jackdaw only. The longest pause before a released record is delivered again.",
    )
    .needs(ShareGroups),
    row(
        "share.redelivery.backoff.ms",
        Int,
        Some("10000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "Jackdaw only. The first pause before a released record is delivered again. It doubles each time; 0 disables it.",
    )
    .needs(ShareGroups),
    row(
        "share.renew.acknowledge.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Whether a consumer may renew its lock on a record.",
    )
    .needs(ShareGroups),
    row(
        "share.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The session timeout of members.",
    )
    .needs(ShareGroups),
    row(
        "streams.acceptable.recovery.lag",
        Long,
        Some("10000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "The lag up to which members count a task as caught up.",
    )
    .internal(),
    row(
        "streams.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The minimum interval between assignment computations.",
    )
    .needs(StreamsGroups),
    row(
        "streams.assignor.name",
        String,
        None,
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: sticky is the only task assignor.",
    ),
    row(
        "streams.assignor.offload.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Has no effect: the broker decides where an assignment is computed.",
    )
    .internal(),
    row(
        "streams.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The heartbeat interval of members.",
    )
    .needs(StreamsGroups),
    row(
        "streams.initial.rebalance.delay.ms",
        Int,
        Some("3000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "How long the first assignment waits for more members.",
    )
    .needs(StreamsGroups),
    row(
        "streams.num.standby.replicas",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "The number of standby replicas of each state store.",
    )
    .needs(StreamsGroups),
    row(
        "streams.num.warmup.replicas",
        Int,
        Some("2"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "Has no effect: warm-up tasks are not assigned.",
    )
    .internal(),
    row(
        "streams.rack.aware.assignment.tags",
        List,
        Some(""),
        Check::Any,
        Low,
        ClusterWide,
        "The client tags without which a member logs a warning. They do not affect the assignment.",
    ),
    row(
        "streams.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The session timeout of members.",
    )
    .needs(StreamsGroups),
    row(
        "streams.task.offset.interval.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How often members report the offsets of their local state.",
    )
    .internal(),
];
