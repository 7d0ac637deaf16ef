//! The rule of ownership as an operator meets it: mistaken, repeated and undone restores, and moves to an empty bucket.

use std::ops::Range;
use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::commands::{self, Ended};
use jackdaw_test_support::registry::{LISTENER, Registry, avro};
use jackdaw_test_support::{Broker, Options, requests};
use jackdaw_tiered::mock::MockS3;
use serde_json::Value;
use tempfile::TempDir;

use super::ownership::copy_dir;
use super::restore::{
    self, attempt, committed, end_offset, jackdaw, plain_restore, restore, restored, wait_restorable, wait_served,
};
use super::support::{Bucket, assert_history, fill, tiered_topic, until, with_store};

/// A topic with a backup.
pub(super) const SAVED: &str = "saved";
const FENCED: &str = "this cluster is fenced";

pub(super) fn options(bucket: &Bucket) -> Options {
    restore::options(bucket).set(LISTENER.0, LISTENER.1).set("log.remote.backup.interval.ms", 1)
}

/// A broker with ten records in [`SAVED`], a group at offset 5 and one schema.
pub(super) fn populate(options: Options) -> Broker {
    let broker = options.start();
    let client = &mut broker.client();
    requests::create_topic_with(client, SAVED, 1, &[("remote.backup.enable", "true"), ("retention.ms", "-1")]);
    fill(client, SAVED, 0, 0..10);
    requests::coordinator(client, "readers");
    assert_eq!(requests::commit(client, "readers", SAVED, 5, ""), 0);
    Registry::of(&broker.said()).register("first", &avro("First")).unwrap();
    broker
}

fn has_schemas(summary: &Value, count: usize) -> bool {
    summary["notes"].to_string().contains(&format!("with {count} schema"))
}

/// Whether a restore would have all that [`populate`] has written.
pub(super) fn is_complete(summary: &Value) -> bool {
    let has_objects =
        ["losses", "missing_offsets_partitions"].iter().all(|it| summary[it].as_array().is_some_and(Vec::is_empty));
    has_objects
        && end_offset(summary, SAVED) == Some(10)
        && summary["groups"][0]["offsets"][0]["offset"] == 5
        && has_schemas(summary, 1)
}

pub(super) fn production(bucket: &Bucket) -> Broker {
    let broker = populate(options(bucket));
    wait_restorable(bucket, "everything", is_complete);
    broker
}

/// Produces these offsets, and returns the checkpoint that has them.
pub(super) fn extend(broker: &Broker, bucket: &Bucket, offsets: Range<i64>) -> String {
    wait_served(&mut broker.client(), SAVED);
    fill(&mut broker.client(), SAVED, 0, offsets.clone());
    let summary = wait_restorable(bucket, "the new records", |it| end_offset(it, SAVED) == Some(offsets.end));
    summary["checkpoint"].as_str().unwrap().to_owned()
}

fn register(broker: &Broker, bucket: &Bucket, name: &str) -> i64 {
    let id = Registry::of(&broker.said()).register(name, &avro(name)).unwrap();
    wait_restorable(bucket, "the second schema", |it| has_schemas(it, 2));
    id
}

/// Runs the command of this name as the doctor shows it.
fn follow_advice(broker: &Broker, name: &str, flag: &str) -> Ended {
    let line = until(name, || {
        let report = attempt(broker, &["doctor", "--json"]).out;
        report.split('`').find(|part| part.starts_with(&format!("jackdaw cluster {name} "))).map(str::to_owned)
    });
    commands::run(Command::new(binary()).args(line.split(' ').skip(1)).arg(flag), "")
}

fn undo(bucket: &Bucket) -> Ended {
    commands::run(Command::new(binary()).args(["cluster", "undo-restore", "--url", &bucket.url(), "--yes"]), "")
}

fn owners(bucket: &Bucket) -> usize {
    std::fs::read_dir(bucket.cluster_dir().join("owners")).unwrap().count()
}

/// Writes more to `live`, loses it, and checks that a restore has only its state.
fn assert_is_restored(mut live: Broker, bucket: &Bucket) {
    extend(&live, bucket, 10..20);
    register(&live, bucket, "Second");
    wait_restorable(bucket, "the group", |it| it["groups"][0]["offsets"][0]["offset"] == 5);
    live.kill();
    let (new, _dir) = restored(bucket, options(bucket), SAVED);
    assert_history(&mut new.client(), SAVED, 0, 0..20);
    assert_eq!(committed(&mut new.client(), "readers")[0].1, 5);
    assert_eq!(Registry::of(&new.said()).schema(2), Ok(avro("Second")));
}

#[test]
fn a_cluster_that_was_restored_from_a_copy_does_not_claim_the_live_bucket() {
    let (bucket, copy, dir) = (Bucket::new(), Bucket::new(), TempDir::new().unwrap());
    let mut live = production(&bucket);
    live.kill();
    copy_dir(bucket.path(), copy.path());
    live.start_again();
    let stale = format!("remote.log.storage.url={}", bucket.url());
    assert!(plain_restore(&copy, dir.path(), &["--yes", "--override", &stale]).expect(2).err.contains(&stale));
    let (mistaken, _dir) = restored(&copy, options(&bucket), SAVED);
    mistaken.wait_for_log("the bucket belongs to another cluster");
    assert_eq!(owners(&bucket), 1);
    extend(&live, &bucket, 10..20);
}

#[test]
fn a_restore_is_rejected_while_the_owner_runs_and_advises_stopping_the_clients() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = production(&bucket);
    assert!(plain_restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("--drill"));
    assert_eq!((owners(&bucket), std::fs::read_dir(dir.path()).unwrap().count()), (1, 0));
    live.kill();
    assert!(plain_restore(&bucket, dir.path(), &["--yes"]).expect(0).out.contains("stop all clients"));
}

#[test]
fn an_undo_returns_the_bucket_once_the_restored_cluster_has_stopped() {
    let bucket = Bucket::new();
    let live = production(&bucket);
    assert!(undo(&bucket).expect(1).err.contains("not an unconfirmed restore"));
    let (mut mistaken, _dir) = restored(&bucket, options(&bucket), SAVED);
    extend(&mistaken, &bucket, 10..30);
    register(&mistaken, &bucket, "Mistaken");
    assert!(undo(&bucket).expect(1).err.contains("stop its nodes"));
    mistaken.kill();
    follow_advice(&live, "undo-restore", "--dry-run").expect(0);
    assert_eq!(owners(&bucket), 2);
    follow_advice(&live, "undo-restore", "--yes").expect(0);
    mistaken.start_again();
    mistaken.wait_for_log(FENCED);
    assert!(undo(&bucket).expect(0).out.contains("already"));
    assert_eq!(owners(&bucket), 3);
    assert_is_restored(live, &bucket);
}

#[test]
fn an_undo_rejects_an_outdated_copy_and_a_confirmed_restore() {
    let (bucket, backup, dir) = (Bucket::new(), TempDir::new().unwrap(), TempDir::new().unwrap());
    let mut live = production(&bucket);
    assert!(live.stop().success());
    copy_dir(live.data_dir(), backup.path());
    live.start_again();
    extend(&live, &bucket, 10..20);
    live.kill();
    restore(&bucket, dir.path(), &["--yes"]).expect(0);
    let _outdated = options(&bucket).data_dir(backup.path()).start();
    assert!(undo(&bucket).expect(1).err.contains("outdated copy"));

    let new = options(&bucket).data_dir(dir.path()).start();
    extend(&new, &bucket, 20..21);
    jackdaw(&new, &["cluster", "confirm-restore", "--yes"]);
    extend(&new, &bucket, 21..22);
    assert!(undo(&bucket).expect(1).err.contains("not an unconfirmed restore"));
    restore(&bucket, TempDir::new().unwrap().path(), &["--yes"]).expect(0);
}

fn undo_by_hand(is_started: bool) {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut live = production(&bucket);
    assert!(live.stop().success());
    plain_restore(&bucket, dir.path(), &["--yes"]).expect(0);
    if is_started {
        let mut mistaken = options(&bucket).data_dir(dir.path()).start();
        extend(&mistaken, &bucket, 10..30);
        mistaken.kill();
    }
    std::fs::remove_file(bucket.cluster_dir().join("owners/0000000001")).unwrap();
    assert_eq!(wait_restorable(&bucket, "anything", |_| true)["owner"], 0);
    let live = options(&bucket).data_dir(live.data_dir()).start();
    wait_restorable(&bucket, "the last owner number", |it| it["owner"] == if is_started { 2 } else { 0 });
    assert_is_restored(live, &bucket);
}

#[test]
fn the_schemas_of_a_restore_whose_owner_object_was_deleted_are_not_restored() {
    undo_by_hand(false);
}

#[test]
fn the_checkpoints_of_a_restore_whose_owner_object_was_deleted_are_not_restored() {
    undo_by_hand(true);
}

#[test]
fn a_second_attempt_requires_a_choice_and_reuses_no_schema_id() {
    let (bucket, [first_dir, dir]) = (Bucket::new(), [(); 2].map(|()| TempDir::new().unwrap()));
    let mut old = production(&bucket);
    let early = extend(&old, &bucket, 10..11);
    extend(&old, &bucket, 11..20);
    old.kill();
    let newest = wait_restorable(&bucket, "anything", |_| true)["checkpoint"].as_str().unwrap().to_owned();
    plain_restore(&bucket, first_dir.path(), &["--yes", "--checkpoint", &early]).expect(0);
    let mut first = options(&bucket).data_dir(first_dir.path()).start();
    extend(&first, &bucket, 11..12);
    let used = register(&first, &bucket, "Attempt");
    first.kill();

    let error = plain_restore(&bucket, dir.path(), &["--yes"]).expect(1).err;
    assert!(error.contains(&format!("--checkpoint {newest} (20 offsets")) && error.contains("(12 offsets"), "{error}");
    restore(&bucket, dir.path(), &["--yes", "--checkpoint", &newest]).expect(0);
    let second = options(&bucket).data_dir(dir.path()).start();
    assert_eq!(wait_served(&mut second.client(), SAVED), 20);
    assert!(Registry::of(&second.said()).register("new", &avro("New")).unwrap() > used + 1_000_000);
}

#[test]
fn backups_move_to_a_new_bucket_and_to_one_that_is_emptied_while_the_cluster_runs() {
    let (old, bucket, trash) = (Bucket::new(), Bucket::new(), TempDir::new().unwrap());
    let mut before = production(&old);
    assert!(before.stop().success());
    let live = options(&bucket).data_dir(before.data_dir()).start();
    follow_advice(&live, "claim-bucket", "--dry-run").expect(0);
    assert!(bucket.objects().is_empty());
    follow_advice(&live, "claim-bucket", "--yes").expect(0);
    wait_restorable(&bucket, "everything", is_complete);

    // A task reports its last error, which has the previous token, until its next attempt.
    until("the end of the advice", || {
        (!attempt(&live, &["doctor", "--json"]).out.contains("claim-bucket")).then_some(())
    });
    std::fs::rename(bucket.cluster_dir(), trash.path().join("objects")).unwrap();
    follow_advice(&live, "claim-bucket", "--yes").expect(0);
    wait_restorable(&bucket, "everything", is_complete);
    assert_is_restored(live, &bucket);
}

#[test]
fn a_cluster_with_tiered_records_cannot_claim_an_empty_bucket() {
    let (old, bucket) = (Bucket::new(), Bucket::new());
    let mut live = options(&old).start();
    tiered_topic(&mut live.client(), "orders", 30);
    assert!(live.stop().success());
    live.start_again_with(options(&bucket));
    live.wait_for_log(FENCED);
    assert!(!live.said().contains("claim-bucket"));
    let claim = |bucket: &Bucket, token: &str| {
        let mut command = Command::new(binary());
        command.args([
            "cluster",
            "claim-bucket",
            "--url",
            &bucket.url(),
            "--new-owner",
            token,
            "--yes",
            "--cluster-id",
        ]);
        commands::run(command.arg(old.cluster_dir().file_name().unwrap()), "").expect(1).err
    };
    let stamps = std::fs::read_dir(old.cluster_dir().join("stamps")).unwrap().next().unwrap().unwrap().file_name();
    assert!(claim(&bucket, stamps.to_str().unwrap().strip_prefix("0-").unwrap()).contains("tiered records of orders"));
    assert!(claim(&old, &uuid::Uuid::from_u128(1).to_string()).contains("already has an owner"));
}

#[test]
fn a_store_that_ignores_conditional_writes_is_reported_and_stays_usable() {
    for ignores in [false, true] {
        let s3 = MockS3::start().unwrap();
        if ignores {
            s3.ignore_conditions();
        }
        let broker = with_store(options(&Bucket::new()), &s3).start();
        tiered_topic(&mut broker.client(), "orders", 30);
        assert_eq!(attempt(&broker, &["doctor"]).out.contains("store-ignores-conditions"), ignores);
        assert_eq!(broker.said().contains("ignores conditional writes"), ignores);
    }
}

#[test]
fn a_claim_can_be_repeated_but_not_for_an_earlier_bucket() {
    let (old, bucket) = (Bucket::new(), Bucket::new());
    let mut live = production(&old);
    assert!(live.stop().success());
    live.start_again_with(options(&bucket));
    follow_advice(&live, "claim-bucket", "--yes").expect(0);
    wait_restorable(&bucket, "everything", is_complete);
    let log = live.said();
    let line = log.split('`').find(|part| part.starts_with("jackdaw cluster claim-bucket ")).unwrap();
    let claim = |line: &str| commands::run(Command::new(binary()).args(line.split(' ').skip(1)).arg("--yes"), "");
    assert!(claim(line).expect(0).out.contains("already owns"));
    assert!(live.stop().success());
    live.start_again_with(options(&old));
    live.wait_for_log("an earlier bucket of this cluster");
    assert!(claim(&line.replace(&bucket.url(), &old.url())).expect(1).err.contains("an earlier bucket"));
}
