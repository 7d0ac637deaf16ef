//! What a restore does with lost defaults, lost objects, deleted backups, and a topic that is being tiered.

use std::process::Command;

use jackdaw_test_support::batch::now_ms;
use jackdaw_test_support::broker::binary;
use jackdaw_test_support::{commands, segments};
use tempfile::TempDir;

use super::*;
use crate::tiered::restore::{jackdaw, restore};
use crate::tiered::support::{EARLIEST, assert_history, fill, listed, read, wait_tiered};

/// A topic `orders` with a backup that has an object for each of these end offsets.
pub(super) fn orders(bucket: &Bucket, ends: &[i64]) -> Broker {
    let broker = options(bucket).start();
    let client = &mut broker.client();
    requests::create_topic_with(client, "orders", 1, &[("retention.ms", "-1")]);
    for end in ends {
        let from = wait_served(client, "orders");
        fill(client, "orders", 0, from..*end);
        requests::alter_topic(client, "orders", &[(ENABLE, "true"), (INTERVAL, "1")]);
        wait_backed_up(bucket, client, "orders");
        requests::alter_topic(client, "orders", &[(INTERVAL, PAUSED)]);
    }
    broker
}

#[test]
fn a_static_default_that_is_lost_ends_no_backup() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let compacting = || options(&bucket).set("log.cleanup.policy", "compact");
    let mut old = compacting().set("log.remote.backup.enable", true).start();
    let client = &mut old.client();
    requests::create_topic(client, TABLE, 1);
    requests::create_topic_with(client, "trimmed", 1, &[("cleanup.policy", "delete"), ("retention.ms", "-1")]);
    requests::coordinator(client, "readers");
    assert_eq!(requests::commit(client, "readers", TABLE, 0, ""), 0);
    table.put(client, "first");
    fill(client, "trimmed", 0, 0..3);
    requests::delete_records(client, "trimmed", 0, 3);
    wait_backed_up(&bucket, client, TABLE);
    wait_restorable(&bucket, "the trim", |it| it["topics"][1]["partitions"][0]["log_start_offset"] == 3);
    let internal = requests::topic_id(client, "__consumer_offsets").topic_id.to_string();
    assert!(!bucket.cluster_dir().join("topics").join(internal).exists());
    old.stop();
    old.start_again_with(compacting());
    wait_served(&mut old.client(), TABLE);
    table.put(&mut old.client(), "second");
    wait_backed_up(&bucket, &mut old.client(), TABLE);
    old.kill();

    for owner in 1..=2 {
        let (new, _dir) = restored(&bucket, options(&bucket), TABLE);
        table.check(&mut new.client());
        assert_eq!(
            (wait_served(&mut new.client(), "trimmed"), listed(&mut new.client(), "trimmed", 0, EARLIEST).offset),
            (3, 3)
        );
        assert!(jackdaw(&new, &["topic", "describe", TABLE]).contains("cleanup.policy=compact"));
        wait_restorable(&bucket, "the new owner", |it| it["owner"] == owner);
    }
}

#[test]
fn a_lost_object_fails_the_checks_and_an_accepted_loss_keeps_the_largest_run() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    let mut old = orders(&bucket, &[3, 6, 12]);
    requests::coordinator(&mut old.client(), "writers");
    assert_eq!(requests::commit(&mut old.client(), "writers", "orders", 1, ""), 0);
    wait_restorable(&bucket, "the group", |it| it["groups"][0].is_object());
    old.kill();
    let verify = || commands::run(Command::new(binary()).args(["log", "verify", "--remote", &bucket.url()]), "");
    verify().expect(0);
    std::fs::remove_file(&objects(&bucket, "segment")[1]).unwrap();
    assert!(verify().expect(1).out.contains("DAMAGED: orders-0"));
    let output = restore(&bucket, dir.path(), &["--yes"]).expect(1).out;
    assert!(output.contains("orders-0 loses offsets 0 to 2") && output.contains("offsets 3 to 5"), "{output}");
    assert!(output.contains("may skip input whose results are lost if it wrote those to orders"), "{output}");
    restore(&bucket, dir.path(), &["--yes", "--accept-data-loss", "--brokers", "1"]).expect(0);
    let new = options(&bucket).data_dir(dir.path()).start();
    assert_eq!(wait_served(&mut new.client(), "orders"), 12);
    assert_history(&mut new.client(), "orders", 0, 6..12);
}

#[test]
fn the_backup_of_an_idle_partition_is_replaced_if_it_lacks_an_object() {
    let bucket = Bucket::new();
    let mut broker = orders(&bucket, &[5]);
    broker.stop();
    std::fs::remove_file(&objects(&bucket, "segment")[0]).unwrap();
    broker.start_again();
    until("another object", || objects(&bucket, "segment").pop());
    wait_backed_up(&bucket, &mut broker.client(), "orders");
}

#[test]
fn a_download_resumes_after_a_crash_and_ends_when_the_backup_is_disabled() {
    let (bucket, dir) = (Bucket::new(), TempDir::new().unwrap());
    orders(&bucket, &[3, 6, 9]).kill();
    objects(&bucket, "manifest").into_iter().for_each(|manifest| std::fs::remove_file(manifest).unwrap());
    restore(&bucket, dir.path(), &["--yes"]).expect(0);
    let objects = objects(&bucket, "segment");
    let second = std::fs::read(&objects[1]).unwrap();
    objects[1..].iter().for_each(|object| std::fs::remove_file(object).unwrap());
    let mut new = options(&bucket).data_dir(dir.path()).start();
    wait_error(&mut new.client(), "offline until its backup is downloaded");
    new.kill();
    std::fs::write(&objects[1], second).unwrap();
    new.start_again();
    let client = &mut new.client();
    wait_error(client, objects[2].file_name().unwrap().to_str().unwrap());
    assert_ne!(listed(client, "orders", 0, EARLIEST).error_code, 0);
    requests::alter_topic(client, "orders", &[(ENABLE, "false")]);
    // A group may have an offset up to the backup's end.
    assert_eq!(wait_served(client, "orders"), 9);
    fill(client, "orders", 0, 9..11);
    let offsets = Vec::from_iter(read(client, "orders", 0, 0..11).iter().map(|record| record.offset));
    assert_eq!(offsets, [0, 1, 2, 3, 4, 5, 9, 10]);
    assert_history(client, "orders", 0, 0..6);
    requests::alter_topic(client, "orders", &[(ENABLE, "true")]);
    assert_eq!(wait_backed_up(&bucket, client, "orders"), 11);
}

#[test]
fn a_topic_keeps_its_backup_until_the_tiered_records_reach_as_far() {
    let bucket = Bucket::new();
    let mut old = options(&bucket).start();
    let client = &mut old.client();
    requests::create_topic_with(
        client,
        "orders",
        1,
        &[(ENABLE, "true"), ("retention.ms", "-1"), ("internal.segment.bytes", "2048")],
    );
    fill(client, "orders", 0, 0..25);
    wait_backed_up(&bucket, client, "orders");
    requests::alter_topic(client, "orders", &[("remote.storage.enable", "true")]);
    assert!(wait_tiered(client, "orders", 0, 15) < 25);
    requests::create_topic(client, "witness", 1);
    wait_restorable(&bucket, "the tiered records", |it| end_offset(it, "witness").is_some());
    old.kill();
    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    assert_history(&mut new.client(), "orders", 0, 0..25);
    fill(&mut new.client(), "orders", 0, 25..40);
    wait_restorable(&bucket, "no backup", |it| {
        it["topics"][0]["backup_bytes"].is_null() && end_offset(it, "orders") > Some(25)
    });
}

#[test]
fn a_deleted_backup_aborts_no_transaction_that_is_still_open() {
    let bucket = Bucket::new();
    let (mut broker, mut client, mut table) = start_with_table(options(&bucket));
    table.write(&mut client, "trimmed", Some("value"), Some(7));
    table.start = table.write(&mut client, "kept", Some("value"), Some(7));
    requests::delete_records(&mut client, TABLE, 0, table.start);
    wait_restorable(&bucket, "the trim", |it| end_offset(it, TABLE) == Some(table.start));
    requests::alter_topic(&mut client, TABLE, &[(ENABLE, "false")]);
    broker.stop();
    broker.start_again();
    wait_served(&mut broker.client(), TABLE);
    table.end(&mut broker.client(), 7, true);
    table.check(&mut broker.client());
}

#[test]
fn a_restore_keeps_the_arrival_time_of_the_records() {
    let bucket = Bucket::new();
    let mut old = options(&bucket).start();
    requests::create_topic(&mut old.client(), "orders", 1);
    fill(&mut old.client(), "orders", 0, 0..5);
    assert!(old.stop().success());
    let arrival_ms = now_ms() - 86_400_000;
    segments::set_arrival_ms(&segments::files(&old.data_dir().join("orders-0"))[0], arrival_ms);
    old.start_again();
    requests::alter_topic(&mut old.client(), "orders", &[(ENABLE, "true")]);
    wait_backed_up(&bucket, &mut old.client(), "orders");
    old.kill();
    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    assert_history(&mut new.client(), "orders", 0, 0..5);
    assert_eq!(segments::arrival_ms(&segments::files(&new.data_dir().join("orders-0"))[0]), arrival_ms);
}
