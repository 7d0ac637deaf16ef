//! The share coordinator: the state of the share partitions in one partition of `__share_group_state`.
//!
//! A share partition is stored as a snapshot followed by updates. The topic is not compacted, because updates are deltas
//! under one key. Instead, the log is deleted below the oldest snapshot that is still needed ([`Shard::needed_from`]), and
//! [`Shard::renew_snapshots`] moves that point forward.

pub(super) mod merge;
pub mod records;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::history::EpochHistory;
use super::state::{ShareKey, StateBatch, StateError, StateWrite, UNINITIALIZED_OFFSET};
use crate::budget::{Account, Budget, Usage};
use crate::group::limits::MAX_NAME;
use crate::metadata::deleted_topics;
use crate::metadata::image::Image;
use merge::merge;
use records::{Record, Snapshot, Update};

/// The state epoch in the summary of a share partition that has no state.
pub const NO_STATE_EPOCH: i32 = 0;
/// An epoch or a count that a request leaves unchanged, or that is unknown.
const UNSET: i32 = -1;
/// The estimated memory of a share partition, including its first [`FREE_BATCHES`] batches.
pub(crate) const ENTRY_BYTES: usize = 768;
/// So few batches are part of the fixed cost, so a full budget does not stop a group that keeps up.
const FREE_BATCHES: usize = 16;

/// A request for one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Creates the state, or replaces state of a lower epoch.
    Initialize {
        /// The new state epoch.
        state_epoch: i32,
        /// The new start offset.
        start_offset: i64,
    },
    /// Returns the state, and fences leaders with a lower epoch.
    Read {
        /// The leader epoch of the topic's partition.
        leader_epoch: i32,
    },
    /// Merges a change into the state.
    Write(StateWrite),
    /// Deletes the state, if it exists.
    Delete,
    /// Returns the state without its batches. Missing state is no error.
    Summary,
}

/// The state of a share partition. In the result of a command, only [`Command::Read`] fills `batches`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct State {
    /// The epoch of the last initialization.
    pub state_epoch: i32,
    /// The highest leader epoch that has read the state.
    pub leader_epoch: i32,
    /// All records below it are finished.
    pub start_offset: i64,
    /// The number of finished records at or above the start offset; -1 if unknown.
    pub delivery_complete_count: i32,
    /// Ascending, disjoint, and at or above the start offset.
    pub batches: Vec<StateBatch>,
}

/// What Kafka reports for a share partition without state.
impl Default for State {
    fn default() -> State {
        State {
            state_epoch: NO_STATE_EPOCH,
            leader_epoch: 0,
            start_offset: UNINITIALIZED_OFFSET,
            delivery_complete_count: UNSET,
            batches: Vec::new(),
        }
    }
}

impl State {
    fn summary(&self) -> State {
        State { batches: Vec::new(), ..*self }
    }

    fn updated(&self, update: &Update) -> State {
        let start_offset = self.start_offset.max(update.start_offset);
        // The count is relative to the start offset, so that of a delayed write is obsolete.
        let is_delayed = (0..self.start_offset).contains(&update.start_offset);
        let count = if is_delayed { self.delivery_complete_count } else { update.delivery_complete_count };
        State {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch.max(update.leader_epoch),
            start_offset,
            delivery_complete_count: count,
            batches: merge(self.batches.iter().chain(&update.batches), start_offset),
        }
    }
}

/// The settings and the metadata of a step.
#[derive(Debug)]
pub struct StateConfig {
    /// `share.coordinator.snapshot.update.records.per.snapshot`
    pub updates_per_snapshot: usize,
    /// The largest key plus value of a record.
    pub max_record_bytes: usize,
    /// The metadata, at least as new as this broker's election as the coordinator.
    pub image: Arc<Image>,
}

/// What one step of the state machine can use.
pub struct Step<'a> {
    /// The wall clock, in milliseconds since the epoch.
    pub now_ms: i64,
    /// The settings and the metadata.
    pub config: &'a StateConfig,
    /// The records to append. They are already applied to memory.
    pub records: &'a mut Vec<Record>,
}

/// The share partitions of one partition of `__share_group_state`.
#[derive(Debug, Default)]
pub struct Shard {
    entries: BTreeMap<ShareKey, Entry>,
    /// The share partitions by the offset of their last snapshot.
    snapshots: BTreeMap<i64, ShareKey>,
    end_offset: i64,
    account: Account,
}

#[derive(Debug)]
struct Entry {
    /// The last snapshot with all later updates applied.
    current: Snapshot,
    /// The number of updates after the last snapshot.
    updates: usize,
    /// The offset of the last snapshot, once it is in the log.
    snapshot_offset: Option<i64>,
    charged: Usage,
}

impl Shard {
    /// An empty shard of a log that ends at `end_offset`.
    pub fn written_up_to(end_offset: i64) -> Shard {
        Shard { end_offset, ..Shard::default() }
    }

    /// Charges the shard to `budget`, including the state that it has loaded.
    pub fn attach(&mut self, budget: &Arc<Budget>) {
        self.account.attach(budget);
    }

    /// The end of the log. A response must wait until everything below it is durable.
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// The history of the log that the state of `key` refers to.
    pub fn history(&self, key: &ShareKey) -> Option<&EpochHistory> {
        self.entries.get(key)?.current.history.as_ref()
    }

    /// The records that bind Kafka's state to the imported logs, whose last leader epochs `epoch_of` returns. The stored
    /// epochs do not serve for that: Kafka keeps the one in which it loaded the share partition.
    pub fn import_records(&self, epoch_of: &dyn Fn(&ShareKey) -> Option<i32>) -> Vec<Record> {
        let record = |(key, Entry { current, .. }): (&ShareKey, &Entry)| {
            let update = Update {
                snapshot_epoch: current.epoch,
                leader_epoch: current.state.leader_epoch,
                start_offset: current.state.start_offset,
                delivery_complete_count: current.state.delivery_complete_count,
                batches: Vec::new(),
                history: Some(EpochHistory::ending_in(epoch_of(key)?)),
            };
            Some(Record::Update(key.clone(), update))
        };
        self.entries.iter().filter_map(record).collect()
    }

    /// Runs `command`. An initialization or a read also stores `history`. A rejected command changes nothing.
    pub fn execute(
        &mut self,
        key: &ShareKey,
        command: Command,
        history: Option<EpochHistory>,
        step: &mut Step<'_>,
    ) -> Result<State, StateError> {
        if key.group.is_empty() || key.group.len() > MAX_NAME {
            return Err(StateError::Invalid(format!("the group id must have 1 to {MAX_NAME} bytes")));
        }
        if key.partition < 0 {
            return Err(StateError::Invalid(format!("partition {} is negative", key.partition)));
        }
        if command != Command::Delete && leader_epoch_of(key, &step.config.image).is_none() {
            return Err(StateError::UnknownPartition);
        }
        match command {
            Command::Initialize { state_epoch, start_offset } => {
                self.initialize(key, state_epoch, start_offset, history, step)?
            }
            Command::Read { leader_epoch } => return self.read(key, leader_epoch, history, step),
            Command::Write(write) => self.write(key, write, None, step)?,
            Command::Delete if self.entries.contains_key(key) => self.append(Record::Tombstone(key.clone()), step),
            Command::Delete | Command::Summary => {}
        }
        Ok(self.entries.get(key).map_or_else(State::default, |entry| entry.current.state.summary()))
    }

    fn initialize(
        &mut self,
        key: &ShareKey,
        state_epoch: i32,
        start_offset: i64,
        history: Option<EpochHistory>,
        step: &mut Step<'_>,
    ) -> Result<(), StateError> {
        check_start_offset(start_offset)?;
        check_size(key, 0, step)?;
        let stored = self.entries.get(key).map(|entry| &entry.current);
        match stored.map(|stored| stored.state.state_epoch) {
            Some(epoch) if state_epoch != UNSET && state_epoch < epoch => return Err(StateError::FencedStateEpoch),
            // A delayed duplicate would erase progress, or make `share.auto.offset.reset` apply again and skip records.
            Some(epoch)
                if state_epoch == epoch && (epoch != NO_STATE_EPOCH || start_offset == UNINITIALIZED_OFFSET) =>
            {
                return Ok(());
            }
            Some(_) => {}
            None => self.account.check(Usage::stored(footprint(key, 0)))?,
        }
        let state = State {
            state_epoch: state_epoch.max(stored.map_or(NO_STATE_EPOCH, |stored| stored.state.state_epoch)),
            leader_epoch: UNSET,
            start_offset,
            delivery_complete_count: if start_offset == UNINITIALIZED_OFFSET { UNSET } else { 0 },
            batches: Vec::new(),
        };
        let epoch = stored.map_or(0, |stored| stored.epoch.wrapping_add(1));
        let history = history.or_else(|| leader_epoch_of(key, &step.config.image).map(EpochHistory::ending_in));
        let snapshot = Snapshot { epoch, created_ms: step.now_ms, written_ms: step.now_ms, state, history };
        self.append(Record::Snapshot(key.clone(), snapshot), step);
        Ok(())
    }

    fn read(
        &mut self,
        key: &ShareKey,
        leader_epoch: i32,
        history: Option<EpochHistory>,
        step: &mut Step<'_>,
    ) -> Result<State, StateError> {
        let state = self.entry_for_leader(key, leader_epoch)?.current.state.clone();
        let stored = self.history(key);
        // A reset clears the leader epoch of the state, and a former leader must not bind the new offset to its own log.
        let bound_epoch = stored.map(|stored| stored.leader_epoch).min(leader_epoch_of(key, &step.config.image));
        if history.as_ref().is_some_and(|history| Some(history.leader_epoch) < bound_epoch) {
            return Err(StateError::FencedLeaderEpoch);
        }
        // State of an earlier release has only the epoch of its last leader, which the next one replaces.
        let implied = (stored.is_none() && state.leader_epoch != UNSET).then_some(state.leader_epoch);
        let history = history.or(implied.map(EpochHistory::ending_in)).filter(|history| stored != Some(history));
        if leader_epoch > state.leader_epoch || history.is_some() {
            let State { state_epoch, start_offset, delivery_complete_count, .. } = state;
            let batches = Vec::new();
            let write = StateWrite { state_epoch, leader_epoch, start_offset, delivery_complete_count, batches };
            self.write(key, write, history, step)?;
        }
        Ok(State { leader_epoch: leader_epoch.max(state.leader_epoch), ..state })
    }

    fn entry_for_leader(&self, key: &ShareKey, leader_epoch: i32) -> Result<&Entry, StateError> {
        let entry = self.entries.get(key).ok_or(StateError::Uninitialized)?;
        let is_fenced = leader_epoch != UNSET && leader_epoch < entry.current.state.leader_epoch;
        if is_fenced { Err(StateError::FencedLeaderEpoch) } else { Ok(entry) }
    }

    fn write(
        &mut self,
        key: &ShareKey,
        write: StateWrite,
        history: Option<EpochHistory>,
        step: &mut Step<'_>,
    ) -> Result<(), StateError> {
        let entry = self.entry_for_leader(key, write.leader_epoch)?;
        let current = &entry.current;
        // A higher epoch is stale too: the epochs of a recreated group start again.
        if write.state_epoch != UNSET && write.state_epoch != current.state.state_epoch {
            return Err(StateError::FencedStateEpoch);
        }
        check_start_offset(write.start_offset)?;
        check_size(key, write.batches.len(), step)?;
        write.batches.iter().try_for_each(check_batch)?;
        let update = Update {
            snapshot_epoch: current.epoch,
            leader_epoch: write.leader_epoch,
            start_offset: write.start_offset,
            delivery_complete_count: write.delivery_complete_count,
            batches: write.batches,
            history,
        };
        let (state, history) = (current.state.updated(&update), current.new_history(&update));
        // The whole state must fit into the next snapshot.
        if state.batches.len() > current.state.batches.len() {
            check_size(key, state.batches.len(), step)?;
            let growth = footprint(key, state.batches.len()).saturating_sub(entry.charged.stored);
            self.account.budget().check_unclaimed(Usage::stored(growth))?;
        }
        if entry.updates >= step.config.updates_per_snapshot && check_size(key, state.batches.len(), step).is_ok() {
            let mut snapshot = current.next(state, step.now_ms);
            snapshot.history = history.or(snapshot.history);
            self.append(Record::Snapshot(key.clone(), snapshot), step);
        } else {
            self.set_updated(key, state, history);
            step.records.push(Record::Update(key.clone(), update));
        }
        Ok(())
    }

    /// Finishes loading.
    pub fn resume(&mut self, step: &mut Step<'_>) {
        self.forget_deleted_topics(step);
        // After an import or a recovery of the metadata, a stored epoch could fence every leader.
        for (key, entry) in &mut self.entries {
            let stored = &mut entry.current.state.leader_epoch;
            *stored = leader_epoch_of(key, &step.config.image).map_or(*stored, |epoch| epoch.min(*stored));
        }
    }

    /// Deletes the state of all topics that no longer exist and cannot be undeleted.
    pub fn forget_deleted_topics(&mut self, step: &mut Step<'_>) {
        let is_deleted = |key: &&ShareKey| !deleted_topics::is_known(&step.config.image, key.topic_id);
        let deleted: Vec<ShareKey> = self.entries.keys().filter(is_deleted).cloned().collect();
        for key in deleted {
            self.append(Record::Tombstone(key), step);
        }
    }

    /// Writes new snapshots of at most `most` share partitions whose last ones keep much of the log from being deleted.
    /// Returns whether more may be due. An idle log gets no records.
    pub fn renew_snapshots(&mut self, most: usize, step: &mut Step<'_>) -> bool {
        let below = self.end_offset - 2 * self.entries.len() as i64;
        let oldest = self.snapshots.range(..below).filter_map(|(_, key)| Some((key, &self.entries.get(key)?.current)));
        let renewed: Vec<Record> = oldest
            .filter(|(key, current)| check_size(key, current.state.batches.len(), step).is_ok())
            .take(most)
            .map(|(key, current)| Record::Snapshot(key.clone(), current.next(current.state.clone(), step.now_ms)))
            .collect();
        let is_full = renewed.len() == most;
        renewed.into_iter().for_each(|record| self.append(record, step));
        is_full
    }

    /// Replaying the log from this offset gives the current state. The records below it can be deleted once everything below
    /// [`Shard::end_offset`] is committed.
    pub fn needed_from(&self) -> i64 {
        self.snapshots.keys().next().copied().unwrap_or(self.end_offset)
    }

    /// Applies the record at `offset` of the log.
    pub fn replay(&mut self, record: Record, offset: i64) {
        let snapshot_of = matches!(record, Record::Snapshot(..)).then(|| record.share_key().clone());
        self.apply(record);
        if let Some(key) = snapshot_of {
            self.set_snapshot_offset(&key, offset);
        }
    }

    /// Notes that `records`, those of the last step, are in the log and end at `end_offset`.
    pub fn written(&mut self, records: &[Record], end_offset: i64) {
        self.end_offset = end_offset;
        for (offset, record) in (end_offset - records.len() as i64..).zip(records) {
            if let Record::Snapshot(key, _) = record {
                self.set_snapshot_offset(key, offset);
            }
        }
    }

    fn set_snapshot_offset(&mut self, key: &ShareKey, offset: i64) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        if let Some(previous) = entry.snapshot_offset.replace(offset) {
            self.snapshots.remove(&previous);
        }
        self.snapshots.insert(offset, key.clone());
    }

    fn append(&mut self, record: Record, step: &mut Step<'_>) {
        self.apply(record.clone());
        step.records.push(record);
    }

    fn apply(&mut self, record: Record) {
        match record {
            Record::Snapshot(key, current) => {
                self.remove(&key);
                let mut charged = Usage::default();
                self.account.update(&mut charged, Usage::stored(footprint(&key, current.state.batches.len())));
                self.entries.insert(key, Entry { current, updates: 0, snapshot_offset: None, charged });
            }
            // Without an entry, the update's snapshot was deleted from the log. A later snapshot or tombstone supersedes it.
            Record::Update(key, update) => {
                if let Some(Entry { current, .. }) = self.entries.get(&key) {
                    let (state, history) = (current.state.updated(&update), current.new_history(&update));
                    self.set_updated(&key, state, history);
                }
            }
            Record::Tombstone(key) => self.remove(&key),
        }
    }

    fn set_updated(&mut self, key: &ShareKey, state: State, new_history: Option<EpochHistory>) {
        let Some(entry) = self.entries.get_mut(key) else { return };
        self.account.update(&mut entry.charged, Usage::stored(footprint(key, state.batches.len())));
        entry.current.state = state;
        if new_history.is_some() {
            entry.current.history = new_history;
        }
        entry.updates += 1;
    }

    fn remove(&mut self, key: &ShareKey) {
        let Some(mut entry) = self.entries.remove(key) else { return };
        self.account.update(&mut entry.charged, Usage::default());
        if let Some(offset) = entry.snapshot_offset {
            self.snapshots.remove(&offset);
        }
    }
}

/// `None` if the partition does not exist.
fn leader_epoch_of(key: &ShareKey, image: &Image) -> Option<i32> {
    Some(image.topic_by_id(key.topic_id)?.partitions.get(usize::try_from(key.partition).ok()?)?.leader_epoch)
}

fn footprint(key: &ShareKey, batches: usize) -> usize {
    ENTRY_BYTES + key.group.len() + batches.saturating_sub(FREE_BATCHES) * size_of::<StateBatch>()
}

fn check_start_offset(offset: i64) -> Result<(), StateError> {
    if offset >= UNINITIALIZED_OFFSET {
        return Ok(());
    }
    Err(StateError::Invalid(format!("start offset {offset} is negative")))
}

fn check_batch(batch: &StateBatch) -> Result<(), StateError> {
    let StateBatch { first_offset, last_offset, delivery_count, .. } = *batch;
    if first_offset >= 0 && (first_offset..i64::MAX).contains(&last_offset) && delivery_count >= 0 {
        return Ok(());
    }
    Err(StateError::Invalid(format!(
        "the state batch from offset {first_offset} to {last_offset} with delivery count {delivery_count} is invalid"
    )))
}

/// An append that the log rejects would stop the whole shard.
fn check_size(key: &ShareKey, batches: usize, step: &Step<'_>) -> Result<(), StateError> {
    let (size, limit) = (records::max_size(key, batches), step.config.max_record_bytes);
    if size <= limit {
        return Ok(());
    }
    Err(StateError::Invalid(format!(
        "{batches} state batches need {size} bytes, but max.message.bytes of __share_group_state allows {limit}"
    )))
}

#[cfg(test)]
mod tests;
