//! The events of a share partition that operators watch.

use super::Cause;

/// Numbers of records. Transaction markers, aborted records and deleted records are in none of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Acknowledged with accept. Like the next three, it includes acknowledgements that could not be stored.
    pub accepted: u64,
    /// Acknowledged with release.
    pub released: u64,
    /// Acknowledged with reject.
    pub rejected: u64,
    /// Acknowledged with renew.
    pub renewed: u64,
    /// Released because their lock expired.
    pub expired_locks: u64,
    /// Archived after their dead letter.
    pub dead_letters: ByCause,
    /// Archived without a dead letter.
    pub dropped: ByCause,
    /// The lowest offset that was dropped at the delivery limit.
    pub first_dropped_at_limit: Option<i64>,
}

/// Numbers of undeliverable records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ByCause {
    /// See [`Cause::Rejected`].
    pub rejected: u64,
    /// See [`Cause::DeliveryLimit`].
    pub delivery_limit: u64,
}

impl ByCause {
    pub(super) fn add(&mut self, cause: Cause, records: i64) {
        match cause {
            Cause::Rejected => self.rejected += records.cast_unsigned(),
            Cause::DeliveryLimit => self.delivery_limit += records.cast_unsigned(),
        }
    }

    fn add_all(&mut self, more: ByCause) {
        self.rejected += more.rejected;
        self.delivery_limit += more.delivery_limit;
    }
}

impl Counts {
    pub(super) fn add_dropped(&mut self, cause: Cause, first_offset: i64, records: i64) {
        self.dropped.add(cause, records);
        if cause == Cause::DeliveryLimit {
            self.first_dropped_at_limit = Some(self.first_dropped_at_limit.unwrap_or(i64::MAX).min(first_offset));
        }
    }

    /// Adds the numbers of `more`, but not its offset, which can belong to another partition.
    pub fn add_all(&mut self, more: &Counts) {
        self.accepted += more.accepted;
        self.released += more.released;
        self.rejected += more.rejected;
        self.renewed += more.renewed;
        self.expired_locks += more.expired_locks;
        self.dead_letters.add_all(more.dead_letters);
        self.dropped.add_all(more.dropped);
    }
}
