//! The nodes of one cluster on loopback: their roles, settings, files and processes.

use std::fs::{self, File};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::rc::Rc;

use rustix::process::{Pid, Signal, kill_process};
use socket2::{Domain, Socket, Type};

use super::shell::{Outcome, PATIENCE, Process, Shell, sleep_ms};
use crate::run::environment::links::Links;
use crate::run::environment::proxy::{self, Pids};
use crate::run::node_settings::NodeSettings;

pub(super) const MAX_NODES: usize = 4;

/// Short intervals turn seconds into a long time for retention, compaction, uploads and the sweeper.
const SETTINGS: &str = "auto.leader.rebalance.enable=false
broker.heartbeat.interval.ms=400
broker.session.timeout.ms=3000
replica.lag.time.max.ms=4000
min.insync.replicas=1
transaction.state.log.min.isr=1
transaction.abort.timed.out.transaction.cleanup.interval.ms=1000
share.coordinator.state.topic.min.isr=1
group.share.min.heartbeat.interval.ms=100
group.share.heartbeat.interval.ms=100
group.share.assignment.interval.ms=0
group.share.min.record.lock.duration.ms=2000
group.share.record.lock.duration.ms=5000
group.share.redelivery.backoff.ms=0
log.retention.check.interval.ms=200
log.retention.arrival.time.enable=false
log.cleaner.backoff.ms=200
log.segment.delete.delay.ms=0
log.remote.backup.interval.ms=200
diskless.upload.interval.ms=20
diskless.fallback.ms=500
remote.log.manager.task.interval.ms=100
remote.log.checkpoint.interval.ms=300
remote.log.sweep.grace.ms=1000
remote.log.storage.request.timeout.ms=3000";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Combined,
    Controller,
    Broker,
}

/// A port that stays reserved while its node is down: the socket is bound, but does not listen.
struct Port {
    number: u16,
    _socket: Socket,
}

impl Port {
    fn reserve() -> io::Result<Port> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        socket.set_reuse_address(true)?;
        socket.bind(&SocketAddr::from((Ipv4Addr::LOCALHOST, 0)).into())?;
        let address = socket.local_addr()?.as_socket().ok_or(io::ErrorKind::AddrNotAvailable)?;
        Ok(Port { number: address.port(), _socket: socket })
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.number)
    }
}

pub(super) struct Node {
    pub(super) id: usize,
    pub(super) role: Role,
    /// The data directory, and the stem of the node's other files.
    pub(super) name: String,
    /// A setting that only this node has, by mistake.
    pub(super) wrong_setting: Option<String>,
    pub(super) is_isolated: bool,
    process: Option<Process>,
    client_port: Port,
    controller_port: Port,

    /// This broker's own proxy to a single controller.
    proxy_port: Option<Port>,
}

impl Node {
    pub(super) fn address(&self) -> String {
        self.client_port.address()
    }

    pub(super) fn controller_address(&self) -> String {
        self.controller_port.address()
    }

    /// Whether it is stopped or isolated, or has a wrong setting.
    pub(super) fn is_faulty(&self) -> bool {
        self.process.is_none() || self.is_isolated || self.wrong_setting.is_some()
    }

    pub(super) fn kill(&mut self) {
        self.process = None;
    }

    /// Runs `work` while the node's files do not change.
    pub(super) fn while_paused(&mut self, work: impl FnOnce() -> io::Result<()>) -> Outcome {
        let pid = self.process.as_mut().and_then(|process| process.is_running().then(|| Pid::from_child(&process.0)));
        let signal = |signal| pid.map_or(Ok(()), |pid| kill_process(pid, signal)).map_err(io::Error::from);
        signal(Signal::STOP)?;
        // A thread stops only after its system call.
        let result = sleep_ms(100).and_then(|()| Ok(work()?));
        signal(Signal::CONT)?;
        result
    }

    pub(super) fn stop(&mut self) -> Outcome {
        let Some(mut process) = self.process.take() else { return Ok(()) };
        if process.is_running() {
            kill_process(Pid::from_child(&process.0), Signal::TERM).map_err(io::Error::from)?;
        }
        process.wait(PATIENCE).map(drop)
    }
}

/// What a cluster is configured with.
#[derive(Clone, Default)]
pub(super) struct Settings {
    pub(super) store: Vec<String>,
    /// Brokers have it, but dedicated controllers do not.
    pub(super) retention_ms: Option<i64>,
    pub(super) has_authorizer: bool,
    pub(super) skips_tiered: bool,
    /// Whether brokers reach a single controller through proxies.
    pub(super) can_isolate: bool,
    pub(super) cluster_id: Option<String>,
}

pub(super) struct Cluster {
    name: String,
    pub(super) nodes: Vec<Node>,
    /// These keep their ports, which a mirror may remember.
    pub(super) removed: Vec<Node>,
    pub(super) settings: Settings,
    shell: Rc<Shell>,
    links: Links,
}

impl Cluster {
    /// Starts no node. The caller must have entered a runtime.
    pub(super) fn new(shell: &Rc<Shell>, name: String, roles: &[Role], settings: Settings) -> Outcome<Cluster> {
        let (shell, links) = (Rc::clone(shell), Links::new(MAX_NODES));
        let mut cluster = Cluster { name, nodes: Vec::new(), removed: Vec::new(), settings, shell, links };
        roles.iter().try_for_each(|role| cluster.add(*role))?;
        Ok(cluster)
    }

    pub(super) fn add(&mut self, role: Role) -> Outcome {
        let id = self.nodes.len() + 1;
        let has_proxy = self.settings.can_isolate && role == Role::Broker && self.voters().len() == 1;
        let proxy_port = has_proxy.then(Port::reserve).transpose()?;
        if let Some(port) = &proxy_port {
            proxy::start(port.number, self.nodes[0].controller_port.number, id, &self.links, &Pids::default())?;
        }
        self.nodes.push(Node {
            id,
            role,
            name: format!("{}-{id}", self.name),
            wrong_setting: None,
            is_isolated: false,
            process: None,
            client_port: Port::reserve()?,
            controller_port: Port::reserve()?,
            proxy_port,
        });
        Ok(())
    }

    /// The indexes of the brokers.
    pub(super) fn brokers(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| self.nodes[*index].role != Role::Controller).collect()
    }

    /// The indexes of the voters.
    pub(super) fn voters(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| self.nodes[*index].role != Role::Broker).collect()
    }

    /// The addresses of the brokers that run and are not isolated.
    pub(super) fn bootstrap(&self) -> Vec<String> {
        let is_usable = |node: &&Node| node.role != Role::Controller && node.process.is_some() && !node.is_isolated;
        self.nodes.iter().filter(is_usable).map(Node::address).collect()
    }

    /// Whether no node is stopped or isolated.
    pub(super) fn is_complete(&self) -> bool {
        self.nodes.iter().all(|node| node.process.is_some() && !node.is_isolated)
    }

    pub(super) fn data(&self, index: usize) -> PathBuf {
        self.shell.directory.join(&self.nodes[index].name)
    }

    pub(super) fn id(&self) -> Outcome<String> {
        let properties = fs::read_to_string(self.data(0).join("meta.properties"))?;
        let id = properties.lines().find_map(|line| line.strip_prefix("cluster.id="));
        Ok(id.ok_or_else(|| io::Error::other("meta.properties has no cluster.id"))?.to_owned())
    }

    /// Writes a node's properties, and returns the name of the file.
    pub(super) fn configure(&self, index: usize) -> Outcome<String> {
        let node = &self.nodes[index];
        let port = |index: usize| node.proxy_port.as_ref().unwrap_or(&self.nodes[index].controller_port);
        let replicas = self.brokers().len().min(2);
        let settings = NodeSettings {
            id: node.id,
            broker: (node.role != Role::Controller).then(|| node.address()),
            controller: (node.role != Role::Broker).then(|| node.controller_address()),
            voters: self.voters().into_iter().map(|index| (self.nodes[index].id, port(index).address())).collect(),
            log_dirs: vec![node.name.clone()],
            internal_partitions: 1,
            internal_replicas: replicas,
        };
        let mut lines = settings.lines();
        lines.extend([SETTINGS.to_owned(), format!("default.replication.factor={replicas}")]);
        lines.extend(self.settings.store.iter().cloned());
        let retention_ms = self.settings.retention_ms.filter(|_| node.role != Role::Controller);
        lines.extend(retention_ms.map(|ms| format!("log.retention.ms={ms}")));
        if self.settings.has_authorizer {
            lines.push("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer".to_owned());
            lines.push("allow.everyone.if.no.acl.found=true".to_owned());
        }
        if self.settings.skips_tiered {
            lines.push("follower.fetch.last.tiered.offset.enable=true".to_owned());
        }
        lines.extend(node.wrong_setting.clone());
        let file = format!("{}.properties", node.name);
        fs::write(self.shell.directory.join(&file), lines.join("\n") + "\n")?;
        Ok(file)
    }

    /// Starts the nodes that are stopped.
    pub(super) fn start(&mut self) -> Outcome {
        for index in 0..self.nodes.len() {
            if self.nodes[index].process.is_some() {
                continue;
            }
            let log = File::options().create(true).append(true).open(self.data(index).with_extension("log"))?;
            let mut command = self.shell.command(&format!("serve --config {}", self.configure(index)?));
            command.envs(self.settings.cluster_id.iter().map(|id| ("CLUSTER_ID", id)));
            let child = command.stdout(log.try_clone()?).stderr(log).spawn()?;
            self.nodes[index].process = Some(Process(child));
        }
        Ok(())
    }

    /// Shuts down the brokers before their controller.
    pub(super) fn stop(&mut self) -> Outcome {
        self.nodes.iter_mut().rev().try_for_each(Node::stop)
    }

    pub(super) fn kill(&mut self) {
        self.nodes.iter_mut().for_each(Node::kill);
    }

    /// Kills a node, and deletes its data directory.
    pub(super) fn wipe(&mut self, index: usize) -> Outcome {
        self.nodes[index].kill();
        if self.data(index).exists() {
            fs::remove_dir_all(self.data(index))?;
        }
        Ok(())
    }

    pub(super) fn isolate(&mut self, index: usize) {
        let id = self.nodes[index].id;
        self.nodes[index].is_isolated = true;
        self.links.change(|from, to| from == id || to == id, |link| link.cut = true);
    }

    pub(super) fn reconnect(&mut self) {
        self.links.heal();
        self.nodes.iter_mut().for_each(|node| node.is_isolated = false);
    }

    /// What the nodes have logged.
    pub(super) fn logs(&self) -> Outcome<String> {
        Ok((0..self.nodes.len())
            .map(|index| fs::read_to_string(self.data(index).with_extension("log")))
            .collect::<Result<_, _>>()?)
    }
}
