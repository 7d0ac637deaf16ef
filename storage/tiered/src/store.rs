//! The object store: a bucket or a directory, with deadlines, retries, counters and a runtime of its own.

mod config;
mod connector;
mod listing;
mod multipart;
mod ranges;
mod stats;
mod urgent;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutMode};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;

use self::config::Provider;
pub use self::config::StoreConfig;
pub(crate) use self::listing::RETRY_PAUSE;
pub(crate) use self::multipart::Multipart;
pub use self::stats::StoreStats;
use self::stats::{Recorder, describe};
use crate::error::{Error, Result};

/// The limit on requests in flight, separately for downloads and for all others. Each holds a connection with its buffers.
const CONCURRENT_REQUESTS: usize = 32;

/// Uploads above this size get [`BULK_TIMEOUTS`] times the timeout. With the ordinary one, four concurrent parts would time out
/// forever on a link below 36 Mbit/s.
const BULK_BYTES: usize = 1 << 20;
const BULK_TIMEOUTS: u32 = 8;

/// An entry of a listing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The object's key, relative to the store that was listed.
    pub key: String,
    /// Its size in bytes.
    pub size: u64,
    /// When it was written, in ms by the store's clock.
    pub modified_ms: i64,
}

/// A handle to an object store. Keys are separated by `/` and relative to the handle's prefix.
///
/// Requests run on the store's runtime, and dropping a future does not cancel its request.
#[derive(Clone)]
pub struct Store {
    shared: Arc<Shared>,
    /// Empty, or ends with a slash.
    prefix: Arc<str>,
}

struct Shared {
    url: String,
    client: Arc<dyn ObjectStore>,
    /// For large uploads. A client has one timeout for all of its requests.
    bulk_client: Arc<dyn ObjectStore>,
    /// The path in a `file://` URL.
    directory: Option<std::path::PathBuf>,
    timeout: Duration,
    downloads: Semaphore,
    other_requests: Semaphore,
    recorder: Recorder,
    handle: Handle,
    runtime: Option<Runtime>,
}

impl Drop for Shared {
    fn drop(&mut self) {
        // Dropping a runtime blocks, which panics within another runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Request {
    Get,
    Put,
    /// The upload of a small object on the condition that its key is unused.
    Create,
    /// A large upload, or a step of a multipart upload that may be slow.
    BulkPut,
    List,
    Delete,
}

impl Store {
    /// Builds the client and starts the store's runtime. It sends no request.
    pub fn open(config: &StoreConfig) -> Result<Store> {
        Store::open_with_threads(config, "tiered", jackdaw_storage::lower_thread_priority)
    }

    /// [`Store::open`] with the name of the runtime's threads, and what each runs first.
    pub(crate) fn open_with_threads(config: &StoreConfig, name: &str, on_start: fn()) -> Result<Store> {
        let location = config.location()?;
        let client = config.client(&location)?;
        let bulk = StoreConfig { timeout: config.timeout.saturating_mul(BULK_TIMEOUTS), ..config.clone() };
        let bulk_client = bulk.client(&location)?;
        let threads = std::thread::available_parallelism().map_or(2, |cores| (cores.get() / 4).clamp(2, 8));
        let runtime = Builder::new_multi_thread()
            .worker_threads(threads)
            .max_blocking_threads(2 * CONCURRENT_REQUESTS)
            .thread_name(name)
            .on_thread_start(on_start)
            .enable_all()
            .build()
            .map_err(|error| Error::Config(format!("cannot start the threads of tiered storage: {error}")))?;
        let shared = Shared {
            url: config.url.clone(),
            client,
            bulk_client,
            directory: (location.provider == Provider::File).then(|| format!("/{}", location.prefix).into()),
            timeout: config.timeout,
            downloads: Semaphore::new(CONCURRENT_REQUESTS),
            other_requests: Semaphore::new(CONCURRENT_REQUESTS),
            recorder: Recorder::default(),
            handle: runtime.handle().clone(),
            runtime: Some(runtime),
        };
        Ok(Store { shared: Arc::new(shared), prefix: "".into() }.within(&location.prefix))
    }

    /// A handle to the keys under `dir`, with the same runtime and counters.
    #[must_use]
    pub fn within(&self, dir: &str) -> Store {
        match dir.trim_matches('/') {
            "" => self.clone(),
            dir => Store { shared: self.shared.clone(), prefix: format!("{}{dir}/", self.prefix).into() },
        }
    }

    /// The URL that the store was opened with.
    pub fn url(&self) -> &str {
        &self.shared.url
    }

    /// The current counters.
    pub fn stats(&self) -> StoreStats {
        self.shared.recorder.stats.lock().clone()
    }

    /// Runs a task on the store's runtime.
    pub fn spawn<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.shared.handle.spawn(task)
    }

    /// Writes an object atomically and durably, replacing any with that key.
    pub async fn put(&self, key: &str, bytes: Bytes) -> Result<()> {
        self.put_with(key, bytes, PutMode::Overwrite).await
    }

    /// Writes an object unless one with that key exists. The contents must be unique to the caller: an existing object with
    /// the same contents counts as success, because a retry after a lost response finds the caller's own write.
    pub async fn create(&self, key: &str, bytes: Bytes) -> Result<()> {
        let Err(error) = self.put_with(key, bytes.clone(), PutMode::Create).await else { return Ok(()) };
        match (self.get(key).await, error) {
            (Ok(stored), _) if stored == bytes => Ok(()),
            (Ok(_), _) => Err(Error::AlreadyExists { key: key.to_owned() }),
            // S3 also reports a conflict with a concurrent write that then fails.
            (Err(Error::NotFound { .. }), Error::AlreadyExists { .. }) => {
                Err(Error::unavailable(key, "a concurrent write conflicted with it"))
            }
            (Err(error), Error::AlreadyExists { .. }) | (Err(_), error) => Err(error),
        }
    }

    /// Whether a conditional write fails because the object exists.
    pub(crate) async fn rejects_creation(&self, key: &str, bytes: Bytes) -> Result<bool> {
        match self.put_with(key, bytes, PutMode::Create).await {
            Err(Error::AlreadyExists { .. }) => Ok(true),
            result => result.map(|()| false),
        }
    }

    async fn put_with(&self, key: &str, bytes: Bytes, mode: PutMode) -> Result<()> {
        let (path, len) = (self.path(key)?, bytes.len());
        let (request, client) = if mode == PutMode::Create {
            (Request::Create, self.shared.client.clone())
        } else if len > BULK_BYTES {
            (Request::BulkPut, self.shared.bulk_client.clone())
        } else {
            (Request::Put, self.shared.client.clone())
        };
        self.request(request, key, async move { client.put_opts(&path, bytes.into(), mode.into()).await }).await?;
        self.shared.recorder.stats.lock().bytes_written += len as u64;
        Ok(())
    }

    /// Downloads a whole object.
    pub async fn get(&self, key: &str) -> Result<Bytes> {
        let (client, path) = (self.shared.client.clone(), self.path(key)?);
        let download = async move {
            let response = client.get(&path).await?;
            let mut bytes = Vec::new();
            let mut chunks = response.into_stream();
            while let Some(chunk) = chunks.next().await {
                bytes.extend_from_slice(&chunk?);
            }
            Ok(bytes)
        };
        let bytes = self.request(Request::Get, key, download).await?;
        self.shared.recorder.stats.lock().bytes_read += bytes.len() as u64;
        Ok(bytes.into())
    }

    /// Deletes an object. It is not an error if the object is missing.
    pub async fn delete(&self, key: &str) -> Result<()> {
        let (shared, path) = (self.shared.clone(), self.path(key)?);
        let delete = async move {
            match shared.client.delete(&path).await {
                Err(error) if !is_missing_object(&error) => return Err(error),
                _ => {}
            }
            if let Some(root) = shared.directory.clone() {
                tokio::task::spawn_blocking(move || remove_empty_parents(&root, &path)).await?;
            }
            Ok(())
        };
        self.request(Request::Delete, key, delete).await
    }

    /// Lists the objects under `dir` recursively, sorted by key. The deadline applies to each page of the listing.
    pub async fn list(&self, dir: &str) -> Result<Vec<Listed>> {
        self.list_after(dir, None).await
    }

    /// [`Store::list`] from the key after `after` on. Some stores also return earlier keys.
    pub(crate) async fn list_after(&self, dir: &str, after: Option<&str>) -> Result<Vec<Listed>> {
        let (store, path, name) = (self.clone(), self.path(dir)?, format!("{dir}/"));
        let after = after.map(|key| self.path(key)).transpose()?;
        self.run(dir, async move {
            store.count(Request::List);
            let mut objects = match &after {
                Some(after) => store.shared.client.list_with_offset(Some(&path), after),
                None => store.shared.client.list(Some(&path)),
            };
            let mut listed = Vec::new();
            while let Some(object) =
                store.attempt(&name, Request::List, async { objects.next().await.transpose() }).await?
            {
                let Some(key) = object.location.as_ref().strip_prefix(&*store.prefix) else { continue };
                let modified_ms = object.last_modified.timestamp_millis();
                listed.push(Listed { key: key.to_owned(), size: object.size, modified_ms });
            }
            listed.sort_unstable_by(|a, b| a.key.cmp(&b.key));
            Ok(listed)
        })
        .await
    }

    /// Lists the names of the directories directly under `dir`, sorted.
    pub async fn list_dirs(&self, dir: &str) -> Result<Vec<String>> {
        let (store, path, name) = (self.clone(), self.path(dir)?, format!("{dir}/"));
        self.run(dir, async move {
            store.count(Request::List);
            let listing =
                store.attempt(&name, Request::List, store.shared.client.list_with_delimiter(Some(&path))).await?;
            let mut names: Vec<_> =
                listing.common_prefixes.iter().filter_map(|dir| dir.filename()).map(str::to_owned).collect();
            names.sort_unstable();
            Ok(names)
        })
        .await
    }

    /// Confirms that a `file://` store has these objects, and does nothing for a bucket. A directory whose file system is not
    /// mounted accepts writes like an empty store, and they vanish when the mount returns.
    pub(crate) async fn confirm_mounted(&self, keys: Vec<String>) -> Result<()> {
        if self.shared.directory.is_none() {
            return Ok(());
        }
        for key in keys {
            let (client, path) = (self.shared.client.clone(), self.path(&key)?);
            match self.request(Request::Get, &key, async move { client.head(&path).await }).await {
                Err(Error::NotFound { .. }) => {
                    let error =
                        Error::unavailable(&key, "the file is missing: check that the store's directory is mounted");
                    self.shared.recorder.failure(&self.shared.handle, &self.shared.url, &error);
                    return Err(error);
                }
                result => result?,
            };
        }
        Ok(())
    }

    /// Counts and logs an object that should be readable but is missing, corrupt or of a later format. Failed requests have
    /// been counted already.
    pub(crate) fn report(&self, error: &Error) {
        if matches!(error, Error::NotFound { .. } | Error::Corrupt { .. } | Error::Unsupported { .. }) {
            self.shared.recorder.failure(&self.shared.handle, &self.shared.url, error);
        }
    }

    /// Runs `task` on the store's runtime and waits for its result.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        key: &str,
        task: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        self.spawn(task).await.map_err(|error| Error::unavailable(key, error.to_string()))?
    }

    /// Runs `work` on a blocking thread of the store's runtime.
    pub(crate) async fn blocking<T: Send + 'static>(
        &self,
        key: &str,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T> {
        self.shared.handle.spawn_blocking(work).await.map_err(|error| Error::unavailable(key, error.to_string()))
    }

    fn path(&self, key: &str) -> Result<Path> {
        Path::parse(format!("{}{key}", self.prefix)).map_err(|_| Error::Invalid(format!("{key:?} is not a valid key")))
    }

    fn count(&self, request: Request) {
        let mut stats = self.shared.recorder.stats.lock();
        match request {
            Request::Get => stats.gets += 1,
            Request::Put | Request::Create | Request::BulkPut => stats.puts += 1,
            Request::List => stats.lists += 1,
            Request::Delete => stats.deletes += 1,
        }
    }

    /// Sends one request from the store's runtime. The deadline includes the wait for a connection.
    async fn request<T: Send + 'static>(
        &self,
        request: Request,
        key: &str,
        send: impl Future<Output = object_store::Result<T>> + Send + 'static,
    ) -> Result<T> {
        self.count(request);
        let (store, name, is_get) = (self.clone(), key.to_owned(), request == Request::Get);
        self.run(key, async move {
            let slots = if is_get { &store.shared.downloads } else { &store.shared.other_requests };
            let queued = async {
                let _slot = slots.acquire().await;
                send.await
            };
            store.attempt(&name, request, queued).await
        })
        .await
    }

    /// Applies the deadline to `send`, and classifies and records its outcome. Only a download can find an object missing.
    async fn attempt<T>(
        &self,
        key: &str,
        request: Request,
        send: impl Future<Output = object_store::Result<T>>,
    ) -> Result<T> {
        let Shared { timeout, recorder, handle, url, .. } = &*self.shared;
        let timeout = timeout.saturating_mul(if request == Request::BulkPut { BULK_TIMEOUTS } else { 1 });
        let is_get = request == Request::Get;
        let result = match tokio::time::timeout(timeout, send).await {
            Ok(Ok(value)) => Ok(value),
            Ok(Err(error)) if is_get && is_missing_object(&error) => Err(Error::NotFound { key: key.to_owned() }),
            // The client maps every status 409 to this error, and Azure also responds so for an archived or immutable object.
            Ok(Err(object_store::Error::AlreadyExists { .. })) if request == Request::Create => {
                Err(Error::AlreadyExists { key: key.to_owned() })
            }
            Ok(Err(error)) => Err(Error::unavailable(key, describe(&error))),
            Err(_) => Err(Error::unavailable(key, format!("timed out after {} ms", timeout.as_millis()))),
        };
        match &result {
            Err(error @ Error::Unavailable { .. }) => recorder.failure(handle, url, error),
            _ => recorder.stats.lock().last_error = None,
        }
        result
    }
}

/// Whether the object is missing from a bucket that exists. The providers respond with status 404 in both cases.
fn is_missing_object(error: &object_store::Error) -> bool {
    let object_store::Error::NotFound { source, .. } = error else { return false };
    let response = source.to_string();
    !response.contains("NoSuchBucket") && !response.contains("ContainerNotFound")
}

/// Removes the directories below `root` that the deletion of `object` left empty, as they vanish in a bucket.
#[expect(clippy::disallowed_methods, reason = "a file:// store is not a log directory")]
fn remove_empty_parents(root: &std::path::Path, object: &Path) {
    let file = std::path::PathBuf::from(format!("/{object}"));
    for directory in file.ancestors().skip(1).take_while(|directory| *directory != root) {
        if std::fs::remove_dir(directory).is_err() {
            break;
        }
    }
}

#[cfg(test)]
mod tests;
