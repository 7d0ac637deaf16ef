//! Replication by Kafka's leader and follower fetch.
//!
//! - `fetchers`, `fetcher`, `round`: the tasks that follow other brokers. `assigned`, `replicas`: the partitions of one
//!   fetcher, and which of them have changed. `session`: pure, what goes into a request.
//! - `isr`: asks the controller for changes of ISRs.
//! - `tiered`: restarts logs at the end of their tiered records, and raises their log start offsets.
//! - `leader_offsets`: reads high watermarks and record times from the leaders, for the lag of groups.
//!
//! The decisions of leaders and followers, and their roles, are in [`crate::partition`]; the leader's side of a fetch is
//! `api/fetch.rs`.

mod assigned;
mod fetcher;
mod fetchers;
mod isr;
pub(crate) mod leader_offsets;
mod progress;
mod replicas;
mod round;
pub mod session;
mod tiered;

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;

use crate::broker::Broker;

#[doc(hidden)]
pub use crate::compat::replication::*;

const MISSING_LOGS_EVERY: Duration = Duration::from_secs(5);

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut tasks = JoinSet::new();
    tasks.spawn(fetchers::run(broker.clone()));
    tasks.spawn(isr::run(broker.clone()));
    tasks.spawn(tiered::run(broker.clone()));
    tasks.spawn(watch_lags(broker.clone()));
    tasks.spawn(look_after_waits(broker.clone()));
    tasks.spawn(make_missing_logs(broker));
    while tasks.join_next().await.is_some() {}
}

/// Writers wait for the slowest replica in sync, but not for one that has stopped, nor at a broker that is cut off.
async fn look_after_waits(broker: Arc<Broker>) {
    loop {
        if broker.topics.view().look_after_waits().await {
            // The answer tells.
            broker.lifecycle.hurry();
        }
        tokio::time::sleep(leader::LOOK_EVERY).await;
    }
}

/// A replica without a log follows nobody.
async fn make_missing_logs(broker: Arc<Broker>) {
    loop {
        broker.pause(MISSING_LOGS_EVERY).await;
        if broker.topics.registry().unmade().len() > 0 {
            let broker = broker.clone();
            // Had it panicked, the panic hook has told.
            let _ = tokio::task::spawn_blocking(move || broker.topics.make_missing_logs()).await;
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
