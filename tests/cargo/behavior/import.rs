//! Consumer, share and Streams groups of Apache Kafka after `jackdaw log import`.
//!
//! `import/` has two directories:
//! - `kafka-4.3.1.tar.gz`: Kafka wrote it, with the groups of `group_kinds` and `transaction.version` lowered to 1. The first test writes
//!   such an archive to the path in `JACKDAW_KAFKA_FIXTURE`, if that is set.
//! - `imported-by-db82f21.tar.gz`: that release, which skips the records of these groups and leaves share state behind, imported the
//!   partitions that Jackdaw wrote for `group_kinds`, and then ran `jackdaw group delete consumers`.

use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::kafka::{CURRENT, Kafka};
use jackdaw_test_support::messages::update_features_request::FeatureUpdateKey;
use jackdaw_test_support::messages::write_share_group_state_request::{PartitionData, WriteStateData};
use jackdaw_test_support::messages::{UpdateFeaturesRequest, WriteShareGroupStateRequest};
use jackdaw_test_support::requests::{self, text};
use jackdaw_test_support::share_consumer::{self, ShareConsumer};
use jackdaw_test_support::{Options, broker, commands};
use tempfile::TempDir;

use crate::group_kinds::{
    self, APPLICATION, CONSUMERS, ShareSession, TOPIC, WORKERS, feature_level, listed_type, until,
};
use crate::upgrade::tar;

const WRITE_FIXTURE: &str = "JACKDAW_KAFKA_FIXTURE";
const KAFKA_FIXTURE: &str = "kafka-4.3.1.tar.gz";
const SAFE_DOWNGRADE: i8 = 2;

fn fixture(name: &str) -> PathBuf {
    broker::repository().join("tests/cargo/behavior/import").join(name)
}

fn unpack(archive: &Path) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    tar(&["-xzf"], archive, dir.path());
    dir
}

fn write_kafka_fixture(archive: &Path) {
    let kafka = Kafka::start(CURRENT, &["share.coordinator.state.topic.num.partitions=1"]);
    let mut client = kafka.client();
    let update = FeatureUpdateKey::default().with_feature(text("transaction.version")).with_max_version_level(1);
    let request = UpdateFeaturesRequest::default().with_feature_updates(vec![update.with_upgrade_type(SAFE_DOWNGRADE)]);
    assert_eq!(client.call(2, &request).error_code, 0);
    group_kinds::write(&mut client);
    kafka.stop();
    tar(&["--sparse", "-czf"], archive, &kafka.data_dir());
}

/// Runs the import, and returns what it printed.
fn import(from: &Path, to: &Path, arguments: &[&str]) -> String {
    let mut command = Command::new(broker::binary());
    command.args(["log", "import", "--yes", "--from"]).arg(from).arg("--data-dir").arg(to).args(arguments);
    commands::run(&mut command, "").expect(0).out
}

/// The commits in the fixtures grow older every day.
fn options(dir: &Path) -> Options {
    Options::new().set("offsets.retention.minutes", i32::MAX).data_dir(dir)
}

#[test]
fn groups_of_all_kinds_continue_after_an_import_with_their_configs_and_share_state() {
    let archive = std::env::var_os(WRITE_FIXTURE).map(PathBuf::from).inspect(|archive| write_kafka_fixture(archive));
    let (kafka, ours) = (unpack(&archive.unwrap_or_else(|| fixture(KAFKA_FIXTURE))), tempfile::tempdir().unwrap());
    let printed = import(kafka.path(), ours.path(), &[]);
    assert!(printed.contains("transaction.version was downgraded in Kafka and stays at 1"), "{printed}");
    let broker = options(ours.path()).start();
    let mut client = broker.client();
    let features = ["group.version", "share.version", "streams.version", "transaction.version"];
    assert_eq!(features.map(|name| feature_level(&mut client, name)), [1, 2, 1, 1]);
    group_kinds::check(&mut client);
}

#[test]
fn an_import_of_selected_topics_lists_the_group_state_that_it_skips() {
    let (kafka, ours) = (unpack(&fixture(KAFKA_FIXTURE)), tempfile::tempdir().unwrap());
    let printed = import(kafka.path(), ours.path(), &["--dry-run", "--topic", TOPIC]);
    for note in ["the configs of 3 groups are not imported", "add --topic __share_group_state"] {
        assert!(printed.contains(note), "{printed}");
    }
}

#[test]
fn records_that_an_earlier_release_skipped_do_not_revive_a_deleted_group_or_block_the_others() {
    let dir = unpack(&fixture("imported-by-db82f21.tar.gz"));
    let options = options(dir.path())
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.streams.min.heartbeat.interval.ms", 100)
        .set("group.streams.heartbeat.interval.ms", 100)
        .set("group.streams.min.session.timeout.ms", 500)
        .set("group.streams.session.timeout.ms", 500);
    let mut broker = options.start();
    let mut client = broker.client();
    requests::coordinator(&mut client, CONSUMERS);
    assert_eq!(listed_type(&mut client, CONSUMERS), None);
    assert_eq!(group_kinds::committed(&mut client, APPLICATION), [4]);

    // The group has a record that marks the partition as initialized, but that import left its state behind.
    group_kinds::join_share_group(&mut client);
    let mut session = ShareSession::default();
    let acquired = until(|| {
        requests::produce(&mut client, TOPIC, 0, &Batch::of(["new job"]));
        session.fetch(&mut client)
    });
    assert_eq!(acquired[0].0, 0, "{acquired:?}");

    // The member that Kafka knew times out, and then the group can be deleted for good.
    until(|| match group_kinds::delete_group(&mut client, APPLICATION) {
        0 => Ok(()),
        error => Err(format!("DeleteGroups returns {error}")),
    });
    assert!(broker.stop().success(), "{}", broker.said());
    broker.start_again();
    let mut client = broker.client();
    requests::coordinator(&mut client, CONSUMERS);
    let types = [CONSUMERS, APPLICATION, WORKERS].map(|group| listed_type(&mut client, group));
    assert_eq!(types, [None, None, Some("share".to_owned())]);
}

#[test]
fn groups_skip_no_new_record_in_a_partition_that_the_import_has_created_empty() {
    let (kafka, ours) = (unpack(&fixture(KAFKA_FIXTURE)), tempfile::tempdir().unwrap());
    std::fs::remove_dir_all(kafka.path().join(format!("{TOPIC}-0"))).unwrap();
    import(kafka.path(), ours.path(), &["--create-missing"]);
    let broker = options(ours.path()).start();
    let mut client = broker.client();
    requests::produce(&mut client, TOPIC, 0, &Batch::of(["new job"; 10]));
    assert_eq!(ShareConsumer::new(broker.client(), WORKERS, TOPIC).fetch(500), [(0, 9, 1)]);
    requests::coordinator(&mut client, APPLICATION);
    assert_eq!(group_kinds::committed(&mut client, APPLICATION), [0]);
}

#[test]
fn share_state_with_an_outdated_leader_epoch_is_not_rewound_after_an_import() {
    let mut source = Options::new().set("share.coordinator.state.topic.num.partitions", 1).start();
    requests::create_topic(&mut source.client(), TOPIC, 1);
    source.wait_for("share state", || share_consumer::try_initialize(&mut source.client(), WORKERS, TOPIC, 1, 0));
    let mut epochs = Vec::new();
    for _ in 0..2 {
        assert!(source.stop().success());
        source.start_again();
        requests::produce(&mut source.client(), TOPIC, 0, &Batch::of(["job"; 3]));
        epochs.push(requests::topic_id(&mut source.client(), TOPIC).partitions[0].leader_epoch);
    }
    // Kafka writes with the epoch in which it has loaded the share partition.
    let accepted = PartitionData::default().with_state_epoch(1).with_leader_epoch(epochs[0]).with_start_offset(5);
    let topic = WriteStateData::default().with_topic_id(requests::topic_id(&mut source.client(), TOPIC).topic_id);
    let write = WriteShareGroupStateRequest::default().with_group_id(text(WORKERS));
    let write = write.with_topics(vec![topic.with_partitions(vec![accepted])]);
    source.wait_for("the write", || source.client().call(0, &write).results[0].partitions[0].error_code == 0);
    assert!(source.stop().success());
    std::fs::remove_dir_all(source.data_dir().join("quorum")).unwrap();

    let ours = tempfile::tempdir().unwrap();
    import(source.data_dir(), ours.path(), &[]);
    let broker = options(ours.path()).start();
    assert_eq!(ShareConsumer::new(broker.client(), WORKERS, TOPIC).fetch(500), [(5, 5, 1)]);
}

#[test]
fn share_state_beyond_the_imported_log_does_not_cover_new_records() {
    let mut source = Options::new().set("share.coordinator.state.topic.num.partitions", 1).start();
    requests::create_topic(&mut source.client(), TOPIC, 1);
    requests::produce(&mut source.client(), TOPIC, 0, &Batch::of(["job"; 3]));
    source.wait_for("share state", || share_consumer::try_initialize(&mut source.client(), WORKERS, TOPIC, 1, 5));
    assert!(source.stop().success());
    std::fs::remove_dir_all(source.data_dir().join("quorum")).unwrap();

    let ours = tempfile::tempdir().unwrap();
    import(source.data_dir(), ours.path(), &[]);
    let broker = options(ours.path()).start();
    requests::produce(&mut broker.client(), TOPIC, 0, &Batch::of(["job"; 3]));
    assert_eq!(ShareConsumer::new(broker.client(), WORKERS, TOPIC).fetch(500), [(3, 5, 1)]);
}
