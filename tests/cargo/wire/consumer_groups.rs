//! Consumer groups (KIP-848): heartbeats, offsets and administration.

use std::time::{Duration, Instant};

use jackdaw_test_support::messages::consumer_group_heartbeat_request::TopicPartitions;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestGroup;
use jackdaw_test_support::messages::*;
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Client, Options, PATIENCE, shared};

use crate::{unique, with_group};

fn beat(group: &str, member: &str, epoch: i32) -> ConsumerGroupHeartbeatRequest {
    let request = ConsumerGroupHeartbeatRequest::default().with_group_id(GroupId(text(group)));
    request.with_member_id(text(member)).with_member_epoch(epoch)
}

fn join(group: &str, member: &str, name: &str) -> ConsumerGroupHeartbeatRequest {
    beat(group, member, 0)
        .with_rebalance_timeout_ms(30_000)
        .with_subscribed_topic_names(Some(vec![topic(name)]))
        .with_topic_partitions(Some(vec![]))
}

fn assigned(response: &ConsumerGroupHeartbeatResponse) -> Vec<i32> {
    assert_eq!(response.error_code, 0, "{response:?}");
    let topics = response.assignment.iter().flat_map(|assignment| &assignment.topic_partitions);
    topics.flat_map(|topic| topic.partitions.clone()).collect()
}

/// A connection, a group, and a topic of two partitions.
fn setup(what: &str) -> (Client, String, String) {
    let ((mut client, group), name) = (with_group(what), unique(what));
    requests::create_topic(&mut client, &name, 2);
    (client, group, name)
}

#[test]
fn two_members_share_a_topic_and_the_admin_apis_show_them() {
    let (mut client, group, name) = setup("consumers");
    let first = client.call(0, &join(&group, "", &name));
    assert_eq!((first.member_epoch, assigned(&first)), (2, vec![0, 1]));
    let a = first.member_id.unwrap();
    let waiting = client.call(1, &join(&group, "b", &name));
    assert_eq!((assigned(&waiting), waiting.heartbeat_interval_ms), (vec![], 100));
    let kept = assigned(&client.call(0, &beat(&group, &a, 2)));
    let owned = TopicPartitions::default().with_topic_id(requests::topic_id(&mut client, &name).topic_id);
    let confirm = beat(&group, &a, 2).with_topic_partitions(Some(vec![owned.with_partitions(kept.clone())]));
    assert_eq!(client.call(0, &confirm).member_epoch, 3);
    assert_eq!(assigned(&client.call(1, &beat(&group, "b", 3))), [1 - kept[0]]);

    let ids = vec![GroupId(text(&group))];
    for version in 0..=1 {
        let described =
            &client.call(version, &ConsumerGroupDescribeRequest::default().with_group_ids(ids.clone())).groups[0];
        assert_eq!((&*described.group_state, &*described.assignor_name), ("Stable", "uniform"));
        assert_eq!(described.members.len(), 2);
        assert_eq!(described.members[0].assignment.topic_partitions[0].topic_name, topic(&name));
    }
    let classic = |client: &mut Client, version| {
        let described =
            client.call(version, &DescribeGroupsRequest::default().with_groups(ids.clone())).groups.remove(0);
        (described.error_code, described.group_state.to_string())
    };
    assert_eq!((classic(&mut client, 5), classic(&mut client, 6).0), ((0, "Dead".to_owned()), 69));
    for (filter, count) in [("Consumer", 1), ("classic", 0)] {
        let listed = client.call(5, &ListGroupsRequest::default().with_types_filter(vec![text(filter)])).groups;
        assert_eq!(listed.iter().filter(|listed| listed.group_id == ids[0]).count(), count);
    }
    let delete = DeleteGroupsRequest::default().with_groups_names(ids.clone());
    assert_eq!(client.call(2, &delete).results[0].error_code, 68, "NON_EMPTY_GROUP");
    for member in [&*a, "b"] {
        assert_eq!(client.call(1, &beat(&group, member, -1)).member_epoch, -1);
    }
    assert_eq!(client.call(2, &delete).results[0].error_code, 0);
    assert_eq!(client.call(1, &beat(&group, "b", 3)).error_code, 69, "GROUP_ID_NOT_FOUND");
}

#[test]
fn librdkafka_and_its_bindings_get_the_configured_heartbeat_interval() {
    for (software, version, is_configured) in [
        ("librdkafka", "2.16.0", true),
        ("confluent-kafka-go", "2.16.0", true),
        ("node-rdkafka", "3.6.0", true),
        ("karafka", "v2.5.0-librdkafka-v2.16.0", true),
        ("apache-kafka-java", "4.3.1", false),
    ] {
        // A connection keeps the software of its first ApiVersions request.
        let ((_, group), mut client) = (with_group("interval"), shared::client());
        let versions = ApiVersionsRequest::default().with_client_software_name(text(software));
        assert_eq!(client.call(3, &versions.with_client_software_version(text(version))).error_code, 0);
        let response = client.call(1, &join(&group, "a", "missing"));
        assert_eq!((response.error_code, response.heartbeat_interval_ms == 5000), (0, is_configured), "{software}");
    }
}

#[test]
fn offsets_need_the_members_epoch_and_a_version_that_has_it() {
    let (mut client, group, name) = setup("epochs");
    let epoch = client.call(1, &join(&group, "a", &name)).member_epoch;
    let offsets = OffsetCommitRequestTopic::default().with_name(topic(&name));
    let commit = OffsetCommitRequest::default()
        .with_group_id(GroupId(text(&group)))
        .with_member_id(text("a"))
        .with_topics(vec![offsets.with_partitions(vec![OffsetCommitRequestPartition::default()])]);
    for (version, epoch, code) in [(8, epoch, 35), (9, epoch + 1, 113), (9, epoch, 0)] {
        let response = client.call(version, &commit.clone().with_generation_id_or_member_epoch(epoch));
        assert_eq!(response.topics[0].partitions[0].error_code, code);
    }
    for (member, epoch, code) in
        [(Some("a"), epoch, 0), (Some("a"), epoch + 1, 113), (Some("x"), epoch, 25), (None, -1, 0)]
    {
        let wanted = OffsetFetchRequestGroup::default().with_group_id(GroupId(text(&group))).with_topics(None);
        let wanted = wanted.with_member_id(member.map(text)).with_member_epoch(epoch);
        let fetched = client.call(9, &OffsetFetchRequest::default().with_groups(vec![wanted])).groups.remove(0);
        assert_eq!((fetched.error_code, fetched.topics.len()), (code, usize::from(code == 0)));
    }
}

#[test]
fn an_expression_picks_up_a_topic_that_is_created_later() {
    let ((mut client, group), name) = (with_group("regex"), unique("regex"));
    let request = join(&group, "a", "").with_subscribed_topic_names(None);
    let with_regex = |regex: &str| request.clone().with_subscribed_topic_regex(Some(text(regex)));
    assert_eq!(client.call(1, &with_regex("(")).error_code, 128, "INVALID_REGULAR_EXPRESSION");
    let mut response = client.call(1, &with_regex(&format!("{name}-[a-z]+")));
    requests::create_topic(&mut client, &format!("{name}-late"), 1);
    let deadline = Instant::now() + PATIENCE;
    while assigned(&response).is_empty() {
        assert!(Instant::now() < deadline, "the topic was not assigned");
        std::thread::sleep(Duration::from_millis(10));
        response = client.call(1, &beat(&group, "a", response.member_epoch));
    }
    assert_eq!(assigned(&response), [0]);
}

#[test]
fn a_huge_subscription_is_rejected_and_the_group_continues() {
    let (mut client, group, name) = setup("huge");
    let epoch = client.call(1, &join(&group, "a", &name)).member_epoch;
    for count in [100, 500] {
        let names = (0..count).map(|index| topic(&format!("{index}{}", "x".repeat(20_000)))).collect();
        let response = client.call(1, &join(&group, "b", "").with_subscribed_topic_names(Some(names)));
        assert_eq!(response.error_code, -1, "UNKNOWN_SERVER_ERROR, as in Kafka");
        assert!(response.error_message.unwrap().contains("does not fit"));
    }
    let response = client.call(1, &beat(&group, "a", epoch));
    assert_eq!((response.error_code, response.member_epoch), (0, epoch));
}

#[test]
fn a_classic_member_cannot_join_if_migration_is_disabled() {
    let options = Options::new().set("offsets.topic.num.partitions", "1");
    let broker = options.set("group.consumer.migration.policy", "disabled").start();
    let mut client = broker.client();
    broker.wait_for("the first member joins", || client.call(1, &join("g", "a", "t")).error_code == 0);
    let no_topics = vec![0, 0, 0, 0, 0, 0, 255, 255, 255, 255];
    let protocol = join_group_request::JoinGroupRequestProtocol::default().with_name(text("range"));
    let request = JoinGroupRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_session_timeout_ms(30_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![protocol.with_metadata(no_topics.into())]);
    for (member, instance) in [("", None), ("known", None), ("", Some(text("i")))] {
        let response = client.call(9, &request.clone().with_member_id(text(member)).with_group_instance_id(instance));
        assert_eq!((response.error_code, &*response.member_id), (23, ""), "INCONSISTENT_GROUP_PROTOCOL");
    }
}

#[test]
fn a_partition_that_awaits_revocation_is_described_with_its_owner() {
    let (mut client, group, name) = setup("revoking");
    let epoch = client.call(1, &join(&group, "a", &name)).member_epoch;
    client.call(1, &join(&group, "b", &name));
    let kept = assigned(&client.call(1, &beat(&group, "a", epoch)));
    assert_eq!(kept.len(), 1);
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![GroupId(text(&group))]);
    let member = client.call(1, &request).groups.remove(0).members.remove(0);
    assert_eq!(member.assignment.topic_partitions[0].partitions, [0, 1]);
    assert_eq!(member.target_assignment.topic_partitions[0].partitions, kept);
}

#[test]
fn describing_a_missing_group_or_an_empty_id_fails_as_in_kafka() {
    let (mut client, group) = with_group("missing");
    let ids = vec![GroupId(text(&group)), GroupId(text(""))];
    let classic = client.call(6, &DescribeGroupsRequest::default().with_groups(ids.clone())).groups;
    assert_eq!(classic[0].error_message, Some(text(&format!("Group {group} not found."))));
    let consumer = client.call(1, &ConsumerGroupDescribeRequest::default().with_group_ids(ids.clone())).groups;
    assert_eq!((consumer[0].error_code, consumer[1].error_code), (69, 24), "GROUP_ID_NOT_FOUND, INVALID_GROUP_ID");
    let share = client.call(1, &ShareGroupDescribeRequest::default().with_group_ids(ids)).groups;
    assert_eq!((share[0].error_code, share[1].error_code), (69, 24));
}

#[test]
fn the_broker_logs_how_to_enable_a_disabled_protocol() {
    let broker = Options::new().set("group.coordinator.rebalance.protocols", "classic").start();
    let response = broker.client().call(1, &join("g", "a", "t"));
    assert_eq!((response.error_code, response.error_message), (35, None), "UNSUPPORTED_VERSION");
    broker.wait_for_log("add it to the broker's group.coordinator.rebalance.protocols");
}
