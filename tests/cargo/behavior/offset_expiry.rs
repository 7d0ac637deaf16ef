//! A committed offset outlasts its retention while its group has unread records, and such offsets never block other groups.
//!
//! `offsets.retention.minutes` is at least a minute, so these tests commit with a retention of their own.

use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::messages::join_group_request::JoinGroupRequestProtocol;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::{
    ConsumerGroupHeartbeatRequest, GroupId, JoinGroupRequest, OffsetCommitRequest, SyncGroupRequest,
};
use jackdaw_test_support::producer::insist;
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use jackdaw_test_support::{Broker, Client, Options};

use crate::group_kinds::committed;

const TOPIC: &str = "orders";
const RECORDS: i64 = 3;
const EVICTED: &str = "evicted committed offsets that are older than offsets.retention.minutes";
const HELD_EVICTED: &str = "evicted the offsets of an inactive group that retention.hold.groups names";

fn options() -> Options {
    let options = Options::new().set("offsets.topic.num.partitions", 1).set("log.write.caching", true);
    options.set("group.initial.rebalance.delay.ms", 0).set(LISTENER.0, LISTENER.1)
}

fn checking_often() -> Options {
    options().set("offsets.retention.check.interval.ms", 20)
}

/// Starts a broker whose topic has some records, and a hold for the group `held`.
fn start(options: Options) -> (Broker, Client) {
    let broker = options.start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, TOPIC, 1, &[("retention.hold.groups", "held")]);
    for _ in 0..RECORDS {
        requests::produce(&mut client, TOPIC, 0, &Batch::of(["order"]));
    }
    requests::coordinator(&mut client, "any");
    (broker, client)
}

fn commit_request(group: &str, offset: i64, retention: Duration) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(offset);
    OffsetCommitRequest::default()
        .with_group_id(GroupId(text(group)))
        .with_retention_time_ms(retention.as_millis() as i64)
        .with_topics(vec![OffsetCommitRequestTopic::default().with_name(topic(TOPIC)).with_partitions(vec![partition])])
}

fn commit(client: &mut Client, group: &str, offset: i64, retention: Duration) {
    let response = client.call(4, &commit_request(group, offset, retention));
    assert_eq!(response.topics[0].partitions[0].error_code, 0, "{group}");
}

/// Commits an offset whose retention has passed at once.
fn abandon(client: &mut Client, group: &str, offset: i64) {
    commit(client, group, offset, Duration::ZERO);
}

fn await_expiry(broker: &Broker, client: &mut Client, group: &str) {
    broker.wait_for(&format!("the expiry of {group}"), || committed(client, group).is_empty());
}

/// Returns after a check that began later than this call.
fn await_check(broker: &Broker, client: &mut Client) {
    for _ in 0..2 {
        abandon(client, "caught-up", RECORDS);
        await_expiry(broker, client, "caught-up");
    }
}

#[test]
fn an_offset_expires_only_when_its_next_record_is_deleted_and_no_hold_names_its_group() {
    let (broker, mut client) = start(checking_often());
    abandon(&mut client, "stopped", 1);
    abandon(&mut client, "held", 1);
    await_check(&broker, &mut client);
    assert_eq!(committed(&mut client, "stopped"), [1]);

    requests::delete_records(&mut client, TOPIC, 0, 2);
    await_expiry(&broker, &mut client, "stopped");
    await_check(&broker, &mut client);
    assert_eq!(committed(&mut client, "held"), [1]);

    requests::alter_topic(&mut client, TOPIC, &[("retention.hold.groups", "")]);
    await_expiry(&broker, &mut client, "held");
}

#[test]
fn a_setting_expires_offsets_with_unread_records_as_kafka_does() {
    let (broker, mut client) = start(checking_often().set("offsets.retention.unread.enable", false));
    for group in ["stopped", "held"] {
        abandon(&mut client, group, 1);
        await_expiry(&broker, &mut client, group);
    }
}

#[test]
fn the_retention_of_a_consumer_group_counts_from_its_last_departure_also_after_a_restart() {
    let retention = Duration::from_secs(2);
    let (mut broker, mut client) = start(checking_often());
    commit(&mut client, "quiet", 1, retention);
    let heartbeat = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("quiet")))
        .with_member_id(text("AAAAAAAAAAAAAAAAAAAAAQ"));
    let join = heartbeat.clone().with_rebalance_timeout_ms(60_000).with_topic_partitions(Some(Vec::new()));
    assert_eq!(client.call(1, &join.with_subscribed_topic_names(Some(vec![topic(TOPIC)]))).error_code, 0);
    requests::delete_records(&mut client, TOPIC, 0, RECORDS);
    commit(&mut client, "timer", RECORDS, retention);
    await_expiry(&broker, &mut client, "timer");

    let before_departure = Instant::now();
    assert_eq!(client.call(1, &heartbeat.with_member_epoch(-1)).error_code, 0);
    broker.stop();
    broker.start_again();
    let mut client = broker.client();
    requests::coordinator(&mut client, "quiet");
    await_expiry(&broker, &mut client, "quiet");
    // The broker's clock has whole milliseconds.
    assert!(before_departure.elapsed() + Duration::from_millis(50) >= retention, "{:?}", before_departure.elapsed());
}

fn budget_ratio(broker: &Broker) -> f64 {
    let series = r#"jackdaw_budget_used_ratio{setting="group.state.max.bytes",contents="groups and offsets"}"#;
    Scrape::of(&broker.said()).get(series).unwrap()
}

fn doctor(broker: &Broker) -> String {
    let output = Command::new(binary()).args(["doctor", "-b", &broker.address().to_string()]).output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
    format!("exit {:?}: {report}", output.status.code())
}

#[test]
fn abandoned_groups_are_evicted_for_new_ones_without_waiting_for_a_check() {
    let (broker, mut client) = start(options().set("group.state.max.bytes", 1 << 20));
    abandon(&mut client, "held", 1);
    assert_eq!(requests::commit(&mut client, "recent", TOPIC, 1, ""), 0);
    // The budget has space for about 280 groups.
    for number in 0..1000 {
        abandon(&mut client, &format!("abandoned-{number:03}"), 1);
        if number % 20 == 0 {
            broker.wait_for("an eviction", || budget_ratio(&broker) < 0.76);
        }
    }
    broker.wait_for_log(EVICTED);
    let kept = ["held", "recent", "abandoned-000", "abandoned-999"].map(|group| committed(&mut client, group).len());
    assert_eq!(kept, [1, 1, 0, 1]);
    broker.wait_for("an eviction", || budget_ratio(&broker) < 0.76);
    assert!(doctor(&broker).starts_with("exit Some(0)"), "{}", doctor(&broker));
}

#[test]
fn abandoned_groups_are_evicted_for_a_large_group_that_nears_its_share() {
    let (broker, mut client) = start(options().set("group.state.max.bytes", 1 << 20));
    requests::add_partitions(&mut client, TOPIC, 50);
    (0..190).for_each(|number| abandon(&mut client, &format!("abandoned-{number}"), 1));
    // The group grows to a quarter of the budget, and must be able to take that much again.
    for index in 0..50 {
        let mut request = commit_request("large", 0, Duration::from_secs(3600));
        request.topics[0].partitions[0].partition_index = index;
        request.topics[0].partitions[0].committed_metadata = Some(text(&"m".repeat(4000)));
        broker.wait_for("the commit", || client.call(4, &request).topics[0].partitions[0].error_code == 0);
    }
    assert_eq!(committed(&mut client, "abandoned-189"), [1]);
}

#[test]
fn a_held_group_is_evicted_when_nothing_else_can_be() {
    let (broker, mut client) = start(checking_often().set("group.state.max.bytes", 1 << 20));
    abandon(&mut client, "held", 1);
    let mut groups = 0;
    while budget_ratio(&broker) < 0.77 {
        for number in groups..groups + 10 {
            assert_eq!(requests::commit(&mut client, &format!("recent-{number}"), TOPIC, 1, ""), 0);
        }
        groups += 10;
    }
    broker.wait_for_log(HELD_EVICTED);
    assert!(committed(&mut client, "held").is_empty());
    assert!((0..groups).all(|number| committed(&mut client, &format!("recent-{number}")) == [1]));
}

#[test]
fn abandoned_groups_are_evicted_near_the_limit_of_groups_in_one_partition() {
    let (broker, mut client) = start(options());
    // Eviction begins at three quarters of 20,000 groups.
    for hundred in 0..150 {
        let request = |number| commit_request(&format!("abandoned-{hundred:03}{number:02}"), 1, Duration::ZERO);
        let in_flight: Vec<i32> = (0..100).map(|number| client.send(4, &request(number))).collect();
        for correlation_id in in_flight {
            assert_eq!(client.recv::<OffsetCommitRequest>(4, correlation_id).topics[0].partitions[0].error_code, 0);
        }
    }
    broker.wait_for_log(EVICTED);
    assert!(committed(&mut client, "abandoned-00000").is_empty());
    assert_eq!(committed(&mut client, "abandoned-02000"), [1]);
}

#[test]
fn the_doctor_fails_for_a_stopped_group_but_only_advises_on_an_abandoned_one() {
    let (broker, mut client) = start(options());
    requests::delete_records(&mut client, TOPIC, 0, RECORDS);
    assert_eq!(requests::commit(&mut client, "held", TOPIC, 0, ""), 0);
    let report = doctor(&broker);
    assert!(report.starts_with("exit Some(1)") && report.contains("deleted before group held read them"), "{report}");
    abandon(&mut client, "held", 0);
    let report = doctor(&broker);
    assert!(report.starts_with("exit Some(0)") && report.contains("1 group has been inactive"), "{report}");
}

/// Starts the only member of a group, which is static. Returns the generation that it gets.
fn start_static_member(client: &mut Client, topics: &[&str]) -> i32 {
    let mut subscription = vec![0, 0, 0, 0, 0, topics.len() as u8];
    for name in topics {
        subscription.extend([0, name.len() as u8].iter().chain(name.as_bytes()));
    }
    let join = JoinGroupRequest::default()
        .with_group_id(GroupId(text("static")))
        .with_group_instance_id(Some(text("instance")))
        .with_session_timeout_ms(600_000)
        .with_rebalance_timeout_ms(600_000)
        .with_protocol_type(text("consumer"))
        .with_protocols(vec![
            JoinGroupRequestProtocol::default().with_name(text("range")).with_metadata(subscription.into()),
        ]);
    let joined = insist(|| client.call(5, &join), |joined| joined.error_code);
    let sync = SyncGroupRequest::default().with_group_id(join.group_id).with_generation_id(joined.generation_id);
    assert_eq!(client.call(3, &sync.with_member_id(joined.member_id)).error_code, 0);
    joined.generation_id
}

#[test]
fn a_static_member_gets_a_new_generation_only_when_it_restarts_with_another_topic() {
    let (_broker, mut client) = start(options());
    let subscriptions = [&[TOPIC][..], &[TOPIC], &[TOPIC, "added"], &["added", TOPIC]];
    assert_eq!(subscriptions.map(|topics| start_static_member(&mut client, topics)), [1, 1, 2, 2]);
}
