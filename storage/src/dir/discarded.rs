//! The broker's access to *discarded records*: those that are kept on disk after their log was truncated or removed. Each
//! truncation or removal leaves one *entry*, a directory with segment files. All of this is internal: see [`crate::discard`].

use std::sync::Arc;

use uuid::Uuid;

use super::LogDir;
use crate::discard::{Entry, Kept, Limits, Reason, is_short_of_space, log_bytes};
use crate::error::StorageError;
use crate::log::Log;
use crate::names::{base_of, file_name};
use crate::times::newest_known;
use crate::walk::{Walker, Want};

/// The most batches that are skipped to find an entry's first batch, if the entry begins in the middle of a segment.
const MAX_SKIPPED_BATCHES: usize = 10_000;

impl LogDir {
    /// [`LogDir::detach`] for another reason than the deletion of the topic.
    pub fn discard(&self, logs: &[Arc<Log>], reason: Reason) -> Result<(), StorageError> {
        self.shared.detach(logs, reason)
    }

    /// Reads the entries of deleted topics, which [`LogDir::open`] has skipped. Until then, the lists and sizes here omit them.
    /// Whatever restores or evicts an entry calls this itself.
    pub fn read_deleted_topics(&self) {
        self.shared.discarded.read_deleted_topics(&self.shared.disk);
    }

    /// Whether [`LogDir::read_deleted_topics`] has work left.
    pub fn has_unread_deleted_topics(&self) -> bool {
        self.shared.discarded.has_unread()
    }

    /// The entries of discarded records, except the logs of [topics that can be undeleted](LogDir::hold_soft_deleted). Never
    /// waits for the disk.
    pub fn discarded(&self) -> Vec<Arc<Kept>> {
        self.shared.discarded.list()
    }

    /// The total size of the logs of [topics that can be undeleted](LogDir::hold_soft_deleted), and of the other entries that
    /// match `is_selected`. Never waits for the disk.
    pub fn discarded_bytes(&self, is_selected: fn(&Kept) -> bool) -> u64 {
        self.shared.discarded.bytes(is_selected)
    }

    /// The disk space that the logs of deleted topics take. Never waits for the disk.
    pub fn deleted_topic_bytes(&self) -> u64 {
        self.shared.discarded.deleted_topic_bytes()
    }

    /// Whether the disk is so full that only small deleted topics are kept for undeletion.
    pub fn is_short_of_space(&self) -> Result<bool, StorageError> {
        is_short_of_space(&self.shared.disk)
    }

    /// The largest timestamp of the first batch in an entry of discarded records, if it has one and can be read. With
    /// `from_arrival`, the arrival time of its segment if that is later.
    pub fn first_discarded_timestamp(&self, kept: &Kept, from_arrival: bool) -> Option<i64> {
        let (disk, path, start) = (&self.shared.disk, self.path().join(&*kept.name), kept.entry.kept_from);
        let segments = disk.list(&path).ok()?.into_iter().filter_map(|it| Some((base_of(&it.name, "log")?, it.len)));
        let (base, len) = segments.filter(|(base, _)| *base <= start).max()?;
        let file = disk.open_read(&path.join(file_name(base, "log"))).ok()?;
        let arrival_ms = disk.modified_ms(file.path()).ok().filter(|_| from_arrival);
        let mut walker = Walker::new(&file, 0, len, base);
        for _ in 0..MAX_SKIPPED_BATCHES {
            let header = walker.next(|_| Want::Header).ok()??.header;
            if header.last_offset() >= start {
                return Some(newest_known(&header)).filter(|timestamp| *timestamp >= 0).max(arrival_ms);
            }
        }
        None
    }

    /// Sets whether a deleted topic can still be undeleted. While it can, its logs are *held*: [`LogDir::discarded`] omits them,
    /// so that periodic work skips them. They can still be evicted to free disk space.
    pub fn hold_soft_deleted(&self, topic_id: Uuid, is_held: bool) {
        self.shared.discarded.hold(topic_id, is_held);
    }

    /// Whether an entry of discarded records still has all of its segments: an operator may have deleted some.
    pub fn has_discarded(&self, kept: &Kept) -> Result<bool, StorageError> {
        let (disk, path) = (&self.shared.disk, self.path().join(&*kept.name));
        disk.check_online()?;
        Ok(disk.exists(&path)? && log_bytes(disk, &path)? >= kept.entry.log_bytes)
    }

    /// Describes the part of a soft-deleted log that can be restored; `None` if segments other than its first ones are missing.
    pub fn verify_soft_deleted(&self, kept: &Kept) -> Result<Option<Entry>, StorageError> {
        if self.has_discarded(kept)? {
            return Ok(Some(kept.entry.clone()));
        }
        if !self.shared.disk.exists(&self.path().join(&*kept.name))? {
            return Ok(None);
        }
        let Some(kept) = self.shared.discarded.remeasure(&self.shared.disk, &kept.name)? else { return Ok(None) };
        Ok(self.has_discarded(&kept)?.then_some(kept.entry))
    }

    /// How often committed records were discarded since the directory was opened.
    pub fn discard_incidents(&self) -> u64 {
        self.shared.discarded.incidents()
    }

    /// Sets the limits for discarded records. Never waits for the disk.
    pub fn set_discard_limits(&self, limits: Limits) {
        self.shared.discarded.set_limits(limits);
    }

    /// Removes the entries that have expired, and evicts what exceeds the limits. To be called about once a second. Costs
    /// nothing without entries.
    pub fn expire_discarded(&self, now_ms: i64) -> Result<(), StorageError> {
        self.shared.discarded.expire(&self.shared.disk, now_ms)
    }

    /// Deletes the records below `offset` of the entry `name`, and the entry itself if none is left.
    pub fn delete_discarded_before(&self, name: &str, offset: i64) -> Result<(), StorageError> {
        self.shared.discarded.delete_before(&self.shared.disk, name, offset)
    }
}
