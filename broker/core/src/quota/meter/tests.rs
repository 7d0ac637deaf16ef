use super::*;

const KAFKAS: Windows = Windows { count: 11, size_ms: 1000 };

#[test]
fn a_burst_is_paid_for_until_the_rate_is_right_again() {
    let mut rate = Rate::default();
    rate.add(10_000.0, 5_000, KAFKAS);
    assert_eq!(rate.excess_ms(1_000.0, 5_000, KAFKAS), 0, "ten seconds may be used at once");
    rate.add(5_000.0, 5_000, KAFKAS);
    assert_eq!(rate.excess_ms(1_000.0, 5_000, KAFKAS), 5_000);
    assert_eq!(rate.excess_ms(1_000.0, 15_000, KAFKAS), 5_000, "all windows are remembered");
    assert_eq!(rate.excess_ms(1_000.0, 16_000, KAFKAS), 0);
}

#[test]
fn who_waits_as_long_as_he_is_told_uses_what_he_may() {
    for (size, limit) in [(1_000.0, 50_000.0), (16_384.0, 100_000.0), (3_000_000.0, 1_000_000.0)] {
        let (mut rate, mut now_ms, mut used) = (Rate::default(), 0, 0.0);
        while now_ms < 300_000 {
            rate.add(size, now_ms, KAFKAS);
            used += size;
            now_ms += rate.excess_ms(limit, now_ms, KAFKAS).max(1);
        }
        let average = used * 1000.0 / now_ms as f64;
        assert!((0.9..1.1).contains(&(average / limit)), "{average} at {limit}");
    }
}

#[test]
fn a_rate_holds_one_window_more_than_asked_for_and_nothing_of_who_left() {
    let mut rate = Rate::default();
    for now_ms in (0..60_000).step_by(10) {
        rate.add(1.0, now_ms, KAFKAS);
        assert!(rate.windows.len() <= 12);
    }
    assert!(!rate.is_idle(60_000, KAFKAS, 1.0));
    assert!(rate.is_idle(71_000, KAFKAS, 1.0));
}

#[test]
fn a_bucket_gives_once_what_all_windows_allow_and_then_at_its_rate() {
    let (mut bucket, limit) = (Bucket::default(), 2.0);
    bucket.take(30.0, limit, 1_000);
    assert_eq!(bucket.excess_ms(limit, 1_000, KAFKAS), 4_000);
    assert_eq!(bucket.excess_ms(limit, 4_000, KAFKAS), 1_000);
    assert_eq!(bucket.excess_ms(limit, 5_000, KAFKAS), 0);
    assert!(!bucket.is_idle(5_000, KAFKAS, limit));
    assert!(bucket.is_idle(16_000, KAFKAS, limit));
}
