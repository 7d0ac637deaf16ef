#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::shard::{Commit, CommitApi, CommitOffset};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::placement::partition_for;
use jackdaw_storage::Operation;
use uuid::Uuid;

use crate::testing::{PRINCIPAL, TestBroker, until};

/// The name of a group that is stored in this partition of a `__consumer_offsets` with two partitions.
fn group_in(partition: usize) -> String {
    (0..).map(|number| format!("g{number}")).find(|group| partition_for(group, 2) == partition).unwrap()
}

fn commit(test: &TestBroker, group: &str, topic: &str) -> Commit {
    let topic_id = test.broker().topics.topic(topic).map_or(Uuid::nil(), |topic| topic.id());
    let offset =
        CommitOffset { topic: topic.into(), topic_id, partition: 0, offset: 1, leader_epoch: -1, metadata: "".into() };
    Commit {
        group: group.into(),
        committer: Committer { generation: -1, ..Committer::default() },
        retention_ms: None,
        offsets: vec![offset],
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hung_commit_delays_neither_the_metadata_nor_the_coordinators_on_other_disks() {
    let (test, hang) = TestBroker::with_two_dirs(&[]).await;
    test.create(CONSUMER_OFFSETS, 2, &[]);
    ["kept", "deleted"].into_iter().for_each(|topic| test.create(topic, 1, &[]));
    let (groups, topics) = (test.broker().groups.clone(), &test.broker().topics);
    let (stuck, healthy) = (group_in(0), group_in(1));
    for (group, topic) in [(&stuck, "deleted"), (&healthy, "kept")] {
        groups.commit(PRINCIPAL, CommitApi::MemberEpochs, commit(&test, group, topic)).wait().await.unwrap();
    }
    hang.begin(Operation::Write, "__consumer_offsets-0/00000000000000000000.log");
    let (committing, late) = (groups.clone(), commit(&test, &stuck, "kept"));
    let late = tokio::task::spawn_blocking(move || committing.commit(PRINCIPAL, CommitApi::MemberEpochs, late));
    hang.reached().await;

    test.publish(vec![Record::TopicRemoved { id: topics.topic("deleted").unwrap().id() }]).await;
    // The leader epoch increases by two, so another broker may have led in between, and both partitions are reloaded.
    let id = topics.topic(CONSUMER_OFFSETS).unwrap().id();
    test.publish(vec![Record::LeaderEpochsRaised { id, epochs: vec![2, 2] }]).await;
    until("the healthy partition is loaded", || !groups.is_loading(&healthy)).await;
    groups.commit(PRINCIPAL, CommitApi::MemberEpochs, commit(&test, &healthy, "kept")).wait().await.unwrap();
    assert!(groups.is_loading(&stuck), "loaded without the commit in flight");

    hang.resume();
    drop(late.await.unwrap());
    until("the other partition is loaded", || groups.list().is_ok_and(|listed| listed.len() == 2)).await;
}
