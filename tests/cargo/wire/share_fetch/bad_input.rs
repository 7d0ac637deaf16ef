//! Invalid requests get Kafka's error codes, and change nothing.

use std::sync::Arc;

use jackdaw_test_support::messages::share_fetch_request::AcknowledgementBatch;
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::share_consumer::{ACCEPT, ShareConsumer, WAIT_MS};

use super::{INVALID_RECORD_STATE, INVALID_REQUEST, Queue, options};

const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
const UNKNOWN_TOPIC_ID: i16 = 100;
const SHARE_SESSION_NOT_FOUND: i16 = 122;
const INVALID_SHARE_SESSION_EPOCH: i16 = 123;
const SHARE_SESSION_LIMIT_REACHED: i16 = 133;

#[test]
fn invalid_acknowledgements_leave_all_locks_in_place() {
    let mut queue = Queue::new(&[]);
    queue.produce(5);
    queue.produce(5);
    let (mut a, mut b) = (queue.consumer(), queue.consumer());
    assert_eq!((a.fetch(1), b.fetch(1)), (vec![(0, 4, 1)], vec![(5, 9, 1)]));
    assert_eq!(a.acknowledge(0, 5, &[ACCEPT]), INVALID_RECORD_STATE);
    let invalid: [(i64, i64, &[i8]); 6] =
        [(0, i64::MAX, &[1]), (10, 10, &[1]), (i64::MIN, 4, &[1]), (4, 0, &[1]), (0, 4, &[1, 1]), (0, 4, &[9])];
    for (first, last, types) in invalid {
        assert_eq!(a.acknowledge(first, last, types), INVALID_REQUEST, "{first} to {last}: {types:?}");
    }
    assert_eq!((a.acknowledge(0, 4, &[ACCEPT]), b.acknowledge(5, 9, &[ACCEPT])), (0, 0));
}

#[test]
fn repeated_acknowledgements_for_a_partition_are_rejected() {
    let mut queue = Queue::new(&[]);
    queue.produce(5);
    let mut a = queue.consumer();
    assert_eq!(a.fetch(1), vec![(0, 4, 1)]);
    let epoch = a.epoch;
    let mut request = a.request(1, 0);
    let mut partition = queue.consumer().request(1, 0).topics.remove(0);
    let batch = AcknowledgementBatch::default().with_last_offset(4).with_acknowledge_types(vec![ACCEPT]);
    partition.partitions[0].acknowledgement_batches.push(batch);
    request.topics = vec![partition; 2];
    assert_eq!(a.client.call(1, &request).error_code, INVALID_REQUEST);
    a.epoch = epoch;
    assert_eq!(a.acknowledge(0, 4, &[ACCEPT]), 0);
}

#[test]
fn a_session_cannot_have_far_more_partitions_than_the_cluster() {
    let queue = Queue::on(Arc::new(options().start()), 0, &[]);
    let mut a = queue.consumer();
    let mut request = a.request(1, 0);
    let partition = request.topics[0].partitions[0].clone();
    request.topics[0].partitions = (0..2000).map(|index| partition.clone().with_partition_index(index)).collect();
    assert_eq!(a.client.call(1, &request).error_code, SHARE_SESSION_LIMIT_REACHED);
    assert_eq!(queue.consumer().poll(0).error_code, 0);
}

#[test]
fn requests_without_a_valid_session_are_rejected() {
    let queue = Queue::new(&[]);
    let mut a = queue.consumer();
    assert_eq!(a.acknowledge(0, 0, &[ACCEPT]), INVALID_SHARE_SESSION_EPOCH);
    assert_eq!(a.acknowledge(0, 0, &[ACCEPT]), SHARE_SESSION_NOT_FOUND);
    a.epoch = 0;
    let open = a.request(1, 0);
    let mut with_acknowledgement = open.clone();
    with_acknowledgement.topics[0].partitions[0].acknowledgement_batches.push(AcknowledgementBatch::default());
    for (request, code) in [
        (with_acknowledgement, INVALID_REQUEST),
        (open.clone().with_group_id(None), INVALID_REQUEST),
        (open.clone().with_member_id(None), INVALID_REQUEST),
        (open.clone().with_member_id(Some(text(&"m".repeat(37)))), INVALID_REQUEST),
        (open.clone().with_share_session_epoch(-1), SHARE_SESSION_NOT_FOUND),
        (open.clone(), 0),
        (open.clone().with_share_session_epoch(2), INVALID_SHARE_SESSION_EPOCH),
        (open.clone().with_share_session_epoch(1).with_max_records(-1).with_max_bytes(-1).with_max_wait_ms(-1), 0),
    ] {
        assert_eq!(a.client.call(1, &request).error_code, code, "{request:?}");
    }
}

#[test]
fn a_group_without_state_and_a_deleted_topic_get_partition_errors() {
    let mut queue = Queue::new(&[]);
    let mut stranger = ShareConsumer::new(queue.broker.client(), "never-subscribed", &queue.name);
    assert_eq!(stranger.poll(WAIT_MS).error_code, UNKNOWN_TOPIC_OR_PARTITION);
    let (mut a, sent) = queue.waiting_consumer();
    requests::delete_topic(&mut queue.admin, &queue.name);
    let response = a.client.recv::<super::ShareFetchRequest>(1, sent);
    assert_ne!(response.responses[0].partitions[0].error_code, 0);
    assert_eq!(a.poll(WAIT_MS).error_code, UNKNOWN_TOPIC_ID);
}

#[test]
fn a_full_session_cache_rejects_new_members_until_one_leaves() {
    let options = options().set("group.share.max.size", 1).set("group.share.max.share.sessions", 1);
    let queue = Queue::on(Arc::new(options.start()), 0, &[]);
    let (mut a, mut b) = (queue.consumer(), queue.consumer());
    assert_eq!(a.poll(0).error_code, 0);
    let open = b.request(1, 10);
    assert_eq!(b.client.call(1, &open).error_code, SHARE_SESSION_LIMIT_REACHED);
    drop(a);
    queue.broker.wait_for("a free session", || b.client.call(1, &open).error_code == 0);
}
