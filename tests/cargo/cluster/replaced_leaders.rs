//! Errors that a client treats as final: a leader that was replaced returns none, and the real leader still does.

use std::time::Duration;

use jackdaw_protocol::messages::ResponseError;
use jackdaw_test_support::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use jackdaw_test_support::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use jackdaw_test_support::messages::{
    DeleteRecordsRequest, EndTxnRequest, FindCoordinatorRequest, GroupId, HeartbeatRequest,
    OffsetForLeaderEpochRequest, TransactionalId,
};
use jackdaw_test_support::producer::{self, Protocol, insist};
use jackdaw_test_support::requests::{fetch_request, produce_request, text, topic};
use jackdaw_test_support::wire::Request;
use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::{Producer, another};

const TOPIC: &str = "orders";
const ID: &str = "payments";

fn cluster() -> Cluster {
    let options = ClusterOptions::nodes(3).set("min.insync.replicas", 2);
    options.set("transaction.state.log.num.partitions", 1).set("offsets.topic.num.partitions", 1).start()
}

/// The error of a node's response; `None` if it has closed the connection.
fn error<R: Request>(
    cluster: &Cluster,
    node: i32,
    version: i16,
    request: &R,
    code: fn(R::Response) -> i16,
) -> Option<i16> {
    let mut client = cluster.client(node);
    client.try_call(version, request, Duration::from_secs(30)).map(code)
}

fn produce(cluster: &Cluster, node: i32, producer: &Producer, sequence: usize) -> Option<i16> {
    let request = produce_request(TOPIC, 0, -1, producer.batch(sequence, 1).bytes());
    error(cluster, node, 9, &request, |response| response.responses[0].partition_responses[0].error_code)
}

fn fetch(cluster: &Cluster, node: i32, offset: i64) -> Option<i16> {
    let request = fetch_request(TOPIC, 0, offset, 0, 0);
    error(cluster, node, 11, &request, |response| response.responses[0].partitions[0].error_code)
}

fn delete_records(cluster: &Cluster, node: i32, offset: i64) -> Option<i16> {
    let partition = DeleteRecordsPartition::default().with_offset(offset);
    let wanted = DeleteRecordsTopic::default().with_name(topic(TOPIC)).with_partitions(vec![partition]);
    let request = DeleteRecordsRequest::default().with_topics(vec![wanted]).with_timeout_ms(1000);
    error(cluster, node, 2, &request, |response| response.topics[0].partitions[0].error_code)
}

/// Requests the end of a leader epoch that the node does not know.
fn end_of_later_epoch(cluster: &Cluster, node: i32) -> Option<i16> {
    let partition = OffsetForLeaderPartition::default().with_current_leader_epoch(-1).with_leader_epoch(1000);
    let wanted = OffsetForLeaderTopic::default().with_topic(topic(TOPIC)).with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default().with_topics(vec![wanted]);
    error(cluster, node, 3, &request, |response| response.topics[0].partitions[0].error_code)
}

fn abort(cluster: &Cluster, node: i32, identity: (i64, i16)) -> Option<i16> {
    let request = EndTxnRequest::default().with_transactional_id(TransactionalId(text(ID)));
    let request = request.with_producer_id(identity.0.into()).with_producer_epoch(identity.1);
    error(cluster, node, 4, &request, |response| response.error_code)
}

fn heartbeat_of_new_member(cluster: &Cluster, node: i32) -> Option<i16> {
    let request = HeartbeatRequest::default().with_group_id(GroupId(text(ID))).with_member_id(text("new"));
    error(cluster, node, 3, &request, |response| response.error_code)
}

/// The coordinator of the group (0) or transactional id (1), as this node knows it.
fn coordinator(cluster: &Cluster, node: i32, key_type: i8) -> i32 {
    let request = FindCoordinatorRequest::default().with_key_type(key_type).with_key(text(ID));
    insist(|| cluster.client(node).call(3, &request), |found| found.error_code).node_id.0
}

fn is_retriable(code: Option<i16>) -> bool {
    code.is_none_or(|code| ResponseError::try_from_code(code).is_some_and(|error| error.is_retriable()))
}

/// Resumes a paused node when no other is left to notify it of its successor.
fn resume_alone(cluster: &mut Cluster, paused: i32) {
    let others = Vec::from_iter(cluster.ids().into_iter().filter(|id| *id != paused));
    cluster.kill_all(&others);
    cluster.resume(paused);
}

#[test]
fn a_replaced_leader_neither_ends_a_producer_nor_resets_a_consumer() {
    let mut cluster = cluster();
    cluster.create_topic(TOPIC, 1, 3, &[]);
    let producer = Producer::new(&cluster);
    cluster.produce(TOPIC, 0, &producer.batch(0, 1));
    let replaced = cluster.leader(TOPIC, 0);
    cluster.pause(replaced);
    cluster.wait_for("a successor to store the next batch", |cluster| {
        let mut others = cluster.ids().into_iter().filter(|id| *id != replaced);
        others.any(|id| produce(cluster, id, &producer, 1) == Some(0)).then_some(())
    });
    resume_alone(&mut cluster, replaced);
    let cluster = &cluster;
    std::thread::scope(|scope| {
        // The first attempt is only postponed, because its predecessor may await a retry.
        scope.spawn(|| (0..2).for_each(|_| assert!(is_retriable(produce(cluster, replaced, &producer, 2)))));
        scope.spawn(|| assert!(is_retriable(fetch(cluster, replaced, 2))));
        scope.spawn(|| assert!(is_retriable(delete_records(cluster, replaced, 2))));
        scope.spawn(|| assert!(is_retriable(end_of_later_epoch(cluster, replaced))));
    });
}

#[test]
fn a_replaced_coordinator_does_not_fence_the_current_producer() {
    let mut cluster = cluster();
    let replaced = coordinator(&cluster, 1, 1);
    cluster.wait_isr("__transaction_state", 0, &[1, 2, 3]);
    producer::Producer::begin(&mut cluster.client(replaced), ID, Protocol::Old, 60_000);
    cluster.pause(replaced);
    let other = another(&cluster, replaced);
    let successor = cluster.wait_for("a successor", |it| Some(coordinator(it, other, 1)).filter(|id| *id != replaced));
    let current = producer::Producer::begin(&mut cluster.client(successor), ID, Protocol::Old, 60_000);
    resume_alone(&mut cluster, replaced);
    let code = abort(&cluster, replaced, current.identity);
    assert!(is_retriable(code), "{code:?}");
}

#[test]
fn a_group_coordinator_that_reaches_no_other_node_evicts_no_member() {
    let mut cluster = cluster();
    let alone = coordinator(&cluster, 1, 0);
    cluster.wait_isr("__consumer_offsets", 0, &[1, 2, 3]);
    let unknown_member = Some(ResponseError::UnknownMemberId.code());
    cluster.wait_for("the error", |it| (heartbeat_of_new_member(it, alone) == unknown_member).then_some(()));
    cluster.pause(alone);
    resume_alone(&mut cluster, alone);
    let code = heartbeat_of_new_member(&cluster, alone);
    assert!(is_retriable(code), "{code:?}");
}

/// Checks that this leader rejects a real gap, and offsets beyond the end.
fn assert_final_errors(cluster: &Cluster, leader: i32) {
    let followers = cluster.ids().into_iter().filter(|id| *id != leader);
    cluster.create_topic_on(TOPIC, &Vec::from_iter([leader].into_iter().chain(followers)), &[]);
    let producer = Producer::new(cluster);
    cluster.produce(TOPIC, 0, &producer.batch(0, 1));
    let final_error = |send: &dyn Fn() -> Option<i16>| insist(|| send().unwrap(), |code| *code);
    assert_eq!(final_error(&|| produce(cluster, leader, &producer, 5)), ResponseError::OutOfOrderSequenceNumber.code());
    assert_eq!(final_error(&|| fetch(cluster, leader, 2)), ResponseError::OffsetOutOfRange.code());
    assert_eq!(final_error(&|| delete_records(cluster, leader, 2)), ResponseError::OffsetOutOfRange.code());
    assert_eq!(final_error(&|| end_of_later_epoch(cluster, leader)), 0);
}

#[test]
fn a_leader_on_the_active_controller_returns_its_final_errors() {
    let cluster = cluster();
    assert_final_errors(&cluster, cluster.controller());
}

#[test]
fn a_leader_on_another_node_and_a_coordinator_return_their_final_errors() {
    let cluster = cluster();
    assert_final_errors(&cluster, another(&cluster, cluster.controller()));
    let coordinator = coordinator(&cluster, 1, 1);
    let fenced = producer::Producer::begin(&mut cluster.client(coordinator), ID, Protocol::Old, 60_000);
    producer::Producer::begin(&mut cluster.client(coordinator), ID, Protocol::Old, 60_000);
    let code = insist(|| abort(&cluster, coordinator, fenced.identity).unwrap(), |code| *code);
    assert_eq!(code, ResponseError::ProducerFenced.code());
}
