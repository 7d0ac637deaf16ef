use super::*;

fn record(offset: i64) -> Record {
    Record { topic: "orders", partition: 0, offset, key: offset.unsigned_abs(), is_tombstone: false }
}

fn log(offsets: impl IntoIterator<Item = i64>) -> Records {
    offsets.into_iter().map(record).collect()
}

fn with_ten_records() -> Ledger {
    let mut ledger = Ledger::default();
    ledger.acknowledge(0, log(0..10));
    ledger
}

fn kind(result: Result<(), Violation>) -> Option<Kind> {
    result.err().map(|violation| violation.kind)
}

#[test]
fn only_the_announced_records_may_be_missing() {
    let mut ledger = with_ten_records();
    ledger.announce_loss(0, |it| it.offset >= 8);
    assert_eq!(kind(ledger.check(0, &log(0..8))), None);
    let message = ledger.check(0, &log(0..6)).unwrap_err().to_string();
    assert!(loss::is_marked(&message) && message.ends_with("2 of orders-0 at offsets 6 to 7"));
}

#[test]
fn another_record_at_the_same_offset_is_a_loss() {
    let mut found = log(0..9);
    found.insert(Record { key: 99, ..record(9) });
    assert_eq!(kind(with_ten_records().check(0, &found)), Some(Kind::Lost));
}

#[test]
fn a_failover_may_lose_the_end_of_a_partition_but_leaves_no_gap() {
    for (found, expected) in [(log(0..5), None), (log([0, 1, 4]), Some(Kind::Lost))] {
        let mut ledger = with_ten_records();
        ledger.fail_over(1, &found);
        assert_eq!(kind(ledger.check(1, &found)), expected);
    }
}

#[test]
fn a_trim_after_a_failover_does_not_cover_the_unreplicated_records() {
    let mut ledger = with_ten_records();
    ledger.fail_over(1, &log(0..5));
    ledger.announce_deletion(1, |it| it.offset < 20);
    assert_eq!(ledger.owed(0), &log(5..10));
}

#[test]
fn an_aborted_record_must_not_be_read() {
    let mut ledger = with_ten_records();
    ledger.transact(10, true);
    ledger.transact(11, false);
    assert_eq!(kind(ledger.check(0, &log(0..11))), None);
    assert_eq!(kind(ledger.check(0, &log(0..12))), Some(Kind::Exposed));
    assert_eq!(kind(ledger.consume(0, "share", &log(0..10), &log(0..12), false)), Some(Kind::Exposed));
}

#[test]
fn a_tombstone_may_disappear_only_with_its_key() {
    let (mut ledger, tombstone) = (Ledger::default(), Record { offset: 1, is_tombstone: true, ..record(0) });
    ledger.acknowledge(0, [tombstone]);
    assert_eq!(kind(ledger.check(0, &[record(0), tombstone].into())), None);
    assert_eq!(kind(ledger.check(0, &Records::new())), None);
    assert_eq!(kind(ledger.check(0, &log([0]))), Some(Kind::Exposed));
}

#[test]
fn a_group_may_reread_records_but_not_skip_them() {
    let mut ledger = with_ten_records();
    assert_eq!(kind(ledger.consume(0, "g", &log(0..5), &log(0..5), false)), None);
    assert_eq!(kind(ledger.consume(0, "g", &log(0..7), &log(3..7), false)), None);
    assert_eq!(kind(ledger.consume(0, "g", &log(0..7), &log(3..7), true)), Some(Kind::Skipped));
    assert_eq!(kind(ledger.consume(0, "g", &log(0..10), &log(8..10), false)), Some(Kind::Skipped));
}

#[test]
fn a_restore_that_ends_before_a_new_value_must_have_the_previous_one() {
    let mut ledger = with_ten_records();
    ledger.replace(0, record(0), [Record { key: 0, ..record(10) }].into());
    ledger.roll_back(0, |it| it.offset >= 10);
    assert_eq!(kind(ledger.check(0, &log(0..10))), None);
    assert_eq!(kind(ledger.check(0, &log(1..10))), Some(Kind::Lost));
}
