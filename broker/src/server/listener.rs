//! Listening sockets, and the accept loop that enforces the connection limits.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jackdaw_broker_core::limits;
use jackdaw_broker_core::quota::{Door, Rates, Worked};
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::connection;
use crate::api::{Authenticated, ConnectionInfo};
use crate::authorizer;
use crate::broker::{Broker, Serving};
use crate::clients::monitor::{self, Monitor};
use crate::clients::racks;
use crate::net::bind::{Bound, plain};
use crate::net::connections::{Comers, Most, Origin, Refused};
use crate::net::is_at;
use crate::spawn::{self, OnFailure};

/// A listener has one accepting task for each this many request workers.
const WORKERS_PER_ACCEPTOR: usize = 8;

/// Accepts connections until the task is dropped.
pub(crate) async fn serve(bound: Bound, broker: Arc<Broker>) {
    // Calling `listen` again changes the backlog of a listening socket.
    let backlog = i32::try_from(broker.config().socket_listen_backlog_size).unwrap_or(i32::MAX);
    if let Err(error) = SockRef::from(&bound.listener).listen(backlog) {
        tracing::warn!(listener = %bound.name, backlog, %error, "cannot apply socket.listen.backlog.size");
    }
    let turned_away = Arc::new(Semaphore::new(limits::CONNECTIONS_TURNED_AWAY));
    let workers = tokio::runtime::Handle::current().metrics().num_workers();
    let (bound, mut others) = (Arc::new(bound), JoinSet::new());
    let acceptor = || {
        let (bound, turned_away) = (bound.clone(), turned_away.clone());
        broker.supervise("listener", OnFailure::Restart, move |it| accept(bound.clone(), it, turned_away.clone()))
    };
    for _ in 1..workers.div_ceil(WORKERS_PER_ACCEPTOR) {
        others.spawn(acceptor());
    }
    acceptor().await;
}

async fn accept(bound: Arc<Bound>, broker: Arc<Broker>, turned_away: Arc<Semaphore>) {
    loop {
        match bound.listener.accept().await {
            Ok((stream, peer)) => match door(&bound.name, plain(peer), &broker) {
                Door::Open => admit(stream, peer, &bound.name, &broker),
                Door::Wait(ms) => {
                    // During this throttle, further connections wait in the listen backlog.
                    tokio::time::sleep(Duration::from_millis(ms)).await;
                    admit(stream, peer, &bound.name, &broker);
                }
                Door::Closed(ms) => turn_away(stream, ms, &turned_away),
            },
            Err(error) => {
                // The usual cause is a lack of file descriptors. Open connections continue, and new ones wait in the backlog.
                tracing::warn!(listener = %bound.name, %error, "cannot accept a connection; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Applies the quotas on the rate of new connections. As in Kafka, the inter-broker listener is exempt from the broker's rate, but
/// not from the quota of an address: clients may use it too.
fn door(listener: &str, peer: SocketAddr, broker: &Broker) -> Door {
    let (config, address) = (broker.config(), peer.ip());
    let mut rates = Rates { listener: config.max_connection_creation_rate_of(listener), ..Rates::default() };
    if !broker.is_for_nodes(listener) {
        rates.broker = config.max_connection_creation_rate;
    }
    if broker.serving(listener) == Serving::Clients {
        rates.address = broker.quotas.connections_from(address, is_at);
    }
    broker.quotas.connected(listener, address, rates, broker.clock.monotonic().as_millis() as u64)
}

/// Closes a connection after a delay, because its client would otherwise reconnect at once.
fn turn_away(stream: TcpStream, ms: u64, places: &Arc<Semaphore>) {
    tracing::debug!(peer = ?stream.peer_addr(), ms, "connection refused: its address has reached its connection_creation_rate");
    if let Ok(place) = places.clone().try_acquire_owned() {
        spawn::task(async move {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            drop((stream, place));
        });
    }
}

fn admit(stream: TcpStream, peer: SocketAddr, listener: &Arc<str>, broker: &Arc<Broker>) {
    let peer = plain(peer);
    let (total, per_address) = broker.connection_limits(peer.ip());
    let most = Most { total, of_listener: broker.config().max_connections_of(listener), per_address };
    let origin = Origin { listener: listener.clone(), address: peer.ip(), most };
    let comers = match broker.is_for_nodes(listener) {
        true => Comers::Nodes,
        false if broker.is_also_for_nodes(listener) => Comers::Both,
        false => Comers::Clients,
    };
    // The coarse clock can be a second old, and the timeouts of a new connection start from it.
    broker.clock.tick();
    let (id, vitals) = match broker.connections.enter(origin, comers, broker.clock.coarse_ms()) {
        Ok(entered) => entered,
        Err(Refused::Stopping) => return,
        Err(refused) => {
            // The log omits the source port, so that repeated lines are suppressed.
            tracing::warn!(peer = %peer.ip(), %refused, "connection refused");
            return;
        }
    };
    let registration = Registration { broker: broker.clone(), id };
    let Ok(local) = stream.local_addr() else { return };
    // Responses are written whole, so Nagle's algorithm would only delay them.
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%peer, %error, "cannot set TCP_NODELAY");
    }
    // No budget counts the kernel's memory, and its own limit lets each paused consumer keep megabytes.
    if let Err(error) = SockRef::from(&stream).set_tcp_notsent_lowat(limits::UNSENT_SOCKET_BYTES) {
        tracing::debug!(%peer, %error, "cannot set TCP_NOTSENT_LOWAT");
    }
    let serving = broker.serving(listener);
    let (local, listener, authenticated) = (plain(local), listener.clone(), OnceLock::new());
    let (login, worked) = (broker.authentication.login(&listener, id), Worked::default());
    let info = Arc::new(ConnectionInfo { id, peer, local, listener, serving, authenticated, login, worked });
    spawn::task(async move {
        let broker = &registration.broker;
        let deadline = tokio::time::sleep(limits::LOGIN_TOTAL).deadline();
        let admitted = tokio::select! {
            admitted = broker.tls.admit(stream, peer, &info.listener, deadline) => admitted,
            () = vitals.closed() => None,
        };
        if let Some((stream, principal)) = admitted {
            if let Some(principal) = principal.as_ref().filter(|_| broker.authorizer.is_some()) {
                authorizer::log_authenticated(principal, peer.ip(), &info.listener, "a certificate");
            }
            // A new connection has no principal yet, so setting it cannot fail.
            let _ = principal.map(|principal| info.authenticated.set(Authenticated { principal, by_token: false }));
            let locality = racks::locate(&broker.config(), peer.ip());
            let monitor = Box::new(Monitor::new(id, vitals.clone(), broker.clients.clone(), locality).into());
            monitor::scope(monitor, connection::run(stream, info, vitals, broker.clone(), deadline)).await;
        }
    });
}

/// Releases a connection's resources, even if its task is dropped. The tasks of a controller listener are dropped when the
/// quorum's runtime shuts down.
struct Registration {
    broker: Arc<Broker>,
    id: u64,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let (broker, id) = (&self.broker, self.id);
        broker.retained_fetches.take(id);
        broker.fetch_sessions.connection_closed(id);
        broker.share_leader.connection_closed(id, broker.clock.monotonic().as_millis() as u64);
        broker.connections.leave(id);
        broker.members.connection_closed(broker.clock.monotonic(), id);
    }
}

#[cfg(test)]
mod tests;
