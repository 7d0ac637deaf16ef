//! The client of the share coordinators, for the leaders of partitions and for the group coordinator.
//!
//! A command goes directly to this broker's coordinator, or to another broker (`remote`). It is retried through failovers.
//! `jobs` initializes, alters and deletes the state of a group, `lag` reads its start offsets, and `truncation` rewinds
//! state whose log has lost records.
//!
//! The share coordinator (`broker/core/src/share/coordinator.rs`) is a third state machine of `coordinator`. It stores
//! each share partition in `__share_group_state` as a snapshot and updates, in Kafka's formats. Leaders and group
//! coordinators call it through this module, which merges concurrent commands for one remote coordinator and group into
//! a request, on a connection of its own.
//!
//! A share group (`broker/core/src/group/share.rs`) changes its state in jobs, one at a time: it stores the intent in
//! `__consumer_offsets`, calls the share coordinators (`share/state/jobs.rs`), and stores the outcome. The next job
//! completes whatever a failure left undone.
//!
//! # Invariants
//!
//! - A partition is assigned only while it is recorded as initialized. A group is deleted only after its state.
//! - Only AlterShareGroupOffsets, a mirror, and a leader that lacks offsets which the state covers
//!   (`share/state/truncation.rs`) replace existing state. Other jobs create it where it is missing, so repeating them
//!   is harmless.
//! - `share.auto.offset.reset` does not apply to an initialized partition whose state is missing: it starts at offset 0.
//! - Updates merge in any order: the start offset only rises, and for each offset the higher delivery count wins, then
//!   the higher state.
//! - A write must name the stored state epoch, and a leader epoch that is not below the last one that read the state.
//! - A leader that loads the state stores the leader epochs of its log with it, and so does a reset (`histories`).
//!   The next leader compares them with its log before it delivers a record.
//! - The log is deleted only below the oldest snapshot in use, and only after the records that supersede the deleted
//!   ones are committed.
//! - The whole state of a share partition fits into one record; a write that would exceed that is rejected.

mod histories;
pub(crate) mod jobs;
pub(crate) mod lag;
mod remote;
pub(crate) mod truncation;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use jackdaw_broker_core::group::GroupId;
use jackdaw_broker_core::group::assignors::Assignment;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::metadata::names::SHARE_GROUP_STATE;
use jackdaw_broker_core::share::coordinator::{Command, State};
use jackdaw_broker_core::share::history::EpochHistory;
use jackdaw_broker_core::share::state::{ShareKey, StateError, StateWrite, StoredState};
use jackdaw_protocol::backoff::Backoff;
use jackdaw_protocol::placement::partition_for;

use crate::broker::Broker;
use crate::control_plane::auto_create;
use crate::share::calls::WithHistory;
use crate::share::coordinator::coordinator_key;
use crate::spawn;

/// How long a command is retried.
const TIMEOUT: Duration = Duration::from_secs(10);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(250));
const CREATION_BACKOFF: Duration = Duration::from_secs(2);
/// The commands of one job or request that are in flight at a time.
const CONCURRENT_CALLS: usize = 256;

/// Reads the state of a share partition, fences leaders with a lower epoch, and stores `history`.
pub(crate) async fn read(
    broker: &Arc<Broker>,
    key: &ShareKey,
    leader_epoch: i32,
    history: Option<EpochHistory>,
) -> Result<StoredState, StateError> {
    let read = WithHistory { value: Command::Read { leader_epoch }, history };
    let State { state_epoch, start_offset, batches, .. } = call_with_history(broker, key, read).await?.value;
    Ok(StoredState { state_epoch, start_offset, batches })
}

/// Merges `write` into the state of a share partition. `Ok` means that it is durable and replicated.
pub(crate) async fn write(broker: &Arc<Broker>, key: &ShareKey, write: StateWrite) -> Result<(), StateError> {
    call(broker, key, Command::Write(write)).await.map(drop)
}

/// Replaces state of a lower epoch. `start_offset` refers to the log that has `history`.
async fn replace(
    broker: &Arc<Broker>,
    key: &ShareKey,
    state_epoch: i32,
    start_offset: i64,
    history: Option<EpochHistory>,
) -> Result<(), StateError> {
    let value = Command::Initialize { state_epoch, start_offset };
    call_with_history(broker, key, WithHistory { value, history }).await.map(drop)
}

/// The share partitions of `group` for `partitions`.
fn keys(group: &GroupId, partitions: &Assignment) -> Vec<ShareKey> {
    let of_topic = partitions.iter().flat_map(|(topic_id, indexes)| indexes.iter().map(|index| (*topic_id, *index)));
    of_topic.map(|(topic_id, partition)| ShareKey { group: group.clone(), topic_id, partition }).collect()
}

/// Runs `call` for each key, a portion at a time. Once a whole portion has timed out, the remaining keys get its error at once.
async fn call_each<T, F: Future<Output = Result<T, StateError>>>(
    keys: Vec<ShareKey>,
    call: impl Fn(ShareKey) -> F,
) -> Vec<(ShareKey, Result<T, StateError>)> {
    let mut results = Vec::with_capacity(keys.len());
    for portion in keys.chunks(CONCURRENT_CALLS) {
        let mut calls = Vec::with_capacity(portion.len());
        for key in portion {
            calls.push(call(key.clone()));
        }
        let finished = join_all(calls).await;
        let is_unavailable = finished.iter().all(|result| matches!(result, Err(StateError::NotAvailable(_))));
        results.extend(finished);
        if let Some(Err(error)) = results.last().filter(|_| is_unavailable) {
            let error = error.clone();
            results.resize_with(keys.len(), || Err(error.clone()));
            break;
        }
        // Local commands may never wait.
        tokio::task::yield_now().await;
    }
    keys.into_iter().zip(results).collect()
}

/// Runs `command` on the coordinator of `key`. After [`StateError::NotAvailable`], it may still take effect.
async fn call(broker: &Arc<Broker>, key: &ShareKey, command: Command) -> Result<State, StateError> {
    Ok(call_with_history(broker, key, command.into()).await?.value)
}

async fn call_with_history(
    broker: &Arc<Broker>,
    key: &ShareKey,
    command: WithHistory<Command>,
) -> Result<WithHistory<State>, StateError> {
    let mut cause = String::from("it did not respond in time");
    let retrying = async {
        let mut backoff = BACKOFF;
        loop {
            cause = match attempt(broker, key, command.clone()).await {
                Err(StateError::NotAvailable(cause)) => cause,
                Err(error @ (StateError::LoadInProgress | StateError::NotCoordinator)) => error.to_string(),
                // The coordinator's metadata can lag behind this broker's.
                Err(error @ StateError::UnknownPartition) if exists(&broker.topics.image(), key) => error.to_string(),
                result => return result,
            };
            tokio::time::sleep(backoff.next_pause(rand::random())).await;
        }
    };
    let result = tokio::time::timeout(TIMEOUT, retrying).await;
    result.unwrap_or(Err(StateError::NotAvailable(cause)))
}

async fn attempt(
    broker: &Arc<Broker>,
    key: &ShareKey,
    command: WithHistory<Command>,
) -> Result<WithHistory<State>, StateError> {
    let coordinator = coordinator_of(&broker.topics.image(), key);
    match (coordinator, &command.value) {
        (Some(node), _) if node == broker.node_id() => broker.share_states.execute(key, command).wait().await,
        (Some(node), _) => remote::call(broker, node, key, command).await,
        // Without the topic, no share partition has state.
        (None, Command::Read { .. } | Command::Write(_)) => Err(StateError::Uninitialized),
        (None, Command::Delete | Command::Summary) => Ok(WithHistory::default()),
        (None, Command::Initialize { .. }) => {
            create_topic(broker);
            Err(StateError::NotAvailable(format!("{SHARE_GROUP_STATE} is being created")))
        }
    }
}

fn exists(image: &Image, key: &ShareKey) -> bool {
    let topic = image.topic_by_id(key.topic_id);
    topic.is_some_and(|topic| usize::try_from(key.partition).is_ok_and(|index| index < topic.partitions.len()))
}

/// The leader of the key's partition of `__share_group_state`, which is -1 while it is offline. `None` if the topic is missing.
fn coordinator_of(image: &Image, key: &ShareKey) -> Option<i32> {
    let partitions = &image.topic(SHARE_GROUP_STATE)?.partitions;
    Some(partitions.get(partition_for(&coordinator_key(key), partitions.len()))?.leader)
}

/// Starts the creation of `__share_group_state`, unless an attempt is in flight or has just failed.
fn create_topic(broker: &Arc<Broker>) {
    let Ok(creating) = broker.share_calls.creating_topic.clone().try_lock_owned() else { return };
    let broker = broker.clone();
    spawn::task(async move {
        let on_thread = broker.clone();
        if let Ok(Err(error)) = spawn::blocking(move || ensure_topic(&on_thread)).await {
            // Other brokers log the controller's response when it arrives.
            if broker.channel.is_active() {
                auto_create::tell_not_made(&broker, SHARE_GROUP_STATE, &error);
            }
            tokio::time::sleep(CREATION_BACKOFF).await;
        }
        drop(creating);
    });
}

/// Creates `__share_group_state` if it is missing, or requests that from the active controller. Waits for the disk.
pub(crate) fn ensure_topic(broker: &Arc<Broker>) -> Result<(), StateError> {
    auto_create::check_coordinators_topic(broker, SHARE_GROUP_STATE).map_err(StateError::NotAvailable)?;
    broker.share_states.ensure_open(&broker.topics, broker.cluster.is_alone())
}
