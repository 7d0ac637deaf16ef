//! Reads the records that only the object store has: those from the log start offset to the local start offset.
//!
//! The functions here wait for the store. Fetches, which must not, use [`download`].
//!
//! A read below the local start offset is marked as remote (`partition/read.rs`). Fetch and ShareFetch then take its
//! records from the block cache, or start a download that wakes them (`tiering/reads/download.rs`). Lookups by
//! time search the local segments and then the store.
//!
//! # Invariants
//!
//! - No round of a fetch waits for the store. A download extends a wait without records by at most
//!   `remote.fetch.max.wait.ms`.
//! - Only the log start offset and the log end offset make an offset out of range. Every failure of the store is
//!   retriable, and does not end a fetch's wait, because clients repeat a failed fetch at once.
//! - Records and their aborted transactions come from the same tier.
//! - One fetch takes about a quarter of the cache at most, and a session holds downloaded records for at most two
//!   seconds. All unsent responses hold at most half of it; further ones are small copies. So clients that stop reading
//!   cannot exhaust the cache.

pub(crate) mod download;

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_storage::TimestampOffset;
use jackdaw_tiered::{Error, PartitionId, Records, View};
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::partition::Partition;
use crate::partition::throttle::Throttle;
use crate::tiering::reader::BucketReader;

/// The least time between two warnings about failed reads.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// A search among the records.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Lookup {
    /// The first record whose timestamp is not below this one.
    Time(i64),
    /// The first record with the largest timestamp.
    MaxTimestamp,
    /// The first offset of the last segment that was not written after this time.
    WrittenBy(i64),
}

/// The reader of all tiered partitions of a broker.
pub(crate) struct TieredReads {
    /// `None` without `remote.log.storage.url`.
    remote: Option<BucketReader>,
    config: Arc<ArcSwap<Config>>,
    clock: Arc<Clock>,
    /// `remote.log.manager.fetch.max.bytes.per.second`.
    quota: Throttle,
    /// The part of the cache that responses hold until they are sent.
    lent_bytes: Arc<AtomicUsize>,
    /// The earliest time of the next warning.
    warns_from: Mutex<Duration>,
}

/// Whether some records are only in the object store.
pub(crate) fn has_remote_records(partition: &Partition) -> bool {
    is_remote(partition, i64::MIN)
}

/// Whether the first record from `offset` on is only in the object store.
pub(crate) fn is_remote(partition: &Partition, offset: i64) -> bool {
    let log = partition.log();
    // In this order, because both offsets rise together in a log without tiering.
    let local_start = log.local_start_offset();
    offset.max(log.log_start_offset()) < local_start
}

/// The tiered records. They reach at least to the local start offset.
fn tiered_view(partition: &Partition) -> Result<View, Error> {
    let log = partition.log();
    // Before the head: a replica gets a head before it deletes the segments that this covers.
    let local_start = log.local_start_offset();
    let view = partition.tier().head().filter(|head| head.end >= local_start).and_then(|head| {
        Some(View {
            partition: PartitionId::tiered(partition.topic_id(), partition.index()),
            manifest: head.manifest?.parse().ok()?,
            start_offset: head.log_start.max(log.log_start_offset()),
        })
    });
    view.ok_or_else(|| Error::Invalid(format!("the metadata has no tiered records up to offset {local_start}")))
}

impl TieredReads {
    pub(crate) fn new(
        remote: Option<BucketReader>,
        config: Arc<ArcSwap<Config>>,
        clock: Arc<Clock>,
    ) -> Arc<TieredReads> {
        Arc::new(TieredReads {
            remote,
            config,
            clock,
            quota: Throttle::default(),
            lent_bytes: Arc::default(),
            warns_from: Mutex::default(),
        })
    }

    /// Whole batches from the one that holds `offset` on, at least one.
    pub(crate) async fn read(&self, partition: &Partition, offset: i64, max_bytes: usize) -> Result<Records, Error> {
        let read = async { self.remote()?.read(tiered_view(partition)?, offset, max_bytes, true).await };
        read.await.inspect_err(|error| self.warn(partition, error))
    }

    /// Extends the result of a lookup in the local segments to both tiers. The local lookup must come first, so that a segment
    /// that is deleted meanwhile is searched here.
    pub(crate) async fn extend(
        &self,
        partition: &Partition,
        lookup: Lookup,
        local: Option<TimestampOffset>,
    ) -> Result<Option<TimestampOffset>, Error> {
        if !has_remote_records(partition) || (matches!(lookup, Lookup::WrittenBy(_)) && local.is_some()) {
            return Ok(local);
        }
        let remote = self.look_up(partition, lookup, local).await.inspect_err(|error| self.warn(partition, error))?;
        Ok(match (lookup, remote, local) {
            (Lookup::MaxTimestamp, Some(remote), Some(local)) if local.timestamp > remote.timestamp => Some(local),
            _ => remote.or(local),
        })
    }

    /// Downloads no segment if the manifest shows that only local ones can match, so that such lookups survive an outage.
    async fn look_up(
        &self,
        partition: &Partition,
        lookup: Lookup,
        local: Option<TimestampOffset>,
    ) -> Result<Option<TimestampOffset>, Error> {
        let (remote, view) = (self.remote()?, tiered_view(partition)?);
        let local_start = partition.log().local_start_offset();
        let manifest = remote.manifest(view.partition, view.manifest).await?;
        let pages = manifest.pages.iter().map(|page| (page.base_offset, page.max_timestamp));
        let objects = pages.chain(manifest.tail.iter().map(|segment| (segment.base_offset, segment.max_timestamp)));
        let newest = objects.filter(|(base, _)| *base < local_start).map(|(_, time)| time).max().unwrap_or(-1);
        drop(manifest);
        match lookup {
            Lookup::Time(timestamp) if timestamp > newest => Ok(None),
            Lookup::MaxTimestamp if local.is_some_and(|local| local.timestamp > newest) => Ok(None),
            Lookup::Time(timestamp) => remote.offset_for_timestamp(view, timestamp).await,
            Lookup::MaxTimestamp => remote.max_timestamp(view).await,
            Lookup::WrittenBy(time_ms) => {
                let segments = remote.segments(view).await?;
                Ok(segments.iter().rfind(|segment| segment.written_ms <= time_ms).map(|segment| TimestampOffset {
                    offset: segment.base_offset.max(view.start_offset),
                    timestamp: segment.written_ms,
                    leader_epoch: -1,
                }))
            }
        }
    }

    /// The timestamp of the first tiered record from `offset` on; `None` if the store does not return it within
    /// `remote.fetch.max.wait.ms`.
    pub(crate) async fn record_time(&self, partition: &Partition, offset: i64) -> Option<i64> {
        let first = async { self.remote()?.first_record_from(tiered_view(partition)?, offset).await };
        Some(timeout(self.max_wait(), first).await.ok()?.ok()??.timestamp)
    }

    fn remote(&self) -> Result<&BucketReader, Error> {
        self.remote.as_ref().ok_or_else(|| Error::Config("remote.log.storage.url is not set on this broker".to_owned()))
    }

    fn max_wait(&self) -> Duration {
        Duration::from_millis(self.config.load().remote.fetch_max_wait_ms)
    }

    fn warn(&self, partition: &Partition, error: &Error) {
        let (now, mut warns_from) = (self.clock.monotonic(), self.warns_from.lock());
        if now >= *warns_from {
            *warns_from = now + WARNING_INTERVAL;
            let (topic, partition) = (&**partition.topic(), partition.index());
            tracing::warn!(topic, partition, %error, "cannot read from tiered storage: clients get a retriable error");
        }
    }
}
