//! Takes stray partitions back instead of creating empty logs beside them.
//!
//! A stray may be the only copy, as after a build that could not read the metadata has run. It may also be stale, as when its
//! replica was reassigned away and back. So a stray that is taken back is suspect, and one that a new log replaces is marked as
//! superseded and never taken back.

use std::path::PathBuf;
use std::sync::Arc;

use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_storage::discard::{Entry, Reason};
use jackdaw_storage::{Log, StorageError};

use super::found_logs::{FoundLogs, is_held_without};
use crate::topics::hosting::Hosting;
use crate::topics::registry::Topic;

impl Hosting {
    /// At startup, takes back the strays of the replicas whose logs are missing. If that fails, they stay offline.
    pub(super) fn take_strays_back(&self, image: &Image, found: &mut FoundLogs) {
        let mut by_dir = vec![Vec::new(); self.dirs.len()];
        for topic in image.topics() {
            for (index, partition) in (0..).zip(&topic.partitions) {
                let has_stray = || self.dirs.iter().any(|handle| handle.dir().has_strays_of(topic.id, index));
                if !partition.replicas.contains(&self.node_id) || !has_stray() {
                    continue;
                }
                match self.stray_to_take(topic, index, found) {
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
                    for (log, topic) in logs.iter().filter_map(|log| Some((log, image.topic(log.topic())?))) {
                        self.reset_compaction_of_copy(topic, log);
                    }
                    found.add(dir, logs);
                }
                Err(error) => tracing::error!(
                    partitions = strays.len(), %error,
                    "partitions are offline: cannot take their stray directories back; fix the cause and restart the broker"
                ),
            }
        }
    }

    /// The stray that becomes the partition's log. An earlier release may have created a log beside it: one that was never
    /// written is removed, and any other supersedes it.
    fn stray_to_take(
        &self,
        topic: &TopicImage,
        index: i32,
        found: &mut FoundLogs,
    ) -> Result<Option<(usize, PathBuf)>, StorageError> {
        let Some((dir, log)) = found.get(topic, index) else {
            return self.latest_stray(topic, index, 0..self.dirs.len());
        };
        if log.quarantine().is_some() {
            return Ok(None);
        }
        if log.log_end_offset() > 0 {
            return self.supersede_strays(topic, index).map(|()| None);
        }
        let stray = self.latest_stray(topic, index, 0..self.dirs.len())?;
        if stray.is_some() {
            found.take(topic, index);
            self.dirs[dir].dir().discard(&[log], Reason::Duplicate)?;
        } else {
            tracing::error!(
                topic = %topic.name, partition = index,
                "the log is empty, and its stray directory has a later leader epoch than the metadata, so it is not taken back"
            );
        }
        Ok(stray)
    }

    /// The log of a new replica in the `dir`-th directory. Unless another replica has every record, a stray may be the best or
    /// the only copy: it is taken back, or the partition stays offline.
    pub(in crate::topics) fn new_log(&self, dir: usize, topic: &Topic, index: i32) -> Result<Arc<Log>, StorageError> {
        let (here, config) = (self.dirs[dir].dir(), topic.config.shared_log());
        let partition = &topic.image.partitions[index as usize];
        if is_held_without(self.node_id, partition) {
            self.supersede_strays(&topic.image, index)?;
        } else if partition.isr.iter().chain(partition.elr()).any(|replica| *replica != self.node_id) {
            // An ISR with this new replica is that of a new partition, so its other members have no records either.
            self.check_no_stray(&topic.image, index)?;
        } else if let Some((_, path)) = self.latest_stray(&topic.image, index, dir..dir + 1)? {
            let stray = (path, topic.name().clone(), index);
            if let Some(log) = here.take_back(std::slice::from_ref(&stray), &config)?.pop() {
                log_taken_back(&stray);
                self.reset_compaction_of_copy(&topic.image, &log);
                // No other replica is known to be better.
                if self.registry.load().withholding().len() == 0 {
                    self.clear_suspects(dir);
                }
                return Ok(log);
            }
        } else {
            self.check_no_stray(&topic.image, index)?;
            self.log_reassigned_copies(&topic.image, index);
        }
        here.create(topic.name(), topic.id(), index, config)
    }

    fn supersede_strays(&self, topic: &TopicImage, index: i32) -> Result<(), StorageError> {
        let mut online = self.dirs.iter().map(|handle| handle.dir()).filter(|dir| dir.is_online());
        online.try_for_each(|dir| dir.supersede_strays(topic.id, index))
    }

    /// Fails if the partition has a stray, which could not be taken back.
    fn check_no_stray(&self, topic: &TopicImage, index: i32) -> Result<(), StorageError> {
        for handle in &self.dirs {
            if let Some((reach, path)) = handle.dir().strays_of(topic.id, index)?.pop() {
                return Err(StorageError::StrayExists {
                    path: path.into(),
                    stray_epoch: reach.leader_epoch.unwrap_or(-1),
                    metadata_epoch: topic.partitions[index as usize].leader_epoch,
                });
            }
        }
        Ok(())
    }

    /// Metadata from before a reassignment names a broker that has discarded its replica since.
    fn log_reassigned_copies(&self, topic: &TopicImage, index: i32) {
        for dir in self.dirs.iter().map(|handle| handle.dir()) {
            for kept in dir.discarded() {
                let Entry { topic_id, partition, reason, .. } = kept.entry;
                if (topic_id, partition, reason) == (topic.id, index, Reason::Reassigned) && kept.entry.has_records() {
                    tracing::error!(
                        topic = %topic.name, partition, path = %dir.path().join(&*kept.name).display(),
                        "creating an empty log, although this broker still has the records of a replica that was reassigned; \
                         bring them back with `jackdaw log discarded` before they expire"
                    );
                }
            }
        }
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
