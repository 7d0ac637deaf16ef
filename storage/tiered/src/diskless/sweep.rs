//! Deletes the shared objects that the previous scan has listed. No record depends on a shared object, so age alone decides,
//! and no clocks are compared.

use std::collections::HashSet;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use uuid::Uuid;

use super::object::{DIR, key};
use crate::error::{Error, Result};
use crate::store::Store;

/// Bounds the memory of a scan. Later scans find the rest.
const MAX_LISTED: usize = 200_000;
/// Half of the store's requests, so that the uploads of tiering continue.
const CONCURRENT_DELETES: usize = 16;
/// A round starts no more deletions after this many failures in a row.
const MAX_FAILURES: usize = 2 * CONCURRENT_DELETES;
/// A deletion takes two rounds, and a new controller begins again.
const OVERDUE_ROUNDS: u32 = 5;
const CHECK_TIMEOUT: Duration = Duration::from_secs(10);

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
            self.listed.extend(id_of(&listed));
        }
        result
    }
}

/// Detects from a broker that shared objects are not deleted, whatever the cause on the active controller.
#[derive(Default)]
pub struct SweepCheck {
    /// The key of one object, and the rounds since it was listed.
    sample: Option<(String, u32)>,
}

impl SweepCheck {
    /// Runs as often as the sweeper. Returns the key of an object that should have been deleted.
    pub async fn round(&mut self, store: &Store) -> Result<Option<String>> {
        if let Some((sample, rounds)) = &mut self.sample {
            *rounds = rounds.saturating_add(1);
            if *rounds < OVERDUE_ROUNDS {
                return Ok(None);
            }
            match store.get_within(sample, 0..1, CHECK_TIMEOUT).await {
                Err(Error::NotFound { .. }) => self.sample = None,
                found => return found.map(|_| Some(sample.clone())),
            }
        }
        let first = store.stream_keys(DIR.to_owned()).recv().await.transpose()?;
        self.sample = first.filter(|listed| id_of(listed).is_some()).map(|listed| (listed, 0));
        Ok(None)
    }
}

/// The id in the key of a shared object; none for any other key.
fn id_of(listed: &str) -> Option<Uuid> {
    listed.rsplit('/').next()?.parse().ok().filter(|id| key(*id) == listed)
}
