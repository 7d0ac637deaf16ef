//! Transactions that were open when Kafka stopped: their coordinator stays behind, so that nobody would ever end them.

use std::collections::HashMap;

use bytes::Bytes;
use jackdaw_log_tools::files::{self, FileError};
use jackdaw_log_tools::schema::{self, Topic};
use jackdaw_log_tools::source::FoundPartition;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, records};
use jackdaw_storage::inspect::{Check, FileKind, Item};
use jackdaw_storage::{Append, AppendOptions, Log, Origin, ProducerState, StorageError};

use super::ImportError;

/// What one batch of their state may unpack to.
const UNPACKED_MAX: usize = 64 << 20;
/// `transactionStatus` of one that was decided to be committed, and of which some partitions do not know yet.
const PREPARE_COMMIT: i64 = 2;

/// What Kafka's coordinators had decided.
#[derive(Default)]
pub(super) struct Decisions {
    /// By transactional id: producer id and status.
    states: HashMap<String, (i64, i64)>,
    /// What is not among them was not decided.
    is_whole: bool,
}

impl Decisions {
    /// Reads the partitions of `__transaction_state`. Records that cannot be read there decide nothing.
    pub(super) fn read(partitions: &[&FoundPartition], is_whole: bool) -> Result<Decisions, ImportError> {
        let mut decisions = Decisions { is_whole, ..Decisions::default() };
        for found in partitions {
            for file in &found.files {
                let FileKind::Segment { base } = FileKind::of(&file.name) else { continue };
                let mut reader = files::segment(&file.path, base)?;
                while let Some(item) = reader.next().map_err(FileError::new("read", &file.path))? {
                    if let Item::Batch(batch) = item
                        && let Check::Whole(batch) = &batch.check
                    {
                        decisions.take(batch);
                    }
                }
            }
        }
        Ok(decisions)
    }

    fn take(&mut self, batch: &Batch) {
        let Ok(decoded) = records(batch, UNPACKED_MAX) else { return };
        for record in decoded.iter().filter(|_| !batch.header().is_control()).map_while(Result::ok) {
            let key = record.key.unwrap_or_default();
            let Ok((key, value)) = schema::coordinator(Topic::Transactions, key, record.value) else { continue };
            let Some(id) = key.fields.get("transactionalId").and_then(|id| id.as_str()) else { continue };
            let number = |name: &str| value.as_ref()?.fields.get(name)?.as_i64();
            match (number("producerId"), number("transactionStatus")) {
                (Some(producer), Some(status)) => self.states.insert(id.to_owned(), (producer, status)),
                _ => self.states.remove(id),
            };
        }
    }

    fn is_committed(&self, producer_id: i64) -> bool {
        self.states.values().any(|state| *state == (producer_id, PREPARE_COMMIT))
    }

    /// Whether a transaction is open in a copy that may have been decided to be committed, and nobody here knows.
    pub(super) fn lacks_any(&self, log: &Log) -> bool {
        let mut open = log.producers().into_iter().filter(|producer| producer.txn_start_offset.is_some());
        !self.is_whole && open.any(|producer| !self.is_committed(producer.producer_id))
    }

    /// Ends the open transactions of a copy as their coordinator would have: committed where that was decided, else
    /// aborted. Says what was done.
    pub(super) fn end_open(&self, log: &Log, now_ms: i64) -> Result<Vec<String>, StorageError> {
        let mut ended = Vec::new();
        for producer in log.producers() {
            let Some(from) = producer.txn_start_offset else { continue };
            let commit = self.is_committed(producer.producer_id);
            append(log, marker(&producer, commit, now_ms), now_ms)?;
            let (topic, partition, id) = (log.topic(), log.partition(), producer.producer_id);
            let how = if commit { "committed, as its coordinator had decided" } else { "aborted" };
            ended.push(format!(
                "{topic}-{partition}: the transaction of producer {id}, open since offset {from}, was {how}"
            ));
        }
        Ok(ended)
    }
}

/// The control batch that ends a transaction.
fn marker(producer: &ProducerState, commit: bool, now_ms: i64) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).producer(producer.producer_id, producer.epoch, -1);
    builder = builder.transactional(true).control(true);
    let key = [0, 0, 0, u8::from(commit)]; // version, type
    let value = [&[0, 0][..], &producer.coordinator_epoch.max(0).to_be_bytes()].concat();
    builder.push(now_ms, Some(&key), Some(&value), &[]);
    builder.build()
}

/// Appends a coordinator's batch to a copy.
pub(super) fn append(log: &Log, batch: Bytes, now_ms: i64) -> Result<(), StorageError> {
    let refused = |reason: String| StorageError::Corrupt {
        path: log.path().into(),
        position: 0,
        reason: format!("cannot append to the copy: {reason}").into(),
    };
    let batch = Batch::check(batch).map_err(|error| refused(error.to_string()))?;
    let leader_epoch = log.latest_epoch().unwrap_or(0);
    let mut results = Vec::new();
    log.append(
        &[Append { batch: &batch, leader_epoch, origin: Origin::Coordinator }],
        AppendOptions::default(),
        now_ms,
        &mut results,
    );
    results.into_iter().try_for_each(|result| result.map(|_| ())).map_err(|error| refused(error.to_string()))
}
