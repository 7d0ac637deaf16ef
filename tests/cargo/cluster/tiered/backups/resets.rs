//! A group that is reset after the restore point repeats that input after a restore, even if it has caught up since.

use std::time::UNIX_EPOCH;

use jackdaw_test_support::Cluster;
use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::producer::{Producer, Protocol};

use super::restore_points::{commit, objects_in, offset, start_with_group, wait_offset, wait_uploaded};
use super::*;
use crate::tiered::restore::{committed, jackdaw};

const OFFSETS: &str = "__consumer_offsets";
const CHECKPOINTS: &str = "remote.log.checkpoint.interval.ms";
const EAGER_COMPACTION: &[(&str, &str)] = &[("internal.segment.bytes", "1024"), ("min.cleanable.dirty.ratio", "0")];
const WAS_RESET: &str = "resume at their lowest commit: counter";
const IS_UNKNOWN: &str = "does not show whether these groups were reset";

fn options(bucket: &Bucket) -> Options {
    super::options(bucket).set("offsets.topic.num.partitions", 1)
}

/// The group is at offset 4, and an open transaction holds the restore point.
fn start(bucket: &Bucket) -> (Broker, Client, Table) {
    let (broker, mut client, mut table) = start_with_group(bucket, options(bucket));
    table.write(&mut client, "count", Some("lost"), Some(7));
    (broker, client, table)
}

fn restart(broker: &mut Broker, options: Options) -> Client {
    broker.stop();
    broker.start_again_with(options);
    let mut client = broker.client();
    wait_loaded(&mut client);
    client
}

fn wait_loaded(coordinator: &mut Client) {
    until("the coordinator", || (requests::commit(coordinator, "other", TABLE, 0, "") == 0).then_some(()));
}

/// Runs `commits` while nothing is uploaded, and then uploads offset 9.
fn between_copies(bucket: &Bucket, broker: &mut Broker, commits: impl FnOnce(&Broker, &mut Client)) {
    let mut client = restart(broker, options(bucket).set(CHECKPOINTS, 600_000));
    commits(broker, &mut client);
    assert_eq!(requests::commit(&mut client, "counter", TABLE, 9, "latest"), 0);
    restart(broker, options(bucket));
    wait_uploaded(bucket, 9);
}

/// Resets the group to offset 1, and fills several small segments while it catches up.
fn replay(coordinator: &mut Client) {
    assert_eq!(requests::commit(coordinator, "counter", TABLE, 1, "reset"), 0);
    for _ in 0..30 {
        assert_eq!(requests::commit(coordinator, "counter", TABLE, 4, ""), 0);
    }
}

fn is_compacted(cluster: &Cluster, node: i32, topic: &str) -> bool {
    std::fs::read_to_string(cluster.data_dir(node).join("cleaner-offset-checkpoint"))
        .is_ok_and(|text| text.contains(topic))
}

#[track_caller]
fn assert_restorable(bucket: &Bucket, expected: i64, note: &str) {
    let summary = wait_restorable(bucket, "anything", |_| true);
    let notes = summary["notes"].to_string();
    assert_eq!(offset(&summary), Some(expected), "{notes}");
    assert!(notes.contains(note) && notes.contains(IS_UNKNOWN) == (note == IS_UNKNOWN), "{notes}");
}

#[test]
fn a_reset_between_two_copies_is_restored_with_its_metadata() {
    let bucket = Bucket::new();
    let (mut old, ..) = start(&bucket);
    between_copies(&bucket, &mut old, |_, client| replay(client));
    old.kill();
    assert_restorable(&bucket, 1, WAS_RESET);
    let (new, _dir) = restored(&bucket, options(&bucket), TABLE);
    assert_eq!(committed(&mut new.client(), "counter"), [(TABLE.to_owned(), 1, "reset".to_owned())]);
}

#[test]
fn a_reset_outlives_its_copy_and_ends_with_the_restore_point() {
    let bucket = Bucket::new();
    let (_broker, mut client, mut table) = start(&bucket);
    let kept = objects_in(&bucket, "/offsets/");
    commit(&bucket, &mut client, 1);
    let swept = objects_in(&bucket, "/offsets/");
    commit(&bucket, &mut client, 9);
    swept.iter().filter(|path| !kept.contains(path)).for_each(|path| std::fs::remove_file(path).unwrap());
    assert_restorable(&bucket, 1, WAS_RESET);
    table.end(&mut client, 7, true);
    wait_offset(&bucket, 9);
}

#[test]
fn a_reset_before_the_restore_point_applies_if_the_copies_since_then_are_swept() {
    let bucket = Bucket::new();
    let (_broker, mut client, mut table) = start_with_group(&bucket, options(&bucket));
    let kept = objects_in(&bucket, "/offsets/");
    commit(&bucket, &mut client, 1);
    wait_offset(&bucket, 1);
    let swept = objects_in(&bucket, "/offsets/");
    table.write(&mut client, "count", Some("lost"), Some(7));
    commit(&bucket, &mut client, 9);
    swept.iter().filter(|path| !kept.contains(path)).for_each(|path| std::fs::remove_file(path).unwrap());
    assert_restorable(&bucket, 1, "the commits of counter");
}

#[test]
fn leader_epochs_without_commits_reset_no_group() {
    let bucket = Bucket::new();
    let (mut broker, mut client, mut table) = start_with_group(&bucket, options(&bucket));
    commit(&bucket, &mut client, 9);
    wait_offset(&bucket, 9);
    table.write(&mut client, "count", Some("lost"), Some(7));
    let copies =
        || objects_in(&bucket, "/offsets/").iter().filter(|path| !path.to_str().unwrap().contains('#')).count();
    for _ in 0..2 {
        broker.stop();
        let before = copies();
        broker.start_again();
        until("another copy", || (copies() > before).then_some(()));
    }
    assert_restorable(&bucket, 9, "");
}

#[test]
fn a_note_names_all_its_groups() {
    let bucket = Bucket::new();
    let (_broker, mut client, _) = start(&bucket);
    for index in 10..22 {
        assert_eq!(requests::commit(&mut client, &format!("new-{index}"), TABLE, 1, ""), 0);
    }
    commit(&bucket, &mut client, 9);
    assert_restorable(&bucket, 4, "new-20, new-21. To avoid that");
}

#[test]
fn a_commit_of_no_offset_is_restored_at_the_log_start_offset() {
    let bucket = Bucket::new();
    let (_broker, mut client, _) = start(&bucket);
    requests::delete_records(&mut client, TABLE, 0, 2);
    wait_restorable(&bucket, "the trim", |it| it["topics"][0]["partitions"][0]["log_start_offset"] == 2);
    commit(&bucket, &mut client, -1);
    assert_restorable(&bucket, 2, "from the log start offset: counter");
}

#[test]
fn a_group_that_is_deleted_and_catches_up_reads_from_the_log_start_offset() {
    let bucket = Bucket::new();
    let (mut old, ..) = start(&bucket);
    between_copies(&bucket, &mut old, |broker, _| drop(jackdaw(broker, &["group", "delete", "counter", "--yes"])));
    old.kill();
    assert_restorable(&bucket, 0, "from the log start offset: counter");
    let (new, _dir) = restored(&bucket, options(&bucket), TABLE);
    assert_eq!(committed(&mut new.client(), "counter"), [(TABLE.to_owned(), 0, String::new())]);
}

#[test]
fn a_reset_in_a_transaction_counts_from_its_commit_marker() {
    let bucket = Bucket::new();
    let (mut broker, mut client, mut table) = start_with_group(&bucket, options(&bucket));
    let producers = [("committed", 2), ("aborted", 1)].map(|(id, next)| {
        let producer = Producer::begin(&mut client, id, Protocol::Old, 600_000);
        assert_eq!(producer.commit_offset(&mut client, "counter", TABLE, next), 0);
        (producer, id == "committed")
    });
    wait_loaded(&mut client);
    wait_restorable(&bucket, "the open transactions", |it| it["groups"][1].is_object());
    let copied_ms = UNIX_EPOCH.elapsed().unwrap().as_millis() as i64;
    wait_restorable(&bucket, "a later restore point", |it| it["restore_point_ms"].as_i64() > Some(copied_ms));
    table.write(&mut client, "count", Some("lost"), Some(7));
    between_copies(&bucket, &mut broker, |_, client| {
        for (mut producer, commits) in producers {
            until("the transaction's end", || (producer.end(client, commits) == 0).then_some(()));
        }
        until("the marker", || (committed(client, "counter")[0].1 == 2).then_some(()));
    });
    assert_restorable(&bucket, 2, WAS_RESET);
}

#[test]
fn no_replica_compacts_a_reset_until_the_next_coordinator_has_copied_it() {
    let (bucket, mut table) = (Bucket::new(), Table::default());
    let mut cluster = leaders::start(bucket.cluster(3));
    cluster.create_topic(TABLE, 1, 3, COMPACTED);
    let (_, mut client) = leaders::leader_other_than(&cluster, 0);
    for key in 0..10 {
        table.put(&mut client, &key.to_string());
    }
    cluster.jackdaw(&["consume", TABLE, "--group", "counter", "--from-beginning", "-n", "4"]);
    wait_offset(&bucket, 4);
    table.write(&mut client, "count", Some("lost"), Some(7));

    // Directories with their names fail the next uploads of this leader epoch.
    let latest = objects_in(&bucket, "/offsets/").pop().unwrap();
    let (prefix, _) = latest.to_str().unwrap().rsplit_once('-').unwrap();
    (0..100).for_each(|end| drop(std::fs::create_dir(format!("{prefix}-{end}"))));
    let first = cluster.leader(OFFSETS, 0);
    requests::alter_topic(&mut cluster.client(first), OFFSETS, EAGER_COMPACTION);
    replay(&mut cluster.client(first));
    assert_eq!(requests::commit(&mut cluster.client(first), "counter", TABLE, 9, ""), 0);
    // The cleaners have run since.
    cluster.create_topic("witness", 1, 3, COMPACTED);
    cluster.wait_for("compaction", |cluster| {
        cluster.produce("witness", 0, &Batch::of(["x".repeat(400)]).key("key"));
        (1..=3).all(|id| is_compacted(cluster, id, "witness")).then_some(())
    });
    assert!((1..=3).all(|id| !is_compacted(&cluster, id, OFFSETS)));

    cluster.stop(first);
    let others = Vec::from_iter((1..=3).filter(|id| *id != first));
    wait_uploaded(&bucket, 9);
    assert_restorable(&bucket, 1, WAS_RESET);
    cluster.wait_for("compaction", |cluster| others.iter().all(|id| is_compacted(cluster, *id, OFFSETS)).then_some(()));
}

#[test]
fn commits_that_were_compacted_before_their_copy_are_reported() {
    let bucket = Bucket::new();
    let (mut broker, _, mut table) = start(&bucket);
    let client = &mut restart(&mut broker, options(&bucket).set("remote.log.storage.url", ""));
    requests::alter_topic(client, OFFSETS, EAGER_COMPACTION);
    replay(client);
    until("compaction", || {
        let values = requests::read_all(client, OFFSETS, 0).into_iter().filter_map(|record| record.value);
        values.into_iter().all(|value| value.windows(5).all(|text| text != b"reset")).then_some(())
    });
    let client = &mut restart(&mut broker, options(&bucket));
    commit(&bucket, client, 9);
    assert_restorable(&bucket, 4, IS_UNKNOWN);
    table.end(client, 7, true);
    wait_offset(&bucket, 9);
}

#[test]
fn a_corrupt_copy_is_superseded_and_reported() {
    let bucket = Bucket::new();
    let (_broker, mut client, _) = start(&bucket);
    let intact = objects_in(&bucket, "/offsets/");
    commit(&bucket, &mut client, 1);
    let newest = objects_in(&bucket, "/offsets/").into_iter().find(|path| !intact.contains(path)).unwrap();
    std::fs::write(newest, "corrupt").unwrap();
    commit(&bucket, &mut client, 9);
    assert_restorable(&bucket, 4, IS_UNKNOWN);
}
