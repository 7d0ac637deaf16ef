//! Replication as in Kafka: followers fetch from the partition's leader.
//!
//! - `fetchers`, `fetcher`, `round`: the tasks that fetch from other brokers. `assigned`, `replicas`: the partitions of one
//!   fetcher, and which of them have changed. `session`: the follower's side of a fetch session, without IO. `silence`: detects
//!   an unresponsive leader, and shows the leader that a busy follower is alive. `request`: builds the requests.
//! - `lanes`, `overlap`: heavy topics get streams of their own, and are fetched during their syncs.
//! - `isr`: requests ISR changes from the controller. `corruption`: finds the corrupt batches that stall followers.
//! - `leader_offsets`: reads high watermarks and record times from the leaders, for the lag of groups.
//!
//! The decisions of leaders and followers, and their roles, are in [`crate::partition`]; the leader's side of a fetch is
//! `api/fetch.rs`.
//!
//! Followers fetch from leaders, with `num.replica.fetchers` fetchers for each leader and log directory, and as many for the replicas
//! that are catching up, and for those of diskless topics. Pure state machines (`partition/leader.rs`, `partition/follower.rs`) make the
//! decisions. A *round* is one Fetch request and the handling of its response. It touches only the partitions that the response names or
//! that have reported a change (`replication/replicas.rs`), and waits only for the syncs of its own directory. A partition that is being
//! truncated, or that waits for a slow disk, leaves the fetch session until that is done.
//!
//! # The fault model
//!
//! The model assumes that a disk keeps the data that it has synced, or that the loss is detectable (`docs/durability.md`). Add a
//! replication rule only for a fault that can occur under this assumption. `tests/model` checks the first four of these six rules:
//!
//! 1. A record is committed when the whole ISR has synced it, and the ISR has its minimum size (`partition/leader.rs`).
//! 2. A replica stays eligible to lead, even across a crash, until a leader may have committed without it. A leader confirms a
//!    smaller ISR to the controller before it commits records with that ISR (`broker/core/src/metadata/eligibility.rs`).
//! 3. Startup classifies each log as intact, suspect (it may have lost records) or absent (`topics/verdict.rs`).
//! 4. Only the controller elects leaders: a running eligible replica at once, or else the best log when all replicas have
//!    reported theirs. Any other election needs an operator or `unclean.leader.election.enable`
//!    (`broker/core/src/controller/log_election.rs`).
//! 5. Records that are truncated or removed with their log are first kept in a `*-discarded` directory, and only a possible loss
//!    raises an alarm (`storage/src/discard.rs`).
//! 6. A reassignment adds replicas before it removes any, and a working leader is replaced only when its successor has its
//!    records (`control_plane/handover.rs`).
//!
//! The ISR may shrink at any time without breaking these rules, so a replica that alone delays commits leaves the ISR
//! (`control_plane/health.rs`).
//!
//! # Invariants
//!
//! - A follower's disk has every record below its synced offset, which is its fetch offset unless the request names a lower one
//!   (`replication/overlap.rs`). So acks=all, which waits for the leader's own sync and for the synced offsets of the ISR, covers all
//!   their disks, and a broker that restarts after a crash still has every record that it acknowledged and stays eligible. If it ran
//!   with `write.caching=true`, or restarts on another disk, it leaves the ISR and the ELR.
//! - The log of a suspect replica is neither opened nor created while the replica is in the ISR or the ELR, or could still be
//!   added to them under its previous broker epoch (`topics/verdict/suspects.rs`). The broker's registration removes the replica
//!   from both, even as their last member (`broker/core/src/controller/registration/suspects.rs`).
//! - No log is created while a stray log with the same topic id exists: the stray is restored as a suspect replica, or marked as
//!   superseded (`topics/verdict/strays.rs`).
//! - A request in a follower's session counts as a fetch of each idle partition in it, for the ISR and for confirming the
//!   leadership (`partition/leader/session.rs`). A partition that a request removes from the session, or that fails, is unlinked
//!   from the session before that request is counted.
//! - A leader returns an error that its successor's records could disprove only after it has confirmed that it still leads
//!   (`partition/confirmation.rs`).
//! - `write.caching=true` never applies to the internal topics, or to a log with an unsynced transaction marker
//!   (`partition/ack_waiters.rs`).
//! - Only the leader applies retention. A follower deletes the records below the leader's log start offset, and the local copies
//!   of tiered records (`tasks/retention.rs`).
//! - Compaction removes a tombstone or marker only once every assigned replica has it, or `log.cleaner.replica.wait.ms`
//!   after it expires. A follower whose log ends below its leader's removal offset starts over, unless it is in the ISR
//!   or ELR or has copied its whole log in this leader epoch (`partition/removal.rs`), or its copy comes only from logs
//!   that were compacted beyond that offset (`partition/removal/resume.rs`).
//! - A log is truncated by leader epochs, never by the high watermark, and never to match a leader whose own log is
//!   corrupt. A corrupt log is not in the ISR.
//! - A replica is an eligible leader replica (ELR) if it has every acknowledged record. The controller decides this with the
//!   smallest `min.insync.replicas` that any leader uses (`broker/core/src/metadata/election.rs`).
//! - A partition gets its settings before its role. If one metadata update raises `min.insync.replicas` and moves a replica to
//!   the ELR, the higher minimum thus applies before the smaller ISR does.
//! - A truncation takes the lock that a flush holds throughout. So a sync that began before a truncation never marks records as
//!   durable that were appended after the truncation.
//! - A replica's report of its log for an election counts only in its broker epoch and leader epoch, and an unreported log is
//!   never treated as empty.
//! - A broker leads and coordinates nothing before its own registration is applied. A crash may have lost the end of a log that
//!   it led, and it would then append different records at the same offsets in the same leader epoch.
//! - A Fetch with a replica id is accepted only on the inter-broker listener, from a registered broker in its current
//!   broker epoch (CVE-2018-1288).
//! - A node opens no log, and sets none aside as a stray, before its metadata has caught up with the active
//!   controller's.
//! - A follower serves consumers only while it is in the ISR, and its broker is not isolated (`partition/read.rs`).
//! - A replica can fetch every batch that its topic accepts: each change that could break the size rule
//!   (`docs/settings.md`) is checked.

mod assigned;
mod corruption;
mod fetcher;
mod fetchers;
mod isr;
mod lanes;
pub(crate) mod leader_offsets;
mod log_starts;
mod overlap;
mod progress;
mod recovery;
mod replicas;
mod request;
mod round;
pub(crate) mod session;
mod silence;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::MissedTickBehavior;

use crate::broker::Broker;
use crate::control_plane::confirm_leadership;
use crate::spawn::{self, OnFailure};
use crate::tiering::tasks::steps;

pub(crate) use silence::report_presence;

/// The version of Fetch between brokers: topic ids, broker epochs, divergence.
const FETCH_VERSION: i16 = 17;
const MISSING_LOGS_EVERY: Duration = Duration::from_secs(5);

/// The long-lived tasks of replication, for the caller to spawn.
pub(crate) fn tasks(broker: &Arc<Broker>) -> [BoxFuture<'static, ()>; 8] {
    // The first three tasks take their work from queues, so restarting them would lose some of that work.
    [
        broker.supervise("fetcher-assignment", OnFailure::ShutDown, fetchers::run),
        broker.supervise("isr-changes", OnFailure::ShutDown, isr::run),
        broker.supervise("tiered-replicas", OnFailure::StayStopped, steps::run),
        broker.supervise("corruption-checks", OnFailure::Restart, corruption::run),
        broker.supervise("replica-lag", OnFailure::Restart, watch_lags),
        broker.supervise("stalled-followers", OnFailure::Restart, look_after_waits),
        broker.supervise("leader-confirmations", OnFailure::Restart, confirm_leadership::run),
        broker.supervise("missing-logs", OnFailure::Restart, make_missing_logs),
    ]
}

/// Shrinks the ISR when acks=all writes wait for a stalled follower, and fails those writes if this broker is partitioned from
/// the cluster.
async fn look_after_waits(broker: Arc<Broker>) {
    loop {
        if broker.topics.view().look_after_waits().await {
            // This broker's leadership is in doubt. Send a heartbeat immediately, because the controller's response will settle
            // it.
            broker.lifecycle.hurry();
        }
        tokio::time::sleep(crate::partition::leader::LOOK_EVERY).await;
    }
}

/// Periodically retries creating the logs that could not be created, because a replica without a log cannot fetch.
async fn make_missing_logs(broker: Arc<Broker>) {
    loop {
        broker.pause(MISSING_LOGS_EVERY).await;
        if broker.topics.registry().unmade().len() > 0 {
            let broker = broker.clone();
            // Ignore the error, because the panic hook has already logged any panic.
            let _ = spawn::blocking(move || broker.topics.make_missing_logs()).await;
        }
    }
}

/// Removes followers that have stopped fetching from the ISR.
async fn watch_lags(broker: Arc<Broker>) {
    let every = broker.topics.view().lag_max() / 2;
    let mut ticks = tokio::time::interval(every.max(Duration::from_millis(10)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        broker.topics.view().check_lags();
    }
}

#[cfg(test)]
mod tests;
