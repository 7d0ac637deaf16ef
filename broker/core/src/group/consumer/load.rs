//! The consumer group as the shard sees it: loading, timers and the admission of offsets.

use std::sync::Arc;

use super::member::{Member, State};
use super::{ConsumerGroup, values};
use crate::group::classic::StateName;
use crate::group::commit::{Commit, CommitOffset};
use crate::group::modern::{CommitApi, Context, GroupType, Part, Protocol, Topics, decode_target};
use crate::group::records::RecordError;
use crate::group::{GroupError, TimerKind};

impl Protocol for ConsumerGroup {
    fn group_type(&self) -> GroupType {
        GroupType::Consumer
    }

    /// The derived fields are built in [`resume`](Self::resume), because a compacted log can show two owners of a partition
    /// before its end.
    fn replay(&mut self, part: &Part, value: Option<&[u8]>) -> Result<(), RecordError> {
        match (part, value) {
            (Part::Metadata, Some(value)) => {
                (self.epochs.group, self.epochs.metadata_hash) = values::decode_metadata(value)?
            }
            (Part::TargetEpoch, _) => self.epochs.replay_target(value)?,
            (Part::Member(id), Some(value)) => {
                let spec = values::decode_member(value)?;
                self.members.upsert(id, |member| member.spec = spec);
            }
            (Part::Member(id), None) => {
                self.members.remove(id);
            }
            (Part::Target(id), Some(value)) => {
                self.targets.insert(id.clone(), Arc::new(decode_target(value)?));
            }
            (Part::Target(id), None) => {
                self.targets.remove(id);
            }
            (Part::Current(id), Some(value)) => {
                let current = values::decode_current(value)?;
                self.members.upsert(id, |member| member.current = current);
            }
            (Part::Current(id), None) => {
                self.members.update(id, |member| member.current = Default::default());
            }
            (Part::Regex(pattern), _) => self.regexes.replay(pattern, value.map(values::decode_regex).transpose()?),
            _ => {}
        }
        Ok(())
    }

    fn resume(&mut self, cx: &mut Context) {
        let members = std::mem::take(&mut self.members);
        for (id, member) in members.iter() {
            member.extend_session(id, cx);
            if member.current.state == State::Unrevoked && member.spec.classic.is_none() {
                cx.set_timer(TimerKind::Rebalance(id.clone()), member.rebalance_timeout_ms());
            }
            self.count_spec(&member.spec, true);
            self.count_partitions(&member.current, true);
        }
        self.members = members;
        // The log can end in the middle of a removal.
        self.regexes.patterns().iter().for_each(|pattern| self.regexes.drop_if_unused(pattern, cx));
        self.targets.retain(|id, _| self.members.get(id).is_some());
        if self.epochs.target < 1 {
            self.epochs.target = 1;
            self.epochs.group = self.epochs.group.max(2);
        }
        self.epochs.group = self.epochs.group.max(self.epochs.target);
        self.is_target_partial = self.epochs.is_assigning();
    }

    fn timer_fired(&mut self, timer: &TimerKind, cx: &mut Context) {
        let (id, is_overdue): (_, fn(&Member) -> bool) = match timer {
            TimerKind::Session(id) => (id, |_| true),
            TimerKind::Rebalance(id) => (id, |member| match member.spec.classic {
                Some(_) => member.must_rejoin,
                None => member.current.state == State::Unrevoked,
            }),
            TimerKind::MemberSync(id) => (id, |member| member.must_sync),
            TimerKind::Join | TimerKind::Sync => return,
        };
        if self.members.get(id).is_some_and(is_overdue) {
            self.remove(id, cx);
        }
    }

    fn state(&self) -> StateName {
        self.members.state(&self.epochs)
    }

    fn member_count(&self) -> usize {
        self.members.len()
    }

    fn member_ids(&self) -> Vec<Arc<str>> {
        self.members.iter().map(|(id, _)| id.clone()).collect()
    }

    fn topics(&self) -> &Topics {
        &self.topics
    }

    fn topics_mut(&mut self) -> &mut Topics {
        &mut self.topics
    }

    fn knows_subscriptions(&self) -> bool {
        self.regexes.are_all_known()
    }

    fn admit_commit(&self, commit: &Commit, api: CommitApi) -> Result<(), GroupError> {
        let (committer, epoch) = (&commit.committer, commit.committer.generation);
        // Older transactional producers do not name the member that they commit for.
        let is_anonymous = committer.member_id.is_empty() && committer.instance_id.is_none();
        if epoch < 0 && (self.members.is_empty() || api == CommitApi::Transaction && is_anonymous) {
            return Ok(());
        }
        let member = self.members.find(&committer.member_id)?.1;
        if api == CommitApi::Generations && member.spec.classic.is_none() {
            let message = "members of the consumer protocol must use OffsetCommit version 9 or later";
            return Err(GroupError::UnsupportedVersion(message.into()));
        }
        // KIP-1251: an older epoch may commit the partitions that the member has held since that epoch.
        let was_held = |offset: &CommitOffset| {
            member.current.assigned_in(&(offset.topic_id, offset.partition)).is_some_and(|since| since <= epoch)
        };
        let current = member.current.epoch.current;
        if epoch == current || epoch < current && commit.offsets.iter().all(was_held) {
            Ok(())
        } else {
            Err(stale(member))
        }
    }

    fn admit_fetch(&self, member_id: &str, epoch: i32) -> Result<(), GroupError> {
        let member = self.members.find(member_id)?.1;
        if epoch == member.current.epoch.current { Ok(()) } else { Err(stale(member)) }
    }
}

fn stale(member: &Member) -> GroupError {
    if member.spec.classic.is_some() { GroupError::IllegalGeneration } else { GroupError::StaleMemberEpoch }
}
