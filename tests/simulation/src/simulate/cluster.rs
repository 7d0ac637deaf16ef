//! The processes and disks of a run, and the faults that they can have.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::{Child, ExitStatus};
use std::sync::Arc;

use jackdaw_chaos::external::{self, Clients};
use jackdaw_simulation::disks::{Condition, DISKS_PER_NODE};
use jackdaw_simulation::scheduler::{DAY, PROCESSES, Wait};
use jackdaw_simulation::world;
use jackdaw_tiered::mock::MockS3;
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::plan::{Setup, broker_address, mount_point};
use crate::volume::Volume;
use crate::{Result, launcher, settings};

/// The process of an operator's command.
pub(crate) const COMMAND: usize = PROCESSES - 1;

/// What a node logs of unsynced writes that make a log suspect: sectors or segments out of order, committed records of `acks=1`, and
/// a stray, after which the directory cannot distinguish an interrupted creation from a lost log.
const UNSYNCED_WRITES: [&str; 4] =
    ["torn", "was never synced", "may have lost records topic=\"mixed-acks\"", "taken back from a stray directory"];
/// What the controller logs of a suspect replica, before its broker's id.
const REMOVAL: &str = "whose records it may have lost broker=";
/// What a node logs when it reports a possible loss.
const LOSS_ALARM: &str = "serving what is left";
/// Why a log is suspect whose torn end looks like corruption.
const AMBIGUOUS_END: &str = "recovery truncates it";
/// What a node logs of a verdict against itself, and of one against the brokers whose ids follow the second text.
const OWN_VERDICTS: [&str; 4] =
    ["alone delays commits", "a disk operation hangs", "has stopped applying metadata", "much slower than the others"];
const VERDICTS: [(&str, &str); 3] = [
    ("shrinking the ISR", "follower="),
    ("fenced brokers that have crashed", "brokers="),
    ("cannot reach (leader", "leaders="),
];
const UNOPENED_DIR: &str = "cannot open a log directory";
const NEW_LEADER: &str = "became the leader";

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
    pub(crate) store: Option<Arc<MockS3>>,
    children: BTreeMap<usize, Child>,
    /// By their disks' indexes.
    volumes: Vec<Volume>,
    unmounted: BTreeMap<usize, Volume>,
    /// For each process, the length of its log at its last start.
    log_starts: [usize; PROCESSES],
    /// The same at the last full recovery.
    recovered_at: [usize; PROCESSES],
    /// For each node, the length of its log at each power cut.
    power_cuts: [Vec<u64>; PROCESSES],
    /// The victim has had a disk fault since the last full recovery, so it may exit or lack records.
    pub(crate) is_victim_degraded: bool,
    /// One of those faults could lose data.
    may_victim_be_suspect: bool,
    /// The nodes that have had a fault.
    pub(crate) faulty: BTreeSet<usize>,
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(setup: &'a Setup, seed: u64, overrides: &[String]) -> Result<Cluster<'a>> {
        world(|world| {
            (world.scheduler.stall_one_in, world.network.max_latency) = (setup.stall_one_in, setup.max_latency)
        });
        let (store, store_settings) = setup.has_store.then(external::start_store).transpose()?.unzip();
        let common = [Clients::broker_settings(), store_settings.unwrap_or_default(), overrides.to_vec()].concat();
        let mut cluster = Cluster {
            setup,
            store,
            random: StdRng::seed_from_u64(!seed),
            children: BTreeMap::new(),
            volumes: (0..disk_index(setup.all_nodes().end() + 1, 0)).map(Volume::empty).collect(),
            unmounted: BTreeMap::new(),
            log_starts: Default::default(),
            recovered_at: Default::default(),
            power_cuts: Default::default(),
            is_victim_degraded: false,
            may_victim_be_suspect: false,
            faulty: BTreeSet::new(),
        };
        for node in cluster.nodes() {
            let settings = [settings::of(setup, node), common.clone()].concat();
            fs::write(format!("node-{node}.properties"), settings.join("\n"))?;
            cluster.mount(node)?;
            cluster.start(node)?;
        }
        Ok(cluster)
    }

    pub(crate) fn nodes(&self) -> RangeInclusive<usize> {
        self.setup.all_nodes()
    }

    pub(crate) fn bootstrap(&self) -> Vec<String> {
        (1..=self.setup.brokers).map(broker_address).collect()
    }

    fn spawn(&mut self, process: usize, line: &str) -> Result {
        let thread = world(|world| world.scheduler.add_thread(process));
        let mut command = launcher::simulated("./jackdaw", thread, &log_of(process))?;
        let child =
            command.env("JACKDAW_BOOTSTRAP_SERVER", self.bootstrap().join(",")).args(line.split(' ')).spawn()?;
        self.children.insert(process, child);
        self.log_starts[process] = log_of(process).metadata()?.len() as usize;
        Ok(())
    }

    /// The status of a process that has exited since the last call.
    pub(crate) fn reap(&mut self, process: usize) -> Result<Option<ExitStatus>> {
        let status = self.children.get_mut(&process).map(Child::try_wait).transpose()?.flatten();
        let may_fail = process == COMMAND || (process == self.setup.victim && self.is_victim_degraded);
        match status {
            Some(status) if !status.success() && (!may_fail || status.code().is_none()) => {
                Err(format!("node {process} ended with {status}").into())
            }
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
        // The simulation cannot evict the pages of a failed writeback, as recovery would.
        world(|world| {
            let disks = world.disks.disks[disk_index(node, 0)..][..DISKS_PER_NODE].iter_mut();
            disks.filter(|disk| disk.has_lost_writes).for_each(|disk| disk.condition = Condition::Failed);
        });
        self.spawn(node, &format!("serve --config node-{node}.properties"))
    }

    /// Starts a command, and interrupts the previous one.
    pub(crate) fn command(&mut self, line: &str) -> Result {
        self.kill(COMMAND)?;
        self.spawn(COMMAND, line)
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
        self.is_victim_degraded = true;
        let is_failure = |condition| matches!(condition, Condition::Failed | Condition::FailingWriteback);
        self.may_victim_be_suspect |= condition == Condition::Full || is_failure(condition);
        world(|world| world.scheduler.wake(node, Wait::HungDisk, usize::MAX));
        if is_failure(previous) { self.cut_power(node) } else { Ok(()) }
    }

    /// Limits each connection between two nodes to these bytes per second.
    pub(crate) fn limit_links(&self, bandwidth: i64) {
        world(|world| {
            world.network.bandwidth = bandwidth;
            world.network.slow_hosts[self.nodes()].fill(true);
        });
    }

    /// Exchanges one of the victim's volumes for the one that it had before, or for an empty one.
    pub(crate) fn swap_disk(&mut self, disk: usize, for_empty: bool) -> Result {
        let (node, index) = (self.setup.victim, disk_index(self.setup.victim, disk));
        self.power_off(node)?;
        (self.is_victim_degraded, self.may_victim_be_suspect) = (true, true);
        let other = self.unmounted.remove(&index).filter(|_| !for_empty).unwrap_or_else(|| Volume::empty(index));
        self.unmounted.insert(index, std::mem::replace(&mut self.volumes[index], other));
        self.mount(node)
    }

    /// Crashes the victim, which loses a partition's directory, or only its files.
    pub(crate) fn lose_log(&mut self, name: &str, keeps_dir: bool) -> Result {
        let node = self.setup.victim;
        self.power_off(node)?;
        (self.is_victim_degraded, self.may_victim_be_suspect) = (true, true);
        (0..self.setup.log_dirs).for_each(|disk| self.volumes[disk_index(node, disk)].remove(name, keeps_dir));
        self.mount(node)
    }

    /// Ends the faults of these nodes and between them, and starts those that have exited, as a service manager does. The
    /// object store recovers only with all nodes. Disks and links get their full bandwidth back.
    pub(crate) fn heal(&mut self, nodes: &[usize]) -> Result {
        world(|world| (world.disks.bandwidth, world.network.slow_hosts) = Default::default());
        if nodes.contains(&self.setup.victim) {
            (0..self.setup.log_dirs).try_for_each(|disk| self.set_condition(disk, Condition::Healthy))?;
            self.restart_if_dir_is_unopened()?;
        }
        if let Some(store) = self.store.as_ref().filter(|_| nodes.len() == self.setup.nodes) {
            store.heal();
        }
        for node in nodes {
            set_partitioned(*node, nodes, false);
            self.start(*node)?;
        }
        Ok(())
    }

    /// An operator who has freed space must restart a broker whose startup has lacked it.
    fn restart_if_dir_is_unopened(&mut self) -> Result {
        let node = self.setup.victim;
        if self.is_victim_degraded && fs::read_to_string(log_of(node))?[self.log_starts[node]..].contains(UNOPENED_DIR)
        {
            self.kill(node)?;
        }
        Ok(())
    }

    /// Whether a node has led a partition since its last startup.
    pub(crate) fn has_led(&self, node: usize) -> Result<bool> {
        Ok(fs::read_to_string(log_of(node))?[self.log_starts[node]..].contains(NEW_LEADER))
    }

    /// All replicas are in sync.
    pub(crate) fn note_recovery(&mut self) -> Result {
        self.is_victim_degraded = false;
        for node in self.nodes() {
            self.recovered_at[node] = log_of(node).metadata()?.len() as usize;
        }
        Ok(())
    }

    /// Whether a power failure since then has left one of these nodes with a log that looks corrupt.
    pub(crate) fn has_ambiguous_log(&self, nodes: &[usize]) -> Result<bool> {
        for node in nodes.iter().copied().filter(|node| !self.power_cuts[*node].is_empty()) {
            if fs::read_to_string(log_of(node))?[self.recovered_at[node]..].contains(AMBIGUOUS_END) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Panics, incidents and false alarms.
    pub(crate) fn findings_in_logs(&self) -> Result<Vec<String>> {
        let logs = self.nodes().map(|node| fs::read_to_string(log_of(node))).collect::<Result<Vec<_>, _>>()?;
        let is_torn = |node: usize| {
            !self.power_cuts[node].is_empty() && UNSYNCED_WRITES.iter().any(|it| logs[node - 1].contains(it))
        };
        let may_be_suspect = |node| is_torn(node) || (node == self.setup.victim && self.may_victim_be_suspect);
        let is_false = |node: usize, line: &str| {
            let suspect = line.split_once(REMOVAL).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
            line.contains(LOSS_ALARM)
                || suspect.is_some_and(|node| !may_be_suspect(node))
                || blamed(node, line).iter().any(|node| !self.faulty.contains(node))
        };
        let mut findings = Vec::new();
        for (node, log) in self.nodes().zip(&logs) {
            findings.extend(external::findings_in_log(&log_of(node), node, &self.power_cuts[node]));
            findings.extend(
                log.lines().find(|line| is_false(node, line)).map(|line| format!("false alarm on node {node}: {line}")),
            );
        }
        Ok(findings)
    }
}

/// The nodes against which this line of `node`'s log reports a verdict.
fn blamed(node: usize, line: &str) -> Vec<usize> {
    if OWN_VERDICTS.iter().any(|text| line.contains(text)) {
        return vec![node];
    }
    let field = VERDICTS.iter().find(|(text, _)| line.contains(text)).and_then(|(_, name)| line.split_once(name));
    // One id, a list of them, or a map from the first one.
    let ids = field.and_then(|(_, rest)| rest.split(|it: char| ":(".contains(it) || it.is_alphabetic()).next());
    ids.into_iter()
        .flat_map(|ids| ids.split(|it: char| !it.is_ascii_digit()))
        .filter_map(|id| id.parse().ok())
        .collect()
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

pub(crate) fn set_clock_skew(node: usize, days: i64) {
    world(|world| world.scheduler.processes[node].clock_skew = days * DAY);
}

pub(crate) fn set_paused(node: usize, is_paused: bool) {
    world(|world| world.scheduler.processes[node].is_paused = is_paused);
}
