//! The transaction coordinator: runs the operations of [`txn::Shard`](jackdaw_broker_core::txn::Shard) on the
//! partitions of `__transaction_state`.

pub(crate) mod machine;
mod partitions;

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicI16, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::budget::Budget;
use jackdaw_broker_core::clock::Clock;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::deleted_topics;
use jackdaw_broker_core::metadata::features::TRANSACTION_VERSION;
use jackdaw_broker_core::metadata::image::Image;
use jackdaw_broker_core::txn::shard::Requester;
use jackdaw_broker_core::txn::{
    Described, EndTxn, InitProducer, Listed, Shard, Step, TransactionalId, TxnError, TxnVersion,
};
use jackdaw_protocol::backoff::Backoff;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use uuid::Uuid;

use super::limit_warning::Full;
use super::outcome::Outcome;
use super::shards::{Cell, Shards};
use crate::topics::{Registry, Topics};
use machine::{Decided, Outside};
pub(crate) use partitions::{NotAdded, missing};

/// The backoff between attempts to add partitions while the id's previous transaction is completing.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(64));
/// After this many retries by the broker, the producer gets CONCURRENT_TRANSACTIONS and retries itself.
const MAX_RETRIES: u32 = 7;

/// All transactional ids that this broker coordinates.
pub struct Transactions {
    pub(crate) shards: Arc<Shards<Shard>>,
    /// The queue of transactions that are decided to commit or abort. The task that sends their markers takes this receiver.
    pub(crate) decided: Mutex<Option<mpsc::UnboundedReceiver<Decided>>>,
    /// The metadata image of the last call of [`Transactions::follow`].
    applied_image: Mutex<Arc<Image>>,
}

impl Transactions {
    /// Creates the coordinator without any shard. [`Transactions::follow`] adds those that this broker leads.
    pub fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) -> Transactions {
        let (sender, decided) = mpsc::unbounded_channel();
        let budget = Budget::new("transaction.state.max.bytes", config.load().memory.transaction_bytes);
        let full = Full::new("a new transactional id", clock.clone(), budget);
        let outside = Outside { decided: sender, level: AtomicI16::new(TRANSACTION_VERSION.max), full };
        Transactions {
            shards: Arc::new(Shards::new(config, clock, outside)),
            decided: Mutex::new(Some(decided)),
            applied_image: Mutex::default(),
        }
    }

    /// The topic id of `__transaction_state`; `None` if the topic must be created first.
    pub fn topic_id(&self) -> Option<Uuid> {
        self.shards.topic_id()
    }

    /// Applies a metadata change: creates and stops shards to match the partitions of `__transaction_state` that this broker
    /// leads, adopts the finalized `transaction.version`, and aborts the transactions that a topic's deletion interrupted. Must
    /// be called after each new metadata image is published.
    pub fn follow(&self, registry: &Registry, node: i32) {
        let mut before = self.applied_image.lock();
        let changed = deleted_topics::changed_since(&registry.image, &before);
        let undeleted: Vec<_> =
            changed.filter_map(|id| deleted_topics::undeletion(&registry.image, id).cloned()).collect();
        *before = registry.image.clone();
        self.shards.outside.level.store(TRANSACTION_VERSION.level(&registry.image), Ordering::Relaxed);
        self.shards.outside.full.budget.set_limit(self.shards.with_config(|config| config.memory.transaction_bytes));
        self.shards.follow(registry, node);
        drop(before);
        if !undeleted.is_empty() {
            self.shards.housekeep_all(move |_, shard, step| {
                undeleted.iter().for_each(|it| shard.abort_interrupted(&it.former_name, it.deleted_ms, step));
            });
        }
    }

    /// Aborts the transactions of a newly loaded shard that were interrupted by the deletion of a topic that has since been
    /// undeleted.
    fn abort_interrupted(&self, cell: &Arc<Cell<Shard>>) {
        let image = self.applied_image.lock().clone();
        for (_, it) in deleted_topics::undeletions(&image) {
            self.shards.housekeeping(cell, |shard, step| shard.abort_interrupted(&it.former_name, it.deleted_ms, step));
        }
    }

    /// Creates `__transaction_state` if it is missing, as [`Shards::ensure_open`] does.
    pub(crate) fn ensure_open(&self, topics: &Topics, is_alone: bool) -> Result<(), TxnError> {
        Ok(self.shards.ensure_open(topics, is_alone)?)
    }

    /// Loads the shards that [`Transactions::follow`] has created. Blocks on the disk.
    pub fn load(&self) {
        self.shards.load(|cell| self.abort_interrupted(cell));
    }

    /// Checks that this broker can currently coordinate the transactional id.
    pub(crate) fn coordinates(&self, id: &str) -> Result<(), TxnError> {
        Ok(self.shards.coordinates(id)?)
    }

    /// Reloads the id's shard if a write to it has failed and its disk accepts writes again. Blocks on the disk.
    pub fn resume(&self, id: &str) {
        self.shards.resume(id, |cell| self.abort_interrupted(cell));
    }

    /// Stops all shards, for the broker's shutdown.
    pub fn stop(&self) {
        self.shards.stop();
    }

    /// Runs the timer task until the future is dropped: aborts transactions that time out, and removes expired transactional
    /// ids.
    pub(crate) async fn run_timers(self: Arc<Self>) {
        let transactions = self.clone();
        self.shards.run(move || transactions.load()).await;
    }

    /// Handles InitProducerId, and returns the producer's new producer id and epoch. If the id has an open transaction, that is
    /// aborted, and the producer must retry. `new_id` is awaited only if a new producer id is needed.
    ///
    /// Returns [`TxnError::OverBudget`] if `requester` exceeds its share of the memory and has no id to evict, and
    /// [`TxnError::TooManyIds`] if a retry may succeed.
    pub(crate) async fn init(
        &self,
        requester: Option<Requester<'_>>,
        id: &TransactionalId,
        init: InitProducer,
        new_id: impl Future<Output = Result<i64, impl Display>>,
    ) -> Result<(i64, i16), TxnError> {
        let operation = |shard: &mut Shard, fresh_id, step: &mut Step<'_>| {
            shard.init(requester, id, InitProducer { fresh_id, ..init }, step)
        };
        match self.with_fresh_id(id, new_id, operation).await {
            Err(TxnError::TooManyIds) => Err(self.evict_in_all_partitions(requester, id)),
            result => result,
        }
    }

    /// Evicts idle ids in all shards, which share one memory budget, after the shard of `id` had none to evict. Returns the
    /// error for the client, whose retry can use the freed memory.
    fn evict_in_all_partitions(&self, requester: Option<Requester<'_>>, id: &str) -> TxnError {
        let (full, mut has_progressed) = (&self.shards.outside.full, false);
        for cell in self.shards.all() {
            self.shards.housekeeping(&cell, |shard, step| has_progressed |= shard.release_for(requester, id, step));
        }
        let Some(Err(error)) = requester.map(|requester| requester.check(&full.budget, id)) else {
            full.log_rejection(id, &TxnError::TooManyIds);
            return TxnError::TooManyIds;
        };
        full.log_over_budget(id, &error);
        if error.is_over_share() && !has_progressed { TxnError::OverBudget(error) } else { TxnError::TooManyIds }
    }

    /// Handles EndTxn, and returns the producer id and epoch for the next transaction. On return, the decision is durable, but
    /// the markers may not be written yet. `new_id` is awaited only if a new producer id is needed.
    pub async fn end(
        &self,
        id: &TransactionalId,
        end: EndTxn,
        new_id: impl Future<Output = Result<i64, impl Display>>,
    ) -> Result<(i64, i16), TxnError> {
        self.with_fresh_id(id, new_id, |shard, fresh_id, step| shard.end(id, EndTxn { fresh_id, ..end }, step)).await
    }

    /// Runs an operation, and repeats it with the result of `new_id` if it needs a new producer id.
    async fn with_fresh_id<T: Send + 'static>(
        &self,
        id: &TransactionalId,
        new_id: impl Future<Output = Result<i64, impl Display>>,
        operation: impl Fn(&mut Shard, Option<i64>, &mut Step<'_>) -> Result<T, TxnError>,
    ) -> Result<T, TxnError> {
        match write(&self.shards, id, |shard, step| operation(shard, None, step)).wait().await {
            Err(TxnError::NeedsProducerId) => {}
            result => return result,
        }
        let fresh = new_id.await.map_err(|error| {
            tracing::warn!(%error, "cannot allocate a producer id for a transaction");
            TxnError::LoadInProgress
        })?;
        write(&self.shards, id, |shard, step| operation(shard, Some(fresh), step)).wait().await
    }

    /// Handles AddPartitionsToTxn and AddOffsetsToTxn. While the id's previous transaction is completing, the broker retries
    /// briefly, because a retry by the producer would take longer.
    pub(crate) fn add_partitions_to_txn(
        &self,
        id: &TransactionalId,
        (producer_id, epoch): (i64, i16),
        partitions: Vec<TopicPartition>,
        version: TxnVersion,
    ) -> Outcome<Result<(), TxnError>> {
        let (shards, id) = (self.shards.clone(), id.clone());
        let add = move || {
            write(&shards, &id, |shard, step| {
                let added = shard.add_partitions_to_txn(&id, producer_id, epoch, &partitions, version, step);
                if let Err(TxnError::OverBudget(error)) = &added {
                    shards.outside.full.log_over_budget(&id, error);
                }
                added
            })
        };
        match add() {
            Outcome::Now(result) if result != Err(TxnError::ConcurrentTransactions) => Outcome::Now(result),
            first => Outcome::Later(Box::pin(async move {
                let mut result = first.wait().await;
                let mut backoff = BACKOFF;
                while result == Err(TxnError::ConcurrentTransactions) && backoff.failures() < MAX_RETRIES {
                    tokio::time::sleep(backoff.next_pause(rand::random())).await;
                    result = add().wait().await;
                }
                result
            })),
        }
    }

    /// Checks that the producer's open transaction contains these partitions, and returns one result for each.
    pub(crate) fn verify_partitions(
        &self,
        id: &TransactionalId,
        (producer_id, epoch): (i64, i16),
        partitions: &[TopicPartition],
    ) -> Outcome<Result<Vec<Result<(), TxnError>>, TxnError>> {
        let mut has_rejection = false;
        let response = self.shards.step(id, |shard, _| {
            let verdicts = shard.verify_partitions(id, producer_id, epoch, partitions)?;
            has_rejection = verdicts.iter().any(Result::is_err);
            Ok(verdicts)
        });
        if has_rejection { self.shards.confirmed(id, response) } else { response }
    }

    /// The entry of one id for DescribeTransactions; `None` if the id does not exist.
    pub fn describe(&self, id: &TransactionalId) -> Outcome<Result<Option<Described>, TxnError>> {
        self.shards.step(id, |shard, _| Ok(shard.describe(id)))
    }

    /// The entries for ListTransactions. Fails while a shard is loading, because the list would be incomplete.
    pub fn list(&self) -> Result<Vec<Listed>, TxnError> {
        let mut listed = Vec::new();
        self.shards.each(|shard| listed.extend(shard.list()))?;
        Ok(listed)
    }
}

fn write<T: Send + 'static>(
    shards: &Shards<Shard>,
    id: &str,
    operation: impl FnOnce(&mut Shard, &mut Step<'_>) -> Result<T, TxnError>,
) -> Outcome<Result<T, TxnError>> {
    match shards.check_min_isr(id) {
        Ok(()) => shards.step(id, operation),
        Err(error) => Outcome::Now(Err(error.into())),
    }
}
