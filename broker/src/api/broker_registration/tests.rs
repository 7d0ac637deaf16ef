use jackdaw_broker_core::controller::recovery::partition_records;
use jackdaw_broker_core::controller::testing::{Cluster, registered, registration};
use jackdaw_broker_core::metadata::record::Registration;

use super::*;

#[test]
fn the_log_tells_of_partitions_whose_last_replica_in_sync_comes_back_without_its_disk() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2], &[1], &[2, 1]]);
    cluster.topic("others", &[&[2]]);
    let start = |cluster: &mut Cluster, epoch: i64, dir: &str| {
        let own = Registration { dirs: vec![dir.to_owned()], ..registration(1, epoch) };
        registered(1, own).iter().for_each(|record| cluster.apply(record));
    };
    start(&mut cluster, 11, "old");
    cluster.isr("t", 0, &[2, 1]);
    cluster.fence(2);
    cluster.unfence(2);
    assert_eq!(orphans(cluster.image(), 1).count(), 0);
    start(&mut cluster, 21, "new");
    assert_eq!(orphans(cluster.image(), 1).collect::<Vec<_>>(), [("t", 1)]);
    assert_eq!(orphans(cluster.image(), 2).count(), 0, "it still has something");
}

#[test]
fn a_replica_outside_the_recovered_isr_is_not_reported_as_having_lost_its_disk() {
    let mut cluster = Cluster::of(2);
    cluster.topic("t", &[&[1, 2]]);
    cluster.isr("t", 0, &[1]);
    partition_records(cluster.image()).iter().for_each(|record| cluster.apply(record));
    assert_eq!(orphans(cluster.image(), 2).count(), 0);
}
