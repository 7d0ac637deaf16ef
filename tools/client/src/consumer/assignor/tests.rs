#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

fn names(topics: &[&str]) -> Vec<String> {
    topics.iter().map(|topic| (*topic).to_owned()).collect()
}

#[test]
fn members_get_ranges_and_the_first_get_the_rest() {
    let members = BTreeMap::from([
        ("a".to_owned(), names(&["t", "u"])),
        ("b".to_owned(), names(&["t"])),
        ("c".to_owned(), names(&["t"])),
    ]);
    let counts = BTreeMap::from([("t".to_owned(), 8), ("u".to_owned(), 1), ("nobody's".to_owned(), 3)]);
    let assigned = range(&members, &counts);
    assert_eq!(assigned["a"], BTreeMap::from([("t".to_owned(), vec![0, 1, 2]), ("u".to_owned(), vec![0])]));
    assert_eq!(assigned["b"], BTreeMap::from([("t".to_owned(), vec![3, 4, 5])]));
    assert_eq!(assigned["c"], BTreeMap::from([("t".to_owned(), vec![6, 7])]));
}

#[test]
fn members_beyond_the_partitions_get_none() {
    let members = BTreeMap::from([("a".to_owned(), names(&["t"])), ("b".to_owned(), names(&["t"]))]);
    let assigned = range(&members, &BTreeMap::from([("t".to_owned(), 1)]));
    assert_eq!(assigned["b"], Assignment::new());
}

#[test]
fn what_members_exchange_comes_back() {
    let topics = subscribed_topics(&subscription(&["t", "u"]).unwrap()).unwrap();
    assert_eq!(topics, ["t", "u"]);
    let assignment = BTreeMap::from([("t".to_owned(), vec![0, 2])]);
    assert_eq!(assigned_partitions(&assignment_bytes(&assignment).unwrap()), Ok(assignment));
    assert_eq!(assigned_partitions(&Bytes::new()), Ok(Assignment::new()));
    assert!(subscribed_topics(&Bytes::from_static(&[0])).is_err());
    assert!(subscribed_topics(&Bytes::from_static(&[0, 0, 0x7f, 0xff, 0xff, 0xff])).is_err());
}
