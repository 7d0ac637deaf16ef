//! Computes how many unconsumed records each group loses to retention, from the deleted or expiring offsets and the
//! committed offsets. No I/O. Each loss is reported once in advance and once when it happens.
//!
//! Record counts are offset differences, so they include records that were compacted away or aborted. But a group's offset is
//! first advanced over the transaction markers that follow it: a consumer that commits each record never commits after those.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::sync::Arc;

use uuid::Uuid;

use crate::coordinator::CommittedOffset;

/// What one group loses in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Loss {
    pub(super) group: Arc<str>,
    /// Whether the group has members now.
    pub(super) is_active: bool,
    /// The first record lost.
    pub(super) from: i64,
    /// The first record behind those lost.
    pub(super) until: i64,
    /// How many.
    pub(super) records: i64,
}

/// What is lost of `from..until` by groups that have not come so far.
pub(super) fn losses(committed: &[CommittedOffset], from: i64, until: i64) -> impl Iterator<Item = Loss> {
    committed.iter().filter_map(move |committed| {
        let from = from.max(committed.offset);
        let loss =
            |records| Loss { group: committed.group.clone(), is_active: committed.is_active, from, until, records };
        (from < until).then(|| loss(until - from))
    })
}

/// The distinct offsets in `expiring` at which groups will continue.
pub(crate) fn positions_in(committed: &[CommittedOffset], expiring: Range<i64>) -> BTreeSet<i64> {
    committed.iter().map(|it| it.offset.max(expiring.start)).filter(|offset| *offset < expiring.end).collect()
}

/// The offsets, each advanced to the next record, which `next_records` has for some of the results of [`positions_in`].
pub(crate) fn skip_markers(
    committed: &[CommittedOffset],
    log_start: i64,
    next_records: &HashMap<i64, i64>,
) -> Vec<CommittedOffset> {
    let advanced = |it: &CommittedOffset| {
        let offset = next_records.get(&it.offset.max(log_start)).map_or(it.offset, |next| it.offset.max(*next));
        CommittedOffset { offset, ..it.clone() }
    };
    committed.iter().map(advanced).collect()
}

/// What groups have been warned of. Groups that catch up are forgotten.
#[derive(Default)]
pub(super) struct Warned {
    /// Topic, partition and group, with the offset up to which it was warned, and the round in which it still lagged.
    until: HashMap<(Uuid, i32, Arc<str>), (i64, u64)>,
    round: u64,
}

impl Warned {
    /// Whether this is news: the group was not warned of these records yet.
    pub(super) fn is_news(&mut self, topic: Uuid, partition: i32, loss: &Loss) -> bool {
        let round = self.round;
        let warned = self.until.entry((topic, partition, loss.group.clone())).or_insert((i64::MIN, round));
        let is_news = warned.0 < loss.until;
        *warned = (warned.0.max(loss.until), round);
        is_news
    }

    /// Forgets whom no loss was found for since the last call.
    pub(super) fn end_round(&mut self) {
        let round = self.round;
        self.until.retain(|_, (_, lagged)| *lagged == round);
        if self.until.is_empty() {
            self.until = HashMap::new();
        }
        self.round += 1;
    }
}

#[cfg(test)]
mod tests;
