//! Small records with acks=all reach the journal before their segment files. Nothing that reads or recovers a log may miss them.

use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Cluster, commands, requests};

use crate::lost_logs::snapshots::create_topic;
use crate::{expected, numbered, texts};

const TOPIC: &str = "orders";

fn segment_len(cluster: &Cluster, node: i32) -> u64 {
    cluster.data_dir(node).join(format!("{TOPIC}-0/{:020}.log", 0)).metadata().unwrap().len()
}

/// The records that `jackdaw log dump` prints of a node's replica.
fn dumped(cluster: &Cluster, node: i32) -> usize {
    let segment = cluster.data_dir(node).join(format!("{TOPIC}-0/{:020}.log", 0));
    let dump = commands::run(Command::new(binary()).args(["log", "dump", "--records"]).arg(segment), "");
    dump.expect(0).out.matches("record ").count()
}

/// Produces until every replica's file lacks the last record. Returns the number of records.
fn produce_until_buffered(cluster: &Cluster) -> usize {
    create_topic(cluster, TOPIC, &[1, 2, 3]);
    let (mut count, mut bytes) = (0, 0);
    cluster.wait_for("a record that only the journals have", |cluster| {
        let batch = numbered(count, 1);
        cluster.produce(TOPIC, 0, &batch);
        (count, bytes) = (count + 1, bytes + batch.bytes().len() as u64);
        cluster.ids().into_iter().all(|node| segment_len(cluster, node) < bytes).then_some(count)
    })
}

#[test]
fn records_that_only_the_journals_have_are_dumped_and_survive_a_kill_of_all_nodes() {
    let mut cluster = Cluster::start(3);
    let count = produce_until_buffered(&cluster);
    assert_eq!(dumped(&cluster, 2), count);
    cluster.kill_all(&[1, 2, 3]);
    for node in cluster.ids() {
        assert_eq!(dumped(&cluster, node), count);
        commands::run(Command::new(binary()).args(["log", "verify"]).arg(cluster.data_dir(node)), "").expect(0);
        cluster.launch(node);
    }
    cluster.ids().into_iter().for_each(|node| cluster.wait_ready(node));
    cluster.wait_isr(TOPIC, 0, &[1, 2, 3]);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(count));
}

#[test]
fn a_record_with_acks_1_is_in_the_leaders_file_when_it_is_acknowledged() {
    let cluster = Cluster::start(3);
    let count = produce_until_buffered(&cluster);
    let request = requests::produce_request(TOPIC, 0, 1, numbered(count, 1).bytes());
    assert_eq!(cluster.client(1).call(7, &request).responses[0].partition_responses[0].error_code, 0);
    let bytes: usize = (0..=count).map(|number| numbered(number, 1).bytes().len()).sum();
    assert_eq!(segment_len(&cluster, 1), bytes as u64);
}
