//! Copies the offsets that a group has committed at the source of a mirror.
//!
//! A copy follows the source in both directions, so a reset there arrives here too. An offset that a client committed here
//! is replaced only when the source's offset changes and passes it. Which offsets are copies is known only in memory: a new
//! coordinator takes an offset for a copy once it equals the source's.

use std::collections::HashMap;
use std::sync::Arc;

use uuid::Uuid;

use super::Shard;
use crate::group::classic::Committer;
use crate::group::commit::{Commit, CommitOffset, offset_records};
use crate::group::records::OffsetValue;
use crate::group::{GroupError, GroupId, Step};

/// An offset of the source, for a partition of a mirror topic.
#[derive(Clone, Debug)]
pub struct MirroredOffset {
    /// The source's commit, with the id of the local topic.
    pub commit: CommitOffset,
    /// The high watermark of the local partition. The copy is not above it.
    pub high_watermark: i64,
    /// When the topic became a mirror topic or was last rewound. Earlier local commits may refer to truncated records.
    pub since_ms: i64,
}

/// What the previous copy of one group's offsets saw, by topic id and partition.
#[derive(Debug, Default)]
pub struct CopyHistory(HashMap<(Uuid, i32), Seen>);

#[derive(Clone, Copy, Debug)]
struct Seen {
    /// The source's offset, limited to the high watermark.
    target: i64,
    /// The offset and commit time of the local value, if that was a copy.
    copy: Option<(i64, i64)>,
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
    /// Discard `history` if the records of this step do not become durable.
    ///
    /// # Errors
    /// The group cannot store offsets, or a limit rejects one of them.
    pub fn copy_offsets(
        &mut self,
        group: &GroupId,
        offsets: Vec<MirroredOffset>,
        history: &mut CopyHistory,
        step: &mut Step,
    ) -> Result<Option<NotCopied>, GroupError> {
        match self.groups.get(group) {
            Some(present) => present.membership.check_offset_delete(group)?,
            None => self.check_new(group)?,
        }
        let present = self.groups.get(group);
        let (mut due, mut not_copied) = (Vec::new(), None);
        for MirroredOffset { mut commit, high_watermark, since_ms } in offsets {
            let at_source = commit.offset;
            if at_source > high_watermark {
                // The epoch is that of a record which is not here yet. Without one, consumers skip their validation.
                (commit.offset, commit.leader_epoch) = (high_watermark, -1);
            }
            let (key, target) = ((commit.topic_id, commit.partition), commit.offset);
            let seen = history.0.get(&key).copied();
            if present.is_some_and(|it| !it.membership.is_empty() && it.membership.is_subscribed_to(&commit.topic)) {
                history.0.entry(key).or_insert(Seen { target, copy: None });
                not_copied.get_or_insert(NotCopied::HasMembers { topic: commit.topic });
                continue;
            }
            let local = present.and_then(|present| present.offsets.get(&commit.topic, commit.partition));
            let copy = match local.filter(|local| !local.is_of_another(Some(commit.topic_id))) {
                Some(local) if !may_replace(local, target, seen, since_ms) => {
                    if local.offset != at_source {
                        let (topic, partition, local) = (commit.topic, commit.partition, local.offset);
                        not_copied.get_or_insert(NotCopied::CommittedHere { topic, partition, local, at_source });
                    }
                    None
                }
                Some(local) if is_current(local, &commit, step) => Some((target, local.commit_timestamp_ms)),
                _ => {
                    due.push(commit);
                    Some((target, step.now_ms))
                }
            };
            history.0.insert(key, Seen { target, copy });
        }
        let commit = Commit { group: group.clone(), committer: Committer::default(), retention_ms: None, offsets: due };
        let mut failure = None;
        for record in offset_records(commit, step) {
            match record.and_then(|record| self.check_offset_budget(&record).map(|()| record)) {
                Ok(record) => self.write(record, step),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(not_copied), Err)
    }
}

fn may_replace(local: &OffsetValue, target: i64, seen: Option<Seen>, since_ms: i64) -> bool {
    local.commit_timestamp_ms < since_ms
        || seen.is_none_or(|seen| seen.target != target) && target >= local.offset
        || seen.is_some_and(|seen| seen.copy == Some((local.offset, local.commit_timestamp_ms)))
}

/// Whether the local value needs no new record. A copy is renewed, so that it does not expire soon after a failover.
fn is_current(local: &OffsetValue, commit: &CommitOffset, step: &Step) -> bool {
    (local.offset, local.leader_epoch, &local.metadata) == (commit.offset, commit.leader_epoch, &commit.metadata)
        && step.now_ms.saturating_sub(local.commit_timestamp_ms) < step.config.offsets_retention_ms / 4
}
