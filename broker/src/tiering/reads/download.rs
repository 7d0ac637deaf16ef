//! Gets tiered records for a fetch without waiting: from the cache, or from a download in the background.
//!
//! A finished download holds its part of the cache, so that the fetch finds its records however many others compete for
//! that memory. It does so only briefly, because the client may never return.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use jackdaw_protocol::records::Header;
use jackdaw_tiered::Records;
use parking_lot::Mutex;
use tokio::task::AbortHandle;
use tokio::time::{sleep, timeout};

use super::{TieredReads, tiered_view};
use crate::partition::Partition;
use crate::partition::read::{Limit, PartitionRead};
use crate::spawn;

/// The usual size of a block in the store, and so the most that one download returns.
pub(crate) const BLOCK_BYTES: usize = 1024 * 1024;
/// Fewer bytes than this are copied for a response, so that they do not hold a whole block until they are sent.
pub(crate) const COPIED_BYTES: usize = 128 * 1024;
/// How long downloaded records are kept for their fetch.
const HOLD: Duration = Duration::from_secs(2);
/// The pause after a failed download.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// How often a download checks an exhausted quota.
const QUOTA_PAUSE: Duration = Duration::from_millis(50);

/// What a fetch wants from one partition.
#[derive(Clone, Copy)]
pub(crate) struct Wanted {
    pub(crate) offset: i64,
    /// The partition's limit.
    pub(crate) max_bytes: usize,
    pub(crate) limit: Limit,
    /// Whether a new download may begin.
    pub(crate) may_start: bool,
}

/// The result of [`TieredReads::poll`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Polled {
    /// The read has the records that fit.
    Ready,
    /// A download has begun recently. The fetch should wait for it, even beyond its own deadline.
    Imminent,
    /// The store is slow, the quota is exhausted, or no download could begin.
    Delayed,
    /// The last download failed. `is_new` is set once for each failure.
    Failed { is_new: bool },
}

enum State {
    InFlight(Polled),
    Done(Records),
    Failed {
        is_new: bool,
    },
    /// The records were released, or the pause after a failure is over.
    Over {
        has_failed: bool,
    },
}

/// The download of one reader of one partition. Dropping it releases the records; a request to the store continues, and
/// fills the cache.
pub(crate) struct Download {
    offset: i64,
    state: Arc<Mutex<State>>,
    task: AbortHandle,
}

impl Drop for Download {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl TieredReads {
    /// Sets the records of a read that is [remote](PartitionRead::is_remote), if they have arrived. Otherwise `download`
    /// calls `wake` when it is time to poll again.
    #[cold]
    pub(crate) fn poll(
        self: &Arc<Self>,
        partition: &Arc<Partition>,
        wanted: Wanted,
        read: &mut PartitionRead,
        download: &mut Option<Box<Download>>,
        wake: impl Fn() + Send + 'static,
    ) -> Polled {
        let mut first = Polled::Imminent;
        if let Some(download) = download.as_ref().filter(|download| download.offset == wanted.offset) {
            match &mut *download.state.lock() {
                State::InFlight(polled) => return *polled,
                State::Done(records) => return self.fill(read, records, partition, wanted),
                State::Failed { is_new } => return Polled::Failed { is_new: std::mem::take(is_new) },
                // The client gets the error until a retry succeeds, which may take as long as the store's timeout.
                State::Over { has_failed: true } => first = Polled::Failed { is_new: false },
                State::Over { has_failed: false } => {}
            }
        }
        *download = None;
        let has_space = wanted.limit.at_least_one || wanted.max_bytes.min(wanted.limit.max_bytes) > 0;
        if !wanted.may_start || !has_space {
            return Polled::Delayed;
        }
        if !self.has_quota() {
            first = Polled::Delayed;
        } else if let Some(records) = self.cached(partition, wanted) {
            let polled = self.fill(read, &records, partition, wanted);
            self.spend(read.records.len());
            return polled;
        }
        let state = Arc::new(Mutex::new(State::InFlight(first)));
        let task = spawn::task(self.clone().download(partition.clone(), wanted, state.clone(), wake)).abort_handle();
        *download = Some(Box::new(Download { offset: wanted.offset, state, task }));
        first
    }

    /// The part of the cache that one response may hold, so that a client that stops reading leaves enough for the others.
    pub(crate) fn share_of_cache(&self) -> usize {
        let share = (self.config.load().remote.cache_bytes / 4).max(1);
        // Copies are outside of the cache's budget.
        let copies = self.lent_bytes.load(Relaxed) + BLOCK_BYTES > self.lending_limit();
        if copies { share.min(BLOCK_BYTES) } else { share }
    }

    fn cached(&self, partition: &Partition, wanted: Wanted) -> Option<Records> {
        let (remote, view) = (self.remote.as_ref()?, tiered_view(partition).ok()?);
        let Limit { max_bytes, at_least_one, .. } = wanted.limit;
        remote.read(view, wanted.offset, max_bytes.min(wanted.max_bytes), at_least_one).now_or_never()?.ok()
    }

    async fn download(
        self: Arc<Self>,
        partition: Arc<Partition>,
        wanted: Wanted,
        state: Arc<Mutex<State>>,
        wake: impl Fn(),
    ) {
        let reads = self.clone();
        let mut reading = Box::pin(async move {
            while !reads.has_quota() {
                sleep(QUOTA_PAUSE).await;
            }
            reads.read(&partition, wanted.offset, wanted.max_bytes).await
        });
        let result = match timeout(self.max_wait(), &mut reading).await {
            Ok(result) => result,
            Err(_) => {
                if let State::InFlight(polled @ Polled::Imminent) = &mut *state.lock() {
                    *polled = Polled::Delayed;
                }
                wake();
                reading.await
            }
        };
        let has_failed = result.is_err();
        *state.lock() = result.map_or(State::Failed { is_new: true }, |records| {
            self.spend(records.bytes.len());
            State::Done(records)
        });
        wake();
        sleep(if has_failed { RETRY_PAUSE } else { HOLD }).await;
        *state.lock() = State::Over { has_failed };
        if has_failed {
            wake();
        }
    }

    fn has_quota(&self) -> bool {
        let rate = self.config.load().remote.fetch_max_bytes_per_second;
        rate.is_none_or(|rate| self.quota.is_open(rate as f64, self.clock.monotonic()))
    }

    fn spend(&self, bytes: usize) {
        if self.config.load().remote.fetch_max_bytes_per_second.is_some() {
            self.quota.spend(bytes);
        }
    }

    /// Reserves `bytes` of the cache for a response, unless responses would then hold more than half of it.
    fn try_lend(&self, bytes: usize) -> bool {
        let limit = self.lending_limit();
        self.lent_bytes.try_update(Relaxed, Relaxed, |lent| (lent + bytes <= limit).then_some(lent + bytes)).is_ok()
    }

    fn lending_limit(&self) -> usize {
        self.config.load().remote.cache_bytes / 2
    }

    /// Gives `read` the batches that fit. Their aborted transactions come from the same object, never from the local log.
    fn fill(&self, read: &mut PartitionRead, records: &Records, partition: &Partition, wanted: Wanted) -> Polled {
        let max_bytes = wanted.max_bytes.min(wanted.limit.max_bytes);
        if records.bytes.is_empty() && records.next_offset > wanted.offset {
            let local = partition.read_after_gap(records.next_offset, Limit { max_bytes, ..wanted.limit }, read);
            return local.map_or(Polled::Failed { is_new: false }, |()| Polled::Ready);
        }
        let (mut len, mut end) = fitting(&records.bytes, max_bytes, wanted.limit.at_least_one, read.bound);
        let charge = len.max(BLOCK_BYTES);
        read.records = if len >= COPIED_BYTES && self.try_lend(charge) {
            Bytes::from_owner(Lent { bytes: records.bytes.slice(..len), charge, total: self.lent_bytes.clone() })
        } else {
            (len, end) = fitting(&records.bytes[..len], COPIED_BYTES, true, read.bound);
            Bytes::copy_from_slice(&records.bytes[..len])
        };
        if let Some(aborted) = &mut read.aborted {
            *aborted = records.aborted.iter().filter(|txn| txn.first_offset < end).copied().collect();
        }
        Polled::Ready
    }
}

/// Records in a response that keep their block in the cache.
struct Lent {
    bytes: Bytes,
    charge: usize,
    total: Arc<AtomicUsize>,
}

impl AsRef<[u8]> for Lent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        self.total.fetch_sub(self.charge, Relaxed);
    }
}

/// The size and the end offset of the first batches that are within `max_bytes` and below `bound`.
fn fitting(batches: &[u8], max_bytes: usize, at_least_one: bool, bound: i64) -> (usize, i64) {
    let (mut len, mut end) = (0, i64::MIN);
    while let Ok(batch) = Header::parse(&batches[len..]) {
        let next = len + batch.size_in_bytes();
        let fits = next <= max_bytes || (len == 0 && at_least_one);
        if !fits || next > batches.len() || batch.last_offset() >= bound {
            break;
        }
        (len, end) = (next, batch.last_offset() + 1);
    }
    (len, end)
}
