//! Changes of a share group's state at the share coordinators.
//!
//! A group runs one job at a time. `Shard::begin_share_job` stores the intent and returns a plan. Once that is durable, the
//! runtime calls the share coordinators, and reports to `Shard::finish_share_job`. Whatever a failed job or a former
//! coordinator left undone becomes part of the next job.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::partitions::{StatePartitions, add, subtract};
use super::{ShareGroup, records};
use crate::group::assignors::Assignment;
use crate::group::modern::Context;
use crate::group::{GroupError, TimerKind, Token};

/// The group's timer: it ends the backoff after a failed job, or gives up on a job that never reported.
const JOB_TIMER: TimerKind = TimerKind::Join;
const BACKOFF_MS: u64 = 500;
/// How often an active group checks that its initialized partitions still have state.
const VERIFY_INTERVAL_MS: i64 = 10 * 60 * 1000;

/// What a job is for. All but `Initialize` and `Copy` need a group without members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Job {
    /// Creates the missing state of the subscribed partitions.
    Initialize,
    /// Replaces the state of these partitions. Creates the group if it is missing.
    Alter(Assignment),
    /// Like `Alter`, for a mirror, but members keep their initialized partitions. The others stay initializing, which marks
    /// their state as a copy until a member or a reset initializes them.
    Copy(Assignment),
    /// Deletes the state of these topics.
    DeleteTopics(BTreeSet<Uuid>),
    /// Deletes all state of the group.
    DeleteAll,
}

/// The calls that a job must make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobPlan {
    /// The topics whose state to delete first.
    pub delete: BTreeSet<Uuid>,
    /// The partitions to initialize, unless the deletion of their topic failed.
    pub initialize: Assignment,
    /// Those of them that are new in a topic that the group already knows. They start at the beginning (KAFKA-20742), because
    /// producers can write to them before the group notices them.
    pub added: Assignment,
    /// The state epoch of new state.
    pub state_epoch: i32,
}

/// The calls of a job that succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JobOutcome {
    /// The topics whose state is deleted.
    pub deleted: BTreeSet<Uuid>,
    /// The partitions that have state.
    pub initialized: Assignment,
    /// Whether no call failed.
    pub is_complete: bool,
}

/// The job of a group, and when the next one is due. None of it is stored.
#[derive(Debug, Default)]
pub(super) struct Jobs {
    running: Option<Token>,
    is_backing_off: bool,
    /// The subscribed or the initialized partitions may have changed since `is_initializing` was computed.
    needs_check: bool,
    is_initializing: bool,
    /// When a job last included the initialized partitions. Their state can be missing, as after an import.
    verified_ms: Option<i64>,
}

impl Jobs {
    pub(super) fn request_check(&mut self) {
        self.needs_check = true;
    }

    pub(super) fn request_verification(&mut self) {
        self.verified_ms = None;
    }

    /// Whether a subscribed partition is not initialized.
    pub(super) fn is_initializing(&self) -> bool {
        self.is_initializing
    }

    /// Whether subscribed partitions are about to become assignable.
    pub(super) fn expects_partitions(&self) -> bool {
        self.is_initializing && !self.is_backing_off
    }

    pub(super) fn time_out(&mut self) {
        if self.running.take().is_some() {
            self.verified_ms = None;
        }
        self.is_backing_off = false;
    }

    fn is_verification_due(&self, now_ms: i64) -> bool {
        self.verified_ms.is_none_or(|verified_ms| now_ms - verified_ms >= VERIFY_INTERVAL_MS)
    }

    fn start(&mut self, token: Token, cx: &mut Context) {
        (self.running, self.is_backing_off) = (Some(token), false);
        let timeout_ms = u64::try_from(cx.broker().share_groups.initialize_retry_interval_ms).unwrap_or(0);
        cx.set_timer(JOB_TIMER, timeout_ms);
    }
}

impl ShareGroup {
    /// Updates [`Jobs::is_initializing`]. Costs nothing while the subscribed topics stay the same.
    pub(super) fn check_initialized(&mut self) {
        if std::mem::take(&mut self.jobs.needs_check) {
            self.jobs.is_initializing = !self.partitions.missing(self.topics.partition_counts()).is_empty();
        }
    }

    /// Reserves the group for [`Job::Initialize`] if that is due.
    pub(super) fn claim_job(&mut self, token: Token, cx: &mut Context) -> bool {
        let is_due = self.jobs.is_initializing
            || !self.partitions.deleting.is_empty()
            || !self.partitions.initialized.is_empty() && self.jobs.is_verification_due(cx.now_ms());
        let starts = is_due && self.jobs.running.is_none() && !self.jobs.is_backing_off;
        if starts {
            self.jobs.start(token, cx);
        }
        starts
    }

    pub(super) fn begin_job(&mut self, token: Token, job: &Job, cx: &mut Context) -> Result<JobPlan, GroupError> {
        if !matches!(job, Job::Initialize | Job::Copy(_)) && !self.members.is_empty() {
            return Err(GroupError::NonEmptyGroup);
        }
        if self.jobs.running.is_some_and(|running| running != token) {
            return Err(GroupError::LoadInProgress);
        }
        self.refresh_topics(cx);
        let (mut partitions, mut initialize) = (self.partitions.clone(), Assignment::new());
        match job {
            Job::Initialize => initialize = partitions.missing(self.topics.partition_counts()),
            Job::Alter(altered) | Job::Copy(altered) => initialize.clone_from(altered),
            Job::DeleteTopics(topics) => topics.iter().for_each(|topic| partitions.begin_deleting(*topic)),
            Job::DeleteAll => partitions.all().into_keys().for_each(|topic| partitions.begin_deleting(topic)),
        }
        if !self.members.is_empty() {
            subtract(&mut initialize, &partitions.initialized);
        }
        let added = if *job == Job::Initialize { partitions.added(&initialize) } else { Assignment::new() };
        // Added partitions get no intent, so that a retry still recognizes them. They need none, because the state of a known
        // topic is deleted for all of its partitions.
        let mut intent = initialize.clone();
        subtract(&mut intent, &added);
        partitions.begin_initializing(&intent);
        // Altered state needs a new state epoch, and a new group needs a record.
        self.store(partitions, matches!(job, Job::Alter(_) | Job::Copy(_)), cx)?;
        if *job == Job::Initialize && self.jobs.is_verification_due(cx.now_ms()) {
            add(&mut initialize, &self.partitions.initialized);
            // The state of a soft-deleted topic cannot be read.
            initialize.retain(|topic, _| cx.image().topic_by_id(*topic).is_some());
            self.jobs.verified_ms = Some(cx.now_ms());
        }
        self.jobs.start(token, cx);
        Ok(JobPlan { delete: self.partitions.deleting.clone(), initialize, added, state_epoch: self.epochs.group })
    }

    pub(super) fn finish_job(
        &mut self,
        token: Token,
        outcome: &JobOutcome,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        if self.jobs.running != Some(token) {
            return Err(GroupError::NotAvailable("the change of the group's share state timed out".to_owned()));
        }
        self.refresh_topics(cx);
        let mut partitions = self.partitions.clone();
        partitions.deleting.retain(|topic| !outcome.deleted.contains(topic));
        partitions.finish_initializing(&outcome.initialized);
        let needs_assignment = !self.members.is_empty() && partitions.initialized != self.partitions.initialized;
        // A pending assignment will include the new partitions.
        let stored = self.store(partitions, needs_assignment && !self.epochs.is_assigning(), cx);
        self.jobs.running = None;
        if outcome.is_complete && stored.is_ok() {
            cx.cancel_timer(JOB_TIMER);
        } else {
            (self.jobs.is_backing_off, self.jobs.verified_ms) = (true, None);
            cx.set_timer(JOB_TIMER, BACKOFF_MS);
        }
        stored
    }

    fn store(&mut self, mut partitions: StatePartitions, new_epoch: bool, cx: &mut Context) -> Result<(), GroupError> {
        partitions.forget_deleted_topics(cx.image());
        let change = (partitions != self.partitions)
            .then(|| (records::state_partitions(&partitions, cx.image()), partitions.demand(&self.topics)));
        if new_epoch {
            self.bump_epoch(change, cx)?;
        } else if let Some((change, demand)) = change {
            cx.write_subscription([change], demand)?;
        }
        self.partitions = partitions;
        self.jobs.request_check();
        Ok(())
    }
}
