//! A node that is starved of CPU time leaves its ISRs, and rejoins them when it is healthy.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use jackdaw_test_support::{Cluster, ClusterOptions};
use rustix::process::Signal;

use crate::numbered;

/// Ends the starvation, also after a failed assertion.
struct SetOnDrop<'a>(&'a AtomicBool);

impl Drop for SetOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Runs `check` while the node is stopped most of the time, but never for long enough to be fenced or to count as stalled.
pub(crate) fn while_starved(cluster: &Cluster, id: i32, check: impl FnOnce()) {
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::SeqCst) {
                cluster.signal(id, Signal::STOP);
                sleep(Duration::from_millis(450));
                cluster.signal(id, Signal::CONT);
                sleep(Duration::from_millis(50));
            }
        });
        let _end = SetOnDrop(&is_over);
        check();
    });
}

/// Each node leads one partition of `orders`.
fn cluster_with_orders() -> Cluster {
    let cluster = ClusterOptions::nodes(3).set("replica.lag.time.max.ms", 9_000).start();
    cluster.create_topic("orders", 3, 3, &[("min.insync.replicas", "2")]);
    (0..3).for_each(|index| _ = cluster.produce("orders", index, &numbered(0, 10)));
    cluster
}

fn others(cluster: &Cluster, id: i32) -> Vec<i32> {
    cluster.ids().into_iter().filter(|other| *other != id).collect()
}

#[test]
fn starved_controller_hands_over_the_quorum_and_its_partitions_until_it_is_healthy() {
    let cluster = cluster_with_orders();
    let starved = cluster.controller();
    while_starved(&cluster, starved, || {
        (0..3).for_each(|index| cluster.wait_isr("orders", index, &others(&cluster, starved)));
        cluster.wait_for("another controller", |it| (it.controller() != starved).then_some(()));
        (0..3).for_each(|index| _ = cluster.produce("orders", index, &numbered(10, 10)));
        let summary = format!("log directory {} of broker {starved} is degraded", cluster.data_dir(starved).display());
        cluster.wait_for("the finding", |it| it.try_jackdaw(&["doctor"]).err().filter(|it| it.contains(&summary)));
    });
    for index in 0..3 {
        cluster.wait_isr("orders", index, &cluster.ids());
        assert!(cluster.read_all("orders", index).len() >= 20);
    }
}

#[test]
fn disabling_the_rule_readmits_a_starved_replica_and_doctor_remembers_it() {
    let cluster = ClusterOptions::nodes(3).set("replica.lag.time.max.ms", 3_600_000).start();
    cluster.create_topic("orders", 1, 3, &[("min.insync.replicas", "2")]);
    let starved = cluster.controller() % 3 + 1;
    while_starved(&cluster, starved, || cluster.wait_isr("orders", 0, &others(&cluster, starved)));
    cluster.jackdaw(&["config", "set", "--all-brokers", "replica.slow.removal.enable=false"]);
    cluster.wait_isr("orders", 0, &cluster.ids());
    let summary = format!("of broker {starved} was degraded");
    cluster.wait_for("the finding", |it| it.try_jackdaw(&["doctor"]).unwrap_or_else(|it| it).find(&summary));
}

#[test]
fn clean_shutdown_logs_no_warning() {
    let mut cluster = cluster_with_orders();
    let (stopped, before) = (cluster.controller() % 3 + 1, cluster.all_said());
    cluster.stop(stopped);
    cluster.wait_for("the fencing", |it| it.all_said().contains("brokers that have").then_some(()));
    let warnings = Vec::from_iter(
        cluster.all_said().lines().filter(|it| it.contains("WARN") && !before.contains(it)).map(str::to_owned),
    );
    assert_eq!(warnings, Vec::<String>::new());
}

#[test]
fn starved_replica_rejoins_at_once_when_another_one_fails() {
    let mut cluster = ClusterOptions::nodes(3).set("replica.lag.time.max.ms", 3_600_000).start();
    cluster.create_topic("orders", 1, 3, &[("min.insync.replicas", "2")]);
    let partition = cluster.wait_for("the assignment", |it| it.partition("orders", 0));
    let [leader, starved, failed] = [0, 1, 2].map(|at| partition.replica_nodes[at].0);
    let sorted = |mut ids: [i32; 2]| {
        ids.sort_unstable();
        ids
    };
    while_starved(&cluster, starved, || cluster.wait_isr("orders", 0, &sorted([leader, failed])));
    cluster.kill(failed);
    cluster.wait_isr("orders", 0, &sorted([leader, starved]));
    cluster.produce("orders", 0, &numbered(0, 10));
}
