//! A mirror that forwards, and the producer state that its stop keeps (format 11), as a release stored them. The directories are
//! packed in `forward_format/`; CONTRIBUTING.md describes how to add one.

use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::broker::{self, repository};
use jackdaw_test_support::{Broker, Options, commands, requests};
use serde_json::Value;

use crate::upgrade::tar;

const PRODUCER_ID: i64 = 1 << 50;
/// In 2100, so that the producer does not expire.
const TIMESTAMP: i64 = 4_102_444_800_000;
const VALUES: [&str; 2] = ["first", "second"];

fn jackdaw(broker: &Broker, line: &str) -> String {
    commands::run(Command::new(broker::binary()).args(line.split(' ')).args(["-b", &broker.address().to_string()]), "")
        .expect(0)
        .out
}

fn batch() -> Batch {
    Batch::of(VALUES).producer(PRODUCER_ID, 0, 0).timestamp(TIMESTAMP)
}

/// Forwards a batch, and promotes its topic. The broker is killed, so that a startup reads the reset from the log.
fn write(dir: &Path) {
    let (source, mut target) = (Broker::start(), Options::new().data_dir(dir).start());
    for topic in ["promoted", "mirroring"] {
        let configs = [("retention.ms", "-1"), ("message.timestamp.after.max.ms", &i64::MAX.to_string())];
        requests::create_topic_with(&mut source.client(), topic, 1, &configs);
    }
    jackdaw(&target, &format!("mirror create old --from {} --topics * --no-groups --forward", source.address()));
    let client = &mut target.client();
    target.wait_for("the write", || requests::produce_bytes(client, "promoted", 0, batch().bytes()).error_code == 0);
    jackdaw(&target, "mirror promote old promoted --quiet 0s --yes");
    // A stored mirror must not connect to whatever has the source's port later.
    jackdaw(&target, "mirror pause old --yes");
    target.kill();
}

fn check(dir: &Path) {
    let broker = Options::new().data_dir(dir).start();
    let mirror: Value = serde_json::from_str(&jackdaw(&broker, "mirror describe old --json")).unwrap();
    assert_eq!(mirror["forward"], true);
    let client = &mut broker.client();
    assert_eq!(requests::produce(client, "promoted", 0, &batch()), 0, "a retry is stored twice");
    assert_eq!(requests::texts(client, "promoted", 0)[..2], VALUES);
}

#[test]
fn a_forwarding_mirror_of_an_earlier_release_is_readable() {
    let fixtures = std::fs::read_dir(repository().join("tests/cargo/behavior/forward_format")).unwrap();
    let archives: Vec<_> = fixtures.map(|fixture| fixture.unwrap().path()).collect();
    assert!(!archives.is_empty());
    for archive in archives {
        let scratch = tempfile::tempdir().unwrap();
        tar(&["-xzf"], &archive, scratch.path());
        check(scratch.path());
    }
}

#[test]
fn a_forwarding_mirror_of_this_release_is_readable_after_a_crash() {
    let scratch = tempfile::tempdir().unwrap();
    write(scratch.path());
    if let Some(release) = std::env::var_os("JACKDAW_FIXTURES") {
        tar(&["--sparse", "-czf"], Path::new(&format!("{}.tar.gz", release.to_string_lossy())), scratch.path());
    }
    check(scratch.path());
}
