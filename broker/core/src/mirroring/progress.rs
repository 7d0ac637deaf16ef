//! What the leader of a mirror partition knows about its source, and the lag that follows from it. Times are milliseconds since 1970.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use super::gaps::Unchecked;
use super::writes::{Quiet, Writes};

/// A partition that was caught up has no lag for this long after the last response. An idle source responds twice a second.
const CONTACT_VALID_MS: i64 = 3_000;

/// When a fetch session last responded. That counts for all of its partitions, so a response need not visit the idle ones.
#[derive(Debug, Default)]
pub struct Contact(AtomicI64);

impl Contact {
    /// Must be called after the partitions that the response names were recorded.
    pub fn responded(&self, at_ms: i64) {
        self.0.store(at_ms, Ordering::Release);
    }
}

/// The result of a response without an error, for one partition.
#[derive(Clone, Copy, Debug, Default)]
pub struct Copied {
    /// The source's high watermark.
    pub high_watermark: i64,
    /// The local log end offset afterwards.
    pub end_offset: i64,
    /// The bytes that were appended.
    pub bytes: u64,
    /// The records that were appended.
    pub records: u64,
    /// The largest timestamp of the last batch that was appended, if it has one.
    pub newest_ms: Option<i64>,
    /// Whether they are the first records of the local log.
    pub is_first: bool,
}

/// The progress of one mirror partition, for `mirror describe` and the metrics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MirrorProgress {
    /// The end of what is durable on all in-sync replicas.
    pub end_offset: i64,
    /// The source's high watermark in its last response.
    pub source_high_watermark: Option<i64>,
    /// The age of the oldest record that the source may have and this partition lacks.
    pub lag_ms: Option<i64>,
    /// The time since the source last responded for this partition.
    pub last_contact_ms: Option<i64>,
    /// For how long no client has written to the source directly.
    pub quiet: Option<Quiet>,
    /// Why it makes no progress.
    pub error: Option<Arc<str>>,
    /// The bytes that this broker has copied since its startup.
    pub bytes: u64,
    /// The records in them.
    pub records: u64,
}

impl MirrorProgress {
    /// The offsets that were left to copy at the last contact. With an error, 0 would hide what the source has received since.
    #[must_use]
    pub fn lag(&self) -> Option<i64> {
        Some(self.source_high_watermark?.saturating_sub(self.end_offset).max(0))
            .filter(|lag| *lag > 0 || self.error.is_none())
    }
}

/// The state of one partition.
#[derive(Debug, Default)]
pub struct Tracker {
    source_high_watermark: Option<i64>,
    /// The log had reached that high watermark.
    is_caught_up: bool,
    responded_ms: Option<i64>,
    caught_up_ms: Option<i64>,
    newest_ms: Option<i64>,
    /// When this leader appended to an empty log.
    copy_began_ms: Option<i64>,
    /// The latest `delete.retention.ms` of the topic.
    delete_retention_ms: Option<i64>,
    /// When the log was last caught up or empty before that setting was raised, and that time less the increase.
    backdated_ms: Option<(i64, i64)>,
    /// The session whose responses repeat the last one for this partition.
    session: Option<Arc<Contact>>,
    /// The gaps that wait for a recheck. They outlast a leadership, so a pause does not cancel it.
    pub unchecked: Unchecked,
    /// The writes at the source.
    pub writes: Writes,
    error: Option<Arc<str>>,
    bytes: u64,
    records: u64,
}

impl Tracker {
    /// Records a response that arrived at `at_ms`. `session` is the fetch session that the partition stays in.
    pub fn record(&mut self, copied: &Copied, at_ms: i64, session: Option<&Arc<Contact>>) {
        self.leave_session();
        self.session = session.cloned();
        self.source_high_watermark = Some(copied.high_watermark);
        self.writes.observe(copied.high_watermark, at_ms);
        self.is_caught_up = copied.end_offset >= copied.high_watermark;
        self.responded_ms = Some(at_ms);
        self.newest_ms = copied.newest_ms.or(self.newest_ms);
        if copied.is_first {
            self.copy_began_ms = Some(at_ms);
        }
        if self.is_caught_up {
            self.caught_up_ms = Some(at_ms);
        }
        self.bytes += copied.bytes;
        self.records += copied.records;
    }

    /// Later responses of its session no longer count for this partition.
    pub fn leave_session(&mut self) {
        (self.responded_ms, self.caught_up_ms) = (self.responded_ms(), self.caught_up_ms());
        self.session = None;
    }

    /// Sets or clears the reason why the partition makes no progress.
    pub fn set_error(&mut self, error: Option<Arc<str>>) {
        self.error = error;
    }

    fn responded_ms(&self) -> Option<i64> {
        self.responded_ms.max(self.session.as_ref().map(|session| session.0.load(Ordering::Acquire)))
    }

    /// When the log last had everything that the source had.
    #[must_use]
    pub fn caught_up_ms(&self) -> Option<i64> {
        if self.is_caught_up && self.session.is_some() { self.responded_ms() } else { self.caught_up_ms }
    }

    /// When the log was last caught up or empty. The source's cleaner had not yet reached any tombstone or marker that the
    /// log still needs, or it would have removed the records that these apply to.
    #[must_use]
    pub fn needed_since_ms(&self) -> Option<i64> {
        let since_ms = self.caught_up_ms().max(self.copy_began_ms)?;
        Some(self.backdated_ms.filter(|(actual, _)| *actual == since_ms).map_or(since_ms, |(_, backdated)| backdated))
    }

    /// Takes the topic's current `delete.retention.ms`. An increase does not save the tombstones that the source's cleaner
    /// has already reached, so it backdates [`Tracker::needed_since_ms`] until the log has caught up again.
    pub fn set_delete_retention(&mut self, retention_ms: i64) {
        if let Some(before) = self.delete_retention_ms.replace(retention_ms).filter(|before| *before < retention_ms) {
            let backdated = self.needed_since_ms().map(|since_ms| since_ms.saturating_sub(retention_ms - before));
            self.backdated_ms = self.caught_up_ms().max(self.copy_began_ms).zip(backdated);
        }
    }

    /// Whether the source may have removed a tombstone or a marker that this log needs. That takes `delete_retention_ms` from
    /// the time when the log was last caught up or empty. `stored_ms` is that time as an earlier leader reported it.
    #[must_use]
    pub fn may_miss_tombstones(&self, stored_ms: Option<i64>, delete_retention_ms: i64, now_ms: i64) -> bool {
        let since_ms = self.needed_since_ms().max(stored_ms);
        since_ms.is_some_and(|since_ms| now_ms > since_ms.saturating_add(delete_retention_ms))
    }

    /// The progress of a partition that is acknowledged up to `end_offset`.
    #[must_use]
    pub fn progress(&self, end_offset: i64, now_ms: i64) -> MirrorProgress {
        let age = |at_ms: i64| now_ms.saturating_sub(at_ms).max(0);
        let last_contact_ms = self.responded_ms().map(age);
        let is_current = self.is_caught_up
            && self.error.is_none()
            && self.source_high_watermark <= Some(end_offset)
            && last_contact_ms.is_some_and(|ms| ms <= CONTACT_VALID_MS);
        // A producer's clock may be ahead, and no record is newer than the response that brought it.
        let complete_until_ms = self.caught_up_ms().max(self.newest_ms.min(self.responded_ms));
        MirrorProgress {
            end_offset,
            source_high_watermark: self.source_high_watermark,
            lag_ms: if is_current { Some(0) } else { complete_until_ms.map(age) },
            last_contact_ms,
            quiet: self.responded_ms().and_then(|at_ms| self.writes.quiet(at_ms)),
            error: self.error.clone(),
            bytes: self.bytes,
            records: self.records,
        }
    }
}

#[cfg(test)]
mod tests;
