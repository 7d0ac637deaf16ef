//! Deletes the shared objects that the previous scan has listed. No record depends on a shared object, so age alone decides,
//! and no clocks are compared.

use std::collections::HashSet;

use futures_util::{StreamExt, stream};
use uuid::Uuid;

use super::object::{DIR, key};
use crate::error::Result;
use crate::store::Store;

/// Bounds the memory of a scan. Later scans find the rest.
const MAX_LISTED: usize = 200_000;
/// Half of the store's requests, so that the uploads of tiering continue.
const CONCURRENT_DELETES: usize = 16;
/// A round starts no more deletions after this many failures in a row.
const MAX_FAILURES: usize = 2 * CONCURRENT_DELETES;

/// The objects that the last scan has left.
#[derive(Default)]
pub struct Sweeper {
    listed: HashSet<Uuid>,
}

impl Sweeper {
    /// Whether the last scan has left no object.
    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    /// Deletes what the last scan has listed, and scans again. A failure keeps the progress, and `deleted` counts it.
    pub async fn round(&mut self, store: &Store, deleted: &mut u64) -> Result<()> {
        let delete = |id: Uuid| async move { store.delete(&key(id)).await.map(|()| id) };
        let mut deletes = stream::iter(self.listed.clone()).map(delete).buffer_unordered(CONCURRENT_DELETES);
        let (mut result, mut failures) = (Ok(()), 0);
        while failures < MAX_FAILURES
            && let Some(outcome) = deletes.next().await
        {
            match outcome {
                Ok(id) => {
                    self.listed.remove(&id);
                    (*deleted, failures) = (*deleted + 1, 0);
                }
                Err(error) => (result, failures) = (Err(error), failures + 1),
            }
        }
        let mut keys = store.stream_keys(DIR.to_owned());
        while self.listed.len() < MAX_LISTED
            && let Some(listed) = keys.recv().await.transpose()?
        {
            let id = listed.rsplit('/').next().and_then(|name| name.parse().ok());
            self.listed.extend(id.filter(|id| key(*id) == listed));
        }
        result
    }
}
