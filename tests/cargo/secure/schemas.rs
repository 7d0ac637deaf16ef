//! TLS, credentials and ACLs of the Schema Registry.

use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::registry::{LISTENER, Registry, avro};
use jackdaw_test_support::{Broker, commands};
use rustls::{ClientConnection, StreamOwned};
use serde_json::json;

use crate::support::{Authority, Files, UNSIGNED_TOKENS, options};
use crate::tls::with_certificate;

const AUTHORIZER: (&str, &str) = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");

/// Has the PLAIN user `admin`, the SCRAM user `bob`, and unsigned tokens.
fn start() -> Broker {
    let plain = r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="a:b";"#;
    let settings = [
        LISTENER,
        AUTHORIZER,
        ("super.users", "User:admin;User:ANONYMOUS"),
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512,OAUTHBEARER"),
        ("listener.name.sasl_plaintext.plain.sasl.jaas.config", plain),
        UNSIGNED_TOKENS,
    ];
    let options = options(&["PLAINTEXT", "SASL_PLAINTEXT"], &settings);
    options.argument("--add-scram").argument("SCRAM-SHA-512=[name=bob,password=hunter2]").start()
}

fn basic(broker: &Broker, credentials: &str) -> Registry {
    Registry::of(&broker.said()).with_credentials(&format!("Basic {}", STANDARD.encode(credentials)))
}

#[test]
fn each_request_of_a_connection_needs_credentials_of_the_most_secure_listener() {
    let broker = start();
    let anonymous = Registry::of(&broker.said());
    let bearer = |expiry: i64| {
        let parts = [json!({ "alg": "none" }), json!({ "sub": "admin", "iat": 1, "exp": expiry })];
        anonymous
            .with_credentials(&format!("Bearer {}.", parts.map(|it| URL_SAFE_NO_PAD.encode(it.to_string())).join(".")))
    };
    let mut connection = anonymous.connect().unwrap();
    for (client, expected) in [
        (basic(&broker, "admin:a:b"), None),
        (anonymous.clone(), Some(40101)),
        (basic(&broker, "admin:hunter2"), Some(40101)),
        (basic(&broker, "bob:hunter2"), Some(40301)),
        (basic(&broker, "bob:wrong"), Some(40101)),
        (basic(&broker, ":"), Some(40101)),
        (bearer(1 << 33), None),
        (bearer(2), Some(40101)),
    ] {
        assert_eq!(client.exchange(&mut connection, "GET /config", "").unwrap().err(), expected, "{}", client.headers);
    }
    assert!(!broker.said().contains("hunter2"));
}

#[test]
fn only_the_acls_of_a_subject_give_access_to_it() {
    let broker = start();
    let (admin, bob) = (basic(&broker, "admin:a:b"), basic(&broker, "bob:hunter2"));
    assert_eq!([admin.register("orders", &avro("A")), admin.register("payroll", &avro("B"))], [Ok(1), Ok(2)]);
    assert_eq!(bob.schema(1), Err(40301));
    for resource in [["--subject", "orders"], ["--topic", "payroll"]] {
        let mut command = Command::new(binary());
        command.args(["acl", "add", "--allow-principal", "User:bob", "--operation", "read"]).args(resource);
        commands::run(command.args(["-b", &broker.address().to_string()]), "").expect(0);
    }
    assert_eq!(bob.call("GET /subjects"), Ok(json!(["orders"])));
    assert_eq!([1, 2, 3].map(|id| bob.schema(id)), [Ok(avro("A")), Err(40301), Err(40301)]);
    assert_eq!(bob.register("orders", &avro("A")), Err(40301));
    broker.wait_for_log("Topic:LITERAL:_schemas:orders for request = SchemaRegistry");
}

#[test]
fn a_writer_can_neither_skip_the_compatibility_check_nor_replace_a_version() {
    let broker = start();
    let (admin, bob) = (basic(&broker, "admin:a:b"), basic(&broker, "bob:hunter2"));
    let mut command = Command::new(binary());
    command.args(["acl", "add", "--allow-principal", "User:bob", "--operation", "write", "--subject", "a"]);
    commands::run(command.args(["-b", &broker.address().to_string()]), "").expect(0);
    assert_eq!(bob.register("a", &avro("A")), Ok(1));
    let errors =
        |body| [&bob, &admin].map(|it| it.try_call("POST /subjects/a/versions?force=true", body).unwrap().err());
    assert_eq!(errors(r#"{"schema":"\"int\""}"#), [Some(40301), None]);
    admin.call("DELETE /subjects/a").unwrap();
    admin.try_call("PUT /mode", r#"{"mode":"IMPORT"}"#).unwrap().unwrap();
    assert_eq!(errors(r#"{"schema":"\"long\"","id":7,"version":1}"#), [Some(40301), None]);
}

#[test]
fn a_client_certificate_names_the_principal() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let settings = [LISTENER, AUTHORIZER, ("super.users", "User:CN=admin"), ("ssl.client.auth", "required")];
    let broker = with_certificate(&files, &authority, &settings);
    let registry = Registry::of(&broker.said());
    let call = |name: Option<&str>| {
        let config = authority.client(name.map(|it| authority.issue(it)).as_ref());
        let session = ClientConnection::new(config, "localhost".try_into().unwrap()).unwrap();
        registry.exchange(&mut StreamOwned::new(session, registry.connect().unwrap()), "GET /mode", "").ok()
    };
    assert_eq!(call(Some("admin")), Some(Ok(json!({ "mode": "READWRITE" }))));
    assert_eq!([call(Some("bob")), call(None)], [Some(Err(40301)), None]);
    assert!(registry.try_call("GET /mode", "").is_err());
}
