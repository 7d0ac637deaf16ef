//! `jackdaw token`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use jackdaw_test_support::Options;
use tempfile::TempDir;

use super::*;

const HOUR_MS: i64 = 3_600_000;

/// A broker with delegation tokens, and a SCRAM listener in addition to its plaintext one.
struct Secured {
    cli: Cli,
    files: TempDir,
}

impl Secured {
    fn start() -> Secured {
        let options = Options::new()
            .argument("--listen=CLIENTS://127.0.0.1:0")
            .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT")
            .set("inter.broker.listener.name", "PLAINTEXT")
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .set("delegation.token.secret.key", "test key");
        Secured { cli: Cli { broker: Arc::new(options.start()) }, files: TempDir::new().unwrap() }
    }

    /// The options that connect with these credentials.
    fn credentials(&self, name: &str, password: &str, is_token: bool) -> String {
        let path = self.files.path().join(name);
        let properties = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n\
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"{name}\" password=\"{password}\" tokenauth=\"{is_token}\";"
        );
        fs::write(&path, properties).unwrap();
        let log = self.cli.broker.said();
        let listener = log.split_once("ready: ").unwrap().1.split_once("CLIENTS://").unwrap().1;
        format!("-b {} --command-config {}", listener.split([',', ' ', '\n']).next().unwrap(), path.display())
    }

    fn user(&self, name: &str) -> String {
        self.cli.feed(&["user", "add", name, "--mechanism=SCRAM-SHA-256"], "secret\n").expect(0);
        self.credentials(name, "secret", false)
    }
}

#[test]
fn a_token_authenticates_until_it_is_expired() {
    let secured = Secured::start();
    let (cli, alice) = (&secured.cli, secured.user("alice"));
    let created = &cli.entries(&format!("token create {alice}"))[0];
    let (id, hmac) = (created["id"].as_str().unwrap(), created["hmac"].as_str().unwrap());
    let token = secured.credentials(id, hmac, true);
    cli.fails(&format!("token create {token}"), 1, "other than a token");

    cli.fails(&format!("token expire {id} {alice}"), 2, "--yes");
    assert_eq!(cli.entries(&format!("token expire {id} --dry-run {alice}"))[0]["result"], "would expire");
    cli.line(&format!("topic list {token}")).expect(0);

    let expired = cli.line(&format!("token expire --yes {id} {alice}")).expect(0).out;
    assert_eq!(expired, format!("expired token {id} of User:alice\n"));
    cli.fails(&format!("topic list {token}"), 1, "authentication");
    cli.fails(&format!("token renew {id} {alice}"), 1, "does not exist");
    cli.fails(&format!("token renew {} {alice}", "A".repeat(88)), 1, "token with that id does not exist");
    cli.fails(&format!("token list --owner user:alice {alice}"), 2, "User:alice");
}

#[test]
fn a_renewer_changes_the_expiry_within_the_maximum_lifetime() {
    let secured = Secured::start();
    let (cli, [alice, bob, carol]) = (&secured.cli, ["alice", "bob", "carol"].map(|name| secured.user(name)));
    let created =
        &cli.entries(&format!("token create --owner User:app --renewer User:bob --max-lifetime 5h {alice}"))[0];
    let (id, issued) = (created["id"].as_str().unwrap(), created["issue_time_ms"].as_i64().unwrap());
    assert_eq!([&created["owner"], &created["requester"]], ["User:app", "User:alice"]);
    assert!(cli.entries(&format!("token list --owner User:bob {bob}")).is_empty());
    for (arguments, hours) in [("renew --period 2h", 2), ("renew", 5), ("expire --after 1h --yes", 1)] {
        cli.line(&format!("token {arguments} {id} {bob}")).expect(0);
        let listed = &cli.entries(&format!("token list --owner User:app {bob}"))[0];
        assert_eq!((listed["expiry_time_ms"].as_i64().unwrap() - issued) / HOUR_MS, hours, "{arguments}");
    }
    cli.fails(&format!("token expire {id} --after 3h --yes {bob}"), 1, "shorter --after");
    cli.line(&format!("token renew {id} {carol}")).expect(1);
}

#[test]
fn the_hmac_is_listed_only_on_request() {
    let secured = Secured::start();
    let (cli, alice, path) = (&secured.cli, secured.user("alice"), secured.files.path().join("hmac"));
    let create = format!("token create --renewer User:\x1b[2J --hmac-file {}", path.display());
    cli.fails(&create, 1, "--command-config");
    let created = cli.line(&format!("{create} {alice}")).expect(0).out;
    cli.fails(&format!("{create} {alice}"), 1, "exists");
    assert_eq!(cli.entries(&format!("token list {alice}")).len(), 1);
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

    let hmac = fs::read_to_string(&path).unwrap().trim().to_owned();
    let list = |options: &str| cli.line(&format!("token list {options} {alice}")).expect(0).out;
    for printed in [created, list(""), list("--json"), cli.line(&format!("token renew {hmac} {alice}")).expect(2).err] {
        assert!(!printed.contains(&hmac) && !printed.contains('\x1b'), "{printed}");
    }
    assert!(list("--show-hmac").contains(&hmac) && list("--show-hmac --json").contains(&hmac));
}

#[test]
fn values_that_a_broker_would_replace_with_its_default_are_rejected() {
    let cli = Cli::new();
    cli.fails("token create --max-lifetime 0s", 2, "at least 1ms");
    cli.fails("token create --owner User:", 2, "User:alice");
}
