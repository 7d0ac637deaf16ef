//! The records of `__consumer_offsets`, in Kafka's own format, so that Kafka's tools read ours and we read Kafka's.
//!
//! A key starts with a 16-bit version that says what the record is:
//!
//! ```text
//! 0, 1  OffsetCommitKey    group: string, topic: string, partition: int32
//! 2     GroupMetadataKey   group: string
//! 3..23 consumer, share and Streams groups: see [`ModernRecord`]
//! 10000 an offset in a deleted topic: see `saved.rs`
//! ```
//!
//! Values carry their own version. Written are the versions that Kafka 4.3 writes: key 1 with value 4 (value 1 where the
//! client asked for a retention time of its own), key 2 with value 3. Read are value versions 0 to 4 of both. A null
//! value is a tombstone.
//!
//! Every length is checked against the bytes that remain before anything is reserved: these bytes come from a disk that
//! others may have written to.

mod modern;
mod saved;

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::codec::CodecError;
use jackdaw_protocol::extensions::fields::{COPIED, Packed, REWIND};
use jackdaw_protocol::extensions::values::Rewind;
use jackdaw_protocol::wire::{Reader, WireError, Writer};
use uuid::Uuid;

use super::GroupId;
pub use modern::{GroupType, ModernRecord, Part};
pub(super) use saved::SavedOffset;

const OFFSET_KEY_VERSION: i16 = 1;
const GROUP_KEY_VERSION: i16 = 2;
const OFFSET_VALUE_VERSION: i16 = 4;
/// The only version that carries an expiry time.
const OFFSET_VALUE_VERSION_WITH_EXPIRY: i16 = 1;
const GROUP_VALUE_VERSION: i16 = 3;
/// From this version on, values use compact lengths and tagged fields.
const FIRST_FLEXIBLE_VALUE_VERSION: i16 = 4;
const TOPIC_ID_TAG: u32 = 0;

/// What mirrors store with an offset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Marks {
    /// A mirror has copied it from its source.
    pub(super) is_copy: bool,
    /// The leader epoch of the last rewind of its partition that the coordinator had applied.
    pub(super) rewind_epoch: Option<i32>,
}

/// One change of a group's persistent state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// The membership of a group, or its end.
    Group {
        /// The group.
        group: GroupId,
        /// `None`: the group is gone.
        value: Option<GroupValue>,
    },
    /// A committed offset, or its removal.
    Offset {
        /// The group.
        group: GroupId,
        /// The topic's name.
        topic: Arc<str>,
        /// The partition's index.
        partition: i32,
        /// `None`: there is no committed offset any more.
        value: Option<OffsetValue>,
    },
    /// A part of a consumer, share or Streams group, or its removal.
    Modern(ModernRecord),
}

/// A generation of a group that has its assignment, or an empty group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupValue {
    /// `consumer`, `connect`...; empty for a group that only stores offsets.
    pub protocol_type: Arc<str>,
    /// The generation.
    pub generation: i32,
    /// The protocol chosen.
    pub protocol: Option<Arc<str>>,
    /// The leader's member id.
    pub leader: Option<Arc<str>>,
    /// When the group entered its state, milliseconds since the epoch; `None` before version 2.
    pub state_since_ms: Option<i64>,
    /// The members with what they were assigned.
    pub members: Vec<MemberValue>,
}

/// A member as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberValue {
    /// Its id.
    pub member_id: Arc<str>,
    /// Its `group.instance.id`.
    pub instance_id: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address, `/127.0.0.1`.
    pub client_host: Arc<str>,
    /// How long a rebalance waits for it, in milliseconds; -1 before version 1.
    pub rebalance_timeout_ms: i32,
    /// How long it may be silent, in milliseconds.
    pub session_timeout_ms: i32,
    /// Its metadata for the chosen protocol.
    pub subscription: Bytes,
    /// What it was assigned.
    pub assignment: Bytes,
}

/// A committed offset as it is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OffsetValue {
    /// The next offset the group will read.
    pub offset: i64,
    /// The leader epoch of the last record read; -1 if unknown.
    pub leader_epoch: i32,
    /// What the client stores beside it.
    pub metadata: Arc<str>,
    /// When it was committed, milliseconds since the epoch.
    pub commit_timestamp_ms: i64,
    /// When it expires, if the client asked for a retention time of its own (OffsetCommit versions 2 to 4).
    pub expire_timestamp_ms: Option<i64>,
    /// The id of the topic at that time; nil if unknown.
    pub topic_id: Uuid,
}

impl OffsetValue {
    /// Whether it was committed in another topic than the one of this id, which has the name now.
    pub fn is_of_another(&self, id: Option<Uuid>) -> bool {
        !self.topic_id.is_nil() && Some(self.topic_id) != id
    }
}

/// Why stored bytes are no record of `__consumer_offsets`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The bytes end inside a field, or a length is larger than what remains.
    #[error("ends inside {field}")]
    Truncated {
        /// The field.
        field: &'static str,
    },
    /// A string is not UTF-8.
    #[error("{field} is not UTF-8")]
    NotUtf8 {
        /// The field.
        field: &'static str,
    },
    /// A field that must be there is null.
    #[error("{field} is null")]
    Null {
        /// The field.
        field: &'static str,
    },
    /// A version that this broker does not know.
    #[error("{what} version {version} is unknown")]
    UnknownVersion {
        /// Which value.
        what: &'static str,
        /// Its version.
        version: i16,
    },
    /// The value of a consumer, share or Streams group cannot be decoded.
    #[error(transparent)]
    Value(CodecError),
}

impl From<WireError> for RecordError {
    fn from(error: WireError) -> RecordError {
        match error {
            WireError::Truncated { field } => RecordError::Truncated { field },
            WireError::NotUtf8 { field } => RecordError::NotUtf8 { field },
            WireError::Null { field } => RecordError::Null { field },
        }
    }
}

impl Record {
    /// The group that the record belongs to.
    pub fn group(&self) -> &GroupId {
        match self {
            Record::Group { group, .. } | Record::Offset { group, .. } => group,
            Record::Modern(record) => &record.group,
        }
    }

    /// The record's key.
    pub fn key(&self) -> Vec<u8> {
        let mut out = Writer::new(false);
        match self {
            Record::Group { group, .. } => {
                out.i16(GROUP_KEY_VERSION);
                out.string(group);
            }
            Record::Offset { group, topic, partition, .. } => {
                out.i16(OFFSET_KEY_VERSION);
                out.string(group);
                out.string(topic);
                out.i32(*partition);
            }
            Record::Modern(record) => return record.key(),
        }
        out.finish()
    }

    /// The record's value; `None` is a tombstone.
    pub fn value(&self) -> Option<Vec<u8>> {
        match self {
            Record::Group { value, .. } => value.as_ref().map(GroupValue::encode),
            Record::Offset { value, .. } => value.as_ref().map(OffsetValue::encode),
            Record::Modern(record) => record.value.as_deref().map(<[u8]>::to_vec),
        }
    }

    /// Reads a record. `Ok(None)` for a key of an unknown type.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Record>, RecordError> {
        let mut input = Reader::new(key);
        let version = input.i16("key version")?;
        match version {
            0 | OFFSET_KEY_VERSION => Ok(Some(Record::Offset {
                group: input.string("group")?,
                topic: input.string("topic")?,
                partition: input.i32("partition")?,
                value: value.map(OffsetValue::decode).transpose()?,
            })),
            GROUP_KEY_VERSION => Ok(Some(Record::Group {
                group: input.string("group")?,
                value: value.map(GroupValue::decode).transpose()?,
            })),
            _ => Ok(ModernRecord::decode(version, &mut input, value)?.map(Record::Modern)),
        }
    }
}

impl GroupValue {
    /// How many bytes [`encode`](Self::encode) makes.
    pub(crate) fn encoded_len(&self) -> usize {
        let nullable = |text: &Option<Arc<str>>| 2 + text.as_ref().map_or(0, |text| text.len());
        let head = 2 + 2 + self.protocol_type.len() + 4 + nullable(&self.protocol) + nullable(&self.leader) + 8 + 4;
        let member = |member: &MemberValue| {
            2 + member.member_id.len()
                + nullable(&member.instance_id)
                + 2
                + member.client_id.len()
                + 2
                + member.client_host.len()
                + 4
                + 4
                + 4
                + member.subscription.len()
                + 4
                + member.assignment.len()
        };
        head + self.members.iter().map(member).sum::<usize>()
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Writer::new(false);
        out.i16(GROUP_VALUE_VERSION);
        out.string(&self.protocol_type);
        out.i32(self.generation);
        out.nullable_string(self.protocol.as_deref());
        out.nullable_string(self.leader.as_deref());
        out.i64(self.state_since_ms.unwrap_or(-1));
        out.count(Some(self.members.len()));
        for member in &self.members {
            out.string(&member.member_id);
            out.nullable_string(member.instance_id.as_deref());
            out.string(&member.client_id);
            out.string(&member.client_host);
            out.i32(member.rebalance_timeout_ms);
            out.i32(member.session_timeout_ms);
            out.bytes(&member.subscription);
            out.bytes(&member.assignment);
        }
        out.finish()
    }

    fn decode(value: &[u8]) -> Result<GroupValue, RecordError> {
        let mut input = Reader::new(value);
        let version = input.i16("group value version")?;
        if !(0..=4).contains(&version) {
            return Err(RecordError::UnknownVersion { what: "GroupMetadataValue", version });
        }
        input.set_flexible(version >= FIRST_FLEXIBLE_VALUE_VERSION);
        let protocol_type = input.string("protocol type")?;
        let generation = input.i32("generation")?;
        let protocol = input.nullable_string("protocol")?;
        let leader = input.nullable_string("leader")?;
        let since = if version >= 2 { input.i64("state timestamp")? } else { -1 };
        let count = input.count(MemberValue::MIN_LEN, "members")?.ok_or(WireError::Null { field: "members" })?;
        let mut members = Vec::with_capacity(count);
        for _ in 0..count {
            members.push(MemberValue::decode(&mut input, version)?);
        }
        input.tags(|_, _| {})?;
        let state_since_ms = (since >= 0).then_some(since);
        Ok(GroupValue { protocol_type, generation, protocol, leader, state_since_ms, members })
    }
}

impl MemberValue {
    /// No encoded member is shorter: the lengths of its fields and its timeouts.
    const MIN_LEN: usize = 12;

    fn decode(input: &mut Reader, version: i16) -> Result<MemberValue, RecordError> {
        let member_id = input.string("member id")?;
        let instance_id = if version >= 3 { input.nullable_string("instance id")? } else { None };
        let client_id = input.string("client id")?;
        let client_host = input.string("client host")?;
        let rebalance_timeout_ms = if version >= 1 { input.i32("rebalance timeout")? } else { -1 };
        let session_timeout_ms = input.i32("session timeout")?;
        let subscription = Bytes::copy_from_slice(input.bytes("subscription")?);
        let assignment = Bytes::copy_from_slice(input.bytes("assignment")?);
        input.tags(|_, _| {})?;
        Ok(MemberValue {
            member_id,
            instance_id,
            client_id,
            client_host,
            rebalance_timeout_ms,
            session_timeout_ms,
            subscription,
            assignment,
        })
    }
}

impl OffsetValue {
    fn encode(&self) -> Vec<u8> {
        self.encode_marked(Marks::default())
    }

    pub(super) fn encode_marked(&self, marks: Marks) -> Vec<u8> {
        if let (Some(expires), None) = (self.expire_timestamp_ms, marks.rewind_epoch) {
            let mut out = Writer::new(false);
            out.i16(OFFSET_VALUE_VERSION_WITH_EXPIRY);
            out.i64(self.offset);
            out.string(&self.metadata);
            out.i64(self.commit_timestamp_ms);
            out.i64(expires);
            return out.finish();
        }
        let mut out = Writer::new(true);
        out.i16(OFFSET_VALUE_VERSION);
        out.i64(self.offset);
        out.i32(self.leader_epoch);
        out.string(&self.metadata);
        out.i64(self.commit_timestamp_ms);
        let tags: [(u32, &[u8]); 2] = [(TOPIC_ID_TAG, self.topic_id.as_bytes()), (COPIED.tag as u32, &[])];
        let tags = &tags[usize::from(self.topic_id.is_nil())..1 + usize::from(marks.is_copy)];
        match marks.rewind_epoch {
            None => out.tags(tags),
            Some(epoch) => {
                let rewind = Rewind { epoch, expire_timestamp_ms: self.expire_timestamp_ms }.to_packed();
                out.tags(&[tags, &[(REWIND.tag as u32, &rewind[..])]].concat());
            }
        }
        out.finish()
    }

    fn decode(value: &[u8]) -> Result<OffsetValue, RecordError> {
        OffsetValue::decode_marked(value).map(|(value, _)| value)
    }

    /// The marks in `stored`, from which this value was decoded.
    pub(super) fn marks(&self, stored: &[u8]) -> Marks {
        // Marks follow the topic id, so most values need no second decoding.
        if stored.ends_with(self.topic_id.as_bytes()) {
            return Marks::default();
        }
        OffsetValue::decode_marked(stored).map(|(_, marks)| marks).unwrap_or_default()
    }

    fn decode_marked(value: &[u8]) -> Result<(OffsetValue, Marks), RecordError> {
        let mut input = Reader::new(value);
        let version = input.i16("offset value version")?;
        if !(0..=4).contains(&version) {
            return Err(RecordError::UnknownVersion { what: "OffsetCommitValue", version });
        }
        input.set_flexible(version >= FIRST_FLEXIBLE_VALUE_VERSION);
        let offset = input.i64("offset")?;
        let leader_epoch = if version >= 3 { input.i32("leader epoch")? } else { -1 };
        let metadata = input.string("metadata")?;
        let commit_timestamp_ms = input.i64("commit timestamp")?;
        let mut expires = if version == 1 { input.i64("expire timestamp")? } else { -1 };
        let (mut topic_id, mut marks) = (Uuid::nil(), Marks::default());
        input.tags(|tag, bytes| {
            marks.is_copy |= tag == COPIED.tag as u32;
            if tag == REWIND.tag as u32
                && let Ok(rewind) = REWIND.decode(bytes)
            {
                (marks.rewind_epoch, expires) = (Some(rewind.epoch), rewind.expire_timestamp_ms.unwrap_or(-1));
            }
            if let (TOPIC_ID_TAG, Ok(id)) = (tag, Uuid::from_slice(bytes)) {
                topic_id = id;
            }
        })?;
        let expire_timestamp_ms = (expires >= 0).then_some(expires);
        Ok((OffsetValue { offset, leader_epoch, metadata, commit_timestamp_ms, expire_timestamp_ms, topic_id }, marks))
    }
}

#[cfg(test)]
mod tests;
