//! Verifies a transaction with its coordinator before the transaction's first batch is appended to a partition.
//!
//! The `ProduceRun` that contains such a batch is finished on its own task: see `deferred`.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use jackdaw_broker_core::TopicPartition;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_storage::{Origin, Ticket, TxnCheck};

use super::ProduceRun;
use crate::broker::Broker;
use crate::coordinator::verification_state::PendingWrite;
use crate::errors::Failure;
use crate::partition::Records;
use crate::transactions::verification;

/// From this Produce version on, the producer epoch increases with every transaction, and a write adds its partition to the
/// transaction (KIP-890).
pub(super) const ADDS_SINCE: i16 = 12;
/// From this Produce version on, producers know TRANSACTION_ABORTABLE, after which they abort the transaction and continue.
const ABORTABLE_SINCE: i16 = 11;

/// A batch whose transaction must be open in its partition, or be verified by the coordinator.
pub(super) struct InTransaction {
    /// The index of the batch in `ProduceRun::items`.
    pub(super) item: usize,
    pub(super) transactional_id: Arc<str>,
    /// The API version of the Produce request.
    pub(super) version: i16,
}

impl InTransaction {
    fn adds(&self) -> bool {
        self.version >= ADDS_SINCE
    }
}

/// The key of a verification request: transactional id, producer id, producer epoch, and whether the request adds the partitions.
type Producer = (Arc<str>, i64, i16, bool);

impl ProduceRun {
    /// Verifies the transactions that are not yet open in their partitions with their coordinators, and appends the verified
    /// batches.
    pub(super) async fn begin_transactions(&mut self, broker: &Arc<Broker>) {
        let mut unopened = std::mem::take(&mut self.unopened);
        unopened.sort_unstable();
        let mut asked: BTreeMap<Producer, BTreeMap<TopicPartition, Result<(), ResponseError>>> = BTreeMap::new();
        let mut tickets = Vec::with_capacity(unopened.len());
        for begun in unopened.iter().map(|at| &self.transactions[*at]) {
            let batch = &self.batches[begun.item];
            let partition = &self.items[begun.item].partition;
            let ticket = || partition.ticket(batch, begun.adds(), broker.verification.ticket());
            let ticket = if partition.is_stalled() { partition.on_disk_thread(ticket).await } else { ticket() };
            if ticket.is_some() {
                let (producer, place) = self.names(begun);
                asked.entry(producer).or_default().insert(place, Err(ResponseError::NetworkException));
            }
            tickets.push(ticket);
        }
        join_all(asked.iter_mut().map(|(producer, partitions)| ask(broker, producer, partitions))).await;
        for (at, ticket) in unopened.into_iter().zip(tickets) {
            let begun = &self.transactions[at];
            let (producer, place) = self.names(begun);
            // A batch has no verification ticket if its transaction was opened in the partition meanwhile. It then needs no
            // verification.
            let verdict = ticket.and_then(|_| asked.get(&producer)?.get(&place).copied()).unwrap_or(Ok(()));
            let (item, version) = (begun.item, begun.version);
            match verdict {
                Ok(()) => self.append_one(broker, item, TxnCheck::Open(ticket.unwrap_or(Ticket::NONE))).await,
                Err(error) => self.settle(item, Err(refusal(error, version))),
            }
        }
    }

    fn names(&self, begun: &InTransaction) -> (Producer, TopicPartition) {
        let header = self.batches[begun.item].header();
        let partition = &self.items[begun.item].partition;
        let id = begun.transactional_id.clone();
        let producer = (id, header.producer_id(), header.producer_epoch(), begun.adds());
        (producer, TopicPartition::new(partition.topic().clone(), partition.index()))
    }

    async fn append_one(&mut self, broker: &Broker, item: usize, check: TxnCheck) {
        let records = Records::new(&self.batches[item..=item], Origin::Client, check);
        let mut results = Vec::with_capacity(1);
        let partition = &self.items[item].partition;
        self.epochs[item] =
            partition.append_queued(records, Some(&self.rejections.gate(broker, partition)), &mut results).await;
        if let Some(result) = results.pop() {
            self.settle_append(broker, item, result);
        }
    }
}

async fn ask(
    broker: &Arc<Broker>,
    producer: &Producer,
    partitions: &mut BTreeMap<TopicPartition, Result<(), ResponseError>>,
) {
    let (transactional_id, producer_id, producer_epoch, adds) = producer.clone();
    let places = partitions.keys().cloned().collect();
    let write = PendingWrite { transactional_id, producer_id, producer_epoch, partitions: places, adds };
    let verdicts = verification::verify(broker, &write).await;
    partitions.values_mut().zip(verdicts).for_each(|(known, verdict)| *known = verdict);
}

/// Maps a coordinator's error to the error for the producer, as Kafka does. A transient error becomes NOT_ENOUGH_REPLICAS, which
/// every producer retries without looking for another leader.
fn refusal(error: ResponseError, version: i16) -> Failure {
    match error {
        ResponseError::ProducerFenced => Failure::from(ResponseError::InvalidProducerEpoch),
        ResponseError::TransactionAbortable if version >= ABORTABLE_SINCE => Failure::from(error),
        ResponseError::TransactionAbortable | ResponseError::InvalidTxnState => {
            Failure::with(ResponseError::InvalidTxnState, "the partition was not added to the transaction")
        }
        ResponseError::ConcurrentTransactions
        // The coordinator does not know another partition of the same request yet, such as one of a new topic.
        | ResponseError::OperationNotAttempted
        | ResponseError::NetworkException
        | ResponseError::CoordinatorLoadInProgress
        | ResponseError::CoordinatorNotAvailable
        | ResponseError::NotCoordinator => Failure::with(
            ResponseError::NotEnoughReplicas,
            format!("the transaction coordinator has not verified the partition yet: {error}"),
        ),
        _ => Failure::from(error),
    }
}

#[cfg(test)]
mod tests;
