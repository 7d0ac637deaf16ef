use jackdaw_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};

use super::*;

const IMPORT: Uuid = Uuid::from_u128(1);
const ORDERS: Uuid = Uuid::from_u128(2);

fn topic(id: Uuid, partitions: usize, bytes: usize) -> FetchableTopicResponse {
    let data = PartitionData::default().with_records(Some(vec![0; bytes].into()));
    FetchableTopicResponse::default().with_topic_id(id).with_partitions(vec![data; partitions])
}

#[test]
fn topic_is_heavy_by_the_sum_of_its_partitions() {
    let topics = vec![topic(IMPORT, 100, 1024), topic(ORDERS, 100, 1024), topic(IMPORT, 100, 1024)];
    assert_eq!(heavy_in(&FetchResponse::default().with_responses(topics)), [(IMPORT, 200 << 10)].into());
}

#[test]
fn occasional_large_records_earn_no_lane_however_large_they_are() {
    let heavy = heavy_in(&FetchResponse::default().with_responses(vec![topic(ORDERS, 1, 20 << 20)]));
    let mut lanes = Lanes::default();
    assert!(!(0..100).any(|seconds| lanes.note(ORDERS, heavy[&ORDERS], Duration::from_secs(seconds))));
    assert!(lanes.take_quiet(Duration::MAX).is_empty() && lanes.0.is_empty());
}

#[test]
fn sustained_rate_earns_a_lane_within_seconds() {
    let mut lanes = Lanes::default();
    let tenths = (0..100).find(|tenths| lanes.note(IMPORT, RATE / 4, Duration::from_millis(100 * tenths)));
    assert_eq!(tenths, Some(19));
}

#[test]
fn imports_get_different_lanes_at_once_and_keep_them_until_they_have_been_quiet() {
    let mut lanes = Lanes::default();
    assert!([IMPORT, ORDERS].into_iter().all(|topic| lanes.note(topic, 100 << 20, Duration::ZERO)));
    assert!(!lanes.note(IMPORT, RATE, MEMORY / 2));
    assert_eq!([IMPORT, ORDERS].map(|topic| lanes.of(topic)), [Some(0), Some(1)]);
    assert_eq!(lanes.take_quiet(MEMORY), [ORDERS]);
    assert_eq!([IMPORT, ORDERS].map(|topic| lanes.of(topic)), [Some(0), None]);
}
