//! The public keys that sign tokens of OAUTHBEARER. `key_refresh.rs` reads them.

use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use jackdaw_broker_core::config::sasl::KeySource;
use jackdaw_security::sasl::jwt::Keys;
use tokio::sync::Notify;

/// One set of keys.
pub(crate) struct KeySet {
    pub(crate) source: KeySource,
    pub(crate) keys: ArcSwap<Keys>,
    /// It is to be read again.
    pub(crate) wanted: Notify,
}

impl KeySet {
    pub(crate) fn new(source: KeySource) -> KeySet {
        KeySet { source, keys: ArcSwap::default(), wanted: Notify::new() }
    }

    /// The keys as of now.
    pub(crate) fn load(&self) -> Guard<Arc<Keys>> {
        self.keys.load()
    }

    /// Has the set read again: there may be a new key.
    pub(crate) fn ask_again(&self) {
        self.wanted.notify_one();
    }
}
