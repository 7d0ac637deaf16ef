#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_broker_core::clock::Clock;
use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Buffering, LogConfig, LogDir, LogDirOptions, Operation};

use super::*;
use crate::testing::{self, TestBroker, until};

/// A replica with one unsynced record, in a log directory of its own whose segment syncs wait while `is_stalled` is set.
fn unsynced_replica(like: &Partition, is_stalled: Arc<AtomicBool>) -> (tempfile::TempDir, Arc<Partition>) {
    let temp = tempfile::tempdir().unwrap();
    let mut options = LogDirOptions::new(1);
    options.faults = Some(Arc::new(move |operation: Operation, path: &Path| {
        let is_segment_sync = operation == Operation::Sync && path.extension().is_some_and(|end| end == "log");
        while is_segment_sync && is_stalled.load(Ordering::SeqCst) {
            std::thread::sleep(Duration::from_millis(1));
        }
        Ok(())
    }));
    let dir = Arc::new(LogDir::open(temp.path(), options, &|_| LogConfig::default(), &|_| {}).unwrap());
    let log = dir.create("t", like.topic_id(), 0, LogConfig::default()).unwrap();
    let mut records = BatchBuilder::new(Codec::None);
    records.push(1, None, Some(b"x"), &[]);
    log.append_as_follower(0, &[Batch::check(records.build()).unwrap()], Buffering::Off, 1).unwrap();
    let handle = testing::dir_handle(dir, Arc::new(Clock::new()));
    (temp, Partition::new(like.topic().clone(), like.topic_id(), 0, log, like.topic_config(), handle, Arc::default()))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_log_directory_does_not_delay_the_sync_of_another() {
    let broker = TestBroker::start(&[]).await;
    broker.create("t", 1, &[]);
    let like = broker.broker().topics.partition("t", 0).unwrap();
    let is_stalled = Arc::new(AtomicBool::new(true));
    let (_first, slow) = unsynced_replica(&like, is_stalled.clone());
    let (_second, fast) = unsynced_replica(&like, Arc::default());
    let both = [slow.clone(), fast.clone()];
    let syncing = tokio::spawn(async move { sync_replicas(&both, Duration::from_secs(600)).await });
    until("the second directory is synced", || fast.log().durable_offset() == 1).await;
    assert!(!syncing.is_finished());
    is_stalled.store(false, Ordering::SeqCst);
    assert!(syncing.await.unwrap().is_empty());
    assert_eq!(slow.log().durable_offset(), 1);
    [slow, fast].iter().for_each(|partition| partition.dir_handle().stop());
}
