//! The shared objects through which the leaders of diskless partitions pass new batches to their followers.
//!
//! - `object`: pure. The format of an object, and of the pointers into it.
//! - `download`: pure. The ranges that cover some pointers, and the verification of their bytes.
//! - `sweep`: deletes objects by their age.

mod download;
mod object;
mod sweep;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};

pub use self::download::Download;
pub use self::object::{FORMAT, Pointer, SharedObject};
pub use self::sweep::{SweepCheck, Sweeper};
use crate::error::Result;
use crate::store::{Store, StoreConfig};

/// The requests that one download has in flight.
const CONCURRENT_RANGES: usize = 32;

/// A client for shared objects. It has its own connections and threads, because those of tiering run at a low priority.
#[derive(Clone)]
pub struct SharedStore(Store);

impl SharedStore {
    /// Blocks while it loads the CA certificates, and sends no request.
    pub fn open(config: &StoreConfig, cluster_id: &str) -> Result<SharedStore> {
        Ok(SharedStore(Store::open_with_threads(config, "diskless", || {})?.within(cluster_id)))
    }

    /// Uploads an object.
    pub async fn put(&self, object: SharedObject, timeout: Duration) -> Result<()> {
        self.0.put_within(&object::key(object.id), object.chunks, timeout).await
    }

    /// Downloads and verifies the batches of each partition. `timeout` applies to each request.
    pub async fn get(&self, download: Arc<Download>, timeout: Duration) -> Result<Vec<Bytes>> {
        let get = |(id, range)| {
            let store = self.0.clone();
            async move { store.get_within(&object::key(id), range, timeout).await }
        };
        let ranges = stream::iter(download.ranges.clone()).map(get).buffered(CONCURRENT_RANGES);
        let bodies: Vec<Bytes> = ranges.try_collect().await?;
        self.0.run(object::DIR, async move { download.assemble(&bodies) }).await
    }
}

#[cfg(test)]
mod tests;
