//! Decides feature levels. Pure.
//!
//! A node that does not support a feature would skip its coordinator records, or reject its requests. So a feature is enabled
//! only while every node supports it: all registered brokers, fenced ones included, and all voters.

use std::collections::BTreeMap;

use crate::metadata::features::{self, Feature};
use crate::metadata::image::Image;
use crate::metadata::record::Record;

/// The generation that each node has reported (`record_versions::READS`); none for a voter that has not responded yet.
pub type Generations = BTreeMap<i32, Option<u16>>;

/// The generations of all nodes, given those of the voters. A voter's response is more recent than its registration as a broker.
pub fn generations(image: &Image, mut voters: Generations) -> Generations {
    for (id, broker) in image.brokers.iter() {
        voters.entry(*id).or_default().get_or_insert(broker.registration.reads);
    }
    voters
}

/// A node that does not support the feature, or has not reported that it does.
pub fn node_without(feature: &Feature, nodes: &Generations) -> Option<i32> {
    let needed = feature.generation()?;
    nodes.iter().find(|(_, generation)| generation.is_none_or(|generation| generation < needed)).map(|(id, _)| *id)
}

/// The features that are off because no level was ever set. A level that an operator has set, 0 included, is never raised.
pub fn unset(image: &Image) -> impl Iterator<Item = &'static Feature> {
    let is_gated = |feature: &&Feature| feature.is_supported() && feature.generation().is_some();
    features::ALL.iter().filter(is_gated).filter(|feature| !image.features.contains_key(feature.name))
}

/// The records that enable each unset feature that all `nodes` support.
pub fn enable(image: &Image, nodes: &Generations) -> Vec<Record> {
    let supported = unset(image).filter(|feature| node_without(feature, nodes).is_none());
    supported.map(|feature| Record::FeatureLevelChanged { name: feature.name.to_owned(), level: feature.max }).collect()
}

/// Like [`enable`], for the command that registers `broker`, so that a new cluster has its features before it serves a client.
pub fn enable_with_registration(image: &Image, voters: Generations, broker: i32, generation: u16) -> Vec<Record> {
    let mut nodes = generations(image, voters);
    if image.brokers.is_empty() {
        // A new cluster does not wait for a slow voter: none of its nodes can have run an earlier release.
        nodes.retain(|_, generation| generation.is_some());
    }
    nodes.insert(broker, Some(generation));
    enable(image, &nodes)
}

/// The record that sets a level for an operator, if it changes anything. Disabling an unset feature is recorded, so that it stays off.
pub fn set(image: &Image, feature: &Feature, level: i16) -> Option<Record> {
    let is_change = level != feature.level(image) || unset(image).any(|unset| unset.name == feature.name);
    is_change.then(|| Record::FeatureLevelChanged { name: feature.name.to_owned(), level: feature.encode_level(level) })
}

/// The cluster has enabled a feature level that a node does not support.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster has {name}={level}, which the release of this node does not support: start the node with a later release, or \
     lower the level first with jackdaw feature downgrade {name}={supported}"
)]
pub struct UnsupportedLevel {
    name: String,
    level: i16,
    supported: i16,
}

/// Checks that a node of this generation supports the cluster's levels.
///
/// # Errors
/// The first feature that it lacks.
pub(crate) fn check_generation(image: &Image, generation: u16) -> Result<(), UnsupportedLevel> {
    let is_lacking = |feature: &&Feature| feature.generation().is_some_and(|needed| generation < needed);
    match features::ALL.iter().filter(is_lacking).find(|feature| feature.is_enabled(image)) {
        Some(feature) => {
            Err(UnsupportedLevel { name: feature.name.to_owned(), level: feature.level(image), supported: 0 })
        }
        None => Ok(()),
    }
}

/// Checks that this build supports the cluster's levels, which a later release may have set.
///
/// # Errors
/// The first level that is too high.
pub fn check_this_build(image: &Image) -> Result<(), UnsupportedLevel> {
    for (name, &level) in image.features.iter().filter(|(name, _)| *name != features::METADATA_VERSION.name) {
        let known = features::ALL.iter().chain([&features::DRILL]).find(|feature| feature.name == name.as_str());
        let supported = known.map_or(0, |feature| feature.max);
        if level > supported {
            return Err(UnsupportedLevel { name: name.clone(), level, supported });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
