//! Replacing a leader that works loses no record that was acknowledged with acks=1, and rejects none before the change.

use std::thread;
use std::time::Duration;

use jackdaw_test_support::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use jackdaw_test_support::messages::{AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest, TopicName};
use jackdaw_test_support::{Client, Cluster, ClusterOptions, requests, scrape};
use rustix::process::Signal;

use crate::lost_logs::snapshots::create_topic;
use crate::{expected, numbered, texts};

const TOPIC: &str = "orders";
const NOT_LEADER_OR_FOLLOWER: i16 = 6;
/// A write with acks=1 that takes longer waits for the ISR. It is shorter than a handover.
const WAITS_AFTER: Duration = Duration::from_millis(300);
/// A follower on a saturated disk can be silent for this long. It exceeds the time that one PrepareHandover waits.
const LONG_SYNC: Duration = Duration::from_secs(3);
/// Shortens the time that a leader waits for a silent follower.
const SILENCE_MAX_MS: &str = "internal.handover.silence.max.ms";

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

/// The error code of a write with acks=1 to broker 2, if it responds within `limit`.
fn produce(cluster: &Cluster, number: usize, limit: Duration) -> Option<i16> {
    let request = requests::produce_request(TOPIC, 0, 1, numbered(number, 1).bytes());
    let response = Client::try_connect(cluster.address(2))?.try_call(requests::PRODUCE, &request, limit)?;
    Some(response.responses[0].partition_responses[0].error_code)
}

/// Pauses broker 3, and leaves it behind. Returns the number of records in the log.
fn pause_follower(cluster: &Cluster) -> usize {
    cluster.pause(3);
    // The fetch that is in flight takes only the first one.
    (1..4).for_each(|number| assert_eq!(produce(cluster, number, Duration::from_secs(30)), Some(0)));
    4
}

/// Returns the number of the first record that is not acknowledged, because it waits for the paused follower.
fn produce_until_handover(cluster: &Cluster, mut number: usize) -> usize {
    cluster.wait_for("the handover", |_| {
        let code = produce(cluster, number, WAITS_AFTER);
        assert!(matches!(code, None | Some(0 | NOT_LEADER_OR_FOLLOWER)), "error {code:?}");
        number += usize::from(code == Some(0));
        (code != Some(0)).then_some(number)
    })
}

/// Produces with acks=1 while broker 3 is paused and `change` runs, until a record waits for it. Then checks that broker 3
/// leads with all others.
fn assert_nothing_is_lost(cluster: &Cluster, change: impl FnOnce() + Send) {
    let mut count = pause_follower(cluster);
    thread::scope(|scope| {
        scope.spawn(change);
        count = produce_until_handover(cluster, count);
        thread::sleep(LONG_SYNC);
        cluster.resume(3);
    });
    cluster.wait_leader(TOPIC, 0, |leader| leader == 3);
    let served = texts(&cluster.read_all(TOPIC, 0));
    // The record that waited may have been replicated.
    assert_eq!(served[..count.min(served.len())], expected(count));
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
    let count = pause_follower(&cluster);
    thread::scope(|scope| {
        scope.spawn(|| cluster.client(1).call(2, &ElectLeadersRequest::default().with_topic_partitions(None)));
        produce_until_handover(&cluster, count);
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
    let cluster = start(|options| options.set(SILENCE_MAX_MS, 1000));
    cluster.pause(3);
    (1..4).for_each(|number| _ = cluster.produce_to(2, TOPIC, 0, 1, &numbered(number, 1)));
    reassign(&cluster, &[3]);
    cluster.wait_for("the warning", |cluster| cluster.said(2).contains("followers did not catch up").then_some(()));
}

#[test]
fn leader_accepts_acks_1_until_it_can_name_its_successor() {
    // Long enough for the healthy follower on a busy host.
    let cluster = start(|options| options.set(SILENCE_MAX_MS, 4000));
    create_topic(&cluster, "healthy", &[2, 1]);
    cluster.produce("healthy", 0, &numbered(0, 1));
    reassign_topic(&cluster, "healthy", &[1, 2]);
    // The other partition of the election prolongs the handover.
    reassign(&cluster, &[3, 2]);
    pause_follower(&cluster);
    let mut count = 1;
    let rejection = thread::scope(|scope| {
        scope.spawn(|| cluster.client(1).call(2, &ElectLeadersRequest::default().with_topic_partitions(None)));
        let mut client = cluster.client(2);
        cluster.wait_for("a rejection", |_| {
            let request = requests::produce_request("healthy", 0, 1, numbered(count, 1).bytes());
            let outcome = client.call(12, &request).responses.remove(0).partition_responses.remove(0);
            count += usize::from(outcome.error_code == 0);
            (outcome.error_code != 0).then_some(outcome)
        })
    });
    assert_eq!((rejection.error_code, rejection.current_leader.leader_id.0), (NOT_LEADER_OR_FOLLOWER, 1));
    cluster.resume(3);
    cluster.wait_leader("healthy", 0, |leader| leader == 1);
    // With acks=all, so that the high watermark is above all earlier records.
    cluster.produce("healthy", 0, &numbered(count + 1, 1));
    assert_eq!(texts(&cluster.read_all("healthy", 0))[..count], expected(count));
}

#[test]
fn acknowledged_records_that_a_leader_discards_are_counted_by_its_log_its_metrics_and_the_doctor() {
    let cluster = start(|options| options.set(SILENCE_MAX_MS, 1000).set(scrape::LISTENER.0, scrape::LISTENER.1));
    let count = pause_follower(&cluster);
    reassign(&cluster, &[3, 2]);
    // It proceeds once the follower has been silent for long.
    cluster.client(1).call(2, &ElectLeadersRequest::default().with_topic_partitions(None));
    // Until then, the follower could still fetch the records.
    cluster.wait_for("broker 2 to step down", |cluster| {
        let response = cluster.ask(2, 6, &requests::list_offsets_request(TOPIC, 0, -1))?;
        (response.topics[0].partitions[0].error_code == NOT_LEADER_OR_FOLLOWER).then_some(())
    });
    cluster.resume(3);
    cluster.wait_leader(TOPIC, 0, |leader| leader == 3);
    // This commits what the follower had received, and makes broker 2 truncate the rest.
    let lost = count - cluster.produce(TOPIC, 0, &numbered(count, 1)) as usize;
    assert!(lost >= 2, "{lost}");

    let is_warning = |line: &str| line.contains("WARN") && line.contains(&format!("records={lost}"));
    cluster.wait_for("the warning", |cluster| cluster.said(2).lines().any(is_warning).then_some(()));
    assert_eq!(scrape::Scrape::of(&cluster.said(2)).all("jackdaw_discarded_acks_1_records_total"), [lost as f64]);
    let findings = cluster.try_jackdaw(&["doctor"]).unwrap_err();
    assert!(findings.contains(&format!("broker 2 has discarded {lost} records")), "{findings}");
}
