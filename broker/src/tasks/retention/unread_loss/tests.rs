use super::*;

fn committed(group: &str, offset: i64) -> CommittedOffset {
    CommittedOffset { group: group.into(), offset, is_active: true }
}

#[test]
fn a_group_loses_what_lies_between_its_offset_and_what_stays() {
    let groups = [committed("far-behind", 3), committed("within", 15), committed("just-there", 20)];
    let lost: Vec<_> = losses(&groups, 10, 20).map(|l| (l.group.to_string(), l.from, l.until, l.records)).collect();
    assert_eq!(lost, [("far-behind".to_owned(), 10, 20, 10), ("within".to_owned(), 15, 20, 5)]);
    assert_eq!(losses(&groups, 20, 20).count(), 0);
}

#[test]
fn a_group_is_warned_once_of_the_same_records_and_again_of_further_ones() {
    let mut warned = Warned::default();
    let topic = Uuid::from_u128(1);
    let loss = |until| losses(&[committed("g", 0)], 0, until).next().expect("a loss");
    assert!(warned.is_news(topic, 0, &loss(10)));
    warned.end_round();
    assert!(!warned.is_news(topic, 0, &loss(10)));
    assert!(warned.is_news(topic, 1, &loss(10)));
    warned.end_round();
    assert!(warned.is_news(topic, 0, &loss(20)));
    assert!(!warned.is_news(topic, 0, &loss(15)));
    warned.end_round();
    warned.end_round(); // nobody lagged: forgotten
    assert!(warned.until.is_empty());
    assert!(warned.is_news(topic, 0, &loss(20)));
}
