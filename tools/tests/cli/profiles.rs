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
    home.prints(&format!("topic list --profile prod -b {test}"), 0, "profile prod is not used");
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
