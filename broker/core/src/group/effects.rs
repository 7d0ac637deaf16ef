//! What a step of the machine asks the outside to do, as data.

use std::any::Any;
use std::fmt;

use bytes::Bytes;

use super::records::Record;
use super::{GroupError, GroupId, MemberId};

/// Names one parked request. The runtime makes it, the machine holds it, exactly one reply carries it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Token(pub u64);

/// What a step asks for. Order within each list matters.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Effects {
    /// To be appended to the shard's partition, in this order. They are applied to memory already.
    pub records: Vec<Record>,
    /// To be released once everything appended so far is durable.
    pub replies: Vec<(Token, Answer)>,
    /// Timers to set, move or cancel.
    pub timers: Vec<TimerChange>,
    /// To be run outside the shard's lock.
    pub jobs: Vec<Job>,
}

/// A computation that is too long for a step. Its result goes to `Shard::job_done`.
pub struct Job {
    group: GroupId,
    kind: JobKind,
    work: Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>,
}

/// What a [`Job`] computes. Each kind has its own queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JobKind {
    /// The target assignment of a large group.
    Assignment,
    /// The topics that match a group's regular expressions. Clients choose the expressions, and so how long this takes.
    Regex,
}

/// What a [`Job`] has computed.
pub struct JobResult {
    pub(super) group: GroupId,
    pub(super) value: Box<dyn Any + Send>,
}

impl Job {
    pub(super) fn new<T: Any + Send>(group: GroupId, kind: JobKind, work: impl FnOnce() -> T + Send + 'static) -> Job {
        Job { group, kind, work: Box::new(move || Box::new(work())) }
    }

    /// What it computes.
    pub fn kind(&self) -> JobKind {
        self.kind
    }

    /// Does the work on this thread.
    pub fn run(self) -> JobResult {
        JobResult { group: self.group, value: (self.work)() }
    }
}

impl fmt::Debug for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Job").field(&self.group).finish()
    }
}

/// A job equals only itself.
impl PartialEq for Job {
    fn eq(&self, other: &Job) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for Job {}

impl Effects {}

/// Sets a timer (replacing one of the same key), or cancels it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimerChange {
    /// Which timer.
    pub key: TimerKey,
    /// From now, in milliseconds; `None` cancels.
    pub after_ms: Option<u64>,
}

/// A timer's name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct TimerKey {
    /// The group that this timer belongs to.
    pub group: GroupId,
    /// What for.
    pub kind: TimerKind,
}

/// What a timer is for.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum TimerKind {
    /// The member must be heard of before.
    Session(MemberId),
    /// The join phase ends, or the initial delay is looked at again.
    Join,
    /// Members that have not sent SyncGroup are put out.
    Sync,
    /// The member of a modern group must have revoked its partitions, or rejoined if it uses the classic protocol.
    Rebalance(MemberId),
    /// The classic member of a consumer group must have sent SyncGroup.
    MemberSync(MemberId),
}

/// The reply to a request that may be parked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// To JoinGroup.
    Join(Result<Joined, JoinRefused>),
    /// To SyncGroup.
    Sync(Result<Synced, GroupError>),
}

/// The member is in the generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Joined {
    /// The member's id.
    pub member_id: MemberId,
    /// The generation it joined.
    pub generation: i32,
    /// The group's protocol type.
    pub protocol_type: Option<std::sync::Arc<str>>,
    /// The protocol that the members' votes chose.
    pub protocol: Option<std::sync::Arc<str>>,
    /// Who computes the assignment.
    pub leader: MemberId,
    /// The leader need not compute one: the group keeps the assignment it has (version 9).
    pub skip_assignment: bool,
    /// All members with their metadata, for the leader; empty for the others.
    pub members: Vec<JoinedMember>,
}

/// One member as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedMember {
    /// The member's id.
    pub member_id: MemberId,
    /// Its `group.instance.id`, if it is static.
    pub instance_id: Option<std::sync::Arc<str>>,
    /// Its metadata for the chosen protocol.
    pub metadata: Bytes,
}

/// The member did not join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinRefused {
    /// Why.
    pub error: GroupError,
    /// The id to put into the answer: a fresh one with [`GroupError::MemberIdRequired`].
    pub member_id: MemberId,
}

impl From<GroupError> for JoinRefused {
    fn from(error: GroupError) -> JoinRefused {
        JoinRefused { error, member_id: super::NO_MEMBER_ID.into() }
    }
}

/// The member's share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Synced {
    /// The group's protocol type.
    pub protocol_type: Option<std::sync::Arc<str>>,
    /// The group's protocol.
    pub protocol: Option<std::sync::Arc<str>>,
    /// What the leader assigned to this member; empty if nothing.
    pub assignment: Bytes,
}
