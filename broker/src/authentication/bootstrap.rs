//! Which SCRAM users can authenticate before this node has the cluster's metadata.
//!
//! Controllers that use SCRAM must authenticate to each other before any metadata exists, so the users of `--add-scram` count at
//! first. But a node with a replaced disk looks just like a new one, and the cluster may have changed or removed those users long
//! ago. So each of them is accepted only with evidence that its password is current:
//!
//! - the user that this node itself authenticates as, with the password of this node's `sasl.jaas.config`;
//! - any other user once another controller has accepted its password (`confirm.rs`).
//!
//! A user with only a salted password cannot be confirmed. It is accepted where controllers use SCRAM, since it may be one of them.

use std::collections::BTreeMap;

use jackdaw_broker_core::config::sasl::{NodeLogin, Sasl};
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::scram::{Credential, random_bytes};
use parking_lot::Mutex;

/// How much this node knows of the cluster's metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MetadataState {
    /// Nothing, or only the beginning of its history.
    Missing,
    /// What it had stored when it last ran.
    Stored,
    /// It has caught up with the active controller.
    Current,
}

/// The users of `--add-scram`, by name and mechanism.
pub(super) struct BootstrapUsers(Mutex<BTreeMap<(String, Mechanism), User>>);

struct User {
    credential: Credential,
    /// The password that is yet to be confirmed; none once the user is accepted.
    unconfirmed: Option<Credentials>,
    /// A client has tried to authenticate as this user.
    is_wanted: bool,
}

fn key_of(credentials: &Credentials) -> Option<(String, Mechanism)> {
    match credentials {
        Credentials::Password { mechanism, name, is_token: false, .. } => Some((name.clone(), *mechanism)),
        _ => None,
    }
}

impl BootstrapUsers {
    pub(super) fn new(sasl: &Sasl) -> BootstrapUsers {
        let own = match &sasl.to_controllers {
            Some(NodeLogin::With(own)) => Some(own),
            _ => None,
        };
        let mut users = BTreeMap::new();
        for first in &sasl.first_users {
            let (key, mut credential) = ((first.name.clone(), first.mechanism), first.credential.clone());
            let is_for_it = |credentials: &&Credentials| key_of(credentials).as_ref() == Some(&key);
            let mut unconfirmed = sasl.first_credentials(first);
            if let (Some(Credentials::Password { password, .. }), Some(hash)) =
                (own.filter(is_for_it), first.mechanism.hash())
            {
                let salt = random_bytes(credential.salt.len());
                credential = Credential::of_password(hash, password.reveal().as_bytes(), salt, credential.iterations);
                unconfirmed = None;
            }
            if unconfirmed.is_some() || own.is_some_and(|own| own.mechanism().hash().is_some()) {
                users.insert(key, User { credential, unconfirmed, is_wanted: false });
            }
        }
        BootstrapUsers(Mutex::new(users))
    }

    /// The credential of a user that is accepted.
    pub(super) fn credential(&self, name: &str, mechanism: Mechanism) -> Option<Credential> {
        let mut users = self.0.lock();
        let user = users.get_mut(&(name.to_owned(), mechanism))?;
        user.is_wanted = true;
        user.unconfirmed.is_none().then(|| user.credential.clone())
    }

    /// The passwords that are yet to be confirmed, each with whether a client has tried its user.
    pub(super) fn unconfirmed(&self) -> Vec<(Credentials, bool)> {
        self.0.lock().values().filter_map(|user| Some((user.unconfirmed.clone()?, user.is_wanted))).collect()
    }

    /// Accepts a user whose password another controller has accepted.
    pub(super) fn confirm(&self, credentials: &Credentials) {
        let mut users = self.0.lock();
        if let Some(user) = key_of(credentials).and_then(|key| users.get_mut(&key)) {
            user.unconfirmed = None;
        }
    }
}
