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
    registry: Arc<Registry>,
    brokers: Brokers,
    nodes: Vec<Node>,
}

impl LeaderHints {
    /// For an answer on this connection.
    pub(crate) fn new(broker: &Broker, connection: &ConnectionInfo) -> LeaderHints {
        let registry = broker.topics.registry();
        let brokers = Brokers::for_client(broker, connection, &registry.image);
        LeaderHints { registry, brokers, nodes: Vec::new() }
    }

    /// The leader and its epoch, of a topic named as in the request, if there is one.
    pub(crate) fn leader(&mut self, name: &str, id: Uuid, index: i32) -> Option<(i32, i32)> {
        let topic = if id.is_nil() { self.registry.topic(name) } else { self.registry.topic_by_id(id) };
        let (leader, epoch) = newest(topic?, index)?;
        if leader == PartitionImage::NO_LEADER {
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
