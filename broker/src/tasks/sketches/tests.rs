#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{Append, AppendOptions, LogConfig, LogDirOptions, Operation, Origin};
use parking_lot::Mutex;
use uuid::Uuid;

use super::*;

/// A directory with one sealed segment. `on_sketch` runs before its sketch is written.
fn dir_with_segment(path: &Path, on_sketch: impl Fn() + Send + Sync + 'static) -> Arc<LogDir> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(0, Some(b"key"), Some(b"value"), &[]);
    let batch = Batch::check(builder.build()).unwrap();
    let config = LogConfig { segment_bytes: batch.size_in_bytes() as u32, ..LogConfig::default() };
    let disk = move |operation: Operation, path: &Path| -> std::io::Result<()> {
        if operation == Operation::Write && path.extension().is_some_and(|extension| extension == "keys") {
            on_sketch();
        }
        Ok(())
    };
    let options = LogDirOptions { faults: Some(Arc::new(disk)), ..LogDirOptions::new(1) };
    let dir = LogDir::open(path, options, &|_| config.clone(), &|_| {}).unwrap();
    let append = Append { batch: &batch, leader_epoch: 0, origin: Origin::Client };
    let log = dir.create("orders", Uuid::nil(), 0, config).unwrap();
    log.append(&[append.clone(), append], AppendOptions::default(), 0, &mut Vec::new());
    log.flush().unwrap();
    log.distinct_keys(0).unwrap();
    Arc::new(dir)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_directory_does_not_delay_the_sketches_of_another() {
    let temp = tempfile::tempdir().unwrap();
    let (_resume_on_drop, stalled) = mpsc::channel::<()>();
    let stalled = Mutex::new(stalled);
    let built = Arc::new(tokio::sync::Notify::new());
    let notifier = built.clone();
    let dirs = [
        dir_with_segment(&temp.path().join("a"), move || assert!(stalled.lock().recv().is_err())),
        dir_with_segment(&temp.path().join("b"), move || notifier.notify_one()),
    ];
    tokio::select! {
        () = run_in(&dirs, || tokio::time::sleep(Duration::from_millis(10))) => unreachable!(),
        result = tokio::time::timeout(Duration::from_secs(60), built.notified()) => result.unwrap(),
    }
}
