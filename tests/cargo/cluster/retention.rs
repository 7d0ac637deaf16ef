//! Retention on several replicas: the leader decides, unless the other brokers would keep the records.

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::{Cluster, ClusterOptions, Medium, requests, segments};

use crate::{expected, numbered, texts};

const HOUR_MS: i64 = 3_600_000;
/// An acknowledged record is then on every replica.
const ON_ALL: (&str, &str) = ("min.insync.replicas", "3");

/// Without write buffers, so that an acknowledged record is in its segment.
fn options() -> ClusterOptions {
    ClusterOptions::nodes(3)
        .set("log.journal.buffer.bytes", 0)
        .set("log.retention.check.interval.ms", 20)
        .set("log.cleaner.backoff.ms", 20)
}

/// The bytes in a replica's segments.
fn log_bytes(cluster: &Cluster, id: i32, name: &str) -> u64 {
    let files = std::fs::read_dir(cluster.data_dir(id).join(format!("{name}-0"))).unwrap().flatten();
    let segments = files.filter(|file| file.file_name().to_string_lossy().ends_with(".log"));
    segments.filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum()
}

fn wait_until_empty(cluster: &Cluster, name: &str) {
    cluster.wait_for(&format!("all replicas of {name} to be empty"), |cluster| {
        cluster.ids().into_iter().all(|id| log_bytes(cluster, id, name) == 0).then_some(())
    });
}

fn log_start(cluster: &Cluster, name: &str) -> i64 {
    requests::list_offset(&mut cluster.client(cluster.leader(name, 0)), name, 0, -2)
}

fn wait_log_start(cluster: &Cluster, name: &str, offset: i64) {
    cluster.wait_for(&format!("{name} to start at {offset}"), |it| (log_start(it, name) == offset).then_some(()));
}

fn wait_for_log(cluster: &Cluster, id: i32, text: &str) {
    cluster.wait_for(text, |cluster| cluster.said(id).contains(text).then_some(()));
}

#[test]
fn a_leader_keeps_the_records_that_only_its_own_default_would_delete() {
    let cluster = options().set_of(3, "log.retention.ms", 1).start();
    cluster.create_topic_on("led", &[3, 1, 2], &[ON_ALL]);
    cluster.produce("led", 0, &numbered(0, 100));
    wait_for_log(&cluster, 3, "retention is suspended, because the defaults of at least half of the other brokers");
    assert_eq!(texts(&cluster.read_all("led", 0)), expected(100));

    cluster.jackdaw(&["config", "set", "--all-brokers", "log.retention.ms=1", "--yes"]);
    wait_until_empty(&cluster, "led");
}

#[test]
fn one_broker_that_keeps_everything_does_not_stop_the_retention_of_the_others() {
    let cluster = options().set_of(1, "log.retention.ms", 1).set_of(2, "log.retention.ms", 1);
    let cluster = cluster.set_of(3, "log.retention.ms", -1).start();
    cluster.create_topic_on("led", &[1, 2, 3], &[ON_ALL]);
    cluster.produce("led", 0, &numbered(0, 100));
    wait_until_empty(&cluster, "led");
    assert!(!cluster.said(1).contains("retention is suspended"), "{}", cluster.said(1));
}

#[test]
fn a_leader_whose_clock_is_a_month_ahead_deletes_only_what_has_really_expired() {
    let mut cluster = options().start();
    cluster.create_topic_on("week", &[3], &[]);
    cluster.create_topic_on("sized", &[3], &[("internal.segment.bytes", "300"), ("retention.bytes", "1")]);
    cluster.produce("week", 0, &numbered(0, 100));
    cluster.stop(3);
    let libraries = std::fs::read_dir("/usr/lib").unwrap().map(|dir| dir.unwrap().path());
    let faketime = libraries.map(|dir| dir.join("faketime/libfaketimeMT.so.1")).find(|library| library.exists());
    cluster.environment("LD_PRELOAD", faketime.expect("install libfaketime").to_str().unwrap());
    for (name, value) in [("FAKETIME", "+30d"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1"), ("NO_FAKE_STAT", "1")] {
        cluster.environment(name, value);
    }
    cluster.start_node(3);

    wait_for_log(&cluster, 3, "retention is suspended, because this broker's clock is far ahead");
    for _ in 0..2 {
        cluster.produce("sized", 0, &Batch::of(["x".repeat(200)]));
    }
    wait_log_start(&cluster, "sized", 1);
    assert_eq!(texts(&cluster.read_all("week", 0)), expected(100));
}

#[test]
fn a_new_replica_takes_the_arrival_times_of_its_leader() {
    let mut cluster = options().start();
    cluster.create_topic_on("copied", &[1], &[("internal.segment.bytes", "300")]);
    for _ in 0..2 {
        cluster.produce("copied", 0, &Batch::of(["x".repeat(200)]).timestamp(now_ms() - 1000 * HOUR_MS));
    }
    cluster.stop(1);
    segments::set_arrival_ms(&segments::files(&cluster.data_dir(1).join("copied-0"))[0], now_ms() - 48 * HOUR_MS);
    cluster.start_node(1);
    cluster.wait_leader("copied", 0, |leader| leader == 1);
    cluster.jackdaw(&["topic", "reassign", "copied", "--partition", "0", "--replicas", "2", "--yes"]);
    cluster.wait_leader("copied", 0, |leader| leader == 2);
    cluster.restart(2);
    cluster.wait_for("the new leader", |cluster| cluster.high_watermark(2, "copied", 0));

    requests::alter_topic(&mut cluster.client(2), "copied", &[("retention.ms", &(24 * HOUR_MS).to_string())]);
    // The round that deletes the old segment would delete the backfilled one too.
    wait_for_log(&cluster, 2, "retention deleted segments");
    assert_eq!(log_start(&cluster, "copied"), 1);
}

#[test]
fn only_the_leader_sets_records_aside_and_delete_records_erases_them_under_its_successor() {
    let mut cluster = options().medium(Medium::Memory).set("auto.leader.rebalance.enable", false).start();
    cluster.create_topic_on("mistyped", &[1, 2, 3], &[ON_ALL]);
    cluster.produce("mistyped", 0, &numbered(0, 10));
    requests::alter_topic(&mut cluster.client(1), "mistyped", &[("retention.ms", "7")]);
    wait_until_empty(&cluster, "mistyped");
    let set_aside = |cluster: &Cluster, id| segments::discarded_offsets(cluster.data_dir(id), "mistyped");
    assert_eq!([1, 2, 3].map(|id| set_aside(&cluster, id).len()), [10, 0, 0]);

    cluster.restart(1);
    let successor = cluster.wait_leader("mistyped", 0, |leader| leader != 1);
    cluster.wait_isr("mistyped", 0, &[1, 2, 3]);
    cluster.produce("mistyped", 0, &numbered(10, 10));
    wait_log_start(&cluster, "mistyped", 20);
    assert_eq!(set_aside(&cluster, successor), Vec::from_iter(10..20));

    requests::delete_records(&mut cluster.client(successor), "mistyped", 0, 20);
    cluster.wait_for("the erasure", |cluster| {
        let is_erased = |id| segments::discarded_entries(cluster.data_dir(id), "mistyped").is_empty();
        cluster.ids().into_iter().all(is_erased).then_some(())
    });
}

#[test]
fn a_follower_with_a_short_retention_default_keeps_its_records_and_the_doctor_names_it() {
    let cluster = options().set_of(3, "log.retention.ms", 1).start();
    let old = numbered(0, 100).timestamp(now_ms() - HOUR_MS);
    cluster.create_topic_on("followed", &[1, 3, 2], &[ON_ALL]);
    cluster.create_topic_on("led", &[3, 1, 2], &[ON_ALL, ("retention.ms", "1")]);
    cluster.produce("followed", 0, &old);
    // Two rounds of broker 3. Its followers also delete their active segments.
    for _ in 0..2 {
        cluster.produce("led", 0, &old);
        wait_until_empty(&cluster, "led");
    }
    assert_eq!(log_bytes(&cluster, 3, "followed"), old.bytes().len() as u64);
    assert_eq!(texts(&cluster.read_all("followed", 0)), expected(100));

    let printed = cluster.try_jackdaw(&["doctor"]).unwrap_err();
    assert!(printed.contains("1 on broker 3; 604800000 on broker 1, 2"), "{printed}");
    assert!(!printed.contains("clocks"), "{printed}");
}

#[test]
fn a_follower_keeps_a_record_that_only_its_own_default_policy_would_compact() {
    let cluster = options().set_of(3, "log.cleanup.policy", "compact").start();
    let batch = Batch::of(["a value that fills most of a segment"; 4]).key("key");
    // Broker 3 would compact the first topic no later than the second.
    for (name, replicas) in [("followed", [1, 3, 2]), ("led", [3, 1, 2])] {
        cluster.create_topic_on(name, &replicas, &[("internal.segment.bytes", "300"), ON_ALL]);
        for _ in 0..4 {
            cluster.produce(name, 0, &batch);
        }
    }
    let all = 4 * batch.bytes().len() as u64;
    cluster.wait_for("broker 3 to compact what it leads", |it| (log_bytes(it, 3, "led") < all).then_some(()));
    assert_eq!(log_bytes(&cluster, 3, "followed"), all);
}
