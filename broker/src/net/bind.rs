//! Binds the listening sockets of the Kafka and HTTP servers.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use jackdaw_broker_core::config::table::METRICS_LISTENER;
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

/// A listener that is bound but not yet served.
pub struct Bound {
    /// Its name in `listeners`.
    pub name: Arc<str>,
    /// Its address; the port is the real one where 0 was asked for.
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
pub(crate) fn plain(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}
#[cfg(test)]
mod tests;
