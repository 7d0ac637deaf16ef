//! Files that can be rebuilt are deleted below the recovery point, alone and together; and the search of the transaction index.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use jackdaw_protocol::records::{Batch, BatchBuilder, Codec};
use jackdaw_storage::{
    AbortedTxn, Append, AppendOptions, CleanerMemory, CompactionHooks, FileSystem, Log, LogConfig, Origin, Pace,
    StorageError,
};

use crate::support::faulty::Faulty;
use crate::support::*;

/// The files of a partition that follow from its `.log` files.
const DERIVED: [&str; 6] = [".index", ".timeindex", ".txnindex", ".aborts", ".snapshot", "leader-epoch-checkpoint"];
const INDEXES: [&str; 3] = [".index", ".timeindex", ".txnindex"];

fn end_transaction(log: &Log, producer: i64, leader_epoch: i32, commit: bool) {
    let (batch, mut out) = (marker(producer, 0, commit), Vec::new());
    log.append(
        &[Append { batch: &batch, leader_epoch, origin: Origin::Coordinator }],
        AppendOptions::default(),
        NOW,
        &mut out,
    );
    out.pop().unwrap().unwrap();
}

/// Writes interleaved transactions in several segments and epochs; one spans all segments, and the active segment has an
/// abort marker. Everything is below the recovery point. Returns the aborted transactions.
fn write_transactions(path: &Path, clean: bool) -> Vec<AbortedTxn> {
    let dir = open(path, &tiny());
    let log = create(&dir, &tiny());
    let value = "x".repeat(100);
    append(&log, &transactional(9, 0, 0, &[&value])).unwrap();
    for i in 0..10 {
        for producer in [1, 2] {
            append_all(&log, &[transactional(producer, 0, i, &[&value])], i / 4, NOW).pop().unwrap().unwrap();
        }
        end_transaction(&log, 1, i / 4, (3..7).contains(&i));
        end_transaction(&log, 2, i / 4, i != 8);
        if i == 7 {
            end_transaction(&log, 9, i / 4, false);
        }
    }
    append_all(&log, &[transactional(9, 0, 1, &[&"x".repeat(700)])], 2, NOW).pop().unwrap().unwrap();
    end_transaction(&log, 9, 2, false);
    log.set_high_watermark(log.log_end_offset());
    log.flush().unwrap();
    dir.checkpoint().unwrap();
    let all = aborted(&log);
    if clean {
        dir.close().unwrap();
    }
    assert!(all.len() == 9 && log.segment_count() > 5, "{all:?}");
    all
}

fn aborted(log: &Log) -> Vec<AbortedTxn> {
    log.aborted_transactions(log.log_start_offset(), log.log_end_offset()).unwrap()
}

/// Everything that a client can observe, except the high watermark.
fn observed(log: &Log) -> impl PartialEq + std::fmt::Debug + use<> {
    assert!(log.quarantine().is_none());
    log.set_high_watermark(log.log_end_offset());
    let epochs: Vec<_> = (0..4).map(|epoch| log.epoch_end_offset(epoch)).collect();
    let by_time = log.offset_for_timestamp(NOW).unwrap().map(|found| found.offset);
    (aborted(log), log.last_stable_offset(), read_all(log), log.producers(), epochs, by_time)
}

fn files(root: &Path) -> Vec<PathBuf> {
    let entries = [root.to_path_buf(), partition_path(root)].map(|dir| std::fs::read_dir(dir).unwrap());
    entries.into_iter().flatten().map(|entry| entry.unwrap().path()).filter(|path| path.is_file()).collect()
}

fn is_one_of(file: &Path, endings: &[&str]) -> bool {
    endings.iter().any(|ending| file.to_str().unwrap().ends_with(ending))
}

fn delete(root: &Path, endings: &[&str]) {
    files(root).iter().filter(|file| is_one_of(file, endings)).for_each(|file| std::fs::remove_file(file).unwrap());
}

fn copy_without(root: &Path, endings: &[&str]) -> tempfile::TempDir {
    let copy = fast_temp();
    std::fs::create_dir(partition_path(copy.path())).unwrap();
    for file in files(root).iter().filter(|file| !is_one_of(file, endings)) {
        std::fs::copy(file, copy.path().join(file.strip_prefix(root).unwrap())).unwrap();
    }
    copy
}

/// Each set of files is deleted after a clean shutdown and after a crash.
fn assert_rebuilt(sets: &[Vec<&str>]) {
    for clean in [true, false] {
        let original = fast_temp();
        let written = write_transactions(original.path(), clean);
        let intact = copy_without(original.path(), &[]);
        let log = only_log(&open(intact.path(), &tiny()));
        assert_eq!(aborted(&log), written);
        let expected = observed(&log);
        for deleted in sets {
            let copy = copy_without(original.path(), deleted);
            assert_eq!(observed(&only_log(&open(copy.path(), &tiny()))), expected, "{deleted:?}, clean {clean}");
            // A run that rebuilds the offset indexes and never needs the aborted transactions must not hide their loss.
            let copy = copy_without(original.path(), deleted);
            read_all(&only_log(&open(copy.path(), &tiny())));
            assert_eq!(observed(&only_log(&open(copy.path(), &tiny()))), expected, "{deleted:?}, clean {clean}, later");
        }
    }
}

#[test]
fn every_combination_of_deleted_partition_files_is_rebuilt() {
    let subset = |bits: usize| (0..DERIVED.len()).filter(|at| bits & (1 << at) != 0).map(|at| DERIVED[at]).collect();
    let mut sets: Vec<Vec<&str>> = (1..1 << DERIVED.len()).map(subset).collect();
    // That is exactly how Kafka stores a segment without aborted transactions; only `log verify` can notice it.
    sets.retain(|set| !(set.contains(&".txnindex") && set.contains(&".aborts")) || set.contains(&".index"));
    assert_rebuilt(&sets);
}

#[test]
fn deleted_checkpoints_are_rebuilt_alone_and_with_all_derived_files() {
    let names = [
        "recovery-point-offset-checkpoint",
        "replication-offset-checkpoint",
        "log-start-offset-checkpoint",
        "cleaner-offset-checkpoint",
        "clean-shutdown-index",
        "clean-shutdown-times",
        ".kafka_cleanshutdown",
        "partition.metadata",
    ];
    let mut sets: Vec<_> = names.iter().flat_map(|name| [vec![*name], [&DERIVED[..], &[*name]].concat()]).collect();
    sets.push([&DERIVED[..], &names].concat());
    assert_rebuilt(&sets);
}

#[test]
fn each_single_deleted_transaction_index_is_written_again_byte_for_byte() {
    let temp = fast_temp();
    write_transactions(temp.path(), true);
    for index in files_with(&partition_path(temp.path()), "txnindex") {
        let before = bytes_of(&index);
        std::fs::remove_file(&index).unwrap();
        open(temp.path(), &tiny()).close().unwrap();
        assert_eq!(bytes_of(&index), before, "{}", index.display());
    }
}

#[test]
fn startup_adds_abort_flags_to_data_of_kafka_and_earlier_releases() {
    let temp = fast_temp();
    let expected = write_transactions(temp.path(), true);
    delete(temp.path(), &[".aborts"]);
    open(temp.path(), &tiny()).close().unwrap();
    delete(temp.path(), &[".txnindex"]);
    assert_eq!(aborted(&only_log(&open(temp.path(), &tiny()))), expected);
}

#[test]
fn indexes_that_are_deleted_or_corrupted_while_the_log_is_open_are_rebuilt_without_snapshots() {
    let temp = fast_temp();
    let expected = write_transactions(temp.path(), true);
    let dir = open(temp.path(), &tiny());
    assert_eq!(aborted(&only_log(&dir)), expected);
    delete(temp.path(), &DERIVED);
    assert_eq!(aborted(&only_log(&dir)), expected);
    let indexes = files_with(&partition_path(temp.path()), "txnindex");
    assert!(indexes.len() > 2, "they are stored again: {indexes:?}");
    indexes.iter().for_each(|index| std::fs::write(index, b"junk").unwrap());
    assert_eq!(aborted(&only_log(&dir)), expected);
}

#[test]
fn a_rebuild_on_a_full_disk_is_served_from_memory_and_repeated_at_the_next_startup() {
    let temp = fast_temp();
    let expected = write_transactions(temp.path(), true);
    delete(temp.path(), &DERIVED);
    let disk = Arc::new(Faulty::new(temp.path()));
    disk.set_room(Some(0));
    let dir = open_with(temp.path(), &tiny(), |options| options.faults = Some(disk.clone()));
    assert_eq!(aborted(&only_log(&dir)), expected);
    disk.set_room(None);
    read_all(&only_log(&dir)); // writes the offset indexes
    drop(dir);
    assert_eq!(aborted(&only_log(&open(temp.path(), &tiny()))), expected);
}

#[test]
fn transactions_whose_marker_may_be_in_a_corrupt_range_are_not_served_as_committed() {
    let temp = fast_temp();
    let all = write_transactions(temp.path(), true);
    let segments = data_files(&partition_path(temp.path()));
    let base = |at: usize| segments[at].file_stem().unwrap().to_str().unwrap().parse::<i64>().unwrap();
    let mut bytes = bytes_of(&segments[1]).to_vec();
    bytes[..61].fill(0xff);
    std::fs::write(&segments[1], bytes).unwrap();
    delete(temp.path(), &INDEXES);
    for _restart in 0..2 {
        let log = only_log(&open(temp.path(), &tiny()));
        let error = log.aborted_transactions(0, 1).unwrap_err();
        assert!(matches!(&error, StorageError::Corrupt { path, .. } if **path == segments[1]), "{error}");
        let later: Vec<_> = all.iter().filter(|txn| txn.last_offset >= base(2)).copied().collect();
        assert_eq!(log.aborted_transactions(base(2), log.log_end_offset()).unwrap(), later);
    }
}

#[test]
fn a_corrupt_segment_without_indexes_can_be_truncated_while_a_transaction_is_open() {
    let temp = fast_temp();
    let all = write_transactions(temp.path(), true);
    let segment = &data_files(&partition_path(temp.path()))[1];
    let batches: Vec<Batch> = Batch::split_all(bytes_of(segment)).map(Result::unwrap).collect();
    let [.., first_removed, corrupt] = &batches[..] else { panic!("{} batches", batches.len()) };
    let mut bytes = bytes_of(segment).to_vec();
    let position = bytes.len() - corrupt.size_in_bytes();
    bytes[position..].fill(0xff);
    std::fs::write(segment, bytes).unwrap();
    delete(temp.path(), &INDEXES);
    let dir = open(temp.path(), &tiny());
    let (log, offset) = (only_log(&dir), first_removed.header().base_offset());
    log.truncate(offset).unwrap();
    assert_eq!(log.log_end_offset(), offset);
    assert_eq!(aborted(&log), all.into_iter().filter(|txn| txn.last_offset < offset).collect::<Vec<_>>());
}

#[test]
fn a_reader_can_load_the_transaction_indexes_before_it_searches_them() {
    let temp = fast_temp();
    write_transactions(temp.path(), true);
    let dir = open(temp.path(), &tiny());
    let log = only_log(&dir);
    assert!(!log.aborted_probably_cold(log.log_end_offset()));
    delete(temp.path(), &[".txnindex"]);
    assert!(log.aborted_probably_cold(0));
    log.load_aborted(0).unwrap();
    assert!(!log.aborted_probably_cold(0));
    assert_eq!(files_with(&partition_path(temp.path()), "txnindex").len(), 2, "only the next two are rebuilt");
}

#[test]
fn abort_flags_that_an_earlier_release_left_after_removing_transactions_are_ignored() {
    let temp = fast_temp();
    let expected = write_transactions(temp.path(), true);
    let partition = partition_path(temp.path());
    let flags = files_with(&partition, "aborts");
    assert!(flags.len() < data_files(&partition).len());
    for segment in data_files(&partition).into_iter().chain([partition.join("00000000000000009999.log")]) {
        std::fs::write(segment.with_extension("aborts"), b"").unwrap();
    }
    let dir = open(temp.path(), &tiny());
    assert_eq!(aborted(&only_log(&dir)), expected);
    dir.close().unwrap();
    assert_eq!(files_with(&partition, "aborts"), flags);
}

#[test]
fn compaction_after_the_loss_of_the_indexes_removes_the_aborted_value_and_keeps_the_committed_one() {
    struct Unthrottled;
    impl CompactionHooks for Unthrottled {
        fn throttle(&mut self, _: u64) -> Pace {
            Pace::Go
        }
    }
    let config = LogConfig { compact: true, min_cleanable_dirty_ratio: 0.0, ..tiny() };
    for deleted in [&INDEXES[..], &[".txnindex"]] {
        let temp = fast_temp();
        let dir = open(temp.path(), &config);
        let log = create(&dir, &config);
        for (sequence, value) in (0..).zip(["committed", "aborted", &"x".repeat(800)]) {
            let mut builder = BatchBuilder::new(Codec::None).producer(1, 0, sequence).transactional(true);
            builder.push(NOW, Some(b"key"), Some(value.as_bytes()), &[]);
            append(&log, &Batch::check(builder.build()).unwrap()).unwrap();
            end_transaction(&log, 1, 0, value != "aborted");
        }
        log.set_high_watermark(6);
        dir.close().unwrap();
        drop(dir);
        delete(temp.path(), deleted);
        let dir = open(temp.path(), &config);
        let log = only_log(&dir);
        let dirty = log.compaction_candidate(NOW, None).unwrap().unwrap();
        log.compact(&dirty, None, &mut CleanerMemory::new(1 << 20, 0.9, 4096), &mut Unthrottled, NOW).unwrap();
        let records = read_all(&log);
        assert_eq!(records[0], (0, b"committed".to_vec()), "{deleted:?}");
        assert!(records.iter().all(|(_, value)| value != b"aborted"), "{deleted:?}");
    }
}

/// Counts the bytes that are read from transaction indexes.
#[derive(Default)]
struct CountedReads(AtomicUsize);

impl CountedReads {
    fn count(&self, path: &Path, len: usize) {
        if is_one_of(path, &[".txnindex"]) {
            self.0.fetch_add(len, Ordering::SeqCst);
        }
    }
}

impl FileSystem for CountedReads {
    fn read_at(&self, file: &File, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        file.read_at(buffer, position).inspect(|len| self.count(path, *len))
    }

    fn read_file(&self, path: &Path) -> io::Result<Vec<u8>> {
        std::fs::read(path).inspect(|bytes| self.count(path, bytes.len()))
    }
}

#[test]
fn a_sealed_segment_keeps_no_aborted_transactions_in_memory_and_a_fetch_reads_few_of_them() {
    let (temp, disk) = (fast_temp(), Arc::new(CountedReads::default()));
    let config = LogConfig { segment_bytes: 400_000, ..LogConfig::default() };
    let dir = open_with(temp.path(), &config, |options| options.faults = Some(disk.clone()));
    let log = create(&dir, &config);
    // Transactions of one record, and of a second producer whose transactions overlap 150 of those each.
    let (mut all, mut long_from) = (Vec::new(), 0);
    for i in 0..3000 {
        if i % 150 == 0 {
            long_from = log.log_end_offset();
            append(&log, &transactional(2, 0, i / 150, &["long"])).unwrap();
        }
        all.push((log.log_end_offset(), log.log_end_offset() + 1));
        append(&log, &transactional(1, 0, i, &["short"])).unwrap();
        end_transaction(&log, 1, 0, false);
        if i % 150 == 149 {
            all.push((long_from, log.log_end_offset()));
            end_transaction(&log, 2, 0, false);
        }
    }
    log.flush().unwrap();
    assert_eq!(log.segment_count(), 2);
    let index_len = bytes_of(&files_with(&partition_path(temp.path()), "txnindex")[0]).len();
    for from in (0..log.log_end_offset()).step_by(7) {
        let to = from + 1 + from % 5;
        let expected: Vec<_> = all.iter().filter(|(first, last)| *last >= from && *first < to).copied().collect();
        let found = log.aborted_transactions(from, to).unwrap();
        assert_eq!(found.iter().map(|txn| (txn.first_offset, txn.last_offset)).collect::<Vec<_>>(), expected);
        let read = disk.0.swap(0, Ordering::SeqCst);
        assert!(read < index_len / 5 && (read > 0 || from > 4000), "{read} of {index_len} bytes for offset {from}");
    }
}
