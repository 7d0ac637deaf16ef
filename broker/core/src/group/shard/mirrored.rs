//! Copies the offsets that a group has committed at the source of a mirror.
//!
//! A copy follows the source in both directions, so a reset there arrives here too. An offset that a client committed here
//! is replaced only when the source's offset changes and passes it. A copy is marked in its record. A new
//! coordinator does not know the source's previous offset, so it keeps a local commit until it sees a change itself, unless
//! the mirror forwards commits (`forwarded`): a higher offset at the source is then the later one.

mod forwarded;

use std::collections::HashMap;
use std::sync::Arc;

use uuid::Uuid;

use super::Shard;
use crate::TopicPartition;
use crate::group::classic::Committer;
use crate::group::commit::{Commit, CommitOffset, offset_records};
use crate::group::records::{Marks, OffsetValue, Record, RecordError};
use crate::group::{GroupError, GroupId, Step};

/// An offset of the source, for a partition of a mirror topic.
#[derive(Clone, Debug)]
pub struct MirroredOffset {
    /// The source's commit, with the id of the local topic.
    pub commit: CommitOffset,
    /// The high watermark of the local partition. The copy is not above it.
    pub high_watermark: i64,
    /// The source's offset replaces a local commit from before this time, as a failback needs.
    pub since_ms: i64,
    /// Whether local commits are copied to the source.
    pub is_forwarded: bool,
}

/// What the previous copy of one group's offsets saw, by topic id and partition.
#[derive(Debug, Default)]
pub struct CopyHistory(HashMap<(Uuid, i32), Seen>);

#[derive(Clone, Copy, Debug)]
struct Seen {
    at_source: i64,
    /// The offset and commit time of the local value, if it follows the source's. Earlier releases marked no copies.
    copy: Option<(i64, i64)>,
}

impl Seen {
    fn has_copied(&self, local: &OffsetValue) -> bool {
        self.copy == Some((local.offset, local.commit_timestamp_ms))
    }
}

/// Why an offset of the source was not copied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotCopied {
    /// Members of the group consume the topic here.
    #[error("its members consume {topic} in this cluster")]
    HasMembers {
        /// The first such topic.
        topic: Arc<str>,
    },
    /// A client has committed another offset here.
    #[error("it has committed offset {local} of {topic}-{partition} in this cluster, and {at_source} at the source")]
    CommittedHere {
        /// The first such topic.
        topic: Arc<str>,
        /// Its partition.
        partition: i32,
        /// The offset that stays.
        local: i64,
        /// The source's offset.
        at_source: i64,
    },
}

impl Shard {
    /// Stores the source's offsets where they may replace the local ones, and returns why the first of the others stays.
    /// An offset advances only as far as it is `released`. A group's first offset is not held back: without one, its consumers
    /// may start at the end of the log. Discard `history` if the records of this step do not become durable.
    ///
    /// # Errors
    /// The group cannot store offsets, or a limit rejects one of them.
    pub fn copy_offsets(
        &mut self,
        group: &GroupId,
        offsets: Vec<MirroredOffset>,
        history: &mut CopyHistory,
        released: &dyn Fn(&CommitOffset) -> Option<CommitOffset>,
        step: &mut Step,
    ) -> Result<Option<NotCopied>, GroupError> {
        match self.groups.get(group) {
            Some(present) => present.membership.check_offset_delete(group)?,
            None => self.check_new(group)?,
        }
        let present = self.groups.get(group);
        let (mut due, mut not_copied) = (Vec::new(), None);
        for MirroredOffset { mut commit, high_watermark, since_ms, is_forwarded } in offsets {
            let at_source = commit.offset;
            if at_source > high_watermark {
                // The epoch is that of a record which is not here yet. Without one, consumers skip their validation.
                (commit.offset, commit.leader_epoch) = (high_watermark, -1);
            }
            let (key, target) = ((commit.topic_id, commit.partition), commit.offset);
            let seen = history.0.get(&key).copied();
            if present.is_some_and(|it| !it.membership.is_empty() && it.membership.is_subscribed_to(&commit.topic)) {
                history.0.entry(key).or_insert(Seen { at_source, copy: None });
                if !is_forwarded {
                    not_copied.get_or_insert(NotCopied::HasMembers { topic: commit.topic });
                }
                continue;
            }
            let local = present.and_then(|present| present.offsets.get(&commit.topic, commit.partition));
            let is_copy = present.is_some_and(|present| present.offsets.is_copy(&commit.topic, commit.partition));
            let local = local.filter(|local| !local.is_of_another(Some(commit.topic_id)));
            if let Some(local) = local.filter(|local| local.offset < target) {
                commit = held_back(released(&commit), commit, local);
            }
            let offset = commit.offset;
            let is_changed = seen.map_or(is_forwarded, |seen| seen.at_source != at_source);
            let copy = match local {
                Some(local) if !is_copy && !may_replace(local, (at_source, is_changed), target, seen, since_ms) => {
                    if local.offset != at_source && !is_forwarded {
                        let (topic, partition, local) = (commit.topic, commit.partition, local.offset);
                        not_copied.get_or_insert(NotCopied::CommittedHere { topic, partition, local, at_source });
                    }
                    None
                }
                Some(local) if is_current(local, &commit, step) => Some((offset, local.commit_timestamp_ms)),
                _ => {
                    due.push(commit);
                    Some((offset, step.now_ms))
                }
            };
            history.0.insert(key, Seen { at_source, copy });
        }
        let commit = Commit { group: group.clone(), committer: Committer::default(), retention_ms: None, offsets: due };
        let mut failure = None;
        for record in offset_records(commit, step) {
            match record.and_then(|record| self.check_offset_budget(&record).map(|()| record)) {
                Ok(record) => self.write_marked(record, true, step),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(not_copied), Err)
    }

    /// Whether a group of any kind has members.
    pub fn has_members(&self, group: &str) -> bool {
        self.groups.get(group).is_some_and(|present| !present.membership.is_empty())
    }

    /// The copies that go when the source no longer has them. `since_ms` returns [`MirroredOffset::since_ms`] for the topics
    /// of one mirror. A group with members or local commits has moved here, and keeps its offsets.
    pub fn unused_copies(&self, group: &str, since_ms: &dyn Fn(&str) -> Option<i64>) -> Vec<TopicPartition> {
        let is_idle = self.has_copies && !self.transactions.hold_any(group);
        let Some(present) = self.groups.get(group).filter(|it| is_idle && it.membership.is_empty()) else {
            return Vec::new();
        };
        let mut copies = Vec::new();
        for (topic, partition, value) in present.offsets.iter() {
            if !present.offsets.is_copy(topic, partition) {
                return Vec::new();
            }
            if since_ms(topic).is_some_and(|since_ms| value.commit_timestamp_ms >= since_ms) {
                copies.push(TopicPartition::new(topic.clone(), partition));
            }
        }
        copies
    }

    /// [`Record::value`] for a record of the latest step, with its marks.
    pub fn stored_value(&self, record: &Record) -> Option<Vec<u8>> {
        self.marked_value(record, self.has_copies)
    }

    /// [`Shard::stored_value`] for a record of a transaction, which is never a copy.
    pub fn stored_transactional_value(&self, record: &Record) -> Option<Vec<u8>> {
        self.marked_value(record, false)
    }

    fn marked_value(&self, record: &Record, may_be_copy: bool) -> Option<Vec<u8>> {
        match record {
            Record::Offset { group, topic, partition, value: Some(value) }
                if may_be_copy || !self.rewinds.is_empty() =>
            {
                let is_copy =
                    may_be_copy && self.groups.get(group).is_some_and(|it| it.offsets.is_copy(topic, *partition));
                let rewind_epoch = self.rewinds.latest((value.topic_id, *partition));
                Some(value.encode_marked(Marks { is_copy, rewind_epoch }))
            }
            _ => record.value(),
        }
    }

    /// [`Shard::replay`] for a record that was decoded from `stored`, which may have marks.
    pub fn replay_stored(&mut self, record: Record, stored: Option<&[u8]>) -> Result<(), RecordError> {
        if !self.load_marks(&record, stored).is_copy {
            return self.replay(record);
        }
        self.replay(record.clone())?;
        self.mark_as_copy(&record);
        Ok(())
    }

    /// [`Shard::replay_stored`] for a record of a transaction.
    pub fn replay_stored_transactional(&mut self, producer_id: i64, record: Record, stored: Option<&[u8]>) {
        self.load_marks(&record, stored);
        self.apply_transactional(producer_id, record);
    }

    /// Returns the marks of the next record to apply, and notes its rewind.
    fn load_marks(&mut self, record: &Record, stored: Option<&[u8]>) -> Marks {
        let Record::Offset { partition, value: Some(value), .. } = record else { return Marks::default() };
        let marks = value.marks(stored.unwrap_or_default());
        if let Some(epoch) = marks.rewind_epoch {
            self.rewinds.add((value.topic_id, *partition), epoch, self.sequence);
        }
        marks
    }

    pub(super) fn write_marked(&mut self, record: Record, is_copy: bool, step: &mut Step) {
        self.write(record.clone(), step);
        if is_copy {
            self.mark_as_copy(&record);
        }
    }

    fn mark_as_copy(&mut self, record: &Record) {
        if let Record::Offset { group, topic, partition, .. } = record
            && let Some(present) = self.groups.get_mut(group)
        {
            present.offsets.mark_as_copy(topic, *partition);
            self.has_copies = true;
        }
    }
}

/// Limits `commit`, which is above the `local` offset, to the `released` one, or else to the local one.
fn held_back(released: Option<CommitOffset>, commit: CommitOffset, local: &OffsetValue) -> CommitOffset {
    match released.filter(|released| released.offset > local.offset) {
        Some(released) if released.offset < commit.offset => released,
        Some(_) => commit,
        None => CommitOffset {
            offset: local.offset,
            leader_epoch: local.leader_epoch,
            metadata: local.metadata.clone(),
            ..commit
        },
    }
}

/// Whether `target`, the source's offset limited to the high watermark, replaces an offset that is not marked as a copy.
fn may_replace(
    local: &OffsetValue,
    (at_source, is_changed): (i64, bool),
    target: i64,
    seen: Option<Seen>,
    since_ms: i64,
) -> bool {
    local.commit_timestamp_ms < since_ms
        || local.offset == at_source && target == at_source
        || is_changed && target >= local.offset
        || seen.is_some_and(|seen| seen.has_copied(local))
}

/// Whether the local value needs no new record. A copy is renewed, so that it does not expire soon after a failover.
fn is_current(local: &OffsetValue, commit: &CommitOffset, step: &Step) -> bool {
    (local.offset, local.leader_epoch, &local.metadata) == (commit.offset, commit.leader_epoch, &commit.metadata)
        && step.now_ms.saturating_sub(local.commit_timestamp_ms) < step.config.offsets_retention_ms / 4
}
