//! StreamsGroupHeartbeat: a member joins, reports its tasks, gets new ones, or leaves.

use std::sync::Arc;

use super::endpoints::EMPTY_EPOCH;
pub use super::endpoints::EndpointList;
pub use super::endpoints::EndpointPartitions;
use super::group::{StreamsGroup, config};
use super::layout::{Status, StatusCode};
use super::member_settings::MemberSettings;
use super::reconcile::State;
use super::records::{Endpoint, Profile};
use super::static_members::STATIC_LEAVE_EPOCH;
use super::task_offsets::TaskOffsets;
use super::tasks::{Task, Tasks};
use super::topology::{InternalTopic, KeyValue, Topology, repeated_key};
use crate::group::modern::{self, Change, Context, Part};
use crate::group::shard::Shard;
use crate::group::{GroupError, MemberId, Step, TimerKind};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// Bytes of an endpoint's host, as in DNS. Every member receives the hosts of all others.
const MAX_HOST: usize = 255;
/// Client tags of one member. A tag takes far more memory than record bytes, so the fixed charge of a member covers them.
const MAX_TAGS: usize = 16;

/// A heartbeat. `None` means unchanged since the member's last one.
#[derive(Clone, Debug, Default)]
pub struct Heartbeat {
    /// The id that the member has generated.
    pub member_id: MemberId,
    /// Its epoch; 0 joins, -1 leaves, and -2 leaves temporarily.
    pub member_epoch: i32,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<Arc<str>>,
    /// The epoch of the endpoints that it knows.
    pub endpoint_epoch: i32,
    /// Its `client.id`.
    pub client_id: Arc<str>,
    /// Its address.
    pub client_host: Arc<str>,
    /// Its `client.rack`.
    pub rack_id: Option<Arc<str>>,
    /// How long it may take to revoke tasks.
    pub rebalance_timeout_ms: Option<i32>,
    /// Its topology, which must have passed [`Topology::validate`]. Only a join has one.
    pub topology: Option<Topology>,
    /// The tasks that it runs.
    pub owned: Option<Tasks>,
    /// The offsets of its local state.
    pub task_offsets: Option<TaskOffsets>,
    /// The end offsets of its changelogs.
    pub task_end_offsets: Option<TaskOffsets>,
    /// The application instance of which it is a thread.
    pub process_id: Option<Arc<str>>,
    /// Its `application.server`. In a join, `None` means that it has none.
    pub endpoint: Option<Endpoint>,
    /// Its `client.tag.*` settings.
    pub client_tags: Option<Vec<KeyValue>>,
    /// Whether it requests that all members shut down.
    pub shutdown: bool,
    /// Whether the response can carry [`MemberSettings`].
    pub wants_settings: bool,
}

/// The result of a successful heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Response {
    /// The member's epoch.
    pub member_epoch: i32,
    /// When to send the next heartbeat.
    pub heartbeat_interval_ms: i32,
    /// The conditions that hold now.
    pub statuses: Vec<Status>,
    /// The member's tasks, unless it knows them.
    pub assignment: Option<Tasks>,
    /// The epoch of the group's endpoints.
    pub endpoint_epoch: i32,
    /// The endpoints, unless the member knows them.
    pub endpoints: Option<EndpointList>,
    /// The settings, if the member wants them and stays in the group.
    pub settings: Option<MemberSettings>,
    /// The topics that the caller should create with the member's permissions.
    pub missing_topics: Arc<[InternalTopic]>,
}

fn invalid(message: impl Into<String>) -> GroupError {
    GroupError::InvalidRequest(message.into())
}

impl Heartbeat {
    fn is_join(&self) -> bool {
        self.member_epoch == JOIN_EPOCH
    }

    /// Checks what does not depend on the group.
    pub fn validate(&self, group: &str) -> Result<(), GroupError> {
        let instance_id = self.instance_id.as_deref();
        modern::check_member_id(&self.member_id)?;
        modern::check_names([group].into_iter().chain(instance_id))?;
        self.check_sizes()?;
        let problem = match self.member_epoch {
            _ if group.trim().is_empty() => "GroupId can't be empty.",
            _ if instance_id.is_some_and(|id| id.trim().is_empty()) => "InstanceId can't be empty.",
            _ if self.rack_id.as_ref().is_some_and(|rack| rack.trim().is_empty()) => "RackId can't be empty.",
            JOIN_EPOCH if self.rebalance_timeout_ms.is_none() => {
                "RebalanceTimeoutMs must be provided in first request."
            }
            JOIN_EPOCH if !self.owned.as_ref().is_some_and(Tasks::is_empty) => {
                "ActiveTasks, StandbyTasks and WarmupTasks must be empty when (re-)joining."
            }
            JOIN_EPOCH if self.topology.is_none() => "Topology must be non-null when (re-)joining.",
            JOIN_EPOCH => return Ok(()),
            STATIC_LEAVE_EPOCH if instance_id.is_none() => "InstanceId can't be null.",
            epoch if epoch < STATIC_LEAVE_EPOCH => {
                return Err(invalid(format!("MemberEpoch is {epoch}, but must be greater than or equal to -2.")));
            }
            _ if self.topology.is_some() => "Topology can only be provided when (re-)joining.",
            _ => return Ok(()),
        };
        Err(invalid(problem))
    }

    /// Checks the number of a member's client tags.
    pub fn check_tag_count(count: usize) -> Result<(), GroupError> {
        if count > MAX_TAGS {
            return Err(invalid(format!("The member has {count} client.tag settings; the limit is {MAX_TAGS}.")));
        }
        Ok(())
    }

    fn check_sizes(&self) -> Result<(), GroupError> {
        if let Some(bytes) = self.endpoint.as_ref().map(|it| it.host.len()).filter(|bytes| *bytes > MAX_HOST) {
            return Err(invalid(format!("The host of application.server has {bytes} bytes; the limit is {MAX_HOST}.")));
        }
        let Some(tags) = &self.client_tags else { return Ok(()) };
        Heartbeat::check_tag_count(tags.len())?;
        repeated_key(tags).map_or(Ok(()), |key| Err(invalid(format!("Client tag {key:.255} appears more than once."))))
    }

    /// Whether [`Heartbeat::profile`] would differ from `old`.
    fn changes(&self, old: &Profile) -> bool {
        (&self.client_id, &self.client_host) != (&old.client_id, &old.client_host)
            || self.instance_id.is_some() && self.instance_id != old.instance_id
            || self.rack_id.is_some() && self.rack_id != old.rack_id
            || self.rebalance_timeout_ms.is_some_and(|timeout| timeout != old.rebalance_timeout_ms)
            || self.topology.as_ref().is_some_and(|topology| topology.epoch != old.topology_epoch)
            || self.process_id.as_ref().is_some_and(|process| *process != old.process_id)
            || (self.endpoint.is_some() || self.is_join()) && self.endpoint != old.endpoint
            || self.client_tags.as_ref().is_some_and(|tags| *tags != old.client_tags)
    }

    fn profile(&self, old: &Profile) -> Profile {
        Profile {
            instance_id: self.instance_id.as_ref().or(old.instance_id.as_ref()).cloned(),
            rack_id: self.rack_id.as_ref().or(old.rack_id.as_ref()).cloned(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: self.rebalance_timeout_ms.unwrap_or(old.rebalance_timeout_ms),
            topology_epoch: self.topology.as_ref().map_or(old.topology_epoch, |topology| topology.epoch),
            process_id: self.process_id.as_ref().unwrap_or(&old.process_id).clone(),
            endpoint: self.endpoint.as_ref().or(old.endpoint.as_ref().filter(|_| !self.is_join())).cloned(),
            client_tags: self.client_tags.as_ref().unwrap_or(&old.client_tags).clone(),
            ..Profile::default()
        }
    }
}

impl Shard {
    /// StreamsGroupHeartbeat. The request must have passed [`Heartbeat::validate`].
    pub fn streams_heartbeat(
        &mut self,
        group: &str,
        mut request: Heartbeat,
        step: &mut Step,
    ) -> Result<Response, GroupError> {
        self.update(group, request.is_join(), step, |group: &mut StreamsGroup, cx| {
            if matches!(request.member_epoch, LEAVE_EPOCH | STATIC_LEAVE_EPOCH) {
                return group.leave(&request, cx);
            }
            let response = group.heartbeat(&mut request, cx)?;
            let epoch = response.endpoint_epoch;
            let knows_endpoints = request.endpoint_epoch == epoch && (epoch == EMPTY_EPOCH || !request.is_join());
            let endpoints = (!knows_endpoints).then(|| group.endpoint_list());
            let member = if request.wants_settings { group.members.get(&request.member_id) } else { None };
            let settings = member.map(|member| MemberSettings::new(&member.profile.client_tags, cx));
            Ok(Response { endpoints, settings, ..response })
        })
    }
}

impl StreamsGroup {
    fn endpoint_list(&mut self) -> EndpointList {
        let members = &self.members;
        self.endpoints.list(&self.layout, |id| members.get(id).map(|member| &member.current.assigned))
    }

    fn leave(&mut self, request: &Heartbeat, cx: &mut Context) -> Result<Response, GroupError> {
        self.identify(&request.member_id, request.instance_id.as_deref())?;
        self.note_shutdown(request);
        if request.member_epoch == STATIC_LEAVE_EPOCH {
            self.leave_temporarily(&request.member_id, cx)?;
        } else {
            self.remove(&request.member_id, cx);
        }
        Ok(Response { member_epoch: request.member_epoch, ..Response::default() })
    }

    fn heartbeat(&mut self, request: &mut Heartbeat, cx: &mut Context) -> Result<Response, GroupError> {
        self.refresh(cx);
        if request.is_join() {
            self.prepare_join(request, cx)?;
        } else {
            self.admit(request, cx)?;
        }
        let known = self.members.entry(&request.member_id);
        let id = known.map_or(&request.member_id, |(id, _)| id).clone();
        let is_known = known.is_some();
        if is_known {
            // The member is alive even if a write of this step fails.
            cx.extend_session(&id);
        }
        let changed_profile = match known {
            Some((_, member)) => request.changes(&member.profile).then(|| request.profile(&member.profile)),
            None => Some(request.profile(&Profile::default())),
        };
        if let Some(topology) = request.topology.take().filter(|_| self.topology.is_none()) {
            self.adopt(topology, cx)?;
        }
        let was_empty = self.members.is_empty();
        if was_empty {
            self.index_topology(cx);
        }
        self.advance(changed_profile.map(|profile| (&id, profile)), cx).inspect_err(|_| self.unindex_if_empty())?;
        if !is_known {
            cx.extend_session(&id);
        }
        self.note_shutdown(request);
        self.note_progress(&id, request.task_offsets.take(), request.task_end_offsets.take(), cx);
        let delay_ms = config(cx).initial_rebalance_delay_ms;
        if was_empty && delay_ms > 0 {
            self.delayed_until_ms = Some(cx.now_ms() + i64::from(delay_ms));
            cx.set_timer(TimerKind::Join, delay_ms as u64);
        }
        self.assign(cx)?;
        let is_changed = self.reconcile(&id, request.owned.as_ref(), cx)?;
        self.respond(request, is_changed, cx)
    }

    /// Checks a join against the group, and then lets a static member replace its predecessor.
    fn prepare_join(&mut self, request: &Heartbeat, cx: &mut Context) -> Result<(), GroupError> {
        let id = &request.member_id;
        let predecessor = self.predecessor(id, request.instance_id.as_deref())?;
        if predecessor.is_none() && self.members.get(id).is_none() {
            cx.check_capacity(self.members.len())?;
        }
        // A member with an older topology may join, and gets a status.
        if let (Some(topology), Some(own)) = (&request.topology, &self.topology)
            && topology.epoch >= own.epoch
            && !topology.matches(own)
        {
            return Err(invalid(
                "Topology updates are not supported yet. Delete the group, or use another application.id.",
            ));
        }
        predecessor.map_or(Ok(()), |old| self.replace(&old, id, request.process_id.as_deref(), cx))
    }

    /// Checks the heartbeat of a member that has an epoch, before anything changes.
    fn admit(&self, request: &Heartbeat, cx: &Context) -> Result<(), GroupError> {
        let current = &self.identify(&request.member_id, request.instance_id.as_deref())?.current;
        let owned = request.owned.as_ref();
        current
            .epoch
            .check(cx.group_type, request.member_epoch, || owned.is_some_and(|owned| current.covers(owned)))?;
        // A member may still hold the tasks of partitions that were deleted.
        let is_known = |task: &Task| self.layout.has(task) || current.assigned.has(task) || current.revoking.has(task);
        match owned.into_iter().flat_map(Tasks::iter).find(|(task, _)| self.layout.is_ready() && !is_known(task)) {
            Some((task, _)) => Err(invalid(format!(
                "Task {} of subtopology {} does not exist in the topology.",
                task.partition, task.subtopology
            ))),
            None => Ok(()),
        }
    }

    /// The first topology becomes the group's.
    fn adopt(&mut self, topology: Topology, cx: &mut Context) -> Result<(), GroupError> {
        cx.write([Change::put(Part::Topology, &topology)]).map_err(|error| match error {
            GroupError::RecordTooLarge { size, limit } => GroupError::InvalidTopology(format!(
                "The topology has {size} bytes, but max.message.bytes of __consumer_offsets allows {limit}."
            )),
            other => other,
        })?;
        self.topology = Some(topology);
        Ok(())
    }

    fn note_shutdown(&mut self, request: &Heartbeat) {
        if request.shutdown {
            self.shutdown_requested_by.get_or_insert_with(|| request.member_id.clone());
        }
    }

    fn respond(&self, request: &Heartbeat, is_changed: bool, cx: &Context) -> Result<Response, GroupError> {
        let (_, member) = self.members.find(&request.member_id)?;
        let current = &member.current;
        // After a lost response, the member repeats the tasks that it has.
        let needs_assignment =
            is_changed || request.is_join() || request.owned.as_ref().is_some_and(|owned| *owned != current.assigned);
        let is_settled = current.state == State::Stable && current.epoch.current == self.epochs.group;
        Ok(Response {
            member_epoch: current.epoch.current,
            heartbeat_interval_ms: self.heartbeat_interval_ms(is_settled, cx),
            statuses: self.statuses(member.profile.topology_epoch),
            assignment: needs_assignment.then(|| current.assigned.clone()),
            endpoint_epoch: self.endpoints.epoch(),
            endpoints: None,
            settings: None,
            missing_topics: self.layout.missing.clone(),
        })
    }

    fn heartbeat_interval_ms(&self, is_settled: bool, cx: &Context) -> i32 {
        let regular = cx.settings().heartbeat_interval_ms;
        let problem = self.layout.problem.as_ref().map(|status| status.code);
        // The Java client gives up on missing source topics after two intervals.
        if problem == Some(StatusCode::MissingSourceTopics) {
            return regular;
        }
        let is_waiting = !is_settled || problem == Some(StatusCode::MissingInternalTopics);
        let interval = cx.heartbeat_interval_ms(&self.epochs, is_waiting);
        let delay_ms = self.delayed_until_ms.map_or(0, |until_ms| until_ms - cx.now_ms());
        interval.max(delay_ms.clamp(0, regular.into()) as i32)
    }

    fn statuses(&self, topology_epoch: i32) -> Vec<Status> {
        let newer = self.topology.as_ref().map(|topology| topology.epoch).filter(|epoch| *epoch > topology_epoch);
        let stale = newer.map(|epoch| {
            StatusCode::StaleTopology.with(format!(
                "The member's topology epoch {topology_epoch} is behind the group's topology epoch {epoch}."
            ))
        });
        let delayed = self.epochs.is_assigning().then(|| {
            let cause = if self.delayed_until_ms.is_some() { "initial rebalance delay" } else { "assignment interval" };
            StatusCode::AssignmentDelayed.with(format!("Assignment delayed due to the configured {cause}."))
        });
        let shutdown = self.shutdown_requested_by.as_ref().map(|member| {
            StatusCode::ShutdownApplication.with(format!(
                "Streams group member {member:.255} encountered a fatal error and requested a shutdown for the entire \
                 application."
            ))
        });
        [stale, delayed, self.layout.problem.clone(), shutdown].into_iter().flatten().collect()
    }
}
