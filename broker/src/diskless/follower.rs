//! The downloads of one fetcher: it replaces the pointers in a response with their batches.
//!
//! After a failure, the fetcher accepts no pointers. It repeats the failed download in the background until the store responds
//! in time, so that producers wait for a hanging store only once.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::{Buf, Bytes};
use jackdaw_protocol::PartitionId;
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::FetchResponse;
use jackdaw_protocol::records::Header;
use jackdaw_tiered::Error;
use jackdaw_tiered::diskless::Download;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinSet;

use super::DOWNLOAD_BYTES;
use crate::broker::Broker;
use crate::spawn;
use crate::tiering::Tiering;

const PROBE_BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(4));

pub(crate) struct Downloader {
    broker: Arc<Broker>,
    tiering: Arc<Tiering>,
    failed: Option<Arc<Download>>,
    /// At most one. It returns whether the store has responded.
    probe: JoinSet<bool>,
    backoff: Backoff,
}

impl Downloader {
    /// `None` on a broker without an object store.
    pub(crate) fn new(broker: &Arc<Broker>) -> Option<Downloader> {
        let tiering = broker.tiering.clone()?;
        Some(Downloader {
            broker: broker.clone(),
            tiering,
            failed: None,
            probe: JoinSet::new(),
            backoff: PROBE_BACKOFF,
        })
    }

    /// Whether the next request accepts pointers.
    pub(crate) async fn is_ready(&mut self) -> bool {
        if let Some(Ok(true)) = self.probe.try_join_next() {
            self.failed = None;
        }
        let Some(failed) = self.failed.clone() else {
            return self.tiering.checkpoints.is_confirmed(self.broker.topics.image().tiered.owner)
                && self.tiering.diskless.store().await.is_ok();
        };
        if self.probe.is_empty() {
            let (broker, tiering) = (self.broker.clone(), self.tiering.clone());
            let pause = self.backoff.next_pause(rand::random());
            self.probe.spawn(spawn::boxed(async move {
                tokio::time::sleep(pause).await;
                // A missing or corrupt object stays so, and is no reason to expect the same of the next.
                !matches!(download(&broker, &tiering, failed).await, Err(Error::Unavailable { .. }))
            }));
        }
        false
    }

    /// Gives each partition that has pointers its records, from its fetch offset on. After a failure they have none, and the
    /// leader sends them in its next response. The result holds their memory.
    pub(crate) async fn fill(
        &mut self,
        response: &mut FetchResponse,
        fetch_offset: impl Fn(PartitionId) -> Option<i64>,
    ) -> Option<OwnedSemaphorePermit> {
        let (mut wanted, mut pointers) = (Vec::new(), Vec::new());
        for topic in &mut response.responses {
            for data in &mut topic.partitions {
                if let Some(list) = data.field(fields::POINTERS)
                    && let Some(offset) = fetch_offset((topic.topic_id, data.partition_index))
                {
                    pointers.push(list);
                    wanted.push((&mut data.records, offset));
                }
            }
        }
        if wanted.is_empty() {
            return None;
        }
        let planned = Arc::new(Download::new(pointers));
        let Ok((downloaded, memory)) = download(&self.broker, &self.tiering, planned.clone()).await else {
            self.failed = Some(planned);
            return None;
        };
        for ((records, offset), batches) in wanted.into_iter().zip(downloaded) {
            *records = Some(batches_from(batches, offset));
        }
        self.backoff = PROBE_BACKOFF;
        memory
    }
}

/// Runs a download and counts its outcome. Its deadline includes the wait for memory.
async fn download(
    broker: &Broker,
    tiering: &Tiering,
    planned: Arc<Download>,
) -> Result<(Vec<Bytes>, Option<OwnedSemaphorePermit>), Error> {
    let (diskless, requests, bytes) = (&tiering.diskless, planned.requests(), planned.bytes());
    // The rest of the stall time is for fetching and syncing the records directly.
    let stall_max = Duration::from_millis(broker.config().replica_stall_time_max_ms);
    let timeout = broker.topics.view().uploads.timeout.min(stall_max / 12 * 7);
    let get = async {
        let reserved = bytes.min(DOWNLOAD_BYTES.into()) as u32;
        let memory = diskless.download_memory.clone().acquire_many_owned(reserved).await.ok();
        Ok((diskless.store().await.map_err(Error::Config)?.get(planned, timeout).await?, memory))
    };
    let result = tokio::time::timeout(timeout, get).await.unwrap_or_else(|_| {
        let reason = format!("timed out after {} ms", timeout.as_millis());
        Err(Error::Unavailable { key: "a shared object".to_owned(), reason })
    });
    let stats = &diskless.stats;
    if let Err(error) = &result {
        let error = format!("cannot download, so this broker fetches from the leader: {error}");
        stats.fail(&stats.download_errors, error, broker.clock.monotonic());
    } else {
        stats.downloads.fetch_add(requests as u64, Relaxed);
        stats.downloaded_bytes.fetch_add(bytes, Relaxed);
    }
    result
}

/// Drops the batches below `offset`, which the follower has fetched directly.
fn batches_from(mut batches: Bytes, offset: i64) -> Bytes {
    while let Ok(header) = Header::parse(&batches)
        && header.last_offset() < offset
    {
        let len = header.size_in_bytes().min(batches.len());
        batches.advance(len);
    }
    batches
}
