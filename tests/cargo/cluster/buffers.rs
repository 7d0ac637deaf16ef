//! Small records with acks=all reach the journal before their segment files. Nothing that reads or recovers a log may miss them.

use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Cluster, ClusterOptions, commands, requests};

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
fn log_tools_find_all_records_and_no_corruption_in_what_a_power_failure_leaves() {
    let mut cluster = Cluster::start(3);
    // The first write creates the journal, which then has the whole next topic.
    create_topic(&cluster, "earlier", &[1, 2, 3]);
    cluster.wait_for("the journals", |cluster| {
        cluster.produce("earlier", 0, &numbered(0, 1));
        cluster.ids().into_iter().all(|node| cluster.data_dir(node).join(".has-journal-b").exists()).then_some(())
    });
    let count = produce_until_buffered(&cluster);
    cluster.kill_all(&[1, 2, 3]);
    let partition = |node| cluster.data_dir(node).join(format!("{TOPIC}-0"));
    let segment = |node| partition(node).join(format!("{:020}.log", 0));
    // Lengths reach the disk before the data, and names after it.
    std::fs::write(segment(1), vec![0; numbered(0, 1).bytes().len()]).unwrap();
    std::fs::write(segment(1).with_extension("snapshot"), []).unwrap();
    std::fs::remove_file(segment(2)).unwrap();
    std::fs::remove_dir_all(partition(3)).unwrap();
    for node in cluster.ids() {
        let log =
            |arguments: &[&str]| commands::run(Command::new(binary()).args(arguments).arg(cluster.data_dir(node)), "");
        log(&["log", "verify"]).expect(0);
        let dump = log(&["log", "dump", "--records"]).out;
        let (_, of_topic) = dump.split_once(&format!("{TOPIC}-0/{:020}.log", 0)).expect(&dump);
        assert!(of_topic.contains(&expected(count)[count - 1]), "node {node}: {dump}");
    }
    cluster.ids().into_iter().for_each(|node| cluster.launch(node));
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

#[test]
fn without_a_budget_for_buffers_each_record_is_in_its_files_when_it_is_acknowledged() {
    let cluster = ClusterOptions::nodes(3).set("log.journal.buffer.bytes", 0).start();
    create_topic(&cluster, TOPIC, &[1, 2, 3]);
    let mut bytes = 0;
    for batch in (0..10).map(|number| numbered(number, 1)) {
        cluster.produce(TOPIC, 0, &batch);
        bytes += batch.bytes().len() as u64;
        cluster.ids().into_iter().for_each(|node| assert_eq!(segment_len(&cluster, node), bytes));
    }
}

#[test]
fn a_consumers_response_has_all_buffered_records_that_its_limits_allow() {
    const PARTITIONS: i32 = 300;
    let cluster = Cluster::start(1);
    cluster.create_topic(TOPIC, PARTITIONS, 1, &[]);
    let batch = Batch::of(["x".repeat(7_000)]).bytes();
    let mut produce = requests::produce_request(TOPIC, 0, -1, batch.clone());
    let first = produce.topic_data[0].partition_data[0].clone();
    produce.topic_data[0].partition_data = (0..PARTITIONS).map(|index| first.clone().with_index(index)).collect();

    // A new log writes its first records at once.
    for _ in 0..3 {
        let produced = cluster.client(1).call(7, &produce).responses.remove(0).partition_responses;
        assert!(produced.iter().all(|it| it.error_code == 0));
        let mut fetch = requests::fetch_request(TOPIC, 0, 0, 0, 1);
        fetch.topics[0].partitions =
            produced.iter().map(|it| requests::fetch_partition(it.index, it.base_offset)).collect();
        let fetched = cluster.client(1).call(11, &fetch).responses.remove(0).partitions;
        let bytes: usize = fetched.iter().filter_map(|it| it.records.as_ref()).map(|records| records.len()).sum();
        assert_eq!(bytes, PARTITIONS as usize * batch.len());
    }
}

#[test]
fn the_log_directory_of_a_killed_broker_is_not_imported_without_its_journal() {
    let mut cluster = Cluster::start(3);
    produce_until_buffered(&cluster);
    cluster.kill(2);
    // Only the first log directory of a node has the metadata.
    for metadata in ["quorum", "__cluster_metadata-0"].map(|name| cluster.data_dir(2).join(name)) {
        if metadata.exists() {
            std::fs::remove_dir_all(metadata).unwrap();
        }
    }
    let target = tempfile::tempdir().unwrap();
    let mut import = Command::new(binary());
    import
        .args(["log", "import", "--unclean", "--from"])
        .arg(cluster.data_dir(2))
        .arg("--data-dir")
        .arg(target.path().join("data"));
    let error = commands::run(&mut import, "").expect(2).err;
    assert!(error.contains("is a Jackdaw data directory"), "{error}");
}
