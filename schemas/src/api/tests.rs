//! The API on a registry whose log is in memory.

mod formats;
mod log;
mod migration;
mod options;
mod real_schemas;

use serde_json::{Value, json};

use super::{ApiError, Environment, Operation, Permissions, Request, respond};
use crate::registry::{Record, Registry};

#[derive(Default)]
struct Server {
    registry: Registry,
    log: Vec<Record>,
    permissions: Option<OnlyPrefix>,
}

/// Allows everything on the subjects with a prefix.
struct OnlyPrefix(&'static str);

impl Permissions for OnlyPrefix {
    fn is_allowed(&self, _: Operation, subject: &str) -> bool {
        subject.starts_with(self.0)
    }

    fn would_allow(&self, operation: Operation, subject: &str) -> bool {
        self.is_allowed(operation, subject)
    }
}

impl Server {
    fn append(&mut self, record: Record) -> Result<(), String> {
        let applied = self.registry.apply(self.log.len() as i64, &record.key, record.value.as_deref());
        self.log.push(record);
        applied
    }

    /// `line` is the method and the path. An error is its code.
    fn send(&mut self, line: &str, body: Value) -> Result<Value, u16> {
        self.exchange(line, body).map_err(|it| it.code as u16)
    }

    fn exchange(&mut self, line: &str, body: Value) -> Result<Value, ApiError> {
        let (method, target) = line.split_once(' ').unwrap();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let permissions = self.permissions.as_ref().map(|it| it as &dyn Permissions);
        let environment = Environment { permissions, cluster_id: "id", max_bytes: usize::MAX };
        let request = Request::parse(method, path, query, body.to_string().into_bytes());
        let outcome = request.and_then(|it| respond(&self.registry, &it, &environment))?;
        outcome.records.into_iter().for_each(|record| self.append(record).unwrap());
        Ok(serde_json::from_str(&outcome.body).unwrap())
    }

    fn call(&mut self, line: &str) -> Result<Value, u16> {
        self.send(line, Value::Null)
    }

    fn register(&mut self, subject: &str, body: Value) -> Result<i64, u16> {
        Ok(self.send(&format!("POST /subjects/{subject}/versions"), body)?["id"].as_i64().unwrap())
    }

    fn lookup(&mut self, subject: &str, body: Value) -> Result<i64, u16> {
        Ok(self.send(&format!("POST /subjects/{subject}"), body)?["id"].as_i64().unwrap())
    }
}

fn avro(schema: impl Into<Value>) -> Value {
    json!({ "schema": schema.into().to_string() })
}

fn with(mut body: Value, member: &str, value: impl Into<Value>) -> Value {
    body[member] = value.into();
    body
}

fn record(name: &str, field_type: impl Into<Value>) -> Value {
    avro(json!({ "type": "record", "name": name, "fields": [{ "name": "field", "type": field_type.into() }] }))
}

/// A record with a field of the type `target`, which is in the subject of that name.
fn referring(name: &str, target: &str) -> Value {
    with(record(name, target), "references", json!([{ "name": target, "subject": target, "version": -1 }]))
}

#[test]
fn a_schema_has_one_id_in_each_context_and_one_guid() {
    let mut server = Server::default();
    let ids = [("a", "int"), ("a", "long"), ("a", "int"), ("b%2Fc", "long"), (":.x:a", "long")];
    assert_eq!(ids.map(|(subject, schema)| server.register(subject, avro(schema)).unwrap()), [1, 2, 1, 2, 1]);
    let guid = server.call("GET /schemas/ids/2").unwrap()["guid"].as_str().unwrap().to_owned();
    for (request, expected) in [
        ("/subjects", json!(["a", "b/c", ":.x:a"])),
        ("/subjects?subjectPrefix=:.:&offset=1&limit=5", json!(["b/c"])),
        ("/contexts/:.:/subjects", json!(["a", "b/c"])),
        ("/contexts", json!([".", ".x"])),
        ("/subjects/a/versions", json!([1, 2])),
        ("/schemas/ids/2/subjects", json!(["a", "b/c"])),
        ("/schemas/ids/1/versions", json!([{ "subject": "a", "version": 1 }])),
        ("/schemas/ids/1/schema?subject=a", json!("int")),
        ("/schemas/ids/1/schema?subject=:.x:", json!("long")),
        ("/contexts/.x/subjects/a/versions/latest/schema", json!("long")),
        (&format!("/schemas/guids/{guid}/ids"), json!([{ "context": ".", "id": 2 }, { "context": ".x", "id": 1 }])),
    ] {
        assert_eq!(server.call(&format!("GET {request}")), Ok(expected), "{request}");
    }
}

#[test]
fn the_same_text_in_two_formats_has_two_guids() {
    let (mut server, both) = (Server::default(), avro(json!({ "type": "string", "title": "t" })));
    server.register("a", both.clone()).unwrap();
    server.register("b", with(both, "schemaType", "JSON")).unwrap();
    let all = server.call("GET /schemas").unwrap();
    assert_eq!(all[0]["schema"], all[1]["schema"]);
    assert_ne!(all[0]["guid"], all[1]["guid"]);
}

#[test]
fn each_mistake_has_its_error_code() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    let large = "x".repeat(2 << 20);
    for (request, body, code) in [
        ("GET /other", Value::Null, 404),
        ("PUT /subjects", Value::Null, 405),
        ("GET /subjects?limit=x", Value::Null, 400),
        ("GET /subjects/b/versions/1", Value::Null, 40401),
        ("GET /subjects/a/versions/2", Value::Null, 40402),
        ("GET /subjects/a/versions/0", Value::Null, 42202),
        ("GET /schemas/ids/2", Value::Null, 40403),
        ("DELETE /contexts/.", Value::Null, 42211),
        ("GET /config/a", Value::Null, 40408),
        ("GET /mode/a", Value::Null, 40409),
        ("POST /subjects/a", avro("long"), 40403),
        ("POST /compatibility/subjects/b/versions/1", avro("int"), 40402),
        ("POST /subjects/a/versions", json!({ "schema": {} }), 400),
        ("POST /subjects/a/versions", json!({}), 42201),
        ("POST /subjects/a/versions", avro("string"), 409),
        ("POST /subjects/a/versions", with(avro("long"), "schemaType", "XML"), 42201),
        ("POST /subjects/a/versions", with(avro("long"), "id", 5), 42205),
        ("POST /subjects/a/versions", avro(&*large), 42209),
        ("POST /subjects/b/versions", referring("b", "b"), 42201),
        ("POST /subjects/%00/versions", avro("int"), 42208),
        ("PUT /config", json!({ "compatibility": "SIDEWAYS" }), 42203),
        ("PUT /config", json!({ "alias": large }), 42209),
        ("PUT /mode", json!({ "mode": "OFF" }), 42204),
        ("PUT /mode", json!({ "mode": "IMPORT" }), 42205),
    ] {
        assert_eq!(server.send(request, body), Err(code), "{request}");
    }
    assert_eq!(server.log.len(), 1);
}

#[test]
fn each_level_compares_its_versions_in_its_directions() {
    let mut server = Server::default();
    server.send("PUT /config", json!({ "compatibility": "none" })).unwrap();
    server.register("a", avro("string")).unwrap();
    server.register("a", avro("long")).unwrap();
    for (level, expected) in [
        ("NONE", [true, true, true]),
        ("BACKWARD", [false, true, true]),
        ("FORWARD", [true, true, false]),
        ("FULL", [false, true, false]),
        ("BACKWARD_TRANSITIVE", [false, false, true]),
        ("FORWARD_TRANSITIVE", [false; 3]),
        ("FULL_TRANSITIVE", [false; 3]),
    ] {
        server.send("PUT /config/a", json!({ "compatibility": level })).unwrap();
        for (schema, expected) in [avro("int"), avro("long"), avro(["long", "string"])].into_iter().zip(expected) {
            let response = server.send("POST /compatibility/subjects/a/versions?verbose=true", schema).unwrap();
            assert_eq!(response["is_compatible"], expected, "{level}");
            assert_eq!(response["messages"][0].is_null(), expected, "{level}");
        }
    }
    server.call("DELETE /config/a").unwrap();
    assert_eq!(server.call("GET /config/a?defaultToGlobal=true"), Ok(json!({ "compatibilityLevel": "NONE" })));
}

#[test]
fn a_deletion_is_soft_first_and_waits_for_referrers() {
    let mut server = Server::default();
    server.register("A", record("A", "int")).unwrap();
    server.register("B", referring("B", "A")).unwrap();
    for (request, expected) in [
        ("GET /subjects/A/versions/1/referencedby", Ok(json!([2]))),
        ("DELETE /subjects/A", Err(42206)),
        ("DELETE /subjects/B?permanent=true", Err(40405)),
        ("DELETE /subjects/B/versions/1?permanent=true", Err(40407)),
        ("DELETE /subjects/B/versions/latest", Ok(json!(1))),
        ("DELETE /subjects/B/versions/1", Err(40406)),
        ("DELETE /subjects/B", Err(40404)),
        ("GET /subjects?deletedOnly=true", Ok(json!(["B"]))),
        ("DELETE /subjects/A", Ok(json!([1]))),
        ("DELETE /subjects/A?permanent=true", Err(42206)),
        ("DELETE /subjects/B?permanent=true", Ok(json!([1]))),
        ("DELETE /subjects/A/versions/1?permanent=true", Ok(json!(1))),
        ("GET /schemas/ids/1", Err(40403)),
    ] {
        assert_eq!(server.call(request), expected, "{request}");
    }
    assert_eq!(server.registry.bytes(), 0);
}

/// redpanda PR 28780
#[test]
fn references_of_references_resolve_in_their_context() {
    let mut server = Server::default();
    server.register(":.x:A", record("A", "int")).unwrap();
    server.register(":.x:B", referring("B", "A")).unwrap();
    server.register(":.x:C", referring("C", "B")).unwrap();
    let resolved = server.call("GET /subjects/:.x:C/versions/1/schema?format=resolved").unwrap();
    assert_eq!(resolved.pointer(&"/fields/0/type".repeat(3)).unwrap(), "int");
    assert_eq!(server.register("C", referring("C", "B")), Err(42201));
}

/// schema-registry 1352, 1851, 2956
#[test]
fn a_lookup_finds_other_spellings() {
    let mut server = Server::default();
    let proto = |text: Value| json!({ "schemaType": "PROTOBUF", "schema": text });
    server.register("a", record("A", "string")).unwrap();
    server
        .register("p", proto("syntax='proto3'; package p; /* note */ message M { map<int32, M> m = 1; }".into()))
        .unwrap();
    let descriptor = proto(server.call("GET /schemas/ids/2?format=serialized").unwrap()["schema"].take());
    assert_eq!(server.lookup("p?normalize=true", descriptor.clone()), Ok(2));
    assert_eq!(server.register("p", descriptor), Ok(2));
    assert_eq!(server.lookup("a", record("A", json!({ "type": "string", "avro.java.string": "String" }))), Ok(1));
}

#[test]
fn an_import_keeps_ids_and_versions_and_overwrites_nothing() {
    let mut server = Server::default();
    let imported = |schema, id, version| with(with(avro(schema), "id", id), "version", version);
    server.send("PUT /mode", json!({ "mode": "IMPORT" })).unwrap();
    assert_eq!(server.register("a", imported("int", 70, 3)), Ok(70));
    assert_eq!(server.register("a", imported("string", 60, 2)), Ok(60));
    assert_eq!(server.register("b", imported("int", 70, 1)), Ok(70));
    assert_eq!(server.register("b", imported("long", 70, 2)), Err(42205));
    assert_eq!(server.register("b", imported("long", 71, 1)), Err(42207));
    assert_eq!(server.register("b", avro("long")), Err(42205));
    server.send("PUT /mode", json!({ "mode": "READONLY" })).unwrap();
    assert_eq!([server.register("a", avro("int")), server.register("a", avro("long"))], [Ok(70), Err(42205)]);
    assert_eq!(server.call("DELETE /subjects/a"), Err(42205));
    server.send("PUT /mode/a", json!({ "mode": "READWRITE" })).unwrap();
    assert_eq!(server.register("a", avro("long")), Ok(71));
    assert_eq!(server.call("GET /subjects/a/versions"), Ok(json!([2, 3, 4])));
}

#[test]
fn metadata_and_rule_sets_are_inherited_and_select_the_compared_versions() {
    let mut server = Server::default();
    let major = |schema, major: &str| with(avro(schema), "metadata", json!({ "properties": { "major": major } }));
    let rules = json!({ "domainRules": [{ "name": "positive", "type": "CEL", "expr": "message > 0" }] });
    let config = json!({ "compatibilityGroup": "major", "defaultMetadata": { "properties": { "team": "x" } } });
    server.send("PUT /config/a", config).unwrap();
    assert_eq!(server.register("a", with(major("int", "1"), "ruleSet", rules.clone())), Ok(1));
    assert_eq!(server.register("a", avro("long")), Ok(2));
    assert_eq!([server.register("a", avro("string")), server.register("a", major("string", "2"))], [Err(409), Ok(3)]);
    let found = server.call("GET /subjects/a/metadata?key=major&value=1&key=team&value=x").unwrap();
    assert_eq!((&found["id"], &found["ruleSet"]), (&json!(2), &rules));
    assert_eq!([server.lookup("a", avro("int")), server.lookup("a", major("int", "2"))], [Ok(1), Err(40403)]);
}

#[test]
fn no_list_alias_or_reference_reveals_a_hidden_subject() {
    let mut server = Server::default();
    server.register("Hidden", record("Hidden", "int")).unwrap();
    server.register(":.hidden:a", avro("int")).unwrap();
    server.register("Own", referring("Own", "Hidden")).unwrap();
    server.permissions = Some(OnlyPrefix("Own"));
    server.send("PUT /config/OwnAlias", json!({ "alias": "Hidden" })).unwrap();
    for path in ["subjects", "schemas?subjectPrefix=:*:", "schemas?aliases=true", "contexts"] {
        assert_eq!(server.call(&format!("GET /{path}")).unwrap().as_array().unwrap().len(), 1, "{path}");
    }
    for path in
        ["schemas/ids/1", "schemas/ids/9", "schemas/ids/2?format=resolved", "subjects/OwnAlias/versions/1", "config"]
    {
        assert_eq!(server.call(&format!("GET /{path}")), Err(40301), "{path}");
    }
    assert_eq!(server.register("OwnToo", referring("OwnToo", "Own")), Err(40301));
    assert_eq!(server.send("PUT /mode/OwnToo", json!({ "mode": "IMPORT" })), Err(40301));
}
