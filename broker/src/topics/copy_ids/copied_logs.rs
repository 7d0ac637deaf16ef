//! Verifies the logs that an operator has copied or moved between directories. Such a log has the copy id of its original, however
//! old it is, so it is compared with what is known of that original's end.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::metadata::copy_ids::{self, Verdict};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::{DeleteRecordsError, Log, LogDir, LogOrigin};

use super::log_ends::{Extent, LogEnds};
use crate::topics::Topics;
use crate::topics::found_logs::is_of;
use crate::topics::hosting::Hosting;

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

/// Durably deletes the records that the original has lost to DeleteRecords or retention since it was copied.
fn delete_before(log: &Log, offset: i64) -> Result<(), DeleteRecordsError> {
    if offset <= log.log_start_offset() {
        return Ok(());
    }
    // They were committed.
    log.delete_records_before(offset.min(log.set_high_watermark(offset)))?;
    log.sync_log_start().map_err(DeleteRecordsError::Storage)
}

impl Hosting {
    /// The logs of `dir` that an operator may have put there. While a directory is absent, that includes those which have replaced
    /// an older log of their name.
    fn copied_logs(&self, image: &Image, dir: &LogDir, present: PresentDirs) -> Vec<CopiedLog> {
        if present == PresentDirs::All && !dir.has_gained_logs() {
            return Vec::new();
        }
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
                Ok((copy_id, Some(_))) if Some(copy_id) == recorded => return None,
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
        let of_old_copy = if present == PresentDirs::All { Verdict::Suspect } else { Verdict::Outdated };
        if let Some(original) = original {
            let is_complete = original.is_in(log);
            if let Err(error) = delete_before(log, original.start_offset) {
                tracing::error!(path = %log.path().display(), %error, "cannot advance the log start offset of a copied log");
                return Some((of_old_copy, "it has records that were deleted from its original"));
            }
            return (!is_complete)
                .then_some((of_old_copy, "it lacks records that its original had at the last shutdown"));
        }
        if present != PresentDirs::All {
            let awaits_disk = present == PresentDirs::Some && *origin == LogOrigin::Copied;
            let verdict = if awaits_disk { Verdict::Outdated } else { Verdict::Suspect };
            return Some((verdict, "the end of its original is unknown, as after a crash or a disk failure"));
        }
        let lost = self.dirs.iter().filter_map(|it| it.dir().lost_high_watermark(log.topic(), log.partition()));
        let is_shorter = lost.max().is_some_and(|high_watermark| log.log_end_offset() < high_watermark);
        is_shorter.then_some((Verdict::Suspect, "it ends below the checkpointed high watermark of its original"))
    }
}

impl Topics {
    /// Must precede the hosting, and the registration. Blocks.
    pub(crate) fn verify_copied_logs(&self) {
        let (hosting, catalog) = (&self.hosting, self.quorum().catalog());
        let image = catalog.image();
        let present = match hosting.absent_dirs(image).is_empty() {
            true => PresentDirs::All,
            false if hosting.has_no_registered_dir(image) => PresentDirs::None,
            false => PresentDirs::Some,
        };
        let copies = Vec::from_iter(hosting.dirs.iter().flat_map(|it| hosting.copied_logs(image, it.dir(), present)));
        let needs_ends = present != PresentDirs::All || !copies.is_empty();
        let ends = if needs_ends { hosting.read_log_ends(image) } else { LogEnds::new() };
        let (mut verdicts, mut by_reason) = (HashMap::new(), BTreeMap::new());
        for copy in &copies {
            let finding = hosting.verify(copy, ends.get(&copy.id).copied(), present);
            verdicts.insert(copy.log.path().to_owned(), finding.map_or(Verdict::Current, |(verdict, _)| verdict));
            if let Some((_, reason)) = finding {
                by_reason.entry(reason).or_insert((copy.log.path(), 0)).1 += 1;
            }
        }
        for (reason, (first, logs)) in by_reason {
            tracing::warn!(logs, first = %first.display(), reason, "a log may be an old copy from another log directory");
        }
        let mut state = hosting.copy_ids.state.lock();
        (state.previous_ends, state.copied) = (ends, verdicts);
    }

    /// Whether [`Topics::verify_copied_logs`] has found that `log` may lack records of its original.
    pub(crate) fn is_unverified_copy(&self, log: &Log) -> bool {
        self.hosting.copy_ids.verdict_on_copied(log).is_some_and(|verdict| verdict != Verdict::Current)
    }
}
