//! Fetches the committed offsets of groups that other brokers coordinate, with ordinary client requests.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::TopicPartition;
use jackdaw_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use jackdaw_protocol::messages::list_groups_response::ListedGroup;
use jackdaw_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use jackdaw_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use jackdaw_protocol::messages::{
    DescribeShareGroupOffsetsRequest, GroupId, ListGroupsRequest, OffsetFetchRequest, StrBytes,
};

use crate::broker::Broker;
use crate::coordinator::{CommittedOffset, CommittedOffsets};
use crate::peer::{Peer, PeerError};

/// Tells the states of groups.
const LIST_GROUPS: i16 = 4;
/// Takes many groups at once.
const OFFSET_FETCH: i16 = 8;
/// The version without the lag.
const DESCRIBE_SHARE_GROUP_OFFSETS: i16 = 0;
/// The protocol type with which share groups are listed.
const SHARE: &str = "share";
/// Groups in one request.
const GROUPS_AT_ONCE: usize = 100;
/// The most partitions that a request names. The response has an entry for each named partition and each group, with or without a
/// commit, so for more partitions it is cheaper to fetch all offsets that the groups have.
const NAMED_PARTITIONS_MAX: usize = 100;
/// How long one request may take. A round has time, and must not wait for ever for a broker that is stuck.
const WITHIN: Duration = Duration::from_secs(5);
/// A group of no members, in Kafka's words.
const EMPTY: &str = "Empty";

/// Topics and partition indexes.
pub(crate) type Partitions = HashSet<TopicPartition>;

/// The offsets that the groups of all other unfenced brokers have committed in these partitions, as far as those brokers respond.
pub(super) async fn committed(broker: &Broker, partitions: &Partitions) -> CommittedOffsets {
    let image = broker.topics.image();
    let others = image.brokers.iter().filter(|(id, known)| **id != broker.node_id() && !known.fenced);
    let addresses: Vec<_> =
        others.filter_map(|(id, _)| Some((*id, broker.channel.broker_address(&image, *id)?))).collect();
    let asked = addresses.into_iter().map(|(id, address)| async move {
        // Its own connection: on the shared one, the verification of transactions would wait for these large responses.
        let peer = broker.channel.unshared(id, address);
        let fetched = ask(&peer, partitions).await;
        peer.disconnect();
        fetched.unwrap_or_else(|error| {
            tracing::debug!(broker = id, %error, "retention cannot fetch the committed offsets of the groups on another broker");
            CommittedOffsets::new()
        })
    });
    let mut found = CommittedOffsets::new();
    for committed in join_all(asked).await {
        add(&mut found, committed);
    }
    found
}

/// The topics of a request; `None`, which means all, for many partitions.
fn named_topics(partitions: &Partitions) -> Option<Vec<OffsetFetchRequestTopics>> {
    if partitions.len() > NAMED_PARTITIONS_MAX {
        return None;
    }
    let mut by_topic: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for TopicPartition { topic, partition } in partitions {
        by_topic.entry(topic).or_default().push(*partition);
    }
    let topic = |(name, indexes): (&str, Vec<i32>)| {
        let name = StrBytes::from_string(name.to_owned());
        OffsetFetchRequestTopics::default().with_name(name.into()).with_partition_indexes(indexes)
    };
    Some(by_topic.into_iter().map(topic).collect())
}

async fn ask(peer: &Peer, partitions: &Partitions) -> Result<CommittedOffsets, PeerError> {
    let topics = named_topics(partitions);
    let listed = peer.call(&ListGroupsRequest::default(), LIST_GROUPS, WITHIN).await?;
    let mut found = CommittedOffsets::new();
    for groups in listed.groups.chunks(GROUPS_AT_ONCE) {
        let group =
            |id: &GroupId| OffsetFetchRequestGroup::default().with_group_id(id.clone()).with_topics(topics.clone());
        let request =
            OffsetFetchRequest::default().with_groups(groups.iter().map(|listed| group(&listed.group_id)).collect());
        let answer = peer.call(&request, OFFSET_FETCH, WITHIN).await?;
        for fetched in answer.groups.iter().filter(|fetched| fetched.error_code == 0) {
            let listed = groups.iter().find(|listed| listed.group_id == fetched.group_id);
            note(&mut found, fetched, listed.is_some_and(|listed| listed.group_state.as_str() != EMPTY), partitions);
        }
    }
    for group in listed.groups.iter().filter(|listed| listed.protocol_type.as_str() == SHARE) {
        // The offsets of the other groups stay valid if a share coordinator is unavailable.
        if let Err(error) = add_start_offsets(&mut found, peer, group, partitions).await {
            tracing::debug!(%error, "retention cannot fetch the start offsets of the share groups on another broker");
            break;
        }
    }
    Ok(found)
}

async fn add_start_offsets(
    found: &mut CommittedOffsets,
    peer: &Peer,
    listed: &ListedGroup,
    partitions: &Partitions,
) -> Result<(), PeerError> {
    let all = DescribeShareGroupOffsetsRequestGroup::default().with_group_id(listed.group_id.clone()).with_topics(None);
    let request = DescribeShareGroupOffsetsRequest::default().with_groups(vec![all]);
    let response = peer.call(&request, DESCRIBE_SHARE_GROUP_OFFSETS, WITHIN).await?;
    let (group, is_active) = (Arc::<str>::from(listed.group_id.as_str()), listed.group_state.as_str() != EMPTY);
    for topic in response.groups.iter().flat_map(|group| &group.topics) {
        let name: Arc<str> = topic.topic_name.as_str().into();
        for partition in topic.partitions.iter().filter(|it| it.error_code == 0 && it.start_offset >= 0) {
            let key = TopicPartition::new(name.clone(), partition.partition_index);
            if partitions.contains(&key) {
                let start = CommittedOffset { group: group.clone(), offset: partition.start_offset, is_active };
                found.entry(key).or_default().push(start);
            }
        }
    }
    Ok(())
}

fn note(found: &mut CommittedOffsets, fetched: &OffsetFetchResponseGroup, is_active: bool, partitions: &Partitions) {
    let group: Arc<str> = fetched.group_id.as_str().into();
    for topic in &fetched.topics {
        let name: Arc<str> = topic.name.as_str().into();
        for partition in topic.partitions.iter().filter(|it| it.error_code == 0 && it.committed_offset >= 0) {
            let key = TopicPartition::new(name.clone(), partition.partition_index);
            if !partitions.contains(&key) {
                continue;
            }
            let committed = CommittedOffset { group: group.clone(), offset: partition.committed_offset, is_active };
            found.entry(key).or_default().push(committed);
        }
    }
}

/// Adds what other brokers know of groups that this one does not know.
pub(super) fn add(committed: &mut CommittedOffsets, elsewhere: CommittedOffsets) {
    for (place, others) in elsewhere {
        let known = committed.entry(place).or_default();
        let mut groups: HashSet<Arc<str>> = known.iter().map(|own| own.group.clone()).collect();
        known.extend(others.into_iter().filter(|other| groups.insert(other.group.clone())));
    }
}

#[cfg(test)]
mod tests;
