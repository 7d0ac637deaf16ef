//! What Confluent's registry and release 0.1.0 have stored, and what they need of our records.

use base64::prelude::{BASE64_STANDARD, Engine};
use md5::{Digest, Md5};
use serde_json::{Value, json};
use uuid::Uuid;

use super::log::raw;
use super::{Server, avro, record, referring, with};
use crate::registry::Registry;
use crate::registry::subject::Subject;

impl Server {
    /// Appends version 1 of a subject, as another registry would.
    fn adopt(&mut self, subject: &str, id: i32, value: Value) {
        let key = json!({ "keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1 });
        self.append(raw(&key.to_string(), Some(&with(value, "id", id).to_string()))).unwrap();
    }

    fn last_value(&self) -> Value {
        serde_json::from_slice(self.log.last().unwrap().value.as_ref().unwrap()).unwrap()
    }
}

fn md5(text: &str) -> Uuid {
    Uuid::from_bytes(Md5::digest(text).into())
}

fn imported(body: Value, id: i32) -> Value {
    with(with(body, "id", id), "version", 1)
}

#[test]
fn a_generated_class_finds_the_version_whose_references_it_has_inlined() {
    let mut server = Server::default();
    let inlined = |kind: Value| {
        record("B", json!({ "type": "record", "name": "A", "fields": [{ "name": "field", "type": kind }] }))
    };
    server.register("A", record("A", "string")).unwrap();
    server.register("B", with(referring("B", "A"), "metadata", json!({ "sensitive": ["x"] }))).unwrap();
    assert_eq!(server.lookup("B", inlined(json!({ "type": "string", "avro.java.string": "String" }))), Ok(2));
    assert_eq!(server.lookup("B", inlined("bytes".into())), Err(40403));
    let response = server.send("POST /subjects/B/versions", inlined("string".into())).unwrap();
    assert_eq!((&response["id"], &response["references"]), (&json!(2), &Value::Null));
    server.register("C", inlined("string".into())).unwrap();
    assert_eq!(server.lookup("C", referring("B", "A")), Err(40403));
}

#[test]
fn a_stored_text_that_does_not_parse_is_found_and_can_be_succeeded() {
    for (format, next) in [("AVRO", "\"int\""), ("JSON", "{}"), ("PROTOBUF", "message M {}")] {
        let (mut server, body) = (Server::default(), |text| json!({ "schemaType": format, "schema": text }));
        server.adopt("a", 7, body("{"));
        assert_eq!(["a", "a?normalize=true"].map(|it| server.lookup(it, body("{"))), [Ok(7); 2]);
        assert_eq!(["a", "b"].map(|it| server.register(it, body("{"))), [Ok(7), Err(42201)]);
        assert!(server.exchange("POST /subjects/a/versions", body(next)).unwrap_err().message.contains("force=true"));
        assert_eq!(server.send("POST /subjects/a/versions?force=true", body(next)).unwrap()["id"], 8);
    }
}

#[test]
fn an_audit_parses_each_schema_once_and_notices_a_reference_that_arrives_later() {
    let mut server = Server::default();
    let audit_one = |server: &Server| {
        let mut has_time = true;
        let audit = server.registry.audit(&mut || std::mem::take(&mut has_time));
        (audit.unparsable, audit.unchecked)
    };
    server.adopt("a", 1, avro("int"));
    server.adopt("b", 2, avro("Undefined"));
    server.adopt("c", 3, referring("C", "A"));
    assert_eq!([(); 3].map(|()| audit_one(&server)), [(0, 2), (1, 1), (2, 0)]);
    server.adopt("A", 4, record("A", "int"));
    assert_eq!([(); 2].map(|()| audit_one(&server)), [(1, 1), (1, 0)]);
}

#[test]
fn a_version_is_found_by_its_stored_annotations() {
    let (mut server, owned) = (Server::default(), with(avro("int"), "metadata", json!({ "properties": { "a": "b" } })));
    let empty = with(with(avro("int"), "metadata", json!({})), "ruleSet", json!({}));
    server.adopt("a", 1, owned.clone());
    server.adopt("b", 2, empty.clone());
    server.send("PUT /config/a", json!({ "overrideMetadata": { "properties": { "c": "d" } } })).unwrap();
    assert_eq!([server.lookup("a", owned), server.register("b", empty)], [Ok(1), Ok(2)]);
}

#[test]
fn only_a_new_version_needs_valid_defaults() {
    let mut server = Server::default();
    let fields = json!([{ "name": "note", "type": "string", "default": null }]);
    let invalid = avro(json!({ "fields": fields, "type": "record", "name": "A" }));
    let errors = |server: &mut Server, subject: &str| {
        ["/compatibility", ""]
            .map(|it| server.send(&format!("POST {it}/subjects/{subject}/versions"), invalid.clone()).err())
    };
    assert_eq!(errors(&mut server, "a"), [Some(42201); 2]);
    server.send("PUT /mode/a", json!({ "mode": "IMPORT" })).unwrap();
    server.register("a", imported(invalid.clone(), 1)).unwrap();
    server.call("DELETE /mode/a").unwrap();
    server.send("PUT /config/b", json!({ "validateNewSchemas": false })).unwrap();
    assert_eq!(["a", "b"].map(|it| errors(&mut server, it)), [[None; 2]; 2]);
    assert_eq!(server.lookup("a", invalid), Ok(1));
}

#[test]
fn a_guid_is_the_digest_of_the_bare_strings_of_annotations() {
    let mut server = Server::default();
    let metadata = json!({ "sensitive": ["s"], "properties": { "q": "2", "p": "1" }, "tags": { "f": ["Y", "X"] } });
    let rules = json!({
        "domainRules": [{ "expr": "e", "name": "d", "type": "CEL", "params": { "k": "v" }, "disabled": true }],
        "migrationRules": [{ "name": "m", "kind": "CONDITION", "mode": "UPGRADE", "disabled": false }],
    });
    server.register("a", with(with(avro("int"), "metadata", metadata), "ruleSet", rules)).unwrap();
    let expected = json!(md5("\"int\"\u{1}fXYp1q2s\u{1}mCONDITIONUPGRADEdTRANSFORMWRITEREADCELkve\u{1}"));
    assert_eq!(server.call("GET /schemas/ids/1").unwrap()["guid"], expected);
    assert_eq!(server.last_value()["guid"], expected, "a node of release 0.1.0 would compute another one");
}

#[test]
fn every_guid_that_was_returned_resolves_after_a_rewrite_and_a_restore() {
    let body = with(avro("int"), "metadata", json!({ "properties": { "a": "b" } }));
    let [digest, legacy, other] = ["\"int\"\u{1}ab", r#""int"{"properties":{"a":"b"}}"#, "other"].map(md5);
    let base64 = |guid: Uuid| json!(BASE64_STANDARD.encode(guid.as_bytes()));
    for (value, guids) in [
        (body.clone(), [digest, legacy]),
        (with(body.clone(), "guid", json!(legacy)), [legacy, digest]),
        (with(body.clone(), "md5", base64(other)), [other, legacy]),
        (with(body, "guid", json!(other)), [other, other]),
    ] {
        let mut server = Server::default();
        server.adopt("a", 1, value);
        server.call("DELETE /subjects/a/versions/1").unwrap();
        assert_eq!(server.last_value()["md5"], if guids[0] == digest { Value::Null } else { base64(guids[0]) });
        for _ in 0..2 {
            for guid in [digest, legacy, other] {
                let found = server.call(&format!("GET /schemas/guids/{guid}")).ok().map(|mut it| it["guid"].take());
                assert_eq!(found, guids.contains(&guid).then(|| json!(guids[0])));
                assert_eq!(server.registry.has_guid(&Subject::new("a"), guid), found.is_some());
            }
            server.registry = Registry::from_backup(&server.registry.to_backup()).unwrap();
        }
    }
}

#[test]
fn a_context_has_a_record_until_it_is_deleted() {
    let key = r#"{"keytype":"CONTEXT","tenant":"default","context":".x","magic":0}"#;
    let declaration = raw(key, Some(r#"{"tenant":"default","context":".x"}"#));
    let (mut server, mut upgraded) = (Server::default(), Server::default());
    server.register(":.x:a", avro("int")).unwrap();
    server.register(":.x:a", avro("long")).unwrap();
    assert_eq!((&server.log[0], server.log.len()), (&declaration, 3));
    for path in ["subjects/:.x:a", "subjects/:.x:a?permanent=true", "contexts/.x"] {
        server.call(&format!("DELETE /{path}")).unwrap();
    }
    assert_eq!((server.log.pop(), server.registry.repairs()), (Some(raw(key, None)), Vec::new()));
    upgraded.adopt(":.x:a", 1, avro("int"));
    assert_eq!(upgraded.registry.repairs(), [declaration]);
}

#[test]
fn an_import_keeps_the_order_of_the_text_and_a_free_guid() {
    let (mut server, guid) = (Server::default(), json!(md5("other")));
    server.send("PUT /mode", json!({ "mode": "IMPORT" })).unwrap();
    for (id, kind) in [(1, "int"), (2, "long")] {
        let body = with(imported(avro(json!({ "type": kind, "z": 1, "a": 2 })), id), "guid", guid.clone());
        let response = server.send(&format!("POST /subjects/{kind}/versions?normalize=true"), body.clone()).unwrap();
        assert_eq!((&server.last_value()["schema"], response["guid"] == guid), (&body["schema"], id == 1));
    }
}

#[test]
fn an_import_replaces_an_unreferenced_soft_deleted_version_and_its_id_stays_reserved() {
    let mut server = Server::default();
    server.adopt("A", 8, record("A", "int"));
    assert_eq!(server.register("B", referring("B", "A")), Ok(9));
    server.call("DELETE /subjects/B").unwrap();
    server.call("DELETE /subjects/A").unwrap();
    server.send("PUT /mode", json!({ "mode": "IMPORT" })).unwrap();
    let results =
        [("A", 1), ("B", 9), ("B", 1)].map(|(subject, id)| server.register(subject, imported(avro("int"), id)));
    assert_eq!(results, [Err(42206), Err(42205), Ok(1)]);
    server.call("DELETE /mode").unwrap();
    server.compact(usize::MAX);
    assert_eq!([server.lookup("B", avro("int")), server.register("B", avro("long"))], [Ok(1), Ok(10)]);
}

#[test]
fn a_read_only_protobuf_version_is_served_and_registered_without_its_custom_options() {
    let (mut server, proto) = (Server::default(), |text: &str| json!({ "schemaType": "PROTOBUF", "schema": text }));
    server.adopt("a", 1, proto("message M { optional int32 a = 1 [(custom) = 1]; }"));
    server.send("PUT /mode", json!({ "mode": "READONLY" })).unwrap();
    let served = server.call("GET /schemas/ids/1?format=ignore_extensions").unwrap();
    let bare = served["schema"].as_str().unwrap();
    assert!(!bare.contains("custom"), "{bare}");
    assert_eq!([bare, "message M {}"].map(|text| server.register("a", proto(text))), [Ok(1), Err(42205)]);
}
