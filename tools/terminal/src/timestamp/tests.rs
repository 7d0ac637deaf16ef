#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

#[test]
fn a_recent_time_in_another_unit_is_ambiguous() {
    for (text, reading) in [
        ("1700000000", "as seconds it is 2023-11-14T22:13:20Z"),
        ("1700000000000000", "as microseconds it is 2023-11-14T22:13:20Z"),
        ("1700000000000000000", "as nanoseconds it is 2023-11-14T22:13:20Z"),
        ("20261218", "as YYYYMMDD it is 2026-12-18T00:00:00Z"),
        ("202612181230", "as YYYYMMDDhhmm it is 2026-12-18T12:30:00Z"),
        ("20261218123059", "as YYYYMMDDhhmmss it is 2026-12-18T12:30:59Z"),
    ] {
        let error = parse_unambiguous(text).unwrap_err();
        assert!(error.contains(reading), "{error}");
        assert_eq!(parse(text).unwrap().ms.to_string(), text);
    }
}

#[test]
fn other_numbers_and_dates_are_unambiguous() {
    for number in [0, 8000, 20_261_318, 19_991_231, 1_700_000_000_000, i64::MAX] {
        assert_eq!(parse_unambiguous(&number.to_string()), Ok(number));
    }
    assert_eq!(parse_unambiguous("1970-01-20T16:13:20Z"), Ok(1_700_000_000));
    assert_eq!((record_warning(-1), record_warning(i64::MIN)), (None, None));
}
