//! Assigns partitions to fetchers, and updates the assignment when the roles of partitions change.
//!
//! A round waits for the syncs of its partitions, so each log directory has its own fetchers.

use std::collections::{BTreeMap, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::log_election::locate;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use uuid::Uuid;

use super::assigned::{Assigned, DirId, Move, Traffic, dir_of};
use super::fetcher::Fetcher;
use super::lanes::Lanes;
use super::round::{FetcherToken, Followed, Key, LastLoggedFailure};
use crate::broker::Broker;
use crate::partition::throttle::Throttle;
use crate::partition::{Partition, RoleTask};
use crate::spawn::OnFailure;

/// Identifies a fetcher: the leader, this broker's log directory, the index below `num.replica.fetchers`, and the traffic class.
type FetcherId = (i32, DirId, usize, Traffic);

struct Fetchers {
    broker: Arc<Broker>,
    throttle: Arc<Throttle>,
    by_place: HashMap<FetcherId, Arc<Assigned>>,
    places: BTreeMap<Key, FetcherId>,
    lanes: Lanes,
    /// The value of `num.replica.fetchers` that the current assignment uses.
    count: usize,
    tasks: JoinSet<()>,
    /// The channel on which fetchers report partitions that belong to another fetcher.
    report_move: mpsc::UnboundedSender<(Key, Move)>,
    moved: mpsc::UnboundedReceiver<(Key, Move)>,
}

/// How often `num.replica.fetchers` is checked for a change, and the topics in lanes for having become quiet.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Maintains the assignment until its task is dropped, which also stops all fetchers.
pub(super) async fn run(broker: Arc<Broker>) {
    let mut fetchers = Fetchers::new(broker.clone());
    loop {
        // A change of `num.replica.fetchers` produces no `RoleTask` that would wake this loop, so the setting is also polled.
        let tasks = tokio::select! {
            tasks = broker.topics.view().role_tasks() => tasks,
            Some((key, cause)) = fetchers.moved.recv() => {
                fetchers.note_move(key, cause);
                Vec::new()
            }
            _ = broker.pause(LOOK_EVERY) => Vec::new(),
        };
        fetchers.spread(broker.config().num_replica_fetchers);
        fetchers
            .lanes
            .take_quiet(broker.clock.monotonic())
            .into_iter()
            .for_each(|topic| fetchers.relocate_topic(topic));
        for (partition, task) in tasks {
            fetchers.assign(partition, task);
        }
    }
}

impl Fetchers {
    fn new(broker: Arc<Broker>) -> Fetchers {
        let (report_move, moved) = mpsc::unbounded_channel();
        Fetchers {
            report_move,
            moved,
            count: broker.config().num_replica_fetchers,
            broker,
            throttle: Arc::default(),
            by_place: HashMap::new(),
            places: BTreeMap::new(),
            lanes: Lanes::default(),
            tasks: JoinSet::new(),
        }
    }

    /// Redistributes the partitions over `count` fetchers for each leader and log directory.
    fn spread(&mut self, count: usize) {
        if std::mem::replace(&mut self.count, count) == count {
            return;
        }
        let keys: Vec<Key> = self.places.keys().copied().collect();
        keys.into_iter().for_each(|key| self.relocate(key, Move::Reconfigured));
    }

    /// The initial traffic class of a partition. A replica outside the ISR may be far behind, and even its first response must
    /// not delay the others.
    fn first_traffic(&self, partition: &Partition) -> Traffic {
        // Read the ISR from the quorum's own metadata, because the broker publishes its metadata image only after the roles have changed.
        let catalog = self.broker.topics.quorum().catalog();
        let state = locate(catalog.image(), (partition.topic_id(), partition.index()));
        match Traffic::InSync.of(partition) {
            Traffic::InSync if state.is_some_and(|(_, it)| !it.isr.contains(&self.broker.node_id())) => {
                Traffic::CatchUp
            }
            traffic => self.by_volume(traffic, partition),
        }
    }

    /// Chooses between `InSync` and `Lane`. Any other class stays unchanged.
    fn by_volume(&self, traffic: Traffic, partition: &Partition) -> Traffic {
        match traffic {
            Traffic::InSync | Traffic::Lane(_) => {
                self.lanes.of(partition.topic_id()).map_or(Traffic::InSync, Traffic::Lane)
            }
            other => other,
        }
    }

    fn relocate_topic(&mut self, topic: Uuid) {
        let keys = Vec::from_iter(self.places.range((topic, 0)..=(topic, i32::MAX)).map(|(key, _)| *key));
        keys.into_iter().for_each(|key| self.relocate(key, Move::Reconfigured));
    }

    fn note_move(&mut self, key: Key, cause: Move) {
        let Move::Heavy(bytes) = cause else { return self.relocate(key, cause) };
        if self.lanes.note(key.0, bytes, self.broker.clock.monotonic()) {
            self.relocate_topic(key.0);
        }
    }

    /// Moves a partition to the fetcher that it belongs to, without a change of its leader epoch.
    fn relocate(&mut self, key: Key, cause: Move) {
        let Some(&old) = self.places.get(&key) else { return };
        let Some(assigned) = self.by_place.get(&old) else { return };
        let Some(partition) = assigned.partition(&key) else { return };
        let traffic = if let Move::To(traffic) = cause { traffic } else { old.3 };
        let place =
            (old.0, dir_of(&partition), self.index_of(&key), self.by_volume(traffic.of(&partition), &partition));
        if place != old
            && let Some(followed) = assigned.take(&key)
        {
            self.places.insert(key, place);
            let turn = followed.turn.next();
            self.fetcher(place).put(key, Followed { turn, ..followed });
        }
    }

    fn assign(&mut self, partition: Arc<Partition>, task: RoleTask) {
        let key = (partition.topic_id(), partition.index());
        let place = match task {
            RoleTask::Follow { leader, .. } => {
                Some((leader, dir_of(&partition), self.index_of(&key), self.first_traffic(&partition)))
            }
            RoleTask::Lead | RoleTask::Wait => None,
        };
        if let Some(old) = self.places.remove(&key)
            && Some(old) != place
            && let Some(assigned) = self.by_place.get(&old)
        {
            assigned.forget(&key);
        }
        if let (Some(place), RoleTask::Follow { epoch, .. }) = (place, task) {
            self.places.insert(key, place);
            self.fetcher(place).put(
                key,
                Followed {
                    partition,
                    epoch,
                    turn: FetcherToken::default(),
                    last_failure: LastLoggedFailure::default(),
                },
            );
        }
    }

    fn index_of(&self, key: &Key) -> usize {
        let mut hasher = DefaultHasher::new();
        key.hash(&mut hasher);
        (hasher.finish() % self.count.max(1) as u64) as usize
    }

    fn fetcher(&mut self, place: FetcherId) -> &Arc<Assigned> {
        self.by_place.entry(place).or_insert_with(|| {
            let assigned = Arc::new(Assigned::for_dir(place.1, place.3, self.report_move.clone()));
            let (own, throttle) = (assigned.clone(), self.throttle.clone());
            self.tasks.spawn(self.broker.supervise("replica-fetcher", OnFailure::Restart, move |broker| {
                own.assign_again();
                Fetcher::new(broker, place.0, own.clone(), throttle.clone()).run()
            }));
            assigned
        })
    }
}

#[cfg(test)]
mod tests;
