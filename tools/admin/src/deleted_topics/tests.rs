use std::ops::Range;

use super::*;

/// Brokers 1 and 2 were in the ISR. Each copy has its broker, its high watermark and its kept offsets.
fn best(copies: &[(i32, i64, Range<i64>)]) -> (Vec<i32>, String) {
    let logs = Vec::from_iter(copies.iter().map(|(_, high_watermark, kept)| {
        let log = DeletedLog::default().with_high_watermark(*high_watermark);
        log.with_kept_start_offset(kept.start).with_kept_end_offset(kept.end)
    }));
    let best = choose(&Vec::from_iter(copies.iter().map(|it| it.0).zip(&logs)), &[1, 2]);
    (best.replicas, best.gap.unwrap_or_default())
}

#[test]
fn whole_copies_of_the_isr_are_complete_whatever_high_watermark_they_knew() {
    assert_eq!(best(&[(1, 9, 0..10), (2, 7, 0..9), (3, 9, 0..12)]), (vec![1, 2], String::new()));
}

#[test]
fn a_partly_evicted_copy_leads_only_if_none_is_better() {
    assert_eq!(best(&[(1, 9, 4..9), (2, 9, 0..9)]), (vec![2], String::new()));
    assert_eq!(best(&[(1, 9, 4..9), (2, 9, 6..9)]), (vec![1], "lacks offsets 0 to 3".to_owned()));
    assert_eq!(best(&[(2, 0, 9..9)]), (vec![2], "lacks offsets 0 to 8".to_owned()));
}

#[test]
fn a_copy_outside_the_isr_is_never_complete() {
    assert_eq!(best(&[(1, 9, 9..9), (3, 6, 0..12)]), (vec![3], "lacks offsets 6 to 8".to_owned()));
    assert!(best(&[(3, 6, 0..6)]).1.starts_with("may lack the offsets from 6"));
    assert_eq!(best(&[]), (Vec::new(), "has no intact copy on a running broker".to_owned()));
}
