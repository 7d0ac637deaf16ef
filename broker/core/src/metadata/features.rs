//! The features whose levels a cluster agrees on (KIP-584). The active controller changes them: see `controller::features`.

use super::image::Image;

/// A feature and the levels that this build supports.
#[derive(Debug)]
pub struct Feature {
    /// Kafka's name for it.
    pub name: &'static str,
    /// The lowest level.
    pub min: i16,
    /// The highest level.
    pub max: i16,
    /// Whether the cluster may have a level below `max`.
    pub may_fall: bool,
}

/// From the oldest level that Kafka 4 knows (3.3-IV3) to the first of Kafka 4.4 (4.4-IV0), whose protocol this broker speaks. Web
/// consoles read the broker's version from it; it has no other effect. The tools of Kafka 4.3 cannot name a higher level.
pub(crate) const METADATA_VERSION: Feature = Feature { name: "metadata.version", min: 7, max: 31, may_fall: false };
/// From level 2 on, the epoch of a transactional producer rises with every transaction (KIP-890).
pub const TRANSACTION_VERSION: Feature = Feature { name: "transaction.version", min: 0, max: 2, may_fall: true };

/// Level 1 enables consumer groups (KIP-848).
pub const GROUP_VERSION: Feature = Feature { name: "group.version", min: 0, max: 1, may_fall: true };
/// Level 1 enables share groups (KIP-932), and [`DEAD_LETTERS_LEVEL`] their dead-letter topics.
pub const SHARE_VERSION: Feature = Feature { name: "share.version", min: 0, max: 2, may_fall: true };
/// Level 1 enables Streams groups (KIP-1071).
pub const STREAMS_VERSION: Feature = Feature { name: "streams.version", min: 0, max: 1, may_fall: true };

/// Whether clients are shown eligible leader replicas (KIP-966). Elections use them at every level, because recovery from a
/// crash relies on them.
pub const ELR_VERSION: Feature = Feature { name: "eligible.leader.replicas.version", min: 0, max: 1, may_fall: true };
/// Level 1 means that voters can be added and removed (KIP-853), which holds for every quorum.
const KRAFT_VERSION: Feature = Feature { name: "kraft.version", min: 0, max: 1, may_fall: false };

/// Level 1 enables the rules of [`eligibility`](super::eligibility). Kafka has no such feature.
pub(crate) const ELECTION_VERSION: Feature =
    Feature { name: "jackdaw.election.version", min: 0, max: 1, may_fall: true };

/// At level 1, the cluster only reads its bucket. Only `jackdaw cluster restore --drill` sets it. It is not in [`ALL`], so no request
/// can change it, and earlier releases refuse to start with it.
pub const DRILL: Feature = Feature { name: "jackdaw.restore.drill", min: 0, max: 1, may_fall: true };

/// Whether the cluster has the feature [`DRILL`].
pub fn is_drill(image: &Image) -> bool {
    image.features.contains_key(DRILL.name)
}

/// The level of [`SHARE_VERSION`] that enables dead-letter topics (KIP-1191).
pub const DEAD_LETTERS_LEVEL: i16 = 2;

/// All of them.
pub const ALL: &[Feature] = &[
    ELR_VERSION,
    GROUP_VERSION,
    KRAFT_VERSION,
    METADATA_VERSION,
    SHARE_VERSION,
    STREAMS_VERSION,
    TRANSACTION_VERSION,
    ELECTION_VERSION,
];
/// Those that Kafka's clients and tools know.
pub const OF_KAFKA: &[Feature] = ALL.split_at(ALL.len() - 1).0;

/// The features that are off until a record sets their level, each with the generation (`record_versions::READS`) from which nodes
/// support it. The generation is all that a node reports, so a release that raises a `max` needs a new one.
const GATED: &[(&str, u16)] =
    &[(GROUP_VERSION.name, 2), (SHARE_VERSION.name, 2), (STREAMS_VERSION.name, 2), (ELECTION_VERSION.name, 7)];

/// The feature of this name.
pub fn find(name: &str) -> Option<&'static Feature> {
    ALL.iter().find(|feature| feature.name == name)
}

impl Feature {
    /// Whether this build supports the feature. A `max` of 0 withholds the feature and its APIs.
    pub const fn is_supported(&self) -> bool {
        self.max > 0
    }

    /// Whether the cluster's level is above 0.
    pub fn is_enabled(&self, image: &Image) -> bool {
        self.level(image) > 0
    }

    /// The cluster's level.
    pub fn level(&self, image: &Image) -> i16 {
        if !self.may_fall {
            return self.max;
        }
        match image.features.get(self.name) {
            Some(stored) => self.decode_level(*stored),
            None if self.generation().is_some() => 0,
            None => self.max,
        }
    }

    /// The generation that a node needs for a level above 0; none if every release supports the feature.
    pub(crate) fn generation(&self) -> Option<u16> {
        GATED.iter().find(|(name, _)| *name == self.name).map(|(_, generation)| *generation)
    }
}
