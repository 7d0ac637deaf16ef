//! Tracks the memory that each client holds in unread responses, and selects the connections to close when the total is too high.
//!
//! A connection's *backlog* is the memory of its unsent responses. The connection reports it after writing what it can, and only
//! above [`UNCOUNTED_BYTES`]. So the limit on the total covers every API, and a response that the socket accepts immediately is
//! never counted. The thresholds for the total, in multiples of `admin.response.max.bytes`:
//!
//! - Above one, connections that have stopped reading are closed, unless they hold little of the total.
//! - At two, list requests are rejected and large Metadata responses wait (`unsent.rs`), but not because of the
//!   [excess](Backlogs::excess_over) of one other client.
//! - Above three, the client that holds the most loses connections at once.
//!
//! Nodes of the cluster never lose a connection because of the memory that clients hold. But a client can pose as a node on a
//! listener that both use, so that protection ends if nodes hold more than half of the highest threshold.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use jackdaw_broker_core::limits::UNSENT_RESPONSES;

/// The backlog that a connection may have without being counted.
pub(crate) const UNCOUNTED_BYTES: usize = 64 * 1024;
/// While memory is short, a connection that holds memory must transfer this many bytes every [`PROGRESS_MS`].
pub(crate) const PROGRESS_BYTES: usize = 64 * 1024;
pub(super) const PROGRESS_MS: u64 = 5_000;
/// The lowest value of [`bound`], so that a low `admin.response.max.bytes` does not close the connections of other APIs.
const MIN_TOTAL_BYTES: usize = 32 * 1024 * 1024;
/// Stalled connections are not closed while their backlogs total at most [`bound`] divided by this.
const STALLED_DIVISOR: usize = 12;

/// The maximum total size of all backlogs, in bytes.
fn bound(response_bytes: usize) -> usize {
    response_bytes.saturating_mul(UNSENT_RESPONSES + 1).max(MIN_TOTAL_BYTES)
}

/// The connections of one principal from one address. The client id is not included, because a client can choose it freely.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Client {
    pub(super) principal: Arc<str>,
    pub(super) address: Option<IpAddr>,
    pub(super) is_node: bool,
}

struct Backlog {
    client: Client,
    bytes: usize,
    /// When the connection last made progress, and how many bytes had been sent on it by then.
    progress_ms: u64,
    sent: u64,
}

/// The backlogs of all connections, by connection id.
#[derive(Default)]
pub(super) struct Backlogs {
    open: HashMap<u64, Backlog>,
    by_client: HashMap<Client, usize>,
    by_size: BTreeSet<(usize, Client)>,
    total: usize,
    /// The bytes of evicted connections whose tasks have not ended yet.
    evicted: HashMap<u64, usize>,
}

/// A connection to close.
pub(super) struct Eviction {
    pub(super) connection: u64,
    pub(super) client: Client,
    /// The total backlog of all connections of the client, before the eviction.
    pub(super) client_bytes: usize,
}

impl Backlogs {
    /// Records the backlog of a connection on which `sent` bytes have been sent so far.
    pub(super) fn set(&mut self, id: u64, client: Client, bytes: usize, sent: u64, now_ms: u64) {
        if self.evicted.contains_key(&id) {
            return;
        }
        let (progress_ms, sent) = self.take(id).map_or((now_ms, sent), |old| (old.progress_ms, old.sent));
        self.recount(&client, 0, bytes);
        self.open.insert(id, Backlog { client, bytes, progress_ms, sent });
    }

    /// Forgets a connection that has caught up or closed.
    pub(super) fn remove(&mut self, id: u64) {
        self.take(id);
        self.evicted.remove(&id);
    }

    /// By how many bytes the backlog of the largest client exceeds that of `client`.
    pub(super) fn excess_over(&self, client: &Client) -> usize {
        self.by_size.last().map_or(0, |(most, _)| most - self.held_by(client))
    }

    /// Evicts connections until the total is within the bound, after the backlog of connection `grown` has increased. A single
    /// backlog may exceed the bound, or a response of that size could never be sent.
    pub(super) fn evict_excess(&mut self, grown: u64, response_bytes: usize) -> Vec<Eviction> {
        let limit = bound(response_bytes);
        // An evicted connection releases its memory only when its task next runs. If much memory is still held that way, prefer
        // to evict `grown`, whose task is running now.
        let is_lagging = self.total > limit && self.evicted.values().sum::<usize>() > limit / 4;
        let mut evictions = Vec::new();
        while self.total > limit && self.open.len() > 1 {
            let of_nodes: usize = self.by_size.iter().filter(|(_, it)| it.is_node).map(|(bytes, _)| bytes).sum();
            let largest = self.by_size.iter().rfind(|(_, it)| it.is_node == (of_nodes > limit / 2));
            let Some((_, largest)) = largest else { break };
            let own = self.open.iter().filter(|(_, backlog)| backlog.client == *largest);
            let ranks = own.map(|(&id, backlog)| ((id == grown) != is_lagging, backlog.progress_ms, id));
            let Some((.., id)) = ranks.min() else { break };
            evictions.extend(self.evict(id));
        }
        evictions
    }

    /// Records which connections make progress, and evicts stalled ones until the total backlog is below `response_bytes`.
    pub(super) fn evict_stalled(
        &mut self,
        sent: impl Fn(u64) -> u64,
        response_bytes: usize,
        now_ms: u64,
    ) -> Vec<Eviction> {
        let mut stalled = Vec::new();
        for (&id, backlog) in &mut self.open {
            let sent = sent(id);
            if sent >= backlog.sent + PROGRESS_BYTES as u64 {
                (backlog.progress_ms, backlog.sent) = (now_ms, sent);
            } else if !backlog.client.is_node && now_ms.saturating_sub(backlog.progress_ms) > PROGRESS_MS {
                stalled.push((self.by_client.get(&backlog.client).copied(), backlog.bytes, id));
            }
        }
        stalled.sort_unstable();
        // A consumer may only be pausing between polls, so keep stalled connections if closing them would free little memory.
        let mut stalled_bytes: usize = stalled.iter().map(|(_, bytes, _)| bytes).sum();
        let mut evictions = Vec::new();
        while self.total >= response_bytes
            && stalled_bytes > bound(response_bytes) / STALLED_DIVISOR
            && let Some((_, bytes, id)) = stalled.pop()
        {
            stalled_bytes -= bytes;
            evictions.extend(self.evict(id));
        }
        evictions
    }

    fn evict(&mut self, connection: u64) -> Option<Eviction> {
        let Backlog { client, bytes, .. } = self.take(connection)?;
        self.evicted.insert(connection, bytes);
        Some(Eviction { connection, client_bytes: self.held_by(&client) + bytes, client })
    }

    fn take(&mut self, id: u64) -> Option<Backlog> {
        let backlog = self.open.remove(&id)?;
        self.recount(&backlog.client, backlog.bytes, 0);
        Some(backlog)
    }

    fn held_by(&self, client: &Client) -> usize {
        self.by_client.get(client).copied().unwrap_or(0)
    }

    fn recount(&mut self, client: &Client, released: usize, added: usize) {
        self.total = self.total - released + added;
        let old = self.by_client.remove(client).unwrap_or(0);
        self.by_size.remove(&(old, client.clone()));
        let new = old - released + added;
        if new > 0 {
            self.by_client.insert(client.clone(), new);
            self.by_size.insert((new, client.clone()));
        }
    }
}

#[cfg(test)]
mod tests;
