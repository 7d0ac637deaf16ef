//! The partitions that [fetch sets](super::fetch_set) must resolve again after changes of the metadata. No I/O.

use std::sync::Arc;

use imbl::Vector;
use uuid::Uuid;

/// The number of invalidations that are kept. A fetch set that has missed more resolves all its partitions again.
const REMEMBERED: usize = 4096;

/// A partition that was removed or replaced, or whose replicas, leader or ISR have changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Invalidated {
    pub(crate) topic: Arc<str>,
    pub(crate) topic_id: Uuid,
    pub(crate) index: i32,
}

/// The latest invalidations, numbered in order. A clone shares them.
#[derive(Clone, Default)]
pub(crate) struct Invalidations {
    count: u64,
    latest: Vector<Invalidated>,
}

impl Invalidations {
    /// The number of invalidations so far.
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn add(&mut self, partition: Invalidated) {
        self.count += 1;
        self.latest.push_back(partition);
        if self.latest.len() > REMEMBERED {
            self.latest.pop_front();
        }
    }

    /// Invalidates every partition.
    pub(crate) fn add_all(&mut self) {
        self.count += 1;
        self.latest.clear();
    }

    /// The invalidations after the first `count`. `None` if the caller must resolve all partitions again: there are more than
    /// `limit`, some are no longer kept, or all partitions were invalidated.
    pub(crate) fn since(&self, count: u64, limit: usize) -> Option<impl Iterator<Item = &Invalidated>> {
        // `count` may exceed `self.count`, because a request may use an older topic registry than the previous request did.
        let missed = usize::try_from(self.count.checked_sub(count)?).ok()?;
        (missed <= limit.min(self.latest.len())).then(|| self.latest.iter().rev().take(missed))
    }
}

#[cfg(test)]
mod tests;
