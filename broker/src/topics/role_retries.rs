//! Gives replicas their roles after a publication has found their logs busy (`partition/role_change.rs`).
//!
//! One thread polls them, and exists only while there are any. It never waits for a log, so a write that hangs keeps no other
//! replica from its role.

use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::Duration;

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_protocol::backoff::Backoff;
use parking_lot::{Condvar, Mutex};
use uuid::Uuid;

use super::hosting::Hosting;
use super::registry::Topic;
use super::update::Update;
use crate::partition::Partition;
use crate::spawn::OnFailure;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(50));

/// The replicas whose roles are behind the published metadata.
pub(super) struct RoleRetries {
    hosting: Weak<Hosting>,
    state: Mutex<State>,
    wake: Condvar,
}

#[derive(Default)]
struct State {
    /// By topic id and partition index.
    partitions: HashSet<(Uuid, i32)>,
    /// The attempts since a partition was last added.
    attempts: u32,
    thread: Option<JoinHandle<()>>,
    is_stopped: bool,
}

impl RoleRetries {
    pub(super) fn new(hosting: Weak<Hosting>) -> RoleRetries {
        RoleRetries { hosting, state: Mutex::default(), wake: Condvar::new() }
    }

    fn add(&self, partition: &Partition) {
        let Some(supervisor) = self.hosting.upgrade().map(|hosting| hosting.supervisor.clone()) else { return };
        let mut state = self.state.lock();
        state.partitions.insert((partition.topic_id(), partition.index()));
        state.attempts = 0;
        self.wake.notify_one();
        if state.thread.is_some() || state.is_stopped {
            return;
        }
        let hosting = self.hosting.clone();
        let run = move || while hosting.upgrade().is_some_and(|hosting| hosting.retry_roles()) {};
        let run = supervisor.supervise_thread("role-retries", OnFailure::StayStopped, run);
        match std::thread::Builder::new().name("role-retries".to_owned()).spawn(run) {
            Ok(thread) => state.thread = Some(thread),
            Err(error) => {
                tracing::error!(%error, "cannot start the thread that retries leader changes; some replicas have no role")
            }
        }
    }

    /// Waits for the next attempt. Returns false if the thread must end.
    fn wait(&self) -> bool {
        let mut state = self.state.lock();
        if state.partitions.is_empty() || state.is_stopped {
            state.thread = None;
            return false;
        }
        let pause = BACKOFF.pause(state.attempts, rand::random());
        state.attempts = state.attempts.saturating_add(1);
        self.wake.wait_for(&mut state, pause);
        true
    }

    /// Ends the thread, for shutdown.
    pub(super) fn stop(&self) {
        let thread = {
            let mut state = self.state.lock();
            state.is_stopped = true;
            state.thread.take()
        };
        self.wake.notify_one();
        if let Some(thread) = thread {
            // The panic hook has reported any panic.
            let _ = thread.join();
        }
    }
}

impl Hosting {
    /// Gives a replica its role now, or as soon as its log is idle. The caller has an [`Update`].
    pub(super) fn update_role(&self, partition: &Arc<Partition>, image: &PartitionImage) {
        if !partition.try_update_role(&self.view, image) {
            self.role_retries.add(partition);
        }
    }

    /// One attempt for each replica, by the published metadata. Returns false if none is left.
    fn retry_roles(&self) -> bool {
        if !self.role_retries.wait() {
            return false;
        }
        let mut update = Update::begin(self);
        let mut changed = HashSet::new();
        self.role_retries.state.lock().partitions.retain(|&(id, index)| {
            let Some(topic) = update.registry.topic_by_id(id) else { return false };
            let Ok(partition) = topic.partition(index) else { return false };
            let is_done = partition.retry_role(&self.view, &topic.image.partitions[index as usize]);
            if is_done {
                changed.insert(id);
            }
            !is_done
        });
        if !changed.is_empty() {
            // Coordinators and mirrors take over their partitions when the topic is published.
            for id in changed {
                if let Some(topic) = update.registry.topic_by_id(id).map(|topic| Topic::clone(topic)) {
                    update.put(topic);
                }
            }
            update.publish();
        }
        true
    }
}

#[cfg(test)]
mod tests;
