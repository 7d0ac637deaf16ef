//! A lookup by time that finds no record sends applications to the end of the log, so only the current leader may respond with that.

use jackdaw_test_support::batch::now_ms;
use jackdaw_test_support::{Cluster, ClusterOptions, requests};

use crate::lost_logs::snapshots::create_topic;
use crate::numbered;

const OFFSET_NOT_AVAILABLE: i16 = 78;

/// The error code and the offset.
fn look_up(cluster: &Cluster, node: i32, topic: &str, time_ms: i64) -> (i16, i64) {
    let response = cluster.client(node).call(6, &requests::list_offsets_request(topic, 0, time_ms));
    let partition = &response.topics[0].partitions[0];
    (partition.error_code, partition.offset)
}

/// Node 1 is the controller. Each of the two brokers leads the topic of its number.
fn start(options: ClusterOptions) -> Cluster {
    let mut cluster = options.and_brokers(1).set("broker.session.timeout.ms", 600_000).start();
    cluster.start_node(2);
    cluster.wait_for("two brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 2).then_some(()));
    for (topic, replicas) in [("1", [1, 2]), ("2", [2, 1])] {
        create_topic(&cluster, topic, &replicas);
        cluster.produce(topic, 0, &numbered(0, 1).timestamp(now_ms()));
    }
    cluster
}

#[test]
fn leader_that_may_have_been_replaced_responds_only_with_records_that_it_has() {
    let cluster = start(ClusterOptions::nodes(1));
    cluster.pause(1);
    let is_rejected = |cluster: &Cluster| look_up(cluster, 2, "2", now_ms() + 60_000).0 == OFFSET_NOT_AVAILABLE;
    cluster.wait_for("the end of its lease", |cluster| is_rejected(cluster).then_some(()));
    assert_eq!(look_up(&cluster, 2, "2", 0), (0, 0));
}

#[test]
fn healthy_leader_finds_no_record_even_if_its_follower_fetches_rarely() {
    let cluster = start(ClusterOptions::nodes(1).set("replica.fetch.wait.max.ms", 10_000));
    for _ in 0..3 {
        for (node, topic) in [(1, "1"), (2, "2")] {
            assert_eq!(look_up(&cluster, node, topic, now_ms() + 60_000), (0, -1), "broker {node}");
        }
    }
}
