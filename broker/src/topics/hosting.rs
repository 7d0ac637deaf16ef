//! Replica hosting: keeps the open partitions of this broker in line with the metadata.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread::JoinHandle;

use arc_swap::ArcSwap;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::{Config, TopicConfig};
use jackdaw_broker_core::metadata::image::TopicImage;
use jackdaw_storage::{Log, StorageError};
use parking_lot::Mutex;

use super::found_logs::{FoundLogs, is_held_without};
use super::log_dirs::FailedDir;
use super::moves::Moves;
use super::placement::{Candidate, choose};
use super::publish::{self, Published};
use super::quorum::MetadataQuorum;
use super::registry::{FindError, Registry, Topic};
use crate::partition::{Flusher, Partition, View};

/// The replicas of this broker, and the published metadata.
pub(super) struct Hosting {
    pub(super) node_id: i32,
    pub(super) clock: Arc<Clock>,
    pub(super) config: Arc<ArcSwap<Config>>,
    /// One for each log directory.
    pub(super) dirs: Vec<Arc<Flusher>>,
    /// The log directories that could not be opened.
    pub(super) failed_dirs: Vec<FailedDir>,
    pub(super) moves: Moves,
    pub(super) quorum: Arc<MetadataQuorum>,
    /// Held while the registry changes.
    pub(super) changing: Mutex<()>,
    /// Whether logs are hosted yet: only after the node has caught up with the cluster's metadata.
    pub(super) hosts: AtomicBool,
    pub(super) published: Published,
    publisher: Mutex<Option<JoinHandle<()>>>,
    pub(super) registry: ArcSwap<Registry>,
    pub(super) view: Arc<View>,
    /// Partitions may be in log directories that are missing.
    pub(super) has_offline: AtomicBool,
}

impl Hosting {
    /// Starts to publish what the quorum commits.
    pub(super) fn start(
        quorum: Arc<MetadataQuorum>,
        dirs: Vec<Arc<Flusher>>,
        failed_dirs: Vec<FailedDir>,
        config: Arc<ArcSwap<Config>>,
        clock: Arc<Clock>,
    ) -> std::io::Result<Arc<Hosting>> {
        let (node_id, view) = (config.load().node_id, View::new(&config.load(), clock.clone()));
        let hosting = Arc::new(Hosting {
            node_id,
            view,
            clock,
            config,
            dirs,
            failed_dirs,
            moves: Moves::default(),
            quorum,
            changing: Mutex::default(),
            hosts: AtomicBool::new(false),
            published: Published::default(),
            publisher: Mutex::default(),
            registry: ArcSwap::default(),
            has_offline: AtomicBool::new(false),
        });
        let (weak, news) = (Arc::downgrade(&hosting), hosting.quorum.news().clone());
        let publisher = std::thread::Builder::new().name("publisher".to_owned());
        *hosting.publisher.lock() = Some(publisher.spawn(move || publish::run(&weak, &news))?);
        Ok(hosting)
    }

    /// Waits for the publisher to end. The quorum must be stopped first.
    pub(super) fn join(&self) {
        let publisher = self.publisher.lock().take();
        if let Some(publisher) = publisher {
            // The panic hook has reported a panic.
            let _ = publisher.join();
        }
    }

    pub(super) fn find(&self, topic: &str, index: i32) -> Result<Arc<Partition>, FindError> {
        self.registry.load().topic(topic).ok_or(FindError::UnknownTopic)?.partition(index).cloned()
    }
}

/// Opens the partitions of one topic.
pub(super) struct Opener<'a> {
    pub(super) node_id: i32,
    pub(super) dirs: &'a [Arc<Flusher>],
    /// None of the log directories has failed since before the start.
    pub(super) are_whole: bool,
    /// The former life of this broker is not fenced: a leader may still have it join, for records that are not here.
    pub(super) may_join_as_before: bool,
    pub(super) topic: &'a TopicImage,
    pub(super) config: &'a Arc<TopicConfig>,
    pub(super) found: &'a mut FoundLogs,
    /// What is known of each directory.
    pub(super) load: &'a mut [Candidate],
    pub(super) moves: &'a Moves,
    /// Takes what was hosted and is another broker's now.
    pub(super) left: &'a mut Vec<Arc<Partition>>,
    /// What the partitions see of the cluster.
    pub(super) view: &'a Arc<View>,
}

impl Opener<'_> {
    /// The partition as it should be, given what it was `before`.
    pub(super) fn settle(
        &mut self,
        index: usize,
        before: Option<&Topic>,
    ) -> Result<Option<Arc<Partition>>, StorageError> {
        let is_ours = self.topic.partitions[index].replicas.contains(&self.node_id);
        match before.and_then(|before| Some((before.image.partitions.get(index)?, before.hosted.get(index)?))) {
            Some((_, Some(open))) if is_ours => Ok(Some(self.keep(index, open))),
            Some((_, Some(open))) => {
                self.left.push(self.keep(index, open));
                Ok(None)
            }
            // One that is offline stays so: an empty log elsewhere would hide that it is.
            Some((was, None))
                if was.replicas.contains(&self.node_id)
                    && !before.is_some_and(|before| before.unmade.contains(&index))
                    && !self.is_held_by_others(index) =>
            {
                Ok(None)
            }
            _ => self.host(index),
        }
    }

    /// Whether others have everything, and do not count on this broker: where a disk was replaced, they fill the new one.
    fn is_held_by_others(&self, index: usize) -> bool {
        self.are_whole && !self.may_join_as_before && is_held_without(self.node_id, &self.topic.partitions[index])
    }

    /// Keeps an open partition, with the settings and the role of now.
    fn keep(&self, index: usize, open: &Arc<Partition>) -> Arc<Partition> {
        open.set_config(self.config.clone());
        open.update_role(self.view, &self.topic.partitions[index]);
        open.clone()
    }

    /// Takes a partition's log among those found, or makes one. None if it is another broker's, or in a directory that is
    /// not here.
    fn host(&mut self, index: usize) -> Result<Option<Arc<Partition>>, StorageError> {
        let partition = &self.topic.partitions[index];
        if !partition.replicas.contains(&self.node_id) {
            return Ok(None);
        }
        let is_held_by_others = self.is_held_by_others(index);
        let index = index as i32;
        let (dir, log, is_new) = match self.found.take(self.topic, index) {
            Some((dir, log)) => {
                log.update_config(self.config.shared_log());
                let is_new = log.learn_topic_id(self.topic.id);
                (dir, log, is_new)
            }
            None if !self.found.absent.is_empty() && !is_held_by_others => {
                let topic = &self.topic.name;
                tracing::error!(%topic, partition = index, "the partition is offline: it is not in any available log directory");
                self.found.offline += 1;
                return Ok(None);
            }
            None => {
                let (dir, log) = self.create(index)?;
                (dir, log, true)
            }
        };
        self.load[dir].partitions += 1;
        let flusher = self.dirs[dir].clone();
        let open = Partition::new(self.topic.name.clone(), self.topic.id, index, log, self.config.clone(), flusher);
        open.update_role(self.view, partition);
        if is_new {
            open.sync_soon();
        }
        Ok(Some(open))
    }

    fn create(&self, index: i32) -> Result<(usize, Arc<Log>), StorageError> {
        let wish = self.moves.take_wish(&self.topic.name, index);
        // If none is online, the first one says why.
        let dir = choose(self.load, wish).unwrap_or(0);
        let log = self.dirs[dir].dir().create(&self.topic.name, self.topic.id, index, self.config.shared_log())?;
        Ok((dir, log))
    }
}

impl Hosting {
    /// Tries again to make the logs that could not be made: a disk may have been full, or descriptors short.
    pub(super) fn make_missing_logs(&self) {
        if self.registry.load().unmade().len() > 0 {
            self.publish(&mut FoundLogs::default(), false);
        }
    }
}

#[cfg(test)]
mod tests;
