#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use bytes::BytesMut;
use jackdaw_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions, OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
};
use jackdaw_protocol::messages::{Encodable, GroupId};

use super::*;

#[test]
fn committed_offsets_are_asked_for_in_every_version() {
    for version in 2..=9 {
        for wanted in [None, Some(("t", &[0, 3][..]))] {
            let request = committed_request(version, "g", wanted);
            request.encode(&mut BytesMut::new(), version).unwrap();
        }
    }
}

#[test]
fn committed_offsets_are_found_in_both_forms_of_the_answer() {
    let old = OffsetFetchResponsePartition::default().with_partition_index(3).with_committed_offset(7);
    let none = OffsetFetchResponsePartition::default().with_partition_index(4).with_committed_offset(-1);
    let old = OffsetFetchResponseTopic::default().with_name(topic_name("t")).with_partitions(vec![old, none]);
    let old = OffsetFetchResponse::default().with_topics(vec![old]);
    let new = OffsetFetchResponsePartitions::default().with_partition_index(3).with_committed_offset(7);
    let new = OffsetFetchResponseTopics::default().with_name(topic_name("t")).with_partitions(vec![new]);
    let new = OffsetFetchResponseGroup::default().with_group_id(GroupId::default()).with_topics(vec![new]);
    let new = OffsetFetchResponse::default().with_groups(vec![new]);
    for answer in [old, new] {
        assert_eq!(committed_in(&answer, "g").unwrap(), Offsets::from([(("t".to_owned(), 3), 7)]));
    }
    let moved = OffsetFetchResponse::default().with_error_code(ResponseError::NotCoordinator.code());
    assert!(committed_in(&moved, "g").unwrap_err().is_retriable());
    let unknown = OffsetFetchResponse::default().with_error_code(ResponseError::GroupIdNotFound.code());
    assert_eq!(committed_in(&unknown, "g").unwrap(), Offsets::new());
}
