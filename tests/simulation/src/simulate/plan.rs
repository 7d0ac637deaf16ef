//! Draws a cluster, its workloads and its faults from a seed. Pure.
//!
//! Each seed has only a few kinds of faults, so that they repeat and overlap. Only one node has disk faults, as the fault model requires.
//! Between two episodes, one broker may have a wrong clock. It only follows meanwhile, as the model requires too.
//! Every fifth seed has load instead: no node crashes, hangs or is cut off, so it must not even lose a record of acks=1.

mod migration;

use std::ops::RangeInclusive;
use std::time::Duration;

use jackdaw_chaos::external::{MAIN_TOPIC, Selection};
use jackdaw_simulation::disks::{Condition, MOUNT_PREFIX};
use jackdaw_simulation::scheduler::{Event, MILLISECOND, Trigger};
use jackdaw_tiered::mock::{self, Op};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

pub(crate) use migration::MIRRORED_TOPIC;

const REPLICAS: usize = 3;
/// The index of a node's disk for metadata, if that has its own.
pub(crate) const METADATA_DISK: usize = 2;
const EPISODES: usize = 3;
/// The topic of the acks=1 producer.
pub(crate) const BURST_TOPIC: &str = "burst";

pub(crate) fn mount_point(node: usize, disk: usize) -> String {
    format!("{MOUNT_PREFIX}{node}-{disk}")
}

pub(crate) fn broker_address(node: usize) -> String {
    format!("127.0.{node}.1:9092")
}

#[derive(Debug)]
pub(crate) struct Setup {
    /// The first nodes are the brokers. One more is the only controller, so that a single broker can run and lead.
    pub(crate) nodes: usize,
    pub(crate) brokers: usize,
    /// In a migration, so many further nodes are the source cluster. Each is a broker and a controller.
    pub(crate) source_nodes: usize,
    pub(crate) log_dirs: usize,
    pub(crate) has_metadata_disk: bool,
    /// The node whose disks have faults.
    pub(crate) victim: usize,
    pub(crate) session_timeout_ms: u32,
    pub(crate) stall_one_in: u32,
    pub(crate) max_latency: i64,
    pub(crate) workloads: Selection,
    pub(crate) pipelining: bool,
    pub(crate) deleting_records: bool,
    /// The topics that are not tiered have backups in it.
    pub(crate) has_store: bool,
    pub(crate) has_balancer: bool,
    /// It has load instead of faults, and an acks=1 producer.
    pub(crate) has_bursts: bool,
}

impl Setup {
    pub(crate) fn voters(&self) -> RangeInclusive<usize> {
        if self.nodes > self.brokers { self.nodes..=self.nodes } else { 1..=REPLICAS }
    }

    pub(crate) fn source(&self) -> RangeInclusive<usize> {
        self.nodes + 1..=self.nodes + self.source_nodes
    }

    pub(crate) fn all_nodes(&self) -> RangeInclusive<usize> {
        1..=self.nodes + self.source_nodes
    }
}

/// Numbers without a name are node ids, and each `disk` is one of the victim's.
#[derive(Debug, Clone)]
pub(crate) enum Step {
    Sleep(Duration),
    /// The next step happens at this event.
    Await(Trigger),
    Start(usize),
    ShutDown(usize),
    Kill(Vec<usize>),
    CutPower(Vec<usize>),
    Pause(usize),
    Partition(usize, Vec<usize>),
    Degrade {
        disk: usize,
        condition: Condition,
    },
    /// Unmounts the disk, which leaves an empty directory, or mounts the previous one again.
    SwapDisk {
        disk: usize,
    },
    ReplaceDisk {
        disk: usize,
    },
    LoseLog {
        partition: u8,
        keeps_dir: bool,
    },
    DegradeStore(Op, mock::Fault),
    Command(String),
    /// Limits all disks to these bytes per second.
    LimitDisks(i64),
    /// The same for each connection between two nodes.
    LimitLinks(i64),
    /// The acks=1 producer sends these bytes as fast as it can.
    Burst(usize),
    /// Recovers, and requires that the disks' queues stay short during a large burst.
    ExpectPacedBurst,
    /// Shuts a node down, and starts it when it has exited.
    Restart(usize),
    /// Kills a broker of a recovered cluster, and starts it when the others lead. For a few seconds, its clock is ahead by these
    /// days.
    FollowWithWrongClock {
        broker: usize,
        days: i64,
    },
    /// Heals all nodes but kills the other brokers, and waits long enough for this one to be elected.
    RunAlone(usize),
    /// Heals the other nodes, and requires that all partitions accept records.
    ExpectServiceWithout(usize),
    /// Kills a broker, heals the others, and requires that the balancer replaces its replicas.
    ExpectRebuildWithout(usize),
    /// Heals all nodes, and requires that all clients of a migration move to the mirror, where they stay.
    MoveClients,
    /// Begins to promote the mirror. The next steps run concurrently with that.
    Promote,
    /// The same with a failover.
    FailOver,
    /// Recovers, promotes the mirror, and requires that no producer gets an error or waits for 2 s.
    ExpectSmoothPromotion,
    Heal,
    /// Heals all nodes, and requires full ISRs too.
    ExpectRecovery,
}

impl Step {
    /// The nodes against which a verdict is right after this step. A link belongs to both of its nodes, and a shutdown without a
    /// quorum is like a crash.
    pub(crate) fn faulty_nodes(&self, setup: &Setup) -> Vec<usize> {
        match self {
            Step::ShutDown(node) | Step::Pause(node) | Step::ExpectRebuildWithout(node) => vec![*node],
            Step::FollowWithWrongClock { broker, .. } => vec![*broker],
            Step::Kill(nodes) | Step::CutPower(nodes) => nodes.clone(),
            Step::Partition(node, others) => [&[*node], &others[..]].concat(),
            Step::Degrade { .. } | Step::SwapDisk { .. } | Step::ReplaceDisk { .. } | Step::LoseLog { .. } => {
                vec![setup.victim]
            }
            Step::RunAlone(broker) => (1..=setup.brokers).filter(|other| other != broker).collect(),
            _ => Vec::new(),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Fault {
    Kill,
    PowerCut,
    ShutDown,
    Pause,
    Partition,
    Disk(Condition),
    SwapDisk,
    ReplaceDisk,
    LoseLog,
    MoveLog,
    Reassign,
    CreateTopic,
    Store,
    Cordon,
}

const NODE_FAULTS: [Fault; 5] = [Fault::Kill, Fault::PowerCut, Fault::ShutDown, Fault::Pause, Fault::Partition];
const OTHER_FAULTS: [Fault; 13] = [
    Fault::Disk(Condition::Slow),
    Fault::Disk(Condition::Hung),
    Fault::Disk(Condition::Full),
    Fault::Disk(Condition::Failed),
    Fault::Disk(Condition::FailingWriteback),
    Fault::SwapDisk,
    Fault::ReplaceDisk,
    Fault::LoseLog,
    Fault::MoveLog,
    Fault::Reassign,
    Fault::CreateTopic,
    Fault::Store,
    Fault::Cordon,
];

const STORE_FAULTS: [mock::Fault; 5] = [
    mock::Fault::Down,
    mock::Fault::Hang,
    mock::Fault::Throttle,
    mock::Fault::LoseResponse,
    mock::Fault::Slow(Duration::from_millis(700)),
];

pub(crate) fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

pub(crate) fn draw(seed: u64, is_migration: bool) -> (Setup, Vec<Step>) {
    if is_migration {
        return migration::draw(seed);
    }
    let random = &mut StdRng::seed_from_u64(seed);
    if seed % 5 == 4 {
        return draw_load(random);
    }
    let counts = (random.random_range(1..=3), random.random_range(0..=3));
    let mut faults = Vec::from_iter(NODE_FAULTS.sample(random, counts.0).copied());
    faults.extend(OTHER_FAULTS.sample(random, counts.1));
    let setup = draw_setup(random, &faults);
    let mut planner = Planner { random, setup: &setup, faults, steps: vec![Step::ExpectRecovery] };
    let episode_ends: [usize; EPISODES] = std::array::from_fn(|_| {
        planner.add_episode();
        planner.steps.len()
    });
    planner.insert_wrong_clock(&episode_ends);
    let steps = planner.steps;
    (setup, steps)
}

fn draw_load(random: &mut StdRng) -> (Setup, Vec<Step>) {
    let faults = Vec::from_iter(random.random::<bool>().then_some(Fault::Reassign));
    // A stalled thread is a pause. Each burst is replicated within `replica.lag.time.max.ms`, which follows the session timeout.
    let setup = Setup { has_bursts: true, stall_one_in: 0, session_timeout_ms: 9_000, ..draw_setup(random, &faults) };
    let mut planner = Planner { random, setup: &setup, faults, steps: vec![Step::ExpectRecovery] };
    (0..EPISODES).for_each(|_| planner.add_burst());
    planner.steps.push(Step::ExpectPacedBurst);
    let steps = planner.steps;
    (setup, steps)
}

fn draw_setup(random: &mut StdRng, faults: &[Fault]) -> Setup {
    let has = |fault| faults.contains(&fault);
    let brokers = REPLICAS + usize::from(has(Fault::Reassign) || has(Fault::Cordon));
    Setup {
        nodes: brokers + usize::from(random.random_bool(0.4)),
        brokers,
        source_nodes: 0,
        log_dirs: if has(Fault::MoveLog) { 2 } else { random.random_range(1..=2) },
        // A voter that loses its metadata needs an operator.
        has_metadata_disk: has(Fault::SwapDisk) || has(Fault::ReplaceDisk) || random.random_bool(0.3),
        victim: random.random_range(1..=REPLICAS),
        session_timeout_ms: pick(random, &[2_000, 9_000]),
        stall_one_in: pick(random, &[0, 5_000, 1_000]),
        max_latency: pick(random, &[1, 1, 10]) * MILLISECOND,
        workloads: Selection {
            partitions: random.random_range(1..=3),
            pause: Duration::from_millis(pick(random, &[100, 300])),
            topic_configs: vec![("segment.ms".to_owned(), pick(random, &["3000", "604800000"]).to_owned())],
            groups: random.random_bool(0.1),
            transactions: random.random_bool(0.1),
            side_topics: random.random_bool(0.1),
            tiered: has(Fault::Store) && random.random_bool(0.7),
        },
        pipelining: random.random_bool(0.3),
        deleting_records: random.random_bool(0.3),
        has_store: has(Fault::Store),
        has_balancer: has(Fault::Cordon),
        has_bursts: false,
    }
}

struct Planner<'a> {
    random: &'a mut StdRng,
    setup: &'a Setup,
    /// The kinds of this seed.
    faults: Vec<Fault>,
    steps: Vec<Step>,
}

impl Planner<'_> {
    fn add_episode(&mut self) {
        let has_outage = self.random.random_bool(0.35);
        for _ in 0..self.random.random_range(1..=if has_outage { 3 } else { 6 }) {
            let nodes = self.shuffled(self.setup.nodes);
            self.add_fault(&nodes);
            self.steps.extend(nodes.into_iter().filter(|_| self.random.random_bool(0.3)).map(Step::Start));
        }
        if has_outage {
            self.add_outage();
        }
        if self.setup.nodes > self.setup.brokers && self.random.random_bool(0.5) {
            self.add_lone_return();
        }
        self.add_sleep();
        let absent = self.random.random_range(1..=self.setup.brokers);
        if self.random.random_bool(0.6) {
            self.steps.push(Step::ExpectServiceWithout(absent));
        } else if self.setup.has_balancer {
            self.steps.extend([Step::ExpectRecovery, Step::ExpectRebuildWithout(absent)]);
        }
        self.steps.push(if self.random.random_bool(0.5) { Step::Heal } else { Step::ExpectRecovery });
    }

    /// The seed must have no reassignments, which could make the broker lead. With a store, it would date objects by its clock.
    fn insert_wrong_clock(&mut self, episode_ends: &[usize]) {
        if self.setup.brokers == REPLICAS && !self.setup.has_store && self.random.random_bool(0.4) {
            let (broker, days) = (self.random.random_range(1..=REPLICAS), pick(self.random, &[30, 30, -30]));
            self.steps.insert(pick(self.random, episode_ends), Step::FollowWithWrongClock { broker, days });
        }
    }

    /// A burst outruns the disks or the links, and there may be a reason to replace its leader meanwhile.
    fn add_burst(&mut self) {
        let (brokers, limits) =
            (self.shuffled(self.setup.brokers), [Step::LimitDisks(400_000), Step::LimitLinks(200_000)]);
        let count = self.random.random_range(1..=limits.len());
        self.steps.extend(limits.sample(self.random, count).cloned());
        self.steps.push(Step::Burst(pick(self.random, &[400_000, 1_200_000])));
        self.steps.push(Step::Sleep(Duration::from_millis(self.random.random_range(50..1_000))));
        let reassign =
            format!("topic reassign {BURST_TOPIC} --replicas {},{},{} --yes", brokers[0], brokers[1], brokers[2]);
        match self.random.random_range(0..4) {
            0 => self.steps.push(Step::Restart(brokers[0])),
            1 => self.steps.push(Step::Degrade { disk: 0, condition: Condition::Slow }),
            2 => {
                let elect = Step::Command(format!("topic elect {BURST_TOPIC} --yes"));
                self.steps.extend([Step::Command(reassign), Step::Sleep(Duration::from_secs(1)), elect]);
            }
            _ => {}
        }
        self.steps.extend([Step::Sleep(Duration::from_secs(9)), Step::ExpectRecovery]);
    }

    /// All brokers stop, and two return, one after the other.
    fn add_outage(&mut self) {
        for broker in self.shuffled(self.setup.brokers) {
            let stops = [Step::ShutDown(broker), Step::Kill(vec![broker]), Step::CutPower(vec![broker])];
            self.steps.extend(stops.choose(self.random).cloned());
            self.add_sleep();
        }
        for broker in self.shuffled(self.setup.brokers).into_iter().take(2) {
            self.add_fault_of(broker);
            self.steps.push(Step::Start(broker));
            self.add_sleep();
        }
    }

    /// All brokers crash at once, so they stay eligible. One has further faults, and returns alone: an outdated replica can
    /// lead only while the better ones are down.
    fn add_lone_return(&mut self) {
        let brokers = self.shuffled(self.setup.brokers);
        let broker = pick(self.random, &[brokers[0], self.setup.victim]);
        if self.random.random_bool(0.5) {
            self.steps.push(Step::ExpectRecovery);
        }
        self.steps.push(if self.random.random() { Step::Kill(brokers) } else { Step::CutPower(brokers) });
        (0..2).for_each(|_| self.add_fault_of(broker));
        self.steps.push(Step::RunAlone(broker));
    }

    fn add_fault_of(&mut self, node: usize) {
        let mut nodes = self.shuffled(self.setup.nodes);
        nodes.sort_by_key(|other| *other != node);
        self.add_fault(&nodes);
    }

    fn shuffled(&mut self, count: usize) -> Vec<usize> {
        let mut nodes = Vec::from_iter(1..=count);
        nodes.shuffle(self.random);
        nodes
    }

    fn add_sleep(&mut self) {
        let limit = pick(self.random, &[50, 500, 500, 4_000]);
        self.steps.push(Step::Sleep(Duration::from_millis(self.random.random_range(0..limit))));
    }

    /// A fault of the first of all `nodes`, or of the victim.
    fn add_fault(&mut self, nodes: &[usize]) {
        let fault = pick(self.random, &self.faults);
        let node = if NODE_FAULTS.contains(&fault) { nodes[0] } else { self.setup.victim };
        if self.random.random_bool(0.6) {
            let event = pick(self.random, &[Event::Write, Event::Sync, Event::Rename, Event::Send, Event::LogLine]);
            let limit = pick(
                self.random,
                if matches!(event, Event::Rename | Event::LogLine) { &[1, 3, 10] } else { &[3, 10, 40] },
            );
            let count = self.random.random_range(1..=limit);
            self.steps.extend([Step::Start(node), Step::Await(Trigger { node, event, count })]);
        } else {
            self.add_sleep();
        }
        let step = self.draw_step(fault, node, nodes);
        self.steps.push(step);
    }

    fn draw_step(&mut self, fault: Fault, node: usize, nodes: &[usize]) -> Step {
        let (brokers, Planner { random, setup, steps, .. }) = (self.shuffled(self.setup.brokers), self);
        let (disk, partition) =
            (random.random_range(0..setup.log_dirs), random.random_range(0..setup.workloads.partitions));
        let crashing = nodes[..pick(random, &[1, 1, 2, setup.nodes])].to_vec();
        match fault {
            Fault::Kill => Step::Kill(crashing),
            Fault::PowerCut => Step::CutPower(crashing),
            Fault::ShutDown => Step::ShutDown(node),
            Fault::Pause => Step::Pause(node),
            Fault::Partition => {
                Step::Partition(node, nodes[1..pick(random, &[2, setup.nodes - 1, setup.nodes])].to_vec())
            }
            Fault::Disk(condition) => Step::Degrade { disk, condition },
            Fault::SwapDisk => Step::SwapDisk { disk },
            Fault::ReplaceDisk => Step::ReplaceDisk { disk },
            Fault::LoseLog => Step::LoseLog { partition, keeps_dir: random.random() },
            Fault::MoveLog => Step::Command(format!(
                "log-dir move {MAIN_TOPIC} -p {partition} --broker {node} --to {} --yes",
                mount_point(node, disk)
            )),
            Fault::Reassign => Step::Command(format!(
                "topic reassign {MAIN_TOPIC} --replicas {},{},{} --yes",
                brokers[0], brokers[1], brokers[2]
            )),
            Fault::CreateTopic => {
                Step::Command(format!("topic create idle-{} --partitions 2 --replication-factor 3", steps.len()))
            }
            Fault::Store if random.random_bool(0.3) => {
                Step::Command(format!("config set --topic {MAIN_TOPIC} diskless.enable={}", random.random_bool(0.7)))
            }
            Fault::Store => Step::DegradeStore(pick(random, &[Op::Any, Op::Put, Op::Get]), pick(random, &STORE_FAULTS)),
            Fault::Cordon => Step::Command(cordon_command(node, random.random_bool(0.7))),
        }
    }
}

/// The balancer empties a cordoned broker.
pub(crate) fn cordon_command(broker: usize, is_cordoned: bool) -> String {
    format!("config set --broker {broker} cordoned.log.dirs={}", if is_cordoned { "*" } else { "" })
}
