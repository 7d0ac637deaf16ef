//! Configurations as they are deployed: JAAS files, config providers, the variables of container images, and OAuth servers.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use jackdaw_security::sasl::Mechanism;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::{ClusterOptions, Options};

use crate::sasl::{enter, nodes, password};
use crate::support::{Authority, Files, UNSIGNED_TOKENS, address_of, handshake, options, start};
use crate::tls::set;

const SASL: &str = "SASL_PLAINTEXT";
const PLAIN_MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const OAUTH_MODULE: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";
const ENV_PROVIDER: &str = "org.apache.kafka.common.config.provider.EnvVarConfigProvider";

/// Runs `jackdaw topic list` with these client properties and environment variables.
fn list_topics(address: SocketAddr, properties: &str, env: &[(&str, &str)]) -> Ended {
    let files = Files::new();
    let mut command = Command::new(binary());
    command.args(["topic", "list", "--bootstrap-server", &address.to_string()]);
    command.args(["--command-config", &files.write("client.properties", properties)]);
    commands::run(command.envs(env.iter().copied()), "")
}

#[test]
fn brokers_and_commands_read_the_jaas_file_of_kafka_opts() {
    let files = Files::new();
    let jaas = format!(
        "KafkaServer {{ {PLAIN_MODULE} user_other=\"common\"; }};\n\
         sasl_plaintext.KafkaServer {{ {PLAIN_MODULE} user_alice=\"geheim\"; }};\n\
         KafkaClient {{ {PLAIN_MODULE} username=\"alice\" password=\"geheim\"; }};\n"
    );
    let jvm = format!("-Xmx1g -Djava.security.auth.login.config={}", files.write("jaas.conf", jaas));
    let for_clients = format!("{PLAIN_MODULE} username=bob password=unused;");
    let options =
        options(&["PLAINTEXT", SASL], &[("sasl.enabled.mechanisms", "PLAIN"), ("sasl.jaas.config", &for_clients)]);
    let broker = options.environment("KAFKA_OPTS", &jvm).start();
    assert_eq!(enter(&broker, &password(Mechanism::Plain, "other", "common")).err(), Some(58));
    let properties = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n";
    list_topics(address_of(&broker, SASL), properties, &[("KAFKA_OPTS", &jvm)]).expect(0);
}

#[test]
fn a_missing_jaas_file_fails_only_a_broker_that_needs_it() {
    let jvm = "-Djava.security.auth.login.config=/nonexistent/jaas.conf";
    Options::new().environment("KAFKA_OPTS", jvm).start();
    let refused = options(&[SASL], &[("sasl.enabled.mechanisms", "PLAIN")]).environment("KAFKA_OPTS", jvm).refused();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("cannot read the JAAS file /nonexistent"), "{refused:?}");
}

#[test]
fn brokers_and_commands_take_secrets_from_config_providers() {
    let users = format!("{PLAIN_MODULE} user_alice=\"${{env:OF_BROKER}}\";");
    let settings = [
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.jaas.config", users.as_str()),
        ("config.providers", "env"),
        ("config.providers.env.class", ENV_PROVIDER),
    ];
    let broker = options(&["PLAINTEXT", SASL], &settings).environment("OF_BROKER", "geheim").start();
    let properties = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
         sasl.jaas.config={PLAIN_MODULE} username=alice password=\"${{env:OF_CLIENT}}\";\n\
         config.providers=env\nconfig.providers.env.class={ENV_PROVIDER}\n"
    );
    list_topics(address_of(&broker, SASL), &properties, &[("OF_CLIENT", "geheim")]).expect(0);
    let error = list_topics(address_of(&broker, SASL), &properties, &[]).expect(2).err;
    assert!(error.contains("client.properties:3: sasl.jaas.config: cannot resolve ${env:OF_CLIENT}"), "{error}");
}

#[test]
fn a_dynamic_setting_uses_a_provider_but_its_error_shows_no_resolved_value() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let keystore = files.write("keystore.pem", authority.issue("broker").pem());
    let settings = [
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keystore.as_str()),
        ("ssl.client.auth", "required"),
        ("ssl.truststore.type", "PEM"),
        ("ssl.truststore.certificates", "${env:TRUSTED}"),
        ("config.providers", "env"),
        ("config.providers.env.class", ENV_PROVIDER),
    ];
    let options = options(&["PLAINTEXT", "SSL"], &settings).environment("TRUSTED", &authority.pem());
    let broker = options.environment("PASSWORD", "geheim").start();
    let (mut client, name) = (broker.client(), "listener.name.ssl.ssl.truststore.certificates");
    let (code, message) = set(&mut client, 1, name, "-----BEGIN ${env:PASSWORD}-----");
    assert!(code != 0 && message.contains("is missing") && !message.contains("geheim"), "{message}");
    assert_eq!(set(&mut client, 1, name, "${env:TRUSTED}").0, 0);
}

#[test]
fn a_mirror_takes_its_properties_from_a_pipe_and_its_credentials_from_the_jaas_file() {
    let users = format!("{PLAIN_MODULE} user_alice=geheim;");
    let source = start(&["PLAINTEXT", SASL], &[("sasl.enabled.mechanisms", "PLAIN"), ("sasl.jaas.config", &users)]);
    let (target, files) = (Options::new().start(), Files::new());
    let jaas = files.write("jaas.conf", format!("KafkaClient {{ {PLAIN_MODULE} username=alice password=geheim; }};"));
    let mut command = Command::new(binary());
    command.args(["mirror", "create", "m", "--topics", "t", "--from-config", "/dev/stdin"]);
    command.args(["--from", &address_of(&source, SASL).to_string()]);
    command.args(["--bootstrap-server", &target.address().to_string()]);
    command.env("KAFKA_OPTS", format!("-Djava.security.auth.login.config={jaas}"));
    commands::run(&mut command, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n").expect(0);
}

#[test]
fn mistakes_in_client_properties_are_reported_with_key_value_and_line() {
    let broker = Options::new().start();
    for (properties, code, expected) in [
        ("\nsecurity.protocol=TLS", 2, "properties:2: security.protocol=TLS: set it to"),
        ("security.protocol=\"SSL\"", 2, "properties:1: security.protocol=\"SSL\": the quotes are part of the value"),
        ("security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN", 2, ":2: sasl.mechanisms=PLAIN: this key of librdkafka"),
        (
            "security.protocol=SASL_PLAINTEXT\nsasl.password=geheim",
            2,
            ":2: sasl.password=(hidden): this key of librdkafka",
        ),
        (
            "ssl.keystore.pasword=geheim",
            0,
            "(hidden): this unknown key is ignored; did you mean ssl.keystore.password?",
        ),
        (
            "security.protocl=SSL",
            0,
            ":1: security.protocl=SSL: this unknown key is ignored; did you mean security.protocol?",
        ),
    ] {
        let error = list_topics(broker.address(), properties, &[]).expect(code).err;
        assert!(error.contains(expected) && !error.contains("geheim"), "{error}");
    }
    let of_a_consumer = "group.id=g\nclient.id=c\nssl.protocol=TLSv1.3\nsasl.kerberos.service.name=kafka";
    assert!(!list_topics(broker.address(), of_a_consumer, &[]).expect(0).err.contains("warning"));
}

#[test]
fn bitnami_variables_secure_a_broker() {
    let (root, authority) = (tempfile::tempdir().unwrap(), Authority::new("test"));
    let (identity, certs) = (authority.issue("broker"), root.path().join("opt/bitnami/kafka/config/certs"));
    std::fs::create_dir_all(&certs).unwrap();
    for (name, pem) in
        [("keystore.pem", identity.chain), ("keystore.key", identity.key), ("truststore.pem", authority.pem())]
    {
        std::fs::write(certs.join(format!("kafka.{name}")), pem).unwrap();
    }
    let variables = [
        ("JACKDAW_IMAGE_ROOT", root.path().to_str().unwrap()),
        ("KAFKA_KRAFT_CLUSTER_ID", "abcdefghijklmnopqrstuv"),
        ("KAFKA_CFG_NODE_ID", "0"),
        ("KAFKA_TLS_TYPE", "PEM"),
        ("KAFKA_CLIENT_USERS", "alice"),
        ("KAFKA_CLIENT_PASSWORDS", "geheim"),
    ];
    let options = options(&["PLAINTEXT", "SSL", SASL], &[]);
    let broker = variables.iter().fold(options, |options, (name, value)| options.environment(name, value)).start();
    for mechanism in [Mechanism::Plain, Mechanism::ScramSha256, Mechanism::ScramSha512] {
        assert!(enter(&broker, &password(mechanism, "alice", "geheim")).is_ok(), "{mechanism}");
    }
    handshake(address_of(&broker, "SSL"), &authority.client(Some(&authority.issue("alice")))).unwrap();
    handshake(address_of(&broker, "SSL"), &authority.client(None)).unwrap_err();
}

#[test]
fn initial_controllers_form_a_cluster_with_bootstrap_servers() {
    let mut cluster = ClusterOptions::nodes(3).prepare();
    let list = |entry: &dyn Fn(i32) -> String| cluster.ids().into_iter().map(entry).collect::<Vec<_>>().join(",");
    let servers = list(&|id| cluster.controller_address(id).to_string());
    let initial = list(&|id| format!("{id}@{}:{id}cdefghijklmnopqrstuvw", cluster.controller_address(id)));
    cluster.environment("KAFKA_INITIAL_CONTROLLERS", &initial);
    for id in cluster.ids() {
        cluster.configure(id, "controller.quorum.voters", "");
        cluster.configure(id, "controller.quorum.bootstrap.servers", &servers);
        cluster.launch(id);
    }
    cluster.ids().into_iter().for_each(|id| cluster.wait_ready(id));
    cluster.create_topic("t", 1, 3, &[]);
}

#[test]
fn kafka_storage_takes_the_initial_controllers_variable_as_its_flag() {
    let (files, data) = (Files::new(), tempfile::tempdir().unwrap());
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2\n\
         controller.quorum.bootstrap.servers=127.0.0.1:2\nlog.dirs={}\n",
        data.path().display()
    );
    let initial = "1@127.0.0.1:2:bcdefghijklmnopqrstuvw";
    let mut command = Command::new(binary());
    command.args([
        "kafka-storage",
        "format",
        "--cluster-id",
        "abcdefghijklmnopqrstuv",
        "--initial-controllers",
        initial,
    ]);
    command.args(["--config", &files.write("server.properties", properties)]);
    commands::run(command.env("KAFKA_INITIAL_CONTROLLERS", initial), "").expect(0);
}

/// An unsigned token for alice.
const TOKEN: &str = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbGljZSIsImlhdCI6MSwiZXhwIjo5OTk5OTk5OTk5fQ.";

/// A mock OAuth server for the client `id` with the secret `secret`. Its first response is a transient error.
pub(crate) struct Issuer {
    pub(crate) url: String,
    issued: Arc<AtomicU32>,
}

impl Issuer {
    pub(crate) fn start(expires_in: u32) -> Issuer {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let issuer = Issuer { url: format!("http://{}/token", listener.local_addr().unwrap()), issued: Arc::default() };
        let issued = Arc::clone(&issuer.issued);
        std::thread::spawn(move || {
            for (index, stream) in listener.incoming().enumerate() {
                let (mut stream, mut request, mut byte) = (stream.unwrap(), String::new(), [0]);
                while !request.ends_with("grant_type=client_credentials&scope=kafka")
                    && stream.read_exact(&mut byte).is_ok()
                {
                    request.push(char::from(byte[0]));
                }
                let (status, body) = if index == 0 {
                    ("503 Service Unavailable", String::new())
                } else if request.starts_with("POST /token ") && request.contains("Basic aWQ6c2VjcmV0\r\n") {
                    issued.fetch_add(1, SeqCst);
                    ("200 OK", format!(r#"{{"access_token":"{TOKEN}","expires_in":{expires_in}}}"#))
                } else {
                    ("401 Unauthorized", r#"{"error":"invalid_client"}"#.to_owned())
                };
                let _ = write!(stream, "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
            }
        });
        issuer
    }
}

#[test]
fn a_command_requests_one_token_by_client_credentials() {
    let issuer = Issuer::start(3600);
    let settings = [("sasl.enabled.mechanisms", "OAUTHBEARER"), UNSIGNED_TOKENS];
    let broker = start(&["PLAINTEXT", SASL], &settings);
    let list = |secret: &str| {
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url={}\n\
             sasl.jaas.config={OAUTH_MODULE} clientId=id clientSecret={secret} scope=kafka extension_cluster=c;\n",
            issuer.url
        );
        list_topics(address_of(&broker, SASL), &properties, &[])
    };
    list("secret").expect(0);
    assert_eq!(issuer.issued.load(SeqCst), 1);
    let error = list("falsch").expect(1).err;
    assert!(error.contains("401 Unauthorized (invalid_client)") && !error.contains("falsch"), "{error}");
}

#[test]
fn nodes_request_and_refresh_their_tokens_by_client_credentials() {
    let issuer = Issuer::start(1);
    let cluster = nodes("OAUTHBEARER", &format!("{OAUTH_MODULE};"))
        .set(UNSIGNED_TOKENS.0, UNSIGNED_TOKENS.1)
        .set("connections.max.reauth.ms", 1500)
        .set("sasl.oauthbearer.token.endpoint.url", &issuer.url)
        .set("sasl.oauthbearer.client.credentials.client.id", "id")
        .set("sasl.oauthbearer.client.credentials.client.secret", "secret")
        .set("sasl.oauthbearer.scope", "kafka")
        .start();
    cluster.create_topic("t", 1, 3, &[("min.insync.replicas", "3")]);
    cluster.wait_for("a refreshed token", |_| (issuer.issued.load(SeqCst) > 3).then_some(()));
    cluster.produce("t", 0, &Batch::of(["v"]));
}
