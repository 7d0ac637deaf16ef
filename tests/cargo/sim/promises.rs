//! What must hold after every event, whoever made it. Each look costs only what has changed since the last.

use std::collections::{BTreeMap, BTreeSet};

use crate::disk::{Entry, Log};

/// What has been promised so far, and to whom.
#[derive(Default)]
pub(crate) struct Promises {
    /// Who leads a partition in an epoch: node and incarnation.
    leaders: BTreeMap<(usize, i32), (i32, u128)>,
    /// A record's value and the epoch of the one before it, by partition, epoch and offset.
    history: BTreeMap<(usize, i32, usize), (u64, i32)>,
    /// What consumers could read.
    read: BTreeMap<(usize, usize), u64>,
    /// What producers were told, by partition and offset.
    pub(crate) acknowledged: BTreeMap<(usize, usize), u64>,
    /// Below these offsets all is deleted on a node, by partition and node: somebody was told so when it was in sync.
    deleted: BTreeMap<(usize, i32), usize>,
    /// Nodes that have forgotten what they had deleted, by partition, until they follow a leader again. It may not know.
    forgetful: BTreeSet<(usize, i32)>,
}

impl Promises {
    /// A node takes office.
    pub(crate) fn leads(&mut self, partition: usize, epoch: i32, node: i32, incarnation: u128) -> Result<(), String> {
        let first = *self.leaders.entry((partition, epoch)).or_insert((node, incarnation));
        if first == (node, incarnation) {
            return Ok(());
        }
        Err(format!("partition {partition} has two leaders in epoch {epoch}: {first:?} and {:?}", (node, incarnation)))
    }

    /// The last `count` records of a log were appended just now. Where two logs have a record of one epoch at one offset,
    /// they are equal up to there.
    pub(crate) fn appended(&mut self, partition: usize, node: i32, log: &Log, count: usize) -> Result<(), String> {
        for offset in log.entries.len() - count..log.entries.len() {
            let Entry { epoch, value } = log.entries[offset];
            let known = self.history.get(&(partition, epoch, offset)).copied();
            let before = match offset.checked_sub(1) {
                // It was deleted, and may never have been here.
                Some(before) if before < log.start => known.map_or(log.entries[before].epoch, |(_, epoch)| epoch),
                before => before.map_or(-1, |before| log.entries[before].epoch),
            };
            if before > epoch {
                return Err(format!("partition {partition} on {node}: epochs go back at offset {offset}"));
            }
            let known = *self.history.entry((partition, epoch, offset)).or_insert((value, before));
            if known != (value, before) {
                return Err(format!(
                    "partition {partition}, offset {offset}, epoch {epoch}: {known:?} elsewhere, {:?} on {node}",
                    (value, before)
                ));
            }
        }
        Ok(())
    }

    /// Consumers may read a node's log up to its high watermark, which was `from` before.
    pub(crate) fn exposed(&mut self, partition: usize, node: i32, log: &Log, from: i64, to: i64) -> Result<(), String> {
        for offset in from.max(log.start as i64) as usize..to.max(0) as usize {
            let Some(Entry { value, .. }) = log.entries.get(offset).copied() else {
                return Err(format!("partition {partition} on {node}: high watermark {to} is beyond the log"));
            };
            let known = *self.read.entry((partition, offset)).or_insert(value);
            if known != value {
                return Err(format!("partition {partition}, offset {offset}: {known} was read, now {value} on {node}"));
            }
        }
        Ok(())
    }

    /// A producer is told that its record is safe.
    pub(crate) fn acknowledge(&mut self, partition: usize, offset: usize, value: u64) -> Result<(), String> {
        match self.acknowledged.insert((partition, offset), value) {
            Some(other) if other != value => {
                Err(format!("partition {partition}, offset {offset}: {other} was acknowledged, and now {value}"))
            }
            _ => Ok(()),
        }
    }

    /// Somebody is told that all below an offset is deleted on these nodes. A node that is not there at the time may bring
    /// it back.
    pub(crate) fn deleted(&mut self, partition: usize, offset: i64, nodes: impl Iterator<Item = i32>) {
        let forgetful = &self.forgetful;
        for node in nodes.filter(|node| !forgetful.contains(&(partition, *node))) {
            let known = self.deleted.entry((partition, node)).or_default();
            *known = (*known).max(offset as usize);
        }
    }

    /// The deletions of a node hold only up to `start` now: it has lost its disk or its power, or follows another leader.
    pub(crate) fn is_deleted_to(&mut self, partition: usize, node: i32, start: usize) {
        self.forgetful.insert((partition, node));
        if let Some(known) = self.deleted.get_mut(&(partition, node)) {
            *known = (*known).min(start);
        }
    }

    /// A node has deleted what its leader has.
    pub(crate) fn follows(&mut self, partition: usize, node: i32) {
        self.forgetful.remove(&(partition, node));
    }

    /// Whether a log has every record that was acknowledged or read, and on its disk.
    pub(crate) fn is_all(&self, partition: usize, log: &Log) -> bool {
        let of = (partition, log.start)..(partition + 1, 0);
        let told = self.acknowledged.range(of.clone()).chain(self.read.range(of));
        told.into_iter()
            .all(|((_, offset), value)| log.entries[..log.synced].get(*offset).is_some_and(|e| e.value == *value))
    }

    /// A replica that may lead has all that was acknowledged: on its disk, should it be without power. And it has nothing of
    /// what is said to be deleted.
    pub(crate) fn is_held(&self, partition: usize, node: i32, log: &Log) -> Result<(), String> {
        let deleted = self.deleted.get(&(partition, node)).copied().unwrap_or(0);
        if log.start < deleted.min(log.entries.len()) {
            let start = log.start;
            return Err(format!(
                "partition {partition}: all below {deleted} was deleted; broker {node}, which may lead, has it from {start} on"
            ));
        }
        for ((_, offset), value) in self.acknowledged.range((partition, log.start)..(partition + 1, 0)) {
            let held = log.entries[..log.synced].get(*offset);
            if held.is_none_or(|entry| entry.value != *value) {
                return Err(format!(
                    "partition {partition}: {value} was acknowledged at offset {offset}; broker {node}, which may lead, has {held:?}"
                ));
            }
        }
        Ok(())
    }
}
