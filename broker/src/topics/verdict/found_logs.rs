//! The logs that are on disk at startup: which partition each belongs to, and which are strays or duplicates.

use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jackdaw_broker_core::config::{Config, TopicConfig};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage, TopicImage};
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::metadata::{copy_ids, losses, names};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{Log, LogDir};
use uuid::Uuid;

use super::loss_report::PossibleLoss;
use crate::partition::DirHandle;
use crate::partition::follower::{EndOfLog as _, divergence_reason, truncation_point};
use crate::topics::store;

/// A log that was on disk at start.
struct Found {
    dir: usize,
    log: Arc<Log>,
    /// A partition has it, or it was set aside.
    is_settled: bool,
    /// An operator may have copied it.
    is_gained: bool,
}

impl Found {
    fn name(&self) -> (&str, i32) {
        (self.log.topic(), self.log.partition())
    }
}

/// Logs that were on disk at start, with the directory of each. By name, in one piece of memory: there may be a hundred
/// thousand, and what a start leaves behind between them would stay.
#[derive(Default)]
pub(in crate::topics) struct FoundLogs {
    logs: Vec<Found>,
    /// Missing log directories, as messages name them: partitions that are not found may be there.
    pub(super) absent: Vec<String>,
    /// The broker has returned without a disk that it had registered.
    pub(super) lacks_disk: bool,
    /// It has none of those disks, so even the logs that were found lack what it wrote last.
    pub(super) has_other_disks: bool,
    /// The directories whose outdated logs an operator has accepted.
    pub(super) accepting_dirs: Vec<usize>,
    /// The logs whose new copy ids are not synced yet, with their directories.
    pub(super) with_new_ids: Vec<(usize, Arc<Log>)>,
    /// The ids of all copies of the replicas that had several.
    copies: BTreeMap<(Uuid, i32), Vec<i64>>,
    /// Partitions that may be in a missing directory.
    pub(super) offline: usize,
    /// Partitions that have a stray or a deleted log to take back. If that failed, they get no empty log.
    pub(super) in_strays: BTreeSet<(Uuid, i32)>,
    /// The suspect logs without another replica.
    pub(super) unreplicated: Vec<PossibleLoss>,
}

impl FoundLogs {
    pub(in crate::topics) fn scan(dirs: &[Arc<DirHandle>]) -> FoundLogs {
        let mut logs = Vec::new();
        for (dir, handle) in dirs.iter().enumerate() {
            let here = handle.dir().logs().into_iter().filter(|log| !store::is_metadata(log));
            let has_gained = handle.dir().has_gained_logs();
            let is_gained = |log: &Log| has_gained && may_be_copied(handle.dir(), log);
            logs.extend(here.map(|log| Found { dir, is_gained: is_gained(&log), log, is_settled: false }));
        }
        // Stable: of two under one name, that of the earlier directory comes first.
        logs.sort_by(|one, other| one.name().cmp(&other.name()));
        FoundLogs { logs, ..FoundLogs::default() }
    }

    pub(in crate::topics) fn is_empty(&self) -> bool {
        self.logs.is_empty()
    }

    /// The records that make topics of what was found, for a directory without metadata: another broker's, or one that
    /// lost them. Data comes first; configs can be set again.
    pub(in crate::topics) fn adopted(&self, node_id: i32) -> Vec<Record> {
        let mut topics: BTreeMap<&str, (Uuid, Vec<i32>)> = BTreeMap::new();
        for logs in self.logs.chunk_by(|one, other| one.name() == other.name()) {
            let Some(Found { log, .. }) = logs.first() else { continue };
            let (id, epochs) = topics.entry(log.topic()).or_default();
            let index = log.partition() as usize;
            epochs.resize(epochs.len().max(index + 1), 0);
            // What is appended from now on belongs to no leadership that the log has seen.
            epochs[index] = log.latest_epoch().map_or(0, |epoch| epoch.saturating_add(1));
            if id.is_nil() {
                *id = log.topic_id();
            }
        }
        let records = |(name, (id, epochs)): (&str, (Uuid, Vec<i32>))| {
            let compact =
                (name == names::CONSUMER_OFFSETS).then(|| ("cleanup.policy".to_owned(), "compact".to_owned()));
            let id = if id.is_nil() { Uuid::new_v4() } else { id };
            let created = Record::TopicCreated {
                name: name.to_owned(),
                id,
                assignments: vec![vec![node_id]; epochs.len()],
                configs: compact.into_iter().collect(),
            };
            let raised = epochs.iter().any(|&epoch| epoch > 0).then_some(Record::LeaderEpochsRaised { id, epochs });
            std::iter::once(created).chain(raised)
        };
        topics.into_iter().flat_map(records).collect()
    }

    /// Adds logs of the `dir`-th directory.
    pub(in crate::topics) fn add(&mut self, dir: usize, logs: Vec<Arc<Log>>) {
        self.logs.extend(logs.into_iter().map(|log| Found { dir, log, is_settled: false, is_gained: false }));
        self.logs.sort_by(|one, other| one.name().cmp(&other.name()));
    }

    /// Removes the selected logs of the `dir`-th directory.
    pub(super) fn extract(&mut self, dir: usize, is_selected: impl Fn(&Log) -> bool) -> Vec<Arc<Log>> {
        self.logs.extract_if(.., |found| found.dir == dir && is_selected(&found.log)).map(|found| found.log).collect()
    }

    /// What [`FoundLogs::take`] would return.
    pub(super) fn get(&self, topic: &TopicImage, partition: i32) -> Option<(usize, Arc<Log>)> {
        self.position(topic, partition).map(|position| (self.logs[position].dir, self.logs[position].log.clone()))
    }

    pub(super) fn take(&mut self, topic: &TopicImage, partition: i32) -> Option<(usize, Arc<Log>)> {
        let position = self.position(topic, partition)?;
        let found = &mut self.logs[position];
        found.is_settled = true;
        Some((found.dir, found.log.clone()))
    }

    /// The ids of the copies that were found of a replica, if there were several.
    pub(super) fn other_copies(&self, partition: (Uuid, i32)) -> &[i64] {
        self.copies.get(&partition).map_or(&[], Vec::as_slice)
    }

    fn position(&self, topic: &TopicImage, partition: i32) -> Option<usize> {
        let name = (&*topic.name, partition);
        let first = self.logs.partition_point(|found| found.name() < name);
        let mut of_name = self.logs[first..].iter().take_while(|found| found.name() == name);
        Some(first + of_name.position(|found| !found.is_settled && is_of(&found.log, topic))?)
    }

    /// Takes out what no partition of `image` accounts for, and a second copy of what one does. Before any log is made:
    /// a stray may stand in its place.
    pub(in crate::topics) fn set_strays_aside(&mut self, image: &Image, config: &Config, dirs: &[Arc<DirHandle>]) {
        let node_id = config.node_id;
        for logs in self.logs.chunk_by_mut(|one, other| one.name() == other.name()) {
            let (topic, partition) = logs[0].name();
            let topic = image.topic(topic);
            let hosted = topic.and_then(|topic| topic.partitions.get(partition as usize));
            let ours = hosted.is_some_and(|partition| partition.replicas.contains(&node_id));
            let is_its = |log: &Arc<Log>| ours && topic.is_some_and(|topic| is_of(log, topic));
            // Until it is fenced, the former life of this broker may join, for records that only the damaged log has.
            let is_held_by_others =
                !image.is_active(node_id) && hosted.is_some_and(|partition| is_held_without(node_id, partition));
            let mut of_it: Vec<&Found> = logs.iter().filter(|found| !found.is_settled && is_its(&found.log)).collect();
            if let Some((topic, hosted)) = topic.zip(hosted).filter(|_| of_it.len() > 1)
                && let Some(recorded) = copy_ids::of(image, node_id, (topic.id, partition))
            {
                let ids = Vec::from_iter(of_it.iter().map(|found| found.log.read_copy_id().ok()));
                let is_current = |(_, id): &(&Found, &Option<i64>)| id.is_some_and(|id| recorded.admits(id));
                let current =
                    Vec::from_iter(of_it.iter().copied().zip(&ids).filter(is_current).map(|(found, _)| found));
                // An older copy may reach further with records that were never committed, and lack some that were.
                let is_eligible = hosted.isr.contains(&node_id) || hosted.elr().contains(&node_id);
                let best = current.iter().max_by(|one, other| by_reach(one, other, is_held_by_others));
                let is_complete = |best: &&Found| {
                    best.log.quarantine().is_none() && !of_it.iter().any(|other| continues(&other.log, &best.log))
                };
                if is_eligible && best.is_some_and(is_complete) {
                    of_it = current;
                }
                self.copies.insert((topic.id, partition), ids.into_iter().flatten().collect());
            }
            let kept = of_it.into_iter().max_by(|one, other| by_reach(one, other, is_held_by_others));
            let is_kept_gained = kept.is_some_and(|found| found.is_gained);
            let kept = kept.map(|found| found.log.clone());
            for Found { dir, log, is_settled, is_gained } in logs.iter_mut().filter(|found| !found.is_settled) {
                match &kept {
                    Some(kept) if Arc::ptr_eq(kept, log) => continue,
                    // A copy by hand may be incomplete, or restore lost records: nothing shows that the first ones were deleted.
                    Some(kept)
                        if (*is_gained || is_kept_gained) && log.local_start_offset() < kept.local_start_offset() =>
                    {
                        set_aside(log, dirs[*dir].dir())
                    }
                    Some(kept)
                        if is_its(log)
                            && truncate_diverged(log, kept, image)
                            && is_covered(log, kept)
                            && topic.is_some_and(|topic| discard_passed(log, kept, topic, config)) =>
                    {
                        remove_copy(log, dirs[*dir].dir())
                    }
                    _ => set_aside(log, dirs[*dir].dir()),
                }
                *is_settled = true;
            }
        }
    }
}

/// Which of two logs under one name is the partition: both are there if a move to another directory was interrupted
/// just when the copy took over, or if the old one's directory had failed. The one that reaches further was appended to
/// last: into a later leader epoch, whatever its end, since the other may end with records that no other replica had;
/// else to a later offset. If both reach as far, an original is preferred to an operator's copy. Otherwise they differ only
/// in what was deleted at the front, and the later start is preferred, and then the higher recovery point.
///
/// A damaged log gives way to a sound one that reaches as far. To one that lacks records it does so only where others have
/// them.
fn by_reach(one: &Found, other: &Found, is_held_by_others: bool) -> Ordering {
    let is_sound = |found: &Found| found.log.quarantine().is_none();
    let by_soundness = is_sound(one).cmp(&is_sound(other));
    // One without records may know of none.
    let epochs = one.log.latest_epoch().zip(other.log.latest_epoch());
    let by_epoch = epochs.map_or(Ordering::Equal, |(one, other)| one.cmp(&other));
    let by_end = one.log.log_end_offset().cmp(&other.log.log_end_offset());
    let by_records = by_epoch.then(by_end);
    let rest = |Found { dir, log, is_gained, .. }: &Found| {
        (!is_gained, log.log_start_offset(), log.flushed_offset(), Reverse(*dir))
    };
    let first = if is_held_by_others { by_soundness.then(by_records) } else { by_records.then(by_soundness) };
    first.then_with(|| rest(one).cmp(&rest(other)))
}

/// Whether `log` is new in `dir`, and not by a move of the broker.
fn may_be_copied(dir: &LogDir, log: &Log) -> bool {
    dir.origin_of(log).is_some()
        && !log.read_copy_id_and_directory().is_ok_and(|(_, written_in)| written_in == Some(dir.directory_id()))
}

/// Whether `log` has more records than `other`, and does not diverge from it.
fn continues(log: &Log, other: &Log) -> bool {
    let end = other.log_end_offset();
    log.log_end_offset() > end
        && log.epoch_at(end - 1).zip(other.epoch_at(end - 1)).is_none_or(|(one, other)| one == other)
}

/// Whether others have everything, and none of them counts on `node`.
pub(in crate::topics) fn is_held_without(node: i32, partition: &PartitionImage) -> bool {
    let mut holders = partition.isr.iter().chain(partition.elr()).peekable();
    holders.peek().is_some() && !holders.any(|holder| *holder == node)
}

/// Sets aside the records of `log` that `kept` has replaced in a later leader epoch, as a follower would. A disk that was not mounted
/// can have the only copy of them. Returns false if that failed.
fn truncate_diverged(log: &Log, kept: &Log, image: &Image) -> bool {
    let mut end = log.log_end_offset();
    if kept.quarantine().is_some() || kept.latest_epoch() <= log.latest_epoch() {
        return true;
    }
    while let Some(epoch) = log.epoch_at(end - 1).filter(|epoch| *epoch >= 0)
        && let Some(point) = kept.epoch_end(epoch).map(|there| truncation_point(there, log))
        && point < end
    {
        end = point;
    }
    if end == log.log_end_offset() {
        return true;
    }
    let last_uncertain = losses::last_uncertain_election(image, kept.topic_id(), log.partition());
    // A quarantined log becomes a stray instead.
    log.quarantine().is_none() && log.truncate_to(end, divergence_reason(log, end, last_uncertain)).is_ok()
}

/// If `kept` starts after the end of `log`, nothing shows that they had the same records. `retention.bytes` may have counted only others,
/// so this sets them aside as a follower would. Returns false if that failed.
fn discard_passed(log: &Log, kept: &Log, topic: &TopicImage, config: &Config) -> bool {
    let start = kept.log_start_offset();
    if log.log_end_offset() > start || log.size_bytes() == 0 || log.quarantine().is_some() {
        return true;
    }
    let config = TopicConfig::resolve(&topic.configs, config).shared_log();
    if !config.delete || config.retention_bytes < 0 {
        return true;
    }
    log.update_config(config);
    log.restart_at(start, start, Reason::Diverged).is_ok()
}

/// Whether nothing is lost without `log`, which does not diverge from `kept`.
fn is_covered(log: &Log, kept: &Log) -> bool {
    kept.quarantine().is_none() && log.log_end_offset() <= kept.log_end_offset() && log.topic_id() == kept.topic_id()
}

fn remove_copy(log: &Arc<Log>, dir: &LogDir) {
    let (topic, partition, path) = (log.topic(), log.partition(), log.path().display());
    match dir.discard(std::slice::from_ref(log), Reason::Duplicate) {
        Ok(_) => {
            tracing::warn!(topic, partition, %path, "removed a duplicate copy of a partition, left by a move between log directories or by a disk that was missing")
        }
        Err(error) => tracing::error!(topic, partition, %path, %error, "cannot remove a duplicate copy of a partition"),
    }
}

/// A log without an id is from before ids, and known by its name.
pub(super) fn is_of(log: &Log, topic: &TopicImage) -> bool {
    log.topic_id() == topic.id || log.topic_id().is_nil()
}

fn set_aside(log: &Arc<Log>, dir: &LogDir) {
    let (topic, partition, id) = (log.topic(), log.partition(), log.topic_id());
    match dir.set_aside(log) {
        Ok(path) => tracing::warn!(
            topic, partition, %id, path = %path.display(),
            "found a stray partition (its topic is unknown, or another copy is in use): its directory was set aside; \
             delete it if it is not needed"
        ),
        Err(error) => tracing::error!(topic, partition, %id, %error, "cannot set a stray partition aside"),
    }
}
