//! Ports of 127.0.0.1 for servers that must know theirs before they start, or keep them across a restart.
//!
//! A port that was only found free can be taken by a concurrent test before its server binds it. These are reserved.

use std::net::{Ipv4Addr, SocketAddrV4, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

use rustix::net::{AddressFamily, SocketFlags, SocketType};

/// Reserves a port until this process exits.
///
/// The port is bound but does not listen, so the kernel gives it to no other socket. A server can bind it with SO_REUSEADDR.
pub fn reserve() -> u16 {
    let socket = rustix::net::socket_with(AddressFamily::INET, SocketType::STREAM, SocketFlags::CLOEXEC, None).unwrap();
    rustix::net::sockopt::set_socket_reuseaddr(&socket, true).unwrap();
    rustix::net::bind(&socket, &SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)).unwrap();
    let address = SocketAddrV4::try_from(rustix::net::getsockname(&socket).unwrap()).unwrap();
    std::mem::forget(socket);
    address.port()
}

/// The ports of one cluster, below the ephemeral range: those for clients from `first` on, those of controllers 101 above
/// them, and those for other brokers 201 above them.
pub(crate) struct PortBlock {
    pub(crate) first: u16,
    /// Marks the block as taken for other processes. `benches/shared/launcher.py` uses the same blocks and marker.
    _marker: TcpListener,
}

impl PortBlock {
    const COUNT: u16 = 50;

    pub(crate) fn reserve(nodes: u16) -> PortBlock {
        // A block is reused as late as possible, because clients of its last cluster may still reconnect.
        static NEXT: AtomicU16 = AtomicU16::new(0);
        let bind = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok();
        let start = NEXT.fetch_add(1, Ordering::Relaxed).wrapping_add(std::process::id() as u16) % Self::COUNT;
        let block = (start..start + Self::COUNT).find_map(|index| {
            let first = 20_000 + index % Self::COUNT * 250;
            let marker = bind(first + 200)?;
            let is_free = (0..nodes).all(|node| [0, 101, 201].iter().all(|above| bind(first + above + node).is_some()));
            is_free.then_some(PortBlock { first, _marker: marker })
        });
        block.expect("a block of ports between 20000 and 32500 is free")
    }
}
