//! Builds a follower's Fetch requests.

use std::collections::BTreeMap;
use std::time::Duration;

use jackdaw_broker_core::fetch::session::Params;
use jackdaw_broker_core::limits;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::FetchRequest;
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use uuid::Uuid;

use super::overlap::Partitions;
use super::round::{self, Key};
use super::session::Ask;
use super::silence::empty_request;
use crate::broker::Broker;

/// The most bytes of records in a response. It is at most half of the largest accepted response, which may also hold one extra batch
/// and the fields around the records.
pub(super) fn response_bytes(broker: &Broker) -> usize {
    broker.config().replica_fetch_response_max_bytes.min(limits::PEER_RESPONSE_BYTES / 2)
}

/// The next request of a session, which waits for records for at most `wait`.
pub(super) fn fetch(broker: &Broker, ask: Ask<Key>, wait: Duration) -> FetchRequest {
    let bytes = |value: usize| i32::try_from(value).unwrap_or(i32::MAX);
    let mut forgotten: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
    for (id, partition) in ask.forgotten {
        forgotten.entry(id).or_default().push(partition);
    }
    let forget = |(id, partitions)| ForgottenTopic::default().with_topic_id(id).with_partitions(partitions);
    empty_request(broker)
        .with_max_wait_ms(bytes(wait.as_millis() as usize))
        .with_min_bytes(bytes(broker.config().replica_fetch_min_bytes))
        .with_max_bytes(bytes(response_bytes(broker)))
        .with_session_id(ask.session_id)
        .with_session_epoch(ask.session_epoch)
        .with_topics(topics(ask.partitions))
        .with_forgotten_topics_data(forgotten.into_iter().map(forget).collect())
}

/// The [sync report](super::overlap) of these partitions.
pub(super) fn sync_report(broker: &Broker, partitions: &Partitions) -> FetchRequest {
    let params = partitions.iter().filter_map(|(key, it)| Some((*key, round::params_during_sync(it, |_| 0)?)));
    empty_request(broker).with_topics(topics(params)).with_field(fields::IS_SYNC_REPORT, ())
}

fn topics(partitions: impl IntoIterator<Item = (Key, Params)>) -> Vec<FetchTopic> {
    let mut topics: BTreeMap<Uuid, Vec<FetchPartition>> = BTreeMap::new();
    for ((id, partition), params) in partitions {
        let synced_offset = Some(params.synced_offset).filter(|offset| *offset < params.fetch_offset);
        topics.entry(id).or_default().push(
            FetchPartition::default()
                .with_partition(partition)
                .with_current_leader_epoch(params.current_leader_epoch)
                .with_fetch_offset(params.fetch_offset)
                .with_last_fetched_epoch(params.last_fetched_epoch)
                .with_log_start_offset(params.log_start_offset)
                .with_partition_max_bytes(params.max_bytes)
                .with_field(fields::SYNCED_OFFSET, synced_offset),
        );
    }
    let topic = |(id, partitions)| FetchTopic::default().with_topic_id(id).with_partitions(partitions);
    topics.into_iter().map(topic).collect()
}
