//! Which cluster may write checkpoints to a bucket and delete its objects.
//!
//! A cluster and the clusters that are restored from it share one cluster id. Each has an owner number, and the object
//! `owners/NUMBER` holds its random token. The highest number owns the bucket.

use uuid::Uuid;

use crate::{Error, Result, Store, seal, unseal};

const DIR: &str = "owners";
const MAGIC: [u8; 4] = *b"JDOW";

/// Why a cluster must not change the bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fenced {
    /// A restore has created this later owner number.
    #[error(
        "`jackdaw cluster restore` has given the bucket to another cluster (owner {0}): move the clients to that cluster"
    )]
    Restored(u32),
    /// The object of this owner number has another token.
    #[error(
        "the bucket belongs to another cluster with the same cluster id, or to this one before `jackdaw cluster recover`: \
         restore that cluster with `jackdaw cluster restore`, or delete the object {} to abandon its data", key(*_0)
    )]
    OtherCluster(u32),
    /// The object of this owner number is missing.
    #[error("the store lacks the object {}: check remote.log.storage.url, and that a directory is mounted", key(*_0))]
    Missing(u32),
}

fn key(number: u32) -> String {
    format!("{DIR}/{number:010}")
}

async fn latest(store: &Store) -> Result<Option<u32>> {
    let listed = store.list(DIR).await?;
    Ok(listed.iter().filter_map(|object| object.key.rsplit('/').next()?.parse().ok()).max())
}

/// Checks that the bucket belongs to the owner with this number and token.
pub async fn check(store: &Store, number: u32, token: Uuid) -> Result<std::result::Result<(), Fenced>> {
    match latest(store).await? {
        Some(latest) if latest > number => return Ok(Err(Fenced::Restored(latest))),
        Some(latest) if latest == number => {}
        _ => return Ok(Err(Fenced::Missing(number))),
    }
    let key = key(number);
    let stored = unseal(MAGIC, &key, store.get(&key).await?)?;
    Ok(if stored[..] == token.as_bytes()[..] { Ok(()) } else { Err(Fenced::OtherCluster(number)) })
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
