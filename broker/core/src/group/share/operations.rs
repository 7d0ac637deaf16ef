//! The shard's operations on share groups.

use super::{
    DescribedShareGroup, DescribedShareMember, Heartbeat, HeartbeatResult, Job, JobOutcome, JobPlan, ShareGroup,
};
use crate::group::assignors::Assignment;
use crate::group::modern::Protocol;
use crate::group::shard::Shard;
use crate::group::{GroupError, GroupId, Step, Token};

impl Shard {
    /// ShareGroupHeartbeat.
    pub fn share_heartbeat(
        &mut self,
        group: &str,
        heartbeat: Heartbeat,
        step: &mut Step,
    ) -> Result<HeartbeatResult, GroupError> {
        heartbeat.validate(group, step.config.max_record_bytes)?;
        self.update(group, heartbeat.is_join(), step, |group: &mut ShareGroup, cx| group.heartbeat(&heartbeat, cx))
    }

    /// Stores the intent of `job`. [`GroupError::LoadInProgress`] while the group runs another job.
    pub fn begin_share_job(
        &mut self,
        group: &str,
        token: Token,
        job: &Job,
        step: &mut Step,
    ) -> Result<JobPlan, GroupError> {
        let creates = matches!(job, Job::Alter(_) | Job::Copy(_));
        self.update(group, creates, step, |group: &mut ShareGroup, cx| group.begin_job(token, job, cx))
    }

    /// Stores the outcome of the job that `token` began, unless it has timed out or the group was reloaded since.
    pub fn finish_share_job(
        &mut self,
        group: &str,
        token: Token,
        outcome: &JobOutcome,
        step: &mut Step,
    ) -> Result<(), GroupError> {
        self.update(group, false, step, |group: &mut ShareGroup, cx| group.finish_job(token, outcome, cx))
    }

    /// ShareGroupDescribe.
    pub fn describe_share_group(&self, group: &str) -> Result<DescribedShareGroup, GroupError> {
        let group = self.modern::<ShareGroup>(group)?;
        let members = group.members.iter().map(|(id, member)| DescribedShareMember {
            id: id.clone(),
            epoch: member.epoch.current,
            metadata: member.metadata.clone(),
            assigned: member.assigned.clone(),
        });
        Ok(DescribedShareGroup {
            state: group.state(),
            group_epoch: group.epochs.group,
            assignment_epoch: group.epochs.target,
            members: members.collect(),
        })
    }

    /// Whether `group` exists and is a share group.
    pub fn is_share_group(&self, group: &str) -> bool {
        self.modern::<ShareGroup>(group).is_ok()
    }

    /// The partitions for which a share group has state, or may have. Their topics may have been deleted.
    pub fn share_partitions(&self, group: &str) -> Assignment {
        self.modern::<ShareGroup>(group).map(|group| group.partitions.all()).unwrap_or_default()
    }

    /// The partitions for which a share group has had state since their offsets were last deleted.
    pub fn initialized_share_partitions(&self, group: &str) -> Result<Assignment, GroupError> {
        Ok(self.modern::<ShareGroup>(group)?.partitions.initialized.clone())
    }

    /// Each share group, with whether it has members.
    pub fn share_groups(&self) -> impl Iterator<Item = (&GroupId, bool)> {
        self.modern_groups::<ShareGroup>().map(|(id, group)| (id, !group.members.is_empty()))
    }
}
