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
pub use partitions::{NotAdded, missing};

/// The pauses between checks of whether a transaction has ended.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(64));
/// After this many checks, the producer gets CONCURRENT_TRANSACTIONS and retries itself.
const RETRIES: u32 = 7;

/// All transactional ids that this broker coordinates.
pub struct Transactions {
    pub(crate) shards: Arc<Shards<Shard>>,
    /// Ends that are decided, on their way to the task that writes their markers.
    pub(crate) decided: Mutex<Option<mpsc::UnboundedReceiver<Decided>>>,
    /// The metadata that was followed last.
    following: Mutex<Arc<Image>>,
}

impl Transactions {
    /// No partition yet: [`follow`](Transactions::follow) brings them.
    pub fn new(config: Arc<ArcSwap<Config>>, clock: Arc<Clock>) -> Transactions {
        let (sender, decided) = mpsc::unbounded_channel();
        let budget = Budget::new("transaction.state.max.bytes", config.load().memory.transaction_bytes);
        let full = Full::new("a new transactional id", clock.clone(), budget);
        let outside = Outside { decided: sender, level: AtomicI16::new(TRANSACTION_VERSION.max), full };
        Transactions {
            shards: Arc::new(Shards::new(config, clock, outside)),
            decided: Mutex::new(Some(decided)),
            following: Mutex::default(),
        }
    }

    /// The id of the topic whose partitions are open; `None` if it must be made first.
    pub fn topic_id(&self) -> Option<Uuid> {
        self.shards.topic_id()
    }

    /// Follows the metadata: takes over the partitions of `__transaction_state` that this broker leads now, gives up those
    /// that others lead, and speaks the version that is finalized. To be called after each publication.
    pub fn follow(&self, registry: &Registry, node: i32) {
        let mut before = self.following.lock();
        if registry.image.version < before.version {
            return;
        }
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

    /// Applies the undeletions to a shard that has just been loaded.
    fn abort_interrupted(&self, cell: &Arc<Cell<Shard>>) {
        let image = self.following.lock().clone();
        for (_, it) in deleted_topics::undeletions(&image) {
            self.shards.housekeeping(cell, |shard, step| shard.abort_interrupted(&it.former_name, it.deleted_ms, step));
        }
    }

    /// Makes the topic if it is not there (any more) and opens its partitions, on the active controller. Waits for the disk
    /// where it has to.
    pub fn ensure_open(&self, topics: &Topics, is_alone: bool) -> Result<(), TxnError> {
        let open = || {
            let node = self.shards.with_config(|config| config.node_id);
            self.follow(&topics.registry(), node);
            self.topic_id().is_some()
        };
        Ok(self.shards.ensure_open(topics, is_alone, open, || self.load())?)
    }

    /// Reads the partitions that [`follow`](Transactions::follow) found records in. Waits for the disk.
    pub fn load(&self) {
        self.shards.load(|cell| self.abort_interrupted(cell));
    }

    /// Whether this broker can coordinate the id now.
    pub fn coordinates(&self, id: &str) -> Result<(), TxnError> {
        Ok(self.shards.coordinates(id)?)
    }

    /// Reads the partition that holds the id again if it could not be written and can be again. Waits for the disk.
    pub fn resume(&self, id: &str) {
        self.shards.resume(id, |cell| self.abort_interrupted(cell));
    }

    /// Stops.
    pub fn stop(&self) {
        self.shards.stop();
    }

    /// Aborts transactions that take too long, and forgets ids that nobody uses, until it is dropped.
    pub async fn run_timers(self: Arc<Self>) {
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
        let verb = |shard: &mut Shard, fresh_id, step: &mut Step<'_>| {
            shard.init(requester, id, InitProducer { fresh_id, ..init }, step)
        };
        match self.with_fresh_id(id, new_id, verb).await {
            Err(TxnError::TooManyIds) => Err(self.evict_in_all_partitions(requester, id)),
            result => result,
        }
    }

    /// The partition of `id` has no id to evict, but other partitions share its budget. The client's retry uses the space.
    fn evict_in_all_partitions(&self, requester: Option<Requester<'_>>, id: &str) -> TxnError {
        let (full, mut has_progressed) = (&self.shards.outside.full, false);
        for cell in self.shards.all() {
            self.shards.housekeeping(&cell, |shard, step| has_progressed |= shard.release_for(requester, id, step));
        }
        let Some(Err(error)) = requester.map(|requester| requester.check(&full.budget, id)) else {
            full.tell(id, &TxnError::TooManyIds);
            return TxnError::TooManyIds;
        };
        full.log_over_budget(id, &error);
        if error.is_over_share() && !has_progressed { TxnError::OverBudget(error) } else { TxnError::TooManyIds }
    }

    /// EndTxn: the producer id and epoch of the next transaction. It is decided when this returns; the markers follow. `new_id` as in
    /// [`init`](Transactions::init).
    pub async fn end(
        &self,
        id: &TransactionalId,
        end: EndTxn,
        new_id: impl Future<Output = Result<i64, impl Display>>,
    ) -> Result<(i64, i16), TxnError> {
        self.with_fresh_id(id, new_id, |shard, fresh_id, step| shard.end(id, EndTxn { fresh_id, ..end }, step)).await
    }

    /// A verb that may need a producer id that nobody had.
    async fn with_fresh_id<T: Send + 'static>(
        &self,
        id: &TransactionalId,
        new_id: impl Future<Output = Result<i64, impl Display>>,
        verb: impl Fn(&mut Shard, Option<i64>, &mut Step<'_>) -> Result<T, TxnError>,
    ) -> Result<T, TxnError> {
        match write(&self.shards, id, |shard, step| verb(shard, None, step)).wait().await {
            Err(TxnError::NeedsProducerId) => {}
            result => return result,
        }
        let fresh = new_id.await.map_err(|error| {
            tracing::warn!(%error, "cannot allocate a producer id for a transaction");
            TxnError::LoadInProgress
        })?;
        write(&self.shards, id, |shard, step| verb(shard, Some(fresh), step)).wait().await
    }

    /// AddPartitionsToTxn and AddOffsetsToTxn. While the transaction before still ends, which takes a moment, the producer is
    /// kept waiting for it: told to ask again, it would lose more time.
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
                while result == Err(TxnError::ConcurrentTransactions) && backoff.failures() < RETRIES {
                    tokio::time::sleep(backoff.next_pause(rand::random())).await;
                    result = add().wait().await;
                }
                result
            })),
        }
    }

    /// Whether the producer's open transaction has these partitions: a verdict for each.
    pub(crate) fn verify_partitions(
        &self,
        id: &TransactionalId,
        (producer_id, epoch): (i64, i16),
        partitions: &[TopicPartition],
    ) -> Outcome<Result<Vec<Result<(), TxnError>>, TxnError>> {
        self.shards.step(id, |shard, _| shard.verify_partitions(id, producer_id, epoch, partitions))
    }

    /// DescribeTransactions, one of them; `None` if there is no such id.
    pub fn describe(&self, id: &TransactionalId) -> Outcome<Result<Option<Described>, TxnError>> {
        self.shards.step(id, |shard, _| Ok(shard.describe(id)))
    }

    /// ListTransactions. An error if a partition is not loaded yet: the list would not be whole.
    pub fn list(&self) -> Result<Vec<Listed>, TxnError> {
        let mut listed = Vec::new();
        self.shards.each(|shard| listed.extend(shard.list()))?;
        Ok(listed)
    }
}

fn write<T: Send + 'static>(
    shards: &Shards<Shard>,
    id: &str,
    verb: impl FnOnce(&mut Shard, &mut Step<'_>) -> Result<T, TxnError>,
) -> Outcome<Result<T, TxnError>> {
    match shards.takes_writes(id) {
        Ok(()) => shards.step(id, verb),
        Err(error) => Outcome::Now(Err(error.into())),
    }
}
