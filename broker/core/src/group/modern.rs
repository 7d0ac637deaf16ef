//! What consumer, share and Streams groups have in common: the broker computes their assignments, and their members
//! only send heartbeats. Kafka calls them modern groups.
//!
//! A kind of group implements [`Protocol`]. It changes itself in a step with a [`Context`]: first it writes its records,
//! which may be rejected, and then it changes its memory. The shard tracks the stored keys, and derives tombstones and
//! memory use from them.

mod context;
mod epochs;
mod members;
mod record;
mod stored;
#[cfg(test)]
pub(crate) mod testing;
mod topics;
mod usage;

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

pub(crate) use super::records::{GroupType, Part};
pub(crate) use context::{Completion, Context, batch_size};
pub(crate) use epochs::{Epochs, MemberEpoch};
pub(crate) use members::{Member, Members};
pub(crate) use record::{Change, TopicPartitions, decode, decode_target, encode_target};
pub(crate) use stored::Stored;
pub(crate) use topics::Topics;
pub(crate) use usage::Demand;

use super::classic::StateName;
use super::commit::Commit;
pub(crate) use super::commit::CommitApi;
use super::records::RecordError;
use super::{GroupError, TimerKind, limits};

/// One kind of group.
pub(crate) trait Protocol: Any + Debug + Send {
    fn group_type(&self) -> GroupType;

    /// Applies a record during a load. Compaction can remove any earlier record, so this creates what the record
    /// presupposes.
    fn replay(&mut self, part: &Part, value: Option<&[u8]>) -> Result<(), RecordError>;

    /// Builds indexes and starts timers after a load.
    fn resume(&mut self, cx: &mut Context);

    fn timer_fired(&mut self, timer: &TimerKind, cx: &mut Context);

    fn state(&self) -> StateName;

    fn member_count(&self) -> usize;

    fn member_ids(&self) -> Vec<Arc<str>>;

    /// The topics that the assignment depends on.
    fn topics(&self) -> &Topics;

    fn topics_mut(&mut self) -> &mut Topics;

    /// Checks that the committer may commit all these offsets.
    fn admit_commit(&self, commit: &Commit, api: CommitApi) -> Result<(), GroupError>;

    /// Checks an OffsetFetch that names a member.
    fn admit_fetch(&self, member_id: &str, epoch: i32) -> Result<(), GroupError>;

    /// Whether the offsets of `topic` are in use, so that they neither expire nor can be deleted.
    fn is_subscribed_to(&self, topic: &str) -> bool {
        self.member_count() > 0 && self.topics().contains(topic)
    }

    /// Whether [`Protocol::is_subscribed_to`] covers all topics that the members have subscribed to.
    fn knows_subscriptions(&self) -> bool {
        true
    }

    /// Checks that DeleteGroups may delete the group.
    fn check_delete(&self) -> Result<(), GroupError> {
        if self.member_count() == 0 { Ok(()) } else { Err(GroupError::NonEmptyGroup) }
    }
}

/// Checks a member id that a client has chosen.
pub(crate) fn check_member_id(id: &str) -> Result<(), GroupError> {
    if id.trim().is_empty() {
        return Err(GroupError::InvalidRequest("MemberId can't be empty.".into()));
    }
    check_names([id])
}

/// Checks that each name fits into a key or value, whose strings have 16-bit lengths.
pub(crate) fn check_names(names: impl IntoIterator<Item = impl AsRef<str>>) -> Result<(), GroupError> {
    let Some(long) = names.into_iter().map(|name| name.as_ref().len()).find(|len| *len > limits::MAX_NAME) else {
        return Ok(());
    };
    Err(GroupError::InvalidRequest(format!("a name of {long} bytes exceeds the limit of {} bytes", limits::MAX_NAME)))
}
