//! Acknowledgements. Those of one request take effect together or not at all.

use super::ranges::{Lock, State, Store};
use super::{Cause, Limits, Owner, SharePartition};

const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// An acknowledgement of consecutive offsets, as a client sent it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AckBatch {
    /// The first offset.
    pub first: i64,
    /// The last offset, inclusive.
    pub last: i64,
    /// One type for all offsets, or one for each: 0 gap, 1 accept, 2 release, 3 reject, 4 renew.
    pub types: Vec<i8>,
}

/// Why acknowledgements were rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AckError {
    /// The ranges overlap or descend.
    #[error("The acknowledgement of offsets {0} to {1} is out of order: ranges must ascend without overlap.")]
    Order(i64, i64),
    /// The number of types does not match the range.
    #[error("The acknowledgement of offsets {0} to {1} has {2} types: send one, or one for each offset.")]
    TypeCount(i64, i64, usize),
    /// A type is not defined.
    #[error("Acknowledgement type {0} is unknown: use 0 to 4.")]
    UnknownType(i8),
    /// The request renews a lock, and does not declare that.
    #[error("A request that renews locks must have version 2 and set IsRenewAck.")]
    UndeclaredRenew,
    /// The offset is above all that were delivered.
    #[error("Offset {0} was never delivered: acknowledge only acquired records.")]
    NeverDelivered(i64),
    /// The member does not hold the record's lock.
    #[error("Offset {0} is not acquired by this member: its lock may have expired, or it was already acknowledged.")]
    NotAcquired(i64),
    /// The group does not allow renewals.
    #[error("Locks cannot be renewed, because the group has share.renew.acknowledge.enable=false.")]
    RenewDisabled,
}

impl AckBatch {
    /// Checks the form of one partition's acknowledgements, which [`SharePartition::acknowledge`] relies on.
    pub fn validate(batches: &[AckBatch], declares_renew: bool, may_renew: bool) -> Result<(), AckError> {
        let mut previous = -1;
        for AckBatch { first, last, types } in batches {
            if *first <= previous || last < first {
                return Err(AckError::Order(*first, *last));
            }
            if types.len() != 1 && types.len() as i64 - 1 != last - first {
                return Err(AckError::TypeCount(*first, *last, types.len()));
            }
            for &kind in types {
                match kind {
                    RENEW if !declares_renew => return Err(AckError::UndeclaredRenew),
                    RENEW if !may_renew => return Err(AckError::RenewDisabled),
                    GAP..=RENEW => {}
                    _ => return Err(AckError::UnknownType(kind)),
                }
            }
            previous = *last;
        }
        Ok(())
    }

    /// Whether it releases a record.
    pub fn releases(&self) -> bool {
        self.types.contains(&RELEASE)
    }

    /// First offset, last offset and type of each run of equal types.
    fn runs(&self) -> impl Iterator<Item = (i64, i64, i8)> + '_ {
        let mut next = self.first;
        self.types.chunk_by(|a, b| a == b).map(move |run| {
            let first = next;
            let last = if run.len() == self.types.len() { self.last } else { first + (run.len() as i64 - 1) };
            next = last.saturating_add(1);
            (first, last, run[0])
        })
    }
}

impl SharePartition {
    /// Applies valid acknowledgements. Returns whether their result depends on the next write.
    pub fn acknowledge(
        &mut self,
        batches: &[AckBatch],
        owner: Owner,
        now_ms: u64,
        limits: &Limits,
    ) -> Result<bool, AckError> {
        let floor = self.window.start().max(self.log_start_offset);
        for batch in batches.iter().filter(|batch| batch.last >= floor) {
            let first = batch.first.max(floor);
            if self.window.start() == self.window.end() {
                return Err(AckError::NotAcquired(first));
            }
            if batch.last >= self.window.end() {
                return Err(AckError::NeverDelivered(batch.last));
            }
            let mut ranges = self.window.starting_at(first).iter().take_while(|range| range.first <= batch.last);
            if let Some(range) = ranges.find(|range| range.lock().is_none_or(|lock| lock.owner != owner)) {
                return Err(AckError::NotAcquired(range.first.max(first)));
            }
        }
        let runs = batches.iter().flat_map(AckBatch::runs).filter(|(_, last, _)| *last >= floor);
        let mut needs_write = false;
        self.window.update(runs.map(|(first, last, kind)| (first.max(floor), last, kind)), |range, kind| {
            let undo = range.lock();
            let records = range.records().cast_unsigned();
            match kind {
                ACCEPT => self.counts.accepted += records,
                RELEASE => self.counts.released += records,
                REJECT => self.counts.rejected += records,
                RENEW => self.counts.renewed += records,
                _ => {}
            }
            range.state = match kind {
                ACCEPT => State::Acknowledged,
                RELEASE => limits.released(range.delivery_count, now_ms),
                REJECT => limits.undeliverable(Cause::Rejected),
                RENEW => State::Acquired(Lock { owner, expires_ms: now_ms + limits.lock_duration_ms }),
                _ => State::Archived,
            };
            if kind != RENEW {
                (range.store, needs_write) = (Store::Changed(undo), true);
            }
        });
        Ok(needs_write)
    }
}
