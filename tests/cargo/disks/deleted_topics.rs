//! Deleted topics stay while their disk has space, and are evicted when blocks or inodes run short. So do the records of a shortened retention.

use std::fs;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::volume::{FileSystem, Volume};
use jackdaw_test_support::{Broker, Options, broker, commands, requests};

fn start(volume: &Volume) -> Broker {
    let options = Options::new().data_dir(&volume.path().join("data"));
    options.set("log.segment.bytes", 1 << 20).set("log.segment.delete.delay.ms", 0).start()
}

/// What a command prints to standard error.
pub(crate) fn run(broker: &Broker, line: &str, code: i32) -> String {
    let mut command = Command::new(broker::binary());
    commands::run(command.args(line.split(' ')).args(["-b", &broker.address().to_string()]), "").expect(code).err
}

/// The number of directories that a deleted topic has left.
fn entries(broker: &Broker, topic: &str) -> usize {
    let names = fs::read_dir(broker.data_dir()).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.starts_with(topic) && name.ends_with("-discarded")).count()
}

#[test]
fn a_large_topic_is_kept_whole_until_its_disk_is_80_percent_full() {
    let volume = Volume::new(FileSystem::Ext4, 128);
    let broker = start(&volume);
    let (mut client, batch) = (broker.client(), Batch::of(["x".repeat(500_000)]));
    for (topic, batches) in [("large", 80), ("small", 1), ("purged", 1)] {
        requests::create_topic(&mut client, topic, 1);
        (0..batches).for_each(|_| _ = requests::produce(&mut client, topic, 0, &batch));
    }
    assert!(!run(&broker, "topic delete large small purged --yes", 0).contains("80 %"));
    // The task that erases a purged topic applies the limits too, so it has done so between these two.
    requests::create_topic(&mut client, "probe", 1);
    for (line, topic) in [("topic purge purged --yes", "purged"), ("topic delete probe --purge --yes", "probe")] {
        run(&broker, line, 0);
        broker.wait_for("the purge", || entries(&broker, topic) == 0);
    }
    run(&broker, "topic undelete large", 0);

    let usable_percent = || {
        let space = rustix::fs::statvfs(volume.path()).unwrap();
        space.f_bavail * 100 / space.f_blocks
    };
    run(&broker, "topic undelete small", 0);
    let space = rustix::fs::statvfs(volume.path()).unwrap();
    let ballast = (space.f_bavail - space.f_blocks / 10) * space.f_frsize;
    fs::write(volume.path().join("ballast"), vec![7; usize::try_from(ballast).unwrap()]).unwrap();
    assert!(run(&broker, "topic delete large small --yes", 0).contains("over 80 % full"));
    broker.wait_for("the eviction", || usable_percent() >= 19);
    assert!(run(&broker, "topic undelete large", 1).contains("lacks offsets 0 to"));
    run(&broker, "topic undelete small", 0);
    assert!(usable_percent() < 25, "more was evicted than the rule requires");
}

#[test]
fn the_oldest_deleted_topics_release_their_inodes() {
    let volume = Volume::new(FileSystem::Ext4, 32);
    let broker = start(&volume);
    for topic in ["first", "second"] {
        requests::create_topic(&mut broker.client(), topic, 50);
        requests::delete_topic(&mut broker.client(), topic);
    }
    assert_eq!(entries(&broker, "first"), 50);
    let space = rustix::fs::statvfs(volume.path()).unwrap();
    for file in 0..space.f_favail - space.f_files / 20 {
        fs::write(volume.path().join(file.to_string()), "").unwrap();
    }
    broker.wait_for("the eviction", || entries(&broker, "first") == 0 && entries(&broker, "second") < 50);
    assert!(entries(&broker, "second") > 0, "1 % of the inodes stays");
}

#[test]
fn a_shorter_retention_relieves_a_disk_that_is_over_80_percent_full_at_once() {
    let volume = Volume::new(FileSystem::Ext4, 64);
    let options = Options::new().data_dir(&volume.path().join("data")).set("log.retention.check.interval.ms", 10);
    let broker = options.set("log.journal.max.bytes", 0).start();
    let client = &mut broker.client();
    requests::create_topic(client, "orders", 1);
    requests::produce(client, "orders", 0, &Batch::of(["order"]));
    let space = rustix::fs::statvfs(volume.path()).unwrap();
    let filler_bytes = (space.f_bavail - space.f_blocks / 8) * space.f_frsize;
    fs::write(volume.path().join("filler"), vec![1; filler_bytes.try_into().unwrap()]).unwrap();

    requests::alter_topic(client, "orders", &[("retention.ms", "1")]);
    broker.wait_for("retention", || requests::list_offset(client, "orders", 0, -2) == 1);
    broker.wait_for_log("the disk is over 80 % full");
    assert_eq!(entries(&broker, "orders"), 0);
}
