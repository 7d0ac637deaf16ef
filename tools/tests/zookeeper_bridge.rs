//! `jackdaw zookeeper-bridge` between a cluster of three nodes and Apache ZooKeeper, with the tools of Kafka 2.8.

use std::process::{Child, Command};

use jackdaw_test_support::broker::{Options, binary, repository};
use jackdaw_test_support::cluster::Cluster;
use jackdaw_test_support::commands::{Ended, run};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};
use tokio::runtime::Runtime;
use zookeeper_client::{Acls, Client, CreateMode, Error};

const CHROOT: &str = "/old/kafka";

struct ZooKeeper {
    directory: TempDir,
    address: String,
    runtime: Runtime,
    client: Client,
}

fn launcher(action: &str, directory: &TempDir) -> Ended {
    run(Command::new(repository().join("tests/clients/zookeeper")).arg(action).arg(directory.path()), "")
}

impl ZooKeeper {
    fn start() -> ZooKeeper {
        let (directory, runtime) = (TempDir::new().unwrap(), Runtime::new().unwrap());
        let address = launcher("start", &directory).expect(0).out.trim().to_owned();
        let client = runtime.block_on(Client::connect(&address)).unwrap();
        ZooKeeper { directory, address, runtime, client }
    }

    fn wipe(&mut self) {
        launcher("stop", &self.directory).expect(0);
        std::fs::remove_dir_all(self.directory.path().join("data")).unwrap();
        launcher("start", &self.directory).expect(0);
        self.client = self.runtime.block_on(Client::connect(&self.address)).unwrap();
    }

    /// The JSON of a node below the chroot; null if it has none.
    fn get(&self, path: &str) -> Option<Value> {
        match self.runtime.block_on(self.client.get_data(&format!("{CHROOT}{path}"))) {
            Err(Error::NoNode) => None,
            result => Some(serde_json::from_slice(&result.unwrap().0).unwrap_or_default()),
        }
    }

    fn create(&self, path: &str, data: &str) {
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        self.runtime.block_on(self.client.create(&format!("{CHROOT}{path}"), data.as_bytes(), &options)).unwrap();
    }

    fn leader(&self, topic: &str, partition: i32) -> Option<i64> {
        self.get(&format!("/brokers/topics/{topic}/partitions/{partition}/state"))?["leader"].as_i64()
    }

    /// Runs `kafka-topics.sh --zookeeper`.
    fn kafka_topics(&self, arguments: &str) -> String {
        let mut command = Command::new(repository().join("benches/peers/kafka"));
        command.args(["run", "--version", "2.8.2", "kafka.admin.TopicCommand", "--zookeeper"]);
        command.arg(format!("{}{CHROOT}", self.address)).args(arguments.split(' '));
        run(command.env("JDK_JAVA_OPTIONS", "-XX:TieredStopAtLevel=1"), "").expect(0).out
    }
}

impl Drop for ZooKeeper {
    fn drop(&mut self) {
        launcher("stop", &self.directory);
    }
}

fn bridge_command(bootstrap: &str, zookeeper: &str) -> Command {
    let mut command = Command::new(binary());
    command.args(["zookeeper-bridge", "-b", bootstrap, "--zookeeper", zookeeper, "--interval", "200ms"]);
    command
}

struct Bridge {
    process: Child,
    log: NamedTempFile,
}

impl Bridge {
    fn start(bootstrap: &str, zookeeper: &ZooKeeper, options: &[&str]) -> Bridge {
        let log = NamedTempFile::new().unwrap();
        let mut command = bridge_command(bootstrap, &format!("{}{CHROOT}", zookeeper.address));
        Bridge { process: command.args(options).stderr(log.reopen().unwrap()).spawn().unwrap(), log }
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.log.path()).unwrap()
    }

    fn wait_for_log(&self, cluster: &Cluster, text: &str) {
        cluster.wait_for(text, |_| self.log().contains(text).then_some(()));
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.process), signal).unwrap();
    }

    fn stop(mut self, signal: Signal) {
        self.signal(signal);
        assert!(self.process.wait().unwrap().success());
    }
}

impl Drop for Bridge {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        println!("log of a bridge:\n{}", self.log());
    }
}

fn wait(cluster: &Cluster, what: &str, mut condition: impl FnMut() -> bool) {
    cluster.wait_for(what, |_| condition().then_some(()));
}

fn has_topic(cluster: &Cluster, name: &str) -> bool {
    cluster.jackdaw(&["topic", "list"]).split_whitespace().any(|word| word == name)
}

/// The steps share one ZooKeeper and one cluster, which take most of the time to start.
#[test]
fn the_bridge_keeps_zookeeper_and_the_cluster_consistent() {
    let mut zookeeper = ZooKeeper::start();
    let mut cluster = Cluster::start(3);
    cluster.jackdaw(&["topic", "create", "orders", "-p", "3", "-r", "3", "--config", "retention.ms=123456789"]);
    cluster.jackdaw(&["topic", "create", "doomed"]);

    let bridge = Bridge::start(&cluster.bootstrap(), &zookeeper, &[]);
    bridge.wait_for_log(&cluster, "ready: published");
    assert_eq!(zookeeper.get("/brokers/ids/2").unwrap()["port"], cluster.address(2).port());
    zookeeper.create("/consumers/group", "42");
    old_tools_create_alter_and_describe(&cluster, &zookeeper);
    bad_requests_are_logged_and_removed(&cluster, &zookeeper, &bridge);
    bridge.stop(Signal::TERM);
    assert_eq!((zookeeper.get("/controller"), zookeeper.get("/brokers/ids/1")), (None, None));

    let options = ["--allow-delete", "--allow-alter-configs", "--session-timeout", "3s"];
    let bridge = changes_during_downtime_are_applied(&cluster, &zookeeper, &options);
    let standby = Bridge::start(&cluster.bootstrap(), &zookeeper, &options);
    standby.wait_for_log(&cluster, "standing by");
    bridge.signal(Signal::STOP);
    standby.wait_for_log(&cluster, "ready: published");
    bridge.signal(Signal::CONT);
    bridge.wait_for_log(&cluster, "standing by");
    standby.stop(Signal::INT);
    wait(&cluster, "the first bridge to take over", || zookeeper.get("/brokers/ids/3").is_some());

    let leader = zookeeper.leader("orders", 0).unwrap();
    cluster.kill(leader.try_into().unwrap());
    wait(&cluster, "the broker to be unregistered", || zookeeper.get(&format!("/brokers/ids/{leader}")).is_none());
    wait(&cluster, "a new leader", || zookeeper.leader("orders", 0).is_some_and(|new| new != leader && new > 0));
    assert_eq!(zookeeper.get("/consumers/group"), Some(json!(42)));

    zookeeper.wipe();
    wait(&cluster, "the wiped ZooKeeper to be repaired", || zookeeper.leader("orders", 2).is_some());
    kafkas_tree_is_refused(&cluster, &zookeeper);

    let running: Vec<i32> = (1..=3).filter(|id| i64::from(*id) != leader).collect();
    cluster.kill_all(&running);
    bridge.wait_for_log(&cluster, "cannot read the cluster's metadata");
    assert!(zookeeper.leader("orders", 2).is_some());
    bridge.stop(Signal::TERM);
}

#[test]
fn a_bridge_with_credentials_creates_no_topic_unless_that_is_allowed() {
    const MODULE: &str =
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=ann password=secret";
    let zookeeper = ZooKeeper::start();
    let broker = Options::new()
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set("listener.name.plaintext.plain.sasl.jaas.config", format!("{MODULE} user_ann=secret;"))
        .start();
    let properties = NamedTempFile::new().unwrap();
    std::fs::write(
        &properties,
        format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={MODULE};"),
    )
    .unwrap();
    let request_topic = |options: &[&str]| {
        let options = [&["--command-config", properties.path().to_str().unwrap()], options].concat();
        let bridge = Bridge::start(&broker.address().to_string(), &zookeeper, &options);
        broker.wait_for("the bridge", || bridge.log().contains("ready: published"));
        zookeeper.create("/brokers/topics/orders", r#"{"version":1,"partitions":{"0":[1]}}"#);
        bridge
    };

    let bridge = request_topic(&[]);
    broker.wait_for("the rejection", || bridge.log().contains("the bridge runs without --allow-create"));
    broker.wait_for("the request to be removed", || zookeeper.get("/brokers/topics/orders").is_none());
    bridge.stop(Signal::TERM);

    let _bridge = request_topic(&["--allow-create"]);
    broker.wait_for("the topic", || zookeeper.leader("orders", 0) == Some(1));
}

fn old_tools_create_alter_and_describe(cluster: &Cluster, zookeeper: &ZooKeeper) {
    zookeeper.kafka_topics("--create --topic views --replica-assignment 3:1,2:3 --config cleanup.policy=compact");
    wait(cluster, "the requested topic", || zookeeper.leader("views", 1) == Some(2));
    assert!(cluster.jackdaw(&["topic", "describe", "views"]).contains("compact"));
    zookeeper.kafka_topics("--alter --topic views --partitions 4");
    wait(cluster, "the added partitions", || zookeeper.leader("views", 3).is_some());
    let described = zookeeper.kafka_topics("--describe");
    for expected in
        ["retention.ms=123456789", "cleanup.policy=compact", "PartitionCount: 4", "Leader: 3\tReplicas: 3,1"]
    {
        assert!(described.contains(expected), "{described}");
    }
}

fn bad_requests_are_logged_and_removed(cluster: &Cluster, zookeeper: &ZooKeeper, bridge: &Bridge) {
    for (path, data, logged) in [
        ("/brokers/topics/garbled", "{", "topic garbled: its assignment is malformed"),
        ("/brokers/topics/nowhere", r#"{"partitions":{"0":[9]}}"#, "INVALID_REPLICA_ASSIGNMENT"),
        ("/admin/delete_topics/orders", "", "delete topic orders: the bridge runs without --allow-delete"),
    ] {
        zookeeper.create(path, data);
        bridge.wait_for_log(cluster, logged);
        wait(cluster, "the request to be removed", || zookeeper.get(path).is_none());
    }
    let retention = || zookeeper.get("/config/topics/orders").unwrap()["config"]["retention.ms"].clone();
    request_retention(zookeeper, "1");
    bridge.wait_for_log(cluster, "the bridge runs without --allow-alter-configs");
    wait(cluster, "the configs to be restored", || retention() == "123456789");
    assert!(has_topic(cluster, "orders"));
}

fn request_retention(zookeeper: &ZooKeeper, ms: &str) {
    let (path, data) =
        (format!("{CHROOT}/config/topics/orders"), json!({"version": 1, "config": {"retention.ms": ms}}));
    zookeeper.runtime.block_on(zookeeper.client.set_data(&path, data.to_string().as_bytes(), None)).unwrap();
}

fn changes_during_downtime_are_applied(cluster: &Cluster, zookeeper: &ZooKeeper, options: &[&str]) -> Bridge {
    cluster.jackdaw(&["topic", "delete", "doomed", "--yes"]);
    zookeeper.create("/brokers/topics/late", r#"{"version":1,"partitions":{"0":[2]}}"#);
    zookeeper.create("/admin/delete_topics/views", "");
    request_retention(zookeeper, "987654321");
    let bridge = Bridge::start(&cluster.bootstrap(), zookeeper, options);
    wait(cluster, "the topic that was requested meanwhile", || zookeeper.leader("late", 0) == Some(2));
    for name in ["doomed", "views"] {
        wait(cluster, "a deleted topic to be removed", || zookeeper.get(&format!("/brokers/topics/{name}")).is_none());
        assert!(!has_topic(cluster, name));
    }
    wait(cluster, "the altered config", || cluster.jackdaw(&["topic", "describe", "orders"]).contains("987654321"));
    bridge
}

fn kafkas_tree_is_refused(cluster: &Cluster, zookeeper: &ZooKeeper) {
    zookeeper.create("/real", "");
    zookeeper.create("/real/controller", r#"{"version":1,"brokerid":0,"timestamp":"1"}"#);
    let refused =
        run(&mut bridge_command(&cluster.bootstrap(), &format!("{}{CHROOT}/real", zookeeper.address)), "").expect(1);
    assert!(refused.err.contains("belongs to a running Kafka cluster"), "{}", refused.err);
    assert_eq!(zookeeper.get("/real/brokers"), None);
    let usage = run(&mut bridge_command(&cluster.bootstrap(), "127.0.0.1:port"), "").expect(2);
    assert!(usage.err.contains("is not HOST:PORT"), "{}", usage.err);
}
