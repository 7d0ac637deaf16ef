use super::*;

/// Offsets 0 to 5, of which 2 and 5 have no committed record.
fn known() -> Known {
    Known { records: vec![(0, 10), (1, 11), (3, 13), (4, 14)], end: 6 }
}

#[test]
fn a_read_that_repeats_known_records_adds_the_new_ones() {
    let mut known = known();
    assert_eq!(known.add(1, 1, &[]), Ok(()));
    assert_eq!(known.add(1, 4, &[(1, 11), (3, 13)]), Ok(()));
    assert_eq!(known.add(4, 8, &[(4, 14), (7, 17)]), Ok(()));
    assert_eq!((known.records.last(), known.records.len(), known.end), (Some(&(7, 17)), 5, 8));
}

#[test]
fn a_skipped_changed_or_aborted_record_is_a_difference() {
    for found in [&[(3, 13)][..], &[(1, 11)], &[(1, 99), (3, 13)], &[(1, 11), (2, 12), (3, 13)]] {
        assert!(known().add(1, 4, found).is_err(), "{found:?}");
    }
}
