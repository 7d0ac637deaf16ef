//! Finds the dirty range of a log, stores its compaction offsets, and pauses its compaction.
//!
//! A pass holds the compaction lock throughout, and other locks only briefly, so appends and reads continue. It aborts if the log
//! is truncated or deleted, but not if segments are removed from its front.

use std::sync::Arc;

use jackdaw_protocol::records::{HEADER_LEN, Header};

use super::Log;
use super::compaction_lock::CompactionPause;
use crate::compaction::Dirty;
use crate::compaction::plan::{self, Bounds, Facts};
use crate::error::StorageError;
use crate::segment::Segment;
use crate::times::newest_known;

impl Log {
    /// The dirty range, whether or not a compaction is due; `None` if the log is not compacted, is corrupt, has moved, or has
    /// only its active segment. Reads the dirty segments only if `min.compaction.lag.ms` or `max.compaction.lag.ms` is set.
    ///
    /// `extra_lag` is an offset, and a minimum compaction lag in ms for the records from that offset on.
    pub fn compaction_candidate(
        &self,
        now_ms: i64,
        extra_lag: Option<(i64, i64)>,
    ) -> Result<Option<Dirty>, StorageError> {
        let (offset, lag_ms) = extra_lag.unwrap_or((i64::MAX, 0));
        let config = self.config.load();
        if !config.compact || self.damage.is_some() || self.is_moved() || self.segment_count() < 2 {
            return Ok(None);
        }
        let segments = self.segments.load_full();
        let Some((active, sealed)) = segments.split_last() else { return Ok(None) };
        let facts: Vec<Facts> = sealed.iter().map(|s| facts_of(s, (0, 0))).collect();
        let bounds = self.compaction_bounds();
        let first_dirty = bounds.first_dirty().0;
        let dirty =
            if first_dirty >= active.base() { &[][..] } else { &sealed[plan::holder_of(&facts, first_dirty)..] };
        let mut lagging = None;
        for segment in dirty {
            let lag_ms = config.min_compaction_lag_ms.max(if segment.end().offset > offset { lag_ms } else { 0 });
            let youngest = now_ms.saturating_sub(lag_ms);
            if lag_ms > 0 && segment.surely_newest_ms(youngest.saturating_add(1))? > youngest {
                lagging = Some(segment.base());
                break;
            }
        }
        let mut found = plan::dirty(&facts, active.base(), &bounds, lagging);
        if config.max_compaction_lag_ms < i64::MAX {
            let latest = now_ms.saturating_sub(config.max_compaction_lag_ms.max(0));
            for segment in dirty {
                if let Some(first) = first_timestamp(segment)?.filter(|&first| first > 0) {
                    // A timestamp in the future must not postpone compaction.
                    let first = first.min(self.disk.created_ms(&segment.path("log"))?);
                    found.overdue_ms = found.overdue_ms.max(latest.saturating_sub(first));
                }
            }
        }
        Ok(Some(found))
    }

    /// Revalidates a dirty range, because the log may have been truncated and appended to since. `None` if its end is no longer
    /// cleanable. The caller holds the compaction lock, which excludes truncations.
    pub(super) fn still_dirty(&self, found: &Dirty) -> Option<Dirty> {
        let (bounds, end) = (self.compaction_bounds(), found.first_uncleanable_offset);
        let first_dirty = bounds.first_dirty().0;
        let is_between_segments = self.segments.load().iter().any(|segment| segment.base() == end);
        let may_go_on = is_between_segments && end <= bounds.last_stable.max(first_dirty);
        may_go_on.then(|| Dirty { first_dirty_offset: first_dirty.min(found.first_dirty_offset), ..*found })
    }

    /// Whether the log is compacted, and has a dirty segment other than the active one.
    pub(crate) fn has_dirty_segments(&self) -> bool {
        if !self.config.load().compact || self.segment_count() < 2 {
            return false;
        }
        self.compaction_bounds().first_dirty().0 < self.active_base()
    }

    /// The base offset of the active segment, which compaction never touches.
    fn active_base(&self) -> i64 {
        self.segments.load().last().map_or(0, |active| active.base())
    }

    /// Notifies the cleaner that [`Log::has_dirty_segments`] may have become true.
    pub(crate) fn queue_for_compaction(&self) {
        if let Some(shared) = self.shared.upgrade() {
            shared.queue_for_compaction(self);
        }
    }

    /// The offset below which the log has been compacted, as stored in `cleaner-offset-checkpoint`.
    pub fn cleaned_offset(&self) -> Option<i64> {
        self.shared.upgrade()?.cleaned_offset(self)
    }

    /// Sets the offset below which the log has been compacted, and writes it to `cleaner-offset-checkpoint`.
    pub fn set_cleaned_offset(&self, offset: i64) -> Result<(), StorageError> {
        match self.shared.upgrade() {
            Some(shared) if !self.is_deleted() => shared.set_cleaned_offset(self, offset),
            _ => Ok(()),
        }
    }

    /// Like `set_cleaned_offset`, but a higher offset is stored only with the next write of that file.
    pub fn advance_cleaned_offset(&self, offset: i64) -> Result<(), StorageError> {
        match self.shared.upgrade() {
            Some(shared) if !self.is_deleted() => shared.advance_cleaned_offset(self, offset),
            _ => Ok(()),
        }
    }

    /// The offset below which compaction may have removed tombstones and transaction markers. If none is stored (the log had no
    /// other replica, an earlier release compacted it, or the file is lost), it is the cleaned offset.
    ///
    /// A follower that resumes fetching this log below that offset may miss those tombstones and markers, and so keep deleted
    /// keys and open transactions.
    pub fn removal_offset(&self) -> i64 {
        self.stored_removal_offset().or_else(|| self.cleaned_offset()).unwrap_or(0)
    }

    /// Raises [`Log::removal_offset`] to at least `offset`, durably. A follower calls it before it appends records from below
    /// its leader's removal offset.
    pub fn raise_removal_offset(&self, offset: i64) -> Result<(), StorageError> {
        match self.shared.upgrade() {
            Some(shared) if !self.is_deleted() => shared.store_removal_offset(self, offset.max(self.removal_offset())),
            _ => Ok(()),
        }
    }

    /// Resets the compaction offsets of a log whose files are not the ones that the compaction checkpoint files describe. Any
    /// rolled segment may then lack tombstones and markers, and no segment is known to be compacted.
    pub fn reset_compaction(&self) -> Result<(), StorageError> {
        if self.segment_count() > 1 {
            self.raise_removal_offset(self.active_base())?;
        }
        if self.cleaned_offset().is_some() {
            self.set_cleaned_offset(self.local_start_offset())?;
            self.queue_for_compaction();
        }
        Ok(())
    }

    pub(super) fn stored_removal_offset(&self) -> Option<i64> {
        self.shared.upgrade()?.stored_removal_offset(self)
    }

    fn compaction_bounds(&self) -> Bounds {
        Bounds {
            log_start: self.local_start_offset(),
            log_end: self.log_end_offset(),
            last_stable: self.last_stable_offset(),
            cleaned: self.cleaned_offset(),
        }
    }

    /// Aborts a running compaction, and prevents new ones until the guard is dropped.
    pub(crate) fn pause_cleaning(&self) -> CompactionPause<'_> {
        self.compaction.pause()
    }

    /// Undoes one [`Log::stop_cleaning`].
    pub(crate) fn allow_cleaning(&self) {
        self.compaction.resume();
    }

    /// Aborts a running compaction, waits for it, and prevents new ones. Precedes a removal or a move of the log.
    pub(crate) fn stop_cleaning(&self) {
        self.compaction.stop();
    }
}

fn facts_of(segment: &Arc<Segment>, index_sizes: (u32, u32)) -> Facts {
    Facts { base: segment.base(), size: segment.end().size, index_sizes }
}

/// Max timestamp of the first batch.
fn first_timestamp(segment: &Segment) -> Result<Option<i64>, StorageError> {
    if segment.end().size == 0 {
        return Ok(None);
    }
    let mut head = [0; HEADER_LEN];
    segment.open_read()?.read_at(&mut head, 0)?;
    Ok(Header::parse(&head).ok().map(|header| newest_known(&header)))
}
