//! Planned changes: restarts, and moves to a new broker.

use serde_json::Value;

use crate::run::Run;
use crate::setup::Setup;
use crate::verdict::Alarms;

fn moves(run: &Run) -> usize {
    run.output().matches("the balancer reassigns").count()
}

fn wait_until_filled(run: &Run) {
    run.wait_until("the first move", |run| moves(run) > 0);
    run.wait_until("broker 4 to have its share", |run| {
        let output = run.cluster.try_jackdaw(&["cluster", "balancer", "status", "--json"]);
        output.is_ok_and(|it| serde_json::from_str::<Value>(&it).unwrap()["brokers"][3]["state"] == "active")
    });
}

#[test]
fn rolling_restart_with_the_balancer_on() {
    let mut run =
        Setup::brokers(4).fast_balancer().set("balancer.mode", "on").set("balancer.stabilization.ms", "20000").start();
    for id in 1..=4 {
        run.shut_down(id);
        run.start(&[id]);
        run.expect_writes_without(&[]);
        run.cluster.jackdaw(&["cluster", "health", "--wait", "60s"]);
    }
    assert_eq!(moves(&run), 0);
    run.finish();
}

fn added(acks: i16) {
    let mut run =
        Setup::brokers(4).spare(4).fast_balancer().set("balancer.stabilization.ms", "1000").acks(acks).start();
    run.start(&[4]);
    run.traffic.busy_during(|| wait_until_filled(&run));
    run.finish();
}

#[test]
fn broker_added() {
    added(-1);
}

#[test]
fn broker_added_with_acks_1() {
    added(1);
}

#[test]
fn broker_added_with_kills() {
    let setup = Setup::brokers(4).spare(4).fast_balancer().set("balancer.stabilization.ms", "1000");
    let mut run = setup.set("balancer.max.moves.per.broker", "1").start();
    run.start(&[4]);
    for id in [4, 1, 2, 3] {
        let before = moves(&run);
        run.cluster.wait_for("the next move", |_| (moves(&run) > before).then_some(()));
        run.cluster.kill(id);
        run.start(&[id]);
    }
    wait_until_filled(&run);
    // A move can complete while its source is down.
    run.finish_with(&Alarms { findings: &["stray-partitions"], errors: &[] });
}
