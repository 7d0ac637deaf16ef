//! Groups of the newer kinds: consumer, share and streams.

use super::{MAX_INT, row};
use crate::config::definition::Feature::{ConsumerProtocol, ShareGroups, StreamsGroups};
use crate::config::definition::Importance::{Low, Medium};
use crate::config::definition::Type::{Int, List, String};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

pub(super) const DEFS: &[Def] = &[
    row(
        "group.consumer.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "How often a new assignment may be computed.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.assignors",
        List,
        Some("uniform,range"),
        Check::Any,
        Medium,
        ReadOnly,
        "How partitions are spread over members.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "How often members heartbeat.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.assignment.interval.ms",
        Int,
        Some("15000"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how often a new assignment may be computed.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.heartbeat.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how often members heartbeat.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.session.timeout.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how long a silent member stays.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.max.size",
        Int,
        Some("2147483647"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The most members of a group.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.migration.policy",
        String,
        Some("bidirectional"),
        Check::OneOfIgnoringCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]),
        Medium,
        ReadOnly,
        "Whether groups may move between the classic and the new protocol.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.min.assignment.interval.ms",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often a new assignment may be computed.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.min.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often members heartbeat.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.min.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how long a silent member stays.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.consumer.regex.refresh.interval.ms",
        Int,
        Some("600000"),
        Check::Range(10000, MAX_INT),
        Medium,
        ReadOnly,
        "How often subscriptions by pattern are matched again.",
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
        "How long a silent member stays.",
    )
    .needs(ConsumerProtocol),
    row(
        "group.share.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "How often a new assignment may be computed.",
    )
    .needs(ShareGroups),
    row(
        "group.share.assignors",
        List,
        Some("simple"),
        Check::Any,
        Medium,
        ReadOnly,
        "How partitions are spread over members.",
    )
    .needs(ShareGroups),
    row(
        "group.share.delivery.count.limit",
        Int,
        Some("5"),
        Check::Range(2, 10),
        Medium,
        ReadOnly,
        "How often a record is handed out before it is given up.",
    )
    .needs(ShareGroups),
    row(
        "group.share.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "How often members heartbeat.",
    )
    .needs(ShareGroups),
    row(
        "group.share.initialize.retry.interval.ms",
        Int,
        Some("30000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "The wait before setting up a partition is tried again.",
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
        "Upper bound of what one group may choose: how often a new assignment may be computed.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.delivery.count.limit",
        Int,
        Some("10"),
        Check::Range(5, 25),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how often a record is handed out before it is given up.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.heartbeat.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how often members heartbeat.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.partition.max.record.locks",
        Int,
        Some("4000"),
        Check::Range(2000, 10000),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: the most records of a partition in hand at a time.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.record.lock.duration.ms",
        Int,
        Some("60000"),
        Check::Range(30000, 3600000),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how long a record stays in hand.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.session.timeout.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how long a silent member stays.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.share.sessions",
        Int,
        Some("2000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The most share sessions kept.",
    )
    .needs(ShareGroups),
    row(
        "group.share.max.size",
        Int,
        Some("200"),
        Check::Range(1, 1000),
        Medium,
        ReadOnly,
        "The most members of a group.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.assignment.interval.ms",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often a new assignment may be computed.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.delivery.count.limit",
        Int,
        Some("2"),
        Check::Range(2, 5),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often a record is handed out before it is given up.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often members heartbeat.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.partition.max.record.locks",
        Int,
        Some("100"),
        Check::Range(100, 2000),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: the most records of a partition in hand at a time.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.record.lock.duration.ms",
        Int,
        Some("15000"),
        Check::Range(1000, 30000),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how long a record stays in hand.",
    )
    .needs(ShareGroups),
    row(
        "group.share.min.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how long a silent member stays.",
    )
    .needs(ShareGroups),
    row(
        "group.share.partition.max.record.locks",
        Int,
        Some("2000"),
        Check::Range(100, 10000),
        Medium,
        ReadOnly,
        "The most records of a partition in hand at a time.",
    )
    .needs(ShareGroups),
    row(
        "group.share.persister.class.name",
        String,
        Some("org.apache.kafka.server.share.persister.DefaultStatePersister"),
        Check::Any,
        Medium,
        ReadOnly,
        "Where the state of share groups is kept.",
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
        "How long a record stays in hand.",
    )
    .needs(ShareGroups),
    row(
        "group.share.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "How long a silent member stays.",
    )
    .needs(ShareGroups),
    row(
        "group.streams.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "How often a new assignment may be computed.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "How often members heartbeat.",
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
        "Upper bound of what one group may choose: how often a new assignment may be computed.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.heartbeat.interval.ms",
        Int,
        Some("15000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how often members heartbeat.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.session.timeout.ms",
        Int,
        Some("60000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Upper bound of what one group may choose: how long a silent member stays.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.size",
        Int,
        Some("2147483647"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The most members of a group.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.max.standby.replicas",
        Int,
        Some("2"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "The most standby copies that a group may ask for.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.min.assignment.interval.ms",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often a new assignment may be computed.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.min.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how often members heartbeat.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.min.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Lower bound of what one group may choose: how long a silent member stays.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.num.standby.replicas",
        Int,
        Some("0"),
        Check::Range(0, MAX_INT),
        Medium,
        ReadOnly,
        "Standby copies of each state store.",
    )
    .needs(StreamsGroups),
    row(
        "group.streams.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "How long a silent member stays.",
    )
    .needs(StreamsGroups),
];
