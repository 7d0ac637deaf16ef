//! Records that a log discards are set aside: what is kept, for how long, and what a crash or a full disk leaves.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::Arc;

use jackdaw_protocol::records::records;
use jackdaw_storage::discard::{Kept, Limits, Reason, Severity};
use jackdaw_storage::inspect::{BatchAt, Check, Item, SegmentReader};
use jackdaw_storage::{FileSystem, Log, LogDir};
use rand::SeedableRng;
use rand::rngs::StdRng;
use uuid::Uuid;

use crate::support::faulty::Faulty;
use crate::support::*;

mod journal;
mod restored;

const DAY_MS: i64 = 86_400_000;

fn value(offset: i64) -> Vec<u8> {
    format!("{offset:0100}").into_bytes()
}

/// Appends 20 flushed records, five to a segment.
fn fill(log: &Log) {
    for offset in 0..20 {
        append(log, &batch(&[std::str::from_utf8(&value(offset)).unwrap()])).unwrap();
    }
    log.flush().unwrap();
}

fn filled(dir: &LogDir, partition: i32, high_watermark: i64) -> Arc<Log> {
    let log = dir.create(TOPIC, Uuid::from_u128(7), partition, tiny()).unwrap();
    fill(&log);
    log.set_high_watermark(high_watermark);
    log
}

fn expected(offsets: impl IntoIterator<Item = i64>) -> BTreeMap<i64, Vec<u8>> {
    offsets.into_iter().map(|offset| (offset, value(offset))).collect()
}

/// The intact records in the files of an entry, by offset.
fn in_files(dir: &LogDir, kept: &Kept) -> BTreeMap<i64, Vec<u8>> {
    let mut found = BTreeMap::new();
    for file in data_files(&dir.path().join(&*kept.name)) {
        let bytes = bytes_of(&file);
        let mut reader = SegmentReader::new(&bytes[..], bytes.len() as u64, 0);
        while let Some(item) = reader.next().unwrap() {
            let Item::Batch(BatchAt { check: Check::Whole(batch), .. }) = item else { continue };
            let decoded = records(&batch, 1 << 20).unwrap();
            for record in decoded.iter().map(Result::unwrap) {
                found.insert(decoded.offset(&record), record.value.unwrap_or_default().to_vec());
            }
        }
    }
    found
}

fn all_kept(dir: &LogDir) -> BTreeMap<i64, Vec<u8>> {
    dir.discarded().iter().flat_map(|kept| in_files(dir, kept)).collect()
}

fn only_entry(dir: &LogDir) -> Arc<Kept> {
    let [kept] = <[_; 1]>::try_from(dir.discarded()).unwrap();
    kept
}

fn directories(root: &Path) -> usize {
    std::fs::read_dir(root).unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir()).count()
}

#[test]
fn truncation_copies_the_tail_and_renames_whole_segments() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir, 0, 7);
    let inodes = |path: &Path| data_files(path).iter().map(|file| file.metadata().unwrap().ino()).collect::<Vec<_>>();
    let before = inodes(log.path());
    log.truncate(7).unwrap();
    let kept = only_entry(&dir);
    assert_eq!(in_files(&dir, &kept), expected(7..20));
    assert_eq!(inodes(&temp.path().join(&*kept.name))[1..], before[2..]);
    let entry = &kept.entry;
    assert_eq!((entry.first_offset, entry.kept_from, entry.end_offset), (7, 7, 20));
    assert_eq!((entry.reason, entry.severity, dir.discard_incidents()), (Reason::Diverged, Severity::Ordinary, 0));
    dir.close().unwrap();
    drop((log, dir));
    assert_eq!(only_entry(&open(temp.path(), &tiny())), kept);
}

#[test]
fn segments_are_copied_on_a_file_system_without_hard_links() {
    struct NoLinks;
    impl FileSystem for NoLinks {
        fn hard_link(&self, _: &Path, _: &Path) -> io::Result<()> {
            Err(rustix::io::Errno::PERM.into())
        }
    }
    let temp = fast_temp();
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(Arc::new(NoLinks)));
    filled(&dir, 0, 0).truncate(0).unwrap();
    assert_eq!(all_kept(&dir), expected(0..20));
}

#[test]
fn only_a_loss_below_the_high_watermark_is_an_incident() {
    type Discard = fn(&LogDir, &Arc<Log>);
    let cases: [(Discard, Option<(i64, Severity)>); 9] = [
        (|_, log| log.truncate(10).unwrap(), Some((10, Severity::Ordinary))),
        (|_, log| log.truncate(9).unwrap(), Some((9, Severity::Incident))),
        (|_, log| log.restart(5, 5).unwrap(), Some((5, Severity::Incident))),
        (|_, log| log.restart_at(0, 0, Reason::Compaction).unwrap(), Some((0, Severity::Ordinary))),
        (|dir, log| dir.discard(std::slice::from_ref(log), Reason::Reassigned).unwrap(), Some((0, Severity::Ordinary))),
        (|dir, log| drop(dir.set_aside(log).unwrap()), Some((0, Severity::Ordinary))),
        // Retention or a user has deleted these.
        (|_, log| log.restart(50, 50).unwrap(), None),
        (|_, log| assert_eq!(log.delete_records_before(10).unwrap(), 10), None),
        (|dir, log| dir.delete(log).unwrap(), None),
    ];
    for (case, (discard, outcome)) in cases.into_iter().enumerate() {
        let temp = fast_temp();
        let dir = open(temp.path(), &tiny());
        discard(&dir, &filled(&dir, 0, 10));
        let found = dir.discarded().first().map(|kept| (kept.entry.kept_from, kept.entry.severity));
        assert_eq!(found, outcome, "case {case}");
        assert_eq!(all_kept(&dir), expected(outcome.map_or(20, |(from, _)| from)..20), "case {case}");
        assert_eq!(dir.discard_incidents(), u64::from(matches!(outcome, Some((_, Severity::Incident)))), "case {case}");
    }
}

#[test]
fn a_restart_keeps_the_log_if_size_based_retention_may_have_deleted_other_records_at_its_offsets() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir, 0, 20);
    log.update_config(jackdaw_storage::LogConfig { retention_bytes: 1 << 20, ..tiny() });
    log.restart(50, 50).unwrap();
    assert_eq!(all_kept(&dir), expected(0..20));
    let kept = only_entry(&dir);
    assert_eq!((kept.entry.reason, kept.entry.severity), (Reason::Retention, Severity::Unconfirmed));
}

#[test]
fn a_removed_replica_keeps_the_records_that_only_the_journal_had_synced() {
    let (temp, after) = (fast_temp(), fast_temp());
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    dir.tend_journal().unwrap();
    let log = create(&dir, &tiny());
    for offset in 0..4 {
        append(&log, &batch(&[std::str::from_utf8(&value(offset)).unwrap()])).unwrap();
        dir.make_durable(std::slice::from_ref(&log)).remove(0).1.unwrap();
    }
    assert!(log.flushed_offset() < log.durable_offset());
    dir.discard(&[log], Reason::Reassigned).unwrap();
    disk.materialize(after.path(), &mut StdRng::seed_from_u64(1));
    assert_eq!(all_kept(&open(after.path(), &tiny())), expected(0..4));
}

#[test]
fn after_a_power_failure_at_any_step_each_record_is_in_the_log_or_set_aside() {
    type Discard = fn(&LogDir, &Arc<Log>) -> bool;
    let cases: [Discard; 4] = [
        |_, log| log.truncate(7).is_ok(),
        |_, log| log.read(8, 1, true, 20).is_ok_and(|_held| log.truncate(7).is_ok()),
        |_, log| log.truncate(0).is_ok(),
        |dir, log| dir.discard(std::slice::from_ref(log), Reason::Reassigned).is_ok(),
    ];
    for (case, discard) in cases.into_iter().enumerate() {
        for operations in 0.. {
            let temp = fast_temp();
            let disk = Arc::new(Faulty::new(temp.path()));
            let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
            let log = filled(&dir, 0, 20);
            dir.checkpoint().unwrap();
            disk.cut_power_after(operations);
            let is_done = discard(&dir, &log);
            for seed in 0..3 {
                let after = fast_temp();
                disk.materialize(after.path(), &mut StdRng::seed_from_u64(operations * 3 + seed));
                let dir = open(after.path(), &tiny());
                let mut found = all_kept(&dir);
                found.extend(dir.logs().iter().flat_map(|log| read_all(log)));
                assert_eq!(found, expected(0..20), "case {case}, after {operations} operations");
            }
            if is_done {
                break;
            }
        }
    }
}

#[test]
fn recovery_keeps_what_follows_a_corrupt_batch() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    fill(&create(&dir, &tiny()));
    drop(dir); // a crash before the first checkpoint
    let second = &data_files(&partition_path(temp.path()))[1];
    let mut bytes = bytes_of(second).to_vec();
    let in_offset_7 = bytes.len() / 2;
    bytes[in_offset_7] ^= 1;
    std::fs::write(second, bytes).unwrap();
    let dir = open(temp.path(), &tiny());
    assert_eq!(only_log(&dir).log_end_offset(), 7);
    assert_eq!(all_kept(&dir), expected(8..20));
    let describe = |kept: &Arc<Kept>| (kept.entry.first_offset, kept.entry.end_offset, kept.entry.severity);
    let mut entries: Vec<_> = dir.discarded().iter().map(describe).collect();
    entries.sort_unstable();
    assert_eq!(entries, [(7, 10, Severity::Unconfirmed), (10, 20, Severity::Unconfirmed)]);
}

#[test]
fn a_full_disk_evicts_ordinary_entries_then_unconfirmed_ones_and_never_an_incident_or_a_stray() {
    /// Full while the entries of any of these partitions have records.
    struct FullWhile(std::sync::Mutex<Vec<i32>>, std::path::PathBuf);
    impl FileSystem for FullWhile {
        fn write_at(&self, file: &std::fs::File, path: &Path, parts: &[io::IoSlice<'_>], at: u64) -> io::Result<usize> {
            let takes_space = |partition: &i32| {
                let names = std::fs::read_dir(&self.1).unwrap().map(|entry| entry.unwrap());
                let mut entries =
                    names.filter(|it| it.file_name().to_string_lossy().starts_with(&format!("{TOPIC}-{partition}.")));
                entries.any(|entry| !data_files(&entry.path()).is_empty())
            };
            if self.0.lock().unwrap().iter().any(takes_space) {
                return Err(io::ErrorKind::StorageFull.into());
            }
            faulty::System.write_at(file, path, parts, at)
        }
    }
    let temp = fast_temp();
    // A crash before the checkpoint: the high watermark of partition 1 is 0 afterwards.
    drop(filled(&open(temp.path(), &tiny()), 1, 20));
    let disk = Arc::new(FullWhile(Default::default(), temp.path().to_owned()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    let (recovered, live) = (only_log(&dir), filled(&dir, 9, 0));
    filled(&dir, 2, 20).truncate(0).unwrap();
    recovered.truncate(0).unwrap();
    dir.discard(&[filled(&dir, 0, 20)], Reason::Reassigned).unwrap();
    dir.set_aside(&filled(&dir, 3, 20)).unwrap();
    for partition in 0..2 {
        disk.0.lock().unwrap().push(partition);
        assert!(append(&live, &batch(&["rejected"])).is_err() && dir.is_full());
        assert!(dir.probe_space());
        append(&live, &batch(&["accepted"])).unwrap();
        let entries = dir.discarded();
        let with_records = entries.iter().filter(|kept| !in_files(&dir, kept).is_empty());
        assert_eq!(with_records.map(|kept| kept.entry.partition).collect::<Vec<_>>(), Vec::from_iter(partition + 1..4));
    }
    disk.0.lock().unwrap().push(2);
    assert!(append(&live, &batch(&["rejected"])).is_err() && !dir.probe_space());
    dir.expire_discarded(NOW).unwrap();
    let kept: Vec<_> = dir.discarded().iter().map(|kept| (kept.entry.partition, in_files(&dir, kept))).collect();
    assert_eq!(kept, [(2, expected(0..20)), (3, expected(0..20))]);
}

#[test]
fn a_large_entry_is_evicted_before_an_older_small_one_of_its_severity() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    filled(&dir, 0, 20).truncate(19).unwrap();
    filled(&dir, 1, 20).truncate(0).unwrap();
    // A sparse file: the entry exceeds the share, and takes no space.
    let (share, large) = (dir.total_and_usable_bytes().unwrap().0 / 100, temp.path().join(&*dir.discarded()[1].name));
    std::fs::File::options().write(true).open(&data_files(&large)[0]).unwrap().set_len(share + 1).unwrap();
    drop(dir);
    let dir = open(temp.path(), &tiny());
    dir.set_discard_limits(Limits { retention_ms: i64::MAX, disk_percent: 1, includes_deleted_topics: false });
    dir.expire_discarded(NOW).unwrap();
    assert_eq!(dir.discarded().iter().map(|kept| kept.entry.kept_from).collect::<Vec<_>>(), [19, 5]);
}

#[test]
fn committed_records_are_truncated_only_when_the_disk_has_space_to_keep_them() {
    for offset in [0, 17] {
        let temp = fast_temp();
        let disk = Arc::new(Faulty::new(temp.path()));
        let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
        let log = filled(&dir, 0, 20);
        disk.set_room(Some(0));
        assert!(log.truncate(offset).unwrap_err().is_full_disk());
        assert!(!log.truncate_in_place(offset, false, Reason::Diverged).unwrap());
        assert_eq!(BTreeMap::from_iter(read_all(&log)), expected(0..20));
        disk.set_room(None);
        assert!(dir.probe_space());
        log.truncate(offset).unwrap();
        assert_eq!(all_kept(&dir), expected(offset..20));
    }
}

#[test]
fn torn_write_below_the_high_watermark_is_no_incident() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = filled(&dir, 0, 20);
    append(&log, &batch(&["synced only by the followers"])).unwrap();
    log.set_high_watermark(21);
    dir.checkpoint().unwrap();
    drop((log, dir)); // a crash
    let last = data_files(&partition_path(temp.path())).pop().unwrap();
    let file = std::fs::File::options().write(true).open(&last).unwrap();
    file.set_len(file.metadata().unwrap().len() - 1).unwrap();
    let dir = open(temp.path(), &tiny());
    let entry = only_entry(&dir).entry.clone();
    assert_eq!((entry.first_offset, entry.high_watermark, entry.severity), (20, 21, Severity::Unconfirmed));
}

#[test]
fn stray_that_the_operator_deletes_is_no_longer_listed() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    std::fs::remove_dir_all(dir.set_aside(&filled(&dir, 0, 20)).unwrap()).unwrap();
    dir.expire_discarded(NOW).unwrap();
    assert_eq!(dir.discarded(), []);
}

#[test]
fn an_incident_is_reported_although_the_settings_keep_nothing() {
    let temp = fast_temp();
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    let log = filled(&dir, 0, 20);
    dir.set_discard_limits(Limits { retention_ms: 0, disk_percent: 10, includes_deleted_topics: false });
    disk.set_room(Some(0));
    log.truncate(17).unwrap();
    dir.expire_discarded(NOW).unwrap();
    let kept = only_entry(&dir);
    assert_eq!(
        (kept.entry.severity, kept.entry.has_records(), directories(temp.path())),
        (Severity::Incident, false, 1)
    );
}

#[test]
fn entries_expire_or_are_evicted_but_strays_stay() {
    for (limits, age_ms, left) in [
        (Limits { retention_ms: DAY_MS, disk_percent: 10, includes_deleted_topics: false }, DAY_MS - 1, 2),
        (Limits { retention_ms: DAY_MS, disk_percent: 10, includes_deleted_topics: false }, DAY_MS, 1),
        (Limits { retention_ms: DAY_MS, disk_percent: 0, includes_deleted_topics: false }, 0, 1),
    ] {
        let temp = fast_temp();
        let dir = open(temp.path(), &tiny());
        dir.set_aside(&filled(&dir, 1, 20)).unwrap();
        dir.discard(&[filled(&dir, 0, 20)], Reason::Reassigned).unwrap();
        dir.set_discard_limits(limits);
        dir.expire_discarded(dir.discarded()[0].entry.time_ms + age_ms).unwrap();
        assert_eq!((dir.discarded().len(), directories(temp.path())), (left, left), "{limits:?} after {age_ms} ms");
        assert_eq!(in_files(&dir, dir.discarded().last().unwrap()), expected(0..20));
    }
}

#[test]
fn a_deletion_removes_whole_segments_of_an_entry_and_hides_the_rest() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    filled(&dir, 0, 20).truncate(0).unwrap();
    dir.delete_discarded_before(&only_entry(&dir).name, 12).unwrap();
    drop(dir);
    let dir = open(temp.path(), &tiny());
    assert_eq!((only_entry(&dir).entry.kept_from, all_kept(&dir)), (12, expected(10..20)));
    dir.delete_discarded_before(&only_entry(&dir).name, 30).unwrap();
    assert!(all_kept(&dir).is_empty() && only_entry(&dir).entry.severity == Severity::Incident);
    dir.delete_discarded_before(&only_entry(&dir).name, i64::MAX).unwrap();
    assert_eq!((dir.discarded().len(), directories(temp.path())), (0, 1));
}
