//! The misuse detectors of one connection. They are local to its task, so a handler reaches them without a lock.

use std::cell::RefCell;
use std::sync::Arc;

use jackdaw_protocol::extensions::OWN_SOFTWARE_NAME;
use jackdaw_protocol::records::Batch;

use super::activity::{Identity, bounded};
use super::observation::Observation;
use super::patterns::{
    Batching, Commits, Fetches, Listings, Oversized, Pipelining, Position, Sampling, SinglePartition,
};
use super::{Clients, Sample};
use crate::net::connections::Vitals;
use crate::partition::Partition;
use crate::partition::traffic::Locality;

/// A connection that closes within this time, with one record or its retry, was opened for that record.
const SHORT_CONNECTION_MS: u64 = 10_000;
const SHORT_CONNECTION_RECORDS: u64 = 2;
/// Larger batches are not copied for the hot key detector.
const MAX_SAMPLE_BYTES: usize = 2 << 20;

tokio::task_local! {
    // Boxed, because each poll of the task moves the value.
    static MONITOR: Box<RefCell<Monitor>>;
}

pub(crate) struct Monitor {
    connection: u64,
    vitals: Arc<Vitals>,
    clients: Arc<Clients>,
    batching: Batching,
    pipelining: Pipelining,
    sampling: Sampling,
    listings: Listings,
    commits: Commits,
    fetches: Fetches,
    /// Whether the connection has sent a telemetry request.
    pub(crate) uses_telemetry: bool,
    /// Where the connection's address is.
    pub(super) locality: Locality,
}

/// Runs the task of a connection with its monitor.
pub(crate) fn scope<F: Future>(monitor: Box<RefCell<Monitor>>, serve: F) -> impl Future<Output = F::Output> {
    MONITOR.scope(monitor, serve)
}

/// Calls `observe` with the monitor of the current task. Requests that this node sends to itself have none.
#[inline]
pub(crate) fn with(observe: impl FnOnce(&mut Monitor)) {
    let _ = MONITOR.try_with(|monitor| observe(&mut monitor.borrow_mut()));
}

/// The client of the current task's connection.
pub(crate) fn client() -> Option<Arc<Identity>> {
    MONITOR.try_with(|monitor| monitor.borrow().vitals.activity.identity()).ok().flatten()
}

impl Monitor {
    pub(crate) fn new(connection: u64, vitals: Arc<Vitals>, clients: Arc<Clients>, locality: Locality) -> Monitor {
        Monitor {
            connection,
            vitals,
            clients,
            batching: Batching::default(),
            pipelining: Pipelining::default(),
            sampling: Sampling::default(),
            listings: Listings::default(),
            commits: Commits::default(),
            fetches: Fetches::default(),
            uses_telemetry: false,
            locality,
        }
    }

    /// Observes a valid batch of a Produce request. `is_alone` means that the request has no other, and `in_flight` counts the
    /// connection's requests without a response.
    #[inline]
    pub(crate) fn produced(&mut self, partition: &Arc<Partition>, batch: &Batch, is_alone: bool, in_flight: usize) {
        let now_ms = || self.clients.now_ms();
        let (records, bytes) = (u64::from(batch.header().record_count().unsigned_abs()), batch.bytes().len());
        if let Some(observation) = self.batching.batch(records, bytes as u64, is_alone, &now_ms) {
            self.report(observation.of_topic(Some(partition.topic().clone())));
        }
        let single = SinglePartition { partition: Arc::as_ptr(partition).addr(), bytes: bytes as u64, in_flight };
        let single = (is_alone && batch.header().producer_id() >= 0).then_some(single);
        if let Some(observation) = self.pipelining.request(single, &now_ms) {
            self.report(observation.of_topic(Some(partition.topic().clone())));
        }
        if let Some(records) = self.sampling.batch(records, &now_ms) {
            self.sample(partition, batch.bytes(), records);
        }
    }

    #[cold]
    fn sample(&self, partition: &Arc<Partition>, batch: &[u8], records: u64) {
        if batch.len() <= MAX_SAMPLE_BYTES
            && let Some(client) = self.vitals.activity.identity()
            && let Ok(slot) = self.clients.sampler.try_reserve()
        {
            // A slice would keep the whole read buffer in memory.
            let (partition, batch) = (partition.clone(), batch.to_vec());
            slot.send(Sample { connection: self.connection, client, partition, batch, records });
        }
    }

    /// Observes a Metadata request for all topics.
    pub(crate) fn listed_topics(&mut self) {
        if let Some(observation) = self.listings.request(&|| self.clients.now_ms())
            && !self.is_own_tool()
        {
            self.report(observation);
        }
    }

    /// Observes an offset commit: see [`Commits::commit`].
    #[inline]
    pub(crate) fn committed(&mut self, group: &str, position: Position, lag: impl FnOnce() -> u64) {
        if let Some(observation) = self.commits.commit(position, lag, &|| self.clients.now_ms()) {
            self.report(observation.of_group(bounded(group)));
        }
    }

    /// Observes a fetched batch that exceeds the fetch size.
    pub(crate) fn fetched_oversized(&mut self, read: &Oversized, topic: impl FnOnce() -> Option<Arc<str>>) {
        if let Some(observation) = self.fetches.oversized(read, &|| self.clients.now_ms())
            && !self.is_own_tool()
        {
            self.report(observation.of_topic(topic()));
        }
    }

    /// Observes that a group has admitted a new member, and now has `size` members.
    pub(crate) fn joined(&self, group: &str, size: usize) {
        let Some(client) = self.vitals.activity.identity() else { return };
        let now_ms = self.clients.now_ms();
        let observation = self.clients.findings.lock().new_member(&client, bounded(group), size as u64, now_ms);
        if let Some(observation) = observation {
            self.clients.report(&client, observation);
        }
    }

    /// The console lists topics for each of its viewers, and reads single batches for their timestamps.
    fn is_own_tool(&self) -> bool {
        self.vitals.software.get().is_some_and(|software| &*software.name == OWN_SOFTWARE_NAME)
    }

    #[cold]
    fn report(&self, observation: Observation) {
        if let Some(client) = self.vitals.activity.identity() {
            self.clients.report(&client, observation);
        }
    }
}

/// The connection has closed.
impl Drop for Monitor {
    fn drop(&mut self) {
        let (activity, now_ms) = (&self.vitals.activity, self.clients.now_ms());
        if self.uses_telemetry {
            self.clients.telemetry.disconnected(self.connection, now_ms);
        }
        if (1..=SHORT_CONNECTION_RECORDS).contains(&self.sampling.total_records())
            && activity.age_ms(now_ms) < SHORT_CONNECTION_MS
            && let Some(client) = activity.identity()
        {
            let observation = self.clients.findings.lock().short_connection(&client, now_ms);
            if let Some(observation) = observation {
                self.clients.report(&client, observation);
            }
        }
    }
}
