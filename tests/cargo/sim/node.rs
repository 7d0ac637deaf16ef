//! One broker: its logs, its view of the metadata, and its roles. The same steps carry the product's machines here and
//! there: append, sync, ask again.

use std::time::Duration;

use jackdaw_broker::partition::follower::{self, EndOfLog, NextStep, Refusal};
use jackdaw_broker::partition::leader::{Answer, Leader, Position, Proposal, Surroundings};
use jackdaw_broker_core::controller::registration::suspects::is_counted_on;
use jackdaw_broker_core::controller::registration::{Extras, Heartbeat, RegistrationRequest};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::election::rules;
use jackdaw_broker_core::metadata::image::{Image, PartitionImage};
use jackdaw_broker_core::metadata::record::{ElectionDefaults, Endpoint};
use jackdaw_broker_core::metadata::record_versions::READS;
use uuid::Uuid;

use crate::disk::{Entry, Log};
use crate::promises::Promises;
use crate::world::{DEFAULTS, Mistake, PARTITIONS, TOPIC, TOPIC_ID};

pub(crate) const LAG_MAX: Duration = Duration::from_millis(1500);
const AT_ONCE: usize = 8;
/// A thread may have to wait so long for its turn.
const RAISED_WITHIN: Duration = Duration::from_millis(40);

pub(crate) const ELECTION_FEATURE: &str = "jackdaw.election.version";
pub(crate) const CLUSTER: &str = "sim";
/// A leader that answers nothing for so long is missed.
const MISSED_AFTER: Duration = Duration::from_secs(1);

/// A follower's question.
#[derive(Clone, Debug)]
pub(crate) struct Ask {
    pub(crate) from: i32,
    pub(crate) broker_epoch: i64,
    pub(crate) partition: usize,
    pub(crate) leader_epoch: i32,
    pub(crate) offset: i64,
    pub(crate) synced_offset: i64,
    pub(crate) is_sync_report: bool,
    pub(crate) last_epoch: i32,
    pub(crate) log_start: i64,
    pub(crate) number: u64,
}

/// The leader's answer.
#[derive(Clone, Debug)]
pub(crate) struct Told {
    pub(crate) partition: usize,
    pub(crate) leader_epoch: i32,
    pub(crate) number: u64,
    pub(crate) offset: i64,
    pub(crate) answer: follower::Answer,
    pub(crate) entries: Vec<Entry>,
    /// The end of what is on the leader's disk too.
    pub(crate) kept: i64,
}

/// How far a leader is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Said {
    high_watermark: i64,
    log_start: i64,
    /// The end of what is on its disk.
    kept: i64,
}

pub(crate) enum Role {
    None,
    Leads {
        machine: Box<Leader>,
        waiting: Vec<(usize, u64)>,
        asked: Option<(Proposal, Duration)>,
    },
    Follows {
        leader: i32,
        epoch: i32,
        asked: Option<(u64, Duration)>,
        idle: bool,
        /// Since then for any answer.
        waits: Option<Duration>,
        /// What the leader said with records that are not on the disk yet.
        said: Option<Said>,
    },
}

pub(crate) struct Node {
    pub(crate) id: i32,
    pub(crate) up: bool,
    /// Stopped, with all it believes, until then.
    pub(crate) frozen_until: Duration,
    pub(crate) incarnation: u128,
    pub(crate) catalog: Catalog,
    /// Records of the metadata that it knows; on its disk too.
    pub(crate) applied: usize,
    /// So many were committed when it started: it makes no log before it knows them.
    pub(crate) catches_up_to: usize,
    pub(crate) logs: Vec<Log>,
    pub(crate) high_watermarks: Vec<i64>,
    /// High watermarks and log starts, as the checkpoint files have them.
    pub(crate) checkpoints: Vec<(i64, usize)>,
    pub(crate) roles: Vec<Role>,
    /// High watermarks that were worked out and are not in force yet, and when.
    pub(crate) worked_out: Vec<Option<(i64, Duration)>>,
    /// What somebody had deleted, and waits to hear that it is.
    deleting: Vec<Option<i64>>,
    /// How often each of its disks was replaced. Partitions lie on them in turn.
    disks: Vec<usize>,
    /// Its log was on a disk that is not here: no empty one takes its place, unless others have everything.
    pub(crate) missing: Vec<bool>,
    /// Its log is suspect, and is not used while the cluster counts on it. A crash does not change that.
    pub(crate) withheld: Vec<bool>,
    /// `min.insync.replicas` in its file.
    pub(crate) min_isr: i32,
    /// It fetches during its syncs.
    pub(crate) overlaps: bool,
    pub(crate) truncations: usize,
    numbers: u64,
}

pub(crate) fn partition_of(image: &Image, partition: usize) -> Option<&PartitionImage> {
    image.topic(TOPIC).and_then(|topic| topic.partitions.get(partition))
}

impl Node {
    pub(crate) fn new(id: i32, disks: usize) -> Node {
        Node {
            id,
            up: true,
            frozen_until: Duration::ZERO,
            incarnation: id as u128,
            catalog: Catalog::default(),
            applied: 0,
            catches_up_to: 0,
            logs: vec![Log::default(); PARTITIONS],
            high_watermarks: vec![0; PARTITIONS],
            checkpoints: vec![(0, 0); PARTITIONS],
            roles: (0..PARTITIONS).map(|_| Role::None).collect(),
            worked_out: vec![None; PARTITIONS],
            deleting: vec![None; PARTITIONS],
            disks: vec![0; disks],
            missing: vec![false; PARTITIONS],
            withheld: vec![false; PARTITIONS],
            min_isr: DEFAULTS.min_insync_replicas,
            overlaps: false,
            truncations: 0,
            numbers: 0,
        }
    }

    /// The ids of its log directories.
    fn dirs(&self) -> Vec<Uuid> {
        let dir =
            |(disk, replaced): (usize, &usize)| 10_000 * self.id as u128 + 1_000 * disk as u128 + *replaced as u128;
        self.disks.iter().enumerate().map(dir).map(Uuid::from_u128).collect()
    }

    /// The id of the one where a partition is.
    pub(crate) fn dir_of(&self, partition: usize) -> Uuid {
        self.dirs()[partition % self.disks.len()]
    }

    /// One of its disks is another now, and empty; the partitions that were on it.
    pub(crate) fn replace_disk(&mut self, disk: usize) -> Vec<usize> {
        let count = self.disks.len();
        let disk = disk % count;
        self.disks[disk] += 1;
        let gone: Vec<usize> = (0..PARTITIONS).filter(|partition| partition % count == disk).collect();
        for &partition in &gone {
            self.logs[partition] = Log::default();
            (self.high_watermarks[partition], self.checkpoints[partition]) = (0, (0, 0));
            // One disk alone cannot be missed: without it there is no broker.
            self.missing[partition] = count > 1;
        }
        gone
    }

    /// Whether the log of a partition stays away: not where others have everything and cannot come to count on this broker.
    fn is_missing(&mut self, partition: usize, image: &PartitionImage) -> bool {
        let mut holders = image.isr.iter().chain(image.elr()).peekable();
        let is_held_by_others = holders.peek().is_some() && !holders.any(|id| *id == self.id);
        let may_join_as_before = self.epoch().is_none() && self.catalog.image().is_active(self.id);
        self.missing[partition] &= !is_held_by_others || may_join_as_before || self.applied < self.catches_up_to;
        self.withheld[partition] &=
            is_counted_on(image, self.id) || may_join_as_before || self.applied < self.catches_up_to;
        self.missing[partition] || self.withheld[partition]
    }

    /// The replicas that it reports when it registers.
    pub(crate) fn suspects(&self) -> Vec<(Uuid, i32)> {
        (0..).zip(&self.withheld).filter(|(_, withheld)| **withheld).map(|(index, _)| (TOPIC_ID, index)).collect()
    }

    /// `min.insync.replicas`, as it has it and knows of it.
    fn min_isr(&self) -> usize {
        let image = self.catalog.image();
        let own = ElectionDefaults { min_insync_replicas: self.min_isr, ..DEFAULTS };
        let rules = image.topic(TOPIC).map_or(own, |topic| rules(topic, &image.cluster_configs, own));
        usize::try_from(rules.min_insync_replicas).unwrap()
    }

    /// How it asks to be registered.
    pub(crate) fn application(&self) -> RegistrationRequest {
        let listener =
            Endpoint { name: "PLAINTEXT".into(), host: self.id.to_string(), port: 9092, security_protocol: 0 };
        RegistrationRequest {
            broker: self.id,
            cluster_id: CLUSTER.to_owned(),
            incarnation: Uuid::from_u128(self.incarnation),
            rack: None,
            listeners: vec![listener],
            dirs: self.dirs(),
            previous_epoch: -1,
            extras: Extras {
                message_max_bytes: 1,
                min_insync_replicas: Some(self.min_isr),
                reads: READS,
                ..Extras::default()
            },
        }
    }

    /// What it says to the controller, once it is registered.
    pub(crate) fn beat(&self, now: Duration) -> Option<Heartbeat> {
        let missed = self.roles.iter().filter_map(|role| match role {
            Role::Follows { leader, waits: Some(since), .. } if now - *since > MISSED_AFTER => Some(*leader),
            _ => None,
        });
        let applied = self.catalog.image().version as i64;
        Some(Heartbeat {
            broker: self.id,
            epoch: self.epoch()?,
            applied,
            missed: missed.collect(),
            ..Heartbeat::default()
        })
    }

    /// The epoch of this life of the broker, once the metadata tells it.
    pub(crate) fn epoch(&self) -> Option<i64> {
        let own = self.catalog.image().brokers.get(&self.id)?;
        (own.registration.incarnation.as_u128() == self.incarnation).then_some(own.registration.epoch)
    }

    /// The metadata say something new.
    pub(crate) fn take_roles(
        &mut self,
        mistake: Mistake,
        now: Duration,
        promises: &mut Promises,
    ) -> Result<(), String> {
        let known = self.catalog.image().brokers.get(&self.id).map(|own| own.registration.epoch);
        let epoch = if mistake == Mistake::LeadsUnregistered { known } else { self.epoch() };
        for partition in 0..PARTITIONS {
            let Some(image) = partition_of(self.catalog.image(), partition).cloned() else { continue };
            if self.is_missing(partition, &image) {
                self.roles[partition] = Role::None;
                continue;
            }
            let end = self.logs[partition].end();
            match (&mut self.roles[partition], epoch) {
                (_, None) => self.roles[partition] = Role::None,
                (Role::Leads { machine, .. }, _)
                    if machine.epoch() == image.leader_epoch && image.leader == self.id =>
                {
                    machine.set_node_epoch(epoch.unwrap_or(-1));
                    machine.learned(image.partition_epoch, &image.replicas, &image.isr, now);
                }
                (Role::Follows { leader, epoch, .. }, _) if *epoch == image.leader_epoch && *leader == image.leader => {
                }
                (_, Some(own)) if image.leader == self.id => {
                    promises.leads(partition, image.leader_epoch, self.id, self.incarnation)?;
                    let office = (image.leader_epoch, end);
                    let (replicas, isr) = (&image.replicas[..], &image.isr[..]);
                    let machine = Leader::new((self.id, own), office, image.partition_epoch, replicas, isr, now);
                    // A node that leads again, and has not heard of anything between, has cut nothing.
                    let waiting = match &mut self.roles[partition] {
                        Role::Leads { waiting, .. } => std::mem::take(waiting),
                        _ => vec![],
                    };
                    self.roles[partition] = Role::Leads { machine: Box::new(machine), waiting, asked: None };
                }
                _ => {
                    if mistake == Mistake::TruncatesByHighWatermark && image.leader != PartitionImage::NO_LEADER {
                        self.cut(partition, self.high_watermarks[partition]);
                    }
                    let (leader, epoch) = (image.leader, image.leader_epoch);
                    // The last records may still be on their way to the disk; it asks when that is there.
                    let idle = self.logs[partition].synced == self.logs[partition].entries.len();
                    self.roles[partition] = Role::Follows { leader, epoch, asked: None, idle, waits: None, said: None };
                }
            }
            if let Role::Leads { machine, .. } = &mut self.roles[partition]
                && self.catalog.image().features.contains_key(ELECTION_FEATURE)
                && mistake != Mistake::SkipsConfirmation
            {
                machine.learn_elr(&image);
            }
        }
        Ok(())
    }

    fn cut(&mut self, partition: usize, offset: i64) {
        if offset < self.logs[partition].end() {
            self.truncations += 1;
            self.logs[partition].truncate(offset);
            self.high_watermarks[partition] = self.high_watermarks[partition].min(offset);
        }
    }

    fn around<'a>(&self, partition: usize, now: Duration, active: &'a dyn Fn(i32) -> Option<i64>) -> Surroundings<'a> {
        let (end, high_watermark) = (self.logs[partition].end(), self.high_watermarks[partition]);
        Surroundings { now, end, high_watermark, lag_max: LAG_MAX, min_isr: self.min_isr(), active }
    }

    /// What follows for producers and consumers from what the leader now knows.
    pub(crate) fn settle(
        &mut self,
        partition: usize,
        now: Duration,
        mistake: Mistake,
        promises: &mut Promises,
    ) -> Result<(), String> {
        let image = self.catalog.image();
        let active = |id: i32| image.brokers.get(&id).filter(|b| b.is_active()).map(|b| b.registration.epoch);
        let around = self.around(partition, now, &active);
        let Role::Leads { machine, waiting, .. } = &mut self.roles[partition] else {
            self.deleting[partition] = None;
            return Ok(());
        };
        let (before, log) = (self.high_watermarks[partition], &self.logs[partition]);
        let worked_out = match mistake {
            Mistake::ForgetsWhatItWorkedOut => machine.clone().high_watermark(&around),
            _ => machine.high_watermark(&around),
        };
        // In some lives, other things happen before it is in force.
        let late = &mut self.worked_out[partition];
        let due = if self.incarnation % 2 == 1 {
            worked_out
        } else if late.is_some_and(|(_, since)| now - since < RAISED_WITHIN) {
            None
        } else {
            std::mem::replace(late, worked_out.map(|offset| (offset, now))).map(|(offset, _)| offset)
        };
        if let Some(next) = due.filter(|next| *next > before) {
            self.high_watermarks[partition] = next;
            // Records that the leader has not synced are on fewer disks than anybody was promised, and may go with
            // them.
            let kept = next.min(log.synced as i64);
            promises.exposed(partition, self.id, log, before, kept.max(before))?;
        }
        if let Some(offset) = self.deleting[partition]
            && (mistake == Mistake::ForgetsWhoHasToDelete || machine.deleted_below(log.start(), active) >= offset)
        {
            self.deleting[partition] = None;
            let in_sync = machine.isr().iter().copied().filter(|id| active(*id).is_some());
            promises.deleted(partition, offset, in_sync);
        }
        if !machine.has_min_isr(around.min_isr) {
            return Ok(());
        }
        let safe = self.high_watermarks[partition].min(log.synced as i64);
        let done: Vec<_> = waiting.iter().copied().filter(|(offset, _)| (*offset as i64) < safe).collect();
        waiting.retain(|(offset, _)| (*offset as i64) >= safe);
        done.into_iter().try_for_each(|(offset, value)| promises.acknowledge(partition, offset, value))
    }

    /// A producer's record; whether it is taken.
    pub(crate) fn produce(&mut self, partition: usize, value: u64, promises: &mut Promises) -> Result<bool, String> {
        let min_isr = self.min_isr();
        let Role::Leads { machine, waiting, .. } = &mut self.roles[partition] else { return Ok(false) };
        if !machine.has_min_isr(min_isr) {
            return Ok(false);
        }
        let log = &mut self.logs[partition];
        waiting.push((log.entries.len(), value));
        log.entries.push(Entry { epoch: machine.epoch(), value });
        promises.appended(partition, self.id, log, 1)?;
        Ok(true)
    }

    /// Somebody wants all below an offset deleted, which consumers could read; one at a time.
    pub(crate) fn delete(&mut self, partition: usize, offset: i64) {
        let is_readable = offset <= self.high_watermarks[partition] && offset > self.logs[partition].start();
        if matches!(self.roles[partition], Role::Leads { .. }) && is_readable && self.deleting[partition].is_none() {
            self.logs[partition].delete_before(offset);
            self.deleting[partition] = Some(offset);
        }
    }

    /// A follower asks.
    pub(crate) fn asked(&mut self, ask: &Ask, now: Duration, mistake: Mistake) -> Option<Told> {
        let partition = ask.partition;
        let log = &self.logs[partition];
        let high_watermark = self.high_watermarks[partition];
        let tell = |error, diverging, entries| Told {
            partition,
            leader_epoch: ask.leader_epoch,
            number: ask.number,
            offset: ask.offset,
            answer: follower::Answer { error, diverging, high_watermark, log_start: log.start() },
            entries,
            kept: log.synced as i64,
        };
        let not_yet = |code| Some(tell(Some(Refusal::NotYet(code)), None, vec![]));
        if self.catalog.image().broker_of_epoch(ask.from, ask.broker_epoch).is_none() {
            return not_yet(77);
        }
        let Role::Leads { machine, .. } = &mut self.roles[partition] else { return not_yet(6) };
        if mistake != Mistake::ChecksNoEpoch {
            if ask.leader_epoch < machine.epoch() {
                return Some(tell(Some(Refusal::FencedEpoch), None, vec![]));
            }
            if ask.leader_epoch.max(ask.last_epoch) > machine.epoch() {
                return not_yet(75);
            }
            if let Some(diverging) = log.divergence(machine.epoch(), ask.last_epoch, ask.offset) {
                return Some(tell(None, Some(diverging), vec![]));
            }
        }
        if ask.offset > log.end() || ask.offset < log.start() {
            return Some(tell(Some(Refusal::OutOfRange), None, vec![]));
        }
        let synced_offset = if mistake == Mistake::IgnoresSyncedOffset { ask.offset } else { ask.synced_offset };
        let position = Position { fetch_offset: ask.offset, synced_offset, log_start: ask.log_start };
        if ask.is_sync_report {
            machine.synced(ask.from, ask.broker_epoch, position);
            return None;
        }
        machine.inherit_deletions(ask.from, ask.broker_epoch, log.start());
        machine.fetched(ask.from, ask.broker_epoch, position, log.end(), now).ok()?;
        let from = ask.offset as usize;
        let entries = log.entries[from..].iter().copied().take(AT_ONCE).collect();
        Some(tell(None, None, entries))
    }

    /// What to ask of which leader, where nothing is asked and nothing waits for the disk.
    pub(crate) fn ask(&mut self, partition: usize, now: Duration) -> Option<(i32, Ask)> {
        self.epoch()?;
        let Role::Follows { leader, asked, idle, waits, .. } = &mut self.roles[partition] else { return None };
        let lost = asked.is_some_and(|(_, at)| now - at > Duration::from_millis(400));
        if *leader == PartitionImage::NO_LEADER || !(*idle || lost) {
            return None;
        }
        self.numbers += 1;
        *asked = Some((self.numbers, now));
        waits.get_or_insert(now);
        *idle = false;
        self.request(partition, false)
    }

    /// The leader, and the fetch in flight or a sync report about it.
    pub(crate) fn request(&self, partition: usize, is_sync_report: bool) -> Option<(i32, Ask)> {
        let Role::Follows { leader, epoch, asked: Some((number, _)), .. } = self.roles[partition] else { return None };
        let log = &self.logs[partition];
        let ask = Ask {
            from: self.id,
            broker_epoch: self.epoch()?,
            partition,
            leader_epoch: epoch,
            offset: log.end(),
            synced_offset: if self.overlaps { log.synced as i64 } else { log.end() },
            is_sync_report,
            last_epoch: log.last_epoch(),
            log_start: log.start(),
            // The response to a report has no partitions.
            number: if is_sync_report { 0 } else { number },
        };
        Some((leader, ask))
    }

    /// The leader's answer; whether there is something to sync before the next question.
    pub(crate) fn told(&mut self, told: Told, promises: &mut Promises) -> Result<bool, String> {
        let partition = told.partition;
        let Role::Follows { epoch, asked, idle, waits, said, .. } = &mut self.roles[partition] else {
            return Ok(false);
        };
        if *epoch != told.leader_epoch || asked.is_none_or(|(number, _)| number != told.number) {
            return Ok(false);
        }
        (*asked, *idle, *waits) = (None, true, None);
        let log = &mut self.logs[partition];
        let same = if log.last_epoch() == told.leader_epoch { log.end() } else { self.high_watermarks[partition] };
        match follower::judge(&told.answer, log, same) {
            NextStep::Append if told.offset == log.end() => {
                log.entries.extend(&told.entries);
                promises.appended(partition, self.id, log, told.entries.len())?;
                let follower::Answer { high_watermark, log_start, .. } = told.answer;
                *said = Some(Said { high_watermark, log_start, kept: told.kept });
                *idle = self.overlaps || told.entries.is_empty();
                if *idle {
                    self.follow(partition, promises)?;
                }
                Ok(!told.entries.is_empty())
            }
            NextStep::Truncate(offset) => {
                self.cut(partition, offset);
                promises.is_deleted_to(partition, self.id, self.logs[partition].start);
                Ok(false)
            }
            NextStep::RestartAt(offset) => {
                log.restart_at(offset);
                self.high_watermarks[partition] = offset;
                Ok(false)
            }
            NextStep::RestartAtTieredEnd => Err(format!("partition {partition} is not tiered")),
            NextStep::Append | NextStep::BackOff | NextStep::AwaitMetadata => Ok(false),
        }
    }

    /// All that it has is on the disk: it takes over what the leader said with it.
    pub(crate) fn follow(&mut self, partition: usize, promises: &mut Promises) -> Result<(), String> {
        let Role::Follows { said, .. } = &mut self.roles[partition] else { return Ok(()) };
        let Some(said) = said.take() else { return Ok(()) };
        let (log, before) = (&mut self.logs[partition], self.high_watermarks[partition]);
        let next = follower::high_watermark(said.high_watermark, log.end()).max(before);
        self.high_watermarks[partition] = next;
        log.delete_before(said.log_start.min(next));
        promises.follows(partition, self.id);
        promises.exposed(partition, self.id, log, before, next.min(said.kept).max(before))
    }

    /// What the controller is to be asked, or asked again.
    pub(crate) fn proposal(&mut self, partition: usize, now: Duration, mistake: Mistake) -> Option<Proposal> {
        let image = self.catalog.image();
        let active = |id: i32| image.brokers.get(&id).filter(|b| b.is_active()).map(|b| b.registration.epoch);
        let around = self.around(partition, now, &active);
        let Role::Leads { machine, waiting, asked } = &mut self.roles[partition] else { return None };
        if let Some((_, at)) = asked.as_ref().filter(|(old, _)| machine.proposed() == Some(old)) {
            if now - *at < Duration::from_millis(500) {
                return None;
            }
        } else {
            let mut proposal = machine.propose(&around);
            if proposal.is_none() && !waiting.is_empty() {
                proposal = machine.propose_without_stuck(&around);
            }
            *asked = proposal.map(|proposal| (proposal, now));
        }
        let (proposal, at) = asked.as_mut()?;
        *at = now;
        let proposal = proposal.clone();
        if mistake == Mistake::ShrinksByItself && !proposal.removed.is_empty() {
            let isr = proposal.isr.iter().map(|(id, _)| *id).collect();
            machine.answered(proposal.number, Answer::Committed { isr, partition_epoch: machine.partition_epoch() });
        }
        Some(proposal)
    }

    /// The controller's answer.
    pub(crate) fn answered(&mut self, partition: usize, leader_epoch: i32, number: u64, answer: Answer) {
        if let Role::Leads { machine, .. } = &mut self.roles[partition]
            && machine.epoch() == leader_epoch
        {
            machine.answered(number, answer);
        }
    }
}
