use super::*;
use crate::controller::testing::{Cluster, DEFAULTS};

/// All brokers are fenced, and only broker 3 is eligible for topic `t`. Broker 4 has no replica.
fn cluster() -> Cluster {
    let mut cluster = Cluster::of(4);
    cluster.topic("t", &[&[1, 2, 3]]);
    cluster.configure("t", "min.insync.replicas", "1");
    [1, 2, 3].into_iter().for_each(|broker| cluster.fence(broker));
    cluster
}

fn successor(cluster: &Cluster, broker: i32) -> Successor {
    let image = cluster.image();
    let broker_epoch = image.brokers.get(&broker).unwrap().registration.epoch;
    Successor { partition: (image.topic("t").unwrap().id, 0), broker, broker_epoch }
}

#[test]
fn successor_replaces_the_last_eligible_replica_once() {
    let mut cluster = cluster();
    let reported = [successor(&cluster, 1); 2];
    let records = transfers(cluster.image(), 3, &reported, DEFAULTS);
    assert_eq!(records.len(), 1);
    cluster.apply(&records[0]);
    let partition = cluster.partition("t", 0);
    assert_eq!((partition.elr(), partition.last_known_elr()), ([1].as_slice(), [].as_slice()));
    assert_eq!(transfers(cluster.image(), 3, &reported, DEFAULTS), []);
}

#[test]
fn replica_that_is_not_eligible_makes_no_other_one_eligible() {
    let cluster = cluster();
    assert_eq!(transfers(cluster.image(), 2, &[successor(&cluster, 1)], DEFAULTS), [], "[DATA_LOSS]");
}

#[test]
fn successor_must_be_another_replica_in_its_current_broker_epoch() {
    let cluster = cluster();
    let restarted = Successor { broker_epoch: -7, ..successor(&cluster, 1) };
    for reported in [restarted, successor(&cluster, 3), successor(&cluster, 4)] {
        assert_eq!(transfers(cluster.image(), 3, &[reported], DEFAULTS), [], "[DATA_LOSS] {reported:?}");
    }
}

#[test]
fn last_eligible_replica_is_not_suspended() {
    let cluster = cluster();
    assert_eq!(suspensions(cluster.image(), 3, &[successor(&cluster, 3).partition], DEFAULTS), []);
}

#[test]
fn eligibility_resumes_only_in_the_expected_partition_epoch() {
    let mut cluster = cluster();
    let (replica, epoch) = (successor(&cluster, 2), cluster.partition("t", 0).partition_epoch);
    assert_eq!(
        resumptions(cluster.image(), &[Resumption { successor: replica, partition_epoch: epoch - 1 }], DEFAULTS),
        [],
        "[DATA_LOSS]"
    );
    let records = resumptions(cluster.image(), &[Resumption { successor: replica, partition_epoch: epoch }], DEFAULTS);
    cluster.apply(&records[0]);
    assert_eq!(cluster.partition("t", 0).elr(), [3, 2]);
}
