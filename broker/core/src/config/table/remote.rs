//! Tiered storage: Kafka's settings (KIP-405), then Jackdaw's own.

use super::rows::{MAX_INT, MAX_LONG, NO_JAVA_CLASSES, row};
use crate::config::definition::Feature::TieredStorage;
use crate::config::definition::Importance::{High, Low, Medium};
use crate::config::definition::Type::{Boolean, Double, Int, Long, Password, String};
use crate::config::definition::Update::{ClusterWide, ReadOnly};
use crate::config::definition::{Check, Def};

const BOUNDED_BY_CACHE: &str = "Has no effect: reads from the object store are bounded by remote.log.cache.bytes.";
const NO_POOL: &str = "Has no effect: this work needs no thread pool of its own.";
const NO_WINDOWS: &str = "Has no effect: the quota is a token bucket, which has no windows.";
const UNREAD: &str = "Has no effect: Apache Kafka does not read it either.";

pub(super) const DEFS: &[Def] = &[
    row(
        "follower.fetch.last.tiered.offset.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Whether a follower that is behind the leader's local log skips all tiered records instead of copying that log. It \
         joins the ISR sooner, but tiering cannot be disabled while it lacks records within the local limits that another \
         replica has.",
    )
    .needs(TieredStorage),
    row(
        "log.remote.copy.lag.bytes",
        Long,
        Some("-1"),
        Check::Range(-1, MAX_LONG),
        Medium,
        ClusterWide,
        "Has no effect: a segment is uploaded as soon as it is rolled and stable.",
    )
    .needs(TieredStorage),
    row(
        "log.remote.copy.lag.ms",
        Long,
        Some("0"),
        Check::Range(-1, MAX_LONG),
        Medium,
        ClusterWide,
        "Has no effect: a segment is uploaded as soon as it is rolled and stable.",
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
        BOUNDED_BY_CACHE,
    )
    .needs(TieredStorage),
    row(
        "remote.log.index.file.cache.ttl.ms",
        Long,
        Some("900000"),
        Check::Range(-1, MAX_LONG),
        Low,
        ReadOnly,
        BOUNDED_BY_CACHE,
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
        "The number of partitions that the broker uploads concurrently.",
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
        NO_WINDOWS,
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.copy.quota.window.size.seconds",
        Int,
        Some("1"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        NO_WINDOWS,
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.expiration.thread.pool.size",
        Int,
        Some("10"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        NO_POOL,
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
        NO_WINDOWS,
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.fetch.quota.window.size.seconds",
        Int,
        Some("1"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        NO_WINDOWS,
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.follower.thread.pool.size",
        Int,
        Some("2"),
        Check::Range(1, MAX_INT),
        Medium,
        ClusterWide,
        NO_POOL,
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.task.interval.ms",
        Long,
        Some("30000"),
        Check::Range(1, MAX_LONG),
        Low,
        ReadOnly,
        "How often a leader checks for segments to upload.",
    )
    .needs(TieredStorage),
    row(
        "remote.log.manager.task.retry.backoff.max.ms",
        Long,
        Some("30000"),
        Check::Range(1, MAX_LONG),
        Low,
        ReadOnly,
        UNREAD,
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
        UNREAD,
    )
    .needs(TieredStorage)
    .internal(),
    row("remote.log.manager.task.retry.jitter", Double, Some("0.2"), Check::Fraction(0.0, 0.5), Low, ReadOnly, UNREAD)
        .needs(TieredStorage)
        .internal(),
    row("remote.log.manager.thread.pool.size", Int, Some("2"), Check::Range(1, MAX_INT), Medium, ReadOnly, NO_POOL)
        .needs(TieredStorage),
    row(
        "remote.log.metadata.custom.metadata.max.bytes",
        Int,
        Some("128"),
        Check::Range(0, MAX_INT),
        Low,
        ReadOnly,
        NO_JAVA_CLASSES,
    )
    .needs(TieredStorage),
    row(
        "remote.log.metadata.manager.class.name",
        String,
        Some("org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager"),
        Check::NotEmpty,
        Medium,
        ReadOnly,
        NO_JAVA_CLASSES,
    )
    .needs(TieredStorage),
    row("remote.log.metadata.manager.class.path", String, None, Check::Any, Medium, ReadOnly, NO_JAVA_CLASSES)
        .needs(TieredStorage),
    row(
        "remote.log.metadata.manager.impl.prefix",
        String,
        Some("rlmm.config."),
        Check::NotEmpty,
        Medium,
        ReadOnly,
        NO_JAVA_CLASSES,
    )
    .needs(TieredStorage),
    row("remote.log.metadata.manager.listener.name", String, None, Check::NotEmpty, Medium, ReadOnly, NO_JAVA_CLASSES)
        .needs(TieredStorage),
    row(
        "remote.log.reader.max.pending.tasks",
        Int,
        Some("100"),
        Check::Range(1, MAX_INT),
        Medium,
        ReadOnly,
        BOUNDED_BY_CACHE,
    )
    .needs(TieredStorage),
    row("remote.log.reader.threads", Int, Some("10"), Check::Range(1, MAX_INT), Medium, ClusterWide, BOUNDED_BY_CACHE)
        .needs(TieredStorage),
    row("remote.log.storage.manager.class.name", String, None, Check::NotEmpty, Medium, ReadOnly, NO_JAVA_CLASSES)
        .needs(TieredStorage),
    row("remote.log.storage.manager.class.path", String, None, Check::Any, Medium, ReadOnly, NO_JAVA_CLASSES)
        .needs(TieredStorage),
    row(
        "remote.log.storage.manager.impl.prefix",
        String,
        Some("rsm.config."),
        Check::NotEmpty,
        Medium,
        ReadOnly,
        NO_JAVA_CLASSES,
    )
    .needs(TieredStorage),
    row(
        "remote.log.storage.system.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ReadOnly,
        "Not needed: remote.log.storage.url enables tiered storage. If it is set, it must agree with that setting.",
    ),
    row(
        "remote.log.storage.url",
        String,
        None,
        Check::Any,
        High,
        ReadOnly,
        "Jackdaw only. Enables tiered storage: s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or \
         file:///path. It must name the same place on every node, controllers included.",
    ),
    row(
        "remote.log.storage.endpoint",
        String,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. The URL of the object store's server, if it is not the provider's default.",
    ),
    row(
        "remote.log.storage.region",
        String,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. The region of the S3 bucket. Unset: AWS_REGION.",
    ),
    row(
        "remote.log.storage.access.key.id",
        String,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. The S3 access key id, or the Azure account. Unset: the provider's usual environment variables, \
         then the machine's identity.",
    ),
    row(
        "remote.log.storage.secret.access.key",
        Password,
        None,
        Check::Any,
        Medium,
        ReadOnly,
        "Jackdaw only. The S3 secret access key, the Azure account key, or the JSON key of a Google service account or \
         the path of its file.",
    ),
    row(
        "remote.log.storage.request.timeout.ms",
        Long,
        Some("30000"),
        Check::Range(1, MAX_INT),
        Low,
        ReadOnly,
        "Jackdaw only. The maximum time of one request to the object store, including its retries.",
    ),
    row(
        "remote.log.upload.buffer.bytes",
        Long,
        Some("67108864"),
        Check::Range(16 << 20, 256 << 20),
        Medium,
        ReadOnly,
        "Jackdaw only. The memory for uploads in flight. Large segments are uploaded over one connection for each 16 MiB.",
    ),
    row(
        "remote.log.cache.bytes",
        Long,
        Some("67108864"),
        Check::Range(1 << 20, MAX_LONG),
        Medium,
        ReadOnly,
        "Jackdaw only. The memory for records from the object store: cached, being downloaded or being sent.",
    ),
    row(
        "remote.log.checkpoint.interval.ms",
        Long,
        Some("60000"),
        Check::Range(10, MAX_INT),
        Low,
        ReadOnly,
        "Jackdaw only. How often changed metadata and group offsets are uploaded for `jackdaw cluster restore`.",
    ),
    row(
        "log.deletion.hold.until.ms",
        Long,
        Some("0"),
        Check::Range(-1, MAX_LONG),
        Low,
        ClusterWide,
        "Jackdaw only. Until this time, in milliseconds since the epoch, retention and compaction pause, and no \
         object is deleted. `jackdaw cluster recover` sets it for a day. \
         `jackdaw cluster restore` sets -1 for all brokers, which the controller replaces with the time a day later.",
    ),
    row(
        "remote.log.sweep.grace.ms",
        Long,
        Some("3600000"),
        Check::Range(10, MAX_LONG),
        Low,
        ReadOnly,
        "Jackdaw only. How long an object stays in the store after it has expired, was replaced or was deleted.",
    ),
    row(
        "log.remote.backup.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Medium,
        ClusterWide,
        "Jackdaw only. Default of the topic setting remote.backup.enable. Existing backups continue unless it is set \
         to false dynamically for all brokers, which deletes them.",
    ),
    row(
        "log.remote.backup.interval.ms",
        Long,
        Some("300000"),
        Check::Range(1, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. Default of the topic setting remote.backup.interval.ms.",
    ),
    row(
        "log.remote.upload.max.age.ms",
        Long,
        Some("3600000"),
        Check::Range(-1, MAX_LONG),
        Medium,
        ClusterWide,
        "Jackdaw only. Default of the topic setting remote.upload.max.age.ms.",
    ),
    row(
        "mirror.remote.storage.enable",
        Boolean,
        Some("false"),
        Check::Any,
        Low,
        ClusterWide,
        "Jackdaw only. Mirrors create their topics with remote.storage.enable=true, except those that are compacted or \
         whose settings the source denies. The active controller's value applies.",
    ),
];
