//! Verifies the logs that an operator has copied or moved between directories. Such a log has the copy id of its original, however
//! old it is, so it is compared with what is known of that original's end.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use jackdaw_broker_core::controller::log_election::LogEnd;
use jackdaw_broker_core::metadata::copy_ids::Verdict;
use jackdaw_storage::{Log, LogDir, LogOrigin};

use super::log_ends::epoch_before;
use crate::topics::Topics;
use crate::topics::hosting::Hosting;

/// Whether `log` has the record with which a log ended at `end`.
fn reaches(log: &Log, end: LogEnd) -> bool {
    log.log_end_offset() >= end.end_offset
        && epoch_before(log, end.end_offset).zip(end.last_epoch).is_none_or(|(one, other)| one == other)
}

/// The verdict on a log whose original may be in an absent directory, with its reason; none if the log can be trusted. `last_end` is
/// the end of the original at the last shutdown.
fn compare_with_absent(
    log: &Log,
    origin: Option<LogOrigin>,
    last_end: Option<LogEnd>,
    has_other_disks: bool,
) -> Option<(Verdict, &'static str)> {
    const UNVERIFIED: &str = "the end of its original is unknown, as after a crash or a disk failure";
    match (last_end, origin) {
        (Some(end), _) if reaches(log, end) => None,
        (Some(_), _) => Some((Verdict::Outdated, "it lacks records that its original had at the last shutdown")),
        // Its disk has returned, and the copy id decides.
        (None, None) => None,
        (None, Some(LogOrigin::Copied)) if !has_other_disks => Some((Verdict::Outdated, UNVERIFIED)),
        (None, Some(_)) => Some((Verdict::Suspect, UNVERIFIED)),
    }
}

impl Hosting {
    /// The same for a gained log whose original has disappeared from a directory that is present.
    fn compare_with_lost(&self, log: &Log) -> Option<(Verdict, &'static str)> {
        let lost = self.dirs.iter().filter_map(|it| it.dir().lost_high_watermark(log.topic(), log.partition()));
        let is_shorter = lost.max().is_some_and(|high_watermark| log.log_end_offset() < high_watermark);
        is_shorter.then_some((Verdict::Suspect, "it ends below the checkpointed high watermark of its original"))
    }
}

/// Keeps the verdict for the next startup, at which the directory is no longer new to the broker.
fn remember(dir: &LogDir, outdated: &[Arc<Log>]) {
    if let Err(error) = dir.mark_as_copied(outdated) {
        tracing::error!(dir = %dir.path().display(), %error, "cannot record the outdated logs of this directory; fix the cause before you restart the broker");
    }
}

impl Topics {
    /// Must precede the hosting, and the registration. Blocks.
    pub(crate) fn verify_copied_logs(&self) {
        let (hosting, catalog) = (&self.hosting, self.quorum().catalog());
        let image = catalog.image();
        let (lacks_dir, has_other_disks) =
            (!hosting.absent_dirs(image).is_empty(), hosting.has_no_registered_dir(image));
        let (ends, mut verdicts) =
            (if lacks_dir { hosting.read_log_ends(image) } else { HashMap::new() }, HashMap::new());
        for dir in hosting.dirs.iter().map(|it| it.dir()) {
            // A copy can replace an older log of its name there.
            let has_returned = lacks_dir && !hosting.was_registered(image, dir);
            if !has_returned && !dir.has_gained_logs() {
                continue;
            }
            let (mut outdated, mut by_reason) = (Vec::new(), BTreeMap::new());
            for log in dir.logs() {
                let origin = dir.origin_of(&log);
                let Some(topic) = image.topic(log.topic()).filter(|_| has_returned || origin.is_some()) else {
                    continue;
                };
                let last_end = ends.get(&(topic.id, log.partition())).copied();
                let finding = lacks_dir.then(|| compare_with_absent(&log, origin, last_end, has_other_disks)).flatten();
                let Some((verdict, reason)) = finding.or_else(|| origin.and_then(|_| hosting.compare_with_lost(&log)))
                else {
                    continue;
                };
                by_reason.entry(reason).or_insert((log.clone(), 0)).1 += 1;
                verdicts.insert(log.path().to_owned(), verdict);
                outdated.extend((verdict == Verdict::Outdated).then_some(log));
            }
            for (reason, (first, logs)) in by_reason {
                tracing::warn!(logs, first = %first.path().display(), reason, "a log may be an old copy from another log directory");
            }
            remember(dir, &outdated);
        }
        let mut state = hosting.copy_ids.state.lock();
        (state.previous_ends, state.unverified) = (ends, verdicts);
    }

    /// Whether [`Topics::verify_copied_logs`] has found that `log` may lack records of its original.
    pub(crate) fn is_unverified_copy(&self, log: &Log) -> bool {
        self.hosting.copy_ids.verdict_on_copied(log) != Verdict::Current
    }
}
