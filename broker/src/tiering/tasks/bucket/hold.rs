//! The hold on expiry and sweeping after a restore. It is a dynamic setting, so it survives restarts and elections.

use std::sync::Arc;

use jackdaw_broker_core::config::remote::{DELETION_HOLD, HOLD_NOT_STARTED};
use jackdaw_broker_core::metadata::image::{Configs, Image};
use jackdaw_broker_core::metadata::record::Record;

use crate::broker::Broker;
use crate::spawn;

const HOLD_MS: i64 = 24 * 3_600_000;

pub(super) fn is_held(broker: &Broker) -> bool {
    let until_ms = broker.config().deletion_hold_until_ms();
    until_ms == HOLD_NOT_STARTED || broker.clock.now_ms() < until_ms
}

/// Commits the end of a hold that has none yet. The day counts from here, because the cluster may start long after the restore.
pub(super) async fn start(broker: &Arc<Broker>) -> Result<(), String> {
    let until_ms = broker.clock.now_ms() + HOLD_MS;
    if started(broker.topics.quorum().catalog().image(), until_ms).is_none() {
        return Ok(());
    }
    let broker = broker.clone();
    let commit = move || broker.topics.change(|catalog| (started(catalog.image(), until_ms).into_iter().collect(), ()));
    spawn::blocking(commit).await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    tracing::warn!(
        "this cluster was restored, so for a day no record expires and no object is deleted: check the topics and \
         their retention, then run `jackdaw cluster confirm-restore`"
    );
    Ok(())
}

fn started(image: &Image, until_ms: i64) -> Option<Record> {
    image.cluster_configs.get(DELETION_HOLD).filter(|value| value.trim().parse() == Ok(HOLD_NOT_STARTED))?;
    let mut configs = Configs::clone(&image.cluster_configs);
    configs.insert(DELETION_HOLD.to_owned(), until_ms.to_string());
    Some(Record::BrokerConfigsChanged { broker: None, configs })
}
