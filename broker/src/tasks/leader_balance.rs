//! Automatic preferred leader elections on the active controller (`auto.leader.rebalance.enable`).

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::alter::{Kind, stored_alike};
use jackdaw_broker_core::controller::{election_defaults, leaders};
use jackdaw_broker_core::metadata::image::{Image, TopicImage};
use jackdaw_broker_core::metadata::record::Record;
use tokio::time::MissedTickBehavior;

use crate::broker::Broker;
use crate::control_plane::{handover, health};
use crate::spawn;
use crate::topics::ChangeError;

/// Runs until its task is dropped.
pub(crate) async fn run(broker: Arc<Broker>) {
    // Read-only in Kafka too.
    let every = Duration::from_secs(broker.config().leader_imbalance_check_interval_seconds.max(1));
    let mut ticks = tokio::time::interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first comes at once, when nobody can have lost a leader yet.
    ticks.tick().await;
    loop {
        ticks.tick().await;
        let round = broker.clone();
        // A panic in there is reported by the panic hook; the next round tries again.
        let _ = spawn::blocking(move || {
            store_settings_alike(&round);
            if round.config().auto_leader_rebalance_enable {
                balance(&round);
            }
        })
        .await;
    }
}

/// Elections compare settings as text, on every node the same: a `True` that was stored as it was written would never hold.
fn store_settings_alike(broker: &Broker) {
    if written_otherwise(&broker.topics.image()).is_empty() {
        return;
    }
    match broker.topics.change(|catalog| (written_otherwise(catalog.image()), ())) {
        Ok(()) | Err(ChangeError::NotController { .. }) => {}
        Err(error) => tracing::warn!(%error, "cannot rewrite the dynamic settings; retrying later"),
    }
}

fn written_otherwise(image: &Image) -> Vec<Record> {
    let of_topic = |topic: &Arc<TopicImage>| {
        let configs = stored_alike(Kind::Topic, &topic.configs)?;
        Some(Record::TopicConfigsChanged { id: topic.id, configs })
    };
    let of_all = stored_alike(Kind::Broker, &image.cluster_configs);
    let of_all = of_all.map(|configs| Record::BrokerConfigsChanged { broker: None, configs });
    image.topics().filter_map(of_topic).chain(of_all).collect()
}

fn balance(broker: &Broker) {
    let defaults = election_defaults(&broker.config());
    let skipped = health::controller::unfit_to_lead(broker, &broker.topics.image());
    let due = |image: &Image| leaders::balance(image, defaults, &skipped);
    // Without anything to do, which is the rule, no command is held up.
    while !due(&broker.topics.image()).is_empty() {
        let prepared = handover::prepare(broker, handover::PATIENCE, due);
        let changed = broker.topics.change(|catalog| {
            let mut records = due(catalog.image());
            records.retain(|record| prepared.allows(catalog.image(), record));
            let count = records.len();
            (records, count)
        });
        match changed {
            Ok(0) => return,
            Ok(count) => tracing::info!(partitions = count, "completed automatic leader election"),
            Err(ChangeError::NotController { .. }) => return,
            Err(error) => return tracing::warn!(%error, "automatic leader election failed; retrying later"),
        }
    }
}

#[cfg(test)]
mod tests;
