//! DescribeClients and DescribeNode, the APIs that only Jackdaw's own tools use.

use jackdaw_protocol::messages::{DescribeClientsRequest, DescribeClientsResponse, DescribeNodeRequest};
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::create_acls_request::AclCreation;
use jackdaw_test_support::messages::{ApiVersionsRequest, CreateAclsRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client, Options, wire};

use crate::client;

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const PRODUCE: i16 = 0;
const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
const CLUSTER_AUTHORIZATION_FAILED: i16 = 31;

fn hello(software: &str) -> ApiVersionsRequest {
    ApiVersionsRequest::default().with_client_software_name(text(software)).with_client_software_version(text("1.2"))
}

fn own_keys(client: &mut Client, software: &str) -> Vec<i16> {
    client.call(4, &hello(software)).api_keys.iter().map(|api| api.api_key).filter(|key| *key > 1_000).collect()
}

#[test]
fn only_our_own_tools_are_offered_the_monitoring_apis() {
    assert_eq!(
        own_keys(&mut client(), "jackdaw"),
        [20_000, 20_001, 20_002, 20_003, 20_006, 20_007, 20_008, 20_009, 20_010]
    );
    assert_eq!(own_keys(&mut client(), "librdkafka"), [0; 0]);
}

#[test]
fn connections_are_listed_with_their_software_and_traffic_the_busiest_first() {
    let broker = Broker::start();
    let (mut busy, mut admin) = (broker.client(), broker.client());
    let (request, mut bytes_out) = (wire::encode(4, 1, &hello("busy")), 0);
    for _ in 0..50 {
        busy.send_frame(&request);
        bytes_out += 4 + busy.recv_frame().len() as i64;
    }
    // The broker counts a response after it has written it.
    let mut response = DescribeClientsResponse::default();
    broker.wait_for("all responses to be counted", || {
        response = admin.call(0, &DescribeClientsRequest::default());
        response.connections.iter().any(|connection| connection.bytes_out == bytes_out)
    });
    let (first, own) = (&response.connections[0], response.connections.last().unwrap());
    assert_eq!((&*first.principal, &*first.client_id, &*first.host), ("User:ANONYMOUS", "test", "127.0.0.1"));
    assert_eq!((first.software_name.as_deref(), first.software_version.as_deref()), (Some("busy"), Some("1.2")));
    assert_eq!((first.requests, first.bytes_in, first.is_node), (50, 50 * (4 + request.len() as i64), false));
    assert!(first.requests_per_second > 1.0 && first.bytes_out_per_second > first.bytes_in_per_second, "{first:?}");
    assert_eq!((&own.software_name, response.omitted_connections, response.findings.len()), (&None, 0, 0));

    let limited = admin.call(0, &DescribeClientsRequest::default().with_max_connections(1));
    assert_eq!((limited.connections.len(), limited.connections[0].connection_id), (1, first.connection_id));
    assert!(limited.omitted_connections >= 1);
    drop(busy);
    broker.wait_for("the closed connection to leave the list", || {
        let open = admin.call(0, &DescribeClientsRequest::default()).connections;
        open.iter().all(|connection| connection.connection_id != first.connection_id)
    });
}

#[test]
fn a_node_reports_its_process_its_traffic_by_topic_and_its_requests() {
    let broker = Broker::start();
    let mut client = broker.client();
    ["idle", "small", "large"].into_iter().for_each(|name| requests::create_topic(&mut client, name, 1));
    let (small, large) = (Batch::of(["a"]), Batch::of(["a", "b", "c"]));
    requests::produce(&mut client, "small", 0, &small);
    requests::produce(&mut client, "large", 0, &large);
    requests::produce_bytes(&mut client, "large", 7, small.bytes());
    requests::fetch(&mut client, "large", 0, 0);
    let (small, large) = (small.bytes().len() as i64, large.bytes().len() as i64);

    let node = client.call(0, &DescribeNodeRequest::default());
    let release = node.version.split('+').next().unwrap();
    assert_eq!((node.error_code, release, node.is_broker), (0, env!("CARGO_PKG_VERSION"), true));
    assert!(0 < node.open_descriptors && node.open_descriptors < node.max_descriptors, "{node:?}");
    assert!(0 < node.resident_memory_bytes && node.resident_memory_bytes < node.total_memory_bytes, "{node:?}");
    assert_eq!((node.bytes_in, node.bytes_out, node.messages_in), (small + large, large, 4));
    let topics: Vec<_> =
        node.topics.iter().map(|it| (it.name.as_str(), it.bytes_in, it.bytes_out, it.messages_in)).collect();
    assert_eq!(topics, [("large", large, large, 3), ("small", small, 0, 1)]);
    let produce = node.apis.iter().find(|api| api.api_key == PRODUCE).unwrap();
    assert_eq!((&*produce.name, produce.requests, produce.latency_buckets.iter().sum()), ("Produce", 3, 3_i64));
    assert_eq!(produce.latency_buckets.len(), node.latency_bounds_us.len() + 1);
    assert_eq!((produce.errors[0].error_code, produce.errors[0].count), (UNKNOWN_TOPIC_OR_PARTITION, 1));

    let limited = client.call(0, &DescribeNodeRequest::default().with_max_topics(1));
    assert_eq!((limited.topics[0].name.as_str(), limited.omitted_topics), ("large", 1));
}

#[test]
fn both_apis_need_permission_to_describe_the_cluster() {
    let broker = Options::new().set("authorizer.class.name", AUTHORIZER).start();
    let clients = broker.client().call(0, &DescribeClientsRequest::default());
    assert_eq!((clients.error_code, clients.connections.len()), (CLUSTER_AUTHORIZATION_FAILED, 0));
    let node = broker.client().call(0, &DescribeNodeRequest::default());
    assert_eq!((node.error_code, node.apis.len()), (CLUSTER_AUTHORIZATION_FAILED, 0));
}

#[test]
fn a_topic_that_the_principal_may_not_describe_is_not_named() {
    const TOPIC: i8 = 2;
    const LITERAL: i8 = 3;
    const ALL: i8 = 2;
    const DENY: i8 = 2;
    let options = Options::new().set("authorizer.class.name", AUTHORIZER);
    let broker = options.set("allow.everyone.if.no.acl.found", true).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "secret", 1);
    let produce = requests::produce_request("secret", 0, 0, Batch::of(["a"]).bytes());
    let findings = |client: &mut Client| client.call(0, &DescribeClientsRequest::default()).findings;
    broker.wait_for("a finding of tiny batches", || {
        (0..1_000).for_each(|_| _ = client.send(7, &produce));
        !findings(&mut client).is_empty()
    });
    assert_eq!(findings(&mut client)[0].topic.as_deref(), Some("secret"));

    let acl = AclCreation::default().with_resource_type(TOPIC).with_resource_name(text("secret"));
    let acl = acl.with_resource_pattern_type(LITERAL).with_principal(text("User:*")).with_host(text("*"));
    let acl = acl.with_operation(ALL).with_permission_type(DENY);
    assert_eq!(client.call(3, &CreateAclsRequest::default().with_creations(vec![acl])).results[0].error_code, 0);
    assert_eq!(findings(&mut client)[0].topic, None);
    let node = client.call(0, &DescribeNodeRequest::default());
    assert_eq!((node.topics.len(), node.omitted_topics, node.bytes_in > 0), (0, 0, true));
}
