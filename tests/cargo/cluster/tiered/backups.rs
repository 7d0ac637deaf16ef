//! Backups: a topic that is not tiered has a copy in the bucket, which a restore brings back.

mod compaction;
mod format;
mod leaders;
mod mistakes;
mod model;
mod reloads;
mod resets;
mod restore_points;
mod restores;
mod table;

use std::path::PathBuf;

use jackdaw_protocol::messages::DescribeTieringRequest;
use jackdaw_test_support::{Broker, Client, Options, requests, transactions};

use super::restore::{self, end_offset, restored, wait_restorable, wait_served};
use super::support::{Bucket, until};
use table::{TABLE, Table};

const ENABLE: &str = "remote.backup.enable";
const INTERVAL: &str = "remote.backup.interval.ms";
/// An interval that does not end during a test.
const PAUSED: &str = "9000000000000000";

const SETTINGS: &[(&str, &str)] = &[
    ("log.remote.backup.interval.ms", "1"),
    ("log.cleaner.backoff.ms", "10"),
    ("remote.log.checkpoint.interval.ms", "20"),
    (transactions::UNVERIFIED.0, "false"),
];

/// A topic whose tombstones and markers are removed as soon as possible.
const COMPACTED: &[(&str, &str)] = &[
    (ENABLE, "true"),
    ("cleanup.policy", "compact,delete"),
    ("retention.ms", "-1"),
    ("internal.segment.bytes", "1024"),
    ("delete.retention.ms", "0"),
    ("min.cleanable.dirty.ratio", "0"),
];

fn options(bucket: &Bucket) -> Options {
    SETTINGS.iter().fold(restore::options(bucket), |options, (key, value)| options.set(key, value))
}

fn start_with_table(options: Options) -> (Broker, Client, Table) {
    let broker = options.start();
    let mut client = broker.client();
    requests::create_topic_with(&mut client, TABLE, 1, COMPACTED);
    (broker, client, Table::default())
}

/// Waits until a restore would bring back all records, and returns the end offset.
fn wait_backed_up(bucket: &Bucket, client: &mut Client, topic: &str) -> i64 {
    let end = wait_served(client, topic);
    wait_restorable(bucket, &format!("{topic} up to {end}"), |it| end_offset(it, topic) == Some(end));
    end
}

fn assert_restored(bucket: &Bucket, table: &Table) {
    let (new, _dir) = restored(bucket, options(bucket), TABLE);
    table.check(&mut new.client());
}

/// The objects of all backups with this extension, sorted by name.
fn objects(bucket: &Bucket, extension: &str) -> Vec<PathBuf> {
    let mut objects = bucket.objects();
    objects.retain(|path| path.to_str().unwrap().contains("-backup/") && path.extension().unwrap() == extension);
    objects
}

/// Waits for this text in the error that the doctor shows.
fn wait_error(client: &mut Client, text: &str) {
    until(text, || client.call(0, &DescribeTieringRequest::default()).checkpoint_error.filter(|it| it.contains(text)));
}
