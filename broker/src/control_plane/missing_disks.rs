//! The replicas whose logs are on a disk that this broker has returned without.
//!
//! The disk may only need to be mounted, so a log that replaces one of them proves nothing until it has joined the ISR. From then
//! on, the log on that disk is outdated. The registration replaces the broker's disks in the metadata, so the file `missing-disk` in
//! each log directory keeps both facts for the next startup.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jackdaw_broker_core::controller::log_election::{PartitionId, awaits_recovery};
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::record::Registration;
use jackdaw_storage::{Log, LogDir};
use uuid::Uuid;

use crate::broker::Broker;
use crate::cluster::state::{MissingPartitions, Refused};
use crate::spawn;
use crate::topics::absolute;
use crate::topics::dir_failures::has_failed;

/// The content of the file: a line for each missing directory id, and one with the topic id, the index and the value of each
/// partition. On a full disk, and from an earlier release, it has no partitions.
#[derive(Default)]
struct Stored {
    disks: BTreeSet<String>,
    partitions: MissingPartitions,
}

impl Stored {
    /// Merges the files of these directories.
    fn read<'a>(dirs: impl Iterator<Item = &'a LogDir>) -> Stored {
        let mut stored = Stored::default();
        for line in dirs.flat_map(LogDir::missing_disks) {
            let mut words = line.split(' ');
            match words.next().and_then(|id| id.parse().ok()).zip(words.next().and_then(|index| index.parse().ok())) {
                Some(id) => {
                    let eligible_on = words.next().map(Arc::from);
                    let merged = stored.partitions.entry(id).or_insert_with(|| eligible_on.clone());
                    merged.take_if(|merged| Some(&*merged) != eligible_on.as_ref());
                }
                None => drop(stored.disks.insert(line)),
            }
        }
        stored
    }
}

fn dirs(broker: &Broker) -> impl Iterator<Item = &LogDir> {
    broker.flushers().iter().map(|it| &**it.dir())
}

fn id_of(dir: &LogDir) -> String {
    dir.directory_id().to_string()
}

/// The logs of `dir` that belong to a topic of `image`.
fn logs_of<'a>(image: &'a Image, dir: &LogDir) -> impl Iterator<Item = (PartitionId, Arc<Log>)> + use<'a> {
    dir.logs().into_iter().filter_map(|log| {
        // A log from before topic ids has none.
        let topic = image.topic(log.topic()).filter(|it| it.id == log.topic_id() || log.topic_id().is_nil())?;
        Some(((topic.id, log.partition()), log))
    })
}

fn is_eligible(partition: &PartitionImage, node: i32) -> bool {
    partition.isr.contains(&node) || partition.elr().contains(&node)
}

/// Finds the logs that are not on this broker's disks, if it has returned without a disk, or if they await their election after a
/// recovery of the quorum. Must be called before the logs are hosted, which recreates those empty. Blocks.
///
/// # Errors
/// No directory can record that a log is outdated, so the next startup would let it lead.
pub(crate) fn find(broker: &Broker) -> Result<(), Refused> {
    let (catalog, node) = (broker.topics.quorum().catalog(), broker.node_id());
    let image = catalog.image();
    let known = image.brokers.get(&node).map(|it| &it.registration);
    let registered = known.map_or(&[][..], |it| &it.dirs);
    let is_absent = |id: &&String| !dirs(broker).any(|dir| id_of(dir) == **id);
    let newly_absent: Vec<&str> = registered.iter().filter(is_absent).map(String::as_str).collect();
    let kept_dir = newly_absent.len() < registered.len();
    // A directory that has been away has an outdated file.
    let stored = Stored::read(dirs(broker).filter(|dir| !kept_dir || registered.contains(&id_of(dir))));
    let absent: BTreeSet<&String> = registered.iter().chain(&stored.disks).filter(is_absent).collect();
    if let Some(known) = known.filter(|_| broker.flushers().len() > 1) {
        let replaced = if absent.is_empty() { replaced_only_copies(broker, image, &stored) } else { HashSet::new() };
        suspect_copies_of_lost_logs(broker, image, known, &replaced);
    }
    // Without any of its registered directories, the controller removes every replica itself.
    let outdated = known.filter(|_| kept_dir && !absent.is_empty()).map(|it| outdated_logs(broker, image, it, &stored));
    let outdated = outdated.unwrap_or_default();
    let any_absent = Arc::<str>::from(Vec::from_iter(absent.iter().map(|id| id.as_str())).join(","));
    let just_lost = Some(Arc::<str>::from(newly_absent.join(","))).filter(|ids| !ids.is_empty());
    let mut missing = MissingPartitions::new();
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            if (!absent.is_empty() || awaits_recovery(partition)) && partition.replicas.contains(&node) {
                let id = (topic.id, index);
                let mut eligible_on = stored.partitions.get(&id).unwrap_or(&just_lost).as_ref();
                if outdated.contains(&id) {
                    eligible_on = eligible_on.or(just_lost.as_ref()).or(Some(&any_absent));
                }
                missing.insert(id, eligible_on.cloned().filter(|_| is_eligible(partition, node)));
            }
        }
    }
    if missing.is_empty() && stored.disks.is_empty() {
        return Ok(());
    }
    let (lacked_disk, mut returned) = (stored.disks.iter().any(|id| is_absent(&id)), HashSet::new());
    for (id, log) in dirs(broker).flat_map(|dir| logs_of(image, dir)) {
        // An earlier startup may have created this log in place of the missing one.
        let is_replacement =
            if stored.partitions.is_empty() { log.log_end_offset() == 0 } else { stored.partitions.contains_key(&id) };
        if lacked_disk && is_replacement {
            continue;
        }
        if !outdated.contains(&id) {
            missing.remove(&id);
        } else if missing.get(&id).is_some_and(Option::is_none) {
            returned.insert(id);
        }
    }
    let awaits_disk = outdated.iter().any(|id| missing.get(id).is_some_and(Option::is_some));
    let state = &broker.lifecycle.missing_logs;
    *state.partitions.lock() = missing;
    state.returned.get_or_init(|| returned);
    if !absent.is_empty() {
        state.description.get_or_init(|| describe(broker, image, &absent));
    }
    if !absent.is_empty() || !stored.disks.is_empty() {
        *state.disks.lock() = absent.into_iter().cloned().collect();
        store(broker);
    }
    // Each directory needs a record of its own, because the others may be absent at the next startup.
    let is_recorded = |dir: &LogDir| {
        let stored = Stored::read(std::iter::once(dir)).partitions;
        let is_stored = |id| stored.get(&id) == state.partitions.lock().get(&id);
        logs_of(image, dir).all(|(id, _)| !outdated.contains(&id) || is_stored(id))
            || dir.set_all_moved().is_ok()
            || !dir.is_online()
    };
    let are_recorded = outdated.is_empty() || dirs(broker).all(is_recorded);
    if !are_recorded || (awaits_disk && Stored::read(dirs(broker)).partitions.is_empty()) {
        let reason = "a log directory is absent, and the file missing-disk cannot be written in the other ones: mount that \
                      directory, or free some disk space";
        return Err(Refused { reason: reason.to_owned() });
    }
    broker.topics.mark_outdated(outdated);
    Ok(())
}

/// The ids of these directories as in `meta.properties`, with the paths that the metadata has.
fn describe(broker: &Broker, image: &Image, ids: &BTreeSet<&String>) -> String {
    let with_path = |id: &&String| {
        let Ok(parsed) = Uuid::parse_str(id) else { return "one whose id a full disk could not store".to_owned() };
        let text = BASE64_URL_SAFE_NO_PAD.encode(parsed);
        match image.log_dirs.get(&broker.node_id()).and_then(|paths| paths.get(*id)) {
            Some(path) if dirs(broker).any(|dir| absolute(dir.path()).as_os_str() == &**path) => {
                format!("{path} (id {text}), where another directory is now")
            }
            Some(path) => format!("{path} (id {text})"),
            None => format!("id {text}"),
        }
    };
    Vec::from_iter(ids.iter().map(with_path)).join(", ")
}

/// Whether `dir` was one of the broker's directories in its last broker epoch.
fn was_present(dir: &LogDir, known: &Registration) -> bool {
    // A copy of a directory under a new id has the epoch of its clean shutdown.
    known.dirs.contains(&id_of(dir)) || dir.previous_broker_epoch() == known.epoch
}

/// The replicas that were being copied again in place of those on an absent disk, and of which only one log is found.
fn replaced_only_copies(broker: &Broker, image: &Image, stored: &Stored) -> HashSet<PartitionId> {
    let mut copies: HashMap<PartitionId, usize> = HashMap::new();
    for (id, _) in dirs(broker).filter(|_| !stored.partitions.is_empty()).flat_map(|dir| logs_of(image, dir)) {
        *copies.entry(id).or_default() += 1;
    }
    copies.retain(|id, count| *count == 1 && stored.partitions.get(id).is_some_and(Option::is_none));
    copies.into_keys().collect()
}

/// A log that another directory has lost is missing, even if an outdated copy of it is found. The checkpoint of that directory shows
/// the loss. Until it names a log that replaces one of an absent disk, `replaced` does.
fn suspect_copies_of_lost_logs(broker: &Broker, image: &Image, known: &Registration, replaced: &HashSet<PartitionId>) {
    // A new directory has only logs that an operator has moved there.
    for dir in dirs(broker).filter(|dir| !dir.is_fresh()) {
        let was_used = !has_failed(image, broker.node_id(), dir) && was_present(dir, known);
        let is_outdated = |(id, log): &(PartitionId, Arc<Log>)| {
            let (topic, index) = (log.topic(), log.partition());
            // The directory that a log was moved from just before a crash has lost it too.
            (!was_used || dir.was_moved(topic, index))
                && (dirs(broker).any(|it| it.has_lost_log(topic, index)) || replaced.contains(id))
        };
        let logs: Vec<_> = logs_of(image, dir).filter(is_outdated).map(|(_, log)| log).collect();
        if let Err(error) = dir.add_suspects(&logs, "a later copy in another log directory is missing") {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot record the suspect logs");
        }
    }
}

/// The logs that others may have replaced on a disk that is absent now: those that were being moved, and those of a directory that
/// was away or failed in the last broker epoch, as when a disk is mounted over the directory that stood in for it.
fn outdated_logs(broker: &Broker, image: &Image, known: &Registration, stored: &Stored) -> HashSet<PartitionId> {
    let (mut outdated, mut current) = (HashSet::new(), HashSet::new());
    // Then every log that the file does not list is still here.
    let has_same_dirs =
        !stored.partitions.is_empty() && known.dirs.iter().all(|id| dirs(broker).any(|dir| id_of(dir) == *id));
    for dir in dirs(broker) {
        let (dir_id, has_failed) = (id_of(dir), has_failed(image, broker.node_id(), dir));
        let was_used = !has_failed && was_present(dir, known);
        for (id, log) in logs_of(image, dir) {
            let was_moved = dir.was_moved(log.topic(), log.partition());
            let is_current = match stored.partitions.get(&id) {
                // Among several directories that vanished together, it may have been moved to another one.
                Some(Some(ids)) => **ids == dir_id || (ids.contains(&dir_id) && !has_failed && !was_moved),
                None if has_same_dirs => true,
                _ => was_used && !was_moved,
            };
            if is_current { &mut current } else { &mut outdated }.insert(id);
        }
    }
    &outdated - &current
}

/// Notes the replicas that have lost their eligibility, and forgets those that have rejoined the ISR: they lack nothing, even if
/// they are empty.
pub(super) fn update(broker: &Arc<Broker>, image: &Image) {
    let (state, node) = (&broker.lifecycle.missing_logs, broker.node_id());
    let mut partitions = state.partitions.lock();
    if partitions.is_empty() || image.broker_of_epoch(node, broker.lifecycle.epoch()).is_none() {
        return;
    }
    let mut has_changed = false;
    partitions.retain(|&(id, index), eligible_on| {
        let partition = image.topic_by_id(id).and_then(|it| it.partitions.get(index as usize));
        // The last eligible replica stays in the ISR without its log.
        let is_open = || broker.topics.partition_by_id(id, index).is_some();
        let is_missing =
            partition.is_some_and(|it| it.replicas.contains(&node) && !(it.isr.contains(&node) && is_open()));
        let is_ineligible = !partition.is_some_and(|it| is_eligible(it, node));
        has_changed |= !is_missing || eligible_on.take_if(|_| is_ineligible).is_some();
        is_missing
    });
    if has_changed && !state.is_store_due.swap(true, Ordering::AcqRel) {
        // Not awaited, because a disk may hang.
        let broker = broker.clone();
        drop(spawn::blocking(move || store(&broker)));
    }
}

fn store(broker: &Broker) {
    let state = &broker.lifecycle.missing_logs;
    let disks = state.disks.lock();
    state.is_store_due.store(false, Ordering::Release);
    let partitions = if disks.is_empty() { MissingPartitions::new() } else { state.partitions.lock().clone() };
    let mut lines = if partitions.is_empty() { Vec::new() } else { disks.clone() };
    lines.extend(partitions.into_iter().map(|((id, index), eligible_on)| match eligible_on {
        Some(ids) => format!("{id} {index} {ids}"),
        None => format!("{id} {index}"),
    }));
    // A log that has rejoined the ISR leaves the file only once a checkpoint names it.
    dirs(broker).for_each(|dir| drop(dir.checkpoint()));
    for dir in dirs(broker) {
        if let Err(error) = dir.set_missing_disks(&lines) {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot record whether a disk is missing");
        }
    }
}
