#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
#![allow(clippy::disallowed_methods, reason = "a test puts a file in the way of a log")]

mod cost;
mod sessions;

use std::collections::BTreeMap;

use jackdaw_broker_core::metadata::access::{AccessChange, Limit};
use jackdaw_broker_core::metadata::image::Configs;
use jackdaw_broker_core::metadata::record::Record;
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::{Encodable, StrBytes};
use uuid::Uuid;

use super::*;
use crate::testing::{TestBroker, topic};

#[tokio::test(flavor = "multi_thread")]
async fn consumers_that_know_no_code_for_a_failed_disk_are_sent_to_look_for_another_leader() {
    let test = TestBroker::start(&[]).await;
    std::fs::write(test.data_dir().join("t-0"), "").unwrap();
    let created = Record::TopicCreated {
        name: "t".to_owned(),
        id: Uuid::new_v4(),
        assignments: vec![vec![test.broker().node_id()]],
        configs: Configs::new(),
    };
    test.broker().topics.change(|_| (vec![created], ())).unwrap();
    for version in 4..=12 {
        let asked = FetchTopic::default().with_topic(topic("t")).with_partitions(vec![FetchPartition::default()]);
        let answer = test.ask(version, FetchRequest::default().with_topics(vec![asked])).await;
        let told = if version <= 5 { ResponseError::NotLeaderOrFollower } else { ResponseError::KafkaStorageError };
        assert_eq!(answer.responses[0].partitions[0].error_code, told.code(), "version {version}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn there_are_no_more_fetch_sessions_than_are_set() {
    let test = TestBroker::start(&[("max.incremental.fetch.session.cache.slots", "1")]).await;
    test.create("t", 1, &[]);
    let mut sessions = Vec::new();
    for _ in 0..2 {
        let asked = FetchTopic::default().with_topic(topic("t")).with_partitions(vec![FetchPartition::default()]);
        let request = FetchRequest::default().with_session_epoch(0).with_topics(vec![asked]);
        sessions.push(test.ask(12, request).await.session_id);
    }
    assert!(sessions[0] != 0 && sessions[1] == 0, "{sessions:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fetch_that_waits_keeps_nothing_of_its_request_in_memory() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    let partition = FetchPartition::default().with_partition_max_bytes(1_000);
    let asked = FetchTopic::default().with_topic(topic("t")).with_partitions(vec![partition]);
    let request = FetchRequest::default().with_max_wait_ms(60_000).with_min_bytes(1).with_max_bytes(1_000);
    let request = request.with_topics(vec![asked]).with_rack_id(StrBytes::from_static_str("near"));
    let mut body = BytesMut::new();
    request.encode(&mut body, 12).unwrap();
    let body = body.freeze();
    let waiting = crate::api::decode::<FetchRequest>(12, body.clone()).unwrap().handle(&test.context(12));
    assert!(matches!(waiting, Reply::Later(_)));
    assert!(body.is_unique());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_that_waits_for_thread_time_does_not_pay_for_the_empty_answers_meanwhile() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    test.append("t", &[1]);
    let limits = BTreeMap::from([("request_percentage".to_owned(), Limit(1.0))]);
    let change = AccessChange::Quotas { entity: vec![("user".to_owned(), None)], limits };
    test.broker().topics.change(|_| (vec![Record::AccessChanged { change }], ())).unwrap();
    let (ctx, minute) = (test.context(12), Duration::from_secs(60));
    let worked = &ctx.connection.worked;
    worked.add(minute);
    let asked = FetchTopic::default().with_topic(topic("t")).with_partitions(vec![FetchPartition::default()]);
    let answer = test.ask(12, FetchRequest::default().with_topics(vec![asked])).await;
    assert!(answer.throttle_time_ms > 0 && answer.responses.is_empty(), "{answer:?}");
    let charged = [(); 2].map(|()| {
        worked.add(minute);
        worked.take()
    });
    assert_eq!(charged, [Duration::ZERO, minute], "that answer is free, and no other");
}
