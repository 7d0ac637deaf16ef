//! What clients commit, and the records that it becomes.

use std::sync::Arc;

use uuid::Uuid;

use super::classic::Committer;
use super::records::{OffsetValue, Record};
use super::{GroupError, GroupId, Step, limits};
use crate::metadata::rewinds;

/// An OffsetCommit request.
#[derive(Clone, Debug)]
pub struct Commit {
    /// The group.
    pub group: GroupId,
    /// Who commits.
    pub committer: Committer,
    /// A retention time of the client's own, in milliseconds.
    pub retention_ms: Option<i64>,
    /// What.
    pub offsets: Vec<CommitOffset>,
}

/// How offsets are committed, which determines what [`Committer::generation`] can mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommitApi {
    /// OffsetCommit before version 9, which only members of the classic protocol may use.
    Generations,
    /// OffsetCommit from version 9 on.
    MemberEpochs,
    /// TxnOffsetCommit.
    Transaction,
}

/// One offset to commit.
#[derive(Clone, Debug)]
pub struct CommitOffset {
    /// The topic's name.
    pub topic: Arc<str>,
    /// The topic's id now; nil if unknown.
    pub topic_id: Uuid,
    /// The partition.
    pub partition: i32,
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the last record read, or -1.
    pub leader_epoch: i32,
    /// What the client stores beside it.
    pub metadata: Arc<str>,
}

/// What an OffsetCommit asks to be written.
pub(super) fn offset_records(commit: Commit, step: &Step) -> Vec<Result<Record, GroupError>> {
    let expires = commit.retention_ms.map(|retention_ms| step.now_ms.saturating_add(retention_ms));
    let group = &commit.group;
    let mut size = 0;
    let record = |offset: CommitOffset| {
        size += record_size(group, &offset);
        if size > limits::MAX_COMMIT_BYTES {
            return Err(GroupError::RecordTooLarge { size, limit: limits::MAX_COMMIT_BYTES });
        }
        offset_record(group, offset, expires, step)
    };
    commit.offsets.into_iter().map(record).collect()
}

fn record_size(group: &str, commit: &CommitOffset) -> usize {
    64 + group.len() + commit.topic.len() + commit.metadata.len()
}

fn offset_record(
    group: &GroupId,
    commit: CommitOffset,
    expire_timestamp_ms: Option<i64>,
    step: &Step,
) -> Result<Record, GroupError> {
    let limit = step.config.offset_metadata_max_bytes;
    // Kafka counts UTF-16 units, so that is what clients can rely on.
    if commit.metadata.len() > limit && commit.metadata.encode_utf16().count() > limit {
        return Err(GroupError::OffsetMetadataTooLarge);
    }
    let size = record_size(group, &commit);
    if size > step.config.max_record_bytes {
        return Err(GroupError::RecordTooLarge { size, limit: step.config.max_record_bytes });
    }
    // The records above it may be gone already, and stored offsets are lowered only when the rewind ends.
    let (offset, leader_epoch) =
        match rewinds::truncating_at(&step.config.environment.image, commit.topic_id, commit.partition) {
            Some(end) if end < commit.offset => (end, -1),
            _ => (commit.offset, commit.leader_epoch),
        };
    let value = OffsetValue {
        offset,
        leader_epoch,
        metadata: commit.metadata,
        commit_timestamp_ms: step.now_ms,
        expire_timestamp_ms,
        topic_id: commit.topic_id,
    };
    Ok(Record::Offset { group: group.clone(), topic: commit.topic, partition: commit.partition, value: Some(value) })
}
