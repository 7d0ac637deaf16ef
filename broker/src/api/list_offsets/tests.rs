use super::*;

#[test]
fn special_timestamps_are_known_from_their_version_on() {
    for (timestamp, since) in [(-1, 1), (-2, 1), (-3, 7), (-4, 8), (-5, 9), (0, 1), (i64::MAX, 1)] {
        for version in 1..=10 {
            assert_eq!(is_known(timestamp, version), version >= since, "{timestamp} in {version}");
        }
    }
    assert!(!is_known(-6, 10) && !is_known(i64::MIN, 10));
}
