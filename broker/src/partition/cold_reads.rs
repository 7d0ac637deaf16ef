//! Loads records that are not in the page cache, on a bounded number of threads for each log directory.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_broker_core::limits;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::{AbortHandle, JoinHandle};

use super::{DirHandle, FetchWaiter, Reader};
use crate::spawn;
use crate::tiering::reads::TieredReads;

/// The number of each directory's read threads that consumers cannot use, so that they do not delay replication.
const RESERVED_FOR_FOLLOWERS: usize = 2;

/// The permits that limit the concurrent disk reads of one log directory.
#[derive(Clone)]
pub(crate) struct Permits {
    shared: Arc<Semaphore>,
    reserved: Arc<Semaphore>,
    /// The directory. It is notified of consumers' disk reads, because they can explain slow commits.
    dir: Option<Arc<DirHandle>>,
}

impl Permits {
    pub(super) fn new(dir: Option<Arc<DirHandle>>) -> Permits {
        let shared = Arc::new(Semaphore::new(limits::COLD_READERS - RESERVED_FOR_FOLLOWERS));
        Permits { shared, reserved: Arc::new(Semaphore::new(RESERVED_FOR_FOLLOWERS)), dir }
    }

    fn try_acquire(&self, reader: Reader) -> Option<OwnedSemaphorePermit> {
        let reserved = if reader == Reader::Replica { self.reserved.clone().try_acquire_owned().ok() } else { None };
        reserved.or_else(|| self.shared.clone().try_acquire_owned().ok())
    }

    async fn acquire(&self, reader: Reader) -> Option<OwnedSemaphorePermit> {
        tokio::select! {
            biased;
            permit = self.reserved.clone().acquire_owned(), if reader == Reader::Replica => permit.ok(),
            permit = self.shared.clone().acquire_owned() => permit.ok(),
        }
    }

    /// Runs `work` on a thread that may block, once a permit is free.
    pub(crate) async fn run(self, reader: Reader, work: impl FnOnce() + Send + 'static) {
        let permit = self.acquire(reader).await;
        let _ = self.spawn(permit, reader, work).await;
    }

    /// Runs `work` on the blocking pool. Dropping the returned handle does not cancel it, so the thread itself holds the permit.
    /// If `work` panics, the panic hook logs that.
    fn spawn(
        &self,
        permit: Option<OwnedSemaphorePermit>,
        reader: Reader,
        work: impl FnOnce() + Send + 'static,
    ) -> JoinHandle<()> {
        let dir = self.dir.clone().filter(|_| reader == Reader::Consumer);
        spawn::blocking(move || {
            work();
            dir.inspect(|dir| dir.health.note_consumer_read());
            drop(permit);
        })
    }
}

/// The state for reads that miss the page cache: the read permits of all log directories, and the reader of the object store.
pub(crate) struct ColdReads {
    dirs: Vec<Permits>,
    /// The permits for work that belongs to no log directory.
    other: Permits,
    pub(crate) tiered: Arc<TieredReads>,
}

impl ColdReads {
    pub(crate) fn new(dirs: &[Arc<DirHandle>], tiered: Arc<TieredReads>) -> ColdReads {
        let dirs = dirs.iter().map(|dir| Permits::new(Some(dir.clone()))).collect();
        ColdReads { dirs, other: Permits::new(None), tiered }
    }

    pub(crate) fn permits(&self, dir: Option<&Arc<DirHandle>>) -> Permits {
        let is_own = |it: &&Permits| it.dir.as_ref().zip(dir).is_some_and(|(known, dir)| Arc::ptr_eq(known, dir));
        self.dirs.iter().find(is_own).unwrap_or(&self.other).clone()
    }
}

/// A load in the background. Dropping it cancels the load only if that still waits for a permit.
pub(super) struct Load {
    /// The fetch offset from which records are loaded.
    pub(super) offset: i64,
    is_done: Arc<AtomicBool>,
    task: AbortHandle,
}

impl Load {
    /// Starts `work`, and wakes `waiter` when it is done.
    pub(super) fn start(
        permits: Permits,
        reader: Reader,
        offset: i64,
        waiter: Arc<FetchWaiter>,
        work: impl FnOnce() + Send + 'static,
    ) -> Load {
        let is_done = Arc::new(AtomicBool::new(false));
        let done = is_done.clone();
        // Start the read here, not in the task: the response may be sent, and this load dropped, before the task is first polled.
        let started = match permits.try_acquire(reader) {
            Some(permit) => Ok(permits.spawn(Some(permit), reader, work)),
            None => Err(work),
        };
        let task = spawn::task(async move {
            match started {
                Ok(thread) => drop(thread.await),
                Err(work) => permits.run(reader, work).await,
            }
            done.store(true, Ordering::Release);
            waiter.wake();
        });
        Load { offset, is_done, task: task.abort_handle() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.is_done.load(Ordering::Acquire)
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[cfg(test)]
impl Permits {
    /// Takes every permit that a consumer can get.
    pub(crate) fn take_shared(&self) -> Option<OwnedSemaphorePermit> {
        self.shared.clone().try_acquire_many_owned(self.shared.available_permits() as u32).ok()
    }
}

#[cfg(test)]
mod tests;
