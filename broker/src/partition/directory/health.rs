//! The health of one log directory: its samples for `control_plane/health`, and the verdicts from there.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::health::directory::{Sample, TOLERANCE};
use jackdaw_storage::LogDir;
use parking_lot::Mutex;

use super::commit_delay::CommitSyncs;
use crate::partition::bulk_io::BulkIo;
use crate::partition::disk_queue::DiskQueue;

pub(crate) struct DirHealth {
    dir: Arc<LogDir>,
    queue: Arc<DiskQueue>,
    bulk_io: Arc<BulkIo>,
    is_hung: AtomicBool,
    is_degraded: AtomicBool,
    pub(in crate::partition) commit_syncs: Mutex<CommitSyncs>,
}

impl DirHealth {
    pub(super) fn new(dir: Arc<LogDir>, queue: Arc<DiskQueue>, bulk_io: Arc<BulkIo>) -> DirHealth {
        DirHealth {
            dir,
            queue,
            bulk_io,
            is_hung: AtomicBool::new(false),
            is_degraded: AtomicBool::new(false),
            commit_syncs: Mutex::default(),
        }
    }

    /// Whether the directory hung at the last check.
    pub(crate) fn is_hung(&self) -> bool {
        self.is_hung.load(Ordering::Relaxed)
    }

    pub(crate) fn set_hung(&self, is_hung: bool) {
        self.is_hung.store(is_hung, Ordering::Relaxed);
    }

    /// A health sample of the directory for the time since the last call. `is_outrun` returns whether producers write faster than
    /// the followers replicate, and is called only if commits were delayed. Takes no lock that is held during IO.
    pub(crate) fn sample(&self, scheduling: Duration, is_outrun: impl FnOnce() -> bool) -> Sample {
        let now = self.queue.clock().monotonic();
        let disk = self.commit_syncs.lock().sample(now, self.queue.blocked_appends(), self.bulk_io.sample());
        Sample {
            disk,
            is_overloaded: disk.is_some_and(|delay| delay > TOLERANCE) && is_outrun(),
            scheduling,
            have_operations_ended: self.dir.poll_operations(),
            have_bulk_operations_ended: self.dir.poll_bulk_operations(),
        }
    }

    /// Whether the directory is degraded: it has delayed commits while other replicas did not, so its replicas stay out of the ISRs.
    pub(crate) fn is_degraded(&self) -> bool {
        self.is_degraded.load(Ordering::Relaxed)
    }

    pub(crate) fn set_degraded(&self, is_degraded: bool) {
        self.is_degraded.store(is_degraded, Ordering::Relaxed);
    }
}
