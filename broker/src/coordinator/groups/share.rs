//! The operations of share groups.

use std::collections::BTreeSet;

use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::group::share::{DescribedShareGroup, Heartbeat, HeartbeatResult, Job, JobOutcome, JobPlan};
use jackdaw_broker_core::group::{GroupError, GroupId, Token};
use uuid::Uuid;

use super::Groups;
use super::machine::log_if_limit;
use crate::coordinator::Outcome;

/// A share group, for retention.
pub(crate) struct ShareGroupPartitions {
    pub(crate) group: GroupId,
    /// Whether it has members.
    pub(crate) is_active: bool,
    pub(crate) partitions: Assignment,
}

impl Groups {
    /// ShareGroupHeartbeat. Calls `start_job` if the group has partitions to initialize. That cannot depend on the response,
    /// which is dropped when its connection closes.
    pub(crate) fn share_heartbeat(
        &self,
        principal: &str,
        group: &str,
        heartbeat: Heartbeat,
        start_job: impl FnOnce(),
    ) -> Outcome<Result<HeartbeatResult, GroupError>> {
        let mut starts_job = false;
        let outcome = self.member_step(principal, group, |shard, step| {
            shard.share_heartbeat(group, heartbeat, step).inspect(|result| starts_job = result.starts_job)
        });
        if starts_job {
            start_job();
        }
        outcome
    }

    /// ShareGroupDescribe.
    pub(crate) fn describe_share_group(&self, group: &str) -> Result<DescribedShareGroup, GroupError> {
        self.inspect(group, |shard| shard.describe_share_group(group))
    }

    /// Whether this broker coordinates a share group of this name.
    pub(crate) fn is_share_group(&self, group: &str) -> bool {
        self.inspect(group, |shard| Ok(shard.is_share_group(group))) == Ok(true)
    }

    /// The partitions for which a share group has state; none if there is no such group.
    pub(crate) fn share_partitions(&self, group: &str) -> Result<Assignment, GroupError> {
        if self.topic_id().is_none() {
            return Ok(Assignment::new());
        }
        self.inspect(group, |shard| Ok(shard.share_partitions(group)))
    }

    /// The loaded share groups with their partitions of `topics`. Scans all groups, so it is not for a request.
    pub(crate) fn share_groups_of(&self, topics: &BTreeSet<Uuid>) -> Result<Vec<ShareGroupPartitions>, GroupError> {
        let mut found = Vec::new();
        self.shards.each(|shard| {
            for (group, is_active) in shard.share_groups() {
                let mut partitions = shard.share_partitions(group);
                partitions.retain(|topic, _| topics.contains(topic));
                found.push(ShareGroupPartitions { group: group.clone(), is_active, partitions });
            }
        })?;
        Ok(found)
    }

    /// Returns the plan of `job` once its intent is durable.
    pub(crate) fn begin_share_job(
        &self,
        principal: &str,
        group: &str,
        token: Token,
        job: &Job,
    ) -> Outcome<Result<JobPlan, GroupError>> {
        self.step(group, |shard, step| {
            let plan = shard.on_behalf_of(principal, |shard| shard.begin_share_job(group, token, job, step));
            plan.inspect_err(|error| log_if_limit(&self.shards.outside, group, error))
        })
    }

    /// Stores the outcome of a job, and lets the group run the next one.
    pub(crate) fn finish_share_job(
        &self,
        group: &str,
        token: Token,
        outcome: &JobOutcome,
    ) -> Outcome<Result<(), GroupError>> {
        self.step(group, |shard, step| shard.finish_share_job(group, token, outcome, step))
    }
}
