//! The start offsets and the lag of a share group.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::state::StateError;
use jackdaw_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use jackdaw_protocol::messages::{BrokerId, ListOffsetsRequest, StrBytes, TopicName};
use uuid::Uuid;

use super::{call, call_each, keys};
use crate::broker::Broker;

const LIST_OFFSETS_VERSION: i16 = 4;
const LATEST_TIMESTAMP: i64 = -1;
/// A consumer's replica id, for which the latest offset is the high watermark.
const CONSUMER: BrokerId = BrokerId(-1);
const TIMEOUT: Duration = Duration::from_secs(5);

/// Values by topic id and partition.
pub(crate) type ByPartition<T> = HashMap<(Uuid, i32), T>;

/// The state of each of `partitions`, without its batches.
pub(crate) async fn summaries(
    broker: &Arc<Broker>,
    group: &GroupId,
    partitions: &Assignment,
) -> ByPartition<Result<State, StateError>> {
    let results = call_each(keys(group, partitions), |key| async move { call(broker, &key, Command::Summary).await });
    results.await.into_iter().map(|(key, result)| ((key.topic_id, key.partition), result)).collect()
}

/// The number of records below `high_watermark` that are not finished, if the state has the count for that.
pub(crate) fn lag(state: &State, high_watermark: i64) -> Option<i64> {
    let is_known = state.start_offset >= 0 && state.delivery_complete_count >= 0;
    let in_flight = high_watermark.saturating_sub(state.start_offset);
    is_known.then(|| in_flight.saturating_sub(state.delivery_complete_count.into()).max(0))
}

/// The high watermarks of `partitions`. Those whose leader does not respond are missing.
pub(crate) async fn high_watermarks(broker: &Broker, partitions: &Assignment) -> ByPartition<i64> {
    let image = broker.topics.image();
    let (mut found, mut by_leader) = (ByPartition::new(), BTreeMap::<i32, Assignment>::new());
    for (id, indexes) in partitions {
        let Some(topic) = image.topic_by_id(*id) else { continue };
        for index in indexes {
            let local = broker.topics.partition_by_id(*id, *index).filter(|local| local.check_leader(-1).is_ok());
            if let Some(local) = local {
                found.insert((*id, *index), local.log().high_watermark());
            } else if let Some(partition) = usize::try_from(*index).ok().and_then(|index| topic.partitions.get(index)) {
                by_leader.entry(partition.leader).or_default().entry(*id).or_default().insert(*index);
            }
        }
    }
    let requests = by_leader.iter().map(|(leader, partitions)| list_offsets(broker, &image, *leader, partitions));
    found.extend(join_all(requests).await.into_iter().flatten().flatten());
    found
}

async fn list_offsets(
    broker: &Broker,
    image: &Image,
    leader: i32,
    partitions: &Assignment,
) -> Option<ByPartition<i64>> {
    let topics = partitions.iter().filter_map(|(id, indexes)| {
        let name = TopicName(StrBytes::from_string(image.topic_by_id(*id)?.name.to_string()));
        let latest = ListOffsetsPartition::default().with_timestamp(LATEST_TIMESTAMP);
        let partitions = indexes.iter().map(|index| latest.clone().with_partition_index(*index));
        Some(ListOffsetsTopic::default().with_name(name).with_partitions(partitions.collect()))
    });
    let request = ListOffsetsRequest::default().with_replica_id(CONSUMER).with_topics(topics.collect());
    let peer = broker.channel.broker(image, leader)?;
    let response = peer.call(&request, LIST_OFFSETS_VERSION, TIMEOUT).await.ok()?;
    let mut found = ByPartition::new();
    for topic in &response.topics {
        let id = image.topic(&topic.name)?.id;
        let served = topic.partitions.iter().filter(|partition| partition.error_code == 0);
        found.extend(served.map(|partition| ((id, partition.partition_index), partition.offset)));
    }
    Some(found)
}
