//! Reserves the nodes' ports, which all of them must know before any starts.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use jackdaw_terminal::output::CliError;
use tokio::net::TcpSocket;

/// A port of 127.0.0.1 that is bound but does not listen. The kernel gives it to no program that asks for a free port,
/// but a node can bind it, because both sockets have SO_REUSEADDR.
pub(super) struct Port {
    pub(super) address: SocketAddr,
    _socket: TcpSocket,
}

/// Reserves `count` ports from `first` on, or free ones if that is 0.
pub(super) fn reserve(first: u16, count: u16) -> Result<Vec<Port>, CliError> {
    let one = |index: u16| {
        let port = if first == 0 { Some(0) } else { first.checked_add(index) };
        let port = port.ok_or_else(|| CliError::Usage(format!("--port {first} leaves no ports for {count} nodes")))?;
        bind(port).map_err(|error| match error.kind() {
            io::ErrorKind::AddrInUse => CliError::Failed(format!(
                "port {port} is in use by another process: stop it, or pass --port 0 to take a free port"
            )),
            _ => CliError::io(format!("cannot listen on port {port}"))(error),
        })
    };
    (0..count).map(one).collect()
}

fn bind(port: u16) -> io::Result<Port> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(Port { address: socket.local_addr()?, _socket: socket })
}
