//! `jackdaw group` with consumer groups (KIP-848) and Streams groups (KIP-1071).

use jackdaw_protocol::messages::streams_group_heartbeat_request::{Subtopology, Topology};
use jackdaw_protocol::messages::{ConsumerGroupHeartbeatRequest, GroupId, StreamsGroupHeartbeatRequest};
use jackdaw_test_support::requests::{self, text, topic};
use serde_json::json;

use super::*;

const LEAVE_EPOCH: i32 = -1;

/// Checks a group named like its topic of five records. `leave` removes its only member, which has no committed offset.
fn describe_reset_and_delete(cli: &Cli, name: &str, kind: &str, assignment: &str, leave: impl FnOnce()) {
    let group = &cli.json(&["group", "describe", name])[0];
    assert_eq!(group["type"], kind);
    assert!(group["group_epoch"].as_i64() > Some(0) && group["members"][0]["epoch"] == group["assignment_epoch"]);
    assert_eq!(group["members"][0]["partitions"], json!({name: [0]}));
    let offset = &group["offsets"][0];
    assert_eq!((&offset["lag"], &offset["max_lag"], &offset["member"]), (&Value::Null, &json!(5), &json!("m")));
    let shown = cli.ok(&["group", "describe", name]);
    assert!(shown.contains("TARGET-ASSIGNMENT") && shown.contains(assignment), "{shown}");
    assert!(cli.ok(&["group", "list", "--type", kind]).contains(&format!("\n{name} ")));
    assert!(cli.refused(1, &["group", "reset", name, name, "--offset", "2", "--yes"]).contains("1 active members"));
    assert!(cli.refused(1, &["group", "delete", name, "--yes"]).contains("1 active members"));

    leave();
    cli.ok(&["group", "reset", name, name, "--offset", "2", "--yes"]);
    let group = &cli.json(&["group", "describe", name])[0];
    assert_eq!((&group["type"], &group["state"]), (&json!(kind), &json!("Empty")));
    assert_eq!(group["offsets"][0]["lag"], 3);
    cli.ok(&["group", "delete", name, "--yes"]);
    assert!(cli.refused(1, &["group", "describe", name]).contains("GROUP_ID_NOT_FOUND"));
}

#[test]
fn a_consumer_group_is_described_reset_and_deleted() {
    let (cli, name) = (Cli::new(), "modern");
    cli.numbered(name, 5);
    let mut client = cli.broker.client();
    requests::coordinator(&mut client, name);
    let mut heartbeat = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(name)))
        .with_member_id(text("m"))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![topic(name)]))
        .with_topic_partitions(Some(Vec::new()));
    cli.broker.wait_for("an assignment", || {
        let response = client.call(1, &heartbeat);
        heartbeat.member_epoch = response.member_epoch.max(0);
        response.assignment.is_some_and(|assignment| !assignment.topic_partitions.is_empty())
    });
    describe_reset_and_delete(&cli, name, "consumer", "modern:0", || {
        assert_eq!(client.call(1, &heartbeat.with_member_epoch(LEAVE_EPOCH)).error_code, 0);
    });
}

#[test]
fn a_streams_group_is_described_reset_and_deleted() {
    let (cli, name) = (Cli::new(), "streaming");
    cli.numbered(name, 5);
    cli.ok(&["config", "set", "streams.initial.rebalance.delay.ms=0", "--group", name]);
    let mut client = cli.broker.client();
    requests::coordinator(&mut client, name);
    let subtopology = Subtopology::default().with_subtopology_id(text("0")).with_source_topics(vec![topic(name)]);
    let mut heartbeat = StreamsGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text(name)))
        .with_member_id(text("m"))
        .with_process_id(Some(text("p")))
        .with_rebalance_timeout_ms(60_000)
        .with_topology(Some(Topology::default().with_subtopologies(vec![subtopology])))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()));
    cli.broker.wait_for("a task", || {
        let response = client.call(0, &heartbeat);
        if response.error_code == 0 {
            (heartbeat.member_epoch, heartbeat.topology) = (response.member_epoch, None);
        }
        response.active_tasks.is_some_and(|tasks| !tasks.is_empty())
    });
    describe_reset_and_delete(&cli, name, "streams", "active=0_0", || {
        assert_eq!(client.call(0, &heartbeat.with_member_epoch(LEAVE_EPOCH)).error_code, 0);
    });
}
