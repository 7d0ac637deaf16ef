//! Estimates of the memory that groups use, for [`crate::budget`].
//!
//! The constants are large because a B-tree with one entry allocates a node for eleven.

use std::sync::Arc;

use bytes::Bytes;

use super::records::{GroupType, Part};
use super::subscription;
use crate::budget::Usage;

/// A group with the first node of its topic map.
const GROUP: usize = 1536;
/// A topic of a group with the first node of its partition map.
const TOPIC: usize = 1024;
const OFFSET: usize = 192;
/// Offset metadata and protocol types up to this length are part of the fixed cost. So a full budget does not reject an
/// existing group for ordinary values.
const SHORT_TEXT: usize = 32;
/// A member with its id, its timer and its share of the member map.
const MEMBER: usize = 1536;
const PROTOCOL: usize = 160;
const SUBSCRIBED_TOPIC: usize = 64;
const PENDING_OFFSET: usize = 320;
/// The first nodes of a modern group's maps, and the records of its two epochs.
const MODERN_GROUP: usize = 9216;
/// A record of a modern group: its entries in the maps, and a timer. A member has three.
const MODERN_RECORD: usize = 448;
/// The bytes in memory for each byte of a modern group's value.
const DECODED_FACTOR: usize = 4;
/// The same for a Streams group's topology and current assignments, whose tasks have entries in several maps.
const TASK_FACTOR: usize = 40;
/// The same for its target assignments.
const TARGET_TASK_FACTOR: usize = 12;
/// What a Streams member adds: its entry in the list of endpoints, and a few client tags.
const STREAMS_MEMBER: usize = 512;
/// A topic of a modern group, with its entry in the shard's index.
const INDEXED_TOPIC: usize = 384;
/// The bytes in the value of an assignment: for a member with one topic, for each further topic, and for each partition.
const ASSIGNED_MEMBER: usize = 40;
const ASSIGNED_TOPIC: usize = 24;
const ASSIGNED_PARTITION: usize = 4;

/// The first nodes of the maps of a classic group that has members.
pub(super) const MEMBER_MAPS: usize = 1536;
/// A member that has an id and has not joined with it yet.
pub(super) const PENDING_MEMBER: usize = 768;
/// A transaction that holds offsets, with the first nodes of its maps.
pub(super) const TRANSACTION: usize = 1536;

/// A group without members and offsets. A loaded group has two copies of its id.
pub(super) fn group(id: &str) -> usize {
    GROUP + 2 * id.len()
}

pub(super) fn text(text: &str) -> usize {
    text.len().saturating_sub(SHORT_TEXT)
}

pub(super) fn topic(name: &str) -> usize {
    TOPIC + name.len()
}

pub(super) fn offset(metadata: &str) -> usize {
    OFFSET + text(metadata)
}

pub(super) fn pending_offset(group: &str, topic: &str, metadata: &str) -> usize {
    PENDING_OFFSET + group.len() + topic.len() + metadata.len()
}

/// A member without its assignment. It includes the parsed subscription, which is allocated only when the next
/// generation starts and can be many times larger than the metadata.
pub(super) fn member(instance_id: Option<&str>, client_id: &str, protocols: &[(Arc<str>, Bytes)]) -> usize {
    let listed: usize = protocols.iter().map(|(name, metadata)| PROTOCOL + name.len() + metadata.len()).sum();
    let parsed = protocols.iter().filter_map(|(_, metadata)| {
        subscription::topic_count(metadata).map(|topics| topics * SUBSCRIBED_TOPIC + metadata.len())
    });
    MEMBER + instance_id.map_or(0, str::len) + client_id.len() + listed + parsed.max().unwrap_or(0)
}

pub(super) fn subscribed_topic(name: &str) -> usize {
    SUBSCRIBED_TOPIC + name.len()
}

/// A modern group without its records and offsets.
pub(super) fn modern_group(id: &str, topics: usize) -> Usage {
    Usage { stored: group(id) + MODERN_GROUP + 2 * id.len(), active: topics * INDEXED_TOPIC }
}

/// The state that a value of `size` bytes stands for. It includes the group id, which each tombstone repeats.
pub(super) fn modern_record(group: &str, group_type: GroupType, part: &Part, size: usize) -> Usage {
    let factor = match (group_type, part) {
        (GroupType::Streams, Part::Topology | Part::Current(_)) => TASK_FACTOR,
        (GroupType::Streams, Part::Target(_)) => TARGET_TASK_FACTOR,
        _ => DECODED_FACTOR,
    };
    let (key, value) = (MODERN_RECORD + group.len() + part.name().map_or(0, |name| 2 * name.len()), factor * size);
    match part {
        // A group is charged in advance for its epochs, and a member for the keys of its assignments.
        Part::Metadata | Part::TargetEpoch => Usage::default(),
        Part::Member(_) if group_type == GroupType::Streams => Usage::active(3 * key + value + STREAMS_MEMBER),
        Part::Member(_) => Usage::active(3 * key + value),
        Part::Target(_) | Part::Current(_) => Usage::active(value),
        Part::Regex(_) => Usage::active(key + value),
        Part::PartitionMetadata | Part::StatePartitions | Part::Topology => Usage::stored(key + value),
    }
}

/// The expected memory of all target and current assignments of a group.
pub(super) fn assignments(group_type: GroupType, members: usize, topics: usize, partitions: usize) -> usize {
    let target = members * ASSIGNED_MEMBER + topics.min(partitions) * ASSIGNED_TOPIC + partitions * ASSIGNED_PARTITION;
    // A current assignment also has an epoch for each partition.
    let current = target + partitions * ASSIGNED_PARTITION;
    match group_type {
        GroupType::Streams => target * TARGET_TASK_FACTOR + current * TASK_FACTOR,
        _ => (target + current) * DECODED_FACTOR,
    }
}

/// The state of one partition of a share group at its share coordinator.
pub(super) fn share_partition(group: &str) -> usize {
    crate::share::coordinator::ENTRY_BYTES + group.len()
}
