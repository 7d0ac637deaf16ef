//! A leader's part in a promotion or a failover: it closes the mirrored part of its log, and reports when that is durable.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::Event;
use jackdaw_broker_core::controller::tiered::{Advance, Change};

use super::led::Led;
use super::reports::{REPEAT_AFTER, Reports};
use crate::broker::Broker;
use crate::tiering::heads;

/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// A commit needs the object store, for which a failover must not wait longer.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs until the leadership ends, as it does when the topic becomes writable.
pub(super) async fn run(broker: &Arc<Broker>, reports: &Reports, led: Arc<Led>) {
    let partition = &led.partition;
    commit_log_start(broker, &led).await;
    let mut end = None;
    while led.is_current() {
        let result = try_stop(broker, &led, &mut end).await;
        if result.is_ok() {
            reports.send(&led, Event::Stopped);
        }
        let pause = if result.is_ok() { REPEAT_AFTER } else { RETRY_AFTER };
        partition.mirror().track(|tracker| tracker.set_error(result.err().map(Arc::from)));
        tokio::time::sleep(pause).await;
    }
    partition.mirror().track(|tracker| tracker.set_error(None));
}

/// Applies the source's last deletions to the head of a tiered partition, because no later leader learns them from the source.
async fn commit_log_start(broker: &Arc<Broker>, led: &Led) {
    let (tier, (topic, partition)) = (led.partition.tier(), led.key());
    let offset = tier.mirrored_start(led.partition.log().log_start_offset());
    let Some(head) = tier.head().filter(|head| head.log_start < offset) else { return };
    let change = Change::LogStart { offset, generation: head.generation, bytes: None };
    let advance = [Advance { topic, partition, leader_epoch: led.epoch, change }];
    if !matches!(tokio::time::timeout(COMMIT_TIMEOUT, heads::propose(broker, &advance)).await.as_deref(), Ok([Ok(())]))
    {
        tracing::warn!(
            topic = %led.partition.topic(), partition, offset,
            "cannot apply the source's log start offset to the tiered records yet; if this broker restarts first, run \
             `jackdaw topic trim` up to that offset, or a restore brings the deleted records back"
        );
    }
}

/// `end` is the log end offset after the markers and the reset, once they are appended.
async fn try_stop(broker: &Broker, led: &Led, end: &mut Option<i64>) -> Result<(), String> {
    let partition = &led.partition;
    let offset = match *end {
        Some(offset) => offset,
        None => {
            let appended = partition.on_disk_thread(|| led.leader().stop(broker.clock.now_ms())).await;
            *end.insert(appended.map_err(|error| format!("cannot close the mirrored log: {error}"))?)
        }
    };
    match tokio::time::timeout(REPEAT_AFTER, partition.durable(offset, led.epoch)).await {
        Ok(durable) => durable.map_err(|error| format!("the end of the mirrored log is not replicated: {error}")),
        Err(_) => Err("waiting for the in-sync replicas to store the end of the mirrored log".to_owned()),
    }
}
