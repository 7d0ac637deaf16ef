//! A reader of committed records, and producers whose epoch stays the same from one transaction to the next: the
//! product's coordinator and log as they are, and between them writes that come late, and producers that are replaced.
//!
//! In the end the reader has what was committed and nothing else, and no transaction is open. Both are tried on known
//! mistakes.

use std::sync::Arc;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::txn::{
    Effects, EndTxn, Ending, InitProducer, Partitions, Shard, Step, TransactionalId, TxnConfig, TxnVersion,
};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, EndTransactionMarker, records};
use jackdaw_storage::{Append, AppendOptions, Log, LogConfig, LogDir, LogDirOptions, Origin, Ticket, TxnCheck};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

const SEEDS: u64 = 100;
const STEPS: usize = 400;
const NOW: i64 = 1_700_000_000_000;
const ID: &str = "a";
const VERSION: TxnVersion = TxnVersion::V1;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    None,
    /// The partition takes the first write of a transaction without a word from the coordinator.
    VerifiesNothing,
    /// The reader goes beyond the last stable offset.
    ReadsUnstable,
    /// The producer that takes over the transactional id has the epoch of the former one.
    KeepsEpoch,
}

/// A producer id and an epoch.
type Identity = (i64, i16);

#[derive(Debug, Default)]
struct Producer {
    /// All of them have the same transactional id, one after the other.
    number: u64,
    identity: Option<Identity>,
    sequence: i32,
    /// The partition belongs to its transaction.
    has_added: bool,
    /// What its transaction has in the log.
    written: Vec<u64>,
    /// A write is on its way.
    waits: bool,
}

/// On its way, perhaps from a producer that is gone.
#[derive(Clone, Copy, Debug)]
struct Write {
    producer: u64,
    identity: Identity,
    sequence: i32,
    value: u64,
    /// The coordinator has confirmed its transaction.
    ticket: Option<Ticket>,
}

struct World {
    mistake: Mistake,
    random: SmallRng,
    shard: Shard,
    log: Arc<Log>,
    producer: Producer,
    writes: Vec<Write>,
    markers: Vec<Ending>,
    /// Values are numbered.
    values: u64,
    committed: Vec<u64>,
    read: Vec<u64>,
    /// Where the reader goes on.
    position: i64,
}

impl World {
    fn new(log: Arc<Log>, seed: u64, mistake: Mistake) -> World {
        World {
            mistake,
            random: SmallRng::seed_from_u64(seed),
            shard: Shard::default(),
            log,
            producer: Producer::default(),
            writes: Vec::new(),
            markers: Vec::new(),
            values: 0,
            committed: Vec::new(),
            read: Vec::new(),
            position: 0,
        }
    }

    /// How many records were committed; the broken promise is the error.
    fn run(&mut self) -> Result<usize, String> {
        for _ in 0..STEPS {
            match self.random.random_range(0..100) {
                0..30 => self.produce(),
                30..70 => self.deliver(),
                70..90 => self.mark(),
                _ => self.read(),
            }
        }
        // The last producer aborts what is open, and what was late arrives.
        self.replace_producer();
        while self.producer.identity.is_none() {
            self.produce();
            self.mark();
        }
        while !self.writes.is_empty() {
            self.deliver();
        }
        self.read();
        if self.position < self.log.log_end_offset() {
            return Err(format!("a transaction is open for ever at offset {}", self.position));
        }
        if self.read == self.committed {
            return Ok(self.committed.len());
        }
        let wrong = self.read.iter().find(|value| !self.committed.contains(value));
        let missing = self.committed.iter().find(|value| !self.read.contains(value));
        Err(format!("read without a commit: {wrong:?}; committed and not read: {missing:?}"))
    }

    /// One step of the coordinator. Nothing that it decides is lost here.
    fn step<T>(&mut self, verb: impl FnOnce(&mut Shard, &mut Step<'_>) -> T) -> T {
        let config = TxnConfig { version: VERSION, ..TxnConfig::default() };
        let mut effects = Effects::default();
        let result = verb(&mut self.shard, &mut Step { now_ms: NOW, config: &config, effects: &mut effects });
        if self.mistake == Mistake::KeepsEpoch {
            for mut record in effects.records {
                record.value.iter_mut().for_each(|value| value.producer_epoch = 0);
                self.shard.apply(record);
            }
            effects.endings.iter_mut().for_each(|ending| ending.producer_epoch = 0);
        }
        self.markers.extend(effects.endings);
        result
    }

    // the producers

    /// The producer does what comes next: it takes the id, writes, ends its transaction, or is replaced.
    fn produce(&mut self) {
        let Some(identity) = self.producer.identity else { return self.take_id() };
        match self.random.random_range(0..20) {
            0 => self.replace_producer(),
            1..5 if self.producer.has_added => self.end(identity),
            _ if !self.producer.waits => self.write(identity),
            _ => {}
        }
    }

    fn replace_producer(&mut self) {
        self.producer = Producer { number: self.producer.number + 1, ..Producer::default() };
    }

    /// Refused until the transaction of the producer before has ended.
    fn take_id(&mut self) {
        let init = InitProducer { timeout_ms: 60_000, current: None, fresh_id: Some(7) };
        if self.step(|shard, step| shard.init(None, &TransactionalId::from(ID), init, step)).is_ok() {
            let now = self.shard.describe(ID).unwrap();
            self.producer.identity = Some((now.producer_id, now.producer_epoch));
        }
    }

    fn write(&mut self, identity: Identity) {
        let (producer_id, epoch) = identity;
        if !self.producer.has_added {
            let add = |shard: &mut Shard, step: &mut Step<'_>| {
                shard.add_partitions_to_txn(ID, producer_id, epoch, &partition(), VERSION, step)
            };
            // Refused until the last transaction has ended.
            self.producer.has_added = self.step(add).is_ok();
            return;
        }
        self.values += 1;
        let Producer { number, sequence, .. } = self.producer;
        self.writes.push(Write { producer: number, identity, sequence, value: self.values, ticket: None });
        self.producer.waits = true;
    }

    /// A producer that does not know what has become of a write cannot commit, nor go on with the next sequence number.
    fn end(&mut self, (producer_id, producer_epoch): Identity) {
        let commit = !self.producer.waits && self.random.random_bool(0.6);
        let end = EndTxn { producer_id, producer_epoch, commit, version: VERSION, fresh_id: None };
        self.step(|shard, step| shard.end(ID, end, step)).expect("its transaction is open");
        let written = std::mem::take(&mut self.producer.written);
        if commit {
            self.committed.extend(written);
        }
        self.producer.has_added = false;
        if self.producer.waits {
            self.replace_producer();
        }
    }

    // the partition

    /// A write arrives. If it would begin a transaction, the coordinator is asked first; anything may happen meanwhile.
    fn deliver(&mut self) {
        if self.writes.is_empty() {
            return;
        }
        let at = self.random.random_range(0..self.writes.len());
        let write = self.writes.swap_remove(at);
        let (producer_id, epoch) = write.identity;
        let mut batch = BatchBuilder::new(Codec::None).producer(producer_id, epoch, write.sequence).transactional(true);
        batch.push(NOW, None, Some(&write.value.to_be_bytes()), &[]);
        let batch = Batch::check(batch.build()).unwrap();
        let check = match self.mistake {
            Mistake::VerifiesNothing => TxnCheck::None,
            _ => TxnCheck::Open(write.ticket.unwrap_or(Ticket::NONE)),
        };
        if check == TxnCheck::Open(Ticket::NONE)
            && let Some(ticket) = self.log.ticket(&batch, false, Ticket::new(write.value))
            && self.confirms(write.identity)
        {
            return self.writes.push(Write { ticket: Some(ticket), ..write });
        }
        let is_written = self.append(&batch, Origin::Client, check);
        if write.producer != self.producer.number {
            return;
        }
        if !is_written {
            return self.replace_producer();
        }
        self.producer.written.push(write.value);
        self.producer.sequence += 1;
        self.producer.waits = false;
    }

    /// Whether the producer's transaction has the partition.
    fn confirms(&self, (producer_id, epoch): Identity) -> bool {
        let verdicts = self.shard.verify_partitions(ID, producer_id, epoch, &partition());
        verdicts.is_ok_and(|verdicts| verdicts.iter().all(Result::is_ok))
    }

    /// The marker of a transaction that ends is written, and the coordinator hears of it.
    fn mark(&mut self) {
        let Some(ending) = self.markers.pop() else { return };
        let Ending { producer_id, producer_epoch, commit: committed, .. } = ending;
        let marker = EndTransactionMarker { committed, producer_id, producer_epoch, coordinator_epoch: 0 };
        let is_written = self.append(&Batch::check(marker.to_batch(NOW)).unwrap(), Origin::Coordinator, TxnCheck::None);
        assert!(is_written, "{marker:?} is refused");
        self.step(|shard, step| shard.markers_written(&ending, &ending.partitions, step));
    }

    fn append(&self, batch: &Batch, origin: Origin, check: TxnCheck) -> bool {
        let mut results = Vec::new();
        self.log.append(
            &[Append { batch, leader_epoch: 0, origin }],
            AppendOptions { check, ..AppendOptions::default() },
            NOW,
            &mut results,
        );
        self.log.set_high_watermark(self.log.log_end_offset());
        results[0].is_ok()
    }

    /// The reader goes on, and leaves out what was aborted, as clients do.
    fn read(&mut self) {
        let end = match self.mistake {
            Mistake::ReadsUnstable => self.log.high_watermark(),
            _ => self.log.last_stable_offset(),
        };
        let aborted = self.log.aborted_transactions(self.position, end).unwrap();
        let slice = self.log.read(self.position, 1 << 20, true, end).unwrap();
        for batch in Batch::split_all(slice.bytes) {
            let batch = batch.unwrap();
            let header = batch.header();
            let (producer_id, offset) = (header.producer_id(), header.base_offset());
            self.position = offset + 1;
            let is_aborted = aborted.iter().any(|transaction| {
                transaction.producer_id == producer_id
                    && (transaction.first_offset..transaction.last_offset).contains(&offset)
            });
            if !header.is_control() && !is_aborted {
                let decoded = records(&batch, 1 << 10).unwrap();
                let record = decoded.iter().next().unwrap().unwrap();
                self.read.push(u64::from_be_bytes(record.value.unwrap().try_into().unwrap()));
            }
        }
    }
}

fn partition() -> Partitions {
    vec![TopicPartition::new("t", 0)]
}

fn outcome(seed: u64, mistake: Mistake) -> Result<usize, String> {
    let files = tempfile::tempdir().unwrap();
    let dir = LogDir::open(files.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).unwrap();
    let log = dir.create("t", Uuid::from_u128(1), 0, LogConfig::default()).unwrap();
    World::new(log, seed, mistake).run()
}

#[test]
fn a_reader_has_what_was_committed_and_nothing_else_whoever_writes_late() {
    let committed = |seed| outcome(seed, Mistake::None).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
    let all: usize = jackdaw_test_seeds::seeds(SEEDS).map(committed).sum();
    assert!(all > SEEDS as usize, "{all} committed records prove little");
}

fn is_found(mistake: Mistake) {
    let found = (0..SEEDS).find_map(|seed| Some((seed, outcome(seed, mistake).err()?)));
    let (seed, broken) = found.expect("the mistake was not found");
    println!("{mistake:?} is found by seed {seed}: {broken}");
}

#[test]
fn a_partition_that_takes_a_transaction_which_its_coordinator_has_not_confirmed_is_found() {
    is_found(Mistake::VerifiesNothing);
}

#[test]
fn a_reader_that_goes_beyond_the_last_stable_offset_is_found() {
    is_found(Mistake::ReadsUnstable);
}

#[test]
fn a_coordinator_that_does_not_raise_the_epoch_for_the_next_producer_is_found() {
    is_found(Mistake::KeepsEpoch);
}
