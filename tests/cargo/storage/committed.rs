//! What a reader of committed records sees, fetch by fetch and as Kafka's clients filter it: against a plain list of what was
//! written and how each transaction ended. Several producers, two replicas, deletion and retention past open transactions,
//! compaction, kills and changes of leader.
//!
//! `COMMITTED_SEED=17` runs one history again and tells its steps, `COMMITTED_SEEDS=10000` runs so many.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec, records};
use jackdaw_storage::{
    Append, AppendOptions, Buffering, CleanerMemory, CompactionHooks, Hold, Log, LogConfig, LogDir, Origin, Pace,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::support::*;

struct Free;

impl CompactionHooks for Free {
    fn throttle(&mut self, _: u64) -> Pace {
        Pace::Go
    }
}

/// Offset, key and value.
type Row = (i64, String, String);

/// One batch of the history.
enum Event {
    Data { producer: Option<i64>, rows: Vec<Row> },
    End { producer: i64, committed: bool, offset: i64 },
}

impl Event {
    fn last_offset(&self) -> i64 {
        match self {
            Event::Data { rows, .. } => rows.last().unwrap().0,
            Event::End { offset, .. } => *offset,
        }
    }
}

/// One of the two brokers.
struct Replica {
    path: PathBuf,
    dir: Option<LogDir>,
    log: Arc<Log>,
}

impl Replica {
    fn new(path: &Path, config: &LogConfig) -> Replica {
        std::fs::create_dir(path).unwrap();
        let dir = open(path, config);
        let log = create(&dir, config);
        Replica { path: path.to_owned(), dir: Some(dir), log }
    }

    fn restart(&mut self, config: &LogConfig, is_clean: bool) {
        if is_clean {
            self.dir.as_ref().unwrap().close().unwrap();
        }
        self.dir = None;
        let dir = open(&self.path, config);
        self.log = only_log(&dir);
        self.dir = Some(dir);
    }
}

struct History {
    rng: StdRng,
    config: LogConfig,
    leader: Replica,
    follower: Replica,
    epoch: i32,
    events: Vec<Event>,
    made: usize,
    _temp: tempfile::TempDir,
}

impl History {
    fn new(seed: u64) -> History {
        let mut rng = StdRng::seed_from_u64(seed);
        let compact = rng.random_bool(0.3);
        let config = LogConfig {
            compact,
            delete: !compact,
            min_cleanable_dirty_ratio: 0.0,
            retention_bytes: if rng.random_bool(0.5) { rng.random_range(500..4000) } else { -1 },
            segment_bytes: rng.random_range(700..2000),
            ..tiny()
        };
        let temp = fast_temp();
        let leader = Replica::new(&temp.path().join("a"), &config);
        let follower = Replica::new(&temp.path().join("b"), &config);
        History { rng, config, leader, follower, epoch: 0, events: Vec::new(), made: 0, _temp: temp }
    }

    fn append(&self, batch: &Batch) -> i64 {
        let mut out = Vec::new();
        let append = Append { batch, leader_epoch: self.epoch, origin: Origin::Coordinator };
        self.leader.log.append(&[append], AppendOptions::default(), NOW, &mut out);
        out.pop().unwrap().unwrap().base_offset
    }

    fn produce(&mut self, producer: Option<i64>) {
        let mut builder = BatchBuilder::new(Codec::None);
        if let Some(id) = producer {
            builder = builder.producer(id, 0, 0).transactional(true);
        }
        let mut rows = Vec::new();
        for _ in 0..self.rng.random_range(1..4) {
            self.made += 1;
            let key = format!("k{}", self.rng.random_range(0..6));
            let value = format!("v{}{}", self.made, "x".repeat(self.rng.random_range(0..150)));
            builder.push(NOW, Some(key.as_bytes()), Some(value.as_bytes()), &[]);
            rows.push((0, key, value));
        }
        let base = self.append(&Batch::check(builder.build()).unwrap());
        rows.iter_mut().zip(base..).for_each(|(row, offset)| row.0 = offset);
        self.events.push(Event::Data { producer, rows });
    }

    /// Producers whose transaction is open.
    fn open(&self) -> BTreeSet<i64> {
        let mut open = BTreeSet::new();
        for event in &self.events {
            match event {
                Event::Data { producer, .. } => open.extend(*producer),
                Event::End { producer, .. } => {
                    open.remove(producer);
                }
            }
        }
        open
    }

    fn end_one(&mut self) {
        let open: Vec<i64> = self.open().into_iter().collect();
        if open.is_empty() {
            return;
        }
        let (producer, committed) = (open[self.rng.random_range(0..open.len())], self.rng.random_bool(0.5));
        let offset = self.append(&marker(producer, 0, committed));
        self.events.push(Event::End { producer, committed, offset });
    }

    /// Lets the follower have some of what it lacks, and all that the leader says beside.
    fn replicate(&mut self) {
        let (leader, follower) = (&self.leader.log, &self.follower.log);
        let (start, end) = (leader.log_start_offset(), leader.log_end_offset());
        if follower.log_end_offset() < start {
            follower.restart(start, start).unwrap();
        }
        for _ in 0..self.rng.random_range(1..6) {
            let slice = leader.read(follower.log_end_offset(), self.rng.random_range(1..2000), true, end).unwrap();
            let batches: Vec<Batch> = Batch::split_all(slice.bytes).map(|batch| batch.unwrap()).collect();
            if batches.is_empty() {
                break;
            }
            follower.append_as_follower(self.epoch, &batches, Buffering::Off, NOW).unwrap();
        }
        follower.set_high_watermark(leader.high_watermark());
        follower.follow_log_start(start).unwrap();
    }

    /// The follower leads, if it has everything that is committed; what it lacks is gone.
    fn fail_over(&mut self) {
        let end = self.follower.log.log_end_offset();
        if end < self.leader.log.high_watermark() || self.config.compact {
            return;
        }
        self.leader.log.truncate(end).unwrap();
        self.events.retain(|event| event.last_offset() < end);
        std::mem::swap(&mut self.leader, &mut self.follower);
        self.epoch += 1;
    }

    fn compact(&mut self) {
        let Some(dirty) = self.leader.log.compaction_candidate(NOW, None).unwrap() else { return };
        if dirty.cleanable_bytes > 0 {
            let mut memory = CleanerMemory::new(1 << 16, 0.9, 4096);
            self.leader.log.compact(&dirty, None, &mut memory, &mut Free, NOW).unwrap();
        }
    }

    /// What it was.
    fn step(&mut self) -> String {
        match self.rng.random_range(0..20) {
            0..7 => {
                let producer = self.rng.random_range(1..5);
                self.produce(Some(producer));
                return format!("producer {producer} writes");
            }
            7 | 8 => self.produce(None),
            9..13 => {
                let before = self.open();
                self.end_one();
                return format!("of {before:?}, {:?} stay open", self.open());
            }
            13 | 14 => {
                let log = &self.leader.log;
                // Replicas have whole batches.
                let ends = self.events.iter().map(|event| event.last_offset() + 1);
                let ends: Vec<i64> = ends.filter(|end| *end > log.high_watermark()).collect();
                if !ends.is_empty() {
                    log.set_high_watermark(ends[self.rng.random_range(0..ends.len())]);
                }
                return "committed".to_owned();
            }
            15 if self.config.delete => {
                let log = &self.leader.log;
                let offset = self.rng.random_range(log.log_start_offset()..=log.high_watermark());
                log.delete_records_before(offset).unwrap();
                return format!("deleted before {offset}");
            }
            15 => self.compact(),
            16 => {
                self.leader.log.retain(NOW, Hold::NONE).unwrap();
                return "retention".to_owned();
            }
            17 => {
                let (first, is_clean) = (self.rng.random_bool(0.5), self.rng.random_bool(0.5));
                let replica = if first { &mut self.leader } else { &mut self.follower };
                replica.restart(&self.config, is_clean);
                return format!("the {} starts again, clean: {is_clean}", if first { "leader" } else { "follower" });
            }
            18 => {
                self.replicate();
                return "replicated".to_owned();
            }
            _ => {
                self.fail_over();
                return format!("epoch {}", self.epoch);
            }
        }
        "another write, or a compaction".to_owned()
    }

    /// What has been committed or was in no transaction, and what is undecided.
    fn decided(&self) -> (Vec<&Row>, Vec<&Row>) {
        let (mut committed, mut open) = (Vec::new(), HashMap::<i64, Vec<&Row>>::new());
        for event in &self.events {
            match event {
                Event::Data { producer: None, rows } => committed.extend(rows),
                Event::Data { producer: Some(id), rows } => open.entry(*id).or_default().extend(rows),
                Event::End { producer, committed: is_committed, .. } => {
                    let rows = open.remove(producer).unwrap_or_default();
                    committed.extend(rows.into_iter().filter(|_| *is_committed));
                }
            }
        }
        committed.sort();
        (committed, open.into_values().flatten().collect())
    }

    fn check(&mut self) {
        for log in [self.leader.log.clone(), self.follower.log.clone()] {
            let (start, stable) = (log.log_start_offset(), log.last_stable_offset());
            assert!(start <= stable && stable <= log.high_watermark(), "{start}, {stable} in {log:?}");
            let seen = read_committed(&log, &mut self.rng);
            let (committed, undecided) = self.decided();
            let is_readable = |row: &&Row| start <= row.0 && row.0 < stable;
            assert_eq!(undecided.into_iter().find(is_readable), None, "undecided, and below {stable}");
            let expected: Vec<&Row> = committed.iter().copied().filter(is_readable).collect();
            if self.config.delete {
                assert_eq!(seen.iter().collect::<Vec<_>>(), expected, "{log:?}");
                continue;
            }
            assert!(seen.iter().all(|row| expected.contains(&row)));
            let last: BTreeMap<&str, &Row> = expected.into_iter().map(|row| (&*row.1, row)).collect();
            for row in last.into_values() {
                // A start may know a lower high watermark than the compaction before it.
                let is_replaced = committed.iter().any(|later| later.1 == row.1 && later.0 >= stable);
                assert!(seen.contains(row) || is_replaced, "{row:?} is lost");
            }
        }
        let log = &self.leader.log;
        if self.open().is_empty() && log.high_watermark() == log.log_end_offset() {
            assert_eq!(log.last_stable_offset(), log.log_end_offset(), "nothing holds it");
        }
    }
}

/// Fetch by fetch, each with its own list of aborted transactions.
fn read_committed(log: &Log, rng: &mut StdRng) -> Vec<Row> {
    let (mut position, stable) = (log.log_start_offset(), log.last_stable_offset());
    let mut seen = Vec::new();
    while position < stable {
        let slice = log.read(position, rng.random_range(1..1500), true, stable).unwrap();
        let batches: Vec<Batch> = Batch::split_all(slice.bytes).map(|batch| batch.unwrap()).collect();
        let Some(end) = batches.last().map(|batch| batch.header().last_offset() + 1) else { break };
        let mut ahead = log.aborted_transactions(position, end).unwrap();
        assert!(ahead.is_empty() || log.may_have_aborted(position));
        assert!(ahead.iter().all(|txn| txn.first_offset < end && txn.last_offset >= position));
        ahead.sort_by_key(|txn| txn.first_offset);
        let (mut ahead, mut aborted) = (ahead.into_iter().peekable(), HashSet::new());
        for batch in &batches {
            let header = batch.header();
            while let Some(txn) = ahead.next_if(|txn| txn.first_offset <= header.last_offset()) {
                aborted.insert(txn.producer_id);
            }
            let decoded = records(batch, 1 << 20).unwrap();
            if header.is_control() {
                if decoded.iter().next().is_some_and(|record| record.unwrap().key.unwrap()[3] == 0) {
                    aborted.remove(&header.producer_id());
                }
                continue;
            }
            if header.is_transactional() && aborted.contains(&header.producer_id()) {
                continue;
            }
            let text = |bytes: Option<&[u8]>| String::from_utf8(bytes.unwrap().to_vec()).unwrap();
            let rows = decoded.iter().map(|record| record.unwrap());
            let rows = rows.map(|record| (decoded.offset(&record), text(record.key), text(record.value)));
            seen.extend(rows.filter(|row| row.0 >= position));
        }
        position = end;
    }
    seen
}

fn run(seed: u64, tells: bool) {
    let mut history = History::new(seed);
    for _ in 0..60 {
        let what = history.step();
        if tells {
            eprintln!("{what}: {:?}, {:?}", history.leader.log, history.follower.log);
        }
        history.check();
    }
}

#[test]
fn readers_see_what_was_committed_and_nothing_else() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
    if let Some(seed) = number("COMMITTED_SEED") {
        return run(seed, true);
    }
    for seed in jackdaw_test_seeds::seeds(number("COMMITTED_SEEDS").unwrap_or(150)) {
        if std::panic::catch_unwind(|| run(seed, false)).is_err() {
            panic!("failed with COMMITTED_SEED={seed}");
        }
    }
}

#[test]
fn the_stable_offset_is_not_below_the_log_start_while_a_transaction_is_open() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    append(&log, &transactional(1, 0, 0, &["in doubt"])).unwrap();
    for _ in 0..30 {
        append(&log, &batch(&["of others"])).unwrap();
    }
    log.set_high_watermark(31);
    assert_eq!(log.last_stable_offset(), 0);
    log.delete_records_before(20).unwrap();
    assert_eq!(log.last_stable_offset(), 20, "whoever reads there would start over for ever");
    dir.close().unwrap();
    drop((log, dir));
    let log = only_log(&open(temp.path(), &tiny()));
    assert_eq!((log.log_start_offset(), log.last_stable_offset()), (20, 20));
    let (end, mut out) = (marker(1, 0, true), Vec::new());
    log.append(
        &[Append { batch: &end, leader_epoch: 0, origin: Origin::Coordinator }],
        AppendOptions::default(),
        NOW,
        &mut out,
    );
    log.set_high_watermark(32);
    assert_eq!(log.last_stable_offset(), 32);
}
