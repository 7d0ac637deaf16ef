#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::names::CONSUMER_OFFSETS;
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{OffsetCommitRequest, StrBytes};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::Operation;

use super::*;
use crate::http::metrics::text;
use crate::testing::{self, TestBroker, batch, topic, until};

/// These tests give records their age with timestamps.
const BY_TIMESTAMPS: (&str, &str) = ("log.retention.arrival.time.enable", "false");

#[tokio::test(flavor = "multi_thread")]
async fn only_the_leader_deletes_expired_records_and_reports_what_a_group_loses() {
    let test = TestBroker::start(&[("offsets.topic.num.partitions", "1")]).await;
    for name in ["led", "followed"] {
        test.create(name, 1, &[("retention.ms", "1000"), ("retention.arrival.time.enable", "false")]);
        test.append(name, &[1, 2]);
        let offsets = OffsetCommitRequestTopic::default()
            .with_name(topic(name))
            .with_partitions(vec![OffsetCommitRequestPartition::default()]);
        let commit = OffsetCommitRequest::default().with_group_id(StrBytes::from_static_str("g").into());
        let committed = test.ask(8, commit.with_topics(vec![offsets])).await;
        assert_eq!(committed.topics[0].partitions[0].error_code, 0);
    }
    let broker = test.broker().clone();
    let followed = broker.topics.find("followed", 0).unwrap();
    let before = broker.topics.image().topic("followed").unwrap().partitions[0].state();
    let state = PartitionState { replicas: vec![11, broker.node_id()], isr: vec![11], leader: 11, ..before };
    let state = PartitionState { leader_epoch: 1, partition_epoch: 1, ..state };
    let moved = Record::PartitionChanged { id: followed.topic_id(), partition: 0, state };
    let records: Vec<Record> = registered(11, registration(11, far_epoch(11))).into_iter().chain([moved]).collect();
    broker.topics.change(|_| (records, ())).unwrap();
    assert!(!followed.is_leader());

    let on_thread = broker.clone();
    tokio::task::spawn_blocking(move || Round::new(&on_thread, &mut Warned::default()).run()).await.unwrap();
    assert_eq!(followed.log().log_start_offset(), 0);
    let text = text(&broker).unwrap();
    let told: Vec<&str> =
        text.lines().filter(|line| line.starts_with("jackdaw_retention_lost_records_total")).collect();
    assert_eq!(told, ["jackdaw_retention_lost_records_total{group=\"g\",topic=\"led\",partition=\"0\"} 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_and_producer_expiry_continue_while_another_directory_hangs() {
    let (test, hang) = TestBroker::with_two_dirs(&[
        ("log.dir.io.timeout.ms", "1000"),
        ("broker.heartbeat.interval.ms", "50"),
        ("log.retention.check.interval.ms", "20"),
        ("producer.id.expiration.check.interval.ms", "20"),
        ("producer.id.expiration.ms", "1"),
        BY_TIMESTAMPS,
    ])
    .await;
    test.create("stuck", 1, &[("retention.ms", "1000")]);
    // Retention rolls the expired segment, and hangs with the log's append lock.
    hang.begin(Operation::Create, "stuck-0/00000000000000000001");
    test.append("stuck", &[1]);
    let topics = &test.broker().topics;
    until("the directory hangs", || topics.dirs()[0].health.is_hung() && topics.dirs()[1].is_available()).await;

    test.create("healthy", 1, &[("retention.ms", "1000")]);
    let healthy = topics.find("healthy", 0).unwrap();
    let mut idempotent = BatchBuilder::new(Codec::None).producer(7, 0, 0);
    idempotent.push(1, None, Some(b"v"), &[]);
    healthy.append(
        testing::from_client(&[Batch::check(idempotent.build()).unwrap(), batch(&[1])]),
        None,
        1,
        &mut Vec::new(),
    );
    until("retention deletes the records", || healthy.log().log_start_offset() == 2).await;
    until("the producer expires", || healthy.log().producers().is_empty()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_directory_does_not_delay_the_retention_of_another_in_the_same_round() {
    let (test, hang) = TestBroker::with_two_dirs(&[("log.dir.io.timeout.ms", "600000"), BY_TIMESTAMPS]).await;
    for name in ["slow", "fast"] {
        test.create(name, 1, &[("retention.ms", "1000")]);
        test.append(name, &[1]);
    }
    hang.begin(Operation::Create, "slow-0/00000000000000000001");
    let broker = test.broker().clone();
    let round = tokio::task::spawn_blocking(move || Round::new(&broker, &mut Warned::default()).run().is_some());
    hang.reached().await;
    let fast = test.broker().topics.find("fast", 0).unwrap();
    until("retention deletes the records", || fast.log().log_start_offset() == 1).await;
    hang.resume();
    assert!(round.await.unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn an_internal_topic_keeps_its_records_despite_a_stored_delete_policy() {
    let test = TestBroker::start(&[BY_TIMESTAMPS]).await;
    let broker = test.broker().clone();
    let configs =
        [("cleanup.policy", "delete"), ("retention.ms", "1000")].map(|(key, it)| (key.to_owned(), it.to_owned()));
    let logs = [CONSUMER_OFFSETS, "ordinary"].map(|name| {
        test.create(name, 1, &[]);
        let partition = broker.topics.find(name, 0).unwrap();
        let stored = Record::TopicConfigsChanged { id: partition.topic_id(), configs: configs.clone().into() };
        broker.topics.change(|_| (vec![stored], ())).unwrap();
        test.append(name, &[1]);
        partition
    });
    until("retention deletes the record of the ordinary topic", || {
        let round = || Round::new(&broker, &mut Warned::default()).run();
        tokio::task::block_in_place(round).is_some() && logs[1].log().log_start_offset() == 1
    })
    .await;
    assert_eq!((logs[0].log().log_start_offset(), logs[0].log().high_watermark()), (0, 1));
}
