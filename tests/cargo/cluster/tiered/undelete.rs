//! A deleted topic keeps its objects until it is purged, and returns with them.

use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Broker, Options, commands, requests};
use serde_json::Value;

use super::restore::{attempt, end_offset, jackdaw, options, restored, wait_restorable, wait_served};
use super::support::{Bucket, TIERED, assert_history, fill, tiered_topic, until, wait_local_start, wait_tiered};

const BACKED_UP: &[(&str, &str)] = &[
    ("remote.backup.enable", "true"),
    ("remote.backup.interval.ms", "1"),
    ("internal.segment.bytes", "2048"),
    ("retention.ms", "-1"),
];
const NO_SPACE: &str = "log.discarded.max.disk.percent=0";

fn sweeping(bucket: &Bucket) -> Options {
    options(bucket).set("remote.log.sweep.grace.ms", 20)
}

fn offline(arguments: &[&str]) -> String {
    commands::run(Command::new(binary()).args(arguments), "").expect(0).out
}

fn topic_dir(bucket: &Bucket, broker: &Broker, topic: &str) -> PathBuf {
    bucket.cluster_dir().join(jackdaw_tiered::topic_dir(requests::topic_id(&mut broker.client(), topic).topic_id))
}

fn has_objects(bucket: &Bucket, directory: &Path) -> bool {
    bucket.objects().iter().any(|path| path.starts_with(directory))
}

/// Returns after a sweep whose scans began after this call.
fn wait_swept(bucket: &Bucket, broker: &Broker) {
    tiered_topic(&mut broker.client(), "probe", 20);
    let directory = topic_dir(bucket, broker, "probe");
    assert!(has_objects(bucket, &directory));
    jackdaw(broker, &["topic", "delete", "probe", "--purge", "--yes"]);
    until("a sweep", || (!has_objects(bucket, &directory)).then_some(()));
}

fn wait_uploaded(bucket: &Bucket, topic: &str, end: i64) {
    wait_restorable(bucket, &format!("{topic} up to {end}"), |it| end_offset(it, topic) >= Some(end));
}

fn discarded(data_dir: &Path) -> Vec<Value> {
    serde_json::from_str(&offline(&["log", "discarded", "--json", data_dir.to_str().unwrap()])).unwrap()
}

/// Deletes a topic `orders` with 35 records, of which at least 30 are in the bucket.
fn start_with_deleted(bucket: &Bucket, configs: &[(&str, &str)]) -> Broker {
    let broker = sweeping(bucket).start();
    let client = &mut broker.client();
    requests::create_topic_with(client, "orders", 1, configs);
    fill(client, "orders", 0, 0..35);
    wait_uploaded(bucket, "orders", if configs == BACKED_UP { 35 } else { 30 });
    if configs == TIERED {
        wait_local_start(client, "orders", 0, 20);
    }
    requests::delete_topic(client, "orders");
    until("the log to be set aside", || discarded(broker.data_dir()).pop());
    broker
}

/// Checks that the topic has all records up to `end`, uploads further ones, and that the bucket keeps both.
fn assert_continues(bucket: &Bucket, mut broker: Broker, topic: &str, end: i64) {
    let client = &mut broker.client();
    assert_eq!(wait_served(client, topic), end);
    fill(client, topic, 0, end..75);
    wait_uploaded(bucket, topic, 60);
    wait_swept(bucket, &broker);
    assert_history(client, topic, 0, 0..75);
    broker.kill();
    let (new, _dir) = restored(bucket, options(bucket), topic);
    assert_history(&mut new.client(), topic, 0, 0..60);
}

#[test]
fn a_topic_returns_with_its_objects_after_a_sweep_and_a_restart_and_under_another_name() {
    for configs in [TIERED, BACKED_UP] {
        let bucket = Bucket::new();
        let mut broker = start_with_deleted(&bucket, configs);
        broker.kill();
        broker.start_again();
        tiered_topic(&mut broker.client(), "orders", 20);
        wait_swept(&bucket, &broker);
        let report = offline(&["log", "verify", "--remote", &bucket.url(), "--format", "json"]);
        assert!(report.contains("orders (deleted)"), "{report}");
        jackdaw(&broker, &["topic", "undelete", "orders", "--as", "former", "--yes"]);
        assert_eq!(wait_served(&mut broker.client(), "orders"), 20);
        assert_continues(&bucket, broker, "former", 35);
    }
}

#[test]
fn a_topic_whose_log_was_evicted_continues_at_the_end_of_its_objects() {
    for (configs, end) in [(TIERED, 30), (BACKED_UP, 35)] {
        let bucket = Bucket::new();
        let broker = start_with_deleted(&bucket, configs);
        jackdaw(&broker, &["config", "set", "--all-brokers", NO_SPACE, "--yes"]);
        until("the eviction", || {
            std::fs::read_dir(broker.data_dir())
                .unwrap()
                .all(|it| !it.unwrap().path().to_string_lossy().ends_with("-discarded"))
                .then_some(())
        });
        wait_swept(&bucket, &broker);
        let error = attempt(&broker, &["topic", "undelete", "orders"]).expect(1).err;
        assert!(error.contains(&format!("only its {end} records in the bucket return")), "{error}");
        jackdaw(&broker, &["topic", "undelete", "orders", "--allow-incomplete", "--yes"]);
        assert_continues(&bucket, broker, "orders", end);
    }
}

#[test]
fn evicted_segments_that_the_bucket_has_are_not_lost() {
    // The first topic has deleted no local segment.
    for (configs, evicted_until) in [(&TIERED[..3], 10), (&TIERED[..3], 30), (BACKED_UP, 10)] {
        let bucket = Bucket::new();
        let mut broker = start_with_deleted(&bucket, configs);
        broker.kill();
        // No limit selects a part of so small a log. An eviction that a crash interrupts leaves the same files.
        let entry = discarded(broker.data_dir()).remove(0);
        let files = std::fs::read_dir(entry["path"].as_str().unwrap()).unwrap().map(|it| it.unwrap().path());
        let base = |path: &Path| path.file_stem()?.to_str()?.parse::<i64>().ok();
        let evicted: Vec<_> = files.filter(|path| base(path).is_some_and(|base| base < evicted_until)).collect();
        assert!(!evicted.is_empty());
        evicted.iter().try_for_each(std::fs::remove_file).unwrap();
        broker.start_again();
        jackdaw(&broker, &["topic", "undelete", "orders", "--yes"]);
        broker.kill();
        broker.start_again();
        assert_continues(&bucket, broker, "orders", 35);
    }
}

#[test]
fn followers_of_an_undeleted_topic_serve_both_tiers() {
    let bucket = Bucket::new();
    let mut cluster = bucket.cluster(3).start();
    cluster.create_topic("orders", 1, 3, TIERED);
    let first = cluster.leader("orders", 0);
    fill(&mut cluster.client(first), "orders", 0, 0..35);
    wait_local_start(&mut cluster.client(first), "orders", 0, 20);
    cluster.stop(first);
    cluster.jackdaw(&["topic", "delete", "orders", "--yes"]);
    cluster.jackdaw(&["topic", "undelete", "orders", "--as", "former", "--yes"]);
    let client = &mut cluster.client(cluster.leader("former", 0));
    fill(client, "former", 0, 35..55);
    wait_tiered(client, "former", 0, 40);
    assert_history(client, "former", 0, 0..55);

    cluster.start_node(first);
    cluster.wait_isr("former", 0, &[1, 2, 3]);
    cluster.jackdaw(&["topic", "elect", "former", "--yes"]);
    cluster.wait_leader("former", 0, |leader| leader == first);
    assert_history(&mut cluster.client(first), "former", 0, 0..55);
}

#[test]
fn the_objects_are_deleted_when_the_topic_expires() {
    for configs in [TIERED, BACKED_UP] {
        let bucket = Bucket::new();
        let (broker, topics) = (start_with_deleted(&bucket, configs), bucket.cluster_dir().join("topics"));
        wait_swept(&bucket, &broker);
        assert!(has_objects(&bucket, &topics));
        jackdaw(&broker, &["config", "set", "--all-brokers", "log.discarded.retention.ms=1", "--yes"]);
        until("the objects to be deleted", || (!has_objects(&bucket, &topics)).then_some(()));
    }
}

#[test]
fn a_restore_names_the_deleted_topics_that_it_omits_and_keeps_undeletion_enabled() {
    let bucket = Bucket::new();
    let mut old = start_with_deleted(&bucket, TIERED);
    tiered_topic(&mut old.client(), "other", 25);
    let notes = wait_restorable(&bucket, "the topic", |it| end_offset(it, "other") == Some(20))["notes"].to_string();
    assert!(notes.contains("cannot be undeleted in the restored cluster: orders"), "{notes}");
    old.kill();

    let (new, _dir) = restored(&bucket, options(&bucket), "other");
    attempt(&new, &["topic", "undelete", "orders"]).expect(1);
    requests::delete_topic(&mut new.client(), "other");
    jackdaw(&new, &["topic", "undelete", "other", "--yes"]);
    wait_served(&mut new.client(), "other");
    assert_history(&mut new.client(), "other", 0, 0..20);
}
