#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]
use jackdaw_broker_core::controller::testing::Cluster;
use jackdaw_protocol::messages::BrokerId;
use jackdaw_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};

use super::*;

/// Broker 1 leads `t-0` in leader epoch 0.
fn cluster() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2, 3]]);
    cluster
}

fn response(cluster: &Cluster, brokers: &[i32], leader: i32, leader_epoch: i32) -> MetadataResponse {
    let partition =
        MetadataResponsePartition::default().with_leader_id(BrokerId(leader)).with_leader_epoch(leader_epoch);
    let topic = MetadataResponseTopic::default().with_topic_id(cluster.image().topic("t").unwrap().id);
    MetadataResponse::default()
        .with_brokers(brokers.iter().map(|id| MetadataResponseBroker::default().with_node_id(BrokerId(*id))).collect())
        .with_topics(vec![topic.with_partitions(vec![partition])])
}

#[test]
fn one_later_leader_shows_a_replacement_until_the_own_metadata_has_it() {
    let mut cluster = cluster();
    let [same, later] = [(1, 0), (2, 1)].map(|(leader, epoch)| response(&cluster, &[1, 2, 3], leader, epoch));
    assert!(!is_replaced(cluster.image(), 1, &[&same]));
    assert!(is_replaced(cluster.image(), 1, &[&same, &later]));
    cluster.fence(1);
    assert!(!is_replaced(cluster.image(), 1, &[&later]));
}

#[test]
fn broker_counts_as_fenced_only_if_every_response_omits_it() {
    let cluster = cluster();
    let [with, without] = [&[1, 2, 3][..], &[2, 3]].map(|brokers| response(&cluster, brokers, 1, 0));
    assert!(is_replaced(cluster.image(), 1, &[&without]));
    assert!(!is_replaced(cluster.image(), 1, &[&without, &with]));
    assert!(!is_replaced(cluster.image(), 1, &[]));
}
