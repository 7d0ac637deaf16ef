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

/// A leader that has lost its links must not delay an election with messages that are retransmitted much later.
const UNACKNOWLEDGED_TIMEOUT: Duration = Duration::from_secs(1);
/// An observer gives up on a voter that sends no byte for this long.
pub(super) const SILENCE: Duration = Duration::from_millis(1500);
const PULL_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct QuorumTransport {
    config: PeerConfig,
    cluster_id: String,
    /// By expected node and address.
    peers: Mutex<HashMap<(Option<u64>, String), Arc<Peer>>>,
}

impl QuorumTransport {
    pub(super) fn new(config: &Config, tls: &Tls, cluster_id: &str) -> QuorumTransport {
        let (login, tls) = (config.sasl.to_controllers.clone(), tls.to_controllers());
        let defaults = PeerConfig::new(format!("controller-{}", config.node_id));
        QuorumTransport::with(PeerConfig { unheard: UNACKNOWLEDGED_TIMEOUT, login, tls, ..defaults }, cluster_id)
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

    /// `None` if the address is invalid.
    pub(super) fn peer(&self, node: Option<u64>, address: &str) -> Option<Arc<Peer>> {
        let (host, port) = host_and_port(address)?;
        let new = || {
            let identity = |node_id| NodeIdentity { cluster_id: self.cluster_id.clone(), node_id };
            let expected = node.and_then(|id| i32::try_from(id).ok()).map(identity);
            Arc::new(Peer::expecting(expected, host, port, self.config.clone()))
        };
        Some(self.peers.lock().entry((node, address.to_owned())).or_insert_with(new).clone())
    }

    async fn send(&self, node: Option<u64>, address: &str, request: Bytes, within: Duration) -> Result<Bytes, CallError> {
        let no_address = || CallError::Unreachable(format!("node {} has no address", node.unwrap_or_default()));
        let peer = self.peer(node, address).ok_or_else(no_address)?;
        peer.call_raw(QUORUM_KEY, QUORUM_MESSAGE, request, within).await.map_err(|error| match error {
            PeerError::Refused { .. } | PeerError::Unreachable { .. } | PeerError::Insecure { .. } => {
                CallError::Unreachable(error.to_string())
            }
            error => CallError::NoAnswer(error.to_string()),
        })
    }
}

impl Transport for QuorumTransport {
    fn call(&self, target: Target, request: Bytes, deadline: Duration) -> Call<'_> {
        Box::pin(async move { self.send(Some(target.id), &target.address, request, deadline).await })
    }
}
