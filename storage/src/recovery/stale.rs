//! Sets aside segments that compaction has merged into an earlier one, and that a copy over an older copy has brought back.
//!
//! Reads of their offsets would end in them, and skip the rest of the merged segment.

use super::Loader;
use super::listing::Listing;
use crate::discard::Reason;
use crate::error::OpenError;

impl Loader<'_> {
    /// Discards the unlisted segments that begin within an intact listed one. Opens no segment if all are listed.
    pub(super) fn discard_stale_segments(&self, listing: &mut Listing) -> Result<(), OpenError> {
        let mut stale = Vec::new();
        for pair in listing.expected.windows(2).filter(|pair| pair[0].base < pair[1].base) {
            let (merged, next) = (&pair[0], pair[1].base);
            let mut unlisted = listing.logs.range(merged.base + 1..next).map(|(base, _)| *base).peekable();
            if unlisted.peek().is_some()
                && listing.logs.get(&merged.base) == Some(&u64::from(merged.synced_bytes))
                && let Some(end) = self.end_of_segment_at(merged.base, listing)?
            {
                // One in a gap may have been restored on purpose.
                stale.extend(unlisted.take_while(|base| *base < end));
            }
        }
        if stale.is_empty() {
            return Ok(());
        }
        tracing::warn!(
            topic = %self.request.topic, partition = self.request.partition, base_offsets = ?stale,
            "setting aside stale segments that overlap a compacted one; copy a data directory with `rsync -a --delete`"
        );
        self.discard_segments(&stale, Reason::Duplicate, listing)?;
        listing.logs.retain(|base, _| stale.binary_search(base).is_err());
        listing.indexes.retain(|(base, _), _| stale.binary_search(base).is_err());
        Ok(self.request.disk.sync_dir(&self.request.path)?)
    }
}
