use jackdaw_broker_core::controller::testing::Cluster;
use jackdaw_tiered::restore_point::TopicReport;

use super::*;

/// A report of the current leader of the topic's only partition.
fn report(cluster: &Cluster, topic: &str, time_ms: i64) -> Report {
    let (id, epoch) = (cluster.image().topic(topic).unwrap().id, cluster.partition(topic, 0).leader_epoch);
    Report { version: cluster.image().version, topics: vec![TopicReport { id, time_ms, partitions: vec![(0, epoch)] }] }
}

#[test]
fn a_partition_keeps_its_time_until_its_current_leader_reports_a_later_one() {
    let (mut cluster, mut tracker) = (Cluster::of(2), Tracker::default());
    cluster.topic("output", &[&[1, 2]]);
    assert_eq!(tracker.advance(cluster.image(), &[], 100), 0);
    assert_eq!(tracker.advance(cluster.image(), &[report(&cluster, "output", 150)], 200), 150);
    let deposed = report(&cluster, "output", 290);
    cluster.fence(1);
    assert_eq!(tracker.advance(cluster.image(), &[deposed], 300), 150);
    assert_eq!(tracker.advance(cluster.image(), &[report(&cluster, "output", 0)], 400), 150);
    assert_eq!(tracker.advance(cluster.image(), &[report(&cluster, "output", 490)], 500), 490);
}

#[test]
fn a_new_topic_is_complete_up_to_the_last_round_without_it() {
    let (mut cluster, mut tracker) = (Cluster::of(1), Tracker::default());
    assert_eq!(tracker.advance(cluster.image(), &[], 100), 100);
    cluster.topic("output", &[&[1]]);
    assert_eq!([200, 300].map(|now_ms| tracker.advance(cluster.image(), &[], now_ms)), [100, 100]);
}

#[test]
fn an_offline_partition_delays_the_restore_point_only_if_its_topic_is_in_the_bucket() {
    let (mut cluster, mut tracker) = (Cluster::of(1), Tracker::default());
    cluster.topic("output", &[&[1]]);
    tracker.advance(cluster.image(), &[report(&cluster, "output", 90)], 100);
    cluster.fence(1);
    assert_eq!(tracker.advance(cluster.image(), &[], 200), 200);
    cluster.configure("output", "remote.storage.enable", "true");
    assert_eq!(tracker.advance(cluster.image(), &[], 300), 90);
}
