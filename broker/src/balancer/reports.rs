//! Reports this broker's load to the active controller. After the first report to a controller, an idle partition is not sent again.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::balancer::Mode;
use jackdaw_broker_core::controller::balancer::loads::{PartitionReport, Report};
use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_protocol::extensions::fields::{self, Extended, Json};
use jackdaw_protocol::messages::{AlterPartitionRequest, BrokerId};

use super::disks::{self, Mover};
use super::rounds::settings;
use crate::broker::Broker;
use crate::control_plane::call::call_controller;
use crate::partition::Partition;
use crate::spawn;
use crate::tasks::disk_round;
use crate::topics::ChangeError;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(5);
/// ISR changes share the connection, so one request stays small.
const PARTITIONS_PER_REQUEST: usize = 2_000;

/// A leader's partition at its last report.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Sample {
    leader_epoch: i32,
    size: Option<u64>,
    traffic: [u64; 2],
}

type Samples = HashMap<PartitionId, Sample>;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    // What the controller has stored; none if it needs a full report.
    let mut reported: Option<Samples> = None;
    let (mut last, mut mover) = (None, Mover::default());
    loop {
        broker.pause(CHECK_INTERVAL).await;
        let (image, now) = (broker.topics.image(), broker.clock.monotonic());
        let (settings, controller) = (settings(&broker, &image), broker.channel.controller_id());
        let is_needed = image.is_active(broker.node_id()) && image.brokers.len().max(broker.dir_handles().len()) > 1;
        drop(image);
        if !is_needed || last.is_some_and(|(at, to)| now < at + settings.report_interval && to == controller) {
            continue;
        }
        last = Some((now, controller));
        let own = broker.clone();
        mover = disk_round::run(broker.dir_handles(), move || mover.step(&own, &settings)).await.unwrap_or_default();
        // The controller's file may set another mode than this broker's, so only a setting for all brokers ends the reports.
        if settings.mode == Mode::Off && broker.topics.image().cluster_configs.contains_key("balancer.mode") {
            reported = None;
            continue;
        }
        let was_delta = reported.is_some();
        reported = report(&broker, reported).await;
        if was_delta && reported.is_none() {
            last = None;
        }
    }
}

/// Returns the new samples if the controller has stored them. One of an earlier release ignores them.
async fn report(broker: &Arc<Broker>, before: Option<Samples>) -> Option<Samples> {
    let (own, mut is_first) = (broker.clone(), before.is_none());
    let collect = move || (changes(&own, &before.unwrap_or_default()), disks::describe(&own));
    let ((samples, mut changed), mut disks) = spawn::blocking(collect).await.ok()?;
    loop {
        let partitions = changed.split_off(changed.len().saturating_sub(PARTITIONS_PER_REQUEST));
        let disks = changed.is_empty().then(|| std::mem::take(&mut disks));
        let report = Report { is_first: std::mem::take(&mut is_first), partitions, disks };
        let request = AlterPartitionRequest::default()
            .with_broker_id(BrokerId(broker.node_id()))
            .with_broker_epoch(broker.lifecycle.epoch())
            .with_field(fields::LOAD_REPORT, Json::of(&report));
        let response = call_controller(broker, &request, TIMEOUT).await.ok()?;
        response.field(fields::LOAD_IS_STORED).filter(|is_stored| *is_stored)?;
        if changed.is_empty() {
            return Some(samples);
        }
    }
}

fn changes(broker: &Broker, before: &Samples) -> (Samples, Vec<PartitionReport>) {
    let (registry, mut samples, mut changed) =
        (broker.topics.registry(), Samples::with_capacity(before.len()), Vec::new());
    for partition in registry.topics().flat_map(|topic| topic.partitions()).filter(|it| it.is_leader()) {
        let (id, sample) = ((partition.topic_id(), partition.index()), sample(partition));
        let earlier = before.get(&id);
        if earlier != Some(&sample) {
            let traffic = [0, 1].map(|at| earlier.map_or(0, |it| sample.traffic[at].saturating_sub(it.traffic[at])));
            changed.push(PartitionReport { id, size: sample.size, traffic });
        }
        samples.insert(id, sample);
    }
    (samples, changed)
}

fn sample(partition: &Partition) -> Sample {
    let log = partition.log();
    let is_intact = log.quarantine().is_none() && partition.dir_handle().is_available();
    let traffic = [partition.produced_bytes(), partition.consumed_bytes()];
    Sample { leader_epoch: partition.leader_epoch(), size: is_intact.then(|| log.size_bytes()), traffic }
}

/// On the active controller, stores the report of a broker in an epoch. Returns false if it needs a full report.
///
/// # Errors
/// This node is not the active controller.
pub(crate) fn receive(broker: &Broker, sender: (i32, i64), report: Option<Report>) -> Result<bool, ChangeError> {
    let (term, now) = (broker.cluster.leadership().borrow().term, broker.clock.monotonic());
    let image = broker.topics.store().active_catalog()?.image().clone();
    let settings = settings(broker, &image);
    if settings.mode == Mode::Off {
        return Ok(true); // a later report is rejected, and repeated in full
    }
    let mut loads = broker.members.loads.lock();
    loads.enter_term(term, now);
    loads.advance(&image, settings.load_window, now);
    Ok(report.is_some_and(|report| loads.add(&image, sender, report)))
}
