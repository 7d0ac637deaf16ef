//! The data of earlier releases opens whole. Their files lie packed in `upgrade/`, one file for each release and end of its
//! broker; CONTRIBUTING.md says how the next ones are made.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::broker::{self, repository};
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestTopic;
use jackdaw_test_support::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Client, Options};

use crate::{compaction, configs};

/// It names the folder for new fixtures, and the commit of the release: `DIR/COMMIT`.
const WRITE_TO: &str = "JACKDAW_FIXTURES";
/// Long after everybody who reads this: logs that are as old as their records stay.
const LATER: i64 = 4_102_444_800_000;
const CODECS: [&str; 4] = ["gzip", "snappy", "lz4", "zstd"];
/// Settings made while the broker ran: of all brokers, and of this one.
const MADE: [(&str, &str, &str); 2] = [("", "log.retention.ms", "-1"), ("1", "log.cleaner.threads", "2")];

fn folder() -> std::path::PathBuf {
    repository().join("tests/cargo/behavior/upgrade")
}

/// Values that compress.
fn values(codec: &str) -> Vec<String> {
    (0..20).map(|number| format!("{codec} {number} {}", "the same again ".repeat(10))).collect()
}

fn write(client: &mut Client) {
    for (node, key, value) in MADE {
        assert_eq!(configs::set_broker(client, node, key, value).0, 0, "{key}");
    }
    for codec in CODECS {
        requests::create_topic_with(client, codec, 1, &[("compression.type", codec)]);
        requests::produce(client, codec, 0, &Batch::of(values(codec)).key(codec));
    }
    requests::create_topic_with(client, "keyed", 2, &[("retention.ms", "-1"), ("max.message.bytes", "5000")]);
    for number in 0..12 {
        let batch = Batch::of([format!("value {number}")]).key(&format!("key {number}"));
        requests::produce(client, "keyed", number % 2, &batch);
    }
    requests::delete_records(client, "keyed", 1, 2);
    requests::create_topic(client, "gone", 1);
    requests::delete_topic(client, "gone");
    requests::create_topic_with(client, "sequence", 1, &[("message.timestamp.after.max.ms", &i64::MAX.to_string())]);
    let (id, epoch) = requests::producer_id(client);
    requests::produce(client, "sequence", 0, &Batch::of([id.to_string()]).producer(id, epoch, 0).timestamp(LATER));
    requests::coordinator(client, "readers");
    let partition =
        OffsetCommitRequestPartition::default().with_committed_offset(4).with_committed_metadata(Some(text("so far")));
    let wanted = OffsetCommitRequestTopic::default().with_name(topic("keyed")).with_partitions(vec![partition]);
    let commit = OffsetCommitRequest::default().with_group_id(GroupId(text("readers"))).with_topics(vec![wanted]);
    assert_eq!(client.call(7, &commit).topics[0].partitions[0].error_code, 0);
}

fn check(client: &mut Client, table: &BTreeMap<String, String>) {
    for (_, key, value) in MADE {
        assert_eq!(configs::broker_config(client, "1", key), value, "{key}");
    }
    for codec in CODECS {
        let answer = client.call(requests::FETCH, &requests::fetch_request(codec, 0, 0, 0, 0));
        let packed = requests::fetched(&answer);
        assert!(batch::codec(&packed) > 0 && packed.len() < 1500, "{codec}: {} bytes", packed.len());
        assert_eq!(batch::texts(packed), values(codec));
    }
    let found = |client: &mut Client, partition: i32| -> Vec<String> {
        requests::read_all(client, "keyed", partition).iter().map(|record| record.text().to_owned()).collect()
    };
    assert_eq!(found(client, 0), ["value 0", "value 2", "value 4", "value 6", "value 8", "value 10"]);
    assert_eq!(found(client, 1), ["value 5", "value 7", "value 9", "value 11"], "two were deleted");
    let largest = configs::topic_config(client, "keyed", "max.message.bytes");
    assert_eq!(largest.value.as_ref().map(|value| value.as_str()), Some("5000"));
    assert_eq!(requests::topic_id(client, "gone").error_code, 3);
    assert_eq!(&compaction::table(client).0, table);

    let first = requests::read_all(client, "sequence", 0).remove(0);
    let id: i64 = first.text().parse().unwrap();
    let again = Batch::of([id.to_string()]).producer(id, 0, 0).timestamp(LATER);
    assert_eq!(requests::produce(client, "sequence", 0, &again), 0, "it is known, and not written twice");
    let next = Batch::of(["next"]).producer(id, 0, 1).timestamp(LATER);
    assert_eq!(requests::produce(client, "sequence", 0, &next), 1);
    assert!(requests::producer_id(client).0 > id, "an id is given once");

    requests::coordinator(client, "readers");
    let wanted = OffsetFetchRequestTopic::default().with_name(topic("keyed")).with_partition_indexes(vec![0]);
    let fetch = OffsetFetchRequest::default().with_group_id(GroupId(text("readers"))).with_topics(Some(vec![wanted]));
    let committed = client.call(7, &fetch).topics.remove(0).partitions.remove(0);
    assert_eq!((committed.error_code, committed.committed_offset), (0, 4));
    assert_eq!(committed.metadata.as_ref().map(|metadata| metadata.as_str()), Some("so far"));
}

/// `jackdaw log verify` has nothing against a directory.
fn verify(dir: &Path) {
    let verified = Command::new(broker::binary()).args(["log", "verify"]).arg(dir).output().unwrap();
    assert!(verified.status.success(), "{}", String::from_utf8_lossy(&verified.stdout));
}

fn tar(arguments: &[&str], archive: &Path, dir: &Path) {
    let status = Command::new("tar").args(arguments).arg(archive).arg("-C").arg(dir).arg(".").status().unwrap();
    assert!(status.success(), "tar {arguments:?} {}", archive.display());
}

fn opens_whole(dir: &Path, was_stopped: bool, table: &BTreeMap<String, String>) {
    if was_stopped {
        verify(dir);
    }
    // Committed offsets go after this time without a member.
    let mut broker = Options::new().set("offsets.retention.minutes", i32::MAX).data_dir(dir).start();
    check(&mut broker.client(), table);
    assert!(broker.stop().success(), "{}", broker.said());
    verify(dir);
}

#[test]
fn what_earlier_releases_wrote_is_all_there_after_a_stop_and_after_a_kill() {
    let mut seen = 0;
    for fixture in std::fs::read_dir(folder()).unwrap() {
        let archive = fixture.unwrap().path();
        println!("{}", archive.display());
        let scratch = tempfile::tempdir().unwrap();
        tar(&["-xzf"], &archive, scratch.path());
        opens_whole(scratch.path(), archive.to_string_lossy().contains("-stopped"), &compaction::last_values(100));
        seen += 1;
    }
    assert!(seen >= 2 && seen % 2 == 0, "{seen} fixtures, two of each release");
}

#[test]
fn what_this_release_writes_is_all_there_after_a_stop_and_after_a_kill() {
    for end in ["stopped", "killed"] {
        let scratch = tempfile::tempdir().unwrap();
        let options = Options::new().set("offsets.topic.num.partitions", 1).set("log.cleaner.backoff.ms", 20);
        let mut broker = options.set("file.delete.delay.ms", 0).data_dir(scratch.path()).start();
        let mut client = broker.client();
        write(&mut client);
        compaction::make_table(&mut client);
        let mut table = BTreeMap::new();
        compaction::write(&mut client, 0, 100, &mut table);
        compaction::wait_until_compacted(&mut client, &table, 30);
        match end {
            "stopped" => assert!(broker.stop().success(), "{}", broker.said()),
            _ => broker.kill(),
        }
        if let Some(release) = std::env::var_os(WRITE_TO) {
            let archive = format!("{}-{end}.tar.gz", release.to_string_lossy());
            tar(&["--sparse", "-czf"], Path::new(&archive), scratch.path());
        }
        opens_whole(scratch.path(), end == "stopped", &table);
    }
}
