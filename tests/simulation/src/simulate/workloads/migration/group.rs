//! A classic group with one instance on each side. It moves forward in a rolling deployment, and back with or without a stop.
//!
//! - The local instance joins only after the source's has left or expired.
//! - An instance resumes at or after the last acknowledged commit, and never beyond what the group has read. Only a rolling
//!   rollback may repeat what the local instance has read.
//! - Local commits reach the source, and the local instance is removed when the source's returns. Otherwise the group stalls.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use jackdaw_chaos::external::ChaosClient;
use jackdaw_client::consumer::assignor;
use jackdaw_client::{Client, ClientError, all_committed_requests, committed_by_group, group_id, text, topic_name};
use jackdaw_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_protocol::messages::leave_group_request::MemberIdentity;
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, OffsetCommitRequest, OffsetFetchRequest, ResponseError,
    StrBytes, SyncGroupRequest,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::{Instant, sleep, timeout};

use super::{Checked, Side, State};
use crate::log;
use crate::plan::MIRRORED_TOPIC;
use crate::workloads::{fetch, retry};

pub(super) const GROUP: &str = "billing";
const NAME: &str = "the group";
const PARTITION: i32 = 0;
const SESSION_TIMEOUT_MS: i32 = 6_000;
const REBALANCE_TIMEOUT_MS: i32 = 2_000;
const FETCH_TIMEOUT: Duration = Duration::from_secs(1);
/// Longer than a stall, so that a commit does not overtake an abandoned attempt of the previous one.
const POLL_PAUSE: Duration = Duration::from_millis(300);

pub(super) async fn run(state: Rc<State>, seed: u64) -> Checked {
    let (mut random, most_read) = (StdRng::seed_from_u64(seed), Cell::new(0));
    let [mut old, mut new] = [Side::Source, Side::Local].map(|side| Member::new(&state, side, &most_read, seed));
    let until = |random: &mut StdRng| Instant::now() + Duration::from_millis(random.random_range(0..4_000));
    state.note_round(NAME, Side::Source, Instant::now());
    old.join().await?;
    loop {
        let end = until(&mut random);
        old.work(|| Instant::now() > end).await?;
        move_forward(&mut old, &mut new, until(&mut random), random.random_bool(0.2)).await?;
        let end = until(&mut random);
        new.work(|| state.is_stopping.get() || (Instant::now() > end && !state.is_final_move.get())).await?;
        if state.is_stopping.get() {
            return Ok(());
        }
        if random.random() {
            stop_and_move_back(&mut old, &mut new).await?
        } else {
            roll_back(&mut old, &mut new).await?
        }
    }
}

/// The old instance runs until the `end`, unless its session expires.
async fn move_forward(old: &mut Member<'_>, new: &mut Member<'_>, end: Instant, crashes: bool) -> Checked {
    log("the group moves forward");
    let has_joined = Cell::new(false);
    let ending = async {
        while Instant::now() < end {
            let is_late = has_joined.get();
            if !old.poll().await {
                break;
            } else if is_late {
                return Err("the group has members in both clusters after a forward move".to_owned());
            }
        }
        if !crashes {
            old.leave().await;
        }
        old.id = StrBytes::default();
        Ok(())
    };
    new.committed = 0;
    tokio::try_join!(ending, async { new.join().await.map(|()| has_joined.set(true)) })?;
    new.committed = old.committed;
    new.check_position()
}

async fn stop_and_move_back(old: &mut Member<'_>, new: &mut Member<'_>) -> Checked {
    log("the group stops, and waits for its commits at the source");
    new.leave().await;
    old.committed = new.committed;
    while retry(&mut old.client, committed).await < old.committed {
        sleep(POLL_PAUSE).await;
    }
    old.join().await
}

async fn roll_back(old: &mut Member<'_>, new: &mut Member<'_>) -> Checked {
    log("the group rolls back, and waits for the removal of its local member");
    let is_removed = Cell::new(false);
    let returning = async {
        old.join().await?;
        while !is_removed.get() {
            if !old.poll().await {
                old.join().await?;
            }
        }
        Checked::Ok(())
    };
    let ending = async {
        while new.poll().await {}
        new.leave().await;
        is_removed.set(true);
        Ok(())
    };
    tokio::try_join!(returning, ending).map(drop)
}

struct Member<'a> {
    state: &'a State,
    side: Side,
    client: ChaosClient,
    id: StrBytes,
    generation: i32,
    position: i64,
    /// The last acknowledged commit that it must not repeat.
    committed: i64,
    /// The highest position of both instances.
    most_read: &'a Cell<i64>,
}

impl<'a> Member<'a> {
    fn new(state: &'a State, side: Side, most_read: &'a Cell<i64>, seed: u64) -> Member<'a> {
        let (client, id) = (state.client(side, seed), StrBytes::default());
        Member { state, side, client, id, generation: -1, position: 0, committed: 0, most_read }
    }

    /// Completes at least one round that reads records.
    async fn work(&mut self, is_done: impl Fn() -> bool) -> Checked {
        loop {
            let (began, before) = (Instant::now(), self.position);
            if !self.poll().await {
                self.join().await?;
            } else if self.state.is_stopping.get() {
                return Ok(());
            } else if self.position > before {
                self.state.note_round(NAME, self.side, began);
                if is_done() {
                    return Ok(());
                }
            }
        }
    }

    /// Joins, and resumes at the committed offset.
    async fn join(&mut self) -> Checked {
        let subscription = assignor::subscription(&[MIRRORED_TOPIC])?;
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(GROUP))
            .with_session_timeout_ms(SESSION_TIMEOUT_MS)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_protocol_type(text("consumer"))
            .with_protocols(vec![
                JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(subscription),
            ]);
        let id = &mut self.id;
        let joining = retry(&mut self.client, async |client| {
            let coordinator = client.coordinator(GROUP).await?;
            let joined = coordinator.send(&request.clone().with_member_id(id.clone())).await?;
            match ResponseError::try_from_code(joined.error_code) {
                None | Some(ResponseError::MemberIdRequired) => *id = joined.member_id,
                Some(ResponseError::UnknownMemberId) => *id = StrBytes::default(),
                Some(_) => {}
            }
            ClientError::check("join", joined.error_code, None)?;
            let sync = SyncGroupRequest::default()
                .with_group_id(group_id(GROUP))
                .with_generation_id(joined.generation_id)
                .with_member_id(id.clone())
                .with_protocol_type(joined.protocol_type)
                .with_protocol_name(joined.protocol_name);
            ClientError::check("sync", coordinator.send(&sync).await?.error_code, None)?;
            Ok((joined.generation_id, committed(client).await?))
        });
        (self.generation, self.position) = joining.await;
        log(&format!("the group resumes at {:?} from offset {}", self.side, self.position));
        self.check_position()
    }

    fn check_position(&self) -> Checked {
        let (Member { side, position, committed, .. }, most_read) = (self, self.most_read.get());
        if position < committed {
            Err(format!("the group repeats records: it resumes at {side:?} from {position}, not {committed}"))
        } else if *position > most_read {
            Err(format!("the group skips records: it resumes at {side:?} from {position}, not {most_read}"))
        } else {
            Ok(())
        }
    }

    /// Reads, sends a heartbeat, and commits. Returns whether it is still a member.
    async fn poll(&mut self) -> bool {
        let fetching = async { fetch(self.client.get().await?, MIRRORED_TOPIC, PARTITION, self.position).await };
        match timeout(FETCH_TIMEOUT, fetching).await {
            Ok(Ok(batches)) if !batches.is_empty() => {
                self.position = batches[batches.len() - 1].header().last_offset() + 1
            }
            // That broker may have been deposed.
            _ => self.client.forget(),
        }
        self.most_read.set(self.most_read.get().max(self.position));
        let heartbeat = HeartbeatRequest::default()
            .with_group_id(group_id(GROUP))
            .with_generation_id(self.generation)
            .with_member_id(self.id.clone());
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(PARTITION)
            .with_committed_offset(self.position);
        let topic = OffsetCommitRequestTopic::default().with_name(topic_name(MIRRORED_TOPIC));
        let commit = OffsetCommitRequest::default()
            .with_group_id(group_id(GROUP))
            .with_generation_id_or_member_epoch(self.generation)
            .with_member_id(self.id.clone())
            .with_topics(vec![topic.with_partitions(vec![partition])]);
        let committing = retry(&mut self.client, async |client| {
            let coordinator = client.coordinator(GROUP).await?;
            Ok(is_member(coordinator.send(&heartbeat).await?.error_code)?
                && is_member(coordinator.send(&commit).await?.topics[0].partitions[0].error_code)?)
        });
        let is_member = committing.await;
        if is_member {
            self.committed = self.position;
            sleep(POLL_PAUSE).await;
        }
        is_member
    }

    async fn leave(&mut self) {
        let member = MemberIdentity::default().with_member_id(std::mem::take(&mut self.id));
        let request = LeaveGroupRequest::default().with_group_id(group_id(GROUP)).with_members(vec![member]);
        retry(&mut self.client, async |client| {
            is_member(client.coordinator(GROUP).await?.send(&request).await?.error_code)
        })
        .await;
    }
}

fn is_member(error_code: i16) -> Result<bool, ClientError> {
    use ResponseError::{IllegalGeneration, RebalanceInProgress, UnknownMemberId};
    match ResponseError::try_from_code(error_code) {
        Some(IllegalGeneration | RebalanceInProgress | UnknownMemberId) => Ok(false),
        _ => ClientError::check(NAME, error_code, None).map(|()| true),
    }
}

/// The committed offset, or 0 without one.
async fn committed(client: &Client) -> Result<i64, ClientError> {
    let coordinator = client.coordinator(GROUP).await?;
    let request = all_committed_requests(coordinator.version::<OffsetFetchRequest>()?, &[GROUP]).remove(0);
    let (_, offsets) = committed_by_group(&request, coordinator.send(&request).await?).remove(0);
    Ok(offsets?.get(&(MIRRORED_TOPIC.to_owned(), PARTITION)).copied().unwrap_or(0))
}
