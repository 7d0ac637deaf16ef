//! Enables features on the active controller, once the last node of an earlier release is upgraded or removed.
//!
//! A broker's registration enables them at once. This check covers controllers, which do not register, and removed nodes.

use std::sync::Arc;

use jackdaw_broker_core::controller::features;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::record::Record;

use crate::broker::Broker;
use crate::spawn;
use crate::topics::ChangeError;

/// Enables the unset features that all nodes support.
pub(super) async fn enable_if_supported(broker: &Arc<Broker>) {
    if !broker.cluster.is_active_controller() || enabling(broker, &broker.topics.image()).is_empty() {
        return;
    }
    let broker = broker.clone();
    // The panic hook reports a panic, and the next check retries.
    let _ = spawn::blocking(move || {
        let enabled = broker.topics.store().change(|catalog| {
            let records = enabling(&broker, catalog.image());
            (records.clone(), records)
        });
        match enabled {
            Ok(records) => log_enabled(&records),
            Err(ChangeError::NotController { .. }) => {}
            Err(error) => tracing::warn!(%error, "cannot enable the features that all nodes support; retrying"),
        }
    })
    .await;
}

fn enabling(broker: &Broker, image: &Image) -> Vec<Record> {
    // A cluster without brokers is new, and its first broker may run an earlier release.
    if image.brokers.is_empty() || features::unset(image).next().is_none() {
        return Vec::new();
    }
    features::enable(image, &features::generations(image, broker.topics.quorum().voters_read()))
}

/// Logs the levels that committed records have set.
pub(super) fn log_enabled(records: &[Record]) {
    let level = |record: &Record| match record {
        Record::FeatureLevelChanged { name, level } => Some(format!("{name}={level}")),
        _ => None,
    };
    let levels: Vec<String> = records.iter().filter_map(level).collect();
    if !levels.is_empty() {
        tracing::info!("enabled {}: all nodes support these features", levels.join(", "));
    }
}
