//! Record batches, and the message sets of formats 0 and 1.

use std::ops::ControlFlow;

use bytes::Bytes;
use jackdaw_protocol::crc::crc32c;
use jackdaw_protocol::records::legacy::{DownConverter, LogConverter, Magic, convert_produced};
use jackdaw_protocol::records::{
    Batch, BatchBuilder, Codec, ControlRecord, Decoded, EndTransactionMarker, HEADER_LEN, Header, LENGTH_END,
    RecordMark, RecordSpans, records, repack, visit_records,
};
use jackdaw_storage::inspect::SegmentReader;

use crate::input::{join, set_u32, split};

const BATCH: u8 = 0;
/// A batch whose records the target compresses, so that the codec's checksum is correct.
const PLAIN_BATCH: u8 = 1;
const MESSAGES: u8 = 2;
/// A wrapper without its value, followed by the messages that the target compresses into it.
const PLAIN_WRAPPER: u8 = 3;
const SEGMENT: u8 = 4;

pub(crate) const BASE_OFFSET: i64 = 100;
/// The limit on decompressed bytes.
const CAP: usize = 256 << 10;

pub(crate) fn batch(codec: Codec) -> Bytes {
    let mut builder = BatchBuilder::new(codec).base_offset(BASE_OFFSET).producer(1, 2, 3);
    builder.push(1_000, Some(b"key"), Some(&[b'v'; 40]), &[("a", Some(b"b")), ("null", None)]);
    builder.push(900, None, None, &[]);
    builder.build()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let marker = EndTransactionMarker { committed: true, producer_id: 1, producer_epoch: 2, coordinator_epoch: 3 };
    let (plain, mut seeds) = (batch(Codec::None), vec![join(BATCH, &[marker.to_batch(5)])]);
    for codec in Codec::ALL {
        let batch = batch(codec);
        seeds.push(join(BATCH, &[&batch]));
        seeds.push(join(PLAIN_BATCH, &[[&batch[..HEADER_LEN], &plain[HEADER_LEN..]].concat()]));
        for (magic, value_at) in [(Magic::V0, 22), (Magic::V1, 30)] {
            let (Some(set), Some(inner)) = (down_converted(&batch, magic), down_converted(&plain, magic)) else {
                continue;
            };
            seeds.push(join(MESSAGES, &messages(&set)));
            seeds.push(join(PLAIN_WRAPPER, &[vec![&set[..value_at]], messages(&inner)].concat()));
            seeds.push(join(SEGMENT, &[&set[..], &batch]));
        }
    }
    seeds
}

pub(crate) fn run(input: &[u8]) {
    let (mode, parts) = split(input);
    match (mode, &parts[..]) {
        (BATCH, [batch]) => check_batch(repaired_batch(batch)),
        (PLAIN_BATCH, [batch]) => {
            let Ok(codec) = Header::parse(batch).and_then(|header| header.codec()) else { return };
            let body = codec.compress(&batch[HEADER_LEN..], None).expect("any bytes can be compressed");
            check_batch(repaired_batch(&[&batch[..HEADER_LEN], &body].concat()));
        }
        (MESSAGES, messages) => check_set(&repaired_set(messages)),
        (PLAIN_WRAPPER, [head, inner @ ..]) => {
            let Some(codec) = head.get(17).and_then(|attributes| Codec::from_id(attributes & 7)) else { return };
            let value = codec.compress(&repaired_set(inner), None).expect("any bytes can be compressed");
            check_set(&repaired_set(&[&[*head, &(value.len() as u32).to_be_bytes(), &value].concat()]));
        }
        (SEGMENT, [start, batch]) => {
            let file = [*start, &repaired_batch(batch)].concat();
            let mut reader = SegmentReader::new(&file[..], file.len() as u64, 0);
            while reader.next().expect("memory is readable").is_some() {}
        }
        _ => {}
    }
}

pub(crate) fn repaired_batch(batch: &[u8]) -> Vec<u8> {
    let mut repaired = batch.to_vec();
    if batch.len() >= HEADER_LEN {
        set_u32(&mut repaired, 8, (batch.len() - LENGTH_END) as u32);
        set_u32(&mut repaired, 17, crc32c(&batch[21..]));
    }
    repaired
}

fn repaired_set(messages: &[&[u8]]) -> Vec<u8> {
    let mut set = Vec::new();
    for message in messages {
        let start = set.len();
        set.extend_from_slice(message);
        if let Some(covered) = message.get(16..) {
            set_u32(&mut set, start + 8, (message.len() - LENGTH_END) as u32);
            set_u32(&mut set, start + 12, crc32fast::hash(covered));
        }
    }
    set
}

fn messages(mut set: &[u8]) -> Vec<&[u8]> {
    let next = || {
        let size = u32::from_be_bytes(*set.get(8..)?.first_chunk()?);
        set.split_off(..LENGTH_END + size as usize)
    };
    std::iter::from_fn(next).collect()
}

fn down_converted(mut batch: &[u8], magic: Magic) -> Option<Vec<u8>> {
    let mut converter = DownConverter::new(magic, 0, 16 * CAP);
    converter.push(&mut batch, CAP).ok()?;
    Some(converter.finish())
}

/// The records as the validation of Produce sees them, if it accepts them.
fn validated(batch: &Batch, cap: usize) -> Option<Vec<RecordMark>> {
    let mut marks = Vec::new();
    let visited = visit_records(batch.bytes(), cap, |mark| {
        marks.push(mark);
        ControlFlow::<()>::Continue(())
    });
    visited.ok().map(|_| marks)
}

fn keys_and_values(decoded: &Decoded) -> Vec<[Option<&[u8]>; 2]> {
    decoded.iter().flatten().map(|record| [record.key, record.value]).collect()
}

/// Every reader must be able to read a batch that Produce accepts, and must find the same records.
fn check_batch(bytes: Vec<u8>) {
    let magic = if bytes.len().is_multiple_of(2) { Magic::V0 } else { Magic::V1 };
    let Ok(batch) = Batch::from_log(bytes.into()) else { return };
    let (header, decoded, set) = (batch.header(), records(&batch, CAP), down_converted(batch.bytes(), magic));
    let mut found = Vec::new();
    if let Ok(decoded) = &decoded {
        for record in decoded.iter().flatten() {
            assert_eq!(record.headers().len(), record.headers().count());
            _ = ControlRecord::parse(&record).and_then(|control| control.coordinator_epoch());
            let (timestamp, has_key) = (decoded.timestamp(&record), record.key.is_some());
            found.push(RecordMark { offset_delta: record.offset_delta, timestamp, has_key, size: 0 });
        }
        assert!(RecordSpans::new(decoded.body()).map_while(Result::ok).count() >= found.len());
    }

    let Some(marks) = validated(&batch, CAP).filter(|marks| !marks.is_empty()) else { return };
    let decoded = decoded.expect("a validated batch can be decompressed");
    // A decoded record does not know its encoded size.
    assert_eq!(found, Vec::from_iter(marks.iter().map(|mark| RecordMark { size: 0, ..*mark })));
    let renumbered = decoded.renumbered().expect("a validated batch can be renumbered");
    let repacked = repack(&renumbered, Codec::None, None, header.max_timestamp()).expect("it needs no codec");
    assert_eq!(keys_and_values(&records(&repacked, CAP).expect("it needs no codec")), keys_and_values(&decoded));

    let is_as_appended = Batch::check(batch.bytes().clone()).is_ok()
        && (0..1 << 62).contains(&header.base_offset())
        && marks.iter().zip(0..).all(|(mark, index)| mark.offset_delta == index);
    if is_as_appended && !header.is_control() {
        let set = set.expect("a validated batch can be down-converted");
        let back = convert_produced(&set, usize::MAX, 16 * CAP).expect("a down-converted set is valid");
        assert_eq!(keys_and_values(&records(&back.batch, CAP).expect("it needs no codec")), keys_and_values(&decoded));
    }
}

/// The conversions of Produce and of the import must result in valid batches.
fn check_set(set: &[u8]) {
    if let Ok(converted) = convert_produced(set, CAP, CAP) {
        let batch = converted.compressed().expect("any bytes can be compressed");
        Batch::check(batch.bytes().clone()).expect("a converted batch is valid");
        validated(&batch, 2 * CAP).expect("converted records are valid");
    }
    let (mut converter, mut log) = (LogConverter::default(), Vec::new());
    let pushed = messages(set).into_iter().try_for_each(|message| converter.push(message, CAP, &mut log));
    if pushed.and_then(|()| converter.flush(&mut log)).is_ok() {
        for batch in Batch::split_all(log.into()) {
            validated(&batch.expect("an imported batch is valid"), 2 * CAP).expect("imported records are valid");
        }
    }
}
