//! The checkpointer keeps the work of a recovery small, and a recovery that uses its snapshots finds what a full scan finds.

use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use jackdaw_protocol::records::{Batch, Codec};
use jackdaw_storage::{Append, AppendOptions, Log, LogConfig, LogDir, LogDirOptions, Origin};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::support::*;

const SNAPSHOT: &str = "recovery-snapshot.tmp";
const MIB: u64 = 1 << 20;

/// Appends so many MiB in batches of 64 KiB, with rising timestamps.
fn fill(log: &Log, mib: u64, leader_epoch: i32) {
    for _ in 0..mib * 16 {
        let batch = batch_of(Codec::None, &[(NOW + log.log_end_offset(), &vec![7; 64 << 10])]);
        append_all(log, &[batch], leader_epoch, NOW).pop().unwrap().unwrap();
    }
}

fn end_transaction(log: &Log, marker: &Batch) {
    let (leader_epoch, mut results) = (log.latest_epoch().unwrap_or(0), Vec::new());
    log.append(
        &[Append { batch: marker, leader_epoch, origin: Origin::Coordinator }],
        AppendOptions::default(),
        NOW,
        &mut results,
    );
    results.pop().unwrap().unwrap();
}

/// What the broker does over a few seconds.
fn write_back(dir: &LogDir, log: &Log) {
    log.set_high_watermark(log.log_end_offset());
    let _ = dir.run_checkpointer().and_then(|_| dir.checkpoint()).and_then(|()| dir.run_checkpointer());
}

/// The directory, and the bytes that its recovery has scanned.
fn recover(path: &Path) -> (LogDir, u64) {
    let scanned = AtomicU64::new(0);
    let dir = LogDir::open(path, LogDirOptions::new(1), &|_| LogConfig::default(), &|progress| {
        scanned.fetch_add(progress.log.map_or(0, |log| log.checked_bytes), Ordering::Relaxed);
    });
    (dir.unwrap(), scanned.into_inner())
}

/// Everything that a recovery rebuilds.
fn state(log: &Log) -> String {
    let end = log.log_end_offset();
    let by_time: Vec<_> = (0..end).step_by(7).map(|at| log.offset_for_timestamp(NOW + at).unwrap()).collect();
    let by_offset: Vec<_> = (0..end).step_by(7).map(|at| log.read(at, 1, true, end).unwrap().first_offset).collect();
    let mut producers: Vec<_> = log.producers().iter().map(|it| format!("{it:?}")).collect();
    producers.sort();
    let transactions = (log.aborted_transactions(0, end).unwrap(), log.first_unstable_offset());
    format!("{end} {:?} {by_time:?} {by_offset:?} {producers:?} {transactions:?}", log.latest_epoch())
}

/// Returns the bytes that were scanned with the snapshot.
fn assert_same_as_a_full_scan(path: &Path) -> u64 {
    let (dir, scanned) = recover(path);
    let with_snapshot = state(&only_log(&dir));
    drop(dir);
    let _ = fs::remove_file(partition_path(path).join(SNAPSHOT));
    assert_eq!(with_snapshot, state(&only_log(&recover(path).0)));
    scanned
}

/// A log of 6 MiB with a snapshot at its end, an aborted transaction and an open one.
fn with_snapshot(path: &Path) -> (LogDir, Arc<Log>) {
    let dir = open(path, &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    append(&log, &transactional(8, 0, 0, &["aborted"])).unwrap();
    end_transaction(&log, &marker(8, 0, false));
    append(&log, &transactional(9, 0, 0, &["open"])).unwrap();
    append(&log, &sequenced(3, 0, 0, &["idempotent"])).unwrap();
    fill(&log, 6, 0);
    write_back(&dir, &log);
    assert!(partition_path(path).join(SNAPSHOT).exists());
    (dir, log)
}

#[test]
fn busy_log_wakes_the_checkpointer_and_a_slow_one_is_flushed_after_seconds() {
    let temp = fast_temp();
    let (dir, wakeups) = (open(temp.path(), &LogConfig::default()), Arc::new(AtomicU64::new(0)));
    let (log, counter) = (create(&dir, &LogConfig::default()), wakeups.clone());
    dir.set_checkpointer_waker(move || _ = counter.fetch_add(1, Ordering::Relaxed));
    fill(&log, 1, 0);
    assert!(dir.run_checkpointer().unwrap() && log.flushed_offset() == 0);
    dir.set_time(Duration::from_secs(20));
    assert!(!dir.run_checkpointer().unwrap() && log.flushed_offset() == log.log_end_offset());
    fill(&log, 4, 0);
    assert_eq!(wakeups.load(Ordering::Relaxed), 3, "twice for a first report, and once for 4 MiB");
    dir.run_checkpointer().unwrap();
    assert_eq!(log.flushed_offset(), log.log_end_offset());
}

#[test]
fn recovery_scans_only_what_follows_the_snapshot() {
    let temp = fast_temp();
    let (dir, log) = with_snapshot(temp.path());
    end_transaction(&log, &marker(9, 0, false));
    fill(&log, 1, 1);
    drop((dir, log));
    assert!((MIB..2 * MIB).contains(&assert_same_as_a_full_scan(temp.path())));
}

#[test]
fn checkpoint_is_followed_by_the_latest_committed_snapshot() {
    let temp = fast_temp();
    let (dir, log) = with_snapshot(temp.path());
    for is_committed in [true, true, true, false] {
        fill(&log, 5, 0);
        if is_committed {
            log.set_high_watermark(log.log_end_offset());
        }
        dir.run_checkpointer().unwrap();
    }
    dir.checkpoint().unwrap();
    dir.run_checkpointer().unwrap();
    drop((dir, log));
    assert!((5 * MIB..6 * MIB).contains(&assert_same_as_a_full_scan(temp.path())));
}

#[test]
fn snapshot_is_not_replaced_before_a_checkpoint_has_the_high_watermark_of_the_next() {
    let temp = fast_temp();
    let (dir, log) = with_snapshot(temp.path());
    fill(&log, 5, 0);
    dir.run_checkpointer().unwrap();
    dir.checkpoint().unwrap();
    log.set_high_watermark(log.log_end_offset());
    (0..2).for_each(|_| _ = dir.run_checkpointer().unwrap());
    drop((dir, log));
    assert!((5 * MIB..6 * MIB).contains(&assert_same_as_a_full_scan(temp.path())));
}

#[test]
fn snapshot_of_records_that_were_replaced_is_ignored() {
    let temp = fast_temp();
    let (dir, log) = with_snapshot(temp.path());
    // Batches of the same sizes follow, but the transaction is another producer's.
    log.truncate(2).unwrap();
    append_all(&log, &[transactional(10, 0, 0, &["open"]), sequenced(4, 0, 0, &["idempotent"])], 1, NOW);
    fill(&log, 6, 1);
    log.set_high_watermark(log.log_end_offset());
    log.flush().unwrap();
    dir.checkpoint().unwrap();
    drop((dir, log));
    assert!(assert_same_as_a_full_scan(temp.path()) > 6 * MIB);
}

#[test]
fn snapshot_above_the_recovery_point_or_the_high_watermark_is_ignored() {
    for checkpoint in ["recovery-point-offset-checkpoint", "replication-offset-checkpoint"] {
        let temp = fast_temp();
        drop(with_snapshot(temp.path()));
        fs::write(temp.path().join(checkpoint), "0\n1\norders 0 50\n").unwrap();
        assert!(recover(temp.path()).1 > 6 * MIB, "{checkpoint}");
    }
}

#[test]
fn corrupt_snapshot_is_ignored() {
    let temp = fast_temp();
    drop(with_snapshot(temp.path()));
    let path = partition_path(temp.path()).join(SNAPSHOT);
    let intact = fs::read(&path).unwrap();
    for at in (0..intact.len()).step_by(97) {
        fs::write(&path, &intact[..at]).unwrap();
        assert!(recover(temp.path()).1 > 6 * MIB, "truncated at {at}");
        fs::write(&path, &intact).unwrap();
        fs::File::options().write(true).open(&path).unwrap().write_at(&[!intact[at]], at as u64).unwrap();
        assert!(recover(temp.path()).1 > 6 * MIB, "changed at {at}");
    }
}

#[test]
fn power_failure_during_the_writeback_loses_no_flushed_record() {
    let mut shortened = 0;
    for seed in 0..12 {
        let (temp, after, rng) = (fast_temp(), fast_temp(), &mut StdRng::seed_from_u64(seed));
        let disk = Arc::new(faulty::Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &LogConfig::default(), |options| options.faults = Some(disk.clone()));
        let log = create(&dir, &LogConfig::default());
        append(&log, &transactional(9, 0, 0, &["open"])).unwrap();
        fill(&log, 5, 0);
        write_back(&dir, &log);
        end_transaction(&log, &marker(9, 0, false));
        fill(&log, 5, 1);
        disk.cut_power_after(rng.random_range(0..30));
        write_back(&dir, &log);
        disk.materialize(after.path(), rng);
        assert!(only_log(&recover(after.path()).0).log_end_offset() >= log.flushed_offset(), "{seed}");
        shortened += u32::from(assert_same_as_a_full_scan(after.path()) < 6 * MIB);
    }
    assert!(shortened > 0, "no snapshot was used");
}
