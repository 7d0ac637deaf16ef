//! Warns of missing offsets between segments that the [segment list](crate::segment_list) does not cover yet.
//!
//! Such a gap quarantines nothing, because no file proves that it is a loss: any log may once have been compacted, or copied from
//! one that was. Startup then lists the segments, so each gap is reported once.

use std::ops::Range;

use super::Loader;
use super::listing::{Kind, Listing};
use super::lost::end_of_batches;
use crate::error::StorageError;
use crate::segment::Segment;

/// A log that was once compacted may have a gap after each segment.
const GAPS_SHOWN: usize = 20;

impl Loader<'_> {
    /// Logs one warning with the gaps between the loaded segments.
    pub(super) fn warn_of_unlisted_gaps(&self, listing: &Listing) {
        let gaps = self.unlisted_gaps(listing);
        if gaps.is_empty() {
            return;
        }
        let shown: Vec<_> =
            gaps.iter().take(GAPS_SHOWN).map(|gap| format!("{} to {}", gap.start, gap.end - 1)).collect();
        tracing::warn!(
            topic = %self.request.topic, partition = self.request.partition, dir = %self.request.path.display(),
            gaps = gaps.len(),
            "a segment may be lost: no segment has offsets {}, so consumers skip them. This is normal if compaction has \
             removed them, here or in the source of a mirror or an import. Otherwise stop the broker, and restore the \
             segment or copy the partition from another replica. This warning is not repeated",
            shown.join(", ")
        );
    }

    fn unlisted_gaps(&self, listing: &Listing) -> Vec<Range<i64>> {
        let start = self.request.log_start.unwrap_or(0);
        let is_listed = |base: i64| listing.expected.binary_search_by_key(&base, |listed| listed.base).is_ok();
        let orphans: Vec<i64> =
            listing.indexes.keys().map(|(base, _)| *base).filter(|base| !listing.logs.contains_key(base)).collect();
        let gap_after = |segment: &Segment, next: i64| {
            // Gaps are the rule in the compacted part of a log, but compaction also removes the indexes of a segment.
            let is_expected =
                next <= self.request.cleaned && !orphans.iter().any(|base| (segment.base()..next).contains(base));
            if next <= start || is_expected || (is_listed(segment.base()) && is_listed(next)) {
                return None;
            }
            // An unreadable segment must not fail startup. The first fetch of it reports it.
            let end = self.end_of_records(segment, listing).ok()??;
            (end < next).then(|| end.max(start)..next)
        };
        self.segments.windows(2).filter_map(|pair| gap_after(&pair[0], pair[1].base())).collect()
    }

    /// The offset after the last batch; `None` if one is corrupt. With an intact index, it reads only the end of the segment.
    fn end_of_records(&self, segment: &Segment, listing: &Listing) -> Result<Option<i64>, StorageError> {
        let (base, len) = (segment.base(), u64::from(segment.end().size));
        // An offset index ends with the position of its last entry.
        let mut position = [0; 4];
        if let Some(at) = listing.indexes.get(&(base, Kind::Offset)).and_then(|len| len.checked_sub(4)) {
            self.request.disk.open_read(&segment.path("index"))?.read_at(&mut position, at)?;
        }
        let position = u64::from(u32::from_be_bytes(position));
        let file = self.request.disk.open_read(&segment.path("log"))?;
        if (1..len).contains(&position)
            && let Some(end) = end_of_batches(&file, base, position..len)?
        {
            return Ok(Some(end));
        }
        end_of_batches(&file, base, 0..len)
    }
}
