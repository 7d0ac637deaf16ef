//! The commands that manage users, quotas and ACLs.

use jackdaw_test_support::Options;

use super::*;

/// A broker with an authorizer. The commands run as `User:ANONYMOUS`.
fn with_authorizer(super_user: &str) -> Cli {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let options = Options::new().set("authorizer.class.name", authorizer).set("super.users", super_user);
    Cli { broker: Arc::new(options.start()) }
}

#[test]
fn a_user_who_could_never_authenticate_is_not_added() {
    let cli = Cli::new();
    let error = cli.feed(&["user", "add", &"x".repeat(1100)], "secret\n").expect(2).err;
    assert!(error.contains("1100 bytes") && error.contains("960"), "{error}");
    assert!(!cli.ok(&["user", "list"]).contains("xxx"));
}

#[test]
fn removing_a_user_or_quota_asks_on_a_terminal_only() {
    let cli = Cli::new();
    for (add, remove) in [
        ("user add removable --mechanism SCRAM-SHA-256", "user remove removable"),
        ("quota set --user removable producer_byte_rate=1000", "quota remove --user removable"),
    ] {
        let (add, words): (Vec<&str>, Vec<&str>) = (add.split(' ').collect(), remove.split(' ').collect());
        let create = || drop(cli.feed(&add, "secret\n").expect(0));
        let exists = || cli.ok(&[words[0], "list"]).contains("removable");
        create();
        assert!(cli.ok(&[&words[..], &["--dry-run"]].concat()).starts_with("would remove "));
        assert!(cli.on_terminal(remove, "n\n").expect(1).out.contains("? [y/N]"));
        assert!(exists(), "{remove}");
        cli.on_terminal(remove, "y\n").expect(0);
        assert!(!exists(), "{remove}");
        create();
        assert!(!cli.on_terminal(&format!("{remove} --yes"), "").expect(0).out.contains("[y/N]"));
        assert!(!exists(), "{remove}");
        create();
        cli.ok(&words);
        assert!(!exists(), "{remove}");
    }
}

#[test]
fn more_acls_than_one_request_takes_are_added_and_removed() {
    let cli = with_authorizer("User:ANONYMOUS");
    let topics: Vec<String> = (0..11).map(|n| format!("--topic=t{n}")).collect();
    let users: Vec<String> = (0..910).map(|n| format!("--allow-principal=User:u{n}")).collect();
    let (topics, users): (Vec<&str>, Vec<&str>) =
        (topics.iter().map(String::as_str).collect(), users.iter().map(String::as_str).collect());
    let lines = |words: &[&str], start: &str| {
        let outcome = cli.run(&[words, &topics].concat());
        assert_eq!(outcome.code, 0, "{:?}", outcome.err.lines().next());
        outcome.out.lines().filter(|line| line.starts_with(start)).count()
    };
    assert_eq!(lines(&[&["acl", "add"], &users[..]].concat(), "added "), 10_010);
    cli.ok(&["acl", "add", "--topic=t0", "--deny-principal=User:u0"]);
    assert_eq!(lines(&["acl", "remove", "--dry-run"], "would remove "), 10_011);
    let removed = cli.ok(&[&["acl", "remove", "--yes"], &topics[..]].concat());
    assert_eq!(removed.lines().count(), 10_011);
    assert_eq!(removed.lines().position(|line| line.contains("DENY")), Some(10_010), "the denial is removed last");
    assert_eq!(cli.ok(&["acl", "list", "--json"]).trim(), "[]");
}

#[test]
fn broker_list_shows_no_size_without_permission() {
    let cli = with_authorizer("User:admin");
    let listed = cli.run(&["broker", "list"]);
    assert!(listed.out.trim_end().ends_with(" -"), "{listed:?}");
    assert!(listed.err.contains("is unknown: log directories: CLUSTER_AUTHORIZATION_FAILED"), "{listed:?}");
    let listed: Value = serde_json::from_str(&cli.run(&["broker", "list", "--json"]).out).unwrap();
    assert_eq!(listed[0].get("bytes"), Some(&Value::Null));
    let permitted: Value = serde_json::from_str(&Cli::new().ok(&["broker", "list", "--json"])).unwrap();
    assert!(permitted[0]["bytes"].is_u64(), "{permitted}");
}

const ALLOWS_EVERYONE: &str = "allow.everyone.if.no.acl.found";

fn authorizing(data: &std::path::Path, super_user: &str, allows_everyone: Option<bool>) -> Cli {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let options = Options::new().data_dir(data).set("authorizer.class.name", authorizer).set("super.users", super_user);
    let options = allows_everyone.into_iter().fold(options, |options, value| options.set(ALLOWS_EVERYONE, value));
    Cli { broker: Arc::new(options.start()) }
}

/// Creates the topics `orders` and `payments`, and the group `billing`.
fn add_resources(cli: &Cli) {
    cli.line("topic create orders").expect(0);
    cli.line("topic create payments").expect(0);
    cli.write(&["produce", "orders"], "order\n");
    cli.line("consume orders --group billing --from-beginning --exit").expect(0);
}

#[test]
fn first_acl_of_an_existing_resource_gets_a_warning_and_a_wildcard_needs_a_confirmation() {
    let data = tempfile::tempdir().unwrap();
    let cli = authorizing(data.path(), "User:ANONYMOUS", Some(true));
    add_resources(&cli);
    let add = |resource: &str| format!("acl add --allow-principal User:mirror --operation describe {resource}");

    assert_eq!(cli.line(&add("--topic future")).expect(0).err, "");
    let warning = cli.line(&add("--topic pay --resource-pattern-type prefixed")).expect(0).err;
    assert!(warning.contains("first ACL: payments.") && warning.contains(ALLOWS_EVERYONE), "{warning}");
    assert_eq!(cli.line(&add("--topic payments")).expect(0).err, "", "the prefix covers it");
    assert!(cli.line(&add("--cluster")).expect(0).err.contains("first ACL of the cluster"));

    let before = cli.ok(&["acl", "list"]);
    for (wildcard, affected) in [("--topic=*", "first ACL: orders."), ("--group=*", "first ACL: billing.")] {
        let error = cli.line(&add(wildcard)).expect(2).err;
        assert!(error.contains(affected) && error.contains("--yes"), "{error}");
    }
    cli.on_terminal(&add("--topic=*"), "n\n").expect(1);
    assert_eq!(cli.ok(&["acl", "list"]), before);

    cli.on_terminal(&add("--topic=*"), "y\n").expect(0);
    assert!(cli.ok(&["acl", "list", "--topic=*"]).contains("User:mirror"));
    assert_eq!(cli.line("acl add --allow-principal User:audit --topic=*").expect(0).err, "");
    assert!(cli.line(&add("--group=* --yes")).expect(0).err.contains("billing"));
}

#[test]
fn wildcard_acl_needs_no_confirmation_if_resources_without_acls_are_closed_anyway() {
    let wildcards = "acl add --allow-principal User:shop --operation read --topic=* --group=*";
    for setting in [None, Some(false)] {
        let data = tempfile::tempdir().unwrap();
        let cli = authorizing(data.path(), "User:ANONYMOUS", setting);
        add_resources(&cli);
        assert_eq!(cli.line(wildcards).expect(0).err, "", "{setting:?}");
    }

    // A principal that may only manage ACLs cannot read the setting.
    let data = tempfile::tempdir().unwrap();
    let cli = authorizing(data.path(), "User:ANONYMOUS", None);
    add_resources(&cli);
    cli.line("acl add --allow-principal User:ANONYMOUS --operation alter --cluster").expect(0);
    drop(cli);
    let cli = authorizing(data.path(), "User:admin", None);
    assert!(cli.ok(&["group", "list"]).contains("billing"));
    assert_eq!(cli.line(wildcards).expect(0).err, "");
}
