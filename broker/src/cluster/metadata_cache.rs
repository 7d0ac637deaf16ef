//! Caches the encoded topics of large Metadata responses, and limits how many such responses are built at once.
//!
//! Nothing is invalidated explicitly. An entry is valid for one [`Topic`], which the publisher replaces at each change, and
//! for one [`Variant`], which changes when a broker is fenced or unfenced. So a stale entry is never found.

use std::sync::{Arc, Weak};

use jackdaw_broker_core::metadata::image::Image;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use uuid::Uuid;

use crate::topics::Topic;

/// The memory of all entries. 200,000 partitions of three replicas need about 9 MiB for each variant.
const MAX_BYTES: usize = 64 << 20;
/// The memory of an entry besides its encoded bytes.
const ENTRY_BYTES: usize = 256;
/// The most variants that are cached.
const MAX_VARIANTS: usize = 16;
/// One response is built at a time for this many cores, and at least two.
const CORES_PER_BUILDER: usize = 4;

/// What the encoding of a topic depends on, other than the topic.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Variant {
    /// The lowest version of Metadata with this encoding.
    pub(crate) version: i16,
    /// The live brokers.
    pub(crate) alive: Vec<i32>,
    /// Those of them that lack the client's listener.
    pub(crate) unreachable: Vec<i32>,
    /// Whether `eligible.leader.replicas.version` is above 0, which decides how an empty ISR is reported.
    pub(crate) shows_elr: bool,
}

#[derive(Clone)]
struct Entry {
    /// Keeps the topic's address from being reused, without keeping its partitions open.
    topic: Weak<Topic>,
    bytes: Arc<[u8]>,
}

impl Entry {
    fn memory(&self) -> usize {
        ENTRY_BYTES + self.bytes.len()
    }
}

/// The entries of one variant. A clone is a snapshot, which is read without a lock.
#[derive(Clone, Default)]
pub(crate) struct Entries {
    by_id: imbl::HashMap<Uuid, Entry>,
    memory: usize,
}

impl Entries {
    /// The encoding of exactly this state of the topic.
    pub(crate) fn get(&self, topic: &Arc<Topic>) -> Option<&Arc<[u8]>> {
        let entry = self.by_id.get(&topic.id())?;
        std::ptr::eq(entry.topic.as_ptr(), Arc::as_ptr(topic)).then_some(&entry.bytes)
    }

    fn remove(&mut self, id: Uuid) {
        self.memory -= self.by_id.remove(&id).map_or(0, |entry| entry.memory());
    }
}

/// The cache of one broker.
pub(crate) struct MetadataCache {
    /// The least recently used first.
    variants: Mutex<Vec<(Variant, Entries)>>,
    /// The latest image that a response was built from.
    image: Mutex<Arc<Image>>,
    max_bytes: usize,
    builders: Arc<Semaphore>,
}

impl Default for MetadataCache {
    fn default() -> MetadataCache {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let builders = Arc::new(Semaphore::new((cores / CORES_PER_BUILDER).max(2)));
        MetadataCache { variants: Mutex::default(), image: Mutex::default(), max_bytes: MAX_BYTES, builders }
    }
}

impl MetadataCache {
    /// Waits for permission to build a response on a blocking thread.
    pub(crate) async fn builder(&self) -> OwnedSemaphorePermit {
        self.builders.clone().acquire_owned().await.expect("the semaphore is never closed")
    }

    /// A snapshot of the entries of `variant`, which becomes the most recently used. Variants with other live brokers are evicted.
    pub(crate) fn entries(&self, variant: &Variant) -> Entries {
        let mut variants = self.variants.lock();
        let mut evicted: Vec<_> = variants.extract_if(.., |(other, _)| other.alive != variant.alive).collect();
        let known = variants.iter().position(|(other, _)| other == variant).map(|at| variants.remove(at));
        if variants.len() >= MAX_VARIANTS {
            evicted.push(variants.remove(0));
        }
        let (variant, entries) = known.unwrap_or_else(|| (variant.clone(), Entries::default()));
        variants.push((variant, entries.clone()));
        // Freeing many entries takes a while, so it happens after the lock is released.
        drop(variants);
        drop(evicted);
        entries
    }

    /// Stores the encoding of a topic of the image given to [`MetadataCache::evict_deleted`], unless the variant was evicted or the cache is full. A full cache evicts only the least
    /// recently used other variant: responses scan all topics, so evicting within a variant would leave no hits at all.
    pub(crate) fn insert(&self, variant: &Variant, topic: &Arc<Topic>, bytes: Arc<[u8]>) {
        let entry = Entry { topic: Arc::downgrade(topic), bytes };
        let mut variants = self.variants.lock();
        let Some(at) = variants.iter().position(|(other, _)| other == variant) else { return };
        // A response that began before a deletion must not undo its eviction.
        if self.image.lock().topic_by_id(topic.id()).is_none() {
            return;
        }
        variants[at].1.remove(topic.id());
        let memory: usize = variants.iter().map(|(_, entries)| entries.memory).sum();
        if memory + entry.memory() <= self.max_bytes {
            let entries = &mut variants[at].1;
            entries.memory += entry.memory();
            entries.by_id.insert(topic.id(), entry);
        } else if at > 0 {
            let evicted = variants.remove(0);
            drop(variants);
            drop(evicted);
        }
    }

    /// Evicts the topics that were deleted since the previous call. The cost is that of the metadata changes since then.
    pub(crate) fn evict_deleted(&self, image: &Arc<Image>) {
        let mut latest = self.image.lock();
        if image.version <= latest.version {
            return;
        }
        let before = std::mem::replace(&mut *latest, image.clone());
        drop(latest);
        for topic in image.topics_removed_since(&before) {
            self.variants.lock().iter_mut().for_each(|(_, entries)| entries.remove(topic.id));
        }
    }
}

#[cfg(test)]
mod tests;
