//! Verdicts and their reasons. The scenario `avro-verdicts` compares many more with Java's.

use super::*;

#[track_caller]
fn assert_reasons(reader: &Value, writer: &Value, expected: &[&str]) {
    assert_eq!(reasons(reader, writer).iter().map(|it| it.split_once(':').unwrap().0).collect::<Vec<_>>(), expected);
}

#[test]
fn numbers_are_promoted_only_to_wider_types() {
    let numbers = ["int", "long", "float", "double"].map(Value::from);
    for (r, reader) in numbers.iter().enumerate() {
        for (w, writer) in numbers.iter().enumerate() {
            assert_eq!(reasons(reader, writer).is_empty(), r >= w, "{reader} reads {writer}");
        }
    }
}

/// redpanda 4120, 16649 and 24032
#[test]
fn a_null_default_differs_from_a_missing_default() {
    let (null, missing) = (defaulted(json!(["null", "int"]), json!(null)), record("R", json!({"f": ["null", "int"]})));
    assert_reasons(&null, &record("R", json!({})), &[]);
    assert_reasons(&missing, &record("R", json!({})), &["READER_FIELD_MISSING_DEFAULT_VALUE at R.f"]);
    assert_ne!(parse(&null).lookup_key(), parse(&missing).lookup_key());
}

/// redpanda 2169
#[test]
fn the_readers_enum_default_replaces_unknown_symbols() {
    let writer = with(enumeration(&["A", "B"]), "default", json!("A"));
    assert_reasons(&enumeration(&["A"]), &writer, &["MISSING_ENUM_SYMBOLS at E"]);
    assert_reasons(&with(enumeration(&["A"]), "default", json!("A")), &writer, &[]);
}

/// schema-registry 253
#[test]
fn a_change_of_a_record_inside_a_union_is_found() {
    let order =
        |price| record("Order", json!({"items": array(json!(["null", record("Item", json!({"price": price}))]))}));
    assert_reasons(
        &order("int"),
        &order("long"),
        &["TYPE_MISMATCH at Order.items[].price", "MISSING_UNION_BRANCH at Order.items[]"],
    );
}

#[test]
fn only_the_readers_aliases_apply() {
    let old = record("a.Old", json!({"x": "int"}));
    let mut new = with(record("a.New", json!({"y": "int"})), "aliases", json!(["Old"]));
    new["fields"][0]["aliases"] = json!(["x"]);
    assert_reasons(&new, &old, &[]);
    assert_reasons(&old, &new, &["NAME_MISMATCH at Old", "READER_FIELD_MISSING_DEFAULT_VALUE at Old.x"]);
    assert_reasons(&new, &record("b.New", json!({"x": "int", "y": "int"})), &["AMBIGUOUS_FIELD_ALIAS at New.y"]);
}

#[test]
fn a_pair_that_a_union_tolerated_is_still_reported_elsewhere() {
    let fixed = |name, size| json!({"type": "fixed", "name": name, "size": size});
    let reader = record("R", json!({"a": [fixed("x.F", 1), fixed("y.F", 2)], "b": "x.F"}));
    assert_reasons(&reader, &record("R", json!({"a": fixed("F", 2), "b": "F"})), &["TYPE_MISMATCH at R.b"]);
}

#[test]
fn work_and_reasons_are_bounded() {
    assert_eq!(doubling(80).incompatibilities(&doubling(80), &mut Budget::new(100_000)), Ok(vec![]));
    let union = |ty| parse(&(0..300).map(|n| record(&format!("n{n}.R"), json!({"f": ty}))).collect());
    assert_eq!(union("int").incompatibilities(&union("long"), &mut Budget::new(1_000_000)), Err(Error::TooExpensive));
    let wide = record("R", (0..99).map(|n| (format!("f{n}"), "int")).collect());
    assert_eq!(reasons(&wide, &record("R", json!({}))).len(), crate::limits::MAX_REASONS);
}
