//! Which copy of a replica's log is the current one.
//!
//! A broker gets a second copy when it moves a log, or replaces one whose disk is absent. Either disk may be absent at the next
//! startup, so only the metadata can say which copy counts. Each copy has an id, and the broker records it here *before* the copy
//! exists under its name or is used again. So a replica without an entry has had one copy, and no log but the recorded one has been
//! appended to since its entry changed.
//!
//! Earlier releases skip the changes. The ids of a replica ascend, so a copy
//! is recognized as current even if its entry was never committed, or was lost in a recovery of the quorum.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_protocol::PartitionId;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::image::Image;
use super::persistent_map::PersistentMap;
use super::record::Registration;

/// The most replicas in one [`Change`].
pub const CHANGED_AT_ONCE: usize = 2_000;

/// The generation from which brokers give their copies ids.
const KEEPS_IDS_SINCE: u16 = 5;

/// The entry of one replica. The default is that of its first copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copies {
    /// The id of the current copy.
    pub id: i64,
    /// While a move takes over, the id of the copy that may be current instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<i64>,
    /// The highest id of earlier entries, if it is above these: that of a move that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    abandoned: Option<i64>,
}

/// What a log that startup has found is worth.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is the copy that was used last.
    Current,
    /// That copy may be in a directory that is absent.
    Outdated,
    /// That copy is lost or unusable.
    Suspect,
}

/// What startup has found of one replica.
#[derive(Clone, Copy, Debug)]
pub struct Findings<'a> {
    /// The id of the log that it keeps.
    pub kept: i64,
    /// The ids of the other copies, including one that a move has left unfinished.
    pub others: &'a [i64],
    /// A log directory is absent.
    pub lacks_dir: bool,
    /// A directory that is present has lost a log of this name.
    pub has_lost_log: bool,
}

impl Copies {
    /// An entry for a request.
    pub fn new(id: i64, next: Option<i64>) -> Copies {
        Copies { id, next, abandoned: None }
    }

    /// The entry of a replica that is not being moved.
    pub fn of(id: i64) -> Copies {
        Copies::new(id, None)
    }

    /// The highest id that was ever recorded.
    pub fn latest(self) -> i64 {
        self.id.max(self.next.max(self.abandoned).unwrap_or(0))
    }

    /// Whether the copy with this id may be the current one.
    pub fn admits(self, id: i64) -> bool {
        self.id == id || self.next == Some(id) || id > self.latest()
    }

    /// Whether the copy `kept` has replaced all others of the `found` ones. What those have lost is then no loss.
    pub fn supersedes_others(self, kept: i64, found: &[i64]) -> bool {
        kept >= self.latest() && found.len() > 1 && found.iter().filter(|id| **id >= kept).eq([&kept])
    }

    /// One side of an interrupted move is current only if the other side was compared with it, or cannot have been lost.
    pub fn verdict(self, found: Findings<'_>) -> Verdict {
        let is_found = |id: i64| id == found.kept || found.others.contains(&id);
        let are_all_found = is_found(self.id) && self.next.is_none_or(is_found);
        if found.kept > self.latest() {
            Verdict::Current
        } else if found.lacks_dir && !are_all_found {
            Verdict::Outdated
        } else if self.admits(found.kept) && (are_all_found || !found.has_lost_log) {
            Verdict::Current
        } else {
            Verdict::Suspect
        }
    }
}

/// The entries of one broker. One stays after a reassignment, because an absent disk may bring old copies back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BrokerCopies {
    /// The version of the metadata after their last change.
    version: u64,
    topics: PersistentMap<Uuid, BTreeMap<i32, Copies>, ()>,
}

/// By broker.
pub(super) type AllCopies = BTreeMap<i32, BrokerCopies>;

/// New entries of one broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub broker: i32,
    pub entries: Vec<(PartitionId, Copies)>,
}

/// The entry of a replica, if it has had more than one copy.
pub fn of(image: &Image, broker: i32, (topic, index): PartitionId) -> Option<Copies> {
    image.copy_ids.get(&broker)?.topics.get(&topic)?.get(&index).copied()
}

/// Whether a request is stale: its broker has registered again since `epoch`, or a later request has overtaken this one, which was
/// sent with the metadata of version `base`.
pub fn is_stale(image: &Image, broker: i32, epoch: i64, base: u64) -> bool {
    image.broker_of_epoch(broker, epoch).is_none() || image.copy_ids.get(&broker).is_some_and(|it| it.version > base)
}

/// The entries of `broker` in `before` that differ in `after`.
pub fn replaced(before: &Image, after: &Image, broker: i32) -> Vec<(PartitionId, Copies)> {
    let version = before.copy_ids.get(&broker).map(|it| it.version);
    let Some(now) = after.copy_ids.get(&broker).filter(|it| Some(it.version) != version) else { return Vec::new() };
    let mut replaced = Vec::new();
    for (topic, partitions) in now.topics.iter() {
        for (index, copies) in partitions {
            let earlier = of(before, broker, (*topic, *index)).unwrap_or_default();
            replaced.extend((earlier != *copies).then_some(((*topic, *index), earlier)));
        }
    }
    replaced
}

/// Precedes the increment of the version, by which a startup catches up. Skips partitions that do not exist.
pub(super) fn apply(image: &mut Image, mut change: Change) {
    let count = |topic: Uuid| image.topic_by_id(topic).map_or(0, |it| it.partitions.len());
    change.entries.retain(|((topic, index), _)| usize::try_from(*index).is_ok_and(|index| index < count(*topic)));
    // Earlier releases add this entry, and all nodes must have the same image.
    Arc::make_mut(&mut image.log_dirs).entry(change.broker).or_default();
    let of_broker = Arc::make_mut(&mut image.copy_ids).entry(change.broker).or_default();
    of_broker.version = image.version + 1;
    for ((topic, index), copies) in change.entries {
        let mut partitions = of_broker.topics.remove(&topic).unwrap_or_default();
        let abandoned = partitions.get(&index).map(|it| it.latest()).filter(|latest| *latest > copies.latest());
        partitions.insert(index, Copies { abandoned, ..copies });
        of_broker.topics.insert(topic, partitions);
    }
}

/// Forgets the entries of a broker that registers with an earlier release, which moves and replaces logs without ids.
pub(super) fn register(image: &mut Image, broker: i32, registration: &Registration) {
    if registration.reads < KEEPS_IDS_SINCE && image.copy_ids.contains_key(&broker) {
        Arc::make_mut(&mut image.copy_ids).remove(&broker);
    }
}

pub(super) fn remove_topic(image: &mut Image, topic: Uuid) {
    if image.copy_ids.values().any(|it| it.topics.get(&topic).is_some()) {
        Arc::make_mut(&mut image.copy_ids).values_mut().for_each(|it| drop(it.topics.remove(&topic)));
    }
}

#[cfg(test)]
mod tests;
