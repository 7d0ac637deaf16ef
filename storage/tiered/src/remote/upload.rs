//! Uploads of segment objects and manifests. Nothing that they write counts until the quorum commits the manifest.

use std::io::{BufReader, Read};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::Remote;
use crate::error::{Error, Result};
use crate::layout::manifest::{Manifest, PageRef};
use crate::layout::names::{Kind, ObjectId, PartitionId};
use crate::layout::segment::SegmentRef;
use crate::layout::writer::{NewSegment, SegmentWriter};
use crate::store::Multipart;

/// The size of each part but the last. A smaller object takes a single request.
const PART_BYTES: usize = 16 << 20;
/// The default limit on the parts of all uploads in memory.
pub(super) const MEMORY_BYTES: usize = 4 * PART_BYTES;
/// The size of reads from the local segment.
const READ_BYTES: u64 = 64 << 10;

/// A part with its share of the upload memory, and the writer of the parts after it.
struct Part<R> {
    bytes: Bytes,
    memory: OwnedSemaphorePermit,
    writer: SegmentWriter<R>,
}

/// The memory of a full part that was sent, kept while any upload runs. A new allocation would fault in every page.
pub(super) type Spare = Mutex<Vec<u8>>;

/// The bytes of a part, which become the [`Spare`] when they are dropped.
struct Reusable {
    bytes: Vec<u8>,
    spare: Arc<Spare>,
}

impl AsRef<[u8]> for Reusable {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Reusable {
    fn drop(&mut self) {
        if self.bytes.capacity() >= PART_BYTES {
            std::mem::swap(&mut self.bytes, &mut *self.spare.lock());
        }
    }
}

impl Remote {
    /// Sets the limit on the parts of all uploads in flight, which is at least one part.
    #[must_use]
    pub fn with_upload_memory(self, bytes: usize) -> Remote {
        Remote { upload_memory: Arc::new(Semaphore::new(bytes.clamp(PART_BYTES, Semaphore::MAX_PERMITS))), ..self }
    }

    fn spare(&self) -> Arc<Spare> {
        let mut shared = self.spare_part.lock();
        let spare = shared.upgrade().unwrap_or_default();
        *shared = Arc::downgrade(&spare);
        spare
    }

    /// Uploads the batches in `data` as the segment object `id`. Each batch is verified, and `data` is read on a blocking
    /// thread. If the future is dropped, the upload ends before its next part.
    pub async fn upload(
        &self,
        partition: PartitionId,
        id: ObjectId,
        new: NewSegment,
        data: impl Read + Send + 'static,
    ) -> Result<SegmentRef> {
        let data = BufReader::with_capacity(new.bytes.min(READ_BYTES) as usize, data.take(new.bytes));
        let writer = SegmentWriter::new(id, new, data)?;
        let (remote, key, caller) = (self.clone(), partition.key(Kind::Segment, id), Arc::new(()));
        let (name, weak) = (key.clone(), Arc::downgrade(&caller));
        self.store.run(&name, async move { remote.write_object(&key, writer, &weak).await }).await
    }

    /// Writes the manifest `id`: the entries of `previous` and then `added`, without those wholly below `start_offset`.
    /// Rejects a gap or an overlap at or above `start_offset`. In a backup, `added` may replace the last entries of the tail.
    pub async fn publish(
        &self,
        partition: PartitionId,
        previous: Option<ObjectId>,
        id: ObjectId,
        start_offset: i64,
        added: &[SegmentRef],
    ) -> Result<Arc<Manifest>> {
        // The previous manifest shows that a directory is mounted. It comes first, because a returning mount hides the others.
        let mut needed: Vec<_> = previous.into_iter().chain([id]).map(|id| partition.key(Kind::Manifest, id)).collect();
        needed.extend(added.iter().map(|segment| partition.key(Kind::Segment, segment.id)));
        let mut previous = match previous {
            Some(previous) if previous == id => return Err(Error::Invalid(format!("manifest {id} exists already"))),
            Some(previous) => self.manifest(partition, previous).await?,
            None => Arc::default(),
        };
        if let Some(first) = added.first().filter(|_| partition.is_backup()) {
            Arc::make_mut(&mut previous).tail.retain(|segment| segment.base_offset < first.base_offset);
        }
        let mut manifest = previous.advance(start_offset, added)?;
        if let Some(first) = manifest.pages.first_mut().filter(|page| page.base_offset < start_offset) {
            let live = self.page(partition, first, start_offset).await?;
            *first = PageRef::of(first.id, &live).unwrap_or(*first);
        }
        needed.extend(self.write_manifest(partition, id, &mut manifest).await?);
        self.store.confirm_mounted(needed).await?;
        manifest.tail.shrink_to_fit();
        let manifest = Arc::new(manifest);
        self.metadata.insert((partition, Kind::Manifest, id), manifest.clone(), manifest.memory());
        Ok(manifest)
    }

    /// Writes the manifest `id` with exactly these contiguous segment objects, even if some are missing.
    pub async fn publish_listing(&self, partition: PartitionId, id: ObjectId, segments: &[SegmentRef]) -> Result<()> {
        self.write_manifest(partition, id, &mut Manifest::default().advance(0, segments)?).await.map(drop)
    }

    /// Moves the excess of the tail into new pages, writes them and the manifest, and returns the keys of those pages.
    async fn write_manifest(
        &self,
        partition: PartitionId,
        id: ObjectId,
        manifest: &mut Manifest,
    ) -> Result<Vec<String>> {
        let mut pages = Vec::new();
        loop {
            let page_id = ObjectId::new(id.owner, id.leader_epoch, id.generation);
            let Some(page) = manifest.split_page(page_id) else { break };
            self.store.put(&partition.key(Kind::Page, page_id), page.encode(page_id)).await?;
            pages.push(partition.key(Kind::Page, page_id));
        }
        self.store.put(&partition.key(Kind::Manifest, id), manifest.encode(id)).await?;
        Ok(pages)
    }

    async fn write_object<R: Read + Send + 'static>(
        &self,
        key: &str,
        writer: SegmentWriter<R>,
        caller: &Weak<()>,
    ) -> Result<SegmentRef> {
        let _keeps_spare = self.spare();
        let first = self.next_part(key, writer, caller).await?;
        if let Some(segment) = first.writer.finished() {
            return self.store.put(key, first.bytes).await.map(|()| segment);
        }
        let mut upload = Multipart::begin(&self.store, key).await?;
        let result = self.write_parts(key, &mut upload, first, caller).await;
        if result.is_err() {
            upload.abort().await;
        }
        result
    }

    async fn write_parts<R: Read + Send + 'static>(
        &self,
        key: &str,
        upload: &mut Multipart,
        mut part: Part<R>,
        caller: &Weak<()>,
    ) -> Result<SegmentRef> {
        loop {
            let Part { bytes, memory, writer } = part;
            upload.add(bytes, memory).await?;
            if let Some(segment) = writer.finished() {
                return upload.complete().await.map(|()| segment);
            }
            part = self.next_part(key, writer, caller).await?;
        }
    }

    /// Waits for memory, then reads a part. The wait is bounded, because each holder of memory is a request with a deadline.
    async fn next_part<R: Read + Send + 'static>(
        &self,
        key: &str,
        mut writer: SegmentWriter<R>,
        caller: &Weak<()>,
    ) -> Result<Part<R>> {
        let len = writer.remaining_bound().min(PART_BYTES as u64) as u32;
        let memory = self.upload_memory.clone().acquire_many_owned(len).await;
        let Some(memory) = memory.ok().filter(|_| caller.strong_count() > 0) else {
            return Err(Error::unavailable(key, "the upload was cancelled"));
        };
        let spare = self.spare();
        let read = move || {
            let buffer = if len as usize == PART_BYTES { std::mem::take(&mut *spare.lock()) } else { Vec::new() };
            let bytes = writer.next_part(len as usize, buffer);
            bytes.map(|bytes| Part { bytes: Bytes::from_owner(Reusable { bytes, spare }), memory, writer })
        };
        self.store.blocking(key, read).await?
    }
}
