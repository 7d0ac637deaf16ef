//! Drives `jackdaw_broker_core::health`, whose header has the rules. A degraded log directory takes these steps:
//!
//! 1. `monitor` samples each directory. Heartbeats carry the delays to the controller, and those of the other brokers back.
//! 2. After the verdict, an active controller on its node resigns, and its leaders begin a handover.
//! 3. Heartbeats name its partitions, those that it leads only once their handover has ended. `controller` removes the replicas from
//!    their ISRs.
//! 4. Its fetches are marked, so that leaders readmit it only to an ISR that is too small (`partition/leader.rs`). Elections need
//!    the ISR, so none undoes the decision.
//! 5. A broker that cannot learn of its replacement checks with another one, and disconnects its `clients`.
//!
//! All of it runs on the runtime of the heartbeats, and touches no disk. A controller of version 0.2.0 reports no delays, so nothing is
//! degraded during an upgrade from it.

mod clients;
pub(crate) mod controller;
mod monitor;
mod resignation;
mod verdicts;

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::health::step_down;
use jackdaw_broker_core::metadata::election::least;
use jackdaw_protocol::delay_report::DelayReport;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::BrokerHeartbeatResponse;
use tokio::sync::watch;

use crate::broker::Broker;
use crate::partition::{DirHandle, Partition};

pub(crate) use monitor::check_directories;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (doubt, is_in_doubt) = watch::channel(false);
    tokio::join!(monitor::run(&broker, doubt), clients::run(&broker, is_in_doubt));
}

/// Stores what the controller has reported about the other brokers.
pub(super) fn note_response(broker: &Broker, response: &BrokerHeartbeatResponse) {
    let Some(report) = response.field(fields::CLUSTER_DELAYS).and_then(|it| it.parse::<DelayReport>().ok()) else {
        return;
    };
    let mut delays = broker.lifecycle.delays.lock();
    let delay = report.delay_ms.map(|ms| (Duration::from_millis(ms), broker.clock.monotonic()));
    (delays.peers.delay, delays.peers.verdicts) = (delay.or(delays.peers.delay), report.verdicts);
    delays.degraded = report.degraded;
}

/// The replicas on degraded directories that can leave their ISRs.
pub(super) fn leaving_replicas(broker: &Broker) -> Vec<Arc<Partition>> {
    if !broker.dir_handles().iter().any(|handle| handle.health.is_degraded()) {
        return Vec::new();
    }
    replicas_that_can_leave(broker, |it| it.health.is_degraded())
}

/// The replicas in the selected directories whose ISRs do not need them.
fn replicas_that_can_leave(broker: &Broker, is_selected: impl Fn(&DirHandle) -> bool) -> Vec<Arc<Partition>> {
    let (registry, node) = (broker.topics.registry(), broker.node_id());
    let defaults = least(&registry.image, election_defaults(&broker.config()));
    let mut replicas = Vec::new();
    for topic in registry.topics() {
        let can_leave = |replica: &&Arc<Partition>| {
            let partition = topic.image.partitions.get(replica.index() as usize);
            is_selected(&replica.dir_handle())
                && partition.is_some_and(|it| step_down::may_leave(&registry.image, &topic.image, it, node, defaults))
        };
        replicas.extend(topic.partitions().filter(can_leave).cloned());
    }
    replicas
}
