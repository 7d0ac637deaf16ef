//! Settings of Jackdaw's own, which Kafka does not know.

use super::rows::{MAX_LONG, row};
use crate::config::definition::Importance::{High, Low, Medium};
use crate::config::definition::Type::{Boolean, Int, List, Long, String};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

/// The topic setting that protects a topic and its records from deletion.
pub(crate) const DELETION_PROTECTION: &str = "deletion.protection.enable";

/// The topic setting that trades the durability of acks=all for speed.
pub(crate) const WRITE_CACHING: &str = "write.caching";

/// The topic setting that makes retention by time count from the arrival of records too.
pub(crate) const RETENTION_FROM_ARRIVAL: &str = "retention.arrival.time.enable";

/// The topic setting that names the groups whose progress keeps segments.
pub(crate) const RETENTION_HOLD_GROUPS: &str = "retention.hold.groups";

/// The topic setting that bounds a hold in time.
pub(crate) const RETENTION_HOLD_MAX_MS: &str = "retention.hold.max.ms";

/// The topic setting that bounds a hold in size.
pub(crate) const RETENTION_HOLD_MAX_BYTES: &str = "retention.hold.max.bytes";

/// The setting that trades the check of compressed records for speed.
pub(crate) const CHECK_COMPRESSED_RECORDS: &str = "log.check.compressed.records";

/// The address at which metrics are served.
pub const METRICS_LISTENER: &str = "metrics.listener";

pub(super) const TOPIC_DEFS: &[Def] = &[
    row(
        DELETION_PROTECTION,
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. Rejects DeleteTopics, DeleteRecords and config changes that shorten the topic's retention, \
         also from super users. Disable it in a request that changes no other config of the topic.",
    ),
    row(
        "remote.backup.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. Whether a topic that is not tiered has a backup in the object store, for `jackdaw cluster \
         restore`. Setting it to false deletes the backup.",
    ),
    row(
        "remote.backup.interval.ms",
        Long,
        Some("300000"),
        Check::Range(1, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. How often the new records of a partition are added to its backup.",
    ),
    row(
        "remote.upload.max.age.ms",
        Long,
        Some("3600000"),
        Check::Range(-1, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. The age at which the active segment of a tiered topic is rolled, so that it is uploaded. It \
         bounds what a restore from the object store can lose. -1: only segment.bytes and segment.ms roll it.",
    ),
    row(
        WRITE_CACHING,
        Boolean,
        Some("false"),
        Check::Any,
        High,
        ClusterWide,
        "Jackdaw only. false: acks=all is acknowledged when the data is on disk (fdatasync) on every in-sync \
         replica. true: when it is in their page caches, as in Kafka; a power loss on all replicas at once may then \
         lose acknowledged records.",
    ),
    row(
        RETENTION_FROM_ARRIVAL,
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. true: retention.ms counts from the later of a record's timestamp and its arrival at the leader, \
         and segment.ms also applies to arrival times. false: only timestamps count, as in Kafka, so records with old \
         timestamps may be deleted at the next retention check.",
    ),
    row(
        RETENTION_HOLD_GROUPS,
        List,
        Some(""),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. Consumer groups that must have committed past a segment before retention deletes it, within \
         retention.hold.max.ms and retention.hold.max.bytes. A group that has never committed, or does not exist, \
         holds everything within these limits. DeleteRecords is not delayed.",
    ),
    row(
        RETENTION_HOLD_MAX_BYTES,
        Long,
        Some("10737418240"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. The maximum bytes past their retention that a partition keeps for retention.hold.groups. \
         Above it, the oldest segments are deleted even if they are unread.",
    ),
    row(
        RETENTION_HOLD_MAX_MS,
        Long,
        Some("604800000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. The maximum time past retention.ms, or past its arrival if that is later, that a segment is kept \
         for retention.hold.groups. If retention.ms is -1, only retention.hold.max.bytes limits the hold.",
    ),
];

pub(super) const BROKER_DEFS: &[Def] = &[
    row(
        "log.cleaner.replica.wait.ms",
        Long,
        Some("604800000"),
        Check::Range(0, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. How long past delete.retention.ms compaction keeps a tombstone or transaction marker that an \
         assigned replica lacks. A replica that returns after its removal copies the partition again.",
    ),
    row(
        "delete.topic.undo.enable",
        Boolean,
        None,
        Check::Any,
        High,
        ClusterWide,
        "Jackdaw only. Whether a deleted topic is kept for log.discarded.retention.ms, so that `jackdaw topic undelete` \
         can bring it back. Its logs stay while their disk is under 80 % full, or while deleted topics take under 1 % \
         of it. Unset: true, or false in a cluster that was upgraded from a release without this setting, or imported.",
    ),
    row(
        "log.discarded.max.disk.percent",
        Int,
        Some("10"),
        Check::Range(0, 100),
        Low,
        ClusterWide,
        "Jackdaw only. The share of its file system that the discarded records of a log directory may take. They also \
         never take more than is free. The least valuable ones are evicted first. Deleted topics count only if \
         this is set explicitly.",
    ),
    row(
        "log.discarded.retention.ms",
        Long,
        Some("86400000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. How long a broker keeps the records that it truncates from a log, and the replicas that it no \
         longer hosts, for `jackdaw log discarded`; also how long a deleted topic can be undeleted. 0 keeps none.",
    ),
    row(
        "log.io.pacing.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Low,
        ReadOnly,
        "Jackdaw only. true: bulk IO, such as an import or a replay, keeps only as much in a disk's queue as the disk needs \
         to stay busy, so that small commits stay fast. false: it may queue 64 MiB on each disk.",
    ),
    row(
        "log.journal.buffer.bytes",
        Long,
        Some("134217728"),
        Check::Range(0, MAX_LONG),
        Low,
        ReadOnly,
        "Jackdaw only. The memory in which small appends with acks=all wait for one large write to their segment, for all \
         log directories together. The journal has them before they are acknowledged. 0 writes every append at once.",
    ),
    row(
        "log.journal.max.bytes",
        Long,
        Some("1073741824"),
        Check::Range(0, MAX_LONG),
        Low,
        ReadOnly,
        "Jackdaw only. The maximum size of a log directory's journal, which makes small appends to many partitions \
         durable with one sync. It grows with the rate of writes, to at most 1/32 of the free disk space. 0 disables the \
         journal: each partition is then synced separately.",
    ),
    row(
        "broker.unresponsive.timeout.ms",
        Int,
        None,
        Check::Range(1500, i32::MAX as i64),
        Medium,
        ReadOnly,
        "Jackdaw only. How long a broker may respond neither to its followers nor to the controller's probes before it is \
         fenced. The default is a sixth of broker.session.timeout.ms, and at least 1500. The active controller's value applies.",
    ),
    row(
        "crash.leader.election.wait.ms",
        Long,
        Some("0"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. A positive value guards against disks that silently undo synced writes: after an unclean shutdown, \
         a replica waits this long before it leads alone, if an eligible one is down or another log is longer. With 0, it \
         does not wait.",
    ),
    row(
        "recovery.leader.election.wait.ms",
        Long,
        Some("1800000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. After jackdaw cluster recover, how long a partition waits for the logs of absent replicas once one \
         replica could lead. The replica with the best log then leads, and records that only absent replicas have are lost.",
    ),
    row(
        "unclean.leader.election.wait.ms",
        Long,
        Some("5000"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. With unclean.leader.election.enable, how long a partition waits for the logs of absent replicas once \
         one replica could lead. The replica with the best log then leads.",
    ),
    row(
        "log.retention.arrival.time.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. The default of the topic setting retention.arrival.time.enable.",
    ),
    row(
        "log.write.caching",
        Boolean,
        Some("false"),
        Check::Any,
        High,
        ClusterWide,
        "Jackdaw only. The default of the topic setting write.caching.",
    ),
    row(
        CHECK_COMPRESSED_RECORDS,
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. true: compressed records are decompressed and validated when they are produced, as in Kafka, \
         and batches that consumers could not read are rejected. false: they are stored unchecked, which uses less \
         CPU; one faulty producer may then block every consumer of its partition.",
    ),
    row(
        METRICS_LISTENER,
        String,
        Some(""),
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. The HOST:PORT that serves GET /metrics in the Prometheus text format; empty disables it. \
         There is no authentication: expose it only to clients that may see topic and group names.",
    ),
    row(
        "admin.response.max.bytes",
        Long,
        Some("100000000"),
        Check::Range(65_536, 2_000_000_000),
        Low,
        ClusterWide,
        "Jackdaw only. The largest response to a list or describe request. Unread responses of all APIs can use \
         three times as much in total; above that, the client that holds the most loses connections.",
    ),
    row(
        "group.state.max.bytes",
        Long,
        Some("536870912"),
        Check::Range(65_536, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The memory for all groups that a broker coordinates: three quarters for groups and offsets, \
         one quarter for members and the offsets of open transactions. Requests that would add more are rejected.",
    ),
    row(
        "offsets.retention.unread.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. Whether a committed offset outlasts offsets.retention.minutes while its next unread record is \
         stored, or while its topic's retention.hold.groups names the group. If false, offsets expire as in Apache Kafka.",
    ),
    row(
        "log.dir.io.timeout.ms",
        Long,
        Some("30000"),
        Check::Range(1000, MAX_LONG),
        Medium,
        ReadOnly,
        "Jackdaw only. How long one write, sync, creation or deletion may take before its log directory is offline, \
         and partitions with other replicas get new leaders. A sync of the whole file system and the removal of a \
         partition may take ten times as long. The directory returns when the operation completes.",
    ),
    row(
        "broker.metadata.stall.timeout.ms",
        Long,
        Some("30000"),
        Check::Range(1000, MAX_LONG),
        Low,
        ReadOnly,
        "Jackdaw only. How long a broker may make no progress with metadata that the active controller has committed, \
         before it is fenced and closes client connections. It returns when it has caught up.",
    ),
    row(
        "max.partitions.per.broker",
        Long,
        Some("250000"),
        Check::Range(1, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The cluster can have this many partitions for each registered broker. More are rejected, \
         except for the internal topics.",
    ),
    row(
        "metadata.max.bytes.per.type",
        Long,
        Some("67108864"),
        Check::Range(65_536, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The memory for each type of metadata that clients can create: ACLs, SCRAM credentials, \
         quotas, delegation tokens, client metrics subscriptions, and the configs of topics, brokers and groups. \
         Changes that would add more are rejected.",
    ),
    row(
        "node.memory.bytes",
        Long,
        None,
        Check::Range(64 << 20, MAX_LONG),
        Medium,
        ReadOnly,
        "Jackdaw only. The memory that the default budgets, such as group.state.max.bytes, are sized for: below 4 GiB, \
         they shrink in proportion. If unset, the limit of the container or the memory of the machine.",
    ),
    row(
        "producer.state.max.bytes",
        Long,
        Some("536870912"),
        Check::Range(65_536, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The memory for the sequence numbers of producers in all partitions of a broker. When it is \
         full, producers that have been idle for five minutes are evicted, or else new ones get a retriable error.",
    ),
    row(
        "replica.slow.removal.enable",
        Boolean,
        Some("true"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. Whether a replica that alone delays commits leaves the ISR, and a leader that does hands over: \
         see replica.stall.time.max.ms. If false, a follower leaves only after replica.lag.time.max.ms, as in Kafka.",
    ),
    row(
        "replica.stall.time.max.ms",
        Long,
        Some("1200"),
        Check::Range(200, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. How long a replica may alone delay commits before it leaves the ISR: a follower that sends no \
         request, or a log directory that is much slower than those of all other brokers. It applies only if at \
         least two replicas, and min.insync.replicas, remain in the ISR; otherwise replica.lag.time.max.ms does.",
    ),
    row(
        "transaction.state.max.bytes",
        Long,
        Some("268435456"),
        Check::Range(65_536, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. The memory for all transactions that a broker coordinates: three quarters for transactional \
         ids, one quarter for the partitions of open transactions. When it is full, a new id evicts the oldest idle \
         ids, or is rejected.",
    ),
    row(
        "transactional.id.eviction.idle.ms",
        Long,
        Some("3600000"),
        Check::Range(0, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. How long a transactional id must be idle before a new id can evict it. Ids are evicted only \
         when transaction.state.max.bytes is reached.",
    ),
];

/// Kafka's settings that exist at run time only: bounds that tools set while they move replicas.
pub(super) const RUN_TIME_DEFS: &[Def] = &[
    row(
        "follower.replication.throttled.rate",
        Long,
        Some("9223372036854775807"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Bytes per second that this broker may receive for the replicas named in \
         follower.replication.throttled.replicas. New records count only for a replica that is being added.",
    )
    .internal(),
    row(
        "leader.replication.throttled.rate",
        Long,
        Some("9223372036854775807"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Bytes per second that this broker may send to followers outside the ISR, for the replicas named in \
         leader.replication.throttled.replicas. New records count only for a replica that is being added.",
    )
    .internal(),
    row(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        Long,
        Some("9223372036854775807"),
        Check::Range(0, MAX_LONG),
        Medium,
        ClusterWide,
        "Bytes per second that are copied into one log directory for replicas that are moved there.",
    )
    .internal(),
];
