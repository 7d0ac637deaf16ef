//! Periodic work: the coarse clock, checks for idle connections, idle fetch sets and full disks, and checkpoints.
//!
//! This task also removes files `file.delete.delay.ms` after their deletion; `retention` selects the files.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_broker_core::limits;
use jackdaw_storage::{LogDir, StorageError};

use crate::broker::Broker;
use crate::partition::DirHandle;
use crate::spawn;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let now = broker.clock.monotonic();
    let upkeep = |handle: &Arc<DirHandle>| Upkeep {
        handle: handle.clone(),
        busy: Arc::default(),
        purging: Arc::default(),
        checkpointed: now,
        swept: now,
    };
    let mut dirs: Vec<Upkeep> = broker.dir_handles().iter().map(upkeep).collect();
    let mut takes_writes = true;
    let mut online = broker.dir_handles().len();
    loop {
        broker.clock.tick();
        let idle_ms = broker.config().connections_max_idle_ms.unwrap_or(u64::MAX);
        broker.connections.check(broker.clock.coarse_ms(), idle_ms);
        broker.connections.check_backlogs(broker.config().memory.response_bytes, broker.clock.coarse_ms());
        broker.quotas.sweep(broker.clock.coarse_ms());
        let idle_sets = broker.retained_fetches.take_idle(broker.clock.coarse_ms());
        if !idle_sets.is_empty() {
            spawn::blocking(move || drop(idle_sets));
        }
        dirs.iter_mut().for_each(|dir| dir.tick(&broker));
        let still_online = broker.dir_handles().iter().filter(|handle| handle.dir().is_online()).count();
        if std::mem::replace(&mut online, still_online) != still_online {
            broker.lifecycle.hurry();
        }
        if takes_writes && !broker.topics.takes_writes() {
            takes_writes = false;
            tracing::error!(
                "every log directory is offline: produce requests are rejected, fetches are still served; repair the disks, then restart the broker"
            );
        }
        broker.pause(limits::CONNECTION_CHECK).await;
    }
}

/// One log directory's. Nobody waits for it: a slow disk holds up neither the clock nor the other directories.
struct Upkeep {
    handle: Arc<DirHandle>,
    busy: Arc<AtomicBool>,
    purging: Arc<AtomicBool>,
    checkpointed: Duration,
    swept: Duration,
}

impl Upkeep {
    fn tick(&mut self, broker: &Arc<Broker>) {
        let every = Duration::from_millis(broker.config().replica_high_watermark_checkpoint_interval_ms);
        let now = broker.clock.monotonic();
        let dir = self.handle.dir();
        dir.set_time(now);
        let checkpoint = now.saturating_sub(self.checkpointed) >= every;
        if dir.has_deleted() && !self.purging.swap(true, Ordering::AcqRel) {
            // Most of retention's CPU time is here, where the kernel frees the files' pages and blocks.
            let (dir, now_ms, purging) = (dir.clone(), broker.clock.now_ms(), Busy(self.purging.clone()));
            spawn::background(move || {
                let _purging = purging;
                dir.purge(now_ms);
            });
        }
        if self.busy.swap(true, Ordering::AcqRel) {
            return;
        }
        let sweep = now.saturating_sub(self.swept) >= limits::IDLE_FILES;
        if checkpoint {
            self.checkpointed = now;
        }
        if sweep {
            self.swept = now;
        }
        let (handle, busy) = (self.handle.clone(), Busy(self.busy.clone()));
        // A panic in there is reported by the panic hook; the next round tries again.
        spawn::blocking(move || {
            let (_busy, dir) = (busy, handle.dir());
            dir.unmap_large_maps();
            dir.check_place();
            // The log directory logs when it becomes full, and when appends resume.
            dir.probe_space();
            if checkpoint {
                warn_unless_told(dir, dir.checkpoint(), "cannot write the checkpoint");
            }
            if sweep {
                dir.let_go_of_idle_files();
            }
        });
    }
}

/// Until dropped, also by a panic.
struct Busy(Arc<AtomicBool>);

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Release);
    }
}

/// A directory tells by itself that it is full or offline.
fn warn_unless_told(dir: &LogDir, result: Result<(), StorageError>, what: &str) {
    if let Err(error) = result
        && !error.is_full_disk()
        && dir.is_online()
    {
        tracing::warn!(dir = %dir.path().display(), %error, "{what}");
    }
}

#[cfg(test)]
mod tests;
