//! Computes how many unconsumed records each group loses to retention, from the deleted or expiring offsets and the
//! committed offsets. No I/O. Each loss is reported once in advance and once when it happens.
//!
//! Record counts are offset differences, so they include records that were compacted away or aborted.

use std::collections::HashMap;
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
