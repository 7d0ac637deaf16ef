//! Draws a cluster, its workloads and its faults from a seed. Pure.
//!
//! Each seed has only a few kinds of faults, so that they repeat and overlap. Only one node has disk faults, as the fault model requires.

use std::time::Duration;

use jackdaw_chaos::external::{MAIN_TOPIC, Selection};
use jackdaw_simulation::disks::{Condition, MOUNT_PREFIX};
use jackdaw_simulation::scheduler::{Event, MILLISECOND, Trigger};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, SeedableRng};

/// The first nodes are also controllers.
pub(crate) const VOTERS: usize = 3;
/// The index of a node's disk for metadata, if that has its own.
pub(crate) const METADATA_DISK: usize = 2;
const EPISODES: usize = 4;

pub(crate) fn mount_point(node: usize, disk: usize) -> String {
    format!("{MOUNT_PREFIX}{node}-{disk}")
}

#[derive(Debug)]
pub(crate) struct Setup {
    pub(crate) nodes: usize,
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
    },
    Command(String),
    /// Heals the other nodes, and requires that all partitions accept records.
    ExpectServiceWithout(usize),
    Heal,
    /// Heals all nodes, and requires full ISRs too.
    ExpectRecovery,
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
}

const NODE_FAULTS: [Fault; 5] = [Fault::Kill, Fault::PowerCut, Fault::ShutDown, Fault::Pause, Fault::Partition];
const OTHER_FAULTS: [Fault; 9] = [
    Fault::Disk(Condition::Slow),
    Fault::Disk(Condition::Hung),
    Fault::Disk(Condition::Full),
    Fault::Disk(Condition::Failed),
    Fault::SwapDisk,
    Fault::ReplaceDisk,
    Fault::LoseLog,
    Fault::MoveLog,
    Fault::Reassign,
];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

pub(crate) fn draw(seed: u64) -> (Setup, Vec<Step>) {
    let random = &mut StdRng::seed_from_u64(seed);
    let counts = (random.random_range(1..=3), random.random_range(0..=3));
    let mut faults = Vec::from_iter(NODE_FAULTS.choose_multiple(random, counts.0).copied());
    faults.extend(OTHER_FAULTS.choose_multiple(random, counts.1));
    let (setup, mut steps) = (draw_setup(random, &faults), vec![Step::ExpectRecovery]);
    for _ in 0..EPISODES {
        for _ in 0..random.random_range(1..=6) {
            let fault = pick(random, &faults);
            draw_fault(random, &setup, fault, &mut steps);
        }
        steps.push(draw_sleep(random));
        if random.random_bool(0.6) {
            steps.push(Step::ExpectServiceWithout(random.random_range(1..=setup.nodes)));
        }
        steps.push(if random.random_bool(0.5) { Step::Heal } else { Step::ExpectRecovery });
    }
    steps.push(Step::ExpectRecovery);
    (setup, steps)
}

fn draw_setup(random: &mut StdRng, faults: &[Fault]) -> Setup {
    let has = |fault| faults.contains(&fault);
    Setup {
        nodes: VOTERS + usize::from(has(Fault::Reassign)),
        log_dirs: if has(Fault::MoveLog) { 2 } else { random.random_range(1..=2) },
        // A voter that loses its metadata needs an operator.
        has_metadata_disk: has(Fault::SwapDisk) || has(Fault::ReplaceDisk) || random.random_bool(0.3),
        victim: random.random_range(1..=VOTERS),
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
        },
        pipelining: random.random_bool(0.3),
        deleting_records: random.random_bool(0.3),
    }
}

fn draw_sleep(random: &mut StdRng) -> Step {
    let limit = pick(random, &[50, 500, 500, 4_000]);
    Step::Sleep(Duration::from_millis(random.random_range(0..limit)))
}

fn draw_fault(random: &mut StdRng, setup: &Setup, fault: Fault, steps: &mut Vec<Step>) {
    let mut nodes = Vec::from_iter(1..=setup.nodes);
    nodes.shuffle(random);
    let node = if NODE_FAULTS.contains(&fault) { nodes[0] } else { setup.victim };
    let (disk, partition) =
        (random.random_range(0..setup.log_dirs), random.random_range(0..setup.workloads.partitions));
    if random.random_bool(0.6) {
        let event = pick(random, &[Event::Write, Event::Sync, Event::Rename, Event::Send, Event::LogLine]);
        let limit = pick(random, &[3, 10, 40]);
        steps.extend([Step::Start(node), Step::Await(Trigger { node, event, count: random.random_range(1..=limit) })]);
    } else {
        steps.push(draw_sleep(random));
    }
    let crashing = nodes[..pick(random, &[1, 1, 2, setup.nodes])].to_vec();
    steps.push(match fault {
        Fault::Kill => Step::Kill(crashing),
        Fault::PowerCut => Step::CutPower(crashing),
        Fault::ShutDown => Step::ShutDown(node),
        Fault::Pause => Step::Pause(node),
        Fault::Partition => Step::Partition(node, nodes[1..pick(random, &[2, setup.nodes])].to_vec()),
        Fault::Disk(condition) => Step::Degrade { disk, condition },
        Fault::SwapDisk => Step::SwapDisk { disk },
        Fault::ReplaceDisk => Step::ReplaceDisk { disk },
        Fault::LoseLog => Step::LoseLog { partition },
        Fault::MoveLog => Step::Command(format!(
            "log-dir move {MAIN_TOPIC} -p {partition} --broker {node} --to {} --yes",
            mount_point(node, disk)
        )),
        Fault::Reassign => Step::Command(format!(
            "topic reassign {MAIN_TOPIC} --replicas {},{},{} --yes",
            nodes[0], nodes[1], nodes[2]
        )),
    });
    steps.extend(nodes.into_iter().filter(|_| random.random_bool(0.3)).map(Step::Start));
}
