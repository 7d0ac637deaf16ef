use super::*;

fn facts(segments: &[(i64, u32)]) -> Vec<Facts> {
    segments.iter().map(|&(base, size)| Facts { base, size, index_sizes: (size / 10, size / 10) }).collect()
}

fn bounds(cleaned: Option<i64>, last_stable: i64) -> Bounds {
    Bounds { log_start: 0, log_end: 400, last_stable, cleaned }
}

#[test]
fn cleaning_stops_before_the_segment_that_holds_the_last_stable_offset() {
    let sealed = facts(&[(0, 100), (100, 200), (200, 400)]);
    let all = dirty(&sealed, 300, &bounds(None, 400), None);
    assert_eq!((all.first_dirty_offset, all.first_uncleanable_offset), (0, 300));
    assert_eq!((all.clean_bytes, all.cleanable_bytes), (0, 700));
    let unstable = dirty(&sealed, 300, &bounds(None, 250), None);
    assert_eq!((unstable.first_uncleanable_offset, unstable.cleanable_bytes), (200, 300));
    let at_the_edge = dirty(&sealed, 300, &bounds(None, 200), None);
    assert_eq!(at_the_edge.first_uncleanable_offset, 200);
    let young = dirty(&sealed, 300, &bounds(None, 400), Some(100));
    assert_eq!((young.first_uncleanable_offset, young.cleanable_bytes), (100, 100));
    let none = dirty(&sealed, 300, &bounds(None, 0), None);
    assert_eq!((none.first_uncleanable_offset, none.cleanable_bytes), (0, 0));
}

#[test]
fn the_ratio_is_that_of_cleanable_to_all_but_uncleanable_bytes() {
    let sealed = facts(&[(0, 100), (100, 300), (200, 400)]);
    let dirty = |cleaned, stable| super::dirty(&sealed, 300, &bounds(Some(cleaned), stable), None);
    assert_eq!(dirty(100, 400).ratio(), 0.875);
    assert_eq!(dirty(200, 400).ratio(), 0.5);
    assert!(!dirty(200, 400).is_due(0.5));
    assert!(dirty(200, 400).is_due(0.4));
    assert_eq!(dirty(300, 400).cleanable_bytes, 0);
    // Half of a segment is clean: it counts as clean and as dirty.
    assert_eq!((dirty(150, 400).clean_bytes, dirty(150, 400).cleanable_bytes), (400, 700));
    // The last stable offset fell behind what is clean (it cannot, but the cleaner checkpoint can be wrong).
    assert_eq!(dirty(250, 150).cleanable_bytes, 0);
    assert_eq!(super::dirty(&[], 0, &bounds(None, 0), None).ratio(), 0.0);
}

#[test]
fn a_checkpoint_outside_of_the_log_is_forgotten() {
    let at =
        |log_start, cleaned| Bounds { log_start, log_end: 400, last_stable: 400, cleaned: Some(cleaned) }.first_dirty();
    assert_eq!(at(50, 49), (50, true));
    assert_eq!(at(50, 401), (50, true));
    assert_eq!(at(50, 400), (400, false));
    assert_eq!(at(50, 50), (50, false));
}

#[test]
fn overdue_records_are_compacted_whatever_the_ratio() {
    let sealed = facts(&[(0, 1000), (100, 1)]);
    let mut found = dirty(&sealed, 200, &bounds(Some(100), 400), None);
    assert!(!found.is_due(0.5));
    found.overdue_ms = 1;
    assert!(found.is_due(0.5));
    found.cleanable_bytes = 0;
    assert!(!found.is_due(0.5));
}

#[test]
fn small_neighbours_become_one_segment_within_size_index_and_span() {
    let far = i64::from(i32::MAX);
    let group = |segments: &[(i64, u32)], next, bytes, index| groups(&facts(segments), next, bytes, index);
    assert_eq!(group(&[(0, 40), (10, 40), (20, 40), (30, 40)], 40, 100, 1000), [0..2, 2..4]);
    assert_eq!(group(&[(0, 400), (10, 40)], 40, 100, 1000), [0..1, 1..2]);
    assert_eq!(group(&[(0, 40), (10, 40), (20, 40)], 40, 1000, 9), [0..2, 2..3]);
    assert_eq!(group(&[(0, 40), (10, 40)], far + 1, 1000, 1000).as_slice(), std::slice::from_ref(&(0..2)));
    assert_eq!(group(&[(0, 40), (10, 40)], far + 2, 1000, 1000), [0..1, 1..2]);
    assert_eq!(group(&[(0, 40), (10, 0), (far + 9, 40)], far + 10, 1000, 1000), [0..2, 2..3]);
    assert!(group(&[], 0, 1, 1).is_empty());
}
