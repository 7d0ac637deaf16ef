//! Offsets that are committed in a transaction, and the markers that end it in `__consumer_offsets`.
//!
//! The log decides first: it knows which producers are fenced. Requests that it refuses have changed nothing in memory.

use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::records::Record;
use jackdaw_broker_core::group::shard::{Commit, Shard};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, EndTransactionMarker};
use jackdaw_storage::{AppendError, Ticket, TxnCheck};

use super::{Groups, Verdicts};
use crate::coordinator::batches;
use crate::coordinator::machine::Unserved;
use crate::coordinator::outcome::Outcome;
use crate::coordinator::shards::Cell;
use crate::coordinator::verification_state::PendingWrite;

/// Why something transactional was not written.
#[derive(Clone, Debug, thiserror::Error)]
pub enum TransactionalError {
    /// The group refuses it, or is not served.
    #[error(transparent)]
    Group(#[from] GroupError),
    /// The coordinator of the transaction does not know it, or not with this partition.
    #[error("the transaction coordinator rejected the group's offsets partition: {0}")]
    Transaction(ResponseError),
    /// The log refuses it: the producer or the coordinator is fenced.
    #[error(transparent)]
    Append(#[from] AppendError),
}

impl From<Unserved> for TransactionalError {
    fn from(why: Unserved) -> TransactionalError {
        GroupError::from(why).into()
    }
}

/// The producer of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TransactionalProducer {
    /// Its transactional id.
    pub transactional_id: Arc<str>,
    /// Its producer id.
    pub id: i64,
    /// Its epoch.
    pub epoch: i16,
    /// A write adds the partition to the transaction; else it was added before.
    pub adds: bool,
}

impl TransactionalProducer {
    fn batches(&self) -> BatchBuilder {
        BatchBuilder::new(Codec::None).producer(self.id, self.epoch, -1).transactional(true)
    }
}

impl Groups {
    /// What the transaction's coordinator has to confirm before the transaction writes to the partition of the group, with the
    /// ticket for it; `None` if the transaction is open there. `fresh` is a ticket that no question had before.
    pub(crate) fn to_confirm(
        &self,
        group: &str,
        producer: &TransactionalProducer,
        fresh: Ticket,
    ) -> Result<Option<(Ticket, PendingWrite)>, TransactionalError> {
        let cell = self.shards.cell(group)?;
        let mut probe = producer.batches();
        probe.push(0, None, None, &[]);
        let probe = Batch::check(probe.build()).map_err(|error| GroupError::InvalidRequest(error.to_string()))?;
        let write = |ticket| {
            let write = PendingWrite {
                transactional_id: producer.transactional_id.clone(),
                producer_id: producer.id,
                producer_epoch: producer.epoch,
                partitions: vec![TopicPartition::new(CONSUMER_OFFSETS, cell.partition.index())],
                adds: producer.adds,
            };
            (ticket, write)
        };
        // Appends hold this lock too, and its waiters are bounded.
        let _no_append = cell.lock_for_request()?;
        Ok(cell.partition.ticket(&probe, producer.adds, fresh).map(write))
    }

    /// TxnOffsetCommit of a verified transaction, within the share of `principal`: a verdict for each offset. The offsets take
    /// effect when the transaction commits.
    pub(crate) async fn commit_in_transaction(
        &self,
        principal: &str,
        commit: Commit,
        producer: &TransactionalProducer,
        confirmed: Ticket,
    ) -> Result<Verdicts, TransactionalError> {
        let group = commit.group.clone();
        let response = match self.write_commit(principal, commit, producer, TxnCheck::Open(confirmed)) {
            Ok((cell, verdicts, end)) => cell.when_durable(end, Ok(verdicts)),
            Err(TransactionalError::Group(error)) if !error.depends_on_group_state() => return Err(error.into()),
            Err(error) => self.shards.confirmed(&group, Outcome::Now(Err(error))),
        };
        response.wait().await
    }

    fn write_commit(
        &self,
        principal: &str,
        commit: Commit,
        producer: &TransactionalProducer,
        check: TxnCheck,
    ) -> Result<(Arc<Cell<Shard>>, Verdicts, i64), TransactionalError> {
        let group = commit.group.clone();
        let cell = self.shards.cell(&group)?;
        cell.check_min_isr()?;
        let mut inner = cell.ready()?;
        let asked = self.shards.take_step(&cell, &mut inner, &group, |shard, step| {
            self.tell_if_full(&group, shard.on_behalf_of(principal, |shard| shard.commit_in_transaction(commit, step)))
        })??;
        let (mut records, mut verdicts) = (Vec::with_capacity(asked.len()), Vec::with_capacity(asked.len()));
        for record in asked {
            verdicts.push(record.map(|record| records.push(record)));
        }
        let now_ms = self.shards.wall_ms();
        let max_bytes = batches::max_bytes(&cell.partition);
        let stored = records.iter().map(|it| (it.key(), inner.machine.stored_transactional_value(it)));
        let packed = batches::pack(stored, now_ms, &producer.batches(), max_bytes);
        let batches = packed.map_err(|error| GroupError::InvalidRequest(error.to_string()))?;
        let mut records = records.into_iter();
        let mut end = inner.machine.depends_on(&group);
        for batch in batches {
            let count = usize::try_from(batch.header().record_count()).unwrap_or_default();
            end = cell.append(&[batch], check, now_ms)?;
            inner
                .machine
                .on_behalf_of(principal, |shard| take_in(shard, producer.id, records.by_ref().take(count), end));
        }
        drop(inner);
        Ok((cell, verdicts, end))
    }

    /// Ends a transaction in a partition of `__consumer_offsets`: its commits there count from now on, or never.
    pub fn end_transaction(
        &self,
        partition: i32,
        marker: EndTransactionMarker,
        check: TxnCheck,
    ) -> Outcome<Result<(), TransactionalError>> {
        match self.write_marker(partition, marker, check) {
            Ok((cell, end)) => cell.when_durable(end, Ok(())),
            Err(error) => Outcome::Now(Err(error)),
        }
    }

    fn write_marker(
        &self,
        partition: i32,
        marker: EndTransactionMarker,
        check: TxnCheck,
    ) -> Result<(Arc<Cell<Shard>>, i64), TransactionalError> {
        let cell = self.shards.partition(partition)?;
        cell.check_min_isr()?;
        let mut inner = cell.ready()?;
        let now_ms = self.shards.wall_ms();
        let batch =
            Batch::check(marker.to_batch(now_ms)).map_err(|error| GroupError::InvalidRequest(error.to_string()))?;
        let end = cell.append(&[batch], check, now_ms)?;
        inner.machine.transaction_ended(marker.producer_id, marker.committed, end);
        inner.machine.all_written(end, cell.partition.acknowledged_offset());
        drop(inner);
        Ok((cell, end))
    }
}

/// Takes what is in the log now, up to `end`, into memory.
fn take_in(shard: &mut Shard, producer_id: i64, records: impl Iterator<Item = Record>, end: i64) {
    for record in records {
        let group = record.group().clone();
        shard.apply_transactional(producer_id, record);
        shard.written(&group, end);
    }
}

#[cfg(test)]
mod tests;
