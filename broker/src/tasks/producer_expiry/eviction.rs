//! Keeps the producer state of all partitions within `producer.state.max.bytes`. A client can use a new producer id for
//! each batch, and each would be kept for `producer.id.expiration.ms`.
//!
//! Idle producers are evicted, the oldest first. An active one may still retry a batch, which would then be written twice, so
//! leaders reject new producers instead. Followers and mirrors must accept every batch: if their logs exceed the limit, they
//! lose active producers too, in the topics that have the most.

use std::collections::HashMap;
use std::sync::Arc;

use jackdaw_broker_core::budget::{Largest, LogThrottle};
use jackdaw_broker_core::limits;
use jackdaw_storage::Log;

use crate::broker::Broker;
use crate::budgets::NEARLY_FULL;
use crate::partition::new_producers::Capacity;
use crate::tasks::disk_round;

/// A producer is active for this long after a write. By default, librdkafka retries a batch for five minutes, and Java for two.
const ACTIVE_MS: i64 = 300_000;
/// No producer counts as idle for this long after startup, when retries are likely and only record timestamps are known. It is
/// shorter than clients retry, because new producers may be rejected meanwhile.
const STARTUP_MS: u64 = 60_000;
/// The interval of scans while the budget is nearly full.
const NEARLY_FULL_SCAN_MS: u64 = 60_000;

static EVICTED_IDLE: LogThrottle = LogThrottle::new();
static EVICTED_ACTIVE: LogThrottle = LogThrottle::new();
static FULL: LogThrottle = LogThrottle::new();

/// The state at a scan, from which the need for the next one follows.
struct Scan {
    limit: usize,
    is_starting: bool,
    /// The entries that it left, and [`Log::producers_added`] before it.
    entries: usize,
    added: usize,
    /// The number of admitted producers at which half of the free capacity is used.
    half_full_at: usize,
    /// By the coarse clock.
    at_ms: u64,
}

/// Runs until its task is dropped. It scans the logs at startup, and then only when the limit may have been reached.
pub(super) async fn run(broker: &Arc<Broker>) {
    let mut last: Option<Scan> = None;
    let startup_ms = STARTUP_MS.min(broker.config().producer_id_expiration_check_interval_ms);
    let started_at_ms = broker.clock.coarse_ms() + startup_ms;
    loop {
        let limit = broker.config().memory.producer_bytes / limits::PRODUCER_ENTRY_BYTES;
        let is_starting = broker.clock.coarse_ms() < started_at_ms;
        let (active, _) = broker.new_producers.usage();
        let is_current = |scan: &Scan| {
            // Only a scan finds that producers have become idle, and so ends the report of a nearly full budget.
            let is_report_stale = active as f64 >= limit as f64 * NEARLY_FULL
                && broker.clock.coarse_ms() > scan.at_ms + NEARLY_FULL_SCAN_MS;
            (scan.limit, scan.is_starting) == (limit, is_starting)
                && scan.entries + Log::producers_added().wrapping_sub(scan.added) <= limit
                && broker.new_producers.admitted() < scan.half_full_at
                && !is_report_stale
        };
        if !last.as_ref().is_some_and(is_current) {
            let scanned = broker.clone();
            // After an unfinished scan, the next round scans again.
            last = disk_round::run(broker.dir_handles(), move || scan(&scanned, limit, is_starting)).await;
        }
        broker.pause(limits::CONNECTION_CHECK).await;
    }
}

fn scan(broker: &Broker, limit: usize, is_starting: bool) -> Scan {
    let (added, admitted) = (Log::producers_added(), broker.new_producers.admitted());
    let online = broker.dir_handles().iter().filter(|handle| handle.is_available());
    let logs: Vec<_> = online.flat_map(|handle| handle.dir().logs()).collect();
    let (led, copied): (Vec<&Log>, Vec<&Log>) =
        logs.iter().map(|log| &**log).partition(|log| accepts_writes(broker, log));
    let usage = enforce(&led, &copied, limit, broker.clock.now_ms(), is_starting);
    let mut by_topic: HashMap<&str, usize> = HashMap::new();
    for (log, active) in led.iter().zip(&usage.led_active).filter(|(_, active)| **active > 0) {
        *by_topic.entry(log.topic()).or_default() += active;
    }
    broker.new_producers.update(admitted, usage.capacity, &by_topic);
    report(broker, &usage, &by_topic);
    let (half_full_at, at_ms) = (admitted + usage.capacity.free / 2, broker.clock.coarse_ms());
    Scan { limit, is_starting, entries: usage.entries, added, half_full_at, at_ms }
}

fn accepts_writes(broker: &Broker, log: &Log) -> bool {
    let partition = broker.topics.find(log.topic(), log.partition());
    let is_forwarded = |id| broker.topics.glance().image.mirrors.forwarded(id).is_some();
    partition
        .is_ok_and(|it| it.check_leader(-1).is_ok() && (!it.mirror().is_read_only() || is_forwarded(it.topic_id())))
}

/// The result of [`enforce`], in producers.
struct Usage {
    entries: usize,
    /// The active producers of each led log.
    led_active: Vec<usize>,
    capacity: Capacity,
    evicted_idle: usize,
    evicted_active: usize,
}

/// Evicts producers until the logs that clients write to, and those that are copied from other brokers, have at most `limit`.
fn enforce(led: &[&Log], copied: &[&Log], limit: usize, now_ms: i64, is_starting: bool) -> Usage {
    // Evicting below the limit keeps scans rare, and leaves an eighth for logs and principals with few producers.
    let (target, idle_ms) = (limit - limit / 8, if is_starting { i64::MIN } else { now_ms - ACTIVE_MS });
    let (mut times_ms, all) = (Vec::new(), [led, copied].concat());
    let mut entries = 0;
    let mut count_active = |log: &Log| {
        let (in_log, times) = last_writes(&[log], now_ms);
        let before = times_ms.len();
        times_ms.extend(times.into_iter().filter(|ms| *ms <= idle_ms));
        entries += in_log;
        in_log - (times_ms.len() - before)
    };
    let led_active: Vec<usize> = led.iter().map(|log| count_active(log)).collect();
    let copied_active: usize = copied.iter().map(|log| count_active(log)).sum();
    let evicted_idle = evict_oldest(&all, times_ms, entries.saturating_sub(target), now_ms);
    let mut left = entries - evicted_idle;
    // The led logs alone exceed the limit only after elections, by transaction markers, or if it was lowered.
    for logs in [copied, led] {
        if left > limit {
            left -= evict_from_largest_topics(logs, left - limit, now_ms);
        }
    }
    // All producers look active to a follower that catches up, so copied logs cannot take the last quarter.
    let copied_active = copied_active.min(target - target / 4);
    let reserved_per_log = limit / 16 / led.len().max(1);
    let unreserved: usize = led_active.iter().map(|active| active.saturating_sub(reserved_per_log)).sum();
    let capacity = Capacity {
        free: target.saturating_sub(led_active.iter().sum::<usize>() + copied_active),
        with_reserve: (limit - limit / 16).saturating_sub(unreserved + copied_active),
        reserved_per_log,
        limit,
    };
    Usage { entries: left, led_active, capacity, evicted_idle, evicted_active: entries - evicted_idle - left }
}

/// Evicts `most` producers so that the largest topics keep equally many, and returns their number. A flood's own producers
/// are the newest, so evicting by age alone would take those of all other topics.
fn evict_from_largest_topics(logs: &[&Log], most: usize, now_ms: i64) -> usize {
    let mut logs = logs.to_vec();
    logs.sort_unstable_by(|a, b| a.topic().cmp(b.topic()));
    let mut topics: Vec<_> =
        logs.chunk_by(|a, b| a.topic() == b.topic()).map(|logs| (logs, last_writes(logs, now_ms).1)).collect();
    topics.sort_unstable_by_key(|(_, times_ms)| times_ms.len());
    let mut to_keep = topics.iter().map(|(_, times_ms)| times_ms.len()).sum::<usize>().saturating_sub(most);
    let (count, mut evicted) = (topics.len(), 0);
    for (index, (logs, times_ms)) in topics.into_iter().enumerate() {
        let excess = times_ms.len().saturating_sub(to_keep / (count - index));
        to_keep -= times_ms.len() - excess;
        evicted += evict_oldest(logs, times_ms, excess, now_ms);
    }
    evicted
}

/// The number of producers, and when each one without an open transaction last wrote.
fn last_writes(logs: &[&Log], now_ms: i64) -> (usize, Vec<i64>) {
    let mut times_ms = Vec::new();
    (logs.iter().map(|log| log.producer_last_writes(now_ms, &mut times_ms)).sum(), times_ms)
}

/// Evicts the producers with the `most` earliest of `times_ms`, and returns their number.
fn evict_oldest(logs: &[&Log], mut times_ms: Vec<i64>, most: usize, now_ms: i64) -> usize {
    let Some(last) = most.min(times_ms.len()).checked_sub(1) else { return 0 };
    let cutoff_ms = *times_ms.select_nth_unstable(last).1;
    let mut evicted = 0;
    // Many entries can have the time of the cutoff, so the older ones go first.
    for cutoff_ms in [cutoff_ms.saturating_sub(1), cutoff_ms] {
        logs.iter().for_each(|log| evicted += log.evict_producers(now_ms, cutoff_ms, last + 1 - evicted));
    }
    evicted
}

fn report(broker: &Broker, usage: &Usage, by_topic: &HashMap<&str, usize>) {
    let now_ms = broker.clock.coarse_ms();
    if usage.evicted_idle > 0 && EVICTED_IDLE.is_due(now_ms) {
        tracing::warn!(
            evicted = usage.evicted_idle,
            "evicted idle producers before they expired: reuse producers, or raise producer.state.max.bytes"
        );
    }
    if usage.evicted_active > 0 && EVICTED_ACTIVE.is_due(now_ms) {
        tracing::warn!(
            evicted = usage.evicted_active,
            "evicted active producers, those of followers and mirrors first, so a retry by one of them can be written twice: \
             reuse producers, or raise producer.state.max.bytes"
        );
    }
    if usage.capacity.free == 0 && FULL.is_due(now_ms) {
        let mut topics = Largest::default();
        by_topic.iter().for_each(|(topic, active)| topics.offer(topic, *active));
        tracing::warn!(
            producers = usage.entries,
            principals = %broker.new_producers.largest(),
            %topics,
            "rejecting new producers of principals and partitions that have many, until others have been idle for five \
             minutes: reuse producers, or raise producer.state.max.bytes"
        );
    }
}

#[cfg(test)]
mod tests;
