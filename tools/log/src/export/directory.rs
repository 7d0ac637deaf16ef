//! Writes partition directories in Kafka's layout to a temporary location, then renames them into place.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use indicatif::ProgressBar;
use jackdaw_storage::inspect::{FileKind, encode_checkpoint, encode_topic_id_file, snapshot_for_kafka, topic_id_of};
use rustix::fs::Access;
use uuid::Uuid;

use super::{Destination, ExportError, Outgoing, epochs};
use crate::copy;
use crate::files::{self, FileError};
use crate::source::{self, FoundPartition};

/// Where folders were on their way once. Kafka does not start beside it.
const OLD_STAGING: &str = "jackdaw-export-staging";
const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";
const HIGH_WATERMARKS: &str = "replication-offset-checkpoint";
const LOG_STARTS: &str = "log-start-offset-checkpoint";
const CLEANED: &str = "cleaner-offset-checkpoint";
/// Longest name of a file on Linux.
const NAME_MAX: usize = 255;

/// The name of a partition's folder.
pub(super) fn name(found: &FoundPartition) -> String {
    format!("{}-{}", found.topic, found.partition)
}

/// The id in a folder's partition.metadata.
pub(super) fn topic_id(folder: &Path) -> Result<Option<Uuid>, FileError> {
    if !files::is_dir(folder)? {
        return Ok(None);
    }
    Ok(files::small(&folder.join("partition.metadata"))?.and_then(|bytes| topic_id_of(&bytes).ok()))
}

/// What would keep [`write_all`] from its end, as far as it can be known before anything is changed.
pub(super) fn check(destination: &Destination, outgoing: &[Outgoing<'_>]) -> Result<(), ExportError> {
    for (file, _) in OFFSETS.iter().filter(|_| destination.is_kafkas) {
        source::offsets(&destination.path, file)?;
    }
    let files = outgoing.iter().flat_map(|one| &one.found.files);
    for file in files.filter(|file| matches!(FileKind::of(&file.name), FileKind::ProducerSnapshot { .. })) {
        kafkas_snapshot(&file.path)?;
    }
    let there = destination.path.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    let may = rustix::fs::access(there, Access::WRITE_OK | Access::EXEC_OK);
    may.map_err(|errno| FileError::new("write to", there)(errno.into()))?;
    Ok(copy::check_room(&destination.path, outgoing.iter().map(|one| one.found))?)
}

/// Writes all folders and their lines in the checkpoints. Nothing is in place if it fails.
pub(super) fn write_all(destination: &Destination, outgoing: &[Outgoing<'_>]) -> Result<(), ExportError> {
    let existed = files::exists(&destination.path)?;
    std::fs::create_dir_all(&destination.path).map_err(FileError::new("create", &destination.path))?;
    remove(&destination.path.join(OLD_STAGING))?;
    // Until they are in place, they have names of folders that are to be deleted: after any interruption Kafka starts,
    // and removes them.
    let staged: Vec<PathBuf> = outgoing.iter().map(|one| destination.path.join(to_be_deleted(one.found))).collect();
    let done = stage(&staged, outgoing).and_then(|()| put_in_place(destination, &staged, outgoing));
    let cleaned = staged.iter().try_for_each(|folder| remove(folder));
    if done.is_err() && !existed {
        remove(&destination.path)?;
    }
    done.and(cleaned)
}

fn remove(path: &Path) -> Result<(), ExportError> {
    match std::fs::remove_dir_all(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(FileError::new("remove", path)(error).into()),
        _ => Ok(()),
    }
}

fn stage(staged: &[PathBuf], outgoing: &[Outgoing<'_>]) -> Result<(), ExportError> {
    let bar = ProgressBar::new(outgoing.iter().map(|one| one.found.bytes).sum());
    for (folder, one) in staged.iter().zip(outgoing) {
        std::fs::create_dir(folder).map_err(FileError::new("create", folder))?;
        for file in &one.found.files {
            let to = folder.join(&file.name);
            if matches!(FileKind::of(&file.name), FileKind::ProducerSnapshot { .. }) {
                std::fs::write(&to, kafkas_snapshot(&file.path)?).map_err(FileError::new("write", &to))?;
                continue;
            }
            let copied = copy::file(&file.path, &to, |n| bar.inc(n)).map_err(FileError::new("copy", &file.path))?;
            if copied != file.len {
                return Err(ExportError::Changed(file.path.clone()));
            }
            epochs::reset(one.found, &file.name, &to)?;
        }
        let to = folder.join("partition.metadata");
        std::fs::write(&to, encode_topic_id_file(one.topic_id)).map_err(FileError::new("write", &to))?;
    }
    bar.finish_and_clear();
    Ok(staged.iter().try_for_each(|folder| copy::sync_all(folder).map_err(FileError::new("sync", folder)))?)
}

fn kafkas_snapshot(path: &Path) -> Result<Vec<u8>, ExportError> {
    let bytes = files::small(path)?.unwrap_or_default();
    snapshot_for_kafka(&bytes).map_err(|reason| ExportError::BadFile { path: path.to_path_buf(), reason })
}

/// What was renamed, from where to where.
type Renamed = Vec<(PathBuf, PathBuf)>;

fn put_in_place(destination: &Destination, staged: &[PathBuf], outgoing: &[Outgoing<'_>]) -> Result<(), ExportError> {
    let mut renamed = Renamed::new();
    let done =
        rename_all(destination, staged, outgoing, &mut renamed).and_then(|()| write_checkpoints(destination, outgoing));
    if done.is_err() {
        for (from, to) in renamed.iter().rev() {
            if let Err(error) = std::fs::rename(to, from) {
                jackdaw_terminal::output::complain(&FileError::new("rename back", to)(error));
            }
        }
    }
    done
}

fn rename_all(
    destination: &Destination,
    staged: &[PathBuf],
    outgoing: &[Outgoing<'_>],
    renamed: &mut Renamed,
) -> Result<(), ExportError> {
    let mut rename = |from: PathBuf, to: PathBuf| {
        std::fs::rename(&from, &to).map_err(FileError::new("rename", &from))?;
        renamed.push((from, to));
        Ok::<(), FileError>(())
    };
    for (folder, one) in staged.iter().zip(outgoing) {
        let place = destination.path.join(name(one.found));
        if files::exists(&place)? {
            rename(place.clone(), destination.path.join(to_be_deleted(one.found)))?;
        }
        rename(folder.clone(), place)?;
    }
    Ok(copy::sync_dir(&destination.path).map_err(FileError::new("sync", &destination.path))?)
}

/// A folder of such a name is removed when Kafka starts.
fn to_be_deleted(found: &FoundPartition) -> String {
    let suffix = format!("-{}.{}-delete", found.partition, Uuid::new_v4().simple());
    let topic: String = found.topic.chars().take(NAME_MAX - suffix.len()).collect();
    format!("{topic}{suffix}")
}

type OffsetOf = fn(&FoundPartition) -> Option<i64>;

/// Checkpoints, and what goes into them. How far the cleaner came holds no more: it begins again.
const OFFSETS: [(&str, OffsetOf); 4] = [
    (RECOVERY_POINTS, |found| found.recovery_point),
    (HIGH_WATERMARKS, |found| found.high_watermark),
    (LOG_STARTS, |found| found.log_start.filter(|&start| start > 0)),
    (CLEANED, |_| None),
];

/// The lines of these partitions, among those of the others.
fn write_checkpoints(destination: &Destination, outgoing: &[Outgoing<'_>]) -> Result<(), ExportError> {
    for (file, offset_of) in OFFSETS {
        let path = destination.path.join(file);
        if file == CLEANED && !files::exists(&path)? {
            continue;
        }
        let known = if destination.is_kafkas { source::offsets(&destination.path, file)? } else { Default::default() };
        let mut lines: BTreeMap<(String, i32), i64> = known.into_iter().collect();
        for Outgoing { found, .. } in outgoing {
            let key = (found.topic.clone(), found.partition);
            match offset_of(found) {
                Some(offset) => lines.insert(key, offset),
                None => lines.remove(&key),
            };
        }
        let lines = lines.iter().map(|((topic, partition), offset)| (topic.as_str(), *partition, *offset));
        copy::replace(&path, &encode_checkpoint(lines)).map_err(FileError::new("write", &path))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
