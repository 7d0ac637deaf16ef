//! What consumers and producers see of a mirror topic before and after it becomes writable.

use std::sync::{Mutex, mpsc};

use jackdaw_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use jackdaw_protocol::messages::{FetchRequest, OffsetForLeaderEpochRequest, ResponseError};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::transactions::{self, COMMITTED};
use jackdaw_test_support::{Broker, PATIENCE, requests};

use super::proxy::Proxy;
use super::records::mirror_of;
use super::scripted::{Scripted, TOPIC, batches_from, fetch, stored, ten};
use super::support::{Destination, options, request};

fn fail_over(mirror: &Broker) {
    mirror.alter(&request("failover"));
    mirror.wait_state(TOPIC, "stopped");
}

/// The leader epoch and the end offset that OffsetForLeaderEpoch returns.
fn epoch_end(mirror: &Broker, epoch: i32) -> (i32, i64) {
    let partition = OffsetForLeaderPartition::default().with_leader_epoch(epoch);
    let topic = OffsetForLeaderTopic::default().with_topic(requests::topic(TOPIC)).with_partitions(vec![partition]);
    let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
    let response = mirror.client().call(4, &request);
    let found = &response.topics[0].partitions[0];
    assert_eq!(found.error_code, 0);
    (found.leader_epoch, found.end_offset)
}

/// The offset and the leader epoch that ListOffsets returns.
fn listed(mirror: &Broker, time: i64) -> (i64, i32) {
    let response = mirror.client().call(6, &requests::list_offsets_request(TOPIC, 0, time));
    (response.topics[0].partitions[0].offset, response.topics[0].partitions[0].leader_epoch)
}

#[test]
fn list_offsets_names_no_leader_epoch_above_that_of_the_next_records() {
    let source = Scripted::with(&[]);
    let mirror = mirror_of(&source, 0);
    assert_eq!([listed(&mirror, -2), listed(&mirror, -1)], [(0, -1); 2]);
    source.change(|log| (log.leader_epoch, log.batches) = (40, vec![ten(0, 38), ten(10, 40)]));
    mirror.wait_end(TOPIC, 0, 20);
    assert_eq!([listed(&mirror, -2), listed(&mirror, -1)], [(0, 38), (20, 40)]);
}

#[test]
fn a_consumer_that_is_ahead_waits_for_the_mirror_and_learns_its_end_after_a_failover() {
    let source = Scripted::with(&[ten(60, 4), ten(70, 5)]);
    let mirror = mirror_of(&source, 80);
    source.proxy.redirect(None);
    // It has read up to offset 100 at the source, in leader epoch 6.
    let error = ResponseError::try_from_code(fetch(&mut mirror.client(), 100).error_code).unwrap();
    assert!(error.is_retriable(), "{error}");
    assert_eq!(epoch_end(&mirror, 4), (4, 70));
    assert!(epoch_end(&mirror, 6).1 >= 100, "it must not conclude that the log was truncated");

    fail_over(&mirror);
    requests::produce(&mut mirror.client(), TOPIC, 0, &Batch::of(["local"; 30]));
    assert_eq!([epoch_end(&mirror, 5), epoch_end(&mirror, 6)], [(5, 81); 2], "the reset batch is no lost record");
    assert_eq!(fetch(&mut mirror.client(), 500).error_code, ResponseError::OffsetOutOfRange.code());
}

#[test]
fn a_local_producer_with_the_id_of_a_mirrored_one_is_not_taken_for_it() {
    let idempotent = |value| Batch::of([value]).producer(7, 0, 0);
    let open = Batch::of(["open"]).producer(8, 9, 0).transactional();
    let source = Scripted::with(&[stored(&idempotent("mirrored"), 0, 0), stored(&open, 1, 0)]);
    let mut mirror = mirror_of(&source, 2);
    fail_over(&mirror);
    mirror.kill();
    mirror.start_again();
    let mut client = mirror.client();
    // The abort marker and the reset have offsets 2 and 3.
    assert_eq!(requests::produce(&mut client, TOPIC, 0, &idempotent("local")), 4);
    assert_eq!(transactions::write(&mut client, TOPIC, 8, 0, "in a lower producer epoch"), 0);
    assert_eq!(transactions::end(&mut client, TOPIC, 8, true), 0);
    let committed = transactions::fetch(&mut client, 12, TOPIC, COMMITTED, 0, 1 << 20);
    assert_eq!((committed.last_stable_offset, transactions::aborted(&committed)), (7, Some(vec![(8, 1)])));
}

#[test]
fn the_marker_of_a_local_transaction_is_acknowledged_and_not_appended() {
    let source = Scripted::with(&[ten(0, 0)]);
    let mirror = mirror_of(&source, 10);
    assert_eq!(transactions::end(&mut mirror.client(), TOPIC, 7, false), 0);
    source.change(|log| log.batches.push(ten(10, 0)));
    mirror.wait_end(TOPIC, 0, 20);
    assert_eq!(batches_from(&mut mirror.client(), 0), source.batches());
}

#[test]
fn a_fetch_response_that_arrives_after_the_failover_is_discarded() {
    let (source, mirror) = (options().start(), options().start());
    let (proxy, mut client) = (Proxy::to(source.address()), source.client());
    // Both topics share a fetcher, so the progress of the second shows that the response was handled.
    let topics = [TOPIC, "t2"];
    for name in topics {
        requests::create_topic(&mut client, name, 1);
        requests::produce(&mut client, name, 0, &Batch::of(["early"]));
    }
    mirror.create_mirror(proxy.address(), "t*");
    topics.iter().for_each(|name| mirror.wait_end(name, 0, 1));
    let ((held, is_held), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
    let released = Mutex::new(released);
    proxy.edit::<FetchRequest>(move |_, response| {
        if !requests::fetched(response).is_empty() && held.send(()).is_ok() {
            let _ = released.lock().unwrap().recv();
        }
    });
    requests::produce(&mut client, TOPIC, 0, &Batch::of(["late"; 5]));
    is_held.recv_timeout(PATIENCE).unwrap();
    mirror.alter(&request("failover").with_topics(vec![requests::topic(TOPIC)]));
    mirror.wait_state(TOPIC, "stopped");
    drop(release);
    requests::produce(&mut client, "t2", 0, &Batch::of(["late"]));
    mirror.wait_end("t2", 0, 2);
    assert_eq!(requests::produce(&mut mirror.client(), TOPIC, 0, &Batch::of(["local"])), 2);
}
