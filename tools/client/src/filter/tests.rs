#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;

const ORDER: &str = r#"{"id": 9007199254740993, "total": 12.5, "zip": "01234", "paid": true, "note": null, "<b> c": "x y",
    "at": "2026-01-31T12:00:00Z", "items": [{"sku": "tea", "count": "3"}, {"sku": "K\u00e4se", "tags": ["a", "b"]}]}"#;
const HEADERS: &[(&[u8], Option<&[u8]>)] = &[(b"trace-id", Some(b"old")), (b"trace-id", Some(b"7")), (b"empty", None)];

fn order() -> Fields<'static> {
    Fields::new(Some(b"customer-7"), Some(ORDER.as_bytes()), HEADERS)
}

fn holds(filter: &str, fields: &Fields<'_>) -> bool {
    filter.parse::<FieldFilter>().unwrap_or_else(|error| panic!("{filter}: {error}")).matches(fields)
}

#[test]
fn each_operator_accepts_and_rejects() {
    for (accepted, rejected) in [
        ("key = customer-7", "key = customer"),
        ("value.id = 9007199254740993", "value.id = 9007199254740992"),
        ("value.total==12.50", "value.total = \"12.50\""),
        ("value.total > 9 AND value.total < 13", "value.total > 9 and value.total < 12.5"),
        ("value.total >= 12.5 and $.total <= 12.5", "value.paid > 0"),
        ("value.zip = 1234", "value.zip = '1234'"),
        ("value.at > 2026-01-31", "value.at < 2026-01-31"),
        ("value.paid = true and value.note = null", "value.note > a"),
        ("value.items[*].count > 2", "value.items[1].count > 2"),
        ("value..sku contains KÄS", "value.note contains null"),
        ("value.items[*].sku != milk and value.missing != 1", "value.items[*].sku != tea"),
        ("value.items[-1].tags exists", "value.note exists"),
        (r#"value["<b> c"] = "x y""#, "value['<b> c'] = x"),
        ("headers.trace-id = 7", "headers.trace-id = old"),
        ("headers.trace-id exists", "headers.empty exists"),
    ] {
        assert!(holds(accepted, &order()), "{accepted}");
        assert!(!holds(rejected, &order()), "{rejected}");
    }
}

#[test]
fn a_tombstone_and_binary_data_have_no_members() {
    let record = Fields::new(Some(b"{\xff"), None, &[]);
    assert!(holds("value = null and key exists", &record));
    assert!(!holds("value exists", &record) && !holds("key.id exists", &record));
}

#[test]
fn an_error_has_its_position_in_characters() {
    for (filter, expected) in [
        ("total > 1", "1: expected a field"),
        ("value.größe 1", "13: expected ="),
        ("value.a =", "10: expected a value"),
        ("value.a = b c", "13: expected `and`"),
        ("value.a = b or key = c", "13: `or` is not supported"),
        ("value.a = 'b", "11: this quote"),
        ("value. = 1", "7: expected a name"),
        ("value[1 = 1", "6: this `[`"),
        ("value[a] = 1", "6: expected a quoted name"),
        ("value[?@.a] exists", "7: brackets"),
        ("value[*,*] exists", "8: brackets"),
        ("value..a..b exists", "9: a field can have only one"),
        (&"a".repeat(2000), "1025: the limit"),
    ] {
        let error = filter.parse::<FieldFilter>().unwrap_err().to_string();
        assert!(error.starts_with(&format!("at character {expected}")), "{filter}: {error}");
    }
}

#[test]
fn no_part_of_a_filter_causes_a_panic() {
    let filter = r#"value..["ä\"'"][0:2].é-1['\''].* contains "İ\u00e4" and key<='ß\"#;
    let ends = || filter.char_indices().map(|(index, _)| index);
    let parts = ends().flat_map(|end| ends().map(move |start| format!("{}{}", &filter[..end], &filter[start..])));
    assert!(parts.filter_map(|part| Some(part.parse::<FieldFilter>().ok()?.excerpts(&order()))).count() > 0);
}

#[test]
fn suggested_paths_parse_and_select_their_values() {
    let paths = order().paths(100);
    let text = |path: &String| order().text(&FieldPath::parse_list(path).unwrap()[0], 12).unwrap();
    let found = Vec::from_iter(paths[5..].iter().map(|path| format!("{path} {}", text(path))));
    let expected = [r#"value["<b> c"] x y"#, "value.at 2026-01-31T1…", "value.items[*].sku tea, Käse"];
    assert_eq!(found[..3], expected);
    assert_eq!((paths.last().unwrap().as_str(), order().paths(2).len()), ("headers.empty", 2));
    assert!(FieldPath::parse_list(&"key,".repeat(9)).is_err());
}

#[test]
fn an_excerpt_has_the_match_in_its_own_spelling() {
    let text = format!("{}NeedLE{}", "İ".repeat(100), "x".repeat(100));
    let excerpts = "value contains needle".parse::<FieldFilter>().unwrap().excerpts(&Fields::new(
        None,
        Some(text.as_bytes()),
        &[],
    ));
    let (before, after) = (format!("…{}", "İ".repeat(40)), format!("{}…", "x".repeat(60)));
    assert_eq!(excerpts, [Excerpt { label: "value".to_owned(), before, matched: "NeedLE".to_owned(), after }]);
}
