//! Encodes and decodes the values of modern groups, and defines the values that several kinds share.

use bytes::Bytes;
use jackdaw_protocol::codec::{self, Described};
use uuid::Uuid;

use crate::group::MemberId;
use crate::group::assignors::Assignment;
use crate::group::records::{Part, RecordError};

/// Every value has this version. Kafka adds only tagged fields.
const VERSION: i16 = 0;

jackdaw_protocol::structs! {
    versions 0..=0, flexible 0;
    pub(crate) struct TopicPartitions {
        topic_id: Uuid,
        partitions: Vec<i32>,
    }
    struct TargetValue {
        topic_partitions: Vec<TopicPartitions>,
    }
}

impl TopicPartitions {
    pub(crate) fn to_list(assignment: &Assignment) -> Vec<TopicPartitions> {
        let list = assignment.iter().map(|(topic_id, partitions)| TopicPartitions {
            topic_id: *topic_id,
            partitions: partitions.iter().copied().collect(),
            ..TopicPartitions::default()
        });
        list.collect()
    }

    pub(crate) fn from_list(list: Vec<TopicPartitions>) -> Assignment {
        let list = list.into_iter().filter(|topic| !topic.partitions.is_empty());
        list.map(|topic| (topic.topic_id, topic.partitions.into_iter().collect())).collect()
    }
}

/// A record that a group wants to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Change {
    pub(crate) part: Part,
    /// `None` is a tombstone.
    pub(crate) value: Option<Bytes>,
    /// Whether the value could be encoded. A change that could not is never written.
    pub(super) is_valid: bool,
}

impl Change {
    pub(crate) fn put(part: Part, value: &impl Described) -> Change {
        let mut bytes = VERSION.to_be_bytes().to_vec();
        let is_valid = codec::encode(value, &mut bytes, VERSION).is_ok();
        Change { part, value: Some(bytes.into()), is_valid }
    }

    pub(crate) fn delete(part: Part) -> Change {
        Change { part, value: None, is_valid: true }
    }
}

/// Decodes a value that starts with its version.
pub(crate) fn decode<T: Described>(value: &[u8]) -> Result<T, RecordError> {
    let (version, mut rest) = value.split_first_chunk().ok_or(RecordError::Truncated { field: "value version" })?;
    codec::decode(&mut rest, i16::from_be_bytes(*version)).map_err(RecordError::Value)
}

/// The target assignment of a member of a consumer or share group.
pub(crate) fn encode_target(member: &MemberId, target: &Assignment) -> Change {
    let value = TargetValue::default().with_topic_partitions(TopicPartitions::to_list(target));
    Change::put(Part::Target(member.clone()), &value)
}

pub(crate) fn decode_target(value: &[u8]) -> Result<Assignment, RecordError> {
    Ok(TopicPartitions::from_list(decode::<TargetValue>(value)?.topic_partitions))
}
