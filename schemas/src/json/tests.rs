//! Texts, references and error messages.

mod backtrack;
mod compatibility;
mod generated;
mod limits;

use serde_json::json;

use super::*;

const DRAFT_2019: &str = "https://json-schema.org/draft/2019-09/schema";
const DRAFT_2020: &str = "https://json-schema.org/draft/2020-12/schema";

fn parse(root: &Value, dependencies: &[(&str, Value)]) -> Result<Schema, Error> {
    let texts: Vec<_> = dependencies.iter().map(|(name, it)| (name, it.to_string())).collect();
    Schema::parse(&root.to_string(), &Vec::from_iter(texts.iter().map(|(name, text)| Dependency { name, text })), true)
}

fn schema(root: &Value) -> Schema {
    parse(root, &[]).unwrap_or_else(|error| panic!("{root}: {error}"))
}

fn check(schema: &Schema, record: impl ToString) -> Result<(), Error> {
    let payload = record.to_string();
    schema.check(payload.as_bytes(), &mut Budget::for_bytes(payload.len()))
}

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader.incompatibilities(writer, &mut Budget::for_comparisons()).unwrap()
}

#[track_caller]
fn assert_fails<T>(result: Result<T, Error>, expected: &str) {
    let message = result.err().expect(expected).to_string();
    assert!(message.contains(expected) && message.len() < 1_000, "{message}");
}

#[test]
fn round_trips_remove_only_whitespace() {
    let text = r#" { "z" : [ 1.10, 123456789012345678901234567890 ], "title": "a \" b\\" , "a" : 1E2 } "#;
    let compact = r#"{"z":[1.10,123456789012345678901234567890],"title":"a \" b\\","a":1E2}"#;
    let schema = Schema::parse(text, &[], true).unwrap();
    assert_eq!(schema.canonical(), compact);
    assert_eq!(schema.record_name().unwrap(), r#"a " b\"#);
    assert_eq!(schema.encode(text, &mut Budget::for_bytes(0)).unwrap(), compact.as_bytes());
    assert_eq!(decode(text.as_bytes()).unwrap(), compact);
    for payload in [&b""[..], b"1 2", b"\"\xff\"", b"{"] {
        assert_fails(decode(payload), "cannot be parsed as JSON");
    }
}

/// schema-registry 2956: a lookup failed with `normalize=true`.
#[test]
fn normalization_ignores_key_order_and_escapes() {
    for text in [r#"{"b": [{"y": 1.50, "x": "\u0041"}], "a": 2}"#, r#"{"a":2,"\u0062":[{"x":"A","y":1.50}]}"#] {
        assert_eq!(Schema::parse(text, &[], true).unwrap().normalized(), r#"{"a":2,"b":[{"x":"A","y":1.50}]}"#);
    }
}

/// redpanda 4297: a name that was defined twice was accepted.
#[test]
fn ambiguous_names_are_rejected() {
    assert_fails(Schema::parse(r#"{"properties":{"a":{},"a":{}}}"#, &[], true), "the key a occurs twice");
    assert_fails(check(&schema(&json!({})), r#"{"a":1,"a":2}"#), "the key a occurs twice");
    let twice = json!({"a": {"$id": "x"}, "b": {"$id": "x"}});
    schema(&json!({"properties": twice}));
    assert_fails(parse(&json!({"properties": twice, "items": {"$ref": "x"}}), &[]), "defined twice");
}

#[test]
fn malformed_keywords_are_named() {
    for (root, expected) in [
        (json!("string"), "must be an object or a boolean"),
        (json!({"type": "record"}), r#"type is "record", and must be"#),
        (json!({"properties": {"a": 1}}), "properties/a is 1"),
        (json!({"maxLength": -1}), "maxLength is -1"),
        (json!({"multipleOf": 0}), "multipleOf is 0"),
        (json!({"oneOf": []}), "oneOf is []"),
        (json!({"$ref": "#/a"}), "does not exist"),
    ] {
        assert_fails(parse(&root, &[]), expected);
    }
}

/// redpanda PR 28780: references of references were not resolved.
#[test]
fn references_of_references_resolve_by_name_under_any_id() {
    for id in ["", "order", "https://example.test/a/order.json", "urn:example:order"] {
        for (outer, inner) in
            [("b.json", "c.json"), ("x/b", "../y/c"), ("https://example.test/b", "urn:c"), ("b b", "./c")]
        {
            let dependencies = [
                (inner, json!({"$id": "https://other.test/c", "definitions": {"a/ b": {"type": "integer"}}})),
                (outer, json!({"items": {"$ref": format!("{inner}#/definitions/a~1%20b")}})),
            ];
            let schema = parse(&json!({"$id": id, "items": {"$ref": outer}}), &dependencies).unwrap();
            check(&schema, "[[1]]").unwrap();
            assert_fails(check(&schema, "[[1,null]]"), "[0][1]: null");
        }
    }
    for (reference, name) in [("b", "https://example.test/b"), ("https://example.test/b", "b")] {
        let root = json!({"$id": "https://example.test/a", "items": {"$ref": reference}});
        assert_fails(check(&parse(&root, &[(name, json!(false))]).unwrap(), "[1]"), "not allowed");
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test needs a real file")]
fn a_schema_never_reads_a_file() {
    let path = std::env::temp_dir().join(format!("jackdaw-{}.json", uuid::Uuid::new_v4()));
    std::fs::write(&path, json!({"$schema": DRAFT_2020}).to_string()).unwrap();
    let url = format!("file://{}", path.display());
    let [by_url, by_path, as_draft] =
        [json!({"$ref": url}), json!({"$ref": path}), json!({"$schema": url, "prefixItems": [false]})]
            .map(|it| parse(&it, &[]));
    std::fs::remove_file(path).unwrap();
    assert_fails(by_url, "never read");
    assert_fails(by_path, "never read");
    check(&as_draft.unwrap(), "[1]").unwrap();
}

#[test]
fn errors_name_the_field_also_inside_a_union() {
    let price = json!({"price": {"minimum": 0}});
    let item = json!({"type": "object", "required": ["price"], "properties": price, "additionalProperties": false});
    let schema = schema(&json!({"properties": {"items": {"items": {"oneOf": [{"type": "null"}, item]}}}}));
    for (item, expected) in [
        (json!({"price": -1}), "items[2].price: -1 is invalid: must be >=0"),
        (json!({}), "items[2]: {} is invalid: missing properties 'price'"),
        (json!({"price": 1, "x": 2}), "items[2].x: 2 is not allowed"),
        (json!(7), "items[2]: 7 matches no branch"),
    ] {
        assert_fails(check(&schema, json!({"items": [null, {"price": 1}, item]})), expected);
    }
}

#[test]
fn special_cases_of_keywords_follow_the_standard() {
    let draft_4 = "http://json-schema.org/draft-04/schema#";
    for (root, valid, invalid) in [
        (json!({"$schema": draft_4, "maximum": 2, "exclusiveMaximum": true, "const": 0}), "1", "2"),
        (json!({"$ref": "#n", "minimum": 5, "definitions": {"a": {"$id": "#n", "maximum": 1}}}), "1", "5"),
        (json!({"$schema": DRAFT_2019, "$ref": "#n", "minimum": 5, "$defs": {"a": {"$anchor": "n"}}}), "5", "1"),
        (
            json!({"$schema": DRAFT_2019, "dependencies": {"a": ["b"]}, "dependentRequired": {"a": []}}),
            "{}",
            r#"{"a":1}"#,
        ),
        (json!({"multipleOf": 0.01}), "19.99", "19.991"),
        (json!({"uniqueItems": true}), "[9007199254740992,9007199254740993]", r#"[{"a":1,"b":0},{"b":-0.0,"a":1.0}]"#),
        (json!({"pattern": r"^[\w-.]+\s\d\b"}), r#""a-. 1""#, r#""é 1""#),
        (json!({"type": "string", "format": "date"}), r#""soon""#, "1"),
        (json!({"type": "integer"}), "1.0", r#"{"$serde_json::private::RawValue":"1"}"#),
    ] {
        assert_eq!([valid, invalid].map(|it| check(&schema(&root), it).is_ok()), [true, false], "{root}");
    }
}

#[test]
fn the_root_overrides_a_dynamic_anchor() {
    let tree = ("tree", json!({"$dynamicAnchor": "n", "items": {"$dynamicRef": "#n"}}));
    let list = json!({"$schema": DRAFT_2020, "$dynamicAnchor": "n", "$ref": "tree", "maxItems": 1});
    assert_fails(check(&parse(&list, std::slice::from_ref(&tree)).unwrap(), "[[1,2]]"), "[0]: [1,2]");
    let indirect = parse(&json!({"$schema": DRAFT_2020, "$ref": "list"}), &[tree, ("list", list)]).unwrap();
    assert_fails(check(&indirect, "[]"), "several targets");
}

#[test]
fn unsupported_patterns_register_and_compare_but_do_not_validate() {
    for (pattern, cause) in [("^(?!x)(?>a)", "ECMA-262 lacks"), (r"(a)\2", "missing group")] {
        let [old, new] = [1, 2].map(|max| {
            schema(
                &json!({"properties": {"a": {"pattern": pattern}}, "patternProperties": {pattern: {"maxLength": max}}}),
            )
        });
        assert_eq!((reasons(&new, &old).len(), reasons(&old, &new).len()), (0, 1));
        assert_fails(new.encode(r#"{"a":""}"#, &mut Budget::for_bytes(2)), cause);
    }
}
