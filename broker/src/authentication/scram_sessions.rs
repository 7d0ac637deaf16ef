//! The connections that authenticate with SCRAM, by user, so that a change of a user costs only that user's connections.
//!
//! A session begins with the client's first message. It gets the credentials to verify under the same lock under which changes
//! arrive, so it either sees a change or is found by it.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use jackdaw_broker_core::metadata::access::Access;
use jackdaw_broker_core::metadata::machine::RemovedCredentials;
use jackdaw_security::sasl::Mechanism;
use parking_lot::Mutex;

/// The SCRAM sessions of this node, and the credentials with which new ones are verified.
#[derive(Default)]
pub(crate) struct ScramSessions(Mutex<State>);

/// The name of the user, and a number that no other session has.
type Key = (String, u64);

#[derive(Default)]
struct State {
    /// The version of the metadata that `access` belongs to.
    version: u64,
    access: Access,
    next_number: u64,
    sessions: BTreeMap<Key, Entry>,
    /// The connections of the sessions whose password has changed, by the session's number.
    with_old_password: HashMap<u64, u64>,
}

struct Entry {
    connection: u64,
    secret: Secret,
    is_of_node: bool,
}

/// What a session has authenticated with.
#[derive(PartialEq, Eq)]
enum Secret {
    Password(Mechanism),
    /// The id of a delegation token that the user owns.
    Token(String),
}

/// Ends its session when it is dropped.
pub(super) struct ScramSession {
    all: Arc<ScramSessions>,
    key: Key,
}

impl State {
    fn of_user(&self, user: &str) -> impl Iterator<Item = (&Key, &Entry)> {
        self.sessions.range((user.to_owned(), 0)..=(user.to_owned(), u64::MAX))
    }
}

impl ScramSessions {
    /// Begins a session as the user `name`, or with the delegation token of that id. Also returns the credentials to verify.
    pub(super) fn begin(
        self: &Arc<Self>,
        connection: u64,
        mechanism: Mechanism,
        name: &str,
        is_token: bool,
    ) -> (ScramSession, Access) {
        let mut state = self.0.lock();
        let (user, secret) = if is_token {
            // An unknown token fails the authentication, so its session needs no user.
            let owner = state.access.tokens.get(name).map(|token| token.owner.name.clone());
            (owner.unwrap_or_default(), Secret::Token(name.to_owned()))
        } else {
            (name.to_owned(), Secret::Password(mechanism))
        };
        let key = (user, state.next_number);
        state.next_number += 1;
        state.sessions.insert(key.clone(), Entry { connection, secret, is_of_node: false });
        (ScramSession { all: self.clone(), key }, state.access.clone())
    }

    /// Applies the metadata of `version`, and returns the connections to close. `removed` has the credentials that were removed
    /// since the previous version, even if they exist again.
    pub(crate) fn update(&self, version: u64, access: &Access, removed: &RemovedCredentials) -> Vec<u64> {
        let mut state = self.0.lock();
        if version <= state.version {
            return Vec::new();
        }
        state.version = version;
        let before = std::mem::replace(&mut state.access, access.clone());
        let mut with_old_password = Vec::new();
        for (user, old, new) in access.scram.changes_since(&before.scram) {
            let Some((old, new)) = old.zip(new) else { continue };
            for ((_, number), entry) in state.of_user(user) {
                if matches!(entry.secret, Secret::Password(used) if old.get(used.name()) != new.get(used.name())) {
                    with_old_password.push((*number, entry.connection));
                }
            }
        }
        state.with_old_password.extend(with_old_password);
        let mut to_close = Vec::new();
        for (user, mechanism) in removed {
            let is_revoked = |entry: &&Entry| match &entry.secret {
                Secret::Password(used) => used.name() == mechanism,
                Secret::Token(id) => !access.tokens.contains_key(id),
            };
            to_close.extend(state.of_user(user).map(|(_, entry)| entry).filter(is_revoked).map(|it| it.connection));
        }
        to_close
    }

    /// The connections whose password has changed since they authenticated.
    pub(crate) fn with_old_password(&self) -> HashSet<u64> {
        self.0.lock().with_old_password.values().copied().collect()
    }

    /// Whether another node is connected with this credential.
    pub(super) fn is_used_by_node(&self, user: &str, mechanism: Mechanism) -> bool {
        self.0.lock().of_user(user).any(|(_, entry)| entry.is_of_node && entry.secret == Secret::Password(mechanism))
    }
}

impl ScramSession {
    pub(super) fn mark_as_node(&self) {
        if let Some(entry) = self.all.0.lock().sessions.get_mut(&self.key) {
            entry.is_of_node = true;
        }
    }
}

impl Drop for ScramSession {
    fn drop(&mut self) {
        let mut state = self.all.0.lock();
        state.sessions.remove(&self.key);
        state.with_old_password.remove(&self.key.1);
    }
}
