//! Authentication on this broker's listeners.
//!
//! - [`login`]: the SASL state of one connection; a state machine, driven by `api/sasl_handshake.rs`,
//!   `api/sasl_authenticate.rs` and, for old clients, by `server/connection.rs`.
//! - [`scram_users`]: credentials in the metadata; [`tokens`]: delegation tokens; `scram_credentials`: the lookup in
//!   both.
//! - `scram_sessions`: the connections of each SCRAM user; `node_credentials`: the credentials that cannot be removed.
//! - [`keys`]: the public keys that verify OAUTHBEARER tokens; `tasks::key_refresh` reloads them.
//! - `http`: the same credentials in the Schema Registry's requests.
//! - `bootstrap`, `confirm`: the SCRAM users that are accepted before the metadata is loaded. `own_credential`: the password that
//!   is also accepted while the stored metadata may be outdated.
//!
//! `tasks::credential_upkeep` maintains users and tokens on the active controller.
//!
//! A connection has a principal before its first request is served: from the certificate of its TLS handshake
//! (`net/tls.rs`, on separate threads), from SASL authentication, or else `User:ANONYMOUS`. The principal is stored in
//! `ConnectionInfo`, and travels to the controller in an Envelope. `broker/src/authorizer.rs` checks each request
//! against the ACLs, and `broker/core/src/quota` meters it. Users, ACLs, quotas and tokens are metadata records
//! (`broker/core/src/metadata/access.rs`).
//!
//! # Invariants
//!
//! - Missing metadata grants nothing. A controller without metadata serves only super users, and accepts a user of
//!   `--add-scram` only with evidence that its password is current (`authentication/bootstrap.rs`).
//! - A node that has caught up accepts only the SCRAM credentials in its metadata. Earlier sessions last at most 10 s.
//! - Publishing the removal of a SCRAM credential closes the connections that used it. A user's delegation tokens are removed in
//!   the same command as its last credential, and their connections are closed too. A password change closes nothing.

mod bootstrap;
pub(crate) mod confirm;
mod http;
pub(crate) mod keys;
pub(crate) mod login;
pub(crate) mod node_credentials;
mod own_credential;
mod scram_credentials;
mod scram_sessions;
pub(crate) mod scram_users;
pub(crate) mod tokens;

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::sasl::{Accepted, TokenRules};
use jackdaw_broker_core::metadata::access::Access;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_security::Principal;
use jackdaw_security::sasl::kerberos::Service;
use jackdaw_security::sasl::plain::Passwords;
use jackdaw_security::sasl::scram::users::ScramUser;
use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;

use crate::authorizer::Authorizer;
use crate::spawn;
use bootstrap::BootstrapUsers;
pub(crate) use bootstrap::MetadataState;
use keys::KeySet;
pub(crate) use login::Barred;
pub(crate) use login::{Authenticated, Login};
use own_credential::OwnCredential;
use scram_credentials::Seen;
use scram_sessions::ScramSessions;
use tokens::Tokens;

/// What the listeners of this node accept, and what proves it.
pub struct Authentication {
    clock: Arc<Clock>,
    listeners: BTreeMap<Arc<str>, Arc<ListenerAuth>>,
    /// Users by SCRAM for as long as the cluster has none: they come with the first start.
    first_users: Vec<ScramUser>,
    /// What the metadata will be with them.
    first: Access,
    bootstrap_users: BootstrapUsers,
    pub(crate) own_credential: OwnCredential,
    metadata_state: Mutex<MetadataState>,
    /// This controller has found no stored metadata, and has not caught up yet.
    started_empty: AtomicBool,
    /// Knows the super users, for the listeners that are served before there is a broker.
    authorizer: Option<Authorizer>,
    failure_delay: Duration,
    /// The secret of made-up users until there is a real one.
    secret: Vec<u8>,
    seen: Mutex<Seen>,
    tokens: Tokens,
    pub(crate) scram_sessions: Arc<ScramSessions>,
    pub(crate) key_sets: Vec<Arc<KeySet>>,
    complaints: Mutex<HashMap<(IpAddr, &'static str), u64>>,
    /// Logins that succeeded, again on the same connection included.
    pub logins: Counter,
    /// Connections that were closed for want of a login.
    pub refused: Counter,
}

/// The SASL mechanisms of one listener.
struct ListenerAuth {
    mechanisms: Vec<EnabledMechanism>,
}

/// One mechanism of a listener.
struct EnabledMechanism {
    accepted: Accepted,
    passwords: Passwords,
    keys: Option<Arc<KeySet>>,
}

/// So many peers are remembered whose failures were told.
const REMEMBERED: usize = 1024;
/// Their next failure of that kind is told again after this time.
const SILENCE_MS: u64 = 600_000;

impl Authentication {
    /// As the configuration says.
    pub fn new(config: &Config, clock: Arc<Clock>) -> Authentication {
        let mut key_sets: Vec<Arc<KeySet>> = Vec::new();
        let mut enable = |accepted: &Accepted| {
            let keys = match &accepted.tokens {
                Some(TokenRules::Signed { keys, .. }) => {
                    let known = key_sets.iter().find(|set| set.source == *keys).cloned();
                    Some(known.unwrap_or_else(|| {
                        key_sets.push(Arc::new(KeySet::new(keys.clone())));
                        key_sets[key_sets.len() - 1].clone()
                    }))
                }
                Some(TokenRules::Unsecured(_)) | None => None,
            };
            EnabledMechanism { passwords: Passwords::new(&accepted.users), accepted: accepted.clone(), keys }
        };
        let listeners = config.sasl.listeners.iter().map(|(name, accepted)| {
            (name.clone(), Arc::new(ListenerAuth { mechanisms: accepted.iter().map(&mut enable).collect() }))
        });
        let listeners = listeners.collect();
        let mut first = Access::default();
        for record in scram_users::first(&Access::default(), &config.sasl.first_users) {
            if let Record::AccessChanged { change } = record {
                first.apply(&change);
            }
        }
        Authentication {
            clock,
            listeners,
            first_users: config.sasl.first_users.clone(),
            first,
            bootstrap_users: BootstrapUsers::new(&config.sasl),
            own_credential: OwnCredential::new(&config.sasl),
            metadata_state: Mutex::new(MetadataState::Current),
            started_empty: AtomicBool::new(false),
            authorizer: Authorizer::of(config),
            failure_delay: Duration::from_millis(config.sasl.failure_delay_ms),
            secret: jackdaw_security::sasl::scram::random_bytes(32),
            seen: Mutex::default(),
            tokens: Tokens::new(&config.sasl.delegation_tokens),
            scram_sessions: Arc::default(),
            key_sets,
            complaints: Mutex::default(),
            logins: Counter::default(),
            refused: Counter::default(),
        }
    }

    /// The SASL state for the new connection with this id; none if the listener does not use SASL.
    pub fn login(&self, listener: &str, connection: u64) -> Option<Login> {
        self.listeners.get(listener).map(|auth| Login::new(auth.clone(), connection))
    }

    /// Checks the library and the keytab of a listener with GSSAPI.
    pub(crate) fn check_kerberos(&self, listener: &str) -> Result<(), String> {
        let Some(service) = self.listeners.get(listener).and_then(|auth| auth.kerberos()) else { return Ok(()) };
        spawn::in_place(|| jackdaw_kerberos::server::check(&service.keytab))
    }

    /// Warns of each listener that has only SCRAM, if the cluster has no SCRAM user.
    pub(crate) fn warn_of_missing_users(&self, access: &Access) {
        let has_only_scram = |auth: &ListenerAuth| auth.names().all(|name| name.starts_with("SCRAM-"));
        for (listener, _) in
            self.listeners.iter().filter(|(_, auth)| has_only_scram(auth) && self.users(access).is_empty())
        {
            tracing::warn!(
                %listener,
                "no client can authenticate, because no SCRAM user exists: restart with --add-scram \
                 'SCRAM-SHA-512=[name=admin,password=...]', or run `jackdaw user add` on another listener"
            );
        }
    }

    fn metadata_state(&self) -> MetadataState {
        *self.metadata_state.lock()
    }

    /// Sets how far the published metadata can be trusted.
    pub(crate) fn set_metadata_state(&self, state: MetadataState) {
        *self.metadata_state.lock() = state;
    }

    /// Whether a principal may be served before the ACLs are loaded.
    pub(crate) fn is_allowed_early(&self, principal: &Principal) -> bool {
        self.authorizer.as_ref().is_none_or(|authorizer| authorizer.is_super_user(principal))
    }

    /// `connection.failed.authentication.delay.ms`
    pub(crate) fn failure_delay(&self) -> Duration {
        self.failure_delay
    }

    /// Time that never jumps, in milliseconds.
    pub(crate) fn monotonic_ms(&self) -> u64 {
        self.clock.monotonic().as_millis() as u64
    }

    /// Delegation tokens.
    pub fn tokens(&self) -> &Tokens {
        &self.tokens
    }

    /// Users that the cluster is to have from its beginning.
    pub(crate) fn first_users(&self) -> &[ScramUser] {
        &self.first_users
    }

    /// Whether a failure of that kind is the first of that peer for a while: then it is worth a warning.
    pub(crate) fn is_news(&self, peer: IpAddr, kind: &'static str) -> bool {
        let now = self.clock.coarse_ms();
        let mut complaints = self.complaints.lock();
        if complaints.len() >= REMEMBERED {
            complaints.retain(|_, told| now.saturating_sub(*told) < SILENCE_MS);
        }
        if complaints.len() >= REMEMBERED {
            complaints.clear();
        }
        let before = complaints.get(&(peer, kind)).copied();
        let is_news = before.is_none_or(|told| now.saturating_sub(told) >= SILENCE_MS);
        if is_news {
            complaints.insert((peer, kind), now);
        }
        is_news
    }
}

impl ListenerAuth {
    /// The index in `mechanisms` of the one with this name.
    fn position(&self, mechanism: &str) -> Option<usize> {
        self.mechanisms.iter().position(|enabled| enabled.accepted.mechanism.name() == mechanism)
    }

    /// The names of all mechanisms of this listener.
    fn names(&self) -> impl Iterator<Item = &'static str> + '_ {
        self.mechanisms.iter().map(|enabled| enabled.accepted.mechanism.name())
    }

    /// `connections.max.reauth.ms` of a mechanism.
    fn session_ms(&self, mechanism: &str) -> Option<u64> {
        self.mechanisms[self.position(mechanism)?].accepted.session_ms
    }

    /// The Kerberos settings, if GSSAPI is enabled.
    fn kerberos(&self) -> Option<&Arc<Service>> {
        self.mechanisms.iter().find_map(|enabled| enabled.accepted.kerberos.as_ref())
    }
}
