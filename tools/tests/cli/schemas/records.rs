//! `produce` and `consume` with schemas.

use base64::prelude::{BASE64_STANDARD, Engine};

use super::*;

const ONE: &str = "{\"count\":1}\n";

/// The topic `t` has one record with the subject `orders`.
fn with_one_order() -> Project {
    let it = Project::new();
    it.ok("schema register orders v1.avsc");
    it.feed("produce t --value-schema orders", ONE).expect(0);
    it
}

#[test]
fn every_format_round_trips_and_a_bad_line_names_its_field() {
    let it = Project::new();
    it.file("o.proto", r#"syntax = "proto3"; message First {} message Order { int32 count = 1; }"#);
    it.file("o.json", r#"{"type":"object","properties":{"count":{"type":"integer"}}}"#);
    for (file, message, bytes) in [
        ("v1.avsc", "", "\0\0\0\0\x01\x02\n"),
        ("o.proto", "--value-message Order", "\0\0\0\0\x02\x02\x02\x08\x01\n"),
        ("o.json", "", "\0\0\0\0\x03{\"count\":1}\n"),
    ] {
        it.ok(&format!("schema register {file} {file}"));
        let input = "{\"count\":1}\r\n\r\n{\"count\":\"many\"}\r\n";
        let error = it.feed(&format!("produce {file} --value-schema {file}:1 {message}"), input).expect(1).err;
        assert!(error.contains("line 3 not written: value: ") && error.contains("count"), "{error}");
        assert!(!error.contains("line 2"), "{error}");
        assert_eq!(it.ok(&format!("consume {file} -e")), bytes);
        assert_eq!(it.ok(&format!("consume {file} -e --decode value")), ONE);

        let local = format!("--value-schema-file {file} {message} {}", unreachable());
        it.feed(&format!("produce {file} {local}"), ONE).expect(0);
        assert_eq!(it.ok(&format!("consume {file} -e {local}")), ONE.repeat(2));
    }
}

#[test]
fn references_of_references_are_resolved_in_a_context_and_in_local_files() {
    let it = Project::new();
    it.file("c.proto", r#"syntax = "proto3"; message C { int32 n = 1; }"#);
    it.file("b.proto", r#"syntax = "proto3"; import "c.proto"; message B { C c = 1; }"#);
    it.file("a.proto", r#"syntax = "proto3"; import "b.proto"; message A { B b = 1; }"#);
    it.ok("schema register :.eu:c c.proto");
    it.ok("schema register :.eu:b b.proto --reference c.proto=c:1");
    it.ok("schema register :.eu:a a.proto --reference b.proto=b:1 --normalize");
    let value = "{\"b\":{\"c\":{\"n\":5}}}\n";
    it.feed("produce t --value-schema :.eu:a", value).expect(0);
    for subject in ["a", "b", "c"] {
        it.ok(&format!("schema delete :.eu:{subject} --yes"));
    }
    assert_eq!(it.ok("consume t -e --decode value --schema-context eu"), value);
    assert_eq!(it.ok("consume t -e --value-schema-file a.proto"), value);
}

#[test]
fn decoded_keys_are_filtered_and_json_output_can_be_produced_again() {
    let it = with_one_order();
    it.feed("schema register names -", "\"string\"").expect(0);
    let schemas = "--key-schema names --value-schema orders";
    it.says(&format!("produce t {schemas}"), 2, "--key-delimiter");
    it.feed(&format!("produce t -K -Z {schemas}"), "\"ann\"\t{\"count\":2}\n\"bob\"\t\r\n").expect(0);
    assert_eq!(it.ok("consume t -e --decode both --key ann -f %k=%s"), r#""ann"={"count":2}"#);
    assert_eq!(it.ok("consume t -e --decode both --key \"bob\" -f %S"), "-1");
    let lines = it.ok("consume t -e --decode both --json");
    assert!(lines.contains(r#""key":"ann","payload":{"count":2}"#), "{lines}");
    it.feed(&format!("produce copy --json {schemas}"), &lines).expect(0);
    assert_eq!(it.ok("consume copy -e -f %K%k%S%s"), it.ok("consume t -e -f %K%k%S%s"));
}

#[test]
fn a_guid_in_a_header_names_the_schema_and_is_not_copied_to_an_encoded_record() {
    let it = with_one_order();
    let guid: uuid::Uuid = it.json("schema show orders")["guid"].as_str().unwrap().parse().unwrap();
    let header = BASE64_STANDARD.encode([&[1], &guid.as_bytes()[..]].concat());
    let record = json!({ "value": "\x02", "headers_base64": ["__value_schema_id", header] });
    it.feed("produce h --json", &record.to_string()).expect(0);
    it.feed("produce h --json --value-schema orders", &it.ok("consume h -e --decode value --json")).expect(0);
    assert_eq!(it.ok("consume h -e --decode value"), ONE.repeat(2));
}

#[test]
fn undecodable_records_are_reported_and_printed() {
    let it = with_one_order();
    it.feed("produce t", "text\n\0\0\0\0\x63\x02\n\0\0\0\0\x01\n\0\0\0\0\x01\x04\n").expect(0);
    let ended = it.says("consume t -e --decode value --json", 1, r#""payload":{"count":2}"#);
    for reason in ["offset 1: it has no schema id", "offset 2: schema 99", "offset 3: schema 1: count"] {
        assert!(ended.err.contains(reason), "{}", ended.err);
    }
    assert_eq!(ended.out.matches("payload_base64").count(), 3);
    it.feed("produce copy --json --value-schema orders", &ended.out).expect(0);
    assert_eq!(it.ok("consume copy -e"), it.ok("consume t -e"));
}

#[test]
fn no_group_passes_a_record_whose_schema_could_not_be_fetched() {
    let it = with_one_order();
    it.feed("produce u -Z --value-schema orders", &format!("\n{ONE}")).expect(0);
    it.ok("config set share.auto.offset.reset=earliest --group queue");
    let consume = "consume u -e --decode value --group readers";
    assert_eq!(it.says(&format!("{consume} {}", unreachable()), 1, "stopped in u[0] at offset 1").out, "\n");
    for (consume, rest) in [(consume, ONE), ("consume u -e --decode value --share-group queue", &format!("\n{ONE}"))] {
        // More often than a share group delivers a record.
        for _ in 0..6 {
            assert_eq!(it.says(&format!("{consume} --schema-registry {}/wrong", it.url), 1, "404").out, "");
        }
        assert_eq!(it.ok(consume), rest);
    }
}

#[test]
fn a_share_group_prints_its_acquired_records_if_their_schema_is_denied() {
    let options =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let it = Project::with(options.set("allow.everyone.if.no.acl.found", true), "http");
    it.feed("produce t", "\0\0\0\0\x01a\n\0\0\0\0\x01b\n").expect(0);
    it.ok("config set share.auto.offset.reset=earliest --group queue");
    it.ok("acl add --allow-principal User:other --operation read --subject *");
    assert_eq!(it.says("consume t --decode value --share-group queue", 1, "t-value").out, "");
    it.ok("acl add --allow-principal User:ANONYMOUS --operation read --subject t-value");
    assert_eq!(it.says("consume t --decode value --share-group queue", 1, "40301").out, it.ok("consume t -e"));
}

#[test]
fn a_decoded_null_is_not_copied_as_a_tombstone() {
    let it = Project::new();
    it.feed("schema register optional -", r#"["null","string"]"#).expect(0);
    it.feed("produce t -Z --value-schema optional", "null\n\n").expect(0);
    let lines = it.ok("consume t -e --decode value --json");
    assert!(it.feed("produce plain --json", &lines).expect(1).err.contains("pass --value-schema"));
    it.feed("produce copy --json --value-schema optional", &lines).expect(0);
    assert_eq!(it.ok("consume copy -e -f %S,"), "6,-1,");
}

#[test]
fn a_named_message_overrides_the_indexes_of_another_file() {
    let it = Project::new();
    it.file("one.proto", "message B { optional int32 count = 1; }");
    it.feed("produce t", "\0\0\0\0\x01\x02\x04\x08\x01\n").expect(0);
    assert_eq!(it.ok("consume t -e --value-schema-file one.proto --value-message B"), ONE);
}

#[test]
fn the_url_in_the_file_with_the_credentials_overrides_the_variable() {
    let it = with_one_order();
    it.file("client.properties", format!("schema.registry.url={}", it.url));
    Project { url: "not a URL".to_owned(), ..it }.says("schema list --command-config client.properties", 0, "orders");
}

#[test]
fn without_schema_options_the_variable_is_ignored() {
    let it = Project { url: "not a URL".to_owned(), ..Project::new() };
    it.feed("produce t", ONE).expect(0);
    assert_eq!(it.ok("consume t -e"), ONE);
    it.says("consume t -e --decode value", 2, "\"not a URL\" is invalid");
    Project { url: String::new(), ..it }.says("schema list", 2, "no Schema Registry is configured");
}

#[test]
fn control_characters_of_schemas_and_decoded_records_are_escaped() {
    let it = Project::new();
    it.file("s.json", r#"{"type":"string","title":"\u009b\u202e"}"#);
    it.ok("schema register s s.json");
    it.says("schema show s", 0, r"\u009b\u202e");
    it.feed("produce t --value-schema s", "\"\\u001b\u{9b}\u{202e}\"").expect(0);
    for format in ["", "--json"] {
        let line = format!("consume t -e --decode value --schema-registry {} {format}", it.url);
        let shown = it.cli.on_terminal(&line, "").expect(0).out;
        assert!(shown.contains("202e") && !shown.contains(['\x1b', '\u{9b}', '\u{202e}']), "{shown:?}");
    }
}

#[test]
fn comments_hide_neither_the_type_nor_the_content_of_a_schema_file() {
    let it = Project::new();
    it.file("mac.proto", "syntax = 'proto3';\r// Orders\rmessage Order { int32 count = 1; }\r");
    it.file("avro.json", format!("// Orders\r{}", order("/* more to come */")));
    for file in ["mac.proto", "avro.json"] {
        it.feed(&format!("produce {file} --value-schema-file {file}"), ONE).expect(0);
        assert_eq!(it.ok(&format!("consume {file} -e --value-schema-file {file}")), ONE);
    }
    it.file("order.json", "/* License */\n// Orders\n{\"type\":\"object\"}");
    it.says("schema register orders order.json", 1, "begins with a comment, which JSON does not allow");
}

#[test]
fn a_bare_decode_option_decodes_values_and_the_keys_that_have_a_schema() {
    let it = with_one_order();
    it.feed("produce t --value-schema orders -k plain", ONE).expect(0);
    it.feed(r#"produce t --value-schema orders --key-schema orders -k {"count":2}"#, ONE).expect(0);
    let expected = r#"={"count":1};plain={"count":1};{"count":2}={"count":1};"#;
    for arguments in ["t --decode", "--decode t"] {
        assert_eq!(it.ok(&format!("consume {arguments} -e -f %k=%s;")), expected);
    }
    assert_eq!(it.ok("consume --decode value --schema-context . t -e"), ONE.repeat(3));
    assert!(it.feed("consume t --decode vlaue", "").expect(2).err.contains("invalid value 'vlaue'"));
    it.feed("produce t", "no schema\n").expect(0);
    it.feed("consume t -e --decode", "").expect(1);
}
