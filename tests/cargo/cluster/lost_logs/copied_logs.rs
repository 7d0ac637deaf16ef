//! An operator copies or moves a partition's directory to another disk of its broker.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Cluster, requests};

use super::missing_disks::{
    ABSENT, add_disk, assert_no_loss, assert_offline, cluster_with_orders_on_a_second_disk, doctor, move_orders,
};
use super::snapshots::{assert_records, cluster_of, crash, produce, start, stop};
use super::{COUNT, forget_high_watermarks};

fn copy_orders(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    if to.join("orders-0").exists() {
        fs::remove_dir_all(to.join("orders-0")).unwrap();
    }
    assert!(Command::new("cp").arg("-a").arg(from.join("orders-0")).arg(to).status().unwrap().success());
}

/// Starts broker 2 with its first disk and these.
fn start_with(cluster: &mut Cluster, disks: &[&Path]) {
    let first = cluster.data_dir(2).display().to_string();
    cluster.configure(2, "log.dirs", disks.iter().fold(first, |all, dir| format!("{all},{}", dir.display())));
    start(cluster, 2);
}

fn has_loss_report(cluster: &Cluster, disk: &Path) -> bool {
    [cluster.data_dir(2), disk].iter().any(|dir| dir.join("possible-loss.json").exists())
}

/// As after a shutdown of an earlier release.
fn remove_log_ends(cluster: &Cluster, disk: &Path) {
    [cluster.data_dir(2), disk].iter().for_each(|dir| fs::remove_file(dir.join("log-ends.json")).unwrap());
}

/// Broker 2 runs with two rounds on the first of the returned disks. The second is not in use, and has a copy of one round.
fn cluster_with_an_old_copy(replicas: &[i32]) -> (Cluster, PathBuf, PathBuf) {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(replicas);
    let other = disk.with_extension("other");
    stop(&mut cluster, 2);
    copy_orders(&disk, &other);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, replicas);
    produce(&cluster);
    (cluster, disk, other)
}

#[test]
fn log_that_an_operator_has_moved_off_a_removed_disk_is_current() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    stop(&mut cluster, 2);
    let first = cluster.data_dir(2).to_owned();
    fs::rename(disk.join("orders-0"), first.join("orders-0")).unwrap();
    cluster.configure(2, "log.dirs", first.display());
    start(&mut cluster, 2);
    assert_no_loss(&cluster, &disk);
}

#[test]
fn log_that_an_operator_has_copied_to_another_disk_replaces_the_original() {
    for is_new_disk in [true, false] {
        let mut cluster = cluster_of(&[2]);
        let disk = add_disk(&mut cluster, &[2]);
        move_orders(&cluster, &disk);
        let (first, other) = (cluster.data_dir(2).display().to_string(), disk.with_extension("other"));
        let with = |dirs: &[&Path]| dirs.iter().fold(first.clone(), |all, dir| format!("{all},{}", dir.display()));
        stop(&mut cluster, 2);
        fs::create_dir(&other).unwrap();
        if !is_new_disk {
            cluster.configure(2, "log.dirs", with(&[&disk, &other]));
            start(&mut cluster, 2);
            stop(&mut cluster, 2);
        }
        assert!(Command::new("cp").arg("-a").arg(disk.join("orders-0")).arg(&other).status().unwrap().success());
        cluster.configure(2, "log.dirs", with(&[&other]));
        start(&mut cluster, 2);
        produce(&cluster);
        stop(&mut cluster, 2);
        cluster.configure(2, "log.dirs", with(&[&disk]));
        start(&mut cluster, 2);
        assert_offline(&cluster);
        stop(&mut cluster, 2);
        cluster.configure(2, "log.dirs", with(&[&other]));
        start(&mut cluster, 2);
        assert_records(&cluster, &[2], 2);
    }
}

#[test]
fn old_copy_of_an_only_replica_waits_for_the_disk_of_its_original() {
    for end_run in [stop, crash] {
        let (mut cluster, disk, other) = cluster_with_an_old_copy(&[2]);
        end_run(&mut cluster, 2);
        for end_wait in [stop, crash, stop] {
            start_with(&mut cluster, &[&other]);
            assert_offline(&cluster);
            cluster.wait_for("the finding", |cluster| doctor(cluster).contains(ABSENT).then_some(()));
            end_wait(&mut cluster, 2);
        }
        start_with(&mut cluster, &[&other, &disk]);
        assert_records(&cluster, &[2], 2);
        assert!(!has_loss_report(&cluster, &other) && !has_loss_report(&cluster, &disk));
    }
}

#[test]
fn old_copy_leads_once_an_operator_has_copied_the_original_again() {
    let (mut cluster, disk, other) = cluster_with_an_old_copy(&[2]);
    stop(&mut cluster, 2);
    start_with(&mut cluster, &[&other]);
    stop(&mut cluster, 2);
    copy_orders(&disk, &other);
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 2);
    assert!(!has_loss_report(&cluster, &other));
    crash(&mut cluster, 2);
    start_with(&mut cluster, &[&disk]);
    assert_offline(&cluster);
}

#[test]
fn old_copy_that_an_operator_accepts_is_reported() {
    let (mut cluster, _, other) = cluster_with_an_old_copy(&[2]);
    stop(&mut cluster, 2);
    fs::write(other.join("accept-outdated-logs"), "").unwrap();
    start_with(&mut cluster, &[&other]);
    assert_records(&cluster, &[2], 1);
    assert!(has_loss_report(&cluster, &other), "it is not reported");
    crash(&mut cluster, 2);
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 2);
}

#[test]
fn old_copy_that_replaces_a_log_on_a_disk_that_was_in_use_before_waits() {
    for end_run in [stop, crash] {
        let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
        let other = disk.with_extension("other");
        stop(&mut cluster, 2);
        copy_orders(&disk, &other);
        start_with(&mut cluster, &[&other]);
        stop(&mut cluster, 2);
        copy_orders(&other, &disk);
        start(&mut cluster, 2);
        produce(&cluster);
        for _ in 0..2 {
            end_run(&mut cluster, 2);
            start_with(&mut cluster, &[&disk]);
            assert_offline(&cluster);
        }
        stop(&mut cluster, 2);
        start_with(&mut cluster, &[&other]);
        assert_records(&cluster, &[2], 2);
    }
}

#[test]
fn moved_log_is_not_taken_for_a_copy_at_a_later_startup_without_another_disk() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    stop(&mut cluster, 2);
    fs::rename(disk.join("orders-0"), cluster.data_dir(2).join("orders-0")).unwrap();
    start(&mut cluster, 2);
    crash(&mut cluster, 2);
    start_with(&mut cluster, &[]);
    assert_no_loss(&cluster, &disk);
}

/// Broker 2 is down. Four records were deleted on the first of the returned disks, and the second has a copy from before that.
fn cluster_with_a_copy_of_deleted_records() -> (Cluster, PathBuf, PathBuf) {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    let other = disk.with_extension("other");
    stop(&mut cluster, 2);
    copy_orders(&disk, &other);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2]);
    cluster.jackdaw(&["topic", "trim", "orders", "-o", "4", "--yes"]);
    stop(&mut cluster, 2);
    (cluster, disk, other)
}

fn log_start_offset(cluster: &Cluster) -> i64 {
    // Waits for the leader.
    produce(cluster);
    requests::list_offset(&mut cluster.client(2), "orders", 0, -2)
}

#[test]
fn copy_with_records_that_were_deleted_from_its_original_waits() {
    let (mut cluster, disk, other) = cluster_with_a_copy_of_deleted_records();
    start_with(&mut cluster, &[&other]);
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    copy_orders(&disk, &other);
    start(&mut cluster, 2);
    assert_eq!((log_start_offset(&cluster), has_loss_report(&cluster, &other)), (4, false));
}

#[test]
fn copy_that_restores_the_first_records_of_a_deleted_original_keeps_them_and_is_reported() {
    for has_log_ends in [true, false] {
        let (mut cluster, disk, other) = cluster_with_a_copy_of_deleted_records();
        fs::remove_dir_all(disk.join("orders-0")).unwrap();
        if !has_log_ends {
            remove_log_ends(&cluster, &disk);
        }
        start_with(&mut cluster, &[&other, &disk]);
        assert_eq!(log_start_offset(&cluster), 0);
        assert!(has_loss_report(&cluster, &other) || has_loss_report(&cluster, &disk));
    }
}

#[test]
fn copy_with_earlier_records_than_its_present_original_becomes_a_stray() {
    let (mut cluster, disk, other) = cluster_with_a_copy_of_deleted_records();
    start_with(&mut cluster, &[&other, &disk]);
    assert_eq!(log_start_offset(&cluster), 4);
    let mut names = fs::read_dir(&other).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    assert!(names.any(|name| name.starts_with("orders-0.") && name.ends_with("-stray")));
}

#[test]
fn copy_that_starts_later_does_not_replace_its_present_original() {
    let (mut cluster, disk, other) = cluster_with_a_copy_of_deleted_records();
    // Startup then takes the complete log for the original, and the other for an incomplete copy.
    let incomplete = disk.with_extension("incomplete");
    copy_orders(&disk, &incomplete);
    copy_orders(&other, &disk);
    fs::remove_file(disk.join("log-start-offset-checkpoint")).unwrap();
    start_with(&mut cluster, &[&incomplete, &disk]);
    assert_eq!(log_start_offset(&cluster), 0);
}

#[test]
fn copy_that_reaches_the_checkpoint_of_an_original_that_has_crashed_is_reported() {
    let (mut cluster, disk, other) = cluster_with_an_old_copy(&[2]);
    crash(&mut cluster, 2);
    forget_high_watermarks(&disk);
    fs::remove_dir_all(disk.join("orders-0")).unwrap();
    start_with(&mut cluster, &[&disk, &other]);
    produce(&cluster);
    assert!(has_loss_report(&cluster, &other) || has_loss_report(&cluster, &disk), "it is not reported");
}

#[test]
fn original_of_a_log_that_was_moved_by_hand_is_outdated_when_it_returns() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    let (other, saved) = (disk.with_extension("other"), disk.with_extension("saved"));
    stop(&mut cluster, 2);
    copy_orders(&disk, &other);
    fs::rename(disk.join("orders-0"), &saved).unwrap();
    start_with(&mut cluster, &[&disk, &other]);
    produce(&cluster);
    crash(&mut cluster, 2);
    fs::rename(saved, disk.join("orders-0")).unwrap();
    start_with(&mut cluster, &[&disk]);
    assert_offline(&cluster);
}

#[test]
fn log_without_its_recovery_point_checkpoint_is_not_taken_for_a_copy() {
    let mut cluster = cluster_of(&[2]);
    let disk = add_disk(&mut cluster, &[2]);
    crash(&mut cluster, 2);
    fs::remove_file(cluster.data_dir(2).join("recovery-point-offset-checkpoint")).unwrap();
    start_with(&mut cluster, &[]);
    assert_no_loss(&cluster, &disk);
}

#[test]
fn copy_that_lacks_a_segment_waits_for_its_original() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "segment.bytes=1048576"]);
    // The command does not wait for broker 2.
    stop(&mut cluster, 2);
    start(&mut cluster, 2);
    for _ in 0..4 {
        cluster.produce("orders", 0, &Batch::of(["x".repeat(600_000)]));
    }
    stop(&mut cluster, 2);
    let other = disk.with_extension("other");
    copy_orders(&disk, &other);
    let second_segment = format!("{:020}.", COUNT + 1);
    for entry in fs::read_dir(other.join("orders-0")).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        if name.starts_with(&second_segment) || name.starts_with("segment-list") {
            fs::remove_file(entry.path()).unwrap();
        }
    }
    start_with(&mut cluster, &[&other]);
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    start_with(&mut cluster, &[&other, &disk]);
    produce(&cluster);
    assert_eq!(requests::texts(&mut cluster.client(2), "orders", 0).len(), 2 * COUNT + 4);
    assert!(!has_loss_report(&cluster, &other) && !has_loss_report(&cluster, &disk));
}

#[test]
fn old_copy_without_an_id_on_a_disk_that_has_crashed_is_reported() {
    let mut cluster = cluster_of(&[2]);
    let disk = add_disk(&mut cluster, &[2]);
    let (first, other) = (cluster.data_dir(2).to_owned(), disk.with_extension("other"));
    stop(&mut cluster, 2);
    copy_orders(&first, &other);
    fs::rename(first.join("orders-0"), disk.join("orders-0")).unwrap();
    start(&mut cluster, 2);
    produce(&cluster);
    crash(&mut cluster, 2);
    copy_orders(&other, cluster.data_dir(2));
    start_with(&mut cluster, &[]);
    assert_records(&cluster, &[2], 1);
    assert!(has_loss_report(&cluster, &other), "it is not reported");
}

#[test]
fn old_copy_of_a_deleted_original_does_not_lead_while_another_replica_can_return() {
    for has_log_ends in [true, false] {
        let (mut cluster, disk, other) = cluster_with_an_old_copy(&[2, 3]);
        cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=2"]);
        [3, 2].into_iter().for_each(|id| stop(&mut cluster, id));
        fs::remove_dir_all(disk.join("orders-0")).unwrap();
        if !has_log_ends {
            remove_log_ends(&cluster, &disk);
        }
        start_with(&mut cluster, &[&disk, &other]);
        assert_offline(&cluster);
        start(&mut cluster, 3);
        assert_records(&cluster, &[2, 3], 2);
    }
}
