#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::controller::disks::Offline;
use crate::controller::leaders::{Wanted, elect};
use crate::controller::testing::{Cluster, DEFAULTS, registration};
use crate::metadata::image::Configs;
use crate::metadata::record::Record;

const NOBODY: i32 = PartitionImage::NO_LEADER;

/// Brokers 1 and 2 have the topic "t", whose `min.insync.replicas` is 2. Broker 2 was away, and is not in sync yet.
fn one_in_sync_one_eligible() -> Cluster {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    cluster.configure("t", "min.insync.replicas", "2");
    cluster.fence(2);
    cluster.unfence(2);
    let partition = cluster.partition("t", 0);
    assert_eq!((&*partition.isr, partition.elr()), ([1].as_slice(), [2].as_slice()));
    cluster
}

fn register(cluster: &mut Cluster, broker: i32, epoch: i64, dir: &str, defaults: ElectionDefaults) {
    let registration = Registration { dirs: vec![dir.to_owned()], ..registration(broker, epoch) };
    cluster.apply(&Record::BrokerRegistered { broker, registration, unclean: false, defaults });
    cluster.apply(&Record::BrokerUnfenced { broker, epoch, defaults });
}

#[test]
fn whoever_may_acknowledge_alone_from_now_on_leaves_nobody_eligible_who_would_miss_it() {
    let one = Configs::from([("min.insync.replicas".to_owned(), "1".to_owned())]);
    let mut cluster = one_in_sync_one_eligible();
    cluster.configure("t", "min.insync.replicas", "1");
    cluster.fence(1);
    assert_eq!(cluster.partition("t", 0).leader, NOBODY);

    // The same by the setting of all brokers, where the topic has none of its own.
    let mut cluster = one_in_sync_one_eligible();
    let two = Configs::from([("min.insync.replicas".to_owned(), "2".to_owned())]);
    cluster.apply(&Record::BrokerConfigsChanged { broker: None, configs: two });
    let id = cluster.image().topic("t").unwrap().id;
    cluster.apply(&Record::TopicConfigsChanged { id, configs: Configs::new() });
    assert_eq!(cluster.partition("t", 0).elr(), [2], "the same number, said elsewhere");
    cluster.apply(&Record::BrokerConfigsChanged { broker: None, configs: one });
    cluster.fence(1);
    assert_eq!(cluster.partition("t", 0).leader, NOBODY);
}

#[test]
fn other_settings_and_a_higher_minimum_leave_those_eligible_who_are() {
    let mut cluster = one_in_sync_one_eligible();
    let id = cluster.image().topic("t").unwrap().id;
    for (name, value) in [("retention.ms", "5"), ("min.insync.replicas", "3")] {
        let mut configs = cluster.image().topic("t").unwrap().configs.clone();
        configs.insert(name.to_owned(), value.to_owned());
        cluster.apply(&Record::TopicConfigsChanged { id, configs });
    }
    cluster.fence(1);
    assert_eq!(cluster.partition("t", 0).leader, 2);
}

#[test]
fn a_leader_whose_file_has_a_lower_minimum_than_before_leaves_nobody_eligible() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    let two = ElectionDefaults { min_insync_replicas: 2, ..DEFAULTS };
    for broker in [2, 1] {
        cluster.apply(&Record::BrokerFenced { broker, epoch: i64::from(broker), defaults: two });
    }
    assert_eq!(cluster.partition("t", 0).elr(), [1, 2]);
    register(&mut cluster, 1, 11, "d", DEFAULTS);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.leader, partition.elr()), (1, [].as_slice()));
}

#[test]
fn a_machine_that_takes_over_an_id_that_was_unregistered_has_nothing_to_lead_with() {
    let mut cluster = one_in_sync_one_eligible();
    cluster.fence(2);
    cluster.apply(&Record::BrokerUnregistered { broker: 2 });
    register(&mut cluster, 2, 12, "new", DEFAULTS);
    cluster.fence(1);
    assert_eq!(cluster.partition("t", 0).leader, NOBODY);
    cluster.unfence(1);
    assert_eq!(cluster.partition("t", 0).leader, 1);
}

#[test]
fn the_last_replica_in_sync_does_not_lead_with_an_empty_disk_and_whoever_still_has_something_can_be_chosen() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2], &[1]]);
    register(&mut cluster, 1, 11, "old", DEFAULTS);
    cluster.isr("t", 0, &[2, 1]);
    cluster.fence(2);
    cluster.unfence(2);
    assert_eq!(&*cluster.partition("t", 0).isr, [1]);
    register(&mut cluster, 1, 21, "new", DEFAULTS);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.leader, &*partition.isr, partition.elr()), (NOBODY, [].as_slice(), [].as_slice()));
    assert_eq!(cluster.partition("t", 1).leader, 1, "nobody else has it, so nobody loses anything by it");
    let chosen = elect(cluster.image(), &Offline::default(), "t", 0, Wanted::Unclean, DEFAULTS).unwrap();
    cluster.apply(&chosen);
    assert_eq!(cluster.partition("t", 0).leader, 2, "not the one that is known to be empty");
}

#[test]
fn the_last_replica_in_sync_leads_again_with_one_of_its_disks_gone() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    let dirs = |dirs: &[&str], epoch| Registration {
        dirs: dirs.iter().map(|dir| (*dir).to_owned()).collect(),
        ..registration(1, epoch)
    };
    let start = |registration: Registration, cluster: &mut Cluster| {
        crate::controller::testing::registered(1, registration).iter().for_each(|record| cluster.apply(record));
    };
    start(dirs(&["a", "b"], 11), &mut cluster);
    cluster.isr("t", 0, &[2, 1]);
    cluster.fence(2);
    // The partitions of the other disk are offline there, and not empty.
    start(dirs(&["a"], 21), &mut cluster);
    assert_eq!(cluster.partition("t", 0).leader, 1);
}
