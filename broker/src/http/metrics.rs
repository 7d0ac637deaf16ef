//! The metrics that are read at scrape time, and the list of all parts that add metrics.
//!
//! A scrape takes no lock that is held during disk IO. What may wait for a disk or for another node is read in the
//! background (`sampler`, `probe`), one reading at a time, and only when a scrape begins.
//!
//! - `partitions`, `controller`, `balancer`, `quorum`: the metadata and the local replicas.
//! - `lag` reads the groups and their lag, and `groups` renders them. `mirrors`: the state and lag of mirrors.
//! - `tiering`: the sizes and upload lag of tiered partitions, and the requests to the object store.
//!   `restore`: what a restore would lose. `diskless`: shared objects and the fallback.
//! - `disks`: log directories and corruption. `node`: the cleaner, quotas, connections and certificates. `process`: CPU,
//!   memory and descriptors.
//!
//! The metrics listener (`http/server.rs`) has its own runtime, and serves from before the log directories are opened
//! until they are closed. This module calls each part, which writes its metrics straight into the response
//! (`metrics/scrape.rs`).
//!
//! # Invariants
//!
//! - One node reports each value of the cluster: a partition's leader, a group's coordinator, or the active controller.
//!   So sums over all nodes are right. An unknown value has no series.
//! - A coordinator gets high watermarks and the timestamps of unread records from the leaders, with a tagged field in
//!   ListOffsets (`replication/leader_offsets.rs`). It keeps a timestamp while the group stays at that offset, so an
//!   idle log is read once.

mod balancer;
mod controller;
mod diskless;
mod disks;
mod groups;
mod lag;
mod mirrors;
mod node;
mod partitions;
mod probe;
pub(crate) mod process;
mod quorum;
mod rates;
pub(crate) mod restore;
pub(crate) mod sampler;
mod tiering;

use std::sync::Arc;

use crate::broker::Broker;
use crate::metrics::scrape::Scrape;
use crate::metrics::{racks, syncs, traffic};
use disks::DirState;
use lag::Lag;
use rates::Rates;

/// What was read in the background for one scrape.
pub(crate) struct Readings {
    /// One for each of [`Broker::dir_handles`].
    dirs: Vec<DirState>,
    lag: Option<Arc<Lag>>,
    rates: Rates,
}

/// The broker's metrics in the OpenMetrics format, without groups, rates and the process. Waits for the disks.
///
/// # Errors
/// A metric cannot be encoded.
#[cfg(test)]
pub(crate) fn text(broker: &Broker) -> Result<String, std::fmt::Error> {
    let dirs = broker.dir_handles().iter().map(|handle| DirState::read(handle)).collect();
    render(
        broker,
        &Readings { dirs, lag: None, rates: Rates::default() },
        Scrape::new(crate::metrics::scrape::Format::OpenMetrics),
    )
}

/// Adds the metrics of every part of the broker to `scrape`, and returns the response.
pub(crate) fn render(broker: &Broker, readings: &Readings, mut scrape: Scrape) -> Result<String, std::fmt::Error> {
    let hosted = broker.topics.registry();
    controller::collect(&mut scrape, broker, &hosted.image);
    balancer::collect(&mut scrape, broker);
    quorum::collect(&mut scrape, broker, &readings.rates);
    partitions::collect(&mut scrape, broker, &hosted);
    groups::collect(&mut scrape, broker, &hosted.image, readings.lag.as_deref());
    broker.share_leader.counters.collect(&mut scrape);
    broker.share_leader.drops.collect(broker.clock.monotonic().as_millis() as u64, &mut scrape);
    mirrors::collect(&mut scrape, broker, &hosted);
    tiering::collect(&mut scrape, broker, &hosted);
    restore::collect(&mut scrape, broker, &hosted);
    diskless::collect(&mut scrape, broker.tiering.as_deref());
    disks::collect(&mut scrape, broker, &readings.dirs);
    node::collect(&mut scrape, broker);
    broker.metrics.register_retention(scrape.registry());
    broker.requests.collect(&mut scrape);
    broker.worker_load.collect(broker.clock.monotonic(), &mut scrape);
    broker.connections.collect(&mut scrape);
    broker.clients.collect(&mut scrape);
    broker.schemas.collect(&broker.topics, &mut scrape);
    traffic::collect(&hosted, &mut scrape);
    racks::collect(&hosted, broker.clients.rack.is_some(), &mut scrape);
    syncs::collect(&broker.topics, &mut scrape);
    syncs::collect_degraded(&broker.topics, &broker.lifecycle.delays.lock(), &mut scrape);
    scrape.finish()
}

#[cfg(test)]
mod tests;
