//! The entries of one log directory: how long they stay, how much space they may take, and which are evicted first.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::Mutex;
use uuid::Uuid;

use super::entry::{DESCRIPTION, DISCARDED, Entry, Reason, STRAY, Severity};
use super::index::{Index, Kept};
use super::keep::{FULL, describe, log_bytes};
use super::space::{self, Footprint};
use crate::disk::{Disk, unless_full};
use crate::error::StorageError;
use crate::names::{is_soft_deleted_name, temporary_name};

/// Bounds the memory and the inodes that small entries take. Those of deleted topics have [their own rule](space).
const MAX_ENTRIES: usize = 10_000;
/// Expired records add an entry in each round of retention. They stop early, so that they do not displace the first ones.
const MAX_ENTRIES_FOR_EXPIRED: usize = MAX_ENTRIES / 10 * 9;
const MANY_ENTRIES: &str = "the log directory has too many entries";
const OVER_SHARE: &str = "they exceed log.discarded.max.disk.percent";
const FEW_BLOCKS: &str = "the disk is over 80 % full";
const FEW_INODES: &str = "over 80 % of the disk's inodes are used";
pub(super) const LOW_SPACE: &str = "the disk is nearly full";

/// How long discarded records are kept, and how much space they may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// `log.discarded.retention.ms`
    pub retention_ms: i64,
    /// `log.discarded.max.disk.percent`
    pub disk_percent: u8,
    /// Whether deleted topics count towards that share. They do if an operator has set it.
    pub includes_deleted_topics: bool,
}

impl Default for Limits {
    /// Until the settings are known, only the free space limits what is kept.
    fn default() -> Limits {
        Limits { retention_ms: i64::MAX, disk_percent: 100, includes_deleted_topics: true }
    }
}

/// The entries of one log directory.
#[derive(Default)]
pub(crate) struct Store {
    /// Never locked across IO.
    index: Mutex<Index>,
    /// The names of the soft-deleted logs that are not in the index yet. Locked while they are read.
    unread: Mutex<Vec<String>>,
    has_unread: AtomicBool,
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

/// The files of an entry.
#[derive(Default)]
struct Listing {
    /// By base offset.
    segments: BTreeMap<i64, SegmentFiles>,
    footprint: Footprint,
}

impl Listing {
    fn read(disk: &Disk, path: &Path) -> Result<Listing, StorageError> {
        let (files, mut segments) = (disk.list(path)?, BTreeMap::<i64, SegmentFiles>::new());
        let footprint = Footprint::of(files.iter().map(|file| file.len));
        for file in files {
            let Some(base) = file.name.split_once('.').and_then(|(digits, _)| digits.parse().ok()) else { continue };
            let segment = segments.entry(base).or_default();
            segment.bytes += file.len;
            segment.names.push(file.name);
        }
        Ok(Listing { segments, footprint })
    }

    fn kept(&self, name: Arc<str>, entry: Entry) -> Kept {
        let bytes = self.segments.values().map(|segment| segment.bytes).sum();
        Kept { name, entry, bytes, footprint: self.footprint, is_on_disk: true }
    }
}

/// An entry as its files have it. An interrupted eviction or an operator may have removed the first segments of a soft-deleted log.
fn measure(disk: &Disk, name: &str, mut entry: Entry) -> Result<Kept, StorageError> {
    let path = disk.root().join(name);
    let listing = Listing::read(disk, &path)?;
    let first = listing.segments.iter().find(|(_, it)| it.has_data()).map_or(entry.end_offset, |(base, _)| *base);
    if entry.reason == Reason::SoftDeleted && first > entry.kept_from {
        (entry.kept_from, entry.log_bytes) = (first, log_bytes(disk, &path)?);
    }
    Ok(listing.kept(name.into(), entry))
}

fn is_deleted_topic(kept: &Kept) -> bool {
    kept.entry.reason == Reason::SoftDeleted
}

/// Within a severity the largest entry is the least valuable, so that one which cannot stay anyway does not displace the others.
/// Deleted topics follow the other ordinary entries.
fn value(kept: &Kept) -> (Severity, bool, Reverse<u64>, i64) {
    let Entry { severity, reason, time_ms, .. } = kept.entry;
    (severity, reason == Reason::SoftDeleted, Reverse(kept.bytes), time_ms)
}

impl Store {
    /// Lists the entries on the disk, except the logs of deleted topics, which [`Store::read_deleted_topics`] adds.
    pub(crate) fn load(&self, disk: &Disk) -> Result<(), StorageError> {
        let (unread, others): (Vec<_>, _) = disk.directories()?.into_iter().partition(|it| is_soft_deleted_name(it));
        self.has_unread.store(!unread.is_empty(), Ordering::Release);
        *self.unread.lock() = unread;
        others.iter().for_each(|name| self.read(disk, name));
        Ok(())
    }

    /// Lists the entries that [`Store::load`] has left out, or waits for the thread that does.
    pub(crate) fn read_deleted_topics(&self, disk: &Disk) {
        if self.has_unread() {
            let mut unread = self.unread.lock();
            unread.iter().for_each(|name| self.read(disk, name));
            *unread = Vec::new();
            self.has_unread.store(false, Ordering::Release);
        }
    }

    /// Whether [`Store::read_deleted_topics`] would wait for the disk.
    pub(crate) fn has_unread(&self) -> bool {
        self.has_unread.load(Ordering::Acquire)
    }

    /// Lists a directory if it is an entry. One that cannot be read is reported and left alone.
    fn read(&self, disk: &Disk, name: &str) {
        let Some((_, kind @ (DISCARDED | STRAY))) = name.rsplit_once('-') else { return };
        let path = disk.root().join(name);
        let read = || match disk.read_file(&path.join(DESCRIPTION)).map_err(|error| error.to_string())? {
            Some(bytes) => measure(disk, name, Entry::decode(&bytes)?).map_err(|error| error.to_string()),
            None => Err(format!("{DESCRIPTION} is missing")),
        };
        match read() {
            // A stray stays one, even if an interrupted removal has described it otherwise.
            Ok(kept) if kind == STRAY && kept.entry.reason != Reason::Stray => {}
            Ok(kept) => self.put(kept),
            Err(_) if kind == STRAY => {}
            Err(error) => tracing::warn!(
                path = %path.display(), error,
                "cannot read an entry of discarded records, so it does not expire; delete it if it is not needed"
            ),
        }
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

    /// The disk space that the logs of deleted topics take.
    pub(crate) fn deleted_topic_bytes(&self) -> u64 {
        self.index.lock().soft_deleted_footprint().bytes
    }

    /// Since the directory was opened.
    pub(crate) fn incidents(&self) -> u64 {
        self.incidents.load(Ordering::Relaxed)
    }

    pub(crate) fn set_limits(&self, limits: Limits) {
        *self.limits.lock() = limits;
    }

    /// The soft-deleted log of a partition. Of several, that of the last deletion.
    pub(crate) fn soft_deleted(&self, disk: &Disk, topic_id: Uuid, partition: i32) -> Option<Arc<Kept>> {
        self.read_deleted_topics(disk);
        let index = self.index.lock();
        let own = index.soft_deleted(topic_id, partition).take_while(|kept| kept.entry.partition == partition);
        own.max_by_key(|kept| kept.entry.time_ms).cloned()
    }

    /// Lists an entry as a startup would find it. None if it is gone.
    pub(crate) fn remeasure(&self, disk: &Disk, name: &str) -> Result<Option<Kept>, StorageError> {
        let _changing = self.changing.lock();
        let Some(listed) = self.index.lock().get(name).cloned() else { return Ok(None) };
        let kept = measure(disk, name, listed.entry.clone())?;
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
            let kept = Listing::read(disk, &path).unwrap_or_default().kept(name.into(), entry);
            self.put(Kept { is_on_disk: disk.exists(&path).unwrap_or(true), ..kept });
        } else if entry.reason != Reason::Stray {
            remove_unlisted(disk, &path);
        }
    }

    /// Why nothing can be kept at present.
    pub(super) fn rejection(&self, disk: &Disk) -> Option<&'static str> {
        if self.is_disabled() {
            return Some("log.discarded.retention.ms is 0");
        }
        disk.is_full().then_some(FULL)
    }

    pub(super) fn is_disabled(&self) -> bool {
        self.limits.lock().retention_ms == 0
    }

    /// Why records that retention deletes cannot be kept at present. An operator may have shortened it to free disk space.
    pub(super) fn rejection_of_expired(&self, disk: &Disk) -> Result<Option<&'static str>, StorageError> {
        if is_short_of_space(disk)? {
            return Ok(Some(FEW_BLOCKS));
        }
        Ok((self.index.lock().unheld_count() >= MAX_ENTRIES_FOR_EXPIRED).then_some(MANY_ENTRIES))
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
            self.read_deleted_topics(disk);
            let _changing = self.changing.lock();
            let mut victims = self.by_value();
            victims.retain(|kept| kept.entry.severity < severity);
            if victims.iter().map(|kept| kept.bytes).sum::<u64>() < missing {
                return Ok(Some(LOW_SPACE));
            }
            self.evict(disk, &victims, missing, |kept| kept.bytes, LOW_SPACE)?;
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
        self.read_deleted_topics(disk);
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
                entry.report_erased(entry.kept_from..entry.end_offset, MANY_ENTRIES);
                self.remove(disk, kept)?;
            }
        }
        self.evict_deleted_topics(disk)?;
        self.evict_excess(disk)
    }

    /// Applies the rule of [`space`].
    fn evict_deleted_topics(&self, disk: &Disk) -> Result<(), StorageError> {
        let taken = || self.index.lock().soft_deleted_footprint();
        let victims = || Vec::from_iter(self.by_value().into_iter().filter(|kept| is_deleted_topic(kept)));
        if taken().inodes == 0 {
            return Ok(());
        }
        if let excess @ 1.. = space::excess(taken().bytes, disk.lasting_usage()?[0]) {
            self.evict(disk, &victims(), excess, Kept::disk_bytes, FEW_BLOCKS)?;
        }
        if let mut excess @ 1.. = space::excess(taken().inodes, disk.bytes_and_inodes()?[1]) {
            // Size says little about inodes, and the oldest deletion is the least likely to be undone.
            let mut victims = victims();
            victims.sort_by_key(|kept| kept.entry.time_ms);
            for kept in victims {
                self.evict_from(disk, &kept, u64::MAX, FEW_INODES)?;
                excess = excess.saturating_sub(kept.footprint.inodes);
                if excess == 0 {
                    break;
                }
            }
        }
        Ok(())
    }

    fn evict_excess(&self, disk: &Disk) -> Result<(), StorageError> {
        let includes_deleted_topics = self.limits.lock().includes_deleted_topics;
        let mut others = self.list();
        others.retain(|kept| kept.entry.reason != Reason::Stray && !is_deleted_topic(kept));
        let bytes = match includes_deleted_topics {
            true => self.bytes(|kept| kept.entry.reason != Reason::Stray),
            false => others.iter().map(|kept| kept.bytes).sum(),
        };
        if bytes == 0 {
            return Ok(());
        }
        if let excess @ 1.. = bytes.saturating_sub(self.share_of(disk.total_and_usable()?.0)) {
            let mut victims = self.by_value();
            victims.retain(|kept| includes_deleted_topics || !is_deleted_topic(kept));
            self.evict(disk, &victims, excess, |kept| kept.bytes, OVER_SHARE)?;
        }
        // The others take no more than they leave free, so they are released well before the disk is full.
        let mut victims = self.list();
        victims.retain(|kept| kept.yields_space() && !is_deleted_topic(kept));
        let bytes: u64 = victims.iter().map(|kept| kept.bytes).sum();
        if let excess @ 1.. = bytes.saturating_sub(disk.lasting_usage()?[0].usable).div_ceil(2) {
            victims.sort_by_key(|kept| value(kept));
            self.evict(disk, &victims, excess, |kept| kept.bytes, LOW_SPACE)?;
        }
        Ok(())
    }

    /// Evicts entries from a full disk until it has space again: the deleted topics, which may be what has filled it, and then one
    /// severity at a time. Returns whether it has space.
    pub(crate) fn release(&self, disk: &Disk) -> bool {
        self.read_deleted_topics(disk);
        let _changing = self.changing.lock();
        let frees_enough = |is_victim: &dyn Fn(&Kept) -> bool| {
            let mut victims = self.by_value();
            victims.retain(|kept| is_victim(kept) && kept.yields_space() && kept.disk_bytes() > 0);
            // The next probe retries after a failure.
            !victims.is_empty()
                && self.evict(disk, &victims, u64::MAX, Kept::disk_bytes, FULL).is_ok()
                && disk.probe_space()
        };
        frees_enough(&is_deleted_topic)
            || Severity::ALL.into_iter().any(|severity| frees_enough(&|kept| kept.entry.severity == severity))
    }

    /// Frees `excess` bytes, as `size` counts them, from the first of `victims` on.
    fn evict(
        &self,
        disk: &Disk,
        victims: &[Arc<Kept>],
        mut excess: u64,
        size: fn(&Kept) -> u64,
        cause: &str,
    ) -> Result<(), StorageError> {
        for kept in victims.iter().filter(|kept| size(kept) > 0) {
            if excess == 0 {
                break;
            }
            self.evict_from(disk, kept, excess, cause)?;
            let left = self.index.lock().get(&kept.name).map_or(0, |left| size(left));
            excess = excess.saturating_sub(size(kept).saturating_sub(left));
        }
        Ok(())
    }

    /// Removes the first segments of an entry, until they amount to `bytes`. Only an incident remains without its records.
    fn evict_from(&self, disk: &Disk, kept: &Kept, mut bytes: u64, cause: &str) -> Result<(), StorageError> {
        let (entry, path) = (&kept.entry, disk.root().join(&*kept.name));
        if !disk.exists(&path)? {
            return self.remove(disk, kept);
        }
        let mut offset = entry.end_offset;
        for (base, segment) in Listing::read(disk, &path)?.segments {
            if bytes == 0 && segment.has_data() {
                offset = offset.min(base);
                break;
            }
            bytes = bytes.saturating_sub(segment.bytes);
        }
        if offset > entry.kept_from {
            entry.report_erased(entry.kept_from..offset, cause);
        }
        if offset >= entry.end_offset && entry.severity != Severity::Incident {
            self.remove(disk, kept)
        } else {
            self.trim(disk, kept, offset)
        }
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
        let segments = Listing::read(disk, &path)?.segments;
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
        let footprint = Listing::read(disk, &path).map_or(kept.footprint, |left| left.footprint);
        self.put(Kept { entry, bytes, footprint, ..kept.clone() });
        unless_full(described).map(drop)
    }

    fn remove(&self, disk: &Disk, kept: &Kept) -> Result<(), StorageError> {
        erase(disk, &disk.root().join(&*kept.name))?;
        self.unlist(kept);
        Ok(())
    }
}

/// Whether deleted topics are evicted from this disk, as far as they exceed their small share.
pub(crate) fn is_short_of_space(disk: &Disk) -> Result<bool, StorageError> {
    Ok(disk.is_full() || disk.lasting_usage()?.into_iter().any(|usage| space::excess(u64::MAX, usage) > 0))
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
        disk.remove_deleted_dir(&deleted, is_short_of_space(disk).unwrap_or(true))?;
    }
    Ok(())
}
