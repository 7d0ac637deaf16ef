//! Frames, the guard and the codecs. An input is a mode byte, the API key, the version, and the body.

mod codecs;

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::frame::{Next, Splitter, parse_header};
use jackdaw_protocol::guard::shape::{Field, Holds};
use jackdaw_protocol::messages::{self, FetchRequest, ProduceRequest, Request};
use jackdaw_protocol::wire::Writer;
use jackdaw_protocol::{fetch, guard, produce};

const REQUEST: u8 = 0;
const RESPONSE: u8 = 1;
/// The rest of the input is the byte stream of a connection.
const STREAM: u8 = 2;

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![vec![STREAM, 0, 0, 0, 15, 0, 18, 0, 3, 0, 0, 0, 1, 0, 1, b'c', 1, 0, 1, 0]];
    for api in guard::apis() {
        for (mode, message) in [(REQUEST, &api.request), (RESPONSE, &api.response)] {
            for version in message.oldest..=message.newest {
                for is_full in [false, true] {
                    let sample = Sample { version, is_flexible: version >= message.flexible, is_full };
                    let mut out = Writer::new(sample.is_flexible);
                    out.i8(mode as i8);
                    out.i16(api.key);
                    out.i8(version as i8);
                    sample.structure(message.fields, &mut out);
                    seeds.push(out.finish());
                }
            }
        }
    }
    seeds
}

/// Writes a body with one element in each array.
struct Sample {
    version: i16,
    is_flexible: bool,
    /// Whether tagged fields and nullable strings are present.
    is_full: bool,
}

impl Sample {
    fn structure(&self, fields: &[Field], out: &mut Writer) {
        let mut tagged = Vec::new();
        for field in fields.iter().filter(|field| field.is_in(self.version)) {
            if field.tag < 0 {
                self.value(field, out);
            } else if self.is_full {
                let mut content = Writer::new(true);
                self.value(field, &mut content);
                tagged.push((field.tag as u32, content.finish()));
            }
        }
        if self.is_flexible {
            tagged.sort();
            out.tags(&tagged.iter().map(|(tag, content)| (*tag, &content[..])).collect::<Vec<_>>());
        }
    }

    fn value(&self, field: &Field, out: &mut Writer) {
        let is_nullable = field.is_nullable(self.version);
        match field.holds {
            Holds::Scalars(_) | Holds::Strings | Holds::Array { .. } => out.count(Some(1)),
            Holds::Object(_) if is_nullable => out.i8(1),
            _ => {}
        }
        match field.holds {
            Holds::Scalar(scalar) | Holds::Scalars(scalar) => (0..scalar.width()).for_each(|_| out.i8(1)),
            Holds::String if is_nullable && !self.is_full => out.nullable_string(None),
            Holds::String | Holds::Strings => out.string("aé"),
            Holds::Bytes => out.bytes(b"xy"),
            Holds::Object(fields) | Holds::Array { fields, .. } => self.structure(fields, out),
        }
    }
}

pub(crate) fn run(input: &[u8]) {
    let &[mode, high, low, version, ref body @ ..] = input else { return };
    let (key, version, body) = (i16::from_be_bytes([high, low]), version.into(), Bytes::copy_from_slice(body));
    match mode {
        REQUEST => check_request(key, version, body),
        RESPONSE => match guard::check_response(key, version, &body) {
            Ok(()) => codecs::of(key)[1](body, version),
            Err(error) => drop(error.to_string()),
        },
        STREAM => {
            let mut stream = BytesMut::from(&input[1..]);
            while let Ok(Next::Frame(frame)) = Splitter::new(4096).next(&mut stream) {
                _ = parse_header(frame, messages::is_flexible);
            }
        }
        _ => {}
    }
}

fn check_request(key: i16, version: i16, body: Bytes) {
    match key {
        ProduceRequest::KEY if version <= *messages::request_versions::<ProduceRequest>().end() => {
            compare_produce(version, &body);
        }
        FetchRequest::KEY if version <= *messages::request_versions::<FetchRequest>().end() => {
            compare_fetch(version, &body);
        }
        _ => {}
    }
    match guard::readable_request(key, version, body) {
        Ok(body) => codecs::of(key)[0](body, version),
        Err(error) => drop(error.to_string()),
    }
}

fn guarded<R: Request>(version: i16, body: Bytes) -> R {
    guard::check_request(R::KEY, version, &body).expect("the guard accepts what the fast path accepts");
    codecs::decoded(body, version)
}

fn compare_produce(version: i16, body: &Bytes) {
    let mut fast = produce::Request::default();
    if !fast.read(version, body) {
        return;
    }
    let body = if version < produce::BATCHES_SINCE { produce::with_current_fields(body) } else { body.clone() };
    let slow: ProduceRequest = guarded(version.max(produce::BATCHES_SINCE), body);
    let mut expected = produce::Request { acks: slow.acks, timeout_ms: slow.timeout_ms, ..Default::default() };
    expected.transactional_id = slow.transactional_id.map(|id| id.0);
    for topic in slow.topic_data {
        let partitions = topic.partition_data.into_iter();
        expected.topics.push(produce::Topic { name: topic.name.0, id: topic.topic_id, partitions: partitions.len() });
        expected.data.extend(partitions.map(|data| produce::Data { index: data.index, records: data.records }));
    }
    assert_eq!(fast, expected);
}

fn compare_fetch(version: i16, body: &Bytes) {
    let body = if version < fetch::BATCHES_SINCE { fetch::with_current_fields(version, body) } else { body.clone() };
    let version = version.max(fetch::BATCHES_SINCE);
    if let Some(fast) = fetch::Request::read(version, &body) {
        assert_eq!(fast, fetch::Request::from_codec(version, guarded(version, body)));
    }
}
