//! Listening sockets, and the door at which connections are counted.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jackdaw_broker_core::config::table::METRICS_LISTENER;
use jackdaw_broker_core::limits;
use jackdaw_broker_core::quota::{Door, Rates, Worked};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;

use super::registry::{Comers, Most, Origin};
use super::{connection, is_at};
use crate::api::{Authenticated, ConnectionInfo};
use crate::authorizer;
use crate::broker::{Broker, Serving};

/// A listener that is bound but not yet served.
pub struct Bound {
    /// Its name in `listeners`.
    pub name: Arc<str>,
    /// Its address; the port is the real one where 0 was asked for.
    pub address: SocketAddr,
    listener: TcpListener,
}

impl Bound {
    pub(super) async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        self.listener.accept().await.map(|(stream, peer)| (stream, plain(peer)))
    }
}

/// A listener that cannot be bound.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// Another process has the port.
    #[error(
        "listener {name}: port {port} of {host} is in use by another process; stop it, or listen elsewhere: {}",
        other_port_advice(name, host)
    )]
    InUse {
        /// Listener name.
        name: String,
        /// Its host.
        host: String,
        /// Its port.
        port: u16,
    },
    /// Any other reason.
    #[error("listener {name}: cannot listen on {host}:{port}: {source}")]
    Other {
        /// Listener name.
        name: String,
        /// Its host.
        host: String,
        /// Its port.
        port: u16,
        /// The system's reason.
        source: io::Error,
    },
}

/// How to move the listener `name` to another port. The metrics listener has its own setting.
fn other_port_advice(name: &str, host: &str) -> String {
    match name {
        METRICS_LISTENER => format!("{METRICS_LISTENER}={host}:PORT"),
        _ => format!("--listen {host}:PORT or listeners={name}://{host}:PORT"),
    }
}

/// Connections that the system takes before they are accepted.
const BACKLOG: u32 = 1024;

/// Binds one listener; an empty host means every address.
pub async fn bind(name: &str, host: &str, port: u16) -> Result<Bound, ListenError> {
    let asked = match host {
        "" => "0.0.0.0".to_owned(),
        host if host.contains(':') => format!("[{host}]"), // as a setting has it
        host => host.to_owned(),
    };
    let bound = if host.is_empty() { bind_every_address(port) } else { TcpListener::bind((host, port)).await };
    let listener = bound.map_err(|source| {
        let (name, host) = (name.to_owned(), asked.clone());
        match source.kind() {
            io::ErrorKind::AddrInUse => ListenError::InUse { name, host, port },
            _ => ListenError::Other { name, host, port, source },
        }
    })?;
    let address = listener.local_addr().map_err(|source| ListenError::Other {
        name: name.to_owned(),
        host: asked,
        port,
        source,
    })?;
    Ok(Bound { name: name.into(), address, listener })
}

/// Those of IPv6 and of IPv4; of IPv4 alone where the system has no other.
fn bind_every_address(port: u16) -> io::Result<TcpListener> {
    let both = TcpSocket::new_v6().and_then(|socket| {
        SockRef::from(&socket).set_only_v6(false)?;
        listen(socket, (Ipv6Addr::UNSPECIFIED, port).into())
    });
    match both {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            listen(TcpSocket::new_v4()?, (Ipv4Addr::UNSPECIFIED, port).into())
        }
        both => both,
    }
}

fn listen(socket: TcpSocket, address: SocketAddr) -> io::Result<TcpListener> {
    // A restart need not wait for the connections of the life before.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// An IPv4 address as such, where it came in on a socket for both kinds.
fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Accepts connections until the task is dropped.
pub async fn serve(bound: Bound, broker: Arc<Broker>) {
    // The system takes another length of the queue of a socket that listens already.
    let backlog = i32::try_from(broker.config().socket_listen_backlog_size).unwrap_or(i32::MAX);
    if let Err(error) = SockRef::from(&bound.listener).listen(backlog) {
        tracing::warn!(listener = %bound.name, backlog, %error, "socket.listen.backlog.size is not taken");
    }
    let turned_away = Arc::new(Semaphore::new(limits::CONNECTIONS_TURNED_AWAY));
    loop {
        match bound.listener.accept().await {
            Ok((stream, peer)) => match door(&bound.name, plain(peer), &broker) {
                Door::Open => admit(stream, peer, &bound.name, &broker),
                Door::Wait(ms) => {
                    // Clients that come meanwhile wait in the backlog.
                    tokio::time::sleep(Duration::from_millis(ms)).await;
                    admit(stream, peer, &bound.name, &broker);
                }
                Door::Closed(ms) => turn_away(stream, ms, &turned_away),
            },
            Err(error) => {
                // Out of descriptors, most often: the connections that are open go on, new ones wait in the backlog.
                tracing::warn!(listener = %bound.name, %error, "cannot accept a connection; trying again");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Whether the quotas let one more connection in. As in Kafka, the inter-broker listener is exempt from the broker's rate, but
/// not from the quota of an address: clients may use it too.
fn door(listener: &str, peer: SocketAddr, broker: &Broker) -> Door {
    let (config, address) = (broker.config(), peer.ip());
    let mut rates = Rates { listener: config.max_connection_creation_rate_of(listener), ..Rates::default() };
    if !broker.is_for_nodes(listener) {
        rates.broker = config.max_connection_creation_rate();
    }
    if broker.serving(listener) == Serving::Clients {
        rates.address = broker.quotas.connections_from(address, is_at);
    }
    broker.quotas.connected(listener, address, rates, broker.clock.monotonic().as_millis() as u64)
}

/// Closes a connection late: a client that is closed at once comes again at once.
fn turn_away(stream: TcpStream, ms: u64, places: &Arc<Semaphore>) {
    tracing::debug!(peer = ?stream.peer_addr(), ms, "connection refused: its address has reached its connection_creation_rate");
    if let Ok(place) = places.clone().try_acquire_owned() {
        tokio::spawn(async move {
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
    // It may have stood while nobody was connected.
    broker.clock.tick();
    let (id, vitals) = match broker.connections.enter(origin, comers, broker.clock.coarse_ms()) {
        Ok(entered) => entered,
        Err(refused) => {
            // Without the port, equal lines are counted instead of written.
            tracing::warn!(peer = %peer.ip(), %refused, "connection refused");
            return;
        }
    };
    let Ok(local) = stream.local_addr() else {
        broker.connections.leave(id);
        return;
    };
    // Answers are small and complete: waiting for more to fill a packet only delays them.
    if let Err(error) = stream.set_nodelay(true) {
        tracing::debug!(%peer, %error, "TCP_NODELAY refused");
    }
    let serving = broker.serving(listener);
    let (local, listener, authenticated) = (plain(local), listener.clone(), OnceLock::new());
    let (login, worked) = (broker.authentication.login(&listener), Worked::default());
    let info = Arc::new(ConnectionInfo { id, peer, local, listener, serving, authenticated, login, worked });
    let broker = broker.clone();
    tokio::spawn(async move {
        let deadline = tokio::time::sleep(limits::LOGIN).deadline();
        let admitted = tokio::select! {
            admitted = broker.tls.admit(stream, peer, &info.listener, deadline) => admitted,
            () = vitals.closed() => None,
        };
        if let Some((stream, principal)) = admitted {
            if let Some(principal) = principal.as_ref().filter(|_| broker.authorizer.is_some()) {
                authorizer::log_authenticated(principal, peer.ip(), &info.listener, "a certificate");
            }
            // Nobody has said before whose the connection is.
            let _ = principal.map(|principal| info.authenticated.set(Authenticated { principal, by_token: false }));
            connection::run(stream, info, vitals, broker.clone(), deadline).await;
        }
        broker.connections.leave(id);
        broker.members.connection_closed(broker.clock.monotonic(), id);
    });
}

#[cfg(test)]
mod tests;
