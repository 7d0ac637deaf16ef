//! A broker with two disks returns without one, which is later mounted again or replaced.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::DescribeTopicPartitionsRequest;
use jackdaw_test_support::{Cluster, ClusterOptions};

use super::COUNT;
use super::snapshots::{
    assert_records, cluster_of, crash, create_topic, elect_uncleanly, end_wait, produce, start, stop,
};
use crate::Producer;

pub(super) const ABSENT: &str = "[absent-log-directory]";

/// Gives broker 2 a second disk, which takes all its new logs. Returns that disk.
pub(super) fn add_disk(cluster: &mut Cluster, isr: &[i32]) -> PathBuf {
    let (first, second) = (cluster.data_dir(2).to_owned(), cluster.data_dir(2).with_extension("second"));
    stop(cluster, 2);
    cluster.configure(2, "log.dirs", format!("{},{}", first.display(), second.display()));
    cluster.configure(2, "cordoned.log.dirs", first.display().to_string());
    start(cluster, 2);
    cluster.wait_isr("orders", 0, isr);
    second
}

/// `orders` has `min.insync.replicas=1`, and is on the second disk of broker 2.
pub(super) fn cluster_with_orders_on_a_second_disk(replicas: &[i32]) -> (Cluster, PathBuf) {
    let mut cluster = cluster_of(replicas);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    let disk = add_disk(&mut cluster, replicas);
    move_orders(&cluster, &disk);
    (cluster, disk)
}

pub(super) fn move_orders(cluster: &Cluster, disk: &Path) {
    let to = disk.to_str().unwrap();
    cluster.jackdaw(&["log-dir", "move", "orders", "--partition", "0", "--broker", "2", "--to", to, "--yes"]);
}

pub(super) fn assert_no_loss(cluster: &Cluster, disk: &Path) {
    assert_records(cluster, &[2], 1);
    assert!(![cluster.data_dir(2), disk].iter().any(|dir| dir.join("possible-loss.json").exists()));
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

/// Restarts broker 2 with the directory that has the extension `back` at the mount point `disk`.
fn swap(cluster: &mut Cluster, disk: &Path, away: &str, back: &str) {
    stop(cluster, 2);
    fs::rename(disk, disk.with_extension(away)).unwrap();
    fs::rename(disk.with_extension(back), disk).unwrap();
    start(cluster, 2);
}

pub(super) fn eligible_replicas(cluster: &Cluster) -> Vec<i32> {
    let topics = cluster.client(1).call(0, &DescribeTopicPartitionsRequest::default()).topics;
    let orders = topics.iter().find(|it| it.name.as_ref().is_some_and(|name| name.as_str() == "orders")).unwrap();
    let partition = &orders.partitions[0];
    partition.isr_nodes.iter().chain(partition.eligible_leader_replicas.iter().flatten()).map(|id| id.0).collect()
}

/// By the metadata of broker 2: the controller lets the last eligible replica lead without its log.
pub(super) fn assert_offline(cluster: &Cluster) {
    let metadata = cluster.wait_for("the unfenced broker", |cluster| {
        cluster.metadata_of(2, Some("orders")).filter(|it| it.brokers.iter().any(|broker| broker.node_id.0 == 2))
    });
    assert_eq!(metadata.topics[0].partitions[0].leader_id.0, -1, "the outdated log leads");
}

pub(super) fn doctor(cluster: &Cluster) -> String {
    let (Ok(output) | Err(output)) = cluster.try_jackdaw(&["doctor"]);
    output
}

fn assert_doctor_names(cluster: &Cluster, broker: i32, disk: &Path) {
    let output = cluster.wait_for("the finding", |cluster| Some(doctor(cluster)).filter(|it| it.contains(ABSENT)));
    let summary = format!("broker {broker} has started without a log directory");
    let properties = fs::read_to_string(disk.with_extension("unmounted").join("meta.properties")).unwrap();
    let id = properties.lines().find_map(|line| line.strip_prefix("directory.id=")).unwrap();
    assert!(output.contains(&summary) && output.contains(&format!("{} (id {id})", disk.display())), "{output}");
}

/// Only broker 3 has the last round, and it is down.
fn assert_outdated_log_does_not_lead(mut cluster: Cluster) {
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    start(&mut cluster, 2);
    assert_offline(&cluster);
    start(&mut cluster, 3);
    // The absent directory may have still more, so it stays eligible.
    assert_eq!(eligible_replicas(&cluster), [2]);
    elect_uncleanly(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn log_that_was_replaced_while_its_disk_was_not_mounted_does_not_lead() {
    for restarts_without_either in [false, true] {
        let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
        restart_without(&mut cluster, &disk);
        cluster.wait_isr("orders", 0, &[2, 3]);
        assert!(disk.join("orders-0").exists());
        produce(&cluster);
        stop(&mut cluster, 3);
        if restarts_without_either {
            stop(&mut cluster, 2);
            let first = cluster.data_dir(2).display().to_string();
            cluster.configure(2, "log.dirs", &first);
            start(&mut cluster, 2);
            cluster.configure(2, "log.dirs", format!("{first},{}", disk.display()));
        }
        restart_with(&mut cluster, &disk);
        assert_outdated_log_does_not_lead(cluster);
    }
}

#[test]
fn outdated_log_stays_outdated_after_another_one_was_mounted() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
    fs::create_dir(disk.with_extension("second-stand-in")).unwrap();
    restart_without(&mut cluster, &disk);
    cluster.wait_isr("orders", 0, &[2, 3]);
    swap(&mut cluster, &disk, "first-stand-in", "second-stand-in");
    cluster.wait_isr("orders", 0, &[2, 3]);
    produce(&cluster);
    stop(&mut cluster, 3);
    swap(&mut cluster, &disk, "second-stand-in", "unmounted");
    swap(&mut cluster, &disk, "unmounted", "first-stand-in");
    swap(&mut cluster, &disk, "first-stand-in", "unmounted");
    assert_offline(&cluster);
    swap(&mut cluster, &disk, "unmounted", "second-stand-in");
    assert_records(&cluster, &[2], 2);
}

#[test]
fn replaced_log_does_not_lead_whatever_the_other_disk_remembers() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
    stop(&mut cluster, 3);
    restart_without(&mut cluster, &disk);
    let file = cluster.data_dir(2).join("missing-disk");
    let while_eligible = fs::read(&file).unwrap();
    start(&mut cluster, 3);
    elect_uncleanly(&cluster);
    cluster.wait_isr("orders", 0, &[2, 3]);
    stop(&mut cluster, 3);
    produce(&cluster);
    crash(&mut cluster, 2);
    fs::write(file, while_eligible).unwrap();
    let stand_in = disk.with_extension("stand-in");
    fs::rename(&disk, &stand_in).unwrap();
    fs::rename(disk.with_extension("unmounted"), &disk).unwrap();
    start(&mut cluster, 2);
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    let dirs = format!("{},{},{}", cluster.data_dir(2).display(), disk.display(), stand_in.display());
    cluster.configure(2, "log.dirs", dirs);
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 2);
}

#[test]
fn id_that_the_metadata_lacks_is_recorded_at_the_next_startup() {
    let mut cluster = cluster_of(&[2]);
    let (first, disk) = (cluster.data_dir(2).to_owned(), add_disk(&mut cluster, &[2]));
    stop(&mut cluster, 2);
    // As after a move under a controller of an earlier release.
    let saved = disk.with_extension("saved");
    assert!(Command::new("cp").arg("-a").arg(first.join("orders-0")).arg(&saved).status().unwrap().success());
    fs::rename(first.join("orders-0"), disk.join("orders-0")).unwrap();
    fs::write(disk.join("orders-0/copy-id"), "7").unwrap();
    start(&mut cluster, 2);
    produce(&cluster);
    stop(&mut cluster, 2);
    fs::rename(saved, first.join("orders-0")).unwrap();
    cluster.configure(2, "log.dirs", first.display());
    start(&mut cluster, 2);
    assert_offline(&cluster);
}

#[test]
fn copy_that_is_later_than_the_recovered_metadata_is_current() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    stop(&mut cluster, 2);
    // As after a move that the metadata has lost, and a crash before the old copy was removed.
    let (old, new) = (cluster.data_dir(2).join("orders-0"), disk.join("orders-0"));
    assert!(Command::new("cp").arg("-a").arg(&new).arg(disk.with_extension("saved")).status().unwrap().success());
    start(&mut cluster, 2);
    produce(&cluster);
    stop(&mut cluster, 2);
    fs::rename(disk.with_extension("saved"), old).unwrap();
    let recorded: i64 = fs::read_to_string(new.join("copy-id")).unwrap().lines().next().unwrap().parse().unwrap();
    fs::write(new.join("copy-id"), (recorded + 1).to_string()).unwrap();
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 2);
    assert!(![cluster.data_dir(2), &disk].iter().any(|dir| dir.join("possible-loss.json").exists()));
}

#[test]
fn records_missing_in_the_copy_that_a_move_has_replaced_are_no_loss() {
    let mut cluster = cluster_of(&[2]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    let disk = add_disk(&mut cluster, &[2]);
    let (first, saved) = (cluster.data_dir(2).to_owned(), disk.with_extension("saved"));
    stop(&mut cluster, 2);
    assert!(Command::new("cp").arg("-a").arg(first.join("orders-0")).arg(&saved).status().unwrap().success());
    start(&mut cluster, 2);
    move_orders(&cluster, &disk);
    stop(&mut cluster, 2);
    // As after a power failure before the old copy was removed, which then ends below its high watermark.
    fs::rename(saved, first.join("orders-0")).unwrap();
    fs::write(first.join("suspect-logs"), "0\n1\norders 0 0\n").unwrap();
    start(&mut cluster, 2);
    assert_no_loss(&cluster, &disk);
}

#[test]
fn outdated_log_does_not_hide_the_loss_of_the_current_one() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=2"]);
    restart_without(&mut cluster, &disk);
    cluster.wait_isr("orders", 0, &[2, 3]);
    produce(&cluster);
    stop(&mut cluster, 3);
    stop(&mut cluster, 2);
    let stand_in = disk.with_extension("stand-in");
    fs::rename(&disk, &stand_in).unwrap();
    fs::rename(disk.with_extension("unmounted"), &disk).unwrap();
    fs::remove_dir_all(stand_in.join("orders-0")).unwrap();
    let dirs = format!("{},{},{}", cluster.data_dir(2).display(), disk.display(), stand_in.display());
    cluster.configure(2, "log.dirs", dirs);
    start(&mut cluster, 2);
    assert_offline(&cluster);
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn outdated_log_of_a_suspect_replica_is_not_compared_without_an_operator() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
    restart_without(&mut cluster, &disk);
    cluster.wait_isr("orders", 0, &[2, 3]);
    stop(&mut cluster, 3);
    produce(&cluster);
    stop(&mut cluster, 2);
    fs::write(disk.join("suspect-logs"), "").unwrap();
    start(&mut cluster, 2);
    cluster.wait_for("an empty ELR", |cluster| eligible_replicas(cluster).is_empty().then_some(()));
    swap(&mut cluster, &disk, "stand-in", "unmounted");
    start(&mut cluster, 3);
    let logs = cluster.wait_for("the reports", |cluster| {
        let output = cluster.jackdaw(&["topic", "elect", "orders", "--unclean", "--dry-run"]);
        (output.matches("end offset").count() == 2 || output.contains("nothing to elect")).then_some(output)
    });
    assert!(logs.contains("an absent disk may have a newer log"), "{logs}");
    swap(&mut cluster, &disk, "unmounted", "stand-in");
    elect_uncleanly(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

/// Moves `orders` off the failed first disk of broker 2, produces a round, and stops the other replicas.
fn move_off_a_failed_disk(replicas: &[i32]) -> (Cluster, PathBuf) {
    let mut cluster = cluster_of(replicas);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    create_topic(&cluster, "vanishing", &[2]);
    let disk = add_disk(&mut cluster, replicas);
    replicas[1..].iter().for_each(|id| stop(&mut cluster, *id));
    cluster.produce("vanishing", 0, &Batch::of(["record"]));
    fs::remove_dir_all(cluster.data_dir(2).join("vanishing-0")).unwrap();
    cluster.wait_for("the failure of the disk", |cluster| {
        cluster.try_produce("vanishing", 0, -1, &Batch::of(["record"]));
        let (Ok(output) | Err(output)) = cluster.try_jackdaw(&["log-dir", "list"]);
        output.contains("offline").then_some(())
    });
    move_orders(&cluster, &disk);
    replicas[1..].iter().for_each(|id| start(&mut cluster, *id));
    cluster.wait_isr("orders", 0, replicas);
    produce(&cluster);
    replicas[1..].iter().for_each(|id| stop(&mut cluster, *id));
    (cluster, disk)
}

#[test]
fn copy_that_a_move_has_left_on_a_failed_disk_does_not_lead() {
    let (mut cluster, disk) = move_off_a_failed_disk(&[2, 3]);
    restart_without(&mut cluster, &disk);
    assert_outdated_log_does_not_lead(cluster);
}

#[test]
fn loss_of_a_moved_log_is_remembered_while_the_disk_with_its_outdated_copy_is_absent() {
    let (mut cluster, disk) = move_off_a_failed_disk(&[2, 3]);
    stop(&mut cluster, 2);
    let (failed, old) = (cluster.data_dir(2).to_owned(), disk.with_extension("failed"));
    // The metadata log stays.
    fs::create_dir(&old).unwrap();
    let swap_failed_disk = |from: &Path, to: &Path| {
        let names = fs::read_dir(from).unwrap().map(|entry| entry.unwrap().file_name()).filter(|it| it != "quorum");
        Vec::from_iter(names).iter().for_each(|name| fs::rename(from.join(name), to.join(name)).unwrap());
    };
    swap_failed_disk(&failed, &old);
    fs::remove_dir_all(disk.join("orders-0")).unwrap();
    start(&mut cluster, 2);
    stop(&mut cluster, 2);
    cluster.configure(2, "log.dirs", format!("{},{},{}", failed.display(), disk.display(), old.display()));
    start(&mut cluster, 2);
    assert_offline(&cluster);
    start(&mut cluster, 3);
    elect_uncleanly(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn outdated_copy_does_not_lead_on_a_disk_that_cannot_record_the_absent_one() {
    let (mut cluster, disk) = move_off_a_failed_disk(&[2]);
    stop(&mut cluster, 2);
    let first = cluster.data_dir(2).to_owned();
    cluster.configure(2, "log.dirs", first.display());
    let obstacle = first.join("missing-disk.tmp");
    fs::create_dir(&obstacle).unwrap();
    start(&mut cluster, 2);
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    fs::remove_dir(obstacle).unwrap();
    start(&mut cluster, 2);
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    cluster.configure(2, "log.dirs", format!("{},{}", first.display(), disk.display()));
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 2);
}

#[test]
fn only_replica_with_an_outdated_copy_waits_for_its_disk() {
    let (mut cluster, disk) = move_off_a_failed_disk(&[2]);
    restart_without(&mut cluster, &disk);
    assert_offline(&cluster);
    assert_doctor_names(&cluster, 2, &disk);
    restart_with(&mut cluster, &disk);
    assert_records(&cluster, &[2], 2);
    // Its log could be on the directory that stood in for the disk.
    cluster.jackdaw(&["topic", "delete", "vanishing", "--yes"]);
    cluster.wait_for("the end of the finding", |cluster| (!doctor(cluster).contains(ABSENT)).then_some(()));
}

#[test]
fn only_replica_serves_its_outdated_copy_once_an_operator_gives_up_the_disk() {
    let (mut cluster, disk) = move_off_a_failed_disk(&[2]);
    restart_without(&mut cluster, &disk);
    stop(&mut cluster, 2);
    let acceptance = cluster.data_dir(2).join("accept-outdated-logs");
    fs::write(&acceptance, "").unwrap();
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 1);
    let reports =
        [cluster.data_dir(2), &disk].map(|dir| fs::read_to_string(dir.join("possible-loss.json")).unwrap_or_default());
    assert!(reports.concat().contains("orders-0") && !acceptance.exists(), "{reports:?}");
    stop(&mut cluster, 2);
    start(&mut cluster, 2);
    assert_records(&cluster, &[2], 2);
}

#[test]
fn outdated_log_that_an_operator_accepts_wins_an_unclean_election_against_a_shorter_one() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2, 3]);
    stop(&mut cluster, 3);
    produce(&cluster);
    let (first, saved) = (cluster.data_dir(2).to_owned(), disk.with_extension("saved"));
    stop(&mut cluster, 2);
    assert!(Command::new("cp").arg("-a").arg(disk.join("orders-0")).arg(&saved).status().unwrap().success());
    cluster.configure(2, "cordoned.log.dirs", "");
    start(&mut cluster, 2);
    move_orders(&cluster, &first);
    move_orders(&cluster, &disk);
    stop(&mut cluster, 2);
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(saved, first.join("orders-0")).unwrap();
    start(&mut cluster, 2);
    assert_offline(&cluster);
    stop(&mut cluster, 2);
    fs::write(first.join("accept-outdated-logs"), "").unwrap();
    start(&mut cluster, 2);
    let report = cluster.wait_for("the report", |_| {
        [&first, &disk].iter().find_map(|dir| fs::read_to_string(dir.join("possible-loss.json")).ok())
    });
    let report: String = report.split_whitespace().collect();
    assert!(report.contains(&format!("\"orders-0\":{}", 2 * COUNT)), "{report}");
    start(&mut cluster, 3);
    assert_offline(&cluster);
    elect_uncleanly(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn copy_that_a_crash_has_left_of_a_moved_log_does_not_lead() {
    let mut cluster = cluster_of(&[2, 3]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    let disk = add_disk(&mut cluster, &[2, 3]);
    let (old, saved) = (cluster.data_dir(2).join("orders-0"), disk.with_extension("saved"));
    assert!(Command::new("cp").arg("-a").arg(&old).arg(&saved).status().unwrap().success());
    move_orders(&cluster, &disk);
    produce(&cluster);
    stop(&mut cluster, 3);
    stop(&mut cluster, 2);
    fs::rename(saved, old).unwrap();
    fs::remove_dir_all(&disk).unwrap();
    start(&mut cluster, 2);
    assert_outdated_log_does_not_lead(cluster);
}

#[test]
fn election_fails_while_the_only_log_is_on_a_missing_disk() {
    let mut cluster = ClusterOptions::nodes(1).start();
    let (first, disk) = (cluster.data_dir(1).to_owned(), cluster.data_dir(1).with_extension("second"));
    cluster.configure(1, "log.dirs", format!("{},{}", first.display(), disk.display()));
    cluster.configure(1, "cordoned.log.dirs", first.display().to_string());
    cluster.restart(1);
    create_topic(&cluster, "orders", &[1]);
    cluster.produce("orders", 0, &Batch::of(["record"]));
    cluster.stop(1);
    fs::rename(&disk, disk.with_extension("unmounted")).unwrap();
    start(&mut cluster, 1);
    assert_doctor_names(&cluster, 1, &disk);
    cluster.wait_for("a dry run that elects nothing", |cluster| {
        let output = cluster.jackdaw(&["topic", "elect", "orders", "--unclean", "--dry-run"]);
        output.contains("would elect leaders of 0 partitions").then_some(())
    });
    let error = cluster.try_jackdaw(&["topic", "elect", "orders", "--unclean", "--yes"]).unwrap_err();
    assert!(error.contains("orders-0 still has no leader"), "{error}");
}

#[test]
fn second_absence_of_a_disk_reports_no_loss() {
    let (mut cluster, disk) = cluster_with_orders_on_a_second_disk(&[2]);
    restart_without(&mut cluster, &disk);
    swap(&mut cluster, &disk, "hidden", "unmounted");
    create_topic(&cluster, "payments", &[2]);
    cluster.produce("payments", 0, &Producer::new(&cluster).batch(0, 1));
    swap(&mut cluster, &disk, "unmounted", "hidden");
    swap(&mut cluster, &disk, "hidden", "unmounted");
    assert_no_loss(&cluster, &disk);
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
        assert_no_loss(&cluster, &disk);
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
