//! Finds the log directories that were rolled back: the controller has recorded a later write than their files `last-write-time`
//! (`control_plane/write_times.rs`). Only the response to the registration has the latest times, so this check comes last.

use jackdaw_broker_core::controller::log_election::{PartitionId, locate};
use jackdaw_broker_core::metadata::write_times::{self, DirTimes};
use jackdaw_storage::LogDir;

use crate::topics::Topics;

impl Topics {
    /// Notes the times in the response to this broker's registration.
    pub(crate) fn note_recorded_write_times(&self, recorded: DirTimes) {
        write_times::merge(&mut self.hosting.verdicts.recorded_write_times.lock(), recorded);
    }

    /// The time that the controller has recorded for `dir`, if the directory has an earlier one.
    pub(crate) fn missed_write_time(&self, dir: &LogDir) -> Option<i64> {
        let recorded = self.hosting.verdicts.recorded_write_times.lock().get(&dir.directory_id().to_string()).copied();
        recorded.filter(|time| *time > dir.write_time())
    }

    /// The last write time of a log directory that startup found rolled back.
    pub(crate) fn rolled_back_to_ms(&self) -> Option<i64> {
        self.hosting.verdicts.rolled_back_to_ms.get().copied()
    }

    /// Makes the replicas in such directories suspect, and returns them. Blocks.
    pub(crate) fn find_rollbacks(&self) -> Vec<PartitionId> {
        let (image, mut replicas, mut unreplicated) = (self.image(), Vec::new(), Vec::new());
        for dir in self.dirs().iter().map(|it| it.dir()) {
            let Some(recorded_ms) = self.missed_write_time(dir) else { continue };
            tracing::error!(
                dir = %dir.path().display(), last_write_ms = dir.write_time(), recorded_ms,
                "this log directory was rolled back, as by a snapshot: the controller has recorded a later write than its file \
                 last-write-time. Its replicas are suspect. A partition without an intact replica on another broker has lost the \
                 records since then"
            );
            self.hosting.verdicts.rolled_back_to_ms.get_or_init(|| dir.write_time());
            replicas.append(&mut self.hosting.verdicts.never_synced.lock());
            for log in dir.logs() {
                let Some(topic) = image.topic(log.topic()) else { continue };
                let id = (topic.id, log.partition());
                if locate(&image, id).is_some_and(|(_, partition)| partition.replicas.len() == 1) {
                    unreplicated.push((format!("{}-{}", topic.name, id.1), log.log_end_offset()));
                }
                replicas.push(id);
            }
        }
        if !unreplicated.is_empty() {
            self.hosting.report_losses(unreplicated);
        }
        self.hosting.verdicts.suspects.lock().extend(&replicas);
        replicas
    }
}
