//! Grows a cluster from one node, on the active controller: adds the other voters after an import, and adds replicas to
//! the internal topics. Its loop also runs the check of `features`.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::schemas;
use jackdaw_broker_core::controller::election_defaults;
use jackdaw_broker_core::controller::internal_topics::{self, Growths, Required};
use jackdaw_broker_core::metadata::record::Record;

use crate::broker::Broker;
use crate::spawn;
use crate::topics::ChangeError;

/// The time between two checks of the internal topics, and between two attempts to add the voters.
const INTERVAL: Duration = Duration::from_secs(1);
/// Brokers often start one after the other, so missing replicas are logged only after this many checks.
const CHECKS_BEFORE_WARNING: u32 = 30;

/// Runs until its task is dropped. It must start after the imported metadata is in the quorum.
pub(crate) async fn run(broker: Arc<Broker>) {
    add_founders(&broker).await;
    let (mut lacking, mut growths) = ([0_u32; 4], Growths::default());
    loop {
        broker.pause(INTERVAL).await;
        super::features::enable_if_supported(&broker).await;
        let image = broker.topics.image();
        let may_grow = image.brokers.len() > 1 && broker.cluster.is_active_controller();
        let registry = image.topic(schemas::TOPIC).filter(|topic| schemas::is_managed(&topic.configs));
        let registry = registry.map(|_| internal_topics::required_of_schemas(&broker.config()));
        let topics = internal_topics::all_required(&broker.config()).into_iter().chain(registry);
        for (required, checks) in topics.zip(&mut lacking) {
            // On every node, so that the next controller knows of a cancellation too.
            growths.observe(&image, required.topic);
            if !may_grow || !internal_topics::lacks_replicas(&image, &required) {
                *checks = 0;
                continue;
            }
            *checks = checks.saturating_add(1);
            if *checks == CHECKS_BEFORE_WARNING {
                let Required { topic, setting, replicas, .. } = required;
                tracing::warn!(
                    "{topic} has fewer replicas than {setting}={replicas}: replicas will be added when that many brokers are active, unless their reassignment was cancelled"
                );
            }
            let defaults = election_defaults(&broker.config());
            if !internal_topics::grow(&image, &required, defaults, &growths).is_empty() {
                let (broker, known) = (broker.clone(), growths.clone());
                // The panic hook reports a panic, and the next check retries.
                let records = spawn::blocking(move || grow(&broker, &required, &known)).await;
                growths.started(&records.unwrap_or_default());
            }
        }
    }
}

/// Returns the records that were committed.
fn grow(broker: &Broker, required: &Required, growths: &Growths) -> Vec<Record> {
    let defaults = election_defaults(&broker.config());
    let grown = broker.topics.change(|catalog| {
        let records = internal_topics::grow(catalog.image(), required, defaults, growths);
        (records.clone(), records)
    });
    let Required { topic, setting, replicas, .. } = *required;
    match &grown {
        Ok(records) if !records.is_empty() => {
            tracing::info!("adding replicas to {topic} to reach {setting}={replicas}")
        }
        Ok(_) | Err(ChangeError::NotController { .. }) => {}
        Err(error) => tracing::warn!(%error, "cannot add replicas to {topic}; retrying"),
    }
    grown.unwrap_or_default()
}

/// On a node that formed the quorum with imported metadata, adds the other nodes of `controller.quorum.voters`.
async fn add_founders(broker: &Broker) {
    let Some(quorum) = broker.topics.quorum().as_voter().filter(|quorum| quorum.is_seeding()) else { return };
    while let Err(error) = quorum.add_founders().await {
        tracing::warn!(%error, "cannot add the other nodes of controller.quorum.voters to the quorum; retrying");
        tokio::time::sleep(INTERVAL).await;
    }
    tracing::info!("replicated the imported metadata and added the other voters");
}
