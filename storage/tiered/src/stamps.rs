//! The objects `stamps/OWNER-TOKEN/SEQUENCE`, with which an owner renews its claim. Each holds a random number and is created
//! conditionally, so of two copies of a cluster only one can continue the sequence.

use bytes::Buf;
use uuid::Uuid;

use crate::layout::envelope::decode;
use crate::{Error, Listed, Result, Store, seal};

const MAGIC: [u8; 4] = *b"JDSP";
/// More than one, so that stamps whose deletion failed are deleted later.
const DELETED_AT_ONCE: usize = 4;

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

    /// The highest sequence number.
    pub async fn latest(&self) -> Result<Option<u64>> {
        Ok(self.list().await?.into_iter().max())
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
        let listed = self.list().await?;
        if listed.iter().any(|other| *other > sequence) {
            return Ok(false);
        }
        // The preceding stamp stays, so that a concurrent listing finds at least one.
        for old in listed.into_iter().filter(|old| sequence - old > 1).take(DELETED_AT_ONCE) {
            let (store, key) = (self.store.clone(), self.key(old));
            self.store.spawn(async move { store.delete(&key).await });
        }
        Ok(true)
    }

    async fn list(&self) -> Result<Vec<u64>> {
        let listed = self.store.list(&self.dir).await?;
        Ok(listed.iter().filter_map(|object| object.key.rsplit('/').next()?.parse().ok()).collect())
    }

    fn key(&self, sequence: u64) -> String {
        format!("{}/{sequence:020}", self.dir)
    }
}
