//! Quotas as clients meet them: the answer comes, with the time to wait, and the connection is not read meanwhile.

use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{Broker, Options, binary};
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::messages::{
    DescribeClientQuotasRequest, DescribeClusterRequest, FindCoordinatorRequest, ListGroupsRequest, MetadataRequest,
};
use jackdaw_test_support::{Client, ClusterOptions, requests};

const QUOTA_EXCEEDED: i16 = 89;

/// Two windows of a second: the quota of one may be used at once.
fn broker() -> Broker {
    let broker = Options::new().set("quota.window.num", 2).set("controller.quota.window.num", 1).start();
    requests::create_topic(&mut broker.client(), "t", 1);
    broker
}

fn try_quota(broker: &Broker, arguments: &[&str]) -> Result<String, String> {
    let address = broker.address().to_string();
    let output = Command::new(binary()).arg("quota").args(arguments).args(["-b", &address]).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

#[track_caller]
pub(crate) fn quota(broker: &Broker, arguments: &[&str]) -> String {
    try_quota(broker, arguments).unwrap_or_else(|error| panic!("{arguments:?}: {error}"))
}

/// A batch with so many bytes of values.
fn batch(bytes: usize) -> Batch {
    Batch::of(["x".repeat(bytes)])
}

fn produce(client: &mut Client, version: i16, acks: i16, bytes: usize) -> i32 {
    let request = requests::produce_request("t", 0, acks, batch(bytes).bytes());
    let answer = client.call(version, &request);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    answer.throttle_time_ms
}

#[test]
fn a_producer_above_its_quota_is_answered_and_then_not_read_for_the_time_it_is_told() {
    let broker = broker();
    assert_eq!(produce(&mut broker.client(), 9, -1, 500_000), 0, "there is no quota yet");
    quota(&broker, &["set", "--client-id", "test", "producer_byte_rate=100KB"]);
    let (mut client, begun) = (broker.client(), Instant::now());
    let throttle_ms = produce(&mut client, 9, -1, 150_000);
    assert!((500..510).contains(&throttle_ms), "{throttle_ms}");
    client.call(12, &MetadataRequest::default());
    let waited = begun.elapsed();
    assert!(waited >= Duration::from_millis(throttle_ms as u64), "answered after {waited:?}, not {throttle_ms} ms");
    // In every version, and whether or not the disk is waited for.
    for (version, acks) in [(12, 1), (3, -1)] {
        assert!(produce(&mut broker.client(), version, acks, 250_000) > 0);
    }
    let misspelt = try_quota(&broker, &["remove", "--client-id", "test", "producer_byte_rat"]).unwrap_err();
    assert!(misspelt.contains("client-id test has no quota producer_byte_rat: nothing was removed"), "{misspelt}");
    assert!(quota(&broker, &["remove", "--client-id", "test"]).contains("removed producer_byte_rate"));
    assert_eq!(produce(&mut broker.client(), 9, -1, 500_000), 0);
}

#[test]
fn a_consumer_above_its_quota_gets_nothing_until_its_time_has_come_and_keeps_its_session() {
    let broker = broker();
    for _ in 0..2 {
        produce(&mut broker.client(), 9, -1, 60_000);
    }
    quota(&broker, &["set", "--default-user", "consumer_byte_rate=50KB"]);
    let mut client = broker.client();
    let fetch = |offset, session_id, epoch| {
        let request = requests::fetch_request("t", 0, offset, 0, 0);
        request.with_session_id(session_id).with_session_epoch(epoch)
    };
    let first = client.call(requests::FETCH, &fetch(0, 0, 0));
    assert!(!requests::fetched(&first).is_empty() && first.throttle_time_ms == 0 && first.session_id != 0);
    let second = client.call(requests::FETCH, &fetch(1, first.session_id, 1));
    assert!(second.throttle_time_ms > 0, "{second:?}");
    assert_eq!((second.error_code, second.session_id, second.responses.len()), (0, first.session_id, 0));
    let mut epoch = 2;
    let third = loop {
        let answer = client.call(requests::FETCH, &fetch(1, first.session_id, epoch));
        assert_eq!(answer.error_code, 0);
        if answer.throttle_time_ms == 0 {
            break answer;
        }
        epoch += 1;
    };
    assert!(!requests::fetched(&third).is_empty());
}

#[test]
fn too_many_new_partitions_are_refused_where_the_client_knows_the_error() {
    let broker = broker();
    quota(&broker, &["set", "--user", "ANONYMOUS", "controller_mutation_rate=0.1"]);
    let create = |version, name: &str| {
        // One that has to wait holds up no other.
        let answer = broker.client().call(version, &requests::create_request(name, 6, &[]));
        (answer.topics[0].error_code, answer.throttle_time_ms > 0)
    };
    assert_eq!(create(7, "first"), (0, false));
    assert_eq!(create(7, "second"), (QUOTA_EXCEEDED, true));
    assert_eq!(create(5, "second"), (0, true));
    assert_eq!(create(7, "first"), (36, false), "what is refused anyway costs nothing");
}

#[test]
fn who_takes_more_of_the_threads_than_he_may_waits_a_window_at_most() {
    let broker = broker();
    quota(&broker, &["set", "--user", "ANONYMOUS", "--client-id", "test", "request_percentage=0.001"]);
    let mut client = broker.client();
    let throttled = std::iter::repeat_with(|| client.call(12, &MetadataRequest::default()).throttle_time_ms);
    let throttle_ms = throttled.take(1_000).find(|ms| *ms > 0).expect("a throttle time");
    assert!(throttle_ms <= 1_000, "{throttle_ms}");
}

#[test]
fn a_client_whose_answers_have_no_place_for_a_throttle_time_waits_all_the_same() {
    let broker = broker();
    quota(&broker, &["set", "--default-user", "request_percentage=0.001"]);
    let mut client = broker.client();
    let took = std::iter::repeat_with(|| {
        let begun = Instant::now();
        client.call(0, &ListGroupsRequest::default());
        begun.elapsed()
    });
    assert!(took.take(1_000).any(|took| took >= Duration::from_millis(500)), "nothing was held back");
}

#[test]
fn changes_of_topics_are_counted_whichever_broker_is_asked_and_those_that_nodes_need_are_free() {
    let cluster = ClusterOptions::nodes(3).set("controller.quota.window.num", 1).start();
    cluster.jackdaw(&["quota", "set", "--default-user", "controller_mutation_rate=0.1"]);
    let create = |node, name: &str| {
        let answer = cluster.client(node).call(7, &requests::create_request(name, 6, &[]));
        (answer.topics[0].error_code, answer.throttle_time_ms > 0)
    };
    assert_eq!(create(1, "first"), (0, false));
    for node in [1, 2, 3] {
        assert_eq!(create(node, "second"), (QUOTA_EXCEEDED, true), "node {node}");
    }
    // One of these two is not the controller, and has to ask it for the coordinators' topic.
    for (node, kind) in [(1, 0), (2, 1)] {
        let find = FindCoordinatorRequest::default().with_key(requests::text("mine")).with_key_type(kind);
        cluster
            .wait_for("a coordinator", |cluster| (cluster.client(node).call(3, &find).error_code == 0).then_some(()));
    }
}

#[test]
fn auto_created_topics_are_charged_to_the_client_on_every_broker() {
    let nodes = ClusterOptions::nodes(3).set("controller.quota.window.num", 1).set("auto.create.topics.enable", true);
    let cluster = nodes.set("num.partitions", 2).start();
    cluster.jackdaw(&["quota", "set", "--default-client-id", "controller_mutation_rate=0.001"]);
    let request = |names: &[String], may_create| {
        let topics = names.iter().map(|name| MetadataRequestTopic::default().with_name(Some(requests::topic(name))));
        MetadataRequest::default().with_topics(Some(topics.collect())).with_allow_auto_topic_creation(may_create)
    };
    let controller = cluster.controller();
    // The first topic uses up the quota. The controller creates topics before it responds, the other brokers afterwards.
    for (node, expected) in [(controller % 3 + 1, 1), (controller, 0)] {
        let names: Vec<String> = (0..5).map(|number| format!("t-{node}-{number}")).collect();
        let mut client = cluster.client(node);
        cluster.wait_for("the quota on this broker", |_| {
            client.call(1, &DescribeClientQuotasRequest::default()).entries.filter(|entries| !entries.is_empty())
        });
        client.call(12, &request(&names, true));
        // The topics of one request are created together.
        let created = cluster.wait_for("the first topic", |_| {
            let topics = client.call(12, &request(&names, false)).topics;
            Some(topics.iter().filter(|topic| topic.error_code == 0).count()).filter(|count| *count >= expected)
        });
        assert_eq!(created, expected, "node {node}");
    }
}

#[test]
fn admin_clients_on_the_controller_listener_have_quotas() {
    let cluster = ClusterOptions::nodes(3).set("controller.quota.window.num", 1).start();
    let quotas = ["controller_mutation_rate=0.001", "request_percentage=0.001"];
    cluster.jackdaw(&[&["quota", "set", "--client-id", "test"][..], &quotas].concat());
    let connect = || Client::connect(cluster.controller_address(cluster.controller()));
    let create = |name| connect().call(7, &requests::create_request(name, 6, &[])).topics[0].error_code;
    assert_eq!((create("first"), create("second")), (0, QUOTA_EXCEEDED));
    let mut client = connect();
    let describe = DescribeClusterRequest::default().with_endpoint_type(2);
    assert!((0..1_000).any(|_| client.call(1, &describe).throttle_time_ms > 0));
}

#[test]
fn connection_creation_rate_applies_on_the_inter_broker_listener() {
    let map = ("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT");
    let broker = crate::support::start(&["PLAINTEXT", "OTHER"], &[map, ("quota.window.num", "2")]);
    quota(&broker, &["set", "--default-ip", "connection_creation_rate=1"]);
    let is_served = |_| broker.client().try_call(12, &MetadataRequest::default(), Duration::from_secs(20)).is_some();
    assert!(!(0..30).all(is_served));
}

#[test]
fn an_address_that_connects_too_often_is_turned_away_for_a_while() {
    let broker = broker();
    quota(&broker, &["set", "--default-ip", "connection_creation_rate=1"]);
    let is_answered = |_: &i32| {
        let mut client = broker.client();
        client.try_call(12, &MetadataRequest::default(), Duration::from_secs(20)).is_some()
    };
    assert!((0..30).any(|connection| !is_answered(&connection)));
    assert!((0..30).any(|connection| is_answered(&connection)));
}

#[test]
fn connections_that_come_faster_than_the_broker_or_the_listener_may_take_them_wait() {
    for rate in ["max.connection.creation.rate", "listener.name.plaintext.max.connection.creation.rate"] {
        let broker = Options::new().set("quota.window.num", 2).set(rate, 5).start();
        let begun = Instant::now();
        for _ in 0..12 {
            broker.client().call(12, &MetadataRequest::default());
        }
        // Five may come at once.
        assert!(begun.elapsed() >= Duration::from_secs(1), "{rate}: all were taken within {:?}", begun.elapsed());
    }
}
