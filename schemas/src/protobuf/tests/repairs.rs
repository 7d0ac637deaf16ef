//! Schemas that Confluent's registry stores, and that the parser or the pool alone would reject.

use super::*;

/// Checks that every form of the schema is the same schema, and that the record round-trips.
#[track_caller]
fn assert_usable(schema: &Schema, record: &str) {
    let payload = schema.encode(&[0], record).unwrap();
    for text in [schema.canonical(), schema.normalized(), schema.serialized()] {
        let again = parse(&text);
        assert_eq!(again.lookup_key(), schema.lookup_key());
        assert_eq!(decode(&again, &payload).unwrap(), record);
        assert_eq!(again.incompatibilities(schema, &mut Budget::for_comparisons()), Ok(vec![]));
    }
    assert_eq!(parse(&schema.canonical()).registration_key(), schema.registration_key());
    assert_eq!(check(&parse(&schema.without_extensions()), &payload), Ok(()));
}

#[test]
fn names_are_kept_as_declared() {
    for (body, record, printed) in [
        (
            "message M { int32 _id = 1; int32 id = 2; int32 __id = 3; }",
            r#"{"_id":1,"id":2,"__id":3}"#,
            "int32 __id = 3;",
        ),
        (
            "message M { optional int32 _id = 1; optional int32 id = 2; }",
            r#"{"_id":0,"id":0}"#,
            "optional int32 id = 2;",
        ),
        ("message M { oneof a { int32 a = 1; } }", r#"{"a":0}"#, "oneof a {"),
        ("package my-db.2024.T; message M { my-db.2024.T.M m = 1; }", r#"{"m":{}}"#, " .my-db.2024.T.M m = 1;"),
        ("package 3d; message M { M m = 1; }", r#"{"m":{}}"#, "package 3d;"),
        ("message M { B b = 1; } enum A { X = 0; } enum B { M = 0; X = 1; }", r#"{"b":"X"}"#, "  X = 1;"),
        ("package a.b.a; message M { a.b.a.M m = 1; }", r#"{"m":{}}"#, " .a.b.a.M m = 1;"),
        (
            "message M { google.protobuf.Duration d = 1; }",
            r#"{"d":"1s"}"#,
            "import \"google/protobuf/duration.proto\";",
        ),
        ("message M { google.type.Date d = 1; }", r#"{"d":{"day":1}}"#, "import \"google/type/date.proto\";"),
        ("import 'unused.proto'; message M {}", "{}", "import \"unused.proto\";"),
        ("import 'google/type/date.proto'; import 'google/type/date.proto'; message M {}", "{}", "date.proto"),
    ] {
        let schema = proto3(body);
        assert!(schema.canonical().contains(printed), "{}", schema.canonical());
        assert_eq!(schema.check_declarations(), Ok(()));
        assert_usable(&schema, record);
    }
    let defaulted = parse("message M { optional B b = 1 [default = X]; } enum A { X = 0; } enum B { Y = 0; X = 1; }");
    assert!(defaulted.canonical().contains("[default = X];"));
}

#[test]
fn similar_field_names_keep_the_encoding_of_proto3() {
    let schema = proto3("message M { int32 _id = 1; repeated int32 id = 2; }");
    assert_eq!(parse(&schema.serialized()).encode(&[0], r#"{"_id":0,"id":[1,2]}"#).unwrap(), [18, 2, 1, 2]);
}

#[test]
fn a_repair_changes_nothing_else() {
    for text in [ORDER, LEGACY] {
        let (repaired, plain) = (parse(&format!("{text} option (undefined) = 1;")), parse(text));
        assert_eq!(repaired.lookup_key(), plain.lookup_key());
        assert!(repaired.model == plain.model && repaired.repair_steps > plain.repair_steps);
    }
}

#[test]
fn undefined_options_are_stored_and_distinguish_versions_but_not_lookups() {
    let text = |option| {
        format!(
            "syntax = 'proto3'; import 'v.proto'; message M {{ string a = 1 [{option}, (confluent.field_meta).tags = 'PII']; }}"
        )
    };
    let plain = proto3("message M { string a = 1 [(confluent.field_meta).tags = 'PII']; }");
    let mut keys = std::collections::HashSet::from([plain.registration_key()]);
    for option in [
        "(v.rules).string.min_len = 1",
        "(v.rules).string.min_len = 2",
        "(v.in) = [1, 2]",
        "(v.min) = -inf",
        "newer = true",
        "default = 'x'",
    ] {
        let schema = parse(&text(option));
        assert_eq!((schema.canonical(), schema.check_declarations()), (text(option), Ok(())));
        assert_eq!(schema.lookup_key(), plain.lookup_key());
        assert_eq!(tree::decode(&schema.descriptor).unwrap(), tree::decode(&plain.descriptor).unwrap());
        assert!(keys.insert(schema.registration_key()), "{option}");
        assert_usable(&schema, r#"{"a":"x"}"#);
    }
    assert!(keys.contains(&parse(&text("(v.rules) = { string: { min_len: 1 } }")).registration_key()));
}

#[test]
fn an_option_may_be_a_list_or_infinite_or_repeated_in_parts() {
    for (from, to) in [
        ("(marks) = 2, (marks) = 1", "(marks) = [2, 1]"),
        ("option (rule) = { limit: -inf", "option (rule).limit = -inf; option (rule) = {"),
    ] {
        assert!(LEGACY.contains(from));
        assert_eq!(parse(&LEGACY.replace(from, to)).canonical(), parse(LEGACY).canonical());
    }
}

#[test]
fn mistakes_fail_only_the_check_of_a_new_version() {
    for (body, mistake) in [
        ("reserved 2 to 5, 5;", "overlapping"),
        ("reserved 'a';", "reserved name"),
        ("reserved 1;", "'M' uses the reserved number 1"),
        ("bool b = 1;", "the field b = 1"),
        ("bool a = 2;", "the field a = 2"),
        ("bool b-c = 2;", "'b-c' is not an identifier"),
        ("enum E { X = 1; }", "0 as its first value"),
        ("enum E { X = 0; Y = 0; }", "allow_alias"),
        ("enum E { X = 0; reserved 0; }", "reserved number 0"),
        ("option deprecated = 'yes';", "invalid option deprecated"),
    ] {
        let schema = proto3(&format!("message M {{ int32 a = 1; {body} }}"));
        assert_fails(schema.check_declarations(), mistake);
        assert_usable(&schema, r#"{"a":7}"#);
        let reference = Dependency { name: "m", text: &schema.canonical() };
        assert_eq!(Schema::parse("import 'm';", &[reference]).unwrap().check_declarations(), Ok(()));
    }
}

#[test]
fn a_type_of_an_indirect_reference_gets_its_import() {
    let references = [Dependency { name: "c", text: "message C {}" }, Dependency { name: "b", text: "import 'c';" }];
    let schema = Schema::parse("import 'b'; message M { optional C c = 1; }", &references).unwrap();
    assert_eq!(imports(&schema.serialized()).unwrap(), ["b", "c"]);
}

#[test]
fn a_repair_does_not_bypass_the_limits() {
    assert_fails(Schema::parse("message M { option map_entry = t; }", &[]), "map entry");
    let deep = "a {".repeat(10_000);
    assert_fails(
        Schema::parse(&format!("option (x) = 1; option uninterpreted_option.aggregate_value = '{deep}';"), &[]),
        "levels of nesting",
    );
}
