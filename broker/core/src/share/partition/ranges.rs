//! The window of a share partition, as ranges of offsets with equal state.

use std::num::NonZeroU32;

use super::{Cause, Owner};
use crate::share::state::DeliveryState;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Lock {
    pub(super) owner: Owner,
    pub(super) expires_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Available,
    /// Released, and available from this time on.
    Delayed {
        until_ms: u64,
    },
    Acquired(Lock),
    Acknowledged,
    /// Waits for its dead letter.
    Archiving(Cause),
    /// Archived without a dead letter. It is counted, and becomes `Archived`, once that is stored.
    Dropping(Cause),
    Archived,
}

impl State {
    pub(super) fn is_finished(self) -> bool {
        matches!(self, State::Acknowledged | State::Dropping(_) | State::Archived)
    }

    pub(super) fn stored(self) -> DeliveryState {
        match self {
            State::Available | State::Delayed { .. } | State::Acquired(_) => DeliveryState::Available,
            State::Acknowledged => DeliveryState::Acknowledged,
            State::Archiving(_) => DeliveryState::Archiving,
            State::Dropping(_) | State::Archived => DeliveryState::Archived,
        }
    }
}

/// Whether a range's state has to be written. The lock of an acknowledged range is restored if its write fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Store {
    Clean,
    Changed(Option<Lock>),
    Writing(Option<Lock>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Range {
    pub(super) first: i64,
    /// Inclusive.
    pub(super) last: i64,
    pub(super) state: State,
    pub(super) delivery_count: i16,
    pub(super) store: Store,
    /// How many of these records are delivered together, once their delivery is throttled. It is not stored.
    pub(super) portion: Option<NonZeroU32>,
}

impl Range {
    pub(super) fn new(first: i64, last: i64, state: State, delivery_count: i16) -> Range {
        Range { first, last, state, delivery_count, store: Store::Clean, portion: None }
    }

    pub(super) fn records(&self) -> i64 {
        self.last - self.first + 1
    }

    pub(super) fn lock(&self) -> Option<Lock> {
        if let State::Acquired(lock) = self.state { Some(lock) } else { None }
    }

    pub(super) fn is_acquirable(&self) -> bool {
        self.state == State::Available && self.store == Store::Clean
    }

    /// Whether it is finished, and no failed write can undo that.
    pub(super) fn is_settled(&self) -> bool {
        self.state.is_finished() && matches!(self.store, Store::Clean | Store::Changed(None) | Store::Writing(None))
    }

    /// Extends this range by the next one, if they differ only in their offsets.
    fn absorb(&mut self, next: &Range) -> bool {
        let is_equal = (self.state, self.delivery_count, self.store) == (next.state, next.delivery_count, next.store)
            && (self.portion == next.portion || self.state.is_finished());
        if is_equal {
            self.last = next.last;
        }
        is_equal
    }
}

/// Ascending ranges that cover every offset from the start to the end. Neighbors differ.
#[derive(Debug)]
pub(super) struct Ranges {
    start: i64,
    ranges: Vec<Range>,
}

fn push(ranges: &mut Vec<Range>, range: Range) {
    if !ranges.last_mut().is_some_and(|last| last.absorb(&range)) {
        ranges.push(range);
    }
}

impl Ranges {
    pub(super) fn new(start: i64) -> Ranges {
        Ranges { start, ranges: Vec::new() }
    }

    pub(super) fn start(&self) -> i64 {
        self.start
    }

    /// Exclusive.
    pub(super) fn end(&self) -> i64 {
        self.ranges.last().map_or(self.start, |range| range.last + 1)
    }

    pub(super) fn iter(&self) -> std::slice::Iter<'_, Range> {
        self.ranges.iter()
    }

    /// The range that contains `offset`, and the later ones.
    pub(super) fn starting_at(&self, offset: i64) -> &[Range] {
        &self.ranges[self.ranges.partition_point(|range| range.last < offset)..]
    }

    /// Appends the offsets below `end` that are missing.
    pub(super) fn extend_to(&mut self, end: i64, state: State, delivery_count: i16) {
        let first = self.end();
        if end > first {
            push(&mut self.ranges, Range::new(first, end - 1, state, delivery_count));
        }
    }

    /// Moves the start past the finished ranges that need no write.
    pub(super) fn drop_finished(&mut self) {
        let count = self.iter().take_while(|range| range.state.is_finished() && range.store == Store::Clean).count();
        if let Some(last) = self.ranges.drain(..count).next_back() {
            self.start = last.last + 1;
        }
    }

    /// Merges neighbors that are finished and stored, so that the ranges after a paused record do not grow with the records.
    /// The result is written, and replaces its parts at the share coordinator, where the highest count and state win.
    pub(super) fn merge_finished(&mut self) {
        let is_mergeable = |range: &Range| range.state.is_finished() && range.store == Store::Clean;
        let merge = |run: &[Range]| {
            let mut merged = run[0];
            for next in &run[1..] {
                merged.last = next.last;
                merged.delivery_count = merged.delivery_count.max(next.delivery_count);
                merged.state = State::Archived;
                merged.store = Store::Changed(None);
            }
            merged
        };
        self.ranges = self.ranges.chunk_by(|one, next| is_mergeable(one) && is_mergeable(next)).map(merge).collect();
    }

    pub(super) fn update_all(&mut self, change: impl FnMut(&mut Range)) {
        self.ranges.iter_mut().for_each(change);
        self.ranges.dedup_by(|next, previous| previous.absorb(next));
    }

    /// Changes the offsets of ascending, disjoint spans (first, last, argument) in one pass. Offsets outside the window
    /// are ignored.
    pub(super) fn update<T: Copy>(
        &mut self,
        spans: impl IntoIterator<Item = (i64, i64, T)>,
        mut change: impl FnMut(&mut Range, T),
    ) {
        let (mut spans, mut updated) = (spans.into_iter().peekable(), Vec::with_capacity(self.ranges.len() + 2));
        for mut rest in self.ranges.iter().copied() {
            while rest.first <= rest.last {
                while spans.next_if(|(_, last, _)| *last < rest.first).is_some() {}
                let mut part = rest;
                match spans.peek() {
                    Some(&(first, last, argument)) if first <= rest.first => {
                        part.last = rest.last.min(last);
                        change(&mut part, argument);
                    }
                    Some(&(first, ..)) => part.last = rest.last.min(first - 1),
                    None => {}
                }
                rest.first = part.last + 1;
                push(&mut updated, part);
            }
        }
        self.ranges = updated;
    }
}
