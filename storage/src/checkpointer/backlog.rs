//! Which topics must stop appending until the disk has caught up. Pure.
//!
//! The *backlog* is what was appended to files and not written back. It leaves out buffered appends, which the journal bounds, and those
//! that a follower is about to sync. Up to a limit, a burst goes to memory.
//! Above that limit, the topics with at least half of the largest backlog are *held back*. Each piece that the disk takes lets
//! them append as much again, so a sustained writer runs evenly at the disk's speed, and the others never wait.
//!
//! Linux writes all dirty pages of a file at once when the file has been dirty for 30 s, and no pacing applies to that. So once a burst
//! has turned out to be sustained, the limit falls to an eighth, though it leaves enough for efficient flushes. It falls by a part of
//! what the disk takes, so that the writer is slowed and never stopped.

use std::collections::HashMap;
use std::sync::Arc;

const SUSTAINED_SHARE: u64 = 8;
const SUSTAINED_LEAST: u64 = 32 << 20;
/// Smaller flushes are slower, so a low limit would keep itself exceeded.
const SUSTAINED_PER_LOG: u64 = 1 << 20;
/// The limit falls by one byte for this many that are written back. Most of those can be a follower's with `write.caching=true`.
const WRITTEN_PER_LOWERED: u64 = 8;
/// The limit stays low for this many periods of 2 s after it was last exceeded.
const SUSTAINED_PERIODS: u32 = 5;

/// A burst that has exceeded its limit.
#[derive(Clone, Copy)]
struct Sustained {
    exceeded_period: u32,
    falling_limit: u64,
}

#[derive(Default)]
pub(crate) struct Backlog {
    topics: HashMap<Arc<str>, u64>,
    total: u64,
    /// The number of logs that are being written.
    logs: u64,
    sustained: Option<Sustained>,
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
        if let Some(sustained) = &mut self.sustained {
            sustained.falling_limit = sustained.falling_limit.saturating_sub(bytes / WRITTEN_PER_LOWERED);
        }
    }

    pub(crate) fn set_logs(&mut self, logs: usize) {
        self.logs = logs as u64;
    }

    fn sustained_in(&self, period: u32) -> Option<Sustained> {
        self.sustained.filter(|it| period.wrapping_sub(it.exceeded_period) <= SUSTAINED_PERIODS)
    }

    /// The limit in this period, if a burst may have `burst_bytes`.
    pub(crate) fn limit(&self, burst_bytes: u64, period: u32) -> u64 {
        let lowest = (burst_bytes / SUSTAINED_SHARE).max(SUSTAINED_LEAST).max(self.logs * SUSTAINED_PER_LOG);
        self.sustained_in(period).map_or(burst_bytes, |it| it.falling_limit.max(lowest.min(burst_bytes)))
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// Decides which topics are held back, and returns whether any is. Must follow each change.
    pub(crate) fn check(&mut self, burst_bytes: u64, period: u32) -> bool {
        let is_exceeded = self.total > self.limit(burst_bytes, period);
        self.held_from = is_exceeded.then(|| self.topics.values().max().map_or(0, |largest| largest / 2));
        if is_exceeded {
            // It begins at the backlog, which is far above the burst's limit if the disk has turned out slower than was assumed.
            let falling_limit = self.sustained_in(period).map_or(self.total - 1, |it| it.falling_limit);
            self.sustained = Some(Sustained { exceeded_period: period, falling_limit });
        }
        is_exceeded
    }

    pub(crate) fn is_held_back(&self, topic: &str) -> bool {
        self.held_from.zip(self.topics.get(topic)).is_some_and(|(from, bytes)| *bytes >= from)
    }
}

#[cfg(test)]
mod tests;
