//! Follows the metadata, and gives each mirror partition that this broker leads to the task that its state calls for.

use std::collections::{HashMap, HashSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jackdaw_broker_core::metadata::mirrors::{Mirror, MirrorState, MirrorTopic};
use parking_lot::Mutex;
use tokio::sync::{Notify, Semaphore, mpsc};
use tokio::task::JoinSet;
use uuid::Uuid;

use super::copier::{self, Copier, Update};
use super::led::{Key, Led, LostOffsets, Task};
use super::replica::begin_leadership;
use super::reports::Reports;
use super::source::Source;
use super::stop;
use crate::broker::Broker;
use crate::spawn::OnFailure;
use crate::topics::{Registry, Topic};

/// The task that copies the partitions of one mirror. It ends when this is dropped.
struct CopierTask {
    mirror: Mirror,
    updates: mpsc::UnboundedSender<Update>,
}

/// How often the topics in [`Leaders::deferred`] are visited.
const DEFERRED_POLL: Duration = Duration::from_millis(200);

struct Leaders {
    broker: Arc<Broker>,
    reports: Arc<Reports>,
    /// Shared by all fetchers, for responses above the smallest size.
    budget: Arc<Semaphore>,
    copiers: HashMap<String, CopierTask>,
    /// Each mirror topic as it was last visited, with the name of its mirror. A change of its state replaces the topic.
    visited: HashMap<Uuid, (Arc<Topic>, String)>,
    /// The topics with a partition that this broker leads only once its log has the tiered records. Nothing is published then.
    deferred: HashSet<Uuid>,
    tasks: JoinSet<()>,
    /// The partitions in `stops`, with their leader epochs.
    stopping: HashSet<(Key, i32)>,
    stops: JoinSet<(Key, i32)>,
    /// A copier that has restarted sends the name of its mirror, because it needs its partitions again.
    restarted: mpsc::UnboundedSender<String>,
}

/// Runs until its task is dropped. Without a mirror it never wakes.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (changed, had_mirrors) = (Arc::new(Notify::new()), AtomicBool::new(false));
    let notify = changed.clone();
    let _subscription = broker.topics.subscribe(Arc::new(move |registry| {
        let has_mirrors = !registry.image.mirrors.is_empty();
        if had_mirrors.swap(has_mirrors, Ordering::Relaxed) || has_mirrors {
            notify.notify_one();
        }
    }));
    changed.notified().await;
    let (restarted, mut restarts) = mpsc::unbounded_channel();
    let mut leaders = Leaders::start(broker.clone(), restarted);
    loop {
        leaders.update(&broker.topics.registry());
        tokio::select! {
            () = changed.notified() => {}
            Some(name) = restarts.recv() => leaders.forget_visits(&name),
            () = tokio::time::sleep(DEFERRED_POLL), if !leaders.deferred.is_empty() => {}
        }
    }
}

impl Leaders {
    fn start(broker: Arc<Broker>, restarted: mpsc::UnboundedSender<String>) -> Leaders {
        let (reports, mut tasks) = (Arc::new(Reports::default()), JoinSet::new());
        let sent = reports.clone();
        tasks.spawn(broker.supervise("mirror-reports", OnFailure::Restart, move |broker| sent.clone().run(broker)));
        Leaders {
            broker,
            reports,
            budget: copier::response_budget(),
            copiers: HashMap::new(),
            visited: HashMap::new(),
            deferred: HashSet::new(),
            tasks,
            stopping: HashSet::new(),
            stops: JoinSet::new(),
            restarted,
        }
    }

    /// Lets the next update send a mirror's whole state to its copier.
    fn forget_visits(&mut self, name: &str) {
        self.visited.retain(|_, (_, mirror)| mirror != name);
        if let Some(copier) = self.copiers.get(name) {
            copier.send(Update::Throttle(copier.mirror.throttle));
        }
    }

    fn start_copier(&mut self, name: &str, mirror: &Mirror) {
        let (updates, receiver) = mpsc::unbounded_channel();
        self.copiers.insert(name.to_owned(), CopierTask { mirror: mirror.clone(), updates });
        let (name, mirror, receiver) = (name.to_owned(), mirror.clone(), Arc::new(tokio::sync::Mutex::new(receiver)));
        let (reports, budget, restarted) = (self.reports.clone(), self.budget.clone(), self.restarted.clone());
        let mut is_restart = false;
        self.tasks.spawn(self.broker.supervise("mirror-copier", OnFailure::Restart, move |broker| {
            if std::mem::replace(&mut is_restart, true) {
                // It fails only at shutdown.
                let _ = restarted.send(name.clone());
            }
            let (copier, receiver) =
                (Copier::new(broker, &name, &mirror, reports.clone(), budget.clone()), receiver.clone());
            async move { copier.run(&mut *receiver.lock().await).await }
        }));
    }

    fn update(&mut self, registry: &Registry) {
        while self.tasks.try_join_next().is_some() {}
        while let Some(Ok(stopped)) = self.stops.try_join_next() {
            self.stopping.remove(&stopped);
        }
        let mirrors = &registry.image.mirrors;
        self.copiers.retain(|name, copier| {
            let is_kept = mirrors.get(name).is_some_and(|mirror| copier.follow(mirror));
            if !is_kept {
                self.visited.retain(|_, (_, mirror)| mirror != name);
            }
            is_kept
        });
        self.visited.retain(|id, (_, name)| {
            let is_kept = mirrors.read_only(*id).is_some_and(|topic| topic.mirror == *name);
            if !is_kept && let Some(copier) = self.copiers.get(name) {
                copier.send(Update::Topic(*id, Vec::new()));
            }
            is_kept
        });
        let deferred = std::mem::take(&mut self.deferred);
        for (id, state) in mirrors.topics.iter().filter(|(_, topic)| topic.state != MirrorState::Stopped) {
            let (Some(topic), Some(mirror)) = (registry.topic_by_id(*id), mirrors.get(&state.mirror)) else { continue };
            if deferred.contains(id) || !self.visited.get(id).is_some_and(|(known, _)| Arc::ptr_eq(known, topic)) {
                self.visited.insert(*id, (topic.clone(), state.mirror.clone()));
                self.visit(topic, state, mirror);
            }
        }
    }

    fn visit(&mut self, topic: &Topic, state: &MirrorTopic, mirror: &Mirror) {
        let task = match state.state {
            MirrorState::Failed => Task::Compare,
            MirrorState::Rewinding => Task::Rewind,
            _ => Task::Copy,
        };
        // The leader epoch is that of the same metadata as the state. The partition may already be in a later one.
        let led = topic.partitions().filter(|partition| partition.is_leader()).filter_map(|partition| {
            let image = topic.image.partitions.get(usize::try_from(partition.index()).ok()?)?;
            (image.leader == self.broker.node_id()).then(|| Led {
                partition: partition.clone(),
                tiering: self.broker.tiering.clone(),
                epoch: image.leader_epoch,
                source_id: state.source_id,
                task,
                since_ms: state.since_ms,
                stored: state.partition(partition.index()),
                diverged_at: Mutex::new(None),
                matched_ms: OnceLock::new(),
                watch: Mutex::default(),
                removed_transactions: Mutex::new(None),
                lost: Mutex::new(LostOffsets::new(state.partition(partition.index()))),
            })
        });
        let led: Vec<Led> = led.collect();
        let elected = topic.image.partitions.iter().filter(|it| it.leader == self.broker.node_id());
        if topic.config.remote.enabled && led.len() < elected.count() {
            self.deferred.insert(topic.id());
        }
        for led in &led {
            begin_leadership(&led.partition, &topic.image, state, led.epoch);
        }
        let copied = match state.state {
            MirrorState::Mirroring | MirrorState::Rewinding => led,
            MirrorState::Failed if state.needs_comparison() => {
                led.into_iter().filter(|led| !led.stored.is_done).collect()
            }
            MirrorState::Stopping => {
                led.into_iter().filter(|led| !led.stored.is_done).for_each(|led| self.stop(led));
                Vec::new()
            }
            MirrorState::Paused | MirrorState::Failed | MirrorState::Stopped => Vec::new(),
        };
        if !copied.is_empty() && !self.copiers.contains_key(&state.mirror) {
            self.start_copier(&state.mirror, mirror);
        }
        if let Some(copier) = self.copiers.get(&state.mirror) {
            copier.send(Update::Topic(topic.id(), copied));
        }
    }

    fn stop(&mut self, led: Led) {
        let id = (led.key(), led.epoch);
        if self.stopping.insert(id) {
            let (reports, led) = (self.reports.clone(), Arc::new(led));
            let stopped = self.broker.supervise("mirror-stop", OnFailure::Restart, move |broker| {
                let (reports, led) = (reports.clone(), led.clone());
                async move { stop::run(&broker, &reports, led).await }
            });
            self.stops.spawn(async move {
                stopped.await;
                id
            });
        }
    }
}

impl CopierTask {
    fn send(&self, update: Update) {
        // It fails only at shutdown.
        let _ = self.updates.send(update);
    }

    /// Applies the mirror's current settings. Returns false if they need new connections, and so a new task.
    fn follow(&mut self, mirror: &Mirror) -> bool {
        if mirror.throttle != self.mirror.throttle {
            self.mirror.throttle = mirror.throttle;
            self.send(Update::Throttle(mirror.throttle));
        }
        !self.updates.is_closed() && Source::is_same(&self.mirror, mirror)
    }
}

#[cfg(test)]
mod tests;
