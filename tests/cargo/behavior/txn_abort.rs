//! An administrator's abort, by `jackdaw txn abort` or by the marker of Kafka's tool, never aborts only a part of a transaction.

use std::net::SocketAddr;
use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::messages::FindCoordinatorRequest;
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::transactions::{self, COMMITTED, UNVERIFIED};
use jackdaw_test_support::{Broker, Client, ClusterOptions, Options, requests};

use crate::retention::until;

const ABORT: &str = "txn abort debits 0 --start-offset 0 --yes";
const TOPICS: [&str; 2] = ["debits", "credits"];
const TIMEOUT_MS: i32 = 600_000;
const COORDINATOR_NOT_AVAILABLE: i16 = 15;
const PRODUCER_FENCED: i16 = 90;

fn jackdaw(address: SocketAddr, line: &str) -> Ended {
    commands::run(Command::new(binary()).args(line.split(' ')).arg("-b").arg(address.to_string()), "")
}

fn start(options: Options) -> (Broker, Client) {
    let broker = options.set("transaction.state.log.num.partitions", 1).set(UNVERIFIED.0, UNVERIFIED.1).start();
    let mut client = broker.client();
    TOPICS.iter().for_each(|name| requests::create_topic(&mut client, name, 1));
    (broker, client)
}

/// Begins a transaction with one record in each topic.
fn transfer(client: &mut Client, protocol: Protocol) -> Producer {
    let mut producer = Producer::begin(client, "transfers", protocol, TIMEOUT_MS);
    assert_eq!(TOPICS.map(|name| producer.write(client, name, "100")), [0, 0]);
    producer
}

fn is_open(client: &mut Client, name: &str) -> bool {
    transactions::fetch(client, 12, name, COMMITTED, 0, 1 << 20).last_stable_offset == 0
}

/// Waits until the transaction at offset 0 has ended, and returns whether it was aborted.
fn is_aborted(client: &mut Client, name: &str) -> bool {
    until("the transaction has ended", || !is_open(client, name));
    !transactions::aborted(&transactions::fetch(client, 12, name, COMMITTED, 0, 1 << 20)).unwrap().is_empty()
}

#[test]
fn the_command_fences_a_live_producer_and_aborts_all_its_partitions() {
    for protocol in [Protocol::Old, Protocol::New] {
        let (broker, mut client) = start(Options::new());
        let mut producer = transfer(&mut client, protocol);
        let planned = jackdaw(broker.address(), &format!("{ABORT} --dry-run")).expect(0).out;
        assert!(planned.contains("and fence transactional id transfers"), "{planned}");
        assert!(is_open(&mut client, "debits"));
        let printed = jackdaw(broker.address(), ABORT).expect(0).out;
        assert_eq!(producer.end(&mut client, true), PRODUCER_FENCED, "{protocol:?}");
        assert_eq!(TOPICS.map(|name| is_aborted(&mut client, name)), [true, true]);
        assert!(printed.contains("in all its partitions, and fenced transactional id transfers"), "{printed}");
    }
}

#[test]
fn the_command_writes_a_marker_for_a_hanging_transaction() {
    let (broker, mut client) = start(Options::new());
    let known = Producer::begin(&mut client, "known", Protocol::Old, TIMEOUT_MS).identity.0;
    for (name, producer_id, id) in [("debits", known, "known".into()), ("credits", 900_000, serde_json::Value::Null)] {
        assert_eq!(transactions::write(&mut client, name, producer_id, 0, "100"), 0);
        let printed = jackdaw(broker.address(), &format!("txn abort {name} 0 --start-offset 0 --yes --json"));
        let printed: serde_json::Value = serde_json::from_str(&printed.expect(0).out).unwrap();
        assert_eq!(printed[0]["transactional_id"], id);
        assert!(is_aborted(&mut client, name));
    }
}

#[test]
fn the_command_changes_nothing_without_permission_on_the_transactional_id() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let options = Options::new().set("authorizer.class.name", authorizer).set("allow.everyone.if.no.acl.found", true);
    let (broker, mut client) = start(options);
    let producer_id = transfer(&mut client, Protocol::Old).identity.0;
    let acl = |verb, principal| {
        let line =
            format!("acl {verb} --allow-principal {principal} --operation describe --transactional-id transfers");
        jackdaw(broker.address(), &line).expect(0);
    };
    // An ACL for another principal hides the id from ListTransactions.
    acl("add", "User:other");
    let error = jackdaw(broker.address(), ABORT).expect(1).err;
    assert!(error.contains("needs the Describe permission on all transactional ids"), "{error}");
    acl("add", "User:ANONYMOUS");
    let error = jackdaw(broker.address(), ABORT).expect(1).err;
    assert!(error.contains("cannot fence transactional id transfers"), "{error}");
    assert!(is_open(&mut client, "debits"));
    // The broker needs no ACL to abort the whole transaction in place of a marker.
    assert_eq!(transactions::end(&mut client, "debits", producer_id, false), 0);
    assert_eq!(TOPICS.map(|name| is_aborted(&mut client, name)), [true, true]);
}

#[test]
fn an_administrators_marker_aborts_a_live_transaction_in_all_its_partitions() {
    for protocol in [Protocol::Old, Protocol::New] {
        let (_broker, mut client) = start(Options::new());
        let mut producer = transfer(&mut client, protocol);
        assert_eq!(transactions::end(&mut client, "debits", producer.identity.0, false), 0);
        assert_eq!(producer.end(&mut client, true), PRODUCER_FENCED, "{protocol:?}");
        assert_eq!(TOPICS.map(|name| is_aborted(&mut client, name)), [true, true]);
    }
}

#[test]
fn nothing_is_aborted_until_the_coordinator_on_another_broker_is_available() {
    let options = ClusterOptions::nodes(3).set("transaction.state.log.num.partitions", 1).set("min.insync.replicas", 1);
    let options = options.set("transaction.state.log.replication.factor", 1).set("transaction.state.log.min.isr", 1);
    let mut cluster = options.start();
    let find = FindCoordinatorRequest::default().with_key_type(1).with_key(requests::text("transfers"));
    let coordinator = insist(|| cluster.client(1).call(3, &find), |found| found.error_code).node_id.0;
    let name = (0..).map(|at| format!("debits-{at}")).find(|name| {
        cluster.create_topic(name, 1, 1, &[]);
        cluster.leader(name, 0) != coordinator
    });
    let name = name.unwrap();
    let leader = cluster.leader(&name, 0);
    let mut producer = Producer::begin(&mut cluster.client(coordinator), "transfers", Protocol::New, TIMEOUT_MS);
    let mut client = cluster.client(leader);
    assert_eq!(producer.write(&mut client, &name, "100"), 0);

    cluster.kill(coordinator);
    let error = jackdaw(cluster.address(leader), &ABORT.replace("debits", &name)).expect(1).err;
    assert!(error.contains("cannot determine whether a coordinator knows producer"), "{error}");
    assert_eq!(transactions::end(&mut client, &name, producer.identity.0, false), COORDINATOR_NOT_AVAILABLE);
    assert!(is_open(&mut client, &name));

    cluster.start_node(coordinator);
    assert_eq!(insist(|| transactions::end(&mut client, &name, producer.identity.0, false), |code| *code), 0);
    assert_eq!(producer.end(&mut cluster.client(coordinator), true), PRODUCER_FENCED);
    assert!(is_aborted(&mut client, &name));
}
