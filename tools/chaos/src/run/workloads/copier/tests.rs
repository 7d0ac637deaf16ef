use super::super::load::Key;
use super::*;

#[test]
fn each_record_has_one_copy() {
    let key = |name: &str| Key { name: name.to_owned(), topic: name.to_owned(), partition: 0 };
    let load = Load { sources: vec![key("from")], copies: vec![key("to")], ..Load::default() };
    let judged = |copies: &[i64]| {
        let copies = (0..).zip(copies).map(|(at, value)| (at, (at + 1) << COPY_SHIFT | value)).collect();
        let read = Read::from([("from".to_owned(), vec![(0, 7), (1, 8)]), ("to".to_owned(), copies)]);
        judge(&load, &read)
    };
    assert_eq!(judged(&[8, 7]), Vec::<String>::new());
    assert_eq!(judged(&[7, 8, 7]), ["[DATA_LOSS] record 7 was copied 2 times"]);
    assert_eq!(judged(&[8]), ["record 7 was copied 0 times"]);
    assert_eq!(judged(&[7, 8, 9]), ["[DATA_LOSS] record 9 has a copy, but no original"]);
}
