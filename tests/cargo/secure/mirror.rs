//! A mirror of a source with TLS, SASL and ACLs.

use std::io::{ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;

use jackdaw_protocol::messages::alter_mirror_request::MirrorProperty;
use jackdaw_protocol::messages::create_acls_request::AclCreation;
use jackdaw_protocol::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_protocol::messages::{
    AlterMirrorRequest, CreateAclsRequest, DescribeConfigsRequest, DescribeMirrorsRequest, GroupId,
    IncrementalAlterConfigsRequest, OffsetFetchRequest,
};
use jackdaw_security::acl::{Operation, ResourceType};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client, Options, commands};

use crate::deployed::Issuer;
use crate::support::{Authority, Files, UNSIGNED_TOKENS, address_of, start};

const ALLOWED_URLS: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";

fn action(action: &str) -> AlterMirrorRequest {
    AlterMirrorRequest::default().with_name(text("old")).with_action(text(action))
}

/// A request to mirror all topics and groups.
fn create_request(source: SocketAddr, properties: &[(&str, &str)]) -> AlterMirrorRequest {
    let property = |(name, value): &(&str, &str)| {
        MirrorProperty::default().with_name(text(name)).with_value(value.as_bytes().to_vec().into())
    };
    action("create")
        .with_bootstrap_servers(Some(vec![text(&source.to_string())]))
        .with_properties(Some(properties.iter().map(property).collect()))
        .with_topic_patterns(Some(vec![text("*")]))
        .with_group_patterns(Some(vec![text("*")]))
}

fn allow(client: &mut Client, operation: Operation, resource_type: ResourceType, name: &str) {
    const LITERAL: i8 = 3;
    const ALLOW: i8 = 3;
    let acl = AclCreation::default()
        .with_resource_type(resource_type.code())
        .with_resource_name(text(name))
        .with_resource_pattern_type(LITERAL)
        .with_principal(text("User:mirror"))
        .with_host(text("*"))
        .with_operation(operation.code())
        .with_permission_type(ALLOW);
    assert_eq!(client.call(3, &CreateAclsRequest::default().with_creations(vec![acl])).results[0].error_code, 0);
}

#[test]
fn a_mirror_cannot_borrow_the_kerberos_credentials_of_a_broker() {
    let target = start(&["PLAINTEXT"], &[("sasl.kerberos.mirror.allowed.keytabs", "/keytabs/mirror")]);
    let keytab = |path: &str| format!("Krb5LoginModule required useKeyTab=true keyTab=\"{path}\" principal=kafka;");
    for (module, expected) in [
        (keytab("/keytabs/broker"), "keyTab=/keytabs/broker is not allowed"),
        (keytab("/keytabs/mirror/../broker"), "is not allowed"),
        (String::new(), "cannot use a ticket cache"),
    ] {
        // GSSAPI is the default mechanism.
        let properties = [
            ("security.protocol", "sasl_plaintext"),
            ("sasl.kerberos.service.name", "kafka"),
            ("sasl.jaas.config", module.as_str()),
        ];
        let request = create_request(address_of(&target, "PLAINTEXT"), &properties);
        let message = target.client().call(0, &request).error_message.unwrap();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_mirror_needs_only_to_consume_and_to_list_groups_and_shows_no_password() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let users = format!("{MODULE} required user_mirror=\"geheim\";");
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    let (source, target) = (start(&["PLAINTEXT", "SASL_SSL"], &settings), Broker::start());
    let admin = &mut Client::connect(address_of(&source, "PLAINTEXT"));
    for topic in ["readable", "visible", "hidden"] {
        requests::create_topic(admin, topic, 1);
    }
    requests::produce(admin, "readable", 0, &Batch::of(["one", "two"]));
    requests::coordinator(admin, "app");
    assert_eq!(requests::commit(admin, "app", "readable", 1, ""), 0);
    allow(admin, Operation::Read, ResourceType::Topic, "readable");
    allow(admin, Operation::Describe, ResourceType::Topic, "visible");
    allow(admin, Operation::Read, ResourceType::Group, "app");

    let create = |password: &str| {
        let properties = [
            ("security.protocol", "SASL_SSL"),
            ("ssl.truststore.certificates", &authority.pem()),
            ("sasl.mechanism", "PLAIN"),
            ("sasl.jaas.config", &format!("{MODULE} required username=\"mirror\" password=\"{password}\";")),
        ];
        target.client().call(0, &create_request(address_of(&source, "SASL_SSL"), &properties))
    };
    let rejected = create("falsch").error_message.unwrap();
    assert!(rejected.contains("authentication") && !rejected.contains("falsch"), "{rejected}");
    assert_eq!(create("geheim").error_code, 0);

    let client = &mut target.client();
    let mut describe = || client.call(0, &DescribeMirrorsRequest::default()).mirrors.remove(0);
    target.wait_for("the first poll", || !describe().skipped_topics.is_empty());
    let mirror = describe();
    assert!(mirror.poll_error.is_none() && mirror.topics[0].reason.as_ref().unwrap().contains("DescribeConfigs"));
    assert_eq!(mirror.topics.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(), ["readable"]);
    assert_eq!(mirror.skipped_topics.iter().map(|topic| topic.name.as_str()).collect::<Vec<_>>(), ["visible"]);
    let resource = DescribeConfigsResource::default().with_resource_type(2).with_resource_name(text("readable"));
    let resources = vec![resource.with_configuration_keys(Some(vec![text("retention.ms")]))];
    let configs = client.call(4, &DescribeConfigsRequest::default().with_resources(resources));
    assert_eq!(configs.results[0].configs[0].value.as_deref(), Some("-1"), "unknown settings delete nothing");

    let promote = action("promote").with_topics(vec![requests::topic("readable")]);
    let missing = "--allow-principal User:mirror --operation Describe --group '*'";
    target.wait_for("the missing ACL", || client.call(0, &promote).error_message.unwrap().contains(missing));
    allow(admin, Operation::Describe, ResourceType::Group, "*");
    target.wait_for("the promotion", || client.call(0, &promote).error_code == 0);
    let offsets = client.call(7, &OffsetFetchRequest::default().with_group_id(GroupId(text("app"))).with_topics(None));
    assert_eq!(offsets.topics[0].partitions[0].committed_offset, 1);
    assert!(!format!("{mirror:?}{}", target.said()).contains("geheim"));
}

#[test]
fn a_denied_group_prevents_the_promotion_only_if_the_mirror_names_it() {
    let users = format!("{MODULE} required user_mirror=geheim;");
    let settings = [
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("super.users", "User:ANONYMOUS"),
    ];
    let (source, target) = (start(&["PLAINTEXT", "SASL_PLAINTEXT"], &settings), Broker::start());
    let (admin, client) = (&mut Client::connect(address_of(&source, "PLAINTEXT")), &mut target.client());
    requests::create_topic(admin, "t", 1);
    requests::produce(admin, "t", 0, &Batch::of(["one", "two"]));
    for group in ["app", "denied"] {
        requests::coordinator(admin, group);
        assert_eq!(requests::commit(admin, group, "t", 1, ""), 0);
    }
    allow(admin, Operation::Read, ResourceType::Topic, "t");
    allow(admin, Operation::Read, ResourceType::Group, "app");
    let properties = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "PLAIN"),
        ("sasl.jaas.config", &format!("{MODULE} required username=mirror password=geheim;")),
    ];
    let create = create_request(address_of(&source, "SASL_PLAINTEXT"), &properties);
    assert_eq!(client.call(0, &create.with_group_patterns(Some(vec![text("app"), text("denied")]))).error_code, 0);
    target.wait_for("the reason", || {
        let message = client.call(0, &action("promote")).error_message.expect("promoted without a named group");
        message.contains("group \"denied\": the principal lacks the Describe permission")
    });

    // With this permission, which `copy-acls` needs, the source lists the denied group too.
    allow(admin, Operation::Describe, ResourceType::Cluster, "kafka-cluster");
    assert_eq!(client.call(0, &action("alter").with_group_patterns(Some(vec![text("*")]))).error_code, 0);
    target.wait_for("a skipped group without an error", || {
        let mirror = client.call(0, &DescribeMirrorsRequest::default()).mirrors.remove(0);
        mirror.offsets_error.is_none() && mirror.skipped_groups.iter().any(|group| group.name.as_str() == "denied")
    });
    let is_rejected = |client: &mut Client, request: &AlterMirrorRequest, part: &str| {
        client.call(0, request).error_message.is_some_and(|message| message.contains(part))
    };
    let acl = "kafka-acls.sh --add --allow-principal User:mirror --operation";
    target.wait_for("the missing ACL", || is_rejected(client, &action("promote"), &format!("{acl} Describe --group")));

    let forward = action("alter").with_forward(1).with_without_authorizer(true);
    assert!(is_rejected(client, &forward, &format!("{acl} Write --topic 't'")));
    allow(admin, Operation::Write, ResourceType::Topic, "t");
    allow(admin, Operation::Describe, ResourceType::Group, "denied");
    assert!(is_rejected(client, &forward, &format!("{acl} Read --group 'denied'")));
    allow(admin, Operation::Read, ResourceType::Group, "denied");
    let warned = client.call(0, &forward);
    assert!(warned.error_code == 0 && warned.error_message.unwrap().contains("no authorizer"));
    target.wait_for("the promotion", || client.call(0, &action("promote")).error_code == 0);
    let offsets = client.call(7, &OffsetFetchRequest::default().with_group_id(GroupId(text("app"))).with_topics(None));
    assert_eq!(offsets.topics[0].partitions[0].committed_offset, 1);
}

#[test]
fn forwarding_with_credentials_needs_an_authorizer_or_an_option_and_continues_once_it_is_enabled() {
    let users = format!("{MODULE} required user_mirror=geheim;");
    let source =
        start(&["PLAINTEXT", "SASL_PLAINTEXT"], &[("sasl.enabled.mechanisms", "PLAIN"), ("sasl.jaas.config", &users)]);
    requests::create_topic(&mut Client::connect(address_of(&source, "PLAINTEXT")), "t", 1);
    let files = Files::new();
    let credentials = files.write(
        "source.properties",
        format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={MODULE} required username=mirror password=geheim;"),
    );
    let secured = format!("--from {} --from-config {credentials}", address_of(&source, "SASL_PLAINTEXT"));
    let jackdaw = |broker: &Broker, words: &str| {
        commands::run(Command::new(binary()).args(words.split(' ')).args(["-b", &broker.address().to_string()]), "")
    };
    let assert_rejected = |broker: &Broker, words: &str| {
        let error = jackdaw(broker, &format!("mirror {words} --yes")).expect(1).err;
        assert!(error.contains("no authorizer") && error.contains("--without-authorizer"), "{words}: {error}");
    };
    let is_reported = |broker: &Broker| jackdaw(broker, "doctor").out.contains("[mirror-lends-credentials]");

    let mut target = Broker::start();
    assert_rejected(&target, &format!("create old {secured} --topics t --forward"));
    // Properties without credentials lend nothing.
    let anonymous = files.write("anonymous.properties", "client.id=mirror");
    let open = format!("--from {} --from-config {anonymous}", address_of(&source, "PLAINTEXT"));
    jackdaw(&target, &format!("mirror create old {open} --topics t --forward --yes")).expect(0);
    assert!(!is_reported(&target));
    assert_rejected(&target, &format!("alter old {secured}"));
    jackdaw(&target, &format!("mirror alter old {secured} --no-forward --yes")).expect(0);
    assert_rejected(&target, "alter old --forward");
    assert!(!is_reported(&target));

    jackdaw(&target, "mirror alter old --forward --without-authorizer --yes").expect(0);
    assert!(target.stop().success());
    target.start_again();
    jackdaw(&target, &format!("mirror alter old {secured} --topics t,u --yes")).expect(0);
    let client = &mut target.client();
    target.wait_for("a forwarded write", || {
        requests::produce_bytes(client, "t", 0, Batch::of(["v"]).bytes()).error_code == 0
    });
    assert!(jackdaw(&target, "doctor").expect(1).out.contains("[mirror-lends-credentials]"));
    jackdaw(&target, "mirror failover old --yes").expect(0);
    assert!(!is_reported(&target));

    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let target = Options::new().set("authorizer.class.name", authorizer).set("super.users", "User:ANONYMOUS").start();
    jackdaw(&target, &format!("mirror create old {secured} --topics t --forward --yes")).expect(0);
    assert!(!is_reported(&target));
}

#[test]
fn a_mirror_authenticates_with_a_client_certificate_and_oauth_client_credentials() {
    let (files, authority, issuer) = (Files::new(), Authority::new("test"), Issuer::start(3600));
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let ca = authority.pem();
    let truststore = files.write("truststore.pem", &ca);
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.location", truststore.as_str()),
        ("listener.name.sasl_ssl.ssl.client.auth", "required"),
        ("sasl.enabled.mechanisms", "OAUTHBEARER"),
        UNSIGNED_TOKENS,
    ];
    let source = start(&["PLAINTEXT", "SASL_SSL", "SASL_PLAINTEXT"], &settings);
    let target = Options::new().set(ALLOWED_URLS, &issuer.url).start();
    let (admin, client) = (&mut Client::connect(address_of(&source, "PLAINTEXT")), &mut target.client());
    requests::create_topic(admin, "t", 1);
    requests::produce(admin, "t", 0, &Batch::of(["one", "two"]));
    for listener in ["SASL_SSL", "SASL_PLAINTEXT"] {
        let rejected = client.call(0, &create_request(address_of(&source, listener), &[])).error_message.unwrap();
        assert!(rejected.contains("check that security.protocol"), "{listener}: {rejected}");
    }

    let identity = authority.issue("mirror");
    let create = |options: &str| {
        let module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
        let properties = [
            ("security.protocol", "SASL_SSL"),
            ("ssl.truststore.certificates", ca.as_str()),
            ("ssl.keystore.key", identity.key.as_str()),
            ("ssl.keystore.certificate.chain", identity.chain.as_str()),
            ("sasl.mechanism", "OAUTHBEARER"),
            ("sasl.oauthbearer.token.endpoint.url", issuer.url.as_str()),
            ("sasl.jaas.config", &format!("{module} clientId=id scope=kafka {options};")),
        ];
        target.client().call(0, &create_request(address_of(&source, "SASL_SSL"), &properties))
    };
    let rejected = create("clientSecret=falsch").error_message.unwrap();
    assert!(rejected.contains("invalid_client") && !rejected.contains("falsch"), "{rejected}");
    let rejected = create(&format!("clientSecret=secret ssl.truststore.location=\"{truststore}\"")).error_message;
    assert!(rejected.unwrap().contains("reads no files"));
    let response = create("clientSecret=secret");
    assert_eq!(response.error_code, 0, "{response:?}");
    target.wait_for("the promotion", || client.call(0, &action("promote")).error_code == 0);
    assert_eq!(requests::texts(client, "t", 0)[..2], ["one", "two"]);
    assert!(!target.said().contains("falsch") && !target.said().contains("PRIVATE KEY"));
}

#[test]
fn a_key_with_a_costly_derivation_is_rejected() {
    // Scrypt with N = 2^17 and r = 8. The ciphertext is arbitrary.
    let key = "-----BEGIN ENCRYPTED PRIVATE KEY----- \
               MGQwUAYJKoZIhvcNAQUNMEMwIgYJKwYBBAHaRwQLMBUECHNzc3Nzc3NzAgMCAAACAQgC \
               AQEwHQYJYIZIAWUDBAEqBBBpaWlpaWlpaWlpaWlpaWlpBBBra2tra2tra2tra2tra2tr \
               -----END ENCRYPTED PRIVATE KEY-----";
    let (target, certificate) = (Broker::start(), Authority::new("test").pem());
    let properties = [
        ("security.protocol", "SSL"),
        ("ssl.truststore.certificates", certificate.as_str()),
        ("ssl.keystore.certificate.chain", certificate.as_str()),
        ("ssl.keystore.key", key),
        ("ssl.key.password", "x"),
    ];
    let rejected = target.client().call(0, &create_request(target.address(), &properties)).error_message.unwrap();
    assert!(rejected.contains("128 MiB for scrypt, and the limit is 64 MiB"), "{rejected}");

    let setting =
        AlterableConfig::default().with_name(text("listener.name.ssl.ssl.keystore.key")).with_value(Some(text(key)));
    let broker = AlterConfigsResource::default().with_resource_type(4).with_resource_name(text("1"));
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![broker.with_configs(vec![setting])]);
    let rejected = target.client().call(1, &request).responses.remove(0).error_message.unwrap();
    assert!(rejected.contains("128 MiB for scrypt"), "{rejected}");
}

fn oauth_source() -> Broker {
    let settings = [("sasl.enabled.mechanisms", "OAUTHBEARER"), UNSIGNED_TOKENS];
    start(&["PLAINTEXT", "SASL_PLAINTEXT"], &settings)
}

fn with_token_url(source: &Broker, url: &str) -> AlterMirrorRequest {
    let properties = [
        ("security.protocol", "SASL_PLAINTEXT"),
        ("sasl.mechanism", "OAUTHBEARER"),
        ("sasl.oauthbearer.token.endpoint.url", url),
        ("sasl.oauthbearer.client.credentials.client.id", "id"),
        ("sasl.oauthbearer.client.credentials.client.secret", "secret"),
        ("sasl.oauthbearer.scope", "kafka"),
    ];
    create_request(address_of(source, "SASL_PLAINTEXT"), &properties)
}

#[test]
fn a_token_url_outside_the_allowlist_is_not_contacted_even_by_a_redirect() {
    let [redirecting, unlisted] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let [allowed, other] = [&redirecting, &unlisted].map(|it| format!("http://{}/token", it.local_addr().unwrap()));
    let redirect = format!("HTTP/1.1 307 Temporary Redirect\r\nLocation: {other}\r\nContent-Length: 0\r\n\r\n");
    std::thread::spawn(move || {
        for mut stream in redirecting.incoming().flatten() {
            stream.read_exact(&mut [0]).unwrap();
            stream.write_all(redirect.as_bytes()).unwrap();
            let _ = stream.read_to_end(&mut Vec::new());
        }
    });
    let jvm = format!("-Xmx1g -D{ALLOWED_URLS}=file:///keys.json,{allowed}");
    let (source, target) = (oauth_source(), Options::new().environment("KAFKA_OPTS", &jvm).start());
    let error = |url: &str| target.client().call(0, &with_token_url(&source, url)).error_message.unwrap();
    for url in [format!("{allowed}/../admin"), format!("{allowed}?key=geheim"), other] {
        let rejected = error(&url);
        assert!(rejected.contains(ALLOWED_URLS) && !rejected.contains("geheim"), "{rejected}");
    }
    let rejected = error(&allowed);
    assert!(rejected.contains("307 Temporary Redirect"), "{rejected}");
    unlisted.set_nonblocking(true).unwrap();
    assert_eq!(unlisted.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
}

#[test]
fn a_stored_mirror_keeps_its_token_url_without_an_allowlist() {
    let (source, issuer) = (oauth_source(), Issuer::start(3600));
    let admin = &mut Client::connect(address_of(&source, "PLAINTEXT"));
    requests::create_topic(admin, "t", 1);
    let mut target = Options::new().set(ALLOWED_URLS, &issuer.url).start();
    assert_eq!(target.client().call(0, &with_token_url(&source, &issuer.url)).error_code, 0);
    assert!(target.stop().success());
    requests::produce(admin, "t", 0, &Batch::of(["one"]));
    target.start_again_with(Options::new());

    let client = &mut target.client();
    let alter = |url: &str| with_token_url(&source, url).with_action(text("alter"));
    let response = client.call(0, &alter(&issuer.url));
    assert_eq!(response.error_code, 0, "{response:?}");
    for request in [alter(&format!("{}2", issuer.url)), with_token_url(&source, &issuer.url).with_name(text("new"))] {
        let rejected = client.call(0, &request).error_message.unwrap();
        assert!(rejected.contains(ALLOWED_URLS), "{rejected}");
    }
    target.wait_for("the promotion", || client.call(0, &action("promote")).error_code == 0);
    assert_eq!(requests::texts(client, "t", 0)[0], "one");
}
