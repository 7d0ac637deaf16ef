//! Replicas are lost for good, and the balancer rebuilds them.

use std::time::{Duration, Instant};

use tempfile::TempDir;

use crate::run::Run;
use crate::setup::Setup;
use crate::verdict::Alarms;

/// A broker that returns has the logs that were rebuilt elsewhere, and its rack gets its replicas back only when it is stable.
const RETURNED: Alarms = Alarms { findings: &["stray-partitions", "rack-violation"], errors: &[] };

/// Whether these brokers have only replicas that no other broker has a copy of.
fn is_rebuilt(run: &Run, lost: &[i32]) -> bool {
    run.partitions()
        .iter()
        .all(|it| it.replica_nodes.len() == 1 || it.replica_nodes.iter().all(|id| !lost.contains(&id.0)))
}

fn is_fully_replicated(run: &Run) -> bool {
    run.partitions().iter().all(|it| it.replica_nodes.len() == 1 || it.isr_nodes.len() == it.replica_nodes.len())
}

fn healed(setup: Setup, lost: &[i32]) {
    let mut run = setup.fast_balancer().start();
    run.kill(lost);
    run.wait_until("the rebuild", |run| is_rebuilt(run, lost) && is_fully_replicated(run));
    run.expect_writes_without(lost);
    finish(run, &RETURNED);
}

/// Moves to the returning brokers would look like under-replicated partitions to the final checks.
fn finish(run: Run, justified: &Alarms) {
    run.cluster.jackdaw(&["config", "set", "--all-brokers", "balancer.stabilization.ms=300000"]);
    run.finish_with(justified);
}

#[test]
fn dead_broker_without_racks() {
    healed(Setup::brokers(4), &[4]);
}

#[test]
fn dead_broker_in_a_rack_of_two() {
    healed(Setup::racks("abcabc"), &[6]);
}

#[test]
fn dead_broker_alone_in_its_rack() {
    healed(Setup::racks("aabc"), &[4]);
}

#[test]
fn zone_lost() {
    healed(Setup::racks("abcabc"), &[3, 6]);
}

#[test]
fn dead_broker_without_a_spare() {
    let mut run = Setup::racks("abc").fast_balancer().start();
    run.kill(&[3]);
    run.wait_until("the rebuild of the partitions with two replicas", |run| {
        run.partitions().iter().all(|it| it.replica_nodes.len() == 1 || it.isr_nodes.len() == 2)
            && run.output().contains("the balancer reassigns")
    });
    assert!(run.cluster.jackdaw(&["cluster", "balancer", "status"]).contains("no other broker can take them"));
    run.expect_writes_without(&[3]);
    finish(run, &RETURNED);
}

/// With fewer than three replicas, some partitions have no stable leader to copy from.
#[test]
fn dead_broker_and_crash_loop() {
    let mut run = Setup::brokers(5).only_topics(|it| it.replicas == 3).fast_balancer().start();
    run.kill(&[5]);
    let began = Instant::now();
    while !is_rebuilt(&run, &[5]) {
        assert!(began.elapsed() < Duration::from_secs(60), "the replicas of broker 5 are not rebuilt");
        run.kill(&[4]);
        run.start(&[4]);
        std::thread::sleep(Duration::from_millis(500));
    }
    run.expect_writes_without(&[4, 5]);
    finish(run, &RETURNED);
}

#[test]
fn disk_fails_and_broker_runs() {
    let disks = [(); 2].map(|()| TempDir::new().unwrap());
    let mut run = Setup::brokers(4).fast_balancer().disks(4, &[disks[0].path(), disks[1].path()]).start();
    let [directory, failed] = ["data", "failed"].map(|name| disks[1].path().join(name));
    std::fs::rename(&directory, &failed).unwrap();
    run.wait_until("offline replicas", |run| !is_fully_replicated(run));
    run.wait_until("the rebuild", is_fully_replicated);
    assert!(!is_rebuilt(&run, &[4]), "the replicas on the intact disk have moved too");
    run.expect_writes_without(&[4]);
    run.cluster.stop(4);
    std::fs::rename(failed, directory).unwrap();
    let errors = &["taking the log directory offline", "cannot delete obsolete logs", "cannot close the log directory"];
    finish(run, &Alarms { errors, ..RETURNED });
}
