//! Each member, and each parameter of a write, works or is rejected by name.

use serde_json::{Value, json};

use super::{OnlyPrefix, Request, Server, avro, record, referring, with};

#[test]
fn what_would_be_ignored_is_rejected_by_name() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    let mut check = |request: &str, body: Value, name: &str| {
        let error = server.exchange(request, body).unwrap_err();
        assert!(error.code.status() == 400 && error.message.contains(&format!("'{name}'")), "{request}: {error}");
    };
    for (request, name, value) in [
        ("POST /subjects/a/versions", "dryRun", "true"),
        ("POST /subjects/a/versions", "format", "logical"),
        ("PUT /config", "subject", "a"),
        ("PUT /mode", "subject", "a"),
        ("DELETE /contexts/.x", "recursive", "true"),
        ("DELETE /subjects/a/versions/1", "dryRun", "true"),
        ("GET /subjects/a/metadata", "key", "owner"),
        ("DELETE /subjects/a", "dryRun", "true"),
        ("DELETE /subjects/a", "permanent", "yes"),
        ("DELETE /config", "recursive", "true"),
    ] {
        check(&format!("{request}?{name}={value}"), Value::Null, name);
    }
    let level = || json!({ "compatibility": "FULL" });
    for (request, body, name, value) in [
        ("POST /subjects/a/versions", avro("long"), "schemaTagsToAdd", json!([{ "tags": ["PII"] }])),
        ("POST /subjects/a/versions", avro("long"), "propagateSchemaTags", json!(true)),
        ("POST /subjects/a/versions", avro("long"), "deleted", json!(true)),
        ("POST /subjects/a", avro("int"), "schematype", json!("JSON")),
        ("POST /compatibility/subjects/a/versions", avro("int"), "compatibility", json!("FULL")),
        ("PUT /config/a", level(), "compatibilityPolicy", json!("LENIENT")),
        ("PUT /config/a", level(), "validateFields", json!(true)),
        ("PUT /config/a", level(), "validateRules", json!(true)),
        ("PUT /config/a", level(), "aliasForDeks", json!("b")),
        ("PUT /config", level(), "alias", json!("b")),
        ("PUT /mode", json!({ "mode": "READONLY" }), "subject", json!("a")),
    ] {
        check(request, with(body, name, value), name);
    }
    let references = json!([{ "name": "a", "subject": "a", "version": 1, "context": ".x" }]);
    check("POST /subjects/b/versions", with(avro("int"), "references", references), "context");
}

#[test]
fn reads_lookups_and_checks_ignore_unknown_parameters_and_values() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    server.register("deleted", avro("int")).unwrap();
    server.call("DELETE /subjects/deleted").unwrap();
    for request in [
        "GET /schemas/ids/1",
        "GET /schemas",
        "GET /subjects",
        "GET /subjects/a/versions/1",
        "GET /config",
        "GET /mode",
        "POST /subjects/a",
        "POST /compatibility/subjects/a/versions/1",
    ] {
        let expected = server.send(request, avro("int")).unwrap();
        for query in ["findTags=PII", "format=logical", "normalize=yes", "deletedAsNegative=true"] {
            assert_eq!(
                server.send(&format!("{request}?{query}"), avro("int")),
                Ok(expected.clone()),
                "{request}?{query}"
            );
        }
    }
}

#[test]
fn a_schema_by_id_includes_its_readable_subjects_on_request() {
    let mut server = Server::default();
    for subject in ["a", "b", "deleted"] {
        server.register(subject, avro("int")).unwrap();
    }
    server.call("DELETE /subjects/deleted").unwrap();
    let subjects =
        |server: &mut Server| server.call("GET /schemas/ids/1?includeSubjects=True").unwrap()["subjects"].take();
    assert_eq!(subjects(&mut server), json!(["a", "b"]));
    assert_eq!(server.call("GET /schemas/ids/1").unwrap().get("subjects"), None);
    server.permissions = Some(OnlyPrefix("b"));
    assert_eq!(subjects(&mut server), json!(["b"]));
    // An outdated node could lack a subject that was just registered.
    assert!(
        !Request::parse("GET", "/schemas/ids/1", "includeSubjects=True", Vec::new()).unwrap().reads_immutable_data()
    );
}

#[test]
fn a_verbose_check_reports_an_invalid_schema_as_incompatible() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    for path in ["POST /compatibility/subjects/a/versions", "POST /compatibility/subjects/a/versions/1"] {
        let response = server.send(&format!("{path}?verbose=true"), avro("unknown")).unwrap();
        assert_eq!(response["is_compatible"], false);
        assert!(response["messages"][0].as_str().unwrap().starts_with("Invalid schema"), "{response}");
        assert_eq!(server.send(path, avro("unknown")), Err(42201));
    }
}

#[test]
fn unset_values_and_the_members_of_a_response_are_accepted() {
    let mut server = Server::default();
    let body = json!({
        "schema": "\"int\"", "schemaType": "", "references": null, "metadata": null, "id": -1, "version": 0, "guid": "",
        "schemaTagsToAdd": [], "schemaTagsToRemove": null, "propagateSchemaTags": false, "later": {},
    });
    server.send("POST /subjects/a/versions?normalize=False&format=&force=false", body).unwrap();
    for path in ["schemas/ids/1?fetchMaxId=true&findTags=&subject=", "subjects/a/versions/1?normalize=true&limit=5"] {
        let read = server.call(&format!("GET /{path}")).unwrap();
        assert_eq!([server.lookup("a", read.clone()), server.register("a", read)], [Ok(1); 2]);
    }
    let config = json!({ "compatibility": null, "compatibilityLevel": "FULL", "compatibilityPolicy": "STRICT", "validateFields": false });
    server.send("PUT /config", config).unwrap();
    assert_eq!(server.call("GET /config").unwrap()["compatibilityLevel"], "FULL");
}

#[test]
fn null_clears_a_setting() {
    let mut server = Server::default();
    server.send("PUT /config/a", json!({ "compatibility": "FULL", "compatibilityGroup": "g" })).unwrap();
    server.send("PUT /config/a", json!({ "compatibilityGroup": null })).unwrap();
    assert_eq!(server.call("GET /config/a"), Ok(json!({ "compatibilityLevel": "FULL" })));
    server.send("PUT /config/a", json!({ "compatibility": null })).unwrap();
    server.send("PUT /mode/a", json!({ "mode": "READONLY" })).unwrap();
    server.send("PUT /mode/a", json!({ "mode": null })).unwrap();
    assert_eq!(["GET /config/a", "GET /mode/a"].map(|it| server.call(it)), [Err(40408), Err(40409)]);
    assert_eq!(["PUT /config", "PUT /mode"].map(|it| server.send(it, json!({}))), [Err(42203), Err(42204)]);
}

#[test]
fn parameters_select_and_format_what_is_read() {
    let mut server = Server::default();
    server.register("a", avro("int")).unwrap();
    server.register("a", with(avro("long"), "ruleSet", json!({ "encodingRules": [{ "type": "ENCRYPT" }] }))).unwrap();
    server.register("b", avro("int")).unwrap();
    server.register(":.x:A", record("A", "int")).unwrap();
    server.register(":.x:B", referring("B", "A")).unwrap();
    server.call("DELETE /subjects/a/versions/1").unwrap();
    server.send("PUT /config/:.y:c", json!({ "alias": ":.:b" })).unwrap();
    for (path, pointer, expected) in [
        ("subjects?subjectPrefix=", "", json!(["a", "b"])),
        ("contexts?contextPrefix=.x", "", json!([".x"])),
        ("subjects/a/versions?deletedAsNegative=true", "", json!([-1, 2])),
        ("subjects/a/versions?deleted_only=true", "", json!([1])),
        ("schemas?ruleType=ENCRYPT&deleted=true", "/0/id", json!(2)),
        ("schemas?ruleType=CEL", "", json!([])),
        ("schemas?aliases=true&subjectPrefix=:*:c", "/0/subject", json!("b")),
        ("schemas?aliases=true&subjectPrefix=:*:", "/3/aliases", json!([":.y:c"])),
        ("subjects/:.x:B/versions/1?referenceFormat=qualified", "/references/0/subject", json!(":.x:A")),
        ("schemas/ids/1", "/subject", json!("b")),
        ("schemas/ids/1?subject=a", "/deleted", json!(true)),
        ("schemas/ids/2", "/version", json!(2)),
    ] {
        assert_eq!(server.call(&format!("GET /{path}")).unwrap().pointer(pointer), Some(&expected), "{path}");
    }
    let registered = server.send("POST /subjects/:.x:B/versions?format=resolved", referring("B", "A")).unwrap();
    assert!(registered["schema"].as_str().unwrap().contains("\"int\""));
    server.permissions = Some(OnlyPrefix("b"));
    assert_eq!(server.call("GET /schemas/ids/1?subject=a").unwrap()["subject"], "b");
}

#[test]
fn a_recursive_deletion_clears_the_modes_of_one_context() {
    let subjects = ["a", ":.x:", ":.x:a", ":.xy:a"];
    for (target, expected) in [
        ("?recursive=true", [false, true, true, true]),
        (":.x:?recursive=true", [true, false, false, true]),
        (":.x:", [true, false, true, true]),
    ] {
        let mut server = Server::default();
        for subject in subjects {
            server.send(&format!("PUT /mode/{subject}"), json!({ "mode": "READONLY" })).unwrap();
        }
        server.call(&format!("DELETE /mode/{target}")).unwrap();
        assert_eq!(subjects.map(|it| server.call(&format!("GET /mode/{it}")).is_ok()), expected, "{target}");
    }
}

#[test]
fn a_requested_version_is_stored_in_the_metadata() {
    let mut server = Server::default();
    let numbered =
        |number: &str| with(avro("int"), "metadata", json!({ "properties": { "confluent:version": number } }));
    server.send("PUT /config", json!({ "compatibility": "NONE" })).unwrap();
    for (body, version) in [
        (avro("int"), 1),
        (with(avro("int"), "version", -1), 1),
        (with(avro("int"), "version", 2), 2),
        (numbered("1"), 1),
        (numbered("0"), 3),
        (numbered("2"), 2),
        (with(avro("int"), "metadata", json!({})), 3),
        (avro("long"), 4),
        (with(avro("int"), "version", -1), 5),
    ] {
        assert_eq!(server.register("a", body.clone()), Ok(version), "{body}");
        let stored = server.call(&format!("GET /subjects/a/versions/{version}")).unwrap();
        assert_eq!(
            stored["metadata"]["properties"]["confluent:version"],
            json!((version > 1).then(|| version.to_string()))
        );
    }
}

#[test]
fn errors_begin_with_the_words_that_scripts_match() {
    let mut server = Server::default();
    server.register("A", record("A", "int")).unwrap();
    server.register("B", referring("B", "A")).unwrap();
    server.send("PUT /mode/C", json!({ "mode": "READONLY" })).unwrap();
    for (request, body, words) in [
        ("POST /subjects/A/versions", avro("int"), "Schema being registered is incompatible with an earlier schema"),
        ("POST /subjects/C/versions", avro("int"), "Subject C is in read-only mode"),
        ("GET /subjects/A/versions/x", Value::Null, "The specified version 'x' is not a valid version id"),
        ("GET /config/A", Value::Null, "Subject 'A' does not have subject-level compatibility"),
        ("PUT /config", json!({ "compatibility": "x" }), "Invalid compatibility level"),
        ("PUT /mode", json!({ "mode": "IMPORT" }), "Cannot import since found existing subjects"),
        ("DELETE /subjects/A", Value::Null, "One or more references exist"),
        ("DELETE /subjects/B/versions/1?permanent=true", Value::Null, "Subject 'B' Version 1 was not deleted first"),
    ] {
        let error = server.exchange(request, body).unwrap_err();
        assert!(error.message.starts_with(words), "{error}");
    }
    assert_eq!(server.exchange("POST /subjects/A", avro("int")).unwrap_err().message, "Schema not found");
}
