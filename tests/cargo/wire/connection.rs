//! One connection: answers in the order of the requests, whatever waits in front; and what closes it.

use std::time::{Duration, Instant};

use bytes::{BufMut, BytesMut};
use jackdaw_test_support::Broker;
use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::fields::{self, Field};
use jackdaw_test_support::message_set::{self, Message};
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::{
    ApiVersionsRequest, BrokerHeartbeatRequest, CreateTopicsRequest, FetchRequest, GroupId, HeartbeatRequest,
    JoinGroupRequest, ListOffsetsRequest, MetadataRequest, ProduceRequest,
};
use jackdaw_test_support::requests::{self, FETCH, PRODUCE, text};
use jackdaw_test_support::wire::{self, Quiet};

use crate::{client, with_group, with_topic};

#[test]
fn a_thousand_requests_in_flight_are_answered_in_order() {
    let (mut client, topic) = with_topic("pipeline");
    let ids: Vec<i32> = (0..1000)
        .map(|i| {
            let batch = Batch::of([format!("record {i}")]);
            client.send(PRODUCE, &requests::produce_request(&topic, 0, 1, batch.bytes()))
        })
        .collect();
    for (i, id) in ids.into_iter().enumerate() {
        let response = client.recv::<ProduceRequest>(PRODUCE, id);
        assert_eq!(response.responses[0].partition_responses[0].base_offset, i as i64, "requests take effect in order");
    }
    let texts: Vec<String> = requests::read_all(&mut client, &topic, 0).iter().map(|r| r.text().to_owned()).collect();
    assert_eq!(texts, (0..1000).map(|i| format!("record {i}")).collect::<Vec<_>>());
}

#[test]
fn producers_that_write_to_one_partition_at_once_are_told_the_offsets_of_their_own_records() {
    let (mut reader, topic) = with_topic("crowd");
    let write = |acks: i16| {
        let mut client = client();
        let (producer, epoch) = requests::producer_id(&mut client);
        let mut told = Vec::new();
        for first in (0..400).step_by(4) {
            let text = |sequence: i32| format!("{producer} {sequence}");
            let request = |sequence: i32| {
                let batch = Batch::of([text(sequence)]).producer(producer, epoch, sequence);
                requests::produce_request(&topic, 0, acks, batch.bytes())
            };
            // The last one is sent twice.
            let sent = [0, 1, 2, 3, 3].map(|next| (client.send(PRODUCE, &request(first + next)), text(first + next)));
            for (id, text) in sent {
                let response = client.recv::<ProduceRequest>(PRODUCE, id);
                let outcome = &response.responses[0].partition_responses[0];
                assert_eq!(outcome.error_code, 0, "{text}");
                told.push((usize::try_from(outcome.base_offset).unwrap(), text));
            }
        }
        told
    };
    let told: Vec<(usize, String)> = std::thread::scope(|scope| {
        let writers = [1, -1, 1, -1, 1, -1].map(|acks| scope.spawn(move || write(acks)));
        writers.into_iter().flat_map(|writer| writer.join().unwrap()).collect()
    });
    let texts = requests::texts(&mut reader, &topic, 0);
    assert_eq!(texts.len(), 6 * 400);
    for (offset, text) in told {
        assert_eq!(texts[offset], text, "at {offset}");
    }
}

#[test]
fn requests_behind_a_parked_fetch_take_effect_and_their_answers_wait_their_turn() {
    let (mut client, topic) = with_topic("parked");
    let parked = client.send(FETCH, &requests::fetch_request(&topic, 0, 0, 20_000, 1));
    let produced = client.send(PRODUCE, &requests::produce_request(&topic, 0, -1, Batch::of(["wake up"]).bytes()));
    let asked = client.send(0, &ApiVersionsRequest::default());
    let start = Instant::now();
    let fetched = client.recv::<FetchRequest>(FETCH, parked);
    assert_eq!(batch::texts(requests::fetched(&fetched)), ["wake up"]);
    assert!(start.elapsed() < Duration::from_secs(10), "the produce behind it ends the wait");
    assert_eq!(client.recv::<ProduceRequest>(PRODUCE, produced).responses[0].partition_responses[0].error_code, 0);
    assert_eq!(client.recv::<ApiVersionsRequest>(0, asked).error_code, 0);
}

#[test]
fn the_end_offset_is_not_older_than_the_fetch_response_before_it() {
    let (mut consumer, topic) = with_topic("end-behind-fetch");
    let fetch = consumer.send(FETCH, &requests::fetch_request(&topic, 0, 0, 60_000, 1));
    // The queue then ends with a response that is ready.
    let metadata = consumer.send(12, &MetadataRequest::default().with_topics(Some(Vec::new())));
    let latest = consumer.send(7, &requests::list_offsets_request(&topic, 0, -1));
    assert_eq!(consumer.quiet(), Quiet::Open);
    requests::produce(&mut client(), &topic, 0, &Batch::of(["record"]));
    assert_eq!(consumer.recv::<FetchRequest>(FETCH, fetch).responses[0].partitions[0].high_watermark, 1);
    consumer.recv::<MetadataRequest>(12, metadata);
    assert_eq!(consumer.recv::<ListOffsetsRequest>(7, latest).topics[0].partitions[0].offset, 1);
}

#[test]
fn a_large_list_offsets_behind_a_parked_fetch_does_not_hold_up_the_connection() {
    let (mut client, topic) = with_topic("large-behind-fetch");
    let parked = client.send(FETCH, &requests::fetch_request(&topic, 0, 0, 600_000, 1));
    let mut large = requests::list_offsets_request(&topic, 0, -1);
    large.topics[0].partitions = vec![large.topics[0].partitions[0].clone(); 10_000];
    client.send(7, &large);
    client.send(PRODUCE, &requests::produce_request(&topic, 0, 1, Batch::of(["wake up"]).bytes()));
    assert_eq!(batch::texts(requests::fetched(&client.recv::<FetchRequest>(FETCH, parked))), ["wake up"]);
}

fn join(group: &str, member: &str) -> JoinGroupRequest {
    let protocol = JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(vec![0; 4].into());
    JoinGroupRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_session_timeout_ms(30_000)
        .with_rebalance_timeout_ms(30_000)
        .with_member_id(text(member))
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol])
}

#[test]
fn requests_behind_a_parked_join_group_take_effect_and_their_answers_wait_their_turn() {
    let (mut one, topic) = with_topic("join");
    let (mut two, group) = with_group("group");
    let leader = one.call(3, &join(&group, ""));
    assert_eq!(leader.error_code, 0);

    // The second member waits until the first has joined again.
    let parked = two.send(3, &join(&group, ""));
    let produced = two.send(PRODUCE, &requests::produce_request(&topic, 0, -1, Batch::of(["behind"]).bytes()));
    assert_eq!(two.quiet(), Quiet::Open, "no answer overtakes the parked one");
    assert_eq!(requests::read_all(&mut one, &topic, 0).len(), 1, "but the work behind it is done");

    assert_eq!(one.call(3, &join(&group, leader.member_id.as_str())).error_code, 0);
    let joined = two.recv::<JoinGroupRequest>(3, parked);
    assert_eq!((joined.error_code, joined.generation_id), (0, 2));
    assert_eq!(two.recv::<ProduceRequest>(PRODUCE, produced).responses[0].partition_responses[0].base_offset, 0);
}

#[test]
fn a_frame_may_come_byte_by_byte() {
    let mut client = client();
    for byte in wire::framed(&wire::encode(0, 42, &ApiVersionsRequest::default())) {
        client.send_bytes(&[byte]);
    }
    assert_eq!(client.recv::<ApiVersionsRequest>(0, 42).error_code, 0);
}

#[test]
fn several_frames_may_come_in_one_piece() {
    let mut client = client();
    let mut bytes = BytesMut::new();
    for id in 0..10 {
        bytes.put_slice(&wire::framed(&wire::encode(0, id, &ApiVersionsRequest::default())));
    }
    client.send_bytes(&bytes);
    for id in 0..10 {
        client.recv::<ApiVersionsRequest>(0, id);
    }
}

#[test]
fn answers_to_what_was_sent_still_come_after_the_client_has_finished_sending() {
    let mut client = client();
    let id = client.send(0, &ApiVersionsRequest::default());
    client.finish_sending();
    assert_eq!(client.recv::<ApiVersionsRequest>(0, id).error_code, 0);
    client.expect_closed();
}

/// A producer without idempotence sends again the records that were appended without an answer.
#[test]
fn a_stop_leaves_no_record_without_its_answer() {
    const SENT: i64 = 100;
    let mut broker = Broker::start();
    let (mut client, mut other) = (broker.client(), broker.client());
    requests::create_topic(&mut client, "last-words", 1);
    // Their answers cannot leave before that of the fetch, which would wait for a minute more.
    let parked = client.send(FETCH, &requests::fetch_request("last-words", 0, SENT, 60_000, 1));
    let batch = Batch::of(["once"]).bytes();
    let ids = (0..SENT).map(|_| client.send(PRODUCE, &requests::produce_request("last-words", 0, -1, batch.clone())));
    let ids: Vec<i32> = ids.collect();
    while requests::list_offset(&mut other, "last-words", 0, -1) < SENT {}
    assert!(broker.stop().success());
    assert!(client.try_recv::<FetchRequest>(FETCH, parked).is_some());
    let answered = ids.iter().map_while(|id| client.try_recv::<ProduceRequest>(PRODUCE, *id));
    let offsets: Vec<i64> = answered.map(|answer| answer.responses[0].partition_responses[0].base_offset).collect();
    assert_eq!(offsets, (0..SENT).collect::<Vec<_>>());
}

/// The same where the client itself ends the connection, by a request that cannot be read.
#[test]
fn answers_to_what_was_done_come_before_the_connection_is_closed_for_a_bad_request() {
    let (mut client, topic) = with_topic("good-then-bad");
    let batch = Batch::of(["good"]).bytes();
    let ids: Vec<i32> =
        (0..20).map(|_| client.send(PRODUCE, &requests::produce_request(&topic, 0, -1, batch.clone()))).collect();
    client.send_frame(&wire::header(999, 0, 1, 1));
    for id in ids {
        assert_eq!(client.recv::<ProduceRequest>(PRODUCE, id).responses[0].partition_responses[0].error_code, 0);
    }
    client.expect_closed();
}

#[test]
fn an_unknown_api_closes_the_connection() {
    let broker = Broker::start();
    for key in [-1, 4, 7, 999, i16::MAX] {
        let mut client = broker.client();
        client.send_frame(&wire::header(key, 0, 1, 1));
        client.expect_closed();
        broker.wait_for_log(&format!("API key {key} is not supported"));
    }
}

#[test]
fn a_controller_api_on_a_client_listener_closes_the_connection() {
    let broker = Broker::start();
    let mut client = broker.client();
    client.send_frame(&wire::encode(0, 1, &BrokerHeartbeatRequest::default()));
    client.expect_closed();
    broker.wait_for_log("BrokerHeartbeat is not enabled on this listener");
}

/// Each request gets a response first, and is then sent again with only its version changed.
#[test]
fn an_unsupported_version_closes_the_connection() {
    let broker = Broker::start();
    let version_0 = |key: i16, body: &[Field<'_>]| [&wire::header(key, 0, 1, 1)[..], &fields::encode(body)].concat();
    for (api, unsupported, mut frame) in [
        ("Produce", -1_i16, version_0(0, &[Field::I16(1), Field::I32(0), Field::I32(0)])),
        ("Produce", 14, wire::encode(13, 1, &ProduceRequest::default().with_acks(1)).to_vec()),
        ("Fetch", -1, version_0(1, &[Field::I32(-1), Field::I32(0), Field::I32(0), Field::I32(0)])),
        ("Fetch", 99, wire::encode(18, 1, &FetchRequest::default()).to_vec()),
        ("Metadata", -1, version_0(3, &[Field::I32(0)])),
        ("Metadata", 14, wire::encode(13, 1, &MetadataRequest::default()).to_vec()),
        ("OffsetCommit", -1, version_0(8, &[Field::Text("g"), Field::I32(0)])),
        ("Heartbeat", 5, wire::encode(4, 1, &HeartbeatRequest::default()).to_vec()),
        ("CreateTopics", 8, wire::encode(7, 1, &CreateTopicsRequest::default()).to_vec()),
    ] {
        let mut client = broker.client();
        client.send_frame(&frame);
        assert!(client.try_recv_frame().is_some(), "no response to {api} at a supported version");
        frame[2..4].copy_from_slice(&unsupported.to_be_bytes());
        client.send_frame(&frame);
        client.expect_closed();
        broker.wait_for_log(&format!("{api} version {unsupported} is not supported"));
    }
}

#[test]
fn produce_below_version_3_is_advertised_and_served() {
    let (mut client, topic) = with_topic("old-produce");
    let apis = client.call(0, &ApiVersionsRequest::default()).api_keys;
    assert_eq!(apis.iter().find(|api| api.api_key == 0).unwrap().min_version, 0);
    for version in 0..3 {
        let set = Message::of(0, 0, format!("version {version}")).bytes();
        assert_eq!(message_set::produce(&mut client, version, &topic, &set), (0, i64::from(version), -1));
    }
    assert_eq!(requests::texts(&mut client, &topic, 0), ["version 0", "version 1", "version 2"]);
}

/// librdkafka asks for all topics in flexible versions of Metadata with three bytes too many; Apache Kafka does not mind.
#[test]
fn bytes_after_the_last_field_are_no_fault() {
    let mut client = client();
    let mut frame = wire::header(3, 13, 6, 2);
    frame.put_slice(&[0, 0, 0, 0, 1, 0, 0]);
    client.send_frame(&frame);
    assert_eq!(client.recv::<MetadataRequest>(13, 6).error_code, 0);
}

#[test]
fn unknown_tagged_fields_are_skipped() {
    let mut client = client();
    // Metadata version 12 for no topic: an empty array, two flags, then one tagged field that nobody knows.
    let mut frame = wire::header(3, 12, 5, 2);
    frame.put_slice(&[1, 0, 0, 1, 200, 1, 3, b'a', b'b', b'c']);
    client.send_frame(&frame);
    assert!(client.recv::<MetadataRequest>(12, 5).topics.is_empty());
}
