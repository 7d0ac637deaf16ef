//! The only way to truncate, restart or remove a log: [`discard`] keeps the records, and then permits their removal.
//!
//! The records of one call are an *entry*: a directory `TOPIC-PARTITION.ID-discarded` in the log directory, with segment files
//! and a description. `entry` has the description, `keep` writes the files, `index` lists the entries, and `store` releases them.
//! `space` has the rule by which deleted topics are evicted. There may be a day's worth of those, so startup only lists their names:
//! whatever needs them reads them first.
//! Retention, compaction and DeleteRecords remove segments by themselves, because they are meant to erase records. After the
//! retention was shortened, the leader first keeps the expired segments with [`keep_expired`].

mod entry;
mod index;
mod keep;
mod space;
mod store;

use std::cell::Cell;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use uuid::Uuid;

use crate::disk::{DataFile, Disk, What};
use crate::error::StorageError;
use crate::names::{set_aside_name, soft_deleted_name};
use crate::segment::Segment;

pub use entry::{DESCRIPTION, DISCARDED, Entry, Reason, STRAY, Severity};
pub use index::Kept;
pub(crate) use keep::{Part, log_bytes};
pub use store::Limits;
pub(crate) use store::{Store, is_short_of_space};

/// A soft-deleted log to bring back.
#[derive(Debug, Clone)]
pub struct Undeleted {
    /// Its entry.
    pub kept: Arc<Kept>,
    /// The present name of its topic.
    pub topic: Arc<str>,
    /// Tiered storage has the records from this offset up to the kept ones.
    pub log_start: i64,
}

/// Which records are discarded, and why.
pub(crate) struct Request<'a> {
    pub(crate) disk: &'a Disk,
    pub(crate) topic: &'a Arc<str>,
    pub(crate) partition: i32,
    pub(crate) topic_id: Uuid,
    pub(crate) reason: Reason,
    /// Without the offsets that retention or a user has deleted.
    pub(crate) offsets: Range<i64>,
    /// The log's next start offset, if those below it are kept only because they may not be the ones that were deleted.
    pub(crate) restart_offset: i64,
    pub(crate) high_watermark: i64,
    /// Records below it may be committed although the high watermark is lower, because that is from a checkpoint.
    pub(crate) unconfirmed_end: i64,
}

/// Where those records are.
pub(crate) enum Records<'a> {
    /// In these files of a log that continues, by offset.
    Files(Vec<Part>),
    /// In a partition's directory, which nothing writes to any more.
    Directory(&'a Path),
    /// In such a directory, which [`prepare`] has described as this entry. The file system was synced since.
    Prepared(&'a Entry),
}

/// Describes a partition's directory without a sync, so that many can share one. After `None`, [`discard`] tries it again, and
/// reports the cause.
pub(crate) fn prepare(store: &Store, request: &Request<'_>, path: &Path) -> Option<Entry> {
    let mut entry = request.entry();
    (store.rejection(request.disk).is_none() && keep::prepare_unsynced(request.disk, path, &mut entry).is_ok())
        .then_some(entry)
}

/// Keeps the records durably, as far as there is space, and then calls `remove`, which takes them out of their log.
/// `store` is `None` if the log has outlived its directory: the next startup then finds the entry.
///
/// # Errors
/// Those of `remove`. If the disk fails, no file can be opened, or committed records do not fit before that, the log is unchanged.
pub(crate) fn discard<T>(
    store: Option<&Store>,
    request: &Request<'_>,
    records: Records<'_>,
    remove: impl FnOnce(&Permit<'_>) -> Result<T, StorageError>,
) -> Result<T, StorageError> {
    let mut permit = Permit { request, destination: None, is_linked: false, outcome: Cell::new(Outcome::Unchanged) };
    let is_stray = request.reason == Reason::Stray;
    let may_return = is_stray || request.reason == Reason::SoftDeleted;
    if !may_return && (!request.reason.is_kept() || request.offsets.is_empty()) {
        return remove(&permit);
    }
    let detached = Store::default();
    let (store, disk) = (store.unwrap_or(&detached), request.disk);
    let name = match request.reason {
        Reason::SoftDeleted => soft_deleted_name(request.topic, request.partition),
        Reason::Stray => set_aside_name(request.topic, request.partition, STRAY),
        _ => set_aside_name(request.topic, request.partition, DISCARDED),
    };
    let (path, mut entry) = (disk.root().join(&name), request.entry());
    let mut failure = match &records {
        Records::Files(parts) => keep::files(disk, store, parts, &mut entry, &path)?,
        Records::Directory(directory) => keep::directory(disk, store, directory, &mut entry)?,
        Records::Prepared(prepared) => {
            entry.clone_from(prepared);
            None
        }
    };
    match records {
        Records::Files(_) => permit.is_linked = entry.has_records(),
        Records::Directory(_) | Records::Prepared(_) => {
            permit.destination = (is_stray || failure.is_none()).then(|| path.clone())
        }
    }
    let result = remove(&permit);
    match permit.outcome.get() {
        Outcome::Unchanged if matches!(records, Records::Files(_)) => store::remove_unlisted(disk, &path),
        // A directory of a container's image is renamed file by file, so some may be under the new name.
        Outcome::Unchanged => {}
        outcome => {
            if outcome == Outcome::Erased {
                entry.kept_from = entry.end_offset;
                failure.get_or_insert_with(|| keep::FULL.to_owned());
            }
            report(&entry, &path, failure.filter(|_| !is_stray));
            store.add(disk, name, entry);
        }
    }
    result
}

/// Whether records that retention is about to delete can be kept. If not, it logs that they are erased.
pub(crate) fn accepts_expired(store: &Store, request: &Request<'_>) -> Result<bool, StorageError> {
    if store.is_disabled() {
        return Ok(false);
    }
    let rejection = store.rejection_of_expired(request.disk)?;
    if let Some(cause) = rejection {
        request.expired_entry().report_erased(request.offsets.clone(), cause);
    }
    Ok(rejection.is_none())
}

/// Keeps whole segments durably, as far as there is space, and leaves them in their log.
pub(crate) fn keep_expired(store: &Store, request: &Request<'_>, parts: &[Part]) -> Result<(), StorageError> {
    let name = set_aside_name(request.topic, request.partition, DISCARDED);
    let path = request.disk.root().join(&name);
    let mut entry = request.expired_entry();
    let failure = keep::files(request.disk, store, parts, &mut entry, &path)?;
    report(&entry, &path, failure);
    store.add(request.disk, name, entry);
    Ok(())
}

impl Request<'_> {
    /// The description of records that are deleted on purpose, so that their removal is no incident.
    fn expired_entry(&self) -> Entry {
        Entry { severity: Severity::Ordinary, ..self.entry() }
    }

    /// The description, while nothing is kept yet.
    fn entry(&self) -> Entry {
        let first_offset = self.offsets.start;
        // A leader's high watermark can pass its own sync. If recovery truncates below it, the replica is suspect, and only the
        // election shows whether the partition has lost anything.
        let is_committed =
            first_offset.max(self.restart_offset) < self.high_watermark && self.reason != Reason::Recovery;
        let severity = match self.reason.may_lose_records() {
            true if is_committed => Severity::Incident,
            true if first_offset < self.unconfirmed_end.max(self.restart_offset) => Severity::Unconfirmed,
            _ if matches!(self.reason, Reason::Displaced | Reason::Restored) => Severity::Unconfirmed,
            _ => Severity::Ordinary,
        };
        Entry {
            topic: Arc::clone(self.topic),
            partition: self.partition,
            topic_id: self.topic_id,
            reason: self.reason,
            severity,
            time_ms: -1,
            first_offset,
            end_offset: self.offsets.end,
            kept_from: self.offsets.end,
            high_watermark: self.high_watermark,
            log_bytes: 0,
        }
    }
}

fn report(entry: &Entry, path: &Path, failure: Option<String>) {
    let Entry { topic, partition, first_offset, high_watermark, .. } = entry;
    let (reason, last_offset) = (entry.reason.name(), entry.end_offset - 1);
    let kept_in = entry.has_records().then(|| tracing::field::display(path.display()));
    if entry.severity == Severity::Incident {
        tracing::error!(
            %topic, partition, reason, first_offset, last_offset, high_watermark, kept_in,
            "discarded committed records (below this replica's high watermark); `jackdaw log discarded` lists and prints \
             those that are kept"
        );
    } else if entry.has_records() && entry.reason == Reason::Restored {
        tracing::warn!(
            %topic, partition, reason, first_offset, last_offset, kept_in,
            "a restored log has records below the partition's log start offset, so they are set aside; \
             `jackdaw log discarded` prints them"
        );
    } else if entry.has_records() && !matches!(entry.reason, Reason::Stray | Reason::SoftDeleted) {
        tracing::info!(%topic, partition, reason, first_offset, last_offset, kept_in, "set discarded records aside");
    }
    if let Some(cause) = failure {
        entry.report_erased(*first_offset..entry.kept_from, &cause);
    }
}

/// What became of the records' place in the log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Unchanged,
    Removed,
    /// Their directory had to be deleted instead of renamed.
    Erased,
}

/// The operations that take records out of a log. Only [`discard`] creates a permit.
pub(crate) struct Permit<'a> {
    request: &'a Request<'a>,
    /// The name under which the partition's directory is kept.
    destination: Option<PathBuf>,
    is_linked: bool,
    outcome: Cell<Outcome>,
}

impl Permit<'_> {
    /// Removes a segment from its log.
    pub(crate) fn remove_segment(&self, segment: &Segment, delay_ms: i64) -> Result<(), StorageError> {
        self.outcome.set(Outcome::Removed);
        // A second name would keep the blocks allocated when the entry is evicted.
        segment.remove(if self.is_linked { 0 } else { delay_ms })
    }

    /// Shortens a segment's file in place, and syncs it.
    pub(crate) fn shorten(&self, file: &DataFile, len: u64) -> Result<(), StorageError> {
        self.outcome.set(Outcome::Removed);
        file.set_len(self.request.disk, len)?;
        // Before the next append: a crash must not mix the removed records with those in their place.
        file.sync(self.request.disk)
    }

    /// Gives up records without changing a file: they are below the log start offset, or only in the journal.
    pub(crate) fn give_up(&self) {
        self.outcome.set(Outcome::Removed);
    }

    /// Replaces a segment's file by `copy`, which has the part that stays.
    pub(crate) fn replace(&self, segment: &Segment, copy: &Path) -> Result<(), StorageError> {
        self.outcome.set(Outcome::Removed);
        self.request.disk.rename(copy, &segment.path("log"))
    }

    /// Renames a partition's directory: to its entry, whose path is returned, or else for deletion after `delay_ms`. The caller
    /// syncs the log directory.
    pub(crate) fn remove_directory(&self, path: &Path, delay_ms: i64) -> Result<Option<PathBuf>, StorageError> {
        let Request { disk, topic, partition, reason, .. } = self.request;
        let deleted = disk.root().join(set_aside_name(topic, *partition, "delete"));
        if let Some(destination) = &self.destination {
            match disk.rename_dir(path, destination) {
                Ok(()) => {
                    self.outcome.set(Outcome::Removed);
                    // By this name, startup distinguishes a deleted log from a lost one.
                    if *reason == Reason::SoftDeleted && disk.create_dir(&deleted).is_ok() {
                        disk.trash.add(What::Directory(deleted), delay_ms);
                    }
                    return Ok(Some(destination.clone()));
                }
                Err(error) if error.is_full_disk() && *reason != Reason::Stray => {}
                Err(error) => return Err(error),
            }
        }
        if disk.set_dir_deleted(path, &deleted)? {
            disk.trash.add(What::Directory(deleted), delay_ms);
        }
        self.outcome.set(Outcome::Erased);
        Ok(None)
    }

    /// Removes a directory that is not kept, at once.
    pub(crate) fn erase_directory(&self, path: &Path) -> Result<(), StorageError> {
        self.outcome.set(Outcome::Erased);
        self.request.disk.remove_dir_all(path)
    }
}
