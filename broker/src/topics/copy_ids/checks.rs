//! Compares the logs that startup has found with the recorded copy ids.

use std::sync::Arc;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids::{self, Copies, Findings, Verdict};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::Log;

use crate::topics::found_logs::FoundLogs;
use crate::topics::hosting::Hosting;

impl Hosting {
    /// Whether the log that was found in the `dir`-th directory is the current copy.
    pub(in crate::topics) fn check_copy(
        &self,
        image: &Image,
        id: PartitionId,
        (dir, log): (usize, &Arc<Log>),
        found: &mut FoundLogs,
    ) -> bool {
        let (recorded, lacks_dir) = (copy_ids::of(image, self.node_id, id), !found.absent.is_empty());
        let may_be_duplicate = lacks_dir && log.quarantine().is_none() && self.is_new_here(image, dir, log);
        if recorded.is_none() && !may_be_duplicate {
            return true;
        }
        let stored = log.read_copy_id().inspect_err(|error| tracing::error!(path = %log.path().display(), %error, "cannot read the copy id; fix the cause and restart the broker"));
        let verdict = match (&stored, recorded) {
            (Err(_), _) => Verdict::Outdated,
            (Ok(_), None) => Verdict::Current,
            (&Ok(kept), Some(recorded)) => {
                let mut others = found.other_copies(id).to_vec();
                others.extend(
                    self.dirs.iter().filter_map(|it| it.dir().interrupted_copy_id(log.topic(), log.partition())),
                );
                let has_lost_log = self.has_lost_log(log.topic(), log.partition());
                recorded.verdict(Findings { kept, others: &others, lacks_dir, has_lost_log })
            }
        };
        let mut kept = stored.unwrap_or(0);
        self.copy_ids.note_id(kept);
        if verdict != Verdict::Current {
            let mut state = self.copy_ids.state.lock();
            state.superseded.insert(id);
            if verdict == Verdict::Outdated && !found.accepting_dirs.contains(&dir) {
                state.outdated.insert(id);
            }
            return false;
        }
        if may_be_duplicate {
            // Written first, because a crash must leave it current: it is then later than the recorded copy.
            let new_id = self.new_copy_id(image, id);
            if Hosting::write_copy_id(log, new_id) {
                kept = new_id;
                found.with_new_ids.push((dir, log.clone()));
            }
        }
        if recorded.map_or(kept != 0, |it| it.id != kept || it.next.is_some()) {
            // It is opened now, for the checks after a crash. The broker stays fenced until the request has ended.
            self.copy_ids.request(id, Copies::of(kept));
        }
        true
    }

    /// Whether the last run did not have this log in the `dir`-th directory. An operator may have copied it from an absent one.
    fn is_new_here(&self, image: &Image, dir: usize, log: &Log) -> bool {
        let dir = self.dirs[dir].dir();
        let registered = image.brokers.get(&self.node_id).map_or(&[][..], |it| &it.registration.dirs);
        dir.has_gained_log(log.topic(), log.partition()) || !registered.contains(&dir.directory_id().to_string())
    }

    /// Makes the ids durable that [`Hosting::check_copy`] has written. Must precede their requests.
    pub(in crate::topics) fn sync_new_ids(&self, found: &FoundLogs) {
        for (index, flusher) in self.dirs.iter().enumerate() {
            let here = found.with_new_ids.iter().filter(|(dir, _)| *dir == index).map(|(_, log)| log.clone());
            // A full or failed directory reports itself.
            drop(flusher.dir().flush_many(&Vec::from_iter(here)));
        }
    }

    /// The directories in which an operator has asked this startup not to wait for later copies.
    pub(in crate::topics) fn accepting_dirs(&self) -> Vec<usize> {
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
