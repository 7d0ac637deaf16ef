//! Multipart uploads. The object appears only when the upload is completed.

use std::sync::Arc;

use bytes::Bytes;
use object_store::{MultipartUpload, ObjectStoreExt};
use tokio::sync::{Mutex, OwnedSemaphorePermit};
use tokio::task::JoinSet;

use super::{Request, Store};
use crate::error::{Error, Result};

/// A multipart upload in progress. It must be used on the store's runtime, and ended by `complete` or `abort`.
pub(crate) struct Multipart {
    store: Store,
    key: String,
    upload: Arc<Mutex<Box<dyn MultipartUpload>>>,
    parts: JoinSet<Result<()>>,
}

impl Multipart {
    pub(crate) async fn begin(store: &Store, key: &str) -> Result<Multipart> {
        let (client, path) = (store.shared.bulk_client.clone(), store.path(key)?);
        let upload = store.request(Request::Put, key, async move { client.put_multipart(&path).await }).await?;
        let upload = Arc::new(Mutex::new(upload));
        Ok(Multipart { store: store.clone(), key: key.to_owned(), upload, parts: JoinSet::new() })
    }

    /// Starts the upload of the next part, which holds `memory` until it ends. Fails if an earlier part has failed.
    pub(crate) async fn add(&mut self, part: Bytes, memory: OwnedSemaphorePermit) -> Result<()> {
        while let Some(ended) = self.parts.try_join_next() {
            ended.map_err(|error| Error::unavailable(&self.key, error.to_string()))??;
        }
        let (store, key, len) = (self.store.clone(), self.key.clone(), part.len());
        let send = self.upload.lock().await.put_part(part.into());
        self.parts.spawn(async move {
            let _memory = memory;
            store.request(Request::BulkPut, &key, send).await?;
            store.shared.recorder.stats.lock().bytes_written += len as u64;
            Ok(())
        });
        Ok(())
    }

    /// Waits for all parts and creates the object.
    pub(crate) async fn complete(&mut self) -> Result<()> {
        while let Some(ended) = self.parts.join_next().await {
            ended.map_err(|error| Error::unavailable(&self.key, error.to_string()))??;
        }
        let upload = self.upload.clone();
        self.store
            .request(Request::BulkPut, &self.key, async move { upload.lock().await.complete().await })
            .await
            .map(drop)
    }

    /// Discards the parts. If that fails too, they remain until a lifecycle rule of the bucket removes them.
    pub(crate) async fn abort(mut self) {
        while self.parts.join_next().await.is_some() {}
        // The outcome is not recorded, so that the store's last error remains the cause.
        let abort = async { self.upload.lock().await.abort().await };
        if !matches!(tokio::time::timeout(self.store.shared.timeout, abort).await, Ok(Ok(()))) {
            tracing::debug!(key = self.key, "cannot abort a multipart upload");
        }
    }
}
