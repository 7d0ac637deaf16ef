//! Asks the other controllers whether the passwords of `--add-scram` are still valid, by authenticating with them. See
//! `bootstrap.rs` for the reason.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::quorum::host_and_port;
use jackdaw_broker_core::config::sasl::NodeLogin;
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_WHO};

use super::{Authentication, MetadataState};
use crate::cluster::preflight::Who;
use crate::net::Tls;
use crate::peer::{Peer, PeerConfig};

/// The time limit of one request, including the connection and its authentication.
const TIMEOUT: Duration = Duration::from_secs(3);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);

/// Confirms users for as long as the metadata is missing. It never returns: the caller drops it.
pub(crate) async fn run(authentication: &Authentication, config: &Config, tls: &Tls) -> Infallible {
    // Only a controller has a listener that is open before the metadata is loaded.
    if config.process_roles.controller && config.sasl.to_controllers.is_some() {
        let voters = config.controller_quorum_voters.iter().filter(|voter| voter.id != config.node_id);
        let addresses: BTreeSet<&String> =
            voters.map(|voter| &voter.address).chain(&config.controller_quorum_bootstrap_servers).collect();
        join_all(addresses.into_iter().map(|address| confirm_at(address, authentication, config, tls))).await;
    }
    std::future::pending().await
}

async fn confirm_at(address: &str, authentication: &Authentication, config: &Config, tls: &Tls) {
    let Some((host, port)) = host_and_port(address) else { return };
    let peer = |login: Option<NodeLogin>| {
        let usual = PeerConfig::new(format!("node-{}", config.node_id));
        Peer::new(host, port, PeerConfig { login, tls: tls.to_controllers(), ..usual })
    };
    let mut pause = FIRST_PAUSE;
    loop {
        let unconfirmed = authentication.bootstrap_users.unconfirmed();
        if unconfirmed.is_empty() || authentication.metadata_state() != MetadataState::Missing {
            return;
        }
        // A controller without metadata can confirm only a node's user, and would log every other attempt as a failure.
        let has_metadata = has_metadata(&peer(config.sasl.to_controllers.clone())).await;
        for (credentials, _) in unconfirmed.into_iter().filter(|(_, is_wanted)| has_metadata || *is_wanted) {
            let attempt = peer(Some(NodeLogin::With(credentials.clone())));
            if attempt.connect(TIMEOUT).await.is_ok() {
                authentication.bootstrap_users.confirm(&credentials);
            }
        }
        tokio::time::sleep(pause).await;
        pause = (2 * pause).min(LONGEST_PAUSE);
    }
}

async fn has_metadata(peer: &Peer) -> bool {
    let Ok(response) = peer.call_raw(QUORUM_KEY, QUORUM_WHO, Bytes::new(), TIMEOUT).await else { return false };
    serde_json::from_slice::<Who>(&response).is_ok_and(|who| who.version > 0)
}
