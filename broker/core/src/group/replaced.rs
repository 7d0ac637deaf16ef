//! Committed offsets that were replaced by records which may be on this broker only.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::records::OffsetValue;

/// What was replaced, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Replaced {
    entries: VecDeque<Entry>,
}

#[derive(Debug)]
struct Entry {
    group: Arc<str>,
    topic: Arc<str>,
    partition: i32,
    /// None: nothing was committed.
    value: Option<OffsetValue>,
    /// A transaction replaced it.
    by_transaction: bool,
    /// Where the records end that replaced it. None: they are being written.
    end: Option<i64>,
}

/// What a group had committed in a partition.
#[derive(Debug)]
pub(super) struct Before<'a> {
    pub(super) value: Option<&'a OffsetValue>,
    /// A transaction that is committed has replaced it since.
    pub(super) by_transaction: bool,
}

impl Replaced {
    /// A record that is being written replaces this.
    pub(super) fn put(
        &mut self,
        (group, topic, partition): (&Arc<str>, &Arc<str>, i32),
        value: Option<OffsetValue>,
        by_transaction: bool,
    ) {
        let (group, topic) = (group.clone(), topic.clone());
        self.entries.push_back(Entry { group, topic, partition, value, by_transaction, end: None });
    }

    /// The records that were being written end at `end`; all below `acknowledged` is committed, and what it replaced is
    /// forgotten.
    pub(super) fn written(&mut self, end: i64, acknowledged: i64) {
        for entry in self.entries.iter_mut().rev().take_while(|entry| entry.end.is_none()) {
            entry.end = Some(end);
        }
        while self.entries.front().is_some_and(|entry| entry.end.is_some_and(|end| end <= acknowledged)) {
            self.entries.pop_front();
        }
    }

    /// What a group had committed by the records below an offset, by topic and partition, where that was replaced
    /// since.
    pub(super) fn of_group(&self, group: &str, below: i64) -> BTreeMap<(&str, i32), Before<'_>> {
        let mut found = BTreeMap::new();
        if below == i64::MAX {
            return found;
        }
        let is_later = |entry: &&Entry| *entry.group == *group && entry.end.is_none_or(|end| end > below);
        for entry in self.entries.iter().filter(is_later) {
            let first = || Before { value: entry.value.as_ref(), by_transaction: false };
            let before = found.entry((&*entry.topic, entry.partition)).or_insert_with(first);
            before.by_transaction |= entry.by_transaction;
        }
        found
    }
}
