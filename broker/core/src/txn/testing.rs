//! A test harness for one coordinator shard, with its log, its timers and its in-flight transaction markers.

use std::collections::BTreeMap;

use super::{
    Effects, EndTxn, Ending, InitProducer, Partitions, Record, Shard, State, Step, TimerChange, TransactionalId,
    TxnConfig, TxnError, TxnVersion,
};
use crate::TopicPartition;

/// A producer id and an epoch.
pub(super) type Identity = (i64, i16);

pub(super) struct World {
    pub(super) shard: Shard,
    pub(super) config: TxnConfig,
    pub(super) now_ms: i64,
    /// The transactional id that the methods operate on.
    pub(super) id: TransactionalId,
    /// The transaction timeout that producers request.
    pub(super) timeout_ms: i32,
    /// All records that the shard has written.
    pub(super) log: Vec<Record>,
    /// The transactions whose markers the shard has requested, until the test takes them.
    pub(super) endings: Vec<Ending>,
    /// The delay with which the timer of each open transaction was set, in milliseconds.
    pub(super) timers: BTreeMap<TransactionalId, u64>,
    pub(super) next_producer_id: i64,
}

impl World {
    pub(super) fn new(version: TxnVersion) -> World {
        World {
            shard: Shard::default(),
            config: TxnConfig { version, ..TxnConfig::default() },
            now_ms: 1_000,
            id: "orders-1".into(),
            timeout_ms: 60_000,
            log: Vec::new(),
            endings: Vec::new(),
            timers: BTreeMap::new(),
            next_producer_id: 100,
        }
    }

    pub(super) fn step<T>(&mut self, operation: impl FnOnce(&mut Shard, &mut Step) -> T) -> T {
        let mut effects = Effects::default();
        let result =
            operation(&mut self.shard, &mut Step { now_ms: self.now_ms, config: &self.config, effects: &mut effects });
        for record in effects.records {
            self.log.push(record);
            self.shard.written(&self.log[self.log.len() - 1].id, self.log.len() as i64);
        }
        self.endings.extend(effects.endings);
        for TimerChange { key, after_ms } in effects.timers {
            match after_ms {
                Some(after_ms) => drop(self.timers.insert(key, after_ms)),
                None => drop(self.timers.remove(&key)),
            }
        }
        result
    }

    /// Runs an operation, and repeats it with a new producer id if it needs one.
    fn with_fresh_id<T>(
        &mut self,
        operation: impl Fn(&mut Self, Option<i64>) -> Result<T, TxnError>,
    ) -> Result<T, TxnError> {
        let before = self.log.len();
        let first = operation(self, None);
        if !matches!(first, Err(TxnError::NeedsProducerId)) {
            return first;
        }
        assert_eq!(self.log.len(), before, "an operation that needs a producer id changes nothing");
        self.next_producer_id += 1;
        operation(self, Some(self.next_producer_id))
    }

    pub(super) fn init(&mut self, current: Option<Identity>) -> Result<Identity, TxnError> {
        let (id, timeout_ms) = (self.id.clone(), self.timeout_ms);
        self.with_fresh_id(|world, fresh_id| {
            let init = InitProducer { timeout_ms, current, fresh_id };
            world.step(|shard, step| shard.init(None, &id, init, step))
        })
    }

    pub(super) fn add(&mut self, (producer_id, epoch): Identity, partitions: &[(&str, i32)]) -> Result<(), TxnError> {
        let (id, version, partitions) = (self.id.clone(), self.config.version, named(partitions));
        self.step(|shard, step| shard.add_partitions_to_txn(&id, producer_id, epoch, &partitions, version, step))
    }

    pub(super) fn verify(&self, (producer_id, epoch): Identity, partition: (&str, i32)) -> Result<(), TxnError> {
        let verdicts = self.shard.verify_partitions(&self.id, producer_id, epoch, &named(&[partition]))?;
        verdicts.into_iter().collect()
    }

    pub(super) fn end(&mut self, producer: Identity, commit: bool) -> Result<Identity, TxnError> {
        let (id, version) = (self.id.clone(), self.config.version);
        let (producer_id, producer_epoch) = producer;
        self.with_fresh_id(|world, fresh_id| {
            let end = EndTxn { producer_id, producer_epoch, commit, version, fresh_id };
            world.step(|shard, step| shard.end(&id, end, step))
        })
    }

    /// Reports all requested markers as written, and returns their transactions.
    pub(super) fn write_markers(&mut self) -> Vec<Ending> {
        let endings = std::mem::take(&mut self.endings);
        for ending in &endings {
            self.step(|shard, step| shard.markers_written(ending, &ending.partitions, step));
        }
        endings
    }

    /// Fires the timeout of the open transaction.
    pub(super) fn time_out(&mut self) {
        let id = self.id.clone();
        assert!(self.timers.remove(&id).is_some(), "an open transaction has a timer");
        self.step(|shard, step| shard.timer_fired(&id, step));
    }

    /// Simulates a crash: discards the shard's memory and timers, and reloads the log. Returns the markers that were in flight.
    pub(super) fn crash(&mut self) -> Vec<Ending> {
        let lost = std::mem::take(&mut self.endings);
        self.load(self.log.len() as i64, self.log.clone());
        lost
    }

    /// Replaces the shard with one that is loaded from `records`, the retained records of a log with this end offset.
    pub(super) fn load(&mut self, end_offset: i64, records: Vec<Record>) {
        self.timers.clear();
        self.shard = Shard::written_up_to(end_offset);
        for record in records {
            self.shard.apply(record);
        }
        self.step(|shard, step| shard.resume(step));
    }

    pub(super) fn state(&self) -> State {
        self.shard.describe(&self.id).expect("the id is known").state
    }
}

pub(super) fn named(partitions: &[(&str, i32)]) -> Partitions {
    partitions.iter().map(|(topic, index)| TopicPartition::new(*topic, *index)).collect()
}
