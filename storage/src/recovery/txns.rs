//! Rebuilds lost transaction indexes at startup, before a consumer or the cleaner can take aborted records for committed.

use super::Loader;
use super::listing::{Kind, Listing};
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::producers::Producers;
use crate::segment::Segment;
use crate::segment::snapshots::{load_producers, read_snapshot, replay_producers};

impl Loader<'_> {
    /// Handles the sealed segment that follows those loaded so far. A missing `.txnindex` means "nothing was aborted" only
    /// if the segment has an offset index and no abort flag.
    pub(super) fn restore_txn_index(&mut self, segment: &Segment, listing: &Listing) -> Result<(), StorageError> {
        let (base, end) = (segment.base(), segment.end());
        let exists = |kind| listing.indexes.contains_key(&(base, kind));
        if exists(Kind::Txn) {
            if !exists(Kind::AbortFlag) {
                unless_full(segment.write_abort_flag())?; // Kafka and earlier releases write none
            }
            return Ok(());
        }
        let is_deleted = end.offset <= self.request.log_start.unwrap_or(0);
        if is_deleted || end.size == 0 || (exists(Kind::Offset) && !exists(Kind::AbortFlag)) {
            return Ok(());
        }
        let mut producers = self.producers_at(base, listing)?;
        let interval = u64::from(self.request.config.index_interval_bytes);
        segment.rebuild_txns(&mut producers, (!exists(Kind::Offset)).then_some(interval))?;
        self.rebuilt_until = Some((end.offset, producers));
        Ok(())
    }

    /// The producers at the base of the next segment. Without a snapshot there, it continues from the previous rebuild, so
    /// that a log without any snapshots is read only once.
    fn producers_at(&mut self, base: i64, listing: &Listing) -> Result<Producers, StorageError> {
        let (disk, path) = (self.request.disk, &self.request.path);
        if listing.snapshots.contains(&base)
            && let Some(producers) = read_snapshot(disk, path, base)?
        {
            return Ok(producers);
        }
        match self.rebuilt_until.take() {
            Some((offset, producers)) => replay_producers(producers, self.above_start(), offset, base),
            None => load_producers(disk, path, self.above_start(), base),
        }
    }
}
