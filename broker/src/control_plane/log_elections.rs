//! Elections by log on the active controller. The decisions are in `controller::log_election`; this module adds the clock,
//! the metadata writes and the log lines.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::leaders::ELECTIONS_PER_PASS;
use jackdaw_broker_core::controller::log_election::{Elected, LogElections, Overview, Report, Settings};
use jackdaw_broker_core::controller::registration::BrokerEpochError;
use parking_lot::MutexGuard;

use crate::broker::Broker;
use crate::spawn;
use crate::topics::ChangeError;

/// The time between two checks of the deadlines while a partition has no leader.
const INTERVAL: Duration = Duration::from_millis(500);
/// The least time between two checks, however many reports arrive.
const PAUSE: Duration = Duration::from_millis(20);
/// How often an unchanged wait is logged again.
const LOG_INTERVAL: Duration = Duration::from_secs(60);

/// The state of the elections, with the offline logs of the latest heartbeats.
pub(crate) fn lock(broker: &Broker) -> MutexGuard<'_, LogElections> {
    let offline = broker.members.offline();
    let mut elections = broker.members.log_elections.lock();
    elections.set_offline(offline);
    elections
}

/// Stores a broker's reports, and returns a number that changes whenever the controller may have lost the earlier ones.
///
/// # Errors
/// Outside: this is not the active controller. Inside: the broker epoch is stale.
pub(crate) fn report(
    broker: &Broker,
    (id, epoch): (i32, i64),
    reports: &[Report],
) -> Result<Result<u64, BrokerEpochError>, ChangeError> {
    let (term, members) = (broker.cluster.leadership().borrow().term, &broker.members);
    let catalog = broker.topics.store().active_catalog()?;
    let stored = members.log_elections.lock().report(catalog.image(), id, epoch, reports);
    if !reports.is_empty() {
        members.logs_reported.notify_all();
        members.elections_due.notify_one();
    }
    Ok(stored.map(|()| term.wrapping_add(members.log_reports_id)))
}

/// The state of the elections of the partitions that `is_wanted` selects, listing at most `limit` of them.
pub(crate) fn overview(broker: &Broker, limit: usize, is_wanted: impl Fn(&str, i32) -> bool) -> Overview {
    let (settings, catalog) = (Settings::of(&broker.config()), broker.topics.quorum().catalog());
    lock(broker).overview(catalog.image(), broker.clock.monotonic(), &settings, limit, is_wanted)
}

/// Elects leaders when they are due. Runs until its task is dropped, and sleeps while every partition has a leader.
pub(crate) async fn run(broker: Arc<Broker>) {
    let due = broker.members.elections_due.clone();
    let listener = due.clone();
    let _subscription = broker.topics.subscribe(Arc::new(move |_| listener.notify_one()));
    let mut logged = None;
    loop {
        // Reports stay valid when another node becomes the active controller, so they are dropped only with their epochs.
        let has_leaderless = broker.members.log_elections.lock().follow(broker.topics.quorum().catalog().image());
        if !has_leaderless {
            logged = None;
            due.notified().await;
        } else {
            if broker.cluster.is_active_controller() {
                let here = broker.clone();
                // The panic hook reports a panic, and the next check retries.
                if let Ok(overview) = spawn::blocking(move || elect_due(&here)).await {
                    log_wait(&overview, broker.clock.monotonic(), &mut logged);
                }
            }
            let _ = tokio::time::timeout(INTERVAL, due.notified()).await;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Commits the elections that are due, and returns what still waits.
fn elect_due(broker: &Broker) -> Overview {
    let settings = Settings::of(&broker.config());
    forget_recreated(broker);
    let due = |image: &_| lock(broker).due(image, broker.clock.monotonic(), &settings);
    // A wait does not take the command lock.
    let mut has_due = !due(broker.topics.quorum().catalog().image()).is_empty();
    while has_due {
        let elected = broker.topics.store().change_committed(|catalog| {
            let elected = due(catalog.image());
            (elected.iter().map(|it| it.record.clone()).collect(), elected)
        });
        has_due = elected.as_ref().is_ok_and(|elected| elected.len() == ELECTIONS_PER_PASS);
        match elected {
            Ok(elected) => elected.iter().for_each(log_elected),
            Err(ChangeError::NotController { .. }) => {}
            Err(error) => tracing::warn!(%error, "cannot elect leaders by their logs; retrying"),
        }
    }
    overview(broker, 0, |_, _| true)
}

fn forget_recreated(broker: &Broker) {
    let records = |image: &_| broker.members.log_elections.lock().forget_recreated(image);
    while !records(broker.topics.quorum().catalog().image()).is_empty() {
        if let Err(error) = broker.topics.store().change_committed(|catalog| (records(catalog.image()), ())) {
            return tracing::warn!(%error, "cannot record that logs were missing; retrying");
        }
    }
}

/// Logs a committed election with the logs that it compared.
pub(crate) fn log_elected(Elected { leader, is_unclean, status, .. }: &Elected) {
    let logs: Vec<String> = status.replicas.iter().map(|it| format!("broker {}: {}", it.broker, it.state)).collect();
    let (topic, partition, logs) = (&status.topic, status.partition, logs.join("; "));
    if *is_unclean {
        tracing::warn!(
            topic,
            partition,
            leader,
            logs,
            "unclean leader election: records that the leader lacks are lost"
        );
    } else {
        tracing::info!(topic, partition, leader, logs, "elected the replica with the best log");
    }
}

/// Logs the awaited brokers when they change, and once in a while. `logged` is the last line's time and brokers.
fn log_wait(overview: &Overview, now: Duration, logged: &mut Option<(Duration, BTreeSet<i32>)>) {
    let Overview { waiting, awaited, remaining_ms, .. } = overview;
    let is_logged = |(at, brokers): &(Duration, _)| brokers == awaited && now.saturating_sub(*at) < LOG_INTERVAL;
    if *waiting == 0 || logged.as_ref().is_some_and(is_logged) {
        return;
    }
    *logged = Some((now, awaited.clone()));
    tracing::warn!(
        partitions = waiting,
        brokers = ?awaited,
        remaining_ms,
        "leader elections wait for the logs of these brokers: start them, with their disks mounted. `jackdaw topic elect \
         --unclean` elects without them, and loses the records that only they have"
    );
}

#[cfg(test)]
mod tests;
