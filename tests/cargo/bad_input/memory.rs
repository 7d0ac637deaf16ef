//! What clients may hold of the broker's memory, however they ask.

use std::time::Duration;

use bytes::Bytes;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use jackdaw_test_support::messages::describe_configs_request::DescribeConfigsResource;
use jackdaw_test_support::messages::describe_producers_request::TopicRequest;
use jackdaw_test_support::messages::elect_leaders_request::TopicPartitions;
use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestGroup;
use jackdaw_test_support::messages::*;
use jackdaw_test_support::requests::{self, FETCH, PRODUCE};
use jackdaw_test_support::{Broker, Client, Options, wire};

use crate::serves;

const MIB: usize = 1 << 20;

/// A line of `/proc/PID/status`, in KiB: `VmRSS`, or its peak, `VmHWM`.
pub(crate) fn memory_kib(broker: &Broker, line: &str) -> usize {
    let status = std::fs::read_to_string(format!("/proc/{}/status", broker.pid())).unwrap();
    let line = status.lines().find(|found| found.starts_with(line)).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}

/// What it takes once it has done all that it does now: it has used no processor for a while.
pub(crate) fn settled_kib(broker: &Broker) -> usize {
    let used = || {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", broker.pid())).unwrap();
        let ticks = stat.rsplit(')').next().unwrap().split_whitespace().skip(11).take(2);
        ticks.map(|ticks| ticks.parse::<u64>().unwrap()).sum::<u64>()
    };
    let (mut last, mut idle) = (used(), 0);
    while idle < 4 {
        std::thread::sleep(Duration::from_millis(50));
        let now = used();
        idle = if now == last { idle + 1 } else { 0 };
        last = now;
    }
    memory_kib(broker, "VmRSS")
}

#[test]
fn answers_that_wait_behind_a_long_poll_are_bounded() {
    const ASKED: usize = 2_000;
    let mut broker = Broker::start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "wide", 1_000);
    requests::create_topic(&mut client, "empty", 1);
    let before = settled_kib(&broker);
    let parked = client.send(FETCH, &requests::fetch_request("empty", 0, 0, i32::MAX, 1));
    let everything = MetadataRequest::default().with_topics(None);
    let asked: Vec<i32> = (0..ASKED).map(|_| client.send(9, &everything)).collect();
    let grown = settled_kib(&broker).saturating_sub(before);
    assert!(grown < 20 << 10, "{ASKED} answers of 26 KiB grew it by {grown} KiB");

    requests::produce(&mut broker.client(), "empty", 0, &Batch::of(["it goes on"]));
    client.recv::<FetchRequest>(FETCH, parked);
    let answered = asked.iter().take(200).map(|id| client.recv::<MetadataRequest>(9, *id).topics.len());
    assert!(answered.into_iter().all(|topics| topics == 2));
    serves(&mut broker);
}

/// The begin of a frame of `claimed` bytes.
fn begun(broker: &Broker, claimed: usize, sent: usize) -> Client {
    let mut client = broker.client();
    client.send_bytes(&u32::try_from(claimed).unwrap().to_be_bytes());
    client.send_bytes(&vec![0; sent]);
    client
}

fn tight() -> Options {
    Options::new().set("socket.request.max.bytes", 8 * MIB).set("queued.max.request.bytes", 8 * MIB)
}

fn large_record() -> Batch {
    Batch::of(["x".repeat(700_000)])
}

#[test]
fn freed_buffers_of_large_records_do_not_exceed_the_memory_of_a_small_node() {
    let options = Options::new().set("node.memory.bytes", 256 * MIB).set("message.max.bytes", 30_000_000);
    let broker = options.set("log.write.caching", true).start();
    requests::create_topic(&mut broker.client(), "large", 1);
    let batch = Batch::of(["x".repeat(28_000_000)]).bytes();
    let mut most_kib = 0;
    std::thread::scope(|scope| {
        let produce = || {
            for _ in 0..2 {
                assert_eq!(requests::produce_bytes(&mut broker.client(), "large", 0, batch.clone()).error_code, 0);
            }
        };
        let producers = Vec::from_iter((0..12).map(|_| scope.spawn(produce)));
        while !producers.iter().all(|producer| producer.is_finished()) {
            most_kib = most_kib.max(memory_kib(&broker, "RssAnon"));
            std::thread::sleep(Duration::from_millis(10));
        }
    });
    assert!(most_kib < 128 * 1024, "{most_kib} KiB");
}

#[test]
fn claimed_lengths_keep_no_large_request_from_being_served() {
    let mut broker = tight().start();
    let claims: Vec<Client> = (0..6).map(|_| begun(&broker, 8 * MIB, 100)).collect();
    let mut client = broker.client();
    requests::create_topic(&mut client, "large", 1);
    assert_eq!(requests::produce(&mut client, "large", 0, &large_record()), 0);
    drop(claims);
    serves(&mut broker);
}

#[test]
fn a_request_that_waits_for_memory_is_served_in_its_turn_and_holds_up_no_answer() {
    let mut broker = tight().start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "large", 1);
    // One has all the memory, the other what goes beyond it.
    let holders = [begun(&broker, 8 * MIB, 7 * MIB), begun(&broker, 8 * MIB, 7 * MIB)];
    let parked = client.send(FETCH, &requests::fetch_request("large", 0, 0, 500, 1));
    let request = requests::produce_request("large", 0, -1, large_record().bytes());
    let frame = wire::framed(&wire::encode(PRODUCE, 1_000, &request));
    client.send_bytes(&frame[..300_000]);
    let fetched = client.recv::<FetchRequest>(FETCH, parked);
    assert!(requests::fetched(&fetched).is_empty());
    drop(holders);
    client.send_bytes(&frame[300_000..]);
    let answer = client.recv::<ProduceRequest>(PRODUCE, 1_000);
    assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    assert_eq!(client.call(0, &ApiVersionsRequest::default()).error_code, 0);
    serves(&mut broker);
}

/// Half a megabyte or less, with true counts: each asks for the same again and again, or for long text beside each number.
fn greedy() -> Vec<(&'static str, Bytes)> {
    const MANY: usize = 100_000;
    let long = "x".repeat(32_000);
    let partitions: Vec<i32> = (0..MANY as i32).collect();
    let named = || TopicName(requests::text(&long));
    let resource = |kind: i8, name: &str| {
        DescribeConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(requests::text(name))
            .with_configuration_keys(None)
    };
    let describe = |resources: Vec<_>| {
        let request = DescribeConfigsRequest::default().with_resources(resources);
        wire::encode(4, 1, &request.with_include_synonyms(true).with_include_documentation(true))
    };
    let moved = AlterReplicaLogDirTopic::default().with_name(named()).with_partitions(partitions.clone());
    let dir = AlterReplicaLogDir::default().with_path(requests::text(&long)).with_topics(vec![moved]);
    let elected = TopicPartitions::default().with_topic(named()).with_partitions(partitions.clone());
    let produced = TopicRequest::default().with_name(named()).with_partition_indexes(partitions);
    let group = OffsetFetchRequestGroup::default().with_group_id(GroupId(requests::text("g"))).with_topics(None);
    vec![
        (
            "one path and many partitions",
            wire::encode(2, 1, &AlterReplicaLogDirsRequest::default().with_dirs(vec![dir])),
        ),
        (
            "elections of many partitions",
            wire::encode(2, 1, &ElectLeadersRequest::default().with_topic_partitions(Some(vec![elected]))),
        ),
        (
            "producers of many partitions",
            wire::encode(0, 1, &DescribeProducersRequest::default().with_topics(vec![produced])),
        ),
        ("the settings of one broker", describe(vec![resource(4, "1"); MANY])),
        ("the settings of many groups", describe((0..MANY / 2).map(|i| resource(32, &format!("{i:x}"))).collect())),
        ("the offsets of one group", wire::encode(8, 1, &OffsetFetchRequest::default().with_groups(vec![group; MANY]))),
        (
            "the members of one group",
            wire::encode(5, 1, &DescribeGroupsRequest::default().with_groups(vec![GroupId(requests::text("g")); MANY])),
        ),
    ]
}

#[test]
fn a_small_request_never_takes_gigabytes() {
    let mut broker = Broker::start();
    requests::coordinator(&mut broker.client(), "g");
    for (what, request) in greedy() {
        assert!(request.len() < 1 << 20);
        let mut client = broker.client();
        client.send_frame(&request);
        assert!(client.recv_frame().len() < 110_000_000, "{what}");
        let peak = memory_kib(&broker, "VmHWM");
        eprintln!("{what}: {peak} KiB");
        assert!(peak < 700 << 10, "{what} let it grow to {peak} KiB");
    }
    serves(&mut broker);
}

#[test]
fn paused_consumers_keep_less_than_a_mib_each_in_the_kernel() {
    const CONSUMERS: usize = 4;
    let broker = Options::new().set("log.write.caching", true).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "orders", 1);
    let batch = large_record().bytes();
    (0..10).for_each(|_| assert_eq!(requests::produce_bytes(&mut client, "orders", 0, batch.clone()).error_code, 0));
    let mut fetch = requests::fetch_request("orders", 0, 0, 0, 1).with_max_bytes(i32::MAX);
    fetch.topics[0].partitions[0].partition_max_bytes = i32::MAX;
    let mut consumers = [(); CONSUMERS].map(|()| broker.client());
    let ids = consumers.each_mut().map(|consumer| consumer.send(FETCH, &fetch));
    // The lengths of the send queues of the broker's connections that are not empty.
    let queues = || {
        let table = std::fs::read_to_string("/proc/net/tcp").unwrap();
        let rows = table.lines().map(|line| Vec::from_iter(line.split_whitespace()));
        let own = rows.filter(|row| row[1].ends_with(&format!(":{:04X}", broker.port())) && row[3] == "01");
        Vec::from_iter(own.map(|row| usize::from_str_radix(&row[4][..8], 16).unwrap()).filter(|bytes| *bytes > 0))
    };
    broker.wait_for("the responses", || queues().len() == CONSUMERS);
    settled_kib(&broker);
    assert!(queues().iter().all(|bytes| *bytes < MIB), "{:?}", queues());
    for (consumer, id) in consumers.iter_mut().zip(ids) {
        assert_eq!(requests::fetched(&consumer.recv::<FetchRequest>(FETCH, id)).len(), 10 * batch.len());
    }
}
