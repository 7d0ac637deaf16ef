//! A deleted topic returns with its records, until it is purged.

mod coordinators;

use std::path::PathBuf;
use std::process::Command;

use jackdaw_protocol::messages::ResponseError;
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::messages::{DeleteTopicsRequest, TopicName};
use jackdaw_test_support::{Cluster, ClusterOptions, broker, commands, requests};
use serde_json::Value;

use crate::{Producer, expected, numbered, texts};

const TOPIC: &str = "orders";

/// Partition 0 has five records on every node, and partition 1 has none.
fn start(options: ClusterOptions) -> Cluster {
    let cluster = options.start();
    cluster.create_topic(TOPIC, 2, cluster.ids().len() as i16, &[("retention.ms", "123456789")]);
    (0..2).for_each(|index| cluster.wait_isr(TOPIC, index, &cluster.ids()));
    cluster.produce(TOPIC, 0, &numbered(0, 5));
    cluster
}

fn delete(cluster: &Cluster) {
    cluster.jackdaw(&["topic", "delete", TOPIC, "--yes"]);
}

/// What a command prints to standard error.
fn hints(cluster: &Cluster, line: &str, code: i32) -> String {
    let mut command = Command::new(broker::binary());
    commands::run(command.args(line.split(' ')).args(["-b", &cluster.bootstrap()]), "").expect(code).err
}

fn deleted(cluster: &Cluster) -> Vec<Value> {
    serde_json::from_str(&cluster.jackdaw(&["topic", "list", "--deleted", "--json"])).unwrap()
}

/// The directories that a node has set aside.
fn entries(cluster: &Cluster, node: i32) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(cluster.data_dir(node)).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| ["-discarded", "-stray"].iter().any(|end| path.to_string_lossy().ends_with(end))).collect()
}

fn wait_entries(cluster: &Cluster, node: i32, count: usize) {
    let what = format!("{count} entries on node {node}");
    cluster.wait_for(&what, |cluster| (entries(cluster, node).len() == count).then_some(()));
}

/// Every node has the same segment, and none has raised an alarm.
fn assert_replicated(cluster: &Cluster, name: &str, records: usize) {
    (0..2).for_each(|index| cluster.wait_isr(name, index, &cluster.ids()));
    assert_eq!(texts(&cluster.read_all(name, 0)), expected(records));
    // The dump's table includes the records that only the journal has, but its heading has the size of the file.
    let segment = |node| {
        let mut dump = Command::new(broker::binary());
        dump.args(["log", "dump", "--records", &format!("{name}-0/{:020}.log", 0)]).current_dir(cluster.data_dir(node));
        commands::run(&mut dump, "").expect(0).out.split_once("POSITION").unwrap().1.to_owned()
    };
    for node in cluster.ids() {
        assert_eq!(segment(node), segment(1), "on node {node}");
        assert!(!cluster.data_dir(node).join("possible-loss.json").exists());
    }
}

#[test]
fn topic_returns_with_its_configs_and_producers_across_crashes() {
    let mut cluster = start(ClusterOptions::nodes(1));
    let batch = Producer::new(&cluster).batch(0, 2);
    cluster.produce(TOPIC, 1, &batch);
    delete(&cluster);
    cluster.kill(1);
    cluster.start_node(1);
    assert_eq!(deleted(&cluster)[0]["records"], 7);
    cluster.jackdaw(&["topic", "undelete", TOPIC, "--dry-run"]);
    assert!(!cluster.jackdaw(&["topic", "list"]).contains(TOPIC));
    cluster.jackdaw(&["topic", "undelete", TOPIC]);
    assert_eq!(cluster.produce(TOPIC, 1, &batch), 0, "a retry is still recognized");
    cluster.produce(TOPIC, 0, &numbered(5, 1));
    cluster.kill(1);
    cluster.start_node(1);
    assert_replicated(&cluster, TOPIC, 6);
    assert!(cluster.jackdaw(&["topic", "describe", TOPIC, "--json"]).contains("123456789"));
    assert!(deleted(&cluster).is_empty());
}

#[test]
fn broker_that_missed_the_deletion_and_a_new_name_reuses_its_logs() {
    let mut cluster = start(ClusterOptions::nodes(3));
    cluster.stop(3);
    delete(&cluster);
    cluster.create_topic(TOPIC, 1, 2, &[]);
    cluster.produce(TOPIC, 0, &numbered(0, 1));
    assert!(cluster.try_jackdaw(&["topic", "undelete", TOPIC]).unwrap_err().contains("--as NEW"));
    cluster.jackdaw(&["topic", "undelete", TOPIC, "--as", "old"]);
    cluster.produce("old", 0, &numbered(5, 2));
    cluster.start_node(3);
    assert_replicated(&cluster, "old", 7);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(1));
    assert!(entries(&cluster, 3).is_empty());
}

#[test]
fn topic_is_incomplete_until_the_broker_with_the_only_whole_copy_returns() {
    let evicts = |options: ClusterOptions, node| options.set_of(node, "log.discarded.max.disk.percent", 0);
    let mut cluster = start([1, 2].into_iter().fold(ClusterOptions::nodes(3), evicts));
    delete(&cluster);
    wait_entries(&cluster, 3, 2);
    cluster.stop(3);
    cluster.wait_for("the eviction", |cluster| (deleted(cluster)[0]["records"] == 0).then_some(()));
    let error = cluster.try_jackdaw(&["topic", "undelete", TOPIC]).unwrap_err();
    assert!(error.contains("partition 0 has no intact copy on a running broker; broker 3 is unavailable"), "{error}");
    cluster.start_node(3);
    cluster.jackdaw(&["topic", "undelete", TOPIC]);
    assert_replicated(&cluster, TOPIC, 5);
}

#[test]
fn topic_whose_directories_were_removed_returns_only_on_request() {
    let cluster = start(ClusterOptions::nodes(1));
    let consume = || cluster.jackdaw(&["consume", TOPIC, "--group", "g", "--from-beginning", "--exit"]).lines().count();
    assert_eq!(consume(), 5);
    delete(&cluster);
    entries(&cluster, 1).iter().for_each(|path| std::fs::remove_dir_all(path).unwrap());
    let error = hints(&cluster, "topic undelete orders", 1);
    assert!(error.contains("has no intact copy") && !error.contains("unavailable"), "{error}");
    cluster.jackdaw(&["topic", "undelete", TOPIC, "--allow-incomplete"]);
    assert_eq!(cluster.produce(TOPIC, 0, &numbered(0, 8)), 0);
    assert_eq!(consume(), 8, "the group skips none of the reused offsets");
}

#[test]
fn deleted_topics_of_one_name_are_chosen_by_id() {
    let cluster = start(ClusterOptions::nodes(1));
    delete(&cluster);
    cluster.create_topic(TOPIC, 1, 1, &[]);
    delete(&cluster);
    assert!(cluster.try_jackdaw(&["topic", "undelete", TOPIC]).unwrap_err().contains("2 deleted topics match"));
    cluster.create_topic(TOPIC, 1, 1, &[]);
    let error = cluster.try_jackdaw(&["topic", "delete", TOPIC, "--purge", "--yes"]).unwrap_err();
    assert!(error.contains("an earlier deletion is still kept"), "{error}");
    assert_eq!(deleted(&cluster).len(), 2);
    cluster.jackdaw(&["topic", "undelete", deleted(&cluster)[0]["id"].as_str().unwrap()]);
    cluster.jackdaw(&["topic", "purge", TOPIC, "--yes"]);
    wait_entries(&cluster, 1, 0);
    assert_replicated(&cluster, TOPIC, 5);
}

#[test]
fn shorter_period_warns_and_expires_deleted_topics() {
    let cluster = start(ClusterOptions::nodes(1));
    delete(&cluster);
    let set = ["config", "set", "--all-brokers", "log.discarded.retention.ms=3", "--yes", "-b", &cluster.bootstrap()];
    assert!(commands::run(Command::new(broker::binary()).args(set), "").expect(0).err.contains("may delete"));
    cluster.wait_for("the purge", |cluster| deleted(cluster).is_empty().then_some(()));
    wait_entries(&cluster, 1, 0);
}

#[test]
fn topic_is_erased_at_once_if_undo_is_disabled() {
    let cluster = start(ClusterOptions::nodes(1).set("delete.topic.undo.enable", false));
    assert!(hints(&cluster, "topic delete orders --yes", 0).contains("this cannot be undone"));
    assert!(entries(&cluster, 1).is_empty());
    assert!(hints(&cluster, "consume orders --exit", 1).contains("topic create orders"));
    assert!(cluster.try_jackdaw(&["topic", "undelete", TOPIC]).unwrap_err().contains("erases them at once"));
}

#[test]
fn copy_that_has_lost_its_segments_is_replicated_again() {
    let cluster = start(ClusterOptions::nodes(3));
    delete(&cluster);
    wait_entries(&cluster, 1, 2);
    entries(&cluster, 1).iter().for_each(|path| std::fs::remove_file(path.join(format!("{:020}.log", 0))).unwrap());
    cluster.jackdaw(&["topic", "undelete", TOPIC]);
    assert_replicated(&cluster, TOPIC, 5);
}

#[test]
fn broker_that_missed_a_purge_erases_its_logs() {
    let mut cluster = start(ClusterOptions::nodes(3));
    cluster.stop(3);
    cluster.jackdaw(&["topic", "delete", TOPIC, "--purge", "--yes"]);
    cluster.start_node(3);
    assert!(entries(&cluster, 3).is_empty() && !cluster.data_dir(3).join("orders-0").exists());
}

#[test]
fn settings_in_a_brokers_file_apply_on_the_controller() {
    let options = ClusterOptions::nodes(1).and_brokers(1).set_of(2, "delete.topic.undo.enable", true);
    let mut cluster =
        options.set_of(1, "delete.topic.undo.enable", false).set_of(1, "log.discarded.retention.ms", 0).start();
    cluster.start_node(2);
    cluster.create_topic(TOPIC, 2, 2, &[]);
    cluster.produce(TOPIC, 0, &numbered(0, 5));
    cluster.produce(TOPIC, 1, &numbered(0, 1));
    delete(&cluster);
    cluster.jackdaw(&["topic", "undelete", TOPIC]);
    assert_replicated(&cluster, TOPIC, 5);
}

#[test]
fn broker_with_a_shorter_period_keeps_its_logs_as_long_as_the_list_says() {
    let mut cluster = ClusterOptions::nodes(1).and_brokers(1).set_of(1, "log.discarded.retention.ms", 1).start();
    cluster.create_topic(TOPIC, 1, 1, &[]);
    cluster.create_topic("other", 1, 1, &[]);
    cluster.produce(TOPIC, 0, &numbered(0, 5));
    cluster.start_node(2);
    cluster.wait_for("both brokers", |cluster| (cluster.metadata(None)?.brokers.len() == 2).then_some(()));
    cluster.jackdaw(&["topic", "delete", TOPIC, "other", "--yes"]);
    cluster.jackdaw(&["topic", "purge", "other", "--yes"]);
    // The same task erases the purged logs and the expired ones.
    wait_entries(&cluster, 1, 1);
    cluster.jackdaw(&["topic", "undelete", TOPIC]);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(5));
}

#[test]
fn deletion_and_the_errors_after_it_name_the_undeletion_and_the_purge() {
    let cluster = start(ClusterOptions::nodes(1));
    for (line, code) in [
        ("topic delete orders --yes", 0),
        ("consume orders --exit", 1),
        ("topic describe orders", 1),
        ("topic describe orders other-*", 1),
        ("topic delete orders --yes", 1),
    ] {
        let hint = hints(&cluster, line, code);
        let id = deleted(&cluster)[0]["id"].as_str().unwrap().to_owned();
        let wanted = ["until 20", &format!("`jackdaw topic undelete {id}`"), &format!("`jackdaw topic purge {id}`")];
        assert!(wanted.iter().all(|it| hint.contains(it)) && !hint.contains("topic create"), "{line}: {hint}");
    }
    assert!(hints(&cluster, "consume other --exit", 1).contains("topic create other"));
}

/// Deletes the topic of `start`, recreates its name with two records, and deletes that too. Returns the second hint.
fn delete_twice(cluster: &Cluster) -> String {
    delete(cluster);
    cluster.create_topic(TOPIC, 1, 1, &[]);
    cluster.produce(TOPIC, 0, &numbered(0, 2));
    hints(cluster, "topic delete orders --yes", 0)
}

#[test]
fn printed_purge_command_spares_an_earlier_topic_of_the_same_name() {
    let cluster = start(ClusterOptions::nodes(1));
    let hint = delete_twice(&cluster);
    let purge = hint.split('`').find_map(|it| it.strip_prefix("jackdaw ").filter(|it| it.contains("purge"))).unwrap();
    let error = hints(&cluster, "topic describe orders", 1);
    assert!(error.contains("deleted 2 times") && error.contains(purge), "{error}");
    hints(&cluster, &format!("{purge} --yes"), 0);
    cluster.jackdaw(&["topic", "undelete", TOPIC]);
    assert_eq!(texts(&cluster.read_all(TOPIC, 0)), expected(5));
}

#[test]
fn purge_shows_each_topic_of_a_name_before_it_asks() {
    let cluster = start(ClusterOptions::nodes(1));
    delete_twice(&cluster);
    wait_entries(&cluster, 1, 3);
    // Without a terminal, it fails where it would ask.
    let shown = hints(&cluster, "topic purge orders", 2);
    assert!(shown.contains("2 deleted topics are named orders"), "{shown}");
    for (topic, records) in deleted(&cluster).iter().zip([", 5 records", ", 2 records"]) {
        let line = shown.lines().find(|line| line.contains(topic["id"].as_str().unwrap())).unwrap();
        assert!(line.contains("deleted at 20") && line.ends_with(records), "{line}");
    }
    assert_eq!(deleted(&cluster).len(), 2);
}

#[test]
fn lists_show_the_disk_space_of_deleted_topics_until_their_purge() {
    let cluster = start(ClusterOptions::nodes(1));
    cluster.produce(TOPIC, 1, &Batch::of(["x".repeat(500_000)]));
    let in_directory = || {
        let listed: Value = serde_json::from_str(&cluster.jackdaw(&["log-dir", "list", "--json"])).unwrap();
        listed[0]["deleted_topic_bytes"].as_u64().unwrap()
    };
    assert_eq!(in_directory(), 0);
    delete(&cluster);
    assert!((500_000..600_000).contains(&in_directory()));
    assert_eq!(deleted(&cluster)[0]["disk_bytes"], in_directory());
    for line in ["log-dir list", "topic list --deleted", "topic list --deleted ord*"] {
        assert!(hints(&cluster, line, 0).contains("`jackdaw topic purge` frees"), "{line}");
    }
    assert_eq!(cluster.jackdaw(&["topic", "list", "--deleted", "--json", "other*"]).trim(), "[]");
    cluster.jackdaw(&["topic", "purge", "ord*", "--yes"]);
    cluster.wait_for("the space to be free", |_| (in_directory() == 0).then_some(()));
}

#[test]
fn undeletion_needs_yes_only_for_remaining_records_that_are_past_their_retention() {
    let cluster = ClusterOptions::nodes(1).start();
    cluster.create_topic(TOPIC, 1, 1, &[("retention.ms", "-1")]);
    cluster.produce(TOPIC, 0, &Batch::of(["old"]).timestamp(now_ms() - 7_200_000));
    cluster.produce(TOPIC, 0, &Batch::of(["new"]).timestamp(now_ms()));
    for (change, needs_yes) in [
        ("topic alter orders --config retention.ms=3h", false),
        ("topic alter orders --config retention.ms=1h --yes", false),
        ("topic alter orders --config retention.arrival.time.enable=false --yes", true),
        ("topic trim orders --offset 1 --yes", false),
    ] {
        hints(&cluster, change, 0);
        delete(&cluster);
        if needs_yes {
            let error = hints(&cluster, "topic undelete orders", 2);
            assert!(error.contains("past its retention.ms") && error.contains("pass --yes"), "{error}");
            hints(&cluster, "topic undelete orders --yes", 0);
        } else {
            assert!(!hints(&cluster, "topic undelete orders", 0).contains("past its retention.ms"), "{change}");
        }
    }
}

#[test]
fn loser_of_two_deletions_by_name_gets_the_error_for_an_unknown_name() {
    let cluster = ClusterOptions::nodes(1).start();
    let (names, barrier) = (Vec::from_iter((0..30).map(|n| format!("t-{n}"))), std::sync::Barrier::new(2));
    names.iter().for_each(|name| requests::create_topic(&mut cluster.client(1), name, 1));
    let deleters = [cluster.client(1), cluster.client(1)];
    let [first, second] = std::thread::scope(|scope| {
        let (names, barrier) = (&names, &barrier);
        let threads = deleters.map(|mut client| {
            scope.spawn(move || {
                Vec::from_iter(names.iter().map(|name| {
                    let names = vec![TopicName(name.clone().into())];
                    let request = DeleteTopicsRequest::default().with_topic_names(names).with_timeout_ms(30_000);
                    barrier.wait();
                    client.call(5, &request).responses[0].error_code
                }))
            })
        });
        threads.map(|thread| thread.join().unwrap())
    });
    for (first, second) in first.into_iter().zip(second) {
        assert_eq!((first.min(second), first.max(second)), (0, ResponseError::UnknownTopicOrPartition.code()));
    }
}
