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
use jackdaw_test_support::messages::UpdateFeaturesRequest;
use jackdaw_test_support::messages::update_features_request::FeatureUpdateKey;
use jackdaw_test_support::requests::{self, text};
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
    assert!(acquired[0].0 >= 6, "the group starts at the latest offset: {acquired:?}");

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
