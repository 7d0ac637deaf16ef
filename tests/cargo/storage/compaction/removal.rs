//! A replicated log removes tombstones and markers only with permission, and stores how far it has.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use jackdaw_storage::Operation;
use rustix::io::Errno;

use super::transactions::{end, transaction};
use super::*;

const FILE: &str = "removal-offset-checkpoint";
const TOMBSTONE: i64 = 1;
const MARKER: i64 = 2;

fn config() -> LogConfig {
    LogConfig { delete_retention_ms: 1000, ..compacted() }
}

/// One round of a replicated log, with new records in its dirty part.
fn round(log: &Log, now_ms: i64, may_remove: &dyn Fn(i64, i64) -> bool) -> Result<Compacted, CompactError> {
    seal(log);
    let dirty = log.compaction_candidate(now_ms, None).unwrap().unwrap();
    let done = log.compact(&dirty, Some(may_remove), &mut memory(), &mut Free, now_ms)?;
    log.set_cleaned_offset(done.clean_until)?;
    Ok(done)
}

/// Writes a tombstone and a marker without records, whose delete horizon is `NOW + 1000`.
fn fill(log: &Log) {
    put(log, "a", "1");
    append(log, &keyed(Codec::None, &[("a", None)])).unwrap();
    assert_eq!(end(log, 7, false), MARKER);
    transaction(log, 7, &[("b", "1")], true);
    round(log, NOW, &|_, _| true).unwrap();
}

/// Which of the tombstone and the marker are left.
fn left(log: &Log) -> Vec<i64> {
    let with_records = batches(log).into_iter().filter(|batch| batch.header().record_count() > 0);
    with_records.map(|batch| batch.header().base_offset()).filter(|offset| *offset <= MARKER).collect()
}

#[test]
fn expired_tombstones_and_markers_are_removed_only_with_permission() {
    let temp = fast_temp();
    let dir = open(temp.path(), &config());
    let log = create(&dir, &config());
    fill(&log);
    round(&log, NOW + 1005, &|_, expired_ms| expired_ms != 5).unwrap();
    assert_eq!((left(&log), log.removal_offset()), (vec![TOMBSTONE, MARKER], 0));
    round(&log, NOW + 1005, &|offset, _| offset < MARKER).unwrap();
    assert_eq!((left(&log), log.removal_offset()), (vec![MARKER], TOMBSTONE + 1));
    round(&log, NOW + 1005, &|_, _| true).unwrap();
    assert_eq!((left(&log), log.removal_offset()), (vec![], MARKER + 1));
}

#[test]
fn replica_removes_nothing_from_the_dirty_part() {
    let temp = fast_temp();
    let dir = open(temp.path(), &config());
    let log = create(&dir, &config());
    fill(&log);
    // As on a follower, which receives batches with their horizons set.
    log.set_cleaned_offset(0).unwrap();
    round(&log, NOW + 1000, &|_, _| true).unwrap();
    assert_eq!(left(&log), [TOMBSTONE, MARKER]);
}

#[test]
fn removal_offset_survives_a_restart_and_falls_back_to_the_cleaned_offset() {
    let temp = fast_temp();
    let dir = open(temp.path(), &config());
    let log = create(&dir, &config());
    fill(&log);
    let cleaned = round(&log, NOW + 1000, &|_, _| true).unwrap().clean_until;
    drop((log, dir));
    let reopened = || only_log(&open(temp.path(), &config())).removal_offset();
    assert_eq!(reopened(), MARKER + 1);
    std::fs::write(temp.path().join(FILE), "corrupt").unwrap();
    assert_eq!(reopened(), cleaned);
    std::fs::remove_file(temp.path().join(FILE)).unwrap();
    assert_eq!(reopened(), cleaned);
}

#[test]
fn nothing_is_removed_until_the_removal_offset_is_stored() {
    let (temp, is_full) = (fast_temp(), Arc::new(AtomicBool::new(false)));
    let fails = Arc::clone(&is_full);
    let faults = move |_: Operation, path: &Path| -> io::Result<()> {
        let is_it = path.ends_with(format!("{FILE}.tmp")) && fails.load(Ordering::SeqCst);
        if is_it { Err(Errno::MFILE.into()) } else { Ok(()) }
    };
    let dir = open_with(temp.path(), &config(), |options| options.faults = Some(Arc::new(faults)));
    let log = create(&dir, &config());
    fill(&log);
    is_full.store(true, Ordering::SeqCst);
    for _ in 0..2 {
        round(&log, NOW + 1000, &|_, _| true).unwrap_err();
        assert_eq!(left(&log), [TOMBSTONE, MARKER]);
    }
    is_full.store(false, Ordering::SeqCst);
    round(&log, NOW + 1000, &|_, _| true).unwrap();
    assert_eq!(bytes_of(&temp.path().join(FILE)), format!("0\n1\n{TOPIC} 0 {}\n", MARKER + 1).as_bytes());
}

#[test]
fn removal_offset_moves_with_its_log_and_is_deleted_with_it() {
    let temps = [fast_temp(), fast_temp()];
    let [from, to] = [0, 1].map(|at| open(temps[at].path(), &config()));
    let log = create(&from, &config());
    put(&log, "a", "1");
    log.raise_removal_offset(9).unwrap();
    log.raise_removal_offset(4).unwrap();
    let moved = to.begin_move(&log).unwrap().take_over(|_| {}).unwrap();
    assert_eq!(moved.removal_offset(), 9);
    to.delete(&moved).unwrap();
    assert_eq!(create(&to, &config()).removal_offset(), 0);
}

#[test]
fn log_without_other_replicas_stores_no_removal_offset() {
    let temp = fast_temp();
    let dir = open(temp.path(), &config());
    let log = create(&dir, &config());
    append(&log, &keyed(Codec::None, &[("a", None)])).unwrap();
    seal(&log);
    compact_once(&log, NOW).unwrap();
    let cleaned = compact_again(&log, NOW + 1000).clean_until;
    assert!(rows(&log).is_empty() && !temp.path().join(FILE).exists());
    assert_eq!(log.removal_offset(), cleaned);
}
