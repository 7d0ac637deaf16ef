//! `jackdaw produce`, `consume` and what they need work on Apache Kafka too: today's release, the last that had a ZooKeeper, and an old
//! one, with and without it.

use std::process::Command;
use std::time::Instant;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::kafka::{Kafka, LAST_WITH_ZOOKEEPER, OLD};
use jackdaw_test_support::{PATIENCE, commands};

/// What a command prints; it must succeed.
fn jackdaw(address: &str, arguments: &[&str], input: &str) -> String {
    let ended = commands::run(Command::new(binary()).args(arguments).args(["-b", address]), input).expect(0);
    assert_eq!(ended.err, "", "{arguments:?} at {address}");
    ended.out
}

fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    lines
}

/// Kafka confirms the creation of a topic before its brokers know the topic.
fn wait_until_served(address: &str, topic: &str) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let ended = commands::run(Command::new(binary()).args(["consume", topic, "-e", "-b", address]), "");
        if ended.code == 0 {
            return;
        }
        assert!(Instant::now() < deadline, "{address} does not serve {topic}: {}", ended.err);
    }
}

/// A topic's life, told to the broker at this address, which need not be the controller or lead anything.
fn all_work(address: &str, topic: &str) {
    let run = |arguments: &[&str]| jackdaw(address, arguments, "");
    run(&["topic", "create", topic, "-p", "2", "-c", "retention.ms=600000000"]);
    wait_until_served(address, topic);
    let alter = ["topic", "alter", topic, "-p", "3", "-c", "cleanup.policy=compact", "-d", "retention.ms"];
    let warnings = commands::run(Command::new(binary()).args(alter).args(["-b", address]), "").expect(0).err;
    let is_of_deletion: Vec<_> =
        warnings.lines().map(|it| it.ends_with("may delete existing records at once")).collect();
    assert_eq!(is_of_deletion, [true, true], "{warnings}");
    records_work(address, topic, 3);
    let described: serde_json::Value = serde_json::from_str(&run(&["topic", "describe", topic, "--json"])).unwrap();
    assert_eq!(described[0]["configs"], serde_json::json!({"cleanup.policy": "compact"}));
    let delete = ["topic", "delete", topic, "--yes", "-b", address];
    let hint = commands::run(Command::new(binary()).args(delete), "").expect(0).err;
    assert!(hint.starts_with("jackdaw: this cannot be undone") && hint.lines().count() == 1, "{hint}");
}

/// Records go in, and come out alone and in a group.
fn records_work(address: &str, topic: &str, partitions: usize) {
    let run = |arguments: &[&str]| jackdaw(address, arguments, "");
    assert!(run(&["topic", "list"]).contains(topic));

    let lines: String = (0..100).map(|number| format!("{number}:{number}\n")).collect();
    jackdaw(address, &["produce", topic, "--key-delimiter=:", "-z", "lz4"], &lines);
    let all = run(&["consume", topic, "-e", "-f", "%k:%s\\n"]);
    assert_eq!(sorted(&all), sorted(&lines));

    let group = format!("{topic}-readers");
    let in_group = ["consume", topic, "-g", &group, "--from-beginning", "-f", "%k:%s\\n"];
    let first = run(&[&in_group[..], &["-n", "40"]].concat());
    let second = run(&[&in_group[..], &["-e"]].concat());
    assert_eq!(first.lines().count(), 40);
    assert_eq!(sorted(&format!("{first}{second}")), sorted(&lines));
    let described: serde_json::Value = serde_json::from_str(&run(&["group", "describe", &group, "--json"])).unwrap();
    let offsets = described[0]["offsets"].as_array().unwrap();
    assert_eq!((offsets.len(), offsets.iter().all(|offset| offset["lag"] == 0)), (partitions, true), "{described}");
    assert!(run(&["group", "list"]).contains(&group));
}

/// Any node can be told everything; with a ZooKeeper, only one of them can change topics.
fn all_work_at_both_nodes(version: &'static str, options: &[&str]) {
    let kafka = Kafka::start(version, &[&["--nodes", "2"], options].concat());
    let first = kafka.address();
    for port in [first.port(), first.port() + 1] {
        all_work(&format!("{}:{port}", first.ip()), &format!("told-to-{port}"));
    }
}

#[test]
fn records_are_written_and_read_on_the_current_release() {
    all_work(&Kafka::shared().address().to_string(), "by-commands");
}

#[test]
fn records_are_written_and_read_on_the_last_release_with_a_zookeeper() {
    all_work_at_both_nodes(LAST_WITH_ZOOKEEPER, &["--zookeeper"]);
}

#[test]
fn records_are_written_and_read_on_an_old_release_with_a_zookeeper() {
    all_work_at_both_nodes(OLD, &["--zookeeper"]);
}

#[test]
fn records_are_written_and_read_on_an_old_release_with_a_quorum() {
    // They were a preview then: topics cannot get more partitions, and producers no ids.
    let kafka = Kafka::start(OLD, &[]);
    let address = kafka.address().to_string();
    jackdaw(&address, &["topic", "create", "by-commands", "-p", "2"], "");
    records_work(&address, "by-commands", 2);
}
