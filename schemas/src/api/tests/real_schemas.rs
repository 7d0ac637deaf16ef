//! Schemas and habits of real clients and generators.

use serde_json::{Value, json};

use super::{Server, avro, record, with};
use crate::framing::{FIRST_MESSAGE, prefix};
use crate::validation::{Budgets, SchemaCache, SubjectRule, Validator};
use crate::{Budget, Format, Schema};

fn json_schema(schema: Value) -> Value {
    with(avro(schema), "schemaType", "JSON")
}

/// Each reference is in the subject of its name.
fn with_references(body: Value, references: &[(&str, i32)]) -> Value {
    let references =
        references.iter().map(|(name, version)| json!({ "name": name, "subject": name, "version": version }));
    with(body, "references", Vec::from_iter(references))
}

impl Server {
    fn accepts(&self, subject: &str, id: i32, payload: &str) -> bool {
        let (cache, rule) = (SchemaCache::default(), SubjectRule::Exactly(subject.to_owned()));
        let budgets = &mut Budgets { records: Budget::for_bytes(0), parsing: Budget::for_comparisons() };
        let data = [&prefix(id, Format::Avro, FIRST_MESSAGE), payload.as_bytes()].concat();
        Validator::new(&self.registry, &cache, rule, true).check(&data, None, budgets).is_ok()
    }
}

#[test]
fn a_registration_never_returns_another_text_than_the_submitted_one() {
    let (mut server, body) = (Server::default(), json!({ "schema": " \"int\" " }));
    assert!(server.send("POST /subjects/a/versions", body.clone()).unwrap()["schema"].is_null());
    server.send("PUT /config", json!({ "defaultMetadata": { "sensitive": ["x"] } })).unwrap();
    let response = server.send("POST /subjects/b/versions", body.clone()).unwrap();
    assert_eq!((&response["schema"], &response["metadata"]["sensitive"]), (&body["schema"], &json!(["x"])));
}

#[test]
fn a_direct_reference_overrides_an_indirect_one() {
    let mut server = Server::default();
    server.register("money", json_schema(json!({ "type": "integer" }))).unwrap();
    server.register("money", json_schema(json!({ "type": "number" }))).unwrap();
    let referring = json_schema(json!({ "items": { "$ref": "money" } }));
    server.register("item", with_references(referring.clone(), &[("money", 1)])).unwrap();
    server.register("order", with_references(referring, &[("item", 1), ("money", 2)])).unwrap();
    assert_eq!([server.accepts("item", 3, "[1.5]"), server.accepts("order", 4, "[1.5]")], [false, true]);
}

#[test]
fn a_file_in_the_directory_of_a_built_in_one_is_an_ordinary_reference() {
    let mut server = Server::default();
    let proto = |text: &str| json!({ "schemaType": "PROTOBUF", "schema": text });
    for (version, text) in [(1, "message C {}"), (2, "message C { optional int32 a = 1; }")] {
        server.register("confluent%2Fc.proto", proto(text)).unwrap();
        let importing = with_references(proto("import 'confluent/c.proto';"), &[("confluent/c.proto", version)]);
        assert_eq!(server.register("a", importing), Ok(2 * i64::from(version)));
    }
}

#[test]
fn top_level_avro_bytes_have_no_length() {
    let schema = Schema::parse(Format::Avro, "\"bytes\"", &[]).unwrap();
    assert_eq!(schema.encode(FIRST_MESSAGE, "\"hello\"").unwrap(), b"hello");
    assert_eq!(schema.decode(FIRST_MESSAGE, b"hello").unwrap(), "\"hello\"");
    assert_eq!(schema.check(FIRST_MESSAGE, b"hello", &mut Budget::for_bytes(0)), Ok(()));
}

#[test]
fn validation_follows_an_alias_to_a_namespace_with_a_hyphen() {
    let mut server = Server::default();
    server.send("PUT /config/a", json!({ "alias": "b" })).unwrap();
    server.register("a", record("my-db.inventory.Value", "int")).unwrap();
    assert_eq!(["a", "b", "c"].map(|subject| server.accepts(subject, 1, "\x02")), [true, true, false]);
}

#[test]
fn tuples_and_decimals_of_pydantic_are_checked() {
    let mut server = Server::default();
    let tuple = |kind| json_schema(json!({ "prefixItems": [{ "type": kind }, { "pattern": "^(?!-)" }] }));
    assert_eq!([server.register("a", tuple("integer")), server.register("a", tuple("string"))], [Ok(1), Err(409)]);
    assert_eq!(["[1,1.5]", "[true]"].map(|payload| server.accepts("a", 1, payload)), [true, false]);
}

#[test]
fn a_comparison_compiles_only_the_patterns_of_property_names_and_pays_for_them() {
    let (mut server, pattern) = (Server::default(), r"^\p{L}{1,5}$");
    server.register("a", json_schema(json!({ "pattern": pattern }))).unwrap();
    server.register("b", json_schema(json!({ "patternProperties": { pattern: true } }))).unwrap();
    let versions = server.registry.versions_with_prefix(Default::default());
    let is_cheap = versions.map(|it| server.registry.parse_version(it, &mut Budget::new(20_000)).is_ok());
    assert_eq!(Vec::from_iter(is_cheap), [true, false]);
}
