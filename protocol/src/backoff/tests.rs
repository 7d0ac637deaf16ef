use super::*;

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(900));

fn pauses_ms(mut backoff: Backoff, random: u32) -> [u128; 6] {
    std::array::from_fn(|_| backoff.next_pause(random).as_millis())
}

#[test]
fn pauses_double_within_a_fifth_and_never_exceed_the_maximum() {
    assert_eq!(pauses_ms(BACKOFF, 0), [80, 160, 320, 640, 720, 720]);
    assert_eq!(pauses_ms(BACKOFF, u32::MAX), [120, 240, 480, 900, 900, 900]);
}

#[test]
fn pauses_are_spread_evenly_at_the_maximum_too() {
    assert_eq!(pauses_ms(BACKOFF, 1 << 31), [100, 200, 400, 770, 810, 810]);
}

#[test]
fn a_reset_returns_to_the_initial_pause() {
    let mut backoff = BACKOFF;
    let first = backoff.next_pause(7);
    assert_eq!(backoff.next_pause(7), BACKOFF.pause(1, 7));
    assert_eq!(backoff.failures(), 2);
    backoff.reset();
    assert_eq!((backoff.failures(), backoff.next_pause(7)), (0, first));
}

#[test]
fn the_maximum_overrides_a_longer_initial_pause() {
    assert_eq!(pauses_ms(Backoff::new(Duration::from_secs(1), Duration::from_millis(10)), u32::MAX), [10; 6]);
    assert_eq!(pauses_ms(Backoff::new(Duration::from_secs(1), Duration::ZERO), u32::MAX), [0; 6]);
}

#[test]
fn extreme_values_do_not_overflow() {
    assert_eq!(pauses_ms(Backoff { failures: u32::MAX, ..BACKOFF }, u32::MAX), [900; 6]);
    for random in [0, u32::MAX] {
        assert!(Backoff::new(Duration::MAX, Duration::MAX).pause(u32::MAX, random) > Duration::MAX / 2);
    }
}
