//! Checks with random histories that each transaction has one outcome in all its partitions. Several producers share ids,
//! responses are lost, the coordinator crashes at any point, markers are written twice, and their results arrive late.
#![allow(clippy::unwrap_used, reason = "a failed unwrap fails the test")]

use std::collections::{BTreeMap, BTreeSet};

use super::records::Record;
use super::testing::{Identity, World};
use super::{Ending, State, TransactionalId, TxnError, TxnVersion};
use crate::TopicPartition;

const IDS: [&str; 2] = ["a", "b"];
const PARTITIONS: [(&str, i32); 4] = [("x", 0), ("x", 1), ("y", 0), ("z", 7)];
const STEPS: usize = 400;
const SEEDS: u64 = 400;

/// Identifies a transaction by the index of its first record in the log.
type Transaction = usize;

/// A producer's state, as of the last response that it received.
#[derive(Clone, Debug, Default)]
struct Client {
    id: usize,
    identity: Option<Identity>,
    /// Another client has since initialized the same transactional id.
    is_fenced: bool,
    /// The client's open transaction, until the client receives a successful EndTxn response.
    transaction: Option<Transaction>,
    /// The outcome that the client has requested for that transaction: true for a commit.
    ending: Option<bool>,
}

struct Model {
    world: World,
    random: u64,
    clients: Vec<Client>,
    /// The markers in flight, each with its transaction, including those of crashed coordinators.
    sending: Vec<(Ending, Transaction)>,
    /// The marker that each partition has for each transaction: true for a commit.
    markers: BTreeMap<(Transaction, TopicPartition), bool>,
    /// The outcome and the partitions of each decided transaction.
    decided: BTreeMap<Transaction, (bool, super::Partitions)>,
    /// The last transaction of each id.
    current: BTreeMap<TransactionalId, Transaction>,
    /// The number of log records that `check_log` has checked.
    checked: usize,
    last: BTreeMap<TransactionalId, Record>,
}

impl Model {
    fn new(version: TxnVersion, seed: u64) -> Model {
        let mut world = World::new(version);
        // With even seeds, start close to the last epoch, so that the producer ids change.
        for id in IDS {
            world.id = id.into();
            world.init(None).unwrap();
            if let Some(value) = world.log.last_mut().and_then(|record| record.value.as_mut()) {
                value.producer_epoch = if seed.is_multiple_of(2) { i16::MAX - 8 } else { 0 };
            }
        }
        world.crash();
        let clients = (0..6).map(|at| Client { id: at % IDS.len(), ..Client::default() }).collect();
        Model {
            world,
            random: seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1,
            clients,
            sending: Vec::new(),
            markers: BTreeMap::new(),
            decided: BTreeMap::new(),
            current: BTreeMap::new(),
            checked: 0,
            last: BTreeMap::new(),
        }
    }

    /// A random number below `limit`.
    fn random(&mut self, limit: usize) -> usize {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        (self.random >> 33) as usize % limit
    }

    fn step(&mut self) {
        self.world.now_ms += 1;
        let at = self.random(self.clients.len());
        self.world.id = IDS[self.clients[at].id].into();
        match self.random(100) {
            0..12 => self.init(at),
            12..45 => self.add(at),
            45..65 => self.end(at),
            65..90 => self.write_marker(),
            90..94 => self.time_out(),
            94..96 => {
                self.world.crash();
            }
            _ => self.compact(),
        }
        self.check_log();
    }

    fn init(&mut self, at: usize) {
        let current = if self.random(2) == 0 { self.clients[at].identity } else { None };
        let Ok(identity) = self.world.init(current) else { return };
        let id = self.clients[at].id;
        assert!(!(self.clients[at].is_fenced && current.is_some()), "a fenced producer was readmitted");
        for (other, client) in self.clients.iter_mut().enumerate() {
            client.is_fenced |= client.id == id && other != at;
        }
        let identity = if self.random(8) == 0 { current } else { Some(identity) };
        self.clients[at] = Client { id, identity, ..Client::default() };
    }

    fn add(&mut self, at: usize) {
        let (client, partition) = (self.clients[at].clone(), PARTITIONS[self.random(PARTITIONS.len())]);
        let (Some(identity), None) = (client.identity, client.ending) else { return };
        let added = self.world.add(identity, &[partition]);
        self.check_log();
        if added.is_ok() {
            assert!(!client.is_fenced, "a fenced producer wrote");
            self.clients[at].transaction = Some(self.current[&self.world.id]);
        }
    }

    fn end(&mut self, at: usize) {
        let client = self.clients[at].clone();
        let Some(identity) = client.identity else { return };
        let Some(transaction) = client.transaction else { return self.abort_nothing(at, identity) };
        let commit = client.ending.unwrap_or(self.random(2) == 0);
        self.clients[at].ending = Some(commit);
        match self.world.end(identity, commit) {
            Ok(next) => {
                self.check_log();
                assert!(!client.is_fenced, "a fenced producer ended a transaction");
                assert_eq!(self.decided[&transaction].0, commit, "EndTxn returned another outcome");
                if self.random(4) != 0 {
                    (self.clients[at].identity, self.clients[at].transaction) = (Some(next), None);
                    self.clients[at].ending = None;
                }
            }
            Err(TxnError::ConcurrentTransactions) => {}
            Err(_) => self.clients[at] = Client { id: client.id, ..Client::default() },
        }
    }

    /// Aborts without an open transaction, like a producer that does not know whether its first partition was added.
    fn abort_nothing(&mut self, at: usize, identity: Identity) {
        let Ok(next) = self.world.end(identity, false) else { return };
        assert!(!self.clients[at].is_fenced, "a fenced producer aborted");
        if self.random(4) != 0 {
            self.clients[at].identity = Some(next);
        }
    }

    /// Writes one random marker that is in flight. The coordinator receives the result only sometimes.
    fn write_marker(&mut self) {
        if self.sending.is_empty() {
            return;
        }
        // Prefer recent markers, so that current transactions complete and new ones begin.
        let at = self.random(self.sending.len()).max(self.random(self.sending.len()));
        let (ending, transaction) = self.sending[at].clone();
        let partition = ending.partitions[self.random(ending.partitions.len())].clone();
        let earlier = self.markers.insert((transaction, partition.clone()), ending.commit);
        assert!(earlier.is_none_or(|earlier| earlier == ending.commit), "two outcomes in one partition");
        if self.random(4) != 0 {
            self.world.step(|shard, step| shard.markers_written(&ending, &[partition], step));
        }
        // The sender retries at least until the coordinator has completed the transaction.
        let is_over = self.current[&ending.id] != transaction || self.decision(&ending.id).is_none();
        if is_over && self.random(3) == 0 {
            self.sending.swap_remove(at);
        }
    }

    fn decision(&self, id: &str) -> Option<bool> {
        match self.world.shard.describe(id).unwrap().state {
            State::PrepareCommit => Some(true),
            State::PrepareAbort => Some(false),
            _ => None,
        }
    }

    fn decided_is_complete(&self, transaction: Transaction) -> bool {
        let (outcome, partitions) = &self.decided[&transaction];
        partitions.iter().all(|partition| self.markers.get(&(transaction, partition.clone())) == Some(outcome))
    }

    fn time_out(&mut self) {
        if self.world.timers.contains_key(&self.world.id) {
            self.world.time_out();
        }
    }

    /// Restarts the coordinator from the compacted log, which has only the last record of each id.
    fn compact(&mut self) {
        let log = std::mem::take(&mut self.world.log);
        let newest: BTreeMap<_, _> = log.iter().enumerate().map(|(at, record)| (record.id.clone(), at)).collect();
        let kept: BTreeSet<usize> = newest.into_values().collect();
        let left = log.iter().enumerate().filter(|(at, _)| kept.contains(at)).map(|(_, record)| record.clone());
        self.world.load(log.len() as i64, left.collect());
        self.world.log.splice(0..0, log);
    }

    /// Checks the new records of the log, and moves the requested markers to `sending`.
    fn check_log(&mut self) {
        while let Some(record) = self.world.log.get(self.checked).cloned() {
            if let Some(last) = self.last.insert(record.id.clone(), record.clone()) {
                self.check_record(&last, &record);
            }
            self.checked += 1;
        }
        for ending in std::mem::take(&mut self.world.endings) {
            let transaction = self.current[&ending.id];
            assert_eq!(self.decided[&transaction].0, ending.commit, "a marker of another outcome");
            self.sending.push((ending, transaction));
        }
        for id in IDS {
            let is_open = self.world.shard.describe(id).unwrap().state == State::Ongoing;
            assert_eq!(is_open, self.world.timers.contains_key(id), "an open transaction without a timer");
        }
    }

    fn check_record(&mut self, last: &Record, record: &Record) {
        let (was, is) = (last.value.as_ref().unwrap(), record.value.as_ref().unwrap());
        let (before, after) = ((was.producer_id, was.producer_epoch), (is.producer_id, is.producer_epoch));
        assert!(before <= after, "{before:?} was followed by {after:?}");
        let id = &record.id;
        match is.state {
            State::Ongoing if was.state != State::Ongoing => drop(self.current.insert(id.clone(), self.checked)),
            State::PrepareCommit | State::PrepareAbort => {
                if was.state != State::Ongoing {
                    self.current.insert(id.clone(), self.checked);
                }
                let outcome = (is.state == State::PrepareCommit, is.partitions.clone());
                assert_eq!(self.decided.insert(self.current[id], outcome), None, "decided twice");
            }
            State::CompleteCommit | State::CompleteAbort if was.state != is.state => {
                assert_eq!(self.decided[&self.current[id]].0, is.state == State::CompleteCommit);
                assert!(self.decided_is_complete(self.current[id]), "complete without all markers");
            }
            _ => {}
        }
    }

    /// Times out all open transactions and delivers all markers, then checks that every transaction is complete.
    fn settle(&mut self) {
        for id in IDS {
            self.world.id = id.into();
            self.time_out();
            self.check_log();
        }
        while let Some((ending, transaction)) = self.sending.pop() {
            for partition in &ending.partitions {
                self.markers.insert((transaction, partition.clone()), ending.commit);
            }
            self.world.step(|shard, step| shard.markers_written(&ending, &ending.partitions, step));
            self.check_log();
        }
        for listed in self.world.shard.list() {
            assert!(!matches!(listed.state, State::Ongoing | State::PrepareCommit | State::PrepareAbort), "{listed:?}");
        }
        assert!(self.decided.keys().all(|transaction| self.decided_is_complete(*transaction)));
    }
}

#[test]
fn each_transaction_has_one_outcome_in_all_its_partitions_despite_random_faults() {
    let (mut committed, mut aborted) = (0, 0);
    for version in [TxnVersion::V0, TxnVersion::V2] {
        for seed in jackdaw_test_seeds::seeds(SEEDS) {
            let result = std::panic::catch_unwind(|| {
                let mut model = Model::new(version, seed);
                (0..STEPS).for_each(|_| model.step());
                model.settle();
                let commits = model.decided.values().filter(|(commit, _)| *commit).count();
                (commits, model.decided.len() - commits)
            });
            let (commits, aborts) = result.unwrap_or_else(|_| panic!("{version:?}, seed {seed}"));
            (committed, aborted) = (committed + commits, aborted + aborts);
        }
    }
    assert!(committed > 1_000 && aborted > 5_000, "{committed} commits and {aborted} aborts are too few for this test");
}
