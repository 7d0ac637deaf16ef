use super::*;

fn of(seen: i64, keyed: i64, keys: i64) -> LogDescription {
    let facts = LogFacts {
        seen_records: Some(seen),
        keyed_records: Some(keyed),
        distinct_keys: Some(keys),
        ..LogFacts::default()
    };
    LogDescription::new(100, Some(facts))
}

#[test]
fn the_records_per_key_are_reported_without_advice() {
    let verdict = |seen, keyed, keys| of(seen, keyed, keys).verdict().unwrap_or_default();
    assert_eq!(verdict(1000, 1000, 100), "10.0 records per key");
    assert_eq!(verdict(110, 100, 80), "1.2 records per key; 10 records have no key");
    assert_eq!(verdict(10, 0, 0), "does not apply: no record has a key");
    assert_eq!(verdict(0, 0, 0), "no records, so nothing to compact");
    assert_eq!(LogDescription::new(5, None).verdict(), None, "Apache Kafka tells the size only");
}

#[test]
fn records_that_nobody_has_looked_at_are_not_none() {
    let facts = LogFacts {
        log_start_offset: Some(0),
        log_end_offset: Some(12_000_000),
        seen_records: Some(0),
        keyed_records: Some(0),
        distinct_keys: Some(0),
        ..LogFacts::default()
    };
    let unseen = LogDescription::new(1 << 30, Some(facts));
    assert_eq!((unseen.distinct_keys, unseen.offset_span), (None, Some(12_000_000)));
    let verdict = LogDescription::sum([unseen].iter()).verdict().unwrap_or_default();
    assert_eq!(verdict, "not known yet: no record in 12000000 offsets has been scanned");
}

#[test]
fn partitions_add_up_and_one_that_knows_nothing_takes_nothing_away() {
    let sum = LogDescription::sum([of(100, 100, 10), LogDescription::new(7, None), of(20, 20, 20)].iter());
    assert_eq!((sum.size, sum.distinct_keys, sum.records_per_key), (Some(207), Some(30), Some(4.0)));
}
