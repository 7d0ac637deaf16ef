//! The steps of "Rotate the nodes' password" in `docs/security.md`, with voters that are down and with crashes in between.

use std::process::Command;

use jackdaw_security::sasl::Mechanism::ScramSha512;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Client, Cluster, ClusterOptions, commands};

use crate::sasl::{log_in, password};
use crate::startup::scram;

/// A name and a password.
type User = (&'static str, &'static str);

const OLD: User = ("broker", "old-secret");
const NEW: User = ("broker2", "new-secret");
const ALL: [i32; 3] = [1, 2, 3];

/// As in "Secure a new cluster", but the test's own requests use a listener without authentication.
fn start() -> Cluster {
    let mut cluster = ClusterOptions::nodes(3)
        .separate_listeners()
        .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT")
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-512")
        .set("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512")
        .set("sasl.mechanism.controller.protocol", "SCRAM-SHA-512")
        .set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")
        .set("super.users", "User:ANONYMOUS;User:broker")
        .prepare();
    start_as(&mut cluster, &ALL, OLD);
    cluster.jackdaw(&["cluster", "health", "--wait", "60s"]);
    cluster.create_topic("orders", 1, 3, &[("min.insync.replicas", "2")]);
    cluster
}

fn launch_as(cluster: &mut Cluster, id: i32, (name, secret): User) {
    cluster.configure(id, "sasl.jaas.config", scram(name, secret));
    cluster.environment("JACKDAW_ADD_SCRAM", &format!("SCRAM-SHA-512=[name={name},password={secret}]"));
    cluster.launch(id);
}

fn start_as(cluster: &mut Cluster, ids: &[i32], user: User) {
    ids.iter().for_each(|id| launch_as(cluster, *id, user));
    ids.iter().for_each(|id| cluster.wait_ready(*id));
}

/// Restarts these nodes one by one. `running` has all that are up.
fn restart_as(cluster: &mut Cluster, ids: &[i32], running: &[i32], user: User) {
    for &id in ids {
        assert!(cluster.stop(id).success());
        start_as(cluster, &[id], user);
        cluster.wait_isr("orders", 0, running);
        cluster.produce("orders", 0, &Batch::of(["value"]));
    }
}

/// Returns the command's standard error.
fn add_user(cluster: &Cluster, (name, secret): User) -> String {
    commands::run(Command::new(binary()).args(["user", "add", name, "-b", &cluster.bootstrap()]), secret).expect(0).err
}

/// Steps 1 and 2.
fn prepare_second_user(cluster: &mut Cluster, running: &[i32]) {
    ALL.iter().for_each(|id| cluster.configure(*id, "super.users", "User:ANONYMOUS;User:broker;User:broker2"));
    restart_as(cluster, running, running, OLD);
    assert_eq!(add_user(cluster, NEW), "");
}

fn accepts(cluster: &Cluster, id: i32, (name, secret): User) -> bool {
    let mut client = cluster.wait_for("the controller listener", |it| Client::try_connect(it.controller_address(id)));
    log_in(&mut client, &password(ScramSha512, name, secret)).error_code == 0
}

/// Step 4.
fn remove_old_user(cluster: &Cluster) {
    cluster.jackdaw(&["cluster", "health", "--wait", "60s"]);
    cluster.jackdaw(&["user", "remove", OLD.0]);
    expect_only(cluster, NEW);
}

fn expect_only(cluster: &Cluster, user: User) {
    for id in ALL {
        cluster.wait_for("the old password to be rejected", |it| (!accepts(it, id, OLD)).then_some(()));
        assert!(accepts(cluster, id, user));
    }
    cluster.wait_isr("orders", 0, &ALL);
    cluster.produce("orders", 0, &Batch::of(["value"]));
}

#[test]
fn nodes_move_to_a_second_user_and_an_outdated_configuration_does_not_revive_the_first() {
    let mut cluster = start();
    prepare_second_user(&mut cluster, &ALL);
    restart_as(&mut cluster, &ALL, &ALL, NEW);
    remove_old_user(&cluster);

    // The node receives the metadata, but its startup never ends, because the controller rejects it.
    cluster.create_topic("after-the-removal", 1, 3, &[]);
    assert!(cluster.stop(3).success());
    launch_as(&mut cluster, 3, OLD);
    cluster.wait_for("the stored metadata", |it| accepts(it, 3, NEW).then_some(()));
    cluster.wait_for("the old password to be rejected", |it| (!accepts(it, 3, OLD)).then_some(()));
}

#[test]
fn a_voter_that_was_down_during_the_rotation_rejoins() {
    let mut cluster = start();
    assert!(cluster.stop(3).success());
    prepare_second_user(&mut cluster, &[1, 2]);
    restart_as(&mut cluster, &[1, 2], &[1, 2], NEW);
    assert!(cluster.try_jackdaw(&["user", "remove", OLD.0]).is_err(), "node 3 still has the old user");
    start_as(&mut cluster, &[3], NEW);
    remove_old_user(&cluster);
}

#[test]
fn a_rotation_continues_after_a_crash_of_all_nodes_at_each_step() {
    let mut cluster = start();
    prepare_second_user(&mut cluster, &ALL);
    for moved in 1..=3 {
        cluster.kill_all(&ALL);
        ALL.iter().for_each(|id| launch_as(&mut cluster, *id, if *id <= moved { NEW } else { OLD }));
        ALL.iter().for_each(|id| cluster.wait_ready(*id));
        cluster.produce("orders", 0, &Batch::of(["value"]));
    }
    remove_old_user(&cluster);
}

#[test]
fn a_password_that_is_changed_in_place_gets_a_warning_and_works_once_all_nodes_have_it() {
    let (mut cluster, changed) = (start(), (OLD.0, NEW.1));
    assert!(cluster.stop(3).success());
    let warning = add_user(&cluster, changed);
    assert!(warning.contains("warning: user broker: nodes of the cluster authenticate with"), "{warning}");
    cluster.kill_all(&[1, 2]);
    // Alone, it cannot know which password is the later one.
    launch_as(&mut cluster, 3, changed);
    cluster.wait_for("both passwords", |it| (accepts(it, 3, OLD) && accepts(it, 3, changed)).then_some(()));
    assert!(!accepts(&cluster, 3, (OLD.0, "wrong")) && !accepts(&cluster, 3, NEW));
    start_as(&mut cluster, &[1, 2], changed);
    cluster.wait_ready(3);
    expect_only(&cluster, changed);
}
