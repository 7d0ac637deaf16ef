//! With a positive `crash.leader.election.wait.ms`, a crashed replica that no other one confirms *suspends* its eligibility while
//! another eligible replica is down.
//!
//! It leaves the ELR, so the absent replica leads when it returns. Until some replica leads, nothing can be committed, and this
//! one has as much as before. So the broker repeats the comparison, and resumes the eligibility if another replica confirms it.
//! The same holds if the absent replica is elected with an offline log; the controller then moves the leadership to the ELR.
//! Meanwhile a crashed replica waits for this one, and yields to its longer log. `stored_suspensions` covers restarts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::log_election::PartitionId;
use jackdaw_broker_core::controller::registration::successors::{Successor, Suspension, awaited_by};
use jackdaw_broker_core::controller::registration::suspects::REPORTED_AT_ONCE;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::extensions::{RESUME_TAG, SUSPEND_TAG, write_partition_values, write_partitions};

use super::{Verdict, is_eligible, locate, partition_image, stored_suspensions, verdicts};
use crate::broker::Broker;
use crate::cluster::state::Refused;
use crate::control_plane::lifecycle::register_with;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The time between two comparisons while no broker returns.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);
/// The number of partitions that the warning names.
const NAMED_PARTITIONS: usize = 5;

/// How long only eligible replicas can confirm a log.
pub(super) fn wait(broker: &Broker) -> Duration {
    let ms = broker.config().get("crash.leader.election.wait.ms").and_then(|ms| ms.trim().parse().ok());
    ms.map_or(Duration::MAX, Duration::from_millis)
}

pub(super) async fn suspend(broker: &Arc<Broker>, suspensions: &[(PartitionId, Suspension)]) -> Result<(), Refused> {
    for report in suspensions.chunks(REPORTED_AT_ONCE) {
        let partitions: Vec<PartitionId> = report.iter().map(|(id, _)| *id).collect();
        log_suspension(broker, &partitions);
        register_with(broker, SUSPEND_TAG, write_partitions(&partitions)).await?;
    }
    Ok(())
}

fn log_suspension(broker: &Broker, partitions: &[PartitionId]) {
    let image = broker.topics.image();
    let located = partitions.iter().filter_map(|id| partition_image(&image, *id));
    let awaited: BTreeSet<i32> = located.flat_map(|it| awaited_by(it, broker.node_id())).collect();
    let name = |(id, index): &PartitionId| Some(format!("{}-{index}", image.topic_by_id(*id)?.name));
    let named: Vec<String> = partitions.iter().filter_map(name).take(NAMED_PARTITIONS).collect();
    tracing::warn!(
        partitions = partitions.len(),
        first = named.join(","),
        awaited_brokers = ?awaited,
        wait_ms = wait(broker).as_millis(),
        "no other replica confirms these logs after an unclean shutdown, and an eligible replica is down or lacks its disk; \
         they do not lead until it returns. If all replicas have crashed, a third one can confirm them after \
         crash.leader.election.wait.ms. To stop waiting, run `jackdaw topic elect --unclean`"
    );
}

/// Whether this broker has suspended its eligibility, and nothing was committed since.
pub(super) fn can_resume(broker: &Broker, image: &Image, id: PartitionId) -> bool {
    let suspension = broker.lifecycle.suspensions.lock().get(&id).copied();
    suspension.is_some_and(|suspension| {
        locate(broker, image, id).is_some_and(|(partition, rules)| suspension.can_resume(partition, rules))
    })
}

/// Repeats the comparison whenever a broker returns and when the wait ends, until no suspension is left.
pub(crate) async fn run(broker: Arc<Broker>) {
    let (node, mut compared, mut retry_at) = (broker.node_id(), None, Duration::ZERO);
    let (mut version, began) = (None, broker.clock.monotonic());
    while !broker.lifecycle.suspensions.lock().is_empty() && !broker.lifecycle.is_stopping() {
        let (image, is_retry_due) = (broker.topics.image(), broker.clock.monotonic() >= retry_at);
        let is_wait_over = broker.clock.monotonic().saturating_sub(began) >= wait(&broker);
        if version.replace((image.version, is_wait_over)) != Some((image.version, is_wait_over)) || is_retry_due {
            let mut due = remaining(&broker, &image);
            due.retain(|id, _| can_resume(&broker, &image, *id) && !is_eligible(&image, *id, node));
            let brokers: Vec<_> = image.brokers.values().map(|it| (it.registration.epoch, it.fenced)).collect();
            let state = (due, brokers, is_wait_over);
            if compared.as_ref() != Some(&state) || is_retry_due {
                if let Err(refused) = resume(&broker, &state.0, is_wait_over).await {
                    broker.lifecycle.refused.send_replace(Some(refused));
                    return;
                }
                (compared, retry_at) = (Some(state), broker.clock.monotonic() + RETRY_INTERVAL);
            }
            stored_suspensions::store(&broker);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Forgets the suspensions that have ended, and returns the partition epochs of the others.
fn remaining(broker: &Broker, image: &Image) -> BTreeMap<PartitionId, i32> {
    let mut epochs = BTreeMap::new();
    broker.lifecycle.suspensions.lock().retain(|id, suspension| {
        let current = locate(broker, image, *id).filter(|(partition, rules)| {
            !partition.isr.contains(&broker.node_id()) && !suspension.has_expired(partition, *rules)
        });
        if let Some((partition, rules)) = current {
            suspension.renew(partition, rules);
            epochs.insert(*id, partition.partition_epoch);
        }
        current.is_some()
    });
    epochs
}

async fn resume(broker: &Arc<Broker>, due: &BTreeMap<PartitionId, i32>, is_wait_over: bool) -> Result<(), Refused> {
    let (partitions, mut entries): (Vec<PartitionId>, _) = (due.keys().copied().collect(), Vec::new());
    for (partition, verdict) in verdicts(broker, &partitions, is_wait_over, &super::EarlierSuccessors::new()).await {
        let successor = match verdict {
            Verdict::Trusted => {
                Successor { partition, broker: broker.node_id(), broker_epoch: broker.lifecycle.epoch() }
            }
            Verdict::Succeeded(successor) => successor,
            Verdict::Unconfirmed => continue,
            Verdict::Incomplete => {
                broker.lifecycle.suspensions.lock().remove(&partition);
                continue;
            }
        };
        entries.push((partition, [i64::from(successor.broker), successor.broker_epoch, i64::from(due[&partition])]));
    }
    for report in entries.chunks(REPORTED_AT_ONCE) {
        register_with(broker, RESUME_TAG, write_partition_values(report.iter().copied())).await?;
    }
    Ok(())
}
