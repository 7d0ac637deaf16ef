//! Files that were written for kubectl and Strimzi.

use tempfile::TempDir;

use super::*;

const DEPLOYMENT: &str = "--- {apiVersion: apps/v1, kind: Deployment, spec: {replicas: 1, replicas: 2, a: !b c}}\n";

fn annotated(document: &str, annotation: &str) -> String {
    document.replace("metadata: {", &format!("metadata: {{annotations: {{{annotation}}}, "))
}

fn acl(rest: &str) -> String {
    format!("authorization: {{type: simple, acls: [{{operations: [Describe], {rest}}}]}}")
}

#[test]
fn other_kinds_are_skipped_in_one_line() {
    let cli = start(Options::new());
    let others = DEPLOYMENT.repeat(2)
        + &topic("connect", "").replace("KafkaTopic", "KafkaConnect")
        + &topic("foreign", "name: foreign").replace("kafka.strimzi.io", "kafka.example.com");
    let ended = apply(&cli, &[], &(others.clone() + &topic("events", "").repeat(2))).expect(0);
    assert_eq!(ended.out, "create topic events\napplied 1 change\n");
    assert_has(&ended.err, &["skipped 2 Deployment, 1 KafkaConnect, 1 KafkaTopic of kafka.example.com/v1\n"]);
    assert_has(&apply(&cli, &[], &others).expect(1).err, &["has no documents of the kind KafkaTopic or KafkaUser"]);
}

#[test]
fn fields_that_do_not_concern_the_broker_are_accepted() {
    let cli = start(with_authorizer());
    let reference = "password: {valueFrom: {secretKeyRef: {name: shared, key: password, optional: true}}}";
    let in_namespace =
        |text: String, name: &str| text.replace("metadata: {", &format!("metadata: {{namespace: {name}, "));
    let text = [
        user("a", &acl("resource: {type: cluster, name: shop, patternType: prefix}, host: '*', host: \"*\"")),
        user("b", "authentication: {type: tls, validityDays: 30, renewalDays: 5}, template: {secret: {metadata: {}}}"),
        user("c", &acl("resource: {type: topic, name: t}, host: desk")),
        in_namespace(user("d", &format!("authentication: {{type: scram-sha-512, {reference}}}")), "shop"),
        in_namespace(secret("shared").replace("password:", "token:"), "other"),
        in_namespace(secret("shared"), "shop"),
    ]
    .concat();
    let ended = apply(&cli, &[], &text).expect(0);
    assert_has(&ended.out, &["CLUSTER:LITERAL:kafka-cluster for User:a", "host desk", "password of user d"]);
    assert_has(&ended.err, &["-:3: `desk` is neither an IP address"]);
    apply(&cli, &["--check"], &text).expect(0);
}

#[test]
fn unquoted_values_mean_what_they_mean_to_kubectl() {
    let cli = Cli::new();
    let plan =
        |config: &str| apply(&cli, &["--dry-run"], &topic("1e3", &format!("partitions: 2.0, config: {{{config}}}")));
    for (config, expected) in [
        ("retention.ms: 8.64e+07", "retention.ms=86400000"),
        ("retention.ms: 9.223372036854776e+18", "retention.ms=9223372036854775807"),
        ("retention.ms: 9_007_199_254_740_993", "retention.ms=9007199254740993"),
        ("min.cleanable.dirty.ratio: 0.25", "min.cleanable.dirty.ratio=0.25"),
        ("preallocate: yes", "preallocate=true"),
        ("retention.hold.groups: [no, 1e3]", "retention.hold.groups=no,1e3"),
    ] {
        assert_has(&plan(config).expect(0).out, &[&format!("create topic 1e3 partitions=2 {expected}\n")]);
    }
    for invalid in ["retention.ms: 1.5e+00", "retention.ms: 1e+19", "retention.ms: '8.64e+07'"] {
        assert_has(&plan(invalid).expect(1).err, &["INVALID_CONFIG"]);
    }
}

#[test]
fn json_may_have_several_objects_tabs_and_surrogate_pairs() {
    let cli = start(with_authorizer());
    let object = |name: &str| {
        let acl = serde_json::json!({"resource": {"type": "group", "name": "GROUP"}, "operations": ["Read"]});
        let spec = serde_json::json!({"authorization": {"type": "simple", "acls": [acl]}});
        let document = serde_json::json!({
            "apiVersion": "kafka.strimzi.io/v1", "kind": "KafkaUser", "metadata": {"name": name}, "spec": spec
        });
        format!("{document:#}\n")
            .replace("  ", "\t")
            .replace(": ", ":\t")
            .replace("GROUP", r"\ud83d\ude00\u00e9\\ud83d\/")
    };
    assert_has(&apply(&cli, &[], &(object("a") + &object("b"))).expect(0).out, &["😀é", "ud83d/ for User:b"]);
    let invalid = object("a") + &object("b").replace("spec", "spek");
    let line = invalid.lines().position(|line| line.contains("spek")).unwrap() + 1;
    assert_has(&apply(&cli, &[], &invalid).expect(1).err, &[&format!("-:{line}: unsupported field `spek`")]);
}

#[test]
fn a_directory_stands_for_its_yaml_and_json_files() {
    let (cli, directory) = (start(Options::new()), TempDir::new().unwrap());
    let arguments = ["apply", directory.path().to_str().unwrap()];
    assert_has(&cli.run(&arguments).expect(1).err, &["has no documents"]);
    std::fs::create_dir(directory.path().join("staging")).unwrap();
    for (index, name) in ["a.yaml", "b.yml", "c.json", "d.yaml.bak", ".e.yaml", "staging/f.yaml"].iter().enumerate() {
        std::fs::write(directory.path().join(name), topic(&format!("t{index}"), "")).unwrap();
    }
    std::fs::write(directory.path().join("disabled.yaml"), "# Nothing is rendered.\n").unwrap();
    let ended = cli.run(&arguments).expect(0);
    assert_eq!(ended.out, "create topic t0\ncreate topic t1\ncreate topic t2\napplied 3 changes\n");
    assert_has(&ended.err, &["disabled.yaml, the subdirectory"]);
}

#[test]
fn what_strimzi_leaves_alone_is_unchanged() {
    let cli = start(Options::new());
    let text = topic("events", "config: {segment.ms: 1h}") + &user("billing", "quotas: {producerByteRate: 1000}");
    apply(&cli, &[], &text).expect(0);
    let (stale, paused) = (topic("events", "partitions: 4"), "strimzi.io/pause-reconciliation: 'true'");
    for (inactive, message) in [
        (annotated(&stale, "strimzi.io/managed: 'false'"), "skipped KafkaTopic events (unmanaged)"),
        (annotated(&stale, paused), "skipped KafkaTopic events (paused)"),
        (annotated(&user("billing", ""), paused), "skipped KafkaUser billing (paused)"),
        (stale.replace("name:", "deletionTimestamp: '2026-01-01T00:00:00Z', name:"), "(being deleted)"),
        (stale.replace(", spec: {partitions: 4}", ""), ""),
    ] {
        let ended = apply(&cli, &[], &inactive).expect(0);
        assert_eq!(ended.out, "no changes\n");
        assert_has(&ended.err, &[message]);
    }
    apply(&cli, &["--check"], &annotated(&stale, "strimzi.io/managed: 'true'")).expect(4);
}

#[test]
fn a_user_with_another_type_of_authentication_keeps_nothing_of_its_former_principal() {
    let cli = start(with_authorizer());
    let rest = acl("resource: {type: topic, name: '*'}") + ", quotas: {producerByteRate: 1000}";
    let [scram, tls] = ["scram-sha-512", "tls-external"]
        .map(|kind| user("billing", &format!("authentication: {{type: {kind}}}, {rest}")));
    let scram = scram + &secret("billing");
    let exports = [&scram, &tls, &scram].map(|text| {
        apply(&cli, &[], text).expect(0);
        cli.ok(&["export"])
    });
    assert!(exports.iter().all(|export| export.matches("KafkaUser").count() == 1), "{exports:?}");
    assert_has(&exports[1], &["tls-external"]);
    assert_has(&apply(&cli, &["--check", "--json"], &tls).expect(4).out, &["remove_acl", "remove_password"]);
    // Each principal may have its own document.
    assert!(!apply(&cli, &[], &(tls + &scram)).expect(0).out.contains("remove"));
}
