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

/// From this `transaction.version` on, every commit or abort bumps the producer epoch.
const EPOCH_BUMP_SINCE: i8 = 2;

/// The commit or abort marker that is written to each partition of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Marker {
    /// The producer id of the transaction.
    pub producer_id: i64,
    /// The producer epoch. If the commit or abort has bumped it, this is the new epoch.
    pub producer_epoch: i16,
    /// The leader epoch of the coordinator's partition. A partition rejects markers with an older coordinator epoch.
    pub coordinator_epoch: i32,
    /// True for a commit marker, false for an abort marker.
    pub commit: bool,
    /// The producer's transaction protocol version, or 0 if it is unknown. From version 2 on, a marker must have a higher epoch
    /// than the open transaction, so a delayed marker cannot end a later transaction (KIP-890).
    pub transaction_version: i8,
}

impl Marker {
    pub(crate) fn read(requested: &WritableTxnMarker) -> Marker {
        // Jackdaw's coordinators send version 1 of the request, which every release serves, with the transaction version in a
        // tagged field.
        Marker {
            producer_id: requested.producer_id.0,
            producer_epoch: requested.producer_epoch,
            coordinator_epoch: requested.coordinator_epoch,
            commit: requested.transaction_result,
            transaction_version: requested.field(fields::TRANSACTION_VERSION).unwrap_or(requested.transaction_version),
        }
    }

    /// Checks the producer id and epoch, and converts the marker to the control record that the log stores.
    fn validate(&self) -> Result<EndTransactionMarker, ResponseError> {
        let Marker { producer_id, producer_epoch, coordinator_epoch, commit, .. } = *self;
        if producer_id < 0 || producer_epoch < 0 {
            return Err(ResponseError::InvalidRequest);
        }
        Ok(EndTransactionMarker { committed: commit, producer_id, producer_epoch, coordinator_epoch })
    }

    /// Converts the marker to an entry of a WriteTxnMarkers request for these partitions.
    pub(crate) fn to_request(self, topics: Vec<WritableTxnMarkerTopic>) -> WritableTxnMarker {
        WritableTxnMarker::default()
            .with_producer_id(ProducerId(self.producer_id))
            .with_producer_epoch(self.producer_epoch)
            .with_coordinator_epoch(self.coordinator_epoch)
            .with_transaction_result(self.commit)
            .with_topics(topics)
            .with_field(fields::TRANSACTION_VERSION, self.transaction_version)
    }
}

/// Writes a marker to partitions that this broker leads, and returns one result for each, in order.
///
/// The markers are appended before this function returns. The future completes when they are durable and replicated, or after
/// `request.timeout.ms`. The coordinator retries after all errors except `InvalidProducerEpoch` and
/// `TransactionCoordinatorFenced`.
pub(crate) fn write_markers(
    broker: Arc<Broker>,
    marker: Marker,
    partitions: &[TopicPartition],
) -> impl Future<Output = Vec<Result<(), ResponseError>>> + Send + use<> {
    let check = if marker.transaction_version >= EPOCH_BUMP_SINCE { TxnCheck::EarlierEpoch } else { TxnCheck::None };
    let write = |partition: &TopicPartition| {
        let (topic, index) = (&partition.topic, partition.partition);
        let marker = marker.validate()?;
        if **topic == *CONSUMER_OFFSETS {
            // The group coordinator writes this marker, because it must also apply or discard the pending offsets in its
            // memory.
            return Ok(broker
                .groups
                .end_transaction(index, marker, check)
                .map(|ended| ended.map_err(|error| group_error(&error))));
        }
        write_one(&broker, marker, check, topic, index)
    };
    let write = |partition| write(partition).unwrap_or_else(|error| Outcome::Now(Err(error)));
    let begun: Vec<_> = partitions.iter().map(write).collect();
    // The timeout starts now, not when the connection has sent its earlier responses and polls this one.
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

/// Maps a group coordinator's error for a marker. The sender treats that coordinator as a partition leader, so one that is not
/// ready returns NOT_LEADER_OR_FOLLOWER.
fn group_error(error: &TransactionalError) -> ResponseError {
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
        // A marker would use an offset that belongs to the mirror's source. No transaction can write to a read-only mirror
        // topic, so none has to be ended.
        return Ok(Outcome::Now(Ok(())));
    }
    if !partition.has_min_isr() {
        return Err(ResponseError::NotEnoughReplicas);
    }
    let now_ms = broker.clock.now_ms();
    let batch = Batch::check(marker.to_batch(now_ms)).map_err(|error| errors::batch(&error).error)?;
    let mut results = Vec::with_capacity(1);
    let records = Records::new(std::slice::from_ref(&batch), Origin::Coordinator, check);
    // A marker is never left in the queue of a slow disk. The coordinator's retry could overtake it there, and the queued
    // marker would then end the producer's next transaction.
    let epoch = partition
        .try_append(records, None, now_ms, &mut results)
        .or_else(|| {
            partition.dir_handle().queue().try_wait(|| partition.append_blocking(records, None, now_ms, &mut results))
        })
        .ok_or(ResponseError::RequestTimedOut)?;
    let appended = results.pop().ok_or_else(|| errors::unexpected(&"the append of a marker has no result"))?;
    let end = appended.map_err(|error| errors::append(&error).error)?.last_offset + 1;
    let durable = partition.durable(end, epoch);
    Ok(Outcome::Later(Box::pin(async move { durable.await.map_err(|error| errors::not_durable(&error).error) })))
}
