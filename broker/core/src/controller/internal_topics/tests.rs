use super::*;
use crate::controller::testing::{Cluster, DEFAULTS};

const THREE: Required = Required { topic: TRANSACTION_STATE, setting: "", replicas: 3, min_isr: Some(2) };

fn grown(cluster: &mut Cluster) -> usize {
    let records = grow(cluster.image(), &THREE, DEFAULTS, &Growths::default());
    records.iter().for_each(|record| cluster.apply(record));
    records.len()
}

#[test]
fn partitions_grow_once_across_racks_and_keep_their_leader() {
    let mut cluster = Cluster::in_racks(&[Some("a"), Some("a"), Some("b"), Some("c"), Some("c")]);
    cluster.topic(TRANSACTION_STATE, &[&[1], &[1]]);
    cluster.configure(TRANSACTION_STATE, MIN_ISR, "1");
    assert!(lacks_replicas(cluster.image(), &THREE));
    assert_eq!(grown(&mut cluster), 3);
    let partitions = [0, 1].map(|index| cluster.partition(TRANSACTION_STATE, index));
    assert_eq!([&*partitions[0].replicas, &*partitions[1].replicas], [[1, 3, 4], [1, 5, 3]]);
    assert!(partitions.iter().all(|partition| partition.leader == 1 && *partition.isr == [1]));
    assert_eq!(cluster.image().topic(TRANSACTION_STATE).unwrap().configs[MIN_ISR], "2");
    assert_eq!(grown(&mut cluster), 0);
    assert!(!lacks_replicas(cluster.image(), &THREE));
}

#[test]
fn fenced_and_cordoned_brokers_get_no_replica() {
    let mut cluster = Cluster::of(4);
    cluster.topic(TRANSACTION_STATE, &[&[1]]);
    cluster.fence(2);
    cluster.apply(&Record::BrokerCordoned { broker: 3, epoch: 3, cordoned: true });
    assert_eq!(grown(&mut cluster), 0);
    cluster.unfence(2);
    grown(&mut cluster);
    assert_eq!(*cluster.partition(TRANSACTION_STATE, 0).replicas, [1, 2, 4]);
}

#[test]
fn cancelled_growth_is_not_restarted() {
    for is_own in [true, false] {
        let mut cluster = Cluster::of(3);
        cluster.topic(TRANSACTION_STATE, &[&[1]]);
        let mut growths = Growths::default();
        let records = grow(cluster.image(), &THREE, DEFAULTS, &growths);
        records.iter().for_each(|record| cluster.apply(record));
        // A controller that did not start it learns of it from the metadata.
        if is_own {
            growths.started(&records)
        } else {
            growths.observe(cluster.image(), TRANSACTION_STATE)
        }
        let cancel = Reassign { topic: TRANSACTION_STATE.to_owned(), partition: 0, target: None, other_factor: true };
        let cancelled = reassign(cluster.image(), &[], &cancel, DEFAULTS).unwrap().unwrap();
        cluster.apply(&cancelled);
        growths.observe(cluster.image(), TRANSACTION_STATE);
        assert_eq!(grow(cluster.image(), &THREE, DEFAULTS, &growths), []);
        assert!(!grow(cluster.image(), &THREE, DEFAULTS, &Growths::default()).is_empty());
    }
}
