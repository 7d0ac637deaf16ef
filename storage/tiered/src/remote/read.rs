//! Reads by offset.

use std::sync::Arc;

use bytes::Bytes;
use jackdaw_protocol::records::Header;
use jackdaw_storage::AbortedTxn;

use super::{Remote, View};
use crate::error::{Error, Result};
use crate::layout::names::Kind;
use crate::layout::segment::{Block, Index, SegmentRef};

/// The result of a read.
#[derive(Debug, Clone, Default)]
pub struct Records {
    /// Whole batches of one block; the first may begin below the requested offset. The block is charged to the cache until
    /// these bytes are dropped.
    pub bytes: Bytes,
    /// The offset at which to continue. Without batches it exceeds the requested offset only if no remote batch follows.
    pub next_offset: i64,
    /// The aborted transactions that overlap the batches.
    pub aborted: Vec<AbortedTxn>,
}

/// A block with its object.
pub(super) struct Located {
    pub(super) segment: SegmentRef,
    pub(super) index: Arc<Index>,
    pub(super) block: Block,
}

impl Remote {
    /// Reads up to `max_bytes` of whole batches, from the batch that holds `offset` or follows it. With `at_least_one`, the
    /// first batch is returned even if it is larger.
    ///
    /// The future is ready at the first poll if everything is cached, and dropping it cancels no download that has begun.
    /// It waits without a deadline while other readers hold the cache's budget.
    pub async fn read(&self, view: View, offset: i64, max_bytes: usize, at_least_one: bool) -> Result<Records> {
        let manifest = self.manifest(view.partition, view.manifest).await?;
        let covered = manifest.base_offset().unwrap_or(0).max(view.start_offset)..manifest.end_offset().unwrap_or(0);
        drop(manifest);
        if !covered.contains(&offset) {
            let key = view.partition.key(Kind::Manifest, view.manifest);
            return Err(Error::Invalid(format!("manifest {key} does not cover offset {offset}")));
        }
        let Some(Located { segment, index, block }) = self.locate(view, offset, i64::MIN).await? else {
            return Ok(Records { next_offset: covered.end, ..Records::default() });
        };
        let mut aborted = index.aborted_in(offset..block.end_offset);
        drop(index);

        let bytes = self.blocks.get(&self.store, view.partition, &segment, block).await?;
        let (mut start, mut end, mut next_offset) = (0, 0, offset);
        for batch in batches(&bytes) {
            let (header, batch) =
                batch.map_err(|reason| Error::corrupt(&view.partition.key(Kind::Segment, segment.id), reason))?;
            if header.last_offset() < offset {
                start += batch.len();
            } else if end + batch.len() - start <= max_bytes || (at_least_one && start == end) {
                next_offset = header.last_offset().saturating_add(1);
            } else {
                break;
            }
            end += batch.len();
        }
        if start >= end {
            return Ok(Records { next_offset: offset, ..Records::default() });
        }
        aborted.retain(|txn| txn.first_offset < next_offset);
        self.after_read(view, offset..next_offset, end - start, end == bytes.len());
        Ok(Records { bytes: bytes.slice(start..end), next_offset, aborted })
    }

    /// Finds the first block that ends after `offset` and whose largest timestamp is at least `timestamp`.
    pub(super) async fn locate(&self, view: View, mut offset: i64, timestamp: i64) -> Result<Option<Located>> {
        while let Some(segment) = self.locate_segment(view, offset, timestamp).await? {
            let index = self.index(view.partition, segment).await?;
            let block = index.blocks_from(offset).iter().find(|block| block.max_timestamp >= timestamp).copied();
            if let Some(block) = block {
                return Ok(Some(Located { segment, index, block }));
            }
            offset = segment.end_offset;
        }
        Ok(None)
    }

    async fn locate_segment(&self, view: View, offset: i64, timestamp: i64) -> Result<Option<SegmentRef>> {
        let first =
            |segments: &[SegmentRef]| segments.iter().find(|segment| segment.max_timestamp >= timestamp).copied();
        let manifest = self.manifest(view.partition, view.manifest).await?;
        for page in manifest.pages_from(offset) {
            if page.max_timestamp >= timestamp
                && let Some(segment) = first(&self.page(view.partition, page, offset).await?)
            {
                return Ok(Some(segment));
            }
        }
        Ok(first(manifest.tail_from(offset)))
    }
}

/// The batches of a block with their headers. It ends after an error.
pub(super) fn batches(mut block: &[u8]) -> impl Iterator<Item = Result<(Header<'_>, &[u8]), String>> {
    std::iter::from_fn(move || {
        let rest = std::mem::take(&mut block);
        (!rest.is_empty()).then(|| {
            let header = Header::parse(rest).map_err(|error| error.to_string())?;
            let (batch, after) = rest.split_at_checked(header.size_in_bytes()).ok_or("a batch exceeds its block")?;
            block = after;
            Ok((header, batch))
        })
    })
}
