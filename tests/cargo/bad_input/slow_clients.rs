//! A client that does not read its responses, or does not complete its requests, loses its own connections and delays no other client.

use std::net::Ipv4Addr;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestGroup;
use jackdaw_test_support::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_test_support::messages::*;
use jackdaw_test_support::requests::{self, FETCH, text};
use jackdaw_test_support::{Broker, Client, Options, wire};

use crate::memory::{memory_kib, settled_kib};
use crate::serves;
use crate::state_limits::{MIB, long_name, start_capped};

const CLOSING: &str = "closing connections of a client that is not reading its responses";
const STALLED: &str = "while others wait for queued.max.request.bytes";

/// A connection of another client than those of [`Broker::client`].
fn slow_client(broker: &Broker) -> Client {
    Client::connect_from(Ipv4Addr::new(127, 0, 0, 2), broker.address())
}

/// Such a connection, on which all responses wait for a Fetch that never ends. So no socket buffer takes them.
fn blocked_client(broker: &Broker) -> Client {
    let mut client = slow_client(broker);
    client.send(FETCH, &requests::fetch_request("empty", 0, 0, i32::MAX, 1));
    client
}

fn options() -> Options {
    Options::new()
        // Each arena of glibc keeps freed memory, and their number depends on the machine's load.
        .environment("MALLOC_ARENA_MAX", "1")
        .set("admin.response.max.bytes", 10_000_000)
        .set("offset.metadata.max.bytes", 30_000)
        .set("offsets.topic.num.partitions", 1)
        .set("group.initial.rebalance.delay.ms", 0)
}

fn prepare(broker: Broker) -> (Broker, Client) {
    let mut client = broker.client();
    requests::create_topic(&mut client, "empty", 1);
    requests::coordinator(&mut client, "g");
    (broker, client)
}

/// Forms a group. Returns a small request whose response has an assignment of just under 1 MiB.
fn repeatable_sync(client: &mut Client) -> SyncGroupRequest {
    let join = JoinGroupRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_session_timeout_ms(600_000)
        .with_rebalance_timeout_ms(600_000)
        .with_protocol_type(text("other"))
        .with_protocols(vec![JoinGroupRequestProtocol::default().with_name(text("p"))]);
    let joined = client.call(3, &join);
    let own = SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone());
    let sync = SyncGroupRequest::default().with_group_id(join.group_id).with_generation_id(joined.generation_id);
    let sync = sync.with_member_id(joined.member_id);
    let first = sync.clone().with_assignments(vec![own.with_assignment(vec![1; 1_000_000].into())]);
    assert_eq!(client.call(2, &first).error_code, 0);
    sync
}

#[test]
fn unread_responses_of_any_size_are_bounded_over_all_connections() {
    for connect in [slow_client, blocked_client] {
        let (mut broker, mut client) = prepare(options().start());
        let sync = repeatable_sync(&mut client);
        let mut not_reading: Vec<Client> = (0..80).map(|_| connect(&broker)).collect();
        let before = memory_kib(&broker, "VmHWM");
        for client in &mut not_reading {
            for _ in 0..16 {
                client.try_send(2, &sync);
            }
        }
        settled_kib(&broker);
        // Resident memory, because a cap would count the unused stack of each thread that waits for the group's lock.
        let grown = memory_kib(&broker, "VmHWM").saturating_sub(before);
        assert!(grown < 200 << 10, "it grew by {grown} KiB");
        serves(&mut broker);
        broker.wait_for_log(CLOSING);
        assert!(broker.said().lines().any(|line| line.contains(CLOSING) && line.contains("127.0.0.2")));
        assert_eq!(client.call(2, &sync).assignment.len(), 1_000_000);
    }
}

#[test]
fn a_client_that_does_not_read_leaves_large_responses_to_its_neighbor() {
    let (broker, mut client) = prepare(start_capped(options().set("log.write.caching", true)));
    let group = |number: usize| {
        assert_eq!(requests::commit(&mut client, &number.to_string(), "empty", 7, &long_name(0)), 0);
        OffsetFetchRequestGroup::default().with_topics(None).with_group_id(GroupId(text(&number.to_string())))
    };
    // Four of these responses fill the budget.
    let offsets = OffsetFetchRequest::default().with_groups((0..200).map(group).collect());
    let mut not_reading: Vec<Client> = (0..6).map(|_| blocked_client(&broker)).collect();
    for client in &mut not_reading {
        client.send(8, &offsets);
    }
    settled_kib(&broker);
    assert!(client.call(8, &offsets).groups.iter().all(|group| group.error_code == 0));

    // A neighbor with the same principal and address is served once the stalled connections are closed.
    let is_served = || slow_client(&broker).call(8, &offsets).groups.iter().all(|group| group.error_code == 0);
    broker.wait_for_log(CLOSING);
    broker.wait_for("all offsets", is_served);
}

#[test]
fn pipelined_reads_that_wait_for_a_commit_are_bounded_on_one_connection() {
    let (mut broker, mut client) = prepare(start_capped(options()));
    requests::create_topic(&mut client, "wide", 300);
    let commit = |indexes: std::ops::Range<i32>, metadata: &str| {
        let offset = OffsetCommitRequestPartition::default().with_committed_metadata(Some(text(metadata)));
        let offsets = indexes.map(|index| offset.clone().with_partition_index(index)).collect();
        let topic = OffsetCommitRequestTopic::default().with_name(requests::topic("wide")).with_partitions(offsets);
        OffsetCommitRequest::default().with_group_id(GroupId(text("g"))).with_topics(vec![topic])
    };
    for first in (0..300).step_by(25) {
        assert_eq!(client.call(7, &commit(first..first + 25, &long_name(0))).topics[0].partitions[0].error_code, 0);
    }
    // Each of the 120 reads returns 9 MB, once the commit before it is durable.
    let read = OffsetFetchRequest::default().with_group_id(GroupId(text("g"))).with_topics(None);
    let pairs =
        (0..120).flat_map(|id| [wire::encode(7, id, &commit(0..1, &id.to_string())), wire::encode(5, id, &read)]);
    let mut pipelining = blocked_client(&broker);
    pipelining.send_bytes(&pairs.flat_map(|frame| wire::framed(&frame)).collect::<Vec<u8>>());
    settled_kib(&broker);
    serves(&mut broker);

    requests::produce(&mut client, "empty", 0, &Batch::of(["ends the Fetch"]));
    pipelining.recv_frame();
    for id in 0..3 {
        pipelining.recv::<OffsetCommitRequest>(7, id);
        assert_eq!(pipelining.recv::<OffsetFetchRequest>(5, id).topics[0].partitions.len(), 300);
    }
}

#[test]
fn incomplete_requests_do_not_keep_their_budget_from_a_neighbor() {
    let options = Options::new().set("socket.request.max.bytes", 16 * MIB).set("queued.max.request.bytes", 16 * MIB);
    let broker = options.start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "large", 1);
    // One has the whole budget, and the other the permit to exceed it.
    let _stalled = [(); 2].map(|()| {
        let mut client = slow_client(&broker);
        client.send_bytes(&u32::try_from(16 * MIB - 4).unwrap().to_be_bytes());
        client.send_bytes(&vec![0; 15 * MIB]);
        settled_kib(&broker);
        client
    });
    assert_eq!(requests::produce(&mut client, "large", 0, &Batch::of(["x".repeat(200_000)])), 0);
    assert!(!broker.said().contains(STALLED), "this request fits into the reserve");
    assert_eq!(requests::produce(&mut client, "large", 0, &Batch::of(["x".repeat(900_000)])), 1);
    broker.wait_for_log(STALLED);
}

#[test]
fn an_unread_response_does_not_protect_an_incomplete_request() {
    let options = Options::new().set("socket.request.max.bytes", 16 * MIB).set("queued.max.request.bytes", 16 * MIB);
    let broker = options.set("log.write.caching", true).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "large", 1);
    let large = Batch::of(["x".repeat(1_000_000)]).bytes();
    (0..16).for_each(|_| assert_eq!(requests::produce_bytes(&mut client, "large", 0, large.clone()).error_code, 0));
    let mut fetch = requests::fetch_request("large", 0, 0, i32::MAX, 16_050_000);
    fetch.topics[0].partitions[0].partition_max_bytes = i32::MAX;
    let _stalled = [(); 2].map(|()| {
        let mut client = slow_client(&broker);
        client.send(FETCH, &fetch);
        client.send_bytes(&u32::try_from(16 * MIB - 4).unwrap().to_be_bytes());
        client.send_bytes(&vec![0; 15 * MIB]);
        settled_kib(&broker);
        client
    });
    // This completes both Fetch responses, so the broker stops reading those connections.
    requests::produce(&mut client, "large", 0, &Batch::of(["x".repeat(100_000)]));
    assert_eq!(requests::produce_bytes(&mut client, "large", 0, large).error_code, 0);
    broker.wait_for_log(STALLED);
}
