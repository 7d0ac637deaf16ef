use super::*;

#[test]
fn a_seed_draws_the_same_again_and_a_flag_changes_its_own_lot_only() {
    let free = Fixed::default();
    assert_eq!(free.draw(7), free.draw(7));
    assert!((0..20).any(|seed| free.draw(seed) != free.draw(7)));
    for seed in 0..50 {
        let drawn = free.draw(seed);
        let other = if drawn.nodes == 3 { 5 } else { 3 };
        let fixed = Fixed { nodes: Some(other), ..Fixed::default() };
        assert_eq!(fixed.draw(seed), Drawn { nodes: other, ..drawn });
    }
}

#[test]
fn large_records_leave_room_on_the_disk() {
    let drawn = Fixed { record_size: Some(900_000), ..Fixed::default() }.draw(1);
    let a_second = |seconds| drawn.share_of_large(300.0, seconds) * 300.0 * 900_000.0;
    assert!(a_second(60.0) <= LARGE_A_SECOND + 1.0);
    assert!(a_second(1800.0) * 1800.0 <= LARGE_IN_ALL + 1.0);
    let small = Fixed { record_size: Some(100), ..Fixed::default() }.draw(1);
    assert!((small.share_of_large(300.0, 60.0) - 1.0).abs() < f64::EPSILON);
}
