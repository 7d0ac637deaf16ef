//! Sends clients elsewhere while this broker acts as a leader that others have replaced.
//!
//! Its own metadata cannot show that if the metadata log is on a disk that hangs, or the controller is unreachable. So it compares
//! its metadata with that of other brokers. Without a quorum nothing was replaced, and it keeps serving.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::health::{READ_WITHIN, SILENCE, TICK};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::metadata_request::MetadataRequestTopic;
use jackdaw_protocol::messages::{MetadataRequest, MetadataResponse, StrBytes, TopicName};
use rand::seq::IteratorRandom;
use tokio::sync::watch;

use super::leaving_replicas;
use crate::broker::Broker;
use crate::partition::ClientAccess;
use crate::peer::{Peer, PeerError};

const METADATA_VERSION: i16 = 12;
/// The most brokers, and the most topics, that are compared.
const COMPARED: usize = 4;
/// A broker that stays closed must also hand over the partitions that it still leads, such as those on its other disks.
const FENCE_AFTER: Duration = SILENCE.saturating_mul(2);

/// Never returns while the sender of `is_in_doubt` exists.
pub(super) async fn run(broker: &Broker, mut is_in_doubt: watch::Receiver<bool>) {
    // A failed task may have left it closed.
    set_access(broker, ClientAccess::Open).await;
    request_fencing(broker, false);
    while is_in_doubt.wait_for(|it| *it).await.is_ok() {
        let peers = some_other_brokers(broker);
        let mut closed_since = None;
        loop {
            let access = compare(broker, &peers).await;
            set_access(broker, access).await;
            let now = broker.clock.monotonic();
            closed_since = closed_since.or(Some(now)).filter(|_| access == ClientAccess::Closed);
            request_fencing(broker, closed_since.is_some_and(|since| now >= since + FENCE_AFTER));
            tokio::time::sleep(TICK).await;
            if access == ClientAccess::Open && !*is_in_doubt.borrow() {
                break;
            }
        }
    }
}

/// Not the shared connections, which a timeout would close for other requests too.
fn some_other_brokers(broker: &Broker) -> Vec<Peer> {
    let image = broker.topics.image();
    let others = image.brokers.keys().filter(|id| **id != broker.node_id());
    let addresses = others.filter_map(|id| Some((*id, broker.channel.broker_address(&image, *id)?)));
    let chosen = addresses.sample(&mut rand::rng(), COMPARED);
    chosen.into_iter().map(|(id, address)| broker.channel.unshared(id, address)).collect()
}

async fn compare(broker: &Broker, peers: &[Peer]) -> ClientAccess {
    let name = |name: &Arc<str>| Some(TopicName(StrBytes::from_string(name.to_string())));
    let topics = leaving_topics(broker).iter().map(|it| MetadataRequestTopic::default().with_name(name(it))).collect();
    let request = MetadataRequest::default().with_topics(Some(topics)).with_allow_auto_topic_creation(false);
    let results = join_all(peers.iter().map(|peer| peer.call(&request, METADATA_VERSION, 2 * SILENCE))).await;
    let responses: Vec<_> = results.iter().flatten().collect();
    // A broker that refuses connections is down, and cannot have replaced this one.
    let is_silent = |it: &_| matches!(it, &Err(PeerError::TimedOut { .. } | PeerError::Unreachable { .. }));
    if is_replaced(&broker.topics.image(), broker.node_id(), &responses) {
        ClientAccess::Closed
    } else if responses.is_empty() && results.iter().any(is_silent) && broker.topics.view().is_unanswered() {
        ClientAccess::Isolated
    } else {
        ClientAccess::Open
    }
}

/// Some of the topics in which this broker leads a partition that it has asked to hand over, or else any with a successor.
fn leaving_topics(broker: &Broker) -> Vec<Arc<str>> {
    let leaders = leaving_replicas(broker).into_iter().filter(|it| it.is_leader());
    let mut topics: Vec<_> = leaders.map(|it| it.topic().clone()).collect();
    topics.dedup();
    let (image, node) = (broker.topics.image(), broker.node_id());
    let led = image.topics().filter(|topic| topic.partitions.iter().any(|it| it.leader == node && it.isr.len() > 1));
    if topics.is_empty() {
        topics.extend(led.take(COMPARED).map(|topic| topic.name.clone()));
    }
    topics.truncate(COMPARED);
    topics
}

/// Whether the other brokers know that `node` is fenced, or that one of its partitions has a later leader, and `own` does not.
fn is_replaced(own: &Image, node: i32, responses: &[&MetadataResponse]) -> bool {
    // Broker lists have no epoch, so one response alone may be the stale one.
    let is_fenced =
        !responses.is_empty() && responses.iter().all(|it| it.brokers.iter().all(|it| it.node_id.0 != node));
    let has_successor = responses.iter().flat_map(|it| &it.topics).any(|topic| {
        topic.partitions.iter().any(|theirs| {
            let ours =
                own.topic_by_id(topic.topic_id).and_then(|it| it.partitions.get(theirs.partition_index as usize));
            ours.is_some_and(|ours| {
                ours.leader == node && theirs.leader_id.0 != node && theirs.leader_epoch > ours.leader_epoch
            })
        })
    });
    has_successor || (is_fenced && own.is_active(node))
}

async fn set_access(broker: &Broker, access: ClientAccess) {
    if broker.topics.view().replace_client_access(access) == access {
        return;
    }
    match access {
        ClientAccess::Open => {
            tracing::info!("this broker is not known to be replaced or isolated: serving clients again")
        }
        ClientAccess::Isolated => {
            tracing::warn!(
                "this broker reaches neither the controller nor other brokers: sending waiting clients elsewhere"
            );
            broker.topics.registry().topics().flat_map(|topic| topic.partitions()).for_each(|it| it.wake_fetches());
        }
        ClientAccess::Closed => {
            tracing::warn!(
                "other brokers have replaced this one as a leader: closing client connections until its metadata has caught up"
            );
            broker.topics.view().fail_waits();
            disconnect(broker, "this broker was replaced as a leader").await;
        }
    }
}

fn request_fencing(broker: &Broker, is_wanted: bool) {
    if broker.lifecycle.wants_fence.swap(is_wanted, Ordering::Relaxed) != is_wanted {
        broker.lifecycle.hurry();
    }
}

/// Closes the connections of all clients, also those whose task waits for a disk.
pub(super) async fn disconnect(broker: &Broker, reason: &'static str) {
    let closing = broker.connections.close_clients(reason);
    // They may have a last response to send.
    tokio::time::sleep(READ_WITHIN).await;
    closing.iter().for_each(|vitals| vitals.socket.shut_down());
}

#[cfg(test)]
mod tests;
