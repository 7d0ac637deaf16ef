//! Which clients hold memory in unread responses, and which connections to close when they hold too much.
//!
//! A connection reports its backlog after it has written what it can, and only above [`UNCOUNTED_BYTES`]. So the bound
//! covers every API, and a response that the socket takes at once never gets here. In multiples of
//! `admin.response.max.bytes`:
//!
//! - Above one, connections that have stopped reading are closed, unless they hold little of it.
//! - At two, lists are rejected and large Metadata responses wait (`unsent.rs`), but not because of the
//!   [excess](Backlogs::excess_over) of one other client.
//! - Above three, the client that holds the most loses connections at once.
//!
//! Nodes of the cluster never lose a connection for what clients hold. But a client can pose as a node on a listener that both
//! use, so that protection ends if nodes hold more than half of the bound.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use jackdaw_broker_core::limits::UNSENT_RESPONSES;

/// The backlog that a connection may have without being counted.
pub(crate) const UNCOUNTED_BYTES: usize = 64 * 1024;
/// While memory is short, a connection that holds some must transfer this much every [`PROGRESS_MS`].
pub(crate) const PROGRESS_BYTES: usize = 64 * 1024;
pub(super) const PROGRESS_MS: u64 = 5_000;
/// A low limit on lists must not close the connections of other APIs.
const MIN_TOTAL_BYTES: usize = 32 * 1024 * 1024;
/// Connections without progress may always hold this fraction of the bound.
const STALLED_DIVISOR: usize = 12;

/// The most that all backlogs may hold.
fn bound(response_bytes: usize) -> usize {
    response_bytes.saturating_mul(UNSENT_RESPONSES + 1).max(MIN_TOTAL_BYTES)
}

/// The connections of one principal from one address. The client id is no part of it, because a client chooses that.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct Client {
    pub(super) principal: Arc<str>,
    pub(super) address: Option<IpAddr>,
    pub(super) is_node: bool,
}

struct Backlog {
    client: Client,
    bytes: usize,
    /// When it last made progress, and the bytes that had been sent on it by then.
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
    /// What all connections of that client held.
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

    /// How much more than `client` the largest holder has.
    pub(super) fn excess_over(&self, client: &Client) -> usize {
        self.by_size.last().map_or(0, |(most, _)| most - self.held_by(client))
    }

    /// Restores the bound after the backlog of `grown` has grown. A single backlog may exceed it, or a response of that
    /// size could never be sent.
    pub(super) fn evict_excess(&mut self, grown: u64, response_bytes: usize) -> Vec<Eviction> {
        let limit = bound(response_bytes);
        // Other tasks release their memory only when they next run. If they lag, the caller's own has to go.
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

    /// Notes which connections make progress, and evicts others until less than `response_bytes` is held.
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
        // Consumers pause between polls. Closing them is useless if connections that do read hold nearly everything.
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
