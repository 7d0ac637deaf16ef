//! One copy of the group offsets in a partition of `__consumer_offsets`. Pure.
//!
//! A restore needs the lowest value that each offset has had since the restore point. The sweeper deletes most copies, and a group can
//! be reset and catch up between two of them. So each copy lists the *resets* since the restore point, which `builder` finds in the log.
//!
//! A copy is a sequence of keys and values, each preceded by its 32-bit length. The first format has only the records of
//! `__consumer_offsets`. The second adds key types that a decoder of the first skips:
//!
//! ```text
//! key                                                        value
//! -1                                                         format: int16, then the `Header` as three int64
//! -2, an offset's key                                        a reset; it follows that offset
//! -3, producer id: int64, position: int64, an offset's key   an offset in an open transaction
//! ```

mod builder;

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_protocol::wire::{Reader, Writer};

use crate::group::GroupId;
use crate::group::records::{OffsetValue, Record, RecordError};
pub use builder::Builder;

const HEADER_KEY: [u8; 2] = (-1i16).to_be_bytes();
const RESET_KEY: [u8; 2] = (-2i16).to_be_bytes();
const PENDING_KEY: [u8; 2] = (-3i16).to_be_bytes();
/// Format 1 has only the offsets.
const FORMAT: i16 = 2;

/// Group, topic and partition.
type Key = (GroupId, Arc<str>, i32);
/// The offsets in open transactions by producer id, each with its *position*: its offset in the log of `__consumer_offsets`.
type Pending = BTreeMap<i64, BTreeMap<Key, (i64, OffsetValue)>>;

#[derive(Clone, Debug, PartialEq, Eq)]
struct Entry {
    /// Its time is that of the first copy since its last change. The commit's own can precede the output of its transaction.
    value: OffsetValue,
    /// Rising in offset and time. Each has the time of the first copy after it, and a negative offset if the group had none.
    resets: Vec<OffsetValue>,
}

impl Entry {
    /// An offset that the preceding copy lacks.
    fn first(value: OffsetValue) -> Entry {
        Entry { resets: vec![absent(&value)], value }
    }
}

/// How far a copy is complete.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Header {
    /// When the offsets were current.
    pub time_ms: i64,
    /// The copy has all resets after this time.
    pub resets_since_ms: i64,
    /// The copy has the offsets of open transactions up to this position.
    pub scanned_end: i64,
}

/// The contents of one object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OffsetsCopy {
    entries: BTreeMap<Key, Entry>,
    pending: Pending,
    /// None in format 1.
    pub header: Option<Header>,
}

impl OffsetsCopy {
    /// The offsets with which a cluster begins.
    pub fn initial(records: impl IntoIterator<Item = Record>) -> OffsetsCopy {
        let mut copy = OffsetsCopy { header: Some(Header::default()), ..OffsetsCopy::default() };
        copy.add_missing(records);
        copy
    }

    /// Adds the offsets that only a later copy has.
    pub fn add_new_offsets(&mut self, later: OffsetsCopy) {
        for (key, Entry { value, .. }) in later.entries {
            self.entries.entry(key).or_insert_with(|| Entry::first(value));
        }
    }

    fn add_missing(&mut self, records: impl IntoIterator<Item = Record>) {
        for record in records {
            if let Some((key, Some(value))) = split(record) {
                self.entries.entry(key).or_insert(Entry { value, resets: Vec::new() });
            }
        }
    }

    /// Its offsets, sorted by group, topic and partition.
    pub fn records(&self) -> impl Iterator<Item = Record> {
        self.entries.iter().map(|(key, entry)| join(key, &entry.value))
    }

    /// Lowers an offset of this or a later copy to its lowest value since `point_ms`, as far as this copy shows. Apply the copies,
    /// newest first, while it [`needs_earlier_copy`]. Returns whether a reset has taken it below this copy's value.
    pub fn rewind(&self, record: &mut Record, point_ms: i64) -> bool {
        let Record::Offset { group, topic, partition, value: Some(later) } = record else { return false };
        let entry = self.entries.get(&(group.clone(), topic.clone(), *partition));
        let Some(Entry { value, resets }) = entry.filter(|it| !it.value.is_of_another(Some(later.topic_id))) else {
            *later = absent(later);
            return false;
        };
        let reset = resets.iter().find(|it| it.commit_timestamp_ms >= point_ms);
        // Of equal offsets, the earliest has the metadata that skips the least.
        let lowest = reset.into_iter().chain([value, later]).min_by_key(|it| it.offset).unwrap_or(value);
        *later =
            OffsetValue { commit_timestamp_ms: value.commit_timestamp_ms, topic_id: later.topic_id, ..lowest.clone() };
        (0..value.offset).contains(&later.offset)
    }

    /// Completes the rewind of one of its offsets. If copies are missing, the value may be from before a reset that preceded `point_ms`.
    pub fn apply_preceding_reset(&self, record: &mut Record, point_ms: i64) {
        if let Record::Offset { group, topic, partition, value: Some(value) } = record
            && let Some(entry) = self.entries.get(&(group.clone(), topic.clone(), *partition))
            && let Some(reset) = entry.resets.iter().rfind(|it| it.commit_timestamp_ms < point_ms)
            && reset.commit_timestamp_ms > value.commit_timestamp_ms
            && reset.offset <= value.offset
        {
            let commit_timestamp_ms = if reset.offset < 0 { point_ms } else { reset.commit_timestamp_ms };
            *value = OffsetValue { commit_timestamp_ms, topic_id: value.topic_id, ..reset.clone() };
        }
    }

    /// The body of its object.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Writer::new(false);
        if let Some(Header { time_ms, resets_since_ms, scanned_end }) = self.header {
            let fields = [time_ms, resets_since_ms, scanned_end].map(i64::to_be_bytes);
            out.bytes(&HEADER_KEY);
            out.bytes(&[&FORMAT.to_be_bytes(), fields.as_flattened()].concat());
        }
        let mut put = |prefix: &[u8], record: Record| {
            out.bytes(&[prefix, &record.key()].concat());
            out.bytes(&record.value().unwrap_or_default());
        };
        for (key, entry) in &self.entries {
            put(&[], join(key, &entry.value));
            entry.resets.iter().for_each(|reset| put(&RESET_KEY, join(key, reset)));
        }
        for (producer_id, offsets) in &self.pending {
            for (key, (position, value)) in offsets {
                put(
                    &[&PENDING_KEY[..], &producer_id.to_be_bytes(), &position.to_be_bytes()].concat(),
                    join(key, value),
                );
            }
        }
        out.finish()
    }

    /// Reads either format.
    pub fn decode(bytes: &[u8]) -> Result<OffsetsCopy, RecordError> {
        let (mut input, mut copy) = (Reader::new(bytes), OffsetsCopy::default());
        while !input.rest().is_empty() {
            let (key, value) = (input.bytes("key")?, input.bytes("value")?);
            if key == HEADER_KEY {
                let mut header = Reader::new(value);
                let version = header.i16("format")?;
                if version != FORMAT {
                    return Err(RecordError::UnknownVersion { what: "format", version });
                }
                let (time_ms, resets_since_ms) = (header.i64("time")?, header.i64("time of the resets")?);
                copy.header = Some(Header { time_ms, resets_since_ms, scanned_end: header.i64("position")? });
            } else if let Some(mut key) = key.strip_prefix(&PENDING_KEY).map(Reader::new) {
                let (producer_id, position) = (key.i64("producer id")?, key.i64("position")?);
                if let Some((key, Some(value))) = Record::decode(key.rest(), Some(value))?.and_then(split) {
                    copy.pending.entry(producer_id).or_default().insert(key, (position, value));
                }
            } else if let Some(key) = key.strip_prefix(&RESET_KEY) {
                if let Some((key, reset)) = Record::decode(key, Some(value))?.and_then(split)
                    && let Some(Entry { resets, .. }) = copy.entries.get_mut(&key)
                {
                    // Most have one.
                    resets.reserve_exact(usize::from(resets.is_empty()));
                    resets.extend(reset);
                }
            } else {
                copy.add_missing(Record::decode(key, Some(value))?);
            }
        }
        Ok(copy)
    }
}

/// Whether the offset has changed since `point_ms`, and the group is not known to have had none.
pub fn needs_earlier_copy(record: &Record, point_ms: i64) -> bool {
    matches!(record, Record::Offset { value: Some(it), .. } if it.commit_timestamp_ms >= point_ms && it.offset >= 0)
}

/// What OffsetFetch returns for a missing offset, with the time and the topic of `value`.
fn absent(value: &OffsetValue) -> OffsetValue {
    OffsetValue { offset: -1, metadata: Arc::default(), ..*value }
}

fn split(record: Record) -> Option<(Key, Option<OffsetValue>)> {
    let Record::Offset { group, topic, partition, value } = record else { return None };
    Some(((group, topic, partition), value))
}

fn join((group, topic, partition): &Key, value: &OffsetValue) -> Record {
    Record::Offset { group: group.clone(), topic: topic.clone(), partition: *partition, value: Some(value.clone()) }
}

#[cfg(test)]
mod tests;
