use super::*;

#[test]
fn accounts_share_the_limit_and_release_their_usage_when_dropped() {
    let budget = Budget::new("x.max.bytes", 400);
    let (mut first, mut second) = (Account::default(), Account::default());
    first.update(&mut Usage::default(), Usage::stored(1000));
    first.attach(&budget);
    second.attach(&budget);
    let error = second.check(Usage::stored(1)).unwrap_err().to_string();
    assert!(error.contains("1000 of the 300 bytes that x.max.bytes allows"), "{error}");
    assert_eq!(second.check(Usage::active(100)), Ok(()), "stored state does not block active state");
    assert!(second.check(Usage::active(101)).is_err());
    drop(first);
    assert_eq!(budget.usage(), Usage::default());
    assert_eq!(second.check(Usage::stored(300)), Ok(()));
}

#[test]
fn a_throttled_line_is_due_once_a_minute() {
    let throttle = LogThrottle::new();
    assert_eq!([5, 6, 60_004, 60_005].map(|now_ms| throttle.is_due(now_ms)), [true, false, false, true]);
}

#[test]
fn the_largest_holders_are_listed_with_short_names_until_they_release_their_claims() {
    let (shares, long) = (Arc::<Shares>::default(), "é".repeat(1000));
    let claims =
        [("a", 1), ("b\n", 5), (&long, 4), ("c", 2), ("c", 1)].map(|(name, amount)| shares.claim(name, amount));
    assert_eq!(shares.largest().to_string(), format!(r#""b\n" (5), "{}..." (4), "c" (3)"#, &long[..100]));
    assert_eq!(shares.unclaimed(20), 7);
    drop(claims);
    assert_eq!((shares.largest().to_string(), shares.unclaimed(20)), ("none".into(), 20));
}

#[test]
fn growth_without_a_principal_leaves_a_twelfth_free() {
    let budget = Budget::new("x.max.bytes", 4800);
    assert_eq!([3300, 3301].map(|bytes| budget.check_unclaimed(Usage::stored(bytes)).is_ok()), [true, false]);
}
