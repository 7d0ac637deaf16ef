use jackdaw_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

use super::*;

const IMPORT: Uuid = Uuid::from_u128(1);
const ORDERS: Uuid = Uuid::from_u128(2);

#[test]
fn topic_is_bulk_by_the_sum_of_its_partitions() {
    let topic = |id, partitions| {
        let data = PartitionData::default().with_records(Some(vec![0; 1024].into()));
        FetchableTopicResponse::default().with_topic_id(id).with_partitions(vec![data; partitions])
    };
    let response =
        FetchResponse::default().with_responses(vec![topic(IMPORT, 64), topic(ORDERS, 100), topic(IMPORT, 64)]);
    assert_eq!(in_response(&response), [IMPORT]);
}

#[test]
fn bulk_topics_get_different_lanes_until_they_have_been_quiet() {
    let mut bulk = BulkTopics::default();
    assert!(bulk.note(IMPORT, Duration::ZERO) && bulk.note(ORDERS, Duration::ZERO) && !bulk.note(IMPORT, QUIET / 2));
    assert_eq!([IMPORT, ORDERS].map(|topic| bulk.lane(topic)), [Some(0), Some(1)]);
    assert_eq!(bulk.take_quiet(QUIET), [ORDERS]);
    assert_eq!([IMPORT, ORDERS].map(|topic| bulk.lane(topic)), [Some(0), None]);
}
