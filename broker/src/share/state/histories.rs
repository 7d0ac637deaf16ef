//! Reads the epoch histories of logs from their leaders, so that a reset binds its offsets to the records of that moment.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use jackdaw_protocol::messages::{OffsetForLeaderEpochRequest, StrBytes, TopicName};
use uuid::Uuid;

use super::truncation;
use crate::broker::Broker;
use crate::replication::leader_offsets::{ByPartition, led_here};

const VERSION: i16 = 4;
const TIMEOUT: Duration = Duration::from_secs(2);
/// A leader may be missing for a moment, after the creation of a topic or in a failover.
const RETRY_FOR: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The histories of `partitions`. Those whose leader does not respond are missing.
pub(super) async fn read(broker: &Broker, mut partitions: Vec<(Uuid, i32)>) -> ByPartition<EpochHistory> {
    let (mut found, deadline) = (ByPartition::new(), broker.clock.monotonic() + RETRY_FOR);
    loop {
        found.extend(attempt(broker, &partitions).await);
        partitions.retain(|key| !found.contains_key(key));
        if partitions.is_empty() || broker.clock.monotonic() >= deadline {
            return found;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

async fn attempt(broker: &Broker, partitions: &[(Uuid, i32)]) -> ByPartition<EpochHistory> {
    let image = broker.topics.image();
    let (mut found, mut by_leader) = (ByPartition::new(), BTreeMap::<i32, ByPartition<EpochHistory>>::new());
    for key @ (id, index) in partitions.iter().copied() {
        if let Some(local) = led_here(broker, key) {
            found.extend(truncation::history(&local, local.leader_epoch()).ok().map(|history| (key, history)));
        } else if let Some(state) = image.topic_by_id(id).and_then(|topic| topic.partitions.get(index as usize)) {
            by_leader.entry(state.leader).or_default().insert(key, EpochHistory::ending_in(state.leader_epoch));
        }
    }
    let mut requests = Vec::with_capacity(by_leader.len());
    for (leader, histories) in by_leader {
        requests.push(complete(broker, &image, leader, histories));
    }
    found.extend(join_all(requests).await.into_iter().flatten().flatten());
    found
}

/// Adds the earlier epochs, one for each partition and request. The leader rejects a leader epoch that is not its own.
async fn complete(
    broker: &Broker,
    image: &Image,
    leader: i32,
    mut pending: ByPartition<EpochHistory>,
) -> Option<ByPartition<EpochHistory>> {
    let (peer, mut completed) = (broker.channel.broker(image, leader)?, ByPartition::new());
    while !pending.is_empty() {
        let mut by_topic = BTreeMap::<Uuid, Vec<OffsetForLeaderPartition>>::new();
        for ((id, index), history) in &pending {
            let partition = OffsetForLeaderPartition::default()
                .with_partition(*index)
                .with_current_leader_epoch(history.leader_epoch)
                .with_leader_epoch(history.oldest_epoch() - 1);
            by_topic.entry(*id).or_default().push(partition);
        }
        let mut request = OffsetForLeaderEpochRequest::default();
        for (id, partitions) in by_topic {
            let name = TopicName(StrBytes::from_string(image.topic_by_id(id)?.name.to_string()));
            request.topics.push(OffsetForLeaderTopic::default().with_topic(name).with_partitions(partitions));
        }
        let mut requested = std::mem::take(&mut pending);
        for topic in peer.call(&request, VERSION, TIMEOUT).await.ok()?.topics {
            let id = image.topic(&topic.topic)?.id;
            for end in topic.partitions.iter().filter(|end| end.error_code == 0) {
                let (key, mut history) = requested.remove_entry(&(id, end.partition))?;
                let has_more = end.leader_epoch >= 0 && history.add_earlier(end.leader_epoch, end.end_offset);
                let next = if has_more { &mut pending } else { &mut completed };
                next.insert(key, history);
            }
        }
    }
    Some(completed)
}
