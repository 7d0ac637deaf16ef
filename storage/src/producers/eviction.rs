//! Evicts the least recently used producers before they expire, when the broker has too many.

use super::{Before, Producer, Producers};

impl Before {
    /// Whether the batch added an entry for its producer.
    pub(crate) fn was_unknown(&self) -> bool {
        self.state.is_none()
    }
}

impl Producer {
    /// When the producer last wrote, or `None` if its open transaction needs the entry. Record timestamps stand in only for
    /// entries that were loaded, and a future one counts as oldest, so a client cannot pin its entries.
    fn evictable_since(&self, now_ms: i64) -> Option<i64> {
        let loaded = if self.last_timestamp <= now_ms { self.last_timestamp } else { 0 };
        self.txn_first_offset.is_none().then_some(if self.seen_ms > 0 { self.seen_ms } else { loaded })
    }
}

impl Producers {
    /// Adds the time of the last write of each evictable producer to `times_ms`. Returns the number of all producers.
    pub(crate) fn last_writes(&self, now_ms: i64, times_ms: &mut Vec<i64>) -> usize {
        times_ms.extend(self.by_id.values().filter_map(|producer| producer.evictable_since(now_ms)));
        self.by_id.len()
    }

    /// Evicts up to `most` producers that last wrote at or before `cutoff_ms`. Returns their number.
    pub(crate) fn evict(&mut self, now_ms: i64, cutoff_ms: i64, most: usize) -> usize {
        let mut evicted = 0;
        self.by_id.retain(|_, producer| {
            let evict = evicted < most && producer.evictable_since(now_ms).is_some_and(|ms| ms <= cutoff_ms);
            evicted += usize::from(evict);
            !evict
        });
        if evicted > 0 {
            self.by_id.shrink_to_fit();
        }
        self.debug_assert_transactions();
        evicted
    }
}
