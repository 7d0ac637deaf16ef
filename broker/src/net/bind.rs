//! Binds the listening sockets of the Kafka and HTTP servers.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use jackdaw_broker_core::config::table::{METRICS_LISTENER, schemas};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream, lookup_host};

/// A listener that is bound but not yet served.
pub(crate) struct Bound {
    /// The listener's name in `listeners`.
    pub name: Arc<str>,
    /// The bound address, with the actual port if port 0 was configured.
    pub address: SocketAddr,
    pub(crate) listener: TcpListener,
}

impl Bound {
    pub(crate) async fn accept(&self) -> io::Result<(TcpStream, SocketAddr)> {
        self.listener.accept().await.map(|(stream, peer)| (stream, plain(peer)))
    }
}

/// A listener that cannot be bound.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// Another process is using the port.
    #[error(
        "listener {name}: port {port} of {host} is in use by another process; stop it, or listen elsewhere: {}",
        other_port_advice(name, host)
    )]
    InUse {
        /// Listener name.
        name: String,
        /// The listener's host.
        host: String,
        /// The listener's port.
        port: u16,
    },
    /// Binding or listening failed for any other reason.
    #[error("listener {name}: cannot listen on {host}:{port}: {source}")]
    Other {
        /// Listener name.
        name: String,
        /// The listener's host.
        host: String,
        /// The listener's port.
        port: u16,
        /// The error from the operating system.
        source: io::Error,
    },
}

/// How to move the listener `name` to another port. The HTTP listeners have their own settings.
fn other_port_advice(name: &str, host: &str) -> String {
    match name {
        METRICS_LISTENER | schemas::LISTENER => format!("{name}={host}:PORT"),
        _ => format!("--listen {host}:PORT or listeners={name}://{host}:PORT"),
    }
}

/// The listen backlog: how many connections the kernel queues until they are accepted.
const BACKLOG: u32 = 1024;

/// A port that is bound, and refuses connections until [`Reserved::listen`].
pub(crate) struct Reserved {
    /// The listener's name in `listeners`.
    pub(crate) name: Arc<str>,
    /// The bound address, with the actual port if port 0 was configured.
    pub(crate) address: SocketAddr,
    host: String,
    socket: TcpSocket,
}

impl Reserved {
    /// Starts listening for connections.
    pub(crate) fn listen(self) -> Result<Bound, ListenError> {
        let Reserved { name, address, host, socket } = self;
        // Accepted sockets inherit SO_KEEPALIVE. As in Kafka, it keeps idle connections open through a load balancer or NAT.
        let configured = socket.set_keepalive(true);
        // Set SO_REUSEADDR, because `listen` checks the port again, and connections of the previous process may still exist.
        let listening = configured.and_then(|()| socket.set_reuseaddr(true)).and_then(|()| socket.listen(BACKLOG));
        let listener = listening.map_err(|source| listen_error(&name, &host, address.port(), source))?;
        Ok(Bound { name, address, listener })
    }
}

/// Binds one listener; an empty host means every address.
pub(crate) async fn bind(name: &str, host: &str, port: u16) -> Result<Bound, ListenError> {
    reserve(name, host, port).await?.listen()
}

/// Binds the port of one listener without listening on it.
pub(crate) async fn reserve(name: &str, host: &str, port: u16) -> Result<Reserved, ListenError> {
    let socket = if host.is_empty() { bind_every_address(port) } else { bind_host(host, port).await };
    let bound = socket.and_then(|socket| Ok((socket.local_addr()?, socket)));
    let (address, socket) = bound.map_err(|source| listen_error(name, host, port, source))?;
    Ok(Reserved { name: name.into(), address, host: host.to_owned(), socket })
}

fn listen_error(name: &str, host: &str, port: u16, source: io::Error) -> ListenError {
    let host = match host {
        "" => "0.0.0.0".to_owned(),
        host if host.contains(':') => format!("[{host}]"), // IPv6 addresses are bracketed, as in the settings
        host => host.to_owned(),
    };
    let name = name.to_owned();
    match source.kind() {
        io::ErrorKind::AddrInUse => ListenError::InUse { name, host, port },
        _ => ListenError::Other { name, host, port, source },
    }
}

/// Binds the first address of `host` that can be bound.
async fn bind_host(host: &str, port: u16) -> io::Result<TcpSocket> {
    let mut failure = io::Error::new(io::ErrorKind::InvalidInput, "the host has no address");
    for address in lookup_host((host, port)).await? {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() };
        match socket.and_then(|socket| bind_socket(socket, address)) {
            Ok(socket) => return Ok(socket),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

/// Binds the wildcard address for both IPv6 and IPv4, or only for IPv4 if the system has no IPv6.
fn bind_every_address(port: u16) -> io::Result<TcpSocket> {
    let both = TcpSocket::new_v6().and_then(|socket| {
        SockRef::from(&socket).set_only_v6(false)?;
        bind_socket(socket, (Ipv6Addr::UNSPECIFIED, port).into())
    });
    match both {
        Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
            bind_socket(TcpSocket::new_v4()?, (Ipv4Addr::UNSPECIFIED, port).into())
        }
        both => both,
    }
}

fn bind_socket(socket: TcpSocket, address: SocketAddr) -> io::Result<TcpSocket> {
    // With SO_REUSEADDR, a restart need not wait for the connections of the previous process to expire.
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    // With SO_REUSEADDR set, another process could bind the same port until this socket listens.
    socket.set_reuseaddr(false)?;
    Ok(socket)
}

/// Converts an IPv4-mapped IPv6 address, as a dual-stack socket reports it, to plain IPv4.
pub(crate) fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
#[cfg(test)]
mod tests;
