//! Replaces adjacent segments with a new one, so that a crash at any moment leaves the old ones or the new one.
//! It needs only renames, which startup completes or undoes.
//!
//! 1. The new files, complete and synced, end in `.cleaned`. They become `.swap`, the data last. From then on, startup
//!    completes the replacement; before that, it removes them (`swap`).
//! 2. The old files are removed, each segment's data first.
//! 3. The new ones get their names, the data first. Startup renames the indexes that a crash leaves as `.swap`.
//!
//! These are Kafka's names, in an order that Kafka can recover from too.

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

/// The data file is renamed after these to `.swap`, and before them to its final name.
const INDEXES: [&str; 3] = ["txnindex", "timeindex", "index"];

impl Log {
    /// Replaces the adjacent sealed segments `old` with `new`, which covers the same offsets and whose files are synced under
    /// `.cleaned` names. Holds the append lock only for the renames. The caller holds the compaction lock, which excludes
    /// truncations.
    ///
    /// A removal from the front holds the flush lock until its files are gone. So startup never completes the swap of removed
    /// segments and mistakes the gap after them for a lost tail, and no tombstone is removed before the records that it deletes.
    pub(crate) fn replace(&self, old: &[Arc<Segment>], new: &Arc<Segment>) -> Result<Replaced, StorageError> {
        let _not_dropping = self.flush_lock.lock();
        // It stays there: only appends change the list meanwhile, at its end.
        let Some(at) = place_of(old, &self.segments.load()) else { return Ok(Replaced::OutOfDate) };
        let suffixes: Vec<&str> = INDEXES.into_iter().filter(|s| *s != "txnindex" || new.has_txns()).collect();
        self.rename_all(new, CLEANED, SWAP, suffixes.iter().copied().chain(["log"]))?;
        if let Err(error) = self.disk.sync_dir(&self.path) {
            // Without a free descriptor, they may stay until the log is truncated and grows again. As `.swap` files, they would
            // then replace newer records at the next startup.
            self.rename_all(new, SWAP, CLEANED, ["log"])?;
            return Err(error);
        }
        {
            let mut writer = self.writer.lock();
            if self.check_writable().is_ok() {
                let segments = self.segments.load_full();
                self.swap_in(&mut writer, &segments, at, old, new, &suffixes).inspect_err(|error| {
                    // The swap is half done, and only startup can complete it.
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
        // Readers that open these files now fail, and wait for the new list.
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

/// The index of `old` in the log's segments; `None` if one of them is missing.
fn place_of(old: &[Arc<Segment>], segments: &[Arc<Segment>]) -> Option<usize> {
    let at = segments.iter().position(|s| old.first().is_some_and(|first| Arc::ptr_eq(s, first)))?;
    let there = segments.get(at..at + old.len())?;
    there.iter().zip(old).all(|(a, b)| Arc::ptr_eq(a, b)).then_some(at)
}
