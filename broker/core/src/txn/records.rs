//! The records of `__transaction_state`, in Kafka's own format, so that Kafka's tools read ours and we read Kafka's.
//!
//! ```text
//! key 0    transactional id: string
//! value 0  producer id: int64, epoch: int16, timeout: int32, state: int8, partitions: [topic: string, [int32]] or null,
//!          updated: int64, started: int64
//! value 1  the same in the flexible form, with tagged fields: 0 previous producer id, 1 next producer id,
//!          2 the client's transaction protocol version
//! ```
//!
//! Both value versions can be read. Version 0 is written while `transaction.version` is 0, and version 1 otherwise. A null
//! value is a tombstone.

use std::sync::Arc;

use jackdaw_protocol::wire::{Reader, WireError, Writer};

use super::{Partitions, TransactionalId, TxnVersion};
use crate::TopicPartition;

const KEY_VERSION: i16 = 0;
/// From this version on, values use compact lengths and tagged fields.
const FLEXIBLE_VALUE_VERSION: i16 = 1;
const PREVIOUS_PRODUCER_ID_TAG: u32 = 0;
const NEXT_PRODUCER_ID_TAG: u32 = 1;
const CLIENT_VERSION_TAG: u32 = 2;

/// The value of a producer id field that is not set.
pub(crate) const NO_PRODUCER_ID: i64 = -1;
/// The start time of an id that has not begun a transaction.
pub(crate) const NO_TIME: i64 = -1;

/// A record of `__transaction_state`: the current state of a transactional id, or its tombstone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// The transactional id.
    pub id: TransactionalId,
    /// The id's state; `None` is a tombstone, which removes the id.
    pub value: Option<TransactionValue>,
}

/// The stored state of a transactional id (Kafka's `TransactionLogValue`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionValue {
    /// The current producer id, which the transaction's markers carry.
    pub producer_id: i64,
    /// The producer id before the last state change; [`NO_PRODUCER_ID`] if it is unknown.
    pub previous_producer_id: i64,
    /// The producer id that replaces `producer_id` when the transaction completes, because its epochs are exhausted; otherwise
    /// [`NO_PRODUCER_ID`].
    pub next_producer_id: i64,
    /// The current producer epoch, which the transaction's markers carry.
    pub producer_epoch: i16,
    /// The transaction timeout: the coordinator aborts a transaction that is open for longer.
    pub timeout_ms: i32,
    /// The state of the id's current or last transaction.
    pub state: State,
    /// The partitions of the transaction, sorted.
    pub partitions: Partitions,
    /// The time of the last state change, in Unix milliseconds.
    pub updated_ms: i64,
    /// The start time of the current or last transaction, in Unix milliseconds; [`NO_TIME`] if the producer has not begun one.
    pub started_ms: i64,
    /// The transaction protocol version of the request that last added partitions or ended the transaction.
    pub client_version: TxnVersion,
    /// Whether the record is encoded as value version 1, with tagged fields.
    pub is_flexible: bool,
}

/// The state of a transactional id's current or last transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// A producer has initialized the id, and has not begun a transaction.
    Empty,
    /// The transaction is open.
    Ongoing,
    /// The transaction is decided to commit, and its markers are being written.
    PrepareCommit,
    /// The transaction is decided to abort, and its markers are being written.
    PrepareAbort,
    /// All partitions of the transaction have their commit marker.
    CompleteCommit,
    /// All partitions of the transaction have their abort marker.
    CompleteAbort,
}

impl State {
    /// Every transaction state.
    pub const ALL: [State; 6] = [
        State::Empty,
        State::Ongoing,
        State::PrepareCommit,
        State::PrepareAbort,
        State::CompleteCommit,
        State::CompleteAbort,
    ];

    /// The name of the state in ListTransactions and DescribeTransactions.
    pub fn name(self) -> &'static str {
        match self {
            State::Empty => "Empty",
            State::Ongoing => "Ongoing",
            State::PrepareCommit => "PrepareCommit",
            State::PrepareAbort => "PrepareAbort",
            State::CompleteCommit => "CompleteCommit",
            State::CompleteAbort => "CompleteAbort",
        }
    }

    fn code(self) -> i8 {
        match self {
            State::Empty => 0,
            State::Ongoing => 1,
            State::PrepareCommit => 2,
            State::PrepareAbort => 3,
            State::CompleteCommit => 4,
            State::CompleteAbort => 5,
        }
    }
}

/// Why a stored record of `__transaction_state` cannot be decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecordError {
    /// A field of the record is truncated or malformed.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The value has a version that this broker does not know.
    #[error("TransactionLogValue version {0} is unknown")]
    UnknownVersion(i16),
    /// The value has a state code that Kafka does not define or never stores.
    #[error("invalid stored transaction state {0}")]
    UnknownState(i8),
}

impl Record {
    /// The transactional id.
    pub fn id(&self) -> &TransactionalId {
        &self.id
    }

    /// Encodes the record's key.
    pub fn key(&self) -> Vec<u8> {
        let mut out = Writer::new(false);
        out.i16(KEY_VERSION);
        out.string(&self.id);
        out.finish()
    }

    /// Encodes the record's value; `None` is a tombstone.
    pub fn value(&self) -> Option<Vec<u8>> {
        self.value.as_ref().map(TransactionValue::encode)
    }

    /// Decodes a record. Returns `Ok(None)` if its key has a type that this broker does not know.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Record>, RecordError> {
        let mut input = Reader::new(key);
        if input.i16("key version")? != KEY_VERSION {
            return Ok(None);
        }
        let id = input.string("transactional id")?;
        Ok(Some(Record { id, value: value.map(TransactionValue::decode).transpose()? }))
    }
}

impl TransactionValue {
    /// An upper bound of the encoded size of this value and its key, in bytes.
    pub(super) fn record_len(&self, id: &str) -> usize {
        let topics = self.partitions.chunk_by(|a, b| a.topic == b.topic);
        let topics: usize = topics.map(|topic| 12 + topic[0].topic.len() + 4 * topic.len()).sum();
        128 + id.len() + topics
    }

    fn encode(&self) -> Vec<u8> {
        let mut out = Writer::new(self.is_flexible);
        out.i16(if self.is_flexible { FLEXIBLE_VALUE_VERSION } else { 0 });
        out.i64(self.producer_id);
        out.i16(self.producer_epoch);
        out.i32(self.timeout_ms);
        out.i8(self.state.code());
        self.encode_partitions(&mut out);
        out.i64(self.updated_ms);
        out.i64(self.started_ms);
        let (previous, next) = (self.previous_producer_id.to_be_bytes(), self.next_producer_id.to_be_bytes());
        let version = self.client_version.level().to_be_bytes();
        let tags: [(bool, u32, &[u8]); 3] = [
            (self.previous_producer_id != NO_PRODUCER_ID, PREVIOUS_PRODUCER_ID_TAG, &previous),
            (self.next_producer_id != NO_PRODUCER_ID, NEXT_PRODUCER_ID_TAG, &next),
            (self.client_version != TxnVersion::V0, CLIENT_VERSION_TAG, &version),
        ];
        let tags: Vec<(u32, &[u8])> =
            tags.into_iter().filter(|tag| tag.0).map(|(_, tag, bytes)| (tag, bytes)).collect();
        out.tags(&tags);
        out.finish()
    }

    fn encode_partitions(&self, out: &mut Writer) {
        if self.state == State::Empty {
            return out.count(None);
        }
        let topics = self.partitions.chunk_by(|a, b| a.topic == b.topic);
        out.count(Some(topics.clone().count()));
        for topic in topics {
            out.string(&topic[0].topic);
            out.count(Some(topic.len()));
            for it in topic {
                out.i32(it.partition);
            }
            out.tags(&[]);
        }
    }

    fn decode(value: &[u8]) -> Result<TransactionValue, RecordError> {
        let mut input = Reader::new(value);
        let version = input.i16("value version")?;
        if !(0..=FLEXIBLE_VALUE_VERSION).contains(&version) {
            return Err(RecordError::UnknownVersion(version));
        }
        let is_flexible = version >= FLEXIBLE_VALUE_VERSION;
        input.set_flexible(is_flexible);
        let producer_id = input.i64("producer id")?;
        let producer_epoch = input.i16("producer epoch")?;
        let timeout_ms = input.i32("timeout")?;
        let code = input.i8("state")?;
        let state = State::ALL.into_iter().find(|state| state.code() == code).ok_or(RecordError::UnknownState(code))?;
        let partitions = decode_partitions(&mut input)?;
        let updated_ms = input.i64("time of update")?;
        let started_ms = input.i64("time of start")?;
        let (mut previous_producer_id, mut next_producer_id) = (NO_PRODUCER_ID, NO_PRODUCER_ID);
        let mut client_version = TxnVersion::V0;
        input.tags(|tag, bytes| match (tag, bytes.len()) {
            (PREVIOUS_PRODUCER_ID_TAG, 8) => previous_producer_id = int(bytes),
            (NEXT_PRODUCER_ID_TAG, 8) => next_producer_id = int(bytes),
            (CLIENT_VERSION_TAG, 2) => client_version = TxnVersion::from_level(int(bytes)),
            _ => {}
        })?;
        Ok(TransactionValue {
            producer_id,
            previous_producer_id,
            next_producer_id,
            producer_epoch,
            timeout_ms,
            state,
            partitions,
            updated_ms,
            started_ms,
            client_version,
            is_flexible,
        })
    }
}

/// Decodes a signed big-endian integer of at most eight bytes.
fn int(bytes: &[u8]) -> i64 {
    bytes.iter().fold(if bytes.first().is_some_and(|first| first & 0x80 != 0) { -1 } else { 0 }, |value, byte| {
        value << 8 | i64::from(*byte)
    })
}

fn decode_partitions(input: &mut Reader) -> Result<Partitions, WireError> {
    /// The smallest encoding of a topic: an empty name and no partitions.
    const MIN_TOPIC_BYTES: usize = 2;
    let mut partitions = Vec::new();
    for _ in 0..input.count(MIN_TOPIC_BYTES, "topics")?.unwrap_or(0) {
        let topic: Arc<str> = input.string("topic")?;
        let count = input.count(4, "partitions")?.unwrap_or(0);
        partitions.reserve(count);
        for _ in 0..count {
            partitions.push(TopicPartition::new(topic.clone(), input.i32("partition")?));
        }
        input.tags(|_, _| {})?;
    }
    partitions.sort();
    partitions.dedup();
    Ok(partitions)
}

#[cfg(test)]
pub(super) mod tests;
