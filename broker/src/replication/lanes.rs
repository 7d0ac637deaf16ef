//! Which topics stay heavy for so long that they are fetched on streams of their own. No IO.
//!
//! The other topics of a stream wait for the transfer of a heavy one. But a move to another stream costs a new session, so one large
//! record or one response after a pause is not worth it. A topic gets a *lane* once its heavy responses have exceeded [`RATE`] by
//! [`BURST`], and keeps it until their average has fallen to that rate. It gets the least used lane, so that heavy topics do not wait
//! for each other either.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_protocol::messages::FetchResponse;
use jackdaw_storage::heavy_topics;
use uuid::Uuid;

use super::round::record_bytes;

/// In bytes a second. It is a hundredth of a basic cloud volume, so a topic below it leaves the others' 99th percentile alone.
const RATE: u64 = 1 << 20;
/// The times that [`RATE`] takes for the excess which earns a lane, and for the largest excess that is remembered.
const BURST: Duration = Duration::from_secs(3);
const MEMORY: Duration = Duration::from_secs(10);
/// The default fetch size. A partition of the shared stream exceeds it only by a single batch, whose size says nothing about the rate.
const PARTITION_BYTES: u64 = 1 << 20;
const LANES: u8 = 8;

/// The heavy topics of a response, each with the bytes that count for its rate.
pub(super) fn heavy_in(response: &FetchResponse) -> BTreeMap<Uuid, u64> {
    let partitions = response.responses.iter().flat_map(|topic| topic.partitions.iter().map(|it| (topic.topic_id, it)));
    let sizes = partitions.map(|(topic, data)| (topic, (record_bytes(data) as u64).min(PARTITION_BYTES)));
    heavy_topics(sizes).into_iter().collect()
}

struct Topic {
    /// When the topic's heavy responses so far have averaged out to [`RATE`].
    until: Duration,
    lane: Option<u8>,
}

/// The topics that were recently heavy.
#[derive(Default)]
pub(super) struct Lanes(BTreeMap<Uuid, Topic>);

impl Lanes {
    /// Records the bytes of a heavy topic in a response. Returns whether that has earned it a lane.
    pub(super) fn note(&mut self, id: Uuid, bytes: u64, now: Duration) -> bool {
        let Topic { until, lane } = self.0.remove(&id).unwrap_or(Topic { until: now, lane: None });
        let until = (until.max(now) + Duration::from_secs_f64(bytes as f64 / RATE as f64)).min(now + MEMORY);
        let earned = (lane.is_none() && until > now + BURST).then(|| self.least_used());
        self.0.insert(id, Topic { until, lane: lane.or(earned) });
        earned.is_some()
    }

    fn least_used(&self) -> u8 {
        let users = |lane: &u8| self.0.values().filter(|topic| topic.lane == Some(*lane)).count();
        (0..LANES).min_by_key(users).unwrap_or(0)
    }

    pub(super) fn of(&self, id: Uuid) -> Option<u8> {
        self.0.get(&id)?.lane
    }

    /// Forgets the topics that have become quiet, and returns those that had a lane.
    pub(super) fn take_quiet(&mut self, now: Duration) -> Vec<Uuid> {
        let quiet = self.0.extract_if(.., |_, topic| topic.until <= now);
        quiet.filter_map(|(id, topic)| topic.lane.map(|_| id)).collect()
    }
}

#[cfg(test)]
mod tests;
