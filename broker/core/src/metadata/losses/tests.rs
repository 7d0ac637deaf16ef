use super::*;
use crate::metadata::catalog::Catalog;
use crate::metadata::record::{PartitionState, Record};
use crate::metadata::snapshot;

#[test]
fn a_snapshot_keeps_the_first_loss_and_the_last_unclean_election() {
    let (mut catalog, id) = (Catalog::default(), Uuid::from_u128(7));
    let (name, assignments) = (SHARE_GROUP_STATE.to_owned(), vec![vec![1, 2]]);
    catalog.apply(&Record::TopicCreated { name, id, assignments, configs: Default::default() }).unwrap();
    let mut elect = |leader: i32, leader_epoch: i32, recovering: bool| {
        let (replicas, isr) = (vec![1, 2], vec![leader]);
        let state = PartitionState { replicas, isr, leader, leader_epoch, recovering, ..PartitionState::default() };
        catalog.apply(&Record::PartitionChanged { id, partition: 0, state }).unwrap();
        of(&snapshot::decode(&snapshot::encode(catalog.image())).unwrap(), id, 0)
    };
    assert_eq!(elect(2, 1, false), None);
    assert_eq!(elect(1, 2, true), Some(Losses { intact_through: 1, last_after: 1, unclean_epoch: Some(2) }));
    assert_eq!(elect(2, 3, true), Some(Losses { intact_through: 1, last_after: 2, unclean_epoch: Some(3) }));
    assert_eq!(elect(1, 4, false).unwrap().last_after, 2, "a replica that has caught up loses nothing");
}

#[test]
fn partitions_that_crash_together_share_an_entry() {
    let (mut catalog, id) = (Catalog::default(), Uuid::from_u128(7));
    let (name, mut assignments) = (SHARE_GROUP_STATE.to_owned(), vec![vec![1]; 1000]);
    assignments[500] = vec![2];
    catalog.apply(&Record::TopicCreated { name, id, assignments, configs: Default::default() }).unwrap();
    let mut image = Image::clone(catalog.image());
    record_crash(&mut image, 1);
    let intact: Vec<i32> = (0..=1000).filter(|index| of(&image, id, *index).is_none()).collect();
    assert_eq!(intact, [500, 1000]);
    record_crash(&mut image, 2);
    assert_eq!(image.losses.get(&id).unwrap().len(), 2);
}
