//! The features whose levels a cluster agrees on (KIP-584).

use super::image::Image;

/// A feature and the levels that this broker serves.
#[derive(Debug)]
pub struct Feature {
    /// Kafka's name for it.
    pub name: &'static str,
    /// The lowest level.
    pub min: i16,
    /// The highest level, which a cluster has where nothing was set.
    pub max: i16,
    /// Whether the cluster may have a lower one.
    pub may_fall: bool,
}

/// The oldest level that Kafka 4 knows (3.3-IV3) and that of Kafka 4.1 (4.1-IV1), whose protocol this broker speaks. Web
/// consoles read the broker's version from it.
pub const METADATA_VERSION: Feature = Feature { name: "metadata.version", min: 7, max: 27, may_fall: false };
/// From 2 on the epoch of a transactional producer rises with every transaction (KIP-890).
pub const TRANSACTION_VERSION: Feature = Feature { name: "transaction.version", min: 0, max: 2, may_fall: true };

/// All of them.
pub const ALL: &[Feature] = &[METADATA_VERSION, TRANSACTION_VERSION];

impl Feature {
    /// The level that the cluster has.
    pub fn level(&self, image: &Image) -> i16 {
        if self.may_fall { image.features.get(self.name).copied().unwrap_or(self.max) } else { self.max }
    }
}
