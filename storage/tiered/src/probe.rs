//! Lets a command that knows only the bucket and a token get the metadata of the fenced cluster with that token.
//!
//! The request `probes/TOKEN` holds a random id, and the response is `probes/ID`. Both are deleted afterwards.

use std::time::Duration;

use bytes::Bytes;
use uuid::Uuid;

use crate::{Error, Result, Store, seal, unseal};

const MAGIC: [u8; 4] = *b"JDPR";
const POLL: Duration = Duration::from_millis(100);

fn key(id: Uuid) -> String {
    format!("probes/{id}")
}

async fn read(store: &Store, id: Uuid) -> Result<Option<Bytes>> {
    match store.get(&key(id)).await {
        Err(Error::NotFound { .. }) => Ok(None),
        sealed => unseal(MAGIC, &key(id), sealed?).map(Some),
    }
}

async fn response(store: &Store, id: Uuid) -> Result<Bytes> {
    loop {
        if let Some(metadata) = read(store, id).await? {
            return Ok(metadata);
        }
        tokio::time::sleep(POLL).await;
    }
}

/// The metadata of the cluster with this token; `None` if it does not respond in time.
pub async fn request(store: &Store, token: Uuid, timeout: Duration) -> Result<Option<Bytes>> {
    let id = Uuid::new_v4();
    store.put(&key(token), seal(MAGIC, id.as_bytes())).await?;
    let metadata = tokio::time::timeout(timeout, response(store, id)).await;
    store.delete(&key(token)).await?;
    store.delete(&key(id)).await?;
    metadata.ok().transpose()
}

/// The id of the request for the cluster with this token, if there is one.
pub async fn pending(store: &Store, token: Uuid) -> Result<Option<Uuid>> {
    Ok(read(store, token).await?.and_then(|id| Uuid::from_slice(&id).ok()))
}

/// Responds to a [`pending`] request.
pub async fn respond(store: &Store, token: Uuid, id: Uuid, metadata: &[u8]) -> Result<()> {
    store.delete(&key(token)).await?;
    store.put(&key(id), seal(MAGIC, metadata)).await
}
