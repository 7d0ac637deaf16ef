use jackdaw_protocol::delay_report::DegradedDirectory;

use super::*;
use crate::controller::testing::Cluster;

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn delay(ms: u64) -> Option<DelayReport> {
    Some(DelayReport { delay_ms: Some(ms), ..DelayReport::default() })
}

#[test]
fn broker_is_compared_with_the_slowest_other_one_once_all_have_reported() {
    let (mut cluster, mut reports) = (Cluster::of(4), Reports::default());
    reports.add(at(0), (1, 1), delay(900), &[]);
    reports.add(at(0), (2, 2), delay(5), &[]);
    reports.add(at(0), (3, 3), delay(20), &[]);
    for (epoch, delays, why) in [(4, None, "an earlier release"), (3, delay(1), "an earlier broker epoch")] {
        reports.add(at(0), (4, epoch), delays, &[]);
        assert_eq!(reports.for_broker(cluster.image(), 1, 0).delay_ms, None, "{why}");
    }
    cluster.fence(4);
    assert_eq!([1, 2].map(|id| reports.for_broker(cluster.image(), id, 0).delay_ms), [Some(20), Some(900)]);
    cluster.fence(3);
    assert_eq!(reports.for_broker(cluster.image(), 1, 0).delay_ms, None, "one other broker is no evidence");
}

#[test]
fn every_broker_learns_of_a_degraded_directory() {
    let (cluster, mut reports) = (Cluster::of(3), Reports::default());
    let degraded = vec![DegradedDirectory { broker: 2, path: "/data".to_owned(), ..DegradedDirectory::default() }];
    reports.add(at(0), (2, 2), Some(DelayReport { delay_ms: Some(0), degraded: degraded.clone(), verdicts: 0 }), &[]);
    assert_eq!(reports.for_broker(cluster.image(), 1, 0).degraded, degraded);
    assert_eq!(reports.degraded(cluster.image()), [2].into());
}

#[test]
fn leader_is_unreachable_only_while_several_brokers_keep_reporting_it() {
    let (cluster, mut reports) = (Cluster::of(3), Reports::default());
    reports.add(at(1), (2, 2), None, &[1]);
    reports.add(at(3), (3, 3), None, &[1]);
    reports.add(at(3), (2, 2), None, &[1]);
    assert_eq!(reports.unreachable(cluster.image(), at(2)), BTreeMap::new());
    assert_eq!(reports.unreachable(cluster.image(), at(3)), [(1, [2, 3].into())].into());
    reports.add(at(4), (2, 2), None, &[]);
    reports.add(at(5), (2, 2), None, &[1]);
    assert_eq!(reports.unreachable(cluster.image(), at(4)), BTreeMap::new());
}

#[test]
fn replaced_leader_is_not_skipped_while_followers_of_another_partition_reach_it() {
    let (mut cluster, mut reports) = (Cluster::of(3), Reports::default());
    cluster.topic("t", &[&[1, 2]]);
    let replaced = [(1, 1)].into();
    reports.add(at(0), (2, 2), None, &[1]);
    assert_eq!(reports.still_unreachable(cluster.image(), &replaced), [1].into());
    reports.add(at(2), (2, 2), None, &[]);
    assert_eq!(reports.still_unreachable(cluster.image(), &replaced), [].into());
}
