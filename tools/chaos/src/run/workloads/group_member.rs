//! The built-in consumer group. Members join, resume from the committed offsets, commit in their generation, and leave or crash.
//!
//! The history records every commit and the offsets that each member fetched from the coordinator. The checker can therefore detect a
//! committed offset that moved backwards, and a record that the group skipped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use jackdaw_client::consumer::assignor;
use jackdaw_client::{ClientError, group_id, text};
use jackdaw_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_protocol::messages::leave_group_request::MemberIdentity;
use jackdaw_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, ResponseError, StrBytes, SyncGroupRequest,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::client::{ATTEMPT, attempt, late};
use super::consumer::{self, COMMIT_EVERY, Consumer};
use super::history::{Process, Recorder};
use super::load::{Key, Load};

pub(crate) const GROUP: &str = "members";
const SESSION_TIMEOUT_MS: i32 = 10_000;
const REBALANCE_TIMEOUT_MS: i32 = 10_000;
pub(crate) const HEARTBEAT: Duration = Duration::from_secs(1);
/// Joining waits for all other members; whoever does not come is left out after the rebalance timeout.
const JOIN: Duration = Duration::from_secs(15);
pub(crate) const PAUSE: Duration = Duration::from_millis(100);
/// Seconds until a member is replaced.
pub(super) const LIFE: std::ops::Range<u64> = 15..40;
const PROTOCOL_TYPE: &str = "consumer";
const PROTOCOL: &str = "range";

/// One member and its place in the group.
pub(crate) struct Member {
    group: &'static str,
    /// Of the whole group.
    keys: Vec<Key>,
    pub(crate) consumer: Consumer,
    id: StrBytes,
    random: StdRng,
    /// When it makes room for another, unless all it has to do is to come to the end.
    dies: Instant,
    enough: Arc<AtomicBool>,
}

/// Reads as a member until told to stop.
pub(crate) async fn run(number: u32, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    let process = recorder.process(number, Some(GROUP));
    recorder.group(GROUP, &load.keys);
    let mut member = Member::new(GROUP, &load.keys, &load, number);
    while !stop.load(Ordering::Relaxed) {
        if member.joined().await {
            if member.begin(&process).await {
                member.work(&process, &stop).await;
            } else {
                tokio::time::sleep(PAUSE).await;
            }
        }
        member.make_room().await;
    }
    member.leave().await;
}

impl Member {
    pub(crate) fn new(group: &'static str, keys: &[Key], load: &Load, number: u32) -> Member {
        let mut random = StdRng::seed_from_u64(load.seed ^ u64::from(number) << 16);
        let consumer = Consumer::new(&load.bootstrap, u64::from(number), Vec::new());
        let dies = Instant::now() + Duration::from_secs(random.random_range(LIFE));
        let (keys, enough) = (keys.to_vec(), Arc::clone(&load.enough));
        Member { group, keys, consumer, id: StrBytes::default(), random, dies, enough }
    }

    /// Whether its time has come.
    pub(crate) fn is_old(&self) -> bool {
        Instant::now() > self.dies && !self.enough.load(Ordering::Relaxed)
    }

    /// If its time has come, another one takes its place.
    pub(crate) async fn make_room(&mut self) {
        if !self.is_old() {
            return;
        }
        // Half of them say goodbye; the group finds out by itself about the others.
        if self.random.random_bool(0.5) {
            self.leave().await;
        }
        self.id = StrBytes::default();
        self.dies = Instant::now() + Duration::from_secs(self.random.random_range(LIFE));
    }

    /// Joins, or joins again; whether it has a place now.
    pub(crate) async fn joined(&mut self) -> bool {
        match tokio::time::timeout(JOIN, self.join()).await.unwrap_or_else(|_| Err(late(JOIN))) {
            Ok(()) => true,
            Err(error) => {
                self.failed(&error).await;
                false
            }
        }
    }

    /// Joins, or joins again, and takes over the keys that are ours now.
    async fn join(&mut self) -> Result<(), ClientError> {
        let topics: Vec<&str> = self.keys.first().iter().map(|key| key.topic.as_str()).collect();
        let metadata = assignor::subscription(&topics).map_err(encode)?;
        let protocol = JoinGroupRequestProtocol::default().with_name(text(PROTOCOL)).with_metadata(metadata);
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(self.group))
            .with_session_timeout_ms(SESSION_TIMEOUT_MS)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_member_id(self.id.clone())
            .with_protocol_type(text(PROTOCOL_TYPE))
            .with_protocols(vec![protocol]);
        let coordinator = attempt(async { self.consumer.client.get().await?.coordinator(self.group).await }).await?;
        let answer = coordinator.send_within(&request, JOIN).await?;
        if !answer.member_id.is_empty() {
            // It comes with the refusal of those who have none (KIP-394).
            self.id = answer.member_id.clone();
        }
        ClientError::check("join", answer.error_code, None)?;
        let assignments = if answer.leader == answer.member_id { self.assign(&answer)? } else { BTreeMap::new() };
        let generation = answer.generation_id;
        let one = |(member, bytes): (String, Bytes)| {
            SyncGroupRequestAssignment::default().with_member_id(StrBytes::from_string(member)).with_assignment(bytes)
        };
        let request = SyncGroupRequest::default()
            .with_group_id(group_id(self.group))
            .with_generation_id(generation)
            .with_member_id(self.id.clone())
            .with_protocol_type(Some(text(PROTOCOL_TYPE)))
            .with_protocol_name(Some(text(PROTOCOL)))
            .with_assignments(assignments.into_iter().map(one).collect());
        let answer = coordinator.send_within(&request, JOIN).await?;
        ClientError::check("sync", answer.error_code, None)?;
        let given = assignor::assigned_partitions(&answer.assignment).map_err(encode)?;
        let is_ours = |key: &&Key| given.get(&key.topic).is_some_and(|partitions| partitions.contains(&key.partition));
        let keys = self.keys.iter().filter(is_ours).cloned().collect();
        self.consumer.take(keys, self.id.clone(), generation);
        Ok(())
    }

    /// As the leader: who gets what.
    fn assign(&self, answer: &JoinGroupResponse) -> Result<BTreeMap<String, Bytes>, ClientError> {
        let mut members = BTreeMap::new();
        for member in &answer.members {
            let topics = assignor::subscribed_topics(&member.metadata).map_err(encode)?;
            members.insert(member.member_id.to_string(), topics);
        }
        let mut counts: BTreeMap<String, i32> = BTreeMap::new();
        for key in &self.keys {
            *counts.entry(key.topic.clone()).or_default() += 1;
        }
        let assigned = assignor::range(&members, &counts).into_iter();
        assigned.map(|(member, keys)| Ok((member, assignor::assignment_bytes(&keys).map_err(encode)?))).collect()
    }

    /// Goes where the group had committed; false if nobody says where that is.
    async fn begin(&mut self, process: &Process<'_>) -> bool {
        process.crash();
        process.assign(&self.consumer.names(), false);
        self.consumer.keys_are_none() || consumer::resume(process, self.group, &mut self.consumer).await
    }

    /// Reads and commits until it has to join again, or its time is up.
    async fn work(&mut self, process: &Process<'_>, stop: &AtomicBool) {
        let (mut committed, mut beaten) = (Instant::now(), Instant::now());
        while !stop.load(Ordering::Relaxed) && !self.is_old() {
            if self.consumer.keys_are_none() || consumer::poll(process, &mut self.consumer).await.is_some() {
                tokio::time::sleep(PAUSE).await;
            }
            let mut done = Ok(());
            if committed.elapsed() > COMMIT_EVERY && !self.consumer.keys_are_none() {
                done = consumer::commit(process, self.group, &mut self.consumer).await;
                committed = Instant::now();
            }
            if done.is_ok() && beaten.elapsed() > HEARTBEAT {
                done = self.heartbeat().await;
                beaten = Instant::now();
                let rebalances = Some(ResponseError::RebalanceInProgress);
                if done.as_ref().err().and_then(ClientError::code) == rebalances && !self.consumer.keys_are_none() {
                    // What was read so far need not be read again.
                    let _ = consumer::commit(process, self.group, &mut self.consumer).await;
                }
            }
            if let Err(error) = done
                && self.failed(&error).await
            {
                return;
            }
        }
    }

    pub(crate) async fn heartbeat(&mut self) -> Result<(), ClientError> {
        let (id, generation) = self.consumer.membership();
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(self.group))
            .with_generation_id(generation)
            .with_member_id(id);
        let asked = async {
            let answer = self.consumer.client.get().await?.coordinator(self.group).await?.send(&request).await?;
            ClientError::check("heartbeat", answer.error_code, None)
        };
        attempt(asked).await
    }

    /// Learns from an error; whether the place in the group is lost, or there was none.
    pub(crate) async fn failed(&mut self, error: &ClientError) -> bool {
        match error.code() {
            Some(ResponseError::MemberIdRequired) => return true,
            Some(ResponseError::RebalanceInProgress | ResponseError::IllegalGeneration) => return true,
            Some(ResponseError::UnknownMemberId) => {
                self.id = StrBytes::default();
                return true;
            }
            _ => self.consumer.client.forget(),
        }
        tokio::time::sleep(PAUSE).await;
        false
    }

    pub(crate) async fn leave(&mut self) {
        if self.id.is_empty() {
            return;
        }
        let request = LeaveGroupRequest::default()
            .with_group_id(group_id(self.group))
            .with_members(vec![MemberIdentity::default().with_member_id(self.id.clone())]);
        let left = tokio::time::timeout(ATTEMPT, async {
            self.consumer.client.get().await?.coordinator(self.group).await?.send(&request).await
        });
        // If nobody hears it, the session ends it.
        let _ = left.await;
    }
}

fn encode(reason: String) -> ClientError {
    ClientError::Encode { api: "JoinGroup", reason }
}
