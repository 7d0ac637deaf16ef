//! Which logs the checkpointer flushes next. Pure.

use std::collections::{HashMap, HashSet, VecDeque};
use std::ops::Range;

use crate::journal::{Key, Urgency};

/// The most logs in a group. Each needs a descriptor during its flush.
pub(crate) const GROUP_LOGS: usize = 64;
/// A log with this many bytes is due, and a group ends with them.
const LOG_BYTES: u64 = 4 << 20;
/// From this many bytes in all logs on, or half of the backlog's limit, the oldest are due. At twice as many, the checkpointer is behind.
const TOTAL_BYTES: u64 = 64 << 20;
/// The bytes of a group while it is behind.
const BEHIND_BYTES: u64 = 4 * LOG_BYTES;
/// A log is due this many periods of 2 s after its first change.
const PERIODS: u32 = 10;

/// Logs to flush together.
#[derive(Debug, Default)]
pub(crate) struct Group {
    /// Due for their bytes or a roll. They stay in the queue.
    pub(crate) large: Vec<Key>,
    /// Taken from the queue.
    pub(crate) old: Vec<Key>,
    pub(crate) bytes: u64,
}

struct Unflushed {
    /// The sequence number of the log's first report.
    order: u64,
    bytes: u64,
}

#[derive(Default)]
pub(crate) struct Queue {
    /// The logs that have changed, with the period of their first change, the oldest first.
    changed: VecDeque<(Key, u32)>,
    /// The same logs.
    members: HashSet<Key>,
    /// The number of logs that were taken so far.
    taken: u64,
    /// The logs that have reported bytes since the checkpointer last flushed them.
    unflushed: HashMap<Key, Unflushed>,
    bytes: u64,
    reports: u64,
    /// The logs that have rolled, the first one first. A log may be listed again.
    rolled: VecDeque<Key>,
}

impl Queue {
    /// Returns whether the checkpointer must be woken, because the queue was empty.
    pub(crate) fn add_log(&mut self, log: Key, period: u32) -> bool {
        let was_empty = self.changed.is_empty();
        if self.members.insert(log.clone()) {
            self.changed.push_back((log, period));
        }
        was_empty
    }

    /// Returns whether the checkpointer must be woken, because a log has become due. Writers are held back above `limit` bytes.
    pub(crate) fn add_bytes(&mut self, log: Key, bytes: u64, limit: u64) -> bool {
        let passes = |before: u64, mark: u64| before < mark && before + bytes >= mark;
        self.reports += 1;
        let entry = self.unflushed.entry(log).or_insert(Unflushed { order: self.reports, bytes: 0 });
        let is_due = passes(self.bytes, TOTAL_BYTES.min(limit / 2)) || passes(entry.bytes, LOG_BYTES);
        (self.bytes, entry.bytes) = (self.bytes + bytes, entry.bytes + bytes);
        is_due
    }

    pub(crate) fn add_roll(&mut self, log: Key) {
        if self.rolled.back() != Some(&log) {
            self.rolled.push_back(log);
        }
    }

    /// The number of logs that have reported bytes since they were last taken.
    pub(crate) fn written_logs(&self) -> usize {
        self.unflushed.len()
    }

    pub(crate) fn changed_logs(&self) -> Vec<Key> {
        self.changed.iter().map(|(log, _)| log.clone()).collect()
    }

    /// The numbers of the logs in the queue. Each log that is added gets the next one.
    pub(crate) fn numbers(&self) -> Range<u64> {
        self.taken..self.taken + self.changed.len() as u64
    }

    /// The next group, if a log is due. The journal needs the logs with numbers below `mark`, with this `urgency`. Writers are held
    /// back above `limit` bytes.
    pub(crate) fn take_group(&mut self, period: u32, (mark, urgency): (u64, Urgency), limit: u64) -> Option<Group> {
        let total_bytes = TOTAL_BYTES.min(limit / 2);
        let max_bytes =
            if urgency == Urgency::High || self.bytes >= 2 * total_bytes { BEHIND_BYTES } else { LOG_BYTES };
        let mut group = Group::default();
        self.take_large(&mut group, max_bytes, self.bytes >= total_bytes);
        let max_rolled = group.bytes + max_bytes;
        while group.large.len() < GROUP_LOGS * 3 / 4 && group.bytes < max_rolled {
            let Some(log) = self.rolled.pop_front() else { break };
            if !group.large.contains(&log) {
                group.bytes += self.take_bytes(&log);
                group.large.push(log);
            }
        }
        // With a limit of their own, so that bulk writes cannot starve them.
        let max_bytes = group.bytes + max_bytes;
        while group.large.len() + group.old.len() < GROUP_LOGS && group.bytes < max_bytes {
            let is_needed = urgency != Urgency::Low && self.taken < mark;
            let due = self.changed.pop_front_if(|(_, since)| is_needed || period.wrapping_sub(*since) >= PERIODS);
            let Some((log, _)) = due else { break };
            self.taken += 1;
            self.members.remove(&log);
            group.bytes += self.take_bytes(&log);
            group.large.retain(|large| *large != log);
            group.old.push(log);
        }
        if self.changed.is_empty() {
            // Creating many idle partitions must not cost memory for good.
            (self.changed, self.members) = Default::default();
        }
        (!group.large.is_empty() || !group.old.is_empty()).then_some(group)
    }

    /// Fills at most half of the group.
    fn take_large(&mut self, group: &mut Group, max_bytes: u64, are_all_due: bool) {
        let due = self.unflushed.iter().filter(|(_, it)| it.bytes >= LOG_BYTES || are_all_due);
        let mut due = Vec::from_iter(due.map(|(log, it)| (it.order, log)));
        due.sort_unstable();
        for log in Vec::from_iter(due.into_iter().take(GROUP_LOGS / 2).map(|(_, log)| log.clone())) {
            if group.bytes >= max_bytes {
                break;
            }
            group.bytes += self.take_bytes(&log);
            group.large.push(log);
        }
    }

    fn take_bytes(&mut self, log: &Key) -> u64 {
        let bytes = self.unflushed.remove_entry(log).map_or(0, |(_, it)| it.bytes);
        self.bytes -= bytes;
        bytes
    }
}

#[cfg(test)]
mod tests;
