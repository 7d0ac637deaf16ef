//! DeleteRecords, 0 to 2: moves the log start offset forward; -1 means up to the high watermark (KIP-107).
//!
//! It is answered when every replica in sync has followed: the next leader has deleted the records too. Kafka waits for
//! every replica whose broker lives, and in vain for one that has lost its disk. Here, a replica that is not in sync
//! has to delete the records before it joins.
//!
//! The log start offset of a tiered partition is committed to its head first, so the request needs the controller, but not the
//! object store.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::controller::tiered::{Advance, Change, Rejection};
use jackdaw_broker_core::metadata::names;
use jackdaw_protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use jackdaw_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse, ResponseError};
use jackdaw_security::acl::{Operation, ResourceType};

use super::errors;
use super::{Context, Handler, Reply};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::partition::View;
use crate::spawn;
use crate::tiering::heads::{self, NotCommitted};

const HIGH_WATERMARK: i64 = -1;
const NO_WATERMARK: i64 = -1;
/// A replica that is gone, or a new leader, is noticed so soon.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

/// A partition whose log start offset is to move, or has moved here and not on the whole ISR yet.
struct Pending {
    /// Its place in the response: topic and partition.
    at: (usize, usize),
    partition: Arc<Partition>,
    /// The requested offset; after the deletion, the log start offset.
    start: i64,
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
                            pending.push(Pending { at: (topic_at, at), partition, start });
                            // Replaced by the result of the deletion.
                            ResponseError::UnknownServerError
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

/// The log start offset of a mirror topic follows the source's.
fn check_writable(ctx: &Context<'_>, topic: &str) -> Result<(), ResponseError> {
    let image = ctx.broker.topics.image();
    let is_mirror = image.topic(topic).is_some_and(|topic| image.mirrors.read_only(topic.id).is_some());
    if is_mirror { Err(ResponseError::PolicyViolation) } else { Ok(()) }
}

/// Deletes the records on this broker, and then waits at most `within` for the ISR.
async fn delete_all(
    broker: Arc<Broker>,
    requested: Vec<Pending>,
    mut response: DeleteRecordsResponse,
    within: Duration,
) -> DeleteRecordsResponse {
    let requested = commit_heads(&broker, requested, &mut response).await;
    let mut pending = Vec::with_capacity(requested.len());
    for one in requested {
        let deleted = one.partition.on_disk_thread(|| delete(&one.partition, one.start)).await;
        let result = result_of(&one, &mut response);
        match deleted {
            Ok(start) => {
                (result.low_watermark, result.error_code) = (start, 0);
                pending.push(Pending { start, ..one });
            }
            Err(error) => result.error_code = error.code(),
        }
    }
    if tokio::time::timeout(within, settle_all(broker.topics.view(), &mut pending, &mut response)).await.is_err() {
        for pending in &pending {
            result_of(pending, &mut response).error_code = ResponseError::RequestTimedOut.code();
        }
    }
    response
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
    let before = log.log_start_offset();
    let start = log.delete_records_before(offset).map_err(|error| errors::delete_records(&error).error)?;
    // A reader below the new start must learn that it is out of range, and followers that they have to delete too.
    partition.wake_fetches();
    if start > before {
        log.sync_log_start().map_err(|error| errors::delete_records(&error.into()).error)?;
    }
    Ok(start)
}

/// Returns once nothing is pending any more.
async fn settle_all(view: &View, pending: &mut Vec<Pending>, response: &mut DeleteRecordsResponse) {
    loop {
        let told = view.log_starts.notified();
        tokio::pin!(told);
        // Before the look, so that nothing after it is missed.
        told.as_mut().enable();
        pending.retain(|pending| !settle(pending, response));
        if pending.is_empty() {
            return;
        }
        let _ = tokio::time::timeout(LOOK_AGAIN, told).await;
    }
}

/// Whether all replicas in sync have followed, or it is known that this broker will not see it.
fn settle(pending: &Pending, response: &mut DeleteRecordsResponse) -> bool {
    let result = result_of(pending, response);
    if pending.partition.log().is_deleted() {
        (result.low_watermark, result.error_code) = (NO_WATERMARK, ResponseError::UnknownTopicOrPartition.code());
        return true;
    }
    match pending.partition.low_watermark() {
        Ok(low_watermark) if low_watermark < pending.start => return false,
        Ok(low_watermark) => result.low_watermark = low_watermark,
        Err(error) => {
            (result.low_watermark, result.error_code) = (NO_WATERMARK, errors::not_served(&error).code());
        }
    }
    true
}

fn result_of<'a>(pending: &Pending, response: &'a mut DeleteRecordsResponse) -> &'a mut DeleteRecordsPartitionResult {
    &mut response.topics[pending.at.0].partitions[pending.at.1]
}
