use super::*;

#[test]
fn a_time_is_a_number_a_date_or_so_long_ago() {
    let now = Timestamp::from_millisecond(1_000_000_000).unwrap();
    let read = |text| time_at(text, now);
    assert_eq!(read("1700000000000"), Ok(1_700_000_000_000));
    assert_eq!(read("1970-01-01T00:00:01Z"), Ok(1000));
    assert_eq!(read("1970-01-01T01:00:00.5+01:00"), Ok(500));
    assert_eq!(read("1970-01-03"), Ok(2 * DAY));
    assert_eq!((read("1970-01-01T00:02"), read("1970-01-01 00:02:00")), (Ok(2 * MINUTE), Ok(2 * MINUTE)));
    assert_eq!((read("now"), read("-5m")), (Ok(1_000_000_000), Ok(1_000_000_000 - 5 * MINUTE)));
    assert_eq!((read("-1d"), read("-1h30m")), (Ok(1_000_000_000 - DAY), Ok(1_000_000_000 - 90 * MINUTE)));
    assert!(read("-5").is_err_and(|reason| reason.contains("-5m")));
    assert!(read("5m").is_err_and(|reason| reason.contains("-5m")));
    assert_eq!((length("15m"), length("1h 30m")), (Ok(15 * MINUTE), Ok(90 * MINUTE)));
    assert!(length("15").is_err() && length("-5m").is_err());
    assert!(read("yesterday").is_err_and(|reason| reason.contains("2026-01-31T12:00:00Z")));
}

#[test]
fn sizes_are_read_with_decimal_and_binary_units() {
    assert_eq!(bytes("100").unwrap(), 100);
    assert_eq!((bytes("16KiB").unwrap(), bytes("16k").unwrap()), (16_384, 16_384));
    assert_eq!(bytes("800KB").unwrap(), 800_000);
    assert!(bytes("16Kib").unwrap_err().contains("unknown unit 'Kib'"));
    assert_eq!(bytes("1.5MiB").unwrap(), 1_572_864);
    assert!(["GiB", "1.5", "1.000KB", "1.2.3MB"].iter().all(|text| bytes(text).is_err()));
    assert!(bytes("99999999999GiB").is_err());
}

#[test]
fn settings_take_units_where_kafka_has_numbers_and_everything_else_as_it_is() {
    let value = |text| setting(text).unwrap().1;
    assert_eq!((value("retention.ms=7d"), value("segment.bytes = 1GiB")), ("604800000".into(), "1073741824".into()));
    assert_eq!((value("log.retention.hours=7d"), value("log.retention.hours=90m")), ("168".into(), "90m".into()));
    assert_eq!((value("retention.ms=-1"), value("retention.bytes=5")), ("-1".into(), "5".into()));
    assert_eq!((value("cleanup.policy=compact"), value("retention.ms=soon")), ("compact".into(), "soon".into()));
    assert!(setting("retention.ms").is_err());
}

#[test]
fn numbers_are_told_in_words() {
    let words = [("retention.ms", "604800000"), ("segment.bytes", "1073741824"), ("x.bytes", "1048588")];
    let told = words.map(|(key, value)| in_words(key, value).unwrap());
    assert_eq!(told, ["7d", "1GiB", "about 1MiB"]);
    assert_eq!(in_words("x.bytes", "2147483639").unwrap(), "about 2GiB");
    assert_eq!((in_words("retention.ms", "-1"), in_words("partitions", "5000")), (None, None));
    let told = [30, 2500, 90 * MINUTE, 3 * DAY, DAY + 5 * SECOND].map(duration);
    assert_eq!(told, ["30ms", "2.5s", "1h 30m", "3d", "1d"]);
    assert_eq!(time_text(2 * DAY), "1970-01-03T00:00:00Z");
}
