use super::*;

#[test]
fn over_time_no_more_passes_than_the_rate_allows() {
    let throttle = Throttle::default();
    let (mut passed, rate) = (0usize, 1_000.0);
    for tick in 0..100 {
        let now = Duration::from_millis(100 * tick);
        if throttle.is_open(rate, now) {
            throttle.spend(700);
            passed += 700;
        }
    }
    assert!((9_000..=11_000).contains(&passed), "{passed} in ten seconds");
}

#[test]
fn an_answer_larger_than_a_second_allows_passes_and_is_paid_for_afterwards() {
    let throttle = Throttle::default();
    assert!(throttle.is_open(1_000.0, Duration::from_secs(1)));
    throttle.spend(5_000);
    assert!(!throttle.is_open(1_000.0, Duration::from_secs(4)));
    assert!(throttle.is_open(1_000.0, Duration::from_secs(6)));
}

#[test]
fn only_the_backlog_counts_against_the_recovery_rate() {
    let mut allowance = Allowance::default();
    // The last response follows a gap longer than `ALLOWANCE_TIMEOUT`, so all of it counts as backlog.
    let responses = [(1000, 0), (1030, 1), (1180, 2), (1180, 3), (9000, 1000)];
    let counted = responses.map(|(produced, at)| allowance.excess(100, produced, Duration::from_secs(at)));
    assert_eq!(counted, [100, 70, 0, 50, 100]);
}

#[test]
fn a_replica_skips_the_throttle_only_after_a_response_that_was_wholly_exempt() {
    let mut allowance = Allowance::default();
    let skips = [(100, 1000), (0, 1000), (100, 1250), (0, 1250), (100, 1250), (100, 1250)].map(|(sent, produced)| {
        allowance.excess(sent, produced, Duration::ZERO);
        allowance.covers_last_response()
    });
    assert_eq!(skips, [false, false, true, true, true, false]);
}
