//! A deleted topic that a release stored (format 9) can still be undeleted. The directories are packed in `undelete_format/`;
//! CONTRIBUTING.md describes how to add one.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{self, repository};
use jackdaw_test_support::{Broker, Options, commands, requests};

use crate::upgrade::tar;

const VALUES: [&str; 3] = ["first", "second", "third"];

fn jackdaw(broker: &Broker, arguments: &str) -> String {
    let mut command = Command::new(broker::binary());
    commands::run(command.args(arguments.split(' ')).args(["-b", &broker.address().to_string()]), "").expect(0).out
}

fn start(dir: &Path) -> Broker {
    let options = Options::new().set("log.discarded.retention.ms", i64::MAX).set("offsets.topic.num.partitions", 1);
    options.data_dir(dir).start()
}

fn create_and_delete(broker: &Broker) {
    let client = &mut broker.client();
    requests::create_topic_with(client, "orders", 1, &[("retention.ms", "-1")]);
    requests::produce(client, "orders", 0, &Batch::of(VALUES));
    requests::coordinator(client, "billing");
    assert_eq!(requests::commit(client, "billing", "orders", 2, ""), 0);
    requests::delete_topic(client, "orders");
}

fn check(broker: &Broker) {
    jackdaw(broker, "topic undelete orders --as back");
    assert_eq!(requests::texts(&mut broker.client(), "back", 0), VALUES);
    assert_eq!(jackdaw(broker, "consume back --group billing --from-beginning --exit"), "third\n");
}

#[test]
fn deleted_topics_of_earlier_releases_return() {
    let fixtures = std::fs::read_dir(repository().join("tests/cargo/behavior/undelete_format")).unwrap();
    let archives: Vec<_> = fixtures.map(|fixture| fixture.unwrap().path()).collect();
    assert!(!archives.is_empty());
    for archive in archives {
        let scratch = tempfile::tempdir().unwrap();
        tar(&["-xzf"], &archive, scratch.path());
        check(&start(scratch.path()));
    }
}

#[test]
fn deleted_topic_of_this_release_returns_after_a_restart() {
    let scratch = tempfile::tempdir().unwrap();
    let mut broker = start(scratch.path());
    create_and_delete(&broker);
    assert!(broker.stop().success(), "{}", broker.said());
    if let Some(release) = std::env::var_os("JACKDAW_FIXTURES") {
        tar(&["--sparse", "-czf"], Path::new(&format!("{}.tar.gz", release.to_string_lossy())), scratch.path());
    }
    check(&start(scratch.path()));
}

#[test]
fn upgraded_cluster_erases_topics_until_undo_is_enabled() {
    let scratch = tempfile::tempdir().unwrap();
    tar(&["-xzf"], &repository().join("tests/cargo/behavior/discard_format/a9cb5c05.tar.gz"), scratch.path());
    let broker = start(scratch.path());
    requests::delete_topic(&mut broker.client(), "moved");
    assert_eq!(jackdaw(&broker, "topic list --deleted --json").trim(), "[]");
    // The other broker is of the earlier release.
    jackdaw(&broker, "cluster unregister 2 --yes");
    jackdaw(&broker, "config set --all-brokers delete.topic.undo.enable=true");
    create_and_delete(&broker);
    check(&broker);
}
