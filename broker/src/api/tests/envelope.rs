//! Requests that a broker passes on to the active controller.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::time::Duration;

use jackdaw_protocol::messages::create_topics_request::CreatableTopic;
use jackdaw_protocol::messages::{
    CreateTopicsRequest, CreateTopicsResponse, Decodable, Encodable, EnvelopeRequest, HeaderVersion, ResponseError,
};

use crate::cluster::channel::Active;
use crate::testing::{TestBroker, topic};

/// A client makes the topic `t` with two partitions.
fn envelope() -> EnvelopeRequest {
    let create = CreateTopicsRequest::default().with_topics(vec![
        CreatableTopic::default().with_name(topic("t")).with_num_partitions(2).with_replication_factor(1),
    ]);
    let mut data = bytes::BytesMut::new();
    data.extend_from_slice(&[0, 19, 0, 5, 0, 0, 0, 0, 0xff, 0xff, 0]);
    assert_eq!(CreateTopicsRequest::header_version(5), 2);
    create.with_timeout_ms(1).encode(&mut data, 5).unwrap();
    EnvelopeRequest::default()
        .with_request_data(data.freeze())
        .with_client_host_address(bytes::Bytes::from_static(&[127, 0, 0, 1]))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_in_an_envelope_takes_effect_on_the_active_controller_only() {
    let (test, envelope) = (TestBroker::start(&[]).await, envelope());
    test.broker().channel.force(Active::Unknown);
    assert_eq!(test.ask(0, envelope.clone()).await.error_code, ResponseError::NotController.code());
    test.broker().channel.force(Active::Here);
    let answer = test.ask(0, envelope.clone()).await;
    assert_eq!(answer.error_code, 0);
    let created = CreateTopicsResponse::decode(&mut answer.response_data.unwrap(), 5).unwrap();
    assert_eq!((created.topics[0].error_code, created.topics[0].num_partitions), (0, 2));
    assert!(test.broker().topics.topic("t").is_some());
    // A request that is never forwarded, such as a Fetch, is not taken out of an envelope.
    let fetch = envelope.with_request_data(bytes::Bytes::from_static(&[0, 1, 0, 12, 0, 0, 0, 0, 0xff, 0xff, 0]));
    assert_eq!(test.ask(0, fetch).await.error_code, ResponseError::InvalidRequest.code());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_envelope_says_that_the_controller_stopped_before_it_carried_out_what_is_within() {
    let test = TestBroker::start(&[]).await;
    test.broker().topics.stop();
    test.broker().channel.force(Active::Here);
    let answer = test.ask(0, envelope()).await;
    assert_eq!((answer.error_code, answer.response_data), (ResponseError::NotController.code(), None));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_controller_what_only_it_decides_is_answered_as_timed_out() {
    let test = TestBroker::start(&[("request.timeout.ms", "100")]).await;
    test.broker().channel.force(Active::Unknown);
    let create = CreateTopicsRequest::default().with_topics(vec![CreatableTopic::default().with_name(topic("t"))]);
    // By default it would be half a minute.
    let answer = tokio::time::timeout(Duration::from_secs(20), test.serve(5, create)).await.expect("it waits");
    assert_eq!(answer.topics[0].error_code, ResponseError::RequestTimedOut.code());
    assert!(test.broker().topics.topic("t").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_of_the_controllers_own_broker_waits_for_the_next_controller_too() {
    let test = TestBroker::start(&[("request.timeout.ms", "100")]).await;
    test.broker().topics.stop();
    test.broker().channel.force(Active::Here);
    let new = CreatableTopic::default().with_name(topic("t")).with_num_partitions(1).with_replication_factor(1);
    let answer = test.serve(5, CreateTopicsRequest::default().with_topics(vec![new])).await;
    // Here no other one takes over. Clients that ask a broker do not expect NOT_CONTROLLER.
    assert_eq!(answer.topics[0].error_code, ResponseError::RequestTimedOut.code());
}
