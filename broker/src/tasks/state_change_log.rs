//! Logs on every node the changes of the cluster that an operator follows in a failover: the active controller, and
//! brokers that are fenced or unfenced.

use std::collections::BTreeMap;
use std::sync::Arc;

use jackdaw_broker_core::metadata::image::BrokerImage;
use parking_lot::Mutex;

use crate::broker::Broker;

type Brokers = BTreeMap<i32, BrokerImage>;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    let logged = Mutex::new(broker.topics.image().brokers.clone());
    let _subscription = broker.topics.subscribe(Arc::new(move |registry| {
        let current = &registry.image.brokers;
        let previous = std::mem::replace(&mut *logged.lock(), current.clone());
        if !Arc::ptr_eq(&previous, current) && current.len() > 1 {
            log_fencing(&previous, current);
        }
    }));
    let (mut leadership, mut logged) = (broker.cluster.leadership(), None);
    loop {
        let known = *leadership.borrow_and_update();
        if let Some(controller) = known.leader
            && logged.replace((controller, known.term)) != Some((controller, known.term))
            && !broker.cluster.is_alone()
        {
            tracing::info!(controller, epoch = known.term, "active controller elected");
        }
        if leadership.changed().await.is_err() {
            return;
        }
    }
}

fn log_fencing(previous: &Brokers, current: &Brokers) {
    for (broker, state) in current {
        let epoch = state.registration.epoch;
        match (previous.get(broker).is_none_or(|before| before.fenced), state.fenced) {
            (true, false) => tracing::info!(broker, epoch, "broker unfenced: it can join ISRs and lead partitions"),
            (false, true) => tracing::info!(broker, epoch, "broker fenced: it leaves the ISRs and leads no partitions"),
            _ => {}
        }
    }
}
