//! The objects `stamps/OWNER-TOKEN/SEQUENCE`, with which an owner renews its claim. Each holds a random number and is created
//! conditionally, so of two copies of a cluster only one can continue the sequence.
//!
//! In a bucket with versioning, each deleted stamp leaves a delete marker, which a listing has to scan. So listings begin near a
//! sequence number that the caller knows.

use bytes::Buf;
use futures_util::future::join_all;
use uuid::Uuid;

use crate::layout::envelope::decode;
use crate::{Error, Listed, Result, Store, seal};

const MAGIC: [u8; 4] = *b"JDSP";
/// More than one, so that stamps whose deletion failed are deleted later.
const DELETED_AT_ONCE: usize = 4;
/// How many sequence numbers before the known one a listing includes.
const LISTED_BEFORE: u64 = 16;

/// The stamps of one owner.
pub struct Stamps<'a> {
    store: &'a Store,
    dir: String,
}

impl<'a> Stamps<'a> {
    /// Those of the owner with this number and token.
    pub fn of(store: &'a Store, number: u32, token: Uuid) -> Stamps<'a> {
        Stamps { store, dir: format!("stamps/{number}-{token}") }
    }

    /// The highest sequence number. `expected` only makes the listing faster, unless it is far too high.
    pub async fn latest(&self, expected: Option<u64>) -> Result<Option<u64>> {
        let from = expected.map_or(0, |it| it.saturating_sub(LISTED_BEFORE));
        match self.list(from).await?.into_iter().max() {
            None if from > 0 => Ok(self.list(0).await?.into_iter().max()),
            latest => Ok(latest),
        }
    }

    /// The object of the highest sequence number.
    pub async fn latest_object(&self) -> Result<Option<Listed>> {
        Ok(self.store.list(&self.dir).await?.pop())
    }

    /// The random number in a stamp.
    pub async fn nonce(&self, sequence: u64) -> Result<u64> {
        let key = self.key(sequence);
        decode(MAGIC, &key, self.store.get(&key).await?, |body| Ok(body.try_get_u64()?))
    }

    /// Creates a stamp unless it exists, and returns whether the latest stamp is this one. Repeating it is harmless.
    pub async fn append(&self, sequence: u64, nonce: u64) -> Result<bool> {
        match self.store.create(&self.key(sequence), seal(MAGIC, &nonce.to_be_bytes())).await {
            // A corrupt download differs too, so only a verified one decides.
            Err(Error::AlreadyExists { .. }) if self.nonce(sequence).await? != nonce => return Ok(false),
            Ok(()) | Err(Error::AlreadyExists { .. }) => {}
            Err(error) => return Err(error),
        }
        // The creation also succeeds if another writer has used this number and has deleted its stamp since.
        let from = sequence.saturating_sub(LISTED_BEFORE);
        let listed = self.list(from).await?;
        if listed.iter().any(|other| *other > sequence) {
            return Ok(false);
        }
        let (store, dir) = (self.store.clone(), self.dir.clone());
        self.store.spawn(async move {
            let stamps = Stamps { store: &store, dir };
            // If the first stamp of the range still exists, deletions have failed for long, and earlier ones exist too.
            let listed = if from > 0 && listed.contains(&from) { stamps.list(0).await? } else { listed };
            // The preceding stamp stays, so that a concurrent listing finds at least one.
            let old = listed.into_iter().filter(|old| sequence.saturating_sub(*old) > 1).take(DELETED_AT_ONCE);
            let keys: Vec<String> = old.map(|old| stamps.key(old)).collect();
            join_all(keys.iter().map(|key| store.delete(key))).await.into_iter().collect::<Result<()>>()
        });
        Ok(true)
    }

    /// The sequence numbers from `from` on, and possibly earlier ones.
    async fn list(&self, from: u64) -> Result<Vec<u64>> {
        let after = from.checked_sub(1).map(|it| self.key(it));
        let listed = self.store.list_after(&self.dir, after.as_deref()).await?;
        Ok(listed.iter().filter_map(|object| object.key.rsplit('/').next()?.parse().ok()).collect())
    }

    fn key(&self, sequence: u64) -> String {
        format!("{}/{sequence:020}", self.dir)
    }
}

#[cfg(test)]
mod tests;
