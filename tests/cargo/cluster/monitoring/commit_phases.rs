//! The metrics show whose disk a commit waits for.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Cluster, ClusterOptions};
use tempfile::TempDir;

use super::back_pressure::slow_down_syncs;
use crate::lost_logs::snapshots::create_topic;

/// The mean seconds of a phase on this node.
fn mean(cluster: &Cluster, node: i32, phase: &str) -> f64 {
    let scrape = Scrape::of(&cluster.said(node));
    let total = |suffix| scrape.get(&format!("jackdaw_produce_phase_seconds_{suffix}{{phase=\"{phase}\"}}")).unwrap();
    total("sum") / total("count")
}

#[test]
fn slow_disk_shows_in_the_sync_of_its_own_commits_and_as_the_slowest_follower_of_others() {
    let scratch = TempDir::new().unwrap();
    let options = ClusterOptions::nodes(1).and_brokers(1).set(LISTENER.0, LISTENER.1);
    let mut cluster = options.set("replica.slow.removal.enable", false).prepare();
    cluster.start_node(1);
    slow_down_syncs(&mut cluster, &scratch);
    cluster.start_node(2);
    for (topic, replicas) in [("fast-leader", [1, 2]), ("slow-leader", [2, 1])] {
        create_topic(&cluster, topic, &replicas);
        (0..30).for_each(|_| _ = cluster.produce(topic, 0, &Batch::of(["record"])));
    }

    // Only lower limits, because a busy machine can make any phase longer.
    let remote = |node| ["first_fetch", "leader_sync", "slowest_follower"].map(|phase| mean(&cluster, node, phase));
    assert!(remote(1).iter().sum::<f64>() >= 0.03 && remote(1)[2] > 0.0, "{:?}", remote(1));
    assert!(remote(2)[1] >= 0.02, "{:?}", remote(2));
    assert!(mean(&cluster, 1, "local") > 0.0 && mean(&cluster, 1, "response_queue") > 0.0);
}
