//! A broker with two disks returns without one, which is later mounted again or replaced.

use std::fs;
use std::path::{Path, PathBuf};

use jackdaw_test_support::Cluster;

use super::leader;
use super::snapshots::{
    assert_records, cluster_of, crash, create_topic, elect_uncleanly, end_wait, produce, start, stop,
};

/// Gives broker 2 a second disk, which takes all its new logs. Returns that disk.
fn add_disk(cluster: &mut Cluster, isr: &[i32]) -> PathBuf {
    let (first, second) = (cluster.data_dir(2).to_owned(), cluster.data_dir(2).with_extension("second"));
    stop(cluster, 2);
    cluster.configure(2, "log.dirs", format!("{},{}", first.display(), second.display()));
    cluster.configure(2, "cordoned.log.dirs", first.display().to_string());
    start(cluster, 2);
    cluster.wait_isr("orders", 0, isr);
    second
}

/// `orders` has `min.insync.replicas=1`, and is on the returned disk of broker 2.
fn cluster_with_orders_on_a_second_disk(replicas: &[i32]) -> (Cluster, PathBuf) {
    let mut cluster = cluster_of(replicas);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    let disk = add_disk(&mut cluster, replicas);
    cluster.jackdaw(&[
        "log-dir",
        "move",
        "orders",
        "--partition",
        "0",
        "--yes",
        "--broker",
        "2",
        "--to",
        disk.to_str().unwrap(),
    ]);
    (cluster, disk)
}

fn restart_without(cluster: &mut Cluster, disk: &Path) {
    stop(cluster, 2);
    fs::rename(disk, disk.with_extension("unmounted")).unwrap();
    fs::create_dir(disk).unwrap();
    start(cluster, 2);
}

fn restart_with(cluster: &mut Cluster, disk: &Path) {
    stop(cluster, 2);
    fs::remove_dir_all(disk).unwrap();
    fs::rename(disk.with_extension("unmounted"), disk).unwrap();
    start(cluster, 2);
}

#[test]
fn log_that_was_replaced_while_its_disk_was_not_mounted_does_not_lead() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
    restart_without(&mut cluster, &disk);
    cluster.wait_isr("orders", 0, &[2, 3]);
    assert!(disk.join("orders-0").exists());
    produce(&cluster);
    stop(&mut cluster, 3);
    restart_with(&mut cluster, &disk);
    assert_eq!(leader(&cluster), Some(-1), "[DATA_LOSS] the outdated log leads");
    start(&mut cluster, 3);
    // The directory that stood in for the disk may have still more, so no election follows by itself.
    elect_uncleanly(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn only_eligible_replica_leads_once_its_disk_is_mounted() {
    for replicas in [&[2][..], &[2, 3]] {
        let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(replicas);
        replicas[1..].iter().for_each(|id| stop(&mut cluster, *id));
        restart_without(&mut cluster, &disk);
        stop(&mut cluster, 2);
        start(&mut cluster, 2);
        restart_with(&mut cluster, &disk);
        assert_records(&cluster, &[2], 1);
        assert!(![cluster.data_dir(2), &disk].iter().any(|dir| dir.join("possible-loss.json").exists()));
    }
}

#[test]
fn log_on_the_intact_disk_confirms_another_one_after_a_power_failure() {
    let mut cluster = cluster_of(&[2, 3, 4, 5]);
    end_wait(&cluster);
    let disk = add_disk(&mut cluster, &[2, 3, 4, 5]);
    // Broker 2 cannot copy this one again.
    create_topic(&cluster, "payments", &[5, 2]);
    cluster.wait_for("the log", |_| disk.join("payments-0").exists().then_some(()));
    stop(&mut cluster, 5);
    restart_without(&mut cluster, &disk);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    [2, 3, 4].into_iter().for_each(|id| crash(&mut cluster, id));
    [2, 3].into_iter().for_each(|id| start(&mut cluster, id));
    assert_records(&cluster, &[2, 3], 1);
}
