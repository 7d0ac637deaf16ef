//! Builds a copy from the current offsets, the preceding copy, and the records of the log in between.

use std::collections::HashMap;

use super::{Entry, Key, OffsetsCopy, absent, split};
use crate::group::records::{OffsetValue, Record};

/// For each offset. A further reset is merged into the last, so a restore goes back as far as that one.
pub(super) const MAX_RESETS: usize = 8;
/// A transaction that is open for longer counts as hanging.
pub(super) const HANGING_MS: i64 = 3_600_000;

/// What the log shows of one current offset.
struct Commits {
    current: OffsetValue,
    /// The first of the lowest values since the preceding copy.
    lowest: Option<OffsetValue>,
    /// The position of the last record that has taken effect. Like the coordinator, it overrides earlier ones of open transactions.
    position: i64,
}

/// Takes the records of the log in order. A *position* is an offset in that log.
pub struct Builder {
    offsets: HashMap<Key, Commits>,
    /// The offsets in open transactions with their positions, by producer id.
    pending: HashMap<i64, HashMap<Key, (i64, Option<OffsetValue>)>>,
    /// The preceding copy accounts for all that took effect before this position.
    copied_end: i64,
}

impl Builder {
    /// `current` has the offsets to copy, and the preceding copy ends at the position `copied_end`.
    pub fn new(current: Vec<Record>, copied_end: i64) -> Builder {
        let commits =
            |(key, value): (Key, Option<_>)| Some((key, Commits { current: value?, lowest: None, position: -1 }));
        let offsets = current.into_iter().filter_map(split).filter_map(commits).collect();
        Builder { offsets, pending: HashMap::new(), copied_end }
    }

    /// Adds a record, which has a `producer_id` if it is transactional.
    pub fn add(&mut self, position: i64, producer_id: Option<i64>, record: Record) {
        let Some((key, value)) = split(record) else { return };
        match producer_id {
            Some(id) => drop(self.pending.entry(id).or_default().insert(key, (position, value))),
            None => self.apply(&key, value, position, position),
        }
    }

    /// Adds the marker of a transaction.
    pub fn end_transaction(&mut self, position: i64, producer_id: i64, is_committed: bool) {
        for (key, (written_at, value)) in self.pending.remove(&producer_id).filter(|_| is_committed).unwrap_or_default()
        {
            self.apply(&key, value, written_at, position);
        }
    }

    fn apply(&mut self, key: &Key, value: Option<OffsetValue>, written_at: i64, effective_at: i64) {
        let Some(commits) = self.offsets.get_mut(key).filter(|it| it.position < written_at) else { return };
        commits.position = written_at;
        let value = value.unwrap_or_else(|| absent(&commits.current));
        if effective_at >= self.copied_end && commits.lowest.as_ref().is_none_or(|it| value.offset < it.offset) {
            commits.lowest = Some(value);
        }
    }

    /// The first position of an offset in an open transaction, from which the next copy has to scan. A hanging transaction counts
    /// only if it would lower an offset, because that scan grows with its age.
    pub fn first_pending(&self, now_ms: i64) -> Option<i64> {
        let positions = self.pending.values().flatten().filter_map(|(key, (position, value))| {
            let (value, commits) = (value.as_ref()?, self.offsets.get(key));
            let is_reset = commits.is_some_and(|it| it.position < *position && value.offset < it.current.offset);
            (is_reset || value.commit_timestamp_ms > now_ms - HANGING_MS).then_some(*position)
        });
        positions.min()
    }

    /// The copy at `now_ms`, without the resets before the restore point. If records were missing, clear
    /// [`OffsetsCopy::resets_since_ms`] of the `preceding` copy.
    pub fn finish(self, mut preceding: Option<OffsetsCopy>, scan_from: i64, point_ms: i64, now_ms: i64) -> OffsetsCopy {
        let mut since_ms = preceding.as_ref().and_then(|copy| copy.resets_since_ms).unwrap_or(now_ms);
        let entries = self.offsets.into_iter().map(|(key, Commits { current, lowest, .. })| {
            let value = OffsetValue { commit_timestamp_ms: now_ms, ..current };
            let mut entry = match &mut preceding {
                Some(copy) => next_entry(copy.entries.remove(&key), lowest, value),
                None => Entry { value, resets: Vec::new() },
            };
            let outdated = entry.resets.extract_if(.., |it| it.commit_timestamp_ms < point_ms);
            since_ms = outdated.fold(since_ms, |since_ms, it| since_ms.max(it.commit_timestamp_ms));
            (key, entry)
        });
        OffsetsCopy {
            entries: entries.collect(),
            resets_since_ms: Some(since_ms.min(now_ms)),
            scan_from: Some(scan_from),
        }
    }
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
