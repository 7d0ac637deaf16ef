#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::record::{PartitionState, Record};

use super::*;
use crate::testing::TestBroker;
use crate::topics::Topics;

/// A topic of broker 2, which needs no logs here.
fn elsewhere(name: String, id: Uuid, partitions: usize) -> Record {
    Record::TopicCreated { name, id, assignments: vec![vec![2, 3]; partitions], configs: BTreeMap::new() }
}

/// The partitions that the publication of a record settles, and the topics whose registry entries it copies.
fn cost(topics: &Topics, record: Record) -> (usize, usize) {
    let before = topics.registry();
    let references = || before.topics().map(Arc::strong_count).collect::<Vec<_>>();
    let settled = || topics.hosting.queues.lock().settled;
    let (settled_before, references_before) = (settled(), references());
    topics.change(|_| (vec![record], ())).unwrap();
    let settled = settled() - settled_before;
    (settled, references().iter().zip(references_before).filter(|(now, before)| **now > *before).count())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_settings_change_costs_the_same_among_200_and_2000_topics() {
    let broker = TestBroker::start(&[]).await;
    let topics = &broker.broker().topics;
    for range in [0..200, 200..2000] {
        let records = range.clone().map(|at| elsewhere(format!("t{at}"), Uuid::new_v4(), 2)).collect();
        topics.change(|_| (records, ())).unwrap();
        let configs = [("retention.ms".to_owned(), range.end.to_string())].into();
        let (settled, copied) =
            cost(topics, Record::TopicConfigsChanged { id: topics.topic("t1").unwrap().id(), configs });
        assert_eq!(settled, 2, "among {}", range.end);
        assert!(copied < 100, "{copied} entries were copied among {}", range.end);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isr_change_settles_one_partition_of_a_large_topic() {
    let broker = TestBroker::start(&[]).await;
    let (topics, id) = (&broker.broker().topics, Uuid::new_v4());
    topics.change(|_| (vec![elsewhere("large".to_owned(), id, 1000)], ())).unwrap();
    let before = topics.topic("large").unwrap();
    let state = PartitionState { isr: vec![2], partition_epoch: 1, ..before.image.partitions[500].state() };
    assert_eq!(cost(topics, Record::PartitionChanged { id, partition: 500, state }).0, 1);
    assert!(Arc::ptr_eq(before.replicas.hosted(), topics.topic("large").unwrap().replicas.hosted()));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broker_setting_settles_partitions_only_if_topics_inherit_it() {
    let broker = TestBroker::start(&[]).await;
    let topics = &broker.broker().topics;
    topics.change(|_| (vec![elsewhere("large".to_owned(), Uuid::new_v4(), 1000)], ())).unwrap();
    let set = |name: &str| {
        let configs = [(name.to_owned(), "1000000".to_owned())].into();
        cost(topics, Record::BrokerConfigsChanged { broker: None, configs }).0
    };
    assert_eq!(set("max.connections"), 0);
    assert_eq!(broker.broker().config().max_connections, 1_000_000);
    assert!(set("log.retention.ms") >= 1000);
    assert_eq!(topics.topic("large").unwrap().config.retention_ms, 1_000_000);
}
