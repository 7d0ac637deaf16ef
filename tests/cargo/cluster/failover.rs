//! Somebody goes, and the others go on.

use std::process::Command;
use std::time::{Duration, Instant};

use jackdaw_test_support::messages::InitProducerIdRequest;
use jackdaw_test_support::{Cluster, ClusterOptions};

use crate::{Producer, another, expected, numbered, texts};

fn cluster() -> Cluster {
    ClusterOptions::nodes(3).set("min.insync.replicas", 2).start()
}

#[test]
fn a_partition_goes_on_when_its_leader_is_killed_and_the_killed_one_catches_up() {
    let mut cluster = cluster();
    cluster.create_topic("orders", 1, 3, &[]);
    let producer = Producer::new(&cluster);
    cluster.produce("orders", 0, &producer.batch(0, 10));
    let leader = cluster.leader("orders", 0);
    cluster.kill(leader);
    let next = cluster.wait_leader("orders", 0, |id| id != leader);
    cluster.produce("orders", 0, &producer.batch(10, 10));
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(20));
    cluster.start_node(leader);
    cluster.wait_isr("orders", 0, &[1, 2, 3]);
    // Only one of the two that have seen all of it is left, and the one that had been killed.
    cluster.kill(next);
    cluster.wait_leader("orders", 0, |id| id != next);
    cluster.produce("orders", 0, &producer.batch(20, 10));
    assert_eq!(texts(&cluster.read_all("orders", 0)), expected(30));
}

#[test]
fn a_controller_whose_startup_hangs_on_a_log_directory_still_fences_and_elects() {
    let mut cluster = ClusterOptions::nodes(3).and_brokers(2).set("min.insync.replicas", 2).start();
    [4, 5].into_iter().for_each(|id| cluster.start_node(id));
    cluster.create_topic("orders", 1, 5, &[]);
    cluster.wait_isr("orders", 0, &[1, 2, 3, 4, 5]);
    (1..=5).for_each(|id| cluster.kill(id));
    for id in 1..=3 {
        // Startup reads this file once it has joined the quorum, and a FIFO blocks that.
        assert!(Command::new("mkfifo").arg(cluster.data_dir(id).join("missing-disk")).status().unwrap().success());
        cluster.launch(id);
    }
    cluster.start_node(4);
    let leader = |cluster: &Cluster| Some(cluster.metadata_of(4, Some("orders"))?.topics[0].partitions[0].leader_id.0);
    cluster.wait_for("broker 4 to lead", |cluster| (leader(cluster)? == 4).then_some(()));
}

#[test]
fn metadata_can_be_changed_when_the_active_controller_was_killed() {
    let mut cluster = cluster();
    let controller = cluster.controller();
    cluster.kill(controller);
    cluster.wait_for("another active controller", |cluster| (cluster.controller() != controller).then_some(()));
    cluster.wait_for("the killed node to be fenced", |it| (it.metadata(None)?.brokers.len() == 2).then_some(()));
    cluster.create_topic("made-later", 1, 2, &[]);
    cluster.start_node(controller);
    cluster.wait_for("the killed node to know what was made without it", |cluster| {
        let topic = cluster.metadata_of(controller, Some("made-later"))?.topics.pop()?;
        (topic.error_code == 0 && !topic.partitions.is_empty()).then_some(())
    });
}

#[test]
fn a_node_that_is_stopped_cleanly_has_given_its_partitions_away_before() {
    let mut cluster = cluster();
    cluster.create_topic("moved", 3, 3, &[]);
    let stopped = cluster.leader("moved", 0);
    let status = cluster.stop(stopped);
    // A JVM that is told to stop says 143.
    assert!(status.success() || status.code() == Some(143), "{status}: {}", cluster.said(stopped));
    let asked = another(&cluster, stopped);
    let topic = cluster.metadata_of(asked, Some("moved")).unwrap().topics.pop().unwrap();
    for partition in topic.partitions {
        let leader = partition.leader_id.0;
        assert!(leader > 0 && leader != stopped, "{partition:?} when node {stopped} had stopped");
    }
    cluster.produce("moved", 0, &numbered(0, 5));
    cluster.start_node(stopped);
    cluster.wait_isr("moved", 0, &[1, 2, 3]);
}

#[test]
fn a_frozen_leader_is_replaced_and_follows_when_it_wakes() {
    let cluster = ClusterOptions::nodes(3)
        .set("min.insync.replicas", 2)
        .set("broker.session.timeout.ms", 2000)
        .set("broker.heartbeat.interval.ms", 500)
        .start();
    cluster.create_topic("frozen", 1, 3, &[]);
    let producer = Producer::new(&cluster);
    cluster.produce("frozen", 0, &producer.batch(0, 10));
    let leader = cluster.leader("frozen", 0);
    cluster.pause(leader);
    let other = another(&cluster, leader);
    cluster.wait_for("another leader", |cluster| {
        let topic = cluster.metadata_of(other, Some("frozen"))?.topics.pop()?;
        let next = topic.partitions.first()?.leader_id.0;
        (next > 0 && next != leader).then_some(())
    });
    cluster.wait_for("an acknowledgement by the others", |cluster| {
        let topic = cluster.metadata_of(other, Some("frozen"))?.topics.pop()?;
        let next = topic.partitions.first()?.leader_id.0;
        let request = jackdaw_test_support::requests::produce_request("frozen", 0, -1, producer.batch(10, 10).bytes());
        let answer = cluster.ask(next, jackdaw_test_support::requests::PRODUCE, &request)?;
        (answer.responses[0].partition_responses[0].error_code == 0).then_some(())
    });
    cluster.resume(leader);
    // Once it knows better, it tells nobody what it believed when it froze.
    cluster.wait_for("the woken node knows", |cluster| {
        let topic = cluster.metadata_of(leader, Some("frozen"))?.topics.pop()?;
        let next = topic.partitions.first()?.leader_id.0;
        (next > 0 && next != leader).then_some(())
    });
    cluster.wait_isr("frozen", 0, &[1, 2, 3]);
    assert_eq!(texts(&cluster.read_all("frozen", 0)), expected(20));
}

#[test]
fn two_of_three_nodes_serve_after_a_crash_of_all_although_the_third_stays_silent() {
    assert_two_of_three_serve(2);
}

#[test]
fn silent_node_is_not_the_only_eligible_one_with_a_minimum_isr_of_one() {
    assert_two_of_three_serve(1);
}

fn assert_two_of_three_serve(min_isr: i32) {
    let mut cluster = ClusterOptions::nodes(3).set("min.insync.replicas", min_isr).start();
    cluster.create_topic("orders", 3, 3, &[]);
    let producer = Producer::new(&cluster);
    (0..3).for_each(|index| _ = cluster.produce("orders", index, &producer.batch(0, 10)));
    cluster.ids().into_iter().for_each(|id| cluster.pause(id));
    cluster.kill_all(&[1, 2]);
    [1, 2].into_iter().for_each(|id| cluster.launch(id));
    let first = cluster.wait_for("a listener", |cluster| cluster.metadata_of(1, Some("orders")));
    assert!(first.topics[0].partitions.iter().all(|it| it.leader_id.0 != 3), "clients are sent to the silent node");
    for index in 0..3 {
        cluster.wait_isr("orders", index, &[1, 2]);
        cluster.produce("orders", index, &producer.batch(10, 10));
        assert_eq!(texts(&cluster.read_all("orders", index)), expected(20));
    }
}

/// Far below `broker.session.timeout.ms` and `replica.lag.time.max.ms`, and far above what it takes on a busy machine.
const SOON: Duration = Duration::from_secs(15);

fn patient_cluster() -> Cluster {
    let options = ClusterOptions::nodes(3).set("min.insync.replicas", 2).set("broker.unresponsive.timeout.ms", 1500);
    options.set("broker.session.timeout.ms", 60_000).set("replica.lag.time.max.ms", 60_000).start()
}

#[test]
fn writers_go_on_without_a_frozen_follower_long_before_its_session_ends() {
    let cluster = patient_cluster();
    cluster.create_topic("goes-on", 1, 3, &[]);
    let producer = Producer::new(&cluster);
    cluster.produce("goes-on", 0, &producer.batch(0, 10));
    // A frozen controller is given up by the next one: the leader would not have to do anything.
    let spared = [cluster.leader("goes-on", 0), cluster.controller()];
    let frozen = cluster.ids().into_iter().find(|id| !spared.contains(id)).unwrap();
    cluster.pause(frozen);
    let began = Instant::now();
    cluster.produce("goes-on", 0, &producer.batch(10, 10));
    assert!(began.elapsed() < SOON, "{:?}", began.elapsed());
    println!("acknowledged after {:?}", began.elapsed());
    cluster.resume(frozen);
    cluster.wait_isr("goes-on", 0, &[1, 2, 3]);
}

/// Freezes the leader of a partition, and waits for another one.
fn replace_frozen_leader(cluster: &Cluster, topic: &str, index: i32) {
    let frozen = cluster.leader(topic, index);
    let producer = Producer::new(cluster);
    cluster.produce(topic, index, &producer.batch(0, 10));
    let other = another(cluster, frozen);
    let partition = |cluster: &Cluster| {
        let topic = cluster.metadata_of(other, Some(topic))?.topics.pop()?;
        topic.partitions.into_iter().find(|partition| partition.partition_index == index)
    };
    cluster.pause(frozen);
    let began = Instant::now();
    cluster.wait_for("another leader", |cluster| {
        let next = partition(cluster)?.leader_id.0;
        (next > 0 && next != frozen).then_some(())
    });
    assert!(began.elapsed() < SOON, "{:?}", began.elapsed());
    println!("{topic}: replaced after {:?}", began.elapsed());
    cluster.resume(frozen);
    cluster.wait_for("the frozen one to be in sync again", |cluster| {
        let partition = partition(cluster)?;
        (partition.isr_nodes.len() == partition.replica_nodes.len()).then_some(())
    });
    assert_eq!(texts(&cluster.read_all(topic, index)), expected(10));
}

#[test]
fn a_frozen_leader_is_replaced_long_before_its_session_ends_be_it_the_controller_or_not() {
    let cluster = patient_cluster();
    let led_by = |topic: &str, node: i32| {
        cluster.create_topic(topic, 6, 3, &[]);
        (0..6).find(|index| cluster.leader(topic, *index) == node).expect("each node leads some")
    };
    replace_frozen_leader(&cluster, "of-a-broker", led_by("of-a-broker", another(&cluster, cluster.controller())));
    replace_frozen_leader(&cluster, "of-the-controller", led_by("of-the-controller", cluster.controller()));
}

#[test]
fn a_frozen_leader_with_one_follower_is_replaced_long_before_its_session_ends() {
    let options = ClusterOptions::nodes(3).set("broker.session.timeout.ms", 60_000);
    let cluster = options.set("replica.lag.time.max.ms", 60_000).set("broker.unresponsive.timeout.ms", 1500).start();
    cluster.create_topic("two", 1, 2, &[]);
    replace_frozen_leader(&cluster, "two", 0);
}

#[test]
fn a_producer_that_wants_an_id_while_there_is_no_controller_is_told_to_ask_again() {
    let mut cluster = ClusterOptions::nodes(3).set("request.timeout.ms", 2000).start();
    let left = another(&cluster, cluster.controller());
    let gone: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != left).collect();
    cluster.kill_all(&gone);
    let request = InitProducerIdRequest::default().with_transactional_id(None);
    assert_eq!(cluster.client(left).call(4, &request).error_code, 14, "COORDINATOR_LOAD_IN_PROGRESS");
}

#[test]
fn the_last_node_to_be_stopped_does_not_wait_for_a_controller() {
    for is_controller_last in [true, false] {
        let mut cluster = ClusterOptions::nodes(3).set("controller.quorum.election.timeout.ms", 500).start();
        cluster.create_topic("orders", 3, 3, &[]);
        let controller = cluster.controller();
        let last = if is_controller_last { controller } else { another(&cluster, controller) };
        for id in cluster.ids().into_iter().filter(|id| *id != last).chain([last]) {
            assert!(cluster.stop(id).success());
        }
        let log = cluster.said(last);
        assert!(log.contains("timed out without an active controller") && !log.contains("within 10000 ms"), "{log}");
    }
}
