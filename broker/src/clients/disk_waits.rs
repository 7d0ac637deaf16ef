//! How long each client has recently waited for the disk, by topic. Pure and bounded.
//!
//! Concurrent waits of a client count once, and a wait counts before it ends. A report covers the current period and the previous one.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

const PERIOD_MS: u64 = 5_000;
/// The most entries for each [`Access`], so that a consumer of many topics hides no producer.
const MAX_ENTRIES: usize = 500;

/// What a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    /// The topic is held back until the disk has caught up, or its syncs take turns in the window of bulk IO.
    Write,
    /// The records are not in the page cache.
    Read,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub(crate) access: Access,
    pub(crate) topic: Arc<str>,
    pub(crate) client_id: Arc<str>,
    pub(crate) principal: Arc<str>,
    pub(crate) host: IpAddr,
}

/// The beginnings of the previous and of the current period.
fn periods(now_ms: u64) -> [u64; 2] {
    let current = now_ms - now_ms % PERIOD_MS;
    [current.saturating_sub(PERIOD_MS), current]
}

#[derive(Clone, Copy, Default)]
struct Entry {
    /// The number of requests that are waiting.
    waiting: usize,
    counted_until_ms: u64,
    /// In the period before `counted_until_ms`, and in its own.
    waited_ms: [u64; 2],
}

impl Entry {
    fn advance(&mut self, now_ms: u64) {
        let ([previous, current], since) = (periods(now_ms), self.counted_until_ms);
        if since < current {
            self.waited_ms = [if since < previous { 0 } else { self.waited_ms[1] }, 0];
        }
        if self.waiting > 0 {
            self.waited_ms[0] += current.saturating_sub(since.max(previous));
            self.waited_ms[1] += now_ms.saturating_sub(since.max(current));
        }
        self.counted_until_ms = now_ms;
    }
}

/// The waits within the last `window_ms`.
pub(crate) struct Recent {
    pub(crate) window_ms: u64,
    pub(crate) waited_ms: Vec<(Key, u64)>,
    /// Whether waits are missing because of [`MAX_ENTRIES`].
    pub(crate) is_truncated: bool,
}

/// Times are monotonic milliseconds.
#[derive(Default)]
pub(crate) struct DiskWaits {
    /// By [`Access`].
    entries: [BTreeMap<Key, Entry>; 2],
    /// The beginning of the period in which old entries were last removed.
    purged_period: u64,
    last_rejected_ms: Option<u64>,
}

impl DiskWaits {
    /// Returns whether the wait is tracked. Only then must [`DiskWaits::end`] follow.
    pub(crate) fn begin(&mut self, key: &Key, now_ms: u64) -> bool {
        let [previous, current] = periods(now_ms);
        if std::mem::replace(&mut self.purged_period, current) != current {
            for entries in &mut self.entries {
                entries.retain(|_, entry| entry.waiting > 0 || entry.counted_until_ms >= previous);
            }
        }
        let entries = &mut self.entries[key.access as usize];
        if entries.len() >= MAX_ENTRIES && !entries.contains_key(key) {
            self.last_rejected_ms = Some(now_ms);
            return false;
        }
        let entry = entries.entry(key.clone()).or_default();
        entry.advance(now_ms);
        entry.waiting += 1;
        true
    }

    pub(crate) fn end(&mut self, key: &Key, now_ms: u64) {
        if let Some(entry) = self.entries[key.access as usize].get_mut(key) {
            entry.advance(now_ms);
            entry.waiting -= 1;
        }
    }

    pub(crate) fn recent(&self, now_ms: u64) -> Recent {
        let [previous, _] = periods(now_ms);
        let waited = |(key, entry): (&Key, &Entry)| {
            let mut current = *entry;
            current.advance(now_ms);
            Some((key.clone(), current.waited_ms.iter().sum::<u64>())).filter(|(_, waited_ms)| *waited_ms > 0)
        };
        Recent {
            window_ms: now_ms - previous,
            waited_ms: self.entries.iter().flatten().filter_map(waited).collect(),
            is_truncated: self.last_rejected_ms.is_some_and(|then| then >= previous),
        }
    }
}

#[cfg(test)]
mod tests;
