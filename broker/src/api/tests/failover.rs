//! Groups and transactions whose coordinator moves to another broker: what the next one reads, and what the former one answers.
//!
//! The brokers share the log here, as replicas that have all of it do.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test takes a file away for a moment")]

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use bytes::Bytes;
use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::config::Config;
use jackdaw_broker_core::group::GroupError;
use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::shard::{Commit, CommitApi, CommitOffset, FetchedOffset};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_broker_core::txn::EndTxn;
use jackdaw_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use jackdaw_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use jackdaw_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_protocol::messages::*;
use jackdaw_protocol::placement::partition_for;
use uuid::Uuid;

use crate::coordinator::{Groups, Outcome, Transactions, coordinators_topic};
use crate::errors;
use crate::testing::{PRINCIPAL, TestBroker, topic};
use crate::topics::Registry;

const GROUP: &str = "billing";
const ELSEWHERE: i32 = 999;
/// Types of the keys that have a coordinator.
const OF_GROUP: i8 = 0;
const OF_TRANSACTION: i8 = 1;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

async fn broker(initial_delay_ms: &str) -> TestBroker {
    let test = TestBroker::start(&[("group.initial.rebalance.delay.ms", initial_delay_ms)]).await;
    find_coordinator(&test, OF_GROUP).await;
    test.create("orders", 1, &[]);
    test
}

/// As clients do: on a busy machine the topic that the first one makes may have no leader yet.
async fn find_coordinator(test: &TestBroker, key_type: i8) {
    for attempt in 1.. {
        let request = FindCoordinatorRequest::default().with_key(text(GROUP)).with_key_type(key_type);
        let found = test.ask(1, request).await;
        if found.error_code == 0 {
            break;
        }
        assert!(attempt < 500, "{:?}", found.error_message);
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}

fn join(group: &str) -> JoinGroupRequest {
    let range = JoinGroupRequestProtocol::default()
        .with_name(text("range"))
        .with_metadata(Bytes::from_static(b"\0\0\0\0\0\x01\0\x06orders\xff\xff\xff\xff"));
    JoinGroupRequest::default()
        .with_group_id(text(group).into())
        .with_session_timeout_ms(10_000)
        .with_rebalance_timeout_ms(20_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![range])
}

/// Joins alone, takes everything, and commits offset 7.
async fn member(test: &TestBroker) -> (Arc<str>, i32) {
    let joined = test.ask(3, join(GROUP)).await;
    assert_eq!(joined.error_code, 0);
    let share = SyncGroupRequestAssignment::default()
        .with_member_id(joined.member_id.clone())
        .with_assignment(Bytes::from("all"));
    let sync = SyncGroupRequest::default()
        .with_group_id(text(GROUP).into())
        .with_generation_id(joined.generation_id)
        .with_member_id(joined.member_id.clone())
        .with_assignments(vec![share]);
    assert_eq!(test.ask(3, sync).await.error_code, 0);
    assert_eq!(commit(test, &joined.member_id, joined.generation_id).await, 0);
    (joined.member_id.as_str().into(), joined.generation_id)
}

async fn commit(test: &TestBroker, member: &str, generation: i32) -> i16 {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(7);
    let orders = OffsetCommitRequestTopic::default().with_name(topic("orders")).with_partitions(vec![partition]);
    let request = OffsetCommitRequest::default()
        .with_group_id(text(GROUP).into())
        .with_generation_id_or_member_epoch(generation)
        .with_member_id(text(member))
        .with_topics(vec![orders]);
    test.ask(7, request).await.topics[0].partitions[0].error_code
}

async fn heartbeat(test: &TestBroker, member: &str, generation: i32) -> i16 {
    let request = HeartbeatRequest::default()
        .with_group_id(text(GROUP).into())
        .with_member_id(text(member))
        .with_generation_id(generation);
    test.ask(3, request).await.error_code
}

async fn begin(test: &TestBroker) -> InitProducerIdResponse {
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(text(GROUP).into()))
        .with_transaction_timeout_ms(60_000);
    test.ask(4, request).await
}

async fn add_partition(test: &TestBroker, producer: &InitProducerIdResponse) -> i16 {
    let orders = AddPartitionsToTxnTopic::default().with_name(topic("orders")).with_partitions(vec![0]);
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(text(GROUP).into())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![orders]);
    test.ask(3, request).await.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
}

async fn commit_transaction(test: &TestBroker, producer: &InitProducerIdResponse) -> i16 {
    let request = EndTxnRequest::default()
        .with_transactional_id(text(GROUP).into())
        .with_producer_id(producer.producer_id)
        .with_producer_epoch(producer.producer_epoch)
        .with_committed(true);
    test.ask(3, request).await.error_code
}

fn config(test: &TestBroker) -> Arc<ArcSwap<Config>> {
    Arc::new(ArcSwap::from_pointee(Config::clone(&test.broker().config())))
}

/// The groups of a broker that has not led anything yet.
fn next_coordinator(test: &TestBroker) -> Groups {
    Groups::new(config(test), test.broker().clock.clone())
}

fn now<T>(outcome: Outcome<T>) -> T {
    match outcome {
        Outcome::Now(answer) => answer,
        Outcome::Later(_) => panic!("it waits"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_group_is_loading_from_the_failover_until_its_partition_is_read() {
    let test = broker("0").await;
    member(&test).await;
    let (registry, node) = (test.broker().topics.registry(), test.broker().node_id());
    test.broker().groups.follow(&registry, ELSEWHERE);
    let next = next_coordinator(&test);
    assert!(!next.is_loading(GROUP));
    next.follow(&registry, node);
    assert!(next.coordinates(GROUP).is_ok() && next.is_loading(GROUP));
    tokio::task::block_in_place(|| next.load());
    assert!(!next.is_loading(GROUP));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_coordinator_knows_members_and_offsets_and_nobody_has_to_rebalance() {
    let test = broker("0").await;
    let (member, generation) = member(&test).await;
    let (registry, node) = (test.broker().topics.registry(), test.broker().node_id());
    test.broker().groups.follow(&registry, ELSEWHERE);
    let next = next_coordinator(&test);
    let group: Arc<str> = GROUP.into();
    next.follow(&registry, node);
    // Until it has read the log it says so, and does not act as if there were no such group.
    let fetched = |groups: &Groups| now(groups.fetch_offsets(&group, &[TopicPartition::new("orders", 0)], true));
    assert_eq!(fetched(&next).unwrap_err(), GroupError::LoadInProgress);
    assert_eq!(next.list().unwrap_err(), GroupError::LoadInProgress);
    assert!(next.committed(&[Arc::from("orders")].into()).is_none());
    tokio::task::block_in_place(|| next.load());
    match fetched(&next).unwrap()[..] {
        [FetchedOffset::Committed(ref value)] => assert_eq!(value.offset, 7),
        _ => panic!("the committed offset is lost"),
    }
    // The generation goes on with the same member.
    assert_eq!(now(next.heartbeat(&group, &member, None, generation)), Ok(()));
    let described = now(next.describe(&group)).unwrap().unwrap();
    assert_eq!(described.members.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_that_lost_its_partition_sends_away_who_asks_and_who_waits() {
    let test = broker("600000").await;
    let broker = test.broker().clone();
    // It waits for more members, for ten minutes.
    let waiting = test.ask(3, join(GROUP));
    let lose = async {
        let listed = |groups: &Groups| groups.list().is_ok_and(|groups| !groups.is_empty());
        while !listed(&broker.groups) {
            tokio::task::yield_now().await;
        }
        broker.groups.follow(&broker.topics.registry(), ELSEWHERE);
    };
    let (joined, ()) = tokio::join!(waiting, lose);
    assert_eq!(joined.error_code, ResponseError::NotCoordinator.code());
    assert_eq!(heartbeat(&test, "m", 1).await, ResponseError::NotCoordinator.code());
    assert_eq!(commit(&test, "", -1).await, ResponseError::NotCoordinator.code());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_is_committed_by_the_next_coordinator_once_that_has_read_it_and_not_by_the_former_one() {
    let test = broker("0").await;
    find_coordinator(&test, OF_TRANSACTION).await;
    let producer = begin(&test).await;
    assert_eq!((producer.error_code, add_partition(&test, &producer).await), (0, 0));
    let (registry, node) = (test.broker().topics.registry(), test.broker().node_id());
    test.broker().transactions.follow(&registry, ELSEWHERE);
    let former = [
        commit_transaction(&test, &producer).await,
        add_partition(&test, &producer).await,
        begin(&test).await.error_code,
    ];
    assert_eq!(former, [ResponseError::NotCoordinator.code(); 3]);

    let next = Transactions::new(config(&test), test.broker().clock.clone());
    next.follow(&registry, node);
    let (producer_id, producer_epoch) = (producer.producer_id.0, producer.producer_epoch);
    let end = EndTxn { producer_id, producer_epoch, commit: true, ..EndTxn::default() };
    let id: Arc<str> = GROUP.into();
    let commit = || next.end(&id, end, async { Err::<i64, _>("none is needed") });
    let refused = commit().await.unwrap_err();
    assert_eq!(errors::transaction(&refused).error, ResponseError::CoordinatorLoadInProgress);
    tokio::task::block_in_place(|| next.load());
    assert_eq!(commit().await, Ok((producer_id, producer_epoch)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_keeps_its_members_through_other_changes_of_the_metadata() {
    let test = broker("0").await;
    let (member, generation) = member(&test).await;
    test.create("later", 1, &[]);
    assert_eq!(heartbeat(&test, &member, generation).await, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_of_a_topic_that_is_gone_are_forgotten_by_whoever_coordinates_the_group() {
    let test = broker("0").await;
    let next = next_coordinator(&test);
    let node = test.broker().node_id();
    next.follow(&test.broker().topics.registry(), node);
    let (member, _) = member(&test).await;
    assert!(!member.is_empty());
    let later = next_coordinator(&test);
    later.follow(&test.broker().topics.registry(), node);
    tokio::task::block_in_place(|| later.load());
    // Somebody else, the controller, deletes the topic: this coordinator learns of it by the metadata.
    let id = test.broker().topics.topic("orders").unwrap().id();
    tokio::task::block_in_place(|| test.broker().topics.delete(&[id]));
    later.follow(&test.broker().topics.registry(), node);
    let group: Arc<str> = GROUP.into();
    let fetched = later.fetch_offsets(&group, &[TopicPartition::new("orders", 0)], false).wait().await.unwrap();
    assert!(matches!(fetched[..], [FetchedOffset::Missing]));
}

/// Deletes the topic and makes another one of its name, in one change of the metadata; the id of the first.
fn replace_orders(test: &TestBroker) -> Uuid {
    let topics = &test.broker().topics;
    let old = topics.topic("orders").unwrap().id();
    let (name, id, assignments) = ("orders".to_owned(), Uuid::from_u128(1001), vec![vec![test.broker().node_id()]]);
    let created = Record::TopicCreated { name, id, assignments, configs: BTreeMap::new() };
    tokio::task::block_in_place(|| topics.change(|_| (vec![Record::TopicRemoved { id: old }, created], ()))).unwrap();
    old
}

async fn offset_in_orders(groups: &Groups, group: &str) -> Option<i64> {
    let fetched =
        groups.fetch_offsets(&Arc::from(group), &[TopicPartition::new("orders", 0)], true).wait().await.unwrap();
    match &fetched[..] {
        [FetchedOffset::Committed(value)] => Some(value.offset),
        _ => None,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_replaces_another_in_one_change_gets_no_offsets_of_it_from_coordinators_old_or_new() {
    let test = broker("0").await;
    member(&test).await;
    let (topics, node) = (&test.broker().topics, test.broker().node_id());
    let (old, new) = (next_coordinator(&test), next_coordinator(&test));
    old.follow(&topics.registry(), node);
    tokio::task::block_in_place(|| old.load());
    assert_eq!(offset_in_orders(&old, GROUP).await, Some(7));
    // The broker's own coordinator would write down for all that the offset is gone: it hears of no change any more.
    let mut last = Registry::clone(&topics.registry());
    Arc::make_mut(&mut last.image).version = u64::MAX;
    test.broker().groups.follow(&last, ELSEWHERE);
    replace_orders(&test);
    new.follow(&topics.registry(), node);
    tokio::task::block_in_place(|| new.load());
    assert_eq!(offset_in_orders(&new, GROUP).await, None);
    old.follow(&topics.registry(), node);
    assert_eq!(offset_in_orders(&old, GROUP).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_are_told_no_offset_that_was_committed_in_the_topic_of_that_name_before() {
    let test = broker("0").await;
    member(&test).await;
    let (groups, old) = (&test.broker().groups, replace_orders(&test));
    assert_eq!(offset_in_orders(groups, GROUP).await, None);
    // The metadata changed while it was on its way.
    let (topic_id, metadata) = (old, "".into());
    let offset = CommitOffset { topic: "orders".into(), topic_id, partition: 0, offset: 7, leader_epoch: -1, metadata };
    let committer = Committer { generation: -1, ..Committer::default() };
    let late = Commit { group: "late".into(), committer, retention_ms: None, offsets: vec![offset] };
    assert_eq!(groups.commit(PRINCIPAL, CommitApi::MemberEpochs, late).wait().await, Ok(vec![Ok(())]));
    assert_eq!(offset_in_orders(groups, "late").await, Some(7));
    let request = OffsetFetchRequest::default().with_group_id(text("late").into());
    let orders = OffsetFetchRequestTopic::default().with_name(topic("orders")).with_partition_indexes(vec![0]);
    let named = test.ask(7, request.clone().with_topics(Some(vec![orders]))).await;
    assert_eq!((named.error_code, named.topics[0].partitions[0].committed_offset), (0, -1));
    let all = test.ask(7, request.with_topics(None)).await;
    assert_eq!((all.error_code, all.topics.len()), (0, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_whose_partition_could_not_be_read_are_served_once_it_can_be() {
    let test = broker("0").await;
    member(&test).await;
    let next = next_coordinator(&test);
    next.follow(&test.broker().topics.registry(), test.broker().node_id());
    let offsets = test.broker().topics.topic(CONSUMER_OFFSETS).unwrap();
    let index = i32::try_from(partition_for(GROUP, offsets.image.partitions.len())).unwrap();
    let file = offsets.partition(index).unwrap().log().path().join("00000000000000000000.log");
    let aside = file.with_extension("aside");
    std::fs::rename(&file, &aside).unwrap();
    tokio::task::block_in_place(|| next.load());
    std::fs::rename(&aside, &file).unwrap();
    let group: Arc<str> = GROUP.into();
    let fetched = || now(next.fetch_offsets(&group, &[TopicPartition::new("orders", 0)], true));
    assert_eq!(fetched().unwrap_err(), GroupError::NotCoordinator);
    for attempt in 1.. {
        tokio::task::block_in_place(|| next.resume(GROUP));
        if fetched().is_ok() {
            break;
        }
        assert!(attempt < 2_000, "it is never read again");
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
}

#[test]
fn the_offsets_topic_gets_its_replicas_even_if_the_brokers_are_not_there_yet() {
    let config = Config::default();
    assert_eq!(coordinators_topic(&config, CONSUMER_OFFSETS, false).unwrap().replication_factor, 3);
    assert_eq!(
        coordinators_topic(&config, CONSUMER_OFFSETS, true).unwrap().replication_factor,
        1,
        "a broker that is a cluster of its own"
    );
}
