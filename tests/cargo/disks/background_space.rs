//! Preallocation and compaction leave the last free space to producers.

use std::fs;
use std::path::PathBuf;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::scrape::Scrape;
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Broker, Client, Options, requests};

const MIB: u64 = 1 << 20;

fn start(volume: &Volume) -> Broker {
    let options = Options::new().data_dir(&volume.path().join("data")).set("log.write.caching", true);
    options.set("log.cleaner.backoff.ms", 100).set("metrics.listener", "127.0.0.1:0").start()
}

/// The capacity and the free bytes.
fn space(volume: &Volume) -> (u64, u64) {
    let space = rustix::fs::statvfs(volume.path()).unwrap();
    (space.f_blocks * space.f_frsize, space.f_bavail * space.f_frsize)
}

/// Fills the disk with a file, except for `free` bytes.
fn leave_free(volume: &Volume, free: u64) -> PathBuf {
    let ballast = volume.path().join("ballast");
    let len = space(volume).1 - free;
    rustix::fs::fallocate(fs::File::create(&ballast).unwrap(), rustix::fs::FallocateFlags::empty(), 0, len).unwrap();
    ballast
}

/// Writes equal parts of `bytes` to the partitions of a new topic. Every write must succeed.
fn fill(client: &mut Client, topic: &str, partitions: i32, bytes: u64) {
    let batch = Batch::of(["x".repeat(65_000)]).bytes();
    requests::create_topic(client, topic, partitions);
    for (written, partition) in (0..bytes).step_by(batch.len()).zip((0..partitions).cycle()) {
        let code = requests::produce_bytes(client, topic, partition, batch.clone()).error_code;
        assert_eq!(code, 0, "after {written} of {bytes} bytes");
    }
}

fn uncleanable(broker: &Broker) -> usize {
    Scrape::of(&broker.said()).count("jackdaw_cleaner_uncleanable_partitions")
}

/// Writes a record of 500 kB for each key to a topic with segments of 8 MiB, which is not compacted yet.
fn write_keys(client: &mut Client, topic: &str, keys: impl Iterator<Item = usize>) {
    requests::create_topic_with(client, topic, 1, &[("segment.bytes", "8388608")]);
    for key in keys {
        requests::produce(client, topic, 0, &Batch::of(["x".repeat(500_000)]).key(&key.to_string()));
    }
}

fn assert_was_never_full(broker: &Broker) {
    assert!(!broker.said().contains("log directory is full"), "{}", broker.said());
}

#[test]
fn preallocation_lets_the_logs_take_nearly_all_of_the_free_space() {
    let volume = Volume::new(FileSystem::Ext4, 128);
    let broker = start(&volume);
    leave_free(&volume, 48 * MIB);
    fill(&mut broker.client(), "orders", 16, 44 * MIB);
    assert_was_never_full(&broker);
}

#[test]
fn preallocated_blocks_evict_no_deleted_topic() {
    let volume = Volume::new(FileSystem::Ext4, 128);
    let broker = start(&volume);
    let client = &mut broker.client();
    let entries = |topic: &str| {
        let names = fs::read_dir(broker.data_dir()).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.starts_with(topic) && name.ends_with("-discarded")).count()
    };
    fill(client, "old", 1, 4 * MIB);
    requests::delete_topic(client, "old");
    broker.wait_for("the deletion", || entries("old") == 1);
    // The logs end 1 MiB below the limit, and their preallocated blocks above it.
    leave_free(&volume, space(&volume).0 / 5 + 21 * MIB);
    fill(client, "orders", 16, 20 * MIB);
    // The task that erases a purged topic also applies the limits, so it has done so between these two.
    for topic in ["first", "second"] {
        fill(client, topic, 1, 1);
        requests::delete_topic(client, topic);
        broker.wait_for("the deletion", || entries(topic) == 1);
        crate::deleted_topics::run(&broker, &format!("topic purge {topic} --yes"), 0);
        broker.wait_for("the purge", || entries(topic) == 0);
    }
    crate::deleted_topics::run(&broker, "topic undelete old", 0);
}

#[test]
fn a_compaction_whose_copy_does_not_fit_is_reported_and_retried_and_fails_no_write() {
    let volume = Volume::new(FileSystem::Ext4, 128);
    let broker = start(&volume);
    let client = &mut broker.client();
    write_keys(client, "distinct", [0].into_iter().chain(0..17));
    write_keys(client, "repeated", [0; 18].into_iter());
    let ballast = leave_free(&volume, 5 * MIB);
    requests::alter_topic(client, "distinct", &[("cleanup.policy", "compact")]);
    broker.wait_for("the failure", || uncleanable(&broker) == 1 || broker.said().contains("log directory is full"));
    assert_was_never_full(&broker);

    // This segment is as large, but its copy is small.
    requests::alter_topic(client, "repeated", &[("cleanup.policy", "compact")]);
    broker.wait_for_log("log compacted");
    assert_eq!(requests::read_all(client, "repeated", 0).len(), 3);

    fs::remove_file(ballast).unwrap();
    broker.wait_for("the retry", || uncleanable(&broker) == 0);
    assert_eq!(requests::read_all(client, "distinct", 0).len(), 17);
    assert_was_never_full(&broker);
}

#[test]
fn replaced_segments_do_not_wait_for_their_delay_if_compaction_needs_their_space() {
    let volume = Volume::new(FileSystem::Ext4, 128);
    let broker = start(&volume);
    let client = &mut broker.client();
    // Each of four full segments loses one of its 16 records.
    write_keys(client, "table", (0..65).map(|number| number + usize::from(number % 16 == 0)));
    leave_free(&volume, 14 * MIB);
    requests::alter_topic(client, "table", &[("cleanup.policy", "compact")]);
    broker.wait_for("the compaction", || ["log compacted", "is full"].iter().any(|it| broker.said().contains(it)));
    assert_was_never_full(&broker);
    assert_eq!(requests::read_all(client, "table", 0).len(), 61);
}
