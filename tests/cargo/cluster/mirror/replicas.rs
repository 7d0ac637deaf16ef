//! The replicas of a mirror partition agree, whichever of them fails.

use bytes::Bytes;
use jackdaw_protocol::messages::ResponseError;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::transactions::{self, COMMITTED};
use jackdaw_test_support::{Cluster, ClusterOptions, log_dirs, requests};

use super::scripted::{Scripted, SourceLog, TOPIC, batches_from, stored, ten, try_batches_from};
use super::support::{Destination, request};

const NODES: [i32; 3] = [1, 2, 3];

/// Three nodes that have copied the source up to `end`.
fn mirror_of(source: &Scripted, end: i64) -> Cluster {
    let cluster = ClusterOptions::nodes(3).set("default.replication.factor", 3).start();
    cluster.create_mirror(source.proxy.address(), TOPIC);
    cluster.wait_end(TOPIC, 0, end);
    cluster.wait_isr(TOPIC, 0, &NODES);
    cluster
}

#[test]
fn mirror_of_a_topic_with_one_replica_gets_the_default_replicas_and_minimum() {
    let source = super::support::options().start();
    requests::create_topic(&mut source.client(), TOPIC, 1);
    let cluster = ClusterOptions::nodes(3).start();
    cluster.create_mirror(source.address(), TOPIC);
    cluster.wait_isr(TOPIC, 0, &NODES);
    let minimum = cluster.wait_for("the topic's configs", |it| {
        it.try_jackdaw(&["config", "get", "--topic", TOPIC, "min.insync.replicas", "--json"]).ok()
    });
    assert!(minimum.contains(r#""value": "2""#) && minimum.contains(r#""DEFAULT_CONFIG""#), "{minimum}");
}

/// The leader, then the others in the order in which they would be elected.
fn succession(cluster: &Cluster) -> [i32; 3] {
    let leader = cluster.leader(TOPIC, 0);
    let replicas = cluster.wait_for("the partition", |cluster| cluster.partition(TOPIC, 0)).replica_nodes;
    let others: Vec<i32> = replicas.iter().map(|id| id.0).filter(|id| *id != leader).collect();
    [leader, others[0], others[1]]
}

/// Waits until these nodes serve the same offsets, and compares their batches with `expected`.
fn assert_replicas(cluster: &Cluster, nodes: &[i32], (start, end): (i64, i64), expected: &[Bytes]) {
    for node in nodes {
        // Any fetch may fail, as when a slow node leaves the ISR or changes its role. That is not the end of its log.
        let fetch = |offset| {
            let mut response = cluster.ask(*node, requests::FETCH, &requests::fetch_request(TOPIC, 0, offset, 0, 0))?;
            let data = response.responses.pop()?.partitions.pop()?;
            (data.error_code == 0 && data.log_start_offset == start && data.high_watermark == end).then_some(data)
        };
        let what = format!("node {node} to serve offsets {start} to {end}");
        let batches = cluster.until(&what, || try_batches_from(start, fetch));
        assert_eq!(batches, expected, "node {node}");
    }
}

fn log_bytes(cluster: &Cluster, node: i32) -> u64 {
    let dirs = log_dirs::describe(&mut cluster.client(node)).results;
    let topics = dirs.iter().flat_map(|dir| &dir.topics).filter(|topic| topic.name.as_str() == TOPIC);
    topics.flat_map(|topic| &topic.partitions).map(|partition| partition.partition_size.unsigned_abs()).sum()
}

/// Copies `batches` while the leader's successor is paused, and then kills the leader. The third replica is ahead of the new
/// leader, which has at most the first of them. `meanwhile` runs before the election. Returns the two nodes that are left.
fn elect_a_replica_that_lags(
    cluster: &mut Cluster,
    source: &Scripted,
    batches: [Bytes; 2],
    meanwhile: impl FnOnce(),
) -> [i32; 2] {
    let [leader, lagging, ahead] = succession(cluster);
    cluster.pause(lagging);
    for batch in batches {
        let before = log_bytes(cluster, ahead);
        source.change(|log| log.batches.push(batch));
        cluster.wait_for("a follower to have the batch", |cluster| (log_bytes(cluster, ahead) > before).then_some(()));
    }
    meanwhile();
    cluster.kill(leader);
    cluster.resume(lagging);
    cluster.wait_leader(TOPIC, 0, |id| id != leader);
    [lagging, ahead]
}

#[test]
fn replicas_follow_a_log_start_that_is_large_and_inside_a_batch_also_under_a_leader_that_lagged() {
    const BASE: i64 = 1_000_000_000_000;
    let log = SourceLog { start: BASE + 4, batches: vec![ten(BASE, 0), ten(BASE + 10, 0)], ..SourceLog::default() };
    let source = Scripted::start(log, &[]);
    let mut cluster = mirror_of(&source, BASE + 20);
    assert_replicas(&cluster, &NODES, (BASE + 4, BASE + 20), &source.batches());

    let left = elect_a_replica_that_lags(&mut cluster, &source, [ten(BASE + 20, 0), ten(BASE + 30, 0)], || {});
    assert_replicas(&cluster, &left, (BASE + 4, BASE + 40), &source.batches());
    assert_eq!(cluster.mirror_topic(TOPIC).unwrap().partitions[0].lost_offsets, 0);

    // The partition is idle from here on.
    source.change(|log| log.start = BASE + 25);
    assert_replicas(&cluster, &left, (BASE + 25, BASE + 40), &source.batches()[2..]);
}

#[test]
fn a_follower_that_is_ahead_truncates_after_a_failover_although_the_source_has_no_leader_epochs() {
    let source = Scripted::with(&[ten(0, -1)]);
    let mut cluster = mirror_of(&source, 10);
    let disconnect = || source.proxy.redirect(None);
    let left = elect_a_replica_that_lags(&mut cluster, &source, [ten(10, -1), ten(20, -1)], disconnect);
    cluster.alter(&request("failover"));
    cluster.wait_state(TOPIC, "stopped");
    let end = cluster.produce(TOPIC, 0, &Batch::of(["local"; 50])) + 50;
    let expected = batches_from(&mut cluster.client(cluster.leader(TOPIC, 0)), 0);
    assert_replicas(&cluster, &left, (0, end), &expected);
    assert_eq!(expected[0][12..16], 0_i32.to_be_bytes(), "the batch has a leader epoch");
}

#[test]
fn an_unclean_election_at_the_source_deletes_nothing_until_the_rewind() {
    let source = Scripted::with(&[ten(0, 3), ten(10, 3), ten(20, 4)]);
    let (mut cluster, before) = (mirror_of(&source, 30), source.batches());
    source.change(|log| {
        log.batches.truncate(1);
        log.batches.extend([ten(10, 5), ten(20, 5), ten(30, 5)]);
        log.leader_epoch = 5;
    });
    let topic = cluster.wait_state(TOPIC, "failed");
    assert_eq!(topic.cause.as_deref(), Some("diverged"));
    cluster.until("the offset", || (cluster.mirror_topic(TOPIC)?.partitions.first()?.diverged_at == 10).then_some(()));
    assert_replicas(&cluster, &NODES, (0, 30), &before);

    let leader = cluster.leader(TOPIC, 0);
    cluster.alter(&request("rewind"));
    cluster.kill(leader);
    cluster.wait_end(TOPIC, 0, 40);
    cluster.start_node(leader);
    assert_replicas(&cluster, &NODES, (0, 40), &source.batches());
}

#[test]
fn a_follower_that_returns_with_an_empty_log_at_a_later_start_copies_the_records_before_it() {
    let source = Scripted::start(SourceLog { start: 50, ..SourceLog::default() }, &[]);
    let mut cluster = mirror_of(&source, 50);
    assert_replicas(&cluster, &NODES, (50, 50), &[]);
    let [leader, follower, _] = succession(&cluster);
    cluster.stop(follower);
    source.change(|log| (log.start, log.leader_epoch) = (40, 1));
    cluster.wait_state(TOPIC, "failed");
    cluster.alter(&request("rewind"));
    cluster.wait_state(TOPIC, "mirroring");
    cluster.alter(&request("failover"));
    cluster.wait_state(TOPIC, "stopped");
    assert_eq!(cluster.produce(TOPIC, 0, &Batch::of(["local"; 20])), 41);

    cluster.start_node(follower);
    assert_replicas(&cluster, &NODES, (40, 61), &batches_from(&mut cluster.client(leader), 40));
}

#[test]
fn an_open_transaction_is_aborted_before_the_first_write_although_the_leader_dies_while_stopping() {
    let source = Scripted::with(&[ten(0, 0), stored(&Batch::of(["open"]).producer(7, 0, 0).transactional(), 10, 0)]);
    let mut cluster = mirror_of(&source, 11);
    let [leader, follower, _] = succession(&cluster);
    requests::alter_topic(&mut cluster.client(leader), TOPIC, &[("min.insync.replicas", "3")]);
    cluster.kill(follower);
    cluster.alter(&request("failover"));
    cluster.wait_state(TOPIC, "stopping");
    let early = cluster.wait_for("a response", |cluster| cluster.try_produce(TOPIC, 0, 1, &Batch::of(["early"])));
    assert_eq!(early.error_code, ResponseError::NotLeaderOrFollower.code(), "a producer retries");

    cluster.kill(leader);
    [leader, follower].into_iter().for_each(|node| cluster.launch(node));
    [leader, follower].into_iter().for_each(|node| cluster.wait_ready(node));
    cluster.wait_state(TOPIC, "stopped");
    let end = cluster.produce(TOPIC, 0, &Batch::of(["local"])) + 1;
    let data = transactions::fetch(&mut cluster.client(cluster.leader(TOPIC, 0)), 12, TOPIC, COMMITTED, 0, 1 << 20);
    assert_eq!((data.last_stable_offset, transactions::aborted(&data)), (end, Some(vec![(7, 10)])));
    assert!(!transactions::texts(&data).contains(&"early".to_owned()));
}
