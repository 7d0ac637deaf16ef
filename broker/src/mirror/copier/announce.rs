//! Has the controller store a gap before the log passes it, so that later leaders and the operator know of it.
//!
//! Any gap gives the partition a count of lost offsets. The count grows unless the topic is known to be compacted: a batch that
//! the source has lost cannot be distinguished from one that an earlier `cleanup.policy` has removed.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::Event;
use jackdaw_broker_core::metadata::image::Image;

use super::outcome::Next;
use crate::broker::Broker;
use crate::mirror::led::Led;
use crate::mirror::reports::Reports;

/// The fetcher's other partitions wait too, so this counts from the oldest unacknowledged report, and a retry does not wait.
const TIMEOUT: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Reports the gaps that the jobs of a fetcher find.
#[derive(Clone)]
pub(super) struct Announcer {
    broker: Arc<Broker>,
    reports: Arc<Reports>,
}

impl Announcer {
    pub(super) fn new(broker: Arc<Broker>, reports: Arc<Reports>) -> Announcer {
        Announcer { broker, reports }
    }

    /// `gaps` are those between the batches of a response. Returns how many of their offsets count as lost.
    pub(super) async fn announce(&self, led: &Arc<Led>, gaps: &[Range<i64>]) -> Result<i64, Next> {
        let (topics, (id, index)) = (&self.broker.topics, led.key());
        let is_compacted = topics
            .image()
            .topic_by_id(id)
            .is_some_and(|topic| topic.configs.get("cleanup.policy").is_some_and(|policy| policy.contains("compact")));
        let lost: i64 = if is_compacted { 0 } else { gaps.iter().map(|gap| gap.end - gap.start).sum() };
        let total = self.store(led, lost).await?;
        // A topic that was compacted earlier has gaps in every response, so only large increases are logged.
        if let Some(first) = gaps.first().filter(|_| lost > 0 && lost >= total / 2) {
            let (topic, from, to) = (led.partition.topic(), first.start, first.end - 1);
            tracing::warn!(%topic, partition = index, from, to, total, "skipping offsets that the source lacks; unless the topic is or was compacted, the source's log is corrupt");
        }
        Ok(lost)
    }

    /// Returns the partition's total once the metadata counts `lost` offsets more than the log has passed.
    pub(super) async fn store(&self, led: &Arc<Led>, lost: i64) -> Result<i64, Next> {
        let (topics, (id, index)) = (&self.broker.topics, led.key());
        let total = led.lost.lock().passed.saturating_add(lost);
        let is_pending =
            |image: &Image| image.mirrors.topic(id).and_then(|topic| topic.partition(index).lost_offsets) < Some(total);
        if !is_pending(&topics.image()) {
            return Ok(total);
        }
        self.reports.send(led, Event::Lost(total));
        let is_retry = led.lost.lock().announced.replace(total) == Some(total);
        let now = self.broker.clock.monotonic();
        let deadline = self.reports.waiting_since().unwrap_or(now) + TIMEOUT;
        while is_pending(&topics.image()) {
            if is_retry || self.broker.clock.monotonic() >= deadline {
                return Err(Next::Retry("waiting for the controller to store a gap in the source's log".to_owned()));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(total)
    }
}
