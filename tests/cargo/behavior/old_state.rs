//! What accumulates in months of ordinary use, such as abandoned groups, is reported and displaces no working application.

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::sync_group_request::SyncGroupRequestAssignment;
use jackdaw_test_support::messages::*;
use jackdaw_test_support::producer::{Producer, Protocol, insist};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, Options};

const UNKNOWN_SERVER_ERROR: i16 = -1;

fn start(options: Options) -> (Broker, Client) {
    let options = options.set(LISTENER.0, LISTENER.1).set("offsets.topic.num.partitions", 1);
    let broker = options.set("group.initial.rebalance.delay.ms", 0).set("log.write.caching", true).start();
    let mut client = broker.client();
    requests::coordinator(&mut client, "g");
    (broker, client)
}

/// Commits offset 0 of the first `partitions` of the topic `events`.
fn commit(client: &mut Client, group: &str, partitions: i32) {
    let partitions = (0..partitions).map(|index| OffsetCommitRequestPartition::default().with_partition_index(index));
    let topic = OffsetCommitRequestTopic::default().with_name(requests::topic("events"));
    let request = OffsetCommitRequest::default().with_group_id(GroupId(text(group)));
    let request = request.with_topics(vec![topic.with_partitions(partitions.collect())]);
    insist(|| client.call(7, &request), |response| response.topics[0].partitions[0].error_code);
}

/// Joins a group as its only member, with an assignment of that size. Returns the error code of SyncGroup.
fn join(client: &mut Client, group: &str, assignment_bytes: usize) -> i16 {
    let join = JoinGroupRequest::default().with_group_id(GroupId(text(group))).with_protocol_type(text("other"));
    let join = join.with_session_timeout_ms(600_000).with_rebalance_timeout_ms(600_000);
    let join = join.with_protocols(vec![JoinGroupRequestProtocol::default().with_name(text("p"))]);
    let joined = insist(|| client.call(3, &join), |joined| joined.error_code);
    let own = SyncGroupRequestAssignment::default().with_member_id(joined.member_id.clone());
    let sync = SyncGroupRequest::default().with_group_id(join.group_id).with_generation_id(joined.generation_id);
    let assignments = vec![own.with_assignment(vec![1; assignment_bytes].into())];
    client.call(2, &sync.with_member_id(joined.member_id).with_assignments(assignments)).error_code
}

#[test]
fn groups_with_members_and_then_those_that_committed_last_have_lag_series() {
    let (broker, mut client) = start(Options::new());
    requests::create_topic(&mut client, "events", 200);
    commit(&mut client, "with-member", 200);
    assert_eq!(join(&mut client, "with-member", 0), 0);
    // Four times the limit of 20,000 partitions.
    (0..400).for_each(|number| commit(&mut client, &format!("abandoned-{number}"), 200));
    commit(&mut client, "recent", 200);
    broker.wait_for("the series of both groups", || {
        let scrape = Scrape::of(&broker.said());
        let has_series = |group| scrape.get(&format!("kafka_consumergroup_members{{consumergroup=\"{group}\"}}"));
        has_series("with-member").is_some() && has_series("recent").is_some()
    });
}

#[test]
fn a_budget_that_abandoned_groups_fill_is_reported_before_commits_fail() {
    let (broker, mut client) = start(Options::new().set("group.state.max.bytes", 1 << 20));
    requests::create_topic(&mut client, "events", 10);
    let doctor = || std::process::Command::new(binary()).args(["doctor", "-b", &broker.address().to_string()]).output();
    assert_eq!(doctor().unwrap().status.code(), Some(0));
    let series = r#"jackdaw_budget_used_ratio{setting="group.state.max.bytes",contents="groups and offsets"}"#;
    let mut groups = 0;
    while Scrape::of(&broker.said()).get(series).unwrap() < 0.8 {
        (groups..groups + 4).for_each(|number| commit(&mut client, &format!("abandoned-{number}"), 10));
        groups += 4;
    }
    let output = doctor().unwrap();
    let report = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(report.contains(&format!("{groups} of its {groups} groups have no members")), "{report}");
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(requests::commit(&mut client, "new", "events", 0, ""), 0);
}

#[test]
fn a_group_that_lacks_only_the_commit_marker_loses_and_holds_nothing() {
    let (broker, mut client) = start(Options::new().set("log.retention.check.interval.ms", 50));
    requests::create_topic(&mut client, "events", 1);
    let mut producer = Producer::begin(&mut client, "writer", Protocol::New, 60_000);
    assert_eq!(producer.write(&mut client, "events", "only"), 0);
    assert_eq!(producer.end(&mut client, true), 0);
    broker.wait_for("the marker", || requests::list_offset(&mut client, "events", 0, -1) == 2);
    for (group, offset) in [("held", 1), ("done", 1), ("slow", 0)] {
        assert_eq!(requests::commit(&mut client, group, "events", offset, ""), 0);
    }
    requests::alter_topic(&mut client, "events", &[("retention.ms", "1"), ("retention.hold.groups", "held")]);
    broker.wait_for("the deletion", || requests::list_offset(&mut client, "events", 0, -2) == 2);
    let lost = |group| format!("jackdaw_retention_lost_records_total{{group=\"{group}\"");
    broker.wait_for("the loss", || !Scrape::of(&broker.said()).all(&lost("slow")).is_empty());
    assert!(Scrape::of(&broker.said()).all(&lost("done")).is_empty());
    assert!(!broker.said().contains("group=done"), "{}", broker.said());
}

#[test]
fn the_cause_of_an_unknown_server_error_is_logged_once() {
    let (broker, mut client) = start(Options::new());
    for (group, bytes) in [("first", 2_000_000), ("second", 3_000_000)] {
        assert_eq!(join(&mut client, group, bytes), UNKNOWN_SERVER_ERROR);
    }
    broker.wait_for_log("raise max.message.bytes of __consumer_offsets group=\"first\"");
    broker.wait_for_log("a minute cause=the group's state (2000");
    assert_eq!(broker.said().matches("UNKNOWN_SERVER_ERROR").count(), 1, "{}", broker.said());
}
