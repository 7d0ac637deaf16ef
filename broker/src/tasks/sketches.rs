//! Builds the key sketches that a request has missed, in the background, one segment at a time for each log directory.
//!
//! Each log directory queues the logs that need work, so an idle pass only checks an empty queue.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use jackdaw_broker_core::limits;
use jackdaw_storage::LogDir;

use crate::broker::Broker;
use crate::spawn;

/// Ends the work on its thread when the task that waits for it is dropped.
struct StopOnDrop(Arc<AtomicBool>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let dirs: Vec<_> = broker.dir_handles().iter().map(|handle| handle.dir().clone()).collect();
    run_in(&dirs, || broker.pause(limits::SKETCH_CHECK)).await;
}

/// The directories work concurrently, so one with a backlog or a slow disk delays no other.
async fn run_in<Pause: Future<Output = ()>>(dirs: &[Arc<LogDir>], pause: impl Fn() -> Pause) {
    let stopping = Arc::new(AtomicBool::new(false));
    let _stop = StopOnDrop(stopping.clone());
    let mut loops = Vec::new();
    for dir in dirs {
        loops.push(async {
            loop {
                pause().await;
                build_queued(dir, &stopping).await;
            }
        });
    }
    let _: Vec<()> = join_all(loops).await;
    std::future::pending().await // a node without log directories has no loop
}

async fn build_queued(dir: &LogDir, stopping: &Arc<AtomicBool>) {
    while let Some(log) = dir.take_unsketched() {
        let stopping = stopping.clone();
        let work = move || {
            if let Err(error) = log.make_sketches(&mut |_| !stopping.load(Ordering::Relaxed)) {
                // The writers of a full or failing disk report it; a sketch can be built later.
                tracing::debug!(topic = log.topic(), partition = log.partition(), %error, "cannot build the key sketch");
            }
        };
        // The panic hook has reported a panic; that log is queued again by the next request.
        let _ = spawn::background(work).await;
    }
}

#[cfg(test)]
mod tests;
