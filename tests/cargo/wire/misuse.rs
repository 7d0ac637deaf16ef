//! Misuse detection, from the requests to the findings, the log and the metrics. The unit tests of `broker/src/clients`
//! have the thresholds, and `tests/misuse` has real clients.

use jackdaw_protocol::messages::DescribeClientsRequest;
use jackdaw_protocol::messages::describe_clients_response::MisuseFinding;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::{ApiVersionsRequest, ConsumerGroupHeartbeatRequest, GroupId, MetadataRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, Options};

/// A broker with the topic `orders`, and a connection to it.
fn start(partitions: i32) -> (Broker, Client) {
    let options = Options::new().set(LISTENER.0, LISTENER.1).set("offsets.topic.num.partitions", 1);
    let broker = options.set("write.caching", true).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", partitions);
    (broker, client)
}

fn findings(broker: &Broker) -> Vec<MisuseFinding> {
    broker.client().call(0, &DescribeClientsRequest::default().with_max_connections(0)).findings
}

/// Repeats `misuse` until the broker has a finding, which must be its only one.
fn finding_after(broker: &Broker, mut misuse: impl FnMut()) -> MisuseFinding {
    let mut found = Vec::new();
    broker.wait_for("a finding", || {
        misuse();
        found = findings(broker);
        !found.is_empty()
    });
    assert_eq!(found.len(), 1, "{found:?}");
    found.remove(0)
}

fn subject(finding: &MisuseFinding) -> (&str, Option<&str>, Option<&str>) {
    (&finding.kind, finding.topic.as_deref(), finding.group.as_deref())
}

#[test]
fn a_metadata_loop_is_a_finding_and_a_metric_and_is_logged_once() {
    let (broker, mut client) = start(1);
    let mut list = |times| (0..times).for_each(|_| drop(client.call(4, &MetadataRequest::default().with_topics(None))));
    list(150);
    assert_eq!(findings(&broker), []);
    let finding = finding_after(&broker, || list(450));
    assert_eq!((subject(&finding), &*finding.client_id), (("metadata-loop", None, None), "test"));
    assert!(finding.evidence.starts_with("200 Metadata requests for all topics in "), "{finding:?}");
    assert!(finding.first_seen_ms < finding.last_seen_ms, "{finding:?}");
    assert!((finding.last_seen_ms - jackdaw_test_support::batch::now_ms()).abs() < 60_000, "{finding:?}");
    broker.wait_for_log("client misuse");
    assert_eq!(broker.said().matches("client misuse").count(), 1);
    let scrape = Scrape::of(&broker.said());
    assert_eq!(scrape.count(r#"jackdaw_client_misuse_findings{kind="metadata-loop"}"#), 1);
    assert_eq!(scrape.count(r#"jackdaw_client_misuse_findings{kind="hot-key"}"#), 0);
    assert!(scrape.0.contains(r#"jackdaw_client_misuse{kind="metadata-loop",client_id="test","#), "{}", scrape.0);
}

#[test]
fn our_own_tools_may_list_all_topics_in_a_loop() {
    let (broker, _client) = start(1);
    let mut top = broker.client();
    let hello = ApiVersionsRequest::default().with_client_software_name(text("jackdaw"));
    assert_eq!(top.call(3, &hello.with_client_software_version(text("1"))).error_code, 0);
    (0..450).for_each(|_| drop(top.call(4, &MetadataRequest::default().with_topics(None))));
    assert_eq!(findings(&broker), []);
}

#[test]
fn a_connection_for_each_message_is_found() {
    let (broker, _client) = start(1);
    let send = || (0..50).for_each(|_| _ = requests::produce(&mut broker.client(), "orders", 0, &Batch::of(["a"])));
    assert_eq!(subject(&finding_after(&broker, send)), ("connection-per-message", None, None));
}

#[test]
fn a_request_for_each_record_is_found() {
    let (broker, mut client) = start(1);
    let request = requests::produce_request("orders", 0, 0, Batch::of(["a"]).bytes());
    let finding = finding_after(&broker, || (0..1_000).for_each(|_| _ = client.send(7, &request)));
    assert_eq!(subject(&finding), ("tiny-batches", Some("orders"), None));
}

#[test]
fn a_commit_for_each_record_of_a_backlog_is_found() {
    let (broker, mut client) = start(1);
    requests::produce(&mut client, "orders", 0, &Batch::of(vec!["a"; 5_000]));
    requests::coordinator(&mut client, "billing");
    let mut offsets = 0..;
    let commit = || {
        offsets
            .by_ref()
            .take(250)
            .for_each(|at| assert_eq!(requests::commit(&mut client, "billing", "orders", at, ""), 0))
    };
    assert_eq!(subject(&finding_after(&broker, commit)), ("commit-per-record", None, Some("billing")));
}

#[test]
fn a_fetch_size_below_the_batches_is_found_only_for_a_consumer_that_reads_them_all() {
    let (broker, mut client) = start(1);
    (0..110).for_each(|_| _ = requests::produce(&mut client, "orders", 0, &Batch::of([[0; 3_000]])));
    let mut fetch =
        |offset| drop(client.call(11, &requests::fetch_request("orders", 0, offset, 0, 1).with_max_bytes(1_000)));
    (0..110).rev().for_each(&mut fetch);
    assert_eq!(findings(&broker), []);
    let finding = finding_after(&broker, || (0..110).for_each(&mut fetch));
    assert_eq!(subject(&finding), ("small-fetch-size", Some("orders"), None));
    assert!(finding.measures.iter().any(|measure| (&*measure.name, measure.value) == ("fetch_bytes", 1_000)));
}

#[test]
fn a_member_that_keeps_joining_is_found_only_if_it_interrupts_another() {
    let (broker, mut client) = start(2);
    requests::coordinator(&mut client, "billing");
    let mut heartbeat = |member: &str, epoch| {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text("billing")))
            .with_member_id(text(member))
            .with_member_epoch(epoch)
            .with_rebalance_timeout_ms(10_000)
            .with_subscribed_topic_names(Some(vec![requests::topic("orders")]))
            .with_topic_partitions(Some(vec![]));
        assert_eq!(client.call(1, &request).error_code, 0);
    };
    let visits = || (0..20).flat_map(|_| [0, -1]);
    visits().for_each(|epoch| heartbeat("guest", epoch));
    assert_eq!(findings(&broker), []);
    heartbeat("steady", 0);
    let finding = finding_after(&broker, || visits().for_each(|epoch| heartbeat("guest", epoch)));
    assert_eq!(subject(&finding), ("endless-rebalances", None, Some("billing")));
}

#[test]
fn a_hot_key_is_found_and_its_bytes_are_not_revealed() {
    let (broker, mut client) = start(3);
    let batch = Batch::of(vec!["a"; 1_000]).key("secret");
    let finding = finding_after(&broker, || _ = requests::produce(&mut client, "orders", 2, &batch));
    assert_eq!(subject(&finding), ("hot-key", Some("orders"), None));
    assert!(finding.evidence.contains("(100 % of those sampled) went to partition 2"), "{finding:?}");
    assert!(!format!("{finding:?} {}", broker.said()).contains("secret"));
}
