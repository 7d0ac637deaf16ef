use super::*;

#[test]
fn background_work_leaves_a_quarter_of_what_would_be_free_without_it() {
    for (usable, preallocated, copied, spare) in
        [(800, 0, 0, 600), (300, 100, 400, 100), (200, 0, 600, 0), (9, 90, 0, 0)]
    {
        assert_eq!(FreeSpace { usable, preallocated, copied }.spare(), spare, "{usable} usable");
    }
}

#[test]
fn busy_logs_preallocate_equal_shares_of_an_eighth_of_the_free_space() {
    const FREE: u64 = 1 << 30;
    for logs in [1, 4, 16] {
        let mut steps = vec![0; logs];
        for at in (0..logs).cycle().take(1000 * logs) {
            let preallocated = steps.iter().sum::<u64>() - steps[at];
            steps[at] = FreeSpace { usable: FREE - preallocated, preallocated, copied: 0 }.max_step(0);
            assert!(preallocated + steps[at] <= FREE / 8, "{steps:?}");
        }
        assert!(steps.iter().all(|step| *step > FREE / 8 / (logs as u64 + 4)), "{steps:?}");
    }
}

#[test]
fn the_smallest_step_is_granted_only_from_spare_space() {
    assert_eq!(FreeSpace { usable: 800, preallocated: 200, copied: 0 }.max_step(16), 16);
    assert_eq!(FreeSpace { usable: 260, preallocated: 740, copied: 0 }.max_step(16), 10);
}

#[test]
fn a_claim_counts_until_it_shrinks_or_is_dropped() {
    let total = Arc::default();
    let (mut one, other) = (Claim::new(&total, 10), Claim::new(&total, 5));
    one.shrink_to(20);
    assert_eq!(total.load(Ordering::Relaxed), 15);
    one.shrink_to(4);
    drop(other);
    assert_eq!(total.load(Ordering::Relaxed), 4);
}
