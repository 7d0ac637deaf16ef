//! What a cluster stores in its bucket for a restore: the metadata without secrets, and the offsets of groups. Pure.

pub mod offsets;

use std::sync::Arc;

use super::image::{Configs, Image};
use super::mirrors::Mirror;
use super::snapshot;
use crate::config::table;

/// The metadata as a [`snapshot`] without passwords, keys and delegation tokens.
///
/// The names of omitted settings stay, with empty values, so that a restore can list them. SCRAM credentials stay, which
/// are salted hashes.
pub fn encode(image: &Image) -> Vec<u8> {
    let mut image = image.clone();
    blank(Arc::make_mut(&mut image.cluster_configs), table::may_be_secret);
    for configs in Arc::make_mut(&mut image.broker_configs).values_mut() {
        blank(configs, |_| true);
    }
    for broker in Arc::make_mut(&mut image.brokers).values_mut() {
        broker.registration.settings.clear();
    }
    let mirrors = image.mirrors.by_name.keys().map(|name| (name.clone(), Mirror::default())).collect();
    image.mirrors.by_name = Arc::new(mirrors);
    image.access.tokens = Arc::default();
    // A restore creates new logs.
    image.copy_ids = Arc::default();
    snapshot::encode(&image)
}

fn blank(configs: &mut Configs, is_omitted: impl Fn(&str) -> bool) {
    configs.iter_mut().filter(|(name, _)| is_omitted(name)).for_each(|(_, value)| value.clear());
}

#[cfg(test)]
mod tests;
