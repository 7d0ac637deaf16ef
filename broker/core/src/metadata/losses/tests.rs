use super::*;
use crate::controller::testing::{registered, registration};
use crate::metadata::catalog::Catalog;
use crate::metadata::record::{ElectionDefaults, PartitionState, Record};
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

#[test]
fn election_from_the_elr_is_never_uncertain_and_a_controlled_shutdown_ends_a_crash() {
    let defaults = ElectionDefaults { min_insync_replicas: 2, unclean: false };
    for is_shut_down in [false, true] {
        let (mut catalog, id) = (Catalog::default(), Uuid::from_u128(7));
        let crash = Record::BrokerRegistered { broker: 2, registration: registration(2, 9), unclean: true, defaults };
        let shutdown = is_shut_down.then_some(Record::BrokerInControlledShutdown { broker: 2, epoch: 9, defaults });
        let topic = Record::TopicCreated { name: "t".into(), id, assignments: vec![vec![1, 2]], configs: [].into() };
        let states = [(-1, vec![], vec![1]), (1, vec![1], vec![])].map(|(leader, isr, elr)| {
            let state = PartitionState { replicas: vec![1, 2], isr, elr, leader, ..PartitionState::default() };
            Record::PartitionChanged { id, partition: 0, state }
        });
        let brokers = [1, 2].into_iter().flat_map(|broker| registered(broker, registration(broker, broker.into())));
        for record in brokers.chain([crash]).chain(shutdown).chain([topic]).chain(states) {
            catalog.apply(&record).unwrap();
        }
        assert_eq!(last_uncertain_election(catalog.image(), id, 0), None);
        assert_eq!(has_crashed(catalog.image(), 2), !is_shut_down);
    }
}

#[test]
fn crash_outlasts_a_restart_before_the_catch_up_and_the_election_of_an_ineligible_replica_is_uncertain() {
    let defaults = ElectionDefaults { min_insync_replicas: 2, unclean: false };
    let (mut catalog, id) = (Catalog::default(), Uuid::from_u128(7));
    let register = |epoch, unclean| Record::BrokerRegistered {
        broker: 2,
        registration: registration(2, epoch),
        unclean,
        defaults,
    };
    let change = |leader, isr, elr| {
        let state = PartitionState { replicas: vec![1, 2], isr, elr, leader, ..PartitionState::default() };
        Record::PartitionChanged { id, partition: 0, state }
    };
    let history = [
        Record::TopicCreated { name: "t".into(), id, assignments: vec![vec![1, 2]], configs: [].into() },
        register(9, true),
        change(-1, vec![], vec![1]),
        Record::BrokerInControlledShutdown { broker: 2, epoch: 9, defaults },
        register(10, false),
        change(-1, vec![], vec![1]),
        change(2, vec![2], vec![]),
    ];
    let brokers = [1, 2].into_iter().flat_map(|broker| registered(broker, registration(broker, broker.into())));
    let (election, before) = history.split_last().unwrap();
    brokers.chain(before.iter().cloned()).for_each(|record| catalog.apply(&record).unwrap());
    assert!(catalog.image().crashed_brokers.contains(&2));
    catalog.apply(election).unwrap();
    assert!(last_uncertain_election(catalog.image(), id, 0).is_some());
}

#[test]
fn only_replica_that_returns_on_another_disk_is_uncertain() {
    let (mut catalog, id) = (Catalog::default(), Uuid::from_u128(7));
    let topic = Record::TopicCreated { name: "t".into(), id, assignments: vec![vec![1]], configs: [].into() };
    catalog.apply(&topic).unwrap();
    for (epoch, disk, is_uncertain) in [(1, "first", false), (2, "first", false), (3, "second", true)] {
        let mut registration = registration(1, epoch);
        registration.dirs = vec![disk.to_owned()];
        registered(1, registration).iter().for_each(|record| catalog.apply(record).unwrap());
        assert_eq!(last_uncertain_election(catalog.image(), id, 0).is_some(), is_uncertain);
    }
}
