//! Reads and conditional appends on the leader of `_schemas`, and the call that reaches it from any node.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::config::schemas::{SchemaPolicy, TOPIC};
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_protocol::messages::{ResponseError, SyncSchemasRequest, SyncSchemasResponse};
use jackdaw_protocol::records::Batch;
use jackdaw_storage::{Origin, TxnCheck};

use super::state::LOG_TIMEOUT;
use crate::broker::Broker;
use crate::errors::{self, Failure};
use crate::partition::{Partition, Records};
use crate::spawn;

/// The log does not continue the caller's copy.
pub(super) const DIVERGED: ResponseError = ResponseError::OffsetOutOfRange;
/// The log has records that the caller's copy lacks, so nothing was appended.
pub(super) const CONFLICT: ResponseError = ResponseError::InvalidUpdateVersion;

const READ_BYTES: usize = 1 << 20;
/// For this long after a conflict, the response to an append is delayed. Otherwise the nearest node would win every race.
const CONTENTION: Duration = Duration::from_secs(1);
const MAX_DELAY_MS: u64 = 30;

type Outcome = Result<SyncSchemasResponse, Failure>;

/// Sends the request to the leader, which may be this node.
pub(super) async fn call(broker: &Arc<Broker>, request: SyncSchemasRequest) -> Outcome {
    let leader_in = |image: &Image| Some(image.topic_by_id(request.topic_id)?.partitions.first()?.leader);
    let unavailable = |reason: String| Failure::with(ResponseError::LeaderNotAvailable, reason);
    let image = broker.topics.image();
    let leader = leader_in(&image).filter(|it| *it >= 0).ok_or_else(|| unavailable("it has no leader".to_owned()))?;
    if leader == broker.node_id() {
        return serve(broker.clone(), request).await;
    }
    let peer = broker.channel.broker_for_schemas(&image, leader, !request.records.is_empty());
    let peer =
        peer.ok_or_else(|| unavailable(format!("broker {leader} lacks this node's inter.broker.listener.name")))?;
    let response =
        broker.topics.call_while(|it| leader_in(it) == Some(leader), peer.call(&request, 0, LOG_TIMEOUT)).await;
    let response = response.ok_or_else(|| unavailable("its leader has changed".to_owned()))?;
    let response = response.map_err(|error| unavailable(error.to_string()))?;
    match ResponseError::try_from_code(response.error_code) {
        None => Ok(response),
        Some(error) => Err(Failure::with(error, response.error_message.unwrap_or_default().to_string())),
    }
}

pub(crate) async fn serve(broker: Arc<Broker>, request: SyncSchemasRequest) -> Outcome {
    let partition = broker.topics.partition(TOPIC, 0).filter(|it| it.topic_id() == request.topic_id);
    let partition = partition.ok_or(ResponseError::NotLeaderOrFollower)?;
    let timeout = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0)).min(LOG_TIMEOUT);
    // It may wait for the disk, which needs a task of its own.
    let mut task = spawn::task(async move {
        if request.records.is_empty() {
            read(&partition, &request).await
        } else {
            append(&broker, &partition, &request).await
        }
    });
    let outcome = tokio::time::timeout(timeout, &mut task).await;
    task.abort();
    let timed_out = || Failure::with(ResponseError::RequestTimedOut, "its leader waits for a disk or a replica");
    outcome.ok().and_then(Result::ok).unwrap_or_else(|| Err(timed_out()))
}

/// Checks that this broker leads, knows what is committed, and has the caller's records. Returns its leader epoch.
fn check(partition: &Partition, request: &SyncSchemasRequest) -> Result<i32, Failure> {
    let epoch = partition.leader_epoch();
    let leads = partition.check_leader(epoch).and_then(|()| partition.check_high_watermark());
    leads.map_err(|error| Failure::with(errors::not_served(&error), error.to_string()))?;
    if !partition.knows_end() {
        return Err(Failure::with(ResponseError::NotLeaderOrFollower, "its leader may have been replaced"));
    }
    let divergence = partition.read_locked(|| partition.divergence(request.last_epoch, request.offset));
    if divergence.is_some() || request.offset > partition.log().log_end_offset() {
        return Err(DIVERGED.into());
    }
    Ok(epoch)
}

async fn read(partition: &Arc<Partition>, request: &SyncSchemasRequest) -> Outcome {
    let epoch = check(partition, request)?;
    let (start, end) = (request.offset.max(partition.log().log_start_offset()), partition.log().high_watermark());
    let mut response = SyncSchemasResponse::default().with_high_watermark(end);
    if start < end {
        // The high watermark can precede this broker's own sync.
        if partition.acknowledged_offset() < end {
            partition.durable(end, epoch).await.map_err(|error| errors::not_durable(&error))?;
        }
        let read = partition.on_disk_thread(|| partition.log().read_copy(start, READ_BYTES, end)).await;
        response.records = read.map_err(|error| Failure::with(ResponseError::KafkaStorageError, error.to_string()))?;
    }
    if partition.leads_in(epoch) { Ok(response) } else { Err(ResponseError::NotLeaderOrFollower.into()) }
}

async fn append(broker: &Broker, partition: &Arc<Partition>, request: &SyncSchemasRequest) -> Outcome {
    let batches: Result<Vec<Batch>, _> = Batch::split_all(request.records.clone()).collect();
    let batches = batches.map_err(|error| errors::batch(&error))?;
    let records = Records::new(&batches, Origin::Coordinator, TxnCheck::None);
    let mut last_conflict = broker.schemas.appending.lock().await;
    let append = || {
        let mut epoch = check(partition, request)?;
        check_writable(partition)?;
        let (mut end, mut results) = (partition.log().log_end_offset(), Vec::new());
        if end != request.offset {
            *last_conflict = Some(broker.clock.monotonic());
            return Err(Failure::with(CONFLICT, "it has other changes in progress"));
        }
        // One by one, so that no batch follows a rejected one.
        for batches in batches.chunks(1) {
            let now_ms = broker.clock.now_ms();
            epoch = epoch.min(partition.append_blocking(Records { batches, ..records }, None, now_ms, &mut results));
            let appended = results.pop().transpose().map_err(|error| errors::append(&error))?;
            end =
                appended.filter(|it| it.base_offset == end).ok_or(ResponseError::NotLeaderOrFollower)?.last_offset + 1;
        }
        Ok((end, epoch))
    };
    let (end, epoch) = partition.in_append_queue(records, append).await?;
    partition.durable(end, epoch).await.map_err(|error| errors::not_durable(&error))?;
    let is_contended = last_conflict.is_some_and(|at| broker.clock.monotonic() < at + CONTENTION);
    drop(last_conflict);
    if is_contended {
        tokio::time::sleep(Duration::from_millis(rand::random_range(0..MAX_DELAY_MS))).await;
    }
    Ok(SyncSchemasResponse::default().with_high_watermark(end))
}

fn check_writable(partition: &Partition) -> Result<(), Failure> {
    let is_managed = partition.with_config(|it| it.schema_policy()) == Some(SchemaPolicy::Managed);
    if !is_managed || partition.mirror().is_read_only() {
        return Err(Failure::with(ResponseError::NotLeaderOrFollower, "its leader does not have its latest settings"));
    }
    if !partition.has_min_isr() {
        let (wanted, in_sync) = partition.in_sync();
        let reason = format!("its ISR size is {in_sync}, but min.insync.replicas is {wanted}");
        return Err(Failure::with(ResponseError::NotEnoughReplicas, reason));
    }
    Ok(())
}
