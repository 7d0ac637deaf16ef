//! Replication that is only catching up is bounded, and holds nobody up.

use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::configs::{self, BROKER, TOPIC};
use crate::{Producer, another};

#[test]
fn a_replica_that_catches_up_keeps_to_its_rate_until_the_rate_is_lifted_and_others_are_not_held_up() {
    let mut cluster = ClusterOptions::nodes(3).set("num.replica.fetchers", 1).start();
    cluster.create_topic("behind", 1, 3, &[]);
    cluster.create_topic("beside", 1, 3, &[]);
    let away = another(&cluster, cluster.leader("behind", 0));
    let asked = another(&cluster, away);
    assert!(cluster.stop(away).success());
    let producer = Producer::new_at(&cluster, asked);
    for sequence in 0..40 {
        let batch = Batch::of([vec![b'x'; 1_000_000]]).producer(producer.0, producer.1, sequence);
        cluster.produce("behind", 0, &batch);
    }
    for key in ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"] {
        assert_eq!(configs::set(&cluster, asked, TOPIC, "behind", (key, "*")), (0, String::new()));
    }
    let rate = "follower.replication.throttled.rate";
    assert_eq!(configs::set(&cluster, asked, BROKER, "", (rate, "1000000")), (0, String::new()));
    cluster.start_node(away);
    let began = Instant::now();
    // It follows what is not throttled, at once.
    cluster.wait_isr("beside", 0, &[1, 2, 3]);
    cluster.produce("beside", 0, &producer.batch(0, 10));
    // A second's worth is saved up, and one answer may go beyond.
    while began.elapsed() < Duration::from_secs(2) {
        let copied: u64 = std::fs::read_dir(cluster.data_dir(away).join("behind-0"))
            .into_iter()
            .flatten()
            .map(|entry| entry.unwrap())
            .filter(|entry| entry.path().extension().is_some_and(|extension| extension == "log"))
            .map(|entry| entry.metadata().map_or(0, |known| known.len()))
            .sum();
        let allowed = 13_000_000 + 1_000_000 * began.elapsed().as_secs();
        assert!(copied < allowed, "{copied} bytes after {:?}", began.elapsed());
        std::thread::sleep(Duration::from_millis(100));
    }
    let isr = cluster.partition("behind", 0).unwrap().isr_nodes;
    assert!(!isr.iter().any(|node| node.0 == away), "40 MB came in {:?}", began.elapsed());
    assert_eq!(configs::set(&cluster, asked, BROKER, "", (rate, "1000000000")), (0, String::new()));
    cluster.wait_isr("behind", 0, &[1, 2, 3]);
}

/// Creates `orders` on brokers 1 to 3, with the throttles that a reassignment leaves if it is never verified.
fn topic_with_forgotten_throttle(cluster: &Cluster, rate: &str) {
    let replicas = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
    cluster.create_topic_on("orders", &[1, 2, 3], &replicas.map(|key| (key, "*")));
    for key in ["leader.replication.throttled.rate", "follower.replication.throttled.rate"] {
        assert_eq!(configs::set(cluster, 1, BROKER, "", (key, rate)), (0, String::new()));
    }
}

fn is_in_isr(cluster: &Cluster, broker: i32) -> Option<bool> {
    let metadata = cluster.metadata_of(1, Some("orders"))?;
    Some(metadata.topics.first()?.partitions.first()?.isr_nodes.iter().any(|it| it.0 == broker))
}

#[test]
fn a_forgotten_throttle_does_not_delay_a_follower_after_a_short_pause() {
    let cluster = Cluster::start(3);
    topic_with_forgotten_throttle(&cluster, "1000");
    let follower = if cluster.controller() == 3 { 2 } else { 3 };
    cluster.pause(follower);
    let batch = Batch::of([vec![b'x'; 1_000_000]]);
    for _ in 0..10 {
        cluster.wait_for("a write", |it| it.produce_to(1, "orders", 0, -1, &batch).filter(|it| it.error_code == 0));
    }
    cluster.wait_for("the follower to leave the ISR", |cluster| is_in_isr(cluster, follower).filter(|it| !it));
    cluster.resume(follower);
    cluster.wait_for("the follower to rejoin the ISR", |cluster| is_in_isr(cluster, follower).filter(|it| *it));
}

#[test]
fn an_existing_replica_catches_up_although_producers_write_faster_than_its_throttle() {
    // The throttles apply from this long after the follower has left the ISR.
    let mut cluster = ClusterOptions::nodes(3).set("replica.lag.time.max.ms", 2000).start();
    topic_with_forgotten_throttle(&cluster, "900000");
    assert!(cluster.stop(3).success());
    let batch = Batch::of([vec![b'x'; 200_000]]);
    for _ in 0..20 {
        cluster.produce("orders", 0, &batch);
    }
    cluster.start_node(3);
    cluster.wait_for("the follower to rejoin the ISR", |cluster| {
        cluster.produce("orders", 0, &batch);
        // Up to 8 MB a second.
        std::thread::sleep(Duration::from_millis(25));
        is_in_isr(cluster, 3).filter(|it| *it)
    });
}
