//! Tiered storage (KIP-405). Jackdaw has none yet: the names are known so that files that carry them load.

use super::{MAX_INT, MAX_LONG, row};
use crate::config::definition::Feature::TieredStorage;
use crate::config::definition::Importance::{Low, Medium};
use crate::config::definition::Type::{Boolean, Double, Int, Long, String};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

pub(super) const DEFS: &[Def] = &[
    row(
        "follower.fetch.last.tiered.offset.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Whether an empty follower skips the records that are already in remote storage.",
    )
    .needs(TieredStorage),
    row(
        "log.remote.copy.lag.bytes",
        Long,
        Some("-1"),
        Check::Range(-1, MAX_LONG),
        Medium,
        ClusterWide,
        "The bytes of newer records after which a segment is copied to remote storage.",
    )
    .needs(TieredStorage),
    row(
        "log.remote.copy.lag.ms",
        Long,
        Some("0"),
        Check::Range(-1, MAX_LONG),
        Medium,
        ClusterWide,
        "The age at which a segment is copied to remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.fetch.max.wait.ms",
        Int,
        Some("500"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "The maximum time that a Fetch request waits for records from remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.list.offsets.request.timeout.ms",
        Long,
        Some("30000"),
        Check::Range(1, MAX_LONG),
        Medium,
        ClusterWide,
        "The maximum time that a ListOffsets request waits for remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.index.file.cache.total.size.bytes",
        Long,
        Some("1073741824"),
        Check::Range(1, MAX_LONG),
        Low,
        ClusterWide,
        "Disk space for indexes that were fetched from remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.index.file.cache.ttl.ms",
        Long,
        Some("900000"),
        Check::Range(-1, MAX_LONG),
        Low,
        ReadOnly,
        "How long an index from remote storage is cached after its last use. -1: until the cache is full.",
    )
    .needs(TieredStorage)
    .internal(),
    row(
        "remote.log.manager.copier.thread.pool.size",
        Int,
        Some("10"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "Threads that copy segments to remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.copy.max.bytes.per.second",
        Long,
        Some("9223372036854775807"),
        Check::Range(1, MAX_LONG),
        Medium,
        ClusterWide,
        "The maximum bytes per second that the broker copies to remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.copy.quota.window.num",
        Int,
        Some("11"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The number of windows over which the rate of copies to remote storage is measured.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.copy.quota.window.size.seconds",
        Int,
        Some("1"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The length of each window of remote.log.manager.copy.quota.window.num.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.expiration.thread.pool.size",
        Int,
        Some("10"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "Threads that delete expired segments from remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.fetch.max.bytes.per.second",
        Long,
        Some("9223372036854775807"),
        Check::Range(1, MAX_LONG),
        Medium,
        ClusterWide,
        "The maximum bytes per second that the broker reads from remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.fetch.quota.window.num",
        Int,
        Some("11"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The number of windows over which the rate of reads from remote storage is measured.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.fetch.quota.window.size.seconds",
        Int,
        Some("1"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The length of each window of remote.log.manager.fetch.quota.window.num.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.follower.thread.pool.size",
        Int,
        Some("2"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "Threads with which followers look up the highest offset of their partitions in remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.task.interval.ms",
        Long,
        Some("30000"),
        Check::Range(1, MAX_LONG),
        Low,
        ReadOnly,
        "How often the broker checks for segments to copy to remote storage or to delete from it.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.task.retry.backoff.max.ms",
        Long,
        Some("30000"),
        Check::Range(1, MAX_LONG),
        Low,
        ReadOnly,
        "Intended as the maximum backoff before a failed task is retried. Apache Kafka does not read it either.",
    )
    .needs(TieredStorage)
    .internal(),
    row(
        "remote.log.manager.task.retry.backoff.ms",
        Long,
        Some("500"),
        Check::Range(1, MAX_LONG),
        Low,
        ReadOnly,
        "Intended as the initial backoff before a failed task is retried. Apache Kafka does not read it either.",
    )
    .needs(TieredStorage)
    .internal(),
    row(
        "remote.log.manager.task.retry.jitter",
        Double,
        Some("0.2"),
        Check::Fraction(0.0, 0.5),
        Low,
        ReadOnly,
        "Intended as the jitter of the retry backoff. Apache Kafka does not read it either.",
    )
    .needs(TieredStorage)
    .internal(),
    row(
        "remote.log.manager.thread.pool.size",
        Int,
        Some("2"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The old name of remote.log.manager.follower.thread.pool.size.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.metadata.custom.metadata.max.bytes",
        Int,
        Some("128"),
        Check::Range(0, MAX_INT),
        Low,
        ReadOnly,
        "The maximum size of the custom metadata that a storage plugin may add to a segment.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.metadata.manager.class.name",
        String,
        Some("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"),
        Check::NotEmpty,
        Medium,
        ReadOnly,
        "The Java class that keeps the metadata of segments in remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.metadata.manager.class.path",
        String,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "The class path of remote.log.metadata.manager.class.name.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.metadata.manager.impl.prefix",
        String,
        Some("rlmm.config."),
        Check::NotEmpty,
        Medium,
        ReadOnly,
        "The name prefix of the settings for remote.log.metadata.manager.class.name.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.metadata.manager.listener.name",
        String,
        None,
        Check::NotEmpty,
        Medium,
        ReadOnly,
        "The broker's listener that remote.log.metadata.manager.class.name connects to.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.reader.max.pending.tasks",
        Int,
        Some("100"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        "The maximum number of queued reads from remote storage. Above it, a Fetch request fails.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.reader.threads",
        Int,
        Some("10"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        "Threads that read from remote storage.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.storage.manager.class.name",
        String,
        None,
        Check::NotEmpty,
        Medium,
        ReadOnly,
        "The Java class that writes segments to remote storage and reads them back.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.storage.manager.class.path",
        String,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "The class path of remote.log.storage.manager.class.name.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.storage.manager.impl.prefix",
        String,
        Some("rsm.config."),
        Check::NotEmpty,
        Medium,
        ReadOnly,
        "The name prefix of the settings for remote.log.storage.manager.class.name.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.storage.system.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ReadOnly,
        "Tiered storage is not supported yet: true is rejected.",
    ),
];
