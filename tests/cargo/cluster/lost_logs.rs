//! A replica that has lost records does not lead while a better one can return.

mod copied_logs;
mod missing_disks;
mod new_logs;
mod rollbacks;
pub(crate) mod snapshots;

use std::fs;
use std::path::Path;
use std::process::Command;

use jackdaw_protocol::extensions::fields::{self, Extended};
use jackdaw_protocol::messages::ListOffsetsRequest;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::messages::{BrokerId, DescribeTopicPartitionsRequest};
use jackdaw_test_support::{Cluster, ClusterOptions, requests};

use crate::{Producer, expected, texts};

const COUNT: usize = 10;
const WRITE_TIME: &str = "last-write-time";

/// A controller, and brokers 2 and 3.
fn start_cluster() -> Cluster {
    start_cluster_with(ClusterOptions::nodes(1))
}

fn start_cluster_with(controller: ClusterOptions) -> Cluster {
    let mut cluster = controller.and_brokers(2).set("min.insync.replicas", 2).start();
    [2, 3].into_iter().for_each(|id| cluster.launch(id));
    cluster.wait_for("three brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 3).then_some(()));
    cluster
}

fn create_topic(cluster: &Cluster) {
    let mut create = requests::create_request("orders", -1, &[]);
    create.topics[0].replication_factor = -1;
    create.topics[0].assignments =
        vec![CreatableReplicaAssignment::default().with_broker_ids(vec![BrokerId(2), BrokerId(3)])];
    assert_eq!(cluster.client(1).call(7, &create).topics[0].error_code, 0);
}

/// A topic on brokers 2 and 3. Both are eligible and down: broker 2 has shut down, and then broker 3 has crashed.
fn cluster_after_a_crash() -> Cluster {
    write_and_crash(start_cluster())
}

fn write_and_crash(mut cluster: Cluster) -> Cluster {
    create_topic(&cluster);
    cluster.wait_isr("orders", 0, &[2, 3]);
    let producer = Producer::new(&cluster);
    for number in 0..COUNT {
        cluster.produce("orders", 0, &producer.batch(number, 1));
    }
    cluster.wait_for("the journal", |cluster| {
        fs::metadata(cluster.data_dir(3).join("journal-a"))
            .ok()
            .filter(|_| cluster.data_dir(3).join("journal-b").exists())
    });
    cluster.stop(2);
    cluster.wait_for("broker 3 to lead", |cluster| (leader(cluster)? == 3).then_some(()));
    cluster.kill(3);
    cluster
}

/// The leader in the controller's metadata.
fn leader(cluster: &Cluster) -> Option<i32> {
    Some(cluster.metadata_of(1, Some("orders"))?.topics.first()?.partitions.first()?.leader_id.0)
}

/// Deletes a log as if it had been flushed, so that the journal cannot recreate it.
fn delete_partition(root: &Path) {
    fs::remove_dir_all(root.join("orders-0")).unwrap();
    fs::write(root.join("synced-logs"), "0\n\norders-0").unwrap();
    for checkpoint in ["recovery-point-offset-checkpoint", "replication-offset-checkpoint"] {
        fs::write(root.join(checkpoint), "0\n0\n").unwrap();
    }
}

fn delete_journal(root: &Path) {
    ["journal-a", "journal-b"].iter().for_each(|name| fs::remove_file(root.join(name)).unwrap());
}

/// Starts broker 3 and then broker 2, and checks that every record is served.
fn assert_nothing_is_lost(mut cluster: Cluster) {
    cluster.start_node(3);
    cluster.wait_for("broker 3 to be unfenced", |cluster| {
        let is_alone = |ids: Vec<i32>| ids.contains(&3) && !ids.contains(&2);
        is_alone(cluster.metadata_of(1, None)?.brokers.iter().map(|broker| broker.node_id.0).collect()).then_some(())
    });
    assert_eq!(leader(&cluster), Some(-1), "a suspect replica leads");
    let described = cluster.client(1).call(0, &DescribeTopicPartitionsRequest::default());
    let partition = &described.topics[0].partitions[0];
    let mut eligible = partition.isr_nodes.iter().chain(partition.eligible_leader_replicas.iter().flatten());
    assert!(eligible.all(|id| id.0 != 3), "a suspect replica is still eligible");
    cluster.start_node(2);
    cluster.wait_isr("orders", 0, &[2, 3]);
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(COUNT));
}

#[test]
fn replica_without_its_directory_waits_for_the_intact_one() {
    let cluster = cluster_after_a_crash();
    delete_partition(cluster.data_dir(3));
    assert_nothing_is_lost(cluster);
}

#[test]
fn replica_that_was_never_flushed_is_recreated_whole_from_the_journal() {
    let mut cluster = cluster_after_a_crash();
    fs::remove_dir_all(cluster.data_dir(3).join("orders-0")).unwrap();
    [3, 2].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(COUNT));
}

#[test]
fn disabling_the_elr_feature_changes_what_is_reported_but_not_which_replica_leads() {
    let cluster = cluster_after_a_crash();
    let isr_and_elr_sizes = |cluster: &Cluster| {
        let isr = cluster.metadata_of(1, Some("orders"))?.topics[0].partitions[0].isr_nodes.len();
        let described = cluster.ask(1, 0, &DescribeTopicPartitionsRequest::default())?;
        Some((isr, described.topics[0].partitions[0].eligible_leader_replicas.as_ref()?.len()))
    };
    cluster.wait_for("an empty ISR", |cluster| (isr_and_elr_sizes(cluster)? == (0, 2)).then_some(()));
    cluster.jackdaw(&["feature", "disable", "eligible.leader.replicas.version", "--yes"]);
    assert_eq!(isr_and_elr_sizes(&cluster), Some((2, 0)));
    delete_partition(cluster.data_dir(3));
    assert_nothing_is_lost(cluster);
}

#[test]
fn best_log_leads_when_all_replicas_are_suspect() {
    // Without buffers, the segment of broker 3 has the records of its journal.
    let cluster = write_and_crash(start_cluster_with(ClusterOptions::nodes(1).set("log.journal.buffer.bytes", 0)));
    delete_journal(cluster.data_dir(3));
    delete_partition(cluster.data_dir(2));
    assert_nothing_is_lost(cluster);
}

#[test]
fn replica_on_an_old_copy_of_one_of_two_disks_waits_for_the_intact_one() {
    let mut cluster = cluster_after_a_crash();
    [2, 3].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    for id in [2, 3] {
        cluster.stop(id);
    }
    let first = cluster.data_dir(3).to_owned();
    cluster.configure(3, "log.dirs", format!("{0},{0}-second", first.display()));
    let mark = first.join(".kafka_cleanshutdown");
    let [old, _] = [(); 2].map(|()| {
        cluster.start_node(3);
        cluster.wait_for("broker 3 to lead", |cluster| (leader(cluster)? == 3).then_some(()));
        cluster.stop(3);
        fs::read(&mark).unwrap()
    });
    fs::write(&mark, old).unwrap();
    assert_nothing_is_lost(cluster);
}

/// Starts broker 3 on a snapshot that lacks acknowledged records, after `change` to the disk of broker 2 and to the snapshot.
fn cluster_on_a_snapshot(change: impl Fn(&Path, &Path)) -> Cluster {
    let mut cluster = cluster_after_a_crash();
    cluster.jackdaw(&["config", "set", "--all-brokers", "crash.leader.election.wait.ms=300000"]);
    let (disk, snapshot) = (cluster.data_dir(3).to_owned(), cluster.data_dir(3).with_extension("snapshot"));
    assert!(Command::new("cp").arg("-a").args([&disk, &snapshot]).status().unwrap().success());
    [2, 3].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    let producer = Producer::new(&cluster);
    for number in 0..COUNT {
        cluster.produce("orders", 0, &producer.batch(number, 1));
    }
    // Broker 3 becomes the only eligible replica.
    cluster.stop(2);
    cluster.wait_for("broker 3 to lead", |cluster| (leader(cluster)? == 3).then_some(()));
    cluster.kill(3);
    fs::write(cluster.data_dir(2).join("suspect-logs"), "").unwrap();
    change(cluster.data_dir(2), &snapshot);
    hide_rollback(&disk, &snapshot);
    fs::remove_dir_all(&disk).unwrap();
    fs::rename(&snapshot, &disk).unwrap();
    [2, 3].into_iter().for_each(|id| snapshots::start(&mut cluster, id));
    cluster
}

fn assert_snapshot_loses_nothing(change: fn(&Path)) {
    let cluster = cluster_on_a_snapshot(|intact, _| change(intact));
    snapshots::elect_longer_log(&cluster);
    cluster.wait_isr("orders", 0, &[2, 3]);
    assert_eq!(texts(&cluster.read_all("orders", 0)), [expected(COUNT), expected(COUNT)].concat());
}

/// Gives the snapshot the last write time of the disk, as if both were from the same second.
fn hide_rollback(disk: &Path, snapshot: &Path) {
    if disk.join(WRITE_TIME).exists() {
        fs::copy(disk.join(WRITE_TIME), snapshot.join(WRITE_TIME)).unwrap();
    }
}

fn forget_high_watermarks(root: &Path) {
    let mark = root.join(".kafka_cleanshutdown");
    if mark.exists() {
        fs::remove_file(mark).unwrap();
    }
    fs::write(root.join("replication-offset-checkpoint"), "0\n0\n").unwrap();
}

#[test]
fn replica_on_a_snapshot_of_a_running_broker_does_not_lead() {
    assert_snapshot_loses_nothing(|_| {});
}

#[test]
fn replica_on_a_snapshot_yields_to_a_longer_log_with_an_outdated_high_watermark() {
    assert_snapshot_loses_nothing(forget_high_watermarks);
}

#[test]
fn replica_on_a_snapshot_yields_to_a_longer_log_that_starts_later() {
    const START: usize = 5;
    let cluster = cluster_on_a_snapshot(|intact, snapshot| {
        forget_high_watermarks(intact);
        for (root, start) in [(intact, START), (snapshot, 0)] {
            fs::write(root.join("log-start-offset-checkpoint"), format!("0\n1\norders 0 {start}\n")).unwrap();
        }
    });
    snapshots::elect_longer_log(&cluster);
    cluster.wait_isr("orders", 0, &[2, 3]);
    let leader = cluster.leader("orders", 0);
    cluster.wait_for("the high watermark", |cluster| cluster.high_watermark(leader, "orders", 0));
    let kept = [expected(COUNT), expected(COUNT)].concat().split_off(START);
    assert_eq!(requests::texts(&mut cluster.client(leader), "orders", 0), kept);
}

/// A response would let the crashed broker trust its own log.
#[test]
fn crashed_broker_of_the_first_release_gets_no_response_to_its_comparison_of_logs() {
    let cluster = Cluster::start(1);
    cluster.create_topic("orders", 1, 1, &[]);
    let mut client = cluster.client(1);
    let partition = (requests::topic_id(&mut client, "orders").topic_id, 0);
    client.send(6, &ListOffsetsRequest::default().with_field(fields::WANTS_COMMITTED_ENDS, vec![partition]));
    client.expect_closed();
    cluster.wait_for("the reason", |cluster| cluster.said(1).contains("too old for a rolling upgrade").then_some(()));
}

#[test]
fn empty_log_in_place_of_a_missing_disk_is_reported_as_such_after_another_restart() {
    let mut cluster = cluster_after_a_crash();
    fs::remove_dir_all(cluster.data_dir(2)).unwrap();
    cluster.start_node(2);
    cluster.wait_for("the empty log", |cluster| cluster.data_dir(2).join("orders-0").exists().then_some(()));
    cluster.restart(2);
    cluster.wait_for("the report", |cluster| {
        let (Ok(output) | Err(output)) = cluster.try_jackdaw(&["topic", "elect", "orders", "--unclean", "--dry-run"]);
        output.contains("the log was missing").then_some(())
    });
    cluster.start_node(3);
    cluster.wait_for("the election", |cluster| {
        cluster.try_jackdaw(&["topic", "elect", "orders", "--unclean", "--replica", "3", "--yes"]).ok()
    });
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster
        .wait_for("the end of the copy", |cluster| (!cluster.data_dir(2).join("missing-disk").exists()).then_some(()));
}

#[test]
fn deleted_records_stay_deleted_when_all_replicas_are_killed_before_a_checkpoint() {
    let mut cluster = cluster_after_a_crash();
    for id in [2, 3] {
        cluster.configure(id, "replica.high.watermark.checkpoint.interval.ms", 3_600_000);
        cluster.start_node(id);
    }
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster.wait_for("the deletion", |cluster| {
        cluster.try_jackdaw(&["topic", "trim", "orders", "--offset", "5", "--yes"]).ok()
    });
    [2, 3].into_iter().for_each(|id| cluster.kill(id));
    [2, 3].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    let leader = cluster.leader("orders", 0);
    cluster.wait_for("the high watermark", |cluster| cluster.high_watermark(leader, "orders", 0));
    assert_eq!(requests::texts(&mut cluster.client(leader), "orders", 0), expected(COUNT)[5..]);
}

const TRIM: [&str; 6] = ["topic", "trim", "orders", "--offset", "5", "--yes"];

#[test]
fn deleted_records_stay_deleted_when_a_follower_loses_its_unsynced_file() {
    let mut cluster = cluster_after_a_crash();
    for id in [2, 3] {
        cluster.configure(id, "replica.high.watermark.checkpoint.interval.ms", 3_600_000);
        cluster.start_node(id);
    }
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster.wait_for("the deletion", |cluster| cluster.try_jackdaw(&TRIM).ok());
    let follower = if cluster.leader("orders", 0) == 2 { 3 } else { 2 };
    cluster.kill_all(&[2, 3]);
    fs::remove_file(cluster.data_dir(follower).join("orders-0/log-start.tmp")).unwrap();
    cluster.start_node(follower);
    cluster.wait_for("the election", |cluster| {
        cluster
            .try_jackdaw(&["topic", "elect", "orders", "--unclean", "--yes"])
            .ok()
            .filter(|_| leader(cluster) == Some(follower))
    });
    cluster.wait_for("the high watermark", |cluster| cluster.high_watermark(follower, "orders", 0));
    assert_eq!(requests::texts(&mut cluster.client(follower), "orders", 0), expected(COUNT)[5..]);
}

#[test]
fn deletion_is_not_acknowledged_while_an_eligible_replica_is_offline() {
    let mut cluster = cluster_after_a_crash();
    [2, 3].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster.produce("orders", 0, &Producer::new(&cluster).batch(0, 1));
    let leader = cluster.leader("orders", 0);
    let follower = if leader == 2 { 3 } else { 2 };
    cluster.stop(follower);
    for _attempt in 0..2 {
        let error = cluster.try_jackdaw(&TRIM).unwrap_err();
        assert!(error.contains("an offline replica"), "{error}");
    }
    assert_eq!(requests::texts(&mut cluster.client(leader), "orders", 0)[0], expected(COUNT)[5]);
    cluster.start_node(follower);
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster.jackdaw(&TRIM);
    assert_eq!(cluster.said(leader).matches("DeleteRecords is incomplete").count(), 1);
}

#[test]
fn segment_that_was_lost_before_it_was_listed_is_reported_once() {
    let mut cluster = Cluster::start(1);
    // The topic, its cleanup policy, the files that its second segment loses, and the number of warnings.
    let cases: [(&str, &str, &[&str], usize); 4] = [
        ("intact", "delete", &[], 0),
        ("lost", "delete", &["log", "index", "timeindex"], 1),
        ("compacted", "compact", &["log", "index", "timeindex"], 0),
        ("orphaned", "compact", &["log"], 1),
    ];
    for (topic, policy, ..) in cases {
        cluster.create_topic(
            topic,
            1,
            1,
            &[("segment.bytes", "1048576"), ("cleanup.policy", policy), ("min.compaction.lag.ms", "3600000")],
        );
        for _ in 0..7 {
            cluster.produce(topic, 0, &Batch::of([vec![0_u8; 400_000]]).key("key"));
        }
    }
    cluster.stop(1);
    for (topic, _, lost, _) in cases {
        let partition = cluster.data_dir(1).join(format!("{topic}-0"));
        fs::remove_file(partition.join("segment-list.tmp")).unwrap();
        lost.iter().for_each(|suffix| fs::remove_file(partition.join(format!("{:020}.{suffix}", 2))).unwrap());
    }
    fs::write(cluster.data_dir(1).join("cleaner-offset-checkpoint"), "0\n2\ncompacted 0 4\norphaned 0 4\n").unwrap();
    cluster.start_node(1);
    cluster.produce("lost", 0, &Producer::new(&cluster).batch(0, 1));
    cluster.stop(1);
    let first_output = cluster.said(1);
    cluster.start_node(1);
    cluster.stop(1);
    let output = first_output + &cluster.said(1);
    for (topic, .., count) in cases {
        let is_warning = |line: &&str| line.contains("a segment may be lost") && line.contains(&format!("/{topic}-0"));
        let warnings: Vec<_> = output.lines().filter(is_warning).collect();
        assert_eq!(warnings.len(), count, "{topic}: {output}");
        assert!(warnings.iter().all(|line| line.contains("offsets 2 to 3, so")), "{output}");
    }
}
