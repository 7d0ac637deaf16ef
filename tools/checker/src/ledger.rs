//! Compares records by position, for ledgers that keep what was acknowledged instead of a history.

use std::collections::{BTreeMap, BTreeSet};

/// A record at its position. Mirrors, restores and imports all preserve offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record {
    pub topic: &'static str,
    pub partition: i32,
    pub offset: i64,
    /// Unique in a sequence, except that a tombstone or a new value has the key of the record that it replaces.
    pub key: u64,
    pub is_tombstone: bool,
}

pub type Records = BTreeSet<Record>;

/// Checks that there are no such records, for example in the difference of the acknowledged and the found ones.
///
/// # Errors
/// Their number and offsets in each partition.
pub fn expect_none<'a>(records: impl Iterator<Item = &'a Record>) -> Result<(), String> {
    let mut ranges: BTreeMap<(&str, i32), (usize, i64, i64)> = BTreeMap::new();
    for record in records {
        let range = ranges.entry((record.topic, record.partition)).or_insert((0, record.offset, 0));
        *range = (range.0 + 1, range.1, record.offset);
    }
    let ranges = Vec::from_iter(ranges.iter().map(|((topic, partition), (count, first, last))| {
        format!("{count} of {topic}-{partition} at offsets {first} to {last}")
    }));
    if ranges.is_empty() { Ok(()) } else { Err(ranges.join(", ")) }
}
