//! What the admin commands do while partitions are moving, and while most of the cluster is gone.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use jackdaw_test_support::Cluster;
use jackdaw_test_support::batch::Batch;

use crate::another;
use crate::configs::{self, BROKER};

const RATE: &str = "follower.replication.throttled.rate";

/// The nodes that hold a partition.
fn replicas(cluster: &Cluster, topic: &str) -> Option<Vec<i32>> {
    Some(cluster.partition(topic, 0)?.replica_nodes.iter().map(|id| id.0).collect())
}

/// A topic of one partition on two nodes, of which no new copy arrives before [`RATE`] is raised. Gives the nodes.
fn heavy(cluster: &Cluster) -> Vec<i32> {
    cluster.create_topic("heavy", 1, 2, &[("follower.replication.throttled.replicas", "*")]);
    for _ in 0..30 {
        cluster.produce("heavy", 0, &Batch::of([vec![b'x'; 1_000_000]]));
    }
    assert_eq!(configs::set(cluster, 1, BROKER, "", (RATE, "1")), (0, String::new()));
    replicas(cluster, "heavy").unwrap()
}

#[test]
fn what_is_moving_already_is_not_planned_again_and_one_that_is_given_up_has_not_arrived() {
    let cluster = Cluster::start(3);
    let before = heavy(&cluster);
    let leaving = before[1].to_string();
    let drained = std::thread::scope(|scope| {
        let drain = scope.spawn(|| cluster.try_jackdaw(&["broker", "drain", &leaving, "--yes"]));
        cluster
            .wait_for("the partition to be moving", |cluster| (replicas(cluster, "heavy")?.len() == 3).then_some(()));
        let again = cluster.jackdaw(&["broker", "drain", &leaving, "--dry-run"]);
        assert!(again.contains("already being reassigned: 1 partitions") && !again.contains("would move"), "{again}");
        let again = cluster.jackdaw(&["cluster", "rebalance", "--dry-run", "--json"]);
        assert!(again.contains("\"result\": \"moving\"") && !again.contains("would move"), "{again}");
        let factor = cluster.jackdaw(&["topic", "reassign", "heavy", "-r", "2", "--dry-run"]);
        assert!(!factor.contains("would move"), "it will have two replicas: {factor}");
        cluster.jackdaw(&["topic", "reassign", "heavy", "--cancel", "--yes"]);
        drain.join().unwrap()
    });
    let said = drained.unwrap_err();
    assert!(said.contains("moved 0 of 1 partitions") && said.contains("heavy[0] was not moved"), "{said}");
    assert_eq!(replicas(&cluster, "heavy"), Some(before));
}

fn drain(cluster: &Cluster, id: i32) -> Child {
    let mut command = Command::new(jackdaw_test_support::broker::binary());
    command.args(["broker", "drain", &id.to_string(), "--yes", "-b", &cluster.bootstrap()]);
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

#[test]
fn a_command_that_waits_for_a_move_says_which_broker_has_fallen_silent() {
    let mut cluster = Cluster::start(3);
    let before = heavy(&cluster);
    let mut moving = drain(&cluster, before[1]);
    let now = cluster.wait_for("the partition to be moving", |cluster| {
        replicas(cluster, "heavy").filter(|replicas| replicas.len() == 3)
    });
    let target = now.into_iter().find(|id| !before.contains(id)).unwrap();
    cluster.kill(target);
    let mut complaints = BufReader::new(moving.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(complaints.any(|line| line.contains(&format!("broker {target} is not responding"))), "it has given up");
    moving.kill().unwrap();
    moving.wait().unwrap();
}

#[test]
fn a_move_outlives_the_restart_of_the_whole_cluster_and_so_does_the_command_that_waits_for_it() {
    let mut cluster = Cluster::start(3);
    let leaving = heavy(&cluster)[1];
    let mut moving = drain(&cluster, leaving);
    cluster.wait_for("the partition to be moving", |cluster| (replicas(cluster, "heavy")?.len() == 3).then_some(()));
    let ids = cluster.ids();
    cluster.kill_all(&ids);
    let mut complaints = BufReader::new(moving.stderr.take().unwrap()).lines().map(Result::unwrap);
    let complaint = complaints.find(|line| line.contains("retrying the progress check"));
    assert!(complaint.is_some(), "it has given up: {moving:?}");
    ids.iter().for_each(|id| cluster.launch(*id));
    ids.iter().for_each(|id| cluster.wait_ready(*id));
    assert_eq!(configs::set(&cluster, 1, BROKER, "", (RATE, "1000000000")), (0, String::new()));
    let ended = moving.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&ended.stdout);
    assert!(ended.status.success() && said.contains("moved 1 of 1 partitions"), "{said}");
    assert!(!replicas(&cluster, "heavy").unwrap().contains(&leaving));
}

#[test]
fn without_a_majority_the_commands_say_at_once_who_is_silent_and_that_there_is_no_controller() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("orphan", 3, 1, &[]);
    let left = another(&cluster, cluster.controller());
    let gone: Vec<i32> = cluster.ids().into_iter().filter(|id| *id != left).collect();
    // One has crashed, the other is frozen.
    cluster.kill(gone[0]);
    cluster.pause(gone[1]);
    let check = |command: &[&str]| {
        let started = Instant::now();
        let said = cluster.try_jackdaw(command).unwrap_err();
        assert!(started.elapsed() < Duration::from_secs(20), "{command:?} took {:?}", started.elapsed());
        assert!(said.contains("there is no active controller"), "{command:?}: {said}");
        for id in &gone {
            assert!(said.contains(&format!("broker {id}")), "{command:?}: {said}");
        }
    };
    std::thread::scope(|scope| {
        for command in [&["cluster", "status"][..], &["broker", "list"], &["topic", "describe", "orphan"]] {
            scope.spawn(move || check(command));
        }
    });
    cluster.resume(gone[1]);
}
