//! Metrics that must add up over the nodes of a cluster, and the health endpoints through startup and shutdown.

mod back_pressure;
mod commit_phases;
mod neglect;
mod prometheus;

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::scrape::{self, LISTENER, Scrape};
use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::{another, configs};

const CONTROLLER: &str = "kafka_controller_kafkacontroller";

fn options() -> ClusterOptions {
    ClusterOptions::nodes(3).set(LISTENER.0, LISTENER.1).set("share.coordinator.state.topic.num.partitions", 1)
}

/// The samples of these nodes together.
fn scrape_all(cluster: &Cluster, ids: &[i32]) -> Scrape {
    Scrape(ids.iter().map(|id| Scrape::of(&cluster.said(*id)).0).collect())
}

/// Waits until the series that begin with `prefix` have these values, in ascending order.
fn wait_values(cluster: &Cluster, ids: &[i32], prefix: &str, expected: &[i32]) -> Scrape {
    cluster.wait_for(&format!("{prefix} to be {expected:?}"), |cluster| {
        let scrape = scrape_all(cluster, ids);
        let mut values: Vec<i32> = scrape.all(prefix).into_iter().map(|value| value as i32).collect();
        values.sort_unstable();
        (values == expected).then_some(scrape)
    })
}

/// Creates the consumer group `readers` and the share group `workers`, both at offset 1 of every partition of `topic`.
fn create_groups(cluster: &Cluster, topic: &str) {
    for group in [&["readers"][..], &["workers", "--share"]] {
        let arguments = [&["group", "reset"], group, &[topic, "--offset", "1", "--yes"]].concat();
        cluster.wait_for("the reset of a group", |cluster| cluster.try_jackdaw(&arguments).ok());
    }
}

fn wait_health(cluster: &Cluster, id: i32, path: &str, status: u16, reason: &str) {
    cluster.wait_for(&format!("{path} of node {id} to be {status} with {reason:?}"), |cluster| {
        let response = scrape::try_get(scrape::address(&cluster.said(id))?, path)?;
        (response.0 == status && response.1.starts_with(reason)).then_some(())
    });
}

#[test]
fn each_partition_and_group_is_reported_once_and_unknown_lag_is_absent() {
    let mut cluster = options().start();
    // One replica on each broker, so every coordinator needs the other leaders.
    cluster.create_topic("spread", 3, 1, &[]);
    cluster.create_topic("safe", 3, 3, &[("min.insync.replicas", "3")]);
    for partition in 0..3 {
        cluster.produce("spread", partition, &Batch::of(["read"]).timestamp(now_ms() - 9 * 3_600_000));
        cluster.produce("spread", partition, &Batch::of(["unread"; 4]).timestamp(now_ms() - 2 * 3_600_000));
    }
    create_groups(&cluster, "spread");
    let all = cluster.ids();
    wait_values(&cluster, &all, "kafka_topic_partition_in_sync_replica{topic=\"safe\"", &[3, 3, 3]);
    wait_values(&cluster, &all, "kafka_topic_partition_current_offset{topic=\"spread\"", &[5, 5, 5]);
    wait_values(&cluster, &all, "kafka_topic_partitions{topic=\"safe\"", &[3]);
    wait_values(&cluster, &all, "kafka_brokers ", &[3]);
    wait_values(&cluster, &all, &format!("{CONTROLLER}_activecontrollercount "), &[0, 0, 1]);
    wait_values(&cluster, &all, "kafka_consumergroup_lag_sum{", &[12]);
    wait_values(&cluster, &all, "jackdaw_sharegroup_lag{", &[4, 4, 4]);
    wait_values(&cluster, &all, "jackdaw_sharegroup_topic_lag{", &[12]);
    for metric in ["jackdaw_consumergroup_lag_seconds{", "jackdaw_sharegroup_lag_seconds{"] {
        cluster.wait_for(metric, |cluster| {
            let hours = scrape_all(cluster, &all).all(metric).into_iter().map(|seconds| (seconds / 3600.0) as i32);
            hours.eq([2, 2, 2]).then_some(())
        });
    }

    // Broker 1 is also the one that reports for the cluster.
    cluster.kill(1);
    let rest = [2, 3];
    wait_values(&cluster, &rest, "kafka_topic_partition_leader{topic=\"spread\"", &[-1, 2, 3]);
    wait_values(&cluster, &rest, "kafka_topic_partitions{topic=\"spread\"", &[3]);
    wait_values(&cluster, &rest, "kafka_cluster_partition_underminisr{topic=\"safe\"", &[1, 1, 1]);
    wait_values(&cluster, &rest, "kafka_topic_partition_under_replicated_partition{topic=\"safe\"", &[1, 1, 1]);
    wait_values(&cluster, &rest, &format!("{CONTROLLER}_offlinepartitionscount "), &[0, 1]);
    wait_values(&cluster, &rest, "jackdaw_node_down{node_id=\"1\"", &[1, 1]);
    wait_values(&cluster, &rest, "jackdaw_node_down{", &[0, 0, 0, 0, 1, 1]);
    let scrape = wait_values(&cluster, &rest, "kafka_consumergroup_lag{", &[4, 4]);
    assert_eq!(scrape.all("kafka_consumergroup_current_offset{"), [1.0; 3]);
    assert!(scrape.all("kafka_consumergroup_lag_sum{").is_empty());
    assert!(scrape.all("kafka_server_replicamanager_underreplicatedpartitions ").iter().sum::<f64>() >= 3.0);
    assert!(scrape.all("kafka_server_replicamanager_isrshrinks_total ").iter().sum::<f64>() >= 3.0);
}

#[test]
fn a_node_is_live_but_not_ready_while_it_starts_and_stops() {
    let mut cluster = options().prepare();
    cluster.launch(1);
    wait_health(&cluster, 1, "/livez", 200, "live: starting: ");
    wait_health(&cluster, 1, "/readyz", 503, "not ready: starting: ");
    let scrape = Scrape::of(&cluster.said(1));
    assert_eq!((scrape.get("jackdaw_ready"), scrape.get("jackdaw_partitions")), (Some(0.0), None));
    cluster.launch(2);
    cluster.launch(3);
    for id in cluster.ids() {
        wait_health(&cluster, id, "/readyz", 200, &format!("ready: broker {id} is serving; the active controller is "));
    }

    // Without a majority, the broker still serves, and its controlled shutdown waits for a controller.
    cluster.create_topic("led", 3, 3, &[]);
    cluster.kill_all(&[2, 3]);
    wait_health(&cluster, 1, "/readyz", 200, "ready: broker 1 is serving; no active controller is known");
    assert_eq!(Scrape::of(&cluster.said(1)).get(&format!("{CONTROLLER}_offlinepartitionscount")), None);
    cluster.signal(1, rustix::process::Signal::TERM);
    wait_health(&cluster, 1, "/readyz", 503, "not ready: shutting down");
}

#[test]
fn a_broker_passes_the_isr_check_only_when_it_has_caught_up() {
    let mut cluster = options().start();
    cluster.create_topic("behind", 1, 3, &[("follower.replication.throttled.replicas", "*")]);
    let follower = another(&cluster, cluster.leader("behind", 0));
    let set_rate = |cluster: &Cluster, rate| {
        let rate = ("follower.replication.throttled.rate", rate);
        assert_eq!(configs::set(cluster, follower, configs::BROKER, "", rate), (0, String::new()));
    };
    set_rate(&cluster, "1000");
    wait_health(&cluster, follower, "/readyz/isr", 200, "ready: ");
    assert!(cluster.stop(follower).success());
    for _ in 0..30 {
        cluster.produce("behind", 0, &Batch::of([vec![b'x'; 1_000_000]]));
    }

    cluster.start_node(follower);
    wait_health(&cluster, follower, "/readyz", 200, "ready: ");
    wait_health(
        &cluster,
        follower,
        "/readyz/isr",
        503,
        &format!("not ready: broker {follower} is not in the ISR of 1 of"),
    );
    wait_health(&cluster, cluster.leader("behind", 0), "/readyz/isr", 200, "ready: ");
    set_rate(&cluster, "1000000000");
    wait_health(&cluster, follower, "/readyz/isr", 200, "ready: ");
}
