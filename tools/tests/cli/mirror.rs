//! `jackdaw mirror` between two single brokers.

use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::repository;
use jackdaw_test_support::scrape::Scrape;
use jackdaw_test_support::{Options, requests};
use serde_json::json;

use super::*;

fn cluster(options: Options) -> Cli {
    Cli { broker: Arc::new(options.start()) }
}

fn with_authorizer() -> Options {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    Options::new().set("authorizer.class.name", authorizer).set("super.users", "User:ANONYMOUS")
}

impl Cli {
    fn document(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.line(&format!("{arguments} --json")).expect(0).out).unwrap()
    }

    /// Creates the mirror `old` of all topics of `source`.
    fn mirror(&self, source: &Cli) {
        self.line(&format!("mirror create old --from {} --topics *", source.broker.address())).expect(0);
    }

    /// Waits until the first partition of the mirror `old` ends at this offset.
    fn wait_for_copy(&self, end: i64) {
        self.broker.wait_for("the records to be copied", || {
            let partition = self.document("mirror describe old")["topics"][0]["partitions"][0].take();
            partition["end_offset"] == end && partition["lag"] == 0
        });
    }
}

/// A source with three records in `orders`, and a cluster that has copied them.
fn mirrored(options: Options) -> (Cli, Cli) {
    let (source, local) = (cluster(Options::new()), cluster(options));
    source.ok(&["topic", "create", "orders", "-p", "1"]);
    source.write(&["produce", "orders"], "a\nb\nc\n");
    local.mirror(&source);
    local.wait_for_copy(3);
    (source, local)
}

#[test]
fn a_mirror_is_shown_paused_promoted_and_deleted() {
    let (source, local) = mirrored(Options::new().set("metrics.listener", "127.0.0.1:0"));
    let listed = local.document("mirror list")[0].take();
    assert!(listed["lag"] == 0 && listed["group_patterns"] == json!(["*"]), "{listed}");
    assert!(local.line("topic describe orders").out.contains("mirror   old (mirroring, read-only)"));
    assert!(local.feed(&["produce", "orders"], "x\n").expect(1).err.contains("read-only"));
    local.line("doctor").expect(0);
    let metric = |series: &str| Scrape::of(&local.broker.said()).get(&format!("jackdaw_mirror_{series}"));
    let state = |state: &str| metric(&format!(r#"topic_state{{mirror="old",topic="orders",state="{state}"}}"#));
    let of_partition = |name: &str| metric(&format!(r#"{name}{{mirror="old",topic="orders",partition="0"}}"#));
    assert_eq!(["lag", "records_total", "fetch_failing"].map(of_partition), [Some(0.0), Some(3.0), Some(0.0)]);
    assert_eq!((state("mirroring"), metric(r#"poll_failing{mirror="old"}"#)), (Some(1.0), Some(0.0)));

    assert!(local.line("mirror pause old absent").expect(1).err.contains("has no topic absent"));
    assert!(local.line("mirror pause old ord*").expect(0).out.ends_with("paused 1 topic of mirror old\n"));
    assert_eq!((state("mirroring"), state("paused")), (None, Some(1.0)));
    assert!(local.line("doctor").expect(1).out.contains("[mirror-paused]"));
    source.write(&["produce", "orders"], "d\n");
    assert!(local.line("mirror promote old --timeout 1s --yes").expect(1).err.contains("paused"));
    local.line("mirror resume old").expect(0);
    local.wait_for_copy(4);
    local.line("mirror alter old --throttle 10MiB/s --no-groups").expect(0);
    let altered = local.document("mirror describe old");
    assert!(altered["throttle_bytes_per_second"] == 10 << 20 && altered["group_patterns"] == json!([]), "{altered}");

    assert!(local.line("mirror delete old --yes").expect(1).err.contains("not stopped"));
    assert!(local.line("mirror promote old --quiet 2s").expect(2).err.contains("--yes"));
    assert!(local.on_terminal("mirror failover old", "n\n").expect(1).out.contains("OFFSETS-NOT-COPIED"));
    assert_eq!(local.document("mirror failover old --dry-run")[0]["result"], "would fail over");
    assert_eq!(state("mirroring"), Some(1.0));
    assert_eq!(local.document("mirror promote old --quiet 0s --yes")[0]["topics"][0]["state"], "stopped");
    local.write(&["produce", "orders"], "e\n");
    assert_eq!(local.line("consume orders --from-beginning --exit").out, "a\nb\nc\nd\ne\n");
    assert_eq!(local.document("mirror verify old")[0]["end_offset"], 4);
    local.line("mirror delete old --yes").expect(0);
    assert!(local.line("mirror describe old").expect(1).err.contains("does not exist"));
    assert_eq!(local.document("topic describe orders")[0].get("mirror"), None);
}

#[test]
fn create_reports_what_it_cannot_copy_and_a_dry_run_changes_nothing() {
    let (source, local) = (cluster(Options::new()), cluster(Options::new()));
    source.line("topic create taken free").expect(0);
    local.line("topic create taken").expect(0);
    let create = format!("mirror create old --from {}", source.broker.address());
    assert!(local.line(&create).expect(2).err.contains("--topics"));
    assert!(local.line("mirror alter old").expect(2).err.contains("--throttle"));
    assert!(local.line(&format!("{create} --topics * --from-config absent")).expect(2).err.contains("absent"));
    let planned = local.line(&format!("{create} --topics * --dry-run")).expect(1);
    assert!(planned.out.ends_with("would create mirror old with 1 topic\n"), "{planned:?}");
    assert!(planned.err.contains("topic taken: this cluster has a topic of that name"), "{planned:?}");
    assert_eq!(local.document("mirror list"), json!([]));
    local.line("topic describe free").expect(1);
}

#[test]
fn a_consumers_permissions_suffice_and_create_warns_that_settings_are_not_copied() {
    let source = cluster(with_authorizer().set("super.users", "").set("allow.everyone.if.no.acl.found", true));
    source.ok(&["topic", "create", "orders", "-p", "1"]);
    source.write(&["produce", "orders"], "a\n");
    source.line("acl add --allow-principal User:ANONYMOUS --operation read --topic orders").expect(0);
    let local = cluster(Options::new());
    let created = local.line(&format!("mirror create old --from {} --topics *", source.broker.address())).expect(0);
    assert!(created.err.starts_with("jackdaw: orders: ") && created.err.contains("settings"), "{created:?}");
    local.wait_for_copy(1);
    local.broker.wait_for("the warning", || local.line("mirror failover old --dry-run").err.contains("settings"));
    local.line("mirror verify old").expect(0);
    local.line("doctor").expect(0);
}

#[test]
fn promote_fails_for_a_group_that_it_may_not_read_unless_that_is_left_behind() {
    let source = cluster(with_authorizer().set("super.users", "").set("allow.everyone.if.no.acl.found", true));
    source.ok(&["topic", "create", "orders", "-p", "1"]);
    source.write(&["produce", "orders"], "a\n");
    source.line("consume orders --group denied --from-beginning --exit").expect(0);
    source.line("acl add --allow-principal User:other --operation read --group denied").expect(0);
    let local = cluster(Options::new());
    local.mirror(&source);
    local.broker.wait_for("the skipped group", || local.line("mirror describe old").out.contains("group denied"));
    let rejected = local.line("mirror promote old --quiet 0s --timeout 0s --yes").expect(1);
    assert!(rejected.err.contains("--operation Describe --group '*'"), "{rejected:?}");
    let promoted = local.line("mirror promote old --quiet 0s --leave-group denied --yes").expect(0);
    assert!(promoted.err.contains("the offsets of these groups are not copied: denied"), "{promoted:?}");
}

#[test]
fn promote_fails_while_a_producer_writes_to_the_source() {
    let (source, local) = mirrored(Options::new());
    let is_done = AtomicBool::new(false);
    let (mut producer, batch) = (source.broker.client(), Batch::of(["more"]));
    let promoted = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                requests::produce(&mut producer, "orders", 0, &batch);
            }
        });
        let promoted = local.line("mirror promote old --yes");
        is_done.store(true, Ordering::Relaxed);
        promoted
    });
    assert!(promoted.expect(1).err.contains("the source still receives records in orders"));
    assert_eq!(local.document("mirror describe old")["topics"][0]["state"], "mirroring");
}

#[test]
fn verify_finds_where_the_logs_diverge_and_rewind_shows_what_it_deletes() {
    let (source, local) = mirrored(Options::new());
    assert!(local.line("mirror verify old").expect(0).out.contains("no difference in 1 partition"));
    assert_eq!(local.document("mirror verify old --last 1")[0]["start_offset"], 2);
    let wrong = local.line(&format!("mirror verify old --from {}", local.broker.address())).expect(1);
    assert!(wrong.err.contains("but the source of mirror old is cluster"), "{wrong:?}");

    local.line("mirror failover old --yes").expect(0);
    source.write(&["produce", "orders"], "lost\nlost\n");
    local.write(&["produce", "orders"], "d\n");
    assert!(local.line("mirror verify old").expect(1).err.contains("orders[0]: the batches at offset 3 differ"));

    let failback = format!("mirror create old --from {} --topics * --failback", local.broker.address());
    assert!(source.line(&failback).expect(2).err.contains("--yes"));
    assert!(source.line(&format!("{failback} --dry-run")).expect(0).err.contains("replace those that were committed"));
    source.line(&format!("{failback} --yes")).expect(0);
    let planned = source.line("mirror rewind old --dry-run").expect(0).out;
    let row: Vec<&str> = planned.lines().nth(1).unwrap_or(&planned).split_whitespace().collect();
    assert_eq!(row, ["orders", "1", "failed", "rewinding", "2"]);
    assert!(source.line("doctor").expect(1).out.contains("[mirror-failed]"));
    assert!(source.line("mirror rewind old").expect(2).err.contains("stop this cluster's consumers"));
    source.line("mirror rewind old --yes").expect(0);
    source.wait_for_copy(5);
    source.line("mirror verify old").expect(0);
    assert_eq!(source.line("mirror rewind old").expect(0).out, "mirror old has nothing to rewind\n");
}

#[test]
fn acls_and_quotas_are_copied_and_local_ones_are_kept() {
    let (source, local) = (cluster(with_authorizer()), cluster(with_authorizer()));
    local.mirror(&source);
    source.line("acl add --allow-principal User:a --deny-principal User:b --operation read --topic t").expect(0);
    source.line("quota set --user a --default-client-id producer_byte_rate=1000 consumer_byte_rate=2000").expect(0);
    local.line("acl add --allow-principal User:local --operation read --topic t").expect(0);
    local.line("quota set --user a --default-client-id producer_byte_rate=5 request_percentage=50").expect(0);
    for command in ["mirror copy-acls old", "mirror copy-quotas old"] {
        assert!(local.line(command).expect(2).err.contains("--yes"));
        for option in ["--dry-run", "--yes"] {
            assert_eq!(
                local.document(&format!("{command} {option}")).as_array().unwrap().len(),
                2,
                "{command} {option}"
            );
        }
        assert!(local.line(command).expect(0).out.contains("is left to copy"));
    }
    assert_eq!(local.document("acl list").as_array().unwrap().len(), 3);
    let expected = json!({"consumer_byte_rate": 2000.0, "producer_byte_rate": 1000.0, "request_percentage": 50.0});
    assert_eq!(local.document("quota list")[0]["quotas"], expected);
}

#[test]
fn the_stores_of_a_secured_source_are_needed_only_by_the_command_and_no_secret_is_shown() {
    const PASSWORD: &str = "source-secret";
    let (fixtures, directory) = (repository().join("security/tests/fixtures/tls"), tempfile::tempdir().unwrap());
    let stores = |directory: &std::path::Path| {
        let path = |name: &str| directory.join(name).display().to_string();
        [
            ("ssl.keystore.location", path("k.jks")),
            ("ssl.keystore.password", "storepass".to_owned()),
            ("ssl.key.password", "keypass1".to_owned()),
            ("ssl.truststore.location", path("t.jks")),
        ]
    };
    let module = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let options = Options::new()
        .argument("--listen=SASL_SSL://127.0.0.1:0")
        .set("inter.broker.listener.name", "PLAINTEXT")
        .set("listener.name.sasl_ssl.ssl.client.auth", "required")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", format!(r#"{module} user_copy="{PASSWORD}";"#));
    let source = cluster(stores(&fixtures).into_iter().fold(options, |options, (key, value)| options.set(key, value)));
    source.ok(&["topic", "create", "orders", "-p", "1"]);
    let said = source.broker.said();
    let ready = said.lines().find(|line| line.starts_with("ready")).unwrap();
    let address = ready.split("SASL_SSL://").nth(1).unwrap().split([',', ' ']).next().unwrap();

    let mut properties = format!(
        "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n\
         sasl.jaas.config={module} username=\"copy\" password=\"{PASSWORD}\";\n"
    );
    properties.extend(stores(directory.path()).map(|(key, value)| format!("{key}={value}\n")));
    let file = directory.path().join("source.properties");
    std::fs::write(&file, properties).unwrap();
    for name in ["k.jks", "t.jks"] {
        std::fs::copy(fixtures.join(name), directory.path().join(name)).unwrap();
    }
    let (local, from_config) = (cluster(Options::new()), format!("--from-config {}", file.display()));
    local.line(&format!("mirror create old --from {address} --topics * {from_config}")).expect(0);
    assert!(local.line("mirror verify old").expect(2).err.contains("--from-config"));
    local.line(&format!("mirror verify old {from_config}")).expect(0);

    directory.close().unwrap();
    local.line("mirror pause old").expect(0);
    source.write(&["produce", "orders"], "a\n");
    local.line("mirror resume old").expect(0);
    local.wait_for_copy(1);
    let shown = local.document("mirror describe old").to_string() + &local.broker.said();
    assert!(shown.contains("SASL_SSL") && !shown.contains(PASSWORD) && !shown.contains("PRIVATE KEY"), "{shown}");
}

#[test]
fn failover_names_another_mirror_that_may_lack_the_output_of_a_group() {
    let (source, local) = (cluster(Options::new()), cluster(Options::new()));
    source.line("topic create input output").expect(0);
    for arguments in ["input --topics input", "output --topics output --no-groups"] {
        local.line(&format!("mirror create {arguments} --from {}", source.broker.address())).expect(0);
    }
    for (name, other) in [("input", "output"), ("output", "input")] {
        let planned = local.line(&format!("mirror failover {name} --dry-run")).expect(0);
        assert!(planned.err.contains(&format!("mirror {other} copies the same source")), "{planned:?}");
    }
}
