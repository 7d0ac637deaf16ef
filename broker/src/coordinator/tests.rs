//! What the settings of groups and transactions do, by their names.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::BTreeMap;

use jackdaw_broker_core::config::TopicConfig;
use jackdaw_broker_core::config::testing::config;
use jackdaw_broker_core::config::topic::validate_all;
use jackdaw_broker_core::group::classic::Committer;
use jackdaw_broker_core::group::shard::{Commit, CommitApi, CommitOffset, Shard};
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use jackdaw_broker_core::txn::{InitProducer, TxnError};
use jackdaw_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_protocol::messages::{JoinGroupRequest, ResponseError, StrBytes};
use uuid::Uuid;

use super::coordinators_topic;
use super::machine::Machine;
use crate::testing::{PRINCIPAL, TestBroker, until};

#[test]
fn the_topics_of_coordinators_have_segments_of_the_size_that_is_set_as_far_as_a_topic_may() {
    for (topic, setting) in
        [(CONSUMER_OFFSETS, "offsets.topic.segment.bytes"), (TRANSACTION_STATE, "transaction.state.log.segment.bytes")]
    {
        for (set, made) in [("2000000", 2_000_000), ("1", 1 << 20)] {
            let config = config(&[(setting, set)]);
            let configs = coordinators_topic(&config, topic, true).unwrap().configs;
            let own: BTreeMap<_, _> = configs.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
            validate_all(topic, &own, &config).unwrap();
            assert_eq!(TopicConfig::resolve(&own, &config).segment_bytes, made, "{setting}={set}");
        }
    }
}

#[test]
fn the_topics_of_coordinators_have_the_partitions_and_replicas_that_are_set() {
    let config = config(&[
        ("offsets.topic.num.partitions", "5"),
        ("offsets.topic.replication.factor", "2"),
        ("transaction.state.log.num.partitions", "7"),
        ("transaction.state.log.replication.factor", "4"),
        ("transaction.state.log.min.isr", "3"),
    ]);
    let [offsets, transactions] =
        [CONSUMER_OFFSETS, TRANSACTION_STATE].map(|topic| coordinators_topic(&config, topic, false).unwrap());
    assert_eq!((offsets.partitions, offsets.replication_factor), (5, 2));
    assert_eq!((transactions.partitions, transactions.replication_factor), (7, 4));
    assert!(transactions.configs.contains(&("min.insync.replicas".to_owned(), Some("3".to_owned()))));
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_wait_for_members_and_keep_offsets_as_long_as_is_set() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    let partition = test.broker().topics.find("t", 0).unwrap();
    let set = config(&[("group.initial.rebalance.delay.ms", "7000"), ("offsets.retention.minutes", "2")]);
    let obeyed = Shard::config(&set.into(), &partition, &test.broker().groups.shards.outside);
    assert_eq!((obeyed.initial_rebalance_delay_ms, obeyed.offsets_retention_ms), (7_000, 120_000));
}

/// A commit that holds for a moment only.
fn brief_commit() -> Commit {
    let offset = CommitOffset {
        topic: "t".into(),
        topic_id: Uuid::nil(),
        partition: 0,
        offset: 1,
        leader_epoch: -1,
        metadata: "".into(),
    };
    let committer = Committer { generation: -1, ..Committer::default() };
    Commit { group: "g".into(), committer, retention_ms: Some(1), offsets: vec![offset] }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_is_larger_than_a_segment_is_taken_though_messages_may_be_larger_too() {
    let test = TestBroker::start(&[]).await;
    test.create(CONSUMER_OFFSETS, 1, &[("segment.bytes", "1048576"), ("max.message.bytes", "4000000")]);
    let mut commit = Commit { retention_ms: None, ..brief_commit() };
    let offset = CommitOffset { metadata: "m".repeat(4096).into(), ..commit.offsets.remove(0) };
    commit.offsets = (0..400).map(|partition| CommitOffset { partition, ..offset.clone() }).collect();
    assert_eq!(
        test.broker().groups.commit(PRINCIPAL, CommitApi::MemberEpochs, commit).wait().await,
        Ok(vec![Ok(()); 400])
    );
}

/// InitProducerId of an id that is new.
async fn begin(test: &TestBroker, timeout_ms: i32) -> Result<(i64, i16), TxnError> {
    let init = InitProducer { timeout_ms, ..InitProducer::default() };
    test.broker().transactions.init(None, &"t".into(), init, async { Ok::<_, String>(7) }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn offsets_and_transactional_ids_that_have_expired_are_forgotten_at_the_next_look() {
    let test = TestBroker::start(&[
        ("offsets.retention.check.interval.ms", "1"),
        ("transactional.id.expiration.ms", "1"),
        ("transaction.remove.expired.transaction.cleanup.interval.ms", "1"),
    ])
    .await;
    test.create(CONSUMER_OFFSETS, 1, &[]);
    test.create(TRANSACTION_STATE, 1, &[]);
    let (groups, transactions) = (&test.broker().groups, &test.broker().transactions);
    assert_eq!(groups.commit(PRINCIPAL, CommitApi::MemberEpochs, brief_commit()).wait().await.unwrap(), [Ok(())]);
    until("the group to be forgotten", || groups.list().unwrap().is_empty()).await;
    assert_eq!(begin(&test, 1000).await, Ok((7, 0)));
    until("the transactional id to be forgotten", || transactions.list().unwrap().is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_transaction_may_take_longer_than_the_longest_timeout() {
    let test = TestBroker::start(&[("transaction.max.timeout.ms", "5000")]).await;
    test.create(TRANSACTION_STATE, 1, &[]);
    assert_eq!(begin(&test, 5001).await, Err(TxnError::InvalidTransactionTimeout { got: 5001, max: 5000 }));
    assert_eq!(begin(&test, 5000).await, Ok((7, 0)));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_member_of_a_group_may_be_silent_for_longer_than_the_longest_session() {
    let settings = [("group.max.session.timeout.ms", "7000"), ("group.initial.rebalance.delay.ms", "0")];
    let test = TestBroker::start(&settings).await;
    test.create(CONSUMER_OFFSETS, 1, &[]);
    let text = StrBytes::from_static_str;
    let join = JoinGroupRequest::default()
        .with_group_id(text("g").into())
        .with_rebalance_timeout_ms(7000)
        .with_protocol_type(text("any"))
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(text("any"))]);
    for (timeout_ms, code) in [(7001, ResponseError::InvalidSessionTimeout.code()), (7000, 0)] {
        assert_eq!(test.ask(3, join.clone().with_session_timeout_ms(timeout_ms)).await.error_code, code);
    }
}
