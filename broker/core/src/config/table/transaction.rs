//! Transactions, producer ids and the share coordinator's state topic.

use super::rows::{MAX_INT, MAX_SHORT, row};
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
        "How long the broker retries adding a partition to a transaction while the previous transaction is \
         completing, before it returns a retriable error to the producer.",
    ),
    row(
        "add.partitions.to.txn.retry.backoff.ms",
        Int,
        Some("20"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The backoff between attempts to add a partition to a transaction while the previous transaction is \
         completing.",
    ),
    row(
        "producer.id.expiration.check.interval.ms",
        Int,
        Some("600000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often the broker checks for expired producer ids.",
    )
    .internal(),
    row(
        "producer.id.expiration.ms",
        Int,
        Some("86400000"),
        Check::Range(1, MAX_INT),
        Low,
        ClusterWide,
        "How long a partition keeps the state of an idle producer. Until then, duplicates of its batches are \
         detected.",
    ),
    row(
        "share.coordinator.append.linger.ms",
        Int,
        Some("-1"),
        Check::Range(-1, MAX_INT),
        Medium,
        ReadOnly,
        "Has no effect: concurrent writes of share state share one sync, without waiting for more.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.cached.buffer.max.bytes",
        Int,
        Some("1048588"),
        Check::Range(524288, MAX_INT),
        Medium,
        ClusterWide,
        "Has no effect: the share coordinator caches no buffers.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.cold.partition.snapshot.interval.ms",
        Int,
        Some("300000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often the state of idle share partitions is written as a new snapshot.",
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
        "Has no effect: a partition of __share_group_state is loaded in steps of 1 MiB.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.snapshot.update.records.per.snapshot",
        Int,
        Some("500"),
        Check::Range(0, 500),
        Medium,
        ReadOnly,
        "The number of updates to a share partition's state between two snapshots.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.compression.codec",
        Int,
        Some("0"),
        Check::Any,
        High,
        ReadOnly,
        "The compression codec of __share_group_state, by its number in record batches. 0: none.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.min.isr",
        Short,
        Some("2"),
        Check::Range(1, MAX_SHORT),
        High,
        ReadOnly,
        "The min.insync.replicas with which __share_group_state is created.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.num.partitions",
        Int,
        Some("50"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The number of partitions of __share_group_state. Do not change it after the topic is created.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.prune.interval.ms",
        Int,
        Some("300000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often obsolete records of __share_group_state are deleted.",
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
        "The replication factor of __share_group_state. A single-node cluster uses 1.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.state.topic.segment.bytes",
        Int,
        Some("104857600"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The segment size with which __share_group_state is created.",
    )
    .needs(ShareGroups),
    row(
        "share.coordinator.threads",
        Int,
        Some("1"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "Has no effect: the share coordinator runs on the broker's worker threads.",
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
        "Has no effect: delayed requests are removed as soon as they complete.",
    ),
    row(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        Int,
        Some("10000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "Has no effect: a transaction is aborted as soon as its timeout has passed.",
    ),
    row(
        "transaction.max.timeout.ms",
        Int,
        Some("900000"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The maximum transaction.timeout.ms that a producer may request.",
    ),
    row(
        "transaction.partition.verification.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Low,
        ClusterWide,
        "Whether a partition verifies a transaction with the coordinator before it accepts the first write. If \
         disabled, a late write can cause a hanging transaction.",
    ),
    row(
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        Int,
        Some("3600000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "How often the coordinator checks for expired transactional ids.",
    ),
    row(
        "transaction.state.log.load.buffer.size",
        Int,
        Some("5242880"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "Has no effect: partitions of __transaction_state are loaded in steps of 1 MiB.",
    ),
    row(
        "transaction.state.log.min.isr",
        Int,
        Some("2"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The min.insync.replicas with which __transaction_state is created.",
    ),
    row(
        "transaction.state.log.num.partitions",
        Int,
        Some("50"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The number of partitions of __transaction_state. Do not change it after the topic is created.",
    ),
    row(
        "transaction.state.log.replication.factor",
        Short,
        Some("3"),
        Check::Range(1, MAX_SHORT),
        High,
        ReadOnly,
        "The replication factor of __transaction_state. A single-node cluster creates it with one replica.",
    ),
    row(
        "transaction.state.log.segment.bytes",
        Int,
        Some("104857600"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "The segment size with which __transaction_state is created; at least 1048576, as for any topic.",
    ),
    row(
        "transaction.two.phase.commit.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ReadOnly,
        "Has no effect: two-phase commit (KIP-939) is not supported.",
    ),
    row(
        "transactional.id.expiration.ms",
        Int,
        Some("604800000"),
        Check::Range(1, MAX_INT),
        High,
        ReadOnly,
        "How long the coordinator keeps an idle transactional id.",
    ),
];
