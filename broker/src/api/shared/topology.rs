//! Response data common to Metadata, DescribeCluster and DescribeTopicPartitions: brokers, partitions and authorized
//! operations.

use std::sync::Arc;

use jackdaw_broker_core::metadata::features::ELR_VERSION;
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::record::{Endpoint, Registration};
use jackdaw_protocol::messages::{BrokerId, ResponseError, StrBytes, TopicName};

use crate::api::{ConnectionInfo, Context};
use crate::broker::Broker;
use crate::topics::{FindError, Topic};

/// "Not asked for" in the field of allowed operations.
pub(crate) const OPERATIONS_NOT_ASKED: i32 = i32::MIN;
/// The leader's id where there is none.
pub(crate) const NO_LEADER: i32 = -1;

/// A broker as clients of the listener they came in on reach it.
#[derive(Clone)]
pub(crate) struct Node {
    pub(crate) id: i32,
    pub(crate) host: StrBytes,
    pub(crate) port: i32,
    pub(crate) rack: Option<StrBytes>,
}

/// This broker, as told to the client that asks. Where the listener takes every address and nothing else is advertised,
/// that is the address the client has dialled: it works from where the client stands. With other brokers it is the registered
/// host, because all brokers must return the same address.
fn this_node(broker: &Broker, connection: &ConnectionInfo, image: &Image) -> Node {
    let config = broker.config();
    let local = connection.local;
    let (host, port) = broker.advertised(&connection.listener).unwrap_or_default();
    let host = if matches!(host.as_str(), "" | "0.0.0.0" | "::" | "[::]") {
        let own = registered(image, broker.node_id(), &connection.listener).filter(|_| image.brokers.len() > 1);
        own.map_or_else(|| local.ip().to_string(), |(_, endpoint)| endpoint.host.clone())
    } else {
        host
    };
    Node {
        id: broker.node_id(),
        host: StrBytes::from_string(host),
        port: i32::from(if port == 0 { local.port() } else { port }),
        rack: config.broker_rack.clone().map(StrBytes::from_string),
    }
}

/// A broker's registration, and its endpoint on `listener`.
fn registered<'a>(image: &'a Image, id: i32, listener: &str) -> Option<(&'a Registration, &'a Endpoint)> {
    let known = &image.brokers.get(&id)?.registration;
    Some((known, known.listeners.iter().find(|endpoint| endpoint.name == listener)?))
}

/// The brokers of the cluster, as the client that asks may know them: by the listener it came in on.
pub(crate) struct Brokers {
    this: Node,
    listener: Arc<str>,
    image: Arc<Image>,
}

/// Why a broker cannot be named to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Absent {
    /// It is not registered, or fenced.
    Dead,
    /// It has no listener of that name.
    NoListener,
}

impl Brokers {
    pub(crate) fn of(ctx: &Context<'_>, image: &Arc<Image>) -> Brokers {
        Brokers::for_client(ctx.broker, ctx.connection, image)
    }

    pub(crate) fn for_client(broker: &Broker, connection: &ConnectionInfo, image: &Arc<Image>) -> Brokers {
        let listener = connection.listener.clone();
        Brokers { this: this_node(broker, connection, image), listener, image: image.clone() }
    }

    pub(crate) fn this(&self) -> &Node {
        &self.this
    }

    /// Whether clients are shown eligible leader replicas.
    pub(crate) fn shows_elr(&self) -> bool {
        ELR_VERSION.is_enabled(&self.image)
    }

    /// Whether the broker serves, by the metadata. One that has heard of none, not even of itself, is alone.
    fn is_alive(&self, id: i32) -> bool {
        match self.image.brokers.get(&id) {
            Some(known) => !known.fenced,
            None => id == self.this.id && self.image.brokers.is_empty(),
        }
    }

    /// A broker that serves.
    pub(crate) fn node(&self, id: i32) -> Result<Node, Absent> {
        if self.is_alive(id) { self.endpoint(id).ok_or(Absent::NoListener) } else { Err(Absent::Dead) }
    }

    /// Like [`Brokers::node`], without building the node.
    fn reach(&self, id: i32) -> Result<(), Absent> {
        if !self.is_alive(id) {
            return Err(Absent::Dead);
        }
        if id == self.this.id || registered(&self.image, id, &self.listener).is_some() {
            Ok(())
        } else {
            Err(Absent::NoListener)
        }
    }

    /// The ids of the live brokers, and of those among them that lack the client's listener. [`view`] depends on nothing else
    /// about brokers.
    pub(crate) fn liveness(&self) -> (Vec<i32>, Vec<i32>) {
        let unregistered = self.image.brokers.is_empty().then_some(self.this.id);
        let alive: Vec<i32> =
            self.image.brokers.keys().copied().filter(|id| self.is_alive(*id)).chain(unregistered).collect();
        let unreachable = alive.iter().copied().filter(|id| self.reach(*id).is_err()).collect();
        (alive, unreachable)
    }

    fn endpoint(&self, id: i32) -> Option<Node> {
        if id == self.this.id {
            return Some(self.this.clone());
        }
        let (known, endpoint) = registered(&self.image, id, &self.listener)?;
        Some(Node {
            id,
            host: StrBytes::from_string(endpoint.host.clone()),
            port: i32::from(endpoint.port),
            rack: known.rack.clone().map(StrBytes::from_string),
        })
    }

    /// All brokers that serve, in order of their ids.
    pub(crate) fn alive(&self) -> Vec<Node> {
        if self.image.brokers.is_empty() {
            return vec![self.this.clone()];
        }
        self.image.brokers.keys().filter_map(|id| self.node(*id).ok()).collect()
    }

    /// The brokers of a Metadata response, of which there is always one. librdkafka forgets the brokers that a response omits,
    /// and without any it never connects again.
    pub(crate) fn listed(&self) -> Vec<Node> {
        Some(self.alive()).filter(|alive| !alive.is_empty()).unwrap_or_else(|| vec![self.this.clone()])
    }

    /// The brokers that are registered and fenced, in order of their ids.
    pub(crate) fn fenced(&self) -> Vec<Node> {
        let fenced = self.image.brokers.iter().filter(|(_, known)| known.fenced);
        fenced.filter_map(|(id, _)| self.endpoint(*id)).collect()
    }

    /// Where a client should send what the controller decides: to the active controller, if it is a broker that the client
    /// can reach, else here, from where it is passed on.
    pub(crate) fn controller(&self, active: Option<i32>) -> BrokerId {
        let reachable = active.filter(|id| self.reach(*id).is_ok());
        let here = || self.is_alive(self.this.id).then_some(self.this.id);
        BrokerId(reachable.or_else(here).unwrap_or(NO_LEADER))
    }
}

/// One partition as clients see it.
pub(crate) struct PartitionView {
    pub(crate) error: Option<ResponseError>,
    pub(crate) leader: BrokerId,
    pub(crate) leader_epoch: i32,
    pub(crate) replicas: Vec<BrokerId>,
    pub(crate) isr: Vec<BrokerId>,
    pub(crate) offline: Vec<BrokerId>,
    /// This broker is the leader, and its log does not exist yet.
    pub(crate) awaits_log: bool,
}

/// Partition `index` of a topic. With its log directory offline here it has no leader, as in Kafka, so that producers choose
/// other partitions. A directory that failed while it was open can still be read: where no directory takes writes any more
/// (`takes_writes`), there is nothing else to choose, and readers are served.
pub(crate) fn view(
    brokers: &Brokers,
    topic: &Topic,
    index: usize,
    partition: &PartitionImage,
    takes_writes: bool,
) -> PartitionView {
    let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
    let this = brokers.this.id;
    let hosted = partition.replicas.contains(&this).then(|| topic.partition(index as i32));
    let failed = matches!(&hosted, Some(Ok(hosted)) if !hosted.dir_handle().dir().is_online());
    let offline = matches!(hosted, Some(Err(FindError::Offline))) || failed && takes_writes;
    let leader = match partition.leader {
        leader if leader == this && offline => Err(ResponseError::LeaderNotAvailable),
        leader => brokers.reach(leader).map(|()| leader).map_err(|absent| match absent {
            Absent::Dead => ResponseError::LeaderNotAvailable,
            Absent::NoListener => ResponseError::ListenerNotFound,
        }),
    };
    let is_offline = |id: &i32| *id == this && (offline || failed) || brokers.reach(*id).is_err();
    // Without an ELR, Kafka keeps the replica that can lead again in the ISR.
    let isr = if partition.isr.is_empty() && !brokers.shows_elr() { partition.elr() } else { &partition.isr[..] };
    PartitionView {
        error: leader.as_ref().err().copied(),
        leader: BrokerId(leader.unwrap_or(NO_LEADER)),
        leader_epoch: partition.leader_epoch,
        replicas: ids(&partition.replicas),
        isr: ids(isr),
        offline: partition.replicas.iter().copied().filter(is_offline).map(BrokerId).collect(),
        awaits_log: partition.leader == this && topic.is_creating(index),
    }
}

/// A topic's name for the wire.
pub(crate) fn topic_name(name: &Arc<str>) -> TopicName {
    TopicName(StrBytes::from_string(name.to_string()))
}

#[cfg(test)]
mod tests;
