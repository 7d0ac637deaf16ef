//! Overload does not feed itself. `JACKDAW_STARVED_PARTITIONS` sets the size; the default needs a release build and an idle machine.

use std::thread::sleep;
use std::time::{Duration, Instant};

use jackdaw_test_support::Cluster;
use rustix::process::Signal;

use crate::run::Run;
use crate::setup::Setup;

const PARTITIONS: usize = 10_000;
const PARTITIONS_PER_TOPIC: usize = 500;
const STARVATION: Duration = Duration::from_secs(60);
const RECOVERY: Duration = Duration::from_secs(30);
/// A stable cluster keeps its controller, leaders and full ISRs for this long.
const STABLE_SECONDS: u32 = 10;

/// Pauses a node for times below and above the timeouts of elections and fencing. With shorter turns between the pauses, two nodes
/// would never run together for long enough to suspect the third.
fn starve(cluster: &Cluster, id: i32, until: Instant) {
    while let Some(left) = until.checked_duration_since(Instant::now()) {
        cluster.signal(id, Signal::STOP);
        sleep(left.min(Duration::from_millis(rand::random_range(500..4_000))));
        cluster.resume(id);
        sleep(Duration::from_millis(rand::random_range(500..4_000)));
    }
}

#[derive(Debug, PartialEq, Eq)]
struct State {
    controller: i32,
    /// The sum of the leader epochs.
    leader_changes: i32,
    /// The partitions without a leader or a full ISR.
    degraded: usize,
}

fn state(run: &Run) -> State {
    let partitions = run.partitions();
    State {
        controller: run.cluster.controller(),
        leader_changes: partitions.iter().map(|it| it.leader_epoch).sum(),
        degraded: partitions
            .iter()
            .filter(|it| it.leader_id.0 < 0 || it.isr_nodes.len() < it.replica_nodes.len())
            .count(),
    }
}

#[test]
fn three_nodes_are_stable_30_seconds_after_a_minute_of_starvation() {
    let count = std::env::var("JACKDAW_STARVED_PARTITIONS")
        .map_or(PARTITIONS, |it| it.parse().expect("JACKDAW_STARVED_PARTITIONS must be a number"));
    // The periodic election of preferred leaders would look like instability.
    let mut run = Setup::brokers(3).set("leader.imbalance.check.interval.seconds", "3600").start();
    for first in (0..count).step_by(PARTITIONS_PER_TOPIC) {
        let (name, partitions) = (format!("idle-{first}"), PARTITIONS_PER_TOPIC.min(count - first).to_string());
        run.cluster.jackdaw(&["topic", "create", &name, "-p", &partitions, "-r", "3", "-c", "min.insync.replicas=2"]);
    }
    run.cluster.jackdaw(&["cluster", "health", "--wait", "120s"]);
    println!("before: {:?}", state(&run));

    let (cluster, end) = (&run.cluster, Instant::now() + STARVATION);
    std::thread::scope(|scope| {
        for id in cluster.ids() {
            scope.spawn(move || starve(cluster, id, end));
        }
    });
    sleep(RECOVERY.saturating_sub(end.elapsed()));

    run.measure_from_now();
    let recovered = state(&run);
    let [elections, fencings] = [(run.cluster.said(1), "active controller elected"), (run.output(), "fenced brokers")]
        .map(|(log, line)| log.matches(line).count());
    println!("after: {recovered:?}, {elections} controller elections, {fencings} fencings");
    assert_eq!(recovered.degraded, 0);
    for _ in 0..STABLE_SECONDS {
        sleep(Duration::from_secs(1));
        assert_eq!(state(&run), recovered);
    }
    run.finish();
}
