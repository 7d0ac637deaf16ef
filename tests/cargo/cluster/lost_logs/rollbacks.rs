//! The controller knows when each log directory was last written, so it detects an older snapshot without the other replicas.

use std::fs;

use jackdaw_test_support::Cluster;

use super::snapshots::{
    assert_records, cluster_of, crash, elect_uncleanly, end_wait, produce, roll_back_with_a_stale_replica, start, stop,
    take_snapshot,
};
use super::{WRITE_TIME, leader};

const ROLLED_BACK: &str = "this log directory was rolled back";
const LOST: &str = "[records-may-be-lost]";

fn write_time(cluster: &Cluster, id: i32) -> Option<i64> {
    fs::read_to_string(cluster.data_dir(id).join(WRITE_TIME)).ok()?.trim().parse().ok()
}

/// Produces a round, and waits until the quorum's log has a later write time of each of these brokers.
fn produce_and_record(cluster: &Cluster, brokers: &[i32]) {
    let before: Vec<_> = brokers.iter().map(|id| write_time(cluster, *id)).collect();
    produce(cluster);
    for (id, before) in brokers.iter().zip(before) {
        cluster.wait_for("the recorded write time", |cluster| {
            let time = write_time(cluster, *id).filter(|time| Some(*time) > before)?.to_string();
            let mut files = fs::read_dir(cluster.data_dir(1).join("quorum")).ok()?.flatten();
            files
                .any(|it| String::from_utf8_lossy(&fs::read(it.path()).unwrap_or_default()).contains(&time))
                .then_some(())
        });
    }
}

fn snapshot_and_rejoin(cluster: &mut Cluster, id: i32, isr: &[i32]) {
    take_snapshot(cluster, id);
    start(cluster, id);
    cluster.wait_isr("orders", 0, isr);
}

fn start_on_old_snapshot(cluster: &mut Cluster, id: i32) {
    fs::remove_dir_all(cluster.data_dir(id)).unwrap();
    fs::rename(cluster.data_dir(id).with_extension("snapshot"), cluster.data_dir(id)).unwrap();
    start(cluster, id);
}

#[test]
fn only_eligible_replica_does_not_lead_from_a_snapshot_after_the_controller_restarts() {
    let mut cluster = cluster_of(&[2, 3]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    snapshot_and_rejoin(&mut cluster, 2, &[2, 3]);
    produce_and_record(&cluster, &[2]);
    stop(&mut cluster, 3);
    crash(&mut cluster, 2);
    cluster.restart(1);
    start_on_old_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    assert!(cluster.said(2).contains(ROLLED_BACK));
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn stale_replica_does_not_confirm_a_snapshot_after_the_wait() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    end_wait(&cluster);
    snapshot_and_rejoin(&mut cluster, 2, &[2, 3, 4]);
    crash(&mut cluster, 4);
    produce_and_record(&cluster, &[2]);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 4);
    start_on_old_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn two_snapshots_do_not_confirm_each_other() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    [2, 3].into_iter().for_each(|id| snapshot_and_rejoin(&mut cluster, id, &[2, 3, 4]));
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=3"]);
    produce_and_record(&cluster, &[2, 3]);
    [4, 3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    [2, 3].into_iter().for_each(|id| start_on_old_snapshot(&mut cluster, id));
    assert_eq!(leader(&cluster), Some(-1), "a snapshot leads");
    start(&mut cluster, 4);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn crash_is_no_rollback_and_a_snapshot_is_reported_once() {
    let mut cluster = cluster_of(&[2, 3]);
    snapshot_and_rejoin(&mut cluster, 2, &[2, 3]);
    produce_and_record(&cluster, &[2, 3]);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 3);
    start_on_old_snapshot(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3]);
    let report = cluster.try_jackdaw(&["doctor"]).unwrap_err();
    assert!(report.contains("broker 2 was started on") && !report.contains("broker 3 was started on"), "{report}");
    assert!(!report.contains(LOST), "{report}");
    produce_and_record(&cluster, &[2]);
    crash(&mut cluster, 2);
    start(&mut cluster, 2);
    assert_records(&cluster, &[2, 3], 3);
    assert!(!cluster.all_said().contains(ROLLED_BACK));
}

#[test]
fn only_broker_of_a_dedicated_controller_reports_its_rollback() {
    let mut cluster = cluster_of(&[2]);
    snapshot_and_rejoin(&mut cluster, 2, &[2]);
    produce_and_record(&cluster, &[2]);
    crash(&mut cluster, 2);
    start_on_old_snapshot(&mut cluster, 2);
    assert!(cluster.try_jackdaw(&["doctor"]).unwrap_err().contains("broker 2 was started on"));
    assert_loss_is_reported_until_its_file_is_deleted(&mut cluster);
}

#[test]
fn only_replica_reports_its_missing_directory_or_disk() {
    for lost in ["orders-0", ""] {
        let mut cluster = cluster_of(&[2]);
        stop(&mut cluster, 2);
        fs::remove_dir_all(cluster.data_dir(2).join(lost)).unwrap();
        start(&mut cluster, 2);
        assert_loss_is_reported_until_its_file_is_deleted(&mut cluster);
    }
}

#[test]
fn original_disk_reports_the_records_that_were_written_to_an_empty_mount_point() {
    let mut cluster = cluster_of(&[2]);
    stop(&mut cluster, 2);
    fs::rename(cluster.data_dir(2), cluster.data_dir(2).with_extension("snapshot")).unwrap();
    start(&mut cluster, 2);
    stop(&mut cluster, 2);
    start_on_old_snapshot(&mut cluster, 2);
    assert_loss_is_reported_until_its_file_is_deleted(&mut cluster);
}

#[test]
fn last_eligible_replica_reports_a_directory_that_is_missing_everywhere() {
    let mut cluster = cluster_of(&[2, 3]);
    for id in [3, 2] {
        stop(&mut cluster, id);
        fs::remove_dir_all(cluster.data_dir(id).join("orders-0")).unwrap();
    }
    [3, 2].into_iter().for_each(|id| start(&mut cluster, id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster.wait_for("the report", |cluster| cluster.data_dir(2).join("possible-loss.json").exists().then_some(()));
    assert_loss_is_reported_until_its_file_is_deleted(&mut cluster);
}

/// Both files are as commit `9047c645` stores them.
#[test]
fn losses_that_an_earlier_release_has_stored_are_reported() {
    let mut cluster = cluster_of(&[2]);
    stop(&mut cluster, 2);
    let dir = cluster.data_dir(2).to_owned();
    super::delete_partition(&dir);
    fs::write(dir.join("lost-logs"), "0\n1\norders 0 0\n").unwrap();
    let stored = r#"{ "time_ms": 4102444800000, "end_offsets": { "payments-3": 17 } }"#;
    fs::write(dir.join("possible-loss.json"), stored).unwrap();
    start(&mut cluster, 2);
    let report: serde_json::Value = serde_json::from_slice(&fs::read(dir.join("possible-loss.json")).unwrap()).unwrap();
    assert_eq!(report["end_offsets"], serde_json::json!({ "orders-0": 0, "payments-3": 17 }));
}

fn assert_loss_is_reported_until_its_file_is_deleted(cluster: &mut Cluster) {
    let report = |cluster: &Cluster| cluster.try_jackdaw(&["doctor"]).unwrap_or_else(|findings| findings);
    assert!(report(cluster).contains(LOST), "{}", report(cluster));
    stop(cluster, 2);
    start(cluster, 2);
    assert!(report(cluster).contains("broker 2 may have lost records of 1 partition "), "{}", report(cluster));
    assert!(cluster.jackdaw(&["cluster", "health", "--wait", "--json"]).contains("broker 2 may have lost records"));
    let file = cluster.data_dir(2).join("possible-loss.json");
    assert!(fs::read_to_string(&file).unwrap().contains("\"orders-0\""));
    fs::remove_file(file).unwrap();
    let has_ended = |cluster: &Cluster| !report(cluster).contains("broker 2 may have lost");
    cluster.wait_for("the end of the finding", |cluster| has_ended(cluster).then_some(()));
}

#[test]
fn doctor_reports_the_records_that_the_unclean_election_of_a_snapshot_has_displaced() {
    let mut cluster = roll_back_with_a_stale_replica(0);
    stop(&mut cluster, 2);
    fs::write(cluster.data_dir(2).join("suspect-logs"), "").unwrap();
    start(&mut cluster, 2);
    elect_uncleanly(&cluster);
    cluster.wait_isr("orders", 0, &[2, 4]);
    start(&mut cluster, 3);
    let finding = |cluster: &Cluster| {
        cluster.try_jackdaw(&["doctor"]).err().filter(|report| report.contains("[unconfirmed-records-discarded]"))
    };
    assert!(cluster.wait_for("the finding", finding).contains("broker 3 has discarded records"));
    cluster.restart(3);
    cluster.wait_for("the finding after a restart", finding);
    let entries = fs::read_dir(cluster.data_dir(3)).unwrap().flatten().map(|it| it.path());
    entries.filter(|it| it.to_string_lossy().ends_with("-discarded")).for_each(|it| fs::remove_dir_all(it).unwrap());
    cluster.wait_for("the end of the finding", |cluster| finding(cluster).is_none().then_some(()));
}
