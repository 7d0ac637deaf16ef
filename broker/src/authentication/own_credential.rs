//! The SCRAM password of this node's own `sasl.jaas.config`, as a second proof for its user until the node has caught up.
//!
//! A voter verifies other controllers against its stored metadata, which only they can update. If it has missed a new user or
//! password of the nodes, or did not know at a crash that the change was committed, it could never catch up otherwise.
//!
//! The configuration may also be the outdated side. So the password stops counting when a controller that has caught up rejects it.

use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_broker_core::config::sasl::Sasl;
use jackdaw_security::client::Login;
use jackdaw_security::sasl::Mechanism;
use jackdaw_security::sasl::client::Credentials;
use jackdaw_security::sasl::scram::Credential;
use jackdaw_security::sasl::scram::server::Hello;
use parking_lot::Mutex;

use super::confirm::NO_METADATA;

/// Part of the message for a wrong user or password.
pub(super) const INVALID_CREDENTIALS: &str = "due to invalid credentials";
/// Ends that message if the rejection may be due to outdated metadata.
pub(super) const NOT_CAUGHT_UP: &str = ": this controller has not caught up with the metadata yet";

pub(crate) struct OwnCredential {
    /// What this node authenticates with at controllers.
    login: Option<Login>,
    is_accepted: AtomicBool,
    /// The last result of hashing the password, so that clients cannot make this node repeat that work.
    hashed: Mutex<Option<Credential>>,
}

impl OwnCredential {
    pub(super) fn new(sasl: &Sasl) -> OwnCredential {
        OwnCredential {
            login: sasl.to_controllers.clone(),
            is_accepted: AtomicBool::new(false),
            hashed: Mutex::new(None),
        }
    }

    /// Accepts the password: other controllers may have newer metadata, or the active one has accepted it.
    pub(crate) fn accept(&self) {
        self.is_accepted.store(true, Ordering::Relaxed);
    }

    /// Stops accepting the password if this error of a request to the active controller proves that it is outdated.
    pub(crate) fn note_failure(&self, error: &str) {
        if error.contains(INVALID_CREDENTIALS) && !error.contains(NOT_CAUGHT_UP) && !error.contains(NO_METADATA) {
            self.is_accepted.store(false, Ordering::Relaxed);
        }
    }

    /// The credential of the password if `hello` names its user. A challenge has only one salt, so it gets that of `stored`.
    pub(super) fn with_salt_of(&self, stored: &Credential, used: Mechanism, hello: &Hello) -> Option<Credential> {
        let Some(Login::With(Credentials::Password { mechanism, name, password, is_token: false })) = &self.login
        else {
            return None;
        };
        if !self.is_accepted.load(Ordering::Relaxed) || hello.is_token || (*mechanism, name) != (used, &hello.name) {
            return None;
        }
        let mut hashed = self.hashed.lock();
        if hashed.as_ref().is_none_or(|it| it.salt != stored.salt || it.iterations != stored.iterations) {
            let password = password.reveal().as_bytes();
            *hashed = Some(Credential::of_password(used.hash()?, password, stored.salt.clone(), stored.iterations));
        }
        hashed.clone()
    }
}
