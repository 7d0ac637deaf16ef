//! A group that exceeds its share of `group.state.max.bytes` fails, and other groups continue.

use jackdaw_protocol::messages::StreamsGroupHeartbeatRequest;
use jackdaw_protocol::messages::streams_group_heartbeat_request::{Subtopology, Topology};
use jackdaw_test_support::messages::{ConsumerGroupHeartbeatRequest, GroupId, ListGroupsRequest};
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Broker, Client, Options, share_group};

use crate::state_limits::MIB;

const COORDINATOR_NOT_AVAILABLE: i16 = 15;
const GROUP_ID_NOT_FOUND: i16 = 69;
const GROUP_MAX_SIZE_REACHED: i16 = 81;

fn options(limit: usize) -> Options {
    Options::new().set("log.write.caching", true).set("group.state.max.bytes", limit)
}

fn start(limit: usize) -> (Broker, Client) {
    let broker = options(limit).start();
    let mut client = broker.client();
    requests::create_topic(&mut client, "t", 4);
    requests::coordinator(&mut client, "g");
    (broker, client)
}

fn consumer_join(group: &str, member: &str, topics: &[&str]) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text(member))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(topics.iter().map(|name| topic(name)).collect()))
        .with_topic_partitions(Some(Vec::new()))
}

fn streams_join(group: &str, topics: &[&str]) -> StreamsGroupHeartbeatRequest {
    let sources = topics.iter().map(|name| topic(name)).collect();
    let subtopology = Subtopology::default().with_subtopology_id(text("0")).with_source_topics(sources);
    StreamsGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_member_id(text("a"))
        .with_process_id(Some(text("process")))
        .with_rebalance_timeout_ms(60_000)
        .with_topology(Some(Topology::default().with_subtopologies(vec![subtopology])))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()))
}

fn streams_leave(group: &str) -> StreamsGroupHeartbeatRequest {
    streams_join(group, &[]).with_topology(None).with_member_epoch(-1)
}

/// The number of partitions of `t` that a member of `g` gets when it joins or rejoins.
fn assigned(client: &mut Client, member: &str) -> usize {
    let response = client.call(1, &consumer_join("g", member, &["t"]));
    assert_eq!(response.error_code, 0, "{response:?}");
    response.assignment.unwrap().topic_partitions.iter().map(|topic| topic.partitions.len()).sum()
}

#[test]
fn large_subscriptions_of_every_kind_are_rejected_and_other_groups_continue() {
    let (broker, mut client) = start(16 * MIB);
    // Their records are small, but each subscription takes a third of the memory for members.
    let names: Vec<String> = (0..3_600).map(|number| number.to_string()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    for group in ["empty-1", "empty-2", "empty-3"] {
        assert_eq!(client.call(0, &streams_join(group, &names)).error_code, 0);
        assert_eq!(client.call(0, &streams_leave(group)).error_code, 0);
    }
    assert_eq!(client.call(1, &consumer_join("large", "a", &names)).error_code, 0);

    let consumer = client.call(1, &consumer_join("consumer", "a", &names));
    let share = client.call(1, &share_group::heartbeat("share", "a", 0, &names));
    let [streams, resumed] = ["streams", "empty-1"].map(|group| client.call(0, &streams_join(group, &names)));
    assert_eq!([consumer.error_code, share.error_code, streams.error_code], [GROUP_MAX_SIZE_REACHED; 3]);
    assert_eq!(resumed.error_code, COORDINATOR_NOT_AVAILABLE, "an application that fitted before its restart retries");
    for message in [consumer.error_message, share.error_message, streams.error_message] {
        assert!(message.unwrap().contains("raise group.state.max.bytes"));
    }
    broker.wait_for_log(r#"largest groups in bytes: "large" ("#);

    assert_eq!(assigned(&mut client, "a"), 4);
    let producer = Producer::begin(&mut client, "producer", Protocol::New, 60_000);
    assert_eq!(producer.commit_offset(&mut client, "transactional", "t", 1), 0);
}

#[test]
fn a_group_that_loads_above_the_limit_reassigns_the_partitions_of_a_member_that_leaves() {
    let (mut broker, mut client) = start(16 * MIB);
    broker.wait_for("two partitions each", || ["a", "b"].map(|member| assigned(&mut client, member)) == [2, 2]);
    for member in 0..30 {
        assert_eq!(client.call(1, &consumer_join("other", &member.to_string(), &["t"])).error_code, 0);
    }
    broker.stop();
    broker.start_again_with(options(65_536));
    let mut client = broker.client();
    insist(|| client.call(4, &ListGroupsRequest::default()), |listed| listed.error_code);
    assert_eq!(client.call(1, &consumer_join("g", "b", &[]).with_member_epoch(-1)).error_code, 0);
    broker.wait_for("all partitions", || assigned(&mut client, "a") == 4);
    assert_eq!(client.call(1, &consumer_join("g", "c", &["t"])).error_code, COORDINATOR_NOT_AVAILABLE);
}

#[test]
fn empty_consumer_and_streams_groups_do_not_replace_each_other() {
    let (_broker, mut client) = start(16 * MIB);
    for epoch in [0, -1] {
        assert_eq!(client.call(1, &consumer_join("consumer", "a", &["t"]).with_member_epoch(epoch)).error_code, 0);
    }
    for request in [streams_join("streams", &["t"]), streams_leave("streams")] {
        assert_eq!(client.call(0, &request).error_code, 0);
    }
    assert_eq!(client.call(1, &consumer_join("streams", "a", &["t"])).error_code, GROUP_ID_NOT_FOUND);
    assert_eq!(client.call(0, &streams_join("consumer", &["t"])).error_code, GROUP_ID_NOT_FOUND);
}
