//! Lookups by time. The largest timestamps of pages, objects and blocks select a block, whose records are then scanned.

use std::ops::ControlFlow;

use jackdaw_protocol::records::{Header, visit_records};
use jackdaw_storage::TimestampOffset;

use super::read::{Located, batches};
use super::{Remote, View};
use crate::error::{Error, Result};
use crate::layout::names::Kind;
use crate::layout::writer::DECOMPRESSED_MAX;

/// The record that a scan selects.
#[derive(Clone, Copy)]
enum Wanted {
    /// The first with at least this timestamp.
    AtOrAfter(i64),
    /// The first that is not a transaction marker.
    Data,
    /// The first of those with the largest timestamp.
    Newest,
}

impl Remote {
    /// The first remote record whose timestamp is at least `timestamp`; `None` if all are older.
    pub async fn offset_for_timestamp(&self, view: View, timestamp: i64) -> Result<Option<TimestampOffset>> {
        self.search(view, view.start_offset, timestamp, Wanted::AtOrAfter(timestamp)).await
    }

    /// The first remote record at or after `offset` that is not a transaction marker.
    pub async fn first_record_from(&self, view: View, offset: i64) -> Result<Option<TimestampOffset>> {
        self.search(view, offset.max(view.start_offset), i64::MIN, Wanted::Data).await
    }

    /// The first of the remote records with the largest timestamp; `None` if no record has a timestamp.
    pub async fn max_timestamp(&self, view: View) -> Result<Option<TimestampOffset>> {
        // Usually the first candidate is the result. Its largest timestamp may belong to a deleted record, though, or to no
        // record at all. The scan then continues on both sides of it, in the blocks that can hold a better record.
        let mut best: Option<TimestampOffset> = None;
        let (mut offset, mut timestamp) = (view.start_offset, self.timestamp_bound(view).await?.max(0));
        let mut is_candidate = true;
        while let Some(located) = self.locate(view, offset, timestamp).await? {
            let end_offset = located.block.end_offset;
            let found = self.scan(view, located, view.start_offset, Wanted::Newest).await?;
            if is_candidate {
                if found.is_some_and(|found| found.timestamp >= timestamp) {
                    return Ok(found);
                }
                (is_candidate, timestamp) = (false, found.map_or(0, |found| found.timestamp));
                continue;
            }
            if let Some(found) = found.filter(|found| found.timestamp >= timestamp) {
                (best, timestamp) = (Some(found), found.timestamp.saturating_add(1));
            }
            offset = end_offset;
        }
        Ok(best)
    }

    /// The largest timestamp of the blocks that end after the log start offset, or -1.
    async fn timestamp_bound(&self, view: View) -> Result<i64> {
        let segments = self.segments_page(view).await?;
        let (Some(first), Some(last)) = (segments.first(), segments.last()) else { return Ok(-1) };
        let index = self.index(view.partition, *first).await?;
        let manifest = self.manifest(view.partition, view.manifest).await?;
        let blocks = index.blocks_from(view.start_offset).iter().map(|block| block.max_timestamp);
        let later =
            segments[1..].iter().chain(manifest.tail_from(last.end_offset)).map(|segment| segment.max_timestamp);
        let pages = manifest.pages_from(last.end_offset).iter().map(|page| page.max_timestamp);
        Ok(blocks.chain(later).chain(pages).max().unwrap_or(-1))
    }

    /// Scans the blocks from `offset` on whose largest timestamp is at least `timestamp`, until one has the wanted record.
    async fn search(
        &self,
        view: View,
        mut offset: i64,
        timestamp: i64,
        wanted: Wanted,
    ) -> Result<Option<TimestampOffset>> {
        while let Some(located) = self.locate(view, offset, timestamp).await? {
            let end_offset = located.block.end_offset;
            if let Some(found) = self.scan(view, located, offset, wanted).await? {
                return Ok(Some(found));
            }
            offset = end_offset;
        }
        Ok(None)
    }

    /// Scans one block on a blocking thread, because its batches may need decompression.
    async fn scan(&self, view: View, located: Located, from: i64, wanted: Wanted) -> Result<Option<TimestampOffset>> {
        let Located { segment, index, block } = located;
        drop(index);
        let bytes = self.blocks.get(&self.store, view.partition, &segment, block).await?;
        let key = view.partition.key(Kind::Segment, segment.id);
        let found = self.store.blocking(&key, move || scan_block(&bytes, from, wanted)).await?;
        found.map_err(|reason| Error::corrupt(&key, reason))
    }
}

fn scan_block(block: &[u8], from: i64, wanted: Wanted) -> Result<Option<TimestampOffset>, String> {
    let mut newest: Option<TimestampOffset> = None;
    for batch in batches(block) {
        let (header, batch) = batch?;
        let mut least = match wanted {
            Wanted::AtOrAfter(timestamp) => timestamp,
            Wanted::Data if header.is_control() => continue,
            Wanted::Data => i64::MIN,
            Wanted::Newest => newest.map_or(0, |newest| newest.timestamp.saturating_add(1)),
        };
        if header.last_offset() < from || (header.max_timestamp() < least && !header.is_unlabelled()) {
            continue;
        }
        let first = visit(&header, batch, from, |record| {
            if record.timestamp >= least {
                if !matches!(wanted, Wanted::Newest) {
                    return ControlFlow::Break(record);
                }
                (newest, least) = (Some(record), record.timestamp.saturating_add(1));
            }
            ControlFlow::Continue(())
        });
        if first.is_some() {
            return Ok(first);
        }
    }
    Ok(newest)
}

/// Visits the records of a batch from offset `from` on. If they cannot be decoded, the header stands in for them, as it does
/// in the local log.
fn visit(
    header: &Header<'_>,
    batch: &[u8],
    from: i64,
    mut visitor: impl FnMut(TimestampOffset) -> ControlFlow<TimestampOffset>,
) -> Option<TimestampOffset> {
    let (base_offset, leader_epoch) = (header.base_offset(), header.leader_epoch());
    let visited = visit_records(batch, DECOMPRESSED_MAX, |record| {
        let offset = base_offset.saturating_add(record.offset_delta.max(0).into()).min(header.last_offset());
        if offset < from {
            return ControlFlow::Continue(());
        }
        visitor(TimestampOffset { offset, timestamp: record.timestamp, leader_epoch })
    });
    visited.unwrap_or_else(|_| {
        let timestamp = if header.is_unlabelled() { header.base_timestamp() } else { header.max_timestamp() };
        visitor(TimestampOffset { offset: base_offset.max(from), timestamp, leader_epoch }).break_value()
    })
}
