#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::records::batch::verify_produced;
use crate::records::{BatchBuilder, records};

fn original(codec: Codec) -> Batch {
    let mut builder = BatchBuilder::new(codec).producer(4, 3, 17).transactional(true).leader_epoch(6);
    let headers: &[(&str, Option<&[u8]>)] = &[("same", Some(b"1")), ("same", None), ("same", Some(&[0xff]))];
    for i in 0..200i64 {
        let value = format!("value {}", i % 7);
        builder.push(1000 + (i * 37) % 90, (i % 3 != 0).then_some(b"key"), Some(value.as_bytes()), headers);
    }
    builder.push(900, Some(b""), None, &[]);
    Batch::check(builder.build()).unwrap()
}

#[test]
fn every_pair_of_codecs_keeps_the_records_and_the_head_byte_for_byte() {
    for from in Codec::ALL {
        for to in Codec::ALL {
            let batch = original(from);
            let decoded = records(&batch, 1 << 20).unwrap();
            let packed = repack(&decoded, to, None, batch.header().max_timestamp()).unwrap();
            verify_produced(packed.bytes()).unwrap();
            let again = records(&packed, 1 << 20).unwrap();
            assert_eq!(again.body(), decoded.body(), "{from} to {to}");
            let (before, after) = (batch.header(), packed.header());
            assert_eq!(after.codec().unwrap(), to);
            assert_eq!(after.attributes() & !CODEC_MASK, before.attributes() & !CODEC_MASK);
            assert_eq!(after.bytes()[..8], before.bytes()[..8]);
            assert_eq!(after.bytes()[LENGTH_END..CRC_AT], before.bytes()[LENGTH_END..CRC_AT]);
            assert_eq!(after.bytes()[ATTRIBUTES_AT + 2..], before.bytes()[ATTRIBUTES_AT + 2..]);
        }
    }
}

#[test]
fn a_level_changes_the_size_and_not_the_records() {
    let mut builder = BatchBuilder::new(Codec::None);
    for i in 0..3000u32 {
        builder.push(7, None, Some(format!("{:x}", i.wrapping_mul(2_654_435_761) >> 20).as_bytes()), &[]);
    }
    let batch = Batch::check(builder.build()).unwrap();
    let decoded = records(&batch, 1 << 20).unwrap();
    for (codec, low, high) in [(Codec::Gzip, 1, 9), (Codec::Lz4, 1, 17), (Codec::Lz4, 9, 12), (Codec::Zstd, -50, 19)] {
        let [fast, small] = [low, high].map(|level| repack(&decoded, codec, Some(level), 7).unwrap());
        assert!(fast.size_in_bytes() > small.size_in_bytes(), "{codec}");
        assert_eq!(records(&small, 1 << 20).unwrap().body(), decoded.body());
    }
}
