//! Access rules as an operator sets them, and as clients feel them. All clients here are User:ANONYMOUS.

use std::path::Path;
use std::process::Command;

use jackdaw_security::sasl::Mechanism;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::messages::MetadataRequest;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::requests::{self, topic};
use jackdaw_test_support::{Broker, Client, ClusterOptions, Options, commands};
use tempfile::TempDir;

use crate::quota::quota;
use crate::sasl;
use crate::support::{Authority, Files, address_of, over_tls};
use crate::tls::with_certificate;
use crate::user::user;

const TOPIC_AUTHORIZATION_FAILED: i16 = 29;
const STANDARD: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// A broker that judges by rules, with more settings.
fn judging(data: &Path, settings: &[(&str, &str)]) -> Options {
    let options = Options::new().data_dir(data).set("authorizer.class.name", STANDARD);
    settings.iter().fold(options, |options, (key, value)| options.set(key, value))
}

/// Runs `jackdaw acl`: whether it succeeded, and all that it printed.
fn acl(broker: &Broker, words: &str) -> (bool, String) {
    let address = broker.address().to_string();
    let output = Command::new(binary()).args(["acl", "--bootstrap-server", &address]).args(words.split(' ')).output();
    let output = output.unwrap();
    let printed = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(printed).unwrap())
}

#[track_caller]
fn done(broker: &Broker, words: &str) -> String {
    let (succeeded, printed) = acl(broker, words);
    assert!(succeeded, "jackdaw acl {words}: {printed}");
    printed
}

/// The error that a topic is described with.
fn described(broker: &Broker, name: &str) -> i16 {
    let asked = MetadataRequestTopic::default().with_name(Some(topic(name)));
    let request = MetadataRequest::default().with_topics(Some(vec![asked])).with_allow_auto_topic_creation(false);
    broker.client().call(9, &request).topics[0].error_code
}

/// The topics that a client is shown, by name.
fn seen(client: &mut Client) -> Vec<String> {
    let all = client.call(12, &MetadataRequest::default().with_topics(None)).topics;
    let mut names: Vec<String> = all.into_iter().map(|topic| topic.name.unwrap().to_string()).collect();
    names.sort();
    names
}

#[test]
fn an_open_cluster_is_locked_step_by_step_and_keeps_its_rules_across_restarts() {
    let data = TempDir::new().unwrap();
    // First: who judges, and nothing changes for anybody.
    let mut broker = judging(data.path(), &[("allow.everyone.if.no.acl.found", "true")]).start();
    let mut client = broker.client();
    for name in ["orders", "clicks"] {
        requests::create_topic(&mut client, name, 1);
        requests::produce(&mut client, name, 0, &Batch::of(["a"]));
    }
    // Then the rules: a resource with one is only for those whom a rule allows it.
    done(&broker, "add --allow-principal User:alice --producer --topic orders");
    assert_eq!((described(&broker, "orders"), described(&broker, "clicks")), (TOPIC_AUTHORIZATION_FAILED, 0));
    broker.wait_for_log("Principal = User:ANONYMOUS is Denied operation = DESCRIBE from host = 127.0.0.1 on resource = Topic:LITERAL:orders");
    let rules = done(&broker, "list --principal User:alice");
    assert_eq!(rules.lines().count(), 4, "{rules}");
    done(&broker, "add --allow-principal User:ANONYMOUS --allow-host 127.0.0.1 --operation read --topic orders");
    assert_eq!(described(&broker, "orders"), 0);
    assert_eq!(requests::read_all(&mut client, "orders", 0).len(), 1);
    done(&broker, "add --deny-principal User:* --deny-host 127.0.0.1 --topic ord --resource-pattern-type prefixed");
    assert_eq!(described(&broker, "orders"), TOPIC_AUTHORIZATION_FAILED);
    done(&broker, "remove --yes --deny-principal User:* --deny-host 127.0.0.1 --topic ord --resource-pattern-type any");
    assert_eq!(described(&broker, "orders"), 0);

    // Last: a resource without a rule is closed too.
    assert!(broker.stop().success());
    broker.start_again_with(judging(data.path(), &[("super.users", "User:admin")]));
    assert_eq!((described(&broker, "orders"), described(&broker, "clicks")), (0, TOPIC_AUTHORIZATION_FAILED));
    let (succeeded, printed) = acl(&broker, "list");
    assert!(!succeeded && printed.contains("CLUSTER_AUTHORIZATION_FAILED"), "{printed}");

    // The rules do not bind a super user.
    assert!(broker.stop().success());
    broker.start_again_with(judging(data.path(), &[("super.users", "User:admin;User:ANONYMOUS")]));
    assert_eq!((described(&broker, "orders"), described(&broker, "clicks")), (0, 0));
    assert_eq!(done(&broker, "remove --force --topic orders --resource-pattern-type match").lines().count(), 4);
    assert_eq!(done(&broker, "list").lines().count(), 1, "only the headings are left");
}

#[test]
fn a_rule_is_for_whom_it_names_once_he_has_logged_in() {
    let broker = sasl::start(&[("authorizer.class.name", STANDARD), ("super.users", "User:ANONYMOUS;User:admin")]);
    for name in ["clicks", "orders"] {
        requests::create_topic(&mut broker.client(), name, 1);
    }
    done(&broker, "add --allow-principal User:alice --consumer --topic orders --group billing");
    let seen_by =
        |user, secret| seen(&mut sasl::enter(&broker, &sasl::password(Mechanism::Plain, user, secret)).unwrap());
    assert_eq!(seen_by("alice", "auch geheim"), ["orders"]);
    assert_eq!(seen_by("admin", "geheim"), ["clicks", "orders"]);
}

#[test]
fn a_rule_is_for_whom_a_certificate_names() {
    let (files, authority) = (Files::new(), Authority::new("test"));
    let judged =
        [("authorizer.class.name", STANDARD), ("super.users", "User:ANONYMOUS"), ("ssl.client.auth", "required")];
    let broker = with_certificate(&files, &authority, &judged);
    for name in ["clicks", "orders"] {
        requests::create_topic(&mut broker.client(), name, 1);
    }
    done(&broker, "add --allow-principal User:CN=alice --operation read --topic orders");
    let seen_by =
        |name| seen(&mut over_tls(address_of(&broker, "SSL"), authority.client(Some(&authority.issue(name)))));
    assert_eq!(seen_by("alice"), ["orders"]);
    assert_eq!(seen_by("bob"), [""; 0]);
}

#[test]
fn the_audit_log_names_what_an_administrator_changed_and_no_secret() {
    let broker = sasl::start(&[("authorizer.class.name", STANDARD), ("super.users", "User:ANONYMOUS")]);
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    for (kind, name, key) in [(2, "orders", "retention.ms"), (4, "", "log.retention.ms")] {
        let request = requests::alter_request(kind, name, key, 0, Some("987654321"));
        assert_eq!(requests::alter(&mut client, &request).0, 0);
    }
    broker.wait_for_log(
        "User:ANONYMOUS is Allowed operation = ALTER_CONFIGS from host = 127.0.0.1 on resource = Topic:LITERAL:orders",
    );
    done(&broker, "add --allow-principal User:bob --operation read --topic orders");
    done(&broker, "remove --yes --allow-principal User:bob --operation read --topic orders");
    quota(&broker, &["set", "--user", "bob", "producer_byte_rate=1000"]);
    quota(&broker, &["remove", "--user", "bob", "producer_byte_rate"]);
    assert!(user(&broker, &["add", "bob"], "streng geheim\n").status.success());
    assert!(user(&broker, &["remove", "bob"], "").status.success());
    let rule = "ACL ALLOW READ on TOPIC:LITERAL:orders for User:bob from host *";
    for change in [
        "set log.retention.ms of all brokers",
        &format!("created {rule}"),
        &format!("removed {rule}"),
        "set producer_byte_rate of ClientQuotaEntity(entries={user=bob})",
        "removed producer_byte_rate of ClientQuotaEntity(entries={user=bob})",
        "set SCRAM-SHA-256 credential of user bob",
        "removed SCRAM-SHA-512 credential of user bob",
    ] {
        broker.wait_for_log(&format!("Principal = User:ANONYMOUS from host = 127.0.0.1 {change}\n"));
    }
    assert!(!broker.said().contains("geheim"), "{}", broker.said());
}

#[test]
fn a_locked_cluster_goes_on_by_itself_and_refuses_who_may_not_change_it() {
    let mut cluster = sasl::nodes("PLAIN", sasl::USERS)
        .set("authorizer.class.name", STANDARD)
        .set("super.users", "User:admin")
        .set("allow.everyone.if.no.acl.found", true)
        .start();
    cluster.create_topic("t", 1, 3, &[("min.insync.replicas", "3")]);
    // With its first rule the cluster is closed to everybody else but its nodes, who are above the rules.
    cluster.jackdaw(&["acl", "add", "--allow-principal", "User:auditor", "--operation", "describe", "--cluster"]);
    let refused = cluster.try_jackdaw(&["acl", "add", "--allow-principal", "User:eve", "--topic", "t"]).unwrap_err();
    assert!(refused.contains("CLUSTER_AUTHORIZATION_FAILED"), "{refused}");
    cluster.kill(1);
    cluster.start_node(1);
    cluster.wait_isr("t", 0, &[1, 2, 3]);
    cluster.produce("t", 0, &Batch::of(["v"]));
}

#[test]
fn rules_are_refused_where_nobody_would_judge_by_them() {
    let broker = Broker::start();
    let (succeeded, printed) = acl(&broker, "add --allow-principal User:alice --topic orders");
    assert!(!succeeded && printed.contains("SECURITY_DISABLED"), "{printed}");
}

#[test]
fn a_cluster_with_acls_starts_without_an_authorizer_only_if_a_setting_allows_it() {
    let data = TempDir::new().unwrap();
    let secured = || judging(data.path(), &[("super.users", "User:ANONYMOUS")]);
    let open = || Options::new().data_dir(data.path());
    let mut broker = secured().start();
    done(&broker, "add --allow-principal User:alice --operation read --topic orders");
    assert!(broker.stop().success());

    let error = String::from_utf8(open().set("authoriser.class.name", STANDARD).refused().stderr).unwrap();
    assert!(error.contains("the cluster has ACLs") && error.contains("authorizer.required=false"), "{error}");
    broker.start_again_with(open().set("authorizer.required", false));
    requests::create_topic(&mut broker.client(), "orders", 1);
    assert!(broker.stop().success());

    broker.start_again_with(secured());
    done(&broker, "remove --yes --topic orders");
    assert!(broker.stop().success());
    broker.start_again_with(open());
    assert_eq!(described(&broker, "orders"), 0);
}

#[test]
fn a_new_broker_without_an_authorizer_does_not_join_a_cluster_with_acls() {
    let nodes = ClusterOptions::nodes(1).and_brokers(1).set_of(1, "authorizer.class.name", STANDARD);
    let mut cluster = nodes.set_of(1, "super.users", "User:ANONYMOUS").prepare();
    cluster.start_node(1);
    cluster.jackdaw(&["acl", "add", "--allow-principal", "User:alice", "--operation", "read", "--topic", "orders"]);
    let error = cluster.refused(2);
    assert!(error.contains("the cluster has ACLs"), "{error}");
}

#[test]
fn an_acl_for_a_subnet_applies_to_its_addresses_and_to_no_others() {
    let data = TempDir::new().unwrap();
    let mut broker = judging(data.path(), &[("allow.everyone.if.no.acl.found", "true")]).start();
    requests::create_topic(&mut broker.client(), "orders", 1);
    for (entry, expected) in [
        ("--allow-principal User:* --allow-host 10.0.0.0/8", TOPIC_AUTHORIZATION_FAILED),
        ("--allow-principal User:* --allow-host 127.0.0.0/8", 0),
        ("--deny-principal User:* --deny-host 127.0.0.128/25 --deny-host ::/0", 0),
        ("--deny-principal User:* --deny-host 127.0.0.0/25", TOPIC_AUTHORIZATION_FAILED),
    ] {
        done(&broker, &format!("add {entry} --topic orders"));
        assert_eq!(described(&broker, "orders"), expected, "{entry}");
    }
    assert!(broker.stop().success());
    broker.start_again();
    assert_eq!(described(&broker, "orders"), TOPIC_AUTHORIZATION_FAILED);
    done(&broker, "remove --yes --deny-principal User:* --deny-host 127.0.0.0/25 --topic orders");
    assert_eq!(described(&broker, "orders"), 0);
}

#[test]
fn subnets_are_declared_and_copied_but_a_malformed_one_is_rejected() {
    let start = || Options::new().set("authorizer.class.name", STANDARD).set("super.users", "User:ANONYMOUS").start();
    let source = start();
    let jackdaw = |broker: &Broker, words: &str, input: &str| {
        commands::run(Command::new(binary()).args(words.split(' ')).args(["-b", &broker.address().to_string()]), input)
    };
    let user = |host: &str| {
        format!(
            "{{apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, metadata: {{name: shop}}, spec: {{authorization: {{type: simple, \
             acls: [{{resource: {{type: topic, name: t}}, operations: [Read], type: deny, host: '{host}'}}]}}}}}}"
        )
    };
    let malformed = "is not a subnet in CIDR notation";
    assert!(jackdaw(&source, "apply -", &user("10.0.0.0/33")).err.contains(malformed));
    let denial = "--deny-principal User:shop --deny-host 10.0.0.0/33 --topic t";
    assert!(acl(&source, &format!("add {denial}")).1.contains(malformed));
    // Kafka's tool sends the host unchecked.
    let mut kafka_acls = Command::new(binary());
    kafka_acls.args(["kafka-acls", "--bootstrap-server", &source.address().to_string(), "--add"]);
    commands::run(kafka_acls.args(denial.split(' ')), "").expect(1);
    assert!(!done(&source, "list").contains("10.0.0.0"));

    let warnings = jackdaw(&source, "apply -", &user("10.0.0.0/8")).expect(0).err;
    assert!(!warnings.contains("may match no client"), "{warnings}");
    requests::create_topic(&mut source.client(), "t", 1);
    let target = start();
    jackdaw(&target, &format!("mirror create old --from {} --topics t", source.address()), "").expect(0);
    jackdaw(&target, "mirror copy-acls old --yes", "").expect(0);
    assert!(done(&target, "list").contains("10.0.0.0/8"));
}
