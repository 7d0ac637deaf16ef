//! Requests encoded once and replayed: the bytes that change from one to the next lie at known places.

use bytes::{Bytes, BytesMut};
use jackdaw_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use jackdaw_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use jackdaw_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use jackdaw_protocol::messages::{
    BrokerId, Encodable, FetchRequest, HeaderVersion, ProduceRequest, ProduceResponse, ResponseHeader, StrBytes,
    TopicName,
};
use jackdaw_protocol::wire::{Reader, WireError};

use crate::BenchError;
use crate::topic::Topic;
use crate::wire::{encode, refuse};

/// Where the correlation id stands in a request on the wire: after its length, API key and version.
const CORRELATION_AT: usize = 8;
/// Above this, a frame's records are shared with the socket write instead of copied into a joint buffer.
const SHARE_ABOVE: usize = 16 << 10;

/// Bytes on their way to one socket: small frames joined in one buffer, large ones as slices.
#[derive(Default)]
pub(crate) struct Outgoing {
    pub(crate) joined: Vec<u8>,
    pub(crate) sent: usize,
    pub(crate) parts: std::collections::VecDeque<Bytes>,
}

impl Outgoing {
    pub(crate) fn is_empty(&self) -> bool {
        self.joined.is_empty() && self.parts.is_empty()
    }
}

/// One encoded request: what stands before the records, the records, and what follows them.
#[derive(Clone)]
pub(crate) struct Template {
    head: Vec<u8>,
    records: Bytes,
    tail: Bytes,
}

impl Template {
    /// A Produce request of one batch to one partition.
    pub(crate) fn produce(
        topic: &Topic,
        partition: i32,
        batch: &Bytes,
        acks: i16,
        version: i16,
    ) -> Result<Self, BenchError> {
        let data = PartitionProduceData::default().with_index(partition).with_records(Some(batch.clone()));
        let to = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_string(topic.name.clone())))
            .with_topic_id(topic.id)
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(acks).with_timeout_ms(30_000).with_topic_data(vec![to]);
        let frame = encode(&request, version, 0)?.freeze();
        let at = frame.windows(batch.len()).position(|window| window == &batch[..]);
        let at = at.ok_or_else(|| malformed("the generated request", "its batch is missing"))?;
        Ok(Self { head: frame[..at].to_vec(), records: batch.clone(), tail: frame.slice(at + batch.len()..) })
    }

    /// A Fetch request for one partition, outside any session.
    pub(crate) fn fetch(
        topic: &Topic,
        partition: i32,
        max_bytes: i32,
        max_wait_ms: i32,
        version: i16,
    ) -> Result<FetchTemplate, BenchError> {
        let encode_at = |offset: i64| {
            let part = FetchPartition::default()
                .with_partition(partition)
                .with_fetch_offset(offset)
                .with_partition_max_bytes(max_bytes);
            let from = FetchTopic::default()
                .with_topic(TopicName(StrBytes::from_string(topic.name.clone())))
                .with_topic_id(topic.id)
                .with_partitions(vec![part]);
            let request = FetchRequest::default()
                .with_replica_id(BrokerId(-1))
                .with_max_wait_ms(max_wait_ms)
                .with_min_bytes(1)
                .with_max_bytes(max_bytes)
                .with_session_epoch(-1)
                .with_topics(vec![from]);
            encode(&request, version, 0)
        };
        let (zeros, ones) = (encode_at(0)?, encode_at(-1)?);
        let offset_at = first_difference(&zeros, &ones, "the generated Fetch request")?;
        Ok(FetchTemplate { frame: zeros.to_vec(), offset_at })
    }

    /// Appends this request, with that correlation id, to what goes out.
    pub(crate) fn put(&self, correlation_id: i32, out: &mut Outgoing) {
        let id = correlation_id.to_be_bytes();
        if self.records.len() > SHARE_ABOVE {
            let mut head = BytesMut::from(&self.head[..]);
            head[CORRELATION_AT..CORRELATION_AT + 4].copy_from_slice(&id);
            out.parts.push_back(head.freeze());
            out.parts.push_back(self.records.clone());
            if !self.tail.is_empty() {
                out.parts.push_back(self.tail.clone());
            }
            return;
        }
        let start = out.joined.len();
        out.joined.extend_from_slice(&self.head);
        out.joined[start + CORRELATION_AT..start + CORRELATION_AT + 4].copy_from_slice(&id);
        out.joined.extend_from_slice(&self.records);
        out.joined.extend_from_slice(&self.tail);
    }
}

/// An encoded Fetch request whose offset is filled in at each use.
#[derive(Clone)]
pub(crate) struct FetchTemplate {
    frame: Vec<u8>,
    offset_at: usize,
}

impl FetchTemplate {
    pub(crate) fn put(&self, correlation_id: i32, offset: i64, out: &mut Vec<u8>) {
        let start = out.len();
        out.extend_from_slice(&self.frame);
        let frame = &mut out[start..];
        frame[CORRELATION_AT..CORRELATION_AT + 4].copy_from_slice(&correlation_id.to_be_bytes());
        frame[self.offset_at..self.offset_at + 8].copy_from_slice(&offset.to_be_bytes());
    }
}

/// Where the error code stands in the answer to a Produce of one partition, counted from the correlation id.
pub(crate) fn produce_error_at(topic: &Topic, version: i16) -> Result<usize, BenchError> {
    let encode_with = |code: i16| {
        let part = PartitionProduceResponse::default().with_error_code(code);
        let to = TopicProduceResponse::default()
            .with_name(TopicName(StrBytes::from_string(topic.name.clone())))
            .with_topic_id(topic.id)
            .with_partition_responses(vec![part]);
        let response = ProduceResponse::default().with_responses(vec![to]);
        let mut out = BytesMut::new();
        ResponseHeader::default()
            .encode(&mut out, ProduceResponse::header_version(version))
            .and_then(|()| response.encode(&mut out, version))
            .map_err(|error| malformed("the generated Produce response", &error.to_string()))?;
        Ok::<_, BenchError>(out)
    };
    first_difference(&encode_with(0)?, &encode_with(-1)?, "the generated Produce response")
}

/// Checks the error code of a Produce response, at the position from [`produce_error_at`].
pub(crate) fn check_produced(response: &[u8], error_at: usize) -> Result<(), BenchError> {
    let code = response.get(error_at..).and_then(|rest| rest.first_chunk::<2>());
    let code = code.ok_or_else(|| BenchError::Malformed {
        what: "Produce response",
        why: format!("it has {} bytes, too few for an error code", response.len()),
    })?;
    refuse("Produce", i16::from_be_bytes(*code), None)
}

fn first_difference(one: &[u8], other: &[u8], what: &'static str) -> Result<usize, BenchError> {
    one.iter().zip(other).position(|(a, b)| a != b).ok_or_else(|| malformed(what, "a field is missing"))
}

fn malformed(what: &'static str, why: &str) -> BenchError {
    BenchError::Malformed { what, why: why.to_owned() }
}

/// What matters in the answer to a Fetch of one partition.
pub(crate) struct Fetched<'a> {
    pub(crate) error_code: i16,
    pub(crate) high_watermark: i64,
    pub(crate) records: &'a [u8],
}

/// Reads the answer to a Fetch of one topic and one partition, from its correlation id on.
pub(crate) fn fetched(answer: &[u8], version: i16) -> Result<Fetched<'_>, BenchError> {
    let mut input = Reader::new(answer);
    input.set_flexible(version >= 12);
    fetched_fields(&mut input, version).map_err(|error| malformed("Fetch response", &error.to_string()))
}

fn fetched_fields<'a>(input: &mut Reader<'a>, version: i16) -> Result<Fetched<'a>, WireError> {
    input.i32("correlation id")?;
    input.tags(|_, _| {})?;
    input.i32("throttle time")?;
    if version >= 7 {
        let error_code = input.i16("error code")?;
        input.i32("session id")?;
        if error_code != 0 {
            return Ok(Fetched { error_code, high_watermark: -1, records: &[] });
        }
    }
    if input.count(1, "topics")?.unwrap_or(0) == 0 {
        return Ok(Fetched { error_code: 0, high_watermark: -1, records: &[] });
    }
    if version >= 13 {
        input.take(16, "topic id")?;
    } else {
        input.string("topic")?;
    }
    input.count(1, "partitions")?;
    input.i32("partition")?;
    let error_code = input.i16("error code")?;
    let high_watermark = input.i64("high watermark")?;
    input.i64("last stable offset")?;
    if version >= 5 {
        input.i64("log start offset")?;
    }
    for _ in 0..input.count(16, "aborted transactions")?.unwrap_or(0) {
        input.take(16, "aborted transaction")?;
        input.tags(|_, _| {})?;
    }
    if version >= 11 {
        input.i32("preferred read replica")?;
    }
    let length = input.count(1, "records")?.unwrap_or(0);
    Ok(Fetched { error_code, high_watermark, records: input.take(length, "records")? })
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
mod tests;
