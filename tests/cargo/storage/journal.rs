//! The journal: what it has taken outlasts a power cut, and no start writes it into a file that it was not copied from.

mod files;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    CleanerMemory, CompactionHooks, FileSystem, Log, LogConfig, LogDir, LogDirOptions, OpenError, Operation, Pace,
};
use rand::SeedableRng;
use rand::rngs::StdRng;

use crate::support::faulty::Faulty;
use crate::support::*;
use uuid::Uuid;

/// A directory with a journal, on a disk whose power can be cut.
struct Machine {
    temp: tempfile::TempDir,
    disk: Arc<Faulty>,
    dir: LogDir,
    config: LogConfig,
}

impl Machine {
    fn new(config: LogConfig) -> Machine {
        Machine::with(config, |_| {})
    }

    fn with(config: LogConfig, change: impl FnOnce(&mut LogDirOptions)) -> Machine {
        let temp = fast_temp();
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &config, |options| {
            options.faults = Some(disk.clone());
            options.journal_bytes = 64 << 10;
            change(options);
        });
        dir.tend_journal().unwrap();
        Machine { temp, disk, dir, config }
    }

    fn log(&self, partition: i32) -> Arc<Log> {
        flushed_log(&self.dir, partition, &self.config)
    }

    /// Looks at the directories that power cuts at this moment may leave.
    fn after_cuts(&self, look: impl Fn(&Path)) {
        for seed in 0..12 {
            let left = fast_temp();
            self.disk.materialize(left.path(), &mut StdRng::seed_from_u64(seed));
            look(left.path());
        }
    }

    fn every_cut_leaves(&self, expected: &[&str]) {
        self.after_cuts(|left| assert_eq!(values(&only_log(&open(left, &self.config))), expected));
    }
}

/// A new log whose record "first" is flushed.
fn flushed_log(dir: &LogDir, partition: i32, config: &LogConfig) -> Arc<Log> {
    let log = dir.create(TOPIC, Uuid::from_u128(7), partition, config.clone()).unwrap();
    append(&log, &keyed("first")).unwrap();
    log.flush().unwrap();
    log
}

fn keyed(value: &str) -> Batch {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.push(NOW, Some(b"key"), Some(value.as_bytes()), &[]);
    Batch::check(builder.build()).unwrap()
}

/// Appends a record; whether the journal has taken it.
fn journal(dir: &LogDir, log: &Arc<Log>, value: &str) -> bool {
    append(log, &keyed(value)).unwrap();
    let journaled = dir.journal(std::slice::from_ref(log));
    journaled.done.iter().for_each(|(_, result)| assert_eq!(*result.as_ref().unwrap(), log.log_end_offset()));
    journaled.left.is_empty()
}

fn journal_files(dir: &Path) -> Vec<PathBuf> {
    ["journal-a", "journal-b"].iter().map(|name| dir.join(name)).filter(|path| path.exists()).collect()
}

#[test]
fn appends_to_a_hundred_logs_take_one_sync_and_outlast_a_power_cut() {
    let machine = Machine::new(LogConfig::default());
    let logs: Vec<_> = (0..100).map(|partition| machine.log(partition)).collect();
    for log in &logs {
        append(log, &keyed(&log.partition().to_string())).unwrap();
    }
    machine.disk.cut_power_after(2); // a write and a sync
    assert!(machine.dir.make_durable(&logs).into_iter().all(|(_, result)| result.unwrap() == 2));
    assert!(logs.iter().all(|log| (log.flushed_offset(), log.durable_offset()) == (1, 2)));
    machine.after_cuts(|left| {
        let found = open(left, &machine.config).logs();
        assert_eq!(found.len(), 100);
        found.iter().for_each(|log| assert_eq!(values(log), ["first".to_owned(), log.partition().to_string()]));
        assert_eq!(journal_files(left), [] as [PathBuf; 0]);
    });
}

#[test]
fn a_log_is_left_for_a_flush_where_it_has_much_to_sync_or_what_no_frame_can_stand_for() {
    let machine =
        Machine::with(LogConfig { segment_bytes: 300_000, ..LogConfig::default() }, |o| o.journal_bytes = 4 << 20);
    let log = machine.log(0);
    let is_left_until_flushed = |value: &str| {
        assert!(!journal(&machine.dir, &log, value));
        assert!(log.durable_offset() < log.log_end_offset());
        log.flush().unwrap();
        assert!(journal(&machine.dir, &log, "small"));
    };
    is_left_until_flushed(&"large".repeat(50_000));
    log.truncate(2).unwrap();
    is_left_until_flushed("after a truncation");
    log.write_copy_id(1).unwrap();
    is_left_until_flushed("of a new copy");
    log.update_config(tiny());
    append(&log, &keyed(&"x".repeat(900))).unwrap();
    is_left_until_flushed(&"after two rolls".repeat(30));
}

#[test]
fn a_full_file_gives_way_to_the_other_one_and_is_used_again_when_its_logs_are_flushed() {
    let machine = Machine::new(LogConfig::default());
    let log = machine.log(0);
    let mut expected = vec!["first".to_owned()];
    for lap in 0..3 {
        // Two files of seven frames; the second time, they are not written to their ends.
        for frame in 0..if lap == 1 { 9 } else { 14 } {
            expected.push(format!("{lap} {frame}"));
            assert!(journal(&machine.dir, &log, &expected[expected.len() - 1]), "{lap} {frame}");
        }
        machine.every_cut_leaves(&expected.iter().map(String::as_str).collect::<Vec<_>>());
        assert!(machine.dir.journal_needs_tending());
        machine.dir.empty_journal().unwrap();
        assert_eq!(log.flushed_offset(), log.log_end_offset());
    }
    assert_eq!((0..20).filter(|_| journal(&machine.dir, &log, "nobody tends it")).count(), 14);
}

#[test]
fn files_begin_small_and_grow_just_ahead_of_their_frames() {
    let temp = fast_temp();
    let dir = open_with(temp.path(), &LogConfig::default(), |options| options.journal_bytes = 3 << 20);
    let log = flushed_log(&dir, 0, &LogConfig::default());
    let sizes = || journal_files(temp.path()).iter().map(|path| path.metadata().unwrap().len()).collect::<Vec<_>>();
    assert!(!journal(&dir, &log, "before there is one") && dir.journal_needs_tending());
    dir.tend_journal().unwrap();
    assert_eq!(sizes(), [256 << 10; 2]);
    assert!((0..6).all(|_| journal(&dir, &log, &"x".repeat(50_000))) && !dir.journal_needs_tending());
    assert_eq!(sizes(), [512 << 10, 256 << 10]);
    while journal(&dir, &log, &"x".repeat(50_000)) {}
    dir.tend_journal().unwrap();
    assert_eq!(sizes(), [3 << 19; 2]);
}

#[test]
fn power_cut_while_a_file_grows_keeps_every_acknowledged_record() {
    for operations in 0..20 {
        let machine = Machine::with(LogConfig::default(), |options| options.journal_bytes = 4 << 20);
        let (log, value) = (machine.log(0), "x".repeat(100_000));
        assert!((0..2).all(|_| journal(&machine.dir, &log, &value)));
        append(&log, &keyed(&value)).unwrap();
        machine.disk.cut_power_after(operations);
        machine.dir.journal(std::slice::from_ref(&log));
        assert!(operations < 19 || log.durable_offset() == 4, "the last cut comes after the sync");
        machine.after_cuts(|left| {
            assert!(only_log(&open(left, &machine.config)).log_end_offset() >= log.durable_offset());
            assert_eq!(files_with(left, "corrupt"), [] as [PathBuf; 0]);
        });
    }
}

#[test]
fn appends_that_exceed_a_frame_take_the_next_one() {
    let machine = Machine::new(LogConfig::default());
    let logs: Vec<_> = (0..4).map(|partition| machine.log(partition)).collect();
    logs.iter().for_each(|log| _ = append(log, &keyed(&"x".repeat(10_000))).unwrap());
    assert_eq!((machine.dir.journal(&logs).left, machine.dir.journal_frames()), (vec![], 2));
    machine.after_cuts(|left| assert!(open(left, &machine.config).logs().iter().all(|log| log.log_end_offset() == 2)));
}

#[test]
fn truncation_and_deletion_flush_no_other_log() {
    let truncate: fn(&LogDir, &Arc<Log>) = |_, log| log.truncate(1).unwrap();
    for remove in [truncate, |dir, log| dir.delete(log).unwrap(), |dir, log| drop(dir.set_aside(log).unwrap())] {
        let machine = Machine::new(LogConfig::default());
        let (log, other) = (machine.log(0), machine.log(1));
        assert!(journal(&machine.dir, &log, "removed") && journal(&machine.dir, &other, "stays"));
        remove(&machine.dir, &log);
        assert!(other.needs_flush());
        machine.dir.purge_all();
        machine.after_cuts(|left| assert_eq!(all_values(left).concat(), "stays"));
    }
}

#[test]
fn truncation_voids_the_entries_of_both_files_whichever_is_the_earlier() {
    // A file takes seven frames.
    for (earlier_frames, frames) in [(0, 7), (0, 9), (8, 7), (8, 9)] {
        let machine = Machine::new(LogConfig::default());
        let log = machine.log(0);
        assert!((0..earlier_frames).all(|_| journal(&machine.dir, &log, "earlier")));
        machine.dir.tend_journal().unwrap();
        assert!((0..frames).all(|_| journal(&machine.dir, &log, "of the last leader")));
        log.truncate(1).unwrap();
        machine.every_cut_leaves(&["first"]);
        log.flush().unwrap();
        assert!(journal(&machine.dir, &log, "new"));
        machine.every_cut_leaves(&["first", "new"]);
        machine.dir.tend_journal().unwrap();
        machine.every_cut_leaves(&["first", "new"]);
    }
}

#[test]
fn truncation_empties_a_journal_that_has_no_space_for_its_entry() {
    let machine = Machine::new(LogConfig::default());
    let log = machine.log(0);
    while journal(&machine.dir, &log, "of the last leader") {}
    log.truncate(1).unwrap();
    machine.every_cut_leaves(&["first"]);
}

#[test]
fn corrupt_frame_that_voided_entries_costs_no_synced_record() {
    let machine = Machine::new(LogConfig::default());
    let (root, log) = (machine.temp.path(), machine.log(0));
    assert!(journal(&machine.dir, &log, "of the last leader"));
    log.truncate(1).unwrap();
    append(&log, &keyed("synced")).unwrap();
    log.flush().unwrap();
    drop(machine.dir);
    let mut bytes = bytes_of(&root.join("journal-a")).to_vec();
    bytes[2 * 4096 + 20] ^= 1;
    std::fs::write(root.join("journal-a"), bytes).unwrap();
    let dir = open(root, &machine.config);
    assert_eq!(values(&only_log(&dir)), ["first", "synced"]);
    assert!(dir.is_suspect(TOPIC, 0));
}

/// A machine whose broker has settled its logs after the startup, with so many new logs that have one durable record each.
fn with_new_logs(count: i32) -> (Machine, Vec<Arc<Log>>) {
    let machine = Machine::new(LogConfig::default());
    machine.dir.clear_suspects().unwrap();
    let create = |partition| machine.dir.create(TOPIC, Uuid::from_u128(7), partition, LogConfig::default()).unwrap();
    let logs: Vec<_> = (0..count).map(create).collect();
    logs.iter().for_each(|log| _ = append(log, &keyed("first")).unwrap());
    assert_eq!((machine.dir.journal(&logs).left, machine.dir.journal_frames()), (vec![], 1));
    (machine, logs)
}

#[test]
fn first_records_of_a_hundred_new_logs_take_one_sync_and_outlast_a_power_cut() {
    let (machine, logs) = with_new_logs(100);
    assert!(logs.iter().all(|log| (log.flushed_offset(), log.durable_offset()) == (0, 1)));
    machine.after_cuts(|left| {
        let dir = open(left, &machine.config);
        assert_eq!(dir.logs().len(), 100);
        for log in dir.logs() {
            assert_eq!((values(&log), log.topic_id()), (vec!["first".to_owned()], Uuid::from_u128(7)));
            assert!(!dir.is_suspect(TOPIC, log.partition()) && dir.may_have_synced(TOPIC, log.partition()));
        }
    });
}

#[test]
fn deleted_records_of_a_new_log_stay_deleted_after_a_power_cut() {
    let (machine, logs) = with_new_logs(1);
    logs[0].set_high_watermark(1);
    assert!(journal(&machine.dir, &logs[0], "second"));
    logs[0].delete_records_before(1).unwrap();
    logs[0].sync_log_start().unwrap();
    machine.after_cuts(|left| assert_eq!(only_log(&open(left, &machine.config)).log_start_offset(), 1));
}

#[test]
fn power_cut_while_replay_recreates_a_log_loses_no_record() {
    for operations in 0.. {
        let (machine, _) = with_new_logs(1);
        drop(machine.dir);
        std::fs::remove_dir_all(partition_path(machine.temp.path())).unwrap();
        let disk = Arc::new(Faulty::new(machine.temp.path()));
        disk.cut_power_after(operations);
        let options = LogDirOptions { faults: Some(disk.clone()), ..LogDirOptions::new(1) };
        drop(LogDir::open(machine.temp.path(), options, &|_| LogConfig::default(), &|_| {}));
        for seed in 0..6 {
            let left = fast_temp();
            disk.materialize(left.path(), &mut StdRng::seed_from_u64(seed));
            let log = only_log(&open(left.path(), &machine.config));
            assert_eq!((log.log_end_offset(), log.topic_id()), (1, Uuid::from_u128(7)), "after {operations}");
        }
        if !disk.is_off() {
            break;
        }
    }
}

#[test]
fn new_log_that_was_flushed_or_deleted_is_not_recreated() {
    let (machine, logs) = with_new_logs(2);
    append(&logs[0], &keyed("only in its segment")).unwrap();
    logs[0].flush().unwrap();
    machine.dir.delete(&logs[1]).unwrap();
    drop(machine.dir);
    std::fs::remove_dir_all(logs[0].path()).unwrap();
    let dir = open(machine.temp.path(), &machine.config);
    assert!(dir.logs().is_empty() && dir.may_have_synced(TOPIC, 0));
}

#[test]
fn new_log_with_the_name_of_a_flushed_one_needs_a_flush() {
    let (machine, logs) = with_new_logs(1);
    logs[0].flush().unwrap();
    machine.dir.delete(&logs[0]).unwrap();
    assert!(!journal(&machine.dir, &create(&machine.dir, &machine.config), "first"));
}

#[test]
fn records_that_were_cut_off_do_not_come_back_over_those_in_their_place() {
    for cut in [|log: &Log| log.truncate(1), |log: &Log| log.restart(0, 0)] {
        let machine = Machine::new(LogConfig::default());
        let log = machine.log(0);
        assert!(journal(&machine.dir, &log, "of the last leader"));
        cut(&log).unwrap();
        assert!(log.durable_offset() <= log.log_end_offset());
        append(&log, &keyed("new")).unwrap();
        log.flush().unwrap();
        machine.every_cut_leaves(&values(&log).iter().map(String::as_str).collect::<Vec<_>>());
    }
}

#[test]
fn records_of_a_deleted_log_do_not_reach_the_next_one_of_its_name() {
    let machine = Machine::new(LogConfig::default());
    let old = machine.log(0);
    assert!(journal(&machine.dir, &old, "deleted"));
    machine.dir.delete(&old).unwrap();
    machine.after_cuts(|left| assert!(open(left, &machine.config).logs().is_empty()));
    machine.log(0);
    machine.every_cut_leaves(&["first"]);
}

#[test]
fn records_of_a_log_that_has_moved_away_do_not_reach_it_when_it_comes_back_with_others() {
    let (here, there) = (Machine::new(LogConfig::default()), Machine::new(LogConfig::default()));
    let log = here.log(0);
    assert!(journal(&here.dir, &log, "moves along"));
    let away = there.dir.begin_move(&log).unwrap().take_over(|_| {}).unwrap();
    here.dir.delete(&log).unwrap();
    there.every_cut_leaves(&["first", "moves along"]);
    away.truncate(1).unwrap();
    here.dir.begin_move(&away).unwrap().take_over(|_| {}).unwrap().flush().unwrap();
    here.every_cut_leaves(&["first"]);
}

#[test]
fn a_log_that_is_set_aside_has_all_of_its_records_in_its_own_files() {
    let machine = Machine::new(LogConfig::default());
    let log = machine.log(0);
    assert!(journal(&machine.dir, &log, "stray"));
    let aside = machine.dir.set_aside(&log).unwrap();
    let segment = |dir: &Path| bytes_of(&data_files(&dir.join(aside.file_name().unwrap()))[0]);
    machine.after_cuts(|left| assert_eq!(segment(left), segment(machine.temp.path())));
}

struct Free;
impl CompactionHooks for Free {
    fn throttle(&mut self, _: u64) -> Pace {
        Pace::Go
    }
}

#[test]
fn compaction_does_not_empty_a_journal_that_has_only_the_active_segment() {
    let machine = Machine::new(LogConfig { compact: true, min_cleanable_dirty_ratio: 0.0, ..tiny() });
    let (log, other) = (machine.log(0), machine.log(1));
    for value in [&"x".repeat(900), "active"] {
        append(&log, &keyed(value)).unwrap();
    }
    log.flush().unwrap();
    assert!(journal(&machine.dir, &log, "last") && journal(&machine.dir, &other, "second"));
    log.set_high_watermark(4);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    log.compact(&dirty, None, &mut CleanerMemory::new(1 << 20, 0.9, 4096), &mut Free, NOW).unwrap();
    assert!(other.needs_flush());
    machine.after_cuts(|left| assert_eq!(all_values(left), ["active last", "second"]));
}

#[test]
fn a_compacted_segment_gets_nothing_of_the_one_before_it_even_where_the_recovery_points_are_lost() {
    let machine = Machine::new(LogConfig { compact: true, min_cleanable_dirty_ratio: 0.0, ..tiny() });
    let log = machine.log(0);
    assert!(journal(&machine.dir, &log, "second") && journal(&machine.dir, &log, "third"));
    let large = "x".repeat(900);
    append(&log, &keyed(&large)).unwrap();
    log.set_high_watermark(4);
    let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
    log.compact(&dirty, None, &mut CleanerMemory::new(1 << 20, 0.9, 4096), &mut Free, NOW).unwrap();
    machine.after_cuts(|left| {
        std::fs::remove_file(left.join("recovery-point-offset-checkpoint")).unwrap();
        let found = only_log(&open(left, &machine.config));
        assert!(found.quarantine().is_none());
        assert_eq!(values(&found), ["third", &large]);
    });
}

#[test]
fn a_clean_stop_leaves_no_journal_and_a_start_takes_none_that_others_have_gone_on_without() {
    for stops_cleanly in [true, false] {
        let machine = Machine::new(LogConfig::default());
        let (root, log) = (machine.temp.path(), machine.log(0));
        assert!(journal(&machine.dir, &log, "unknown to them"));
        let stale: Vec<_> = journal_files(root).into_iter().map(|path| (bytes_of(&path), path)).collect();
        log.truncate(1).unwrap();
        append(&log, &keyed("theirs")).unwrap();
        if stops_cleanly {
            machine.dir.close().unwrap();
            assert_eq!(journal_files(root), [] as [PathBuf; 0]);
        } else {
            log.flush().unwrap();
            machine.dir.checkpoint().unwrap();
        }
        drop(machine.dir);
        stale.iter().for_each(|(bytes, path)| std::fs::write(path, bytes).unwrap());
        assert_eq!(values(&only_log(&open(root, &machine.config))), ["first", "theirs"]);
    }
}

/// Written down by hand: no change of the code changes these bytes.
#[test]
fn a_stored_journal_of_format_2_gives_its_records_to_a_segment_that_lacks_them() {
    let machine = Machine::new(LogConfig::default());
    let log = machine.log(0);
    let position = log.size_bytes() as usize;
    append(&log, &keyed("second")).unwrap();
    drop(machine.dir);
    let segment = data_files(&partition_path(machine.temp.path())).remove(0);
    let whole = bytes_of(&segment);
    let (kept, lost) = whole.split_at(position);
    std::fs::write(&segment, kept).unwrap();
    let (salt, number) = (&b"any salt"[..], |number: usize| (number as u32).to_be_bytes());
    let entry =
        [&b"\x08orders-0"[..], &[0; 8], &number(position), &2u64.to_be_bytes(), &number(lost.len()), lost].concat();
    let crc = jackdaw_protocol::crc::crc32c(&entry).to_be_bytes();
    let mut blocks = [[b"JDJN\0\0\0\x02", salt].concat(), [salt, &number(entry.len()), &crc, &entry].concat()];
    blocks.iter_mut().for_each(|block| block.resize(4096, 0));
    std::fs::write(machine.temp.path().join("journal-b"), blocks.concat()).unwrap();
    assert_eq!(values(&only_log(&open(machine.temp.path(), &machine.config))), ["first", "second"]);
}

/// Written down by hand too.
#[test]
fn a_stored_journal_of_format_3_creates_a_log_without_the_entries_that_it_has_voided() {
    let machine = Machine::new(LogConfig::default());
    machine.dir.clear_suspects().unwrap();
    drop(machine.dir);
    let crc = |bytes: &[u8]| jackdaw_protocol::crc::crc32c(bytes).to_be_bytes();
    let len = |bytes: &[u8]| (bytes.len() as u32).to_be_bytes();
    let entry = |base: i64, end: i64, bytes: &[u8]| {
        [&b"\x08orders-0"[..], &base.to_be_bytes(), &[0; 4], &end.to_be_bytes(), &len(bytes), bytes].concat()
    };
    let new_log = |id: u128, value| [entry(-2, 0, &id.to_be_bytes()), entry(0, 1, keyed(value).bytes())].concat();
    let files = [
        ("journal-b", 1_u64, vec![new_log(8, "deleted")]),
        ("journal-a", 2, vec![entry(-1, 0, &[]), new_log(9, "new")]),
    ];
    for (name, sequence, frames) in files {
        let head = [&b"JDJN\0\0\0\x03any salt"[..], &sequence.to_be_bytes()].concat();
        let frames = frames.iter().map(|entries| [&b"any salt"[..], &len(entries), &crc(entries), entries].concat());
        let mut blocks = Vec::from_iter([[&head[..], &crc(&head)].concat()].into_iter().chain(frames));
        blocks.iter_mut().for_each(|block| block.resize(4096, 0));
        std::fs::write(machine.temp.path().join(name), blocks.concat()).unwrap();
    }
    let log = only_log(&open(machine.temp.path(), &machine.config));
    assert_eq!((values(&log), log.topic_id()), (vec!["new".to_owned()], Uuid::from_u128(9)));
}

#[test]
fn a_journal_of_a_later_release_is_refused_and_kept() {
    let machine = Machine::new(LogConfig::default());
    drop(machine.dir);
    let path = machine.temp.path().join("journal-b");
    let mut bytes = bytes_of(&path).to_vec();
    bytes[7] = 4;
    std::fs::write(&path, &bytes).unwrap();
    let error =
        LogDir::open(machine.temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {}).err().unwrap();
    assert!(matches!(error, OpenError::OtherFormat { found: 4, known: 3, .. }), "{error}");
    assert_eq!(bytes_of(&path), bytes);
}

#[test]
fn on_a_disk_that_needs_room_for_each_write_logs_are_flushed_and_the_journal_comes_back_with_the_room() {
    let machine = Machine::new(LogConfig::default());
    let log = machine.log(0);
    assert!(journal(&machine.dir, &log, "second"));
    append(&log, &keyed("third")).unwrap();
    machine.disk.set_room(Some(200));
    assert_eq!(machine.dir.make_durable(std::slice::from_ref(&log)).remove(0).1.unwrap(), 3);
    machine.dir.empty_journal().unwrap();
    machine.every_cut_leaves(&["first", "second", "third"]);
    machine.disk.set_room(None);
    assert!(machine.dir.probe_space());
    assert!(journal(&machine.dir, &log, "fourth") && machine.dir.journal_needs_tending());
    machine.dir.tend_journal().unwrap();
    assert_eq!(journal_files(machine.temp.path()).len(), 2);
    machine.every_cut_leaves(&["first", "second", "third", "fourth"]);
}

#[test]
fn a_killed_broker_starts_on_such_a_disk_while_it_is_full() {
    let machine = Machine::new(LogConfig::default());
    assert!(journal(&machine.dir, &machine.log(0), "second"));
    drop(machine.dir);
    machine.disk.set_room(Some(0));
    let dir = open_with(machine.temp.path(), &machine.config, |options| options.faults = Some(machine.disk.clone()));
    assert_eq!(values(&only_log(&dir)), ["first", "second"]);
}

#[test]
fn nothing_is_durable_whose_sync_has_failed_or_whose_file_somebody_has_removed() {
    for removed in [None, Some("journal-a"), Some("orders-0/00000000000000000000.log")] {
        let temp = fast_temp();
        let fails = Arc::new(AtomicBool::new(false));
        let is_broken = fails.clone();
        let disk = move |operation: Operation, _: &Path| match operation {
            Operation::Sync if is_broken.load(Ordering::SeqCst) => Err(io::Error::other("broken")),
            _ => Ok(()),
        };
        let dir = open_with(temp.path(), &LogConfig::default(), |options| options.faults = Some(Arc::new(disk)));
        dir.tend_journal().unwrap();
        let log = flushed_log(&dir, 0, &LogConfig::default());
        append(&log, &keyed("second")).unwrap();
        match removed {
            Some(name) => std::fs::remove_file(temp.path().join(name)).unwrap(),
            None => fails.store(true, Ordering::SeqCst),
        }
        assert!(dir.make_durable(std::slice::from_ref(&log)).remove(0).1.is_err(), "{removed:?}");
        assert_eq!((log.durable_offset(), dir.is_online()), (1, false));
    }
}

#[test]
fn it_goes_on_beside_a_flush_of_records_and_not_beside_one_that_has_more_to_sync() {
    for is_new_copy in [false, true] {
        let temp = fast_temp();
        let ((arrived, has_arrived), (go_on, may_go_on)) = (mpsc::channel(), mpsc::channel::<()>());
        let gate = Arc::new(Mutex::new(None));
        let closed = gate.clone();
        let disk = move |operation: Operation, path: &Path| {
            let is_segment = operation == Operation::Sync && path.extension().is_some_and(|end| end == "log");
            let gate: Option<mpsc::Receiver<()>> = closed.lock().unwrap().take_if(|_| is_segment);
            if let Some(gate) = gate {
                arrived.send(()).unwrap();
                let _ = gate.recv();
            }
            Ok(())
        };
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(Arc::new(disk)));
        dir.tend_journal().unwrap();
        let log = flushed_log(&dir, 0, &tiny());
        append(&log, &keyed("second")).unwrap();
        if is_new_copy {
            log.write_copy_id(1).unwrap();
        }
        *gate.lock().unwrap() = Some(may_go_on);
        let was_taken = std::thread::scope(|scope| {
            let _go_on = go_on;
            scope.spawn(|| log.flush().unwrap());
            has_arrived.recv().unwrap();
            journal(&dir, &log, "")
        });
        assert_eq!(was_taken, !is_new_copy);
    }
}

/// The state after a power cut in which the segments lost everything after "first". `journal-a` has one frame of one block for
/// each of `partitions`, whose record is the number of the frame.
fn only_in_the_journal(partitions: &[i32]) -> tempfile::TempDir {
    let (temp, config) = (fast_temp(), LogConfig::default());
    let dir = open_with(temp.path(), &config, |options| options.journal_bytes = 64 << 10);
    dir.tend_journal().unwrap();
    let logs = [0, 1, 2].map(|partition| flushed_log(&dir, partition, &config));
    let synced = logs[0].size_bytes();
    for (frame, partition) in partitions.iter().enumerate() {
        assert!(journal(&dir, &logs[*partition as usize], &frame.to_string()));
    }
    drop(dir);
    for log in logs {
        std::fs::File::options().write(true).open(&data_files(log.path())[0]).unwrap().set_len(synced).unwrap();
    }
    temp
}

fn all_values(root: &Path) -> Vec<String> {
    let logs = open(root, &LogConfig::default()).logs();
    logs.iter().map(|log| values(log)[1..].join(" ")).collect()
}

#[test]
fn a_failed_stat_fails_startup_and_keeps_the_journal() {
    // A link to itself gives ELOOP, also to root; one without a target stands for an unmounted disk.
    let links = [("orders-1", "orders-1"), ("orders-1", "unmounted"), ("journal-a", "journal-a")];
    for (name, target) in links {
        let temp = only_in_the_journal(&[0, 1, 2]);
        let (path, aside) = (temp.path().join(name), temp.path().join("aside"));
        std::fs::rename(&path, &aside).unwrap();
        std::os::unix::fs::symlink(target, &path).unwrap();
        let opened = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {});
        let error = opened.map(drop).expect_err(target).to_string();
        assert!(error.contains(path.to_str().unwrap()), "{error}");
        std::fs::remove_file(&path).unwrap();
        std::fs::rename(&aside, &path).unwrap();
        assert_eq!(all_values(temp.path()), ["0", "1", "2"]);
    }
}

#[test]
fn a_partition_or_a_mark_that_cannot_be_checked_is_not_taken_for_missing() {
    for name in ["orders-7", "import-unfinished", "__cluster_metadata-0"] {
        let temp = fast_temp();
        std::os::unix::fs::symlink(name, temp.path().join(name)).unwrap();
        let opened = LogDir::open(temp.path(), LogDirOptions::new(1), &|_| LogConfig::default(), &|_| {});
        assert!(opened.map(drop).expect_err(name).to_string().contains(name));
    }
}

#[test]
fn an_unreadable_frame_is_reported_its_file_is_kept_and_later_frames_are_restored() {
    type Change = fn(&mut [u8]);
    let (payload, length, salt, zeros): (Change, Change, Change, Change) =
        (|block| block[60] ^= 1, |block| block[8] ^= 1, |block| block[3] ^= 1, |block| block.fill(0));
    // Partition 0 has two frames after block 2, which proves that blocks 1 and 2 had been synced.
    let cases = [
        (2, payload, "corrupt", ["0 2 3", "", "4"]),
        (2, length, "corrupt", ["0 2 3", "", "4"]),
        (2, zeros, "corrupt", ["0 2 3", "", "4"]),
        (3, zeros, "torn", ["0", "1", "4"]),
        (5, payload, "torn", ["0 2 3", "1", ""]),
        (5, salt, "corrupt", ["0 2 3", "1", ""]),
        (0, zeros, "corrupt", ["", "", ""]),
        (0, |block| block[11] ^= 1, "corrupt", ["", "", ""]),
        (0, |block| block[23] ^= 2, "corrupt", ["", "", ""]),
    ];
    for (case, (block, change, kept_as, expected)) in cases.into_iter().enumerate() {
        let temp = only_in_the_journal(&[0, 1, 0, 0, 2]);
        let mut bytes = bytes_of(&temp.path().join("journal-a")).to_vec();
        change(&mut bytes[block * 4096..][..4096]);
        std::fs::write(temp.path().join("journal-a"), &bytes).unwrap();
        for _restart in 0..2 {
            assert_eq!(all_values(temp.path()), expected, "case {case}");
            assert!(bytes_of(&temp.path().join(format!("journal-a.{kept_as}"))) == bytes, "case {case}");
            assert_eq!(journal_files(temp.path()), [] as [PathBuf; 0]);
            let report = std::fs::read_to_string(temp.path().join("damage-report.txt"));
            assert_eq!(report.is_ok_and(|text| text.contains("journal-a.corrupt")), kept_as == "corrupt");
        }
    }
}

#[test]
fn stale_frames_after_the_end_of_a_reused_file_are_no_corruption() {
    let machine = Machine::new(LogConfig::default());
    let log = machine.log(0);
    assert!((0..14).all(|_| journal(&machine.dir, &log, "stale")));
    machine.dir.empty_journal().unwrap();
    assert!(journal(&machine.dir, &log, "current"));
    machine.after_cuts(|left| {
        assert_eq!(only_log(&open(left, &machine.config)).log_end_offset(), 16);
        assert_eq!([files_with(left, "torn"), files_with(left, "corrupt")].concat(), [] as [PathBuf; 0]);
    });
}

/// Runs `concurrent` while the frame of a second record is being synced. The frame must succeed.
fn during_a_journal_sync(concurrent: impl FnOnce(&LogDir, &Arc<Log>)) {
    let temp = fast_temp();
    let ((arrived, has_arrived), (resume, may_resume)) = (mpsc::channel(), mpsc::channel::<()>());
    let gate = Arc::new(Mutex::new(None));
    let closed = gate.clone();
    let disk = move |operation: Operation, path: &Path| {
        let is_journal = operation == Operation::Sync && path.ends_with("journal-a");
        let gate: Option<mpsc::Receiver<()>> = closed.lock().unwrap().take_if(|_| is_journal);
        if let Some(gate) = gate {
            arrived.send(()).unwrap();
            let _ = gate.recv();
        }
        Ok(())
    };
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(Arc::new(disk)));
    dir.tend_journal().unwrap();
    let log = flushed_log(&dir, 0, &tiny());
    append(&log, &keyed("second")).unwrap();
    *gate.lock().unwrap() = Some(may_resume);
    let mut journaled = std::thread::scope(|scope| {
        let resume = resume;
        let syncing = scope.spawn(|| dir.journal(std::slice::from_ref(&log)));
        has_arrived.recv().unwrap();
        concurrent(&dir, &log);
        drop(resume);
        syncing.join().unwrap()
    });
    assert_eq!(journaled.done.remove(0).1.unwrap(), 2);
    assert!(dir.is_online());
}

#[test]
fn deleting_a_segment_during_its_journal_sync_keeps_the_directory_online() {
    during_a_journal_sync(|dir, log| {
        append(log, &keyed(&"x".repeat(900))).unwrap();
        log.set_high_watermark(3);
        log.delete_records_before(2).unwrap();
        assert_eq!(dir.purge_all(), 1);
    });
}

#[test]
fn removing_the_journal_during_its_sync_keeps_the_directory_online() {
    during_a_journal_sync(|dir, _| {
        dir.close().unwrap();
        assert_eq!(journal_files(dir.path()), [] as [PathBuf; 0]);
    });
}

/// A disk that counts the bytes written to it.
#[derive(Default)]
struct Counting(AtomicU64);

impl FileSystem for Counting {
    fn write_at(&self, file: &File, _: &Path, parts: &[io::IoSlice<'_>], position: u64) -> io::Result<usize> {
        let written = rustix::io::pwritev(file, parts, position)?;
        self.0.fetch_add(written as u64, Ordering::Relaxed);
        Ok(written)
    }
}

#[test]
fn a_busy_directory_writes_bulk_records_once_and_still_journals_small_ones() {
    let (temp, disk, config) = (fast_temp(), Arc::new(Counting::default()), LogConfig::default());
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let logs: Vec<_> = (0..16).map(|partition| flushed_log(&dir, partition, &config)).collect();
    let quiet = flushed_log(&dir, 16, &config);
    let batch = keyed(&"x".repeat(16_000));
    // Returns the bytes written for each byte appended.
    let amplification = |rounds: usize| {
        let (before, mut appended) = (disk.0.load(Ordering::Relaxed), 0);
        for batches in [8, 6, 1, 7].into_iter().cycle().take(rounds) {
            for log in &logs {
                assert!(append_all(log, &vec![batch.clone(); batches], 0, NOW).iter().all(Result::is_ok));
                appended += batches * batch.size_in_bytes();
            }
            assert!(dir.make_durable(&logs).iter().all(|(_, result)| result.is_ok()));
            assert!(logs.iter().all(|log| log.durable_offset() == log.log_end_offset()));
            dir.tend_journal().unwrap();
        }
        (disk.0.load(Ordering::Relaxed) - before) as f64 / appended as f64
    };
    let at_first = amplification(28);
    assert!((1.5..2.5).contains(&at_first), "{at_first}");
    let when_busy = amplification(8);
    assert!(when_busy < 1.01, "{when_busy}");
    assert!(journal(&dir, &quiet, "small"));
    dir.set_time(Duration::from_secs(10));
    assert!(journal(&dir, &logs[0], &"x".repeat(100_000)), "the disk has bandwidth to spare again");
}
