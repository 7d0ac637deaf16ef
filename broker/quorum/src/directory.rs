//! The id of a node's quorum directory.

use std::fmt::{Display, Formatter};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use uuid::Uuid;

/// The unique id that a directory gets when it is created. If a node id appears with another directory id, it is used
/// by a second node, or its node has lost its vote and its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DirectoryId(pub Uuid);

impl Display for DirectoryId {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        Display::fmt(&self.0, f)
    }
}

impl Serialize for DirectoryId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for DirectoryId {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<DirectoryId, D::Error> {
        let text = String::deserialize(deserializer)?;
        Uuid::try_parse(&text).map(DirectoryId).map_err(serde::de::Error::custom)
    }
}
