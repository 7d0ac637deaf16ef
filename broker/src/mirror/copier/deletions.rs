//! Commits the source's log start offsets to the heads of tiered partitions. The logs then follow their heads, as they do after
//! DeleteRecords. So no restore brings back a record that the mirror has deleted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::tiered::{Advance, Change};

use crate::broker::Broker;
use crate::mirror::led::{Key, Led};
use crate::tiering::heads;

/// The pause after a failure. The fetchers queue an offset again until the head has it.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// The commits of one copier. One request is in flight at a time, and no fetcher waits for it.
pub(super) struct Deletions {
    broker: Arc<Broker>,
    queued: BTreeMap<Key, Advance>,
    is_committing: bool,
}

impl Deletions {
    pub(super) fn new(broker: Arc<Broker>) -> Deletions {
        Deletions { broker, queued: BTreeMap::new(), is_committing: false }
    }

    /// Queues a commit if the head needs one. Returns whether the log has to wait for it.
    pub(super) fn queue(&mut self, led: &Led, offset: i64) -> bool {
        // No head of a fenced cluster changes, and no restore has its topics.
        if committed_start(led) >= offset || self.broker.topics.image().tiered.owner.fenced {
            return false;
        }
        // The next round of retention corrects the size.
        let (change, (topic, partition)) = (Change::LogStart { offset, generation: 0, bytes: None }, led.key());
        self.queued.insert(led.key(), Advance { topic, partition, leader_epoch: led.epoch, change });
        true
    }

    /// The next request, unless one is in flight. [`Deletions::finish`] must follow it.
    pub(super) fn next_commit(&mut self) -> Option<impl Future<Output = ()> + Send + use<>> {
        if self.queued.is_empty() || std::mem::replace(&mut self.is_committing, true) {
            return None;
        }
        let (broker, advances) = (self.broker.clone(), Vec::from_iter(std::mem::take(&mut self.queued).into_values()));
        Some(async move {
            if heads::propose(&broker, &advances).await.iter().any(Result::is_err) {
                tokio::time::sleep(RETRY_AFTER).await;
            }
        })
    }

    pub(super) fn finish(&mut self) {
        self.is_committing = false;
    }
}

/// Whether the log or the head has records below `offset`.
pub(super) fn starts_before(led: &Led, offset: i64) -> bool {
    led.partition.log().log_start_offset().min(committed_start(led)) < offset
}

/// The log start offset of the head; the maximum if the partition is not tiered.
fn committed_start(led: &Led) -> i64 {
    let tier = led.partition.tier();
    let is_tiered = tier.exists() && led.partition.with_config(|config| config.remote.enabled);
    if is_tiered { tier.head().map_or(0, |head| head.log_start) } else { i64::MAX }
}
