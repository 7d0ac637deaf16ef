//! What a replica remembers of its topic's earlier retention, so that a mistyped one is not final.
//!
//! For `log.discarded.retention.ms` after a change, the leader sets aside the records that only the change has made expire. Every
//! replica sees the change, so a new leader continues. Nothing is stored: after a restart, and after the promotion of a mirror, the
//! earlier retention is unknown. The first deletion is then set aside if the log is far beyond its limits.

use super::Policy;
use crate::config::{MirrorMode, TopicConfig, protection};

/// The retention history of one replica.
#[derive(Debug, Default)]
pub struct RetentionHistory {
    /// Boxed, because few topics have one.
    shortening: Option<Box<Shortening>>,
    /// The log has records from a time whose retention is unknown, and retention has not deleted any since.
    is_unknown: bool,
    /// The expired records below this offset have been set aside or given up.
    handled_end: i64,
    /// The highest offset that DeleteRecords has named on this replica since startup.
    deleted_end: i64,
}

#[derive(Debug)]
struct Shortening {
    /// It keeps every record that a policy before one of the recent changes kept.
    before: Policy,
    /// When retention first checked the log after the last change.
    noticed_ms: Option<i64>,
}

/// The expired records that a leader sets aside: those from [`Suspicion::from`] on that have not expired by an earlier policy too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Suspicion {
    /// The records below this offset need not be set aside again.
    pub from: i64,
    /// The policy before a known change.
    before: Option<Policy>,
    /// If the earlier policy is unknown, one whose limits a log exceeds only if its retention was much shortened.
    generous: Option<Policy>,
}

impl RetentionHistory {
    /// The history of a replica that was just opened.
    pub fn new(has_records: bool) -> RetentionHistory {
        RetentionHistory { is_unknown: has_records, ..RetentionHistory::default() }
    }

    /// Records a change of the topic's configs. It must be called before the log applies the change.
    pub fn note_change(&mut self, old: &TopicConfig, new: &TopicConfig) {
        // Retention does not apply to a mirror.
        if old.mirror != MirrorMode::Writable {
            self.is_unknown = true;
            return;
        }
        // A hold may have kept any of the records.
        let before = if protection::shortens_hold(old, new) { Policy::UNLIMITED } else { Policy::of(old) };
        if !Policy::of(new).covers(before) {
            let before = self.shortening.take().map_or(before, |earlier| earlier.before.widened(before));
            self.shortening = Some(Box::new(Shortening { before, noticed_ms: None }));
        }
    }

    /// Records a check of the log, and forgets a change that was first noticed `period_ms` ago.
    pub fn note_check(&mut self, now_ms: i64, period_ms: i64) {
        self.shortening.take_if(|it| now_ms.saturating_sub(*it.noticed_ms.get_or_insert(now_ms)) >= period_ms);
    }

    /// Why the next deletion may be a mistake, if it may. `interval_ms` is the time between two checks of retention.
    pub fn suspicion(&self, config: &TopicConfig, interval_ms: i64) -> Option<Suspicion> {
        let policy = Policy::of(config);
        let generous = self.is_unknown.then(|| Policy {
            ms: policy.ms.map(|ms| ms.saturating_add(interval_ms).saturating_mul(2)),
            bytes: policy.bytes.map(|bytes| bytes.saturating_mul(2)),
            ..policy
        });
        let before = self.shortening.as_ref().map(|it| it.before);
        (before.is_some() || generous.is_some()).then_some(Suspicion { from: self.handled_end, before, generous })
    }

    /// Records that the expired records below `end` may be deleted now.
    pub fn note_handled(&mut self, end: i64) {
        self.handled_end = self.handled_end.max(end);
        self.is_unknown = false;
    }

    /// Records a DeleteRecords request, which also erases the records below `offset` that were set aside.
    pub fn note_delete_records(&mut self, offset: i64) {
        self.deleted_end = self.deleted_end.max(offset);
    }

    /// The offset below which DeleteRecords has erased the records, as far as this replica has led since startup.
    pub fn deleted_end(&self) -> i64 {
        self.deleted_end
    }
}

impl Suspicion {
    /// The first offset to set aside of a log that starts at `start`; `None` if its records expire as usual. `expired_end` returns
    /// the offset below which they have expired by a policy.
    ///
    /// # Errors
    /// Those of `expired_end`.
    pub fn first_offset<E>(
        &self,
        start: i64,
        expired_end: impl Fn(Policy) -> Result<i64, E>,
    ) -> Result<Option<i64>, E> {
        let first = match (self.generous, self.before) {
            (Some(generous), None) => (expired_end(generous)? > start).then_some(start),
            (_, before) => before.map(expired_end).transpose()?,
        };
        Ok(first.map(|first| first.max(self.from)))
    }
}
