//! The HTTP listener of `schema.registry.listener`, on a runtime of its own. `connection` authenticates its clients, and
//! `bodies` bounds the memory of requests and responses.

mod bodies;
mod connection;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::config::schemas::Endpoint;
use jackdaw_broker_core::config::table::schemas::LISTENER;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use super::requests::Requests;
use crate::broker::Broker;
use crate::cluster::dedicated_runtime::DedicatedRuntime;
use crate::net::bind::{Bound, ListenError, Reserved, reserve};
use crate::spawn::{self, OnFailure};
use bodies::Bodies;
use connection::Connection;

/// A further connection evicts another.
const MAX_CONNECTIONS: usize = 1_024;
/// The passwords and tokens that are verified at the same time.
const AUTHENTICATION_THREADS: usize = 2;

/// The port, which refuses connections until the node serves.
pub(crate) struct RegistryPort {
    endpoint: Endpoint,
    reserved: Reserved,
}

/// What the connections share.
struct Server {
    broker: Arc<Broker>,
    endpoint: Endpoint,
    requests: Requests,
    bodies: Bodies,
    authentication_threads: Arc<Semaphore>,
}

impl RegistryPort {
    /// `None` if the registry is off.
    pub(crate) async fn reserve(config: &Config) -> Result<Option<RegistryPort>, ListenError> {
        let Some(endpoint) = config.schema_registry.clone() else { return Ok(None) };
        Ok(Some(RegistryPort { reserved: reserve(LISTENER, &endpoint.host, endpoint.port).await?, endpoint }))
    }

    /// Accepts connections until the returned task is aborted. They end with `runtime`.
    pub(crate) async fn serve(
        self,
        broker: Arc<Broker>,
        runtime: &DedicatedRuntime,
    ) -> Result<JoinHandle<()>, ListenError> {
        let RegistryPort { endpoint, reserved } = self;
        // A socket belongs to the runtime on which it begins to listen.
        let bound = runtime.spawn(async move { reserved.listen() }).await;
        let bound = bound.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))?;
        let (tls, security_listener) = (endpoint.has_tls, &*endpoint.security.name);
        tracing::info!(address = %bound.address, tls, security_listener, "serving the Schema Registry");
        if endpoint.security.protocol.has_sasl() && !tls {
            tracing::warn!("{LISTENER} has no TLS, so its clients send their passwords and tokens unencrypted");
        }
        let server = Arc::new(Server {
            requests: Requests::new(broker.clone()),
            bodies: Bodies::new(),
            authentication_threads: Arc::new(Semaphore::new(AUTHENTICATION_THREADS)),
            broker,
            endpoint,
        });
        let (bound, supervisor) = (Arc::new(bound), server.broker.supervisor.clone());
        Ok(runtime.spawn(supervisor.supervise("schema-listener", OnFailure::Restart, move || {
            let (bound, server) = (bound.clone(), server.clone());
            async move {
                tokio::join!(accept(&bound, &server), server.requests.maintain_topic());
            }
        })))
    }
}

async fn accept(bound: &Bound, server: &Arc<Server>) {
    let mut open = Vec::new();
    loop {
        match bound.accept().await {
            Ok((stream, peer)) => {
                if open.len() >= MAX_CONNECTIONS {
                    evict(&mut open);
                }
                let connection = Arc::new(Connection::new(server.clone(), peer));
                open.push((connection.clone(), spawn::task(connection.serve(stream))));
                // Its request must be read before a burst of further connections evicts it.
                tokio::task::yield_now().await;
            }
            Err(error) => {
                tracing::warn!(%error, "the Schema Registry cannot accept a connection; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Unless a connection has ended, closes the least recently used one of the address that has the most.
fn evict(open: &mut Vec<(Arc<Connection>, JoinHandle<()>)>) {
    open.retain(|(_, task)| !task.is_finished());
    let mut counts: HashMap<_, i32> = HashMap::new();
    open.iter().for_each(|(it, _)| *counts.entry(it.peer.ip()).or_default() += 1);
    let ranks = open.iter().map(|(it, _)| (-counts[&it.peer.ip()], it.used_at()));
    if let Some((_, index)) = ranks.zip(0..).min().filter(|_| open.len() >= MAX_CONNECTIONS) {
        open.swap_remove(index).1.abort();
    }
}
