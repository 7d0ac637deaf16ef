#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::io::Write;
use std::ops::ControlFlow;

use flate2::write::GzEncoder;
use proptest::prelude::*;

use super::super::varint::{write_i32, write_i64};
use super::*;
use crate::crc::crc32c;
use crate::records::{Batch, BatchBuilder, records};

const NOW: i64 = 1_700_000_000_000;
const CAP: usize = 64 << 20;

/// A batch whose header says what it will, over any body.
fn batch_of(codec: Codec, count: i32, body: &[u8]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(NOW, None, None, &[]);
    let mut bytes = builder.build()[..HEADER_LEN].to_vec();
    bytes.extend_from_slice(body);
    let length = (bytes.len() - 12) as i32;
    bytes[8..12].copy_from_slice(&length.to_be_bytes());
    bytes[21..23].copy_from_slice(&(codec as i16).to_be_bytes());
    bytes[23..27].copy_from_slice(&(count - 1).to_be_bytes());
    bytes[57..61].copy_from_slice(&count.to_be_bytes());
    let crc = crc32c(&bytes[21..]);
    bytes[17..21].copy_from_slice(&crc.to_be_bytes());
    bytes
}

/// 500 records of 200 bytes, as one body: more than a block of 64 KiB.
fn text() -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    for i in 0..500 {
        builder.push(NOW, None, Some(format!("{i:05}").repeat(40).as_bytes()), &[]);
    }
    builder.build()[HEADER_LEN..].to_vec()
}

/// Whether validation accepts this compressed [`text`]. If so, compaction and the commands must be able to read it too.
fn is_read(codec: Codec, body: &[u8]) -> bool {
    let is_valid = largest_timestamp(&batch_of(codec, 500, body), CAP).is_ok();
    assert!(!is_valid || codec.decompress(body, CAP).unwrap() == text());
    is_valid
}

/// One record of these fields after its offset.
fn record(fields: &[u8]) -> Vec<u8> {
    let mut body = vec![0];
    write_i64(&mut body, 0);
    write_i32(&mut body, 0);
    body.extend_from_slice(fields);
    let mut record = Vec::new();
    write_i32(&mut record, body.len() as i32);
    [record, body].concat()
}

fn gzip(data: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(data).unwrap();
    encoder.finish().unwrap()
}

fn lz4(data: &[u8], mode: lz4_flex::frame::BlockMode, checksums: bool) -> Vec<u8> {
    let frame =
        lz4_flex::frame::FrameInfo::new().block_mode(mode).block_checksums(checksums).content_checksum(checksums);
    let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(frame, Vec::new());
    encoder.write_all(data).unwrap();
    encoder.flush().unwrap(); // so that the header has no content size
    encoder.finish().unwrap()
}

fn flipped(bytes: &[u8], at: usize) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    bytes[at] ^= 0x55;
    bytes
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn the_walk_agrees_with_the_decoder_wherever_pieces_end(
        rows in prop::collection::vec((0i64..1 << 40, 0usize..70_000, any::<u8>(), any::<bool>()), 1..4),
    ) {
        for codec in Codec::ALL {
            let mut builder = BatchBuilder::new(codec);
            for (time, size, seed, has_key) in &rows {
                // Neither all alike nor beyond compression.
                let value: Vec<u8> = (0..*size).map(|i| ((i * (usize::from(*seed) | 1)) >> 7) as u8).collect();
                let (key, head) = value.split_at(value.len() / 3);
                builder.push(*time, has_key.then_some(key), Some(&value), &[("head", Some(head)), ("none", None)]);
            }
            let batch = Batch::check(builder.build()).unwrap();
            let decoded = records(&batch, CAP).unwrap();
            let expected: Vec<_> = decoded
                .iter()
                .map(Result::unwrap)
                .map(|r| (r.offset_delta, decoded.timestamp(&r), r.key.is_some()))
                .collect();
            let mut found = Vec::new();
            let ended = visit_records(batch.bytes(), CAP, |record| {
                found.push((record.offset_delta, record.timestamp, record.has_key));
                ControlFlow::<()>::Continue(())
            });
            prop_assert_eq!(ended, Ok(None));
            prop_assert_eq!(&found, &expected, "{}", codec);
            prop_assert_eq!(largest_timestamp(batch.bytes(), CAP).unwrap(), batch.header().max_timestamp());
        }
    }

    #[test]
    fn what_is_taken_for_an_ordinary_record_is_read_alike_as_any_other(
        rows in prop::collection::vec((0i64..1 << 19, 0usize..300, any::<bool>()), 1..4),
        at: prop::sample::Index, byte: u8, is_damaged: bool,
    ) {
        let mut builder = BatchBuilder::new(Codec::None);
        for (time, size, has_key) in &rows {
            builder.push(*time, has_key.then_some(b"key"), Some(&vec![1; *size]), &[]);
        }
        let mut body = builder.build()[HEADER_LEN..].to_vec();
        if is_damaged {
            let at = at.index(body.len());
            body[at] = byte;
        }
        let (mut ours, mut theirs) = (&body[..], &body[..]);
        while let Some(place) = Cursor::take_ordinary(&mut ours) {
            let record = Cursor::read(&mut theirs).unwrap();
            prop_assert_eq!(ours, theirs);
            let parts = |place: &Cursor| (place.offset_delta, place.timestamp_delta, place.has_key, place.size);
            prop_assert_eq!(parts(&place), parts(&record));
        }
        prop_assert!(is_damaged || ours.is_empty());
    }

    #[test]
    fn any_bytes_are_records_or_refused_and_never_a_panic(data: Vec<u8>, count in 1i32..5) {
        for codec in Codec::ALL {
            let _ = largest_timestamp(&batch_of(codec, count, &data), 1 << 20);
            if let Ok(packed) = codec.compress(&data, None) {
                let _ = largest_timestamp(&batch_of(codec, count, &packed), 1 << 20);
            }
        }
    }
}

#[test]
fn the_walk_ends_where_the_visitor_has_found_what_it_wants() {
    let batch = batch_of(Codec::Lz4, 500, &Codec::Lz4.compress(&text(), None).unwrap());
    let found = visit_records(&batch, CAP, |record| {
        if record.offset_delta == 7 { ControlFlow::Break(record.timestamp) } else { ControlFlow::Continue(()) }
    });
    assert_eq!(found, Ok(Some(NOW)));
}

#[test]
fn a_count_that_is_not_that_of_the_records_is_refused_in_every_codec() {
    for codec in Codec::ALL {
        let body = codec.compress(&text(), None).unwrap();
        for (count, is_right) in [(499, false), (500, true), (501, false)] {
            let walked = largest_timestamp(&batch_of(codec, count, &body), CAP);
            assert_eq!(walked.is_ok(), is_right, "{codec} {count}: {walked:?}");
        }
    }
}

/// What Apache Kafka 4.3 says of the same bytes.
#[test]
fn what_kafka_takes_is_taken_and_what_it_refuses_is_refused() {
    use lz4_flex::frame::BlockMode::{Independent, Linked};
    let text = text();
    let half = text.len() / 2;
    let (packed, two) = (gzip(&text), [gzip(&text[..half]), gzip(&text[half..])].concat());
    assert!(is_read(Codec::Gzip, &packed));
    assert!(is_read(Codec::Gzip, &two), "members one after the other");
    assert!(is_read(Codec::Gzip, &[&packed[..], b"anything"].concat()), "what follows the last member");
    assert!(!is_read(Codec::Gzip, &packed[..packed.len() - 4]), "no trailer");
    assert!(!is_read(Codec::Gzip, &flipped(&packed, packed.len() - 6)), "another checksum");
    assert!(!is_read(Codec::Gzip, &text), "no gzip at all");

    let packed = lz4(&text, Independent, false);
    assert!(is_read(Codec::Lz4, &packed));
    assert!(is_read(Codec::Lz4, &[&packed[..], b"anything"].concat()), "what follows the end mark");
    let summed = lz4(&text, Independent, true);
    assert!(is_read(Codec::Lz4, &summed) && is_read(Codec::Lz4, &flipped(&summed, summed.len() - 2)));
    assert!(!is_read(Codec::Lz4, &flipped(&summed, summed.len() - 10)), "checksum of a block");
    assert!(!is_read(Codec::Lz4, &lz4(&text, Linked, false)), "linked blocks");
    assert!(!is_read(Codec::Lz4, &packed[..packed.len() - 4]), "no end mark");
    assert!(!is_read(Codec::Lz4, &flipped(&packed, 6)), "checksum of the head");
    let two = [lz4(&text[..half], Independent, false), lz4(&text[half..], Independent, false)].concat();
    assert!(!is_read(Codec::Lz4, &two), "frames one after the other");

    let packed = Codec::Zstd.compress(&text, None).unwrap();
    let two = [&text[..half], &text[half..]].map(|part| Codec::Zstd.compress(part, None).unwrap()).concat();
    assert!(is_read(Codec::Zstd, &packed) && is_read(Codec::Zstd, &two));
    assert!(!is_read(Codec::Zstd, &packed[..packed.len() - 3]), "cut short");
    assert!(!is_read(Codec::Zstd, &[&packed[..], b"anything"].concat()), "what follows the last frame");

    let packed = Codec::Snappy.compress(&text, None).unwrap();
    let two = [&text[..half], &text[half..]].map(|part| Codec::Snappy.compress(part, None).unwrap()).concat();
    assert!(is_read(Codec::Snappy, &packed) && is_read(Codec::Snappy, &two));
    assert!(
        is_read(Codec::Snappy, &snap::raw::Encoder::new().compress_vec(&text).unwrap()),
        "without the Java framing"
    );
    assert!(!is_read(Codec::Snappy, &packed[..packed.len() - 3]), "cut short");
}

#[test]
fn validation_continues_after_an_empty_snappy_block() {
    let packed = Codec::Snappy.compress(&text(), None).unwrap();
    let (header, blocks) = packed.split_at(16);
    let empty = [0, 0, 0, 1, 0];
    let accepts = |parts: &[&[u8]]| is_read(Codec::Snappy, &parts.concat());
    assert!(accepts(&[header, &empty, blocks, &empty]));
    assert!(accepts(&[&packed, &[0; 3]]), "an incomplete length");
    assert!(!accepts(&[&packed, &[0; 4]]), "a block without bytes");
    assert!(!accepts(&[&packed, &empty, b"anything"]), "a corrupt block");
    assert!(!accepts(&[&packed, &empty, blocks]), "more records than the header counts");
}

#[test]
fn only_the_first_xerial_header_may_have_version_zero() {
    let packed = Codec::Snappy.compress(&text(), None).unwrap();
    let header = [&packed[..8], &[0; 8]].concat();
    assert!(is_read(Codec::Snappy, &[&header[..], &packed].concat()));
    assert!(!is_read(Codec::Snappy, &[packed, header].concat()));
}

#[test]
fn records_after_an_empty_lz4_block_are_rejected() {
    let packed = lz4(&text(), lz4_flex::frame::BlockMode::Independent, false);
    for empty in [&[0, 0, 0, 0x80][..], &[1, 0, 0, 0, 0]] {
        let inserted_at = |at: usize| [&packed[..at], empty, &packed[at..]].concat();
        assert!(is_read(Codec::Lz4, &inserted_at(packed.len() - 4)));
        assert!(!is_read(Codec::Lz4, &inserted_at(7)));
        assert!(Codec::Lz4.decompress(&inserted_at(7), CAP).unwrap() == text(), "a stored batch stays readable");
    }
}

#[test]
fn a_record_whose_fields_do_not_fill_it_is_refused_plain_and_packed() {
    let cases: [(&str, &[u8], bool); 6] = [
        ("null key, null value, no header", &[1, 1, 0], true),
        ("bytes left over", &[1, 1, 0, 9], false),
        ("a value beyond its end", &[1, 40, 0], false),
        ("-1 headers", &[1, 1, 1], false),
        ("5 headers of nothing", &[1, 1, 10], false),
        ("a header without a key", &[1, 1, 2, 1, 1], false),
    ];
    for (case, fields, is_right) in cases {
        for codec in Codec::ALL {
            let body = codec.compress(&record(fields), None).unwrap();
            assert_eq!(largest_timestamp(&batch_of(codec, 1, &body), CAP).is_ok(), is_right, "{case}, {codec}");
        }
        // One byte at a time, so to speak: the record lies in two pieces.
        let body = record(fields);
        let parts = body.split_at(body.len() - 1);
        let body = [gzip(parts.0), gzip(parts.1)].concat();
        assert_eq!(largest_timestamp(&batch_of(Codec::Gzip, 1, &body), CAP).is_ok(), is_right, "{case}, in parts");
    }
}

#[test]
fn the_cap_holds_and_a_walk_takes_little_memory_however_much_there_is() {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(NOW, None, Some(&vec![0; 4 << 20]), &[]);
    let plain = builder.build();
    for codec in [Codec::Gzip, Codec::Lz4, Codec::Zstd] {
        let bomb = batch_of(codec, 1, &codec.compress(&plain[HEADER_LEN..], None).unwrap());
        let memory = allocation_counter::measure(|| assert_eq!(largest_timestamp(&bomb, CAP), Ok(NOW), "{codec}"));
        assert!(memory.bytes_max < 1 << 20, "{codec}: {memory:?}");
        let refused = largest_timestamp(&bomb, 1 << 20);
        let too_large = CompressionError::TooLarge { codec, cap: 1 << 20 };
        assert_eq!(refused, Err(DecodeError::Compression(too_large)));
    }
}

#[test]
fn an_unlabelled_batch_gets_its_label() {
    let mut builder = BatchBuilder::new(Codec::Gzip);
    [3, 9, 5].into_iter().for_each(|time| builder.push(NOW + time, None, None, &[]));
    let batch = Batch::check(builder.build()).unwrap();
    let unlabelled = batch.with_max_timestamp(-1);
    assert!(unlabelled.header().is_unlabelled() && !batch.header().is_unlabelled());
    assert!(batch.with_max_timestamp(NOW).header().is_unlabelled(), "its first record is younger");
    assert_eq!(largest_timestamp(unlabelled.bytes(), CAP), Ok(NOW + 9));
    assert_eq!(unlabelled.with_max_timestamp(NOW + 9), batch);
}
