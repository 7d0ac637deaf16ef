//! A replica that is absent while the others compact ends up with the same keys and the same transactions.

use std::collections::BTreeSet;

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::messages::TransactionalId;
use jackdaw_test_support::transactions::{UNVERIFIED, end, fetch};
use jackdaw_test_support::{Cluster, ClusterOptions, requests};

use crate::configs;

const TOPIC: &str = "table";
const STARTS_OVER: &str = "discarding the replica's log and copying it again";
const REMOVAL_OFFSETS: &str = "removal-offset-checkpoint";
/// The offsets that [`miss_tombstone_and_marker`] writes while the follower is down.
const MISSED: [i64; 2] = [2, 3];

fn start(options: ClusterOptions) -> Cluster {
    let cluster = options.set("log.cleaner.backoff.ms", 20).set(UNVERIFIED.0, UNVERIFIED.1).start();
    let configs = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "0"),
    ];
    cluster.create_topic(TOPIC, 1, 3, &configs);
    cluster
}

fn write_in_transaction(cluster: &Cluster, leader: i32, sequence: i32, key: &str) {
    let batch = Batch::of(["value"]).key(key).producer(7, 0, sequence).transactional();
    let request = requests::produce_request(TOPIC, 0, -1, batch.bytes())
        .with_transactional_id(Some(TransactionalId(requests::text("producer"))));
    assert_eq!(cluster.client(leader).call(11, &request).responses[0].partition_responses[0].error_code, 0);
}

/// Stops a follower that has a key and an open transaction; then deletes the key, aborts the transaction and commits
/// another. Returns the leader, the other follower and the stopped one.
fn miss_tombstone_and_marker(cluster: &mut Cluster) -> [i32; 3] {
    let (leader, controller) = (cluster.leader(TOPIC, 0), cluster.controller());
    let absent = cluster.ids().into_iter().find(|id| ![leader, controller].contains(id)).unwrap();
    cluster.produce(TOPIC, 0, &Batch::of(["value"]).key("deleted"));
    write_in_transaction(cluster, leader, 0, "aborted");
    cluster
        .wait_for("the follower to have both records", |cluster| (high_watermark(cluster, absent) == 2).then_some(()));
    cluster.stop(absent);
    assert_eq!(cluster.produce(TOPIC, 0, &Batch::tombstone("deleted")), MISSED[0]);
    assert_eq!(end(&mut cluster.client(leader), TOPIC, 7, false), 0);
    write_in_transaction(cluster, leader, 1, "committed");
    assert_eq!(end(&mut cluster.client(leader), TOPIC, 7, true), 0);
    [leader, 6 - leader - absent, absent]
}

fn high_watermark(cluster: &Cluster, node: i32) -> i64 {
    fetch(&mut cluster.client(node), 12, TOPIC, 0, 0, 1).high_watermark
}

/// The offsets of the records and markers that a replica has among the first six, which are those of the scenario.
fn offsets(cluster: &Cluster, node: i32) -> BTreeSet<i64> {
    let mut client = cluster.client(node);
    let records = (0..6).flat_map(|offset| {
        let data = fetch(&mut client, 12, TOPIC, 0, offset, 1);
        assert_eq!(data.error_code, 0, "node {node}");
        batch::read(data.records.unwrap())
    });
    records.map(|record| record.offset).filter(|offset| *offset < 6).collect()
}

/// The offset of the only partition in a node's checkpoint file.
fn checkpoint(cluster: &Cluster, node: i32, name: &str) -> Option<i64> {
    std::fs::read_to_string(cluster.data_dir(node).join(name)).ok()?.split_whitespace().last()?.parse().ok()
}

/// Writes other records, so that rounds of compaction run, until `is_done` holds.
fn compact_until(cluster: &Cluster, what: &str, mut is_done: impl FnMut() -> bool) {
    cluster.wait_for(what, |cluster| {
        cluster.produce(TOPIC, 0, &Batch::of(["value"]).key("filler"));
        is_done().then_some(())
    });
}

/// Waits until only the committed transaction is left on these replicas.
fn compact_fully(cluster: &Cluster, nodes: &[i32]) {
    let is_done = || nodes.iter().all(|node| offsets(cluster, *node) == BTreeSet::from([4, 5]));
    compact_until(cluster, "only the committed transaction to be left", is_done);
}

fn rejoin(cluster: &mut Cluster, node: i32) {
    cluster.start_node(node);
    cluster.wait_isr(TOPIC, 0, &[1, 2, 3]);
    cluster.wait_for("the replica to serve the scenario's offsets", |cluster| {
        (high_watermark(cluster, node) >= 6).then_some(())
    });
}

#[test]
fn leader_and_follower_keep_tombstones_and_markers_for_an_absent_replica() {
    let mut cluster = start(ClusterOptions::nodes(3));
    let [leader, follower, absent] = miss_tombstone_and_marker(&mut cluster);
    for node in [leader, follower] {
        let rounds = || cluster.said(node).matches("log compacted").count();
        compact_until(&cluster, "the deleted and aborted records to go", || {
            offsets(&cluster, node).first() >= Some(&2)
        });
        // One round sets the marker's horizon and the next could remove it; the first may have been running already.
        let enough = rounds() + 4;
        compact_until(&cluster, "more rounds of compaction", || rounds() >= enough);
        assert!(offsets(&cluster, node).is_superset(&MISSED.into()), "node {node}: {:?}", offsets(&cluster, node));
    }
    rejoin(&mut cluster, absent);
    compact_fully(&cluster, &[1, 2, 3]);
    assert!(!cluster.said(absent).contains(STARTS_OVER));
}

#[test]
fn leader_without_its_removal_offset_makes_a_replica_behind_the_compacted_part_start_over() {
    let mut cluster = start(ClusterOptions::nodes(3));
    let [leader, follower, absent] = miss_tombstone_and_marker(&mut cluster);
    let cleaned = |node| checkpoint(&cluster, node, "cleaner-offset-checkpoint");
    compact_until(&cluster, "the scenario to be compacted", || cleaned(leader).min(cleaned(follower)) >= Some(6));
    cluster.kill_all(&[leader, follower]);
    for node in [leader, follower] {
        std::fs::remove_file(cluster.data_dir(node).join(REMOVAL_OFFSETS)).unwrap();
        cluster.launch(node);
    }
    [leader, follower].into_iter().for_each(|node| cluster.wait_ready(node));
    rejoin(&mut cluster, absent);
    let log = cluster.said(absent);
    assert!(log.contains(STARTS_OVER) && log.contains("set discarded records aside"), "{log}");
    assert!(!log.contains("discarded committed records"), "it is no incident");
    assert!(checkpoint(&cluster, absent, REMOVAL_OFFSETS) >= Some(6), "it inherits the removal offset");
    compact_fully(&cluster, &[1, 2, 3]);
}

#[test]
fn replica_that_was_absent_too_long_starts_over_under_a_restarted_leader() {
    let mut cluster = start(ClusterOptions::nodes(3).set("log.cleaner.replica.wait.ms", 0));
    let [leader, follower, absent] = miss_tombstone_and_marker(&mut cluster);
    compact_fully(&cluster, &[leader, follower]);
    cluster.kill_all(&[leader, follower]);
    [leader, follower].into_iter().for_each(|node| cluster.launch(node));
    [leader, follower].into_iter().for_each(|node| cluster.wait_ready(node));
    rejoin(&mut cluster, absent);
    assert_eq!(offsets(&cluster, absent), BTreeSet::from([4, 5]));
    assert!(cluster.said(absent).contains(STARTS_OVER));
    assert_eq!(checkpoint(&cluster, absent, REMOVAL_OFFSETS), Some(MISSED[1] + 1), "it inherits the removal offset");
}

#[test]
fn replica_that_was_absent_too_long_starts_over_under_a_leader_whose_log_was_moved_by_hand() {
    let mut cluster = start(ClusterOptions::nodes(3).set("log.cleaner.replica.wait.ms", 0));
    let [leader, follower, absent] = miss_tombstone_and_marker(&mut cluster);
    compact_fully(&cluster, &[leader, follower]);
    for node in [follower, leader] {
        cluster.stop(node);
    }
    for node in [leader, follower] {
        let (first, second) = (cluster.data_dir(node).to_owned(), cluster.data_dir(node).with_extension("second"));
        std::fs::create_dir(&second).unwrap();
        std::fs::rename(first.join("table-0"), second.join("table-0")).unwrap();
        cluster.configure(node, "log.dirs", format!("{},{}", first.display(), second.display()));
        cluster.launch(node);
    }
    [leader, follower].into_iter().for_each(|node| cluster.wait_ready(node));
    rejoin(&mut cluster, absent);
    assert_eq!(offsets(&cluster, absent), BTreeSet::from([4, 5]));
}

#[test]
fn restored_backup_of_a_follower_keeps_no_deleted_key() {
    let mut cluster = start(ClusterOptions::nodes(3));
    let [leader, follower, absent] = miss_tombstone_and_marker(&mut cluster);
    let cleaned = |cluster: &Cluster, node| checkpoint(cluster, node, "cleaner-offset-checkpoint") >= Some(6);
    compact_until(&cluster, "the delete horizons", || cleaned(&cluster, leader) && cleaned(&cluster, follower));
    cluster.configure(absent, "log.cleaner.enable", false);
    rejoin(&mut cluster, absent);
    let segments = |cluster: &Cluster| std::fs::read_dir(cluster.data_dir(absent).join("table-0")).unwrap().flatten();
    let has_rolled = |name: String| name.strip_suffix(".log").is_some_and(|base| base.parse::<i64>().unwrap() > 6);
    compact_until(&cluster, "a roll", || {
        segments(&cluster).any(|file| has_rolled(file.file_name().into_string().unwrap()))
    });
    let end = high_watermark(&cluster, leader);
    cluster.wait_for("the follower's last record", |cluster| (high_watermark(cluster, absent) >= end).then_some(()));
    cluster.stop(absent);
    let (log, backup) = (cluster.data_dir(absent).join("table-0"), cluster.data_dir(absent).with_extension("backup"));
    assert!(std::process::Command::new("cp").arg("-a").args([&log, &backup]).status().unwrap().success());
    cluster.configure(absent, "log.cleaner.enable", true);
    rejoin(&mut cluster, absent);
    cluster.wait_for("the follower's compaction", |cluster| cleaned(cluster, absent).then_some(()));
    cluster.stop(absent);
    std::fs::remove_dir_all(&log).unwrap();
    std::fs::rename(backup, log).unwrap();
    rejoin(&mut cluster, absent);
    compact_fully(&cluster, &[absent]);
}

#[test]
fn a_copy_of_a_compacted_log_continues_under_a_new_leader() {
    const LARGE: usize = 600_000;
    let mut cluster = start(ClusterOptions::nodes(3).set("log.cleaner.replica.wait.ms", 0));
    let (leader, controller) = (cluster.leader(TOPIC, 0), cluster.controller());
    let copying = cluster.ids().into_iter().find(|id| ![leader, controller].contains(id)).unwrap();
    let successor = 6 - leader - copying;
    cluster.stop(copying);
    // A response holds one of the large records, so the first one ends within the transaction.
    let large = |key: &str| Batch::of([vec![b'x'; LARGE]]).key(key);
    cluster.produce(TOPIC, 0, &large("first"));
    write_in_transaction(&cluster, leader, 0, "committed");
    cluster.produce(TOPIC, 0, &large("second"));
    assert_eq!(end(&mut cluster.client(leader), TOPIC, 7, true), 0);
    cluster.produce(TOPIC, 0, &Batch::of(["value"]).key("deleted"));
    cluster.produce(TOPIC, 0, &Batch::tombstone("deleted"));
    let has_removed =
        |node| checkpoint(&cluster, node, REMOVAL_OFFSETS) >= Some(6) && !offsets(&cluster, node).contains(&5);
    compact_until(&cluster, "the tombstone to be removed", || has_removed(leader) && has_removed(successor));

    let throttle = |cluster: &Cluster, rate| {
        let set = configs::set(cluster, successor, configs::BROKER, "", ("follower.replication.throttled.rate", rate));
        assert_eq!(set, (0, String::new()));
    };
    assert_eq!(
        configs::set(&cluster, leader, configs::TOPIC, TOPIC, ("follower.replication.throttled.replicas", "*")).0,
        0
    );
    throttle(&cluster, "1");
    cluster.start_node(copying);
    let copied = |cluster: &Cluster| {
        let files = std::fs::read_dir(cluster.data_dir(copying).join("table-0")).into_iter().flatten().flatten();
        let logs = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "log"));
        logs.filter_map(|file| file.metadata().ok()).map(|metadata| metadata.len() as usize).sum::<usize>()
    };
    cluster.wait_for("the copy to begin", |cluster| (copied(cluster) > LARGE).then_some(()));
    cluster.stop(leader);
    cluster.wait_leader(TOPIC, 0, |node| node == successor);
    assert!(copied(&cluster) < 2 * LARGE, "the throttle has not held the copy");
    throttle(&cluster, "1000000000");

    let mut both = [successor, copying];
    both.sort_unstable();
    cluster.wait_isr(TOPIC, 0, &both);
    assert!(!cluster.said(copying).contains(STARTS_OVER));
    cluster.wait_for("the replica to serve the scenario's offsets", |cluster| {
        (high_watermark(cluster, copying) >= 6).then_some(())
    });
    assert_eq!(offsets(&cluster, copying), BTreeSet::from([0, 1, 2, 3]), "the replicas differ");
}

#[test]
fn every_replica_of_an_idle_partition_erases_a_deleted_value_after_the_maximum_lag() {
    let mut cluster = ClusterOptions::nodes(3).set("log.cleaner.backoff.ms", 20).start();
    cluster.create_topic(TOPIC, 1, 3, &[("cleanup.policy", "compact"), ("max.compaction.lag.ms", "3000")]);
    cluster.produce(TOPIC, 0, &Batch::of(["value"]).key("deleted"));
    cluster.produce(TOPIC, 0, &Batch::tombstone("deleted"));
    let follower = cluster.leader(TOPIC, 0) % 3 + 1;
    cluster.restart(follower);
    for node in cluster.ids() {
        cluster.wait_for("only the tombstone to be left", |cluster| {
            let records = fetch(&mut cluster.client(node), 12, TOPIC, 0, 0, 1).records?;
            (batch::read(records).first()?.offset == 1).then_some(())
        });
    }
}
