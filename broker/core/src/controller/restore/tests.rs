use super::*;
use crate::controller::testing::{Cluster, DEFAULTS, registration};
use crate::metadata::catalog::Catalog;

const OWNER: Owner = Owner { number: 1, token: Uuid::from_u128(9), fenced: false };

/// Three brokers, with offsets 10 to 39 of `tiered`-0 in the bucket.
fn old_cluster() -> Cluster {
    let mut cluster = Cluster::of(3);
    cluster.topic("tiered", &[&[1, 2, 3], &[2, 3, 1]]);
    cluster.configure("tiered", "remote.storage.enable", "true");
    cluster.topic("local", &[&[3]]);
    cluster.topic(CONSUMER_OFFSETS, &[&[2, 3, 1]]);
    cluster.topic(names::TRANSACTION_STATE, &[&[2, 3, 1]]);
    let head = Head { generation: 4, log_start: 10, end: 40, manifest: Some("0-0-4-1".into()), ..Head::default() };
    cluster.apply(&Record::TieredHeadChanged { id: cluster.image().topic("tiered").unwrap().id, partition: 0, head });
    cluster
}

fn apply(restore: &Restore<'_>) -> Catalog {
    let mut catalog = Catalog::default();
    restore.records(OWNER).iter().for_each(|record| catalog.apply(record).unwrap());
    catalog
}

fn partition(catalog: &Catalog, topic: &str, index: usize) -> PartitionImage {
    catalog.image().topic(topic).unwrap().partitions[index].clone()
}

#[test]
fn ids_and_heads_are_kept_and_epochs_and_producer_ids_are_raised() {
    let old = old_cluster();
    let catalog = apply(&Restore { image: old.image(), node: 1, brokers: &[] });
    let (image, id) = (catalog.image(), old.image().topic("tiered").unwrap().id);
    assert_eq!(image.topic("tiered").unwrap().id, id);
    assert_eq!(image.tiered.head(id, 0), old.image().tiered.head(id, 0));
    assert_eq!(*partition(&catalog, "tiered", 1).replicas, [2, 3, 1]);
    assert!(partition(&catalog, "tiered", 0).leader_epoch >= LEADER_EPOCH_MARGIN);
    assert!(image.next_producer_id >= PRODUCER_ID_MARGIN);
    assert_eq!(*partition(&catalog, CONSUMER_OFFSETS, 0).replicas, [1]);
    assert!(image.topic(names::TRANSACTION_STATE).is_none());
}

#[test]
fn the_first_empty_broker_that_starts_leads_without_an_unclean_election() {
    let old = old_cluster();
    let mut catalog = apply(&Restore { image: old.image(), node: 1, brokers: &[] });
    let registration = Registration { dirs: vec!["new disk".to_owned()], ..registration(3, 100) };
    catalog.apply(&Record::BrokerRegistered { broker: 3, registration, unclean: true, defaults: DEFAULTS }).unwrap();
    catalog.apply(&Record::BrokerUnfenced { broker: 3, epoch: 100, defaults: DEFAULTS }).unwrap();
    let led = partition(&catalog, "tiered", 0);
    assert_eq!((led.leader, led.is_recovering()), (3, false));
}

#[test]
fn fewer_brokers_lower_the_replication_factor() {
    let old = old_cluster();
    let catalog = apply(&Restore { image: old.image(), node: 7, brokers: &[7, 8] });
    assert_eq!(*partition(&catalog, "local", 0).replicas, [7]);
    assert_eq!(*partition(&catalog, "tiered", 0).replicas, [8, 7]);
    assert_eq!(*partition(&catalog, "tiered", 1).replicas, [7, 8]);
    assert!(catalog.image().brokers.keys().eq(&[7, 8]));
}

#[test]
fn group_offsets_are_clamped_and_those_of_another_topic_are_dropped() {
    let old = old_cluster();
    let restore = Restore { image: old.image(), node: 1, brokers: &[] };
    let restored = |topic: &str, partition, offset, topic_id| {
        let metadata = "".into();
        let value = OffsetValue {
            offset,
            leader_epoch: 2,
            metadata,
            commit_timestamp_ms: 1,
            expire_timestamp_ms: None,
            topic_id,
        };
        let record = GroupRecord::Offset { group: "g".into(), topic: topic.into(), partition, value: Some(value) };
        match restore.group_offset(record, 5000)? {
            GroupRecord::Offset { value, .. } => value.map(|value| value.offset),
            _ => None,
        }
    };
    assert_eq!(restored("tiered", 0, 25, Uuid::nil()), Some(25));
    assert_eq!(restored("tiered", 0, 55, Uuid::nil()), Some(40));
    assert_eq!(restored("local", 0, 55, Uuid::nil()), Some(0));
    assert_eq!(restored("tiered", 2, 5, Uuid::nil()), None);
    assert_eq!(restored("tiered", 0, 25, Uuid::max()), None);
}
