//! Postpones a producer's batch, with a retriable error, while its predecessor may await a retry.
//!
//! A log that does not know the producer cannot check its sequence numbers. If it accepted such a batch, the predecessor's retry
//! would be permanently out of order, and librdkafka would report it as delivered. A log that knows the producer detects the gap,
//! but after OUT_OF_ORDER_SEQUENCE_NUMBER librdkafka bumps its epoch and resends the unacknowledged batches of all partitions,
//! which duplicates those that are already stored.
//!
//! The predecessor may also never come: records were lost, or the producer continues at any sequence number because its state has
//! expired, its topic was recreated, or it has moved from another cluster. The cases differ in one way: clients retry their oldest
//! batch first. So a batch that may have a predecessor is *postponed*. When its client retries it as the oldest, it is accepted if
//! the producer is unknown, and out of order otherwise. A batch may have a predecessor if
//!
//! - its connection's last rejected batch of that producer and partition has a lower sequence number; or
//! - its sequence number is not 0, and the predecessor may have gone elsewhere: the log was never written, or the cluster has
//!   other brokers.
//!
//! The error is NOT_ENOUGH_REPLICAS, which every client retries. OUT_OF_ORDER_SEQUENCE_NUMBER, which Kafka returns for an empty
//! log (KAFKA-15591), is fatal for a librdkafka producer whose topic was recreated, and so is UNKNOWN_PRODUCER_ID on a retry.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::{Arc, LazyLock};

use jackdaw_protocol::messages::ResponseError;
use jackdaw_protocol::produce::Topic;
use jackdaw_protocol::records::Header;
use jackdaw_storage::AppendError;
use parking_lot::Mutex;

use super::{ConnectionInfo, Context, Failure, TOPIC_ID_SINCE, errors};
use crate::broker::Broker;
use crate::partition::Partition;
use crate::partition::new_producers::RecentMap;

/// A connection remembers the last rejected batch for at least this many pairs of producer and partition.
const REJECTED_BATCHES: usize = 2048;
/// A connection forgets its rejected batches after this many `ProduceRun`s without a rejection. By then the producer has seen the
/// error, because each `ProduceRun` has at least one request, and a client has at most five in flight.
const REMEMBERED_RUNS: u32 = 1024;

/// The `last_sequence` that marks an [`AppendError::OutOfOrderSequence`] as a postponed batch: one that is rejected once,
/// so that its client retries it after any predecessor. A log never returns this value.
const POSTPONED: i32 = -2;
/// The `last_sequence` that marks a batch as rejected because there is no memory for the state of its new producer.
const NO_MEMORY: i32 = -3;

static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// A batch's producer id and epoch, base sequence number and record count.
#[derive(Clone, Copy)]
pub(super) struct Sequenced {
    producer_id: i64,
    epoch: i16,
    sequence: i32,
    records: i32,
}

impl Sequenced {
    #[inline]
    pub(super) fn of(header: &Header<'_>) -> Sequenced {
        Sequenced {
            producer_id: header.producer_id(),
            epoch: header.producer_epoch(),
            sequence: header.base_sequence(),
            records: header.record_count(),
        }
    }

    /// A hash of the producer id and the partition, so that a key takes eight bytes for a topic name of any length.
    fn key(&self, topic: &str, index: i32) -> u64 {
        HASHER.hash_one((self.producer_id, topic, index))
    }

    /// A hash that identifies the batch by its producer, sequence number and partition.
    fn id(&self, partition: &Partition) -> u64 {
        HASHER.hash_one((self.producer_id, self.epoch, self.sequence, partition.topic_id(), partition.index()))
    }

    /// Whether the client resends the batch after this error. The Java client splits a batch that is too large, and keeps its
    /// sequence numbers.
    fn is_retried_after(&self, error: ResponseError) -> bool {
        self.producer_id >= 0 && (error.is_retriable() || (error == ResponseError::MessageTooLarge && self.records > 1))
    }
}

/// Whether sequence number `a` comes after `b`. They wrap from 2^31-1 to 0.
fn is_after(a: i32, b: i32) -> bool {
    (1..1 << 30).contains(&(a.wrapping_sub(b) & i32::MAX))
}

/// The lowest and highest base sequence numbers of the batches that were rejected for one producer and partition.
#[derive(Clone, Copy)]
struct Rejected {
    epoch: i16,
    first: i32,
    last: i32,
}

/// The batches that were rejected in a connection's finished `ProduceRun`s.
#[derive(Default)]
struct EarlierRejections {
    /// For each producer and partition, the rejections of the latest `ProduceRun` that had any.
    rejected: RecentMap<Rejected, REJECTED_BATCHES>,
    /// `rejected` lacks some rejections, because they were evicted or their topic id was unknown.
    is_incomplete: bool,
    /// The number of further `ProduceRun`s without a rejection after which this state is dropped.
    runs_left: u32,
}

/// The rejected batches of one connection that its client will retry.
#[derive(Default)]
pub(super) struct Rejections {
    /// The rejections of the current `ProduceRun`. They are not recorded in request order, and none of these batches is a retry
    /// of another.
    in_run: BTreeMap<u64, Rejected>,
    /// The current `ProduceRun` has rejected a batch for an unknown topic id.
    has_unnamed: bool,
    /// The batches that were rejected in the connection's earlier requests. Its `ProduceRun`s share them, and append in order.
    earlier: Option<Arc<Mutex<EarlierRejections>>>,
    /// The connection whose principal is charged for the state of new producers.
    connection: Option<Arc<ConnectionInfo>>,
}

impl Rejections {
    pub(super) fn of_connection(connection: Arc<ConnectionInfo>) -> Rejections {
        Rejections { connection: Some(connection), ..Rejections::default() }
    }

    /// Records a batch that was rejected before it reached a log.
    #[cold]
    pub(super) fn add_unadmitted(
        &mut self,
        ctx: &Context<'_>,
        (topic, index): (&Topic, i32),
        batch: Sequenced,
        error: ResponseError,
    ) {
        if !batch.is_retried_after(error) {
            return;
        }
        if ctx.api_version < TOPIC_ID_SINCE {
            return self.add(batch.key(&topic.name, index), batch);
        }
        match ctx.broker.topics.glance().topic_by_id(topic.id) {
            Some(topic) => self.add(batch.key(topic.name(), index), batch),
            None => self.has_unnamed = true,
        }
    }

    /// Records a batch that its partition has not appended.
    #[cold]
    pub(super) fn add_failed(&mut self, partition: &Partition, header: &Header<'_>, error: ResponseError) {
        let batch = Sequenced::of(header);
        if batch.is_retried_after(error) {
            self.add(batch.key(partition.topic(), partition.index()), batch);
        }
    }

    fn add(&mut self, key: u64, Sequenced { epoch, sequence, .. }: Sequenced) {
        let only = Rejected { epoch, first: sequence, last: sequence };
        let rejected = self.in_run.entry(key).or_insert(only);
        if epoch > rejected.epoch {
            *rejected = only;
        } else if epoch == rejected.epoch && is_after(sequence, rejected.last) {
            rejected.last = sequence;
        } else if epoch == rejected.epoch && is_after(rejected.first, sequence) {
            rejected.first = sequence;
        }
    }

    /// The rejections for the connection's next `ProduceRun`, which may begin before this one ends.
    pub(super) fn for_next_run(&mut self) -> Rejections {
        let earlier = Some(self.earlier.get_or_insert_default().clone());
        Rejections { earlier, connection: self.connection.clone(), ..Rejections::default() }
    }

    /// Makes these rejections visible to the connection's later requests. Called after a `ProduceRun`'s last append.
    #[inline]
    pub(super) fn end_run(&mut self) {
        if self.earlier.is_some() || !self.in_run.is_empty() || self.has_unnamed {
            self.update_earlier();
        }
    }

    #[cold]
    fn update_earlier(&mut self) {
        let shared = self.earlier.get_or_insert_default();
        let mut earlier = shared.lock();
        let has_rejected = self.has_unnamed || !self.in_run.is_empty();
        earlier.runs_left = if has_rejected { REMEMBERED_RUNS } else { earlier.runs_left.saturating_sub(1) };
        earlier.is_incomplete |= std::mem::take(&mut self.has_unnamed);
        for (key, rejected) in std::mem::take(&mut self.in_run) {
            earlier.is_incomplete |= earlier.rejected.insert(key, rejected);
        }
        if earlier.runs_left == 0 {
            *earlier = EarlierRejections::default();
            drop(earlier);
            self.earlier.take_if(|shared| Arc::strong_count(shared) == 1);
        }
    }

    /// The callback that decides whether `partition` accepts a batch of an unknown producer: see
    /// [`jackdaw_storage::Gate`].
    pub(super) fn gate<'a>(
        &'a self,
        broker: &'a Broker,
        partition: &'a Partition,
    ) -> impl Fn(&Header<'_>, usize, bool) -> Result<(), AppendError> + Sync + 'a {
        move |header, producers_in_log, follows_rejection| {
            let batch @ Sequenced { producer_id, epoch, sequence, .. } = Sequenced::of(header);
            let principal = self.connection.as_deref().map(ConnectionInfo::principal);
            let last_sequence = if (follows_rejection && sequence != 0) || self.may_overtake(broker, partition, batch) {
                POSTPONED
            } else if !broker.new_producers.admit(principal, partition.topic(), producers_in_log) {
                NO_MEMORY
            } else {
                return Ok(());
            };
            Err(AppendError::OutOfOrderSequence { producer_id, epoch, sequence, last_sequence })
        }
    }

    /// Whether an earlier batch of the producer may await its retry.
    fn may_overtake(&self, broker: &Broker, partition: &Partition, batch: Sequenced) -> bool {
        self.follows_rejected(partition, batch).unwrap_or_else(|| {
            let may_be_elsewhere = self.has_unnamed
                || self.earlier.as_ref().is_some_and(|earlier| earlier.lock().is_incomplete)
                || partition.log().log_end_offset() == 0
                || broker.topics.image().brokers.len() > 1;
            let is_retry = || broker.new_producers.postponed.lock().get(batch.id(partition)).is_some();
            batch.sequence != 0 && may_be_elsewhere && !is_retry()
        })
    }

    /// Whether the batch follows one that was rejected on this connection; false if the client is retrying from its oldest batch.
    /// `None` if no rejection is known.
    fn follows_rejected(&self, partition: &Partition, batch: Sequenced) -> Option<bool> {
        let Sequenced { epoch, sequence, .. } = batch;
        let key = batch.key(partition.topic(), partition.index());
        if self.in_run.get(&key).is_some_and(|rejected| rejected.epoch == epoch && is_after(sequence, rejected.first)) {
            return Some(true);
        }
        let rejected = *self.earlier.as_ref()?.lock().rejected.get(key)?;
        (rejected.epoch == epoch).then(|| is_after(sequence, rejected.last))
    }

    /// The error for a batch that `partition` has rejected. Remembers a postponed batch, to recognize its retry.
    #[cold]
    pub(super) fn failure(
        &self,
        broker: &Broker,
        partition: &Partition,
        header: &Header<'_>,
        error: &AppendError,
    ) -> Failure {
        let batch @ Sequenced { producer_id, sequence, .. } = Sequenced::of(header);
        let &AppendError::OutOfOrderSequence { last_sequence, .. } = error else { return errors::append(error) };
        let reason = if last_sequence == NO_MEMORY {
            format!(
                "the broker has no memory for new producer {producer_id}: retry, reuse producers, or raise \
                 producer.state.max.bytes"
            )
        } else if last_sequence == POSTPONED || self.may_overtake(broker, partition, batch) {
            broker.new_producers.postponed.lock().insert(batch.id(partition), ());
            format!(
                "a batch of producer {producer_id} before sequence {sequence} may be missing: retry, beginning with the \
                 oldest unacknowledged batch"
            )
        } else {
            return errors::append(error);
        };
        Failure::with(ResponseError::NotEnoughReplicas, reason)
    }
}
