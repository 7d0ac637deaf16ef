//! The membership of share groups (KIP-932).
//!
//! Several members can have the same partition, so nothing is revoked: a member takes its target assignment in its next
//! heartbeat. A partition is assigned only after its state was initialized at the share coordinator (`jobs`).

mod heartbeat;
mod jobs;
mod operations;
mod partitions;
mod records;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::assignors::Assignment;
use super::classic::StateName;
use super::commit::Commit;
use super::modern::{self, CommitApi, Context, Epochs, MemberEpoch, Members, Part, Protocol, Topics};
use super::records::RecordError;
use super::{GroupError, GroupType, MemberId, TimerKind};
pub use heartbeat::{Heartbeat, HeartbeatResult};
use jobs::Jobs;
pub use jobs::{Job, JobOutcome, JobPlan};
use partitions::StatePartitions;

/// One share group.
#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    epochs: Epochs,
    members: Members<ShareMember>,
    targets: BTreeMap<MemberId, Assignment>,
    topics: Topics,
    partitions: StatePartitions,
    jobs: Jobs,
}

/// What a member reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MemberMetadata {
    /// Its `client.rack`.
    pub rack_id: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address, such as `/127.0.0.1`.
    pub client_host: Arc<str>,
    /// The subscribed topics, sorted and without duplicates.
    pub topics: Arc<[Arc<str>]>,
}

#[derive(Debug, Default)]
struct ShareMember {
    metadata: MemberMetadata,
    epoch: MemberEpoch,
    assigned: Assignment,
}

impl modern::Member for ShareMember {
    fn settled_epoch(&self) -> Option<i32> {
        Some(self.epoch.current)
    }
}

/// A group in ShareGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedShareGroup {
    /// Empty or Stable.
    pub state: StateName,
    /// The group epoch.
    pub group_epoch: i32,
    /// The epoch of the target assignment.
    pub assignment_epoch: i32,
    /// The members.
    pub members: Vec<DescribedShareMember>,
}

/// A member in ShareGroupDescribe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DescribedShareMember {
    /// The member id.
    pub id: MemberId,
    /// The member epoch.
    pub epoch: i32,
    /// Its client and subscription.
    pub metadata: MemberMetadata,
    /// Its current assignment.
    pub assigned: Assignment,
}

impl ShareGroup {
    fn remove_member(&mut self, id: &MemberId, cx: &mut Context) {
        let Some(member) = self.members.remove(id) else { return };
        self.targets.remove(id);
        self.topics.remove(member.metadata.topics.iter());
        self.refresh_topics(cx);
        (self.epochs.group, self.epochs.metadata_hash) = (self.epochs.group + 1, self.topics.hash());
        cx.write_unchecked([records::group_epoch(self.epochs.group, self.epochs.metadata_hash)]);
        cx.forget_member(id);
        if self.members.is_empty() {
            self.count_share_partitions(cx);
        }
    }

    /// Charges the group for the partitions that have state, without those that subscriptions have only reserved.
    fn count_share_partitions(&self, cx: &mut Context) {
        cx.stored.totals.share_partitions = self.partitions.demand(&Topics::default()).share_partitions;
    }

    fn refresh_topics(&mut self, cx: &Context) {
        if self.topics.refresh(cx.image()) {
            self.jobs.request_check();
        }
    }

    /// The subscribed partitions that have state.
    fn assignable(&self) -> Assignment {
        let subscribed = self.topics.partition_counts().keys();
        subscribed.filter_map(|id| Some((*id, self.partitions.initialized.get(id)?.clone()))).collect()
    }
}

fn has_no_offsets() -> GroupError {
    GroupError::WrongGroupType("the group is a share group, which has no committed offsets".to_owned())
}

impl Protocol for ShareGroup {
    fn group_type(&self) -> GroupType {
        GroupType::Share
    }

    fn replay(&mut self, part: &Part, value: Option<&[u8]>) -> Result<(), RecordError> {
        records::replay(self, part, value)
    }

    fn resume(&mut self, cx: &mut Context) {
        for (id, member) in self.members.iter() {
            self.topics.add(member.metadata.topics.iter());
            cx.extend_session(id);
        }
        self.count_share_partitions(cx);
        self.jobs.request_check();
    }

    fn timer_fired(&mut self, timer: &TimerKind, cx: &mut Context) {
        match timer {
            TimerKind::Session(member) => self.remove_member(member, cx),
            _ => self.jobs.time_out(),
        }
    }

    fn state(&self) -> StateName {
        if self.members.is_empty() { StateName::Empty } else { StateName::Stable }
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn member_ids(&self) -> Vec<MemberId> {
        self.members.iter().map(|(id, _)| id.clone()).collect()
    }

    fn topics(&self) -> &Topics {
        &self.topics
    }

    fn topics_mut(&mut self) -> &mut Topics {
        &mut self.topics
    }

    fn admit_commit(&self, _: &Commit, _: CommitApi) -> Result<(), GroupError> {
        Err(has_no_offsets())
    }

    fn admit_fetch(&self, _: &str, _: i32) -> Result<(), GroupError> {
        Err(has_no_offsets())
    }

    fn check_delete(&self) -> Result<(), GroupError> {
        if !self.members.is_empty() {
            return Err(GroupError::NonEmptyGroup);
        }
        if !self.partitions.is_empty() {
            return Err(GroupError::NotAvailable("the state of the group's partitions is not deleted yet".to_owned()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
