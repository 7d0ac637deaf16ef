#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use jackdaw_schemas::{Format, Schema};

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

fn plain(json: &str) -> Fields<'_> {
    Fields::new(None, Some(json.as_bytes()), &[])
}

fn column(path: &str, fields: &Fields<'_>) -> String {
    fields.text(&FieldPath::parse_list(path).unwrap()[0], 200).unwrap_or_default()
}

#[test]
fn numbers_keep_their_digits_and_compare_exactly() {
    let record = plain(r#"{"id": 123456789012345678901234567890, "all": [12.50, -0.0, 901.5260301538721, -1E+400]}"#);
    assert_eq!(
        column("value", &record),
        r#"{"id":123456789012345678901234567890,"all":[12.50,-0.0,901.5260301538721,-1E+400]}"#
    );
    for (accepted, rejected) in [
        ("value.id = 123456789012345678901234567890", "value.id = 123456789012345678901234567891"),
        ("value.all[0] = +.125e2", "value.all[0] >= 12.500000000000000001"),
        ("value.all[1] = 0", "value.all[1] < 0"),
        ("value.all[2] = 901.5260301538721", "value.all[2] != 901.5260301538721"),
        ("value.all[3] < -9e399", "value.all[3] < -2e400"),
    ] {
        assert!(holds(accepted, &record) && !holds(rejected, &record), "{accepted}");
    }
    assert!(holds("key = -2 and value > 255", &Fields::new(Some(b"\xff\xfe"), Some(b"\0\0\x01\0"), &[])));
}

#[test]
fn times_compare_as_instants_in_any_spelling() {
    let record = plain(r#"{"at": "2027-01-01T01:00:00.5+01:00", "never": "9999-12-31T23:59:59Z"}"#);
    assert!(holds("value.at = 2027-01-01T00:00:00.500Z and value.at < '2027-01-01 00:01'", &record));
    assert!(holds("value.at > 2027-01-01 and value.at > 2026-12 and value.never = 9999-12-31T22:59:59-01:00", &record));
    assert!(!holds("value.at > 2027-01-01T00:30:00Z", &record));
}

#[test]
fn indexes_and_slices_select_as_in_the_standard() {
    let record = plain("[0, 1, 2, 3, 4]");
    for (path, expected) in [
        ("[-1]", "4"),
        ("[-6]", ""),
        ("[ 1 : 3 ]", "1, 2"),
        ("[-2:]", "3, 4"),
        ("[:99:2]", "0, 2, 4"),
        ("[3:1]", ""),
        ("[::0]", ""),
        ("[::-2]", "4, 2, 0"),
        ("[3:0:-1]", "3, 2, 1"),
        ("[9223372036854775807:-9223372036854775808:-9223372036854775808]", "4"),
    ] {
        assert_eq!(column(&format!("value{path}"), &record), expected, "{path}");
    }
}

#[test]
fn json_that_is_too_deep_or_invalid_is_text() {
    for text in ["[".repeat(100_000) + &"]".repeat(100_000), r#"[{"a" 1}]"#.to_owned()] {
        assert!(holds("value contains [", &plain(&text)) && !holds("value[0] exists", &plain(&text)));
    }
}

/// The value of a record that is written with a schema.
fn decoded(format: Format, schema: &str, json: &str) -> [Reading; 2] {
    let schema = Schema::parse(format, schema, &[]).unwrap();
    [Reading::Raw, Reading::Decoded(schema.decode_typed(&[0], &schema.encode(&[0], json).unwrap()).unwrap())]
}

#[test]
fn protobuf_columns_have_defaults_dates_and_decimals() {
    let schema = r#"syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/type/timeofday.proto";
        message Order { message Item { int32 count = 1; } repeated Item items = 1; optional bool is_gift = 2;
        confluent.type.Decimal price = 3; google.type.TimeOfDay opens = 4; }"#;
    let json = r#"{"items": [{}, {"count": 5}], "price": {"value": "BOI=", "scale": 2}, "opens": {"hours": 9}}"#;
    let readings = decoded(Format::Protobuf, schema, json);
    let record = plain("").with_readings(&readings);
    assert_eq!(record.paths(9), ["value.items[*].count", "value.price", "value.opens"]);
    let columns = ["items[*].count", "is_gift", "price", "opens"].map(|path| column(&format!("value.{path}"), &record));
    assert_eq!(columns, ["0, 5", "", "12.50", "09:00:00"]);
    assert!(holds("value.price = 12.5 and value.price.scale = 2 and value.opens < 10:00", &record));
}

#[test]
fn an_avro_time_is_also_its_number_and_a_branch_may_be_named() {
    let schema = r#"{"type": "record", "name": "Order", "fields": [
        {"name": "at", "type": ["int", {"type": "long", "logicalType": "timestamp-millis"}]},
        {"name": "far", "type": {"type": "int", "logicalType": "date"}}]}"#;
    let readings = decoded(Format::Avro, schema, r#"{"at": {"long": 1500}, "far": 2000000000}"#);
    let record = plain("").with_readings(&readings);
    assert_eq!(["value.at", "value.far"].map(|path| column(path, &record)), ["1970-01-01T00:00:01.5Z", "2000000000"]);
    assert!(holds("value.at = 1970-01-01T00:00:01.500Z and value.at.long = 1500 and value.at = '1500'", &record));
    assert!(holds("value contains 1500 and value contains 1970-01 and value.far > 9999-12-31", &record));
}

/// How many of these keys are counted as undecoded without a registry.
fn undecoded(keys: impl Iterator<Item = Vec<u8>>) -> u64 {
    let mut census = Census::default();
    for key in keys {
        let reading = census.not_decoded(Part::Key, &key, None, |_| Failure::Undecodable(String::new()));
        reading.doubt().into_iter().for_each(|doubt| census.count(doubt));
    }
    census.undecoded().map_or(0, |it| it.count)
}

#[test]
fn only_data_with_schemas_counts_as_undecoded() {
    let framed = |id: u32| [&[0], &id.to_be_bytes()[..], b"data"].concat();
    let random = || (1..1000u128).map(|it| it.wrapping_mul(u128::MAX / 1009).to_be_bytes().repeat(2));
    assert_eq!(undecoded([framed(7), b"text".to_vec()].into_iter().cycle().take(10)), 5);
    assert_eq!(undecoded(random().chain([framed(7)])), 0);
    assert_eq!(undecoded((0..9).map(|it: i64| (1_800_000_000_000 + it).to_be_bytes().to_vec())), 0);
    assert_eq!(undecoded((0..1000).map(framed)), 0);
}

/// The reason for which a record is counted as not judged.
fn doubt(filter: &str, fields: &Fields<'_>) -> Option<String> {
    let mut census = Census::default();
    census.count(&filter.parse::<FieldFilter>().unwrap().doubt(fields)?);
    Some(census.undecoded()?.reason)
}

#[test]
fn times_and_numbers_are_never_ordered_as_text() {
    let schema = r#"{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"},
        {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
        {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}}]}"#;
    let readings = decoded(Format::Avro, schema, r#"{"id": 7, "at": 1000000000000, "total": "99.00"}"#);
    let fields = Fields::new(None, Some(b""), &[]).with_readings(&readings);
    assert!(holds(r#"value.at < -1h and value.total < "100""#, &fields) && !holds("value.at > -1h", &fields));
    for filter in ["value.at > yesterday", "value.total > 1,000", "value.id < 2027-01-02"] {
        assert!(!holds(filter, &fields), "{filter}");
        assert!(doubt(filter, &fields).unwrap().contains("cannot be compared with"), "{filter}");
    }
    assert_eq!(doubt("value.at > yesterday and value.id = 8", &fields), None);
}

#[test]
fn malformed_json_is_counted_but_other_text_is_not() {
    let of = |value: &'static [u8]| Fields::new(None, Some(value), &[]);
    for value in [&br#"{"id":2,"total":NaN}"#[..], br#" { "id":2,"#, b"{\"id\":2,\"name\":\"\xe4\"}", b"[{'id': 2}]"] {
        assert!(doubt("value.id = 2", &of(value)).unwrap().starts_with("its value is not valid JSON"));
        assert_eq!(doubt("value contains 2", &of(value)), None);
    }
    assert_eq!(doubt("value.id = 2", &of(b"[INFO] id 2")), None);
    assert!(holds("value.id = 2", &of(b"\xef\xbb\xbf{\"id\":2}")));
}

#[test]
fn a_field_that_no_tested_record_has_is_named() {
    let filter: FieldFilter = "value.paid = true and value.items.sku = tea and value.later = 1".parse().unwrap();
    assert!(!filter.matches(&order()));
    assert_eq!(filter.absent_field(), Some("value.items.sku"));
    assert!(!filter.matches(&Fields::new(None, Some(br#"{"paid":true,"items":{"sku":"milk"}}"#), &[])));
    assert_eq!(filter.absent_field(), None);
}

#[test]
fn a_binary_column_is_an_integer_or_hex() {
    let headers: &[(&[u8], Option<&[u8]>)] =
        &[(b"offset", Some(&[0, 0, 0, 0, 0, 0, 0, 107])), (b"id", Some(&[0, 1, 255]))];
    let columns = FieldPath::parse_list("headers.offset, headers.id").unwrap();
    let texts = Vec::from_iter(columns.iter().filter_map(|it| Fields::new(None, None, headers).text(it, 100)));
    assert_eq!(texts, ["107", "00 01 ff"]);
}
