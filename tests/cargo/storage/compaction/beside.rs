//! Compaction beside others that cut a log at either end, or change its policy.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use jackdaw_storage::{Hold, Operation};
use parking_lot::Mutex;

use super::*;

/// Has the front dropped in the middle of a round; on another thread, which must not wait for the round.
struct Dropping {
    log: Arc<Log>,
    /// The round is asked to go on so many times before that.
    asked_before: usize,
    drop_front: Option<DropFront>,
}

type DropFront = fn(&Log);

impl CompactionHooks for Dropping {
    fn throttle(&mut self, _: u64) -> Pace {
        if self.asked_before > 0 {
            self.asked_before -= 1;
        } else if let Some(drop_front) = self.drop_front.take() {
            let (log, (tell, told)) = (Arc::clone(&self.log), mpsc::channel());
            std::thread::spawn(move || {
                drop_front(&log);
                let _ = tell.send(());
            });
            told.recv_timeout(Duration::from_secs(20)).expect("it failed, or waits for the compaction");
        }
        Pace::Go
    }
}

#[test]
fn retention_comes_in_time_where_compaction_has_left_nothing_of_the_first_segment() {
    let temp = fast_temp();
    let config = LogConfig { delete: true, retention_ms: 1000, ..compacted() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    for _ in 0..6 {
        put(&log, "a", &"v".repeat(300));
    }
    seal(&log);
    compact_once(&log, NOW).unwrap();
    let first = data_files(&partition_path(temp.path())).remove(0).metadata().unwrap();
    assert_eq!(first.len(), 0);
    // A segment without records is as old as its file.
    let written = first.modified().unwrap().duration_since(std::time::UNIX_EPOCH).unwrap();
    let written_ms = i64::try_from(written.as_millis()).unwrap();
    assert!(dir.retention_candidates(written_ms).is_empty());
    assert_eq!(dir.retention_candidates(written_ms + 800).len(), 1, "nothing else happens to the log");
    log.retain(written_ms + 60_000, Hold::NONE).unwrap();
    assert_eq!(log.size_bytes(), 0);
}

#[test]
fn a_round_goes_on_with_what_is_left_when_the_front_of_the_log_is_dropped() {
    let config = LogConfig { segment_bytes: 50_000, delete: true, retention_bytes: 150_000, ..compacted() };
    let by_retention: fn(&Log) = |log| assert_eq!(log.retain(NOW, Hold::NONE).unwrap().dropped.len(), 1);
    // As a client asks for it, and as a follower does it when its leader's log begins later.
    let by_request: fn(&Log) = |log| assert_eq!(log.delete_records_before(4).unwrap(), 4);
    for drop_front in [by_retention, by_request] {
        let temp = fast_temp();
        let dir = open(temp.path(), &config);
        let log = create(&dir, &config);
        write(&log, 20);
        let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
        let mut hooks = Dropping { log: Arc::clone(&log), asked_before: 0, drop_front: Some(drop_front) };
        let done = log.compact(&dirty, None, &mut memory(), &mut hooks, NOW).unwrap();
        assert!(hooks.drop_front.is_none(), "nothing was dropped meanwhile");
        assert_eq!((log.log_start_offset(), done.clean_until), (4, 16));
        let left: Vec<i64> = rows(&log).iter().map(|row| row.0).collect();
        assert_eq!(left, [14, 15, 16, 17, 18, 19]);
    }
}

#[test]
fn a_transaction_whose_end_is_dropped_meanwhile_says_nothing_of_the_next_one_of_its_producer() {
    let temp = fast_temp();
    let config = LogConfig { segment_bytes: 200_000, ..compacted() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    // One to a segment, and the round asks after each.
    let large = "v".repeat(140_000);
    put(&log, "a", &large);
    put(&log, "b", &large);
    transactions::transaction(&log, 7, &[("x", "aborted")], false);
    put(&log, "c", &large);
    transactions::transaction(&log, 7, &[("y", "committed")], true);
    put(&log, "d", &large);
    log.set_high_watermark(i64::MAX);
    assert_eq!(log.segment_count(), 4);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    // The keys are learned, and of the first segment everything stays.
    let drop_front: DropFront = |log| assert_eq!(log.delete_records_before(4).unwrap(), 4);
    let mut hooks = Dropping { log: Arc::clone(&log), asked_before: 3, drop_front: Some(drop_front) };
    log.compact(&dirty, None, &mut memory(), &mut hooks, NOW).unwrap();
    assert!(hooks.drop_front.is_none(), "nothing was dropped meanwhile");
    let left: Vec<i64> = rows(&log).iter().map(|row| row.0).collect();
    assert_eq!(left, [4, 5, 7]);
}

#[test]
fn a_round_gives_up_where_the_log_was_cut_and_written_otherwise_since_it_was_looked_at() {
    let not_committed: fn(&Log) = |log| {
        put(log, "a", &"x".repeat(300));
        while log.segment_count() < 3 {
            put(log, "filler", &"x".repeat(300));
        }
    };
    let in_other_segments: fn(&Log) = |log| {
        put(log, "b", "1");
        seal(log);
        seal(log);
    };
    for write in [not_committed, in_other_segments] {
        let temp = fast_temp();
        let dir = open(temp.path(), &compacted());
        let log = create(&dir, &compacted());
        put(&log, "a", "committed");
        seal(&log);
        seal(&log);
        let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
        log.truncate(1).unwrap();
        write(&log);
        let before = read_all(&log);
        let done = log.compact(&dirty, None, &mut memory(), &mut Free, NOW);
        assert!(matches!(done, Err(CompactError::Interrupted)), "{done:?}");
        assert_eq!(read_all(&log), before);
    }
}

#[test]
fn a_round_learns_the_keys_that_were_written_below_the_dirty_part_since_the_log_was_looked_at() {
    let temp = fast_temp();
    let dir = open(temp.path(), &compacted());
    let log = create(&dir, &compacted());
    put(&log, "a", "1");
    seal(&log);
    seal(&log);
    compact_once(&log, NOW).unwrap();
    seal(&log);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    assert_eq!((dirty.first_dirty_offset, dirty.first_uncleanable_offset), (5, 7));
    log.truncate(1).unwrap();
    for key in ["c", "c", "b", "b", "b", "b", "b"] {
        put(&log, key, &"x".repeat(300));
    }
    log.set_high_watermark(i64::MAX);
    log.compact(&dirty, None, &mut memory(), &mut Free, NOW).unwrap();
    let left: Vec<i64> = rows(&log).iter().map(|row| row.0).collect();
    assert_eq!(left, [0, 2, 6, 7]);
}

/// Takes compaction out of the log's policy in the middle of a round.
struct Keeping(Arc<Log>);

impl CompactionHooks for Keeping {
    fn throttle(&mut self, _: u64) -> Pace {
        self.0.update_config(LogConfig { compact: false, ..LogConfig::clone(&self.0.config()) });
        Pace::Go
    }
}

#[test]
fn a_round_gives_up_when_the_log_is_not_to_be_compacted_any_more() {
    let temp = fast_temp();
    let config = LogConfig { segment_bytes: 50_000, ..compacted() };
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    write(&log, 20);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    let done = log.compact(&dirty, None, &mut memory(), &mut Keeping(Arc::clone(&log)), NOW);
    assert!(matches!(done, Err(CompactError::Interrupted)), "{done:?}");
    assert_eq!(rows(&log).len(), 20);
}

/// Records of two keys, four to a segment of 50,000 bytes.
fn write(log: &Log, count: usize) {
    for i in 0..count {
        put(log, &format!("k{}", i % 2), &"v".repeat(10_000));
    }
    log.set_high_watermark(i64::MAX);
}

/// Goes on writing while the round learns the keys.
struct Writing(Option<Arc<Log>>);

impl CompactionHooks for Writing {
    fn throttle(&mut self, _: u64) -> Pace {
        if let Some(log) = self.0.take() {
            write(&log, 8);
        }
        Pace::Go
    }
}

#[test]
fn a_crash_while_segments_are_replaced_finds_them_though_somebody_wants_to_drop_them() {
    let temp = fast_temp();
    let config = LogConfig { segment_bytes: 50_000, ..compacted() };
    let (is_named, is_off) = (AtomicBool::new(false), AtomicBool::new(false));
    let (begin, begun) = mpsc::channel::<()>();
    let (end, ended) = mpsc::channel::<()>();
    let ended = Mutex::new(ended);
    let dir = open_with(temp.path(), &config, |options| {
        options.faults = Some(Arc::new(move |operation: Operation, path: &Path| {
            if operation == Operation::Rename && path.to_string_lossy().ends_with(".log.cleaned") {
                is_named.store(true, Ordering::SeqCst);
            } else if operation == Operation::Sync && is_named.swap(false, Ordering::SeqCst) {
                // A start would complete it by now. The thread that drops segments has time to do it; then the power is
                // off.
                let _ = begin.send(());
                let _ = ended.lock().recv_timeout(Duration::from_millis(200));
                is_off.store(true, Ordering::SeqCst);
            }
            if is_off.load(Ordering::SeqCst) { Err(io::Error::other("power is off")) } else { Ok(()) }
        }));
    });
    let log = create(&dir, &config);
    write(&log, 20);
    let dropped = Arc::clone(&log);
    let dropper = std::thread::spawn(move || {
        begun.recv().unwrap();
        // All but the last segment, which lies above the recovery point that is on the disk.
        let _ = dropped.delete_records_before(24);
        let _ = end.send(());
    });
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    let mut hooks = Writing(Some(Arc::clone(&log)));
    assert!(log.compact(&dirty, None, &mut memory(), &mut hooks, NOW).is_err());
    dropper.join().unwrap();
    drop((log, dir));
    let dir = open(temp.path(), &config);
    let log = only_log(&dir);
    assert_eq!((log.quarantine().map(ToString::to_string), log.log_end_offset()), (None, 28));
}

#[test]
fn a_log_that_has_moved_is_compacted_in_its_new_directory_alone() {
    let temp = fast_temp();
    let [from, to] = ["from", "to"].map(|name| open(&temp.path().join(name), &compacted()));
    let log = create(&from, &compacted());
    put(&log, "a", "1");
    put(&log, "a", "2");
    seal(&log);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    let copy = to.begin_move(&log).unwrap();
    while copy.copy(1000).unwrap() > 0 {}
    let moved = copy.take_over(|_| {}).unwrap();
    drop(copy);
    // The old one is there for a while, for those who still read it.
    assert_eq!(log.compaction_candidate(NOW, None).unwrap(), None);
    let done = log.compact(&dirty, None, &mut memory(), &mut Free, NOW);
    assert!(matches!(done, Err(CompactError::Interrupted)), "{done:?}");
    compact_once(&moved, NOW).unwrap();
    assert_eq!(short(&moved), expected(&[(1, "a", "2")]));
}

#[test]
fn a_move_out_of_a_directory_that_failed_while_segments_were_replaced_waits_for_no_new_ones() {
    let temp = fast_temp();
    let faults = |asked: Operation, path: &Path| {
        let takes_place = asked == Operation::Rename && path.to_str().unwrap().ends_with(".log.swap");
        if takes_place { Err(io::ErrorKind::Other.into()) } else { Ok(()) }
    };
    let from = open_with(&temp.path().join("from"), &compacted(), |options| options.faults = Some(Arc::new(faults)));
    let to = open(&temp.path().join("to"), &compacted());
    let log = create(&from, &compacted());
    for _ in 0..6 {
        put(&log, "a", &"v".repeat(300));
    }
    seal(&log);
    compact_once(&log, NOW).unwrap_err();
    assert!(!from.is_online());
    let (tell, told) = mpsc::channel();
    std::thread::spawn(move || tell.send(to.begin_move(&log).unwrap().copy(1000)));
    told.recv_timeout(Duration::from_secs(20)).expect("it waits without end").unwrap_err();
}
