//! The console's own credentials, the SASL mechanism of a sign-in, and passwords and TLS files that change.

use std::fs;

use jackdaw_test_support::Options;
use tempfile::TempDir;

use super::*;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const RIGHT_CA: &str = "generated/cas.pem";
const WRONG_CA: &str = "authority.pem";

fn fixture(name: &str) -> String {
    format!("{}/security/tests/fixtures/tls/{name}", broker::repository().display())
}

/// The files of a console.
struct Files(TempDir);

impl Files {
    fn trust(&self, name: &str) {
        fs::copy(fixture(name), self.0.path().join("new")).unwrap();
        fs::rename(self.0.path().join("new"), self.0.path().join("ca.pem")).unwrap();
    }

    /// A broker with a console, and with the users `plain` and `scram`.
    fn broker(&self, protocol: &str, properties: &str) -> Options {
        let directory = self.0.path().display();
        let text = format!(
            "security.protocol={protocol}\nssl.truststore.location={directory}/ca.pem\n\
             ssl.endpoint.identification.algorithm=\n{properties}"
        );
        fs::write(self.0.path().join("properties"), text).unwrap();
        Options::new()
            .argument(format!("--listen={protocol}://127.0.0.1:0"))
            .argument("--console=127.0.0.1:0")
            .argument(format!("--console-command-config={directory}/properties"))
            .environment("JACKDAW_ADD_SCRAM", "SCRAM-SHA-512=[name=scram,password=pw]")
            .set("inter.broker.listener.name", "PLAINTEXT")
            .set("ssl.keystore.location", fixture("generated/by-p256-sha512.pem"))
            .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
            .set("sasl.jaas.config", format!("{MODULE} user_plain=\"pw\";"))
    }
}

fn sign_in_with_default(console: &mut Console, user: &str, password: &str) -> Response {
    let form = console.page("/sign-in");
    console.sign_in(&[("user", user), ("password", password), ("mechanism", between(&form, "<option>", "<")[0])])
}

#[test]
fn the_default_mechanism_suits_every_user_but_sends_no_unencrypted_password_unless_configured() {
    let chart = fs::read_to_string(broker::repository().join("packaging/helm/jackdaw/templates/console.yaml")).unwrap();
    let of_chart = chart.lines().find(|line| line.contains("sasl.mechanism=")).unwrap();
    let files = Files(TempDir::new().unwrap());
    files.trust(RIGHT_CA);
    for (protocol, properties, (status, text)) in [
        ("SASL_SSL", "", (303, "")),
        ("SASL_PLAINTEXT", of_chart, (303, "")),
        ("SASL_PLAINTEXT", "", (403, "select PLAIN")),
        ("SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", (403, "rejected")),
    ] {
        let broker = files.broker(protocol, properties).argument("--console-kafka-auth").start();
        let mut console = Console::of(&broker);
        sign_in_with_default(&mut console, "plain", "pw").assert(status, text);
        let statuses = ["pw", "wrong"].map(|password| sign_in_with_default(&mut console, "scram", password).status);
        assert_eq!(statuses, [303, 403], "{protocol} {properties}");
    }
}

#[test]
fn sign_ins_and_open_sessions_follow_the_truststore() {
    let files = Files(TempDir::new().unwrap());
    files.trust(WRONG_CA);
    let broker = files.broker("SASL_SSL", "sasl.mechanism=PLAIN").argument("--console-kafka-auth").start();
    let mut console = Console::of(&broker);
    assert_eq!(sign_in_with_default(&mut console, "plain", "pw").status, 502);
    files.trust(RIGHT_CA);
    broker.wait_for("a sign-in", || sign_in_with_default(&mut console, "plain", "pw").status == 303);
    for (authority, status) in [(WRONG_CA, 502), (RIGHT_CA, 200)] {
        files.trust(authority);
        broker.wait_for(authority, || console.get("/topics").status == status);
    }
}

#[test]
fn a_console_without_sessions_follows_the_truststore_unless_that_is_invalid() {
    let files = Files(TempDir::new().unwrap());
    files.trust(WRONG_CA);
    let broker = files.broker("SSL", "").start();
    let console = Console::of(&broker);
    assert_eq!(console.get("/topics").status, 502);
    files.trust(RIGHT_CA);
    broker.wait_for("a connection", || console.get("/topics").status == 200);
    fs::write(files.0.path().join("ca.pem"), "no certificate").unwrap();
    broker.wait_for("a warning", || {
        console.page("/topics").contains("Topics") && broker.said().contains("cannot reload")
    });
    // This opens another connection.
    console.preview("/topics/@new", &[("name", "orders")]);
}

#[test]
fn a_console_with_credentials_of_any_kind_generates_a_token() {
    let (broker, files) = (Broker::shared(), Files(TempDir::new().unwrap()));
    let [properties, log] = ["properties", "log"].map(|name| files.0.path().join(name));
    let keystore = format!("ssl.keystore.location={}", fixture("generated/by-p256-sha512.pem"));
    let sasl = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={MODULE} username=a password=b;"
    );
    let registry = |scheme: &str| format!("schema.registry.url={scheme}{}", broker.address());
    for (text, option, has_token) in [
        (sasl.clone(), None, true),
        (format!("security.protocol=SSL\n{keystore}"), None, true),
        (registry("http://user:pw@"), None, true),
        (registry("http://") + "\nbasic.auth.user.info=user:pw", None, true),
        (registry("https://") + "\nschema.registry." + &keystore, None, true),
        (registry("http://"), None, false),
        (sasl, Some("--kafka-auth"), false),
    ] {
        fs::write(&properties, &text).unwrap();
        let mut command = jackdaw(&broker, &["console", "--listen", "127.0.0.1:0", "--command-config"]);
        let mut console = Console::spawn(command.arg(&properties).args(option).stderr(fs::File::create(&log).unwrap()));
        let token = between(&fs::read_to_string(&log).unwrap(), "console token: ", "\n").concat();
        assert_eq!(!token.is_empty(), has_token, "{text}");
        if has_token {
            assert_eq!(console.get("/topics").header("location"), "/sign-in?next=%2Ftopics", "{text}");
            assert_eq!(console.sign_in(&[("token", &token)]).status, 303, "{text}");
        }
    }
}

#[test]
fn the_console_of_a_broker_generates_a_token_for_its_credentials() {
    let properties = format!("sasl.mechanism=PLAIN\nsasl.jaas.config={MODULE} username=plain password=pw;");
    let files = Files(TempDir::new().unwrap());
    let broker = files.broker("SASL_PLAINTEXT", &properties).start();
    let mut console = Console::of(&broker);
    assert_eq!(console.get("/topics").status, 303);
    broker.wait_for_log("console token: ");
    console.sign_in(&[("token", between(&broker.said(), "console token: ", "\n")[0])]);
    console.page("/topics");
}

#[test]
fn a_session_ends_when_its_user_is_removed_or_recreated_or_gets_a_password() {
    let files = Files(TempDir::new().unwrap());
    let broker = files.broker("SASL_PLAINTEXT", "").argument("--console-kafka-auth").start();
    let mut other = Console::of(&broker);
    sign_in_with_default(&mut other, "scram", "pw");
    for steps in [&[("add", "new")][..], &[("remove", "")], &[("remove", ""), ("add", "pw")]] {
        run(&broker, &["user", "add", "bob"], "pw");
        let [mut reader, mut writer] = [(); 2].map(|()| Console::of(&broker));
        for console in [&mut reader, &mut writer] {
            sign_in_with_default(console, "bob", "pw");
        }
        let (path, form) = ("/topics/@new", [("name", "late")]);
        let preview = writer.preview(path, &form);
        for (command, password) in steps {
            run(&broker, &["user", command, "bob"], password);
        }
        assert_eq!(writer.confirm(path, &preview, &form).header("location"), "/sign-in?next=%2F", "{steps:?}");
        broker.wait_for("the sign-in page", || {
            let response = reader.get("/topics");
            assert!(response.status < 500, "{steps:?}: {}", response.body);
            response.header("location") == "/sign-in?next=%2Ftopics"
        });
        assert!(!other.page("/topics").contains(">late<"));
    }
}

#[test]
fn a_session_outlasts_a_restart_of_the_cluster() {
    let address = format!("127.0.0.1:{}", jackdaw_test_support::ports::reserve());
    let mut broker = Options::new()
        .argument(format!("--listen=SASL_PLAINTEXT://{address}"))
        .environment("JACKDAW_ADD_SCRAM", "SCRAM-SHA-512=[name=scram,password=pw]")
        .set("inter.broker.listener.name", "PLAINTEXT")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-512")
        .start();
    let mut console = Console::start(&broker, &["--kafka-auth", "-b", &address]);
    sign_in_with_default(&mut console, "scram", "pw");
    broker.kill();
    assert_eq!(console.post("/topics/@new", &[("name", "orders")]).status, 502);
    broker.start_again();
    broker.wait_for("the page", || console.get("/topics").status == 200);
}
