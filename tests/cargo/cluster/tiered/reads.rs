//! Clients read both tiers as one log, and a failing store costs them nothing but time.

use std::time::{Duration, Instant};

use bytes::{Buf, BufMut};
use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::messages::fetch_response::PartitionData;
use jackdaw_test_support::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use jackdaw_test_support::messages::{BrokerId, FetchRequest, ListOffsetsResponse, OffsetForLeaderEpochRequest};
use jackdaw_test_support::share_consumer::{self, REJECT, ShareConsumer, WAIT_MS};
use jackdaw_test_support::transactions::{self, COMMITTED, UNVERIFIED};
use jackdaw_test_support::{Broker, Client, Options, message_set, requests, wire};
use jackdaw_tiered::mock::{Fault, MockS3, Op};
use kafka_protocol::protocol::{Decodable, Encodable};

use super::support::{
    Bucket, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, QUICK, TIERED, assert_history, fill, listed, tiered_topic,
    timestamp, until, value, wait_local_start, wait_tiered, with_store,
};

const MAX_TIMESTAMP: i64 = -3;
const OFFSET_OUT_OF_RANGE: i16 = 1;
const NOT_LEADER_OR_FOLLOWER: i16 = 6;
const REQUEST_TIMED_OUT: i16 = 7;
const KAFKA_STORAGE_ERROR: i16 = 56;

fn fetch(client: &mut Client, topic: &str, offset: i64, max_wait_ms: i32) -> PartitionData {
    let request = requests::fetch_request(topic, 0, offset, max_wait_ms, 1);
    client.call(requests::FETCH, &request).responses.remove(0).partitions.remove(0)
}

fn offsets(data: &PartitionData) -> Vec<i64> {
    batch::read(data.records.clone().unwrap_or_default()).iter().map(|record| record.offset).collect()
}

/// ListOffsets -6. Version 11 has the fields of version 10, where the test's codec ends.
fn pending_upload(client: &mut Client, topic: &str) -> i64 {
    let mut request = wire::header(2, 11, 7, 2);
    requests::list_offsets_request(topic, 0, -6).encode(&mut request, 10).unwrap();
    client.send_frame(&request);
    let mut response = client.recv_frame().split_off(5);
    ListOffsetsResponse::decode(&mut response, 10).unwrap().topics[0].partitions[0].offset
}

/// ListOffsets 0.
fn offsets_before(client: &mut Client, topic: &str, time: i64) -> Vec<i64> {
    let mut request = wire::header(2, 0, 7, 1);
    request.put_i32(-1);
    request.put_i32(1);
    request.put_i16(topic.len() as i16);
    request.put_slice(topic.as_bytes());
    request.put_i32(1);
    request.put_i32(0);
    request.put_i64(time);
    request.put_i32(1000);
    client.send_frame(&request);
    let mut response = client.recv_frame().split_off(18 + topic.len());
    assert_eq!(response.get_i16(), 0);
    (0..response.get_i32()).map(|_| response.get_i64()).collect()
}

/// A broker with the topic `history` of 40 records in a mock S3 server. It has just restarted, so its cache is empty.
fn on_s3(s3: &MockS3, options: Options) -> Broker {
    let options = with_store(options, s3);
    let settings = QUICK.iter().filter(|(key, _)| *key != "remote.fetch.max.wait.ms");
    let mut broker = settings.fold(options, |options, (key, value)| options.set(key, value)).start();
    tiered_topic(&mut broker.client(), "history", 40);
    broker.stop();
    broker.start_again();
    until("the leader", || (listed(&mut broker.client(), "history", 0, -1).offset == 40).then_some(()));
    broker
}

#[test]
fn every_offset_and_time_is_found_in_either_tier() {
    let bucket = Bucket::new();
    let broker = bucket.broker().start();
    let mut client = broker.client();
    tiered_topic(&mut client, "history", 60);
    assert_history(&mut client, "history", 0, 0..60);
    for offset in 0..60 {
        let data = transactions::fetch(&mut client, 17, "history", 0, offset, 1);
        assert_eq!((offsets(&data), data.log_start_offset, data.high_watermark), (vec![offset], 0, 60));
        let found = listed(&mut client, "history", 0, timestamp(offset) - 5);
        assert_eq!((found.offset, found.timestamp, found.leader_epoch), (offset, timestamp(offset), 0));
    }
    assert_eq!(listed(&mut client, "history", 0, timestamp(60)).offset, -1);
    assert_eq!(listed(&mut client, "history", 0, MAX_TIMESTAMP).offset, 59);
    assert_eq!(listed(&mut client, "history", 0, EARLIEST).offset, 0);
    until("the tiers to meet", || {
        let [local, tiered] = [EARLIEST_LOCAL, LATEST_TIERED].map(|it| listed(&mut client, "history", 0, it).offset);
        (local == tiered + 1 && pending_upload(&mut client, "history") == local).then_some(())
    });

    requests::delete_records(&mut client, "history", 0, 13);
    assert_eq!(fetch(&mut client, "history", 12, 0).error_code, OFFSET_OUT_OF_RANGE);
    assert_eq!([EARLIEST, 0].map(|time| listed(&mut client, "history", 0, time).offset), [13, 13]);
    assert_history(&mut client, "history", 0, 13..60);

    requests::create_topic_with(&mut client, "late", 1, TIERED);
    assert_eq!((listed(&mut client, "late", 0, LATEST_TIERED).offset, pending_upload(&mut client, "late")), (-1, 0));
    fill(&mut client, "late", 0, 0..3);
    requests::produce(&mut client, "late", 0, &Batch::of(["newest"]).timestamp(timestamp(1000)));
    fill(&mut client, "late", 0, 4..30);
    wait_local_start(&mut client, "late", 0, 4);
    assert_eq!([MAX_TIMESTAMP, timestamp(29)].map(|time| listed(&mut client, "late", 0, time).offset), [3, 3]);
}

#[test]
fn a_session_and_old_clients_read_across_the_tiers() {
    let bucket = Bucket::new();
    let broker = bucket.broker().start();
    let mut client = broker.client();
    tiered_topic(&mut client, "history", 40);
    let (mut session_id, mut found) = (0, Vec::new());
    for epoch in 0..100 {
        let request = requests::fetch_request("history", 0, found.len() as i64, 20_000, 1);
        let response = client.call(12, &request.with_session_id(session_id).with_session_epoch(epoch));
        assert!(response.error_code == 0 && response.session_id != 0, "{response:?}");
        session_id = response.session_id;
        found.extend(batch::texts(requests::fetched(&response)));
        if found.len() == 40 {
            break;
        }
    }
    assert_eq!(found, Vec::from_iter((0..40).map(value)));
    for (version, offset) in [(0, 0), (2, 17), (3, 39)] {
        let first = message_set::read(message_set::fetch(&mut client, version, "history", offset, 4096)).remove(0);
        assert_eq!((first.offset, first.value), (offset, Some(value(offset).into_bytes())));
    }
    let boundaries = offsets_before(&mut client, "history", -1);
    assert_eq!((boundaries.first(), boundaries.last()), (Some(&40), Some(&0)));
    assert_eq!(offsets_before(&mut client, "history", 1000), [0i64; 0]);
}

/// Redpanda 7819.
#[test]
fn aborted_transactions_come_from_the_same_tier_as_their_records() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set(UNVERIFIED.0, UNVERIFIED.1).start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "payments", 1, TIERED);
    // The transaction spans several objects, and its producer commits another one right after it.
    for sequence in 0..30 {
        assert_eq!(transactions::write(&mut client, "payments", 7, sequence, &value(0)), 0);
    }
    assert_eq!(transactions::end(&mut client, "payments", 7, false), 0);
    assert_eq!(transactions::write(&mut client, "payments", 7, 30, "committed"), 0);
    assert_eq!(transactions::end(&mut client, "payments", 7, true), 0);
    // A batch that does not fit, so that the marker ends its object.
    assert_eq!(requests::produce(&mut client, "payments", 0, &Batch::of(["x".repeat(1900)])), 33);
    fill(&mut client, "payments", 0, 34..60);
    wait_local_start(&mut client, "payments", 0, 34);

    for offset in 0..33 {
        let data = transactions::fetch(&mut client, 12, "payments", COMMITTED, offset, 1 << 20);
        let aborted = if offset <= 30 { vec![(7, 0)] } else { vec![] };
        assert_eq!((offsets(&data)[0], transactions::aborted(&data)), (offset, Some(aborted)));
    }
    let after_marker = message_set::read(message_set::fetch(&mut client, 2, "payments", 32, 4096));
    assert_eq!(after_marker[0].offset, 33, "an old client cannot skip the marker by itself");

    // The largest timestamp is in an open transaction, so no tiered record may be returned in its place.
    assert_eq!(transactions::write(&mut client, "payments", 8, 0, "open"), 0);
    let newest = requests::list_offsets_request("payments", 0, MAX_TIMESTAMP).with_isolation_level(COMMITTED);
    let found = client.call(7, &newest).topics.remove(0).partitions.remove(0);
    assert_eq!((found.error_code, found.offset), (0, -1));
}

#[test]
fn a_share_group_delivers_tiered_records_and_copies_their_dead_letters() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set("share.coordinator.state.topic.num.partitions", 1).start();
    let mut client = broker.client();
    tiered_topic(&mut client, "jobs", 40);
    requests::create_topic_with(&mut client, "dlq.jobs", 1, &[("errors.deadletterqueue.group.enable", "true")]);
    share_consumer::set(&mut client, "g", "errors.deadletterqueue.topic.name", "dlq.jobs");
    share_consumer::set(&mut client, "g", "errors.deadletterqueue.copy.record.enable", "true");
    share_consumer::set(&mut client, "g", "share.auto.offset.reset", "by_duration:P10000D");
    until("share state", || share_consumer::try_initialize(&mut client, "g", "jobs", 1, -1).then_some(()));

    let (mut consumer, mut found) = (ShareConsumer::new(broker.client(), "g", "jobs"), Vec::new());
    while found.len() < 40 {
        let data = consumer.poll(WAIT_MS);
        assert!(data.error_code == 0 && !data.acquired_records.is_empty(), "{data:?}");
        found.extend(batch::texts(data.records.unwrap()));
    }
    assert_eq!(found, Vec::from_iter((0..40).map(value)));
    assert_eq!(consumer.acknowledge(0, 39, &[REJECT]), 0);
    until("the dead letters", || (requests::list_offset(&mut client, "dlq.jobs", 0, -1) == 40).then_some(()));
    assert_eq!(requests::texts(&mut client, "dlq.jobs", 0), found);
}

#[test]
fn local_partitions_do_not_wait_for_a_store_that_hangs() {
    let s3 = MockS3::start().unwrap();
    let broker = on_s3(&s3, Options::new().set("remote.fetch.max.wait.ms", 100));
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "local", 1, &[("retention.ms", "-1")]);
    s3.inject(Op::Get, "topics/", Fault::Hang);

    let mut both = requests::fetch_request("history", 0, 0, 600_000, 1);
    both.topics.extend(requests::fetch_request("local", 0, 0, 0, 1).topics);
    let sent = client.send(requests::FETCH, &both);
    fill(&mut broker.client(), "local", 0, 0..1);
    let response = client.recv::<FetchRequest>(requests::FETCH, sent);
    let found = response.responses.iter().map(|it| (it.partitions[0].error_code, offsets(&it.partitions[0])));
    assert_eq!(Vec::from_iter(found), [(0, vec![]), (0, vec![0])]);
    assert_history(&mut client, "history", 0, 39..40);

    let alone = fetch(&mut client, "history", 0, 0);
    assert_eq!((alone.error_code, offsets(&alone), alone.high_watermark), (0, vec![], 40));
    let by_time = requests::list_offsets_request("history", 0, 0).with_timeout_ms(50);
    assert_eq!(client.call(10, &by_time).topics[0].partitions[0].error_code, REQUEST_TIMED_OUT);
}

/// KAFKA-19599.
#[test]
fn a_failed_remote_read_is_retriable_and_causes_no_busy_loop() {
    let s3 = MockS3::start().unwrap();
    let broker = on_s3(&s3, Options::new().set("remote.list.offsets.request.timeout.ms", 20_000));
    let mut client = broker.client();
    s3.inject(Op::Get, ".segment", Fault::Missing);
    until("the error", || (fetch(&mut client, "history", 0, 0).error_code == KAFKA_STORAGE_ERROR).then_some(()));

    let started = Instant::now();
    for _ in 0..3 {
        assert_eq!(fetch(&mut client, "history", 0, 100).error_code, KAFKA_STORAGE_ERROR);
    }
    assert!(started.elapsed() >= Duration::from_millis(300), "each error waits for the fetch's deadline");
    let old = transactions::fetch(&mut client, 5, "history", 0, 0, 1 << 20);
    assert!([0, NOT_LEADER_OR_FOLLOWER].contains(&old.error_code), "{old:?}");
    let by_time = client.call(6, &requests::list_offsets_request("history", 0, 0));
    assert_eq!(by_time.topics[0].partitions[0].error_code, KAFKA_STORAGE_ERROR);
    broker.wait_for_log("cannot read from tiered storage");

    // Records that are in both tiers are found without their objects.
    requests::alter_topic(&mut client, "history", &[("local.retention.bytes", "-2")]);
    fill(&mut client, "history", 0, 40..62);
    wait_tiered(&mut client, "history", 0, 55);
    assert_eq!([timestamp(52), MAX_TIMESTAMP].map(|time| listed(&mut client, "history", 0, time).offset), [52, 61]);

    // A fetch that waits gets its records from a retry, and no error.
    let sent = client.send(requests::FETCH, &requests::fetch_request("history", 0, 0, 600_000, 1));
    s3.heal();
    let response = client.recv::<FetchRequest>(requests::FETCH, sent);
    assert_eq!(offsets(&response.responses[0].partitions[0]).first(), Some(&0));
}

#[test]
fn one_response_holds_at_most_a_quarter_of_the_cache() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set("remote.log.cache.bytes", 16 << 20).start();
    let mut client = broker.client();
    let large = |&(key, value): &(&'static str, &'static str)| {
        (key, if key == "internal.segment.bytes" { "200000" } else { value })
    };
    requests::create_topic_with(&mut client, "wide", 6, &Vec::from_iter(TIERED.iter().map(large)));
    let (mut request, batch) = (requests::fetch_request("wide", 0, 0, 0, 1), Batch::of(["x".repeat(150_000)]));
    request.topics[0].partitions = (0..6).map(|partition| requests::fetch_partition(partition, 0)).collect();
    for partition in (0..6).chain(0..6) {
        requests::produce(&mut client, "wide", partition, &batch);
    }
    for partition in 0..6 {
        wait_local_start(&mut client, "wide", partition, 1);
        assert_eq!(requests::fetch(&mut client, "wide", partition, 0).len(), 1);
    }
    until("a response with four of the six cached blocks", || {
        let response = client.call(requests::FETCH, &request);
        let served = response.responses[0].partitions.iter().filter(|data| !offsets(data).is_empty()).count();
        assert!(served <= 4, "{served} blocks");
        (served == 4).then_some(())
    });
}

#[test]
fn the_fetch_quota_delays_only_tiered_records() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set("remote.log.manager.fetch.max.bytes.per.second", 1);
    let broker = broker.set("remote.fetch.max.wait.ms", 50).start();
    let mut client = broker.client();
    tiered_topic(&mut client, "history", 40);
    assert_history(&mut client, "history", 0, 0..1);
    let throttled = fetch(&mut client, "history", 15, 100);
    assert_eq!((throttled.error_code, offsets(&throttled)), (0, vec![]));
    assert_history(&mut client, "history", 0, 39..40);

    let raise = requests::alter_request(4, "", "remote.log.manager.fetch.max.bytes.per.second", 0, Some("1000000"));
    assert_eq!(requests::alter(&mut client, &raise).0, 0);
    assert_history(&mut client, "history", 0, 0..40);
}

/// Aiven 663.
#[test]
fn a_consumer_keeps_its_tiered_position_while_the_partition_moves_to_an_empty_broker() {
    let bucket = Bucket::new();
    let cluster = bucket.cluster(2).start();
    cluster.create_topic("history", 1, 1, TIERED);
    let first = cluster.leader("history", 0);
    fill(&mut cluster.client(first), "history", 0, 0..60);
    wait_local_start(&mut cluster.client(first), "history", 0, 45);

    let second = crate::another(&cluster, first);
    let mut clients = [first, second].map(|id| cluster.client(id));
    let mut request = requests::fetch_request("history", 0, 5, 0, 1);
    request.topics[0].partitions[0].last_fetched_epoch = 0;
    std::thread::scope(|scope| {
        let drain = scope.spawn(|| cluster.jackdaw(&["broker", "drain", &first.to_string(), "--yes"]));
        while !drain.is_finished() {
            // Version 12 may read from a follower too, however little that has copied.
            for client in &mut clients {
                let data = client.call(12, &request).responses.remove(0).partitions.remove(0);
                assert_ne!(data.error_code, OFFSET_OUT_OF_RANGE);
                assert_eq!(data.diverging_epoch.end_offset, -1);
                assert!(offsets(&data).first().is_none_or(|offset| *offset == 5), "{data:?}");
            }
            std::thread::sleep(Duration::from_millis(2));
        }
    });
    cluster.wait_leader("history", 0, |id| id == second);
    let mut client = cluster.client(second);
    assert_history(&mut client, "history", 0, 0..60);
    let earliest = listed(&mut client, "history", 0, EARLIEST);
    assert_eq!((earliest.offset, earliest.leader_epoch), (0, 0));
    let epoch = OffsetForLeaderTopic::default().with_topic(requests::topic("history"));
    let epoch = epoch.with_partitions(vec![OffsetForLeaderPartition::default().with_leader_epoch(0)]);
    let request = OffsetForLeaderEpochRequest::default().with_replica_id(BrokerId(-1)).with_topics(vec![epoch]);
    let end = client.call(4, &request).topics.remove(0).partitions.remove(0);
    assert_eq!((end.error_code, end.leader_epoch, end.end_offset), (0, 0, 60));
}

#[test]
fn consumers_that_stop_reading_do_not_block_other_tiered_reads() {
    let bucket = Bucket::new();
    let broker = bucket.broker().set("remote.log.cache.bytes", 4 << 20).start();
    let mut client = broker.client();
    let large = |&(key, value): &(&'static str, &'static str)| {
        (key, if key == "internal.segment.bytes" { "1000000" } else { value })
    };
    requests::create_topic_with(&mut client, "large", 1, &Vec::from_iter(TIERED.iter().map(large)));
    let batch = Batch::of(["x".repeat(900_000)]);
    for _ in 0..7 {
        requests::produce(&mut client, "large", 0, &batch);
    }
    wait_local_start(&mut client, "large", 0, 6);
    let mut stalled = Vec::new();
    // Descending, so that nothing is read ahead.
    for offset in (0..6).rev() {
        let mut consumer = broker.client();
        until("a tiered record", || offsets(&fetch(&mut consumer, "large", offset, 500)).pop());
        // More than the buffers of the sockets hold.
        for _ in 0..16 {
            consumer.send(requests::FETCH, &requests::fetch_request("large", 0, offset, 500, 1));
        }
        stalled.push(consumer);
    }
}
