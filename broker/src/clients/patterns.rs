//! Detects misuse in the requests of one connection. Pure: the time is a function, which is called only at the
//! beginning and the end of a window.
//!
//! Each connection is judged alone, because many well-behaved processes can share a default client id.
//! docs/client-monitoring.md lists the thresholds.

use std::collections::BTreeMap;

use jackdaw_protocol::misuse::Misuse;

use super::observation::{Counted, Observation, Threshold, Window};

/// Produce requests in a row with one small record each. With `linger.ms=0`, a producer that does not wait for each
/// response still sends a larger batch after any delay, which ends the row.
const SINGLE_RECORDS: Threshold = Threshold { count: 2_000, within_ms: 8_000 };
/// Produce requests with fewer than two records on average.
const TINY_BATCHES: Threshold = Threshold { count: 50_000, within_ms: 10_000 };
/// A batch of this size is worth its request, even with one record.
const TINY_BATCH_BYTES: u64 = 1_024;

/// Idempotent Produce requests in a row with one partition each, mostly another one than the last.
const SINGLE_PARTITIONS: Threshold = Threshold { count: 5_000, within_ms: 20_000 };
/// The requests that an idempotent producer may have in flight.
const IN_FLIGHT_MAX: usize = 5;
/// A producer that is always at that limit reaches it with every fifth request, if its responses arrive together.
const AT_LIMIT_PERCENT: u64 = 18;
/// Larger batches are limited by their bytes, and not by the requests.
const SMALL_BATCH_BYTES: u64 = 8_192;

const ALL_TOPICS: Threshold = Threshold { count: 200, within_ms: 40_000 };

/// Commits of which [`SINGLE_COMMIT_PERCENT`] advance by one offset, by a consumer with a backlog.
const COMMITS: Threshold = Threshold { count: 500, within_ms: 25_000 };
const SINGLE_COMMIT_PERCENT: u64 = 80;
const BACKLOG_RECORDS: u64 = 100;

/// Fetches that each return the next batch of a partition, although it has twice the fetch size.
const OVERSIZED_FETCHES: Threshold = Threshold { count: 100, within_ms: 60_000 };
/// The most partitions whose position is remembered for that.
const TRACKED_PARTITIONS: usize = 256;

/// The fewest records between two samples for the hot key detector.
const SAMPLE_RECORDS: u64 = 1_000;
/// The first samples of a connection follow each other quickly, so that a short-lived producer is covered too.
const EARLY_SAMPLES: u32 = 32;
const EARLY_SAMPLE_MS: u64 = 50;
const SAMPLE_MS: u64 = 2_000;

/// The batches of a producer.
#[derive(Default)]
pub(crate) struct Batching {
    single_records: Window,
    /// The requests with one batch. A request with several has at least two records, so it only adds to `sums`.
    requests: Window,
    /// The records and bytes in the window `requests`.
    sums: (u64, u64),
}

impl Batching {
    /// Counts a batch. `is_alone` means that its request has no other.
    #[inline]
    pub(crate) fn batch(
        &mut self,
        records: u64,
        bytes: u64,
        is_alone: bool,
        now_ms: &impl Fn() -> u64,
    ) -> Option<Observation> {
        self.sums = (self.sums.0 + records, self.sums.1 + bytes);
        if !is_alone {
            self.single_records.reset();
            return None;
        }
        match self.requests.add(TINY_BATCHES, now_ms) {
            Counted::Open => {}
            Counted::Missed => self.sums = (0, 0),
            Counted::Reached(elapsed_ms) => return tiny_batches(std::mem::take(&mut self.sums), elapsed_ms),
        }
        if records != 1 || bytes >= TINY_BATCH_BYTES {
            self.single_records.reset();
            return None;
        }
        let Counted::Reached(elapsed_ms) = self.single_records.add(SINGLE_RECORDS, now_ms) else { return None };
        let events = "Produce requests with one small record each";
        Some(Observation::new(Misuse::TinyBatches, SINGLE_RECORDS.count, events, elapsed_ms))
    }
}

#[cold]
fn tiny_batches((records, bytes): (u64, u64), elapsed_ms: u64) -> Option<Observation> {
    let count = TINY_BATCHES.count;
    (records < 2 * count && bytes < TINY_BATCH_BYTES * count).then(|| {
        Observation::new(Misuse::TinyBatches, count, "small Produce requests", elapsed_ms).with(
            ", with {} records in all",
            "records",
            records,
        )
    })
}

/// A Produce request with one batch, of an idempotent producer.
pub(crate) struct SinglePartition {
    /// Identifies the partition.
    pub(crate) partition: usize,
    pub(crate) bytes: u64,
    /// The connection's requests without a response, including this one.
    pub(crate) in_flight: usize,
}

/// The requests of a producer that sends each partition by itself, as librdkafka does.
#[derive(Default)]
pub(crate) struct Pipelining {
    window: Window,
    previous: usize,
    /// In the window: the requests at the limit, those for another partition than the last, and the bytes.
    at_limit: u64,
    switches: u64,
    bytes: u64,
}

impl Pipelining {
    /// Counts a request; `None` is any other Produce request.
    #[inline]
    pub(crate) fn request(
        &mut self,
        request: Option<SinglePartition>,
        now_ms: &impl Fn() -> u64,
    ) -> Option<Observation> {
        let Some(request) = request.filter(|it| it.in_flight <= IN_FLIGHT_MAX) else {
            *self = Pipelining::default();
            return None;
        };
        self.at_limit += u64::from(request.in_flight == IN_FLIGHT_MAX);
        self.switches += u64::from(std::mem::replace(&mut self.previous, request.partition) != request.partition);
        self.bytes += request.bytes;
        let counted = self.window.add(SINGLE_PARTITIONS, now_ms);
        let ended = if matches!(counted, Counted::Open) { return None } else { std::mem::take(self) };
        let (Counted::Reached(elapsed_ms), count) = (counted, SINGLE_PARTITIONS.count) else { return None };
        let is_limited = ended.at_limit * 100 >= count * AT_LIMIT_PERCENT;
        (is_limited && ended.switches * 2 > count && ended.bytes < SMALL_BATCH_BYTES * count).then(|| {
            Observation::new(Misuse::InFlightLimit, count, "Produce requests for one partition each", elapsed_ms).with(
                ", of which {} were the fifth in flight",
                "at_limit",
                ended.at_limit,
            )
        })
    }
}

/// Selects batches for the hot key detector, in proportion to their records.
#[derive(Default)]
pub(crate) struct Sampling {
    total_records: u64,
    /// `total_records` when a sample was last considered, and when one was last taken.
    considered_at: u64,
    taken_at: u64,
    taken: u32,
    due_ms: u64,
}

impl Sampling {
    /// Counts a batch. If it is to be sampled, returns the number of records since the previous sample.
    #[inline]
    pub(crate) fn batch(&mut self, records: u64, now_ms: &impl Fn() -> u64) -> Option<u64> {
        self.total_records += records;
        if self.total_records - self.considered_at < SAMPLE_RECORDS {
            return None;
        }
        self.considered_at = self.total_records;
        let now_ms = now_ms();
        if now_ms < self.due_ms {
            return None;
        }
        self.taken = self.taken.saturating_add(1);
        self.due_ms = now_ms + if self.taken < EARLY_SAMPLES { EARLY_SAMPLE_MS } else { SAMPLE_MS };
        Some(self.total_records - std::mem::replace(&mut self.taken_at, self.total_records))
    }

    /// The records that the connection has produced.
    pub(crate) fn total_records(&self) -> u64 {
        self.total_records
    }
}

/// The Metadata requests for all topics.
#[derive(Default)]
pub(crate) struct Listings(Window);

impl Listings {
    pub(crate) fn request(&mut self, now_ms: &impl Fn() -> u64) -> Option<Observation> {
        let Counted::Reached(elapsed_ms) = self.0.add(ALL_TOPICS, now_ms) else { return None };
        Some(Observation::new(Misuse::MetadataLoop, ALL_TOPICS.count, "Metadata requests for all topics", elapsed_ms))
    }
}

/// The offsets of one commit.
#[derive(Clone, Copy, Default)]
pub(crate) struct Position {
    /// A hash of the set of partitions.
    pub(crate) partitions: u64,
    /// The wrapping sum of the offsets.
    pub(crate) offsets: i64,
}

/// The offset commits of a consumer.
#[derive(Default)]
pub(crate) struct Commits {
    window: Window,
    previous: Position,
    /// The commits in the window that advanced by one offset.
    singles: u64,
}

impl Commits {
    /// Counts a commit. `lag` returns the records after the committed offsets, as far as this node knows them.
    #[inline]
    pub(crate) fn commit(
        &mut self,
        position: Position,
        lag: impl FnOnce() -> u64,
        now_ms: &impl Fn() -> u64,
    ) -> Option<Observation> {
        let previous = std::mem::replace(&mut self.previous, position);
        let is_single =
            position.partitions == previous.partitions && position.offsets == previous.offsets.wrapping_add(1);
        self.singles += u64::from(is_single);
        let counted = self.window.add(COMMITS, now_ms);
        let singles = if matches!(counted, Counted::Open) { 0 } else { std::mem::take(&mut self.singles) };
        let Counted::Reached(elapsed_ms) = counted else { return None };
        // A consumer that has caught up commits single records because no more have arrived. At any rate of commits,
        // only a backlog distinguishes the two.
        let is_misuse = singles * 100 >= COMMITS.count * SINGLE_COMMIT_PERCENT && lag() >= BACKLOG_RECORDS;
        is_misuse.then(|| Observation::new(Misuse::CommitPerRecord, singles, "commits of one record each", elapsed_ms))
    }
}

/// A batch that a Fetch returned although it exceeds the fetch size.
pub(crate) struct Oversized {
    /// A hash of the topic and the partition.
    pub(crate) partition: u64,
    pub(crate) fetch_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) batch_bytes: u64,
    pub(crate) fetch_bytes: u64,
}

/// The fetches whose size is too small for the batch.
#[derive(Default)]
pub(crate) struct Fetches {
    window: Window,
    next_offsets: BTreeMap<u64, i64>,
}

impl Fetches {
    pub(crate) fn oversized(&mut self, read: &Oversized, now_ms: &impl Fn() -> u64) -> Option<Observation> {
        if read.batch_bytes < 2 * read.fetch_bytes {
            return None;
        }
        if self.next_offsets.len() >= TRACKED_PARTITIONS && !self.next_offsets.contains_key(&read.partition) {
            self.next_offsets.pop_last();
        }
        // Lag monitors and message browsers use a small fetch size to read single batches, but not one after the other.
        if self.next_offsets.insert(read.partition, read.end_offset) != Some(read.fetch_offset) {
            return None;
        }
        let Counted::Reached(elapsed_ms) = self.window.add(OVERSIZED_FETCHES, now_ms) else { return None };
        let observation =
            Observation::new(Misuse::SmallFetchSize, OVERSIZED_FETCHES.count, "fetches of one batch each", elapsed_ms)
                .with(": the fetch size is {} bytes", "fetch_bytes", read.fetch_bytes)
                .with(", and the last batch had {}", "batch_bytes", read.batch_bytes);
        Some(observation)
    }
}

#[cfg(test)]
mod tests;
