//! The settings for connections to the cluster and the registry, which follow the changes of their TLS files.

use std::sync::Arc;
use std::time::{Duration, Instant};

use jackdaw_client::registry::Settings;
use jackdaw_security::client::ClientSecurity;
use parking_lot::Mutex;

use crate::access::{Access, AccessInputs};

/// The files are read on use, and at most this often.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The settings for one version of the files, with the console's own credentials if it has any.
pub(crate) struct Transport {
    pub(crate) security: ClientSecurity,
    pub(crate) registry: Option<Settings>,
}

impl Transport {
    fn new(inputs: &AccessInputs) -> Result<Arc<Transport>, String> {
        let access = Access::new(inputs)?;
        Ok(Arc::new(Transport { security: access.security().clone(), registry: inputs.registry(&access)? }))
    }
}

/// Provides the latest valid [`Transport`].
pub(crate) struct Reloader(Mutex<State>);

struct State {
    inputs: AccessInputs,
    current: Arc<Transport>,
    next_check: Instant,
}

impl Reloader {
    pub(crate) fn new(inputs: AccessInputs) -> Result<Arc<Reloader>, String> {
        let current = Transport::new(&inputs)?;
        Ok(Arc::new(Reloader(Mutex::new(State { inputs, current, next_check: Instant::now() }))))
    }

    /// Returns the same allocation until a file changes.
    pub(crate) fn current(&self) -> Arc<Transport> {
        let mut state = self.0.lock();
        if Instant::now() >= state.next_check {
            state.reload();
            state.next_check = Instant::now() + CHECK_INTERVAL;
        }
        Arc::clone(&state.current)
    }
}

impl State {
    fn reload(&mut self) {
        let changed = self.inputs.reread_files().join(", ");
        if changed.is_empty() {
            return;
        }
        match Transport::new(&self.inputs) {
            Ok(transport) => {
                tracing::info!("console: reloaded {changed}");
                self.current = transport;
            }
            Err(error) => tracing::warn!("console: cannot reload {changed}, so the previous TLS files apply: {error}"),
        }
    }
}
