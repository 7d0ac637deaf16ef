//! How requests open, change and close fetch sessions.

use jackdaw_broker_core::metadata::names::MAX_NAME_LENGTH;
use jackdaw_protocol::messages::fetch_request::ForgottenTopic;

use super::*;
use crate::testing;

const VERSION: i16 = 12;

/// A broker with the topic `t` of four partitions.
async fn broker() -> TestBroker {
    let test = TestBroker::start(&[]).await;
    test.create("t", 4, &[]);
    test
}

fn request((id, epoch): (i32, i32), name: &str, indexes: &[i32]) -> FetchRequest {
    let partition = |index: &i32| FetchPartition::default().with_partition(*index).with_partition_max_bytes(1 << 20);
    let named = FetchTopic::default().with_topic(topic(name)).with_partitions(indexes.iter().map(partition).collect());
    FetchRequest::default().with_session_id(id).with_session_epoch(epoch).with_topics(vec![named])
}

async fn open(test: &TestBroker, name: &str, indexes: &[i32]) -> i32 {
    test.serve(VERSION, request((NO_SESSION, INITIAL_EPOCH), name, indexes)).await.session_id
}

fn listed(response: &FetchResponse) -> Vec<i32> {
    response.responses.iter().flat_map(|topic| &topic.partitions).map(|data| data.partition_index).collect()
}

/// The number of sessions, and of their partitions.
fn cached(test: &TestBroker) -> (usize, usize) {
    let sessions = &test.broker().fetch_sessions;
    (sessions.len(), sessions.cached_partitions())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_request_gets_all_its_partitions_and_a_session() {
    let test = broker().await;
    let response = test.serve(VERSION, request((NO_SESSION, INITIAL_EPOCH), "t", &[0, 1])).await;
    assert_ne!(response.session_id, NO_SESSION);
    assert_eq!((listed(&response), cached(&test)), (vec![0, 1], (1, 2)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_final_epoch_gets_all_its_partitions_and_closes_the_session() {
    let test = broker().await;
    let id = open(&test, "t", &[0, 1]).await;
    let response = test.serve(VERSION, request((id, FINAL_EPOCH), "t", &[0])).await;
    assert_eq!((response.session_id, listed(&response), cached(&test)), (NO_SESSION, vec![0], (0, 0)));
}

#[tokio::test(flavor = "multi_thread")]
async fn partitions_that_returned_records_are_served_last_next_time() {
    let test = broker().await;
    let id = open(&test, "t", &[0, 1]).await;
    test.append("t", &[1]);
    assert_eq!(listed(&test.serve(VERSION, request((id, 1), "t", &[])).await), [0]);
    let other = test.broker().topics.find("t", 1).unwrap();
    other.append(testing::from_client(&[crate::testing::batch(&[1])]), None, 1, &mut Vec::new());
    assert_eq!(listed(&test.serve(VERSION, request((id, 2), "t", &[])).await), [1, 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_waiting_request_that_a_later_one_overtakes_gets_an_epoch_error() {
    let test = broker().await;
    let id = open(&test, "t", &[0]).await;
    let waiting = request((id, 1), "t", &[]).with_min_bytes(1).with_max_wait_ms(60_000);
    let Reply::Later(waiting) = waiting.handle(&test.context(VERSION)) else { panic!("the fetch does not wait") };
    test.append("t", &[1]);
    assert_eq!(listed(&test.serve(VERSION, request((id, 2), "t", &[])).await), [0]);
    let response = waiting.await;
    assert_eq!((response.error_code, response.session_id), (ResponseError::InvalidFetchSessionEpoch.code(), id));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_grows_and_shrinks_and_closes_when_it_forgets_its_last_partition() {
    let test = broker().await;
    let id = open(&test, "t", &[0]).await;
    let forgetting = |epoch, added: &[i32], forgotten: &[i32]| {
        let forgotten = ForgottenTopic::default().with_topic(topic("t")).with_partitions(forgotten.to_vec());
        request((id, epoch), "t", added).with_forgotten_topics_data(vec![forgotten])
    };
    let response = test.serve(VERSION, forgetting(1, &[1, 2], &[0])).await;
    assert_eq!((response.session_id, listed(&response), cached(&test)), (id, vec![1, 2], (1, 2)));
    let response = test.serve(VERSION, forgetting(2, &[], &[1, 2])).await;
    assert_eq!((response.session_id, listed(&response), cached(&test)), (NO_SESSION, vec![], (0, 0)));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_session_keeps_a_name_that_is_too_long_for_a_topic() {
    let test = broker().await;
    let oversized = "x".repeat(MAX_NAME_LENGTH + 1);
    assert_eq!(open(&test, &oversized, &[0]).await, NO_SESSION);
    let id = open(&test, &oversized[1..], &[0]).await;
    assert_ne!(id, NO_SESSION);
    let response = test.serve(VERSION, request((id, 1), &oversized, &[0])).await;
    assert_eq!((response.error_code, cached(&test)), (ResponseError::FetchSessionIdNotFound.code(), (0, 0)));
}
