//! DeleteRecords, 0 to 2: moves the log start offset forward; -1 means up to the high watermark (KIP-107).
//!
//! It succeeds when the deletion is durable on every replica that a clean election can choose: the ISR and the ELR. Any other
//! replica has to delete the records before it joins the ISR. Kafka waits for the replicas whose brokers are online instead.
//! An error does not undo the deletion, and a retry succeeds once it is durable. An offline replica in the ELR fails the request
//! without a wait, because the later requests of the connection would wait too.
//!
//! It also erases the records below its offset that a shortened retention has set aside (`tasks/discarded.rs`).
//!
//! The log start offset of a tiered partition is committed to its head first, so the request needs the controller, but not the
//! object store.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::budget::LogThrottle;
use jackdaw_broker_core::config::protection;
use jackdaw_broker_core::controller::tiered::{Advance, Change, Rejection};
use jackdaw_broker_core::limits;
use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use jackdaw_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_storage::StorageError;
use tokio::task::JoinSet;

use super::errors;
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::partition::{Acks, Partition};
use crate::spawn;
use crate::tiering::heads::{self, NotCommitted};

const HIGH_WATERMARK: i64 = -1;
const NO_WATERMARK: i64 = -1;
/// A replica that is gone, or a new leader, is noticed so soon.
const LOOK_AGAIN: Duration = Duration::from_millis(100);
/// How often a request retries to store log start offsets on a full disk, which may free its blocks only after a moment.
const FULL_DISK_RETRIES: u128 = 20;
/// The other threads of a directory remain for rolls and lookups.
const PARTITIONS_AT_ONCE: usize = limits::DISK_JOB_THREADS / 2;

/// A partition whose log start offset is to move, or has moved here and not on the whole ISR yet.
struct Pending {
    /// Its place in the response: topic and partition.
    at: (usize, usize),
    partition: Arc<Partition>,
    /// The requested offset.
    start: i64,
    /// This request has moved the log start offset, so it is not a retry.
    has_moved: bool,
}

impl Handler for DeleteRecordsRequest {
    fn handle(self, ctx: &Context<'_>) -> Reply<DeleteRecordsResponse> {
        let within = Duration::from_millis(u64::try_from(self.timeout_ms).unwrap_or(0));
        let mut pending = Vec::new();
        let topics = self.topics.into_iter().enumerate().map(|(topic_at, topic)| {
            let allowed = ctx.check(Operation::Delete, ResourceType::Topic, &topic.name);
            let allowed = allowed.map_err(|denied| denied.error).and_then(|()| check_writable(ctx, &topic.name));
            let partitions = topic.partitions.iter().enumerate().map(|(at, asked)| {
                let index = asked.partition_index;
                let error =
                    match allowed.and_then(|()| ctx.broker.topics.find(&topic.name, index).map_err(errors::find)) {
                        Ok(partition) => {
                            // Resolved now: a deletion that waits for a disk must spare the records produced meanwhile.
                            let start = match asked.offset {
                                HIGH_WATERMARK => partition.log().high_watermark(),
                                offset => offset,
                            };
                            pending.push(Pending { at: (topic_at, at), partition, start, has_moved: false });
                            errors::PLACEHOLDER
                        }
                        Err(error) => error,
                    };
                let result = DeleteRecordsPartitionResult::default().with_partition_index(index);
                result.with_low_watermark(NO_WATERMARK).with_error_code(error.code())
            });
            let partitions = partitions.collect();
            DeleteRecordsTopicResult::default().with_name(topic.name).with_partitions(partitions)
        });
        let response = DeleteRecordsResponse::default().with_topics(topics.collect());
        if pending.is_empty() {
            return Reply::Now(response);
        }
        let deleting = spawn::task(delete_all(ctx.broker.clone(), pending, response.clone(), within));
        Reply::later(async move { deleting.await.unwrap_or(response) })
    }
}

/// Rejects a protected topic, and a mirror topic, whose log start offset follows the source's.
fn check_writable(ctx: &Context<'_>, topic: &str) -> Result<(), ResponseError> {
    static LOG: LogThrottle = LogThrottle::new();
    let image = ctx.broker.topics.image();
    let Some(topic) = image.topic(topic) else { return Ok(()) };
    if let Err(reason) = protection::check_deletion(topic) {
        // The response has no field for a message.
        if LOG.is_due(ctx.broker.clock.coarse_ms()) {
            tracing::warn!("rejected DeleteRecords: {reason}");
        }
        return Err(ResponseError::PolicyViolation);
    }
    if image.mirrors.read_only(topic.id).is_some() { Err(ResponseError::PolicyViolation) } else { Ok(()) }
}

/// Deletes the records on this broker, and then waits at most `within` for the other replicas.
async fn delete_all(
    broker: Arc<Broker>,
    requested: Vec<Pending>,
    mut response: DeleteRecordsResponse,
    within: Duration,
) -> DeleteRecordsResponse {
    let requested = confirm_beyond_end(requested, &mut response).await;
    let requested = commit_heads(&broker, requested, &mut response).await;
    let mut pending = Vec::with_capacity(requested.len());
    let delete_one = async |one: Pending| {
        let has_moved = one.start > one.partition.log().log_start_offset();
        let deleted = one.partition.on_disk_thread(|| delete(&one.partition, one.start)).await;
        (Pending { has_moved, ..one }, deleted)
    };
    for (one, deleted) in concurrently(requested, delete_one).await {
        let result = result_of(&one, &mut response);
        match deleted {
            Ok(start) => {
                (result.low_watermark, result.error_code) = (start, 0);
                pending.push(one);
            }
            Err(error) => result.error_code = error.code(),
        }
    }
    let mut pending = sync_all(pending, &mut response, within).await;
    if tokio::time::timeout(within, settle_all(&broker, &mut pending, &mut response)).await.is_err() {
        for pending in &pending {
            result_of(pending, &mut response).error_code = ResponseError::RequestTimedOut.code();
        }
    }
    response
}

/// Runs `work` for a few partitions at a time, each on its own task, so that their syncs share the commits of the file system. A
/// partition whose task panics keeps the error that the response has for it.
async fn concurrently<F>(pending: Vec<Pending>, work: impl Fn(Pending) -> F) -> Vec<F::Output>
where
    F: Future<Output: Send + 'static> + Send + 'static,
{
    let (mut tasks, mut results) = (JoinSet::new(), Vec::with_capacity(pending.len()));
    for one in pending {
        if tasks.len() == PARTITIONS_AT_ONCE {
            results.extend(tasks.join_next().await.and_then(Result::ok));
        }
        tasks.spawn(spawn::boxed(work(one)));
    }
    while let Some(result) = tasks.join_next().await {
        results.extend(result.ok());
    }
    results
}

/// Commits the log start offsets of the tiered partitions. Returns the partitions that have not failed.
async fn commit_heads(
    broker: &Arc<Broker>,
    requested: Vec<Pending>,
    response: &mut DeleteRecordsResponse,
) -> Vec<Pending> {
    let (mut passed, mut proposed, mut advances) = (Vec::with_capacity(requested.len()), Vec::new(), Vec::new());
    for one in requested {
        let (partition, leader_epoch) = (&one.partition, one.partition.leader_epoch());
        if !partition.with_config(|config| config.remote.enabled) {
            passed.push(one);
        } else if let Err(error) = check(partition, one.start) {
            result_of(&one, response).error_code = error.code();
        } else {
            let change = Change::LogStart { offset: one.start, generation: 0, bytes: None };
            advances.push(Advance { topic: partition.topic_id(), partition: partition.index(), leader_epoch, change });
            proposed.push(one);
        }
    }
    for (one, result) in proposed.into_iter().zip(heads::propose(broker, &advances).await) {
        let error = match result {
            // Tiering may have been disabled meanwhile.
            Ok(()) | Err(NotCommitted::Rejected(Rejection::NotTiered)) => {
                passed.push(one);
                continue;
            }
            Err(NotCommitted::Rejected(Rejection::UnknownPartition)) => ResponseError::UnknownTopicOrPartition,
            Err(NotCommitted::Rejected(Rejection::Fenced)) => ResponseError::PolicyViolation,
            Err(NotCommitted::Rejected(_)) => ResponseError::NotLeaderOrFollower,
            Err(NotCommitted::Unknown(_)) => ResponseError::RequestTimedOut,
        };
        result_of(&one, response).error_code = error.code();
    }
    passed
}

/// Rejects, with a retriable error, the offsets above the high watermark of a leader that may have been replaced. Returns the
/// other requests.
async fn confirm_beyond_end(requested: Vec<Pending>, response: &mut DeleteRecordsResponse) -> Vec<Pending> {
    let mut confirmations = Acks::default();
    for (at, one) in requested.iter().enumerate() {
        if one.start > one.partition.log().high_watermark() {
            one.partition.add_confirmation(&mut confirmations, at);
        }
    }
    let mut requested: Vec<_> = requested.into_iter().map(Some).collect();
    for one in confirmations.failed().await.into_iter().filter_map(|at| requested[at].take()) {
        result_of(&one, response).error_code = ResponseError::NotLeaderOrFollower.code();
    }
    requested.into_iter().flatten().collect()
}

/// Checks that the records below `offset` may be deleted here.
fn check(partition: &Partition, offset: i64) -> Result<(), ResponseError> {
    partition.check_leader(-1).map_err(|error| errors::not_served(&error))?;
    if names::is_internal(partition.topic()) {
        return Err(ResponseError::InvalidTopicException);
    }
    if partition.with_config(|config| config.compact && !config.delete) {
        // Only compaction may decide what of such a topic goes.
        return Err(ResponseError::PolicyViolation);
    }
    if !(0..=partition.log().high_watermark()).contains(&offset) {
        return Err(ResponseError::OffsetOutOfRange);
    }
    Ok(())
}

/// Deletes the records below `offset` on this broker, and returns the new log start offset.
fn delete(partition: &Partition, offset: i64) -> Result<i64, ResponseError> {
    check(partition, offset)?;
    let log = partition.log();
    let start = log.delete_records_before(offset).map_err(|error| errors::delete_records(&error).error)?;
    partition.retention_history().note_delete_records(offset);
    // A reader below the new start must learn that it is out of range, and followers that they have to delete too.
    partition.wake_fetches();
    Ok(start)
}

/// Syncs the log start offsets, after all deletions have freed their disk space. Returns the partitions that have not failed.
async fn sync_all(deleted: Vec<Pending>, response: &mut DeleteRecordsResponse, within: Duration) -> Vec<Pending> {
    let mut retries = FULL_DISK_RETRIES.min(within.as_millis() / LOOK_AGAIN.as_millis());
    let mut synced = Vec::with_capacity(deleted.len());
    let sync_one = async |one: Pending| {
        let result = sync(&one.partition).await;
        (one, result)
    };
    for (one, mut result) in concurrently(deleted, sync_one).await {
        while result.as_ref().is_err_and(|error| error.is_full_disk()) && retries > 0 {
            retries -= 1;
            tokio::time::sleep(LOOK_AGAIN).await;
            result = sync(&one.partition).await;
        }
        let Err(error) = result else {
            synced.push(one);
            continue;
        };
        if one.has_moved && error.is_full_disk() {
            tracing::warn!(
                topic = %one.partition.topic(), partition = one.partition.index(), offset = one.start, %error,
                "DeleteRecords is not durable: the disk is full, so a crash could make the records readable again; \
                 delete at least one whole segment or free other disk space, and retry"
            );
        }
        let result = result_of(&one, response);
        (result.low_watermark, result.error_code) = (NO_WATERMARK, errors::delete_records(&error.into()).error.code());
    }
    synced
}

async fn sync(partition: &Partition) -> Result<(), StorageError> {
    partition.on_disk_thread(|| partition.log().sync_log_start()).await
}

/// Returns once nothing is pending any more.
async fn settle_all(broker: &Broker, pending: &mut Vec<Pending>, response: &mut DeleteRecordsResponse) {
    loop {
        let told = broker.topics.view().log_starts.notified();
        tokio::pin!(told);
        // Before the look, so that nothing after it is missed.
        told.as_mut().enable();
        pending.retain(|pending| !settle(broker, pending, response));
        if pending.is_empty() {
            return;
        }
        let _ = tokio::time::timeout(LOOK_AGAIN, told).await;
    }
}

/// Whether all electable replicas have followed, or it is known that this request will not see it.
fn settle(broker: &Broker, pending: &Pending, response: &mut DeleteRecordsResponse) -> bool {
    let result = result_of(pending, response);
    if pending.partition.log().is_deleted() {
        (result.low_watermark, result.error_code) = (NO_WATERMARK, ResponseError::UnknownTopicOrPartition.code());
        return true;
    }
    match pending.partition.low_watermark() {
        Ok(low_watermark) if low_watermark < pending.start => return false,
        Ok(low_watermark) => match offline_holders(broker, pending) {
            None => return false,
            Some(replicas) if replicas.is_empty() => result.low_watermark = low_watermark,
            Some(replicas) => {
                if pending.has_moved {
                    tracing::warn!(
                        topic = %pending.partition.topic(), partition = pending.partition.index(), offset = pending.start,
                        "DeleteRecords is incomplete: the offline brokers {replicas:?} are eligible leaders (ELR), and \
                         would serve the records if elected; start them, or restore min.insync.replicas with other replicas"
                    );
                }
                (result.low_watermark, result.error_code) =
                    (NO_WATERMARK, ResponseError::NotEnoughReplicasAfterAppend.code());
            }
        },
        Err(error) => {
            (result.low_watermark, result.error_code) = (NO_WATERMARK, errors::not_served(&error).code());
        }
    }
    true
}

/// The offline replicas in the ELR that may still have the records. `None` while another electable replica has yet to follow,
/// the ISR is not confirmed, or the metadata is behind the leader's ISR.
fn offline_holders(broker: &Broker, pending: &Pending) -> Option<Vec<i32>> {
    let (partition, image) = (&pending.partition, broker.topics.image());
    if image.tiered.head(partition.topic_id(), partition.index()).is_some_and(|head| head.log_start >= pending.start) {
        return Some(Vec::new()); // every leader applies the start of the head
    }
    let state = image.topic_by_id(partition.topic_id())?.partitions.get(usize::try_from(partition.index()).ok()?)?;
    if partition.awaits_isr_confirmation()
        || partition.with_leader(|leader| leader.partition_epoch() > state.partition_epoch) == Some(true)
    {
        return None;
    }
    let reported = |id: i32| partition.with_leader(|leader| leader.log_start_of(id)).flatten().unwrap_or(0).max(0);
    let brokers = broker.topics.view().brokers();
    let is_offline = |id: i32| state.elr().contains(&id) && !brokers.get(&id).is_some_and(|other| other.is_active);
    let electable = state.isr.iter().chain(state.elr()).copied();
    let holders = electable.filter(|id| *id != broker.node_id() && reported(*id) < pending.start);
    holders.map(|id| is_offline(id).then_some(id)).collect()
}

fn result_of<'a>(pending: &Pending, response: &'a mut DeleteRecordsResponse) -> &'a mut DeleteRecordsPartitionResult {
    &mut response.topics[pending.at.0].partitions[pending.at.1]
}
