//! Uploads the rolled segments of the tiered partitions that this broker leads. `backups` shares its limits.
//!
//! Every `remote.log.manager.task.interval.ms`, `storage` names the logs with something to upload; idle ones cost no IO.
//! Each of those partitions gets a task (`partition`) that runs until it has caught up. Their commits share requests to the
//! controller.
//!
//! A leader uploads rolled segments below the last stable offset, then a manifest, and then proposes the new head with
//! AdvanceTieredHeads. `broker/core/src/controller/tiered.rs` decides. The leader also applies `retention.ms`,
//! `retention.bytes` and holds to both tiers (`tiering/tasks/retention.rs`), by the rules of a local log.
//!
//! # Invariants
//!
//! - An upload counts only if it comes from the current leader epoch, has the next generation, and begins at the tiered
//!   end. So objects have no gaps or overlaps, and a deposed leader leaves only garbage. Repeating a proposal is
//!   harmless.
//! - A leader whose next segment is corrupt reports it and steps down, so that an intact replica uploads those records.
//! - A generation is never reused. Disabling tiering, and the expiry of the last object, empty the head in a new one.
//! - Retention and DeleteRecords commit the log start offset to the head before any replica deletes records. Leaders
//!   delete no objects.
//! - Retention counts only committed objects and the local bytes after them. It deletes records that are not uploaded
//!   only with `remote.log.copy.disable`.
//! - Local retention never waits for the store. Compacted and internal topics are not tiered.

mod backups;
mod corruption;
mod partition;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::controller::tiered::Advance;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use uuid::Uuid;

use crate::broker::Broker;
use crate::partition::Partition;
use crate::partition::throttle::Throttle;
use crate::spawn::{self, OnFailure};
use crate::tasks::disk_round;
use crate::tiering::Tiering;
use crate::tiering::heads::{self, MAX_PARTITIONS, NotCommitted};
use partition::{PartitionUploader, Shared};

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>, tiering: Arc<Tiering>) {
    let (commits, proposed) = mpsc::channel(MAX_PARTITIONS);
    let interval = Duration::from_millis(broker.config().remote.task_interval_ms);
    let (slots, quota, log) = (Semaphore::new(0), Throttle::default(), LogThrottle::new());
    let shared = Arc::new(Shared { broker: broker.clone(), tiering, slots, quota, commits, log });
    let mut tasks = JoinSet::new();
    tasks.spawn(commit_all(&broker, proposed));
    let for_backups = shared.clone();
    tasks.spawn(broker.supervise("backups", OnFailure::Restart, move |_| backups::run(for_backups.clone())));
    let mut slots = 0;
    loop {
        let wanted = broker.config().remote.copier_threads.min(Semaphore::MAX_PERMITS);
        shared.slots.add_permits(wanted.saturating_sub(slots));
        // Slots in use are withdrawn in a later round.
        slots = slots.max(wanted) - shared.slots.forget_permits(slots.saturating_sub(wanted));

        let scanned = broker.clone();
        let pending = disk_round::run(broker.dir_handles(), move || scan(&scanned)).await.unwrap_or_default();
        for (topic, index, lag_bytes) in pending {
            if shared.tiering.progress.add(topic, index, lag_bytes, broker.clock.now_ms()) {
                tasks.spawn(spawn::job(PartitionUploader::new(shared.clone(), topic, index).run()));
            }
        }
        broker.pause(interval).await;
        while tasks.try_join_next().is_some() {}
    }
}

/// The led partitions that have something to upload, each with its bytes that are not tiered. Blocks.
fn scan(broker: &Broker) -> Vec<(Uuid, i32, u64)> {
    let (registry, now_ms) = (broker.topics.registry(), broker.clock.now_ms());
    let topics = registry.image.tiered.topics().filter_map(|id| registry.topic_by_id(id));
    // Before segments roll, which forgets the time of their first append.
    topics.flat_map(|topic| topic.partitions()).for_each(|partition| date_untiered(partition));
    let dirs = broker.dir_handles().iter().filter(|handle| handle.is_available()).map(|handle| handle.dir());
    let pending = dirs.flat_map(|dir| dir.upload_candidates(now_ms)).filter_map(|log| {
        let partition = registry.topic(log.topic())?.partition(log.partition()).ok()?;
        if !partition.is_leader() || !partition.with_config(|config| config.remote.uploads()) {
            return None;
        }
        let lag_bytes = log.untiered_bytes(log.tiering()?.tiered_end).unwrap_or_else(|_| log.size_bytes());
        Some((partition.topic_id(), partition.index(), lag_bytes))
    });
    pending.collect()
}

/// Records when the oldest record that is not tiered was appended. Blocks only if that is another record than before.
fn date_untiered(partition: &Partition) {
    let (log, Some(state)) = (partition.log(), partition.tier().get()) else { return };
    let next = log.tiering().map(|tiering| tiering.tiered_end.max(log.log_start_offset()));
    let next = next.filter(|next| partition.is_leader() && *next < log.log_end_offset());
    let known = state.lock().untiered_since.map(|(offset, _)| offset);
    if known != next && log.dir_handle().is_available() {
        // After an error, the earlier time stays until the next round.
        let Ok(since_ms) = next.map_or(Ok(None), |next| log.segment_written_ms(next)) else { return };
        state.lock().untiered_since = next.zip(since_ms);
    }
}

/// Sends the commits that have queued up during one request in the next.
fn commit_all(broker: &Arc<Broker>, proposed: Proposed) -> BoxFuture<'static, ()> {
    let proposed = Arc::new(tokio::sync::Mutex::new(proposed));
    broker.supervise("head-commits", OnFailure::Restart, move |broker| {
        let proposed = proposed.clone();
        async move { commit_queued(broker, &mut *proposed.lock().await).await }
    })
}

type Proposed = mpsc::Receiver<(Advance, oneshot::Sender<Result<(), NotCommitted>>)>;

async fn commit_queued(broker: Arc<Broker>, proposed: &mut Proposed) {
    let mut queued = Vec::new();
    while proposed.recv_many(&mut queued, MAX_PARTITIONS).await > 0 {
        let (advances, waiters): (Vec<_>, Vec<_>) = queued.drain(..).unzip();
        for (waiter, result) in waiters.into_iter().zip(heads::propose(&broker, &advances).await) {
            // Only a task that was aborted has stopped waiting.
            let _ = waiter.send(result);
        }
    }
}
