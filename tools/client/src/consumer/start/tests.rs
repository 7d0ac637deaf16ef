use super::*;

#[test]
fn offsets_are_absolute_or_relative_or_named() {
    assert_eq!(parse_offset("17"), Ok(Start::Offset(17)));
    assert_eq!(parse_offset("-5"), Ok(Start::BeforeEnd(5)));
    assert_eq!(parse_offset("-0"), Ok(Start::BeforeEnd(0)));
    assert_eq!(parse_offset("beginning"), Ok(Start::Beginning));
    assert_eq!(parse_offset("latest"), Ok(Start::End));
    assert!(parse_offset("soon").is_err_and(|reason| reason.contains("beginning")));
    assert_eq!(parse_offset("-9223372036854775808"), Ok(Start::BeforeEnd(i64::MAX)));
}

#[test]
fn a_start_lies_within_the_records_there_are() {
    let bounds = Bounds { starts: BTreeMap::from([(0, 10)]), ends: BTreeMap::from([(0, 20)]) };
    assert_eq!(bounds.place(0, Start::Beginning), 10);
    assert_eq!(bounds.place(0, Start::End), 20);
    assert_eq!(bounds.place(0, Start::BeforeEnd(3)), 17);
    assert_eq!(bounds.place(0, Start::BeforeEnd(300)), 10);
    assert_eq!(bounds.place(0, Start::Offset(15)), 15);
    assert_eq!(bounds.place(0, Start::Offset(3)), 10);
    assert_eq!(bounds.place(0, Start::Offset(30)), 20);
    assert_eq!(bounds.place(0, Start::Committed(30)), 30);
}
