//! Elects from the ELR. Every eligible replica has all committed records, so any running one may lead. The best log also keeps the
//! most records of `acks=1`.
//!
//! A disk that has silently undone synced writes looks like a crash. So with a positive `crash.leader.election.wait.ms`, a crashed
//! replica waits that long for a second eligible one, if another replica may have more. A replica that is not eligible never takes
//! its place without an operator: a log of a later leader epoch can lack committed records too.

use std::time::Duration;

use super::choice::{Choice, Replica, best};
use super::report::ReplicaState;
use crate::controller::registration::suspects::awaited_by;
use crate::metadata::eligibility::crash_wait;
use crate::metadata::image::{Image, PartitionImage};
use crate::metadata::losses::has_crashed;

/// How long an election waits for the report of a replica that syncs its log, or that starts after the same power failure.
const REPORT_WAIT: Duration = Duration::from_secs(2);

impl Choice {
    /// Replaces the choice if an eligible replica is running. Returns the one to elect when the wait ends.
    pub(super) fn prefer_eligible(
        &mut self,
        image: &Image,
        partition: &PartitionImage,
        allows_unclean: bool,
        is_offline: impl Fn(i32) -> bool,
    ) -> Option<i32> {
        let is_eligible = |it: &&Replica| partition.isr.is_empty() && partition.elr().contains(&it.broker);
        let eligible = || self.replicas.iter().filter(is_eligible).filter(|it| !is_offline(it.broker));
        let lacks_report = eligible().any(|it| it.state == ReplicaState::NotReported);
        let candidates: Vec<Replica> =
            eligible().filter(|it| matches!(it.state, ReplicaState::Intact(_))).copied().collect();
        let Some(leader) = best(&candidates, &[]) else {
            if lacks_report {
                (self.best, self.awaited, self.wait) = (None, Vec::new(), None);
            }
            return None;
        };
        let is_alone_after_crash = candidates.len() == 1 && has_crashed(image, leader.broker);
        let may_be_starting = is_alone_after_crash && eligible().any(|it| it.state == ReplicaState::Absent);
        let report_wait = if lacks_report || may_be_starting { REPORT_WAIT } else { Duration::ZERO };
        let wait = crash_wait(image, leader.broker);
        let is_in_doubt = is_alone_after_crash && !wait.is_zero() && !allows_unclean;
        let awaited = self.without_logs(partition, leader.broker);
        let may_have_more = |it: &Replica| match it.state {
            ReplicaState::NotReported => true,
            // It may be starting, and have lost its eligibility only now.
            ReplicaState::Absent => has_crashed(image, it.broker),
            _ => best(&[leader, *it], &[]) != Some(leader),
        };
        if is_in_doubt && (!awaited.is_empty() || self.replicas.iter().any(may_have_more)) {
            // An operator's election still takes the best of all logs.
            (self.awaited, self.wait) = (awaited, Some(wait.max(report_wait)));
        } else {
            (self.best, self.awaited, self.wait) = (Some(leader.broker), Vec::new(), Some(report_wait));
        }
        Some(leader.broker)
    }

    /// The replicas that may have more than that of `broker`, and are down or lack their disks.
    pub(super) fn without_logs(&self, partition: &PartitionImage, broker: i32) -> Vec<i32> {
        let has_no_log =
            |state| matches!(state, ReplicaState::Absent | ReplicaState::Offline) || state.may_be_unmounted();
        let is_absent = |other: &i32| self.replicas.iter().any(|it| it.broker == *other && has_no_log(it.state));
        awaited_by(partition, broker).filter(is_absent).collect()
    }
}
