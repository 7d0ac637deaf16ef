use super::*;
use crate::controller::testing::Cluster;

fn recovered() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster.topic("t", &[&[1, 2, 3], &[1, 2, 3]]);
    cluster.isr("t", 1, &[1, 2]);
    let records = [partition_records(cluster.image()), cluster_records(cluster.image(), 3)].concat();
    records.iter().for_each(|record| cluster.apply(record));
    cluster
}

#[test]
fn no_replica_leads_by_the_recovered_isr() {
    let mut cluster = recovered();
    (1..=3).for_each(|broker| cluster.unfence(broker));
    assert_eq!([0, 1].map(|index| cluster.partition("t", index).leader), [PartitionImage::NO_LEADER; 2]);
    assert_eq!(cluster.partition("t", 1).last_known_elr(), [1, 2]);
}

#[test]
fn leader_epochs_and_producer_ids_of_the_lost_quorum_are_skipped() {
    let cluster = recovered();
    assert_eq!(cluster.partition("t", 0).leader_epoch, LEADER_EPOCH_MARGIN);
    assert_eq!(cluster.image().next_producer_id, PRODUCER_ID_MARGIN);
}
