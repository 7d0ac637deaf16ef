//! Checking, decoding and encoding.

use super::*;
use crate::avro::MAX_DEPTH;

fn decimal() -> Value {
    json!({"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2})
}

fn logical(ty: &str, name: &str) -> Value {
    json!({"type": ty, "logicalType": name})
}

#[test]
fn values_round_trip_through_plain_json() {
    let fixed = json!({"type": "fixed", "name": "F", "size": 3, "logicalType": "decimal", "precision": 6});
    let events =
        json!([record("A", json!({"x": "int"})), record("B", json!({"y": "int"})), record("n.C", json!({"x": "int"}))]);
    let cases: &[(Value, &str, &[u8])] = &[
        (json!("int"), "-2147483648", b"\xff\xff\xff\xff\x0f"),
        (json!("long"), "9223372036854775807", b"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
        (json!("float"), "0.1", b"\xcd\xcc\xcc\x3d"),
        (json!("float"), r#""-Infinity""#, b"\0\0\x80\xff"),
        (json!("double"), r#""NaN""#, b"\0\0\0\0\0\0\xf8\x7f"),
        (json!("string"), r#""é\n""#, b"\x06\xc3\xa9\n"),
        (json!(["bytes"]), r#""\u0000\u009Bÿ""#, b"\0\x06\0\x9b\xff"),
        (json!([decimal()]), r#""-0.05""#, b"\0\x02\xfb"),
        (fixed, r#""-2""#, b"\xff\xff\xfe"),
        (array(json!(["null", "boolean"])), "[null,true]", b"\x04\0\x02\x01\0"),
        (json!(["int", "long"]), r#"{"long":1}"#, b"\x02\x02"),
        (json!(["int", "long"]), "2147483648", b"\x02\x80\x80\x80\x80\x10"),
        (json!([enumeration(&["A"]), "string"]), r#"{"string":"A"}"#, b"\x02\x02A"),
        (json!(["int", {"type": "map", "values": "int"}]), r#"{"map":{"int":1}}"#, b"\x02\x02\x06int\x02\0"),
        (json!([record("A", json!({})), record("\".B", json!({}))]), r#"{"\".B":{}}"#, b"\x02"),
        (events.clone(), r#"{"y":1}"#, b"\x02\x02"),
        (events, r#"{"n.C":{"x":1}}"#, b"\x04\x02"),
    ];
    for (schema, json, payload) in cases {
        let schema = parse(schema);
        assert_eq!(encode(&schema, json).as_deref(), Ok(*payload), "{json}");
        assert_eq!(decode(&schema, payload).as_deref(), Ok(*json));
        assert_eq!(check(&schema, payload), Ok(()));
    }
}

#[test]
fn encoding_accepts_avros_json_and_applies_defaults() {
    for (schema, given, printed) in [
        (json!(["null", "string"]), r#"{"string": "a"}"#, r#""a""#),
        (json!("float"), "0.10000000149011612", "0.1"),
        (json!("double"), "3", "3.0"),
        (json!("float"), "-122.419416", "-122.41942"),
        (json!(["null", "int", "float"]), "-122.419416", "-122.41942"),
        (json!(["float", "double"]), "-122.419416", "-122.419416"),
        (json!(["float", "double"]), "9007199254740995", "9007199254740996.0"),
        (json!("double"), "1e-999", "0.0"),
        (json!("int"), "12.0", "12"),
        (json!("long"), "-9.007199254740993e15", "-9007199254740993"),
        (json!(["int", "double"]), "12.0", "12.0"),
        (json!(["null", logical("int", "date")]), r#""1969-12-31""#, "-1"),
        (json!([logical("int", "date"), "string"]), r#""1969-12-31""#, r#""1969-12-31""#),
        (logical("int", "time-millis"), r#""00:01:00.5""#, "60500"),
        (logical("long", "timestamp-micros"), r#""1970-01-01T02:00:01+02:00""#, "1000000"),
        (logical("long", "local-timestamp-millis"), r#""1970-01-02T00:00:01""#, "86401000"),
        (decimal(), "12345678901234567890123.40", r#""12345678901234567890123.40""#),
        (decimal(), "1.5e2", r#""150.00""#),
        (defaulted(decimal(), json!("5")), "{}", r#"{"f":"0.53"}"#),
        (defaulted(json!(["int", "null"]), json!(null)), "{}", r#"{"f":null}"#),
    ] {
        let schema = parse(&schema);
        assert_eq!(decode(&schema, &encode(&schema, given).unwrap()).unwrap(), printed);
    }
}

#[test]
fn encoding_fails_instead_of_changing_a_value() {
    let order = record("R", json!({"items": array(json!(["null", record("Item", json!({"price": "int"}))]))}));
    for (schema, json, cause) in [
        (json!("int"), "2147483648", "out of range"),
        (json!("long"), "1.5", "expected long, found 1.5"),
        (json!("long"), "1e2000000000", "out of range"),
        (json!("float"), "1e39", "does not fit"),
        (json!("double"), "1e999", "does not fit"),
        (logical("int", "date"), "true", "expected date as an integer or a string such as"),
        (logical("int", "date"), r#""2024-01-02T03:00:00""#, "expected date"),
        (logical("int", "date"), r#""24-01-02""#, "expected date"),
        (logical("int", "time-millis"), r#""1200""#, "expected time-millis"),
        (logical("long", "timestamp-millis"), r#""2024-01-02T03:00:00""#, "expected timestamp-millis"),
        (logical("long", "timestamp-millis"), r#""2024-01-02T03:00:00.0001Z""#, "more precise"),
        (logical("long", "timestamp-nanos"), r#""3024-01-02T03:00:00Z""#, "out of range"),
        (logical("long", "local-timestamp-millis"), r#""2024-01-02T03:00:00+02:00""#, "expected local"),
        (decimal(), r#""£5""#, "expected a decimal"),
        (decimal(), r#""\u0004\u00d2""#, "expected a decimal"),
        (json!("bytes"), r#""€""#, "not a byte"),
        (decimal(), "0.001", "more than 2 decimal places"),
        (decimal(), "1e2000000000", "too large"),
        (decimal(), r#""12,50""#, "expected a decimal"),
        (decimal(), r#""£12.50""#, "not a decimal"),
        (decimal(), r#""5""#, "expected a decimal"),
        (order.clone(), r#"{"items": [null, {"price": "1"}]}"#, "items[1].price: expected int"),
        (order.clone(), r#"{"items": [{}]}"#, "items[0].price: the field is missing"),
        (order.clone(), r#"{"items": [], "extra": 1}"#, "extra: the record R has no such field"),
        (order, r#"{"items": [], "items": []}"#, "items: the field occurs twice"),
        (defaulted(json!("int"), json!(null)), "{}", "f (default in the schema): expected int"),
        (defaulted(json!("R"), json!({})), "{}", "levels deep"),
    ] {
        assert_fails(encode(&parse(&schema), json), cause);
    }
}

#[test]
fn malformed_payloads_are_rejected_with_the_field() {
    let cases: &[(Value, &[u8], &str)] = &[
        (json!("int"), b"\0\0\0", "2 bytes after the value"),
        (json!("int"), b"\x80", "f: the payload ends"),
        (json!("int"), b"\xff\xff\xff\xff\x10", "f: the integer has more than 32 bits"),
        (json!("long"), &[0xff; 11], "f: the integer has more than 64 bits"),
        (json!("string"), b"\x02\xff", "f: the string is not UTF-8"),
        (json!("bytes"), b"\x01", "f: the length -1"),
        (json!("bytes"), b"\x80\x80\x80\x80\x10", "f: the payload ends after 0 of"),
        (json!(["null"]), b"\x02", "f: the index 1"),
        (enumeration(&["A"]), b"\x01", "f: the index -1"),
        (array(json!("boolean")), b"\x04\0\x02\0", "f[1]: a boolean"),
        (array(json!("int")), b"\x01\x04\0\0", "do not have the size"),
        (array(json!("null")), b"\x80\x80\x80\x80\x10\0", "f: a block claims 2147483648 items"),
        (json!("R"), b"", "levels deep"),
    ];
    for (ty, payload, cause) in cases {
        let schema = parse(&record("R", json!({"f": ty})));
        assert_fails(check(&schema, payload), cause);
        assert_fails(decode(&schema, payload), cause);
    }
}

#[test]
fn blocks_may_state_their_size() {
    assert_eq!(decode(&parse(&array(json!("int"))), b"\x03\x04\x02\x04\x02\x06\0").unwrap(), "[1,2,3]");
}

#[test]
fn values_without_bytes_cannot_multiply_time_or_output() {
    let many_blocks = b"\x80\x80\x08".repeat(100);
    for (schema, payload) in [(doubling(80), &[][..]), (parse(&array(json!("null"))), &many_blocks)] {
        assert_eq!(check(&schema, payload), Err(Error::TooExpensive));
        assert_eq!(decode(&schema, payload), Err(Error::TooExpensive));
    }
    let long_names = parse(&array(record("R", json!({"f".repeat(10_000): "null"}))));
    assert_fails(decode(&long_names, &many_blocks), "the JSON exceeds");
}

#[test]
fn the_deepest_valid_value_round_trips() {
    let schema = parse(&record("List", json!({"next": ["null", "List"]})));
    let list = |length: usize| [vec![2; length - 1], vec![0]].concat();
    let deepest = list(MAX_DEPTH / 2);
    assert_eq!(check(&schema, &deepest), Ok(()));
    assert_eq!(encode(&schema, &decode(&schema, &deepest).unwrap()).unwrap(), deepest);
    assert_fails(check(&schema, &list(MAX_DEPTH / 2 + 1)), "levels deep");
}
