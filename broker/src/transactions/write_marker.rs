//! Writes the commit or abort marker of a transaction to the partitions that this broker leads.

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use jackdaw_protocol::messages::{ProducerId, ResponseError};
use jackdaw_protocol::records::{Batch, EndTransactionMarker};
use jackdaw_storage::{Origin, TxnCheck};

use crate::broker::Broker;
use crate::coordinator::groups::TransactionalError;
use crate::coordinator::outcome::Outcome;
use crate::errors;
use crate::partition::Records;

/// From this `transaction.version` on, the producer's epoch rises with every end.
const EPOCH_RISES_SINCE: i8 = 2;

/// The end of a transaction, as it is written into each of its partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    /// Whose transaction.
    pub producer_id: i64,
    /// Its epoch, after the end if that raised it.
    pub producer_epoch: i16,
    /// Leader epoch of the coordinator's partition: markers of an older one are refused.
    pub coordinator_epoch: i32,
    /// Commit or abort.
    pub commit: bool,
    /// The `transaction.version` that the producer speaks. From 2 on every end raises its epoch, so that a marker that comes
    /// late ends no later transaction (KIP-890); 0 where it is not known.
    pub transaction_version: i8,
}

impl Marker {
    pub(crate) fn read(asked: &WritableTxnMarker) -> Marker {
        // Jackdaw's coordinators send version 1 of the request, which every release serves, with a tagged field.
        Marker {
            producer_id: asked.producer_id.0,
            producer_epoch: asked.producer_epoch,
            coordinator_epoch: asked.coordinator_epoch,
            commit: asked.transaction_result,
            transaction_version: asked.field(fields::TRANSACTION_VERSION).unwrap_or(asked.transaction_version),
        }
    }

    /// As the log has it.
    fn checked(&self) -> Result<EndTransactionMarker, ResponseError> {
        let Marker { producer_id, producer_epoch, coordinator_epoch, commit, .. } = *self;
        if producer_id < 0 || producer_epoch < 0 {
            return Err(ResponseError::InvalidRequest);
        }
        Ok(EndTransactionMarker { committed: commit, producer_id, producer_epoch, coordinator_epoch })
    }

    /// The same for the leaders on another broker.
    pub(crate) fn to_request(&self, topics: Vec<WritableTxnMarkerTopic>) -> WritableTxnMarker {
        WritableTxnMarker::default()
            .with_producer_id(ProducerId(self.producer_id))
            .with_producer_epoch(self.producer_epoch)
            .with_coordinator_epoch(self.coordinator_epoch)
            .with_transaction_result(self.commit)
            .with_topics(topics)
            .with_field(fields::TRANSACTION_VERSION, self.transaction_version)
    }
}

/// Writes a marker into partitions that this broker leads; one result for each, in their order.
///
/// The markers are in the logs when this returns; the future is done when they are durable and replicated, or after
/// `request.timeout.ms`. All errors but `InvalidProducerEpoch` and `TransactionCoordinatorFenced` mean: try again.
pub(crate) fn write_markers(
    broker: Arc<Broker>,
    marker: Marker,
    partitions: &[TopicPartition],
) -> impl Future<Output = Vec<Result<(), ResponseError>>> + Send + use<> {
    let check = if marker.transaction_version >= EPOCH_RISES_SINCE { TxnCheck::EarlierEpoch } else { TxnCheck::None };
    let write = |place: &TopicPartition| {
        let (topic, index) = (&place.topic, place.partition);
        let marker = marker.checked()?;
        if **topic == *CONSUMER_OFFSETS {
            // Their coordinator ends the transaction in its memory and in the log at once.
            return Ok(broker
                .groups
                .end_transaction(index, marker, check)
                .map(|ended| ended.map_err(|error| for_groups(&error))));
        }
        write_one(&broker, marker, check, topic, index)
    };
    let write = |place| write(place).unwrap_or_else(|error| Outcome::Now(Err(error)));
    let begun: Vec<_> = partitions.iter().map(write).collect();
    // It runs from now on, not from when it is this answer's turn on its connection.
    let deadline = tokio::time::sleep(Duration::from_millis(broker.config().request_timeout_ms));
    async move {
        tokio::pin!(deadline);
        let mut results = Vec::with_capacity(begun.len());
        for written in begun {
            results.push(tokio::select! {
                biased;
                result = written.wait() => result,
                () = &mut deadline => Err(ResponseError::RequestTimedOut),
            });
        }
        results
    }
}

/// Why a group coordinator did not take a marker. The sender of markers knows leaders only: one that is not ready is none
/// yet.
fn for_groups(error: &TransactionalError) -> ResponseError {
    match error {
        TransactionalError::Append(error) => errors::append(error).error,
        TransactionalError::Transaction(error) => *error,
        TransactionalError::Group(error) => match errors::group(error).error {
            ResponseError::CoordinatorNotAvailable
            | ResponseError::CoordinatorLoadInProgress
            | ResponseError::NotCoordinator => ResponseError::NotLeaderOrFollower,
            error => error,
        },
    }
}

fn write_one(
    broker: &Broker,
    marker: EndTransactionMarker,
    check: TxnCheck,
    topic: &str,
    index: i32,
) -> Result<Outcome<Result<(), ResponseError>>, ResponseError> {
    let partition = broker.topics.find(topic, index).map_err(errors::find)?;
    partition.check_leader(-1).map_err(|error| errors::not_served(&error))?;
    if partition.mirror().is_read_only() {
        // It would take an offset of the source's. The transaction could not write here, so there is nothing to end.
        return Ok(Outcome::Now(Ok(())));
    }
    if !partition.has_min_isr() {
        return Err(ResponseError::NotEnoughReplicas);
    }
    let now_ms = broker.clock.now_ms();
    let batch = Batch::check(marker.to_batch(now_ms)).map_err(|error| errors::batch(&error).error)?;
    let mut results = Vec::with_capacity(1);
    let records = Records::new(std::slice::from_ref(&batch), Origin::Coordinator, check);
    // A marker is never queued: its retry could overtake it, and it would then end the producer's next transaction.
    let epoch = partition
        .try_append(records, None, now_ms, &mut results)
        .or_else(|| {
            partition.flusher().queue().try_wait(|| partition.append_blocking(records, None, now_ms, &mut results))
        })
        .ok_or(ResponseError::RequestTimedOut)?;
    let appended = results.pop().ok_or_else(|| errors::unexpected(&"the append of a marker has no result"))?;
    let end = appended.map_err(|error| errors::append(&error).error)?.last_offset + 1;
    let durable = partition.durable(end, epoch);
    Ok(Outcome::Later(Box::pin(async move { durable.await.map_err(|error| errors::not_durable(&error).error) })))
}
