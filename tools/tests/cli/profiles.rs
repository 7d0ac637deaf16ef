//! `jackdaw profile`, and the commands that use a profile.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use jackdaw_test_support::Options;
use tempfile::TempDir;

use super::*;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

/// A home directory, which is also the working directory.
struct Home(TempDir);

impl Home {
    fn new() -> Home {
        Home(TempDir::new().unwrap())
    }

    fn stored(&self, name: &str) -> PathBuf {
        self.0.path().join(".config/jackdaw/profiles").join(name)
    }

    fn file(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.0.path().join(name), content).unwrap();
    }

    /// Runs a line that may begin with variables. Checks its exit code and that it prints `text`, and returns all output.
    #[track_caller]
    fn prints(&self, line: &str, code: i32, text: &str) -> String {
        let mut command = Command::new(jackdaw_test_support::broker::binary());
        command.env_clear().env("HOME", self.0.path()).current_dir(&self.0);
        command.envs(line.split(' ').map_while(|word| word.split_once('=')));
        let ended = commands::run(command.args(line.split(' ').skip_while(|word| word.contains('='))), "").expect(code);
        let output = format!("{}{}", ended.out, ended.err);
        assert!(output.contains(text), "{line}: {output}");
        output
    }

    /// Runs the arguments on a terminal, checks that the prompt begins with `text`, and declines it.
    #[track_caller]
    fn prompts(&self, arguments: &str, text: &str) {
        let line = format!("'{}' {arguments}", jackdaw_test_support::broker::binary().display());
        let mut script = Command::new("script");
        script.env_clear().env("HOME", self.0.path()).args(["-qec", &line, "/dev/null"]);
        let shown = commands::run(&mut script, "n\n").expect(1).out;
        assert!(shown.lines().any(|line| line.starts_with(text) && line.contains("[y/N]")), "{arguments}: {shown}");
    }
}

fn utf16(text: &str) -> Vec<u8> {
    format!("\u{feff}{}", text.replace('\n', "\r\n")).encode_utf16().flat_map(u16::to_le_bytes).collect()
}

/// The URL of a mock registry. Its only subject has `name`, and shows whether the request had credentials.
fn registry(name: &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map(Result::unwrap) {
            let head: String =
                BufReader::new(&stream).lines().map(Result::unwrap).take_while(|it| !it.is_empty()).collect();
            let client = if head.to_lowercase().contains("authorization:") { "authenticated" } else { "anonymous" };
            write!(stream, "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n[\"{name}-{client}\"]").unwrap();
        }
    });
    url
}

#[test]
fn a_profile_supplies_the_address_and_credentials_that_no_option_or_variable_overrides() {
    let secured = Options::new()
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.mechanism.inter.broker.protocol", "PLAIN")
        .set(
            "listener.name.plaintext.plain.sasl.jaas.config",
            format!("{MODULE} username=ann password=secret user_ann=secret;"),
        )
        .start();
    let (home, open) = (Home::new(), Broker::start());
    let (prod, test) = (secured.address(), open.address());
    let client =
        format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={MODULE} username=ann");
    home.file("ann", utf16(&format!("bootstrap.servers={prod}\n{client} password=secret;")));
    home.file("wrong", format!("{client} password=wrong;"));
    home.prints("profile create prod --command-config ann", 0, "created profile prod");
    home.prints(&format!("profile create test -b {test}"), 0, "created profile test");
    assert_eq!(home.stored("prod.properties").metadata().unwrap().permissions().mode() & 0o777, 0o600);
    home.prints("profile use prod", 0, &prod.to_string());
    home.prints("topic create in-prod", 0, "created");
    home.prints("topic create in-test --profile test", 0, "created");
    home.prints("JACKDAW_PROFILE=test topic list", 0, "in-test");
    home.prints("JACKDAW_PROFILE=test topic --profile prod list", 0, "in-prod");
    home.prints(&format!("topic list --profile prod -b {prod}"), 0, "in-prod");
    home.prints("topic list --command-config wrong", 1, "uthentication");
    home.prints("JACKDAW_COMMAND_CONFIG=wrong topic list", 1, "uthentication");
    // This broker would reject an attempt to authenticate.
    home.prints(&format!("topic list -b {test}"), 0, "in-test");
    home.prints(&format!("JACKDAW_BOOTSTRAP_SERVER={test} topic list"), 0, "in-test");
    home.prints(&format!("JACKDAW_PROFILE=prod topic list -b {test}"), 0, "in-test");
    home.prints("JACKDAW_COMMAND_CONFIG=wrong topic list --profile prod", 0, "in-prod");
    home.prints("topic list --profile prod --command-config wrong", 1, "uthentication");
    fs::write(home.stored("current"), utf16("test\n")).unwrap();
    fs::write(home.stored("test.properties"), utf16(&format!("bootstrap.servers = {test}, {test} \n"))).unwrap();
    home.prints("topic list", 0, "in-test");
}

#[test]
fn only_the_registry_of_a_profile_gets_its_credentials() {
    let (home, broker, own, other) = (Home::new(), Broker::shared(), registry("own"), registry("other"));
    home.file("ann", "basic.auth.user.info=ann:secret");
    home.file("empty", "");
    home.prints(
        &format!("profile create p -b {} --schema-registry {own} --command-config ann", broker.address()),
        0,
        "",
    );
    home.prints("schema list", 2, "no Schema Registry");
    home.prints("profile use p", 0, "using profile p");
    home.prints("schema list", 0, "own-authenticated");
    home.prints(&format!("schema list --schema-registry {own}"), 0, "own-authenticated");
    home.prints("schema list --command-config empty", 0, "own-anonymous");
    home.prints(&format!("schema list --schema-registry {other},{own}"), 0, "-anonymous");
    home.prints(&format!("SCHEMA_REGISTRY_URL={other} schema list"), 0, "other-anonymous");
    home.prints(&format!("schema list --schema-registry {other} --command-config ann"), 0, "other-authenticated");
    home.prints("JACKDAW_BOOTSTRAP_SERVER=elsewhere schema list", 2, "no Schema Registry");
    home.prints("JACKDAW_PROFILE= schema list", 2, "no Schema Registry");
    home.prints("profile clear", 0, "using no profile");
    home.prints("schema list", 2, "no Schema Registry");
}

#[test]
fn the_profile_option_overrides_the_exported_address() {
    let (home, brokers) = (Home::new(), [Broker::start(), Broker::start()]);
    let [prod, staging] = brokers.each_ref().map(Broker::address);
    home.prints(&format!("profile create staging -b {staging}"), 0, "");
    let exported = format!("JACKDAW_BOOTSTRAP_SERVER={prod}");
    home.prints(&format!("{exported} topic create orders"), 0, "created");
    home.prints(&format!("{exported} topic create orders --profile staging"), 0, "created");
    home.prints(&format!("{exported} produce orders --profile staging"), 0, "");
    home.prints(&format!("{exported} topic --profile staging delete orders --yes"), 0, "deleted");
    home.prints(&format!("{exported} consume orders --exit --profile staging"), 1, "orders");
    home.prints(&format!("{exported} topic list"), 0, "orders");
}

#[test]
fn the_profile_option_overrides_the_exported_registry() {
    let (home, own, other) = (Home::new(), registry("own"), registry("other"));
    home.file("other", format!("schema.registry.url={other}"));
    home.prints(&format!("profile create p -b 127.0.0.1:1 --schema-registry {own}"), 0, "");
    home.prints("profile create bare -b 127.0.0.1:1", 0, "");
    for variable in [&format!("SCHEMA_REGISTRY_URL={other}"), "JACKDAW_COMMAND_CONFIG=other"] {
        home.prints(&format!("{variable} JACKDAW_BOOTSTRAP_SERVER=127.0.0.1:2 schema list --profile p"), 0, "own-");
        home.prints(&format!("{variable} schema list --profile bare"), 2, "in profile bare");
        home.prints(&format!("{variable} JACKDAW_PROFILE=bare schema list"), 0, "other-");
        home.prints(&format!("{variable} JACKDAW_PROFILE=p schema list"), 2, &format!("p does not list {other}"));
    }
    home.prints(&format!("SCHEMA_REGISTRY_URL={own}/ JACKDAW_PROFILE=p schema list"), 0, "own-");
    home.prints("JACKDAW_PROFILE=p schema list --command-config other", 0, "other-");
}

#[test]
fn two_variables_or_two_options_that_name_different_clusters_fail_the_command() {
    let (home, brokers) = (Home::new(), [Broker::start(), Broker::start()]);
    let [own, other] = brokers.each_ref().map(Broker::address);
    home.file("own", format!("bootstrap.servers={own}"));
    home.file("other", format!("bootstrap.servers={other}"));
    home.prints("profile create p --command-config own", 0, "");
    for line in [
        format!("JACKDAW_PROFILE=p JACKDAW_BOOTSTRAP_SERVER={other} topic list"),
        format!("JACKDAW_PROFILE=p JACKDAW_BOOTSTRAP_SERVER={other} schema list"),
        "JACKDAW_PROFILE=p JACKDAW_COMMAND_CONFIG=other topic list".to_owned(),
        format!("topic list --profile p -b {other}"),
    ] {
        home.prints(&line, 2, &format!("name different clusters: profile p does not list {other}"));
    }
    home.prints(
        &format!("JACKDAW_PROFILE=p JACKDAW_BOOTSTRAP_SERVER={own} JACKDAW_COMMAND_CONFIG=own topic list"),
        0,
        "",
    );
    home.prints(&format!("JACKDAW_PROFILE=p JACKDAW_BOOTSTRAP_SERVER={other} topic list -b {other}"), 0, "");
}

#[test]
fn a_confirmation_names_its_cluster_or_registry_and_the_profile() {
    let host = format!("127.0.0.1:{}", jackdaw_test_support::ports::reserve());
    let broker = Options::new().set("schema.registry.listener", format!("http://{host}")).start();
    let (home, address) = (Home::new(), broker.address());
    home.file("a.avsc", "\"int\"");
    home.prints(&format!("profile create prod -b {address} --schema-registry http://{host}"), 0, "");
    for line in [
        "profile use prod",
        "topic create t",
        "quota set --user ann producer_byte_rate=1024",
        "schema register a a.avsc",
    ] {
        home.prints(line, 0, "");
    }
    for arguments in ["topic delete t", "feature disable share.version", "quota remove --user ann"] {
        home.prompts(arguments, &format!("Cluster {address} (profile prod): "));
    }
    home.prompts(&format!("topic delete t -b {address}"), &format!("Cluster {address}: Delete"));
    home.prompts("schema delete a", &format!("Schema Registry http://{host} (profile prod): Delete"));
    let with_password = format!("schema delete a --schema-registry http://ann:secret@{host}");
    home.prompts(&with_password, &format!("Schema Registry http://{host}: Delete"));
}

#[test]
fn the_list_warns_of_each_variable_that_overrides_the_selected_profile() {
    let home = Home::new();
    home.prints("profile create p -b one", 0, "");
    home.prints("profile use p", 0, "");
    assert!(!home.prints("profile list", 0, "yes").contains("warning"));
    for variable in ["JACKDAW_PROFILE", "JACKDAW_BOOTSTRAP_SERVER", "JACKDAW_COMMAND_CONFIG", "SCHEMA_REGISTRY_URL"] {
        home.prints(&format!("{variable}=other profile list"), 0, &format!("warning: {variable} overrides"));
    }
}

#[test]
fn profiles_are_validated_listed_and_deleted() {
    let home = Home::new();
    home.file("bad", "\nsecurity.protocol=TLS");
    home.prints("profile create p", 2, "pass -b");
    home.prints("profile create ../p -b one", 2, "is invalid");
    home.prints("profile create p -b one --command-config bad", 2, "bad:2: security.protocol");
    home.prints("profile create p -b one --schema-registry one", 2, "write http://");
    home.prints("profile list --json", 0, "[]");
    home.file("relative", "ssl.truststore.location=ca.pem");
    home.file("ca.pem", "");
    home.prints("profile create p -b one --schema-registry http://ann:secret@one --command-config relative", 0, "");
    assert!(fs::read_to_string(home.stored("p.properties")).unwrap().contains("ssl.truststore.location=/"));
    home.prints("profile create p -b two", 1, "already exists");
    home.prints("profile use q", 2, "profile q does not exist");
    home.prints("JACKDAW_PROFILE=q profile use p", 0, "JACKDAW_PROFILE overrides");
    assert!(!home.prints("profile list --json", 0, "\"current\": true").contains("secret"));
    fs::write(home.stored("q.properties"), "bootstrap.servers=one:x").unwrap();
    home.prints("schema list --profile q", 2, "q.properties: bootstrap.servers=one:x");
    home.prints("profile list", 1, "one:9092");
    home.prints("profile delete p", 2, "--yes");
    home.prints("profile delete p --dry-run", 0, "would delete");
    home.prints("profile delete p --yes", 0, "using no profile");
    home.prints("profile delete q --yes", 0, "deleted profile q");
    home.prints("profile list --json", 0, "[]");
}
