//! Loads records that are not in the page cache, on a bounded number of threads for each log directory.
//!
//! A topic's consumers have at most half of those threads, and so have its followers. So a fetch of many cold partitions queues its
//! loads behind each other, and not ahead of those of other topics. The device's [window](super::bulk_io) paces the reads themselves.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use jackdaw_broker_core::limits;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{AbortHandle, JoinHandle};

use super::{DirHandle, FetchWaiter, Partition, Reader};
use crate::spawn;
use crate::tiering::reads::TieredReads;

const TOPIC_READERS: usize = limits::COLD_READERS / 2;

/// The permits that a load needs: that of its topic, and then that of its directory.
pub(crate) struct Permits([Arc<Semaphore>; 2]);

type Acquired = [OwnedSemaphorePermit; 2];

impl Permits {
    fn try_acquire(&self) -> Option<Acquired> {
        let [topic, dir] = self.0.clone();
        Some([topic.try_acquire_owned().ok()?, dir.try_acquire_owned().ok()?])
    }

    async fn acquire(self) -> Option<Acquired> {
        let [topic, dir] = self.0;
        Some([topic.acquire_owned().await.ok()?, dir.acquire_owned().await.ok()?])
    }

    /// Runs `work` on a thread that may block, once the permits are free.
    pub(crate) async fn run(self, work: impl FnOnce() + Send + 'static) {
        let _ = start(self.acquire().await, work).await;
    }
}

/// Runs `work` on the blocking pool. Dropping the returned handle does not cancel it, so the thread itself holds the permits. If
/// `work` panics, the panic hook logs that.
fn start(permits: Option<Acquired>, work: impl FnOnce() + Send + 'static) -> JoinHandle<()> {
    spawn::blocking(move || {
        work();
        drop(permits);
    })
}

/// A topic, and whether followers read it.
type ReaderKey = (Arc<str>, bool);

/// The read threads of one log directory.
struct Readers {
    all: Arc<Semaphore>,
    /// An entry lives as long as its loads.
    by_topic: Mutex<HashMap<ReaderKey, Weak<Semaphore>>>,
}

impl Readers {
    fn new() -> Readers {
        Readers { all: Arc::new(Semaphore::new(limits::COLD_READERS)), by_topic: Mutex::default() }
    }

    fn permits(&self, topic: &Arc<str>, reader: Reader) -> Permits {
        let (mut by_topic, key) = (self.by_topic.lock(), (topic.clone(), reader == Reader::Replica));
        let own = by_topic.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            if by_topic.len() == by_topic.capacity() {
                by_topic.retain(|_, permits| permits.strong_count() > 0);
            }
            let own = Arc::new(Semaphore::new(TOPIC_READERS));
            by_topic.insert(key, Arc::downgrade(&own));
            own
        });
        Permits([own, self.all.clone()])
    }
}

/// The state for reads that miss the page cache: the read threads of all log directories, and the reader of the object store.
pub(crate) struct ColdReads {
    dirs: Vec<(Arc<DirHandle>, Readers)>,
    pub(crate) tiered: Arc<TieredReads>,
}

impl ColdReads {
    pub(crate) fn new(dirs: &[Arc<DirHandle>], tiered: Arc<TieredReads>) -> ColdReads {
        ColdReads { dirs: dirs.iter().map(|dir| (dir.clone(), Readers::new())).collect(), tiered }
    }

    pub(crate) fn permits(&self, partition: &Partition, reader: Reader) -> Permits {
        let own = partition.dir_handle();
        match self.dirs.iter().find(|(dir, _)| Arc::ptr_eq(dir, &own)) {
            Some((_, readers)) => readers.permits(partition.topic(), reader),
            None => Readers::new().permits(partition.topic(), reader),
        }
    }
}

/// A load in the background. Dropping it cancels the load only if that still waits for a permit.
pub(super) struct Load {
    /// The fetch offset from which records are loaded.
    pub(super) offset: i64,
    is_done: Arc<AtomicBool>,
    /// The task that waits for the permits, if they were not free.
    queued: Option<AbortHandle>,
}

/// Dropping it ends a load, so that its fetch also continues after a panic.
struct Completion {
    is_done: Arc<AtomicBool>,
    waiter: Arc<FetchWaiter>,
}

impl Drop for Completion {
    fn drop(&mut self) {
        self.is_done.store(true, Ordering::Release);
        self.waiter.wake();
    }
}

impl Load {
    /// Starts `work`, and wakes `waiter` when it is done. The function that it returns then reads ahead, unless the topic's loads
    /// occupy all their threads: those keep the disk busy, and reading ahead in thousands of partitions would flood the page cache.
    pub(super) fn start<F: FnOnce()>(
        permits: Permits,
        offset: i64,
        waiter: Arc<FetchWaiter>,
        work: impl FnOnce() -> F + Send + 'static,
    ) -> Load {
        let is_done = Arc::new(AtomicBool::new(false));
        let completion = Completion { is_done: is_done.clone(), waiter };
        let threads = permits.0.clone();
        let work = move || {
            let read_ahead = work();
            drop(completion);
            if threads.iter().all(|threads| threads.available_permits() > 0) {
                read_ahead();
            }
        };
        // Start the read here, not in a task: the response may be sent, and this load dropped, before the task is first polled.
        let queued = match permits.try_acquire() {
            Some(acquired) => {
                drop(start(Some(acquired), work));
                None
            }
            None => Some(spawn::task(permits.run(work)).abort_handle()),
        };
        Load { offset, is_done, queued }
    }

    pub(super) fn is_done(&self) -> bool {
        self.is_done.load(Ordering::Acquire)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.queued.iter().for_each(AbortHandle::abort);
    }
}

#[cfg(test)]
mod tests;
