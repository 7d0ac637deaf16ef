//! The keys of consumer, share and Streams groups. Each kind of group decodes its own values.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::wire::{Reader, WireError, Writer};

/// The protocol that a group's members use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum GroupType {
    /// JoinGroup and SyncGroup, or a group that only has offsets.
    Classic,
    /// KIP-848.
    Consumer,
    /// KIP-932.
    Share,
    /// KIP-1071.
    Streams,
}

impl GroupType {
    /// The name in ListGroups.
    pub fn as_str(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// The part of a group that a record stores. Variants are in the order in which Kafka tombstones them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Part {
    /// A member's epoch and current assignment.
    Current(Arc<str>),
    /// A member's target assignment.
    Target(Arc<str>),
    /// The epoch of the target assignment.
    TargetEpoch,
    /// A member's identity and subscription.
    Member(Arc<str>),
    /// The topics that match a consumer group's regular expression.
    Regex(Arc<str>),
    /// The subscribed topics, which Kafka stored before 4.1. It is only tombstoned.
    PartitionMetadata,
    /// The partitions of a share group that have state at the share coordinator.
    StatePartitions,
    /// The topology of a Streams group.
    Topology,
    /// The group epoch.
    Metadata,
}

impl Part {
    /// The part whose tombstone must precede that of this one, even if it was never stored. Kafka does not load the log otherwise.
    pub(in crate::group) fn tombstoned_before(&self) -> Option<Part> {
        match self {
            Part::Member(member) => Some(Part::Current(member.clone())),
            Part::Metadata => Some(Part::TargetEpoch),
            _ => None,
        }
    }

    /// The member id or regular expression in the key.
    pub(in crate::group) fn name(&self) -> Option<&Arc<str>> {
        match self {
            Part::Current(name) | Part::Target(name) | Part::Member(name) | Part::Regex(name) => Some(name),
            _ => None,
        }
    }
}

/// One part of a consumer, share or Streams group, or its tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModernRecord {
    /// The group id.
    pub group: Arc<str>,
    /// The kind of the group, which is not [`GroupType::Classic`].
    pub group_type: GroupType,
    /// What the record stores.
    pub part: Part,
    /// The encoded value with its version, or `None` for a tombstone.
    pub value: Option<Bytes>,
}

impl ModernRecord {
    pub(super) fn key(&self) -> Vec<u8> {
        let of = |consumer: i16, share: i16, streams: i16| match self.group_type {
            GroupType::Classic | GroupType::Consumer => consumer,
            GroupType::Share => share,
            GroupType::Streams => streams,
        };
        let mut out = Writer::new(false);
        out.i16(match self.part {
            Part::Metadata => of(3, 11, 17),
            Part::PartitionMetadata => of(4, 9, 18),
            Part::Member(_) => of(5, 10, 19),
            Part::TargetEpoch => of(6, 12, 20),
            Part::Target(_) => of(7, 13, 21),
            Part::Current(_) => of(8, 14, 22),
            Part::StatePartitions => 15,
            Part::Regex(_) => 16,
            Part::Topology => 23,
        });
        out.string(&self.group);
        if let Some(name) = self.part.name() {
            out.string(name);
        }
        out.finish()
    }

    /// Decodes the rest of a key of type `key_type`. Returns `None` for an unknown type.
    pub(super) fn decode(key_type: i16, key: &mut Reader, value: Option<&[u8]>) -> Result<Option<Self>, WireError> {
        let group_type = match key_type {
            3..=8 | 16 => GroupType::Consumer,
            9..=15 => GroupType::Share,
            17..=23 => GroupType::Streams,
            _ => return Ok(None),
        };
        let group = key.string("group")?;
        let part = match key_type {
            4 | 9 | 18 => Part::PartitionMetadata,
            5 | 10 | 19 => Part::Member(key.string("member id")?),
            6 | 12 | 20 => Part::TargetEpoch,
            7 | 13 | 21 => Part::Target(key.string("member id")?),
            8 | 14 | 22 => Part::Current(key.string("member id")?),
            15 => Part::StatePartitions,
            16 => Part::Regex(key.string("regular expression")?),
            23 => Part::Topology,
            _ => Part::Metadata,
        };
        Ok(Some(ModernRecord { group, group_type, part, value: value.map(Bytes::copy_from_slice) }))
    }
}
