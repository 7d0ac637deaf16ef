//! The balancer's moves and the registry's schemas open in later releases. `stored_state/` has the directory of a controller for
//! each format; CONTRIBUTING.md describes how to add one.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{binary, repository};
use jackdaw_test_support::registry::{LISTENER, Registry, avro};
use jackdaw_test_support::{Cluster, ClusterOptions, Options, commands};
use serde_json::Value;

/// Whether the status has a move with the balancer's reason, which only its stored state has.
fn has_own_move(address: &str) -> bool {
    let mut command = Command::new(binary());
    let printed = commands::run(command.args(["cluster", "balancer", "status", "--json", "-b", address]), "").out;
    let status: Value = serde_json::from_str(&printed).unwrap_or_default();
    status["mode"] == "heal" && status["moving"][0]["reason"].as_str().is_some_and(|it| it.contains("cordoned"))
}

/// Node 1 is killed while the balancer empties it.
fn write() -> Cluster {
    let options = ClusterOptions::nodes(1).and_brokers(1).set(LISTENER.0, LISTENER.1);
    let options = options.set("balancer.stabilization.ms", 1000).set("balancer.report.interval.ms", 1000);
    let options = options.set("balancer.disk.max.percent", 100).set("replica.recovery.max.bytes.per.second", 1);
    let mut cluster = options.set("offsets.topic.replication.factor", 1).start();
    let registry = Registry::of(&cluster.said(1));
    assert_eq!([registry.register("live", &avro("Live")), registry.register("gone", &avro("Gone"))], [Ok(1), Ok(2)]);
    registry.call("DELETE /subjects/gone").unwrap();
    registry.call("DELETE /subjects/gone?permanent=true").unwrap();
    cluster.jackdaw(&["config", "set", "--topic", "_schemas", "balancer.pinned=true"]);
    cluster.create_topic("orders", 1, 1, &[("min.insync.replicas", "1"), ("retention.ms", "-1")]);
    for _ in 0..6 {
        cluster.produce("orders", 0, &Batch::of([vec![0; 1_000_000]]));
    }
    cluster.jackdaw(&["config", "set", "--broker", "1", "cordoned.log.dirs=*"]);
    cluster.start_node(2);
    cluster.wait_for("the move", |it| has_own_move(&it.address(1).to_string()).then_some(()));
    cluster.kill_all(&[1, 2]);
    cluster
}

fn check(dir: &Path) {
    let broker =
        Options::new().set(LISTENER.0, LISTENER.1).set("offsets.topic.replication.factor", 1).data_dir(dir).start();
    broker.wait_for("the move", || has_own_move(&broker.address().to_string()));
    let registry = Registry::of(&broker.said());
    assert_eq!([registry.schema(1), registry.schema(2)], [Ok(avro("Live")), Err(40403)]);
    assert_eq!(registry.register("new", &avro("New")), Ok(3));
}

fn tar(mode: &str, archive: &Path, dir: &Path) {
    commands::run(Command::new("tar").arg(mode).arg(archive).arg("-C").arg(dir).arg("."), "").expect(0);
}

#[test]
fn moves_and_schemas_of_earlier_releases_open() {
    let archives = Vec::from_iter(std::fs::read_dir(repository().join("tests/cargo/cluster/stored_state")).unwrap());
    assert!(!archives.is_empty());
    for archive in archives {
        let scratch = tempfile::tempdir().unwrap();
        tar("-xzf", &archive.unwrap().path(), scratch.path());
        check(scratch.path());
    }
}

#[test]
fn moves_and_schemas_of_this_release_survive_a_crash() {
    let cluster = write();
    if let Some(release) = std::env::var_os("JACKDAW_FIXTURES") {
        tar("-Sczf", &Path::new(&release).with_extension("tar.gz"), cluster.data_dir(1));
    }
    check(cluster.data_dir(1));
}
