//! Which logs the writeback flushes next. Pure.

use std::collections::HashMap;

use crate::journal::Key;

/// A log with this many bytes is flushed at once. A larger sync would delay the syncs that producers wait for.
const LOG_BYTES: u64 = 4 << 20;
/// Above this many bytes in all logs, the oldest are flushed until half of them are left.
const TOTAL_BYTES: u64 = 64 << 20;
/// A log is flushed at the latest this many periods of 2 s after its first report.
const PERIODS: u32 = 3;

struct Entry {
    order: u64,
    period: u32,
    bytes: u64,
}

/// The logs that have reported bytes since the writeback last flushed them.
#[derive(Default)]
pub(crate) struct Backlog {
    logs: HashMap<Key, Entry>,
    bytes: u64,
    reports: u64,
}

impl Backlog {
    /// Returns whether the writeback must be woken: something has become due, or the backlog was empty.
    pub(crate) fn add(&mut self, log: Key, bytes: u64, period: u32) -> bool {
        let passes = |before: u64, limit: u64| before < limit && before + bytes >= limit;
        let is_news = self.logs.is_empty() || passes(self.bytes, TOTAL_BYTES);
        (self.bytes, self.reports) = (self.bytes + bytes, self.reports + 1);
        let entry = self.logs.entry(log).or_insert(Entry { order: self.reports, period, bytes: 0 });
        entry.bytes += bytes;
        is_news || passes(entry.bytes - bytes, LOG_BYTES)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= TOTAL_BYTES
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.logs.is_empty()
    }

    /// Removes the logs that are due, and returns them with their bytes, the oldest first.
    pub(crate) fn take_due(&mut self, period: u32) -> Vec<(Key, u64)> {
        let kept_bytes = if self.is_full() { TOTAL_BYTES / 2 } else { u64::MAX };
        let mut entries: Vec<_> = self.logs.iter().collect();
        entries.sort_unstable_by_key(|(_, entry)| entry.order);
        let mut due = Vec::new();
        for (log, entry) in entries {
            if self.bytes > kept_bytes || entry.bytes >= LOG_BYTES || period.wrapping_sub(entry.period) >= PERIODS {
                self.bytes -= entry.bytes;
                due.push((log.clone(), entry.bytes));
            }
        }
        for entry in &due {
            self.logs.remove(&entry.0);
        }
        due
    }
}

#[cfg(test)]
mod tests;
