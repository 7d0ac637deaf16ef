//! A tiered partition through elections (unclean ones too), deposed leaders, crashes, lost disks and a failing store.
//!
//! The logs, the store, the sweeper, and the decisions of the controller, of followers and of new leaders are the product's.
//! A seed decides the order of events. A leader must serve every tiered record, and every acknowledged one unless an unclean
//! election lost it before it was tiered. In the end the store has no orphan.

mod bucket;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jackdaw_broker::partition::follower::{Answer, NextStep, Refusal, judge};
use jackdaw_broker::tiering::head_check::{HeadCheck, check_head, missed_disabling};
use jackdaw_broker_core::controller::tiered::{Advance, Change, decide};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_broker_core::metadata::tiered::Head;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::discard::Reason;
use jackdaw_storage::{
    Append, AppendOptions, Buffering, Hold, Log, LogConfig, LogDir, LogDirOptions, Origin, ReadError, Tiering,
};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tempfile::TempDir;

use bucket::{Bucket, PARTITION};

const SEEDS: u64 = 20;
const STEPS: usize = 500;
const NODES: usize = 3;
const NOW: i64 = 1_700_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mistake {
    None,
    /// A new leader does not compare its log with the head.
    SkipsTheCheck,
    /// A leader deletes local segments once they are uploaded, before the commit.
    DeletesUncommitted,
}

/// A directory in memory if there is one: the logs and the store sync often.
fn temp() -> TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}

/// One replica, with the metadata that it last learned.
struct Replica {
    log: Arc<Log>,
    dir: LogDir,
    files: TempDir,
    head: Head,
    epoch: i32,
    leads: bool,
}

impl Replica {
    /// Opens the log in `files` as after a crash, or creates it.
    fn open(files: TempDir) -> Replica {
        let config = LogConfig { segment_bytes: 300, file_delete_delay_ms: 0, ..LogConfig::default() };
        let options = LogDirOptions { journal_bytes: 0, recovery_threads: 1, ..LogDirOptions::new(1) };
        let dir = LogDir::open(files.path(), options, &|_| config.clone(), &|_| {}).unwrap();
        let log = dir.logs().pop().unwrap_or_else(|| dir.create("t", PARTITION.topic_id, 0, config).unwrap());
        Replica { log, dir, files, head: Head::default(), epoch: -1, leads: false }
    }

    fn retain(&self, tiered_end: i64) {
        let limits = Tiering { tiered_end, local_retention_ms: -1, local_retention_bytes: 200, upload_age_ms: -1 };
        self.log.set_tiering(Some(limits));
        self.log.retain(NOW, Hold::NONE).unwrap();
    }
}

/// A record is known by its timestamp, which no other record has.
fn values(bytes: bytes::Bytes) -> impl Iterator<Item = (i64, i64)> {
    Batch::split_all(bytes)
        .map(Result::unwrap)
        .map(|batch| (batch.header().base_offset(), batch.header().max_timestamp()))
}

#[derive(Debug, Default)]
struct Summary {
    uploads: usize,
    rejected: usize,
    leader_restarts: usize,
    follower_restarts: usize,
}

struct World<'a> {
    mistake: Mistake,
    random: SmallRng,
    bucket: Bucket,
    catalog: Catalog,
    replicas: Vec<Replica>,
    isr: BTreeSet<usize>,
    /// The followers' fetch offsets in this leader epoch.
    fetched: [i64; NODES],
    /// Requests on their way to the controller, with their senders.
    commits: Vec<(usize, Advance)>,
    /// The records that must be readable, by offset.
    acknowledged: BTreeMap<i64, i64>,
    produced: i64,
    has_faults: bool,
    summary: &'a mut Summary,
}

impl World<'_> {
    fn head(&self) -> Head {
        self.catalog.image().tiered.head(PARTITION.topic_id, 0).cloned().unwrap_or_default()
    }

    fn partition(&self) -> &PartitionImage {
        &self.catalog.image().topic_by_id(PARTITION.topic_id).unwrap().partitions[0]
    }

    fn leader(&self) -> usize {
        self.partition().leader as usize
    }

    /// The leader, once it serves.
    fn serving(&self) -> Option<usize> {
        let replica = &self.replicas[self.leader()];
        (replica.leads && replica.epoch == self.partition().leader_epoch).then(|| self.leader())
    }

    fn fails(&mut self) -> bool {
        self.has_faults && self.random.random_bool(0.2)
    }

    fn run(&mut self) -> Result<(), String> {
        let configs = [("remote.storage.enable".to_owned(), "true".to_owned())].into();
        let (name, id, assignments) = ("t".to_owned(), PARTITION.topic_id, vec![vec![0, 1, 2]]);
        self.catalog.apply(&Record::TopicCreated { name, id, assignments, configs }).unwrap();
        self.elect(0);
        for _ in 0..STEPS {
            let node = self.random.random_range(0..NODES);
            match self.random.random_range(0..200) {
                0..45 => self.produce(node),
                45..90 => self.fetch(node),
                90..130 => self.learn(node),
                130..155 => self.upload(node)?,
                155..170 => self.commit(),
                170..183 => self.replicas[node].retain(self.replicas[node].head.end),
                183..187 if node != self.leader() => drop(self.isr.remove(&node)),
                187..190 => self.elect(node),
                190..193 => self.restart(node),
                193 => self.expire(node),
                194 => self.bucket.sweep(self.partition().leader_epoch, &self.head()),
                _ => self.verify()?,
            }
        }
        self.has_faults = false;
        // A new leader epoch makes every upload that was never committed garbage.
        self.elect(self.leader());
        for node in (0..NODES).cycle().take(30 * NODES) {
            self.learn(node);
            self.fetch(node);
        }
        self.bucket.sweep(self.partition().leader_epoch, &self.head());
        self.bucket.check_for_orphans(&self.head())?;
        if self.isr.len() < NODES {
            return Err(format!("the ISR stays {:?}", self.isr));
        }
        (0..NODES).try_for_each(|node| self.verify_replica(node))
    }

    /// An election outside of the ISR is unclean, and may lose what is not tiered.
    fn elect(&mut self, node: usize) {
        if !self.isr.contains(&node) {
            self.isr = [node].into();
            self.acknowledged.split_off(&self.head().next_offset());
        }
        let leader_epoch = self.partition().leader_epoch + 1;
        let state = PartitionState { leader: node as i32, leader_epoch, ..self.partition().state() };
        self.catalog.apply(&Record::PartitionChanged { id: PARTITION.topic_id, partition: 0, state }).unwrap();
        self.fetched = [0; NODES];
    }

    /// The process is killed, and may come back with an empty disk.
    fn restart(&mut self, node: usize) {
        let Replica { log, dir, files, .. } = self.replicas.remove(node);
        drop((log, dir));
        let is_wiped = self.random.random_bool(0.5);
        self.replicas.insert(node, Replica::open(if is_wiped { temp() } else { files }));
        if is_wiped {
            self.isr.remove(&node);
        }
        if node == self.leader() {
            self.elect(self.isr.first().copied().unwrap_or(node));
        }
    }

    /// A replica applies the committed metadata.
    fn learn(&mut self, node: usize) {
        let (head, epoch, is_leader, store_fails) =
            (self.head(), self.partition().leader_epoch, node == self.leader(), self.fails());
        let replica = &mut self.replicas[node];
        replica.leads &= replica.epoch == epoch;
        (replica.head, replica.epoch) = (head.clone(), epoch);
        let log = &replica.log;
        log.raise_fence(epoch);
        if !is_leader {
            return;
        }
        if !replica.leads && self.mistake != Mistake::SkipsTheCheck {
            match check_head(&head, log.log_end_offset(), |offset| log.epoch_at(offset)) {
                HeadCheck::Matches => {}
                HeadCheck::RestartAt(offset) => log.restart_at(offset, offset, Reason::Diverged).unwrap(),
                HeadCheck::RestartAtTieredEnd if store_fails => return,
                HeadCheck::RestartAtTieredEnd => {
                    log.restart_at_tiered(epoch, head.log_start, &self.bucket.boundary(&head)).unwrap();
                    self.summary.leader_restarts += 1;
                }
            }
            log.set_high_watermark(head.next_offset());
        }
        replica.leads = true;
        log.follow_log_start(head.log_start).unwrap();
    }

    /// A deposed leader appends too, until it learns of its successor.
    fn produce(&mut self, node: usize) {
        let replica = &self.replicas[node];
        for _ in 0..if replica.leads { 2 } else { 0 } {
            self.produced += 1;
            let mut batch = BatchBuilder::new(Codec::None);
            batch.push(self.produced, None, Some(b"a record"), &[]);
            let (batch, mut results) = (Batch::check(batch.build()).unwrap(), Vec::new());
            let append = Append { batch: &batch, leader_epoch: replica.epoch, origin: Origin::Client };
            replica.log.append(&[append], AppendOptions::default(), NOW, &mut results);
            results.remove(0).unwrap();
        }
        self.acknowledge();
    }

    fn acknowledge(&mut self) {
        let Some(leader) = self.serving() else { return };
        let log = &self.replicas[leader].log;
        let replicated = self.isr.iter().filter(|node| **node != leader).map(|node| self.fetched[*node]).min();
        let before = log.high_watermark();
        let after = log.set_high_watermark(replicated.unwrap_or(i64::MAX));
        for offset in before..after {
            let read = values(log.read(offset, 1, true, after).unwrap().bytes);
            read.for_each(|(offset, value)| _ = self.acknowledged.entry(offset).or_insert(value));
        }
    }

    fn fetch(&mut self, node: usize) {
        let store_fails = self.fails();
        let Some(leader) = self.serving().filter(|leader| *leader != node) else { return };
        let (source, Replica { log, epoch, head, .. }) = (self.replicas[leader].log.clone(), &self.replicas[node]);
        if *epoch != self.partition().leader_epoch {
            return;
        }
        let (offset, leader_end) = (log.log_end_offset(), source.log_end_offset());
        let last_epoch = log.latest_epoch().filter(|_| log.log_start_offset() < offset);
        let diverging = match last_epoch {
            None => (offset > leader_end).then_some((*epoch, leader_end)),
            Some(last) => {
                let latest = (source.latest_epoch().unwrap_or(last).min(last), leader_end);
                Some(source.epoch_end_offset(last).unwrap_or(latest))
                    .filter(|(epoch, end)| *epoch < last || *end < offset)
            }
        };
        let read = source.read(offset, 1000, true, leader_end);
        let error = match &read {
            Err(ReadError::NotLocal { .. }) if diverging.is_none() => Some(Refusal::MovedToTieredStorage),
            Err(_) if diverging.is_none() => Some(Refusal::OutOfRange),
            _ => None,
        };
        let (high_watermark, log_start) = (source.high_watermark(), source.log_start_offset());
        let same = if log.latest_epoch() == Some(*epoch) { offset } else { log.high_watermark() };
        match judge(&Answer { error, diverging, high_watermark, log_start }, &**log, same) {
            NextStep::Append => {
                let batches: Vec<_> = Batch::split_all(read.unwrap().bytes).map(Result::unwrap).collect();
                self.fetched[node] = log.append_as_follower(*epoch, &batches, Buffering::Off, NOW).unwrap();
                log.set_high_watermark(high_watermark);
                log.follow_log_start(log_start).unwrap();
                if self.fetched[node] == leader_end {
                    self.isr.insert(node);
                }
                self.acknowledge();
            }
            NextStep::Truncate(offset) => log.truncate_to(offset, Reason::Diverged).unwrap(),
            NextStep::RestartAt(offset) => log.restart_at(offset, offset, Reason::Diverged).unwrap(),
            // An old head may name objects that are swept by now.
            NextStep::RestartAtTieredEnd if !store_fails && offset < head.end && self.bucket.has(head) => {
                log.restart_at_tiered(*epoch, head.log_start, &self.bucket.boundary(head)).unwrap();
                self.summary.follower_restarts += 1;
            }
            NextStep::RestartAtTieredEnd | NextStep::BackOff | NextStep::AwaitMetadata => {}
        }
    }

    /// A leader, perhaps a deposed one, uploads a segment. A failed upload may leave objects.
    fn upload(&mut self, node: usize) -> Result<(), String> {
        let (loses_segment_response, loses_manifest_response) = (self.fails(), self.fails());
        let replica @ Replica { log, head, epoch, leads: true, .. } = &self.replicas[node] else { return Ok(()) };
        let from = head.next_offset().max(log.log_start_offset());
        let upload = log.next_upload(from).map_err(|error| format!("broker {node} cannot upload: {error}"))?;
        let Some(upload) = upload.and_then(|upload| self.bucket.upload(head, *epoch, upload, loses_segment_response))
        else {
            return Ok(());
        };
        if self.mistake == Mistake::DeletesUncommitted {
            replica.retain(upload.end);
        }
        if !loses_manifest_response {
            self.send(node, Change::Upload(upload));
        }
        Ok(())
    }

    fn expire(&mut self, node: usize) {
        let Replica { log, head, leads, .. } = &self.replicas[node];
        if *leads {
            let offset = self.random.random_range(0..=log.high_watermark());
            self.send(node, Change::LogStart { offset, generation: head.generation, bytes: None });
        }
    }

    fn send(&mut self, node: usize, change: Change) {
        let leader_epoch = self.replicas[node].epoch;
        self.commits.push((node, Advance { topic: PARTITION.topic_id, partition: 0, leader_epoch, change }));
    }

    /// Requests reach the controller in any order. One whose response is lost arrives again.
    fn commit(&mut self) {
        if self.commits.is_empty() {
            return;
        }
        let (node, advance) = self.commits.swap_remove(self.random.random_range(0..self.commits.len()));
        let (records, results) = decide(self.catalog.image(), node as i32, std::slice::from_ref(&advance));
        self.summary.uploads += records.len();
        self.summary.rejected += usize::from(results[0].is_err());
        for record in &records {
            self.catalog.apply(record).unwrap();
        }
        if self.fails() {
            self.commits.push((node, advance));
        }
    }

    fn verify(&self) -> Result<(), String> {
        self.serving().map_or(Ok(()), |leader| self.verify_replica(leader))
    }

    /// Reads a replica's log and the store as a consumer would.
    fn verify_replica(&self, node: usize) -> Result<(), String> {
        let (log, head) = (&self.replicas[node].log, self.head());
        let tiered = self.bucket.read_all(&head)?;
        for (&offset, &value) in self.acknowledged.range(head.log_start..) {
            let local = match log.read(offset, 1, true, i64::MAX) {
                Ok(slice) => values(slice.bytes).next(),
                Err(ReadError::NotLocal { .. }) => tiered.get(&offset).map(|value| (offset, *value)),
                Err(error) => return Err(format!("broker {node} lost offset {offset}: {error}")),
            };
            if local != Some((offset, value)) || (head.contains(offset) && tiered.get(&offset) != Some(&value)) {
                return Err(format!(
                    "offset {offset} was {value}; broker {node} has {local:?}, the store {:?}",
                    tiered.get(&offset)
                ));
            }
        }
        Ok(())
    }
}

fn outcome(seed: u64, mistake: Mistake, summary: &mut Summary) -> Result<(), String> {
    World {
        mistake,
        random: SmallRng::seed_from_u64(seed),
        bucket: Bucket::new(temp()),
        catalog: Catalog::default(),
        replicas: (0..NODES).map(|_| Replica::open(temp())).collect(),
        isr: (0..NODES).collect(),
        fetched: [0; NODES],
        commits: Vec::new(),
        acknowledged: BTreeMap::new(),
        produced: 0,
        has_faults: true,
        summary,
    }
    .run()
}

#[test]
fn no_tiered_record_is_lost_and_no_orphan_stays_whatever_happens_to_leaders_disks_and_the_store() {
    // A seed costs far more than one of the simulation without files.
    let wanted = std::env::var("SIM_SEEDS").ok().and_then(|seeds| seeds.parse::<u64>().ok());
    let seeds = wanted.map_or(SEEDS, |seeds| SEEDS.max(seeds / 10));
    let mut summary = Summary::default();
    for seed in jackdaw_test_seeds::seeds(seeds) {
        outcome(seed, Mistake::None, &mut summary).unwrap_or_else(|broken| panic!("seed {seed}: {broken}"));
    }
    println!("{seeds} seeds: {summary:?}");
    let Summary { uploads, rejected, leader_restarts, follower_restarts } = summary;
    assert!(
        [uploads, rejected, leader_restarts, follower_restarts].iter().all(|count| *count >= 5),
        "this proves little"
    );
}

fn is_found(mistake: Mistake) {
    let found = (0..5 * SEEDS).find_map(|seed| Some((seed, outcome(seed, mistake, &mut Summary::default()).err()?)));
    let (seed, broken) = found.expect("the mistake was not found");
    println!("{mistake:?} is found by seed {seed}: {broken}");
}

#[test]
fn a_new_leader_that_ignores_the_head_is_found() {
    is_found(Mistake::SkipsTheCheck);
}

#[test]
fn a_leader_that_deletes_segments_before_their_upload_is_committed_is_found() {
    is_found(Mistake::DeletesUncommitted);
}

#[test]
fn only_a_replica_that_missed_the_disabling_gives_up_a_remote_part_that_the_head_does_not_reach() {
    let head = Head { log_start: 800, end: 900, manifest: Some("manifest".into()), ..Head::default() };
    assert!(missed_disabling(&head, 0, 5000));
    assert!(!missed_disabling(&head, 0, 900), "the objects reach its local start");
    assert!(!missed_disabling(&head, 800, 5000), "the metadata has gone back");
}
