use super::*;

const SLOW: Duration = Duration::from_millis(80);

#[test]
fn fetches_grow_while_commits_are_fast_and_shrink_at_a_slow_one() {
    let mut pace = CatchUpPace::default();
    for _ in 0..30 {
        assert_eq!(pace.after_response((pace.max_bytes(), pace.max_bytes()), Duration::ZERO), Duration::ZERO);
    }
    assert!(pace.max_bytes() > 10 << 20);
    assert_eq!(pace.after_response((10 << 20, 10 << 20), SLOW), SLOW);
    assert_eq!(pace.max_bytes(), MIN_STEP);
}

#[test]
fn catch_up_gains_on_any_producer_although_all_commits_are_slow() {
    let (mut pace, produced) = (CatchUpPace::default(), 5 << 20);
    let mut fetch = || {
        let bytes = pace.max_bytes();
        let gained = bytes.saturating_sub(produced);
        (gained, pace.after_response((bytes, gained), SLOW))
    };
    let rounds = Vec::from_iter((0..20).map(|_| fetch()));
    assert_eq!((rounds[0], rounds[19].0), ((0, Duration::ZERO), MIN_STEP));
}
