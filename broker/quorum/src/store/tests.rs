#![allow(clippy::disallowed_methods, reason = "tests read the files")]

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use openraft::storage::{RaftLogStorageExt, RaftStateMachine};
use openraft::testing::{blank_ent, log_id};

use super::*;
use crate::disk::Append;
use crate::journal::Directory;
use crate::machine::{Machine, Meta, StateMachine};
use crate::writer::Writer;

fn disk_in(directory: &tempfile::TempDir) -> Arc<dyn Disk> {
    Arc::new(Directory::open(directory.path()).unwrap())
}

struct EmptyMachine;

impl Machine for EmptyMachine {
    fn apply(&mut self, _: At, _: Command) -> Reply {
        Reply::default()
    }

    fn snapshot(&self) -> Box<dyn FnOnce() -> Vec<u8> + Send> {
        Box::new(Vec::new)
    }

    fn restore(&mut self, _: &[u8]) -> std::result::Result<(), String> {
        Ok(())
    }
}

#[tokio::test]
async fn entries_are_purged_only_after_their_snapshot_is_on_the_disk() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(&disk_in(&directory)).unwrap();
    let mut machine = StateMachine::open(disk_in(&directory), EmptyMachine, Arc::default()).unwrap();
    store.purge_only_after_snapshot(machine.snapshot_status());
    store.blocking_append((0..5).map(|index| blank_ent::<TypeConfig>(1, 7, index))).await.unwrap();
    // Like openraft, the test requests the purge before the snapshot is installed.
    let mut purging = store.clone();
    let mut purged = tokio::spawn(async move { purging.purge(log_id(1, 7, 100)).await });
    assert!(tokio::time::timeout(Duration::from_millis(50), &mut purged).await.is_err());
    // After a crash at this point, the node would still have all of its entries.
    let files = std::fs::read(directory.path().join(JOURNAL)).unwrap();
    let killed = tempfile::tempdir().unwrap();
    std::fs::write(killed.path().join(JOURNAL), files).unwrap();
    assert_eq!(Store::open(&disk_in(&killed)).unwrap().purged(), None);
    let meta = Meta { last_log_id: Some(log_id(1, 7, 100)), ..Meta::default() };
    machine.install_snapshot(&meta, Box::default()).await.unwrap();
    purged.await.unwrap().unwrap();
    assert_eq!(store.purged(), Some(log_id(1, 7, 100)));
}

#[tokio::test]
async fn committed_entries_are_never_truncated() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(&disk_in(&directory)).unwrap();
    store.blocking_append((0..5).map(|index| blank_ent::<TypeConfig>(1, 7, index))).await.unwrap();
    store.save_committed(Some(log_id(1, 7, 3))).await.unwrap();
    assert!(store.truncate(log_id(1, 7, 3)).await.is_err());
    store.truncate(log_id(1, 7, 4)).await.unwrap();
    assert_eq!(store.last(), Some(log_id(1, 7, 3)));
    let reversed = (Bound::Included(3), Bound::Excluded(1));
    assert!(store.try_get_log_entries(reversed).await.unwrap().is_empty());
}

#[tokio::test]
async fn a_log_that_lacks_committed_entries_fails_startup() {
    let directory = tempfile::tempdir().unwrap();
    let options = crate::Options::new(1, directory.path(), "c", crate::Voters::AsStored);
    let disk = disk_in(&directory);
    crate::identity::Identities::create(&disk, &options).unwrap();
    let entry = Record::Entry(blank_ent::<TypeConfig>(1, 7, 0));
    Store::open(&disk).unwrap().record_blocking(vec![entry, Record::Committed(Some(log_id(1, 7, 9)))]).unwrap();
    let started = crate::Quorum::start(disk, options, EmptyMachine, Arc::new(crate::NoTransport));
    let error = tokio::time::timeout(Duration::from_secs(20), started).await.unwrap().err().unwrap();
    assert!(error.to_string().contains("entries up to 9 were committed"), "{error}");
}

/// A disk whose writes fail while the flag is set, as if it were full.
struct MockDisk(AtomicBool);

impl Disk for MockDisk {
    fn load(&self, _: &str) -> io::Result<Option<Vec<u8>>> {
        Ok(None)
    }

    fn replace(&self, _: &str, _: &[u8]) -> io::Result<()> {
        if self.0.load(Ordering::SeqCst) { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn append(&self, _: &str, _: u64) -> io::Result<Box<dyn Append>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn run(&self, _: Writer) -> io::Result<Option<JoinHandle<()>>> {
        Ok(None)
    }

    fn name(&self) -> String {
        "small".to_owned()
    }
}

#[tokio::test]
async fn full_disk_is_reported_while_it_blocks_the_installation_of_a_snapshot() {
    let (disk, space) = (Arc::new(MockDisk(AtomicBool::new(true))), Arc::new(DiskSpace::default()));
    let shared: Arc<dyn Disk> = disk.clone();
    let mut machine = StateMachine::open(shared, EmptyMachine, Arc::clone(&space)).unwrap();
    let mut shortage = space.shortage();
    let meta = Meta { last_log_id: Some(log_id(1, 7, 100)), ..Meta::default() };
    let installed = tokio::spawn(async move { machine.install_snapshot(&meta, Box::default()).await });
    let reported = shortage.wait_for(Option::is_some);
    tokio::time::timeout(Duration::from_secs(20), reported).await.unwrap().unwrap();
    disk.0.store(false, Ordering::SeqCst);
    installed.await.unwrap().unwrap();
    assert!(shortage.borrow().is_none());
}

#[tokio::test]
async fn observers_get_no_uncommitted_entries_while_a_new_leaders_snapshot_replaces_the_log() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(&disk_in(&directory)).unwrap();
    store.blocking_append((0..5).map(|index| blank_ent::<TypeConfig>(1, 7, index))).await.unwrap();
    let commands = |term, index| store.commands(At { term: 1, index: 2 }, At { term, index }, u64::MAX);
    assert_eq!(commands(1, 4), Some((Vec::new(), At { term: 1, index: 4 })));
    // A snapshot from term 2 has been applied, but the entries of term 1 are not purged yet.
    assert_eq!(commands(2, 100), None);
    assert_eq!(commands(2, 4), None);
}

#[tokio::test]
async fn the_last_entries_before_a_snapshot_are_kept_by_number_and_by_bytes() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::open(&disk_in(&directory)).unwrap();
    store.blocking_append((0..100).map(|index| blank_ent::<TypeConfig>(1, 7, index))).await.unwrap();
    let each = store.bytes() / 100;
    assert_eq!(store.purgeable_upto(89, 10, u64::MAX), Some(79));
    assert_eq!(store.purgeable_upto(89, 50, each * 5 + each / 2), Some(84));
    assert_eq!(store.purgeable_upto(89, 1_000, u64::MAX), None);
}
