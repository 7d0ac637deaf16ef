use super::*;

#[test]
fn a_star_is_any_text_and_a_question_mark_one_letter() {
    for (pattern, name, is) in [
        ("orders-*", "orders-eu", true),
        ("orders-*", "orders", false),
        ("*", "", true),
        ("*-eu", "orders-eu-eu", true),
        ("*-eu", "orders-eu-us", false),
        ("a*b*c", "a-b-b-c", true),
        ("a?c", "abc", true),
        ("a?c", "ac", false),
        ("abc", "abcd", false),
    ] {
        assert_eq!(matches(pattern, name), is, "{pattern} {name}");
    }
    assert!(!matches(&"*a".repeat(50), &"a".repeat(49)));
}

#[test]
fn a_pattern_means_each_topic_once_and_none_of_kafkas_own() {
    let topic = |name: &str| Topic {
        name: name.to_owned(),
        id: uuid::Uuid::nil(),
        internal: name.starts_with("__"),
        partitions: BTreeMap::new(),
    };
    let known = ["__offsets", "a", "b1", "b2"].map(|name| (name.to_owned(), topic(name))).into();
    let asked = ["b2", "b*", "x*", "y"].map(str::to_owned);
    assert_eq!(choose(&asked, &known), (vec!["b2", "b1"], vec!["x*", "y"]));
    assert_eq!(choose(&["*".to_owned()], &known).0, ["a", "b1", "b2"]);
    assert_eq!(choose(&["__offsets".to_owned()], &known).0, ["__offsets"]);
}
