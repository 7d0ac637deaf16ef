use super::*;
use crate::records::{Batch, BatchBuilder, Codec, HEADER_LEN, Record, records};
use proptest::prelude::*;

/// Timestamp, key, value.
type Row = (i64, Option<Vec<u8>>, Option<Vec<u8>>);

fn body(rows: &[Row]) -> (Batch, Vec<u8>) {
    let mut builder = BatchBuilder::new(Codec::None);
    for (timestamp, key, value) in rows {
        builder.push(*timestamp, key.as_deref(), value.as_deref(), &[("h", Some(b"x")), ("n", None)]);
    }
    let batch = Batch::check(builder.build()).unwrap();
    let body = batch.bytes()[HEADER_LEN..].to_vec();
    (batch, body)
}

proptest! {
    #[test]
    fn spans_agree_with_the_decoder_and_survive_another_timestamp(
        rows in prop::collection::vec((0i64..1 << 40, any::<Option<Vec<u8>>>(), any::<Option<Vec<u8>>>()), 1..20),
        shift in any::<i32>(),
    ) {
        let (batch, body) = body(&rows);
        let decoded = records(&batch, 1 << 20).unwrap();
        let whole: Vec<Record<'_>> = decoded.iter().map(Result::unwrap).collect();
        let spans: Vec<_> = RecordSpans::new(&body).map(Result::unwrap).collect();
        prop_assert_eq!(spans.len(), whole.len());
        let mut shifted = Vec::new();
        for (span, record) in spans.iter().zip(&whole) {
            prop_assert_eq!(span.key, record.key);
            let key = span.key.unwrap_or_default();
            prop_assert_eq!(&body[span.key_start..][..key.len()], key);
            prop_assert_eq!(span.has_value, record.value.is_some());
            prop_assert_eq!((span.offset_delta, span.timestamp_delta), (record.offset_delta, record.timestamp_delta));
            let delta = span.timestamp_delta + i64::from(shift);
            write_with_timestamp(&body[span.start..span.end], delta, &mut shifted).unwrap();
        }
        prop_assert_eq!(spans.last().unwrap().end, body.len());
        let back: Vec<_> = RecordSpans::new(&shifted).map(Result::unwrap).collect();
        for (old, new) in spans.iter().zip(&back) {
            prop_assert_eq!(new.timestamp_delta, old.timestamp_delta + i64::from(shift));
            prop_assert_eq!((new.key, new.offset_delta), (old.key, old.offset_delta));
        }
    }

    #[test]
    fn bytes_of_any_kind_end_in_an_error_not_in_a_panic(bytes: Vec<u8>) {
        for span in RecordSpans::new(&bytes).flatten() {
            prop_assert!(span.start < span.end && span.end <= bytes.len());
        }
        let _ = write_with_timestamp(&bytes, 7, &mut Vec::new());
        let _ = write_with_offset(&bytes, 7, &mut Vec::new());
    }
}
