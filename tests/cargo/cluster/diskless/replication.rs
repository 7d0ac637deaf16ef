//! Replication through a store that works, if slowly.

use std::time::Duration;

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::requests;
use jackdaw_test_support::scrape::Scrape;
use jackdaw_test_support::transactions::{self, UNVERIFIED};
use jackdaw_tiered::mock::{Fault, Op};

use super::support::{ENABLED, Fixture, NODES, PRODUCE, SHARED, TOPIC, acknowledged, send};
use crate::another;
use crate::tiered::support::{TIERED, assert_history, fill, wait_local_start};

const SHRINKS: &str = "kafka_server_replicamanager_isrshrinks_total";

/// Redpanda 30429.
#[test]
fn uploads_that_end_in_reverse_order_keep_the_order_of_a_producers_batches() {
    let fixture = Fixture::start(&[]);
    let (mut client, first, direct) = (fixture.client(), fixture.sent.get(), fixture.count("fallback_bytes"));
    fixture.s3.inject_times(Op::Put, SHARED, Fault::Hang, 1);
    let earlier = send(&mut client, TOPIC, -1, [fixture.next()]);
    fixture.wait_for_faults(1);
    let uploaded = fixture.count("uploaded_objects");
    let later = send(&mut client, TOPIC, -1, [fixture.next()]);
    fixture.cluster.wait_for("the later upload", |_| (fixture.count("uploaded_objects") > uploaded).then_some(()));
    assert_eq!(fixture.cluster.high_watermark(fixture.leader(), TOPIC, 0), Some(first as i64));

    fixture.s3.heal();
    assert_eq!([earlier, later].map(|id| acknowledged(&mut client, id)), [first, first + 1]);
    assert_eq!(fixture.count("fallback_bytes"), direct);
    fixture.assert_replicas();
}

/// Redpanda 31106 and Inkless 615.
#[test]
fn switching_with_uploads_in_flight_duplicates_no_batch_even_if_the_last_five_are_retried() {
    let fixture = Fixture::start(&[]);
    fixture.s3.inject(Op::Any, SHARED, Fault::Slow(Duration::from_millis(40)));
    let (mut client, mut admin) = (fixture.client(), fixture.client());
    for is_enabled in ["false", "true"].repeat(3) {
        let first = fixture.sent.get();
        let mut ids = Vec::from_iter((0..5).map(|_| send(&mut client, TOPIC, -1, [fixture.next()])));
        requests::alter_topic(&mut admin, TOPIC, &[(ENABLED.0, is_enabled)]);
        ids.extend((first..first + 5).map(|at| send(&mut client, TOPIC, -1, [fixture.producer.batch(at, 1)])));
        let offsets = Vec::from_iter(ids.into_iter().map(|id| acknowledged(&mut client, id)));
        assert_eq!(offsets, Vec::from_iter(first..first + 5).repeat(2));
    }
    fixture.wait_for_pointers();
    fixture.assert_replicas();
}

/// AutoMQ 1784.
#[test]
fn bursts_on_a_thousand_partitions_share_objects_and_reach_their_own_logs() {
    let fixture =
        Fixture::start(&[("diskless.upload.interval.ms", "250"), ("log.retention.check.interval.ms", "60000")]);
    fixture.create_next_to("wide", 1000, &[ENABLED, ("write.caching", "true")]);
    let (mut client, uploaded) = (fixture.client(), fixture.count("uploaded_objects"));
    let text = |burst: i32, index: i32| format!("burst {burst} of partition {index}");
    for burst in 0..3 {
        let id = send(&mut client, "wide", -1, (0..1000).map(|index| Batch::of([text(burst, index)])));
        acknowledged(&mut client, id);
    }
    assert!((1..50).contains(&(fixture.count("uploaded_objects") - uploaded)));
    assert_eq!(fixture.count("download_errors"), 0);
    let mut request = requests::fetch_request("wide", 0, 0, 0, 0);
    request.topics[0].partitions = (0..1000).map(|index| requests::fetch_partition(index, 0)).collect();
    for node in NODES {
        let partitions = fixture.cluster.wait_for("the high watermarks", |cluster| {
            let partitions = cluster.ask(node, requests::FETCH, &request)?.responses.pop()?.partitions;
            partitions.iter().all(|it| it.high_watermark == 3).then_some(partitions)
        });
        for data in partitions {
            let expected = [0, 1, 2].map(|burst| text(burst, data.partition_index));
            assert_eq!(batch::texts(data.records.unwrap()), expected, "node {node}");
        }
    }
}

/// Inkless 750.
#[test]
fn eight_partitions_that_lag_by_more_than_a_response_all_catch_up_through_the_store() {
    // A paused follower lags for as long as a busy machine needs, whereas a hanging download times out.
    let timeouts = ["broker.session.timeout.ms", "replica.stall.time.max.ms", "replica.lag.time.max.ms"];
    let fixture = Fixture::start(&timeouts.map(|name| (name, "120000")));
    fixture.create_next_to("eight", 8, &[ENABLED, ("write.caching", "true")]);
    let (cluster, leader, controller) = (&fixture.cluster, fixture.leader(), fixture.cluster.controller());
    let lagging = NODES.into_iter().find(|id| ![leader, controller].contains(id)).unwrap();
    let (mut client, direct) = (fixture.client(), fixture.count("fallback_bytes"));
    let large = Batch::of(["x".repeat(900_000)]).bytes();
    let uploaded = || Scrape::of(&cluster.said(leader)).count("jackdaw_diskless_uploaded_bytes_total");
    cluster.pause(lagging);
    let ids = Vec::from_iter((1..=24).map(|count| {
        let request = requests::produce_request("eight", count % 8, -1, large.clone()).with_timeout_ms(120_000);
        let id = client.send(PRODUCE, &request);
        cluster.wait_for("the upload", |_| (uploaded() > count as usize * 900_000).then_some(()));
        id
    }));

    cluster.resume(lagging);
    assert_eq!(Vec::from_iter(ids.into_iter().map(|id| acknowledged(&mut client, id)))[16..], [2; 8]);
    assert_eq!((fixture.count("fallback_bytes"), fixture.sum(SHRINKS)), (direct, 0));
}

/// Inkless 586.
#[test]
fn classic_and_internal_topics_do_not_wait_for_the_downloads_of_a_topic_that_is_diskless_by_default() {
    let fixture = Fixture::start(&[("log.diskless.enable", "true"), ("offsets.topic.num.partitions", "1")]);
    fixture.create_next_to("inherits", 1, &[]);
    fixture.create_next_to("classic", 1, &[(ENABLED.0, "false")]);
    let mut client = fixture.client();
    requests::coordinator(&mut client, "group");
    fixture.s3.inject(Op::Get, SHARED, Fault::Hang);
    let waiting = send(&mut client, "inherits", -1, [Batch::of(["diskless"])]);
    fixture.wait_for_faults(2);
    let uploaded = fixture.count("uploaded_objects");

    fixture.cluster.produce("classic", 0, &Batch::of(["classic"]));
    fixture.cluster.wait_for("a commit", |cluster| {
        let mut coordinator = cluster.client(cluster.leader("__consumer_offsets", 0));
        (requests::commit(&mut coordinator, "group", "classic", 1, "") == 0).then_some(())
    });
    assert_eq!(fixture.cluster.high_watermark(fixture.leader(), "inherits", 0), Some(0));
    assert_eq!(fixture.count("uploaded_objects"), uploaded);
    fixture.s3.heal();
    assert_eq!(acknowledged(&mut client, waiting), 0);
}

/// Inkless 711.
#[test]
fn a_replica_that_is_rebuilt_and_elected_keeps_the_tiered_history() {
    let mut fixture = Fixture::start(&[]);
    fixture.create_next_to("history", 1, &[TIERED, &[ENABLED]].concat());
    let leader = fixture.leader();
    fill(&mut fixture.client(), "history", 0, 0..25);
    wait_local_start(&mut fixture.client(), "history", 0, 10);

    let (cluster, successor) = (&mut fixture.cluster, leader % 3 + 1);
    cluster.stop(successor);
    cluster.replace_disk(successor);
    cluster.wait_isr("history", 0, &NODES);
    cluster.stop(leader);
    cluster.wait_for("the rebuilt replica to lead", |cluster| cluster.high_watermark(successor, "history", 0));
    fill(&mut cluster.client(successor), "history", 0, 25..45);
    wait_local_start(&mut cluster.client(successor), "history", 0, 30);
    assert_history(&mut cluster.client(successor), "history", 0, 0..45);
}

#[test]
fn a_record_with_acks_1_survives_the_leader_and_its_unfinished_upload_changes_no_log() {
    let mut fixture = Fixture::start(&[]);
    let (leader, mut client) = (fixture.leader(), fixture.client());
    fixture.s3.inject_times(Op::Put, SHARED, Fault::Slow(Duration::from_millis(500)), 1);
    let id = client.send(PRODUCE, &requests::produce_request(TOPIC, 0, 1, fixture.next().bytes()).with_timeout_ms(0));
    let offset = acknowledged(&mut client, id) as i64;
    assert_eq!(fixture.cluster.high_watermark(leader, TOPIC, 0), Some(offset + 1));
    fixture.s3.inject_times(Op::Put, SHARED, Fault::Hang, 1);
    send(&mut client, TOPIC, 1, [Batch::of(["never acknowledged"])]);
    fixture.wait_for_faults(2);

    fixture.cluster.kill(leader);
    fixture.cluster.wait_leader(TOPIC, 0, |id| id != leader && id > 0);
    fixture.s3.heal();
    fixture.produce();
    fixture.cluster.start_node(leader);
    fixture.wait_for_pointers();
    fixture.assert_replicas();
}

#[test]
fn a_transaction_needs_one_upload_and_followers_know_that_it_was_aborted() {
    let fixture = Fixture::start(&[UNVERIFIED]);
    let (mut client, first, uploaded) =
        (fixture.client(), fixture.sent.get() as i64, fixture.count("uploaded_objects"));
    for producer in 70..75 {
        assert_eq!(transactions::write(&mut client, TOPIC, producer, 0, "value"), 0);
        assert_eq!(transactions::end(&mut client, TOPIC, producer, producer > 70), 0);
    }
    // A fetch that comes during the append of a marker has that uploaded.
    assert!((5..10).contains(&(fixture.count("uploaded_objects") - uploaded)));
    let mut follower = fixture.cluster.client(another(&fixture.cluster, fixture.leader()));
    let data = fixture.cluster.wait_for("the last stable offset", |_| {
        let data = transactions::fetch(&mut follower, 12, TOPIC, transactions::COMMITTED, first, 1 << 20);
        (data.last_stable_offset == first + 10).then_some(data)
    });
    assert_eq!(transactions::aborted(&data), Some(vec![(70, first)]));
}
