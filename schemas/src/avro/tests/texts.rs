//! Parsing and printing.

use super::*;
use crate::avro::MAX_DEPTH;

#[test]
fn canonical_text_has_the_order_and_spelling_of_java() {
    let text = r#"{"aliases": ["a.Old", "b.Old"], "z": 1, "z": 12e9, "name": "a.R", "type": "record", // comment
        "fields": [{"x": 1.50, "order": "IGNORE", "default": "2", "doc": "\u001f", "type": {"type": "double"}, "name": "f"},
        /* comment */ {"name": "g", "type": ["a.R", {"size": 1, "namespace": "", "name": "F", "type": "fixed"}]}]}"#;
    let expected = concat!(
        r#"{"type":"record","name":"R","namespace":"a","fields":["#,
        r#"{"name":"f","type":"double","doc":"\u001F","default":2.0,"order":"ignore","x":1.5},"#,
        r#"{"name":"g","type":["R",{"type":"fixed","name":"F","namespace":"","size":1}]}],"#,
        r#""z":1.2E10,"aliases":["Old","b.Old"]}"#
    );
    assert_eq!(Schema::parse(text, &[]).unwrap().canonical(), expected);
}

#[test]
fn invalid_schemas_are_rejected_with_the_cause() {
    for (schema, cause) in [
        (json!("Missing"), "Missing is not defined"),
        (json!(["int", {"type": "int"}]), "int occurs twice"),
        (json!([["int"]]), "cannot directly contain a union"),
        (json!({"type": "fixed", "name": "F", "size": -1}), "needs \"size\""),
        (record("R", json!({"a": {"type": "array"}})), "a: the array has no \"items\""),
        (record("R", json!({"a-b": "int"})), "\"a-b\" is invalid"),
        (record("int", json!({})), "name of a primitive"),
        (enumeration(&["A", "A"]), "A occurs twice"),
        (with(enumeration(&["A"]), "default", json!("B")), "not one of its symbols"),
    ] {
        assert_fails(Schema::parse(&schema.to_string(), &[]), cause);
    }
    for text in ["", "int", "[\"int\",]", "\"int\" x", "{\"type\" \"int\"}", "[01]", "\"int\" /*"] {
        assert_fails(Schema::parse(text, &[]), "invalid JSON at line 1");
    }
}

/// schema-registry 1352
#[test]
fn lookups_ignore_docs_and_the_string_class_of_java() {
    let plain = record("R", json!({"f": ["null", "string"]}));
    let generated = record("R", json!({"f": ["null", {"type": "string", "avro.java.string": "String"}]}));
    for other in [generated, with(plain.clone(), "doc", json!("text"))] {
        assert_eq!(parse(&other).lookup_key(), parse(&plain).lookup_key());
        assert_ne!(parse(&other).normalized(), parse(&plain).normalized());
    }
    assert_ne!(parse(&json!({"type": "int", "logicalType": "date"})).lookup_key(), parse(&json!("int")).lookup_key());
}

#[test]
fn normalization_sorts_properties() {
    let schema = parse(&json!({"b": {"y": 1, "x": 2}, "a": 1, "type": "int"}));
    assert_eq!(schema.normalized(), r#"{"type":"int","a":1,"b":{"x":2,"y":1}}"#);
}

/// redpanda 4297
#[test]
fn a_name_is_never_stored_with_two_definitions() {
    let pair = |second| record("R", json!({"a": enumeration(&["A"]), "b": second}));
    for second in [enumeration(&["B"]), record("E", json!({"A": "int"})), record("R", json!({}))] {
        assert_fails(Schema::parse(&pair(second).to_string(), &[]), "defined twice");
    }
    assert_eq!(parse(&pair(enumeration(&["A"]))).canonical(), pair(json!("E")).to_string());
}

#[test]
fn a_schema_may_consist_of_referenced_names() {
    let (inner, outer) = (enumeration(&["A"]).to_string(), record("R", json!({"e": "E"})).to_string());
    let dependencies = [Dependency { name: "E", text: &inner }, Dependency { name: "R", text: &outer }];
    let union = Schema::parse(r#"["R", "E"]"#, &dependencies).unwrap();
    assert_eq!((union.canonical().as_str(), union.record_name()), (r#"["R","E"]"#, None));
    assert_eq!(union.resolved(), json!([record("R", json!({"e": enumeration(&["A"])})), "E"]).to_string());
    assert_eq!(Schema::parse("\"R\"", &dependencies).unwrap().record_name().unwrap(), "R");
    assert_fails(Schema::parse(&inner, &dependencies[1..]), "in the reference R: the type E is not defined");
}

#[test]
fn deep_schemas_do_not_overflow_the_stack() {
    for (open, close, levels) in [
        (r#"{"type":"array","items":"#, "}", 1),
        (r#"[{"type":"map","values":"#, "}]", 2),
        (r#"{"type":"record","name":"R#","fields":[{"name":"f","type":"#, "}]}", 3),
    ] {
        let nest = |n: usize| {
            (0..n).map(|i| open.replace('#', &i.to_string())).collect::<String>() + "\"int\"" + &close.repeat(n)
        };
        assert_fails(Schema::parse(&nest(10_000), &[]), "levels deep");
        let deepest = Schema::parse(&nest(MAX_DEPTH / levels), &[]).unwrap();
        assert_eq!(deepest.canonical(), nest(MAX_DEPTH / levels));
        assert_eq!(deepest.incompatibilities(&deepest, &mut Budget::for_comparisons()), Ok(vec![]));
    }
    let chain = doubling(3_000);
    assert!(chain.resolved().len() < 20_000);
    assert_eq!(chain.incompatibilities(&chain, &mut Budget::for_comparisons()), Err(Error::TooExpensive));
}

#[test]
fn a_schema_whose_canonical_text_would_not_parse_is_rejected() {
    let cycle =
        |length| (0..length).map(move |n| record(&format!("R{n}"), json!({"f": format!("R{}", (n + 1) % length)})));
    parse(&cycle(10).collect());
    assert_fails(Schema::parse(&cycle(200).collect::<Value>().to_string(), &[]), "in the canonical form");
}

#[test]
fn a_long_namespace_is_not_multiplied() {
    let schema =
        with(record(&("n".repeat(10_000) + ".R"), json!({})), "aliases", (0..99).map(|n| format!("A{n}")).collect());
    for padding in [0, 100_000] {
        assert_fails(Schema::parse(&(schema.to_string() + &" ".repeat(padding)), &[]), "too long for so many names");
    }
}

#[test]
fn a_type_object_may_name_a_defined_type() {
    let with_types = |second, own| record("n.R", json!({"a": enumeration(&["A"]), "b": second, "c": ["null", own]}));
    let objects = with_types(json!({"type": "E", "doc": "ignored"}), json!({"type": "n.R"}));
    assert_eq!(parse(&objects).canonical(), parse(&with_types(json!("E"), json!("R"))).canonical());
    assert_fails(Schema::parse(r#"{"type":"Missing"}"#, &[]), "Missing is not defined");
}

#[test]
fn defaults_are_checked_by_the_rule_of_java() {
    for (ty, valid, invalid) in [
        (json!("string"), json!(""), json!(null)),
        (json!("int"), json!(1), json!(3_000_000_000_u32)),
        (json!("long"), json!(1), json!(1.0)),
        (json!("double"), json!("NaN"), json!("many")),
        (json!(["int", "null"]), json!(null), json!("null")),
        (json!({"type": "fixed", "name": "F", "size": 9}), json!("0"), json!(0)),
        (array(json!("boolean")), json!([true]), json!([true, "true"])),
        (json!({"type": "map", "values": "int"}), json!({}), json!({"a": null})),
        (record("N", json!({"a": "int"})), json!({"a": 1, "unknown": 1}), json!({"unknown": 1})),
        (record("N", json!({"a": "int"})), json!({"a": 1}), json!({"a": "1"})),
    ] {
        assert_eq!(parse(&defaulted(ty.clone(), valid)).check_defaults(), Ok(()), "{ty}");
        let invalid = defaulted(ty, invalid);
        assert_fails(parse(&array(invalid.clone())).check_defaults(), "Invalid default for field f of the record R");
        let reference = Dependency { name: "R", text: &invalid.to_string() };
        assert_eq!(Schema::parse("\"R\"", &[reference]).unwrap().check_defaults(), Ok(()));
    }
}

#[test]
fn the_check_of_a_default_in_ambiguous_unions_is_bounded() {
    let ambiguous = record("A", json!({"f": ["A", record("B", json!({"f": ["A", "B"]}))]}));
    let default = (0..250).fold(json!(1), |inner, _| json!({"f": inner}));
    assert_eq!(parse(&defaulted(ambiguous, default)).check_defaults(), Err(Error::TooExpensive));
}
