use super::Outcome::{Aborted, Committed, Unknown};
use super::*;

/// One key has two values, an aborted one, a tombstone, and a value whose commit got no response.
fn check(end: i64, found: &[i64]) -> Result<(), String> {
    let record = |offset| Record { topic: TOPIC, partition: 0, offset, key: 7, is_tombstone: offset == 3 };
    let model = Model((0..).map(record).zip([Committed, Committed, Aborted, Committed, Unknown]).collect());
    model.check(end, &found.iter().copied().map(record).collect())
}

#[test]
fn a_key_must_have_its_latest_value_as_of_the_end() {
    assert_eq!([check(1, &[0]), check(3, &[0, 1]), check(3, &[1])], [Ok(()), Ok(()), Ok(())]);
    assert_eq!(check(1, &[]).unwrap_err(), "key 7 has no value instead of the value of offset 0");
    assert!(check(3, &[0]).is_err());
}

#[test]
fn a_deleted_value_may_remain_only_with_its_tombstone() {
    assert_eq!([check(4, &[1, 3]), check(4, &[])], [Ok(()), Ok(())]);
    assert_eq!(check(4, &[1]).unwrap_err(), "key 7 has the value of offset 1 instead of no value");
}

#[test]
fn an_aborted_or_unacknowledged_record_must_not_be_readable() {
    assert!(check(4, &[2, 3]).is_err() && check(9, &[8]).is_err());
}

#[test]
fn a_commit_without_a_response_may_have_either_outcome() {
    assert_eq!([check(5, &[4]), check(5, &[])], [Ok(()), Ok(())]);
}
