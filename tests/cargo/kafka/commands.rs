//! The admin commands of `jackdaw` do the same with several releases of Apache Kafka; those about transactions here too.

use std::net::SocketAddr;
use std::process::Command;

use jackdaw_protocol::records::Codec;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::kafka::{CURRENT, Kafka, LAST_WITH_ZOOKEEPER, OLD};
use jackdaw_test_support::transactions::UNVERIFIED;
use jackdaw_test_support::{Client, Options, commands, requests};
use serde_json::{Value, json};

use crate::transactional::Transactional;

/// What a command printed, which must succeed.
fn jackdaw(address: SocketAddr, arguments: &[&str]) -> String {
    commands::run(Command::new(binary()).args(arguments).args(["-b", &address.to_string()]), "").expect(0).out
}

pub(crate) fn asked(address: SocketAddr, arguments: &[&str]) -> Value {
    let said = jackdaw(address, &[arguments, &["--json"]].concat());
    serde_json::from_str(&said).unwrap_or_else(|error| panic!("{arguments:?}: {error}: {said}"))
}

fn administer(kafka: &Kafka) {
    let address = kafka.address();
    let run = |arguments: &[&str]| jackdaw(address, arguments);
    run(&["topic", "create", "orders-eu", "orders-us", "-p", "2", "-c", "retention.ms=7d"]);
    // It answers before it knows them itself.
    while asked(address, &["topic", "list", "orders-*"]).as_array().unwrap().len() < 2 {}
    let batch = Batch::of((0..20).map(|number| number.to_string()));
    let request = requests::produce_request("orders-eu", 1, -1, batch.bytes());
    loop {
        match kafka.client().call(7, &request).responses[0].partition_responses[0].error_code {
            0 => break,
            // It does not lead it yet.
            error => assert!([3, 5, 6].contains(&error), "Produce: error {error}"),
        }
    }
    assert_eq!(run(&["consume", "orders-eu", "-g", "billing", "--from-beginning", "-e"]).lines().count(), 20);

    let described = asked(address, &["topic", "describe", "orders-eu"]);
    assert_eq!(
        (&described[0]["partitions"][1]["end_offset"], &described[0]["configs"]["retention.ms"]),
        (&20.into(), &"604800000".into())
    );
    let setting = asked(address, &["config", "get", "retention.ms", "--topic", "orders-eu"]);
    assert_eq!((&setting[0]["source"], setting[0]["meaning"].is_string()), (&"DYNAMIC_TOPIC_CONFIG".into(), true));
    run(&["topic", "alter", "orders-eu", "-p", "3", "-d", "retention.ms"]);
    assert!(run(&["group", "list"]).contains("billing"));
    assert_eq!(asked(address, &["group", "describe", "billing"])[0]["offsets"][1]["lag"], 0);

    let reset = asked(address, &["group", "reset", "billing", "orders-eu", "-p", "1", "--offset", "-5", "--yes"]);
    assert_eq!((&reset[0]["before"], &reset[0]["after"]), (&20.into(), &15.into()));
    assert_eq!(run(&["consume", "orders-eu", "-g", "billing", "-e"]).lines().count(), 5);
    run(&["topic", "trim", "orders-eu", "--offset", "-2", "--yes"]);
    assert_eq!(run(&["consume", "orders-eu", "-e"]), "18\n19\n");
    run(&["group", "delete-offsets", "billing", "orders-eu", "-p", "1", "--yes"]);
    run(&["group", "delete", "billing", "--yes"]);

    assert_eq!(asked(address, &["broker", "list"])[0]["fenced"], false);
    assert!(asked(address, &["cluster", "status"])["controller"].as_i64().unwrap() >= 0);
    assert_eq!(asked(address, &["cluster", "rebalance"]), json!([]));
    assert_eq!(asked(address, &["topic", "elect", "orders-eu"]), json!([]));
    assert_eq!(asked(address, &["topic", "delete", "orders-*", "--yes"]).as_array().unwrap().len(), 2);
}

#[test]
fn the_admin_commands_work_on_the_current_release() {
    administer(Kafka::shared());
}

#[test]
fn the_admin_commands_work_on_the_last_release_with_a_zookeeper() {
    administer(&Kafka::start(LAST_WITH_ZOOKEEPER, &["--zookeeper"]));
}

#[test]
fn the_admin_commands_work_on_an_old_release_with_a_zookeeper() {
    administer(&Kafka::start(OLD, &["--zookeeper"]));
}

/// At a broker that does not ask whether a transaction has been announced.
fn transactions_are_seen_and_ended(address: SocketAddr) {
    jackdaw(address, &["topic", "create", "open", "hanging", "-p", "1"]);
    let mut producer = Transactional::new(Client::connect(address), "at-work");
    producer.produce("open", Codec::None, 1_000, &[("k", Some("v"))]);
    let listed = asked(address, &["txn", "list", "at-*"]);
    assert_eq!((&listed[0]["transactional_id"], &listed[0]["state"]), (&"at-work".into(), &"Ongoing".into()));
    assert_eq!(asked(address, &["txn", "list", "--longer-than", "1h"]), json!([]));
    let described = asked(address, &["txn", "describe", "at-work"]);
    assert_eq!((&described[0]["partitions"], &described[0]["timeout_ms"]), (&json!({"open": [0]}), &600_000.into()));
    let found = asked(address, &["txn", "find-hanging", "--older-than", "0s"]);
    assert_eq!((&found[0]["transactional_id"], &found[0]["hanging"]), (&"at-work".into(), &false.into()), "{found}");
    assert_eq!(asked(address, &["txn", "find-hanging", "--older-than", "1h"]), json!([]));

    let mut stray = Transactional::new(Client::connect(address), "stray");
    stray.produce_unannounced("hanging", Codec::None, 1_000, &[("k", Some("v"))]);
    let found = asked(address, &["txn", "find-hanging", "hanging", "--older-than", "0s"]);
    assert_eq!((&found[0]["topic"], &found[0]["start_offset"]), (&"hanging".into(), &0.into()), "{found}");
    assert_eq!(jackdaw(address, &["consume", "hanging", "-e"]), "");
    let aborted = asked(address, &["txn", "abort", "hanging", "0", "--start-offset", "0", "--yes"]);
    assert_eq!(aborted[0]["result"], "aborted");
    assert_eq!(asked(address, &["txn", "find-hanging", "hanging", "--older-than", "0s"]), json!([]));
    assert_eq!(asked(address, &["txn", "producers", "hanging"])[0]["start_offset"], Value::Null);
}

#[test]
fn transactions_are_seen_and_those_that_hang_are_ended() {
    let kafka = Kafka::start(CURRENT, &["transaction.partition.verification.enable=false"]);
    transactions_are_seen_and_ended(kafka.address());
}

#[test]
fn transactions_of_our_own_broker_are_seen_and_those_that_hang_are_ended() {
    let ours = Options::new().set(UNVERIFIED.0, UNVERIFIED.1).start();
    transactions_are_seen_and_ended(ours.address());
}
