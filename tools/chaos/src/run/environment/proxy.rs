//! The network of a cluster on loopback: nodes and clients reach a node only through its proxy.
//!
//! All connections come from 127.0.0.1, so the proxy identifies the source by its socket (`owners`). That can take seconds on
//! a machine with many sockets, longer than nodes wait for each other, so it is done only when a fault depends on it.
//! A proxy cannot change TCP packets: it simulates packet loss as a retransmission delay, and does not reorder packets.

mod owners;

use std::collections::BTreeMap;
use std::io;
use std::net::TcpListener as StdListener;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::RngExt;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::OnceCell;

use super::links::{Link, Links};
use owners::Owners;

const CHUNK: usize = 64 << 10;
/// How soon a held connection notices that its link is mended.
const HELD: Duration = Duration::from_millis(20);
/// Linux's shortest retransmission timeout.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// Process ids of the nodes that run.
pub(crate) type Pids = Arc<Mutex<BTreeMap<usize, u32>>>;

/// One connection to the proxy of `node`.
struct Connection {
    node: usize,
    /// Of the source and of the proxy.
    ports: (u16, u16),
    source: OnceCell<usize>,
    owners: Arc<Owners>,
    links: Links,
}

#[derive(Clone, Copy)]
enum Direction {
    ToNode,
    FromNode,
}

impl Connection {
    async fn link(&self, direction: Direction) -> Link {
        if self.links.is_intact(self.node) {
            return Link::default();
        }
        let source = *self.source.get_or_init(|| self.owners.find(self.ports.0, self.ports.1)).await;
        match direction {
            Direction::ToNode => self.links.get(source, self.node),
            Direction::FromNode => self.links.get(self.node, source),
        }
    }
}

/// Carries connections from `public` to `private`, both on loopback; `private` belongs to a node.
pub(crate) fn start(public: u16, private: u16, node: usize, links: &Links, pids: &Pids) -> io::Result<()> {
    let listener = StdListener::bind(("127.0.0.1", public))?;
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    let (links, owners) = (links.clone(), Arc::new(Owners::of(Arc::clone(pids))));
    tokio::spawn(async move {
        loop {
            let Ok((client, peer)) = listener.accept().await else { continue };
            let (links, owners) = (links.clone(), Arc::clone(&owners));
            tokio::spawn(async move {
                let connection =
                    Connection { node, ports: (peer.port(), public), source: OnceCell::new(), owners, links };
                if let Ok(server) = TcpStream::connect(("127.0.0.1", private)).await {
                    carry(client, server, &connection).await;
                } else {
                    reset(&client);
                }
            });
        }
    });
    Ok(())
}

/// Both ways, until one ends.
async fn carry(client: TcpStream, server: TcpStream, connection: &Connection) {
    let _ = client.set_nodelay(true).and_then(|()| server.set_nodelay(true));
    let (client_read, client_write) = client.into_split();
    let (server_read, server_write) = server.into_split();
    tokio::select! {
        () = pump(client_read, server_write, connection, Direction::ToNode) => {}
        () = pump(server_read, client_write, connection, Direction::FromNode) => {}
    }
}

async fn pump(mut read: OwnedReadHalf, mut write: OwnedWriteHalf, connection: &Connection, direction: Direction) {
    let (mut chunk, links) = (vec![0; CHUNK], &connection.links);
    while let Ok(length @ 1..) = read.read(&mut chunk).await {
        let mut link = connection.link(direction).await;
        if link.cut {
            links.touch();
        }
        while link.cut {
            tokio::time::sleep(HELD).await;
            link = connection.link(direction).await;
        }
        let (lot, share) = (rand::random::<f64>(), rand::rng().random_range(0.0..1.0));
        if lot < link.reset {
            links.touch();
            reset(write.as_ref());
            return;
        }
        let late =
            link.delay + link.jitter.mul_f64(share) + if lot < link.loss { RETRANSMISSION } else { Duration::ZERO };
        if !late.is_zero() {
            links.touch();
            tokio::time::sleep(late).await;
        }
        if write.write_all(&chunk[..length]).await.is_err() {
            return;
        }
    }
}

/// Closing it sends a reset, and nothing that waits.
fn reset(stream: &TcpStream) {
    let _ = socket2::SockRef::from(stream).set_linger(Some(Duration::ZERO));
}

#[cfg(test)]
mod tests;
