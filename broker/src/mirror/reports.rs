//! Sends the events of mirror partitions to the active controller: all that are pending, in one request at a time.

use std::collections::HashMap;
use std::mem::{Discriminant, discriminant};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::mirrors::{Event, Report};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::led::{Key, Led};
use crate::broker::Broker;
use crate::mirror::report_request;

/// An event that should end a leadership is sent again after this time, if it has not.
pub(super) const REPEAT_AFTER: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The latest event of each kind for each partition.
type Pending = HashMap<(Key, Discriminant<Event>), (Arc<Led>, Event)>;

/// The events that the controller has not received yet.
#[derive(Default)]
pub(super) struct Reports {
    pending: Mutex<Pending>,
    added: Notify,
    waiting_since: Mutex<Option<Duration>>,
}

impl Reports {
    /// The event is retried until the controller has it, or the leadership ends.
    pub(super) fn send(&self, led: &Arc<Led>, event: Event) {
        self.pending.lock().insert((led.key(), discriminant(&event)), (led.clone(), event));
        self.added.notify_one();
    }

    /// When the oldest event that the controller has not acknowledged was first sent, by the monotonic clock.
    pub(super) fn waiting_since(&self) -> Option<Duration> {
        *self.waiting_since.lock()
    }

    pub(super) async fn run(self: Arc<Self>, broker: Arc<Broker>) {
        let mut unsent = Pending::new();
        loop {
            unsent.extend(std::mem::take(&mut *self.pending.lock()));
            unsent.retain(|_, (led, _)| led.is_current());
            if unsent.is_empty() {
                *self.waiting_since.lock() = None;
                self.added.notified().await;
                continue;
            }
            self.waiting_since.lock().get_or_insert(broker.clock.monotonic());
            let reports: Vec<Report> = unsent.values().map(|(led, event)| report(led, event)).collect();
            match report_request::send(&broker, &reports).await {
                Ok(()) => {
                    unsent = Pending::new();
                    *self.waiting_since.lock() = None;
                }
                Err(error) => {
                    tracing::debug!(%error, "reports of mirror partitions are waiting for the active controller");
                    tokio::time::sleep(RETRY_AFTER).await;
                }
            }
        }
    }
}

fn report(led: &Led, event: &Event) -> Report {
    let (topic, partition) = led.key();
    Report { topic, partition, leader_epoch: led.epoch, event: event.clone() }
}
