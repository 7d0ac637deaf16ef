//! The broker processes of `jackdaw dev`.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use jackdaw_client::human;
use jackdaw_terminal::output::{self, CliError};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};

use super::ports::{self, Port, RegistryPort};
use crate::serve::memory_share;

/// Settings for a short life and quick tests. The data is thrown away, so acknowledgements need not wait for the disk.
const DEFAULTS: &[&str] = &[
    "group.initial.rebalance.delay.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    "group.consumer.assignment.interval.ms=0",
    "group.share.assignment.interval.ms=0",
    "group.streams.assignment.interval.ms=0",
    "offsets.topic.num.partitions=3",
    "transaction.state.log.num.partitions=3",
    "share.coordinator.state.topic.num.partitions=3",
    "log.write.caching=true",
];

/// Settings that say where a node listens and stores its data.
const FIXED: &[&str] = &[
    "broker.id",
    "controller.listener.names",
    "controller.quorum.bootstrap.servers",
    "controller.quorum.voters",
    "listeners",
    "log.dir",
    "log.dirs",
    "metadata.log.dir",
    "node.id",
    "process.roles",
];

const REGISTRY_LISTENER: &str = "schema.registry.listener";

/// Prefixes of the environment variables that configure `jackdaw serve`.
const BROKER_VARIABLES: &[&str] = &["KAFKA_", "CLUSTER_ID", "JACKDAW_IMAGE_", "JACKDAW_ADD_SCRAM", "JACKDAW_APPLY"];

/// Parses `--override`.
pub(super) fn setting(text: &str) -> Result<(String, String), String> {
    let (key, value) = human::setting(text)?;
    if FIXED.contains(&key.trim()) {
        return Err(format!("`jackdaw dev` sets {key} itself: use --port, --host and --nodes, or `jackdaw serve`"));
    }
    if key.trim() == REGISTRY_LISTENER {
        return Err(format!("`jackdaw dev` sets {key} itself: use --schema-registry-port or --no-schema-registry"));
    }
    Ok((key, value))
}

enum Event {
    Listening,
    /// The node with this index has closed its standard error, so all of its log has been copied.
    Exited(usize),
}

/// Running nodes, which are killed when this is dropped.
pub(super) struct Nodes {
    processes: Vec<Child>,
    ports: Vec<Port>,
    controller_ports: Vec<Port>,
    registry_ports: Vec<Port>,
    events: UnboundedReceiver<Event>,
}

impl Nodes {
    pub(super) fn start(
        count: u16,
        host: Ipv4Addr,
        port: u16,
        registry: RegistryPort,
        overrides: &[(String, String)],
        data: &Path,
    ) -> Result<Nodes, CliError> {
        let (sender, events) = mpsc::unbounded_channel();
        let ports = ports::reserve(host, port, count)?;
        let registry_ports = ports::reserve_registries(host, registry, &ports)?;
        let controller_ports = ports::reserve(Ipv4Addr::LOCALHOST, 0, if count > 1 { count } else { 0 })?;
        let mut nodes = Nodes { processes: Vec::new(), ports, controller_ports, registry_ports, events };
        for index in 0..usize::from(count) {
            let mut settings = nodes.settings(index);
            settings.extend(overrides.iter().map(|(key, value)| format!("{key}={value}")));
            let directory = data.join(format!("node-{}", index + 1));
            nodes.spawn(&settings, &directory, &sender).map_err(CliError::io("cannot start a broker"))?;
        }
        Ok(nodes)
    }

    fn settings(&self, index: usize) -> Vec<String> {
        let mut settings: Vec<String> = DEFAULTS.iter().map(|&setting| setting.to_owned()).collect();
        settings.push(format!("node.id={}", index + 1));
        settings.extend(self.registry_ports.get(index).map(|port| format!("{REGISTRY_LISTENER}={}", port.bound)));
        let Port { bound, address, .. } = &self.ports[index];
        settings.extend((bound != address).then(|| format!("advertised.listeners=PLAINTEXT://{address}")));
        let listener = format!("listeners=PLAINTEXT://{bound}");
        let Some(controller) = self.controller_ports.get(index) else {
            settings.push(listener);
            return settings;
        };
        let voters = self.controller_ports.iter().zip(1..).map(|(port, id)| format!("{id}@{}", port.address));
        let replicas = self.ports.len().min(3);
        settings.extend([
            format!("{listener},CONTROLLER://{}", controller.address),
            "process.roles=broker,controller".to_owned(),
            "controller.listener.names=CONTROLLER".to_owned(),
            "inter.broker.listener.name=PLAINTEXT".to_owned(),
            format!("controller.quorum.voters={}", voters.collect::<Vec<_>>().join(",")),
        ]);
        let factors = ["default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic"];
        settings.extend(factors.map(|prefix| format!("{prefix}.replication.factor={replicas}")));
        settings.push(format!("min.insync.replicas={}", replicas - 1));
        settings.extend(memory_share(self.ports.len()).map(|bytes| format!("node.memory.bytes={bytes}")));
        settings
    }

    fn spawn(&mut self, settings: &[String], directory: &Path, events: &UnboundedSender<Event>) -> io::Result<()> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["serve", "--exit-with-stdin", "--data-dir"]).arg(directory);
        command.args(settings.iter().map(|setting| format!("--override={setting}")));
        for (name, _) in std::env::vars_os() {
            if BROKER_VARIABLES.iter().any(|prefix| name.as_encoded_bytes().starts_with(prefix.as_bytes())) {
                command.env_remove(name);
            }
        }
        if std::env::var_os("JACKDAW_LOG").is_none() {
            command.env("JACKDAW_LOG", "warn,openraft=off");
        }
        // Ctrl-C does not reach another process group, so the user's command can still use the brokers while it cleans up.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn()?;
        let (stdout, stderr, index) = (process.stdout.take(), process.stderr.take(), self.processes.len());
        self.processes.push(process);
        let (listening, exited) = (events.clone(), events.clone());
        std::thread::Builder::new().spawn(move || {
            for _ in lines(stdout).filter(|line| line.starts_with(b"ready:")) {
                let _ = listening.send(Event::Listening);
            }
        })?;
        let prefix = if self.ports.len() > 1 { format!("node {}: ", index + 1) } else { String::new() };
        std::thread::Builder::new().spawn(move || {
            for line in lines(stderr) {
                // The node has escaped its log.
                let _ = io::stderr().write_all(&[prefix.as_bytes(), &line, b"\n"].concat());
            }
            let _ = exited.send(Event::Exited(index));
        })?;
        Ok(())
    }

    /// The addresses for clients.
    pub(super) fn addresses(&self) -> Vec<String> {
        self.ports.iter().map(|port| port.address.to_string()).collect()
    }

    /// The URLs of the Schema Registry with commas between them, unless it is off.
    pub(super) fn registry_urls(&self) -> Option<String> {
        let urls: Vec<String> = self.registry_ports.iter().map(|port| format!("http://{}", port.address)).collect();
        (!urls.is_empty()).then(|| urls.join(","))
    }

    /// A line for each node.
    pub(super) fn describe(&self) -> Vec<String> {
        let nodes = self.ports.iter().zip(&self.processes).zip(1..);
        nodes.map(|((port, process), id)| format!("node {id}: {}, process {}", port.address, process.id())).collect()
    }

    /// Returns when every node accepts clients.
    pub(super) async fn listening(&mut self) -> Result<(), CliError> {
        for _ in 0..self.processes.len() {
            match self.events.recv().await {
                Some(Event::Listening) => {}
                Some(Event::Exited(index)) => return Err(CliError::Failed(self.exit_message(index))),
                None => return Err(CliError::Failed("all nodes have exited".to_owned())),
            }
        }
        Ok(())
    }

    /// Reports each node that exits, and returns when none is left. Users may kill a node to test a failover.
    pub(super) async fn all_exited(&mut self) {
        while let Some(event) = self.events.recv().await {
            if let Event::Exited(index) = event {
                output::complain(&self.exit_message(index));
            }
        }
    }

    fn exit_message(&mut self, index: usize) -> String {
        let status = self.processes[index].wait().map_or_else(|error| error.to_string(), |status| status.to_string());
        format!("node {} has exited ({status})", index + 1)
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        // Both calls fail only for a process that has exited.
        for process in &mut self.processes {
            let _ = process.kill();
        }
        for process in &mut self.processes {
            let _ = process.wait();
        }
    }
}

fn lines(pipe: Option<impl Read>) -> impl Iterator<Item = Vec<u8>> {
    pipe.into_iter().flat_map(|pipe| BufReader::new(pipe).split(b'\n').map_while(Result::ok))
}
