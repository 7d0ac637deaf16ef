//! What the tests of tiered storage share: a bucket in a directory, brokers that tier at once, and a known history.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use jackdaw_test_support::batch::{self, Batch, Record};
use jackdaw_test_support::messages::MetadataRequest;
use jackdaw_test_support::messages::list_offsets_response::ListOffsetsPartitionResponse;
use jackdaw_test_support::{Client, ClusterOptions, Options, PATIENCE, requests};
use jackdaw_tiered::mock::MockS3;
use tempfile::TempDir;

pub(crate) const EARLIEST: i64 = -2;
pub(crate) const EARLIEST_LOCAL: i64 = -4;
pub(crate) const LATEST_TIERED: i64 = -5;

/// Settings with which a broker uploads and deletes segments without delay.
pub(crate) const QUICK: &[(&str, &str)] = &[
    ("remote.log.manager.task.interval.ms", "20"),
    ("remote.fetch.max.wait.ms", "5000"),
    ("log.retention.check.interval.ms", "20"),
    ("log.initial.task.delay.ms", "0"),
    ("log.segment.delete.delay.ms", "0"),
    ("transaction.state.log.num.partitions", "1"),
];

/// Settings of a topic that keeps all records, and about one segment of them locally. A segment has about ten [`record`]s.
pub(crate) const TIERED: &[(&str, &str)] = &[
    ("remote.storage.enable", "true"),
    ("internal.segment.bytes", "2048"),
    ("retention.ms", "-1"),
    ("local.retention.bytes", "1"),
];

/// A bucket in a temporary directory.
pub(crate) struct Bucket(TempDir);

impl Bucket {
    pub(crate) fn new() -> Bucket {
        Bucket(TempDir::new().unwrap())
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    /// The directory of the only cluster in the bucket.
    pub(crate) fn cluster_dir(&self) -> PathBuf {
        std::fs::read_dir(self.path()).unwrap().next().unwrap().unwrap().path()
    }

    pub(crate) fn url(&self) -> String {
        format!("file://{}", self.path().display())
    }

    /// A single broker that tiers to this bucket.
    pub(crate) fn broker(&self) -> Options {
        let options = Options::new().set("remote.log.storage.url", self.url());
        QUICK.iter().fold(options, |options, (key, value)| options.set(key, value))
    }

    /// A cluster that tiers to this bucket.
    pub(crate) fn cluster(&self, nodes: i32) -> ClusterOptions {
        let options = ClusterOptions::nodes(nodes).set("remote.log.storage.url", self.url());
        QUICK.iter().fold(options, |options, (key, value)| options.set(key, value))
    }

    /// The files of all objects, sorted.
    pub(crate) fn objects(&self) -> Vec<PathBuf> {
        let (mut files, mut directories) = (Vec::new(), vec![self.path().to_owned()]);
        while let Some(directory) = directories.pop() {
            // The sweeper may remove a directory meanwhile.
            for path in std::fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()) {
                if path.is_dir() { directories.push(path) } else { files.push(path) }
            }
        }
        files.sort();
        files
    }
}

/// Adds the URL, endpoint and keys of the mock, so that the broker contacts no other address.
pub(crate) fn with_store(options: Options, s3: &MockS3) -> Options {
    let store = s3.config();
    options
        .set("remote.log.storage.url", store.url)
        .set("remote.log.storage.endpoint", store.endpoint.unwrap())
        .set("remote.log.storage.region", store.region.unwrap())
        .set("remote.log.storage.access.key.id", store.access_key.unwrap())
        .set("remote.log.storage.secret.access.key", store.secret_key.unwrap())
}

/// Polls until `probe` returns a value.
#[track_caller]
pub(crate) fn until<T>(what: &str, mut probe: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = probe() {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out waiting for {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// The value of the record at `offset` in the known history.
pub(crate) fn value(offset: i64) -> String {
    format!("record {offset:<120}")
}

/// Its timestamp: ten milliseconds after its predecessor's, in 2020.
pub(crate) fn timestamp(offset: i64) -> i64 {
    1_600_000_000_000 + 10 * offset
}

/// A batch with that record alone.
pub(crate) fn record(offset: i64) -> Batch {
    Batch::of([value(offset)]).timestamp(timestamp(offset))
}

/// Produces these offsets of the known history. `client` is connected to the leader.
pub(crate) fn fill(client: &mut Client, topic: &str, partition: i32, offsets: Range<i64>) {
    for offset in offsets {
        assert_eq!(requests::produce(client, topic, partition, &record(offset)), offset);
    }
}

/// The response to ListOffsets 10, which has the special timestamps down to -5.
pub(crate) fn listed(client: &mut Client, topic: &str, partition: i32, time: i64) -> ListOffsetsPartitionResponse {
    let request = requests::list_offsets_request(topic, partition, time).with_timeout_ms(20_000);
    client.call(10, &request).topics.remove(0).partitions.remove(0)
}

/// Waits until the leader has no local record below `offset`, and returns its local start offset.
pub(crate) fn wait_local_start(client: &mut Client, topic: &str, partition: i32, offset: i64) -> i64 {
    until(&format!("the local start offset of {topic}-{partition} to reach {offset}"), || {
        Some(listed(client, topic, partition, EARLIEST_LOCAL).offset).filter(|start| *start >= offset)
    })
}

/// Waits until the records below `offset` are committed as tiered, and returns the offset after the last tiered record.
pub(crate) fn wait_tiered(client: &mut Client, topic: &str, partition: i32, offset: i64) -> i64 {
    until(&format!("{topic}-{partition} to be tiered up to {offset}"), || {
        Some(listed(client, topic, partition, LATEST_TIERED).offset + 1).filter(|end| *end >= offset)
    })
}

/// Creates a [`TIERED`] topic with one partition and `count` records, and waits until at most the last 15 are local.
/// Returns the local start offset.
pub(crate) fn tiered_topic(client: &mut Client, topic: &str, count: i64) -> i64 {
    requests::create_topic_with(client, topic, 1, TIERED);
    fill(client, topic, 0, 0..count);
    wait_local_start(client, topic, 0, count - 15)
}

/// Fetches these offsets from the leader, and fails on any error.
pub(crate) fn read(client: &mut Client, topic: &str, partition: i32, offsets: Range<i64>) -> Vec<Record> {
    let (mut all, mut next) = (Vec::new(), offsets.start);
    while next < offsets.end {
        let records = until(&format!("records of {topic}-{partition} at {next}"), || {
            let response = client.call(requests::FETCH, &requests::fetch_request(topic, partition, next, 500, 1));
            let error = response.responses[0].partitions[0].error_code;
            assert_eq!(error, 0, "cannot fetch {topic}-{partition} at {next}");
            Some(batch::read(requests::fetched(&response))).filter(|records| !records.is_empty())
        });
        let wanted = next..offsets.end;
        next = records.last().unwrap().offset + 1;
        all.extend(records.into_iter().filter(|record| wanted.contains(&record.offset)));
    }
    all
}

/// Checks that the leader returns exactly these offsets of the known history.
pub(crate) fn assert_history(client: &mut Client, topic: &str, partition: i32, offsets: Range<i64>) {
    let records = read(client, topic, partition, offsets.clone());
    let found: Vec<_> = records.iter().map(|it| (it.offset, it.timestamp, it.text().to_owned())).collect();
    let expected: Vec<_> = offsets.map(|offset| (offset, timestamp(offset), value(offset))).collect();
    assert_eq!(found, expected, "{topic}-{partition}");
}

/// Waits until the metadata lists this broker.
pub(crate) fn wait_unfenced(client: &mut Client, broker: i32) {
    until(&format!("broker {broker} to be unfenced"), || {
        client.call(9, &MetadataRequest::default()).brokers.iter().any(|it| it.node_id.0 == broker).then_some(())
    });
}
