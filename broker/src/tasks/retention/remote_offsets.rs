//! Fetches the committed offsets of groups that other brokers coordinate, with ordinary client requests.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use jackdaw_protocol::messages::offset_fetch_response::OffsetFetchResponseGroup;
use jackdaw_protocol::messages::{GroupId, ListGroupsRequest, OffsetFetchRequest};

use crate::broker::Broker;
use crate::coordinator::{CommittedOffset, CommittedOffsets};
use crate::peer::{Peer, PeerError};

/// Tells the states of groups.
const LIST_GROUPS: i16 = 4;
/// Takes many groups at once.
const OFFSET_FETCH: i16 = 8;
/// Groups in one request.
const GROUPS_AT_ONCE: usize = 100;
/// How long one request may take. A round has time, and must not wait for ever for a broker that is stuck.
const WITHIN: Duration = Duration::from_secs(5);
/// A group of no members, in Kafka's words.
const EMPTY: &str = "Empty";

/// What the groups of all other brokers that serve have committed in these topics, as far as those brokers answer.
pub(super) async fn committed(broker: &Broker, topics: &HashSet<Arc<str>>) -> CommittedOffsets {
    let image = broker.topics.image();
    let others = image.brokers.iter().filter(|(id, known)| **id != broker.node_id() && !known.fenced);
    let peers: Vec<(i32, Arc<Peer>)> =
        others.filter_map(|(id, _)| Some((*id, broker.channel.broker(&image, *id)?))).collect();
    let asked = peers.iter().map(|(id, peer)| async move {
        ask(peer, topics).await.unwrap_or_else(|error| {
            tracing::debug!(broker = id, %error, "retention cannot fetch the committed offsets of the groups on another broker");
            CommittedOffsets::new()
        })
    });
    let mut found = CommittedOffsets::new();
    for committed in join_all(asked).await {
        super::add(&mut found, committed);
    }
    found
}

async fn ask(peer: &Peer, topics: &HashSet<Arc<str>>) -> Result<CommittedOffsets, PeerError> {
    let listed = peer.call(&ListGroupsRequest::default(), LIST_GROUPS, WITHIN).await?;
    let mut found = CommittedOffsets::new();
    for groups in listed.groups.chunks(GROUPS_AT_ONCE) {
        let group = |id: &GroupId| OffsetFetchRequestGroup::default().with_group_id(id.clone()).with_topics(None);
        let request =
            OffsetFetchRequest::default().with_groups(groups.iter().map(|listed| group(&listed.group_id)).collect());
        let answer = peer.call(&request, OFFSET_FETCH, WITHIN).await?;
        for fetched in answer.groups.iter().filter(|fetched| fetched.error_code == 0) {
            let listed = groups.iter().find(|listed| listed.group_id == fetched.group_id);
            note(&mut found, fetched, listed.is_some_and(|listed| listed.group_state.as_str() != EMPTY), topics);
        }
    }
    Ok(found)
}

fn note(found: &mut CommittedOffsets, fetched: &OffsetFetchResponseGroup, is_active: bool, topics: &HashSet<Arc<str>>) {
    let group: Arc<str> = fetched.group_id.as_str().into();
    for topic in &fetched.topics {
        let Some(name) = topics.get(topic.name.as_str()) else { continue };
        for partition in topic.partitions.iter().filter(|it| it.error_code == 0 && it.committed_offset >= 0) {
            let committed = CommittedOffset { group: group.clone(), offset: partition.committed_offset, is_active };
            found.entry((name.clone(), partition.partition_index)).or_default().push(committed);
        }
    }
}

#[cfg(test)]
mod tests;
