//! Alice fills a limit, and Bob continues. Each has all permissions on the names that begin with the user's name.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use jackdaw_test_support::messages::create_acls_request::AclCreation;
use jackdaw_test_support::messages::create_partitions_request::CreatePartitionsTopic;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::messages::share_fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use jackdaw_test_support::messages::*;
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client};

use crate::memory::settled_kib;
use crate::metadata_limits::{authenticate, with_authorizer};
use crate::state_limits::{POLICY_VIOLATION, accepted_until, set, start_capped};

const COORDINATOR_NOT_AVAILABLE: i16 = 15;
const NOT_ENOUGH_REPLICAS: i16 = 19;
const TOPIC_ALREADY_EXISTS: i16 = 36;
const SHARE_SESSION_LIMIT_REACHED: i16 = 133;
const USERS: [&str; 2] = ["alice", "bob"];

/// Returns a broker with a topic for each user, and their connections.
fn start(settings: &[(&str, &str)]) -> (Broker, [Client; 2]) {
    let users =
        "org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"secret\" user_bob=\"secret\";";
    let mut options = with_authorizer().set("sasl.enabled.mechanisms", "PLAIN").set("sasl.jaas.config", users);
    options = options.set("log.write.caching", true).set("transaction.state.log.num.partitions", 3);
    for listener in ["PLAINTEXT", "SASL_PLAINTEXT"] {
        options = options.argument("--listen").argument(format!("{listener}://127.0.0.1:0"));
    }
    let broker = start_capped(settings.iter().fold(options, |options, (key, value)| options.set(key, value)));
    let mut admin = broker.client();
    for user in USERS {
        let acl =
            AclCreation::default().with_resource_name(text(user)).with_resource_pattern_type(4).with_host(text("*"));
        let acl = acl.with_principal(text(&format!("User:{user}"))).with_operation(2).with_permission_type(3);
        // Topics, groups and transactional ids.
        let acls = [2, 3, 5].map(|resource| acl.clone().with_resource_type(resource));
        let created = admin.call(2, &CreateAclsRequest::default().with_creations(acls.to_vec()));
        assert!(created.results.iter().all(|result| result.error_code == 0));
        requests::create_topic(&mut admin, user, 1);
    }
    let clients = USERS.map(|user| authenticate(&broker, user));
    (broker, clients)
}

fn assert_log_names_alice(broker: &Broker, setting: &str) {
    let names_both = |line: &str| line.contains(setting) && line.contains("User:alice");
    broker.wait_for("a log line that names the principal", || broker.said().lines().any(names_both));
}

fn init(client: &mut Client, id: &str) -> i16 {
    let request = InitProducerIdRequest::default().with_transaction_timeout_ms(60_000);
    client.call(4, &request.with_transactional_id(Some(TransactionalId(text(id))))).error_code
}

fn begin(client: &mut Client, id: &str) -> Producer {
    Producer::begin(client, id, Protocol::Old, 600_000)
}

/// Opens a transaction with these partitions of Alice's topic.
fn add_partitions(client: &mut Client, number: usize, partitions: Vec<i32>) -> (Producer, i16) {
    let id = format!("alice-{number}");
    let producer = begin(client, &id);
    let topic = AddPartitionsToTxnTopic::default().with_name(requests::topic("alice")).with_partitions(partitions);
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(TransactionalId(text(&id)))
        .with_v3_and_below_producer_id(producer.identity.0.into())
        .with_v3_and_below_producer_epoch(producer.identity.1)
        .with_v3_and_below_topics(vec![topic]);
    (producer, client.call(3, &request).results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code)
}

#[test]
fn a_flood_of_transactional_ids_fails_only_its_principal() {
    let (broker, [mut alice, mut bob]) = start(&[("transaction.state.max.bytes", "65536")]);
    begin(&mut alice, "alice");
    accepted_until(POLICY_VIOLATION, 200, |number| init(&mut alice, &format!("alice-{number}")));
    (0..5).for_each(|number| assert_eq!(init(&mut bob, &format!("bob-{number}")), 0));
    let mut admitted = begin(&mut alice, "alice-0");
    assert_eq!((admitted.write(&mut alice, "alice", "value"), admitted.end(&mut alice, true)), (0, 0));
    assert_log_names_alice(&broker, "transaction.state.max.bytes");
}

#[test]
fn a_principal_evicts_only_its_own_transactional_ids_also_after_a_restart() {
    let (mut broker, [_, mut bob]) =
        start(&[("transaction.state.max.bytes", "65536"), ("transactional.id.eviction.idle.ms", "0")]);
    let mut idle = begin(&mut bob, "bob");
    assert_eq!((idle.write(&mut bob, "bob", "value"), idle.end(&mut bob, true)), (0, 0));
    for round in 0..2 {
        if round == 1 {
            broker.stop();
            broker.start_again();
        }
        let [mut alice, mut bob] = USERS.map(|user| authenticate(&broker, user));
        for number in 0..150 {
            assert_eq!(insist(|| init(&mut alice, &format!("alice-{round}-{number}")), |code| *code), 0);
        }
        assert_eq!(idle.end(&mut bob, true), 0, "a restored Flink job repeats its last commit");
        let ids = alice.call(0, &ListTransactionsRequest::default()).transaction_states;
        assert!(ids.len() > 80 && ids.iter().all(|it| it.transactional_id.starts_with(&format!("alice-{round}"))));
    }
}

#[test]
fn open_transactions_of_one_principal_leave_partitions_for_another() {
    let (broker, [mut alice, mut bob]) = start(&[("transaction.state.max.bytes", "65536")]);
    requests::add_partitions(&mut alice, "alice", 10);
    let (mut first, _) = add_partitions(&mut alice, 1_000, vec![0]);
    for count in [10, 1] {
        let mut codes =
            (0..50).map(|number| add_partitions(&mut alice, 50 * count as usize + number, (0..count).collect()).1);
        assert_eq!(codes.find(|code| *code != 0), Some(COORDINATOR_NOT_AVAILABLE));
    }
    assert_eq!(begin(&mut bob, "bob").write(&mut bob, "bob", "value"), 0);
    assert_eq!(first.end(&mut alice, true), 0);
    assert_log_names_alice(&broker, "transaction.state.max.bytes");
}

/// Checks that 30 requests retain less than `mib`, after a few that fill buffers and pools.
fn assert_retains_less_than(mib: usize, broker: &Broker, mut send: impl FnMut(usize)) {
    (0..4).for_each(&mut send);
    let before = settled_kib(broker);
    (4..34).for_each(send);
    broker.wait_for("the release of memory", || settled_kib(broker) < before + mib * 1024);
}

#[test]
fn a_partition_that_a_request_repeats_is_stored_once_in_its_transaction() {
    let (broker, [mut alice, _]) = start(&[]);
    assert_retains_less_than(15, &broker, |number| {
        assert_eq!(add_partitions(&mut alice, number, vec![0; 40_000]).1, 0)
    });
}

fn first_batch(producer_id: usize) -> Batch {
    Batch::of(["value"]).producer(producer_id as i64, 0, 0)
}

#[test]
fn a_flood_of_producers_does_not_block_the_busy_partition_of_another_principal() {
    // The limit holds 682 producers. With 20 logs, few are reserved for each.
    let (broker, [mut alice, mut bob]) = start(&[("producer.state.max.bytes", "349184")]);
    requests::add_partitions(&mut alice, "alice", 19);
    let produce =
        |client: &mut Client, topic, id| requests::produce_bytes(client, topic, 0, first_batch(id).bytes()).error_code;
    (0..10).for_each(|id| assert_eq!(produce(&mut bob, "bob", id), 0));
    accepted_until(NOT_ENOUGH_REPLICAS, 700, |id| produce(&mut alice, "alice", id));
    // A scan counts concurrent admissions twice, so the next one may find free capacity.
    let mut id = 1_000;
    broker.wait_for("a scan that finds the limit reached", || {
        id += 1;
        while id < 1_700 && produce(&mut alice, "alice", id) == 0 {
            id += 1;
        }
        broker.said().contains("rejecting new producers")
    });
    (10..20).for_each(|id| assert_eq!(produce(&mut bob, "bob", id), 0));
    assert_eq!(produce(&mut alice, "alice", 1_000), NOT_ENOUGH_REPLICAS);
    assert_log_names_alice(&broker, "producer.state.max.bytes");
}

#[test]
fn active_producers_above_the_limit_are_evicted_from_the_flooded_topic() {
    let (broker, [mut alice, mut bob]) = start(&[]);
    let offset = requests::produce(&mut bob, "bob", 0, &first_batch(0));
    for id in 1..300 {
        requests::produce(&mut alice, "alice", 0, &first_batch(id));
    }
    set(&mut broker.client(), "producer.state.max.bytes", 65_536);
    broker.wait_for_log("evicted active producers");
    assert_eq!(requests::produce(&mut bob, "bob", 0, &first_batch(0)), offset, "a retry is written twice");
}

fn share_fetch(group: &str, member: usize) -> ShareFetchRequest {
    ShareFetchRequest::default()
        .with_group_id(Some(GroupId(text(group))))
        .with_member_id(Some(text(&member.to_string())))
}

#[test]
fn one_principal_cannot_take_all_share_sessions() {
    let (broker, [mut alice, mut bob]) =
        start(&[("group.share.max.size", "10"), ("group.share.max.share.sessions", "45")]);
    accepted_until(SHARE_SESSION_LIMIT_REACHED, 50, |member| alice.call(1, &share_fetch("alice", member)).error_code);
    (0..4).for_each(|member| assert_eq!(bob.call(1, &share_fetch("bob", member)).error_code, 0));
    assert_eq!(alice.call(1, &share_fetch("alice", 0)).error_code, 0, "an admitted session can be reopened");
    assert_log_names_alice(&broker, "group.share.max.share.sessions");
}

#[test]
fn a_share_session_releases_the_memory_of_forgotten_partitions() {
    let (broker, [mut alice, _]) = start(&[]);
    let added = (0..8_000).map(|index| FetchPartition::default().with_partition_index(index));
    let added = vec![FetchTopic::default().with_partitions(added.collect())];
    let forgotten = vec![ForgottenTopic::default().with_partitions((0..8_000).collect())];
    assert_retains_less_than(14, &broker, |member| {
        let request = share_fetch("alice", member).with_topics(added.clone());
        assert_eq!(alice.call(1, &request.with_forgotten_topics_data(forgotten.clone())).error_code, 0);
    });
}

#[test]
fn a_consumer_without_a_free_fetch_session_still_reads() {
    let (_broker, [mut alice, mut bob]) = start(&[("max.incremental.fetch.session.cache.slots", "1")]);
    requests::produce(&mut bob, "bob", 0, &first_batch(0));
    let request = |topic| requests::fetch_request(topic, 0, 0, 0, 1).with_session_epoch(0);
    assert_ne!(alice.call(12, &request("alice")).session_id, 0);
    let response = bob.call(12, &request("bob"));
    assert!(response.session_id == 0 && !requests::fetched(&response).is_empty());
}

fn create(client: &mut Client, topic: &str, configs: &[(&str, &str)]) -> i16 {
    client.call(5, &requests::create_request(topic, 1, configs)).topics[0].error_code
}

#[test]
fn one_principal_cannot_create_all_partitions_by_any_api() {
    let (broker, [mut alice, mut bob]) = start(&[("max.partitions.per.broker", "28")]);
    accepted_until(POLICY_VIOLATION, 30, |number| create(&mut alice, &format!("alice-{number}"), &[]));
    let grown =
        CreatePartitionsTopic::default().with_name(requests::topic("alice")).with_count(2).with_assignments(None);
    let grown = alice.call(3, &CreatePartitionsRequest::default().with_topics(vec![grown]));
    assert_eq!(grown.results[0].error_code, POLICY_VIOLATION);
    let missing = MetadataRequestTopic::default().with_name(Some(requests::topic("alice-auto")));
    alice.call(12, &MetadataRequest::default().with_topics(Some(vec![missing])).with_allow_auto_topic_creation(true));
    assert_eq!(
        ["alice-auto", "alice"].map(|name| create(&mut alice, name, &[])),
        [POLICY_VIOLATION, TOPIC_ALREADY_EXISTS]
    );
    assert_eq!(["bob-1", "bob-2"].map(|name| create(&mut bob, name, &[])), [0, 0]);
    assert_eq!(create(&mut broker.client(), "last", &[]), 0, "an administrator has no share");
    assert_log_names_alice(&broker, "max.partitions.per.broker");
}

#[test]
fn one_principal_cannot_fill_the_configs_of_topics_or_groups() {
    const KEY: &str = "retention.hold.groups";
    let (broker, [mut alice, mut bob]) = start(&[("metadata.max.bytes.per.type", "65536")]);
    let long = "x".repeat(3_000);
    let alter = |client: &mut Client, resource, name: &str, key, value: &str| {
        requests::alter(client, &requests::alter_request(resource, name, key, 0, Some(value))).0
    };
    accepted_until(POLICY_VIOLATION, 30, |number| create(&mut alice, &format!("alice-{number}"), &[(KEY, &long)]));
    assert_eq!(alter(&mut alice, 2, "alice", KEY, &long), POLICY_VIOLATION);
    assert_eq!(alter(&mut bob, 2, "bob", KEY, &long), 0);
    assert_eq!(alter(&mut alice, 2, "alice-0", KEY, "short"), 0, "configs can shrink above the share");

    let set_group = |client: &mut Client, name: &str| alter(client, 32, name, "consumer.session.timeout.ms", "50000");
    accepted_until(POLICY_VIOLATION, 30, |number| set_group(&mut alice, &format!("alice-{number}{long}")));
    assert_eq!(set_group(&mut bob, &format!("bob{long}")), 0);
    assert_log_names_alice(&broker, "metadata.max.bytes.per.type");
}

#[test]
fn the_telemetry_of_one_principal_leaves_series_for_another() {
    let (broker, _) = start(&[LISTENER]);
    let subscribe = requests::alter_request(16, "all", "metrics", 0, Some("*"));
    assert_eq!(requests::alter(&mut broker.client(), &subscribe).0, 0);
    let field = |number: u8, content: &[u8]| [&[number << 3 | 2, content.len() as u8][..], content].concat();
    let point = field(5, &field(1, &[&[4 << 3 | 1][..], &1_f64.to_le_bytes()].concat()));
    let gauge =
        |number| field(1, &field(2, &field(2, &[field(1, format!("m{number}").as_bytes()), point.clone()].concat())));
    let push = PushTelemetryRequest::default().with_metrics((0..1_000).flat_map(gauge).collect());
    for user in ["alice"; 20].into_iter().chain(["bob"]) {
        let mut client = authenticate(&broker, user);
        let subscription = client.call(0, &GetTelemetrySubscriptionsRequest::default());
        let push = push.clone().with_client_instance_id(subscription.client_instance_id);
        assert_eq!(client.call(0, &push.with_subscription_id(subscription.subscription_id)).error_code, 0);
    }
    assert_eq!(Scrape::of(&broker.said()).0.matches(r#"principal="User:bob",name="m"#).count(), 1_000);
}
