//! Finds the node that a connection on loopback comes from, by its socket's inode among the nodes' open files.
//!
//! The kernel needs milliseconds to list its sockets, so all connections that wait share one listing. With a listing for each, a busy
//! machine would make clients time out and reconnect faster than their connections are looked up.

use std::collections::HashMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::sync::PoisonError;
use std::sync::atomic::{AtomicU64, Ordering};

use super::Pids;

/// Nodes by the local and the remote port of their sockets.
type Sockets = HashMap<(u16, u16), usize>;

pub(super) struct Owners {
    pids: Pids,
    /// The number of listings that have begun.
    begun: AtomicU64,
    /// The last listing and its number.
    last: tokio::sync::Mutex<(u64, Sockets)>,
}

impl Owners {
    pub(super) fn of(pids: Pids) -> Owners {
        Owners { pids, begun: AtomicU64::new(0), last: tokio::sync::Mutex::default() }
    }

    /// The node that has connected from `port` to `to`, or the clients' host, 0.
    pub(super) async fn find(&self, port: u16, to: u16) -> usize {
        let before = self.begun.load(Ordering::SeqCst);
        let mut last = self.last.lock().await;
        // An earlier listing may lack this connection.
        if last.0 <= before {
            let (number, pids) = (self.begun.fetch_add(1, Ordering::SeqCst) + 1, self.pids.clone());
            *last = (number, tokio::task::spawn_blocking(move || list(&pids)).await.unwrap_or_default());
        }
        last.1.get(&(port, to)).copied().unwrap_or(0)
    }
}

fn list(pids: &Pids) -> Sockets {
    let (pids, mut by_link) = (pids.lock().unwrap_or_else(PoisonError::into_inner).clone(), HashMap::new());
    for (node, pid) in pids {
        let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
        by_link.extend(files.filter_map(|file| Some((fs::read_link(file.path()).ok()?.into_os_string(), node))));
    }
    let owned = |line: String| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let port = |field: usize| u16::from_str_radix(fields.get(field)?.rsplit(':').next()?, 16).ok();
        let node = by_link.get(std::ffi::OsStr::new(&format!("socket:[{}]", fields.get(9)?)))?;
        Some(((port(1)?, port(2)?), *node))
    };
    let lists = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().filter_map(|path| File::open(path).ok());
    lists.flat_map(|list| BufReader::new(list).lines().map_while(Result::ok).skip(1)).filter_map(owned).collect()
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
