//! The objects that a restore starts from: checkpoints of the metadata, and the offsets of consumer groups. The broker
//! defines their contents.
//!
//! ```text
//! checkpoints/OWNER-VERSION
//! offsets/TOPIC-ID/PARTITION/OWNER-EPOCH-OFFSET     one partition of __consumer_offsets
//! ```

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use uuid::Uuid;

use crate::{Result, Store, seal, unseal};

const CHECKPOINTS_DIR: &str = "checkpoints";
const OFFSETS_DIR: &str = "offsets";
const CHECKPOINT_MAGIC: [u8; 4] = *b"JDCP";
const OFFSETS_MAGIC: [u8; 4] = *b"JDOF";

/// The name of a checkpoint. A later checkpoint has a greater one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CheckpointId {
    /// The owner number of the cluster that wrote it.
    pub owner: u32,
    /// The version of the metadata in it.
    pub version: u64,
}

impl fmt::Display for CheckpointId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.owner, self.version)
    }
}

impl FromStr for CheckpointId {
    type Err = &'static str;

    fn from_str(text: &str) -> std::result::Result<CheckpointId, &'static str> {
        let parse = |(owner, version): (&str, &str)| {
            Some(CheckpointId { owner: owner.parse().ok()?, version: version.parse().ok()? })
        };
        text.split_once('-').and_then(parse).ok_or("expected OWNER-VERSION, such as 0-4711")
    }
}

impl CheckpointId {
    /// The key of its object.
    pub fn key(self) -> String {
        format!("{CHECKPOINTS_DIR}/{self}")
    }

    /// The checkpoints in the bucket, oldest first, with the times of their uploads in milliseconds.
    pub async fn list(store: &Store) -> Result<Vec<(CheckpointId, i64)>> {
        let listed = store.list(CHECKPOINTS_DIR).await?;
        let parse = |key: &str| key.rsplit('/').next()?.parse().ok();
        let mut found: Vec<(CheckpointId, i64)> =
            listed.iter().filter_map(|object| Some((parse(&object.key)?, object.modified_ms))).collect();
        found.sort_unstable();
        Ok(found)
    }

    /// Uploads the checkpoint.
    pub async fn put(self, store: &Store, metadata: &[u8]) -> Result<()> {
        store.put(&self.key(), seal(CHECKPOINT_MAGIC, metadata)).await
    }

    /// Downloads the checkpoint and verifies its checksum.
    pub async fn get(self, store: &Store) -> Result<Bytes> {
        let key = self.key();
        unseal(CHECKPOINT_MAGIC, &key, store.get(&key).await?)
    }
}

/// The name of a copy of the group offsets in one partition of `__consumer_offsets`. A later copy of that partition has a
/// greater one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct OffsetsId {
    /// The id of `__consumer_offsets`.
    pub topic_id: Uuid,
    /// The partition's index.
    pub partition: i32,
    /// The owner number of the cluster that wrote it.
    pub owner: u32,
    /// The coordinator's leader epoch.
    pub leader_epoch: i32,
    /// The partition's log end offset at the time of the copy.
    pub end_offset: i64,
}

impl OffsetsId {
    /// The key of its object.
    pub fn key(self) -> String {
        let OffsetsId { topic_id, partition, owner, leader_epoch, end_offset } = self;
        format!("{OFFSETS_DIR}/{topic_id}/{partition}/{owner}-{leader_epoch}-{end_offset}")
    }

    fn parse(key: &str) -> Option<OffsetsId> {
        let parts: Vec<&str> = key.split('/').collect();
        let [OFFSETS_DIR, topic_id, partition, name] = parts[..] else { return None };
        let numbers: Vec<&str> = name.split('-').collect();
        let [owner, leader_epoch, end_offset] = numbers[..] else { return None };
        Some(OffsetsId {
            topic_id: topic_id.parse().ok()?,
            partition: partition.parse().ok()?,
            owner: owner.parse().ok()?,
            leader_epoch: leader_epoch.parse().ok()?,
            end_offset: end_offset.parse().ok()?,
        })
    }

    /// All copies in the bucket.
    pub async fn list(store: &Store) -> Result<Vec<OffsetsId>> {
        Ok(store.list(OFFSETS_DIR).await?.iter().filter_map(|object| OffsetsId::parse(&object.key)).collect())
    }

    /// The latest copy of each partition of that topic, by partition. Owners after `owner` are ignored.
    pub fn latest(copies: &[OffsetsId], topic_id: Uuid, owner: u32) -> BTreeMap<i32, OffsetsId> {
        let mut latest = BTreeMap::new();
        for copy in copies.iter().filter(|copy| copy.topic_id == topic_id && copy.owner <= owner) {
            let known = latest.entry(copy.partition).or_insert(*copy);
            *known = (*known).max(*copy);
        }
        latest
    }

    /// Uploads the copy.
    pub async fn put(self, store: &Store, offsets: &[u8]) -> Result<()> {
        store.put(&self.key(), seal(OFFSETS_MAGIC, offsets)).await
    }

    /// Downloads the copy and verifies its checksum.
    pub async fn get(self, store: &Store) -> Result<Bytes> {
        let key = self.key();
        unseal(OFFSETS_MAGIC, &key, store.get(&key).await?)
    }
}

#[cfg(test)]
mod tests;
