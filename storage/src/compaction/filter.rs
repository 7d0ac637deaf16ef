//! One batch in, what stays of it out. Pure, but for the buffers that it keeps from batch to batch, so that no record
//! costs an allocation.
//!
//! Of each key, the record with the offset in the map stays, and all beyond what the map covers. A tombstone stays until
//! the delete horizon of its batch, which the first cleaning that meets it sets (KIP-534). Base offset, last offset,
//! producer and sequence of a batch never change.

use bytes::Bytes;
use jackdaw_protocol::records::{
    Batch, Codec, HEADER_LEN, Header, RecordSpan, RecordSpans, Remains, write_with_timestamp,
};

use super::map::{KeyHash, KeyMap};
use super::transactions::{Control, Transactions};
use crate::producers::{LastBatch, transaction_marker};

/// Most bytes that one compressed batch may unfold to.
const DECODED_MAX: usize = 128 << 20;

/// Decides whether an expired tombstone or marker may be removed, given the last offset of its batch and the milliseconds
/// since its delete horizon.
pub(crate) type MayRemove<'a> = &'a dyn Fn(i64, i64) -> bool;

/// What holds for the whole round.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    pub(crate) now_ms: i64,
    pub(crate) delete_retention_ms: i64,
    /// The map knows all keys of the dirty part up to here, this offset included.
    pub(crate) map_covers: i64,
    /// Where cleaning stops. The last batch before it stays, if only its header: the log's offsets shall not end before.
    pub(crate) first_uncleanable_offset: i64,
}

/// What becomes of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BatchRetention {
    /// It goes.
    Drop,
    /// It stays as it is, byte for byte.
    Keep,
    /// It is replaced by what was written to the output.
    Replaced,
}

/// A record that was looked at.
#[derive(Debug, Clone, Copy)]
struct Seen {
    start: u32,
    end: u32,
    key: (u32, u32),
    offset_delta: i32,
    timestamp_delta: i64,
    has_key: bool,
    has_value: bool,
    kept: bool,
}

/// Decides which records of a batch stay, and reports them.
pub(crate) struct RetainRules<'a> {
    pub(crate) rules: Rules,
    pub(crate) map: &'a KeyMap,
    /// What the log knows of a producer.
    pub(crate) last_batch: &'a dyn Fn(i64) -> Option<LastBatch>,
    /// Whether the other replicas allow the removal of an expired tombstone or marker.
    pub(crate) may_remove: MayRemove<'a>,
    /// Told the key of each record that stays.
    pub(crate) on_key: &'a mut dyn FnMut(Option<&[u8]>),
}

/// The filter's buffers, and what it counted.
#[derive(Default)]
pub(crate) struct Filter {
    unpacked: Vec<u8>,
    body: Vec<u8>,
    seen: Vec<Seen>,
    hashes: Vec<KeyHash>,
    found: Vec<i64>,
    pub(crate) records_in: u64,
    pub(crate) records_out: u64,
    /// Records without a key, which a compacted topic should not have: dropped, as Kafka drops them.
    pub(crate) records_without_key: u64,
    /// The offset after the last batch that lost an expired tombstone or marker, until the round takes it.
    pub(crate) removed_below: Option<i64>,
    /// The last offset of the first batch whose tombstones got their delete horizon in this round.
    pub(crate) first_new_horizon: Option<i64>,
}

impl Filter {
    /// Counts from 0 again.
    pub(crate) fn reset(&mut self) {
        (self.records_in, self.records_out, self.records_without_key) = (0, 0, 0);
        (self.removed_below, self.first_new_horizon) = (None, None);
    }

    /// Lets go of memory that only an uncommonly large batch needed.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        self.unpacked.clear();
        self.unpacked.shrink_to(bytes);
        self.body.clear();
        self.body.shrink_to(bytes);
        self.seen.clear();
        self.seen.shrink_to(bytes / size_of::<Seen>());
        self.hashes.clear();
        self.hashes.shrink_to(bytes / size_of::<KeyHash>());
        self.found.clear();
        self.found.shrink_to(bytes / size_of::<i64>());
    }

    /// Judges one batch whose checksum was verified; its replacement is appended to `out`. An error says why the batch
    /// cannot be read: it is to stay as it is.
    pub(crate) fn judge(
        &mut self,
        bytes: &[u8],
        retain: &mut RetainRules<'_>,
        transactions: &mut Transactions,
        out: &mut Vec<u8>,
    ) -> Result<BatchRetention, String> {
        let header = Header::parse(bytes).map_err(|e| e.to_string())?;
        let rules = retain.rules;
        let horizon = header.has_delete_horizon().then(|| header.base_timestamp());
        let is_past_horizon = horizon.is_some_and(|horizon| {
            horizon <= rules.now_ms && (retain.may_remove)(header.last_offset(), rules.now_ms.saturating_sub(horizon))
        });
        let records = u64::try_from(header.record_count()).unwrap_or(0);
        self.records_in += records;
        let is_at_end = header.last_offset() + 1 == rules.first_uncleanable_offset;
        let keep_header = is_at_end || is_last_of_producer(&header, retain.last_batch);
        if header.is_control() {
            let useless = transactions.control(&header, control_of(bytes, &header)?);
            if records == 0 {
                return Ok(without_records(&header, keep_header, out));
            }
            if useless && is_past_horizon {
                self.removed_below = Some(header.last_offset() + 1);
                return Ok(without_records(&header, keep_header, out));
            }
            self.records_out += records;
            if !useless || horizon.is_some() {
                return Ok(BatchRetention::Keep);
            }
            self.look(bytes, &header, None)?;
            self.seen.iter_mut().for_each(|seen| seen.kept = true);
            return self.replace(bytes, &header, Some(new_horizon(&rules)), out);
        }
        if transactions.data(&header) || records == 0 {
            return Ok(without_records(&header, keep_header, out));
        }
        let (first, last, superseded) = (header.base_offset(), header.last_offset(), retain.map.superseded());
        if (first..=last).all(|offset| superseded.contains(offset)) {
            return Ok(without_records(&header, keep_header, out));
        }
        let has_bits = superseded.knows(first, last);
        self.look(bytes, &header, (!has_bits).then_some(retain.map))?;
        let (kept, has_tombstone) = self.choose(&header, retain, is_past_horizon);
        if kept == 0 {
            return Ok(without_records(&header, keep_header, out));
        }
        self.records_out += kept;
        let body = body_of(bytes, &header, &self.unpacked);
        for seen in self.seen.iter().filter(|seen| seen.kept) {
            (retain.on_key)(seen.has_key.then(|| &body[seen.key.0 as usize..seen.key.1 as usize]));
        }
        // Beyond the map, earlier records of its key are still there. The round that takes them away sets the horizon.
        let sets_horizon = has_tombstone && horizon.is_none() && header.last_offset() <= rules.map_covers;
        if kept == records && !sets_horizon && !header.is_unlabelled() {
            return Ok(BatchRetention::Keep);
        }
        let replaced =
            self.replace(bytes, &header, if sets_horizon { Some(new_horizon(&rules)) } else { horizon }, out)?;
        if sets_horizon {
            self.first_new_horizon.get_or_insert(header.last_offset());
        }
        Ok(replaced)
    }

    /// The keys and offsets of the batch's records from offset `from` on, into `keys`. An error says what is wrong with
    /// the batch.
    pub(crate) fn keys(
        &mut self,
        bytes: &[u8],
        from: i64,
        map: &KeyMap,
        keys: &mut Vec<(KeyHash, i64)>,
    ) -> Result<(), String> {
        let header = Header::parse(bytes).map_err(|e| e.to_string())?;
        keys.clear();
        unpack(bytes, &header, &mut self.unpacked)?;
        each_record(&header, body_of(bytes, &header, &self.unpacked), |span| {
            let offset = header.base_offset() + i64::from(span.offset_delta);
            if let Some(key) = span.key
                && offset >= from
            {
                keys.push((map.hash(key), offset));
            }
        })
    }

    /// Finds the records of a batch, and the hashes of their keys if there is a map to look them up in.
    fn look(&mut self, bytes: &[u8], header: &Header<'_>, map: Option<&KeyMap>) -> Result<(), String> {
        self.seen.clear();
        self.hashes.clear();
        unpack(bytes, header, &mut self.unpacked)?;
        each_record(header, body_of(bytes, header, &self.unpacked), |span| {
            let key = span.key.unwrap_or_default();
            if let Some(map) = map {
                self.hashes.push(map.hash(key));
            }
            self.seen.push(Seen {
                start: span.start as u32,
                end: span.end as u32,
                key: (span.key_start as u32, (span.key_start + key.len()) as u32),
                offset_delta: span.offset_delta,
                timestamp_delta: span.timestamp_delta,
                has_key: span.key.is_some(),
                has_value: span.has_value,
                kept: false,
            });
        })
    }

    /// Decides about each record; how many stay, and whether a tombstone is among them. The map is asked about
    /// those whose keys were hashed, the bits about the others.
    fn choose(&mut self, header: &Header<'_>, retain: &RetainRules<'_>, is_past_horizon: bool) -> (u64, bool) {
        retain.map.get_all(&self.hashes, &mut self.found);
        let (mut kept, mut has_tombstone) = (0, false);
        for (i, seen) in self.seen.iter_mut().enumerate() {
            let offset = header.base_offset() + i64::from(seen.offset_delta);
            seen.kept = if offset > retain.rules.map_covers {
                true
            } else if seen.has_key {
                let is_superseded = match self.found.get(i) {
                    Some(&last) => offset < last,
                    None => retain.map.superseded().contains(offset),
                };
                let is_expired = !is_superseded && !seen.has_value && is_past_horizon;
                if is_expired {
                    self.removed_below = Some(header.last_offset() + 1);
                }
                !is_superseded && !is_expired
            } else {
                self.records_without_key += 1;
                false
            };
            kept += u64::from(seen.kept);
            has_tombstone |= seen.kept && !seen.has_value;
        }
        (kept, has_tombstone)
    }

    /// Writes the batch with the records that stay. Timestamps count from the horizon, or from the first that stays.
    fn replace(
        &mut self,
        bytes: &[u8],
        header: &Header<'_>,
        horizon: Option<i64>,
        out: &mut Vec<u8>,
    ) -> Result<BatchRetention, String> {
        let codec = header.codec().map_err(|e| e.to_string())?;
        let body = body_of(bytes, header, &self.unpacked);
        let timestamp = |seen: &Seen| {
            if header.is_log_append_time() {
                header.max_timestamp()
            } else {
                header.base_timestamp().wrapping_add(seen.timestamp_delta)
            }
        };
        let mut kept = self.seen.iter().filter(|seen| seen.kept).peekable();
        let base_timestamp = horizon.or(kept.peek().map(|seen| timestamp(seen))).unwrap_or(-1);
        let max_timestamp = kept.clone().map(timestamp).max().unwrap_or(-1);
        let count = kept.clone().count() as i32;
        let start = out.len();
        out.extend_from_slice(&[0; HEADER_LEN]);
        let target = if codec == Codec::None { &mut *out } else { &mut self.body };
        if codec != Codec::None {
            target.clear();
        }
        if base_timestamp == header.base_timestamp() && !header.is_log_append_time() {
            for run in self.seen.chunk_by(|a, b| a.kept == b.kept).filter(|run| run[0].kept) {
                target.extend_from_slice(&body[run[0].start as usize..run[run.len() - 1].end as usize]);
            }
        } else {
            for seen in kept {
                let record = &body[seen.start as usize..seen.end as usize];
                let delta = timestamp(seen).wrapping_sub(base_timestamp);
                write_with_timestamp(record, delta, target).map_err(|e| e.to_string())?;
            }
        }
        if codec != Codec::None {
            codec.compress_into(&self.body, None, out).map_err(|e| e.to_string())?;
        }
        let has_delete_horizon = horizon.is_some();
        let remains = Remains { codec, base_timestamp, max_timestamp, has_delete_horizon, count };
        let head = header.of_remains(&remains, &out[start + HEADER_LEN..]).ok_or("it would be too long")?;
        out[start..start + HEADER_LEN].copy_from_slice(&head);
        Ok(BatchRetention::Replaced)
    }
}

/// Shows the records of a batch in their order. An error says in what the batch is not what its header says.
fn each_record(header: &Header<'_>, body: &[u8], mut take: impl FnMut(RecordSpan<'_>)) -> Result<(), String> {
    let (mut previous, mut count) = (-1, 0);
    for span in RecordSpans::new(body) {
        let span = span.map_err(|e| e.to_string())?;
        if span.offset_delta <= previous || span.offset_delta > header.last_offset_delta() {
            return Err(format!("a record with offset delta {} follows {previous}", span.offset_delta));
        }
        (previous, count) = (span.offset_delta, count + 1);
        take(span);
    }
    if count == header.record_count() {
        return Ok(());
    }
    Err(format!("it claims {} records and holds {count}", header.record_count()))
}

fn new_horizon(rules: &Rules) -> i64 {
    rules.now_ms.saturating_add(rules.delete_retention_ms)
}

/// The batch holds a producer's last sequence number, or, if only its marker is known, its epoch.
fn is_last_of_producer(header: &Header<'_>, last_batch: &dyn Fn(i64) -> Option<LastBatch>) -> bool {
    if header.producer_id() < 0 {
        return false;
    }
    last_batch(header.producer_id()).is_some_and(|last| match last.last_offset {
        Some(offset) => header.last_offset() == offset,
        None => header.is_control() && header.producer_epoch() == last.epoch,
    })
}

fn without_records(header: &Header<'_>, keep_header: bool, out: &mut Vec<u8>) -> BatchRetention {
    if !keep_header {
        return BatchRetention::Drop;
    }
    if header.size_in_bytes() == HEADER_LEN {
        return BatchRetention::Keep;
    }
    out.extend_from_slice(&header.emptied());
    BatchRetention::Replaced
}

/// What a control batch says; [`Control::Other`] of a batch of records.
pub(crate) fn control_of(bytes: &[u8], header: &Header<'_>) -> Result<Control, String> {
    if header.record_count() == 0 {
        return Ok(Control::Empty);
    }
    let batch = Batch::from_log(Bytes::copy_from_slice(bytes)).map_err(|e| e.to_string())?;
    Ok(match transaction_marker(&batch) {
        Some(marker) if marker.abort => Control::Abort,
        Some(_) => Control::Commit,
        None => Control::Other,
    })
}

/// Decompresses the records, where they are compressed, into `unpacked`.
fn unpack(bytes: &[u8], header: &Header<'_>, unpacked: &mut Vec<u8>) -> Result<(), String> {
    match header.codec().map_err(|e| e.to_string())? {
        Codec::None => Ok(()),
        codec => {
            unpacked.clear();
            codec.decompress_into(&bytes[HEADER_LEN..], DECODED_MAX, unpacked).map_err(|e| e.to_string())
        }
    }
}

fn body_of<'a>(bytes: &'a [u8], header: &Header<'_>, unpacked: &'a [u8]) -> &'a [u8] {
    if header.codec() == Ok(Codec::None) { &bytes[HEADER_LEN..] } else { unpacked }
}
