//! Fetch by hand, versions 0 to 18. A client without a session names all its partitions in every request, and every
//! response lists them, so the cost for each partition matters.
//!
//! As in [`crate::produce`], a request of the ordinary shape is checked and read in one pass; any other is left to
//! [`crate::guard`] and the codec. The tests compare both directions with the codec.

use bytes::{BufMut, Bytes};
use uuid::Uuid;

use crate::extensions::fields::{self, Extended};
use crate::messages::fetch_request::FetchPartition;
use crate::messages::{FetchRequest, StrBytes};
use crate::produce::{Node, Reader, Topic, put_count, put_no_tags, put_nodes, put_string};
use crate::splice::SPLICE_MIN;
use crate::wire::put_varint;

const THROTTLE_TIME_SINCE: i16 = 1;
/// From this version on, a request limits the whole response, whose first message may exceed all limits (KIP-74).
pub const MAX_BYTES_SINCE: i16 = 3;
/// From this version on, a response has batches instead of message sets, and the fields for transactions.
pub const BATCHES_SINCE: i16 = 4;
const LOG_START_OFFSET_SINCE: i16 = 5;
const SESSIONS_SINCE: i16 = 7;
const LEADER_EPOCH_SINCE: i16 = 9;
/// From this version on, a request names the client's rack, and a response may name a preferred replica (KIP-392).
pub const RACK_SINCE: i16 = 11;
/// From this version on, messages have tagged fields.
pub const FLEXIBLE_SINCE: i16 = 12;
/// From this version on, topics are named by id.
pub const TOPIC_ID_SINCE: i16 = 13;
const REPLICA_STATE_SINCE: i16 = 15;
/// From this version on, a response can name the current leader and its endpoint (KIP-951).
pub const LEADER_HINTS_SINCE: i16 = 16;

/// A larger body is left to the guard, which bounds the number of its elements.
const ORDINARY_BYTES: usize = crate::guard::MAX_ELEMENTS;
/// The shortest encoding of a partition in a request.
const MIN_PARTITION_BYTES: usize = 16;
/// The longest encoding of a partition without records, aborted transactions and tagged fields.
const EMPTY_PARTITION_BYTES: usize = 42;

/// One partition of a request. A field that the version lacks is -1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionRequest {
    /// Partition index.
    pub index: i32,
    /// The leader epoch that the client knows.
    pub current_leader_epoch: i32,
    /// The first offset to return.
    pub fetch_offset: i64,
    /// The offset below which a follower has synced its log. It is the fetch offset, unless the follower reports a lower one.
    pub synced_offset: i64,
    /// The leader epoch of the last record that the client has.
    pub last_fetched_epoch: i32,
    /// A follower's log start offset.
    pub log_start_offset: i64,
    /// The limit for this partition's records.
    pub max_bytes: i32,
}

/// A Fetch request.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// The follower's broker id; negative for a consumer.
    pub replica_id: i32,
    /// The follower's broker epoch; -1 if it is not given.
    pub replica_epoch: i64,
    /// How long the response may wait for `min_bytes`.
    pub max_wait_ms: i32,
    /// The bytes of records to wait for.
    pub min_bytes: i32,
    /// The limit for all records of the response.
    pub max_bytes: i32,
    /// 1 for read_committed.
    pub isolation_level: i8,
    /// 0 without a session.
    pub session_id: i32,
    /// 0 requests a new session, -1 none.
    pub session_epoch: i32,
    /// In the order of the request.
    pub topics: Vec<Topic>,
    /// Of all topics, in the order of the request.
    pub partitions: Vec<PartitionRequest>,
    /// The topics of `forgotten`.
    pub forgotten_topics: Vec<Topic>,
    /// The indexes of the partitions to remove from the session.
    pub forgotten: Vec<i32>,
    /// The client's rack, or empty.
    pub rack: StrBytes,
    /// The request has [`fields::IS_SYNC_REPORT`].
    pub is_sync_report: bool,
}

fn int32(reader: &mut Reader<'_>) -> Option<i32> {
    reader.take().map(i32::from_be_bytes)
}

fn int64(reader: &mut Reader<'_>) -> Option<i64> {
    reader.take().map(i64::from_be_bytes)
}

/// Reads a topic up to its partitions.
fn topic(version: i16, reader: &mut Reader<'_>) -> Option<Topic> {
    let (name, id) = if version >= TOPIC_ID_SINCE {
        (StrBytes::new(), Uuid::from_bytes(reader.take()?))
    } else {
        (reader.string()?, Uuid::nil())
    };
    Some(Topic { name, id, partitions: reader.count()? })
}

#[inline]
fn partition(version: i16, reader: &mut Reader<'_>) -> Option<PartitionRequest> {
    let index = int32(reader)?;
    let current_leader_epoch = if version >= LEADER_EPOCH_SINCE { int32(reader)? } else { -1 };
    let fetch_offset = int64(reader)?;
    let partition = PartitionRequest {
        index,
        current_leader_epoch,
        fetch_offset,
        synced_offset: fetch_offset,
        last_fetched_epoch: if version >= FLEXIBLE_SINCE { int32(reader)? } else { -1 },
        log_start_offset: if version >= LOG_START_OFFSET_SINCE { int64(reader)? } else { -1 },
        max_bytes: int32(reader)?,
    };
    reader.no_tags()?;
    Some(partition)
}

/// A malformed field proves no sync.
fn synced_offset(partition: &FetchPartition) -> i64 {
    if !partition.has_field(fields::SYNCED_OFFSET) {
        return partition.fetch_offset;
    }
    partition.field(fields::SYNCED_OFFSET).unwrap_or(0).max(0).min(partition.fetch_offset)
}

/// A request body of version 0 to 3 as one of version 4, without a response limit if it has none, and read_uncommitted.
pub fn with_current_fields(version: i16, body: &[u8]) -> Bytes {
    let (at, missing): (usize, &[u8]) =
        if version >= MAX_BYTES_SINCE { (16, &[0]) } else { (12, &[0x7f, 0xff, 0xff, 0xff, 0]) };
    // A body that ends before that stays too short.
    let Some((head, topics)) = body.split_at_checked(at) else { return Bytes::copy_from_slice(body) };
    [head, missing, topics].concat().into()
}

impl Request {
    /// Reads a body of version 4 or later, if it has the ordinary shape. Bytes after the last field are ignored, as the guard ignores them.
    pub fn read(version: i16, body: &Bytes) -> Option<Request> {
        if body.len() > ORDINARY_BYTES {
            return None;
        }
        let reader = &mut Reader { body, at: 0, flexible: version >= FLEXIBLE_SINCE };
        let mut request = Request {
            replica_id: if version < REPLICA_STATE_SINCE { int32(reader)? } else { -1 },
            replica_epoch: -1,
            max_wait_ms: int32(reader)?,
            min_bytes: int32(reader)?,
            max_bytes: int32(reader)?,
            isolation_level: i8::from_be_bytes(reader.take()?),
            session_id: if version >= SESSIONS_SINCE { int32(reader)? } else { 0 },
            session_epoch: if version >= SESSIONS_SINCE { int32(reader)? } else { -1 },
            partitions: Vec::with_capacity(body.len() / MIN_PARTITION_BYTES / 2),
            ..Request::default()
        };
        for _ in 0..reader.count()? {
            let topic = topic(version, reader)?;
            for _ in 0..topic.partitions {
                request.partitions.push(partition(version, reader)?);
            }
            reader.no_tags()?;
            request.topics.push(topic);
        }
        for _ in 0..if version >= SESSIONS_SINCE { reader.count()? } else { 0 } {
            let topic = topic(version, reader)?;
            for _ in 0..topic.partitions {
                request.forgotten.push(int32(reader)?);
            }
            reader.no_tags()?;
            request.forgotten_topics.push(topic);
        }
        if version >= RACK_SINCE {
            request.rack = reader.string()?;
        }
        // A follower's request has one tagged field, number 1, of 13 bytes.
        if version >= REPLICA_STATE_SINCE && body.get(reader.at..)?.starts_with(&[1, 1, 13]) {
            reader.at += 3;
            (request.replica_id, request.replica_epoch) = (int32(reader)?, int64(reader)?);
        }
        reader.no_tags()?;
        Some(request)
    }

    /// Converts what the codec has decoded.
    pub fn from_codec(version: i16, decoded: FetchRequest) -> Request {
        let (replica_id, replica_epoch) = if version >= REPLICA_STATE_SINCE {
            (decoded.replica_state.replica_id.0, decoded.replica_state.replica_epoch)
        } else {
            (decoded.replica_id.0, -1)
        };
        let mut request = Request {
            replica_id,
            replica_epoch,
            is_sync_report: decoded.has_field(fields::IS_SYNC_REPORT),
            max_wait_ms: decoded.max_wait_ms,
            min_bytes: decoded.min_bytes,
            max_bytes: decoded.max_bytes,
            isolation_level: decoded.isolation_level,
            session_id: if version >= SESSIONS_SINCE { decoded.session_id } else { 0 },
            session_epoch: if version >= SESSIONS_SINCE { decoded.session_epoch } else { -1 },
            rack: if version >= RACK_SINCE { decoded.rack_id } else { StrBytes::new() },
            ..Request::default()
        };
        for topic in decoded.topics {
            request.topics.push(Topic { name: topic.topic.0, id: topic.topic_id, partitions: topic.partitions.len() });
            request.partitions.extend(topic.partitions.iter().map(|partition| PartitionRequest {
                index: partition.partition,
                current_leader_epoch: partition.current_leader_epoch,
                fetch_offset: partition.fetch_offset,
                synced_offset: synced_offset(partition),
                last_fetched_epoch: partition.last_fetched_epoch,
                log_start_offset: partition.log_start_offset,
                max_bytes: partition.partition_max_bytes,
            }));
        }
        for topic in decoded.forgotten_topics_data {
            let partitions = topic.partitions.len();
            request.forgotten_topics.push(Topic { name: topic.topic.0, id: topic.topic_id, partitions });
            request.forgotten.extend(topic.partitions);
        }
        request
    }
}

/// The fields that every partition of a response has. The offsets are -1 with an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionHead {
    /// Partition index.
    pub index: i32,
    /// Kafka's error code, 0 for none.
    pub error_code: i16,
    /// The high watermark.
    pub high_watermark: i64,
    /// The last stable offset.
    pub last_stable_offset: i64,
    /// The log start offset.
    pub log_start_offset: i64,
}

/// The other fields of a partition of a response. Those that the version lacks are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionBody {
    /// The producer id and first offset of each aborted transaction; `None` is encoded as null.
    pub aborted: Option<Vec<(i64, i64)>>,
    /// The replica that the consumer should read from.
    pub preferred_replica: Option<i32>,
    /// Whole record batches, or a message set below version 4.
    pub records: Bytes,
    /// The leader epoch and end offset at which the client's log diverges.
    pub diverging_epoch: Option<(i32, i64)>,
    /// The leader's id and epoch.
    pub current_leader: Option<(i32, i32)>,
    /// Tagged fields of [`crate::extensions`], in ascending order of their tags.
    pub extensions: Vec<(i32, Bytes)>,
}

/// The fields of a response other than its topics and endpoints.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ResponseHead {
    /// How long the client has to wait before its next request.
    pub throttle_time_ms: i32,
    /// An error of the session, 0 for none.
    pub error_code: i16,
    /// 0 without a session.
    pub session_id: i32,
    /// Whether to send [`fields::READS_SYNCED_OFFSET`]. A response that names new leaders leaves it out.
    pub reads_synced_offset: bool,
}

/// Encodes the body of a response around its records, which are not copied. The caller writes as many topics and
/// partitions as it announces.
pub struct ResponseWriter {
    version: i16,
    reads_synced_offset: bool,
    is_in_topic: bool,
    bytes: Vec<u8>,
    /// Records, each with the position in `bytes` that it precedes.
    spliced: Vec<(usize, Bytes)>,
}

impl ResponseWriter {
    /// Begins a response of `topics` topics. `partitions` is their total, for the size of the buffer.
    pub fn new(version: i16, head: ResponseHead, topics: usize, partitions: usize) -> ResponseWriter {
        let mut bytes = Vec::with_capacity(SPLICE_MIN + 32 * topics + EMPTY_PARTITION_BYTES * partitions);
        if version >= THROTTLE_TIME_SINCE {
            bytes.put_i32(head.throttle_time_ms);
        }
        if version >= SESSIONS_SINCE {
            bytes.put_i16(head.error_code);
            bytes.put_i32(head.session_id);
        }
        put_count(topics, version >= FLEXIBLE_SINCE, &mut bytes);
        let reads_synced_offset = head.reads_synced_offset;
        ResponseWriter { version, reads_synced_offset, is_in_topic: false, bytes, spliced: Vec::new() }
    }

    /// Begins a topic, by name or by id as the version requires.
    pub fn topic(&mut self, name: &str, id: Uuid, partitions: usize) {
        let flexible = self.version >= FLEXIBLE_SINCE;
        if std::mem::replace(&mut self.is_in_topic, true) {
            put_no_tags(flexible, &mut self.bytes);
        }
        if self.version >= TOPIC_ID_SINCE {
            self.bytes.extend_from_slice(id.as_bytes());
        } else {
            put_string(name, flexible, &mut self.bytes);
        }
        put_count(partitions, flexible, &mut self.bytes);
    }

    #[inline]
    fn head(&mut self, head: &PartitionHead) {
        let mut fixed = [0; 30];
        fixed[..4].copy_from_slice(&head.index.to_be_bytes());
        fixed[4..6].copy_from_slice(&head.error_code.to_be_bytes());
        fixed[6..14].copy_from_slice(&head.high_watermark.to_be_bytes());
        fixed[14..22].copy_from_slice(&head.last_stable_offset.to_be_bytes());
        fixed[22..].copy_from_slice(&head.log_start_offset.to_be_bytes());
        self.bytes.extend_from_slice(&fixed);
        if self.version < LOG_START_OFFSET_SINCE {
            let absent = if self.version < BATCHES_SINCE { 2 } else { 1 };
            self.bytes.truncate(self.bytes.len() - absent * size_of::<i64>());
        }
    }

    /// Writes a partition that has only a head. Its list of aborted transactions is empty if `lists_aborted`, else null.
    #[inline]
    pub fn empty_partition(&mut self, head: &PartitionHead, lists_aborted: bool) {
        self.head(head);
        if self.version >= FLEXIBLE_SINCE {
            // No preferred replica, no records, no tagged fields.
            self.bytes.extend_from_slice(&[u8::from(lists_aborted), 0xff, 0xff, 0xff, 0xff, 1, 0]);
            return;
        }
        if self.version >= BATCHES_SINCE {
            self.bytes.extend_from_slice(&[if lists_aborted { 0 } else { 0xff }; 4]);
        }
        if self.version >= RACK_SINCE {
            self.bytes.extend_from_slice(&[0xff; 4]);
        }
        self.bytes.extend_from_slice(&[0; 4]);
    }

    /// Writes a partition.
    pub fn partition(&mut self, head: &PartitionHead, body: PartitionBody) {
        self.head(head);
        let (flexible, out) = (self.version >= FLEXIBLE_SINCE, &mut self.bytes);
        match &body.aborted {
            Some(aborted) => put_count(aborted.len(), flexible, out),
            None if flexible => out.put_u8(0),
            None if self.version < BATCHES_SINCE => {}
            None => out.put_i32(-1),
        }
        for (producer_id, first_offset) in body.aborted.iter().flatten() {
            out.put_i64(*producer_id);
            out.put_i64(*first_offset);
            put_no_tags(flexible, out);
        }
        if self.version >= RACK_SINCE {
            out.put_i32(body.preferred_replica.unwrap_or(-1));
        }
        put_count(body.records.len(), flexible, out);
        if body.records.len() >= SPLICE_MIN {
            self.spliced.push((out.len(), body.records));
        } else {
            out.extend_from_slice(&body.records);
        }
        if !flexible {
            return;
        }
        let known = usize::from(body.diverging_epoch.is_some()) + usize::from(body.current_leader.is_some());
        put_varint(known + body.extensions.len(), out);
        if let Some((epoch, end_offset)) = body.diverging_epoch {
            out.put_slice(&[0, 13]);
            out.put_i32(epoch);
            out.put_i64(end_offset);
            out.put_u8(0);
        }
        if let Some((leader, epoch)) = body.current_leader {
            out.put_slice(&[1, 9]);
            out.put_i32(leader);
            out.put_i32(epoch);
            out.put_u8(0);
        }
        for (tag, value) in &body.extensions {
            put_varint(*tag as usize, out);
            put_varint(value.len(), out);
            out.put_slice(value);
        }
    }

    /// Ends the response with the endpoints of the leaders that it names. Returns its parts in order, and their total length.
    pub fn finish(mut self, nodes: &[Node]) -> (Vec<Bytes>, usize) {
        let flexible = self.version >= FLEXIBLE_SINCE;
        if self.is_in_topic {
            put_no_tags(flexible, &mut self.bytes);
        }
        if self.version >= LEADER_HINTS_SINCE && !nodes.is_empty() {
            put_nodes(nodes, &mut self.bytes);
        } else if flexible && self.reads_synced_offset {
            // One tagged field without content.
            [1, fields::READS_SYNCED_OFFSET.tag as usize, 0].into_iter().for_each(|it| put_varint(it, &mut self.bytes));
        } else {
            put_no_tags(flexible, &mut self.bytes);
        }
        let (mut len, mut taken) = (self.bytes.len(), 0);
        let (mut rest, mut parts) = (Bytes::from(self.bytes), Vec::with_capacity(2 * self.spliced.len() + 1));
        for (position, records) in self.spliced {
            len += records.len();
            parts.extend([rest.split_to(position - taken), records]);
            taken = position;
        }
        parts.push(rest);
        (parts, len)
    }
}

#[cfg(test)]
mod tests;
