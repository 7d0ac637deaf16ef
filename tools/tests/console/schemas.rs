//! The pages of the Schema Registry, and records with schemas.

use jackdaw_test_support::{Options, ports};

use super::*;

const REGISTER: &str = "/schemas/register";
const V1: &str = r#"{"type":"record","name":"Order","fields":[{"name":"note","type":"string"}]}"#;

fn free_url() -> String {
    format!("http://127.0.0.1:{}", ports::reserve())
}

fn register(broker: &Broker, url: &str, subject: &str, schema: &str) {
    run(broker, &["schema", "register", subject, "-", "--schema-registry", url], schema);
}

fn produce(console: &Console, value: &str) -> Response {
    console.post("/topics/t/produce", &[("encoding", "schema"), ("key", "plain"), ("value", value)])
}

#[test]
fn subjects_versions_and_differences_are_shown_as_text() {
    let url = free_url();
    let broker = Options::new().set("schema.registry.listener", &url).start();
    let console = Console::start(&broker, &["--schema-registry", &url]);
    assert!(console.page("/schemas").contains("No subjects yet"));
    register(&broker, &url, "../<u>", V1);
    register(&broker, &url, "../<u>", &V1.replace("\"fields", "\"doc\":\"<u>changed\",\"fields"));
    let list = console.page("/schemas");
    let path = format!("/schemas/detail{}", between(&list, "/schemas/detail", "\"")[0]);
    let [latest, first, diff] = ["", "&version=1", "&compare=1"].map(|query| console.page(&format!("{path}{query}")));
    assert!(latest.contains("changed") && latest.contains("BACKWARD") && !first.contains("changed"));
    assert!(matches!(between(&diff, "<code class=\"good\">", "<")[..], [line] if line.contains("changed")), "{diff}");
    assert!(![list, latest, diff].concat().contains("<u>"));
    assert_eq!(console.get(&format!("{path}&version=3")).status, 404);

    let mut command = jackdaw(&broker, &["console", "--listen", "127.0.0.1:0"]);
    let without = Console::spawn(command.env("SCHEMA_REGISTRY_URL", "not a URL"));
    assert!(!without.page("/topics").contains("Schemas") && without.get("/schemas").status == 404);
}

#[test]
fn the_form_encodes_and_the_record_views_decode() {
    let url = free_url();
    let broker = Options::new().set("schema.registry.listener", &url).start();
    register(&broker, &url, "t-value", V1);
    run(&broker, &["produce", "t"], "\0\0\0\0\x63\n");
    let console = Console::start(&broker, &["--schema-registry", &url]);
    let rejected = produce(&console, r#"{"note":1}"#);
    assert!(rejected.status == 400 && rejected.body.contains("Value: note"), "{}", rejected.body);
    assert_eq!(produce(&console, r#"{"note":"<u>"}"#).status, 303);
    assert_eq!(produce(&console, &format!(r#"{{"note":"{}"}}"#, "x".repeat(20_000))).status, 303);
    assert_eq!(run(&broker, &["consume", "t", "-o1", "-n1", "-f%k%s"], "").out, "plain\0\0\0\0\x01\x06<u>");

    let read_only = Console::start(&broker, &["--schema-registry", &url, "--read-only"]);
    assert_eq!(produce(&read_only, r#"{"note":""}"#).status, 403);
    assert!(!read_only.page("/topics/t/messages?view=text").contains("note&#34;"));
    let automatic = read_only.page("/topics/t/messages");
    assert!(
        automatic.contains("note") && automatic.contains("00 63") && !automatic.contains("schema 99"),
        "{automatic}"
    );
    assert!(read_only.page("/topics/t/messages/0/2").contains("note"));
    let found = read_only.page(&format!("/topics/t/messages?term={}", encoded(r#""note": "<u>""#)));
    assert_eq!(between(&found, "data-label=\"offset\">", "<"), ["1"]);
    let list = read_only.page("/topics/t/messages?view=schema");
    for text in ["note", "plain", "Not decoded: schema 99", "too large for this page"] {
        assert!(list.contains(text) && !list.contains("<u>"), "{text}");
    }
    assert!(read_only.page("/topics/t/messages/0/2?view=schema").contains("note"));
}

#[test]
fn each_session_has_only_its_users_permissions_in_the_registry() {
    let url = free_url();
    let as_alice = url.replace("//", "//alice:pw@");
    let users = r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="pw" user_bob="pw";"#;
    let broker = Options::new()
        .argument("--listen=SASL_PLAINTEXT://127.0.0.1:0")
        .argument("--console=127.0.0.1:0")
        .argument(format!("--console-schema-registry={as_alice}"))
        .set("schema.registry.listener", &url)
        .set("inter.broker.listener.name", "PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", users)
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS;User:alice")
        .start();
    register(&broker, &as_alice, "t-value", V1);
    run(&broker, &["topic", "create", "t"], "");
    run(&broker, &["acl", "add", "--allow-principal", "User:bob", "--topic", "t"], "");
    for (user, is_allowed) in [("alice", true), ("bob", false)] {
        let mut console = Console::of(&broker);
        console.sign_in(&[("user", user), ("password", "pw"), ("mechanism", "PLAIN")]);
        assert_eq!(produce(&console, r#"{"note":""}"#).status, if is_allowed { 303 } else { 403 });
        assert_eq!(console.page("/schemas").contains("t-value"), is_allowed);
        assert_eq!(console.get("/schemas/detail?name=t-value").status, if is_allowed { 200 } else { 403 });
        assert_eq!(console.page("/topics/t/messages?view=schema").contains("note"), is_allowed);
        assert_eq!(console.page("/topics/t/messages").contains("note"), is_allowed);
        assert_eq!(console.page("/topics/t/messages?term=note").contains("<h3>Value"), is_allowed);
        let form = [("subject", "u-value"), ("type", "AVRO"), ("schema", V1)];
        assert_eq!(console.post(REGISTER, &form).status, if is_allowed { 200 } else { 403 });
    }
}

#[test]
fn the_produce_form_selects_the_subjects_of_its_topic() {
    let url = free_url();
    let broker = Options::new().set("schema.registry.listener", &url).start();
    run(&broker, &["topic", "create", "t"], "");
    let console = Console::start(&broker, &["--schema-registry", &url]);
    for (subject, selection) in [("t-value", "value=\"t-value\""), ("t-key", "value=\"t-key\"")] {
        assert!(!console.page("/topics/t/produce").contains(selection));
        register(&broker, &url, subject, V1);
        assert!(console.page("/topics/t/produce").contains(selection));
    }
}

#[test]
fn records_and_the_produce_form_work_while_the_registry_does_not_respond() {
    let (broker, silent) = (Broker::shared(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    run(&broker, &["produce", "console-outage"], &"\0\0\0\0\x01tea\n\0\0\0\0\x01egg\n".repeat(20));
    let console = Console::start(&broker, &["--schema-registry", &format!("http://{}", silent.local_addr().unwrap())]);
    let page = console.page("/topics/console-outage/messages?term=tea");
    assert!(page.contains("20 records could not be decoded") && page.matches("<h3>Value").count() == 20, "{page}");
    console.get("/topics/console-outage/produce").assert(200, "Cannot check whether this topic has a schema");
}

#[test]
fn a_schema_is_registered_only_as_previewed() {
    let url = free_url();
    let broker = Options::new().set("schema.registry.listener", &url).start();
    let console = Console::start(&broker, &["--schema-registry", &url]);
    let form = |schema| [("subject", "<u>"), ("type", "AVRO"), ("schema", schema)];
    let v2 = V1.replace("\"fields", &format!("\"doc\":\"</textarea><u>{}\",\"fields", "long".repeat(10_000)));
    console.post(REGISTER, &form("{")).assert(400, "not valid AVRO");
    let corrected = console.confirm(REGISTER, &console.preview(REGISTER, &form(&v2)), &form(V1));
    corrected.assert(400, "out of date");
    assert!(console.page("/schemas").contains("No subjects yet"));
    console.confirm(REGISTER, &corrected.body, &form(V1)).assert(200, "version 1 with id 1");
    console.post(REGISTER, &form(V1)).assert(400, "as version 1");
    console.post(REGISTER, &form("\"int\"")).assert(400, "incompatible");

    let preview = console.preview(REGISTER, &form(&v2));
    assert!(matches!(between(&preview, "<code class=\"good\">", "<")[..], [line] if line.contains("long")));
    let done = console.confirm(REGISTER, &preview, &form(&v2));
    let next = console.page(&format!("{REGISTER}?subject={}", encoded("<u>")));
    assert!(between(&next, "<textarea", "</textarea>")[0].contains("longlong"));
    assert!([&preview, &done.assert(200, "version 2 with id 2").body, &next].iter().all(|it| !it.contains("<u>")));
    assert!(!Console::start(&broker, &["--schema-registry", &url, "--read-only"]).page("/schemas").contains(REGISTER));

    for (subject, format, schema, references) in [
        ("avro", "AVRO", r#"{"type":"array","items":"Order"}"#, "Order=<u>:1"),
        ("json", "JSON", r#"{"type":"object"}"#, ""),
        ("protobuf", "PROTOBUF", "syntax = \"proto3\";\r\nmessage Order { string note = 1; }", ""),
    ] {
        let form = [("subject", subject), ("type", format), ("schema", schema), ("references", references)];
        console.confirm(REGISTER, &console.preview(REGISTER, &form), &form).assert(200, "version 1 with id");
    }
}

#[test]
fn the_console_of_a_broker_uses_its_registry_and_finds_decoded_keys() {
    let url = free_url();
    let broker = Options::new().argument("--console=127.0.0.1:0").set("schema.registry.listener", &url).start();
    register(&broker, &url, "t-key", V1);
    let produce = ["produce", "t", "-p", "0", "-K", "--key-schema", "t-key", "--schema-registry", &url];
    run(&broker, &produce, "{\"note\":\"a\"}\tfirst\n{\"note\":\"b\"}\tsecond\n");
    let console = Console::of(&broker);
    assert!(console.page("/schemas").contains("t-key"));
    for (key, offsets) in [(r#"{"note":"b"}"#, "1"), (r#"{ "note": "a" }"#, "0"), (r#"{"note":"c"}"#, "")] {
        assert_eq!(messages::found(&console, "t", "auto", "key", key), offsets, "{key}");
    }
}

#[test]
fn users_who_sign_in_do_not_get_a_registry_without_authentication_by_default() {
    let users = r#"org.apache.kafka.common.security.plain.PlainLoginModule required user_bob="pw";"#;
    for (security_listener, status) in [("SASL_PLAINTEXT", 200), ("PLAINTEXT", 404)] {
        let broker = Options::new()
            .argument("--listen=SASL_PLAINTEXT://127.0.0.1:0")
            .argument("--console=127.0.0.1:0")
            .argument("--console-kafka-auth")
            .set("schema.registry.listener", free_url())
            .set("schema.registry.security.listener", security_listener)
            .set("inter.broker.listener.name", "PLAINTEXT")
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("sasl.jaas.config", users)
            .start();
        let mut console = Console::of(&broker);
        console.sign_in(&[("user", "bob"), ("password", "pw"), ("mechanism", "PLAIN")]);
        assert_eq!(console.get("/schemas").status, status, "{security_listener}");
    }
}
