//! The metrics that one broker reads at scrape time, and its health endpoints.

use std::io::Write;
use std::net::TcpStream;

use jackdaw_protocol::extensions::fields::{RECORD_TIMES, WANTS_RECORD_TIMES};
use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::messages::CreateAclsRequest;
use jackdaw_test_support::messages::create_acls_request::AclCreation;
use jackdaw_test_support::scrape::{self, LISTENER, Scrape};
use jackdaw_test_support::{Broker, Options, requests, transactions};

const HOUR_MS: i64 = 3_600_000;

fn options() -> Options {
    Options::new().set(LISTENER.0, LISTENER.1).set("offsets.topic.num.partitions", 1)
}

/// The first scrape in which a series has that value.
fn scrape_with(broker: &Broker, series: &str, value: f64) -> Scrape {
    let mut scrape = Scrape(String::new());
    broker.wait_for(&format!("{series} {value}"), || {
        scrape = Scrape::of(&broker.said());
        scrape.get(series) == Some(value)
    });
    scrape
}

#[test]
fn lag_in_seconds_is_the_age_of_the_oldest_unread_record() {
    let broker = options().start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    for hours in [3, 2, 1] {
        requests::produce(&mut client, "orders", 0, &Batch::of(["a", "b"]).timestamp(now_ms() - hours * HOUR_MS));
    }
    let group = "say \"hi\"";
    requests::coordinator(&mut client, group);
    let labels = r#"{consumergroup="say \"hi\"",topic="orders",partition="0"}"#;
    for (offset, records, hours) in [(0, 6.0, 3.0), (3, 3.0, 2.0), (6, 0.0, 0.0), (9, 0.0, 0.0)] {
        assert_eq!(requests::commit(&mut client, group, "orders", offset, ""), 0);
        let scrape = scrape_with(&broker, &format!("kafka_consumergroup_current_offset{labels}"), offset as f64);
        assert_eq!(scrape.get(&format!("kafka_consumergroup_lag{labels}")), Some(records));
        assert_eq!(scrape.all("kafka_consumergroup_lag_sum{"), [records]);
        let seconds = scrape.get(&format!("jackdaw_consumergroup_lag_seconds{labels}")).unwrap();
        assert_eq!((seconds / 3600.0).round(), hours, "at offset {offset}");
    }
    requests::delete_topic(&mut client, "orders");
    broker.wait_for("the series of the deleted topic to go", || !Scrape::of(&broker.said()).0.contains(labels));
}

#[test]
fn an_unread_transaction_marker_is_no_lag_in_seconds() {
    let broker = options().set(transactions::UNVERIFIED.0, transactions::UNVERIFIED.1).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    assert_eq!(transactions::write(&mut client, "orders", 7, 0, "a"), 0);
    assert_eq!(transactions::end(&mut client, "orders", 7, true), 0);
    requests::coordinator(&mut client, "g");
    assert_eq!(requests::commit(&mut client, "g", "orders", 1, ""), 0);
    let lag = r#"kafka_consumergroup_lag{consumergroup="g",topic="orders",partition="0"}"#;
    assert_eq!(scrape_with(&broker, lag, 1.0).all("jackdaw_consumergroup_lag_seconds{"), [0.0]);
    requests::produce(&mut client, "orders", 0, &Batch::of(["b"]).timestamp(now_ms() - HOUR_MS));
    assert!(scrape_with(&broker, lag, 2.0).all("jackdaw_consumergroup_lag_seconds{")[0] >= 3600.0);
}

#[test]
fn a_group_with_a_very_long_id_is_omitted_and_counted() {
    let broker = options().start();
    let (mut client, group) = (broker.client(), "g".repeat(256));
    requests::create_topic(&mut client, "orders", 1);
    requests::coordinator(&mut client, &group);
    assert_eq!(requests::commit(&mut client, &group, "orders", 0, ""), 0);
    let scrape = scrape_with(&broker, r#"jackdaw_metrics_omitted_series{metric="kafka_consumergroup_lag"}"#, 1.0);
    assert!(!scrape.0.contains(&group));
}

#[test]
fn list_offsets_returns_a_bounded_number_of_record_times_for_any_offsets() {
    let (mut client, name) = crate::with_topic("times");
    let time = now_ms() - HOUR_MS;
    requests::produce(&mut client, &name, 0, &Batch::of(["a"]).timestamp(time));
    let mut times = |offsets: &[i64]| {
        let mut request = requests::list_offsets_request(&name, 0, -1);
        request.topics[0].partitions[0].unknown_tagged_fields.extend([WANTS_RECORD_TIMES.encode(&offsets.to_vec())]);
        let response = client.call(6, &request);
        RECORD_TIMES.decode(&response.topics[0].partitions[0].unknown_tagged_fields[&RECORD_TIMES.tag]).unwrap()
    };
    assert_eq!(times(&[0, 1, i64::MIN, i64::MAX]), [time, i64::MAX, time, i64::MAX]);
    assert_eq!(times(&[1; 5_000]).len(), 2_000);
}

#[test]
fn record_times_need_cluster_action() {
    const CLUSTER: i8 = 4;
    const LITERAL: i8 = 3;
    const CLUSTER_ACTION: i8 = 9;
    const DENY: i8 = 2;
    let options =
        Options::new().set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let broker = options.set("allow.everyone.if.no.acl.found", true).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    let acl = AclCreation::default().with_resource_type(CLUSTER).with_resource_name(requests::text("kafka-cluster"));
    let acl = acl.with_resource_pattern_type(LITERAL).with_principal(requests::text("User:*"));
    let acl = acl.with_host(requests::text("*")).with_operation(CLUSTER_ACTION).with_permission_type(DENY);
    assert_eq!(client.call(3, &CreateAclsRequest::default().with_creations(vec![acl])).results[0].error_code, 0);
    let mut request = requests::list_offsets_request("orders", 0, -1);
    request.topics[0].partitions[0].unknown_tagged_fields.extend([WANTS_RECORD_TIMES.encode(&vec![0])]);
    let partition = client.call(6, &request).topics.remove(0).partitions.remove(0);
    assert_eq!((partition.error_code, partition.offset, partition.unknown_tagged_fields.len()), (0, 0, 0));
}

#[test]
fn idle_connections_do_not_delay_a_health_check() {
    let broker = options().start();
    let log = broker.said();
    let address = scrape::address(&log).unwrap();
    // More than the listener keeps open. Every other one sends half a request.
    let mut idle = Vec::new();
    for sent in ["", "GET /livez HT"].repeat(150) {
        let mut stream = TcpStream::connect(address).unwrap();
        stream.write_all(sent.as_bytes()).unwrap();
        stream.set_nonblocking(true).unwrap();
        idle.push(stream);
    }
    assert_eq!(scrape::get(address, "/livez").0, 200);
    // The oldest were evicted, and the check did not wait for the others to time out.
    let is_open =
        |stream: &TcpStream| stream.peek(&mut [0]).is_err_and(|it| it.kind() == std::io::ErrorKind::WouldBlock);
    assert!(!is_open(&idle[0]) && idle[45..].iter().all(is_open));
}

#[test]
fn a_scrape_opens_no_idle_log() {
    let mut broker = options().start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "idle", 3);
    requests::produce(&mut client, "idle", 0, &Batch::of(["a", "b"]));
    requests::coordinator(&mut client, "g");
    assert_eq!(requests::commit(&mut client, "g", "idle", 2, ""), 0);
    assert!(broker.stop().success());
    broker.start_again();
    let scrape = scrape_with(&broker, r#"kafka_consumergroup_lag{consumergroup="g",topic="idle",partition="0"}"#, 0.0);
    assert_eq!(scrape.all("kafka_topic_partition_current_offset{topic=\"idle\""), [2.0, 0.0, 0.0]);
    assert!(scrape.all("kafka_log_log_size{topic=\"idle\"")[0] > 0.0);
    let descriptors = std::fs::read_dir(format!("/proc/{}/fd", broker.pid())).unwrap();
    let files: Vec<_> = descriptors.filter_map(|entry| std::fs::read_link(entry.ok()?.path()).ok()).collect();
    assert!(!files.iter().any(|file| file.to_string_lossy().contains("/idle-")), "{files:?}");
}

#[test]
fn a_log_directory_that_cannot_be_opened_counts_as_offline() {
    let root = tempfile::tempdir().unwrap();
    let (good, bad) = (root.path().join("good"), root.path().join("bad"));
    let mut broker = options().data_dir(format!("{},{}", good.display(), bad.display()).as_ref()).start();
    assert!(broker.stop().success());
    std::fs::remove_dir_all(&bad).unwrap();
    std::fs::write(&bad, "not a directory").unwrap();
    broker.start_again();
    let scrape = scrape_with(&broker, "jackdaw_log_dirs_offline", 1.0);
    assert_eq!(scrape.get(&format!("jackdaw_log_dir_online{{dir=\"{}\"}}", bad.display())), Some(0.0));
    let (capacity, usable) =
        (scrape.all("jackdaw_log_dir_capacity_bytes{"), scrape.all("jackdaw_log_dir_usable_bytes{"));
    assert!(capacity.len() == 1 && usable.len() == 1 && usable[0] <= capacity[0], "{}", scrape.0);
}

#[test]
fn a_single_broker_is_live_and_ready_and_reports_its_process() {
    let broker = options().start();
    let (log, scrape) = (broker.said(), scrape_with(&broker, "jackdaw_ready", 1.0));
    let address = scrape::address(&log).unwrap();
    assert_eq!(scrape::get(address, "/livez"), (200, "live: running\n".to_owned()));
    let (status, reason) = scrape::get(address, "/readyz");
    assert!(status == 200 && reason.starts_with("ready: broker "), "{status} {reason}");
    assert_eq!(scrape.count("kafka_controller_kafkacontroller_activecontrollercount"), 1);
    assert_eq!(scrape.count("kafka_server_raftmetrics_current_state{current_state=\"leader\"}"), 1);
    assert_eq!(scrape.all("jackdaw_node_down{"), [0.0, 0.0]);
    assert!((1..scrape.count("process_max_fds")).contains(&scrape.count("process_open_fds")));
    assert!(scrape.count("process_resident_memory_bytes") > 1 << 20);
    assert!((scrape.count("process_start_time_seconds") as i64 - now_ms() / 1000).abs() < 120);
}
