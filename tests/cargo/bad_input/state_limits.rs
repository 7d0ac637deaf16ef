//! The limits on groups, transactional ids, producers and list responses. Each broker runs under a memory cap.

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::*;
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::{Broker, Client, Options};
use rustix::process::{Pid, Resource, Rlimit, prlimit};

use crate::memory::{memory_kib, settled_kib};
use crate::serves;

pub(crate) const MIB: usize = 1 << 20;
pub(crate) const POLICY_VIOLATION: i16 = 44;
const COORDINATOR_LOAD_IN_PROGRESS: i16 = 14;
const COORDINATOR_NOT_AVAILABLE: i16 = 15;
const NOT_ENOUGH_REPLICAS: i16 = 19;
const INVALID_COMMIT_OFFSET_SIZE: i16 = 28;
const GROUP_MAX_SIZE_REACHED: i16 = 81;
const THROTTLING_QUOTA_EXCEEDED: i16 = 89;

/// Starts a broker that aborts if it allocates 256 MiB more than it has at startup.
pub(crate) fn start_capped(options: Options) -> Broker {
    // Each arena of glibc keeps the address space of its largest response, and a busy machine uses more threads and so more arenas.
    let broker = options.environment("MALLOC_ARENA_MAX", "1").start();
    let cap = Some((memory_kib(&broker, "VmData") * 1024 + 256 * MIB) as u64);
    let pid = Pid::from_raw(i32::try_from(broker.pid()).unwrap()).unwrap();
    prlimit(Some(pid), Resource::Data, Rlimit { current: cap, maximum: cap }).unwrap();
    broker
}

/// Changes a setting for all brokers.
pub(crate) fn set(client: &mut Client, name: &str, value: usize) {
    let request = requests::alter_request(4, "", name, 0, Some(&value.to_string()));
    assert_eq!(requests::alter(client, &request), (0, String::new()));
}

/// A name of 30,000 bytes.
pub(crate) fn long_name(number: usize) -> String {
    format!("{number:05}{}", "x".repeat(29_995))
}

/// Sends requests until one fails with `code`, and returns how many succeeded. Some must succeed, and fewer than `most`.
pub(crate) fn accepted_until(code: i16, most: usize, mut send: impl FnMut(usize) -> i16) -> usize {
    let failed = (0..most).map(|number| (number, send(number))).find(|(_, code)| *code != 0);
    let (accepted, found) = failed.unwrap_or_else(|| panic!("all {most} requests were accepted"));
    assert!(found == code && accepted > 0, "error {found} after {accepted} requests");
    accepted
}

fn options() -> Options {
    Options::new().set("log.write.caching", true).set("transaction.state.log.num.partitions", 3)
}

fn group_client(broker: &Broker) -> Client {
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 1);
    requests::coordinator(&mut client, "g");
    client
}

#[test]
fn groups_with_long_ids_are_limited_in_bytes_and_load_above_the_limit() {
    let mut broker = start_capped(options().set("group.state.max.bytes", 2 * MIB));
    let mut client = group_client(&broker);
    let commit = |client: &mut Client, number| requests::commit(client, &long_name(number), "t", 7, "");
    let accepted = accepted_until(INVALID_COMMIT_OFFSET_SIZE, 60, |number| commit(&mut client, number));
    broker.wait_for_log("raise group.state.max.bytes");

    broker.stop();
    broker.start_again_with(options().set("group.state.max.bytes", 65_536));
    let mut client = broker.client();
    let listed = insist(|| client.call(4, &ListGroupsRequest::default()), |listed| listed.error_code);
    assert_eq!(listed.groups.len(), accepted);
    assert_eq!(commit(&mut client, 0), 0, "an existing offset can be overwritten");
    assert_eq!(commit(&mut client, accepted), COORDINATOR_NOT_AVAILABLE);
    set(&mut client, "group.state.max.bytes", 4 * MIB);
    assert_eq!(commit(&mut client, accepted), 0);

    set(&mut client, "admin.response.max.bytes", 65_536);
    let listed = client.call(4, &ListGroupsRequest::default());
    assert_eq!((listed.error_code, listed.groups.len()), (POLICY_VIOLATION, 0));
    broker.wait_for_log("larger than admin.response.max.bytes=65536");
    serves(&mut broker);
}

#[test]
fn the_metadata_of_members_is_limited_over_all_groups() {
    let mut broker = start_capped(options().set("group.state.max.bytes", 16 * MIB));
    let mut client = group_client(&broker);
    let protocol = JoinGroupRequestProtocol::default().with_name(text("p")).with_metadata(vec![0xff; MIB].into());
    let request = JoinGroupRequest::default().with_session_timeout_ms(600_000).with_rebalance_timeout_ms(600_000);
    let request = request.with_protocol_type(text("other")).with_protocols(vec![protocol]);
    accepted_until(GROUP_MAX_SIZE_REACHED, 5, |number| {
        client.call(3, &request.clone().with_group_id(GroupId(text(&number.to_string())))).error_code
    });
    assert_eq!(requests::commit(&mut client, "g", "t", 7, ""), 0, "members do not block offsets");
    serves(&mut broker);
}

#[test]
fn a_commit_cannot_multiply_its_group_id_by_its_partitions() {
    let mut broker = start_capped(options());
    let mut client = group_client(&broker);
    let partitions = vec![OffsetCommitRequestPartition::default(); 50_000];
    let topic = OffsetCommitRequestTopic::default().with_name(requests::topic("t")).with_partitions(partitions);
    let request = OffsetCommitRequest::default().with_group_id(GroupId(text(&long_name(0)))).with_topics(vec![topic]);
    let response = client.call(7, &request);
    assert_eq!(response.topics[0].partitions.last().unwrap().error_code, INVALID_COMMIT_OFFSET_SIZE);
    serves(&mut broker);
}

#[test]
fn offset_fetch_and_describe_groups_are_limited_in_bytes() {
    let options = options().set("admin.response.max.bytes", 65_536).set("offset.metadata.max.bytes", 30_000);
    let mut broker = start_capped(options);
    let mut client = group_client(&broker);
    let groups = ["a", "b", "c"].map(|group| GroupId(text(group)));
    for group in &groups {
        assert_eq!(requests::commit(&mut client, group, "t", 7, &long_name(0)), 0);
        let protocol = JoinGroupRequestProtocol::default().with_name(text("p"));
        let join = JoinGroupRequest::default().with_session_timeout_ms(600_000).with_rebalance_timeout_ms(600_000);
        let join = join.with_group_id(group.clone()).with_protocol_type(text(&long_name(0)));
        assert_eq!(client.call(3, &join.with_protocols(vec![protocol])).error_code, 0);
    }
    let all_of =
        |group| offset_fetch_request::OffsetFetchRequestGroup::default().with_group_id(group).with_topics(None);
    let fetched = client.call(8, &OffsetFetchRequest::default().with_groups(groups.clone().map(all_of).to_vec()));
    assert_eq!(fetched.groups.iter().map(|group| group.error_code).collect::<Vec<_>>(), [0, 0, POLICY_VIOLATION]);
    let described = client.call(5, &DescribeGroupsRequest::default().with_groups(groups.to_vec()));
    assert_eq!(described.groups.iter().map(|group| group.error_code).collect::<Vec<_>>(), [0, 0, POLICY_VIOLATION]);
    serves(&mut broker);
}

fn init(client: &mut Client, id: &str) -> i16 {
    let request = InitProducerIdRequest::default().with_transaction_timeout_ms(60_000);
    client.call(4, &request.with_transactional_id(Some(TransactionalId(text(id))))).error_code
}

fn list_transactions(client: &mut Client) -> ListTransactionsResponse {
    client.call(0, &ListTransactionsRequest::default())
}

#[test]
fn new_transactional_ids_evict_idle_ones_and_leave_open_transactions() {
    let mut broker = start_capped(options().set("transaction.state.max.bytes", MIB));
    let mut client = group_client(&broker);
    let mut open = Producer::begin(&mut client, "open", Protocol::New, 600_000);
    assert_eq!(open.write(&mut client, "t", "value"), 0);
    let accepted = accepted_until(COORDINATOR_NOT_AVAILABLE, 40, |number| init(&mut client, &long_name(number)));
    broker.wait_for_log("transactional ids fill their share of transaction.state.max.bytes");

    set(&mut client, "transactional.id.eviction.idle.ms", 0);
    for number in accepted..3 * accepted {
        assert_eq!(init(&mut client, &long_name(number)), 0);
    }
    broker.wait_for_log("evicting idle transactional ids");
    let ids: Vec<_> =
        list_transactions(&mut client).transaction_states.into_iter().map(|it| it.transactional_id).collect();
    assert!(ids.len() <= accepted + 1 && ids.iter().all(|id| id.as_str() != long_name(0)));
    assert_eq!(open.end(&mut client, true), 0);
    serves(&mut broker);
}

#[test]
fn ids_of_one_partition_are_evicted_for_a_new_id_of_another() {
    let options = options().set("transaction.state.max.bytes", 65_536).set("transactional.id.eviction.idle.ms", 0);
    let broker = start_capped(options);
    let mut client = broker.client();
    // Only one of these ids fits, and consecutive ones belong to different partitions.
    let id = |last: char| format!("{}{last}", long_name(0));
    for last in ['a', 'b'] {
        Producer::begin(&mut client, &id(last), Protocol::New, 60_000);
    }
    let ids = list_transactions(&mut client).transaction_states;
    assert!(ids.len() == 1 && ids[0].transactional_id.as_str() == id('b'));
}

#[test]
fn unread_list_responses_are_limited_over_all_connections() {
    // A response of 9 MB is larger than the socket buffers.
    let mut broker = start_capped(options().set("admin.response.max.bytes", 10_000_000));
    let mut client = broker.client();
    Producer::begin(&mut client, "first", Protocol::New, 60_000);
    (0..300).for_each(|number| assert_eq!(init(&mut client, &long_name(number)), 0));
    let mut not_reading: Vec<Client> = (0..60).map(|_| broker.client()).collect();
    for client in &mut not_reading {
        client.send(0, &ListTransactionsRequest::default());
    }
    // The broker closes the connection of a reader that is starved of CPU, too.
    let try_list = || {
        let mut reader = broker.client();
        let id = reader.send(0, &ListTransactionsRequest::default());
        reader.try_recv::<ListTransactionsRequest>(0, id)
    };
    // The reader's own response may have held the memory while those requests arrived, so each try adds another.
    broker.wait_for("a rejection", || {
        let mut other = broker.client();
        other.send(0, &ListTransactionsRequest::default());
        not_reading.push(other);
        try_list().is_some_and(|response| response.error_code == THROTTLING_QUOTA_EXCEEDED)
    });
    drop(not_reading);
    broker.wait_for("the whole list", || try_list().is_some_and(|response| response.transaction_states.len() == 301));
    set(&mut client, "admin.response.max.bytes", MIB);
    assert_eq!(list_transactions(&mut client).error_code, POLICY_VIOLATION);
    serves(&mut broker);
}

#[test]
fn large_metadata_responses_wait_while_responses_are_unread() {
    // With names of 249 bytes, they make a response of 1.1 MB. Ten of those do not fit into the socket buffers.
    const TOPICS: usize = 3_700;
    let options = options().set("admin.response.max.bytes", 2 * MIB);
    let mut broker = start_capped(options.clone().set("request.timeout.ms", 600_000));
    let mut client = broker.client();
    let topics = (0..TOPICS).flat_map(|number| requests::create_request(&format!("{number:0249}"), 1, &[]).topics);
    let created = client.call(7, &CreateTopicsRequest::default().with_timeout_ms(60_000).with_topics(topics.collect()));
    assert!(created.topics.iter().all(|topic| topic.error_code == 0));
    let all = MetadataRequest::default().with_topics(None);
    let request_all = |broker: &Broker, connections: usize| -> Vec<([i32; 10], Client)> {
        let send = |mut client: Client| (std::array::from_fn(|_| client.send(12, &all)), client);
        (0..connections).map(|_| send(broker.client())).collect()
    };

    let not_reading = request_all(&broker, 80);
    settled_kib(&broker);
    assert_eq!(requests::topic_id(&mut client, &format!("{:0249}", 0)).error_code, 0, "a small response does not wait");
    let (ids, mut last) = request_all(&broker, 1).remove(0);
    settled_kib(&broker);
    drop(not_reading);
    for id in ids {
        assert_eq!(last.recv::<MetadataRequest>(12, id).topics.len(), TOPICS);
    }
    serves(&mut broker);

    broker.kill();
    broker.start_again_with(options.set("request.timeout.ms", 1_000));
    let not_reading = request_all(&broker, 4);
    broker.wait_for_log("no memory for a large Metadata response");
    drop(not_reading);
    serves(&mut broker);
}

#[test]
fn offset_fetch_gets_an_error_that_consumers_retry_while_responses_are_unread() {
    let options = options().set("admin.response.max.bytes", 10_000_000).set("offset.metadata.max.bytes", 30_000);
    let broker = start_capped(options);
    let mut client = group_client(&broker);
    let group = |number: usize| {
        assert_eq!(requests::commit(&mut client, &number.to_string(), "t", 7, &long_name(0)), 0);
        let group = offset_fetch_request::OffsetFetchRequestGroup::default().with_topics(None);
        group.with_group_id(GroupId(text(&number.to_string())))
    };
    // A response of 9 MB is larger than the socket buffers.
    let request = OffsetFetchRequest::default().with_groups((0..300).map(group).collect());
    let mut last_error = || client.call(8, &request).groups.last().unwrap().error_code;
    let mut not_reading = Vec::new();
    broker.wait_for("a rejection", || {
        let mut other = broker.client();
        other.send(8, &request);
        not_reading.push(other);
        last_error() == COORDINATOR_LOAD_IN_PROGRESS
    });
    drop(not_reading);
    broker.wait_for("all offsets", || last_error() == 0);
}

#[test]
fn describe_transactions_and_describe_log_dirs_are_limited_in_bytes() {
    let broker = start_capped(options().set("admin.response.max.bytes", 65_536));
    let mut client = broker.client();
    let ids = [0, 1, 2].map(|number| TransactionalId(text(&long_name(number))));
    for id in &ids {
        Producer::begin(&mut client, id, Protocol::New, 60_000);
    }
    let described = client.call(0, &DescribeTransactionsRequest::default().with_transactional_ids(ids.to_vec()));
    let codes: Vec<_> = described.transaction_states.iter().map(|state| state.error_code).collect();
    assert_eq!(codes, [0, 0, POLICY_VIOLATION]);
    assert_eq!(described.transaction_states[2].transactional_id, ids[2]);

    let all = DescribeLogDirsRequest::default().with_topics(None);
    assert_eq!(client.call(4, &all).error_code, 0);
    let topics = (0..300).flat_map(|number| requests::create_request(&format!("{number:0200}"), 1, &[]).topics);
    let created = client.call(7, &CreateTopicsRequest::default().with_timeout_ms(60_000).with_topics(topics.collect()));
    assert!(created.topics.iter().all(|topic| topic.error_code == 0));
    broker.wait_for("a rejection", || client.call(4, &all).error_code == POLICY_VIOLATION);
    assert_eq!(client.call(2, &all).results[0].error_code, POLICY_VIOLATION);
}

/// The producer ids that the first partitions of these topics know.
fn producer_ids(client: &mut Client, topics: &[&str]) -> Vec<i64> {
    let topic = |name| describe_producers_request::TopicRequest::default().with_name(requests::topic(name));
    let topics = topics.iter().map(|name| topic(name).with_partition_indexes(vec![0])).collect();
    let described = client.call(0, &DescribeProducersRequest::default().with_topics(topics));
    let producers = described.topics.iter().flat_map(|topic| &topic.partitions[0].active_producers);
    producers.map(|producer| producer.producer_id.0).collect()
}

#[test]
fn a_flood_of_producers_is_rejected_and_evicts_no_active_one() {
    // The limit holds 170 producers.
    let mut broker = start_capped(options().set("producer.state.max.bytes", 170 * 512));
    let mut client = broker.client();
    requests::create_topic(&mut client, "flooded", 1);
    requests::create_topic(&mut client, "quiet", 1);
    let first = |id| Batch::of(["value"]).producer(id, 0, 0);
    let offset = requests::produce(&mut client, "flooded", 0, &first(1));
    let errors: Vec<i16> = (10_000..10_400)
        .map(|id| requests::produce_bytes(&mut client, "flooded", 0, first(id).bytes()).error_code)
        .collect();
    broker.wait_for_log("raise producer.state.max.bytes");

    assert_eq!(requests::produce(&mut client, "flooded", 0, &first(1)), offset, "a retry is written twice");
    assert_eq!((errors[100], errors[399]), (0, NOT_ENOUGH_REPLICAS));
    requests::produce(&mut client, "flooded", 0, &Batch::of(["value"]).producer(1, 0, 1));
    requests::produce(&mut client, "quiet", 0, &first(2));
    assert!(producer_ids(&mut client, &["flooded", "quiet"]).len() <= 170);
    serves(&mut broker);
}

#[test]
fn idle_producers_are_evicted_and_open_transactions_are_not() {
    let mut broker = options().start();
    let mut client = group_client(&broker);
    let mut open = Producer::begin(&mut client, "open", Protocol::New, 600_000);
    assert_eq!(open.write(&mut client, "t", "value"), 0);
    // After a restart, the timestamps of its records show how long a producer has been idle.
    let hour_ago_ms = jackdaw_test_support::batch::now_ms() - 3_600_000;
    for id in 10_000..10_400 {
        requests::produce(&mut client, "t", 0, &Batch::of(["value"]).producer(id, 0, 0).timestamp(hour_ago_ms + id));
    }
    broker.stop();
    // The limit holds 170 producers.
    broker.start_again_with(
        options().set("producer.state.max.bytes", 170 * 512).set("producer.id.expiration.check.interval.ms", 100),
    );
    broker.wait_for_log("evicted idle producers");
    let mut client = broker.client();
    let ids = producer_ids(&mut client, &["t"]);
    assert!(ids.len() <= 170 && ids.contains(&open.identity.0) && ids.contains(&10_399), "{ids:?}");
    requests::produce(&mut client, "t", 0, &Batch::of(["value"]).producer(20_000, 0, 0));
    serves(&mut broker);
}
