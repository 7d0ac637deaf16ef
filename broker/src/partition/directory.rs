//! The broker's handle on one log directory. Each part has one job: `flusher` syncs logs, `bulk_io` paces what would delay those
//! syncs, `disk_queue` bounds the threads that wait for the disk, `health` measures delays and holds the verdicts, and `space` holds the last
//! measurement of the disk space.

mod commit_delay;
pub(super) mod health;
mod space;

use std::sync::Arc;
use std::thread::{Builder, JoinHandle};

use jackdaw_balancer::disks::Space;
use jackdaw_broker_core::clock::Clock;
use jackdaw_storage::LogDir;
use parking_lot::Mutex;

use super::bulk_io::{BulkIo, Device};
use super::disk_queue::DiskQueue;
use super::flusher::Flusher;
use super::workers::Workers;
use crate::spawn::Supervisor;
use health::DirHealth;
use space::DirSpace;

/// One log directory, with its threads and its measurements.
pub struct DirHandle {
    dir: Arc<LogDir>,
    queue: Arc<DiskQueue>,
    pub(crate) flusher: Arc<Flusher>,
    pub(crate) bulk_io: Arc<BulkIo>,
    pub(crate) health: Arc<DirHealth>,
    space: DirSpace,
    /// The thread that reads the entries of deleted topics, if there were any at startup.
    reader: Mutex<Option<JoinHandle<()>>>,
}

impl DirHandle {
    /// Starts the directory's first sync thread, and what remains of its startup.
    pub(crate) fn start(
        dir: Arc<LogDir>,
        device: Arc<Device>,
        clock: Arc<Clock>,
        workers: Arc<Workers>,
        supervisor: Arc<Supervisor>,
    ) -> std::io::Result<Arc<DirHandle>> {
        let queue = Arc::new(DiskQueue::new(clock.clone(), workers));
        let bulk_io = Arc::new(BulkIo::new(device));
        dir.set_pacer(bulk_io.clone());
        let health = Arc::new(DirHealth::new(dir.clone(), queue.clone(), bulk_io.clone()));
        let flusher = Flusher::start(dir.clone(), clock, (health.clone(), bulk_io.clone()), supervisor)?;
        let unread = dir.has_unread_deleted_topics().then(|| dir.clone());
        let read =
            |dir: Arc<LogDir>| Builder::new().name("deleted-topics".into()).spawn(move || dir.read_deleted_topics());
        let reader = Mutex::new(unread.map(read).transpose()?);
        Ok(Arc::new(DirHandle { dir, queue, flusher, bulk_io, health, space: DirSpace::default(), reader }))
    }

    /// Completes the syncs that were requested so far, then stops and joins the threads.
    pub fn stop(&self) {
        self.flusher.stop();
        // The panic hook has reported any panic.
        let _ = self.reader.lock().take().map(JoinHandle::join);
    }

    /// The directory's logs and files.
    pub fn dir(&self) -> &Arc<LogDir> {
        &self.dir
    }

    pub(crate) fn queue(&self) -> &DiskQueue {
        &self.queue
    }

    /// Whether the directory is online and not hung.
    pub(crate) fn is_available(&self) -> bool {
        self.dir.is_online() && !self.health.is_hung()
    }

    /// The disk space at its last measurement, if the directory is available.
    pub(crate) fn space(&self) -> Option<Space> {
        self.space.last().filter(|_| self.is_available())
    }

    /// Measures the disk space, which may block.
    pub(crate) fn measure_space(&self) {
        self.space.measure(&self.dir);
    }
}
