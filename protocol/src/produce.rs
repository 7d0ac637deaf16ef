//! Produce by hand, because its encoding and decoding are a large share of what it costs to serve.
//!
//! A request of the ordinary shape is checked and read in one pass, without an allocation of its own; one that is not
//! (tagged fields, a null where there could be none, damage) is left to [`crate::guard`] and the codec, which also find
//! the words for what is wrong with it. The tests hold both to the same results.

use bytes::{BufMut, Bytes, BytesMut};
use uuid::Uuid;

use crate::messages::StrBytes;
use crate::splice::Appender;
use crate::wire::put_varint;

const THROTTLE_TIME_SINCE: i16 = 1;
/// From this version on, messages have timestamps and a response has the log append time.
pub const TIMESTAMPS_SINCE: i16 = 2;
/// From this version on, a request has a transactional id, and its records are batches instead of message sets.
pub const BATCHES_SINCE: i16 = 3;
const FLEXIBLE_SINCE: i16 = 9;
const LOG_START_OFFSET_SINCE: i16 = 5;
const ERROR_MESSAGE_SINCE: i16 = 8;
const TOPIC_ID_SINCE: i16 = 13;
/// From it on, an answer can say who leads instead (KIP-951).
pub const LEADER_HINTS_SINCE: i16 = 10;
/// More topics or partitions than this are not usual: the memory for each is larger than its least encoding.
const ORDINARY_ENTRIES: usize = 4096;

/// The topic of the next `partitions` entries of a request or an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    /// Empty from version 13 on.
    pub name: StrBytes,
    /// Nil up to version 12.
    pub id: Uuid,
    /// How many of the entries are its.
    pub partitions: usize,
}

/// One partition's records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Data {
    /// Partition index.
    pub index: i32,
    /// The records, not looked at.
    pub records: Option<Bytes>,
}

/// A Produce request. Kept from request to request so that its lists need no allocation.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// Of a transactional producer.
    pub transactional_id: Option<StrBytes>,
    /// 0, 1 or -1, unless the client is wrong.
    pub acks: i16,
    /// How long the client waits for replicas.
    pub timeout_ms: i32,
    /// In the order of the request.
    pub topics: Vec<Topic>,
    /// Of all topics, in the order of the request.
    pub data: Vec<Data>,
}

impl Request {
    /// Forgets everything but the memory.
    pub fn clear(&mut self) {
        self.transactional_id = None;
        self.acks = 0;
        self.timeout_ms = 0;
        self.topics.clear();
        self.data.clear();
    }

    /// Reads a body of version 0 to 13, if it has the ordinary shape; on `false` the content is undefined.
    pub fn read(&mut self, version: i16, body: &Bytes) -> bool {
        self.clear();
        let mut reader = Reader { body, at: 0, flexible: version >= FLEXIBLE_SINCE };
        self.read_fields(version, &mut reader).is_some() && reader.at == body.len()
    }

    fn read_fields(&mut self, version: i16, reader: &mut Reader<'_>) -> Option<()> {
        if version >= BATCHES_SINCE && !reader.null_string()? {
            return None; // transactions need not be that fast
        }
        self.acks = i16::from_be_bytes(reader.take()?);
        self.timeout_ms = i32::from_be_bytes(reader.take()?);
        for _ in 0..reader.count()? {
            let (name, id) = if version >= TOPIC_ID_SINCE {
                (StrBytes::new(), Uuid::from_bytes(reader.take()?))
            } else {
                (reader.string()?, Uuid::nil())
            };
            let partitions = reader.count()?;
            for _ in 0..partitions {
                let index = i32::from_be_bytes(reader.take()?);
                let length = reader.count()?;
                let records = Some(reader.slice(length)?);
                reader.no_tags()?;
                if self.data.len() == ORDINARY_ENTRIES {
                    return None;
                }
                self.data.push(Data { index, records });
            }
            reader.no_tags()?;
            if self.topics.len() == ORDINARY_ENTRIES {
                return None;
            }
            self.topics.push(Topic { name, id, partitions });
        }
        reader.no_tags()
    }
}

/// A request body of version 0 to 2 as one of version 3, which the guard and the codec know: it gains a null transactional id.
pub fn with_current_fields(body: &[u8]) -> Bytes {
    [&[0xff, 0xff], body].concat().into()
}

/// Takes fields off a body; `None` where the body is not as usual.
pub(crate) struct Reader<'a> {
    pub(crate) body: &'a Bytes,
    pub(crate) at: usize,
    pub(crate) flexible: bool,
}

impl Reader<'_> {
    pub(crate) fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let taken = self.body.get(self.at..)?.first_chunk::<N>()?;
        self.at += N;
        Some(*taken)
    }

    fn slice(&mut self, length: usize) -> Option<Bytes> {
        let end = self.at.checked_add(length).filter(|&end| end <= self.body.len())?;
        let slice = self.body.slice(self.at..end);
        self.at = end;
        Some(slice)
    }

    /// Length or count; null is not usual. A count is not trusted: each element read takes a byte at least, and nothing
    /// is reserved for those to come.
    pub(crate) fn count(&mut self) -> Option<usize> {
        if self.flexible {
            return self.varint()?.checked_sub(1);
        }
        usize::try_from(i32::from_be_bytes(self.take()?)).ok()
    }

    fn varint(&mut self) -> Option<usize> {
        let mut value = 0;
        for shift in [0, 7, 14, 21] {
            let [byte] = self.take()?;
            value |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None // 256 MiB or more: not usual
    }

    pub(crate) fn string(&mut self) -> Option<StrBytes> {
        let length =
            if self.flexible { self.varint()?.checked_sub(1)? } else { usize::from(u16::from_be_bytes(self.take()?)) };
        if length > i16::MAX as usize {
            return None;
        }
        StrBytes::from_utf8(self.slice(length)?).ok()
    }

    /// Whether a nullable string is null.
    fn null_string(&mut self) -> Option<bool> {
        if self.flexible { Some(self.take()? == [0]) } else { Some(self.take()? == [0xff, 0xff]) }
    }

    pub(crate) fn no_tags(&mut self) -> Option<()> {
        if self.flexible && self.take()? != [0] { None } else { Some(()) }
    }
}

/// What became of one partition's records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionResponse {
    /// Partition index.
    pub index: i32,
    /// Kafka's error code, 0 for none.
    pub error_code: i16,
    /// Offset of the first record, -1 on an error.
    pub base_offset: i64,
    /// -1 unless the topic uses LogAppendTime.
    pub log_append_time_ms: i64,
    /// First offset of the log, -1 on an error.
    pub log_start_offset: i64,
    /// Words for the error.
    pub error_message: Option<StrBytes>,
    /// The records that are to blame, by their place in the batch, each with words of its own (KIP-467).
    pub record_errors: Vec<(i32, StrBytes)>,
}

/// Who leads partitions that are not led where they were sent to; left out below [`LEADER_HINTS_SINCE`].
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Leaders {
    /// By the place of the outcome, ascending: leader and leader epoch.
    pub of: Vec<(usize, i32, i32)>,
    /// Where these leaders are reached.
    pub nodes: Vec<Node>,
}

/// A broker as a client reaches it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Node {
    /// Its id.
    pub id: i32,
    /// Its host.
    pub host: StrBytes,
    /// Its port.
    pub port: i32,
    /// Its rack.
    pub rack: Option<StrBytes>,
}

/// Appends the body of a response of version 0 to 13. `outcomes` are those of the topics, in their order.
pub fn write_answer(
    version: i16,
    topics: &[Topic],
    outcomes: &[PartitionResponse],
    leaders: &Leaders,
    throttle_ms: i32,
    out: &mut BytesMut,
) {
    let out = &mut Appender(out);
    if let ([topic], [outcome]) = (topics, outcomes)
        && version >= TOPIC_ID_SINCE
        && outcome.error_message.is_none()
        && outcome.record_errors.is_empty()
        && leaders.of.is_empty()
        && leaders.nodes.is_empty()
    {
        return out.put_slice(&usual_answer(topic.id, outcome, throttle_ms));
    }
    let flexible = version >= FLEXIBLE_SINCE;
    let mut outcomes = outcomes.iter().enumerate();
    let mut of = leaders.of.iter().filter(|_| version >= LEADER_HINTS_SINCE).peekable();
    put_count(topics.len(), flexible, out);
    for topic in topics {
        if version >= TOPIC_ID_SINCE {
            out.put_slice(topic.id.as_bytes());
        } else {
            put_string(&topic.name, flexible, out);
        }
        put_count(topic.partitions, flexible, out);
        for (place, outcome) in outcomes.by_ref().take(topic.partitions) {
            put_outcome(version, outcome, out);
            match of.next_if(|(of, ..)| *of == place) {
                Some((_, leader, epoch)) => put_leader(*leader, *epoch, out),
                None => put_no_tags(flexible, out),
            }
        }
        put_no_tags(flexible, out);
    }
    if version >= THROTTLE_TIME_SINCE {
        out.put_i32(throttle_ms);
    }
    if version >= LEADER_HINTS_SINCE && !leaders.nodes.is_empty() {
        put_nodes(&leaders.nodes, out);
    } else {
        put_no_tags(flexible, out);
    }
}

/// One tagged field, number 0: an id, an epoch, and no tagged field.
fn put_leader(leader: i32, epoch: i32, out: &mut impl BufMut) {
    out.put_slice(&[1, 0, 9]);
    out.put_i32(leader);
    out.put_i32(epoch);
    out.put_u8(0);
}

/// One tagged field, number 0: a list.
pub(crate) fn put_nodes(nodes: &[Node], out: &mut impl BufMut) {
    let mut list = BytesMut::new();
    put_count(nodes.len(), true, &mut list);
    for node in nodes {
        list.put_i32(node.id);
        put_string(&node.host, true, &mut list);
        list.put_i32(node.port);
        match &node.rack {
            Some(rack) => put_string(rack, true, &mut list),
            None => list.put_u8(0),
        }
        put_no_tags(true, &mut list);
    }
    out.put_slice(&[1, 0]);
    put_varint(list.len(), out);
    out.put_slice(&list);
}

/// The answer about one partition of which there is no more to say, in one piece: what most producers get.
fn usual_answer(topic: Uuid, outcome: &PartitionResponse, throttle_ms: i32) -> [u8; 57] {
    let mut answer = [0; 57];
    // One topic, one partition, no faulty record; then no message and no tags, three times.
    (answer[0], answer[17], answer[48]) = (2, 2, 1);
    answer[1..17].copy_from_slice(topic.as_bytes());
    answer[18..48].copy_from_slice(&fixed_fields(outcome));
    answer[52..56].copy_from_slice(&throttle_ms.to_be_bytes());
    answer
}

#[inline]
fn fixed_fields(outcome: &PartitionResponse) -> [u8; 30] {
    let mut fixed = [0; 30];
    fixed[..4].copy_from_slice(&outcome.index.to_be_bytes());
    fixed[4..6].copy_from_slice(&outcome.error_code.to_be_bytes());
    fixed[6..14].copy_from_slice(&outcome.base_offset.to_be_bytes());
    fixed[14..22].copy_from_slice(&outcome.log_append_time_ms.to_be_bytes());
    fixed[22..].copy_from_slice(&outcome.log_start_offset.to_be_bytes());
    fixed
}

fn put_outcome(version: i16, outcome: &PartitionResponse, out: &mut impl BufMut) {
    let flexible = version >= FLEXIBLE_SINCE;
    let fixed = fixed_fields(outcome);
    out.put_slice(match version {
        LOG_START_OFFSET_SINCE.. => &fixed,
        TIMESTAMPS_SINCE.. => &fixed[..22],
        _ => &fixed[..14],
    });
    if version >= ERROR_MESSAGE_SINCE {
        put_count(outcome.record_errors.len(), flexible, out);
        for (index, message) in &outcome.record_errors {
            out.put_i32(*index);
            put_string(message, flexible, out);
            put_no_tags(flexible, out);
        }
        match &outcome.error_message {
            Some(message) => put_string(message, flexible, out),
            None if flexible => out.put_u8(0),
            None => out.put_i16(-1),
        }
    }
}

pub(crate) fn put_count(count: usize, flexible: bool, out: &mut impl BufMut) {
    if flexible {
        put_varint(count + 1, out);
    } else {
        out.put_i32(count as i32);
    }
}

pub(crate) fn put_string(text: &str, flexible: bool, out: &mut impl BufMut) {
    if flexible {
        put_varint(text.len() + 1, out);
    } else {
        out.put_i16(text.len() as i16);
    }
    out.put_slice(text.as_bytes());
}

pub(crate) fn put_no_tags(flexible: bool, out: &mut impl BufMut) {
    if flexible {
        out.put_u8(0);
    }
}

#[cfg(test)]
mod tests;
