use super::*;

#[test]
fn special_timestamps_are_known_from_their_version_on() {
    for (timestamp, since) in [(-1, 1), (-2, 1), (-3, 7), (-4, 8), (-5, 9), (-6, 11), (0, 1), (i64::MAX, 1)] {
        for version in 1..=11 {
            assert_eq!(is_known(timestamp, version), version >= since, "{timestamp} in {version}");
        }
    }
    assert!(!is_known(-7, 11) && !is_known(i64::MIN, 11));
}
