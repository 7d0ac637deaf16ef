//! Runs the shard operations that a metadata change causes. They may append or wait for an append, so they run on one thread
//! for each log directory, which exists only while it has jobs.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use parking_lot::Mutex;

use super::{Cell, Shards};
use crate::coordinator::machine::Machine;

/// How long the publication of a metadata change waits for the shards to apply it. A log directory that misses this deadline is
/// not awaited again until its queue is empty.
const WAIT_TIMEOUT: Duration = Duration::from_millis(500);

/// Identifies a log directory, by the address of its handle.
type DirId = usize;

/// The job queue of each log directory that has a thread running.
#[derive(Default)]
pub(super) struct Background(Mutex<HashMap<DirId, Queue>>);

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Box<dyn FnOnce() + Send>>,
    is_late: bool,
}

fn dir_of<M: Machine>(cell: &Cell<M>) -> DirId {
    Arc::as_ptr(cell.partition.log().dir_handle()).addr()
}

impl Background {
    /// Queues a job, and starts the directory's thread if necessary. Returns false if the directory has missed a deadline, so
    /// that the caller does not wait for the job.
    fn push(self: &Arc<Self>, dir: DirId, job: impl FnOnce() + Send + 'static) -> bool {
        let mut queues = self.0.lock();
        let has_thread = queues.contains_key(&dir);
        let queue = queues.entry(dir).or_default();
        queue.jobs.push_back(Box::new(job));
        let is_late = queue.is_late;
        drop(queues);
        let (this, thread) = (self.clone(), std::thread::Builder::new().name("coordinator".to_owned()));
        if !has_thread && thread.spawn(move || this.run(dir)).is_err() {
            // The thread could not be started. Run the job here, because blocking on the disk is better than dropping it.
            self.run(dir);
        }
        !is_late
    }

    fn run(&self, dir: DirId) {
        while let Some(job) = self.next(dir) {
            // The panic hook has reported a panic, and the later jobs must still run.
            let _ = std::panic::catch_unwind(std::panic::AssertUnwindSafe(job));
        }
    }

    fn next(&self, dir: DirId) -> Option<Box<dyn FnOnce() + Send>> {
        let mut queues = self.0.lock();
        let Entry::Occupied(mut queue) = queues.entry(dir) else { return None };
        let job = queue.get_mut().jobs.pop_front();
        if job.is_none() {
            queue.remove();
        }
        job
    }
}

impl<M: Machine> Shards<M> {
    /// Runs [`Shards::housekeeping`] on every shard. On a slow disk, that may happen after this method returns.
    pub(crate) fn housekeep_all(
        self: &Arc<Self>,
        operation: impl Fn(&M::Outside, &mut M, &mut M::Step<'_>) + Send + Sync + 'static,
    ) {
        let mut by_dir: BTreeMap<DirId, Vec<_>> = BTreeMap::new();
        for cell in self.all() {
            by_dir.entry(dir_of(&cell)).or_default().push(cell);
        }
        let (operation, mut awaited) = (Arc::new(operation), Vec::new());
        for (dir, cells) in by_dir {
            let (shards, operation, (running, ended)) = (self.clone(), operation.clone(), mpsc::channel::<()>());
            let job = move || {
                for cell in cells.iter().filter(|cell| !cell.is_stopped()) {
                    shards.housekeeping(cell, |machine, step| operation(&shards.outside, machine, step));
                }
                drop((cells, shards));
                drop(running);
            };
            if self.background.push(dir, job) {
                awaited.push((dir, ended));
            }
        }
        let stopwatch = self.clock.stopwatch();
        for (dir, ended) in awaited {
            if ended.recv_timeout(WAIT_TIMEOUT.saturating_sub(stopwatch.elapsed()))
                == Err(mpsc::RecvTimeoutError::Timeout)
            {
                self.background.0.lock().entry(dir).and_modify(|queue| queue.is_late = true);
            }
        }
    }

    /// Stops a shard. If a slow append holds its lock, the shard is stopped in the background, and no successor loads the
    /// partition until then.
    pub(super) fn resign(self: &Arc<Self>, cell: &Arc<Cell<M>>) {
        cell.mark_stopped();
        if let Some(mut inner) = cell.inner.lock_unless_stalled() {
            return inner.stop();
        }
        self.resigning.lock().push(cell.clone());
        let (shards, resigned) = (self.clone(), cell.clone());
        self.background.push(dir_of(cell), move || {
            resigned.stop();
            shards.resigning.lock().retain(|other| !Arc::ptr_eq(other, &resigned));
            shards.load_wakeup.notify_one();
        });
    }

    /// Whether an earlier shard of the cell's partition is not stopped yet, and so may still append.
    pub(super) fn has_predecessor(&self, cell: &Cell<M>) -> bool {
        self.resigning.lock().iter().any(|other| Arc::ptr_eq(&other.partition, &cell.partition))
    }
}

#[cfg(test)]
mod tests;
