//! Time, network, power and the controller: everything that a seed decides. The quorum is a model here: committed records
//! are in one list, and nodes learn it late. (openraft on our log store is simulated in the quorum's own tests.)

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jackdaw_broker::partition::leader::{Answer, Proposal};
use jackdaw_broker_core::controller::liveness::Liveness;
use jackdaw_broker_core::controller::log_election::LogElections;
use jackdaw_broker_core::controller::registration::{Heartbeat, RegistrationRequest};
use jackdaw_broker_core::metadata::catalog::Catalog;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::record::{ElectionDefaults, Record};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;

use crate::node::{Ask, Node, Role, Told, partition_of};
use crate::promises::Promises;

mod controller;
mod trouble;

pub(crate) const TOPIC: &str = "t";
pub(crate) const PARTITIONS: usize = 2;
const NODES: i32 = 4;
pub(crate) const DEFAULTS: ElectionDefaults = ElectionDefaults { min_insync_replicas: 2, unclean: false };
pub(crate) const TOPIC_ID: Uuid = Uuid::from_u128(77);
/// `broker.session.timeout.ms`: in the longer ones, brokers that miss another one are sooner.
const SESSIONS: [Duration; 3] = [Duration::from_millis(900), Duration::from_millis(900), Duration::from_secs(4)];
const TROUBLE: Duration = Duration::from_secs(6);
/// Trouble goes on until so many records were acknowledged in it: fewer show little.
pub(crate) const LEAST: usize = 50;
const PATIENCE: Duration = Duration::from_secs(20);
/// How it is said that time has not healed everything.
pub(crate) const STANDS_STILL: &str = "not whole again";
/// The controller among the nodes.
const CONTROLLER: i32 = 0;

/// What is done wrong, to see that it is found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    None,
    AcknowledgesUnsynced,
    TruncatesByHighWatermark,
    ChecksNoEpoch,
    ShrinksByItself,
    LeadsUnregistered,
    /// An eligible replica stays so when `min.insync.replicas` changes.
    KeepsEligible,
    /// A broker does not tell the controller by which `min.insync.replicas` of its own file it acknowledges.
    HidesItsMinimum,
    /// A broker that was unregistered is taken for the same when its id comes back.
    KnowsWhoWasUnregistered,
    /// A last replica that comes back with an empty disk leads.
    LeadsWithNothing,
    /// A high watermark that is worked out and not in force yet is one that nobody knows of.
    ForgetsWhatItWorkedOut,
    /// Records are said to be deleted before the followers have deleted them.
    ForgetsWhoHasToDelete,
    /// A broker that has lost a log, or its end, does not report that.
    HidesLostLog,
    /// A leader commits with a smaller ISR that it has not confirmed.
    SkipsConfirmation,
    /// Followers fetch during their syncs from a leader that takes the fetch offset for the acknowledgement.
    IgnoresSyncedOffset,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Summary {
    pub(crate) acknowledged: usize,
    pub(crate) elections: usize,
    pub(crate) truncations: usize,
    events: u64,
}

#[derive(Clone, Debug)]
enum Message {
    Ask(Ask),
    Told(Told),
    Propose { partition: usize, broker_epoch: i64, proposal: Proposal },
    Answer { partition: usize, leader_epoch: i32, number: u64, answer: Answer },
    Register(Box<RegistrationRequest>, Vec<(Uuid, i32)>),
    Heartbeat(Heartbeat),
    Metadata,
}

#[derive(Clone, Debug)]
enum Event {
    Deliver {
        from: i32,
        to: i32,
        incarnation: u128,
        message: Box<Message>,
    },
    Synced {
        node: i32,
        incarnation: u128,
        partition: usize,
        upto: usize,
        cuts: usize,
    },
    Tick {
        node: i32,
        incarnation: u128,
    },
    Restart {
        node: i32,
    },
    /// The controller notices that a broker's connection has closed.
    Closed {
        connection: u64,
    },
    ConnectProbeEnded {
        broker: i32,
        epoch: i64,
    },
    RequestProbeEnded {
        broker: i32,
        epoch: i64,
    },
    Produce,
    Fault,
}

pub(crate) struct World {
    pub(crate) tells: bool,
    /// Single logs are lost too. It is an option, so that the kept seeds keep their histories.
    pub(crate) loses_logs: bool,
    mistake: Mistake,
    /// The operator sets `min.insync.replicas` for all brokers, not for the topic.
    sets_for_all: bool,
    random: SmallRng,
    now: Duration,
    queue: BTreeMap<(Duration, u64), Event>,
    number: u64,
    nodes: Vec<Node>,
    committed: Vec<Record>,
    catalog: Catalog,
    liveness: Liveness,
    elections: LogElections,
    controller_back: Duration,
    /// Another controller takes over, and begins with full sessions.
    is_new: bool,
    /// Directions in which nothing arrives.
    cut: BTreeSet<(i32, i32)>,
    promises: Promises,
    lives: u128,
    values: u64,
    is_over: bool,
    healed: Option<Duration>,
    summary: Summary,
}

impl World {
    pub(crate) fn new(seed: u64, mistake: Mistake) -> World {
        let mut random = SmallRng::seed_from_u64(seed);
        let session = SESSIONS[random.random_range(0..SESSIONS.len())];
        let disks = random.random_range(1..=PARTITIONS);
        let mut world = World {
            tells: false,
            loses_logs: mistake == Mistake::HidesLostLog,
            mistake,
            sets_for_all: seed % 2 == 1,
            random,
            now: Duration::ZERO,
            queue: BTreeMap::new(),
            number: 0,
            nodes: (1..=NODES).map(|id| Node::new(id, disks)).collect(),
            committed: Vec::new(),
            catalog: Catalog::default(),
            liveness: Liveness::new(session),
            elections: LogElections::default(),
            controller_back: Duration::ZERO,
            is_new: false,
            cut: BTreeSet::new(),
            promises: Promises::default(),
            lives: 100,
            values: 0,
            is_over: false,
            healed: None,
            summary: Summary::default(),
        };
        for broker in 1..=NODES {
            let wish = world.nodes[world.index(broker)].application();
            world.register(&wish, &[]).unwrap();
            let epoch = world.catalog.image().brokers[&broker].registration.epoch;
            world.commit(Record::BrokerUnfenced { broker, epoch, defaults: DEFAULTS }).unwrap();
        }
        let assignments = vec![vec![1, 2, 3], vec![2, 3, 4]];
        let (name, configs) = (TOPIC.to_owned(), BTreeMap::new());
        world.commit(Record::TopicCreated { name, id: TOPIC_ID, assignments, configs }).unwrap();
        (1..=NODES).for_each(|node| world.after(Duration::ZERO, Event::Tick { node, incarnation: node as u128 }));
        world.after(Duration::from_millis(300), Event::Produce);
        world.after(Duration::from_millis(600), Event::Fault);
        if mistake == Mistake::SkipsConfirmation {
            world.require_confirmations();
        }
        if mistake == Mistake::IgnoresSyncedOffset {
            world.overlap_syncs();
        }
        world
    }

    /// Lets the followers fetch during their syncs. It is an option, so that the kept seeds keep their histories.
    pub(crate) fn overlap_syncs(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.overlaps = true);
    }

    /// Trouble, then peace; the broken promise is the error.
    pub(crate) fn run(&mut self) -> Result<Summary, String> {
        while let Some(((at, _), event)) = self.queue.pop_first() {
            self.now = at;
            self.summary.events += 1;
            if self.tells {
                println!("{:9.3} {event:?}", self.now.as_secs_f64());
            }
            let is_enough = self.promises.acknowledged.len() >= LEAST || self.now > 5 * TROUBLE;
            if !self.is_over && self.now > TROUBLE && is_enough {
                self.heal();
            }
            self.step(event)?;
            if self.is_over {
                if self.is_whole() {
                    break;
                }
                self.choose_leaders()?;
            }
            if self.healed.is_some_and(|healed| self.now > healed + PATIENCE) {
                return Err(format!("{STANDS_STILL}: {}", self.describe()));
            }
        }
        self.summary.acknowledged = self.promises.acknowledged.len();
        self.summary.truncations = self.nodes.iter().map(|node| node.truncations).sum();
        for (partition, node) in (0..PARTITIONS).flat_map(|partition| self.members(partition)) {
            let node = &self.nodes[node];
            self.promises.is_held(partition, node.id, &node.logs[partition])?;
        }
        Ok(self.summary.clone())
    }

    fn after(&mut self, wait: Duration, event: Event) {
        self.number += 1;
        self.queue.insert((self.now + wait, self.number), event);
    }

    fn micros(&mut self, range: std::ops::Range<u64>) -> Duration {
        Duration::from_micros(self.random.random_range(range))
    }

    fn index(&self, node: i32) -> usize {
        node as usize - 1
    }

    fn life(&self, node: i32) -> u128 {
        if node == CONTROLLER { 0 } else { self.nodes[self.index(node)].incarnation }
    }

    /// A message is lost with the connection that it was for: that to one life of a process.
    fn send(&mut self, from: i32, to: i32, message: Message) {
        let lost = !self.is_over && self.random.random_bool(0.02);
        if lost || self.cut.contains(&(from, to)) {
            return;
        }
        let wait = match self.random.random_range(0..1000) {
            // A message that was lost on the way is sent again; meanwhile the same may have been asked over another
            // connection.
            0..3 => self.micros(300_000..2_000_000),
            3..33 => self.micros(20_000..300_000),
            _ => self.micros(100..5_000),
        };
        let (incarnation, message) = (self.life(to), Box::new(message));
        if self.random.random_bool(0.02) {
            let again = self.micros(100..100_000);
            self.after(wait + again, Event::Deliver { from, to, incarnation, message: message.clone() });
        }
        self.after(wait, Event::Deliver { from, to, incarnation, message });
    }

    fn step(&mut self, event: Event) -> Result<(), String> {
        let concerned = match &event {
            Event::Deliver { to, incarnation, .. } => Some((*to, *incarnation)),
            Event::Synced { node, incarnation, .. } | Event::Tick { node, incarnation } => Some((*node, *incarnation)),
            _ => None,
        };
        if let Some((node, incarnation)) = concerned {
            if self.life(node) != incarnation {
                return Ok(());
            }
            if node != CONTROLLER {
                let index = self.index(node);
                let (up, frozen_until) = (self.nodes[index].up, self.nodes[index].frozen_until);
                if !up {
                    return Ok(());
                }
                if frozen_until > self.now {
                    self.after(frozen_until - self.now, event);
                    return Ok(());
                }
            }
        }
        match event {
            Event::Deliver { from, to: CONTROLLER, message, .. } => self.at_controller(from, *message),
            Event::Deliver { from, to, message, .. } => self.at_node(from, to, *message),
            Event::Synced { node, partition, upto, cuts, .. } => self.synced(node, partition, upto, cuts),
            Event::Tick { node, .. } => self.tick(node),
            Event::Restart { node } => self.restart(node),
            Event::Closed { connection } => self.closed(connection),
            Event::ConnectProbeEnded { broker, epoch } => self.connect_probe_ended(broker, epoch),
            Event::RequestProbeEnded { broker, epoch } => self.request_probe_ended(broker, epoch),
            Event::Produce => self.produce(),
            Event::Fault => self.fault(),
        }
    }

    // the brokers

    fn at_node(&mut self, from: i32, to: i32, message: Message) -> Result<(), String> {
        let (index, now, mistake) = (self.index(to), self.now, self.mistake);
        let node = &mut self.nodes[index];
        match message {
            Message::Metadata => self.learn(index),
            Message::Ask(ask) => {
                let partition = ask.partition;
                let told = node.asked(&ask, now, mistake);
                node.settle(partition, now, mistake, &mut self.promises)?;
                self.propose(index, partition);
                if let Some(told) = told {
                    self.send(to, from, Message::Told(told));
                }
                Ok(())
            }
            Message::Told(told) => {
                let partition = told.partition;
                if node.told(told, &mut self.promises)? {
                    self.sync(index, partition);
                }
                if self.random.random_bool(0.5) {
                    self.ask(index, partition);
                }
                Ok(())
            }
            Message::Answer { partition, leader_epoch, number, answer } => {
                node.answered(partition, leader_epoch, number, answer);
                node.settle(partition, now, mistake, &mut self.promises)
            }
            Message::Register(..) | Message::Heartbeat(_) | Message::Propose { .. } => Ok(()),
        }
    }

    /// Takes in some of what was committed; records that came together may take effect at once.
    fn learn(&mut self, index: usize) -> Result<(), String> {
        let upto = if self.random.random_bool(0.8) { self.committed.len() } else { self.nodes[index].applied + 1 };
        let (upto, one_by_one) = (upto.min(self.committed.len()), self.random.random_bool(0.5));
        let node = &mut self.nodes[index];
        while node.applied < upto {
            node.catalog.apply(&self.committed[node.applied]).map_err(|error| error.to_string())?;
            node.applied += 1;
            if one_by_one || node.applied == upto {
                node.take_roles(self.mistake, self.now, &mut self.promises)?;
            }
        }
        (0..PARTITIONS)
            .try_for_each(|partition| self.nodes[index].settle(partition, self.now, self.mistake, &mut self.promises))
    }

    fn sync(&mut self, index: usize, partition: usize) {
        let wait = if self.random.random_bool(0.05) { self.micros(20_000..400_000) } else { self.micros(100..6_000) };
        let node = &mut self.nodes[index];
        if self.mistake == Mistake::AcknowledgesUnsynced
            && let Role::Follows { idle, .. } = &mut node.roles[partition]
        {
            *idle = true;
        }
        let (node, incarnation, log) = (node.id, node.incarnation, &node.logs[partition]);
        let (upto, cuts) = (log.entries.len(), log.cuts);
        self.after(wait, Event::Synced { node, incarnation, partition, upto, cuts });
    }

    fn synced(&mut self, node: i32, partition: usize, upto: usize, cuts: usize) -> Result<(), String> {
        let index = self.index(node);
        let node = &mut self.nodes[index];
        let log = &mut node.logs[partition];
        if log.cuts == cuts {
            log.synced = log.synced.max(upto);
        }
        if node.overlaps
            && let Some((leader, report)) = node.request(partition, true)
        {
            let from = node.id;
            self.send(from, leader, Message::Ask(report));
        } else if let log = &node.logs[partition]
            && let Role::Follows { idle, .. } = &mut node.roles[partition]
        {
            *idle = log.synced == log.entries.len();
            match *idle {
                true => node.follow(partition, &mut self.promises)?,
                false => self.sync(index, partition),
            }
        }
        self.nodes[index].settle(partition, self.now, self.mistake, &mut self.promises)?;
        self.ask(index, partition);
        Ok(())
    }

    fn ask(&mut self, index: usize, partition: usize) {
        if let Some((leader, ask)) = self.nodes[index].ask(partition, self.now) {
            let from = self.nodes[index].id;
            self.send(from, leader, Message::Ask(ask));
        }
    }

    fn tick(&mut self, node: i32) -> Result<(), String> {
        let (index, now, mistake) = (self.index(node), self.now, self.mistake);
        let incarnation = self.nodes[index].incarnation;
        self.after(Duration::from_millis(30), Event::Tick { node, incarnation });
        if self.random.random_bool(0.2) {
            self.send(CONTROLLER, node, Message::Metadata);
            let node = &mut self.nodes[index];
            let starts = node.logs.iter().map(|log| log.start);
            node.checkpoints = node.high_watermarks.iter().copied().zip(starts).collect();
        }
        let says = match self.nodes[index].beat(now) {
            Some(beat) => Message::Heartbeat(beat),
            None => Message::Register(Box::new(self.nodes[index].application()), self.nodes[index].suspects()),
        };
        self.send(node, CONTROLLER, says);
        for partition in 0..PARTITIONS {
            if matches!(self.nodes[index].roles[partition], Role::Leads { .. }) {
                self.sync(index, partition);
            }
            self.ask(index, partition);
            self.propose(index, partition);
            self.nodes[index].settle(partition, now, mistake, &mut self.promises)?;
        }
        if node == 1 {
            self.summary.elections = (0..PARTITIONS)
                .filter_map(|p| Some(partition_of(self.catalog.image(), p)?.leader_epoch as usize))
                .sum();
        }
        self.look()
    }

    /// Asks the controller for other in-sync replicas, if it is time to.
    fn propose(&mut self, index: usize, partition: usize) {
        let node = &mut self.nodes[index];
        let (id, Some(broker_epoch)) = (node.id, node.epoch()) else { return };
        if let Some(proposal) = node.proposal(partition, self.now, self.mistake) {
            self.send(id, CONTROLLER, Message::Propose { partition, broker_epoch, proposal });
        }
    }

    fn produce(&mut self) -> Result<(), String> {
        let wait = self.micros(500..8_000);
        self.after(wait, Event::Produce);
        if self.is_over {
            return Ok(());
        }
        let (index, partition) =
            (self.random.random_range(0..self.nodes.len()), self.random.random_range(0..PARTITIONS));
        let awake = self.nodes[index].up && self.nodes[index].frozen_until <= self.now;
        self.values += 1;
        if awake && self.nodes[index].produce(partition, self.values, &mut self.promises)? {
            self.sync(index, partition);
        }
        if awake && self.random.random_bool(0.02) {
            let offset = self.random.random_range(0..=self.nodes[index].high_watermarks[partition]);
            self.nodes[index].delete(partition, offset);
        }
        Ok(())
    }

    // peace

    fn heal(&mut self) {
        (self.is_over, self.healed) = (true, Some(self.now));
        self.cut.clear();
        self.controller_back = Duration::ZERO;
        for node in &mut self.nodes {
            node.frozen_until = node.frozen_until.min(self.now);
        }
    }

    fn is_whole(&self) -> bool {
        (0..PARTITIONS).all(|partition| {
            let Some(image) = partition_of(self.catalog.image(), partition) else { return false };
            if image.isr.len() != image.replicas.len() || image.leader == PartitionImage::NO_LEADER {
                return false;
            }
            let leader = &self.nodes[self.index(image.leader)];
            let log = &leader.logs[partition];
            leader.high_watermarks[partition] == log.entries.len() as i64
                && matches!(&leader.roles[partition], Role::Leads { waiting, .. } if waiting.is_empty())
                && image.replicas.iter().all(|id| {
                    let node = &self.nodes[self.index(*id)];
                    node.up && node.logs[partition].synced == log.entries.len() && node.logs[partition].is_like(log)
                })
        })
    }

    fn describe(&self) -> String {
        let partition = |partition: usize| {
            let image = partition_of(self.catalog.image(), partition);
            let ends: Vec<_> = self
                .nodes
                .iter()
                .map(|node| {
                    (
                        node.id,
                        node.logs[partition].entries.len(),
                        node.logs[partition].synced,
                        node.high_watermarks[partition],
                    )
                })
                .collect();
            format!("{image:?}, logs (node, end, synced, high watermark) {ends:?}")
        };
        let fenced: Vec<_> = self.catalog.image().brokers.iter().filter(|(_, b)| b.fenced).map(|(id, _)| *id).collect();
        format!("{}; fenced {fenced:?}", (0..PARTITIONS).map(partition).collect::<Vec<_>>().join("; "))
    }
}
