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

const YEAR_MS: i64 = 365 * 86_400_000;

/// The leader epoch and the next producer id after a recovery at that time.
fn skipped(leader_epoch: i32, now_ms: i64) -> (i32, i64) {
    let leader_epoch = leader_epoch.saturating_add(LEADER_EPOCH_MARGIN);
    let state = PartitionState { leader_epoch, ..PartitionState::default() };
    let changed = Record::PartitionChanged { id: uuid::Uuid::from_u128(7), partition: 0, state };
    let mut records = [changed, Record::ProducerIdsAllocated { broker: 1, next: PRODUCER_ID_MARGIN }];
    skip_by_clock(&mut records, now_ms);
    match records {
        [Record::PartitionChanged { state, .. }, Record::ProducerIdsAllocated { next, .. }] => {
            (state.leader_epoch, next)
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_later_recovery_from_the_same_copy_skips_the_epochs_and_producer_ids_of_the_first() {
    let now = CLOCK_START_MS + 2 * YEAR_MS;
    // The second copy is of a cluster that was recovered just before.
    for epoch in [3, skipped(3, now).0] {
        let (first, second) = (skipped(epoch, now), skipped(epoch, now + 3_600_000));
        assert!(first.0 >= epoch + LEADER_EPOCH_MARGIN);
        assert!(second.0 > first.0 + 200 && second.1 > first.1 + 1_000_000, "{first:?} {second:?}");
    }
}

#[test]
fn neither_many_recoveries_nor_a_wrong_clock_exhaust_the_leader_epochs() {
    let epoch = (0..50).fold(0, |epoch, _| skipped(epoch, CLOCK_START_MS + 15 * YEAR_MS).0);
    for (epoch, now) in [(0, i64::MIN), (0, i64::MAX), (epoch, i64::MAX), (CLOCK_EPOCH_MAX as i32, i64::MAX)] {
        assert!((epoch + LEADER_EPOCH_MARGIN..i32::MAX - (1 << 27)).contains(&skipped(epoch, now).0), "{epoch} {now}");
    }
}
