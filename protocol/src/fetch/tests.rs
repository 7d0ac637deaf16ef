#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use bytes::BytesMut;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

use super::*;
use crate::extensions::fields::REMOVAL_OFFSET;
use crate::guard;
use crate::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic, ReplicaState};
use crate::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use crate::messages::{BrokerId, Decodable, Encodable, FetchResponse, ProducerId, TopicName};

fn name(name: &str) -> TopicName {
    TopicName(StrBytes::from_string(name.to_owned()))
}

/// A version, and a request of that version as the codec encodes it.
fn bodies() -> impl Strategy<Value = (i16, Bytes)> {
    let topics = vec(("[a-z.é]{0,140}", any::<u128>(), vec(any::<([i32; 4], [i64; 2])>(), 0..4)), 0..4);
    (4i16..=18, any::<[i32; 5]>(), option::of(any::<(i32, i64)>()), topics, "[a-z]{0,3}").prop_map(
        |(version, numbers, replica, topics, rack)| {
            let mut request = FetchRequest::default().with_max_wait_ms(numbers[0]).with_min_bytes(numbers[1]);
            (request.max_bytes, request.isolation_level) = (numbers[2], numbers[2] as i8);
            (request.session_id, request.session_epoch) = (numbers[3], numbers[4]);
            request.rack_id = StrBytes::from_string(rack);
            match replica {
                Some((id, epoch)) if version >= REPLICA_STATE_SINCE => {
                    request.replica_state =
                        ReplicaState::default().with_replica_id(BrokerId(id)).with_replica_epoch(epoch);
                }
                Some((id, _)) => request.replica_id = BrokerId(id),
                None => {}
            }
            for (topic, id, partitions) in topics {
                let partition = |(small, large): &([i32; 4], [i64; 2])| {
                    FetchPartition::default()
                        .with_partition(small[0])
                        .with_current_leader_epoch(small[1])
                        .with_last_fetched_epoch(if version >= FLEXIBLE_SINCE { small[2] } else { -1 })
                        .with_partition_max_bytes(small[3])
                        .with_fetch_offset(large[0])
                        .with_log_start_offset(large[1])
                };
                let (topic, id) = (name(&topic), Uuid::from_u128(id));
                if version >= SESSIONS_SINCE && id.as_u128() % 3 == 0 {
                    let forgotten = ForgottenTopic::default().with_topic(topic).with_topic_id(id);
                    let indexes = partitions.iter().map(|(small, _)| small[0]).collect();
                    request.forgotten_topics_data.push(forgotten.with_partitions(indexes));
                } else {
                    let topic = FetchTopic::default().with_topic(topic).with_topic_id(id);
                    request.topics.push(topic.with_partitions(partitions.iter().map(partition).collect()));
                }
            }
            let mut body = BytesMut::new();
            request.encode(&mut body, version).unwrap();
            (version, body.freeze())
        },
    )
}

fn by_codec(version: i16, body: &Bytes) -> Option<Request> {
    guard::check_request(1, version, body).ok()?;
    Some(Request::from_codec(version, FetchRequest::decode(&mut body.clone(), version).ok()?))
}

fn partitions() -> impl Strategy<Value = (PartitionHead, PartitionBody)> {
    let head = any::<(i32, i16, [i64; 3])>().prop_map(|(index, error_code, offsets)| {
        let [high_watermark, last_stable_offset, log_start_offset] = offsets;
        PartitionHead { index, error_code, high_watermark, last_stable_offset, log_start_offset }
    });
    let aborted = option::of(vec(any::<(i64, i64)>(), 0..3));
    let tags = (option::of((0..9, 0..9i64)), option::of((0..9, 0..9)), any::<bool>());
    let full = (aborted, option::of(0..9), 0..2 * SPLICE_MIN, tags).prop_map(
        |(aborted, preferred_replica, len, (diverging_epoch, current_leader, is_extended))| PartitionBody {
            aborted,
            preferred_replica,
            records: vec![len as u8; len].into(),
            diverging_epoch,
            current_leader,
            extensions: Vec::from_iter(is_extended.then_some((REMOVAL_OFFSET.tag, Bytes::from_static(b"offset")))),
        },
    );
    let empty = any::<bool>().prop_map(|lists| PartitionBody { aborted: lists.then(Vec::new), ..Default::default() });
    (head, prop_oneof![full, empty])
}

fn for_codec(version: i16, head: &PartitionHead, body: &PartitionBody) -> PartitionData {
    let aborted = |&(producer, first): &(i64, i64)| {
        AbortedTransaction::default().with_producer_id(ProducerId(producer)).with_first_offset(first)
    };
    let (epoch, end_offset) = body.diverging_epoch.unwrap_or((-1, -1));
    let (leader, leader_epoch) = body.current_leader.unwrap_or((-1, -1));
    PartitionData::default()
        .with_partition_index(head.index)
        .with_error_code(head.error_code)
        .with_high_watermark(head.high_watermark)
        .with_last_stable_offset(head.last_stable_offset)
        .with_log_start_offset(head.log_start_offset)
        .with_aborted_transactions(body.aborted.as_ref().map(|txns| txns.iter().map(aborted).collect()))
        .with_preferred_read_replica(BrokerId(body.preferred_replica.filter(|_| version >= RACK_SINCE).unwrap_or(-1)))
        .with_records(Some(body.records.clone()))
        .with_diverging_epoch(EpochEndOffset::default().with_epoch(epoch).with_end_offset(end_offset))
        .with_current_leader(
            LeaderIdAndEpoch::default().with_leader_id(BrokerId(leader)).with_leader_epoch(leader_epoch),
        )
        .with_unknown_tagged_fields(body.extensions.iter().cloned().collect())
}

proptest! {
    #[test]
    fn an_ordinary_request_is_read_as_the_codec_reads_it((version, body) in bodies()) {
        prop_assert_eq!(Request::read(version, &body), Some(by_codec(version, &body).unwrap()));
    }

    #[test]
    fn a_corrupt_request_is_read_as_the_codec_reads_it_or_left_to_the_guard(
        (version, body) in bodies(),
        changes in vec((any::<usize>(), prop_oneof![0u8..3, any::<u8>()]), 1..4),
        missing in prop_oneof![Just(0), 0usize..20],
    ) {
        let mut body = body.to_vec();
        for (at, byte) in changes {
            let at = at % body.len();
            body[at] = byte;
        }
        body.truncate(body.len().saturating_sub(missing));
        let body = Bytes::from(body);
        if let Some(request) = Request::read(version, &body) {
            prop_assert_eq!(Some(request), by_codec(version, &body));
        }
    }

    #[test]
    fn a_response_is_written_as_the_codec_writes_it(
        version in 4i16..=18,
        (throttle_time_ms, error_code, session_id) in any::<(i32, i16, i32)>(),
        topics in vec(("[a-z.é]{0,140}", any::<u128>(), vec(partitions(), 0..4)), 0..4),
        has_node in any::<bool>(),
        reads_synced_offset in any::<bool>(),
    ) {
        let mut expected = FetchResponse::default().with_throttle_time_ms(throttle_time_ms).with_error_code(error_code);
        expected.session_id = if version >= SESSIONS_SINCE { session_id } else { 0 };
        let head = ResponseHead { throttle_time_ms, error_code, session_id, reads_synced_offset };
        let mut writer = ResponseWriter::new(version, head, topics.len(), 0);
        for (topic, id, partitions) in topics {
            let (id, data) = (Uuid::from_u128(id), partitions.iter().map(|(head, body)| for_codec(version, head, body)));
            let named = FetchableTopicResponse::default().with_topic(name(&topic)).with_topic_id(id);
            expected.responses.push(named.with_partitions(data.collect()));
            writer.topic(&topic, id, partitions.len());
            for (head, body) in partitions {
                let lists = body.aborted.is_some();
                if body == (PartitionBody { aborted: lists.then(Vec::new), ..Default::default() }) {
                    writer.empty_partition(&head, lists);
                } else {
                    writer.partition(&head, body);
                }
            }
        }
        let host = StrBytes::from_static_str("host");
        let nodes = Vec::from_iter(has_node.then(|| Node { id: 1, host: host.clone(), port: 2, rack: None }));
        if has_node && version >= LEADER_HINTS_SINCE {
            expected.node_endpoints.push(NodeEndpoint::default().with_node_id(BrokerId(1)).with_host(host).with_port(2));
        } else if reads_synced_offset && version >= FLEXIBLE_SINCE {
            expected = expected.with_field(fields::READS_SYNCED_OFFSET, ());
        }
        let mut bytes = BytesMut::new();
        expected.encode(&mut bytes, version).unwrap();
        let (parts, len) = writer.finish(&nodes);
        prop_assert_eq!((parts.concat(), len), (bytes.to_vec(), bytes.len()));
    }
}

#[test]
fn large_records_are_not_copied() {
    let records = Bytes::from(vec![7; SPLICE_MIN]);
    let head = PartitionHead { index: 0, error_code: 0, high_watermark: 1, last_stable_offset: 1, log_start_offset: 0 };
    let mut writer = ResponseWriter::new(17, ResponseHead::default(), 1, 1);
    writer.topic("", Uuid::nil(), 1);
    writer.partition(&head, PartitionBody { records: records.clone(), ..Default::default() });
    assert_eq!(writer.finish(&[]).0[1].as_ptr(), records.as_ptr());
}

#[test]
fn synced_offset_is_never_above_the_fetch_offset_and_a_malformed_one_proves_nothing() {
    let fetch = FetchPartition::default().with_fetch_offset(10);
    let reported = |offset: i64| synced_offset(&fetch.clone().with_field(fields::SYNCED_OFFSET, offset));
    assert_eq!([synced_offset(&fetch), reported(4), reported(11), reported(-5)], [10, 4, 10, 0]);
    assert_eq!(synced_offset(&fetch.with_unknown_tagged_field(fields::SYNCED_OFFSET.tag, Bytes::new())), 0);
}
