//! Preallocated blocks of active segments: how many there are, and when they are freed.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jackdaw_protocol::records::Codec;
use jackdaw_storage::{Log, LogConfig, Operation};

use crate::support::*;

const MIB: u64 = 1 << 20;

/// Bytes of the blocks beyond the end of the active segment.
fn preallocated(root: &Path) -> u64 {
    let metadata = data_files(&partition_path(root)).pop().unwrap().metadata().unwrap();
    (metadata.blocks() * 512).saturating_sub(metadata.len())
}

/// Appends about 9 MiB, and calls `before` with the number of each batch.
fn fill(log: &Log, before: impl Fn(u64)) {
    let batch = batch_of(Codec::None, &[(NOW, &vec![7; 64 << 10])]);
    for i in 0..144 {
        before(i);
        append(log, &batch).unwrap();
    }
}

#[test]
fn a_slow_log_preallocates_little_whatever_its_size() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    fill(&create(&dir, &LogConfig::default()), |i| dir.set_time(Duration::from_secs(10 * i)));
    assert!(preallocated(temp.path()) <= MIB, "{}", preallocated(temp.path()));
}

#[test]
fn an_idle_log_frees_its_blocks_unless_its_topic_sets_preallocate() {
    for preallocate in [false, true] {
        let (temp, config) = (fast_temp(), LogConfig { preallocate, segment_bytes: 20 << 20, ..LogConfig::default() });
        let dir = open(temp.path(), &config);
        let log = create(&dir, &config);
        fill(&log, |_| {});
        for (second, keeps) in [(10, true), (60, preallocate)] {
            dir.set_time(Duration::from_secs(second));
            dir.let_go_of_idle_files();
            assert_eq!(preallocated(temp.path()) > 4 * MIB, keeps, "after {second} s");
        }
        append(&log, &batch(&["more"])).unwrap();
        assert_eq!(read_all(&log).len(), 145);
    }
}

#[test]
fn a_full_disk_frees_the_blocks_of_active_logs() {
    let (temp, is_full) = (fast_temp(), Arc::new(AtomicBool::new(false)));
    let fails = is_full.clone();
    let disk = move |operation: Operation, _: &Path| -> io::Result<()> {
        let is_rejected = operation == Operation::Create && fails.load(Ordering::SeqCst);
        if is_rejected { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    };
    let dir = open_with(temp.path(), &LogConfig::default(), |options| options.faults = Some(Arc::new(disk)));
    let log = create(&dir, &LogConfig::default());
    fill(&log, |_| {});
    assert!(dir.probe_space() && preallocated(temp.path()) > 4 * MIB);
    is_full.store(true, Ordering::SeqCst);
    assert!(dir.create("other", uuid::Uuid::nil(), 0, LogConfig::default()).is_err() && dir.is_full());
    dir.probe_space();
    assert!(preallocated(temp.path()) < MIB);
    assert_eq!(read_all(&log).len(), 144);
}
