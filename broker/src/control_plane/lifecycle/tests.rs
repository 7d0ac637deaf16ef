//! The life of a broker, on a whole broker that is its own controller.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::controller::registration::{BrokerEpochError, Heartbeat, RegistrationRequest};
use jackdaw_broker_core::controller::testing;
use jackdaw_broker_core::metadata::record::{Endpoint, PartitionState, Record};
use jackdaw_protocol::messages::ElectLeadersRequest;
use uuid::Uuid;

use super::*;
use crate::control_plane::members;
use crate::testing::{TestBroker, damage, on_full_disk, until};

/// As another node would register, whose listener is at that port.
fn other(broker: &TestBroker, id: i32, port: u16) -> RegistrationRequest {
    RegistrationRequest {
        broker: id,
        cluster_id: broker.broker().cluster_id().to_owned(),
        incarnation: Uuid::new_v4(),
        rack: None,
        listeners: vec![Endpoint { name: "PLAINTEXT".into(), host: "127.0.0.1".into(), port, security_protocol: 0 }],
        dirs: vec![Uuid::new_v4()],
        previous_epoch: -1,
        extras: Extras { reads: record_versions::READS, message_max_bytes: 1000, ..Extras::default() },
    }
}

fn own(broker: &TestBroker) -> jackdaw_broker_core::metadata::image::BrokerImage {
    broker.broker().topics.image().brokers[&broker.broker().node_id()].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_is_registered_and_leads_before_it_serves() {
    let broker = TestBroker::start(&[("broker.rack", "r1")]).await;
    let registered = own(&broker);
    assert!(registered.is_active());
    assert_eq!(registered.registration.epoch, broker.broker().lifecycle.epoch());
    assert_eq!(registered.registration.rack.as_deref(), Some("r1"));
    assert_eq!(i32::from(registered.registration.listeners[0].port), broker.port());
    let dir = broker.broker().dir_handles()[0].dir().directory_id().to_string();
    assert_eq!(registered.registration.dirs, [dir]);
    assert_eq!(registered.registration.message_max_bytes, 1_048_588);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clean_stop_leaves_the_epoch_that_proves_it() {
    let broker = TestBroker::start(&[]).await;
    let first = broker.broker().lifecycle.epoch();
    let broker = broker.restart(&[]).await;
    assert_eq!(previous_epoch(broker.broker()), first);
    assert!(broker.broker().lifecycle.epoch() > first);
    let crashed = |data: &std::path::Path| {
        let mark = data.join(".kafka_cleanshutdown");
        assert!(std::process::Command::new("rm").arg(mark).status().unwrap().success());
    };
    let broker = broker.restart_after(&[], crashed).await;
    assert_eq!(previous_epoch(broker.broker()), -1);
}

#[tokio::test(flavor = "multi_thread")]
#[allow(clippy::disallowed_methods, reason = "a test writes the files of an interrupted startup")]
async fn a_startup_that_ended_during_its_registration_is_not_taken_for_an_old_copy() {
    for is_same_startup in [true, false] {
        let broker = TestBroker::start(&[]).await;
        broker.create("t", 1, &[]);
        broker.append("t", &[1]);
        let epoch = broker.broker().lifecycle.epoch();
        let broker = broker.restart(&[]).await;
        let id = if is_same_startup { own(&broker).registration.incarnation } else { Uuid::new_v4() };
        let interrupted = |data: &std::path::Path| {
            let mark = format!(r#"{{"version":0,"brokerEpoch":{epoch},"incarnationId":"{id}"}}"#);
            std::fs::remove_file(data.join(".kafka_cleanshutdown")).unwrap();
            std::fs::write(data.join("previous-broker-epoch"), mark).unwrap();
        };
        let broker = broker.restart_after(&[], interrupted).await;
        assert_eq!(previous_epoch(broker.broker()), if is_same_startup { -1 } else { epoch });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_hands_over_before_it_stops_unless_controlled_shutdown_is_disabled() {
    for (enabled, hands_over) in [("true", true), ("false", false)] {
        let broker = TestBroker::start(&[("controlled.shutdown.enable", enabled)]).await;
        let other = testing::registered(7, testing::registration(7, testing::far_epoch(7)));
        broker.broker().topics.change(|_| (Vec::from(other), ())).unwrap();
        leave(broker.broker()).await;
        assert_eq!(own(&broker).in_controlled_shutdown, hands_over);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_controller_hears_a_broker_as_often_as_is_set() {
    let broker = TestBroker::start(&[("broker.heartbeat.interval.ms", "1")]).await;
    let beats = || broker.broker().lifecycle.turn.load(Ordering::Relaxed);
    let before = beats();
    // By default they would take minutes.
    until("a hundred heartbeats", || beats() >= before + 100).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_whose_process_is_gone_is_fenced_when_its_connection_closes() {
    let broker = TestBroker::start(&[]).await;
    let here = broker.broker();
    // Bound once and let go: nothing listens there.
    let free = crate::net::bind::bind("L", "127.0.0.1", 0).await.unwrap().address.port();
    let wish = other(&broker, 7, free);
    let epoch = here.blocking(|| members::register(here, &wish, &[], Some(70))).unwrap().unwrap();
    let said = Heartbeat { broker: 7, epoch, applied: epoch, ..Default::default() };
    let reply = here.blocking(|| members::heartbeat(here, &said, Some(70))).unwrap().unwrap();
    here.topics.wait_published();
    assert!(!reply.fenced && here.topics.image().is_active(7));
    here.members.connection_closed(here.clock.monotonic(), 70);
    until("the broker to be fenced", || !here.topics.image().is_active(7)).await;
    assert!(here.topics.image().brokers.contains_key(&7), "it may come back");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_only_lost_its_connection_stays_and_one_that_is_silent_does_not() {
    let broker =
        TestBroker::start(&[("broker.session.timeout.ms", "1500"), ("broker.heartbeat.interval.ms", "100")]).await;
    let here = broker.broker();
    let listening = u16::try_from(broker.port()).unwrap();
    let wish = other(&broker, 7, listening);
    let epoch = here.blocking(|| members::register(here, &wish, &[], Some(70))).unwrap().unwrap();
    let said = Heartbeat { broker: 7, epoch, applied: epoch, ..Default::default() };
    here.blocking(|| members::heartbeat(here, &said, Some(70))).unwrap().unwrap();
    here.topics.wait_published();
    let began = here.clock.monotonic();
    here.members.connection_closed(began, 70);
    until("the session to end", || !here.topics.image().is_active(7)).await;
    assert!(here.clock.monotonic() - began > Duration::from_millis(1000), "its listener takes connections");
    assert!(own(&broker).is_active(), "this node hears itself");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cordoned_broker_gets_no_new_partition_whoever_is_the_controller() {
    let broker = TestBroker::start(&[]).await;
    let here = broker.broker();
    let wish = other(&broker, 7, u16::try_from(broker.port()).unwrap());
    let epoch = here.blocking(|| members::register(here, &wish, &[], Some(70))).unwrap().unwrap();
    let said = Heartbeat { broker: 7, epoch, applied: epoch, ..Default::default() };
    here.blocking(|| members::heartbeat(here, &said, Some(70))).unwrap().unwrap();
    let holders = |topic: &str| {
        broker.create(topic, 6, &[]);
        let image = here.topics.image();
        let partitions = image.topic(topic).unwrap().partitions.clone();
        partitions.iter().flat_map(|partition| partition.replicas.to_vec()).collect::<std::collections::BTreeSet<_>>()
    };
    assert_eq!(holders("before"), [1, 7].into());
    let said = Heartbeat { cordoned: Some(true), ..said };
    here.blocking(|| members::heartbeat(here, &said, Some(70))).unwrap().unwrap();
    assert_eq!(holders("after"), [1].into());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_has_another_replica_lead_once_the_leader_says_that_its_log_is_offline() {
    let broker = TestBroker::start(&[]).await;
    let (here, node) = (broker.broker(), broker.broker().node_id());
    let wish = other(&broker, 7, u16::try_from(broker.port()).unwrap());
    let epoch = here.blocking(|| members::register(here, &wish, &[], Some(70))).unwrap().unwrap();
    let says = |offline| {
        let said = Heartbeat { broker: 7, epoch, applied: epoch, offline, ..Heartbeat::default() };
        here.blocking(|| members::heartbeat(here, &said, Some(70))).unwrap().unwrap();
    };
    says(Vec::new());
    let (id, replicas) = (Uuid::from_u128(1001), vec![7, node]);
    let (name, assignments) = ("t".to_owned(), vec![replicas.clone()]);
    let created = Record::TopicCreated { name, id, assignments, configs: BTreeMap::new() };
    let state = PartitionState { replicas, isr: vec![7], leader: 7, partition_epoch: 1, ..PartitionState::default() };
    let alone = Record::PartitionChanged { id, partition: 0, state };
    here.topics.change(|_| (vec![created, alone], ())).unwrap();
    let unclean = ElectLeadersRequest::default().with_election_type(1).with_topic_partitions(None);
    for (offline, leader) in [(Vec::new(), 7), (vec![(id, 0)], node)] {
        says(offline);
        broker.ask(2, unclean.clone()).await;
        assert_eq!(here.topics.image().topic("t").unwrap().partitions[0].leader, leader);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_log_is_damaged_gives_way_to_one_that_has_everything() {
    // Broker 7 sends no heartbeats, and could not be elected after the end of its session.
    let settings = [("broker.heartbeat.interval.ms", "100"), ("broker.session.timeout.ms", "3600000")];
    let broker = TestBroker::start(&settings).await;
    let (node, id) = (broker.broker().node_id(), Uuid::from_u128(1001));
    let (name, assignments) = ("t".to_owned(), vec![vec![node, 7]]);
    let created = Record::TopicCreated { name, id, assignments, configs: BTreeMap::new() };
    let other = testing::registered(7, testing::registration(7, testing::far_epoch(7)));
    broker.broker().topics.change(|_| (other.into_iter().chain([created]).collect(), ())).unwrap();
    (0..4).for_each(|_| broker.append("t", &[1]));
    // As a leader, this broker would delay its shutdown for a follower that never fetches.
    let state = PartitionState { replicas: vec![node, 7], isr: vec![7], leader: 7, ..PartitionState::default() };
    let state = PartitionState { leader_epoch: 1, partition_epoch: 1, ..state };
    broker.broker().topics.change(|_| (vec![Record::PartitionChanged { id, partition: 0, state }], ())).unwrap();
    let broker = broker.restart_after(&settings, |data| damage(data, "t-0")).await;
    // All had lost their power, and this one was back first.
    let (replicas, isr, elr) = (vec![node, 7], vec![node], vec![7]);
    let state = PartitionState { replicas, isr, elr, leader: node, ..PartitionState::default() };
    let state = PartitionState { leader_epoch: 9, partition_epoch: 9, ..state };
    let topics = &broker.broker().topics;
    topics.change(|_| (vec![Record::PartitionChanged { id, partition: 0, state }], ())).unwrap();
    until("the other one to lead", || topics.image().topic("t").unwrap().partitions[0].leader == 7).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_broker_that_was_fenced_is_unfenced_by_its_next_heartbeat() {
    let broker = TestBroker::start(&[]).await;
    let here = broker.broker();
    until("its first heartbeat", || here.lifecycle.turn.load(Ordering::Relaxed) > 0).await;
    let (epoch, defaults) = (here.lifecycle.epoch(), election_defaults(&here.config()));
    let fenced = Record::BrokerFenced { broker: here.node_id(), epoch, defaults };
    here.topics.change(|_| (vec![fenced], ())).unwrap();
    until("it to be let in again", || own(&broker).is_active()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_is_told_at_once_and_not_with_the_next_heartbeat() {
    let hour = "3600000";
    let broker =
        TestBroker::start(&[("broker.heartbeat.interval.ms", hour), ("broker.session.timeout.ms", hour)]).await;
    let (here, node) = (broker.broker(), broker.broker().node_id());
    let (name, id, assignments) = ("t".to_owned(), Uuid::from_u128(1001), vec![vec![node, 7]]);
    let created = Record::TopicCreated { name, id, assignments, configs: BTreeMap::new() };
    let other = testing::registered(7, testing::registration(7, testing::far_epoch(7)));
    here.topics.change(|_| (other.into_iter().chain([created]).collect(), ())).unwrap();
    let in_sync = || here.topics.image().topic("t").unwrap().partitions[0].isr.to_vec();
    assert_eq!(in_sync(), [node, 7]);
    // After this heartbeat, the next one is due in an hour.
    let beats = || here.lifecycle.turn.load(Ordering::Relaxed);
    let before = beats();
    here.lifecycle.hurry();
    until("a heartbeat", || beats() > before).await;
    let (_disk, partition) = on_full_disk(&here.topics.partition("t", 0).unwrap());
    here.topics.view().tell_full(&partition);
    until("the partition to go on without the full disk", || in_sync() == [7]).await;
    partition.dir_handle().stop();
}

#[tokio::test(flavor = "multi_thread")]
#[allow(clippy::disallowed_methods, reason = "a test puts files in the way")]
async fn thousands_of_offline_partitions_are_reported_without_a_pause_between_heartbeats() {
    const PARTITIONS: usize = 2 * NAMED_AT_ONCE + 1;
    let hour = "3600000";
    let broker =
        TestBroker::start(&[("broker.heartbeat.interval.ms", hour), ("broker.session.timeout.ms", hour)]).await;
    let (here, node) = (broker.broker(), broker.broker().node_id());
    (0..PARTITIONS).for_each(|index| std::fs::write(broker.data_dir().join(format!("t-{index}")), "").unwrap());
    let (name, id, assignments) = ("t".to_owned(), Uuid::from_u128(1001), vec![vec![node, 7]; PARTITIONS]);
    let created = Record::TopicCreated { name, id, assignments, configs: BTreeMap::new() };
    let other = testing::registered(7, testing::registration(7, testing::far_epoch(7)));
    here.topics.change(|_| (other.into_iter().chain([created]).collect(), ())).unwrap();
    here.lifecycle.hurry();
    let has_moved = || here.topics.image().topic("t").unwrap().partitions.iter().all(|now| now.leader == 7);
    until("all partitions to move", has_moved).await;
}

#[test]
fn partitions_that_stay_offline_are_named_at_the_usual_interval_after_one_sweep() {
    let mut sweep = Sweep::default();
    let left = [0, 2500, 2500, 2500, 2500, 2400, 3001].map(|offline| {
        sweep = sweep.after_heartbeat(offline);
        sweep.heartbeats_left
    });
    assert_eq!(left, [0, 2, 1, 0, 0, 0, 3]);
}

#[test]
fn partitions_on_full_disks_that_have_to_stay_keep_no_other_from_being_named() {
    let all: Vec<_> = (0..4).map(|index| (Uuid::from_u128(1), index)).collect();
    assert_eq!(named(all.clone(), 2, 0, |(_, index)| index < 3), [all[3], all[0]]);
    assert_eq!(named(all.clone(), 4, 1, |_| true), all);
}

#[test]
fn partitions_that_no_other_disk_has_room_for_keep_no_other_from_being_named() {
    let all: Vec<_> = (0..5).map(|index| (Uuid::from_u128(1), index)).collect();
    let turns = [0, 1, 2].map(|turn| named(all.clone(), 2, turn, |_| false));
    assert_eq!(turns, [[all[0], all[1]], [all[2], all[3]], [all[4], all[0]]]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_was_unregistered_by_mistake_registers_again() {
    let broker = TestBroker::start(&[]).await;
    let here = broker.broker();
    let before = here.lifecycle.epoch();
    here.blocking(|| members::unregister(here, 1)).unwrap().unwrap();
    here.lifecycle.hurry();
    until("it to be back", || here.topics.image().is_active(1)).await;
    assert!(here.lifecycle.epoch() > before || own(&broker).registration.epoch > before);
    let unknown = here.blocking(|| members::unregister(here, 9)).unwrap();
    assert_eq!(unknown, Err(BrokerEpochError::NotRegistered { broker: 9 }));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_refusal_of_a_registration_reaches_the_broker_in_words() {
    let broker = TestBroker::start(&[]).await;
    let mut request = registration(broker.broker());
    request.broker_id = BrokerId(2);
    request.incarnation_id = Uuid::new_v4();
    request.log_dirs = vec![Uuid::new_v4()];
    let extras = |fetch| Extras {
        reads: record_versions::READS,
        message_max_bytes: 1000,
        replica_fetch_max_bytes: Some(fetch),
        ..Extras::default()
    };
    let request = request.with_field(fields::EXTRAS, Json::of(&extras(1000)));
    let answer = broker.ask(4, request.clone()).await;
    assert_eq!((answer.error_code, answer.broker_epoch), (ResponseError::InvalidConfig.code(), -1));
    assert!(is_final(answer.error_code));
    let words = reason(answer.error_code, answer.field(fields::REJECTION));
    assert!(words.contains("replica.fetch.max.bytes=1000 of broker 2"), "{words}");
    assert!(words.contains("message.max.bytes=1048588 of broker 1"), "{words}");
    let elsewhere = broker.ask(4, request.with_cluster_id(text("elsewhere"))).await;
    assert_eq!(elsewhere.error_code, ResponseError::InconsistentClusterId.code());
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeats_of_strangers_and_of_earlier_lives_are_refused() {
    let broker = TestBroker::start(&[]).await;
    let epoch = broker.broker().lifecycle.epoch();
    let said = |id, epoch| BrokerHeartbeatRequest::default().with_broker_id(BrokerId(id)).with_broker_epoch(epoch);
    let answer = broker.ask(1, said(9, epoch)).await;
    assert_eq!(answer.error_code, ResponseError::BrokerIdNotRegistered.code());
    let answer = broker.ask(1, said(1, epoch - 1)).await;
    assert_eq!(answer.error_code, ResponseError::StaleBrokerEpoch.code());
    assert_eq!(broker.ask(1, said(1, epoch)).await.error_code, 0);
}
