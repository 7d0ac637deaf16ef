//! Message sets of magic 0 and 1, and Produce 0 to 2 and Fetch 0 to 3, written independently of the code under test.

use std::io::{Read, Write};

use bytes::{Buf, BufMut, Bytes};

use crate::Client;
use crate::wire::header;

/// Codec numbers.
pub const GZIP: u8 = 1;
pub const SNAPPY: u8 = 2;
pub const LZ4: u8 = 3;
/// The attribute of magic 1 for LogAppendTime.
pub const LOG_APPEND_TIME: u8 = 8;

/// One message. With a codec in `attributes`, it is a wrapper and its value is a compressed set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Message {
    pub offset: i64,
    pub magic: u8,
    pub attributes: u8,
    /// -1 with magic 0.
    pub timestamp: i64,
    pub key: Option<Vec<u8>>,
    pub value: Option<Vec<u8>>,
}

impl Message {
    /// An uncompressed message without a key, created now.
    pub fn of(magic: u8, offset: i64, value: impl AsRef<[u8]>) -> Message {
        let timestamp = if magic == 0 { -1 } else { crate::batch::now_ms() };
        Message { offset, magic, timestamp, value: Some(value.as_ref().to_vec()), ..Message::default() }
    }

    /// A wrapper of `set`. Snappy is raw, and lz4 has the old header checksum with magic 0.
    pub fn wrapping(magic: u8, offset: i64, codec: u8, set: &[u8]) -> Message {
        let value = match codec {
            GZIP => {
                let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
                encoder.write_all(set).unwrap();
                encoder.finish().unwrap()
            }
            SNAPPY => snap::raw::Encoder::new().compress_vec(set).unwrap(),
            _ => {
                let info = lz4_flex::frame::FrameInfo::new().block_size(lz4_flex::frame::BlockSize::Max64KB);
                let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(info, Vec::new());
                encoder.write_all(set).unwrap();
                encoder.flush().unwrap(); // so that the header has no content size
                let mut frame = encoder.finish().unwrap();
                frame[6] = if magic == 0 { 0x1a } else { frame[6] };
                frame
            }
        };
        Message { attributes: codec, ..Message::of(magic, offset, value) }
    }

    pub fn bytes(&self) -> Vec<u8> {
        let mut body = vec![self.magic, self.attributes];
        if self.magic > 0 {
            body.put_i64(self.timestamp);
        }
        for field in [&self.key, &self.value] {
            body.put_i32(field.as_ref().map_or(-1, |bytes| bytes.len() as i32));
            body.put_slice(field.as_deref().unwrap_or_default());
        }
        let size = body.len() as i32 + 4;
        [&self.offset.to_be_bytes()[..], &size.to_be_bytes(), &crc32(&body).to_be_bytes(), &body].concat()
    }
}

fn crc32(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

/// The whole messages of a set, with absolute offsets. Wrappers, which must be gzip, are replaced by their messages.
pub fn read(mut set: Bytes) -> Vec<Message> {
    let mut messages = Vec::new();
    while set.len() >= 12 && set.len() - 12 >= (&set[8..]).get_i32() as usize {
        let (offset, size) = (set.get_i64(), set.get_i32());
        let mut body = set.split_to(size as usize);
        assert_eq!(body.get_u32(), crc32(&body));
        let (magic, attributes) = (body.get_u8(), body.get_u8());
        let timestamp = if magic == 0 { -1 } else { body.get_i64() };
        let mut field = || usize::try_from(body.get_i32()).ok().map(|length| body.split_to(length).to_vec());
        let (key, value) = (field(), field());
        if attributes & 7 == 0 {
            messages.push(Message { offset, magic, attributes, timestamp, key, value });
            continue;
        }
        assert_eq!(attributes & 7, GZIP);
        let mut inner = Vec::new();
        flate2::read::GzDecoder::new(&value.unwrap()[..]).read_to_end(&mut inner).unwrap();
        let inner = read(inner.into());
        let base = offset - inner.last().unwrap().offset;
        assert!(if magic == 0 { base == 0 } else { inner[0].offset == 0 }, "inner offsets of magic {magic}");
        messages.extend(inner.into_iter().map(|message| Message { offset: base + message.offset, ..message }));
    }
    messages
}

fn put_topic(request: &mut impl BufMut, topic: &str, partitions: usize) {
    request.put_i32(1);
    request.put_i16(topic.len() as i16);
    request.put_slice(topic.as_bytes());
    request.put_i32(partitions as i32);
}

/// Takes the one topic of a response up to its partitions, and returns their number.
fn take_topic(response: &mut Bytes) -> i32 {
    assert_eq!(response.get_i32(), 1);
    let length = response.get_i16();
    response.advance(length as usize);
    response.get_i32()
}

/// Produces to partition 0 with acks=all. Returns the error code, the base offset and the log append time.
pub fn produce(client: &mut Client, version: i16, topic: &str, set: &[u8]) -> (i16, i64, i64) {
    let mut request = header(0, version, 7, 1);
    request.put_i16(-1);
    request.put_i32(30_000);
    put_topic(&mut request, topic, 1);
    request.put_i32(0);
    request.put_i32(set.len() as i32);
    request.put_slice(set);
    client.send_frame(&request);
    let mut response = client.recv_frame();
    assert_eq!((response.get_i32(), take_topic(&mut response), response.get_i32()), (7, 1, 0));
    let outcome = (response.get_i16(), response.get_i64(), if version >= 2 { response.get_i64() } else { -1 });
    assert_eq!(response.len(), if version >= 1 { 4 } else { 0 }, "the throttle time");
    outcome
}

/// Sends a Fetch for the partitions from 0 on, one for each of `offsets`, each with this fetch size.
pub fn send_fetch(client: &mut Client, version: i16, topic: &str, offsets: &[i64], fetch_size: i32, max_wait_ms: i32) {
    let mut request = header(1, version, 7, 1);
    [-1, max_wait_ms, 1].into_iter().for_each(|field| request.put_i32(field));
    if version >= 3 {
        request.put_i32(i32::MAX);
    }
    put_topic(&mut request, topic, offsets.len());
    for (partition, offset) in (0..).zip(offsets) {
        request.put_i32(partition);
        request.put_i64(*offset);
        request.put_i32(fetch_size);
    }
    client.send_frame(&request);
}

/// The error code, the high watermark and the message set of each partition of a Fetch response.
pub fn recv_fetch(client: &mut Client, version: i16) -> Vec<(i16, i64, Bytes)> {
    let mut response = client.recv_frame();
    assert_eq!(response.get_i32(), 7);
    response.advance(if version >= 1 { 4 } else { 0 });
    let partitions = (0..take_topic(&mut response)).map(|partition| {
        assert_eq!(response.get_i32(), partition);
        let (error, high_watermark, length) = (response.get_i16(), response.get_i64(), response.get_i32());
        (error, high_watermark, response.split_to(length as usize))
    });
    let partitions = partitions.collect();
    assert!(response.is_empty());
    partitions
}

/// The message set of partition 0, without waiting.
pub fn fetch(client: &mut Client, version: i16, topic: &str, offset: i64, fetch_size: i32) -> Bytes {
    send_fetch(client, version, topic, &[offset], fetch_size, 0);
    let (error, _, set) = recv_fetch(client, version).remove(0);
    assert_eq!(error, 0);
    set
}
