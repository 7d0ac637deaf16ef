use jackdaw_protocol::records::{BatchBuilder, Codec};

use super::*;

fn batch(base_offset: i64, count: usize, is_control: bool) -> Bytes {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset).control(is_control);
    for _ in 0..count {
        builder.push(0, None, Some(b"value"), &[]);
    }
    builder.build()
}

fn acquired(offsets: RangeInclusive<i64>, delivery_count: i16) -> Acquired {
    Acquired { offsets, delivery_count }
}

#[test]
fn acquired_offsets_without_a_record_are_gaps() {
    let bytes = [batch(0, 4, false), batch(4, 1, true), batch(8, 3, false), batch(11, 1, true)].concat();
    let delivery = Delivery::new(0, 1, bytes.into(), vec![acquired(2..=8, 2), acquired(10..=11, 1)]).unwrap();
    assert_eq!(delivery.acquired, [acquired(2..=3, 2), acquired(8..=8, 2), acquired(10..=10, 1)]);
    assert_eq!(delivery.gaps, [4..=7, 11..=11]);
    let counts = [1, 2, 4, 9, 10, 12].map(|offset| delivery.delivery_count(offset));
    assert_eq!(counts, [None, Some(2), None, None, Some(1), None]);
}

#[test]
fn offsets_after_the_last_batch_are_neither_records_nor_gaps() {
    let delivery = Delivery::new(0, 1, batch(0, 2, false), vec![acquired(0..=5, 1), acquired(6..=9, 1)]).unwrap();
    assert_eq!(delivery.acquired, [acquired(0..=1, 1)]);
    assert!(delivery.gaps.is_empty());
}
