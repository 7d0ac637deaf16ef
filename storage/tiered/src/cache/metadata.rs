//! The cache of decoded manifests, pages and indexes. It evicts the least recently used.
//!
//! An entry is charged after its download, when its size is known. Readers keep no entry while they wait for a block.

use std::any::Any;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::watch;

use super::{FAILURE_KEPT, Outcome, wait};
use crate::error::{Error, Result};
use crate::layout::names::{Kind, ObjectId, PartitionId};
use crate::store::Store;

/// An estimate of the memory that an entry needs besides its value.
const ENTRY_OVERHEAD: usize = 640;

/// For a segment object, the value is its index.
pub(crate) type Key = (PartitionId, Kind, ObjectId);

type Value = Arc<dyn Any + Send + Sync>;

pub(crate) struct MetadataCache {
    capacity: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    entries: HashMap<Key, Entry>,
    /// The entries that have a value, by last use.
    order: BTreeMap<u64, Key>,
    uses: u64,
    used: usize,
}

struct Entry {
    outcome: Outcome<Value>,
    size: usize,
    /// `None` until there is a value.
    last_use: Option<u64>,
}

impl MetadataCache {
    pub(crate) fn new(capacity: usize) -> MetadataCache {
        MetadataCache { capacity, state: Mutex::default() }
    }

    pub(crate) fn used(&self) -> usize {
        self.state.lock().used
    }

    /// Returns the value of `key`. Unless it is cached or in flight, the future from `load` provides it and its size.
    pub(crate) async fn get<T, F>(self: &Arc<Self>, store: &Store, key: Key, load: impl FnOnce() -> F) -> Result<Arc<T>>
    where
        T: Send + Sync + 'static,
        F: Future<Output = Result<(T, usize)>> + Send + 'static,
    {
        let (outcome, sender) = self.state.lock().find_or_add(key);
        if let Some(sender) = sender {
            let (cache, reporter, load) = (self.clone(), store.clone(), load());
            store.spawn(async move {
                match load.await {
                    Ok((value, size)) => {
                        let value: Value = Arc::new(value);
                        cache.insert(key, value.clone(), size);
                        sender.send_replace(Some(Ok(value)));
                    }
                    Err(error) => {
                        reporter.report(&error);
                        sender.send_replace(Some(Err(error)));
                        tokio::time::sleep(FAILURE_KEPT).await;
                        cache.state.lock().remove(&key);
                    }
                }
            });
        }
        let value = wait(outcome).await?;
        value.downcast().map_err(|_| Error::Invalid(format!("{} is cached as another type", key.0.key(key.1, key.2))))
    }

    /// Adds a value of `size` bytes. It stays even if it alone exceeds the capacity, until the next one is added.
    pub(crate) fn insert(&self, key: Key, value: Value, size: usize) {
        let size = size + ENTRY_OVERHEAD;
        let mut state = self.state.lock();
        state.remove(&key);
        while state.used + size > self.capacity
            && let Some((_, oldest)) = state.order.pop_first()
        {
            state.remove(&oldest);
        }
        state.uses += 1;
        state.used += size;
        let last_use = state.uses;
        state.order.insert(last_use, key);
        state.entries.insert(key, Entry { outcome: watch::channel(Some(Ok(value))).1, size, last_use: Some(last_use) });
    }
}

impl State {
    /// Returns the outcome of `key`, and its sender if the caller must start the download.
    fn find_or_add(&mut self, key: Key) -> (Outcome<Value>, Option<Sender>) {
        let Some(entry) = self.entries.get_mut(&key) else {
            let (sender, outcome) = watch::channel(None);
            self.entries.insert(key, Entry { outcome: outcome.clone(), size: 0, last_use: None });
            return (outcome, Some(sender));
        };
        if let Some(last_use) = &mut entry.last_use {
            self.uses += 1;
            self.order.remove(&std::mem::replace(last_use, self.uses));
            self.order.insert(self.uses, key);
        }
        (entry.outcome.clone(), None)
    }

    fn remove(&mut self, key: &Key) {
        if let Some(Entry { size, last_use: Some(last_use), .. }) = self.entries.remove(key) {
            self.used -= size;
            self.order.remove(&last_use);
        }
    }
}

type Sender = watch::Sender<Option<Result<Value>>>;
