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

/// Level 1 enables consumer groups (KIP-848).
pub const GROUP_VERSION: Feature = Feature { name: "group.version", min: 0, max: 1, may_fall: true };
/// Level 1 enables share groups (KIP-932), and [`DEAD_LETTERS_LEVEL`] their dead-letter topics.
pub const SHARE_VERSION: Feature = Feature { name: "share.version", min: 0, max: 2, may_fall: true };
/// Level 1 enables Streams groups (KIP-1071).
pub const STREAMS_VERSION: Feature = Feature { name: "streams.version", min: 0, max: 1, may_fall: true };

/// The level of [`SHARE_VERSION`] that enables dead-letter topics (KIP-1191).
pub const DEAD_LETTERS_LEVEL: i16 = 2;

/// All of them.
pub const ALL: &[Feature] = &[GROUP_VERSION, METADATA_VERSION, SHARE_VERSION, STREAMS_VERSION, TRANSACTION_VERSION];

impl Feature {
    /// Whether this build supports the feature. A `max` of 0 withholds the feature and its APIs.
    pub const fn is_supported(&self) -> bool {
        self.max > 0
    }

    /// Whether the cluster's level is above 0.
    pub fn is_enabled(&self, image: &Image) -> bool {
        self.level(image) > 0
    }

    /// The level that the cluster has.
    pub fn level(&self, image: &Image) -> i16 {
        if self.may_fall { image.features.get(self.name).copied().unwrap_or(self.max) } else { self.max }
    }
}
