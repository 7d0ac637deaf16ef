//! Problems that last until an operator fixes them: the metrics and `doctor` show each, and its advice works.

use std::process::Command;

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::{GroupId, OffsetCommitRequest};
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::transactions::{self, UNVERIFIED};
use jackdaw_test_support::{Cluster, ClusterOptions, broker, commands, requests};
use serde_json::{Value, json};

use super::wait_values;

const LATE: &str = "kafka_server_replicamanager_partitionswithlatetransactionscount ";
const UNSTABLE: &str = "kafka_cluster_partition_laststableoffsetlag{topic=\"orders\"";

fn one_node() -> ClusterOptions {
    let options = ClusterOptions::nodes(1).set(LISTENER.0, LISTENER.1).set(UNVERIFIED.0, UNVERIFIED.1);
    options.set("offsets.topic.num.partitions", 1).set("transaction.state.log.num.partitions", 1)
}

fn run(cluster: &Cluster, line: &str) -> String {
    cluster.jackdaw(&Vec::from_iter(line.split(' ')))
}

/// Waits until the doctor has a finding of this kind, and returns it.
fn wait_finding(cluster: &Cluster, kind: &str) -> Value {
    cluster.wait_for(kind, |cluster| {
        let diagnosis: Value = serde_json::from_str(&cluster.try_jackdaw(&["doctor", "--json"]).err()?).ok()?;
        diagnosis["findings"].as_array()?.iter().find(|finding| finding["kind"] == kind).cloned()
    })
}

/// Runs the command of a finding.
fn follow(cluster: &Cluster, finding: &Value) -> String {
    run(cluster, finding["command"].as_str().unwrap().strip_prefix("jackdaw ").unwrap())
}

fn wait_doctor_passes(cluster: &Cluster) {
    cluster.wait_for("the doctor to pass", |cluster| cluster.try_jackdaw(&["doctor"]).ok());
}

#[test]
fn a_stopped_group_keeps_its_lag_when_healthy_groups_exceed_the_limit_of_series() {
    const PARTITIONS: i32 = 50;
    let cluster = one_node().start();
    cluster.create_topic("orders", PARTITIONS, 1, &[]);
    cluster.produce("orders", PARTITIONS - 1, &Batch::of(["unread"]).timestamp(now_ms() - 3_600_000));
    let mut client = cluster.client(1);
    requests::coordinator(&mut client, "stopped");
    let mut commit = |group: &str, last_offset: i64| {
        let mut partitions =
            Vec::from_iter((0..PARTITIONS).map(|it| OffsetCommitRequestPartition::default().with_partition_index(it)));
        partitions.last_mut().unwrap().committed_offset = last_offset;
        let topic =
            OffsetCommitRequestTopic::default().with_name(requests::topic("orders")).with_partitions(partitions);
        let request =
            OffsetCommitRequest::default().with_group_id(GroupId(requests::text(group))).with_topics(vec![topic]);
        assert_eq!(client.call(7, &request).topics[0].partitions[0].error_code, 0);
    };
    commit("stopped", 0);
    (0..400).for_each(|index| commit(&format!("healthy-{index}"), 1));

    let scrape =
        wait_values(&cluster, &[1], r#"jackdaw_metrics_omitted_series{metric="kafka_consumergroup_lag"}"#, &[50]);
    assert_eq!(scrape.all("kafka_consumergroup_lag_sum{").len(), 401);
    let seconds = scrape.all(r#"jackdaw_consumergroup_lag_seconds{consumergroup="stopped""#);
    assert!(seconds.iter().any(|seconds| *seconds >= 3_600.0), "{seconds:?}");
}

#[test]
fn a_hanging_transaction_is_reported_until_it_is_aborted() {
    let mut cluster = one_node().start();
    cluster.create_topic("orders", 1, 1, &[]);
    let mut client = cluster.client(1);
    Producer::begin(&mut client, "other", Protocol::Old, 60_000);
    let old = Batch::of(["a", "b"]).producer(900_000, 0, 0).transactional().timestamp(now_ms() - 3_600_000);
    let mut request = transactions::record("stray", (900_000, 0), 0, "orders", "");
    request.topic_data[0].partition_data[0].records = Some(old.bytes());
    assert_eq!(client.call(11, &request).responses[0].partition_responses[0].error_code, 0);

    // The broker has just appended these records, so their producer may be replaying old events.
    assert_eq!(wait_values(&cluster, &[1], UNSTABLE, &[2]).all(LATE), [0.0]);
    run(&cluster, "doctor");

    // After a restart, only their timestamps are known.
    cluster.restart(1);
    wait_values(&cluster, &[1], LATE, &[1]);
    let finding = wait_finding(&cluster, "late-transaction");
    assert!(finding["evidence"].as_str().unwrap().ends_with("in orders-0"), "{finding}");
    let listed = follow(&cluster, &finding);
    assert!(listed.lines().any(|line| line.starts_with("orders ") && line.ends_with("hanging")), "{listed}");

    run(&cluster, "txn abort orders 0 --start-offset 0 --yes");
    assert_eq!(wait_values(&cluster, &[1], UNSTABLE, &[0]).all(LATE), [0.0]);
    wait_doctor_passes(&cluster);
}

#[test]
fn find_hanging_lists_the_blocking_transactions_that_a_coordinator_knows_too() {
    let cluster = one_node().start();
    ["credits", "debits"].iter().for_each(|name| cluster.create_topic(name, 1, 1, &[]));
    let mut client = cluster.client(1);
    let mut producer = Producer::begin(&mut client, "transfers", Protocol::New, 600_000);
    assert_eq!(producer.write(&mut client, "credits", "100"), 0);
    assert_eq!(transactions::write(&mut client, "debits", 900_000, 0, "100"), 0);
    let found = |age: &str| {
        let listed: Vec<Value> =
            serde_json::from_str(&run(&cluster, &format!("txn find-hanging --json --older-than {age}"))).unwrap();
        Vec::from_iter(listed.iter().map(|it| json!([it["topic"], it["hanging"], it["transactional_id"]])))
    };
    let (live, hanging) = (json!(["credits", false, "transfers"]), json!(["debits", true, null]));
    assert_eq!(found("0s"), [live.clone(), hanging.clone()]);
    assert!(!found("1h").contains(&live));
    assert_eq!(producer.end(&mut client, true), 0);
    cluster.wait_for("the commit's marker", |_| (found("0s") == [hanging.clone()]).then_some(()));
}

#[test]
fn doctor_names_a_partition_that_cannot_be_compacted() {
    let mut cluster = one_node().set("log.cleaner.backoff.ms", 50).start();
    let configs =
        [("cleanup.policy", "compact"), ("internal.segment.bytes", "1024"), ("min.compaction.lag.ms", "86400000")];
    cluster.create_topic("orders", 1, 1, &configs);
    for _ in 0..4 {
        cluster.produce("orders", 0, &Batch::of(["x".repeat(600)]).key("key").timestamp(now_ms()));
    }
    assert!(cluster.stop(1).success());
    let segment = cluster.data_dir(1).join("orders-0/00000000000000000000.log");
    let mut bytes = std::fs::read(&segment).unwrap();
    bytes[300] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    cluster.start_node(1);
    run(&cluster, "topic alter orders -d min.compaction.lag.ms --yes");

    let finding = wait_finding(&cluster, "uncleanable-partitions");
    assert_eq!(finding["evidence"], "compaction has failed for orders-0");
    assert_eq!(Scrape::of(&cluster.said(1)).count("jackdaw_cleaner_uncleanable_partitions"), 1);
}

#[test]
fn doctor_reports_a_forgotten_throttle_and_its_command_removes_it() {
    let cluster = Cluster::start(3);
    cluster.create_topic("orders", 1, 3, &[("follower.replication.throttled.replicas", "0:2")]);
    wait_doctor_passes(&cluster);
    run(&cluster, "config set follower.replication.throttled.rate=100000 --broker 2");
    let finding = wait_finding(&cluster, "forgotten-throttle");
    assert_eq!(finding["evidence"], "follower.replication.throttled.rate=100000 on broker 2 applies to orders");
    follow(&cluster, &finding);
    wait_doctor_passes(&cluster);
}

#[test]
fn doctor_reports_an_address_that_two_brokers_advertise() {
    let mut cluster = ClusterOptions::nodes(3).separate_listeners().start();
    let (copied, internal) = (cluster.address(2), cluster.internal_address(3));
    cluster.stop(3);
    cluster.configure(3, "advertised.listeners", format!("PLAINTEXT://{copied},INTERNAL://{internal}"));
    cluster.start_node(3);
    let finding = wait_finding(&cluster, "duplicate-address");
    assert_eq!(finding["summary"], "brokers 2, 3 advertise the same address");
    assert_eq!(finding["evidence"], format!("each of them advertises {copied}"));
}

#[test]
fn the_advice_for_a_partition_that_has_lost_all_replicas_makes_it_writable() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic_on("orders", &[3], &[]);
    cluster.produce("orders", 0, &Batch::of(["lost"]));
    cluster.kill(3);
    let advice = cluster.wait_for("an election without a candidate", |cluster| {
        cluster
            .try_jackdaw(&["topic", "elect", "orders", "--unclean", "--yes"])
            .err()
            .filter(|it| it.contains("lost for good"))
    });
    let quoted = advice.split('`').filter_map(|it| it.strip_prefix("jackdaw "));
    let steps = Vec::from_iter(quoted.map(|it| format!("{} --yes", it.replace("NODE", "1"))));
    let [reassign, elect] = &steps[..] else { panic!("{advice}") };
    let mut command = Command::new(broker::binary());
    command.args(reassign.split(' ')).args(["-b", &cluster.address(1).to_string()]);
    std::thread::scope(|scope| {
        let reassigning = scope.spawn(|| commands::run(&mut command, ""));
        cluster.wait_for("the election of the new replica", |cluster| {
            cluster.try_jackdaw(&Vec::from_iter(elect.split(' '))).ok()
        });
        reassigning.join().unwrap().expect(0);
    });
    assert_eq!(cluster.produce("orders", 0, &Batch::of(["new"])), 0);
}
