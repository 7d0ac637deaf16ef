//! The records that can still be on the page. A scan keeps the contents of no others, however many partitions it reads.

use std::collections::BTreeMap;

use super::Record;

/// The order of records on a page. Within a partition it is the order of the scan, whatever the timestamps are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    /// The largest timestamp of the lane up to this record. A backward scan negates the timestamps.
    pub(super) time: i64,
    /// A backward scan negates it too, so that it finds the same order in reverse.
    pub(super) partition: i32,
    /// The number of records that the lane found before this one.
    pub(super) index: usize,
}

/// The records with the lowest ranks so far.
pub(super) struct Shortlist {
    records: BTreeMap<Rank, Record>,
    limit: usize,
}

impl Shortlist {
    pub(super) fn new(limit: usize) -> Shortlist {
        Shortlist { records: BTreeMap::new(), limit }
    }

    /// Whether a record of this rank would be kept.
    pub(super) fn accepts(&self, rank: Rank) -> bool {
        self.records.len() < self.limit || self.records.last_key_value().is_some_and(|(last, _)| rank < *last)
    }

    /// Evicts the record with the highest rank, if there are too many.
    pub(super) fn insert(&mut self, rank: Rank, record: Record) {
        self.records.insert(rank, record);
        if self.records.len() > self.limit {
            self.records.pop_last();
        }
    }

    pub(super) fn merge(&mut self, other: Shortlist) {
        for (rank, record) in other.records {
            self.insert(rank, record);
        }
    }

    /// The records up to this [`Rank::time`].
    pub(super) fn into_records(self, horizon: i64) -> Vec<Record> {
        self.records.into_iter().take_while(|(rank, _)| rank.time <= horizon).map(|(_, record)| record).collect()
    }
}
