//! Replicas of a tiered partition: restarts, new followers, unclean elections, rolling by age, and disabling.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use jackdaw_test_support::batch::{Batch, now_ms};
use jackdaw_test_support::messages::AlterConfigsRequest;
use jackdaw_test_support::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::{Cluster, requests, transactions};

use super::support::{
    Bucket, EARLIEST, EARLIEST_LOCAL, TIERED, assert_history, fill, listed, record, tiered_topic, until,
    wait_local_start, wait_tiered,
};

const TOPIC: &str = "history";
const LEADER: i32 = 2;
const FOLLOWER: i32 = 3;
const OFFSET_OUT_OF_RANGE: i16 = 1;
const TOPIC_ALREADY_EXISTS: i16 = 36;
const INVALID_CONFIG: i16 = 40;
const TOPIC_RESOURCE: i8 = 2;
const DISABLED: &[(&str, &str)] = &[("remote.storage.enable", "false"), ("remote.log.delete.on.disable", "true")];

/// Node 1 is the only voter, and two brokers have the replicas of the topic.
fn two_replicas(bucket: &Bucket, configs: &[(&str, &str)]) -> Cluster {
    let mut cluster = bucket.cluster(1).and_brokers(2).set("transaction.partition.verification.enable", false).start();
    cluster.start_node(LEADER);
    cluster.start_node(FOLLOWER);
    // A broker that is still fenced when the topic is created does not become its leader.
    cluster.wait_for("three brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 3).then_some(()));
    let mut request = requests::create_request(TOPIC, -1, &[TIERED, &[("min.insync.replicas", "1")], configs].concat());
    let replicas = CreatableReplicaAssignment::default().with_broker_ids(vec![LEADER.into(), FOLLOWER.into()]);
    (request.topics[0].replication_factor, request.topics[0].assignments) = (-1, vec![replicas]);
    cluster.wait_for("the topic", |cluster| {
        matches!(cluster.ask(1, 7, &request)?.topics[0].error_code, 0 | TOPIC_ALREADY_EXISTS).then_some(())
    });
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    wait_serving(&cluster, LEADER);
    cluster
}

/// Waits until the node leads, and returns its high watermark.
fn wait_serving(cluster: &Cluster, node: i32) -> i64 {
    cluster.wait_for("the leader to serve", |cluster| cluster.high_watermark(node, TOPIC, 0))
}

/// The base offset of the first segment in a data directory.
fn first_segment(data_dir: &Path) -> i64 {
    let files = std::fs::read_dir(data_dir.join(format!("{TOPIC}-0"))).unwrap().flatten();
    files.filter_map(|file| file.file_name().to_str()?.strip_suffix(".log")?.parse().ok()).min().unwrap()
}

#[test]
fn a_restart_keeps_the_log_start_offset_below_the_local_start() {
    let bucket = Bucket::new();
    let mut broker = bucket.broker().start();
    let local_start = tiered_topic(&mut broker.client(), TOPIC, 50);
    for is_killed in [true, false] {
        if is_killed {
            broker.kill();
        } else {
            broker.stop();
        }
        broker.start_again();
        let mut client = broker.client();
        wait_local_start(&mut client, TOPIC, 0, local_start);
        assert_eq!(listed(&mut client, TOPIC, 0, EARLIEST).offset, 0);
        assert_history(&mut client, TOPIC, 0, 0..50);
    }
}

#[test]
fn an_empty_follower_copies_only_the_local_tail_and_can_lead_with_the_whole_history() {
    let bucket = Bucket::new();
    let mut cluster = two_replicas(&bucket, &[]);
    let mut client = cluster.client(LEADER);
    let (id, epoch) = requests::producer_id(&mut client);
    let idempotent = record(0).producer(id, epoch, 0);
    assert_eq!(requests::produce(&mut client, TOPIC, 0, &idempotent), 0);
    fill(&mut client, TOPIC, 0, 1..50);
    let local_start = wait_local_start(&mut client, TOPIC, 0, 35);
    until("the follower's local retention", || (first_segment(cluster.data_dir(FOLLOWER)) >= 30).then_some(()));
    // From here on, segments stay, so the follower's disk shows what it has copied.
    requests::alter_topic(&mut client, TOPIC, &[("local.retention.bytes", "-1")]);

    cluster.stop(FOLLOWER);
    cluster.wait_isr(TOPIC, 0, &[LEADER]);
    cluster.wipe(FOLLOWER);
    fill(&mut client, TOPIC, 0, 50..55);
    cluster.start_node(FOLLOWER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    assert!(first_segment(cluster.data_dir(FOLLOWER)) >= local_start);

    cluster.stop(LEADER);
    assert_eq!(wait_serving(&cluster, FOLLOWER), 55);
    let mut client = cluster.client(FOLLOWER);
    assert_eq!(listed(&mut client, TOPIC, 0, EARLIEST).offset, 0);
    assert_history(&mut client, TOPIC, 0, 0..55);
    assert_eq!(requests::produce(&mut client, TOPIC, 0, &idempotent), 0, "the retry of a tiered batch is a duplicate");
}

#[test]
fn an_unclean_election_loses_no_tiered_record_and_no_outcome_of_a_tiered_transaction() {
    let bucket = Bucket::new();
    let mut cluster = two_replicas(&bucket, &[("unclean.leader.election.enable", "true")]);
    let mut client = cluster.client(LEADER);
    fill(&mut client, TOPIC, 0, 0..5);
    cluster.stop(FOLLOWER);
    cluster.wait_isr(TOPIC, 0, &[LEADER]);
    fill(&mut client, TOPIC, 0, 5..40);
    // The last segment, which has the marker, is not rolled and so not tiered.
    requests::alter_topic(&mut client, TOPIC, &[("local.retention.bytes", "-1")]);
    assert_eq!(transactions::write(&mut client, TOPIC, 77, 0, &"a".repeat(1500)), 0);
    requests::produce(&mut client, TOPIC, 0, &Batch::of(["b".repeat(1500)]));
    assert_eq!(transactions::end(&mut client, TOPIC, 77, false), 0);
    assert_eq!(wait_tiered(&mut client, TOPIC, 0, 41), 41);

    cluster.kill(LEADER);
    cluster.start_node(FOLLOWER);
    assert_eq!(wait_serving(&cluster, FOLLOWER), 42, "the tiered records and a new marker");
    let mut client = cluster.client(FOLLOWER);
    assert_history(&mut client, TOPIC, 0, 0..40);
    let request = requests::fetch_request(TOPIC, 0, 40, 5000, 1).with_isolation_level(1);
    let data = client.call(requests::FETCH, &request).responses.remove(0).partitions.remove(0);
    assert_eq!((data.last_stable_offset, transactions::aborted(&data)), (42, Some(vec![(77, 40)])));

    // The former leader truncates what was not tiered, and follows.
    assert_eq!(requests::produce(&mut client, TOPIC, 0, &record(42)), 42);
    cluster.start_node(LEADER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    cluster.stop(FOLLOWER);
    assert_eq!(wait_serving(&cluster, LEADER), 43);
    assert_history(&mut cluster.client(LEADER), TOPIC, 0, 0..40);
    assert_history(&mut cluster.client(LEADER), TOPIC, 0, 42..43);
}

#[test]
fn an_idle_partition_is_uploaded_at_the_upload_age() {
    let bucket = Bucket::new();
    let broker = bucket.broker().start();
    let mut client = broker.client();
    let configs = [("remote.storage.enable", "true"), ("retention.ms", "-1"), ("remote.upload.max.age.ms", "1000")];
    requests::create_topic_with(&mut client, TOPIC, 1, &configs);
    fill(&mut client, TOPIC, 0, 0..3);
    assert_eq!(wait_tiered(&mut client, TOPIC, 0, 3), 3);
    assert_eq!(listed(&mut client, TOPIC, 0, EARLIEST_LOCAL).offset, 0);
}

#[test]
fn disabling_tiering_raises_the_log_start_offset_of_every_replica_to_its_local_start() {
    let bucket = Bucket::new();
    let mut cluster = two_replicas(&bucket, &[]);
    let mut client = cluster.client(LEADER);
    fill(&mut client, TOPIC, 0, 0..40);
    let local_start = wait_local_start(&mut client, TOPIC, 0, 25);
    until("the follower's local retention", || (first_segment(cluster.data_dir(FOLLOWER)) >= 20).then_some(()));
    requests::alter_topic(&mut client, TOPIC, DISABLED);
    for (node, local_start) in [(LEADER, local_start), (FOLLOWER, 20)] {
        wait_serving(&cluster, node);
        let mut client = cluster.client(node);
        let start = until("the log start offset to rise", || {
            let start = listed(&mut client, TOPIC, 0, EARLIEST).offset;
            (start >= local_start && start == listed(&mut client, TOPIC, 0, EARLIEST_LOCAL).offset).then_some(start)
        });
        assert_history(&mut client, TOPIC, 0, start..40);
        let response = client.call(requests::FETCH, &requests::fetch_request(TOPIC, 0, 0, 0, 1));
        assert_eq!(response.responses[0].partitions[0].error_code, OFFSET_OUT_OF_RANGE);
        if node == LEADER {
            cluster.stop(LEADER);
        }
    }
}

#[test]
fn a_replica_that_was_added_before_tiering_is_disabled_leads_with_all_local_records() {
    let bucket = Bucket::new();
    let mut cluster = two_replicas(&bucket, &[]);
    let mut client = cluster.client(LEADER);
    requests::alter_topic(&mut client, TOPIC, &[("local.retention.bytes", "-1")]);
    cluster.stop(FOLLOWER);
    fill(&mut client, TOPIC, 0, 0..80);
    wait_tiered(&mut client, TOPIC, 0, 65);
    // The next leader has larger segments, so its local log will start within an object.
    requests::alter_topic(&mut client, TOPIC, &[("internal.segment.bytes", "2700")]);
    cluster.start_node(FOLLOWER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    cluster.stop(LEADER);
    wait_serving(&cluster, FOLLOWER);
    let mut client = cluster.client(FOLLOWER);
    requests::alter_topic(&mut client, TOPIC, &[("local.retention.bytes", "9000")]);
    let local_start = wait_local_start(&mut client, TOPIC, 0, 20);
    requests::alter_topic(&mut client, TOPIC, &[("local.retention.bytes", "-1")]);

    cluster.wipe(LEADER);
    cluster.start_node(LEADER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    let copied_from = first_segment(cluster.data_dir(LEADER));
    // The new replica has more records than the leader now.
    requests::delete_records(&mut client, TOPIC, 0, local_start);
    requests::alter_topic(&mut client, TOPIC, DISABLED);
    cluster.stop(FOLLOWER);
    assert_eq!(wait_serving(&cluster, LEADER), 80);
    assert_history(&mut cluster.client(LEADER), TOPIC, 0, local_start..80);
    assert!((1..local_start).contains(&copied_from), "{copied_from} is not the start of the object with {local_start}");
}

/// The follower has skipped tiered records that the leader has locally. Returns the local start offsets of both.
fn with_short_follower(bucket: &Bucket) -> (Cluster, i64, i64) {
    let mut cluster = two_replicas(bucket, &[]);
    let mut client = cluster.client(LEADER);
    cluster.stop(FOLLOWER);
    fill(&mut client, TOPIC, 0, 0..15);
    let long_start = wait_local_start(&mut client, TOPIC, 0, 1);
    requests::alter_topic(&mut client, TOPIC, &[("local.retention.bytes", "-1")]);
    fill(&mut client, TOPIC, 0, 15..45);
    let tiered_end = wait_tiered(&mut client, TOPIC, 0, 30);
    cluster.configure(FOLLOWER, "follower.fetch.last.tiered.offset.enable", true);
    cluster.start_node(FOLLOWER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    let short_start = first_segment(cluster.data_dir(FOLLOWER));
    assert!(short_start >= tiered_end);
    (cluster, long_start, short_start)
}

/// Checks that a broker rejects both APIs for this reason. AlterConfigs disables tiering by leaving the setting out.
#[track_caller]
fn assert_disabling_rejected(cluster: &Cluster, node: i32, reason: &str) {
    let mut request = requests::alter_request(TOPIC_RESOURCE, TOPIC, DISABLED[0].0, 0, Some("false"));
    let mut consent = requests::alter_request(TOPIC_RESOURCE, TOPIC, DISABLED[1].0, 0, Some("true"));
    request.resources[0].configs.append(&mut consent.resources[0].configs);
    let (code, message) = requests::alter(&mut cluster.client(node), &request);
    assert!(code == INVALID_CONFIG && message.contains(reason), "{code}: {message}");

    let consent = AlterableConfig::default().with_name(DISABLED[1].0.into()).with_value(Some("true".into()));
    let resource = AlterConfigsResource::default().with_resource_type(TOPIC_RESOURCE).with_resource_name(TOPIC.into());
    let request = AlterConfigsRequest::default().with_resources(vec![resource.with_configs(vec![consent])]);
    let response = cluster.client(node).call(0, &request).responses.remove(0);
    assert_eq!((response.error_code, response.error_message.as_deref()), (code, Some(message.as_str())));
}

#[test]
fn tiering_cannot_be_disabled_until_a_replica_that_skipped_local_records_is_removed() {
    let bucket = Bucket::new();
    let (mut cluster, long_start, short_start) = with_short_follower(&bucket);
    let is_short = format!("broker {FOLLOWER} starts at offset {short_start}");
    assert_disabling_rejected(&cluster, 1, &is_short);
    cluster.stop(FOLLOWER);
    assert_disabling_rejected(&cluster, LEADER, "broker 3 is not in the ISR");
    cluster.start_node(FOLLOWER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    cluster.stop(LEADER);
    wait_serving(&cluster, FOLLOWER);
    assert_disabling_rejected(&cluster, 1, "broker 2 is not in the ISR");
    cluster.start_node(LEADER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    assert_disabling_rejected(&cluster, FOLLOWER, &is_short);

    cluster.jackdaw(&["topic", "reassign", TOPIC, "--replicas", "2", "--yes"]);
    cluster.wait_isr(TOPIC, 0, &[LEADER]);
    requests::alter_topic(&mut cluster.client(LEADER), TOPIC, DISABLED);
    cluster.jackdaw(&["topic", "reassign", TOPIC, "--replicas", "2,3", "--yes"]);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    cluster.stop(LEADER);
    assert_eq!(wait_serving(&cluster, FOLLOWER), 45);
    assert_history(&mut cluster.client(FOLLOWER), TOPIC, 0, long_start..45);
}

#[test]
fn tiering_can_be_disabled_once_the_skipped_records_are_past_the_local_limits_or_trimmed() {
    let bucket = Bucket::new();
    let (mut cluster, long_start, short_start) = with_short_follower(&bucket);
    // Local retention does not get to the records.
    cluster.stop(LEADER);
    cluster.configure(LEADER, "log.retention.check.interval.ms", 3_600_000);
    cluster.start_node(LEADER);
    cluster.wait_isr(TOPIC, 0, &[LEADER, FOLLOWER]);
    let mut client = cluster.client(FOLLOWER);
    requests::produce(&mut client, TOPIC, 0, &record(45).timestamp(now_ms()));
    requests::alter_topic(&mut client, TOPIC, &[DISABLED[1]]);
    let dry_run =
        requests::alter_request(TOPIC_RESOURCE, TOPIC, DISABLED[0].0, 0, Some("false")).with_validate_only(true);
    let within_limits = ("1000000000000", "100000", INVALID_CONFIG);
    for (ms, bytes, code) in [("3600000", "-1", 0), within_limits, ("-1", "1", 0), within_limits] {
        requests::alter_topic(&mut client, TOPIC, &[("local.retention.ms", ms), ("local.retention.bytes", bytes)]);
        until("the new limits to apply", || (requests::alter(&mut client, &dry_run).0 == code).then_some(()));
    }
    assert_eq!(first_segment(cluster.data_dir(LEADER)), long_start);

    let start = wait_local_start(&mut client, TOPIC, 0, short_start);
    fill(&mut client, TOPIC, 0, 46..60);
    wait_tiered(&mut client, TOPIC, 0, start + 1);
    requests::delete_records(&mut client, TOPIC, 0, start);
    // A controller that cannot connect to the brokers relies on the one that forwards the request.
    cluster.stop(1);
    let listeners = format!("PLAINTEXT://{},INTERNAL://{}", cluster.address(1), cluster.internal_address(1));
    cluster.configure(1, "listeners", format!("{listeners},CONTROLLER://{}", cluster.controller_address(1)));
    cluster.configure(1, "advertised.listeners", listeners);
    cluster.configure(
        1,
        "listener.security.protocol.map",
        "PLAINTEXT:PLAINTEXT,INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT",
    );
    cluster.configure(1, "inter.broker.listener.name", "INTERNAL");
    cluster.start_node(1);
    assert_disabling_rejected(&cluster, 1, "broker 2 did not report");
    requests::alter_topic(&mut client, TOPIC, DISABLED);
    assert_history(&mut client, TOPIC, 0, 46..60);
}

#[test]
fn a_leader_with_a_corrupt_batch_steps_down_and_an_intact_replica_uploads_it() {
    let bucket = Bucket::new();
    // Such a topic has no buffer, so its batches are in the segment's file.
    let cluster = two_replicas(&bucket, &[("write.caching", "true")]);
    let mut client = cluster.client(LEADER);
    fill(&mut client, TOPIC, 0, 0..5);
    let segment = cluster.data_dir(LEADER).join(format!("{TOPIC}-0/{:020}.log", 0));
    File::options().write(true).open(segment).unwrap().write_all_at(b"?", 100).unwrap();
    // It rolls the segment, and its response may be that of a former leader.
    requests::produce_bytes(&mut client, TOPIC, 0, Batch::of(["x".repeat(1500)]).bytes());

    wait_serving(&cluster, FOLLOWER);
    let mut client = cluster.client(FOLLOWER);
    requests::produce(&mut client, TOPIC, 0, &Batch::of(["x".repeat(1500)]));
    wait_local_start(&mut client, TOPIC, 0, 5);
    assert_history(&mut client, TOPIC, 0, 0..5);
    assert!(cluster.data_dir(LEADER).join("damage-report.txt").exists());
}

#[test]
fn a_new_leader_that_missed_a_deletion_never_serves_the_deleted_records() {
    let bucket = Bucket::new();
    let mut cluster = two_replicas(&bucket, &[("unclean.leader.election.enable", "true")]);
    let mut client = cluster.client(LEADER);
    fill(&mut client, TOPIC, 0, 0..8);
    cluster.stop(FOLLOWER);
    requests::delete_records(&mut client, TOPIC, 0, 5);
    cluster.stop(LEADER);
    cluster.start_node(FOLLOWER);
    let mut client = cluster.client(FOLLOWER);
    let first = until("the leader", || Some(listed(&mut client, TOPIC, 0, EARLIEST)).filter(|it| it.error_code == 0));
    assert_eq!(first.offset, 5);
    assert_history(&mut client, TOPIC, 0, 5..8);
}
