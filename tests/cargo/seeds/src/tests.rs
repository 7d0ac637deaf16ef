use super::*;

#[test]
fn the_fresh_range_has_a_tenth_as_many_seeds_and_at_least_one() {
    assert_eq!(fresh_range(500, Some(7_000)), 7_000..7_050);
    assert_eq!(fresh_range(8, Some(7_000)), 7_000..7_001);
    assert!(fresh_range(500, None).is_empty());
}
