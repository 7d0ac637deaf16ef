//! Keeps the producer state of all partitions within `producer.state.max.bytes`. A client can use a new producer id for
//! each batch, and each would be kept for `producer.id.expiration.ms`.
//!
//! The oldest entries are evicted and new producers are never rejected: followers must accept every batch, and a rejected
//! first batch could be overtaken by the second.

use std::sync::Arc;

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::limits;
use jackdaw_storage::Log;

use crate::broker::Broker;

/// One producer in one partition, with the spare capacity of its hash map.
const ENTRY_BYTES: usize = 384;

static LOG: LogThrottle = LogThrottle::new();

/// Runs until its task is dropped. It scans the logs at startup, and then only when the limit may have been reached.
pub(super) async fn run(broker: &Arc<Broker>) {
    // The entries that the last scan left, and `Log::producers_added` before it.
    let mut scanned: Option<(usize, usize)> = None;
    loop {
        broker.pause(limits::CONNECTION_CHECK).await;
        let (added, limit) = (Log::producers_added(), broker.config().memory.producer_bytes / ENTRY_BYTES);
        if scanned.is_some_and(|(entries, added_before)| entries + added.wrapping_sub(added_before) <= limit) {
            continue;
        }
        let broker = broker.clone();
        // Evicting below the limit keeps scans rare. After a panic, which the hook has logged, the next round scans again.
        let entries = tokio::task::spawn_blocking(move || evict_down_to(&broker, limit - limit / 8)).await;
        scanned = entries.ok().map(|entries| (entries, added));
    }
}

/// Returns the number of entries that remain.
fn evict_down_to(broker: &Broker, target: usize) -> usize {
    let now_ms = broker.clock.now_ms();
    let logs: Vec<_> = broker.flushers().iter().flat_map(|flusher| flusher.dir().logs()).collect();
    let mut times_ms = Vec::new();
    let entries: usize = logs.iter().map(|log| log.producer_last_writes(now_ms, &mut times_ms)).sum();
    let excess = entries.saturating_sub(target).min(times_ms.len());
    if excess == 0 {
        return entries;
    }
    let cutoff_ms = *times_ms.select_nth_unstable(excess - 1).1;
    let mut evicted = 0;
    // Many entries can have the time of the cutoff, so the older ones go first.
    for cutoff_ms in [cutoff_ms.saturating_sub(1), cutoff_ms] {
        logs.iter().for_each(|log| evicted += log.evict_producers(now_ms, cutoff_ms, excess - evicted));
    }
    if LOG.is_due(broker.clock.coarse_ms()) {
        tracing::warn!(
            evicted,
            idle_ms = now_ms.saturating_sub(cutoff_ms),
            "evicted idle producers before they expired, so a retry by one of them can be written twice: reuse producers, \
             or raise producer.state.max.bytes"
        );
    }
    entries - evicted
}
