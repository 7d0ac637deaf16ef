//! Which topics must stop appending until the disk has caught up. Pure.
//!
//! The *backlog* is what was appended to files and not flushed; buffered appends are bounded by the journal. Up to a limit, a burst goes to memory. Above it, the topics with at least half
//! of the largest backlog are *held back*, so a sustained writer runs at the disk's speed, and the others never wait. That also ends a
//! writeback that follows its writer.
//!
//! Linux writes all dirty pages of a file at once when the file has been dirty for 30 s, and no pacing applies to that. So once a burst
//! has turned out to be sustained, the limit is an eighth, though enough for
//! efficient flushes.

use std::collections::HashMap;
use std::sync::Arc;

const SUSTAINED_SHARE: u64 = 8;
const SUSTAINED_LEAST: u64 = 32 << 20;
/// The limit stays low for this many periods of 2 s after it was last exceeded.
const SUSTAINED_PERIODS: u32 = 5;

#[derive(Default)]
pub(crate) struct Backlog {
    topics: HashMap<Arc<str>, u64>,
    total: u64,
    exceeded_period: Option<u32>,
    /// While the limit is exceeded: the backlog from which a topic is held back.
    held_from: Option<u64>,
}

impl Backlog {
    pub(crate) fn add(&mut self, topic: &Arc<str>, bytes: u64) {
        *self.topics.entry(Arc::clone(topic)).or_default() += bytes;
        self.total += bytes;
    }

    pub(crate) fn subtract(&mut self, topic: &str, bytes: u64) {
        let Some(own) = self.topics.get_mut(topic) else { return };
        let bytes = bytes.min(*own);
        (*own, self.total) = (*own - bytes, self.total - bytes);
        if *own == 0 {
            self.topics.remove_entry(topic);
        }
    }

    /// The limit in this period, if a burst may have `burst_bytes`.
    pub(crate) fn limit(&self, burst_bytes: u64, period: u32) -> u64 {
        let is_sustained = self.exceeded_period.is_some_and(|then| period.wrapping_sub(then) <= SUSTAINED_PERIODS);
        if is_sustained { (burst_bytes / SUSTAINED_SHARE).max(SUSTAINED_LEAST).min(burst_bytes) } else { burst_bytes }
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// Decides which topics are held back, and returns whether any is. Must follow each change.
    pub(crate) fn check(&mut self, burst_bytes: u64, period: u32) -> bool {
        let is_exceeded = self.total > self.limit(burst_bytes, period);
        self.held_from = is_exceeded.then(|| self.topics.values().max().map_or(0, |largest| largest / 2));
        self.exceeded_period = is_exceeded.then_some(period).or(self.exceeded_period);
        is_exceeded
    }

    pub(crate) fn is_held_back(&self, topic: &str) -> bool {
        self.held_from.zip(self.topics.get(topic)).is_some_and(|(from, bytes)| *bytes >= from)
    }
}

#[cfg(test)]
mod tests;
