//! Detects a log directory that went back in time, as on a snapshot of a running broker.
//!
//! While a directory is written to, the broker stores the time in it once per heartbeat interval, and then reports that time. The
//! active controller commits the reports, and returns them with each registration. A directory with an earlier time than the
//! recorded one was rolled back. Only the writes of the last two intervals before a crash can be undone unnoticed.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::registration::suspects::is_counted_on;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::write_times::{self, DirTimes};

use crate::broker::Broker;
use crate::partition::DirHandle;
use crate::spawn;

fn interval(broker: &Broker) -> Duration {
    Duration::from_millis(broker.config().broker_heartbeat_interval_ms)
}

/// The times for this broker's heartbeat; none if no directory has a time.
pub(super) fn report(broker: &Broker) -> Option<DirTimes> {
    let dirs = broker.dir_handles().iter().map(|it| it.dir()).filter(|dir| dir.write_time() > 0);
    let times: DirTimes = dirs.map(|dir| (dir.directory_id().to_string(), dir.write_time())).collect();
    (!times.is_empty()).then_some(times)
}

/// Whether a broker that registers with `previous_epoch` must compare its write times before it is unfenced.
pub(super) fn may_be_rolled_back(image: &Image, node: i32, previous_epoch: i64) -> bool {
    previous_epoch < 0 && image.topics().any(|topic| topic.partitions.iter().any(|it| is_counted_on(it, node)))
}

/// Stores the write times of one directory, until its task is dropped. Must start after a rollback is reported, because it
/// overwrites the evidence.
pub(crate) async fn store(broker: Arc<Broker>, handle: Arc<DirHandle>) {
    loop {
        let missed = broker.topics.missed_write_time(handle.dir());
        // The snapshot of a single node has the controller's record too.
        let is_single = || broker.topics.quorum().is_alone() && broker.topics.image().brokers.len() < 2;
        let is_due = handle.dir().is_write_time_due() && !is_single();
        if (is_due || missed.is_some()) && handle.is_available() {
            let (dir, time_ms) =
                (handle.dir().clone(), broker.clock.now_ms().max(missed.unwrap_or(0).saturating_add(1)));
            // A full or failed directory reports itself, and a panic is reported by the panic hook.
            if let Ok(Ok(())) = spawn::blocking(move || dir.store_write_time(time_ms)).await {
                broker.lifecycle.hurry();
            }
        }
        broker.pause(interval(&broker)).await;
    }
}

/// On the active controller, queues the times in a heartbeat of broker `from` for the next commit.
pub(crate) fn receive(broker: &Broker, from: i32, reported: DirTimes) {
    let times = write_times::unrecorded(broker.topics.quorum().catalog().image(), from, reported);
    if !times.is_empty() {
        write_times::merge(broker.members.write_times.lock().entry(from).or_default(), times);
        broker.members.write_times_due.notify_one();
    }
}

/// On the active controller, the times for the response to a registration of broker `from`.
pub(crate) fn recorded(broker: &Broker, from: i32) -> Option<DirTimes> {
    // First, because a time leaves the queue only after it was applied.
    let mut times = broker.members.write_times.lock().get(&from).cloned().unwrap_or_default();
    write_times::merge(&mut times, write_times::of(broker.topics.quorum().catalog().image(), from));
    (!times.is_empty()).then_some(times)
}

/// Commits the queued times of all brokers, at most once per heartbeat interval, until its task is dropped.
pub(crate) async fn commit(broker: Arc<Broker>) {
    loop {
        broker.members.write_times_due.notified().await;
        let queued = broker.members.write_times.lock().clone();
        if queued.is_empty() {
            continue;
        }
        let (quorum, times) = (broker.topics.quorum().clone(), queued.clone());
        if let Ok(Err(error)) = spawn::blocking(move || quorum.propose_write_times(&times)).await {
            tracing::debug!(%error, "cannot record the write times of log directories; the next heartbeats repeat them");
        }
        broker.members.write_times.lock().retain(|id, times| queued.get(id) != Some(times));
        tokio::time::sleep(interval(&broker)).await;
    }
}
