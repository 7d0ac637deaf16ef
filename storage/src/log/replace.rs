//! Put a new segment in the place of some that lie next to each other, so that a crash at any moment leaves either.
//!
//! 1. The new files, whole and synced, end in `.cleaned`. They become `.swap`, the data last: from then on a start
//!    completes what follows; before, it throws them away (`swap`).
//! 2. The old files go, each segment's data first.
//! 3. The new ones get their names, the data first. The start renames the indexes that a crash leaves as `.swap`.
//!
//! These are Kafka's names, and an order that Kafka's start understands too.

use std::sync::Arc;

use super::{Log, Writer};
use crate::disk::unless_full;
use crate::error::StorageError;
use crate::segment::Segment;
use crate::swap::{CLEANED, SWAP, remove_leftovers};

/// Whether the new segment is in its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Replaced {
    Yes,
    /// The old segments are not what they were, or may not be replaced any more: the new files are of no use.
    OutOfDate,
}

/// The data last when it is given up for, first when it takes over.
const INDEXES: [&str; 3] = ["txnindex", "timeindex", "index"];

impl Log {
    /// Replaces `old`, sealed segments in their order, by `new`, which begins where they begin and ends where they end,
    /// and whose files are synced under `.cleaned` names. The append lock is held for the renames only. To be called by a
    /// compaction, which keeps others from cutting the end of the log meanwhile.
    ///
    /// A thread that drops its front holds the flush lock until the files are gone. So no start completes the swap of
    /// segments that were dropped, and takes the gap behind them for a lost tail; and no tombstone goes from the disk
    /// before the records that it deletes.
    pub(crate) fn replace(&self, old: &[Arc<Segment>], new: &Arc<Segment>) -> Result<Replaced, StorageError> {
        let _not_dropping = self.flush_lock.lock();
        // It stays there: only appends change the list meanwhile, at its end.
        let Some(at) = place_of(old, &self.segments.load()) else { return Ok(Replaced::OutOfDate) };
        let suffixes: Vec<&str> = INDEXES.into_iter().filter(|s| *s != "txnindex" || new.has_txns()).collect();
        self.rename_all(new, CLEANED, SWAP, suffixes.iter().copied().chain(["log"]))?;
        if let Err(error) = self.disk.sync_dir(&self.path) {
            // Without a descriptor left, nobody may be able to remove them before the log is cut and grows again: under
            // this name, the next start would put them in the place of what it holds by then.
            self.rename_all(new, SWAP, CLEANED, ["log"])?;
            return Err(error);
        }
        {
            let mut writer = self.writer.lock();
            if self.check_writable().is_ok() {
                let segments = self.segments.load_full();
                self.swap_in(&mut writer, &segments, at, old, new, &suffixes).inspect_err(|error| {
                    // Neither the old files nor the new ones are all there: only a start can sort that out.
                    self.disk.take_offline(error);
                })?;
            } else {
                drop(writer);
                // The data is the first to lose its name, so that a crash cannot mistake the rest for a swap half done.
                self.rename_all(new, SWAP, CLEANED, ["log"])?;
                remove_leftovers(&self.disk, &self.path)?;
                return Ok(Replaced::OutOfDate);
            }
        }
        self.extend_segment_list();
        if new.has_txns() {
            unless_full(new.write_abort_flag())?; // otherwise the next startup writes it
        }
        self.disk.sync_dir(&self.path)?;
        Ok(Replaced::Yes)
    }

    fn swap_in(
        &self,
        writer: &mut Writer,
        segments: &[Arc<Segment>],
        at: usize,
        old: &[Arc<Segment>],
        new: &Arc<Segment>,
        suffixes: &[&str],
    ) -> Result<(), StorageError> {
        self.remove_segment_list()?;
        // Readers that come by name now find nothing, and wait for the new list.
        old.iter().for_each(|segment| segment.retire());
        let delay_ms = self.config.load().file_delete_delay_ms;
        for (i, segment) in old.iter().enumerate() {
            // The state of the producers where the first one begins is as true for the new one.
            segment.remove_replaced(i == 0, delay_ms)?;
        }
        self.rename_all(new, SWAP, "", ["log"].into_iter().chain(suffixes.iter().copied()))?;
        let mut list = Vec::with_capacity(segments.len() + 1 - old.len());
        list.extend_from_slice(&segments[..at]);
        list.push(Arc::clone(new));
        list.extend_from_slice(&segments[at + old.len()..]);
        self.segments.store(Arc::new(list.into()));
        writer.sealed.retain(|sealed| !old.iter().any(|segment| Arc::ptr_eq(segment, &sealed.segment)));
        writer.names_dirty = true;
        self.queue_for_retention();
        Ok(())
    }

    fn rename_all<'a>(
        &self,
        segment: &Segment,
        from: &str,
        to: &str,
        suffixes: impl IntoIterator<Item = &'a str>,
    ) -> Result<(), StorageError> {
        for suffix in suffixes {
            let (from, to) = (segment.path(&format!("{suffix}{from}")), segment.path(&format!("{suffix}{to}")));
            self.disk.rename(&from, &to)?;
        }
        Ok(())
    }
}

/// Where the segments lie in the list of the log; `None` if one of them is not there any more.
fn place_of(old: &[Arc<Segment>], segments: &[Arc<Segment>]) -> Option<usize> {
    let at = segments.iter().position(|s| old.first().is_some_and(|first| Arc::ptr_eq(s, first)))?;
    let there = segments.get(at..at + old.len())?;
    there.iter().zip(old).all(|(a, b)| Arc::ptr_eq(a, b)).then_some(at)
}
