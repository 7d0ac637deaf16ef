//! The replicas whose logs are on a disk that this broker has returned without.
//!
//! The disk may only need to be mounted, so a log that replaces one of them proves nothing until it has joined the ISR. From then
//! on, the log on that disk is outdated. The registration replaces the broker's disks in the metadata, so the file `missing-disk` in
//! each log directory keeps both facts for the next startup.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use jackdaw_broker_core::controller::log_election::{PartitionId, awaits_recovery};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::{Log, LogDir};

use crate::broker::Broker;
use crate::spawn;

/// Marks a line of the file whose replica was the only eligible one.
const IRREPLACEABLE: &str = "irreplaceable";

/// As in [`MissingLogs`](crate::cluster::state::MissingLogs).
type Partitions = HashMap<PartitionId, bool>;

/// The files of all directories: a line for each missing directory id, and one for each partition. On a full disk, and from an
/// earlier release, a file has no partitions.
#[derive(Default)]
struct Stored {
    disks: BTreeSet<String>,
    partitions: Partitions,
}

impl Stored {
    fn read(broker: &Broker) -> Stored {
        let mut stored = Stored::default();
        for line in dirs(broker).flat_map(LogDir::missing_disks) {
            let mut words = line.split(' ');
            match words.next().and_then(|id| id.parse().ok()).zip(words.next().and_then(|index| index.parse().ok())) {
                Some(id) => *stored.partitions.entry(id).or_insert(true) &= words.next() == Some(IRREPLACEABLE),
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

/// Finds the logs that are not on this broker's disks, if it has returned without a disk, or if they await their election after a
/// recovery of the quorum. Must be called before the logs are hosted, which recreates those empty. Blocks.
pub(crate) fn find(broker: &Broker) {
    let (catalog, node, stored) = (broker.topics.quorum().catalog(), broker.node_id(), Stored::read(broker));
    let image = catalog.image();
    let is_absent = |id: &&String| !dirs(broker).any(|dir| id_of(dir) == **id);
    let registered = image.brokers.get(&node).map_or(&[][..], |it| &it.registration.dirs);
    let absent: BTreeSet<&String> = registered.iter().chain(&stored.disks).filter(is_absent).collect();
    let lacked_disk = stored.disks.iter().any(|id| is_absent(&id));
    // Without any of its registered directories, the controller removes every replica itself.
    if (1..registered.len()).contains(&registered.iter().filter(is_absent).count()) {
        broker.topics.mark_outdated(outdated_logs(broker, image, &stored));
    }
    let mut missing = Partitions::new();
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            if (!absent.is_empty() || awaits_recovery(partition)) && partition.replicas.contains(&node) {
                let is_only_eligible = partition.isr.iter().chain(partition.elr()).eq([&node]);
                let id = (topic.id, index);
                missing.insert(id, is_only_eligible && stored.partitions.get(&id).copied().unwrap_or(!lacked_disk));
            }
        }
    }
    if missing.is_empty() && stored.disks.is_empty() {
        return;
    }
    for (id, log) in dirs(broker).flat_map(|dir| logs_of(image, dir)) {
        // An earlier startup may have created this log in place of the missing one.
        let is_replacement =
            if stored.partitions.is_empty() { log.log_end_offset() == 0 } else { stored.partitions.contains_key(&id) };
        if !(lacked_disk && is_replacement) {
            missing.remove(&id);
        }
    }
    let state = &broker.lifecycle.missing_logs;
    *state.partitions.lock() = missing;
    if !absent.is_empty() || !stored.disks.is_empty() {
        *state.disks.lock() = absent.into_iter().cloned().collect();
        store(broker);
    }
}

/// The logs that only a directory has which was not in use in the last broker epoch. Another log may have replaced them on a disk
/// that is absent now, as when a disk is mounted over the directory that stood in for it.
fn outdated_logs(broker: &Broker, image: &Image, stored: &Stored) -> HashSet<PartitionId> {
    let Some(known) = image.brokers.get(&broker.node_id()).map(|it| &it.registration) else { return HashSet::new() };
    // A copy of a directory under a new id has the epoch of its clean shutdown.
    let was_used = |dir: &&LogDir| known.dirs.contains(&id_of(dir)) || dir.previous_broker_epoch() == known.epoch;
    let (used, returned): (Vec<_>, Vec<_>) = dirs(broker).partition(was_used);
    let mut outdated = HashSet::new();
    for dir in returned {
        let was_missed = stored.disks.contains(&id_of(dir));
        let is_irreplaceable = |id: &PartitionId| was_missed && stored.partitions.get(id) == Some(&true);
        outdated.extend(logs_of(image, dir).map(|(id, _)| id).filter(|id| !is_irreplaceable(id)));
    }
    for (id, _) in used.into_iter().flat_map(|dir| logs_of(image, dir)) {
        outdated.remove(&id);
    }
    outdated
}

/// Forgets the replicas that have rejoined the ISR: they lack nothing, even if they are empty.
pub(super) fn forget_rejoined(broker: &Arc<Broker>, image: &Image) {
    let (state, node) = (&broker.lifecycle.missing_logs, broker.node_id());
    let mut partitions = state.partitions.lock();
    if partitions.is_empty() || image.broker_of_epoch(node, broker.lifecycle.epoch()).is_none() {
        return;
    }
    let count = partitions.len();
    partitions.retain(|&(id, index), _| {
        let partition = image.topic_by_id(id).and_then(|it| it.partitions.get(index as usize));
        // The last eligible replica is elected without its log, until a heartbeat reports it as offline.
        let is_open = || broker.topics.partition_by_id(id, index).is_some();
        partition.is_some_and(|it| it.replicas.contains(&node) && !(it.isr.contains(&node) && is_open()))
    });
    if partitions.len() < count && !state.is_store_due.swap(true, Ordering::AcqRel) {
        // Not awaited, because a disk may hang.
        let broker = broker.clone();
        drop(spawn::blocking(move || store(&broker)));
    }
}

fn store(broker: &Broker) {
    let state = &broker.lifecycle.missing_logs;
    let disks = state.disks.lock();
    state.is_store_due.store(false, Ordering::Release);
    let partitions = if disks.is_empty() { Partitions::new() } else { state.partitions.lock().clone() };
    let mut lines = if partitions.is_empty() { Vec::new() } else { disks.clone() };
    lines.extend(partitions.into_iter().map(|((id, index), is_irreplaceable)| match is_irreplaceable {
        true => format!("{id} {index} {IRREPLACEABLE}"),
        false => format!("{id} {index}"),
    }));
    for dir in dirs(broker) {
        if let Err(error) = dir.set_missing_disks(&lines) {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot record whether a disk is missing");
        }
    }
}
