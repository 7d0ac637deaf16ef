//! Transactions whose coordinator changes, and loses the end of its log with that: the product's machine as it is, and around
//! it a log, partitions that take markers, and producers that ask again.
//!
//! Each transaction has one outcome: in all partitions that it wrote to, and in the answer that its producer gets. In the end
//! none is left open. Both are tried on known mistakes.

use std::collections::{BTreeMap, BTreeSet};

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::txn::{
    Effects, EndTxn, Ending, InitProducer, Partitions, Record, Shard, State, Step, TransactionalId, TxnConfig,
    TxnError, TxnVersion,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

const SEEDS: u64 = 400;
const STEPS: usize = 400;
const PARTITIONS: i32 = 3;
const TOPIC: &str = "t";
/// So many rounds end everything, once nothing is lost any more.
const PATIENCE: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    None,
    /// Partitions get their markers while the decision could still be lost.
    MarksAtOnce,
    /// Producers get their answers while what they tell of could still be lost.
    AnswersAtOnce,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Summary {
    commits: usize,
    aborts: usize,
    /// Decisions that were lost with a coordinator.
    lost: usize,
}

/// A producer id and an epoch.
type Identity = (i64, i16);

#[derive(Debug)]
struct Producer {
    id: TransactionalId,
    identity: Option<Identity>,
    /// A number of ours.
    transaction: u64,
    has_written: bool,
    /// It commits, or aborts, and asks until it has heard of it.
    ending: Option<bool>,
    waits: bool,
}

#[derive(Debug)]
enum Answer {
    Began(Result<Identity, TxnError>),
    Added(i32, Result<(), TxnError>),
    Ended(bool, Result<Identity, TxnError>),
}

/// What the coordinator says once it cannot be lost any more.
#[derive(Debug)]
enum Word {
    Answer(usize, Answer),
    Decided(Ending),
}

#[derive(Clone, Debug)]
struct Marker {
    ending: Ending,
    partition: i32,
    coordinator_epoch: i32,
}

/// What a partition knows of producers.
#[derive(Default)]
struct Partition {
    coordinator_epoch: i32,
    /// The epoch of each, and its open transaction.
    producers: BTreeMap<i64, (i16, Option<u64>)>,
}

struct World {
    mistake: Mistake,
    random: SmallRng,
    shard: Shard,
    /// `__transaction_state`; all below `replicated` is there whoever coordinates.
    log: Vec<Record>,
    replicated: usize,
    coordinator_epoch: i32,
    /// Open transactions: each may take too long.
    timers: BTreeSet<TransactionalId>,
    /// What is to be said once all below an offset is replicated.
    words: Vec<(usize, Word)>,
    /// On their way, some of them from coordinators that are gone.
    markers: Vec<Marker>,
    partitions: Vec<Partition>,
    producers: Vec<Producer>,
    /// Producer ids and transactions are numbered.
    numbers: u64,
    outcomes: BTreeMap<u64, bool>,
    summary: Summary,
}

impl World {
    fn new(seed: u64, mistake: Mistake) -> World {
        let producer = |id: &str| Producer {
            id: id.into(),
            identity: None,
            transaction: 0,
            has_written: false,
            ending: None,
            waits: false,
        };
        World {
            mistake,
            random: SmallRng::seed_from_u64(seed),
            shard: Shard::default(),
            log: Vec::new(),
            replicated: 0,
            coordinator_epoch: 0,
            timers: BTreeSet::new(),
            words: Vec::new(),
            markers: Vec::new(),
            partitions: (0..PARTITIONS).map(|_| Partition::default()).collect(),
            producers: ["a", "b", "c"].map(producer).into(),
            numbers: 0,
            outcomes: BTreeMap::new(),
            summary: Summary::default(),
        }
    }

    /// Trouble, then peace; the broken promise is the error.
    fn run(&mut self) -> Result<Summary, String> {
        for _ in 0..STEPS {
            match self.random.random_range(0..100) {
                0..45 => self.ask(),
                45..70 => self.replicate()?,
                70..95 => self.deliver()?,
                95..97 => self.time_out(),
                _ => self.change_coordinator(),
            }
        }
        self.settle()?;
        self.summary.commits = self.outcomes.values().filter(|commit| **commit).count();
        self.summary.aborts = self.outcomes.len() - self.summary.commits;
        Ok(self.summary)
    }

    fn number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    // the coordinator

    /// One step of the machine: its records are appended, and what it has decided is told when they are replicated.
    fn step<T>(&mut self, verb: impl FnOnce(&mut Shard, &mut Step<'_>) -> T) -> T {
        let config = TxnConfig { version: TxnVersion::V2, ..TxnConfig::default() };
        let mut effects = Effects::default();
        let result = verb(&mut self.shard, &mut Step { now_ms: 1_000, config: &config, effects: &mut effects });
        for record in effects.records {
            self.log.push(record.clone());
            self.shard.written(&record.id, self.log.len() as i64);
        }
        for timer in effects.timers {
            match timer.after_ms {
                Some(_) => self.timers.insert(timer.key),
                None => self.timers.remove(&timer.key),
            };
        }
        for ending in effects.endings {
            let until = self.shard.depends_on(&ending.id) as usize;
            self.words.push((until, Word::Decided(ending)));
        }
        result
    }

    fn answer(&mut self, producer: usize, answer: Answer) {
        self.producers[producer].waits = true;
        let until = self.shard.depends_on(&self.producers[producer].id) as usize;
        self.words.push((until, Word::Answer(producer, answer)));
    }

    /// The other replicas have more of the log.
    fn replicate(&mut self) -> Result<(), String> {
        self.replicated = self.random.random_range(self.replicated..=self.log.len());
        self.speak()
    }

    fn speak(&mut self) -> Result<(), String> {
        let (replicated, mistake) = (self.replicated, self.mistake);
        let may_be_said = |(until, word): &mut (usize, Word)| match word {
            Word::Answer(..) => *until <= replicated || mistake == Mistake::AnswersAtOnce,
            Word::Decided(_) => *until <= replicated || mistake == Mistake::MarksAtOnce,
        };
        let said: Vec<_> = self.words.extract_if(.., may_be_said).collect();
        for (_, word) in said {
            match word {
                Word::Answer(producer, answer) => self.hear(producer, answer)?,
                Word::Decided(ending) => {
                    let coordinator_epoch = self.coordinator_epoch;
                    let partitions = ending.partitions.iter().map(|it| it.partition);
                    let marker = |partition| Marker { ending: ending.clone(), partition, coordinator_epoch };
                    self.markers.extend(partitions.map(marker));
                }
            }
        }
        Ok(())
    }

    fn time_out(&mut self) {
        if let Some(id) = self.timers.pop_first() {
            self.step(|shard, step| shard.timer_fired(&id, step));
        }
    }

    /// Another broker coordinates. It may lack what was not replicated, and nobody hears what was not said yet.
    fn change_coordinator(&mut self) {
        let kept = self.random.random_range(self.replicated..=self.log.len());
        let is_decision = |record: &Record| {
            record.value.as_ref().is_some_and(|value| matches!(value.state, State::PrepareCommit | State::PrepareAbort))
        };
        self.summary.lost += self.log.drain(kept..).filter(is_decision).count();
        self.replicated = kept;
        self.coordinator_epoch += 1;
        self.words.clear();
        self.timers.clear();
        self.producers.iter_mut().for_each(|producer| producer.waits = false);
        self.shard = Shard::written_up_to(kept as i64);
        self.log.iter().for_each(|record| self.shard.apply(record.clone()));
        self.step(|shard, step| shard.resume(step));
    }

    // the partitions

    /// A marker arrives. Its sender sends it again until it has heard of that.
    fn deliver(&mut self) -> Result<(), String> {
        if self.markers.is_empty() {
            return Ok(());
        }
        let at = self.random.random_range(0..self.markers.len());
        let marker = self.markers[at].clone();
        let is_taken = self.mark(&marker)?;
        let is_of_now = marker.coordinator_epoch == self.coordinator_epoch;
        if is_of_now && self.random.random_bool(0.2) {
            return Ok(());
        }
        self.markers.swap_remove(at);
        if is_of_now && is_taken {
            let Marker { ending, partition, .. } = marker;
            self.step(|shard, step| shard.markers_written(&ending, &named(partition), step));
        }
        Ok(())
    }

    /// Whether the marker is in the partition now, or one of a later transaction is.
    fn mark(&mut self, marker: &Marker) -> Result<bool, String> {
        let partition = &mut self.partitions[marker.partition as usize];
        if marker.coordinator_epoch < partition.coordinator_epoch {
            return Ok(false);
        }
        partition.coordinator_epoch = marker.coordinator_epoch;
        let Ending { producer_id, producer_epoch, commit, .. } = marker.ending;
        let (epoch, open) = partition.producers.entry(producer_id).or_insert((-1, None));
        if producer_epoch <= *epoch {
            return Ok(true);
        }
        *epoch = producer_epoch;
        if let Some(transaction) = open.take() {
            self.ends(transaction, commit, &format!("in partition {}", marker.partition))?;
        }
        Ok(true)
    }

    fn ends(&mut self, transaction: u64, commit: bool, place: &str) -> Result<(), String> {
        if *self.outcomes.entry(transaction).or_insert(commit) == commit {
            return Ok(());
        }
        let told = if commit { "committed" } else { "aborted" };
        Err(format!("transaction {transaction} is {told} {place}, and not so elsewhere"))
    }

    // the producers

    /// One of them does what comes next: it takes its id, writes, or ends its transaction.
    fn ask(&mut self) {
        let at = self.random.random_range(0..self.producers.len());
        let producer = &mut self.producers[at];
        if producer.waits {
            return;
        }
        let id = producer.id.clone();
        let Some(identity) = producer.identity else {
            let fresh_id = Some(self.number() as i64);
            let init = InitProducer { timeout_ms: 60_000, current: None, fresh_id };
            let began = self.step(|shard, step| shard.init(None, &id, init, step));
            return self.answer(at, Answer::Began(began));
        };
        if producer.has_written && producer.ending.is_none() && self.random.random_bool(0.3) {
            producer.ending = Some(self.random.random_bool(0.7));
        }
        let (producer_id, producer_epoch) = identity;
        if let Some(commit) = producer.ending {
            let end = EndTxn { producer_id, producer_epoch, commit, version: TxnVersion::V2, fresh_id: None };
            let ended = self.step(|shard, step| shard.end(&id, end, step));
            return self.answer(at, Answer::Ended(commit, ended));
        }
        let partition = self.random.random_range(0..PARTITIONS);
        let added = self.step(|shard, step| {
            shard.add_partitions_to_txn(&id, producer_id, producer_epoch, &named(partition), TxnVersion::V2, step)
        });
        self.answer(at, Answer::Added(partition, added));
    }

    fn hear(&mut self, at: usize, answer: Answer) -> Result<(), String> {
        let transaction = self.producers[at].transaction;
        self.producers[at].waits = false;
        match answer {
            Answer::Began(Ok(identity)) => self.begin(at, identity),
            Answer::Ended(commit, Ok(identity)) => {
                self.begin(at, identity);
                self.ends(transaction, commit, "by the word of its coordinator")?;
            }
            Answer::Added(partition, Ok(())) => self.write(at, partition),
            Answer::Began(Err(TxnError::ConcurrentTransactions))
            | Answer::Added(_, Err(TxnError::ConcurrentTransactions))
            | Answer::Ended(_, Err(TxnError::ConcurrentTransactions)) => {}
            // It has lost its transaction, and begins again.
            Answer::Began(Err(_)) | Answer::Added(_, Err(_)) | Answer::Ended(_, Err(_)) => {
                self.producers[at].identity = None;
            }
        }
        Ok(())
    }

    fn begin(&mut self, at: usize, identity: Identity) {
        let transaction = self.number();
        let producer = &mut self.producers[at];
        (producer.identity, producer.transaction) = (Some(identity), transaction);
        (producer.has_written, producer.ending) = (false, None);
    }

    fn write(&mut self, at: usize, partition: i32) {
        let producer = &mut self.producers[at];
        let Some((id, epoch)) = producer.identity else { return };
        let (known, open) = self.partitions[partition as usize].producers.entry(id).or_insert((epoch, None));
        if epoch < *known {
            producer.identity = None;
            return;
        }
        (*known, *open) = (epoch, Some(producer.transaction));
        producer.has_written = true;
    }

    /// Nothing is lost any more, nobody asks for anything, and what is open takes too long.
    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..PATIENCE {
            self.replicated = self.log.len();
            self.speak()?;
            while !self.markers.is_empty() {
                self.deliver()?;
            }
            while !self.timers.is_empty() {
                self.time_out();
            }
        }
        let open = |(at, partition): (usize, &Partition)| {
            let mut open = partition.producers.values().filter_map(|(_, open)| *open);
            open.next().map(|transaction| format!("transaction {transaction} is open for ever in partition {at}"))
        };
        self.partitions.iter().enumerate().find_map(open).map_or(Ok(()), Err)
    }
}

fn named(partition: i32) -> Partitions {
    vec![TopicPartition::new(TOPIC, partition)]
}

fn outcome(seed: u64, mistake: Mistake) -> Result<Summary, String> {
    World::new(seed, mistake).run()
}

#[test]
fn each_transaction_has_one_outcome_whatever_its_coordinators_lose() {
    let mut all = Summary::default();
    for seed in jackdaw_test_seeds::seeds(SEEDS) {
        let summary = outcome(seed, Mistake::None).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
        assert_eq!(outcome(seed, Mistake::None), Ok(summary), "seed {seed} tells another story");
        all.commits += summary.commits;
        all.aborts += summary.aborts;
        all.lost += summary.lost;
    }
    println!("{all:?}");
    let least = SEEDS as usize;
    assert!(all.commits > least && all.aborts > least && all.lost > least / 4, "{all:?} proves little");
}

fn is_found(mistake: Mistake) {
    let found = (0..SEEDS).find_map(|seed| Some((seed, outcome(seed, mistake).err()?)));
    let (seed, broken) = found.expect("the mistake was not found");
    println!("{mistake:?} is found by seed {seed}: {broken}");
}

#[test]
fn a_marker_that_is_sent_before_its_decision_is_replicated_is_found() {
    is_found(Mistake::MarksAtOnce);
}

#[test]
fn a_producer_that_is_told_of_an_end_before_it_is_replicated_is_found() {
    is_found(Mistake::AnswersAtOnce);
}
