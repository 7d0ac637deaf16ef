//! A restore names what it loses or changes, and the restored cluster deletes and exposes nothing by accident.

use std::path::{Path, PathBuf};
use std::process::Command;

use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{Broker, commands, requests};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::restore::{
    attempt, committed, end_offset, jackdaw, options, restore, restored, wait_restorable, wait_served, with_acls,
};
use super::support::{
    Bucket, EARLIEST, TIERED, assert_history, fill, listed, tiered_topic, until, wait_tiered, wait_unfenced,
};

/// Tiers `orders` in four commits of one object each, with a checkpoint after each. Returns the end offsets of the objects.
fn four_objects(bucket: &Bucket) -> [i64; 4] {
    let mut old = options(bucket).start();
    let client = &mut old.client();
    requests::create_topic_with(client, "orders", 1, TIERED);
    fill(client, "orders", 0, 0..1);
    let ends = [10, 20, 30, 40];
    for end in ends {
        fill(client, "orders", 0, end - 9..end + 1);
        wait_restorable(bucket, "the next object", |it| end_offset(it, "orders") == Some(end));
    }
    old.kill();
    ends
}

/// The objects of one kind, oldest first.
fn objects(bucket: &Bucket, extension: &str) -> Vec<PathBuf> {
    bucket.objects().into_iter().filter(|path| path.extension().is_some_and(|it| it == extension)).collect()
}

/// Restores with consent to the losses, which it returns, after checking that nothing happens without it.
fn restore_with_losses(bucket: &Bucket, dir: &Path) -> Vec<(i64, i64)> {
    let before = bucket.objects();
    let rejected = restore(bucket, dir, &["--yes"]).expect(1);
    assert!(rejected.out.contains("loss: orders-0") && rejected.err.contains("--accept-data-loss"));
    assert_eq!(bucket.objects(), before);
    let summary = restore(bucket, dir, &["--yes", "--accept-data-loss", "--json"]).expect(0).out;
    let summary: Value = serde_json::from_str(&summary).unwrap();
    let losses = summary["losses"].as_array().unwrap().iter();
    losses.map(|it| (it["start_offset"].as_i64().unwrap(), it["end_offset"].as_i64().unwrap())).collect()
}

#[test]
fn a_partition_with_missing_objects_keeps_its_intact_ones() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let [first, _, third, last] = four_objects(&bucket);
    let segments = objects(&bucket, "segment");
    [0, 3].into_iter().for_each(|index| std::fs::remove_file(&segments[index]).unwrap());
    assert_eq!(restore_with_losses(&bucket, dir.path()), [(0, first), (third, last)]);

    let new = options(&bucket).data_dir(dir.path()).start();
    let client = &mut new.client();
    assert_eq!((wait_served(client, "orders"), listed(client, "orders", 0, EARLIEST).offset), (third, first));
    fill(client, "orders", 0, third..60);
    wait_restorable(&bucket, "new records", |it| end_offset(it, "orders") >= Some(45) && it["losses"] == json!([]));
    assert_history(client, "orders", 0, first..60);
}

#[test]
fn an_earlier_manifest_replaces_a_missing_one_and_a_late_object_fills_its_gap() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let [first, second, third, last] = four_objects(&bucket);
    std::fs::remove_file(objects(&bucket, "manifest").pop().unwrap()).unwrap();
    let late = objects(&bucket, "segment").remove(1);
    std::fs::rename(&late, late.with_extension("late")).unwrap();
    assert_eq!(restore_with_losses(&bucket, dir.path()), [(first, second), (third, last)]);

    std::fs::rename(late.with_extension("late"), late).unwrap();
    let new = options(&bucket).data_dir(dir.path()).start();
    assert_eq!(wait_served(&mut new.client(), "orders"), third);
    assert_history(&mut new.client(), "orders", 0, 0..third);
}

#[test]
fn a_restore_rebuilds_a_lost_manifest_from_the_objects() {
    let bucket = Bucket::new();
    let [.., end] = four_objects(&bucket);
    objects(&bucket, "manifest").into_iter().for_each(|manifest| std::fs::remove_file(manifest).unwrap());
    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    assert_history(&mut new.client(), "orders", 0, 0..end);
}

#[test]
fn the_next_upload_rebuilds_a_lost_manifest_from_the_objects() {
    let bucket = Bucket::new();
    let mut broker = options(&bucket).start();
    tiered_topic(&mut broker.client(), "orders", 30);
    assert!(broker.stop().success());
    objects(&bucket, "manifest").into_iter().for_each(|manifest| std::fs::remove_file(manifest).unwrap());
    broker.start_again();
    let client = &mut broker.client();
    wait_served(client, "orders");
    fill(client, "orders", 0, 30..60);
    wait_tiered(client, "orders", 0, 45);
    assert_history(client, "orders", 0, 0..60);
}

#[test]
fn uploads_continue_when_a_directory_loses_a_manifest_that_is_cached() {
    let bucket = Bucket::new();
    let broker = options(&bucket).start();
    let client = &mut broker.client();
    tiered_topic(client, "orders", 30);
    objects(&bucket, "manifest").into_iter().for_each(|manifest| std::fs::remove_file(manifest).unwrap());
    fill(client, "orders", 0, 30..60);
    wait_tiered(client, "orders", 0, 45);
    assert_history(client, "orders", 0, 0..60);
}

#[test]
fn the_retention_of_the_brokers_is_restored_and_not_that_of_a_dedicated_controller() {
    let bucket = Bucket::new();
    let nodes = bucket.cluster(1).and_brokers(1).set("remote.log.checkpoint.interval.ms", 20);
    let mut cluster = nodes.set_of(2, "log.retention.ms", -1).prepare();
    cluster.configure(1, "process.roles", "controller");
    cluster.configure(1, "listeners", format!("CONTROLLER://{}", cluster.controller_address(1)));
    cluster.configure(1, "advertised.listeners", format!("CONTROLLER://{}", cluster.controller_address(1)));
    cluster.launch(1);
    cluster.start_node(2);
    wait_unfenced(&mut cluster.client(2), 2);
    let inheriting: Vec<_> = TIERED.iter().copied().filter(|(name, _)| *name != "retention.ms").collect();
    cluster.create_topic("orders", 1, 1, &inheriting);
    wait_served(&mut cluster.client(2), "orders");
    fill(&mut cluster.client(2), "orders", 0, 0..30);
    wait_restorable(&bucket, "the records", |it| end_offset(it, "orders") >= Some(15));
    cluster.kill_all(&[1, 2]);

    let dir = TempDir::new().unwrap();
    let output = restore(&bucket, dir.path(), &["--brokers", "1", "--yes"]).expect(0).out;
    assert!(output.lines().any(|line| line.split_whitespace().eq(["log.retention.ms", "-1", "(none)"])), "{output}");
    let new = options(&bucket)
        .set("remote.log.sweep.grace.ms", 20)
        .set("log.retention.arrival.time.enable", false)
        .data_dir(dir.path())
        .start();
    wait_served(&mut new.client(), "orders");
    jackdaw(&new, &["cluster", "confirm-restore", "--yes"]);
    new.wait_for_log("deleted unused objects");
    assert_eq!(listed(&mut new.client(), "orders", 0, EARLIEST).offset, 0);
    assert_history(&mut new.client(), "orders", 0, 0..15);
}

#[test]
fn a_restored_cluster_deletes_nothing_until_the_restore_is_confirmed() {
    let bucket = Bucket::new();
    let [.., end] = four_objects(&bucket);
    let before = bucket.objects();
    let (mut new, _dir) = restored(
        &bucket,
        options(&bucket).set("remote.log.sweep.grace.ms", 10).set("log.retention.arrival.time.enable", false),
        "orders",
    );
    jackdaw(&new, &["topic", "alter", "orders", "--config", "retention.ms=1000", "--yes"]);
    assert!(new.stop().success());
    new.start_again();
    let client = &mut new.client();
    wait_served(client, "orders");
    fill(client, "orders", 0, end..100);
    wait_restorable(&bucket, "new records", |it| end_offset(it, "orders") >= Some(85));
    assert_eq!(listed(client, "orders", 0, EARLIEST).offset, 0);
    assert!(before.iter().all(|object| object.exists()));

    let first = objects(&bucket, "segment").remove(0);
    assert!(jackdaw(&new, &["cluster", "confirm-restore", "--yes"]).contains("confirmed"));
    until("the expired object to be deleted", || (!first.exists()).then_some(()));
    assert!(jackdaw(&new, &["cluster", "confirm-restore"]).contains("no restore awaits"));
}

#[test]
fn a_hold_whose_time_has_passed_delays_no_deletion() {
    let bucket = Bucket::new();
    let options = options(&bucket).set("remote.log.sweep.grace.ms", 10);
    let broker = options.set("log.deletion.hold.until.ms", 1_600_000_000_000_i64).start();
    tiered_topic(&mut broker.client(), "orders", 30);
    broker.wait_for_log("deleted unused objects");
}

#[test]
fn a_cluster_with_an_authorizer_is_neither_restored_nor_started_without_one_by_accident() {
    let (bucket, dir, open) = (Bucket::new(), TempDir::new().unwrap(), TempDir::new().unwrap());
    let mut old = with_acls(options(&bucket)).start();
    tiered_topic(&mut old.client(), "orders", 30);
    wait_restorable(&bucket, "the records", |it| end_offset(it, "orders") >= Some(15));
    old.kill();
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(1).err.contains("--without-authorizer"));

    restore(&bucket, dir.path(), &["--yes", "--override", super::restore::AUTHORIZER]).expect(0);
    let refusal = options(&bucket).data_dir(dir.path()).refused();
    assert!(String::from_utf8_lossy(&refusal.stderr).contains("this node has no authorizer"));
    options(&bucket).set("authorizer.required", false).data_dir(dir.path()).start().kill();

    restore(&bucket, open.path(), &["--yes", "--without-authorizer"]).expect(0);
    let new = options(&bucket).data_dir(open.path()).start();
    wait_served(&mut new.client(), "orders");
}

#[test]
fn an_earlier_checkpoint_restores_a_deleted_topic_with_its_group_offsets() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut old = options(&bucket).start();
    let client = &mut old.client();
    tiered_topic(client, "orders", 30);
    requests::create_topic(client, "other", 1);
    requests::coordinator(client, "readers");
    assert_eq!(requests::commit(client, "readers", "orders", 7, ""), 0);
    let earlier = wait_restorable(&bucket, "the offset", |it| it["groups"][0]["offsets"][0]["offset"] == 7);
    requests::delete_topic(client, "orders");
    until("the offset to be deleted", || committed(client, "readers").is_empty().then_some(()));
    assert_eq!(requests::commit(client, "readers", "other", 0, ""), 0);
    wait_restorable(&bucket, "the deletion", |it| {
        end_offset(it, "orders").is_none() && it["groups"][0]["offsets"][0]["topic"] == "other"
    });
    old.kill();

    restore(&bucket, dir.path(), &["--yes", "--checkpoint", earlier["checkpoint"].as_str().unwrap()]).expect(0);
    let new = options(&bucket).data_dir(dir.path()).start();
    assert!(committed(&mut new.client(), "readers").contains(&("orders".to_owned(), 7, String::new())));
}

/// Loses a cluster whose group `readers` has committed offset 30 of `orders`, which is beyond the tiered end.
fn lose_cluster_with_group(bucket: &Bucket) {
    let mut old = options(bucket).start();
    let client = &mut old.client();
    tiered_topic(client, "orders", 30);
    requests::coordinator(client, "readers");
    assert_eq!(requests::commit(client, "readers", "orders", 30, ""), 0);
    wait_restorable(bucket, "the offset", |it| it["groups"][0]["offsets"][0]["offset"] == 20);
    old.kill();
}

#[test]
fn missing_group_offsets_are_a_loss_that_needs_consent() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    lose_cluster_with_group(&bucket);
    std::fs::remove_dir_all(bucket.cluster_dir().join("offsets")).unwrap();
    let before = bucket.objects();
    let rejected = restore(&bucket, dir.path(), &["--yes"]).expect(1);
    assert!(rejected.out.contains("loss: the groups") && rejected.err.contains("--accept-data-loss"));
    assert_eq!(bucket.objects(), before);
    let summary = restore(&bucket, dir.path(), &["--yes", "--accept-data-loss", "--json"]).expect(0).out;
    assert_eq!(serde_json::from_str::<Value>(&summary).unwrap()["missing_offsets_partitions"], json!([0, 1]));
}

#[test]
fn a_second_restore_does_not_bring_back_offsets_beyond_the_end_of_the_first() {
    let bucket = Bucket::new();
    lose_cluster_with_group(&bucket);
    // With the default interval it uploads no group offsets, and checkpoints only at startup.
    let (mut second, _dir) = restored(&bucket, bucket.broker(), "orders");
    fill(&mut second.client(), "orders", 0, 20..60);
    wait_tiered(&mut second.client(), "orders", 0, 45);
    second.kill();
    second.start_again();
    wait_restorable(&bucket, "the new records", |it| end_offset(it, "orders") >= Some(45));
    second.kill();
    let (third, _third_dir) = restored(&bucket, options(&bucket), "orders");
    assert_eq!(committed(&mut third.client(), "readers")[0].1, 20);
}

#[test]
fn the_doctor_reports_an_unconfirmed_restore_and_acls_without_an_authorizer() {
    let reported = |broker: &Broker| {
        let report = commands::run(Command::new(binary()).args(["doctor", "-b", &broker.address().to_string()]), "");
        ["[deletions-held]", "[acls-not-enforced]"].map(|kind| report.out.contains(kind))
    };
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut old = with_acls(options(&bucket)).start();
    jackdaw(&old, &["acl", "add", "--allow-principal", "User:alice", "--operation", "read", "--topic", "orders"]);
    wait_restorable(&bucket, "the ACL", |it| it["acls"] == 1);
    assert_eq!(reported(&old), [false, false]);
    old.kill();

    restore(&bucket, dir.path(), &["--yes", "--without-authorizer"]).expect(0);
    let new = options(&bucket).data_dir(dir.path()).start();
    assert_eq!(reported(&new), [true, true]);
    jackdaw(&new, &["cluster", "confirm-restore", "--yes"]);
    new.wait_for("the hold to end", || reported(&new) == [false, true]);
}

#[test]
fn a_share_group_gets_the_restored_records_also_after_the_confirmation() {
    let (bucket, setting) = (Bucket::new(), "group.share.replay.restored.topics");
    let options = || options(&bucket).set("share.coordinator.state.topic.num.partitions", 1);
    let mut old = options().start();
    tiered_topic(&mut old.client(), "orders", 30);
    let summary = wait_restorable(&bucket, "the records", |it| end_offset(it, "orders") >= Some(15));
    assert!(!summary.to_string().contains(setting));
    jackdaw(&old, &["group", "reset", "workers", "orders", "--share", "--offset", "beginning", "--yes"]);
    wait_restorable(&bucket, "share groups", |it| it.to_string().contains("share groups"));
    old.kill();

    let (new, _dir) = restored(&bucket, options(), "orders");
    jackdaw(&new, &["cluster", "confirm-restore", "--yes"]);
    let consume =
        |group, topic| attempt(&new, &["consume", topic, "--share-group", group, "-n", "1", "--exit"]).expect(0);
    let consumed = consume("workers", "orders");
    assert!(consumed.out.starts_with("record 0 "), "{}", consumed.err);
    assert!(!consumed.err.contains("starts at the end"), "{}", consumed.err);

    // Kafka's default applies with a group's own setting, in a new topic, and once the operator has ended the replay.
    jackdaw(&new, &["config", "set", "share.auto.offset.reset=latest", "--group", "tuned"]);
    assert_eq!(consume("tuned", "orders").out, "");
    requests::create_topic(&mut new.client(), "later", 1);
    fill(&mut new.client(), "later", 0, 0..3);
    assert_eq!(consume("workers", "later").out, "");
    jackdaw(&new, &["config", "unset", setting, "--all-brokers"]);
    assert_eq!(consume("new", "orders").out, "");
}
