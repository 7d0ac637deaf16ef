//! Which topics have so much traffic that they are fetched on streams of their own. No IO.
//!
//! A round of a fetcher waits for the transfer and the sync of its whole response. So a topic that has [`BULK_TOPIC_BYTES`] in one
//! response, in however many partitions and batches, is *bulk* until it has been below that for [`QUIET`]. It gets the least used
//! *lane*, so heavy topics do not wait for each other either.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_protocol::messages::FetchResponse;
use uuid::Uuid;

use super::round::record_bytes;

const BULK_TOPIC_BYTES: usize = 128 << 10;
const QUIET: Duration = Duration::from_secs(10);
const LANES: u8 = 8;

/// The topics that this response shows to be bulk.
pub(super) fn in_response(response: &FetchResponse) -> Vec<Uuid> {
    let sizes =
        response.responses.iter().map(|it| (it.topic_id, it.partitions.iter().map(record_bytes).sum::<usize>()));
    let mut totals: BTreeMap<Uuid, usize> = BTreeMap::new();
    if sizes.clone().map(|(_, bytes)| bytes).sum::<usize>() >= BULK_TOPIC_BYTES {
        // A session can list a topic several times.
        sizes.for_each(|(topic, bytes)| *totals.entry(topic).or_default() += bytes);
    }
    totals.into_iter().filter_map(|(topic, bytes)| (bytes >= BULK_TOPIC_BYTES).then_some(topic)).collect()
}

/// The bulk topics, each with its lane and the time at which it stops being bulk.
#[derive(Default)]
pub(super) struct BulkTopics(BTreeMap<Uuid, (u8, Duration)>);

impl BulkTopics {
    /// Records a large response. Returns whether the topic has become bulk.
    pub(super) fn note(&mut self, topic: Uuid, now: Duration) -> bool {
        let known = self.lane(topic);
        let users = |lane: &u8| self.0.values().filter(|(other, _)| other == lane).count();
        let lane = known.or_else(|| (0..LANES).min_by_key(users)).unwrap_or(0);
        self.0.insert(topic, (lane, now + QUIET));
        known.is_none()
    }

    pub(super) fn lane(&self, topic: Uuid) -> Option<u8> {
        self.0.get(&topic).map(|(lane, _)| *lane)
    }

    /// Removes and returns the topics that are no longer bulk.
    pub(super) fn take_quiet(&mut self, now: Duration) -> Vec<Uuid> {
        self.0.extract_if(.., |_, (_, until)| *until <= now).map(|(topic, _)| topic).collect()
    }
}

#[cfg(test)]
mod tests;
