//! Read-ahead for sequential readers, across the ends of objects.
//!
//! A read is sequential if it begins where an earlier one ended. The window grows with what the reader has consumed, up to
//! its share of the cache, and is filled with few large requests.

use std::collections::HashMap;
use std::ops::Range;

use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;

use super::{Remote, View};
use crate::error::Result;
use crate::layout::names::PartitionId;
use crate::layout::segment::SegmentRef;

/// The size limit of a request.
const REQUEST_BYTES: usize = 8 << 20;
/// The limit of the window in bytes.
const WINDOW_BYTES: usize = 8 * REQUEST_BYTES;
/// The limit of the window in objects.
const WINDOW_OBJECTS: usize = 24;
/// The ratio of the window to the bytes that the reader has consumed.
const WINDOW_GROWTH: usize = 4;
/// The number of readers that are remembered at least.
const READERS_KEPT: usize = 4096;

/// The bytes that recent readers have consumed sequentially, by the offset at which they will continue.
#[derive(Default)]
pub(super) struct Readers {
    recent: HashMap<(PartitionId, i64), usize>,
    older: HashMap<(PartitionId, i64), usize>,
}

impl Readers {
    /// Records a read of `bytes`. If it is sequential, returns all that its reader has consumed.
    fn advance(&mut self, partition: PartitionId, offsets: Range<i64>, bytes: usize) -> Option<usize> {
        let key = (partition, offsets.start);
        let before = self.recent.remove(&key).or_else(|| self.older.remove(&key));
        if self.recent.len() >= READERS_KEPT {
            self.older = std::mem::take(&mut self.recent);
        }
        let consumed = self.recent.entry((partition, offsets.end)).or_default();
        *consumed = before.unwrap_or(0).saturating_add(bytes).max(*consumed);
        before.map(|_| *consumed)
    }
}

impl Remote {
    /// Records a read, and refills the window of a sequential reader that has finished a block.
    pub(super) fn after_read(&self, view: View, offsets: Range<i64>, bytes: usize, finished_block: bool) {
        let next_offset = offsets.end;
        let consumed = self.readers.lock().advance(view.partition, offsets, bytes);
        let Some(consumed) = consumed.filter(|_| finished_block) else { return };
        let share = self.blocks.read_ahead_share(view.partition);
        let window = consumed.saturating_mul(WINDOW_GROWTH).min(share).min(WINDOW_BYTES);
        // A share that is smaller than this read would only evict the indexes of other readers.
        if window >= bytes {
            let remote = self.clone();
            // The store has logged a failure, and the reader gets the error when it reaches that object.
            self.store.spawn(async move { remote.read_ahead(view, next_offset, window).await });
        }
    }

    async fn read_ahead(&self, view: View, offset: i64, window: usize) -> Result<()> {
        let request_bytes = (window / 2).min(REQUEST_BYTES);
        let mut indexes = FuturesOrdered::new();
        for segment in self.segments_ahead(view, offset, window).await? {
            indexes.push_back(async move { (segment, self.index(view.partition, segment).await) });
        }
        let mut distance = 0;
        while let Some((segment, index)) = indexes.next().await {
            let index = index?;
            let mut blocks = index.blocks_from(offset);
            while let Some(first) = blocks.first() {
                let mut count = 1;
                let mut bytes = first.len as usize;
                if !self.blocks.contains(view.partition, &segment, first) {
                    while let Some(next) = blocks.get(count).filter(|next| bytes + next.len as usize <= request_bytes) {
                        (count, bytes) = (count + 1, bytes + next.len as usize);
                    }
                    // Waiting until the whole request fits keeps requests large.
                    if distance + bytes > window
                        || !self.blocks.read_ahead(&self.store, view.partition, &segment, &blocks[..count])
                    {
                        return Ok(());
                    }
                }
                distance += bytes;
                if distance >= window {
                    return Ok(());
                }
                blocks = &blocks[count..];
            }
        }
        Ok(())
    }

    /// The segment objects that a window from `offset` on can reach, if the first has no bytes left.
    async fn segments_ahead(&self, view: View, mut offset: i64, window: usize) -> Result<Vec<SegmentRef>> {
        let (mut ahead, mut bytes) = (Vec::new(), 0_u64);
        loop {
            let page = self.segments_page(View { start_offset: offset, ..view }).await?;
            if page.is_empty() {
                return Ok(ahead);
            }
            for segment in page {
                if !ahead.is_empty() {
                    bytes = bytes.saturating_add(segment.bytes);
                }
                ahead.push(segment);
                offset = segment.end_offset;
                if bytes >= window as u64 || ahead.len() == WINDOW_OBJECTS {
                    return Ok(ahead);
                }
            }
        }
    }
}
