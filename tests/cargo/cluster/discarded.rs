//! Records that a replica discards: how an operator learns of them and brings them back, and when they are removed.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::messages::AlterPartitionReassignmentsRequest;
use jackdaw_test_support::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Cluster, ClusterOptions, broker, requests};
use serde_json::{Value, json};

use crate::lost_logs::snapshots::create_topic;
use crate::{expected, numbered, texts};

const TOPIC: &str = "orders";
const FINDING: &str = "[committed-records-discarded]";

/// Node 1 is the controller. Broker 2 leads the topic, and broker 3 follows and has its three records.
fn start(options: impl FnOnce(ClusterOptions) -> ClusterOptions, configs: &[(&str, &str)]) -> Cluster {
    let mut cluster = options(ClusterOptions::nodes(1).and_brokers(2).set(LISTENER.0, LISTENER.1)).start();
    cluster.start_node(2);
    cluster.start_node(3);
    let is_listed = |cluster: &Cluster| Some(cluster.metadata(None)?.brokers.iter().any(|it| it.node_id.0 == 2));
    cluster.wait_for("broker 2 to be unfenced", |cluster| is_listed(cluster)?.then_some(()));
    let mut create = requests::create_request(TOPIC, -1, configs);
    create.topics[0].replication_factor = -1;
    create.topics[0].assignments =
        vec![CreatableReplicaAssignment::default().with_broker_ids(vec![2.into(), 3.into()])];
    cluster.wait_for("the topic", |cluster| {
        matches!(cluster.ask_any(7, &create)?.topics[0].error_code, 0 | 36).then_some(())
    });
    cluster.wait_isr(TOPIC, 0, &[2, 3]);
    cluster.produce(TOPIC, 0, &numbered(0, 3));
    cluster
}

/// Broker 2 gets three more records while broker 3 is down. Then broker 3 leads without them, and broker 2 follows.
fn lose_three_records(cluster: &mut Cluster) {
    cluster.stop(3);
    cluster.wait_isr(TOPIC, 0, &[2]);
    assert_eq!(cluster.try_produce(TOPIC, 0, 1, &numbered(3, 3)).unwrap().error_code, 0);
    cluster.stop(2);
    cluster.start_node(3);
    // Below `min.insync.replicas`, it may not know its high watermark, which `wait_leader` requests.
    cluster.wait_for("broker 3 to lead", |cluster| (cluster.partition(TOPIC, 0)?.leader_id.0 == 3).then_some(()));
    cluster.start_node(2);
    cluster.wait_isr(TOPIC, 0, &[2, 3]);
}

fn jackdaw(arguments: &[&str], input: &str) -> Ended {
    commands::run(Command::new(broker::binary()).args(arguments), input)
}

/// The entries of broker 2, oldest first.
fn entries(cluster: &Cluster) -> Vec<Value> {
    let listed = jackdaw(&["log", "discarded", "--json", cluster.data_dir(2).to_str().unwrap()], "");
    serde_json::from_str(&listed.expect(0).out).unwrap()
}

fn wait_entries(cluster: &Cluster, fields: &[&str], expected: &Value) {
    cluster.wait_for(&format!("the entries {expected}"), |cluster| {
        let selected = |entry: &Value| fields.iter().map(|field| entry[field].clone()).collect::<Value>();
        (entries(cluster).iter().map(selected).collect::<Value>() == *expected).then_some(())
    });
}

/// The round that removes that entry of broker 2 has also compared the others with their log start offsets.
fn delete_another_entry(cluster: &Cluster) {
    cluster.create_topic("probe", 1, 3, &[]);
    cluster.produce("probe", 0, &numbered(0, 1));
    cluster.wait_isr("probe", 0, &[1, 2, 3]);
    cluster.jackdaw(&["topic", "reassign", "probe", "--partition", "0", "--replicas", "1,3", "--yes"]);
    cluster.wait_for("the probe's entry", |cluster| (entries(cluster).last()?["topic"] == "probe").then_some(()));
    cluster.jackdaw(&["topic", "delete", "probe", "--purge", "--yes"]);
}

fn doctor(cluster: &Cluster) -> String {
    cluster.try_jackdaw(&["doctor"]).unwrap_or_else(|findings| findings)
}

fn incidents(cluster: &Cluster) -> (Vec<f64>, Vec<f64>) {
    let scrape = Scrape::of(&cluster.said(2));
    (scrape.all("jackdaw_discard_open_incidents"), scrape.all("jackdaw_discard_incidents_total"))
}

#[test]
fn records_that_an_unclean_election_discards_are_reported_and_brought_back() {
    let mut cluster =
        start(|options| options, &[("min.insync.replicas", "1"), ("unclean.leader.election.enable", "true")]);
    lose_three_records(&mut cluster);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(3));
    wait_entries(&cluster, &["reason", "incident", "first_offset", "end_offset"], &json!([["diverged", true, 3, 6]]));
    assert!(cluster.said(2).lines().any(|line| line.contains("ERROR") && line.contains("discarded committed records")));
    assert_eq!(incidents(&cluster), (vec![1.0], vec![1.0]));

    cluster.restart(2);
    let report = cluster.wait_for("the finding", |cluster| Some(doctor(cluster)).filter(|it| it.contains(FINDING)));
    assert!(report.contains("offsets 3 to 5 of orders-0"), "{report}");
    let entry = entries(&cluster)[0]["path"].as_str().unwrap().to_owned();
    let records = jackdaw(&["log", "discarded", "--records", &entry], "").expect(0).out;
    jackdaw(&["produce", TOPIC, "--json", "-b", &cluster.bootstrap()], &records).expect(0);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(6));

    std::fs::remove_dir_all(entry).unwrap();
    cluster.wait_for("the incident to be closed", |cluster| (!doctor(cluster).contains(FINDING)).then_some(()));
}

#[test]
fn a_failover_and_a_reassignment_are_no_incidents_and_deletions_reach_what_they_set_aside() {
    let mut cluster = start(|options| options, &[("min.insync.replicas", "2")]);
    lose_three_records(&mut cluster);
    cluster.jackdaw(&["topic", "reassign", TOPIC, "--partition", "0", "--replicas", "3,1", "--yes"]);
    let fields = ["reason", "incident", "kept_from"];
    wait_entries(&cluster, &fields, &json!([["diverged", false, 3], ["reassigned", false, 0]]));
    assert_eq!(incidents(&cluster), (vec![0.0], vec![0.0]));
    assert!(!cluster.all_said().contains("discarded committed records") && !doctor(&cluster).contains(FINDING));

    // Broker 2 no longer hosts the partition, and is down.
    cluster.stop(2);
    cluster.produce(TOPIC, 0, &numbered(3, 3));
    requests::delete_records(&mut cluster.client(cluster.leader(TOPIC, 0)), TOPIC, 0, 4);
    cluster.start_node(2);
    wait_entries(&cluster, &fields, &json!([["diverged", false, 4]]));
    let entry = entries(&cluster)[0]["path"].as_str().unwrap().to_owned();
    let records = jackdaw(&["log", "discarded", "--records", &entry], "").out;
    assert!(records.lines().count() == 2 && !records.contains("record 3"), "{records}");

    cluster.stop(2);
    cluster.jackdaw(&["topic", "delete", TOPIC, "--purge", "--yes"]);
    cluster.start_node(2);
    wait_entries(&cluster, &fields, &json!([]));
}

#[test]
fn uncommitted_tail_of_a_crashed_leader_is_no_finding() {
    let mut cluster = start(|options| options, &[("min.insync.replicas", "2")]);
    cluster.stop(3);
    cluster.wait_isr(TOPIC, 0, &[2]);
    assert_eq!(cluster.try_produce(TOPIC, 0, 1, &numbered(3, 3)).unwrap().error_code, 0);
    cluster.kill(2);
    cluster.start_node(3);
    cluster.wait_for("broker 3 to lead", |cluster| (cluster.partition(TOPIC, 0)?.leader_id.0 == 3).then_some(()));
    // It may learn that later than the controller.
    cluster.wait_for("its first record", |cluster| {
        cluster.try_produce(TOPIC, 0, 1, &numbered(3, 1)).filter(|it| it.error_code == 0)
    });
    cluster.start_node(2);
    wait_entries(&cluster, &["reason", "severity"], &json!([["diverged", "unconfirmed"]]));
    let report = doctor(&cluster);
    assert!(!report.contains("records-discarded]"), "{report}");
}

#[test]
fn uncommitted_tail_is_no_finding_after_a_crash_of_all_replicas() {
    let mut cluster = start(|options| options, &[("min.insync.replicas", "2")]);
    cluster.kill(3);
    cluster.wait_isr(TOPIC, 0, &[2]);
    assert_eq!(cluster.try_produce(TOPIC, 0, 1, &numbered(3, 3)).unwrap().error_code, 0);
    cluster.kill(2);
    cluster.start_node(3);
    cluster.wait_for("the first record of broker 3", |cluster| {
        cluster.partition(TOPIC, 0).filter(|it| it.leader_id.0 == 3)?;
        cluster.try_produce(TOPIC, 0, 1, &numbered(3, 1)).filter(|it| it.error_code == 0)
    });
    cluster.start_node(2);
    wait_entries(&cluster, &["reason", "incident"], &json!([["diverged", false]]));
    let report = doctor(&cluster);
    assert!(!report.contains("records-discarded]"), "{report}");
}

#[test]
fn stray_is_reported_and_expires_while_its_partition_has_a_full_isr_elsewhere() {
    let mut cluster = start(|options| options, &[("min.insync.replicas", "1")]);
    cluster.stop(2);
    cluster.jackdaw(&["topic", "reassign", TOPIC, "--partition", "0", "--replicas", "3,1", "--yes"]);
    cluster.wait_isr(TOPIC, 0, &[1, 3]);
    cluster.start_node(2);
    let report = cluster.wait_for("the finding", |it| Some(doctor(it)).filter(|it| it.contains("[stray-partitions]")));
    assert!(report.contains("broker 2 keeps 1 stray partition"), "{report}");
    let listed: Value =
        serde_json::from_str(&cluster.jackdaw(&["log-dir", "list", "--broker", "2", "--json"])).unwrap();
    let bytes = listed[0]["stray_bytes"].as_f64().unwrap();
    assert!(bytes > 0.0 && Scrape::of(&cluster.said(2)).all("jackdaw_stray_bytes") == [bytes], "{listed}");

    cluster.stop(3);
    cluster.wait_for("broker 2 to know the smaller ISR", |cluster| {
        (cluster.metadata_of(2, Some(TOPIC))?.topics[0].partitions[0].isr_nodes.len() == 1).then_some(())
    });
    cluster.create_topic("probe", 1, 2, &[]);
    cluster.produce("probe", 0, &numbered(0, 1));
    cluster.jackdaw(&["topic", "reassign", "probe", "--partition", "0", "--replicas", "1", "--yes"]);
    wait_entries(&cluster, &["reason"], &json!([["stray"], ["reassigned"]]));
    cluster.jackdaw(&["config", "set", "--all-brokers", "log.discarded.retention.ms=1", "--yes"]);
    wait_entries(&cluster, &["reason"], &json!([["stray"]]));

    cluster.start_node(3);
    wait_entries(&cluster, &["reason"], &json!([]));
    cluster.wait_for("the end of the finding", |it| (!doctor(it).contains("[stray-partitions]")).then_some(()));
}

#[test]
fn stray_of_a_partition_with_one_replica_does_not_expire() {
    let mut cluster = start(|options| options, &[("min.insync.replicas", "1")]);
    create_topic(&cluster, "single", &[2, 3]);
    cluster.produce("single", 0, &numbered(0, 1));
    cluster.stop(2);
    for (topic, replicas) in [("single", "3"), (TOPIC, "3,1")] {
        cluster.jackdaw(&["topic", "reassign", topic, "--partition", "0", "--replicas", replicas, "--yes"]);
    }
    cluster.wait_isr(TOPIC, 0, &[1, 3]);
    cluster.jackdaw(&["config", "set", "--all-brokers", "log.discarded.retention.ms=1", "--yes"]);
    cluster.start_node(2);
    cluster.wait_for("the expiry", |it| it.said(2).contains("removing an expired stray").then_some(()));
    wait_entries(&cluster, &["topic"], &json!([["single"]]));
    assert_eq!(cluster.said(2).matches("removing an expired stray").count(), 1);
}

#[test]
fn size_based_retention_of_the_records_in_their_place_does_not_remove_lost_ones() {
    let unclean = ("unclean.leader.election.enable", "true");
    let configs = [("min.insync.replicas", "1"), unclean, ("retention.bytes", "1"), ("segment.ms", "1")];
    let mut cluster = start(|options| options.set("log.retention.check.interval.ms", 50), &configs[..2]);
    lose_three_records(&mut cluster);
    requests::alter_topic(&mut cluster.client(1), TOPIC, &configs[2..]);
    cluster.wait_for("retention", |cluster| {
        cluster.produce(TOPIC, 0, &numbered(0, 10));
        (requests::list_offset(&mut cluster.client(cluster.leader(TOPIC, 0)), TOPIC, 0, -2) > 20).then_some(())
    });
    delete_another_entry(&cluster);
    wait_entries(&cluster, &["topic", "kept_from"], &json!([[TOPIC, 3]]));

    let mut leader = cluster.client(cluster.leader(TOPIC, 0));
    let end = requests::list_offset(&mut leader, TOPIC, 0, -1);
    requests::delete_records(&mut leader, TOPIC, 0, end);
    wait_entries(&cluster, &["incident", "kept_from"], &json!([[true, null]]));
}

#[test]
fn deleted_records_that_a_backup_restores_are_kept_but_not_served() {
    let mut cluster = start(|options| options, &[("segment.bytes", "1048576")]);
    for _ in 0..2 {
        cluster.produce(TOPIC, 0, &Batch::of(["x".repeat(600_000)]));
    }
    let log = cluster.data_dir(2).join("orders-0");
    let backup = cluster.data_dir(2).with_extension("backup");
    assert!(Command::new("cp").arg("-a").arg(&log).arg(&backup).status().unwrap().success());
    requests::delete_records(&mut cluster.client(2), TOPIC, 0, 4);
    cluster.stop(2);
    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(backup, log).unwrap();
    cluster.start_node(2);
    cluster.wait_isr(TOPIC, 0, &[2, 3]);
    assert_eq!(requests::list_offset(&mut cluster.client(cluster.leader(TOPIC, 0)), TOPIC, 0, -2), 4);
    assert!(cluster.said(2).contains("a restored log has records below the partition's log start offset"));
    delete_another_entry(&cluster);
    wait_entries(&cluster, &["reason", "kept_from", "end_offset"], &json!([["restored", 0, 4]]));
    let entry = entries(&cluster)[0]["path"].as_str().unwrap().to_owned();
    assert_eq!(jackdaw(&["log", "discarded", "--records", &entry], "").expect(0).out.lines().count(), 4);
}

#[test]
fn discarded_records_are_removed_by_their_limits() {
    let cluster = start(|options| options, &[("min.insync.replicas", "1")]);
    for (limit, restored) in [
        ("log.discarded.max.disk.percent=0", "log.discarded.max.disk.percent=10"),
        ("log.discarded.retention.ms=1", "log.discarded.retention.ms=86400000"),
    ] {
        cluster.wait_isr(TOPIC, 0, &[2, 3]);
        cluster.jackdaw(&["topic", "reassign", TOPIC, "--partition", "0", "--replicas", "3", "--yes"]);
        wait_entries(&cluster, &["reason"], &json!([["reassigned"]]));
        cluster.jackdaw(&["config", "set", limit, "--all-brokers", "--yes"]);
        wait_entries(&cluster, &["reason"], &json!([]));
        cluster.jackdaw(&["config", "set", restored, "--all-brokers", "--yes"]);
        cluster.jackdaw(&["topic", "reassign", TOPIC, "--partition", "0", "--replicas", "3,2", "--yes"]);
    }
    let log = cluster.said(2);
    assert!(log.lines().any(|line| line.contains("could not keep") && line.contains("last_offset=2")), "{log}");
}

/// Flips a bit of the leader's last batch, which its follower has not fetched, and expects the follower to take over.
fn corrupt_uncommitted_batch(min_isr: &str, byte: u64) -> Vec<String> {
    let slow_fencing = |options: ClusterOptions| {
        options.set("broker.session.timeout.ms", 30_000).set("replica.lag.time.max.ms", 30_000)
    };
    let cluster = start(slow_fencing, &[("min.insync.replicas", min_isr)]);
    let path = cluster.data_dir(2).join(format!("{TOPIC}-0/{:020}.log", 0));
    let segment = File::options().read(true).write(true).open(path).unwrap();
    cluster.pause(3);
    let produce = |batch: Batch| {
        let response = cluster.ask(2, 9, &requests::produce_request(TOPIC, 0, 1, batch.bytes())).unwrap();
        assert_eq!(response.responses[0].partition_responses[0].error_code, 0);
    };
    // A fetch that is already waiting can take only one of these.
    (0..2).for_each(|_| produce(Batch::of(["x".repeat(600_000)])));
    let (position, mut value) = (segment.metadata().unwrap().len() + byte, [0]);
    produce(Batch::of(["corrupt"]));
    segment.read_exact_at(&mut value, position).unwrap();
    segment.write_all_at(&[value[0] ^ 0x40], position).unwrap();
    cluster.resume(3);

    cluster.wait_leader(TOPIC, 0, |leader| leader == 3);
    cluster.wait_isr(TOPIC, 0, &[2, 3]);
    cluster.produce(TOPIC, 0, &numbered(3, 3));
    let (large, others): (Vec<_>, Vec<_>) =
        texts(&cluster.read_all(TOPIC, 0)).into_iter().partition(|text| text.starts_with('x'));
    assert_eq!(others, expected(6));
    wait_entries(&cluster, &["incident", "end_offset"], &json!([[false, 6]]));
    large
}

#[test]
fn a_leader_steps_down_for_a_corrupt_uncommitted_batch_and_the_batches_before_it_stay() {
    assert_eq!(corrupt_uncommitted_batch("1", 68).len(), 2);
}

#[test]
fn a_leader_with_a_corrupt_batch_length_steps_down_although_the_isr_needs_it() {
    corrupt_uncommitted_batch("2", 8);
}

#[test]
fn a_leader_steps_down_for_a_batch_with_a_corrupt_leader_epoch() {
    corrupt_uncommitted_batch("2", 13);
}

#[test]
fn a_follower_does_not_take_a_corrupt_base_offset_for_a_gap() {
    assert_eq!(corrupt_uncommitted_batch("1", 7).len(), 2);
}

/// Flips a bit in the last record of broker 2.
fn corrupt_last_record(cluster: &Cluster) {
    let path = cluster.data_dir(2).join(format!("{TOPIC}-0/{:020}.log", 0));
    let segment = File::options().write(true).open(path).unwrap();
    segment.write_all_at(&[0x40], segment.metadata().unwrap().len() - 1).unwrap();
}

#[test]
fn an_eligible_replica_outside_the_isr_replaces_a_leader_with_a_corrupt_uncommitted_batch() {
    let mut cluster = start(|options| options, &[("min.insync.replicas", "2")]);
    cluster.stop(3);
    cluster.wait_isr(TOPIC, 0, &[2]);
    assert_eq!(cluster.try_produce(TOPIC, 0, 1, &Batch::of(["corrupt"])).unwrap().error_code, 0);
    corrupt_last_record(&cluster);
    cluster.start_node(3);
    cluster.wait_leader(TOPIC, 0, |leader| leader == 3);
    cluster.wait_isr(TOPIC, 0, &[2, 3]);
    cluster.produce(TOPIC, 0, &numbered(3, 3));
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(6));
}

#[test]
fn a_new_replica_gets_a_committed_batch_that_is_corrupt_on_the_leader_from_its_successor() {
    // Without a buffer, the batch is in the segment's file.
    let cluster = start(|options| options.set("log.journal.buffer.bytes", 0), &[("min.insync.replicas", "1")]);
    corrupt_last_record(&cluster);
    let partition = ReassignablePartition::default().with_replicas(Some(vec![2.into(), 3.into(), 1.into()]));
    let topic = ReassignableTopic::default().with_name(requests::topic(TOPIC)).with_partitions(vec![partition]);
    cluster.ask(1, 0, &AlterPartitionReassignmentsRequest::default().with_topics(vec![topic])).unwrap();
    cluster.wait_isr(TOPIC, 0, &[1, 2, 3]);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(3));
}
