//! Whether a lost replica is rebuilt depends only on that replica, its leader and the target.

use std::collections::BTreeSet;

use jackdaw_broker_core::controller::disks::Offline;
use jackdaw_broker_core::metadata::election::{Election, Goal, settle};
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::record::Record;

use super::cluster::{Cluster, DEFAULTS, HOUR, RACKS};
use super::{HEAL, MINUTE, healed, replicas_on};

fn partition(cluster: &Cluster, index: i32) -> PartitionImage {
    cluster.image().topic("orders").unwrap().partitions[index as usize].clone()
}

/// The broker reports these partitions as offline, and leaves their ISRs.
fn report_offline(cluster: &mut Cluster, broker: i32, indexes: &[i32]) {
    let image = cluster.image();
    let id = image.topic("orders").unwrap().id;
    for &index in indexes {
        let before = partition(cluster, index);
        let isr: Vec<_> = before.isr.iter().copied().filter(|it| *it != broker).collect();
        let goal = Goal { isr: Some(&isr), ..Goal::elect(Election::Online, DEFAULTS.min_insync_replicas) };
        if let Some(after) = settle(&before, &goal, &|it| it != broker && image.is_active(it)) {
            cluster.apply(&[Record::PartitionChanged { id, partition: index, state: after.state() }]);
        }
    }
    let (mut offline, epoch) = (Offline::default(), image.brokers[&broker].registration.epoch);
    offline.said(broker, epoch, &Vec::from_iter(indexes.iter().map(|index| (id, *index))));
    cluster.balancer.observe_offline_logs(&cluster.image(), &offline, cluster.now);
}

#[test]
fn offline_log_of_a_running_broker_is_rebuilt_after_the_timeout() {
    let mut cluster = healed(&[HEAL]);
    let broker = partition(&cluster, 0).leader;
    report_offline(&mut cluster, broker, &[0]);
    assert!(cluster.round(14 * MINUTE).is_none());
    report_offline(&mut cluster, broker, &[0]);
    assert!(!cluster.balancer.is_outdated(cluster.now) && cluster.balancer.is_outdated(cluster.now + MINUTE));
    let started = cluster.round(MINUTE).unwrap().started;
    assert_eq!((started.len(), started[0].reason.describe()), (1, "log is offline"));
    assert_eq!(partition(&cluster, 0).removing(), [broker]);
    assert_eq!(cluster.plan().1.blocked_replicas, 0);
}

#[test]
fn log_that_is_online_again_is_not_replaced_while_it_catches_up() {
    let mut cluster = healed(&[HEAL]);
    let broker = partition(&cluster, 0).leader;
    report_offline(&mut cluster, broker, &[0]);
    cluster.pass(14 * MINUTE);
    report_offline(&mut cluster, broker, &[]);
    assert!(cluster.round(HOUR).is_none());
}

#[test]
fn offline_log_without_a_target_is_reported_as_blocked() {
    let mut cluster = Cluster::new(1, 3, &[HEAL]);
    cluster.create("orders", 4, 3, &[]);
    report_offline(&mut cluster, 0, &[0, 1]);
    assert!(cluster.round(HOUR).is_none());
    assert_eq!(cluster.plan().1.blocked_replicas, 2);
}

#[test]
fn copy_to_an_offline_log_is_cancelled() {
    let mut cluster = healed(&[HEAL]);
    cluster.stop(0);
    let index = cluster.round(HOUR).unwrap().started[0].index;
    let target = partition(&cluster, index).adding()[0];
    report_offline(&mut cluster, target, &[index]);
    let cancelled = cluster.round(15 * MINUTE).unwrap().cancelled;
    assert_eq!(Vec::from_iter(cancelled.iter().map(|it| it.partition.1)), [index]);
}

#[test]
fn replicas_of_a_lost_rack_are_rebuilt_in_other_racks_and_return_with_it() {
    for (brokers, rack) in [(4, &[2][..]), (6, &[2, 5])] {
        let mut cluster = Cluster::new(1, brokers, &[HEAL]);
        cluster.create("orders", 30, 3, &[]);
        rack.iter().for_each(|id| cluster.stop(*id));
        cluster.run(3);
        assert!(rack.iter().all(|id| replicas_on(&cluster.image(), *id) == 0), "{brokers} brokers");
        cluster.start(2);
        cluster.run(3);
        for it in (0..30).map(|index| partition(&cluster, index)) {
            assert_eq!(BTreeSet::from_iter(it.isr.iter().map(|id| id % RACKS)).len(), 3, "{it:?}");
        }
    }
}

#[test]
fn broker_in_a_crash_loop_neither_blocks_a_rebuild_nor_is_its_target() {
    let mut cluster = healed(&[HEAL, ("balancer.max.moves.per.broker", "500")]);
    // It shares the rack of the lost broker, so it would be the best target.
    let (crashing, before) = (RACKS, replicas_on(&cluster.image(), RACKS));
    cluster.stop(0);
    for _ in 0..20 {
        cluster.stop(crashing);
        cluster.start(crashing);
        cluster.round(MINUTE);
        cluster.replicate(1.0);
    }
    assert_eq!([0, crashing].map(|id| replicas_on(&cluster.image(), id)), [0, before]);
}

#[test]
fn broker_in_a_crash_loop_is_rebuilt_once_its_outages_add_up_to_the_timeout() {
    let mut cluster = healed(&[HEAL, ("balancer.max.moves.per.broker", "500")]);
    let mut crash = |times| {
        for _ in 0..times {
            cluster.stop(0);
            cluster.round(2 * MINUTE);
            cluster.start(0);
            cluster.round(MINUTE);
            cluster.replicate(1.0);
        }
        replicas_on(&cluster.image(), 0)
    };
    let before = crash(0);
    assert_eq!(crash(7), before);
    assert_eq!(crash(5), 0);
}
