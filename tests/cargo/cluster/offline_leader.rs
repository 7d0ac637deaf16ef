//! The last in-sync replica leads without its disk, which the metadata of the other brokers does not show.

use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::numbered;

/// Runs a command through node 1, and returns whether it succeeded, and its output.
fn run(cluster: &Cluster, words: &[&str]) -> (bool, String) {
    let output = Command::new(binary()).args(words).args(["-b", &cluster.address(1).to_string()]).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn another_broker_reports_the_partition_as_offline_and_elects_a_replica_that_can_lead() {
    let disks = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = ClusterOptions::nodes(1).and_brokers(3).set("broker.heartbeat.interval.ms", 100).start();
    cluster.configure(2, "log.dirs", format!("{},{}", disks[0].path().display(), disks[1].path().display()));
    (2..=4).for_each(|id| cluster.start_node(id));
    cluster.create_topic("orders", 1, 4, &[("min.insync.replicas", "1")]);
    cluster.jackdaw(&["topic", "reassign", "orders", "--replicas", "2,3,4", "--yes"]);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    cluster.produce("orders", 0, &numbered(0, 5));
    cluster.kill_all(&[3, 4]);
    cluster.wait_isr("orders", 0, &[2]);
    let elect = |cluster: &Cluster, more: &[&str]| {
        run(cluster, &[&["topic", "elect", "orders", "--unclean", "--yes"], more].concat())
    };
    assert!(elect(&cluster, &[]).1.contains("there is nothing to elect"));

    cluster.stop(2);
    std::fs::remove_dir_all(disks.iter().find(|disk| disk.path().join("orders-0").exists()).unwrap()).unwrap();
    (2..=3).for_each(|id| cluster.start_node(id));
    let leader = |cluster: &Cluster| Some(cluster.metadata_of(1, Some("orders"))?.topics[0].partitions[0].leader_id.0);
    cluster.wait_for("the partition to be reported", |cluster| {
        let is_ready = leader(cluster)? == 2 && cluster.metadata_of(1, None)?.brokers.len() == 3;
        let is_known = is_ready && elect(cluster, &["--dry-run"]).1.contains("the leader's log is offline");
        is_known.then_some(())
    });
    assert!(run(&cluster, &["cluster", "health"]).1.contains("1 partition is offline"));

    let (is_elected, output) = elect(&cluster, &["--replica", "4"]);
    assert!(!is_elected && output.contains("Replica 4 cannot lead"), "{output}");
    assert_eq!(leader(&cluster), Some(2));
    let (is_elected, output) = elect(&cluster, &[]);
    assert!(is_elected && output.contains("1 of 1"), "{output}");
    assert_eq!(leader(&cluster), Some(3));
}

#[test]
fn health_fails_for_an_unreplicated_partition_whose_disk_was_replaced() {
    let disks = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).set("broker.heartbeat.interval.ms", 100).start();
    cluster.configure(2, "log.dirs", format!("{},{}", disks[0].path().display(), disks[1].path().display()));
    cluster.start_node(2);
    cluster.create_topic("orders", 1, 2, &[("min.insync.replicas", "1")]);
    cluster.jackdaw(&["topic", "reassign", "orders", "--replicas", "2", "--yes"]);
    cluster.wait_isr("orders", 0, &[2]);
    cluster.produce("orders", 0, &numbered(0, 5));
    cluster.stop(2);
    std::fs::remove_dir_all(disks.iter().find(|disk| disk.path().join("orders-0").exists()).unwrap()).unwrap();
    cluster.start_node(2);
    cluster.wait_for("the partition to be reported", |cluster| {
        let is_elected = cluster.metadata_of(1, Some("orders"))?.topics[0].partitions[0].leader_id.0 == 2;
        let (is_healthy, output) = run(cluster, &["cluster", "health"]);
        (is_elected && !is_healthy && output.contains("1 partition is offline")).then_some(())
    });
}
