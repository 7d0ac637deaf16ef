//! Who the active controller is, and the connections to it and to other brokers.
//!
//! The quorum (on a voter) or the observer (on any other broker) tells the [`Cluster`] who leads; a broker that nobody told
//! asks the voters.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::{ArcSwap, ArcSwapOption};
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::quorum::host_and_port;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::{
    AdvanceTieredHeadsRequest, AlterMirrorRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest,
    CreateTopicsRequest, DescribeClusterRequest, DescribeMirrorsRequest, EnvelopeRequest, Request,
};
use parking_lot::Mutex;

use crate::cluster::Cluster;
use crate::net::Tls;
use crate::peer::{Peer, PeerConfig};

/// What the client ids of brokers begin with; their `node.id` follows.
pub(crate) const BROKER_PREFIX: &str = "broker-";

/// Whether a client id has the form that nodes use. Any client can send such an id.
pub(crate) fn is_node_client_id(client_id: &str) -> bool {
    let parts = client_id.split_once('-');
    parts.is_some_and(|(role, id)| matches!(role, "broker" | "controller" | "node") && id.parse::<i32>().is_ok())
}

/// The kind of endpoint that controllers have, in DescribeCluster.
pub(crate) const CONTROLLER_ENDPOINTS: i8 = 2;

/// The pause before a controller is looked for again, unless another one is heard of before.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// What one voter has to say who leads.
const ASK_VOTER: Duration = Duration::from_millis(500);
/// Connections that are kept although nobody is using them just now.
const KEPT_PEERS: usize = 64;

/// A node's controller listener.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControllerNode {
    /// Its `node.id`.
    pub id: i32,
    /// Its host.
    pub host: String,
    /// Its port.
    pub port: u16,
}

/// Where the active controller is, as far as this node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Active {
    /// This process.
    Here,
    /// Another node.
    At(ControllerNode),
    /// There is none, or none is known.
    Unknown,
}

/// What a connection is for. Answers come in the order of the requests, so those that wait have a connection of their own.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Calls {
    /// Those that are answered at once.
    Short,
    /// Ends of transactions, which are answered when the replicas have them.
    Markers,
    /// The same for diskless partitions, whose responses may wait for an upload.
    DisklessMarkers,
    /// Dead letters of share groups, which are acknowledged when they are replicated.
    DeadLetters,
    /// Offset requests that are relayed to a group's coordinator, which responds when the commits are replicated.
    Offsets,
    /// Requests to a share coordinator, which responds when its writes are replicated.
    ShareState,
    /// Registration and heartbeats, which must not wait for other requests or for the runtime that serves them.
    Heartbeats,
    /// A follower's signs of life, which must not wait behind a request that waits for this follower.
    Presence,
    /// Changes of mirrors, which may wait for a source cluster.
    Mirrors,
    /// Commits of uploads, which wait for the object store.
    Tiering,
    /// Requests of clients for the controller, which may wait for logs there. ISR changes must not wait behind them.
    Forwarded,
    /// High watermarks for the metrics, on the runtime of the metrics listener.
    Lag,
    /// Timestamps of records for the metrics, for which the leader waits for its disk.
    RecordTimes,
    /// Reads of `_schemas`, and on another connection its appends, which wait for replicas.
    Schemas { appends: bool },
}

/// The expected node if one is known, its host and port, and the purpose of the connection.
type PeerKey = (Option<i32>, String, u16, Calls);

/// Connections to the controller and to other brokers.
pub struct Channel {
    config: Arc<ArcSwap<Config>>,
    cluster: Arc<Cluster>,
    tls: Arc<Tls>,
    /// What a voter said last of who leads, where nobody tells this node.
    found: ArcSwapOption<ControllerNode>,
    peers: Mutex<HashMap<PeerKey, Arc<Peer>>>,
    #[cfg(test)]
    forced: ArcSwapOption<Active>,
}

impl Channel {
    /// Has no connection yet.
    pub fn new(config: Arc<ArcSwap<Config>>, cluster: Arc<Cluster>, tls: Arc<Tls>) -> Channel {
        Channel {
            config,
            cluster,
            tls,
            found: ArcSwapOption::empty(),
            peers: Mutex::default(),
            #[cfg(test)]
            forced: ArcSwapOption::empty(),
        }
    }

    /// Who leads, as far as is known here.
    pub fn active(&self) -> Active {
        #[cfg(test)]
        if let Some(forced) = self.forced.load_full() {
            return (*forced).clone();
        }
        if self.cluster.is_active_controller() {
            return Active::Here;
        }
        let elsewhere = self.cluster.active_controller().filter(|known| known.id != self.cluster.node_id());
        let known = elsewhere.and_then(|known| {
            let (host, port) = host_and_port(known.address.as_deref()?)?;
            Some(ControllerNode { id: known.id, host: host.to_owned(), port })
        });
        match known.or_else(|| self.found.load().as_deref().cloned()) {
            Some(node) => Active::At(node),
            None => Active::Unknown,
        }
    }

    /// For tests: who leads, whatever the quorum says.
    #[cfg(test)]
    pub(crate) fn force(&self, active: Active) {
        self.forced.store(Some(Arc::new(active)));
    }

    /// Whether this node decides.
    pub fn is_active(&self) -> bool {
        self.active() == Active::Here
    }

    /// The `node.id` of the active controller, if it is known.
    pub fn controller_id(&self) -> Option<i32> {
        match self.active() {
            Active::Here => Some(self.cluster.node_id()),
            Active::At(node) => Some(node.id),
            Active::Unknown => None,
        }
    }

    /// How this node calls other brokers.
    pub(crate) fn peer_config(&self) -> PeerConfig {
        let config = self.config.load();
        PeerConfig {
            request_timeout: Duration::from_millis(config.request_timeout_ms),
            login: config.sasl.to_brokers.clone(),
            tls: self.tls.to_brokers(),
            ..PeerConfig::new(format!("{BROKER_PREFIX}{}", config.node_id))
        }
    }

    /// The connection to a controller's listener that all short calls share. A caller that polls needs one of its own.
    pub fn controller(&self, host: &str, port: u16) -> Arc<Peer> {
        self.to_controller((None, host.to_owned(), port, Calls::Short))
    }

    /// The connection to a controller's listener for requests of the API `key`.
    pub(crate) fn controller_for(&self, key: i16, node: &ControllerNode) -> Arc<Peer> {
        let calls = match key {
            BrokerHeartbeatRequest::KEY | BrokerRegistrationRequest::KEY => Calls::Heartbeats,
            EnvelopeRequest::KEY | CreateTopicsRequest::KEY | DescribeMirrorsRequest::KEY => Calls::Forwarded,
            AlterMirrorRequest::KEY => Calls::Mirrors,
            AdvanceTieredHeadsRequest::KEY => Calls::Tiering,
            _ => Calls::Short,
        };
        self.to_controller((Some(node.id), node.host.clone(), node.port, calls))
    }

    fn to_controller(&self, key: PeerKey) -> Arc<Peer> {
        let login = self.config.load().sasl.to_controllers.clone();
        let config = || PeerConfig { login, tls: self.tls.to_controllers(), ..self.peer_config() };
        self.shared(key, config)
    }

    /// A connection to a broker for one caller alone.
    pub(crate) fn unshared(&self, broker: i32, (host, port): (String, u16)) -> Peer {
        Peer::new(host, port, PeerConfig { expected: Some(self.cluster.identity_of(broker)), ..self.peer_config() })
    }

    fn shared(&self, key: PeerKey, config: impl FnOnce() -> PeerConfig) -> Arc<Peer> {
        let mut peers = self.peers.lock();
        if let Some(peer) = peers.get(&key) {
            return peer.clone();
        }
        if peers.len() >= KEPT_PEERS {
            peers.retain(|_, peer| Arc::strong_count(peer) > 1);
        }
        let (node, host, port, _) = &key;
        let expected = node.map(|id| self.cluster.identity_of(id));
        let peer = Arc::new(Peer::new(host, *port, PeerConfig { expected, ..config() }));
        peers.insert(key, peer.clone());
        peer
    }

    /// Where a broker takes what other brokers ask; `None` if it is not registered, or not for that listener.
    pub(crate) fn broker_address(&self, image: &Image, broker: i32) -> Option<(String, u16)> {
        let config = self.config.load();
        let listeners = &image.brokers.get(&broker)?.registration.listeners;
        let inter_broker = listeners.iter().find(|endpoint| endpoint.name == config.inter_broker_listener_name)?;
        Some((inter_broker.host.clone(), inter_broker.port))
    }

    /// The connection to the inter-broker listener of a registered broker that all short calls share.
    pub fn broker(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::Short)
    }

    /// The one for the ends of transactions. A replica that has stopped holds up the answers there, for as long as the request
    /// timeout.
    pub(crate) fn broker_for_markers(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::Markers)
    }

    /// The connection for the markers of diskless partitions, so that other transactions do not wait for their uploads.
    pub(crate) fn broker_for_diskless_markers(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::DisklessMarkers)
    }

    /// The connection for dead letters, so that a slow dead-letter partition delays no other call.
    pub(crate) fn broker_for_dead_letters(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::DeadLetters)
    }

    /// The connection for relayed offset requests, so that a commit that waits for replicas delays no short call.
    pub(crate) fn broker_for_offsets(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::Offsets)
    }

    /// The connection for requests to a share coordinator.
    pub(crate) fn broker_for_share_state(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::ShareState)
    }

    /// The connection on which a busy follower shows its leader that it is alive.
    pub(crate) fn broker_for_presence(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::Presence)
    }

    /// The connection on which the metrics read high watermarks.
    pub(crate) fn broker_for_lag(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::Lag)
    }

    /// The connection on which the metrics read timestamps, so that a slow disk delays no high watermark.
    pub(crate) fn broker_for_record_times(&self, image: &Image, broker: i32) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::RecordTimes)
    }

    /// A connection to the leader of `_schemas`.
    pub(crate) fn broker_for_schemas(&self, image: &Image, broker: i32, appends: bool) -> Option<Arc<Peer>> {
        self.to_broker(image, broker, Calls::Schemas { appends })
    }

    fn to_broker(&self, image: &Image, broker: i32, calls: Calls) -> Option<Arc<Peer>> {
        let (host, port) = self.broker_address(image, broker)?;
        Some(self.shared((Some(broker), host, port, calls), || self.peer_config()))
    }

    /// The connection to the active controller's listener, if another node is it.
    pub(crate) fn controller_peer(&self) -> Option<Arc<Peer>> {
        match self.active() {
            Active::At(node) => Some(self.controller_for(BrokerHeartbeatRequest::KEY, &node)),
            Active::Here | Active::Unknown => None,
        }
    }

    /// Waits until another controller is heard of, at most for the pause between two attempts.
    pub(crate) async fn rest(&self) {
        let mut changes = self.cluster.leadership();
        changes.mark_unchanged();
        let change = async {
            if changes.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        };
        let _ = tokio::time::timeout(RETRY_PAUSE, change).await;
    }

    /// What `call` comes to; `None` once another node leads: the one that was asked may never answer.
    pub(crate) async fn or_elsewhere<T>(&self, asked: &Active, call: impl Future<Output = T>) -> Option<T> {
        let mut changes = self.cluster.leadership();
        let moved = async {
            loop {
                if changes.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
                let now = self.active();
                if now != *asked && now != Active::Unknown {
                    return;
                }
            }
        };
        tokio::select! {
            answer = call => Some(answer),
            () = moved => None,
        }
    }

    /// Asks voters who leads. A voter need not: its quorum tells it. A controller that was taken out of the quorum, or is
    /// not yet in it, is told nothing, and asks.
    pub(crate) async fn ask_voters(&self) {
        self.found.store(None);
        if self.cluster.roles().controller && self.cluster.active_controller().is_some() {
            return;
        }
        let controllers = DescribeClusterRequest::default().with_endpoint_type(CONTROLLER_ENDPOINTS);
        for server in self.cluster.bootstrap_servers() {
            let Some((host, port)) = host_and_port(&server) else { continue };
            let answer = self.controller(host, port).call(&controllers, 1, ASK_VOTER).await;
            let Ok(answer) = answer else { continue };
            let active = answer.brokers.iter().find(|node| node.broker_id == answer.controller_id);
            if let Some(node) = active
                && let Ok(port) = u16::try_from(node.port)
            {
                let (id, host) = (node.broker_id.0, node.host.to_string());
                self.found.store(Some(Arc::new(ControllerNode { id, host, port })));
                return;
            }
        }
    }
}
