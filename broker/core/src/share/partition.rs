//! A share partition on its leader: which records of one partition a share group has acquired or finished.
//!
//! The offsets from the start offset to the end offset are the *window*, kept as ranges of equal state. Records at and
//! above the end offset were never delivered. As in Kafka, the window's size is limited. A paused record would hold its start
//! for minutes, so for a group with a backoff the limit applies to the unfinished records instead.
//!
//! Acquisitions are not stored. Every other change is: until its write completes, a range can neither be acquired nor
//! passed by the start offset. One write is in flight at a time, and the next one carries all changes since.
//!
//! A backoff is not stored either. It begins when a record is released.

mod acknowledge;
mod acquire;
mod counts;
mod ranges;

pub use acknowledge::{AckBatch, AckError};
pub use acquire::{Acquired, Demand, LogBatch, Plan};
pub use counts::{ByCause, Counts};

use super::state::{DeliveryState, StateBatch};
use crate::config::group::backoff::RedeliveryBackoff;
use ranges::{Lock, Range, Ranges, State, Store};

/// A window with more ranges than this merges its finished ones.
const MERGE_ABOVE_RANGES: usize = 64;

/// The holder of locks: one member's share session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner(pub u64);

/// The group's settings that the state machine needs. They may change between calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `share.delivery.count.limit`.
    pub delivery_count: i16,
    /// `share.partition.max.record.locks`: no record is added to a window of this size.
    pub record_locks: i64,
    /// `share.record.lock.duration.ms`.
    pub lock_duration_ms: u64,
    /// Whether an undeliverable record needs a dead letter before it is archived.
    pub has_dead_letters: bool,
    /// The pause before a released record is available. With one, finished records do not count for `record_locks`.
    pub backoff: RedeliveryBackoff,
}

/// Why a record is undeliverable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A member rejected it.
    Rejected,
    /// It reached the delivery limit.
    DeliveryLimit,
}

/// Consecutive records that wait for their dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Undeliverable {
    /// The first offset.
    pub first: i64,
    /// The last offset, inclusive.
    pub last: i64,
    /// How often each was delivered.
    pub delivery_count: i16,
    /// Why they are not delivered again.
    pub cause: Cause,
}

/// The contents of one write to the share coordinator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    /// The start offset once this write has succeeded.
    pub start_offset: i64,
    /// The number of finished records at or above that offset.
    pub delivery_complete_count: i32,
    /// The changed ranges at or above that offset.
    pub batches: Vec<StateBatch>,
}

/// See the [module](self).
#[derive(Debug)]
pub struct SharePartition {
    window: Ranges,
    log_start_offset: i64,
    stored_start_offset: i64,
    /// The start offset of the write in flight.
    writing: Option<i64>,
    counts: Counts,
}

impl Limits {
    /// The limits for a member that closes its session. It has not failed, so its records are available at once.
    pub fn without_backoff(self) -> Limits {
        Limits { backoff: RedeliveryBackoff::NONE, ..self }
    }

    fn undeliverable(&self, cause: Cause) -> State {
        if self.has_dead_letters { State::Archiving(cause) } else { State::Dropping(cause) }
    }

    /// The state of a record whose lock ends without a result.
    fn released(&self, delivery_count: i16, now_ms: u64) -> State {
        if delivery_count >= self.delivery_count {
            self.undeliverable(Cause::DeliveryLimit)
        } else if self.backoff.is_enabled() {
            State::Delayed { until_ms: now_ms + self.backoff.pause_ms(delivery_count) }
        } else {
            State::Available
        }
    }
}

impl SharePartition {
    /// Loads stored state, whose batches ascend. Offsets between them are available.
    pub fn new(start_offset: i64, batches: &[StateBatch], limits: &Limits) -> SharePartition {
        let mut window = Ranges::new(start_offset);
        for batch in batches {
            let state = match batch.state {
                DeliveryState::Available | DeliveryState::Acquired => State::Available,
                DeliveryState::Acknowledged => State::Acknowledged,
                // The cause is not stored.
                DeliveryState::Archiving if batch.delivery_count >= limits.delivery_count => {
                    State::Archiving(Cause::DeliveryLimit)
                }
                DeliveryState::Archiving => State::Archiving(Cause::Rejected),
                DeliveryState::Archived => State::Archived,
            };
            window.extend_to(batch.first_offset, State::Available, 0);
            window.extend_to(batch.last_offset.saturating_add(1), state, batch.delivery_count);
        }
        window.drop_finished();
        SharePartition {
            window,
            log_start_offset: 0,
            stored_start_offset: start_offset,
            writing: None,
            counts: Counts::default(),
        }
    }

    /// The start offset that was last read from or written to the share coordinator.
    pub fn stored_start_offset(&self) -> i64 {
        self.stored_start_offset
    }

    /// Archives the records that the log no longer has. Acknowledgements of them are ignored from now on.
    pub fn set_log_start_offset(&mut self, offset: i64) {
        if offset > self.log_start_offset {
            self.log_start_offset = offset;
            self.advance();
        }
    }

    /// Moves the start offset past finished and deleted records.
    fn advance(&mut self) {
        if self.log_start_offset > self.window.start() {
            self.window.extend_to(self.log_start_offset, State::Archived, 0);
            self.window.update([(self.window.start(), self.log_start_offset - 1, ())], |range, ()| {
                if range.store == Store::Clean
                    && matches!(range.state, State::Available | State::Delayed { .. } | State::Acquired(_))
                {
                    range.state = State::Archived;
                }
            });
        }
        self.window.drop_finished();
    }

    /// When the next lock or backoff expires.
    pub fn next_expiry_ms(&self) -> Option<u64> {
        let expiry = |range: &Range| match range.state {
            State::Delayed { until_ms } => Some(until_ms),
            _ => range.lock().map(|lock| lock.expires_ms),
        };
        self.window.iter().filter_map(expiry).min()
    }

    /// Releases the records whose locks have expired, and ends the backoffs that have.
    pub fn expire_locks(&mut self, now_ms: u64, limits: &Limits) {
        self.window.update_all(|range| {
            if matches!(range.state, State::Delayed { until_ms } if until_ms <= now_ms) {
                range.state = State::Available;
            }
        });
        self.counts.expired_locks += self.release_where(|lock| lock.expires_ms <= now_ms, now_ms, limits);
    }

    /// Releases all records of a member whose session has ended.
    pub fn release(&mut self, owner: Owner, now_ms: u64, limits: &Limits) {
        self.release_where(|lock| lock.owner == owner, now_ms, limits);
    }

    /// Returns the number of released records.
    fn release_where(&mut self, has_ended: impl Fn(Lock) -> bool, now_ms: u64, limits: &Limits) -> u64 {
        let mut records = 0;
        self.window.update_all(|range| {
            if range.lock().is_some_and(&has_ended) {
                range.state = limits.released(range.delivery_count, now_ms);
                range.store = Store::Changed(None);
                records += range.records().cast_unsigned();
            }
        });
        records
    }

    /// What has happened to the records since the last call.
    pub fn take_counts(&mut self) -> Counts {
        std::mem::take(&mut self.counts)
    }

    /// The records whose dead letters are due, in order.
    pub fn undeliverable(&self) -> impl Iterator<Item = Undeliverable> + '_ {
        self.window.iter().filter_map(|range| match (range.state, range.store) {
            (State::Archiving(cause), Store::Clean) => {
                let Range { first, last, delivery_count, .. } = *range;
                Some(Undeliverable { first, last, delivery_count, cause })
            }
            _ => None,
        })
    }

    /// Archives records of [`SharePartition::undeliverable`], in order, whose dead letters are durable.
    pub fn dead_letters_written(&mut self, written: &[Undeliverable]) {
        self.window.update(written.iter().map(|written| (written.first, written.last, ())), |range, ()| {
            if let (State::Archiving(cause), Store::Clean) = (range.state, range.store) {
                (range.state, range.store) = (State::Archived, Store::Changed(None));
                self.counts.dead_letters.add(cause, range.records());
            }
        });
    }

    /// Archives all records of [`SharePartition::undeliverable`] without dead letters.
    pub fn drop_undeliverable(&mut self) {
        self.window.update_all(|range| {
            if let (State::Archiving(cause), Store::Clean) = (range.state, range.store) {
                range.state = State::Dropping(cause);
                range.store = Store::Changed(None);
            }
        });
    }

    /// Whether [`SharePartition::begin_write`] would return a write.
    pub fn needs_write(&self) -> bool {
        self.writing.is_none()
            && (self.window.start() > self.stored_start_offset
                || self.window.iter().any(|range| matches!(range.store, Store::Changed(_))))
    }

    /// Whether it can be dropped and loaded again without a loss: it has no locks or backoffs, and nothing to write.
    pub fn is_idle(&self) -> bool {
        let is_busy =
            |range: &Range| matches!(range.state, State::Delayed { .. } | State::Acquired(_) | State::Archiving(_));
        self.writing.is_none() && !self.needs_write() && !self.window.iter().any(is_busy)
    }

    /// Collects all changes into one write, unless there are none or a write is in flight.
    pub fn begin_write(&mut self) -> Option<Update> {
        if !self.needs_write() {
            return None;
        }
        if self.window.iter().len() > MERGE_ABOVE_RANGES {
            self.window.merge_finished();
        }
        let unfinished = self.window.iter().find(|range| !range.state.is_finished());
        let start_offset = unfinished.map_or(self.window.end(), |range| range.first);
        let (mut batches, mut finished) = (Vec::<StateBatch>::new(), 0);
        for range in self.window.iter().filter(|range| range.first >= start_offset) {
            finished += if range.state.is_finished() { range.records() } else { 0 };
            if range.store == Store::Clean {
                continue;
            }
            let (state, delivery_count) = (range.state.stored(), range.delivery_count);
            match batches.last_mut() {
                Some(last)
                    if (last.last_offset + 1, last.state, last.delivery_count)
                        == (range.first, state, delivery_count) =>
                {
                    last.last_offset = range.last;
                }
                _ => batches.push(StateBatch {
                    first_offset: range.first,
                    last_offset: range.last,
                    state,
                    delivery_count,
                }),
            }
        }
        self.window.update_all(|range| {
            if let Store::Changed(undo) = range.store {
                range.store = Store::Writing(undo);
            }
        });
        self.writing = Some(start_offset);
        Some(Update { start_offset, delivery_complete_count: i32::try_from(finished).unwrap_or(i32::MAX), batches })
    }

    /// Completes the write in flight. After a failure, acknowledged records are acquired again, as their members are
    /// notified; the other changes stay, and those that finish a record are written again.
    pub fn end_write(&mut self, is_stored: bool) {
        let Some(start_offset) = self.writing.take() else { return };
        if is_stored {
            self.stored_start_offset = start_offset;
        }
        self.window.update_all(|range| {
            let Store::Writing(undo) = range.store else { return };
            range.store = Store::Clean;
            match undo {
                _ if is_stored => {
                    if let State::Dropping(cause) = range.state {
                        range.state = State::Archived;
                        self.counts.add_dropped(cause, range.first, range.records());
                    }
                }
                Some(lock) => range.state = State::Acquired(lock),
                None if matches!(range.state, State::Available | State::Delayed { .. }) => {}
                None => range.store = Store::Changed(None),
            }
        });
        self.advance();
    }
}

#[cfg(test)]
mod tests;
