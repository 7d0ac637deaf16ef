//! Applies the decisions of [`crate::net::backlogs`] to the open connections.

use std::sync::atomic::Ordering;

use jackdaw_broker_core::budget::LogThrottle;

use super::{Connections, Registry};
use crate::net::backlogs::Eviction;
use crate::net::unsent;

static LOG: LogThrottle = LogThrottle::new();

impl Registry {
    /// Records the memory of a connection's unread responses, which may evict this connection or others. `response_bytes` is
    /// `admin.response.max.bytes`.
    pub(crate) fn set_backlog(&self, id: u64, bytes: usize, response_bytes: usize, now_ms: u64) {
        let connections = &mut *self.connections.lock();
        let Some(known) = connections.by_id.get(&id).filter(|_| bytes > 0) else {
            return connections.backlogs.remove(id);
        };
        connections.backlogs.set(id, known.vitals.client(), bytes, known.vitals.activity.total().bytes_out, now_ms);
        let evictions = connections.backlogs.evict_excess(id, response_bytes);
        connections.evict(evictions, response_bytes, now_ms);
    }

    /// Closes connections that have stopped reading, if their responses hold memory that others need.
    pub(crate) fn check_backlogs(&self, response_bytes: usize, now_ms: u64) {
        let connections = &mut *self.connections.lock();
        let sent = |id: u64| connections.by_id.get(&id).map_or(0, |known| known.vitals.activity.total().bytes_out);
        let evictions = connections.backlogs.evict_stalled(sent, response_bytes, now_ms);
        connections.evict(evictions, response_bytes, now_ms);
    }

    /// The bytes of large unread responses that count against a request on connection `id`. At or above `limit`, this omits the
    /// amount by which the largest client's backlog exceeds this client's, because the largest client loses connections if the
    /// memory is needed.
    #[inline]
    pub(crate) fn unsent_bytes(&self, id: u64, limit: usize) -> usize {
        let bytes = unsent::bytes();
        if bytes < limit { bytes } else { bytes.saturating_sub(self.excess_over(id)) }
    }

    /// Waits until [`Registry::unsent_bytes`] is below `limit`.
    pub(crate) async fn unsent_below(&self, id: u64, limit: usize) {
        unsent::until(|| self.unsent_bytes(id, limit) < limit).await;
    }

    #[cold]
    fn excess_over(&self, id: u64) -> usize {
        let connections = self.connections.lock();
        connections.by_id.get(&id).map_or(0, |known| connections.backlogs.excess_over(&known.vitals.client()))
    }
}

impl Connections {
    fn evict(&self, evictions: Vec<Eviction>, response_bytes: usize, now_ms: u64) {
        for Eviction { connection, client, client_bytes } in evictions {
            let Some(known) = self.by_id.get(&connection) else { continue };
            if LOG.is_due(now_ms) {
                tracing::warn!(
                    principal = ?client.principal,
                    peer = %known.origin.address,
                    unread_bytes = client_bytes,
                    "closing connections of a client that is not reading its responses: unread responses fill the memory \
                     that admin.response.max.bytes={response_bytes} allows; fix the client, or raise the setting"
                );
            }
            known.vitals.is_evicted.store(true, Ordering::Relaxed);
            known.vitals.close("its unread responses hold memory that other clients need");
        }
    }
}
