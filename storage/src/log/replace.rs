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

/// Whether the new segment has replaced the old ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReplaceOutcome {
    Yes,
    /// The old segments have changed, or the log is no longer writable, so the new files must be discarded.
    OutOfDate,
}

/// The index suffixes. The `.log` file is renamed to `.swap` after the indexes, and to its final name before them.
const INDEXES: [&str; 3] = ["txnindex", "timeindex", "index"];

impl Log {
    /// Replaces the adjacent sealed segments `old` with `new`, which covers the same offsets and whose files are synced under
    /// `.cleaned` names. Holds the append lock only for the renames. The caller holds the compaction lock, which excludes
    /// truncations.
    ///
    /// Takes the flush lock, which a removal of segments from the front holds until their files are deleted. Otherwise startup
    /// could complete the swap of removed segments, and take the resulting offset gap for lost data. The lock also ensures that
    /// no tombstone is removed before the records that it deletes.
    pub(crate) fn replace(&self, old: &[Arc<Segment>], new: &Arc<Segment>) -> Result<ReplaceOutcome, StorageError> {
        let _not_dropping = self.flush_lock.lock();
        // The index `at` stays valid: under the flush lock only appends change the segment list, and only at its end.
        let Some(at) = place_of(old, &self.segments.load()) else { return Ok(ReplaceOutcome::OutOfDate) };
        let suffixes: Vec<&str> = INDEXES.into_iter().filter(|s| *s != "txnindex" || new.has_txns()).collect();
        self.rename_all(new, CLEANED, SWAP, suffixes.iter().copied().chain(["log"]))?;
        if let Err(error) = self.disk.sync_dir(&self.path) {
            // Undo the rename. The sync may have failed for lack of a file descriptor, and then removing the new files may fail
            // too. If they remained as `.swap` files while the log is truncated and grows again, they would replace newer records
            // at the next startup.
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
                // Rename the `.log` file back first, so that startup after a crash does not take the other files for a swap to
                // complete.
                self.rename_all(new, SWAP, CLEANED, ["log"])?;
                remove_leftovers(&self.disk, &self.path)?;
                return Ok(ReplaceOutcome::OutOfDate);
            }
        }
        self.extend_segment_list();
        if new.has_txns() {
            unless_full(new.write_abort_flag())?; // on a full disk, the next startup writes the `.aborts` file
        }
        self.disk.sync_dir(&self.path)?;
        Ok(ReplaceOutcome::Yes)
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
        // Readers that open the retired segments' files fail, and retry with the new segment list.
        old.iter().for_each(|segment| segment.retire());
        let delay_ms = self.config.load().file_delete_delay_ms;
        for (i, segment) in old.iter().enumerate() {
            // Keep the producer snapshot at the first segment's base offset, because it is valid for the new segment too.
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
