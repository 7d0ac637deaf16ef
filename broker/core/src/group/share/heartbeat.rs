//! ShareGroupHeartbeat: members join, leave, change their subscriptions and receive their assignments.

use std::collections::BTreeSet;
use std::sync::Arc;

use uuid::Uuid;

use super::{MemberMetadata, ShareGroup, records};
use crate::group::assignors::{self, Assignment};
use crate::group::modern::{self, Context, Demand};
use crate::group::{GroupError, MemberId, Token};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// The length of a UUID. ShareFetch has the same limit.
const MAX_MEMBER_ID: usize = 36;

/// A ShareGroupHeartbeat request. `None` means unchanged.
#[derive(Clone, Debug)]
pub struct Heartbeat {
    /// Names the job that this heartbeat may start.
    pub token: Token,
    /// The id that the member chose.
    pub member_id: MemberId,
    /// 0 to join, -1 to leave.
    pub member_epoch: i32,
    /// Its `client.rack`.
    pub rack_id: Option<Arc<str>>,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// The subscribed topics, sorted and without duplicates.
    pub topics: Option<Arc<[Arc<str>]>>,
}

/// The result of a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HeartbeatResult {
    /// The member's epoch.
    pub member_epoch: i32,
    /// When to send the next heartbeat.
    pub heartbeat_interval_ms: i32,
    /// `None` if the member already has it.
    pub assignment: Option<Assignment>,
    /// The caller must run [`Job::Initialize`](super::Job::Initialize) with the heartbeat's token.
    pub starts_job: bool,
}

impl Heartbeat {
    pub(super) fn is_join(&self) -> bool {
        self.member_epoch == JOIN_EPOCH
    }

    pub(super) fn validate(&self, group: &str, max_record_bytes: usize) -> Result<(), GroupError> {
        // The member's record would be rejected too, but only after the group has indexed all the names.
        let size = self.topics.iter().flat_map(|topics| topics.iter()).map(|name| name.len() + 1).sum();
        if size > max_record_bytes {
            return Err(GroupError::RecordTooLarge { size, limit: max_record_bytes });
        }
        let has_topics = self.topics.as_ref().is_some_and(|topics| !topics.is_empty());
        let problem = if self.member_id.trim().is_empty() || self.member_id.len() > MAX_MEMBER_ID {
            format!("the member id must have 1 to {MAX_MEMBER_ID} characters")
        } else if group.trim().is_empty() {
            "the group id must not be empty".to_owned()
        } else if self.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) {
            "the rack id must be null or not empty".to_owned()
        } else if self.member_epoch < LEAVE_EPOCH {
            format!("member epoch {} is invalid: share groups have no static members", self.member_epoch)
        } else if self.is_join() && !has_topics {
            "a member must subscribe to a topic when it joins".to_owned()
        } else {
            let topics = self.topics.iter().flat_map(|topics| topics.iter());
            return modern::check_names(topics.chain(&self.rack_id).chain([&self.client_id]));
        };
        Err(GroupError::InvalidRequest(problem))
    }
}

impl ShareGroup {
    pub(super) fn heartbeat(&mut self, heartbeat: &Heartbeat, cx: &mut Context) -> Result<HeartbeatResult, GroupError> {
        let id = &heartbeat.member_id;
        if heartbeat.member_epoch == LEAVE_EPOCH {
            self.members.find(id)?;
            self.remove_member(id, cx);
            return Ok(HeartbeatResult { member_epoch: LEAVE_EPOCH, ..HeartbeatResult::default() });
        }
        let known = self.members.get(id);
        let missed_response = known.is_some_and(|member| member.epoch.current != heartbeat.member_epoch);
        match known {
            Some(member) => member.epoch.check(cx.group_type, heartbeat.member_epoch, || true)?,
            None if heartbeat.is_join() => cx.check_capacity(self.members.len())?,
            None => return Err(GroupError::UnknownMemberId),
        }
        let is_resubscribed = self.update_member(heartbeat, cx)?;
        cx.extend_session(id);
        self.refresh_topics(cx);
        let topics_changed = self.topics.hash() != self.epochs.metadata_hash;
        if topics_changed {
            self.bump_epoch(None, cx)?;
        }
        self.check_initialized();
        self.update_target(cx)?;
        let is_reassigned = self.reconcile(id, is_resubscribed || topics_changed, cx)?;
        let member = self.members.get(id).ok_or(GroupError::UnknownMemberId)?;
        // A member that repeats its subscription may have missed a response too.
        let is_due = is_reassigned || missed_response || heartbeat.topics.is_some();
        let (member_epoch, assignment) = (member.epoch.current, is_due.then(|| member.assigned.clone()));
        let starts_job = self.claim_job(heartbeat.token, cx);
        let is_waiting = self.epochs.is_assigning() || self.jobs.is_initializing();
        let heartbeat_interval_ms = cx.heartbeat_interval_ms(&self.epochs, is_waiting);
        Ok(HeartbeatResult { member_epoch, heartbeat_interval_ms, assignment, starts_job })
    }

    /// Adds or updates the member. Returns whether its subscription changed.
    fn update_member(&mut self, heartbeat: &Heartbeat, cx: &mut Context) -> Result<bool, GroupError> {
        let id = &heartbeat.member_id;
        let old = self.members.get(id).map(|member| member.metadata.clone()).unwrap_or_default();
        let new = MemberMetadata {
            rack_id: heartbeat.rack_id.clone().or_else(|| old.rack_id.clone()),
            client_id: heartbeat.client_id.clone(),
            client_host: heartbeat.client_host.clone(),
            topics: heartbeat.topics.clone().unwrap_or_else(|| old.topics.clone()),
        };
        let is_resubscribed = heartbeat.topics.as_ref().is_some_and(|topics| *topics != old.topics);
        if is_resubscribed {
            self.resubscribe(id, &old, &new, cx)?;
        } else if (&new.rack_id, &new.client_id, &new.client_host) != (&old.rack_id, &old.client_id, &old.client_host) {
            cx.write([records::member(id, &new)])?;
        } else {
            return Ok(false);
        }
        if self.members.is_empty() {
            self.jobs.request_verification();
        }
        self.members.upsert(id, |member| member.metadata = new);
        Ok(is_resubscribed)
    }

    fn resubscribe(
        &mut self,
        id: &MemberId,
        old: &MemberMetadata,
        new: &MemberMetadata,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        // The new epoch stores the hash of the new topics, so they change before the write, and change back if it fails.
        self.topics.add(new.topics.iter());
        self.topics.remove(old.topics.iter());
        self.refresh_topics(cx);
        let written = self.bump_epoch(Some((records::member(id, new), self.partitions.demand(&self.topics))), cx);
        if written.is_err() {
            self.topics.add(old.topics.iter());
            self.topics.remove(new.topics.iter());
        }
        written
    }

    /// Writes the next group epoch, followed by the record that causes it, after which the group has a new demand.
    pub(super) fn bump_epoch(
        &mut self,
        cause: Option<(modern::Change, Demand)>,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        let (epoch, hash) = (self.epochs.group + 1, self.topics.hash());
        let record = records::group_epoch(epoch, hash);
        match cause {
            Some((cause, demand)) => cx.write_subscription([record, cause], demand)?,
            None => cx.write([record])?,
        }
        (self.epochs.group, self.epochs.metadata_hash) = (epoch, hash);
        Ok(())
    }

    /// Partitions that are being initialized would outdate a new target at once. So unless a member has none, the group
    /// waits for them, for as long as the largest group waits between two assignments.
    fn is_assignment_due(&self, cx: &Context) -> bool {
        let size = if self.jobs.expects_partitions() && self.targets.len() == self.members.len() {
            usize::MAX
        } else {
            self.members.len() + self.topics.partition_counts().values().sum::<i32>() as usize
        };
        self.epochs.is_assignment_due(cx, size)
    }

    fn update_target(&mut self, cx: &mut Context) -> Result<(), GroupError> {
        if !self.epochs.is_assigning() || !self.is_assignment_due(cx) {
            return Ok(());
        }
        let none = Assignment::new();
        let subscriptions: Vec<Vec<Uuid>> =
            self.members.iter().map(|(_, member)| self.topic_ids(&member.metadata).collect()).collect();
        let members = self.members.iter().zip(&subscriptions).map(|((id, _), topics)| assignors::Member {
            id,
            instance_id: None,
            topics,
            current: self.targets.get(id).unwrap_or(&none),
        });
        let targets = assignors::simple(&members.collect::<Vec<_>>(), &self.assignable());
        let targets = self.members.iter().map(|(id, _)| id.clone()).zip(targets);
        let changed: Vec<_> = targets.filter(|(id, target)| self.targets.get(id) != Some(target)).collect();
        let changes = changed.iter().map(|(id, target)| modern::encode_target(id, target)).collect();
        self.epochs.write_target(self.epochs.group, changes, cx)?;
        self.targets.extend(changed);
        Ok(())
    }

    fn topic_ids<'a>(&'a self, metadata: &'a MemberMetadata) -> impl Iterator<Item = Uuid> + 'a {
        metadata.topics.iter().filter_map(|name| Some(self.topics.get(name)?.0))
    }

    /// Moves the member to the target's epoch. Returns whether its partitions changed.
    fn reconcile(&mut self, id: &MemberId, topics_changed: bool, cx: &mut Context) -> Result<bool, GroupError> {
        let member = self.members.get(id).ok_or(GroupError::UnknownMemberId)?;
        let is_behind = member.epoch.current != self.epochs.target;
        if !is_behind && !topics_changed {
            return Ok(false);
        }
        // The target can be older than the subscription, or than the deletion of a topic.
        let subscribed: BTreeSet<Uuid> = self.topic_ids(&member.metadata).collect();
        let mut assigned = self.targets.get(id).cloned().unwrap_or_default();
        assigned.retain(|topic, _| subscribed.contains(topic));
        let is_reassigned = assigned != member.assigned;
        if is_behind || is_reassigned {
            let epoch = if is_behind { member.epoch.advanced_to(self.epochs.target) } else { member.epoch };
            cx.write([records::current(id, epoch, &assigned)])?;
            self.members.update(id, |member| (member.epoch, member.assigned) = (epoch, assigned));
        }
        Ok(is_reassigned)
    }
}
