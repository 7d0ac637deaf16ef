//! Acquisition. It has two steps, so that a quota can reject a [`Plan`] before any delivery count rises.

use std::num::NonZeroU32;

use super::ranges::{Lock, Range, State};
use super::{Limits, Owner, SharePartition};

/// No record is added to a window with this many ranges. Kafka's largest window can have as many, so this bounds the cost of
/// each operation, and the share coordinator's state, at what they are without a backoff.
const MAX_RANGES: i64 = 10_000;

/// A record batch that was read from the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// Its base offset.
    pub first: i64,
    /// Its last offset.
    pub last: i64,
    /// It has no record for the group: it is a control batch, it is empty, or it is aborted and the group reads only committed
    /// records. Some clients never acknowledge a response without records.
    pub is_skipped: bool,
}

/// How many records a fetch wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Demand {
    /// May be exceeded up to the end of a batch, unless `is_exact`.
    pub max_records: i64,
    /// Unless `is_exact`, a range of this many records ends with its batch.
    pub batch_size: i64,
    /// The acquire mode `record_limit` (KIP-1206).
    pub is_exact: bool,
}

/// Consecutive records that a member acquires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acquired {
    /// The first offset.
    pub first: i64,
    /// The last offset, inclusive.
    pub last: i64,
    /// Includes this delivery.
    pub delivery_count: i16,
}

/// What [`SharePartition::acquire`] would do. It is valid until the share partition changes.
#[derive(Debug, Default)]
pub struct Plan {
    /// The ranges to acquire, in order.
    pub acquired: Vec<Acquired>,
    /// The number of offsets in them.
    pub records: i64,
    /// Whether it stopped at a limit, so that more records in the log would not enlarge it.
    pub is_full: bool,
    /// First offset, last offset, and whether these are acquired. The others hold nothing to deliver, and are archived.
    spans: Vec<(i64, i64, bool)>,
    /// First offset, last offset and portion of the suspect range, if the plan acquires from one.
    suspect: Option<(i64, i64, NonZeroU32)>,
}

impl Plan {
    /// Whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.spans.is_empty()
    }

    fn add_span(&mut self, first: i64, last: i64, is_acquired: bool) {
        match self.spans.last_mut() {
            Some(span) if span.1 + 1 == first && span.2 == is_acquired => span.1 = last,
            _ => self.spans.push((first, last, is_acquired)),
        }
    }

    fn add_acquired(&mut self, next: Acquired, demand: &Demand) {
        self.add_span(next.first, next.last, true);
        self.records += next.last - next.first + 1;
        match self.acquired.last_mut() {
            Some(last)
                if (last.last + 1, last.delivery_count) == (next.first, next.delivery_count)
                    && (demand.is_exact || last.last - last.first + 1 < demand.batch_size) =>
            {
                last.last = next.last;
            }
            _ => self.acquired.push(next),
        }
    }
}

/// How many records of a range may be delivered together, if they have failed so often that one of them may be poisonous.
/// The portion halves with each delivery, and the last delivery is of one record (KAFKA-17541).
fn suspect_portion(range: &Range, demand: &Demand, limits: &Limits) -> Option<NonZeroU32> {
    let threshold = (limits.delivery_count - limits.delivery_count / 2).max(2);
    if range.delivery_count < threshold {
        return None;
    }
    if range.delivery_count >= limits.delivery_count - 1 {
        return Some(NonZeroU32::MIN);
    }
    let records = u32::try_from(range.records().min(demand.max_records)).unwrap_or(u32::MAX);
    Some(range.portion.unwrap_or(half(records)))
}

fn half(records: u32) -> NonZeroU32 {
    NonZeroU32::new(records / 2).unwrap_or(NonZeroU32::MIN)
}

impl SharePartition {
    /// The first offset that can be acquired, if the log has it. `None` while the window is full of unavailable records.
    pub fn next_offset(&self, limits: &Limits) -> Option<i64> {
        let released = self.window.iter().find(|range| range.is_acquirable()).map(|range| range.first);
        released.or_else(|| Some(self.window.end()).filter(|end| *end < self.window_limit(limits)))
    }

    /// A batch that begins at or above this offset does not enter the window.
    fn window_limit(&self, limits: &Limits) -> i64 {
        let by_distance = self.window.start().saturating_add(limits.record_locks);
        if !limits.backoff.is_enabled() {
            return by_distance;
        }
        let unfinished: i64 = self.window.iter().filter(|range| !range.is_settled()).map(Range::records).sum();
        let capacity = (limits.record_locks - unfinished).min(MAX_RANGES - self.window.iter().len() as i64);
        by_distance.max(self.window.end().saturating_add(capacity))
    }

    /// Chooses records from the batches that a read at [`SharePartition::next_offset`] returned.
    pub fn plan(&self, batches: impl IntoIterator<Item = LogBatch>, demand: &Demand, limits: &Limits) -> Plan {
        let mut plan = Plan::default();
        let (end, window_limit) = (self.window.end(), self.window_limit(limits));
        let fresh = Range::new(end, i64::MAX, State::Available, 0);
        let mut offset = self.next_offset(limits).unwrap_or(end);
        // The last offset of the portion, once a suspect range was reached.
        let mut suspect_last = None;
        for batch in batches {
            while offset <= batch.last {
                let range = self.window.starting_at(offset).first().unwrap_or(&fresh);
                // Compaction removed the offsets before the batch.
                let is_hole = offset < batch.first;
                let (first, mut last) = (offset, range.last.min(if is_hole { batch.first - 1 } else { batch.last }));
                let is_outside = first >= end && first >= window_limit;
                plan.is_full =
                    is_outside || plan.records >= demand.max_records || suspect_last.is_some_and(|it| first > it);
                if plan.is_full {
                    return plan;
                }
                if range.is_acquirable() && (is_hole || batch.is_skipped) {
                    plan.add_span(first, last, false);
                } else if range.is_acquirable() {
                    if let Some(portion) = suspect_portion(range, demand, limits).filter(|_| suspect_last.is_none()) {
                        if plan.records > 0 {
                            plan.is_full = true;
                            return plan;
                        }
                        suspect_last = Some(range.last.min(first + i64::from(portion.get()) - 1));
                        plan.suspect = Some((first, range.last, portion));
                    }
                    last = last.min(suspect_last.unwrap_or(last));
                    if demand.is_exact {
                        last = last.min(first + (demand.max_records - plan.records) - 1).min(window_limit.max(end) - 1);
                    }
                    let delivery_count = range.delivery_count.saturating_add(1);
                    plan.add_acquired(Acquired { first, last, delivery_count }, demand);
                }
                offset = last + 1;
            }
        }
        plan.is_full = plan.records >= demand.max_records || suspect_last.is_some();
        plan
    }

    /// Locks the records of a plan for `owner`.
    pub fn acquire(&mut self, plan: &Plan, owner: Owner, now_ms: u64, limits: &Limits) {
        let Some(&(_, last, _)) = plan.spans.last() else { return };
        let lock = Lock { owner, expires_ms: now_ms + limits.lock_duration_ms };
        self.window.extend_to(last + 1, State::Available, 0);
        if let Some(suspect) = plan.suspect {
            // The rest of the range keeps this portion, however small the range becomes.
            self.window.update([suspect], |range, portion| range.portion = Some(portion));
        }
        self.window.update(plan.spans.iter().copied(), |range, is_acquired| {
            if is_acquired {
                (range.state, range.delivery_count) = (State::Acquired(lock), range.delivery_count.saturating_add(1));
                range.portion = range.portion.map(|portion| half(portion.get()));
            } else {
                // The next leader would find the same, so this needs no write.
                range.state = State::Archived;
            }
        });
        self.window.drop_finished();
    }
}
