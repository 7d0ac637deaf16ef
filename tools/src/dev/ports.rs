//! Reserves the nodes' ports, which all of them must know before any starts.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{self, UnixDatagram};

use jackdaw_terminal::output::CliError;
use tokio::net::TcpSocket;

const REGISTRY_PORT: u16 = 8081;

/// A port that is bound but does not listen. The kernel gives it to no program that asks for a free port,
/// but a node can bind it, because both sockets have SO_REUSEADDR.
pub(super) struct Port {
    /// The address to listen on.
    pub(super) bound: SocketAddr,
    /// The address to connect to. For 0.0.0.0 it is 127.0.0.1, which also reaches a container's published port.
    pub(super) address: SocketAddr,
    _socket: TcpSocket,
    /// See [`bind_exclusively`].
    _lock: Option<UnixDatagram>,
}

/// The port of the first node's Schema Registry.
#[derive(Clone, Copy)]
pub(super) enum RegistryPort {
    Off,
    /// The conventional port, or a free one if that is taken.
    Preferred,
    /// 0 selects a free one.
    Exactly(u16),
}

/// Reserves `count` ports from `first` on, or free ones if that is 0.
pub(super) fn reserve(host: Ipv4Addr, first: u16, count: u16) -> Result<Vec<Port>, CliError> {
    let one = |index: u16| {
        let port = if first == 0 { Some(0) } else { first.checked_add(index) };
        let port = port.ok_or_else(|| CliError::Usage(format!("--port {first} leaves no ports for {count} nodes")))?;
        bind(host, port).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => CliError::Failed(format!(
                "port {port} is in use by another process: stop it, or pass --port 0 to take a free port"
            )),
            io::ErrorKind::AddrNotAvailable => CliError::Usage(format!(
                "--host {host} is not an address of this machine: pass one that is, or 0.0.0.0"
            )),
            _ => CliError::io(format!("cannot listen on port {port}"))(error),
        })
    };
    (0..count).map(one).collect()
}

/// Reserves a port for the registry of each node. All but the first are free ones.
pub(super) fn reserve_registries(host: Ipv4Addr, wanted: RegistryPort, nodes: &[Port]) -> Result<Vec<Port>, CliError> {
    let claim = |port: u16| match nodes.iter().any(|node| node.address.port() == port) {
        true => Err(io::ErrorKind::AddrInUse.into()),
        false => bind_exclusively(host, port),
    };
    let first = match wanted {
        RegistryPort::Off => return Ok(Vec::new()),
        RegistryPort::Preferred => claim(REGISTRY_PORT).ok(),
        RegistryPort::Exactly(0) => None,
        RegistryPort::Exactly(port) => Some(claim(port).map_err(|error| {
            let fix = "pass --schema-registry-port 0 to take a free port";
            CliError::Failed(format!("the Schema Registry cannot listen on port {port}: {error}; {fix}"))
        })?),
    };
    let others = reserve(host, 0, nodes.len() as u16 - u16::from(first.is_some()))?;
    Ok(first.into_iter().chain(others).collect())
}

/// Until the node listens, another `dev` could reserve the same port. An abstract socket serves as the lock, because like a
/// port it belongs to the network namespace and ends with its process.
fn bind_exclusively(host: Ipv4Addr, port: u16) -> io::Result<Port> {
    let lock = UnixDatagram::bind_addr(&net::SocketAddr::from_abstract_name(format!("jackdaw-dev-port-{port}"))?)?;
    Ok(Port { _lock: Some(lock), ..bind(host, port)? })
}

fn bind(host: Ipv4Addr, port: u16) -> io::Result<Port> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((host, port).into())?;
    let bound = socket.local_addr()?;
    let address = if host.is_unspecified() { (Ipv4Addr::LOCALHOST, bound.port()).into() } else { bound };
    Ok(Port { bound, address, _socket: socket, _lock: None })
}
