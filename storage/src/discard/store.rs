//! The entries of one log directory: how long they stay, how much space they may take, and which are evicted first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use uuid::Uuid;

use super::entry::{DESCRIPTION, DISCARDED, Entry, Reason, STRAY, Severity};
use super::index::{Index, Kept};
use super::keep::{FULL, describe, log_bytes};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;
use crate::names::temporary_name;

/// Bounds the memory and the inodes that small entries take. The controller bounds those of deleted topics.
const MAX_ENTRIES: usize = 10_000;
const OVER_SHARE: &str = "they exceed log.discarded.max.disk.percent";
pub(super) const LOW_SPACE: &str = "the disk is nearly full";

/// How long discarded records are kept, and how much space they may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `log.discarded.retention.ms`
    pub retention_ms: i64,
    /// `log.discarded.max.disk.percent`
    pub disk_percent: u8,
}

impl Default for Limits {
    /// Until the settings are known, only the free space limits what is kept.
    fn default() -> Limits {
        Limits { retention_ms: i64::MAX, disk_percent: 100 }
    }
}

/// The entries of one log directory.
#[derive(Default)]
pub(crate) struct Store {
    /// Never locked across IO.
    index: Mutex<Index>,
    /// Held while the files of listed entries change.
    changing: Mutex<()>,
    limits: Mutex<Limits>,
    incidents: AtomicU64,
}

/// The files of one segment in an entry.
#[derive(Default)]
struct SegmentFiles {
    names: Vec<String>,
    bytes: u64,
}

impl SegmentFiles {
    /// A producer snapshot may have an offset at which no segment begins.
    fn has_data(&self) -> bool {
        self.names.iter().any(|name| name.ends_with(".log"))
    }
}

/// By base offset.
fn segments(disk: &Disk, path: &Path) -> Result<BTreeMap<i64, SegmentFiles>, StorageError> {
    let mut segments = BTreeMap::<i64, SegmentFiles>::new();
    for file in disk.list(path)? {
        let Some(base) = file.name.split_once('.').and_then(|(digits, _)| digits.parse().ok()) else { continue };
        let segment = segments.entry(base).or_default();
        segment.bytes += file.len;
        segment.names.push(file.name);
    }
    Ok(segments)
}

fn size_of_files(disk: &Disk, path: &Path) -> Result<u64, StorageError> {
    Ok(segments(disk, path)?.values().map(|segment| segment.bytes).sum())
}

/// An entry as its files have it, with their size. An interrupted eviction or an operator may have removed the first segments of a
/// soft-deleted log.
fn measure(disk: &Disk, path: &Path, mut entry: Entry) -> Result<(Entry, u64), StorageError> {
    let segments = segments(disk, path)?;
    let first = segments.iter().find(|(_, it)| it.has_data()).map_or(entry.end_offset, |(base, _)| *base);
    if entry.reason == Reason::SoftDeleted && first > entry.kept_from {
        (entry.kept_from, entry.log_bytes) = (first, log_bytes(disk, path)?);
    }
    Ok((entry, segments.values().map(|segment| segment.bytes).sum()))
}

/// Within a severity the largest entry is the least valuable, so that one which cannot stay anyway does not displace the others.
/// Deleted topics follow the other ordinary entries.
fn value(kept: &Kept) -> (Severity, bool, Reverse<u64>, i64) {
    let Entry { severity, reason, time_ms, .. } = kept.entry;
    (severity, reason == Reason::SoftDeleted, Reverse(kept.bytes), time_ms)
}

impl Store {
    /// Lists the entries on the disk. One that cannot be read is reported and left alone.
    pub(crate) fn load(&self, disk: &Disk) -> Result<(), StorageError> {
        for name in disk.directories()? {
            let Some((_, kind @ (DISCARDED | STRAY))) = name.rsplit_once('-') else { continue };
            let path = disk.root().join(&name);
            let read = || match disk.read_file(&path.join(DESCRIPTION)).map_err(|error| error.to_string())? {
                Some(bytes) => measure(disk, &path, Entry::decode(&bytes)?).map_err(|error| error.to_string()),
                None => Err(format!("{DESCRIPTION} is missing")),
            };
            match read() {
                // A stray stays one, even if an interrupted removal has described it otherwise.
                Ok((entry, _)) if kind == STRAY && entry.reason != Reason::Stray => {}
                Ok((entry, bytes)) => self.put(Kept { name: name.as_str().into(), entry, bytes, is_on_disk: true }),
                Err(_) if kind == STRAY => {}
                Err(error) => tracing::warn!(
                    path = %path.display(), error,
                    "cannot read an entry of discarded records, so it does not expire; delete it if it is not needed"
                ),
            }
        }
        Ok(())
    }

    /// Without the held entries.
    pub(crate) fn list(&self) -> Vec<Arc<Kept>> {
        self.index.lock().unheld()
    }

    pub(crate) fn hold(&self, topic_id: Uuid, is_held: bool) {
        self.index.lock().hold(topic_id, is_held);
    }

    /// The size of the held entries, and of the others that are selected.
    pub(crate) fn bytes(&self, is_selected: fn(&Kept) -> bool) -> u64 {
        let index = self.index.lock();
        index.held_bytes() + index.unheld().iter().filter(|kept| is_selected(kept)).map(|kept| kept.bytes).sum::<u64>()
    }

    /// Since the directory was opened.
    pub(crate) fn incidents(&self) -> u64 {
        self.incidents.load(Ordering::Relaxed)
    }

    pub(crate) fn set_limits(&self, limits: Limits) {
        *self.limits.lock() = limits;
    }

    /// The soft-deleted log of a partition. Of several, that of the last deletion.
    pub(crate) fn soft_deleted(&self, topic_id: Uuid, partition: i32) -> Option<Arc<Kept>> {
        let index = self.index.lock();
        let own = index.soft_deleted(topic_id, partition).take_while(|kept| kept.entry.partition == partition);
        own.max_by_key(|kept| kept.entry.time_ms).cloned()
    }

    /// Lists an entry as a startup would find it. None if it is gone.
    pub(crate) fn remeasure(&self, disk: &Disk, name: &str) -> Result<Option<Kept>, StorageError> {
        let _changing = self.changing.lock();
        let Some(listed) = self.index.lock().get(name).cloned() else { return Ok(None) };
        let (entry, bytes) = measure(disk, &disk.root().join(name), listed.entry.clone())?;
        let kept = Kept { entry, bytes, ..Kept::clone(&listed) };
        self.put(kept.clone());
        Ok(Some(kept))
    }

    /// Takes entries out of the list, so that nothing evicts them. Takes none if any has changed.
    pub(crate) fn take<'a>(&self, entries: impl Iterator<Item = &'a Kept> + Clone) -> bool {
        let _changing = self.changing.lock();
        let is_unchanged =
            entries.clone().all(|kept| self.index.lock().get(&kept.name).is_some_and(|it| **it == *kept));
        if is_unchanged {
            entries.for_each(|kept| self.unlist(kept));
        }
        is_unchanged
    }

    fn unlist(&self, kept: &Kept) {
        self.index.lock().remove(kept);
    }

    pub(crate) fn put(&self, kept: Kept) {
        self.index.lock().put(Arc::new(kept));
    }

    /// Lists a new entry.
    pub(super) fn add(&self, disk: &Disk, name: String, entry: Entry) {
        let is_incident = entry.severity == Severity::Incident;
        self.incidents.fetch_add(u64::from(is_incident), Ordering::Relaxed);
        let path = disk.root().join(&name);
        let is_renamed = || entry.reason == Reason::SoftDeleted && disk.exists(&path).unwrap_or(true);
        if entry.has_records() || is_incident || is_renamed() {
            // A size that cannot be measured now is measured at the next startup.
            let bytes = size_of_files(disk, &path).unwrap_or(0);
            let is_on_disk = disk.exists(&path).unwrap_or(true);
            self.put(Kept { name: name.into(), entry, bytes, is_on_disk });
        } else if entry.reason != Reason::Stray {
            remove_unlisted(disk, &path);
        }
    }

    /// Why nothing can be kept at present.
    pub(super) fn rejection(&self, disk: &Disk) -> Option<&'static str> {
        if self.limits.lock().retention_ms == 0 {
            return Some("log.discarded.retention.ms is 0");
        }
        disk.is_full().then_some(FULL)
    }

    /// Finds space for a copy of `bytes`, if necessary by evicting less valuable entries. Returns the cause if there is none.
    pub(super) fn reserve(
        &self,
        disk: &Disk,
        bytes: u64,
        severity: Severity,
    ) -> Result<Option<&'static str>, StorageError> {
        let (total, usable) = disk.total_and_usable()?;
        if bytes > self.share_of(total) {
            return Ok(Some(OVER_SHARE));
        }
        let missing = bytes.saturating_mul(2).saturating_sub(usable);
        if missing > 0 {
            let _changing = self.changing.lock();
            let mut victims = self.by_value();
            victims.retain(|kept| kept.entry.severity < severity);
            if victims.iter().map(|kept| kept.bytes).sum::<u64>() < missing {
                return Ok(Some(LOW_SPACE));
            }
            self.evict(disk, &victims, missing, LOW_SPACE)?;
        }
        Ok(None)
    }

    fn share_of(&self, total: u64) -> u64 {
        total / 100 * u64::from(self.limits.lock().disk_percent)
    }

    /// The entries that may be evicted, the least valuable first.
    fn by_value(&self) -> Vec<Arc<Kept>> {
        let mut entries = self.index.lock().all();
        entries.retain(|kept| kept.entry.reason != Reason::Stray);
        entries.sort_by_key(|kept| value(kept));
        entries
    }

    /// Removes the entries that have expired or were deleted by hand, and evicts what exceeds the budget. The broker decides when
    /// strays and soft-deleted logs expire.
    pub(crate) fn expire(&self, disk: &Disk, now_ms: i64) -> Result<(), StorageError> {
        let _changing = self.changing.lock();
        let (mut entries, retention_ms) = (self.list(), self.limits.lock().retention_ms);
        for stray in entries.iter().filter(|kept| kept.entry.reason == Reason::Stray) {
            if !disk.exists(&disk.root().join(&*stray.name))? {
                self.unlist(stray);
            }
        }
        entries.retain(|kept| !matches!(kept.entry.reason, Reason::Stray | Reason::SoftDeleted));
        entries.sort_by_key(|kept| value(kept));
        for (kept, following) in entries.iter().zip((0..entries.len()).rev()) {
            let entry = &kept.entry;
            // An operator closes a finding of the doctor by deleting the entry's directory.
            let is_open = |path: &Path| if kept.is_on_disk { disk.exists(path) } else { Ok(true) };
            if entry.time_ms < 0 {
                self.put(Kept { entry: Entry { time_ms: now_ms, ..entry.clone() }, ..Kept::clone(kept) });
            } else if now_ms.saturating_sub(entry.time_ms) >= retention_ms
                || (entry.severity != Severity::Ordinary && !is_open(&disk.root().join(&*kept.name))?)
            {
                self.remove(disk, kept)?;
            } else if following >= MAX_ENTRIES {
                entry.report_erased(entry.kept_from..entry.end_offset, "the log directory has too many entries");
                self.remove(disk, kept)?;
            }
        }
        self.evict_excess(disk)
    }

    fn evict_excess(&self, disk: &Disk) -> Result<(), StorageError> {
        let bytes @ 1.. = self.bytes(|kept| kept.entry.reason != Reason::Stray) else { return Ok(()) };
        if let excess @ 1.. = bytes.saturating_sub(self.share_of(disk.total_and_usable()?.0)) {
            self.evict(disk, &self.by_value(), excess, OVER_SHARE)?;
        }
        // They take no more than they leave free, so they are released well before the disk is full.
        if let excess @ 1.. = self.bytes(Kept::yields_space).saturating_sub(disk.total_and_usable()?.1).div_ceil(2) {
            let mut victims = self.by_value();
            victims.retain(|kept| kept.yields_space());
            self.evict(disk, &victims, excess, LOW_SPACE)?;
        }
        Ok(())
    }

    /// Evicts entries from a full disk, one severity at a time, until it has space again. Returns whether it has.
    pub(crate) fn release(&self, disk: &Disk) -> bool {
        let _changing = self.changing.lock();
        Severity::ALL.into_iter().any(|severity| {
            let mut victims = self.by_value();
            victims.retain(|kept| kept.entry.severity == severity && kept.yields_space() && kept.bytes > 0);
            // The next probe retries after a failure.
            !victims.is_empty() && self.evict(disk, &victims, u64::MAX, FULL).is_ok() && disk.probe_space()
        })
    }

    /// Frees `excess` bytes, segment by segment, from the first of `victims` on.
    fn evict(&self, disk: &Disk, victims: &[Arc<Kept>], mut excess: u64, cause: &str) -> Result<(), StorageError> {
        for kept in victims.iter().filter(|kept| kept.bytes > 0) {
            let (entry, path) = (&kept.entry, disk.root().join(&*kept.name));
            if excess == 0 {
                break;
            }
            let mut offset = entry.end_offset;
            if !disk.exists(&path)? {
                excess = excess.saturating_sub(kept.bytes);
                self.remove(disk, kept)?;
                continue;
            }
            for (base, segment) in segments(disk, &path)? {
                if excess == 0 && segment.has_data() {
                    offset = offset.min(base);
                    break;
                }
                excess = excess.saturating_sub(segment.bytes);
            }
            if offset > entry.kept_from {
                entry.report_erased(entry.kept_from..offset, cause);
            }
            if offset >= entry.end_offset && !entry.outlives_its_records() {
                self.remove(disk, kept)?;
            } else {
                self.trim(disk, kept, offset)?;
            }
        }
        Ok(())
    }

    /// Deletes the records below `offset` of the entry `name`, and the entry itself if none is left. An incident remains
    /// without its records, unless `offset` is `i64::MAX`.
    pub(crate) fn delete_before(&self, disk: &Disk, name: &str, offset: i64) -> Result<(), StorageError> {
        let _changing = self.changing.lock();
        let Some(kept) = self.index.lock().get(name).cloned() else { return Ok(()) };
        let (entry, is_incident) = (&kept.entry, kept.entry.severity == Severity::Incident);
        if offset == i64::MAX || (offset >= entry.end_offset && !is_incident) {
            return self.remove(disk, &kept);
        }
        let offset = offset.min(entry.end_offset);
        if offset <= entry.kept_from {
            return Ok(());
        }
        if !disk.exists(&disk.root().join(name))? {
            return self.remove(disk, &kept);
        }
        self.trim(disk, &kept, offset)?;
        if is_incident {
            entry.report_erased(entry.kept_from..offset, "DeleteRecords or retention.ms has deleted these offsets");
        }
        Ok(())
    }

    /// Removes the segments that end at or below `offset`, and hides the other records below it, as a log does.
    fn trim(&self, disk: &Disk, kept: &Kept, offset: i64) -> Result<(), StorageError> {
        let path = disk.root().join(&*kept.name);
        let segments = segments(disk, &path)?;
        let containing = segments.range(..=offset).rev().find(|(_, segment)| segment.has_data());
        let first = if offset >= kept.entry.end_offset { i64::MAX } else { containing.map_or(0, |(base, _)| *base) };
        for name in segments.range(..first).flat_map(|(_, segment)| &segment.names) {
            disk.remove_file(&path.join(name))?;
        }
        let bytes = segments.range(first..).map(|(_, segment)| segment.bytes).sum();
        let mut entry = Entry { kept_from: offset.max(kept.entry.kept_from), ..kept.entry.clone() };
        // Last, because it needs the space. After a failure the files say what is kept, and a deletion is retried.
        let described = describe(disk, &mut entry, &path);
        let is_done = described.is_ok() || bytes == 0 || entry.reason == Reason::SoftDeleted;
        let entry = if is_done { entry } else { kept.entry.clone() };
        self.put(Kept { entry, bytes, ..kept.clone() });
        unless_full(described).map(drop)
    }

    fn remove(&self, disk: &Disk, kept: &Kept) -> Result<(), StorageError> {
        erase(disk, &disk.root().join(&*kept.name))?;
        self.unlist(kept);
        Ok(())
    }
}

/// Removes the directory of an entry that is not listed, if it exists. After a failure, the next startup finds it.
pub(super) fn remove_unlisted(disk: &Disk, path: &Path) {
    if let Err(error) = erase(disk, path) {
        tracing::debug!(path = %path.display(), %error, "cannot remove an unused entry of discarded records");
    }
}

/// Renames the directory first, so that a crash leaves no incomplete entry.
fn erase(disk: &Disk, path: &Path) -> Result<(), StorageError> {
    let deleted = disk.root().join(temporary_name());
    if disk.exists(path)? && disk.set_dir_deleted(path, &deleted)? {
        disk.remove_dir_all(&deleted)?;
    }
    Ok(())
}
