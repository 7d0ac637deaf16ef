//! The journal's files: when they are created, how large they become, and when they lose a deleted log's bytes.

use super::*;
use crate::cache::disk_temp;

const MIB: u64 = 1 << 20;

/// A disk whose syncs take no time.
struct Unsynced;

impl FileSystem for Unsynced {
    fn sync(&self, _: &File, _: &Path) -> io::Result<()> {
        Ok(())
    }
}

/// A directory after the checkpointer's first round. It is on a disk, because the free space limits the journal's size.
fn start() -> (tempfile::TempDir, LogDir, Arc<Log>) {
    let (temp, config) = (disk_temp(), LogConfig::default());
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(Arc::new(Unsynced)));
    dir.run_checkpointer().unwrap();
    let log = flushed_log(&dir, 0, &config);
    (temp, dir, log)
}

fn total_len(root: &Path) -> u64 {
    journal_files(root).iter().map(|path| path.metadata().unwrap().len()).sum()
}

fn files_containing(root: &Path, text: &str) -> usize {
    journal_files(root).iter().filter(|path| String::from_utf8_lossy(&bytes_of(path)).contains(text)).count()
}

#[test]
fn first_round_of_the_checkpointer_creates_the_journal_for_the_first_commit() {
    let (temp, dir, log) = start();
    assert_eq!(journal_files(temp.path()).len(), 2);
    assert!(journal(&dir, &log, "second"));
}

#[test]
fn directory_on_a_full_disk_opens_and_serves_without_a_journal() {
    let (temp, config) = (fast_temp(), LogConfig::default());
    let dir = open(temp.path(), &config);
    flushed_log(&dir, 0, &config);
    dir.close().unwrap();
    drop(dir);
    let disk = Arc::new(Faulty::new(temp.path()));
    disk.set_room(Some(0));
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    dir.run_checkpointer().unwrap();
    assert!(dir.is_online() && journal_files(temp.path()).is_empty());
    assert_eq!(values(&only_log(&dir)), ["first"]);
}

#[test]
fn journal_of_one_synchronous_producer_stays_within_9_mib() {
    let (temp, dir, log) = start();
    for _ in 0..300 {
        assert!((0..16).all(|_| journal(&dir, &log, "small")));
        dir.run_checkpointer().unwrap();
        assert!(total_len(temp.path()) <= 9 * MIB, "{}", total_len(temp.path()));
    }
}

#[test]
fn file_that_has_outgrown_its_logs_shrinks_at_reuse() {
    let (temp, dir, log) = start();
    assert!((0..2_000).all(|_| journal(&dir, &log, "small")));
    assert!(total_len(temp.path()) > 8 * MIB);
    dir.run_checkpointer().unwrap();
    assert!(total_len(temp.path()) < 5 * MIB, "{}", total_len(temp.path()));
}

/// Leaves a record of `log` in each file, after more frames than a test writes later.
fn journal_to_both_files(dir: &LogDir, log: &Arc<Log>, value: &str) {
    let write = || assert!((0..50).all(|_| journal(dir, log, "filler")) && journal(dir, log, value));
    write();
    dir.empty_journal().unwrap();
    write();
    assert_eq!(files_containing(dir.path(), value), 2);
}

#[test]
fn deleted_logs_records_leave_both_files_within_a_minute_while_another_log_commits() {
    let (temp, dir, log) = start();
    let other = flushed_log(&dir, 1, &LogConfig::default());
    journal_to_both_files(&dir, &log, "personal data");
    dir.delete(&log).unwrap();
    for seconds in (0..=60).step_by(2) {
        dir.set_time(Duration::from_secs(seconds));
        assert!(journal(&dir, &other, "other"));
        dir.run_checkpointer().unwrap();
    }
    assert_eq!(files_containing(temp.path(), "personal data"), 0);
}

#[test]
fn deletion_wakes_the_checkpointer_of_an_idle_directory_which_erases_both_files() {
    let (temp, dir, log) = start();
    let is_woken = Arc::new(AtomicBool::new(false));
    let flag = is_woken.clone();
    dir.set_checkpointer_waker(move || flag.store(true, Ordering::Relaxed));
    journal_to_both_files(&dir, &log, "personal data");
    dir.set_time(Duration::from_secs(60));
    assert!(!dir.run_checkpointer().unwrap(), "the checkpointer sleeps");
    assert_eq!(files_containing(temp.path(), "personal data"), 2);
    is_woken.store(false, Ordering::Relaxed);
    dir.delete(&log).unwrap();
    assert!(is_woken.load(Ordering::Relaxed));
    assert!(!dir.run_checkpointer().unwrap());
    assert_eq!(files_containing(temp.path(), "personal data"), 0);
}

#[test]
fn copy_id_of_a_new_log_survives_a_power_failure_without_a_flush() {
    let machine = Machine::new(LogConfig::default());
    machine.dir.clear_suspects().unwrap();
    let log = create(&machine.dir, &machine.config);
    log.write_copy_id(5).unwrap();
    assert!(journal(&machine.dir, &log, "first") && log.flushed_offset() == 0);
    machine.after_cuts(|left| {
        let dir = open(left, &machine.config);
        let found = only_log(&dir);
        assert_eq!((values(&found), found.read_copy_id().unwrap()), (vec!["first".to_owned()], 5));
    });
}

#[test]
fn replay_repairs_a_copy_id_that_has_lost_its_last_digits() {
    let machine = Machine::new(LogConfig::default());
    machine.dir.clear_suspects().unwrap();
    let log = create(&machine.dir, &machine.config);
    log.write_copy_id(1234).unwrap();
    assert!(journal(&machine.dir, &log, "first"));
    machine.after_cuts(|left| {
        let partition = left.join(log.path().file_name().unwrap());
        std::fs::create_dir_all(&partition).unwrap();
        std::fs::write(partition.join("copy-id"), "12").unwrap();
        assert_eq!(only_log(&open(left, &machine.config)).read_copy_id().unwrap(), 1234);
    });
}
