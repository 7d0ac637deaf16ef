//! The way of a benchmark into a cluster that asks for TLS or a login: its load speaks to a relay in this process, which enters the
//! cluster for each connection. The figures include the cost of that.

use std::collections::HashSet;
use std::future::poll_fn;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::path::Path;
use std::sync::Arc;
use std::task::Poll;
use std::thread;
use std::time::Duration;

use jackdaw_client::{ClientError, ClientSecurity};
use jackdaw_terminal::output;
use rustix::process::geteuid;
use tokio::net::{TcpListener, TcpStream};

use crate::BenchError;
use crate::wire::CLIENT_ID;

/// The pause after a connection that could not be taken.
const PAUSE: Duration = Duration::from_millis(100);

/// Opens a relay to `broker`; its address.
pub(crate) fn open(broker: &str, properties: &Path) -> Result<SocketAddr, BenchError> {
    let security = Arc::new(jackdaw_client::read_security(properties).map_err(BenchError::Arguments)?);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let listener = runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)))?;
    let address = listener.local_addr()?;
    let broker = broker.to_owned();
    thread::spawn(move || {
        runtime.block_on(async {
            loop {
                match comers(&listener).await {
                    Ok(comers) => {
                        for load in own(comers) {
                            tokio::spawn(relay(load, broker.clone(), Arc::clone(&security)));
                        }
                    }
                    // Out of descriptors, most often: who comes waits meanwhile.
                    Err(_) => tokio::time::sleep(PAUSE).await,
                }
            }
        });
    });
    Ok(address)
}

/// All who are at the door, at least one: one look at the table is enough for them.
async fn comers(listener: &TcpListener) -> io::Result<Vec<(TcpStream, SocketAddr)>> {
    let mut comers = vec![listener.accept().await?];
    poll_fn(|cx| {
        while let Poll::Ready(Ok(comer)) = listener.poll_accept(cx) {
            comers.push(comer);
        }
        Poll::Ready(())
    })
    .await;
    Ok(comers)
}

/// Those whose other end is a socket of this user, by the kernel's table: nobody else is to enter the cluster as him.
fn own(comers: Vec<(TcpStream, SocketAddr)>) -> impl Iterator<Item = TcpStream> {
    let user = geteuid().as_raw().to_string();
    // A line begins with a number, the own and the other address; the user is the eighth.
    let address = |line: &str| {
        let mut fields = line.split_whitespace();
        let address = fields.nth(1)?.to_owned();
        (fields.nth(5)? == user).then_some(address)
    };
    let table = std::fs::read_to_string("/proc/net/tcp").unwrap_or_default();
    let known: HashSet<String> = table.lines().filter_map(address).collect();
    let is_known = move |peer: &SocketAddr| matches!(peer, SocketAddr::V4(peer) if known.contains(&in_table(*peer)));
    comers.into_iter().filter(move |(_, peer)| is_known(peer)).map(|(load, _)| load)
}

/// An address as the table has it: a number of the machine's.
fn in_table(address: SocketAddrV4) -> String {
    let ip = address.ip().octets().map(|byte| format!("{byte:02X}"));
    let ip = if cfg!(target_endian = "little") { ip.into_iter().rev().collect::<String>() } else { ip.concat() };
    format!("{ip}:{:04X}", address.port())
}

async fn relay(mut load: TcpStream, broker: String, security: Arc<ClientSecurity>) {
    match jackdaw_client::enter(&broker, CLIENT_ID, &security).await {
        Ok(entered) => {
            let mut there = tokio::io::join(entered.read, entered.write);
            // Each end learns of the other's end by its own connection.
            let _ = load.set_nodelay(true);
            let _ = tokio::io::copy_bidirectional(&mut load, &mut there).await;
        }
        // A caller that waits for a broker to start tries again, and says so in the end.
        Err(ClientError::Connect { .. }) => {}
        Err(error) => output::complain(&error),
    }
}

#[cfg(test)]
mod tests;
