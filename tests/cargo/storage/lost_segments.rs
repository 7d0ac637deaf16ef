//! Startup quarantines a log that has lost a segment, and none whose segments the broker itself removed.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jackdaw_storage::{DAMAGE_REPORT, Log};

use crate::support::faulty::Faulty;
use crate::support::*;

const LIST: &str = "segment-list.tmp";
const START_MARKER: &str = "segment-list-from-0";

fn fill(log: &Log) {
    while log.segment_count() < 6 {
        append(log, &batch(&["record"])).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
}

/// A directory with one log, and the files of its segments.
fn stopped(is_clean: bool, last_step: fn(&Log)) -> (tempfile::TempDir, Vec<PathBuf>) {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    fill(&log);
    log.flush().unwrap();
    dir.checkpoint().unwrap();
    last_step(&log);
    if is_clean {
        dir.close().unwrap();
        // The test may change the directory within the same tick of the file system's clock.
        forget_known_times(temp.path());
    }
    let files = data_files(&partition_path(temp.path()));
    (temp, files)
}

fn base(file: &Path) -> i64 {
    file.file_stem().unwrap().to_str().unwrap().parse().unwrap()
}

fn holes(root: &Path) -> Vec<(i64, i64)> {
    open(root, &tiny()).damaged_ranges().iter().map(|range| (range.from, range.to.unwrap())).collect()
}

#[test]
fn lost_segment_quarantines_the_log_until_it_is_restored() {
    let steps: [fn(&Log); 3] =
        [|_| {}, |log| assert_eq!(log.delete_records_before(13).unwrap(), 13), |log| log.truncate(45).unwrap()];
    let losses: [fn(&Path); 2] = [|file| fs::remove_file(file).unwrap(), |file| fs::write(file, b"").unwrap()];
    for (is_clean, at) in [(true, 0), (true, 1), (false, 0), (false, 1)] {
        for (step, lose) in steps.into_iter().flat_map(|step| losses.map(|lose| (step, lose))) {
            let (temp, files) = stopped(is_clean, step);
            let (copy, from, to) = (bytes_of(&files[at]), base(&files[at]), base(&files[at + 1]));
            lose(&files[at]);
            assert_eq!(holes(temp.path()), [(from, to)]);
            let dir = open(temp.path(), &tiny());
            let log = only_log(&dir);
            assert_eq!(log.log_start_offset(), base(&files[0]), "followers would adopt it");
            assert!(log.read(from, 100, true, i64::MAX).is_err(), "a consumer skips the gap");
            assert_eq!(log.read(to, 100, true, i64::MAX).unwrap().first_offset, to);
            dir.close().unwrap();
            drop(dir);
            fs::write(&files[at], copy).unwrap();
            let dir = open(temp.path(), &tiny());
            assert!(!dir.has_quarantined_logs());
            assert_eq!(read_all(&only_log(&dir)).len() as i64, log.log_end_offset() - base(&files[0]));
        }
    }
}

#[test]
fn the_index_of_a_clean_shutdown_does_not_hide_a_shortened_segment() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    fill(&create(&dir, &tiny()));
    dir.close().unwrap();
    drop(dir);
    let files = data_files(&partition_path(temp.path()));
    fs::write(&files[1], b"").unwrap();
    assert_eq!(holes(temp.path()), [(base(&files[1]), base(&files[2]))]);
}

#[test]
fn deleting_the_files_that_the_report_names_accepts_the_loss() {
    for is_clean in [true, false] {
        let (temp, files) = stopped(is_clean, |_| {});
        files[..2].iter().for_each(|file| fs::remove_file(file).unwrap());
        assert_eq!(holes(temp.path()), [(0, base(&files[2]))]);
        let partition = partition_path(temp.path());
        let report = fs::read_to_string(temp.path().join(DAMAGE_REPORT)).unwrap();
        assert!(report.contains(&format!("delete {}/segment-list*", partition.display())), "{report}");
        [LIST, START_MARKER].iter().for_each(|name| fs::remove_file(partition.join(name)).unwrap());
        let dir = open(temp.path(), &tiny());
        assert_eq!(only_log(&dir).log_start_offset(), base(&files[2]));
        append(&only_log(&dir), &batch(&["next"])).unwrap();
    }
}

#[test]
fn startup_replaces_a_missing_or_corrupt_list() {
    let changes: [fn(&Path); 2] =
        [|list| fs::remove_file(list).unwrap(), |list| fs::write(list, &bytes_of(list)[..30]).unwrap()];
    for change in changes {
        let (temp, files) = stopped(false, |_| {});
        change(&partition_path(temp.path()).join(LIST));
        // As by the retention of an earlier release that was killed before its next checkpoint.
        fs::remove_file(partition_path(temp.path()).join(START_MARKER)).unwrap();
        fs::remove_file(&files[0]).unwrap();
        assert_eq!(holes(temp.path()), []);
        fs::remove_file(&files[1]).unwrap();
        assert_eq!(holes(temp.path()), [(base(&files[1]), base(&files[2]))]);
    }
}

#[test]
fn same_records_in_other_segments_are_no_loss() {
    let (temp, files) = stopped(true, |_| {});
    fs::write(&files[0], [bytes_of(&files[0]), bytes_of(&files[1])].concat()).unwrap();
    fs::remove_file(&files[1]).unwrap();
    assert_eq!(holes(temp.path()), []);
}

#[test]
fn deletion_on_a_full_disk_is_no_loss() {
    let (temp, files) = stopped(true, |_| {});
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    disk.set_room(Some(0));
    only_log(&dir).delete_records_before(base(&files[2])).unwrap();
    drop(dir);
    assert!(!files[0].exists());
    assert_eq!(holes(temp.path()), []);
}

#[test]
fn segment_is_listed_before_its_first_flush() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    fill(&log);
    log.seal_rolled().unwrap();
    drop(dir);
    let files = data_files(&partition_path(temp.path()));
    fs::remove_file(&files[0]).unwrap();
    assert_eq!(holes(temp.path()), [(0, base(&files[1]))]);
}

#[test]
fn lost_first_segment_is_noticed_after_a_deletion_on_a_full_disk() {
    let (temp, files) = stopped(true, |_| {});
    let disk = Arc::new(Faulty::new(temp.path()));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    disk.set_room(Some(0));
    only_log(&dir).delete_records_before(base(&files[2])).unwrap();
    drop(dir);
    fs::remove_file(&files[2]).unwrap();
    assert_eq!(holes(temp.path()), [(base(&files[2]), base(&files[3]))]);
}

#[test]
fn lost_first_segment_is_noticed_after_a_crash_has_emptied_or_removed_the_list() {
    let changes: [fn(&Path); 2] = [|list| fs::remove_file(list).unwrap(), |list| fs::write(list, b"").unwrap()];
    for change in changes {
        let (temp, files) = stopped(false, |log| log.truncate(45).unwrap());
        change(&partition_path(temp.path()).join(LIST));
        fs::remove_file(&files[0]).unwrap();
        for _startup in 0..2 {
            assert_eq!(holes(temp.path()), [(0, base(&files[1]))]);
        }
    }
}

#[test]
fn lost_first_segment_is_noticed_after_the_clean_shutdown_of_an_earlier_release() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    fill(&create(&dir, &tiny()));
    dir.close().unwrap();
    drop(dir);
    let partition = partition_path(temp.path());
    let files = data_files(&partition);
    [LIST, START_MARKER].iter().for_each(|name| fs::remove_file(partition.join(name)).unwrap());
    fs::remove_file(&files[0]).unwrap();
    for _startup in 0..2 {
        assert_eq!(holes(temp.path()), [(0, base(&files[1]))]);
    }
}

#[test]
fn crash_of_an_earlier_release_quarantines_only_what_it_has_not_deleted() {
    for (deleted, lost) in [(0, 1), (2, 0), (2, 1), (5, 0)] {
        let (temp, files) = stopped(true, |_| {});
        drop(open(temp.path(), &tiny()));
        let partition = partition_path(temp.path());
        [LIST, START_MARKER, "../.has-segment-lists"]
            .iter()
            .for_each(|name| fs::remove_file(partition.join(name)).unwrap());
        // Retention ran after the last checkpoint.
        files[..deleted].iter().for_each(|file| fs::rename(file, file.with_extension("log.deleted")).unwrap());
        files[deleted..][..lost].iter().for_each(|file| fs::remove_file(file).unwrap());
        let expected = Vec::from_iter((lost > 0).then(|| (base(&files[deleted]), base(&files[deleted + lost]))));
        for _startup in 0..2 {
            assert_eq!(holes(temp.path()), expected, "{deleted} deleted, {lost} lost");
        }
    }
}
