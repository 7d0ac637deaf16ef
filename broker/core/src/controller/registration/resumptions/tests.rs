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

/// A report for the current broker epoch and partition epoch.
fn resumption(cluster: &Cluster, broker: i32) -> Resumption {
    let image = cluster.image();
    Resumption {
        partition: (image.topic("t").unwrap().id, 0),
        broker,
        broker_epoch: image.brokers.get(&broker).unwrap().registration.epoch,
        partition_epoch: cluster.partition("t", 0).partition_epoch,
    }
}

#[test]
fn suspended_replica_joins_the_elr_once() {
    let mut cluster = cluster();
    let records = resumptions(cluster.image(), &[resumption(&cluster, 2); 2], DEFAULTS);
    assert_eq!(records.len(), 1);
    cluster.apply(&records[0]);
    assert_eq!(cluster.partition("t", 0).elr(), [3, 2]);
    assert_eq!(resumptions(cluster.image(), &[resumption(&cluster, 2)], DEFAULTS), []);
}

#[test]
fn only_a_replica_resumes_and_only_in_the_current_epochs() {
    let cluster = cluster();
    let current = resumption(&cluster, 2);
    let outdated = Resumption { partition_epoch: current.partition_epoch - 1, ..current };
    let restarted = Resumption { broker_epoch: current.broker_epoch - 1, ..current };
    for reported in [outdated, restarted, resumption(&cluster, 4)] {
        assert_eq!(resumptions(cluster.image(), &[reported], DEFAULTS), [], "{reported:?}");
    }
}
