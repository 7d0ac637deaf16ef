//! Tests of parsing, printing and lookups, and the helpers of the other tests.

mod bad_input;
mod compatibility;
mod records;
mod repairs;

use super::*;

const ORDER: &str = include_str!("tests/order.proto");
const LEGACY: &str = include_str!("tests/legacy.proto");
/// Each text with protoc's descriptor of it.
const COMPILED: [(&str, &str); 2] =
    [(ORDER, include_str!("tests/order.b64")), (LEGACY, include_str!("tests/legacy.b64"))];

fn parse(text: &str) -> Schema {
    Schema::parse(text, &[]).unwrap_or_else(|error| panic!("{error}\n{}", excerpt(text)))
}

fn proto3(body: &str) -> Schema {
    parse(&format!("syntax = 'proto3'; {body}"))
}

fn check(schema: &Schema, payload: &[u8]) -> Result<(), Error> {
    schema.check(&[0], payload, &mut Budget::for_bytes(payload.len()))
}

fn decode(schema: &Schema, payload: &[u8]) -> Result<String, Error> {
    schema.decode(&[0], payload, &mut Budget::for_bytes(payload.len()))
}

/// The first message in `prost-reflect`, whose codecs are independent of ours.
fn oracle(text: &str) -> prost_reflect::MessageDescriptor {
    link::link(&parse(text).serialized(), &[]).unwrap().file.messages().next().unwrap()
}

fn delimited(number: u32, bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    wire::write_field(number, wire::WireType::LengthDelimited, wire::Raw { bits: 0, bytes }, &mut out);
    out
}

fn numbered(count: usize, text: impl Fn(usize) -> String) -> String {
    (1..=count).map(text).collect()
}

#[track_caller]
fn assert_fails<T>(result: Result<T, Error>, expected: &str) {
    let error = result.err().map(|it| it.to_string());
    assert!(error.as_ref().is_some_and(|it| it.contains(expected)), "expected {expected:?}, got {error:?}");
}

/// schema-registry 1851, 2335, 3279 and 3477.
#[test]
fn a_text_and_its_protoc_descriptor_are_the_same_schema() {
    for (text, descriptor) in COMPILED {
        assert_eq!(parse(text).lookup_key(), parse(descriptor).lookup_key());
        assert_eq!(parse(&parse(text).serialized()).canonical(), parse(descriptor).canonical());
        assert!(parse(text).model == parse(descriptor).model);
    }
}

/// schema-registry 1669 and 2956.
#[test]
fn every_printed_form_keeps_the_lookup_key_and_the_message_indexes() {
    for schema in [ORDER, LEGACY].map(parse) {
        assert_eq!(parse(&schema.canonical()).canonical(), schema.canonical());
        for text in [schema.canonical(), schema.normalized(), schema.serialized()] {
            let again = parse(&text);
            assert_eq!(again.lookup_key(), schema.lookup_key());
            assert!(schema.model.declared().all(|it| again.message_path(&it.name).ok() == it.path));
        }
    }
}

#[test]
fn spelling_does_not_affect_the_lookup_key() {
    for (one, other) in [
        ("M a = 1; /* ü */ bool b = 2; // {\n", "bool b = 0x2; .p.M a = 1;"),
        ("bool a_b = 1;", "bool a_b = 1 [json_name = 'aB'];"),
        ("bytes a = 1 [deprecated = true, ctype = CORD];", "bytes a = 1 [ctype = CORD, deprecated = true];"),
        ("optional bool a = 1;", "oneof _a { bool a = 1; }"),
        ("reserved 3, 1, 2; reserved 'b', 'a';", "reserved 'a', 'b'; reserved 1 to 3;"),
        (
            "map<bool, M> a = 1;",
            "repeated AEntry a = 1; message AEntry { option map_entry = true; bool key = 1; M value = 2; }",
        ),
    ] {
        let key = |body| proto3(&format!("package p; message M {{ {body} }}")).lookup_key();
        assert_eq!(key(one), key(other));
    }
}

#[test]
fn every_detail_affects_the_lookup_key() {
    let order = [
        ("PII", "X"),
        ("\"2\"", "'3'"),
        ("\"n\"", "'m'"),
        ("optional ", ""),
        ("(stream", "("),
        (", 21", ""),
        ("\"old", "\"older"),
        ("NO_SIDE_EFFECTS", "IDEMPOTENT"),
        ("[deprecated = true]", ""),
        ("example.", ""),
        ("9 to", "8 to"),
    ];
    let legacy = [
        ("1e30", "1e31"),
        ("\"x\"", "'y'"),
        ("ops", "dev"),
        ("0x10", "1"),
        ("xff", "xfe"),
        ("= LOW", "= HIGH"),
        ("public", ""),
        ("(marks) = 2,", ""),
        ("199", "198"),
        ("101", "102"),
        ("HIGH = 2; LOW = 1;", "LOW = 1; HIGH = 2;"),
    ];
    for (text, edits) in [(ORDER, order), (LEGACY, legacy)] {
        let key = parse(text).lookup_key();
        for (from, to) in edits {
            assert_ne!(parse(&text.replace(from, to)).lookup_key(), key, "{from}");
        }
    }
}

#[test]
fn reserved_names_with_underscores_and_options_of_one_extension_number_are_kept() {
    let text = "syntax = \"proto2\";\n\nmessage M {\n  reserved \"_id\", \"R\";\n  extensions 5 [verification = UNVERIFIED];\n}\n";
    assert_eq!(parse(text).canonical(), text);
}

#[test]
fn message_indexes_count_map_entries_unless_they_point_at_one() {
    let schema = parse(ORDER);
    assert_eq!(schema.message_path("Order.Note"), Ok(vec![0, 2]));
    for path in [[0, 2], [0, 1]] {
        assert_eq!(schema.record_name(&path).unwrap(), "shop.v1.Order.Note");
    }
    assert_fails(schema.message_path("google.type.Money"), "only [shop.v1.Order, ");
    assert_fails(schema.encode(&[0, 3], "{}"), "no message with the indexes [0, 3]");
}

#[test]
fn built_in_files_work_with_and_without_a_reference() {
    let names = include_str!("built_in.txt").lines().filter_map(|it| it.strip_prefix("# "));
    let text: String = names.map(|it| format!("import '{it}';")).collect();
    parse(&text);
    assert_eq!(imports(&(text + "import 'mine.proto';")).unwrap(), ["mine.proto"]);

    let pool = oracle(ORDER).parent_pool().clone();
    let files = pool.files().filter(|it| link::is_built_in(it.name()));
    let registered: Vec<_> =
        files.map(|it| (parse(&BASE64_STANDARD.encode(it.encode_to_vec())).canonical(), it)).collect();
    let references: Vec<_> = registered.iter().map(|(text, file)| Dependency { name: file.name(), text }).collect();
    assert_eq!(Schema::parse(ORDER, &references).unwrap().lookup_key(), parse(ORDER).lookup_key());
}

#[test]
fn confluent_options_resolve_without_an_import_and_in_a_shadowing_package() {
    let schema = proto3("package io.confluent.x; message M { bool a = 1 [(confluent.field_meta).doc = 'd']; }");
    assert!(schema.canonical().contains("import \"confluent/meta.proto\";"));
}

/// redpanda PR 28780.
#[test]
fn references_of_references_resolve_through_chains_and_diamonds_of_public_imports() {
    let mut files = vec![("0".to_owned(), proto3("message Leaf { bool on = 1; }").serialized())];
    files.push(("1".to_owned(), "import public '0';".to_owned()));
    files
        .extend((2..80).map(|it| (it.to_string(), format!("import public '{}'; import public '{}';", it - 1, it - 2))));
    let references: Vec<_> = files.iter().map(|(name, text)| Dependency { name, text }).collect();
    let schema = Schema::parse("import '79'; message M { optional Leaf leaf = 1; }", &references).unwrap();
    assert_eq!(decode(&schema, &[10, 2, 8, 1]).unwrap(), r#"{"leaf":{"on":true}}"#);
    assert_eq!(imports(&schema.serialized()).unwrap(), ["79"]);
}

#[test]
fn a_carriage_return_ends_a_comment() {
    assert_eq!(parse(&ORDER.replace('\n', "\r")).canonical(), parse(ORDER).canonical());
}

#[test]
fn the_text_without_extensions_keeps_confluents_options_and_the_message_indexes() {
    assert_eq!(parse(ORDER).without_extensions(), parse(ORDER).canonical());
    let text = parse(LEGACY).without_extensions();
    assert!(!text.contains("exten") && !text.contains('(') && text.contains("packed = true"), "{text}");
    assert_eq!(parse(&text).message_path("Legacy.Line"), Ok(vec![0, 1]));
}
