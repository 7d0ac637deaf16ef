//! Logs and the page cache: page faults, page tables, and the detection of reads that would wait for the disk.

use std::path::Path;
use std::time::Duration;

use jackdaw_protocol::records::{Batch, Codec};
use jackdaw_storage::{Log, LogConfig, send_from_file};
use uuid::Uuid;

use crate::support::*;

const MIB: usize = 1 << 20;

fn batch_with(bytes: usize) -> Batch {
    batch_of(Codec::None, &[(NOW, &vec![7; bytes])])
}

/// A directory on a disk: tmpfs cannot evict pages.
pub(crate) fn disk_temp() -> tempfile::TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap()
}

/// Drops the files of a partition from the page cache. None of their pages may be mapped.
fn evict(partition: &Path) {
    for path in data_files(partition).into_iter().chain(files_with(partition, "index")) {
        let file = std::fs::File::open(path).unwrap();
        file.sync_all().unwrap();
        rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();
    }
}

/// The minor and major page faults of this thread.
fn faults() -> (u64, u64) {
    let stat = std::fs::read_to_string("/proc/thread-self/stat").unwrap();
    let fields: Vec<_> = stat.rsplit_once(") ").unwrap().1.split(' ').collect();
    (fields[7].parse().unwrap(), fields[9].parse().unwrap())
}

fn maps_below(path: &Path) -> usize {
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
    maps.lines().filter(|line| line.contains(path.to_str().unwrap())).count()
}

/// Reads, and touches every page as a socket would. Returns the length.
fn read_pages(log: &Log, offset: i64, max_bytes: usize) -> usize {
    let bytes = log.read(offset, max_bytes, true, i64::MAX).unwrap().bytes;
    std::hint::black_box(bytes.iter().step_by(4096).fold(0, |sum, byte| sum ^ byte));
    bytes.len()
}

#[test]
fn reads_at_the_end_of_a_thousand_partitions_cause_no_page_faults() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let logs: Vec<_> = (0..1000).map(|i| dir.create("many", Uuid::nil(), i, LogConfig::default()).unwrap()).collect();
    for log in &logs {
        append(log, &batch_with(1000)).unwrap();
        log.flush().unwrap();
        read_pages(log, 0, MIB);
    }
    let before = faults().0;
    for _ in 0..50 {
        logs.iter().for_each(|log| assert!(read_pages(log, 0, MIB) > 1000));
        dir.unmap_large_maps();
    }
    let faults = faults().0 - before;
    assert!(faults < 500, "{faults} page faults in 50,000 reads");
}

/// Sends the first batch as the broker sends a large range, which keeps the segment's file open.
fn send_first_batch(log: &Log) {
    let records = log.read(0, 1, true, i64::MAX).unwrap().bytes;
    send_from_file(&records, tempfile::tempfile().unwrap(), &mut 0).unwrap();
}

/// The KiB that are mapped of the segments below `path`.
fn mapped_kib(path: &Path) -> u64 {
    let smaps = std::fs::read_to_string("/proc/self/smaps").unwrap();
    let maps = smaps.split(path.to_str().unwrap()).skip(1).filter(|map| map.lines().next().unwrap().ends_with(".log"));
    let resident = maps.map(|map| map.split("Rss:").nth(1).unwrap().split_whitespace().next().unwrap());
    resident.map(|kib| kib.parse::<u64>().unwrap()).sum()
}

#[test]
fn large_reads_of_a_segment_that_is_sent_from_its_file_map_no_pages() {
    for batch_bytes in [100, 16 << 10] {
        let temp = fast_temp();
        let dir = open(temp.path(), &LogConfig::default());
        let (log, batch) = (create(&dir, &LogConfig::default()), batch_with(batch_bytes));
        let batches = (8 * MIB / (batch_bytes + 70)) as i64;
        for _ in 0..batches {
            append(&log, &batch).unwrap();
        }
        send_first_batch(&log);
        let before = mapped_kib(temp.path());
        for eighth in 0..6 {
            assert!(log.read(eighth * batches / 8, MIB, true, batches - 1).unwrap().bytes.len() > MIB / 2);
        }
        assert!(before > 0);
        assert_eq!(mapped_kib(temp.path()), before, "batches of {batch_bytes} bytes");
    }
}

#[test]
fn large_reads_return_the_same_range_with_headers_from_the_file() {
    for index_interval_bytes in [4096, 200_000] {
        let (temp, config) = (fast_temp(), LogConfig { index_interval_bytes, ..LogConfig::default() });
        let dir = open(temp.path(), &config);
        let log = create(&dir, &config);
        // Runs of small batches put headers at every place of a copy, and across its end.
        for number in 0..4_000 {
            append(&log, &batch_with(if number % 500 == 7 { 300_000 } else { number * 37 % 400 })).unwrap();
        }
        let ranges = || {
            let range = |offset: i64| {
                let max_bytes = (256 << 10) + offset as usize * 101;
                let slice = log.read(offset, max_bytes, offset % 2 == 0, offset + 1 + offset * 7 % 1_500).unwrap();
                (slice.first_offset, slice.bytes.len())
            };
            Vec::from_iter((0..4_000).map(range))
        };
        let through_the_map = ranges();
        send_first_batch(&log);
        assert_eq!(ranges(), through_the_map);
    }
}

#[test]
fn housekeeping_unmaps_a_segment_after_several_mib_were_read() {
    let temp = fast_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    let batch = batch_with(64 << 10);
    for _ in 0..128 {
        append(&log, &batch).unwrap();
    }
    read_pages(&log, 0, 1);
    read_pages(&log, 127, 1);
    dir.unmap_large_maps();
    assert_eq!(maps_below(temp.path()), 1, "two distant reads map few pages");

    let held = log.read(0, 8 * MIB, true, i64::MAX).unwrap();
    dir.unmap_large_maps();
    assert!(Batch::split_all(held.bytes.clone()).all(|batch| batch.is_ok()), "a response keeps its map");
    drop(held);
    assert_eq!(maps_below(temp.path()), 0);
    assert_eq!(read_pages(&log, 5, 1), batch.size_in_bytes());
}

#[test]
fn records_are_probed_once_they_are_some_seconds_old() {
    let temp = disk_temp();
    let dir = open(temp.path(), &LogConfig::default());
    let log = create(&dir, &LogConfig::default());
    for (offset, second) in [100, 102, 104].into_iter().enumerate() {
        dir.set_time(Duration::from_secs(second));
        assert_eq!(append(&log, &batch_with(10_000)).unwrap().base_offset, offset as i64);
    }
    // Every probe would find these records cold.
    evict(&partition_path(temp.path()));
    let cold_at = |second| {
        dir.set_time(Duration::from_secs(second));
        [0, 1, 2, 3].map(|offset| log.probably_cold(offset, MIB))
    };
    assert_eq!(cold_at(105), [true, false, false, false]);
    assert_eq!(cold_at(106), [true, true, false, false]);
    assert_eq!(cold_at(108), [true, true, true, false]);
}

#[test]
fn evicted_records_are_cold_until_they_are_read_in() {
    let config = LogConfig { segment_bytes: 6 << 20, ..LogConfig::default() };
    let temp = disk_temp();
    let dir = open(temp.path(), &config);
    let log = create(&dir, &config);
    // Uneven sizes: the position of an offset is known only from the index.
    for i in 0..240 {
        append(&log, &batch_with(if i % 80 < 8 { 500_000 } else { 3000 })).unwrap();
    }
    log.flush().unwrap();
    assert!(log.segment_count() > 1);
    dir.set_time(Duration::from_secs(60));
    // Loading this program's own code would count as a major fault too.
    read_pages(&log, 0, MIB);
    faults();
    for offset in [0, 5, 40, 85, 165, 239] {
        dir.let_go_of_idle_files();
        dir.let_go_of_idle_files();
        evict(&partition_path(temp.path()));
        // A probe that started readahead would find its own pages later.
        assert!((0..100).all(|_| log.probably_cold(offset, MIB)), "offset {offset}");
        log.read(offset, MIB, true, i64::MAX).unwrap().populate();
        assert!(!log.probably_cold(offset, MIB), "offset {offset}");
        let before = faults().1;
        read_pages(&log, offset, MIB);
        assert_eq!(faults().1, before, "major faults at offset {offset}");
    }
}

#[test]
fn the_first_read_of_a_sealed_segment_after_startup_is_cold() {
    let temp = fast_temp();
    let dir = open(temp.path(), &tiny());
    let log = create(&dir, &tiny());
    for _ in 0..40 {
        append(&log, &batch(&["value"])).unwrap();
    }
    dir.close().unwrap();
    drop((log, dir));
    let dir = open(temp.path(), &tiny());
    let log = only_log(&dir);
    assert!(log.probably_cold(0, MIB), "it validates the index files");
    log.read(0, MIB, true, i64::MAX).unwrap().populate();
    assert!(!log.probably_cold(0, MIB));
}
