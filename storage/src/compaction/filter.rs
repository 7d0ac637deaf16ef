//! One batch in, what stays of it out. Pure, but for the buffers that it keeps from batch to batch, so that no record
//! costs an allocation.
//!
//! Of each key, the record with the offset in the map stays, and all beyond what the map covers. A tombstone stays until
//! the delete horizon of its batch, which the first cleaning that meets it sets (KIP-534). Base offset, last offset,
//! producer and sequence of a batch never change.
//!
//! A batch is decompressed as a whole only if it is small. A larger one is read twice, record by record (`large`).

mod large;

use bytes::Bytes;
use jackdaw_protocol::records::{
    Batch, Codec, CompressionError, HEADER_LEN, Header, RecordSpan, RecordSpans, Remains, write_with_timestamp,
};

use super::map::{KeyHash, KeyMap};
use super::transactions::{Control, Transactions};
use crate::producers::{LastBatch, transaction_marker};

/// The most bytes that a batch is decompressed to as a whole. Its records may need ten times as much for their [`Seen`] entries.
const WHOLE_MAX: usize = 2 << 20;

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

/// What becomes of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    Kept,
    Superseded,
    /// A tombstone whose delete horizon has passed.
    Expired,
    WithoutKey,
}

impl Rules {
    /// `is_superseded` is `None` for a record without a key.
    #[inline]
    fn fate(&self, offset: i64, is_superseded: Option<bool>, is_expired_tombstone: bool) -> Fate {
        match is_superseded {
            _ if offset > self.map_covers => Fate::Kept,
            None => Fate::WithoutKey,
            Some(true) => Fate::Superseded,
            Some(false) if is_expired_tombstone => Fate::Expired,
            Some(false) => Fate::Kept,
        }
    }
}

/// The records of a batch, counted by their fate.
#[derive(Default)]
struct Tally {
    kept: u64,
    without_key: u64,
    keeps_tombstone: bool,
    removes_tombstone: bool,
}

impl Tally {
    #[inline]
    fn add(&mut self, fate: Fate, has_value: bool) {
        self.kept += u64::from(fate == Fate::Kept);
        self.without_key += u64::from(fate == Fate::WithoutKey);
        self.keeps_tombstone |= fate == Fate::Kept && !has_value;
        self.removes_tombstone |= fate == Fate::Expired;
    }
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
            if !self.look(bytes, &header, None)? {
                return Err(format!("a control batch decompresses to more than {WHOLE_MAX} bytes"));
            }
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
        let is_whole = self.look(bytes, &header, (!has_bits).then_some(retain.map))?;
        let large = large::LargeBatch { bytes, header: &header, rules, map: retain.map, is_past_horizon };
        let tally = if is_whole {
            self.choose(bytes, &header, retain, is_past_horizon)
        } else {
            large.choose(retain.on_key).map_err(|e| e.to_string())?
        };
        self.records_out += tally.kept;
        self.records_without_key += tally.without_key;
        if tally.removes_tombstone {
            self.removed_below = Some(header.last_offset() + 1);
        }
        if tally.kept == 0 {
            return Ok(without_records(&header, keep_header, out));
        }
        // Beyond the map, earlier records of its key are still there. The round that takes them away sets the horizon.
        let sets_horizon = tally.keeps_tombstone && horizon.is_none() && header.last_offset() <= rules.map_covers;
        if tally.kept == records && !sets_horizon && !header.is_unlabelled() {
            return Ok(BatchRetention::Keep);
        }
        let horizon = if sets_horizon { Some(new_horizon(&rules)) } else { horizon };
        let replaced =
            if is_whole { self.replace(bytes, &header, horizon, out)? } else { large.replace(horizon, out)? };
        if sets_horizon {
            self.first_new_horizon.get_or_insert(header.last_offset());
        }
        Ok(replaced)
    }

    /// Puts the keys of the batch's records from offset `from` on into `map`, with `keys` as a buffer. Returns the first offset
    /// that did not fit. An error says what is wrong with the batch, and leaves the map unchanged.
    pub(crate) fn learn(
        &mut self,
        bytes: &[u8],
        from: i64,
        map: &mut KeyMap,
        keys: &mut Vec<(KeyHash, i64)>,
    ) -> Result<Option<i64>, String> {
        let header = Header::parse(bytes).map_err(|e| e.to_string())?;
        keys.clear();
        if !unpack(bytes, &header, &mut self.unpacked)? {
            return large::learn(bytes, header.base_offset(), from, map).map_err(|e| e.to_string());
        }
        each_record(&header, body_of(bytes, &header, &self.unpacked), |span| {
            let offset = header.base_offset() + i64::from(span.offset_delta);
            if let Some(key) = span.key
                && offset >= from
            {
                keys.push((map.hash(key), offset));
            }
        })?;
        Ok(keys.get(map.put_all(keys)).map(|(_, offset)| *offset))
    }

    /// Finds the records of a batch, and the hashes of their keys if there is a map to look them up in. Returns false if the
    /// batch is too large for that.
    fn look(&mut self, bytes: &[u8], header: &Header<'_>, map: Option<&KeyMap>) -> Result<bool, String> {
        self.seen.clear();
        self.hashes.clear();
        if !unpack(bytes, header, &mut self.unpacked)? {
            return Ok(false);
        }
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
        })?;
        Ok(true)
    }

    /// Decides the fate of each record, and reports the keys that stay. It uses the map for the records whose keys were hashed,
    /// and the bits for the others.
    fn choose(
        &mut self,
        bytes: &[u8],
        header: &Header<'_>,
        retain: &mut RetainRules<'_>,
        is_past_horizon: bool,
    ) -> Tally {
        retain.map.get_all(&self.hashes, &mut self.found);
        let (mut tally, body) = (Tally::default(), body_of(bytes, header, &self.unpacked));
        for (i, seen) in self.seen.iter_mut().enumerate() {
            let offset = header.base_offset() + i64::from(seen.offset_delta);
            let is_superseded = seen.has_key.then(|| match self.found.get(i) {
                Some(&last) => offset < last,
                None => retain.map.superseded().contains(offset),
            });
            let fate = retain.rules.fate(offset, is_superseded, !seen.has_value && is_past_horizon);
            tally.add(fate, seen.has_value);
            seen.kept = fate == Fate::Kept;
            if seen.kept {
                (retain.on_key)(seen.has_key.then(|| &body[seen.key.0 as usize..seen.key.1 as usize]));
            }
        }
        tally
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
        let timestamp = |seen: &Seen| timestamp_of(header, seen.timestamp_delta);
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
        put_header(header, &remains, &mut out[start..])
    }
}

/// Completes the replacement of a batch, which begins with the space for its header.
fn put_header(header: &Header<'_>, remains: &Remains, replacement: &mut [u8]) -> Result<BatchRetention, String> {
    let (head, body) = replacement.split_at_mut(HEADER_LEN);
    head.copy_from_slice(&header.of_remains(remains, body).ok_or("it would be too long")?);
    Ok(BatchRetention::Replaced)
}

#[inline]
fn timestamp_of(header: &Header<'_>, delta: i64) -> i64 {
    if header.is_log_append_time() { header.max_timestamp() } else { header.base_timestamp().wrapping_add(delta) }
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

/// Decompresses the records, where they are compressed, into `unpacked`. Returns false if they exceed [`WHOLE_MAX`].
fn unpack(bytes: &[u8], header: &Header<'_>, unpacked: &mut Vec<u8>) -> Result<bool, String> {
    match header.codec().map_err(|e| e.to_string())? {
        Codec::None => Ok(true),
        codec => {
            unpacked.clear();
            match codec.decompress_into(&bytes[HEADER_LEN..], WHOLE_MAX, unpacked) {
                Err(CompressionError::TooLarge { .. }) => Ok(false),
                result => result.map(|()| true).map_err(|e| e.to_string()),
            }
        }
    }
}

fn body_of<'a>(bytes: &'a [u8], header: &Header<'_>, unpacked: &'a [u8]) -> &'a [u8] {
    if header.codec() == Ok(Codec::None) { &bytes[HEADER_LEN..] } else { unpacked }
}
