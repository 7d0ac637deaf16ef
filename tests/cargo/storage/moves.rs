//! A log that moves to another directory: through power cuts at any step, beside retention, after compaction.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_storage::{
    Append, AppendError, AppendOptions, FutureLog, Hold, Log, LogConfig, LogDir, LogOrigin, Operation, Origin,
    StorageError,
};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustix::io::Errno;

use crate::support::faulty::Faulty;
use crate::support::*;

/// What a test moves into `to`, in one directory `root` with where it is moved from.
struct Two {
    from: LogDir,
    to: LogDir,
}

fn open_two(root: &Path, disk: Option<&Arc<Faulty>>) -> Two {
    let open = |name: &str| {
        open_with(&root.join(name), &tiny(), |options| {
            options.recovery_threads = 1;
            if let Some(disk) = disk {
                options.faults = Some(disk.clone());
            }
        })
    };
    Two { from: open("from"), to: open("to") }
}

fn put(log: &Log, value: &str) -> bool {
    append_all(log, &[batch(&[value])], 0, NOW).pop().unwrap().is_ok()
}

/// What was appended, and how much of it was promised to be on the disk.
#[derive(Default)]
struct Promised {
    values: Vec<String>,
    durable: i64,
    /// Retention may have deleted the records before it.
    start: i64,
}

impl Promised {
    /// Appends some, and syncs them now and then. False once the disk does nothing any more.
    fn grow(&mut self, log: &Log, random: &mut StdRng) -> bool {
        for _ in 0..random.random_range(1..6) {
            let value = format!("{} {}", self.values.len(), "v".repeat(random.random_range(0..200)));
            if !put(log, &value) {
                return false;
            }
            self.values.push(value);
        }
        if random.random_bool(0.1) {
            log.set_high_watermark(log.log_end_offset());
            let _ = log.retain(NOW, Hold::NONE);
            self.start = log.log_start_offset();
        }
        if random.random_bool(0.6) {
            let Ok(durable) = log.flush() else { return false };
            self.durable = self.durable.max(durable);
        }
        true
    }

    /// A log holds the first so many of them, with all that was promised.
    fn check(&self, log: &Log) {
        assert_eq!(log.quarantine().map(ToString::to_string), None);
        let (start, end) = (log.log_start_offset(), log.log_end_offset());
        let found: Vec<(i64, String)> =
            read_all(log).into_iter().map(|(offset, value)| (offset, String::from_utf8(value).unwrap())).collect();
        let values = self.values.iter().cloned().enumerate().map(|(offset, value)| (offset as i64, value));
        let expected: Vec<_> = values.filter(|(offset, _)| (start..end).contains(offset)).collect();
        assert_eq!(found, expected);
        assert!(end >= self.durable && start <= self.start, "{start}..{end} of {}..{}", self.start, self.durable);
    }
}

/// From the beginning of a move to what comes after it, until the disk fails. True if the move was done.
fn move_and_use(two: &Two, log: &Arc<Log>, promised: &mut Promised, random: &mut StdRng) -> bool {
    let Ok(future) = two.to.begin_move(log) else { return false };
    for _ in 0..random.random_range(0..6) {
        if future.copy(random.random_range(1..2000)).is_err() || !promised.grow(log, random) {
            return false;
        }
    }
    let Ok(new) = future.take_over(|_| {}) else { return false };
    drop(future);
    for round in 0..4 {
        if !promised.grow(&new, random) {
            break;
        }
        if round == 2 {
            let _ = two.from.detach(std::slice::from_ref(log)).and_then(|_| two.from.checkpoint());
        }
    }
    true
}

fn a_power_cut_in_a_move(seed: u64) -> bool {
    let random = &mut StdRng::seed_from_u64(seed);
    let (temp, after) = (fast_temp(), fast_temp());
    for name in ["from", "to"] {
        std::fs::create_dir(temp.path().join(name)).unwrap();
    }
    let disk = Arc::new(Faulty::new(temp.path()));
    let two = open_two(temp.path(), Some(&disk));
    let log = create(&two.from, &LogConfig { delete: true, retention_bytes: 2000, ..tiny() });
    let mut promised = Promised::default();
    for _ in 0..random.random_range(0..8) {
        promised.grow(&log, random);
    }
    disk.cut_power_after(random.random_range(1..160));
    let moved = move_and_use(&two, &log, &mut promised, random);
    disk.cut_power_after(0);
    drop((log, two));
    disk.materialize(after.path(), random);
    let two = open_two(after.path(), None);
    let mut left: Vec<Arc<Log>> = two.from.logs().into_iter().chain(two.to.logs()).collect();
    for log in &left {
        log.set_high_watermark(log.log_end_offset());
    }
    // As the broker chooses.
    left.sort_by_key(|log| (log.log_end_offset(), log.log_start_offset(), log.flushed_offset()));
    let Some(log) = left.pop() else {
        assert_eq!(promised.durable, 0, "there is none");
        return moved;
    };
    promised.check(&log);
    assert!(put(&log, "more"));
    log.flush().unwrap();
    moved
}

#[test]
fn a_power_cut_at_any_moment_of_a_move_loses_nothing_that_was_promised() {
    let seeds = |name: &str| std::env::var(name).ok().map(|seed| seed.parse::<u64>().unwrap());
    let all = || jackdaw_test_seeds::seeds(seeds("SEEDS").unwrap_or(200)).collect();
    let chosen: Vec<u64> = seeds("SEED").map_or_else(all, |seed| vec![seed]);
    let mut moved = 0;
    for &seed in &chosen {
        let run = std::panic::catch_unwind(|| a_power_cut_in_a_move(seed));
        moved += u64::from(run.unwrap_or_else(|_| panic!("failed: run it again with SEED={seed}")));
    }
    let seeds = chosen.len() as u64;
    assert!(seeds == 1 || moved > seeds / 10 && moved < seeds * 9 / 10, "{moved} of {seeds} moves were done");
}

/// Retention passes the copy, and the power fails before the target's checkpoint has the new start.
#[test]
fn copy_that_retention_has_passed_has_no_gap_after_a_power_cut() {
    let mut operations = 0;
    loop {
        let temp = fast_temp();
        ["from", "to"].iter().for_each(|name| std::fs::create_dir(temp.path().join(name)).unwrap());
        let disk = Arc::new(Faulty::new(temp.path()));
        let two = open_two(temp.path(), Some(&disk));
        let (log, mut promised) =
            (create(&two.from, &LogConfig { retention_bytes: 2000, ..tiny() }), Promised::default());
        while log.segment_count() < 5 {
            promised.values.push("v".repeat(100));
            assert!(put(&log, &"v".repeat(100)));
        }
        let future = two.to.begin_move(&log).unwrap();
        future.copy(1).unwrap();
        log.set_high_watermark(log.flush().unwrap());
        log.retain(NOW, Hold::NONE).unwrap();
        promised.start = log.log_start_offset();
        assert!(promised.start > 1);
        while future.copy(1000).unwrap() > 0 {}
        future.sync().unwrap();
        disk.cut_power_after(operations);
        if future.take_over(|_| {}).is_ok() {
            break;
        }
        let after = fast_temp();
        disk.materialize(after.path(), &mut StdRng::seed_from_u64(0));
        let two = open_two(after.path(), None);
        for copy in two.to.logs() {
            copy.set_high_watermark(copy.log_end_offset());
            promised.check(&copy);
        }
        operations += 1;
    }
}

/// Moves it in one go.
fn move_now(future: &FutureLog) -> Arc<Log> {
    while future.copy(1000).unwrap() > 0 {}
    future.take_over(|_| {}).unwrap()
}

fn pair() -> (tempfile::TempDir, Two) {
    let temp = fast_temp();
    for name in ["from", "to"] {
        std::fs::create_dir(temp.path().join(name)).unwrap();
    }
    let two = open_two(temp.path(), None);
    (temp, two)
}

#[test]
fn what_retention_deletes_meanwhile_is_not_there_afterwards() {
    let (temp, two) = pair();
    let log = create(&two.from, &tiny());
    for i in 0..40 {
        assert!(put(&log, &format!("{i} {}", "v".repeat(100))));
    }
    log.set_high_watermark(40);
    let future = two.to.begin_move(&log).unwrap();
    future.copy(1).unwrap();
    // The move is in a segment that goes.
    log.update_config(LogConfig { delete: true, retention_bytes: 2500, ..tiny() });
    let gone = log.retain(NOW, Hold::NONE).unwrap();
    assert!(!gone.dropped.is_empty());
    let start = log.log_start_offset();
    assert!(start > 10, "{start}");
    let new = move_now(&future);
    assert_eq!((new.log_start_offset(), new.log_end_offset(), new.high_watermark()), (start, 40, 40));
    let (before, after) = (read_all(&log), read_all(&new));
    assert!(before == after);
    new.flush().unwrap();
    two.from.detach(std::slice::from_ref(&log)).unwrap();
    drop((log, new, future, two));
    let two = open_two(temp.path(), None);
    let log = only_log(&two.to);
    log.set_high_watermark(40);
    assert!(read_all(&log) == after, "{:?}", log);
    assert!(two.from.logs().is_empty() && two.to.interrupted_moves().is_empty());
}

/// Files of copies below `root` that this process has open.
fn open_copies(root: &Path) -> usize {
    let root = root.file_name().unwrap();
    let files = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
    let open = files.filter_map(|file| std::fs::read_link(file.path()).ok());
    open.filter(|path| path.iter().any(|part| part == root) && path.to_string_lossy().contains("-future/")).count()
}

#[test]
fn a_log_of_many_segments_is_copied_with_few_files_open() {
    let (temp, two) = pair();
    let log = create(&two.from, &tiny());
    for i in 0..200 {
        assert!(put(&log, &format!("{i} {}", "v".repeat(400))));
    }
    assert!(log.segment_count() >= 100, "{}", log.segment_count());
    let future = two.to.begin_move(&log).unwrap();
    let mut most = 0;
    while future.copy(1000).unwrap() > 0 {
        most = most.max(open_copies(temp.path()));
    }
    assert!((1..25).contains(&most), "{most}");
    let new = future.take_over(|_| {}).unwrap();
    assert!(read_all(&new) == read_all(&log));
}

#[test]
fn a_log_that_moved_says_so_even_after_its_old_files_are_deleted() {
    let (_temp, two) = pair();
    let log = create(&two.from, &tiny());
    assert!(put(&log, "before"));
    let new = move_now(&two.to.begin_move(&log).unwrap());
    two.from.detach(std::slice::from_ref(&log)).unwrap();
    // A caller that looked the log up before the move tries again in its new place.
    let late = append_all(&log, &[batch(&["late"])], 0, NOW).pop().unwrap();
    assert!(matches!(late, Err(AppendError::Storage(StorageError::Moved { .. }))), "{late:?}");
    assert!(matches!(log.flush(), Err(StorageError::Moved { .. })));
    two.to.detach(std::slice::from_ref(&new)).unwrap();
    assert!(matches!(new.flush(), Err(StorageError::Deleted { .. })));
}

#[test]
fn a_failed_directory_can_be_read_out_of() {
    let temp = fast_temp();
    for name in ["from", "to"] {
        std::fs::create_dir(temp.path().join(name)).unwrap();
    }
    let disk = Arc::new(Faulty::new(temp.path()));
    let from = open_with(&temp.path().join("from"), &tiny(), |options| options.faults = Some(disk.clone()));
    let to = open(&temp.path().join("to"), &tiny());
    let log = create(&from, &tiny());
    for i in 0..40 {
        assert!(put(&log, &format!("{i} {}", "v".repeat(100))));
    }
    disk.cut_power_after(0);
    assert!(!put(&log, "refused") && !from.is_online());
    let new = move_now(&to.begin_move(&log).unwrap());
    new.set_high_watermark(40);
    assert_eq!(read_all(&new).len(), 40);
    assert!(put(&new, "goes on"));
    assert_eq!(new.flush().unwrap(), 41);
}

#[test]
fn a_record_that_is_committed_while_its_log_is_moved_is_committed_in_the_new_place() {
    let (_temp, two) = pair();
    let log = create(&two.from, &tiny());
    assert!(put(&log, "appended just before"));
    let future = two.to.begin_move(&log).unwrap();
    let new = future.take_over(|_| assert_eq!(log.set_high_watermark(1), 1)).unwrap();
    assert_eq!((new.log_end_offset(), new.high_watermark()), (1, 1));
}

#[test]
fn the_high_watermark_of_a_log_that_moved_is_known_after_a_crash() {
    let (temp, two) = pair();
    let log = create(&two.from, &tiny());
    assert!(put(&log, "committed"));
    log.set_high_watermark(1);
    let future = two.to.begin_move(&log).unwrap();
    let new = move_now(&future);
    two.from.detach(std::slice::from_ref(&log)).unwrap();
    two.to.checkpoint().unwrap();
    drop((log, new, future, two));
    let two = open_two(temp.path(), None);
    assert_eq!(only_log(&two.to).high_watermark(), 1);
}

#[test]
fn a_move_that_finds_no_room_after_the_copy_has_its_name_leaves_nothing_there_and_can_be_tried_again() {
    let temp = fast_temp();
    let from = open(&temp.path().join("from"), &tiny());
    let log = create(&from, &tiny());
    assert!(put(&log, "before"));
    let (is_full, source) = (Arc::new(AtomicBool::new(false)), log.clone());
    let faults = {
        let (is_full, is_first) = (is_full.clone(), AtomicBool::new(true));
        move |asked: Operation, path: &Path| {
            let takes_name = asked == Operation::Rename && path.to_str().unwrap().ends_with("-future");
            if takes_name && is_first.swap(false, Ordering::SeqCst) {
                assert!(put(&source, "appended meanwhile"));
                is_full.store(true, Ordering::SeqCst);
            }
            let is_refused = asked == Operation::Write && is_full.load(Ordering::SeqCst);
            if is_refused { Err(Errno::NOSPC.into()) } else { Ok(()) }
        }
    };
    let to = open_with(&temp.path().join("to"), &tiny(), |options| options.faults = Some(Arc::new(faults)));
    let future = to.begin_move(&log).unwrap();
    while future.copy(1000).unwrap() > 0 {}
    assert!(future.take_over(|_| panic!("it is not whole")).unwrap_err().is_full_disk());
    drop(future);
    assert!(to.logs().is_empty() && !partition_path(to.path()).exists());
    is_full.store(false, Ordering::SeqCst);
    assert!(to.probe_space());
    let new = move_now(&to.begin_move(&log).unwrap());
    assert_eq!(values(&new), ["before", "appended meanwhile"]);
}

#[test]
fn a_transaction_whose_end_is_committed_while_its_log_is_moved_is_stable_in_the_new_place() {
    let temp = fast_temp();
    let from = open(&temp.path().join("from"), &tiny());
    let log = create(&from, &tiny());
    append(&log, &transactional(7, 0, 0, &["in transaction"])).unwrap();
    let (end, mut results) = (marker(7, 0, true), Vec::new());
    log.append(
        &[Append { batch: &end, leader_epoch: 0, origin: Origin::Coordinator }],
        AppendOptions::default(),
        NOW,
        &mut results,
    );
    results.remove(0).unwrap();
    let source = log.clone();
    let raise = move |asked: Operation, path: &Path| {
        // The new log takes over the producers, and nobody may change those of the old one meanwhile.
        if asked == Operation::Write && path.ends_with(format!("{TOPIC}-0/{:020}.snapshot", 2)) {
            let log = source.clone();
            std::thread::spawn(move || log.set_high_watermark(2));
            while source.high_watermark() < 2 {
                std::thread::yield_now();
            }
        }
        Ok(())
    };
    let to = open_with(&temp.path().join("to"), &tiny(), |options| options.faults = Some(Arc::new(raise)));
    let new = move_now(&to.begin_move(&log).unwrap());
    assert_eq!((new.set_high_watermark(2), new.last_stable_offset()), (2, 2));
}

#[test]
fn a_copy_that_has_taken_over_has_its_id_after_a_power_failure() {
    let temp = tempfile::tempdir().unwrap();
    drop(open_two(temp.path(), None));
    let disk = Arc::new(Faulty::new(temp.path()));
    let two = open_two(temp.path(), Some(&disk));
    let future = two.to.begin_move(&create(&two.from, &tiny())).unwrap();
    future.write_copy_id(7).unwrap();
    move_now(&future);
    for seed in 0..20 {
        let after = tempfile::tempdir().unwrap();
        disk.materialize(after.path(), &mut StdRng::seed_from_u64(seed));
        assert_eq!(open_two(after.path(), None).to.logs()[0].read_copy_id().unwrap(), 7, "seed {seed}");
    }
}

#[test]
fn the_stored_copy_id_is_read() {
    let temp = tempfile::tempdir().unwrap();
    let two = open_two(temp.path(), None);
    let log = create(&two.from, &tiny());
    assert_eq!(log.read_copy_id().unwrap(), 0);
    for (stored, id) in [
        ("1798578000000001\n", 1_798_578_000_000_001),
        ("9223372036854775807\n", 0),
        ("7\r\n", 7),
        ("7\n67e55044-10b1-426f-9247-bb680e5fe0c8\n", 7),
        ("", 0),
        ("\0\0", 0),
    ] {
        std::fs::write(log.path().join("copy-id"), stored).unwrap();
        assert_eq!(log.read_copy_id().unwrap(), id, "{stored:?}");
    }
}

#[test]
fn the_id_of_an_unfinished_copy_is_known_after_a_restart() {
    let temp = tempfile::tempdir().unwrap();
    let two = open_two(temp.path(), None);
    let log = create(&two.from, &tiny());
    two.to.begin_move(&log).unwrap().write_copy_id(7).unwrap();
    drop(two);
    assert_eq!(open_two(temp.path(), None).to.interrupted_copy_id(log.topic(), log.partition()), Some(7));
}

#[test]
fn a_log_that_appears_after_a_crash_has_an_unknown_origin_until_the_suspects_are_cleared() {
    let temp = tempfile::tempdir().unwrap();
    create(&open(temp.path(), &tiny()), &tiny()).flush().unwrap();
    for (origin, clears) in [(Some(LogOrigin::Unknown), false), (Some(LogOrigin::Unknown), true), (None, false)] {
        let dir = open(temp.path(), &tiny());
        assert_eq!(dir.origin_of(&only_log(&dir)), origin);
        if clears {
            dir.clear_suspects().unwrap();
        }
        dir.close().unwrap();
    }
}

#[test]
fn a_start_that_only_the_checkpoint_has_is_in_the_partition_directory_after_a_shutdown() {
    let temp = tempfile::tempdir().unwrap();
    let two = open_two(temp.path(), None);
    let log = create(&two.from, &tiny());
    append(&log, &batch(&["a", "b"])).unwrap();
    log.set_high_watermark(2);
    log.delete_records_before(1).unwrap();
    std::fs::remove_file(log.path().join("log-start.tmp")).unwrap();
    [&two.from, &two.to].iter().for_each(|dir| dir.close().unwrap());
    drop(two);
    std::fs::rename(log.path(), temp.path().join("to").join(log.path().file_name().unwrap())).unwrap();
    assert_eq!(only_log(&open_two(temp.path(), None).to).log_start_offset(), 1);
}

#[test]
fn the_offsets_of_a_lost_log_outlast_its_checkpoints() {
    let temp = tempfile::tempdir().unwrap();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    append(&log, &batch(&["a", "b"])).unwrap();
    log.set_high_watermark(2);
    log.delete_records_before(1).unwrap();
    dir.close().unwrap();
    drop(dir);
    std::fs::remove_dir_all(log.path()).unwrap();
    for _ in 0..2 {
        assert_eq!(open(temp.path(), &tiny()).lost_offsets(log.topic(), log.partition()), Some(1..2));
    }
}

#[test]
fn a_log_that_was_moved_by_hand_is_known_as_gained_until_the_suspects_are_cleared() {
    let temp = tempfile::tempdir().unwrap();
    let two = open_two(temp.path(), None);
    let log = create(&two.from, &tiny());
    [&two.from, &two.to].iter().for_each(|dir| dir.close().unwrap());
    drop(two);
    std::fs::rename(log.path(), temp.path().join("to").join(log.path().file_name().unwrap())).unwrap();
    for (is_gained, clears) in [(true, false), (true, true), (false, false)] {
        let to = open_two(temp.path(), None).to;
        assert_eq!(to.origin_of(&log), is_gained.then_some(LogOrigin::Copied));
        assert!(!to.has_lost_log(log.topic(), log.partition()));
        if clears {
            to.clear_suspects().unwrap();
        }
    }
}

#[test]
fn a_log_keeps_its_id_if_its_disk_is_too_full_for_another() {
    let temp = tempfile::tempdir().unwrap();
    drop(open_two(temp.path(), None));
    let disk = Arc::new(Faulty::new(temp.path()));
    let two = open_two(temp.path(), Some(&disk));
    let log = create(&two.from, &tiny());
    log.replace_copy_id(7).unwrap();
    disk.set_room(Some(0));
    assert!(log.replace_copy_id(8).is_err() && two.from.is_online());
    assert_eq!(log.read_copy_id().unwrap(), 7);
}
