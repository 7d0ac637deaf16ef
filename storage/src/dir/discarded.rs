//! The discarded records of a log directory, for the broker. All of this is internal: see [`crate::discard`].

use std::sync::Arc;

use uuid::Uuid;

use super::LogDir;
use crate::discard::{Entry, Kept, Limits, Reason, log_bytes};
use crate::error::StorageError;
use crate::log::Log;

impl LogDir {
    /// [`LogDir::detach`] for another reason than the deletion of the topic.
    #[doc(hidden)]
    pub fn discard(&self, logs: &[Arc<Log>], reason: Reason) -> Result<(), StorageError> {
        self.shared.detach(logs, reason)
    }

    /// The entries of discarded records, without the [held](LogDir::hold_soft_deleted) ones. Never waits for the disk.
    #[doc(hidden)]
    pub fn discarded(&self) -> Vec<Arc<Kept>> {
        self.shared.discarded.list()
    }

    /// The size of the held entries, and of the others that are selected. Never waits for the disk.
    #[doc(hidden)]
    pub fn discarded_bytes(&self, is_selected: fn(&Kept) -> bool) -> u64 {
        self.shared.discarded.bytes(is_selected)
    }

    /// Holds the logs of a topic while it can be undeleted, so that they cost no periodic work. They can still be evicted.
    #[doc(hidden)]
    pub fn hold_soft_deleted(&self, topic_id: Uuid, is_held: bool) {
        self.shared.discarded.hold(topic_id, is_held);
    }

    /// Whether an entry has all the segments that it describes: an operator may have deleted some.
    #[doc(hidden)]
    pub fn has_discarded(&self, kept: &Kept) -> Result<bool, StorageError> {
        let (disk, path) = (&self.shared.disk, self.path().join(&*kept.name));
        disk.check_online()?;
        Ok(disk.exists(&path)? && log_bytes(disk, &path)? >= kept.entry.log_bytes)
    }

    /// What can return of a soft-deleted log: none if it lacks other segments than its first ones.
    #[doc(hidden)]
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
    #[doc(hidden)]
    pub fn discard_incidents(&self) -> u64 {
        self.shared.discarded.incidents()
    }

    /// Sets the limits for discarded records. Never waits for the disk.
    #[doc(hidden)]
    pub fn set_discard_limits(&self, limits: Limits) {
        self.shared.discarded.set_limits(limits);
    }

    /// Removes the entries that have expired, and evicts what exceeds the limits. To be called about once a second. Costs
    /// nothing without entries.
    #[doc(hidden)]
    pub fn expire_discarded(&self, now_ms: i64) -> Result<(), StorageError> {
        self.shared.discarded.expire(&self.shared.disk, now_ms)
    }

    /// Deletes the records below `offset` of the entry `name`, and the entry itself if none is left.
    #[doc(hidden)]
    pub fn delete_discarded_before(&self, name: &str, offset: i64) -> Result<(), StorageError> {
        self.shared.discarded.delete_before(&self.shared.disk, name, offset)
    }
}
