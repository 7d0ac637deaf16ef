use super::*;

/// The size after many full responses over a link with this round trip and bandwidth.
fn settled(round_trip_ms: u64, bytes_per_second: f64) -> usize {
    let elapsed = |size| Duration::from_millis(round_trip_ms) + Duration::from_secs_f64(size as f64 / bytes_per_second);
    (0..20).fold(MIN_BYTES, |size, _| next(size, size, elapsed(size)))
}

#[test]
fn responses_grow_for_a_distant_source_but_not_for_a_near_one_or_a_slow_link() {
    assert_eq!(settled(200, 100e6), MAX_BYTES);
    assert_eq!(settled(1, 1e9), MIN_BYTES);
    assert_eq!(settled(200, 100e3), MIN_BYTES);
}

#[test]
fn the_size_shrinks_once_the_mirror_has_caught_up() {
    assert_eq!((0..4).fold(MAX_BYTES, |size, _| next(size, 1000, Duration::from_millis(500))), MIN_BYTES);
}
