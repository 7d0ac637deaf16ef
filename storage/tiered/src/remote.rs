//! The remote part of all partitions of a broker. This file has the access to manifests and footers.

mod lookup;
mod read;
mod read_ahead;
mod rebuild;
mod upload;
mod verify;

use std::sync::{Arc, Weak};

use jackdaw_storage::AbortedTxn;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

pub use self::read::Records;
use self::read_ahead::Readers;
use crate::cache::CacheStats;
use crate::cache::blocks::BlockCache;
use crate::cache::metadata::MetadataCache;
use crate::error::{Error, Result};
use crate::layout::manifest::{Manifest, PageRef};
use crate::layout::names::{Kind, ObjectId, PartitionId};
use crate::layout::segment::{EndState, Index, SegmentRef};
use crate::store::Store;

/// The committed remote log of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct View {
    /// The partition.
    pub partition: PartitionId,
    /// The manifest that its head names.
    pub manifest: ObjectId,
    /// The log start offset. Objects that are wholly below it may have been deleted.
    pub start_offset: i64,
}

/// A store with its cache and its budget for uploads. Clones share them.
#[derive(Clone)]
pub struct Remote {
    store: Store,
    blocks: Arc<BlockCache>,
    metadata: Arc<MetadataCache>,
    cache_bytes: usize,
    readers: Arc<Mutex<Readers>>,
    upload_memory: Arc<Semaphore>,
    spare_part: Arc<Mutex<Weak<upload::Spare>>>,
}

impl Remote {
    /// Creates an empty cache of `cache_bytes` for `store`.
    pub fn new(store: Store, cache_bytes: usize) -> Remote {
        Remote {
            store,
            blocks: Arc::new(BlockCache::new(cache_bytes - cache_bytes / 4)),
            metadata: Arc::new(MetadataCache::new(cache_bytes / 4)),
            cache_bytes,
            readers: Arc::default(),
            upload_memory: Arc::new(Semaphore::new(upload::MEMORY_BYTES)),
            spare_part: Arc::default(),
        }
    }

    /// The store.
    pub fn store(&self) -> &Store {
        &self.store
    }

    /// The current counters of the cache.
    pub fn cache_stats(&self) -> CacheStats {
        let blocks = self.blocks.stats();
        CacheStats { capacity: self.cache_bytes as u64, used: blocks.used + self.metadata.used() as u64, ..blocks }
    }

    /// Returns a manifest, from the cache if possible.
    pub async fn manifest(&self, partition: PartitionId, id: ObjectId) -> Result<Arc<Manifest>> {
        self.manifest_or_page(partition, Kind::Manifest, id).await
    }

    /// All segment objects that end after the log start offset, in order.
    pub async fn segments(&self, view: View) -> Result<Vec<SegmentRef>> {
        let manifest = self.manifest(view.partition, view.manifest).await?;
        let mut segments = Vec::new();
        for page in manifest.pages_from(view.start_offset) {
            segments.extend(self.page(view.partition, page, view.start_offset).await?);
        }
        segments.extend_from_slice(manifest.tail_from(view.start_offset));
        Ok(segments)
    }

    /// The first of [`Remote::segments`], up to the end of their page. It is empty only if there are none.
    pub async fn segments_page(&self, view: View) -> Result<Vec<SegmentRef>> {
        let manifest = self.manifest(view.partition, view.manifest).await?;
        match manifest.pages_from(view.start_offset).first() {
            Some(page) => self.page(view.partition, page, view.start_offset).await,
            None => Ok(manifest.tail_from(view.start_offset).to_vec()),
        }
    }

    /// The size of [`Remote::segments`], for which at most one page is downloaded; `None` unless an object begins or ends at
    /// the view's start offset.
    pub async fn bytes_from(&self, view: View) -> Result<Option<u64>> {
        let (manifest, offset) = (self.manifest(view.partition, view.manifest).await?, view.start_offset);
        let mut rest = manifest.advance(offset, &[])?;
        if let Some(first) = rest.pages.first_mut().filter(|page| page.base_offset < offset) {
            let live = self.page(view.partition, first, offset).await?;
            *first = PageRef::of(first.id, &live).unwrap_or(*first);
        }
        Ok((rest.base_offset().or(manifest.end_offset()) == Some(offset)).then(|| rest.bytes()))
    }

    /// The keys of all objects that reads from the log start offset on can need, including the manifest.
    pub async fn reachable(&self, view: View) -> Result<Vec<String>> {
        let View { partition, start_offset, .. } = view;
        let (manifest, segments) = (self.manifest(partition, view.manifest).await?, self.segments(view).await?);
        let mut keys = vec![partition.key(Kind::Manifest, view.manifest)];
        keys.extend(manifest.pages_from(start_offset).iter().map(|page| partition.key(Kind::Page, page.id)));
        keys.extend(segments.iter().map(|segment| partition.key(Kind::Segment, segment.id)));
        Ok(keys)
    }

    /// Downloads the leader epochs and the producer snapshot at the end of a segment object.
    pub async fn end_state(&self, partition: PartitionId, segment: &SegmentRef) -> Result<EndState> {
        let key = partition.key(Kind::Segment, segment.id);
        let sealed = self.store.get_range(&key, segment.object_len(), segment.state_range()).await;
        sealed
            .and_then(|sealed| EndState::decode(&key, segment.id, sealed))
            .inspect_err(|error| self.store.report(error))
    }

    /// The aborted transactions that overlap a segment object.
    pub async fn aborted(&self, partition: PartitionId, segment: &SegmentRef) -> Result<Vec<AbortedTxn>> {
        Ok(self.index(partition, *segment).await?.aborted.clone())
    }

    async fn manifest_or_page(&self, partition: PartitionId, kind: Kind, id: ObjectId) -> Result<Arc<Manifest>> {
        let load = || {
            let (store, key) = (self.store.clone(), partition.key(kind, id));
            async move {
                let manifest = Manifest::decode(&key, id, store.get(&key).await?)?;
                let memory = manifest.memory();
                Ok((manifest, memory))
            }
        };
        self.metadata.get(&self.store, (partition, kind, id), load).await
    }

    /// The segment objects of a page that end after `offset` and have not expired.
    pub(crate) async fn page(&self, partition: PartitionId, page: &PageRef, offset: i64) -> Result<Vec<SegmentRef>> {
        let stored = self.manifest_or_page(partition, Kind::Page, page.id).await?;
        if PageRef::of(page.id, stored.tail_from(page.base_offset)) != Some(*page) {
            let error =
                Error::corrupt(&partition.key(Kind::Page, page.id), "it differs from its entry in the manifest");
            self.store.report(&error);
            return Err(error);
        }
        Ok(stored.tail_from(offset.max(page.base_offset)).to_vec())
    }

    async fn index(&self, partition: PartitionId, segment: SegmentRef) -> Result<Arc<Index>> {
        let load = || {
            let (store, key) = (self.store.clone(), partition.key(Kind::Segment, segment.id));
            async move {
                let sealed = store.get_range(&key, segment.object_len(), segment.index_range()).await?;
                let index = Index::decode(&key, &segment, sealed)?;
                let memory = index.memory();
                Ok((index, memory))
            }
        };
        self.metadata.get(&self.store, (partition, Kind::Segment, segment.id), load).await
    }
}

#[cfg(test)]
mod tests;
