//! Writes that a mirror forwards to its source, and their promotion.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_protocol::messages::produce_response::PartitionProduceResponse;
use jackdaw_protocol::messages::{FetchRequest, ProduceRequest, ResponseError, TransactionalId};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client};

use super::offsets::source;
use super::promotion::run;
use super::proxy::Proxy;
use super::support::{Destination, create_request, options, request};
use crate::{Producer, expected, numbered};

const VERSION: i16 = 9;

/// A broker that forwards `t`, which has ten records.
pub(super) fn forwarding(source: SocketAddr) -> Broker {
    let target = options().start();
    target.alter(&create_request(source, "t").with_forward(1));
    target.until("the copy", || target.mirror_topic("t")?.partitions.pop().filter(|it| it.lag_ms == 0));
    target
}

fn producer(target: &Broker) -> Producer {
    let (id, epoch) = requests::producer_id(&mut target.client());
    Producer(id, epoch)
}

/// The records from `first` on, of a producer that began at record 10.
fn batch(producer: &Producer, first: usize, count: usize) -> Batch {
    numbered(first, count).producer(producer.0, producer.1, i32::try_from(first - 10).unwrap())
}

/// Sends all batches before it reads a response.
fn pipeline(client: &mut Client, batches: &[Batch], timeout_ms: i32) -> Vec<PartitionProduceResponse> {
    let request = |batch: &Batch| requests::produce_request("t", 0, -1, batch.bytes()).with_timeout_ms(timeout_ms);
    let sent = Vec::from_iter(batches.iter().map(|batch| client.send(VERSION, &request(batch))));
    let responses = sent.into_iter().map(|id| client.recv::<ProduceRequest>(VERSION, id));
    responses.map(|mut response| response.responses.remove(0).partition_responses.remove(0)).collect()
}

/// The records of `t`, without the control record of the stop.
fn promoted_texts(target: &Broker) -> Vec<String> {
    requests::texts(&mut target.client(), "t", 0).into_iter().filter(|text| !text.starts_with('\0')).collect()
}

fn rejection(target: &Broker, request: &ProduceRequest) -> (Option<ResponseError>, String) {
    let response = target.client().call(VERSION, request).responses.remove(0).partition_responses.remove(0);
    (ResponseError::try_from_code(response.error_code), response.error_message.unwrap_or_default().to_string())
}

#[test]
fn pipelined_writes_are_in_both_clusters_in_order_when_they_are_acknowledged() {
    let source = source();
    let target = forwarding(source.address());
    let (producer, client) = (producer(&target), &mut target.client());
    let batches = [10, 12, 14, 16, 18].map(|first| batch(&producer, first, 2));
    for _retry in 0..2 {
        let offsets = pipeline(client, &batches, 30_000).into_iter().map(|it| (it.error_code, it.base_offset));
        assert_eq!(Vec::from_iter(offsets), [10, 12, 14, 16, 18].map(|offset| (0, offset)));
    }
    assert_eq!(rejection(&target, &requests::produce_request("t", 0, 1, numbered(20, 1).bytes())).0, None);
    assert_eq!(requests::texts(client, "t", 0), expected(21));
    assert_eq!(requests::texts(&mut source.client(), "t", 0), expected(21));
}

#[test]
fn a_retry_across_the_stop_gets_its_original_offset() {
    let source = source();
    let mut target = forwarding(source.address());
    let producer = producer(&target);
    assert_eq!(requests::produce(&mut target.client(), "t", 0, &batch(&producer, 10, 2)), 10);
    target.alter(&request("promote"));
    target.wait_state("t", "stopped");
    target.kill();
    target.start_again();
    assert_eq!(requests::produce(&mut target.client(), "t", 0, &batch(&producer, 10, 2)), 10);
    assert_eq!(promoted_texts(&target), expected(12));
}

#[test]
fn a_promotion_delays_running_producers_without_an_error() {
    let source = source();
    let target = forwarding(source.address());
    let is_done = AtomicBool::new(false);
    let count = std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let (producer, client, mut next) = (producer(&target), &mut target.client(), 10);
            while !is_done.load(Ordering::Relaxed) {
                let batches = [0, 1, 2].map(|index| batch(&producer, next + index, 1));
                pipeline(client, &batches, 30_000).iter().for_each(|it| assert_eq!(it.error_code, 0, "{it:?}"));
                next += batches.len();
            }
            next
        });
        target
            .until("forwarded writes", || (requests::list_offset(&mut source.client(), "t", 0, -1) > 20).then_some(()));
        // The forwarded writes do not count as a use of the source.
        target.alter(&request("promote").with_quiet_ms(500));
        target.wait_state("t", "stopped");
        let end = requests::list_offset(&mut source.client(), "t", 0, -1);
        target.until("local writes", || {
            (requests::list_offset(&mut target.client(), "t", 0, -1) > end + 10).then_some(())
        });
        is_done.store(true, Ordering::Relaxed);
        writer.join().unwrap()
    });
    assert_eq!(promoted_texts(&target), expected(count));
}

#[test]
fn a_write_is_not_acknowledged_without_its_copy() {
    let source = source();
    let proxy = Proxy::to(source.address());
    let target = forwarding(proxy.address());
    proxy.edit::<FetchRequest>(|_, response| response.responses.clear());
    let response = pipeline(&mut target.client(), &[numbered(10, 1)], 500).remove(0);
    assert_eq!(response.error_code, ResponseError::RequestTimedOut.code(), "{response:?}");
    assert_eq!(requests::texts(&mut source.client(), "t", 0), expected(11));
}

#[test]
fn no_batch_overtakes_a_first_one_that_the_source_rejects() {
    let source = source();
    let proxy = Proxy::to(source.address());
    let target = forwarding(proxy.address());
    proxy.edit::<FetchRequest>(|_, response| response.responses.clear());
    proxy.edit::<ProduceRequest>(|_, response| {
        response.responses[0].partition_responses[0].error_code = ResponseError::NotLeaderOrFollower.code();
    });
    let producer = producer(&target);
    let responses = pipeline(&mut target.client(), &[10, 11, 12].map(|first| batch(&producer, first, 1)), 30_000);
    assert!(responses.iter().all(|it| it.error_code == ResponseError::NotEnoughReplicas.code()), "{responses:?}");
    assert_eq!(proxy.requests::<ProduceRequest>().len(), 1);
}

#[test]
fn an_offset_that_the_copy_has_passed_is_not_acknowledged() {
    let source = source();
    let proxy = Proxy::to(source.address());
    let target = forwarding(proxy.address());
    proxy.edit::<ProduceRequest>(|_, response| response.responses[0].partition_responses[0].base_offset = 0);
    let (error, message) = rejection(&target, &requests::produce_request("t", 0, -1, numbered(10, 1).bytes()));
    assert!(error == Some(ResponseError::NotEnoughReplicas) && message.contains("offset 0"), "{message}");
}

#[test]
fn what_cannot_be_forwarded_is_rejected_with_its_remedy() {
    let source = source();
    let target = forwarding(source.address());
    let write = |batch: Batch| requests::produce_request("t", 0, -1, batch.bytes());
    let expect = |request: ProduceRequest, wanted, part: &str| {
        let (error, message) = rejection(&target, &request);
        assert!(error == Some(wanted) && message.contains(part), "{error:?} {message}");
    };
    let transactional = write(batch(&producer(&target), 10, 1).transactional());
    let transactional = transactional.with_transactional_id(Some(TransactionalId(text("app"))));
    expect(transactional, ResponseError::PolicyViolation, "jackdaw mirror promote old t");
    expect(write(batch(&Producer(7, 0), 10, 1)), ResponseError::PolicyViolation, "Restart the producer");
    target.alter(&request("pause"));
    expect(write(numbered(10, 1)), ResponseError::NotEnoughReplicas, "paused");
    let throttled = target.try_alter(&request("alter").with_throttle_bytes_per_second(1000));
    assert!(throttled.error_message.unwrap().contains("--throttle 0"));
    target.alter(&request("alter").with_forward(0));
    expect(write(numbered(10, 1)), ResponseError::PolicyViolation, "read-only");
    assert_eq!(requests::texts(&mut source.client(), "t", 0), expected(10));
}

#[test]
fn a_permission_that_the_mirror_has_lost_is_logged_and_ends_no_producer() {
    let source = source();
    let proxy = Proxy::to(source.address());
    let target = forwarding(proxy.address());
    proxy.edit::<ProduceRequest>(|_, response| {
        response.responses[0].partition_responses[0].error_code = ResponseError::TopicAuthorizationFailed.code();
    });
    let (error, message) = rejection(&target, &requests::produce_request("t", 0, -1, numbered(10, 1).bytes()));
    assert_eq!(error, Some(ResponseError::NotEnoughReplicas), "{message}");
    target.wait_for("the warning", || target.said().contains("lacks the Write permission"));
}

#[test]
fn forwarding_ends_only_after_a_confirmation_and_producers_are_told_to_enable_it() {
    let source = source();
    let target = forwarding(source.address());
    for command in ["pause old", "alter old --no-forward"] {
        assert!(run(&target, command, 2).1.contains("can no longer write"));
    }
    run(&target, "alter old --no-forward --yes", 0);
    let write = requests::produce_request("t", 0, -1, numbered(10, 1).bytes());
    target.until("the advice", || rejection(&target, &write).1.contains("alter old --forward").then_some(()));
}
