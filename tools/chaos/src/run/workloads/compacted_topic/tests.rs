use super::*;

#[test]
fn the_last_value_of_a_key_must_be_there_or_a_later_one() {
    let acknowledged = Acknowledged::from([(1, (10, 100)), (2, (20, 200))]);
    let record = |offset, key, value| Numbered { offset, key: Some(key), value };
    assert!(missing(&acknowledged, &[record(10, 1, 100), record(25, 2, 7)]).is_empty());
    assert_eq!(missing(&acknowledged, &[record(9, 1, 100), record(20, 2, 200)]).len(), 1, "an older one is none");
    assert_eq!(missing(&acknowledged, &[record(10, 1, 99), record(20, 2, 200)]).len(), 1, "another value is none");
}
