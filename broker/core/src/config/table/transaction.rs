//! Transactions, producer ids and the share coordinator's state topic.

use super::{MAX_INT, MAX_SHORT, row};
use crate::config::definition::Feature::ShareGroups;
use crate::config::definition::Importance::{High, Low, Medium};
use crate::config::definition::Type::{Boolean, Int, Short};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

pub(super) const DEFS: &[Def] = &[
    row(
        "add.partitions.to.txn.retry.backoff.max.ms",
        Int,
        Some("100"),
        Check::Range(0, MAX_INT),
        High,
        ReadOnly,
        "How long adding a partition to a transaction is tried again while the one before it still ends, before the \
         producer is told to try again.",
    ),
    row(
        "add.partitions.to.txn.retry.backoff.ms",
        Int,
        Some("20"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The wait before adding a partition to a transaction is tried again, while the one before it still ends.",
    ),
    row(
        "producer.id.expiration.check.interval.ms",
        Int,
        Some("600000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often logs look for producers to forget.",
    )
    .internal(),
    row(
        "producer.id.expiration.ms",
        Int,
        Some("86400000"),
        Check::Range(1, MAX_INT),
        Low,
        ClusterWide,
        "How long a log remembers a producer that has stopped writing. Until then its repeated batches are \
         recognized.",
    ),
    row(
        "share.coordinator.append.linger.ms",
        Int,
        Some("-1"),
        Check::Range(-1, MAX_INT),
        Medium,
        ReadOnly,
        "How long the share coordinator gathers writes before it appends them. -1: as the load suggests.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.cached.buffer.max.bytes",
        Int,
        Some("1048588"),
        Check::Range(524288, MAX_INT),
        Medium,
        ClusterWide,
        "The largest buffer that the share coordinator keeps for its next writes.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.cold.partition.snapshot.interval.ms",
        Int,
        Some("300000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often the whole state of partitions that do not change is written again.",
    )
    .needs(ShareGroups)
    .internal(),
    row(
        "share.coordinator.load.buffer.size",
        Int,
        Some("5242880"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "How much of __share_group_state is read at a time while it is loaded.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.snapshot.update.records.per.snapshot",
        Int,
        Some("500"),
        Check::Range(0, 500),
        Medium,
        ReadOnly,
        "How many changes of a partition's state are written before its whole state is written again.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.compression.codec",
        Int,
        Some("0"),
        Check::Any,
        High,
        ReadOnly,
        "Compression of __share_group_state, by its number in record batches. 0: none.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.min.isr",
        Short,
        Some("2"),
        Check::Range(1, MAX_SHORT),
        High,
        ReadOnly,
        "min.insync.replicas of __share_group_state when it is made.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.num.partitions",
        Int,
        Some("50"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "Partitions of __share_group_state. Not to be changed once it exists.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.prune.interval.ms",
        Int,
        Some("300000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often records of __share_group_state that nobody needs any more are deleted.",
    )
    .needs(ShareGroups)
    .internal(),
    row(
        "share.coordinator.state.topic.replication.factor",
        Short,
        Some("3"),
        Check::Range(1, MAX_SHORT),
        High,
        ReadOnly,
        "Replicas of __share_group_state when it is made.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.segment.bytes",
        Int,
        Some("104857600"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "Segment size of __share_group_state when it is made.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.threads",
        Int,
        Some("1"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Threads of the share coordinator.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.write.timeout.ms",
        Int,
        Some("5000"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "How long a write of the share coordinator may take to reach the replicas.",
    )
    .needs(ShareGroups),
    row(
        "share.fetch.purgatory.purge.interval.requests",
        Int,
        Some("1000"),
        Check::Any,
        Medium,
        ReadOnly,
        "Known, without effect: waiting requests are removed as soon as they are answered.",
    ),
    row(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        Int,
        Some("10000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "Known, without effect: a transaction is aborted as soon as its timeout has passed.",
    ),
    row(
        "transaction.max.timeout.ms",
        Int,
        Some("900000"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The longest transaction.timeout.ms that a producer may ask for.",
    ),
    row(
        "transaction.partition.verification.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Low,
        ClusterWide,
        "Whether a partition asks the coordinator before it takes the first write of a transaction. Off, a write that \
         comes late can open a transaction that nobody ends.",
    ),
    row(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        Int,
        Some("3600000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often transactional ids to forget are looked for.",
    ),
    row(
        "transaction.state.log.load.buffer.size",
        Int,
        Some("5242880"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "Known, without effect: partitions of __transaction_state are read a MiB at a time.",
    ),
    row(
        "transaction.state.log.min.isr",
        Int,
        Some("2"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "min.insync.replicas of __transaction_state when it is made.",
    ),
    row(
        "transaction.state.log.num.partitions",
        Int,
        Some("50"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "Partitions of __transaction_state. Not to be changed once it exists.",
    ),
    row(
        "transaction.state.log.replication.factor",
        Short,
        Some("3"),
        Check::Range(1, MAX_SHORT),
        High,
        ReadOnly,
        "Replicas of __transaction_state. A broker that is a cluster of its own makes it with one.",
    ),
    row(
        "transaction.state.log.segment.bytes",
        Int,
        Some("104857600"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "Segment size of __transaction_state when it is made; at least 1048576, as for any topic.",
    ),
    row(
        "transaction.two.phase.commit.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ReadOnly,
        "Known, without effect: clients may not take part in two-phase commit (KIP-939).",
    ),
    row(
        "transactional.id.expiration.ms",
        Int,
        Some("604800000"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "How long an idle transactional id is remembered.",
    ),
];
