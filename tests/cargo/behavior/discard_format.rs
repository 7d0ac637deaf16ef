//! Discarded records that a release stored (format 7) are still listed, printed and removed. The directories are packed in
//! `discard_format/`; CONTRIBUTING.md describes how to add one.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{self, repository};
use jackdaw_test_support::{Options, commands, requests};
use serde_json::Value;

use crate::upgrade::tar;

const TOPIC: &str = "moved";
const VALUES: [&str; 3] = ["first", "second", "third"];

fn jackdaw(arguments: &[&str]) -> String {
    commands::run(Command::new(broker::binary()).args(arguments), "").expect(0).out
}

fn entries(dir: &Path) -> Vec<Value> {
    serde_json::from_str(&jackdaw(&["log", "discarded", "--json", dir.to_str().unwrap()])).unwrap()
}

/// Reassigns a partition to a second broker, so that the first one sets its replica aside.
fn write(dir: &Path) {
    let address = std::net::SocketAddr::from(([127, 0, 0, 1], jackdaw_test_support::ports::reserve()));
    let options = Options::new().set("controller.quorum.voters", format!("1@{address}"));
    let listeners = format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{address}");
    let first = options.clone().argument("--config").argument("/dev/null").set("listeners", listeners);
    let mut first = first.data_dir(dir).start();
    let mut client = first.client();
    requests::create_topic_with(&mut client, TOPIC, 1, &[("retention.ms", "-1")]);
    requests::produce(&mut client, TOPIC, 0, &Batch::of(VALUES));

    let mut second = options.set("node.id", 2).set("process.roles", "broker").start();
    let bootstrap = first.address().to_string();
    first.wait_for("the second broker", || {
        jackdaw(&["cluster", "status", "--json", "-b", &bootstrap]).contains("\"brokers\": 2")
    });
    jackdaw(&["topic", "reassign", TOPIC, "--partition", "0", "--replicas", "2", "--yes", "-b", &bootstrap]);
    first.wait_for("the entry", || !entries(dir).is_empty());
    assert!(second.stop().success(), "{}", second.said());
    assert!(first.stop().success(), "{}", first.said());
}

fn check(dir: &Path) {
    let broker = Options::new().set("log.discarded.retention.ms", i64::MAX).data_dir(dir).start();
    let [entry] = &entries(dir)[..] else { panic!("expected one entry: {:?}", entries(dir)) };
    assert_eq!(entry["reason"], "reassigned");
    let printed = jackdaw(&["log", "discarded", "--records", entry["path"].as_str().unwrap()]);
    let values: Vec<Value> =
        printed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["payload"].take()).collect();
    assert_eq!(values, VALUES);

    // The broker knows the entry too, or it would not remove it with its topic.
    jackdaw(&["topic", "delete", TOPIC, "--purge", "--yes", "-b", &broker.address().to_string()]);
    broker.wait_for("the removal of the entry", || !Path::new(entry["path"].as_str().unwrap()).exists());
}

#[test]
fn discarded_records_of_earlier_releases_are_readable() {
    let fixtures = std::fs::read_dir(repository().join("tests/cargo/behavior/discard_format")).unwrap();
    let archives: Vec<_> = fixtures.map(|fixture| fixture.unwrap().path()).collect();
    assert!(!archives.is_empty());
    for archive in archives {
        let scratch = tempfile::tempdir().unwrap();
        tar(&["-xzf"], &archive, scratch.path());
        check(scratch.path());
    }
}

#[test]
fn discarded_records_of_this_release_are_readable_after_a_restart() {
    let scratch = tempfile::tempdir().unwrap();
    write(scratch.path());
    if let Some(release) = std::env::var_os("JACKDAW_FIXTURES") {
        tar(&["--sparse", "-czf"], Path::new(&format!("{}.tar.gz", release.to_string_lossy())), scratch.path());
    }
    check(scratch.path());
}
