//! `jackdaw apply` and `export`, and the same files at the startup of `serve` and `dev`.

mod startup;
mod strimzi;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{ClusterOptions, Options, ports, scrape};
use tempfile::NamedTempFile;

use super::*;

const SHOP: &str = include_str!("apply/shop.yaml");

fn with_authorizer() -> Options {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    Options::new().set("authorizer.class.name", authorizer).set("super.users", "User:ANONYMOUS;User:admin")
}

fn start(options: Options) -> Cli {
    Cli { broker: Arc::new(options.start()) }
}

fn apply(cli: &Cli, flags: &[&str], text: &str) -> Ended {
    let ended = cli.feed(&[&["apply", "-"], flags].concat(), text);
    for password in ["hunter", "aHVudGVy"] {
        assert!(!ended.out.contains(password) && !ended.err.contains(password), "{}{}", ended.out, ended.err);
    }
    ended
}

fn file(bytes: impl AsRef<[u8]>) -> NamedTempFile {
    let file = NamedTempFile::new().unwrap();
    std::fs::write(&file, bytes).unwrap();
    file
}

fn path(file: &NamedTempFile) -> &str {
    file.path().to_str().unwrap()
}

fn topic(name: &str, spec: &str) -> String {
    format!("--- {{apiVersion: kafka.strimzi.io/v1, kind: KafkaTopic, metadata: {{name: {name}}}, spec: {{{spec}}}}}\n")
}

fn user(name: &str, spec: &str) -> String {
    topic(name, spec).replace("KafkaTopic", "KafkaUser")
}

fn secret(name: &str) -> String {
    format!("--- {{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}, stringData: {{password: hunter2}}}}\n")
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no {part:?} in: {text}");
    }
}

#[test]
fn yaml_that_only_kubectl_accepts_is_read() {
    let cli = start(Options::new());
    let start = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nspec: {partitions: 2}\nmetadata:\n  name: orders\n";
    for end in [
        "  annotations:\n    checks: '{\n      \"port\": 8080\n    }'\n",
        "  finalizers: [\"a\",\n  \"b\"]\n",
        "  namespace: \"shop\"# a comment\n",
        "  annotations:\n    note: |\n      no line break follows",
    ] {
        assert_has(&apply(&cli, &["--dry-run"], &format!("{start}{end}")).expect(0).out, &["orders partitions=2"]);
    }
    let json =
        r#"{"apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaTopic", "metadata": {"name": "orders", "uid": "?"}}"#;
    assert_has(
        &apply(&cli, &["--dry-run"], &json.replace('?', "\u{7f}\u{85}")).expect(0).out,
        &["create topic orders"],
    );
    let ended = apply(&cli, &["--dry-run"], &format!("{start}  finalizers: [!a, b]\n"));
    assert_has(&ended.err, &["-:6: unsupported YAML tag"]);
}

#[test]
fn an_export_that_is_applied_to_an_empty_cluster_is_exported_unchanged() {
    let (first, second) = (start(with_authorizer()), start(with_authorizer()));
    assert_eq!(apply(&second, &[], &first.ok(&["export"])).expect(0).out, "no changes\n");
    assert_has(&apply(&first, &["--dry-run"], SHOP).expect(0).out, &["12 changes needed"]);
    assert_has(&apply(&first, &[], SHOP).expect(0).out, &["create topic orders partitions=3", "applied 12 changes"]);
    assert_eq!(apply(&first, &["--check"], SHOP).expect(0).out, "no changes\n");
    assert_has(&first.ok(&["quota", "list"]), &["CN=null"]);
    let exported = first.ok(&["export"]);
    assert_has(&exported, &["name: prices\nspec:\n  topicName: \"_Prices\"", "retention.ms: \"172800000\""]);
    assert_has(&apply(&second, &[], &exported).expect(0).err, &["user billing has no password in the files"]);
    assert_has(&apply(&second, &["--check"], &exported).expect(4).out, &["password of user billing"]);
    assert_has(&apply(&second, &[], &(exported.clone() + &secret("billing"))).expect(0).out, &["applied 2 changes"]);
    assert_eq!(second.ok(&["export"]), exported);
    apply(&second, &["--check"], SHOP).expect(0);
}

#[test]
fn drift_is_reported_and_reverted_but_what_is_not_declared_is_kept() {
    let cli = start(with_authorizer());
    apply(&cli, &[], SHOP).expect(0);
    for command in [
        "topic create other",
        "topic alter orders -c segment.ms=1h -c deletion.protection.enable=true",
        "acl add --topic other --allow-principal User:billing --allow-principal User:guest",
        "acl add --delegation-token t --operation describe --allow-principal User:billing",
        "quota set --user billing consumer_byte_rate=5000",
        "quota set --user billing --client-id app consumer_byte_rate=7000",
    ] {
        cli.line(command).expect(0);
    }
    let grown = SHOP.replace("partitions: 3", "partitions: 4");
    let drift: Vec<Value> = serde_json::from_str(&apply(&cli, &["--check", "--json"], &grown).expect(4).out).unwrap();
    let actions = Vec::from_iter(drift.iter().map(|entry| &entry["action"]));
    assert_eq!(actions, ["alter_config", "add_partitions", "alter_quota", "remove_acl"]);
    assert_has(&apply(&cli, &[], &grown).expect(0).out, &["applied 4 changes"]);
    apply(&cli, &["--check"], &grown).expect(0);
    let exported = cli.run(&["export"]).expect(3);
    assert_has(&exported.out, &["metadata:\n  name: other", "name: guest", "deletion.protection.enable"]);
    assert_has(&exported.err, &["consumer_byte_rate=7000 of client-id app", "DELEGATION_TOKEN"]);
    assert_has(&apply(&cli, &[], SHOP).expect(1).err, &["-:6: topic orders has 4 partitions"]);
    let replicated = grown.replace("replicas: 1", "replicas: 2");
    assert_has(&apply(&cli, &["--check"], &replicated).expect(4).out, &["-:7: topic orders has replication factor 1"]);
}

#[test]
fn a_change_that_may_delete_records_needs_its_flag() {
    let cli = start(Options::new());
    let with = |config: &str| topic("events", &format!("config: {{{config}}}"));
    for safe in ["", "retention.ms: 8d", "retention.ms: -1"] {
        apply(&cli, &[], &with(safe)).expect(0);
    }
    for (index, config) in ["retention.ms: 30d", "", "cleanup.policy: [compact, delete]"].into_iter().enumerate() {
        let text = with(config) + &topic(&format!("new-{index}"), "");
        assert_has(&apply(&cli, &[], &text).expect(1).err, &["-:1: topic events", "--allow-record-deletion"]);
        let flag = ["--allow-record-deletion", "--yes", "-y"][index];
        assert_has(&apply(&cli, &[flag], &text).expect(0).out, &["applied 2 changes"]);
    }
}

#[test]
fn a_typo_is_an_error_and_no_reason_to_allow_record_deletion() {
    let cli = start(Options::new());
    let with = |config: &str| topic("events", &format!("config: {{{config}}}"));
    apply(&cli, &[], &with("retention.ms: 1h")).expect(0);
    for typo in ["retention.ms: 1 wek", "retention.mss: 1h", "retention.ms: 1h, cleanup.policy: compcat"] {
        let error = apply(&cli, &[], &with(typo)).expect(1).err;
        assert!(error.contains("INVALID_CONFIG") && !error.contains("--allow-record-deletion"), "{error}");
    }
    assert!(!apply(&cli, &["--check"], &with("retention.ms: soon")).expect(4).err.contains("may delete"));
}

#[test]
fn the_cluster_is_named_on_standard_error() {
    let cli = Cli::new();
    let status: Value = serde_json::from_str(&cli.ok(&["cluster", "status", "--json"])).unwrap();
    let expected = format!("jackdaw: cluster {} at {}\n", status["cluster_id"].as_str().unwrap(), cli.broker.address());
    assert_eq!(apply(&cli, &["--dry-run"], &topic("named", "")).expect(0).err, expected);
}

#[test]
fn an_update_of_passwords_fails_if_it_misses_the_one_that_it_was_given() {
    let cli = start(Options::new());
    let [billing, audit] = ["billing", "audit"].map(|name| user(name, "authentication: {type: scram-sha-512}"));
    let both = billing.clone() + &audit + &secret("audit");
    apply(&cli, &[], &(both.clone() + &secret("billing"))).expect(0);
    let misnamed = secret("billing-password");
    for text in [billing.clone(), billing + &misnamed, both.clone() + &misnamed, misnamed] {
        let ended = apply(&cli, &["--update-passwords"], &text).expect(1);
        assert_has(&ended.err, &["billing", "nothing was changed"]);
    }
    let ended = apply(&cli, &["--update-passwords"], &both).expect(0);
    assert_has(&(ended.err + &ended.out), &["user billing has no password", "password of user audit"]);
    // A pipeline may always pass the flag.
    apply(&cli, &["--update-passwords"], &topic("events", "")).expect(0);
}

#[test]
fn an_invalid_file_changes_nothing_and_the_error_has_its_line() {
    let cli = start(with_authorizer());
    for (valid, invalid, message) in [
        ("partitions: 3", "partition: 3", "-:6: unsupported field `partition`"),
        ("partitions: 3", "partitions: 0", "-:6: `0` is not a positive integer"),
        ("partitions: 3", "partitions: 3: 4", "-:6: invalid YAML"),
        ("orders\nspec:", "orders\n", "-:8: unsupported field `config`"),
        ("replicas: 1", "replicas: 2", "-:7: topic orders: INVALID_REPLICATION_FACTOR"),
        ("2d\n---", "2d", "-:10: `apiVersion` is also on line 1"),
        (" 2d", "", "-:9: the value is missing"),
        ("v1beta2", "v2", "-:11: unsupported value"),
        ("_Prices", "a b", "-:15: topic a b: INVALID_TOPIC"),
        ("name: orders", "name: .Prices", "-:15: topic _Prices collides with the topic at -:4"),
        ("0.250", "much", "-:18: topic _Prices: INVALID_CONFIG"),
        ("1048576", "1.5", "-:25: user billing: INVALID_REQUEST"),
        ("password: {", "password: hunter2 #", "-:30: put the password into a Secret"),
        ("{name: passwords}", "{name: other}", "-:30: the Secret passwords is missing"),
        ("[Read,", "[Reed,", "-:37: unsupported value `Reed`"),
        ("replicas: 1", "partitions: 30", "-:7: `partitions` is also on line 6"),
        ("kind: List", "kind: Lsit", "-:43: unsupported kind `Lsit`: did you mean List?"),
        ("kind: KafkaTopic", "kind: KafkaTopics", "-:2: unsupported kind"),
        ("kind: KafkaTopic", "kind: Topic", "-:2: unsupported kind"),
        ("kind: KafkaUser", "kind: kafkauser", "-:23: unsupported kind"),
        ("kind: Secret", "kind: Secrets", "-:54: unsupported kind"),
        ("strimzi.io/v1beta2", "strimzy.io/v1beta2", "-:11: unsupported value"),
        ("aHVudGVyMg==", "hunter2", "-:56: the value is not a password in Base64"),
        ("aHVudGVyMg==", "!hunter2 a", "-:56: unsupported YAML tag"),
    ] {
        assert_has(&apply(&cli, &[], &SHOP.replace(valid, invalid)).expect(1).err, &[message]);
    }
    assert_has(&cli.ok(&["export"]), &["items: []"]);
    assert_has(&apply(&Cli::new(), &[], SHOP).expect(1).err, &["-:25:", "no authorizer", "nothing was changed"]);
}

#[test]
fn size_depth_and_aliases_are_bounded() {
    let cli = Cli::new();
    let chain = |width: usize| {
        let lines = (1..200).map(|level| format!("- &a{level} [{}]\n", format!("*a{} ,", level - 1).repeat(width)));
        format!("- &a0 x\n{}", String::from_iter(lines))
    };
    for (text, message) in [
        (" ".repeat(33 << 20), "larger than 32 MiB"),
        ("- ".repeat(100_000), "deeper than 100"),
        (chain(1), "deeper than 100"),
        (chain(10), "aliases expanded"),
        ("&a [*a]".to_owned(), "refers to itself"),
        (topic(&"x".repeat(40_000), ""), "longer than 32767"),
        ("# nothing\n".to_owned(), "has no documents"),
    ] {
        assert_has(&cli.run(&["apply", path(&file(text))]).expect(1).err, &[message]);
    }
}

#[test]
fn files_are_read_however_they_were_saved() {
    let cli = start(with_authorizer());
    let plan = |bytes: Vec<u8>| cli.run(&["apply", "--check", path(&file(bytes))]).expect(4).out;
    let (expected, windows) = (plan(SHOP.into()), format!("\u{feff}{}", SHOP.replace('\n', "\r\n")));
    for bytes in [
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        [b"# caf\xe9\n", SHOP.as_bytes()].concat(),
        SHOP.replace("---\n", "---\n\u{feff}").into(),
        windows.into(),
    ] {
        assert_eq!(plan(bytes), expected);
    }
    let latin_1 = file(b"# caf\xe9\nkind: Secret\nstringData: {password: caf\xe9}\n");
    assert_has(&cli.run(&["apply", path(&latin_1)]).expect(1).err, &[path(&latin_1), "line 3 is not valid UTF-8"]);
}

#[test]
fn a_secured_broker_sets_passwords_at_startup_and_only_the_flag_replaces_them() {
    let properties = |user: &str, password: &str| {
        file(format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=\
             org.apache.kafka.common.security.scram.ScramLoginModule required username=\"{user}\" password=\"{password}\";"
        ))
    };
    let (shop, admin) = (file(SHOP), properties("admin", "secret"));
    let options = with_authorizer()
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .environment("JACKDAW_ADD_SCRAM", "SCRAM-SHA-256=[name=admin,password=secret]")
        .environment("JACKDAW_APPLY", path(&shop));
    assert_has(&String::from_utf8_lossy(&options.clone().refused().stderr), &["set JACKDAW_COMMAND_CONFIG"]);
    let cli = start(options.environment("JACKDAW_COMMAND_CONFIG", path(&admin)));
    let accepts =
        |password| cli.run(&["topic", "list", "--command-config", path(&properties("billing", password))]).code == 0;
    // The new password is in the Secret of the user's name, and SCRAM-SHA-256 is no longer declared.
    let changed = SHOP.replace("  annotations:", "#").replace("    password:", "#")
        + "{kind: Secret, metadata: {name: billing}, stringData: {password: hunter3}}";
    assert_has(&apply(&cli, &["--command-config", path(&admin)], &changed).expect(0).err, &["--update-passwords"]);
    assert!(accepts("hunter2"));
    apply(&cli, &["--command-config", path(&admin), "--update-passwords"], &changed).expect(0);
    assert!(accepts("hunter3") && !accepts("hunter2"));
    assert!(!cli.broker.said().contains("hunter"));
}

#[test]
fn a_restart_applies_the_file_again_but_deletes_no_records() {
    let declared = file(topic("events", "partitions: 2, config: {retention.ms: -1}"));
    let options = Options::new().environment("JACKDAW_APPLY", path(&declared));
    // As with a container's published port, the broker cannot reach the address that it advertises.
    let unreachable =
        options.clone().set("advertised.listeners", format!("PLAINTEXT://127.0.0.1:{}", ports::reserve()));
    let mut broker = unreachable.environment("KAFKA_CREATE_TOPICS", "a:2:1, b:1:1:compact").start();
    broker.stop();
    std::fs::write(&declared, topic("events", "partitions: 1") + &topic("added", "")).unwrap();
    let variables = options.clone().environment("KAFKA_CREATE_TOPICS", "b:5:1;c:1:1:compact,delete");
    broker.start_again_with(variables.environment("KAFKA_CREATE_TOPICS_SEPARATOR", ";"));
    broker.wait_for_log("cannot be reduced");
    broker.wait_for_log("so its configs are unchanged");
    let expected = [
        topic("events", "partitions: 2, config: {retention.ms: -1}"),
        topic("added", ""),
        topic("a", "partitions: 2"),
        topic("b", "partitions: 1, config: {cleanup.policy: compact}"),
        topic("c", "config: {cleanup.policy: [compact, delete]}"),
    ];
    apply(&Cli { broker: Arc::new(broker) }, &["--check"], &expected.concat()).expect(0);

    std::fs::write(&declared, topic("events", "config: {retention.ms: soon}")).unwrap();
    assert_has(&String::from_utf8_lossy(&options.refused().stderr), &[":1: topic events: INVALID_CONFIG"]);
    let no_files = Options::new().environment("JACKDAW_APPLY", "");
    no_files.environment("KAFKA_CREATE_TOPICS", "a").start().wait_for_log("`a` is not NAME:PARTITIONS:REPLICAS");
}

#[test]
fn nodes_that_start_together_are_unready_until_their_topics_exist() {
    let declared = file(String::from_iter((0..5).map(|index| topic(&format!("t{index}"), "replicas: 4"))));
    let options = ClusterOptions::nodes(3).and_brokers(1).set("metrics.listener", "127.0.0.1:0");
    let mut cluster = options.argument("--apply").argument(path(&declared)).prepare();
    (1..=3).for_each(|id| cluster.launch(id));
    cluster.wait_for("the warning", |it| it.said(1).contains("INVALID_REPLICATION_FACTOR").then_some(()));
    let log = cluster.said(1);
    let readiness = || scrape::get(scrape::address(&log).unwrap(), "/readyz");
    assert_has(&readiness().1, &["not ready", "applying the declared topics"]);
    cluster.launch(4);
    for id in 1..=4 {
        cluster.wait_ready(id);
        let arguments = ["topic", "list", "-b", &cluster.address(id).to_string()];
        assert_eq!(commands::run(Command::new(binary()).args(arguments), "").expect(0).out.lines().count(), 6);
    }
    cluster.wait_for("readiness", |_| (readiness().0 == 200).then_some(()));
}

#[test]
fn dev_takes_the_file_of_a_larger_cluster_with_acls() {
    let shop = file(SHOP.replace("replicas: 1\n  config:", "replicas: 3\n  config:\n    min.insync.replicas: 2"));
    let mut dev = Command::new(binary());
    dev.args(["dev", "--port=0", "--no-console", "--apply", path(&shop), "--", "sh", "-ec"]);
    dev.arg(r#"echo one | "$0" produce orders -p 2; "$0" export"#).arg(binary());
    let exported = commands::run(&mut dev, "").expect(0).out;
    assert_has(&exported, &["partitions: 3\n  replicas: 1", "min.insync.replicas: \"1\"", "type: deny"]);
    assert!(!exported.contains("schemas"), "{exported}");
}
