use super::*;

fn topics_of(bytes: &[u8]) -> Option<Vec<String>> {
    let mut topics = BTreeSet::new();
    add_topics(bytes, &mut topics).map(|()| topics.into_iter().collect())
}

#[test]
fn topics_come_first_in_every_version_and_what_follows_is_ignored() {
    let mut bytes = vec![0, 3, 0, 0, 0, 2, 0, 1, b'b', 0, 1, b'a'];
    bytes.extend([0xff; 9]);
    assert_eq!(topics_of(&bytes), Some(vec!["a".to_owned(), "b".to_owned()]));
}

#[test]
fn bytes_that_are_no_subscription_are_told_apart_from_an_empty_one() {
    assert_eq!(topics_of(&[0, 0, 0, 0, 0, 0]), Some(vec![]));
    assert_eq!(topics_of(&[]), None);
    assert_eq!(topics_of(&[0, 0, 0x7f, 0xff, 0xff, 0xff]), None, "a count without the names");
    assert_eq!(topics_of(&[0, 0, 0xff, 0xff, 0xff, 0xff]), None, "a negative count");
    assert_eq!(topics_of(&[0, 0, 0, 0, 0, 1, 0, 9, b'a']), None, "a name longer than the bytes");
    assert_eq!(topics_of(&[0, 0, 0, 0, 0, 1, 0, 1, 0xff]), None, "a name that is not UTF-8");
    assert_eq!(topics_of(&[0xff, 0xff, 0, 0, 0, 0]), None, "a negative version");
}
