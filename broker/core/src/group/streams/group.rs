//! The state of one Streams group, and the steps that change it.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use super::assignor::{self, Candidate};
use super::endpoints::Endpoints;
use super::layout::Layout;
use super::reconcile::{Current, State};
use super::records::{Basis, CurrentValue, MetadataValue, Profile, TargetValue};
use super::task_offsets::{Progress, TaskOffsets};
use super::tasks::{Role, Task, Tasks};
use super::topology::Topology;
use crate::config::group::StreamsGroupConfig;
use crate::group::classic::{Committer, StateName};
use crate::group::commit::Commit;
use crate::group::effects::JobKind;
use crate::group::modern::{
    self, Change, CommitApi, Context, Epochs, GroupType, Members, Part, Protocol, Topics, decode,
};
use crate::group::records::RecordError;
use crate::group::{GroupError, MemberId, TimerKind};

/// Above this many members, tasks and task offsets, the assignor runs outside the shard's lock.
const INLINE_SIZE: usize = 2_000;

#[derive(Debug, Default)]
pub(super) struct Member {
    pub(super) profile: Profile,
    pub(super) current: Current,
    pub(super) progress: Progress,
}

impl modern::Member for Member {
    fn settled_epoch(&self) -> Option<i32> {
        (self.current.state == State::Stable).then_some(self.current.epoch.current)
    }

    fn instance_id(&self) -> Option<&Arc<str>> {
        self.profile.instance_id.as_ref()
    }
}

#[derive(Debug, Default)]
pub(crate) struct StreamsGroup {
    pub(super) epochs: Epochs,
    pub(super) basis: Basis,
    pub(super) topology: Option<Topology>,
    pub(super) members: Members<Member>,
    pub(super) targets: BTreeMap<MemberId, Arc<Tasks>>,

    // The rest is derived or transient, and not stored.
    topics: Topics,
    /// The subtopologies that consume each input topic.
    readers: HashMap<Arc<str>, Vec<Arc<str>>>,
    pub(super) layout: Layout,
    /// The members that may be running each task.
    holders: HashMap<Task, Vec<(MemberId, Role)>>,
    /// When the initial rebalance delay ends, while it runs.
    pub(super) delayed_until_ms: Option<i64>,
    pub(super) is_computing: bool,
    /// Whether `targets` may be a mix of two assignments, because the loaded log can end in the middle of one.
    is_target_partial: bool,
    pub(super) shutdown_requested_by: Option<MemberId>,
    pub(super) endpoints: Endpoints,
}

impl StreamsGroup {
    /// Derives what depends on the topology, which is set once. A group keeps that only while it has members.
    pub(super) fn index_topology(&mut self, cx: &Context) {
        let Some(topology) = &self.topology else { return };
        self.topics.add(topology.topics());
        for subtopology in &topology.subtopologies {
            for topic in subtopology.inputs().collect::<BTreeSet<_>>() {
                self.readers.entry(topic.clone()).or_default().push(subtopology.id.clone());
            }
        }
        self.readers.values_mut().for_each(Vec::shrink_to_fit);
        // Members remember the epoch of another coordinator, which this one must not repeat.
        self.endpoints.counter = cx.now_ms() as i32;
        self.topics.refresh(cx.image());
        self.fit_layout(cx);
    }

    /// Releases what [`index_topology`](Self::index_topology) derived, except the partition counts that a description shows.
    pub(super) fn unindex_if_empty(&mut self) {
        if self.members.is_empty() {
            (self.topics, self.readers) = (Topics::default(), HashMap::new());
            self.layout = Layout { counts: std::mem::take(&mut self.layout.counts), ..Layout::default() };
        }
    }

    /// Follows the topics of the topology.
    pub(super) fn refresh(&mut self, cx: &Context) {
        if !self.members.is_empty() && self.topics.refresh(cx.image()) {
            self.fit_layout(cx);
        }
    }

    fn fit_layout(&mut self, cx: &Context) {
        let Some(topology) = &self.topology else { return };
        let max_bytes = cx.step.config.max_record_bytes.saturating_sub(cx.group().len() + 1024);
        self.layout = Layout::new(topology, &|name| self.topics.get(name).map(|(_, count)| count), max_bytes);
        self.endpoints.layout_changed();
    }

    /// Stores a member's new profile. That, or a change of the topics or settings, starts a new group epoch, unless a
    /// static member has only restarted.
    pub(super) fn advance(&mut self, member: Option<(&MemberId, Profile)>, cx: &mut Context) -> Result<(), GroupError> {
        let basis = Basis {
            validated_topology_epoch: self.topology.as_ref().filter(|_| self.layout.is_ready()).map(|it| it.epoch),
            standby_replicas: usize::try_from(config(cx).num_standby_replicas).unwrap_or(0),
        };
        let (epoch, hash) = (self.epochs.group.saturating_add(1), self.topics.hash());
        let keeps_epoch =
            member.as_ref().is_none_or(|(id, new)| self.members.get(id).is_some_and(|old| old.keeps_epoch_with(new)));
        if keeps_epoch && basis == self.basis && hash == self.epochs.metadata_hash {
            if let Some((id, profile)) = member {
                cx.write([Change::put(Part::Member(id.clone()), &profile)])?;
                self.set_profile(id, profile);
            }
            return Ok(());
        }
        let metadata = Change::put(Part::Metadata, &MetadataValue::new(epoch, hash, basis));
        let profile = member.as_ref().map(|(id, profile)| Change::put(Part::Member((*id).clone()), profile));
        let partitions = self.layout.task_count() + self.layout.stateful_count() * basis.standby_replicas;
        let demand = modern::Demand { topics: self.topics.names().len(), partitions, share_partitions: 0 };
        cx.write_subscription([metadata].into_iter().chain(profile), demand)?;
        (self.epochs.group, self.epochs.metadata_hash, self.basis) = (epoch, hash, basis);
        if let Some((id, profile)) = member {
            self.set_profile(id, profile);
        }
        Ok(())
    }

    fn set_profile(&mut self, id: &MemberId, profile: Profile) {
        let old = self.members.get(id).and_then(|member| member.profile.endpoint.as_ref());
        self.endpoints.move_member(id, old, profile.endpoint.as_ref());
        self.members.upsert(id, |member| member.profile = profile);
    }

    /// Computes the target of the group epoch, if it is due.
    pub(super) fn assign(&mut self, cx: &mut Context) -> Result<(), GroupError> {
        let size = self.members.len() + self.layout.task_count();
        let is_delayed = self.is_computing || self.delayed_until_ms.is_some();
        if is_delayed || !self.epochs.is_assigning() || !self.epochs.is_assignment_due(cx, size) {
            return Ok(());
        }
        let previous = |id: &MemberId| self.targets.get(id).cloned().unwrap_or_default();
        let members = self.members.iter().map(|(id, member)| {
            (id.clone(), member.profile.process_id.clone(), previous(id), member.progress.offsets.clone())
        });
        let members: Vec<(MemberId, Arc<str>, Arc<Tasks>, TaskOffsets)> = members.collect();
        let reported: usize = members.iter().map(|(.., offsets)| offsets.entries().len()).sum();
        let (tasks, standbys, epoch) = (self.layout.tasks(), self.basis.standby_replicas, self.epochs.group);
        let work = move || {
            let candidates: Vec<_> = members
                .iter()
                .map(|(_, process, previous, offsets)| Candidate { process, previous, offsets })
                .collect();
            let assigned = members.iter().zip(assignor::assign(&candidates, &tasks, standbys));
            assigned.map(|((id, ..), tasks)| (id.clone(), tasks)).collect::<Vec<_>>()
        };
        if size + reported <= INLINE_SIZE {
            return self.store_target(epoch, work(), cx);
        }
        self.is_computing = true;
        cx.offload(JobKind::Assignment, work, move |group: &mut StreamsGroup, assigned, cx| {
            group.is_computing = false;
            if let Err(error) = group.store_target(epoch, assigned, cx) {
                tracing::warn!(group = ?cx.group(), %error, "cannot store the target assignment of a Streams group");
            }
        });
        Ok(())
    }

    fn store_target(
        &mut self,
        epoch: i32,
        mut new: Vec<(MemberId, Tasks)>,
        cx: &mut Context,
    ) -> Result<(), GroupError> {
        // Members may have left while the assignor ran.
        if epoch <= self.epochs.target {
            return Ok(());
        }
        new.retain(|(id, tasks)| {
            self.members.get(id).is_some() && self.targets.get(id).is_none_or(|old| **old != *tasks)
        });
        let changes = new.iter().map(|(id, tasks)| Change::put(Part::Target(id.clone()), &TargetValue::from(tasks)));
        self.epochs.write_target(epoch, changes.collect(), cx)?;
        self.is_target_partial = false;
        self.targets.extend(new.into_iter().map(|(id, tasks)| (id, Arc::new(tasks))));
        Ok(())
    }

    /// Moves a member towards its target. Returns whether its assigned tasks changed.
    pub(super) fn reconcile(
        &mut self,
        id: &MemberId,
        owned: Option<&Tasks>,
        cx: &mut Context,
    ) -> Result<bool, GroupError> {
        let Some(member) = self.members.get(id) else { return Ok(false) };
        let process = &member.profile.process_id;
        let is_free = |task: &Task, wanted: Role| !self.is_target_partial && self.is_free(task, wanted, id, process);
        let none = Tasks::default();
        let target = self.targets.get(id).map_or(&none, Arc::as_ref);
        let Some(next) = member.current.next(self.epochs.target, target, owned, is_free) else { return Ok(false) };
        self.put_current(id, next, cx)
    }

    /// Whether the other holders of a task allow the member `id` of `process` to run it.
    pub(super) fn is_free(&self, task: &Task, wanted: Role, id: &MemberId, process: &str) -> bool {
        let shares_process =
            |other: &str| self.members.get(other).is_some_and(|other| *other.profile.process_id == *process);
        let mut others = self.holders.get(task).into_iter().flatten().filter(|(holder, _)| holder != id);
        !others.any(|(holder, role)| (*role, wanted) == (Role::Active, Role::Active) || shares_process(holder))
    }

    /// Stores a member's current assignment. Returns whether its assigned tasks changed.
    pub(super) fn put_current(&mut self, id: &MemberId, next: Current, cx: &mut Context) -> Result<bool, GroupError> {
        let (_, member) = self.members.find(id)?;
        cx.write([Change::put(Part::Current(id.clone()), &CurrentValue::from(&next))])?;
        let is_changed = next.assigned != member.current.assigned;
        if is_changed && let Some(endpoint) = &member.profile.endpoint {
            self.endpoints.tasks_changed(endpoint);
        }
        time_revocation(id, &member.profile, &next, cx);
        release(&mut self.holders, id, &member.current);
        hold(&mut self.holders, id, &next);
        self.members.upsert(id, |member| member.current = next);
        trim(&mut self.holders);
        Ok(is_changed)
    }

    /// Removes a member that has left or timed out.
    pub(super) fn remove(&mut self, id: &MemberId, cx: &mut Context) {
        if self.members.get(id).is_none() {
            return;
        }
        self.epochs.group = self.epochs.group.saturating_add(1);
        let metadata = MetadataValue::new(self.epochs.group, self.epochs.metadata_hash, self.basis);
        cx.write_unchecked([Change::put(Part::Metadata, &metadata)]);
        self.forget(id, cx);
        self.end_shutdown_if_complete();
        if self.members.is_empty() {
            self.delayed_until_ms = None;
            self.holders = HashMap::new();
            cx.cancel_timer(TimerKind::Join);
        }
        self.unindex_if_empty();
    }

    /// Adds a member whose records are written.
    pub(super) fn insert(&mut self, id: &MemberId, member: Member, target: Arc<Tasks>) {
        hold(&mut self.holders, id, &member.current);
        self.endpoints.move_member(id, None, member.profile.endpoint.as_ref());
        self.targets.insert(id.clone(), target);
        self.members.insert(id.clone(), member);
    }

    /// Deletes a member's records, timers and memory, without a new group epoch.
    pub(super) fn forget(&mut self, id: &MemberId, cx: &mut Context) {
        let Some(member) = self.members.remove(id) else { return };
        cx.forget_member(id);
        cx.release_unstored(member.progress.bytes());
        self.targets.remove(id);
        release(&mut self.holders, id, &member.current);
        trim(&mut self.holders);
        self.endpoints.move_member(id, member.profile.endpoint.as_ref(), None);
    }

    /// A requested shutdown ends when no member runs. Otherwise it would stop static members again at each restart.
    pub(super) fn end_shutdown_if_complete(&mut self) {
        if self.shutdown_requested_by.is_some() && self.members.iter().all(|(_, member)| member.has_left()) {
            self.shutdown_requested_by = None;
        }
    }
}

/// The group's effective settings.
pub(super) fn config(cx: &Context) -> StreamsGroupConfig {
    cx.broker().streams_groups.of_group(cx.overrides())
}

fn hold(holders: &mut HashMap<Task, Vec<(MemberId, Role)>>, id: &MemberId, current: &Current) {
    for (task, role) in current.held() {
        holders.entry(task.clone()).or_insert_with(|| Vec::with_capacity(1)).push((id.clone(), role));
    }
}

fn release(holders: &mut HashMap<Task, Vec<(MemberId, Role)>>, id: &MemberId, current: &Current) {
    for (task, _) in current.held() {
        let Some(of_task) = holders.get_mut(task) else { continue };
        of_task.retain(|(holder, _)| holder != id);
        if of_task.is_empty() {
            holders.remove(task);
        }
    }
}

/// Released tasks are no longer charged, so the map must not keep their capacity.
fn trim(holders: &mut HashMap<Task, Vec<(MemberId, Role)>>) {
    if holders.len() < holders.capacity() / 4 {
        holders.shrink_to_fit();
    }
}

/// Runs the rebalance timeout while the member has tasks to revoke.
fn time_revocation(id: &MemberId, profile: &Profile, current: &Current, cx: &mut Context) {
    let timer = TimerKind::Rebalance(id.clone());
    match current.state {
        State::Unrevoked => cx.set_timer(timer, u64::try_from(profile.rebalance_timeout_ms).unwrap_or(0)),
        State::Stable | State::Unreleased => cx.cancel_timer(timer),
    }
}

impl Protocol for StreamsGroup {
    fn group_type(&self) -> GroupType {
        GroupType::Streams
    }

    fn replay(&mut self, part: &Part, value: Option<&[u8]>) -> Result<(), RecordError> {
        match (part, value) {
            (Part::Metadata, Some(value)) => {
                let value: MetadataValue = decode(value)?;
                (self.epochs.group, self.epochs.metadata_hash) = (value.epoch, value.metadata_hash);
                self.basis = value.basis();
            }
            (Part::Topology, value) => self.topology = value.map(decode).transpose()?,
            (Part::Member(id), Some(value)) => {
                let profile = decode(value)?;
                self.members.upsert(id, |member| member.profile = profile);
            }
            (Part::Member(id), None) => drop(self.members.remove(id)),
            (Part::TargetEpoch, value) => self.epochs.replay_target(value)?,
            (Part::Target(id), Some(value)) => {
                self.targets.insert(id.clone(), Arc::new(decode::<TargetValue>(value)?.into()));
            }
            (Part::Target(id), None) => drop(self.targets.remove(id)),
            (Part::Current(id), Some(value)) => {
                let current = decode::<CurrentValue>(value)?.into();
                self.members.upsert(id, |member| member.current = current);
            }
            (Part::Current(id), None) => drop(self.members.update(id, |member| member.current = Current::default())),
            _ => {}
        }
        Ok(())
    }

    fn resume(&mut self, cx: &mut Context) {
        self.is_target_partial = self.epochs.is_assigning();
        self.index_topology(cx);
        self.unindex_if_empty();
        for (id, member) in self.members.iter() {
            hold(&mut self.holders, id, &member.current);
            self.endpoints.move_member(id, None, member.profile.endpoint.as_ref());
            cx.extend_session(id);
            time_revocation(id, &member.profile, &member.current, cx);
        }
    }

    fn timer_fired(&mut self, timer: &TimerKind, cx: &mut Context) {
        match timer {
            TimerKind::Session(id) | TimerKind::Rebalance(id) => {
                let timeout = if matches!(timer, TimerKind::Session(_)) { "session" } else { "rebalance" };
                tracing::info!(group = ?cx.group(), member = ?id, "removing a Streams member after its {timeout} timeout");
                self.remove(id, cx);
            }
            TimerKind::Join => {
                self.delayed_until_ms = None;
                self.refresh(cx);
                // The next heartbeat retries, and reports the error.
                let _ = self.advance(None, cx).and_then(|()| self.assign(cx));
            }
            _ => {}
        }
    }

    fn state(&self) -> StateName {
        match self.members.state(&self.epochs) {
            StateName::Empty => StateName::Empty,
            _ if self.basis.validated_topology_epoch.is_none() => StateName::NotReady,
            state => state,
        }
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

    fn is_subscribed_to(&self, topic: &str) -> bool {
        !self.members.is_empty() && self.readers.contains_key(topic)
    }

    fn admit_commit(&self, commit: &Commit, api: CommitApi) -> Result<(), GroupError> {
        let Committer { member_id, instance_id, generation: epoch } = &commit.committer;
        let is_anonymous = *epoch == -1 && member_id.is_empty() && instance_id.is_none();
        if *epoch < 0 && self.members.is_empty() || is_anonymous && api == CommitApi::Transaction {
            return Ok(());
        }
        let current = &self.members.find(member_id)?.1.current;
        if api == CommitApi::Generations {
            let message = "members of a Streams group must use OffsetCommit version 9 or later";
            return Err(GroupError::UnsupportedVersion(message.into()));
        }
        // An older epoch may commit the tasks that the member has had since then (KIP-1251).
        let is_owned = |(topic, partition): (&Arc<str>, i32)| {
            self.readers.get(topic).into_iter().flatten().any(|subtopology| {
                let task = Task { subtopology: subtopology.clone(), partition };
                current.since.get(&task).is_some_and(|since| since <= epoch)
            })
        };
        // A check can cost as much as the topology is long, and a request can repeat a partition.
        let distinct =
            || commit.offsets.iter().map(|offset| (&offset.topic, offset.partition)).collect::<BTreeSet<_>>();
        let own = current.epoch.current;
        let is_valid = *epoch == own || *epoch < own && distinct().into_iter().all(is_owned);
        if is_valid { Ok(()) } else { Err(GroupError::StaleMemberEpoch) }
    }

    fn admit_fetch(&self, member_id: &str, epoch: i32) -> Result<(), GroupError> {
        let is_current = self.members.find(member_id)?.1.current.epoch.current == epoch;
        if is_current { Ok(()) } else { Err(GroupError::StaleMemberEpoch) }
    }
}
