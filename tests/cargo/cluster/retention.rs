//! Retention on several replicas: the leader decides, whatever the defaults of its followers are.

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::{Cluster, ClusterOptions};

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

#[test]
fn a_follower_with_a_short_retention_default_keeps_its_records_and_the_doctor_names_it() {
    let cluster = options().set_of(3, "log.retention.ms", 1000).start();
    let old = numbered(0, 100).timestamp(now_ms() - HOUR_MS);
    cluster.create_topic_on("followed", &[1, 3, 2], &[ON_ALL]);
    cluster.create_topic_on("led", &[3, 1, 2], &[ON_ALL]);
    cluster.produce("followed", 0, &old);
    // Two rounds of broker 3. Its followers keep a week, and still delete their active segments.
    for _ in 0..2 {
        cluster.produce("led", 0, &old);
        wait_until_empty(&cluster, "led");
    }
    assert_eq!(log_bytes(&cluster, 3, "followed"), old.bytes().len() as u64);
    assert_eq!(texts(&cluster.read_all("followed", 0)), expected(100));

    let printed = cluster.try_jackdaw(&["doctor"]).unwrap_err();
    assert!(printed.contains("1000 on broker 3; 604800000 on broker 1, 2"), "{printed}");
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
