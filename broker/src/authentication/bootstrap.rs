//! Which SCRAM users can authenticate before this node has the cluster's metadata.
//!
//! Controllers that use SCRAM must authenticate to each other before any metadata exists, so the users of `--add-scram` count at
//! first. But a node with a replaced disk looks just like a new one, and the cluster may have changed or removed those users long
//! ago. So each of them is accepted only with evidence that its password is current:
//!
//! - the user that this node itself authenticates as, with the password of this node's `sasl.jaas.config`;
//! - any other user once another controller has accepted its password (`confirm.rs`).
//!
//! A salted password cannot be tried, because each node has its own salt. Where controllers use SCRAM, such a user is accepted with
//! the credential that an up-to-date controller reports for it, or as given once no other voter has metadata.

use std::collections::BTreeMap;

use jackdaw_broker_core::config::sasl::Sasl;
use jackdaw_security::client::Login;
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
    status: Status,
    /// A client has tried to authenticate as this user.
    is_wanted: bool,
}

enum Status {
    Accepted,
    /// With the password that is yet to be confirmed.
    Unconfirmed(Credentials),
    /// It has only a salted password, and the cluster's credential is unknown.
    Salted,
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
            Some(Login::With(own)) => Some(own),
            _ => None,
        };
        let mut users = BTreeMap::new();
        for first in &sasl.first_users {
            let (key, mut credential) = ((first.name.clone(), first.mechanism), first.credential.clone());
            let is_for_it = |credentials: &&Credentials| key_of(credentials).as_ref() == Some(&key);
            let mut status = sasl.first_credentials(first).map_or(Status::Salted, Status::Unconfirmed);
            if let (Some(Credentials::Password { password, .. }), Some(hash)) =
                (own.filter(is_for_it), first.mechanism.hash())
            {
                let salt = random_bytes(credential.salt.len());
                credential = Credential::of_password(hash, password.reveal().as_bytes(), salt, credential.iterations);
                status = Status::Accepted;
            }
            if matches!(status, Status::Unconfirmed(_)) || own.is_some_and(|own| own.mechanism().hash().is_some()) {
                users.insert(key, User { credential, status, is_wanted: false });
            }
        }
        BootstrapUsers(Mutex::new(users))
    }

    /// The credential of a user that is accepted.
    pub(super) fn credential(&self, name: &str, mechanism: Mechanism) -> Option<Credential> {
        let mut users = self.0.lock();
        let user = users.get_mut(&(name.to_owned(), mechanism))?;
        user.is_wanted = true;
        matches!(user.status, Status::Accepted).then(|| user.credential.clone())
    }

    /// The passwords that are yet to be confirmed, each with whether a client has tried its user.
    pub(super) fn unconfirmed(&self) -> Vec<(Credentials, bool)> {
        let password = |user: &User| match &user.status {
            Status::Unconfirmed(credentials) => Some((credentials.clone(), user.is_wanted)),
            Status::Accepted | Status::Salted => None,
        };
        self.0.lock().values().filter_map(password).collect()
    }

    /// The users with a salted password that are not accepted yet.
    pub(super) fn salted(&self) -> Vec<(String, Mechanism)> {
        let users = self.0.lock();
        users.iter().filter(|(_, user)| matches!(user.status, Status::Salted)).map(|(key, _)| key.clone()).collect()
    }

    /// Accepts the users of [`BootstrapUsers::salted`] as they were given.
    pub(super) fn accept_salted(&self) {
        for user in self.0.lock().values_mut().filter(|user| matches!(user.status, Status::Salted)) {
            user.status = Status::Accepted;
        }
    }

    /// Accepts a user with the credential that the cluster has for it.
    pub(super) fn replace(&self, key: &(String, Mechanism), credential: Credential) {
        if let Some(user) = self.0.lock().get_mut(key) {
            (user.credential, user.status) = (credential, Status::Accepted);
        }
    }

    /// Accepts a user whose password another controller has accepted.
    pub(super) fn confirm(&self, credentials: &Credentials) {
        let mut users = self.0.lock();
        if let Some(user) = key_of(credentials).and_then(|key| users.get_mut(&key)) {
            user.status = Status::Accepted;
        }
    }
}
