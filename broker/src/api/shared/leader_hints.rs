//! Adds the current leader to responses for partitions that another broker leads, which saves the client a Metadata
//! request (KIP-951).

use std::sync::Arc;

use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_protocol::produce::Node as ProduceNode;
use uuid::Uuid;

use super::topology::{Brokers, Node};
use crate::api::ConnectionInfo;
use crate::broker::Broker;
use crate::topics::registry::{Registry, Topic};

/// Collects who leads what one answer refuses, and where these leaders are reached.
pub(crate) struct LeaderHints {
    own_id: i32,
    registry: Arc<Registry>,
    brokers: Brokers,
    nodes: Vec<Node>,
}

impl LeaderHints {
    /// For an answer on this connection.
    pub(crate) fn new(broker: &Broker, connection: &ConnectionInfo) -> LeaderHints {
        let registry = broker.topics.registry();
        let brokers = Brokers::for_client(broker, connection, &registry.image);
        LeaderHints { own_id: broker.node_id(), registry, brokers, nodes: Vec::new() }
    }

    /// The leader and its epoch for NOT_LEADER_OR_FOLLOWER, of a topic named as in the request. It is never this broker, which
    /// the metadata may still or already name: clients follow a hint without a backoff, and would use up their retries.
    pub(crate) fn leader(&mut self, name: &str, id: Uuid, index: i32) -> Option<(i32, i32)> {
        self.leader_except(self.own_id, name, id, index)
    }

    /// The same for FENCED_LEADER_EPOCH. It may be this broker, which accepts a retry with that epoch.
    pub(crate) fn newer_epoch(&mut self, name: &str, id: Uuid, index: i32) -> Option<(i32, i32)> {
        self.leader_except(PartitionImage::NO_LEADER, name, id, index)
    }

    fn leader_except(&mut self, excluded: i32, name: &str, id: Uuid, index: i32) -> Option<(i32, i32)> {
        let topic = if id.is_nil() { self.registry.topic(name) } else { self.registry.topic_by_id(id) };
        let (leader, epoch) = newest(topic?, index)?;
        if leader == PartitionImage::NO_LEADER || leader == excluded {
            return None;
        }
        if !self.nodes.iter().any(|node| node.id == leader) {
            self.nodes.extend(self.brokers.node(leader));
        }
        Some((leader, epoch))
    }

    /// The endpoints of the leaders in the response, as far as the client may know them.
    pub(crate) fn nodes(self) -> Vec<ProduceNode> {
        let node = |Node { id, host, port, rack }: Node| ProduceNode { id, host, port, rack };
        self.nodes.into_iter().map(node).collect()
    }
}

/// A replica here hears of its leader a moment before everybody else does.
fn newest(topic: &Topic, index: i32) -> Option<(i32, i32)> {
    let published = topic.image.partitions.get(usize::try_from(index).ok()?)?;
    let published = (published.leader, published.leader_epoch);
    let here = topic.partition(index).ok().map(|partition| partition.leader_and_epoch());
    here.filter(|(_, epoch)| *epoch > published.1).or(Some(published))
}
