//! A leader's part in a promotion or a failover: it closes the mirrored part of its log, and reports when that is durable.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::Event;
use jackdaw_broker_core::metadata::record_versions;
use jackdaw_protocol::records::ResetScope;

use super::led::Led;
use super::reports::{REPEAT_AFTER, Reports};
use crate::broker::Broker;

/// The pause after a failure.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// Runs until the leadership ends, as it does when the topic becomes writable.
pub(super) async fn run(broker: &Broker, reports: &Reports, led: Arc<Led>) {
    let partition = &led.partition;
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

/// `end` is the log end offset after the markers and the reset, once they are appended.
async fn try_stop(broker: &Broker, led: &Led, end: &mut Option<i64>) -> Result<(), String> {
    let partition = &led.partition;
    let offset = match *end {
        Some(offset) => offset,
        None => {
            let has_forwarded = record_versions::of(&broker.topics.image()) >= record_versions::FORWARDS;
            let scope = if has_forwarded { ResetScope::Ambiguous } else { ResetScope::All };
            let appended = partition.on_disk_thread(|| led.leader().stop(scope, broker.clock.now_ms())).await;
            *end.insert(appended.map_err(|error| format!("cannot close the mirrored log: {error}"))?)
        }
    };
    match tokio::time::timeout(REPEAT_AFTER, partition.durable(offset, led.epoch)).await {
        Ok(durable) => durable.map_err(|error| format!("the end of the mirrored log is not replicated: {error}")),
        Err(_) => Err("waiting for the in-sync replicas to store the end of the mirrored log".to_owned()),
    }
}
