use super::*;

#[test]
fn replicas_are_named_one_by_one_or_all() {
    let list = Throttled::parse;
    assert_eq!(list(&[]), Throttled::None);
    assert!(list(&["0:1", "3:2"]).contains(3, 2));
    assert!(!list(&["0:1", "3:2"]).contains(3, 1));
    assert!(list(&["*"]).contains(9, 9));
}
