#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::sync::Arc;
use std::time::Duration;

use jackdaw_broker_core::TopicPartition;
use jackdaw_broker_core::metadata::image::PartitionImage;
use jackdaw_broker_core::metadata::names::{CONSUMER_OFFSETS, TRANSACTION_STATE};
use jackdaw_broker_core::txn::{EndTxn, InitProducer, TxnVersion};
use jackdaw_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use jackdaw_protocol::messages::{FindCoordinatorRequest, ResponseError as Code, WriteTxnMarkersRequest};
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};

use super::Marker;
use crate::testing::{self, TestBroker, topic};

const PRODUCER: i64 = 7;

fn marker(producer_epoch: i16, coordinator_epoch: i32) -> Marker {
    Marker { producer_id: PRODUCER, producer_epoch, coordinator_epoch, commit: true, transaction_version: 0 }
}

/// A batch that opens a transaction of the producer, or goes on with it.
fn produce(test: &TestBroker, partition: i32, epoch: i16, sequence: i32) {
    let mut builder = BatchBuilder::new(Codec::None).producer(PRODUCER, epoch, sequence).transactional(true);
    builder.push(1_000, Some(b"k"), Some(b"v"), &[]);
    let (batch, mut results) = (Batch::check(builder.build()).unwrap(), Vec::new());
    let partition = test.broker().topics.find("t", partition).unwrap();
    partition.append(testing::from_client(&[batch]), None, 1_000, &mut results);
    results.remove(0).unwrap();
}

async fn end(test: &TestBroker, marker: Marker, topics: &[(&str, &[i32])]) -> Vec<Vec<i16>> {
    let topics = topics.iter().map(|(name, indexes)| {
        WritableTxnMarkerTopic::default().with_name(topic(name)).with_partition_indexes(indexes.to_vec())
    });
    let asked: WritableTxnMarker = marker.to_request(topics.collect());
    let answer = test.serve(1, WriteTxnMarkersRequest::default().with_markers(vec![asked])).await;
    assert_eq!(answer.markers[0].producer_id.0, PRODUCER);
    let topics = answer.markers[0].topics.iter();
    topics.map(|topic| topic.partitions.iter().map(|partition| partition.error_code).collect()).collect()
}

fn stable(test: &TestBroker, partition: i32) -> i64 {
    test.broker().topics.find("t", partition).unwrap().log().last_stable_offset()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_marker_ends_the_transaction_in_each_partition_that_is_named() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 2, &[]);
    produce(&test, 0, 3, 0);
    produce(&test, 1, 3, 0);
    assert_eq!((stable(&test, 0), stable(&test, 1)), (0, 0));
    let codes = end(&test, marker(3, 1), &[("t", &[1, 0, 1, 2]), ("nowhere", &[0])]).await;
    assert_eq!(codes, [vec![0, 0, Code::UnknownTopicOrPartition.code()], vec![Code::UnknownTopicOrPartition.code()]]);
    assert_eq!((stable(&test, 0), stable(&test, 1)), (2, 2));
    let log = test.broker().topics.find("t", 0).unwrap().log().durable_offset();
    assert_eq!(log, 2, "the marker is on the disk when it is answered");
}

#[tokio::test(flavor = "multi_thread")]
async fn markers_of_an_old_coordinator_or_for_an_old_epoch_are_refused() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    produce(&test, 0, 3, 0);
    assert_eq!(end(&test, marker(2, 9), &[("t", &[0])]).await, [[Code::InvalidProducerEpoch.code()]]);
    assert_eq!(end(&test, marker(3, 5), &[("t", &[0])]).await, [[0]]);
    assert_eq!(end(&test, marker(3, 4), &[("t", &[0])]).await, [[Code::TransactionCoordinatorFenced.code()]]);
    let nobody = Marker { producer_epoch: -1, ..marker(0, 9) };
    assert_eq!(end(&test, nobody, &[("t", &[0])]).await, [[Code::InvalidRequest.code()]]);
    assert_eq!(stable(&test, 0), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_coordinator_that_has_not_heard_of_the_next_one_does_not_sign_markers_in_its_name() {
    let test = TestBroker::start(&[]).await;
    let (broker, id) = (test.broker(), Arc::<str>::from("txn"));
    test.create("t", 1, &[]);
    while test.ask(3, FindCoordinatorRequest::default().with_key_type(1).with_key("txn".into())).await.error_code != 0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let init = InitProducer { timeout_ms: 60_000, ..InitProducer::default() };
    let producer = broker.transactions.init(None, &id, init, async { Ok::<_, String>(PRODUCER) }).await.unwrap();
    let added =
        broker.transactions.add_partitions_to_txn(&id, producer, vec![TopicPartition::new("t", 0)], TxnVersion::V0);
    added.wait().await.unwrap();
    // The partitions learn of another epoch first, and those who coordinate in them later.
    let topic = broker.topics.topic(TRANSACTION_STATE).unwrap();
    for (index, image) in topic.image.partitions.iter().enumerate() {
        let next = PartitionImage { leader_epoch: image.leader_epoch + 1, ..image.clone() };
        testing::update_role(topic.partition(index as i32).unwrap(), broker.topics.view(), &next);
    }
    let (producer_id, producer_epoch) = producer;
    let end = EndTxn { producer_id, producer_epoch, commit: true, ..EndTxn::default() };
    broker.transactions.end(&id, end, async { Err::<i64, _>("none is needed") }).await.unwrap();
    let log = broker.topics.find("t", 0).unwrap().log().clone();
    while log.log_end_offset() == 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(log.producers()[0].coordinator_epoch, topic.image.partitions[0].leader_epoch);
}

#[tokio::test(flavor = "multi_thread")]
async fn write_caching_does_not_apply_to_markers() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[("write.caching", "true")]);
    let partition = test.broker().topics.find("t", 0).unwrap();
    produce(&test, 0, 3, 0);
    assert_eq!(partition.acknowledged_offset(), i64::MAX);
    assert_eq!(end(&test, marker(3, 1), &[("t", &[0])]).await, [[0]]);
    assert_eq!(partition.log().durable_offset(), 2, "the marker is synced when it is acknowledged");
    assert_eq!(partition.acknowledged_offset(), i64::MAX, "later records are cached again");
}

#[tokio::test(flavor = "multi_thread")]
async fn write_caching_does_not_apply_to_internal_topics() {
    let test = TestBroker::start(&[("log.write.caching", "true")]).await;
    for name in [TRANSACTION_STATE, CONSUMER_OFFSETS] {
        test.create(name, 1, &[("write.caching", "true")]);
        test.append(name, &[1]);
        let partition = test.broker().topics.find(name, 0).unwrap();
        partition.durable(1, partition.leader_epoch()).await.unwrap();
        assert_eq!((partition.log().durable_offset(), partition.acknowledged_offset()), (1, 1), "{name}");
    }
}
