use proptest::prelude::*;

use super::*;
use crate::records::{BatchBuilder, RecordSpans, write_with_timestamp};

const CAP: usize = 1 << 24;

/// A batch with the header of `template` and these uncompressed records.
fn with_body(template: &[u8], codec: Codec, body: &[u8]) -> Vec<u8> {
    let mut batch = [&template[..HEADER_LEN], &codec.compress(body, None).unwrap()].concat();
    let length = (batch.len() - 12) as u32;
    batch[8..12].copy_from_slice(&length.to_be_bytes());
    batch
}

fn count(batch: &[u8]) -> io::Result<usize> {
    let (mut stream, mut count) = (RecordStream::new(batch, CAP)?, 0);
    while stream.advance()?.is_some() {
        count += 1;
    }
    Ok(count)
}

#[test]
fn a_stream_reads_and_copies_what_the_whole_body_has() {
    for codec in Codec::ALL.into_iter().filter(|codec| *codec != Codec::None) {
        let mut builder = BatchBuilder::new(codec);
        for (i, len) in [0, 5, 200_000, 70_000, 1, 65_000, 300].into_iter().enumerate() {
            let bytes = vec![i as u8; len];
            let (key, value) = ((i != 1).then_some(&bytes[..len / 2]), (i != 4).then_some(&bytes[..]));
            builder.push(1000 * i as i64, key, value, &[("h", Some(b"x"))]);
        }
        let batch = builder.build();
        let body = codec.decompress(&batch[HEADER_LEN..], CAP).unwrap();
        let (mut stream, mut copied, mut expected) = (RecordStream::new(&batch, CAP).unwrap(), Vec::new(), Vec::new());
        let mut fill = |out: &mut dyn Write| {
            for span in RecordSpans::new(&body).map(Result::unwrap) {
                let (offset_delta, timestamp_delta) = (span.offset_delta, span.timestamp_delta);
                let head = RecordHead { offset_delta, timestamp_delta, key: span.key, has_value: span.has_value };
                assert_eq!(stream.advance()?, Some(head), "{codec}");
                if offset_delta != 3 {
                    stream.copy_to(-timestamp_delta, out)?;
                    write_with_timestamp(&body[span.start..span.end], -timestamp_delta, &mut expected).unwrap();
                }
            }
            assert_eq!(stream.advance()?, None);
            Ok(())
        };
        codec.compress_from(&mut copied, &mut fill).unwrap();
        assert!(codec.decompress(&copied, CAP).unwrap() == expected, "{codec}");
    }
}

#[test]
fn a_truncated_or_extended_body_is_an_error() {
    let mut builder = BatchBuilder::new(Codec::Snappy);
    for _ in 0..2 {
        builder.push(1, Some(b"key"), Some(b"value"), &[]);
    }
    let batch = builder.build();
    let body = Codec::Snappy.decompress(&batch[HEADER_LEN..], CAP).unwrap();
    for len in 0..2 * body.len() {
        let counted = count(&with_body(&batch, Codec::Snappy, &body.repeat(2)[..len]));
        assert_eq!(counted.ok(), (len == body.len()).then_some(2), "{len} bytes");
    }
}

proptest! {
    #[test]
    fn arbitrary_records_do_not_panic(body: Vec<u8>) {
        let mut builder = BatchBuilder::new(Codec::Snappy);
        builder.push(1, None, None, &[]);
        if let Ok(found) = count(&with_body(&builder.build(), Codec::Snappy, &body)) {
            prop_assert_eq!(found, 1);
        }
    }
}
