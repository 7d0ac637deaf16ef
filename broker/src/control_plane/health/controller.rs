//! On the active controller: removes degraded replicas from their ISRs, and replaces leaders that their followers cannot reach.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::controller::registration::Heartbeat;
use jackdaw_broker_core::health::step_down;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::PartitionId;
use jackdaw_protocol::delay_report::DelayReport;

use crate::broker::Broker;
use crate::spawn;
use crate::topics::Removal;

/// Handles an accepted heartbeat with these `delays`, and returns those of the cluster. Blocks if a replica leaves its ISR.
pub(crate) fn receive(
    broker: &Broker,
    heartbeat: &Heartbeat,
    delays: Option<DelayReport>,
    leaving: &[PartitionId],
) -> DelayReport {
    let (now, sender) = (broker.clock.monotonic(), (heartbeat.broker, heartbeat.epoch));
    let is_degraded = delays.as_ref().is_some_and(|it| !it.degraded.is_empty());
    if broker.members.liveness.lock().backoffs().note_heartbeat(now, sender, is_degraded) {
        tracing::warn!(broker = heartbeat.broker, "removing the replicas of a degraded log directory from their ISRs");
    }
    let verdicts = broker.members.liveness.lock().backoffs().verdicts(now, sender);
    let (response, degraded) = {
        let (catalog, mut reports) = (broker.topics.quorum().catalog(), broker.members.delays.lock());
        reports.add(now, sender, delays, &heartbeat.missed);
        (reports.for_broker(catalog.image(), heartbeat.broker, verdicts), reports.degraded(catalog.image()))
    };
    if !heartbeat.missed.is_empty() {
        broker.members.leaders_missed.notify_one();
    }
    let defaults = election_defaults(&broker.config());
    let partitions = commit(broker, &|image| match image.broker_of_epoch(heartbeat.broker, heartbeat.epoch) {
        Some(_) if !leaving.is_empty() => {
            step_down::without_degraded(image, heartbeat.broker, leaving, &degraded, defaults)
        }
        _ => Vec::new(),
    });
    broker.topics.changes().count_removals(Removal::Slow, partitions);
    response
}

/// The leaders that followers have reported for `time`, each with those followers.
pub(crate) fn unreachable_for(broker: &Broker, image: &Image, time: Duration) -> BTreeMap<i32, BTreeSet<i32>> {
    broker.members.delays.lock().unreachable(image, broker.clock.monotonic().saturating_sub(time))
}

/// Replaces the leaders that the controller reaches and their followers do not. Runs until its task is dropped.
pub(crate) async fn replace_unreachable_leaders(broker: Arc<Broker>) {
    loop {
        broker.members.leaders_missed.notified().await;
        // Long enough for a leader that is only busy, and for the fencing of one that is down.
        let patience = Duration::from_millis(broker.config().broker_session_timeout_ms) / 3;
        let leaders = unreachable_for(&broker, broker.topics.quorum().catalog().image(), patience);
        if !leaders.is_empty() {
            let broker = broker.clone();
            // The panic hook reports a panic, and the next report repeats the attempt.
            let _ = spawn::blocking(move || replace(&broker, &leaders)).await;
        }
    }
}

fn replace(broker: &Broker, leaders: &BTreeMap<i32, BTreeSet<i32>>) {
    let defaults = election_defaults(&broker.config());
    let batches =
        std::iter::repeat_with(|| commit(broker, &|image| step_down::without_unreachable(image, leaders, defaults)));
    let partitions: usize = batches.take_while(|count| *count > 0).sum();
    if partitions > 0 {
        broker.topics.changes().count_removals(Removal::Unreachable, partitions);
        let (catalog, now) = (broker.topics.quorum().catalog(), broker.clock.monotonic());
        for (id, known) in leaders.keys().filter_map(|id| Some((*id, catalog.image().brokers.get(id)?))) {
            broker.members.liveness.lock().backoffs().note_unreachable(now, (id, known.registration.epoch));
        }
        tracing::warn!(?leaders, partitions, "replaced leaders that their followers cannot reach (leader: followers)");
    }
}

/// The brokers that were replaced as leaders, and may still be unreachable.
pub(crate) fn recently_unreachable(broker: &Broker, image: &Image) -> BTreeSet<i32> {
    let replaced = broker.members.liveness.lock().backoffs().unreachable(broker.clock.monotonic());
    broker.members.delays.lock().still_unreachable(image, &replaced)
}

/// The brokers that automatic elections skip. A degraded one is in the ISRs that are too small without it.
pub(crate) fn unfit_to_lead(broker: &Broker, image: &Image) -> BTreeSet<i32> {
    let degraded = broker.members.delays.lock().degraded(image);
    &degraded | &recently_unreachable(broker, image)
}

/// Commits the records of `decide`, and returns their number. Takes the command lock only if there are any.
fn commit(broker: &Broker, decide: &(dyn Fn(&Image) -> Vec<Record> + Sync)) -> usize {
    if decide(broker.topics.quorum().catalog().image()).is_empty() {
        return 0;
    }
    let committed = broker.blocking(|| {
        broker.topics.store().change(|catalog| {
            let records = decide(catalog.image());
            let count = records.len();
            (records, count)
        })
    });
    committed
        .inspect_err(|error| tracing::debug!(%error, "cannot change ISRs; the next heartbeat repeats its report"))
        .unwrap_or(0)
}
