//! The data of earlier releases opens whole. Their files lie packed in `upgrade/`, one file for each release and end of its
//! broker; CONTRIBUTING.md says how the next ones are made.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::{self, Batch};
use jackdaw_test_support::broker::{self, repository};
use jackdaw_test_support::messages::create_topics_request::CreatableReplicaAssignment;
use jackdaw_test_support::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use jackdaw_test_support::messages::offset_fetch_request::OffsetFetchRequestTopic;
use jackdaw_test_support::messages::update_features_request::FeatureUpdateKey;
use jackdaw_test_support::messages::{
    GroupId, OffsetCommitRequest, OffsetFetchRequest, UnregisterBrokerRequest, UpdateFeaturesRequest,
};
use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::requests::{self, text, topic};
use jackdaw_test_support::{Broker, Client, Options, transactions};

use crate::group_kinds::{self, feature_level};
use crate::{compaction, configs, mirror_format};

/// It names the folder for new fixtures, and the commit of the release: `DIR/COMMIT`.
const WRITE_TO: &str = "JACKDAW_FIXTURES";
/// Long after everybody who reads this: logs that are as old as their records stay.
const LATER: i64 = 4_102_444_800_000;
const CODECS: [&str; 4] = ["gzip", "snappy", "lz4", "zstd"];
/// Settings made while the broker ran: of all brokers, and of this one.
const MADE: [(&str, &str, &str); 2] = [("", "log.retention.ms", "-1"), ("1", "log.cleaner.threads", "2")];
/// The releases before format 3, whose directories have no transactions and no replicated topic.
const BEFORE_FORMAT_3: [&str; 2] = ["c23e6d6", "ed6e7e1"];
/// The releases before format 4, whose directories have only classic groups and no levels for the features of groups.
const BEFORE_FORMAT_4: [&str; 3] = ["c23e6d6", "ed6e7e1", "b781035a"];
/// The releases before format 5, whose directories have no mirror.
const BEFORE_FORMAT_5: [&str; 4] = ["c23e6d6", "ed6e7e1", "b781035a", "285a5504"];
/// A file name ends with one of these. A `replicated` directory is that of a controller whose cluster had a second broker.
const VARIANTS: [&str; 4] = ["stopped", "killed", "replicated-stopped", "replicated-killed"];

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

/// Writes an aborted and a committed transaction. Their segment gets an `.aborts` file at shutdown.
fn write_transactions(broker: &Broker) {
    let mut client = broker.client();
    requests::create_topic(&mut client, "transactions", 1);
    let mut producer = Producer::begin(&mut client, "writer", Protocol::New, 60_000);
    for (value, commit, end_offset) in [("aborted", false, 2), ("committed", true, 4)] {
        assert_eq!(producer.write(&mut client, "transactions", value), 0);
        assert_eq!(producer.end(&mut client, commit), 0);
        broker.wait_for("the marker", || requests::list_offset(&mut client, "transactions", 0, -1) == end_offset);
    }
}

fn check_transactions(client: &mut Client) {
    let data = transactions::fetch(client, 12, "transactions", transactions::COMMITTED, 0, i32::MAX);
    // After a kill, the coordinator may write the last marker again.
    assert!(data.last_stable_offset >= 4, "{data:?}");
    assert!(matches!(transactions::aborted(&data).unwrap()[..], [(_, 0)]), "{data:?}");
    let texts = transactions::texts(&data);
    assert_eq!([&texts[0], &texts[2]], ["aborted", "committed"]);
}

/// Has compaction remove a tombstone from a topic with two replicas, which stores a removal offset.
fn write_removal_offset(broker: &Broker, voters: &str) {
    let options = Options::new().set("node.id", 2).set("process.roles", "broker");
    let mut second = options.set("controller.quorum.voters", voters).start();
    let configs = [
        ("cleanup.policy", "compact"),
        ("segment.ms", "1"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "0"),
    ];
    let mut create = requests::create_request("removed", -1, &configs);
    create.topics[0].replication_factor = -1;
    create.topics[0].assignments =
        vec![CreatableReplicaAssignment::default().with_broker_ids(vec![1.into(), 2.into()])];
    let mut client = broker.client();
    assert_eq!(client.call(7, &create).topics[0].error_code, 0);
    broker.wait_for("the leader", || {
        client.call(requests::FETCH, &requests::fetch_request("removed", 0, 0, 0, 0)).responses[0].partitions[0]
            .error_code
            == 0
    });
    requests::produce(&mut client, "removed", 0, &Batch::of(["value"]).key("deleted"));
    requests::produce(&mut client, "removed", 0, &Batch::tombstone("deleted"));
    broker.wait_for("the removal of the tombstone", || {
        requests::produce(&mut client, "removed", 0, &Batch::of(["value"]).key("kept"));
        requests::read_all(&mut client, "removed", 0)[0].offset >= 2
    });
    assert!(second.stop().success(), "{}", second.said());
}

fn check_removal_offset(broker: &Broker) {
    let records = requests::read_all(&mut broker.client(), "removed", 0);
    assert!(!records.is_empty() && records.iter().all(|record| record.key.as_deref() == Some(b"kept")));
    let stored = std::fs::read_to_string(broker.data_dir().join("removal-offset-checkpoint")).unwrap();
    assert!(stored.lines().any(|line| line == "removed 0 2"), "{stored}");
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

/// The features of groups are enabled at startup, unless the stopped second broker is registered with an earlier release.
fn check_features(broker: &Broker, has_old_broker: bool) {
    let mut client = broker.client();
    let levels = |client: &mut Client| {
        ["group.version", "share.version", "streams.version"].map(|name| feature_level(client, name))
    };
    if has_old_broker {
        assert_eq!(levels(&mut client), [0; 3]);
        let update = FeatureUpdateKey::default().with_feature(text("group.version")).with_max_version_level(1);
        let response = client.call(2, &UpdateFeaturesRequest::default().with_feature_updates(vec![update]));
        assert!(response.error_message.unwrap().contains("Node 2 does not support this feature"));
        assert_eq!(client.call(0, &UnregisterBrokerRequest::default().with_broker_id(2.into())).error_code, 0);
        broker.wait_for("the features", || levels(&mut client) != [0; 3]);
    }
    assert_eq!(levels(&mut client), [1, 2, 1]);
}

/// `jackdaw log verify` has nothing against a directory.
fn verify(dir: &Path) {
    let verified = Command::new(broker::binary()).args(["log", "verify"]).arg(dir).output().unwrap();
    assert!(verified.status.success(), "{}", String::from_utf8_lossy(&verified.stdout));
}

pub(crate) fn tar(arguments: &[&str], archive: &Path, dir: &Path) {
    let status = Command::new("tar").args(arguments).arg(archive).arg("-C").arg(dir).arg(".").status().unwrap();
    assert!(status.success(), "tar {arguments:?} {}", archive.display());
}

/// `name` is `RELEASE-VARIANT`.
fn opens_whole(dir: &Path, name: &str, table: &BTreeMap<String, String>) {
    let is_format_3 = !BEFORE_FORMAT_3.iter().any(|release| name.starts_with(release));
    let is_format_4 = !BEFORE_FORMAT_4.iter().any(|release| name.starts_with(release));
    if name.contains("-stopped") {
        assert_eq!(dir.join("transactions-0/00000000000000000000.aborts").exists(), is_format_3);
        verify(dir);
    }
    // Committed offsets go after this time without a member.
    let mut broker = Options::new().set("offsets.retention.minutes", i32::MAX).data_dir(dir).start();
    // With a second broker in the metadata, this one leads only after its first heartbeat, which can follow its ready line.
    let mut client = broker.client();
    broker.wait_for("the leaders", || {
        CODECS.iter().all(|codec| {
            let response = client.call(requests::FETCH, &requests::fetch_request(codec, 0, 0, 0, 0));
            response.responses[0].partitions[0].error_code == 0
        })
    });
    if is_format_4 {
        group_kinds::check(&mut broker.client());
    }
    check(&mut broker.client(), table);
    if is_format_3 {
        check_transactions(&mut broker.client());
    }
    if !BEFORE_FORMAT_5.iter().any(|release| name.starts_with(release)) {
        mirror_format::check(&mut broker.client(), LATER);
    }
    if name.contains("-replicated") {
        check_removal_offset(&broker);
    }
    check_features(&broker, name.contains("-replicated") && !is_format_4);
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
        opens_whole(scratch.path(), &archive.file_name().unwrap().to_string_lossy(), &compaction::last_values(100));
        seen += 1;
    }
    assert!(seen >= 2 && seen % 2 == 0, "{seen} fixtures, a stopped and a killed one of each kind");
}

/// Renames a record type in the quorum's journal, whose frames are described in `broker/quorum/src/frame.rs`.
fn rename_record_type(dir: &Path, old: &[u8], new: &[u8]) {
    let path = dir.join("quorum/quorum.journal");
    let mut journal = std::fs::read(&path).unwrap();
    let mut rest = &mut journal[..];
    while rest.starts_with(b"JKDQ") {
        let length = u32::from_le_bytes(rest[4..8].try_into().unwrap()) as usize;
        let frame;
        (frame, rest) = rest.split_at_mut(20 + length);
        if let Some(at) = frame.windows(old.len()).position(|bytes| bytes == old) {
            frame[at..at + old.len()].copy_from_slice(new);
            let crc = batch::crc32c(&[&frame[4..16], &frame[20..]].concat());
            frame[16..20].copy_from_slice(&crc.to_le_bytes());
        }
    }
    std::fs::write(path, journal).unwrap();
}

#[test]
fn metadata_of_a_later_release_fails_startup_and_no_log_is_set_aside() {
    let (scratch, name) = (tempfile::tempdir().unwrap(), "72e4aeff-killed.tar.gz");
    tar(&["-xzf"], &folder().join(name), scratch.path());
    rename_record_type(scratch.path(), b"mirror_changed", b"future_changed");
    let output = Options::new().data_dir(scratch.path()).refused();
    assert!(String::from_utf8_lossy(&output.stderr).contains("start this node with that release"), "{output:?}");
    rename_record_type(scratch.path(), b"future_changed", b"mirror_changed");
    opens_whole(scratch.path(), name, &compaction::last_values(100));
}

#[test]
fn what_this_release_writes_is_all_there_after_a_stop_and_after_a_kill() {
    for variant in VARIANTS {
        let scratch = tempfile::tempdir().unwrap();
        let options = Options::new().set("offsets.topic.num.partitions", 1).set("log.cleaner.backoff.ms", 20);
        let options = options.set("transaction.state.log.num.partitions", 1);
        let options = options.set("share.coordinator.state.topic.num.partitions", 1);
        let options = options.set("file.delete.delay.ms", 0).data_dir(scratch.path());
        let mut broker = options.clone().start();
        let mut client = broker.client();
        write(&mut client);
        compaction::make_table(&mut client);
        let mut table = BTreeMap::new();
        compaction::write(&mut client, 0, 100, &mut table);
        compaction::wait_until_compacted(&mut client, &table, 30);
        write_transactions(&broker);
        mirror_format::write(&broker, LATER);
        group_kinds::write(&mut client);
        if variant.starts_with("replicated") {
            assert!(broker.stop().success(), "{}", broker.said());
            let address = std::net::SocketAddr::from(([127, 0, 0, 1], jackdaw_test_support::ports::reserve()));
            let voters = format!("1@{address}");
            let options = options.argument("--config").argument("/dev/null").set("controller.quorum.voters", &voters);
            broker
                .start_again_with(options.set("listeners", format!("PLAINTEXT://127.0.0.1:0,CONTROLLER://{address}")));
            write_removal_offset(&broker, &voters);
        }
        match variant.ends_with("stopped") {
            true => assert!(broker.stop().success(), "{}", broker.said()),
            false => broker.kill(),
        }
        if let Some(release) = std::env::var_os(WRITE_TO) {
            let archive = format!("{}-{variant}.tar.gz", release.to_string_lossy());
            tar(&["--sparse", "-czf"], Path::new(&archive), scratch.path());
        }
        opens_whole(scratch.path(), &format!("current-{variant}"), &table);
    }
}

#[test]
fn the_doctor_advises_an_upgraded_cluster_how_to_enable_undeletion_and_healing() {
    let dir = tempfile::tempdir().unwrap();
    tar(&["-xzf"], &folder().join("b781035a-stopped.tar.gz"), dir.path());
    let broker = Options::new().data_dir(dir.path()).start();
    let jackdaw = |line: &str| {
        let mut command = Command::new(broker::binary());
        command.args(line.split(' ')).args(["-b", &broker.address().to_string()]).output().unwrap()
    };
    let advised = || {
        let diagnosis: serde_json::Value = serde_json::from_slice(&jackdaw("doctor --json").stdout).unwrap();
        let advice = diagnosis["advice"].as_array().unwrap().iter();
        let advice = advice.filter(|it| it["kind"].as_str().unwrap().ends_with("-off-by-default"));
        Vec::from_iter(advice.map(|it| it["command"].as_str().unwrap().replace("jackdaw ", "")))
    };
    let commands =
        ["delete.topic.undo.enable=true", "balancer.mode=heal"].map(|it| format!("config set --all-brokers {it}"));
    broker.wait_for("the advice", || advised() == commands);
    commands.iter().for_each(|command| assert!(jackdaw(command).status.success(), "{command}"));
    broker.wait_for("the end of the advice", || advised().is_empty());
}
