//! Log levels that change at run time, through broker loggers.

use std::process::Command;

use jackdaw_test_support::broker::{binary, repository};
use jackdaw_test_support::messages::{ListGroupsRequest, MetadataRequest};
use jackdaw_test_support::{Broker, Client, ClusterOptions, Options, requests};

const BROKER_LOGGER: i8 = 8;
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const INVALID_CONFIG: i16 = 40;
const INVALID_REQUEST: i16 = 42;

/// Runs `jackdaw` against one address, and returns its output.
fn jackdaw(address: impl ToString, line: &str) -> String {
    let output = Command::new(binary()).args(line.split(' ')).args(["-b", &address.to_string()]).output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn level(address: impl ToString, node: i32, logger: &str) -> String {
    let json = jackdaw(address, &format!("config get {logger} --broker-logger {node} --json"));
    serde_json::from_str::<serde_json::Value>(&json).unwrap()[0]["value"].as_str().unwrap().to_owned()
}

fn set(client: &mut Client, logger: &str, level: &str) {
    let request = requests::alter_request(BROKER_LOGGER, "1", logger, SET, Some(level));
    assert_eq!(requests::alter(client, &request), (0, String::new()));
}

#[test]
fn a_logger_follows_its_closest_ancestor_until_a_restart() {
    let mut broker = Options::new().environment("JACKDAW_LOG", "warn,openraft=off,audit=info").start();
    let levels = |broker: &Broker| {
        ["kafka.log.LogCleaner", "kafka.network", "kafka.authorizer.logger"].map(|it| level(broker.address(), 1, it))
    };
    for (change, expected) in [
        ("set root=ERROR --dry-run", ["WARN", "WARN", "INFO"]),
        ("set root=ERROR", ["ERROR", "ERROR", "INFO"]),
        ("set kafka=DEBUG org.apache.kafka.storage.internals.log=FATAL", ["FATAL", "DEBUG", "INFO"]),
        ("unset kafka.log", ["DEBUG", "DEBUG", "INFO"]),
    ] {
        jackdaw(broker.address(), &format!("config {change} --broker-logger 1"));
        assert_eq!(levels(&broker), expected, "{change}");
    }
    drop(broker.client());
    broker.wait_for_log("connection closed");
    broker.stop();
    broker.start_again();
    assert_eq!(levels(&broker), ["WARN", "WARN", "INFO"]);
}

#[test]
fn an_invalid_change_is_rejected_with_the_rest_of_its_resource() {
    let broker = Broker::start();
    let valid = requests::alter_request(BROKER_LOGGER, "1", "kafka.log", SET, Some("TRACE")).resources.remove(0);
    for (node, logger, operation, value, expected, start) in [
        ("1", "openraft", SET, "DEBUG", INVALID_CONFIG, "Logger openraft does not exist!"),
        ("1", "kafka", SET, "OFF", INVALID_CONFIG, "Cannot set the log level of kafka to OFF"),
        ("1", "kafka", APPEND, "INFO", INVALID_REQUEST, "APPEND operation is not allowed"),
        ("1", "root", DELETE, "", INVALID_REQUEST, "Removing the log level of the root logger"),
        ("2", "kafka", SET, "INFO", INVALID_REQUEST, "Unexpected node id. Expected 1, but received 2"),
    ] {
        let mut request = requests::alter_request(BROKER_LOGGER, node, logger, operation, Some(value));
        request.resources[0].configs.insert(0, valid.configs[0].clone());
        let (code, message) = requests::alter(&mut broker.client(), &request);
        assert!(code == expected && message.starts_with(start), "{code} {message}");
    }
    assert_eq!(level(broker.address(), 1, "kafka.log"), "INFO");
}

#[test]
fn the_request_log_covers_old_and_new_connections_while_it_is_enabled() {
    let broker = Broker::start();
    let (mut admin, mut old) = (broker.client(), broker.client());
    let list = |client: &mut Client| (0..10).for_each(|_| drop(client.call(0, &ListGroupsRequest::default())));
    set(&mut admin, "root", "DEBUG");
    list(&mut old);
    set(&mut admin, "kafka.request.logger", "DEBUG");
    list(&mut old);
    list(&mut broker.client());
    set(&mut admin, "kafka.request.logger", "WARN");
    list(&mut old);
    set(&mut admin, "root", "FATAL");
    broker.wait_for_log("Updated the log level of root to FATAL");
    assert_eq!(broker.said().matches("api=ListGroups").count(), 20, "{}", broker.said());
}

#[test]
fn trace_level_logs_no_secret() {
    let broker = Broker::start();
    let mut client = broker.client();
    set(&mut client, "root", "TRACE");
    set(&mut client, "kafka.request.logger", "TRACE");
    jackdaw(broker.address(), "config set listener.name.other.ssl.key.password=swordfish --broker 1");
    client.call(4, &MetadataRequest::default());
    broker.wait_for_log("api=Metadata version=4");
    let log = broker.said();
    // The Raft library would log each entry of the metadata, with its log id.
    assert!(!log.contains("swordfish") && !log.contains("log_id"), "{log}");
}

#[test]
fn brokers_and_dedicated_controllers_have_their_own_levels_and_need_no_quorum() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).prepare();
    let controller = cluster.controller_address(1);
    cluster.configure(1, "process.roles", "controller");
    for name in ["listeners", "advertised.listeners"] {
        cluster.configure(1, name, format!("CONTROLLER://{controller}"));
    }
    cluster.launch(1);
    cluster.start_node(2);
    // A broker also lists itself before it has registered, but it has no topic then.
    cluster.wait_for("an unfenced broker", |it| it.try_jackdaw(&["topic", "create", "t", "--if-not-exists"]).ok());
    cluster.wait_for("the topic", |it| it.ask(2, 4, &MetadataRequest::default().with_topics(None))?.topics.pop());
    jackdaw(controller, "config set kafka.raft=DEBUG --broker-logger 1");
    assert_eq!(level(controller, 1, "kafka.raft"), "DEBUG");
    assert_eq!(level(cluster.address(2), 2, "kafka.raft"), "INFO");
    let error = cluster.try_jackdaw(&["config", "get", "--broker-logger", "1"]).unwrap_err();
    assert!(error.contains("its controller listener"), "{error}");
    cluster.kill(1);
    jackdaw(cluster.address(2), "config set kafka.raft=WARN --broker-logger 2");
    assert_eq!(level(cluster.address(2), 2, "kafka.raft"), "WARN");
}

/// A module that moves would silently leave its logger.
#[test]
fn every_module_of_a_logger_exists() {
    let table = include_str!("../../../broker/src/loggers/table.rs");
    let modules: Vec<_> = table.split('"').filter_map(|it| it.strip_prefix("jackdaw_")?.split_once("::")).collect();
    assert!(!modules.is_empty());
    for (package, module) in modules {
        let path = format!("{}/src/{}.rs", package.replace('_', "/"), module.replace("::", "/"));
        assert!(repository().join(&path).exists(), "{path}");
    }
}
