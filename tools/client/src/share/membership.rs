//! The heartbeats of a share group member. They run in their own task, so a slow caller stays in the group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jackdaw_protocol::messages::{ResponseError, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use uuid::Uuid;

use super::session::{Identity, REQUEST_TIMEOUT};
use crate::{Client, ClientError, Connection, RETRY_BACKOFF, group_id, topic_name};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// The first assignment arrives in a later heartbeat, so a new member sends its first heartbeats at this interval.
const JOINING_INTERVAL: Duration = Duration::from_millis(200);
const JOINING_PERIOD: Duration = Duration::from_secs(10);

/// A retriable error, and since when the operation has been failing.
#[derive(Debug, Clone)]
pub struct Failure {
    pub since: Instant,
    pub error: ClientError,
}

impl Failure {
    pub fn after(previous: Option<&Failure>, error: ClientError) -> Failure {
        Failure { since: previous.map_or_else(Instant::now, |failure| failure.since), error }
    }
}

#[derive(Default)]
struct State {
    /// The assigned partitions by topic id.
    assignment: BTreeMap<Uuid, BTreeSet<i32>>,
    /// The error of the last heartbeat. One that is not retriable has ended the membership.
    failure: Option<Failure>,
}

/// A handle of the heartbeat task, which is aborted when the handle is dropped.
pub(super) struct Membership {
    state: watch::Receiver<State>,
    leave: oneshot::Sender<()>,
    task: JoinSet<Result<(), ClientError>>,
}

impl Membership {
    pub(super) fn start(client: &Arc<Client>, identity: &Arc<Identity>) -> Membership {
        let (publisher, state) = watch::channel(State::default());
        let (leave, leaving) = oneshot::channel();
        let (client, identity) = (Arc::clone(client), Arc::clone(identity));
        let mut task = JoinSet::new();
        task.spawn(Heartbeats { client, identity, coordinator: None, epoch: JOIN_EPOCH, publisher }.run(leaving));
        Membership { state, leave, task }
    }

    /// The assigned partitions of a topic, or the error that ended the membership.
    pub(super) fn partitions(&self, topic_id: Uuid) -> Result<BTreeSet<i32>, ClientError> {
        let state = self.state.borrow();
        match &state.failure {
            Some(failure) if !failure.error.is_retriable() => Err(failure.error.clone()),
            _ => Ok(state.assignment.get(&topic_id).cloned().unwrap_or_default()),
        }
    }

    pub(super) fn failure(&self) -> Option<Failure> {
        self.state.borrow().failure.clone()
    }

    /// Waits for the result of the next heartbeat.
    pub(super) async fn changed(&mut self) {
        // The task has ended only after a fatal error, which `partitions` returns.
        let _ = self.state.changed().await;
    }

    /// Leaves the group, so that the member does not remain in it until its session times out.
    pub(super) async fn leave(mut self) -> Result<(), ClientError> {
        drop(self.leave);
        self.task.join_next().await.and_then(Result::ok).unwrap_or(Ok(()))
    }
}

struct Heartbeats {
    client: Arc<Client>,
    identity: Arc<Identity>,
    /// Absent after an error. The next heartbeat then repeats the subscription, and its response the assignment.
    coordinator: Option<Arc<Connection>>,
    epoch: i32,
    publisher: watch::Sender<State>,
}

impl Heartbeats {
    async fn run(mut self, mut leaving: oneshot::Receiver<()>) -> Result<(), ClientError> {
        let started = Instant::now();
        loop {
            let mut pause = match self.heartbeat().await {
                Ok(response) => self.apply(response),
                Err(error) if self.epoch != JOIN_EPOCH && is_removed(&error) => {
                    self.epoch = JOIN_EPOCH;
                    RETRY_BACKOFF
                }
                Err(error) => {
                    let is_fatal = !error.is_retriable();
                    let failure = Failure::after(self.publisher.borrow().failure.as_ref(), error);
                    self.publisher.send_modify(|state| state.failure = Some(failure));
                    if is_fatal {
                        return Ok(());
                    }
                    RETRY_BACKOFF
                }
            };
            if started.elapsed() < JOINING_PERIOD && self.publisher.borrow().assignment.is_empty() {
                pause = pause.min(JOINING_INTERVAL);
            }
            tokio::select! {
                biased;
                _ = &mut leaving => return self.leave().await,
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Publishes a successful response, and returns the time until the next heartbeat.
    fn apply(&mut self, response: ShareGroupHeartbeatResponse) -> Duration {
        self.epoch = response.member_epoch;
        self.publisher.send_modify(|state| {
            state.failure = None;
            if let Some(assignment) = response.assignment {
                let topics = assignment.topic_partitions.into_iter().filter(|topic| !topic.partitions.is_empty());
                state.assignment =
                    topics.map(|topic| (topic.topic_id, BTreeSet::from_iter(topic.partitions))).collect();
            }
        });
        Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0)).max(RETRY_BACKOFF)
    }

    async fn leave(&mut self) -> Result<(), ClientError> {
        if self.epoch == JOIN_EPOCH {
            return Ok(());
        }
        self.epoch = LEAVE_EPOCH;
        let deadline = Instant::now() + REQUEST_TIMEOUT;
        loop {
            match self.heartbeat().await {
                Err(error) if error.is_retriable() && Instant::now() < deadline => {}
                Err(error) if !is_removed(&error) => return Err(error),
                _ => return Ok(()),
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    async fn heartbeat(&mut self) -> Result<ShareGroupHeartbeatResponse, ClientError> {
        let Identity { group, member_id, topic } = &*self.identity;
        let (coordinator, is_new) = match self.coordinator.take() {
            Some(coordinator) => (coordinator, false),
            None => (self.client.reach_coordinator(group, true).await?.1, true),
        };
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(group_id(group))
            .with_member_id(member_id.clone())
            .with_member_epoch(self.epoch)
            .with_subscribed_topic_names((is_new && self.epoch != LEAVE_EPOCH).then(|| vec![topic_name(topic)]));
        let response = coordinator.send_within(&request, REQUEST_TIMEOUT).await?;
        let is_disabled = response.error_code == ResponseError::UnsupportedVersion.code();
        let hint = is_disabled.then_some("Share groups are disabled: run jackdaw feature upgrade share.version.");
        let message = response.error_message.as_deref().or(hint);
        ClientError::check(format!("share group {group}"), response.error_code, message)?;
        self.coordinator = Some(coordinator);
        Ok(response)
    }
}

/// Whether the error means that the coordinator no longer counts this member as part of the group.
fn is_removed(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch | ResponseError::GroupIdNotFound)
    )
}
