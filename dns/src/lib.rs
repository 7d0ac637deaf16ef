//! Resolves the host names of all outbound connections.
//!
//! While the first of several name servers is down, each lookup takes seconds, which is longer than most callers can wait. So:
//!
//! - A name has at most one lookup in flight. It has a thread of its own, and outlives its callers.
//! - A name that has resolved before gets its last known addresses if the lookup is late or fails.
//!
//! Those addresses may belong to another host by now, so the caller must check which one has responded. A node has sent its
//! credentials before that check, so a name loses its addresses as soon as a name server responds that it has none.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use dns_lookup::{AddrInfoHints, LookupErrorKind, SockType};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

/// For this time after a lookup has begun, callers prefer its result to the last known addresses.
const LATE_AFTER: Duration = Duration::from_millis(100);
/// A mirror's source can advertise any number of names.
const MAX_NAMES: usize = 4_096;

static RESOLVER: LazyLock<Resolver> = LazyLock::new(|| Resolver::new(look_up));

/// The addresses of `host`, which is a name or an IP address. Without known ones, it waits for as long as the lookup takes.
///
/// # Errors
/// The name does not exist, or the lookup has failed and no addresses are known.
pub async fn resolve(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    let mut addresses = match host.parse::<IpAddr>() {
        Ok(address) => vec![SocketAddr::new(address, 0)],
        Err(_) => RESOLVER.resolve(host).await?,
    };
    addresses.iter_mut().for_each(|address| address.set_port(port));
    Ok(addresses)
}

/// [`resolve`] for `host:port`, where an IPv6 address has brackets.
///
/// # Errors
/// Also if `address` has no port.
pub async fn resolve_address(address: &str) -> io::Result<Vec<SocketAddr>> {
    let parts = address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = parts.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "expected host:port"))?;
    resolve(host.strip_prefix('[').and_then(|it| it.strip_suffix(']')).unwrap_or(host), port).await
}

/// Whether [`resolve`] is waiting for a lookup of this name, which has no known addresses.
pub fn is_waiting_for(host: &str) -> bool {
    RESOLVER.is_waiting_for(host)
}

/// The kind of the error is `NotFound` if the name does not exist or has no address, as opposed to a failure of the name servers.
fn look_up(host: &str) -> io::Result<Vec<SocketAddr>> {
    let hints = AddrInfoHints { socktype: SockType::Stream.into(), ..AddrInfoHints::default() };
    let found = dns_lookup::getaddrinfo(Some(host), None, Some(hints)).map_err(|error| match error.kind() {
        LookupErrorKind::NoName | LookupErrorKind::NoData => io::Error::new(io::ErrorKind::NotFound, error),
        _ => io::Error::other(error),
    })?;
    found.map(|info| Ok(info?.sockaddr)).collect()
}

type LookUp = dyn Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync;

struct Resolver {
    look_up: Arc<LookUp>,
    names: Mutex<HashMap<String, watch::Sender<Name>>>,
}

#[derive(Default)]
struct Name {
    /// From the last lookup that succeeded, unless a later one has found that the name does not exist.
    addresses: Vec<SocketAddr>,
    /// Of the last lookup that failed.
    error: String,
    /// When the lookup in flight becomes late.
    late_at: Option<Instant>,
}

impl Resolver {
    fn new(look_up: impl Fn(&str) -> io::Result<Vec<SocketAddr>> + Send + Sync + 'static) -> Resolver {
        Resolver { look_up: Arc::new(look_up), names: Mutex::default() }
    }

    async fn resolve(&self, host: &str) -> io::Result<Vec<SocketAddr>> {
        let mut name = self.begin_lookup(host);
        let (late_at, is_known) = {
            let name = name.borrow_and_update();
            (name.late_at, !name.addresses.is_empty())
        };
        // The next change is the end of this lookup.
        match late_at {
            Some(late_at) if is_known => drop(timeout_at(late_at, name.changed()).await),
            Some(_) => drop(name.changed().await),
            None => {}
        }
        let Name { addresses, error, .. } = &*name.borrow();
        if addresses.is_empty() {
            return Err(io::Error::other(format!("cannot resolve {host}: {error}")));
        }
        Ok(addresses.clone())
    }

    fn is_waiting_for(&self, host: &str) -> bool {
        let is_first = |name: &Name| name.late_at.is_some() && name.addresses.is_empty();
        self.names.lock().get(host).is_some_and(|name| is_first(&name.borrow()))
    }

    /// Does nothing if one is in flight.
    fn begin_lookup(&self, host: &str) -> watch::Receiver<Name> {
        let mut names = self.names.lock();
        if names.len() >= MAX_NAMES && !names.contains_key(host) {
            names.retain(|_, name| name.borrow().late_at.is_some());
        }
        let name = names.entry(host.to_owned()).or_default();
        if name.borrow().late_at.is_none() {
            name.send_modify(|it| it.late_at = Some(sleep(LATE_AFTER).deadline()));
            let (look_up, owned, sender) = (self.look_up.clone(), host.to_owned(), name.clone());
            // Not a thread of the runtime, whose shutdown would wait for it.
            let thread = std::thread::Builder::new().name("dns".to_owned());
            if let Err(error) = thread.spawn(move || end_lookup(&owned, &sender, look_up(&owned))) {
                end_lookup(host, name, Err(error));
            }
        }
        name.subscribe()
    }
}

fn end_lookup(host: &str, name: &watch::Sender<Name>, result: io::Result<Vec<SocketAddr>>) {
    let mut removed = Vec::new();
    name.send_modify(|name| {
        match result {
            Ok(addresses) if !addresses.is_empty() => name.addresses = addresses,
            Ok(_) => name.error = "it has no address".to_owned(),
            Err(error) => {
                if error.kind() == io::ErrorKind::NotFound {
                    removed = std::mem::take(&mut name.addresses);
                }
                name.error = error.to_string();
            }
        }
        name.late_at = None;
    });
    if let Some(address) = removed.first().map(SocketAddr::ip) {
        tracing::warn!(host, %address, "cannot resolve a name that no longer exists: its last address is not used");
    }
}

#[cfg(test)]
mod tests;
