//! `jackdaw log`, run as a user runs it, on files that a broker wrote.

mod discarded;
mod exchange;
mod exchange_checks;
mod look;
mod quorum;
mod recovery;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::requests::{create_topic_with, produce};
use jackdaw_test_support::{Broker, Options};
use serde_json::Value;

/// What `--format json` prints.
trait Lines {
    /// The objects, one a line, of a type.
    fn of_type(&self, kind: &str) -> Vec<Value>;
}

impl Lines for Ended {
    fn of_type(&self, kind: &str) -> Vec<Value> {
        let lines = self.out.lines().map(|line| serde_json::from_str(line).unwrap());
        lines.filter(|line: &Value| line["type"] == kind).collect()
    }
}

/// Runs `jackdaw log`.
fn log<A: AsRef<std::ffi::OsStr>>(arguments: &[A]) -> Ended {
    commands::run(Command::new(jackdaw_test_support::broker::binary()).arg("log").args(arguments), "")
}

fn verify(dir: &Path) -> Ended {
    log(&[Path::new("verify"), dir, Path::new("--format"), Path::new("json")])
}

fn dump(path: &Path) -> Ended {
    log(&[Path::new("dump"), Path::new("--records"), path, Path::new("--format"), Path::new("json")])
}

/// A broker with a topic of two partitions, in the first of which are so many batches of three records.
fn broker_with(topic: &str, batches: usize) -> Broker {
    let broker = Options::new().start();
    let mut client = broker.client();
    create_topic_with(&mut client, topic, 2, &[("retention.ms", "-1")]);
    for i in 0..batches {
        let values = ["one", "two", "three"].map(|value| format!("{value} {i}"));
        produce(&mut client, topic, 0, &Batch::of(values).key("k").timestamp(1_000_000 + i as i64));
    }
    broker
}

fn segment(broker: &Broker, topic: &str) -> PathBuf {
    broker.data_dir().join(format!("{topic}-0/00000000000000000000.log"))
}

/// Every file below a directory with what it holds.
fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(contents(&path));
        } else {
            found.insert(path.clone(), std::fs::read(&path).unwrap());
        }
    }
    found
}

fn flip(path: &Path, at: usize) {
    let mut bytes = std::fs::read(path).unwrap();
    bytes[at] ^= 0x40;
    std::fs::write(path, bytes).unwrap();
}
