//! The built-in KIP-848 consumer group. Members consume what the coordinator assigns, commit in their epoch, and leave or crash.
//!
//! The history records each change of a member's epoch or assignment, in addition to its polls and commits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jackdaw_checker::entry::{self, Function, Micro};
use jackdaw_client::{ClientError, group_id, text, topic_name};
use jackdaw_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use jackdaw_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, ResponseError, StrBytes,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

use super::client::attempt;
use super::consumer::{self, COMMIT_EVERY, Consumer};
use super::group_member::{LIFE, PAUSE};
use super::history::{Process, Recorder};
use super::load::{Key, Load};

pub(crate) const GROUP: &str = "kip-848";
const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
const REBALANCE_TIMEOUT_MS: i32 = 10_000;

/// Runs one member after another until `stop` is set.
pub(crate) async fn run(number: u32, load: Arc<Load>, recorder: Arc<Recorder>, stop: Arc<AtomicBool>) {
    let process = recorder.process(number, Some(GROUP));
    recorder.group(GROUP, &load.keys);
    let mut random = StdRng::seed_from_u64(load.seed ^ u64::from(number) << 16);
    let is_stopped = || stop.load(Ordering::Relaxed);
    while !is_stopped() {
        let mut member = Member::new(&load, &process, random.random());
        let ends = Instant::now() + Duration::from_secs(random.random_range(LIFE));
        while !is_stopped() && (Instant::now() < ends || load.enough.load(Ordering::Relaxed)) {
            member.step().await;
        }
        // The other half crash, and the coordinator has to time them out.
        if is_stopped() || random.random_bool(0.5) {
            member.leave().await;
        }
    }
}

struct Member<'a> {
    load: &'a Load,
    process: &'a Process<'a>,
    consumer: Consumer,
    id: StrBytes,
    epoch: i32,
    /// The topic's id is known from the first assignment that is not empty.
    topic_id: Uuid,
    owned: BTreeSet<i32>,
    /// Whether the consumer's positions were loaded from the committed offsets since the assignment changed.
    has_positions: bool,
    /// After an error, the next heartbeat repeats every field, and its response the assignment.
    needs_full_heartbeat: bool,
    must_report_owned: bool,
    heartbeat_at: Instant,
    commit_at: Instant,
}

impl<'a> Member<'a> {
    fn new(load: &'a Load, process: &'a Process<'a>, seed: u64) -> Member<'a> {
        Member {
            load,
            process,
            consumer: Consumer::new(&load.bootstrap, seed, Vec::new()),
            id: StrBytes::from_string(format!("member-{seed:016x}")),
            epoch: JOIN_EPOCH,
            topic_id: Uuid::nil(),
            owned: BTreeSet::new(),
            has_positions: false,
            needs_full_heartbeat: true,
            must_report_owned: false,
            heartbeat_at: Instant::now(),
            commit_at: Instant::now(),
        }
    }

    /// Sends a heartbeat if one is due, and otherwise consumes.
    async fn step(&mut self) {
        if Instant::now() >= self.heartbeat_at {
            self.heartbeat().await;
        } else if self.owned.is_empty() {
            tokio::time::sleep(PAUSE).await;
        } else if !self.has_positions {
            self.has_positions = consumer::resume(self.process, GROUP, &mut self.consumer).await;
            if !self.has_positions {
                tokio::time::sleep(PAUSE).await;
            }
        } else if Instant::now() >= self.commit_at {
            self.commit().await;
        } else if consumer::poll(self.process, &mut self.consumer).await.is_some() {
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn commit(&mut self) {
        if self.has_positions && consumer::commit(self.process, GROUP, &mut self.consumer).await.is_err() {
            self.consumer.client.forget();
        }
        self.commit_at = Instant::now() + COMMIT_EVERY;
    }

    async fn heartbeat(&mut self) {
        let request = self.request();
        let result = self.send(&request).await;
        self.heartbeat_at = Instant::now() + PAUSE;
        self.needs_full_heartbeat = true;
        let Ok(response) = result else { return self.consumer.client.forget() };
        match ResponseError::try_from_code(response.error_code) {
            None => self.apply(response).await,
            Some(
                ResponseError::NotCoordinator
                | ResponseError::CoordinatorNotAvailable
                | ResponseError::CoordinatorLoadInProgress,
            ) => self.consumer.client.forget(),
            Some(error) => {
                if !matches!(error, ResponseError::UnknownMemberId | ResponseError::FencedMemberEpoch) {
                    let what = "a heartbeat got an error that is fatal for Kafka's Java consumer";
                    let error = ClientError::kafka(what, response.error_code, response.error_message.as_deref());
                    self.process.complain(&error.to_string());
                }
                self.epoch = JOIN_EPOCH;
                self.take(BTreeSet::new());
            }
        }
    }

    /// The next heartbeat. Like Kafka's clients, it omits what has not changed.
    fn request(&self) -> ConsumerGroupHeartbeatRequest {
        let mut request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id(GROUP))
            .with_member_id(self.id.clone())
            .with_member_epoch(self.epoch);
        if self.needs_full_heartbeat {
            request.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
            request.subscribed_topic_names =
                Some(self.load.keys.iter().take(1).map(|key| topic_name(&key.topic)).collect());
            request.server_assignor = Some(text(if self.load.seed.is_multiple_of(4) { "range" } else { "uniform" }));
        }
        if self.needs_full_heartbeat || self.must_report_owned {
            let partitions = self.owned.iter().copied().collect();
            let topic = TopicPartitions::default().with_topic_id(self.topic_id).with_partitions(partitions);
            request.topic_partitions = Some(if self.owned.is_empty() { Vec::new() } else { vec![topic] });
        }
        request
    }

    async fn send(
        &mut self,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Result<ConsumerGroupHeartbeatResponse, ClientError> {
        attempt(async { self.consumer.client.get().await?.coordinator(GROUP).await?.send(request).await }).await
    }

    /// Records and applies a successful response.
    async fn apply(&mut self, response: ConsumerGroupHeartbeatResponse) {
        let mut assigned = self.owned.clone();
        if let Some(assignment) = response.assignment {
            self.topic_id = assignment.topic_partitions.first().map_or(self.topic_id, |topic| topic.topic_id);
            assigned = assignment.topic_partitions.into_iter().flat_map(|topic| topic.partitions).collect();
        }
        let is_reassigned = assigned != self.owned;
        if is_reassigned || response.member_epoch != self.epoch {
            let member = entry::Member {
                id: self.id.to_string(),
                epoch: response.member_epoch,
                keys: self.keys(&assigned).into_iter().map(|key| key.name).collect(),
                joined: self.epoch == JOIN_EPOCH,
            };
            self.process.invoke(Function::Observe, Vec::new());
            self.process.ok(Function::Observe, vec![Micro::Member(member)]);
        }
        self.epoch = response.member_epoch;
        self.consumer.set_generation(self.epoch);
        self.needs_full_heartbeat = false;
        self.must_report_owned = is_reassigned;
        if is_reassigned {
            // The next owner continues from this commit, which precedes the heartbeat that confirms the revocation.
            self.commit().await;
            self.take(assigned);
            self.heartbeat_at = Instant::now();
        } else {
            let interval = Duration::from_millis(u64::try_from(response.heartbeat_interval_ms).unwrap_or(0));
            self.heartbeat_at = Instant::now() + interval.max(PAUSE);
        }
    }

    fn keys(&self, partitions: &BTreeSet<i32>) -> Vec<Key> {
        self.load.keys.iter().filter(|key| partitions.contains(&key.partition)).cloned().collect()
    }

    /// Replaces the assignment. All partitions restart from their committed offsets.
    fn take(&mut self, partitions: BTreeSet<i32>) {
        let keys = self.keys(&partitions);
        self.consumer.take(keys, self.id.clone(), self.epoch);
        (self.owned, self.has_positions) = (partitions, false);
        self.process.crash();
        self.process.assign(&self.consumer.names(), false);
    }

    async fn leave(mut self) {
        if self.epoch != JOIN_EPOCH {
            self.commit().await;
            (self.epoch, self.needs_full_heartbeat, self.must_report_owned) = (LEAVE_EPOCH, false, false);
            let request = self.request();
            // If this fails, the session times out.
            let _ = self.send(&request).await;
        }
    }
}
