#![allow(clippy::unwrap_used, reason = "a panic is a failed test")]
use super::*;
use crate::controller::disks::{Full, go_on_without_full};
use crate::controller::testing::{Cluster, DEFAULTS};
use crate::metadata::features::ELECTION_VERSION;

/// Topic `t` has a partition for each assignment.
fn cluster(assignments: &[&[i32]]) -> Cluster {
    let mut cluster = Cluster::of(4);
    cluster.apply(&Record::FeatureLevelChanged { name: ELECTION_VERSION.name.to_owned(), level: 1 });
    cluster.topic("t", assignments);
    cluster
}

/// The leader, ISR and ELR of each partition after the records.
fn after(cluster: &mut Cluster, records: &[Record]) -> Vec<(i32, Vec<i32>, Vec<i32>)> {
    records.iter().for_each(|record| cluster.apply(record));
    let partitions = &cluster.image().topic("t").unwrap().partitions;
    partitions.iter().map(|it| (it.leader, it.isr.to_vec(), it.elr().to_vec())).collect()
}

fn leave_all(cluster: &Cluster, broker: i32, degraded: &[i32]) -> Vec<Record> {
    let topic = cluster.image().topic("t").unwrap();
    let partitions: Vec<_> = (0..topic.partitions.len() as i32).map(|index| (topic.id, index)).collect();
    without_degraded(cluster.image(), broker, &partitions, &degraded.iter().copied().collect(), DEFAULTS)
}

#[test]
fn degraded_leader_hands_over_and_degraded_follower_leaves_and_both_stay_eligible() {
    let mut cluster = cluster(&[&[1, 2, 3], &[3, 1, 2]]);
    let records = leave_all(&cluster, 1, &[1]);
    assert_eq!(after(&mut cluster, &records), [(2, vec![2, 3], vec![1]), (3, vec![3, 2], vec![1])]);
    assert_eq!(leave_all(&cluster, 1, &[1]), []);
}

#[test]
fn two_replicas_and_the_minimum_always_remain() {
    let mut cluster = cluster(&[&[1, 2], &[1, 2, 3]]);
    cluster.configure("t", "min.insync.replicas", "3");
    assert_eq!(leave_all(&cluster, 1, &[1]), []);
    cluster.configure("t", "min.insync.replicas", "1");
    cluster.isr("t", 1, &[1, 2]);
    assert_eq!(leave_all(&cluster, 1, &[1]), []);
}

#[test]
fn degraded_broker_is_no_successor() {
    let mut cluster = cluster(&[&[1, 2, 3]]);
    assert_eq!(leave_all(&cluster, 1, &[1, 2, 3]), []);
    let records = leave_all(&cluster, 1, &[1, 2]);
    assert_eq!(after(&mut cluster, &records)[0].0, 3);
}

#[test]
fn leader_is_replaced_only_where_none_of_its_followers_reaches_it() {
    let mut cluster = cluster(&[&[1, 2, 3], &[1, 2], &[1, 2, 4], &[1], &[2, 1, 3]]);
    let records = without_unreachable(cluster.image(), &[(1, [2, 3].into())].into(), DEFAULTS);
    let states = after(&mut cluster, &records);
    assert_eq!(states[..2], [(2, vec![2, 3], vec![1]), (2, vec![2], vec![1])]);
    assert_eq!(records.len(), 2);
}

#[test]
fn unreachable_leader_that_is_alone_in_the_isr_is_replaced_by_an_eligible_replica() {
    let mut cluster = cluster(&[&[1, 2, 3]]);
    cluster.configure("t", "min.insync.replicas", "2");
    let id = cluster.image().topic("t").unwrap().id;
    let mut state = cluster.image().topic("t").unwrap().partitions[0].state();
    (state.isr, state.elr, state.partition_epoch) = (vec![1], vec![3], state.partition_epoch + 1);
    cluster.apply(&Record::PartitionChanged { id, partition: 0, state });
    assert_eq!(without_unreachable(cluster.image(), &[(1, [3, 4].into())].into(), DEFAULTS), [], "broker 2 can join");
    assert_eq!(go_on_without_full(cluster.image(), &Full::default(), id, 0, 1, DEFAULTS), None);
    let records = without_unreachable(cluster.image(), &[(1, [2, 3].into())].into(), DEFAULTS);
    assert_eq!(after(&mut cluster, &records), [(3, vec![3], vec![1])]);
}

#[test]
fn leader_with_a_full_disk_stays_eligible_until_its_successor_confirms_the_isr() {
    let mut cluster = cluster(&[&[1, 2, 3]]);
    let id = cluster.image().topic("t").unwrap().id;
    let record = go_on_without_full(cluster.image(), &Full::default(), id, 0, 1, DEFAULTS);
    assert_eq!(after(&mut cluster, record.as_slice()), [(2, vec![2, 3], vec![1])]);
}
