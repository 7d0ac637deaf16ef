//! Settings of one group, over the broker's defaults (KIP-848, KIP-932, KIP-1071).

use super::{MAX_INT, row};
use crate::config::definition::Feature::{ConsumerProtocol, ShareGroups, StreamsGroups};
use crate::config::definition::Importance::Medium;
use crate::config::definition::Type::{Boolean, Int, String};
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
        "How often a new assignment may be computed.",
    )
    .needs(ConsumerProtocol),
    row(
        "consumer.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How often members heartbeat.",
    )
    .needs(ConsumerProtocol),
    row(
        "consumer.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How long a silent member stays.",
    )
    .needs(ConsumerProtocol),
    row(
        "share.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "How often a new assignment may be computed.",
    )
    .needs(ShareGroups),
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
        "How often a record is handed out before it is given up.",
    )
    .needs(ShareGroups),
    row(
        "share.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How often members heartbeat.",
    )
    .needs(ShareGroups),
    row(
        "share.isolation.level",
        String,
        Some("read_uncommitted"),
        Check::OneOf(&["read_committed", "read_uncommitted"]),
        Medium,
        ClusterWide,
        "Whether records of open and aborted transactions are handed out.",
    )
    .needs(ShareGroups),
    row(
        "share.partition.max.record.locks",
        Int,
        Some("2000"),
        Check::Range(100, MAX_INT),
        Medium,
        ClusterWide,
        "The most records of a partition in hand at a time.",
    )
    .needs(ShareGroups),
    row(
        "share.record.lock.duration.ms",
        Int,
        Some("30000"),
        Check::Range(1000, MAX_INT),
        Medium,
        ClusterWide,
        "How long a record stays in hand.",
    )
    .needs(ShareGroups),
    row(
        "share.renew.acknowledge.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Whether a consumer may prolong its hold on a record.",
    )
    .needs(ShareGroups),
    row(
        "share.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How long a silent member stays.",
    )
    .needs(ShareGroups),
    row(
        "streams.assignment.interval.ms",
        Int,
        Some("1000"),
        Check::Range(0, MAX_INT),
        Medium,
        ClusterWide,
        "How often a new assignment may be computed.",
    )
    .needs(StreamsGroups),
    row(
        "streams.heartbeat.interval.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How often members heartbeat.",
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
        "Standby copies of each state store.",
    )
    .needs(StreamsGroups),
    row(
        "streams.session.timeout.ms",
        Int,
        Some("45000"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "How long a silent member stays.",
    )
    .needs(StreamsGroups),
];
