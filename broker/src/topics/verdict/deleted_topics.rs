//! Catches up with the soft deletions and undeletions that this broker has missed, or that a crash has interrupted.

use std::collections::HashSet;

use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::{copy_ids, deleted_topics};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{Log, LogOrigin};

use super::found_logs::FoundLogs;
use crate::topics::deleted_logs::{may_return, undeleted_log};
use crate::topics::hosting::Hosting;

impl Hosting {
    /// Sets aside the logs of the topics that are soft-deleted, or that have returned under other names, and erases those of purged ones.
    pub(super) fn discard_deleted_logs(&self, image: &Image, found: &mut FoundLogs) {
        let purged: HashSet<_> = deleted_topics::purged(image).collect();
        for (index, dir) in self.dirs.iter().map(|handle| handle.dir()).enumerate() {
            let is_deleted = |log: &Log| {
                let (id, partition) = (log.topic_id(), log.partition());
                // A suspect, outdated or second copy becomes a stray, and so does one with a leader epoch of metadata that was lost.
                may_return(image, self.node_id, (id, partition))
                    && !dir.is_suspect(log.topic(), partition)
                    && self.dirs.iter().all(|it| it.dir().soft_deleted(id, partition).is_none())
                    && copy_ids::of(image, self.node_id, (id, partition))
                        .is_none_or(|it| log.read_copy_id().is_ok_and(|own| it.admits(own)))
                    && match deleted_topics::get(image, id) {
                        Some(topic) => log.latest_epoch() <= Some(topic.partitions[partition as usize].leader_epoch),
                        None => image.topic_by_id(id).is_some_and(|topic| *topic.name != *log.topic()),
                    }
            };
            // A copy from an operator's backup becomes a stray.
            let is_purged =
                |log: &Log| purged.contains(&log.topic_id()) && dir.origin_of(log) != Some(LogOrigin::Copied);
            let (kept, erased) = (found.extract(index, is_deleted), found.extract(index, is_purged));
            for (logs, reason) in [(kept, Reason::SoftDeleted), (erased, Reason::Deleted)] {
                if !logs.is_empty()
                    && let Err(error) = dir.discard(&logs, reason)
                {
                    tracing::error!(dir = %dir.path().display(), %error, "cannot remove the logs of deleted topics");
                }
            }
        }
    }

    /// Brings back the logs of undeleted topics. If that fails, they stay offline unless other replicas have their records.
    pub(super) fn undelete_missing_logs(&self, image: &Image, found: &mut FoundLogs) {
        let mut by_dir = vec![Vec::new(); self.dirs.len()];
        for topic in image.topics().filter(|topic| deleted_topics::undeletion(image, topic.id).is_some()) {
            for id in (0..topic.partitions.len() as i32).map(|index| (topic.id, index)) {
                if may_return(image, self.node_id, id)
                    && found.get(topic, id.1).is_none()
                    && let Some((dir, _)) = undeleted_log(&self.dirs, image, self.node_id, id)
                {
                    by_dir[dir].push(id);
                }
            }
        }
        for (dir, ids) in by_dir.into_iter().enumerate().filter(|(_, ids)| !ids.is_empty()) {
            let mut logs = Vec::new();
            for (id, result) in self.undelete_logs(image, dir, ids.into_iter()) {
                match result {
                    Ok(log) => logs.push(log),
                    Err(error) => {
                        tracing::error!(topic_id = %id.0, partition = id.1, %error, "cannot undelete a log; fix the cause and restart the broker");
                        found.in_strays.insert(id);
                    }
                }
            }
            found.add(dir, logs);
        }
    }
}
