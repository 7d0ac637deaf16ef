//! Tests of the rules of evolution.

use jackdaw_test_seeds::seeds;
use prost_reflect::DynamicMessage;
use rand::prelude::*;

use super::*;

fn reasons(reader: &Schema, writer: &Schema) -> Vec<String> {
    reader.incompatibilities(writer, &mut Budget::for_comparisons()).unwrap()
}

#[test]
fn each_change_has_its_verdict() {
    for (old, new, kind) in [
        ("optional bool a = 1;", "optional M b = 2;", ""),
        ("optional int32 a = 1;", "optional E b = 1; enum E { Z = 0; }", ""),
        ("optional string a = 1;", "repeated bytes a = 1;", ""),
        ("map<int32, M> a = 1;", "map<int64, M> b = 1;", ""),
        ("map<int32, M> a = 1; enum E { Z = 0; }", "", ""),
        ("optional M a = 1;", "oneof o { M a = 1; M b = 2; }", ""),
        ("oneof o { M a = 1; M b = 2; }", "oneof p { M a = 1; M b = 2; }", ""),
        ("oneof o { M a = 1; M b = 2; }", "", ""),
        ("oneof o { M a = 1; M b = 2; }", "oneof p { M a = 1; }", "ONEOF_FIELD_REMOVED"),
        ("oneof o { M a = 1; M b = 2; }", "optional M a = 1;", "ONEOF_FIELD_REMOVED"),
        ("message N {}", "", "MESSAGE_REMOVED"),
        ("optional int32 a = 1;", "optional sint32 a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        ("map<bool, bool> a = 1;", "map<bool, float> a = 1;", "FIELD_SCALAR_KIND_CHANGED"),
        ("optional bytes a = 1;", "optional M a = 1;", "FIELD_KIND_CHANGED"),
        ("optional M a = 1;", "optional N a = 1; message N {}", "FIELD_NAMED_TYPE_CHANGED"),
        ("repeated bool a = 1;", "optional bool a = 1;", "FIELD_NUMERIC_LABEL_CHANGED"),
        ("", "required bool a = 1;", "REQUIRED_FIELD_ADDED"),
        ("required bool a = 1;", "", "REQUIRED_FIELD_REMOVED"),
        ("oneof o { M a = 1; M b = 2; }", "oneof o { M a = 1; }", "ONEOF_FIELD_REMOVED"),
        ("optional M a = 1; optional M b = 2;", "oneof o { M a = 1; M b = 2; }", "MULTIPLE_FIELDS_MOVED_TO_ONEOF"),
        ("oneof o { M a = 1; } optional M b = 2;", "oneof o { M a = 1; M b = 2; }", "FIELD_MOVED_TO_EXISTING_ONEOF"),
    ] {
        let [writer, reader] = [old, new].map(|body| parse(&format!("message M {{ {body} }}")));
        let kinds: String = reasons(&reader, &writer).iter().filter_map(|it| it.split(' ').next()).collect();
        assert_eq!(kinds, kind, "from {old} to {new}");
    }
    assert!(reasons(&parse("package a;"), &parse("package b;"))[0].starts_with("PACKAGE_CHANGED"));
    assert!(reasons(&proto3("message M {}"), &proto3("message M { optional bool a = 1; }")).is_empty());
}

#[test]
fn a_change_is_found_at_the_end_of_a_long_chain_of_referenced_types() {
    let chain = numbered(1_000, |it| format!("message M{it} {{ M{0} a = 1; M{0} b = 2; }}", it + 1));
    let [reader, writer] = ["float", "bool"].map(|kind| {
        let text = &format!("syntax = 'proto3'; {chain} message M1001 {{ {kind} end = 1; M1 again = 2; }}");
        Schema::parse("import 'r'; message M { optional M1 a = 1; }", &[Dependency { name: "r", text }]).unwrap()
    });
    let expected = "FIELD_SCALAR_KIND_CHANGED at M1001.end: field 1 is float in the reader, and bool in the writer";
    assert_eq!(reasons(&reader, &writer), [expected]);
    assert_eq!(reader.incompatibilities(&writer, &mut Budget::new(50_000)), Err(Error::TooExpensive));
}

#[test]
fn an_imported_message_may_move_to_another_package_and_is_still_compared() {
    let [old, moved, changed] = [("a", "bool"), ("b.c", "bool"), ("b.c", "float")].map(|(package, kind)| {
        let text = &format!("package {package}; message R {{ optional {kind} f = 1; }}");
        Schema::parse(
            &format!("import 'r'; message M {{ optional {package}.R r = 1; }}"),
            &[Dependency { name: "r", text }],
        )
        .unwrap()
    });
    assert!(reasons(&moved, &old).is_empty());
    assert!(reasons(&changed, &old)[0].starts_with("FIELD_SCALAR_KIND_CHANGED at b.c.R.f"));
}

#[test]
fn the_number_of_reasons_is_limited() {
    let writer = parse(&numbered(100, |it| format!("message M{it} {{}}")));
    assert_eq!(reasons(&proto3(""), &writer).len(), crate::limits::MAX_REASONS);
}

/// Types, each with a value in JSON.
const TYPES: [(&str, &str); 13] = [
    ("int32", "-1"),
    ("uint64", "9000000000"),
    ("bool", "true"),
    ("E", "1"),
    ("sint32", "-2"),
    ("sint64", "2"),
    ("fixed32", "3"),
    ("sfixed64", "-3"),
    ("double", "0.5"),
    ("string", "\"é\""),
    ("bytes", "\"/w==\""),
    ("A", "{\"x\":1}"),
    ("B", "{\"x\":\"y\"}"),
];
const LABELS: [&str; 8] = ["absent", "optional", "required", "repeated", "packed", "map", "oneof a", "oneof b"];

/// The label and the type of the fields 1 to 4.
type Fields = [(&'static str, (&'static str, &'static str)); 4];

fn text_of(fields: &Fields) -> String {
    let mut body = String::new();
    for label in &LABELS[1..] {
        let members = fields.iter().zip(1..).filter(|(it, _)| it.0 == *label);
        let members: String = members
            .map(|((_, (kind, value)), number)| match *label {
                "map" => format!("map<string, {kind}> f{number} = {number};"),
                "packed" => format!("repeated {kind} f{number} = {number} [packed = {}];", !value.contains('"')),
                "oneof a" | "oneof b" => format!("{kind} f{number} = {number};"),
                _ => format!("{label} {kind} f{number} = {number};"),
            })
            .collect();
        body += &if label.starts_with("oneof") && !members.is_empty() {
            format!("{label} {{ {members} }}")
        } else {
            members
        };
    }
    format!("message M {{ {body} }} enum E {{ Z = 1; }}")
        + "message A { optional int32 x = 1; } message B { optional string x = 1; }"
}

/// A record in JSON, and the numbers of its fields.
fn record_of(fields: &Fields, random: &mut StdRng) -> (String, Vec<u32>) {
    let (mut members, mut numbers, mut labels) = (Vec::new(), Vec::new(), Vec::new());
    for ((label, (_, value)), number) in fields.iter().zip(1..) {
        let value = match *label {
            "absent" => continue,
            "oneof a" | "oneof b" if labels.contains(label) => continue,
            _ if *label != "required" && random.random_bool(0.3) => continue,
            "repeated" | "packed" => format!("[{value},{value}]"),
            "map" => format!("{{\"k\":{value}}}"),
            _ => value.to_string(),
        };
        members.push(format!("\"f{number}\":{value}"));
        numbers.push(number);
        labels.push(*label);
    }
    (format!("{{{}}}", members.join(",")), numbers)
}

/// Confluent's rules are looser in one way that makes a record unreadable: `bytes` may become `string`. Narrowed integers and
/// lists that become singular lose data, but can be read.
#[test]
fn backward_compatible_readers_find_every_shared_field_of_old_records() {
    let mut verdicts = [0; 2];
    for seed in seeds(200) {
        let random = &mut StdRng::seed_from_u64(seed);
        let old: Fields = std::array::from_fn(|_| (*LABELS.choose(random).unwrap(), *TYPES.choose(random).unwrap()));
        let mut new = old;
        new.choose_mut(random).unwrap().0 = LABELS.choose(random).unwrap();
        if random.random_bool(0.4) {
            new.choose_mut(random).unwrap().1 = *TYPES.choose(random).unwrap();
        }
        let (writer, reader) = (parse(&text_of(&old)), parse(&text_of(&new)));
        let compatible = reasons(&reader, &writer).is_empty();
        verdicts[usize::from(compatible)] += 1;
        if !compatible || old.iter().zip(&new).any(|(old, new)| (old.1.0, new.1.0) == ("bytes", "string")) {
            continue;
        }
        let oracle = oracle(&reader.canonical());
        for _ in 0..8 {
            let (json, numbers) = record_of(&old, random);
            let payload = writer.encode(&[0], &json).unwrap();
            assert!(decode(&reader, &payload).is_ok(), "seed {seed}");
            let read = DynamicMessage::decode(oracle.clone(), &*payload).unwrap();
            let mut expected = oracle.fields().filter(|it| it.is_required() || numbers.contains(&it.number()));
            assert!(expected.all(|it| read.has_field(&it)), "seed {seed}");
        }
    }
    assert!(verdicts.iter().all(|count| *count > 50), "{verdicts:?}");
}
