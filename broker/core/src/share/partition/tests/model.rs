//! Random members, failed writes and failovers, checked against a store with one entry for each offset.

use std::collections::{BTreeMap, BTreeSet};

use rand::prelude::*;

use super::{ACCEPT, BACKOFF, Leader, REJECT, RELEASE, RENEW, leader, stored};
use crate::share::partition::{AckBatch, Demand, LogBatch, Owner, SharePartition, Update};
use crate::share::state::DeliveryState;

struct World {
    leader: Leader,
    now_ms: u64,
    /// The share coordinator's start offset, and its delivery count and state of each offset.
    start: i64,
    store: BTreeMap<i64, (i16, DeliveryState)>,
    in_flight: Option<Update>,
    /// The accepted offsets that wait for the next write, and for the one in flight.
    accepting: [Vec<i64>; 2],
    /// The owner, expiry and delivery count of each lock, as the members know them.
    locks: BTreeMap<i64, (Owner, u64, i16)>,
    /// Offsets whose acceptance was confirmed.
    accepted: BTreeSet<i64>,
    /// Offsets that a member tried to accept, and those that it rejected or got for the last time.
    processed: BTreeSet<i64>,
    failed: BTreeSet<i64>,
    dead_letters: BTreeSet<i64>,
}

impl World {
    fn new(rng: &mut StdRng) -> World {
        let mut leader = leader(&[]);
        leader.limits.record_locks = rng.random_range(5..60);
        leader.limits.delivery_count = rng.random_range(2..7);
        leader.limits.has_dead_letters = rng.random_bool(0.5);
        if rng.random_bool(0.5) {
            leader.limits.backoff = BACKOFF;
        }
        let mut next = 0;
        for _ in 0..30 {
            let first = next + if rng.random_bool(0.1) { rng.random_range(1..80) } else { 0 };
            next = first + rng.random_range(1..12);
            leader.log.push(LogBatch { first, last: next - 1, is_skipped: rng.random_bool(0.1) });
        }
        World {
            leader,
            now_ms: 0,
            start: 0,
            store: BTreeMap::new(),
            in_flight: None,
            accepting: Default::default(),
            locks: BTreeMap::new(),
            accepted: BTreeSet::new(),
            processed: BTreeSet::new(),
            failed: BTreeSet::new(),
            dead_letters: BTreeSet::new(),
        }
    }

    fn records(&self) -> impl Iterator<Item = i64> + '_ {
        self.leader.log.iter().filter(|batch| !batch.is_skipped).flat_map(|batch| batch.first..=batch.last)
    }

    fn fetch(&mut self, owner: Owner, demand: Demand) {
        let (limits, mut total) = (self.leader.limits, 0);
        for (first, last, count) in self.leader.fetch_with(owner, demand, self.now_ms) {
            for offset in first..=last {
                assert!(self.records().any(|record| record == offset), "{offset} is no committed record");
                assert!(!self.accepted.contains(&offset), "{offset} was accepted and is delivered again");
                assert!(!self.dead_letters.contains(&offset), "{offset} has a dead letter and is delivered again");
                let previous = self.locks.insert(offset, (owner, self.now_ms + limits.lock_duration_ms, count));
                assert_eq!(previous, None, "{offset} has two owners");
                assert!(count <= limits.delivery_count);
                if count == limits.delivery_count {
                    self.failed.insert(offset);
                }
                total += 1;
            }
        }
        assert!(!demand.is_exact || total <= demand.max_records);
    }

    fn acknowledge(&mut self, owner: Owner, mut choose: impl FnMut() -> Option<i8>) {
        let own = self.locks.iter().filter(|(_, lock)| lock.0 == owner);
        let acks: Vec<(i64, i8)> = own.filter_map(|(offset, _)| Some((*offset, choose()?))).collect();
        let batch = |run: &[(i64, i8)]| AckBatch {
            first: run[0].0,
            last: run[run.len() - 1].0,
            types: run.iter().map(|ack| ack.1).collect(),
        };
        let batches: Vec<_> = acks.chunk_by(|a, b| a.0 + 1 == b.0).map(batch).collect();
        AckBatch::validate(&batches, true, true).unwrap();
        self.leader.state.acknowledge(&batches, owner, self.now_ms, &self.leader.limits).unwrap();
        for (offset, kind) in acks {
            let (_, _, count) = self.locks.remove(&offset).unwrap();
            match kind {
                ACCEPT => {
                    self.accepting[0].push(offset);
                    self.processed.insert(offset);
                }
                REJECT => self.failed.extend([offset]),
                RENEW => {
                    self.locks.extend([(offset, (owner, self.now_ms + self.leader.limits.lock_duration_ms, count))])
                }
                _ => {}
            }
        }
    }

    fn pass_time(&mut self, ms: u64) {
        self.now_ms += ms;
        self.leader.state.expire_locks(self.now_ms, &self.leader.limits);
        self.locks.retain(|_, lock| lock.1 > self.now_ms);
    }

    fn begin_write(&mut self) {
        if let Some(update) = self.leader.state.begin_write() {
            self.in_flight = Some(update);
            self.accepting.swap(0, 1);
        }
    }

    /// A write may take effect although it fails.
    fn end_write(&mut self, takes_effect: bool, succeeds: bool) {
        let Some(update) = self.in_flight.take() else { return };
        if takes_effect {
            self.start = self.start.max(update.start_offset);
            for batch in update.batches {
                for offset in batch.first_offset..=batch.last_offset {
                    let entry = self.store.entry(offset).or_insert((0, DeliveryState::Available));
                    *entry = (*entry).max((batch.delivery_count, batch.state));
                }
            }
        }
        self.leader.state.end_write(succeeds);
        let accepting = std::mem::take(&mut self.accepting[1]);
        if succeeds {
            self.accepted.extend(accepting);
        }
    }

    fn write_dead_letters(&mut self, is_reported: bool) {
        let due: Vec<_> = self.leader.state.undeliverable().collect();
        self.dead_letters.extend(due.iter().flat_map(|range| range.first..=range.last));
        if is_reported {
            self.leader.state.dead_letters_written(&due);
        }
    }

    fn fail_over(&mut self) {
        let entries = self.store.range(self.start..);
        let batches: Vec<_> =
            entries.map(|(offset, (count, state))| stored(*offset, *offset, *state, *count)).collect();
        self.leader.state = SharePartition::new(self.start, &batches, &self.leader.limits);
        self.accepting = Default::default();
        self.locks.clear();
    }

    fn step(&mut self, rng: &mut StdRng) {
        let owner = Owner(rng.random_range(0..3));
        match rng.random_range(0..20) {
            0..5 => {
                let (max_records, batch_size) = (rng.random_range(1..25), rng.random_range(1..25));
                self.fetch(owner, Demand { max_records, batch_size, is_exact: rng.random_bool(0.5) });
            }
            5..9 => {
                let kinds = [None, Some(ACCEPT), Some(ACCEPT), Some(RELEASE), Some(RELEASE), Some(REJECT), Some(RENEW)];
                self.acknowledge(owner, || kinds[rng.random_range(0..kinds.len())]);
            }
            9..12 => self.begin_write(),
            12..15 => self.end_write(true, true),
            15 => self.end_write(rng.random_bool(0.5), false),
            16 => self.pass_time(rng.random_range(0..700)),
            17 => self.write_dead_letters(rng.random_bool(0.7)),
            18 => {
                self.leader.state.release(owner, self.now_ms, &self.leader.limits);
                self.locks.retain(|_, lock| lock.0 != owner);
            }
            _ if rng.random_bool(0.4) => {
                self.end_write(rng.random_bool(0.5), false);
                self.fail_over();
            }
            _ => {}
        }
    }

    /// Accepts everything that is left.
    fn drain(&mut self) {
        let end = self.leader.log[self.leader.log.len() - 1].last + 1;
        for _ in 0..2000 {
            self.end_write(true, true);
            self.pass_time(1000);
            self.write_dead_letters(true);
            self.fetch(Owner(0), Demand { max_records: 20, batch_size: 20, is_exact: false });
            self.acknowledge(Owner(0), || Some(ACCEPT));
            self.begin_write();
            if self.start == end {
                return;
            }
        }
        panic!("the start offset stays at {}: {:?}", self.start, self.leader.state);
    }
}

#[test]
fn no_accepted_record_is_delivered_again_and_none_is_lost() {
    for seed in jackdaw_test_seeds::seeds(200) {
        println!("seed {seed}");
        let mut rng = StdRng::seed_from_u64(seed);
        let mut world = World::new(&mut rng);
        for _ in 0..400 {
            world.step(&mut rng);
        }
        world.drain();
        let given_up = if world.leader.limits.has_dead_letters { &world.dead_letters } else { &world.failed };
        let lost = world.records().find(|offset| !world.processed.contains(offset) && !given_up.contains(offset));
        assert_eq!(lost, None);
        assert!(world.dead_letters.is_subset(&world.failed));
    }
}
