//! What was deleted and is still on the disk, under a name that no start reads: `file.delete.delay.ms` has to pass first,
//! so that whoever still reads it (a person with a tool, a copy being made) finishes.
//!
//! The crate has no clock: an entry's time begins when [`Trash::take_due`] first sees it.

use std::collections::{HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use rustix::io::Errno;

use super::pacing::{Permit, Work};
use super::{Disk, Operation};
use crate::error::StorageError;
use crate::names::{SEGMENT_FILES, deleted_path, deleted_stem, deleted_stem_of, temporary_name};

/// What waits for its time.
#[derive(Default)]
pub(crate) struct Trash {
    waiting: Mutex<Vec<Deleted>>,
    /// The waiting directories by their [`deleted_stem`]. Locked after `waiting`.
    directories: Mutex<HashMap<String, HashSet<PathBuf>>>,
}

/// One thing that was deleted.
struct Deleted {
    what: What,
    delay_ms: i64,
    since_ms: Option<i64>,
}

/// Where it is.
pub(crate) enum What {
    /// The renamed files of a segment.
    Segment { dir: Arc<Path>, base: i64 },
    /// The renamed directory of a partition.
    Directory(PathBuf),
}

impl What {
    /// The [`deleted_stem`] and the path of a directory.
    fn directory(&self) -> Option<(&str, &Path)> {
        let What::Directory(path) = self else { return None };
        Some((deleted_stem_of(path.file_name()?.to_str()?)?, path))
    }
}

impl Trash {
    /// Adds something that was renamed.
    pub(crate) fn add(&self, what: What, delay_ms: i64) {
        let mut waiting = self.waiting.lock();
        if let Some((stem, path)) = what.directory() {
            self.directories.lock().entry(stem.to_owned()).or_default().insert(path.to_owned());
        }
        waiting.push(Deleted { what, delay_ms, since_ms: None });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.lock().is_empty()
    }

    /// Takes out what has waited long enough; `None` takes all.
    pub(crate) fn take_due(&self, now_ms: Option<i64>) -> Vec<What> {
        let mut waiting = self.waiting.lock();
        if waiting.is_empty() {
            return Vec::new();
        }
        let mut due = Vec::new();
        for mut deleted in std::mem::take(&mut *waiting) {
            let is_due = now_ms.is_none_or(|now_ms| {
                // A clock that was set back begins again.
                let since = deleted.since_ms.filter(|&since| since <= now_ms).unwrap_or(now_ms);
                deleted.since_ms = Some(since);
                now_ms - since >= deleted.delay_ms
            });
            if is_due {
                due.push(deleted.what);
            } else {
                waiting.push(deleted);
            }
        }
        let mut directories = self.directories.lock();
        // A directory that was renamed again has another entry.
        due.retain(|what| {
            let Some((stem, path)) = what.directory() else { return true };
            let Some(paths) = directories.get_mut(stem) else { return false };
            let has_name = paths.remove(path);
            if paths.is_empty() {
                directories.remove(stem);
            }
            has_name
        });
        due
    }
}

impl Disk {
    /// Gives a file a second name, so that it outlives its deletion; `false` if the file system cannot do that.
    pub(crate) fn link(&self, from: &Path, to: &Path) -> Result<bool, StorageError> {
        const UNSUPPORTED: [Errno; 6] =
            [Errno::PERM, Errno::ACCESS, Errno::XDEV, Errno::MLINK, Errno::NOTSUP, Errno::NOSYS];
        self.change(Operation::Create, to, || match self.system.hard_link(from, to) {
            Err(error) if Errno::from_io_error(&error).is_some_and(|errno| UNSUPPORTED.contains(&errno)) => Ok(false),
            linked => linked.map(|()| true),
        })
    }

    /// The [`deleted_stem`] of each directory of a deleted log.
    pub(crate) fn deleted_stems(&self) -> Result<HashSet<String>, StorageError> {
        Ok(self.directories()?.iter().filter_map(|name| Some(deleted_stem_of(name)?.to_owned())).collect())
    }

    /// Renames the directories of a partition's deleted logs before it gets a new log: startup would take a loss of that log
    /// for a deletion. The next purge removes them.
    pub(crate) fn rename_deleted_logs(&self, topic: &str, partition: i32) -> Result<(), StorageError> {
        let paths = self.trash.directories.lock().remove(&deleted_stem(topic, partition));
        for path in paths.into_iter().flatten() {
            let renamed = self.root().join(temporary_name());
            if self.exists(&path)? && self.set_dir_deleted(&path, &renamed)? {
                self.trash.add(What::Directory(renamed), 0);
            }
        }
        Ok(())
    }

    /// Removes the directory of a deleted log, one file at a time unless `is_urgent`.
    pub(crate) fn remove_deleted_dir(&self, path: &Path, is_urgent: bool) -> Result<(), StorageError> {
        if !is_urgent && self.pacer().is_some() {
            for file in self.list(path).unwrap_or_default().iter().filter(|entry| !entry.is_dir) {
                let _permit = self.admit_removal(is_urgent);
                self.remove_file(&path.join(&file.name))?;
            }
        }
        self.remove_dir_all(path)
    }

    fn admit_removal(&self, is_urgent: bool) -> Option<Box<dyn Permit>> {
        let permit = self.pacer().filter(|_| !is_urgent && !self.is_full())?.request(Work::Deletion, "", 1);
        permit.wait();
        Some(permit)
    }

    /// Removes what is due; `None` takes all. See [`crate::LogDir::purge`]. With `is_urgent`, it waits for no other IO.
    pub(crate) fn empty_trash(&self, now_ms: Option<i64>, is_urgent: bool) -> usize {
        if self.failure().is_some() {
            return 0; // nothing can be removed any more
        }
        let due = self.trash.take_due(now_ms);
        for what in &due {
            let removed = match what {
                What::Directory(path) => self.remove_deleted_dir(path, is_urgent),
                What::Segment { dir, base } => {
                    let _permit = self.admit_removal(is_urgent);
                    SEGMENT_FILES.into_iter().try_for_each(|suffix| self.remove_file(&deleted_path(dir, *base, suffix)))
                }
            };
            if let Err(error) = removed {
                tracing::warn!(%error, "cannot remove deleted files; they stay on disk until the next startup");
            }
        }
        due.len()
    }
}
