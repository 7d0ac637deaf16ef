//! Which cluster may write metadata checkpoints to a bucket and delete its objects.
//!
//! A cluster and the clusters that are restored from it share one cluster id. Each has an owner number, and the object
//! `owners/NUMBER` holds its random token. This module reads and writes those objects, and `ownership` decides.

use uuid::Uuid;

use crate::checkpoint::{CheckpointId, OffsetsId};
use crate::ownership::{Claim, Owners};
use crate::schemas::SchemasId;
use crate::{Error, Result, Store, seal, unseal};

const DIR: &str = "owners";
const MAGIC: [u8; 4] = *b"JDOW";

/// Why a cluster must not change the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fenced {
    /// This later owner number exists.
    #[error(
        "the bucket has passed to another cluster (owner {0}), by `jackdaw cluster restore`, by `abandon-bucket`, or because \
         two copies of this cluster have used it: move the clients to that cluster. If it does not run, and this one has \
         no newer records, run `jackdaw cluster restore` again"
    )]
    Restored(u32),
    /// The object of this owner number has another token.
    #[error(
        "the bucket belongs to another cluster with the same cluster id ({}), to the original of this backup, or to this \
         cluster before `jackdaw cluster recover`: set another URL, restore that cluster with `jackdaw cluster restore`", key(*_0)
    )]
    OtherCluster(u32),
    /// The object of this owner number is missing.
    #[error("the store lacks the object {} or tiered records of this cluster: check remote.log.storage.url, and \
         that a directory is mounted", key(*_0))]
    Missing(u32),
}

fn key(number: u32) -> String {
    format!("{DIR}/{number:010}")
}

/// Whether two tokens belong to one cluster. The first half of a token identifies the cluster, and the second half the
/// store that it has claimed.
pub fn is_of_same_cluster(one: Uuid, other: Uuid) -> bool {
    one.as_u64_pair().0 == other.as_u64_pair().0
}

/// A new token of the same cluster.
pub fn token_for_another_store(token: Uuid) -> Uuid {
    Uuid::from_u64_pair(token.as_u64_pair().0, Uuid::new_v4().as_u64_pair().1)
}

/// The token of this owner number.
pub(crate) async fn token(store: &Store, number: u32) -> Result<Uuid> {
    let key = key(number);
    let stored = unseal(MAGIC, &key, store.get(&key).await?)?;
    Uuid::from_slice(&stored).map_err(|_| Error::corrupt(&key, "it has no token"))
}

/// The highest owner number.
pub async fn latest(store: &Store) -> Result<Option<u32>> {
    Ok(numbers(store).await?.into_iter().max())
}

async fn numbers(store: &Store) -> Result<Vec<u32>> {
    let listed = store.list(DIR).await?;
    Ok(listed.iter().filter_map(|object| object.key.rsplit('/').next()?.parse().ok()).collect())
}

/// Reads all owner objects.
pub async fn list(store: &Store) -> Result<Owners> {
    let mut owners = Owners::default();
    for number in numbers(store).await? {
        let token = match token(store, number).await {
            Err(Error::Corrupt { .. }) => None,
            token => Some(token?),
        };
        owners.0.insert(number, token);
    }
    Ok(owners)
}

/// Gives the bucket to `token`, with a number above `previous` that no object has used. Fails with [`Error::AlreadyExists`] if
/// the owners are no longer those that the caller has checked.
pub async fn hand_over(store: &Store, checked: &Owners, previous: u32, token: Uuid) -> Result<u32> {
    let mut used = vec![previous];
    used.extend(CheckpointId::list(store).await?.iter().map(|(id, _)| id.owner));
    used.extend(OffsetsId::list(store).await?.iter().map(|id| id.owner));
    used.extend(SchemasId::list(store).await?.iter().map(|(id, _)| id.owner));
    let number =
        checked.next_number(used).ok_or_else(|| Error::Invalid(format!("{} has no successor", key(u32::MAX))))?;
    if list(store).await? != *checked {
        return Err(Error::AlreadyExists { key: key(number) });
    }
    store.create(&key(number), seal(MAGIC, token.as_bytes())).await?;
    Ok(number)
}

/// Whether the store rejects a second creation of this owner's object. That has the same bytes, so it is harmless.
pub async fn has_conditional_writes(store: &Store, own: Claim) -> Result<bool> {
    store.rejects_creation(&key(own.number), seal(MAGIC, own.token.as_bytes())).await
}

/// Checks that the bucket belongs to the owner with this number and token.
pub async fn check(store: &Store, number: u32, token: Uuid) -> Result<std::result::Result<(), Fenced>> {
    match latest(store).await? {
        Some(latest) if latest > number => return Ok(Err(Fenced::Restored(latest))),
        Some(latest) if latest == number => {}
        _ => return Ok(Err(Fenced::Missing(number))),
    }
    Ok(if self::token(store, number).await? == token { Ok(()) } else { Err(Fenced::OtherCluster(number)) })
}

/// Creates the object of this owner unless it exists, and then checks like [`check`].
pub async fn claim(store: &Store, number: u32, token: Uuid) -> Result<std::result::Result<(), Fenced>> {
    match store.create(&key(number), seal(MAGIC, token.as_bytes())).await {
        Ok(()) | Err(Error::AlreadyExists { .. }) => check(store, number, token).await,
        Err(error) => Err(error),
    }
}

/// Confirms that a `file://` store has this owner's object, and so is not the empty directory under a lost mount.
pub async fn confirm_mounted(store: &Store, number: u32) -> Result<()> {
    store.confirm_mounted(vec![key(number)]).await
}

/// Creates the next owner number, above `previous` too, which fences all earlier owners. Of concurrent calls for one
/// number, all but one fail with [`Error::AlreadyExists`].
pub async fn take_over(store: &Store, previous: u32, token: Uuid) -> Result<u32> {
    let latest = latest(store).await?.map_or(previous, |latest| latest.max(previous));
    let number = latest.checked_add(1).ok_or_else(|| Error::Invalid(format!("{} has no successor", key(latest))))?;
    store.create(&key(number), seal(MAGIC, token.as_bytes())).await?;
    Ok(number)
}

#[cfg(test)]
mod tests;
