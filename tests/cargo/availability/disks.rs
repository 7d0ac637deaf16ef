//! Disks are replaced, fill up or hang.

use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::Path;
use std::process::Command;

use jackdaw_test_support::batch::Batch;
use jackdaw_test_support::volume::{FileSystem, Volume};
use tempfile::TempDir;

use crate::setup::Setup;
use crate::topic::Topic;
use crate::verdict::Alarms;

pub(crate) const FULL: Alarms =
    Alarms { findings: &[], errors: &["log directory is full", "no disk space", "cannot append the records fetched"] };

/// Brokers 2 to 4, which have no vote to lose with their disks.
fn brokers_without_votes() -> Setup {
    Setup::dedicated_controllers(1).only_topics(Topic::is_replicated)
}

#[test]
fn broker_disk_replaced() {
    let mut run = brokers_without_votes().start();
    run.kill(&[4]);
    run.cluster.wipe(4);
    run.finish();
}

#[test]
fn one_of_two_disks_replaced() {
    let disks = [(); 2].map(|()| TempDir::new().unwrap());
    let mut run = brokers_without_votes().disks(4, &[disks[0].path(), disks[1].path()]).start();
    run.kill(&[4]);
    std::fs::remove_dir_all(disks[1].path().join("data")).unwrap();
    run.finish_with(&Alarms {
        findings: &["absent-log-directory"],
        errors: &["not in any available log dir", "log directories are missing"],
    });
}

/// Writes need no operator. Only the node's return does, with `remove-voter` and `add-voter`.
#[test]
fn voter_disk_replaced() {
    let mut run = Setup::brokers(3).only_topics(Topic::is_replicated).start();
    run.kill(&[3]);
    run.expect_writes_without(&[3]);
    run.cluster.replace_disk(3);
    run.finish();
}

#[test]
fn disk_replaced_and_another_broker_killed() {
    let mut run = brokers_without_votes().start();
    run.kill(&[4]);
    run.cluster.wipe(4);
    run.expect_writes_without(&[4]);
    run.kill(&[3]);
    run.restore(&[3]);
    run.finish();
}

#[test]
fn all_killed_one_disk_lost() {
    let mut run = brokers_without_votes().start();
    run.kill(&[1, 2, 3, 4]);
    run.cluster.wipe(4);
    run.restore(&[1, 2, 3]);
    run.finish();
}

#[test]
fn one_disk_full() {
    let volume = Volume::new(FileSystem::Ext4, 128);
    let mut run = Setup::brokers(4).fast_balancer().disks(1, &[volume.path()]).start();
    let filler = volume.path().join("filler");
    run.traffic.busy_during(|| {
        run.wait_until("a rejected append", |run| {
            fill(&filler);
            run.cluster.said(1).contains("log directory is full")
        });
    });
    // For longer than the balancer's timeouts.
    for _ in 0..5 {
        fill(&filler);
        run.expect_writes_without(&[1]);
    }
    std::fs::remove_file(filler).unwrap();
    run.finish_with(&FULL);
}

pub(crate) fn fill(path: &Path) {
    let mut file = File::options().create(true).append(true).open(path).unwrap();
    let error = std::iter::repeat_with(|| file.write_all(&[0; 4096])).find_map(Result::err).unwrap();
    assert_eq!(error.kind(), ErrorKind::StorageFull);
}

/// Only an operator can free space, so the outage counts from the deletion.
#[test]
fn all_disks_full() {
    let volumes = [(); 3].map(|()| Volume::new(FileSystem::Ext4, 64));
    let mut run = (1..).zip(&volumes).fold(Setup::brokers(3), |setup, (id, it)| setup.disks(id, &[it.path()])).start();
    run.cluster.create_topic("large", 1, 3, &[]);
    let batch = Batch::of([vec![b'x'; 1_000_000]]);
    run.cluster.wait_for("three full disks", |cluster| {
        cluster.try_produce("large", 0, -1, &batch);
        (1..=3).all(|id| cluster.said(id).contains("log directory is full")).then_some(())
    });
    run.expect_diagnosis(&[1, 2, 3]);
    run.measure_from_now();
    run.cluster.jackdaw(&["topic", "delete", "large", "--yes"]);
    run.finish_with(&FULL);
}

/// Blocks all writes to a volume until it is dropped.
pub(crate) struct Hang<'a>(&'a Volume);

impl<'a> Hang<'a> {
    pub(crate) fn new(volume: &'a Volume) -> Self {
        assert!(Command::new("fsfreeze").arg("--freeze").arg(volume.path()).status().unwrap().success());
        Hang(volume)
    }
}

impl Drop for Hang<'_> {
    fn drop(&mut self) {
        let _ = Command::new("fsfreeze").arg("--unfreeze").arg(self.0.path()).status();
    }
}

/// With default settings, the partitions with three replicas continue long before the directory is offline.
#[test]
fn one_disk_hangs_briefly() {
    let volume = Volume::new(FileSystem::Ext4, 512);
    let mut run = Setup::brokers(3).only_topics(|it| it.replicas == 3).disks(3, &[volume.path()]).start();
    let hang = Hang::new(&volume);
    run.expect_writes_without(&[3]);
    drop(hang);
    run.finish_with(&Alarms { findings: &["degraded-log-directory"], errors: &[] });
}

/// Partitions with two replicas wait a few heartbeats longer than `log.dir.io.timeout.ms`, whose default of 30 s exceeds the target.
#[test]
fn one_disk_hangs() {
    let volume = Volume::new(FileSystem::Ext4, 512);
    let mut run = Setup::brokers(3)
        .set("log.dir.io.timeout.ms", "2000")
        .set("broker.heartbeat.interval.ms", "1000")
        .disks(3, &[volume.path()])
        .start();
    let hang = Hang::new(&volume);
    run.expect_writes_without(&[3]);
    drop(hang);
    run.finish_with(&Alarms { findings: &["degraded-log-directory"], errors: &["a disk operation hangs"] });
}
