use super::*;

fn disk(used: u64) -> Space {
    Space { capacity: 1000, used }
}

#[test]
fn disk_above_the_threshold_passes_its_smallest_sufficient_log_to_the_emptiest_one() {
    assert_eq!(relieve(disk(900), &[500, 20, 150, 200], &[disk(400), disk(100)], 0.85), [(2, 1)]);
    assert_eq!(relieve(disk(840), &[500, 20, 150], &[disk(100)], 0.85), []);
}

#[test]
fn no_target_is_filled_to_the_threshold() {
    assert_eq!(relieve(disk(900), &[500, 40, 30, 0], &[disk(750), disk(900)], 0.85), [(1, 0)]);
}
