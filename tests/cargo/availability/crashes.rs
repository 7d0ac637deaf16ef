//! Nodes are killed, frozen or lose power, and keep their disks. The page cache survives a kill.

use std::thread::sleep;
use std::time::Duration;

use jackdaw_test_support::volume::{FileSystem, Volume};
use rustix::process::Signal;

use crate::run::{POLL_INTERVAL, Run};
use crate::setup::Setup;

fn killed(setup: Setup, killed: &[i32], returning: &[i32]) {
    let mut run = setup.start();
    run.kill(killed);
    run.restore(returning);
    run.expect_writes_without(&Vec::from_iter(killed.iter().copied().filter(|id| !returning.contains(id))));
    run.finish();
}

#[test]
fn no_fault() {
    Setup::brokers(3).start().finish();
}

#[test]
fn one_killed() {
    killed(Setup::brokers(3), &[1], &[]);
}

#[test]
fn single_node_killed() {
    killed(Setup::brokers(1), &[1], &[1]);
}

#[test]
fn all_killed_all_return() {
    killed(Setup::brokers(3), &[1, 2, 3], &[1, 2, 3]);
}

#[test]
fn all_killed_two_return() {
    killed(Setup::brokers(3), &[1, 2, 3], &[1, 2]);
}

#[test]
fn dedicated_one_killed() {
    killed(Setup::dedicated_controllers(3), &[4], &[]);
}

#[test]
fn dedicated_controllers_all_killed() {
    killed(Setup::dedicated_controllers(3), &[1, 2, 3], &[]);
}

#[test]
fn dedicated_all_killed_two_return() {
    killed(Setup::dedicated_controllers(3), &[1, 2, 3, 4, 5, 6], &[1, 2, 4, 5]);
}

#[test]
fn dedicated_brokers_killed_two_return() {
    let mut run = Setup::dedicated_controllers(3).start();
    run.kill(&[4, 5, 6]);
    // The controller fences all of them meanwhile.
    sleep(Duration::from_secs(2));
    run.restore(&[4, 5]);
    run.expect_writes_without(&[6]);
    run.finish();
}

/// A host without power does not refuse connections, so it is fenced last.
#[test]
fn all_killed_two_return_third_silent() {
    let mut run = Setup::brokers(3).start();
    run.freeze(&[1, 2, 3]);
    run.cluster.kill_all(&[1, 2]);
    run.restore(&[1, 2]);
    run.expect_writes_without(&[3]);
    run.cluster.kill(3);
    run.finish();
}

#[test]
fn all_lose_power_two_return() {
    let mut volumes = [(); 3].map(|()| Volume::new(FileSystem::Ext4, 512));
    let mut run = (1..).zip(&volumes).fold(Setup::brokers(3), |setup, (id, it)| setup.disks(id, &[it.path()])).start();
    run.kill(&[1, 2, 3]);
    volumes.iter_mut().for_each(Volume::cut_power);
    volumes.iter().for_each(Volume::mount_again);
    run.restore(&[1, 2]);
    run.expect_writes_without(&[3]);
    run.finish();
}

/// With a minimum ISR of 1, the last leader may commit alone during the shutdown, and its partition then needs it.
#[test]
fn all_stopped_two_return() {
    let mut run = Setup::brokers(3).only_topics(|it| it.min_isr > 1).start();
    (1..=3).for_each(|id| run.cluster.signal(id, Signal::TERM));
    while (1..=3).any(|id| run.cluster.is_running(id)) {
        sleep(POLL_INTERVAL);
    }
    run.restore(&[1, 2]);
    run.expect_writes_without(&[3]);
    run.finish();
}

fn frozen(choose: fn(controller: i32) -> i32) {
    let mut run = Setup::brokers(3).start();
    let id = choose(run.cluster.controller());
    run.freeze(&[id]);
    run.expect_writes_without(&[id]);
    run.cluster.resume(id);
    run.finish();
}

#[test]
fn controller_frozen() {
    frozen(|controller| controller);
}

#[test]
fn broker_frozen() {
    frozen(|controller| controller % 3 + 1);
}

fn killed_during_maintenance(setup: Setup, stopped: i32, killed: i32) {
    let mut run = setup.start();
    run.shut_down(stopped);
    run.expect_writes_without(&[stopped]);
    run.kill(&[killed]);
    sleep(Duration::from_secs(1));
    run.start(&[killed]);
    run.expect_writes_without(&[stopped]);
    run.finish();
}

#[test]
fn maintenance_and_one_killed() {
    killed_during_maintenance(Setup::brokers(3), 3, 2);
}

#[test]
fn dedicated_maintenance_and_one_killed() {
    killed_during_maintenance(Setup::dedicated_controllers(3), 6, 5);
}

/// With two replicas and a minimum ISR of 1, only node 2 has the last records of some partitions.
#[test]
fn maintenance_and_two_killed_one_returns() {
    let mut run = Setup::brokers(3).only_topics(|it| (it.replicas, it.min_isr) != (2, 1)).start();
    run.shut_down(3);
    run.expect_writes_without(&[3]);
    run.kill(&[1, 2]);
    run.restore(&[1, 3]);
    run.expect_writes_without(&[2]);
    run.finish();
}

/// Kills node 1 twelve times, half of them during its startup.
fn crash_repeatedly(run: &mut Run) {
    for round in 0..6 {
        run.kill(&[1]);
        run.launch(1);
        sleep(Duration::from_millis(60 * round));
        run.cluster.kill(1);
        run.start(&[1]);
        sleep(Duration::from_secs(round % 2));
    }
}

#[test]
fn crash_loop() {
    let mut run = Setup::brokers(3).start();
    crash_repeatedly(&mut run);
    run.expect_writes_without(&[1]);
    run.finish();
}

#[test]
fn single_node_crash_loop() {
    let mut run = Setup::brokers(1).start();
    crash_repeatedly(&mut run);
    run.finish();
}
