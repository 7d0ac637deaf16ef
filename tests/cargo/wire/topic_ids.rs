//! Topic ids in OffsetCommit 10, OffsetFetch 10 and TxnOffsetCommit 6.

use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use jackdaw_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use jackdaw_protocol::messages::{OffsetCommitRequest, OffsetFetchRequest, TxnOffsetCommitRequest};
use jackdaw_test_support::Client;
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text, topic};
use uuid::Uuid;

use crate::{unique, with_group, with_topic};

const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
const ILLEGAL_GENERATION: i16 = 22;
const GROUP_ID_NOT_FOUND: i16 = 69;
const UNKNOWN_TOPIC_ID: i16 = 100;
const MISSING: Uuid = Uuid::from_u128(7);

/// The name and id of a new topic with one partition.
fn new_topic(what: &str) -> (String, Uuid) {
    let (mut client, name) = with_topic(what);
    let id = requests::topic_id(&mut client, &name).topic_id;
    (name, id)
}

/// Commits an offset for these partitions, and returns the topic id and error code of each.
fn commit(client: &mut Client, group: &str, partitions: &[(Uuid, i32)], offset: i64) -> Vec<(Uuid, i16)> {
    let topic = |&(id, index): &(Uuid, i32)| {
        let partition = OffsetCommitRequestPartition::default().with_partition_index(index);
        OffsetCommitRequestTopic::default()
            .with_topic_id(id)
            .with_partitions(vec![partition.with_committed_offset(offset)])
    };
    let request = OffsetCommitRequest::default().with_group_id(text(group).into());
    let response = client.call(10, &request.with_topics(partitions.iter().map(topic).collect()));
    response.topics.iter().map(|topic| (topic.topic_id, topic.partitions[0].error_code)).collect()
}

/// The topic id, error code and offset of partition 0 of these topics, or of all.
fn fetch(client: &mut Client, group: &str, ids: Option<&[Uuid]>) -> Vec<(Uuid, i16, i64)> {
    let topic = |id: &Uuid| OffsetFetchRequestTopics::default().with_topic_id(*id).with_partition_indexes(vec![0]);
    let topics = ids.map(|ids| ids.iter().map(topic).collect());
    let group = OffsetFetchRequestGroup::default().with_group_id(text(group).into()).with_topics(topics);
    let group = client.call(10, &OffsetFetchRequest::default().with_groups(vec![group])).groups.remove(0);
    assert_eq!(group.error_code, 0);
    let partitions = group.topics.iter().map(|topic| (topic.topic_id, &topic.partitions[0]));
    partitions.map(|(id, partition)| (id, partition.error_code, partition.committed_offset)).collect()
}

#[test]
fn offsets_are_committed_and_fetched_by_topic_id() {
    let ((mut client, group), (name, id)) = (with_group("by-id"), new_topic("by-id"));
    assert_eq!(fetch(&mut client, &group, Some(&[id])), [(id, 0, -1)]);
    assert_eq!(commit(&mut client, &group, &[(id, 0)], 5), [(id, 0)]);
    assert_eq!(fetch(&mut client, &group, Some(&[id])), [(id, 0, 5)]);
    assert_eq!(requests::commit(&mut client, &group, &name, 6, ""), 0);
    assert_eq!(fetch(&mut client, &group, None), [(id, 0, 6)], "names and ids refer to the same offsets");
}

#[test]
fn an_unknown_topic_id_fails_only_its_own_partitions() {
    let ((mut client, group), (_, id)) = (with_group("unknown-id"), new_topic("unknown-id"));
    assert_eq!(
        commit(&mut client, &group, &[(MISSING, 0), (id, 0), (Uuid::nil(), 0), (id, 1)], 5),
        [(MISSING, UNKNOWN_TOPIC_ID), (id, 0), (Uuid::nil(), UNKNOWN_TOPIC_ID), (id, UNKNOWN_TOPIC_OR_PARTITION)]
    );
    assert_eq!(fetch(&mut client, &group, Some(&[MISSING, id])), [(id, 0, 5), (MISSING, UNKNOWN_TOPIC_ID, -1)]);
}

#[test]
fn a_commit_for_a_deleted_topic_does_not_reach_its_successor() {
    let ((mut client, group), (name, old)) = (with_group("recreated"), new_topic("recreated"));
    assert_eq!(commit(&mut client, &group, &[(old, 0)], 5), [(old, 0)]);
    requests::delete_topic(&mut client, &name);
    requests::create_topic(&mut client, &name, 1);
    let new = requests::topic_id(&mut client, &name).topic_id;
    assert_eq!(commit(&mut client, &group, &[(old, 0)], 6), [(old, UNKNOWN_TOPIC_ID)]);
    assert_eq!(fetch(&mut client, &group, Some(&[new, old])), [(new, 0, -1), (old, UNKNOWN_TOPIC_ID, -1)]);
    assert_eq!(fetch(&mut client, &group, None), []);
}

fn txn_commit(
    transactional_id: &str,
    producer: &Producer,
    group: &str,
    topics: &[(&str, Uuid)],
) -> TxnOffsetCommitRequest {
    let of_topic = |&(name, id): &(&str, Uuid)| {
        let partitions = vec![TxnOffsetCommitRequestPartition::default().with_committed_offset(9)];
        TxnOffsetCommitRequestTopic::default().with_name(topic(name)).with_topic_id(id).with_partitions(partitions)
    };
    TxnOffsetCommitRequest::default()
        .with_transactional_id(text(transactional_id).into())
        .with_group_id(text(group).into())
        .with_producer_id(producer.identity.0.into())
        .with_producer_epoch(producer.identity.1)
        .with_topics(topics.iter().map(of_topic).collect())
}

#[test]
fn a_transaction_commits_offsets_by_topic_id() {
    let ((mut client, group), (_, id), owner) = (with_group("txn-by-id"), new_topic("txn-by-id"), unique("txn-by-id"));
    let mut producer = Producer::begin(&mut client, &owner, Protocol::New, 60_000);
    let request = txn_commit(&owner, &producer, &group, &[("", MISSING), ("", id)]);
    let response = insist(|| client.call(6, &request), |response| response.topics[1].partitions[0].error_code);
    let codes: Vec<_> = response.topics.iter().map(|topic| (topic.topic_id, topic.partitions[0].error_code)).collect();
    assert_eq!(codes, [(MISSING, UNKNOWN_TOPIC_ID), (id, 0)]);
    assert_eq!(fetch(&mut client, &group, Some(&[id])), [(id, 0, -1)]);
    assert_eq!(producer.end(&mut client, true), 0);
    // Retried as CONCURRENT_TRANSACTIONS until the markers are written.
    assert_eq!(producer.take_over(&mut client, 60_000), 0);
    assert_eq!(fetch(&mut client, &group, Some(&[id])), [(id, 0, 9)]);
}

#[test]
fn txn_offset_commit_reports_an_unknown_group_since_version_6() {
    let ((mut client, group), (name, id), owner) = (with_group("no-group"), new_topic("no-group"), unique("no-group"));
    let producer = Producer::begin(&mut client, &owner, Protocol::New, 60_000);
    let request = txn_commit(&owner, &producer, &group, &[(&name, id)]).with_member_id(text("m")).with_generation_id(3);
    let code = |version| insist(|| client.call(version, &request).topics[0].partitions[0].error_code, |code| *code);
    assert_eq!([5, 6].map(code), [ILLEGAL_GENERATION, GROUP_ID_NOT_FOUND]);
}
