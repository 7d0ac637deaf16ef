//! Takes stray partitions back instead of creating empty logs beside them.
//!
//! A stray may be the only copy, as after a build that could not read the metadata has run. It may also be stale, as when its
//! replica was reassigned away and back. So a stray that is taken back is suspect, and one that a new log replaces is marked as
//! superseded and never taken back.

use std::path::PathBuf;
use std::sync::Arc;

use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_storage::{Log, StorageError};

use super::found_logs::FoundLogs;
use super::hosting::Hosting;
use super::registry::Topic;

impl Hosting {
    /// At startup, takes back the strays of the replicas whose logs are missing. If that fails, they stay offline.
    pub(super) fn take_strays_back(&self, image: &Image, found: &mut FoundLogs) {
        let mut by_dir = vec![Vec::new(); self.dirs.len()];
        for topic in image.topics() {
            for (index, partition) in (0..).zip(&topic.partitions) {
                let has_stray = || self.dirs.iter().any(|flusher| flusher.dir().has_strays_of(topic.id, index));
                if !partition.replicas.contains(&self.node_id) || !has_stray() || found.has(topic, index) {
                    continue;
                }
                match self.latest_stray(topic, index, 0..self.dirs.len()) {
                    Ok(Some((dir, path))) => by_dir[dir].push((path, topic.name.clone(), index)),
                    Ok(None) => continue,
                    Err(error) => {
                        tracing::error!(topic = %topic.name, partition = index, %error, "the partition is offline: cannot read its stray directory");
                    }
                }
                found.in_strays.insert((topic.id, index));
            }
        }
        let config = self.config.load().topic_defaults.shared_log();
        for (dir, strays) in by_dir.iter().enumerate().filter(|(_, strays)| !strays.is_empty()) {
            match self.dirs[dir].dir().take_back(strays, &config) {
                Ok(logs) => {
                    strays.iter().for_each(log_taken_back);
                    found.add(dir, logs);
                }
                Err(error) => tracing::error!(
                    partitions = strays.len(), %error,
                    "partitions are offline: cannot take their stray directories back; fix the cause and restart the broker"
                ),
            }
        }
    }

    /// The log of a new replica in the `dir`-th directory. It is a stray if no replica is known to have every record: then
    /// the controller compares the logs, and the stray may be the best.
    pub(super) fn new_log(&self, dir: usize, topic: &Topic, index: i32) -> Result<Arc<Log>, StorageError> {
        let (here, config) = (self.dirs[dir].dir(), topic.config.shared_log());
        let partition = &topic.image.partitions[index as usize];
        if partition.isr.is_empty()
            && partition.elr().is_empty()
            && let Some((_, path)) = self.latest_stray(&topic.image, index, dir..dir + 1)?
        {
            let stray = (path, topic.name().clone(), index);
            if let Some(log) = here.take_back(std::slice::from_ref(&stray), &config)?.pop() {
                log_taken_back(&stray);
                // The cluster does not count on it.
                if self.registry.load().withholding().len() == 0 {
                    self.clear_suspects(dir);
                }
                return Ok(log);
            }
        }
        for flusher in self.dirs.iter().filter(|flusher| flusher.dir().is_online()) {
            flusher.dir().supersede_strays(topic.id(), index)?;
        }
        here.create(topic.name(), topic.id(), index, config)
    }

    /// The stray of the partition that was written last, with the index of its directory.
    fn latest_stray(
        &self,
        topic: &TopicImage,
        index: i32,
        dirs: std::ops::Range<usize>,
    ) -> Result<Option<(usize, PathBuf)>, StorageError> {
        let PartitionImage { leader_epoch, .. } = topic.partitions[index as usize];
        let mut strays = Vec::new();
        for dir in dirs {
            let here = self.dirs[dir].dir().strays_of(topic.id, index)?;
            strays.extend(here.into_iter().map(|(reach, path)| (reach, dir, path)));
        }
        // An epoch that the partition has not reached belongs to metadata that was lost, so the log has another history.
        strays.retain(|(reach, ..)| reach.leader_epoch.is_none_or(|epoch| epoch <= leader_epoch));
        Ok(strays.into_iter().max().map(|(_, dir, path)| (dir, path)))
    }
}

fn log_taken_back((path, topic, partition): &(PathBuf, Arc<str>, i32)) {
    tracing::warn!(%topic, partition, path = %path.display(), "took a stray directory back, because its partition has no log here");
}
