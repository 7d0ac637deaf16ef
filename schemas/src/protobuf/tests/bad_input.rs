//! Invalid and hostile schemas and records.

use jackdaw_test_seeds::seeds;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::{FileDescriptorProto, FileOptions, UninterpretedOption};
use rand::prelude::*;

use super::records::{LEGACY_JSON, ORDER_JSON};
use super::*;

/// The duplicate name is redpanda 4297.
#[test]
fn invalid_texts_are_rejected_with_the_cause() {
    for (text, error) in [
        (" ", "empty"),
        ("nonsense", "neither"),
        ("/* \n */\nmessage {}", "line 3: expected"),
        ("// new\nedition = '2023';", "editions are not supported"),
        ("message M {} message M {}", "'M' is defined twice"),
        ("import 'other.proto'; message M { optional Other a = 1; }", "other.proto is missing"),
        ("import public 'default'; message M { optional Other a = 1; }", "default is missing"),
        ("message M { reserved 1 to 5, 5; }", "overlapping"),
        ("message M { reserved 'a'; optional bool a = 1; }", "reserved name"),
        ("message M { option map_entry = true; }", "map entry"),
        ("message M { extensions 1; } extend M { optional bool a = 1; optional M b = 1; }", "same number"),
        ("package google.protobuf; option a = 1; message FileOptions { optional int32 a = 1; }", "differs from"),
    ] {
        assert_fails(Schema::parse(text, &[]).and_then(|it| it.check_declarations()), error);
    }
    let text = "import 'b'; message A { optional B b = 1; }";
    let cycle = [Dependency { name: "a", text }, Dependency { name: "b", text: "import 'a'; message B {}" }];
    assert_fails(
        Schema::parse("import 'a';", &cycle),
        "in the reference a: name 'B' is not defined, and the import b is missing",
    );
}

#[test]
fn texts_that_would_explode_are_rejected() {
    let fields = numbered(3_000, |it| format!("optional M f{it} = {it};"));
    let ranges = numbered(1_000, |it| format!("{it},"));
    for (text, error) in [
        ("message M {".repeat(10_000), "levels of nesting"),
        (format!("option (a) = {{ {} }};", "a <".repeat(10_000)), "levels of nesting"),
        (format!("option {}a = 1;", "(a).".repeat(10_000)), "parts in the name"),
        (format!("message {} {{ {fields} }}", "M".repeat(100_000)), "bytes in a name"),
        (format!("extend {}M {{ {fields} }}", "a . ".repeat(10_000)), "bytes in a name"),
        (format!("message M {{ extensions {ranges} 2000 [a = '{}']; }}", "x".repeat(10_000)), "tokens"),
        (format!("package {}; message M {{ {fields} }}", "p".repeat(400)), "bytes as formatted text"),
    ] {
        assert_fails(Schema::parse(&text, &[]), error);
    }
}

#[test]
fn the_deepest_schema_and_long_strings_fit_the_stack() {
    parse(&("message M {".repeat(limits::MAX_NESTING) + &"}".repeat(limits::MAX_NESTING)));
    parse(&LEGACY.replace("limit: 1e30", &("next {".repeat(27) + &"}".repeat(27))));
    parse(&format!(
        "/* {0} */ option (confluent.file_meta) = {{doc: '{0}{1}'}};",
        "é".repeat(20_000),
        "a".repeat(100_000)
    ));
}

#[test]
fn malformed_descriptors_are_rejected() {
    let parse_bytes = |bytes: Vec<u8>| Schema::parse(&BASE64_STANDARD.encode(bytes), &[]);
    let valid = parse("message M { optional bytes a = 1; map<bool, M> b = 2; optional group G = 3 {} }").descriptor;
    let edited = |edit: fn(&mut FileDescriptorProto)| {
        let mut file = FileDescriptorProto::decode(&*valid).unwrap();
        edit(&mut file);
        parse_bytes(file.encode_to_vec())
    };
    assert_fails(edited(|it| it.syntax = Some("editions".into())), "editions are not supported");
    assert_fails(edited(|it| it.package = Some("a; message B {}".into())), "not an identifier");
    assert_fails(edited(|it| it.message_type[0].field[0].default_value = Some(r"\777".into())), "invalid escape");
    assert_fails(edited(|it| it.message_type[0].field[0].default_value = Some(r"\x€".into())), "invalid escape");
    assert_fails(edited(|it| it.message_type[0].nested_type[0].field.clear()), "map entry");
    assert_fails(edited(|it| it.message_type[0].field[2].type_name = Some(".M".into())), "no valid .proto text");

    let option = UninterpretedOption { aggregate_value: Some("a {".repeat(10_000)), ..Default::default() };
    let options = FileOptions { uninterpreted_option: vec![option], ..Default::default() };
    assert_fails(parse_bytes(delimited(8, &options.encode_to_vec())), "levels of nesting");
    assert_fails(parse_bytes(delimited(8, &delimited(5_000, b""))), "the option 5000");
    let deep = (0..10_000).fold(Vec::new(), |inner, _| delimited(3, &inner));
    assert_fails(parse_bytes(delimited(4, &deep)), "levels of nesting");
}

#[test]
fn deep_records_are_rejected() {
    let schema = parse(ORDER);
    let nested = |depth| (1..depth).fold(Vec::new(), |inner, _| delimited(8, &inner));
    check(&schema, &nested(100)).unwrap();
    assert_eq!(schema.encode(&[0], &decode(&schema, &nested(100)).unwrap()), Ok(nested(100)));
    assert_fails(check(&schema, &nested(101)), "100 levels");
    assert_fails(decode(&schema, &nested(10_000)), "100 levels");
    let any = |inner: Vec<u8>, _| [delimited(1, b"/google.protobuf.Any"), delimited(2, &inner)].concat();
    assert_fails(decode(&schema, &delimited(13, &(0..1_000).fold(Vec::new(), any))), "100 levels");
    assert_fails(
        schema.encode(&[0], &format!(r#"{{"extra":{}{}}}"#, "[".repeat(10_000), "]".repeat(10_000))),
        "100 levels",
    );
    assert_fails(check(&parse(LEGACY), &[19; 100_000]), "truncated");
}

#[test]
fn the_budget_bounds_checks_and_decoded_output() {
    let schema = proto3(&format!("message M {{ repeated E e = 1; }} enum E {{ {} = 0; }}", "A".repeat(500)));
    let payload = delimited(1, &[0; 10_000]);
    assert_eq!(decode(&schema, &payload), Err(Error::TooExpensive));
    assert_eq!(schema.check(&[0], &payload, &mut Budget::new(100)), Err(Error::TooExpensive));
}

fn mutated(bytes: &[u8], random: &mut StdRng) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let (at, other) = (random.random_range(0..bytes.len()), *bytes.choose(random).unwrap());
    match random.random_range(0..6) {
        0 => _ = bytes.remove(at),
        1 => bytes.insert(at, other),
        2 | 3 => bytes[at] = other,
        _ => bytes[at] ^= 1 << random.random_range(0..8),
    }
    bytes
}

#[test]
fn mutated_schemas_are_rejected_or_print_to_a_fixed_point() {
    for seed in seeds(30) {
        let random = &mut StdRng::seed_from_u64(seed);
        let (text, descriptor) = COMPILED[seed as usize % 2];
        let text = String::from_utf8_lossy(&mutated(text.as_bytes(), random)).into_owned();
        let descriptor = BASE64_STANDARD.encode(mutated(&BASE64_STANDARD.decode(descriptor.trim()).unwrap(), random));
        for schema in [text, descriptor].iter().flat_map(|it| Schema::parse(it, &[])) {
            assert_eq!(parse(&schema.canonical()).canonical(), schema.canonical(), "seed {seed}");
            assert_eq!(parse(&schema.normalized()).lookup_key(), schema.lookup_key(), "seed {seed}");
        }
    }
}

#[test]
fn mutated_records_are_rejected_or_valid() {
    for (text, json) in [(ORDER, ORDER_JSON), (LEGACY, LEGACY_JSON)] {
        let (schema, oracle) = (parse(text), oracle(text));
        let valid = schema.encode(&[0], json).unwrap();
        for seed in seeds(1_000) {
            let random = &mut StdRng::seed_from_u64(seed);
            let payload = mutated(&valid, random);
            let decoded = decode(&schema, &payload);
            if check(&schema, &payload).is_ok() {
                assert!(prost_reflect::DynamicMessage::decode(oracle.clone(), &*payload).is_ok(), "seed {seed}");
                // An undeclared extension is printed as `@NUMBER`, which the encoder rejects.
                let has_unknown = |json: &str| json.split("\"@").any(|rest| rest.starts_with(char::is_numeric));
                assert!(decoded.iter().all(|it| has_unknown(it) || schema.encode(&[0], it).is_ok()), "seed {seed}");
            }
            if let Ok(payload) = schema.encode(&[0], &String::from_utf8_lossy(&mutated(json.as_bytes(), random))) {
                assert_eq!(check(&schema, &payload), Ok(()), "seed {seed}");
            }
        }
    }
}
