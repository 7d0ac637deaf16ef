//! Verifies the logs that an operator has copied or moved between directories. Such a log has the copy id of its original, however
//! old it is, so it is compared with what is known of that original. It is never changed, because it may be the only copy left.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids::{self, Verdict};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::{Log, LogDir, LogOrigin};

use super::found_logs::is_of;
use super::log_ends::HAS_DELETED_RECORDS;
use super::state::{Extent, LogEnds};
use crate::topics::hosting::Hosting;

const UNKNOWN_END: &str = "the end of its original is unknown, as after a crash or a disk failure";

struct CopiedLog {
    id: PartitionId,
    log: Arc<Log>,
    origin: LogOrigin,
}

/// Which of the broker's directories startup has found.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PresentDirs {
    All,
    Some,
    /// Only others than those of its last run.
    None,
}

impl Hosting {
    /// The logs of `dir` that an operator may have put there. While a directory is absent, that includes those which have replaced
    /// an older log of their name.
    fn copied_logs(&self, image: &Image, dir: &LogDir, present: PresentDirs, ends: &LogEnds) -> Vec<CopiedLog> {
        let as_copied = |log: Arc<Log>| {
            let topic = image.topic(log.topic()).filter(|topic| is_of(&log, topic))?;
            let (id, gained) = ((topic.id, log.partition()), dir.origin_of(&log));
            if present == PresentDirs::All && gained.is_none() {
                return None;
            }
            let recorded = copy_ids::of(image, self.node_id, id).map(|it| it.id);
            // The check of the copy id reports an error.
            let origin = match log.read_copy_id_and_directory() {
                Ok((_, Some(written_in))) if written_in != dir.directory_id() => LogOrigin::Copied,
                Ok((copy_id, Some(_))) if Some(copy_id) == recorded && !ends.contains_key(&id) => return None,
                _ => gained?,
            };
            Some(CopiedLog { id, log, origin })
        };
        dir.logs().into_iter().filter_map(as_copied).collect()
    }

    /// Why a copy cannot be trusted, with the verdict; none if it can. `original` is from the last shutdown.
    fn verify(
        &self,
        CopiedLog { log, origin, .. }: &CopiedLog,
        original: Option<Extent>,
        present: PresentDirs,
    ) -> Option<(Verdict, &'static str)> {
        if let Some(original) = original {
            let verdict = if present == PresentDirs::All { Verdict::Suspect } else { Verdict::Outdated };
            return original.difference(log).map(|reason| (verdict, reason));
        }
        if present != PresentDirs::All {
            let awaits_disk = present == PresentDirs::Some && *origin == LogOrigin::Copied;
            let verdict = if awaits_disk { Verdict::Outdated } else { Verdict::Suspect };
            return Some((verdict, UNKNOWN_END));
        }
        let reason = self.dirs.iter().map(|it| it.dir()).find_map(|dir| {
            let lost = dir.lost_offsets(log.topic(), log.partition())?;
            if dir.previous_broker_epoch() < 0 {
                // Its checkpoints lag.
                Some(UNKNOWN_END)
            } else if log.log_end_offset() < lost.end {
                Some("it ends below the checkpointed high watermark of its original")
            } else {
                (log.local_start_offset() < lost.start).then_some(HAS_DELETED_RECORDS)
            }
        });
        reason.map(|reason| (Verdict::Suspect, reason))
    }

    /// Stores a verdict for each copied log.
    pub(super) fn verify_copied_logs(&self, image: &Image) {
        self.reset_compaction_of_replaced_logs(image);
        let present = match self.absent_dirs(image).is_empty() {
            true => PresentDirs::All,
            false if self.has_no_registered_dir(image) => PresentDirs::None,
            false => PresentDirs::Some,
        };
        let dirs = || self.dirs.iter().map(|it| it.dir());
        if present == PresentDirs::All && !dirs().any(|dir| dir.has_gained_logs()) {
            return;
        }
        let ends = self.read_log_ends(image);
        let copies = Vec::from_iter(dirs().flat_map(|dir| self.copied_logs(image, dir, present, &ends)));
        let (mut verdicts, mut by_reason) = (HashMap::new(), BTreeMap::new());
        for copy in &copies {
            let finding = self.verify(copy, ends.get(&copy.id).copied(), present);
            // Otherwise the broker has created it just before a crash.
            let is_copy = copy.origin == LogOrigin::Copied || finding.is_some() || ends.contains_key(&copy.id);
            if let Some(topic) = image.topic_by_id(copy.id.0).filter(|_| is_copy) {
                self.reset_compaction_of_copy(topic, &copy.log);
            }
            verdicts.insert(copy.log.path().to_owned(), finding.map_or(Verdict::Current, |(verdict, _)| verdict));
            if let Some((_, reason)) = finding {
                by_reason.entry(reason).or_insert((copy.log.path(), 0)).1 += 1;
            }
        }
        for (reason, (first, logs)) in by_reason {
            tracing::warn!(logs, first = %first.display(), reason, "a log may be an old copy from another log directory");
        }
        let mut state = self.verdicts.copies.lock();
        (state.previous_ends, state.copied) = (ends, verdicts);
    }

    pub(super) fn verdict_on_copied(&self, log: &Log) -> Option<Verdict> {
        self.verdicts.copies.lock().copied.get(log.path()).copied()
    }

    /// Whether [`Hosting::verify_copied_logs`] has found that `log` may lack records of its original.
    pub(super) fn is_unverified_copy(&self, log: &Log) -> bool {
        self.verdict_on_copied(log).is_some_and(|verdict| verdict != Verdict::Current)
    }
}
