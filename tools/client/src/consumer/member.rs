//! A member of a classic consumer group: joins, beats, commits, leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use jackdaw_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_protocol::messages::leave_group_request::MemberIdentity;
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest, ResponseError,
    StrBytes, SyncGroupRequest,
};
use tokio::time::Instant;

use super::assignor;
use super::subscription::{Subscription, TopicPartition, by_topic};
use crate::{ANSWER_TIMEOUT, Client, ClientError, Connection, Offsets, committed, group_id, text, topic_name};

const SESSION_TIMEOUT: Duration = Duration::from_secs(45);
const REBALANCE_TIMEOUT: Duration = Duration::from_secs(60);
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(3);
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// How long a heartbeat or a commit may take. A connection may be dead without a word, and the session lasts a while.
const PROMPT: Duration = Duration::from_secs(10);
/// After so long without an answer, it is looked whether another broker coordinates the group.
const SILENCE: Duration = Duration::from_secs(3);
/// How long joining may fail in a row.
const JOIN_PATIENCE: Duration = Duration::from_secs(120);
const PROTOCOL_TYPE: &str = "consumer";
const PROTOCOL: &str = "range";

/// Our membership in a group.
pub struct Member {
    client: Arc<Client>,
    group: String,
    topics: BTreeSet<String>,
    member_id: StrBytes,
    generation: i32,
    coordinator: Option<Coordinator>,
    /// As the leader: how many partitions the topics of the group had when they were given out.
    counts: BTreeMap<String, i32>,
    /// The offsets of the last successful commit.
    last_committed: Offsets,
}

/// The broker that coordinates the group. The connection is ours alone: a late answer there, as to a join, holds up
/// neither another question nor a login.
#[derive(Clone)]
struct Coordinator {
    node: i32,
    connection: Arc<Connection>,
}

/// What a heartbeat or commit shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberState {
    /// All is well.
    Member,
    /// The group is rebalancing, or forgot us: join again.
    JoinAgain,
}

impl Member {
    pub fn new(client: &Arc<Client>, group: &str, topics: BTreeSet<String>) -> Member {
        Member {
            client: Arc::clone(client),
            group: group.to_owned(),
            topics,
            member_id: StrBytes::default(),
            generation: -1,
            coordinator: None,
            counts: BTreeMap::new(),
            last_committed: Offsets::new(),
        }
    }

    pub fn is_subscribed(&self, topic: &str) -> bool {
        self.topics.contains(topic)
    }

    /// Joins the group, or joins it again; returns the partitions that are ours.
    pub async fn join(&mut self) -> Result<Vec<TopicPartition>, ClientError> {
        let mut deadline = Instant::now() + JOIN_PATIENCE;
        loop {
            let error = match self.try_join().await {
                Ok(partitions) => return Ok(partitions),
                Err(error) => error,
            };
            match error.code() {
                // The id comes with the error (KIP-394); `try_join` keeps it.
                Some(ResponseError::MemberIdRequired) => continue,
                Some(ResponseError::UnknownMemberId) => self.member_id = StrBytes::default(),
                Some(ResponseError::RebalanceInProgress | ResponseError::IllegalGeneration) => {}
                _ if error.is_retriable() => self.coordinator = None,
                _ => return Err(error),
            }
            if matches!(error, ClientError::Timeout { api: "JoinGroup", .. }) {
                // The others finish what they are at before they join: however long that takes, it is no failure.
                deadline = Instant::now() + JOIN_PATIENCE;
            }
            if Instant::now() > deadline {
                return Err(error);
            }
            tokio::time::sleep(RETRY_BACKOFF).await;
        }
    }

    async fn try_join(&mut self) -> Result<Vec<TopicPartition>, ClientError> {
        let topics: Vec<&str> = self.topics.iter().map(String::as_str).collect();
        let metadata = assignor::subscription(&topics).map_err(encode_error)?;
        let protocol = JoinGroupRequestProtocol::default().with_name(text(PROTOCOL)).with_metadata(metadata);
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_session_timeout_ms(SESSION_TIMEOUT.as_millis() as i32)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT.as_millis() as i32)
            .with_member_id(self.member_id.clone())
            .with_protocol_type(text(PROTOCOL_TYPE))
            .with_protocols(vec![protocol]);
        let coordinator = self.coordinator().await?;
        let joining = coordinator.connection.send_within(&request, REBALANCE_TIMEOUT + ANSWER_TIMEOUT);
        // Nothing is answered there before that: a caller that waits no longer asks on another connection.
        self.coordinator = None;
        let answer = self.while_coordinating(&coordinator, joining).await?;
        self.coordinator = Some(coordinator.clone());
        if !answer.member_id.is_empty() {
            self.member_id = answer.member_id.clone();
        }
        ClientError::check(self.what(), answer.error_code, None)?;
        self.generation = answer.generation_id;
        self.counts.clear();
        let assignments = if answer.leader == answer.member_id { self.assign(&answer).await? } else { BTreeMap::new() };
        self.coordinator = None;
        let partitions = self.sync(&coordinator, assignments).await?;
        self.coordinator = Some(coordinator);
        Ok(partitions)
    }

    /// As the leader: who gets what.
    async fn assign(&mut self, answer: &JoinGroupResponse) -> Result<BTreeMap<String, Bytes>, ClientError> {
        let mut members = BTreeMap::new();
        for member in &answer.members {
            // A member whose wishes cannot be read gets nothing, and the others are not held up.
            let topics = assignor::subscribed_topics(&member.metadata).unwrap_or_default();
            members.insert(member.member_id.to_string(), topics);
        }
        let wanted: BTreeSet<&str> = members.values().flatten().map(String::as_str).collect();
        let counts = self.client.partition_counts(&Vec::from_iter(wanted.iter().copied())).await?;
        let mut encoded = BTreeMap::new();
        for (member, assignment) in assignor::range(&members, &counts) {
            encoded.insert(member, assignor::assignment_bytes(&assignment).map_err(encode_error)?);
        }
        self.counts = wanted.iter().map(|&name| (name.to_owned(), counts.get(name).copied().unwrap_or(0))).collect();
        Ok(encoded)
    }

    /// Requests a rebalance if a pattern matches other topics now, or, as the leader, if the group's topics have grown.
    pub async fn check_topics(&mut self, subscription: &Subscription) -> MemberState {
        if subscription.matcher.is_some()
            && let Ok(existing) = subscription.topics(&self.client).await
        {
            let topics: BTreeSet<String> = existing.into_keys().chain(subscription.names.iter().cloned()).collect();
            if topics != self.topics {
                self.topics = topics;
                return MemberState::JoinAgain;
            }
        }
        if self.counts.is_empty() {
            return MemberState::Member;
        }
        let names: Vec<&str> = self.counts.keys().map(String::as_str).collect();
        let now = self.client.partition_counts(&names).await.unwrap_or_default();
        let has_grown = now.iter().any(|(name, &count)| self.counts.get(name).is_some_and(|&before| count > before));
        if has_grown { MemberState::JoinAgain } else { MemberState::Member }
    }

    async fn sync(
        &self,
        coordinator: &Coordinator,
        assignments: BTreeMap<String, Bytes>,
    ) -> Result<Vec<TopicPartition>, ClientError> {
        let one = |(member, bytes): (String, Bytes)| {
            SyncGroupRequestAssignment::default().with_member_id(StrBytes::from_string(member)).with_assignment(bytes)
        };
        let request = SyncGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.generation)
            .with_member_id(self.member_id.clone())
            .with_protocol_type(Some(text(PROTOCOL_TYPE)))
            .with_protocol_name(Some(text(PROTOCOL)))
            .with_assignments(assignments.into_iter().map(one).collect());
        let syncing = coordinator.connection.send_within(&request, REBALANCE_TIMEOUT + ANSWER_TIMEOUT);
        let answer = self.while_coordinating(coordinator, syncing).await?;
        ClientError::check(self.what(), answer.error_code, None)?;
        let assigned = assignor::assigned_partitions(&answer.assignment).map_err(|reason| ClientError::Garbled {
            address: coordinator.connection.address().to_owned(),
            api: "SyncGroup",
            reason,
        })?;
        let subscribed = assigned.iter().filter(|(topic, _)| self.topics.contains(*topic));
        Ok(subscribed.flat_map(|(topic, indexes)| indexes.iter().map(move |&index| (topic.clone(), index))).collect())
    }

    /// Says that we are alive.
    pub async fn heartbeat(&mut self) -> Result<MemberState, ClientError> {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.generation)
            .with_member_id(self.member_id.clone());
        let answered = match self.coordinator().await {
            Ok(coordinator) => {
                let beating = coordinator.connection.send_within(&request, PROMPT);
                self.while_coordinating(&coordinator, beating).await
            }
            Err(error) => Err(error),
        };
        let checked = answered.and_then(|answer| ClientError::check(self.what(), answer.error_code, None));
        self.state_after(checked)
    }

    /// Stores where we stand: the next offset of each partition.
    pub async fn commit(&mut self, positions: &Offsets) -> Result<MemberState, ClientError> {
        let committed = self.try_commit(positions).await;
        self.state_after(committed)
    }

    /// The same, for good: whoever reads next begins there. Tries again while the coordinator moves.
    pub async fn commit_last(&mut self, positions: &Offsets) -> Result<(), ClientError> {
        // A run that ends during a rebalance has committed before it, and the coordinator would reject this commit.
        if *positions == self.last_committed {
            return Ok(());
        }
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        loop {
            match self.try_commit(positions).await {
                Err(error) if error.is_retriable() && Instant::now() < deadline => {
                    self.coordinator = None;
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
                committed => return committed,
            }
        }
    }

    async fn try_commit(&mut self, positions: &Offsets) -> Result<(), ClientError> {
        if positions.is_empty() {
            return Ok(());
        }
        let partition = |(index, offset): (i32, i64)| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(index)
                .with_committed_offset(offset)
                .with_committed_metadata(Some(StrBytes::default()))
        };
        let topics = by_topic(positions).into_iter().map(|(name, offsets)| {
            OffsetCommitRequestTopic::default()
                .with_name(topic_name(name))
                .with_partitions(offsets.into_iter().map(partition).collect())
        });
        let request = OffsetCommitRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.member_id.clone())
            .with_topics(topics.collect());
        let coordinator = self.coordinator().await?;
        let committing = coordinator.connection.send_within(&request, PROMPT);
        let answer = self.while_coordinating(&coordinator, committing).await?;
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.try_for_each(|partition| {
            ClientError::check(format!("commit of {}", self.what()), partition.error_code, None)
        })?;
        self.last_committed.clone_from(positions);
        Ok(())
    }

    /// The committed offset of each partition that has one.
    pub async fn committed(&mut self, partitions: &[TopicPartition]) -> Result<Offsets, ClientError> {
        let mut offsets = Offsets::new();
        for of_topic in partitions.chunk_by(|left, right| left.0 == right.0) {
            let indexes: Vec<i32> = of_topic.iter().map(|(_, index)| *index).collect();
            offsets.append(&mut self.committed_in(&of_topic[0].0, &indexes).await?);
        }
        Ok(offsets)
    }

    async fn committed_in(&mut self, topic: &str, partitions: &[i32]) -> Result<Offsets, ClientError> {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        loop {
            let asked = match self.coordinator().await {
                Ok(coordinator) => {
                    let asking = committed(&coordinator.connection, &self.group, Some((topic, partitions)));
                    self.while_coordinating(&coordinator, asking).await
                }
                Err(error) => Err(error),
            };
            match asked {
                Err(error) if error.is_retriable() && Instant::now() < deadline => {
                    self.coordinator = None;
                    tokio::time::sleep(RETRY_BACKOFF).await;
                }
                asked => return asked,
            }
        }
    }

    /// Leaves, so that the others need not wait for our session to end.
    pub async fn leave(&mut self) -> Result<(), ClientError> {
        if self.member_id.is_empty() {
            return Ok(());
        }
        let coordinator = self.coordinator().await?.connection;
        let request = LeaveGroupRequest::default().with_group_id(group_id(&self.group));
        let request = if coordinator.version::<LeaveGroupRequest>()? >= 3 {
            request.with_members(vec![MemberIdentity::default().with_member_id(self.member_id.clone())])
        } else {
            request.with_member_id(self.member_id.clone())
        };
        let answer = coordinator.send(&request).await?;
        self.member_id = StrBytes::default();
        ClientError::check(self.what(), answer.error_code, None)
    }

    fn state_after(&mut self, checked: Result<(), ClientError>) -> Result<MemberState, ClientError> {
        let Err(error) = checked else { return Ok(MemberState::Member) };
        match error.code() {
            Some(ResponseError::RebalanceInProgress | ResponseError::IllegalGeneration) => Ok(MemberState::JoinAgain),
            Some(ResponseError::UnknownMemberId | ResponseError::FencedInstanceId) => {
                self.member_id = StrBytes::default();
                Ok(MemberState::JoinAgain)
            }
            _ if error.is_retriable() => {
                // The coordinator moved or is away; the session lasts a while.
                self.coordinator = None;
                Ok(MemberState::Member)
            }
            _ => Err(error),
        }
    }

    async fn coordinator(&mut self) -> Result<Coordinator, ClientError> {
        if let Some(open) = self.coordinator.as_ref().filter(|coordinator| coordinator.connection.is_open()) {
            return Ok(open.clone());
        }
        let (node, connection) = self.client.reach_coordinator(&self.group, true).await?;
        let found = Coordinator { node, connection };
        self.coordinator = Some(found.clone());
        Ok(found)
    }

    /// Waits for an answer as long as this broker is the coordinator: it may be frozen, and another one have taken over.
    async fn while_coordinating<T>(
        &self,
        coordinator: &Coordinator,
        asked: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        let mut asked = pin!(asked);
        loop {
            tokio::select! {
                answer = &mut asked => return answer,
                () = tokio::time::sleep(SILENCE) => {}
            }
            if let Ok(node) = self.client.find_coordinator(&self.group).await
                && node != coordinator.node
            {
                let code = ResponseError::NotCoordinator.code();
                return Err(ClientError::kafka(self.what(), code, Some("the coordinator has moved to another broker")));
            }
        }
    }

    fn what(&self) -> String {
        format!("group {}", self.group)
    }
}

fn encode_error(reason: String) -> ClientError {
    ClientError::Encode { api: "JoinGroup", reason }
}
