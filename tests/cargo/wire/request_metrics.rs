//! What a scrape shows after known requests.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::metadata_request::MetadataRequestTopic;
use jackdaw_test_support::messages::{ApiVersionsRequest, FetchRequest, HeartbeatRequest, MetadataRequest};
use jackdaw_test_support::requests::{self, FETCH, PRODUCE, fetch_request, produce_request};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::wire::{self, Quiet};
use jackdaw_test_support::{Broker, Client, Options};
use kafka_protocol::protocol::Request;

/// A broker of its own with the topic `t`, and a connection to it.
fn start(partitions: i32, configs: &[(&str, &str)]) -> (Broker, Client) {
    let broker = Options::new().set(LISTENER.0, LISTENER.1).start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, "t", partitions, configs);
    (broker, client)
}

fn of_api(scrape: &Scrape, metric: &str, api: &str) -> usize {
    scrape.count(&format!("jackdaw_{metric}{{api=\"{api}\"}}"))
}

/// The labels and values of an API's errors.
fn errors<'a>(scrape: &'a Scrape, api: &str) -> Vec<&'a str> {
    let prefix = format!("jackdaw_request_errors_total{{api=\"{api}\",");
    scrape.0.lines().filter_map(|line| line.strip_prefix(&prefix)).collect()
}

fn framed<R: Request>(version: i16, request: &R) -> Vec<u8> {
    wire::framed(&wire::encode(version, 0, request)).to_vec()
}

#[test]
fn pipelined_requests_are_counted_one_by_one_with_their_bytes() {
    let (broker, mut client) = start(1, &[]);
    let batch = Batch::of(["a", "b", "c"]).bytes();
    let produces = [1, 0, -1, 1].map(|acks| framed(PRODUCE, &produce_request("t", 0, acks, batch.clone()))).concat();
    let fetch = framed(FETCH, &fetch_request("t", 0, 0, 0, 1));
    client.send_bytes(&[&produces[..], &fetch].concat());
    let sizes = [(); 4].map(|()| 4 + client.recv_frame().len());

    let scrape = Scrape::of(&broker.said());
    let metrics = ["requests_total", "request_duration_seconds_count", "request_bytes_total", "response_bytes_total"];
    let counts = |api| metrics.map(|metric| of_api(&scrape, metric, api));
    assert_eq!(counts("Produce"), [4, 4, produces.len(), sizes[..3].iter().sum()]);
    assert_eq!(counts("Fetch"), [1, 1, fetch.len(), sizes[3]]);
    assert_eq!(errors(&scrape, "Produce"), [""; 0]);
    let metrics =
        ["totalproducerequests", "messagesin", "bytesin", "totalfetchrequests", "bytesout", "replicationbytesout"];
    assert_eq!(metrics.map(|metric| scrape.of_topic(metric, "t")), [4, 12, 4 * batch.len(), 1, 4 * batch.len(), 0]);
}

#[test]
fn errors_are_counted_by_api_and_code_and_only_real_failures_by_topic() {
    let (broker, mut client) = start(40, &[("max.message.bytes", "200")]);
    requests::produce_bytes(&mut client, "t", 0, Batch::of(["x".repeat(300)]).bytes());
    requests::produce_bytes(&mut client, "t", 99, Batch::of(["x"]).bytes());
    let mut fetch = fetch_request("t", 0, 7, 0, 1);
    fetch.topics[0].partitions.push(requests::fetch_partition(1, 7));
    client.call(FETCH, &fetch);
    client.call(FETCH, &fetch_request("t", 0, 0, 0, 1).with_session_id(7).with_session_epoch(1));
    client.call(4, &HeartbeatRequest::default());
    client.call(7, &requests::create_request("t", 1, &[]));
    // With the 40 partitions of `t`, the response is copied from cached encodings.
    for names in [&["missing"][..], &["missing", "t"]] {
        let topics = names.iter().map(|name| MetadataRequestTopic::default().with_name(Some(requests::topic(name))));
        let request = MetadataRequest::default().with_topics(Some(topics.collect()));
        client.call(12, &request.with_allow_auto_topic_creation(false));
    }
    client.send_frame(&wire::header(ApiVersionsRequest::KEY, 99, 0, 2));
    client.recv_frame();

    let scrape = Scrape::of(&broker.said());
    assert_eq!(
        errors(&scrape, "Produce"),
        [r#"code="3",error="UNKNOWN_TOPIC_OR_PARTITION"} 1"#, r#"code="10",error="MESSAGE_TOO_LARGE"} 1"#]
    );
    assert_eq!(
        errors(&scrape, "Fetch"),
        [r#"code="1",error="OFFSET_OUT_OF_RANGE"} 2"#, r#"code="70",error="FETCH_SESSION_ID_NOT_FOUND"} 1"#]
    );
    assert_eq!(errors(&scrape, "Heartbeat"), [r#"code="24",error="INVALID_GROUP_ID"} 1"#]);
    assert_eq!(errors(&scrape, "CreateTopics"), [r#"code="36",error="TOPIC_ALREADY_EXISTS"} 1"#]);
    assert_eq!(errors(&scrape, "Metadata"), [r#"code="3",error="UNKNOWN_TOPIC_OR_PARTITION"} 2"#]);
    assert_eq!(errors(&scrape, "ApiVersions"), [r#"code="35",error="UNSUPPORTED_VERSION"} 1"#]);
    let metrics =
        ["totalproducerequests", "failedproducerequests", "bytesin", "totalfetchrequests", "failedfetchrequests"];
    assert_eq!(metrics.map(|metric| scrape.of_topic(metric, "t")), [1, 1, 0, 2, 0]);
}

#[test]
fn a_waiting_fetch_ends_with_its_response_and_its_wait_counts_for_no_other_api() {
    let (broker, mut client) = start(1, &[]);
    let fetch = client.send(FETCH, &fetch_request("t", 0, 0, 60_000, 1));
    client.send(4, &HeartbeatRequest::default());
    assert_eq!(client.quiet(), Quiet::Open);
    let ended =
        |scrape: &Scrape, api: &str| scrape.get(&format!("jackdaw_request_duration_seconds_count{{api=\"{api}\"}}"));
    broker.wait_for("the Heartbeat's end", || ended(&Scrape::of(&broker.said()), "Heartbeat") == Some(1.0));
    let scrape = Scrape::of(&broker.said());
    assert_eq!((of_api(&scrape, "requests_total", "Fetch"), ended(&scrape, "Fetch")), (1, Some(0.0)));

    requests::produce(&mut broker.client(), "t", 0, &Batch::of(["wakes"]));
    client.recv::<FetchRequest>(FETCH, fetch);
    let scrape = Scrape::of(&broker.said());
    let seconds = |api| scrape.get(&format!("jackdaw_request_duration_seconds_sum{{api=\"{api}\"}}")).unwrap();
    assert_eq!(ended(&scrape, "Fetch"), Some(1.0));
    assert!(seconds("Fetch") > seconds("Heartbeat"), "{}", scrape.0);
}

#[test]
fn a_deleted_topic_loses_its_series_and_the_total_keeps_its_traffic() {
    let (broker, mut client) = start(2, &[]);
    requests::produce(&mut client, "t", 0, &Batch::of(["a"]));
    requests::produce(&mut client, "t", 1, &Batch::of(["b", "c"]));
    assert_eq!(Scrape::of(&broker.said()).of_topic("messagesin", "t"), 3);
    requests::delete_topic(&mut client, "t");
    let scrape = Scrape::of(&broker.said());
    assert!(!scrape.0.contains("messagesin_total{topic=\"t\"}"), "{}", scrape.0);
    assert_eq!(scrape.count("kafka_server_brokertopicmetrics_messagesin_total"), 3);
    requests::create_topic(&mut client, "t", 1);
    assert_eq!(Scrape::of(&broker.said()).of_topic("messagesin", "t"), 0);
}

#[test]
fn syncs_connections_and_idle_workers_are_reported() {
    let (broker, mut client) = start(1, &[]);
    let log_syncs = |scrape: &Scrape| -> usize {
        let series = scrape.0.lines().filter(|line| line.starts_with("jackdaw_log_sync_duration_seconds_count{"));
        series.map(|line| line.rsplit(' ').next().unwrap().parse::<usize>().unwrap()).sum()
    };
    let before = log_syncs(&Scrape::of(&broker.said()));
    for _ in 0..3 {
        client.call(PRODUCE, &produce_request("t", 0, -1, Batch::of(["durable"]).bytes()));
    }
    let scrape = Scrape::of(&broker.said());
    assert!(log_syncs(&scrape) >= before + 3, "{}", scrape.0);
    assert!(scrape.count("jackdaw_quorum_sync_duration_seconds_count") > 0);
    assert_eq!(scrape.count("kafka_server_socket_server_metrics_connection_count{listener=\"PLAINTEXT\"}"), 1);
    let idle = scrape.get("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent").unwrap();
    assert!(idle > 0.0 && idle <= 1.0, "{idle}");
}
