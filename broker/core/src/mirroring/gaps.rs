//! Decides whether a mirror may append past a gap that the source's compaction has left.
//!
//! `delete.retention.ms` protects tombstones only while the mirror watches it: at any other time it may have
//! been lower. A [`Watch`] knows whether there was such a time since the log was last caught up or empty. If so, an
//! [`Audit`] compares the two logs first. A change between two readings goes unseen, so a log that has passed a gap is also
//! *rechecked* by an audit once it has caught up, while it continues to copy.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::ops::{Range, RangeInclusive};

use jackdaw_protocol::records::{Batch, Record, records};

use super::markers::{self, OpenTransaction};

/// A reading of the setting counts for this long. The leader repeats it every five seconds.
const READING_VALID_MS: u64 = 15_000;
/// The most keys and tombstone batches that an audit holds, in about 35 MiB.
const MAX_ENTRIES: usize = 1_800_000;
const MAX_DECOMPRESSED_BYTES: usize = 128 << 20;

/// The record counts of the source's batches with tombstones that the log needs, by last offset.
pub type Needed = BTreeMap<i64, i32>;

/// What one leader knows of the source's `delete.retention.ms`.
#[derive(Debug, Default)]
pub struct Watch {
    /// When it was last read, and its value unless the source denied it.
    reading: Option<(i64, Option<i64>)>,
    has_met_gap: bool,
    trust: Trust,
}

#[derive(Debug, Default)]
enum Trust {
    #[default]
    Unknown,
    Auditing,
    /// The source had everything that the log needs. These tombstones may still expire by an earlier setting.
    Intact(Needed),
}

/// What to do with batches that have a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Append them.
    Append,
    /// Read the setting first.
    ReadSetting,
    /// Run an [`Audit`] first.
    Audit,
}

impl Watch {
    /// Whether the setting is needed, whatever the local `cleanup.policy` is.
    pub fn has_met_gap(&self) -> bool {
        self.has_met_gap
    }

    /// The value of the last reading.
    pub fn retention_ms(&self) -> Option<i64> {
        self.reading?.1
    }

    /// Takes a reading; `None` if the source denies it.
    pub fn read(&mut self, retention_ms: Option<i64>, now_ms: i64) {
        if !self.is_current(now_ms) || self.retention_ms() != retention_ms {
            self.trust = Trust::Unknown;
        }
        self.reading = Some((now_ms, retention_ms));
    }

    fn is_current(&self, now_ms: i64) -> bool {
        self.reading.is_some_and(|(at_ms, _)| at_ms.abs_diff(now_ms) <= READING_VALID_MS)
    }

    /// The log is empty or caught up.
    pub fn needs_nothing(&mut self) {
        self.trust = Trust::Intact(Needed::new());
    }

    /// Takes the result of an audit, unless the watch was interrupted since its [`Verdict::Audit`].
    pub fn audited(&mut self, needed: Needed) {
        if matches!(self.trust, Trust::Auditing) {
            self.trust = Trust::Intact(needed);
        }
    }

    /// Decides on `batches`, which have a gap, for a log that ends at `end`.
    pub fn check(&mut self, end: i64, batches: &[Batch], now_ms: i64) -> Verdict {
        self.has_met_gap = true;
        if !self.is_current(now_ms) {
            return Verdict::ReadSetting;
        }
        let next = batches.last().map_or(end, |batch| end.max(batch.header().last_offset().saturating_add(1)));
        let has_arrived = |(last_offset, count): (&i64, &i32)| {
            let found = batches.binary_search_by_key(last_offset, |batch| batch.header().last_offset());
            found.is_ok_and(|index| batches[index].header().record_count() == *count)
        };
        if matches!(&self.trust, Trust::Intact(needed) if needed.range(end..next).all(has_arrived)) {
            return Verdict::Append;
        }
        self.trust = Trust::Auditing;
        Verdict::Audit
    }
}

/// The part of a log that may have a gap which no recheck has covered. Only the existence of a gap is stored, so after
/// a restart or another leader it is the whole log.
#[derive(Debug, Default)]
pub struct Unchecked {
    below: Option<i64>,
    /// The last leader epoch in which this broker led the partition.
    led_in: Option<i32>,
}

impl Unchecked {
    /// The offset that a recheck has to reach, if one is needed.
    pub fn below(&self) -> Option<i64> {
        self.below
    }

    /// This broker leads in `epoch`. `end` is the log end offset, unless the log cannot have a gap.
    pub fn lead(&mut self, epoch: i32, end: Option<i64>) {
        if self.led_in < Some(epoch.saturating_sub(1)) {
            self.below = self.below.max(end);
        }
        self.led_in = self.led_in.max(Some(epoch));
    }

    /// A log that ends at `end` is about to pass a gap.
    pub fn pass_gap(&mut self, end: i64) {
        self.below = self.below.max(Some(end + 1));
    }

    /// The source has lost records, which may have replaced those of a gap. The next leader epoch rechecks the whole log.
    pub fn rewind(&mut self) {
        self.led_in = None;
    }

    /// The log has caught up at `end`, which may be lower after a rewind. Returns [`Unchecked::below`].
    pub fn caught_up(&mut self, end: i64) -> Option<i64> {
        self.below = self.below.min(Some(end));
        self.below
    }

    /// A recheck has found the log intact below `end`.
    pub fn rechecked(&mut self, end: i64) {
        self.below.take_if(|below| *below <= end);
    }
}

/// The end of `batches`, unless they lack one of the source's records from `offset` on.
pub fn end_without_gap(offset: i64, batches: &[Batch]) -> Option<i64> {
    batches.iter().try_fold(offset, |end, batch| {
        let header = batch.header();
        let is_whole = header.record_count() > header.last_offset_delta() && !markers::fills_gap(batch);
        (is_whole && header.base_offset() <= end).then(|| header.last_offset() + 1)
    })
}

/// The offsets from `offset` on that are missing before and between `batches`.
pub fn between(mut offset: i64, batches: &[Batch]) -> Vec<Range<i64>> {
    let gaps = batches.iter().map(|batch| {
        let gap = offset..batch.header().base_offset();
        offset = offset.max(batch.header().last_offset() + 1);
        gap
    });
    gaps.filter(|gap| !gap.is_empty()).collect()
}

/// Why a log cannot be shown to lack nothing.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Finding {
    /// A tombstone is missing.
    #[error("the source has deleted the key of offset {0}, but the tombstone was not copied")]
    DeletedKey(i64),
    /// The latest value of a key is missing or aborted.
    #[error("the source has a current value at offset {0}, which the mirror lacks")]
    MissingValue(i64),
    /// The comparison needs too much memory.
    #[error("too many keys were deleted to check for missing tombstones")]
    TooManyKeys,
    /// The keys of a batch are unknown.
    #[error("the batch at offset {0} cannot be decoded to check for missing tombstones")]
    Undecodable(i64),
}

/// Consecutive batches of one log.
pub struct Span {
    /// In the order of their offsets.
    pub batches: Vec<Batch>,
    /// The first offset and the producer id of each aborted transaction that overlaps them.
    pub aborted: Vec<(i64, i64)>,
}

impl Span {
    /// The batches with records that are not aborted.
    fn into_visible(mut self) -> Vec<Batch> {
        self.aborted.sort_unstable();
        let (mut upcoming, mut aborting) = (self.aborted.into_iter().peekable(), HashSet::new());
        self.batches.retain(|batch| {
            let header = batch.header();
            while let Some((_, producer)) = upcoming.next_if(|(first, _)| *first <= header.last_offset()) {
                aborting.insert(producer);
            }
            if header.is_control() {
                aborting.remove(&header.producer_id());
                return false;
            }
            header.record_count() > 0 && !(header.is_transactional() && aborting.contains(&header.producer_id()))
        });
        self.batches
    }
}

/// Compares a log with the source's, from their start. Each range of offsets is given for the local log first.
///
/// A cleaner removes a tombstone only after the values that it deletes. So none is missing if the source still has, for each
/// live key, the same record or a later one. But the source's leader may now be a replica that is less compacted than the one
/// that was copied, so a recheck also looks for the records that only the source has.
pub struct Audit {
    end: i64,
    hasher: RandomState,
    /// The hashes of the keys that this pass over the logs checks. It shrinks when they exceed `max_entries`.
    hashes: RangeInclusive<u64>,
    max_entries: usize,
    /// The offsets of the local values that the source has not accounted for yet, by the hash of their key.
    keys: HashMap<u64, i64>,
    /// Their records may yet be aborted, so they are left to the recheck.
    open: Vec<OpenTransaction>,
    needed: Needed,
    is_recheck: bool,
    /// The latest local records since the source's last span that are not in `keys`, such as tombstones.
    settled: HashMap<u64, i64>,
    /// The source's values that the log lacks, until a later record replaces them.
    missing_values: HashMap<u64, i64>,
    /// Its tombstones that the log lacks. The local cleaner may have removed them, so a repeated pass checks their values.
    missing_tombstones: HashMap<u64, i64>,
    is_repeated: bool,
}

impl Audit {
    /// For a log that ends at `end`, with its open transactions.
    pub fn new(end: i64, open: Vec<OpenTransaction>) -> Audit {
        Audit {
            end,
            hasher: RandomState::new(),
            hashes: 0..=u64::MAX,
            max_entries: MAX_ENTRIES,
            keys: HashMap::new(),
            open,
            needed: Needed::new(),
            is_recheck: false,
            settled: HashMap::new(),
            missing_values: HashMap::new(),
            missing_tombstones: HashMap::new(),
            is_repeated: false,
        }
    }

    /// For a log that has no open transaction below `end`.
    pub fn recheck(end: i64) -> Audit {
        Audit { is_recheck: true, ..Audit::new(end, Vec::new()) }
    }

    /// The end of the local records that are checked.
    pub fn end(&self) -> i64 {
        self.end
    }

    /// Takes the next batches of the local log.
    pub fn add_local(&mut self, mut span: Span) -> Result<(), Finding> {
        span.aborted.extend(self.open.iter().map(|it| (it.first_offset, it.producer_id)));
        for batch in span.into_visible() {
            each_keyed(&batch, |offset, key, record| {
                let key = self.hasher.hash_one(key);
                if !self.hashes.contains(&key) {
                    return Ok(());
                }
                self.missing_values.remove(&key);
                if record.value.is_none() || offset >= self.end {
                    self.keys.remove(&key);
                    if self.is_recheck {
                        self.settled.insert(key, offset);
                    }
                } else {
                    self.keys.insert(key, offset);
                }
                self.limit_memory()
            })?;
        }
        Ok(())
    }

    /// Leaves half of the keys to later passes, if there are too many.
    fn limit_memory(&mut self) -> Result<(), Finding> {
        let maps = [&mut self.keys, &mut self.settled, &mut self.missing_values, &mut self.missing_tombstones];
        if maps.iter().map(|map| map.len()).sum::<usize>() + self.needed.len() < self.max_entries {
            return Ok(());
        }
        if self.needed.len() > self.max_entries / 2 {
            return Err(Finding::TooManyKeys);
        }
        let first = *self.hashes.start();
        self.hashes = first..=first.midpoint(*self.hashes.end());
        for map in maps {
            map.retain(|key, _| self.hashes.contains(key));
            map.shrink_to_fit();
        }
        Ok(())
    }

    /// Ends a pass. Returns whether both logs must be given again, for the keys that it has left out or not decided.
    pub fn next_pass(&mut self) -> bool {
        if !self.is_decided(self.end) {
            return false;
        }
        self.is_repeated = !self.is_repeated && !self.missing_tombstones.is_empty();
        if self.is_repeated {
            return true;
        }
        let Some(first) = self.hashes.end().checked_add(1) else { return false };
        self.missing_tombstones = HashMap::new();
        self.hashes = first..=u64::MAX;
        true
    }

    /// Takes the next batches of the source.
    pub fn add_source(&mut self, span: Span) -> Result<(), Finding> {
        for batch in span.into_visible() {
            let header = batch.header();
            each_keyed(&batch, |offset, key, record| {
                let key = self.hasher.hash_one(key);
                if self.is_recheck && self.hashes.contains(&key) {
                    self.note_if_missing(key, offset, record.value.is_none());
                }
                let is_deleted = self.missing_tombstones.get(&key).is_some_and(|tombstone| offset <= *tombstone);
                if !is_deleted && self.keys.get(&key).is_some_and(|local| *local <= offset) {
                    self.keys.remove(&key);
                    if record.value.is_none() {
                        self.needed.insert(header.last_offset(), header.record_count());
                    }
                }
                self.limit_memory()
            })?;
        }
        self.settled = HashMap::new();
        Ok(())
    }

    /// Takes a record of the source.
    fn note_if_missing(&mut self, key: u64, offset: i64, is_tombstone: bool) {
        self.missing_values.remove(&key);
        let local = self.keys.get(&key).or(self.settled.get(&key));
        if offset < self.end && local.is_none_or(|local| *local < offset) {
            let missing = if is_tombstone { &mut self.missing_tombstones } else { &mut self.missing_values };
            let latest = missing.entry(key).or_insert(offset);
            *latest = offset.max(*latest);
        }
    }

    /// Whether the source's batches from `offset` on cannot change the result.
    pub fn is_decided(&self, offset: i64) -> bool {
        offset >= self.end && self.keys.is_empty() && self.missing_values.is_empty()
    }

    /// The result, once it is decided or both logs have ended.
    pub fn finish(self) -> Result<Needed, Finding> {
        let missing = self.missing_values.into_values().min().map(Finding::MissingValue);
        self.keys.into_values().min().map(Finding::DeletedKey).or(missing).map_or(Ok(self.needed), Err)
    }
}

/// Visits the records that have a key, with their offsets.
fn each_keyed(
    batch: &Batch,
    mut visit: impl FnMut(i64, &[u8], &Record<'_>) -> Result<(), Finding>,
) -> Result<(), Finding> {
    let undecodable = || Finding::Undecodable(batch.header().base_offset());
    let decoded = records(batch, MAX_DECOMPRESSED_BYTES).map_err(|_| undecodable())?;
    for record in decoded.iter() {
        let record = record.map_err(|_| undecodable())?;
        if let Some(key) = record.key {
            visit(decoded.offset(&record), key, &record)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
