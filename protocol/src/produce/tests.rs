#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::guard;
use crate::messages::produce_request::{PartitionProduceData, TopicProduceData};
use crate::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
};
use crate::messages::{BrokerId, Decodable, Encodable, ProduceRequest, ProduceResponse, TopicName, TransactionalId};

type Topics = Vec<(String, u128, Vec<(i32, Option<Vec<u8>>)>)>;

fn topics() -> impl Strategy<Value = Topics> {
    let partitions = vec((any::<i32>(), option::weighted(0.9, vec(any::<u8>(), 0..200))), 0..4);
    vec(("[a-z.é]{0,140}", any::<u128>(), partitions), 0..4)
}

fn encode(version: i16, acks: i16, transactional_id: Option<&str>, topics: &Topics) -> Bytes {
    let topics = topics.iter().map(|(name, id, partitions)| {
        let data = partitions.iter().map(|(index, records)| {
            PartitionProduceData::default().with_index(*index).with_records(records.clone().map(Bytes::from))
        });
        let topic = TopicProduceData::default().with_partition_data(data.collect());
        if version >= TOPIC_ID_SINCE {
            topic.with_topic_id(Uuid::from_u128(*id))
        } else {
            topic.with_name(TopicName(StrBytes::from_string(name.clone())))
        }
    });
    let id = transactional_id.map(|id| TransactionalId(StrBytes::from_string(id.to_owned())));
    let mut out = BytesMut::new();
    ProduceRequest::default()
        .with_transactional_id(id)
        .with_acks(acks)
        .with_timeout_ms(7)
        .with_topic_data(topics.collect())
        .encode(&mut out, version)
        .unwrap();
    out.freeze()
}

/// What guard and codec make of a body, in our form.
fn by_codec(version: i16, body: &Bytes) -> Option<Request> {
    guard::check_request(0, version, body).ok()?;
    let decoded = ProduceRequest::decode(&mut body.clone(), version).ok()?;
    let mut request = Request { acks: decoded.acks, timeout_ms: decoded.timeout_ms, ..Request::default() };
    request.transactional_id = decoded.transactional_id.map(|id| id.0);
    for topic in decoded.topic_data {
        let partitions = topic.partition_data.len();
        request.topics.push(Topic { name: topic.name.0, id: topic.topic_id, partitions });
        let data = topic.partition_data.into_iter();
        request.data.extend(data.map(|data| Data { index: data.index, records: data.records }));
    }
    Some(request)
}

fn leaders(nodes: Vec<(i32, String, i32, Option<String>)>) -> Leaders {
    let node = |(id, host, port, rack): (i32, String, i32, Option<String>)| Node {
        id,
        host: StrBytes::from_string(host),
        port,
        rack: rack.map(StrBytes::from_string),
    };
    Leaders { of: Vec::new(), nodes: nodes.into_iter().map(node).collect() }
}

#[test]
fn a_flood_of_empty_topics_is_left_to_the_guard() {
    let topics: Topics = (0..ORDINARY_ENTRIES + 1).map(|_| (String::new(), 0, Vec::new())).collect();
    let mut request = Request::default();
    assert!(!request.read(9, &encode(9, 1, None, &topics)));
    assert!(request.topics.capacity() <= 2 * ORDINARY_ENTRIES);
    assert!(request.read(9, &encode(9, 1, None, &topics[1..].to_vec())));
}

proptest! {
    #[test]
    fn the_usual_answer_is_written_as_the_codec_writes_it(
        id: u128, index: i32, error_code: i16, base_offset: i64, log_append_time_ms: i64, log_start_offset: i64, throttle_ms: i32,
    ) {
        let (id, partitions, error_message, record_errors) = (Uuid::from_u128(id), 1, None, Vec::new());
        let outcome = PartitionResponse {
            index, error_code, base_offset, log_append_time_ms, log_start_offset, error_message, record_errors,
        };
        let (mut ours, mut theirs) = (BytesMut::new(), BytesMut::new());
        let topic = Topic { name: StrBytes::new(), id, partitions };
        write_answer(13, &[topic], &[outcome], &Leaders::default(), throttle_ms, &mut ours);
        let partition = PartitionProduceResponse::default()
            .with_index(index)
            .with_error_code(error_code)
            .with_base_offset(base_offset)
            .with_log_append_time_ms(log_append_time_ms)
            .with_log_start_offset(log_start_offset);
        let topic = TopicProduceResponse::default().with_topic_id(id).with_partition_responses(vec![partition]);
        let answer = ProduceResponse::default().with_responses(vec![topic]).with_throttle_time_ms(throttle_ms);
        answer.encode(&mut theirs, 13).unwrap();
        prop_assert_eq!(ours, theirs);
    }

    #[test]
    fn an_ordinary_request_is_read_as_the_codec_reads_it(
        version in 3i16..=13, acks in -1i16..=1, topics in topics(), id in option::weighted(0.1, "[a-z]{1,5}"),
    ) {
        let body = encode(version, acks, id.as_deref(), &topics);
        let mut request = Request::default();
        let is_read = request.read(version, &body);
        let ordinary = id.is_none() && topics.iter().flat_map(|t| &t.2).all(|(_, records)| records.is_some());
        prop_assert_eq!(is_read, ordinary);
        if is_read {
            prop_assert_eq!(Some(request), by_codec(version, &body));
        }
    }

    #[test]
    fn whatever_is_read_of_damaged_bytes_guard_and_codec_read_too(
        version in 3i16..=13, topics in topics(), at in any::<prop::sample::Index>(), byte: u8, cut: bool,
    ) {
        let mut bytes = encode(version, 1, None, &topics).to_vec();
        let at = at.index(bytes.len());
        if cut { bytes.truncate(at) } else { bytes[at] = byte }
        let body = Bytes::from(bytes);
        let mut request = Request::default();
        if request.read(version, &body) {
            prop_assert_eq!(Some(request), by_codec(version, &body));
        }
    }

    #[test]
    fn an_answer_is_written_as_the_codec_writes_it(
        version in 3i16..=13,
        topics in vec(("[a-z]{0,140}", any::<u128>(), vec((any::<i32>(), any::<i16>(), any::<i64>(), option::of("[a-z]{0,300}")), 0..4)), 0..4),
        faults in vec((any::<i32>(), "[a-z]{0,200}"), 0..3),
        nodes in vec((any::<i32>(), "[a-z]{0,200}", any::<i32>(), option::of("[a-z]{0,200}")), 0..3),
        throttle_ms: i32,
    ) {
        let (mut ours, mut outcomes, mut theirs) = (Vec::new(), Vec::new(), Vec::new());
        let mut leaders = leaders(nodes);
        for (name, id, partitions) in topics {
            let by_id = version >= TOPIC_ID_SINCE;
            let name = StrBytes::from_string(if by_id { String::new() } else { name });
            let id = if by_id { Uuid::from_u128(id) } else { Uuid::nil() };
            ours.push(Topic { name: name.clone(), id, partitions: partitions.len() });
            let mut answers = Vec::new();
            for (index, error_code, offset, message) in partitions {
                let error_message = message.map(StrBytes::from_string).filter(|_| version >= ERROR_MESSAGE_SINCE);
                let with_words = version >= ERROR_MESSAGE_SINCE;
                let faults = faults.iter().map(|(index, text)| (*index, StrBytes::from_string(text.clone())));
                let record_errors: Vec<_> = faults.filter(|_| with_words).collect();
                let their_errors = record_errors.iter().map(|(index, text)| {
                    BatchIndexAndErrorMessage::default()
                        .with_batch_index(*index)
                        .with_batch_index_error_message(Some(text.clone()))
                });
                let log_start_offset = if version >= LOG_START_OFFSET_SINCE { offset ^ 1 } else { -1 };
                let mut leader = LeaderIdAndEpoch::default();
                if error_code % 2 == 0 {
                    leaders.of.push((outcomes.len(), index & 7, index));
                    if version >= LEADER_HINTS_SINCE {
                        leader = leader.with_leader_id(BrokerId(index & 7)).with_leader_epoch(index);
                    }
                }
                answers.push(
                    PartitionProduceResponse::default()
                        .with_current_leader(leader)
                        .with_index(index)
                        .with_error_code(error_code)
                        .with_base_offset(offset)
                        .with_log_append_time_ms(!offset)
                        .with_log_start_offset(log_start_offset)
                        .with_record_errors(their_errors.collect())
                        .with_error_message(error_message.clone()),
                );
                outcomes.push(PartitionResponse {
                    index, error_code, base_offset: offset, log_append_time_ms: !offset, log_start_offset, error_message,
                    record_errors,
                });
            }
            theirs.push(
                TopicProduceResponse::default()
                    .with_name(TopicName(name))
                    .with_topic_id(id)
                    .with_partition_responses(answers),
            );
        }
        let (mut out, mut expected) = (BytesMut::new(), BytesMut::new());
        write_answer(version, &ours, &outcomes, &leaders, throttle_ms, &mut out);
        let nodes = leaders.nodes.iter().filter(|_| version >= LEADER_HINTS_SINCE).map(|node| {
            let endpoint = NodeEndpoint::default().with_node_id(BrokerId(node.id)).with_host(node.host.clone());
            endpoint.with_port(node.port).with_rack(node.rack.clone())
        });
        let theirs = ProduceResponse::default().with_responses(theirs).with_node_endpoints(nodes.collect()).with_throttle_time_ms(throttle_ms);
        theirs.encode(&mut expected, version).unwrap();
        prop_assert_eq!(out, expected);
    }
}
