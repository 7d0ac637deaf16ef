//! Startup gives each log one [`Verdict`], from this broker's own files and the controller's stamps. It contacts no other broker,
//! and a crash alone changes no verdict. The registration reports the suspect logs, and the controller ends their eligibility.
//!
//! | evidence | files | module |
//! |---|---|---|
//! | recovery found records missing, or an operator has marked the logs | `suspect-logs`, `lost-logs`, `synced-logs` | `storage/src/suspects.rs` |
//! | a log directory is absent | `missing-disk` | `known_dirs`, `missing_disks` |
//! | the broker has several logs of a partition, or a stray | `*-stray`, `superseded` | `found_logs`, `strays` |
//! | the broker has missed a deletion or an undeletion | `*-discarded` | `deleted_topics` |
//! | the log is not the copy that the controller has recorded | `copy-id`, `accept-outdated-logs` | `current_copy` |
//! | an operator has copied the log | `log-ends.json` | `copied_logs`, `log_ends`, `compaction` |
//! | the directory is older than the controller's stamp | `last-write-time` | `rollbacks` |
//!
//! The controller itself recognizes a clean shutdown of an earlier broker epoch, and a crash with `write.caching=true`
//! (`controller/registration/suspects.rs`). `suspects` has what follows from a verdict, and `loss_report` the partitions that
//! had no intact replica.

mod compaction;
mod copied_logs;
mod current_copy;
mod deleted_topics;
pub(super) mod found_logs;
mod known_dirs;
mod log_ends;
mod loss_report;
mod missing_disks;
mod rollbacks;
pub(super) mod state;
mod strays;
mod suspects;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::restore::awaits_first_startup;
use jackdaw_broker_core::metadata::copy_ids;
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_storage::Log;

use super::Topics;
use super::hosting::Hosting;
use super::replica_state::StoredLog;
use found_logs::FoundLogs;
use state::{MissingLogs, Verdict};

impl Topics {
    /// Collects the evidence that the hosting and the registration overwrite, so it must precede both. Blocks.
    pub(crate) fn inspect_disks(&self) {
        let catalog = self.quorum().catalog();
        self.hosting.verify_copied_logs(catalog.image());
        missing_disks::find(&self.hosting, catalog.image());
    }

    /// Follows the verdicts of all logs: logs them, and syncs what they have written.
    pub(super) fn finish_verdicts(&self, found: &FoundLogs) {
        self.hosting.sync_new_ids(found);
        self.hosting.note_offline(found);
        self.hosting.log_suspects();
        let suspects = self.suspect_replicas();
        self.hosting.verdicts.suspects.lock().extend(suspects);
    }

    /// Forgets the verdicts of the replicas that have rejoined the ISR, and reports the losses that are now certain.
    pub(crate) fn update_verdicts(&self, image: &Image, broker_epoch: i64) {
        let is_registered = image.broker_of_epoch(self.hosting.node_id, broker_epoch).is_some();
        if is_registered {
            missing_disks::update(&self.hosting, image);
        }
        suspects::update(&self.hosting, image, is_registered);
    }

    /// Whether a replica that may have lost records has yet to rejoin its ISR.
    pub(crate) fn has_suspects(&self) -> bool {
        !self.hosting.verdicts.suspects.lock().is_empty()
    }

    pub(crate) fn missing_logs(&self) -> &MissingLogs {
        &self.hosting.verdicts.missing_logs
    }
}

impl Hosting {
    /// Precedes the verdicts of startup: leaves at most one log for each replica of `image`.
    pub(super) fn select_logs(&self, image: &Arc<Image>, found: &mut FoundLogs) {
        self.discard_deleted_logs(image, found);
        found.set_strays_aside(image, &self.config.load(), &self.dirs);
        self.undelete_missing_logs(image, found);
        found.absent = self.absent_dirs(image);
        found.lacks_disk = self.dirs.iter().any(|handle| !handle.dir().missing_disks().is_empty());
        self.copy_ids.begin_checks(image);
        found.accepting_dirs = self.accepting_dirs();
        found.has_other_disks = self.has_no_registered_dir(image);
        if found.absent.is_empty() {
            self.take_strays_back(image, found);
        }
    }

    /// The verdict of a replica, and its log if one was found. A log that `is_held_by_others` is not awaited.
    pub(super) fn verdict(
        &self,
        image: &Image,
        (topic, index): (&TopicImage, i32),
        is_held_by_others: bool,
        found: &mut FoundLogs,
    ) -> (Verdict, Option<StoredLog>) {
        let (id, log) = ((topic.id, index), found.take(topic, index));
        let has_existed = log.is_some() || found.lacks_disk || self.has_lost_log(&topic.name, index);
        if let Some(((_, unsynced), recorded)) = log.as_ref().zip(copy_ids::of(image, self.node_id, id))
            && self.was_never_synced((topic, index), log.as_ref(), found)
        {
            // A power failure may have taken its id.
            Hosting::write_copy_id(unsynced, recorded.id);
        }
        let verdict = match &log {
            Some((dir, log)) if !self.check_copy(image, id, (*dir, log), found) => Verdict::Suspect,
            Some((dir, log)) if self.may_have_lost_records(image, id, (*dir, log), found) => Verdict::Suspect,
            Some(_) => Verdict::Intact,
            None if !is_held_by_others && !found.absent.is_empty() => {
                tracing::error!(topic = %topic.name, partition = index, "the partition is offline: it is not in any available log directory");
                found.offline += 1;
                return (Verdict::Absent, None);
            }
            None if !is_held_by_others && found.in_strays.contains(&id) => {
                self.has_offline.store(true, Ordering::Relaxed);
                return (Verdict::Absent, None);
            }
            None if !has_existed && awaits_first_startup(image, self.node_id) => Verdict::Intact,
            None if self.was_never_synced((topic, index), log.as_ref(), found) => {
                self.verdicts.never_synced.lock().push(id);
                Verdict::Intact
            }
            None => Verdict::Suspect,
        };
        let has_loss = found.has_other_disks || (verdict == Verdict::Suspect && has_existed);
        if has_loss && topic.partitions[index as usize].replicas.len() == 1 && !self.awaits_disk(topic, index as usize)
        {
            let end = log.as_ref().map_or(0, |(_, log)| log.log_end_offset());
            found.unreplicated.push((format!("{}-{index}", topic.name), end));
        }
        (verdict, log)
    }

    /// Whether this broker has stopped before the first sync of any copy of a log.
    fn was_never_synced(&self, (topic, index): (&TopicImage, i32), log: Option<&StoredLog>, found: &FoundLogs) -> bool {
        let has_all_disks = found.absent.is_empty() && !found.has_other_disks && !found.lacks_disk;
        has_all_disks
            && !topic.partitions[index as usize].is_recovering()
            && log.is_none_or(|(_, log)| log.high_watermark() == 0)
            && !self.dirs.iter().any(|it| it.dir().may_have_synced(&topic.name, index))
    }

    /// Reports the suspect logs that have no other replica.
    pub(super) fn report_unreplicated(&self, found: &mut FoundLogs) {
        self.report_losses(std::mem::take(&mut found.unreplicated));
    }

    fn open_log(&self, (id, index): PartitionId) -> Option<Arc<Log>> {
        Some(self.registry.load().topic_by_id(id)?.partition(index).ok()?.log().clone())
    }
}
