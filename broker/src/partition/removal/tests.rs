//! The removal rules in random histories: three model logs that compact one record at a time, under the real [`Leader`] and
//! [`RemovalLimits`], with absences, restarts, replaced disks and elections.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::{BTreeMap, HashMap};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use super::*;
use crate::partition::leader::Position;

const WAIT: Duration = MIN_COPY_PAUSE;
const DELETE_RETENTION: Duration = Duration::from_secs(20);
const REPLICAS: [i32; 3] = [0, 1, 2];

#[test]
fn removal_waits_a_bounded_time_for_absent_replicas_and_never_overtakes_a_copy() {
    let limits = RemovalLimits { replicated_offset: 10, copy_offset: 20, wait: Duration::from_secs(1) };
    assert!(limits.allow(9, 0));
    assert!(!limits.allow(10, 999));
    assert!(limits.allow(10, 1_000) && limits.allow(19, 1_000));
    assert!(!limits.allow(20, i64::MAX));
}

/// The removal rule that a simulation disables, to show that the rule is needed.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Without {
    Nothing,
    StartingOver,
    InheritingTheRemovalOffset,
    WaitingForCopies,
    CheckingTheCleanedOffset,
}

#[derive(Clone, Copy)]
struct Entry {
    key: u8,
    is_tombstone: bool,
    horizon: Option<Duration>,
}

struct Round {
    limits: RemovalLimits,
    now: Duration,
    dirty: std::ops::Range<i64>,
    last_offsets: HashMap<u8, i64>,
    next: i64,
}

#[derive(Default)]
struct Replica {
    log: BTreeMap<i64, Entry>,
    end: i64,
    cleaned: i64,
    removal_offset: i64,
    replicated_offset: i64,
    round: Option<Round>,
    copied: Option<CopyState>,
    is_absent: bool,
}

impl Replica {
    /// The offset of the latest record of each key, except for deleted keys.
    fn table(&self) -> BTreeMap<u8, i64> {
        let last: BTreeMap<_, _> = self.log.iter().map(|(offset, entry)| (entry.key, (*offset, entry))).collect();
        last.into_iter().filter(|(_, (_, entry))| !entry.is_tombstone).map(|(key, (offset, _))| (key, offset)).collect()
    }

    fn begin_round(&mut self, limits: RemovalLimits, now: Duration) {
        // Compaction skips the active segment, which in this model holds only the last record.
        let dirty = self.cleaned..self.cleaned.max(self.end - 1);
        let last_offsets = self.log.range(dirty.clone()).map(|(offset, entry)| (entry.key, *offset)).collect();
        self.round = Some(Round { limits, now, dirty, last_offsets, next: 0 });
    }

    fn compact_one_record(&mut self) {
        let Some(round) = &mut self.round else { return };
        let Some((&offset, entry)) = self.log.range_mut(round.next..round.dirty.end).next() else {
            (self.cleaned, self.round) = (round.dirty.end, None);
            return;
        };
        round.next = offset + 1;
        if round.last_offsets.get(&entry.key).is_some_and(|last| *last > offset) {
            self.log.remove(&offset);
        } else if entry.is_tombstone {
            let expired = round.now.checked_sub(*entry.horizon.get_or_insert(round.now + DELETE_RETENTION));
            let is_allowed = expired.is_some_and(|expired| round.limits.allow(offset, expired.as_millis() as i64));
            if is_allowed && offset < round.dirty.start {
                self.removal_offset = self.removal_offset.max(offset + 1);
                self.log.remove(&offset);
            }
        }
    }
}

struct History {
    without: Without,
    now: Duration,
    replicas: [Replica; 3],
    leader_id: usize,
    leader: Leader,
    table: BTreeMap<u8, i64>,
}

fn elect(id: usize, now: Duration) -> Leader {
    Leader::new((id as i32, 0), (0, 0), 0, &REPLICAS, &[id as i32], now)
}

impl History {
    fn produce(&mut self, key: u8, is_tombstone: bool) {
        let leader = &mut self.replicas[self.leader_id];
        leader.log.insert(leader.end, Entry { key, is_tombstone, horizon: None });
        match is_tombstone {
            true => self.table.remove(&key),
            false => self.table.insert(key, leader.end),
        };
        leader.end += 1;
    }

    fn fetch(&mut self, id: usize, count: usize) {
        let [leader, follower] = self.replicas.get_disjoint_mut([self.leader_id, id]).unwrap();
        self.leader.fetched(id as i32, 0, Position::synced(follower.end, 0), leader.end, self.now).unwrap();
        let cleaned_offset = if self.without == Without::CheckingTheCleanedOffset { i64::MAX } else { leader.cleaned };
        let source = Source { cleaned_offset, kept_from: None, epochs: vec![(0, leader.end)] };
        let before = 0..follower.end;
        if follower.end < leader.removal_offset {
            self.leader.keep_ahead_of(id as i32, follower.end, self.now);
            let resume = |copied: &CopyState| copied.resume(before.clone(), None, &source, leader.removal_offset);
            let resumes = follower.copied.as_ref().map(resume) == Some(Resume::Continue);
            if !self.leader.may_continue(id as i32) && !resumes && self.without != Without::StartingOver {
                *follower = Replica { removal_offset: follower.removal_offset, ..Replica::default() };
                return;
            }
            if self.without != Without::InheritingTheRemovalOffset {
                follower.removal_offset = follower.removal_offset.max(leader.removal_offset);
            }
        }
        follower.replicated_offset = self.leader.replicated_offset();
        for (offset, entry) in leader.log.range(follower.end..).take(count) {
            follower.log.insert(*offset, *entry);
            follower.end = offset + 1;
        }
        follower.copied = CopyState::extend(follower.copied.as_ref(), before, source, follower.end);
    }

    fn compact(&mut self, id: usize, steps: usize) {
        let replica = &mut self.replicas[id];
        if replica.round.is_none() {
            let mut limits = match id == self.leader_id {
                true => RemovalLimits::of_leader(&mut self.leader, self.now, WAIT),
                false => RemovalLimits { replicated_offset: replica.replicated_offset, ..RemovalLimits::unknown(WAIT) },
            };
            if self.without == Without::WaitingForCopies {
                limits.copy_offset = i64::MAX;
            }
            replica.begin_round(limits, self.now);
        }
        (0..steps).for_each(|_| replica.compact_one_record());
    }

    fn step(&mut self, random: &mut SmallRng) {
        let id = random.random_range(0..3);
        let is_follower = id != self.leader_id;
        let is_complete = self.replicas[id].end == self.replicas[self.leader_id].end;
        match random.random_range(0..100) {
            0..15 => self.produce(random.random_range(0..12), random.random()),
            15..25 => self.now += Duration::from_secs(random.random_range(0..400)),
            25..28 if is_follower => {
                let replica = &mut self.replicas[id];
                (replica.is_absent, replica.round, replica.replicated_offset) = (!replica.is_absent, None, 0);
            }
            _ if self.replicas[id].is_absent => {}
            28..30 if is_follower => self.replicas[id] = Replica::default(),
            30..35 if is_complete => (self.leader_id, self.leader) = (id, elect(id, self.now)),
            35..65 if is_follower => self.fetch(id, random.random_range(1..6)),
            65.. => self.compact(id, random.random_range(1..30)),
            _ => {}
        }
    }
}

/// Whether every caught-up replica has the right value for each key, throughout the random history of `seed`.
fn replicas_agree(seed: u64, without: Without) -> bool {
    let (mut random, now) = (SmallRng::seed_from_u64(seed), Duration::ZERO);
    let (replicas, table) = (Default::default(), BTreeMap::new());
    let mut history = History { without, now, replicas, leader_id: 0, leader: elect(0, now), table };
    (0..100).all(|_| {
        (0..10).for_each(|_| history.step(&mut random));
        let end = history.replicas[history.leader_id].end;
        history.replicas.iter().all(|replica| replica.end < end || replica.table() == history.table)
    })
}

#[test]
fn replicas_agree_in_random_histories_and_each_rule_is_needed() {
    assert_eq!((0..400).find(|seed| !replicas_agree(*seed, Without::Nothing)), None);
    // Only one history in 300 fails without the inherited removal offset, so that case starts near a seed that is known to fail.
    for (without, first_seed) in [
        (Without::StartingOver, 0),
        (Without::InheritingTheRemovalOffset, 740),
        (Without::WaitingForCopies, 0),
        (Without::CheckingTheCleanedOffset, 0),
    ] {
        assert!((first_seed..3000).any(|seed| !replicas_agree(seed, without)), "no history needs {without:?}");
    }
}
