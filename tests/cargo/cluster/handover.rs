//! A planned change of leader loses no record that was acknowledged with acks=1.

use std::thread;

use jackdaw_test_support::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use jackdaw_test_support::messages::{AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest, TopicName};
use jackdaw_test_support::{Cluster, ClusterOptions, requests};
use rustix::process::Signal;

use crate::lost_logs::snapshots::create_topic;
use crate::{expected, numbered, texts};

const TOPIC: &str = "orders";
const NOT_LEADER_OR_FOLLOWER: i16 = 6;
const REQUEST_TIMED_OUT: i16 = 7;

/// Node 1 is the controller. Broker 2 leads, and broker 3 stays in the ISR while it is paused.
fn start(options: impl FnOnce(ClusterOptions) -> ClusterOptions) -> Cluster {
    let defaults = ClusterOptions::nodes(1).and_brokers(2).set("broker.session.timeout.ms", 600_000);
    let mut cluster = options(defaults.set("replica.lag.time.max.ms", 600_000)).start();
    [2, 3].into_iter().for_each(|id| cluster.start_node(id));
    cluster.wait_for("three brokers", |cluster| (cluster.metadata_of(1, None)?.brokers.len() == 3).then_some(()));
    create_topic(&cluster, TOPIC, &[2, 3]);
    cluster.produce(TOPIC, 0, &numbered(0, 1));
    cluster
}

/// The error code of a write with acks=1 to broker 2.
fn produce(cluster: &Cluster, number: usize, timeout_ms: i32) -> i16 {
    let request = requests::produce_request(TOPIC, 0, 1, numbered(number, 1).bytes()).with_timeout_ms(timeout_ms);
    let response = cluster.ask(2, requests::PRODUCE, &request);
    response.map_or(NOT_LEADER_OR_FOLLOWER, |it| it.responses[0].partition_responses[0].error_code)
}

/// Returns the number of the first record that is not acknowledged. One that is in flight when the handover begins waits for the
/// paused follower, so it must time out before the handover does.
fn produce_until_handover(cluster: &Cluster, mut number: usize) -> usize {
    cluster.wait_for("the handover", |_| {
        let code = produce(cluster, number, 300);
        assert!(matches!(code, 0 | NOT_LEADER_OR_FOLLOWER | REQUEST_TIMED_OUT), "error {code}");
        number += usize::from(code == 0);
        (code != 0).then_some(number)
    })
}

/// Produces with acks=1 while broker 3 is paused and `change` runs, until broker 2 rejects a record. Then checks that broker 3
/// leads with all others.
fn assert_nothing_is_lost(cluster: &Cluster, change: impl FnOnce() + Send) {
    cluster.pause(3);
    // The fetch that is in flight takes only the first one.
    let mut count = 4;
    (1..count).for_each(|number| assert_eq!(produce(cluster, number, 30_000), 0));
    thread::scope(|scope| {
        scope.spawn(change);
        count = produce_until_handover(cluster, count);
        cluster.resume(3);
    });
    cluster.wait_leader(TOPIC, 0, |leader| leader == 3);
    let served = texts(&cluster.read_all(TOPIC, 0));
    // The rejected record may have been appended.
    assert_eq!(served[..count.min(served.len())], expected(count), "[DATA_LOSS]");
}

fn reassign(cluster: &Cluster, replicas: &[i32]) {
    reassign_topic(cluster, TOPIC, replicas);
}

fn reassign_topic(cluster: &Cluster, name: &str, replicas: &[i32]) {
    let partition =
        ReassignablePartition::default().with_replicas(Some(replicas.iter().copied().map(BrokerId).collect()));
    let topic = ReassignableTopic::default().with_name(TopicName(requests::text(name)));
    let request =
        AlterPartitionReassignmentsRequest::default().with_topics(vec![topic.with_partitions(vec![partition])]);
    assert_eq!(cluster.client(1).call(0, &request).responses[0].partitions[0].error_code, 0);
}

#[test]
fn preferred_election_waits_for_the_follower() {
    let cluster = start(|options| options);
    reassign(&cluster, &[3, 2]);
    let request = ElectLeadersRequest::default().with_topic_partitions(None);
    assert_nothing_is_lost(&cluster, || assert_eq!(cluster.client(1).call(2, &request).error_code, 0));
}

#[test]
fn preferred_election_skips_a_partition_that_qualifies_only_during_the_handover() {
    let cluster = start(|options| options);
    create_topic(&cluster, "late", &[2, 3]);
    reassign(&cluster, &[3, 2]);
    cluster.pause(3);
    (1..4).for_each(|number| assert_eq!(produce(&cluster, number, 30_000), 0));
    thread::scope(|scope| {
        scope.spawn(|| cluster.client(1).call(2, &ElectLeadersRequest::default().with_topic_partitions(None)));
        produce_until_handover(&cluster, 4);
        reassign_topic(&cluster, "late", &[3, 2]);
        cluster.resume(3);
    });
    cluster.wait_leader(TOPIC, 0, |leader| leader == 3);
    assert_eq!(cluster.leader("late", 0), 2);
}

#[test]
fn automatic_leader_rebalance_waits_for_the_follower() {
    let cluster = start(|options| options.set("leader.imbalance.check.interval.seconds", 1));
    assert_nothing_is_lost(&cluster, || reassign(&cluster, &[3, 2]));
}

#[test]
fn reassignment_that_only_removes_the_leader_waits_for_the_follower() {
    let cluster = start(|options| options);
    assert_nothing_is_lost(&cluster, || reassign(&cluster, &[3]));
}

#[test]
fn reassignment_that_replaces_the_leader_waits_for_the_follower() {
    let cluster = start(|options| options);
    assert_nothing_is_lost(&cluster, || reassign(&cluster, &[3, 1]));
}

#[test]
fn controlled_shutdown_waits_for_the_follower() {
    let cluster = start(|options| options);
    assert_nothing_is_lost(&cluster, || cluster.signal(2, Signal::TERM));
}

#[test]
fn follower_that_does_not_catch_up_delays_the_change_only_briefly() {
    let cluster = start(|options| options);
    cluster.pause(3);
    (1..4).for_each(|number| _ = cluster.produce_to(2, TOPIC, 0, 1, &numbered(number, 1)));
    reassign(&cluster, &[3]);
    cluster.wait_for("the warning", |cluster| cluster.said(2).contains("followers did not catch up").then_some(()));
}
