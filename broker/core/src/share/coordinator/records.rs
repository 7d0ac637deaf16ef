//! The records of `__share_group_state`, in Kafka's format.
//!
//! A key begins with its type: 0 for a snapshot, 1 for an update. A value begins with its version, which is 0. A snapshot key
//! without a value deletes the share partition. A tagged field of our own has the epoch history.

use bytes::{Buf, BufMut, Bytes};
use jackdaw_protocol::codec::{self, CodecError, Described, StrBytes};
use jackdaw_protocol::structs;
use uuid::Uuid;

use super::State;
use super::merge::merge;
use crate::share::history::{self, EpochHistory};
use crate::share::state::{DeliveryState, ShareKey, StateBatch};

const SNAPSHOT: i16 = 0;
const UPDATE: i16 = 1;
const VERSION: i16 = 0;
/// At least the encoded size of a key and a snapshot, without the group id and the batches.
const FIXED_BYTES: usize = 96;
const BATCH_BYTES: usize = 20;

structs! {
    versions 0..=0;
    struct Key {
        group_id: StrBytes,
        topic_id: Uuid,
        partition: i32,
    }
}

structs! {
    versions 0..=0, flexible 0;
    struct SnapshotValue {
        snapshot_epoch: i32,
        state_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        delivery_complete_count: i32 [tag 0] = -1,
        create_timestamp: i64,
        write_timestamp: i64,
        state_batches: Vec<BatchValue>,
    }
    struct UpdateValue {
        snapshot_epoch: i32,
        leader_epoch: i32,
        start_offset: i64,
        delivery_complete_count: i32 [tag 0] = -1,
        state_batches: Vec<BatchValue>,
    }
    struct BatchValue {
        first_offset: i64,
        last_offset: i64,
        delivery_state: i8,
        delivery_count: i16,
    }
}

/// One change of a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Record {
    /// Replaces its state.
    Snapshot(ShareKey, Snapshot),
    /// Is merged into its state.
    Update(ShareKey, Update),
    /// Deletes its state.
    Tombstone(ShareKey),
}

/// The whole state of a share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    pub(super) epoch: i32,
    pub(super) created_ms: i64,
    pub(super) written_ms: i64,
    pub(super) state: State,
    pub(super) history: Option<EpochHistory>,
}

impl Snapshot {
    pub(super) fn next(&self, state: State, now_ms: i64) -> Snapshot {
        let history = self.history.clone();
        Snapshot { epoch: self.epoch.wrapping_add(1), created_ms: self.created_ms, written_ms: now_ms, state, history }
    }

    /// The history after `update`, if that replaces it.
    pub(super) fn new_history(&self, update: &Update) -> Option<EpochHistory> {
        // A leader of an earlier release changes the state without sending its history.
        let is_outdated = self.history.as_ref().is_some_and(|history| history.leader_epoch < update.leader_epoch)
            && (update.start_offset > self.state.start_offset || !update.batches.is_empty());
        update.history.clone().or_else(|| is_outdated.then(|| EpochHistory::ending_in(update.leader_epoch)))
    }
}

/// A change since the last snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    pub(super) snapshot_epoch: i32,
    pub(super) leader_epoch: i32,
    pub(super) start_offset: i64,
    pub(super) delivery_complete_count: i32,
    pub(super) batches: Vec<StateBatch>,
    pub(super) history: Option<EpochHistory>,
}

/// Why stored bytes are not a record of `__share_group_state`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// The key or the value has less than two bytes.
    #[error("the key or the value is truncated")]
    Truncated,
    /// The key or the value is malformed, or has an unknown version.
    #[error(transparent)]
    Codec(#[from] CodecError),
    /// A batch has an unknown delivery state.
    #[error("delivery state {0} is unknown")]
    DeliveryState(i8),
}

/// At least the size of the key and value of a record with `batches` batches.
pub(super) fn max_size(key: &ShareKey, batches: usize) -> usize {
    FIXED_BYTES + history::MAX_BYTES + key.group.len() + batches * BATCH_BYTES
}

impl Record {
    pub(super) fn share_key(&self) -> &ShareKey {
        let (Record::Snapshot(key, _) | Record::Update(key, _) | Record::Tombstone(key)) = self;
        key
    }

    /// The key and the value.
    pub fn encode(&self) -> (Vec<u8>, Option<Vec<u8>>) {
        let ShareKey { group, topic_id, partition } = self.share_key();
        let group_id = StrBytes::from_string(group.to_string());
        let key = Key { group_id, topic_id: *topic_id, partition: *partition, ..Key::default() };
        let (kind, value) = match self {
            Record::Snapshot(_, Snapshot { epoch, created_ms, written_ms, state, history }) => {
                let value = SnapshotValue::default()
                    .with_snapshot_epoch(*epoch)
                    .with_state_epoch(state.state_epoch)
                    .with_leader_epoch(state.leader_epoch)
                    .with_start_offset(state.start_offset)
                    .with_delivery_complete_count(state.delivery_complete_count)
                    .with_create_timestamp(*created_ms)
                    .with_write_timestamp(*written_ms)
                    .with_state_batches(batch_values(&state.batches))
                    .with_unknown_tagged_fields(EpochHistory::to_tags(history.as_ref()));
                (SNAPSHOT, Some(prefixed(VERSION, &value)))
            }
            Record::Update(_, update) => {
                let value = UpdateValue::default()
                    .with_snapshot_epoch(update.snapshot_epoch)
                    .with_leader_epoch(update.leader_epoch)
                    .with_start_offset(update.start_offset)
                    .with_delivery_complete_count(update.delivery_complete_count)
                    .with_state_batches(batch_values(&update.batches))
                    .with_unknown_tagged_fields(EpochHistory::to_tags(update.history.as_ref()));
                (UPDATE, Some(prefixed(VERSION, &value)))
            }
            Record::Tombstone(_) => (SNAPSHOT, None),
        };
        (prefixed(kind, &key), value)
    }

    /// `None` for a record of an unknown type.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Record>, RecordError> {
        let (kind, mut key) = split_prefix(key)?;
        if kind != SNAPSHOT && kind != UPDATE {
            return Ok(None);
        }
        let key: Key = codec::decode(&mut key, VERSION)?;
        let key = ShareKey { group: key.group_id.as_str().into(), topic_id: key.topic_id, partition: key.partition };
        let Some(value) = value else { return Ok((kind == SNAPSHOT).then_some(Record::Tombstone(key))) };
        let (version, mut value) = split_prefix(value)?;
        if kind == UPDATE {
            let value: UpdateValue = codec::decode(&mut value, version)?;
            let update = Update {
                snapshot_epoch: value.snapshot_epoch,
                leader_epoch: value.leader_epoch,
                start_offset: value.start_offset,
                delivery_complete_count: value.delivery_complete_count,
                batches: batches(&value.state_batches)?,
                history: EpochHistory::from_tags(&value.unknown_tagged_fields),
            };
            return Ok(Some(Record::Update(key, update)));
        }
        let value: SnapshotValue = codec::decode(&mut value, version)?;
        let state = State {
            state_epoch: value.state_epoch,
            leader_epoch: value.leader_epoch,
            start_offset: value.start_offset,
            delivery_complete_count: value.delivery_complete_count,
            batches: merge(batches(&value.state_batches)?.iter(), value.start_offset),
        };
        let (created_ms, written_ms) = (value.create_timestamp, value.write_timestamp);
        let (epoch, history) = (value.snapshot_epoch, EpochHistory::from_tags(&value.unknown_tagged_fields));
        Ok(Some(Record::Snapshot(key, Snapshot { epoch, created_ms, written_ms, state, history })))
    }
}

fn prefixed(prefix: i16, value: &impl Described) -> Vec<u8> {
    let mut bytes = Vec::new();
    bytes.put_i16(prefix);
    // Only a group id that is too long fails, and the shard rejects those.
    let encoded = codec::encode(value, &mut bytes, VERSION);
    debug_assert_eq!(encoded, Ok(()));
    bytes
}

fn split_prefix(mut bytes: &[u8]) -> Result<(i16, Bytes), RecordError> {
    let prefix = bytes.try_get_i16().map_err(|_| RecordError::Truncated)?;
    Ok((prefix, Bytes::copy_from_slice(bytes)))
}

fn batch_values(batches: &[StateBatch]) -> Vec<BatchValue> {
    let value = |batch: &StateBatch| {
        BatchValue::default()
            .with_first_offset(batch.first_offset)
            .with_last_offset(batch.last_offset)
            .with_delivery_state(batch.state as i8)
            .with_delivery_count(batch.delivery_count)
    };
    batches.iter().map(value).collect()
}

fn batches(values: &[BatchValue]) -> Result<Vec<StateBatch>, RecordError> {
    let batch = |&BatchValue { first_offset, last_offset, delivery_state, delivery_count, .. }: &BatchValue| {
        let state = DeliveryState::from_id(delivery_state).ok_or(RecordError::DeliveryState(delivery_state))?;
        Ok(StateBatch { first_offset, last_offset, state, delivery_count })
    };
    values.iter().map(batch).collect()
}
