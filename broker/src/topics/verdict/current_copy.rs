//! Compares the logs that startup has found with the recorded copy ids.

use std::sync::Arc;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids::{self, Copies, Findings, Verdict};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::{Log, LogDir};

use super::found_logs::FoundLogs;
use crate::topics::hosting::Hosting;

impl Hosting {
    /// Whether the log that was found in the `dir`-th directory is the current copy.
    pub(super) fn check_copy(
        &self,
        image: &Image,
        id: PartitionId,
        (dir, log): (usize, &Arc<Log>),
        found: &mut FoundLogs,
    ) -> bool {
        let (recorded, lacks_dir) = (copy_ids::of(image, self.node_id, id), !found.absent.is_empty());
        let (here, on_copied) = (self.dirs[dir].dir(), self.verdict_on_copied(log));
        // An operator may have copied it from the absent directory. A disk that returns looks the same as a copy of a whole one.
        let is_gained = lacks_dir && on_copied.is_some();
        let may_be_duplicate = is_gained || (lacks_dir && !self.was_registered(image, here));
        // With several directories, an id without an entry is recorded again.
        if recorded.is_none() && !may_be_duplicate && self.dirs.len() == 1 {
            return true;
        }
        let stored = log.read_copy_id_and_directory().inspect_err(|error| tracing::error!(path = %log.path().display(), %error, "cannot read the copy id; fix the cause and restart the broker"));
        let mut verdict = match (&stored, recorded) {
            (Err(_), _) => Verdict::Outdated,
            (Ok(_), None) => Verdict::Current,
            (&Ok((kept, _)), Some(recorded)) => {
                let mut others = found.other_copies(id).to_vec();
                others.extend(
                    self.dirs.iter().filter_map(|it| it.dir().interrupted_copy_id(log.topic(), log.partition())),
                );
                let has_lost_log = self.has_lost_log(log.topic(), log.partition());
                recorded.verdict(Findings { kept, others: &others, lacks_dir, has_lost_log })
            }
        };
        if let Some(on_copied) = on_copied.filter(|it| verdict == Verdict::Current || *it == Verdict::Outdated) {
            verdict = on_copied;
        }
        let (mut kept, written_in) = stored.unwrap_or((0, None));
        self.copy_ids.note_id(kept);
        // An operator who has moved it here may have kept the original.
        let is_foreign = written_in.is_some_and(|it| it != here.directory_id());
        if verdict == Verdict::Current && (may_be_duplicate || is_foreign) {
            let new_id = self.new_copy_id(image, id);
            // Before it is recorded, so that a crash leaves the log current: it has the recorded id, or a later one.
            let is_replaced = kept != 0 || log.quarantine().is_some();
            match if is_replaced { log.replace_copy_id(new_id) } else { log.write_copy_id(new_id) } {
                Ok(()) => {
                    kept = new_id;
                    found.with_new_ids.extend((!is_replaced).then(|| (dir, log.clone())));
                }
                Err(error) if is_gained => {
                    tracing::error!(path = %log.path().display(), %error, "cannot give a copied log its own id; fix the cause and restart the broker");
                    verdict = Verdict::Outdated;
                }
                // A disk that has returned must serve, even if it is full.
                Err(error) => tracing::debug!(path = %log.path().display(), %error, "cannot renew the copy id"),
            }
        }
        if verdict != Verdict::Current {
            self.copy_ids.supersede(id);
            if verdict == Verdict::Outdated && !found.accepting_dirs.contains(&dir) {
                self.verdicts.copies.lock().outdated.insert(id);
            }
            return false;
        }
        if recorded.map_or(kept != 0, |it| it.id != kept || it.next.is_some()) {
            // It is opened now. The broker stays fenced until the request has ended.
            self.copy_ids.request(id, Copies::of(kept));
        }
        true
    }

    /// Whether recovery has found records missing in the log of the `dir`-th directory, or in another copy that may be current.
    pub(super) fn may_have_lost_records(
        &self,
        image: &Image,
        id: PartitionId,
        (dir, log): (usize, &Log),
        found: &FoundLogs,
    ) -> bool {
        let is_suspect = |dir: usize| self.dirs[dir].dir().is_suspect(log.topic(), log.partition());
        let supersedes_others = || {
            let ids = copy_ids::of(image, self.node_id, id).zip(log.read_copy_id().ok());
            ids.is_some_and(|(recorded, kept)| recorded.supersedes_others(kept, found.other_copies(id)))
        };
        is_suspect(dir) || ((0..self.dirs.len()).any(is_suspect) && !supersedes_others())
    }

    fn was_registered(&self, image: &Image, dir: &LogDir) -> bool {
        image
            .brokers
            .get(&self.node_id)
            .is_some_and(|it| it.registration.dirs.contains(&dir.directory_id().to_string()))
    }

    /// Makes the ids durable that [`Hosting::check_copy`] has written. Must precede their requests.
    pub(super) fn sync_new_ids(&self, found: &FoundLogs) {
        for (index, handle) in self.dirs.iter().enumerate() {
            let here = found.with_new_ids.iter().filter(|(dir, _)| *dir == index).map(|(_, log)| log.clone());
            // A full or failed directory reports itself.
            drop(handle.dir().flush_many(&Vec::from_iter(here)));
        }
    }

    /// The directories in which an operator has asked this startup not to wait for later copies.
    pub(super) fn accepting_dirs(&self) -> Vec<usize> {
        let accepts = |index: &usize| {
            let dir = self.dirs[*index].dir();
            let (taken, path) = (dir.take_acceptance_of_outdated_logs(), dir.path().display());
            match &taken {
                Ok(false) => {}
                Ok(true) => {
                    tracing::warn!(dir = %path, "the file accept-outdated-logs ends the wait for later copies of this directory's logs")
                }
                Err(error) => tracing::warn!(dir = %path, %error, "ignoring the file accept-outdated-logs"),
            }
            taken.unwrap_or(false)
        };
        (0..self.dirs.len()).filter(accepts).collect()
    }
}
