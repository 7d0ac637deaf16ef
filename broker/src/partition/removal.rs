//! Coordinates compaction between replicas, so that none misses a tombstone or a transaction marker.
//!
//! Every replica compacts its own log. It removes an expired tombstone or marker once every assigned replica has it. The leader
//! learns from fetches the offset that all replicas have reached, and sends it to its followers. A replica that lacks the record
//! delays its removal only for a bounded time. That offset is not stored: while it is unknown, removal is only delayed.
//!
//! Each log does store its [removal offset](jackdaw_storage::Log::removal_offset), below which compaction may have removed tombstones and
//! markers. A follower whose log ends below its leader's removal offset has to *start over*: it discards its log and copies the leader's
//! again. It need not if it has copied its whole log from this leader in this leader epoch, or knows that its copy lacks nothing
//! ([`resume`]). While such a copy makes progress, the leader removes no tombstone or marker that the follower has not fetched yet.

pub(crate) mod resume;

use std::sync::atomic::Ordering;
use std::time::Duration;

use jackdaw_broker_core::fetch::session::Params;

use super::Partition;
use super::leader::Leader;
use resume::{CopyState, Resume, Source, latest_epochs};

/// A follower that is copying the log may make no progress for this long, for example during a restart, before the leader stops
/// keeping tombstones and markers for it. This applies however short `log.cleaner.replica.wait.ms` is.
const MIN_COPY_PAUSE: Duration = Duration::from_secs(600);

/// Which expired tombstones and markers one round of compaction may remove from a replicated log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RemovalLimits {
    /// Every assigned replica has the log below this offset.
    replicated_offset: i64,
    /// A follower that is copying the log has reached this offset.
    copy_offset: i64,
    /// How long past its delete horizon a record is kept for a replica that lacks it.
    wait: Duration,
}

impl RemovalLimits {
    /// The limits when nothing is known about the other replicas.
    pub(crate) fn unknown(wait: Duration) -> RemovalLimits {
        RemovalLimits { replicated_offset: 0, copy_offset: i64::MAX, wait }
    }

    fn of_leader(leader: &mut Leader, now: Duration, wait: Duration) -> RemovalLimits {
        let copy_offset = leader.copy_offset(now, wait.max(MIN_COPY_PAUSE));
        RemovalLimits { replicated_offset: leader.replicated_offset(), copy_offset, wait }
    }

    /// Whether compaction may remove the tombstones or the marker of the batch that ends at `offset`, `expired_ms` after its
    /// delete horizon.
    pub(crate) fn allow(&self, offset: i64, expired_ms: i64) -> bool {
        let has_waited = u64::try_from(expired_ms).is_ok_and(|ms| Duration::from_millis(ms) >= self.wait);
        offset < self.replicated_offset || (has_waited && offset < self.copy_offset)
    }
}

/// A follower's fetch offset is below the leader's removal offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BehindRemoval {
    /// The leader's removal offset.
    pub(crate) removal_offset: i64,
    /// The follower may hold records whose tombstone or marker the leader has removed, and is not in the ISR.
    pub(crate) must_start_over: bool,
}

impl Partition {
    /// The limits for a round of compaction that begins now; none if there is no other replica.
    pub(crate) fn removal_limits(&self, wait: Duration) -> Option<RemovalLimits> {
        let role = self.role.load();
        let Some(leading) = role.leading() else {
            let replicated_offset = self.replicated_offset.load(Ordering::Acquire);
            return (!role.leads()).then_some(RemovalLimits { replicated_offset, ..RemovalLimits::unknown(wait) });
        };
        Some(RemovalLimits::of_leader(&mut leading.state.lock(), leading.view.now(), wait))
    }

    /// Records the offset below which, according to the leader, every assigned replica has the log.
    pub(crate) fn set_replicated_offset(&self, offset: i64) {
        self.replicated_offset.store(offset, Ordering::Release);
    }

    /// Checks a follower's fetch offset against the removal offset. Must be called after its records were read, because
    /// compaction raises that offset before it replaces a segment.
    pub(crate) fn behind_removal(&self, replica: i32, fetch_offset: i64) -> Option<BehindRemoval> {
        let log = self.log();
        let (epoch_start, may_continue) =
            self.with_leader(|leader| (leader.epoch_start(), leader.may_continue(replica)))?;
        // A follower that has every committed record misses nothing. The removal offset itself can be higher after an
        // unclean election.
        if fetch_offset >= log.high_watermark().max(epoch_start) {
            return None;
        }
        let removal_offset = log.removal_offset();
        (fetch_offset < removal_offset).then_some(BehindRemoval { removal_offset, must_start_over: !may_continue })
    }

    /// On the leader: describes the compaction state of this log for a follower that fetches below the cleaned offset; otherwise
    /// `None`. Must be called before the records are read. If the follower is below the removal offset, compaction from now on
    /// keeps the tombstones and markers that the follower has not fetched, in case the follower continues its copy.
    #[cold]
    pub(crate) fn copy_source(&self, replica: i32, params: &Params) -> Option<Box<Source>> {
        let (log, offset) = (self.log(), params.fetch_offset);
        let cleaned_offset = log.cleaned_offset().filter(|cleaned| offset < *cleaned)?;
        let role = self.role.load();
        let leading = role.leading().filter(|_| offset < log.removal_offset());
        let kept_from =
            leading.and_then(|leading| leading.state.lock().keep_ahead_of(replica, offset, leading.view.now()));
        Some(Box::new(Source { cleaned_offset, kept_from, epochs: self.read_locked(|| latest_epochs(&log)) }))
    }

    /// On a follower: whether its log is usable although the leader has removed records below `removal_offset`.
    pub(crate) fn resume_copy(&self, source: &Source, removal_offset: i64) -> Resume {
        let log = self.log();
        let offsets = log.log_start_offset()..log.log_end_offset();
        let resume = |copied: &CopyState| copied.resume(offsets, log.first_unstable_offset(), source, removal_offset);
        self.copied.lock().as_deref().map_or(Resume::StartOver, resume)
    }

    /// On a follower: updates the state of its copy after an append of records from `source`. `before` is the log's previous
    /// offset range.
    pub(crate) fn extend_copy(&self, before: std::ops::Range<i64>, source: Source, end_offset: i64) {
        let mut copied = self.copied.lock();
        *copied = CopyState::extend(copied.as_deref(), before, source, end_offset).map(Box::new);
    }

    /// On a follower: shortens the state of its copy to the log end offset, after a truncation.
    pub(crate) fn shorten_copy(&self) {
        if let Some(copied) = self.copied.lock().as_deref_mut() {
            copied.shorten(self.log().log_end_offset());
        }
    }
}

#[cfg(test)]
mod tests;
