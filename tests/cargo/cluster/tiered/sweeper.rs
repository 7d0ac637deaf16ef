//! The sweeper deletes the objects that no checkpoint needs, and no others.

use std::path::PathBuf;

use jackdaw_test_support::{Options, requests};

use super::restore::{end_offset, jackdaw, options, restored, wait_restorable};
use super::support::{
    Bucket, EARLIEST, assert_history, fill, listed, tiered_topic, until, wait_local_start, wait_tiered,
};

fn sweeping(bucket: &Bucket) -> Options {
    options(bucket).set("remote.log.sweep.grace.ms", 20)
}

fn objects(bucket: &Bucket, extension: &str) -> Vec<PathBuf> {
    bucket.objects().into_iter().filter(|path| path.extension().is_some_and(|it| it == extension)).collect()
}

fn count_in(bucket: &Bucket, directory: &str) -> usize {
    bucket.objects().iter().filter(|path| path.components().any(|part| part.as_os_str() == directory)).count()
}

#[test]
fn orphans_expired_objects_and_deleted_topics_are_removed() {
    let bucket = Bucket::new();
    let mut broker = sweeping(&bucket).start();
    let client = &mut broker.client();
    // The objects of one commit have no order, so this one is chosen while all of them end within the records that are deleted.
    tiered_topic(client, "orders", 30);
    let segment = objects(&bucket, "segment").remove(0);
    fill(client, "orders", 0, 30..60);
    wait_local_start(client, "orders", 0, 45);
    requests::coordinator(client, "group");

    // What a leader leaves that is deposed between an upload and its commit: an object for a generation that never comes.
    let name = segment.file_name().unwrap().to_str().unwrap().to_owned();
    let mut parts: Vec<String> = name.split('-').map(str::to_owned).collect();
    parts[2] = format!("{:0width$}", 999, width = parts[2].len());
    let orphan = segment.with_file_name(parts.join("-"));
    std::fs::copy(&segment, &orphan).unwrap();
    assert_eq!(requests::commit(client, "group", "orders", 1, ""), 0);
    requests::delete_records(client, "orders", 0, 30);
    until("the expired object to be deleted", || (!segment.exists()).then_some(()));
    assert!(orphan.exists(), "its leader may still commit it");
    assert!(broker.stop().success());
    broker.start_again();
    until("the orphan to be deleted", || (!orphan.exists()).then_some(()));
    until("the superseded objects to be deleted", || {
        let counts =
            (objects(&bucket, "manifest").len(), count_in(&bucket, "checkpoints"), count_in(&bucket, "offsets"));
        (counts == (1, 1, 2)).then_some(())
    });
    let client = &mut broker.client();
    assert_history(client, "orders", 0, 30..60);

    jackdaw(&broker, &["topic", "delete", "orders", "--purge", "--yes"]);
    until("the topic's objects to be deleted", || (count_in(&bucket, "topics") == 0).then_some(()));
}

#[test]
fn the_newest_checkpoint_is_restorable_while_records_expire() {
    let bucket = Bucket::new();
    let mut broker = sweeping(&bucket).start();
    let client = &mut broker.client();
    tiered_topic(client, "orders", 30);
    wait_restorable(&bucket, "the records", |summary| end_offset(summary, "orders") >= Some(15));
    let first = objects(&bucket, "segment").remove(0);
    let mut end = 30;
    until("the sweeper to delete the first object", || {
        fill(client, "orders", 0, end..end + 10);
        end += 10;
        let tiered_end = wait_tiered(client, "orders", 0, end - 15);
        requests::delete_records(client, "orders", 0, tiered_end - 12);
        (!first.exists()).then_some(())
    });
    broker.kill();

    let (new, _dir) = restored(&bucket, options(&bucket), "orders");
    let client = &mut new.client();
    let (start, end) = (listed(client, "orders", 0, EARLIEST).offset, listed(client, "orders", 0, -1).offset);
    assert!(0 < start && start < end, "{start}..{end}");
    assert_history(client, "orders", 0, start..end);
}
