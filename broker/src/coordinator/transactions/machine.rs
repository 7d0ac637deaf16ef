//! Implements [`Machine`] for the transaction state machine, so that the coordinator runtime can run it.

use std::sync::Arc;
use std::sync::atomic::{AtomicI16, Ordering};

use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::metadata::names::TRANSACTION_STATE;
use jackdaw_broker_core::txn::{
    Effects, Ending, Record, Shard, Step, TransactionalId, TxnConfig, TxnError, TxnVersion,
};
use jackdaw_protocol::records::{Batch, BatchBuilder, BatchError, Codec};
use tokio::sync::mpsc;

use crate::coordinator::batches;
use crate::coordinator::limit_warning::Full;
use crate::coordinator::load::{self, Entry};
use crate::coordinator::machine::{Machine, ReleaseContext, Unserved};
use crate::coordinator::shards::Cell;
use crate::partition::Partition;

/// The state that all shards of `__transaction_state` on this broker share.
pub(crate) struct Outside {
    /// Sends decided transactions to the task that writes their markers.
    pub(crate) decided: mpsc::UnboundedSender<Decided>,
    /// The finalized `transaction.version`.
    pub(crate) level: AtomicI16,
    /// The memory budget of transactional ids, and the rate-limited log of the requests that it rejects.
    pub(crate) full: Full,
}

/// A transaction that is decided to commit or abort, and whose markers must be sent.
pub(crate) struct Decided {
    pub(crate) ending: Ending,
    /// The shard whose log stores the decision.
    pub(crate) cell: Arc<Cell<Shard>>,
    /// The decision is final once the records below this offset are durable and replicated.
    pub(crate) until: i64,
}

impl From<Unserved> for TxnError {
    fn from(cause: Unserved) -> TxnError {
        match cause {
            Unserved::Loading => TxnError::LoadInProgress,
            Unserved::Unavailable(cause) => TxnError::NotAvailable(cause),
            Unserved::NotHere => TxnError::NotCoordinator,
        }
    }
}

impl Machine for Shard {
    const TOPIC: &'static str = TRANSACTION_STATE;
    type Config = TxnConfig;
    type Effects = Effects;
    type Step<'a> = Step<'a>;
    /// A timer is identified by the transactional id whose transaction it times out.
    type Timer = TransactionalId;
    type PerShard = ();
    type Outside = Outside;
    type Error = TxnError;

    fn written_up_to(end_offset: i64) -> Shard {
        Shard::written_up_to(end_offset)
    }

    /// A record that cannot be decoded fails the load of the partition, because skipping it could leave a transaction open
    /// forever.
    fn apply(&mut self, batch: &Batch) -> Result<(), String> {
        let mut result = Ok(());
        load::each(batch, |entry| {
            let Entry::Record(offset, record) = entry else { return };
            match Record::decode(record.key.unwrap_or_default(), record.value) {
                Ok(Some(decoded)) => Shard::apply(self, decoded),
                Ok(None) => {}
                Err(error) => result = Err(format!("the record at offset {offset}: {error}")),
            }
        })?;
        result
    }

    fn attach(&mut self, outside: &Outside) {
        Shard::attach(self, &outside.full.budget);
    }

    fn resume(&mut self, step: &mut Step<'_>) {
        Shard::resume(self, step);
    }

    fn depends_on(&self, id: &str) -> i64 {
        Shard::depends_on(self, id)
    }

    fn expire(&mut self, after: Option<Arc<str>>, max_ids: usize, step: &mut Step<'_>) -> Option<Arc<str>> {
        Shard::expire(self, after, max_ids, step)
    }

    fn needs_confirmation(error: &TxnError) -> bool {
        use TxnError::{InvalidProducerIdMapping, InvalidTxnState, ProducerFenced, TransactionAbortable};
        matches!(error, InvalidProducerIdMapping | InvalidTxnState | ProducerFenced | TransactionAbortable)
    }

    fn config(config: &Arc<Config>, partition: &Partition, outside: &Outside) -> TxnConfig {
        TxnConfig {
            max_timeout_ms: config.transactions.max_timeout_ms,
            id_expiration_ms: config.transactions.id_expiration_ms,
            eviction_idle_ms: config.memory.transactional_id_eviction_idle_ms,
            max_record_bytes: batches::max_bytes(partition).saturating_sub(batches::BATCH_OVERHEAD),
            version: TxnVersion::from_level(outside.level.load(Ordering::Relaxed).into()),
        }
    }

    fn expire_every_ms(config: &Config) -> u64 {
        config.transactions.expire_every_ms
    }

    fn codec(_: &Config) -> Codec {
        Codec::None
    }

    fn step<'a>(now_ms: i64, config: &'a TxnConfig, effects: &'a mut Effects) -> Step<'a> {
        Step { now_ms, config, effects }
    }

    fn has_records(&self, effects: &Effects) -> bool {
        !effects.records.is_empty()
    }

    fn batches(
        &mut self,
        effects: &Effects,
        now_ms: i64,
        codec: Codec,
        max_bytes: usize,
    ) -> Result<Vec<Batch>, BatchError> {
        let records = effects.records.iter().map(|record| (record.key(), record.value()));
        batches::pack(records, now_ms, &BatchBuilder::new(codec), max_bytes)
    }

    fn written(&mut self, effects: &Effects, end_offset: i64, _: i64) {
        for record in &effects.records {
            Shard::written(self, record.id(), end_offset);
        }
    }

    fn timers(effects: &mut Effects) -> impl Iterator<Item = (TransactionalId, Option<u64>)> {
        effects.timers.drain(..).map(|change| (change.key, change.after_ms))
    }

    fn release(&self, effects: Effects, context: ReleaseContext<'_, Shard>) {
        // A tombstone in the step of a request is an eviction. Expiry writes tombstones too, but its steps have an empty key.
        if !context.key.is_empty()
            && let Some(evicted) = effects.records.first().filter(|record| record.value.is_none())
        {
            context.outside.full.log_eviction(&evicted.id);
        }
        for ending in effects.endings {
            let until = self.depends_on(&ending.id);
            // The send fails only during shutdown. The next coordinator then sends the markers.
            let _ = context.outside.decided.send(Decided { ending, cell: context.cell.clone(), until });
        }
    }

    fn owner(id: &TransactionalId) -> &str {
        id
    }

    fn fired(&mut self, id: &TransactionalId, step: &mut Step<'_>) {
        self.timer_fired(id, step);
    }
}
