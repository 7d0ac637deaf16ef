use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::{Encodable, ProduceRequest};
use jackdaw_protocol::records::BatchBuilder;

use super::*;
use crate::testing::{TestBroker, topic};

/// A Produce request of version 9 for partition 0 of `t`, with one record of `size` bytes.
fn request(size: usize) -> Bytes {
    request_to(0, size)
}

fn request_to(index: i32, size: usize) -> Bytes {
    let mut batch = BatchBuilder::new(Codec::None);
    batch.push(0, None, Some(&vec![7; size]), &[]);
    let data = PartitionProduceData::default().with_index(index).with_records(Some(batch.build()));
    let data = TopicProduceData::default().with_name(topic("t")).with_partition_data(vec![data]);
    let mut body = bytes::BytesMut::new();
    ProduceRequest::default().with_acks(ALL).with_topic_data(vec![data]).encode(&mut body, 9).unwrap();
    body.freeze()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn batches_of_a_run_come_to_their_partitions_in_their_order_however_they_are_mixed() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 3, &[]);
    let (ctx, mut run) = (test.context(9), ProduceRun::default());
    // The topic has no partition 7.
    for (size, index) in [1, 0, 0, 7, 2, 1, 2, 1].into_iter().enumerate() {
        run.add(None, 0, &ctx, 1, request_to(index, size)).unwrap();
    }
    run.append(test.broker(), 0);
    let offsets: Vec<i64> = run.outcomes.iter().map(|outcome| outcome.base_offset).collect();
    assert_eq!(offsets, [0, 0, 1, -1, 0, 1, 1, 2]);
    for (index, sizes) in [(0, &[1, 2][..]), (1, &[0, 5, 7]), (2, &[4, 6])] {
        let log = test.broker().topics.find("t", index).unwrap().log();
        let slice = log.read(0, limits::READ_BUFFER_BYTES, true, log.log_end_offset()).unwrap();
        let size = |batch: Result<Batch, _>| batch.unwrap().body().iter().filter(|byte| **byte == 7).count();
        assert_eq!(Batch::split_all(slice.bytes).map(size).collect::<Vec<_>>(), sizes, "partition {index}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_took_long_to_compress_has_no_earlier_time_than_what_was_appended_meanwhile() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[("message.timestamp.type", "LogAppendTime"), ("compression.type", "gzip")]);
    let (ctx, clock, mut run) = (test.context(9), &test.broker().clock, ProduceRun::default());
    run.add(None, 0, &ctx, 1, request(limits::HEAVY_BATCH_BYTES)).unwrap();
    let compressed = clock.now_ms();
    while clock.now_ms() == compressed {
        std::thread::yield_now();
    }
    test.append("t", &[0]);
    run.finish(ctx.broker, ctx.connection, &mut ResponseQueue::default()).unwrap();
    let log = test.broker().topics.find("t", 0).unwrap().log();
    let slice = log.read(0, limits::READ_BUFFER_BYTES, true, log.log_end_offset()).unwrap();
    let time = |batch: Result<Batch, _>| batch.unwrap().header().max_timestamp();
    let times: Vec<i64> = Batch::split_all(slice.bytes).map(time).collect();
    assert!(times.len() == 2 && times.is_sorted(), "{times:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_request_is_not_kept_in_memory_while_its_answer_waits() {
    let test = TestBroker::start(&[]).await;
    test.create("t", 1, &[]);
    let body = request(2 * limits::READ_BUFFER_BYTES);
    let (ctx, mut run, mut responses) = (test.context(9), ProduceRun::default(), ResponseQueue::default());
    run.add(None, 0, &ctx, 1, body.clone()).unwrap();
    run.finish(ctx.broker, ctx.connection, &mut responses).unwrap();
    assert_eq!(responses.waiting(), 1);
    assert!(body.is_unique());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_waited_for_a_disk_do_not_block_later_requests_until_they_are_acknowledged() {
    let test = TestBroker::start(&[]).await;
    // With `flush.messages=1` every append syncs, so it is always queued for the disk.
    test.create("t", 1, &[("flush.messages", "1")]);
    let (ctx, mut run, mut responses) = (test.context(9), ProduceRun::default(), ResponseQueue::default());
    for _ in 0..10 {
        let body = request(limits::OUTGOING_BYTES / 8);
        run.add(None, 0, &ctx, 1, body.clone()).unwrap();
        run.finish(ctx.broker, ctx.connection, &mut responses).unwrap();
        assert!(run.waits_for_disk());
        std::future::poll_fn(|cx| run.poll_disk(cx)).await;
        assert!(body.is_unique());
    }
    assert!(responses.bytes() < limits::OUTGOING_BYTES);
}

/// Queues one request for each tuple of acks, timeout, producer id and sequence number. Appends them after 2 ms, and returns
/// their error codes.
async fn append_late(test: &TestBroker, requests: &[(i16, i32, i64, i32)]) -> Vec<i16> {
    let (ctx, clock, mut run) = (test.context(9), &test.broker().clock, ProduceRun::default());
    for &(acks, timeout_ms, producer_id, sequence) in requests {
        let mut batch = BatchBuilder::new(Codec::None);
        if producer_id >= 0 {
            batch = batch.producer(producer_id, 0, sequence);
        }
        batch.push(0, None, Some(b"v"), &[]);
        let data = PartitionProduceData::default().with_records(Some(batch.build()));
        let data = TopicProduceData::default().with_name(topic("t")).with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(acks).with_timeout_ms(timeout_ms).with_topic_data(vec![data]);
        let mut body = bytes::BytesMut::new();
        request.encode(&mut body, 9).unwrap();
        run.add(None, 0, &ctx, 1, body.freeze()).unwrap();
    }
    run.append(test.broker(), clock.now_ms());
    assert_eq!(run.queued.len(), requests.len());
    let deferred_at = clock.monotonic();
    tokio::time::sleep(Duration::from_millis(2)).await;
    run.append_queued(test.broker(), None, deferred_at).await;
    run.outcomes.iter().map(|outcome| outcome.error_code).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queued_batch_times_out_without_an_append_and_is_not_overtaken() {
    let test = TestBroker::start(&[]).await;
    // With `flush.messages=1` every append syncs, so it is always queued for the disk.
    test.create("t", 1, &[("flush.messages", "1")]);
    let (timed_out, out_of_order) = (ResponseError::RequestTimedOut, ResponseError::OutOfOrderSequenceNumber);
    let plain = [(ALL, 1, -1, -1), (0, 1, -1, -1), (ALL, 0, -1, -1), (ALL, 60_000, -1, -1)];
    assert_eq!(append_late(&test, &plain).await, [timed_out.code(), 0, 0, 0]);
    let unknown = append_late(&test, &[(ALL, 1, 7, 0), (ALL, 60_000, 7, 1)]).await;
    assert_eq!(unknown, [timed_out.code(), ResponseError::NotEnoughReplicas.code()]);
    assert_eq!(append_late(&test, &[(ALL, 60_000, 7, 0), (ALL, 60_000, 7, 1)]).await, [0, 0]);
    let known = append_late(&test, &[(ALL, 1, 7, 2), (ALL, 60_000, 7, 3)]).await;
    assert_eq!(known, [timed_out.code(), ResponseError::NotEnoughReplicas.code()]);
    assert_eq!(append_late(&test, &[(ALL, 60_000, 7, 3)]).await, [out_of_order.code()]);
    assert_eq!(test.broker().topics.find("t", 0).unwrap().log().log_end_offset(), 5);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_batch_with_acks_1_is_appended_however_long_it_has_waited_for_the_disk() {
    let test = TestBroker::start(&[]).await;
    // With `flush.messages=1` every append syncs, so it is always queued for the disk.
    test.create("t", 1, &[("flush.messages", "1")]);
    assert_eq!(append_late(&test, &[(1, 1, -1, -1)]).await, [0]);
    assert_eq!(test.broker().topics.find("t", 0).unwrap().log().log_end_offset(), 1);
}
