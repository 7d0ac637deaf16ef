#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_broker_core::controller::testing::{far_epoch, registered, registration};
use jackdaw_broker_core::metadata::record::{PartitionState, Record};
use jackdaw_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_protocol::messages::{OffsetCommitRequest, StrBytes};

use super::*;
use crate::http::metrics::text;
use crate::testing::{TestBroker, topic};

#[tokio::test(flavor = "multi_thread")]
async fn what_a_group_loses_is_told_by_the_leader_alone() {
    let test = TestBroker::start(&[("offsets.topic.num.partitions", "1")]).await;
    for name in ["led", "followed"] {
        test.create(name, 1, &[("retention.ms", "1000")]);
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
    assert_eq!(followed.log().log_start_offset(), 2, "it drops them too");
    let text = text(&broker).unwrap();
    let told: Vec<&str> =
        text.lines().filter(|line| line.starts_with("jackdaw_retention_lost_records_total")).collect();
    assert_eq!(told, ["jackdaw_retention_lost_records_total{group=\"g\",topic=\"led\",partition=\"0\"} 2"]);
}
