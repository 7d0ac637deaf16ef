//! Copies of the Schema Registry's state, for a restore. The broker defines their contents.
//!
//! ```text
//! schemas/TOPIC-ID/OWNER-EPOCH-OFFSET
//! ```

use bytes::Bytes;
use uuid::Uuid;

use crate::{Result, Store, seal, unseal};

const DIRECTORY: &str = "schemas";
const MAGIC: [u8; 4] = *b"JDSR";

/// The name of a copy of `_schemas`. A later copy of the same topic has a greater one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemasId {
    /// The id of `_schemas`.
    pub topic_id: Uuid,
    /// The owner number of the cluster that wrote it.
    pub owner: u32,
    /// The epoch of the leader that wrote it.
    pub leader_epoch: i32,
    /// The offset after the records that it covers.
    pub end_offset: i64,
}

impl SchemasId {
    /// The key of the copy's object.
    pub fn key(self) -> String {
        let SchemasId { topic_id, owner, leader_epoch, end_offset } = self;
        format!("{DIRECTORY}/{topic_id}/{owner}-{leader_epoch}-{end_offset}")
    }

    fn parse(key: &str) -> Option<SchemasId> {
        let [DIRECTORY, topic_id, name] = Vec::from_iter(key.split('/'))[..] else { return None };
        let [owner, leader_epoch, end_offset] = Vec::from_iter(name.split('-'))[..] else { return None };
        Some(SchemasId {
            topic_id: topic_id.parse().ok()?,
            owner: owner.parse().ok()?,
            leader_epoch: leader_epoch.parse().ok()?,
            end_offset: end_offset.parse().ok()?,
        })
    }

    /// All copies in the bucket, with the times of their uploads in milliseconds.
    pub async fn list(store: &Store) -> Result<Vec<(SchemasId, i64)>> {
        let listed = store.list(DIRECTORY).await?;
        Ok(listed.iter().filter_map(|object| Some((SchemasId::parse(&object.key)?, object.modified_ms))).collect())
    }

    /// Uploads the copy.
    pub async fn put(self, store: &Store, batches: &[u8]) -> Result<()> {
        store.put(&self.key(), seal(MAGIC, batches)).await
    }

    /// Downloads the copy and verifies its checksum.
    pub async fn get(self, store: &Store) -> Result<Bytes> {
        let key = self.key();
        unseal(MAGIC, &key, store.get(&key).await?)
    }
}
