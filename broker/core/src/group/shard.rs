//! The groups of one `__consumer_offsets` partition: the door to the machine.

mod accounting;
mod consumer_groups;
mod deleted_topics;
mod expiry;
mod kinds;
mod membership;
mod mirrored;
mod rewound;
mod saved_offsets;
mod subscribers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use uuid::Uuid;

use super::charge::{Charge, Ledger};
use super::classic::{ClassicGroup, DescribedMember, Join, Leaving, StateName, Sync};
use super::commit::offset_records;
pub use super::commit::{Commit, CommitApi, CommitOffset};
use super::offsets::{Offsets, OpenTransactions, PendingOffset};
use super::records::{GroupType, OffsetValue, Part, Record, RecordError};
use super::replaced::Replaced;
use super::{Answer, GroupError, GroupId, JoinRefused, Step, TimerKey, TimerKind, limits};
use crate::TopicPartition;
pub use deleted_topics::Successors;
pub use expiry::{Overdue, OverdueGroup, StoredRanges};
use membership::Membership;
pub use mirrored::{CopyHistory, MirroredOffset, NotCopied};
use rewound::AppliedRewinds;
use saved_offsets::SavedOffsets;
use subscribers::Subscribers;

/// The groups of one partition, in memory.
///
/// Verbs change the shard at once and write into [`Step::effects`] what has to be stored, answered and timed. Loading is
/// [`apply`](Shard::apply) for each record and then [`resume`](Shard::resume).
#[derive(Debug, Default)]
pub struct Shard {
    groups: BTreeMap<GroupId, Group>,
    transactions: OpenTransactions,
    /// Counts applied records.
    sequence: u64,
    /// The topics of all offsets that were in the log when it was read.
    read_topics: BTreeSet<Uuid>,
    /// Includes every topic in which a group has an offset. A name leaves when its topic is deleted.
    consumed_topics: BTreeSet<Arc<str>>,
    /// See [`Shard::depends_on`]; for groups that are not there any more.
    removed_written_to: i64,
    /// See [`Shard::read_to`]; for groups that are not there any more.
    removed_read_to: i64,
    /// What offsets were before records that may not be committed yet.
    replaced: Replaced,
    ledger: Ledger,
    /// What `transactions` is charged with for each group.
    pending_charges: BTreeMap<GroupId, Charge>,
    subscribers: Subscribers,
    /// The version of the last metadata image in which a topic was created or deleted.
    topic_list_version: u64,
    /// During a load: the keys in the log that belong to no group's current kind.
    superseded: BTreeSet<(GroupId, GroupType, Part)>,
    /// Whether any offset was marked as a mirror's copy since the load began.
    has_copies: bool,
    rewinds: AppliedRewinds,
    saved: SavedOffsets,
}

#[derive(Debug)]
struct Group {
    membership: Membership,
    offsets: Offsets,
    /// The end offset of its last record.
    written_to: i64,
    /// The end offset of the last one that says who is a member, and what is assigned to it.
    stored_to: i64,
    /// The end offset of the last one that was there when the log was read.
    read_to: i64,
    /// What the group is charged with in the shard's ledger.
    charged: Charge,
}

/// A partition's answer in OffsetFetch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FetchedOffset {
    /// It was committed.
    Committed(OffsetValue),
    /// It never was.
    Missing,
    /// A transaction that has not ended holds it, and the client wants only stable ones.
    Unstable,
}

/// A group in ListGroups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedGroup {
    /// The group.
    pub group: GroupId,
    /// `consumer`, `connect`...; empty for groups that only store offsets.
    pub protocol_type: Arc<str>,
    /// Its state.
    pub state: StateName,
    /// Its kind.
    pub group_type: GroupType,
}

/// A group in DescribeGroups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedGroup {
    /// Its state.
    pub state: StateName,
    /// Its protocol type.
    pub protocol_type: Arc<str>,
    /// Its protocol, while it is stable.
    pub protocol: Arc<str>,
    /// Its members.
    pub members: Vec<DescribedMember>,
}

impl Shard {
    /// A shard of a log that ends at this offset.
    pub fn written_up_to(end_offset: i64) -> Shard {
        Shard { removed_written_to: end_offset, ..Shard::default() }
    }

    /// JoinGroup. The answer comes in the effects of this step or of a later one.
    pub fn join(&mut self, group: &GroupId, join: Join, step: &mut Step) {
        if let Err(error) = self.check_join(group, &join, step).and_then(|()| self.check_join_budget(group, &join)) {
            let member_id = join.member_id;
            return step.effects.replies.push((join.token, Answer::Join(Err(JoinRefused { error, member_id }))));
        }
        if self.is_mixable(group) {
            let token = join.token;
            let joined = self.mixed(group, step, |state, cx| Ok(state.classic_join(join, cx)));
            step.effects.replies.push((token, Answer::Join(joined.unwrap_or_else(|error| Err(error.into())))));
            return self.downgrade_if_possible(group, step);
        }
        if self.groups.get(group).is_some_and(|group| group.membership.modern().is_some()) {
            self.make_classic(group, ClassicGroup::new(group.clone(), Some(step.now_ms)), step);
        }
        self.change_group(group, step.now_ms, |group| {
            if let Some(classic) = group.membership.classic_mut() {
                classic.join(join, step);
            }
        });
        self.drop_if_trace(group);
    }

    fn check_join(&self, group: &GroupId, join: &Join, step: &Step) -> Result<(), GroupError> {
        let config = step.config;
        if group.is_empty() {
            return Err(GroupError::InvalidGroupId);
        }
        let allowed = config.min_session_timeout_ms..=config.max_session_timeout_ms;
        if !allowed.contains(&join.session_timeout_ms) {
            let (min, max) = (*allowed.start(), *allowed.end());
            return Err(GroupError::InvalidSessionTimeout { got: join.session_timeout_ms, min, max });
        }
        let names = join.protocols.iter().map(|(name, _)| name);
        let names =
            names.chain([group, &join.member_id, &join.protocol_type, &join.client_id]).chain(&join.instance_id);
        super::modern::check_names(names)?;
        match self.groups.get(group).map(|group| &group.membership) {
            Some(Membership::Classic(_)) => Ok(()),
            Some(_) if self.is_mixable(group) => Ok(()),
            Some(modern) if !modern.is_replaceable() => Err(GroupError::InconsistentGroupProtocol),
            _ if !join.member_id.is_empty() => Err(GroupError::UnknownMemberId),
            Some(_) => Ok(()),
            None => self.check_group_count(),
        }
    }

    /// SyncGroup. The answer comes in the effects of this step or of a later one.
    pub fn sync(&mut self, group: &str, sync: Sync, step: &mut Step) {
        if let Err(error) = self.check_sync_budget(group, &sync) {
            return step.effects.replies.push((sync.token, Answer::Sync(Err(error))));
        }
        let Some(classic) = self.classic_mut(group) else {
            let synced = self.mixed(group, step, |state, cx| state.classic_sync(&sync, cx));
            return step.effects.replies.push((sync.token, Answer::Sync(synced)));
        };
        classic.sync(sync, step);
        self.charge(group);
    }

    fn classic_mut(&mut self, id: &str) -> Option<&mut ClassicGroup> {
        self.groups.get_mut(id)?.membership.classic_mut()
    }

    fn charge(&mut self, id: &str) {
        if let Some(group) = self.groups.get_mut(id) {
            group.charge(id, &mut self.ledger);
        }
    }

    /// Heartbeat.
    pub fn heartbeat(
        &mut self,
        group: &str,
        member_id: &str,
        instance_id: Option<&str>,
        generation: i32,
        step: &mut Step,
    ) -> Result<(), GroupError> {
        match self.classic_mut(group) {
            Some(classic) => classic.heartbeat(member_id, instance_id, generation, step),
            None => {
                self.mixed(group, step, |state, cx| state.classic_heartbeat(member_id, instance_id, generation, cx))
            }
        }
    }

    /// LeaveGroup: a verdict for each member.
    pub fn leave(&mut self, group: &GroupId, leaving: &[Leaving], step: &mut Step) -> Vec<Result<(), GroupError>> {
        let Some(classic) = self.classic_mut(group) else {
            let leave = |leaving| self.mixed(group, step, |state, cx| state.classic_leave(leaving, cx));
            let verdicts = leaving.iter().map(leave).collect();
            self.downgrade_if_possible(group, step);
            return verdicts;
        };
        let verdicts = classic.leave(leaving, step);
        self.charge(group);
        self.drop_if_trace(group);
        verdicts
    }

    /// A timer fired.
    pub fn timer_fired(&mut self, key: &TimerKey, step: &mut Step) {
        let Some(classic) = self.classic_mut(&key.group) else {
            self.run(&key.group, step, |state, cx| state.timer_fired(&key.kind, cx));
            return self.downgrade_if_possible(&key.group, step);
        };
        match &key.kind {
            TimerKind::Session(member_id) => classic.session_timeout(member_id, step),
            TimerKind::Join => classic.join_timeout(step),
            TimerKind::Sync => classic.sync_timeout(step),
            TimerKind::Rebalance(_) | TimerKind::MemberSync(_) => {}
        }
        self.charge(&key.group);
        self.drop_if_trace(&key.group);
    }

    /// OffsetCommit: a verdict for each offset. `GroupIdNotFound` if a generation is claimed of a group that is unknown.
    pub fn commit(
        &mut self,
        api: CommitApi,
        commit: Commit,
        step: &mut Step,
    ) -> Result<Vec<Result<(), GroupError>>, GroupError> {
        match self.groups.get_mut(&commit.group) {
            Some(group) => group.membership.admit_commit(&commit, api, step)?,
            None if commit.committer.generation >= 0 => return Err(GroupError::GroupIdNotFound),
            None => self.check_new(&commit.group)?,
        }
        let records = offset_records(commit, step).into_iter();
        let write = |record: Result<Record, GroupError>| {
            let record = record?;
            self.check_offset_budget(&record)?;
            self.write(record, step);
            Ok(())
        };
        Ok(records.map(write).collect())
    }

    /// TxnOffsetCommit: the records to be written in the transaction, or a verdict for each offset that cannot be. They count
    /// once they are in the log and [`Shard::apply_transactional`] has taken them in: another producer may be fenced there.
    pub fn commit_in_transaction(
        &mut self,
        commit: Commit,
        step: &mut Step,
    ) -> Result<Vec<Result<Record, GroupError>>, GroupError> {
        match self.groups.get_mut(&commit.group) {
            Some(group) => group.membership.admit_commit(&commit, CommitApi::Transaction, step)?,
            None if commit.committer.generation >= 0 => return Err(GroupError::GroupIdNotFound),
            None => self.check_new(&commit.group)?,
        }
        let mut admitted = accounting::PendingGrowth::default();
        let admit = |record: Result<Record, GroupError>| {
            record.and_then(|record| self.check_pending_budget(&record, &mut admitted).map(|()| record))
        };
        Ok(offset_records(commit, step).into_iter().map(admit).collect())
    }

    fn check_new(&self, group: &GroupId) -> Result<(), GroupError> {
        if group.len() > limits::MAX_NAME {
            return Err(GroupError::InvalidGroupId);
        }
        if self.transactions.hold_any(group) { Ok(()) } else { self.check_group_count() }
    }

    /// Checks the member and epoch of an OffsetFetch. Only consumer and Streams groups check them.
    pub fn admit_fetch(&self, group: &str, member_id: &str, epoch: i32) -> Result<(), GroupError> {
        match self.groups.get(group).and_then(|group| group.membership.modern()) {
            Some(modern) if modern.state.group_type() != GroupType::Share => modern.state.admit_fetch(member_id, epoch),
            _ => Ok(()),
        }
    }

    /// OffsetFetch of one partition.
    pub fn fetch(&self, group: &str, topic: &str, partition: i32, require_stable: bool) -> FetchedOffset {
        if require_stable && self.transactions.hold(group, topic, partition) {
            return FetchedOffset::Unstable;
        }
        match self.groups.get(group).and_then(|group| group.offsets.get(topic, partition)) {
            Some(value) => FetchedOffset::Committed(value.clone()),
            None => FetchedOffset::Missing,
        }
    }

    /// OffsetFetch of everything that the group committed.
    pub fn fetch_all(&self, group: &str, require_stable: bool) -> Vec<(Arc<str>, i32, FetchedOffset)> {
        let Some(present) = self.groups.get(group) else { return Vec::new() };
        let answer = |topic: &str, partition| self.fetch(group, topic, partition, require_stable);
        let offsets = present.offsets.iter();
        offsets.map(|(topic, partition, _)| (topic.clone(), partition, answer(topic, partition))).collect()
    }

    /// OffsetFetch of some partitions, in their order, by the records below an offset, and by those that were there when the
    /// log was read.
    pub fn fetch_offsets_below(
        &self,
        below: i64,
        group: &str,
        partitions: &[TopicPartition],
        require_stable: bool,
    ) -> Vec<FetchedOffset> {
        let replaced = self.replaced.of_group(group, below);
        let one = |topic: &str, partition: i32| {
            let Some(before) = replaced.get(&(topic, partition)) else {
                return self.fetch(group, topic, partition, require_stable);
            };
            if require_stable && (before.by_transaction || self.transactions.hold(group, topic, partition)) {
                return FetchedOffset::Unstable;
            }
            before.value.cloned().map_or(FetchedOffset::Missing, FetchedOffset::Committed)
        };
        partitions.iter().map(|it| one(&it.topic, it.partition)).collect()
    }

    /// As [`Shard::fetch_offsets_below`], of everything that the group committed.
    pub fn fetch_all_below(
        &self,
        below: i64,
        group: &str,
        require_stable: bool,
    ) -> Vec<(Arc<str>, i32, FetchedOffset)> {
        let replaced = self.replaced.of_group(group, below);
        if replaced.is_empty() {
            return self.fetch_all(group, require_stable);
        }
        let mut places: BTreeSet<TopicPartition> =
            replaced.into_keys().map(|(topic, partition)| TopicPartition::new(topic, partition)).collect();
        let present = self.groups.get(group).into_iter().flat_map(|group| group.offsets.iter());
        places.extend(present.map(|(topic, partition, _)| TopicPartition::new(topic.clone(), partition)));
        let places: Vec<TopicPartition> = places.into_iter().collect();
        let answers = self.fetch_offsets_below(below, group, &places, require_stable);
        let all = places.into_iter().zip(answers).map(|(place, answer)| (place.topic, place.partition, answer));
        all.filter(|(_, _, answer)| *answer != FetchedOffset::Missing).collect()
    }

    /// OffsetDelete: a verdict for each partition.
    pub fn delete_partition_offsets(
        &mut self,
        group: &GroupId,
        partitions: &[TopicPartition],
        step: &mut Step,
    ) -> Result<Vec<Result<(), GroupError>>, GroupError> {
        let present = self.groups.get(group);
        match present {
            Some(present) => present.membership.check_offset_delete(group)?,
            None if self.transactions.hold_any(group) => {}
            None => return Err(GroupError::GroupIdNotFound),
        }
        let in_use = |topic: &str| present.is_some_and(|it| it.membership.is_subscribed_to(topic));
        let verdicts: Vec<_> = partitions
            .iter()
            .map(|it| if in_use(&it.topic) { Err(GroupError::GroupSubscribedToTopic) } else { Ok(()) })
            .collect();
        for (place, verdict) in partitions.iter().zip(&verdicts) {
            if verdict.is_ok() && self.has_offset(group, &place.topic, place.partition) {
                self.write_tombstone(group, place.topic.clone(), place.partition, step);
            }
        }
        Ok(verdicts)
    }

    fn has_offset(&self, group: &str, topic: &str, partition: i32) -> bool {
        let committed = self.groups.get(group).is_some_and(|group| group.offsets.get(topic, partition).is_some());
        committed || self.transactions.hold(group, topic, partition)
    }

    /// DeleteGroups.
    pub fn delete_group(&mut self, group: &GroupId, step: &mut Step) -> Result<(), GroupError> {
        let mut offsets: BTreeSet<_> = self.transactions.of_group(group).collect();
        match self.groups.get_mut(group) {
            Some(present) => {
                present.membership.check_delete()?;
                if let Some(classic) = present.membership.classic_mut() {
                    classic.drop_pending(step);
                }
                offsets.extend(
                    present.offsets.iter().map(|(topic, partition, _)| TopicPartition::new(topic.clone(), partition)),
                );
            }
            // It would be there as soon as the transaction commits.
            None if !offsets.is_empty() => {}
            None => return Err(GroupError::GroupIdNotFound),
        }
        for TopicPartition { topic, partition } in offsets {
            self.write_tombstone(group, topic, partition, step);
        }
        self.delete_saved_offsets(group);
        self.write_group_tombstones(group, step);
        Ok(())
    }

    /// Deletes a group that has no offsets. A modern group gets the classic tombstone too, because it may have superseded a
    /// classic record.
    fn write_group_tombstones(&mut self, id: &GroupId, step: &mut Step) {
        self.make_classic(id, ClassicGroup::new(id.clone(), None), step);
        self.write(Record::Group { group: id.clone(), value: None }, step);
    }

    /// Every group with whether it has members, and what it committed.
    pub fn offsets(&self) -> impl Iterator<Item = (&GroupId, bool, &Offsets)> {
        self.groups.iter().map(|(id, group)| (id, !group.membership.is_empty(), &group.offsets))
    }

    /// Every group with its kind, its number of members and its committed offsets.
    pub fn summaries(&self) -> impl Iterator<Item = (&GroupId, GroupType, usize, &Offsets)> {
        let groups = self.groups.iter();
        groups.map(|(id, group)| (id, group.membership.group_type(), group.membership.member_count(), &group.offsets))
    }

    /// ListGroups. As in Kafka, it includes a group whose first offsets are in an open transaction.
    pub fn list(&self) -> impl Iterator<Item = ListedGroup> {
        let pending = self.transactions.groups().filter(|id| !self.groups.contains_key(*id)).map(|id| ListedGroup {
            group: id.clone(),
            protocol_type: Arc::default(),
            state: StateName::Empty,
            group_type: GroupType::Classic,
        });
        let present = self.groups.iter().map(|(id, group)| ListedGroup {
            group: id.clone(),
            protocol_type: group.membership.protocol_type(),
            state: group.membership.state(),
            group_type: group.membership.group_type(),
        });
        present.chain(pending)
    }

    /// DescribeGroups; `None` for a group that is missing or not classic.
    pub fn describe(&self, group: &str) -> Option<DescribedGroup> {
        let Some(present) = self.groups.get(group) else {
            let (protocol_type, protocol, members) = Default::default();
            let pending = DescribedGroup { state: StateName::Empty, protocol_type, protocol, members };
            return self.transactions.hold_any(group).then_some(pending);
        };
        let classic = present.membership.classic()?;
        Some(DescribedGroup {
            state: classic.state(),
            protocol_type: classic.protocol_type().cloned().unwrap_or_default(),
            protocol: classic.described_protocol().into(),
            members: classic.describe_members(),
        })
    }

    /// [`Shard::replay`] for a caller that does not report unreadable values.
    pub fn apply(&mut self, record: Record) {
        let _ = self.replay(record);
    }

    /// Applies one record of the log. If the value of a modern group is unreadable, the group continues without it.
    pub fn replay(&mut self, record: Record) -> Result<(), RecordError> {
        self.sequence += 1;
        match record {
            Record::Group { group, value: Some(value) } => {
                let classic = ClassicGroup::from_value(group.clone(), value);
                self.supersede(&group, Membership::Classic(classic));
            }
            Record::Group { group, value: None } => self.forget_membership(group),
            Record::Modern(record) => return self.replay_modern(record),
            Record::Offset { group, topic, partition, value: Some(value) } => {
                let sequence = self.sequence;
                self.note_consumed(&topic);
                self.change_group(&group, -1, |group| group.offsets.put(topic, partition, value, sequence));
            }
            Record::Offset { group, topic, partition, value: None } => {
                self.transactions.forget(&group, &topic, partition);
                self.charge_pending(&group);
                if let Some(present) = self.groups.get_mut(&group) {
                    present.offsets.remove(&topic, partition);
                    present.charge(&group, &mut self.ledger);
                }
            }
        }
        Ok(())
    }

    /// A deletion removes the offsets first. If some remain, the group is changing its kind and keeps them.
    fn forget_membership(&mut self, id: GroupId) {
        let Some(group) = self.groups.get(&id) else { return };
        let has_offsets = !group.offsets.is_empty();
        self.supersede(&id, Membership::Classic(ClassicGroup::new(id.clone(), None)));
        if !has_offsets {
            self.remove(&id);
        }
    }

    /// What is said of the group from now on rests on its last record all the same.
    fn remove(&mut self, id: &str) {
        if let Some(group) = self.groups.remove(id) {
            self.ledger.release(group.charged);
            self.removed_written_to = self.removed_written_to.max(group.written_to);
            self.removed_read_to = self.removed_read_to.max(group.read_to);
        }
    }

    /// Applies a record that a transaction wrote; it counts when the transaction commits.
    pub fn apply_transactional(&mut self, producer_id: i64, record: Record) {
        let reserved =
            self.pending_growth(&record, |group, topic| self.transactions.hold_topic(producer_id, group, topic));
        match record {
            Record::Offset { group, topic, partition, value: Some(value) } => {
                self.sequence += 1;
                let offset = PendingOffset { group: group.clone(), topic, partition, value, sequence: self.sequence };
                self.transactions.put(producer_id, offset, reserved);
                self.charge_pending(&group);
            }
            other => self.apply(other),
        }
    }

    /// Applies the end of a transaction. Returns the groups that it committed offsets for.
    pub fn end_transaction(&mut self, producer_id: i64, committed: bool) -> Vec<GroupId> {
        self.transaction_ended(producer_id, committed, -1)
    }

    /// Applies the end of a transaction, whose marker ends at this offset: what is said of its groups rests on it.
    /// Returns these.
    pub fn transaction_ended(&mut self, producer_id: i64, committed: bool, end_offset: i64) -> Vec<GroupId> {
        let mut groups = Vec::new();
        for offset in self.transactions.end(producer_id) {
            if committed {
                // What is read from the log has its end known already.
                if end_offset >= 0 {
                    self.remember(&offset.group, &offset.topic, offset.partition, true);
                }
                self.note_consumed(&offset.topic);
                let principal = self.pending_charges.get(&offset.group).and_then(Charge::principal).cloned();
                self.on_behalf_of(principal.as_deref().unwrap_or(Shard::NO_PRINCIPAL), |shard| {
                    shard.change_group(&offset.group, -1, |group| {
                        group.offsets.put(offset.topic, offset.partition, offset.value, offset.sequence);
                    });
                });
            }
            if let Some(group) = self.groups.get_mut(&offset.group) {
                group.written_to = group.written_to.max(end_offset);
            }
            groups.push(offset.group);
        }
        groups.chunk_by(|a, b| a == b).for_each(|same| self.charge_pending(&same[0]));
        groups
    }

    /// Everything is loaded: the members' timers start.
    pub fn resume(&mut self, step: &mut Step) {
        let committed = self.groups.values().flat_map(|group| group.offsets.iter());
        let committed = committed.map(|(_, _, value)| value.topic_id);
        self.read_topics = committed.chain(self.transactions.iter().map(|(.., value)| value.topic_id)).collect();
        for (id, group) in &mut self.groups {
            if let Some(classic) = group.membership.classic_mut() {
                classic.resume(step);
            }
            group.charge(id, &mut self.ledger);
        }
        self.resume_modern(step);
        self.reconcile_saved_offsets(step);
        self.lower_rewound_offsets(step);
    }

    /// The last step has stored the group, by a record that ends at this offset.
    pub fn stored(&mut self, group: &str, end_offset: i64) {
        if let Some(group) = self.groups.get_mut(group) {
            group.stored_to = end_offset;
        }
    }

    /// The records of the last step that belong to `group` end at this offset.
    pub fn written(&mut self, group: &str, end_offset: i64) {
        match self.groups.get_mut(group) {
            Some(group) => group.written_to = end_offset,
            None => self.removed_written_to = end_offset,
        }
    }

    /// What is said about the group now must not be said before everything below this offset is durable: otherwise a
    /// reader could see a commit that a power cut takes back.
    pub fn depends_on(&self, group: &str) -> i64 {
        self.groups.get(group).map_or(self.removed_written_to, |group| group.written_to)
    }

    /// The same for what a member is told of its assignment: what the group has committed since does not touch that.
    pub fn assignment_depends_on(&self, group: &str) -> i64 {
        self.groups.get(group).map_or(self.removed_written_to, |group| group.stored_to)
    }

    /// Whether the members have their assignments: a SyncGroup writes nothing then.
    pub fn is_stable(&self, group: &str) -> bool {
        self.groups.get(group).is_some_and(|group| group.membership.classic().is_none_or(ClassicGroup::is_stable))
    }

    /// The record that was read last is one of `group`, and ends at this offset.
    pub fn was_read(&mut self, group: &str, end_offset: i64) {
        match self.groups.get_mut(group) {
            Some(group) => group.read_to = end_offset,
            None => self.removed_read_to = end_offset,
        }
    }

    /// Where the records of the group ended when the log was read: it is not known which of them were committed.
    pub fn read_to(&self, group: &str) -> i64 {
        self.groups.get(group).map_or(self.removed_read_to, |group| group.read_to)
    }

    /// What was written since the last call ends at `end_offset`, and everything below `acknowledged` is committed.
    pub fn all_written(&mut self, end_offset: i64, acknowledged: i64) {
        self.replaced.written(end_offset, acknowledged);
    }

    /// Keeps an offset that is being replaced, until that is committed.
    fn remember(&mut self, group: &GroupId, topic: &Arc<str>, partition: i32, by_transaction: bool) {
        let value = self.groups.get(group).and_then(|group| group.offsets.get(topic, partition)).cloned();
        self.replaced.put((group, topic, partition), value, by_transaction);
    }

    fn write(&mut self, record: Record, step: &mut Step) {
        if let Record::Offset { group, topic, partition, .. } = &record {
            self.remember(group, topic, *partition, false);
        }
        self.apply(record.clone());
        step.effects.records.push(record);
    }

    fn write_tombstone(&mut self, group: &GroupId, topic: Arc<str>, partition: i32, step: &mut Step) {
        self.write(Record::Offset { group: group.clone(), topic, partition, value: None }, step);
    }

    /// Changes a group, which is created if it is missing.
    fn change_group(&mut self, id: &GroupId, now_ms: i64, change: impl FnOnce(&mut Group)) {
        let since = (now_ms >= 0).then_some(now_ms);
        let (written_to, read_to) = (self.removed_written_to, self.removed_read_to);
        let group = self.groups.entry(id.clone()).or_insert_with(|| Group {
            membership: Membership::Classic(ClassicGroup::new(id.clone(), since)),
            offsets: Offsets::default(),
            written_to,
            stored_to: written_to,
            read_to,
            charged: Charge::default(),
        });
        change(group);
        group.charge(id, &mut self.ledger);
    }

    /// A group that was only ever asked for must not stay for good: any name can be asked for.
    fn drop_if_trace(&mut self, id: &GroupId) {
        let is_trace =
            |group: &Group| group.membership.classic().is_some_and(ClassicGroup::is_trace) && group.offsets.is_empty();
        if self.groups.get(id).is_some_and(is_trace) {
            self.remove(id);
        }
    }
}

#[cfg(test)]
mod tests;
