//! Checks with the other controllers whether the users of `--add-scram` are still valid: it tries their passwords, and requests
//! the credentials of those that have only a salted one. See `bootstrap.rs` for the reason.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::quorum::host_and_port;
use jackdaw_broker_core::metadata::access::{Access, ScramCredential};
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::extensions::{QUORUM_KEY, QUORUM_WHO};
use jackdaw_security::client::Login;
use jackdaw_security::sasl::Mechanism;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{Authentication, MetadataState, scram_users};
use crate::cluster::preflight::Who;
use crate::net::Tls;
use crate::peer::{Peer, PeerConfig, PeerError};

/// The time limit of one request, including the connection and its authentication.
const TIMEOUT: Duration = Duration::from_secs(3);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
/// The most credentials in one response.
const MOST_USERS: usize = 1024;

/// Ends the message for a rejected SCRAM authentication. In a new cluster, it is all that controllers can learn from each other
/// before they accept each other's users.
pub(super) const NO_METADATA: &str = ": this controller has no metadata yet";

/// What a controller has reported of its metadata.
enum Metadata {
    Unknown,
    Missing,
    /// With the credentials of the requested users, in their order.
    Present(Vec<Option<ScramCredential>>),
}

/// The response to a [`QUORUM_WHO`] request that names users. A node that is starting sends a [`Who`].
#[derive(Serialize, Deserialize)]
struct Users {
    version: u64,
    /// Empty until this controller has caught up: its stored metadata may lack the removal of a user.
    credentials: Vec<Option<ScramCredential>>,
}

/// The response to another controller that requests the credentials of its bootstrap users. `version` is that of the metadata.
pub(crate) fn users_response(authentication: &Authentication, access: &Access, version: u64, request: &[u8]) -> Bytes {
    let requested: Vec<(String, String)> = serde_json::from_slice(request).unwrap_or_default();
    let is_current = authentication.metadata_state() == MetadataState::Current;
    let users = authentication.users(access);
    // A controller names each credential once. A salt can be long, so a repeated name gets no second copy.
    let mut seen = BTreeSet::new();
    let credential =
        |key: &(String, String)| users.get(&key.0)?.get(&key.1).filter(|_| seen.insert(key.clone())).cloned();
    let credentials = requested.iter().take(if is_current { MOST_USERS } else { 0 }).map(credential).collect();
    serde_json::to_vec(&Users { version, credentials }).expect("numbers and strings always serialize").into()
}

/// Sets a flag until it is dropped.
struct Raised<'a>(&'a AtomicBool);

impl Drop for Raised<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

/// Confirms users for as long as the metadata is missing. It never returns: the caller drops it. It must not run while
/// stored metadata is yet to be loaded.
pub(crate) async fn run(authentication: &Authentication, config: &Config, tls: &Tls) -> Infallible {
    let started_empty = Raised(&authentication.started_empty);
    // Only a controller has a listener that is open before the metadata is loaded.
    if config.process_roles.controller && config.sasl.to_controllers.is_some() {
        started_empty.0.store(authentication.metadata_state() == MetadataState::Missing, Ordering::Relaxed);
        let voters = config.controller_quorum_voters.iter().filter(|voter| voter.id != config.node_id);
        let addresses: BTreeSet<&String> =
            voters.map(|voter| &voter.address).chain(&config.controller_quorum_bootstrap_servers).collect();
        let not_empty = Mutex::new(addresses.clone());
        // Only a node with a list of voters can be part of a new cluster.
        let note_empty = |address: &String| {
            let mut not_empty = not_empty.lock();
            not_empty.remove(address);
            if not_empty.is_empty() && !config.controller_quorum_voters.is_empty() {
                authentication.bootstrap_users.accept_salted();
            }
        };
        join_all(
            addresses.iter().map(|address| confirm_at(address, authentication, config, tls, || note_empty(address))),
        )
        .await;
    }
    std::future::pending().await
}

async fn confirm_at(address: &str, authentication: &Authentication, config: &Config, tls: &Tls, note_empty: impl Fn()) {
    let Some((host, port)) = host_and_port(address) else { return };
    let peer = |login: Option<Login>| {
        let usual = PeerConfig::new(format!("node-{}", config.node_id));
        Peer::new(host, port, PeerConfig { login, tls: tls.to_controllers(), ..usual })
    };
    let (users, mut backoff) = (&authentication.bootstrap_users, BACKOFF);
    loop {
        let (unconfirmed, salted) = (users.unconfirmed(), users.salted());
        if (unconfirmed.is_empty() && salted.is_empty()) || authentication.metadata_state() != MetadataState::Missing {
            return;
        }
        let metadata = metadata_of(&peer(config.sasl.to_controllers.clone()), &salted).await;
        match &metadata {
            Metadata::Unknown => {}
            Metadata::Missing => note_empty(),
            Metadata::Present(credentials) => {
                let current = salted.iter().zip(credentials).filter_map(|(key, stored)| Some((key, stored.as_ref()?)));
                current.for_each(|(key, stored)| users.replace(key, scram_users::credential(stored)));
            }
        }
        // A controller without metadata can confirm only a node's user, and would log every other attempt as a failure.
        let has_metadata = matches!(metadata, Metadata::Present(_));
        for (credentials, _) in unconfirmed.into_iter().filter(|(_, is_wanted)| has_metadata || *is_wanted) {
            let attempt = peer(Some(Login::With(credentials.clone())));
            if attempt.connect(TIMEOUT).await.is_ok() {
                users.confirm(&credentials);
            }
        }
        tokio::time::sleep(backoff.next_pause(rand::random())).await;
    }
}

async fn metadata_of(peer: &Peer, users: &[(String, Mechanism)]) -> Metadata {
    let names: Vec<(&str, &str)> = users.iter().map(|(name, mechanism)| (name.as_str(), mechanism.name())).collect();
    let request = serde_json::to_vec(&names).expect("strings always serialize");
    let response = match peer.call_raw(QUORUM_KEY, QUORUM_WHO, request.into(), TIMEOUT).await {
        Ok(response) => response,
        Err(PeerError::AuthenticationFailed { reason, .. }) if reason.contains(NO_METADATA) => {
            return Metadata::Missing;
        }
        Err(_) => return Metadata::Unknown,
    };
    if let Ok(Users { version, credentials }) = serde_json::from_slice(&response) {
        return if version == 0 { Metadata::Missing } else { Metadata::Present(credentials) };
    }
    match serde_json::from_slice::<Who>(&response) {
        // A node that is starting has not loaded its metadata yet, but has none if it knows no cluster.
        Ok(who) if who.cluster.is_none() => Metadata::Missing,
        _ => Metadata::Unknown,
    }
}
