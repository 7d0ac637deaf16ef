//! Passes requests to the misuse detectors of their connection.

use std::hash::BuildHasher;

use foldhash::fast::FixedState;
use jackdaw_broker_core::fetch::session::{TopicKey, Wanted};
use jackdaw_broker_core::group::shard::CommitOffset;
use jackdaw_protocol::records::Header;

use crate::broker::Broker;
use crate::clients::monitor;
use crate::clients::patterns::{Oversized, Position};
use crate::partition::fetch_set::{FetchSet, Round};

/// Observes the offsets of a commit.
#[inline]
pub(crate) fn committed(broker: &Broker, group: &str, offsets: &[CommitOffset]) {
    let add = |sum: Position, commit: &CommitOffset| {
        let partition = FixedState::default().hash_one((commit.topic_id.as_u128(), commit.partition));
        Position {
            partitions: sum.partitions.wrapping_add(partition),
            offsets: sum.offsets.wrapping_add(commit.offset),
        }
    };
    let lag = |commit: &CommitOffset| {
        let replica = broker.topics.find(&commit.topic, commit.partition).ok()?;
        u64::try_from(replica.log().high_watermark().saturating_sub(commit.offset)).ok()
    };
    let position = offsets.iter().fold(Position::default(), add);
    let total_lag = || offsets.iter().filter_map(lag).fold(0, u64::saturating_add);
    monitor::with(|monitor| monitor.committed(group, position, total_lag));
}

/// Observes the response to a consumer's Fetch, whose request allows `max_bytes` in all.
#[inline]
pub(crate) fn fetched(broker: &Broker, set: &FetchSet, round: &Round, max_bytes: i32) {
    // Only the first batch of a response can exceed a limit (KIP-74).
    let first = round.visits.iter().find_map(|visit| {
        visit.result.as_ref().ok().filter(|read| !read.records.is_empty()).map(|read| (visit.slot, &read.records))
    });
    let Some((slot, records)) = first else { return };
    let wanted = set.partitions.entry(slot).wanted();
    let fetch_bytes = u64::try_from(wanted.params.max_bytes.min(max_bytes)).unwrap_or(0);
    if records.len() as u64 > fetch_bytes {
        fetched_oversized(broker, wanted, records, fetch_bytes);
    }
}

#[cold]
fn fetched_oversized(broker: &Broker, wanted: &Wanted, batch: &[u8], fetch_bytes: u64) {
    let Ok(header) = Header::parse(batch) else { return };
    let read = Oversized {
        partition: FixedState::default().hash_one((&wanted.topic, wanted.partition)),
        fetch_offset: wanted.params.fetch_offset,
        end_offset: header.last_offset().saturating_add(1),
        batch_bytes: batch.len() as u64,
        fetch_bytes,
    };
    let topic = || match &wanted.topic {
        TopicKey::Name(name) => Some(name.clone()),
        TopicKey::Id(id) => broker.topics.topic_by_id(*id).map(|topic| topic.name().clone()),
    };
    monitor::with(|monitor| monitor.fetched_oversized(&read, topic));
}

/// Observes a request to join as a new member, after the coordinator has run it. If this node is not the coordinator, or
/// is still loading the group, the client retries, and the request is not counted.
pub(crate) fn joined(broker: &Broker, group: &str) {
    if let Ok(size) = broker.groups.inspect(group, |shard| Ok(shard.group_size(group))) {
        monitor::with(|monitor| monitor.joined(group, size));
    }
}
