//! The checks behind `/livez`, `/readyz` and `/readyz/isr`. Each returns a reason for the body: `Ok` is status 200, and `Err` is 503.

use std::time::Duration;

use jackdaw_broker_core::metadata::image::Image;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::broker::Broker;
use crate::partition::ClientAccess;
use crate::spawn;

/// A node whose request workers run no task for this long is not live.
const WORKERS_TIMEOUT: Duration = Duration::from_secs(5);

/// Where a node is between its startup and its exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Starting, with the step that it is in.
    Starting(&'static str),
    Serving,
    Stopping,
}

/// Whether the process works, or only a restart can help. A long recovery or shutdown is live, and so is a node that waits
/// for others. `broker` is `None` early in the startup.
pub(super) async fn liveness(phase: Phase, broker: Option<&Broker>, workers: &Handle) -> Result<String, String> {
    let (Phase::Serving, Some(broker)) = (phase, broker) else { return Ok(transition(phase)) };
    broker.topics.quorum().check_running().map_err(|error| error.to_string())?;
    match tokio::time::timeout(WORKERS_TIMEOUT, workers.spawn(spawn::boxed(async {}))).await {
        Ok(_) => Ok("running".to_owned()),
        Err(_) => Err(format!("the request workers have run no task for {} s", WORKERS_TIMEOUT.as_secs())),
    }
}

/// Whether the node serves in its role. A broker stays ready without a controller, because it still serves its partitions.
pub(super) fn readiness(phase: Phase, broker: Option<&Broker>) -> Result<String, String> {
    let (Phase::Serving, Some(broker)) = (phase, broker) else { return Err(transition(phase)) };
    broker.topics.quorum().check_running().map_err(|error| error.to_string())?;
    let node = broker.node_id();
    let controller = broker.cluster.active_controller().map(|active| format!("the active controller is {}", active.id));
    let no_controller = "no active controller is known";
    if !broker.cluster.roles().broker {
        let controller = controller.ok_or(no_controller)?;
        return Ok(format!("controller {node} is serving; {controller}"));
    }
    if broker.topics.is_stalled() {
        return Err(format!("broker {node} has stopped applying metadata"));
    }
    if broker.topics.view().client_access() == ClientAccess::Closed {
        return Err(format!("broker {node} was replaced as a leader, and has not applied that metadata"));
    }
    if !broker.dir_handles().iter().any(|handle| handle.is_available()) {
        return Err("all log directories are offline".to_owned());
    }
    let controller = controller.as_deref().unwrap_or(no_controller);
    match broker.topics.image().broker_of_epoch(node, broker.lifecycle.epoch()) {
        None => Err(format!("broker {node} is not registered yet; {controller}")),
        Some(own) if own.fenced => Err(format!("broker {node} is fenced; {controller}")),
        Some(own) if own.in_controlled_shutdown => Err(transition(Phase::Stopping)),
        Some(_) => Ok(format!("broker {node} is serving; {controller}")),
    }
}

/// Whether this broker's replicas are in their ISRs, so that another broker can be stopped.
#[derive(Default)]
pub(super) struct IsrCheck {
    /// The last result, with the version of the metadata that it is for. Probes of an idle cluster scan no partitions.
    last: Mutex<Option<(u64, Result<(), String>)>>,
}

impl IsrCheck {
    pub(super) fn run(&self, broker: &Broker) -> Result<(), String> {
        let image = broker.topics.image();
        let mut last = self.last.lock();
        last.take_if(|(version, _)| *version != image.version);
        last.get_or_insert_with(|| (image.version, check_isr(&image, broker.node_id()))).1.clone()
    }
}

/// A replica cannot catch up without a leader, and one that a reassignment is adding was never in the ISR.
fn check_isr(image: &Image, node: i32) -> Result<(), String> {
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    let expected =
        partitions.filter(|it| it.leader >= 0 && it.replicas.contains(&node) && !it.adding().contains(&node));
    // The topics are not named, because this listener has no authorization.
    match expected.filter(|partition| !partition.isr.contains(&node)).count() {
        0 => Ok(()),
        behind => Err(format!("broker {node} is not in the ISR of {behind} of its partitions")),
    }
}

fn transition(phase: Phase) -> String {
    match phase {
        Phase::Starting(step) => format!("starting: {step}"),
        Phase::Serving | Phase::Stopping => "shutting down".to_owned(),
    }
}
