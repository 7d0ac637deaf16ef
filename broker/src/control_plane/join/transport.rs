//! The connections over which the metadata quorum reaches its other nodes.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::quorum::host_and_port;
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_MESSAGE};
use jackdaw_quorum::{Call, CallError, Target, Transport};
use parking_lot::Mutex;

use crate::net::Tls;
use crate::peer::{NodeIdentity, Peer, PeerConfig, PeerError};

/// A connection is closed when its bytes stay unacknowledged for this long. Otherwise, after a network partition, TCP
/// could deliver a former leader's heartbeats much later, and delay an election.
const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(1);
/// An observer moves to the next voter if the current one sends no byte for this long.
pub(super) const SILENCE: Duration = Duration::from_millis(1500);
const PULL_TIMEOUT: Duration = Duration::from_secs(60);
/// Requests of more bytes use a separate connection, so that they do not delay heartbeats on a slow link.
const LONG_REQUEST_BYTES: usize = 64 << 10;

#[derive(PartialEq, Eq, Hash)]
struct Route {
    node: Option<u64>,
    address: String,
    is_for_long_requests: bool,
}

pub(super) struct QuorumTransport {
    config: PeerConfig,
    cluster_id: String,
    peers: Mutex<HashMap<Route, Arc<Peer>>>,
}

impl QuorumTransport {
    pub(super) fn new(config: &Config, tls: &Tls, cluster_id: &str) -> QuorumTransport {
        let (login, tls) = (config.sasl.to_controllers.clone(), tls.to_controllers());
        let defaults = PeerConfig::new(format!("controller-{}", config.node_id));
        QuorumTransport::with(
            PeerConfig { unacknowledged_timeout: UNACKNOWLEDGED_TIMEOUT, login, tls, ..defaults },
            cluster_id,
        )
    }

    pub(super) fn with(config: PeerConfig, cluster_id: &str) -> QuorumTransport {
        QuorumTransport { config, cluster_id: cluster_id.to_owned(), peers: Mutex::default() }
    }

    pub(super) fn for_observer(self) -> QuorumTransport {
        QuorumTransport { config: PeerConfig { request_timeout: SILENCE, ..self.config }, ..self }
    }

    /// Sends an observer's request to whichever voter has this address.
    pub(super) async fn pull(&self, address: &str, request: Bytes) -> Result<Bytes, String> {
        self.send(None, address, request, PULL_TIMEOUT).await.map_err(|error| error.to_string())
    }

    /// The client for short requests to the node at `address`; `None` if the address is invalid.
    pub(super) fn peer(&self, node: Option<u64>, address: &str) -> Option<Arc<Peer>> {
        self.peer_on(Route { node, address: address.to_owned(), is_for_long_requests: false })
    }

    fn peer_on(&self, route: Route) -> Option<Arc<Peer>> {
        let mut peers = self.peers.lock();
        if let Some(peer) = peers.get(&route) {
            return Some(peer.clone());
        }
        let (host, port) = host_and_port(&route.address)?;
        let identity = |node_id| NodeIdentity { cluster_id: self.cluster_id.clone(), node_id };
        let expected = route.node.and_then(|id| i32::try_from(id).ok()).map(identity);
        let peer = Arc::new(Peer::new(host, port, PeerConfig { expected, ..self.config.clone() }));
        peers.insert(route, peer.clone());
        Some(peer)
    }

    async fn send(
        &self,
        node: Option<u64>,
        address: &str,
        request: Bytes,
        within: Duration,
    ) -> Result<Bytes, CallError> {
        let no_address = || CallError::Unreachable(format!("node {} has no address", node.unwrap_or_default()));
        let route =
            Route { node, address: address.to_owned(), is_for_long_requests: request.len() > LONG_REQUEST_BYTES };
        let peer = self.peer_on(route).ok_or_else(no_address)?;
        peer.call_raw(QUORUM_KEY, QUORUM_MESSAGE, request, within).await.map_err(|error| match error {
            PeerError::Refused { .. } | PeerError::Unreachable { .. } | PeerError::Insecure { .. } => {
                CallError::Unreachable(error.to_string())
            }
            error => CallError::NoResponse(error.to_string()),
        })
    }
}

impl Transport for QuorumTransport {
    fn call(&self, target: Target, request: Bytes, deadline: Duration) -> Call<'_> {
        Box::pin(async move { self.send(Some(target.id), &target.address, request, deadline).await })
    }
}
