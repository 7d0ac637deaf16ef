//! The record of an offset in a deleted topic. It is Jackdaw's own; Kafka and earlier releases skip its key type.
//!
//! ```text
//! key    type: int16 = 10000, group: string, topic id: uuid, partition: int32
//! value  OffsetCommitValue
//! ```

use jackdaw_protocol::wire::{Reader, Writer};
use uuid::Uuid;

use super::{OffsetValue, RecordError};
use crate::group::GroupId;

const KEY_TYPE: i16 = 10_000;

/// An offset that is saved until its topic is undeleted or purged, or its tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::group) struct SavedOffset {
    pub(in crate::group) group: GroupId,
    pub(in crate::group) topic_id: Uuid,
    pub(in crate::group) partition: i32,
    pub(in crate::group) value: Option<OffsetValue>,
}

impl SavedOffset {
    /// The key and the value.
    pub(in crate::group) fn encode(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        let (mut key, (high, low)) = (Writer::new(false), self.topic_id.as_u64_pair());
        key.i16(KEY_TYPE);
        key.string(&self.group);
        key.i64(high.cast_signed());
        key.i64(low.cast_signed());
        key.i32(self.partition);
        (key.finish(), self.value.as_ref().map(OffsetValue::encode))
    }

    /// Returns `None` for a key of another type.
    pub(in crate::group) fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<SavedOffset>, RecordError> {
        let mut key = Reader::new(key);
        if key.i16("key version")? != KEY_TYPE {
            return Ok(None);
        }
        Ok(Some(SavedOffset {
            group: key.string("group")?,
            topic_id: Uuid::from_bytes(key.array("topic id")?),
            partition: key.i32("partition")?,
            value: value.map(OffsetValue::decode).transpose()?,
        }))
    }
}
