//! The broker processes: their configuration, startup, signals and files.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::PoisonError;
use std::time::{Duration, Instant, SystemTime};

use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, prlimit};

use super::namespaces::Namespace;
use super::proxy::Pids;
use super::volume::Volume;
use super::{namespaces, system};
use crate::run::exit::RunError;
use crate::run::node_settings::NodeSettings;

/// How long a clean stop may take before the process is killed; that is told.
const STOP: Duration = Duration::from_secs(30);

/// The balancer only plans, because faults choose where replicas are, and need them on the small second disk too.
const SETTINGS: &str = "inter.broker.listener.name=PLAINTEXT
transaction.state.log.min.isr=2
share.coordinator.state.topic.min.isr=2
min.insync.replicas=2
auto.create.topics.enable=false
balancer.mode=plan
log.retention.ms=-1
log.retention.check.interval.ms=1000";

/// Of the metadata, after which controllers make a snapshot: a node that was away for long enough needs one.
pub(crate) const SNAPSHOT_BYTES: u32 = 64 << 10;
/// The same of one that is to make none by itself: any that it has was sent to it.
pub(crate) const NO_SNAPSHOT_BYTES: u32 = 1 << 30;

/// Who is tested.
#[derive(Debug, Clone)]
pub(crate) enum Target {
    /// This binary, or another one.
    Jackdaw(PathBuf),
    /// Apache Kafka, by the script `benches/peers/kafka`.
    Kafka(PathBuf),
}

/// What all nodes have in common.
pub(crate) struct Plan {
    pub(crate) target: Target,
    pub(crate) nodes: usize,
    /// `key=value`, appended to every node's properties.
    pub(crate) settings: Vec<String>,
    /// For logs and properties.
    pub(crate) out: PathBuf,
    /// Where the wall clock can be made to jump: the library to preload.
    pub(crate) faketime: Option<PathBuf>,
    /// On loopback: the first of the ports, 200 of them; 0 in namespaces.
    pub(crate) first_port: u16,
    pub(crate) pids: Pids,
    /// Whether each node has a metrics listener.
    pub(crate) has_metrics: bool,
}

/// One node.
pub(crate) struct Node {
    pub(crate) id: usize,
    /// Where its log directories are: on a disk each, if it has disks.
    dirs: Vec<PathBuf>,
    pub(crate) volumes: Vec<Volume>,
    namespace: Option<Namespace>,
    child: Option<Child>,
    /// `unexpected` ends of the process, for the report.
    pub(crate) deaths: Vec<String>,
    /// The length of its log at each time that a disk lost its unsynced writes.
    pub(crate) lost_writes: Vec<u64>,
    cluster_id: String,
    properties: PathBuf,
    log: PathBuf,
    /// For its next start.
    pub(crate) snapshot_bytes: u32,
}

impl Plan {
    fn in_namespaces(&self) -> bool {
        self.first_port == 0
    }

    /// Where clients and brokers reach a node.
    pub(crate) fn address(&self, id: usize) -> String {
        if self.in_namespaces() { format!("{}:9092", namespaces::address(id)) } else { loopback(self.proxied(id)[0].0) }
    }

    /// Where other controllers reach it.
    pub(crate) fn controller_address(&self, id: usize) -> String {
        if self.in_namespaces() { format!("{}:9093", namespaces::address(id)) } else { loopback(self.proxied(id)[1].0) }
    }

    pub(crate) fn metrics_address(&self, id: usize) -> String {
        let port = self.proxied(id)[0].0 + 40;
        if self.in_namespaces() { format!("{}:9404", namespaces::address(id)) } else { loopback(port) }
    }

    /// Where it listens: the same, or behind its proxies.
    fn listeners(&self, id: usize) -> [String; 2] {
        if self.in_namespaces() {
            [self.address(id), self.controller_address(id)]
        } else {
            self.proxied(id).map(|(_, private)| loopback(private))
        }
    }

    /// On loopback: the port that others know and the one behind it, of the broker and of the controller.
    pub(crate) fn proxied(&self, id: usize) -> [(u16, u16); 2] {
        let id = u16::try_from(id).unwrap_or(0);
        [0, 100].map(|more| (self.first_port + more + id, self.first_port + more + 20 + id))
    }

    fn properties(&self, id: usize, data: &[PathBuf], snapshot_bytes: u32) -> String {
        let [broker, controller] = self.listeners(id).map(Some);
        let node = NodeSettings {
            id,
            broker,
            controller,
            voters: (1..=self.nodes).map(|node| (node, self.controller_address(node))).collect(),
            log_dirs: data.iter().map(|dir| dir.display().to_string()).collect(),
            internal_partitions: 6,
            internal_replicas: self.nodes.min(3),
        };
        let mut lines = node.lines();
        lines.push(SETTINGS.to_owned());
        lines.push(format!("advertised.listeners=PLAINTEXT://{}", self.address(id)));
        lines.push(format!("metadata.log.max.record.bytes.between.snapshots={snapshot_bytes}"));
        lines.extend(self.has_metrics.then(|| format!("metrics.listener={}", self.metrics_address(id))));
        lines.extend(self.settings.iter().cloned());
        lines.join("\n") + "\n"
    }
}

/// Renames a log directory. One that is missing, on a disk that was just replaced, stays missing.
fn rename(from: &Path, to: &Path) -> Result<(), RunError> {
    match fs::rename(from, to) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(RunError::system(&from.display().to_string(), error))
        }
        _ => Ok(()),
    }
}

fn loopback(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

impl Node {
    pub(crate) fn new(plan: &Plan, id: usize, namespace: Option<Namespace>, volumes: Vec<Volume>) -> Node {
        let mut dirs: Vec<PathBuf> = volumes.iter().map(|disk| disk.path().to_owned()).collect();
        if dirs.is_empty() {
            // A new name: what an earlier run has left in this folder is none of the records of this one.
            dirs.push(plan.out.join(format!("data-{id}-{:08x}", rand::random::<u32>())));
        }
        let cluster_id = "jackdawChaosRun0000000".to_owned();
        let properties = plan.out.join(format!("node-{id}.properties"));
        let log = plan.out.join(format!("node-{id}.log"));
        // Its panics are none of ours, either.
        let _ = fs::remove_file(&log);
        let (child, deaths, snapshot_bytes) = (None, Vec::new(), SNAPSHOT_BYTES);
        Node {
            id,
            dirs,
            volumes,
            namespace,
            child,
            deaths,
            lost_writes: Vec::new(),
            cluster_id,
            properties,
            log,
            snapshot_bytes,
        }
    }

    /// Its log directories; the first holds the metadata.
    fn data(&self) -> Vec<PathBuf> {
        self.dirs.iter().map(|dir| dir.join("data")).collect()
    }

    /// The log directory that holds a partition: the first, if none does.
    pub(crate) fn data_with(&self, partition: &str) -> PathBuf {
        let data = self.data();
        data.iter().find(|dir| dir.join(partition).exists()).unwrap_or(&data[0]).clone()
    }

    /// The disk that is replaced where there are several: the metadata are on the first.
    pub(crate) fn last_disk(&self) -> Result<&Volume, RunError> {
        self.volumes.last().ok_or_else(|| RunError::Broken(format!("node {} has no separate disk", self.id)))
    }

    /// Whether a partition is stored on that disk.
    pub(crate) fn last_disk_holds(&self, partition: &str) -> bool {
        self.data().last().is_some_and(|data| data.join(partition).exists())
    }

    /// Fails the reads and writes of that disk. The process must be frozen.
    pub(crate) fn fail_last_disk(&self) -> Result<(), RunError> {
        let child = self.child.as_ref().ok_or_else(|| RunError::Broken(format!("node {} is not running", self.id)))?;
        self.last_disk()?.fail(child.id())
    }

    /// Records that the process has ended, and a disk has lost its unsynced writes.
    pub(crate) fn note_lost_writes(&mut self) {
        self.lost_writes.push(self.log_len());
    }

    /// Runs `jackdaw log verify` on its log directories, while it is stopped. Returns the findings if that fails.
    pub(crate) fn verify_logs(&self) -> Result<Option<String>, RunError> {
        let data = Vec::from_iter(self.data().into_iter().filter(|data| data.exists()));
        if data.is_empty() {
            return Ok(None);
        }
        let verify = |program| Command::new(program).args(["log", "verify", "--format", "json"]).args(data).output();
        let output = std::env::current_exe().and_then(verify);
        let output = output.map_err(|error| RunError::system("cannot run `jackdaw log verify`", error))?;
        let (findings, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        let is_failure = |line: &&str| line.contains(r#""type":"damage""#) || line.contains(r#""type":"unread""#);
        let failures = Vec::from_iter(findings.lines().filter(is_failure).chain(errors.lines()));
        Ok((!output.status.success()).then(|| failures.join(" ")))
    }

    /// How many partitions are on that disk.
    pub(crate) fn held_by_last_disk(&self) -> usize {
        let data = self.data().pop();
        let listed = data.and_then(|dir| fs::read_dir(dir).ok()).into_iter().flatten().flatten();
        listed.filter(|entry| entry.path().join("partition.metadata").exists()).count()
    }

    /// Bytes that it has logged.
    pub(crate) fn log_len(&self) -> u64 {
        fs::metadata(&self.log).map_or(0, |log| log.len())
    }

    /// Whether its log says any of these since it was so long.
    pub(crate) fn said_since(&self, length: u64, words: &[&str]) -> bool {
        let log = fs::read(&self.log).unwrap_or_default();
        let news = String::from_utf8_lossy(log.get(usize::try_from(length).unwrap_or(0)..).unwrap_or_default());
        words.iter().any(|word| news.contains(word))
    }

    /// Whether a snapshot of the metadata has come, or is coming, since then.
    pub(crate) fn has_new_snapshot(&self, since: SystemTime) -> bool {
        // Ours are in a folder of the quorum, Kafka's beside its metadata log.
        let folders = ["quorum", "__cluster_metadata-0"].map(|folder| self.data()[0].join(folder));
        let listed = folders.into_iter().filter_map(|folder| fs::read_dir(folder).ok()).flatten().flatten();
        let is_new =
            |entry: &fs::DirEntry| entry.metadata().and_then(|file| file.modified()).is_ok_and(|at| at > since);
        let is_snapshot = |name: &str| name.contains("quorum.snapshot") || name.contains("checkpoint");
        let mut listed = listed;
        listed.any(|entry| is_snapshot(&entry.file_name().to_string_lossy()) && is_new(&entry))
    }

    /// Lets the process open so many files more than it has open now, or as many as it likes; the limit.
    pub(crate) fn limit_files(&self, more: Option<u64>) -> Result<u64, RunError> {
        let pid = self.child.as_ref().and_then(|child| Pid::from_raw(i32::try_from(child.id()).ok()?));
        let Some(pid) = pid else { return Ok(0) };
        let open = fs::read_dir(format!("/proc/{}/fd", pid.as_raw_nonzero())).map_or(0, Iterator::count) as u64;
        // The hard limit is that of this process, from which it has it.
        let maximum = getrlimit(Resource::Nofile).maximum;
        let current = more.map_or(maximum, |more| Some(open + more));
        prlimit(Some(pid), Resource::Nofile, Rlimit { current, maximum }).map_err(|error| {
            RunError::system(&format!("cannot set the resource limits of node {}", self.id), error.into())
        })?;
        Ok(current.unwrap_or(u64::MAX))
    }

    fn command(&self, program: &Path) -> Command {
        self.namespace.as_ref().map_or_else(|| Command::new(program), |namespace| namespace.command(program))
    }

    /// Starts the process; a directory that Kafka has not formatted yet is formatted first.
    pub(crate) fn start(&mut self, plan: &Plan) -> Result<(), RunError> {
        if self.child.is_some() {
            return Ok(());
        }
        let failed = |error| RunError::system(&format!("node {}", self.id), error);
        let (properties, data) = (&self.properties, self.data());
        self.dirs.iter().try_for_each(fs::create_dir_all).map_err(failed)?;
        fs::write(properties, plan.properties(self.id, &data, self.snapshot_bytes)).map_err(failed)?;
        if let Target::Kafka(script) = &plan.target
            && data.iter().any(|dir| !dir.join("meta.properties").exists())
        {
            let mut format = Command::new(script);
            format.args(["run", "kafka.tools.StorageTool", "format", "--ignore-formatted"]);
            format.args(["-t", &self.cluster_id, "-c"]).arg(properties);
            system::run(format.env("KAFKA_TOOL_HEAP", "128M"))?;
            // It does not sync what no start can do without; a disk is formatted long before its power fails.
            system::run(Command::new("sync").arg("--file-system").args(&self.dirs))?;
        }
        let log = File::options().create(true).append(true).open(&self.log).map_err(failed)?;
        let mut command = match &plan.target {
            Target::Jackdaw(binary) => {
                let mut command = self.command(binary);
                command.args(["serve", "--config"]).arg(properties);
                command
            }
            Target::Kafka(script) => {
                let mut command = self.command(script);
                command.args(["run", "kafka.Kafka"]).arg(properties).env("KAFKA_TOOL_HEAP", "384M");
                command
            }
        };
        if let Some(library) = &plan.faketime {
            let clock = plan.out.join(format!("clock-{}", self.id));
            fs::write(&clock, "+0").map_err(failed)?;
            command.env("LD_PRELOAD", library).env("FAKETIME_TIMESTAMP_FILE", clock);
            // Only the wall clock jumps: nothing may, and no kernel would, turn the monotonic one back.
            command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("DONT_FAKE_MONOTONIC", "1");
            command.env("FAKETIME_CACHE_DURATION", "1").env("NO_FAKE_STAT", "1");
        }
        command.env_remove("JACKDAW_CHAOS_INSIDE");
        let stderr = log.try_clone().map_err(failed)?;
        let child = command.stdin(Stdio::null()).stdout(log).stderr(stderr).spawn().map_err(failed)?;
        plan.pids.lock().unwrap_or_else(PoisonError::into_inner).insert(self.id, child.id());
        self.child = Some(child);
        Ok(())
    }

    /// Sets the wall clock of the process so many seconds ahead, or back.
    pub(crate) fn set_clock(&self, plan: &Plan, seconds: i64) -> Result<(), RunError> {
        let clock = plan.out.join(format!("clock-{}", self.id));
        // Renamed, so that nobody reads half of it.
        let new = clock.with_extension("new");
        fs::write(&new, format!("{seconds:+}"))
            .and_then(|()| fs::rename(&new, &clock))
            .map_err(|error| RunError::system("cannot write the libfaketime clock file", error))
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<(), RunError> {
        let pid = self.child.as_ref().and_then(|child| Pid::from_raw(i32::try_from(child.id()).ok()?));
        let Some(pid) = pid else { return Ok(()) };
        kill_process(pid, signal).map_err(|error| RunError::system(&format!("node {}", self.id), error.into()))
    }

    /// SIGKILL, and waits for the end.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }

    /// SIGTERM, and waits for the end as [`Node::await_end`] does. One that is frozen wakes up for that.
    pub(crate) fn stop(&mut self) -> Result<(), RunError> {
        self.signal(Signal::TERM)?;
        self.signal(Signal::CONT)?;
        self.await_end();
        Ok(())
    }

    /// Waits for the end after SIGTERM; one that does not stop is killed, and that is told.
    pub(crate) fn await_end(&mut self) {
        let started = Instant::now();
        while let Some(child) = &mut self.child {
            match child.try_wait() {
                Ok(Some(_)) => self.child = None,
                _ if started.elapsed() > STOP => {
                    self.deaths.push(format!("node {} did not stop within {} s of SIGTERM", self.id, STOP.as_secs()));
                    self.kill();
                }
                _ => std::thread::sleep(Duration::from_millis(5)),
            }
        }
    }

    /// Notices that the process ended by itself; `why` it was allowed to, if it was.
    pub(crate) fn look(&mut self, now: &str, allowed: bool) -> bool {
        let Some(Ok(Some(status))) = self.child.as_mut().map(Child::try_wait) else { return false };
        self.child = None;
        if !allowed {
            let how = status.signal().map_or_else(|| format!("{status}"), |signal| format!("signal {signal}"));
            self.deaths.push(format!("node {} exited unexpectedly ({how}) during {now}", self.id));
        }
        true
    }

    /// Moves its log directories aside, as if its disks were not mounted.
    pub(crate) fn hide_data(&self) -> Result<(), RunError> {
        self.data().iter().try_for_each(|data| rename(data, &data.with_extension("hidden")))
    }

    /// Undoes [`Node::hide_data`], and discards what the node has written since.
    pub(crate) fn restore_data(&self) -> Result<(), RunError> {
        self.wipe()?;
        self.data().iter().try_for_each(|data| rename(&data.with_extension("hidden"), data))
    }

    /// Empties its disks.
    pub(crate) fn wipe(&self) -> Result<(), RunError> {
        self.data().iter().try_for_each(|data| match fs::remove_dir_all(data) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(RunError::system(&data.display().to_string(), error))
            }
            _ => Ok(()),
        })
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Who writes to a disk that stands still cannot even be killed.
        self.volumes.iter().for_each(Volume::thaw);
        self.kill();
        if self.volumes.is_empty() {
            self.dirs.iter().for_each(|dir| drop(fs::remove_dir_all(dir)));
        }
    }
}

#[cfg(test)]
impl Plan {
    /// For one node on loopback, which runs this program.
    pub(crate) fn of_one(program: &str, out: &Path) -> Plan {
        Plan {
            target: Target::Jackdaw(PathBuf::from(program)),
            nodes: 1,
            settings: Vec::new(),
            out: out.to_owned(),
            faketime: None,
            first_port: 10_000,
            pids: Pids::default(),
            has_metrics: false,
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
