use jackdaw_protocol::records::{BatchBuilder, Codec, filler};

use super::*;

const BOUNDS: Bounds = Bounds {
    end: Position { offset: 10, last_epoch: 3 },
    is_empty: false,
    local_epoch: 1000,
    source_epoch: 5,
    high_watermark: 100,
};

/// A batch of two records.
fn batch(base_offset: i64, epoch: i32) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None).base_offset(base_offset).leader_epoch(epoch);
    builder.push(1, None, Some(b"first"), &[]);
    builder.push(2, None, Some(b"second"), &[]);
    builder.build().to_vec()
}

fn checked(parts: &[&[u8]], bounds: &Bounds) -> Checked {
    check(parts.concat().into(), bounds)
}

fn bytes_of(checked: &Checked) -> Vec<u8> {
    checked.batches.iter().flat_map(|batch| batch.bytes().to_vec()).collect()
}

#[test]
fn batches_pass_unchanged_and_a_truncated_last_one_is_fetched_again() {
    let (first, second, third) = (batch(10, 3), batch(12, 5), batch(14, 5));
    for len in 0..third.len() {
        let records = [&first[..], &second[..], &third[..len]].concat();
        let found = check(records.clone().into(), &BOUNDS);
        assert_eq!(
            (bytes_of(&found), found.has_gap, found.rejected),
            ([&first[..], &second[..]].concat(), false, None)
        );
        assert_eq!(BOUNDS.end.after(&records), Position { offset: 14, last_epoch: 5 });
    }
}

#[test]
fn missing_offsets_and_empty_batches_are_kept_and_count_as_gaps() {
    for records in [batch(20, 3), filler(10, 19, 3).to_vec()] {
        let found = checked(&[&records], &BOUNDS);
        assert_eq!((bytes_of(&found), found.has_gap, found.rejected), (records, true, None));
    }
}

#[test]
fn a_batch_without_a_leader_epoch_gets_that_of_the_batch_before_it() {
    assert_eq!(bytes_of(&checked(&[&batch(10, -1)], &BOUNDS)), batch(10, 3));
    let empty = Bounds { end: Position { offset: 10, last_epoch: -1 }, is_empty: true, ..BOUNDS };
    assert_eq!(bytes_of(&checked(&[&batch(10, -1)], &empty)), batch(10, 0));
    assert_eq!(empty.end.after(&batch(10, -1)), Position { offset: 12, last_epoch: 0 });
}

#[test]
fn only_an_empty_log_accepts_a_batch_that_begins_below_its_end() {
    assert_eq!(checked(&[&batch(9, 3)], &BOUNDS).rejected, Some(Rejected::Overlaps { base_offset: 9 }));
    let found = checked(&[&batch(7, 3), &batch(9, 3)], &Bounds { is_empty: true, ..BOUNDS });
    assert_eq!((bytes_of(&found), found.rejected), (batch(9, 3), None));
}

#[test]
fn corruption_ends_the_usable_part_also_outside_of_the_checksum() {
    let mut flipped = batch(12, 3);
    *flipped.last_mut().unwrap() ^= 1;
    let bad_offsets = [1 << 40, i64::MAX, i64::MAX - 1, -7, 11].map(|base_offset| batch(base_offset, 3));
    for bad in [flipped, batch(12, 2), batch(12, 6)].iter().chain(&bad_offsets) {
        let found = checked(&[&batch(10, 3), bad, &batch(14, 3)], &BOUNDS);
        assert_eq!(bytes_of(&found), batch(10, 3));
        assert!(matches!(found.rejected, Some(Rejected::Corrupt { offset: 12, .. })), "{:?}", found.rejected);
    }
}

#[test]
fn a_base_offset_that_is_slightly_wrong_is_not_taken_for_compaction() {
    for wrong in [4, 8, 13, 14, 28] {
        let records = [batch(10, 3), batch(wrong, 3), batch(14, 3)].concat();
        let found = checked(&[&records], &BOUNDS);
        assert_eq!(bytes_of(&found), batch(10, 3), "{wrong}");
        assert!(matches!(found.rejected, Some(Rejected::Corrupt { offset: 12, .. })), "{:?}", found.rejected);
    }
    for records in
        [batch(2, 3), batch(99, 3), [batch(2, 3), batch(12, 3)].concat(), [batch(26, 3), batch(12, 3)].concat()]
    {
        let found = checked(&[&records], &BOUNDS);
        assert!(found.batches.is_empty());
        assert!(matches!(found.rejected, Some(Rejected::Corrupt { offset: 10, .. })), "{:?}", found.rejected);
    }
}

#[test]
fn an_old_message_format_is_named() {
    let mut old = batch(10, 3);
    old[16] = 1;
    assert_eq!(checked(&[&old], &BOUNDS).rejected, Some(Rejected::OldFormat { offset: 10, magic: 1 }));
}

#[test]
fn no_batch_at_or_above_the_local_leader_epoch_is_accepted() {
    let bounds = Bounds { source_epoch: 1000, ..BOUNDS };
    let found = checked(&[&batch(10, 999), &batch(12, 1000)], &bounds);
    assert_eq!((found.batches.len(), found.rejected), (1, Some(Rejected::EpochAhead { epoch: 1000 })));
}
