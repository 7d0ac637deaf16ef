//! The registry client: failover, credentials, TLS, and registries that misbehave.

use std::net::TcpListener;
use std::sync::mpsc::{self, Receiver};

use jackdaw_test_support::broker::repository;

use super::*;

/// Sends these statuses and bodies, one for each connection. Returns its address, and the heads of the requests.
fn scripted(responses: &[(u16, &str)]) -> (String, Receiver<String>) {
    let (listener, (sender, heads)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let address = listener.local_addr().unwrap().to_string();
    let response = |(status, body): &(u16, &str)| format!("HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n{body}");
    let responses: Vec<String> = responses.iter().map(response).collect();
    std::thread::spawn(move || {
        for (response, mut stream) in responses.iter().zip(listener.incoming().map(Result::unwrap)) {
            let head = BufReader::new(&stream).lines().map(Result::unwrap).take_while(|line| !line.is_empty());
            // The test may ignore the requests, and the client the end of a response.
            let _ = sender.send(head.collect::<Vec<_>>().join("\n"));
            let _ = stream.write_all(response.as_bytes());
        }
    });
    (address, heads)
}

#[test]
fn a_request_fails_over_from_dead_and_silent_servers_and_is_retried() {
    let it = Project::new();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let urls = format!("http://127.0.0.1:{},http://{},{}", ports::reserve(), silent.local_addr().unwrap(), it.url);
    it.ok(&format!("schema list --schema-registry {urls} --schema-registry-timeout 6"));
    let (address, _) =
        scripted(&[(500, r#"{"error_code":50004,"message":"no leader"}"#), (503, ""), (200, r#"["s"]"#)]);
    assert_eq!(it.ok(&format!("schema list --schema-registry http://{address}")), "SUBJECT\ns\n");
}

#[test]
fn a_retried_deletion_of_the_latest_version_deletes_no_other() {
    let (address, heads) = scripted(&[(200, "[1,2]"), (504, ""), (404, r#"{"error_code":40406,"message":"gone"}"#)]);
    Project::new().ok(&format!("schema delete s:latest --yes --schema-registry http://{address}"));
    assert_eq!(heads.try_iter().filter(|head| head.starts_with("DELETE /subjects/s/versions/2?")).count(), 2);
}

#[test]
fn a_schema_is_fetched_once_and_bad_responses_are_errors() {
    let it = Project::new();
    it.feed("produce t", &"\0\0\0\0\x01\x02\n".repeat(3)).expect(0);
    it.says(&format!("schema list --schema-registry {}", it.url.replace("http", "https")), 1, "use http");
    let cyclic =
        r#"{"subject":"s","version":1,"id":1,"schema":"\"A\"","references":[{"name":"A","subject":"s","version":1}]}"#;
    for (responses, code, text) in [
        (&[(200, r#"{"schema":"\"int\"","references":null}"#)][..], 0, "1\n1\n1\n"),
        (&[(200, cyclic), (200, cyclic)], 1, "cannot decode the value"),
        (&[(200, "<html>")], 1, "malformed response"),
        (&[(200, &" ".repeat(33 << 20))], 1, "exceeds"),
        (&[(302, "")], 1, "302"),
    ] {
        it.says(&format!("consume t -e --decode value --schema-registry http://{}", scripted(responses).0), code, text);
    }
}

#[test]
fn credentials_are_sent_and_never_printed() {
    let it = Project { url: String::new(), ..Project::new() };
    let basic = format!("Basic {}", base64::Engine::encode(&base64::prelude::BASE64_STANDARD, "ann:s3cret/"));
    it.file("token", "s3cret\n");
    let issuer = format!("bearer.auth.issuer.endpoint.url=file://{}/token", it.directory.path().display());
    for (user_info, properties, header) in [
        ("ann:s3cret%2F@", "", basic.as_str()),
        ("", "basic.auth.credentials.source=USER_INFO\nbasic.auth.user.info=ann:s3cret/", &basic),
        ("", "schema.registry.bearer.auth.token=s3cret", "Bearer s3cret"),
        ("", &format!("bearer.auth.credentials.source=OAUTHBEARER\n{issuer}"), "Bearer s3cret"),
    ] {
        let (address, heads) = scripted(&[(401, "a proxy repeats s3cret")]);
        it.file("client", format!("schema.registry.url=http://{user_info}{address}/api/\n{properties}"));
        assert!(!it.says("schema list --command-config client", 1, "401").err.contains("s3cret"));
        let head = heads.recv().unwrap();
        assert!(head.starts_with("GET /api/subjects?") && head.contains(&format!("authorization: {header}")), "{head}");
    }
    for (start, code) in [("http://ann:s3cret@", 1), ("http://ann:s3cret,x@", 2), ("ann:s3cret@", 2)] {
        let ended =
            it.says(&format!("schema list {}", unreachable().replace("http://", start)), code, "Schema Registry");
        assert!(!ended.err.contains("s3cret"), "{}", ended.err);
    }
}

#[test]
fn a_secured_registry_is_used_with_the_kafka_credentials_and_the_acls_of_subjects() {
    let store = |name: &str| repository().join("security/tests/fixtures/tls").join(name).display().to_string();
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let options = Options::new()
        .argument("--listen=SASL_SSL://127.0.0.1:0")
        .set("inter.broker.listener.name", "PLAINTEXT")
        .set("ssl.keystore.location", store("k.jks"))
        .set("ssl.keystore.password", "storepass")
        .set("ssl.key.password", "keypass1")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", format!(r#"{module} user_ann="pw";"#))
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS");
    let it = Project::with(options, "https");
    let trust = format!("ssl.truststore.location={}\n", store("t.jks"));
    let kafka = format!(
        "{trust}security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config={module} username=ann password=pw;\n"
    );
    it.file("kafka", &kafka);
    it.file("inherit", kafka + "basic.auth.credentials.source=SASL_INHERIT");
    it.file("own", format!("schema.registry.{trust}basic.auth.user.info=ann:pw"));
    it.says("schema list", 1, "TLS failed");
    it.says("schema list --command-config kafka", 1, "SASL_INHERIT");
    it.says("schema register a v1.avsc --command-config inherit", 1, "40301");

    it.ok("acl add --allow-principal User:ann --operation write --subject a");
    assert_eq!(it.json("acl list --subject a")[0]["resource"], "_schemas:a");
    it.ok("schema register a v1.avsc --command-config inherit");
    it.says("schema register b v1.avsc --command-config own", 1, "40301");
    it.ok("acl add --allow-principal User:ann --subject *");
    it.ok("schema register b v1.avsc --command-config own");
    it.ok("acl remove --allow-principal User:ann --subject * --yes");
    it.says("schema show b --command-config own", 1, "40301");
}
