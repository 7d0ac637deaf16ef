//! Copies `min.insync.replicas` only upwards, and below the replication factor, so that a topic loses neither durability nor
//! availability by its migration. A value that the local topic has is the operator's, or was copied, and stays.

use crate::metadata::image::{Configs, Image};

/// The name of the setting.
pub const MIN_ISR: &str = "min.insync.replicas";

fn value(configs: &Configs) -> Option<i32> {
    configs.get(MIN_ISR)?.parse().ok()
}

/// The lowest value that any broker applies to a topic with these `overrides`.
fn effective(image: &Image, overrides: &Configs) -> Option<i32> {
    let of_brokers = image.brokers.iter().filter_map(|(id, broker)| {
        let dynamic = image.broker_configs.get(id).and_then(value).or_else(|| value(&image.cluster_configs));
        dynamic.or(broker.registration.min_insync_replicas)
    });
    value(overrides).or_else(|| of_brokers.min())
}

/// Adds the source's value to the settings of a topic with this many replicas.
pub(super) fn copy(image: &Image, configs: &mut Configs, source: &Configs, replicas: usize) {
    let most = i32::try_from(replicas).unwrap_or(i32::MAX) - 1;
    if let Some(wanted) = value(source).map(|theirs| theirs.min(most))
        && !configs.contains_key(MIN_ISR)
        && wanted > effective(image, configs).unwrap_or(1)
    {
        configs.insert(MIN_ISR.to_owned(), wanted.to_string());
    }
}

/// The warning for a topic with these `overrides` whose writes need fewer replicas here than at the source.
pub fn min_isr_warning(image: &Image, overrides: &Configs, source: &Configs) -> Option<String> {
    let (local, source) = (effective(image, overrides)?, value(source)?);
    (local < source).then(|| {
        format!(
            "{MIN_ISR} is {source} at the source and {local} here: it is copied only below the replication factor, and \
             `jackdaw config set` raises it"
        )
    })
}
