//! Resolves the host names in settings. Each name is resolved once, when it is first needed, as in Kafka. A failed lookup is
//! retried until it succeeds, because the name server may have been unavailable.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, ToSocketAddrs};
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use crate::spawn;

/// The pause before a name without an address is looked up again.
const LOOK_AGAIN: Duration = Duration::from_secs(60);

static KNOWN: LazyLock<Mutex<HashMap<String, Vec<IpAddr>>>> = LazyLock::new(Mutex::default);

/// Whether `host`, a name or an IP address, resolves to `address`. The first call for a name blocks on the system resolver.
pub(crate) fn is_at(host: &str, address: IpAddr) -> bool {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    if let Ok(own) = bare.parse::<IpAddr>() {
        return own.to_canonical() == address;
    }
    let known = KNOWN.lock().get(host).map(|known| known.contains(&address));
    known.unwrap_or_else(|| {
        let found = spawn::in_place(|| look_up(host)).unwrap_or_else(|error| {
            tracing::warn!(host, %error, "cannot resolve a host in max.connections.per.ip.overrides or in a quota: its limit is not in effect");
            look_again(host.to_owned(), LOOK_AGAIN);
            Vec::new()
        });
        let is_there = found.contains(&address);
        KNOWN.lock().insert(host.to_owned(), found);
        is_there
    })
}

/// Retries the lookup of a name until it succeeds. A dedicated thread blocks on the system resolver, so that neither connections
/// nor process exit wait for it.
fn look_again(host: String, pause: Duration) {
    let look = move || {
        let found = loop {
            thread::sleep(pause);
            if let Ok(found) = look_up(&host) {
                break found;
            }
        };
        KNOWN.lock().insert(host, found);
    };
    if let Err(error) = thread::Builder::new().name("names".to_owned()).spawn(look) {
        tracing::warn!(%error, "cannot start the thread that refreshes host name resolution");
    }
}

/// Whether `host` is an IP address, or a name that resolves. May block on the system resolver.
pub(crate) fn is_known(host: &str) -> bool {
    host.parse::<IpAddr>().is_ok() || (host, 0).to_socket_addrs().is_ok_and(|mut found| found.next().is_some())
}

fn look_up(host: &str) -> io::Result<Vec<IpAddr>> {
    Ok((host, 0).to_socket_addrs()?.map(|found| found.ip().to_canonical()).collect())
}

#[cfg(test)]
mod tests;
