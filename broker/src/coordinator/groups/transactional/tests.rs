#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::limits;
use jackdaw_broker_core::group::records::OffsetValue;
use jackdaw_broker_core::group::shard::{CommitApi, CommitOffset};
use uuid::Uuid;

use super::*;
use crate::coordinator::machine::Machine;
use crate::testing::{PRINCIPAL, TestBroker};

fn commit(group: &str) -> Commit {
    let offset = CommitOffset {
        topic: "t".into(),
        topic_id: Uuid::nil(),
        partition: 0,
        offset: 1,
        leader_epoch: -1,
        metadata: "".into(),
    };
    let committer = Committer { generation: -1, ..Committer::default() };
    Commit { group: group.into(), committer, retention_ms: None, offsets: vec![offset] }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_log_tells_of_a_group_that_a_transaction_cannot_commit_for_since_there_is_no_place() {
    let test = TestBroker::start(&[]).await;
    test.create(CONSUMER_OFFSETS, 1, &[]);
    let groups = &test.broker().groups;
    let cell = groups.shards.cell("g").unwrap();
    groups.shards.housekeeping(&cell, |shard, step| {
        for group in 0..limits::MAX_GROUPS_PER_SHARD {
            shard.commit(CommitApi::MemberEpochs, commit(&group.to_string()), step).unwrap();
        }
    });
    assert!(!groups.shards.outside.full.has_logged());
    let producer = TransactionalProducer { transactional_id: "p".into(), id: 1, epoch: 0, adds: true };
    let refused = groups.commit_in_transaction(PRINCIPAL, commit("one too many"), &producer, Ticket::NONE).await;
    assert!(matches!(refused, Err(TransactionalError::Group(GroupError::TooManyGroups))));
    assert!(groups.shards.outside.full.has_logged());
}

#[test]
fn offsets_that_are_read_from_the_log_rest_on_the_end_of_their_transaction() {
    let value = OffsetValue {
        offset: 7,
        leader_epoch: -1,
        metadata: "".into(),
        commit_timestamp_ms: 0,
        expire_timestamp_ms: None,
        topic_id: Uuid::nil(),
    };
    let mut shard = Shard::written_up_to(0);
    let offset = Record::Offset { group: "g".into(), topic: "t".into(), partition: 0, value: Some(value) };
    shard.apply_transactional(1, offset);
    assert_eq!(shard.read_to("g"), 0);
    let marker = EndTransactionMarker { committed: true, producer_id: 1, producer_epoch: 0, coordinator_epoch: 0 };
    let marker = Batch::check(marker.to_batch(0)).unwrap();
    <Shard as Machine>::apply(&mut shard, &marker).unwrap();
    assert_eq!(shard.read_to("g"), 1);
}
