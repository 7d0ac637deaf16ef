//! A snapshot from the last seconds of a running broker looks like a crash, so with `crash.leader.election.wait.ms` a crashed
//! replica waits while another one may have more.

use std::fs;
use std::process::Command;

use jackdaw_test_support::messages::BrokerId;
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::{Cluster, ClusterOptions, requests};

use super::missing_disks::eligible_replicas;
use super::{COUNT, forget_high_watermarks, hide_rollback, leader};
use crate::{Producer, expected, texts};

/// A controller, and a topic with `COUNT` records on `replicas`, which are numbered from 2.
pub(super) fn cluster_of(replicas: &[i32]) -> Cluster {
    let cluster = empty_cluster_of(replicas);
    produce(&cluster);
    cluster
}

fn empty_cluster_of(replicas: &[i32]) -> Cluster {
    let options = ClusterOptions::nodes(1).and_brokers(replicas.len() as i32).set("min.insync.replicas", 2);
    let mut cluster = options.set("crash.leader.election.wait.ms", 300_000).start();
    replicas.iter().for_each(|id| cluster.launch(*id));
    replicas.iter().for_each(|id| wait_active(&cluster, *id, true));
    create_topic(&cluster, "orders", replicas);
    cluster
}

pub(crate) fn create_topic(cluster: &Cluster, name: &str, replicas: &[i32]) {
    let mut create = requests::create_request(name, -1, &[]);
    create.topics[0].replication_factor = -1;
    let ids = replicas.iter().copied().map(BrokerId).collect();
    create.topics[0].assignments = vec![CreatableReplicaAssignment::default().with_broker_ids(ids)];
    assert_eq!(cluster.client(1).call(7, &create).topics[0].error_code, 0);
    let mut isr = replicas.to_vec();
    isr.sort_unstable();
    cluster.wait_isr(name, 0, &isr);
}

pub(super) fn produce(cluster: &Cluster) {
    let producer = Producer::new(cluster);
    for number in 0..COUNT {
        cluster.produce("orders", 0, &producer.batch(number, 1));
    }
}

fn produce_uncommitted(cluster: &Cluster) {
    let batch = Producer::new(cluster).batch(0, 1);
    cluster
        .wait_for("an append", |cluster| cluster.try_produce("orders", 0, 1, &batch).filter(|it| it.error_code == 0));
}

fn wait_active(cluster: &Cluster, id: i32, is_active: bool) {
    cluster.wait_for("the broker's state", |cluster| {
        (cluster.metadata_of(1, None)?.brokers.iter().any(|it| it.node_id.0 == id) == is_active).then_some(())
    });
}

/// Lets a crashed replica lead alone from now on.
pub(super) fn end_wait(cluster: &Cluster) {
    cluster.jackdaw(&["config", "set", "--all-brokers", "crash.leader.election.wait.ms=1"]);
}

fn wait_eligible(cluster: &Cluster, ids: &[i32]) {
    cluster.wait_for("the confirmed ISR", |cluster| (eligible_replicas(cluster) == ids).then_some(()));
}

fn wait_until_awaited(cluster: &Cluster, id: i32) {
    cluster.wait_for("the awaited broker's name", |cluster| {
        let report = cluster.try_jackdaw(&["cluster", "health"]).err()?;
        report.contains(&format!("waits for the logs of broker {id}")).then_some(())
    });
}

pub(super) fn elect_uncleanly(cluster: &Cluster) {
    cluster.wait_for("the election", |cluster| {
        cluster.try_jackdaw(&["topic", "elect", "orders", "--unclean", "--yes"]).ok()
    });
}

/// A snapshot waits beside a longer log that is not eligible, which only an operator can elect.
pub(super) fn elect_longer_log(cluster: &Cluster) {
    assert_eq!(leader(cluster), Some(-1), "the snapshot leads");
    elect_uncleanly(cluster);
}

pub(super) fn start(cluster: &mut Cluster, id: i32) {
    cluster.start_node(id);
    wait_active(cluster, id, true);
}

pub(super) fn stop(cluster: &mut Cluster, id: i32) {
    cluster.stop(id);
    wait_active(cluster, id, false);
}

pub(super) fn crash(cluster: &mut Cluster, id: i32) {
    cluster.kill(id);
    wait_active(cluster, id, false);
}

/// Stops the broker with current checkpoints, so that its next startup is that after a crash.
fn crash_after_a_checkpoint(cluster: &mut Cluster, id: i32) {
    stop(cluster, id);
    fs::remove_file(cluster.data_dir(id).join(".kafka_cleanshutdown")).unwrap();
}

fn crash_before_a_checkpoint(cluster: &mut Cluster, id: i32) {
    crash(cluster, id);
    forget_high_watermarks(cluster.data_dir(id));
}

/// Stops the broker, and copies its disk without the mark of the clean shutdown.
pub(super) fn take_snapshot(cluster: &mut Cluster, id: i32) {
    stop(cluster, id);
    let snapshot = cluster.data_dir(id).with_extension("snapshot");
    assert!(Command::new("cp").arg("-a").arg(cluster.data_dir(id)).arg(&snapshot).status().unwrap().success());
    fs::remove_file(snapshot.join(".kafka_cleanshutdown")).unwrap();
}

fn restore_snapshot(cluster: &Cluster, id: i32) {
    hide_rollback(cluster.data_dir(id), &cluster.data_dir(id).with_extension("snapshot"));
    fs::remove_dir_all(cluster.data_dir(id)).unwrap();
    fs::rename(cluster.data_dir(id).with_extension("snapshot"), cluster.data_dir(id)).unwrap();
}

fn start_on_snapshot(cluster: &mut Cluster, id: i32) {
    restore_snapshot(cluster, id);
    start(cluster, id);
}

pub(super) fn assert_records(cluster: &Cluster, isr: &[i32], rounds: usize) {
    cluster.wait_isr("orders", 0, isr);
    // Commits whatever the leader has.
    produce(cluster);
    let served = requests::texts(&mut cluster.client(cluster.leader("orders", 0)), "orders", 0);
    assert_eq!(served, vec![expected(COUNT); rounds + 1].concat());
}

#[test]
fn snapshot_waits_for_the_eligible_replica_although_a_stale_one_runs() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    crash(&mut cluster, 4);
    produce(&cluster);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3]);
    produce(&cluster);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 4);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 3);
}

/// Broker 4 crashes `later_rounds` after a snapshot of broker 2, and only broker 3 has the last round. Returns while 3 is down.
pub(super) fn roll_back_with_a_stale_replica(later_rounds: usize) -> Cluster {
    roll_back(cluster_of(&[2, 3, 4]), later_rounds, [crash_before_a_checkpoint; 2])
}

/// The same, with a choice of how brokers 4 and 3 end.
fn roll_back(
    mut cluster: Cluster,
    later_rounds: usize,
    [end_stale, end_eligible]: [fn(&mut Cluster, i32); 2],
) -> Cluster {
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    (0..later_rounds).for_each(|_| produce(&cluster));
    end_stale(&mut cluster, 4);
    produce(&cluster);
    end_eligible(&mut cluster, 3);
    crash(&mut cluster, 2);
    start(&mut cluster, 4);
    start_on_snapshot(&mut cluster, 2);
    cluster
}

#[test]
fn snapshot_waits_for_the_eligible_replica_although_a_stale_one_has_the_same_log() {
    let mut cluster = roll_back_with_a_stale_replica(0);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    wait_until_awaited(&cluster, 3);
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn stale_replica_that_continues_a_snapshot_waits_for_the_eligible_one() {
    let mut cluster = roll_back_with_a_stale_replica(1);
    assert_eq!(leader(&cluster), Some(-1), "the stale replica leads");
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 3);
}

fn assert_snapshot_waits(ends: [fn(&mut Cluster, i32); 2]) {
    let mut cluster = roll_back(cluster_of(&[2, 3, 4]), 0, ends);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    wait_until_awaited(&cluster, 3);
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn snapshot_waits_for_an_eligible_replica_that_has_shut_down() {
    assert_snapshot_waits([crash, stop]);
}

#[test]
fn stale_replica_that_has_not_crashed_does_not_confirm_a_snapshot() {
    assert_snapshot_waits([stop, crash]);
}

/// Only brokers 2 and 3 had the last round, and 2 has an earlier snapshot. Both are down; 3 has waited for 2.
fn cluster_with_a_stopped_waiting_replica() -> Cluster {
    let mut cluster = cluster_of(&[2, 3, 4]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    stop(&mut cluster, 4);
    produce(&cluster);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    [4, 3].into_iter().for_each(|id| start(&mut cluster, id));
    stop(&mut cluster, 3);
    cluster
}

#[test]
fn snapshot_waits_for_the_replica_that_has_waited_for_it() {
    let mut cluster = cluster_with_a_stopped_waiting_replica();
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    wait_until_awaited(&cluster, 3);
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 2);
}

/// All brokers are down. Only 3 has the last round, above its checkpointed high watermark, and 2 is rolled back.
fn cluster_with_one_complete_log() -> Cluster {
    let mut cluster = cluster_of(&[2, 3, 4]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    stop(&mut cluster, 4);
    produce(&cluster);
    [3, 2].into_iter().for_each(|id| crash_before_a_checkpoint(&mut cluster, id));
    restore_snapshot(&cluster, 2);
    cluster
}

#[test]
fn snapshot_waits_beside_a_longer_log_that_returns_as_suspect() {
    let mut cluster = cluster_with_one_complete_log();
    fs::write(cluster.data_dir(3).join("suspect-logs"), "").unwrap();
    [4, 2, 3].into_iter().for_each(|id| start(&mut cluster, id));
    elect_longer_log(&cluster);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn snapshot_yields_to_a_longer_log_whose_broker_restarts_during_the_election() {
    let mut cluster = cluster_with_one_complete_log();
    start(&mut cluster, 3);
    cluster.launch(2);
    cluster.wait_for("the listener of broker 2", |cluster| cluster.metadata_of(2, None));
    stop(&mut cluster, 3);
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn only_eligible_snapshot_waits_for_a_longer_log_whose_broker_stops_during_the_wait() {
    stop_the_longest_log_during_the_wait(0);
}

#[test]
fn only_eligible_snapshot_does_not_yield_to_the_second_longest_log() {
    stop_the_longest_log_during_the_wait(1);
}

/// Broker 4 has `extra_rounds` more than the snapshot on broker 2, and broker 3 one more than that.
fn stop_the_longest_log_during_the_wait(extra_rounds: u8) {
    let mut cluster = cluster_of(&[2, 3, 4]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    for _ in 0..extra_rounds {
        produce(&cluster);
    }
    crash_before_a_checkpoint(&mut cluster, 4);
    produce(&cluster);
    crash_before_a_checkpoint(&mut cluster, 3);
    wait_eligible(&cluster, &[2]);
    crash_before_a_checkpoint(&mut cluster, 2);
    restore_snapshot(&cluster, 2);
    [3, 4, 2].into_iter().for_each(|id| start(&mut cluster, id));
    stop(&mut cluster, 3);
    start(&mut cluster, 3);
    elect_longer_log(&cluster);
    assert_records(&cluster, &[2, 3, 4], (2 + extra_rounds).into());
}

#[test]
fn snapshot_waits_for_a_waiting_replica_that_returns_with_a_failed_disk() {
    let mut cluster = cluster_with_a_stopped_waiting_replica();
    let disk = cluster.data_dir(3).to_owned();
    fs::rename(&disk, disk.with_extension("failed")).unwrap();
    fs::write(&disk, "").unwrap();
    cluster.configure(3, "log.dirs", format!("{0}-second,{0}", disk.display()));
    start(&mut cluster, 3);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    stop(&mut cluster, 3);
    fs::remove_file(&disk).unwrap();
    fs::rename(disk.with_extension("failed"), &disk).unwrap();
    cluster.configure(3, "log.dirs", disk.display().to_string());
    start(&mut cluster, 3);
    elect_longer_log(&cluster);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn waiting_replica_leads_after_a_restart_if_the_awaited_one_is_suspect() {
    let mut cluster = cluster_with_a_stopped_waiting_replica();
    start(&mut cluster, 3);
    fs::write(cluster.data_dir(2).with_extension("snapshot").join("suspect-logs"), "").unwrap();
    start_on_snapshot(&mut cluster, 2);
    assert_records(&cluster, &[2, 3, 4], 2);
}

/// The file is as commit `b94ff0f4` stores it.
#[test]
fn stored_suspension_is_resumed_only_in_its_leader_epoch_and_with_the_same_log() {
    let mut cluster = cluster_of(&[2, 3]);
    end_wait(&cluster);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    // Like a suspension, this removes broker 3 from the ELR.
    fs::write(cluster.data_dir(3).join("suspect-logs"), "").unwrap();
    start(&mut cluster, 3);
    cluster.wait_for("the verdict's end", |it| (!it.data_dir(3).join("suspect-logs").exists()).then_some(()));
    let (topic, file) =
        (requests::topic_id(&mut cluster.client(1), "orders"), cluster.data_dir(3).join("suspended-replicas"));
    let (id, epoch) = (topic.topic_id, topic.partitions[0].leader_epoch);
    for (epoch, end, eligible) in [(epoch - 1, COUNT, false), (epoch, COUNT + 1, false), (epoch, COUNT, true)] {
        stop(&mut cluster, 3);
        let replica = format!(r#"{{"topic_id":"{id}","partition":0,"leader_epoch":{epoch},"end_offset":{end}}}"#);
        fs::write(&file, format!(r#"{{"has_lost_records":false,"replicas":[{replica}]}}"#)).unwrap();
        start(&mut cluster, 3);
        cluster.wait_for("the file's removal", |_| (!file.exists()).then_some(()));
        assert_eq!(eligible_replicas(&cluster).contains(&3), eligible);
    }
    cluster.wait_isr("orders", 0, &[3]);
}

#[test]
fn replicas_that_wait_for_each_other_recover_after_restarts() {
    let mut cluster = cluster_of(&[2, 3]);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 3);
    stop(&mut cluster, 3);
    start(&mut cluster, 2);
    crash(&mut cluster, 2);
    [2, 3].into_iter().for_each(|id| start(&mut cluster, id));
    assert_records(&cluster, &[2, 3], 1);
}

#[test]
fn waiting_snapshot_that_is_then_marked_as_suspect_is_not_confirmed() {
    let mut cluster = roll_back_with_a_stale_replica(0);
    stop(&mut cluster, 2);
    fs::write(cluster.data_dir(2).join("suspect-logs"), "").unwrap();
    end_wait(&cluster);
    start(&mut cluster, 2);
    assert!(!eligible_replicas(&cluster).contains(&2), "the snapshot can lead");
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn snapshot_keeps_waiting_after_clean_restarts() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    create_topic(&cluster, "payments", &[4, 2, 3]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    cluster.wait_isr("payments", 0, &[2, 3, 4]);
    cluster.produce("payments", 0, &Producer::new(&cluster).batch(0, 1));
    crash_after_a_checkpoint(&mut cluster, 4);
    produce(&cluster);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 4);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    for _ in 0..2 {
        stop(&mut cluster, 2);
        start(&mut cluster, 2);
    }
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads after a restart");
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 2);
}

#[test]
fn two_of_three_crashed_replicas_recover_when_the_wait_ends() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    [4, 3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 3);
    assert_eq!(leader(&cluster), Some(-1), "an unconfirmed replica leads");
    start(&mut cluster, 4);
    end_wait(&cluster);
    assert_records(&cluster, &[3, 4], 1);
}

#[test]
fn waiting_replica_leads_when_the_wait_is_disabled() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    stop(&mut cluster, 4);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    [3, 4].into_iter().for_each(|id| start(&mut cluster, id));
    assert_eq!(leader(&cluster), Some(-1), "an unconfirmed replica leads");
    cluster.jackdaw(&["config", "set", "--all-brokers", "crash.leader.election.wait.ms=0"]);
    assert_records(&cluster, &[3, 4], 1);
}

#[test]
fn unconfirmed_replica_leads_once_an_operator_gives_up_the_awaited_disk() {
    let mut cluster = cluster_of(&[2, 3]);
    [3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 3);
    assert_eq!(leader(&cluster), Some(-1), "an unconfirmed replica leads");
    fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    start(&mut cluster, 2);
    wait_until_awaited(&cluster, 2);
    elect_uncleanly(&cluster);
    assert_records(&cluster, &[2, 3], 1);
}

#[test]
fn snapshot_waits_for_the_replica_whose_disk_is_not_mounted() {
    let mut cluster = cluster_of(&[2, 3]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3]);
    produce(&cluster);
    stop(&mut cluster, 3);
    crash(&mut cluster, 2);
    let disk = cluster.data_dir(3).to_owned();
    fs::rename(&disk, disk.with_extension("unmounted")).unwrap();
    start(&mut cluster, 3);
    // As operators do in an outage.
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    stop(&mut cluster, 3);
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(disk.with_extension("unmounted"), &disk).unwrap();
    start(&mut cluster, 3);
    elect_longer_log(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn snapshot_waits_for_the_unmounted_disk_of_a_replica_that_has_restarted_with_a_partial_copy() {
    let mut cluster = cluster_of(&[2, 3]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3]);
    produce(&cluster);
    stop(&mut cluster, 3);
    crash(&mut cluster, 2);
    let (disk, snapshot) = (cluster.data_dir(3).to_owned(), cluster.data_dir(2).with_extension("snapshot"));
    fs::rename(&disk, disk.with_extension("unmounted")).unwrap();
    start(&mut cluster, 3);
    crash(&mut cluster, 3);
    // The first round, as if broker 3 had fetched it.
    assert!(Command::new("cp").arg("-a").arg(snapshot.join("orders-0")).arg(&disk).status().unwrap().success());
    start(&mut cluster, 3);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    stop(&mut cluster, 3);
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(disk.with_extension("unmounted"), &disk).unwrap();
    start(&mut cluster, 3);
    elect_longer_log(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn empty_partition_recovers_after_the_wait_for_a_disk_that_was_not_mounted() {
    let mut cluster = empty_cluster_of(&[2, 3]);
    let disk = cluster.data_dir(3).to_owned();
    stop(&mut cluster, 3);
    cluster.configure(3, "log.dirs", format!("{0},{0}-second", disk.display()));
    start(&mut cluster, 3);
    cluster.wait_isr("orders", 0, &[2, 3]);
    stop(&mut cluster, 3);
    crash(&mut cluster, 2);
    fs::rename(&disk, disk.with_extension("unmounted")).unwrap();
    [3, 2].into_iter().for_each(|id| start(&mut cluster, id));
    stop(&mut cluster, 3);
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(disk.with_extension("unmounted"), &disk).unwrap();
    start(&mut cluster, 3);
    end_wait(&cluster);
    assert_records(&cluster, &[2, 3], 0);
}

#[test]
fn only_eligible_replica_does_not_wait_for_a_replaced_disk() {
    let mut cluster = cluster_of(&[2, 3]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=1"]);
    crash(&mut cluster, 3);
    wait_eligible(&cluster, &[2]);
    crash(&mut cluster, 2);
    fs::remove_dir_all(cluster.data_dir(3)).unwrap();
    [3, 2].into_iter().for_each(|id| start(&mut cluster, id));
    assert_records(&cluster, &[2, 3], 1);
}

#[test]
fn waiting_replica_confirms_another_one_at_once() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=3"]);
    [4, 3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    [2, 3].into_iter().for_each(|id| start(&mut cluster, id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    start(&mut cluster, 4);
    assert_records(&cluster, &[2, 3, 4], 1);
}

#[test]
fn two_intact_replicas_recover_although_the_awaited_one_is_elected_with_a_failed_disk() {
    let mut cluster = cluster_of(&[2, 3, 4]);
    end_wait(&cluster);
    let disk = cluster.data_dir(2).to_owned();
    stop(&mut cluster, 2);
    cluster.configure(2, "log.dirs", format!("{0},{0}-second", disk.display()));
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    [4, 3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    start(&mut cluster, 3);
    fs::remove_dir_all(&disk).unwrap();
    fs::write(&disk, "").unwrap();
    cluster.configure(2, "log.dirs", format!("{0}-second,{0}", disk.display()));
    [2, 4].into_iter().for_each(|id| start(&mut cluster, id));
    assert_records(&cluster, &[3, 4], 1);
}

#[test]
fn replica_without_its_disk_does_not_confirm_the_snapshot_of_an_empty_log() {
    let mut cluster = empty_cluster_of(&[2, 3, 4]);
    take_snapshot(&mut cluster, 2);
    start(&mut cluster, 2);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    produce(&cluster);
    [4, 3, 2].into_iter().for_each(|id| crash(&mut cluster, id));
    fs::remove_dir_all(cluster.data_dir(4)).unwrap();
    start(&mut cluster, 4);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "the snapshot leads");
    start(&mut cluster, 3);
    assert_records(&cluster, &[2, 3, 4], 1);
}

#[test]
fn operator_elects_an_unconfirmed_replica() {
    let mut cluster = cluster_of(&[2, 3]);
    stop(&mut cluster, 3);
    take_snapshot(&mut cluster, 2);
    start_on_snapshot(&mut cluster, 2);
    assert_eq!(leader(&cluster), Some(-1), "an unconfirmed replica leads");
    elect_uncleanly(&cluster);
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(COUNT));
}

#[test]
fn snapshot_with_a_replaced_tail_waits_beside_a_replica_that_is_not_eligible() {
    let mut cluster = cluster_of(&[2, 3]);
    stop(&mut cluster, 3);
    produce_uncommitted(&cluster);
    take_snapshot(&mut cluster, 2);
    [3, 2].into_iter().for_each(|id| start(&mut cluster, id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    produce(&cluster);
    stop(&mut cluster, 3);
    crash(&mut cluster, 2);
    forget_high_watermarks(cluster.data_dir(3));
    fs::write(cluster.data_dir(3).join("suspect-logs"), "").unwrap();
    start(&mut cluster, 3);
    start_on_snapshot(&mut cluster, 2);
    elect_longer_log(&cluster);
    assert_records(&cluster, &[2, 3], 2);
}

#[test]
fn longer_log_that_its_own_retention_has_shortened_does_not_take_over() {
    let mut cluster = cluster_of(&[2, 3]);
    crash(&mut cluster, 3);
    stop(&mut cluster, 2);
    cluster.configure(2, "log.retention.check.interval.ms", 50);
    cluster.configure(2, "log.initial.task.delay.ms", 0);
    start(&mut cluster, 2);
    requests::alter_topic(&mut cluster.client(2), "orders", &[("retention.ms", "1")]);
    let first_segment = cluster.data_dir(2).join("orders-0/00000000000000000000.log");
    cluster.wait_for("retention", |_| (!first_segment.exists()).then_some(()));
    requests::alter_topic(&mut cluster.client(2), "orders", &[("retention.ms", "-1")]);
    produce_uncommitted(&cluster);
    stop(&mut cluster, 2);
    fs::write(cluster.data_dir(2).join("suspect-logs"), "").unwrap();
    [2, 3].into_iter().for_each(|id| start(&mut cluster, id));
    end_wait(&cluster);
    assert_records(&cluster, &[2, 3], 1);
}
