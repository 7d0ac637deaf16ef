//! The objects that a restore starts from: checkpoints of the metadata, the offsets of consumer groups, and the settings
//! of brokers. The broker defines their contents.
//!
//! ```text
//! checkpoints/OWNER-VERSION
//! offsets/TOPIC-ID/PARTITION/OWNER-EPOCH-OFFSET     one partition of __consumer_offsets
//! settings/OWNER-BROKER
//! ```

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read};
use std::str::FromStr;

use bytes::Bytes;
use uuid::Uuid;

use crate::layout::envelope::{seal_as, unseal_up_to};
use crate::{Error, Result, Store, seal, unseal};

const CHECKPOINTS_DIR: &str = "checkpoints";
const OFFSETS_DIR: &str = "offsets";
const CHECKPOINT_MAGIC: [u8; 4] = *b"JDCP";
const OFFSETS_MAGIC: [u8; 4] = *b"JDOF";
const SETTINGS_MAGIC: [u8; 4] = *b"JDSE";
/// The format of a checkpoint whose body is a zstd frame. In format 1 it is uncompressed.
const COMPRESSED: u16 = 2;
const COMPRESSION_LEVEL: i32 = 1;
/// The limit on a decompressed checkpoint. 100,000 tiered partitions take 20 MB.
const MAX_CHECKPOINT_BYTES: u64 = 1 << 30;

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

    /// Compresses and uploads the checkpoint.
    pub async fn put(self, store: &Store, metadata: &[u8]) -> Result<()> {
        let (key, metadata) = (self.key(), metadata.to_vec());
        let compressed = store.blocking(&key, move || zstd::bulk::compress(&metadata, COMPRESSION_LEVEL)).await?;
        let compressed = compressed.map_err(|error| Error::Invalid(format!("cannot compress {key}: {error}")))?;
        store.put(&key, seal_as(CHECKPOINT_MAGIC, COMPRESSED, &compressed)).await
    }

    /// Downloads the checkpoint and verifies its checksum.
    pub async fn get(self, store: &Store) -> Result<Bytes> {
        let key = self.key();
        let (format, body) = unseal_up_to(CHECKPOINT_MAGIC, COMPRESSED, &key, store.get(&key).await?)?;
        if format != COMPRESSED {
            return Ok(body);
        }
        store.blocking(&key, move || decompress(&body)).await?.map_err(|error| Error::corrupt(&key, error.to_string()))
    }
}

fn decompress(frame: &[u8]) -> io::Result<Bytes> {
    let mut metadata = Vec::new();
    zstd::Decoder::with_buffer(frame)?.take(MAX_CHECKPOINT_BYTES + 1).read_to_end(&mut metadata)?;
    if metadata.len() as u64 > MAX_CHECKPOINT_BYTES {
        return Err(io::Error::other(format!("it expands to more than {MAX_CHECKPOINT_BYTES} bytes")));
    }
    Ok(metadata.into())
}

/// The name of a broker's settings. The broker replaces the object when they change.
#[derive(Clone, Copy, Debug)]
pub struct SettingsId {
    /// The owner number of its cluster.
    pub owner: u32,
    /// Its node id.
    pub broker: i32,
}

impl SettingsId {
    /// The key of its object.
    pub fn key(self) -> String {
        format!("settings/{}-{}", self.owner, self.broker)
    }

    /// Uploads the settings.
    pub async fn put(self, store: &Store, settings: &[u8]) -> Result<()> {
        store.put(&self.key(), seal(SETTINGS_MAGIC, settings)).await
    }

    /// Downloads the settings and verifies their checksum.
    pub async fn get(self, store: &Store) -> Result<Bytes> {
        let key = self.key();
        unseal(SETTINGS_MAGIC, &key, store.get(&key).await?)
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
        Ok(OffsetsId::list_with_times(store).await?.into_iter().map(|(id, _)| id).collect())
    }

    /// All copies in the bucket, with the times of their uploads in milliseconds.
    pub async fn list_with_times(store: &Store) -> Result<Vec<(OffsetsId, i64)>> {
        let listed = store.list(OFFSETS_DIR).await?;
        Ok(listed.iter().filter_map(|object| Some((OffsetsId::parse(&object.key)?, object.modified_ms))).collect())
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
