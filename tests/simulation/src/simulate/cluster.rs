//! The processes and disks of a run, and the faults that they can have.

use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::{Child, ExitStatus};

use jackdaw_chaos::external::{self, Clients};
use jackdaw_simulation::disks::{Condition, DISKS_PER_NODE};
use jackdaw_simulation::scheduler::{PROCESSES, Wait};
use jackdaw_simulation::world;
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::plan::{METADATA_DISK, Setup, VOTERS, mount_point};
use crate::volume::Volume;
use crate::{Result, launcher};

/// The process of an operator's command.
pub(crate) const COMMAND: usize = PROCESSES - 1;

const SETTINGS: &str = "\
controller.listener.names=CONTROLLER
auto.create.topics.enable=false
min.insync.replicas=2
offsets.topic.replication.factor=3
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=3
transaction.state.log.num.partitions=1
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
log.dir.io.timeout.ms=5000
log.retention.check.interval.ms=2000
metadata.log.max.record.bytes.between.snapshots=16384";

/// What a node logs when it distrusts a log, and when it reports a possible loss.
const SUSPICIONS: [&str; 3] = ["may have lost records", "was rolled back", "are suspect"];
const LOSS_ALARM: &str = "serving what is left";

pub(crate) fn real_dir(node: usize, disk: usize) -> PathBuf {
    mount_point(node, disk)[1..].into()
}

fn log_of(process: usize) -> PathBuf {
    if process == COMMAND { "harness.log".into() } else { format!("node-{process}.log").into() }
}

fn disk_index(node: usize, disk: usize) -> usize {
    node * DISKS_PER_NODE + disk
}

pub(crate) struct Cluster<'a> {
    setup: &'a Setup,
    random: StdRng,
    children: BTreeMap<usize, Child>,
    /// By their disks' indexes.
    volumes: Vec<Volume>,
    unmounted: BTreeMap<usize, Volume>,
    /// For each node, the length of its log at each power cut.
    power_cuts: [Vec<u64>; PROCESSES],
    /// The victim has had a disk fault since the last full recovery, so it may exit or lack records.
    pub(crate) is_victim_degraded: bool,
    /// No disk has had a fault, or lost power.
    are_disks_intact: bool,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(setup: &'a Setup, seed: u64, overrides: &[String]) -> Result<Cluster<'a>> {
        world(|world| {
            (world.scheduler.stall_one_in, world.network.max_latency) = (setup.stall_one_in, setup.max_latency)
        });
        let mut cluster = Cluster {
            setup,
            random: StdRng::seed_from_u64(!seed),
            children: BTreeMap::new(),
            volumes: (0..disk_index(setup.nodes + 1, 0)).map(Volume::empty).collect(),
            unmounted: BTreeMap::new(),
            power_cuts: Default::default(),
            is_victim_degraded: false,
            are_disks_intact: true,
        };
        for node in cluster.nodes() {
            let settings = [cluster.settings(node), Clients::broker_settings(), overrides.to_vec()].concat();
            fs::write(format!("node-{node}.properties"), settings.join("\n"))?;
            cluster.mount(node)?;
            cluster.start(node)?;
        }
        Ok(cluster)
    }

    fn settings(&self, node: usize) -> Vec<String> {
        let voters = Vec::from_iter((1..=VOTERS).map(|voter| format!("{voter}@127.0.{voter}.1:9093")));
        let dirs = Vec::from_iter((0..self.setup.log_dirs).map(|disk| mount_point(node, disk)));
        let (role, listener) = if node <= VOTERS {
            (",controller", format!(",CONTROLLER://127.0.{node}.1:9093"))
        } else {
            Default::default()
        };
        let (metadata_disk, session) =
            (if self.setup.has_metadata_disk { METADATA_DISK } else { 0 }, self.setup.session_timeout_ms);
        vec![
            SETTINGS.to_owned(),
            format!("node.id={node}"),
            format!("process.roles=broker{role}"),
            format!("listeners=PLAINTEXT://127.0.{node}.1:9092{listener}"),
            format!("controller.quorum.voters={}", voters.join(",")),
            format!("log.dirs={}", dirs.join(",")),
            format!("metadata.log.dir={}", mount_point(node, metadata_disk)),
            format!("broker.session.timeout.ms={session}"),
            format!("broker.heartbeat.interval.ms={}", session / 4),
            format!("replica.lag.time.max.ms={}", session * 3 / 2),
        ]
    }

    pub(crate) fn nodes(&self) -> RangeInclusive<usize> {
        1..=self.setup.nodes
    }

    pub(crate) fn bootstrap(&self) -> Vec<String> {
        self.nodes().map(|node| format!("127.0.{node}.1:9092")).collect()
    }

    fn spawn(&mut self, process: usize, line: &str) -> Result {
        let thread = world(|world| world.scheduler.add_thread(process));
        let child = launcher::simulated("./jackdaw", thread, &log_of(process))?.args(line.split(' ')).spawn()?;
        self.children.insert(process, child);
        Ok(())
    }

    /// The status of a process that has exited since the last call.
    pub(crate) fn reap(&mut self, process: usize) -> Result<Option<ExitStatus>> {
        let status = self.children.get_mut(&process).map(Child::try_wait).transpose()?.flatten();
        let may_fail = process == COMMAND || (process == self.setup.victim && self.is_victim_degraded);
        match status {
            Some(status) if !status.success() && !may_fail => Err(format!("node {process} ended with {status}").into()),
            _ => Ok(status.inspect(|_| drop(self.children.remove(&process)))),
        }
    }

    /// Starts or resumes a node, unless it runs.
    pub(crate) fn start(&mut self, node: usize) -> Result {
        self.reap(node)?;
        world(|world| {
            world.network.power_on(node);
            world.scheduler.processes[node].is_paused = false;
        });
        if self.children.contains_key(&node) {
            return Ok(());
        }
        self.spawn(node, &format!("serve --config node-{node}.properties"))
    }

    /// Starts a command, and interrupts the previous one.
    pub(crate) fn command(&mut self, line: &str) -> Result {
        self.kill(COMMAND)?;
        self.spawn(COMMAND, &format!("{line} -b {}", self.bootstrap().join(",")))
    }

    pub(crate) fn shut_down(&mut self, node: usize) -> Result {
        self.reap(node)?;
        world(|world| world.scheduler.processes[node].has_pending_sigterm = self.children.contains_key(&node));
        Ok(())
    }

    pub(crate) fn kill(&mut self, process: usize) -> Result {
        self.reap(process)?;
        if let Some(mut child) = self.children.remove(&process) {
            child.kill()?;
            child.wait()?;
            world(|world| {
                world.scheduler.end_process(process);
                world.network.end_process(process, world.scheduler.now);
            });
        }
        Ok(())
    }

    pub(crate) fn cut_power(&mut self, node: usize) -> Result {
        self.power_off(node)?;
        self.mount(node)
    }

    fn power_off(&mut self, node: usize) -> Result {
        self.kill(node)?;
        self.are_disks_intact = false;
        self.power_cuts[node].push(log_of(node).metadata()?.len());
        world(|world| {
            world.network.power_off(node, world.scheduler.now);
            for disk in 0..DISKS_PER_NODE {
                self.volumes[disk_index(node, disk)].lose_power(&world.disks, &mut self.random);
            }
        });
        Ok(())
    }

    fn mount(&mut self, node: usize) -> Result {
        Ok((0..DISKS_PER_NODE)
            .try_for_each(|disk| self.volumes[disk_index(node, disk)].mount(&real_dir(node, disk)))?)
    }

    /// Changes the condition of one of the victim's disks. A failed one recovers only with a power cycle.
    pub(crate) fn set_condition(&mut self, disk: usize, condition: Condition) -> Result {
        let (node, index) = (self.setup.victim, disk_index(self.setup.victim, disk));
        let previous = world(|world| std::mem::replace(&mut world.disks.disks[index].condition, condition));
        if previous == condition {
            return Ok(());
        }
        (self.is_victim_degraded, self.are_disks_intact) = (true, false);
        world(|world| world.scheduler.wake(node, Wait::HungDisk, usize::MAX));
        if previous == Condition::Failed { self.cut_power(node) } else { Ok(()) }
    }

    /// Exchanges one of the victim's volumes for the one that it had before, or for an empty one.
    pub(crate) fn swap_disk(&mut self, disk: usize, for_empty: bool) -> Result {
        let (node, index) = (self.setup.victim, disk_index(self.setup.victim, disk));
        self.power_off(node)?;
        self.is_victim_degraded = true;
        let other = self.unmounted.remove(&index).filter(|_| !for_empty).unwrap_or_else(|| Volume::empty(index));
        self.unmounted.insert(index, std::mem::replace(&mut self.volumes[index], other));
        self.mount(node)
    }

    /// Crashes the victim, which loses a partition's directory.
    pub(crate) fn lose_log(&mut self, name: &str) -> Result {
        let node = self.setup.victim;
        self.power_off(node)?;
        self.is_victim_degraded = true;
        (0..self.setup.log_dirs).for_each(|disk| self.volumes[disk_index(node, disk)].remove(name));
        self.mount(node)
    }

    /// Ends the faults of these nodes and between them, and starts those that have exited, as a service manager does.
    pub(crate) fn heal(&mut self, nodes: &[usize]) -> Result {
        if nodes.contains(&self.setup.victim) {
            (0..self.setup.log_dirs).try_for_each(|disk| self.set_condition(disk, Condition::Healthy))?;
        }
        for node in nodes {
            set_partitioned(*node, nodes, false);
            self.start(*node)?;
        }
        Ok(())
    }

    /// Panics, incidents and false alarms.
    pub(crate) fn findings_in_logs(&self) -> Result<Vec<String>> {
        let is_false = |line: &&str| {
            line.contains(LOSS_ALARM) || (self.are_disks_intact && SUSPICIONS.iter().any(|text| line.contains(text)))
        };
        let mut findings = Vec::new();
        for node in self.nodes() {
            findings.extend(external::findings_in_log(&log_of(node), node, &self.power_cuts[node]));
            let log = fs::read_to_string(log_of(node))?;
            findings.extend(log.lines().find(is_false).map(|line| format!("false alarm of node {node}: {line}")));
        }
        Ok(findings)
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        for process in Vec::from_iter(self.children.keys().copied()) {
            // One that cannot be killed has ended.
            let _ = self.kill(process);
        }
    }
}

pub(crate) fn set_partitioned(node: usize, others: &[usize], is_partitioned: bool) {
    for other in others {
        world(|world| world.network.set_partitioned(node, *other, is_partitioned, world.scheduler.now));
    }
}

pub(crate) fn set_paused(node: usize, is_paused: bool) {
    world(|world| world.scheduler.processes[node].is_paused = is_paused);
}
