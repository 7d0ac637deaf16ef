//! The replicas whose logs are on a disk that this broker has returned without.
//!
//! The disk may only need to be mounted, so a log that replaces one of them proves nothing until it has joined the ISR. The
//! registration replaces the broker's disks in the metadata, so the file `missing-disk` in each log directory keeps the list for
//! the next startup. Which log may lead does not depend on that file, but on the [copy ids](copy_ids).

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use jackdaw_broker_core::controller::log_election::{PartitionId, awaits_recovery, locate};
use jackdaw_broker_core::metadata::copy_ids;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_storage::{Log, LogDir};
use uuid::Uuid;

use super::found_logs::is_of;
use crate::spawn;
use crate::topics::absolute;
use crate::topics::hosting::Hosting;

/// The content of the file: a line for each missing directory id, and one with the topic id and the index of each partition. On a
/// full disk, it has no partitions.
#[derive(Default)]
struct Stored {
    disks: BTreeSet<String>,
    partitions: HashSet<PartitionId>,
}

impl Stored {
    /// Merges the files of these directories.
    fn read<'a>(dirs: impl Iterator<Item = &'a LogDir>) -> Stored {
        let mut stored = Stored::default();
        for line in dirs.flat_map(LogDir::missing_disks) {
            let mut words = line.split(' ');
            match words.next().and_then(|id| id.parse().ok()).zip(words.next().and_then(|index| index.parse().ok())) {
                Some(id) => stored.partitions.insert(id),
                None => stored.disks.insert(line),
            };
        }
        stored
    }
}

fn dirs(hosting: &Hosting) -> impl Iterator<Item = &LogDir> {
    hosting.dirs.iter().map(|it| &**it.dir())
}

fn id_of(dir: &LogDir) -> String {
    dir.directory_id().to_string()
}

/// The logs of `dir` that belong to a topic of `image`.
fn logs_of<'a>(image: &'a Image, dir: &LogDir) -> impl Iterator<Item = (PartitionId, Arc<Log>)> + use<'a> {
    dir.logs().into_iter().filter_map(|log| {
        let topic = image.topic(log.topic()).filter(|it| is_of(&log, it))?;
        Some(((topic.id, log.partition()), log))
    })
}

fn is_eligible(image: &Image, id: PartitionId, node: i32) -> bool {
    locate(image, id).is_some_and(|(_, it)| it.isr.contains(&node) || it.elr().contains(&node))
}

/// Finds the logs that are not on this broker's disks, if it has returned without a disk, or if they await their election after a
/// recovery of the quorum. Must be called before the logs are hosted, which recreates those empty. Blocks.
pub(super) fn find(hosting: &Hosting, image: &Image) {
    let node = hosting.node_id;
    let registered = image.brokers.get(&node).map_or(&[][..], |it| &it.registration.dirs);
    let is_absent = |id: &&String| !dirs(hosting).any(|dir| id_of(dir) == **id);
    let kept_dir = !registered.iter().all(|id| is_absent(&id));
    // A directory that has been away has an outdated file.
    let stored = Stored::read(dirs(hosting).filter(|dir| !kept_dir || registered.contains(&id_of(dir))));
    let absent: BTreeSet<&String> = registered.iter().chain(&stored.disks).filter(is_absent).collect();
    let mut missing = HashSet::new();
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            if (!absent.is_empty() || awaits_recovery(partition)) && partition.replicas.contains(&node) {
                missing.insert((topic.id, index));
            }
        }
    }
    if missing.is_empty() && stored.disks.is_empty() {
        return;
    }
    let lacked_disk = stored.disks.iter().any(|id| is_absent(&id));
    for (id, log) in dirs(hosting).flat_map(|dir| logs_of(image, dir)) {
        // An earlier startup may have created this log in place of the missing one.
        let is_replacement =
            if stored.partitions.is_empty() { log.log_end_offset() == 0 } else { stored.partitions.contains(&id) };
        let is_current = absent.is_empty()
            || !hosting.is_unverified_copy(&log)
                && copy_ids::of(image, node, id)
                    .is_none_or(|it| it.next.is_none() && log.read_copy_id().is_ok_and(|id| it.admits(id)));
        let (is_unproven, is_eligible) = (lacked_disk && is_replacement, is_eligible(image, id, node));
        if is_current && (is_eligible || !is_unproven) {
            missing.remove(&id);
        }
    }
    let state = &hosting.verdicts.missing_logs;
    state.is_any_eligible.store(missing.iter().any(|id| is_eligible(image, *id, node)), Ordering::Relaxed);
    *state.partitions.lock() = missing;
    if !absent.is_empty() {
        state.description.get_or_init(|| describe(hosting, image, &absent));
    }
    if !absent.is_empty() || !stored.disks.is_empty() {
        *state.disks.lock() = absent.into_iter().cloned().collect();
        store(hosting);
    }
}

/// The ids of these directories as in `meta.properties`, with the paths that the metadata has.
fn describe(hosting: &Hosting, image: &Image, ids: &BTreeSet<&String>) -> String {
    let with_path = |id: &&String| {
        let Ok(parsed) = Uuid::parse_str(id) else { return "one whose id a full disk could not store".to_owned() };
        let text = BASE64_URL_SAFE_NO_PAD.encode(parsed);
        match image.log_dirs.get(&hosting.node_id).and_then(|paths| paths.get(*id)) {
            Some(path) if dirs(hosting).any(|dir| absolute(dir.path()).as_os_str() == &**path) => {
                format!("{path} (id {text}), where another directory is now")
            }
            Some(path) => format!("{path} (id {text})"),
            None => format!("id {text}"),
        }
    };
    Vec::from_iter(ids.iter().map(with_path)).join(", ")
}

/// Forgets the replicas that have rejoined the ISR: they lack nothing, even if they are empty. `image` has this
/// broker's registration.
pub(super) fn update(hosting: &Arc<Hosting>, image: &Image) {
    let (state, node) = (&hosting.verdicts.missing_logs, hosting.node_id);
    let mut partitions = state.partitions.lock();
    if partitions.is_empty() {
        return;
    }
    let before = partitions.len();
    partitions.retain(|&id| {
        // The last eligible replica stays in the ISR without its log.
        let is_open = || hosting.open_log(id).is_some();
        locate(image, id).is_some_and(|(_, it)| it.replicas.contains(&node) && !(it.isr.contains(&node) && is_open()))
    });
    state.is_any_eligible.store(partitions.iter().any(|id| is_eligible(image, *id, node)), Ordering::Relaxed);
    if partitions.len() < before && !state.is_store_due.swap(true, Ordering::AcqRel) {
        // Not awaited, because a disk may hang.
        let hosting = hosting.clone();
        drop(spawn::blocking(move || store(&hosting)));
    }
}

fn store(hosting: &Hosting) {
    let state = &hosting.verdicts.missing_logs;
    let disks = state.disks.lock();
    state.is_store_due.store(false, Ordering::Release);
    let partitions = if disks.is_empty() { HashSet::new() } else { state.partitions.lock().clone() };
    let mut lines = if partitions.is_empty() { Vec::new() } else { disks.clone() };
    lines.extend(partitions.into_iter().map(|(id, index)| format!("{id} {index}")));
    for dir in dirs(hosting) {
        if let Err(error) = dir.set_missing_disks(&lines) {
            tracing::warn!(dir = %dir.path().display(), %error, "cannot record whether a disk is missing");
        }
    }
}
