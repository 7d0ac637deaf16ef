//! The cluster heals and balances itself, and limits its recovery traffic.

use std::time::{Duration, Instant};

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::{Cluster, ClusterOptions};
use serde_json::Value;

use crate::{Producer, expected, texts};

const RATE: &str = "replica.recovery.max.bytes.per.second";
const OVERRIDE: &str = "replica.recovery.override.bytes.per.second";

fn start(options: ClusterOptions) -> Cluster {
    let options = options.set("balancer.stabilization.ms", 1000).set("balancer.report.interval.ms", 1000);
    options.set("balancer.broker.lost.timeout.ms", 3000).set("balancer.disk.max.percent", 100).start()
}

fn wait_status(cluster: &Cluster, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
    cluster.wait_for(what, |cluster| {
        serde_json::from_str(&cluster.try_jackdaw(&["cluster", "balancer", "status", "--json"]).ok()?)
            .ok()
            .filter(&holds)
    })
}

fn fill(cluster: &Cluster, partitions: i32) {
    cluster.create_topic("orders", partitions, 3, &[]);
    let producer = Producer::new(cluster);
    for index in 0..partitions {
        cluster.produce("orders", index, &producer.batch(0, 100));
    }
}

fn assert_complete(cluster: &Cluster, partitions: i32) {
    for index in 0..partitions {
        assert_eq!(texts(&cluster.read_all("orders", index)), expected(100), "in partition {index}");
    }
}

#[test]
fn five_nodes_that_lose_their_controller_for_good_are_fully_replicated_again_without_a_command() {
    let mut cluster = start(ClusterOptions::nodes(5));
    fill(&cluster, 10);
    let lost = cluster.controller();
    cluster.kill(lost);
    for index in 0..10 {
        cluster.wait_for("three replicas on running brokers", |cluster| {
            let it = cluster.partition("orders", index)?;
            (it.isr_nodes.len() == 3 && it.replica_nodes.iter().all(|id| id.0 != lost)).then_some(())
        });
    }
    assert_complete(&cluster, 10);
}

#[test]
fn new_broker_is_filled_when_the_balancer_is_resumed_and_emptied_when_it_is_cordoned() {
    let mut cluster = start(ClusterOptions::nodes(3).and_brokers(1));
    fill(&cluster, 12);
    assert_eq!(cluster.jackdaw(&["cluster", "balancer", "pause"]), "paused the balancer; its mode is heal\n");
    cluster.start_node(4);
    let status = wait_status(&cluster, "a plan", |it| it["planned_count"] == 9);
    assert!(status["moving_count"] == 0 && status["brokers"][3]["state"] == "new", "{status}");
    assert!(cluster.jackdaw(&["cluster", "balancer", "status"]).contains("uneven replicas"));
    cluster.jackdaw(&["cluster", "balancer", "resume"]);
    let status = wait_status(&cluster, "the end of the moves", |it| it["brokers"][3]["state"] == "active");
    assert!(status["brokers"][3]["replicas"] == 9 && status["brokers"][3]["leaders"] == 3, "{status}");
    assert_complete(&cluster, 12);
    cluster.jackdaw(&["config", "set", "--broker", "4", "cordoned.log.dirs=*"]);
    wait_status(&cluster, "an empty broker", |it| it["brokers"][3]["replicas"] == 0 && it["moving_count"] == 0);
    assert_complete(&cluster, 12);
}

fn produce_megabytes(cluster: &Cluster, megabytes: usize) {
    for _ in 0..megabytes {
        cluster.produce("orders", 0, &Batch::of([vec![b'x'; 1_000_000]]));
    }
}

/// Two brokers, and one replica of 12 MB. Also returns its broker and the other one.
fn cluster_with_one_replica() -> (Cluster, [String; 2]) {
    let cluster = ClusterOptions::nodes(2).start();
    cluster.create_topic("orders", 1, 1, &[("min.insync.replicas", "1")]);
    produce_megabytes(&cluster, 12);
    let leader = cluster.leader("orders", 0);
    (cluster, [leader, 3 - leader].map(|id| id.to_string()))
}

#[test]
fn recovery_rate_of_one_broker_limits_what_it_sends_and_what_it_receives() {
    let (cluster, [first, second]) = cluster_with_one_replica();
    cluster.jackdaw(&["config", "set", "--broker", &first, &format!("{RATE}=2500000")]);
    for target in [second, first] {
        let began = Instant::now();
        cluster.jackdaw(&["topic", "reassign", "orders", "--replicas", &target, "--yes"]);
        assert!(began.elapsed() > Duration::from_secs(2), "12 MB reached broker {target} in {:?}", began.elapsed());
    }
}

#[test]
fn replica_that_min_insync_replicas_needs_is_not_limited_and_the_throttle_ends_with_its_command() {
    let (cluster, _) = cluster_with_one_replica();
    cluster.jackdaw(&["config", "set", "--topic", "orders", "min.insync.replicas=2"]);
    cluster.jackdaw(&["topic", "reassign", "orders", "--replication-factor", "2", "--throttle", "1KiB", "--yes"]);
    cluster.wait_for("the deletion", |it| {
        (!it.jackdaw(&["config", "get", "--broker", "1", OVERRIDE]).contains("1024")).then_some(())
    });
}

#[test]
fn throttled_drain_is_cancelled_from_another_terminal() {
    let (cluster, [broker, _]) = cluster_with_one_replica();
    std::thread::scope(|scope| {
        let drain = scope.spawn(|| cluster.try_jackdaw(&["broker", "drain", &broker, "--throttle", "1KiB/s", "--yes"]));
        wait_status(&cluster, "the move", |it| it["moving"][0]["reason"] == "requested");
        let output = cluster.jackdaw(&["broker", "drain", &broker, "--cancel", "--yes"]);
        assert_eq!(output, format!("cancelled 1 reassignments\nuncordoned broker {broker}\n"));
        assert!(drain.join().unwrap().unwrap_err().contains("cancelled or replaced"));
    });
    assert_eq!(cluster.read_all("orders", 0).len(), 12);
}

#[test]
fn drain_warns_of_blocked_writes_and_pinned_topics_and_fails_for_hidden_ones() {
    let options = ClusterOptions::nodes(1).and_brokers(1).set("allow.everyone.if.no.acl.found", true);
    let mut cluster =
        options.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer").start();
    cluster.start_node(2);
    cluster.create_topic("orders", 1, 1, &[("min.insync.replicas", "2"), ("balancer.pinned", "true")]);
    let id = cluster.leader("orders", 0);
    let (broker, cordon) = (id.to_string(), format!("cordoned.log.dirs={}", cluster.data_dir(id).display()));
    cluster.jackdaw(&["config", "set", "--broker", &broker, &cordon]);
    let drain = |cluster: &Cluster| cluster.try_jackdaw(&["broker", "drain", &broker, "--dry-run"]);
    let warnings = ["reject acks=all", "pinned partitions move too: orders-0", &cordon];
    cluster
        .wait_for("the warnings", |it| drain(it).ok().filter(|output| warnings.iter().all(|it| output.contains(it))));
    cluster.jackdaw(&["acl", "add", "--allow-principal", "User:bob", "--operation", "read", "--topic", "orders"]);
    cluster.wait_for("the failure", |it| drain(it).err().filter(|error| error.contains("may not describe")));
}

#[test]
fn a_stopped_broker_with_a_hidden_topic_is_neither_drained_nor_unregistered() {
    let options = ClusterOptions::nodes(1).and_brokers(1).set("allow.everyone.if.no.acl.found", true);
    let mut cluster =
        options.set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer").start();
    cluster.start_node(2);
    // A broker that is still fenced gets no replica.
    crate::tiered::support::wait_unfenced(&mut cluster.client(1), 2);
    cluster.create_topic("orders", 2, 1, &[]);
    assert!((0..2).any(|partition| cluster.leader("orders", partition) == 2));
    cluster.jackdaw(&["acl", "add", "--allow-principal", "User:bob", "--operation", "read", "--topic", "orders"]);
    cluster.stop(2);
    let drained = cluster.try_jackdaw(&["broker", "drain", "2", "--yes"]).unwrap_err();
    assert!(drained.contains("may not describe"), "{drained}");
    let unregistered = cluster.try_jackdaw(&["cluster", "unregister", "2", "--yes"]).unwrap_err();
    assert!(unregistered.contains("has replicas of 1 partitions"), "{unregistered}");
}
