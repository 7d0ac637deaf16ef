//! Nothing counts in a bucket that the cluster has not claimed.

use std::path::Path;
use std::process::Command;

use jackdaw_protocol::messages::DescribeTieringRequest;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Broker, Client, commands, requests};
use jackdaw_tiered::mock::{Fault, MockS3, Op};
use tempfile::TempDir;

use super::restore::{end_offset, options, restore, restored, wait_restorable, wait_served};
use super::support::{
    Bucket, LATEST_TIERED, TIERED, assert_history, fill, listed, tiered_topic, until, wait_tiered, wait_unfenced,
    with_store,
};

/// Waits until an upload of `orders` has failed, and returns the error. Fails if one is committed instead.
fn upload_error(client: &mut Client) -> String {
    until("an upload to fail", || {
        assert!(listed(client, "orders", 0, LATEST_TIERED).offset < 0, "an upload counts without a claim");
        let response = client.call(0, &DescribeTieringRequest::default());
        let topic = response.topics.iter().find(|topic| topic.name.as_str() == "orders")?;
        topic.partitions.first()?.error.as_ref().map(ToString::to_string)
    })
}

pub(super) fn copy_dir(from: &Path, to: &Path) {
    commands::run(Command::new("cp").arg("-R").arg(from.join(".")).arg(to), "").expect(0);
}

/// Starts an empty broker with the id of a cluster that has used the bucket for longer.
fn fenced_successor(bucket: &Bucket) -> Broker {
    let same_id = || options(bucket).environment("CLUSTER_ID", "MkU3OEVBNTcwNTJENDM2Qg");
    let mut old = same_id().start();
    tiered_topic(&mut old.client(), "abandoned", 30);
    for index in 0..20 {
        requests::create_topic(&mut old.client(), &format!("history-{index}"), 1);
    }
    wait_restorable(bucket, "all topics", |it| end_offset(it, "history-19").is_some());
    old.kill();
    let new = same_id().start();
    new.wait_for_log("abandon its data");
    new
}

fn assert_successor_is_restored(bucket: &Bucket, mut successor: Broker) {
    tiered_topic(&mut successor.client(), "orders", 30);
    wait_restorable(bucket, "the successor's records", |it| it["owner"] == 1 && end_offset(it, "orders") >= Some(15));
    successor.kill();
    let (new, _dir) = restored(bucket, options(bucket), "orders");
    assert_history(&mut new.client(), "orders", 0, 0..15);
}

#[test]
fn the_command_in_the_log_abandons_the_bucket_after_naming_the_loss() {
    let bucket = Bucket::new();
    let successor = fenced_successor(&bucket);
    let log = successor.said();
    let advice = log.split('`').find(|part| part.starts_with("jackdaw cluster abandon-bucket ")).unwrap();
    let abandon =
        |flags: &[&str]| commands::run(Command::new(binary()).args(advice.split(' ').skip(1)).args(flags), "");
    let objects = bucket.objects();
    assert!(abandon(&[]).expect(2).out.contains("offsets of abandoned"));
    assert_eq!(bucket.objects(), objects);
    assert!(abandon(&["--yes"]).expect(0).out.contains("deletes all objects of abandoned"));
    assert!(!abandon(&["--yes"]).expect(0).out.contains("loss"));
    assert_successor_is_restored(&bucket, successor);
}

#[test]
fn a_cluster_that_was_abandoned_by_deleting_its_owner_object_is_not_restored() {
    let bucket = Bucket::new();
    let successor = fenced_successor(&bucket);
    std::fs::remove_file(bucket.cluster_dir().join("owners/0000000000")).unwrap();
    assert_successor_is_restored(&bucket, successor);
}

#[test]
fn a_started_backup_is_fenced_and_stays_fenced() {
    let (bucket, backup) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = options(&bucket).start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    live.start_again();
    tiered_topic(&mut live.client(), "later", 30);
    wait_restorable(&bucket, "the later topic", |it| end_offset(it, "later") >= Some(15));

    let mut copy = options(&bucket).set("remote.log.sweep.grace.ms", 10).data_dir(backup.path()).start();
    copy.wait_for_log("this cluster is fenced");
    for index in 0..20 {
        requests::create_topic(&mut copy.client(), &format!("drill-{index}"), 1);
    }
    assert!(copy.stop().success());
    copy.start_again();
    copy.wait_for("the next check of the owner", || {
        let error = copy.client().call(0, &DescribeTieringRequest::default()).checkpoint_error;
        error.is_some_and(|error| error.contains("the original of this backup"))
    });
    fill(&mut live.client(), "later", 0, 30..60);
    wait_restorable(&bucket, "the live cluster's records", |it| end_offset(it, "later") >= Some(45));
    assert_history(&mut live.client(), "later", 0, 0..60);
}

#[test]
fn uploads_wait_until_the_owner_can_be_checked() {
    let s3 = MockS3::start().unwrap();
    s3.inject(Op::List, "", Fault::Down);
    let broker = with_store(options(&Bucket::new()), &s3).set("remote.log.storage.request.timeout.ms", 500).start();
    let client = &mut broker.client();
    requests::create_topic_with(client, "orders", 1, TIERED);
    fill(client, "orders", 0, 0..30);
    until("the check to fail", || upload_error(client).contains("owners").then_some(()));
    s3.heal();
    wait_tiered(client, "orders", 0, 15);
}

#[test]
fn a_broker_whose_store_has_another_token_uploads_nothing() {
    let (bucket, wrong) = (Bucket::new(), Bucket::new());
    let mut cluster = bucket.cluster(1).and_brokers(1).set_of(2, "remote.log.storage.url", wrong.url()).start();
    cluster.start_node(2);
    wait_unfenced(&mut cluster.client(2), 2);
    wait_restorable(&bucket, "anything", |_| true);
    let owners = wrong.path().join(bucket.cluster_dir().file_name().unwrap()).join("owners");
    std::fs::create_dir_all(&owners).unwrap();
    std::fs::write(owners.join("0000000000"), jackdaw_tiered::seal(*b"JDOW", &[7; 16])).unwrap();
    cluster.create_topic("orders", 1, 1, TIERED);
    cluster.jackdaw(&["topic", "reassign", "orders", "--replicas", "2", "--yes"]);
    cluster.wait_leader("orders", 0, |leader| leader == 2);
    let client = &mut cluster.client(2);
    wait_served(client, "orders");
    fill(client, "orders", 0, 0..30);
    assert!(upload_error(client).contains("the same remote.log.storage.url"));
    assert_eq!(wrong.objects().len(), 1);
    until("the doctor to report the broker", || {
        let report = commands::run(Command::new(binary()).args(["doctor", "--json", "-b", &cluster.bootstrap()]), "");
        report.out.contains("broker 2: cannot confirm").then_some(())
    });
}

#[test]
fn a_wrong_store_gets_another_token_and_the_right_one_is_accepted_again() {
    let (bucket, wrong) = (Bucket::new(), Bucket::new());
    let token = |bucket: &Bucket| {
        wait_restorable(bucket, "anything", |_| true);
        std::fs::read(bucket.cluster_dir().join("owners/0000000000")).unwrap()
    };
    let mut broker = options(&bucket).start();
    let first = token(&bucket);
    assert!(broker.stop().success());
    broker.start_again_with(options(&wrong));
    assert_ne!(token(&wrong), first, "two stores are valid at once");
    assert!(broker.stop().success());
    broker.start_again_with(options(&bucket));
    tiered_topic(&mut broker.client(), "orders", 30);
}

#[test]
fn a_restarted_broker_uploads_only_after_a_checkpoint_that_fences_its_backup() {
    let (s3, backup) = (MockS3::start().unwrap(), TempDir::new().unwrap());
    let options = || with_store(Bucket::new().broker(), &s3).set("remote.log.storage.request.timeout.ms", 1000);
    let mut live = options().start();
    requests::create_topic_with(&mut live.client(), "orders", 1, TIERED);
    tiered_topic(&mut live.client(), "earlier", 30);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    s3.inject(Op::Put, "checkpoints", Fault::Down);
    live.start_again();
    let client = &mut live.client();
    wait_served(client, "orders");
    fill(client, "orders", 0, 0..30);
    until("the upload to wait", || upload_error(client).contains("no checkpoint has").then_some(()));
    s3.heal();
    wait_tiered(client, "orders", 0, 15);
    live.kill();
    options().data_dir(backup.path()).start().wait_for_log("this cluster is fenced");
}

#[test]
fn two_copies_that_have_both_written_checkpoints_are_both_fenced() {
    let (bucket, replica, backup) = (Bucket::new(), Bucket::new(), TempDir::new().unwrap());
    let mut live = options(&bucket).start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    copy_dir(bucket.path(), replica.path());
    live.start_again();
    tiered_topic(&mut live.client(), "later", 30);
    let copy = options(&replica).data_dir(backup.path()).start();
    for index in 0..20 {
        requests::create_topic(&mut copy.client(), &format!("drill-{index}"), 1);
    }
    wait_restorable(&replica, "all topics", |it| end_offset(it, "drill-19").is_some());

    // The two buckets stand for one in which each copy sees the other's objects late.
    copy_dir(&replica.cluster_dir().join("checkpoints"), &bucket.cluster_dir().join("checkpoints"));
    live.wait_for_log("two copies of this cluster have used it");
    copy_dir(&bucket.cluster_dir().join("owners"), &replica.cluster_dir().join("owners"));
    copy.wait_for_log("two copies of this cluster have used it");
    assert_history(&mut live.client(), "later", 0, 0..30);
}

#[test]
fn a_restore_skips_the_higher_checkpoints_of_an_abandoned_cluster_with_the_same_owner_number() {
    let (abandoned, bucket) = (Bucket::new(), Bucket::new());
    fenced_successor(&abandoned).kill();
    let mut live = options(&bucket).environment("CLUSTER_ID", "MkU3OEVBNTcwNTJENDM2Qg").start();
    tiered_topic(&mut live.client(), "orders", 30);
    wait_restorable(&bucket, "the records", |it| end_offset(it, "orders") >= Some(15));
    live.kill();
    // An earlier release claimed the same number again after its owner object was deleted.
    let highest = wait_restorable(&abandoned, "anything", |_| true);
    let highest = highest["checkpoint"].as_str().unwrap();
    let file = |bucket: &Bucket| bucket.cluster_dir().join("checkpoints").join(highest);
    std::fs::copy(file(&abandoned), file(&bucket)).unwrap();

    let summary = wait_restorable(&bucket, "anything", |_| true);
    assert_eq!(summary["checkpoints"].as_array().unwrap().last().unwrap()["checkpoint"], highest);
    assert!(end_offset(&summary, "orders") >= Some(15), "{summary}");
    let selected = restore(&bucket, Path::new("unused"), &["--dry-run", "--checkpoint", highest]).expect(0);
    assert!(selected.out.contains("whose data was abandoned"));

    live.start_again();
    wait_restorable(&bucket, "the next owner", |it| it["owner"] == 1 && end_offset(it, "orders") >= Some(15));
}
