//! Backup, restore and `jackdaw cluster recover`, by the steps of docs/backup.md and docs/cluster.md.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Cluster, ClusterOptions, requests};

use crate::{Producer, expected, numbered, texts};

/// Runs `jackdaw cluster recover` on a node's directory.
fn recover(cluster: &Cluster, id: i32, flag: &str) -> Result<String, String> {
    cluster.try_jackdaw(&["cluster", "recover", "--data-dir", cluster.data_dir(id).to_str().unwrap(), flag])
}

/// Copies a directory with tar, as the manual does.
fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    let script = r#"set -o pipefail; tar -cSf - -C "$0" . | tar -xf - -C "$1""#;
    assert!(Command::new("bash").args(["-c", script]).args([from, to]).status().unwrap().success());
}

fn add_voter(cluster: &mut Cluster, id: i32) {
    cluster.launch(id);
    let (node, address) = (id.to_string(), cluster.controller_address(id).to_string());
    cluster.wait_for("the node to be added", |cluster| {
        cluster.try_jackdaw(&["cluster", "add-voter", &node, &address]).ok()
    });
    cluster.wait_ready(id);
}

fn cluster_with_records() -> Cluster {
    let cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).start();
    cluster.create_topic("orders", 3, 3, &[]);
    for index in 0..3 {
        cluster.produce("orders", index, &numbered(0, 10));
        cluster.wait_isr("orders", index, &[1, 2, 3]);
    }
    cluster
}

#[test]
fn one_survivor_forms_a_new_quorum_with_all_records() {
    let mut cluster = cluster_with_records();
    let producer = Producer::new(&cluster);
    assert!(recover(&cluster, 1, "--yes").unwrap_err().contains("stop the node that is running on it"));
    cluster.kill_all(&[1, 2, 3]);
    cluster.wipe(2);
    assert!(recover(&cluster, 2, "--yes").unwrap_err().contains("quorum does not exist"));
    cluster.wipe(3);

    let identity = std::fs::read(cluster.data_dir(1).join("quorum/quorum.json")).unwrap();
    let shown = recover(&cluster, 1, "--dry-run").unwrap();
    assert!(shown.contains("removed voters  2,3") && shown.contains("What may be lost"), "{shown}");
    assert!(recover(&cluster, 1, "--force").unwrap_err().contains("--yes"));
    cluster.launch(2);
    cluster.wait_for("node 2 to listen", |cluster| std::net::TcpStream::connect(cluster.controller_address(2)).ok());
    assert!(recover(&cluster, 1, "--yes").unwrap_err().contains("voter 2 accepts connections"));
    cluster.kill(2);
    assert_eq!(std::fs::read(cluster.data_dir(1).join("quorum/quorum.json")).unwrap(), identity);

    recover(&cluster, 1, "--yes").unwrap();
    cluster.start_node(1);
    add_voter(&mut cluster, 2);
    add_voter(&mut cluster, 3);
    assert!(Producer::new(&cluster).0 > producer.0 + 1_000_000, "the lost quorum may have allocated more ids");
    let shown = cluster.wait_for("all logs", |cluster| {
        let shown = cluster.try_jackdaw(&["topic", "elect", "orders", "--unclean", "--dry-run"]).ok()?;
        (shown.matches("the log was missing").count() == 6).then_some(shown)
    });
    assert!(shown.contains("wait for the logs of broker 2, broker 3"), "their disks may be unmounted: {shown}");
    cluster.jackdaw(&["topic", "elect", "--unclean", "--yes"]);
    (0..3).for_each(|index| cluster.wait_isr("orders", index, &[1, 2, 3]));
    // The new voters are a majority without the survivor.
    cluster.kill(1);
    cluster.wait_for("node 1 to be fenced", |cluster| (cluster.metadata(None)?.brokers.len() == 2).then_some(()));
    cluster.create_topic("later", 1, 2, &[]);
    for index in 0..3 {
        cluster.wait_leader("orders", index, |leader| leader > 1);
        cluster.produce("orders", index, &numbered(10, 10));
        assert_eq!(texts(&cluster.read_all("orders", index)), expected(20));
    }
}

#[test]
fn former_voters_rejoin_only_without_their_old_metadata() {
    let mut cluster = cluster_with_records();
    cluster.jackdaw(&["topic", "create", "single", "--partitions", "3", "--replication-factor", "1"]);
    for index in 0..3 {
        cluster.produce("single", index, &numbered(0, 5));
    }
    cluster.kill_all(&[1, 2, 3]);
    let shown = recover(&cluster, 1, "--yes").unwrap();
    assert!(shown.contains("Records of 2 partitions") && shown.contains("single"), "{shown}");
    cluster.start_node(1);
    for id in [2, 3] {
        let log = cluster.refused(id);
        assert!(log.contains("was replaced by `jackdaw cluster recover`"), "{log}");
    }
    // They remember it, so they do not revive the former quorum while the new one is down.
    cluster.kill(1);
    assert!(cluster.refused(2).contains("was replaced by `jackdaw cluster recover`"));
    cluster.start_node(1);
    for id in [2, 3] {
        std::fs::remove_dir_all(cluster.data_dir(id).join("quorum")).unwrap();
        add_voter(&mut cluster, id);
    }
    for index in 0..3 {
        cluster.wait_isr("orders", index, &[1, 2, 3]);
        assert_eq!(texts(&cluster.read_all("orders", index)), expected(10));
        assert_eq!(texts(&cluster.read_all("single", index)), expected(5));
    }
}

/// Node 1 has 1 record of `orders`, and metadata in which all replicas are in sync. Nodes 2 and 3 have 50 records, and no
/// metadata. The quorum is recovered on node 1, which is running.
fn recovered_from_stale_metadata() -> Cluster {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", 2).start();
    cluster.jackdaw(&["topic", "create", "orders", "--partitions", "2", "--replication-factor", "3"]);
    cluster.produce("orders", 0, &numbered(0, 1));
    cluster.wait_for("node 1 to know the topic", |cluster| cluster.metadata_of(1, None)?.topics.pop());
    cluster.kill(1);
    cluster.wait_isr("orders", 0, &[2, 3]);
    cluster.produce("orders", 0, &numbered(1, 49));
    cluster.kill_all(&[2, 3]);
    for id in [2, 3] {
        std::fs::remove_dir_all(cluster.data_dir(id).join("quorum")).unwrap();
    }
    recover(&cluster, 1, "--yes").unwrap();
    cluster.start_node(1);
    cluster
}

#[test]
fn the_longest_log_leads_after_a_recovery_from_stale_metadata() {
    let mut cluster = recovered_from_stale_metadata();
    cluster.wait_for("the wait to be logged", |cluster| cluster.said(1).contains("brokers={2, 3}").then_some(()));
    add_voter(&mut cluster, 2);
    // A new controller receives the reports again.
    cluster.restart(1);
    add_voter(&mut cluster, 3);
    (0..2).for_each(|index| cluster.wait_isr("orders", index, &[1, 2, 3]));
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(50));
}

#[test]
fn an_operator_sees_the_awaited_broker_and_elects_without_it() {
    let mut cluster = recovered_from_stale_metadata();
    add_voter(&mut cluster, 2);
    let elect = |cluster: &Cluster, more: &[&str]| {
        cluster.try_jackdaw(&[&["topic", "elect", "orders", "--unclean"], more].concat())
    };
    let shown = cluster.wait_for("both logs", |cluster| {
        let shown = elect(cluster, &["--dry-run"]).ok()?;
        (shown.contains("end offset 50") && !shown.contains("not reported")).then_some(shown)
    });
    assert!(shown.contains("2 partitions wait for the logs of broker 3, for another"), "{shown}");
    let health = Command::new(binary()).args(["cluster", "health", "-b", &cluster.address(1).to_string()]).output();
    assert!(String::from_utf8(health.unwrap().stdout).unwrap().contains("wait for the logs of broker 3"));
    assert!(elect(&cluster, &["--yes", "--replica", "3"]).unwrap_err().contains("Replica 3 cannot lead"));

    elect(&cluster, &["--yes", "--partition", "1", "--replica", "1"]).unwrap();
    elect(&cluster, &["--yes", "--partition", "0"]).unwrap();
    assert_eq!([0, 1].map(|index| cluster.wait_leader("orders", index, |leader| leader > 0)), [2, 1]);
    cluster.wait_isr("orders", 0, &[1, 2]);
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(50));
}

#[test]
fn the_best_log_leads_when_the_wait_for_a_lost_broker_ends() {
    let mut cluster = recovered_from_stale_metadata();
    cluster.configure(1, "recovery.leader.election.wait.ms", 100);
    cluster.restart(1);
    cluster.wait_isr("orders", 0, &[1]);
    cluster.wait_for("the warning", |cluster| cluster.said(1).contains("unclean leader election").then_some(()));
}

#[test]
fn an_automatic_unclean_election_waits_for_the_longer_log() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(3).set("unclean.leader.election.wait.ms", 600_000).start();
    (2..=4).for_each(|id| cluster.start_node(id));
    cluster.create_topic("orders", 1, 4, &[("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")]);
    cluster.jackdaw(&["topic", "reassign", "orders", "--replicas", "2,3,4", "--yes"]);
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    cluster.produce("orders", 0, &numbered(0, 1));
    cluster.kill(2);
    cluster.wait_isr("orders", 0, &[3, 4]);
    cluster.produce("orders", 0, &numbered(1, 9));
    cluster.kill(3);
    cluster.wait_isr("orders", 0, &[4]);
    cluster.kill(4);
    cluster.wipe(4);
    [2, 4, 3].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_isr("orders", 0, &[2, 3, 4]);
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(10));
}

#[test]
fn a_second_recovery_from_one_copy_reuses_no_leader_epoch_or_producer_id() {
    let (mut cluster, backup) = (Cluster::start(1), tempfile::tempdir().unwrap());
    cluster.create_topic("orders", 1, 1, &[]);
    cluster.kill(1);
    let quorum = cluster.data_dir(1).join("quorum");
    copy(&quorum, backup.path());
    let mut recover_the_copy = || {
        std::fs::remove_dir_all(&quorum).unwrap();
        copy(backup.path(), &quorum);
        recover(&cluster, 1, "--yes").unwrap();
        cluster.start_node(1);
        cluster.produce("orders", 0, &numbered(0, 1));
        let used = (cluster.partition("orders", 0).unwrap().leader_epoch, Producer::new(&cluster).0);
        cluster.kill(1);
        used
    };
    let first = recover_the_copy();
    // The epochs follow the clock's seconds.
    std::thread::sleep(std::time::Duration::from_secs(1));
    let second = recover_the_copy();
    assert!(second.0 > first.0 && second.1 > first.1, "{first:?} {second:?}");
}

#[test]
fn a_running_broker_exits_when_its_quorum_is_replaced() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).start();
    cluster.start_node(2);
    cluster.kill(1);
    recover(&cluster, 1, "--yes").unwrap();
    cluster.start_node(1);
    let has_exited = |cluster: &Cluster| cluster.said(2).contains("restart this broker").then_some(());
    cluster.wait_for("the broker to exit", has_exited);
    cluster.kill(2);
    cluster.start_node(2);
    cluster.create_topic("both", 1, 2, &[]);
}

#[test]
fn a_whole_cluster_is_restored_from_a_backup() {
    let mut cluster = cluster_with_records();
    let (ids, backup) = (cluster.ids(), tempfile::tempdir().unwrap());
    cluster.jackdaw(&["group", "reset", "billing", "orders", "--offset", "7", "--yes"]);
    let start = |cluster: &mut Cluster| {
        ids.iter().for_each(|id| cluster.launch(*id));
        ids.iter().for_each(|id| cluster.wait_ready(*id));
    };
    ids.iter().for_each(|id| assert!(cluster.stop(*id).success()));
    ids.iter().for_each(|id| copy(cluster.data_dir(*id), &backup.path().join(id.to_string())));
    start(&mut cluster);
    cluster.produce("orders", 0, &numbered(10, 10));
    cluster.create_topic("later", 1, 3, &[]);

    cluster.kill_all(&ids);
    for id in &ids {
        cluster.wipe(*id);
        copy(&backup.path().join(id.to_string()), cluster.data_dir(*id));
    }
    start(&mut cluster);
    for index in 0..3 {
        cluster.wait_isr("orders", index, &[1, 2, 3]);
        assert_eq!(texts(&cluster.read_all("orders", index)), expected(10));
    }
    assert!(!cluster.jackdaw(&["topic", "list"]).contains("later"));
    let group = cluster.wait_for("the group", |cluster| cluster.try_jackdaw(&["group", "describe", "billing"]).ok());
    assert!(group.lines().any(|line| line.contains("orders") && line.contains(" 7 ")), "{group}");
}

#[test]
fn a_partition_that_a_recovery_forgot_has_its_records_when_it_is_added_again() {
    let (mut cluster, backup) = (ClusterOptions::nodes(1).and_brokers(1).start(), tempfile::tempdir().unwrap());
    cluster.start_node(2);
    cluster.create_topic("orders", 1, 2, &[("min.insync.replicas", "1")]);
    let grow = |cluster: &Cluster, count: &str| {
        cluster.wait_isr("orders", 0, &[1, 2]);
        cluster.jackdaw(&["topic", "alter", "orders", "--partitions", count]);
        cluster.wait_isr("orders", 1, &[1, 2]);
    };
    cluster.kill(1);
    let quorum = cluster.data_dir(1).join("quorum");
    copy(&quorum, backup.path());
    cluster.start_node(1);
    grow(&cluster, "2");
    cluster.produce("orders", 1, &numbered(0, 5));
    cluster.kill(2);
    cluster.wait_isr("orders", 1, &[1]);
    cluster.produce("orders", 1, &numbered(5, 45));
    cluster.kill(1);

    std::fs::remove_dir_all(&quorum).unwrap();
    copy(backup.path(), &quorum);
    recover(&cluster, 1, "--yes").unwrap();
    (1..=2).for_each(|id| cluster.start_node(id));
    grow(&cluster, "3");
    assert_eq!(texts(&cluster.read_all("orders", 1)), expected(50));
    assert_eq!(cluster.produce("orders", 2, &numbered(0, 1)), 0);
}

#[test]
fn an_outdated_retention_deletes_nothing_until_the_recovery_is_confirmed() {
    let mut cluster = ClusterOptions::nodes(1)
        .set("log.retention.check.interval.ms", 10)
        .set("log.retention.arrival.time.enable", false)
        .start();
    cluster.create_topic("orders", 1, 1, &[]);
    let (quorum, outdated) = (cluster.data_dir(1).join("quorum"), tempfile::tempdir().unwrap());
    cluster.stop(1);
    copy(&quorum, outdated.path());
    cluster.start_node(1);
    requests::alter_topic(&mut cluster.client(1), "orders", &[("retention.ms", "-1")]);
    cluster.create_topic("later", 1, 1, &[]);
    for topic in ["later", "orders"] {
        cluster.produce(topic, 0, &Batch::of(["old"]).timestamp(1));
    }
    cluster.stop(1);
    copy(outdated.path(), &quorum);
    let shown = recover(&cluster, 1, "--yes").unwrap();
    cluster.start_node(1);
    cluster.wait_for("a leader", |cluster| cluster.high_watermark(1, "orders", 0));

    // Waits for records that never arrive, while retention has many rounds.
    cluster.client(1).call(12, &requests::fetch_request("orders", 0, 1, 500, 1));
    let start = |cluster: &Cluster| requests::list_offset(&mut cluster.client(1), "orders", 0, -2);
    assert_eq!(start(&cluster), 0);
    assert!(shown.contains("In this directory: later-0"), "{shown}");
    cluster.jackdaw(&["cluster", "confirm-restore", "--yes"]);
    cluster.wait_for("retention", |cluster| (start(cluster) == 1).then_some(()));
}

#[test]
fn compaction_pauses_until_the_recovery_is_confirmed() {
    let mut cluster = ClusterOptions::nodes(1).set("log.cleaner.backoff.ms", 10).start();
    let configs = [("cleanup.policy", "compact"), ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")];
    cluster.create_topic("state", 1, 1, &configs);
    cluster.stop(1);
    recover(&cluster, 1, "--yes").unwrap();
    cluster.start_node(1);
    for timestamp in [10, 20, 30, 40] {
        cluster.produce("state", 0, &Batch::of(["value"]).key("key").timestamp(timestamp));
    }
    // Waits for records that never arrive, while the cleaner has many rounds.
    cluster.client(1).call(12, &requests::fetch_request("state", 0, 4, 500, 1));
    assert_eq!(cluster.read_all("state", 0).len(), 4);
    cluster.jackdaw(&["cluster", "confirm-restore", "--yes"]);
    cluster.wait_for("compaction", |cluster| (cluster.read_all("state", 0).len() < 4).then_some(()));
}
