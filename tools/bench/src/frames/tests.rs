use jackdaw_protocol::messages::fetch_response::{FetchableTopicResponse, PartitionData};
use jackdaw_protocol::messages::{Decodable, FetchResponse, RequestHeader};
use uuid::Uuid;

use super::*;

fn topic() -> Topic {
    Topic { name: "orders".to_owned(), id: Uuid::from_u128(7), partitions: 1, replication_factor: 1 }
}

#[test]
fn fetch_answers_of_every_version_are_understood() {
    for version in 4..=18 {
        let part = PartitionData::default()
            .with_high_watermark(9)
            .with_aborted_transactions(Some(vec![]))
            .with_records(Some(Bytes::from_static(b"records")));
        let from = FetchableTopicResponse::default()
            .with_topic(if version < 13 {
                TopicName(StrBytes::from_static_str("orders"))
            } else {
                TopicName::default()
            })
            .with_topic_id(if version < 13 { Uuid::nil() } else { Uuid::from_u128(7) })
            .with_partitions(vec![part]);
        let mut out = BytesMut::new();
        ResponseHeader::default().encode(&mut out, FetchResponse::header_version(version)).unwrap();
        FetchResponse::default().with_responses(vec![from]).encode(&mut out, version).unwrap();
        let answer = fetched(&out, version).unwrap();
        assert_eq!((answer.error_code, answer.high_watermark, answer.records), (0, 9, &b"records"[..]), "{version}");
        assert!(fetched(&out[..30], version).is_err());
    }
}

#[test]
fn a_replayed_produce_request_decodes_with_its_own_correlation_id() {
    for (version, size) in (3..=13).flat_map(|version| [(version, 70), (version, 40_000)]) {
        let batch = Bytes::from(vec![b'x'; size]);
        let template = Template::produce(&topic(), 3, &batch, 1, version).unwrap();
        let mut out = Outgoing::default();
        template.put(77, &mut out);
        let mut frame: BytesMut = out.joined[..].into();
        out.parts.iter().for_each(|part| frame.extend_from_slice(part));
        let mut frame = frame.freeze().slice(4..);
        let header = RequestHeader::decode(&mut frame, ProduceRequest::header_version(version)).unwrap();
        let request = ProduceRequest::decode(&mut frame, version).unwrap();
        assert_eq!((header.correlation_id, frame.len()), (77, 0));
        let part = &request.topic_data[0].partition_data[0];
        assert_eq!((part.index, part.records.as_ref().unwrap().len()), (3, size));
    }
}

#[test]
fn the_offset_of_a_fetch_request_is_patched_in_place() {
    for version in 4..=18 {
        let template = Template::fetch(&topic(), 1, 1 << 20, 500, version).unwrap();
        let mut out = Vec::new();
        template.put(5, 123_456_789_012, &mut out);
        let mut frame = Bytes::from(out).slice(4..);
        let header = RequestHeader::decode(&mut frame, FetchRequest::header_version(version)).unwrap();
        let request = FetchRequest::decode(&mut frame, version).unwrap();
        assert_eq!(header.correlation_id, 5);
        assert_eq!(request.topics[0].partitions[0].fetch_offset, 123_456_789_012);
    }
}
