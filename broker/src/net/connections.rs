//! The registry of open connections: enforces the connection limits, and closes idle and stalled connections.

mod unread;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::future::poll_fn;
use std::hash::Hash;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::Duration;

use futures_util::task::AtomicWaker;
use jackdaw_broker_core::limits;
use parking_lot::{Mutex, MutexGuard};

use super::backlogs::{Backlogs, Client, PROGRESS_MS};
use super::socket_handle::SocketHandle;
use crate::clients::activity::Activity;
use crate::metrics::scrape::{Labels, Scrape};

/// [`Vitals::active_ms`] of a connection that the broker is not reading, as when its frame waits for memory. It is not idle.
pub(crate) const HELD_UP: u64 = u64::MAX;
/// [`Vitals::active_ms`] of a connection whose requests are being handled. That time does not count against the client's
/// deadlines.
pub(crate) const BUSY: u64 = HELD_UP - 1;

/// The client library of a connection, as its first ApiVersions request of version 3 or later named it (KIP-511).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Software {
    /// The library's name, such as `apache-kafka-java` or `librdkafka`.
    pub name: Arc<str>,
    /// The library's version.
    pub version: Arc<str>,
}

impl Software {
    /// The most bytes that are kept of a name or version.
    const MAX_BYTES: usize = 128;

    /// Copies the name and the version, so that they do not keep their request in memory.
    pub(crate) fn new(name: &str, version: &str) -> Software {
        let bounded = |text: &str| Arc::from(&text[..text.floor_char_boundary(Software::MAX_BYTES)]);
        Software { name: bounded(name), version: bounded(version) }
    }
}

/// The state that a connection's task shares with the registry's periodic checks. Times are milliseconds of the coarse clock; 0
/// means unset.
#[derive(Default)]
pub(crate) struct Vitals {
    /// When the peer last sent or read a byte; [`HELD_UP`] or `BUSY` while the peer waits for the broker.
    pub(crate) active_ms: AtomicU64,
    /// The connection holds memory for a large incomplete frame, which other connections may be waiting for.
    pub(crate) holds_memory: AtomicBool,
    /// When the large incomplete frame last received memory or made progress.
    pub(crate) frame_progress_ms: AtomicU64,
    /// The incomplete frame is waiting for more memory from the request budget.
    pub(crate) waits_for_memory: AtomicBool,
    /// The connection must drop its unread responses immediately, because their memory is needed.
    pub(crate) is_evicted: AtomicBool,
    /// Reading from the connection is paused, because its client has exceeded a quota.
    pub(crate) is_paused: AtomicBool,
    /// The time since which the peer has read nothing, although responses are pending.
    pub(crate) stalled_since_ms: AtomicU64,
    /// The peer is another node of the cluster.
    is_of_node: AtomicBool,
    /// The listener determines whether the peer is a node or a client, so the first request need not be inspected.
    pub(crate) is_known: bool,
    pub(crate) software: OnceLock<Software>,
    pub(crate) activity: Activity,
    closing: AtomicBool,
    reason: Mutex<Option<&'static str>>,
    pub(crate) waker: AtomicWaker,
    pub(crate) socket: SocketHandle,
}

impl Vitals {
    /// The reason why this connection must close, or `None` if it may stay open.
    pub(crate) fn closing(&self) -> Option<&'static str> {
        self.closing.load(Ordering::Acquire).then(|| self.reason.lock().unwrap_or("closed"))
    }

    /// Waits until the connection is marked for closing.
    pub(crate) async fn closed(&self) {
        poll_fn(|cx| {
            self.waker.register(cx.waker());
            if self.closing().is_some() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    fn close(&self, reason: &'static str) {
        self.reason.lock().get_or_insert(reason);
        self.closing.store(true, Ordering::Release);
        self.waker.wake();
    }

    /// Records that the peer is not reading its responses. Keeps the start time of a stall that is already recorded.
    pub(crate) fn stall(&self, now_ms: u64) {
        let _ = self.stalled_since_ms.compare_exchange(0, now_ms.max(1), Ordering::Relaxed, Ordering::Relaxed);
    }

    pub(crate) fn is_of_node(&self) -> bool {
        self.is_of_node.load(Ordering::Relaxed)
    }

    /// The client that this connection's memory is charged to.
    pub(crate) fn client(&self) -> Client {
        self.activity.identity().map_or_else(Client::default, |identity| Client {
            principal: identity.principal.clone(),
            address: Some(identity.address.ip()),
            is_node: self.is_of_node(),
        })
    }

    /// Whether the broker waits for the rest of a large frame.
    fn owes_bytes(&self) -> bool {
        self.active_ms.load(Ordering::Relaxed) < BUSY
            && self.holds_memory.load(Ordering::Relaxed)
            && !self.is_paused.load(Ordering::Relaxed)
    }

    fn sends_slowly(&self, now_ms: u64) -> bool {
        self.owes_bytes()
            && !self.is_of_node()
            && now_ms.saturating_sub(self.frame_progress_ms.load(Ordering::Relaxed)) > PROGRESS_MS
    }

    fn quiet_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.active_ms.load(Ordering::Relaxed))
    }

    /// The reason to close this connection if it has missed a deadline.
    fn overdue(&self, now_ms: u64, idle_ms: u64) -> Option<&'static str> {
        if self.active_ms.load(Ordering::Relaxed) == BUSY {
            return None;
        }
        let stalled_ms = match self.stalled_since_ms.load(Ordering::Relaxed) {
            0 => 0,
            since => now_ms.saturating_sub(since),
        };
        let quiet_ms = self.quiet_ms(now_ms);
        if self.owes_bytes() && quiet_ms > limits::FRAME_PAUSE.as_millis() as u64 {
            Some("the client stalled while sending a large request")
        } else if stalled_ms > limits::WRITE_DEADLINE.as_millis() as u64 {
            Some("the client is not reading its responses")
        } else if quiet_ms > idle_ms {
            Some("the connection was idle for connections.max.idle.ms")
        } else {
            None
        }
    }
}

/// Why a new connection is refused.
#[derive(Clone, Debug, thiserror::Error, PartialEq, Eq)]
pub(crate) enum Refused {
    /// The broker has reached `max.connections`.
    #[error("max.connections={0} reached")]
    Total(usize),
    /// The listener has reached its own `max.connections`.
    #[error("listener.name.{}.max.connections={limit} reached", .listener.to_ascii_lowercase())]
    OfListener {
        /// The listener's name.
        listener: Arc<str>,
        /// The listener's connection limit.
        limit: usize,
    },
    /// The client's address has reached `max.connections.per.ip`.
    #[error("max.connections.per.ip={limit} reached by {address}")]
    PerAddress {
        /// The client's address.
        address: IpAddr,
        /// The connection limit for that address.
        limit: usize,
    },
    /// The broker is shutting down.
    #[error("the broker is shutting down")]
    Stopping,
}

/// The kinds of peers that connect to a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Comers {
    /// Only clients connect to the listener.
    Clients,
    /// Only nodes of the cluster connect to the listener.
    Nodes,
    /// Both clients and nodes connect. The first request of a connection identifies the kind of peer.
    Both,
}

/// The limits on open connections: in total, per listener, and per address.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Most {
    pub(crate) total: usize,
    pub(crate) of_listener: usize,
    pub(crate) per_address: usize,
}

/// The listener and peer address of a connection, and the connection limits that apply to it.
#[derive(Clone, Debug)]
pub(crate) struct Origin {
    pub(crate) listener: Arc<str>,
    pub(crate) address: IpAddr,
    pub(crate) most: Most,
}

struct RegisteredConnection {
    vitals: Arc<Vitals>,
    origin: Origin,
}

#[derive(Default)]
struct Connections {
    by_id: BTreeMap<u64, RegisteredConnection>,
    /// Connections that arrived above a limit and may come from a node. They do not count toward the limits until their first
    /// request identifies them.
    on_trial: BTreeSet<u64>,
    per_listener: HashMap<Arc<str>, usize>,
    per_address: HashMap<IpAddr, usize>,
    backlogs: Backlogs,
    stopping: bool,
}

impl Connections {
    /// The limits that one more connection from `origin` would exceed, if each limit were raised by `higher`.
    fn reached(&self, origin: &Origin, higher: usize) -> Vec<Refused> {
        let (listener, address, most) = (&origin.listener, origin.address, origin.most);
        let is_reached = |held: usize, limit: usize| held >= limit.saturating_add(higher);
        let total = is_reached(self.by_id.len() - self.on_trial.len(), most.total);
        let of_listener = is_reached(self.per_listener.get(listener).copied().unwrap_or(0), most.of_listener);
        let per_address = is_reached(self.per_address.get(&address).copied().unwrap_or(0), most.per_address);
        let refusals = [
            total.then_some(Refused::Total(most.total)),
            of_listener.then(|| Refused::OfListener { listener: listener.clone(), limit: most.of_listener }),
            per_address.then_some(Refused::PerAddress { address, limit: most.per_address }),
        ];
        refusals.into_iter().flatten().collect()
    }

    /// Frees capacity for a node's connection: for each limit that is reached, closes the client connection that has been idle
    /// longest.
    fn make_room(&self, origin: &Origin) -> Result<(), Refused> {
        if let Some(refused) = self.reached(origin, limits::PLACES_OF_NODES).pop() {
            return Err(refused);
        }
        for reached in self.reached(origin, 0) {
            let holds_it = |other: &Origin| match &reached {
                Refused::OfListener { listener, .. } => other.listener == *listener,
                Refused::PerAddress { address, .. } => other.address == *address,
                Refused::Total(_) | Refused::Stopping => true,
            };
            let clients = self.by_id.iter().filter(|(id, other)| {
                let is_of_node = other.vitals.is_of_node();
                !is_of_node
                    && other.vitals.closing().is_none()
                    && holds_it(&other.origin)
                    && !self.on_trial.contains(id)
            });
            if let Some((_, quietest)) =
                clients.min_by_key(|(_, client)| client.vitals.active_ms.load(Ordering::Relaxed))
            {
                quietest.vitals.close("a connection limit is reached: evicted to admit another node of the cluster");
            }
        }
        Ok(())
    }

    fn hold_place(&mut self, origin: &Origin) {
        *self.per_listener.entry(origin.listener.clone()).or_default() += 1;
        *self.per_address.entry(origin.address).or_default() += 1;
    }

    /// Admits a connection provisionally. If there are too many of those, closes the oldest, because a node identifies itself
    /// immediately.
    fn try_out(&mut self, id: u64) {
        if self.on_trial.len() >= limits::CONNECTIONS_ON_TRIAL {
            let oldest =
                self.on_trial.iter().filter_map(|id| self.by_id.get(id)).find(|it| it.vitals.closing().is_none());
            if let Some(oldest) = oldest {
                oldest.vitals.close(NOT_A_NODE);
            }
        }
        self.on_trial.insert(id);
    }
}

/// How many connections a scan copies each time that it takes the registry's lock.
const COPIED_AT_ONCE: usize = 256;

const NOT_A_NODE: &str = "a connection limit is reached, and the peer did not identify itself as a broker";

/// All connections of this broker.
#[derive(Default)]
pub struct Registry {
    next_id: AtomicU64,
    is_stopping: AtomicBool,
    connections: Mutex<Connections>,
}

impl Registry {
    /// Adds a gauge of the open connections of each listener that has any.
    pub(crate) fn collect(&self, scrape: &mut Scrape) {
        let per_listener = self.connections.lock().per_listener.clone();
        let mut series = scrape.gauges("kafka_server_socket_server_metrics_connection_count", "Open connections");
        for (listener, count) in per_listener {
            series.add(&Labels::new(&[("listener", &listener)]), count);
        }
    }

    /// Registers a new connection, if the limits allow. Nodes of the cluster are admitted above the limits, up to a bound, by
    /// evicting a client. On a listener for both, a connection above a limit is admitted provisionally until it identifies
    /// itself: see [`Registry::introduce`].
    pub(crate) fn enter(&self, origin: Origin, comers: Comers, now_ms: u64) -> Result<(u64, Arc<Vitals>), Refused> {
        let mut connections = self.connections.lock();
        if connections.stopping {
            return Err(Refused::Stopping);
        }
        let mut reached = connections.reached(&origin, 0);
        match comers {
            // On a listener that only nodes use, the listener's own limit applies to nodes.
            Comers::Nodes if !reached.iter().any(|it| matches!(it, Refused::OfListener { .. })) => {
                connections.make_room(&origin)?;
                reached.clear();
            }
            Comers::Nodes | Comers::Clients if !reached.is_empty() => return Err(reached.swap_remove(0)),
            _ => {}
        }
        // Id 0 is reserved for requests that arrived on no connection.
        let id = self.next_id.fetch_add(1, Ordering::Relaxed) + 1;
        let vitals = Arc::new(Vitals {
            active_ms: AtomicU64::new(now_ms),
            is_of_node: AtomicBool::new(comers == Comers::Nodes),
            is_known: comers != Comers::Both,
            activity: Activity::new(now_ms),
            ..Vitals::default()
        });
        if reached.is_empty() {
            connections.hold_place(&origin);
        } else {
            connections.try_out(id);
        }
        connections.by_id.insert(id, RegisteredConnection { vitals: vitals.clone(), origin });
        Ok((id, vitals))
    }

    /// Records whether the first request of a connection came from a node. A connection that was admitted provisionally, above a
    /// limit, is then either counted toward the limits or refused.
    pub(crate) fn introduce(&self, id: u64, is_of_node: bool) -> Result<(), Refused> {
        let mut connections = self.connections.lock();
        let Some(known) = connections.by_id.get(&id) else { return Ok(()) };
        known.vitals.is_of_node.store(is_of_node, Ordering::Relaxed);
        if !connections.on_trial.contains(&id) {
            return Ok(());
        }
        let origin = known.origin.clone();
        if is_of_node {
            connections.make_room(&origin)?;
        } else if let Some(refused) = connections.reached(&origin, 0).pop() {
            return Err(refused);
        }
        connections.on_trial.remove(&id);
        connections.hold_place(&origin);
        Ok(())
    }

    /// The state that an open connection shares with other tasks.
    pub(crate) fn vitals(&self, id: u64) -> Option<Arc<Vitals>> {
        self.connections.lock().by_id.get(&id).map(|known| known.vitals.clone())
    }

    /// All open connections, with their ids.
    pub(crate) fn all(&self) -> Vec<(u64, Arc<Vitals>)> {
        let mut all: Vec<(u64, Arc<Vitals>)> = Vec::new();
        loop {
            let (connections, count) = (self.connections.lock(), all.len());
            let rest = connections.by_id.range(all.last().map_or(0, |(id, _)| id + 1)..);
            all.extend(rest.take(COPIED_AT_ONCE).map(|(id, known)| (*id, known.vitals.clone())));
            MutexGuard::unlock_fair(connections);
            if all.len() - count < COPIED_AT_ONCE {
                return all;
            }
        }
    }

    /// Closes a connection, if it is still open.
    pub(crate) fn close(&self, id: u64, reason: &'static str) {
        if let Some(known) = self.connections.lock().by_id.get(&id) {
            known.vitals.close(reason);
        }
    }

    /// Closes all connections but those of other nodes, and returns them.
    pub(crate) fn close_clients(&self, reason: &'static str) -> Vec<Arc<Vitals>> {
        let all = self.all().into_iter().map(|(_, vitals)| vitals);
        all.filter(|it| !it.is_of_node()).inspect(|it| it.close(reason)).collect()
    }

    /// Removes a closed connection from the registry.
    pub(crate) fn leave(&self, id: u64) {
        let mut connections = self.connections.lock();
        let Some(RegisteredConnection { origin, .. }) = connections.by_id.remove(&id) else { return };
        connections.backlogs.remove(id);
        if !connections.on_trial.remove(&id) {
            give_back(&mut connections.per_listener, &origin.listener);
            give_back(&mut connections.per_address, &origin.address);
        }
    }

    /// The number of open connections.
    pub fn count(&self) -> usize {
        self.connections.lock().by_id.len()
    }

    /// Closes the connections that have missed a deadline.
    pub fn check(&self, now_ms: u64, idle_ms: u64) {
        let (all, on_trial) = (self.all(), self.connections.lock().on_trial.clone());
        let is_memory_short = all.iter().any(|(_, vitals)| vitals.waits_for_memory.load(Ordering::Relaxed));
        for (id, vitals) in &all {
            if let Some(reason) = vitals.overdue(now_ms, idle_ms) {
                vitals.close(reason);
            } else if is_memory_short && vitals.sends_slowly(now_ms) {
                vitals.close("the client stalled in a large request while others wait for queued.max.request.bytes");
            } else if on_trial.contains(id) && vitals.quiet_ms(now_ms) > limits::TRIAL.as_millis() as u64 {
                vitals.close(NOT_A_NODE);
            }
        }
    }

    /// Waits until no connection is open, or `at_most` has elapsed.
    pub async fn emptied(&self, at_most: Duration) {
        let empty = async {
            while self.count() > 0 {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        if tokio::time::timeout(at_most, empty).await.is_err() {
            tracing::warn!(connections = self.count(), "continuing shutdown with connections still open");
        }
    }

    /// Completes once shutdown has begun. It registers no waker, so only a connection's task may poll it: shutdown wakes those
    /// tasks.
    pub async fn stopping(&self) {
        poll_fn(|_| if self.is_stopping.load(Ordering::Acquire) { Poll::Ready(()) } else { Poll::Pending }).await;
    }

    /// Closes each connection once its pending requests have their responses, and refuses new connections.
    pub fn stop(&self) {
        self.is_stopping.store(true, Ordering::Release);
        let mut connections = self.connections.lock();
        connections.stopping = true;
        for known in connections.by_id.values() {
            known.vitals.close("the broker is shutting down");
        }
    }
}

/// Decrements the count at `key`, and removes the entry when it reaches zero.
fn give_back<K: Eq + Hash>(held: &mut HashMap<K, usize>, key: &K) {
    if let Some(count) = held.get_mut(key) {
        *count -= 1;
        if *count == 0 {
            held.remove(key);
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests;
