//! The list of a log directory's entries. No IO.
//!
//! The logs of topics that can be undeleted are *held*: there may be a day's worth of them, so only an eviction visits them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use uuid::Uuid;

use super::entry::{Entry, Reason, Severity};
use super::space::Footprint;

/// An entry in a log directory. An incident stays until it expires, even if none of its records could be kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kept {
    /// The name of its directory.
    pub name: Arc<str>,
    /// Its description.
    pub entry: Entry,
    /// The size of its segments and their indexes.
    pub bytes: u64,
    /// With its directory and all other files.
    pub(super) footprint: Footprint,
    /// False if not even the description could be written.
    pub(super) is_on_disk: bool,
}

impl Kept {
    /// Whether it is evicted when the disk needs space. A stray and an incident may be the only copies of their records.
    #[must_use]
    pub fn yields_space(&self) -> bool {
        self.entry.reason != Reason::Stray && self.entry.severity != Severity::Incident
    }

    /// The disk space that it takes, in whole blocks.
    #[must_use]
    pub fn disk_bytes(&self) -> u64 {
        self.footprint.bytes
    }
}

#[derive(Default)]
pub(super) struct Index {
    unheld: BTreeMap<Arc<str>, Arc<Kept>>,
    held: BTreeMap<Arc<str>, Arc<Kept>>,
    held_bytes: u64,
    held_topics: BTreeSet<Uuid>,
    /// The names of the soft-deleted logs, by topic id and partition.
    soft_deleted: BTreeSet<(Uuid, i32, Arc<str>)>,
    soft_deleted_footprint: Footprint,
}

impl Index {
    pub(super) fn get(&self, name: &str) -> Option<&Arc<Kept>> {
        self.unheld.get(name).or_else(|| self.held.get(name))
    }

    pub(super) fn unheld(&self) -> Vec<Arc<Kept>> {
        self.unheld.values().cloned().collect()
    }

    pub(super) fn unheld_count(&self) -> usize {
        self.unheld.len()
    }

    pub(super) fn all(&self) -> Vec<Arc<Kept>> {
        self.unheld.values().chain(self.held.values()).cloned().collect()
    }

    pub(super) fn held_bytes(&self) -> u64 {
        self.held_bytes
    }

    pub(super) fn soft_deleted_footprint(&self) -> Footprint {
        self.soft_deleted_footprint
    }

    /// The soft-deleted logs of a topic, from this partition on.
    pub(super) fn soft_deleted(&self, topic_id: Uuid, partition: i32) -> impl Iterator<Item = &Arc<Kept>> {
        let from = self.soft_deleted.range((topic_id, partition, Arc::default())..);
        from.take_while(move |(id, ..)| *id == topic_id).filter_map(|(.., name)| self.get(name))
    }

    /// It also applies to the logs that are added later.
    pub(super) fn hold(&mut self, topic_id: Uuid, is_held: bool) {
        let has_changed = if is_held { self.held_topics.insert(topic_id) } else { self.held_topics.remove(&topic_id) };
        if has_changed {
            Vec::from_iter(self.soft_deleted(topic_id, 0).cloned()).into_iter().for_each(|kept| self.put(kept));
        }
    }

    pub(super) fn put(&mut self, kept: Arc<Kept>) {
        let (name, &Entry { topic_id, partition, reason, .. }) = (Arc::clone(&kept.name), &kept.entry);
        self.remove(&kept);
        if reason == Reason::SoftDeleted {
            self.soft_deleted.insert((topic_id, partition, Arc::clone(&name)));
            self.soft_deleted_footprint += kept.footprint;
        }
        if reason == Reason::SoftDeleted && self.held_topics.contains(&topic_id) {
            self.held_bytes += kept.bytes;
            self.held.insert(name, kept);
        } else {
            self.unheld.insert(name, kept);
        }
    }

    pub(super) fn remove(&mut self, kept: &Kept) {
        let held = self.held.remove(&kept.name).inspect(|held| self.held_bytes -= held.bytes);
        let Some(listed) = held.or_else(|| self.unheld.remove(&kept.name)) else { return };
        if self.soft_deleted.remove(&(listed.entry.topic_id, listed.entry.partition, Arc::clone(&listed.name))) {
            self.soft_deleted_footprint -= listed.footprint;
        }
    }
}
