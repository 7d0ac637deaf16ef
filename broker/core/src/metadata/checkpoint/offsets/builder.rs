//! Builds a copy from the current offsets, the preceding copy, and the records of the log in between.

use std::collections::HashMap;
use std::mem;

use super::{Entry, Header, Key, OffsetsCopy, Pending, absent, split};
use crate::group::records::{OffsetValue, Record};

/// For each offset. A further reset is merged into the last, so a restore goes back as far as that one.
pub(super) const MAX_RESETS: usize = 8;
/// The last reset before the restore point is kept for this long, or for the point's age. That exceeds the sweeper's gaps.
pub(super) const MIN_KEPT_MS: i64 = 3_600_000;

/// What the log shows of one current offset.
struct Commits {
    current: OffsetValue,
    /// The first of the lowest values since the preceding copy.
    lowest: Option<Box<OffsetValue>>,
    /// The position of the last record that has taken effect. Like the coordinator, it overrides earlier ones of open transactions.
    position: i64,
}

/// Takes the records of the log in order, from [`Builder::first_position`] on.
pub struct Builder {
    offsets: HashMap<Key, Commits>,
    pending: Pending,
    preceding: Option<OffsetsCopy>,
    /// The preceding copy accounts for all that took effect before this position.
    copied_end: i64,
}

impl Builder {
    /// `current` has the offsets to copy. Up to `copied_end`, the log is the one that the `preceding` copy was taken from.
    pub fn new(current: Vec<Record>, mut preceding: Option<OffsetsCopy>, copied_end: i64) -> Builder {
        let commits =
            |(key, value): (Key, Option<_>)| Some((key, Commits { current: value?, lowest: None, position: -1 }));
        let mut offsets = HashMap::with_capacity(current.len());
        offsets.extend(current.into_iter().filter_map(split).filter_map(commits));
        let mut pending = preceding.as_mut().map(|copy| mem::take(&mut copy.pending)).unwrap_or_default();
        pending.values_mut().for_each(|offsets| offsets.retain(|_, (position, _)| *position < copied_end));
        Builder { offsets, pending, preceding, copied_end }
    }

    /// None without a preceding copy that can be continued.
    pub fn first_position(&self) -> Option<i64> {
        Some(self.preceding.as_ref()?.header?.scanned_end.min(self.copied_end))
    }

    /// Declares that not all records were added.
    pub fn set_incomplete(&mut self) {
        self.pending.clear();
        self.preceding.iter_mut().for_each(|copy| copy.header = None);
    }

    /// Adds a record, which has a `producer_id` if it is transactional.
    pub fn add(&mut self, position: i64, producer_id: Option<i64>, record: Record) {
        let Some((key, value)) = split(record) else { return };
        match producer_id {
            Some(id) => self.pending.entry(id).or_default().extend(value.map(|value| (key, (position, value)))),
            None => self.apply(&key, value, position, position),
        }
    }

    /// Adds the marker of a transaction.
    pub fn end_transaction(&mut self, position: i64, producer_id: i64, is_committed: bool) {
        for (key, (written_at, value)) in self.pending.remove(&producer_id).filter(|_| is_committed).unwrap_or_default()
        {
            self.apply(&key, Some(value), written_at, position);
        }
    }

    fn apply(&mut self, key: &Key, value: Option<OffsetValue>, written_at: i64, effective_at: i64) {
        let Some(commits) = self.offsets.get_mut(key).filter(|it| it.position < written_at) else { return };
        commits.position = written_at;
        let value = value.unwrap_or_else(|| absent(&commits.current));
        if effective_at >= self.copied_end && commits.lowest.as_ref().is_none_or(|it| value.offset < it.offset) {
            commits.lowest = Some(Box::new(value));
        }
    }

    /// The copy at `now_ms`. It needs no resets if there is no restore point.
    pub fn finish(self, scanned_end: i64, point_ms: Option<i64>, now_ms: i64) -> OffsetsCopy {
        let Builder { offsets, mut pending, mut preceding, .. } = self;
        pending.retain(|_, written| {
            written.retain(|key, (position, _)| offsets.get(key).is_none_or(|it| it.position < *position));
            !written.is_empty()
        });
        let mut since_ms = preceding.as_ref().and_then(|copy| copy.header).map_or(now_ms, |it| it.resets_since_ms);
        let entries = offsets.into_iter().map(|(key, Commits { current, lowest, .. })| {
            let value = OffsetValue { commit_timestamp_ms: now_ms, ..current };
            let mut entry = match &mut preceding {
                Some(copy) => next_entry(copy.entries.remove(&key), lowest.map(|it| *it), value),
                None => Entry { value, resets: Vec::new() },
            };
            let outdated =
                point_ms.map_or(entry.resets.len(), |point_ms| count_outdated(&entry.resets, point_ms, now_ms));
            since_ms =
                entry.resets.drain(..outdated).fold(since_ms, |since_ms, it| since_ms.max(it.commit_timestamp_ms));
            (key, entry)
        });
        let entries = entries.collect();
        let header = Header { time_ms: now_ms, resets_since_ms: since_ms.min(now_ms), scanned_end };
        OffsetsCopy { entries, pending, header: Some(header) }
    }
}

/// The number of resets that no restore at `point_ms` or later needs.
fn count_outdated(resets: &[OffsetValue], point_ms: i64, now_ms: i64) -> usize {
    let before = |time_ms| resets.partition_point(|it| it.commit_timestamp_ms < time_ms);
    before(point_ms).saturating_sub(1).max(before(point_ms - (now_ms - point_ms).max(MIN_KEPT_MS)))
}

/// `value` has the time of the new copy.
fn next_entry(before: Option<Entry>, lowest: Option<OffsetValue>, mut value: OffsetValue) -> Entry {
    let now_ms = value.commit_timestamp_ms;
    let Some(Entry { value: before, mut resets }) = before.filter(|it| !it.value.is_of_another(Some(value.topic_id)))
    else {
        return Entry::first(value);
    };
    // A wrong clock must not leave resets that never become outdated.
    resets.iter_mut().for_each(|it| it.commit_timestamp_ms = it.commit_timestamp_ms.min(now_ms));
    let lowest = lowest.filter(|it| it.offset <= value.offset).unwrap_or_else(|| value.clone());
    if lowest.offset < before.offset {
        resets.retain(|it| it.offset < lowest.offset);
        let merged = if resets.len() < MAX_RESETS { None } else { resets.pop() };
        resets.push(OffsetValue { commit_timestamp_ms: now_ms, ..merged.unwrap_or(lowest) });
    } else if (before.offset, &before.metadata) == (value.offset, &value.metadata) {
        // So an idle group needs no earlier copy.
        value.commit_timestamp_ms = before.commit_timestamp_ms.min(now_ms);
    }
    Entry { value, resets }
}
