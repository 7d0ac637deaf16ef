//! What was agreed on takes effect on this node: settings, logs and roles of partitions, then the image that handlers
//! read. One thread does it, in the order of the changes.

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_broker_core::metadata::machine::{News, Touched};
use jackdaw_storage::StorageError;
use parking_lot::{Condvar, Mutex};
use uuid::Uuid;

use super::dynamic::layers;
use super::found_logs::FoundLogs;
use super::hosting::{Hosting, Opener};
use super::placement::Candidate;
use super::registry::{Registry, Topic};
use crate::partition::{Flusher, Partition};

/// Told after each publication, on the publisher's thread: it should not take long.
pub type Listener = dyn Fn(&Arc<Registry>) + Send + Sync;

/// What has been published.
#[derive(Default)]
pub(super) struct Published {
    state: Mutex<State>,
    changed: Condvar,
    listeners: Mutex<Vec<Arc<Listener>>>,
}

#[derive(Default)]
struct State {
    version: u64,
    closed: bool,
    /// Topics of which a partition could not be opened when it was added, with the reason.
    failed: HashMap<Uuid, String>,
}

/// Topics that got partitions, and why one of these could not be opened, if one could not.
type Grown = HashMap<Uuid, Option<StorageError>>;

impl Published {
    fn tell(&self, image: &Image, grown: Grown) {
        let mut state = self.state.lock();
        state.failed.retain(|id, _| image.topic_by_id(*id).is_some() && !grown.contains_key(id));
        state.failed.extend(grown.into_iter().filter_map(|(id, error)| Some((id, error?.to_string()))));
        state.version = image.version;
        drop(state);
        self.changed.notify_all();
    }

    /// Waits until that version is published, or nothing is any more.
    pub(super) fn wait_for(&self, version: u64) {
        let mut state = self.state.lock();
        while state.version < version && !state.closed {
            self.changed.wait(&mut state);
        }
    }

    pub(super) fn close(&self) {
        self.state.lock().closed = true;
        self.changed.notify_all();
    }

    fn version(&self) -> u64 {
        self.state.lock().version
    }

    /// Which of these topics have a partition that could not be opened when it was added last, and why.
    pub(super) fn failed(&self, topics: &[Uuid]) -> HashMap<Uuid, String> {
        let state = self.state.lock();
        topics.iter().filter_map(|id| Some((*id, state.failed.get(id)?.clone()))).collect()
    }
}

/// Publishes until `hosting` is dropped, or nothing can change any more.
pub(super) fn run(hosting: &Weak<Hosting>, news: &News) {
    loop {
        let Some(version) = hosting.upgrade().map(|hosting| hosting.published.version()) else { return };
        if !news.wait_beyond(version) {
            return;
        }
        let Some(hosting) = hosting.upgrade() else { return };
        hosting.publish(&mut FoundLogs::default(), false);
    }
}

impl Hosting {
    /// Has `listener` told of every publication from now on, and of what is published already.
    pub(super) fn on_publish(&self, listener: Arc<Listener>) {
        self.published.listeners.lock().push(listener.clone());
        listener(&self.registry.load_full());
    }

    /// Blocks until the metadata that this node has applied so far is published, and returns its version.
    pub(super) fn wait_published(&self) -> u64 {
        let version = self.quorum.version();
        self.published.wait_for(version);
        version
    }

    /// Publishes all that was applied. `found` are logs that lie on the disk already; `everything` looks at every topic, and sets
    /// those aside that are of none.
    pub(super) fn publish(&self, found: &mut FoundLogs, everything: bool) {
        let _hosting = self.changing.lock();
        let (image, touched) =
            self.quorum.look(|machine| (Arc::new(machine.catalog().image().clone()), self.quorum.news().take()));
        let before = self.registry.load_full();
        let mut touched = self.follow_configs(&before.image, &image, touched);
        self.view.learn(&image);
        if everything {
            // By this very image: the logs of a topic that was deleted just now would be in the way of the next one of its name.
            found.set_strays_aside(&image, self.node_id, &self.dirs);
            found.absent = self.absent_dirs(&image);
            // Under the lock: who publishes beside this one does not know what was found, and would make empty logs.
            self.hosts.store(true, Ordering::Release);
        }
        if !self.hosts.load(Ordering::Acquire) {
            // It is not known yet which of the logs on the disk are still wanted.
            touched.clear();
        } else if everything {
            touched = image.topics().map(|topic| topic.id).collect();
        } else {
            touched.extend(before.unmade());
            if self.may_miss_logs() && self.may_join_as_before(&before.image) && !self.may_join_as_before(&image) {
                touched.extend(image.topics().map(|topic| topic.id));
            }
        }
        let grown = self.reconcile(&image, &touched, found);
        let registry = self.registry.load_full();
        let listeners = self.published.listeners.lock().clone();
        listeners.iter().for_each(|listener| listener(&registry));
        // Last: who waited for a change finds that everybody here knows of it.
        self.published.tell(&image, grown);
    }

    /// Whether the controller would still take this broker for in sync by what it fetched in its former life.
    fn may_join_as_before(&self, image: &Image) -> bool {
        self.view.is_of_former_life(image) && image.is_active(self.node_id)
    }

    /// Puts settings made at run time into effect; the topics to look at, which are all where their defaults changed.
    fn follow_configs(&self, before: &Image, image: &Image, touched: Touched) -> Vec<Uuid> {
        let own = |image: &Image| image.broker_configs.get(&self.node_id).cloned();
        if before.cluster_configs != image.cluster_configs || own(before) != own(image) {
            let (all, own) = layers(image, self.node_id);
            let (config, dropped) = self.config.load().with_stored_dynamic(all, own);
            for error in dropped {
                tracing::warn!(%error, "ignoring a dynamic setting that is invalid on this node");
            }
            self.config.store(Arc::new(config));
            return image.topics().chain(before.topics()).map(|topic| topic.id).collect();
        }
        match touched.everything {
            true => different(before, image),
            false => touched.topics.into_iter().collect(),
        }
    }

    /// Makes what is open here match the metadata of the `touched` topics, and publishes both.
    fn reconcile(&self, image: &Arc<Image>, touched: &[Uuid], found: &mut FoundLogs) -> Grown {
        let mut registry = Registry::clone(&self.registry.load());
        let (mut left, mut replaced) = (Vec::new(), Vec::new());
        for &id in touched.iter().filter(|id| image.topic_by_id(**id).is_none()) {
            let Some(gone) = registry.remove(id) else { continue };
            // Of a topic that was deleted and made again in one go, the old logs are where the new ones belong.
            let logs = if image.topic(gone.name()).is_some() { &mut replaced } else { &mut left };
            logs.extend(gone.partitions().cloned());
        }
        self.detach_logs(&replaced);
        let mut grown = Grown::new();
        let mut load = self.candidates(&registry);
        let config = self.config.load();
        let defaults = Arc::new(config.topic_defaults.clone());
        for &id in touched {
            let Some(topic) = image.topic_by_id(id) else { continue };
            let config = match topic.configs.is_empty() {
                true => defaults.clone(),
                false => Arc::new(TopicConfig::resolve(&topic.configs, &config)),
            };
            let before = registry.topic_by_id(id).cloned();
            let (node_id, dirs, moves) = (self.node_id, &self.dirs[..], &self.moves);
            let view = &self.view;
            let (left, load) = (&mut left, &mut load);
            let (are_whole, may_join_as_before) = (self.failed_dirs.is_empty(), self.may_join_as_before(image));
            let mut opener = Opener {
                node_id,
                dirs,
                are_whole,
                may_join_as_before,
                moves,
                topic,
                config: &config,
                found,
                load,
                left,
                view,
            };
            let known = before.as_ref().map_or(0, |before| before.image.partitions.len());
            if known < topic.partitions.len() {
                grown.insert(id, None);
            }
            let mut unmade = Vec::new();
            let hosted = (0..topic.partitions.len()).map(|index| {
                opener.settle(index, before.as_deref()).unwrap_or_else(|error| {
                    if !before.as_ref().is_some_and(|before| before.unmade.contains(&index)) {
                        tracing::error!(topic = %topic.name, partition = index, %error, "cannot open a partition; retrying");
                    }
                    unmade.push(index);
                    if index >= known {
                        grown.insert(id, Some(error));
                    }
                    None
                })
            });
            let hosted = hosted.collect();
            registry.put(Topic { image: topic.clone(), config, node_id, hosted, unmade });
        }
        registry.set_image(image.clone());
        self.registry.store(Arc::new(registry));
        self.detach_logs(&left);
        grown
    }

    /// Whether `cordoned.log.dirs` names the `dir`-th log directory.
    pub(super) fn is_cordoned(&self, dir: usize) -> bool {
        let config = self.config.load();
        let path = self.dirs[dir].dir().path();
        config.cordoned_log_dirs.iter().any(|entry| entry == "*" || std::path::Path::new(entry) == path)
    }

    /// Whether it names all of them: this broker takes no new partition.
    pub(super) fn is_all_cordoned(&self) -> bool {
        !self.dirs.is_empty() && (0..self.dirs.len()).all(|dir| self.is_cordoned(dir))
    }

    fn candidates(&self, registry: &Registry) -> Vec<Candidate> {
        let candidate = |(dir, flusher): (usize, &Arc<Flusher>)| Candidate {
            partitions: 0,
            is_online: flusher.dir().is_online(),
            is_full: flusher.dir().is_full(),
            is_cordoned: self.is_cordoned(dir),
        };
        let mut candidates: Vec<Candidate> = self.dirs.iter().enumerate().map(candidate).collect();
        for partition in registry.topics().flat_map(|topic| topic.hosted.iter().flatten()) {
            candidates[self.dir_of(partition)].partitions += 1;
        }
        candidates
    }

    fn dir_of(&self, partition: &Partition) -> usize {
        let flusher = partition.flusher();
        self.dirs.iter().position(|dir| Arc::ptr_eq(dir, &flusher)).expect("partitions live in these directories")
    }

    /// Takes the logs of partitions that are not this broker's any more out of service; their files go with
    /// housekeeping's `purge`.
    fn detach_logs(&self, partitions: &[Arc<Partition>]) {
        self.remove_left_of(partitions);
        let mut by_dir = vec![Vec::new(); self.dirs.len()];
        for partition in partitions {
            by_dir[self.dir_of(partition)].push(partition.log().clone());
        }
        for (flusher, logs) in self.dirs.iter().zip(&by_dir).filter(|(_, logs)| !logs.is_empty()) {
            if let Err(error) = flusher.dir().detach(logs) {
                let dir = flusher.dir().path().display();
                tracing::error!(%dir, %error, "cannot delete obsolete logs");
            }
        }
        partitions.iter().for_each(|partition| partition.gone(&self.view));
    }
}

/// The topics that differ. Images share what is the same, so most cost a comparison of pointers.
fn different(before: &Image, after: &Image) -> Vec<Uuid> {
    let gone = before.topics().filter(|topic| after.topic_by_id(topic.id).is_none()).map(|topic| topic.id);
    let is_same = |known: &Arc<TopicImage>, topic: &Arc<TopicImage>| Arc::ptr_eq(known, topic) || known == topic;
    let is_other = |topic: &&Arc<TopicImage>| !before.topic_by_id(topic.id).is_some_and(|known| is_same(known, topic));
    gone.chain(after.topics().filter(is_other).map(|topic| topic.id)).collect()
}
