//! Requests that a producer waits for. Each has a short deadline of its own, which cancels it and frees its memory.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use object_store::ObjectStoreExt;

use super::stats::describe;
use super::{Store, is_missing_object};
use crate::error::{Error, Result};

impl Store {
    /// Writes an object that consists of `chunks`.
    pub(crate) async fn put_within(&self, key: &str, chunks: Vec<Bytes>, timeout: Duration) -> Result<()> {
        let (client, path) = (self.shared.bulk_client.clone(), self.path(key)?);
        self.run_within(key, timeout, async move { client.put(&path, chunks.into_iter().collect()).await.map(drop) })
            .await
    }

    /// Downloads a range. The result is shorter if the object ends within it.
    pub(crate) async fn get_within(&self, key: &str, range: Range<u64>, timeout: Duration) -> Result<Bytes> {
        let (client, path) = (self.shared.bulk_client.clone(), self.path(key)?);
        self.run_within(key, timeout, async move { client.get_range(&path, range).await }).await
    }

    async fn run_within<T: Send + 'static>(
        &self,
        key: &str,
        timeout: Duration,
        send: impl Future<Output = object_store::Result<T>> + Send + 'static,
    ) -> Result<T> {
        match self.run(key, async move { Ok(tokio::time::timeout(timeout, send).await) }).await? {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) if is_missing_object(&error) => Err(Error::NotFound { key: key.to_owned() }),
            Ok(Err(error)) => Err(Error::unavailable(key, describe(&error))),
            Err(_) => Err(Error::unavailable(key, format!("timed out after {} ms", timeout.as_millis()))),
        }
    }
}
