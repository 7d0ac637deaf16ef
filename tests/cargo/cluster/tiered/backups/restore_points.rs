//! A restore takes the group offsets from before the first record that it loses. The group `counter` reads the table.

use std::path::Path;
use std::time::UNIX_EPOCH;

use jackdaw_test_support::producer::{Producer, Protocol};
use jackdaw_test_support::scrape::{LISTENER, Scrape};
use serde_json::Value;

use super::leaders::{leader_other_than, two_replicas};
use super::*;
use crate::tiered::restore::{committed, jackdaw, restore};
use crate::tiered::support::{TIERED, fill};

pub(super) fn offset(summary: &Value) -> Option<i64> {
    summary["groups"][0]["offsets"][0]["offset"].as_i64()
}

/// Commits an offset, and waits until the bucket has it.
pub(super) fn commit(bucket: &Bucket, coordinator: &mut Client, next: i64) {
    requests::coordinator(coordinator, "counter");
    assert_eq!(requests::commit(coordinator, "counter", TABLE, next, ""), 0);
    wait_uploaded(bucket, next);
}

pub(super) fn wait_uploaded(bucket: &Bucket, next: i64) {
    until("the upload of the offset", || {
        let latest = restore(bucket, Path::new("unused"), &["--dry-run", "--json", "--latest-group-offsets"]);
        offset(&serde_json::from_str(&latest.out).ok()?).filter(|offset| *offset == next)
    });
}

pub(super) fn wait_offset(bucket: &Bucket, expected: i64) {
    wait_restorable(bucket, "the offset", |it| {
        offset(it) == Some(expected) && !it["notes"].to_string().contains("counter")
    });
}

/// Ten records, of which a restore has the group at offset 4.
pub(super) fn start_with_group(bucket: &Bucket, options: Options) -> (Broker, Client, Table) {
    let (broker, mut client, mut table) = start_with_table(options);
    for key in 0..10 {
        table.put(&mut client, &key.to_string());
    }
    commit(bucket, &mut client, 4);
    wait_offset(bucket, 4);
    (broker, client, table)
}

pub(super) fn objects_in(bucket: &Bucket, prefix: &str) -> Vec<PathBuf> {
    bucket.objects().into_iter().filter(|path| path.to_str().unwrap().contains(prefix)).collect()
}

#[test]
fn group_offsets_are_no_newer_than_the_backups_even_in_a_second_restore() {
    let bucket = Bucket::new();
    let (mut old, mut client, mut table) = start_with_group(&bucket, options(&bucket));
    // The open transaction keeps the next state out of the backup.
    table.write(&mut client, "count", Some("lost"), Some(7));
    commit(&bucket, &mut client, 9);
    old.kill();
    let dir = tempfile::TempDir::new().unwrap();
    assert!(restore(&bucket, dir.path(), &["--yes"]).expect(0).out.contains("the commits of counter"));
    assert_eq!(objects_in(&bucket, "restore-points/1-").len(), 1);
    let new = options(&bucket).data_dir(dir.path()).set("remote.log.checkpoint.interval.ms", 600_000).start();
    assert_eq!(committed(&mut new.client(), "counter")[0].1, 4);
    table.check(&mut new.client());
    assert_eq!(offset(&wait_restorable(&bucket, "the new owner", |it| it["owner"] == 1)), Some(4));
}

#[test]
fn group_offsets_wait_for_tiered_output_and_the_sweeper_keeps_those_of_the_restore_point() {
    let bucket = Bucket::new();
    let (broker, mut client, mut table) =
        start_with_group(&bucket, options(&bucket).set(LISTENER.0, LISTENER.1).set("remote.log.sweep.grace.ms", 100));
    let loses = |what: &str| jackdaw(&broker, &["topic", "describe", "__consumer_offsets"]).contains(what);
    requests::create_topic_with(&mut client, "output", 1, TIERED);
    fill(&mut client, "output", 0, 0..1);
    commit(&bucket, &mut client, 9);
    // These manifests become garbage after the earlier offsets.
    let manifests = objects(&bucket, "manifest");
    table.put(&mut client, "count");
    until("the sweeper", || manifests.iter().all(|path| !path.exists()).then_some(()));
    assert_eq!(offset(&wait_restorable(&bucket, "anything", |_| true)), Some(4));
    assert!(loses("would lose the last"));

    let series =
        |name| Scrape::of(&broker.said()).get(&format!(r#"jackdaw_restore_{name}{{topic="__consumer_offsets"}}"#));
    assert!(series("loss_seconds") > Some(0.0) && series("loss_target_seconds") > Some(3600.0));

    requests::alter_topic(&mut client, "output", &[("remote.upload.max.age.ms", "100")]);
    broker.wait_for("the restore point", || loses("would lose nothing"));
    assert_eq!(offset(&wait_restorable(&bucket, "anything", |_| true)), Some(9));
}

#[test]
fn group_offsets_wait_for_the_records_that_a_former_leader_has_not_uploaded() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let (mut cluster, mut client) = two_replicas(&bucket, COMPACTED);
    cluster.create_topic("witness", 3, 3, &[(ENABLE, "true")]);
    for key in ["first", "second"] {
        table.put(&mut client, key);
    }
    cluster.jackdaw(&["consume", TABLE, "--group", "counter", "--from-beginning", "-n", "1"]);
    wait_offset(&bucket, 1);
    table.write(&mut client, "count", Some("lost"), Some(7));
    commit(&bucket, &mut cluster.client(cluster.leader("__consumer_offsets", 0)), 2);

    cluster.stop(2);
    let (_, mut client) = leader_other_than(&cluster, 2);
    cluster.produce("witness", 0, &crate::numbered(0, 1));
    assert_eq!(offset(&wait_restorable(&bucket, "the new leader", |it| end_offset(it, "witness") == Some(1))), Some(1));
    table.end(&mut client, 7, true);
    wait_offset(&bucket, 2);
}

#[test]
fn without_a_restore_point_groups_resume_at_the_log_start_offset_and_the_next_owner_sweeps_the_reports() {
    let bucket = Bucket::new();
    let (mut old, mut client, _) = start_with_group(&bucket, options(&bucket));
    requests::delete_records(&mut client, TABLE, 0, 2);
    wait_restorable(&bucket, "the trim", |it| it["topics"][0]["partitions"][0]["log_start_offset"] == 2);
    old.stop();
    let earlier = objects_in(&bucket, "restore-points/0-");
    std::fs::write(&earlier[0], "corrupt").unwrap();
    assert!(restore(&bucket, Path::new("unused"), &["--dry-run"]).out.contains("from the log start offset: counter"));

    let (new, _dir) = restored(&bucket, options(&bucket).set("remote.log.sweep.grace.ms", 100), TABLE);
    assert_eq!(committed(&mut new.client(), "counter")[0].1, 2);
    jackdaw(&new, &["cluster", "confirm-restore", "--yes"]);
    let report = PathBuf::from(format!("{}-1", earlier[0].display()));
    assert!(earlier.contains(&report));
    until("the sweeper", || (!earlier[0].exists() && !report.exists()).then_some(()));
}

#[test]
fn the_offsets_of_a_transaction_are_not_restored_without_its_later_output() {
    let bucket = Bucket::new();
    let (_broker, mut client, _) = start_with_group(&bucket, options(&bucket));
    let mut producer = Producer::begin(&mut client, "processor", Protocol::Old, 600_000);
    assert_eq!(producer.commit_offset(&mut client, "counter", TABLE, 9), 0);
    let sent_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    requests::create_topic_with(&mut client, "output", 1, TIERED);
    wait_restorable(&bucket, "a later restore point", |it| it["restore_point_ms"].as_i64() > Some(sent_ms));

    assert_eq!((producer.write(&mut client, "output", "result"), producer.end(&mut client, true)), (0, 0));
    wait_uploaded(&bucket, 9);
    assert_eq!(offset(&wait_restorable(&bucket, "anything", |_| true)), Some(4));
}

#[test]
fn deleted_input_is_reported_and_recreated_input_is_read_from_its_start() {
    let bucket = Bucket::new();
    let (_broker, mut client, mut table) = start_with_group(&bucket, options(&bucket));
    requests::create_topic_with(&mut client, "output", 1, TIERED);
    fill(&mut client, "output", 0, 0..1);
    commit(&bucket, &mut client, 9);
    requests::delete_records(&mut client, TABLE, 0, 6);
    let notes = wait_restorable(&bucket, "the trim", |it| offset(it) == Some(6))["notes"].to_string();
    assert!(notes.contains("because it was deleted: counter in table") && notes.contains("Kafka Connect"), "{notes}");

    requests::delete_topic(&mut client, TABLE);
    requests::create_topic_with(&mut client, TABLE, 1, COMPACTED);
    table.put(&mut client, "key");
    wait_backed_up(&bucket, &mut client, TABLE);
    commit(&bucket, &mut client, 1);
    assert_eq!(offset(&wait_restorable(&bucket, "anything", |_| true)), Some(0));
}

#[test]
fn an_idle_group_needs_no_earlier_copy_even_after_a_restart() {
    let bucket = Bucket::new();
    let (mut broker, mut client, _) =
        start_with_group(&bucket, options(&bucket).set("offsets.topic.num.partitions", 1));
    requests::create_topic_with(&mut client, "output", 1, TIERED);
    fill(&mut client, "output", 0, 0..1);
    broker.stop();
    let earlier = objects_in(&bucket, "/offsets/");
    broker.start_again();
    let client = &mut broker.client();
    requests::coordinator(client, "other");
    assert_eq!(requests::commit(client, "other", TABLE, 1, ""), 0);
    wait_restorable(&bucket, "the other group", |it| it["groups"][1].is_object());
    earlier.iter().for_each(|path| std::fs::remove_file(path).unwrap());
    assert_eq!(offset(&wait_restorable(&bucket, "anything", |_| true)), Some(4));
}

#[test]
fn the_metadata_of_an_unchanged_offset_is_no_newer_than_the_restore_point() {
    let bucket = Bucket::new();
    let (mut old, mut client, mut table) = start_with_group(&bucket, options(&bucket));
    table.write(&mut client, "count", Some("lost"), Some(7));
    assert_eq!(requests::commit(&mut client, "counter", TABLE, 4, "later"), 0);
    wait_restorable(&bucket, "a note", |it| it["notes"].to_string().contains("the commits of counter"));
    old.kill();
    let (new, _dir) = restored(&bucket, options(&bucket), TABLE);
    assert_eq!(committed(&mut new.client(), "counter"), [(TABLE.to_owned(), 4, String::new())]);
}
